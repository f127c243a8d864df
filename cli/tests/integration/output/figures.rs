//! The numbers and labels that were once wrong or misleading. The inputs are in `tests/figures`.

use crate::common::{Got, Lab, unwrapped};

fn lab() -> Lab {
    Lab::with_files_of("cli/tests/figures")
}

/// Runs a command in that folder. Its output has single spaces in place of line breaks and columns.
fn run(command: &str) -> Got {
    let got = lab().run_line(&format!("isrlab {command}"));
    Got {
        out: unwrapped(&got.out),
        ..got
    }
}

fn metric(arguments: &str, name: &str) -> f64 {
    let got = lab().run_line(&format!(
        "isrlab replay {arguments} --no-files --format json"
    ));
    got.json()["cells"][0]["metrics"][name]["max"]
        .as_f64()
        .unwrap()
}

#[test]
fn an_axis_counts_requests_only_if_each_send_is_one() {
    let sweep =
        "isrlab sweep axis.toml --vary producer.app.rate=1000/s,2000/s --plot requests --out r";
    for (options, title, requests) in [
        ("", "send rate (sends/s)", ["2000", "2000"]),
        (
            " --set producer.app.records.per.request=1",
            "request rate (requests/s)",
            ["10000", "20000"],
        ),
    ] {
        let lab = lab();
        lab.run_line(&format!("{sweep}{options}")).code(0);
        assert!(lab.read("r/report.html").contains(title));
        let rows = lab.rows("r/summary.csv");
        assert_eq!(
            rows.iter().map(|row| &row["requests"]).collect::<Vec<_>>(),
            requests
        );
    }
}

#[test]
fn the_labels_tell_removed_replicas_from_isr_changes() {
    let lab = lab();
    lab.run_line("isrlab replay kafka-4485 --profile pre-4485 --set replica.lag.time.max.ms=2s --duration 7s --out r")
        .code(0);
    let report = lab.read("r/report.html");
    assert!(
        report.contains("ISR removals")
            && report.contains("shrink events by leaders (1+ replicas each)")
    );
}

#[test]
fn separate_periods_out_of_sync_are_counted() {
    let scenario =
        "backup-every-minute.toml --set topic.payments.partitions=12 --set producer.app.rate=1MB/s";
    // The time to resync would include the time between the periods.
    run(&format!("replay {scenario} --no-files"))
        .out_has("time with a reduced ISR 13.23 s")
        .out_lacks("time to resync");
    assert_eq!(metric(scenario, "out_of_sync_periods"), 3.0);

    // The periods are the 13.235 s with a reduced ISR.
    let longest_s = metric(scenario, "out_of_sync_ms_max") / 1e3;
    assert!((13.235 / 3.0..13.235).contains(&longest_s), "{longest_s}");

    run(&format!(
        "sweep {scenario} --no-files --vary replica.lag.time.max.ms=10s,30s --seeds 1 --duration 100s"
    ))
    .out_has("removals")
    .out_lacks("resync");
}

#[test]
fn a_partition_without_a_report_adds_no_error() {
    run("replay mirror-starts.toml --no-files")
        .out_has("corrected-14112 is off by up to 8,181 and");
}

#[test]
fn a_request_that_no_controller_answers_is_no_refused_change() {
    assert_eq!(metric("no-controller.toml", "isr_changes_refused"), 0.0);
}

#[test]
fn a_throttled_move_names_the_lists_of_kafkas_tool() {
    let lab = lab();
    let cluster = lab.read("small-move.toml");
    let replay = |limit: &str, options: &str| {
        let expect = format!("expect = [{{ that = 'e', holds = 'recovery_ms <= {limit}' }}]");
        lab.write("s.toml", format!("{cluster}{expect}"));
        let got = lab.run_line(&format!(
            "isrlab replay s.toml --seed 1 --verbose --no-files{options}"
        ));
        Got {
            out: unwrapped(&got.out),
            ..got
        }
    };
    replay("30s", "")
        .code(0)
        .out_lacks("kafka-reassign-partitions");
    let got = replay("15s", "").code(3).out_has("time to resync 12.08 s");

    let mut options = String::new();
    for side in ["leader", "follower"] {
        let key = format!("{side}.replication.throttled.replicas");
        let (_, rest) = got.out.split_once(&format!("{key} = \"")).unwrap();
        let (list, _) = rest.split_once('"').unwrap();
        options += &format!(" --set topic.orders.{key}={list}");
    }
    let listed = replay("15s", &options)
        .code(1)
        .out_has("time to resync 20.");
    assert!(!listed.out.contains("kafka-reassign-partitions"));
}

