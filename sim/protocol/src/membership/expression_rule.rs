//! An ISR rule that consists of expressions, as in a rule file.
//!
//! Take the line `leaves = "lag > 100 && since_caught_up > lag_time_max"`. Its key is a *clause* ([`Clause`]): one
//! decision of the leader. The names in its expression are *quantities* ([`RuleQuantity`]).
//!
//! A rule lies on top of a built-in rule, its *base*. The base decides each clause that the file leaves out.

use std::any::Any;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;

use super::{CaughtUp, FollowerView, IsrProfile, IsrRule};
use crate::expression::{Expression, Quantity, Unit};
use crate::types::TimeMs;

crate::quantities! {
    /// A quantity that an ISR rule can read. All are as the leader knows them.
    pub enum RuleQuantity {
        Offset, "offset", Offset, "The follower's latest fetch offset, which is its log end offset; -1 before its first fetch.";
        PreviousOffset, "previous_offset", Offset, "The offset of its fetch before this one; -1 if there was none.";
        PendingOffset, "pending_offset", Offset, "The offset of its fetch that has no response yet; -1 if there is none.";
        Leo, "leo", Offset, "The leader's log end offset.";
        PreviousLeo, "previous_leo", Offset, "The leader's log end offset at the follower's previous fetch; -1 if there was none.";
        HighWatermark, "hw", Offset, "The high watermark.";
        EpochStart, "epoch_start", Offset, "The leader's log end offset when its epoch began.";
        Lag, "lag", Records, "`leo - offset`. An unknown offset counts as 0.";
        SinceCaughtUp, "since_caught_up", Time, "The time since the follower was last caught up; very long if it never was.";
        SinceFetch, "since_fetch", Time, "The time since its previous fetch; very long if there was none.";
        SinceIsrChange, "since_isr_change", Time, "The time since it joined or left the ISR, at most since this broker became the leader.";
        Timer, "timer", Time, "The time since `timer.restarts` held, at most since this broker became the leader.";
        CaughtUp, "caught_up", Condition, "This fetch met one of the two `caught.up` conditions.";
        InIsr, "in_isr", Condition, "The follower is in the ISR, or the leader has proposed to add it.";
        IsrSize, "isr_size", Count, "The number of replicas in the ISR, including the leader and a follower that it has proposed to add. In `leaves`, it falls with each follower that is removed.";
        MinIsr, "min_isr", Count, "`min.insync.replicas`. From Kafka 3.7 on it is at most `replicas`.";
        Replicas, "replicas", Count, "The number of replicas.";
        LagTimeMax, "lag_time_max", Time, "`replica.lag.time.max.ms`.";
        LagMessagesMax, "lag_messages_max", Records, "`replica.lag.max.messages`.";
        Base, "base", Condition, "The decision of the built-in rule or Kafka version below this rule.";
    }
}

named_enum! {
    /// A part of a rule. Its name is its key in a rule file.
    pub enum Clause: "clause" {
        /// At a fetch: the follower is caught up now.
        CaughtUpNow = "caught.up.now",
        /// Otherwise: it was caught up at the time of its previous fetch.
        CaughtUpAtPreviousFetch = "caught.up.at.previous.fetch",
        /// At a fetch: the follower's timer starts again at 0.
        TimerRestarts = "timer.restarts",
        /// At a fetch from outside the ISR: the follower joins.
        Joins = "joins",
        /// At an ISR check: the member leaves.
        Leaves = "leaves",
        /// The high watermark must not pass the follower's offset.
        HighWatermarkWaits = "high.watermark.waits",
        /// The time between two ISR checks.
        CheckPeriod = "check.period",
    }
}

impl Clause {
    /// Returns the unit that its expression must have.
    pub fn unit(self) -> Unit {
        match self {
            Clause::CheckPeriod => Unit::Time,
            _ => Unit::Condition,
        }
    }

