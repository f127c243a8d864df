//! The reference of all columns in `docs/`, generated from the tables.

use isrlab_runner::SHARES;

use super::cells::Cells;
use super::checks::Checks;
use super::summary::Summary;
use super::{Column, EVENT_TABLES, Table, columns_of, identity_columns};

const INTRODUCTION: &str = "\
# CSV files

`isrlab replay` writes these files. `isrlab sweep` writes `summary.csv`, `checks.csv` and `cells.csv`, and `isrlab fuzz` only `checks.csv`.

- The format is RFC 4180: comma, double quotes where needed, CR LF, UTF-8, one header line.
- An empty field means that there is no value.
- All times are virtual and start at 0 with the run. Columns ending in `_ms` are in milliseconds.
- Rows are sorted by ISR rule or version, then by seed, then by time.
- The files appear when the command ends. After an interrupt they have the finished runs.

This page is generated from the source code.

Every file begins with these columns. Only a sweep has `cell`, and after these a column for each varied key. `checks.csv` and `cells.csv` cover all seeds.

";

/// Generates `docs/reference/csv.md`.
pub fn csv_reference() -> String {
    let identity = identity_columns(None, true).len();
    let mut page = INTRODUCTION.to_owned() + &markdown_table(&identity_columns(Some(&[]), true));
    let events = EVENT_TABLES.iter().map(|table| {
        (
            table.name,
            table.row,
            table.note,
            (table.columns)().split_off(identity),
        )
    });
    for (name, row, note, columns) in events.chain([
        describe::<Summary>(),
        describe::<Checks>(),
        describe::<Cells>(),
    ]) {
        page += &format!(
            "\n## {name}.csv\n\nOne row is {row}. {note}\n\n{}",
            markdown_table(&columns)
        );
    }
    page += "\nA share is the fraction of runs in which something happened:\n\n";
    page.extend(
        SHARES
            .iter()
            .map(|share| format!("- `{}`: {}\n", share.name, share.doc)),
    );
    page
}

fn describe<T: Table>() -> (&'static str, &'static str, &'static str, Vec<Column>) {
    (T::NAME, T::ROW, T::NOTE, columns_of::<T>(Vec::new(), &[]))
}

fn markdown_table(columns: &[Column]) -> String {
    let rows = columns.iter().map(
        |Column {
             name, unit, doc, ..
         }| format!("| `{name}` | {unit} | {doc} |\n"),
    );
    "| column | unit or values | meaning |\n|---|---|---|\n".to_owned() + &rows.collect::<String>()
}
