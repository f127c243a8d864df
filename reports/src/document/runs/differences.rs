//! The paired differences between the first profile of a sweep and the others.
//!
//! The first profile is the *baseline*. A *pair* is two runs with the same seed and settings: one under the baseline,
//! and one under another profile. A difference is *clear* if its 95 % interval excludes 0.

use isrlab_runner::estimates::BaselineComparison;
use isrlab_runner::{MAIN_METRICS, PlanResults, ProfileComparison, Statistic};
use itertools::Itertools;

use crate::document::{Block, Section, TableBuilder, TableCell};
use crate::grid::Grid;
use crate::group::grouped;
use crate::human::{count, counted};
use crate::wording;

/// The maximum number of rows in the table.
const ROWS_MAX: usize = 200;

/// Builds the section. It is empty with one profile.
pub(super) fn section(grid: &Grid<'_>) -> Section {
    Section::new("differences", "Differences", blocks(grid)).without_title_in_text()
}

/// Returns the differences for `--verbose` and their number, or a note that says why there are none.
fn blocks(grid: &Grid<'_>) -> Vec<Block> {
    let PlanResults {
        plan, differences, ..
    } = grid.results;
    let Some(ProfileComparison { baseline, .. }) = differences.first() else {
        return Vec::new();
    };
    if plan.seeds.count == 1 {
        return vec![Block::Note(format!(
            "One seed cannot show a clear difference from {baseline}; raise --seeds."
        ))];
    }
    let metrics = metrics(grid);
    if metrics.is_empty() {
        return vec![Block::Note(format!(
            "The main metrics show no clear difference from {baseline}. differences.csv has all metrics."
        ))];
    }

    let mut details = vec![Block::Note(format!(
        "Mean difference from the baseline {baseline}, paired by seed, with its 95 % interval:"
    ))];
    let rows = metrics.len() * differences.len();
    if grid.keys.is_empty() || rows <= ROWS_MAX {
        details.push(table(grid, &metrics));
    }
    if !grid.keys.is_empty() {
        details.extend(
            metrics
                .iter()
                .flat_map(|&metric| tallies(differences, metric)),
        );
    }
    details.push(Block::note(
        "differences.csv has all metrics and combinations.",
    ));

    let pairs = metrics.iter().cartesian_product(differences);
    let directions = pairs.map(|(&metric, comparison)| comparison.metric(metric).direction());
    let clear = directions.filter(|direction| {
        matches!(
            direction,
            BaselineComparison::Lower | BaselineComparison::Higher
        )
    });
    let brief = Block::Note(format!(
        "Clear differences from {baseline}, paired by seed: {} of {}. --verbose lists them.",
        count(clear.count()),
        count(rows)
    ));
    vec![Block::brief(brief), Block::verbose(details)]
}

/// Returns the metrics of `--plot`, and then the main ones that differ in some pair.
fn metrics(grid: &Grid<'_>) -> Vec<Statistic> {
    let PlanResults {
        plan, differences, ..
    } = grid.results;
    let differs = |metric: Statistic| {
        differences
            .iter()
            .any(|comparison| comparison.metric(metric).differ())
    };

    let mut metrics = grid.metrics();
    metrics.retain(|metric| plan.plots.contains(metric) || differs(*metric));
    if plan.plots.is_empty() && (grid.keys.is_empty() || metrics.is_empty()) {
        let main = MAIN_METRICS.iter().map(|row| Statistic::from(row.metric));
        metrics.extend(main.filter(|&metric| differs(metric)));
    }
    metrics.into_iter().unique().collect()
}

/// Tabulates each metric in each comparison.
fn table(grid: &Grid<'_>, metrics: &[Statistic]) -> Block {
    let PlanResults {
        plan, differences, ..
    } = grid.results;
    let rows = metrics.iter().cartesian_product(differences);
    let rows = rows.map(|(&metric, comparison)| (metric, comparison));
    let lacks_pairs = rows.clone().any(|(metric, comparison)| {
        comparison.metric(metric).difference.count() < plan.seeds.count
    });

    let mut table = TableBuilder::new("Differences", rows);
    table.text("metric", |&(metric, _)| wording::label(metric));
    let has_several_besides_baseline = plan.profiles.len() > 2;
    if grid.keys.is_empty() || has_several_besides_baseline {
        table.text("profile", |(_, comparison)| comparison.profile.clone());
    }
    for (position, key) in grid.keys.iter().enumerate() {
        table.text(&key.title, |(_, comparison)| {
            let (_, value) = plan.point(comparison.cell)[position];
            key.values[value].clone()
        });
    }
    if lacks_pairs {
        table
            .number("pairs", |&(metric, comparison)| {
                TableCell::count(comparison.metric(metric).difference.count())
            })
            .help("Seeds with which both profiles have a value");
    }

    table
        .number("difference", |&(metric, comparison)| {
            let pairs = comparison.metric(metric);
            TableCell::number(pairs.difference.mean(), |mean| {
                wording::difference(metric, mean, pairs.interval())
            })
        })
        .text("result", |&(metric, comparison)| {
            comparison.metric(metric).direction().name()
        })
        .build()
}

/// Counts the combinations with each result, in one sentence for each profile.
fn tallies(differences: &[ProfileComparison], metric: Statistic) -> Vec<Block> {
    let directions = differences
        .iter()
        .map(|comparison| (&comparison.profile, comparison.metric(metric).direction()));
    let sentences = grouped(directions)
        .into_iter()
        .map(|(profile, directions)| {
            let label = wording::label(metric);
            let total = counted(directions.len(), "combination");
            let counts = directions.into_iter().sorted().dedup_with_count();
            let counts = counts
                .map(|(number, direction)| format!("{} in {}", direction.name(), count(number)))
                .join(", ");
            Block::Text(format!("{label} under {profile}: {counts} of {total}."))
        });
    sentences.collect()
}
