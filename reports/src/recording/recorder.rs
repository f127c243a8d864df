//! Records one run.
//!
//! *Scripted events* are
//! those that the scenario schedules for a mirror or share group, such as a task restart.

use std::sync::Arc;

use isrlab_runner::layout::Layout;
use isrlab_sim::cluster::spec::FaultKind;
use isrlab_sim::cluster::{
    self, ClusterSpec, Event, Interest, IsrChangeKind, Observer, RunSummary,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::RecordEvent;
use isrlab_sim::protocol::IsrCriterion;
use itertools::Itertools;

use super::bursts::add_error;
use super::lag::LagRecorder;
use super::partition::PartitionRecorder;
use super::timestamps::TimestampRecorder;
use super::utilisation::UtilisationRecorder;
use super::{Change, FaultRecording, Incidents, LagLimit, PartitionRecording, RunRecording};

/// The maximum number of recorded ISR changes, over all partitions.
const CHANGES_MAX: usize = 5_000;
/// The maximum number of recorded truncations, and of rejected ISR changes.
const LIST_MAX: usize = 500;
const FAULT_WINDOWS_MAX: usize = 2_000;
/// The maximum number of mirrors and share groups whose lag is recorded.
const LAGS_MAX: usize = 16;
const TIMESTAMP_SERIES_MAX: usize = 6;
/// The maximum number of partitions whose samples stay in memory when a run ends.
pub const PARTITIONS_KEPT: usize = 256;

/// An observer that records a run.
pub struct RunRecorder {
    layout: Arc<Layout>,
    partitions: Vec<PartitionRecorder>,
    lags: Vec<LagRecorder>,
    timestamps: Vec<TimestampRecorder>,
    utilisation: UtilisationRecorder,
    /// By fault index: the start time in nanoseconds, or `None` if the fault is not active.
    open_faults: Vec<Option<u64>>,
    recording: RunRecording,
}

impl RunRecorder {
    /// `runs` is the total number of recorded runs. They share one memory budget.
    pub fn new(spec: &ClusterSpec, layout: &Arc<Layout>, runs: usize) -> Self {
        let count = layout.partitions.len().max(1);
        let samples_max = (600_000 / runs.max(1) / count).clamp(100, 6_000);
        let partitions = layout.partitions.iter();
        let partitions = partitions.map(|name| PartitionRecorder::new(&name.brokers, samples_max));
        let name = |partition: usize| layout.partitions[partition].to_string();
        let series_max = (150_000 / runs.max(1)).clamp(600, 6_000);
        let lag = |actor: &str, (topic, partition): (usize, usize)| {
            let first_partition: usize = spec.topics[..topic]
                .iter()
                .map(|topic| topic.partitions.len())
                .sum();
            LagRecorder::new(actor, name(first_partition + partition), series_max)
        };
        let mirrors = spec
            .lag
            .mirrors
            .iter()
            .map(|mirror| lag(&mirror.name, mirror.source));
        let groups = spec
            .lag
            .share_groups
            .iter()
            .map(|group| lag(&group.name, group.partition));
        let policies = spec
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|_| &topic.timestamps));
        let with_timestamp_policy = || {
            policies
                .clone()
                .enumerate()
                .filter_map(|(at, policy)| Some((at, policy.as_ref()?)))
        };
        let faults = spec.faults.iter().map(|fault| FaultRecording {
            name: fault.name.clone(),
            actor: match fault.kind {
                FaultKind::ShareWrites { group, .. } => {
                    Some(spec.lag.share_groups[group].name.clone())
                }
                _ => None,
            },
            ..FaultRecording::default()
        });
        let limit = match spec.profile.criterion {
            IsrCriterion::MaxMessages => {
                LagLimit::Records(spec.replication.replica_lag_max_messages)
            }
            _ => LagLimit::Milliseconds(
                spec.replication.replica_lag_time_max.as_nanos() as f64 / 1e6,
            ),
        };
        RunRecorder {
            partitions: partitions.collect(),
            lags: mirrors.chain(groups).take(LAGS_MAX).collect(),
            timestamps: with_timestamp_policy()
                .take(TIMESTAMP_SERIES_MAX)
                .map(|(partition, policy)| {
                    TimestampRecorder::new(partition, name(partition), policy, series_max)
                })
                .collect(),
            utilisation: UtilisationRecorder::new(spec.duration.as_nanos()),
            open_faults: vec![None; spec.faults.len()],
            recording: RunRecording {
                limit,
                faults: faults.chain(scripted(spec)).collect(),
                lags_total: spec.lag.mirrors.len() + spec.lag.share_groups.len(),
                timestamps_total: with_timestamp_policy().count(),
                ..RunRecording::default()
            },
            layout: layout.clone(),
        }
    }

    /// Returns the recording of a run that ended or was cut short.
    pub fn finish(mut self, summary: &RunSummary, incidents: Incidents) -> RunRecording {
        let end_ns = summary.duration_ns;
        for (fault, open) in self.recording.faults.iter_mut().zip(&self.open_faults) {
            if let Some(from) = open
                && fault.windows.len() < FAULT_WINDOWS_MAX
            {
                fault.windows.push((*from, end_ns));
            }
        }
        for scripted in &mut self.recording.faults[self.open_faults.len()..] {
            scripted.windows.retain(|(at, _)| *at <= end_ns);
            scripted.count = scripted.windows.len() as u64;
        }
        let mut order: Vec<usize> = (0..self.partitions.len()).collect();
        order.sort_by_key(|&partition| std::cmp::Reverse(self.partitions[partition].changes()));
        let mut is_kept = vec![false; order.len()];
        order
            .iter()
            .take(PARTITIONS_KEPT)
            .for_each(|&partition| is_kept[partition] = true);
        let Incidents {
            timelines,
            incidents,
            broker_events,
        } = incidents;
        let partitions = self.partitions.into_iter().zip(is_kept).zip(timelines);
        let partitions = partitions.map(|((partition, is_kept), timeline)| {
            match is_kept || partition.changes() > 0 || !timeline.unwritable.is_empty() {
                true => PartitionRecording {
                    timeline,
                    ..partition.finish(end_ns, is_kept)
                },
                false => PartitionRecording::default(),
            }
        });
        RunRecording {
            end_ns,
            utilisation: self.utilisation.finish(),
            partitions: partitions.collect(),
            incidents,
            broker_events,
            overview: summary.history.overview.clone(),
            losses: summary.history.losses.clone(),
            lags: self
                .lags
                .into_iter()
                .map(|lag| lag.finish(&summary.lag))
                .collect(),
            timestamps: self
                .timestamps
                .into_iter()
                .map(TimestampRecorder::finish)
                .collect(),
            ..self.recording
        }
    }
}

