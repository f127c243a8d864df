//! A source task of MirrorMaker 2, and the four rules that estimate its lag.
//!
//! A mirror copies one source partition to one target partition. A scripted mirror takes only the
//! steps listed in `MirrorSpec::script`. A "simulated offset" is an offset in the simulator's log,
//! which continues when the source topic is recreated. A "source offset" then restarts at 0.
//!
//! A term ([`TermId`]) identifies the records that one leader appended, and the log before them.
//! A term and an end offset therefore identify the contents of a log.

mod script;
mod target;

use self::target::Target;
use super::timer_queue::TimerQueue;
use super::{ScriptCounts, is_every_nth, millis};
use crate::cluster::spec::{MirrorSpec, MirrorStep};
use crate::engine::{SimDuration, SimTime};
use crate::protocol::mirror::{LagMeter, LagRule, Reading, SourceTask};
use crate::protocol::{Offset, TermId};

/// A pending step of a mirror. Steps with an old `generation` belong to a task that has restarted,
/// and are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    PollArrives {
        generation: u32,
    },
    PollReturns {
        generation: u32,
        end: Offset,
        read_at: SimTime,
    },
    WriteArrives(Write),
    /// The target's leader has the records. They are acknowledged when its replicas have them, too.
    Written {
        write: Write,
        log: (TermId, Offset),
    },
    /// The producer's callbacks run for the source offsets `from..to`.
    Callback {
        generation: u32,
        from: Offset,
        to: Offset,
    },
    /// The task saves the offset from which it would resume (`offset.flush.interval.ms`).
    Flush {
        generation: u32,
    },
    /// The mirror requests the source's end offset.
    SampleSent,
    SampleArrives,
    SampleReturns {
        end: Offset,
        read_at: SimTime,
    },
    Restart,
    /// The source topic is deleted and recreated.
    Recreate,
    Scripted(MirrorStep),
    /// The simulator compares each rule's lag with the true lag.
    SampleLag,
}

/// Records of the source on their way to the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Write {
    generation: u32,
    /// The mirror's `base` when the records were read.
    base: Offset,
    from: Offset,
    to: Offset,
}

/// A response in flight: an end offset of the source, and when it was read.
type Response = Option<(Offset, SimTime)>;

impl Step {
    /// Its name in traces.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Step::PollArrives { .. } => "poll-arrives",
            Step::PollReturns { .. } => "poll-returns",
            Step::WriteArrives(_) => "write-arrives",
            Step::Written { .. } => "write-checked",
            Step::Callback { .. } => "producer-callback",
            Step::Flush { .. } => "offset-flush",
            Step::SampleSent => "end-offset-asked",
            Step::SampleArrives => "end-offset-read",
            Step::SampleReturns { .. } => "end-offset-returns",
            Step::Restart => "restart",
            Step::Recreate => "source-recreated",
            Step::Scripted(step) => match step {
                MirrorStep::PollServed => "scripted-poll-answered",
                MirrorStep::PollReturns => "scripted-poll-returns",
                MirrorStep::Callback(_) => "scripted-producer-callback",
                MirrorStep::Flush => "scripted-offset-flush",
                MirrorStep::Restart { .. } => "scripted-restart",
                MirrorStep::SampleServed => "scripted-end-offset-read",
                MirrorStep::SampleReturns => "scripted-end-offset-returns",
                MirrorStep::Recreate => "scripted-source-recreated",
            },
            Step::SampleLag => "lag-looked-at",
        }
    }
}

