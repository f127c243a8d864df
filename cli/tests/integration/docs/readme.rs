//! The commands in the README and in `docs` work, and the pages show their real output.

use std::path::PathBuf;

use isrlab_reports::figure::{self, Series};
use isrlab_reports::run_log::Details;
use isrlab_runner::{AllRuns, Driver, Plan, PlanResults, cores, no_table};
use snapbox::{assert_data_eq, file};

use super::links::pages;
use super::onset;
use super::page::{PageRunner, parse_commands};
use crate::cases::run_in;
use crate::common::{Lab, root, unwrapped};
use crate::output::default_output::assert_starts_with_summary;

#[track_caller]
fn assert_fits_screen(output: &str, lines_max: usize) {
    let is_narrow = output.lines().all(|line| line.chars().count() <= 100);
    assert!(is_narrow && output.lines().count() <= lines_max, "{output}");
}

#[test]
fn the_commands_of_all_pages_parse() {
    let texts = pages(root()).into_iter().map(std::fs::read_to_string);
    let texts: Vec<String> = texts.map(Result::unwrap).collect();
    let count = parse_commands(&texts);
    assert!(count > 100, "only {count} commands were found");
}

/// Counts the words of pages as `wc -w` does.
fn words(pages: &[PathBuf]) -> usize {
    let texts = pages
        .iter()
        .map(|page| std::fs::read_to_string(page).unwrap());
    texts.map(|text| text.split_whitespace().count()).sum()
}

#[test]
fn the_readme_and_the_manual_are_short() {
    let readme = words(&[root().join("README.md")]);
    assert!(readme <= 900, "the README has {readme} words");
    let docs = words(&pages(&root().join("docs")));
    assert!(docs <= 63_000, "the pages in docs have {docs} words");
}

#[test]
fn the_readme_works() {
    // The test in `onset.rs` runs the whole search, and compares its figure.
    let one_round_trip = "--vary link.follower.latency.median=20ms --duration 1s";
    let mut runner = PageRunner::new(&[(onset::COMMAND, one_round_trip)]);
    runner.follow("README.md");
    runner.assert_drew(
        "isrlab-out/kafka-4485/timeline.svg",
        "docs/findings/kafka-4485.svg",
    );
    let figure = runner.lab.read("isrlab-out/kafka-4485/timeline.svg");
    assert!(figure.contains(">proposed-4485, post-4485<"));
    assert_fits_screen(&runner.outputs["isrlab replay kafka-4485"], 30);
}

/// These pages share their most expensive commands, and one reader runs each command once.
#[test]
#[ignore = "slow: .ci/run"]
fn the_pages_on_the_four_models_work() {
    let mut runner = PageRunner::new(&[
        ("isrlab check isr", "--junit survey.xml"),
        (onset::COMMAND, "--duration 1s"),
    ]);
    follow_findings_on_isr(&mut runner);
    follow_findings_on_lags(&mut runner);
    follow_findings_on_timestamps(&mut runner);
    runner.follow("docs/guides/models.md");

    for model in ["isr", "mirror-lag", "share-lag", "timestamps"] {
        assert_starts_with_summary(&runner.outputs[&format!("isrlab check {model}")]);
    }
}

fn follow_findings_on_isr(runner: &mut PageRunner) {
    runner.follow("docs/findings/isr.md");
    runner.assert_printed(
        "isrlab check isr",
        &[
            "(proposed-4485) can keep a healthy follower out of the ISR forever",
            "(post-4485) takes it back within 10 s",
            "Bounds: any number of followers",
            "assumes that the ISR keeps min.insync.replicas",
        ],
    );
    runner.assert_printed(
        "isrlab check isr --profile post-4485 --property earlier-commits",
        &["is in the ISR, and lacks record 2, which the previous leader committed"],
    );
    runner.assert_printed(
        "isrlab check isr --profile equal-leo --property g2",
        &["Broker 2 does not fetch for 12.5 s"],
    );
    runner.assert_printed(
        "isrlab replay kafka-19996 --verbose",
        &["at least 154.67 s"],
    );
    assert_fits_screen(&runner.outputs["isrlab check isr"], 38);
    let xml = runner.lab.read("survey.xml");
    assert!(xml.contains("stays-in-isr is violated as expected") && !xml.contains("<failure"));
}

