//! The documents of a replay and a sweep, and the sections that searches and real runs share with them.
//!
//! By default the terminal has what ran, one table, the checks and the verdict. `--verbose` and the page have the
//! other tables.
//!
//! [`PlanResults`] has the statistics of each *cell*: one profile with one value of each varied key, over all seeds.
//! Only a replay also has [`Details`], which hold one whole run of each profile. A *clause* is a sentence without its
//! capital letter and full stop. Start reading at [`simulated`], which puts the sections together.

mod baseline;
mod capacity;
mod cells;
mod checks;
mod clients;
mod differences;
mod external;
mod formulas;
mod grids;
mod incidents;
mod lag;
mod metrics;
mod problems;
mod ranking;
mod search;
mod story;
mod subjects;
mod thresholds;
mod timestamps;
mod worst;

pub use external::ExternalRuns;
use isrlab_protocol::profile::Fix;
use isrlab_runner::folder::{Folder, REPORT_FILE};
use isrlab_runner::{CheckId, CheckKind, Fact, Finding, Gap, Observed, Plan, PlanResults, VERSION};
use isrlab_scenarios::Reduction;
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};
pub use search::search;
use serde_json::json;
pub use thresholds::thresholds;
pub use worst::{replay_command, worst};

use self::cells::CellMarks;
use self::checks::Problem;
use super::{Block, Document, Headline, Section, TableBuilder, TableCell, non_empty};
use crate::figure::Figure;
use crate::grid::Grid;
use crate::group::grouped;
use crate::human::{self, counted};
use crate::run_log::{Details, RunDetails};

/// More profiles than this are counted, not named.
const NAMED_MAX: usize = 3;
/// The maximum number of rows in a table of details.
const ROWS_MAX: usize = 20;

/// Builds the document of `isrlab replay`. `details` are empty unless it is complete.
pub fn replay(
    results: &PlanResults,
    details: &Details,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let grid = Grid::new(results);
    let mut table = metrics::section(&grid, metrics::ASKED_DETAILS_MAX);
    table
        .blocks
        .push(Block::verbose(shown_seed(results, details)));

    let subject = Subject::of(&results.plan, details);
    let mut answers = details.notes(timestamps::describe_policies);
    let recommendation = lag::answer(details).into_iter().map(sentence);
    if subject == Subject::Formulas {
        answers.extend(recommendation);
    } else {
        answers.push(Block::verbose(recommendation));
    }
    answers.retain(|block| !block.is_empty());
    let mut events = events(results, details);
    events.blocks.splice(..0, answers);

    let mut sections = tables(results, table, details, subject);
    sections.splice(
        1..1,
        [subjects::section(results), formulas::section(&grid), events],
    );
    sections.extend([
        Section::new(
            "bottlenecks",
            "Capacity and maintenance",
            capacity::blocks(details, &which_run(results, details)),
        )
        .without_title_in_text(),
        Section::new("incidents", "Incidents", incidents::blocks(details)).without_title_in_text(),
        story::section(results, details).verbose(),
    ]);
    simulated(&grid, sections, figures, folder)
}

/// Builds the document of `isrlab sweep`. `failed_run` has the worst run if that failed, and otherwise none.
pub fn sweep(
    results: &PlanResults,
    failed_run: &Details,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let plan = &results.plan;
    let grid = Grid::new(results);
    let mut table = if plan.axes.is_empty() {
        metrics::section(&grid, usize::MAX)
    } else {
        grids::section(&grid)
    };
    let failure_rate = CellMarks::of(results).failure_rate(plan.seeds.count);
    table.blocks.extend(failure_rate.map(Block::Note));

    let sections = vec![
        table.without_title_in_text(),
        subjects::section(results),
        formulas::section(&grid),
        events(results, failed_run),
    ];
    let mut document = simulated(&grid, sections, figures, folder);

    let failed = results
        .cells
        .iter()
        .filter(|cell| cell.outcome.is_failure());
    let failed = failed.count();
    if failed > 0 && !plan.axes.is_empty() {
        let all = counted(plan.combinations(), "combination");
        let reason = format!("{} of {all}", human::count(failed));
        document.verdict = Some(Headline::new(results.outcome(), reason));
    }
    document
}

