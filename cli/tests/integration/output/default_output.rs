//! The text of `replay`, `sweep` and `list`, with and without `--verbose`.

use crate::common::{Got, Lab};

/// Returns a folder with `s.toml`, which has three brokers, one partition, a producer and `more`.
fn lab_with(more: &str) -> Lab {
    let lab = Lab::new();
    let cluster = "title = 't'\nduration = '60s'\nbrokers = 3\ncompare = 'kafka-4.4'\n\
                   topic = [{ name = 't', replicas = [1, 2, 3] }]\nproducer = [{ name = 'p', rate = '10/s' }]";
    lab.write("s.toml", format!("{cluster}\n{more}"));
    lab
}

const CRASH: &str = "fault = [{ name = 'f', kind = 'crash', broker = 1, at = '5s', spread = '2s' }]\n\
                     expect = [{ that = 'brief', holds = 'leaderless_ms_max <= 1s' }]";

fn tables(got: &Got) -> usize {
    got.out.lines().filter(|line| line.starts_with('─')).count()
}

#[test]
fn a_failure_has_one_table_and_a_command_that_shows_more() {
    let lab = lab_with(CRASH);
    for line in [
        "isrlab replay s.toml --no-files",
        "isrlab sweep s.toml --seeds 2 --vary broker.session.timeout.ms=6s,9s --no-files",
    ] {
        let got = lab
            .run_line(line)
            .code(1)
            .out_has("got leaderless_ms_max")
            .out_has("others were not tested");
        assert!(
            tables(&got) == 1 && !got.out.contains("recovers"),
            "{}",
            got.shown()
        );
        let (_, rest) = got.out.split_once("    repeat  ").unwrap();
        let details = lab
            .run_line(rest.lines().next().unwrap())
            .code(1)
            .out_has("1 partition not healthy at the end")
            .out_has("Not tested: recovers");
        assert!(tables(&details) > 1);
    }
}

#[test]
fn the_list_begins_with_the_tickets_and_has_one_line_for_each_scenario() {
    let list = Lab::new().run(&["list"]).code(0).err_is("").out;
    for name in ["kafka-4485-stall", "follower-pause", "healthy"] {
        assert!(list.contains(&format!("\n{name}  ")), "{list}");
    }
    let names = list
        .lines()
        .skip(1)
        .filter_map(|line| line.split(' ').next());
    let tickets = ["kafka-4485", "kafka-14112", "kip-1226", "kafka-3026"];
    assert!(names.take(4).eq(tickets), "{list}");
    assert!(
        list.lines().all(|line| line.chars().count() <= 100),
        "{list}"
    );
}

#[test]
fn isr_shrinks_does_not_count_removals_by_the_controller() {
    let lab = lab_with(CRASH);
    lab.run_line("isrlab replay s.toml --out o");
    let run = &lab.rows("o/summary.csv")[0];
    assert_eq!(run["isr_shrinks"], "1");
    assert_eq!(run["isr_shrinks_by_leader"], "0");
}

#[test]
fn the_shown_seed_is_furthest_beyond_the_limit() {
    let lab = lab_with(CRASH);
    let got = lab.run_line("isrlab replay s.toml --seeds 8 --out o --verbose");
    let rows = lab.rows("o/summary.csv").into_iter();
    let longest = rows.max_by_key(|row| row["leaderless_ms_max"].parse::<f64>().unwrap() as u64);
    let seed = &longest.unwrap()["seed"];
    assert_ne!(seed, "1");
    got.out_has(&format!("show seed {seed},"))
        .out_has(&format!("(limit: 1 s) with seed {seed};"))
        .out_has(&format!("repeat isrlab replay s.toml --seed {seed} "));
}

#[test]
fn distant_incidents_stay_apart_and_name_the_link_fault() {
    let lab = lab_with(
        "fault = [{ name = 'f', kind = 'link-stall', server.broker = 1, at = '5s', for = '3s', every = '20s' }]",
    );
    let got = lab.run_line("isrlab replay s.toml --duration 500s --out o --verbose");
    got.out_has("20 of 25 rows");
    let rows = lab.rows("o/incidents.csv");
    assert_eq!(rows.len(), 25);
    assert_eq!(
        rows[0]["reasons"],
        "fault f;clients cannot reach the leader"
    );
}

