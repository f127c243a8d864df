//! The documents of a replay and a sweep, and the sections that searches and real runs share with them.
//!
//! By default the terminal has the answer, one table, every failure, and the next command. `--verbose` and the
//! page have the other tables. The table of [`HEADLINES`] chooses the metrics.
//!
//! [`Results`] has the statistics of each *cell*: one profile with one value of each varied key, over all seeds.
//! Only a replay also has [`Details`], which hold one whole run of each profile. A *clause* is a sentence without its
//! capital letter and full stop. Start reading at [`simulated`], which puts the sections together.

mod capacity;
mod checks;
mod clients;
mod differences;
mod grids;
mod headline;
mod incidents;
mod lag;
mod real;
mod search;
mod story;
mod timestamps;

use isrlab_runner::folder::{Folder, REPORT_FILE};
use isrlab_runner::{CellResult, CheckId, HEADLINES, Plan, Results, Statistic, VERSION};
use isrlab_sim::summary::{METRICS, MetricId};
use itertools::{Itertools, chain};
pub use real::reproduction;
pub use search::search;
use serde_json::json;

use super::{Block, Cell, Document, INTRODUCTION, Section, TableBuilder, Verdict, non_empty};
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
/// The number of properties and metrics in the table of results, without `--verbose`.
const BRIEF_COLUMNS_MAX: usize = 6;
/// A replay tabulates the metrics without a label only if there are at most this many. More would swamp the table.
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
    let main_table = metrics(&grid, UNLABELLED_MAX);
    let mut document = simulated(&grid, main_table, details, figures, folder);
    suggest(&mut document, after_replay(results));
    document
}

/// Builds the document of `isrlab sweep`.
pub fn sweep(results: &Results, figures: &[Figure], folder: Option<&Folder>) -> Document {
    let grid = Grid::new(results);
    let main_table = if results.plan.axes.is_empty() {
        metrics(&grid, usize::MAX)
    } else {
        grids::section(&grid)
    };
    let mut document = simulated(&grid, main_table, &Details::default(), figures, folder);
    let remarks = &mut document.verdict.remarks;
    remarks.extend(grids::failure_rate(results));
    suggest(&mut document, after_sweep(results));
    document
}

/// Ends the terminal text with the next command, in one paragraph with the list of files.
fn suggest(document: &mut Document, next: Option<Block>) {
    // The list of files is the only section that the page lacks.
    match document.sections.last_mut() {
        Some(files) if !files.is_on_page() => files.blocks.extend(next),
        _ => document.sections.push(Section::terminal_only(next)),
    }
}

/// Suggests the same replay with `--verbose`, if it is complete.
fn after_replay(results: &Results) -> Option<Block> {
    let command = format!("{} --verbose", results.plan.short_replay_command());
    results
        .is_complete()
        .then(|| Block::brief(Block::next("see the details", &command)))
}

/// Suggests a replay of the worst run of a complete sweep. If none failed, it prefers a run with a custom rule.
fn after_sweep(results: &Results) -> Option<Block> {
    if !results.is_complete() {
        return None;
    }

    let worst = results.worst_cell()?;
    let has_rule = |cell: &CellResult| results.plan.profile(cell.cell).custom_rule().is_some();
    let (purpose, cell) = match worst.runs_failed {
        0 => (
            "look at one run",
            results.worst_cell_among(has_rule).unwrap_or(worst),
        ),
        _ => ("look at a run that failed", worst),
    };
    let command = results.plan.repeat_command(cell.cell, cell.worst_seed);
    Some(Block::next(purpose, &format!("{command} --verbose")))
}

/// Builds the document of a replay or a sweep. `metrics` is the section with the table of results, or with the grids.
fn simulated(
    grid: &Grid<'_>,
    metrics: Section,
    details: &Details,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let results = grid.results;
    let subject = Subject::of(&results.plan, details);

    let figures = figure_section(figures, details);
    let mut sections = arranged(results, metrics, figures, details, subject);
    // The differences follow the main table.
    sections.insert(1, differences::section(grid));
    sections.extend([
        check_section(results),
        story::section(results, details).verbose(),
        Section::new("metrics", "All metrics", all_metrics(grid)),
        reproduce(results, &same_bytes()),
    ]);
    sections.insert(0, background(results));
    if let Some(introduction) = introduction(results) {
        sections.insert(0, introduction);
    }

    let verdict = verdict(grid, details, subject);
    document(results, scope(grid), verdict, sections, folder)
}

