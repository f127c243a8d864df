//! Writes the CSV files of a plan or of logs. A file appears only when it is complete.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use isrlab_kafka::logs::Logs;
use isrlab_runner::folder::{AtomicFile, Folder, checksum, open_member};
use isrlab_runner::stats::{Moments, Quantiles};
use isrlab_runner::{Cell, Parts, Results, RunError, RunRecord, Statistic};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;

use super::events::EventRow;
use super::format::{Digits, Millis, Place, Table, writer};
use super::plan::{Identity, identity_columns, omitted_columns};
use super::results::{CellRow, CheckRow, DifferenceRow, MapRow, ProducerRow, SummaryRow};
use super::run::{IsrRow, Rows, tables, write_change, write_end, write_event};
use crate::grid::{Estimate, Grid, Region};
use crate::run_log::{RunDetails, observed};

struct CsvFile {
    path: PathBuf,
    writer: csv::Writer<AtomicFile>,
}

fn failed(path: &Path, source: io::Error) -> RunError {
    RunError::results("write", path, source)
}

impl CsvFile {
    fn create(path: PathBuf) -> Result<Self, RunError> {
        Ok(CsvFile {
            writer: writer(AtomicFile::create(&path)?),
            path,
        })
    }

    fn with_header(
        folder: &mut Folder,
        identity: Identity<'_>,
        table: &Table,
        has_seed: bool,
    ) -> Result<Self, RunError> {
        let mut file = CsvFile::create(folder.add(&format!("{}.csv", table.name))?)?;
        file.push(table.header(&identity_columns(identity.axes, has_seed)))
            .map(|()| file)
    }

    fn push(&mut self, row: impl Serialize) -> Result<(), RunError> {
        self.writer
            .serialize(row)
            .map_err(|error| match error.into_kind() {
                csv::ErrorKind::Io(source) => failed(&self.path, source),
                other => failed(&self.path, io::Error::other(format!("{other:?}"))),
            })
    }

    fn into_file(self) -> Result<AtomicFile, RunError> {
        self.writer
            .into_inner()
            .map_err(|error| failed(&self.path, error.into_error()))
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
        let mut run = run(&mut rows, &|| error.get().is_some())?;
        if let Some(run) = run.as_mut().filter(|_| error.get().is_none()) {
            write_end(&mut rows, run)?;
            for (table, file) in rows.files {
                let path = file.path.clone();
                file.into_file()?.commit()?;
                let crc = checksum(&path)?
                    .ok_or_else(|| failed(&path, io::ErrorKind::NotFound.into()))?;
                run.record
                    .files
                    .push((part_name(&table, cell.number, seed), crc));
            }
        }
        error.into_inner().map_or(Ok(run), Err)
    }
}

struct RunRows<'a> {
    cell: &'a Cell,
    seed: u64,
    identity: Vec<String>,
    parts: &'a Path,
    /// By table.
    files: Vec<(Cow<'static, str>, CsvFile)>,
    error: &'a OnceCell<RunError>,
}

impl Rows for RunRows<'_> {
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError> {
        let table = Row::schema_name();
        let (_, file) = match self.files.iter_mut().find(|it| it.0 == table) {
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

/// The tables with the runs of a replay or sweep.
pub struct RunTables<'a> {
    identity: Identity<'a>,
    omitted: Vec<String>,
    summary: CsvFile,
    /// `None` for runs on real brokers.
    producers: Option<CsvFile>,
    /// `None` in a replay of one seed.
    cells: Option<CsvFile>,
    /// The current cell, and its metrics so far.
    current: (usize, BTreeMap<Statistic, (Moments, Quantiles)>),
    /// For each event table: the folder of its parts, its name, its path and its file.
    events: Vec<(&'a Path, String, PathBuf, AtomicFile)>,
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
            true,
        )?);
        Ok(tables)
    }

    /// Like [`Self::create`], for runs on real brokers, which have no results for single producers.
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
            |table: &Table, has_seed| CsvFile::with_header(folder, identity, table, has_seed);
        let summary = create(&SummaryRow::table(&omitted), true)?;
        let has_cells = identity.axes.is_some() || plan.seeds.count > 1;
        let cells = has_cells
            .then(|| create(&Table::of::<CellRow>(), false))
            .transpose()?;
        let mut events = Vec::new();
        if let Some(files) = files {
            let corners = plan.corner_cells();
            for table in tables(|has| corners.iter().any(|cell| has(&cell.spec))) {
                let file = create(&table, true)?;
                events.push((
                    files.parts,
                    table.name,
                    file.path.clone(),
                    file.into_file()?,
                ));
            }
        }
        Ok(RunTables {
            identity,
            omitted,
            summary,
            producers: None,
            cells,
            current: Default::default(),
            events,
        })
    }

    /// Adds the next run of the plan, and passes it on.
    ///
    /// # Errors
    /// If its rows cannot be read or written.
    pub fn add(&mut self, record: RunRecord) -> Result<RunRecord, RunError> {
        let identity = self.identity.fields(Some(record.cell), Some(record.seed));
        let outcome = record.outcome(self.identity.plan.strict);
        let row = SummaryRow::new(&record, outcome, &self.omitted);
        self.summary.push((&identity, row))?;
        if let Some(file) = &mut self.producers {
            for producer in &record.producers {
                file.push((&identity, ProducerRow::new(producer)))?;
            }
        }

        if record.cell != self.current.0 {
            self.start_cell(record.cell)?;
        }
        for (metric, value) in record.values() {
            let (moments, quantiles) = self.current.1.entry(metric).or_default();
            moments.add(value);
            quantiles.add(value);
        }
        for (parts, table, path, file) in &mut self.events {
            if let Some(mut rows) =
                open_member(&parts.join(part_name(table, record.cell, record.seed)))?
            {
                io::copy(&mut rows, file).map_err(|source| failed(path, source))?;
            }
        }
        Ok(record)
    }

    /// Writes the statistics of the current cell, and starts the next one.
    fn start_cell(&mut self, next: usize) -> Result<(), RunError> {
        let (cell, mut metrics) = std::mem::replace(&mut self.current, (next, BTreeMap::new()));
        let Some(file) = &mut self.cells else {
            return Ok(());
        };
        let identity = self.identity.fields(Some(cell), None);
        metrics.retain(|it, _| !self.omitted.iter().any(|omitted| omitted == it.name()));
        metrics
            .iter()
            .sorted_by_key(|(it, _)| it.name())
            .try_for_each(|(&it, stats)| file.push((&identity, CellRow::new(it, stats))))
    }

    /// Writes the statistics of the last cell, and gives all files their names.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn commit(mut self) -> Result<(), RunError> {
        self.start_cell(0)?;
        self.events
            .into_iter()
            .try_for_each(|(.., file)| file.commit())?;
        [self.summary]
            .into_iter()
            .chain(self.producers)
            .chain(self.cells)
            .try_for_each(|file| file.into_file()?.commit())
    }
}

