//! The form of a result: what ran, one table, the checks, and the verdict.
//!
//! `cli/tests/results` has the inputs and the stored outputs. `SNAPSHOTS=overwrite` updates the outputs.

use snapbox::{Data, assert_data_eq};

use crate::cases::run_in;
use crate::common::{Got, Lab, root};

const FOLDER: &str = "cli/tests/results";

/// Runs each command with its exit code, and compares the outputs with the file `name`.
#[track_caller]
fn assert_stored(name: &str, commands: &[(&str, i32)]) {
    let lab = Lab::with_files_of(FOLDER);
    let outputs = commands.iter().map(|&(arguments, code)| {
        let line = format!("isrlab {arguments}");
        format!("$ {line}\n{}", lab.run_line(&line).code(code).out)
    });
    let outputs: Vec<_> = outputs.collect();
    let stored = Data::read_from(&root().join(FOLDER).join(name), None);
    assert_data_eq!(outputs.join("\n"), stored.raw());
}

#[test]
fn many_unused_topics_are_one_entry() {
    assert_stored(
        "unused.txt",
        &[
            ("replay idle-topics.toml --seed 1 --no-files", 3),
            (
                "replay idle-topics.toml --seed 1 --no-files --allow unused.topics",
                0,
            ),
        ],
    );
}

#[test]
fn a_broker_that_never_comes_back_and_reordered_records_are_warnings() {
    assert_stored(
        "warnings.txt",
        &[
            ("replay never-returns.toml --seed 1 --no-files", 0),
            ("replay reordering.toml --no-files", 0),
        ],
    );
}

#[test]
fn an_unconfirmed_rule_that_counts_replicas_gets_a_hint() {
    let check = "check isr --rule counts-replicas.toml --lag 2 --show none";
    assert_stored("unconfirmed.txt", &[(check, 3)]);
}

#[test]
fn replays_have_the_stored_form() {
    assert_stored(
        "replay.txt",
        &[
            ("replay mine.toml --seeds 3", 0),
            (
                "replay mine.toml --set broker.session.timeout.ms=18s --seeds 3 --no-files",
                1,
            ),
            ("replay mine.toml --duration 12s --no-files", 3),
            ("replay behind-sum.toml --duration 50s --no-files", 0),
            ("replay removed-replica-elected --no-files", 0),
            ("replay loss.toml --quiet --no-files", 0),
            (
                "replay mine.toml --set defects=KAFKA-13173 --set fixed=cleared-elr --no-files",
                0,
            ),
        ],
    );
}

#[test]
fn a_bug_is_named_before_the_setting_that_excuses_it() {
    assert_stored(
        "bug-and-setting.txt",
        &[("replay kafka-6361 --no-files", 0)],
    );
}

#[test]
fn a_pass_hides_no_harm() {
    assert_stored(
        "harm.txt",
        &[
            (
                "replay offline.toml --strict --no-files --allow fault.crash --seed 1",
                0,
            ),
            ("replay short-retention.toml --strict --no-files", 0),
            (
                "replay two-sites.toml --strict --no-files --allow not-simulated.controller-loss --seed 1",
                0,
            ),
            ("replay no-value.toml --strict --no-files --seed 1", 0),
        ],
    );
}

#[test]
fn records_expire_unread_even_if_the_consumer_never_fetches_again() {
    let lab = Lab::with_files_of(FOLDER);
    let cluster = "title = 't'\nduration = '20s'\nbrokers = 1\nopen.ended = true
        settings = { log.retention.check.interval.ms = 1000 }
        topic = [{ name = 'events', replicas = [1], retention.ms = 1000 }]
        producer = [{ name = 'app', records = 100, arrivals = { kind = 'recorded', times = ['5s'] } }]
        expect = [{ that = 'all is read', holds = 'records_expired_unread == 0' }]";
    let cut_off = "consumer = [{ name = 'c' }]
        fault = [{ name = 'cut', kind = 'partition', from = ['c'], to = [1], at = '2s', for = '1h' }]";

    lab.write("s.toml", format!("{cluster}\n{cut_off}"));
    run_in(&lab, "replay s.toml --no-files")
        .code(1)
        .out_has("records_expired_unread = 100");

    lab.write("s.toml", cluster);
    run_in(&lab, "replay s.toml --no-files --strict").code(3);
}

