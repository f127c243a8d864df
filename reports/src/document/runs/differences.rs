//! The paired differences between the first profile of a sweep and the others.
//!
//! The first profile is the *baseline*. A *pair* is two runs with the same seed and settings: one under the baseline,
//! and one under another profile. By default the terminal has only the differences that are clear and large enough to
//! matter; see [`Direction`].

use isrlab_runner::estimates::{CLEAR_PAIRS_MIN, Difference, Direction};
use isrlab_runner::{MAIN_METRICS, PlanResults, ProfileComparison, Statistic};
use isrlab_sim::summary::MetricId::{self, *};
use itertools::{Itertools, chain};

use crate::document::{Block, Section, TableBuilder, TableCell};
use crate::grid::Grid;
use crate::group::grouped;
use crate::human::{count, counted, plural};
use crate::wording;

/// The maximum number of rows by default, and with `--verbose`.
const BRIEF_ROWS_MAX: usize = 20;
const ROWS_MAX: usize = 200;

/// The metrics of replicas and brokers. A client notices none of them by itself.
const INTERNAL: [MetricId; 14] = [
    UnderMinIsrClockMs,
    UnderReplicatedMs,
    UnderReplicatedClockMs,
    IsrShrinks,
    IsrExpands,
    IsrShrinkFirstMs,
    IsrFlaps,
    IsrStayedOut,
    IsrLeftAtEnd,
    LeaderChanges,
    RecoveryMs,
    LagMessagesMax,
    CatchUpBytesLast,
    BrokerTimeouts,
];

fn is_internal(metric: Statistic) -> bool {
    INTERNAL.map(Statistic::from).contains(&metric)
}

/// One metric in one comparison.
#[derive(Clone, Copy)]
struct Row<'a> {
    metric: Statistic,
    comparison: &'a ProfileComparison,
    difference: Difference,
    /// The number of further combinations with a smaller difference in the same direction, which the row stands for.
    more: usize,
}

/// Builds the section. It is empty with one profile.
pub(super) fn section(grid: &Grid<'_>) -> Section {
    Section::new("differences", "Differences", blocks(grid)).without_title_in_text()
}

/// Returns the differences that matter, or a note that says why there are none.
fn blocks(grid: &Grid<'_>) -> Vec<Block> {
    let PlanResults {
        plan, differences, ..
    } = grid.results;
    let Some(ProfileComparison { baseline, .. }) = differences.first() else {
        return Vec::new();
    };

    let rows = rows(differences, &metrics(grid));
    let with = |is_wanted: fn(Direction) -> bool| {
        let wanted = rows
            .iter()
            .filter(|row| is_wanted(row.difference.direction));
        wanted.copied().collect_vec()
    };
    let clear = with(Direction::matters);
    let negligible = with(|direction| direction == Direction::Negligible);
    let mut unclear = with(|direction| direction >= Direction::Unclear);
    unclear.retain(|row| row.difference.pairs.differ());

    let brief = largest_of_each(&clear);
    let shown = brief.iter().map(|row| row.difference).collect_vec();
    let heading = if plan.seeds.count < CLEAR_PAIRS_MIN {
        format!("A clear difference from {baseline} needs {CLEAR_PAIRS_MIN} seeds; raise --seeds.")
    } else if clear.is_empty() {
        let metrics = if plan.plots.is_empty() {
            "main metrics"
        } else {
            "metrics of --plot"
        };
        format!("The {metrics} show no clear difference from {baseline}.")
    } else {
        let has_intervals = shown.iter().any(|shown| shown.interval.is_some());
        let intervals = if has_intervals {
            ", with 95 % intervals"
        } else {
            ""
        };
        let order = match clear
            .iter()
            .map(|row| is_internal(row.metric))
            .all_equal_value()
        {
            Ok(true) => "only in metrics of brokers and replicas",
            Ok(false) => "the largest first",
            Err(_) => "first those that clients notice",
        };
        format!("Clear differences from {baseline}, {order} (means paired by seed{intervals}):")
    };
    let brief = table(grid, brief, BRIEF_ROWS_MAX);

    let mut details = table(grid, clear, ROWS_MAX);
    if !unclear.is_empty() {
        details.push(Block::note("Differences that chance can explain:"));
        details.extend(table(grid, unclear, ROWS_MAX));
    }
    if !grid.keys.is_empty() && plan.seeds.count >= CLEAR_PAIRS_MIN {
        details.extend(tallies(&rows));
    }

    let mut blocks = vec![Block::Note(heading)];
    blocks.extend(brief.into_iter().map(Block::brief));
    blocks.push(Block::verbose(details));
    blocks.extend(wording::missing_intervals(&shown).map(Block::note));
    if !negligible.is_empty() {
        let some = plural(negligible.len(), "difference is", "differences are");
        blocks.push(Block::Note(format!(
            "{some} too small to matter. differences.csv has all metrics."
        )));
    }
    blocks
}

