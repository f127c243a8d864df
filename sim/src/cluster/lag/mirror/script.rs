//! A scripted mirror. It follows the steps of a model, which lets the simulator replay a
//! counterexample. The steps change the task directly, and never wait for its clients.

use super::meters::reading;
use super::{Mirror, MirrorClients, SourceLog};
use crate::cluster::spec::MirrorStep;
use crate::protocol::Offset;
use crate::protocol::mirror::LagRule;

/// The size of a record that a script writes to the target, unless the mirror sets it.
const RECORD_BYTES: u32 = 100;

impl Mirror {
    /// Takes a step. Returns `None` if the step is impossible now.
    pub(super) fn try_step(
        &mut self,
        step: MirrorStep,
        source: SourceLog,
        clients: &mut MirrorClients<'_>,
    ) -> Option<()> {
        let now = clients.now();
        let response = Some(reading(self.end_of(source), now));
        match step {
            MirrorStep::PollServed => self.poll = response,
            MirrorStep::PollReturns => {
                let log_end = self.poll.take()?;
                if log_end.offset < self.task.position() {
                    self.task.reset(0);
                }
                self.take_poll(log_end.offset, log_end);
            }
            MirrorStep::Callback(offset) => {
                self.task
                    .in_flight_records()
                    .find(|record| *record == (offset, false))?;
                self.acknowledge(offset, now);
                self.write(offset, clients);
            }
            MirrorStep::Flush => self.flush(now),
            MirrorStep::Restart { written } => {
                let in_flight: Vec<_> = self.task.in_flight_records().collect();
                for (offset, is_acknowledged) in in_flight {
                    if written && !is_acknowledged {
                        self.write(offset, clients);
                    }
                }
                (self.poll, self.sample) = (None, None);
                self.restore(now);
            }
            MirrorStep::SampleServed => self.sample = response,
            MirrorStep::SampleReturns => {
                let log_end = self.sample.take()?;
                self.on_sampled(log_end, now, LagRule::is_sampled);
            }
            MirrorStep::Recreate => {
                (self.poll, self.sample) = (None, None);
                self.recreate(source);
            }
        }
        Some(())
    }

    /// Sends the record at a source offset to the target. The backlog counts it as copied now.
    fn write(&mut self, offset: Offset, clients: &mut MirrorClients<'_>) {
        self.backlog.add(offset);
        let record_bytes = self.spec.record_bytes.unwrap_or(RECORD_BYTES);
        clients.producer.send(1, record_bytes, &mut clients.cx);
    }
}
