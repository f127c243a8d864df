//! Lists the checks that did not pass, and counts the others.

use std::cmp::Reverse;

use isrlab_runner::{CheckKind, CheckTotal, Finding, Outcome, Plan, Results, Status};
use itertools::Itertools;

use crate::document::{self, Block, Item, Section};
use crate::group::grouped;
use crate::human::{capitalized, count, counted, joined, listed};
use crate::wording::{clause, evidence, stated};

/// The maximum number of different results that are quoted for one check.
const QUOTED_MAX: usize = 4;
pub(crate) const HOW_TO_RESUME: &str =
    "The same command continues the runs, unless it writes no files.";

/// Returns the evidence of a check in one cell, and the name of that cell. Either may be empty.
type Quote = fn(&Results, &CheckTotal) -> (String, String);

/// Groups the same check in different cells, the worst first.
fn groups(results: &Results, is_wanted: impl Fn(&CheckTotal) -> bool) -> Vec<Vec<&CheckTotal>> {
    let totals = results.checks.iter().filter(|total| is_wanted(total));
    let groups = grouped(totals.map(|total| ((total.check.key(), total.check.status), total)))
        .into_iter()
        .map(|(_, totals)| totals);
    groups
        .sorted_by_key(|totals| {
            (
                Reverse(totals[0].outcome),
                totals[0].cell.is_none(),
                totals[0].check.kind,
            )
        })
        .collect()
}

/// Returns the checks that did not pass, without harms.
pub(crate) fn problems(results: &Results) -> Vec<Vec<&CheckTotal>> {
    groups(results, |total| {
        total.outcome > Outcome::Passed && total.check.kind != CheckKind::Harm
    })
}

/// Returns each finding with its checks in all cells, the most serious first.
pub(crate) fn findings(results: &Results) -> Vec<(Finding, Vec<&CheckTotal>)> {
    let totals = problems(results).into_iter().flatten();
    grouped(totals.filter_map(|total| Some((Finding::shown_by(&total.check)?, total))))
}

/// Returns the properties and invariants that a whole run is expected to violate, and the required ones.
pub(crate) fn named_properties(plan: &Plan) -> impl Iterator<Item = &str> {
    let tables = plan.scenario.file().expectations.iter();
    let expected = tables
        .filter(|it| it.at.is_none())
        .flat_map(|it| &it.violates);
    expected
        .chain(&plan.gate.require)
        .map(String::as_str)
        .unique()
}

/// Returns the result of a property or invariant in one cell, in a word or two.
pub(crate) fn result_in(results: &Results, cell: usize, name: &str) -> &'static str {
    let totals = results.checks.iter().filter(|it| it.cell == Some(cell));
    let same = totals.filter(|it| it.check.kind.is_property() && it.check.name == name);
    match same.map(|it| it.check.status).max() {
        None | Some(Status::NotTested) => "not tested",
        Some(Status::Held) => "held",
        Some(Status::Allowed | Status::Violated) => "violated",
    }
}

/// Whether the scenario's summary and the table of results explain every violation. Then their list is only a detail.
pub(crate) fn is_brief(results: &Results) -> bool {
    let plan = &results.plan;
    let has_column =
        |totals: &Vec<&CheckTotal>| named_properties(plan).contains(&&*totals[0].check.name);
    has_true_summary(results) && plan.seeds.count == 1 && problems(results).iter().all(has_column)
}

/// The terminal shows a title only if `blocks` begin with a [`list`] that has entries.
pub(crate) fn section(blocks: impl Iterator<Item = Block>) -> Section {
    let blocks = blocks.collect_vec();
    match blocks.first() {
        Some(Block::Items(items)) if !items.is_empty() => {
            Section::new("checks", "Failures and warnings", blocks)
        }
        _ => Section::new("checks", "Properties", blocks).titled(false),
    }
}

