//! The reference of all columns in `docs/`, generated from the tables.

use isrlab_runner::PROPORTIONS;
use isrlab_scenarios::markdown::{code, table};

use super::events::kinds;
use super::format::{Column, Table};
use super::plan::identity_columns;
use super::results::{CellRow, CheckRow, SummaryRow};
use super::run::tables;

const INTRODUCTION: &str = "\
# CSV files

`isrlab replay` writes these files. `isrlab sweep` writes `summary.csv`, `checks.csv` and `cells.csv`, and `isrlab fuzz` only `checks.csv`.

- The format is RFC 4180: comma, double quotes where needed, CR LF, UTF-8, one header line.
- An empty field means that there is no value.
- All times are virtual and start at 0 with the run. Columns ending in `_ms` are in milliseconds.
- Offsets (`leo`, `hw`, `offset`) and their differences count records. Sizes are in bytes, and `_per_s` is per second.
- Leaders, followers, replicas and the members of an ISR or ELR are broker ids.
- Rows are sorted by profile, then by seed, then by time.
- The files appear when the command ends. After an interrupt they have the finished runs.

This page is generated from the source code.

Every file begins with these columns. Only a sweep has `cell`, and after these a column for each varied key. `checks.csv` and `cells.csv` cover all seeds.
";

/// Generates `docs/reference/csv.md`.
pub fn csv_reference() -> String {
    let mut page = INTRODUCTION.to_owned() + &markdown_table(&identity_columns(Some(&[]), true));
    let results = [
        SummaryRow::table(&[]),
        Table::of::<CheckRow<'_>>(),
        Table::of::<CellRow>(),
    ];
    for Table {
        name,
        doc,
        mut columns,
    } in tables(|_| true).into_iter().chain(results)
    {
        // The fields of events are described below.
        columns.retain(|column| name != "events" || !column.1.is_empty());
        page += &format!("\n## {name}.csv\n\n{doc}\n{}", markdown_table(&columns));
    }
    page += "\nA share is the fraction of runs in which something happened:\n\n";
    page.extend(
        PROPORTIONS
            .iter()
            .map(|share| format!("- `{}`: {}\n", share.name, share.doc)),
    );
    page += "\n## Events\n\nThese are the events of `events.csv`, with their fields. `None` is an empty field.\n\n";
    for Table { name, doc, columns } in kinds() {
        page += &format!("- **`{name}`**: {doc}\n");
        for (name, doc) in columns {
            page += format!("  - `{name}`: {doc}").trim_end_matches(": ");
            page += "\n";
        }
    }
    page
}

fn markdown_table(columns: &[Column]) -> String {
    let rows = columns
        .iter()
        .map(|(name, doc)| [code(name), doc.to_string()]);
    table(["column", "meaning"], rows)
}
