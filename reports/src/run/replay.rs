//! Replays: all tables, figures and the page in one pass.

use super::drive::{Control, Ended, Output, State, Watched, drive};
use super::plan::{Cell, Plan};
use super::record::RunOutcome;
use super::results::{CellResult, MissingRun, Report};
use super::simulate::{ClusterSimulator, Simulator};
use crate::error::ReportError;
use crate::folder::{FileEntry, Folder, FolderKind, Manifest, REPORT_FILE, RunState};
use crate::recording::{Recording, RunRecording, SEEDS_MAX};
use crate::table::{CsvFile, EVENT_TABLES, EventTable, Summary, TableFile};
use crate::{ExitCode, VERSION, document, figure};
use std::path::Path;

/// How many missing runs are reported in full.
const REPORTED_MAX: usize = 10;

/// Runs a replay and writes its folder, if it has one.
pub fn replay(plan: &Plan, simulator: &dyn Simulator, control: Control<'_>) -> Result<Report, ReportError> {
    let Some(out) = &plan.out else { return Ok(record(plan, simulator, control)?.0) };
    let cells = prepare(plan)?;
    let folder = Folder::claim(out, FolderKind::Replay, plan.scenario.name(), plan.replace)?;
    let tables = event_tables(&cells);
    let names = tables.iter().map(|table| table.name).chain(["summary"]).map(|name| format!("{name}.csv"));
    let planned = names.chain([REPORT_FILE.to_owned()]).map(|name| FileEntry::planned(&name));
    // The manifest comes first, so that the folder is recognised as isrlab's from then on.
    Manifest::begun(plan, planned.collect()).write(&folder)?;
    let watched = Watched { tables, is_recorded: true, folder: out.clone() };
    let (mut report, recording) = run(plan, &cells, simulator, control, Some(&folder), &watched)?;
    for (name, svg) in figure::replay(&report, &recording) {
        report.manifest.files.push(folder.write(&name, svg.as_bytes())?);
        #[cfg(feature = "png")]
        report.manifest.files.push(write_png(&folder, &name, &svg)?);
    }
    report.folder = Some(out.clone());
    report.replaced = folder.replaced;
    let page = document::replay_page(&report, &recording, Vec::new());
    report.manifest.files.push(folder.write(REPORT_FILE, page.as_bytes())?);
    report.manifest.write(&folder)?;
    Ok(report)
}

/// Runs a replay and writes nothing. Figures and documents are made from the recording.
pub fn record(
    plan: &Plan,
    simulator: &dyn Simulator,
    control: Control<'_>,
) -> Result<(Report, Recording), ReportError> {
    let watched = Watched { is_recorded: true, ..Watched::default() };
    run(plan, &prepare(plan)?, simulator, control, None, &watched)
}

/// Draws `name.svg` as `name.png`.
#[cfg(feature = "png")]
pub(super) fn write_png(folder: &Folder, name: &str, svg: &str) -> Result<FileEntry, ReportError> {
    let name = name.replace(".svg", ".png");
    let png = figure::svg_to_png(svg)
        .map_err(|reason| ReportError::io("draw", &folder.file(&name), std::io::Error::other(reason)))?;
    folder.write(&name, &png)
}

/// A replay that was run again.
pub struct Repeated {
    pub report: Report,
    pub recording: Recording,
    /// What the reader should know about the folder.
    pub notes: Vec<String>,
}

/// Runs the replay in a folder again, from its manifest alone. Nothing is written.
pub fn repeat(path: &Path, control: Control<'_>) -> Result<Repeated, ReportError> {
    let manifest = Manifest::find(path)?
        .ok_or_else(|| ReportError::input(path, None, "holds no replay: it has no manifest by isrlab"))?;
    let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    // Another version may give other results; the page says so.
    let readable = Manifest { version: VERSION.to_owned(), ..manifest.clone() };
    let plan = Plan { out: None, ..Plan::of_manifest(&readable, path, threads)? };
    let cells = prepare(&plan)?;
    let watched = Watched { tables: event_tables(&cells), is_recorded: true, folder: std::env::temp_dir() };
    let (mut report, recording) = run(&plan, &cells, &ClusterSimulator, control, None, &watched)?;
    if report.missing_total > 0 {
        return Err(ReportError::Interrupted);
    }
    let mut notes = Vec::new();
    // As it was when the replay wrote its own page.
    let files = manifest.files.iter().filter(|entry| entry.file != REPORT_FILE).cloned().collect();
    let again = std::mem::replace(&mut report.manifest.files, files);
    let differs = |known: &FileEntry| {
        let again = again.iter().find(|entry| entry.file == known.file);
        known.sha256.is_some() && again.is_some_and(|again| again.sha256 != known.sha256)
    };
    let changed: Vec<&str> =
        manifest.files.iter().filter(|known| differs(known)).map(|known| known.file.as_str()).collect();
    if manifest.version != VERSION || !changed.is_empty() {
        let differs = if changed.is_empty() {
            String::new()
        } else {
            format!(" These differ: {}.", changed.join(", "))
        };
        notes.push(format!(
            "This page shows a new run by isrlab {VERSION}, not the files in the folder, which isrlab {} wrote.{differs}",
            manifest.version
        ));
    }
    report.folder = Some(path.to_owned());
    Ok(Repeated { report, recording, notes })
}