/// Builds the document of a replay or a sweep. `tables` are the sections that say what happened.
fn simulated(
    grid: &Grid<'_>,
    tables: Vec<Section>,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let results = grid.results;
    let problems = checks::problems(results);

    let mut sections = vec![introduction(results)];
    sections.extend(tables);
    sections.extend([
        further_figures(figures),
        differences::section(grid),
        background(results),
        checks::section(results, &problems),
        Section::new("metrics", "All metrics", metrics::all_metrics(grid)),
        reproduce(results, &same_bytes()),
    ]);

    let mut document = document(results, &problems, scope(results), sections, folder);
    document.figure = figures.first().map(Block::from);
    document.caveats.extend(caveats(results));
    let entries = problems::entries(results, &problems, problems::simulated_runs);
    document.checks.extend(entries);
    document
}

/// Builds the page's section with all figures but the first.
fn further_figures(figures: &[Figure]) -> Section {
    let further = figures.iter().skip(1);
    Section::new("figures", "More figures", further.map(Block::from))
}

/// Whether the scenario's written summary describes these runs.
/// That is known only if the scenario is unchanged, and its expectations held.
fn has_true_summary(results: &PlanResults) -> bool {
    let plan = &results.plan;
    results.outcome().is_pass()
        && results.about(Fact::DroppedExpectations).next().is_none()
        && plan.axes.is_empty()
        && plan.overrides().is_empty()
        && !plan.scenario.expectations().is_empty()
        && !plan.scenario.file().summary().is_empty()
}

/// Builds the section with the scenario's summary. It is empty unless the summary describes these runs.
fn introduction(results: &PlanResults) -> Section {
    let mut blocks = Vec::new();
    if has_true_summary(results) {
        let summary = results.plan.scenario.file().summary().lines().collect_vec();
        blocks = Block::prose(&summary, Block::Note);
    }
    Section::new("question", "Question", blocks).without_title_in_text()
}

/// Returns a note that defines terms. If the scenario's summary introduces them, the note needs `--verbose`.
fn definition(results: &PlanResults, text: &str) -> Block {
    let note = Block::note(text);
    if has_true_summary(results) {
        Block::verbose([note])
    } else {
        note
    }
}

/// Returns a suffix that names the run in `details`, such as ` with seed 7`.
/// It is empty if each profile has only one run.
fn which_run(results: &PlanResults, details: &Details) -> String {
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
    format!(" with {}", human::listed(names))
}

/// Builds the section that gives the reason for the longest outage, and for other trouble in the run of `details`.
fn events(results: &PlanResults, details: &Details) -> Section {
    let run = which_run(results, details);
    let clauses = chain!(
        details.clauses(incidents::random_brokers),
        details.clauses(incidents::supervisor_kills),
        incidents::broker_timeout(details),
        incidents::rare_heartbeats(details),
        details.clauses(lag::stalls),
        details.clauses(lag::lock_limits),
        lag::unprocessed(details)
    );
    let of_run = clauses.map(|clause| human::joined(run.trim_start(), ", ", &clause));

    // These harms have no metric, and so no row in the table.
    let harms = results.of_kind(CheckKind::Harm);
    let facts = harms.filter(|total| matches!(total.check.id, CheckId::Fact(_)));
    // A caveat states this one, with its length.
    let facts = facts.filter(|total| !total.check.is(Fact::LagUnknown));
    let by_fact = grouped(facts.map(|total| (&total.check.name, total)));
    let facts = by_fact.into_iter().map(|(fact, totals)| {
        let evidence = totals[0].check.evidence.clone();
        let clause = fact.clone() + &problems::which_cells(results, &checks::Group { totals });
        human::joined(&clause, ": ", &evidence)
    });

    let outages = results
        .cells
        .iter()
        .map(|cell| cell.metric(MetricId::UnavailableMsMax));
    let longest_ms = outages
        .filter_map(|outage| outage.max())
        .fold(0.0, f64::max);
    let has_spans = results
        .checks
        .iter()
        .any(|total| total.check.wait.is_some());
    let waits = incidents::longest_waits(details, &run, longest_ms, has_spans);

    let blocks = chain!(waits, chain!(of_run, facts).map(sentence));
    Section::new("events", "What happened", blocks).without_title_in_text()
}

/// Turns a clause into a note.
fn sentence(clause: String) -> Block {
    Block::Note(human::capitalized(&clause) + ".")
}

/// Says which of several seeds the figures and details show.
fn shown_seed(results: &PlanResults, details: &Details) -> Option<Block> {
    let run = details
        .runs
        .first()
        .filter(|_| results.plan.seeds.count > 1)?;
    let reason = if results.outcome().is_failure() {
        "which failed"
    } else {
        "in which clients and replicas were affected most"
    };
    Some(Block::Note(format!(
        "The figures and details show seed {}, {reason}.",
        run.record.seed
    )))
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
            || !details.clauses(lag::stalls).is_empty()
        {
            Subject::Backlogs
        } else if !readers.is_empty() {
            Subject::Formulas
        } else if details.clauses(timestamps::describe_policies).is_empty() {
            Subject::Metrics
        } else {
            Subject::Timestamps
        }
    }
}