/// The state of one mirror.
#[derive(Clone, Debug)]
pub(super) struct Mirror {
    pub(super) spec: MirrorSpec,
    /// Indices of the partitions, across all topics.
    pub(super) source: usize,
    pub(super) target: usize,
    pub(super) timers: TimerQueue<Step>,
    task: SourceTask,
    /// The number of times that the task has started.
    generation: u32,
    /// The source offset that the task last flushed. A restarted task resumes from it.
    flushed_offset: Option<Offset>,
    /// One for each rule, in the order of `LagRule::ALL`.
    pub(super) meters: [LagMeter; 4],
    /// By rule: the true end offset and the rule's LRO when it last computed its lag. `None` if it
    /// has read no end offset since the source topic was last recreated.
    inputs: [Option<(Offset, Option<Offset>)>; 4],
    /// Records that were copied before the source topic was last recreated.
    copied_before: u64,
    /// The simulated offset that is offset 0 of the source. Recreating the source moves it to the
    /// high watermark.
    base: Offset,
    in_target: Target,
    /// The term and simulated end offset of the part of the source's log that the task has polled.
    pub(super) polled: (TermId, Offset),
    /// For a scripted mirror: the poll response in flight.
    poll: Response,
    /// For a scripted mirror: the response in flight to a request for the end offset.
    sample: Response,
    pub(super) script: ScriptCounts,
}

/// The action that the cluster takes after a step.
pub(super) enum MirrorEffect {
    Nothing,
    /// Append this many records to the target, and then acknowledge the write, if any.
    Append(Offset, Option<Write>),
    /// Sample the lag.
    SampleLag,
}

impl Mirror {
    pub(super) fn new(
        spec: &MirrorSpec,
        source: usize,
        target: usize,
        watch_interval: SimDuration,
    ) -> Mirror {
        let time_to_live = spec.lro_time_to_live.map(|limit| limit.as_millis() as i64);
        let mut mirror = Mirror {
            spec: spec.clone(),
            source,
            target,
            timers: TimerQueue::default(),
            task: SourceTask::start(None, 0),
            generation: 0,
            flushed_offset: None,
            meters: LagRule::ALL.map(|rule| LagMeter::new(rule, time_to_live)),
            inputs: [None; 4],
            copied_before: 0,
            base: 0,
            in_target: Target::default(),
            polled: (TermId::EMPTY, 0),
            poll: None,
            sample: None,
            script: ScriptCounts::default(),
        };
        mirror
            .timers
            .add(SimTime::ZERO + watch_interval, Step::SampleLag);
        for &(at, step) in &spec.script {
            mirror.timers.add(at, Step::Scripted(step));
        }
        if mirror.is_scripted() {
            return mirror;
        }
        mirror.start(SimTime::ZERO);
        mirror.timers.add(SimTime::ZERO, Step::SampleSent);
        for &at in &spec.restarts {
            mirror.timers.add(at, Step::Restart);
        }
        if let Some(at) = spec.source_recreated {
            mirror.timers.add(at, Step::Recreate);
        }
        mirror
    }

    fn is_scripted(&self) -> bool {
        !self.spec.script.is_empty()
    }

    /// Starts the task from its last flushed offset.
    fn begin(&mut self, now: SimTime) {
        self.generation += 1;
        self.task = SourceTask::start(self.flushed_offset, 0);
        for meter in &mut self.meters {
            meter.task_started(self.flushed_offset, millis(now));
        }
        self.inputs = [None; 4];
    }

    /// Starts the task, and schedules its first poll and its first flush.
    fn start(&mut self, now: SimTime) {
        self.begin(now);
        let generation = self.generation;
        self.timers.add(
            now + self.spec.source_latency,
            Step::PollArrives { generation },
        );
        self.timers
            .add(now + self.spec.flush_interval, Step::Flush { generation });
    }

    /// The offsets from `from` up to `to` that hold a record.
    fn records_in(&self, from: Offset, to: Offset) -> Vec<Offset> {
        (from..to).filter(|&offset| !self.is_gap(offset)).collect()
    }

    fn is_gap(&self, offset: Offset) -> bool {
        is_every_nth(self.spec.gap_every, offset) || self.spec.gaps.binary_search(&offset).is_ok()
    }