    /// Whether the quantity has a value where this clause is evaluated.
    pub fn has(self, quantity: RuleQuantity) -> bool {
        use Clause::*;
        match (self, quantity) {
            (CheckPeriod, _) => quantity == RuleQuantity::LagTimeMax,
            (_, RuleQuantity::PreviousOffset) => !matches!(self, Leaves | HighWatermarkWaits),
            (_, RuleQuantity::PendingOffset) => self == Leaves,
            (_, RuleQuantity::CaughtUp) => matches!(self, TimerRestarts | Joins),
            (_, RuleQuantity::Base) => self != TimerRestarts,
            _ => true,
        }
    }
}

/// An ISR rule with an expression for each [`Clause`] in which it differs from its base.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpressionRule {
    name: String,
    base: Option<IsrProfile>,
    /// The expression of each clause, in the order of [`Clause::ALL`]; `None` if the base decides.
    clauses: [Option<Expression<RuleQuantity>>; Clause::ALL.len()],
    /// The result of [`IsrRule::fetch_ignores_time`], computed once.
    fetch_ignores_time: bool,
}

impl ExpressionRule {
    /// Creates a rule from `clauses`, in the order of [`Clause::ALL`]. `base` is explained at [`Self::base`].
    pub fn new(
        name: String,
        base: Option<IsrProfile>,
        clauses: [Option<Expression<RuleQuantity>>; Clause::ALL.len()],
    ) -> Self {
        let now = &clauses[Clause::CaughtUpNow as usize];
        let at_previous_fetch = &clauses[Clause::CaughtUpAtPreviousFetch as usize];
        let timer_restarts = &clauses[Clause::TimerRestarts as usize];

        let caught_up_clauses = now.iter().chain(at_previous_fetch);
        let reads_time = caught_up_clauses
            .flat_map(Expression::quantities)
            .any(|quantity| quantity.unit() == Unit::Time);

        ExpressionRule {
            name,
            base,
            fetch_ignores_time: !reads_time && timer_restarts.is_none(),
            clauses,
        }
    }

    /// Returns the built-in rule that this rule changes; `None` if it changes the rule of the profile that it runs on.
    pub fn base(&self) -> Option<IsrProfile> {
        self.base
    }

    /// Returns the expression of a clause; `None` if the base decides.
    pub fn clause(&self, clause: Clause) -> Option<&Expression<RuleQuantity>> {
        self.clauses[clause as usize].as_ref()
    }
}

impl RuleQuantity {
    /// Returns the quantity's value in an expression. `base` is the decision of the built-in rule.
    #[inline]
    pub fn value(self, follower: &FollowerView, base: bool) -> i64 {
        match self {
            RuleQuantity::Offset => follower.offset,
            RuleQuantity::PreviousOffset => follower.previous_offset,
            RuleQuantity::PendingOffset => follower.pending_offset,
            RuleQuantity::Leo => follower.leo,
            RuleQuantity::PreviousLeo => follower.previous_leo,
            RuleQuantity::HighWatermark => follower.high_watermark,
            RuleQuantity::EpochStart => follower.epoch_start,
            RuleQuantity::Lag => follower.lag(),
            RuleQuantity::SinceCaughtUp => follower.since_caught_up.as_millis(),
            RuleQuantity::SinceFetch => follower.since_fetch.as_millis(),
            RuleQuantity::SinceIsrChange => follower.since_isr_change.as_millis(),
            RuleQuantity::Timer => follower.timer.as_millis(),
            RuleQuantity::CaughtUp => follower.caught_up.into(),
            RuleQuantity::InIsr => follower.in_isr.into(),
            RuleQuantity::IsrSize => follower.isr_size as i64,
            RuleQuantity::MinIsr => follower.min_isr as i64,
            RuleQuantity::Replicas => follower.replicas as i64,
            RuleQuantity::LagTimeMax => follower.limits.time_max.as_millis(),
            RuleQuantity::LagMessagesMax => follower.limits.messages_max,
            RuleQuantity::Base => base.into(),
        }
    }
}

