//! The cells of a sweep that an expectation applies to.
//!
//! A cell is one combination of the values of the varied keys (the axes).

use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::str::FromStr;

use super::axis::Axis;
use super::quantity::Quantity;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Cells {
    /// The cells in which the cluster is the same as in the file.
    AsWritten,
    Every,
    /// The cells that meet all of these conditions.
    Where(Vec<Condition>),
}

/// `KEY OPERATOR VALUE`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Condition {
    pub key: String,
    /// The results of comparing a cell's value with `value` that meet the condition. `None` stands
    /// for values that cannot be compared.
    operator: &'static [Option<Ordering>],
    /// `VALUE` as written.
    text: String,
    value: Quantity,
}

/// Why a text is not a [`Condition`]. The message continues a sentence that ends in `is "TEXT", `.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConditionError {
    #[error("which is not a condition")]
    Syntax,
    #[error("but texts can only be compared with = and !=")]
    OrderedText,
}

impl Condition {
    /// Whether a cell meets it, given each axis with the index of its value. False if the key is not varied.
    pub fn is_met(&self, point: &[(&Axis, usize)]) -> bool {
        let Some((axis, index)) = point.iter().find(|(axis, _)| axis.key() == self.key) else {
            return false;
        };
        let cell_value = &axis.values()[*index];
        let order = if cell_value.text() == self.text {
            Some(Equal)
        } else {
            cell_value.quantity.compare(self.value)
        };
        self.operator.contains(&order)
    }
}

impl FromStr for Condition {
    type Err = ConditionError;

    fn from_str(text: &str) -> Result<Self, ConditionError> {
        let [key, symbol, text] = text.split_whitespace().collect::<Vec<_>>()[..] else {
            return Err(ConditionError::Syntax);
        };
        let operator: &[Option<Ordering>] = match symbol {
            "<" => &[Some(Less)],
            "<=" => &[Some(Less), Some(Equal)],
            "=" => &[Some(Equal)],
            "!=" => &[Some(Less), Some(Greater), None],
            ">=" => &[Some(Greater), Some(Equal)],
            ">" => &[Some(Greater)],
            _ => return Err(ConditionError::Syntax),
        };
        let value = Quantity::of(key, text);
        if value == Quantity::Text && symbol.starts_with(['<', '>']) {
            return Err(ConditionError::OrderedText);
        }
        Ok(Condition {
            key: key.to_owned(),
            operator,
            text: text.to_owned(),
            value,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn met(condition: &str, axis: &str) -> Vec<bool> {
        let (condition, axis): (Condition, Axis) =
            (condition.parse().unwrap(), axis.parse().unwrap());
        (0..axis.values().len())
            .map(|index| condition.is_met(&[(&axis, index)]))
            .collect()
    }

    #[test]
    fn conditions_choose_values() {
        assert_eq!(met("a.b <= 2ms", "a.b=1ms,2ms,3ms"), [true, true, false]);
        assert_eq!(met("a.b < 2ms", "a.b=1ms,2ms,3ms"), [true, false, false]);
        assert_eq!(met("a.b > 2ms", "a.b=1ms,2ms,3ms"), [false, false, true]);
        assert_eq!(met("a.b >= 2000us", "a.b=1ms,2ms,3ms"), [false, true, true]);
        assert_eq!(met("a.b = all", "a.b=1,all"), [false, true]);
        assert_eq!(met("a.b != all", "a.b=1,all"), [true, false]);
        assert_eq!(met("a.b = 1", "a.b=1,all"), [true, false]);
        assert_eq!(
            met("a.c != 1", "a.b=1,2"),
            [false, false],
            "a key that is not varied"
        );
    }

    #[test]
    fn malformed_conditions_are_refused() {
        for text in ["", "a", "a <", "a < 1 2", "a ~ 1", "a < b", "a<1"] {
            assert!(text.parse::<Condition>().is_err(), "{text}");
        }
    }
}
