//! The documents of a replay and a sweep, and the sections that searches and real runs share with them.
//!
//! No sentence repeats a number of a table, except the headline. The table of [`HEADLINES`] chooses the metrics.

mod capacity;
mod checks;
mod clients;
mod grids;
mod headline;
mod incidents;
mod lag;
mod real;
mod search;
mod story;
mod timestamps;

use isrlab_runner::folder::Folder;
use isrlab_runner::{CellResult, CheckKind, HEADLINES, Plan, Results, Statistic, VERSION};
use isrlab_sim::event::Cause;
use isrlab_sim::summary::{METRICS, MetricId};
use itertools::{Itertools, chain};
pub use real::reproduction;
pub use search::search;
use serde_json::json;

use super::{Block, Cell, Document, Section, TableBuilder, Verdict, non_empty};
use crate::figure::Figure;
use crate::grid::{Estimate, Grid};
use crate::group::grouped;
use crate::human::{self, counted};
use crate::run_log::{Details, RunDetails};
use crate::wording;

/// The metrics that the table of results has besides those of harms and expectations, unless they are 0.
const ALWAYS_SHOWN: [MetricId; 9] = [
    MetricId::RecordsLost,
    MetricId::RecordsFailed,
    MetricId::UnderMinIsrClockMs,
    MetricId::UnderReplicatedClockMs,
    MetricId::IsrShrinks,
    MetricId::IsrExpands,
    MetricId::IsrShrinkFirstMs,
    MetricId::ProduceLatencyP99Ms,
    MetricId::RecordsAppended,
];
const UNLABELLED_MAX: usize = 2;
/// More profiles than this are counted, not named.
const NAMED_MAX: usize = 3;
/// The maximum number of rows in a table of details.
const ROWS_MAX: usize = 20;

/// Builds the document of `isrlab replay`. `details` are empty unless it is complete.
pub fn replay(
    results: &Results,
    details: &Details,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let grid = Grid::new(results);
    let first = metrics(&grid, UNLABELLED_MAX);
    simulated(&grid, first, details, figures, folder)
}

/// Builds the document of `isrlab sweep`.
pub fn sweep(results: &Results, figures: &[Figure], folder: Option<&Folder>) -> Document {
    let grid = Grid::new(results);
    let first = if results.plan.axes.is_empty() {
        metrics(&grid, usize::MAX)
    } else {
        grids::section(&grid)
    };
    let mut document = simulated(&grid, first, &Details::default(), figures, folder);
    let remarks = &mut document.verdict.remarks;
    remarks.extend(grids::failure_rate(results));
    document
}

/// Builds a document about a written scenario.
fn simulated(
    grid: &Grid<'_>,
    first: Section,
    details: &Details,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let (results, plan) = (grid.results, &grid.results.plan);
    let is_about_one_isr = details.runs.iter().any(|run| {
        let value = |metric| run.record.value(metric).unwrap_or(0.0);
        run.log.layout.partitions.len() == 1
            && !run.spec.has_limits()
            && value(MetricId::IsrShrinks) > 0.0
            && value(MetricId::LeaderChanges) == 0.0
    });
    let figures = figures
        .iter()
        .sorted_by_key(|figure| match figure.name.as_str() {
            "timeline" if !is_about_one_isr => 2,
            "overview" => 1,
            _ => 0,
        });
    let figures = Section::new("figures", "Figures", figures.map(Block::from));
    let (problems, is_brief) = (checks::problems(results), checks::is_brief(results));
    // No table about the cluster explains a mistake in a formula.
    let causes = problems.iter().map(|totals| &*totals[0].check.cause);
    let blames_formula = causes.dedup().eq([Cause::OwnFormula.name()]);
    let mut sections = arranged(plan, [first, figures], details, is_brief || blames_formula);
    let mut list = checks::list(results, &problems, checks::quote);
    if is_brief {
        list = Block::on_page([list]);
    }
    let is_example = checks::has_true_summary(results);
    let tally = checks::tally(
        results,
        is_example,
        Some(checks::HOW_TO_RESUME),
        checks::quote,
    );
    let blocks = chain!([list], tally, caveats(results).map(Block::Note));
    sections.extend([
        checks::section(!problems.is_empty() && !is_brief, blocks),
        story::section(plan, details, is_brief),
        Section::new("metrics", "All metrics", all_metrics(grid)),
        reproduce(results, &same_bytes()),
    ]);
    let answers = [lag::answer(details), timestamps::answer(details)].concat();
    if !is_brief || answers.is_empty() {
        let verdict = headline::verdict(grid, &answers);
        return document(results, scope(grid), verdict, sections, folder);
    }
    let summary = plan.scenario.file().summary().lines().map(Block::note);
    sections.insert(
        0,
        Section::new("question", "Question", summary).titled(false),
    );
    let main_files = folder.map(|folder| {
        let stems = ["lag.", "timestamps.", "checks.", "report."];
        let all = folder.manifest.files.iter();
        let mut main = all.filter(|file| stems.iter().any(|it| file.starts_with(it)));
        files(folder, &format!("{} and more", main.join(", ")))
    });
    sections.extend(main_files);
    let verdict = headline::from_answers(grid, answers);
    document(results, scope(grid), verdict, sections, None)
}

