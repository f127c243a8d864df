//! The labelled lines below a check, and those among them that give the result of an experiment.
//!
//! An experiment repeats a failed run with one change. For example:
//!
//! ```text
//! try     broker.session.timeout.ms=9s (the default) instead of 45s (from server.properties:1): the check
//!         held in all 6 seeds that were repeated with that
//! ```

use isrlab_runner::{
    BestAttempt, Check, Explanation, Price, Remedy, RunDifference, SeedSample, Statistic, page_of,
};
use isrlab_scenarios::{SettingValue, Untried};
use isrlab_sim::event::Cause;
use itertools::Itertools;

use crate::group::grouped;
use crate::human::{self, count, counted, listed};
use crate::wording;

/// More settings than this are counted, not named.
const NAMED_MAX: usize = 3;
/// Kafka uses such a number of milliseconds for "no limit", so it is not shown as a duration.
const DURATION_MS_MAX: u64 = i32::MAX as u64 - 1;

/// The word in front of a line below a check. The lines have the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Label {
    /// The statement of an invariant.
    Says,
    /// The measured value, or the place and time of a violation.
    Got,
    /// The runs that have a finding, or that left a check untested.
    When,
    /// The runs that a check has left out.
    Runs,
    /// The cause of a violation, or the reason why a check was not tested.
    Why,
    /// The spans of the wait that gave the value. The number counts the waits of one entry.
    Spans(usize),
    /// Another violation with the same cause.
    Also,
    /// A change that helps.
    Try,
    /// A change that did not help in every run, or that does too much harm.
    Tried,
    /// Experiments that found nothing.
    TriedInVain,
    /// A setting that no experiment has changed.
    Untried,
    /// The command that shows the failure.
    Repeat,
}

impl Label {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Label::Says => "says",
            Label::Got => "got",
            Label::When => "when",
            Label::Runs => "runs",
            Label::Why | Label::Spans(_) => "why",
            Label::Also => "also",
            Label::Try => "try",
            Label::Tried | Label::TriedInVain => "tried",
            Label::Untried => "untried",
            Label::Repeat => "repeat",
        }
    }

    /// Whether the terminal shows the line only with `--verbose`, because the user cannot act on it.
    pub(crate) fn is_detail(self) -> bool {
        matches!(self, Label::TriedInVain | Label::Untried)
    }
}

/// Returns the advice of a check, and a line for each change that helps or one that says that none does.
pub(crate) fn advice(check: &Check) -> Vec<(Label, String)> {
    let mut lines = Vec::new();
    if !check.restarted_by.is_empty() {
        let faults = listed(check.restarted_by.iter().map(|name| format!("\"{name}\"")));
        let noun = if check.restarted_by.len() == 1 {
            "fault"
        } else {
            "faults"
        };
        let text = format!(
            "The {noun} {faults} restarted a mirror, which copies everything since its last flush again."
        );
        lines.push((Label::Why, text));
    }
    if !check.size_limits.is_empty() {
        lines.push((
            Label::Why,
            format!(
                "Records or batches exceeded {}.",
                listed(&check.size_limits)
            ),
        ));
    }
    if !check.advice.is_empty() && !check.is_tested() && check.excuse.is_none() {
        let explanation = check.explanation.as_ref();
        let text = match explanation.and_then(|explanation| explanation.enough_duration_s) {
            Some(seconds) => format!("--duration {seconds}s (or {})", check.advice),
            None => check.advice.clone(),
        };
        lines.push((Label::Try, text));
    }
    let Some(explanation) = &check.explanation else {
        return lines;
    };

    lines.extend(explanation.holds_with.iter().map(remedy));
    if explanation.advice().next().is_some() {
        return lines;
    }

    lines.extend(
        explanation
            .sample
            .iter()
            .map(|sample| (Label::When, failure_rate(sample))),
    );
    lines.extend(
        explanation
            .best_attempt
            .iter()
            .map(|attempt| (Label::Tried, best_attempt(attempt))),
    );
    lines.extend(without_remedy(explanation));
    if explanation.needs_more_failures {
        let text = "other seeds, but too few failed to tell whether a setting is the cause";
        lines.push((Label::TriedInVain, text.to_owned()));
    }
    lines.extend(untried(&explanation.untried).map(|text| (Label::Untried, text)));
    if explanation.has_left_out {
        let text = "the remaining repetitions, because of their limit or an interrupt; so the runs were too few to tell";
        lines.push((Label::Untried, text.to_owned()));
    }
    lines
}