/// The cluster of every profile.
fn prepare(plan: &Plan) -> Result<Vec<Cell>, ReportError> {
    plan.check()?;
    (0..plan.cells()).map(|cell| plan.prepare(cell)).collect()
}

/// The tables that apply to any of the clusters.
fn event_tables(cells: &[Cell]) -> Vec<&'static EventTable> {
    let applies = |table: &&EventTable| cells.iter().any(|cell| (table.applies)(&cell.spec));
    EVENT_TABLES.iter().filter(applies).collect()
}

fn run(
    plan: &Plan,
    cells: &[Cell],
    simulator: &dyn Simulator,
    control: Control<'_>,
    folder: Option<&Folder>,
    watched: &Watched,
) -> Result<(Report, Recording), ReportError> {
    let tables = watched.tables.iter();
    let tables = tables.map(|table| CsvFile::create(folder, table.name, &(table.columns)()));
    let output = ReplayOutput {
        plan,
        events: tables.collect::<Result<_, _>>()?,
        summary: TableFile::create(folder, plan, true)?,
        cells: cells.iter().map(CellResult::from).collect(),
        recordings: Vec::new(),
        cut: Vec::new(),
        has_ended: vec![false; plan.runs()],
    };
    let mut state = drive(plan, simulator, control, None, watched, State::new(output))?;
    state.hand_over_rest()?;
    state.output.report(cells)
}

struct ReplayOutput<'a> {
    plan: &'a Plan,
    events: Vec<CsvFile>,
    summary: TableFile<Summary>,
    cells: Vec<CellResult>,
    recordings: Vec<RunRecording>,
    cut: Vec<MissingRun>,
    has_ended: Vec<bool>,
}

impl Output for ReplayOutput<'_> {
    fn event_files(&mut self) -> &mut [CsvFile] {
        &mut self.events
    }

    fn add(&mut self, mut ended: Ended) -> Result<(), ReportError> {
        let record = &ended.record;
        let (cell, seed) = self.plan.run(record.run);
        let criterion = || self.plan.profile(cell).name.to_owned();
        self.has_ended[record.run] = true;
        ended.rows.iter_mut().zip(&mut self.events).try_for_each(|(rows, file)| rows.drain_to(file))?;
        self.recordings.extend(ended.recording);
        match &record.outcome {
            RunOutcome::Finished { .. } => {
                self.summary.push(&self.plan.identity(cell, Some(seed)), &record)?;
                self.cells[cell].add(self.plan, record);
            }
            RunOutcome::Cut { reached_ns } => {
                let reached_ns = Some(*reached_ns);
                self.cut.push(MissingRun { criterion: criterion(), seed, reached_ns });
            }
        }
        Ok(())
    }
}

impl ReplayOutput<'_> {
    fn report(mut self, cells: &[Cell]) -> Result<(Report, Recording), ReportError> {
        self.summary.flush()?;
        let plan = self.plan;
        let never_started = (0..plan.runs()).filter(|&run| !self.has_ended[run]);
        let missing_total = self.cut.len() + never_started.clone().count();
        let mut missing = self.cut;
        missing.extend(never_started.take(REPORTED_MAX).map(|run| {
            let (cell, seed) = plan.run(run);
            MissingRun { criterion: plan.profile(cell).name.to_owned(), seed, reached_ns: None }
        }));
        missing.truncate(REPORTED_MAX);
        let files = self.events.iter().map(CsvFile::entry).chain([self.summary.entry()]);
        let mut manifest = Manifest::begun(plan, files.collect());
        manifest.runs_finished = self.cells.iter().map(|cell| cell.runs_finished as usize).sum();
        let mut violations = self.cells.iter().flat_map(|cell| &cell.violations);
        manifest.state = match () {
            () if violations.any(|found| found.first.exit_code(plan.strict) != ExitCode::Held) => {
                RunState::Violated
            }
            () if missing_total > 0 => RunState::Interrupted,
            () => RunState::Complete,
        };
        let mut recording = Recording {
            duration_ns: manifest.duration_ns,
            sample_every_ns: plan.scenario.sample_every().as_nanos(),
            criteria: manifest.profiles.clone(),
            seeds: (0..plan.seeds.count.min(SEEDS_MAX as u64)).map(|seed| plan.seeds.first + seed).collect(),
            seeds_total: plan.seeds.count as usize,
            runs: self.recordings,
            ..Recording::default()
        };
        if let Some(cell) = cells.first() {
            recording.choose_partitions(&cell.layout.partitions);
        }
        for (cell, run) in
            self.cells.iter_mut().zip(recording.runs.iter().step_by(recording.seeds.len().max(1)))
        {
            cell.incidents.clone_from(&run.incidents);
            cell.broker_events.clone_from(&run.broker_events);
        }
        let report = Report {
            manifest,
            title: plan.scenario.title().to_owned(),
            about: plan.scenario.about().to_owned(),
            cells: self.cells,
            missing,
            missing_total,
            folder: None,
            replaced: false,
        };
        Ok((report, recording))
    }
}
