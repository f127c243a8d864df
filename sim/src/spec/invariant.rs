//! Invariants that users write: conditions on the state of each partition.
//!
//! An invariant has a *condition*, which must hold while its *premise* does. It may allow a time `within` which
//! the condition can be false. For example, with the premise `faults == 0`, the condition `isr_size == replicas`
//! and a limit of 30 s, every ISR must be complete again 30 s after the faults.

use crate::engine::SimDuration;
use crate::interval::{INFINITY, Interval, is_always_true};
use isrlab_protocol::TimeMs;
use isrlab_protocol::expression::{Expression, Operator, Quantity, Unit};

isrlab_protocol::quantities! {
    /// A quantity that an invariant can read.
    pub enum StateQuantity {
        Time, "time", Time, "The time since the start of the run.";
        Faults, "faults", Count, "The number of active faults. A fault that stops a broker is active until that broker starts again. A fault without a length is active only at its own moment.";
        HasLeader, "has_leader", Condition, "The controller has chosen a leader. That broker may be down without the controller knowing.";
        Writable, "writable", Condition, "The partition has no outage: none of its late records is waiting. Unknown if no producer writes to it.";
        Leader, "leader", Count, "The broker id of the controller's leader; -1 without a leader.";
        IsrSize, "isr_size", Count, "The number of replicas in the controller's ISR, including the leader.";
        MinIsr, "min_isr", Count, "The effective `min.insync.replicas` at the controller.";
        Replicas, "replicas", Count, "The number of replicas.";
        Leo, "leo", Offset, "The leader's log end offset. Unknown unless the controller's leader acts as the leader.";
        HighWatermark, "hw", Offset, "The leader's high watermark. Unknown whenever `leo` is.";
        LagTimeMax, "lag_time_max", Time, "`replica.lag.time.max.ms`.";
        Follower, "follower", Count, "The follower's broker id. Every replica but the controller's leader is a follower.";
        InIsr, "in_isr", Condition, "The follower is in the controller's ISR.";
        Offset, "offset", Offset, "The follower's log end offset as the leader knows it. Unknown whenever `leo` is, and in a simulated run also before its first fetch from this leader.";
        FollowerLeo, "follower_leo", Offset, "The follower's actual log end offset.";
        Lag, "lag", Records, "The records in the leader's log that the follower's log lacks, also while the follower is down. Unknown whenever `leo` is.";
        SinceCaughtUp, "since_caught_up", Time, "The time since the follower was last caught up; very long if it never was. Unknown whenever `leo` is.";
    }
}

impl StateQuantity {
    /// Whether each follower has its own value. An invariant with such a quantity must hold for every follower.
    pub fn is_of_follower(self) -> bool {
        use StateQuantity::*;
        matches!(
            self,
            Follower | InIsr | Offset | FollowerLeo | Lag | SinceCaughtUp
        )
    }
}

/// A name in an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InvariantVariable {
    /// A quantity of the run, the partition or a follower.
    State(StateQuantity),
    /// `fault("NAME")`: whether the fault with this index is active.
    Fault(usize),
}

impl InvariantVariable {
    /// Whether the scenario sets its value, and not the cluster.
    fn is_scheduled(self) -> bool {
        matches!(
            self,
            InvariantVariable::Fault(_)
                | InvariantVariable::State(StateQuantity::Time | StateQuantity::Faults)
        )
    }
}

/// The value that the cluster is assumed to give a condition, wherever it can.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Holds,
    Fails,
}

impl Goal {
    fn opposite(self) -> Goal {
        match self {
            Goal::Holds => Goal::Fails,
            Goal::Fails => Goal::Holds,
        }
    }
}

/// Replaces each statement about the cluster with the constant that moves `condition` towards `goal`.
/// Statements that read only the time and the faults stay as they are.
fn assume(condition: &Expression<InvariantVariable>, goal: Goal) -> Expression<InvariantVariable> {
    match condition {
        Expression::Not(inner) => Expression::Not(Box::new(assume(inner, goal.opposite()))),
        Expression::Binary(operator @ (Operator::And | Operator::Or), operands) => {
            Expression::Binary(
                *operator,
                Box::new(operands.each_ref().map(|operand| assume(operand, goal))),
            )
        }
        _ if condition.quantities().all(InvariantVariable::is_scheduled) => condition.clone(),
        _ => Expression::Constant((goal == Goal::Holds).into(), Unit::Condition),
    }
}

