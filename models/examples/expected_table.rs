//! Prints the current results of one check as rows for the tables in `models/expected`:
//!
//! ```text
//! cargo run --release --example expected_table -- share-lag --all
//! ```
//!
//! Read the difference before you commit it: every changed line is a changed result.

#[path = "../tests/integration/command.rs"]
mod command;

fn main() {
    let results = command::results(&std::env::args().skip(1).collect::<Vec<_>>().join(" "));
    for cell in &results.matrix {
        let report = results.report(cell);
        let depth = report
            .depth
            .map_or(String::new(), |depth| depth.to_string());
        let length = cell
            .counterexample_states
            .map_or(String::new(), |states| format!(" {states}"));
        let verdict = cell.verdict.name();
        println!(
            "{}; {}; {depth}; {}; {verdict};{length}",
            report.model, report.distinct_states, cell.property
        );
    }
}
