//! Evaluates expressions on ranges of values. A condition is then true, false or unknown.
//!
//! A condition has the value 0 for false and 1 for true. For example, if `lag` is from 2 to 5, then `lag + 1`
//! is from 3 to 6. `lag < 9` is from 1 to 1, and so certainly true. `lag < 4` is from 0 to 1, and so unknown.

use isrlab_protocol::expression::{Expression, Operator, Unit};

/// The lowest and the highest possible value. In nanoseconds, the error of a timestamp can exceed 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval(pub i128, pub i128);

/// The end of a range without a limit.
pub const INFINITY: i128 = i128::MAX;

impl Interval {
    /// A condition that is certainly false.
    pub const FALSE: Interval = Interval(0, 0);
    /// A condition that is certainly true.
    pub const TRUE: Interval = Interval(1, 1);
    /// Any number. This is not a valid value for a condition.
    pub const UNKNOWN: Interval = Interval(-INFINITY, INFINITY);
    /// Any number from 0 on.
    pub const NON_NEGATIVE: Interval = Interval(0, INFINITY);
    /// A condition that may be true or false.
    pub const UNDECIDED: Interval = Interval(0, 1);

    /// Returns the range with only this value.
    pub fn exactly(value: impl Into<i128>) -> Interval {
        let value = value.into();
        Interval(value, value)
    }

    /// Returns a range that contains every value of the expression. `read` returns the range of a quantity.
    pub fn of<Q: Copy>(expression: &Expression<Q>, read: &impl Fn(Q) -> Interval) -> Interval {
        match expression {
            Expression::Constant(value, _) => Interval::exactly(*value),
            Expression::Quantity(quantity) => read(*quantity),
            Expression::Not(operand) => Interval::of(operand, read).negated(),
            Expression::Binary(operator, operands) => {
                match (operator, Interval::of(&operands[0], read)) {
                    (Operator::And, Interval::FALSE) => Interval::FALSE,
                    (Operator::Or, Interval::TRUE) => Interval::TRUE,
                    (_, left) => left.combine(*operator, Interval::of(&operands[1], read)),
                }
            }
        }
    }

    /// Returns the logical negation of a condition.
    fn negated(self) -> Interval {
        let Interval(low, high) = self;
        Interval(1 - high, 1 - low)
    }

    /// Returns the range of a binary operator's results, with `self` as its left operand.
    fn combine(self, operator: Operator, other: Interval) -> Interval {
        use Operator::*;
        let with = |operator| self.combine(operator, other);
        let apply: fn(i128, i128) -> i128 = match operator {
            Equal => return with(AtMost).combine(And, with(AtLeast)),
            NotEqual => return with(Equal).negated(),
            AtMost => return with(Greater).negated(),
            AtLeast => return with(Less).negated(),
            Less => |left, right| (left < right).into(),
            Greater => |left, right| (left > right).into(),
            // For the values 0 and 1, "and" is the minimum, and "or" is the maximum.
            And | Min => i128::min,
            Or | Max => i128::max,
            Add => i128::saturating_add,
            Subtract => i128::saturating_sub,
            Multiply => i128::saturating_mul,
            // The parser accepts only a constant other than 0 as a divisor.
            Divide => i128::saturating_div,
        };

        let Interval(left_low, left_high) = self;
        let Interval(right_low, right_high) = other;
        if left_low == left_high && right_low == right_high {
            return Interval::exactly(apply(left_low, right_low));
        }

        // With one operand fixed, `apply` only rises or only falls. So its extremes are at the ends of the ranges.
        let mut corners = [
            apply(left_low, right_low),
            apply(left_low, right_high),
            apply(left_high, right_low),
            apply(left_high, right_high),
        ];
        corners.sort_unstable();
        let [lowest, .., highest] = corners;
        Interval(lowest, highest)
    }
}

/// The most ranges that [`is_always_true`] examines. Only a contrived condition needs more.
const CASES_MAX: usize = 10_000;

