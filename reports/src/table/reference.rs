//! The reference of all columns in `docs/`, generated from the tables.

use isrlab_runner::SHARES;
use isrlab_sim::cluster::Metric;

use super::{
    Cells, Column, Coverage, EVENT_TABLES, Expectations, FailedRuns, Failures, Findings, Runs,
    Summary, Table, columns_of, identity_columns,
};

const INTRODUCTION: &str = "\
# CSV files of a replay

`isrlab replay SCENARIO --out DIR` writes these files. The files of a sweep are in [sweep.md](../guides/sweep.md).
Those of `isrlab fuzz` are [at the end](#files-of-a-search).

- The format is RFC 4180: comma, double quotes where needed, CR LF, UTF-8, one header line.
- An empty field means that there is no value.
- All times are virtual and start at 0 with the run. Columns ending in `_ms` are in milliseconds.
- Rows are sorted by ISR rule or version, then by seed, then by time.
- An interrupt leaves only complete rows. After a power failure, delete the last line if it has no CR LF.

This page is generated from the source code.

Every file begins with these columns:

";

/// Generates `docs/reference/csv.md`.
pub fn csv_reference() -> String {
    let identity = identity_columns(None, true);
    let mut page = INTRODUCTION.to_owned() + &markdown_table(&identity);
    let summary = columns_of::<Summary>(identity.clone(), &[]);
    let events = EVENT_TABLES
        .iter()
        .map(|table| (table.name, table.row, table.note, (table.columns)()));
    for (name, row, note, columns) in
        events.chain([(Summary::NAME, Summary::ROW, Summary::NOTE, summary)])
    {
        page += &format!(
            "\n## {name}.csv\n\nOne row is {row}. {note}\n\n{}",
            markdown_table(&columns[identity.len()..])
        );
    }
    page += "\n## Files of a search\n\n[`isrlab fuzz`](../guides/fuzzing.md) writes these files.\n";
    page + &fuzz_table::<Findings>(false)
        + &fuzz_table::<FailedRuns>(true)
        + &fuzz_table::<Coverage>(false)
}

fn fuzz_table<T: Table>(has_seed: bool) -> String {
    let columns = markdown_table(&columns_of::<T>(identity_columns(None, has_seed), &[]));
    format!(
        "\n### {}.csv\n\nOne row is {}.\n\n{columns}",
        T::NAME,
        T::ROW
    )
}

/// Generates the section about columns in `docs/guides/sweep.md`.
///
/// A *share* is the fraction of runs in which something happened. It is unrelated to share groups.
pub fn sweep_reference() -> String {
    let shares: String = SHARES
        .iter()
        .map(|share| format!("- `{}`: {}\n", share.name, share.doc))
        .collect();
    [
        sweep_table::<Runs>(true),
        sweep_table::<Cells>(false),
        format!("The shares are:\n\n{shares}\n"),
        sweep_table::<Expectations>(false),
        sweep_table::<Failures>(true),
    ]
    .concat()
}

fn sweep_table<T: Table>(has_seed: bool) -> String {
    let mut identity = identity_columns(Some(&[]), has_seed);
    let doc =
        "One column for each varied key. Durations are in ms and sizes in bytes, as the name says.";
    identity.push(Column::new("KEY", "value", doc));
    let (metrics, columns): (Vec<_>, Vec<_>) = columns_of::<T>(identity, &[])
        .into_iter()
        .partition(|column| Metric::find(&column.name).is_some());
    let metrics = if metrics.is_empty() {
        ""
    } else {
        "| *metrics* | | As in `summary.csv`, see [csv.md](../reference/csv.md#summarycsv). |\n"
    };
    format!(
        "### `{0}.csv`\n\nOne row is {1}.\n\n{2}{metrics}\n",
        T::NAME,
        T::ROW,
        markdown_table(&columns)
    )
}

fn markdown_table(columns: &[Column]) -> String {
    let rows = columns.iter().map(
        |Column {
             name, unit, doc, ..
         }| format!("| `{name}` | {unit} | {doc} |\n"),
    );
    "| column | unit or values | meaning |\n|---|---|---|\n".to_owned() + &rows.collect::<String>()
}
