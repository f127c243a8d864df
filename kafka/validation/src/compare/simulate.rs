//! Simulates a scenario, and collects the events that a recording also has.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{
    BatchOutcome, BrokerChange, BrokerChangeKind, IsrAuthor, IsrChange, LagSample, LeaderChange,
    Observer, RunOptions, TimestampCheck, Truncation,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Findings, HistoryEvent};

use super::timeline::{
    BrokerEvent, BrokerEventKind, ChangedBy, IsrEvent, LeaderEvent, PartitionTimeline, Timeline,
};
use crate::{Error, Result};

struct TimelineBuilder {
    timeline: Timeline,
    /// The broker ids of each partition's replicas. The simulator identifies a replica by its index
    /// in this list, which it calls a slot.
    replicas: Vec<Vec<i32>>,
    /// The current leader of each partition; -1 if it has none.
    leaders: Vec<i32>,
    /// The time of each partition's latest acknowledgement; 0 before the first.
    last_ack_ms: Vec<i64>,
    /// The time at which a consumer last read from each partition; 0 before the first read.
    last_read_ms: Vec<i64>,
}

/// Simulates the first profile of a scenario.
///
/// # Errors
/// If the scenario is invalid, or the simulator fails a self-check.
pub fn simulate(scenario: &Scenario, seed: u64) -> Result<Timeline> {
    let profile = scenario.variants()[0];
    let spec = scenario.cluster_spec(&profile)?;
    let replicas: Vec<Vec<i32>> = spec
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .map(|partition| partition.replicas.clone())
        .collect();
    let mut builder = TimelineBuilder {
        timeline: Timeline {
            partitions: vec![PartitionTimeline::default(); replicas.len()],
            ..Timeline::default()
        },
        leaders: replicas.iter().map(|replicas| replicas[0]).collect(),
        last_ack_ms: vec![0; replicas.len()],
        last_read_ms: vec![0; replicas.len()],
        replicas,
    };
    let mut cluster = Simulation::new(&spec, seed)?;
    // Lags are only reported with samples.
    let options = RunOptions {
        sample_every: spec
            .lag
            .share_groups
            .first()
            .map(|_| spec.lag.watch_interval),
    };
    let result = cluster.run(&options, &mut builder, &mut |_| true);
    let (_, summary) = result.map_err(Error::SelfCheck)?;
    let Findings { records, reads, .. } = summary.history;
    builder.timeline.lost = records.lost + reads.missed;
    builder.timeline.duplicated = records.duplicated + reads.again;
    Ok(builder.timeline)
}

fn millis(at: SimTime) -> i64 {
    at.as_millis() as i64
}

impl Observer for TimelineBuilder {
    fn isr_changed(&mut self, change: &IsrChange) {
        let by = match change.by {
            IsrAuthor::Leader => ChangedBy::Leader(self.leaders[change.partition]),
            IsrAuthor::Controller(_) => ChangedBy::Controller,
        };
        let isr = change
            .new_isr
            .iter()
            .map(|slot| self.replicas[change.partition][slot])
            .collect();
        self.timeline.partitions[change.partition]
            .isr
            .push(IsrEvent {
                at_ms: millis(change.at),
                isr,
                by,
            });
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
        self.leaders[change.partition] = change.to.unwrap_or(-1);
        let event = LeaderEvent {
            at_ms: millis(change.at),
            leader: change.to,
            epoch: change.leader_epoch,
        };
        self.timeline.partitions[change.partition]
            .leaders
            .push(event);
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        let kind = match change.kind {
            BrokerChangeKind::Fenced => BrokerEventKind::Fenced,
            BrokerChangeKind::Unfenced => BrokerEventKind::Unfenced,
            BrokerChangeKind::Registered => BrokerEventKind::Registered,
            BrokerChangeKind::RegistrationRefused => BrokerEventKind::RegistrationRefused,
            BrokerChangeKind::ShuttingDown => BrokerEventKind::ShuttingDown,
            _ => return,
        };
        self.timeline.brokers.push(BrokerEvent {
            at_ms: millis(change.at),
            broker: change.broker,
            kind,
        });
    }

    fn truncated(&mut self, truncation: &Truncation) {
        self.timeline.truncated_records += truncation.from - truncation.to;
    }

    fn produce_error(&mut self, _: SimTime, partition: usize, kind: &'static str, _: u64) {
        self.timeline.partitions[partition]
            .errors
            .insert(kind.to_owned());
    }

    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        if let (Some(lag), Some(age_ms)) = (sample.reported, sample.end_age_ms) {
            self.timeline
                .share_lags
                .push((millis(sample.at) - age_ms, lag));
            self.timeline.share_lags.dedup();
        }
    }

    fn timestamps_checked(&mut self, check: &TimestampCheck<'_>) {
        let timestamps = self.timeline.timestamps.get_or_insert_default();
        let allowed = check.policy.allowed(check.broker_clock);
        match (check.outcome, check.batch.records) {
            (BatchOutcome::Appended(_), records) => timestamps.accepted += records.len() as i64,
            // A batch of several records can be rejected because of another one.
            (BatchOutcome::Rejected(_), [record]) => {
                timestamps.record_rejection(record.timestamp, allowed.from, allowed.to)
            }
            _ => {}
        }
    }

    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        match *event {
            HistoryEvent::Acknowledged { batch } => {
                self.produced(at, batch.stream.partition as usize)
            }
            HistoryEvent::Read { partition, .. } => self.consumed(at, partition as usize),
            _ => {}
        }
    }
}

impl TimelineBuilder {
    fn produced(&mut self, at: SimTime, partition: usize) {
        let last = std::mem::replace(&mut self.last_ack_ms[partition], millis(at));
        if last > 0 {
            let longest = &mut self.timeline.partitions[partition].longest_gap_ms;
            *longest = (millis(at) - last).max(*longest);
        }
    }

    fn consumed(&mut self, at: SimTime, partition: usize) {
        let gap = millis(at) - self.last_read_ms[partition];
        let longest = &mut self.timeline.partitions[partition].consumer_longest_gap_ms;
        *longest = gap.max(*longest);
        self.last_read_ms[partition] = millis(at);
    }
}
