//! Which metrics and figures a sweep shows.

use crate::cases::{lab, run, run_in};
use crate::common::{Lab, SMALL, unwrapped};

#[test]
fn a_loss_is_shown_even_if_it_is_equal_in_all_cells() {
    let lab = Lab::new();
    let command = "isrlab sweep acks-one-loses --vary sample.every=100ms,200ms --plot fetches --profile kafka-2.8 --profile kafka-4.4 \
                   --set producer.careless.rate=100/s --set producer.careful.rate=1/s --no-files";
    let got = lab.run_line(command).code(0).out_has("records were lost");
    got.out_has("records lost (records_lost):")
        .out_has("fetches");
    let json = lab
        .run_line(&format!("{command} --format json"))
        .code(0)
        .json();
    assert!(
        json["cells"][0]["metrics"]["records_lost"]["mean"]
            .as_f64()
            .unwrap()
            > 0.0,
        "{json}"
    );
    assert!(
        json["cells"][0]["metrics"]["fetches"]["mean"].is_number(),
        "{json}"
    );
    lab.run_line("isrlab sweep acks-one-loses --seeds 2 --profile kafka-4.4 --no-files")
        .out_has("records lost");
}

#[test]
fn without_plot_the_metrics_that_differ_are_shown() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    let got = lab
        .run_line("isrlab sweep s.toml --vary link.producer.latency=1ms,5ms --no-files")
        .code(0);
    let out = got.out_has("\n✓ ").out_has("one-way latency p99").out;
    assert!(!out.contains("lost"), "{out}");
}

#[test]
fn the_metric_of_the_terminal_is_also_plotted() {
    let lab = Lab::new();
    let command = "isrlab sweep kafka-4485 --profile pre-4485 --vary link.follower.latency=2ms,5ms \
                   --vary producer.p.rate=500/s,2000/s --set replica.lag.time.max.ms=2s \
                   --duration 12s --seeds 1 --out o";
    lab.run_line(command)
        .out_has("ISR removals (isr_shrinks):")
        .err_has("to keep the distribution, change link.follower.latency.median");
    assert!(lab.path("o/heat-map-isr_shrinks.svg").exists());
    assert!(lab.rows("o/map.csv")[0].contains_key("isr_shrinks"));
}

#[test]
fn with_a_fault_the_map_of_regions_must_be_asked_for() {
    let command = "isrlab sweep s.toml --seeds 1 --vary fault.gc.for=1s,20s \
                   --vary link.follower.latency=1ms,2ms --out out";
    for (more, is_drawn) in [("", false), ("--plot flapped", true)] {
        let lab = Lab::new();
        lab.write("s.toml", ONE_PAUSE.split_once("expect").unwrap().0);
        lab.run_line(&format!("{command} {more}")).code(0);
        assert_eq!(
            lab.path("out/heat-map-regions.svg").exists(),
            is_drawn,
            "{more}"
        );
    }
}

#[test]
fn a_single_pause_is_not_called_flapping() {
    let lab = Lab::new();
    lab.write("s.toml", ONE_PAUSE);
    lab.run_line("isrlab sweep s.toml --seeds 1 --vary fault.gc.for=20s,25s --no-files")
        .code(0)
        .out_has("✓ the follower returns: isr_flaps at least 1")
        .out_lacks("flapping")
        .out_has("\n\nPassed");
}

const ONE_PAUSE: &str = r#"
title = "x"
duration = "60s"
brokers = 3
compare = "post-4485"
settings = { "replica.lag.time.max.ms" = "5s" }
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "10/s" }]
fault = [{ name = "gc", kind = "pause", broker = 3, at = "5s", for = "20s" }]
expect = [{ that = "the follower returns", holds = "isr_flaps >= 1" }]
"#;

#[test]
fn one_key_gives_one_table_with_a_row_for_each_profile() {
    let text = r#"
        title = 't'
        duration = '20s'
        brokers = 3
        topic = [{ name = 'a', replicas = [1, 2] }, { name = 'b', replicas = [1, 3] }]
        fault = [{ name = 'kill', kind = 'crash', broker = 3, at = '1s' }]
        expect = [{ that = 'stable', holds = 'isr_shrinks == 0' }]
    "#;
    let lab = Lab::new();
    lab.write("s.toml", text);
    let got = lab.run_line(
        "isrlab sweep s.toml --profile kafka-2.4 --profile kafka-4.4 --vary duration=8s,20s --seeds 1 --verbose --no-files",
    );
    let table = "(isr_shrinks): duration profile 8 s 20 s kafka-2.4 ✗ 1 ✗ 1 kafka-4.4 ✗ 0 ✗ 1";
    assert!(
        unwrapped(&got.out.replace('─', "")).contains(table),
        "{}",
        got.out
    );
}

#[test]
fn the_longest_wait_of_a_sweep_is_a_maximum() {
    // Fewer than half of the seeds have the long wait, so neither a mean nor a median would show it.
    run("sweep zone-cut.toml --vary broker.session.timeout.ms=5s,5250ms --set producer.app.request.timeout.ms=5s --seeds 10 \
         --set topic.orders.partitions=3 --set producer.app.rate=10/s --set fault.zone.for=20s --duration 45s")
        .code(1)
        .out_has("Each value is the maximum of 10 seeds.")
        .out_has("5.25 s 15.11 s ✗ 4 of 10 failed");
}

#[test]
fn a_sweep_marks_the_passing_cells_and_draws_the_metric_of_the_expectation() {
    let lab = lab();
    let keys =
        "--vary broker.session.timeout.ms=4s,6s --vary producer.app.request.timeout.ms=8s,30s";
    let smaller = "--set topic.orders.partitions=6 --set producer.app.rate=20/s \
                   --set fault.zone.for=20s --duration 45s";
    run_in(
        &lab,
        &format!(
            "sweep zone-cut.toml {keys} {smaller} --set producer.app.acks=1 --seeds 2 --out o \
             --allow not-simulated.controller-loss"
        ),
    )
    .code(1)
    .out_has("Failed: 2 of 4 combinations.")
    .out_has("broker.session.timeout.ms 8 s 30 s")
    .out_has("4 s ✓ 8.11 s ✗ 19.90 s")
    .out_has("6 s ✓ 8.11 s ✗ 19.90 s");
    assert!(
        lab.read("o/heat-map-produce_wait_ms_max.svg")
            .contains("kafka-")
    );
}

#[test]
fn a_sweep_says_if_a_key_made_no_difference() {
    let got = run(
        "sweep gate.toml --seeds 1 --vary min.insync.replicas=1,2 --vary broker.session.timeout.ms=6s,9s",
    );
    assert_eq!(
        got.out_has("min.insync.replicas made no difference")
            .out
            .matches("no difference")
            .count(),
        1
    );
}