#[test]
fn a_consumer_that_is_cut_off_has_an_incident() {
    let lab = lab_with(
        "consumer = [{ name = 'c' }]\n\
         fault = [{ name = 'f', kind = 'partition', from = ['c'], at = '5s', for = '10s' }]",
    );
    lab.run_line("isrlab replay s.toml --out o").code(0);
    let rows = lab.rows("o/incidents.csv");
    assert_eq!(
        rows[0]["reasons"],
        "fault f;clients cannot reach the leader;TCP has not retransmitted yet;a consumer got no records"
    );
}

#[test]
fn unprocessed_records_have_a_reason() {
    let retention = "settings = { log.retention.check.interval.ms = 5000, log.retention.ms = 10000, log.roll.ms = 5000 }";
    for (keys, reason) in [
        (
            "release.every = 1, release.times = 99",
            "too many deliveries",
        ),
        (
            "record.process.time = '1s', max.poll.records = 1",
            "retention deleted",
        ),
    ] {
        let lab = lab_with(&format!(
            "{retention}\nshare-group = [{{ name = 'g', {keys} }}]"
        ));
        let got = lab
            .run_line("isrlab replay s.toml --no-files")
            .out_has(reason);
        assert!(!got.out.contains("keeps up"), "{}", got.shown());
    }
}

#[test]
fn a_part_of_a_name_gets_suggestions() {
    let lab = Lab::new();
    lab.write("zone.toml", "");
    lab.run_line("isrlab replay zone")
        .err_has("\"zone.toml\" or \"availability-zone-lost\"");
    lab.run_line("isrlab sweep healthy --plot outage")
        .err_has("did you mean unavailable_ms_max");
}

/// Asserts that a check prints its question, a summary of up to three lines and then a table, on one screen.
#[track_caller]
pub(crate) fn assert_starts_with_summary(output: &str) {
    let paragraphs: Vec<&str> = output.split("\n\n").collect();
    assert!(paragraphs[1].lines().count() <= 3, "{output}");
    assert!(paragraphs[2].contains('─'), "{output}");
    assert!(output.lines().count() <= 38, "{output}");
}

/// The tests of the findings run the other models without a selection.
#[test]
#[ignore = "slow: .ci/run"]
fn the_default_check_of_a_cluster_passes_and_starts_with_its_summary() {
    let got = Lab::new().run_line("isrlab check cluster --strict").code(0);
    assert_starts_with_summary(&got.out);
}

#[test]
fn a_selected_check_starts_with_a_short_summary_and_its_table() {
    for arguments in [
        "replication --replicas 2 --log-size 2",
        "isr --rule hybrid --followers 1 --lag 2 --start established --timeout 1h",
        "mirror-lag --profile corrected-14112 --records 1",
        "share-lag --rule end_offset-start_offset --condition deletion --records 1",
    ] {
        let got = Lab::new().run_line(&format!("isrlab check {arguments}"));
        assert_ne!(got.code, 2, "{}", got.shown());
        let output = got.out;
        assert_starts_with_summary(&output);

        let names_ticket = output.contains("KAFKA-4485")
            || output.contains("KIP-1226")
            || output.contains("ticket");
        assert!(!(arguments.contains("--rule") && names_ticket), "{output}");
    }
}

#[test]
fn the_summary_of_a_failed_check_says_that_a_search_was_stopped() {
    let got = Lab::new()
        .run_line("isrlab check isr --profile pre-4485 --followers 1 --all --max-states 300")
        .code(1);
    let summary = got.out.split("\n\n").nth(1).unwrap();
    assert!(summary.contains("A search was stopped"), "{}", got.shown());
}

#[test]
fn the_bounds_of_a_check_name_the_options_that_narrow_it() {
    let check = |options: &str| {
        Lab::new().run_line(&format!(
            "isrlab check isr --profile equal-leo --followers 1 --lag 2 {options}"
        ))
    };
    let in_sync = "Runs start in sync.";
    let steady = "Every tick has an append.";
    check("--start established")
        .out_has(in_sync)
        .out_lacks(steady);
    check("--steady").out_has(steady).out_lacks(in_sync);
}

