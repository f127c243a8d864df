//! Logs of real brokers: every form that a line had, and the causes of what happened to recorded clusters.

use std::io::Read;
use std::path::PathBuf;

use flate2::read::GzDecoder;
use isrlab_kafka::logs::Logs;
use isrlab_reports::document;
use isrlab_runner::ExitCode;

fn read(text: &str) -> Logs {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.log");
    std::fs::write(&file, text).unwrap();
    Logs::read(&[file], Default::default()).unwrap()
}

fn causes(logs: &Logs) -> Vec<String> {
    let broker = |id: Option<i32>| id.map_or(String::new(), |id| id.to_string());
    logs.findings
        .iter()
        .map(|finding| format!("{}:{}", finding.cause.name(), broker(finding.broker)))
        .collect()
}

/// `topic-0: -3 +3`: replicas that left and joined.
fn changes(logs: &Logs) -> String {
    let mut words: Vec<String> = Vec::new();
    for change in &logs.history.changes {
        let name = format!("{}:", logs.history.partitions[change.partition]);
        if !words.contains(&name) {
            words.push(name);
        }
        words.push(format!(
            "{}{}",
            if change.joined { "+" } else { "-" },
            change.replica
        ));
    }
    words.join(" ")
}

#[test]
fn every_form_of_a_line_is_read() {
    let lines = include_str!("../logs/lines.log");
    let expected = [
        "topic-24: -0 -2",
        "topic-24: -2 +2",
        "topic-24: -2 +2",
        "refused",
        "topic-2: -2",
        "topic-2: -2 +2",
        "topic-3: -3",
        "refused",
        "topic-43: -4 +4",
        "topic-43: -1 -4",
        "topic-0: -2",
        "",
        "refused",
        "",
        "",
        "",
        "topic-0: -3",
        "refused",
        "refused",
        "",
        "lost-records:2",
        "lost-records:2",
        "",
        "",
        "session-timed-out:3",
        "",
    ];
    assert_eq!(lines.lines().count(), expected.len());
    for (line, expected) in lines.lines().zip(expected) {
        let logs = read(line);
        assert_eq!(logs.entries.unreadable, 0, "{line}");
        let found = match changes(&logs) {
            none if none.is_empty() && !logs.history.refusals.is_empty() => "refused".to_owned(),
            none if none.is_empty() => causes(&logs).join(" "),
            changes => changes,
        };
        assert_eq!(found, expected, "{line}");
    }
}

/// Each part begins with the run, and with what was done to its brokers.
#[test]
fn recorded_clusters_have_the_causes_that_were_injected() {
    let mut text = String::new();
    GzDecoder::new(&include_bytes!("../logs/recorded.log.gz")[..])
        .read_to_string(&mut text)
        .unwrap();
    let mut runs = 0;
    for run in text.split("# ").skip(1) {
        let (head, lines) = run.split_once('\n').unwrap();
        let (name, expected) = head
            .split_once(": ")
            .unwrap_or((head.trim_end_matches(':'), ""));
        let logs = read(lines);
        assert_eq!(causes(&logs).join(" "), expected, "{name}");
        assert_eq!(logs.entries.unreadable, 0, "{name}");
        runs += 1;
    }
    assert_eq!(runs, 43);
}

/// Returns the causes, and the text of the report in one line.
fn report(logs: &Logs) -> (String, String) {
    let text = document::logs(logs, None, &[]).0.text();
    (
        causes(logs).join(" "),
        Vec::from_iter(text.split_whitespace()).join(" "),
    )
}

fn read_case(name: &str) -> Logs {
    Logs::read(
        &[PathBuf::from(format!("tests/logs/cases/{name}.log"))],
        Default::default(),
    )
    .unwrap()
}

