//! Finds out from the expressions of a rule or an invariant what the finite state must keep.
//!
//! For example, `since_caught_up > 10s` only needs that age up to 10 s: all larger ages give the same result. Such a
//! constant is a *threshold*. To find it, the analysis subtracts the right side of the comparison from the left. That
//! gives a *linear form*, which is a sum of quantities with factors and a constant: here `since_caught_up - 10000`.
//!
//! Counts and conditions are exact in the state. Times and offsets only have an effect through
//! comparisons. Sums and multiples distribute over `min` and `max`, so the result of a comparison
//! depends only on the signs of some linear forms. The state preserves the sign of these forms:
//!
//! | form | the state keeps |
//! | --- | --- |
//! | an age and a constant | the age, up to the constant |
//! | `leo` minus an offset, and a constant | distances from the log end, up to the constant |
//! | the difference of two other offsets, and a constant | gaps between offsets, up to the constant |
//! | an offset and 0 | whether the offset is known |
//! | an offset and `epoch_start` | whether the offset has reached the start of the epoch |
//!
//! Every other form is refused. The log counts as longer than every constant, so an unknown offset
//! is far behind all others.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::IsrProfile;
use isrlab_protocol::expression::{Expression, Operator, Quantity, Unit};
use isrlab_protocol::membership::{Clause, ExpressionRule, LagLimits, RuleQuantity};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::invariant::{InvariantSpec, InvariantVariable, StateQuantity};
use itertools::{Itertools, iproduct};

use crate::error::CheckError;
use crate::isr::properties::LIVENESS_ADVICE;

// A quantity that both rules and invariants have has the same name and meaning in both, except
// `lag`: a rule has only the offset that the leader knows, and an invariant reads the logs.
const LEO: &str = RuleQuantity::Leo.name();
const OFFSET: &str = RuleQuantity::Offset.name();
const LAG: &str = RuleQuantity::Lag.name();
const LOG_LAG: &str = "leo - follower_leo";
const FOLLOWER_LEO: &str = StateQuantity::FollowerLeo.name();
const EPOCH_START: &str = RuleQuantity::EpochStart.name();
const LAG_TIME_MAX: &str = RuleQuantity::LagTimeMax.name();
const LAG_MESSAGES_MAX: &str = RuleQuantity::LagMessagesMax.name();
const PENDING_OFFSET: &str = RuleQuantity::PendingOffset.name();
const ISR_SIZE: &str = RuleQuantity::IsrSize.name();
const REPLICAS: &str = StateQuantity::Replicas.name();
const TIME: &str = StateQuantity::Time.name();
const HAS_LEADER: &str = StateQuantity::HasLeader.name();
const WRITABLE: &str = StateQuantity::Writable.name();
const LEADER: &str = StateQuantity::Leader.name();
const FOLLOWER: &str = StateQuantity::Follower.name();
const NAMED_FAULT: &str = "fault(…)";

// The sign of the right operand in a sum and in a difference.
const PLUS: i64 = 1;
const MINUS: i64 = -1;

/// Limits the linear forms of one comparison. Each `min` or `max` in a sum doubles them.
const FORMS_MAX: usize = 256;

/// Limits factors and constants, so that no arithmetic saturates.
const MAGNITUDE_MAX: u64 = 1 << 31;

/// The reason why the state cannot represent an expression.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Refusal {
    #[error("pending_offset does not exist, because a fetch takes no time; use offset")]
    PendingOffset,
    #[error("time does not exist, because runs have any length; use `within`")]
    Time,
    #[error(
        "has_leader is always true, because the model never loses its leader; use it only in `premise`, or use `isrlab fuzz`"
    )]
    HasLeader,
    #[error("writable does not exist, because the model has no outages; use `isrlab fuzz`")]
    Writable,
    #[error("{0} does not exist, because the model has no broker ids; use `isrlab fuzz`")]
    NamedBroker(&'static str),
    #[error("no fault has a name; use `faults`, the number of followers that may stop or be slow")]
    NamedFault,
    #[error("{0} are not known once both are long; compare each with a duration")]
    SeveralAges(String),
    #[error(
        "{0} has no absolute value; compare it with another offset, or test `{0} >= 0` for a known one"
    )]
    AbsoluteOffset(&'static str),
    #[error(
        "a comparison combines several distances between {0}; compare one distance with a number, as in `hw - offset > 3`"
    )]
    SeveralDistances(String),
    #[error(
        "epoch_start is forgotten once all replicas have reached it; write `offset >= epoch_start` or `offset < epoch_start`"
    )]
    EpochStart,
    #[error("a division rounds {0}; multiply the other side instead")]
    Division(String),
    #[error("the limit on {0} is not a whole number; compare it without a factor")]
    Fraction(String),
    #[error(
        "a comparison has a huge number or too many uses of min and max; write smaller comparisons"
    )]
    TooLarge,
}

