//! The facts that `isrlab logs` finds. The expected values were read from the lines without a script.

use std::path::PathBuf;

use isrlab_log_reports::{document, write_files};
use isrlab_logs::{IsrChangeStatus, Logs, MembershipChange};
use itertools::Itertools;

fn read(text: &str) -> Logs {
    read_bytes(text.as_bytes())
}

pub(crate) fn read_bytes(bytes: &[u8]) -> Logs {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.log");
    std::fs::write(&file, bytes).unwrap();
    Logs::read(&[file]).unwrap()
}

/// Returns the content of one file of `--out`.
pub(crate) fn written(logs: &Logs, file: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    write_files(logs, |name| Ok(folder.path().join(name))).unwrap();
    std::fs::read_to_string(folder.path().join(file)).unwrap()
}

/// Reads lines that are one second apart.
fn read_lines(lines: &[&str]) -> Logs {
    let dated = |(second, line)| format!("[2025-03-04 10:00:{second:02},000] {line}");
    read(&lines.iter().enumerate().map(dated).join("\n"))
}

fn read_case(name: &str) -> Logs {
    Logs::read(&[format!("tests/logs/cases/{name}.log").into()]).unwrap()
}

/// Lists ISR changes (`-3`, `+3`), elections (`1>2`), truncations (`cut:BROKER:RECORDS`) and broker events.
pub(crate) fn facts(logs: &Logs) -> String {
    let known = |value: Option<i64>| value.map_or("?".into(), |value| value.to_string());
    let changes = logs.history.changes.iter().flat_map(|change| {
        let status = match change.status {
            IsrChangeStatus::Confirmed => String::new(),
            status => format!(":{status:?}"),
        };
        change
            .replicas()
            .map(move |(id, direction)| match direction {
                MembershipChange::Joined => format!("+{id}{status}"),
                MembershipChange::Left => format!("-{id}{status}"),
            })
    });
    let elections = logs.history.elections.iter().map(|election| {
        let unclean = if election.is_unclean { ":unclean" } else { "" };
        format!(
            "{}>{}{unclean}",
            known(election.from.map(i64::from)),
            known(election.to.map(i64::from))
        )
    });
    let truncations = logs.truncations.iter().map(|truncation| {
        format!(
            "cut:{}:{}",
            known(truncation.broker.map(i64::from)),
            known(truncation.records)
        )
    });
    let brokers = logs
        .history
        .brokers
        .iter()
        .map(|change| format!("{}:{}", change.kind, known(change.broker.map(i64::from))));
    changes
        .chain(elections)
        .chain(truncations)
        .chain(brokers)
        .join(" ")
}

/// Ignores the layout of the text.
#[track_caller]
pub(crate) fn assert_shows(logs: &Logs, parts: &[&str]) {
    let text = document(logs).verbose_text();
    let words = text.split_whitespace().join(" ");
    for part in parts {
        assert!(words.contains(part), "no `{part}` in\n{text}");
    }
    assert!(!text.contains(['✓', '✗']), "{text}");
}

#[test]
fn a_failed_start_is_a_broker_event() {
    let logs = read_lines(&[
        "ERROR [BrokerServer id=4] Fatal error during broker startup. Prepare to shutdown",
        "INFO [BrokerServer id=4] shut down completed",
        "ERROR [KafkaServer id=5] Fatal error during KafkaServer startup. Prepare to shutdown",
    ]);
    assert_eq!(facts(&logs), "start-failed:4 stopped:4 start-failed:5");
}

#[test]
fn an_implied_removal_has_no_interval_and_is_marked() {
    let shrink = "INFO [Partition t-0 broker=1] Shrinking ISR from 1,2 to 1";
    let expand = "INFO [Partition t-0 broker=1] Expanding ISR from 1 to 1,2";
    let logs = read_lines(&[shrink, expand, shrink, expand, expand]);
    assert_shows(&logs, &["left the ISR of t-0 3 times. "]);

    let table = written(&logs, "isr_changes.csv");
    assert_eq!(table.matches(",implied").count(), 1, "{table}");
}

