//! Sweeps: a grid of values under every profile and many seeds.
//!
//! Whatever a sweep writes beside its CSV files is made from them, so that a sweep, a resumed one and
//! the merge of its shards give the same bytes.

use super::drive::{Control, Ended, Output, State, Watched, drive, pool};
use super::journal::{JOURNAL, Journal};
use super::plan::Plan;
use super::record::RunRecord;
use super::results::{CellResult, SHARES};
use super::shards::Sharded;
use super::simulate::Simulator;
use crate::document::SweepReport;
use crate::error::ReportError;
use crate::figure;
use crate::folder::{FileEntry, Folder, FolderKind, Manifest, REPORT_FILE, RunState, SHARDS, check_files};
use crate::judge::{ExitCode, RunViolation, VerdictKind};
use crate::table::{
    CellRow, Cells, Column, Expectations, FailureRow, Failures, Runs, Table, TableFile, columns_of,
    identity_columns,
};
use isrlab_sim::Simulation;
use rayon::prelude::*;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

/// Runs a sweep from its beginning. Whatever was run when an error comes is in the folder, and
/// [`resume`] continues there.
pub fn sweep(
    plan: &Plan,
    simulator: &dyn Simulator,
    control: Control<'_>,
) -> Result<SweepReport, ReportError> {
    let out = plan.out.as_deref().expect("a sweep has a folder");
    let notes = pool(plan)?.install(|| check(plan, control.stop))?;
    let folder = Folder::claim(out, FolderKind::Sweep, plan.scenario.name(), plan.replace)?;
    let journal = Journal::create(&folder, &plan.journal_header())?;
    let output = SweepOutput::begin(plan, &folder)?;
    run(plan, simulator, control, &folder, &journal, State::new(output), notes)
}

/// Finishes the sweep in a folder. No run is lost, and none is repeated.
pub fn resume(
    path: &Path,
    threads: usize,
    simulator: &dyn Simulator,
    control: Control<'_>,
) -> Result<SweepReport, ReportError> {
    let (folder, manifest, plan) = open(path, threads)?;
    if manifest.is_finished() {
        check_files(path, &manifest.files)?;
        remove_journals(&folder)?;
        return SweepReport::read(path, &manifest, vec!["note: nothing was missing".to_owned()]);
    }
    if folder.file(SHARDS).exists() {
        let sharded = Sharded::of(plan, folder)?;
        sharded.run_here(simulator, control)?;
        return sharded.merge(control.stop);
    }
    let mut state = State::new(SweepOutput::begin(&plan, &folder)?);
    let journal = read_journal(&plan, &folder, &mut state)?;
    let state = state.into_result()?;
    let notes = vec![format!("note: {} of {} runs were already finished", state.runs_ended(), plan.runs())];
    run(&plan, simulator, control, &folder, &journal, state, notes)
}

/// Locks the folder of a sweep, and makes sure that this program can continue it.
pub fn open(path: &Path, threads: usize) -> Result<(Folder, Manifest, Plan), ReportError> {
    Manifest::of_sweep(path)?;
    let folder = Folder::open(path)?;
    // Another process may have finished it before the folder was free.
    let manifest = Manifest::of_sweep(path)?;
    Plan::check_version(&manifest, path)?;
    let plan = Plan::of_manifest(&manifest, path, threads)?;
    if !manifest.is_finished() {
        plan.check_inputs(&manifest.inputs)?;
        folder.remove_leftovers()?;
    }
    Ok((folder, manifest, plan))
}

/// Passes the runs of the folder's journal to `state`.
pub fn read_journal(
    plan: &Plan,
    folder: &Folder,
    state: &mut State<impl Output>,
) -> Result<Journal, ReportError> {
    Journal::resume(folder, &plan.journal_header(), |record| {
        let is_new = record.belongs_to(plan) && !state.has(record.run);
        if is_new {
            state.take(Ended::from(record));
        }
        is_new
    })
}

fn remove_journals(folder: &Folder) -> Result<(), ReportError> {
    // NFS cannot remove a folder with an open file, such as the log of the merge job. The result is complete anyway.
    let _ = folder.remove_tree(SHARDS);
    folder.remove(JOURNAL)
}

fn run(
    plan: &Plan,
    simulator: &dyn Simulator,
    control: Control<'_>,
    folder: &Folder,
    journal: &Journal,
    state: State<SweepOutput<'_>>,
    notes: Vec<String>,
) -> Result<SweepReport, ReportError> {
    let state = drive(plan, simulator, control, Some(journal), &Watched::default(), state)?;
    let runs_finished = state.runs_ended();
    let files = state.output.end()?;
    pool(plan)?.install(|| finish(plan, folder, runs_finished, files, notes))
}