fn files(folder: &Folder, names: &str) -> Section {
    let path = folder.path().display();
    Section::new("", "", [Block::Note(format!("Files in {path}: {names}"))])
}

/// Adds the sections about the details of one seed, and puts the most relevant first.
///
/// Lags and timestamps precede the results, unless those are about several seeds, or an ISR or a leader changed.
/// If the report then `is_brief`, the terminal shows only their comparisons.
fn arranged(
    plan: &Plan,
    [mut results, figures]: [Section; 2],
    details: &Details,
    is_brief: bool,
) -> Vec<Section> {
    let backlog = Section::new("backlog", "Backlog", lag::backlogs(details));
    let comparisons = non_empty([
        Section::new("lag", "Reported lag", lag::comparison(details)),
        Section::new(
            "timestamps",
            "Timestamps",
            timestamps::blocks(details, plan.seeds.count > 1),
        ),
    ]);
    let cluster = non_empty([
        Section::new(
            "bottlenecks",
            "Capacity and operations",
            capacity::blocks(details),
        ),
        Section::new("incidents", "Incidents", incidents::blocks(details)),
    ]);
    if plan.seeds.count > 1
        && comparisons.len() + cluster.len() > 0
        && let Some(run) = details.runs.first()
    {
        let seed = run.record.seed;
        let note = format!("The details below are those of the worst seed, {seed}.");
        results.blocks.push(Block::Note(note));
    }
    let has_changes = details.runs.iter().any(|run| {
        [MetricId::IsrShrinks, MetricId::LeaderChanges]
            .into_iter()
            .any(|metric| run.record.value(metric) > Some(0.0))
    });
    if comparisons.is_empty() || plan.seeds.count > 1 || has_changes {
        chain!([results, figures, backlog], comparisons, cluster).collect()
    } else if is_brief {
        let others = chain!([backlog, results], cluster).map(Section::on_page);
        chain!(comparisons, [figures], others).collect()
    } else {
        chain!([backlog], comparisons, [figures, results], cluster).collect()
    }
}

/// Adds the list of files. `data` has only the findings, so the caller adds the serialised `results` if it prints JSON.
fn document(
    results: &Results,
    scope: String,
    verdict: Verdict,
    mut sections: Vec<Section>,
    folder: Option<&Folder>,
) -> Document {
    let plan = &results.plan;
    sections.extend(folder.map(|it| files(it, &it.manifest.files.join(", "))));
    let findings = checks::findings(results)
        .into_iter()
        .map(|(finding, totals)| {
            let mut entry = json!(finding);
            entry["outcome"] = json!(totals[0].outcome);
            entry
        });
    Document {
        kind: plan.kind.into(),
        name: plan.scenario.name().to_owned(),
        title: plan.scenario.title().trim_end_matches('.').into(),
        scope,
        verdict,
        sections: non_empty(sections),
        data: json!({ "findings": findings.collect_vec() }),
    }
}

fn scope(grid: &Grid<'_>) -> String {
    let plan = &grid.results.plan;
    if plan.axes.is_empty() {
        let length = human::length(plan.scenario.duration());
        let seeds = human::seeds(plan.seeds.first, plan.seeds.count);
        return format!("{length} of virtual time, {seeds}");
    }
    let profiles = match &plan.profiles[..] {
        [only] => only.name().to_owned(),
        all => counted(all.len(), "profile"),
    };
    let keys = grid
        .keys
        .iter()
        .map(|key| format!("{} of {}", counted(key.values.len(), "value"), key.title));
    let mut factors = keys.chain([profiles, counted(plan.seeds.count, "seed")]);
    format!("{} = {}", factors.join(" × "), counted(plan.runs(), "run"))
}