#[test]
fn the_lists_of_kafkas_tool_cover_every_moved_partition() {
    let replay = "replay two-moves.toml --no-files";
    let lists = "giving the topic orders leader.replication.throttled.replicas = \"0:1,0:2,1:1,1:2\" and \
        follower.replication.throttled.replicas = \"0:3,1:3\", and the topic clicks \
        leader.replication.throttled.replicas = \"0:2\" and follower.replication.throttled.replicas = \"0:3\"";

    // No list of leaders has broker 2 for orders-1, which it leads. The followers are all listed, but have no rate.
    let followers = "--set topic.orders.follower.replication.throttled.replicas=0:3,1:3";
    for leaders in ["0:1,0:2", "0:1,0:2,1:1", "0:1,0:2,1:3"] {
        let list = format!("--set topic.orders.leader.replication.throttled.replicas={leaders}");
        run(&format!("{replay} {list} {followers}"))
            .code(3)
            .out_has(lists);
    }

    run(&format!(
        "{replay} {followers} --set topic.orders.leader.replication.throttled.replicas=0:1 --set topic.clicks.partitions=11"
    ))
    .out_has("the current replicas of all its moved partitions");
}

#[test]
fn batches_that_queue_name_the_far_follower() {
    let reason = "each request needed a round trip to the follower on broker 3";
    run("replay far-follower.toml --no-files").out_has(reason);

    // With acks=1 no request waits for a follower, although the commits do.
    let got = run(
        "replay far-follower.toml --no-files --set producer.app.acks=1 --set link.far.latency=2s",
    );
    assert!(
        got.out.contains("had an outage") && !got.out.contains(reason),
        "{}",
        got.shown()
    );
}

#[test]
fn a_formula_is_judged_for_each_kind_of_reader_and_profile() {
    let got = run("replay formula-twice.toml --no-files")
        .out_has("For the mirror, the formula zero is off by up to 1 and")
        .out_has("For the share group, the formula zero is off by up to 1 and");
    assert!(!got.out.contains("Under kafka-4.4"), "{}", got.shown());

    run("replay formula-twice-two-profiles.toml --allow all --no-files")
        .out_has("For the mirror, the formula zero is off by up to 1 and")
        .out_has("Under kafka-4.4, for the share group, the formula zero is off by up to 320")
        .out_has("Under kafka-4.0, for the share group, the formula zero is off by up to 380");
}

#[test]
fn a_broker_that_fetches_a_partition_is_not_its_leader() {
    let lab = lab();
    let log = lab.read("leader-moved.log");
    let (_, added) = log.split_once("Added fetcher ").unwrap();
    for wording in [
        added,
        "for partitions List([[other,1], initOffset 7 to broker BrokerEndPoint(3,c,9092)] , [[orders,0], initOffset 7 to broker BrokerEndPoint(2,b,9092)] )",
        "for partitions ArrayBuffer([[orders,0], initOffset 7 to broker id:2,host:b,port:9092] )",
        "to broker BrokerEndPoint(id=2, host=b:9092) for partitions Map(orders-0 -> (offset=7, leaderEpoch=1))",
        "to broker 2 for partitions HashMap(other-1 -> InitialFetchState(None,BrokerEndPoint(id=2, host=b:9092),1,7), orders-0 -> InitialFetchState(None,BrokerEndPoint(id=2, host=b:9092),1,7))",
    ] {
        lab.write("a.log", log.replace(added, wording));
        let facts = lab.run_line("isrlab logs a.log --format json").json();
        assert_eq!(facts["partitions"][0]["leader"], 2, "{wording}");
    }
}

#[test]
fn logs_say_how_often_who_and_how_far_behind() {
    run("logs backup-every-minute.log")
        .out_has("Broker 4 left the ISR of payments-3 3 times, 60 s apart.")
        .out_has("Removals: 3 by a leader.")
        .out_has("2,734 to 2,803 records behind");
}

/// Replays a scenario with these keys, and returns the unwrapped output.
fn replay_keys(keys: &str, options: &str) -> Got {
    let lab = Lab::new();
    lab.write("s.toml", format!("title = 't'\n{keys}"));
    let got = lab.run_line(&format!("isrlab replay s.toml --no-files {options}"));
    Got {
        out: unwrapped(&got.out),
        ..got
    }
}

/// The leader of the only partition crashes, so the outage lasts about one session timeout.
const FAILOVER: &str = "duration = '40s'
    brokers = 2
    topic = [{ name = 't', replicas = [1, 2] }]
    producer = [{ name = 'p', rate = '2/s' }]
    fault = [{ name = 'f', kind = 'crash', broker = 1, at = '5s' }]";

#[test]
fn the_median_of_a_range_with_two_units_has_one_unit() {
    let holds = "unavailable_ms_max <= 2s && unavailable_ms_max >= 500ms";
    let keys = format!("{FAILOVER}\nexpect = [{{ that = 'e', holds = '{holds}' }}]");
    replay_keys(&keys, "--seeds 12")
        .code(1)
        .out_has(": median 8.");
}

#[test]
fn a_change_with_which_every_seed_fails_was_enough_for_none() {
    let keys =
        format!("{FAILOVER}\nexpect = [{{ that = 'e', holds = 'unavailable_ms_max <= 2s' }}]");
    replay_keys(&keys, "--set broker.session.timeout.ms=20s")
        .code(1)
        .out_has("not enough for any seed");
}

