//! Each sentence of a result says only what the run shows.

use crate::common::{Got, Lab};

/// Replays seed 1 of a scenario with these `keys`.
fn replay(keys: &str, options: &str) -> Got {
    let lab = Lab::new();
    lab.write("s.toml", format!("title = 't'\n{keys}"));
    lab.run_line(&format!(
        "isrlab replay s.toml --no-files --seed 1 {options}"
    ))
}

/// Replays 60 s of three brokers with one partition, which gets a record each second.
fn with_faults(faults: &str, options: &str) -> Got {
    let keys = format!(
        "duration = '60s'\nbrokers = 3
        topic = [{{ name = 't', replicas = [1, 2, 3] }}]
        producer = [{{ name = 'p', rate = '1/s' }}]
        fault = [{faults}]"
    );
    replay(&keys, options)
}

#[test]
fn a_long_job_is_no_stall() {
    for members in [
        "record.process.time = '15s'",
        "process.time = ['15s', '16s']",
    ] {
        let keys = format!(
            "duration = '30s'\nbrokers = 1
            topic = [{{ name = 'jobs', replicas = [1] }}]
            producer = [{{ name = 'p', arrivals = {{ kind = 'recorded', times = ['1s'] }} }}]
            share-group = [{{ name = 'g', {members} }}]"
        );
        replay(&keys, "--verbose")
            .out_has("keeps up")
            .out_lacks("stalled")
            .out_lacks("finished no record");
    }
}

#[test]
fn a_total_falls_further_behind_only_with_a_partition() {
    let keys = "duration = '97s'\nbrokers = 1
        topic = [{ name = 't', partitions = 3, replication.factor = 1 }]
        producer = [{ name = 'app', arrivals = { kind = 'poisson', rate = '9/s' } }]
        share-group = [{ name = 'g', record.process.time = '100ms' }]";
    replay(keys, "")
        .out_has("is catching up")
        .out_has("is behind")
        .out_lacks("falls further behind");
}

#[test]
fn an_overload_whose_records_all_finished_was_not_given_up() {
    let keys = "duration = '5s'\nbrokers = 3\nmachine.network.bandwidth = '1MB/s'
        topic = [{ name = 't', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '20/s', record.bytes = 50000 }]";
    replay(keys, "")
        .out_has("waited at least")
        .out_lacks("stopped waiting");
}

#[test]
fn acks_is_not_blamed_for_a_loss_that_acks_all_has_too() {
    let loss = "{ name = 'f', kind = 'power-loss', brokers = 'all', at = '10s', unflushed = '5s', restart.after = '5s' }";
    for acks in ["1", "all"] {
        with_faults(loss, &format!("--set producer.p.acks={acks}"))
            .out_has("Faults destroyed records on every replica")
            .out_lacks("allows that");
    }

    // With acks=all, this is the bug that KIP-966 fixes.
    let last_replica =
        "{ name = 'a', kind = 'shutdown', brokers = [2, 3], at = '10s', restart.after = '25s' },
        { name = 'b', kind = 'disk-loss', broker = 1, at = '20s', restart.after = '10s' }";
    let options = "--profile kafka-3.9 --set min.insync.replicas=2 --set producer.p.acks=1";
    with_faults(last_replica, options)
        .out_has("The cause is disk-loss")
        .out_has("With acks=1, Kafka promises nothing")
        .out_lacks("allows that");

    // So a minimum of 2 does not help with acks=1, and a minimum of 1 is not to blame.
    with_faults(last_replica, "--profile kafka-3.9 --set producer.p.acks=1")
        .out_has("The cause is disk-loss")
        .out_lacks("allows that");
    with_faults(last_replica, "--profile kafka-3.9").out_has("min.insync.replicas=1 allows that");
}

#[test]
fn a_lower_min_isr_is_no_remedy_for_a_loss() {
    let last_replica =
        "{ name = 'a', kind = 'shutdown', brokers = [2, 3], at = '10s', restart.after = '25s' },
        { name = 'b', kind = 'disk-loss', broker = 1, at = '20s', restart.after = '10s' }";
    let keys = format!(
        "duration = '60s'\nbrokers = 3\ncompare = 'kafka-3.9'\nsettings.min.insync.replicas = 3
        topic = [{{ name = 't', replicas = [1, 2, 3] }}]
        producer = [{{ name = 'p', rate = '1/s' }}]
        fault = [{last_replica}]
        expect = [{{ that = 'kept', holds = 'records_lost == 0' }}]"
    );
    replay(&keys, "--verbose")
        .code(1)
        .out_lacks("lowering min.insync.replicas");
}

