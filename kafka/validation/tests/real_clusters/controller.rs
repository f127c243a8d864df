//! Predicts the blind runs with a failing controller or an older `metadata.version`, and scores the committed predictions.
//! `recordings/controller/README.md` has the rule.

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::{Prediction, SEEDS};
use isrlab_validation::recording::{Recording, Setup};
use isrlab_validation::{RealRunPlan, Version, read, write};
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::agreement::{Harm, waits_by_outcome};
use crate::recordings::{assert_is_documented, folder, scenarios, stored};

/// Returns the releases on which a scenario of a group runs.
fn versions(group: &str, scenario: &Scenario) -> Vec<Version> {
    let has_zookeeper = scenario.profiles()[0].controller.has_zookeeper();
    let names: &[&str] = match group {
        "controller" => &["3.7.2", "3.9.2", "4.4.0"],
        "upgrade" => &["4.4.0"],
        _ if has_zookeeper => &["2.8.2", "3.9.2"],
        _ => &["3.9.2", "4.4.0"],
    };
    let mut versions: Vec<Version> = names.iter().map(|name| name.parse().unwrap()).collect();
    if has_zookeeper {
        versions[1].profile = scenario.profiles()[0].clone();
    }
    versions
}

/// Returns a line of `predictions.md` for each outcome. `prefix` has the cells that name the run.
fn predicted_lines(prefix: &str, seeds: &[Harm]) -> String {
    let lines = waits_by_outcome(seeds)
        .into_iter()
        .map(|(outcome, waits_ms)| {
            format!(
                "{prefix}{outcome} | {} | {} |\n",
                waits_ms.len(),
                waits_ms.iter().format(" ")
            )
        });
    lines.collect()
}

/// Reads the seeds back from the [`predicted_lines`] in `predictions`.
fn predicted_seeds(prefix: &str, predictions: &str) -> Vec<Harm> {
    let mut seeds = Vec::new();
    for line in predictions
        .lines()
        .filter_map(|line| line.strip_prefix(prefix))
    {
        let cells = line.trim_end_matches(" |").rsplitn(3, " | ");
        let (waits_ms, _, outcome) = cells.collect_tuple().unwrap();
        seeds.extend(waits_ms.split(' ').map(|wait_ms| Harm {
            outcome: outcome.to_owned(),
            wait_ms: wait_ms.parse().unwrap(),
        }));
    }
    seeds
}

/// Takes the start-up times from the recording that `PREDICT_WITH` names, if it is set.
fn write_predictions(group: &str) {
    assert!(stored(group).is_empty(), "the runs are already recorded");
    let startup = std::env::var_os("PREDICT_WITH").map(|path| {
        let recording: Recording = serde_json::from_str(&read(path.as_ref()).unwrap()).unwrap();
        recording.setup.startup.unwrap()
    });
    let setup = Setup {
        startup,
        ..Setup::default()
    };

    let times = startup.map_or("the default start-up time".to_owned(), |startup| {
        format!(
            "a start-up of {} ms for brokers and {} ms for the controller",
            startup.broker_ms, startup.controller_ms
        )
    });
    let mut page = format!(
        "# Predictions, with {times}\n\n\
         | scenario | Kafka | leaders | records | seeds of {SEEDS} | longest wait of each seed (ms) |\n\
         | --- | --- | --- | --- | --- | --- |\n"
    );
    let scenarios = scenarios(group);
    let runs = scenarios
        .iter()
        .flat_map(|scenario| std::iter::repeat(scenario).zip(versions(group, scenario)));
    for (scenario, version) in runs {
        let (name, kafka) = (scenario.name(), &version.name);
        // A scenario that the harness refuses must be changed before its prediction is committed.
        if let Err(error) = RealRunPlan::new(scenario, &version) {
            panic!("{name} on {kafka}: {error}");
        }

        let prediction = Prediction::new(scenario, &version.profile, &setup, 1, &false.into());
        let seeds = prediction
            .unwrap()
            .unwrap()
            .seeds()
            .iter()
            .map(Harm::of)
            .collect_vec();
        page += &predicted_lines(&format!("| {name} | {kafka} | "), &seeds);
    }
    write(&folder(group).join("predictions.md"), &page).unwrap();
}

/// Writes the predictions instead, if `PREDICT` names the group.
fn assert_has_documented_score(group: &str) {
    if std::env::var("PREDICT").is_ok_and(|named| named == group) {
        return write_predictions(group);
    }
    let runs = stored(group);
    let scenarios = scenarios(group);
    let planned = scenarios
        .iter()
        .map(|scenario| versions(group, scenario).len());
    assert_eq!(runs.len(), planned.sum::<usize>());

    let predictions = read(&folder(group).join("predictions.md")).unwrap();
    let mut agreeing = 0;
    let mut agreeing_with_most = 0;
    let mut table = String::new();
    for run in &runs {
        let prefix = format!("| {} | {} | ", run.recording.name, run.recording.kafka);
        let seeds = predicted_seeds(&prefix, &predictions);
        assert_eq!(seeds.len(), SEEDS, "{} needs a prediction", run.id);

        let real = Harm::of(&run.values());
        let count = real.count_matches(&seeds);
        agreeing += usize::from(count > 0);
        agreeing_with_most += usize::from(count > SEEDS / 2);
        let mark = if count > 0 { "yes" } else { "**no**" };
        table += &format!(
            "{prefix}{} | {} | {count} | {mark} |\n",
            real.outcome, real.wait_ms
        );
    }

    let score = format!("{agreeing} of {} runs", runs.len());
    let page = format!(
        "# The real runs beside their committed predictions\n\n\
         Some seed matched in {score}, and most seeds matched in {agreeing_with_most}.\n\n\
         | scenario | Kafka | leaders | records | longest wait (ms) | matching seeds of {SEEDS} | agrees |\n\
         | --- | --- | --- | --- | --- | --- | --- |\n{table}"
    );
    println!("{page}");
    assert_data_eq!(
        page,
        Data::read_from(&folder(group).join("blind.md"), None).raw()
    );
    let summary = read(&crate::in_repository("docs/findings/validation.md")).unwrap();
    assert!(summary.contains(&score), "validation.md must have: {score}");
}

#[test]
fn the_blind_runs_with_a_failing_controller_have_their_documented_score() {
    assert_has_documented_score("controller");
}

#[test]
fn the_blind_runs_with_two_faults_have_their_documented_score() {
    assert_has_documented_score("two-faults");
}

#[test]
fn the_blind_runs_with_an_older_level_have_their_documented_score() {
    assert_has_documented_score("upgrade");
}

#[test]
fn a_stored_prediction_keeps_every_seed() {
    let seeds = [
        ("1→2 | lost", 9),
        ("1→2 | lost", 12),
        ("none | unharmed", 7),
    ]
    .map(|(outcome, wait_ms)| Harm {
        outcome: outcome.to_owned(),
        wait_ms,
    });
    let page = ["| a | ", "| b | "]
        .map(|prefix| predicted_lines(prefix, &seeds))
        .concat();
    assert_eq!(predicted_seeds("| a | ", &page), seeds);
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_with_a_failing_controller_have_their_documented_results() {
    assert_is_documented("controller");
    assert_is_documented("two-faults");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_with_an_older_level_have_their_documented_results() {
    assert_is_documented("upgrade");
}
