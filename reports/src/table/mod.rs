//! CSV files and their reference pages, all generated from one list of columns per table.
//!
//! Each table is one file here, which defines each column's name, unit, meaning and value. A table of the events in a
//! run implements [`Observer`] for its [`Writer`] and is listed in [`EVENT_TABLES`]. The other tables get their rows
//! from the results of finished runs.
//!
//! The *identity* of a row is its leading fields, which name its run or sweep cell. A *cell* is one
//! profile with one value of each varied key, over all seeds.

mod brokers;
mod cells;
mod checks;
mod files;
mod incidents;
mod isr_changes;
mod lag;
mod leadership;
mod observed;
mod overview;
mod plan;
mod produce_latency;
mod reference;
mod rows;
mod summary;
mod timeline;
mod timestamps;
mod truncations;
mod utilisation;

use std::sync::Arc;

pub(crate) use files::CsvFile;
pub use files::{EventFiles, RunTables, write_checks};
use isrlab_runner::layout::{Layout, PartitionName};
use isrlab_scenarios::Axis;
use isrlab_sim::cluster::{ClusterSpec, Observer, RunSummary};
use isrlab_sim::engine::SimTime;
pub(crate) use observed::observed;
pub(crate) use plan::{identity_fields, omitted_columns};
pub use reference::csv_reference;
use rows::Digits;
pub use rows::{Millis, Rows};

use crate::recording::Incident;

/// The definition of a table.
pub trait Table: Sized + Send + 'static {
    /// The source of one row's values.
    type Row<'a>;
    /// The file stem.
    const NAME: &'static str;
    /// Completes the sentence "One row is …" on the reference page.
    const ROW: &'static str;
    /// Sentences for the reference page about when rows are written.
    const NOTE: &'static str = "";
    /// Whether a cluster can produce rows. If not, the file is not created.
    const APPLIES: fn(&ClusterSpec) -> bool = |_| true;

    fn columns() -> Columns<Self>;

    /// Adds rows at the end of a run. Not called if the run was cut short.
    fn at_end(_: &mut Writer<Self>, _: &RunResults<'_>) {}
}

/// The results of a run that reached its end.
pub struct RunResults<'a> {
    pub summary: &'a RunSummary,
    pub incidents: &'a [Incident],
}

/// The name and documentation of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Ends with the unit, if there is one.
    pub name: String,
    /// The unit, or the possible values.
    pub unit: String,
    pub doc: String,
}

impl Column {
    pub fn new(name: &str, unit: &str, doc: &str) -> Self {
        let [name, unit, doc] = [name, unit, doc].map(str::to_owned);
        Column { name, unit, doc }
    }
}

/// A value that a column can hold.
pub trait Value {
    fn write(&self, rows: &mut Rows);
}

macro_rules! values {
    ($($type:ty),*) => {
        $(impl Value for $type {
            fn write(&self, rows: &mut Rows) {
                rows.value(self);
            }
        })*
    };
}

values!(u64, usize, i64, i32, Millis, Digits, bool, String);

impl<V: Value> Value for Option<V> {
    fn write(&self, rows: &mut Rows) {
        match self {
            Some(value) => value.write(rows),
            None => rows.text(""),
        }
    }
}