#[test]
fn every_form_of_a_line_is_read() {
    // The other lines have a state, a refusal or a warning.
    let expected = [
        (1, "-0:Written -2:Written"),
        (2, "+2:Written"),
        (3, "+2:Written"),
        (5, "-2:Written"),
        (6, "+2:Written"),
        (7, "-3:Written"),
        (9, "+4:Written"),
        (10, "-1:Proposed -4:Proposed"),
        (11, "-2:Proposed"),
        (17, "-3:Proposed"),
        (22, "cut:2:?"),
        (25, "fenced:3"),
        (26, "unfenced:3"),
    ];
    for (number, line) in (1..).zip(include_str!("../logs/lines.log").lines()) {
        let logs = read(line);
        assert!(
            logs.input.lines_unrelated + logs.input.lines_not_understood == 0 && !logs.is_empty(),
            "{line}"
        );
        let expected = expected.iter().find(|row| row.0 == number);
        assert_eq!(facts(&logs), expected.map_or("", |row| row.1), "{line}");
    }
}

#[test]
fn each_case_has_its_facts() {
    let cases = [
        ("corrupt-fetch", "", "CorruptRecordException"),
        (
            "created-again-other-brokers",
            "",
            "1 partition was created again",
        ),
        ("created-three-times", "", "1 partition was created again"),
        (
            "failure-dropped-second-timeout",
            "fenced:2 unfenced:2 fenced:2",
            "later fenced or shut down: 2",
        ),
        ("fetcher-leader-unreachable", "", "Failed to connect"),
        ("fetcher-partition-failed", "-3", "Offset mismatch"),
        (
            "leader-does-not-take-over",
            "",
            "35× INFO, 09:00:01.000 to 09:00:35.000",
        ),
        (
            "leader-unavailable",
            "?>-1 ?>-1 started:1",
            "2 partitions had no leader",
        ),
        ("log-dir-broker-only", "halted:2", "No space left on device"),
        (
            "log-dir-with-controller",
            "halted:2 fenced:2",
            "2 errors and 1 warning",
        ),
        ("min-isr-writes-refused", "", "min.isr requirement of 2"),
        (
            "offline-after-shutdown",
            "2>-1 shutting-down:2 fenced:2",
            "orders-0 none [2]",
        ),
        (
            "offline-election-fails",
            "?>-1 ?>-1",
            "2 partitions had no leader",
        ),
        (
            "one-return-is-no-flapping",
            "+3:Written +3:Written",
            "show 2 ISR additions",
        ),
        ("rejoin-by-metadata", "-3 +3", "3 1 1 432 ms"),
        (
            "restart-no-clean-shutdown",
            "unfenced:2 started:2 fenced:2 unfenced:2",
            "no clean shutdown",
        ),
        ("time-log4j2-json", "-3 +3", "3 1 1 30 s"),
        ("time-slashes", "-3 +3", "2025-03-04 10:00:00.000"),
        ("topic-name-dlt-election", "-2 2>1", "orders.DLT-0"),
        (
            "truncated-after-election",
            "2>3 cut:1:162 cut:2:324",
            "324 previous leader",
        ),
        (
            "unclean-kraft",
            "-1 1>2:unclean fenced:1",
            "1 election was unclean",
        ),
        ("unclean-zookeeper", "?>2:unclean", "potential data loss"),
        (
            "zookeeper-controller-kafka-3.6",
            "-2 2>1 fenced:2",
            "2 the controller 1",
        ),
        (
            "zookeeper-controller-replica-removed",
            "-3",
            "not in the ISR: 3",
        ),
        ("zookeeper-rejoin", "fenced:2", "1 unmatched ISR update"),
    ];
    for (name, expected, part) in cases {
        let logs = read_case(name);
        assert_eq!(facts(&logs), expected, "{name}");
        assert_shows(&logs, &[part]);
        assert_eq!(
            logs.input.lines_unrelated + logs.input.lines_not_understood,
            0
        );
    }
}

