//! The guard pins the results of every library scenario and test case, so that no change alters them unnoticed.
//!
//! `guard.csv` has one row for each scenario and profile, with its verdicts and its main metrics.
//! No wording, figure or file layout affects it.
//!
//! Each scenario is a test, such as `guard::library/kafka-4485`. With `SNAPSHOTS=overwrite`, the tests that run replace
//! their rows.

#[expect(dead_code, reason = "the integration tests use the other helpers")]
#[path = "integration/common.rs"]
mod common;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use clap::Parser;
use isrlab_runner::Plan;
use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_sim::summary::MetricId;
use itertools::Itertools;
use libtest_mimic::{Arguments, Conclusion, Failed, Trial};
use serde_json::Value;

use common::{Lab, files, root};

/// The prefix of the names in the table, and the folder with the scenarios.
const GROUPS: [(&str, &str); 4] = [
    ("library", "scenarios/library"),
    ("case", "scenarios/tests/cases"),
    ("outcome", "kafka/validation/recordings/outcomes"),
    ("timing", "kafka/validation/scenarios"),
];

const VERDICTS: [&str; 5] = ["scenario", "exit", "exit_strict", "profile", "violations"];

/// In the table, they are rounded to whole numbers.
const METRICS: [MetricId; 11] = [
    MetricId::IsrShrinks,
    MetricId::IsrExpands,
    MetricId::LeaderChanges,
    MetricId::UnderReplicatedMs,
    MetricId::UnavailableMsMax,
    MetricId::RecordsKept,
    MetricId::RecordsLost,
    MetricId::RecordsFailed,
    MetricId::RecordsDuplicated,
    MetricId::MirrorBacklogMax,
    MetricId::ShareBacklogMax,
];

/// The exit code for a scenario that is refused.
const BAD_INPUT: i32 = 2;

/// The rows of each scenario, by its name.
type Table = BTreeMap<String, Vec<Vec<String>>>;

/// One scenario of the table.
#[derive(Clone)]
struct Entry {
    group: &'static str,
    /// The first column, such as `library/kafka-4485`.
    name: String,
    path: PathBuf,
}

/// The options of a test program. `cargo test` can pass several filters, and [`Arguments`] has only the first.
#[derive(Parser)]
struct Options {
    #[command(flatten)]
    arguments: Arguments,
    /// Further filters
    more_filters: Vec<String>,
}

fn main() -> ExitCode {
    let path = root().join("cli/tests/guard.csv");
    let overwrites = std::env::var("SNAPSHOTS").is_ok_and(|action| action == "overwrite");
    let entries = entries();
    let stored = read_table(&path);

    let is_gone = |name: &&String| entries.iter().all(|entry| entry.name != **name);
    let gone: Vec<_> = stored.keys().filter(is_gone).cloned().collect();
    let mut trials = vec![Trial::test("guard::every_row_has_a_scenario", move || {
        if gone.is_empty() || overwrites {
            return Ok(());
        }
        Err(format!("guard.csv has rows for {gone:?}").into())
    })];

    let table = Arc::new(Mutex::new(stored));
    for entry in entries.iter().cloned() {
        let table = Arc::clone(&table);
        trials.push(Trial::test(format!("guard::{}", entry.name), move || {
            let rows = replay(&entry)?;
            let old_rows = table.lock().unwrap().insert(entry.name, rows.clone());
            if overwrites {
                return Ok(());
            }
            compare(&old_rows.unwrap_or_default(), &rows)
        }));
    }

    let conclusion = run(trials);
    if overwrites {
        write_table(&path, &entries, &table.lock().unwrap());
    }
    conclusion.exit_code()
}