pub(crate) fn list(results: &Results, problems: &[Vec<&CheckTotal>], quote: Quote) -> Block {
    let mut items = Vec::from_iter(problems.iter().map(|it| item(results, it, quote)));
    // One cause often violates several properties, and one change skips several expectations.
    for index in (1..items.len()).rev() {
        let earlier = items[index - 1].details.clone();
        items[index]
            .details
            .retain(|detail| !(earlier.contains(detail) && detail.ends_with('.')));
    }
    for index in 1..items.len() {
        if items[index - 1].command == items[index].command {
            items[index - 1].command = None;
        }
    }
    Block::Items(items)
}

/// Counts the checks that held, and the untested guarantees. `advice` is shown if runs are missing.
pub(crate) fn tally(results: &Results, advice: Option<&str>, quote: Quote) -> Vec<Block> {
    let problems = problems(results);
    let is_clean = |total: &CheckTotal| {
        problems
            .iter()
            .all(|totals| totals[0].check.id != total.check.id)
    };
    let held = groups(results, |total| {
        total.check.status == Status::Held && is_clean(total)
    });
    let kinds = [
        (CheckKind::Expectation, "expectation"),
        (CheckKind::Invariant, "invariant"),
        (CheckKind::Guarantee, "guarantee"),
    ];
    let counts = kinds.map(|(kind, noun)| {
        (
            held.iter()
                .filter(|totals| totals[0].check.kind == kind)
                .count(),
            noun,
        )
    });
    let counts = listed(
        counts
            .iter()
            .filter(|(number, _)| *number > 0)
            .map(|(number, noun)| counted(*number, noun)),
    );
    let untested = groups(results, |total| {
        total.outcome == Outcome::NotApplicable && total.check.kind == CheckKind::Guarantee
    });
    let untested_by_rules = untested_by_rules(results);
    let (excused, untested): (Vec<_>, Vec<_>) = untested
        .iter()
        .filter(|totals| !is_tested(results, totals[0]))
        .partition(|totals| totals.iter().any(|total| total.check.was_false));
    let verb = if untested.len() == 1 { "was" } else { "were" };
    let result = match results.outcome() {
        Outcome::NotApplicable | Outcome::Passed => "Passed.",
        Outcome::Tolerated | Outcome::Skipped => "Passed with a warning (!).",
        Outcome::Incomplete | Outcome::NothingRan => "Incomplete.",
        Outcome::Failed | Outcome::Bug => "Failed.",
    };
    let sentences = [
        Some(result.to_owned()),
        (!counts.is_empty()).then(|| format!("{counts} held.")),
        (!untested.is_empty()).then(|| {
            format!(
                "{} {verb} not tested.",
                counted(untested.len(), "guarantee")
            )
        }),
        (!untested_by_rules.is_empty()).then(|| untested_by_rules.join(" ")),
        results.model_violation().map(|(profile, violation)| {
            format!("Under {profile}, the run repeats the model's, in which {violation}.")
        }),
        advice.filter(|_| !results.is_complete()).map(str::to_owned),
    ];
    let own = held.iter().filter(|totals| totals[0].check.kind.is_users());
    let by_reason = grouped(untested.iter().map(|totals| {
        let reasons = totals.iter().map(|total| &total.check.evidence);
        (reasons.unique().join(", or "), &totals[0].check.name)
    }));
    let untested = by_reason.into_iter().map(|(reason, names)| {
        Item::new(
            document::Mark::Unmarked,
            format!("Not tested: {} ({reason})", listed(names)),
            Vec::new(),
        )
    });
    vec![
        Block::Note(sentences.into_iter().flatten().join(" ")),
        Block::verbose([Block::items(untested)]),
        Block::Note(excused.iter().map(|totals| exception(totals)).join("\n")),
        Block::collapsed(
            "Expectations and invariants that held",
            [Block::items(own.map(|totals| item(results, totals, quote)))],
        ),
    ]
}

/// Explains a guarantee that was false in a situation to which it does not apply.
fn exception(totals: &[&CheckTotal]) -> String {
    let false_ones = totals.iter().filter(|total| total.check.was_false);
    let reasons = false_ones.map(|total| &total.check.evidence);
    format!(
        "The guarantee {} did not hold. This is no failure: it is {}.",
        stated(&totals[0].check),
        listed(reasons.unique())
    )
}