/// Orders the figures. The general ones come last, but the timeline stays in front if the run is about one ISR.
fn figure_section(figures: &[Figure], details: &Details) -> Section {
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
            "latency" => 3,
            "timeline" if !is_about_one_isr => 2,
            "overview" => 1,
            _ => 0,
        });
    Section::new("figures", "Figures", figures.map(Block::from))
}

/// Lists the checks that did not pass, counts the others, and adds the caveats.
fn check_section(results: &Results) -> Section {
    let mut list = checks::list(results, &checks::problems(results), checks::quote);
    if checks::is_brief(results) {
        list = Block::verbose([list]);
    }
    let tally = checks::tally(results, Some(checks::HOW_TO_RESUME), checks::quote);
    checks::section(chain!([list], tally, caveats(results)))
}

/// Returns the scenario's summary if it describes these runs, or else the title of an unchanged built-in scenario.
fn introduction(results: &Results) -> Option<Section> {
    let plan = &results.plan;
    if checks::has_true_summary(results) {
        let summary = plan.scenario.file().summary().lines().collect_vec();
        let summary = Block::prose(&summary, Block::Note);
        Some(Section::new(INTRODUCTION, "Question", summary).without_title_in_text())
    } else if plan.scenario.is_built_in() && plan.axes.is_empty() && plan.overrides().is_empty() {
        let title = Block::brief(Block::Note(format!("Scenario: {}", plan.scenario.title())));
        Some(Section::new(INTRODUCTION, "", [title]))
    } else {
        None
    }
}

/// Returns a note that defines terms. If the scenario's summary introduces them, the note needs `--verbose`.
fn definition(results: &Results, text: &str) -> Block {
    let note = Block::note(text);
    if checks::has_true_summary(results) {
        Block::verbose([note])
    } else {
        note
    }
}

/// Builds the verdict. The *answers* are clauses about lag formulas and timestamps.
/// They are the headline of a [brief](checks::is_brief) report, and otherwise only remarks.
fn verdict(grid: &Grid<'_>, details: &Details, subject: Subject) -> Verdict {
    let mut answers = timestamps::answer(details);
    if subject == Subject::Formulas {
        answers.splice(..0, lag::answer(details));
    }

    if checks::is_brief(grid.results) && !answers.is_empty() {
        headline::from_answers(grid, answers)
    } else {
        let run = which_run(grid.results, details);
        let of_run = answers.into_iter().map(|answer| run.clone() + &answer);
        let clauses = events(details, &run).chain(of_run).collect_vec();
        headline::verdict(grid, &clauses)
    }
}

/// Returns the start of a clause about the run in `details`, such as `with seed 7, `.
/// It is empty if each profile has only one run.
fn which_run(results: &Results, details: &Details) -> String {
    let plan = &results.plan;
    let Some(RunDetails { record, .. }) = details.runs.first() else {
        return String::new();
    };

    let is_one_of_profiles = details.runs.len() < plan.profiles.len();
    let profile = is_one_of_profiles.then(|| plan.profile(record.cell).name().to_owned());
    let seed = (plan.seeds.count > 1).then(|| format!("seed {}", record.seed));
    let names = chain!(profile, plan.settings(record.cell), seed).collect_vec();
    if names.is_empty() {
        return String::new();
    }
    format!("with {}, ", human::listed(names))
}

/// Returns the clauses that say what happened to brokers, partitions and readers. `run` comes from [`which_run`].
fn events(details: &Details, run: &str) -> impl Iterator<Item = String> {
    let of_run = move |clause: String| format!("{run}{clause}");
    chain!(
        incidents::broker_timeout(details).map(of_run),
        incidents::rare_heartbeats(details).map(of_run),
        incidents::answer(details, run),
        lag::unprocessed(details).into_iter().map(of_run)
    )
}

/// Adds to the document of a sweep what happened in the one run of `details`.
pub fn add_events(document: &mut Document, results: &Results, details: &Details) {
    let run = which_run(results, details);
    let sentences = events(details, &run).map(|clause| headline::sentence(&clause));
    document.verdict.remarks.extend(sentences);
}

