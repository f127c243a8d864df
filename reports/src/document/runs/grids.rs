//! The grids of a sweep: which cells pass, and the metrics over the varied keys.
//!
//! The last key runs across, and the others down.

use isrlab_runner::stats::wilson_interval;
use isrlab_runner::{CellResult, CheckId, HEADLINES, Outcome, Results, Statistic, Status};
use isrlab_sim::properties::Property;
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use crate::document::{Block, Section, TableBuilder};
use crate::grid::{Estimate, Grid};
use crate::human::{count, counted, listed, plural, share};
use crate::wording;

/// With fewer seeds, Wilson's upper limit is below the exact one.
const RATE_SEEDS_MIN: u64 = 5;
const ROWS_MAX: usize = 40;
const COLUMNS_MAX: usize = 12;
/// A grid with more columns has no room for intervals.
const INTERVAL_COLUMNS_MAX: usize = 5;
/// The maximum number of passing cells that a sentence names.
const NAMED_MAX: usize = 4;

pub(crate) fn section(grid: &Grid<'_>) -> Section {
    let metrics = grid.metrics();
    let all = metrics
        .iter()
        .map(|&it| values(grid, it, |_| String::new()));
    let all = Block::verbose(spaced(chain!([outcomes(grid)], all)));
    let main = spaced(main_grids(grid, &metrics))
        .into_iter()
        .map(Block::brief);
    Section::new("grids", "Combinations", main.chain([all]))
}

/// Joins groups of blocks, with an empty line between them in the terminal.
fn spaced(groups: impl IntoIterator<Item = Vec<Block>>) -> Vec<Block> {
    let mut blocks = Vec::new();
    for group in groups {
        if !blocks.is_empty() {
            blocks.push(Block::Rendered("\n".into(), maud::Markup::default()));
        }
        blocks.extend(group);
    }
    blocks
}

/// Shows the metrics of `--plot`, or else one that varies and explains a violation. Their cells also say whether they passed.
fn main_grids(grid: &Grid<'_>, metrics: &[Statistic]) -> Vec<Vec<Block>> {
    let Results { plan, cells, .. } = grid.results;
    let varies = |metric: &&Statistic| {
        !cells
            .iter()
            .map(|it| Estimate::of(it, **metric).value)
            .all_equal()
    };
    let violated = violated_metrics(grid.results);
    let metrics = if violated.is_empty() {
        metrics
    } else {
        &violated
    };
    let Some(first) = metrics.iter().find(varies).or(metrics.first()) else {
        return vec![outcomes(grid)];
    };
    let shown = match &plan.plots[..] {
        [] => std::slice::from_ref(first),
        plots => plots,
    };
    let has_problem = cells
        .iter()
        .any(|it| it.outcome > Outcome::Skipped || has_loss(it));
    let needs_results = has_problem || !cells.iter().map(result).all_equal();
    let suffix = |cell: &CellResult| {
        if needs_results {
            format!(", {}", result(cell))
        } else {
            String::new()
        }
    };
    let mut grids = shown
        .iter()
        .map(|&it| values(grid, it, suffix))
        .collect_vec();
    if let Some(cell) = cells.iter().find(|it| it.runs_failed > 0 && it.runs > 1) {
        let CellResult {
            runs_failed, runs, ..
        } = cell;
        grids[0].push(Block::Note(format!(
            "{} means that {runs_failed} of {runs} seeds failed.",
            result(cell)
        )));
    }
    grids
}

/// Returns the metrics of the failed expectations, and the removals if followers that kept up left the ISR.
fn violated_metrics(results: &Results) -> Vec<Statistic> {
    let is_violated = |id: CheckId| {
        results
            .about(id)
            .any(|total| total.check.status > Status::Held)
    };
    let expectations = results.plan.scenario.expectations().iter();
    let failed = expectations
        .filter(|expectation| is_violated(CheckId::Expectation(expectation.index())))
        .flat_map(|it| it.metrics());
    let removals = is_violated(Property::StaysInIsr.into()).then_some(MetricId::IsrShrinks);
    failed
        .map(|it| it.id)
        .chain(removals)
        .map(Statistic::from)
        .collect()
}

/// Returns the outcome of a cell, such as `pass` or `✗ 4/10`.
fn result(cell: &CellResult) -> String {
    let loss = if has_loss(cell) { " with loss" } else { "" };
    match cell.outcome {
        Outcome::Failed | Outcome::Bug if cell.runs > 1 => {
            format!("✗ {}/{}", cell.runs_failed, cell.runs)
        }
        Outcome::Failed | Outcome::Bug => "✗".to_owned(),
        Outcome::Incomplete | Outcome::NothingRan => "?".to_owned(),
        Outcome::Skipped if cell.is_cut_short => format!("cut short{loss}"),
        Outcome::Skipped => format!("untested{loss}"),
        Outcome::NotApplicable | Outcome::Passed | Outcome::Tolerated => format!("pass{loss}"),
    }
}

