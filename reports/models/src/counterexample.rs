//! Renders a model checker's counterexample step by step, as text or as a sequence diagram.
//!
//! A counterexample is a [`Trace`]: the steps from the initial state to one that violates a property.
//! If the property holds, the trace shows its worst case instead.

use std::cmp::Ordering;

use isrlab_checker::trace::{
    COMMAND_MARK, Step, Trace, Variable, VariableChange, VariableValue, ViolatedProperty,
};
use isrlab_reports::document::{Block, wrap};
use isrlab_reports::human::capitalized;
use itertools::Itertools;
use maud::{Markup, html};

/// The level of detail of a counterexample as text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// No steps.
    Conclusion,
    /// Each step in a sentence.
    #[default]
    Story,
    /// Each step with the variables that it changed.
    Changes,
    /// Each step with all variables.
    States,
}

/// Whether a diagram is open when the page loads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Folding {
    Open,
    Collapsed,
}

/// Renders a heading, the steps and the conclusion as text.
pub fn counterexample_text(trace: &Trace, detail: Detail) -> String {
    let ViolatedProperty { name, statement } = &trace.violated;
    let heading = if trace.holds {
        format!("The worst case of {name}, not a violation")
    } else {
        format!("Counterexample to {name}")
    };
    let mut text = wrap(&format!("{heading} ({})", trace.model), 0, 2);
    // This level of detail goes into files, which have no table of properties.
    if detail == Detail::States {
        text += &wrap(&format!("The property: {statement}."), 2, 4);
    }

    if detail != Detail::Conclusion {
        for step in &trace.steps {
            let action = capitalized(step.action.trim_end_matches('.'));
            text += &wrap(&format!("{:>2}. {action}.", step.number), 2, 6);
            for line in variables(step, detail) {
                text += &format!("        {line}\n");
            }
        }
    }

    for line in &trace.conclusion {
        // A command stays on one line, so that the reader can copy it.
        if line.starts_with(COMMAND_MARK) {
            text += &format!("  {line}\n");
        } else {
            text += &wrap(line, 2, 4);
        }
    }
    text
}

/// Returns a line for each variable that `detail` asks for.
fn variables(step: &Step, detail: Detail) -> Vec<String> {
    let change = |change: &VariableChange| match appended(change) {
        Some(elements) => format!("{}: + {elements}", change.name),
        None => format!(
            "{}: {} → {}",
            change.name,
            value_text(&change.before),
            value_text(&change.after)
        ),
    };
    let variable = |Variable { name, value }: &Variable| {
        let change = step.changed.iter().find(|change| change.name == *name);
        let was = change.map(|change| format!("   (was {})", value_text(&change.before)));
        format!("{name} = {}{}", value_text(value), was.unwrap_or_default())
    };

    match detail {
        Detail::Conclusion | Detail::Story => Vec::new(),
        Detail::Changes => step.changed.iter().map(change).collect(),
        Detail::States => step.state.iter().map(variable).collect(),
    }
}

/// Renders a collapsible sequence diagram with the anchor `trace-INDEX`, to which the table of properties links.
pub(crate) fn diagram(trace: &Trace, index: usize, title: &str, folding: Folding) -> Markup {
    let is_open = folding == Folding::Open;
    html! { details.trace id={ "trace-" (index) } open[is_open] {
        summary { (title) }
        p { @if trace.holds { "Holds: " } @else { "Violated: " } (trace.violated.statement) }
        @for sentence in &trace.conclusion { p { (sentence) } }
        div.scroll role="region" aria-label="Steps of the counterexample" tabindex="0" {
            (step_table(trace))
        }
        @if let Some(last) = trace.steps.last() {
            @let state = last.state.iter().map(|variable| (&variable.name, value_text(&variable.value)));
            (Block::collapsed("Final state", [Block::definitions(state)]))
        }
    } }
}

/// Renders a table with a row for each step, and a column for each participant.
fn step_table(trace: &Trace) -> Markup {
    // Without participants, the actions still need one column.
    let columns = trace.participants.len().max(1);

    html! { table.sequence {
        colgroup { col.number; @for _ in 0..columns { col; } col.changes; }
        thead { tr {
            th scope="col" { "step" }
            @for name in &trace.participants { th scope="col" { (name) } }
            @if trace.participants.is_empty() { th scope="col" { "action" } }
            th scope="col" { "changes" }
        } }
        tbody { @for step in &trace.steps {
            @let is_last = step.number + 1 == trace.steps.len();
            tr class=[is_last.then_some("last")] {
                td.num { (step.number) }
                (action_cells(trace, step, columns))
                td.changes {
                    @if step.changed.is_empty() && step.number > 0 { span.hint { "nothing" } }
                    @for change in &step.changed { div { code { (change.name) } " " (difference(change)) } }
                }
            }
        } }
    } }
}

/// Renders a step's action. A message spans from its sender's column to its receiver's.
fn action_cells(trace: &Trace, step: &Step, columns: usize) -> Markup {
    let column = |name: &str| {
        trace
            .participants
            .iter()
            .position(|participant| participant == name)
    };
    let ends = step
        .message
        .as_ref()
        .and_then(|message| Some((message, column(&message.from)?, column(&message.to)?)));
    let Some((message, from, to)) = ends else {
        return html! { td.note colspan=(columns) { (step.action) } };
    };

    let (class, before, after) = match from.cmp(&to) {
        Ordering::Equal => ("message alone", "", ""),
        Ordering::Less => ("message right", "", " →"),
        Ordering::Greater => ("message left", "← ", ""),
    };
    html! {
        @for _ in 0..from.min(to) { td.lane {} }
        td class=(class) colspan=(from.abs_diff(to) + 1) title=(step.action) {
            span aria-hidden="true" { (before) } (message.text) span aria-hidden="true" { (after) }
            span.visually-hidden { " (" (message.from) " to " (message.to) ")" }
        }
        @for _ in from.max(to) + 1..columns { td.lane {} }
    }
}

/// Returns the new elements of a list that only grew.
fn appended(change: &VariableChange) -> Option<String> {
    let before = elements(&change.before)?;
    let after = elements(&change.after)?;
    let added = after.strip_prefix(before)?;
    Some(added.iter().map(value_text).join(", "))
}

/// Returns the elements of a list or a set; `None` for any other value.
fn elements(value: &VariableValue) -> Option<&[VariableValue]> {
    match value {
        VariableValue::Seq(values) | VariableValue::Set(values) => Some(values.as_slice()),
        _ => None,
    }
}

/// Renders a change as `+ new elements` or as `old → new`.
fn difference(change: &VariableChange) -> Markup {
    match appended(change) {
        Some(added) => html! { ins { "+ " (added) } },
        None => {
            html! { del { (value_text(&change.before)) } " → " ins { (value_text(&change.after)) } }
        }
    }
}

/// Formats a value, with brackets around both lists and sets.
fn value_text(value: &VariableValue) -> String {
    match value {
        VariableValue::Seq(values) | VariableValue::Set(values) => {
            format!("[{}]", values.iter().map(value_text).join(", "))
        }
        other => other.to_string(),
    }
}
