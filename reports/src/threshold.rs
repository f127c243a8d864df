//! The results of `sweep --find` in words, for its table, its figures and its JSON.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use isrlab_runner::threshold::{Answer, Direction, Threshold};
use isrlab_runner::{Find, PlanResults};
use isrlab_scenarios::{Axis, ColumnUnit, RunCondition};
use itertools::Itertools;
use serde_json::{Value, json};

use crate::human;

/// Values have no more decimals than this in any unit.
const DECIMALS: usize = 9;

/// The thresholds of a command, with the key that they belong to.
#[derive(Clone, Copy)]
pub(crate) struct Thresholds<'a> {
    pub results: &'a PlanResults,
    pub find: &'a Find,
    /// The result of each search, in the order of their cells.
    pub all: &'a [Threshold],
}

impl<'a> Thresholds<'a> {
    pub(crate) fn new(results: &'a PlanResults, all: &'a [Threshold]) -> Self {
        let find = results.plan.find().expect("only --find has thresholds");
        Thresholds { results, find, all }
    }

    pub(crate) fn axis(self) -> &'a Axis {
        &self.find.range.axis
    }

    /// Returns the search that stands for one of the plan's [first cells](isrlab_runner::Plan::first_cells).
    pub(crate) fn at(self, cell: usize) -> &'a Threshold {
        let source = self.results.plan.source(cell);
        &self.all[self
            .all
            .partition_point(|threshold| threshold.cell < source)]
    }

    /// Returns the value with this index, in the unit of the key's column.
    pub(crate) fn number(self, value: usize) -> f64 {
        let number = self.axis().values()[value].number();
        number.expect("a range has only numbers")
    }

    pub(crate) fn last_value(self) -> usize {
        self.axis().values().len() - 1
    }

    /// Returns the size and the suffix of the unit that suits a number.
    fn unit(self, number: f64) -> (f64, String) {
        let fitting = |units: &[(f64, &'static str)]| {
            let fits = units.iter().rfind(|(size, _)| number.abs() >= *size);
            *fits.unwrap_or(&units[0])
        };
        let (size, suffix) = match self.axis().unit() {
            Some(ColumnUnit::Milliseconds) => fitting(&[(1.0, " ms"), (1e3, " s")]),
            Some(ColumnUnit::Bytes) => {
                fitting(&[(1.0, " B"), (1e3, " kB"), (1e6, " MB"), (1e9, " GB")])
            }
            Some(ColumnUnit::PerSecond) | None => (1.0, ""),
        };
        // A bandwidth is a size with this ending.
        let is_rate = self.axis().source_text().contains("/s");
        (size, format!("{suffix}{}", if is_rate { "/s" } else { "" }))
    }

    /// Formats a number with its unit and all its digits, so that a reader can set exactly that value.
    pub(crate) fn format(self, number: f64) -> String {
        let (size, suffix) = self.unit(number);
        digits(number / size) + &suffix
    }

    /// Formats the value with this index.
    pub(crate) fn value(self, value: usize) -> String {
        self.format(self.number(value))
    }

    /// Says what half of the seeds do at a threshold, as in `have isr_shrinks > 0`.
    pub(crate) fn predicate(self) -> String {
        match &self.find.condition {
            Some(condition) => format!("have {}", condition.text()),
            None => "fail".to_owned(),
        }
    }

    /// Like [`Self::predicate`], with the labels of the metrics, as in `have ISR removals > 0`.
    pub(crate) fn predicate_in_words(self) -> String {
        let metrics = self.find.condition.iter().flat_map(RunCondition::metrics);
        // A longer name can contain a shorter one.
        let metrics = metrics.sorted_by_key(|metric| Reverse(metric.name.len()));
        let predicate = self.predicate().replace("&&", "and").replace("||", "or");
        metrics.fold(predicate, |text, metric| {
            text.replace(metric.name, metric.label)
        })
    }

    /// States an answer in a few words, such as `252/s (246 to 257)`.
    pub(crate) fn text(self, threshold: &Threshold) -> String {
        match threshold.answer {
            Some(Answer::Found {
                value, low, high, ..
            }) => {
                let (size, _) = self.unit(self.number(value));
                let [low, high] = [low, high].map(|end| digits(self.number(end) / size));
                format!("{} ({low} to {high})", self.value(value))
            }
            Some(Answer::Never) => format!("not up to {}", self.value(self.last_value())),
            Some(Answer::Always) => "at every value".to_owned(),
            Some(Answer::Several) => {
                let changes = threshold.changes.iter().map(|&value| self.value(value));
                format!("more than one (near {})", human::listed(changes))
            }
            Some(Answer::Unclear) => "unclear".to_owned(),
            None => "interrupted".to_owned(),
        }
    }

    /// Returns the threshold and the ends of its interval; `None` unless the range has exactly one.
    pub(crate) fn numbers(self, threshold: &Threshold) -> Option<[f64; 3]> {
        Some(estimate(threshold)?.map(|value| self.number(value)))
    }

    /// Returns the value of each varied key that can affect the profile of a search.
    pub(crate) fn settings(self, threshold: &Threshold) -> BTreeMap<&'a str, &'a str> {
        let plan = &self.results.plan;
        let mut point = plan.point(threshold.cell);
        point.pop();
        point.retain(|(axis, _)| plan.affects(axis, plan.profile(threshold.cell)));
        let texts = point.into_iter();
        texts
            .map(|(axis, value)| (axis.key(), axis.values()[value].text()))
            .collect()
    }

    /// Returns a sentence for each profile that ignores a varied key. Its equal thresholds are no finding.
    pub(crate) fn ignored_keys(self) -> Vec<String> {
        let plan = &self.results.plan;
        let sentences = plan.profiles.iter().filter_map(|profile| {
            let axes = plan.varied_axes().iter();
            let ignored =
                axes.filter(|axis| !plan.affects(axis, profile) || axis.is_ignored_by(profile));
            let (name, keys) = (profile.name(), human::listed(ignored.map(Axis::key)));
            (!keys.is_empty()).then(|| {
                format!("{name} ignores {keys}, so its threshold does not depend on that.")
            })
        });
        sentences.collect()
    }

    /// Returns an object for each search. Its numbers are in the unit of the key's column.
    pub(crate) fn json(self) -> Value {
        let objects = self.all.iter().map(|threshold| {
            let numbers = self.numbers(threshold);
            let tried = threshold.tried.iter().map(|(&value, tally)| {
                json!({ "value": self.number(value), "runs": tally.runs, "met": tally.met })
            });
            json!({
                "profile": self.results.plan.profile(threshold.cell).name(),
                "settings": self.settings(threshold),
                "column": self.axis().column(),
                "result": result_name(threshold),
                "value": numbers.map(|[value, ..]| value),
                "interval_95": numbers.map(|[_, low, high]| json!({ "low": low, "high": high })),
                "passing": threshold.passing.map(|(value, seeds)| {
                    json!({ "value": self.number(value), "seeds": seeds })
                }),
                "runs": threshold.runs(),
                "tried": tried.collect::<Value>(),
            })
        });
        objects.collect()
    }
}

fn digits(number: f64) -> String {
    // The division by a unit leaves errors in the last digits of a large number.
    let whole_digits = human::trimmed(number.abs(), 0).len();
    let decimals = DECIMALS.min((f64::DIGITS as usize).saturating_sub(whole_digits));
    human::with_separators(human::trimmed(number, decimals))
}

/// Like [`Thresholds::numbers`], with the indexes of the values.
pub(crate) fn estimate(threshold: &Threshold) -> Option<[usize; 3]> {
    match threshold.answer? {
        Answer::Found {
            value, low, high, ..
        } => Some([value, low, high]),
        _ => None,
    }
}

/// Returns the word for an answer in files.
pub(crate) fn result_name(threshold: &Threshold) -> &'static str {
    match threshold.answer {
        Some(Answer::Found { direction, .. }) => match direction {
            Direction::Rising => "rising",
            Direction::Falling => "falling",
        },
        Some(Answer::Never) => "never",
        Some(Answer::Always) => "always",
        Some(Answer::Several) => "several",
        Some(Answer::Unclear) => "unclear",
        None => "interrupted",
    }
}