impl Refusal {
    /// Returns the error for the expression under this key of the user's file.
    fn at(self, key: &str) -> CheckError {
        let mut message = format!(
            "{key}: {self}\n  help: `isrlab fuzz` and `isrlab replay` accept this expression"
        );
        if !key.starts_with("invariant.") {
            message += &format!("\n  note: {LIVENESS_ADVICE}");
        }
        CheckError::Unrepresentable(message)
    }
}

/// The quantity that a constant is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Compared {
    /// The age with this name.
    Age(&'static str),
    /// A distance from the leader's log end offset.
    Distance,
    /// A distance between two other offsets.
    Gap,
}

/// A constant in a comparison.
#[derive(Clone, Debug)]
pub(super) struct Threshold {
    /// The key or option that the constant comes from, for messages.
    pub key: String,
    pub compared: Compared,
    /// The constant, in milliseconds or records; not negative.
    pub value: i64,
}

/// The time between two neighbouring thresholds of one age.
pub(super) struct Interval {
    pub length_ms: i64,
    /// The interval for messages, in the form `lower < age < upper`.
    pub text: String,
}

/// The quantities that some expressions read, and the constants that they compare them with.
#[derive(Debug)]
pub(super) struct Analysis {
    limits: LagLimits,
    pub quantities: BTreeSet<&'static str>,
    pub thresholds: Vec<Threshold>,
    /// Whether `isr_size` or `replicas` is used in another way than in a comparison of the two. That
    /// comparison only asks whether a follower is missing.
    pub counts_members: bool,
}

/// A quantity with the name that it has in an expression.
trait Named: Quantity {
    fn label(self) -> &'static str;
}

impl Named for RuleQuantity {
    fn label(self) -> &'static str {
        self.name()
    }
}

impl Named for InvariantVariable {
    fn label(self) -> &'static str {
        match self {
            InvariantVariable::State(StateQuantity::Lag) => LOG_LAG,
            InvariantVariable::State(quantity) => quantity.name(),
            InvariantVariable::Fault(_) => NAMED_FAULT,
        }
    }
}

/// A sum of quantities with factors other than 0, and a constant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Linear {
    /// The factor of each quantity, by its name.
    terms: BTreeMap<&'static str, i64>,
    constant: i64,
}

