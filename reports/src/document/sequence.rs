//! A counterexample, step by step: who sends what to whom, and what it changes.

use super::{Block, Detail, html, human};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;

/// As a model writes it, with an id and a title for the page.
#[derive(Clone, Debug, Deserialize)]
pub struct Counterexample {
    #[serde(default)]
    pub id: String,
    #[serde(default)]
    pub title: String,
    #[serde(default)]
    pub(super) model: String,
    pub(super) violated: Violated,
    pub(super) participants: Vec<String>,
    /// The first is the initial state.
    pub(super) steps: Vec<Step>,
    pub(super) conclusion: Vec<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Violated {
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
    /// Returns a heading, the steps in that detail, and the conclusion.
    pub fn text(&self, detail: Detail) -> String {
        let length = human::plural(self.steps.len().saturating_sub(1) as f64, "step", "steps");
        let mut lines = vec![format!("{} violated after {length} ({})", self.violated.name, self.model)];
        for step in self.steps.iter().filter(|_| detail != Detail::Conclusion) {
            lines.push(format!("  {:>2}. {}", step.number, step.action));
            let changes =
                step.changed.iter().filter(|_| detail == Detail::Changes).map(|change| match added(change) {
                    Some(added) => format!("        {}: + {added}", change.name),
                    None => format!(
                        "        {}: {} → {}",
                        change.name,
                        shown(&change.before),
                        shown(&change.after)
                    ),
                });
            let state = step.state.iter().filter(|_| detail == Detail::States).map(|variable| {
                let change = step.changed.iter().find(|change| change.name == variable.name);
                let was =
                    change.map_or(String::new(), |change| format!("   (was {})", shown(&change.before)));
                format!("        {} = {}{was}", variable.name, shown(&variable.value))
            });
            lines.extend(changes.chain(state));
        }
        lines.push(format!("  violated: {}", self.violated.statement));
        lines.extend(self.conclusion.iter().map(|sentence| format!("  {sentence}")));
        lines.join("\n") + "\n"
    }

    pub fn markup(&self) -> Markup {
        let columns = self.participants.len().max(1);
        let state = |step: &Step| {
            step.state.iter().map(|variable| (variable.name.clone(), shown(&variable.value))).collect()
        };
        html! { details.trace id=(self.id) {
            summary { (self.title) }
            p { "Must hold: " (self.violated.statement) }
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
                            (self.lanes(step, columns))
                            td.changes {
                                @if step.changed.is_empty() && step.number > 0 { span.hint { "nothing" } }
                                @for change in &step.changed { div { code { (change.name) } " " (difference(change)) } }
                            }
                        }
                    } }
                }
            }
            @if let Some(last) = self.steps.last() {
                (html::blocks(&[Block::Fold("The whole state at the end".to_owned(), vec![Block::Facts(state(last))])]))
            }
        } }
    }

    /// A message spans from its sender's column to its receiver's.
    fn lanes(&self, step: &Step, columns: usize) -> Markup {
        let place = |name: &str| self.participants.iter().position(|known| known == name);
        let ends = step
            .message
            .as_ref()
            .and_then(|message| Some((message, place(&message.from)?, place(&message.to)?)));
        let Some((message, from, to)) = ends else {
            return html! { td.note colspan=(columns) { (step.action) } };
        };
        let (class, before, after) = match from.cmp(&to) {
            std::cmp::Ordering::Equal => ("message alone", "", ""),
            std::cmp::Ordering::Less => ("message right", "", " →"),
            std::cmp::Ordering::Greater => ("message left", "← ", ""),
        };
        html! {
            @for _ in 0..from.min(to) { td.lane {} }
            td class=(class) colspan=(from.abs_diff(to) + 1) title=(step.action) {
                span aria-hidden="true" { (before) } (message.text) span aria-hidden="true" { (after) }
                span.unseen { " (" (message.from) " to " (message.to) ")" }
            }
            @for _ in from.max(to) + 1..columns { td.lane {} }
        }
    }
}

/// Returns the new elements of a list that only grew.
fn added(change: &Change) -> Option<String> {
    let added = change.after.as_array()?.strip_prefix(change.before.as_array()?.as_slice())?;
    Some(added.iter().map(shown).collect::<Vec<_>>().join(", "))
}

fn difference(change: &Change) -> Markup {
    match added(change) {
        Some(added) => html! { ins { "+ " (added) } },
        None => html! { del { (shown(&change.before)) } " → " ins { (shown(&change.after)) } },
    }
}

/// A value without quotes.
pub fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => format!("[{}]", values.iter().map(shown).collect::<Vec<_>>().join(", ")),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_message_spans_from_its_sender_to_its_receiver() {
        let found: Counterexample = serde_json::from_value(json!({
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
        let text = found.markup().into_string();
        assert!(text.contains("<th scope=\"col\">&lt;b&gt;</th>"), "{text}");
        assert!(text.contains("<td class=\"lane\"></td><td class=\"message left\" colspan=\"2\""), "{text}");
        assert!(text.contains("<ins>+ 2</ins>"), "{text}");
    }
}