/// Names the written files in the terminal.
fn files(folder: &Folder) -> Section {
    let path = folder.path().display();
    let line = |names: String| Block::Note(format!("Files in {path}: {names}"));
    let brief = line(format!("{REPORT_FILE} and more"));
    let verbose = line(folder.manifest.files.join(", "));
    Section::terminal_only([Block::brief(brief), Block::verbose([verbose])])
}

/// The subject of the one table that the terminal shows by default.
#[derive(Clone, Copy, PartialEq)]
enum Subject {
    Metrics,
    Backlogs,
    Formulas,
    Timestamps,
}

impl Subject {
    /// Chooses the subject. All tables but that of metrics are about one seed. They also matter less than a change of
    /// an ISR or a leader, unless the scenario has its own formulas.
    fn of(plan: &Plan, details: &Details) -> Self {
        let has_changes = details.runs.iter().any(|run| {
            [MetricId::IsrShrinks, MetricId::LeaderChanges]
                .into_iter()
                .any(|metric| run.record.value(metric) > Some(0.0))
        });
        let readers = details
            .runs
            .iter()
            .flat_map(|run| run.end_of_load().lag.readers.values())
            .collect_vec();

        if plan.seeds.count > 1 || details.runs.is_empty() {
            Subject::Metrics
        } else if !readers.is_empty() && !plan.scenario.formulas().is_empty() {
            Subject::Formulas
        } else if has_changes {
            Subject::Metrics
        } else if readers
            .iter()
            .any(|reader| reader.backlog.progress().is_behind() || reader.unprocessed() > 0)
        {
            Subject::Backlogs
        } else if !readers.is_empty() {
            Subject::Formulas
        } else if timestamps::answer(details).is_empty() {
            Subject::Metrics
        } else {
            Subject::Timestamps
        }
    }
}

/// Returns the table about `subject`, the figures, and then the details for `--verbose`.
fn arranged(
    results: &Results,
    mut metrics: Section,
    figures: Section,
    details: &Details,
    subject: Subject,
) -> Vec<Section> {
    if results.plan.seeds.count > 1
        && let Some(run) = details.runs.first()
    {
        let reason = if results.outcome().is_failure() {
            "which failed"
        } else {
            "in which clients and replicas were affected most"
        };
        let seed = run.record.seed;
        metrics.blocks.push(Block::Note(format!(
            "The figures and details show seed {seed}, {reason}."
        )));
    }

    let backlogs = Section::new("backlog", "Backlog", lag::backlogs(details));
    let formulas = Section::new("lag", "Reported lag", lag::comparison(results, details));
    let timestamps = Section::new(
        "timestamps",
        "Timestamps",
        timestamps::blocks(results, details),
    );
    let tables = [
        (Subject::Metrics, metrics),
        (Subject::Backlogs, backlogs),
        (Subject::Formulas, formulas),
        (Subject::Timestamps, timestamps),
    ];

    let mut sections = vec![figures];
    for (about, section) in tables {
        if about == subject {
            sections.insert(0, section.without_title_in_text());
        } else {
            sections.push(section.without_title_in_text().verbose());
        }
    }

    sections.extend([
        Section::new(
            "bottlenecks",
            "Capacity and maintenance",
            capacity::blocks(details),
        )
        .without_title_in_text(),
        Section::new("incidents", "Incidents", incidents::blocks(details)).without_title_in_text(),
    ]);
    sections
}

