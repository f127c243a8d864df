//! Finds the parts of the user's formula that a model is too small to test.
//!
//! With three records, `min(end_offset - lro - 1, 1000)` always equals its first operand. So the search has only
//! tested a simpler formula. A part is *never tested* if such a simplification is right for all inputs in the
//! searches, but wrong for other possible inputs. `max(end_offset - lro - 1, 0)` is tested, because its
//! simplification is right for all of them.
//!
//! A search that excuses a wrong lag counts only where the formula is never further off than the recommended one.

use isrlab_protocol::expression::{Expression, Operator};
use isrlab_protocol::formula::{LagInput, LagInputs, OwnFormula, ReaderKind};
use itertools::{Itertools, iproduct};

use super::RecordedFormula;

/// A formula, or an expression within it.
type Part = Expression<LagInput>;

/// The distances between two offsets that are tried, in records. No real log is longer than the last.
const DISTANCES: [i64; 10] = [
    0,
    1,
    2,
    3,
    10,
    1_000,
    10_i64.pow(6),
    10_i64.pow(9),
    10_i64.pow(12),
    10_i64.pow(15),
];

/// What a search demands of the value of a lag.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Demand {
    /// The lag must equal the backlog, if its inputs are current.
    Exact,
    /// The formula has failed, or the user asks only for other properties. Each lag then tests it.
    Other,
    /// The lag was wrong, and a known violation excuses that. The excuse must not hide a wrong part. So the search
    /// tests the formula only if that is never further off than the recommended one.
    NoWorse,
}

/// The inputs from which the searches have computed a lag.
#[derive(Default)]
struct Inputs {
    all: Vec<LagInputs>,
    /// The inputs for which a search has met its [`Demand`].
    tested: Vec<LagInputs>,
}

/// Names each part of `formula` that none of its complete `searches` has tested.
pub(super) fn untested(
    formula: &OwnFormula,
    reader: ReaderKind,
    searches: &[(Demand, &RecordedFormula)],
) -> Vec<String> {
    let expression = &formula.expression;
    if expression
        .parts()
        .all(|part| nonlinear_operands(part).is_none())
    {
        return Vec::new();
    }

    let possible = possible_inputs(reader);
    let mut inputs = Inputs::default();
    let mut names = Vec::new();
    for &(demand, recorded) in searches {
        add_inputs(recorded, demand, &mut inputs);

        let describe = |part| {
            // A counterexample can show any of the inputs, so a plain "always" must be true of all.
            let always = false_simplification(part, &inputs.all, &possible).or_else(|| {
                let simpler = false_simplification(part, &inputs.tested, &possible)?;
                Some(format!("{simpler}, except where a wrong lag is excused"))
            })?;
            Some(format!(
                "\"{}\" in {} (always {always})",
                text(part),
                formula.name
            ))
        };
        names = expression.parts().filter_map(describe).unique().collect();
        if names.is_empty() && is_right_only_if_small(expression, &inputs.tested, &possible) {
            names.push(format!(
                "large inputs of {} (it differs from the recommended formula there)",
                formula.name
            ));
        }

        // More inputs are only needed while some part is untested.
        if names.is_empty() && !inputs.tested.is_empty() {
            break;
        }
    }
    names
}

/// Returns the operands of a `min`, `max` or division. The other operators treat small and large inputs alike.
fn nonlinear_operands(part: &Part) -> Option<&[Part; 2]> {
    match part {
        Part::Binary(Operator::Min | Operator::Max | Operator::Divide, operands) => Some(operands),
        _ => None,
    }
}

/// Returns the constant or operand that equals `part` for all `searched` inputs, but not for all `possible` ones.
fn false_simplification(
    part: &Part,
    searched: &[LagInputs],
    possible: &[LagInputs],
) -> Option<String> {
    let [left, right] = nonlinear_operands(part)?;
    let constant = Part::Constant(value(part, searched.first()?), part.unit()?);

    let is_false = |simpler: &&Part| {
        let agrees = |inputs| value(part, inputs) == value(simpler, inputs);
        searched.iter().all(agrees) && !possible.iter().all(agrees)
    };
    [&constant, left, right]
        .into_iter()
        .find(is_false)
        .map(text)
}