#[test]
fn a_late_line_about_a_missing_leader_starts_no_second_outage() {
    let unavailable = "ERROR [Broker id=1] Received LeaderAndIsrRequest for partition t-0 but cannot become \
                       follower since the new leader -1 is unavailable.";
    let elected = "INFO [Controller id=1 epoch=1] Changed partition t-0 from OfflinePartition to OnlinePartition \
                   with state LeaderAndIsr(leader=2, leaderEpoch=2, isr=List(2), zkVersion=2)";
    let logs = read_lines(&[unavailable, elected, unavailable]);
    assert_eq!(facts(&logs), "?>-1 -1>2");
}

#[test]
fn a_paused_leader_removes_its_followers_together() {
    let parts = [
        "46 ISR removals and 46 ISR additions",
        "removal 1 2 (23×), 3 (23×) 24 22",
        "views-0 and 23 more 1 [1,2,3]",
    ];
    assert_shows(&read_case("leader-paused"), &parts);
}

#[test]
fn without_a_controller_a_removal_is_only_proposed() {
    let logs = read_case("no-controller");
    assert!(
        logs.history
            .changes
            .iter()
            .all(|change| change.status == IsrChangeStatus::Proposed)
    );
    assert_shows(
        &logs,
        &[
            "1 [1,2,3]",
            "proposed ISR: 1,2",
            "name=alter-partition] Connection to node 9",
            "Unable to send a heartbeat",
        ],
    );
    let warnings = logs
        .input
        .messages
        .iter()
        .filter(|message| message.level == Some("WARN"));
    let lines = include_str!("../logs/cases/no-controller.log").matches(" WARN ");
    assert_eq!(
        warnings.map(|warning| warning.count).sum::<u64>(),
        lines.count() as u64
    );
}

#[test]
fn a_lost_partition_has_truncations_below_the_high_watermark() {
    let logs = Logs::read(&["tests/logs/removed-replica".into()]).unwrap();
    assert_eq!(logs.history.elections[1].time_ms, Some(1_798_201_880_244));
    assert!(
        facts(&logs).contains("cut:2:100 cut:3:100"),
        "{}",
        facts(&logs)
    );
    assert_shows(
        &logs,
        &["2 truncations went below the high watermark", "Kafka 4.4.0"],
    );
}

const SHRINKS: &str =
    "INFO [Partition t-0 broker=1] Shrinking ISR from 1,2,3 to 1,2. Leader: (highWatermark: 5)";
const UPDATED: &str = "INFO [Partition t-0 broker=1] ISR updated to 1,2 and version updated to 1";

/// The line of a follower that gets a new ISR from the controller.
fn metadata(isr: &str, epoch: u32) -> String {
    format!(
        "INFO [Broker id=2] Skipped the become-follower state change for t-0 and partition state \
         (leader=1, leaderEpoch=0, isr=[{isr}], partitionEpoch={epoch}) since it is already a follower with leader epoch 0."
    )
}

#[test]
fn the_clocks_of_two_brokers_do_not_change_the_counts() {
    let returned = "INFO [Partition t-0 broker=1] ISR updated to 1,2,3 and version updated to 2";
    let follower = [metadata("1, 2", 1), metadata("1, 2, 3", 2)];
    for positions in (0..5).combinations(2) {
        let (first, mut lines) = (metadata("1, 2, 3", 0), vec![SHRINKS, UPDATED, returned]);
        for (&position, line) in positions.iter().zip(&follower) {
            lines.insert(position, line);
        }
        lines.insert(0, &first);
        let logs = read_lines(&lines);
        assert_eq!(facts(&logs), "-3 +3", "{lines:#?}");
        assert_shows(
            &logs,
            &[
                "show 1 ISR removal and 1 ISR addition Removals: 1 by a leader. ISR",
                "1 the leader 1 1",
            ],
        );
    }
}

