//! The state of the model. Sets of offsets are bit sets.

use std::ops::Range;

use isrlab_sim::properties::lag::ReaderProgress;
use isrlab_sim::protocol::mirror::{LagMeter, MeterState, Reading, SourceTask};
use isrlab_sim::protocol::{Offset, TimeMs};

use super::constants::{MirrorProfile, TIME_TO_LIVE};
use crate::bit_set::{below, members};

/// A response in flight from the source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Response {
    pub end: u8,
    /// Ticks since the source read its end offset.
    pub age: u8,
}

impl Response {
    pub(super) fn reading(self) -> Reading {
        reading(self.end, self.age)
    }
}

/// Returns a reading that is `age` ticks old. The meter's clock is always 0, so its time is `-age`.
fn reading(offset: u8, age: u8) -> Reading {
    Reading {
        offset: offset.into(),
        at: TimeMs(-i64::from(age)),
    }
}

/// The source, the target, the task and the meter, with the history that the properties need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MirrorState {
    /// The source's log end offset.
    pub(crate) end: u8,
    /// Offsets of the source log that hold a record.
    pub(crate) records: u8,
    /// Offsets whose records are in the target.
    pub(crate) in_target: u8,
    /// The producers have stopped for good.
    pub(crate) quiet: bool,
    /// How often the source topic was recreated: 0 or 1.
    pub(crate) recreated: u8,
    pub(crate) restarts: u8,
    /// The next offset that the task polls.
    pub(crate) position: u8,
    /// Records sent to the producer, starting with the first unacknowledged one.
    pub(crate) in_flight: u8,
    /// The subset of `in_flight` that is acknowledged.
    pub(crate) acknowledged: u8,
    /// The offset that a flush would store.
    pub(crate) committable: Option<u8>,
    /// The offset in the offset store.
    pub(crate) stored: Option<u8>,
    /// The response to a poll, while it is in flight.
    pub(crate) poll: Option<Response>,
    /// Ticks since the last poll returned.
    pub(crate) since_poll: u8,
    /// The response to a sample request, while it is in flight.
    pub(crate) sample: Option<Response>,
    /// Ticks since the last sample was taken.
    pub(crate) since_sample: u8,
    /// The meter's log end offset, if known. For `last-polled` it is the last polled offset.
    pub(crate) leo: Option<u8>,
    /// Ticks since `leo` was read, up to `AGE_MAX`.
    pub leo_age: u8,
    /// The source's end offset at the time `leo` was read.
    pub(crate) seen_end: u8,
    /// `leo` was read after the producers had stopped.
    pub(crate) seen_in_quiet: bool,
    /// `leo` was read from the current source topic, not from a deleted one.
    pub(crate) seen_this_topic: bool,
    /// The meter's last replicated offset.
    pub(crate) lro: Option<u8>,
    /// Ticks since `lro` was set, up to `AGE_MAX`. Always 0 if the LRO does not expire.
    pub(crate) lro_age: u8,
    /// The lag that the meter reports, in records.
    pub(super) lag: Option<i8>,
    /// The last `lag` from an end offset that was read after the producers had stopped. It survives a restart.
    pub(super) quiet_lag: Option<i8>,
    /// [`Self::backlog`] at the time of `quiet_lag`.
    pub(super) quiet_backlog: u8,
    /// The last step raised `quiet_lag`.
    pub(crate) rose: bool,
    /// The last step raised `quiet_lag`, but not `quiet_backlog`.
    pub(crate) rose_alone: bool,
    /// `lag` exceeded [`Self::lag_limit`] when it was computed.
    pub(crate) overstated: bool,
    /// The last step, which was not a restart, lowered the LRO.
    pub(crate) lro_went_back: bool,
    /// Responses that arrived since [`Self::is_done`], up to 2.
    pub(crate) responses_since_done: u8,
}

impl ReaderProgress for MirrorState {
    fn records(&self, offsets: Range<Offset>) -> i64 {
        let offsets = below(offsets.end as u8) & !below(offsets.start as u8);
        (self.records & offsets).count_ones().into()
    }

    fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        let unacknowledged = self.in_flight & !self.acknowledged;
        let copied = self.in_target & below(self.position) & !unacknowledged;
        members(copied).map(Offset::from).map(|at| at..at + 1)
    }
}

impl MirrorState {
    /// Returns the lag that the meter reports, if it is known.
    pub fn reported(&self) -> Option<i64> {
        self.lag.map(i64::from)
    }

    /// Returns the highest lag that a profile may compute now from `seen_end`.
    pub(crate) fn lag_limit(&self, profile: MirrorProfile) -> i64 {
        let flushed = self.stored.filter(|_| profile.reads_flushes());
        self.explained_lag(self.seen_end.into(), flushed.map(Offset::from))
    }

    /// Counts the records that the task still has to copy. After a restart these include records
    /// that the target already has.
    pub(crate) fn backlog(&self) -> u8 {
        self.backlog_in(0..self.end.into()) as u8
    }

    /// Whether all records are in the target and acknowledged.
    pub(crate) fn is_done(&self) -> bool {
        self.position >= self.end && self.in_flight == 0 && self.backlog() == 0
    }

    pub(super) fn task(&self) -> SourceTask {
        let in_flight =
            members(self.in_flight).map(|at| (Offset::from(at), self.acknowledged >> at & 1 == 1));
        SourceTask::restored(
            Offset::from(self.position),
            self.committable.map(Offset::from),
            in_flight,
        )
    }

    pub(super) fn set_task(&mut self, task: &SourceTask) {
        self.position = task.position() as u8;
        self.committable = task.committable().map(|at| at as u8);
        self.in_flight = 0;
        self.acknowledged = 0;
        for (at, acknowledged) in task.in_flight_records() {
            self.in_flight |= 1 << at;
            self.acknowledged |= u8::from(acknowledged) << at;
        }
    }

    /// Restores the meter, applies `update` to it, and stores the result.
    pub(super) fn update_meter<T>(
        &mut self,
        profile: MirrorProfile,
        update: impl FnOnce(&mut LagMeter) -> T,
    ) -> T {
        let state = MeterState {
            leo: self.leo.map(|leo| reading(leo, self.leo_age)),
            lro: self.lro.map(|lro| reading(lro, self.lro_age)),
            reported: self.reported(),
        };
        let mut meter = LagMeter::restored(
            profile.lag_rule(),
            profile.expires().then_some(TimeMs(TIME_TO_LIVE.into())),
            state,
        );
        let result = update(&mut meter);
        let state = meter.state();
        let age =
            |reading: Option<Reading>| reading.map_or(0, |reading| (-reading.at).as_millis() as u8);
        self.leo = state.leo.map(|leo| leo.offset as u8);
        self.leo_age = age(state.leo);
        self.lro = state.lro.map(|lro| lro.offset as u8);
        self.lro_age = if profile.expires() { age(state.lro) } else { 0 };
        self.lag = state.reported.map(|lag| lag as i8);
        result
    }
}
