//! Writes the CSV files of a plan or of logs. A file appears only when it is complete.
//!
//! The *event tables*, such as `timeline.csv`, have many rows for each run. They are written in two steps:
//!
//! 1. During a run, [`EventFiles`] writes its rows to files of its own, without headers. They are in the folder of the
//!    *parts*, which are the saved runs from which an interrupted command resumes.
//! 2. [`RunTables`] gets the finished runs in the order of the plan, and appends their files to the tables.
//!    It also writes `summary.csv`, `producers.csv`, `formulas.csv` and `cells.csv`.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, Write};
use std::path::{Path, PathBuf};

use isrlab_runner::folder::{AtomicFile, Folder, checksum, open_member};
use isrlab_runner::{
    Cell, CellResult, CheckId, Parts, PlanResults, RunError, RunRecord, RunTable, Statistic,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};
use isrlab_sim::summary::metric::Component;
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;

use super::format::{ColumnDefinition, Digits, TableDefinition, writer};
use super::plan::{Identity, RowScope, identity_columns, omitted_columns};
use super::results::{
    CellRow, CheckRow, DifferenceRow, EffectRow, FormulaRow, MapRow, ProducerRow, SeedValues,
    SummaryRow,
};
use super::run::{Rows, tables, write_end, write_event};
use crate::grid::{Estimate, Grid, Region};
use crate::run_log::RunDetails;

/// A CSV file that is being written. It keeps its path for error messages.
pub(super) struct CsvFile {
    path: PathBuf,
    writer: csv::Writer<AtomicFile>,
}

fn write_error(path: &Path, source: io::Error) -> RunError {
    RunError::results("write", path, source)
}

impl CsvFile {
    pub(super) fn create(path: PathBuf) -> Result<Self, RunError> {
        Ok(CsvFile {
            writer: writer(AtomicFile::create(&path)?),
            path,
        })
    }

    /// Adds the file of `table` to the folder's manifest, and writes its header.
    pub(super) fn with_header(
        folder: &mut Folder,
        identity: Identity<'_>,
        table: &TableDefinition,
        scope: RowScope,
    ) -> Result<Self, RunError> {
        let mut file = CsvFile::create(folder.add(&format!("{}.csv", table.name))?)?;
        table.declare_texts(folder, identity.axes.unwrap_or_default());
        file.push(table.header(&identity_columns(identity.axes, scope)))?;
        Ok(file)
    }

    pub(super) fn push(&mut self, row: impl Serialize) -> Result<(), RunError> {
        self.writer
            .serialize(row)
            .map_err(|error| match error.into_kind() {
                csv::ErrorKind::Io(source) => write_error(&self.path, source),
                other => write_error(&self.path, io::Error::other(format!("{other:?}"))),
            })
    }

    /// Flushes the rows, and returns the file. It appears under its name when the caller commits it.
    pub(super) fn into_file(self) -> Result<AtomicFile, RunError> {
        self.writer
            .into_inner()
            .map_err(|error| write_error(&self.path, error.into_error()))
    }
}

/// The event tables of a replay. Each run writes its rows beside its part, so they survive an interrupt.
pub struct EventFiles<'a> {
    /// Gives the leading columns of each row.
    pub identity: Identity<'a>,
    /// The folder of the plan's parts.
    pub parts: &'a Path,
}

/// Returns the name of the file with the rows of one run. It exists only if there are any.
fn part_name(table: &str, cell: usize, seed: u64) -> String {
    format!("{table}-{cell}-{seed}.csv")
}

impl EventFiles<'_> {
    /// Writes the rows of one run, unless `run` returns `None`.
    ///
    /// `run` gets the observer that writes them, and a test of whether writing has failed. It should stop then.
    ///
    /// # Errors
    /// If `run` fails, or a file cannot be written.
    pub fn write(
        &self,
        cell: &Cell,
        seed: u64,
        run: impl FnOnce(&mut dyn Observer, &dyn Fn() -> bool) -> Result<Option<RunDetails>, RunError>,
    ) -> Result<Option<RunDetails>, RunError> {
        let error = OnceCell::new();
        let mut rows = RunRows {
            cell,
            seed,
            identity: self.identity.fields(Some(cell.number), Some(seed)),
            parts: self.parts,
            files: Vec::new(),
            error: &error,
        };

        let has_failed = || error.get().is_some();
        let mut details = run(&mut rows, &has_failed)?;
        if !has_failed()
            && let Some(details) = &mut details
        {
            write_end(&mut rows, details)?;
            rows.commit(&mut details.record)?;
        }

        match error.into_inner() {
            Some(error) => Err(error),
            None => Ok(details),
        }
    }
}

