//! Predicts the blind runs with a replaced disk, and scores the committed predictions.
//! `recordings/new-disk/README.md` has the rule.

use std::cmp::Reverse;

use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_validation::compare::{Prediction, values};
use isrlab_validation::recording::{ResultValues, Setup};
use isrlab_validation::{Version, read, write};
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::recordings::{RecordedRun, assert_is_documented, folder, stored};

const GROUP: &str = "new-disk";
const SCENARIOS: [&str; 4] = [
    "middle-replaced",
    "quick-swap",
    "replaced-twice",
    "unclean-allowed",
];
const VERSIONS: [&str; 3] = ["3.9.2", "4.1.2", "4.4.0"];
/// The margin of all compared numbers; see `docs/findings/validation.md`.
const MARGIN: f64 = 0.15;

fn leaders(run: &ResultValues) -> &str {
    run["leaders"].as_str().unwrap()
}

fn lost(run: &ResultValues) -> u64 {
    run["records_lost"].as_u64().unwrap()
}

/// Returns the cells of a prediction: the most frequent leaders, their number of seeds, and the range of their losses.
fn predict(name: &str, kafka: &str) -> String {
    let path = folder(GROUP).join(format!("{name}.toml"));
    let scenario = Scenario::from_path(path, OutsideFiles::Refuse).unwrap();
    let profile = kafka.parse::<Version>().unwrap().profile;
    let prediction = Prediction::new(&scenario, &profile, &Setup::default(), 1, &false.into());
    let prediction = prediction.unwrap().unwrap();

    let outcomes = prediction
        .seeds()
        .iter()
        .into_group_map_by(|run| leaders(run));
    let (leaders, seeds) = outcomes
        .into_iter()
        .min_by_key(|(leaders, seeds)| (Reverse(seeds.len()), *leaders))
        .unwrap();
    let losses = seeds.iter().map(|run| lost(run));
    let (fewest, most) = losses.minmax().into_option().unwrap();
    format!("{leaders} | {} | {fewest} | {most}", seeds.len())
}

fn write_predictions() {
    assert!(stored(GROUP).is_empty(), "the runs are already recorded");
    let mut page = "# Predictions\n\n\
         | scenario | Kafka | leaders | seeds of 50 | fewest lost records | most lost records |\n\
         | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for (name, kafka) in SCENARIOS.into_iter().cartesian_product(VERSIONS) {
        page += &format!("| {name} | {kafka} | {} |\n", predict(name, kafka));
    }
    write(&folder(GROUP).join("predictions.md"), &page).unwrap();
}

/// Whether a real run has the leaders and the losses in the `cells` of its prediction.
fn agrees(cells: &str, real: &ResultValues) -> bool {
    let cells = cells.split('|').map(str::trim).collect_vec();
    let fewest: f64 = cells[2].parse().unwrap();
    let most: f64 = cells[3].parse().unwrap();
    let losses = fewest * (1.0 - MARGIN)..=most * (1.0 + MARGIN);
    leaders(real) == cells[0] && losses.contains(&(lost(real) as f64))
}

/// Writes the predictions instead, if `PREDICT_NEW_DISK` is set.
#[test]
fn the_blind_runs_with_a_new_disk_have_their_documented_score() {
    if std::env::var_os("PREDICT_NEW_DISK").is_some() {
        return write_predictions();
    }

    let predictions = read(&folder(GROUP).join("predictions.md")).unwrap();
    let runs = stored(GROUP);
    assert_eq!(runs.len(), SCENARIOS.len() * VERSIONS.len());

    let mut agreeing = 0;
    let mut table = String::new();
    for RecordedRun {
        scenario,
        recording,
        ..
    } in &runs
    {
        let profile = recording.kafka.parse::<Version>().unwrap().profile;
        let spec = scenario.cluster_spec(&profile).unwrap();
        let real = values(&spec, 0, &recording.observed);

        let prefix = format!("| {} | {} |", recording.name, recording.kafka);
        let mut lines = predictions.lines();
        let cells = lines.find_map(|line| line.strip_prefix(&prefix)).unwrap();
        let is_right = agrees(cells, &real);
        agreeing += usize::from(is_right);

        let mark = if is_right { "yes" } else { "**no**" };
        table += &format!("{prefix} {} | {} | {mark} |\n", leaders(&real), lost(&real));
    }

    let score = format!("{agreeing} of {} runs", runs.len());
    let page = format!(
        "# The real runs beside their committed predictions\n\n\
         The leaders and the losses agreed in {score}.\n\n\
         | scenario | Kafka | leaders | lost records | as predicted |\n\
         | --- | --- | --- | --- | --- |\n{table}"
    );
    assert_data_eq!(
        page,
        Data::read_from(&folder(GROUP).join("blind.md"), None).raw()
    );
    let summary = read(&crate::in_repository("docs/findings/validation.md")).unwrap();
    assert!(summary.contains(&score), "validation.md must have: {score}");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_with_a_new_disk_have_their_documented_results() {
    assert_is_documented(GROUP);
}
