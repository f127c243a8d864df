//! The table of evaluations. A property holds only if a check has recorded that here.
//!
//! A property has a *premise*, under which it tests anything, and a *statement*, which must then be true.
//! One run checks a property many times, and the table keeps the worst result.

use std::collections::BTreeMap;

use serde::Serialize;

use super::Cause;
use isrlab_protocol::properties::{Property, PropertySet};

/// The result of one check of a property. A check whose premise is false needs no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evaluation {
    /// The premise and the statement were true.
    Held,
    /// The premise was true, and the statement was false.
    Violated(Cause),
    /// The statement was false, but Kafka does not promise it in this situation. The reason
    /// is a clause for reports, such as "not promised after a failed write".
    NotPromised(&'static str),
    /// The premise was false for the whole run, for this reason.
    NotTested(&'static str),
}

impl From<bool> for Evaluation {
    /// Converts the value of a statement whose premise is true. A violation has no known cause.
    fn from(holds: bool) -> Self {
        if holds {
            Evaluation::Held
        } else {
            Evaluation::Violated(Cause::Unknown)
        }
    }
}

/// The worst evaluation of each property in one run. `Violated` is the worst, and `Held` the best.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evaluations {
    /// The properties that held at least once.
    held: PropertySet,
    /// The first violation of a property, or else the first reason why it did not hold.
    not_held: BTreeMap<Property, Evaluation>,
}

impl Evaluations {
    /// Adds the result of a check. Returns whether the table changed.
    #[inline(always)]
    pub fn record(&mut self, property: Property, evaluation: Evaluation) -> bool {
        use Evaluation::*;
        if evaluation == Held {
            return self.held.insert(property);
        }

        let previous = self.not_held.get(&property);
        let is_worse = matches!(
            (previous, evaluation),
            (None, _) | (Some(NotPromised(_) | NotTested(_)), Violated(_))
        );
        if is_worse {
            self.not_held.insert(property, evaluation);
        }
        is_worse
    }

    /// Returns `None` if the property was never evaluated. The cause of a violation is only the first guess;
    /// [`Findings::violations`](crate::history::Findings::violations) has the confirmed ones.
    pub fn get(&self, property: Property) -> Option<Evaluation> {
        let held = self.held.contains(property).then_some(Evaluation::Held);
        self.not_held.get(&property).copied().or(held)
    }

    /// Returns the properties that held at least once, whatever their other results.
    #[inline(always)]
    pub fn ever_held(&self) -> PropertySet {
        self.held
    }

    /// Removes all results of a property.
    pub(crate) fn forget(&mut self, property: Property) {
        self.held.remove(property);
        self.not_held.remove(&property);
    }
}

#[cfg(test)]
mod tests {
    use super::Evaluation::*;
    use super::*;

    #[test]
    fn the_worst_result_counts_in_any_order() {
        let result = |evaluations: &[Evaluation]| {
            let mut table = Evaluations::default();
            table.record(Property::G1, Held);
            for &evaluation in evaluations {
                table.record(Property::Recovers, evaluation);
            }
            table.get(Property::Recovers)
        };
        let excused = NotPromised("first");
        let violated = Violated(Cause::Unknown);
        assert_eq!(result(&[]), None);
        assert_eq!(result(&[Held]), Some(Held));
        assert_eq!(
            result(&[Held, excused, NotPromised("second"), Held]),
            Some(excused)
        );
        assert_eq!(result(&[excused, violated, excused, Held]), Some(violated));
    }
}