/// Runs the trials that the command line selects.
fn run(mut trials: Vec<Trial>) -> Conclusion {
    let Options {
        mut arguments,
        more_filters,
    } = Options::parse();

    if !more_filters.is_empty() {
        let filters: Vec<_> = arguments
            .filter
            .take()
            .into_iter()
            .chain(more_filters)
            .collect();
        let matches = |name: &str, filter: &str| {
            name == filter || (!arguments.exact && name.contains(filter))
        };
        trials.retain(|trial| filters.iter().any(|filter| matches(trial.name(), filter)));
    }
    libtest_mimic::run(&arguments, trials)
}

/// Returns the scenarios in the order of the table: by group, and then by the name of the file.
fn entries() -> Vec<Entry> {
    let mut entries = Vec::new();
    for (group, folder) in GROUPS {
        let mut paths = files(&root().join(folder));
        paths.retain(|path| path.extension() == Some("toml".as_ref()));
        paths.sort_by(|one, other| one.file_name().cmp(&other.file_name()));

        entries.extend(paths.into_iter().map(|path| Entry {
            group,
            name: format!("{group}/{}", path.file_stem().unwrap().display()),
            path,
        }));
    }

    let repeated = entries.iter().map(|entry| &entry.name).duplicates().next();
    assert_eq!(repeated, None, "two scenarios have this name");
    entries
}

fn header() -> Vec<&'static str> {
    [&VERDICTS[..], &METRICS.map(|id| id.metric().name)].concat()
}

fn read_table(path: &Path) -> Table {
    let mut reader = csv::Reader::from_path(path).unwrap();
    let mut table = Table::new();

    // Rows under other columns say nothing, so each scenario then fails until its rows are stored again.
    if *reader.headers().unwrap() != header() {
        return table;
    }
    for row in reader.into_deserialize() {
        let row: Vec<String> = row.unwrap();
        table.entry(row[0].clone()).or_default().push(row);
    }
    table
}

fn write_table(path: &Path, entries: &[Entry], table: &Table) {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(header()).unwrap();
    for row in entries
        .iter()
        .filter_map(|entry| table.get(&entry.name))
        .flatten()
    {
        writer.write_record(row).unwrap();
    }
    std::fs::write(path, writer.into_inner().unwrap()).unwrap();
}

/// Fails with both versions of the rows if they differ.
fn compare(stored: &[Vec<String>], actual: &[Vec<String>]) -> Result<(), Failed> {
    if stored == actual {
        return Ok(());
    }

    let mut message = format!("        {}\n", header().join(","));
    for (label, rows) in [("stored", stored), ("actual", actual)] {
        message.extend(
            rows.iter()
                .map(|row| format!("{label}: {}\n", row.join(","))),
        );
    }
    message +=
        "If the change is right, store it with SNAPSHOTS=overwrite, and explain it in the commit.";
    Err(message.into())
}

/// Returns the rows of a scenario.
fn replay(entry: &Entry) -> Result<Vec<Vec<String>>, Failed> {
    let path = entry.path.to_str().unwrap();
    // The table pins one run, so no further seeds are tried.
    let command = ["replay", path, "--no-files", "--seeds=1"];

    // If the file is a test already, --strict changes nothing, so one replay without it gives both exit codes.
    // The library must pass with the option itself.
    let needs_strict = entry.group == "library" || !is_test(path);
    let options: &[&str] = if needs_strict {
        &["--format=json", "--strict"]
    } else {
        &["--format=json"]
    };
    let as_test = Lab::new().run(&[&command[..], options].concat());

    // Overwriting the table must not accept the failures below. Only the cases about verdicts may fail or be refused.
    let is_about_verdicts = entry.path.parent().unwrap().ends_with("verdicts");
    let must_pass = entry.group == "case" && !is_about_verdicts;
    if entry.group == "library" && as_test.code != 0 {
        return Err(format!("isrlab replay {path} --strict exits with {}", as_test.code).into());
    }
    if as_test.code == BAD_INPUT {
        if must_pass {
            return Err(format!("isrlab replay {path} is refused: {}", as_test.out).into());
        }
        let mut row = vec![
            entry.name.clone(),
            BAD_INPUT.to_string(),
            BAD_INPUT.to_string(),
        ];
        row.resize(header().len(), String::new());
        return Ok(vec![row]);
    }

    let results = as_test.json();
    let cells = results["cells"].as_array().unwrap();
    let checks = results["checks"].as_array().unwrap();

    // --strict only demands more, so most scenarios need no second replay.
    let code = if needs_strict && as_test.code != 0 {
        Lab::new().run(&command).code
    } else {
        as_test.code
    };
    if entry.group == "library" {
        no_harm_is_uncovered(checks)?;
    }
    if must_pass {
        nothing_is_violated(checks)?;
        all_expectations_hold(checks, cells)?;
    }

    let start = vec![
        entry.name.clone(),
        code.to_string(),
        as_test.code.to_string(),
    ];
    let row = |cell| [start.clone(), columns(&results, cell)].concat();
    Ok(cells.iter().map(row).collect())
}

