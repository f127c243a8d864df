//! Decides whether a follower keeps up with its leader, so that an ISR check must keep it.
//!
//! A follower *keeps up* while the leader processes one of its fetches at least twice per lag time
//! (`replica.lag.time.max.ms`), and each fetch continues the previous one and reads to the log end. Such fetches form
//! a *streak*. No follower keeps up with a leader that is slow or paused.
//!
//! A fetch is *idle* if it starts at the log end. The leader is *established* for a follower after an idle fetch in
//! the streak, or one lag time after the streak's first fetch. Before that, it may still remove the follower for its
//! past. The first fetch from a new leader never establishes it immediately.
//!
//! # Life cycle
//!
//! An ISR member, with a lag time of 10:
//!
//! | Time | Event                            | Streak                    | Established from |
//! |------|----------------------------------|---------------------------|------------------|
//! | 0    | election, with high watermark 3  | begins with the election  | not yet decided  |
//! | 4    | a fetch reads 3..7, log end 7    | continues                 | 14               |
//! | 8    | an idle fetch at 7               | continues                 | 8                |
//! | 12   | a fetch reads 7..8, log end 9    | ends: a partial read      |                  |
//! | 13   | a fetch reads 8..9, log end 9    | begins with this fetch    | 23               |
//! | 19   | no fetch for more than 5         | overdue: no longer counts |                  |
//!
//! Times are on the leader's clock. `observed` has the follower's earlier fetches, also those without an event.

use std::ops::Range;

use isrlab_protocol::properties::ObservedFollower;
use isrlab_protocol::{Offset, TimeMs};

/// A follower keeps up only with at least this many fetches per lag time, as in `isrlab check isr`.
const FETCHES_PER_LAG_TIME: i64 = 2;

/// A follower's fetch that the leader has processed.
pub(super) struct Fetch {
    pub at: TimeMs,
    /// The offsets that the fetch has read.
    pub offsets: Range<Offset>,
    /// The leader's log end offset.
    pub log_end: Offset,
}

impl Fetch {
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        self.offsets.start >= self.log_end
    }
}

/// Consecutive fetches with which a follower has kept up.
#[derive(Clone, Copy, Debug)]
pub(super) struct Streak {
    /// From when the leader is established, if the streak lasts that long. `None` until the first fetch.
    established_at: Option<TimeMs>,
    last_fetch: TimeMs,
    /// The leader's log end offset at the last fetch. The next fetch must not start below it.
    log_end: Offset,
    is_last_fetch_idle: bool,
    /// The streak began with the election, and the follower has been in the ISR since.
    is_since_election: bool,
}

impl Streak {
    /// Begins a streak with an election, which stands in for a fetch that has read the committed records.
    pub(super) fn of_election(high_watermark: Offset, now: TimeMs) -> Self {
        Streak {
            established_at: None,
            last_fetch: now,
            log_end: high_watermark,
            is_last_fetch_idle: false,
            is_since_election: true,
        }
    }

    /// Begins a streak with an idle fetch that establishes the leader.
    pub(super) fn of_idle_fetch(log_end: Offset, now: TimeMs) -> Self {
        Streak {
            established_at: Some(now),
            last_fetch: now,
            log_end,
            is_last_fetch_idle: true,
            is_since_election: false,
        }
    }

    /// Continues the `previous` streak or begins another. Returns `None` if the fetch stops short of the log end.
    /// `observed` is from before the fetch.
    #[inline]
    pub(super) fn after_fetch(
        previous: Option<Self>,
        fetch: &Fetch,
        observed: &ObservedFollower,
        lag_time: TimeMs,
    ) -> Option<Self> {
        if fetch.offsets.end < fetch.log_end {
            return None;
        }
        let continued = previous.filter(|streak| {
            fetch.offsets.start >= streak.log_end && streak.lasts(observed, fetch.at, lag_time)
        });

        // A rule may compare a fetch with the previous one, which a new leader lacks.
        let establishes_at_once = fetch.is_idle() && observed.offset >= 0;
        let established_at = if establishes_at_once {
            fetch.at
        } else if let Some(decided) = continued.and_then(|streak| streak.established_at) {
            decided.min(fetch.at + lag_time)
        } else {
            fetch.at + lag_time
        };

        Some(Streak {
            established_at: Some(established_at),
            last_fetch: fetch.at,
            log_end: fetch.log_end,
            is_last_fetch_idle: fetch.is_idle(),
            is_since_election: continued.is_some_and(|streak| streak.is_since_election),
        })
    }

    /// Notes that the follower is outside the ISR. The streak goes on, but the election no longer protects it.
    #[inline]
    pub(super) fn on_outside_isr(&mut self) {
        self.is_since_election = false;
    }

    /// Whether the next fetch is not overdue. Otherwise the streak gives no guarantee.
    pub(super) fn lasts(&self, observed: &ObservedFollower, now: TimeMs, lag_time: TimeMs) -> bool {
        // Further fetches of an idle partition have no events.
        let last_fetch = if self.is_last_fetch_idle {
            self.last_fetch.max(observed.fetched_at)
        } else {
            self.last_fetch
        };
        now - last_fetch <= lag_time / FETCHES_PER_LAG_TIME
    }

    pub(super) fn is_leader_established(&self, now: TimeMs) -> bool {
        self.established_at.is_some_and(|at| at <= now)
    }

    pub(super) fn is_since_election(&self) -> bool {
        self.is_since_election
    }
}
