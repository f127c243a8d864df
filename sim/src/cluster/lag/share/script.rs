//! A scripted share group. It follows the steps of a model, which lets the simulator replay a
//! counterexample.

use super::writes::WriteOutcome;
use super::{ACCEPT, REJECT, RELEASE, ShareGroup, millis};
use crate::cluster::spec::ShareStep;
use crate::engine::SimTime;
use crate::protocol::Offset;
use crate::protocol::share::{AcknowledgeBatch, MemberId, OffsetRange};

/// The only member of a scripted group.
const MEMBER: MemberId = 1;

impl ShareGroup {
    /// Takes a step; `end` is the high watermark. Returns `None` if the step is impossible now.
    pub(super) fn try_step(&mut self, step: ShareStep, now: SimTime, end: Offset) -> Option<()> {
        match step {
            ShareStep::Acquire(offset) => {
                let next = self.leader.next_fetch_offset();
                (next == offset && next < end && next >= self.log_start()).then_some(())?;
                let fetched = [OffsetRange::new(offset, offset)];
                let acquired = self.leader.acquire(MEMBER, 1, &fetched, millis(now));
                (!acquired.is_empty()).then_some(())?;
            }
            ShareStep::Accept(offset) => self.acknowledge_one(offset, ACCEPT, now)?,
            ShareStep::Release(offset) => self.acknowledge_one(offset, RELEASE, now)?,
            ShareStep::Reject(offset) => self.acknowledge_one(offset, REJECT, now)?,
            ShareStep::LockExpires(offset) => {
                self.leader.record(offset)?.lock?;
                if let Some(write) = self.leader.expire_at(offset) {
                    self.send(write, now);
                }
            }
            ShareStep::WriteArrives => self.end_write(WriteOutcome::Arrives)?,
            ShareStep::WriteLost => self.end_write(WriteOutcome::Lost)?,
            ShareStep::ResponseLost => self.end_write(WriteOutcome::ResponseLost)?,
            ShareStep::FailOver => self.take_over(),
            ShareStep::MoveLogStart(offset) => {
                (offset <= end).then_some(())?;
                self.move_log_start(offset);
            }
            ShareStep::Alter(offset) => self.alter(offset),
            ShareStep::ReadAgain => self.read_state(),
            ShareStep::ReadFirst => self.read_first(now, end),
            ShareStep::ReadSecond => self.read_second(now, end).then_some(())?,
        }
        Some(())
    }

    /// Accepts, releases or rejects one record.
    fn acknowledge_one(&mut self, offset: Offset, ack_type: i8, now: SimTime) -> Option<()> {
        let batch = AcknowledgeBatch::all(offset, offset, ack_type);
        let write = self.leader.acknowledge(MEMBER, &[batch]).ok()??;
        self.counts.acknowledged += u64::from(ack_type != RELEASE);
        self.send(write, now);
        Some(())
    }

    /// Completes the oldest write in flight.
    fn end_write(&mut self, outcome: WriteOutcome) -> Option<()> {
        let write = self.in_flight.pop_front()?;
        let error = self.deliver(&write, outcome);
        self.counts.writes_failed += u64::from(outcome != WriteOutcome::Arrives);
        self.complete_write(&write, error.is_none());
        Some(())
    }
}
