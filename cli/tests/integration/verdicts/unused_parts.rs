//! A pass has tested every part of its scenario. Most files of `scenarios/tests/unused` have one slip.

use crate::cases::run_in;
use crate::common::{Got, Lab};

/// No slip depends on the seed, so one is enough.
const OPTIONS: &str = "--strict --no-files --seed 1";

#[track_caller]
fn replay(name: &str, options: &str) -> Got {
    let lab = Lab::with_files_of("scenarios/tests/unused");
    let command = format!("replay {name}.toml {OPTIONS} {options}");
    run_in(&lab, command.trim())
}

/// Replays a topic with the replicas 1, 2 and 3 on five brokers. `rest` has the clients and the faults.
#[track_caller]
fn replay_with(rest: &str, options: &str) -> Got {
    let lab = Lab::new();
    let cluster = "title = 't'\nduration = '40s'\nbrokers = 5\ntopic = [{ name = 't', replicas = [1, 2, 3] }]";
    lab.write("s.toml", format!("{cluster}\n{rest}"));
    let command = format!("replay s.toml {OPTIONS} {options}");
    run_in(&lab, command.trim())
}

const PRODUCER: &str = "producer = [{ name = 'p', rate = '2/s' }]";

/// Replays [`replay_with`] with a steady producer, a consumer and these faults.
#[track_caller]
fn with_faults(faults: &str, options: &str) -> Got {
    let rest = format!("{PRODUCER}\nconsumer = [{{ name = 'c' }}]\nfault = [{faults}]");
    replay_with(&rest, options)
}

#[test]
#[ignore = "slow: .ci/run"]
fn each_slip_names_its_part_and_the_line_that_allows_it() {
    for (file, entry, name) in [
        (
            "second-fault-misses",
            "the fault \"second\" took no part why broker 5 had no replica",
            "fault.second",
        ),
        (
            "fault-misses-all",
            "the fault \"swap\" took no part",
            "fault.swap",
        ),
        ("bystander", "why broker 4 had no replica", "fault.crash"),
        (
            "between-bursts",
            "because the load was not running",
            "fault.crash",
        ),
        (
            "topic-without-producer",
            "the topic payments took no part",
            "topic.payments",
        ),
        ("reader-misses-fault", "the readers took no part", "readers"),
        ("move", "the producers took no part", "producers"),
        (
            "fault-of-another-subject",
            "the producer app took no part",
            "producer.app",
        ),
        (
            "given",
            "none of its records met the fault \"crash\"",
            "producer.app",
        ),
        (
            "ofpart",
            "the partition payments-0 took no part",
            "partition.payments-0",
        ),
    ] {
        replay(file, "")
            .code(3)
            .out_has(entry)
            .out_has(&format!("allow = [\"{name}\"]"))
            .out_lacks("higher rate");
        replay(file, &format!("--allow {name}"))
            .code(0)
            .out_has("The check for unused parts is turned off for the");
        replay(file, "--allow all").code(3);
    }
}

#[test]
fn copies_of_stored_records_and_unaffected_topics_pass() {
    replay("copy", "").code(0);
    replay("nine", "").code(0);
}

#[test]
fn a_time_that_never_ends_is_a_lower_bound_with_an_open_end() {
    // The limit passes while the run settles.
    replay("never-returns", "")
        .code(1)
        .out_has("(10 s when the load ended)");
    replay("endless-outage-with-leader", "")
        .code(3)
        .out_has("unavailable_ms_max >= ");
}

#[test]
fn each_endless_time_and_rising_gauge_is_a_lower_bound() {
    let cut_consumer = "{ name = 'f', kind = 'partition', from = 'c', at = '10s', for = '10h' }";
    let dead_follower = "{ name = 'f', kind = 'crash', broker = 3, at = '10s' }";
    let no_controller = "{ name = 'g', kind = 'controller-failover', at = '9s', for = '10h' }";
    for (faults, metric, low, high) in [
        (cut_consumer, "consumer_gap_ms_max", "20s", "1h"),
        (cut_consumer, "consumer_lag_max", "50", "1000"),
        (dead_follower, "under_replicated_clock_ms", "10s", "1h"),
        (dead_follower, "lag_messages_max", "50", "1000"),
        (
            &format!("{dead_follower}, {no_controller}"),
            "hw_stalled_ms_max",
            "20s",
            "1h",
        ),
    ] {
        let limits = [
            format!("{metric} <= {high}"),
            format!("{metric} >= {high}"),
            format!("{metric} >= {low}"),
            format!("{metric} <= {low}"),
        ];
        let tables = limits.map(|holds| format!("{{ that = '{holds}', holds = '{holds}' }}"));
        let rest = format!(
            "open.ended = true\n{PRODUCER}\nconsumer = [{{ name = 'c' }}]\nfault = [{faults}]\nexpect = [{}]",
            tables.join(", ")
        );
        let got = replay_with(&rest, "").code(1);
        assert_eq!(
            got.out.matches("): not tested").count(),
            2,
            "{}",
            got.shown()
        );
        got.out_has(&format!("✓ {metric} >= {low}"))
            .out_has(&format!("✗ {metric} <= {low}"));
    }
}