/// Checks every cell, so that a mistake is found now and not after hours. Returns notes about keys
/// that make no difference.
pub fn check(plan: &Plan, stop: &AtomicBool) -> Result<Vec<String>, ReportError> {
    plan.check()?;
    // Every shard checks the whole grid, so that all of them are refused.
    (0..plan.cells_in_all()).into_par_iter().try_for_each(|number| {
        if stop.load(Ordering::Relaxed) {
            return Err(ReportError::Interrupted);
        }
        let cell = plan.prepare(number)?;
        match Simulation::new(&cell.spec, plan.seeds.first) {
            Ok(_) => Ok(()),
            Err(error) => Err(plan.cannot_run(number, &error.to_string())),
        }
    })?;
    Ok((0..plan.axes.len()).filter_map(|axis| idle_axis(plan, axis)).collect())
}

/// A note if the values of a key make no difference, with the other keys at their first values.
fn idle_axis(plan: &Plan, axis: usize) -> Option<String> {
    let values = plan.axes[axis].values().len();
    let stride: usize = plan.axes[axis + 1..].iter().map(|axis| axis.values().len()).product();
    let spec = |value: usize| Some(plan.prepare(value * stride * plan.profiles.len()).ok()?.spec);
    let first = spec(0)?;
    let is_idle = values > 1 && (1..values).all(|value| spec(value).as_ref() == Some(&first));
    is_idle.then(|| {
        format!(
            "note: {} makes no difference: all its values give the same cluster under {}. A more specific setting, such \
             as [link.NAME] for one broker, may override it",
            plan.axes[axis].key(),
            plan.profiles[0].name
        )
    })
}

/// The CSV files of a sweep, in the order of the manifest.
pub fn tables(plan: &Plan) -> [(&'static str, Vec<Column>); 4] {
    let omit = plan.omitted_columns();
    let identity = |has_seed| identity_columns(Some(&plan.axes), has_seed);
    [
        (Runs::NAME, columns_of::<Runs>(identity(true), &omit)),
        (Cells::NAME, columns_of::<Cells>(identity(false), &omit)),
        (Expectations::NAME, columns_of::<Expectations>(identity(false), &omit)),
        (Failures::NAME, columns_of::<Failures>(identity(true), &omit)),
    ]
}

/// Writes the manifest of a sweep that begins: from then on the folder is recognised as isrlab's.
pub fn begin(plan: &Plan, folder: &Folder) -> Result<(), ReportError> {
    // The page would be about an earlier state.
    folder.remove(REPORT_FILE)?;
    let tables = tables(plan);
    let names = tables.iter().map(|(name, _)| *name);
    let mut files: Vec<String> = names.clone().map(|name| format!("{name}.csv")).collect();
    files.push(JOURNAL.to_owned());
    files.extend(names.filter(|_| cfg!(feature = "parquet")).map(|name| format!("{name}.parquet")));
    for svg in figure::sweep_files(&plan.plots, plan.axes.len(), plan.draws_regions()) {
        files.extend(cfg!(feature = "png").then(|| svg.replace(".svg", ".png")));
        files.push(svg);
    }
    Manifest::begun(plan, files.iter().map(|file| FileEntry::planned(file)).collect()).write(folder)
}

/// Makes everything else from the CSV files, and writes the final manifest.
pub fn finish(
    plan: &Plan,
    folder: &Folder,
    runs_finished: usize,
    files: Vec<FileEntry>,
    notes: Vec<String>,
) -> Result<SweepReport, ReportError> {
    let mut manifest =
        Manifest { runs_finished, state: RunState::Interrupted, ..Manifest::begun(plan, files) };
    let mut report = SweepReport::read(folder.path(), &manifest, notes)?;
    let is_complete = runs_finished == manifest.runs;
    if is_complete {
        #[cfg(feature = "parquet")]
        {
            let copies = tables(plan).into_par_iter();
            let copies = copies.map(|(name, columns)| crate::table::write_parquet(folder, name, &columns));
            manifest.files.extend(copies.collect::<Result<Vec<_>, _>>()?);
        }
        for (name, svg) in figure::sweep(&report, plan.draws_regions()) {
            manifest.files.push(folder.write(&name, svg.as_bytes())?);
            #[cfg(feature = "png")]
            manifest.files.push(super::replay::write_png(folder, &name, &svg)?);
        }
        manifest.state = if report.runs_violated > 0 { RunState::Violated } else { RunState::Complete };
    } else {
        manifest.files.push(FileEntry::planned(JOURNAL));
    }
    manifest.write(folder)?;
    if is_complete {
        // Only now: until the manifest says so, only the journal has all runs.
        remove_journals(folder)?;
    }
    report.manifest = manifest;
    report.replaced = folder.replaced;
    Ok(report)
}

/// Writes the rows of runs in the order of the grid.
pub struct SweepOutput<'a> {
    plan: &'a Plan,
    runs: TableFile<Runs>,
    cells: TableFile<Cells>,
    expectations: TableFile<Expectations>,
    failures: TableFile<Failures>,
    /// The cell under way.
    cell: CellResult,
}

