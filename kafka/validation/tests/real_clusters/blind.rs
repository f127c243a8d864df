//! Predicts the twenty blind runs, and scores the committed predictions. `recordings/twenty/README.md` has the rule.

use std::cmp::Reverse;
use std::path::Path;

use isrlab_validation::compare::{Prediction, values};
use isrlab_validation::recording::{Recording, ResultValues, Setup};
use isrlab_validation::{RealRunPlan, Version, read, write};
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::recordings::{RecordedRun, assert_is_documented, folder, scenarios, stored};

const GROUP: &str = "twenty";
const KAFKA: &str = "4.4.0";

/// Returns three cells of a table: the leaders, the final ISRs, and the harm to records.
fn outcome(run: &ResultValues) -> String {
    let [leaders, isrs] = ["leaders", "isrs_at_end"].map(|row| run[row].as_str().unwrap());
    let kinds = ["lost", "failed", "duplicated"].into_iter();
    let harm = kinds
        .filter(|kind| run[&format!("records_{kind}")] != 0)
        .join(", ");
    let harm = if harm.is_empty() { "unharmed" } else { &harm };
    format!("{leaders} | {isrs} | {harm}")
}

fn wait_ms(run: &ResultValues) -> u64 {
    run["produce_wait_ms_max"].as_u64().unwrap()
}

fn median(numbers: impl Iterator<Item = u64>) -> u64 {
    let numbers = numbers.sorted().collect_vec();
    numbers[numbers.len() / 2]
}

/// Returns a line for each outcome of a scenario, the most frequent one first.
fn predicted_lines(name: &str, seeds: &[ResultValues]) -> String {
    let wait_ms = median(seeds.iter().map(wait_ms));
    let outcomes = seeds.iter().map(outcome).sorted().dedup_with_count();
    let outcomes = outcomes.sorted_by_key(|(count, _)| Reverse(*count));
    outcomes
        .map(|(count, outcome)| format!("| {name} | {wait_ms} | {count} | {outcome} |\n"))
        .join("")
}

/// Takes only the start-up times from `recording`.
fn write_predictions(recording: &Path, version: &Version) {
    assert!(stored(GROUP).is_empty(), "the runs are already recorded");
    let recording: Recording = serde_json::from_str(&read(recording).unwrap()).unwrap();
    let startup = recording.setup.startup.unwrap();
    let setup = Setup {
        startup: Some(startup),
        ..Setup::default()
    };
    let mut page = format!(
        "# Predictions, with a start-up of {} ms for brokers and {} ms for the controller\n\n\
         | scenario | longest wait, median of all seeds (ms) | seeds | leaders | final ISRs | records |\n\
         | --- | --- | --- | --- | --- | --- |\n",
        startup.broker_ms, startup.controller_ms
    );
    for scenario in scenarios(GROUP) {
        let prediction = Prediction::new(&scenario, &version.profile, &setup, 1, &false.into());
        page += &predicted_lines(scenario.name(), prediction.unwrap().unwrap().seeds());
    }
    write(&folder(GROUP).join("predictions.md"), &page).unwrap();
}

/// Returns the page of results. `runs` has the name of each scenario, and its real results.
fn score(predictions: &str, runs: &[(String, ResultValues)]) -> String {
    let (mut right, mut possible, mut errors, mut table) = (0, 0, Vec::new(), String::new());
    for (name, real) in runs {
        let (prefix, outcome) = (format!("| {name} | "), outcome(real));
        let lines = predictions
            .lines()
            .filter_map(|line| line.strip_prefix(&prefix))
            .collect_vec();
        let rank = lines
            .iter()
            .position(|line| line.ends_with(&format!("| {outcome} |")));
        right += usize::from(rank == Some(0));
        possible += usize::from(rank.is_some());
        let verdict = match rank {
            Some(0) => "right",
            Some(_) => "**in fewer seeds**",
            None => "**in no seed**",
        };
        let predicted_ms: u64 = lines[0].split(' ').next().unwrap().parse().unwrap();
        let real_ms = wait_ms(real);
        let percent =
            (100.0 * real_ms.abs_diff(predicted_ms) as f64 / real_ms as f64).round() as u64;
        let error = (real_ms.max(predicted_ms) >= 1_000).then_some(percent);
        errors.extend(error);
        let error = error.map_or("none".to_owned(), |percent| format!("{percent} %"));
        table +=
            &format!("{prefix}{outcome} | {verdict} | {real_ms} | {predicted_ms} | {error} |\n");
    }
    format!(
        "# The real runs beside their committed predictions\n\n\
         The outcome was right in {right} of {} runs, and occurred in some seed in {possible}.\n\
         In {} runs, the longest wait had a median error of {} %, and a worst error of {} %.\n\n\
         | scenario | leaders | final ISRs | records | predicted | longest wait (ms) | median seed | error |\n\
         | --- | --- | --- | --- | --- | --- | --- | --- |\n{table}",
        runs.len(),
        errors.len(),
        median(errors.iter().copied()),
        errors.iter().max().unwrap()
    )
}

/// Also writes the predictions, if `PREDICT_WITH` names a recording.
#[test]
fn the_harness_runs_the_scenarios_as_they_are_written() {
    let version = KAFKA.parse().unwrap();
    for scenario in scenarios(GROUP) {
        let notes = RealRunPlan::new(&scenario, &version).unwrap().notes;
        assert!(notes.is_empty(), "{}: {notes:?}", scenario.name());
    }
    if let Some(recording) = std::env::var_os("PREDICT_WITH") {
        write_predictions(recording.as_ref(), &version);
    }
}

#[test]
fn only_the_most_frequent_outcome_is_right() {
    let run = |leaders, lost, wait_ms| -> ResultValues {
        let values = serde_json::json!({
            "leaders": leaders, "isrs_at_end": "2 of 1,2", "produce_wait_ms_max": wait_ms,
            "records_lost": lost, "records_failed": 0, "records_duplicated": 0,
        });
        serde_json::from_value(values).unwrap()
    };
    let seeds = [
        run("1→2", 0, 20_000),
        run("1→3", 5, 1_000),
        run("1→3", 7, 9_000),
    ];
    let real = [
        run("1→3", 1, 10_000),
        run("1→2", 0, 9_000),
        run("1→3", 0, 6_000),
    ];
    let page = score(
        &predicted_lines("s", &seeds),
        &real.map(|run| ("s".to_owned(), run)),
    );
    for part in [
        "1 of 3 runs, and occurred in some seed in 2",
        "10 %, and a worst error of 50 %",
    ] {
        assert!(page.contains(part), "{page}");
    }
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn the_twenty_runs_have_their_documented_results() {
    let profile = KAFKA.parse::<Version>().unwrap().profile;
    let runs = stored(GROUP).into_iter().map(
        |RecordedRun {
             scenario,
             recording,
             ..
         }| {
            let spec = scenario.cluster_spec(&profile).unwrap();
            (recording.name, values(&spec, 0, &recording.observed))
        },
    );
    assert_eq!(
        runs.len(),
        scenarios(GROUP).len(),
        "each scenario needs one recording"
    );
    let predictions = read(&folder(GROUP).join("predictions.md")).unwrap();
    assert_data_eq!(
        score(&predictions, &runs.collect_vec()),
        Data::read_from(&folder(GROUP).join("blind.md"), None).raw()
    );
    assert_is_documented(GROUP);
}
