//! The pages in `docs` show the results of checks. Above each such block a comment says which:
//!
//! - `<!-- check replication: table -->`
//! - `<!-- check replication --profile kip-101: strong-isr -->`, the counterexample to a property

use isrlab_models::check::ModelCheckResults;
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::command::results;

/// Compares each marked block with the results of its command.
fn assert_up_to_date(page: &str) {
    let path = format!("{}/../../docs/findings/{page}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).expect("the page is there");
    let mut parts = text.split("<!-- check ");
    let mut updated = parts.next().expect("a beginning").to_owned();
    for part in parts {
        let (directive, rest) = part.split_once(" -->\n```").expect("a block follows");
        let (language, rest) = rest.split_once('\n').expect("a block has lines");
        let (_, rest) = rest.split_once("\n```").expect("the block ends");
        let (line, block_kind) = directive
            .rsplit_once(": ")
            .expect("a command and what of it");
        let printed = printed(line, block_kind);
        updated += &format!("<!-- check {directive} -->\n```{language}\n{printed}\n```{rest}");
    }
    assert_data_eq!(updated, Data::read_from(path.as_ref(), None).raw());
}

fn printed(line: &str, block_kind: &str) -> String {
    let results = results(line);
    if block_kind == "table" {
        return table(&results);
    }
    let cell = results
        .matrix
        .iter()
        .find(|cell| cell.property == block_kind)
        .expect("a property");
    let trace = results.trace(cell).expect("violated");
    let title = format!("{}: {block_kind}", cell.model);
    let steps = trace
        .steps
        .iter()
        .skip(1)
        .map(|step| format!("{:>2}. {}", step.number, step.action));
    let end = trace
        .conclusion
        .iter()
        .map(|sentence| format!("    {sentence}"));
    [title]
        .into_iter()
        .chain(steps)
        .chain(end)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Returns the results at one bound, with a row for each property and a column for each profile.
fn table(results: &ModelCheckResults) -> String {
    let cells = || results.matrix.iter();
    let properties = cells()
        .map(|cell| cell.property.as_str())
        .unique()
        .collect_vec();
    let mut columns: Vec<Vec<String>> = vec![
        [&[""], &properties[..], &["states"]]
            .concat()
            .into_iter()
            .map(str::to_owned)
            .collect(),
    ];
    for profile in cells().map(|cell| &cell.profile).unique().collect_vec() {
        let cells = || cells().filter(|cell| cell.profile == *profile);
        let mut column = vec![profile.clone()];
        column.extend(properties.iter().map(|name| {
            cells()
                .find(|cell| cell.property == *name)
                .map_or(String::new(), |cell| match cell.counterexample_states {
                    Some(states) => format!("violated ({})", states - 1),
                    None => cell.verdict.name().to_owned(),
                })
        }));
        column.extend(
            cells()
                .take(1)
                .map(|cell| results.report(cell).distinct_states.to_string()),
        );
        columns.push(column);
    }
    let mut lines = vec![results.reports[0].bound.clone()];
    for row in 0..properties.len() + 2 {
        let mut line = String::new();
        for column in &columns {
            let width = column.iter().map(String::len).max().unwrap();
            line += &format!("  {:width$}", column[row]);
        }
        lines.push(line.trim_end().to_owned());
    }
    lines.join("\n") + "\n  violated (N): the shortest counterexample has N steps"
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn replication() {
    assert_up_to_date("replication.md");
}

#[test]
fn timestamps() {
    assert_up_to_date("timestamps.md");
}