impl Observer for RunRecorder {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(cluster::Change::Isr(change)) => {
                self.partitions[change.partition].isr_changed(
                    at,
                    change,
                    &self.layout.partitions[change.partition].brokers,
                );
                let at = at.as_nanos();
                let name = &self.layout.partitions[change.partition];
                for replica in &change.replicas {
                    if self.recording.changes.len() < CHANGES_MAX {
                        self.recording.changes.push(Change {
                            at,
                            partition: name.to_string(),
                            joined: change.kind == IsrChangeKind::Expand,
                            replica: replica.broker,
                            isr: change.new_isr.iter().join(";"),
                            cause: replica.cause.name(),
                            leo: change.leo.unwrap_or(-1),
                            hw: change.high_watermark.unwrap_or(-1),
                            replica_leo: replica.known_leo,
                            since: replica.since_caught_up_ms,
                        });
                    }
                }
            }
            Event::Change(cluster::Change::Election(change)) => {
                self.partitions[change.partition].leader_changed(at, change);
            }
            Event::Change(cluster::Change::Role(change)) => {
                self.partitions[change.partition].role_changed(at, change);
            }
            &Event::Change(cluster::Change::IsrRefused {
                partition,
                broker: leader,
                error,
            }) => {
                push_if_room(
                    &mut self.recording.refusals,
                    (at.as_nanos(), partition, leader, error),
                );
            }
            Event::Change(cluster::Change::Truncation(truncation)) => {
                push_if_room(&mut self.recording.truncations, (at, *truncation));
            }
            &Event::Record(RecordEvent::Failed { batch, age_ns, .. }) => add_error(
                &mut self.recording.bursts,
                at,
                batch.stream.partition as usize,
                None,
                age_ns,
            ),
            &Event::Record(RecordEvent::AttemptFailed {
                batch,
                error: Some(error),
                age_ns,
                ..
            }) => {
                let (partition, kind) = (batch.stream.partition as usize, error.name());
                add_error(
                    &mut self.recording.bursts,
                    at,
                    partition,
                    Some(kind),
                    age_ns,
                );
            }
            Event::Sample(sample) => {
                self.partitions[sample.partition].sampled(sample);
            }
            Event::Utilisation(utilisation) => {
                self.utilisation.add(utilisation);
            }
            Event::Lag(sample) => {
                if let Some(lag) = self
                    .lags
                    .iter_mut()
                    .find(|lag| lag.series.actor == sample.actor)
                {
                    lag.sampled(sample);
                }
            }
            Event::Timestamps(batch) => {
                if let Some(timestamps) = self
                    .timestamps
                    .iter_mut()
                    .find(|timestamps| timestamps.partition == batch.partition)
                {
                    timestamps.timestamps_checked(batch);
                }
            }
            &Event::Change(
                cluster::Change::FaultStarted { fault, .. } | cluster::Change::FaultEnded { fault },
            ) => {
                let at = at.as_nanos();
                let recorded = &mut self.recording.faults[fault];
                if matches!(event, Event::Change(cluster::Change::FaultStarted { .. })) {
                    recorded.count += 1;
                    self.open_faults[fault] = Some(at);
                } else if let Some(from) = self.open_faults[fault].take()
                    && recorded.windows.len() < FAULT_WINDOWS_MAX
                {
                    recorded.windows.push((from, at));
                }
            }
            _ => {}
        }
    }
}