/// Keeps the first row of each metric, profile and direction, in place of those of the other combinations.
fn largest_of_each<'a>(rows: &[Row<'a>]) -> Vec<Row<'a>> {
    let by_subject = rows.iter().map(|&row| {
        let subject = (
            row.metric,
            &row.comparison.profile,
            row.difference.direction,
        );
        (subject, row)
    });
    let largest = grouped(by_subject).into_iter().map(|(_, alike)| Row {
        more: alike.len() - 1,
        ..alike[0]
    });
    largest.collect()
}

/// Returns each metric in each comparison: first those that clients notice, and among them the largest difference first.
///
/// A time is neither larger nor smaller than a count, so each unit has its own rows, in the order of `metrics`.
fn rows<'a>(differences: &'a [ProfileComparison], metrics: &[Statistic]) -> Vec<Row<'a>> {
    let all = metrics.iter().cartesian_product(differences);
    let all = all.map(|(&metric, comparison)| Row {
        metric,
        comparison,
        difference: comparison.difference(metric),
        more: 0,
    });

    // A metric without a clear difference must not bring its unit to the top.
    let all =
        all.sorted_by_key(|row| (is_internal(row.metric), !row.difference.direction.matters()));
    let by_unit =
        grouped(all.map(|row| ((is_internal(row.metric), wording::unit(row.metric)), row)));
    let largest_first =
        |one: &Row<'_>, other: &Row<'_>| other.difference.size().total_cmp(&one.difference.size());
    by_unit
        .into_iter()
        .flat_map(|(_, rows)| rows.into_iter().sorted_by(largest_first))
        .collect()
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

    // With varied keys, the metrics of the grids are enough, unless they would hide every clear difference.
    let mut all = metrics.iter().cartesian_product(differences);
    let has_clear =
        all.any(|(&metric, comparison)| comparison.difference(metric).direction.matters());
    if plan.plots.is_empty() && (grid.keys.is_empty() || !has_clear) {
        let main = MAIN_METRICS.iter().map(|row| Statistic::from(row.metric));
        metrics.extend(main.filter(|&metric| differs(metric)));
    }
    metrics.into_iter().unique().collect()
}

/// Tabulates up to `rows_max` differences.
fn table(grid: &Grid<'_>, rows: Vec<Row<'_>>, rows_max: usize) -> Vec<Block> {
    let plan = &grid.results.plan;
    let omitted = rows.len().saturating_sub(rows_max);
    let pairs = |row: &Row<'_>| row.difference.pairs.difference.count();
    let lacks_pairs = rows.iter().any(|row| pairs(row) < plan.seeds.count);

    let mut table = TableBuilder::new("Differences", rows.into_iter().take(rows_max));
    table.text("metric", |row| wording::label(row.metric));
    if grid.keys.is_empty() || plan.profiles.len() > 2 {
        table.text("profile", |row| row.comparison.profile.clone());
    }
    table
        .number("baseline", |row| {
            let mean = row.difference.pairs.from.mean();
            TableCell::number(mean, |mean| wording::measured(row.metric, mean))
        })
        .help("The mean under the first profile")
        .number("difference", |row| {
            let mean = row.difference.pairs.difference.mean();
            TableCell::number(mean, |_| wording::difference(row.metric, &row.difference))
        });
    if lacks_pairs {
        table
            .number("pairs", |row| TableCell::count(pairs(row)))
            .help("Seeds with which both profiles have a value");
    }

    if !grid.keys.is_empty() {
        table.text("combination", |row| {
            let settings = plan.point(row.comparison.cell).into_iter();
            let mut settings = settings
                .map(|(axis, value)| format!("{}={}", axis.key(), axis.values()[value].text()));
            match row.more {
                0 => settings.join(", "),
                more => format!("{} (and {} more)", settings.join(", "), count(more)),
            }
        });
    }

    let more = counted(omitted, "more difference");
    let note = (omitted > 0).then(|| Block::Note(format!("The table leaves out {more}.")));
    chain!([table.build()], note).collect()
}

/// Counts the combinations with each result, in one sentence for each metric and profile.
fn tallies(rows: &[Row<'_>]) -> Vec<Block> {
    let directions = rows.iter().map(|row| {
        (
            (row.metric, &row.comparison.profile),
            row.difference.direction,
        )
    });
    let sentences = grouped(directions)
        .into_iter()
        .map(|((metric, profile), directions)| {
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