/// Says how many seeds fail, and how the values are spread.
fn failure_rate(sample: &SeedSample) -> String {
    let seeds = human::seeds(sample.first_seed, sample.runs);
    let share = format!(
        "{} of {} seeds",
        count(sample.runs_failed),
        count(sample.runs)
    );
    let added = match sample.runs_added {
        0 => String::new(),
        runs => format!("; isrlab added {} of these seeds", count(runs)),
    };
    let Some(spread) = &sample.spread else {
        return format!("in {share} ({seeds}){added}");
    };

    let median = wording::measured_value(&spread.median);
    let worst = wording::measured_value(&spread.worst);
    let bound = if spread.worst.is_lower_bound {
        "at least "
    } else {
        ""
    };
    format!("in {share} ({seeds}: median {bound}{median}, worst {bound}{worst}){added}")
}

/// Lists the settings that were not tried, with one text for each reason.
fn untried(settings: &[Untried]) -> impl Iterator<Item = String> {
    const RISK: &str = "that could lose, refuse, skip or reorder records";
    const KEPT: &str = "a repetition keeps the duration, the voters, the bugs of Kafka, and the library and version of each client";

    let by_reason = settings.iter().map(|setting| match setting {
        Untried::Unsafe(key) => (("resetting", RISK), key),
        Untried::UnsafeValue(key) => (("another value of", RISK), key),
        Untried::Kept(key) => (("resetting", KEPT), key),
        Untried::Unrelated(key) => (("resetting", "the events name the cause"), key),
        Untried::Needed(key) => (("resetting", "the scenario is invalid then"), key),
    });
    let by_reason = grouped(by_reason).into_iter();
    by_reason.map(|((change, reason), keys)| format!("{change} {}, because {reason}", listed(keys)))
}

/// Describes a change, and the runs in which the check held with it.
fn remedy(remedy: &Remedy) -> (Label, String) {
    let mut text = describe(&remedy.change);
    if let Some(duration_ns) = remedy.longer_duration_ns {
        text += &format!(", with --duration {}s", duration_ns as f64 / 1e9);
    }

    text += &match remedy.seeds[..] {
        [seed] => format!(": the check held when seed {seed} was repeated with that"),
        [_, _] => {
            let seeds = listed(remedy.seeds.iter().sorted());
            format!(": the check held when seeds {seeds} were repeated with that")
        }
        ref all => format!(
            ": the check held in all {} seeds that were repeated with that",
            all.len()
        ),
    };

    if let Some(seed) = remedy.unconfirmed_by {
        text += &format!(", but not with seed {seed}");
    }
    if !remedy.breaks.is_empty() {
        let names = listed(remedy.breaks.iter().map(|name| format!("\"{name}\"")));
        text += &format!(", but the change breaks {names}");
    }
    text += &price(&remedy.price);

    let label = if remedy.is_advice() {
        Label::Try
    } else {
        Label::Tried
    };
    (label, text)
}

/// Describes the change that helped most, with the values before and after it.
fn best_attempt(attempt: &BestAttempt) -> String {
    let bound = if attempt.before.is_lower_bound {
        "at least "
    } else {
        ""
    };
    let result = match attempt.runs_failed {
        0 => "and none of them failed; but they were cut short or left the check untested",
        failed if failed == attempt.runs => "which was not enough for any seed",
        _ => "which was not enough for every seed",
    };
    format!(
        "{}: that changed the median from {bound}{} to {} in {}, {result}{}",
        describe(&attempt.change),
        wording::measured_value(&attempt.before),
        wording::measured_value(&attempt.after),
        counted(attempt.runs, "run"),
        price(&attempt.price)
    )
}

/// States the harm that a change adds, in a sentence that continues its line; empty if it adds none.
fn price(price: &Price) -> String {
    let increases = price.increases.iter().map(|increase| {
        let statistic = Statistic::Metric(increase.metric);
        let [before, after] =
            [increase.before, increase.after].map(|value| wording::measured(statistic, value));
        format!(
            "\"{}\" rose from {before} to {after}",
            wording::label(statistic)
        )
    });
    let fewer_copies = price
        .lowers_min_isr
        .then(|| "Kafka then guarantees fewer copies of a record".to_owned());
    match listed(increases.chain(fewer_copies)) {
        harms if harms.is_empty() => harms,
        harms => format!(". But {harms}."),
    }
}