fn push_if_room<T>(list: &mut Vec<T>, item: T) {
    if list.len() < LIST_MAX {
        list.push(item);
    }
}

/// Returns the scripted events of mirrors and share groups.
fn scripted(spec: &ClusterSpec) -> Vec<FaultRecording> {
    let has_several_actors = spec.lag.mirrors.len() + spec.lag.share_groups.len() > 1;
    let mut events = Vec::new();
    let mut event = |actor: &str, event_name: &str, mut times: Vec<SimTime>| {
        times.sort_unstable();
        if !times.is_empty() {
            events.push(FaultRecording {
                name: if has_several_actors {
                    format!("{actor}: {event_name}")
                } else {
                    event_name.to_owned()
                },
                actor: Some(actor.to_owned()),
                count: 0,
                windows: times
                    .iter()
                    .map(|at| (at.as_nanos(), at.as_nanos()))
                    .collect(),
            });
        }
    };
    for mirror in &spec.lag.mirrors {
        event(&mirror.name, "task restarts", mirror.restarts.clone());
        event(
            &mirror.name,
            "source recreated",
            mirror.source_recreated.into_iter().collect(),
        );
    }
    for group in &spec.lag.share_groups {
        let listed =
            |times: &[(SimTime, i64)]| times.iter().map(|(at, _)| *at).collect::<Vec<SimTime>>();
        event(&group.name, "fail-over", group.fail_overs.clone());
        event(&group.name, "log start moves", listed(&group.log_starts));
        event(&group.name, "offset altered", listed(&group.alterations));
    }
    events
}
