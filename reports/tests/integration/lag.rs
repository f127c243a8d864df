//! The verdict and the tables of scenarios with mirrors and share groups.

use isrlab_reports::document::{Document, Mark};
use itertools::Itertools;

use crate::common::{assert_has, library, plan_of, run, varied};

const MIRROR: &str = "[[mirror]]\nname = 'copy'\nsource = 'jobs'\ntarget = 'west'\n";
const GROUP: &str = "[[share-group]]\nname = 'crew'\ntopic = 'jobs'\n";
/// A member that processes 5 records per second.
const SLOW: &str = "'max.poll.records' = 1\n'process.time' = '199ms'";

/// One broker for 20 s. A producer sends 10 records per second until `until`.
fn scenario(until: &str, readers: &str) -> String {
    format!(
        "title = 't'\nduration = '20s'\nbrokers = 1\n\
         [[topic]]\nname = 'jobs'\nreplicas = [1]\n[[topic]]\nname = 'west'\nreplicas = [1]\n\
         [[producer]]\nname = 'p'\ntopic = 'jobs'\npartition = 'round-robin'\n\
         arrivals = {{ kind = 'constant', first = '50ms', interval = '100ms', until = '{until}' }}\n{readers}"
    )
}

fn replay_under(text: &str, profiles: &[&str], seeds: u64) -> Document {
    run(&plan_of(text, "t", profiles, seeds)).document
}

fn replay(until: &str, readers: &str) -> Document {
    replay_under(&scenario(until, readers), &["kafka-4.4"], 1)
}

/// Returns the mark of the worst check.
pub(crate) fn mark(document: &Document) -> Mark {
    document.verdict.as_ref().unwrap().outcome.into()
}

#[track_caller]
fn assert_reads(document: &Document, status: Mark, parts: &[&str]) {
    let text = document.verbose_text();
    assert_eq!(mark(document), status, "{text}");
    assert!(
        text.lines()
            .all(|line| line.chars().count() <= 100 || line.starts_with("  isrlab ")),
        "{text}"
    );
    assert_has(&text, parts);
}

/// Returns the cells of a formula: its error, whether it is monotone, and whether it reaches 0.
fn judged(document: &Document, formula: &str) -> [String; 3] {
    let text = document.verbose_text();
    let start = format!("{formula}  ");
    let row = text
        .lines()
        .find(|line| line.starts_with(&start))
        .expect(&text);
    let cells = row
        .split("  ")
        .map(str::trim)
        .filter(|cell| !cell.is_empty());
    cells.skip(2).map(String::from).collect_array().expect(row)
}

#[test]
fn a_healthy_mirror_is_green_and_its_lags_precede_the_results() {
    let document = replay("1h", &format!("{MIRROR}'target.latency' = '100ms'"));
    assert_reads(&document, Mark::Ok, &["mirror copy jobs-0", "keeps up"]);
    let sections = document.sections.iter().map(|section| section.id);
    itertools::assert_equal(sections.take(1), ["lag"]);
    // Some records are always in flight, so the backlog is never gone.
    assert_eq!(
        judged(&document, "corrected-14112")[1..],
        ["never rose (monotone)", "not tested"]
    );
}

#[test]
fn the_scenarios_of_the_tickets_pass_with_other_seeds() {
    for name in ["kafka-14112", "kip-1226"] {
        let mut plan = library(name);
        plan.seeds.count = 3;
        assert_reads(&run(&plan).document, Mark::Ok, &["details show seed"]);
    }
}

#[test]
fn the_regular_waits_of_a_mirror_are_no_backlog() {
    for keys in [
        "target.latency = '1500ms'",
        "producer.override.linger.ms = 5000",
        "consumer.fetch.min.bytes = 1000000\nconsumer.fetch.max.wait.ms = 5000",
    ] {
        let text = scenario("1h", &format!("{MIRROR}{keys}")).replace("'20s'", "'59s'");
        assert_has(
            &replay_under(&text, &["kafka-4.4"], 1).verbose_text(),
            &["keeps up"],
        );
    }
}

