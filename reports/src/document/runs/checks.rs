//! Sorts the checks of a command into those that held and the problems, and derives the verdict from them.
//!
//! A [`CheckTotal`] is the result of one check over all seeds of one *cell*: one profile with one value of each varied
//! key. A [`Group`] has the totals of one check in several cells. A [`Problem`] has the groups that did not pass, and
//! that share a cause.

use std::cmp::Reverse;
use std::collections::HashSet;

use indexmap::IndexMap;
use isrlab_protocol::properties::Property;
use isrlab_runner::folder::CommandKind;
use isrlab_runner::{
    Check, CheckId, CheckKind, CheckTotal, Excuse, Fact, Measurement, Observed, Outcome,
    PlanResults, Status,
};
use isrlab_sim::event::Cause;
use itertools::{Itertools, chain};

use super::NAMED_MAX;
use crate::document::{Block, Entry, Headline, Item, Mark, Section};
use crate::group::grouped;
use crate::human::{capitalized, counted, joined, listed, plural};
use crate::wording::{self, Among};

/// More of the user's checks than this share one line if they held.
const HELD_LINES_MAX: usize = 5;

/// The totals of the same check with the same status, in different cells.
pub(super) struct Group<'a> {
    /// Never empty.
    pub totals: Vec<&'a CheckTotal>,
}

impl<'a> Group<'a> {
    /// Returns the total that stands for the whole group. See [`CheckTotal::quoted`].
    pub(super) fn quoted(&self) -> &'a CheckTotal {
        CheckTotal::quoted(self.totals.iter().copied()).expect("a group has a total")
    }

    /// Returns the outcome, which is the same in all totals.
    pub(super) fn outcome(&self) -> Outcome {
        self.totals[0].outcome
    }

    /// Returns the check of the first total, for the fields that all share.
    pub(super) fn check(&self) -> &'a Check {
        &self.totals[0].check
    }

    fn runs_left_out(&self) -> u64 {
        let counts = self.totals.iter().filter_map(|total| total.left_out);
        counts.map(|left_out| left_out.runs).sum()
    }

    /// Says how many runs the check has left out; empty if it has all.
    pub(super) fn left_out(&self) -> String {
        wording::left_out(self.totals.iter().copied())
    }

    /// Whether it is about lost records that were acknowledged or read.
    pub(super) fn is_loss(&self) -> bool {
        let check = self.check();
        check.is(Property::CommittedIsKept) || check.is(Property::ReadConsistent)
    }

    /// Whether both groups quote acknowledged records that one run lost in the same partition at the same moment.
    pub(super) fn is_same_loss(&self, other: &Group<'a>) -> bool {
        let place = |group: &Group<'a>| {
            let total = group.quoted();
            let violation = total.check.violation.as_ref()?;
            let place = (
                total.cell,
                total.seed,
                &violation.partition,
                violation.at_ns,
            );
            total.check.is(Property::CommittedIsKept).then_some(place)
        };
        place(self).is_some_and(|own| Some(own) == place(other))
    }

    /// Whether the scenario demonstrates this violation. One that an option allows was not expected.
    pub(super) fn is_expected(&self) -> bool {
        let check = self.check();
        check.excuse == Some(Excuse::Expected) || check.is(Fact::RepeatsCounterexample)
    }
}

/// The checks that did not pass because of one cause, or many unused parts of one kind.
pub(super) struct Problem<'a> {
    /// The most serious effect, which gives the problem its mark.
    pub main: Group<'a>,
    pub others: Vec<Group<'a>>,
}

impl<'a> Problem<'a> {
    pub(super) fn groups(&self) -> impl Iterator<Item = &Group<'a>> {
        chain!([&self.main], &self.others)
    }
}

/// Groups the totals of the same check in different cells.
pub(super) fn groups(
    results: &PlanResults,
    is_wanted: impl Fn(&CheckTotal) -> bool,
) -> Vec<Group<'_>> {
    let mut groups = IndexMap::<_, Vec<_>>::new();
    for total in results.checks.iter().filter(|total| is_wanted(total)) {
        let key = (total.check.key(), total.check.status, total.outcome);
        groups.entry(key).or_default().push(total);
    }
    groups
        .into_values()
        .map(|totals| Group { totals })
        .collect()
}

