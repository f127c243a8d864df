//! Runs a scenario and keeps what a recording has.

use super::recording::{BrokerStep, By, IsrStep, LeaderStep, PartitionStory, Story};
use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{
    BatchOutcome, BrokerChange, BrokerChangeKind, IsrAuthor, IsrChange, LagSample, LeaderChange, Observer,
    RunOptions, TimestampCheck, Truncation,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Findings, HistoryEvent};

struct Watcher {
    story: Story,
    /// Replicas of each partition, in the order of their slots.
    replicas: Vec<Vec<i32>>,
    leaders: Vec<i32>,
    last_answer_ms: Vec<i64>,
    last_read_ms: Vec<i64>,
}

pub fn simulate(scenario: &Scenario, seed: u64) -> Result<Story, String> {
    let name = scenario.name();
    let profile = scenario.variants()[0];
    let spec = scenario.cluster_spec(&profile).map_err(|problem| format!("{name}: {problem}"))?;
    let replicas: Vec<Vec<i32>> = spec
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .map(|partition| partition.replicas.clone())
        .collect();
    let mut watcher = Watcher {
        story: Story { partitions: vec![PartitionStory::default(); replicas.len()], ..Story::default() },
        leaders: replicas.iter().map(|replicas| replicas[0]).collect(),
        last_answer_ms: vec![0; replicas.len()],
        last_read_ms: vec![0; replicas.len()],
        replicas,
    };
    let mut cluster = Simulation::new(&spec, seed).map_err(|problem| format!("{name}: {problem}"))?;
    // Lags are only reported with samples.
    let options = RunOptions { sample_every: spec.lag.share_groups.first().map(|_| spec.lag.watch_interval) };
    let ended = cluster.run(&options, &mut watcher, &mut |_| true);
    let (_, summary) = ended.map_err(|violation| format!("{name}: {violation}"))?;
    let Findings { records, reads, .. } = summary.history;
    watcher.story.lost = records.lost + reads.missed;
    watcher.story.duplicated = records.duplicated + reads.again;
    Ok(watcher.story)
}

fn millis(at: SimTime) -> i64 {
    at.as_millis() as i64
}

impl Observer for Watcher {
    fn isr_changed(&mut self, change: &IsrChange) {
        let by = match change.by {
            IsrAuthor::Leader => By::Leader(self.leaders[change.partition]),
            IsrAuthor::Controller(_) => By::Controller,
        };
        let isr = change.new_isr.iter().map(|slot| self.replicas[change.partition][slot]).collect();
        self.story.partitions[change.partition].isr.push(IsrStep { at_ms: millis(change.at), isr, by });
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
        self.leaders[change.partition] = change.to.unwrap_or(-1);
        let step = LeaderStep { at_ms: millis(change.at), leader: change.to, epoch: change.leader_epoch };
        self.story.partitions[change.partition].leaders.push(step);
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        let step = match change.kind {
            BrokerChangeKind::Fenced => BrokerStep::Fenced,
            BrokerChangeKind::Unfenced => BrokerStep::Unfenced,
            BrokerChangeKind::Registered => BrokerStep::Registered,
            BrokerChangeKind::RegistrationRefused => BrokerStep::RegistrationRefused,
            BrokerChangeKind::ShuttingDown => BrokerStep::ShuttingDown,
            _ => return,
        };
        self.story.brokers.push((millis(change.at), change.broker, step));
    }

    fn truncated(&mut self, truncation: &Truncation) {
        self.story.truncated_records += truncation.from - truncation.to;
    }

    fn produce_error(&mut self, _: SimTime, partition: usize, kind: &'static str, _: u64) {
        self.story.partitions[partition].errors.insert(kind.to_owned());
    }

    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        if let (Some(lag), Some(age_ms)) = (sample.reported, sample.end_age_ms) {
            self.story.share_lags.push((millis(sample.at) - age_ms, lag));
            self.story.share_lags.dedup();
        }
    }

    fn timestamps_checked(&mut self, stamped: &TimestampCheck<'_>) {
        let timestamps = self.story.timestamps.get_or_insert_default();
        let allowed = stamped.policy.allowed(stamped.broker_clock);
        match (stamped.outcome, stamped.batch.records) {
            (BatchOutcome::Appended(_), records) => timestamps.accepted += records.len() as i64,
            // A batch of several records can be refused because of another one.
            (BatchOutcome::Rejected(_), [record]) => {
                timestamps.note_refused(record.timestamp, allowed.from, allowed.to)
            }
            _ => {}
        }
    }

    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        match *event {
            HistoryEvent::Acknowledged { batch } => self.produced(at, batch.stream.partition as usize),
            HistoryEvent::Read { partition, .. } => self.consumed(at, partition as usize),
            _ => {}
        }
    }
}

impl Watcher {
    fn produced(&mut self, at: SimTime, partition: usize) {
        let last = std::mem::replace(&mut self.last_answer_ms[partition], millis(at));
        if last > 0 {
            let longest = &mut self.story.partitions[partition].longest_gap_ms;
            *longest = (millis(at) - last).max(*longest);
        }
    }

    fn consumed(&mut self, at: SimTime, partition: usize) {
        let gap = millis(at) - self.last_read_ms[partition];
        let longest = &mut self.story.partitions[partition].longest_gap_read_ms;
        *longest = gap.max(*longest);
        self.last_read_ms[partition] = millis(at);
    }
}
