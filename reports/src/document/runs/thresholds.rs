//! The document of `sweep --find`.

use isrlab_runner::PlanResults;
use isrlab_runner::folder::Folder;
use isrlab_runner::threshold::{Answer, Direction, PASSING_SEEDS, Tally, Threshold};
use isrlab_scenarios::ColumnUnit;
use itertools::{Itertools, chain};

use super::{
    background, caveats, cells, changes, checks, document, further_figures, problems, profiles,
    reproduce, same_bytes,
};
use crate::document::{Block, Document, Headline, Section, TableBuilder};
use crate::figure::Figure;
use crate::grid::AxisQuantity;
use crate::human::{self, counted};
use crate::threshold::Thresholds;

/// Builds the document. It answers a question, so it lists only the checks that did not hold.
pub fn thresholds(
    results: &PlanResults,
    found: &[Threshold],
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let thresholds = Thresholds::new(results, found);
    let mut problems = checks::problems(results);
    // The far end of a range harms clients on purpose, and no expectation would make the search fail on that.
    problems.retain(|problem| !problem.main.check().kind.is_harm());
    let sections = vec![
        Section::new("thresholds", "Thresholds", answers(thresholds)).without_title_in_text(),
        Section::new("passing", "Values that pass", passing(thresholds)).without_title_in_text(),
        further_figures(figures),
        background(results),
        reproduce(results, &same_bytes()),
    ];

    let mut document = document(results, &problems, scope(thresholds), sections, folder);
    document.figure = figures.first().map(Block::from);
    document.caveats.extend(caveats(results));
    document.checks = problems::entries(results, &problems, problems::simulated_runs);
    document.data["thresholds"] = thresholds.json();
    if !results.outcome().fails_command() {
        document.verdict = Some(Headline {
            is_exploration: true,
            ..Headline::new(results.outcome(), "")
        });
    }
    document
}

/// Says what ran, such as `2 profiles, 3 values of link.follower.latency, 440 runs`.
fn scope(thresholds: Thresholds<'_>) -> String {
    let results = thresholds.results;
    let plan = &results.plan;
    let keys = plan.varied_axes().iter().map(|axis| {
        let values = counted(axis.values().len(), "value");
        format!("{values} of {}", axis.key())
    });
    let runs = counted(results.runs_finished, "run");
    chain!([profiles(plan) + &changes(plan)], keys, [runs]).join(", ")
}

/// Returns the table of thresholds, between its heading and the notes on how to read it.
fn answers(thresholds: Thresholds<'_>) -> Vec<Block> {
    let all = thresholds.all;
    let predicate = thresholds.predicate();
    let side = |threshold: &Threshold| match threshold.answer? {
        Answer::Found {
            direction: Direction::Rising,
            ..
        } => Some("above"),
        Answer::Found { .. } => Some("below"),
        _ => None,
    };
    let sides = all.iter().filter_map(side).unique().collect_vec();

    let heading = format!(
        "The {} at which half of the seeds {predicate}, with its 95 % interval:",
        thresholds.axis().key()
    );
    let table = table(thresholds, "Thresholds", |threshold| {
        match side(threshold).filter(|_| sides.len() > 1) {
            Some(side) => format!("{} and {side}", thresholds.text(threshold)),
            None => thresholds.text(threshold),
        }
    });

    let side = match sides[..] {
        [side] => Some(format!("Most seeds {predicate} at that value and {side}.")),
        _ => None,
    };
    let absent = [Answer::Never, Answer::Always].map(|answer| no_threshold(thresholds, answer));
    let notes = chain!(
        side,
        absent.into_iter().flatten(),
        thresholds.ignored_keys()
    );
    chain!([Block::Note(heading), table], notes.map(Block::Note)).collect()
}