#[test]
fn each_kind_of_failure_is_named() {
    let cases = [
        (
            "offline-after-shutdown",
            "offline-partitions: shutdown:2",
            "First cause: Broker 2 was shut down",
        ),
        (
            "offline-election-fails",
            "offline-partitions:",
            "! orders-0 and orders-1 had no leader",
        ),
        (
            "unclean-kraft",
            "session-timed-out:1 unclean-election:2",
            "Broker 2 became leader of orders-0 from outside",
        ),
        (
            "unclean-zookeeper",
            "unclean-election:2",
            "Committed records may be lost",
        ),
        (
            "log-dir-broker-only",
            "disk-full:2",
            "! Broker 2 had a full disk",
        ),
        (
            "log-dir-with-controller",
            "disk-full:2",
            "! Broker 2 had a full disk",
        ),
        (
            "topic-name-dlt-election",
            "unknown:2",
            "from the ISR of orders.DLT-0",
        ),
        (
            "failure-dropped-second-timeout",
            "session-timed-out:2",
            "timed out 2 times",
        ),
        (
            "zookeeper-controller-kafka-3.6",
            "session-timed-out:2",
            "removed it from the ISR of orders-0",
        ),
        (
            "zookeeper-controller-replica-removed",
            "unknown:3",
            "removed broker 3 from the ISR of orders-0",
        ),
        (
            "created-again-other-brokers",
            "topic-created-again:",
            "✓ No replica left an ISR",
        ),
        (
            "min-isr-writes-refused",
            "writes-refused:",
            "only broker 3 was in the ISR, and min.insync.replicas is 2",
        ),
        (
            "fetcher-leader-unreachable",
            "leader-unreachable:1",
            "! Broker 1 could not reach its leader, broker 2",
        ),
        (
            "fetcher-partition-failed",
            "fetch-failed:3",
            "! Broker 3 stopped fetching orders-0 after an error and left",
        ),
        (
            "restart-no-clean-shutdown",
            "crash:2",
            "! Broker 2 was restarted without a clean shutdown",
        ),
        (
            "time-log4j2-json",
            "follower-or-network:3",
            "(back after 30 s). 2025-03-04 10:00:00.000",
        ),
        (
            "time-slashes",
            "follower-or-network:3",
            "(back after 30.02 s). 2025-03-04 10:00:00.000",
        ),
    ];
    for (name, expected, sentence) in cases {
        let logs = read_case(name);
        let (causes, text) = report(&logs);
        assert_eq!(causes, expected, "{name}: {text}");
        assert!(
            text.contains(sentence) && !text.contains("Nothing to do"),
            "{name}: {text}"
        );
        let entries = &logs.entries;
        assert_eq!(
            (
                entries.unreadable,
                entries.without_time,
                logs.unknown_warnings().count()
            ),
            (0, 0, 0),
            "{name}"
        );
    }
}

#[test]
fn a_reassignment_that_loses_records_is_not_a_slow_broker() {
    let names = ["controller", "broker-1", "broker-2", "broker-3", "broker-4"];
    let files =
        names.map(|name| PathBuf::from(format!("tests/logs/removed-replica/{name}.log.gz")));
    let logs = Logs::read(&files, Default::default()).unwrap();
    let (causes, text) = report(&logs);
    let expected = "reassignment: crash:4 leader-lacks-records:1 lost-records:2 lost-records:3 shutdown:2 shutdown:3";
    assert_eq!(causes, expected, "{text}");
    assert!(
        text.contains("Kafka 4.4.0 with KRaft") && !text.contains("Nothing to do"),
        "{text}"
    );
    assert_eq!(logs.unknown_warnings().count(), 0, "{text}");
}

const LEADS: &str = "[2025-03-04 09:00:00,000] INFO [Broker id=1] Leader t-0 starts at leader epoch 0 from offset 0 with \
                     high watermark 0 ISR [1,2] addingReplicas [] removingReplicas [].\n";

