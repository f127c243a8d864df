//! Share groups under the rules of each Kafka version.

use isrlab_protocol::properties::Property;
use isrlab_protocol::share::{RecordState, ShareSettings};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Evaluation, Event, LagParts, NoObserver, Observer};
use isrlab_sim::summary::{BacklogState, LagSummary, METRICS, MetricId, ReadAt, RunSummary};

use crate::outcome::{simulate, spec};

/// One batch of this many records at 100 ms.
fn batch(records: u32) -> String {
    format!(
        "arrivals = {{ kind = 'recorded', times = ['100ms'] }}\n'records.per.request' = {records}"
    )
}

/// 1,000 batches of one record in the first second.
const SINGLES: &str =
    "arrivals = { rate = '1000/s', first = '1ms', until = '1001ms' }\n'records.per.request' = 1";

/// `group` has the keys of the share group, and may go on with further tables.
fn parse(profile: &str, producer: &str, group: &str) -> Result<Scenario, String> {
    let text = format!(
        "title = 't'\nduration = '40s'\nsample.every = '100ms'\ncompare = '{profile}'\nbrokers = 2\n\
         [[topic]]\nname = 't'\nreplicas = [1, 2]\n[[producer]]\nname = 'p'\n{producer}\n\
         [[share-group]]\nname = 'g'\n{group}"
    );
    Scenario::parse(&text, "share.toml").map_err(|error| error.to_string())
}

/// The values of all lag samples, without repetitions.
#[derive(Debug, Default)]
struct Samples {
    /// The acquired offsets with their delivery counts, unless there are none.
    acquired: Vec<Vec<(i64, u16)>>,
    reported: Vec<Option<i64>>,
    truth: Vec<i64>,
    acknowledged: u64,
    unprocessed: i64,
}

impl Observer for Samples {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Lag(sample) = event
            && sample.formula.is_recommended()
        {
            let LagParts::Share { leader, .. } = sample.parts else {
                return;
            };
            let acquired: Vec<(i64, u16)> = leader
                .runs()
                .filter(|(_, record)| record.state == RecordState::Acquired)
                .flat_map(|(run, record)| {
                    (run.first..=run.last).map(|at| (at, record.delivery_count))
                })
                .collect();
            self.acquired
                .extend((!acquired.is_empty()).then_some(acquired));
            self.reported.push(sample.reported);
            self.truth.push(sample.backlog);
        }
    }
}

impl Samples {
    fn of(profile: &str, producer: &str, group: &str) -> Samples {
        let scenario = parse(profile, producer, group).unwrap_or_else(|error| panic!("{error}"));
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let mut samples = Samples::default();
        let summary = simulate(&spec, 1, &mut samples);
        let lag = summary.at(ReadAt::EndOfLoad).lag.clone();
        samples.acknowledged = lag.groups.acknowledged;
        samples.unprocessed = lag.readers["g"].unprocessed();
        samples.acquired.dedup();
        samples.reported.dedup();
        samples.truth.dedup();
        samples
    }

    /// Returns how many records were acquired at a time.
    fn sizes(&self) -> Vec<usize> {
        self.acquired.iter().map(Vec::len).collect()
    }
}

#[test]
fn a_record_is_released_until_it_succeeds_or_reaches_the_delivery_limit() {
    for (times, deliveries, archived) in [(1, 2, 0), (4, 5, 0), (5, 5, 1), (100_000, 5, 1)] {
        let group = format!("release.every = 1\nrelease.times = {times}\nprocess.time = '1s'");
        let samples = Samples::of("kafka-4.4", &batch(1), &group);
        let expected: Vec<_> = (1..=deliveries).map(|count| vec![(0, count)]).collect();
        assert_eq!(samples.acquired, expected, "{times}");
        assert_eq!(samples.unprocessed, archived, "{times}");
        assert_eq!(samples.reported.last(), Some(&Some(0)), "{times}");
    }
    let error = parse("kafka-4.4", &batch(1), "release.times = 2").unwrap_err();
    assert!(error.contains("`release.every` in the same"), "{error}");
}

#[test]
fn records_that_are_processed_twice_after_a_reset_hide_no_archived_record() {
    for (times, archived) in [(1, 0), (5, 3)] {
        let group = format!(
            "release.every = 10\nrelease.times = {times}\nalter.at = ['20s']\nalter.to = [0]"
        );
        let samples = Samples::of("kafka-4.4", &batch(30), &group);
        assert_eq!(samples.unprocessed, archived);
    }
}

