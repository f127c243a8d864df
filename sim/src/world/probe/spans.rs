//! Joins the readings of one wait into spans.
//!
//! Consecutive readings with the same blocker form a *piece*. A short piece would only be noise, such as the round trip
//! of a retry, so it joins the span before it. A series of short pieces that is long in total takes its longest blocker.

use crate::engine::{SimDuration, SimTime};
use crate::wait::{Blocker, SpanEnd, Timer, Wait, WaitCause, WaitSpan};

/// A piece is short below this length, or below the length of its wait divided by [`SPANS_MAX`].
const SHORT: SimDuration = SimDuration::from_millis(50);
const SPANS_MAX: u64 = 1_000;

/// A decision of the controller ends a piece that ends within this time, in which the brokers learn of the decision.
const PROPAGATION_MAX: SimDuration = SimDuration::from_secs(1);

/// An event that ends the current piece, if the blocker changes with it.
pub(super) type Candidate = (SpanEnd, Option<Timer>);

#[derive(Clone, Default)]
pub(super) struct Spans {
    ended: Vec<WaitSpan>,
    /// The short pieces since the last span.
    series: Vec<WaitSpan>,
    /// The current piece. Until it ends, `until` is the time of the event in its `end`.
    piece: Option<WaitSpan>,
    /// The client's metadata at the latest reading.
    metadata_version: u32,
    /// The producer whose record the latest reading has followed.
    pub producer: Option<u32>,
    is_closed: bool,
}

impl Spans {
    pub(super) fn has_begun(&self) -> bool {
        self.piece.is_some() || self.is_closed
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Returns the piece of the latest reading, and the span before it.
    pub(super) fn current(&self) -> [Option<&WaitSpan>; 2] {
        [self.piece.as_ref(), self.ended.last()]
    }

    /// Adds the reading at `at`. `blocker` is `None` once the wait has ended.
    pub(super) fn add(
        &mut self,
        wait: &Wait,
        at: SimTime,
        blocker: Option<Blocker>,
        candidate: Option<Candidate>,
        metadata_version: u32,
    ) {
        let has_new_metadata =
            std::mem::replace(&mut self.metadata_version, metadata_version) < metadata_version;
        let mut from = wait.from;

        if let Some(mut piece) = self.piece.take() {
            let is_recent = match piece.end {
                SpanEnd::Progress | SpanEnd::Response { .. } => false,
                SpanEnd::FaultEnded => at - piece.until < SHORT,
                _ => at - piece.until <= PROPAGATION_MAX,
            };
            match candidate {
                // The connection that a timeout or a fencing closes also fails its requests.
                Some((SpanEnd::Response { .. }, _)) | None if is_recent => {}
                Some((end, timer)) => (piece.end, piece.timer, piece.until) = (end, timer, at),
                None => (piece.end, piece.timer) = (SpanEnd::Progress, None),
            }
            if blocker.as_ref() == Some(&piece.blocker) {
                self.piece = Some(piece);
                return;
            }

            if piece.end == SpanEnd::Progress {
                piece.end = match piece.blocker.cause {
                    WaitCause::Retransmission { .. } => SpanEnd::Retransmitted,
                    WaitCause::OldLeader { .. } | WaitCause::NoMetadata
                        if has_new_metadata && piece.blocker.producer.is_none() =>
                    {
                        SpanEnd::Metadata
                    }
                    _ => SpanEnd::Progress,
                };
            }
            from = at.clamp(piece.from, wait.until);
            self.add_piece(
                wait,
                WaitSpan {
                    until: from,
                    ..piece
                },
            );
        }

        self.is_closed = blocker.is_none();
        self.piece = blocker.map(|blocker| WaitSpan {
            from,
            until: from,
            blocker,
            end: SpanEnd::Progress,
            timer: None,
        });
    }

    fn add_piece(&mut self, wait: &Wait, piece: WaitSpan) {
        let short = SHORT.max(wait.length() / SPANS_MAX);
        if piece.length() < short {
            return self.series.push(piece);
        }
        let from = self.end_series(short).unwrap_or(piece.from);
        self.push(WaitSpan { from, ..piece });
    }

    /// Turns the short pieces into a span, or adds them to the last one. Returns their start if they precede all spans.
    fn end_series(&mut self, short: SimDuration) -> Option<SimTime> {
        let series = std::mem::take(&mut self.series);
        let (first, last) = (series.first()?, series.last()?);

        if last.until - first.from < short {
            let Some(previous) = self.ended.last_mut() else {
                return Some(first.from);
            };
            previous.until = last.until;
            // A new controller decides a moment after its start.
            let decided = series.iter().find(|piece| {
                matches!(piece.end, SpanEnd::Fenced { .. } | SpanEnd::Elected { .. })
            });
            if let Some(piece) = decided.filter(|piece| {
                previous.end == SpanEnd::Progress && piece.blocker.cause == previous.blocker.cause
            }) {
                (previous.end, previous.timer) = (piece.end.clone(), piece.timer.clone());
            }
            return None;
        }

        let mut totals: Vec<(&WaitSpan, SimDuration)> = Vec::new();
        for piece in &series {
            match totals
                .iter_mut()
                .find(|(other, _)| other.blocker == piece.blocker)
            {
                Some((latest, total)) => (*latest, *total) = (piece, *total + piece.length()),
                None => totals.push((piece, piece.length())),
            }
        }
        let (longest, _) = totals.into_iter().max_by_key(|&(_, total)| total)?;

        // The pieces before the first and after the last with that blocker form their own series.
        let is_own = |piece: &WaitSpan| piece.blocker == longest.blocker;
        let (start, end) = (
            series.iter().position(is_own)?,
            series.iter().rposition(is_own)?,
        );
        self.series = series[..start].to_vec();
        let from = self.end_series(short).unwrap_or(series[start].from);
        self.push(WaitSpan {
            from,
            ..longest.clone()
        });
        self.series = series[end + 1..].to_vec();
        self.end_series(short)
    }

    fn push(&mut self, mut span: WaitSpan) {
        if let Some(equal) = self.ended.pop_if(|last| last.blocker == span.blocker) {
            span.from = equal.from;
        }
        self.ended.push(span);
    }

    /// Returns the spans of a wait.
    pub(super) fn finish(mut self, wait: &Wait) -> Vec<WaitSpan> {
        // A wait that outlasts the last event has no reading at its end.
        if let Some(piece) = self.piece.take() {
            let (until, end, timer) = (wait.until, SpanEnd::Progress, None);
            self.add_piece(
                wait,
                WaitSpan {
                    until,
                    end,
                    timer,
                    ..piece
                },
            );
        }

        // A wait of only short pieces needs a span too.
        let short = if self.ended.is_empty() {
            SimDuration::ZERO
        } else {
            SHORT.max(wait.length() / SPANS_MAX)
        };
        self.end_series(short);

        if let Some(last) = self.ended.last_mut().filter(|_| wait.is_open) {
            (last.end, last.timer) = (SpanEnd::RunEnded, None);
        }
        self.ended
    }
}