/// The observer that writes the rows of one run. It creates a table's file when the first row arrives.
struct RunRows<'a> {
    cell: &'a Cell,
    seed: u64,
    /// The leading fields of each row.
    identity: Vec<String>,
    parts: &'a Path,
    /// The open files, each with the name of its table.
    files: Vec<(Cow<'static, str>, CsvFile)>,
    /// The first error in writing. An observer cannot return it.
    error: &'a OnceCell<RunError>,
}

impl RunRows<'_> {
    /// Completes the files, and adds their names and checksums to the run's `record`.
    fn commit(self, record: &mut RunRecord) -> Result<(), RunError> {
        for (table, file) in self.files {
            let path = file.path.clone();
            file.into_file()?.commit()?;

            let crc = checksum(&path)?
                .ok_or_else(|| write_error(&path, io::ErrorKind::NotFound.into()))?;
            let name = part_name(&table, self.cell.number, self.seed);
            record.files.push((name, crc));
        }
        Ok(())
    }
}

impl Rows for RunRows<'_> {
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError> {
        let table = Row::schema_name();
        let (_, file) = match self.files.iter_mut().find(|(name, _)| *name == table) {
            Some(open) => open,
            None => {
                let name = part_name(&table, self.cell.number, self.seed);
                let file = CsvFile::create(self.parts.join(name))?;
                self.files.push_mut((table, file))
            }
        };
        file.push((&self.identity, row))
    }
}

impl Observer for RunRows<'_> {
    fn interest(&self) -> Interest {
        Interest {
            divergence: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let cell = self.cell;
        if self.error.get().is_none()
            && let Err(error) = write_event(self, cell, at, event)
        {
            self.error.get_or_init(|| error);
        }
    }
}

/// An event table, which collects the files that [`EventFiles`] wrote for single runs.
struct EventTable<'a> {
    /// The folder with the files of the runs.
    parts: &'a Path,
    name: String,
    path: PathBuf,
    file: AtomicFile,
}

impl EventTable<'_> {
    /// Appends the rows of one run, if it has any.
    fn append(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let name = part_name(&self.name, record.cell, record.seed);
        if let Some(mut rows) = open_member(&self.parts.join(name))? {
            io::copy(&mut rows, &mut self.file)
                .map_err(|source| write_error(&self.path, source))?;
        }
        Ok(())
    }
}

/// The tables with the runs of a replay or sweep.
pub struct RunTables<'a> {
    identity: Identity<'a>,
    /// The names of the columns and metrics that the tables leave out.
    omitted: Vec<String>,
    summary: CsvFile,
    /// `producers.csv`; `None` for runs on real brokers.
    producers: Option<CsvFile>,
    /// `formulas.csv`; `None` without a mirror or share group, and for runs on real brokers.
    formulas: Option<CsvFile>,
    /// `cells.csv`; `None` in a replay of one seed.
    cells: Option<CsvFile>,
    /// The number of the cell whose runs are being added.
    current_cell: usize,
    /// The metrics of the current cell so far.
    current_metrics: BTreeMap<Statistic, SeedValues>,
    /// The checks that each run of the current cell has lacked so far; `None` before its first run.
    untested: Option<Vec<CheckId>>,
    /// The runs that `summary.csv` does not have yet, as JSON. Their outcomes depend on whether a later seed tests
    /// `untested`. They wait in a file, because a cell can have a million runs.
    undecided: Option<File>,
    events: Vec<EventTable<'a>>,
}

impl RunTable for RunTables<'_> {
    fn add(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let identity = self.identity.fields(Some(record.cell), Some(record.seed));
        if let Some(file) = &mut self.producers {
            for producer in &record.producers {
                file.push((&identity, ProducerRow::new(producer)))?;
            }
        }
        if let Some(file) = &mut self.formulas {
            for formula in &record.formulas {
                file.push((&identity, FormulaRow::new(formula)))?;
            }
        }

        // The runs of a cell are consecutive, so the previous cell is complete when another begins.
        if record.cell != self.current_cell {
            self.finish_cell()?;
            self.current_cell = record.cell;
        }
        for (metric, value) in record.values() {
            let values = self.current_metrics.entry(metric).or_default();
            values.add(value, record.possible(metric));
        }

        self.add_to_summary(record)?;
        for table in &mut self.events {
            table.append(record)?;
        }
        Ok(())
    }

    fn commit(mut self) -> Result<(), RunError> {
        self.finish_cell()?;
        for table in self.events {
            table.file.commit()?;
        }
        [self.summary]
            .into_iter()
            .chain(self.producers)
            .chain(self.formulas)
            .chain(self.cells)
            .try_for_each(|file| file.into_file()?.commit())
    }
}

