//! Renders a model checker's counterexample step by step, as text or as a sequence diagram.

use std::cmp::Ordering;

use itertools::Itertools;
use maud::{Markup, Render, html};
use serde::Deserialize;
use serde_json::Value;

use super::Block;
use super::text::wrap;
use crate::human::counted;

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

/// A counterexample in the JSON form that the models write, plus an anchor and a title for HTML.
#[derive(Clone, Debug, Deserialize)]
pub struct Counterexample {
    #[serde(default)]
    pub(super) id: String,
    #[serde(default)]
    pub(super) title: String,
    /// The detail in the terminal.
    #[serde(skip)]
    pub(super) detail: Detail,
    #[serde(default)]
    pub(super) model: String,
    pub(super) violated: ViolatedProperty,
    /// Whether it only shows the worst case of a property that holds.
    #[serde(default)]
    pub(super) holds: bool,
    /// The columns of the sequence diagram. Empty if the model has none.
    pub(super) participants: Vec<String>,
    /// The first step is the initial state.
    pub(super) steps: Vec<Step>,
    pub(super) conclusion: Vec<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct ViolatedProperty {
    #[serde(default)]
    name: String,
    statement: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Step {
    number: u64,
    action: String,
    message: Option<Message>,
    changed: Vec<Change>,
    state: Vec<Variable>,
}

#[derive(Clone, Debug, Deserialize)]
struct Message {
    from: String,
    to: String,
    text: String,
}

#[derive(Clone, Debug, Deserialize)]
struct Change {
    name: String,
    before: Value,
    after: Value,
}

#[derive(Clone, Debug, Deserialize)]
struct Variable {
    name: String,
    value: Value,
}

impl Counterexample {
    /// Renders a heading, the steps and the conclusion as text.
    pub fn text(&self, detail: Detail) -> String {
        let ViolatedProperty { name, statement } = &self.violated;
        let length = counted(self.steps.len().saturating_sub(1), "step");
        let (heading, verdict) = match self.holds {
            true => (
                format!("{name} holds; its worst case has {length}"),
                "holds",
            ),
            false => (format!("{name} violated after {length}"), "violated"),
        };
        let mut text = wrap(&format!("{heading} ({})", self.model), 0, 2);
        for step in self.steps.iter().filter(|_| detail != Detail::Conclusion) {
            text += &wrap(&format!("{:>2}. {}", step.number, step.action), 2, 6);
            text.extend(
                step.variables(detail)
                    .iter()
                    .map(|line| format!("        {line}\n")),
            );
        }
        text += &wrap(&format!("{verdict}: {statement}"), 2, 4);
        text.extend(self.conclusion.iter().map(|sentence| wrap(sentence, 2, 4)));
        text
    }
}

impl Step {
    /// Returns a line for each variable that `detail` asks for.
    fn variables(&self, detail: Detail) -> Vec<String> {
        let change = |change: &Change| match appended(change) {
            Some(elements) => format!("{}: + {elements}", change.name),
            None => format!(
                "{}: {} → {}",
                change.name,
                unquoted(&change.before),
                unquoted(&change.after)
            ),
        };
        let variable = |Variable { name, value }: &Variable| {
            let change = self.changed.iter().find(|change| change.name == *name);
            let was = change.map(|change| format!("   (was {})", unquoted(&change.before)));
            format!("{name} = {}{}", unquoted(value), was.unwrap_or_default())
        };
        match detail {
            Detail::Conclusion | Detail::Story => Vec::new(),
            Detail::Changes => self.changed.iter().map(change).collect(),
            Detail::States => self.state.iter().map(variable).collect(),
        }
    }
}

impl Render for Counterexample {
    fn render(&self) -> Markup {
        let columns = self.participants.len().max(1);
        html! { details.trace id=(self.id) {
            summary { (self.title) }
            p { @if self.holds { "Holds: " } @else { "Violated: " } (self.violated.statement) }
            @for sentence in &self.conclusion { p { (sentence) } }
            div.scroll role="region" aria-label="Steps of the counterexample" tabindex="0" {
                table.sequence {
                    colgroup { col.number; @for _ in 0..columns { col; } col.changes; }
                    thead { tr {
                        th scope="col" { "step" }
                        @for name in &self.participants { th scope="col" { (name) } }
                        @if self.participants.is_empty() { th scope="col" { "action" } }
                        th scope="col" { "changes" }
                    } }
                    tbody { @for step in &self.steps {
                        tr class=[(step.number + 1 == self.steps.len() as u64).then_some("last")] {
                            td.num { (step.number) }
                            (self.action_cells(step, columns))
                            td.changes {
                                @if step.changed.is_empty() && step.number > 0 { span.hint { "nothing" } }
                                @for change in &step.changed { div { code { (change.name) } " " (difference(change)) } }
                            }
                        }
                    } }
                }
            }
            @if let Some(last) = self.steps.last() {
                @let state = last.state.iter().map(|variable| (&variable.name, unquoted(&variable.value)));
                (Block::collapsed("Final state", [Block::definitions(state)]))
            }
        } }
    }
}

impl Counterexample {
    /// Renders a step's action. A message spans from its sender's column to its receiver's.
    fn action_cells(&self, step: &Step, columns: usize) -> Markup {
        let column = |name: &str| {
            self.participants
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
}

/// Returns the new elements of a list that only grew.
fn appended(change: &Change) -> Option<String> {
    let added = change
        .after
        .as_array()?
        .strip_prefix(change.before.as_array()?.as_slice())?;
    Some(added.iter().map(unquoted).join(", "))
}

fn difference(change: &Change) -> Markup {
    match appended(change) {
        Some(added) => html! { ins { "+ " (added) } },
        None => {
            html! { del { (unquoted(&change.before)) } " → " ins { (unquoted(&change.after)) } }
        }
    }
}

/// Formats a JSON value without the quotes around strings.
pub fn unquoted(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => format!("[{}]", values.iter().map(unquoted).join(", ")),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_message_spans_from_its_sender_to_its_receiver() {
        let counterexample: Counterexample = serde_json::from_value(json!({
            "violated": { "statement": "all is well" },
            "participants": ["a", "<b>", "c"],
            "steps": [
                { "number": 0, "action": "start", "message": null, "changed": [], "state": [] },
                {
                    "number": 1, "action": "c sends", "message": { "from": "c", "to": "<b>", "text": "x" },
                    "changed": [{ "name": "log", "before": ["p", [1]], "after": ["p", [1], 2] }], "state": []
                },
            ],
            "conclusion": [],
        }))
        .unwrap();
        let text = counterexample.render().into_string();
        assert!(text.contains("<th scope=\"col\">&lt;b&gt;</th>"), "{text}");
        assert!(
            text.contains("<td class=\"lane\"></td><td class=\"message left\" colspan=\"2\""),
            "{text}"
        );
        assert!(text.contains("<ins>+ 2</ins>"), "{text}");
    }
}