fn has_loss(cell: &CellResult) -> bool {
    cell.metric(MetricId::RecordsLost).max() > Some(0.0)
}

/// Shows one metric in each cell, followed by `suffix`.
fn values(
    grid: &Grid<'_>,
    metric: Statistic,
    suffix: impl Fn(&CellResult) -> String,
) -> Vec<Block> {
    let across = grid.keys.last().expect("a key is varied");
    let (cells, seeds) = (&grid.results.cells, grid.results.plan.seeds.count);
    let is_wide = across.values.len() > INTERVAL_COLUMNS_MAX;
    let intervals = cells
        .iter()
        .filter_map(|cell| Estimate::of(cell, metric).interval);
    let widest = intervals.max_by(|a, b| (a.high - a.low).total_cmp(&(b.high - b.low)));
    let mut title = grid.title(metric);
    if widest.is_some() && !is_wide {
        title += " with its 95 % interval";
    }
    if wording::label(metric) != metric.name() {
        title += &format!(" ({})", metric.name());
    }
    let mut blocks = tables(grid, &title, |cell| {
        let mut estimate = Estimate::of(cell, metric);
        estimate.interval.take_if(|_| is_wide);
        let runs = match cell.metric(metric).count() {
            runs if runs == 0 || runs == seeds => String::new(),
            runs => format!(" in {runs} of {seeds} runs"),
        };
        estimate.text(metric) + &runs + &suffix(cell)
    });
    blocks.extend(super::subjects_note(&grid.results.plan, &[metric]));
    blocks.extend(widest.filter(|it| is_wide && it.low < it.high).map(|it| {
        let [low, high] = [it.low, it.high].map(|end| wording::value(metric, end));
        Block::Note(format!(
            "The widest 95 % interval is {low} to {high}. cells.csv has all of them."
        ))
    }));
    if cells
        .iter()
        .any(|cell| cell.metric(metric).count() < cell.runs)
    {
        blocks.push(Block::Note(format!(
            "Some runs have no value (–). {}",
            wording::doc(metric)
        )));
    }
    blocks
}

/// Shows which cells pass, and how close they came to a limit. A large grid names only its closest cell.
fn outcomes(grid: &Grid<'_>) -> Vec<Block> {
    let Results {
        plan,
        cells,
        checks,
        ..
    } = grid.results;
    // The list of checks says why no cell was tested.
    if cells.iter().all(|it| it.outcome == Outcome::Skipped) && !cells.iter().any(has_loss) {
        return Vec::new();
    }
    let margins = checks
        .iter()
        .filter_map(|total| Some((total.cell?, (total.check.margins.first()?, total))));
    let closest = margins
        .into_grouping_map()
        .min_by_key(|_, (margin, _)| *margin);
    let closest_in = |cell: &CellResult| closest.get(&cell.cell).filter(|_| passes(cell));
    let value = |cell: &CellResult| {
        closest_in(cell)
            .filter(|_| !grid.is_large())
            .map(|(margin, _)| &margin.value)
    };
    let shows_seed = |cell: &CellResult| cell.outcome >= Outcome::Failed && plan.seeds.count > 1;
    let outcome = |cell: &CellResult| {
        if shows_seed(cell) {
            return format!("{} #{}", result(cell), cell.worst_seed);
        }
        result(cell) + &value(cell).map_or(String::new(), |it| format!(": {it}"))
    };
    let legend = [
        cells
            .iter()
            .any(|it| value(it).is_some())
            .then_some("pass: the value closest to a limit"),
        cells
            .iter()
            .any(shows_seed)
            .then_some("✗ failed runs, # a seed that failed"),
    ];
    let legend = legend.into_iter().flatten().join("; ");
    let mut title = format!(
        "Which settings pass in {}",
        counted(plan.seeds.count, "seed")
    );
    if !legend.is_empty() {
        title += &format!(" ({legend})");
    }
    let mut blocks = tables(grid, &title, outcome);
    if grid.is_large()
        && let Some((_, total)) = cells
            .iter()
            .filter_map(closest_in)
            .min_by_key(|(margin, _)| *margin)
    {
        blocks.push(Block::Note(format!(
            "Closest to a limit: {} under {} with {}. checks.csv has the other combinations.",
            total.check.evidence, total.profile, total.settings
        )));
    }
    blocks
}

