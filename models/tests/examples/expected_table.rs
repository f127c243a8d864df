//! Prints the current results of one check as rows for the tables in `models/expected`:
//!
//! ```text
//! cargo run --release -p isrlab-models-tests --example expected_table -- share-lag --all
//! ```
//!
//! Read the difference before you commit it: every changed line is a changed result.

#[path = "../integration/command.rs"]
mod command;

fn main() -> csv::Result<()> {
    let results = command::results(&std::env::args().skip(1).collect::<Vec<_>>().join(" "));
    let mut table = csv::Writer::from_writer(std::io::stdout());
    for cell in &results.matrix {
        let report = results.report(cell);
        table.serialize((
            &report.model,
            report.distinct_states,
            &cell.property,
            cell.verdict,
            cell.counterexample_states,
        ))?;
    }
    Ok(table.flush()?)
}