/// Evaluates a time as if every quantity but the lag time were 0.
fn fixed_time(time: &Expression<RuleQuantity>, lag_time_max: TimeMs) -> TimeMs {
    TimeMs(time.evaluate(&|quantity| match quantity {
        RuleQuantity::LagTimeMax => lag_time_max.as_millis(),
        _ => 0,
    }))
}

/// Rules from files are compared by value. Any other rule is only equal to itself.
impl PartialEq for dyn IsrRule {
    fn eq(&self, other: &Self) -> bool {
        let left = (self as &dyn Any).downcast_ref::<ExpressionRule>();
        let right = (other as &dyn Any).downcast_ref::<ExpressionRule>();
        match (left, right) {
            (Some(left), Some(right)) => left == right,
            _ => std::ptr::addr_eq(self, other) && self.name() == other.name(),
        }
    }
}

impl Eq for dyn IsrRule {}

/// An [`ExpressionRule`], or a wrapper that watches its decisions. Either is an [`IsrRule`].
pub trait ClauseRule: Any + Debug + Send + Sync + RefUnwindSafe {
    /// Returns the rule that has the clauses.
    fn rule(&self) -> &ExpressionRule;

    /// Evaluates a clause. Without that clause, the result is `base`.
    fn decide(&self, clause: Clause, follower: &FollowerView, base: bool) -> bool {
        self.rule().clause(clause).map_or(base, |condition| {
            condition.holds(&|quantity| quantity.value(follower, base))
        })
    }
}

impl ClauseRule for ExpressionRule {
    fn rule(&self) -> &ExpressionRule {
        self
    }
}

impl<T: ClauseRule> IsrRule for T {
    fn name(&self) -> &str {
        &self.rule().name
    }

    fn caught_up(&self, follower: &FollowerView, base: CaughtUp) -> CaughtUp {
        let was_caught_up = base == CaughtUp::AtPreviousFetch;
        if self.decide(Clause::CaughtUpNow, follower, base == CaughtUp::Now) {
            CaughtUp::Now
        } else if self.decide(Clause::CaughtUpAtPreviousFetch, follower, was_caught_up) {
            CaughtUp::AtPreviousFetch
        } else {
            CaughtUp::No
        }
    }

    fn restarts_timer(&self, follower: &FollowerView) -> bool {
        // No built-in rule has a timer, so without this clause it never restarts.
        self.decide(Clause::TimerRestarts, follower, false)
    }

    fn joins(&self, follower: &FollowerView, base: bool) -> bool {
        self.decide(Clause::Joins, follower, base)
    }

    fn leaves(&self, follower: &FollowerView, base: bool) -> bool {
        self.decide(Clause::Leaves, follower, base)
    }

    fn is_awaited(&self, follower: &FollowerView, base: bool) -> bool {
        self.decide(Clause::HighWatermarkWaits, follower, base)
    }

    fn check_period(&self, lag_time_max: TimeMs, base: TimeMs) -> TimeMs {
        match self.rule().clause(Clause::CheckPeriod) {
            Some(period) => fixed_time(period, lag_time_max),
            None => base,
        }
    }

    /// Returns the longest duration in `joins`.
    fn join_delay(&self, lag_time_max: TimeMs) -> TimeMs {
        let Some(joins) = self.rule().clause(Clause::Joins) else {
            return TimeMs::ZERO;
        };
        joins
            .parts()
            .filter(|part| part.unit() == Some(Unit::Time))
            .map(|time| fixed_time(time, lag_time_max))
            .fold(TimeMs::ZERO, TimeMs::max)
    }

    fn decides_removals(&self) -> bool {
        use Clause::*;
        [CaughtUpNow, CaughtUpAtPreviousFetch, Leaves, CheckPeriod]
            .into_iter()
            .any(|clause| self.rule().clause(clause).is_some())
    }

    fn fetch_ignores_time(&self) -> bool {
        self.rule().fetch_ignores_time
    }
}