#[test]
fn a_record_expires_unread_once_and_only_if_it_was_not_skipped_before() {
    // Retention deletes the first 10 records during the cut, and the next 5 after the consumers jumped to the end.
    let scenario = "title = 't'\nduration = '40s'\nbrokers = 1\npartition.packets = 'held'
        settings = { log.retention.check.interval.ms = 1000 }
        topic = [{ name = 'events', replicas = [1], retention.ms = '10s', segment.ms = '1s' }]
        producer = [{ name = 'app', records = 5, arrivals = { kind = 'recorded', times = ['1s', '5s', '6s', '18s'] } }]
        consumer = [{ name = 'a' }, { name = 'b' }]
        fault = [{ name = 'cut', kind = 'partition', from = ['a', 'b'], at = '2s', for = '20s' }]";
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    run_in(&lab, "replay s.toml --no-files")
        .out_has("retention deleted 10 records")
        .out_has("consumers skipped 15 records");
}

#[test]
fn a_run_waits_for_the_starting_broker_of_an_empty_partition() {
    let scenario = "title = 't'\nduration = '20s'\nbrokers = 1
        topic = [{ name = 'events', replicas = [1] }]
        fault = [{ name = 'crash', kind = 'crash', broker = 1, at = '1s', restart.after = '18s' }]
        expect = [{ that = 'it is led', holds = 'leaderless_at_end == 0' }]";
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    run_in(&lab, "replay s.toml --no-files")
        .code(3)
        .out_has("cut short");
}

#[test]
fn the_overview_omits_the_offers_that_a_crashed_mirror_withdraws() {
    let scenario = "title = 't'\nduration = '3s'\nbrokers = 1
        topic = [{ name = 'in', replicas = [1] }, { name = 'out', replicas = [1] }]
        producer = [{ name = 'app', topic = 'in', rate = '50/s' }]
        mirror = [{ name = 'copy', source = 'in', target = 'out', target.latency = '60ms' }]
        fault = [{ name = 'dies', kind = 'mirror-crash', at = '2s' }]";
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    run_in(&lab, "replay s.toml --out o");
    let offered = |file| -> u64 {
        let rows = lab.rows(file).into_iter();
        rows.map(|row| row["records_offered"].parse::<u64>().unwrap())
            .sum()
    };
    assert_eq!(offered("o/overview.csv"), offered("o/summary.csv"));
}

#[test]
fn an_expectation_covers_a_missing_leader_or_unread_records() {
    let lab = Lab::with_files_of(FOLDER);
    for (file, holds) in [
        (
            "offline.toml",
            "leaderless_at_end == 2 && leaderless_ms_max > 0",
        ),
        ("offline.toml", "leaderless_ms_max >= 40s"),
        ("short-retention.toml", "records_expired_unread == 100"),
    ] {
        let text = lab.read(file);
        let cluster = text.split("expect = ").next().unwrap();
        let expect = format!("expect = [{{ that = 'known', holds = '{holds}' }}]");
        lab.write("s.toml", format!("{cluster}{expect}"));
        let allow = if file == "offline.toml" {
            "--allow fault.crash"
        } else {
            ""
        };
        run_in(&lab, &format!("replay s.toml --no-files --seed 1 {allow}"))
            .code(0)
            .out_lacks("To fail on that");
    }
}

#[test]
fn retention_is_an_event_and_harms_only_a_consumer_that_wanted_the_records() {
    let lab = Lab::with_files_of(FOLDER);
    run_in(
        &lab,
        "replay short-retention.toml --set consumer.late.auto.offset.reset=latest --out o",
    )
    .code(0)
    .out_lacks("warning");

    let events = lab.rows("o/events.csv");
    let deletions = events.iter().filter(|row| row["event"] == "retention");
    let records: Vec<_> = deletions.map(|row| &row["records"]).collect();
    assert_eq!(records, ["100"]);
}

#[test]
fn a_late_share_group_misses_the_records_that_retention_has_deleted() {
    let lab = Lab::with_files_of(FOLDER);
    let text = lab.read("short-retention.toml");
    let text = text.replace("consumer = [", "share-group = [");
    lab.write("s.toml", text.replace("auto.offset", "share.auto.offset"));
    run_in(&lab, "replay s.toml --no-files")
        .code(0)
        .out_has("! share groups never completed 100 records");
}

#[test]
fn a_search_counts_each_loss_once_and_never_as_a_pass() {
    assert_stored(
        "search-losses.txt",
        &[
            ("fuzz one-disk.toml --strict --seeds 1 --no-shrink", 1),
            (
                "fuzz mine.toml --set producer.acks=1 --seeds 1 --no-shrink",
                1,
            ),
        ],
    );
}