#[test]
fn late_acknowledgements_are_counted() {
    // Polls of one record end at about 6 s, 12 s and 18 s.
    let keys = "max.poll.records = 1\nprocess.time = '6s'\nshare.record.lock.duration.ms = 5000";
    let text = replay("1h", &format!("{GROUP}{keys}")).verbose_text();
    assert_has(&text, &["acknowledged 3 records too late"]);
}

#[test]
fn a_lag_that_stays_is_that_of_one_partition() {
    let text = scenario("5s", MIRROR)
        .replace("replicas = [1]", "partitions = 2\n'replication.factor' = 1");
    let document = replay_under(&text, &["kafka-4.4"], 1);

    assert_eq!(judged(&document, "proposed-14112")[2], "stays at 1");
    assert_has(&document.verbose_text(), &["for the worst partition"]);
}

#[test]
fn the_table_says_which_lags_reach_zero() {
    let document = replay("5s", &format!("{MIRROR}'target.latency' = '200ms'"));
    let end = |formula| judged(&document, formula)[2].clone();
    assert_eq!(
        ["corrected-14112", "proposed-14112"].map(end),
        ["yes", "stays at 1"]
    );
    assert!(
        !document.verbose_text().contains("last-polled") && document.page().contains("last-polled")
    );
}

#[test]
fn a_silent_mirror_is_a_warning_and_its_formulas_stay_in_the_table() {
    let document = replay("1h", &format!("{MIRROR}'poll.interval' = '1h'"));
    let parts = [
        "backlog of 200",
        "mirror copy jobs-0 200 200 10.1 0 no progress since",
        "corrected-14112 end_offset - lro - 1 no value not tested not tested",
    ];
    assert_reads(&document, Mark::Warning, &parts);
}

#[test]
fn a_slow_group_falls_behind() {
    let parts = [
        "backlog of 101",
        "crew jobs-0 101 101 5 5 falls further behind",
    ];
    let document = replay("1h", &format!("{GROUP}{SLOW}"));
    assert_reads(&document, Mark::Warning, &parts);
    assert!(!document.verbose_text().contains("wrong"));
    assert_has(&document.verbose_text(), &["follows the formula kip-1226"]);
}

#[test]
fn a_stopped_mirror_reads_nothing() {
    let fault = "[[fault]]\nname = 'f'\nkind = 'mirror-restart'\nat = '5s'\nrestart.after = '3s'";
    let text = scenario("10s", &format!("{MIRROR}{fault}"));
    let report = run(&plan_of(&text, "t", &["kafka-4.4"], 1));
    assert_eq!(report.rows("summary.csv")[0]["records_read"], "100");
}

#[test]
fn the_duplicates_of_a_mirror_name_its_fault() {
    let fault = "[[fault]]\nname = 'oom'\nkind = 'mirror-crash'\nat = '5s'\nrestart.after = '3s'";
    assert_has(
        &replay("1h", &format!("{MIRROR}{fault}")).verbose_text(),
        &["after fault oom"],
    );
}

#[test]
fn a_shrinking_backlog_has_a_negative_growth() {
    // 120 records arrive in 12 s, and five are processed per second.
    let parts = ["-5 5 is catching up"];
    let document = replay("12s", &format!("{GROUP}{SLOW}"));
    assert_reads(&document, Mark::Warning, &parts);
}

#[test]
fn a_finished_job_is_green_and_shows_its_start_offset_and_lag() {
    let parts = ["crew jobs-0 0", "5 caught up at 10.1 s 49 0"];
    assert_reads(&replay("5s", &format!("{GROUP}{SLOW}")), Mark::Ok, &parts);
}

