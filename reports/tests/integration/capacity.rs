//! The verdict, the tables and the figures of scenarios with limits.

use isrlab_reports::document::Mark;
use isrlab_runner::{ExitCode, Plan, Statistic};
use isrlab_scenarios::Scenario;

use crate::common::{WrittenReport, assert_has, run, varied};

/// At 5 s, broker 3 is added to the idle topic `cold`. It has 100 MB, and the cards carry 5 MB/s.
const MOVE: &str = r#"
title = "a move"
duration = "60s"
brokers = 3
compare = "kafka-4.4"

[machine]
network.bandwidth = "5MB/s"

[[topic]]
name = "live"
replicas = [[1, 2, 3], [2, 3, 1]]

[[topic]]
name = "cold"
replicas = [[1, 2], [1, 2], [1, 2], [1, 2], [1, 2], [1, 2], [1, 2], [1, 2], [1, 2], [1, 2]]
size = "100MB"

[[producer]]
name = "app"
topic = "live"
rate = "20/s"
record.bytes = 10000
"#;

pub(crate) fn plan(changes: &[(&str, &str)]) -> Plan {
    let moves = (0..10).map(|partition| {
        format!(
            "[[fault]]\nname = 'move-{partition}'\nkind = 'reassignment'\nat = '5s'\ntopic = 'cold'\n\
             partition = {partition}\nreplicas = [1, 2, 3]\n"
        )
    });
    let scenario = Scenario::parse(&(MOVE.to_owned() + &moves.collect::<String>()), "t").unwrap();
    Plan::replay(scenario.with_overrides(changes).unwrap(), "t")
}

fn replay(changes: &[(&str, &str)]) -> WrittenReport {
    run(&plan(changes))
}

fn metric(report: &WrittenReport, name: &str) -> Option<f64> {
    report.results.cells[0]
        .metric(name.parse::<Statistic>().unwrap())
        .mean()
}

#[test]
fn a_move_that_fills_a_card_names_it_and_the_other_topic() {
    let report = replay(&[]);
    let document = &report.document;
    assert_eq!(crate::lag::mark(document), Mark::Warning);
    let parts = [
        "network of broker 1 was at its limit",
        "network full 2",
        "time to resync 2",
        "writes to live waited",
    ];
    assert_has(&document.verbose_text(), &parts);
    assert_eq!(metric(&report, "isr_shrinks"), Some(0.0));
    // 100 MB cannot cross a card of 5 MB/s in less than 20 s.
    assert!((20_000.0..30_000.0).contains(&metric(&report, "recovery_ms").unwrap()));
    assert_has(
        &report.read("utilisation.csv"),
        &[",the inbound network of broker 3,5000000,5000000,1 "],
    );
    assert_has(
        &report.read("overview.svg"),
        &["the 4 fullest of 6 resources", "broker 3 in"],
    );
}

#[test]
fn an_unfinished_recovery_has_no_time() {
    let report = replay(&[("topic.cold.size", "400MB")]);
    assert_eq!(metric(&report, "recovery_ms"), None);
    assert_has(&report.document.verbose_text(), &["MB to copy"]);
}

fn replay_text(text: &str) -> WrittenReport {
    let plan = Plan::replay(Scenario::parse(text, "t").unwrap(), "t");
    run(&plan)
}

/// Broker 3 loses its disk while the topic takes 1 MB/s.
fn rebuild(limit: &str) -> WrittenReport {
    replay_text(&format!(
        "title = 't'\nduration = '150s'\nbrokers = 3\ncompare = 'kafka-4.4'\n{limit}\n\
         [[topic]]\nname = 't'\nreplicas = [1, 2, 3]\nsize = '50MB'\n\
         [[producer]]\nname = 'p'\nrate = '10/s'\nrecord.bytes = 100000\n\
         [[fault]]\nname = 'd'\nkind = 'disk-loss'\nat = '1s'\nbroker = 3\nrestart.after = '15s'\n"
    ))
}

#[test]
fn a_limit_below_the_load_is_named_and_violates_nothing() {
    for (limit, name) in [
        (
            "[settings]\nfollower.replication.throttled.rate = '300kB/s'",
            "the follower throttle of broker 3",
        ),
        (
            "[[broker]]\nid = 3\ndisk.throughput = '500kB/s'",
            "the disk of broker 3",
        ),
        // No response arrives within `request.timeout.ms`.
        (
            "[[broker]]\nid = 3\nnetwork.inbound = '10kB/s'",
            "the inbound network of broker 3",
        ),
    ] {
        let report = rebuild(limit);
        assert_eq!(report.exit_code(), ExitCode::Held, "{limit}");
        assert!(
            metric(&report, "catch_up_bytes_last") > Some(100e6),
            "{limit}"
        );
        assert_has(
            &report.document.verbose_text(),
            &[name, "MB to copy", "recovers ("],
        );
    }
}

