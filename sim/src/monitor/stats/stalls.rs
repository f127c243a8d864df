//! Times the periods in which a leader has uncommitted records, and its high watermark stands still.

use crate::engine::{SimDuration, SimTime};
use crate::summary::RunSummary;
use isrlab_protocol::ReplicaSlot;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::REPLICAS_MAX;

/// A high watermark has stalled if it stays below the log end offset for longer than this.
const HW_STALL_THRESHOLD: SimDuration = SimDuration::from_secs(1);

/// Marks a high watermark that is at the log end offset. It is later than any time, so `min(now)` starts a stall.
const NOT_BEHIND: SimTime = SimTime::MAX;

/// A period in which the leader in a slot had uncommitted records, and its high watermark stood still.
#[derive(Clone, Debug)]
struct HwPause {
    partition: PartitionIndex,
    slot: ReplicaSlot,
    time: std::ops::Range<SimTime>,
}

#[derive(Clone, Debug)]
pub(super) struct Stalls {
    /// By partition and slot of the leader: the time since which its high watermark has been below its log end
    /// offset without advancing. [`NOT_BEHIND`] if it is not below.
    behind_since: Vec<[SimTime; REPLICAS_MAX]>,
    /// The periods that a resignation has ended, and that are not counted yet.
    resigned: Vec<HwPause>,
}

impl Stalls {
    pub(super) fn new(partitions: usize) -> Self {
        Stalls {
            behind_since: vec![[NOT_BEHIND; REPLICAS_MAX]; partitions],
            resigned: Vec::new(),
        }
    }

    /// Starts to time a leader's high watermark that is below its log end offset, unless it already was.
    #[inline(always)]
    pub(super) fn begin(&mut self, partition: PartitionIndex, slot: ReplicaSlot, now: SimTime) {
        let since = &mut self.behind_since[partition][slot];
        *since = now.min(*since);
    }

    /// Ends the period of a leader's high watermark, if it has one. Another one begins if it `is_behind`.
    #[inline(always)]
    pub(super) fn restart(
        &mut self,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        is_behind: bool,
        totals: &mut RunSummary,
        now: SimTime,
    ) {
        let next = if is_behind { now } else { NOT_BEHIND };
        let since = std::mem::replace(&mut self.behind_since[partition][slot], next);
        count(now - since, totals);
    }

    /// Handles a replica that starts or stops leading. It `is_behind` if it now leads with uncommitted records.
    ///
    /// One update of the metadata can take the role and return it. The period then continues.
    pub(super) fn on_role_changed(
        &mut self,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        is_behind: bool,
        totals: &mut RunSummary,
        now: SimTime,
    ) {
        if self.resigned.last().is_some_and(|last| last.time.end < now) {
            self.count_resigned(totals);
            self.resigned.clear();
        }

        let since = &mut self.behind_since[partition][slot];
        if is_behind {
            let mut ended = self.resigned.iter();
            let own = ended.position(|pause| (pause.partition, pause.slot) == (partition, slot));
            let began = own.map_or(now, |index| self.resigned.remove(index).time.start);
            *since = began.min(*since);
        } else if *since != NOT_BEHIND {
            let time = std::mem::replace(since, NOT_BEHIND)..now;
            self.resigned.push(HwPause {
                partition,
                slot,
                time,
            });
        }
    }

    fn count_resigned(&self, totals: &mut RunSummary) {
        for pause in &self.resigned {
            count(pause.time.end - pause.time.start, totals);
        }
    }

    /// Counts the open periods as if they ended `now`.
    pub(super) fn add_open(&self, totals: &mut RunSummary, now: SimTime) {
        self.count_resigned(totals);
        for &since in self.behind_since.iter().flatten() {
            totals.has_open_hw_stall |= now - since > HW_STALL_THRESHOLD;
            count(now - since, totals);
        }
    }
}

/// Counts one period. A difference of times is never negative, so the `length` is 0 for [`NOT_BEHIND`].
#[inline]
fn count(length: SimDuration, totals: &mut RunSummary) {
    totals.hw_pause_max_ns = totals.hw_pause_max_ns.max(length.as_nanos());
    if length > HW_STALL_THRESHOLD {
        totals.hw_stalls += 1;
    }
}