type WriteValue<T> = Box<dyn Fn(&<T as Table>::Row<'_>, &mut Rows) + Send + Sync>;

/// The columns of a table, in order.
pub struct Columns<T: Table>(Vec<(Column, WriteValue<T>)>);

impl<T: Table> Columns<T> {
    fn new() -> Self {
        Columns(Vec::new())
    }

    pub fn push(
        mut self,
        column: Column,
        write: impl Fn(&T::Row<'_>, &mut Rows) + Send + Sync + 'static,
    ) -> Self {
        self.0.push((column, Box::new(write)));
        self
    }

    /// Adds a column whose value is computed from the row.
    pub fn value<V: Value>(
        self,
        name: &str,
        unit: &str,
        doc: &str,
        value: impl Fn(&T::Row<'_>) -> V + Send + Sync + 'static,
    ) -> Self {
        let column = Column::new(name, unit, doc);
        self.push(column, move |row, rows| value(row).write(rows))
    }

    /// Adds a column of text that is borrowed from the row.
    pub fn text(
        self,
        name: &str,
        unit: &str,
        doc: &str,
        text: impl for<'a> Fn(&'a T::Row<'_>) -> &'a str + Send + Sync + 'static,
    ) -> Self {
        self.push(Column::new(name, unit, doc), move |row, rows| {
            rows.text(text(row))
        })
    }

    /// Adds the column `time_ms`.
    fn time(self, doc: &str, time: fn(&T::Row<'_>) -> SimTime) -> Self {
        self.value("time_ms", "ms", doc, move |row| {
            Millis(time(row).as_nanos())
        })
    }

    /// Adds the columns `topic` and `partition`.
    fn partition(self, name: for<'a> fn(&'a T::Row<'_>) -> &'a PartitionName) -> Self {
        let columns = self.text("topic", "name", "The topic.", move |row| &name(row).topic);
        columns.value(
            "partition",
            "number",
            "The partition of the topic, from 0.",
            move |row| name(row).number,
        )
    }
}

/// Returns the leading columns of every table, which identify the run or the cell of a sweep.
pub fn identity_columns(sweep: Option<&[Axis]>, has_seed: bool) -> Vec<Column> {
    let profile = "The Kafka version or ISR rule, such as `kafka-0.10.1` or `pre-4485`.";
    let mut columns = vec![
        Column::new("scenario", "name", "The scenario."),
        Column::new("profile", "name", profile),
    ];
    if has_seed {
        columns.push(Column::new("seed", "number", "The seed of the run."));
    }
    if let Some(axes) = sweep {
        let cell =
            "The cell, counted from 0. The profile varies fastest, then the last varied key.";
        columns.insert(0, Column::new("cell", "number", cell));
        columns.extend(axes.iter().map(|axis| {
            let doc = format!("The value of `{}`.", axis.key());
            Column::new(axis.column(), axis.unit().unwrap_or("value"), &doc)
        }));
    }
    columns
}

/// Returns `identity` followed by the table's own columns, except those named in `omit`.
pub fn columns_of<T: Table>(mut identity: Vec<Column>, omit: &[String]) -> Vec<Column> {
    let table_columns = T::columns().0.into_iter().map(|(column, _)| column);
    identity.extend(table_columns.filter(|column| !omit.contains(&column.name)));
    identity
}

/// Formats the rows of a table into a buffer.
pub struct Writer<T: Table> {
    columns: Columns<T>,
    identity: Vec<String>,
    layout: Arc<Layout>,
    rows: Rows,
}

impl<T: Table> Writer<T> {
    pub fn new(omit: &[String]) -> Self {
        let mut columns = T::columns();
        columns.0.retain(|(column, _)| !omit.contains(&column.name));
        Writer {
            columns,
            identity: Vec::new(),
            layout: Arc::default(),
            rows: Rows::default(),
        }
    }

    /// Adds a row that begins with the fields of [`identity_columns`].
    pub fn push_of(&mut self, identity: &[String], row: &T::Row<'_>) {
        identity.iter().for_each(|field| self.rows.text(field));
        for (_, write) in &self.columns.0 {
            write(row, &mut self.rows);
        }
        self.rows.end();
    }

    /// Adds a row with the identity of the observed run.
    fn push(&mut self, row: &T::Row<'_>) {
        let identity = std::mem::take(&mut self.identity);
        self.push_of(&identity, row);
        self.identity = identity;
    }

    pub fn rows(&mut self) -> &mut Rows {
        &mut self.rows
    }
}

/// The type-erased [`Writer`] of an [`EventTable`].
pub trait RunTable: Observer + Send {
    fn at_end(&mut self, results: &RunResults<'_>);
    fn rows(&mut self) -> &mut Rows;
}

impl<T: Table> RunTable for Writer<T>
where
    Writer<T>: Observer,
{
    fn at_end(&mut self, results: &RunResults<'_>) {
        T::at_end(self, results);
    }

    fn rows(&mut self) -> &mut Rows {
        &mut self.rows
    }
}

/// A type-erased [`Table`] whose rows are the events of a run.
pub struct EventTable {
    pub name: &'static str,
    /// [`Table::ROW`]. `name`, `note` and `applies` also copy the constants of [`Table`].
    pub row: &'static str,
    pub note: &'static str,
    pub columns: fn() -> Vec<Column>,
    pub applies: fn(&ClusterSpec) -> bool,
    /// Creates a writer for the run with these values of the [`identity_columns`].
    pub start: fn(&[String], &Arc<Layout>) -> Box<dyn RunTable>,
}

impl EventTable {
    const fn of<T: Table>() -> Self
    where
        Writer<T>: Observer,
    {
        EventTable {
            name: T::NAME,
            row: T::ROW,
            note: T::NOTE,
            columns: || columns_of::<T>(identity_columns(None, true), &[]),
            applies: T::APPLIES,
            start: |identity, layout| {
                let (identity, layout) = (identity.to_vec(), layout.clone());
                Box::new(Writer::<T> {
                    identity,
                    layout,
                    ..Writer::new(&[])
                })
            },
        }
    }
}

/// All event tables, in the order of the manifest.
pub static EVENT_TABLES: [EventTable; 11] = [
    EventTable::of::<overview::Overview>(),
    EventTable::of::<incidents::Incidents>(),
    EventTable::of::<leadership::Leadership>(),
    EventTable::of::<brokers::Brokers>(),
    EventTable::of::<truncations::Truncations>(),
    EventTable::of::<isr_changes::IsrChanges>(),
    EventTable::of::<timeline::Timeline>(),
    EventTable::of::<produce_latency::ProduceLatency>(),
    EventTable::of::<timestamps::Timestamps>(),
    EventTable::of::<lag::Lag>(),
    EventTable::of::<utilisation::Utilisations>(),
];

/// Returns whether the cluster has faults. Without any, no broker fails and no leader changes.
fn has_faults(spec: &ClusterSpec) -> bool {
    !spec.faults.is_empty()
}

/// Converts Kafka's −1 for an unknown offset to `None`.
fn known_offset(offset: i64) -> Option<i64> {
    (offset >= 0).then_some(offset)
}

/// Returns the name under which a unit variant is serialised.
fn name_of(variant: impl serde::Serialize) -> String {
    serde_json::json!(variant)
        .as_str()
        .unwrap_or_default()
        .to_owned()
}