#[test]
fn a_late_time_is_given_in_hours() {
    let report = replay_text(
        "title = 't'\nduration = '62m'\nbrokers = 2\ncompare = 'kafka-4.4'\n\
         topic = [{ name = 't', replicas = [1] }]\nproducer = [{ name = 'p', rate = '1/s' }]\n\
         fault = [{ name = 'f', kind = 'reassignment', at = '61m', add = 2 }]",
    );
    assert_has(&report.document.verbose_text(), &["finished at 1 h 1 min"]);
}

#[test]
fn a_full_socket_buffer_names_its_setting() {
    let text = rebuild("[link.follower]\nlatency = '10ms'")
        .document
        .verbose_text();
    assert_has(
        &text,
        &[
            "the socket buffer from broker 1",
            "replica.socket.receive.buffer.bytes",
        ],
    );
}

#[test]
fn only_machines_without_limits_get_a_warning() {
    let text = |machine: &str| {
        let report = replay_text(&format!(
            "title = 't'\nduration = '180s'\nbrokers = 3\ncompare = 'kafka-3.7'\n{machine}\n\
             [[topic]]\nname = 't'\npartitions = 6\nreplication.factor = 3\n\
             [[producer]]\nname = 'p'\nrate = '100/s'\nrecord.bytes = 500000\n\
             [[fault]]\nname = 'd'\nkind = 'disk-loss'\nat = '120s'\nbroker = 1\nrestart.after = '20s'\n"
        ));
        assert!(metric(&report, "catch_up_bytes_max").unwrap() > 6e9);
        report.document.verbose_text()
    };
    assert_has(&text(""), &["have no limits here", "network.bandwidth"]);
    assert!(!text("[machine]\nnetwork.bandwidth = '10Gbit/s'").contains("[machine]"));
}

#[test]
fn a_sweep_over_a_throttle_shows_recovery_against_latency() {
    let vary = [
        "follower.replication.throttled.rate=1MB,3MB,10MB",
        "num.replica.fetchers=1,2",
    ];
    let report = run(&varied(plan(&[]), &vary));
    assert_has(
        &report.document.verbose_text(),
        &[
            "(recovery_ms",
            "Some runs have no value",
            "(unavailable_ms_max",
            "(catch_up_bytes_last",
            "1 MB/s 58.4 MB 37.6 MB 3 MB/s 0 B 0 B",
        ],
    );
    assert_has(&report.read("heat-map-recovery_ms.svg"), &["no value"]);
    assert_has(
        &report.read("lines-recovery_ms.svg"),
        &["num.replica.fetchers", "until all replicas were in sync"],
    );
}

/// Three brokers with slow disks store 20 MB. `rest` has further top-level keys.
fn small(rest: &str) -> String {
    format!(
        "title = 't'\nduration = '30s'\nbrokers = 3\ncompare = 'kafka-4.4'\n\
         machine = {{ disk.throughput = '2MB/s', page.cache = '1MB' }}\n\
         topic = [{{ name = 't', replicas = [1, 2], size = '20MB' }}]\n{rest}"
    )
}

#[test]
fn an_overload_is_named_with_both_rates() {
    let text = |rate: &str| {
        let producer =
            format!("producer = [{{ name = 'p', rate = '{rate}', record.bytes = 100000 }}]");
        replay_text(&small(&producer)).document.verbose_text()
    };
    let parts = [
        "cannot keep up",
        "about 4",
        "MB/s appended",
        "the disk of broker",
    ];
    assert_has(&text("4MB/s"), &parts);
    // A disk is saturated. Only the producer's buffer is full.
    let words = text("4MB/s")
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        !words
            .replace("buffer.memory was full", "")
            .contains("was full"),
        "{words}"
    );
    assert!(!text("500kB/s").contains("keep up"));
}

#[test]
fn the_result_says_whether_a_backfill_caught_up() {
    let text = |start: &str| {
        let consumer = format!(
            "consumer = [{{ name = 'c', start = '{start}', auto.offset.reset = 'earliest' }}]"
        );
        replay_text(&small(&consumer)).document.verbose_text()
    };
    assert_has(&text("1s"), &["consumers caught up after 1"]);
    assert_has(&text("25s"), &["! a consumer was behind for"]);
}

#[test]
fn a_finished_move_is_no_problem_in_a_sweep_and_has_a_figure() {
    let scenario = small(
        "producer = [{ name = 'p', rate = '1/s' }]\n\
         fault = [{ name = 'f', kind = 'reassignment', at = '5s', remove = 2, add = 3 }]",
    );
    let plan = Plan::replay(Scenario::parse(&scenario, "t").unwrap(), "t");
    let report = run(&varied(plan, &["topic.t.size=4MB,8MB"]));
    for cell in &report.results.cells {
        assert_eq!(
            ["isr_shrinks", "isr_stayed_out"]
                .map(|name| cell.metric(name.parse::<Statistic>().unwrap()).max()),
            [Some(1.0), Some(0.0)]
        );
    }
    assert_has(&report.read("lines-recovery_ms.svg"), &["<svg"]);
}