/// Completes a document about runs, and adds the list of files.
///
/// The document's `data` has only the findings, so the caller adds the serialised `results` if it prints JSON.
fn document(
    results: &Results,
    scope: String,
    verdict: Verdict,
    mut sections: Vec<Section>,
    folder: Option<&Folder>,
) -> Document {
    let plan = &results.plan;
    sections.extend(folder.map(files));

    let findings = checks::findings(results).into_iter().map(|found| {
        json!({
            "kind": found.finding.kind,
            "property": found.finding.property,
            "cause": found.finding.detail,
            "outcome": found.worst().outcome,
        })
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

/// Describes the size of the plan, such as `3 values of KEY × 2 profiles × 5 seeds = 30 runs`.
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
    let product = factors.join(" × ");
    let runs = counted(plan.runs(), "run");

    // The product is too high if a key cannot affect some profile.
    if plan.combinations() < plan.cells() {
        let ignored = plan.profiles.iter().filter_map(|profile| {
            let axes = plan.axes.iter().filter(|axis| !plan.affects(axis, profile));
            let keys = human::listed(axes.map(|axis| axis.key()));
            (!keys.is_empty()).then(|| {
                format!(
                    "{} ignores {keys}, so it runs once for all values",
                    profile.name()
                )
            })
        });
        format!("{product}: {runs} ({})", ignored.format("; "))
    } else {
        format!("{product} = {runs}")
    }
}

/// Tabulates the metrics of a plan without varied keys.
///
/// The brief table has the most important metrics. `--verbose` has all that are not always 0, and names the others.
fn metrics(grid: &Grid<'_>, unlabelled_max: usize) -> Section {
    let Results { plan, cells, .. } = grid.results;
    let extremes = |metric: Statistic| {
        cells
            .iter()
            .flat_map(move |cell| [cell.metric(metric).min(), cell.metric(metric).max()])
            .flatten()
    };
    let is_zero = |metric: &Statistic| extremes(*metric).all(|value| value == 0.0);

    let asked = asked_metrics(plan, unlabelled_max);
    let mut all = candidate_metrics(grid.results, &asked);
    all.retain(|&metric| extremes(metric).count() > 0);
    let (zeros, others): (Vec<_>, Vec<_>) = all.iter().copied().partition(is_zero);

    // The asked metrics get their columns first, but the chosen ones keep the order of `all`.
    let room = BRIEF_COLUMNS_MAX.saturating_sub(checks::named_properties(plan).count());
    let chosen = all
        .iter()
        .copied()
        .filter(|metric| asked.contains(metric) || !is_zero(metric))
        .sorted_by_key(|metric| !asked.contains(metric))
        .take(room.max(1))
        .collect_vec();
    let main = all.into_iter().filter(|metric| chosen.contains(metric));

    // Without a network between producers and brokers there is no latency to measure.
    let zeros = zeros
        .into_iter()
        .filter(|&metric| metric != MetricId::ProduceLatencyP99Ms.into())
        .map(wording::label)
        .join(", ");
    let note = (!zeros.is_empty()).then(|| Block::Note(format!("Always 0: {zeros}.")));

    let table = |metrics: Vec<Statistic>| {
        let subjects = subjects_note(plan, &metrics);
        chain!([metric_table(grid, metrics)], subjects)
    };
    let blocks = chain!(
        table(main.collect()).map(Block::brief),
        [Block::verbose(table(others).chain(note))]
    );
    Section::new("results", "Results", blocks)
}

/// Returns the metrics that matter even if they are 0: those of `--plot` and of the expectations, and with faults the
/// lost records.
fn asked_metrics(plan: &Plan, unlabelled_max: usize) -> Vec<Statistic> {
    let has_label = |statistic: &Statistic| {
        statistic
            .metric()
            .is_some_and(|metric| metric.label.is_some())
    };
    let (mut asked, unlabelled): (Vec<_>, Vec<_>) = plan
        .asked_metrics()
        .into_iter()
        .unique()
        .partition(has_label);

    // Many metrics without a label would swamp the table. checks.csv and the page have their values.
    if unlabelled.len() <= unlabelled_max {
        asked.extend(unlabelled);
    }
    if !plan.scenario.file().faults.is_empty() {
        asked.push(MetricId::RecordsLost.into());
    }
    asked
}

/// Returns each metric that the table of results may show, in the order of the table.
fn candidate_metrics(results: &Results, asked: &[Statistic]) -> Vec<Statistic> {
    let is_harm = |metric| results.about(CheckId::Harm(metric)).next().is_some();
    // The time without a leader takes the place of the first shrink, which is usually the end of that time.
    let replaced = is_harm(MetricId::LeaderlessMsMax).then_some(MetricId::IsrShrinkFirstMs);
    let headlines = HEADLINES.iter().filter(|row| {
        let is_standard = ALWAYS_SHOWN.contains(&row.metric) && replaced != Some(row.metric);
        let quotes_value = row
            .harm
            .as_ref()
            .is_some_and(|harm| harm.clause.contains("{}"));
        is_standard || (is_harm(row.metric) && quotes_value)
    });

    let mut metrics = headlines
        .map(|row| Statistic::from(row.metric))
        .collect_vec();
    if results.plan.seeds.count > 1 {
        metrics.push(Statistic::FLAPPED);
    }
    metrics.extend_from_slice(asked);
    metrics.push(MetricId::IsrShrinksByLeader.into());
    metrics.into_iter().unique().collect()
}

/// Warns that a table of `metrics` covers all producers, if an expectation limits one of the metrics only for a part.
/// The expectation's key `of` names that part.
fn subjects_note(plan: &Plan, metrics: &[Statistic]) -> Option<Block> {
    let mut limits = Vec::new();
    for expectation in plan.scenario.expectations() {
        let Some(subject) = expectation.subject() else {
            continue;
        };
        for limited in expectation.metrics() {
            let metric = Statistic::from(limited.id);
            if metrics.contains(&metric) {
                limits.push((metric, subject));
            }
        }
    }

    let sentences = grouped(limits.into_iter().unique())
        .into_iter()
        .map(|(metric, subjects)| {
            format!(
                "A limit on \"{}\" applies only to {}.",
                wording::label(metric),
                human::listed(subjects)
            )
        })
        .join(" ");

    (!sentences.is_empty()).then(|| Block::Note(format!(
        "These values are of all producers. {sentences} producers.csv has the values of each producer."
    )))
}

/// Tabulates `metrics` in the layout that suits the number of seeds.
fn metric_table(grid: &Grid<'_>, metrics: Vec<Statistic>) -> Block {
    if grid.results.plan.seeds.count == 1 {
        one_seed_table(grid, metrics)
    } else {
        statistics_table(&grid.results.cells, metrics)
    }
}

/// Shows a value in the unit of its metric, or a dash for `None`.
fn value_cell(metric: Statistic, value: Option<f64>) -> Cell {
    Cell::number(value, |value| wording::value(metric, value))
}

/// Returns a table with a row for each profile, and a column for each named property and each metric.
fn one_seed_table(grid: &Grid<'_>, metrics: Vec<Statistic>) -> Block {
    let Results { plan, cells, .. } = grid.results;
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
                value_cell(metric, cell.metric(metric).max())
            })
            .help(&wording::doc(metric));
    }
    table.build()
}

