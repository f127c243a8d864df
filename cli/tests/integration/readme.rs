//! The commands in the README and in `docs` work, and the pages show their real output.

use isrlab_reports::figure::{self, Series};
use isrlab_reports::run_log::Details;
use isrlab_runner::{Plan, Results, cores, parallel, run_unobserved};
use snapbox::{assert_data_eq, file};

use crate::cases::run_in;
use crate::common::{Lab, root, unwrapped};
use crate::links::pages;
use crate::page::{Reader, parse_commands};

#[track_caller]
fn assert_fits_screen(output: &str, lines_max: usize) {
    let is_narrow = output.lines().all(|line| line.chars().count() <= 100);
    assert!(is_narrow && output.lines().count() <= lines_max, "{output}");
}

#[test]
fn the_commands_of_all_pages_parse() {
    let texts = pages(root()).into_iter().map(std::fs::read_to_string);
    let count: usize = texts.map(|text| parse_commands(&text.unwrap())).sum();
    assert!(count > 100, "only {count} commands were found");
}

#[test]
fn the_readme_and_the_findings_on_the_isr_work() {
    let mut reader = Reader::new(&[
        ("isrlab check isr", "--junit survey.xml"),
        (
            "isrlab sweep mine.toml --vary broker.session.timeout.ms=6s,9s,12s",
            "--seeds 2",
        ),
    ]);
    reader.follow("README.md");
    reader.assert_drew(
        "isrlab-out/kafka-4485/timeline.svg",
        "docs/findings/kafka-4485.svg",
    );
    let figure = reader.lab.read("isrlab-out/kafka-4485/timeline.svg");
    assert!(figure.contains(">proposed-4485, post-4485<"));
    reader.follow("docs/findings/isr.md");
    assert_fits_screen(&reader.outputs["isrlab replay kafka-4485"], 23);
    assert_fits_screen(&reader.outputs["isrlab check isr"], 40);
    let xml = reader.lab.read("survey.xml");
    assert!(xml.contains("stays-in-isr is violated as expected") && !xml.contains("<failure"));
}

#[test]
fn the_flapping_fails_unless_it_is_expected_or_allowed() {
    let lab = Lab::new();
    let text = lab.run(&["show", "kafka-4485"]).out;
    let kept = text
        .split("[[expect]]")
        .filter(|it| !it.contains("violates ="));
    lab.write("copy.toml", Vec::from_iter(kept).join("[[expect]]"));
    for (arguments, code) in [
        ("copy.toml", 1),
        ("copy.toml --allow KAFKA-4485", 0),
        ("kafka-4485", 0),
        ("kafka-4485 --require stays-in-isr", 1),
        ("kafka-4485 --set replica.lag.time.max.ms=5s", 0),
        ("kafka-4485 --seeds 2", 0),
        ("kafka-4485 --profile kafka-0.10.1", 1),
    ] {
        run_in(
            &lab,
            &format!("replay {arguments} --duration 31s --no-files"),
        )
        .code(code)
        .out_has("cause: KAFKA-4485");
    }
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
        output.contains("dropped expectations")
            && unwrapped(&output).contains("behind, and the leader last counted it as caught up")
            && !output.contains("Three healthy brokers"),
        "{output}"
    );
}

#[test]
fn the_examples_of_the_four_crates_work() {
    for folder in ["sim", "models", "scenarios", "reports"] {
        Reader::new(&[]).follow(&format!("{folder}/README.md"));
    }
}

#[test]
fn the_tutorial_works() {
    let mut reader = Reader::new(&[]);
    reader.follow("docs/tutorial.md");
    reader.assert_drew("rates/lines-under_replicated_ms.svg", "docs/tutorial.svg");
}

#[test]
fn the_guides_to_scenarios_and_their_gate_work() {
    let mut reader = Reader::new(&[]);
    reader.follow("docs/guides/scenario.md");
    reader.follow("docs/guides/replay.md");
    let gate = "isrlab replay gate.toml --properties server.properties --strict --junit gate.xml";
    for (min_isr, code) in [(1, 0), (3, 1)] {
        let lab = &reader.lab;
        lab.write(
            "server.properties",
            format!("min.insync.replicas={min_isr}"),
        );
        lab.run_line(gate).code(code);
        assert_eq!(lab.read("gate.xml").contains("<failure"), code == 1);
    }
}

#[test]
fn the_guides_to_sweeps_and_searches_work() {
    for guide in ["sweep", "fuzzing", "models", "own-rule", "own-formula"] {
        // The test of the formula below runs the whole map.
        Reader::new(&[("isrlab sweep flapping-map", "--seeds 1 --duration 1s")])
            .follow(&format!("docs/guides/{guide}.md"));
    }
}

#[test]
fn the_guide_to_your_cluster_works() {
    let mut reader = Reader::new(&[("isrlab replay large.toml", "--duration 1s --no-files")]);
    reader.follow("docs/guides/your-cluster.md");
    reader.assert_drew(
        "throttles/lines-recovery_ms.svg",
        "docs/guides/throttles-recovery.svg",
    );
    reader.assert_drew(
        "throttles/lines-produce_latency_p99_ms.svg",
        "docs/guides/throttles.svg",
    );
}

#[test]
fn the_findings_on_lags_work() {
    let mut reader = Reader::new(&[]);
    reader.follow("docs/findings/lag.md");
    for (model, lines) in [("mirror-lag", 39), ("share-lag", 35)] {
        assert_fits_screen(&reader.outputs[&format!("isrlab check {model}")], lines);
    }
    for name in ["kafka-14112", "kip-1226"] {
        assert_fits_screen(&reader.outputs[&format!("isrlab replay {name}")], 30);
        reader.assert_drew(
            &format!("isrlab-out/{name}/lag.svg"),
            &format!("docs/findings/{name}.svg"),
        );
    }
}

#[test]
fn the_findings_on_timestamps_work() {
    let mut reader = Reader::new(&[]);
    reader.follow("docs/findings/timestamps.md");
    reader.assert_drew(
        "isrlab-out/kafka-3026/timestamps.svg",
        "docs/findings/timestamps.svg",
    );
    assert_fits_screen(&reader.outputs["isrlab replay kafka-3026"], 30);
    assert_fits_screen(&reader.outputs["isrlab check timestamps"], 35);
}

/// The request rate at which the old rule begins to remove followers: ln(T / r) / r, with a lag time T of 10 s.
fn first_removal_rate(round_trip_ms: f64) -> f64 {
    (10_000.0 / round_trip_ms).ln() / round_trip_ms * 1_000.0
}

#[test]
fn the_flapping_map_follows_the_formula_and_is_in_the_page_on_sweeps() {
    let text = include_str!("../../../scenarios/library/isr-rules/flapping-map.toml");
    let scenario = isrlab_scenarios::Scenario::parse(text, "flapping-map").unwrap();
    let plan = Plan::replay(scenario, "flapping-map");
    let plan = plan.into_sweep(&[""; 0], None).unwrap();
    let records = parallel(cores(), plan.runs(), |run| {
        let (cell, seed) = plan.run(run);
        run_unobserved(&plan.prepare(cell)?, seed, &mut |_| true)
    });
    let results = Results::of_sweep::<()>(&plan, records.unwrap().into_iter().map(Ok)).unwrap();
    assert_eq!(results.outcome().exit_code() as u8, 0);
    let details = Details::default();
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
