//! A scripted mirror. It follows the steps of a model, which lets the simulator replay a
//! counterexample.

use super::{Mirror, MirrorEffect, millis};
use crate::cluster::spec::MirrorStep;
use crate::engine::SimTime;
use crate::protocol::Offset;
use crate::protocol::mirror::Reading;

impl Mirror {
    /// Takes a step. Returns `None` if the step is impossible now.
    ///
    /// `end` is the source's `high_watermark`, converted to an offset of the current source topic.
    pub(super) fn try_step(
        &mut self,
        step: MirrorStep,
        now: SimTime,
        high_watermark: Offset,
        end: Offset,
    ) -> Option<MirrorEffect> {
        match step {
            MirrorStep::PollServed => self.poll = Some((end, now)),
            MirrorStep::PollReturns => {
                let (end, read_at) = self.poll.take()?;
                self.check_position(end);
                self.take_poll(end, read_at);
            }
            MirrorStep::Callback(offset) => {
                self.task
                    .in_flight_records()
                    .find(|record| *record == (offset, false))?;
                self.task.acknowledged(offset);
                self.in_target.add(offset);
                self.meters
                    .iter_mut()
                    .for_each(|meter| meter.replicated(offset, millis(now)));
                return Some(MirrorEffect::Append(1, None));
            }
            MirrorStep::Flush => self.flushed_offset = self.task.committable(),
            MirrorStep::Restart { written } => {
                let waiting = self
                    .task
                    .in_flight_records()
                    .filter(|(_, acknowledged)| !acknowledged);
                let waiting: Vec<Offset> = waiting.map(|(offset, _)| offset).collect();
                (self.poll, self.sample) = (None, None);
                self.begin(now);
                if written && !waiting.is_empty() {
                    waiting
                        .iter()
                        .for_each(|&offset| self.in_target.add(offset));
                    return Some(MirrorEffect::Append(waiting.len() as Offset, None));
                }
            }
            MirrorStep::SampleServed => self.sample = Some((end, now)),
            MirrorStep::SampleReturns => {
                let (end, read_at) = self.sample.take()?;
                self.on_sampled(
                    Reading {
                        offset: end,
                        at: millis(read_at),
                    },
                    now,
                );
            }
            MirrorStep::Recreate => {
                (self.poll, self.sample) = (None, None);
                self.recreate(high_watermark);
            }
        }
        Some(MirrorEffect::Nothing)
    }
}