#[test]
fn records_that_one_election_drops_are_one_loss() {
    let file = "scenarios/tests/cases/failover/unnoticed-restart.toml";
    let lab = Lab::new();
    let text = std::fs::read(crate::common::root().join(file)).unwrap();
    lab.write("s.toml", text);

    let got = lab
        .run_line("isrlab replay s.toml --no-files --seed 1")
        .out_has("20 more records were lost");
    assert_eq!(got.out.matches("acknowledged records were lost").count(), 1);
}

#[test]
fn a_harm_names_the_limit_that_did_not_judge_it() {
    let keys = |scope: &str| {
        format!(
            "duration = '30s'\nbrokers = 3
            topic = [{{ name = 'a', replicas = [1, 2] }}, {{ name = 'b', replicas = [2, 3] }}]
            producer = [{{ name = 'p', topic = 'a', rate = '2/s' }}, {{ name = 'q', topic = 'b', rate = '2/s' }}]
            fault = [{{ name = 'f', kind = 'crash', broker = 1, at = '5s' }}]
            expect = [{{ that = 'short', {scope}, holds = 'unavailable_ms_max <= 1s' }}]"
        )
    };
    for (scope, sentence) in [
        ("of = 'b'", "\"short\" does not cover that"),
        ("given = 'isr_shrinks > 9'", "\"short\" was not tested"),
    ] {
        replay(&keys(scope), "")
            .out_has(sentence)
            .out_lacks("To fail on that");
    }
}

#[test]
fn each_refused_registration_is_counted() {
    // A short lag time ends the outage long before the old session does.
    let crash = "{ name = 'f', kind = 'crash', broker = 3, at = '10s', restart.after = '100ms' }";
    let options = "--verbose --set replica.lag.time.max.ms=2s --set broker.session.timeout.ms=12s";
    with_faults(crash, options)
        .out_has("stopped at 10.00 s")
        .out_has("registration refused 4 times");
}

#[test]
fn only_a_finished_reassignment_lowers_the_replication_factor() {
    let note = "\"m\" lowers the replication factor of 1 partition";
    with_faults(
        "{ name = 'm', kind = 'reassignment', replicas = [1, 2], at = '5s' }",
        "",
    )
    .out_has(note);

    let cancelled =
        "duration = '30s'\nbrokers = 4\nsettings.follower.replication.throttled.rate = '100kB/s'
        topic = [{ name = 't', replicas = [1, 2, 3], size = '100MB' }]
        fault = [
            { name = 'm', kind = 'reassignment', replicas = [1, 4], at = '5s' },
            { name = 'c', kind = 'cancel-reassignment', at = '10s' },
        ]";
    replay(cancelled, "--verbose")
        .code(0)
        .out_lacks("lowers the replication factor");
}

#[test]
fn a_run_does_not_wait_for_what_can_no_longer_happen() {
    let exited = "{ name = 's', kind = 'shutdown', broker = 3, at = '5s' }";
    with_faults(exited, "--set broker.session.timeout.ms=2h")
        .code(0)
        .out_lacks("cut short");

    let earlier_restart =
        "{ name = 'c', kind = 'crash', broker = 3, at = '5s', restart.after = '10m' },
        { name = 'd', kind = 'disk-loss', broker = 3, at = '6s', restart.after = '10s' }";
    with_faults(earlier_restart, "")
        .code(0)
        .out_lacks("cut short");
}

#[test]
fn the_scenarios_with_a_race_pass_in_the_seeds_that_could_lose_it() {
    for (name, seed) in [("kafka-1097", 4), ("kafka-7164", 5)] {
        Lab::new()
            .run_line(&format!("isrlab replay {name} --seed {seed} --no-files"))
            .code(0)
            .out_has("Passed");
    }
}