#[test]
fn a_record_that_is_never_acknowledged_is_a_warning() {
    let parts = ["backlog of 1", "no progress since", " 15 s", " 99 1 "];
    let document = replay("15s", &format!("{GROUP}'forget.every' = 100"));
    assert_reads(&document, Mark::Warning, &parts);
}

#[test]
fn an_empty_backlog_is_a_warning_if_records_were_skipped() {
    let skip = "'alter.at' = ['6s']\n'alter.to' = [50]";
    let document = replay("5s", &format!("{GROUP}{SLOW}\n{skip}"));
    assert_reads(&document, Mark::Warning, &["never completed"]);
}

#[test]
fn a_lag_that_misses_a_failed_write_is_wrong() {
    let report = run(&library("share-lag-failed-writes"));
    assert_reads(&report.document, Mark::Ok, &["reported lag was wrong"]);
    assert_eq!(
        judged(&report.document, "kip-1226")[1],
        "rose, unlike the backlog"
    );
}

#[test]
fn a_failed_task_names_the_error() {
    let parts = ["failed with INVALID_TIMESTAMP", "copy east-0 50"];
    let text = include_str!("../../../scenarios/tests/cases/timestamps/mirror-timestamps.toml");
    assert_reads(
        &replay_under(text, &["kafka-4.4"], 1),
        Mark::Inconclusive,
        &parts,
    );
}

#[test]
fn duplicated_and_skipped_records_are_warnings_unless_expected() {
    for (text, part) in [
        (
            include_str!("../../../scenarios/tests/cases/lag/mirror-crash.toml"),
            "! mirroring copied 300 records twice",
        ),
        (
            include_str!("../../../scenarios/tests/cases/lag/delete-ignored-mirror.toml"),
            "! mirroring skipped 100 records",
        ),
    ] {
        // The expectations cover the harm.
        let covered = replay_under(text, &["kafka-4.4"], 1).verbose_text();
        assert!(!covered.contains(part), "{covered}");

        let (text, _) = text.split_once("[[expect]]").unwrap();
        let document = replay_under(text, &["kafka-4.4"], 1);
        assert_reads(&document, Mark::Warning, &[part]);
        assert!(!document.text().contains("producers wrote"));
    }
}

#[test]
fn trouble_in_the_cluster_is_a_warning_beside_the_backlog() {
    let fault = "[[fault]]\nname = 'gc'\nkind = 'pause'\nbroker = 1\nat = '5s'\nfor = '3s'";
    let parts = ["! a partition had an outage of 2.9", "share group crew"];
    assert_reads(
        &replay("1h", &format!("{GROUP}{fault}")),
        Mark::Warning,
        &parts,
    );
}

#[test]
fn the_last_sample_is_at_the_end_of_the_run() {
    let slow = format!("{GROUP}{SLOW}");
    for (every, reader, status, processed) in [
        ("12s", MIRROR, Mark::Ok, "200"),
        ("1m", GROUP, Mark::Ok, "200"),
        ("1m", &slow, Mark::Warning, "99"),
        ("9s", &slow, Mark::Warning, "99"),
    ] {
        let text = format!("'sample.every' = '{every}'\n{}", scenario("1h", reader));
        let report = run(&plan_of(&text, "t", &["kafka-4.4"], 1));
        assert_reads(&report.document, status, &[]);
        assert_eq!(
            report.rows("lag.csv").pop().unwrap()["processed_records"],
            processed
        );
    }
}

#[test]
fn partitions_with_records_and_without_a_reader_are_named() {
    let text = scenario("1h", &format!("{MIRROR}source.partition = 0")).replacen(
        "replicas = [1]",
        "replicas = [1]\npartitions = 3",
        1,
    );
    let parts = [
        "! 133 records had no mirror",
        "omit 133 records in jobs-1, jobs-2",
    ];
    assert_reads(
        &replay_under(&text, &["kafka-4.4"], 1),
        Mark::Warning,
        &parts,
    );
    let text = text.replace("'round-robin'", "0");
    assert_reads(&replay_under(&text, &["kafka-4.4"], 1), Mark::Ok, &[]);
}