#[test]
fn a_refused_or_stale_proposal_changes_nothing() {
    let refused = "INFO [Partition t-0 broker=1] Cached zkVersion [3] not equal to that in zookeeper, skip updating ISR";
    assert_eq!(
        facts(&read_lines(&[SHRINKS, refused, SHRINKS, refused])),
        "-3:Refused -3:Refused"
    );
    let retries = "WARN [Partition t-0 broker=1] Failed to update ISR to X due to unexpected NOT_CONTROLLER. Retrying.";
    assert_eq!(facts(&read_lines(&[SHRINKS, retries, UPDATED])), "-3");
    let replaced = "INFO [Broker id=2] Leader t-0 starts at leader epoch 1 from offset 5 with high watermark 5 ISR [2,3]";
    let logs = read_lines(&[replaced, SHRINKS]);
    assert_eq!(facts(&logs), "-3:Proposed");
    assert_shows(&logs, &["t-0 2 [2,3]"]);
}

#[test]
fn a_missing_line_gives_an_implied_change() {
    let logs = read_lines(&[SHRINKS, UPDATED, SHRINKS, &format!("{UPDATED}0")]);
    assert_eq!(facts(&logs), "-3 +3 -3");
    assert_shows(&logs, &["1 change is only implied", "Repeated removals"]);
    assert!(!document(&logs).verbose_text().contains("slowest"));
}

#[test]
fn a_truncation_has_a_size_only_if_the_old_offset_is_logged() {
    let follows = "INFO [Broker id=2] Follower t-0 starts at leader epoch 1 from offset 90 with high watermark 5. Previous leader epoch was 0.";
    let cut = |offset| format!("INFO [Log partition=t-0, dir=/d] Truncating to offset {offset}");
    assert_eq!(
        facts(&read_lines(&[follows, &cut(80), &cut(50)])),
        "cut:2:10 cut:2:30"
    );
    assert_eq!(facts(&read_lines(&[&cut(80)])), "cut:?:?");
    let other = follows.replace("id=2", "id=3");
    assert_eq!(facts(&read_lines(&[follows, &other, &cut(80)])), "cut:?:?");
    let warns =
        "WARN [ReplicaFetcher replicaId=2] Truncating t-0 to offset 3 below high watermark 5";
    assert_eq!(
        facts(&read_lines(&[follows, &other, &cut(3), warns])),
        "cut:2:87"
    );
    let routine =
        "INFO [ReplicaFetcher replicaId=2] Truncating partition t-0 to local high watermark 90";
    assert_eq!(facts(&read_lines(&[follows, routine])), "");
}

#[test]
fn leader_changes_are_found_in_the_lines_of_one_node() {
    let role = |role, epoch| {
        format!(
            "INFO [Broker id=1] {role} t-0 starts at leader epoch {epoch} from offset 9 with high watermark 9. Previous leader epoch was -1."
        )
    };
    assert_eq!(
        facts(&read_lines(&[
            &role("Leader", 5),
            &role("Follower", 6),
            &role("Leader", 7)
        ])),
        "1>? ?>1"
    );
    let logs = read_lines(&[&role("Leader", 5), &role("Follower", 6)]);
    let csv = written(&logs, "events.csv");
    assert!(csv.contains(",election,t,0,") && csv.contains(",1,,6,"));
    assert!(csv.contains(",new-leader-unknown,"));
    let late = "INFO UNCLEAN partition change for t-0 with topic ID a: leader: 3 -> 1, leaderEpoch: 0 -> 1, partitionEpoch: 3 -> 4";
    assert_eq!(
        facts(&read_lines(&[&format!("{UPDATED}0"), late])),
        "3>1:unclean"
    );
}

