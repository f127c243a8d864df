//! The pages in `docs` show the results of checks. Above each such block a comment says which:
//!
//! - `<!-- check replication: table 1 -->`
//! - `<!-- check replication --profile kip-101: strong-isr -->`, the counterexample to a property
//! - `<!-- check cluster --search last-replica: diagram committed-is-kept -->`, the same as a sequence diagram

use isrlab_checker::trace::Trace;
use isrlab_models::check::Results;
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::command::results;

/// Compares each block whose command line is `wanted` with the output of that command.
fn assert_up_to_date(page: &str, wanted: impl Fn(&str) -> bool) {
    let path = format!("{}/../docs/findings/{page}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).expect("the page is there");
    let mut parts = text.split("<!-- check ");
    let mut updated = parts.next().expect("a beginning").to_owned();
    for part in parts {
        let (directive, rest) = part.split_once(" -->\n```").expect("a block follows");
        let (language, rest) = rest.split_once('\n').expect("a block has lines");
        let (block, rest) = rest.split_once("\n```").expect("the block ends");
        let (line, block_kind) = directive
            .rsplit_once(": ")
            .expect("a command and what of it");
        let printed = if wanted(line) {
            printed(line, block_kind)
        } else {
            block.to_owned()
        };
        updated += &format!("<!-- check {directive} -->\n```{language}\n{printed}\n```{rest}");
    }
    assert_data_eq!(updated, Data::read_from(path.as_ref(), None).raw());
}

fn printed(line: &str, block_kind: &str) -> String {
    let results = results(line);
    if let Some(number) = block_kind.strip_prefix("table ") {
        return table(&results, number.parse().expect("the number of a table"));
    }
    let property = block_kind.trim_start_matches("diagram ");
    let cell = results
        .matrix
        .iter()
        .find(|cell| cell.property == property)
        .expect("a property");
    let trace = results.trace(cell).expect("violated");
    if property != block_kind {
        return diagram(trace);
    }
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

/// Returns the results at one bound, counted from 1, with a row for each property and a column for each variant.
fn table(results: &Results, number: usize) -> String {
    let bound = results
        .reports
        .iter()
        .map(|report| &report.bound)
        .unique()
        .collect_vec()[number - 1];
    let cells = || {
        results
            .matrix
            .iter()
            .filter(|cell| results.report(cell).bound == *bound)
    };
    let properties = cells()
        .map(|cell| cell.property.as_str())
        .unique()
        .collect_vec();
    let mut columns = vec![
        [&[""], &properties[..], &["states"]]
            .concat()
            .into_iter()
            .map(str::to_owned)
            .collect(),
    ];
    for variant in cells().map(|cell| &cell.profile).unique().collect_vec() {
        let cells = || cells().filter(|cell| cell.profile == *variant);
        let mut column = vec![variant.clone()];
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
    let mut lines = vec![bound.clone()];
    for variants in columns[1..].chunks(5) {
        lines.extend((0..properties.len() + 2).map(|row| {
            let cell = |column: &Vec<String>| {
                format!(
                    "  {:1$}",
                    column[row],
                    column.iter().map(String::len).max().unwrap()
                )
            };
            columns[..1]
                .iter()
                .chain(variants)
                .map(cell)
                .collect::<String>()
                .trim_end()
                .to_owned()
        }));
    }
    lines.join("\n") + "\n  violated (N): the shortest counterexample has N steps"
}

/// A counterexample for Mermaid, which ends a statement at a semicolon.
fn diagram(trace: &Trace) -> String {
    let number = |name: &str| {
        trace
            .participants
            .iter()
            .position(|known| known == name)
            .expect("known")
    };
    let participants = trace.participants.iter().enumerate();
    let participants =
        participants.map(|(number, name)| format!("    participant p{number} as {name}"));
    let steps = trace.steps.iter().filter_map(|step| {
        let message = step.message.as_ref()?;
        let (from, to) = (number(&message.from), number(&message.to));
        let text = format!("{}. {}", step.number, message.text.replace(';', ","));
        Some(match from == to {
            true => format!("    Note over p{from}: {text}"),
            false => format!("    p{from}->>p{to}: {text}"),
        })
    });
    ["sequenceDiagram".to_owned()]
        .into_iter()
        .chain(participants)
        .chain(steps)
        .collect::<Vec<_>>()
        .join("\n")
}

#[test]
fn replication_with_two_replicas() {
    assert_up_to_date("replication.md", |line| line.contains("--replicas 2"));
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn replication() {
    assert_up_to_date("replication.md", |_| true);
}

#[test]
fn lag() {
    assert_up_to_date("lag.md", |_| true);
}

#[test]
fn timestamps() {
    assert_up_to_date("timestamps.md", |_| true);
}

#[test]
fn kip_966() {
    assert_up_to_date("kip-966.md", |_| true);
}

#[test]
fn bugs_of_kafka() {
    assert_up_to_date("forgotten-proposal.md", |_| true);
    assert_up_to_date("removed-replica-elected.md", |_| true);
    assert_up_to_date("stale-min-isr.md", |_| true);
    assert_up_to_date("stale-fetch-offset.md", |_| true);
    assert_up_to_date("cleared-elr.md", |_| true);
}