/// Returns one table for all profiles. Those with equal texts share their rows, and a sentence replaces rows that are all equal.
fn tables(grid: &Grid<'_>, title: &str, text: impl Fn(&CellResult) -> String) -> Vec<Block> {
    let (across, down) = grid.keys.split_last().expect("a key is varied");
    let groups = grid.by_profile(text);
    let mut sentences = Vec::new();
    let mut rows = Vec::new();
    let mut combinations = 0;

    // With one key a profile has only one row, which stays unless all profiles are equal.
    for groups in groups.chunk_by(|_, _| down.is_empty()) {
        let mut texts = groups.iter().flat_map(|(texts, _)| texts.values());
        if let Ok(text) = texts.all_equal_value()
            && grid.results.is_complete()
        {
            let profiles = listed(groups.iter().flat_map(|(_, profiles)| profiles));
            sentences.push(Block::Text(format!(
                "{profiles}: {text} in every combination"
            )));
            continue;
        }
        for (texts, profiles) in groups {
            let values = (0..down.len()).map(|key| row_values(grid, key, profiles));
            let all = values.multi_cartesian_product();
            combinations += all.clone().count() * across.values.len();
            rows.extend(all.take(ROWS_MAX).map(|row| (profiles, row, texts)));
        }
    }
    let heading = Block::Note(format!("{title}:"));
    if rows.is_empty() {
        return chain!([heading], sentences).collect();
    }

    let more = combinations - rows.len() * across.values.len().min(COLUMNS_MAX);
    let mut table = TableBuilder::new(title, rows);
    if down.is_empty() || grid.results.plan.profiles.len() > 1 {
        table.text("profile", |(profiles, ..)| listed(*profiles));
    }
    for (position, key) in down.iter().enumerate() {
        table.text(&key.title, |(_, row, _)| {
            row[position].map_or("any", |value| &key.values[value])
        });
    }
    for column in across.ascending().into_iter().take(COLUMNS_MAX) {
        table.number(&across.values[column], |(_, row, texts)| {
            let point = row.iter().map(|value| value.unwrap_or(0)).chain([column]);
            texts
                .get(&point.collect_vec())
                .map_or("?", String::as_str)
                .into()
        });
    }

    let more =
        (more > 0).then(|| format!("The CSV files have {}.", counted(more, "more combination")));
    let notes = chain!(more, [format!("Columns: {}.", across.title)]);
    chain!([heading, table.build()], sentences, notes.map(Block::Note)).collect()
}

/// Returns the indexes of a key's values in ascending order, or one `None` if it affects none of the named profiles.
fn row_values(grid: &Grid<'_>, key: usize, names: &[&str]) -> Vec<Option<usize>> {
    let plan = &grid.results.plan;
    let mut profiles = plan
        .profiles
        .iter()
        .filter(|profile| names.contains(&profile.name()));
    if profiles.any(|profile| plan.affects(&plan.axes[key], profile)) {
        grid.keys[key].ascending().into_iter().map(Some).collect()
    } else {
        vec![None]
    }
}

/// Counts the cells to which an expectation or an invariant applies.
fn checked_cells(results: &Results) -> usize {
    let own = results
        .checks
        .iter()
        .filter(|it| it.check.kind.is_users() && it.runs > 0);
    own.filter_map(|total| total.cell).dedup().count()
}

fn passes(cell: &CellResult) -> bool {
    cell.outcome <= Outcome::Tolerated
}

/// Counts the cells that pass, for the headline. If none could pass, it counts those that fail.
pub(crate) fn tally(results: &Results) -> Option<String> {
    let (all, checked) = (results.plan.combinations(), checked_cells(results));
    let clause = |number: usize, verb| {
        format!(
            "{} of {} {verb}",
            count(number),
            counted(all, "combination")
        )
    };
    let cells = || results.cells.iter();
    let passing = cells().filter(|it| passes(it)).count();
    if passing == 0 && cells().any(|it| it.outcome == Outcome::Skipped) {
        let failing = cells().filter(|it| it.outcome >= Outcome::Failed).count();
        return (failing > 0).then(|| clause(failing, "fail"));
    }
    let cut_short = cells()
        .filter(|cell| cell.outcome == Outcome::Skipped && cell.is_cut_short)
        .count();
    if cut_short > 0 {
        let others = plural(cut_short, "was cut short", "were cut short");
        return Some(format!("{}, and {others}", clause(passing, "pass")));
    }
    let only = if (1..all).contains(&passing) {
        "only "
    } else {
        ""
    };
    (passing < all || checked == all).then(|| format!("{only}{}", clause(passing, "pass")))
}