/// Whether a condition is true for all values that its quantities can have under its `premise`. `domain` returns those of one quantity.
///
/// It divides the domains at the condition's constants, so it also recognises `lag < 5 || lag >= 5`. It does not solve
/// equations, and returns `false` if in doubt.
pub fn is_always_true<Q: Copy + PartialEq>(
    condition: &Expression<Q>,
    premise: Option<&Expression<Q>>,
    domain: impl Fn(Q) -> Interval,
) -> bool {
    if premise == Some(condition) {
        return true;
    }
    let mut cuts = Vec::new();
    let mut condition = simplified(condition, &mut cuts);
    if let Some(premise) = premise {
        let unmet = Expression::Not(Box::new(simplified(premise, &mut cuts)));
        condition = Expression::Binary(Operator::Or, Box::new([unmet, condition]));
    }

    // A case lists narrowed ranges. The last entry of a quantity counts.
    let mut cases: Vec<Vec<(Q, Interval)>> = vec![Vec::new()];
    for _ in 0..CASES_MAX {
        let Some(case) = cases.pop() else {
            return true;
        };
        let read = |quantity| match case.iter().rfind(|(other, _)| *other == quantity) {
            Some(&(_, range)) => range,
            None => domain(quantity),
        };
        match Interval::of(&condition, &read) {
            Interval::TRUE => continue,
            Interval::FALSE => return false,
            _ => {}
        }

        let divided = cuts.iter().find_map(|&(quantity, at)| {
            let Interval(low, high) = read(quantity);
            let parts = [Interval(low, at - 1), Interval(at, high)];
            (low < at && at <= high).then_some((quantity, parts))
        });
        let Some((quantity, parts)) = divided else {
            return false;
        };
        cases.extend(parts.map(|part| [&case[..], &[(quantity, part)]].concat()));
    }
    false
}

/// Decides each comparison of a term with itself. Adds to `cuts` the lowest value of each range of a quantity in which
/// the condition may have another result.
fn simplified<Q: Copy + PartialEq>(
    expression: &Expression<Q>,
    cuts: &mut Vec<(Q, i128)>,
) -> Expression<Q> {
    use {Expression::*, Operator::*};
    match expression {
        Constant(..) => expression.clone(),
        // The quantity may be a condition of its own.
        Quantity(quantity) => {
            cuts.push((*quantity, 1));
            expression.clone()
        }
        Not(operand) => Not(Box::new(simplified(operand, cuts))),
        Binary(operator, operands) => match (operator, &**operands) {
            (Equal | AtMost | AtLeast | NotEqual | Less | Greater, [left, right])
                if left == right =>
            {
                Constant(operator.apply(0, 0), Unit::Condition)
            }
            (
                _,
                [Quantity(quantity), Constant(value, _)] | [Constant(value, _), Quantity(quantity)],
            ) => {
                let value = i128::from(*value);
                cuts.extend([(*quantity, value), (*quantity, value + 1)]);
                expression.clone()
            }
            _ => {
                let operands = operands.each_ref().map(|operand| simplified(operand, cuts));
                Binary(*operator, Box::new(operands))
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_has_the_extremes_of_the_operators_of_rules() {
        let ranges = || (-3..=3_i64).flat_map(|low| (low..=3).map(move |high| (low, high)));
        let wide = |(low, high): (i64, i64)| Interval(low.into(), high.into());
        for operator in Operator::ALL {
            let pairs = ranges().flat_map(|left| ranges().map(move |right| (left, right)));
            for (left, right) in pairs {
                let (left_low, left_high) = left;
                let (right_low, right_high) = right;
                let is_valid = match operator {
                    Operator::And | Operator::Or => {
                        left_low.min(right_low) >= 0 && left_high.max(right_high) <= 1
                    }
                    Operator::Divide => right_low == right_high && right_low != 0,
                    _ => true,
                };
                if !is_valid {
                    continue;
                }

                let values = (left_low..=left_high)
                    .flat_map(|a| (right_low..=right_high).map(move |b| operator.apply(a, b)));
                assert_eq!(
                    wide(left).combine(operator, wide(right)),
                    wide((values.clone().min().unwrap(), values.max().unwrap())),
                    "{left:?} {operator} {right:?}"
                );
            }
        }
    }
}