/// Returns the table about `subject`, and then the other tables for `--verbose`.
fn tables(
    results: &PlanResults,
    metrics: Section,
    details: &Details,
    subject: Subject,
) -> Vec<Section> {
    let formulas = lag::comparison(results, details);
    let timestamps = timestamps::blocks(results, details);
    let tables = [
        (Subject::Metrics, metrics),
        (
            Subject::Backlogs,
            Section::new("backlog", "Backlog", lag::backlogs(details)),
        ),
        (
            Subject::Formulas,
            Section::new("lag", "Reported lag", formulas),
        ),
        (
            Subject::Timestamps,
            Section::new("timestamps", "Timestamps", timestamps),
        ),
    ];

    let mut sections = Vec::new();
    for (about, section) in tables {
        if about == subject {
            sections.insert(0, section.without_title_in_text());
        } else {
            sections.push(section.without_title_in_text().verbose());
        }
    }
    sections
}

/// Starts a document about runs, with the checks that held and the verdict. The caller adds the entries of `problems`.
///
/// The document's `data` has only the findings, so the caller adds the serialised `results` if it prints JSON.
fn document(
    results: &PlanResults,
    problems: &[Problem<'_>],
    scope: String,
    mut sections: Vec<Section>,
    folder: Option<&Folder>,
) -> Document {
    let plan = &results.plan;
    if let Some(folder) = folder {
        let names = folder.manifest.files.join(", ");
        let line = format!("Files in {}: {names}", folder.path().display());
        sections.push(Section::terminal_only([Block::verbose([Block::Note(
            line,
        )])]));
    }

    let groups = problems.iter().flat_map(Problem::groups);
    let findings = groups.filter_map(|group| Some((Finding::shown_by(group.check())?, group)));
    let findings = grouped(findings).into_iter().map(|(finding, groups)| {
        json!({
            "kind": finding.kind,
            "property": finding.property,
            "cause": finding.detail,
            "outcome": groups[0].outcome(),
        })
    });

    Document {
        kind: plan.kind().into(),
        name: plan.scenario.name().to_owned(),
        title: plan.scenario.title().trim_end_matches('.').into(),
        scope,
        sections: non_empty(sections),
        caveats: checks::caveats(results),
        checks: checks::held(results, problems),
        verdict: Some(checks::verdict(results, problems)),
        report: folder.map(|folder| folder.file(REPORT_FILE)),
        data: json!({ "findings": findings.collect_vec() }),
        ..Document::default()
    }
}

/// Names the only profile, or counts the profiles.
fn profiles(plan: &Plan) -> String {
    match &plan.profiles[..] {
        [only] => only.name().to_owned(),
        all => counted(all.len(), "profile"),
    }
}

/// Returns a suffix such as ` with the bug KAFKA-13141`, for the keys `defects` and `fixed`.
/// It leaves out a key that is varied, because the table has its values.
fn changed_bugs(plan: &Plan) -> String {
    let file = plan.scenario.file();
    let is_varied = |key| plan.axes.iter().any(|axis| axis.key() == key);
    let added = if is_varied("defects") {
        &[][..]
    } else {
        &file.defects
    };
    let fixes = if is_varied("fixed") {
        &[][..]
    } else {
        &file.fixed
    };

    let bugs = added
        .iter()
        .filter(|&&bug| !fixes.contains(&Fix::Of(bug)))
        .map(|bug| format!("the bug {}", bug.name()));
    let fixes = fixes.iter().filter_map(|fix| match fix {
        Fix::All => Some("all proposed fixes".to_owned()),
        Fix::Of(bug) => Some(format!("the fix of {}", bug.name())),
        Fix::None => None,
    });

    match human::listed(chain!(bugs, fixes)) {
        changes if changes.is_empty() => changes,
        changes => format!(" with {changes}"),
    }
}

/// Returns a suffix with the changed bugs, and with what `--reduce` has kept.
fn changes(plan: &Plan) -> String {
    let reduced = plan.reduction().map(|Reduction { kept, full }| {
        format!(
            ", reduced to {} of {} and {} of {} records/s",
            human::count(kept.partitions),
            counted(full.partitions, "partition"),
            human::count(kept.records_per_s),
            human::count(full.records_per_s)
        )
    });
    changed_bugs(plan) + &reduced.unwrap_or_default()
}

/// Says what ran, such as `kafka-4.4, 3 combinations, 20 seeds each`.
fn scope(results: &PlanResults) -> String {
    let plan = &results.plan;
    let profiles = profiles(plan) + &changes(plan);
    if plan.axes.is_empty() {
        let length = human::length(plan.scenario.duration());
        let judged = results.seeds_judged();
        let mut seeds = human::seeds(judged.first, judged.count);
        if judged != plan.seeds {
            seeds += &format!(", showing seed {}", plan.seeds.first);
        }
        return format!("{profiles}, {length} of virtual time, {seeds}");
    }

    let combinations = counted(plan.combinations(), "combination");
    let seeds = counted(plan.seeds.count, "seed");
    let ignored = plan.profiles.iter().filter_map(|profile| {
        let axes = plan.axes.iter().filter(|axis| !plan.affects(axis, profile));
        let keys = human::listed(axes.map(|axis| axis.key()));
        let name = profile.name();
        (!keys.is_empty()).then(|| format!("{name} ignores {keys}, so it runs once for all values"))
    });
    let ignored = human::in_brackets("", ignored);
    format!("{profiles}, {combinations}, {seeds} each{ignored}")
}

/// Returns the sentences about the simulator, the load and the clients without which the results could mislead.
fn caveats(results: &PlanResults) -> impl Iterator<Item = String> {
    let plan = &results.plan;
    // Unless it is allowed, each of these has an entry among the checks.
    let missing = results
        .of_kind(CheckKind::NotSimulated)
        .map(|total| &total.check);
    let missing = missing
        .filter(|check| check.excuse.is_some())
        .map(|check| format!("Not simulated: {}. {}", check.name, check.evidence))
        .unique_by(String::clone);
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
    let faults = problems::occasional_faults(results);
    let unused = problems::allowed_parts(results);
    chain!(
        missing_seeds(results),
        faults,
        unused,
        missing,
        parts,
        assumed_elr(results),
        rates,
        clients::differences(specs)
    )
}

/// Says that the result depends on the eligible leader replicas, unless the scenario states that it has them.
fn assumed_elr(results: &PlanResults) -> Option<String> {
    let note = "A leader came from the eligible leader replicas (ELR). An upgraded cluster has them only after the \
                upgrade is finalised; set metadata.version to its level.";
    results.assumes_elr.then(|| note.to_owned())
}

/// Says that a search has replaced the scenario's faults, and names the checks that need them; `None` if it had none.
fn replaced_faults(results: &PlanResults) -> Option<String> {
    results.plan.scenario.file().faults.first()?;
    let totals = results.checks.iter();
    let replaced =
        totals.filter(|total| total.check.result == Observed::NotTested(Gap::Inapplicable));
    let replaced = replaced.map(|total| format!("\"{}\"", total.check.name));
    let replaced = replaced.unique().collect_vec();

    let start = "The search uses its own faults instead of the scenario's";
    Some(match replaced.len() {
        0 => format!("{start}."),
        1 => format!("{start}, so {} does not apply.", replaced[0]),
        _ => format!("{start}, so {} do not apply.", human::listed(replaced)),
    })
}

/// Says that only one seed of a test has run, as in the playground.
fn missing_seeds(results: &PlanResults) -> Option<String> {
    let planned = results.plan.further_seeds()?.count;
    (results.shown_runs().is_none() && results.is_complete()).then(|| {
        format!(
            "This shows one seed. The command isrlab replay tries {planned} seeds of this test, so its verdict can differ."
        )
    })
}

/// States that simulated runs are deterministic.
fn same_bytes() -> String {
    format!(
        "Version {VERSION} of isrlab writes the same bytes with any number of threads. We tested that on x86-64 Linux."
    )
}

/// Builds the page's section with the scenario's `about`.
fn background(results: &PlanResults) -> Section {
    let about = results.plan.scenario.file().about();
    let paragraphs = about.split("\n\n").map(str::trim).collect_vec();
    let blocks = Block::prose(&paragraphs, Block::Text);
    Section::new("about", "About the scenario", [Block::on_page(blocks)])
}

/// Builds the page's section with the command and the input files. `repeatability` says how exact a repetition is.
fn reproduce(results: &PlanResults, repeatability: &str) -> Section {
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
        rows: impl Fn(&RunDetails) -> Vec<[TableCell; N]>,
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