#[test]
fn records_before_the_first_offset_of_a_new_group_are_not_a_warning() {
    let document = replay("1h", &format!("{GROUP}start = '10s'"));
    assert_reads(&document, Mark::Ok, &["keeps up"]);
}

#[test]
fn a_group_that_had_a_large_backlog_has_caught_up() {
    let group = format!("{GROUP}start = '10s'\n'share.auto.offset.reset' = 'earliest'");
    let parts = ["peak group backlog 100", "caught up at"];
    assert_reads(&replay("1h", &group), Mark::Ok, &parts);
}

#[test]
fn the_error_of_the_released_lag_includes_stale_readings() {
    let document = replay("1h", &format!("{MIRROR}'offset.flush.interval.ms' = 10000"));
    let [error, ..] = judged(&document, "flushed");
    assert!(error.split_once('+').unwrap().1.parse::<u32>().unwrap() > 90);
    assert_reads(&document, Mark::Ok, &[]);
}

fn with_clock(offset: &str) -> String {
    scenario("1h", &format!("'clock.offset' = '{offset}'"))
}

#[test]
fn stored_timestamps_far_from_the_true_time_are_a_warning() {
    for (offset, status, part) in [
        ("1h", Mark::Ok, "1 h ahead"),
        ("2h", Mark::Warning, "ahead by 2 h"),
        ("-30000d", Mark::Warning, "years behind"),
    ] {
        let document = replay_under(&with_clock(offset), &["kafka-3.6"], 1);
        assert_reads(&document, status, &[part]);
    }
}

fn sweep(text: &str, vary: &str) -> Document {
    run(&varied(plan_of(text, "t", &["kafka-4.4"], 1), &[vary])).document
}

#[test]
fn a_sweep_leads_with_backlog_and_throughput() {
    let document = sweep(
        &scenario("1h", MIRROR),
        "mirror.copy.target.latency=10ms,100ms",
    );
    let parts = ["peak mirror mirrored mirror.copy.target.latency backlog per s"];
    assert_reads(&document, Mark::Ok, &parts);
    let text = document.verbose_text();
    let (table, _) = text.split_once("All checks").unwrap();
    assert!(
        !table.contains("ISR") && !text.contains("proposed-14112"),
        "{text}"
    );
}

#[test]
fn a_sweep_is_not_green_if_a_reader_or_a_timestamp_has_a_problem() {
    let skips = format!("{GROUP}{SLOW}\n'alter.at' = ['6s']\n'alter.to' = [50]");
    let far = format!("'clock.offset' = '-2h'\n{MIRROR}");
    for (text, vary, part) in [
        (
            scenario("1h", &far),
            "topic.west.message.timestamp.before.max.ms=5s,1d",
            "mirror failed",
        ),
        (
            scenario("1h", MIRROR),
            "mirror.copy.poll.interval=100ms,1h",
            "mirroring ended",
        ),
        (
            scenario("1h", &format!("{MIRROR}source.partition = 0")),
            "topic.jobs.partitions=1,3",
            "had no mirror",
        ),
        (
            scenario("1h", &format!("{GROUP}{SLOW}")),
            "share-group.crew.process.time=10ms,3s",
            "share groups ended",
        ),
        (
            scenario("5s", &skips),
            "share-group.crew.process.time=10ms,190ms",
            "never completed",
        ),
        (
            scenario("1h", ""),
            "producer.p.clock.offset=1s,2h",
            "records failed",
        ),
        (
            with_clock("1s"),
            "producer.p.clock.offset=1s,-2h",
            "timestamp was behind",
        ),
    ] {
        assert_reads(
            &sweep(&text, vary),
            Mark::Warning,
            &[part, "in 1 combination"],
        );
    }
}

