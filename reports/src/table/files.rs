//! Writes the CSV files of a plan. A file appears only when it is complete.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use isrlab_runner::folder::{AtomicFile, Folder, FolderKind, open_member};
use isrlab_runner::{Plan, Results, RunError, RunRecord};

use super::cells::{Cells, MetricStats};
use super::checks::Checks;
use super::summary::Summary;
use super::{
    Column, EVENT_TABLES, EventTable, Rows, Table, Writer, columns_of, identity_columns,
    identity_fields, omitted_columns,
};

pub(crate) struct CsvFile {
    path: PathBuf,
    file: AtomicFile,
    pub bytes: u64,
}

impl CsvFile {
    pub fn create(path: PathBuf) -> Result<Self, RunError> {
        Ok(CsvFile {
            file: AtomicFile::create(&path)?,
            path,
            bytes: 0,
        })
    }

    fn with_header(folder: &mut Folder, name: &str, columns: &[Column]) -> Result<Self, RunError> {
        let mut file = CsvFile::create(folder.add(&format!("{name}.csv"))?)?;
        file.append(&Rows::header(columns)[..]).map(|()| file)
    }

    pub fn append(&mut self, mut rows: impl Read) -> Result<(), RunError> {
        io::copy(&mut rows, &mut self.file)
            .map(|bytes| self.bytes += bytes)
            .map_err(|source| RunError::results("write", &self.path, source))
    }

    pub fn commit(self) -> Result<(), RunError> {
        self.file.commit()
    }
}

/// The event tables of a replay. Each run writes its rows beside its part, so they survive an interrupt.
pub struct EventFiles {
    pub(crate) tables: Vec<&'static EventTable>,
    folder: PathBuf,
}

impl EventFiles {
    /// `parts` is the folder of the plan's parts.
    pub fn new(plan: &Plan, parts: &Path) -> Self {
        let cells = plan.corner_cells();
        let tables = EVENT_TABLES
            .iter()
            .filter(|table| cells.iter().any(|cell| (table.applies)(&cell.spec)));
        EventFiles {
            tables: tables.collect(),
            folder: parts.to_owned(),
        }
    }

    /// Returns the file with the rows of one run. It exists only if there are any.
    pub(crate) fn path(&self, table: &EventTable, cell: usize, seed: u64) -> PathBuf {
        self.folder
            .join(format!("{}-{cell}-{seed}.csv", table.name))
    }
}

struct TableFile<T: Table>(Writer<T>, CsvFile);

impl<T: Table> TableFile<T> {
    fn create(
        folder: &mut Folder,
        plan: &Plan,
        has_seed: bool,
        omitted: &[String],
    ) -> Result<Self, RunError> {
        let axes = (plan.kind == FolderKind::Sweep).then_some(plan.axes.as_slice());
        let columns = columns_of::<T>(identity_columns(axes, has_seed), omitted);
        Ok(TableFile(
            Writer::new(omitted),
            CsvFile::with_header(folder, T::NAME, &columns)?,
        ))
    }

    fn push(&mut self, identity: &[String], row: &T::Row<'_>) -> Result<(), RunError> {
        self.0.push_of(identity, row);
        self.1.append(&self.0.rows().take()[..])
    }
}

/// The tables with the runs of a replay or sweep.
pub struct RunTables<'a> {
    plan: &'a Plan,
    omitted: Vec<String>,
    summary: TableFile<Summary>,
    /// `None` in a replay of one seed.
    cells: Option<TableFile<Cells>>,
    /// The current cell, and its metrics so far.
    current: (usize, BTreeMap<&'static str, MetricStats>),
    events: Vec<(&'a EventFiles, &'static EventTable, CsvFile)>,
}

impl<'a> RunTables<'a> {
    /// # Errors
    /// Like the other methods, it fails if a file cannot be written.
    pub fn create(
        folder: &mut Folder,
        plan: &'a Plan,
        events: Option<&'a EventFiles>,
    ) -> Result<Self, RunError> {
        let omitted = omitted_columns(plan);
        let has_cells = plan.kind == FolderKind::Sweep || plan.seeds.count > 1;
        let tables = events
            .into_iter()
            .flat_map(|files| files.tables.iter().map(move |&table| (files, table)));
        Ok(RunTables {
            plan,
            summary: TableFile::create(folder, plan, true, &omitted)?,
            cells: has_cells
                .then(|| TableFile::create(folder, plan, false, &[]))
                .transpose()?,
            current: Default::default(),
            events: tables
                .map(|(files, table)| {
                    Ok((
                        files,
                        table,
                        CsvFile::with_header(folder, table.name, &(table.columns)())?,
                    ))
                })
                .collect::<Result<_, RunError>>()?,
            omitted,
        })
    }

    /// Adds the next run of the plan.
    pub fn add(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let identity = identity_fields(self.plan, Some(record.cell), Some(record.seed));
        self.summary
            .push(&identity, &(record, record.outcome(self.plan.strict)))?;
        if record.cell != self.current.0 {
            self.start_cell(record.cell)?;
        }
        record
            .values()
            .for_each(|(name, value)| self.current.1.entry(name).or_default().add(value));
        for (files, table, file) in &mut self.events {
            open_member(&files.path(table, record.cell, record.seed))?
                .map_or(Ok(()), |rows| file.append(rows))?;
        }
        Ok(())
    }

    /// Writes the statistics of the current cell, and starts the next one.
    fn start_cell(&mut self, next: usize) -> Result<(), RunError> {
        let (cell, mut metrics) = std::mem::replace(&mut self.current, (next, BTreeMap::new()));
        let identity = identity_fields(self.plan, Some(cell), None);
        metrics.retain(|name, _| !self.omitted.iter().any(|omitted| omitted == name));
        match &mut self.cells {
            Some(file) => metrics
                .into_iter()
                .try_for_each(|row| file.push(&identity, &row)),
            None => Ok(()),
        }
    }

    pub fn commit(mut self) -> Result<(), RunError> {
        self.start_cell(0)?;
        let events = self.events.into_iter().map(|(.., file)| file);
        events
            .chain([self.summary.1])
            .chain(self.cells.map(|cells| cells.1))
            .try_for_each(CsvFile::commit)
    }
}

/// Writes `checks.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_checks(folder: &mut Folder, results: &Results) -> Result<(), RunError> {
    let mut file = TableFile::<Checks>::create(folder, &results.plan, false, &[])?;
    for total in &results.checks {
        file.push(&identity_fields(&results.plan, total.cell, None), total)?;
    }
    file.1.commit()
}