impl<'a> SweepOutput<'a> {
    pub fn begin(plan: &'a Plan, folder: &Folder) -> Result<Self, ReportError> {
        begin(plan, folder)?;
        Ok(SweepOutput {
            plan,
            runs: TableFile::create(Some(folder), plan, true)?,
            cells: TableFile::create(Some(folder), plan, false)?,
            expectations: TableFile::create(Some(folder), plan, false)?,
            failures: TableFile::create(Some(folder), plan, true)?,
            cell: CellResult::new("", 0),
        })
    }

    pub fn end(mut self) -> Result<Vec<FileEntry>, ReportError> {
        self.flush()?;
        Ok(vec![self.runs.entry(), self.cells.entry(), self.expectations.entry(), self.failures.entry()])
    }

    fn flush(&mut self) -> Result<(), ReportError> {
        self.runs.flush()?;
        self.cells.flush()?;
        self.expectations.flush()?;
        self.failures.flush()
    }

    fn add_failures(
        &mut self,
        identity: &[String],
        record: &RunRecord,
        command: impl Fn() -> String,
    ) -> Result<(), ReportError> {
        let fails = |found: &&_| RunViolation::exit_code(found, self.plan.strict) != ExitCode::Held;
        for found in record.outcome.violations().iter().filter(fails) {
            let (kind, what, at_ns) = (found.kind.name(), &found.property, Some(found.at_ns));
            let row = FailureRow {
                kind,
                what,
                at_ns,
                got: &found.facts(),
                wanted: found.sentence(),
                command: &command(),
            };
            self.failures.push(identity, &row)?;
        }
        let verdicts = record.outcome.verdicts().iter();
        for verdict in verdicts.filter(|verdict| verdict.kind == VerdictKind::Violated) {
            let known = self.plan.scenario.expectations().iter().find(|known| known.index() == verdict.index);
            // An expectation about a share of the runs tolerates some in which it does not hold.
            if let Some(known) = known.filter(|known| known.share().is_none()) {
                let (what, got, wanted) = (known.that(), &verdict.got, &verdict.wanted);
                let row =
                    FailureRow { kind: "expectation", what, at_ns: None, got, wanted, command: &command() };
                self.failures.push(identity, &row)?;
            }
        }
        Ok(())
    }

    fn end_cell(&mut self, number: usize) -> Result<(), ReportError> {
        let cell = std::mem::replace(&mut self.cell, CellResult::new("", 0));
        let identity = self.plan.identity(number, None);
        let runs = cell.runs_finished;
        for (share, &hits) in SHARES.iter().zip(&cell.hits).filter(|_| runs > 0) {
            self.cells.push(&identity, &CellRow::Share { name: share.name, runs, hits })?;
        }
        for (index, metric) in self.plan.metrics() {
            let (name, unit, stats) = (metric.name, metric.unit.name(), &cell.metrics[index]);
            if stats.moments.count() > 0 {
                self.cells.push(&identity, &CellRow::Metric { name, unit, stats })?;
            }
        }
        cell.expectations.iter().try_for_each(|known| self.expectations.push(&identity, &known))
    }
}

impl Output for SweepOutput<'_> {
    fn add(&mut self, ended: Ended) -> Result<(), ReportError> {
        let record = &ended.record;
        let (cell, seed) = self.plan.run(record.run);
        let identity = self.plan.identity(cell, Some(seed));
        self.runs.push(&identity, &record)?;
        let plan = self.plan;
        self.add_failures(&identity, record, || plan.repeat_command(cell, seed))?;
        self.cell.add(self.plan, record);
        if (record.run + 1).is_multiple_of(self.plan.seeds.count as usize) {
            self.end_cell(cell)?;
        }
        // A file can be watched as it grows.
        if record.run.is_multiple_of(64) { self.flush() } else { Ok(()) }
    }
}