#[test]
fn sweeps_have_the_stored_form() {
    let sweep = "sweep mine.toml --set producer.app.rate=5/s --no-files";
    let timeouts = "--vary broker.session.timeout.ms=6s,16s,30s";
    assert_stored(
        "sweep.txt",
        &[
            (&format!("{sweep} {timeouts} --seeds 5"), 1),
            (
                &format!("{sweep} {timeouts} --vary min.insync.replicas=1,2 --seeds 2"),
                1,
            ),
            (
                &format!("{sweep} --profile kafka-4.3 --profile kafka-4.4 --seeds 2"),
                0,
            ),
            // Without expectations, no combination is said to pass.
            (
                "sweep behind-sum.toml --duration 3s --vary producer.app.rate=1/s,2/s --no-files",
                0,
            ),
        ],
    );
}

#[test]
fn searches_have_the_stored_form() {
    assert_stored(
        "search.txt",
        &[
            (
                "fuzz mine.toml --set min.insync.replicas=1 --strict --seeds 2 --no-shrink",
                1,
            ),
            (
                "check mirror-lag --profile proposed-14112 --condition no-fault --property monotone",
                0,
            ),
        ],
    );
}

/// Replays the crash of `mine.toml` with other expectations, and with `options`.
fn replay_with(conditions: &[&str], options: &str) -> Got {
    let lab = Lab::with_files_of(FOLDER);
    let text = lab.read("mine.toml");
    let (cluster, _) = text.split_once("expect = ").unwrap();
    let tables = conditions
        .iter()
        .map(|keys| format!("[[expect]]\nthat = 'fine'\n{keys}\n"));
    lab.write("s.toml", cluster.to_owned() + &tables.collect::<String>());
    run_in(
        &lab,
        &format!("replay s.toml --seed 1 --no-files {options}"),
    )
}

/// The longest outage is 8.698380357 s, and three replicas leave an ISR and return.
#[test]
fn an_expectation_shows_its_value_in_the_unit_of_its_limit() {
    for (holds, line) in [
        (
            "unavailable_ms_max <= 9000ms",
            "✓ fine: unavailable_ms_max = 8,698 ms (limit: 9,000 ms)",
        ),
        (
            "1m >= unavailable_ms_max",
            "✓ fine: unavailable_ms_max = 0.14 min (limit: 1 min)",
        ),
        (
            "(isr_shrinks - isr_expands == 0)",
            "✓ fine: isr_shrinks - isr_expands = 0 ✓",
        ),
        (
            "isr_shrinks <= 50 && isr_shrinks <= 5",
            "✓ fine: isr_shrinks = 3 (limit: 5)",
        ),
        // These have no single value.
        ("isr_shrinks >= 1 && records_lost == 0", "✓ fine ✓"),
        ("isr_shrinks == isr_expands", "✓ fine ✓"),
        (
            "unavailable_ms_max <= 8.691s",
            "got unavailable_ms_max = 8.698 s (limit: 8.691 s)",
        ),
        // A value never looks like a limit that it misses.
        (
            "unavailable_ms_max >= 8.7s",
            "got unavailable_ms_max = 8.698 s (lower limit: 8.7 s)",
        ),
        (
            "unavailable_ms_max >= 8.7s || isr_shrinks == 0",
            "got unavailable_ms_max = 8.698380357 s",
        ),
        (
            "isr_shrinks >= 1 && isr_expands == 0",
            "got isr_expands = 3 (expected: 0)",
        ),
    ] {
        replay_with(&[&format!("holds = '{holds}'")], "").out_has(line);
    }
}

#[test]
fn the_value_of_several_seeds_is_the_closest_to_the_limit() {
    let lab = Lab::with_files_of(FOLDER);
    lab.run_line("isrlab replay mine.toml --seeds 3 --out o")
        .code(0);
    let outages_s = lab.rows("o/summary.csv").into_iter();
    let outages_s = outages_s.map(|run| run["unavailable_ms_max"].parse::<f64>().unwrap() / 1e3);
    let mut outages_s: Vec<_> = outages_s.collect();
    outages_s.sort_by(f64::total_cmp);
    let [min, median, max]: [f64; 3] = outages_s.try_into().unwrap();

    let conditions = [
        "holds = 'unavailable_ms_max <= 60s'",
        "holds = 'unavailable_ms_max > 0s'",
        "holds = 'unavailable_ms_max >= 1s && unavailable_ms_max <= 60s'",
    ];
    replay_with(&conditions, "--seeds 3")
        .out_has(&format!(
            "longest outage {min:.2} s {median:.2} s {max:.2} s"
        ))
        .out_has(&format!("at most {max:.2} s (limit: 60 s)"))
        .out_has(&format!("at least {min:.2} s (lower limit: 0 s)"))
        .out_has(&format!(
            "unavailable_ms_max = {min:.2} s (expected: 1 s to 60 s)"
        ));
}

