//! The state of the mirror model.
//!
//! The *task* copies records from the source to the target. The *meter* computes the lag from the source's log end
//! offset (LEO) and the last replicated offset (LRO).
//!
//! A clock would make every state new. So the state stores the age of each value in ticks, and
//! [`MirrorState::update_meter`] rebuilds the protocol's meter from those ages for each call.

use std::ops::Range;

use isrlab_protocol::mirror::{LagMeter, MeterState, OffsetReading, SourceTask};
use isrlab_protocol::properties::lag::ReaderProgress;
use isrlab_protocol::{Offset, TimeMs};
use smallvec::SmallVec;

use super::constants::{MirrorProfile, TIME_TO_LIVE};
use crate::lag::Rises;

/// The content of one offset of the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum SourceEntry {
    /// No record.
    Gap,
    /// A record that the target does not have.
    Missing,
    /// A record that the target has.
    InTarget,
}

/// A response in flight from the source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SourceResponse {
    /// The source's end offset when it served the request.
    pub end: Offset,
    /// Ticks since the source read its end offset.
    pub age: u8,
}

impl SourceResponse {
    pub(super) fn reading(self) -> OffsetReading {
        reading(self.end, self.age)
    }
}

/// Returns a reading that is `age` ticks old. The meter's clock is always 0, so its time is `-age`.
fn reading(offset: Offset, age: u8) -> OffsetReading {
    OffsetReading {
        offset,
        at: TimeMs(-i64::from(age)),
    }
}

/// The source, the target, the task and the meter, with the history that the properties need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MirrorState {
    /// The source's log, by offset.
    pub(crate) log: SmallVec<[SourceEntry; 16]>,
    /// How often the source topic was recreated.
    pub(crate) recreations: u32,
    pub(crate) restarts: u32,
    pub(crate) task: SourceTask,
    /// The offset that the task last saved in the offset store. A restart continues after it.
    pub(crate) flushed_offset: Option<Offset>,
    /// The response to a poll, while it is in flight.
    pub(crate) poll: Option<SourceResponse>,
    /// Ticks since the last poll returned.
    pub(crate) ticks_since_poll: u8,
    /// The response to a sample request, while it is in flight.
    pub(crate) sample: Option<SourceResponse>,
    /// Ticks since the last sample was taken.
    pub(crate) ticks_since_sample: u8,
    /// The meter's log end offset, if known. For `last-polled` it is the last polled offset.
    pub(crate) meter_leo: Option<Offset>,
    /// Ticks since `meter_leo` was read, up to `AGE_MAX`.
    pub leo_age: u8,
    /// The source's end offset at the time `meter_leo` was read.
    pub(crate) true_end_at_reading: Offset,
    /// `meter_leo` was read from the current source topic, not from a deleted one.
    pub(crate) reading_is_of_this_topic: bool,
    /// The meter's last replicated offset.
    pub(crate) lro: Option<Offset>,
    /// Ticks since `lro` was set, up to `AGE_MAX`. Always 0 if the LRO does not expire.
    pub(crate) lro_age: u8,
    /// The lag that the meter reports, in records.
    pub(super) lag: Option<i64>,
    pub(super) rises: Rises,
    /// `lag` exceeded [`Self::lag_limit`] when it was computed.
    pub(crate) lag_exceeded_limit: bool,
    /// The last step, which was not a restart, lowered the LRO.
    pub(crate) lro_went_back: bool,
    /// Responses that arrived since [`Self::is_done`], up to `RESPONSES_TO_SETTLE`.
    pub(crate) responses_since_done: u8,
}

impl ReaderProgress for MirrorState {
    fn records(&self, offsets: Range<Offset>) -> i64 {
        self.offsets(|entry| entry != SourceEntry::Gap)
            .filter(|offset| offsets.contains(offset))
            .count() as i64
    }

    /// Returns the records that the current task need not copy again, and whose callbacks have run.
    fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        self.offsets(|entry| entry == SourceEntry::InTarget)
            .filter(|&offset| offset < self.task.position())
            .filter(|&offset| self.unacknowledged().all(|waiting| waiting != offset))
            .map(|offset| offset..offset + 1)
    }
}

impl MirrorState {
    /// Returns the source's end offset.
    pub(super) fn end(&self) -> Offset {
        self.log.len() as Offset
    }

    /// Returns the first offset of a poll. The task starts again at 0 if a recreated topic ends below its position.
    pub(super) fn poll_start(&self, end: Offset) -> Offset {
        let position = self.task.position();
        if end < position { 0 } else { position }
    }

    /// Returns the source's offsets whose entries match, in ascending order.
    pub(super) fn offsets(
        &self,
        matches: impl Fn(SourceEntry) -> bool,
    ) -> impl Iterator<Item = Offset> {
        (0..)
            .zip(&self.log)
            .filter_map(move |(offset, &entry)| matches(entry).then_some(offset))
    }

    /// Returns the offsets of the records that wait for their callback, oldest first.
    pub(super) fn unacknowledged(&self) -> impl Iterator<Item = Offset> {
        self.task
            .in_flight_records()
            .filter_map(|(offset, is_acknowledged)| (!is_acknowledged).then_some(offset))
    }

    /// Returns the lag that the meter reports, if it is known.
    pub fn reported(&self) -> Option<i64> {
        self.lag
    }

    /// Returns the highest lag that a profile may compute now from `true_end_at_reading`.
    pub(crate) fn lag_limit(&self, profile: MirrorProfile) -> i64 {
        let flushed = if profile.reads_flushes() {
            self.flushed_offset
        } else {
            None
        };
        self.explained_lag(self.true_end_at_reading, flushed)
    }

    /// Counts the records that the task still has to copy. After a restart these include records
    /// that the target already has.
    pub(crate) fn backlog(&self) -> i64 {
        self.backlog_in(0..self.end())
    }

    /// Whether all records are in the target and acknowledged.
    pub(crate) fn is_done(&self) -> bool {
        self.task.position() >= self.end() && self.task.in_flight() == 0 && self.backlog() == 0
    }

    /// Restores the meter, applies `update` to it, and stores the result.
    pub(super) fn update_meter<T>(
        &mut self,
        profile: MirrorProfile,
        update: impl FnOnce(&mut LagMeter) -> T,
    ) -> T {
        let state = MeterState {
            leo: self.meter_leo.map(|leo| reading(leo, self.leo_age)),
            lro: self.lro.map(|lro| reading(lro, self.lro_age)),
            reported: self.reported(),
        };
        let mut meter = LagMeter::restored(
            profile.formula(),
            profile.expires().then_some(TimeMs(TIME_TO_LIVE.into())),
            state,
        );

        let result = update(&mut meter);

        let state = meter.state();
        let age = |reading: Option<OffsetReading>| {
            reading.map_or(0, |reading| (-reading.at).as_millis() as u8)
        };
        self.meter_leo = state.leo.map(|leo| leo.offset);
        self.leo_age = age(state.leo);
        self.lro = state.lro.map(|lro| lro.offset);
        self.lro_age = if profile.expires() { age(state.lro) } else { 0 };
        self.lag = state.reported;
        result
    }
}
