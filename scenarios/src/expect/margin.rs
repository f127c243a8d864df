//! Measures how close a condition came to the opposite result.

use isrlab_sim::interval::{INFINITY, Interval};
use isrlab_sim::protocol::expression::{Expression, Operator, Quantity, Unit};
use serde::{Deserialize, Serialize};

/// The distance of a value from a limit that it kept or exceeded. A smaller margin is closer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Margin {
    /// In billionths of the limit, so that limits with different units can be compared.
    pub distance_ppb: u64,
    /// The rounded value with its unit, such as `8.606 s`.
    pub value: String,
}

/// Returns the margins of the comparisons that decide a condition, the smallest first.
pub(super) fn margins<Q: Quantity>(
    condition: &Expression<Q>,
    read: &impl Fn(Q) -> Interval,
) -> Vec<Margin> {
    use Operator::*;
    match condition {
        Expression::Not(operand) => margins(operand, read),
        Expression::Binary(operator @ (And | Or), operands) => {
            let truth = Interval::of(condition, read);
            let deciding = operands.iter().filter(|it| Interval::of(it, read) == truth);
            let deciding = deciding.map(|it| margins(it, read));
            let needs_both = (*operator == And) == (truth == Interval::TRUE);
            if needs_both {
                let mut all = Vec::from_iter(deciding.flatten());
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
            Vec::from_iter(margin(left, right, read).or_else(|| margin(right, left, read)))
        }
        _ => Vec::new(),
    }
}

/// Returns `None` if `measured` is a constant or infinite, and for 0 at a limit of 0, which means "never".
fn margin<Q: Quantity>(
    measured: &Expression<Q>,
    limit: &Expression<Q>,
    read: &impl Fn(Q) -> Interval,
) -> Option<Margin> {
    let unit = measured.quantities().next()?.unit();
    let [value, limit] = [measured, limit].map(|it| Interval::of(it, read).1);
    if value == INFINITY || (value, limit) == (0, 0) {
        return None;
    }
    let (value, limit) = (value as f64, limit as f64);
    let rounded = |number: f64| (number * 1e3).round() / 1e3;
    let millis = value * Q::TICK_NS as f64 / 1e6;
    Some(Margin {
        distance_ppb: ((value - limit).abs() / limit.abs().max(1.0) * 1e9) as u64,
        value: match unit {
            Unit::Time if millis.abs() >= 1e3 => format!("{} s", rounded(millis / 1e3)),
            Unit::Time => format!("{} ms", rounded(millis)),
            Unit::Rate => format!("{}/s", rounded(value / 1e6)),
            _ => value.to_string(),
        },
    })
}