impl Quantity for InvariantVariable {
    fn unit(self) -> Unit {
        match self {
            InvariantVariable::State(quantity) => quantity.unit(),
            InvariantVariable::Fault(_) => Unit::Condition,
        }
    }
}

/// A condition that must hold for each partition while its premise holds. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct InvariantSpec {
    /// The invariant's name in the scenario and in reports.
    pub name: String,
    /// The invariant as the user wrote it, on one line.
    pub text: String,
    /// The situation in which the condition must hold; `None` for always.
    pub premise: Option<Expression<InvariantVariable>>,
    /// The statement to check. A result that depends on an unknown quantity is no violation.
    pub condition: Expression<InvariantVariable>,
    /// How long the premise may hold while the condition does not; `None` for not at all. It reads
    /// only `lag_time_max`.
    pub within: Option<Expression<InvariantVariable>>,
}

impl InvariantSpec {
    /// Returns the premise, if there is one, and then the condition.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &Expression<InvariantVariable>> {
        self.premise.iter().chain([&self.condition])
    }

    /// Returns what the premise and the condition read.
    pub fn quantities(&self) -> impl Iterator<Item = InvariantVariable> {
        self.expressions().flat_map(Expression::quantities)
    }

    /// Returns the value of [`Self::within`] in a cluster with this `replica.lag.time.max.ms`.
    pub(crate) fn time_limit(&self, lag_time_max: TimeMs) -> Option<SimDuration> {
        // `lag_time_max` is the only quantity that `within` can read.
        let millis = self
            .within
            .as_ref()?
            .evaluate(&|_| lag_time_max.as_millis());
        Some(SimDuration::from_millis(millis.max(0) as u64))
    }

    /// Whether its condition is true for every possible value, so that it tests nothing.
    pub fn cannot_fail(&self) -> bool {
        use StateQuantity::{Leader, Offset};
        is_always_true(
            &self.condition,
            self.premise.as_ref(),
            |variable| match variable {
                _ if variable.unit() == Unit::Condition => Interval::UNDECIDED,
                InvariantVariable::State(Leader | Offset) => Interval(-1, INFINITY),
                _ => Interval::NON_NEGATIVE,
            },
        )
    }

    /// Whether it reads `writable`.
    pub fn reads_outages(&self) -> bool {
        self.quantities()
            .any(|quantity| quantity == InvariantVariable::State(StateQuantity::Writable))
    }

    /// Returns the invariant for a cluster that always behaves as badly as possible.
    /// Only times and faults then decide it.
    ///
    /// `None` unless it has `within`, and reads both the scenario's schedule and the cluster.
    pub(crate) fn worst_case(&self) -> Option<InvariantSpec> {
        let reads_schedule = self.quantities().any(InvariantVariable::is_scheduled);
        let reads_cluster = self.quantities().any(|quantity| !quantity.is_scheduled());
        if self.within.is_none() || !reads_schedule || !reads_cluster {
            return None;
        }

        Some(InvariantSpec {
            premise: self
                .premise
                .as_ref()
                .map(|premise| assume(premise, Goal::Holds)),
            condition: assume(&self.condition, Goal::Fails),
            ..self.clone()
        })
    }

    /// Whether more time alone can violate it, in a cluster whose leaders and ISRs no longer change.
    pub(crate) fn needs_whole_duration(&self) -> bool {
        let advances = |quantity: InvariantVariable| {
            quantity == InvariantVariable::State(StateQuantity::Time)
                || quantity.unit() == Unit::Offset
        };
        self.within.is_some() || self.quantities().any(advances)
    }

    /// Whether it reads `fault("NAME")`, and so needs the faults of its scenario.
    pub fn names_a_fault(&self) -> bool {
        self.quantities()
            .any(|quantity| matches!(quantity, InvariantVariable::Fault(_)))
    }
}