#[test]
fn a_good_result_needs_all_warnings_to_be_known() {
    let code = |line: &str| {
        let (found, code) = document::logs(
            &read(&format!("{LEADS}[2025-03-04 09:00:01,000] {line}")),
            None,
            &[],
        );
        assert_eq!(
            found.text().contains("server.log:2"),
            code == ExitCode::Inconclusive,
            "{line}"
        );
        code
    };
    assert_eq!(
        code("WARN [ReplicaManager broker=1] Something new"),
        ExitCode::Inconclusive
    );
    assert_eq!(code("INFO Expanding ISR soon"), ExitCode::Inconclusive);
    assert_eq!(
        code("INFO [ReplicaManager broker=1] An UNKNOWN_SERVER_ERROR"),
        ExitCode::Held
    );
    assert_eq!(
        code("WARN [GroupCoordinator 1]: Something new"),
        ExitCode::Held
    );
    assert_eq!(
        code("WARN [ReplicaFetcher replicaId=1, leaderId=2] Partition t-0 marked as failed"),
        ExitCode::Held
    );
    // No line shows that this partition got a new leader.
    assert_eq!(
        code("WARN [ReplicaFetcher replicaId=1, leaderId=2] Partition t-1 marked as failed"),
        ExitCode::Inconclusive
    );
}

#[test]
fn repeated_errors_are_counted_and_not_stored() {
    let line = |second: u32| {
        format!(
            "[2025-03-04 10:{:02}:{:02},000] WARN [ReplicaFetcher replicaId=1, leaderId=2] Error in response for fetch request\n",
            second / 60,
            second % 60
        )
    };
    let logs = read(&(0..600).chain(3_000..3_100).map(line).collect::<String>());
    assert_eq!(
        Vec::from_iter(logs.entries.all.iter().map(|entry| entry.count)),
        [600, 100]
    );
    assert_eq!(logs.findings[0].times.len(), 2);
}

#[test]
fn the_only_replica_takes_its_partition_offline() {
    let log = "[2025-03-04 09:00:00,000] INFO [QuorumController id=9] Replayed PartitionRecord for new partition t-0 with topic ID \
               a and PartitionRegistration(replicas=[2], isr=[2])\n\
               [2025-03-04 10:00:00,000] INFO [QuorumController id=9] Unfenced broker 2 has requested and been granted an immediate shutdown.\n\
               [2025-03-04 10:00:30,000] INFO [QuorumController id=9] The request from broker 2 to unfence has been granted\n";
    let (_, text) = report(&read(log));
    assert!(
        text.contains("! t-0 had no leader") && text.contains("back after 30 s"),
        "{text}"
    );
    assert_eq!(causes(&read(&log.replace("[2]", "[2, 3]"))), ["shutdown:2"]);
}

#[test]
fn a_kraft_partition_is_offline_only_while_all_its_replicas_are_down() {
    // Returns the start and the length. The lines are 10 s apart.
    let outages = |messages: &[&str]| {
        let created = "Replayed PartitionRecord for new partition t-0 with topic ID x and PartitionRegistration(replicas=[1, 2], isr=[1, 2])";
        let lines = (0..)
            .step_by(10)
            .zip([&created].into_iter().chain(messages));
        let logs = read(&String::from_iter(lines.map(|(second, message)| {
            format!("[2025-03-04 10:00:{second:02},000] INFO {message}\n")
        })));
        let mut findings = logs.findings.iter();
        let offline = findings.find(|finding| finding.cause.name() == "offline-partitions");
        let (from, until) = offline?.times[0];
        Some((from - logs.span().0, until.map(|until| until - from)))
    };
    let fenced = |id| format!("Fencing broker {id} because its session has timed out.");
    let returned = |id| format!("The request from broker {id} to unfence has been granted");
    // Broker 2 failed first and is not in the ISR, so its return does not help.
    assert_eq!(
        outages(&[&fenced(2), &fenced(1), &returned(2), &returned(1)]),
        Some((20_000, Some(20_000)))
    );
    assert_eq!(outages(&[&fenced(2), &returned(2), &fenced(1)]), None);
    // A rolling restart without the log of the active controller.
    let stops = |id| format!("[BrokerLifecycleManager id={id}] Beginning controlled shutdown.");
    let starts = "[KafkaRaftServer nodeId=2] Kafka Server started";
    assert_eq!(outages(&[&stops(2), starts, &stops(1)]), None);
}

