//! Records one run.
//!
//! A *step* is an append, a follower fetch or an ISR check at the leader. *Scripted events* are
//! those that the scenario schedules for a mirror or share group, such as a task restart.

use std::sync::Arc;

use isrlab_runner::layout::Layout;
use isrlab_sim::cluster::spec::FaultKind;
use isrlab_sim::cluster::{
    ClusterSpec, IsrChange, IsrChangeKind, LagSample, LeaderChange, LocalRoleChange, Observer,
    RunSummary, Sample, Step, TimestampCheck, Truncation, Utilisation,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::IsrCriterion;
use isrlab_sim::protocol::controller::kraft::ControllerError;

use super::bursts::add_error;
use super::lag::LagRecorder;
use super::partition::PartitionRecorder;
use super::steps::{StepRecorder, Steps};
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
/// Above this many partitions, the steps of leaders are not recorded.
const PARTITIONS_WITH_STEPS: usize = 256;

/// An observer that records a run.
pub struct RunRecorder {
    layout: Arc<Layout>,
    partitions: Vec<PartitionRecorder>,
    /// By partition; empty in large clusters.
    steps: Vec<StepRecorder>,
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
        let per_partition =
            |budget: usize, min: usize, max: usize| (budget / runs.max(1) / count).clamp(min, max);
        let samples_max = per_partition(600_000, 100, 6_000);
        let steps_max = per_partition(300_000, 500, 24_000);
        let partitions = layout.partitions.iter();
        let partitions = partitions.map(|name| PartitionRecorder::new(&name.brokers, samples_max));
        let has_steps = count <= PARTITIONS_WITH_STEPS;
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
            steps: (0..if has_steps { count } else { 0 })
                .map(|_| StepRecorder::new(steps_max))
                .collect(),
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
        let mut steps = self.steps.into_iter();
        let Incidents {
            timelines,
            incidents,
            broker_events,
        } = incidents;
        let partitions = self.partitions.into_iter().zip(is_kept).zip(timelines);
        let partitions = partitions.map(|((partition, is_kept), timeline)| {
            let steps = steps
                .next()
                .map_or_else(Steps::default, |steps| steps.finish(end_ns));
            match is_kept || partition.changes() > 0 || !timeline.unwritable.is_empty() {
                true => PartitionRecording {
                    timeline,
                    ..partition.finish(end_ns, steps, is_kept)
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
    fn isr_changed(&mut self, change: &IsrChange) {
        let at = change.at.as_nanos();
        self.partitions[change.partition].isr_changed(change);
        if let Some(steps) = self.steps.get_mut(change.partition) {
            steps.mark(at);
        }
        let name = &self.layout.partitions[change.partition];
        for replica in &change.replicas {
            if self.recording.changes.len() < CHANGES_MAX {
                self.recording.changes.push(Change {
                    at,
                    partition: name.to_string(),
                    joined: change.kind == IsrChangeKind::Expand,
                    replica: replica.broker,
                    isr: name.brokers_of(change.new_isr),
                    cause: replica.cause.name(),
                    leo: change.leo,
                    hw: change.high_watermark,
                    replica_leo: (replica.known_leo >= 0).then_some(replica.known_leo),
                    since: replica.since_caught_up_ms,
                });
            }
        }
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
        self.partitions[change.partition].leader_changed(change);
    }

    fn role_changed(&mut self, change: &LocalRoleChange) {
        self.partitions[change.partition].role_changed(change);
    }

    fn isr_refused(&mut self, at: SimTime, partition: usize, leader: i32, error: ControllerError) {
        push_if_room(
            &mut self.recording.refusals,
            (at.as_nanos(), partition, leader, error),
        );
    }

    fn truncated(&mut self, truncation: &Truncation) {
        push_if_room(&mut self.recording.truncations, *truncation);
    }

    fn produce_failed(&mut self, at: SimTime, partition: usize, latency_ns: u64) {
        add_error(&mut self.recording.bursts, at, partition, None, latency_ns);
    }

    fn produce_error(&mut self, at: SimTime, partition: usize, kind: &'static str, age_ns: u64) {
        add_error(
            &mut self.recording.bursts,
            at,
            partition,
            Some(kind),
            age_ns,
        );
    }

    fn wants_idle_steps(&self) -> bool {
        !self.steps.is_empty()
    }

    fn stepped(&mut self, step: &Step<'_>) {
        if let Some(steps) = self.steps.get_mut(step.partition) {
            steps.stepped(step);
        }
    }

    fn sampled(&mut self, sample: &Sample<'_>) {
        self.partitions[sample.partition].sampled(sample);
    }

    fn utilised(&mut self, utilisation: &Utilisation<'_>) {
        self.utilisation.add(utilisation);
    }

    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        if let Some(lag) = self
            .lags
            .iter_mut()
            .find(|lag| lag.series.actor == sample.actor)
        {
            lag.sampled(sample);
        }
    }

    fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {
        if let Some(timestamps) = self
            .timestamps
            .iter_mut()
            .find(|timestamps| timestamps.partition == batch.partition)
        {
            timestamps.timestamps_checked(batch);
        }
    }

    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        let at = at.as_nanos();
        self.steps.iter_mut().for_each(|steps| steps.mark(at));
        let recorded = &mut self.recording.faults[fault];
        if started {
            recorded.count += 1;
            self.open_faults[fault] = Some(at);
        } else if let Some(from) = self.open_faults[fault].take()
            && recorded.windows.len() < FAULT_WINDOWS_MAX
        {
            recorded.windows.push((from, at));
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
