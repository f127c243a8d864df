//! The files of a sweep.
//!
//! Figures are made from the CSV files. So a sweep, a resumed sweep and a merge of
//! shards give the same bytes.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds. Of N *shards*, each
//! runs every Nth cell.

use std::path::Path;

use isrlab_runner::evaluate::{RunViolation, VerdictKind};
use isrlab_runner::folder::{FileEntry, Folder, FolderKind, Manifest, RunState, open_member};
use isrlab_runner::{ExitCode, Plan, RunError, RunRecord, SHARES, SweepReporter, SweepWriter};

use super::{fuzz, write_figures};
use crate::results::{CellResult, violation_facts};
use crate::table::{
    CellRow, Cells, Column, CsvFile, Expectations, FailureRow, Failures, Rows, Runs, Table,
    TableFile, identity_fields, plan_columns, used_metrics,
};
use crate::{FuzzReport, SweepReport, figure};

/// Writes the tables and figures of a sweep. [`SweepReport::read`] reads them back.
///
/// It also writes the files of a search, which [`FuzzReport::read`] reads back.
pub struct SweepFiles;

impl SweepReporter for SweepFiles {
    fn file_names(&self, plan: &Plan) -> Vec<String> {
        if plan.kind == FolderKind::Fuzz {
            return fuzz::file_names();
        }
        let mut files = tables(plan).map(|(name, _)| format!("{name}.csv")).to_vec();
        files.extend(figure::sweep_files(
            &plan.plots,
            plan.axes.len(),
            draws_regions(plan),
        ));
        files
    }

    fn writer<'a>(
        &self,
        plan: &'a Plan,
        folder: &'a Folder,
    ) -> Result<Box<dyn SweepWriter + 'a>, RunError> {
        if plan.kind == FolderKind::Fuzz {
            return Ok(Box::new(fuzz::FuzzWriter::new(plan, folder)));
        }
        Ok(Box::new(Tables {
            plan,
            runs: TableFile::create(Some(folder), plan, true)?,
            cells: TableFile::create(Some(folder), plan, false)?,
            expectations: TableFile::create(Some(folder), plan, false)?,
            failures: TableFile::create(Some(folder), plan, true)?,
            cell: CellResult::new("", 0),
        }))
    }

    fn merge(
        &self,
        plan: &Plan,
        shards: &[&Path],
        out: &Folder,
    ) -> Result<Vec<FileEntry>, RunError> {
        tables(plan)
            .iter()
            .map(|(name, columns)| merge_table(plan, name, columns, shards, out))
            .collect()
    }

    fn finish(
        &self,
        plan: &Plan,
        folder: &Folder,
        manifest: &mut Manifest,
    ) -> Result<(), RunError> {
        if plan.kind == FolderKind::Fuzz {
            manifest.state = match FuzzReport::read(folder.path())?.exit_code() {
                ExitCode::Violated | ExitCode::Bug => RunState::Violated,
                _ => RunState::Complete,
            };
            return Ok(());
        }
        let report = SweepReport::read(folder.path(), manifest, Vec::new())?;
        manifest.files.extend(write_figures(
            folder,
            figure::sweep(&report, draws_regions(plan)),
        )?);
        manifest.state = if report.runs_violated > 0 {
            RunState::Violated
        } else {
            RunState::Complete
        };
        Ok(())
    }
}

impl TryFrom<isrlab_runner::SweepResult> for SweepReport {
    type Error = RunError;

    fn try_from(result: isrlab_runner::SweepResult) -> Result<Self, RunError> {
        let report = SweepReport::read(&result.folder, &result.manifest, result.notes)?;
        Ok(SweepReport {
            replaced: result.replaced,
            ..report
        })
    }
}

/// Whether the sweep draws the map of flapping regions. Under a fault, a replica that leaves the ISR
/// and returns is not flapping, so the map then needs `--plot flapped`. So it does with mirrors and
/// share groups.
fn draws_regions(plan: &Plan) -> bool {
    plan.axes.len() > 1
        && (plan.plots.iter().any(|metric| metric == "flapped")
            || plan.specs().iter().all(|spec| {
                spec.faults.is_empty()
                    && spec.lag.mirrors.is_empty()
                    && spec.lag.share_groups.is_empty()
            }))
}