#[test]
fn a_sample_has_only_the_longest_incidents() {
    let incident = |hour: u32| {
        let line = "INFO [Partition t-0 broker=1]";
        format!(
            "[2025-03-04 {hour}:00:00,000] {line} Shrinking ISR from 1,2 to 1\n\
             [2025-03-04 {hour}:00:{hour},000] {line} Expanding ISR from 1 to 1,2\n"
        )
    };
    let logs = read(&(10..20).map(incident).collect::<String>());
    let (scenario, note) = logs.sample_scenario(&logs.release.profile(), None).unwrap();
    assert!(note.unwrap().contains("(3 of 10 failures)"));
    assert_eq!(scenario.matches("[[fault]]").count(), 3);
    assert!(
        scenario.contains("2025-03-04 16:59") && !scenario.contains("2025-03-04 15:59"),
        "{scenario}"
    );
}

/// The work of `--what-if` is proportional to the simulated time and the number of partitions.
#[test]
fn the_sample_of_a_day_has_a_bounded_size() {
    // Short incidents, one endless chain of them, and one that lasts all day.
    for (interval, length, topics) in [(600, 20, 50), (50, 20, 1), (86_400, 80_000, 1)] {
        let mut lines = Vec::new();
        for start in (60..86_000).step_by(interval) {
            for topic in 0..topics {
                let change = |text| format!("INFO [Partition t{topic}-0 broker=1] {text}");
                lines.push((start, change("Shrinking ISR from 1,2,3 to 1,2")));
                lines.push((start + length, change("Expanding ISR from 1,2 to 1,2,3")));
            }
        }
        let logs = read(&dated(&lines));
        let (text, note) = logs.sample_scenario(&logs.release.profile(), None).unwrap();
        let scenario = isrlab_scenarios::Scenario::parse(&text, "day.toml").unwrap();
        let file = scenario.file();
        let partitions: usize = file.topics.iter().map(|topic| topic.replicas.len()).sum();
        let limit = isrlab_scenarios::file::Duration::from_millis(360_000);
        assert!(file.duration <= limit && partitions <= 4, "{text}");
        assert_eq!(note.unwrap().contains("after 3 minutes"), interval != 600);
    }
}

/// Puts a time before each line. The numbers are seconds since midnight.
fn dated(lines: &[(u32, impl AsRef<str>)]) -> String {
    let mut text = String::new();
    for (at, line) in lines {
        let (hour, minute, second) = (at / 3_600, at / 60 % 60, at % 60);
        text += &format!(
            "[2025-03-04 {hour:02}:{minute:02}:{second:02},000] {}\n",
            line.as_ref()
        );
    }
    text
}

#[track_caller]
fn assert_report(log: &str, expected: &str, sentence: &str) {
    let (causes, text) = report(&read(log));
    assert_eq!(causes, expected, "{text}");
    assert!(text.contains(sentence), "{text}");
}

const SHUTS_DOWN: &str = "INFO [KafkaServer id=1] Starting controlled shutdown";

#[test]
fn a_shutdown_that_cannot_move_its_partitions_is_named() {
    let cases = [
        (
            "Remaining partitions to move: [a,0],[b.c,1] (kafka.server.KafkaServer)",
            "a-0 and b.c-1",
        ),
        ("Remaining partitions to move: a-0,b.c-1", "a-0 and b.c-1"),
        (
            "Remaining partitions to move: [RemainingPartition(topicName='a', partitionIndex=7)]",
            "a-7",
        ),
        (
            "Controlled shutdown request returned after 9ms with 2 partitions remaining to move",
            "its",
        ),
        ("Proceeding to do an unclean shutdown", "its"),
    ];
    for (message, names) in cases {
        let stuck = format!("INFO [KafkaServer id=1] {message}");
        let mut lines = vec![(0, SHUTS_DOWN), (1, &stuck)];
        let headline = format!("! Broker 1 was shut down and could not hand over {names}");
        assert_report(&dated(&lines), "shutdown-incomplete:1", &headline);
        lines.push((6, "INFO [KafkaServer id=1] Controlled shutdown succeeded"));
        assert_report(
            &dated(&lines),
            "shutdown:1",
            "✓ Replicas left ISRs only because",
        );
    }
}