#[test]
fn a_time_without_a_leader_that_no_outage_shows_is_a_warning() {
    let warning = "a partition had no leader for 83";
    let allow = "--allow fault.crash";
    replay("between-bursts", allow).code(0).out_has(warning);
    replay(
        "between-bursts",
        &format!("{allow} --set outage.threshold=90s"),
    )
    .out_lacks(warning);
}

#[test]
fn no_fault_acts_on_a_stopped_broker() {
    let crash = "{ name = 'a', kind = 'crash', broker = 3, at = '2s', restart.after = '15s' }";
    for (length, code) in [("5s", 3), ("20s", 0)] {
        let cut =
            format!("{{ name = 'b', kind = 'partition', from = 3, at = '5s', for = '{length}' }}");
        with_faults(&format!("{crash}, {cut}"), "").code(code);
    }
}

#[test]
fn a_standby_voter_is_a_part_of_the_controller() {
    let voters = "controller = { voters = [1, 2, 4], active = 1 }";
    let faults = [
        ("kind = 'crash', broker = 4, restart.after = '9s'", 0),
        ("kind = 'pause', broker = 4, for = '9s'", 0),
        ("kind = 'crash', broker = 5, restart.after = '9s'", 3),
        (
            "kind = 'slow-disk', broker = 4, extra = '1s', for = '9s'",
            0,
        ),
        (
            "kind = 'slow-disk', broker = 5, extra = '1s', for = '9s'",
            3,
        ),
    ];
    for (fault, code) in faults {
        let rest = format!("{voters}\n{PRODUCER}\nfault = [{{ name = 'f', at = '5s', {fault} }}]");
        replay_with(&rest, "").code(code);
    }
}

#[test]
fn a_rolling_restart_acts_on_a_broker_only_when_it_gets_there() {
    for (order, code) in [("[4, 5, 1]", 3), ("[1, 4, 5]", 0)] {
        let rest = format!(
            "producer = [{{ name = 'p', arrivals = {{ rate = '2/s', until = '4s' }} }}]\n\
             fault = [{{ name = 'f', kind = 'rolling-restart', brokers = {order}, at = '1s', restart.after = '4s' }}]"
        );
        replay_with(&rest, "").code(code);
    }
}

#[test]
fn a_held_message_acts_on_the_broker_of_its_link() {
    let lab = Lab::new();
    let scenario = "title = 't'\nduration = '9s'\nbrokers = 2\n\
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [2] }]\n\
        producer = [{ name = 'a', topic = 'a', arrivals = { kind = 'recorded', times = ['4s'] } },\n\
                    { name = 'b', topic = 'b', rate = '5/s' }]\n\
        fault = [{ name = 'f', kind = 'hold', message = 'produce', at = '2s', for = '5s' }]\n\
        expect = [{ that = 'e', holds = 'records_lost == 0', of = 'producer a' }]";
    lab.write("s.toml", scenario);
    let got = run_in(&lab, &format!("replay s.toml {OPTIONS}")).code(3);
    got.out_has("the producer a took no part");
}

#[test]
fn an_unclean_election_destroys_stored_records() {
    replay("unclean-election", "").out_lacks("took no part");
}

#[test]
fn a_reported_lag_and_a_full_network_can_still_rise() {
    replay("rising-reported-lag", "")
        .code(3)
        .out_has("(the run ended first)");
    // These times pass their limits while the run settles.
    for file in ["unreported-lag", "full-network"] {
        replay(file, "").code(1).out_has("when the load ended)");
    }
}

#[test]
fn a_stopped_broker_is_a_fault_only_until_it_has_restarted() {
    for (first, code) in [("9s", 0), ("25s", 3)] {
        let rest = format!(
            "producer = [{{ name = 'p', arrivals = {{ rate = '2/s', first = '{first}' }} }}]\n\
             fault = [{{ name = 'f', kind = 'shutdown', broker = 3, at = '1s', restart.after = '10s' }}]"
        );
        replay_with(&rest, "").code(code);
    }
}

#[test]
fn a_record_needs_only_the_links_to_its_leader() {
    for (broker, code) in [(1, 0), (2, 3)] {
        let cut = format!(
            "{{ name = 'f', kind = 'partition', from = 'c', to = {broker}, at = '5s', for = '5s' }}"
        );
        with_faults(&cut, "").code(code);
    }
}

#[test]
fn a_fault_of_the_reader_uses_the_producers_but_not_the_reverse() {
    let cut = |client| {
        format!("{{ name = 'f', kind = 'partition', from = '{client}', at = '5s', for = '5s' }}")
    };
    with_faults(&cut("c"), "").code(0);
    with_faults(&cut("p"), "")
        .code(3)
        .out_has("the readers took no part");
}

