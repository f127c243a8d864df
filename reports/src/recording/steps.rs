//! Records the steps of a leader. A short run is kept completely; a long one only around ISR changes and faults.
//!
//! A *step* is an append, a follower fetch or an ISR check at the leader. A *span* is a time range
//! in which every step is kept.

use std::collections::VecDeque;

use isrlab_sim::cluster::{Step, StepKind};
use itertools::Itertools;

/// The number of steps that are kept before an ISR change or a fault.
const STEPS_BEFORE: usize = 150;
/// The number of steps that are kept after one.
const STEPS_AFTER: usize = 100;

/// The recorded steps of a partition's leader.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Steps {
    pub kept: Vec<StepRecord>,
    /// The time ranges in which every step was kept, in nanoseconds.
    pub spans: Vec<(u64, u64)>,
    /// The number of steps in the run.
    pub total: u64,
}

/// An append, a fetch or an ISR check, with the leader's offsets after it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StepRecord {
    pub at_ns: u64,
    pub kind: StepKind,
    pub leo: i64,
    pub hw: i64,
    /// After a fetch, the time since the follower was last caught up. `None` if it never was, and for other steps.
    pub since_caught_up_ms: Option<i64>,
}

pub struct StepRecorder {
    /// Every step so far; `None` once there were more than `capacity`.
    all: Option<Vec<StepRecord>>,
    /// The last [`STEPS_BEFORE`] steps since the last span.
    recent: VecDeque<StepRecord>,
    /// The steps around ISR changes and faults. This is the result if `all` overflows.
    in_spans: Steps,
    /// The number of further steps to keep in the current span; 0 between spans.
    remaining: usize,
    capacity: usize,
}

impl StepRecorder {
    pub fn new(capacity: usize) -> Self {
        StepRecorder {
            all: Some(Vec::with_capacity(capacity + 1)),
            recent: VecDeque::new(),
            // The first steps of a run are kept too.
            in_spans: Steps {
                spans: vec![(0, 0)],
                ..Steps::default()
            },
            remaining: STEPS_AFTER,
            capacity,
        }
    }

    pub fn stepped(&mut self, step: &Step<'_>) {
        let leader = step.leader;
        let last_caught_up_ms = match step.kind {
            StepKind::Fetched { slot, .. } => leader.follower(slot).last_caught_up,
            _ => 0,
        };
        self.add(StepRecord {
            at_ns: step.at.as_nanos(),
            kind: step.kind,
            leo: leader.log_end_offset(),
            hw: leader.high_watermark(),
            since_caught_up_ms: (last_caught_up_ms > 0)
                .then(|| (step.clock_ms - last_caught_up_ms).max(0)),
        });
    }

    fn add(&mut self, step: StepRecord) {
        self.in_spans.total += 1;
        self.all.take_if(|all| {
            all.push(step);
            all.len() > self.capacity
        });
        if self.remaining > 0 {
            self.remaining -= 1;
            self.in_spans.kept.push(step);
            self.extend_span(step.at_ns);
        } else {
            if self.recent.len() == STEPS_BEFORE {
                self.recent.pop_front();
            }
            self.recent.push_back(step);
        }
    }

    fn extend_span(&mut self, at_ns: u64) {
        if let Some((_, end)) = self.in_spans.spans.last_mut() {
            *end = at_ns.max(*end);
        }
    }

    /// Keeps the steps around this time, if the capacity allows it.
    pub fn mark(&mut self, at_ns: u64) {
        let Steps { kept, spans, .. } = &mut self.in_spans;
        if self.remaining == 0 {
            if kept.len() + STEPS_BEFORE + STEPS_AFTER > self.capacity {
                return;
            }
            spans.push((self.recent.front().map_or(at_ns, |step| step.at_ns), at_ns));
            kept.extend(self.recent.drain(..));
        }
        if kept.len() + STEPS_AFTER <= self.capacity {
            self.remaining = STEPS_AFTER;
        }
        self.extend_span(at_ns);
    }

    pub fn finish(self, end_ns: u64) -> Steps {
        if let Some(kept) = self.all {
            return Steps {
                kept,
                spans: vec![(0, end_ns)],
                ..self.in_spans
            };
        }
        let spans = self.in_spans.spans.into_iter();
        let merged = spans.coalesce(|a, b| {
            if b.0 <= a.1 {
                Ok((a.0, a.1.max(b.1)))
            } else {
                Err((a, b))
            }
        });
        Steps {
            spans: merged.collect(),
            ..self.in_spans
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(steps: u64, marks: impl Fn(u64) -> bool) -> Steps {
        let mut recorder = StepRecorder::new(1_000);
        for at in 0..steps {
            if marks(at) {
                recorder.mark(at);
            }
            recorder.add(StepRecord {
                at_ns: at,
                kind: StepKind::Checked,
                leo: at as i64,
                hw: 0,
                since_caught_up_ms: None,
            });
        }
        recorder.finish(steps)
    }

    #[test]
    fn a_short_run_is_kept_whole() {
        let steps = recorded(1_000, |_| false);
        assert_eq!(
            (steps.kept.len(), steps.spans.as_slice()),
            (1_000, &[(0, 1_000)][..])
        );
    }

    #[test]
    fn a_long_run_is_kept_around_its_marks() {
        let steps = recorded(50_000, |at| [20_000, 20_050, 40_000].contains(&at));
        assert_eq!(steps.spans, [(0, 99), (19_850, 20_149), (39_850, 40_099)]);
        assert_eq!((steps.kept.len(), steps.total), (100 + 300 + 250, 50_000));
    }

    #[test]
    fn marks_beyond_the_capacity_are_ignored() {
        let steps = recorded(100_000, |at| at.is_multiple_of(1_000));
        assert_eq!((steps.kept.len(), steps.spans.len()), (100 + 3 * 250, 4));
    }
}