/// Whether a replay of this file is a test without any option.
fn is_test(path: &str) -> bool {
    Scenario::from_path(path, OutsideFiles::Refuse)
        .is_ok_and(|scenario| Plan::replay(scenario, path).strictness().is_test())
}

/// Fails on a warning about harm. A library scenario states its trouble as an expectation, or users learn to ignore `!`.
fn no_harm_is_uncovered(totals: &[Value]) -> Result<(), Failed> {
    match totals
        .iter()
        .find(|total| total["check"]["kind"] == "uncovered-harm")
    {
        Some(total) => Err(format!("no expectation covers this: {total}").into()),
        None => Ok(()),
    }
}

/// Fails on a violation that is not expected or allowed. A case may lose records as its settings allow, and may leave
/// a part unused or be cut short. Its exit code shows that.
fn nothing_is_violated(totals: &[Value]) -> Result<(), Failed> {
    let is_violation = |total: &&Value| {
        let outcome = total["outcome"].as_str().unwrap();
        ["failed", "bug", "nothing-ran"].contains(&outcome)
            && total["check"]["kind"] != "allowed-loss"
    };
    match totals.iter().find(is_violation) {
        Some(total) => Err(format!("a check fails: {total}").into()),
        None => Ok(()),
    }
}

/// Fails on an untested expectation. If a case has expectations, each of its profiles needs one.
fn all_expectations_hold(totals: &[Value], cells: &[Value]) -> Result<(), Failed> {
    let is_expectation = |total: &&Value| total["check"]["kind"] == "expectation";
    let expectations: Vec<_> = totals.iter().filter(is_expectation).collect();
    if expectations.is_empty() {
        return Ok(());
    }

    for total in &expectations {
        if total["check"]["status"] != "held" {
            return Err(format!("an expectation does not hold: {total}").into());
        }
    }
    for cell in cells {
        let profile = &cell["profile"];
        if expectations
            .iter()
            .all(|total| total["profile"] != *profile)
        {
            return Err(format!("the case expects nothing under {profile}").into());
        }
    }
    Ok(())
}

/// Returns the profile, the violations and the metrics of one cell of `results`.
fn columns(results: &Value, cell: &Value) -> Vec<String> {
    let totals = results["checks"].as_array().unwrap().iter();
    let own = totals.filter(|total| total["cell"] == cell["cell"]);
    let mut violations: Vec<_> = own
        .filter_map(|total| {
            let check = &total["check"];
            let allowed_by = check.get("violation")?["allowed_by"].as_str();
            let note = allowed_by.map_or(String::new(), |setting| format!(" allowed by {setting}"));
            let [name, cause] = ["name", "cause"].map(|key| check[key].as_str().unwrap());
            Some(format!("{name}:{cause}{note}"))
        })
        .collect();
    violations.sort();
    let profile = cell["profile"].as_str().unwrap().to_owned();
    let metrics = METRICS.map(|id| {
        format!(
            "{:.0}",
            cell["metrics"][id.metric().name]["max"].as_f64().unwrap()
        )
    });
    [&[profile, violations.join("; ")][..], &metrics].concat()
}
