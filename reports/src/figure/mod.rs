//! Figures in five forms: rows over time, a distribution, lines over a varied key, heat maps, and a ranking of keys.
//!
//! A [`Figure`] has panels, a panel has rows that share the x axis, and a row has series in data units.
//! `chart.rs` draws it. To add a figure of a replay, write a function that builds its rows, and add it to
//! `of_replay`.

mod chart;
pub mod downtime;
mod effects;
mod hover;
mod lag;
mod lanes;
mod latency;
mod model;
mod overview;
mod reduce;
mod replay;
mod scale;
mod sweep;
mod thresholds;
mod timeline;
mod timestamps;
mod wait;
mod worst;

pub use chart::Drawing;
pub(crate) use chart::WIDTH;
use isrlab_runner::threshold::Threshold;
use isrlab_runner::{Plan, PlanResults, Ranking, Seeds};
use isrlab_sim::summary::metric::MetricId;
pub use lanes::{lanes, periods_with};
pub use model::{
    Data, ErrorBar, Extent, Figure, FigureRow, Marker, Panel, Point, Series, by_start,
};
pub use overview::slider;
pub use timeline::history_panels;

use crate::grid::Grid;
use crate::run_log::{Details, RunDetails};
use crate::threshold::Thresholds;

/// Builds the figures that have data, the most telling first. Those of a replay precede those over the varied keys.
pub fn figures(results: &PlanResults, details: &Details) -> Vec<Figure> {
    let plan = &results.plan;
    let mut figures = of_replay(details);

    // The figures of a replay show only one seed.
    let seeds = if !figures.is_empty() && plan.seeds.count > 1 {
        format!(
            "seed {} (of {} seeds, the one with the worst result)",
            details.runs[0].record.seed, plan.seeds.count
        )
    } else {
        seeds_text(plan.seeds)
    };
    let grid = Grid::new(results);
    figures.extend(if grid.is_ranked() {
        effects::figures(&grid)
    } else {
        sweep::figures(&grid)
    });
    with_inputs(figures, plan, seeds)
}

/// Builds the figures of `sweep --find`.
pub fn of_thresholds(results: &PlanResults, found: &[Threshold]) -> Vec<Figure> {
    let figures = thresholds::figures(Thresholds::new(results, found));
    with_inputs(figures, &results.plan, seeds_text(results.seeds_judged()))
}

/// Builds the figures of `isrlab worst`.
pub fn of_worst(plan: &Plan, ranking: &Ranking) -> Vec<Figure> {
    let runs: u64 = ranking.tallies.values().map(|tally| tally.runs).sum();
    with_inputs(
        worst::figures(plan, ranking),
        plan,
        crate::human::counted(runs, "run"),
    )
}

fn seeds_text(seeds: Seeds) -> String {
    crate::human::seeds(seeds.first, seeds.count)
}

/// Each figure is also a file of its own, so it names its scenario and its `inputs`, which begin with the seeds.
fn with_inputs(mut figures: Vec<Figure>, plan: &Plan, mut inputs: String) -> Vec<Figure> {
    let mut overrides = plan.overrides();
    overrides.retain(|assignment| !is_varied(plan, assignment));
    if !overrides.is_empty() {
        inputs += &format!(", with {}", overrides.join(", "));
    }
    let scenario = plan.scenario.name();
    let version = isrlab_runner::VERSION;
    for figure in &mut figures {
        figure.title = format!("{scenario}: {}", figure.title);
        figure
            .caption
            .push(format!("Scenario {scenario}, {inputs}, isrlab {version}."));
    }
    figures
}

/// Builds the figures of a replay. A figure about lag or timestamps is more telling than the general ones.
fn of_replay(details: &Details) -> Vec<Figure> {
    let mut figures = vec![
        lag::figure(details),
        timestamps::figure(details),
        overview::figure(details),
    ];

    let position = if details.runs.iter().any(needs_timeline_first) {
        0
    } else {
        figures.len()
    };
    figures.insert(position, timeline::figure(details));
    figures.extend([wait::figure(details), latency::figure(details)]);
    figures.into_iter().flatten().collect()
}

/// Whether a run lost records, or is about the ISR of one partition. Only the timeline shows how either came about.
fn needs_timeline_first(run: &RunDetails) -> bool {
    let value = |metric| run.record.value(metric).unwrap_or(0.0);
    let is_about_one_isr = run.log.layout.partitions.len() == 1
        && !run.spec.has_limits()
        && value(MetricId::IsrShrinks) > 0.0
        && value(MetricId::LeaderChanges) == 0.0;
    is_about_one_isr || !run.summary.history.losses.is_empty()
}

/// Whether the plan varies the key of a `key=value` text. A varied value replaces that of a properties file.
fn is_varied(plan: &Plan, assignment: &str) -> bool {
    let key = assignment.split('=').next().unwrap_or(assignment);
    let name = key.trim_start_matches("properties.");
    plan.axes
        .iter()
        .any(|axis| axis.key().trim_start_matches("settings.") == name)
}
