//! The page on log truncation shows the results of a check, below a comment such as `<!-- check replication: table -->`.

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
        let line = directive.strip_suffix(": table").expect("a command");
        let printed = table(&results(line));
        updated += &format!("<!-- check {directive} -->\n```{language}\n{printed}\n```{rest}");
    }
    assert_data_eq!(updated, Data::read_from(path.as_ref(), None).raw());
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