fn follow_findings_on_lags(runner: &mut PageRunner) {
    runner.follow("docs/findings/lag.md");
    runner.assert_printed("isrlab check mirror-lag", &["limits: 3 records."]);
    runner.assert_printed(
        "isrlab check share-lag",
        &[
            "limits: 2 records, 2 writes in flight, Kafka 4.4.",
            "3 under fail-over.",
        ],
    );
    for name in ["kafka-14112", "kip-1226"] {
        assert_fits_screen(&runner.outputs[&format!("isrlab replay {name}")], 30);
        runner.assert_drew(
            &format!("isrlab-out/{name}/lag.svg"),
            &format!("docs/findings/{name}.svg"),
        );
    }
}

fn follow_findings_on_timestamps(runner: &mut PageRunner) {
    runner.follow("docs/findings/timestamps.md");
    runner.assert_printed(
        "isrlab check timestamps",
        &["limits: 2 records, clocks 0 to 2, leader epochs 0 to 1."],
    );
    runner.assert_drew(
        "isrlab-out/kafka-3026/timestamps.svg",
        "docs/findings/timestamps.svg",
    );
    assert_fits_screen(&runner.outputs["isrlab replay kafka-3026"], 35);
}

#[test]
fn the_flapping_fails_unless_it_is_expected_or_allowed() {
    let lab = Lab::new();
    let text = lab.run(&["show", "kafka-4485"]).out;
    let kept = text
        .split("[[expect]]")
        .filter(|table| !table.contains("violates ="));
    lab.write(
        "copy.toml",
        kept.into_iter().collect::<Vec<_>>().join("[[expect]]"),
    );
    // The first removal comes after twice the lag time.
    for (arguments, profile, duration, code) in [
        ("copy.toml", "pre-4485", "21s", 1),
        // The expectation about the other profiles is not tested.
        ("copy.toml --allow KAFKA-4485", "pre-4485", "21s", 3),
        ("kafka-4485 --require stays-in-isr", "pre-4485", "21s", 1),
        (
            "kafka-4485 --set replica.lag.time.max.ms=2s",
            "pre-4485",
            "7s",
            0,
        ),
        ("kafka-4485 --seeds 2", "pre-4485", "21s", 0),
        ("kafka-4485", "kafka-0.10.1", "21s", 1),
    ] {
        let command =
            format!("replay {arguments} --profile {profile} --duration {duration} --no-files");
        run_in(&lab, &command).code(code).out_has("why KAFKA-4485.");
    }
}

