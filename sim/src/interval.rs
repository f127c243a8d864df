//! Evaluates expressions on ranges of values. A condition is then true, false or unknown.

use crate::protocol::expression::{Expression, Operator};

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

    /// Returns the range with only this value.
    pub fn exactly(value: impl Into<i128>) -> Interval {
        let value = value.into();
        Interval(value, value)
    }

    /// Returns a range that contains every value of the expression.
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

    fn negated(self) -> Interval {
        Interval(1 - self.1, 1 - self.0)
    }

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
            And | Min => i128::min,
            Or | Max => i128::max,
            Add => i128::saturating_add,
            Subtract => i128::saturating_sub,
            Multiply => i128::saturating_mul,
            // The parser accepts only a constant other than 0 as a divisor.
            Divide => i128::saturating_div,
        };
        if self.0 == self.1 && other.0 == other.1 {
            return Interval::exactly(apply(self.0, other.0));
        }
        let mut corners = [self.0, self.1].map(|it| [apply(it, other.0), apply(it, other.1)]);
        corners.as_flattened_mut().sort_unstable();
        Interval(corners[0][0], corners[1][1])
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
            for (left, right) in pairs.filter(|(left, right)| match operator {
                Operator::And | Operator::Or => {
                    left.0.min(right.0) >= 0 && left.1.max(right.1) <= 1
                }
                Operator::Divide => right.0 == right.1 && right.0 != 0,
                _ => true,
            }) {
                let values = (left.0..=left.1)
                    .flat_map(|a| (right.0..=right.1).map(move |b| operator.apply(a, b)));
                assert_eq!(
                    wide(left).combine(operator, wide(right)),
                    wide((values.clone().min().unwrap(), values.max().unwrap())),
                    "{left:?} {operator} {right:?}"
                );
            }
        }
    }
}
