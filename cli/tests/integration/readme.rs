//! The README and the pages in `docs` show the program's real output.

use std::path::Path;

use isrlab_reports::document;
use isrlab_reports::figure::{self, Series};
use isrlab_reports::run_log::Details;
use isrlab_runner::folder::CommandKind;
use isrlab_runner::{Plan, Results, cores, parallel, run_unobserved};
use snapbox::{Data, assert_data_eq, file};

use crate::common::Lab;

/// Compares the first text blocks of a page with `outputs`.
#[track_caller]
fn assert_shows(page: &str, outputs: &[&str]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page);
    let text = std::fs::read_to_string(&path).unwrap();
    let mut parts: Vec<String> = text.split("```text\n").map(str::to_owned).collect();
    for (index, output) in outputs.iter().enumerate() {
        let end = parts[index + 1].find("\n```").expect("the block ends");
        parts[index + 1].replace_range(..end, output.trim_end());
    }
    assert_data_eq!(parts.join("```text\n"), Data::read_from(&path, None).raw());
}

#[test]
fn the_readme_shows_what_the_main_command_prints() {
    let lab = Lab::new();
    let output = lab.run(&["replay", "kafka-4485"]).code(0).out;
    assert!(
        output.lines().count() <= 20 && output.lines().all(|line| line.chars().count() <= 100),
        "{output}"
    );
    let survey = lab.run_line("isrlab check isr --junit isr.xml").code(0).out;
    assert!(
        survey.lines().count() <= 35 && survey.lines().all(|line| line.chars().count() <= 100),
        "{survey}"
    );
    let xml = lab.read("isr.xml");
    assert!(xml.contains("stays-in-isr is violated as expected") && !xml.contains("<failure"));
    let line = "isrlab check isr --profile pre-4485 --followers 1 --property stays-in-isr";
    let failure = lab.run_line(line).code(1).out;
    assert_shows(
        "README.md",
        &[&output, survey.split("\n\n").nth(1).unwrap()],
    );
    assert_shows(
        "docs/findings/isr.md",
        &[&survey, failure.split("\n\n").last().unwrap()],
    );
    assert_data_eq!(
        lab.read("isrlab-out/kafka-4485/timeline.svg"),
        file!["../../../docs/findings/kafka-4485.svg"].raw()
    );
}

#[test]
fn a_changed_setting_gives_the_full_report() {
    let output = Lab::new()
        .run(&[
            "replay",
            "kafka-4485",
            "--no-files",
            "--set",
            "replica.lag.time.max.ms=9s",
        ])
        .out;
    assert!(
        output.contains("was not tested") && !output.contains("Three healthy brokers"),
        "{output}"
    );
}

#[test]
fn the_checks_of_lags_and_timestamps_fit_a_screen_and_are_in_their_pages() {
    let [mirror, share, timestamps] = ["mirror-lag", "share-lag", "timestamps"].map(|check| {
        let output = Lab::new().run(&["check", check]).code(0).out;
        let is_narrow = output.lines().all(|line| line.chars().count() <= 100);
        assert!(is_narrow && output.lines().count() <= 35, "{output}");
        output
    });
    assert_shows("docs/findings/lag.md", &[&mirror, &share]);
    assert_shows("docs/findings/timestamps.md", &[&timestamps]);
}

#[test]
fn the_page_about_lags_shows_what_its_command_draws() {
    let page = include_str!("../../../docs/findings/lag.md");
    assert!(page.contains("](mirror-lag.svg)") && page.contains("isrlab replay mirror-lag-idle`"));
    let lab = Lab::new();
    lab.run(&["replay", "mirror-lag-idle"]).code(0);
    assert_data_eq!(
        lab.read("isrlab-out/mirror-lag-idle/lag.svg"),
        file!["../../../docs/findings/mirror-lag.svg"].raw()
    );
}

/// The request rate at which the old rule begins to remove followers: ln(T / r) / r, with a lag time T of 10 s.
fn first_removal_rate(round_trip_ms: f64) -> f64 {
    (10_000.0 / round_trip_ms).ln() / round_trip_ms * 1_000.0
}