/// Names a change. For a setting, it also says where each value comes from.
fn describe(change: &RunDifference) -> String {
    match change {
        RunDifference::Setting {
            key,
            from,
            to,
            is_lowered,
            is_property,
        } => {
            // Kafka accepts no unit in a properties file.
            let value = |key: &str, setting: &SettingValue| {
                if *is_property {
                    setting.text.clone()
                } else {
                    value(key, setting)
                }
            };
            let yours = format!("{} ({})", value(key, from), origin(from));
            match to {
                Some(to) if *is_lowered => format!("{key}={} instead of {yours}", value(key, to)),
                Some(to) => format!(
                    "{key}={} ({}) instead of {yours}",
                    value(key, to),
                    origin(to)
                ),
                None => format!("the default of {key} instead of {yours}"),
            }
        }
        RunDifference::WithoutOverride { key, from } => {
            format!("leaving out {key}={} ({})", from.text, origin(from))
        }
        RunDifference::WithoutRule(name) => format!("Kafka without the rule {name}"),
        RunDifference::WithoutDefect(name) => format!("Kafka without the defect {name}"),
        RunDifference::Fixes { bugs, fixed } => {
            let pages = bugs
                .iter()
                .map(|&bug| format!("{bug} ({})", page_of(Cause::Defect(bug))));
            let noun = if bugs.len() == 1 { "bug" } else { "bugs" };
            format!(
                "--set fixed={fixed}, which simulates Kafka without its {noun} {}",
                listed(pages)
            )
        }
    }
}

fn origin(value: &SettingValue) -> String {
    match &value.place {
        Some(place) => format!("from {place}"),
        None => "the default".to_owned(),
    }
}

/// Writes a value as `--set` accepts it. Milliseconds become seconds, without rounding.
pub(crate) fn value(key: &str, value: &SettingValue) -> String {
    let millis = value.text.parse::<u64>().ok();
    match millis.filter(|_| key.ends_with(".ms")) {
        Some(millis @ ..1_000) => format!("{millis}ms"),
        Some(millis @ ..=DURATION_MS_MAX) => {
            format!("{}s", human::trimmed(millis as f64 / 1e3, 3))
        }
        _ => value.text.clone(),
    }
}

/// Lists the changes that were tried in vain; `None` if there was nothing to try.
fn without_remedy(explanation: &Explanation) -> Option<(Label, String)> {
    let best = explanation
        .best_attempt
        .as_ref()
        .map(|attempt| &attempt.change);
    let mut keys = Vec::new();
    let mut lowered = Vec::new();
    let mut others = Vec::new();
    for change in explanation
        .fails_with
        .iter()
        .filter(|&change| Some(change) != best)
    {
        match change {
            RunDifference::Setting {
                key,
                is_lowered: true,
                ..
            } => lowered.push(format!("lowering {key}")),
            RunDifference::Setting { key, .. } | RunDifference::WithoutOverride { key, .. } => {
                keys.push(key)
            }
            RunDifference::WithoutRule(name) => others.push(format!("removing the rule {name}")),
            RunDifference::WithoutDefect(name) => {
                others.push(format!("removing the defect {name}"))
            }
            RunDifference::Fixes { .. } => {
                others.push("fixing the bugs of Kafka that may have occurred".to_owned())
            }
        }
    }

    keys.dedup();
    let mut tried = if keys.len() <= NAMED_MAX {
        keys.iter()
            .map(|key| format!("resetting {key}"))
            .collect::<Vec<_>>()
    } else {
        vec![format!(
            "resetting each of {}",
            counted(keys.len(), "setting")
        )]
    };
    tried.extend(lowered.into_iter().chain(others).dedup());

    let alone = if tried.len() > 1 { ", each alone" } else { "" };
    let text = format!(
        "{}{alone}, but the check did not hold in every repetition",
        listed(&tried)
    );
    (!tried.is_empty()).then_some((Label::TriedInVain, text))
}