#[test]
fn a_reset_changes_only_the_unprocessed_records_that_it_delivers() {
    // The group skips the records 0 to 99, and processes the next 100.
    let producer = "arrivals = { kind = 'recorded', times = ['5s'], records = [200] }";
    for (offset, unprocessed) in [(200, 100), (150, 100), (70, 70), (0, 0)] {
        let group = format!("alter.at = ['2s', '20s']\nalter.to = [100, {offset}]");
        let samples = Samples::of("kafka-4.4", producer, &group);
        assert_eq!(samples.unprocessed, unprocessed, "{offset}");
    }
}

fn summary_of(producer: &str, group: &str) -> RunSummary {
    let scenario = parse("kafka-4.4", producer, group).unwrap();
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    simulate(&spec, 1, &mut Samples::default())
}

#[test]
fn a_backlog_of_jobs_that_always_fail_shrinks_without_throughput() {
    // Five deliveries of 20 ms archive one record, so 1,000 records take about 100 s.
    let group = "release.every = 1\nrelease.times = 5\nmax.poll.records = 1\nprocess.time = '20ms'";
    let summary = summary_of(SINGLES, group);
    let reader = &summary.at(ReadAt::EndOfLoad).lag.readers["g"];
    let growth = reader.backlog.growth_per_s();
    assert!((-10.0..-7.7).contains(&growth), "{growth}");
    assert_eq!(reader.backlog.throughput_per_s(), 0.0);
    assert_eq!(reader.unprocessed() + reader.backlog.records, 1_000);
}

#[test]
fn a_release_does_not_end_the_wait_of_a_fetch() {
    // Each of the four redeliveries waits, and the load ends at 40 s.
    let backlogs = ["9s", "11s"].map(|wait| {
        let group = format!("release.every = 1\nrelease.times = 5\nfetch.max.wait.ms = '{wait}'");
        Samples::of("kafka-4.4", &batch(1), &group).truth.pop()
    });
    assert_eq!(backlogs, [Some(0), Some(1)]);
}

#[test]
fn rises_have_a_value_after_two_reports_even_under_load() {
    let has_value = ["1h", "1s"].map(|interval| {
        let summary = summary_of(
            "rate = '20/s'",
            &format!("describe.interval = '{interval}'"),
        );
        let metric = &METRICS[MetricId::ReportedLagExcessRises as usize];
        metric.reading(&summary).is_some()
    });
    assert_eq!(has_value, [false, true]);
}

/// The expected deliveries and lags are those of a real Kafka 4.3.1.
#[test]
fn deliveries_shrink_near_the_limit() {
    let group = "forget.every = 1\nshare.record.lock.duration.ms = '2s'\nprocess.time = '2s'";
    for profile in ["kafka-4.2", "kafka-4.3", "kafka-4.4"] {
        let samples = Samples::of(profile, &batch(10), group);
        assert_eq!(
            samples.sizes(),
            [10, 10, 10, 5, 1, 1, 1, 1, 1, 5, 1, 1, 1, 1, 1]
        );
        assert!(
            samples
                .reported
                .ends_with(&[10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0].map(Some))
        );
    }
    let before = Samples::of("kafka-4.1", &batch(10), group);
    assert_eq!((before.sizes(), before.reported), (vec![10; 5], vec![None]));
}

#[test]
fn a_poll_takes_whole_batches_unless_it_is_limited() {
    for (profile, key, sizes) in [
        ("kafka-4.0", "", &[10][..]),
        ("kafka-4.4", "", &[10]),
        (
            "kafka-4.2",
            "share.acquire.mode = 'record_limit'",
            &[4, 4, 2],
        ),
    ] {
        let group = format!("max.poll.records = 4\nprocess.time = '1s'\n{key}");
        assert_eq!(
            Samples::of(profile, &batch(10), &group).sizes(),
            sizes,
            "{profile}"
        );
    }
}