/// Returns a table of statistics over the seeds, with a row for each metric under each profile.
fn statistics_table(cells: &[CellResult], metrics: Vec<Statistic>) -> Block {
    // A share of runs has no meaningful minimum or maximum.
    let extreme = |metric: Statistic, value: Option<f64>| {
        value_cell(metric, if metric.is_share() { None } else { value })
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
}

/// Tabulates every metric that is not 0, unless keys are varied.
fn all_metrics(grid: &Grid<'_>) -> Option<Block> {
    if !grid.keys.is_empty() {
        return None;
    }

    let cells = &grid.results.cells;
    let is_set = |cell: &CellResult, metric| {
        Estimate::of(cell, metric)
            .value
            .is_some_and(|value| value != 0.0)
    };
    let metrics = METRICS
        .iter()
        .map(|metric| Statistic::from(metric.id))
        .filter(|&metric| cells.iter().any(|cell| is_set(cell, metric)));

    let mut table = TableBuilder::new("All metrics", metrics);
    table.text("metric", |&metric| Cell {
        subtext: format!("{}: {}", metric.name(), wording::doc(metric)),
        ..grid.title(metric).into()
    });
    for cell in cells {
        table.number(&cell.profile, |&metric| {
            Estimate::of(cell, metric).text(metric).into()
        });
    }
    Some(Block::collapsed(
        "Every metric that is not 0",
        [table.build()],
    ))
}

/// Returns the sentences about the simulator, the load and the clients without which the results could mislead.
fn caveats(results: &Results) -> impl Iterator<Item = Block> {
    let plan = &results.plan;
    let missing = results
        .not_simulated
        .iter()
        .map(|feature| format!("Not simulated: {feature}"));
    let parts = results.not_validated.iter().join(", ");
    let parts = (!parts.is_empty()).then(|| format!("Not validated against real Kafka: {parts}."));

    let cells = plan.corner_cells();
    let rates = cells
        .iter()
        .flat_map(|cell| cell.scenario.file().clone_rates())
        .unique()
        .collect_vec();
    // The corner cells begin with one cell of each profile.
    let specs = cells
        .iter()
        .take(plan.profiles.len())
        .map(|cell| &cell.spec);
    chain!(missing, parts, rates, clients::differences(specs)).map(Block::Note)
}

/// States that simulated runs are deterministic.
fn same_bytes() -> String {
    format!(
        "Version {VERSION} of isrlab writes the same bytes with any number of threads. We tested that on x86-64 Linux."
    )
}

/// Builds the page's section with the scenario's `about`.
fn background(results: &Results) -> Section {
    let about = results.plan.scenario.file().about();
    let paragraphs = about.split("\n\n").map(str::trim).collect_vec();
    let blocks = Block::prose(&paragraphs, Block::Text);
    Section::new("about", "About the scenario", [Block::on_page(blocks)])
}

/// Builds the page's section with the command and the input files. `repeatability` says how exact a repetition is.
fn reproduce(results: &Results, repeatability: &str) -> Section {
    let plan = &results.plan;
    let layers = plan.scenario.layers();

    // A layer is one source of the scenario's settings. Those without a key are whole files.
    let mut files = Vec::new();
    for layer in layers.iter().filter(|layer| layer.key().is_none()) {
        let label = layer
            .option()
            .map(|(option, file)| format!("{option} {file}:"));
        files.push(Block::command(&label.unwrap_or_default(), layer.text()));
    }

    // The report's reader may lack the files of `--properties`.
    let settings = layers
        .iter()
        .filter(|layer| layer.is_from_settings_file())
        .map(|layer| layer.text())
        .collect_vec();
    if !settings.is_empty() {
        files.push(Block::command(
            "Settings from --properties:",
            &settings.join("\n"),
        ));
    }

    let blocks = [
        Block::command("All runs:", &results.command),
        Block::note(repeatability),
        Block::collapsed("Scenario file", files),
    ];
    Section::new("reproduce", "Reproduce", [Block::on_page(blocks)])
}

/// The profiles whose runs have some value.
#[derive(PartialEq)]
enum Profiles {
    All,
    /// The names of the profiles, separated by commas.
    Only(String),
}

/// Whether a result of [`Details::table`] has any rows.
fn has_rows(table: &[Block]) -> bool {
    table.first().is_some_and(|block| !block.is_empty())
}

impl Details {
    /// Returns the values of all runs, and merges equal ones.
    ///
    /// Each value comes with the profiles that have it.
    fn merged<'a, T: PartialEq>(
        &'a self,
        of_run: impl Fn(&'a RunDetails) -> Vec<T>,
    ) -> Vec<(T, Profiles)> {
        let all = self.runs.iter().flat_map(|run| {
            of_run(run)
                .into_iter()
                .map(|value| (value, run.spec.profile.name()))
        });
        let names = |mut names: Vec<&str>| {
            // One run can have a value twice.
            names.dedup();
            if names.len() == self.runs.len() {
                Profiles::All
            } else {
                Profiles::Only(names.join(", "))
            }
        };
        grouped(all)
            .into_iter()
            .map(|(value, profiles)| (value, names(profiles)))
            .collect()
    }

    /// Tabulates the first rows of each run. A column whose cells are all empty is left out.
    ///
    /// The first block is always the table, even without rows. A note follows if rows were cut off.
    fn table<const N: usize>(
        &self,
        titles: [&str; N],
        rows: impl Fn(&RunDetails) -> Vec<[Cell; N]>,
    ) -> Vec<Block> {
        let merged = self.merged(|run| rows(run).into_iter().take(ROWS_MAX).collect());
        let mut table = TableBuilder::new(titles[0], &merged);
        if merged
            .iter()
            .any(|(_, profiles)| *profiles != Profiles::All)
        {
            table.text("profile", |(_, profiles)| match profiles {
                Profiles::All => "all".to_owned(),
                Profiles::Only(names) => names.clone(),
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
        let clauses = merged.map(|(clause, profiles)| match profiles {
            Profiles::All => clause,
            Profiles::Only(names) => format!("under {names}, {clause}"),
        });
        clauses.collect()
    }

    /// Returns a note for each clause, with the profiles that have it.
    fn notes(&self, clauses: impl Fn(&RunDetails) -> Vec<String>) -> Vec<Block> {
        let notes = self
            .merged(clauses)
            .into_iter()
            .map(|(clause, profiles)| match profiles {
                Profiles::All => human::capitalized(&clause) + ".",
                Profiles::Only(names) => format!("{names}: {clause}."),
            });
        notes.map(Block::Note).collect()
    }
}