/// Tabulates the metrics of a plan without varied keys.
fn metrics(grid: &Grid<'_>, unlabelled_max: usize) -> Section {
    let Results { plan, cells, .. } = grid.results;
    // Many metrics without a label would swamp the table. checks.csv and the page have their values.
    let (mut asked, unlabelled): (Vec<_>, Vec<_>) = (plan.asked_metrics().into_iter().unique())
        .partition(|it| it.metric().is_some_and(|it| it.label.is_some()));
    if unlabelled.len() <= unlabelled_max {
        asked.extend(unlabelled);
    }
    let is_harm = |name: &str| {
        grid.results
            .of_kind(CheckKind::Harm)
            .any(|it| it.check.name == name)
    };
    // The time without a leader takes the place of the first shrink, which is usually the end of that time.
    let replaced =
        is_harm(MetricId::LeaderlessMsMax.metric().name).then_some(MetricId::IsrShrinkFirstMs);
    let shown = HEADLINES.iter().filter(|row| {
        (ALWAYS_SHOWN.contains(&row.metric) && replaced != Some(row.metric))
            || (is_harm(row.name())
                && row
                    .harm
                    .as_ref()
                    .is_some_and(|harm| harm.clause.contains("{}")))
    });
    let flapped = (plan.seeds.count > 1).then_some(Statistic::FLAPPED);
    let all = shown
        .map(|row| row.metric.into())
        .chain(flapped)
        .chain(asked)
        .unique();
    let extremes = |metric| {
        cells
            .iter()
            .flat_map(move |cell| [cell.metric(metric).min(), cell.metric(metric).max()])
            .flatten()
    };
    let (zeros, metrics): (Vec<_>, Vec<_>) = all
        .filter(|&metric| extremes(metric).count() > 0)
        .partition(|&metric| extremes(metric).all(|value| value == 0.0));
    let number =
        |metric: Statistic, value| Cell::number(value, |value| wording::value(metric, value));
    let table = if plan.seeds.count == 1 {
        let mut table = TableBuilder::new("Results", cells);
        table.text("profile", |cell| cell.profile.clone());
        for name in checks::named_properties(plan) {
            table.text(name, |cell| {
                checks::result_in(grid.results, cell.cell, name)
            });
        }
        for metric in metrics {
            table
                .number(wording::label(metric), |cell| {
                    number(metric, cell.metric(metric).max())
                })
                .help(&wording::doc(metric));
        }
        table.build()
    } else {
        let extreme = |metric: Statistic, value: Option<f64>| {
            number(metric, value.filter(|_| !metric.is_share()))
        };
        TableBuilder::new("Results", metrics.into_iter().cartesian_product(cells))
            .text("metric", |&(metric, _)| wording::label(metric))
            .text("profile", |(_, cell)| cell.profile.clone())
            .number("runs", |&(metric, cell)| {
                Cell::count(cell.metric(metric).count())
            })
            .help("Runs in which the metric has a value")
            .number("mean (95 % interval)", |&(metric, cell)| {
                if wording::is_maximum(metric) {
                    "–".into()
                } else {
                    Estimate::of(cell, metric).text(metric).into()
                }
            })
            .number("min", |&(metric, cell)| {
                extreme(metric, cell.metric(metric).min())
            })
            .number("max", |&(metric, cell)| {
                extreme(metric, cell.metric(metric).max())
            })
            .build()
    };
    // Without a network between producers and brokers there is no latency to measure.
    let zeros = zeros
        .into_iter()
        .filter(|&metric| metric != MetricId::ProduceLatencyP99Ms.into())
        .map(wording::label)
        .join(", ");
    let note = (!zeros.is_empty()).then(|| format!("Always 0: {zeros}."));
    Section::new("results", "Results", chain!([table], note.map(Block::Note)))
}

/// Tabulates every metric that is not 0, unless keys are varied.
fn all_metrics(grid: &Grid<'_>) -> Option<Block> {
    let cells = &grid.results.cells;
    let is_set = |cell: &CellResult, metric| {
        Estimate::of(cell, metric)
            .value
            .is_some_and(|value| value != 0.0)
    };
    grid.keys.is_empty().then(|| {
        let mut table = TableBuilder::new(
            "All metrics",
            METRICS
                .iter()
                .map(|it| Statistic::from(it.id))
                .filter(|&metric| cells.iter().any(|cell| is_set(cell, metric))),
        );
        table.text("metric", |&metric| Cell {
            subtext: format!("{}: {}", metric.name(), wording::doc(metric)),
            ..grid.title(metric).into()
        });
        for cell in cells {
            table.number(&cell.profile, |&metric| {
                Estimate::of(cell, metric).text(metric).into()
            });
        }
        Block::collapsed("Every metric that is not 0", [table.build()])
    })
}