#[test]
fn the_worst_of_many_readers_leads_under_several_profiles_and_seeds() {
    let healthy = (0..21)
        .map(|index| GROUP.replace("crew", &format!("g{index}")) + "'fetch.interval' = '500ms'\n");
    let text = scenario(
        "1h",
        &format!("{}{GROUP}{SLOW}", healthy.collect::<String>()),
    );
    let text = format!("sample.every = '1s'\n{text}");
    let document = replay_under(&text, &["kafka-4.3", "kafka-4.4"], 2);
    let parts = ["crew jobs-0 101", "falls further behind", "20 of 22 rows"];
    assert_reads(&document, Mark::Warning, &parts);
}

#[test]
fn lag_csv_has_the_start_offset() {
    let text = scenario("5s", &format!("{GROUP}{SLOW}"));
    let rows = run(&plan_of(&text, "t", &["kafka-4.4"], 1)).rows("lag.csv");
    let last = |name: &str| &rows[rows.len() - 1][name];
    assert_eq!(
        ["start_offset", "processed_records", "error_records"].map(last),
        ["49", "50", "0"]
    );
}

/// `jobs` has four partitions, and the producer stops at `until`.
fn four_partitions(until: &str, readers: &str) -> String {
    let text = format!("sample.every = '250ms'\n{}", scenario(until, readers));
    text.replacen("replicas = [1]", "replicas = [1]\npartitions = 4", 1)
}

#[test]
fn a_total_does_not_hide_one_stuck_partition() {
    let cut = "[[fault]]\nname = 'cut'\nkind = 'partition'\nfrom = 'copy.consumer-2'\nat = '16s'\nfor = '1h'";
    let text = four_partitions("1h", &format!("{MIRROR}tasks.max = 4\n{cut}"));
    let report = run(&plan_of(&text, "t", &["kafka-4.4"], 1));
    assert_reads(
        &report.document,
        Mark::Warning,
        &[
            "copy total 10 11",
            "copy jobs-2 10 10",
            "no progress since 16",
        ],
    );
    let rows = report.rows("lag.csv");
    let last = rows[rows.len() - 5..].iter();
    let last = last.map(|row| {
        ["partition", "is_total", "backlog_records"]
            .map(|column| &row[column][..])
            .join(" ")
    });
    assert_eq!(
        last.collect_vec(),
        [
            "0 false 0",
            "1 false 0",
            "2 false 10",
            "3 false 0",
            " true 10"
        ]
    );
}

#[test]
fn a_crash_raises_the_lag_although_nothing_is_produced() {
    // Each partition gets 25 records. The flush at 8 s covers 20 of them.
    let text = four_partitions("10s", &format!("{MIRROR}offset.flush.interval.ms = '8s'\n"));
    let text = format!("timer.phases = 'fixed'\n{text}");
    let document = replay_under(&text, &["kafka-4.4"], 1);
    assert_reads(&document, Mark::Ok, &[]);
    assert_eq!(
        judged(&document, "corrected-14112")[1],
        "never rose (monotone)"
    );
    let text = text + "[[fault]]\nname = 'kill'\nkind = 'mirror-crash'\nat = '12s'";
    let document = replay_under(&text, &["kafka-4.4"], 1);
    assert_reads(&document, Mark::Warning, &["copied 20 records twice"]);
    assert_eq!(
        judged(&document, "corrected-14112")[1],
        "rose, as did the backlog"
    );
    assert_eq!(judged(&document, "flushed")[1], "never rose (monotone)");
}

#[test]
fn a_mirror_starts_at_the_end_only_from_kafka_3_7() {
    let text = four_partitions(
        "1s",
        &format!("{MIRROR}consumer.auto.offset.reset = 'latest'"),
    );
    let text = text.replace("partitions = 4", "partitions = 4\nsize = 4000");
    assert_reads(&replay_under(&text, &["kafka-3.6"], 1), Mark::Ok, &[]);
    assert_reads(
        &replay_under(&text, &["kafka-3.7"], 1),
        Mark::Warning,
        &["skipped 40 records"],
    );
}