impl<'a> RunTables<'a> {
    /// Lists the tables in the manifest, and writes their headers. Only a replay has `files`.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn create(
        folder: &mut Folder,
        identity: Identity<'a>,
        files: Option<&EventFiles<'a>>,
    ) -> Result<Self, RunError> {
        let mut tables = Self::without_producers(folder, identity, files)?;
        tables.producers = Some(CsvFile::with_header(
            folder,
            identity,
            &ProducerRow::table(),
            RowScope::Run,
        )?);

        let corners = identity.plan.corner_cells();
        if corners
            .iter()
            .any(|cell| Component::Formulas.is_in(&cell.spec))
        {
            let table = FormulaRow::table();
            let file = CsvFile::with_header(folder, identity, &table, RowScope::Run)?;
            tables.formulas = Some(file);
        }
        Ok(tables)
    }

    /// Like [`Self::create`], for runs on real brokers, which have no results for single producers or formulas.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn without_producers(
        folder: &mut Folder,
        identity: Identity<'a>,
        files: Option<&EventFiles<'a>>,
    ) -> Result<Self, RunError> {
        let plan = identity.plan;
        let omitted = omitted_columns(plan);
        let mut create =
            |table: &TableDefinition, scope| CsvFile::with_header(folder, identity, table, scope);

        let summary = create(&SummaryRow::table(&omitted), RowScope::Run)?;
        let is_sweep = identity.axes.is_some();
        let cells = if is_sweep || plan.seeds.count > 1 {
            Some(create(&TableDefinition::of::<CellRow>(), RowScope::Cell)?)
        } else {
            None
        };

        let mut events = Vec::new();
        if let Some(files) = files {
            let corners = plan.corner_cells();
            for table in tables(|has_feature| corners.iter().any(|cell| has_feature(&cell.spec))) {
                let file = create(&table, RowScope::Run)?;
                events.push(EventTable {
                    parts: files.parts,
                    name: table.name,
                    path: file.path.clone(),
                    file: file.into_file()?,
                });
            }
        }

        Ok(RunTables {
            identity,
            omitted,
            summary,
            producers: None,
            formulas: None,
            cells,
            current_cell: 0,
            current_metrics: BTreeMap::new(),
            untested: None,
            undecided: None,
            events,
        })
    }

    /// Writes the row of a run as soon as its outcome is known. As in the verdict, one seed with a fault is enough.
    fn add_to_summary(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let lacking = record.lacking_checks().cloned().collect_vec();
        let untested = self.untested.get_or_insert_with(|| lacking.clone());
        untested.retain(|id| lacking.contains(id));
        if !untested.is_empty() {
            return self.postpone(record).map_err(temporary_file_error);
        }

        self.write_undecided()?;
        self.write_summary_row(record)
    }

    fn postpone(&mut self, record: &RunRecord) -> io::Result<()> {
        let file = match &mut self.undecided {
            Some(file) => file,
            None => self.undecided.insert(tempfile::tempfile()?),
        };
        file.write_all((record.to_json() + "\n").as_bytes())
    }

    fn write_undecided(&mut self) -> Result<(), RunError> {
        let Some(mut file) = self.undecided.take() else {
            return Ok(());
        };
        file.rewind().map_err(temporary_file_error)?;

        for line in BufReader::new(file).lines() {
            let record = line.and_then(|line| RunRecord::from_json(&line));
            self.write_summary_row(&record.map_err(temporary_file_error)?)?;
        }
        Ok(())
    }

    fn write_summary_row(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let untested = self.untested.as_deref().unwrap_or_default();
        let outcome = record.outcome_among_seeds(untested);
        let identity = self.identity.fields(Some(record.cell), Some(record.seed));
        let row = SummaryRow::new(record, outcome, &self.omitted);
        self.summary.push((&identity, row))
    }

    /// Writes the remaining rows and the statistics of the current cell, and clears them.
    fn finish_cell(&mut self) -> Result<(), RunError> {
        self.write_undecided()?;
        self.untested = None;

        let mut metrics = std::mem::take(&mut self.current_metrics);
        let Some(file) = &mut self.cells else {
            return Ok(());
        };

        let identity = self.identity.fields(Some(self.current_cell), None);
        metrics.retain(|metric, _| !self.omitted.iter().any(|omitted| omitted == metric.name()));
        for (&metric, values) in metrics.iter().sorted_by_key(|(metric, _)| metric.name()) {
            file.push((&identity, CellRow::new(metric, values)))?;
        }
        Ok(())
    }
}