/// Seed 2 has the longest outage, but only seed 3 fails.
#[test]
fn the_outage_of_a_failed_seed_is_not_called_the_longest() {
    replay_with(&["holds = 'unavailable_ms_max >= 8.5s'"], "--seeds 3")
        .out_has("Outage with seed 3 (writes waited above 1 s): the records of app waited 8.26 s")
        .out_lacks("Longest outage");
}

#[test]
fn a_search_quotes_the_run_that_is_furthest_beyond_a_limit() {
    let value = |limit: &str, code| {
        let lab = Lab::with_files_of(FOLDER);
        let text = lab.read("mine.toml").replace("<= 15s", limit);
        lab.write("s.toml", text.replace(r#"given = 'fault("crash")',"#, ""));
        let search = "isrlab fuzz s.toml --seeds 1 --no-shrink --no-files --format json";
        let json = lab.run_line(search).code(code).json();
        let total = crate::common::total(&json, "no outage lasts longer than 15 s");
        total["check"]["measurement"]["value"].as_f64().unwrap()
    };
    assert_eq!(value("<= 1s", 1), value("<= 1000s", 0));
}

#[test]
fn junit_has_each_warning_of_the_verdict() {
    let lab = Lab::with_files_of(FOLDER);
    let text = lab.read("mine.toml");
    lab.write("s.toml", text.split_once("expect = ").unwrap().0);
    lab.run_line("isrlab replay s.toml --no-files --junit j.xml")
        .out_has("! a partition had an outage");
    assert!(
        lab.read("j.xml")
            .contains("no expectation covers unavailable_ms_max")
    );
}

#[test]
fn trouble_of_clients_is_a_warning_unless_a_tested_expectation_covers_it() {
    let failing = "--set producer.request.timeout.ms=1s --set producer.delivery.timeout.ms=2s";
    let [outage, failed] = [
        "! a partition had an outage",
        "records failed. To fail on that",
    ];
    for (keys, options, warnings) in [
        ("holds = 'records_lost == 0'", "", &[outage][..]),
        ("holds = 'produce_latency_max_ms <= 15s'", "", &[]),
        ("holds = 'produce_latency_p50_ms <= 1s'", "", &[outage]),
        (
            "holds = 'unavailable_ms_max <= 15s'\nof = 'producer app'",
            "",
            &[],
        ),
        (
            "holds = 'unavailable_ms_max <= 15s'\ngiven = 'isr_shrinks > 50'",
            "",
            &[outage],
        ),
        ("holds = 'unavailable_ms_max <= 15s'", failing, &[failed]),
        ("holds = 'records_failed <= 999'", failing, &[outage]),
    ] {
        let is_tested = !keys.contains("given");
        let got = replay_with(&[keys], options).code(if is_tested { 0 } else { 3 });
        for warning in [outage, failed] {
            let is_expected = warnings.contains(&warning);
            assert_eq!(
                got.out.contains(warning),
                is_expected,
                "{keys}\n{}",
                got.shown()
            );
        }
        // The crash shrinks every ISR, which alone is no warning.
        assert_eq!(
            got.out.ends_with("Passed."),
            warnings.is_empty(),
            "{}",
            got.shown()
        );
    }
}

#[test]
fn an_expectation_about_one_producer_does_not_cover_the_outage_of_another() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        "title = 't'\nduration = '20s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]
         producer = [{ name = 'near', rate = '5/s' }, { name = 'far', rate = '5/s' }]
         fault = [{ name = 'cut', kind = 'partition', from = ['far'], at = '2s', for = '3s' }]
         expect = [{ that = 'near is fine', of = 'producer near', holds = 'unavailable_ms_max <= 1s' }]",
    );
    run_in(&lab, "replay s.toml --no-files --allow producer.near")
        .code(0)
        .out_has("! a partition had an outage");
}