/// The names and columns of the CSV files, in the order of the manifest.
fn tables(plan: &Plan) -> [(&'static str, Vec<Column>); 4] {
    [
        (Runs::NAME, plan_columns::<Runs>(plan, true)),
        (Cells::NAME, plan_columns::<Cells>(plan, false)),
        (
            Expectations::NAME,
            plan_columns::<Expectations>(plan, false),
        ),
        (Failures::NAME, plan_columns::<Failures>(plan, true)),
    ]
}

/// Interleaves the rows of the shards by cell.
fn merge_table(
    plan: &Plan,
    name: &str,
    columns: &[Column],
    shards: &[&Path],
    out: &Folder,
) -> Result<FileEntry, RunError> {
    let mut sources = Vec::new();
    for folder in shards {
        let path = folder.join(format!("{name}.csv"));
        let file = open_member(&path)?.ok_or_else(|| RunError::input(&path, None, "is missing"))?;
        sources.push((
            csv::Reader::from_reader(file).into_records().peekable(),
            path,
        ));
    }
    let mut file = CsvFile::create(Some(out), name, columns)?;
    let mut rows = Rows::default();
    for cell in 0..plan.cells_in_all() {
        let (records, path) = &mut sources[cell % shards.len()];
        let cell = cell.to_string();
        let is_of_cell = |record: &Result<csv::StringRecord, csv::Error>| {
            record
                .as_ref()
                .map_or(true, |record| record.get(0) == Some(&cell))
        };
        while let Some(record) = records.next_if(is_of_cell) {
            let record = record.map_err(|error| RunError::input(path, None, error.to_string()))?;
            record.iter().for_each(|field| rows.text(field));
            rows.end();
        }
        if rows.buffered_bytes() > 32 * 1024 {
            file.push(&rows.take())?;
        }
    }
    file.push(&rows.take())?;
    Ok(file.entry())
}

/// Writes the rows of runs in the order of the grid.
struct Tables<'a> {
    plan: &'a Plan,
    runs: TableFile<Runs>,
    cells: TableFile<Cells>,
    expectations: TableFile<Expectations>,
    failures: TableFile<Failures>,
    /// The runs of the current cell so far.
    cell: CellResult,
}

impl Tables<'_> {
    fn flush(&mut self) -> Result<(), RunError> {
        self.runs.flush()?;
        self.cells.flush()?;
        self.expectations.flush()?;
        self.failures.flush()
    }

    fn add_failures(&mut self, identity: &[String], record: &RunRecord) -> Result<(), RunError> {
        let (cell, seed) = self.plan.run(record.run);
        let fails =
            |violation: &&_| RunViolation::exit_code(violation, self.plan.strict) != ExitCode::Held;
        for violation in record.outcome.violations().iter().filter(fails) {
            let (kind, what, at_ns) = (
                violation.kind.name(),
                &violation.property,
                Some(violation.at_ns),
            );
            let row = FailureRow {
                kind,
                what,
                at_ns,
                got: &violation_facts(violation),
                wanted: violation.sentence(),
                command: &self.plan.violation_command(cell, seed, violation),
            };
            self.failures.push(identity, &row)?;
        }
        let verdicts = record.outcome.verdicts().iter();
        for verdict in verdicts.filter(|verdict| verdict.kind == VerdictKind::Violated) {
            let expectation = self
                .plan
                .scenario
                .expectations()
                .iter()
                .find(|expectation| expectation.index() == verdict.index);
            // If an expectation must hold only in a share of the runs, one run cannot fail it.
            if let Some(expectation) =
                expectation.filter(|expectation| expectation.share().is_none())
            {
                let (what, got, wanted) = (expectation.that(), &verdict.got, &verdict.wanted);
                let row = FailureRow {
                    kind: "expectation",
                    what,
                    at_ns: None,
                    got,
                    wanted,
                    command: &self.plan.repeat_command(cell, seed),
                };
                self.failures.push(identity, &row)?;
            }
        }
        Ok(())
    }

    /// Writes the statistics and expectations of cell `number`, and resets the current cell.
    fn end_cell(&mut self, number: usize) -> Result<(), RunError> {
        let cell = std::mem::replace(&mut self.cell, CellResult::new("", 0));
        let identity = identity_fields(self.plan, number, None);
        let runs = cell.runs_finished;
        for (share, &hits) in SHARES.iter().zip(&cell.hits).filter(|_| runs > 0) {
            self.cells.push(
                &identity,
                &CellRow::Share {
                    name: share.name,
                    runs,
                    hits,
                },
            )?;
        }
        for (index, metric) in used_metrics(self.plan) {
            let (name, unit, stats) = (metric.name, metric.unit.name(), &cell.metrics[index]);
            if stats.moments.count() > 0 {
                self.cells
                    .push(&identity, &CellRow::Metric { name, unit, stats })?;
            }
        }
        cell.expectations
            .iter()
            .chain(&cell.invariants)
            .try_for_each(|expectation| self.expectations.push(&identity, &expectation))
    }
}

impl SweepWriter for Tables<'_> {
    fn write(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let (cell, seed) = self.plan.run(record.run);
        let identity = identity_fields(self.plan, cell, Some(seed));
        self.runs.push(&identity, &record)?;
        self.add_failures(&identity, record)?;
        self.cell.add(self.plan, record);
        if (record.run + 1).is_multiple_of(self.plan.seeds.count as usize) {
            self.end_cell(cell)?;
        }
        // Flush regularly, so that users can watch the files grow.
        if record.run.is_multiple_of(64) {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn close(mut self: Box<Self>) -> Result<Vec<FileEntry>, RunError> {
        self.flush()?;
        Ok(vec![
            self.runs.entry(),
            self.cells.entry(),
            self.expectations.entry(),
            self.failures.entry(),
        ])
    }
}