/// Whether some cell has tested the same property. A cell to which it does not apply has no such check.
fn is_tested(results: &Results, property: &CheckTotal) -> bool {
    let mut same = results.about(property.check.id.clone());
    same.any(|total| total.check.status > Status::NotTested)
}

/// Returns a sentence for each of the user's rules, about the guarantees that held under other profiles, and that it did not test.
fn untested_by_rules(results: &Results) -> Vec<String> {
    let profiles = results.plan.profiles.iter();
    let rules = profiles.filter(|it| it.custom_rule().is_some());
    let sentences = rules.filter_map(|profile| {
        let name = profile.name();
        let tested = results
            .checks
            .iter()
            .filter(|it| it.check.status > Status::NotTested);
        let (own, others): (Vec<_>, Vec<_>) = tested.partition(|it| it.profile == name);
        let guarantees = others
            .iter()
            .filter(|it| it.check.kind == CheckKind::Guarantee && it.check.status == Status::Held)
            .filter(|other| own.iter().all(|total| total.check.id != other.check.id))
            .map(|total| &total.check.name)
            .unique()
            .join(", ");
        (!guarantees.is_empty()).then(|| format!("Not tested under {name}: {guarantees}."))
    });
    sentences.collect()
}

/// The [`Quote`] of simulated runs. It names one of several seeds.
pub(crate) fn quote(results: &Results, total: &CheckTotal) -> (String, String) {
    let (seeds, runs) = (results.plan.seeds.count, total.runs);
    let text = match (total.seed, evidence(&total.check)) {
        (Some(seed), evidence) if seeds > 1 && total.check.status != Status::NotTested => {
            format!("in {}; with seed {seed} {evidence}", counted(runs, "run"))
        }
        (Some(seed), evidence) if runs < seeds => {
            let share = format!("in {runs} of {seeds} runs, such as seed {seed}");
            joined(&share, "; ", &evidence)
        }
        (_, evidence) => evidence,
    };
    (text, joined(&total.profile, ", ", &total.settings))
}

fn item(results: &Results, totals: &[&CheckTotal], quote: Quote) -> Item {
    let plan = &results.plan;
    let CheckTotal {
        check,
        outcome,
        command,
        ..
    } = totals[0];
    let mut text = capitalized(&clause(check));
    if !plan.axes.is_empty() && totals[0].cell.is_some() {
        text += &format!(" in {}", counted(totals.len(), "combination"));
    }
    if !check.place.is_empty() {
        text += &format!(" ({})", check.place);
    }
    if check.violation.is_some() {
        text += &format!(". It says: {}", check.sentence());
    }
    // The grid shows the other cells of a sweep.
    let quoted = totals
        .iter()
        .take(if plan.axes.is_empty() { usize::MAX } else { 1 });
    let quoted = grouped(quoted.map(|total| quote(results, total)));
    let lines = quoted.iter().take(QUOTED_MAX);
    let lines = lines.map(|(evidence, cells)| joined(&listed(cells), ": ", evidence));
    // The name of the only profile says nothing by itself.
    let lines = lines.filter(|line| plan.cells() > 1 || *line != totals[0].profile);
    let more = (quoted.len() > QUOTED_MAX)
        .then(|| format!("checks.csv has {} more", count(quoted.len() - QUOTED_MAX)));
    let explanation = (check.kind != CheckKind::SelfCheck).then(|| check.explanation());
    Item {
        mark: document::Mark::from(*outcome),
        text,
        details: lines
            .chain(more)
            .chain(explanation)
            .filter(|line| !line.is_empty())
            .collect(),
        command: (*outcome >= Outcome::Failed && !command.is_empty()).then(|| command.clone()),
    }
}

/// Whether the scenario has a summary that describes these runs. Only the expectations of the unchanged scenario show that.
pub(crate) fn has_true_summary(results: &Results) -> bool {
    let plan = &results.plan;
    results.outcome() <= Outcome::Tolerated
        && plan.axes.is_empty()
        && plan.overrides().is_empty()
        && !plan.scenario.expectations().is_empty()
        && !plan.scenario.file().summary().is_empty()
}
