//! A coarse load says so, and passes no check that it distorts.

use crate::cases::run_in;
use crate::common::{Lab, total};

/// 60 million sends, of which `auto` merges 30.
const LARGE: &str = "title = 'T'\nduration = '60s'\nbrokers = 3\ncompare = 'kafka-4.4'
topic = [{ name = 't', replicas = [1, 2, 3] }]
producer = [{ name = 'p', rate = '1000000/s', record.bytes = 10, batch.size = 1000000, linger.ms = 50, acks = 1 }]\n";
const CUT: &str =
    "fault = [{ name = 'f', kind = 'partition', from = 1, to = [2, 3], at = '2s', for = '4s' },
    { name = 'g', kind = 'crash', broker = 1, at = '5s', restart.after = '20s' }]\n";

fn lab(tables: &str) -> Lab {
    let lab = Lab::new();
    lab.write("a.toml", format!("{LARGE}{tables}"));
    lab
}

#[test]
fn a_large_run_is_coarse_and_passes_strictly_only_with_a_chosen_factor() {
    let lab = lab("");
    run_in(&lab, "replay a.toml --no-files --strict")
        .code(3)
        .out_has("--set load.scale=30 to accept");
    run_in(
        &lab,
        "replay a.toml --no-files --strict --set load.scale=50000",
    )
    .code(0)
    .out_has("losses, outages and ISR changes were not tested");
    for command in [
        "replay",
        "sweep --vary min.insync.replicas=1,2",
        "fuzz --seeds 2 --no-shrink --set fuzz.kinds=pause",
    ] {
        let line = format!("isrlab {command} a.toml --no-files --set load.scale=50000");
        let got = lab.run_line(&line).code(0).out_has("The load is coarse");
        let first = got.out.lines().next().unwrap();
        assert!(first.ends_with(", coarse load"), "{first}");
    }
}

#[test]
fn a_check_is_decided_only_if_an_exact_run_would_agree() {
    let expectations = [
        ("records_lost == 0", "violated"),
        ("records_lost <= 5", "not-tested"),
        ("records_duplicated == 0", "not-tested"),
        ("!(records_duplicated > 0)", "not-tested"),
        ("produce_latency_p50_ms <= 1ms", "not-tested"),
        ("produce_latency_p50_ms <= 1h", "not-tested"),
        ("requests >= 1 && records_lost == 0", "violated"),
        ("unavailable_ms_max <= 2s", "violated"),
        ("unavailable_ms_max <= 1h", "not-tested"),
        ("recovery_ms <= 2s", "violated"),
        ("recovery_ms <= 50s", "held"),
        ("records_offered <= 61000000", "not-tested"),
    ];
    let invariants = [
        ("full", "isr_size == 3", "violated"),
        ("any", "isr_size >= 1", "not-tested"),
        ("close", "lag <= 100", "not-tested"),
    ];
    let mut tables = CUT.to_owned();
    for (holds, _) in expectations {
        tables += &format!("[[expect]]\nthat = '{holds}'\nholds = '{holds}'\n");
    }
    for (name, condition, _) in invariants {
        tables += &format!("[[invariant]]\nname = '{name}'\ncondition = '{condition}'\n");
    }
    let line = "isrlab replay a.toml --no-files --set load.scale=50000 --format json";
    let results = lab(&tables).run_line(line).code(1).json();
    assert_eq!(results["coarse_load"], true);
    let properties = [
        ("committed-is-kept", "violated"),
        ("no-divergence", "not-tested"),
        ("one-leader-per-epoch", "held"),
    ];
    let invariants = invariants.map(|(name, _, status)| (name, status));
    for (name, status) in [&expectations[..], &invariants, &properties].concat() {
        let check = &total(&results, name)["check"];
        assert_eq!(check["status"], status, "{check}");
        let has_advice = check["evidence"].to_string().contains("--set load.scale=1");
        assert_eq!(has_advice, status == "not-tested", "{check}");
    }
}

#[test]
fn a_rule_that_flaps_under_many_requests_does_not_pass() {
    let lab = lab(&format!(
        "{CUT}expect = [{{ that = 'quick', holds = 'recovery_ms <= 50s' }}]"
    ));
    let line =
        "replay a.toml --no-files --set load.scale=50000 --profile pre-4485 --require stays-in-isr";
    run_in(&lab, line)
        .code(3)
        .out_has("stays-in-isr was not tested")
        .out_has("came back (not tested: coarse load)")
        .out_has("s, but a coarse load distorts this");
}