#[test]
fn dropped_expectations_get_only_a_note_unless_the_command_is_strict() {
    let lab = Lab::new();
    let replay = "replay kafka-4485 --profile post-4485 --duration 1s --no-files";
    let got = run_in(&lab, replay)
        .code(0)
        .out_has("Note: this command changes the built-in");
    assert!(
        got.out.ends_with("Done: nothing was expected."),
        "{}",
        got.shown()
    );
    run_in(&lab, &format!("{replay} --strict")).code(3);
}

#[test]
fn the_report_and_json_have_the_verdict_the_notes_and_all_digits() {
    let lab = Lab::with_files_of(FOLDER);
    let options = "--set broker.session.timeout.ms=18s --set min.insync.replicas=2 --seed 2";
    let got = lab.run_line(&format!(
        "isrlab replay mine.toml {options} --out o --format json"
    ));
    let json = got.code(1).json();
    let page = lab.read("o/report.html");

    assert_eq!(json["verdict"], "Failed: 1 expectation.");
    assert!(
        page.contains(r#"<div class="verdict bad"><p class="headline">Failed: 1 expectation."#)
    );
    let note = json["notes"][0].as_str().unwrap();
    assert!(
        note.contains("changes nothing") && page.contains(note),
        "{note}"
    );

    let check = &crate::common::total(&json, "no outage lasts longer than 15 s")["check"];
    assert_eq!(check["measurement"]["value"], 19.137510587);
    assert!(lab.read("o/checks.csv").contains("19.137510587 s"));
}

#[test]
fn a_result_with_warnings_has_a_yellow_banner() {
    let lab = Lab::with_files_of(FOLDER);
    lab.run_line("isrlab replay loss.toml --profile kafka-4.4 --out o")
        .code(0);
    let banner = r#"<div class="verdict unsure"><p class="headline">Done"#;
    assert!(lab.read("o/report.html").contains(banner));
}

#[test]
fn the_largest_loss_of_all_seeds_is_shown_and_repeated() {
    let lab = Lab::with_files_of(FOLDER);
    let got = lab.run_line("isrlab replay loss.toml --seed 9 --seeds 4 --strict --out o");
    let runs = lab.rows("o/summary.csv");
    let losses = runs
        .iter()
        .filter(|run| run["profile"] == "kafka-4.4")
        .map(|run| (run["records_lost"].parse::<u64>().unwrap(), &run["seed"]));
    let (lost, seed) = losses.max().unwrap();
    assert_ne!(seed, "9");

    got.code(1)
        .out_has(&format!("kafka-4.4 {lost} "))
        .out_has(&format!("kafka-4.4: {lost} records in orders-0"))
        .out_has(&format!("--seed {seed} --strict --verbose"));
}

#[test]
fn a_terminal_shows_the_verdict_in_colour() {
    let lab = Lab::with_files_of(FOLDER);
    for (option, painted) in [
        ("--duration=120s", "\x1b[32m\x1b[1mPassed"),
        (
            "--set=broker.session.timeout.ms=18s",
            "\x1b[31m\x1b[1mFailed",
        ),
        ("--duration=12s", "\x1b[33m\x1b[1mIncomplete"),
    ] {
        let mut command = lab.command(&["replay", "mine.toml", "--strict", "--no-files"]);
        command.args(["--seed=1", option]);
        let output = command.env("CLICOLOR_FORCE", "1").output().unwrap();
        let got = Got::of(option.to_owned(), output);
        assert!(got.verdict().starts_with(painted), "{}", got.shown());
    }
}

#[test]
fn the_report_of_a_search_does_not_depend_on_its_folder() {
    let lab = Lab::with_files_of(FOLDER);
    let search = "isrlab fuzz mine.toml --set min.insync.replicas=1 --strict --seeds 1 --no-shrink";
    lab.run_line(&format!("{search} --out elsewhere"))
        .out_has("isrlab replay elsewhere/");
    let page = lab.read("elsewhere/report.html");
    assert!(page.contains("isrlab replay disk-loss.found.toml") && !page.contains("elsewhere"));
}

/// The loss is rare, and several other bugs are found first.
#[test]
#[ignore = "1,280 random runs: .ci/full searches"]
fn a_search_lists_its_only_loss_first() {
    let search =
        "isrlab fuzz --profile kafka-4.4 --seed 77000001 --seeds 1280 --no-shrink --no-files";
    let got = Lab::new().run_line(search).code(1);
    let first = got.out.lines().find(|line| line.starts_with('✗'));
    assert_eq!(
        first,
        Some("✗ acknowledged records were lost (committed-is-kept)")
    );
    got.out_has("Later runs continue earlier ones")
        .out_has("which are bugs of Kafka that isrlab lists");
}

#[test]
#[ignore = "500 random runs: .ci/full searches"]
fn a_search_lists_the_users_checks_before_the_bugs_of_kafka() {
    let lab = Lab::with_files_of(FOLDER);
    let without_premise = lab
        .read("mine.toml")
        .replace("given = 'fault(\"crash\")',", "");
    lab.write("mine.toml", without_premise);
    let got = lab
        .run_line("isrlab fuzz mine.toml --seeds 500 --no-shrink --no-files")
        .code(1);
    let first = got.out.lines().find(|line| line.starts_with('✗'));
    assert_eq!(
        first,
        Some("✗ no outage lasts longer than 15 s (mine.toml:8)")
    );
    got.out_has("of Kafka that isrlab lists");
}

/// Replays a scenario with two brokers and these `lines`.
fn replay_two_brokers(lines: &[&str]) -> Got {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        format!("title = 't'\nbrokers = 2\n{}", lines.join("\n")),
    );
    lab.run_line("isrlab replay s.toml --no-files")
}