    /// Counts the records below the source offset `end`. Gaps hold no records.
    fn records_below(&self, end: Offset) -> Offset {
        let every = self.spec.gap_every;
        let listed = self.spec.gaps.iter().filter(|&&gap| gap < end);
        let listed = listed.filter(|&&gap| !is_every_nth(every, gap));
        end - every.map_or(0, |every| end / Offset::from(every)) - listed.count() as Offset
    }

    /// Converts a simulated offset to an offset of the current source topic.
    pub(super) fn end_of(&self, high_watermark: Offset) -> Offset {
        high_watermark - self.base
    }

    /// The true lag: records of the source that are not in the target.
    pub(super) fn true_lag(&self, high_watermark: Offset) -> Offset {
        self.missing_below(self.end_of(high_watermark))
    }

    /// Records below a source offset that are not in the target.
    fn missing_below(&self, end: Offset) -> Offset {
        let Target { contiguous_end, .. } = self.in_target;
        let out_of_order = self.in_target.out_of_order_below(end) as Offset;
        self.records_below(end) - self.records_below(contiguous_end.min(end)) - out_of_order
    }

    /// Counts the unreplicated records below the end offset that a rule uses. `None` if the rule
    /// has read no end offset of the current topic.
    pub(super) fn truth_at_read(&self, rule: usize) -> Option<Offset> {
        let leo = self.meters[rule]
            .state()
            .leo
            .filter(|_| self.inputs[rule].is_some())?;
        // `last-polled` stores the offset of the last record, which is one below the end.
        let to_end_offset = Offset::from(LagRule::ALL[rule] == LagRule::LastPolled);
        Some(self.missing_below(leo.offset + to_end_offset))
    }

    /// See [`LagSample::truth_since_read`](crate::cluster::LagSample::truth_since_read).
    pub(super) fn truth_since_read(&self, rule: usize) -> Option<(Offset, Offset)> {
        let (end, lro) = self.inputs[rule]?;
        let now = self.missing_below(end);
        let then = self.records_below(end) - self.records_below(lro.map_or(0, |lro| lro + 1));
        Some((now, then.max(now)))
    }

    /// Counts the distinct records that have reached the target.
    pub(super) fn copied(&self, high_watermark: Offset) -> u64 {
        let end = self.end_of(high_watermark);
        self.copied_before + (self.records_below(end) - self.missing_below(end)).max(0) as u64
    }

    /// Passes a poll to every rule, and remembers which ones used its end offset. `ends` holds the
    /// offsets of the first and last polled record.
    fn on_polled(&mut self, reading: Reading, ends: Option<(Offset, Offset)>) {
        for (meter, inputs) in self.meters.iter_mut().zip(&mut self.inputs) {
            if meter.polled(reading, ends) {
                *inputs = Some((reading.offset, meter.state().lro.map(|lro| lro.offset)));
            }
        }
    }

    fn on_sampled(&mut self, reading: Reading, now: SimTime) {
        for (meter, inputs) in self.meters.iter_mut().zip(&mut self.inputs) {
            if meter.sampled(reading, millis(now)) {
                *inputs = Some((reading.offset, meter.state().lro.map(|lro| lro.offset)));
            }
        }
    }

    /// Recreates the source topic, whose high watermark is `high_watermark`.
    fn recreate(&mut self, high_watermark: Offset) {
        self.copied_before = self.copied(high_watermark);
        self.base = high_watermark;
        self.in_target = Target::default();
        self.inputs = [None; 4];
    }