impl Linear {
    fn of(terms: &[(&'static str, i64)], constant: i64) -> Self {
        let terms = terms.iter().copied().collect();
        Linear { terms, constant }
    }

    /// Returns `self + factor * other`.
    fn plus(&self, factor: i64, other: &Linear) -> Result<Linear, Refusal> {
        let add = |sum: i64, value: i64| {
            let sum = sum.saturating_add(factor.saturating_mul(value));
            if sum.unsigned_abs() <= MAGNITUDE_MAX {
                Ok(sum)
            } else {
                Err(Refusal::TooLarge)
            }
        };

        let mut sum = self.clone();
        for (name, &value) in &other.terms {
            let term = sum.terms.entry(name).or_default();
            *term = add(*term, value)?;
        }
        sum.terms.retain(|_, factor| *factor != 0);
        sum.constant = add(sum.constant, other.constant)?;
        Ok(sum)
    }
}

impl Analysis {
    pub(crate) fn new(limits: LagLimits) -> Self {
        Analysis {
            limits,
            quantities: BTreeSet::new(),
            thresholds: Vec::new(),
            counts_members: false,
        }
    }

    /// Adds a rule on top of `base`, or else `base` alone. The check period is not part of it.
    pub(crate) fn add_rule(
        &mut self,
        base: IsrProfile,
        rule: Option<&ExpressionRule>,
    ) -> Result<(), CheckError> {
        let clause = |clause| rule.and_then(|rule| rule.clause(clause));
        let since_caught_up = Compared::Age(RuleQuantity::SinceCaughtUp.name());
        self.push(
            "replica.lag.time.max.ms",
            since_caught_up,
            self.limits.time_max.as_millis(),
        );

        // The base's limit on records only matters if the rule leaves removals to the base, or reads its decision.
        let base_removes = clause(Clause::Leaves)
            .is_none_or(|leaves| leaves.quantities().contains(&RuleQuantity::Base));
        if base == IsrProfile::MaxMessages && base_removes {
            self.push("--messages", Compared::Distance, self.limits.messages_max);
        }

        for key in Clause::ALL {
            if let Some(expression) = clause(key) {
                self.add(key.name(), expression)?;
            }
        }
        Ok(())
    }

    /// Adds the premise and the condition of an invariant.
    pub(crate) fn add_invariant(&mut self, invariant: &InvariantSpec) -> Result<(), CheckError> {
        let key = |key| format!("invariant.{}.{key}", invariant.name);
        if let Some(premise) = &invariant.premise {
            self.add(&key("premise"), premise)?;
        }

        let condition = &invariant.condition;
        if condition
            .quantities()
            .any(|quantity| quantity.label() == HAS_LEADER)
        {
            return Err(Refusal::HasLeader.at(&key("condition")));
        }
        self.add(&key("condition"), condition)
    }

    /// Returns the shortest interval between two neighbouring thresholds of one age. 0 is a threshold of each age.
    pub(super) fn shortest_interval(&self) -> Option<Interval> {
        // The set orders the thresholds by the name of their age, and then by their value.
        let mut limits: BTreeSet<(&str, i64)> = BTreeSet::new();
        for threshold in &self.thresholds {
            if let Compared::Age(age) = threshold.compared {
                limits.insert((age, 0));
                limits.insert((age, threshold.value));
            }
        }

        let neighbours = limits.into_iter().tuple_windows();
        let ((age, from), (_, to)) = neighbours
            .filter(|((age, _), (other, _))| age == other)
            .min_by_key(|((_, from), (_, to))| to - from)?;

        let lower = SimDuration::from_millis(i64::unsigned_abs(from));
        let upper = SimDuration::from_millis(i64::unsigned_abs(to));
        Some(Interval {
            length_ms: to - from,
            text: format!("{lower} < {age} < {upper}"),
        })
    }

    fn push(&mut self, key: &str, compared: Compared, value: i64) {
        self.thresholds.push(Threshold {
            key: key.to_owned(),
            compared,
            value,
        });
    }

    /// Adds the quantities and thresholds of the expression under `key`.
    fn add<Q: Named>(&mut self, key: &str, expression: &Expression<Q>) -> Result<(), CheckError> {
        // Each comparison of `isr_size` with `replicas` explains two uses of them. Any further use counts members.
        let sizes = expression
            .quantities()
            .filter(|quantity| matches!(quantity.label(), ISR_SIZE | REPLICAS));
        let full_isr_tests = expression.parts().filter(|part| tests_full_isr(part));
        self.counts_members |= sizes.count() > 2 * full_isr_tests.count();

        expression
            .parts()
            .try_for_each(|part| self.add_part(key, part))
            .map_err(|refusal| refusal.at(key))
    }

    /// Adds one node of an expression, if it is a quantity or a comparison of times or offsets.
    fn add_part<Q: Named>(&mut self, key: &str, part: &Expression<Q>) -> Result<(), Refusal> {
        match part {
            Expression::Quantity(quantity) => match quantity.label() {
                PENDING_OFFSET => return Err(Refusal::PendingOffset),
                TIME => return Err(Refusal::Time),
                WRITABLE => return Err(Refusal::Writable),
                name @ (LEADER | FOLLOWER) => return Err(Refusal::NamedBroker(name)),
                NAMED_FAULT => return Err(Refusal::NamedFault),
                name => {
                    self.quantities.insert(name);
                }
            },

            Expression::Binary(operator, operands) if part.unit() == Some(Unit::Condition) => {
                let unit = operands[0].unit();
                if matches!(unit, Some(Unit::Time | Unit::Offset | Unit::Records)) {
                    // The result depends on the sign of `left - right`.
                    for form in self.sums(operands, MINUS)? {
                        let needed = match unit {
                            Some(Unit::Time) => age_threshold(&form)?,
                            _ => offset_threshold(&form, *operator)?,
                        };
                        if let Some((compared, value)) = needed {
                            self.push(key, compared, value);
                        }
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the value of an expression that reads only settings.
    fn fixed<Q: Named>(&self, expression: &Expression<Q>) -> Option<i64> {
        let setting = |quantity: Q| match quantity.label() {
            LAG_TIME_MAX => Some(self.limits.time_max.as_millis()),
            LAG_MESSAGES_MAX => Some(self.limits.messages_max),
            _ => None,
        };
        let is_fixed = expression
            .quantities()
            .all(|quantity| setting(quantity).is_some());
        is_fixed.then(|| expression.evaluate(&|quantity| setting(quantity).unwrap_or_default()))
    }

    /// Returns the linear forms among which the `min` and `max` of an expression choose.
    fn forms<Q: Named>(&self, expression: &Expression<Q>) -> Result<Vec<Linear>, Refusal> {
        if let Some(constant) = self.fixed(expression) {
            return Ok(vec![Linear::of(&[], constant)]);
        }

        let names = || expression.quantities().map(Q::label).unique().join(" and ");
        match expression {
            Expression::Quantity(quantity) => Ok(vec![match quantity.label() {
                LAG => Linear::of(&[(LEO, 1), (OFFSET, -1)], 0),
                LOG_LAG => Linear::of(&[(LEO, 1), (FOLLOWER_LEO, -1)], 0),
                name => Linear::of(&[(name, 1)], 0),
            }]),
            Expression::Binary(Operator::Add, operands) => self.sums(operands, PLUS),
            Expression::Binary(Operator::Subtract, operands) => self.sums(operands, MINUS),
            Expression::Binary(Operator::Min | Operator::Max, operands) => {
                Ok([self.forms(&operands[0])?, self.forms(&operands[1])?].concat())
            }
            Expression::Binary(Operator::Multiply, operands) => match &**operands {
                [Expression::Constant(factor, Unit::Number), other]
                | [other, Expression::Constant(factor, Unit::Number)] => {
                    let times = |form: Linear| Linear::default().plus(*factor, &form);
                    self.forms(other)?.into_iter().map(times).collect()
                }
                _ => unreachable!("the loader folds each factor into a constant"),
            },
            _ => Err(Refusal::Division(names())),
        }
    }

    /// Returns the forms of `left + sign * right`. `sign` is [`PLUS`] or [`MINUS`].
    fn sums<Q: Named>(
        &self,
        [left, right]: &[Expression<Q>; 2],
        sign: i64,
    ) -> Result<Vec<Linear>, Refusal> {
        let left = self.forms(left)?;
        let right = self.forms(right)?;
        if left.len() * right.len() > FORMS_MAX {
            return Err(Refusal::TooLarge);
        }
        let sums = iproduct!(&left, &right).map(|(left, right)| left.plus(sign, right));
        sums.collect()
    }
}

/// Whether an expression compares `isr_size` with `replicas`.
fn tests_full_isr<Q: Named>(expression: &Expression<Q>) -> bool {
    let Expression::Binary(_, operands) = expression else {
        return false;
    };
    let has = |name| {
        operands.iter().any(
            |operand| matches!(operand, Expression::Quantity(quantity) if quantity.label() == name),
        )
    };
    expression.unit() == Some(Unit::Condition) && has(ISR_SIZE) && has(REPLICAS)
}

/// Lists the quantities of a form, for messages.
fn names(form: &Linear) -> String {
    form.terms.keys().join(" and ")
}

/// Returns the `x` for which `factor * x + form.constant` is 0.
fn root(form: &Linear, factor: i64) -> Result<i64, Refusal> {
    match form.constant % factor {
        0 => Ok(-form.constant / factor),
        _ => Err(Refusal::Fraction(names(form))),
    }
}

/// Returns the age in a form, and the milliseconds at which its sign changes; `None` if the form is constant.
fn age_threshold(form: &Linear) -> Result<Option<(Compared, i64)>, Refusal> {
    match form.terms.clone().into_iter().collect::<Vec<_>>()[..] {
        [] => Ok(None),
        [(age, factor)] => Ok(Some((Compared::Age(age), root(form, factor)?.max(0)))),
        _ => Err(Refusal::SeveralAges(names(form))),
    }
}

/// Returns the kind of distance in a form, and the records at which its sign changes; `None` if every state already
/// decides the comparison. `operator` compares `form` with 0.
fn offset_threshold(form: &Linear, operator: Operator) -> Result<Option<(Compared, i64)>, Refusal> {
    // Whether `factor * x + form.constant` compares in the same way for x = 0 and for all larger x.
    let tests_reaching =
        |factor| form.constant == 0 && operator.apply(0, 0) == operator.apply(factor, 0);

    match form.terms.clone().into_iter().collect::<Vec<_>>()[..] {
        [] => Ok(None),

        // One offset: the state only knows whether it is at least 0.
        // That decides `offset >= 0`, and also `offset + 1 > 0`, whose constant has the sign of the factor.
        [(EPOCH_START, _)] => Err(Refusal::EpochStart),
        [(_, factor)] if tests_reaching(factor) || form.constant.signum() == factor.signum() => {
            Ok(None)
        }
        [(offset, _)] => Err(Refusal::AbsoluteOffset(offset)),

        // Two offsets: the form must be a multiple of their difference, plus a constant.
        [(_, one), (_, other)] if one != -other => Err(Refusal::SeveralDistances(names(form))),
        [(EPOCH_START, _), (_, factor)] | [(_, factor), (EPOCH_START, _)] => {
            if tests_reaching(factor) {
                Ok(None)
            } else {
                Err(Refusal::EpochStart)
            }
        }
        [(LEO, _), (_, factor)] | [(_, factor), (LEO, _)] => {
            Ok(Some((Compared::Distance, root(form, factor)?.abs())))
        }
        [(_, factor), _] => Ok(Some((Compared::Gap, root(form, factor)?.abs()))),
        _ => Err(Refusal::SeveralDistances(names(form))),
    }
}
