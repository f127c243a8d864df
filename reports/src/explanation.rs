//! Puts the result of an experiment into sentences: the changes with which a failed check holds.
//!
//! The sentences state facts, and give no advice on settings. For example:
//!
//! ```text
//! It holds with broker.session.timeout.ms = 9 s (the default). You set 45 s in server.properties:1.
//! ```

use isrlab_runner::{Change, Check, Explanation, Remedy};
use isrlab_scenarios::SettingValue;
use itertools::Itertools;

use crate::human::{self, counted, listed};

/// More settings than this are counted, not named.
const NAMED_MAX: usize = 3;
/// Kafka uses such a number of milliseconds for "no limit", so it is not shown as a duration.
const DURATION_MS_MAX: u64 = i32::MAX as u64 - 1;

/// Returns a paragraph for each change that helps, or one that says that none does. It is empty without an experiment.
pub(crate) fn paragraphs(check: &Check) -> Vec<String> {
    let Some(explanation) = &check.explanation else {
        return Vec::new();
    };

    let mut paragraphs = Vec::from_iter(explanation.holds_with.iter().map(remedy));
    if paragraphs.is_empty() {
        paragraphs.extend(without_remedy(explanation));
    }
    if explanation.has_left_out {
        paragraphs.push(
            "Some changes were not tried, because the repetitions reached their limit or were interrupted."
                .to_owned(),
        );
    }
    paragraphs
}

fn remedy(remedy: &Remedy) -> String {
    let scope = match remedy.unconfirmed_by {
        Some(_) => format!("With seed {}, it", remedy.seeds[0]),
        None => "It".to_owned(),
    };
    let mut text = format!("{scope} holds {}", condition(&remedy.change));

    if let Some(seed) = remedy.unconfirmed_by {
        text += &format!(" That change does not help with seed {seed}.");
    } else if remedy.seeds.len() > 1 {
        let seeds = listed(remedy.seeds.iter().sorted());
        text += &format!(" Seeds {seeds} were repeated.");
    }
    if let Some(bug) = &remedy.needs_allowed_bug {
        text += &format!(" It also needs the fix of {bug}, which you allow.");
    }
    if !remedy.breaks.is_empty() {
        let names = listed(remedy.breaks.iter().map(|name| format!("\"{name}\"")));
        let verb = if remedy.breaks.len() == 1 {
            "fails"
        } else {
            "fail"
        };
        text += &format!(" But with that change, {names} {verb}.");
    }
    text
}

/// Completes the sentence "It holds". For a setting, a second sentence says where the user set it.
fn condition(change: &Change) -> String {
    match change {
        Change::Setting { key, from, to } => {
            let earlier = match to {
                Some(to) => {
                    let place = to.place.as_ref();
                    let origin =
                        place.map_or("the default".to_owned(), |place| format!("from {place}"));
                    format!("with {key} = {} ({origin})", value(key, to))
                }
                None => format!("without your value of {key}"),
            };
            let place = from.place.as_deref().unwrap_or_default();
            let preposition = if place.starts_with("--") {
                "with"
            } else {
                "in"
            };
            format!(
                "{earlier}. You set {} {preposition} {place}.",
                value(key, from)
            )
        }
        Change::WithoutRule(name) => format!("without the rule {name}."),
        Change::WithoutDefect(name) => format!("without the defect {name}."),
        Change::AllFixes => {
            "with the fixes of all known bugs of this Kafka version together.".to_owned()
        }
        Change::Fix { bug, page } => format!("with the fix of the Kafka bug {bug} ({page})."),
    }
}

/// Shows milliseconds in seconds, without rounding them.
fn value(key: &str, value: &SettingValue) -> String {
    let millis = value.text.parse::<u64>().ok();
    match millis.filter(|_| key.ends_with(".ms")) {
        Some(millis @ ..1_000) => format!("{millis} ms"),
        Some(millis @ ..=DURATION_MS_MAX) => {
            format!("{} s", human::trimmed(millis as f64 / 1e3, 3))
        }
        _ => value.text.clone(),
    }
}

/// Lists the changes that were tried in vain; `None` if there was nothing to try.
fn without_remedy(explanation: &Explanation) -> Option<String> {
    let mut keys = Vec::new();
    let mut others = Vec::new();
    for change in &explanation.fails_with {
        match change {
            Change::Setting { key, .. } => keys.push(key),
            Change::WithoutRule(name) => others.push(format!("removing the rule {name}")),
            Change::WithoutDefect(name) => others.push(format!("removing the defect {name}")),
            Change::AllFixes => others.push("fixing Kafka's known bugs".to_owned()),
            Change::Fix { .. } => {}
        }
    }

    keys.dedup();
    let mut tried = if keys.len() <= NAMED_MAX {
        Vec::from_iter(keys.iter().map(|key| format!("resetting {key}")))
    } else {
        vec![format!(
            "resetting each of {}",
            counted(keys.len(), "setting")
        )]
    };
    tried.extend(others);

    let result = if explanation.has_left_out {
        "No change has helped so far"
    } else {
        "No single change helps"
    };
    (!tried.is_empty()).then(|| format!("{result}. Tried: {}.", tried.join(", ")))
}
