//! The interface for *custom rules*, with which a user changes how a leader manages its ISR.
//!
//! A custom rule implements [`IsrRule`]. For each decision, the leader passes a [`FollowerView`] and the result of
//! its built-in rule, and uses the returned value. At a fetch it calls `caught_up`, `next_state`, `restarts_timer`
//! and, for a follower outside the ISR, `joins`. At the periodic ISR check it calls `leaves`.

use std::any::Any;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;

use super::{CaughtUp, LagLimits};
use crate::types::{Offset, TimeMs};

/// The numbers that an [`IsrRule`] keeps for one follower, such as a moving average. A new leader starts with zeros.
pub type RuleState = [f64; 4];

/// A leader's knowledge of one follower. Times are in milliseconds, or in ticks in a model.
///
/// At a fetch, the times and `state` are those from before it. Only [`IsrRule::joins`] sees the new
/// `since_caught_up`, `timer` and `state`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct FollowerView {
    /// The offset of the follower's latest fetch, which is its log end offset; −1 before its first fetch.
    pub offset: Offset,
    /// At a fetch, the offset of the fetch before it. Otherwise the same as `offset`.
    pub previous_offset: Offset,
    /// In [`IsrRule::leaves`], the offset of its fetch that has no response yet. Otherwise −1.
    pub pending_offset: Offset,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The leader's log end offset at the follower's previous fetch; −1 if there was none.
    pub previous_leo: Offset,
    /// The leader's first offset that is not committed.
    pub high_watermark: Offset,
    /// The leader's log end offset when its epoch began.
    pub epoch_start: Offset,
    /// The time since the follower was last caught up; very long if it never was.
    pub since_caught_up: TimeMs,
    /// The time since the follower's previous fetch; very long if there was none.
    pub since_fetch: TimeMs,
    /// The time since the follower joined or left the ISR, at most since this broker became the leader.
    pub since_isr_change: TimeMs,
    /// The time since [`IsrRule::restarts_timer`] was true, at most since this broker became the leader.
    pub timer: TimeMs,
    /// Whether the current fetch showed that the follower is or was caught up.
    pub caught_up: bool,
    /// Whether the follower is in the ISR, or the leader has proposed to add it.
    pub in_isr: bool,
    /// The size of the ISR, including the leader and a proposed member. In [`IsrRule::leaves`] it falls with each removal.
    pub isr_size: usize,
    /// `min.insync.replicas`. From Kafka 3.7 on it is at most `replicas`.
    pub min_isr: usize,
    /// The number of assigned replicas, including the leader.
    pub replicas: usize,
    /// The configured limits of a follower's lag.
    pub limits: LagLimits,
    /// The latest result of [`IsrRule::next_state`].
    pub state: RuleState,
}

impl FollowerView {
    /// Returns the number of records that the follower lacks. An unknown offset counts as 0.
    pub fn lag(&self) -> Offset {
        self.leo - self.offset.max(0)
    }
}

/// An ISR rule on top of a built-in one. [`Profile::with_rule`](crate::Profile::with_rule) puts it to use.
///
/// Each method gets the decision of the built-in rule as `base`, and returns it by default. The
/// methods must be pure functions, or runs are not repeatable.
pub trait IsrRule: Any + Debug + Send + Sync + RefUnwindSafe {
    /// Returns a short name for reports, such as `hybrid`.
    fn name(&self) -> &str;

    /// Decides at each fetch when the follower was last caught up.
    fn caught_up(&self, _follower: &FollowerView, base: CaughtUp) -> CaughtUp {
        base
    }

    /// Decides at each fetch whether [`FollowerView::timer`] starts again at 0.
    fn restarts_timer(&self, _follower: &FollowerView) -> bool {
        false
    }

    /// Returns the new [`FollowerView::state`] at each fetch.
    ///
    /// Use only `+`, `-`, `*`, `/` and `sqrt` if runs must have the same results on every platform.
    fn next_state(&self, follower: &FollowerView) -> RuleState {
        follower.state
    }

    /// Decides at each fetch of a follower outside the ISR whether it joins. The controller may still refuse.
    fn joins(&self, _follower: &FollowerView, base: bool) -> bool {
        base
    }

    /// Decides at each ISR check whether a member leaves.
    fn leaves(&self, _follower: &FollowerView, base: bool) -> bool {
        base
    }

    /// Decides whether the high watermark waits for the follower. From Kafka 3.6 on it never waits
    /// for one that the controller would not accept into the ISR.
    fn is_awaited(&self, _follower: &FollowerView, base: bool) -> bool {
        base
    }

    /// Returns the time between two ISR checks. Values below 1 count as 1.
    fn check_period(&self, _lag_time_max: TimeMs, base: TimeMs) -> TimeMs {
        base
    }

    /// Returns how long [`Self::joins`] can keep a healthy follower out. A cluster gets that much
    /// more time to recover.
    fn join_delay(&self, _lag_time_max: TimeMs) -> TimeMs {
        TimeMs::ZERO
    }

    /// Whether the rule replaces [`Self::caught_up`], [`Self::leaves`] or [`Self::check_period`]. A wrong removal is
    /// then never blamed on a bug of the built-in rule.
    fn decides_removals(&self) -> bool {
        true
    }

    /// Whether [`Self::caught_up`] reads no time, and neither the timer nor the state ever changes. Fetches can then
    /// skip idle partitions (KIP-227), which is faster.
    fn fetch_ignores_time(&self) -> bool {
        false
    }
}