/// Says how often the runs of a passing cell can still fail; `None` unless a cell passes.
pub(crate) fn failure_rate(results: &Results) -> Option<String> {
    let seeds = results.plan.seeds.count;
    let rate = match share(wilson_interval(0, seeds)?.high) {
        _ if seeds < RATE_SEEDS_MIN => {
            "That is too few to estimate the failure rate; raise --seeds.".to_owned()
        }
        rate => format!("The true failure rate may be up to {rate} (95 % confidence)."),
    };
    results.cells.iter().any(passes).then(|| {
        format!(
            "A pass means that 0 of {} failed. {rate}",
            counted(seeds, "seed")
        )
    })
}

/// Names the passing cells if others fail, and the keys that made no difference.
pub(crate) fn remarks(grid: &Grid<'_>) -> Vec<String> {
    let (results, mut remarks) = (grid.results, Vec::new());
    let passing = results
        .cells
        .iter()
        .filter(|cell| passes(cell))
        .collect_vec();
    match passing.len() {
        _ if !results.is_complete() => return remarks,
        all if all == results.cells.len() => {}
        ..=NAMED_MAX => remarks.extend(passing.iter().map(|cell| {
            let under = if results.plan.profiles.len() > 1 {
                &format!(" under {}", cell.profile)
            } else {
                ""
            };
            format!(
                "Passes: {}{under}",
                results.plan.settings(cell.cell).join(", ")
            )
        })),
        _ => remarks.extend(
            only_with(grid, &passing)
                .strip_prefix(", ")
                .map(|condition| format!("Combinations pass {condition}.")),
        ),
    }
    let checked = checked_cells(results);
    if (1..results.cells.len()).contains(&checked) {
        let others = counted(results.cells.len() - checked, "combination");
        remarks.push(format!(
            "No expectation applies to {others}. Only Kafka's guarantees were checked there."
        ));
    }
    let metrics = HEADLINES
        .iter()
        .map(|row| row.metric.into())
        .chain(results.plan.asked_metrics())
        .collect_vec();
    let shown = grid.metrics();
    for (position, key) in grid
        .keys
        .iter()
        .enumerate()
        .filter(|(_, key)| key.values.len() > 1)
    {
        let lines = results.cells.iter().into_group_map_by(|cell| {
            let mut point = grid.point(cell);
            point.remove(position);
            (cell.profile.clone(), point)
        });
        let is_equal_in = |metrics: &[Statistic]| {
            let values = |cell: &&CellResult| {
                (
                    cell.runs_failed,
                    cell.outcome,
                    metrics.iter().map(|&it| cell.metric(it)).collect_vec(),
                )
            };
            lines
                .values()
                .all(|cells| cells.iter().map(values).all_equal())
        };
        if is_equal_in(&shown) {
            let scope = if is_equal_in(&metrics) {
                ""
            } else {
                " to the results below"
            };
            remarks.push(format!("Changing {} made no difference{scope}.", key.title));
        }
    }
    remarks
}

/// Describes the key values that all `cells` have in common: `, only with KEY ≥ 5`.
/// Returns an empty string if no key has such a short condition.
pub(crate) fn only_with(grid: &Grid<'_>, cells: &[&CellResult]) -> String {
    let mut conditions = grid.keys.iter().enumerate().filter_map(|(position, key)| {
        let is_used = |value: &usize| cells.iter().any(|cell| grid.covers(cell, position, *value));
        let used = key
            .ascending()
            .into_iter()
            .enumerate()
            .filter(|(_, value)| is_used(value));
        let (ranks, values): (Vec<_>, Vec<_>) =
            used.map(|(rank, value)| (rank, &key.values[value])).unzip();
        let first = *ranks.first()?;
        let last = *ranks.last()?;
        let lowest = values.first()?;
        let highest = values.last()?;
        let is_range = key.numbers.is_some() && ranks.len() > 1 && last - first + 1 == ranks.len();
        let condition = match ranks.len() {
            all if all == key.values.len() => return None,
            _ if is_range && first == 0 => format!("≤ {highest}"),
            _ if is_range && last + 1 == key.values.len() => format!("≥ {lowest}"),
            _ if is_range => format!("from {lowest} to {highest}"),
            ..=3 => format!("= {}", values.iter().join(", ")),
            _ => return None,
        };
        Some(format!("{} {condition}", key.title))
    });
    let conditions = conditions.join(" and ");
    if conditions.is_empty() || !grid.results.is_complete() {
        String::new()
    } else {
        format!(", only with {conditions}")
    }
}