    /// Takes the next step; `high_watermark` is the source's.
    pub(super) fn step(&mut self, now: SimTime, high_watermark: Offset) -> MirrorEffect {
        let Some(step) = self.timers.next() else {
            return MirrorEffect::Nothing;
        };
        let end = self.end_of(high_watermark);
        let spec = &self.spec;
        let (source_latency, target_latency) = (spec.source_latency, spec.target_latency);
        match step {
            Step::PollArrives { generation } if generation == self.generation => {
                self.timers.add(
                    now + source_latency,
                    Step::PollReturns {
                        generation,
                        end,
                        read_at: now,
                    },
                );
            }
            Step::PollReturns {
                generation,
                end,
                read_at,
            } if generation == self.generation => {
                self.poll_returned(end, read_at, now);
            }
            Step::WriteArrives(write) => {
                let Write { base, from, to, .. } = write;
                if base == self.base {
                    self.in_target.contiguous_end = self.in_target.contiguous_end.max(to);
                }
                return MirrorEffect::Append(
                    self.records_below(to) - self.records_below(from),
                    Some(write),
                );
            }
            Step::Written {
                write:
                    Write {
                        generation,
                        from,
                        to,
                        ..
                    },
                ..
            } => {
                self.timers.add(
                    now + target_latency,
                    Step::Callback {
                        generation,
                        from,
                        to,
                    },
                );
            }
            Step::Callback {
                generation,
                from,
                to,
            } if generation == self.generation => {
                for offset in self.records_in(from, to) {
                    self.task.acknowledged(offset);
                    self.meters
                        .iter_mut()
                        .for_each(|meter| meter.replicated(offset, millis(now)));
                }
            }
            Step::Flush { generation } if generation == self.generation => {
                self.flushed_offset = self.task.committable();
                self.timers
                    .add(now + self.spec.flush_interval, Step::Flush { generation });
            }
            Step::SampleSent => {
                self.timers.add(now + source_latency, Step::SampleArrives);
                self.timers
                    .add(now + self.spec.sample_interval, Step::SampleSent);
            }
            Step::SampleArrives => {
                self.timers.add(
                    now + source_latency,
                    Step::SampleReturns { end, read_at: now },
                );
            }
            Step::SampleReturns { end, read_at } => {
                let reading = Reading {
                    offset: end,
                    at: millis(read_at),
                };
                self.on_sampled(reading, now);
            }
            Step::Restart => self.start(now),
            Step::Recreate => self.recreate(high_watermark),
            Step::Scripted(step) => {
                let effect = self.try_step(step, now, high_watermark, end);
                self.script.record(effect.is_some());
                return effect.unwrap_or(MirrorEffect::Nothing);
            }
            Step::SampleLag => return MirrorEffect::SampleLag,
            // These belong to an earlier generation of the task.
            Step::PollArrives { .. }
            | Step::PollReturns { .. }
            | Step::Callback { .. }
            | Step::Flush { .. } => {}
        }
        MirrorEffect::Nothing
    }

    /// Rewinds to a simulated offset at which the source's log has diverged after an unclean
    /// election.
    pub(super) fn rewind(&mut self, offset: Offset) {
        let to = self.end_of(offset).max(0);
        self.task.reset(self.task.position().min(to));
        self.in_target.contiguous_end = self.in_target.contiguous_end.min(to);
    }

    /// Resets the task to offset 0 if its position is beyond the end of the log.
    pub(super) fn check_position(&mut self, log_end: Offset) {
        if log_end < self.task.position() {
            self.task.reset(0);
        }
    }

    /// Passes a poll response to the task. Returns the previous position, and whether there were
    /// records.
    ///
    /// After an election, `end` can be below the position for a while.
    fn take_poll(&mut self, end: Offset, read_at: SimTime) -> (Offset, bool) {
        let from = self.task.position();
        let polled = self.records_in(from, end);
        let ends = polled.first().copied().zip(polled.last().copied());
        self.task.polled(polled, end.max(from));
        self.on_polled(
            Reading {
                offset: end,
                at: millis(read_at),
            },
            ends,
        );
        (from, ends.is_some())
    }

    fn poll_returned(&mut self, end: Offset, read_at: SimTime, now: SimTime) {
        let (from, has_records) = self.take_poll(end, read_at);
        let generation = self.generation;
        if has_records {
            let write = Write {
                generation,
                base: self.base,
                from,
                to: end,
            };
            self.timers
                .add(now + self.spec.target_latency, Step::WriteArrives(write));
        }
        let next = now + self.spec.poll_interval + self.spec.source_latency;
        self.timers.add(next, Step::PollArrives { generation });
    }
}