#[test]
fn the_lock_limit_cuts_a_fetch_from_4_2_on() {
    let group = "start = '2s'\nshare.auto.offset.reset = 'earliest'\nprocess.time = '5s'\n\
                 group.share.partition.max.record.locks = 150";
    for (profile, producer, first) in [
        ("kafka-4.0", SINGLES, 1_000),
        ("kafka-4.1", SINGLES, 500),
        ("kafka-4.2", SINGLES, 150),
        (
            "kafka-4.2",
            &SINGLES.replace("request' = 1", "request' = 100"),
            200,
        ),
    ] {
        let producer = format!("{producer}\n'record.bytes' = 10");
        assert_eq!(
            Samples::of(profile, &producer, group).sizes()[0],
            first,
            "{profile}"
        );
    }
}

/// The followers have long fetched these batches when the group reads them.
#[test]
fn a_late_group_still_sees_batches_of_different_sizes() {
    let sizes: Vec<usize> = (0..150).map(|index| 1 + index % 3).collect();
    let times: Vec<String> = (1..=150).map(|index| format!("{}ms", 20 * index)).collect();
    let producer =
        format!("arrivals = {{ kind = 'recorded', times = {times:?}, records = {sizes:?} }}");
    let group = "start = '5s'\nshare.auto.offset.reset = 'earliest'\n\
                 max.poll.records = 1\nprocess.time = '150ms'";
    assert_eq!(Samples::of("kafka-4.4", &producer, group).sizes(), sizes);
}

#[test]
fn a_new_group_starts_at_the_end_and_has_no_lag_until_it_writes() {
    let latest = Samples::of("kafka-4.4", &batch(10), "start = '5s'");
    assert_eq!(
        (latest.acknowledged, latest.reported, latest.truth),
        (0, vec![None], vec![0])
    );
    let group = "start = '5s'\n[settings]\nshare.auto.offset.reset = 'earliest'";
    let earliest = Samples::of("kafka-4.4", &batch(10), group);
    assert_eq!(
        (earliest.acknowledged, earliest.reported),
        (10, vec![None, Some(0)])
    );
}

#[test]
fn each_member_has_its_own_processing_time() {
    let group = "process.time = ['1s', '10s']\nmax.poll.records = 1";
    assert_eq!(
        Samples::of("kafka-4.4", SINGLES, group).acknowledged,
        39 + 3
    );
}

/// The slow member gets one of the first three records, and holds it to the end.
#[test]
fn idle_members_take_turns_in_any_order() {
    let producer = "arrivals = { rate = '1/s', first = '1s', until = '10500ms' }";
    for times in ["'1h', '0s', '0s'", "'0s', '1h', '0s'", "'0s', '0s', '1h'"] {
        let group = format!(
            "process.time = [{times}]\nfetch.max.wait.ms = '20s'\nshare.record.lock.duration.ms = '1h'"
        );
        let samples = Samples::of("kafka-4.4", producer, &group);
        assert_eq!(
            (samples.acknowledged, samples.truth.last()),
            (9, Some(&1)),
            "{times}"
        );
    }
}

#[test]
fn a_poll_takes_longer_for_each_record() {
    for (times, acknowledged) in [
        // A poll takes 1 s + 10 · 0.2 s.
        ("process.time = '1s'\nrecord.process.time = '200ms'", 130),
        ("record.process.time = ['300ms', '1500ms']", 130 + 20),
    ] {
        let group = format!("max.poll.records = 10\nshare.acquire.mode = 'record_limit'\n{times}");
        let samples = Samples::of("kafka-4.4", &batch(500), &group);
        assert_eq!(samples.acknowledged, acknowledged, "{times}");
    }
}

#[test]
fn a_value_that_kafka_refuses_gets_a_note() {
    let notes = |group: &str| parse("kafka-4.4", SINGLES, group).unwrap().notes(&[]);
    assert_eq!(
        notes("[settings]\ngroup.share.delivery.count.limit = 11"),
        ["group.share.delivery.count.limit is 11; a real broker accepts only 2 to 10"]
    );
    assert_eq!(
        notes("share.partition.max.record.locks = 99"),
        ["share.partition.max.record.locks is 99; a real broker accepts only 100 to 10000"]
    );
    assert!(
        notes("group.share.delivery.count.limit = 10\nshare.delivery.count.limit = 25").is_empty()
    );
}

#[test]
fn a_clean_election_drops_no_records() {
    let producer = "arrivals = { rate = '100/s', until = '30s' }";
    let fault = "[[fault]]\nname = 'a'\nkind = 'crash'\nbroker = 1\nat = '5s'";
    let samples = Samples::of("kafka-4.4", producer, fault);
    assert!(samples.acknowledged >= 3_000, "{}", samples.acknowledged);
    assert_eq!(samples.unprocessed, 0);
}