#[test]
fn a_reader_meets_a_fault_only_after_its_start() {
    let pause = "{ name = 'f', kind = 'pause', broker = 2, at = '5s', for = '4s' }";
    with_faults(
        pause,
        "--set consumer.c.start=7s --set consumer.c.auto.offset.reset=earliest",
    )
    .code(0);
    with_faults(pause, "--set consumer.c.start=20s").code(3);
}

#[test]
fn a_fault_without_a_length_acts_on_its_topic_until_the_end() {
    let change = |topic| format!("--set fault.f.topic={topic}");
    let lab = Lab::new();
    lab.write(
        "s.toml",
        "title = 't'\nduration = '20s'\nbrokers = 2
topic = [{ name = 'a', replicas = [1, 2] }, { name = 'b', replicas = [1, 2] }]
producer = [{ name = 'p', topic = 'a', arrivals = { rate = '2/s', first = '10s' } }, { name = 'q', topic = 'b', rate = '2/s' }]
fault = [{ name = 'f', kind = 'min-isr-change', topic = 'a', at = '1s', min.insync.replicas = 2 }]
expect = [{ that = 'x', of = 'topic a', holds = 'records_failed == 0' }]",
    );
    for (topic, code) in [("a", 0), ("b", 3)] {
        run_in(&lab, &format!("replay s.toml {OPTIONS} {}", change(topic))).code(code);
    }
}

#[test]
fn a_higher_rate_is_advised_only_while_the_load_runs() {
    let rest = "producer = [{ name = 'p', arrivals = { interval = '10s', first = '0s' } }]
fault = [{ name = 'f', kind = 'pause', broker = 1, at = '5s', for = '100ms' }]";
    replay_with(rest, "").code(3).out_has("try a higher rate");
}

#[test]
fn a_search_and_a_demonstration_report_fewer_parts() {
    let lab = Lab::with_files_of("scenarios/tests/unused");
    let search = |file| {
        format!(
            "isrlab fuzz {file}.toml --seeds 1 --no-files --no-shrink --set fuzz.kinds=pause --allow all"
        )
    };
    lab.run_line(&search("topic-without-producer"))
        .out_has("the topic payments took no part");
    lab.run_line(&search("bystander")).out_lacks("took no part");

    let violation = "invariant = [{ name = 'i', condition = 'isr_size == 0' }]\nexpect = [{ that = 'x', violates = 'i' }]";
    let crash = "fault = [{ name = 'f', kind = 'pause', broker = 5, at = '5s', for = '1s' }]";
    replay_with(&format!("{PRODUCER}\n{crash}\n{violation}"), "").code(0);
}

#[test]
fn the_name_of_a_part_needs_its_kind() {
    let lab = Lab::with_files_of("scenarios/tests/unused");
    lab.run_line("isrlab replay second-fault-misses.toml --allow second")
        .code(2)
        .err_has("did you mean \"fault.second\"?");
}

#[test]
fn one_name_accepts_all_unused_parts_of_its_kind_and_no_others() {
    let lab = Lab::with_files_of("cli/tests/results");
    let replay = |options: &str| {
        run_in(
            &lab,
            &format!("replay idle-topics.toml {OPTIONS} {options}"),
        )
    };
    let single_names = (1..=5).map(|number| format!("--allow topic.t{number} "));
    let single_names: Vec<_> = single_names.collect();

    replay("--allow unused.topics").code(0);
    replay(&single_names.concat()).code(0);
    replay(&single_names[1..].concat()).code(3);
    replay("--allow unused.faults --allow unused.producers --allow unused.subjects").code(3);

    // An expectation about an idle topic has tested nothing.
    let text = lab.read("idle-topics.toml");
    let about_idle = text.replace("holds = ", "of = 'topic t1', holds = ");
    lab.write("idle-topics.toml", about_idle);
    let line =
        format!("isrlab replay idle-topics.toml {OPTIONS} --allow unused.topics --format json");
    let results = lab.run_line(&line).code(3).json();
    let mut checks = results["checks"].as_array().unwrap().iter();
    assert!(checks.any(|total| {
        total["check"]["id"]["part"]["topic"] == "t1" && total["outcome"] == "incomplete"
    }));
}

#[test]
fn unused_faults_producers_and_subjects_each_have_one_name() {
    let crash = "{ name = 'f', kind = 'crash', broker = 2, at = '5s', restart.after = '15s' }";
    let missed = "{ name = 'g', kind = 'pause', broker = 5, at = '5s', for = '1s' }";
    let faults = format!("{crash}, {missed}");
    with_faults(&faults, "").code(3);
    with_faults(&faults, "--allow unused.faults").code(0);

    let late = "producer = [{ name = 'p', rate = '2/s' }, { name = 'q', arrivals = { interval = '1s', first = '1h' } }]";
    replay_with(late, "--allow producers").code(3);
    replay_with(late, "--allow unused.producers").code(0);

    replay("ofpart", "--allow unused.topics").code(3);
    replay("ofpart", "--allow unused.subjects").code(0);
}