#[test]
fn the_flapping_map_follows_the_formula_and_is_in_the_page_on_sweeps() {
    let text = include_str!("../../../scenarios/library/flapping-map.toml");
    let scenario = isrlab_scenarios::Scenario::parse(text, "flapping-map").unwrap();
    let sweep = scenario.sweep().unwrap().clone();
    let mut plan = Plan {
        kind: CommandKind::Sweep,
        axes: sweep.axes,
        ..Plan::replay(scenario, "flapping-map")
    };
    plan.seeds.count = sweep.seeds;
    let records = parallel(cores(), plan.runs(), |run| {
        let (cell, seed) = plan.run(run);
        run_unobserved(&plan.prepare(cell)?, seed, &mut |_| true)
    });
    let results = Results::of::<()>(&plan, records.unwrap().into_iter().map(Ok)).unwrap();
    assert_eq!(results.outcome().exit_code() as u8, 0);
    let details = Details::default();
    let output = document::runs(&results, &details, &[], None).text();
    assert_shows("docs/guides/sweep.md", &[&output]);
    let mut figures = figure::figures(&results, &details).into_iter();
    let mut map = figures.find(|it| it.name == "heat-map-regions").unwrap();

    // The scenario lists the rates from the bottom row up, and the round trips from the left.
    let [gaps, latencies] = [0, 1].map(|key| {
        let values = plan.axes[key].values().iter();
        values.map(|it| it.text().trim_end_matches("ms").parse::<f64>().unwrap())
    });
    let rates = Vec::from_iter(gaps.rev().map(|ms| 1_000.0 / ms));
    let round_trips = Vec::from_iter(latencies.map(|ms| 2.0 * ms));
    let series = &mut map.panels[0].rows[0].series;
    let (mut x, mut y) = (Vec::new(), Vec::new());
    for (column, &round_trip) in round_trips.iter().enumerate() {
        let regions: Vec<u8> = series
            .iter()
            .filter_map(|it| match it.data {
                figure::Data::Cell { at, value, .. } if at.0 == column as f64 => {
                    Some(value.unwrap() as u8)
                }
                _ => None,
            })
            .collect();
        assert!(regions.is_sorted(), "{round_trip} ms: {regions:?}");
        assert!(
            (0..3).all(|region| regions.contains(&region)),
            "{round_trip} ms: {regions:?}"
        );
        let predicted = first_removal_rate(round_trip);
        let observed = rates[regions.iter().position(|region| *region > 0).unwrap()];
        println!("{round_trip} ms: removals from {observed} requests/s, formula {predicted:.1}");
        // The formula is about one ISR check. A run has twelve, so its first removal comes at a lower rate.
        assert!(
            (0.5..=1.0).contains(&(observed / predicted)),
            "{round_trip} ms: {observed}, {predicted}"
        );
        let row = rates.iter().rposition(|rate| *rate < predicted).unwrap();
        x.push(column as f64);
        y.push(Some(
            row as f64 + (rates[row] / predicted).ln() / (rates[row] / rates[row + 1]).ln(),
        ));
    }
    let style = ("#d55e00", "");
    series.push(Series::line("", style, x.into_iter().zip(y)).wide());
    map.legend.push(Series::line(
        "formula for the first removals: ln(T / r) / r",
        style,
        [],
    ));
    assert_data_eq!(
        map.svg_file().1,
        file!["../../../docs/guides/flapping-map.svg"].raw()
    );
}

#[test]
fn the_guide_to_capacity_shows_what_its_commands_print() {
    let page = include_str!("../../../docs/guides/capacity.md");
    let lab = Lab::new();
    let mut commands = page.lines().filter(|line| line.starts_with("    isrlab "));
    let [replay, _] = [(); 2].map(|()| lab.run_line(commands.next().unwrap()).code(0).out);
    let verdict = replay.split("\n\n").nth(1).unwrap();
    assert_shows("docs/guides/capacity.md", &[verdict]);
    assert_data_eq!(
        lab.read("throttles/lines-recovery_ms.svg"),
        file!["../../../docs/guides/throttles-recovery.svg"].raw()
    );
    assert_data_eq!(
        lab.read("throttles/lines-produce_latency_p99_ms.svg"),
        file!["../../../docs/guides/throttles.svg"].raw()
    );
    // The large cluster takes minutes, so only its first second runs here.
    let cluster = page.split("```toml\n").nth(1).unwrap();
    let cluster = cluster.split("```").next().unwrap();
    assert!(cluster.lines().count() <= 30);
    lab.write("mine.toml", cluster);
    lab.run_line("isrlab replay mine.toml --duration 1s --no-files")
        .code(0);
}

#[test]
fn the_guide_to_own_rules_shows_what_its_commands_print() {
    let page = include_str!("../../../docs/guides/own-rule.md");
    let files = page.split("```toml\n").skip(1);
    let lab = Lab::new();
    for (name, block) in ["slack.toml", "full-isr.toml", "timer.toml"]
        .iter()
        .zip(files)
    {
        lab.write(name, block.split("```").next().unwrap());
    }
    let commands = page.lines().filter(|line| line.starts_with("    isrlab "));
    // The default time limit would make a check depend on the speed of the machine.
    let run = |line: &str| lab.run_line(&line.replace("check isr", "check isr --timeout 1h"));
    let outputs =
        (commands.zip([0, 1, 1, 0, 0, 1, 0])).map(|(line, code)| run(line).code(code).out);
    let [replay, check, low_load, _, _, violation, recovery] = &Vec::from_iter(outputs)[..] else {
        panic!("the guide has seven commands")
    };
    let paragraph = |output: &str, index| output.split("\n\n").nth(index).unwrap().to_owned();
    assert_shows(
        "docs/guides/own-rule.md",
        &[
            &lab.run(&["show", "pre-4485"]).out,
            paragraph(replay, 2).split("\nAlways").next().unwrap(),
            check,
            &paragraph(low_load, 1),
            violation
                .split("\nChecks\n")
                .nth(1)
                .unwrap()
                .split("\n  ! ")
                .next()
                .unwrap(),
            paragraph(recovery, 2)
                .split("\nstays-in-isr")
                .next()
                .unwrap(),
        ],
    );
    assert_data_eq!(
        lab.read("isrlab-out/flapping-map-sweep/heat-map-regions.svg"),
        file!["../../../docs/guides/own-rule.svg"].raw()
    );
    run("isrlab check isr --rule timer.toml").code(0);
}