/// The group has finished 100 records that only the old leader had. It skips the next 30.
#[test]
fn an_unclean_election_makes_the_lag_negative() {
    let producer =
        "acks = 1\narrivals = { kind = 'recorded', times = ['15s', '35s'], records = [100, 30] }";
    let faults = "[settings]\nunclean.leader.election.enable = true\n\
                  broker.session.timeout.ms = '3s'\nbroker.heartbeat.interval.ms = '1s'\n\
                  [[fault]]\nname = 'a'\nkind = 'crash'\nbroker = 2\nat = '1s'\nrestart.after = '24s'\n\
                  [[fault]]\nname = 'b'\nkind = 'crash'\nbroker = 1\nat = '18s'";
    let samples = Samples::of("kafka-4.4", producer, faults);
    assert_eq!(
        (
            samples.acknowledged,
            samples.unprocessed,
            samples.truth.last()
        ),
        (100, 30, Some(&0))
    );
    assert!(
        samples
            .reported
            .ends_with(&[Some(0), Some(-100), Some(-70)]),
        "{samples:?}"
    );
}

/// Returns the records that a group acknowledges in 10 s. `partitions` lead on three brokers in turn.
/// The first `filled` have 2,000 records of 100 bytes each, in batches of 10.
fn acknowledged(profile: &str, (partitions, filled): (u32, u32), group: &str) -> u64 {
    let replicas: Vec<_> = (0..partitions)
        .map(|partition| [partition % 3 + 1, (partition + 1) % 3 + 1])
        .collect();
    let producers: String = (0..filled).map(|partition| {
        format!(
            "[[producer]]\nname = 'p{partition}'\npartition = {partition}\nrecord.bytes = 100\nrecords.per.request = 10\n\
             arrivals = {{ kind = 'constant', first = '0s', interval = '2ms', until = '400ms' }}\n"
        )
    }).collect();
    let text = format!(
        "title = 't'\nduration = '11s'\nsample.every = '1s'\ncompare = 'kafka-{profile}'\nbrokers = 3\n\
         [[topic]]\nname = 't'\nreplicas = {replicas:?}\n{producers}\
         [[share-group]]\nname = 'g'\nstart = '1s'\nshare.auto.offset.reset = 'earliest'\n\
         max.poll.records = 10\n{group}"
    );
    lag_of(&text).groups.acknowledged
}

fn lag_of(text: &str) -> LagSummary {
    let summary = simulate(&spec(text), 1, &mut NoObserver);
    summary.at(ReadAt::EndOfLoad).lag.clone()
}

#[test]
fn a_partition_at_its_lock_limit_gets_no_part_of_a_fetch() {
    let text = "title = 't'\ncompare = 'kafka-4.4'\nbrokers = 1
        topic = [{ name = 't', replicas = [[1], [1]] }]
        [[producer]]\nname = 'a'\npartition = 0\nrecord.bytes = 100\nrate = '100/s'
        [[producer]]\nname = 'b'\npartition = 1\nrecord.bytes = 100\nrecords.per.request = 50
        arrivals = { kind = 'recorded', times = ['10500ms'] }
        [[share-group]]\nname = 'g'\nforget.every = 60\nshare.partition.max.record.locks = 100
        fetch.min.bytes = 4000\nfetch.max.bytes = 6000\nfetch.max.wait.ms = 1000";
    // With half of `fetch.max.bytes`, the 50 records would wait until 11 s.
    let [before, after] =
        [10_400, 10_800].map(|ms| lag_of(&format!("duration = '{ms}ms'\n{text}")).groups);
    assert_eq!(after.acknowledged - before.acknowledged, 50);
}

/// Three partitions, of which only the first gets records. It ends inside the group's table.
const ONE_OF_THREE: &str = "title = 't'\nduration = '59s'\ncompare = 'kafka-4.4'\nbrokers = 3
    topic = [{ name = 't', replicas = [[1, 2], [2, 3], [3, 2]] }]
    producer = [{ name = 'p', partition = 0, rate = '20/s' }]
    [[share-group]]\nname = 'g'\n";