#[test]
fn a_share_group_that_one_slow_member_stalls_does_not_keep_up() {
    let keys = "duration = '60s'
        brokers = 1
        topic = [{ name = 't', replicas = [1] }]
        producer = [{ name = 'p', rate = '20/s' }]
        [[share-group]]
        name = 'g'
        process.time = ['10m', '0s']
        share.acquire.mode = 'record_limit'
        max.poll.records = 1
        group.share.partition.max.record.locks = 100";
    replay_keys(keys, "")
        .out_has("stalled for 25")
        .out_has("g had a backlog in t-0, but finished no record there for 25");
}

#[test]
fn the_time_between_two_samples_of_a_long_run_is_no_stall() {
    let keys = "duration = '3h'
        brokers = 1
        topic = [{ name = 't', replicas = [1] }]
        producer = [{ name = 'p', arrivals = { interval = '5s' } }]
        share-group = [{ name = 'g', process.time = ['4900ms'] }]";
    replay_keys(keys, "").code(0).out_lacks("stall");
}

#[test]
fn records_that_expire_together_do_not_split_an_outage() {
    // Writes wait for 10 s, but the first records expire together after 8 s.
    let keys = "duration = '40s'
        brokers = 3
        topic = [{ name = 't', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '7/s', request.timeout.ms = 5000, delivery.timeout.ms = 8000 }]
        fault = [{ name = 'f', kind = 'partition', from = 1, to = [2, 3, 'controller'], at = '6s', for = '15s' }]
        expect = [{ that = 'e', holds = 'unavailable_ms_max <= 9s' }]";
    replay_keys(keys, "--strict")
        .code(1)
        .out_has("longest outage 13.11 s");
}

#[test]
fn a_cancelled_reassignment_has_not_finished_in_time() {
    let keys = "duration = '10s'
        brokers = 2
        settings.follower.replication.throttled.rate = '1MB/s'
        topic = [{ name = 't', replicas = [1], size = '1GB' }]
        fault = [
            { name = 'move', kind = 'reassignment', replicas = [2], at = '1s' },
            { name = 'cancel', kind = 'cancel-reassignment', at = '4s' },
        ]
        expect = [{ that = 'e', holds = 'operation_ms <= 60s' }]";
    replay_keys(keys, "--strict")
        .code(3)
        .out_has("operation_ms >= 3 s");
}

#[test]
fn a_cleared_elr_is_not_blamed_if_its_member_lost_its_disk_too() {
    let keys = "duration = '70s'
        brokers = 3
        topic = [{ name = 't', replicas = [1, 2, 3], min.insync.replicas = 2 }]
        producer = [{ name = 'p', rate = '1/s' }]
        fault = [
            { name = 'a', kind = 'crash', broker = 3, at = '2s', restart.after = '48s' },
            { name = 'b', kind = 'disk-loss', brokers = [1, 2], at = '20s', restart.after = '20s' },
        ]";
    replay_keys(keys, "--profile kafka-4.1").out_has("(cause: disk-loss)");
}

#[test]
fn the_scenarios_that_expect_an_outage_say_what_the_bug_is() {
    for name in ["kafka-12751", "kafka-2729"] {
        run(&format!("replay {name} --no-files"))
            .out_has("The bug is that")
            .out_lacks("no violation");
    }
}

#[test]
fn an_outage_that_never_ends_has_its_start() {
    let only_replica = "--set topic.t.replicas=[1] --set open.ended=true";
    replay_keys(FAILOVER, only_replica)
        .out_has("waited at least")
        .out_has("for t-0, from 5.");
    replay_keys(FAILOVER, "").out_lacks("waited at least");
}

#[test]
fn the_time_to_catch_up_excludes_the_time_in_which_the_broker_was_down() {
    let keys = "duration = '60s'
        brokers = 2
        machine = { network.bandwidth = '1MB/s' }
        topic = [{ name = 't', replicas = [1, 2] }]
        producer = [{ name = 'p', rate = '10/s', record.bytes = 20000 }]
        fault = [{ name = 'f', kind = 'crash', broker = 2, at = '5s', restart.after = '30s' }]";
    replay_keys(keys, "")
        .out_has("recovery after faults")
        .out_lacks("time to resync");
}

#[test]
fn an_event_at_the_end_of_an_incident_is_listed_once() {
    let keys = "duration = '60s'
        brokers = 2
        topic = [{ name = 't', replicas = [2, 1], min.insync.replicas = 2 }]
        producer = [{ name = 'p', arrivals = { kind = 'recorded', times = ['25s'] } }]
        fault = [{ name = 'f', kind = 'shutdown', broker = 2, at = '5s', restart.after = '25s' }]";
    let got = replay_keys(keys, "--verbose");
    assert_eq!(
        got.out.matches("shutting down at").count(),
        1,
        "{}",
        got.out
    );
}

#[test]
fn the_table_of_kafka_9672_shows_the_bug_and_no_difference_of_the_clients() {
    run("replay kafka-9672 --no-files")
        .out_has("60.00 s")
        .out_has("45.00 s")
        .out_lacks("twice");
}

#[test]
fn a_statement_that_a_version_does_not_promise_names_that_version() {
    run("replay share-lag-moves-back --no-files")
        .out_has("Under kafka-4.1, the start offset of a share group fell without a reset.")
        .out_lacks("no violation");
}