/// Writes `checks.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_checks(
    folder: &mut Folder,
    identity: Identity<'_>,
    results: &Results,
) -> Result<(), RunError> {
    let mut file = CsvFile::with_header(folder, identity, &Table::of::<CheckRow<'_>>(), false)?;
    for total in &results.checks {
        file.push((identity.fields(total.cell, None), CheckRow::new(total)))?;
    }
    file.into_file()?.commit()
}

/// [Compares](Results::compare) the profiles of a sweep and writes `differences.csv`, if there are several.
///
/// # Errors
/// If a part cannot be read, or the file cannot be written.
pub fn write_differences(
    folder: &mut Folder,
    parts: &Parts<'_>,
    results: &mut Results,
) -> Result<(), RunError> {
    if results.plan.profiles.len() < 2 {
        return Ok(());
    }
    let plan = results.plan.clone();
    let identity = Identity::by_cell(&plan);
    let omitted = omitted_columns(&plan);
    let mut file = CsvFile::with_header(folder, identity, &Table::of::<DifferenceRow>(), false)?;

    results.compare(parts, |comparison| {
        let fields = identity.fields_with_all_keys(comparison.cell);
        let metrics = comparison.metrics.keys();
        metrics
            .filter(|metric| !omitted.iter().any(|name| name == metric.name()))
            .sorted_by_key(|metric| metric.name())
            .try_for_each(|&metric| file.push((&fields, DifferenceRow::new(comparison, metric))))
    })?;
    file.into_file()?.commit()
}

/// Writes `map.csv`, if the plan varies two or more keys.
///
/// # Errors
/// If the file cannot be written.
pub fn write_map(folder: &mut Folder, results: &Results) -> Result<(), RunError> {
    let grid = Grid::new(results);
    if grid.keys.len() < 2 {
        return Ok(());
    }
    let (metrics, own_point) = (grid.metrics(), grid.own_point());
    let mut table = Table::of::<MapRow>();
    let converted = grid
        .keys
        .iter()
        .filter_map(|it| it.converted_column.as_deref());
    let names = converted.chain(metrics.iter().map(|it| it.name()));
    table
        .columns
        .extend(names.map(|name| (name.into(), String::new())));
    let identity = Identity::by_cell(&results.plan);
    let mut file = CsvFile::with_header(folder, identity, &table, false)?;
    for cell in &results.cells {
        let point = grid.point(cell);
        let row = MapRow {
            region: Region::of(cell).filter(|_| grid.has_regions()),
            marked: own_point.as_ref().is_some_and(|own| {
                own.iter()
                    .enumerate()
                    .all(|(key, &value)| grid.covers(cell, key, value))
            }),
        };
        let values = grid
            .keys
            .iter()
            .zip(point)
            .filter(|(key, _)| key.converted_column.is_some())
            .map(|(key, value)| Some(key.numbers.as_ref()?[value]))
            .chain(metrics.iter().map(|&it| Estimate::of(cell, it).value))
            .map(|value| value.map(Digits));
        file.push((
            identity.fields(Some(cell.cell), None),
            row,
            values.collect_vec(),
        ))?;
    }
    file.into_file()?.commit()
}

/// The tables of logs, by name.
struct LogRows([(String, csv::Writer<Vec<u8>>); 2]);

const IN_MEMORY: &str = "a row fits its table, and writing to memory cannot fail";

impl Rows for LogRows {
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError> {
        if let Some((_, csv)) = self.0.iter_mut().find(|it| it.0 == Row::schema_name()) {
            let row = ("logs", "observed", "", row);
            csv.serialize(row).expect(IN_MEMORY);
        }
        Ok(())
    }
}

/// Returns the name and content of each file. Times count from the first line of the logs.
pub fn logs_tables(logs: &Logs) -> Vec<(String, Vec<u8>)> {
    let mut rows = LogRows([Table::of::<IsrRow<'_>>(), EventRow::table()].map(|table| {
        let (mut csv, identity) = (writer(Vec::new()), identity_columns(None, true));
        csv.serialize(table.header(&identity)).expect(IN_MEMORY);
        (table.name, csv)
    }));
    for (at, partition, name, fields) in observed::changes(logs) {
        let place = partition.map(|it| Place {
            topic: &it.topic,
            partition: it.number as usize,
        });
        write_change(&mut rows, at.map(Millis), place, name, &fields).expect(IN_MEMORY);
    }
    rows.0
        .map(|(name, csv)| (name + ".csv", csv.into_inner().expect(IN_MEMORY)))
        .into()
}