#[test]
fn an_excerpt_invents_no_change() {
    let writes = "INFO [Partition t-0 broker=1] Shrinking ISR from 1,2 to 1";
    let fails = "INFO [Partition t-0 broker=1] Cached zkVersion [3] not equal to that in zookeeper, skip updating ISR";
    assert_eq!(
        facts(&read_lines(&[writes, fails, writes])),
        "-2:Refused -2:Proposed"
    );
    let line = format!("[2025-03-04 10:00:00,000] {writes}\n");
    assert_eq!(
        facts(&read(&format!("{line}server.log:{line}"))),
        "-2:Written"
    );
    let later = UPDATED.replace("1,2 ", "1,2,3 ");
    let gap = read(&format!(
        "[2025-03-04 10:00:00,000] {UPDATED}\n[2025-03-04 11:00:00,000] {later}0"
    ));
    assert_shows(&gap, &["1 change is only implied"]);
}

#[test]
fn no_warning_is_dropped() {
    let logs = read(
        "[2025-03-04 10:00:00,000] WARN Something new about t-0\n\
         [2025-03-04 10:00:00,000] WARN Something new about t-0\n\
         [2025-03-04 10:00:01,000] WARN Something new about u-7\n\
         {\"message\":\"No INFO here\",\"level\":\"warn\",\"time\":\"2025-03-04T10:00:02Z\"}\n\
         [2025-03-04 10:00:03,000] ERROR Uncaught\n\
         java.lang.Error\n\
         \tat Main.main(Main.java:1)\n\
         Caused by: java.io.IOException: No space left on device\n\
         [2025-03-04 10:00:04,000] INFO An ERROR in the text\n\
         java.lang.OutOfMemoryError: Java heap space\n\
         [2025-03-04 10:00:05,000] INFO Expanding ISR soon\n",
    );
    let counts = logs
        .input
        .messages
        .iter()
        .map(|message| (message.level.unwrap_or(""), message.count));
    assert_eq!(
        counts.collect_vec(),
        [("", 1), ("ERROR", 1), ("WARN", 3), ("WARN", 1), ("INFO", 1)]
    );
    assert_shows(
        &logs,
        &[
            "1 line looks like an event, but could not be parsed",
            "1 of 11 lines concerns other things",
            "No space left",
            "level, 10:00:04.000",
            "INFO, not understood",
        ],
    );
}

#[test]
fn lines_without_times_are_counted_but_not_timed() {
    let flaps = "INFO [Partition t-0 broker=1] Shrinking ISR from 1,2 to 1\n\
                 INFO [Partition t-0 broker=1] Expanding ISR from 1 to 1,2\n";
    let logs = read(&flaps.repeat(2));
    assert_eq!(facts(&logs), "-2 +2 -2 +2:Written");
    assert_shows(&logs, &["4 lines with events have no date and time"]);
    assert!(!document(&logs).verbose_text().contains("together"));
}

#[test]
fn whatever_collectors_put_around_a_line_does_not_matter() {
    let line = "[2022-03-12 18:10:07,139] INFO [Partition my.topic-a-43 broker=3] Shrinking ISR from 3,1 to 3";
    let at = read(line).history.changes[0].time_ms;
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
            (
                facts(&logs).as_str(),
                logs.input.lines_unrelated + logs.input.lines_not_understood
            ),
            ("-1:Written", 0),
            "{wrapped}"
        );
        assert_eq!(logs.history.changes[0].time_ms, at, "{wrapped}");
    }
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
    let logs = Logs::read(&[plain, packed]).unwrap();
    assert_eq!(facts(&logs), "-2 +2:Written");
    let missing = Logs::read(&[PathBuf::from("no/such.log")])
        .err()
        .unwrap()
        .to_string();
    assert!(
        missing.starts_with("failed to read no/such.log: "),
        "{missing}"
    );
}

#[test]
fn zstd_is_read() {
    let logs = Logs::read(&["tests/logs/server.log.zst".into()]).unwrap();
    assert_eq!(facts(&logs), "-2:Written");
}