#[test]
fn failures_in_a_single_line_are_named() {
    let cases = [
        (
            "WARN [ReplicaManager broker=2] Broker 2 stopped fetcher for partitions t-0,u-1 and stopped moving logs for partitions  \
             because they are in the failed log directory /data.",
            "disk-failed:2",
            "! Broker 2 had a failed log directory; the lines name t-0 and u-1",
        ),
        (
            "ERROR [ReplicaFetcher replicaId=2, leaderId=1, fetcherId=0] Error due to (kafka.server.ReplicaFetcherThread)",
            "fetch-failed:2",
            "! Broker 2 stopped fetching",
        ),
        (
            "INFO [ZooKeeperClient Kafka server] Session expired. (kafka.zookeeper.ZooKeeperClient)",
            "session-timed-out:",
            "! The session of a broker timed out",
        ),
        (
            "INFO [Controller id=1] Newly added brokers: , deleted brokers: , bounced brokers: 2, all live brokers: 1,2",
            "session-timed-out:2",
            "! The session of broker 2 timed out",
        ),
        (
            "INFO [QuorumController id=9] Registering a new incarnation of broker 2.",
            "",
            "! A broker was restarted",
        ),
        (
            "WARN [Partition t-0 broker=1] Failed to update ISR to PendingShrinkIsr due to unexpected UNKNOWN_SERVER_ERROR. Retrying.",
            "refused-changes:1",
            "do not show that the leader recovered",
        ),
    ];
    for (line, causes, sentence) in cases {
        assert_report(&dated(&[(0, line)]), causes, sentence);
    }
}

#[test]
fn fetch_errors_get_a_tick_only_if_they_passed() {
    let error = "WARN [ReplicaFetcher replicaId=1, leaderId=2] Error in response for fetch request";
    let (found, code) = document::logs(&read(&dated(&[(0, error)])), None, &[]);
    assert_eq!(code, ExitCode::Inconclusive);
    assert!(found.text().contains("server.log:1"), "{}", found.text());
    assert_report(&(dated(&[(0, error)]) + LEADS), "", "✓ No replica left");

    // The operator restarts the follower after ten minutes of errors.
    let mut lines: Vec<_> = (0..600).step_by(10).map(|at| (at, error)).collect();
    lines.push((600, SHUTS_DOWN));
    assert_report(
        &dated(&lines),
        "leader-unreachable:1 shutdown:1",
        "! Broker 1 could not reach",
    );

    let error =
        "ERROR [ReplicaFetcher replicaId=1, leaderId=2] Error for partition t-0 at offset 5";
    let lines: Vec<_> = (0..100).map(|at| (at, error)).collect();
    assert_report(
        &(dated(&lines) + LEADS),
        "fetch-failed:1",
        "! Broker 1 stopped fetching t-0",
    );
}

#[test]
fn a_failed_append_needs_its_exception() {
    let failed = dated(&[(
        36_000,
        "ERROR [ReplicaManager broker=1] Error processing append operation on partition t-0",
    )]);
    let log = |exception: &str| format!("{LEADS}{failed}{exception}");
    assert_report(
        &log(""),
        "",
        "? Some lines about replication were not understood",
    );
    assert_report(
        &log("OutOfOrderSequenceException: 7"),
        "",
        "✓ No replica left",
    );
    let refused = "2025-03-04T10:00:00Z NotEnoughReplicasException: too small to satisfy the min.isr requirement of 2 for partition t-0";
    assert_report(&log(refused), "writes-refused:", "! t-0 refused writes");
}