#[test]
fn a_pass_warns_of_what_its_scenario_does_not_expect() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    let scenario = lab.read("mine.toml");
    let plain = scenario.split("[[expect]]").next().unwrap();
    lab.write("plain.toml", plain);
    let no_loss = "[[expect]]\nthat = 'nothing is lost'\nholds = 'records_lost == 0'";
    lab.write("any-waits.toml", format!("{plain}{no_loss}"));

    for (arguments, verdict) in [
        ("mine.toml --seed 1", "Passed."),
        (
            "kafka-4485 --set replica.lag.time.max.ms=2s --duration 7s --profile kafka-0.10.1 --allow KAFKA-4485",
            "Done: nothing was expected.",
        ),
        (
            "acks-one-loses --duration 50s",
            "Done: the scenario showed the expected loss.",
        ),
        ("plain.toml", "Done: nothing was expected."),
        ("any-waits.toml --seed 1", "Passed, with 1 warning."),
    ] {
        let command = format!("isrlab replay {arguments} --no-files");
        let got = lab.run_line(&command).code(0);
        assert_eq!(got.verdict(), verdict, "{}", got.shown());
    }
}

#[test]
fn a_report_has_real_lists_and_folds_the_untested_guarantees() {
    let lab = Lab::new();
    lab.run_line("isrlab replay kip-1226 --out r").code(0);
    let page = lab.read("r/report.html");
    assert!(!page.contains(">- ") && page.contains("</p><ul><li>"));
    assert!(page.contains("<details><summary>Guarantees that were not tested</summary><ul"));
}

#[test]
fn harmless_settings_take_one_short_note() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    lab.write(
        "p",
        "min.insync.replicas=2\nlog.dirs=/data\nnum.io.threads=8\nnum.network.threads=3",
    );

    let replay = "isrlab replay mine.toml --properties p --duration 1s --no-files";
    let notes = lab.run_line(replay).err;
    let notes: Vec<_> = notes
        .lines()
        .filter(|line| line.contains("--properties"))
        .collect();
    assert!(
        matches!(notes[..], [note] if !note.contains("log.dirs")),
        "{notes:?}"
    );
    lab.run_line(&format!("{replay} --verbose"))
        .err_has("log.dirs");
}

#[test]
fn an_unknown_kind_of_fault_gets_a_suggestion_and_the_common_kinds() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    for (kind, suggestion) in [
        ("crsh", "crash"),
        ("kill", "crash"),
        ("broker-down", "crash"),
        ("gc", "pause"),
        ("network-partition", "partition"),
        ("latency", "link-delay"),
        ("rolling", "rolling-restart"),
        ("packet-loss", "link-loss"),
    ] {
        let got = lab.run_line(&format!(
            "isrlab replay mine.toml --set fault.crash.kind={kind}"
        ));
        let got = got
            .code(2)
            .err_has(&format!("did you mean \"{suggestion}\"?"));
        assert!(got.err.contains("power-loss") && !got.err.contains("offload-records"));
    }

    let unrelated = lab.run_line("isrlab replay mine.toml --set fault.crash.kind=out-of-memory");
    assert!(!unrelated.code(2).err.contains("did you mean"));
}

#[test]
fn a_figure_omits_differences_that_are_all_0() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    for (baseline, has_differences) in [("kafka-4.3", false), ("kafka-2.8", true)] {
        lab.run_line(&format!(
            "isrlab sweep mine.toml --profile {baseline} --profile kafka-4.4 --vary fault.crash.restart.after=1s,4s \
             --set producer.rate=5/s --seeds 2 --plot unavailable_ms_max --out {baseline}"
        ));
        let figure = lab.read(&format!("{baseline}/differences-unavailable_ms_max.svg"));
        assert_eq!(figure.contains("paired by seed"), has_differences);
    }
}

#[test]
fn the_worst_seed_is_quoted_even_if_the_limit_is_zero() {
    let lab = Lab::new();
    let scenario = r#"title = "A leader crashes while an application writes"
duration = "30s"
seed = 2
brokers = 3
compare = "kafka-3.9"
topic = [{ name = "events", replication.factor = 3 }]
fault = [{ name = "crash", kind = "crash", broker = 1, at = "5s", restart.after = "12s" }]
expect = [{ that = "no record fails", holds = "records_failed == 0" }]

[[producer]]
name = "app"
arrivals = { kind = "poisson", rate = "20/s" }
delivery.timeout.ms = 3000
request.timeout.ms = 2000
"#;
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --seeds 6 --no-files")
        .code(1)
        .out_has("records_failed = 136 (expected: 0) with seed 4");
}