#[test]
fn lines_that_were_cut_at_a_width_are_named() {
    let whole = include_str!("../logs/cases/leader-paused.log");
    assert_eq!(read(whole).input.first_cut, None);
    for width in [80, 120, 160] {
        let cut = whole
            .lines()
            .map(|line| &line[..line.len().min(width)])
            .join("\n");
        let prompt = format!("PS> {}", "x".repeat(width));
        for text in [cut.replacen('a', "ä", 3), format!("{prompt}\n{cut}"), cut] {
            assert_shows(&read(&text), &["Long lines were cut or wrapped"]);
        }
    }
}

fn recorded(name: &str) -> String {
    let file = std::fs::File::open(format!("../../validation/logs/{name}.log.gz")).unwrap();
    std::io::read_to_string(flate2::read::GzDecoder::new(file)).unwrap()
}

#[test]
fn cut_lines_are_named_in_an_excerpt_and_before_whole_lines() {
    let whole = recorded("4.4.0/unclean-election/node-2");
    for width in [80, 120, 160, 200] {
        let cut = || whole.lines().map(|line| &line[..line.len().min(width)]);
        let excerpt = (whole.lines().zip(cut()))
            .filter_map(|(line, cut)| line.contains("isr=[").then_some(cut))
            .join("\n");
        assert_eq!(read(&excerpt).input.lines_not_understood, 2, "{width}");
    }

    let cut = whole.lines().map(|line| &line[..line.len().min(160)]);
    let mixed = cut.chain(whole.lines().rev().take(20)).join("\n");
    assert!(read(&mixed).input.first_cut.is_some());
}

#[test]
fn a_cut_hides_no_isr_of_a_new_leader_without_a_warning() {
    let whole = recorded("2.8.2/offline-partition/node-1");
    let excerpt = whole.lines().filter(|line| line.contains("ISR"));
    let uncut = read(&excerpt.clone().join("\n"));
    assert_eq!(uncut.history.changes.len(), 1);
    for width in 100..200 {
        let parts = (excerpt.clone()).map(|line| line.split_at(line.len().min(width)));
        let cut = parts.clone().map(|(start, _)| start).join("\n");
        let wrapped = parts.flat_map(|(start, rest)| [start, rest]).join("\n");
        for logs in [read(&cut), read(&wrapped)] {
            let is_named = logs.input.lines_not_understood > 0;
            assert!(is_named || facts(&logs) == facts(&uncut), "{width}");
        }
    }
}

#[test]
fn an_outdated_state_that_a_leader_skips_is_no_event() {
    let logs = read_lines(&[
        &metadata("1, 2", 5),
        "INFO [Broker id=1] Skipped the become-leader state change for t-0 and partition state \
         (leader=1, leaderEpoch=0, isr=[1], partitionEpoch=4) since the leader is already at a newer partition epoch 5.",
    ]);
    assert_eq!(facts(&logs), "");
    assert_eq!(logs.input.lines_not_understood, 0);
}

#[test]
fn no_whole_log_looks_cut() {
    for folder in ["tests/logs", "../../validation/logs/4.4.0"] {
        assert_eq!(Logs::read(&[folder.into()]).unwrap().input.first_cut, None);
    }
}

#[test]
fn the_requests_of_an_old_controller_show_and_confirm_changes() {
    let logs = read_case("isr-in-metadata");
    assert_eq!(facts(&logs), "-5 +5");
    assert_shows(&logs, &["events-0 4 [4,5] 09:20:01.400"]);
}

#[test]
fn a_broker_that_is_stopped_while_it_starts_halts() {
    let logs = read_case("stopped-while-starting");
    assert_eq!(facts(&logs), "shutting-down:2 halted:2");
}

#[test]
fn a_voter_without_a_majority_is_named() {
    let logs = read_lines(&[
        "INFO [RaftManager id=3] Election timed out before receiving sufficient vote responses to become candidate.",
        "INFO [RaftManager id=3] Election has timed out, backing off for 100ms before becoming a candidate again",
    ]);
    assert_shows(&logs, &["Voter 3 found no majority in 2 elections."]);
}
