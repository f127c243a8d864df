//! The periodic samples of partitions, and of the lags of readers.

use super::Tracker;
use super::partition::lag_ms;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Event, Observer, ReplicaSample, Sample};
use crate::spec::LagSpec;
use crate::summary::LagCheck;
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::REPLICAS_MAX;
use isrlab_protocol::{FollowerState, Offset, ReplicaSlot, TimeMs};

/// The `broker.id` in the sample of a partition without a leader.
const NO_LEADER: i32 = -1;

/// When observers get the lags of single partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct LagSampling {
    /// When they last got them.
    emitted_at: SimTime,
    /// The least time between two samples of single partitions.
    partition_interval: SimDuration,
    /// The time of the last sample, which always includes the single partitions.
    last_sample: SimTime,
}

impl LagSampling {
    pub(super) fn new(spec: &LagSpec) -> Self {
        LagSampling {
            emitted_at: SimTime::ZERO,
            partition_interval: spec.partition_interval,
            last_sample: spec.last_sample,
        }
    }
}

impl Tracker {
    /// Emits a sample of each partition and its replicas.
    pub(crate) fn sample(&self, view: &View<'_>, at: SimTime, observer: &mut dyn Observer) {
        let mut replicas = smallvec::SmallVec::<[ReplicaSample; REPLICAS_MAX]>::new();
        for partition in view.partitions() {
            let record = &self.partitions[partition];
            let (leader, log) = view.latest_leader(partition);
            let leo = log.log_end_offset;
            let high_watermark = log.high_watermark;
            replicas.clear();
            for slot in 0..view.config.partitions[partition].hosts.len() {
                let follower = view.follower(leader, slot);
                replicas.push(self.sample_replica(view, partition, slot, follower, leo, at));
            }

            let leader_id = record
                .leader
                .map_or(NO_LEADER, |slot| replicas[slot].broker);
            let leads = |slot| view.replica(partition, slot).state().is_leading();
            let is_led = record.leader.is_some_and(leads);
            let isr_size = record.isr.len();
            observer.emit(
                at,
                Event::Sample(Sample {
                    partition,
                    leader: leader_id,
                    is_led,
                    leo,
                    high_watermark,
                    isr_size,
                    replicas: &replicas,
                }),
            );
        }
    }

    /// Describes one replica. `follower` is the latest leader's state of it.
    #[inline]
    fn sample_replica(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        follower: FollowerState,
        leader_leo: Offset,
        at: SimTime,
    ) -> ReplicaSample {
        let record = &self.partitions[partition];
        let replica = view.replica(partition, slot);
        let leads = slot == record.latest;
        let is_assigned = record.replicas.contains(slot);

        let lag_messages = if is_assigned && !leads {
            view.follower_lag(view.latest_log(partition), replica)
        } else {
            0
        };
        let lag_time = if leads {
            Some(TimeMs::ZERO)
        } else if is_assigned && !record.has_resigned {
            lag_ms(follower, at)
        } else {
            None
        };

        ReplicaSample {
            broker: self.id_of(view.config, partition, slot).broker,
            leo: replica.log().log_end_offset,
            high_watermark: replica.log().high_watermark,
            diverged: self.diverged(view, partition, slot),
            known_leo: if leads {
                leader_leo
            } else {
                follower.log_end_offset
            },
            lag_messages,
            lag_ms: lag_time,
            in_isr: record.isr.contains(slot),
            is_assigned,
            is_adding: record.adding.contains(slot),
            is_removing: record.removing.contains(slot),
        }
    }

    /// Whether a sample of the lags at this time includes the single partitions.
    pub(crate) fn are_partition_lags_due(&self, at: SimTime) -> bool {
        let sampling = &self.lag_sampling;
        // If one formula or reader has emitted its partitions at this time, the others do so too.
        at - sampling.emitted_at >= sampling.partition_interval
            || at == sampling.emitted_at
            || at == sampling.last_sample
    }

    /// Emits one formula's total for a reader, and its single partitions if those are due. `check` then has them all.
    pub(crate) fn emit_lags(
        &mut self,
        at: SimTime,
        check: &LagCheck<'_>,
        observer: &mut dyn Observer,
    ) {
        // The sample of a single partition is also the total.
        if let (1, &[(_, mut only)]) = (check.partitions, check.samples) {
            only.is_total = true;
            return observer.emit(at, Event::Lag(&only));
        }

        if self.are_partition_lags_due(at) {
            self.lag_sampling.emitted_at = at;
            for (_, sample) in check.samples {
                observer.emit(at, Event::Lag(sample));
            }
        }
        observer.emit(
            at,
            Event::Lag(&check.total.sample(check.actor, check.formula, at)),
        );
    }
}