#[test]
fn a_changed_setting_gives_the_full_report() {
    let output = Lab::new()
        .run(&[
            "replay",
            "kafka-4485",
            "--no-files",
            "--verbose",
            "--set",
            "replica.lag.time.max.ms=2s",
            "--duration",
            "7s",
        ])
        .out;
    assert!(
        unwrapped(&output).contains("drops its expectations")
            && unwrapped(&output).contains("behind, and the leader last counted it as caught up")
            && !output.contains("two healthy followers"),
        "{output}"
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_examples_of_the_four_crates_work() {
    for folder in ["sim", "models", "scenarios", "reports"] {
        PageRunner::new(&[]).follow(&format!("{folder}/README.md"));
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_tutorial_works() {
    let mut runner = PageRunner::new(&[]);
    runner.follow("docs/tutorial.md");
    runner.assert_printed(
        "isrlab replay kafka-4485 --rule slack.toml",
        &[
            "slack 0 0 0",
            "! under pre-4485, a leader removed followers",
        ],
    );
    runner.assert_drew(
        "rates/differences-under_replicated_ms.svg",
        "docs/tutorial.svg",
    );
}

#[test]
fn the_page_on_replication_works() {
    let mut runner = PageRunner::new(&[]);
    runner.follow("docs/replication.md");
    for name in ["paused", "isolated"] {
        runner.assert_drew(
            &format!("isrlab-out/{name}/timeline.svg"),
            &format!("docs/replication-{name}.svg"),
        );
    }
}

#[test]
fn the_guide_to_a_flapping_isr_works() {
    PageRunner::new(&[]).follow("docs/guides/isr-flaps.md");
}

/// Retention deletes the records that the worker has not processed, and that lowers the lag too.
#[test]
fn a_limit_on_the_lag_alone_does_not_fail_a_group_that_does_not_keep_up() {
    let lab = Lab::new();
    lab.write(
        "queue.toml",
        include_str!("../../formulas/slow-worker.toml"),
    );
    let replay = "isrlab replay queue.toml --strict --no-files";
    lab.run_line(replay).code(1);
    let lag_only = "--set open.ended=true --allow 'no record is skipped'";
    lab.run_line(&format!("{replay} {lag_only}"))
        .code(3)
        .out_has("reported_lag_max >= ");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guide_to_timeouts_works() {
    let mut runner = PageRunner::new(&[]);
    runner.follow("docs/guides/timeouts.md");
    runner.assert_drew(
        "isrlab-out/zone/waits.svg",
        "docs/guides/timeouts-defaults.svg",
    );
    runner.assert_drew(
        "timeouts/lines-unavailable_ms_max.svg",
        "docs/guides/timeouts-sweep.svg",
    );
}

#[test]
#[ignore = "2,000 runs: .ci/full searches"]
fn the_recommended_timeouts_hold_in_a_thousand_seeds() {
    let page = "docs/guides/timeouts.md";
    let mut runner = PageRunner::new(&[]);
    runner.follow(page);
    let text = std::fs::read_to_string(root().join(page)).unwrap();
    let sweep = |rack: &str, code| {
        let options = "--properties fast.properties --seeds 1000 --strict";
        let voter = format!("--set 'controller.active=rack {rack}'");
        let command = format!("isrlab sweep zone.toml {options} {voter} --out {rack}");
        runner.lab.run_line(&command).code(code);
        let runs = runner.lab.rows(&format!("{rack}/summary.csv"));
        let seconds = |metric: &str| -> Vec<f64> {
            let times_ms = runs.iter().map(|run| run[metric].parse::<f64>().unwrap());
            times_ms.map(|ms| ms / 1_000.0).collect()
        };
        ["unavailable_ms_max", "consumer_gap_ms_max"].map(seconds)
    };
    let longest = |times: &[f64]| times.iter().copied().fold(0.0, f64::max);

    for times in sweep("b", 0) {
        let claim = format!("both last {:.1} s", longest(&times));
        assert!(text.contains(&claim), "{page} lacks {claim}");
    }
    let [outages, gaps] = sweep("a", 1);
    let runs = outages.iter().zip(&gaps);
    let failed = runs.filter(|(outage, gap)| outage.max(**gap) >= 10.0);
    let (failed, longest) = (failed.count(), longest(&outages));
    let claim = format!("{failed} fail, with outages of up to {longest:.1} s");
    assert!(text.contains(&claim), "{page} lacks {claim}");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guides_to_scenarios_and_their_gate_work() {
    let mut runner = PageRunner::new(&[]);
    runner.follow("docs/guides/scenario.md");
    runner.follow("docs/guides/replay.md");

    let gate = "isrlab replay shop.toml --strict";
    for (setting, code) in [
        ("topic.orders.min.insync.replicas=2", 0),
        ("topic.orders.min.insync.replicas=3", 1),
        ("producer.app.acks=1", 1),
    ] {
        let command = format!("{gate} --set {setting}");
        runner.lab.run_line(&command).code(code);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guide_to_ci_works() {
    let mut runner = PageRunner::new(&[]);
    runner.follow("docs/guides/ci.md");

    // Each line of the workflow passes with the options that the action adds.
    let workflow = runner.lab.read("kafka.yml");
    for input in ["replay", "worst", "fuzz", "check"] {
        let (_, rest) = workflow.split_once(&format!(" {input}: |\n")).unwrap();
        let indent = " ".repeat(12);
        assert!(rest.starts_with(&indent), "{input} has no lines");
        for arguments in rest.lines().map_while(|line| line.strip_prefix(&indent)) {
            // A busy machine must not end a search early.
            let timeout = if input == "check" { "--timeout 1h" } else { "" };
            let command =
                format!("isrlab {input} {arguments} {timeout} --strict --force --junit job.xml");
            runner.lab.run_line(&command).code(0);
        }
    }

    let gate = "isrlab replay mine.toml --properties server.properties --strict --junit gate.xml";
    for (min_isr, code) in [(1, 3), (2, 0), (3, 1)] {
        let lab = &runner.lab;
        lab.write(
            "server.properties",
            format!("min.insync.replicas={min_isr}"),
        );
        lab.run_line(gate).code(code);
        assert_eq!(lab.read("gate.xml").contains("<failure"), code == 1);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guide_to_sweeps_works() {
    // The test of the formula below runs the whole map.
    let mut runner = PageRunner::new(&[("isrlab sweep flapping-map", "--seeds 1 --duration 1s")]);
    runner.follow("docs/guides/sweep.md");
    runner.assert_drew(
        "ranked/effects-under_replicated_ms.svg",
        "docs/guides/effects.svg",
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guides_to_searches_and_formulas_work() {
    for guide in ["worst", "fuzzing", "own-formula"] {
        PageRunner::new(&[]).follow(&format!("docs/guides/{guide}.md"));
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_page_on_eligible_leader_replicas_works() {
    PageRunner::new(&[]).follow("docs/findings/kip-966.md");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guide_to_your_own_rule_works() {
    let mut runner = PageRunner::new(&[]);
    runner
        .lab
        .write("load.csv", include_str!("../../../examples/load.csv"));
    runner.follow("docs/guides/own-rule.md");
    runner.assert_printed(
        "isrlab check isr --rule mine.toml --profile equal-leo --profile mine",
        &[
            "✓ 15 s ✓ 30 s",
            "A new leader never removes a follower that keeps up. ✗ with 2 ✓",
            "✓ 10 s ✓ 10 s",
        ],
    );

    // The notebook and the findings use the same scenario.
    assert_eq!(
        runner.lab.read("followers.toml"),
        include_str!("../../../examples/followers.toml").trim_end()
    );
    runner.assert_drew(
        "compared/differences-unavailable_ms.svg",
        "docs/guides/own-rule.svg",
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_guide_to_your_cluster_works() {
    let mut runner = PageRunner::new(&[("isrlab replay large.toml", "--duration 1s --no-files")]);
    runner.follow("docs/guides/your-cluster.md");
    runner.assert_drew(
        "throttles/lines-recovery_ms.svg",
        "docs/guides/throttles-recovery.svg",
    );
    runner.assert_drew(
        "throttles/lines-produce_latency_p99_ms.svg",
        "docs/guides/throttles.svg",
    );
}

fn sweep_of(text: &str, name: &str) -> (Plan, PlanResults) {
    let scenario = isrlab_scenarios::Scenario::parse(text, name).unwrap();
    let plan = Plan::replay(scenario, name);
    let plan = plan.into_sweep(&[""; 0], None).unwrap();
    let plan = Plan {
        threads: cores(),
        ..plan
    };
    let (results, ()) = Driver::default().run(&plan, AllRuns, no_table).unwrap();
    assert_eq!(results.outcome().exit_code() as u8, 0);
    (plan, results)
}

#[test]
#[ignore = "a large sweep: .ci/full searches"]
fn the_flapping_map_follows_the_formula_and_is_in_the_documentation() {
    let text = include_str!("../../../../scenarios/library/isr-rules/flapping-map.toml");
    let (plan, results) = sweep_of(text, "flapping-map");
    let details = Details::default();
    let mut map = figure::figures(&results, &details)
        .into_iter()
        .find(|figure| figure.name == "heat-map-regions")
        .unwrap();

    // The scenario lists the rates from the bottom row up, and the round trips from the left.
    let [rates, latencies] = [0, 1].map(|key| {
        let values = plan.axes[key].values().iter();
        values.map(|value| value.number().unwrap())
    });
    let rates: Vec<_> = rates.into_iter().collect();
    let round_trips: Vec<_> = latencies.map(|ms| 2.0 * ms).collect();
    let series = &mut map.panels[0].rows[0].series;
    let (mut x, mut y) = (Vec::new(), Vec::new());
    for (column, &round_trip) in round_trips.iter().enumerate() {
        let regions: Vec<u8> = series
            .iter()
            .rev()
            .filter_map(|series| match series.data {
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
        // This simpler formula is ln(T / r) / r, where T is 10 s.
        let simple = (10_000.0 / round_trip).ln() / round_trip * 1_000.0;
        let observed = rates[regions.iter().position(|region| *region > 0).unwrap()];
        println!("{round_trip} ms: removals from {observed:.0} requests/s, formula {simple:.0}");
        // The formula is the rate at which a follower is caught up N = 1 times within T. A run has 20 chances
        // for a removal, each of probability e^(−N), so half of the runs have one at N = ln(20 / ln 2) = 3.4.
        // That is at 0.78 to 0.85 of the formula's rate, or up to 0.9 with varying round trips. The next rate
        // of the grid is up to 1.43 times higher. The band is 0.78 to 1.29.
        assert!(
            (0.78..=1.29).contains(&(observed / simple)),
            "{round_trip} ms: {observed}, {simple}"
        );
        let predicted = onset::predicted_rate(round_trip);
        let below = rates.iter().rposition(|rate| *rate < predicted).unwrap();
        let fraction = (predicted / rates[below]).ln() / (rates[below + 1] / rates[below]).ln();
        x.push(column as f64);
        // The figure counts rows from the top.
        y.push(Some((rates.len() - 1 - below) as f64 - fraction));
    }
    let style = ("#1b1f23", "6 2");
    series.push(Series::line("", style, x.into_iter().zip(y)));
    let frame = map.legend.last_mut().unwrap();
    frame.name = "kafka-4485: 2,000 requests/s, 5 ms".into();
    map.legend
        .push(Series::line("predicted start of removals", style, []));
    assert_data_eq!(
        map.svg_file().1,
        file!["../../../../docs/guides/flapping-map.svg"].raw()
    );
}