/// Returns the checks that did not pass, the most serious first.
pub(super) fn problems(results: &PlanResults) -> Vec<Problem<'_>> {
    let mut groups = groups(results, |total| total.outcome.needs_attention());
    // A greater `Outcome` is worse, but a smaller `CheckKind` or `Property` is more serious.
    groups.sort_by_key(|group| {
        let total = group.totals[0];
        let property = match total.check.id {
            CheckId::Property(property) => Some(property),
            _ => None,
        };
        let is_about_whole_command = total.cell.is_none();
        let is_only_risk = property == Some(Property::CandidatesComplete);
        (
            Reverse(total.outcome),
            !group.is_loss(),
            is_about_whole_command,
            total.check.kind,
            is_only_risk,
            property,
        )
    });

    // These two causes do not say that violations are related. For example, several bugs can be unknown.
    let is_specific = |cause: &Cause| !matches!(cause, Cause::Unknown | Cause::OwnFormula);
    let unused_kind = |group: &Group<'_>| Some((group.check().part_kind()?, group.outcome()));
    let unused_counts = groups.iter().filter_map(unused_kind).counts();
    let mut by_cause: Vec<Vec<Group<'_>>> = Vec::new();
    for group in groups {
        let common_kind = unused_kind(&group).filter(|kind| unused_counts[kind] > NAMED_MAX);
        let same_kind = common_kind.and_then(|kind| {
            let mut earlier = by_cause.iter();
            earlier.position(|related| unused_kind(&related[0]) == Some(kind))
        });

        // An allowed loss ranks below a failure with the same cause, but must not become a mere addition to it.
        let related = group.check().cause.filter(is_specific).and_then(|cause| {
            by_cause.iter().position(|related| {
                let main = &related[0];
                main.check().cause == Some(cause) && (main.is_loss() || !group.is_loss())
            })
        });
        match related.or(same_kind) {
            Some(index) => by_cause[index].push(group),
            None => by_cause.push(vec![group]),
        }
    }

    // One election can drop records for several reasons, but a reader sees one loss.
    let mut problems: Vec<Problem<'_>> = Vec::new();
    for mut others in by_cause {
        let main = others.remove(0);
        let candidates = if main.is_loss() {
            &mut problems[..]
        } else {
            &mut []
        };
        match candidates
            .iter_mut()
            .find(|earlier| earlier.main.is_same_loss(&main))
        {
            Some(earlier) => earlier.others.extend(chain!([main], others)),
            None => problems.push(Problem { main, others }),
        }
    }
    problems
}

/// Returns the checks that held in each cell that tested them.
fn held_groups<'a>(results: &'a PlanResults, problems: &[Problem<'_>]) -> Vec<Group<'a>> {
    let troubled = problems.iter().flat_map(Problem::groups);
    let troubled: HashSet<_> = troubled.map(|group| &group.check().id).collect();
    groups(results, |total| {
        total.check.status == Status::Held && !troubled.contains(&total.check.id)
    })
}

/// Returns the guarantees that no cell has tested.
fn untested_groups(results: &PlanResults) -> Vec<Group<'_>> {
    let mut untested = groups(results, |total| {
        total.outcome == Outcome::NotApplicable && total.check.kind == CheckKind::Guarantee
    });
    untested.retain(|group| {
        let mut same = results.about(group.check().id.clone());
        same.all(|total| total.check.status == Status::NotTested)
    });
    untested
}

