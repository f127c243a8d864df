//! Measures how close a condition came to the opposite result.
//!
//! For example, `recovery_ms <= 10s` with a value of 8 s has a *margin* of 20 % of its limit.
//! A condition with `&&` or `||` has the margins of the comparisons that decide its result.

use isrlab_protocol::expression::{Expression, Operator, Quantity};
use isrlab_sim::interval::{INFINITY, Interval};
use serde::{Deserialize, Serialize};

const PARTS_PER_BILLION: f64 = 1e9;

/// The distance of a value from a limit that it kept or exceeded. A smaller margin is closer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Margin {
    /// The distance in billionths of the limit, so that limits with different units can be compared.
    pub distance_ppb: u64,
    /// The distance in the expression's smallest unit. It orders the margins of one limit exactly, even if that is 0.
    pub distance: u64,
}

/// Returns the margins of the comparisons that decide a condition, the smallest first.
/// `read` returns the possible values of a quantity.
pub(super) fn margins<Q: Quantity>(
    condition: &Expression<Q>,
    read: &impl Fn(Q) -> Interval,
) -> Vec<Margin> {
    use Operator::*;
    match condition {
        Expression::Not(operand) => margins(operand, read),
        Expression::Binary(operator @ (And | Or), operands) => {
            let truth = Interval::of(condition, read);
            let deciding = operands
                .iter()
                .filter(|operand| Interval::of(operand, read) == truth);
            let deciding = deciding.map(|operand| margins(operand, read));

            // A true `&&` or a false `||` changes as soon as one operand does, so every margin counts.
            // Otherwise one operand is enough to keep the result, and the safest one counts.
            let needs_both = (*operator == And) == (truth == Interval::TRUE);
            if needs_both {
                let mut all: Vec<_> = deciding.flatten().collect();
                all.sort();
                all
            } else {
                deciding.max().unwrap_or_default()
            }
        }
        // Equal values have no distance.
        Expression::Binary(Equal, _) if Interval::of(condition, read) == Interval::TRUE => {
            Vec::new()
        }
        Expression::Binary(Less | AtMost | Greater | AtLeast | Equal, operands) => {
            let [left, right] = &**operands;
            // The limit may be on either side.
            margin(left, right, read)
                .or_else(|| margin(right, left, read))
                .into_iter()
                .collect::<Vec<_>>()
        }
        _ => Vec::new(),
    }
}

/// Returns the margin of one comparison. Of a range of possible values, the highest counts.
///
/// Returns `None` if `measured` is a constant or infinite, and for 0 at a limit of 0, which means "never".
fn margin<Q: Quantity>(
    measured: &Expression<Q>,
    limit: &Expression<Q>,
    read: &impl Fn(Q) -> Interval,
) -> Option<Margin> {
    measured.quantities().next()?;
    let Interval(_, value) = Interval::of(measured, read);
    let Interval(_, limit) = Interval::of(limit, read);
    if value == INFINITY || (value == 0 && limit == 0) {
        return None;
    }

    let distance = u64::try_from(value.abs_diff(limit)).unwrap_or(u64::MAX);
    let value = value as f64;
    let limit = limit as f64;
    // The divisor is at least 1, because the limit may be 0.
    let relative_distance = (value - limit).abs() / limit.abs().max(1.0);
    Some(Margin {
        distance_ppb: (relative_distance * PARTS_PER_BILLION) as u64,
        distance,
    })
}

#[cfg(test)]
mod tests {
    use isrlab_protocol::expression::Unit;

    use super::*;
    use crate::expect::metrics::RunQuantity;

    #[test]
    fn one_safe_operand_is_enough_for_or_but_not_for_and() {
        // The value is 8, and the limits are 10 and 100.
        let at_most = |limit| {
            let value = Expression::Quantity(RunQuantity::Fault(0));
            let operands = [value, Expression::Constant(limit, Unit::Count)];
            Expression::Binary(Operator::AtMost, Box::new(operands))
        };
        for (operator, expected) in [(Operator::And, vec![2, 92]), (Operator::Or, vec![92])] {
            let condition = Expression::Binary(operator, Box::new([at_most(100), at_most(10)]));
            let margins = margins(&condition, &|_| Interval(8, 8));
            let distances: Vec<_> = margins.iter().map(|margin| margin.distance).collect();
            assert_eq!(distances, expected);
        }
    }
}