#[test]
fn an_exception_has_the_time_of_its_record() {
    let log = dated(&[
        (0, "INFO x"),
        (7_200, "ERROR Uncaught exception in a scheduled task"),
    ]);
    let log = log + "java.lang.Error\nCaused by: java.io.IOException: No space left on device\n";
    assert_report(
        &log,
        "disk-full:",
        "2025-03-04 02:00:00.000. The logs say so",
    );
}

#[test]
fn a_broker_that_was_back_is_not_the_first_cause_of_an_outage() {
    let log = dated(&[
        (
            0,
            "INFO Fencing broker 1 because its session has timed out.",
        ),
        (
            30,
            "INFO The request from broker 1 to unfence has been granted",
        ),
        (
            90,
            "INFO Fencing broker 2 because its session has timed out.",
        ),
        (
            91,
            "WARN Cannot trigger unclean leader election for offline partition t-0",
        ),
    ]);
    let causes = "session-timed-out:1 session-timed-out:2 offline-partitions:";
    assert_report(&log, causes, "First cause: The session of broker 2");
}

#[test]
fn shutdowns_of_all_replicas_get_no_tick() {
    let log = |first_start| {
        dated(&[
            (10, SHUTS_DOWN),
            (
                first_start,
                "INFO [KafkaServer id=1] started (kafka.server.KafkaServer)",
            ),
            (100, "INFO [KafkaServer id=2] Starting controlled shutdown"),
            (
                600,
                "INFO [Partition t-0 broker=1] Expanding ISR from 1 to 1,2",
            ),
        ])
    };
    let causes = "shutdown:1 shutdown:2";
    assert_report(
        &log(500),
        causes,
        "! All known replicas of t-0 were down at 2025-03-04 00:01:40",
    );
    assert_report(&log(50), causes, "✓ Replicas left ISRs only because");
}

#[test]
fn a_first_isr_update_is_a_rejoin() {
    let line = "INFO [Partition t-0 broker=1] ISR updated to 1,2 and version updated to 4";
    assert_report(&dated(&[(0, line)]), "", "! Replicas joined ISRs");
}

#[test]
fn an_absence_begins_with_its_partition_and_outranks_an_old_crash() {
    let log = dated(&[
        (0, "INFO Recovering unflushed segment 0"),
        (
            1_000,
            "INFO [Partition t-0 broker=1] t-0 starts at leader epoch 0 from offset 0 with high watermark 0.",
        ),
        (
            1_040,
            "INFO [Partition t-0 broker=1] Expanding ISR from 1 to 1,2",
        ),
    ]);
    assert_report(&log, "crash:1 unknown:2", "! The ISR flapped");
    assert_report(&log, "crash:1 unknown:2", "t-0 1 1 40 s");
}

#[test]
fn outages_in_quick_succession_are_counted() {
    let offline = "WARN Cannot trigger unclean leader election for offline partition t-0";
    let back = "INFO [Partition t-0 broker=1] ISR updated to 1 and version updated to 2";
    let log = dated(&[(0, offline), (5, back), (30, offline), (37, back)]);
    assert_report(
        &log,
        "offline-partitions:",
        "(the last time, back after 7 s)",
    );
}

#[test]
fn nothing_is_inferred_from_missing_times() {
    let fenced = "INFO Fencing broker 3 because its session has timed out.\n\
                  INFO The request from broker 3 to unfence has been granted\n";
    assert_report(
        &fenced.repeat(2),
        "session-timed-out:3",
        "timed out 2 times",
    );
    let flaps = "INFO [Partition t-0 broker=1] Shrinking ISR from 1,2,3 to 1\n\
                 INFO [Partition t-0 broker=1] Expanding ISR from 1 to 1,2,3\n";
    let causes = "follower-or-network:2 follower-or-network:3";
    assert_report(&flaps.repeat(3), causes, "back in 3 of 3 cases");
    let offline = "WARN Cannot trigger unclean leader election for offline partition t-0\n\
                   INFO [Partition t-0 broker=1] ISR updated to 1 and version updated to 2\n";
    assert_report(offline, "offline-partitions:", "(back later)");
    assert_report(
        SHUTS_DOWN,
        "shutdown:1",
        "? A broker was shut down; without times",
    );
}