#[test]
fn batches_that_are_being_processed_are_no_backlog() {
    // A batch arrives each second, and takes 7.5 s.
    for (members, is_behind) in [(12, false), (6, true)] {
        let lag = lag_of(&format!(
            "title = 't'\nduration = '120s'\ncompare = 'kafka-4.4'\nbrokers = 1
            topic = [{{ name = 't', replicas = [1] }}]
            producer = [{{ name = 'p', rate = '1/s', records = 150, record.bytes = 100 }}]
            [[share-group]]\nname = 'g'\nmembers = {members}
            record.process.time = '50ms'\nmax.poll.records = 5"
        ));
        assert_eq!(lag.readers["g"].backlog.progress().is_behind(), is_behind);
    }
}

#[test]
fn the_end_of_a_large_batch_is_no_recovery() {
    let lag = lag_of(
        "title = 't'\nduration = '60s'\nsample.every = '3s'\ncompare = 'kafka-4.4'\nbrokers = 1
        topic = [{ name = 't', replicas = [1] }]
        share-group = [{ name = 'g', members = 1, record.process.time = '50ms' }]
        [[producer]]\nname = 'p'\nrecords = 130\nrecord.bytes = 100
        arrivals = { kind = 'recorded', times = ['100ms', '58s'] }",
    );
    assert_eq!(
        lag.readers["g"].backlog.progress(),
        BacklogState::KeepsUp(None)
    );
}

#[test]
fn a_large_batch_does_not_hide_a_backlog() {
    // A batch takes 23.8 s.
    let once = "arrivals = { rate = '1/s', first = '1s', until = '1100ms' }
        [[producer]]\nname = 'q'\nrecord.bytes = 100";
    let cut = "[[fault]]\nname = 'f'\nkind = 'partition'\nfrom = 'g'\nat = '105s'\nfor = '1m'";
    for load in [
        "rate = '0.05/s'".to_owned(),
        format!("{once}\narrivals = {{ rate = '12/s', first = '100s' }}"),
        format!("{once}\nrate = '1/s'\n{cut}"),
    ] {
        let lag = lag_of(&format!(
            "title = 't'\nduration = '120s'\ncompare = 'kafka-4.4'\nbrokers = 1
            topic = [{{ name = 't', replicas = [1] }}]
            [[share-group]]\nname = 'g'\nmembers = 1
            record.process.time = '170ms'\nmax.poll.records = 5
            [[producer]]\nname = 'p'\nrecords = 140\nrecord.bytes = 100\n{load}"
        ));
        assert!(lag.readers["g"].backlog.progress().is_behind(), "{load}");
    }
}

#[test]
fn regular_waits_are_no_backlog() {
    // 120 records arrive during the waits at the two other brokers.
    let limited = "share.acquire.mode = 'record_limit'\nfetch.max.wait.ms = 3000";
    for (group, is_behind) in [
        (limited, false),
        (&format!("{limited}\nmax.poll.records = 60"), true),
        ("write.latency = '2s'", false),
        ("[link.producer]\nlatency = '2s'", false),
    ] {
        let progress = lag_of(&format!("{ONE_OF_THREE}{group}")).readers["g"]
            .backlog
            .progress();
        assert_eq!(progress.is_behind(), is_behind, "{group}: {progress:?}");
    }
}

#[test]
fn a_crash_has_the_same_effect_however_often_lags_are_sampled() {
    let run = |every: &str, group: &str, at: &str| {
        let fault = format!("[[fault]]\nname = 'f'\nkind = 'crash'\nbroker = 1\nat = '{at}'");
        let lag = lag_of(&format!(
            "sample.every = '{every}'\n{ONE_OF_THREE}{group}\n{fault}"
        ));
        (
            lag.readers["g"].backlog.records,
            lag.readers["g"].unprocessed(),
        )
    };
    // The group starts while the partition has no leader.
    assert_eq!(
        run("10ms", "start = '6s'", "5s"),
        run("10s", "start = '6s'", "5s")
    );
    // The run ends without a leader, after 55.9 s of 20 records per second.
    assert_eq!(
        run(
            "10s",
            "process.time = '1h'\nshare.record.lock.duration.ms = '1h'",
            "55900ms"
        ),
        (1_118, 0)
    );
}