#[test]
fn a_consumer_of_stored_records_that_has_not_caught_up_is_named() {
    replay_two_brokers(&[
        "duration = '1s'",
        "open.ended = true",
        "topic = [{ name = 'a', replicas = [1], size = '1MB' }]",
        "consumer = [{ name = 'c', rate = '10/s', auto.offset.reset = 'earliest' }]",
    ])
    .out_has("A consumer had not caught up");
}

#[test]
fn an_invariant_that_was_not_tested_covers_no_outage() {
    replay_two_brokers(&[
        "duration = '15s'",
        "topic = [{ name = 'a', replicas = [1, 2] }]",
        "producer = [{ name = 'p', rate = '1/s' }]",
        "fault = [{ name = 'f', kind = 'crash', broker = 1, at = '1s' }]",
        "invariant = [{ name = 'i', premise = 'faults > 5', condition = 'writable' }]",
    ])
    .out_has("a partition had an outage");
}

#[test]
fn a_violation_by_a_known_bug_needs_no_experiments() {
    let options = "--profile kafka-4.1 --require committed-is-kept --no-files --format json";
    Lab::new()
        .run_line(&format!("isrlab replay new-disk-clears-elr {options}"))
        .code(1)
        .out_lacks("\"untried\"");
}

#[test]
fn no_table_has_a_name_that_a_spreadsheet_would_run() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        "title = 'T'\nduration = '1s'\nopen.ended = true\nbrokers = 2\ntopic = [{ name = '-clicks', replicas = [1, 2] }]\n\
         producer = [{ name = '-app', rate = '5/s' }]\nconsumer = [{ name = '-reader' }]\n\
         fault = [{ name = '-down', kind = 'shutdown', broker = 1, at = '100ms' }]\n\
         expect = [{ that = '+1+1', holds = 'records_lost == 0' }]",
    );
    lab.run_line("isrlab replay s.toml --seeds 1 --out o")
        .code(0);

    let tables = lab
        .names("o")
        .into_iter()
        .filter(|name| name.ends_with(".csv"));
    let rows = tables.flat_map(|name| lab.rows(&format!("o/{name}")));
    let cells: Vec<_> = rows.flat_map(|row| row.into_values()).collect();
    for name in ["'-clicks", "'-app", "'-down", "'+1+1"] {
        assert!(cells.iter().any(|cell| cell == name), "{name}");
    }
    for cell in cells.iter().filter(|cell| cell.starts_with(['-', '+'])) {
        assert!(cell.parse::<f64>().is_ok(), "{cell}");
    }
}

#[test]
fn the_worst_faults_have_the_stored_form() {
    let few = "worst mine.toml --seeds 1 --set producer.app.rate=3/s --set fuzz.length.max=20s --set fuzz.kinds=";
    let pairs = "--faults 2 --profile kafka-3.9 --profile kafka-4.4 --set fuzz.targets=broker";
    let slower = "--baseline main --set broker.session.timeout.ms=18s";
    assert_stored(
        "worst.txt",
        &[
            (&format!("{few}crash,shutdown --out main"), 0),
            (&format!("{few}crash,pause {slower} --no-files"), 1),
            (&format!("{few}shutdown,disk-loss {pairs} --no-files"), 1),
        ],
    );
}
