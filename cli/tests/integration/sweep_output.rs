//! Which metrics and figures a sweep shows.

use crate::common::{Lab, SMALL};

#[test]
fn a_loss_comes_first_even_if_it_is_equal_in_all_cells() {
    let lab = Lab::new();
    let command = "isrlab sweep acks-one-loses --vary sample.every=100ms,200ms --plot fetches";
    let got = lab
        .run_line(command)
        .code(0)
        .out_has("\n✗ Acknowledged records were lost in ");
    got.out_has("(records_lost;").out_has("(fetches;");
    let json = lab
        .run_line(&format!("{command} --format json"))
        .code(0)
        .json();
    assert!(
        json["cells"][0]["records_lost_mean"].as_f64().unwrap() > 0.0,
        "{json}"
    );
    assert!(json["cells"][0]["fetches_mean"].is_number(), "{json}");
    lab.run_line("isrlab sweep acks-one-loses --seeds 2")
        .out_has("records_lost");
}

#[test]
fn without_plot_the_metrics_that_differ_are_shown() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    let got = lab
        .run_line("isrlab sweep s.toml --vary link.producer.latency=1ms,5ms")
        .code(0);
    let out = got.out_has("\n✓ ").out_has("(produce_latency_p99_ms;").out;
    assert!(
        !out.contains("records_lost") && !out.contains("(0 rows)"),
        "{out}"
    );
}

#[test]
fn with_a_fault_the_map_of_regions_must_be_asked_for() {
    let command = "isrlab sweep follower-pause --duration 2s --vary replica.lag.time.max.ms=5s,9s \
                   --vary link.follower.latency=1ms,2ms --out out";
    for (more, is_drawn) in [("", false), ("--plot flapped", true)] {
        let lab = Lab::new();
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
    lab.run_line("isrlab sweep s.toml --vary fault.gc.for=20s,25s")
        .code(0)
        .out_has("a replica left and came back in all 2 cells")
        .out_has("The expectation held.");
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
expect = [{ that = "the follower returns", metric = "isr_flaps", "at.least" = 1 }]
"#;