/// Whether a formula has the recommended value for all `searched` inputs, but not for all `possible` ones. Rounding
/// can cause that, as in `(lag * 9 + 9) / 10`.
fn is_right_only_if_small(formula: &Part, searched: &[LagInputs], possible: &[LagInputs]) -> bool {
    let agrees = |inputs: &LagInputs| {
        // The recommended formula is wrong while the log starts after the group's offset, so it is no measure there.
        let has_deleted = inputs.log_start_offset > inputs.start_offset;
        has_deleted
            || recommended(inputs).is_none_or(|lag| lag < 0 || lag == value(formula, inputs))
    };
    !searched.is_empty() && searched.iter().all(agrees) && !possible.iter().all(agrees)
}

/// Evaluates the recommended formula; `None` if one of its inputs is unknown.
fn recommended(inputs: &LagInputs) -> Option<i64> {
    // Only a mirror's inputs have a last replicated offset (LRO). The others are those of a share group.
    match inputs.lro {
        Some(lro) => Some(inputs.end_offset? - lro - 1),
        None => Some(inputs.end_offset? - inputs.start_offset? - inputs.delivery_complete_count?),
    }
}

/// Evaluates a part. `inputs` must have every value that it reads.
fn value(part: &Part, inputs: &LagInputs) -> i64 {
    part.evaluate(&|input| inputs.get(input).expect("a lag was computed from it"))
}

/// Adds the inputs from which one search has computed a lag.
fn add_inputs(recorded: &RecordedFormula, demand: Demand, inputs: &mut Inputs) {
    let lags = recorded.lags();
    inputs.all.extend(lags.iter().map(|lag| lag.inputs));

    let is_worse = lags.iter().any(|lag| {
        let own = value(&recorded.formula.expression, &lag.inputs);
        let compared = lag.backlog.zip(recommended(&lag.inputs));
        compared.is_some_and(|(backlog, recommended)| {
            own.abs_diff(backlog) > recommended.abs_diff(backlog)
        })
    });
    if !(demand == Demand::NoWorse && is_worse) {
        let tested = lags
            .iter()
            .filter(|lag| lag.backlog.is_some() || demand == Demand::Other);
        inputs.tested.extend(tested.map(|lag| lag.inputs));
    }
}

/// Returns consistent inputs, with each combination of [`DISTANCES`] between their offsets.
fn possible_inputs(reader: ReaderKind) -> Vec<LagInputs> {
    let mut possible = Vec::new();
    match reader {
        ReaderKind::Mirror => {
            for (lro, backlog) in iproduct!(DISTANCES, DISTANCES) {
                possible.push(LagInputs {
                    end_offset: Some(lro + 1 + backlog),
                    lro: Some(lro),
                    ..LagInputs::default()
                });
            }
        }
        ReaderKind::ShareGroup => {
            for (start, count, backlog) in iproduct!(DISTANCES, DISTANCES, DISTANCES) {
                let end = start + count + backlog;

                // The log can start anywhere up to its end, also after the group's start offset.
                let log_starts = iproduct!([0, start, start + count, end], DISTANCES)
                    .flat_map(|(offset, distance)| [offset - distance, offset + distance])
                    .filter(|offset| (0..=end).contains(offset));
                possible.extend(log_starts.unique().map(|log_start| LagInputs {
                    end_offset: Some(end),
                    lro: None,
                    start_offset: Some(start),
                    delivery_complete_count: Some(count),
                    log_start_offset: Some(log_start),
                }));
            }
        }
    }
    possible
}

/// Writes a part in the syntax of formulas. Parameters appear as their values.
fn text(part: &Part) -> String {
    let operand_text = |operand, lowest_precedence| {
        if precedence(operand) < lowest_precedence {
            format!("({})", text(operand))
        } else {
            text(operand)
        }
    };

    match part {
        Part::Constant(value, _) => value.to_string(),
        Part::Quantity(input) => input.to_string(),
        Part::Not(operand) => format!("!({})", text(operand)),
        Part::Binary(function @ (Operator::Min | Operator::Max), operands) => {
            format!("{function}({})", operands.iter().map(text).join(", "))
        }
        Part::Binary(operator, operands) => {
            let left = operand_text(&operands[0], precedence(part));
            // On the right, equal precedence needs brackets too, as in `a - (b - c)`.
            let right = operand_text(&operands[1], precedence(part) + 1);
            format!("{left} {operator} {right}")
        }
    }
}

/// A part with a higher precedence binds more tightly.
fn precedence(part: &Part) -> u8 {
    match part {
        Part::Binary(Operator::Add | Operator::Subtract, _) => 0,
        Part::Binary(Operator::Multiply | Operator::Divide, _) => 1,
        _ => 2,
    }
}