/// Explains [`Answer::Never`] or [`Answer::Always`], if a search has it. Both speak only of the majority of the seeds.
fn no_threshold(thresholds: Thresholds<'_>, answer: Answer) -> Option<String> {
    let all = thresholds.all;
    let searches = all.iter().filter(|search| search.answer == Some(answer));
    let searches = searches.collect_vec();
    let text = thresholds.text(searches.first()?);
    let (majority, bound, extreme) = match answer {
        Answer::Never => ("fewer", "at most ", "none"),
        _ => ("more", "at least ", "all"),
    };
    let bound = if searches.len() > 1 { bound } else { "" };

    // A threshold can lie beyond either end. Of several searches, this quotes the one that is nearest to it.
    let ends = [0, thresholds.last_value()];
    let counts = ends.iter().filter_map(|end| {
        let distance = |tally: &Tally| (f64::from(tally.met) / f64::from(tally.runs) - 0.5).abs();
        let tallies = searches.iter().filter_map(|search| search.tried.get(end));
        let Tally { met, runs } =
            tallies.min_by(|one, other| distance(one).total_cmp(&distance(other)))?;
        let value = thresholds.value(*end);
        let is_unanimous = *met == 0 || met == runs;
        let bound = if is_unanimous { "" } else { bound };
        Some(format!("{bound}{met} of {runs} at {value}"))
    });

    let start = if searches.len() == all.len() {
        let [low, high] = ends.map(|end| thresholds.value(end));
        format!("There is no threshold from {low} to {high}:")
    } else {
        format!("Where the result is \"{text}\",")
    };
    Some(format!(
        "{start} {majority} than half of the seeds {} throughout the range ({}). \
         That does not mean {extreme}; to test a value, sweep it with --seeds in place of --find.",
        thresholds.predicate(),
        human::listed(counts)
    ))
}

/// Returns the table of the values at which new seeds passed; nothing without any.
fn passing(thresholds: Thresholds<'_>) -> Vec<Block> {
    let mut all = thresholds.all.iter();
    if all.all(|threshold| threshold.passing.is_none()) {
        return Vec::new();
    }

    let heading = format!("The nearest value at which {PASSING_SEEDS} new seeds pass:");
    let table = table(thresholds, "Values that pass", |threshold| {
        threshold.passing.map_or("–".to_owned(), |(value, seeds)| {
            let seeds = human::seeds(seeds.first, seeds.count);
            format!("{} ({seeds})", thresholds.value(value))
        })
    });
    let caveat = cells::remaining_failures(PASSING_SEEDS).map(Block::Note);
    chain!([Block::Note(heading), table], caveat).collect()
}

/// Builds a table with a row for each combination of the varied keys, and a column for each profile.
/// Without such keys, each profile has a row.
fn table(thresholds: Thresholds<'_>, caption: &str, text: impl Fn(&Threshold) -> String) -> Block {
    let plan = &thresholds.results.plan;
    if plan.varied_axes().is_empty() {
        let mut table = TableBuilder::new(caption, thresholds.all);
        table.text("profile", |threshold| plan.profile(threshold.cell).name());
        table.text(thresholds.axis().key(), |threshold| text(threshold));
        return table.build();
    }

    let rows = plan.first_cells().step_by(plan.profiles.len());
    let mut table = TableBuilder::new(caption, rows);

    for (index, axis) in plan.varied_axes().iter().enumerate() {
        let key = AxisQuantity::new(axis, &plan.scenario.file().producers);
        let value = |cell: usize| plan.point(cell)[index].1;
        let as_typed = |&cell: &usize| axis.values()[value(cell)].text();
        let as_quantity = |&cell: &usize| key.values[value(cell)].clone();

        // Only the title of a rate or a size has its unit.
        let lacks_unit = matches!(axis.unit(), Some(ColumnUnit::PerSecond | ColumnUnit::Bytes));
        if key.converted_column.is_some() {
            table
                .text(axis.key(), as_typed)
                .text(&key.title, as_quantity);
        } else if lacks_unit {
            table.text(axis.key(), as_typed);
        } else {
            table.text(axis.key(), as_quantity);
        }
    }
    for (index, profile) in plan.profiles.iter().enumerate() {
        table.text(profile.name(), |&cell| text(thresholds.at(cell + index)));
    }
    table.build()
}