/// Returns an entry for each of the user's checks that held, and one for all guarantees that did.
/// The entry of a run that was cut short has the expectations that [held so far](held_so_far).
pub(super) fn held(results: &PlanResults, problems: &[Problem<'_>]) -> Vec<Entry> {
    let mut held = held_groups(results, problems);
    held.retain(|group| !is_provisional(results, group));
    let count = |kind| {
        let same_kind = held.iter().filter(|group| group.check().kind == kind);
        same_kind.count()
    };

    let mut lines = users_lines(results, &held);
    if is_too_long(results, &lines) {
        let counts = [
            (count(CheckKind::Expectation), "expectation"),
            (count(CheckKind::Invariant), "invariant"),
        ];
        // Each run that is left out is missing from several checks, so a sum would be too high.
        let left_out = held.iter().max_by_key(|group| group.runs_left_out());
        let left_out = left_out.map(Group::left_out).unwrap_or_default();
        lines = vec![joined(
            &format!("{} held", list_counts(counts)),
            "; ",
            &left_out,
        )];
    }

    let guarantees = count(CheckKind::Guarantee);
    if guarantees > 0 {
        let mut line = format!("{} of Kafka held", counted(guarantees, "guarantee"));
        let untested = untested_groups(results).len();
        if untested > 0 {
            let others = plural(untested, "other was", "others were");
            line += &format!(" ({others} not tested)");
        }
        lines.push(line);
    }
    lines
        .into_iter()
        .map(|line| Entry::new(Mark::Ok, line))
        .collect()
}

/// Whether a count replaces the `lines` of the user's checks.
/// The expectations of a saved counterexample are its steps, which a `✓` would make look harmless.
fn is_too_long(results: &PlanResults, lines: &[String]) -> bool {
    lines.len() > HELD_LINES_MAX || results.about(Fact::RepeatsCounterexample).next().is_some()
}

/// Whether an expectation held only in runs that were cut short. A longer run may still break it.
fn is_provisional(results: &PlanResults, group: &Group<'_>) -> bool {
    let mut cells = group.totals.iter().map(|total| results.cell(total.cell?));
    group.check().kind == CheckKind::Expectation
        && cells.all(|cell| cell.is_some_and(|cell| cell.is_cut_short))
}

/// Describes each expectation that held only in runs that were cut short.
pub(super) fn held_so_far(results: &PlanResults, problems: &[Problem<'_>]) -> Vec<String> {
    let mut held = held_groups(results, problems);
    held.retain(|group| is_provisional(results, group));
    let lines = users_lines(results, &held);
    if lines.len() > HELD_LINES_MAX {
        return vec![format!(
            "{} held so far",
            counted(lines.len(), "expectation")
        )];
    }
    lines.iter().map(|line| format!("so far, {line}")).collect()
}

/// Lists the counts that are not 0, as in `2 expectations and 1 invariant`.
pub(super) fn list_counts<const N: usize>(counts: [(usize, &str); N]) -> String {
    let positive = counts.into_iter().filter(|&(number, _)| number > 0);
    listed(positive.map(|(number, noun)| counted(number, noun)))
}

/// Describes each expectation and invariant among the `held` groups.
fn users_lines(results: &PlanResults, held: &[Group<'_>]) -> Vec<String> {
    // The totals are in the order of the cells, but a sentence can refer to the one before it in the file.
    let in_order = held
        .iter()
        .sorted_by_key(|group| group.check().id.expectation());
    let lines = in_order.filter_map(|group| {
        let line = match group.check().kind {
            CheckKind::Invariant => format!("the invariant {} held", group.check().name),
            CheckKind::Expectation => expectation_line(results, group),
            _ => return None,
        };
        Some(joined(&line, "; ", &group.left_out()))
    });
    lines.collect()
}

/// Returns the sentence of an expectation that held, with the value that came closest to its limit.
fn expectation_line(results: &PlanResults, group: &Group<'_>) -> String {
    let check = &group.quoted().check;
    let Some(measurement) = &check.measurement else {
        return check.name.clone();
    };

    let runs: u64 = group.totals.iter().map(|total| total.runs).sum();
    let among = if runs > 1 {
        Among::SeveralRuns
    } else {
        Among::OneRun
    };
    let value = match shown_measurement(results, group) {
        Some(shown) => wording::shown_and_closest(shown, measurement, &check.name, runs),
        None => wording::measurement(measurement, &check.name, among),
    };
    format!("{}: {value}", check.name)
}

/// Returns the value of an expectation in the run that is shown, if further seeds of its only profile have run too.
fn shown_measurement<'a>(results: &'a PlanResults, group: &Group<'_>) -> Option<&'a Measurement> {
    let [total] = group.totals[..] else {
        return None;
    };
    let runs = results.shown_runs().filter(|_| total.runs > 1)?;
    let checks = &runs[total.cell?].checks;
    let shown = checks.iter().find(|check| check.id == total.check.id)?;
    shown.measurement.as_deref()
}

/// Builds the section for `--verbose` that names what [`held`] only counts.
pub(super) fn section(results: &PlanResults, problems: &[Problem<'_>]) -> Section {
    let held = held_groups(results, problems);
    let item = |mark, text| Item::new(mark, text, Vec::new());

    let mut lines = users_lines(results, &held);
    if !is_too_long(results, &lines) {
        lines.clear();
    }
    let guarantees = held
        .iter()
        .map(Group::check)
        .filter(|check| check.kind == CheckKind::Guarantee);
    lines.extend(guarantees.map(|check| format!("{} ({})", check.sentence(), check.name)));
    let held_items = lines.into_iter().map(|line| item(Mark::Ok, line));

    // Guarantees with the same reason share an item.
    let untested = untested_groups(results);
    let by_reason = grouped(untested.iter().map(|group| {
        let reasons = group.totals.iter().map(|total| &total.check.evidence);
        (reasons.unique().join(", or "), &group.check().name)
    }));
    let untested_items = by_reason.into_iter().map(|(reason, names)| {
        let text = format!("Not tested: {} ({reason})", listed(names));
        item(Mark::Unmarked, text)
    });

    let blocks = [
        Block::folded("Checks that held", Block::items(held_items)),
        Block::folded(
            "Guarantees that were not tested",
            Block::items(untested_items),
        ),
    ];
    Section::new("all-checks", "All checks", blocks)
}

/// Returns the sentences about checks that did not apply, without which a pass would seem to mean more.
pub(super) fn caveats(results: &PlanResults) -> Vec<String> {
    let mut sentences = Vec::new();
    let dropped = results.about(Fact::DroppedExpectations);
    for total in dropped.filter(|total| !total.outcome.needs_attention()) {
        sentences.push(format!("Note: {}.", total.check.evidence));
    }

    sentences.extend(unpromised(results));

    if let Some(total) = results.about(Fact::LagUnknown).next() {
        let seed = total.seed.filter(|_| results.runs_finished > 1);
        let run = seed.map_or(String::new(), |seed| format!(" with seed {seed}"));
        sentences.push(format!(
            "The lag formula had no value for {}{run} while records waited (reported_lag_unknown_ms).",
            total.check.evidence
        ));
    }

    sentences.extend(untested_by_rules(results));
    sentences.extend(results.plan.scenario.settings_caveat(&results.plan.axes));
    sentences
}

/// Describes the guarantees that were false under a profile that does not promise them in that situation.
fn unpromised(results: &PlanResults) -> Vec<String> {
    let false_groups = groups(results, |total| {
        total.check.result == Observed::NotPromised
            && total.check.kind == CheckKind::Guarantee
            && total.outcome == Outcome::NotApplicable
    });

    let mut properties_by_situation = Vec::new();
    for group in false_groups {
        let CheckId::Property(property) = group.check().id else {
            continue;
        };

        // If some run of a profile has tested the guarantee, that result stands for the profile.
        let is_tested_under = |profile: &String| {
            let mut totals = results.about(property);
            totals.any(|total| total.profile == *profile && total.check.status != Status::NotTested)
        };
        let profiles = group.totals.iter().map(|total| &total.profile).unique();
        let profiles = profiles
            .filter(|profile| !is_tested_under(profile))
            .collect_vec();
        if profiles.is_empty() {
            continue;
        }

        let under = if profiles.len() == results.plan.profiles.len() {
            String::new()
        } else {
            format!("under {}", listed(profiles))
        };
        let reasons = listed(
            group
                .totals
                .iter()
                .map(|total| &total.check.evidence)
                .unique(),
        );
        properties_by_situation.push(((under, reasons), property));
    }

    let mut sentences = Vec::new();
    for ((under, reasons), properties) in grouped(properties_by_situation) {
        let violations = properties
            .iter()
            .map(|property| capitalized(&joined(&under, ", ", property.violation())))
            .join(". ");
        let names = listed(properties.iter().map(|property| property.name()));
        let subject = match properties.len() {
            1 => format!("the property {names} is"),
            _ => format!("the properties {names} are"),
        };
        sentences.push(format!(
            "{violations}. That does not fail the run, because {subject} {reasons}."
        ));
    }
    sentences
}

/// Names the guarantees that a custom rule left untested, although they held under another profile.
/// Each such rule gets a sentence.
fn untested_by_rules(results: &PlanResults) -> Vec<String> {
    let profiles = results.plan.profiles.iter();
    let rules = profiles.filter(|profile| profile.custom_rule().is_some());
    let sentences = rules.filter_map(|profile| {
        let name = profile.name();
        let tested = results
            .checks
            .iter()
            .filter(|total| total.check.status != Status::NotTested);
        let (own, others): (Vec<_>, Vec<_>) = tested.partition(|total| total.profile == name);

        let guarantees = others
            .iter()
            .filter(|total| {
                total.check.kind == CheckKind::Guarantee && total.check.status == Status::Held
            })
            .filter(|other| own.iter().all(|total| total.check.id != other.check.id))
            .map(|total| &total.check.name)
            .unique()
            .join(", ");
        (!guarantees.is_empty()).then(|| format!("Not tested under {name}: {guarantees}."))
    });
    sentences.collect()
}

/// Returns the verdict. A failure counts the failed checks, and a pass names the violations that it demonstrates.
pub(super) fn verdict(results: &PlanResults, problems: &[Problem<'_>]) -> Headline {
    let outcome = results.outcome();
    if outcome.fails_command() {
        let groups = problems.iter().flat_map(Problem::groups);
        let failed = groups.filter(|group| group.outcome().is_failure());
        let failed = failed.map(Group::check).collect_vec();
        let count = |kinds: &[CheckKind]| {
            let same_kind = failed.iter().filter(|check| kinds.contains(&check.kind));
            grouped(same_kind.map(|check| (&check.id, ()))).len()
        };
        let counts = [
            (
                count(&[CheckKind::Guarantee, CheckKind::AllowedLoss]),
                "guarantee",
            ),
            (count(&[CheckKind::Invariant]), "invariant"),
            (count(&[CheckKind::Expectation]), "expectation"),
        ];
        return Headline::new(outcome, list_counts(counts));
    }

    let (expected, warnings): (Vec<_>, Vec<_>) = problems
        .iter()
        .partition(|problem| problem.main.is_expected());
    let shown = expected.iter().map(|problem| demonstrated(&problem.main));
    let plan = &results.plan;
    let is_exploration = matches!(
        plan.kind(),
        CommandKind::Replay | CommandKind::Sweep | CommandKind::Worst
    ) && !plan.strictness().is_test();
    let reason = match listed(shown.unique()) {
        names if names.is_empty() && is_exploration => "nothing was expected".to_owned(),
        names if names.is_empty() => names,
        names => format!("the scenario showed {names}"),
    };
    Headline {
        is_exploration,
        warnings: warnings.len(),
        ..Headline::new(outcome, reason)
    }
}

/// Names an expected violation: by its bug, if it has one.
fn demonstrated(group: &Group<'_>) -> String {
    let check = group.check();
    match check.cause {
        Some(bug) if bug.is_known_bug() => bug.name().to_owned(),
        _ if group.is_loss() => "the expected loss".to_owned(),
        _ if check.is(Fact::RepeatsCounterexample) => "the model's counterexample".to_owned(),
        _ => format!("the expected violation of {}", check.name),
    }
}