/// Returns the sentences about the simulator, the load and the clients without which the results could mislead.
fn caveats(results: &Results) -> impl Iterator<Item = String> {
    let plan = &results.plan;
    let missing = results.not_simulated.iter();
    let missing = missing.map(|it| format!("Not simulated: {it}"));
    let parts = results.not_validated.iter().join(", ");
    let parts = (!parts.is_empty()).then(|| format!("Not validated against real Kafka: {parts}."));
    let cells = plan.corner_cells();
    let scale = cells
        .iter()
        .flat_map(|cell| &cell.spec.producers)
        .map(|producer| producer.scale)
        .max();
    let coarse = scale.filter(|&factor| factor > 1).map(|factor| {
        format!(
            "The load is coarse: up to {factor} arrivals of a producer were merged into one. Bytes per second and \
             recovery times are close to those of an exact run. Latencies, numbers of requests, counts of lost \
             and failed records, and whether producers keep up are not exact. \
             For an exact run, add --set load.scale=1."
        )
    });
    let rates = cells
        .iter()
        .flat_map(|cell| cell.scenario.file().clone_rates())
        .unique()
        .collect_vec();
    let specs = cells.iter().take(plan.profiles.len()).map(|it| &it.spec);
    chain!(missing, parts, rates, coarse, clients::differences(specs))
}

fn same_bytes() -> String {
    format!(
        "Version {VERSION} of isrlab writes the same bytes on every machine and with any number of threads."
    )
}

fn reproduce(results: &Results, repeatability: &str) -> Section {
    let plan = &results.plan;
    let files = plan
        .scenario
        .layers()
        .iter()
        .filter(|layer| layer.key().is_none());
    let files = files.map(|layer| {
        let label = layer
            .option()
            .map(|(option, file)| format!("{option} {file}:"));
        Block::command(&label.unwrap_or_default(), layer.text())
    });
    let about = plan.scenario.file().about().split("\n\n");
    let blocks = about.map(str::trim).map(Block::text).chain([
        Block::command("All runs:", &results.command),
        Block::note(repeatability),
        Block::collapsed("Scenario file", files),
    ]);
    Section::new("reproduce", "Reproduce", [Block::on_page(blocks)])
}

impl Details {
    /// Returns the values of all runs. Equal values are merged, and have the names of their profiles; none if all have them.
    fn merged<'a, T: PartialEq>(
        &'a self,
        of_run: impl Fn(&'a RunDetails) -> Vec<T>,
    ) -> Vec<(T, String)> {
        let all = self.runs.iter().flat_map(|run| {
            of_run(run)
                .into_iter()
                .map(|value| (value, run.spec.profile.name()))
        });
        let names = |names: Vec<&str>| {
            if names.len() == self.runs.len() {
                String::new()
            } else {
                names.join(", ")
            }
        };
        grouped(all)
            .into_iter()
            .map(|(value, profiles)| (value, names(profiles)))
            .collect()
    }

    /// Tabulates the first rows of each run. A column whose cells are all empty is left out.
    fn table<const N: usize>(
        &self,
        titles: [&str; N],
        rows: impl Fn(&RunDetails) -> Vec<[Cell; N]>,
    ) -> Vec<Block> {
        let merged = self.merged(|run| rows(run).into_iter().take(ROWS_MAX).collect());
        let mut table = TableBuilder::new(titles[0], &merged);
        if merged.iter().any(|(_, profiles)| !profiles.is_empty()) {
            table.text("profile", |(_, profiles)| {
                if profiles.is_empty() {
                    "all".to_owned()
                } else {
                    profiles.clone()
                }
            });
        }
        for (index, title) in titles.into_iter().enumerate() {
            if merged.iter().any(|(cells, _)| cells[index].value.is_some()) {
                table.number(title, |(cells, _)| cells[index].clone());
            } else if merged
                .iter()
                .any(|(cells, _)| !cells[index].text.is_empty())
            {
                table.text(title, |(cells, _)| cells[index].clone());
            }
        }
        let most = self
            .runs
            .iter()
            .map(|run| rows(run).len())
            .max()
            .filter(|&rows| rows > ROWS_MAX);
        let note = most.map(|rows| format!("These are the worst {ROWS_MAX} of {rows} rows."));
        chain!([table.build()], note.map(Block::Note)).collect()
    }

    /// Returns the clauses of all runs. One that only some runs have begins with their profiles.
    fn clauses(&self, of_run: impl Fn(&RunDetails) -> Vec<String>) -> Vec<String> {
        let merged = self.merged(of_run).into_iter();
        let clauses = merged.map(|(clause, profiles)| match profiles.as_str() {
            "" => clause,
            _ => format!("under {profiles}, {clause}"),
        });
        clauses.collect()
    }

    /// Returns a note for each clause, with the profiles that have it.
    fn notes(&self, clauses: impl Fn(&RunDetails) -> Vec<String>) -> Vec<Block> {
        let notes =
            self.merged(clauses)
                .into_iter()
                .map(|(clause, profiles)| match profiles.as_str() {
                    "" => human::capitalized(&clause) + ".",
                    _ => format!("{profiles}: {clause}."),
                });
        notes.map(Block::Note).collect()
    }
}
