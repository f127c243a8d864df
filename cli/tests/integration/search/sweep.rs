//! `isrlab sweep` as a command. `parts.rs` tests resuming.

use crate::common::*;

#[test]
fn the_command_line_is_checked() {
    let lab = Lab::new();
    for (args, wanted) in [
        (&["sweep"][..], "SCENARIO"),
        (&["sweep", "healthy", "--vary", "duration"], "has no `=`"),
        (
            &[
                "sweep",
                "healthy",
                "--vary",
                "replica.lag.time.max.ms=5s..1s/3",
            ],
            "does not rise",
        ),
        (
            &["sweep", "healthy", "--vary", "replica.lag.time.mx.ms=5s"],
            "did you mean \"replica.lag.time.max.ms\"?",
        ),
        (
            &["sweep", "healthy", "--vary", "replica.lag.time.max.ms=0"],
            "replica.lag.time.max.ms: is 0",
        ),
        (
            &["sweep", "healthy", "--seeds", "0"],
            "0 is not in 1..=1000000",
        ),
        (
            &["sweep", "healthy", "--seeds", "2", "--plot", "flaps"],
            "isr_flaps",
        ),
        (
            &["sweep", "healthy", "--seeds", "2", "--on", "ray"],
            "[possible values: dask]",
        ),
    ] {
        let got = lab.run(args).code(2);
        assert!(got.err.contains(wanted), "{}", got.shown());
        assert_eq!(lab.names("."), Vec::<String>::new(), "{}", got.shown());
    }
}

#[test]
fn the_result_is_one_json_document() {
    let lab = Lab::new();
    let got = lab
        .run_line("isrlab sweep flapping-map --set producer.p.arrivals.rate=20/s --duration 20s --vary link.follower.latency.median=25ms..400ms/4/log --seeds 2 --no-files --format json")
        .code(0)
        .json();
    assert_eq!([&got["runs_finished"], &got["exit_code"]], [16, 0]);
    let cells = got["cells"].as_array().unwrap();
    assert_eq!(cells.len(), 8);
    assert_eq!(
        cells[6]["settings"]["link.follower.latency.median"],
        "400ms"
    );
    assert_eq!(cells[6]["profile"], "pre-4485");
    assert_eq!(
        [6, 7].map(|cell| &cells[cell]["metrics"]["shrunk"]["mean"]),
        [1.0, 0.0]
    );
}

/// The expected effects are the means and Student's margins of `summary.csv`, with one observation for each seed.
#[test]
#[ignore = "slow: .ci/run"]
fn five_keys_are_ranked_by_their_effects() {
    let lab = Lab::new();
    lab.write("paper.toml", include_str!("../../results/paper.toml"));
    let command = "isrlab sweep paper.toml --profile pre-4485 --allow stays-in-isr --seeds 8 --plot under_replicated_ms \
        --vary producer.p.arrivals.rate=130/s,170/s --vary link.follower.latency=13ms,17ms \
        --vary replica.lag.time.max.ms=8s,12s --vary replica.fetch.wait.max.ms=100ms,500ms \
        --vary replica.fetch.min.bytes=1,500 --format json --out o";
    let json = lab.run_line(command).code(0).json();

    let text = unwrapped(json["text"].as_str().unwrap());
    for part in [
        "13ms 17ms +9.6 ± 4.7 s higher producer.p.arrivals.rate 130/s 170/s +9.2 ± 4.4 s higher",
        "replica.fetch.wait.max.ms 100ms 500ms 0 no effect",
        "Strong interaction: changing producer.p.arrivals.rate",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert_eq!(json["effects"][0]["key"], "link.follower.latency");
    assert_eq!(lab.rows("o/effects.csv")[0]["key"], "link.follower.latency");
}