#[test]
fn round_trips_and_waits_limit_the_polls() {
    let (far, limit) = (
        "[link.far]\nclient.producer = 'g'\nlatency = '50ms'",
        "share.acquire.mode = 'record_limit'",
    );
    for (partitions, group, polls) in [
        // Poll n is acknowledged after n round trips and a half.
        ((1, 1), far.to_owned(), 99),
        // Empty brokers cost nothing. The others work in parallel, each with one limit for all partitions.
        ((3, 1), far.to_owned(), 99),
        ((6, 6), far.to_owned(), 3 * 99),
        ((6, 6), format!("{limit}\n{far}"), 99),
        // A commit is another round trip.
        ((1, 1), format!("fetch.interval = '50ms'\n{far}"), 40),
        ((3, 1), format!("{limit}\nfetch.max.wait.ms = 250"), 20),
        // A response waits for the write. Only one of three members has the partition with records.
        (
            (3, 1),
            "members = 3\nwrite.latency = '250ms'".to_owned(),
            20,
        ),
        ((1, 1), "fetch.min.bytes = '1MB'".to_owned(), 19),
    ] {
        assert_eq!(
            acknowledged("4.4", partitions, &group),
            10 * polls,
            "{partitions:?} {group}"
        );
    }
}

#[test]
fn faults_of_the_network_and_of_leaders_stop_a_member() {
    for (fault, polls) in [
        // Polls end at 2 s, 3 s and so on. The second one is acknowledged at 7.5 s.
        ("kind = 'pause'\nbroker = 1\nfor = '5s'", 5),
        // TCP retransmits that acknowledgement at 9.7 s.
        ("kind = 'partition'\nfrom = ['g']\nfor = '5s'", 3),
        // The second one is not acknowledged, and the member moves to the new leader.
        ("kind = 'election'\nleader = 2", 8),
        // A response of 1,096 bytes takes another second.
        (
            "kind = 'slow-network'\nbroker = 1\nnetwork.bandwidth = '1096B/s'\nfor = '8500ms'",
            5,
        ),
    ] {
        let group = format!("process.time = '1s'\n[[fault]]\nname = 'f'\nat = '2500ms'\n{fault}");
        assert_eq!(acknowledged("4.4", (1, 1), &group), 10 * polls, "{fault}");
    }
}

/// The response with the first records is lost, and their locks last beyond the run.
#[test]
fn a_closed_connection_releases_records_from_4_1_on() {
    let group = "request.timeout.ms = '2s'\n[[fault]]\nname = 'f'\nkind = 'partition'\n\
                 from = [1]\nto = ['g']\nboth.ways = false\nat = '900ms'\nfor = '3s'";
    assert_eq!(
        ["4.0", "4.1"].map(|profile| acknowledged(profile, (1, 1), group)),
        [0, 2_000]
    );
}

fn settings(scenario: &Scenario) -> ShareSettings {
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    spec.lag.share_groups[0].settings
}

#[test]
fn the_most_specific_setting_wins() {
    let key = "share.partition.max.record.locks";
    for (profile, group, locks) in [
        ("kafka-4.0", String::new(), 200),
        ("kafka-4.1", String::new(), 2_000),
        ("kafka-4.4", format!("[settings]\ngroup.{key} = 7"), 7),
        (
            "kafka-4.4",
            format!("[settings]\ngroup.{key} = 7\n{key} = 8"),
            8,
        ),
        (
            "kafka-4.4",
            format!("group.{key} = 9\n[settings]\n{key} = 8"),
            9,
        ),
        ("kafka-4.4", format!("group.{key} = 9\n{key} = 10"), 10),
    ] {
        let scenario = parse(profile, SINGLES, &group).unwrap();
        assert_eq!(
            settings(&scenario).max_record_locks,
            locks,
            "{profile} {group}"
        );
    }
    let set = [("group.share.delivery.count.limit", "3")];
    let scenario = parse("kafka-4.4", SINGLES, "").unwrap();
    assert_eq!(
        settings(&scenario.with_overrides(&set).unwrap()).delivery_count_limit,
        3
    );
}

