//! Whether brokers can stop now without taking a partition below `min.insync.replicas`.

use super::{Partition, Snapshot, State};

/// Whether brokers can be restarted. Ordered from best to worst: the worst partition decides.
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
    /// Returns whether these brokers can be restarted at the same time.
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
        let reasons = answers()
            .filter(|(partition_answer, _)| *partition_answer == answer && answer != Answer::Yes);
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

    /// Returns whether `partition` keeps `min.insync.replicas` in-sync replicas without `brokers`.
    fn can_spare(&self, partition: &Partition, brokers: &[i32]) -> Answer {
        // The last member of an ISR can stay in it while it is down.
        if !partition
            .isr
            .iter()
            .any(|&id| brokers.contains(&id) && self.state(id) != State::Down)
        {
            return Answer::Yes;
        }
        let remaining = |state| {
            partition
                .isr
                .iter()
                .filter(|&&id| !brokers.contains(&id) && self.state(id) == state)
                .count()
        };
        let min_isr = partition.min_insync_replicas;
        if remaining(State::Up) + remaining(State::Unreachable) + remaining(State::Unknown)
            < min_isr.unwrap_or(1)
        {
            Answer::No
        } else if min_isr.is_some_and(|min_isr| remaining(State::Up) >= min_isr) {
            Answer::Yes
        } else {
            Answer::Unknown
        }
    }
}