#[test]
fn rare_samples_of_partitions_leave_the_utilisation_detailed() {
    let table = replay(&[("sample.every", "20s")]).read("utilisation.csv");
    assert_eq!(table.matches("the inbound network of broker 3").count(), 61);
}

#[test]
fn the_result_counts_skipped_partitions() {
    let scenario =
        small("fault = [{ name = 'f', kind = 'reassignment', at = '5s', remove = 1, add = 3 }]");
    let report = replay_text(&scenario.replace("[1, 2]", "[[1, 2], [1, 3], [2, 3]]"));
    assert_has(
        &report.document.verbose_text(),
        &["it skipped 1 partition with"],
    );
}

#[test]
fn the_result_says_that_a_removal_lowers_the_replication_factor() {
    let faults = "fault = [{ name = 'f', kind = 'reassignment', at = '5s', remove = 2 }, \
        { name = 'g', kind = 'reassignment', at = '7s', remove = 1, add = 3 }]";
    let text = replay_text(&small(faults)).document.verbose_text();

    assert_has(
        &text,
        &[
            "\"f\" lowers the replication factor of 1 partition",
            "\"g\" took",
        ],
    );
    assert!(!text.contains("\"g\" lowers"), "{text}");
}

#[test]
fn a_reassignment_that_never_happens_does_not_raise_the_replication_factor() {
    let faults = "fault = [{ name = 'g', kind = 'reassignment', at = '7s', remove = 2, add = 3 }, \
        { name = 'f', kind = 'reassignment', at = '5s', after = 'truncation', replicas = [1, 2, 3] }]";
    let text = replay_text(&small(faults)).document.verbose_text();

    assert_has(&text, &["\"g\" took"]);
    assert!(!text.contains("lowers the replication factor"), "{text}");
}

/// Broker 3 is 20 ms away from the other brokers and from a producer of 9 MB/s.
fn far_rack(settings: &str, producer: &str) -> WrittenReport {
    replay_text(&format!(
        "title = 't'\nduration = '20s'\nbrokers = 3\ncompare = 'kafka-3.9'\nracks = ['a', 'b', 'c']\n\
         link.a = {{ racks = ['a', 'c'], latency = '20ms' }}\nlink.b = {{ racks = ['b', 'c'], latency = '20ms' }}\n\
         topic = [{{ name = 't', partitions = 12, replication.factor = 3 }}]\n[settings]\n{settings}\n\
         [[producer]]\nname = 'p'\nrate = '9MB/s'\nrecord.bytes = 5000\npartition = 'round-robin'\n\
         client.rack = 'a'\nlinger.ms = 20\nbatch.size = 262144\n{producer}"
    ))
}

#[test]
fn the_buffers_of_followers_and_of_producers_are_both_named() {
    let report = far_rack("replica.socket.receive.buffer.bytes = -1", "");
    let parts = [
        " socket.send.buffer.bytes",
        " socket.receive.buffer.bytes",
        "net.core.rmem_max",
    ];
    assert_has(&report.document.verbose_text(), &parts);
}

#[test]
fn a_socket_buffer_explains_only_the_waits_of_its_leader() {
    let report = far_rack(
        "replica.socket.receive.buffer.bytes = -1\nsocket.send.buffer.bytes = -1",
        "client.library = 'librdkafka'\nsend.buffer.bytes = 50000",
    );
    let rows = report.rows("waits.csv");
    let full = rows
        .iter()
        .filter(|row| row["description"].contains("from client p to broker 3"));
    // Broker 3 leads every third partition.
    let remainders = full.map(|row| row["partition"].parse::<u32>().unwrap() % 3);
    assert_eq!(
        remainders.collect::<std::collections::BTreeSet<_>>(),
        [2].into()
    );
    assert_has(&report.document.verbose_text(), &["librdkafka's"]);
}

#[test]
fn the_waits_of_pending_records_are_marked_as_lower_bounds() {
    let report = replay_text(
        "title = 't'\nduration = '20s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]\n\
         producer = [{ name = 'p', arrivals = { rate = '10/s', first = '0s' }, delivery.timeout.ms = 2147483647 }]\n\
         fault = [{ name = 'f', kind = 'crash', broker = 1, at = '10s' }]",
    );
    assert_has(&report.read("overview.svg"), &["lower bound"]);
    let rows = report.rows("overview.csv");
    let pending = rows
        .iter()
        .map(|row| row["records_pending"].parse::<f64>().unwrap());
    assert_eq!(Some(pending.sum()), metric(&report, "records_pending"));
}