#[test]
fn errors_name_the_versions_that_have_a_key() {
    for (profile, group, message) in [
        ("kafka-3.9", "", "kafka-4.0 to kafka-4.4"),
        (
            "kafka-4.1",
            "share.acquire.mode = 'record_limit'",
            ": kafka-4.2 to kafka-4.4",
        ),
        (
            "kafka-4.2",
            "[settings]\nshare.delivery.count.limit = 3",
            ": kafka-4.3 to kafka-4.4",
        ),
        (
            "kafka-4.4",
            "[settings]\ngroup.share.max.delivery.count.limit = 4",
            "at least 5",
        ),
        (
            "kafka-4.4",
            "members = 3\nprocess.time = ['1s', '2s']",
            "one for each member",
        ),
    ] {
        let error = parse(profile, SINGLES, group).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn without_a_minimum_a_member_does_not_wait_at_empty_brokers() {
    let text = ONE_OF_THREE.replace("59s", "5s")
        + "share.acquire.mode = 'record_limit'\nfetch.max.wait.ms = 9000\nfetch.min.bytes";
    let [eager, waiting] =
        [0, 1].map(|bytes| lag_of(&format!("{text} = {bytes}")).groups.acknowledged);
    assert!(eager > 90 && waiting < 10, "{eager} {waiting}");
    let without_wait = format!("{text} = 1").replace("wait.ms = 9000", "wait.ms = 0");
    assert!(lag_of(&without_wait).groups.acknowledged > 90);
}

#[test]
fn the_counts_include_the_records_that_are_finished_while_the_run_settles() {
    let scenario = parse(
        "kafka-4.4",
        &batch(10),
        "start = '39990ms'\nshare.auto.offset.reset = 'earliest'\nprocess.time = '15ms'",
    )
    .unwrap();
    let summary = crate::outcome::safe_run(&scenario, &scenario.profiles()[0], 1);
    let acknowledged = |at| summary.at(at).lag.groups.acknowledged;
    assert_eq!(
        [ReadAt::EndOfLoad, ReadAt::Settled].map(acknowledged),
        [0, 10]
    );
}

/// The only record is archived when its lock expires. The leader passes it even if that write fails.
#[test]
fn a_fail_over_lowers_a_start_offset_that_was_not_persisted() {
    let group = "forget.every = 1\nshare.delivery.count.limit = 2\n\
                 group.share.record.lock.duration.ms = '1s'\nfail.overs = ['5s']\n";
    let fault = "[[fault]]\nname = 'f'\nkind = 'share-write-fails'\nshare-group = 'g'\nat = '1s'\nfor = '3s'";
    let evaluations = ["", fault].map(|fault| {
        let scenario = parse("kafka-4.4", &batch(1), &format!("{group}{fault}")).unwrap();
        let summary = crate::outcome::safe_run(&scenario, &scenario.profiles()[0], 1);
        summary
            .history
            .evaluations
            .get(Property::StartOffsetNeverBack)
    });
    let fell = Evaluation::NotPromised("not promised after a fail-over");
    assert_eq!(evaluations, [Some(Evaluation::Held), Some(fell)]);
}

/// No fetch times out during the load, so only a completed write can end its wait.
#[test]
fn the_version_decides_which_writes_end_the_wait_of_a_fetch() {
    let acknowledged = |producer: &str, keys: &str| {
        let group = format!(
            "write.latency = '1s'\nfetch.max.wait.ms = '50s'\nrequest.timeout.ms = '60s'\n{keys}"
        );
        ["kafka-4.0", "kafka-4.1", "kafka-4.2"]
            .map(|profile| Samples::of(profile, producer, &group).acknowledged)
    };
    assert_eq!(acknowledged(&batch(1), "release.every = 1"), [1, 1, 0]);
    let two = batch(1).replace("'100ms'", "'100ms', '200ms'");
    assert_eq!(
        acknowledged(&two, "group.share.partition.max.record.locks = 1"),
        [1, 2, 2]
    );
}

/// A member holds the first batch, 0 to 4. The deletion stops within the second, 5 to 9.
#[test]
fn a_partly_deleted_batch_is_delivered_and_can_stall_the_partition() {
    let producer = batch(5).replace("'100ms'", "'100ms', '3s', '5s'");
    let group = "process.time = ['20s', '0s']\nlog.start.at = ['2s']\nlog.start.to = [8]\nmax.poll.records = 2";
    let whole = Samples::of("kafka-4.4", &producer, &group.replace("'0s'", "'1s'"));
    assert!(
        whole
            .acquired
            .iter()
            .any(|acquired| acquired.contains(&(5, 1)))
    );
    assert_eq!(whole.truth.last(), Some(&0));
    let limited = Samples::of(
        "kafka-4.4",
        &producer,
        &format!("{group}\nshare.acquire.mode = 'record_limit'"),
    );
    assert_eq!(limited.truth.last(), Some(&7));
}
