//! Whether brokers can stop now without taking a partition below `min.insync.replicas`.

use super::{Partition, Snapshot, State};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Answer {
    Yes,
    /// It depends on a setting that could not be read, or on a broker that did not answer.
    Unknown,
    No,
}

impl Answer {
    pub fn name(self) -> &'static str {
        match self {
            Answer::Yes => "yes",
            Answer::Unknown => "unknown",
            Answer::No => "no",
        }
    }
}

pub struct Restart<'a> {
    pub answer: Answer,
    /// The partitions that are the reason for `No` or `Unknown`.
    pub partitions: Vec<&'a Partition>,
}

impl Snapshot {
    /// Judges a restart of these brokers at the same time.
    pub fn restart(&self, brokers: &[i32]) -> Restart<'_> {
        let answers = || {
            self.partitions
                .iter()
                .map(|partition| (self.can_spare(partition, brokers), partition))
        };
        // A cluster shows no partition to a user who may not describe topics.
        let answer = answers()
            .map(|(answer, _)| answer)
            .max()
            .unwrap_or(Answer::Unknown);
        let reasons = answers().filter(|(own, _)| *own == answer && answer != Answer::Yes);
        Restart {
            answer,
            partitions: reasons.map(|(_, partition)| partition).collect(),
        }
    }

    pub fn state(&self, broker: i32) -> State {
        self.brokers
            .get(&broker)
            .map_or(State::Down, |broker| broker.state)
    }

    fn can_spare(&self, partition: &Partition, brokers: &[i32]) -> Answer {
        // The last member of an ISR can stay in it while it is down.
        if !partition
            .isr
            .iter()
            .any(|&id| brokers.contains(&id) && self.state(id) != State::Down)
        {
            return Answer::Yes;
        }
        let left = |state| {
            partition
                .isr
                .iter()
                .filter(|&&id| !brokers.contains(&id) && self.state(id) == state)
                .count()
        };
        let least = partition.min_insync_replicas;
        if left(State::Up) + left(State::Unreachable) + left(State::Unknown) < least.unwrap_or(1) {
            Answer::No
        } else if least.is_some_and(|least| left(State::Up) >= least) {
            Answer::Yes
        } else {
            Answer::Unknown
        }
    }
}
