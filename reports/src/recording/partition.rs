//! Records the samples, ISR membership and stale leaders of one partition.
//!
//! A *slot* is a replica's index in the partition's list of brokers. A *stale leader* still acts as
//! leader after the controller replaced it.

use isrlab_sim::cluster::{
    IsrChange, IsrChangeKind, LeaderChange, LocalRoleChange, ReplicaSample, Sample,
};
use isrlab_sim::engine::SimTime;

use super::downsampler::Downsampler;
use super::{PartitionRecording, ReplicaSeries, Samples};

/// A leader that learns of its successor within this time is not reported as stale.
const STALE_NS: u64 = 100_000_000;

/// An owned copy of a [`Sample`]. `at` is in nanoseconds.
struct SampleState {
    at: u64,
    leader: i32,
    replicas: Vec<ReplicaSample>,
}

pub struct PartitionRecorder {
    /// The broker id of each replica slot.
    brokers: Vec<i32>,
    /// The [`ReplicaSeries::isr`] of each replica slot.
    isr: Vec<Vec<(u64, Option<bool>)>>,
    /// The leader in the last sample.
    leader: Option<i32>,
    /// The controller's choice of the leader.
    elected: Option<i32>,
    /// The brokers that act as leader. Each has the time in nanoseconds at which it became stale,
    /// or `None` if it is not stale.
    acting_leaders: Vec<(i32, Option<u64>)>,
    samples: Downsampler<SampleState, 2>,
    recording: PartitionRecording,
}

impl PartitionRecorder {
    pub fn new(brokers: &[i32], samples_max: usize) -> Self {
        PartitionRecorder {
            brokers: brokers.to_vec(),
            isr: vec![vec![(0, Some(true))]; brokers.len()],
            leader: None,
            elected: brokers.first().copied(),
            acting_leaders: brokers.iter().take(1).map(|&first| (first, None)).collect(),
            samples: Downsampler::new(samples_max),
            recording: PartitionRecording::default(),
        }
    }

    pub fn changes(&self) -> u64 {
        self.recording.changes()
    }

    pub fn isr_changed(&mut self, at: SimTime, change: &IsrChange, brokers: &[i32]) {
        let at = at.as_nanos();
        let joined = change.kind == IsrChangeKind::Expand;
        for replica in &change.replicas {
            if let Some(slot) = brokers.iter().position(|&id| id == replica.broker) {
                self.set_membership(slot, at, Some(joined));
            }
        }
        let changed = change.replicas.len() as u64;
        if joined {
            self.recording.expands += changed;
        } else {
            self.recording.shrinks += changed;
            self.recording.first_shrink_ns.get_or_insert(at);
        }
    }

    pub fn leader_changed(&mut self, at: SimTime, change: &LeaderChange) {
        self.elected = change.to;
        self.update_stale_leaders(at.as_nanos(), |broker| Some(broker) != change.to);
    }

    pub fn role_changed(&mut self, at: SimTime, change: &LocalRoleChange) {
        let elected = self.elected;
        let still_leads = |broker| change.leads || broker != change.broker;
        if self
            .acting_leaders
            .iter()
            .all(|&(broker, _)| broker != change.broker)
        {
            self.acting_leaders.push((change.broker, None));
        }
        self.update_stale_leaders(at.as_nanos(), |broker| {
            still_leads(broker) && Some(broker) != elected
        });
        self.acting_leaders
            .retain(|&(broker, _)| still_leads(broker));
    }

    /// Starts or ends the stale period of each acting leader at `at` (nanoseconds).
    fn update_stale_leaders(&mut self, at: u64, is_stale: impl Fn(i32) -> bool) {
        for (broker, since) in &mut self.acting_leaders {
            if is_stale(*broker) {
                since.get_or_insert(at);
            } else if let Some(from) = since
                .take()
                .filter(|&from| at.saturating_sub(from) >= STALE_NS)
            {
                self.recording.stale_leaders.push((from, at, *broker));
            }
        }
    }

    /// Records whether a replica is in the ISR from `at` (nanoseconds) on. `None` means that the
    /// broker has no replica.
    fn set_membership(&mut self, slot: usize, at: u64, is_in: Option<bool>) {
        let Some(isr) = self.isr.get_mut(slot) else {
            return;
        };
        match isr.last_mut() {
            Some((_, current)) if *current == is_in => {}
            // A change at the very start replaces the assumption that every replica is in sync.
            Some(last) if last.0 == at => last.1 = is_in,
            _ => isr.push((at, is_in)),
        }
    }

    pub fn sampled(&mut self, sample: &Sample<'_>) {
        let at = sample.at.as_nanos();
        // An election can change the ISR without an `IsrChange` event.
        for (slot, replica) in sample.replicas.iter().enumerate() {
            self.set_membership(
                slot,
                at,
                (replica.is_assigned || replica.in_isr).then_some(replica.in_isr),
            );
        }
        let before = self.leader.replace(sample.leader);
        self.recording.elections += u64::from(before.is_some_and(|before| before != sample.leader));
        let max_ms = sample
            .replicas
            .iter()
            .filter_map(|replica| replica.lag_ms)
            .max();
        let max_messages = sample
            .replicas
            .iter()
            .map(|replica| replica.lag_messages)
            .max();
        self.samples.push(
            [max_ms, max_messages].map(|lag| lag.map(|lag| lag as f64)),
            || SampleState {
                at,
                leader: sample.leader,
                replicas: sample.replicas.to_vec(),
            },
        );
    }

    pub fn finish(mut self, end_ns: u64, keeps_samples: bool) -> PartitionRecording {
        self.update_stale_leaders(end_ns, |_| false);
        let (samples, _) = if keeps_samples {
            self.samples.finish()
        } else {
            Default::default()
        };
        let replicas =
            self.brokers
                .into_iter()
                .zip(self.isr)
                .enumerate()
                .map(|(slot, (broker, isr))| {
                    let states = samples
                        .iter()
                        .filter_map(|sample| sample.replicas.get(slot));
                    ReplicaSeries {
                        broker,
                        lag_messages: states.clone().map(|replica| replica.lag_messages).collect(),
                        lag_ms: states.map(|replica| replica.lag_ms).collect(),
                        isr,
                    }
                });
        let samples = Samples {
            replicas: replicas.collect(),
            at: samples.iter().map(|sample| sample.at).collect(),
            leader: samples.iter().map(|sample| sample.leader).collect(),
        };
        PartitionRecording {
            samples,
            ..self.recording
        }
    }
}