#[test]
fn version_and_mode_choose_the_profile() {
    let profile = |lines: &str| read(lines).release.profile().name;
    let zookeeper = "[KafkaServer id=1] started (kafka.server.KafkaServer)\n";
    assert_eq!(profile(LEADS), "kafka-4.4");
    assert_eq!(profile(zookeeper), "kafka-3.9-zk");
    assert_eq!(profile("Kafka version: 3.6.2"), "kafka-3.6");
    assert_eq!(
        profile(&format!("{zookeeper}Kafka version: 3.6.2")),
        "kafka-3.6-zk"
    );
    assert_eq!(
        profile(&format!("{zookeeper}Kafka version: 7.6.0-ccs")),
        "kafka-3.9-zk"
    );
    assert_eq!(
        profile("Kafka version : 0.10.2.1 (org.apache.kafka.common.utils.AppInfoParser)"),
        "kafka-0.10.2"
    );
}

#[test]
fn whatever_collectors_put_around_a_line_does_not_matter() {
    let line = "[2022-03-12 18:10:07,139] INFO [Partition my.topic-a-43 broker=3] Shrinking ISR from 3,1 to 3";
    let at = read(line).history.changes[0].at;
    for wrapped in [
        format!("2022-03-12T17:10:07.139999Z stdout F {line} (kafka.cluster.Partition)"),
        format!(
            "{{\"log\":\"{line} (kafka.cluster.Partition)\\n\",\"stream\":\"stdout\",\"time\":\"2022-03-12T17:10:07Z\"}}"
        ),
        format!("kafka-0 | {line}"),
        // A paste that broke the line in two.
        line.replace(" from 3,1", "\n  from 3,1"),
        line.replace("3,1 to 3", "`3,1` to `3`"),
        line.replace("[2022-03-12 18:10:07,139]", "2022-03-12T19:10:07.139+0100"),
    ] {
        let logs = read(&wrapped);
        assert_eq!(
            (changes(&logs).as_str(), logs.entries.unreadable),
            ("my.topic-a-43: -1", 0),
            "{wrapped}"
        );
        assert_eq!(logs.history.changes[0].at, at, "{wrapped}");
    }
}

#[test]
fn what_no_kafka_prints_is_counted_and_not_guessed() {
    let text = "[2022-03-12 18:10:07,139] WARN [Partition T-# broker=1] Shrinking ISR from 1,2 to 1\n\
                [2022-03-12 18:10:08,139] INFO Expanding ISR soon\n\
                [2022-03-12 18:10:09,139] INFO something else\n";
    let logs = read(text);
    assert_eq!(
        (logs.entries.unreadable, logs.entries.first_unreadable[0].1),
        (2, 1)
    );
    let (found, code) = document::logs(&logs, None, &[]);
    assert_eq!(code, ExitCode::Inconclusive);
    assert!(
        found
            .text()
            .contains("2 lines look like one about the ISR but cannot be read"),
        "{}",
        found.text()
    );
}

#[test]
fn a_refused_change_did_not_happen() {
    let line = |second: u32, text: &str| {
        format!("[2018-07-10 04:38:{second:02},000] INFO [Partition t-3 broker=1] {text}\n")
    };
    let shrink = line(10, "Shrinking ISR from 1,2,3 to 1");
    let logs = read(
        &(shrink.clone()
            + &line(
                10,
                "Cached zkVersion [139] not equal to that in zookeeper, skip updating ISR",
            )),
    );
    assert_eq!(
        (
            changes(&logs).as_str(),
            logs.history.partitions[0].isr.as_deref()
        ),
        ("", Some(&[1, 2, 3][..]))
    );
    // Again and again: the leader does not recover.
    let again = (0..5).map(|at| {
        line(
            15 + 5 * at,
            "Cached zkVersion [139] not equal to that in zookeeper, skip updating ISR",
        )
    });
    assert_eq!(
        causes(&read(&(shrink + &again.collect::<String>()))),
        ["stale-leader:1"]
    );
}