fn temporary_file_error(error: io::Error) -> RunError {
    RunError::io("use a temporary file in", &std::env::temp_dir())(error)
}

/// Writes `checks.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_checks(
    folder: &mut Folder,
    identity: Identity<'_>,
    results: &PlanResults,
) -> Result<(), RunError> {
    let table = TableDefinition::of::<CheckRow<'_>>();
    let mut file = CsvFile::with_header(folder, identity, &table, RowScope::Cell)?;
    for total in &results.checks {
        file.push((identity.fields(total.cell, None), CheckRow::new(total)))?;
    }
    file.into_file()?.commit()
}

/// [Compares](PlanResults::compare) the profiles of a sweep and writes `differences.csv`, if there are several.
///
/// # Errors
/// If a part cannot be read, or the file cannot be written.
pub fn write_differences(
    folder: &mut Folder,
    parts: &Parts<'_>,
    results: &mut PlanResults,
) -> Result<(), RunError> {
    if results.plan.profiles.len() < 2 {
        return Ok(());
    }

    let plan = results.plan.clone();
    let identity = Identity::by_cell(&plan);
    let omitted = omitted_columns(&plan);
    let table = TableDefinition::of::<DifferenceRow>();
    let mut file = CsvFile::with_header(folder, identity, &table, RowScope::Cell)?;

    results.compare(parts, |comparison| {
        let fields = identity.fields_with_all_keys(comparison.cell);
        comparison
            .metrics
            .keys()
            .filter(|metric| !omitted.iter().any(|name| name == metric.name()))
            .sorted_by_key(|metric| metric.name())
            .try_for_each(|&metric| file.push((&fields, DifferenceRow::new(comparison, metric))))
    })?;
    file.into_file()?.commit()
}

/// Writes `effects.csv`, if the plan [ranks its keys](PlanResults::rank_keys).
///
/// # Errors
/// If the file cannot be written.
pub fn write_effects(folder: &mut Folder, results: &PlanResults) -> Result<(), RunError> {
    if results.effects.is_empty() {
        return Ok(());
    }

    let identity = Identity::by_profile(&results.plan);
    let table = TableDefinition::of::<EffectRow>();
    let mut file = CsvFile::with_header(folder, identity, &table, RowScope::Cell)?;
    for effect in &results.effects {
        // The first cells have the numbers of their profiles.
        let fields = identity.fields(Some(effect.profile), None);
        file.push((fields, EffectRow::new(effect)))?;
    }
    file.into_file()?.commit()
}

/// Writes `map.csv`, if the plan varies two or more keys.
///
/// # Errors
/// If the file cannot be written.
pub fn write_map(folder: &mut Folder, results: &PlanResults) -> Result<(), RunError> {
    let grid = Grid::new(results);
    if grid.keys.len() < 2 {
        return Ok(());
    }

    let metrics = grid.metrics();
    let mut table = TableDefinition::of::<MapRow>();
    let converted = grid
        .keys
        .iter()
        .filter_map(|key| key.converted_column.as_deref());
    let names = converted.chain(metrics.iter().map(|metric| metric.name()));
    table
        .columns
        .extend(names.map(|name| ColumnDefinition::new(name, "")));
    let identity = Identity::by_cell(&results.plan);
    let mut file = CsvFile::with_header(folder, identity, &table, RowScope::Cell)?;

    let own_point = grid.own_point();
    for cell in &results.cells {
        let region = if grid.has_regions() {
            Region::of(cell)
        } else {
            None
        };
        let marked = own_point.as_ref().is_some_and(|point| {
            point
                .iter()
                .enumerate()
                .all(|(key, &value)| grid.covers(cell, key, value))
        });
        file.push((
            identity.fields(Some(cell.cell), None),
            MapRow { region, marked },
            map_values(&grid, cell, &metrics),
        ))?;
    }
    file.into_file()?.commit()
}

/// Returns the last fields of a row in `map.csv`: the keys that are shown in another form, and then the `metrics`.
fn map_values(grid: &Grid<'_>, cell: &CellResult, metrics: &[Statistic]) -> Vec<Option<Digits>> {
    let mut values = Vec::new();
    for (key, index) in grid.keys.iter().zip(grid.point(cell)) {
        if key.converted_column.is_some() {
            values.push(key.numbers.as_ref().map(|numbers| Digits(numbers[index])));
        }
    }
    for &metric in metrics {
        values.push(Estimate::of(cell, metric).value.map(Digits));
    }
    values
}
