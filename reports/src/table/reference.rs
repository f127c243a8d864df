//! The reference of all columns in `docs/`, generated from the tables.

use super::{
    Cells, Column, EVENT_TABLES, Expectations, Failures, Kind, Runs, Summary, Table, columns_of,
    identity_columns,
};
use isrlab_runner::{SHARES};
use isrlab_scenarios::Axis;
use isrlab_sim::cluster::METRICS;
use std::fmt::Write;

const INTRODUCTION: &str = "\
# CSV files of a replay

`isrlab replay SCENARIO --out DIR` writes these files. The files of a sweep are in [sweep.md](../guides/sweep.md).

- The format is RFC 4180: comma, double quotes where needed, CR LF, UTF-8, one header line.
- An empty field means that there is no value.
- All times are virtual and start at 0 with the run. Columns ending in `_ms` are in milliseconds.
- Rows are sorted by ISR rule or version, then by seed, then by time.
- After an interrupt every row is whole. After a power failure, delete the last line if it has no CR LF.

This page is generated from the source code.

Every file begins with these columns:

";

/// `docs/reference/csv.md`.
pub fn csv_reference() -> String {
    let identity = identity_columns(None, true);
    let mut page = INTRODUCTION.to_owned();
    columns(&mut page, &identity);
    let own = |columns: Vec<Column>| columns[identity.len()..].to_vec();
    let summary = columns_of::<Summary>(identity.clone(), &[]);
    let events = EVENT_TABLES.iter().map(|table| (table.name, table.row, table.note, (table.columns)()));
    for (name, row, note, all) in events.chain([(Summary::NAME, Summary::ROW, Summary::NOTE, summary)]) {
        write!(page, "\n## {name}.csv\n\nOne row is {row}. {note}\n\n").expect("a String takes everything");
        columns(&mut page, &own(all));
    }
    page
}

/// The section about columns in `docs/guides/sweep.md`.
pub fn sweep_reference() -> String {
    let mut out = String::new();
    table::<Runs>(&mut out, true);
    table::<Cells>(&mut out, false);
    out.push_str("The shares are:\n\n");
    for share in &SHARES {
        writeln!(out, "- `{}`: {}", share.name, share.doc).expect("a String takes everything");
    }
    out.push('\n');
    table::<Expectations>(&mut out, false);
    table::<Failures>(&mut out, true);
    out
}

fn table<T: Table>(out: &mut String, has_seed: bool) {
    let axis: Axis = "KEY=1,2".parse().expect("an axis of two values");
    let is_metric = |name: &str| METRICS.iter().any(|metric| metric.name == name);
    let mut all = columns_of::<T>(identity_columns(Some(&[axis]), has_seed), &[]);
    let metrics = all.iter().any(|column| is_metric(&column.name));
    all.retain(|column| !is_metric(&column.name));
    for column in all.iter_mut().filter(|column| column.name == "KEY") {
        let doc = "One column for each varied key. Durations are in ms and sizes in bytes, as the name says.";
        (column.name, column.doc) = ("KEY".to_owned(), doc.to_owned());
    }
    write!(out, "### `{0}.csv` and `{0}.parquet`\n\nOne row is {1}.\n\n", T::NAME, T::ROW)
        .expect("a String takes everything");
    columns(out, &all);
    if metrics {
        out.push_str("| *metrics* | | As in `summary.csv`, see [csv.md](../reference/csv.md#summarycsv). |\n");
    }
    out.push('\n');
}

fn columns(page: &mut String, columns: &[Column]) {
    page.push_str("| column | unit or values | meaning |\n|---|---|---|\n");
    for Column { name, unit, doc, kind, .. } in columns {
        debug_assert!(*kind != Kind::Real || !unit.is_empty(), "{name} has no unit");
        writeln!(page, "| `{name}` | {unit} | {doc} |").expect("a String takes everything");
    }
}