#[test]
fn a_follower_that_fails_for_all_leaders_is_one_cause() {
    let mut text = String::new();
    for partition in 0..6 {
        let leader = 1 + 2 * (partition % 2);
        let second = 10 + partition % 2 * 4;
        text += &format!(
            "[2024-03-11 10:23:{second},100] INFO [Partition orders-{partition} broker={leader}] Shrinking ISR from 1,2,3 to \
             1,3. Leader: (highWatermark: 150, endOffset: 160). Out of sync replicas: (brokerId: 2, endOffset: 132). (x)\n"
        );
    }
    let logs = read(&text);
    assert_eq!(causes(&logs), ["follower-or-network:2"]);
    let removals = logs.findings[0].removals.as_ref().unwrap();
    assert_eq!(
        (removals.partitions.len(), &removals.leaders),
        (6, &[1, 3].into())
    );
    assert!(
        document::logs(&logs, None, &[])
            .0
            .json()
            .contains("from the ISR of 6 partitions by brokers 1 and 3")
    );
}

#[test]
fn files_are_put_in_order_of_time_and_compressed_ones_opened() {
    let folder = tempfile::tempdir().unwrap();
    let line = |second: u32, what: &str| {
        format!("[2018-07-10 04:38:{second:02},000] INFO [Partition t-3 broker=1] {what}\n")
    };
    let (plain, packed) = (
        folder.path().join("server.log"),
        folder.path().join("server.log.1.gz"),
    );
    std::fs::write(&plain, line(20, "Expanding ISR from 1 to 1,2")).unwrap();
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    std::io::Write::write_all(
        &mut encoder,
        line(10, "Shrinking ISR from 1,2 to 1").as_bytes(),
    )
    .unwrap();
    std::fs::write(&packed, encoder.finish().unwrap()).unwrap();
    let logs = Logs::read(&[plain, packed], Default::default()).unwrap();
    assert_eq!(changes(&logs), "t-3: -2 +2");
    let missing = Logs::read(&[PathBuf::from("no/such.log")], Default::default())
        .err()
        .unwrap()
        .to_string();
    assert!(
        missing.starts_with("failed to read no/such.log: "),
        "{missing}"
    );
}

mod any_input {
    use isrlab_reports::document;
    use proptest::prelude::*;

    use super::read;

    /// Pieces of real lines in any order, and anything else.
    fn piece() -> impl Strategy<Value = String> {
        let lines: Vec<String> = include_str!("../logs/lines.log")
            .lines()
            .map(str::to_owned)
            .collect();
        let cut = (
            prop::sample::select(lines),
            any::<prop::sample::Index>(),
            any::<prop::sample::Index>(),
        );
        let cut = cut.prop_map(|(line, a, b)| {
            let (a, b) = (a.index(line.len() + 1), b.index(line.len() + 1));
            line[a.min(b)..a.max(b)].to_owned()
        });
        prop_oneof![8 => cut, 1 => "\\PC{0,8}", 1 => Just("\n".to_owned()), 1 => "-?[0-9]{1,20}"]
    }

    proptest! {
        #[test]
        fn is_read_without_a_panic(pieces in prop::collection::vec(piece(), 1..40)) {
            let logs = read(&pieces.concat());
            let (found, _) = document::logs(&logs, Some(2), &[]);
            prop_assert!(!found.text().is_empty());
            prop_assert!(!document::logs_files(&logs, &found).is_empty());
        }
    }
}

#[test]
fn zstd_is_read() {
    let logs = Logs::read(
        &[PathBuf::from("tests/logs/server.log.zst")],
        Default::default(),
    );
    assert_eq!(changes(&logs.unwrap()), "t-3: -2");
}
