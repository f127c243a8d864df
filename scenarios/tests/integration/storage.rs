//! Stored records, retention, and consumers that start later.

use isrlab_protocol::Profile;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Allowance, Cause, Change, Evaluation, Event, Interest, IsrChangeKind, Observer, RecordEvent,
    Span,
};
use isrlab_sim::history::Recovery;
use isrlab_sim::summary::{ReadAt, RunSummary};

use crate::outcome::simulate;

const IDLE: &str = "arrivals.rate = '1/s', arrivals.until = '1ms'";
const LOSES_DISK: &str = "kind = 'disk-loss', restart.after = '1s'";

#[derive(Default)]
struct Run {
    summary: RunSummary,
    /// The second and the new log start offset of each deletion.
    log_starts: Vec<(u64, i64)>,
    /// The partition and the records of each read.
    reads: Vec<(u32, Span)>,
    first_read: Option<SimTime>,
    /// The second of the last ISR expansion.
    joined: Option<u64>,
}

impl Observer for Run {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Record(event) => {
                let second = at.as_millis() / 1_000;
                match *event {
                    RecordEvent::Expired { span, .. } => {
                        self.log_starts.pop_if(|last| last.0 == second);
                        self.log_starts.push((second, span.end));
                    }
                    RecordEvent::Read {
                        partition, span, ..
                    } => {
                        self.first_read.get_or_insert(at);
                        self.reads.push((partition.0, span));
                    }
                    _ => {}
                }
            }
            Event::Change(Change::Isr(change)) if change.kind == IsrChangeKind::Expand => {
                self.joined = Some(at.as_millis() / 1_000);
            }
            _ => {}
        }
    }
}

/// Three of four brokers have topic `a`. `topic` and `producer` are further keys of their tables.
fn text(topic: &str, producer: &str, rest: &str) -> String {
    format!(
        "title = 'T'\ntimer.phases = 'fixed'\nduration = '150s'\nbrokers = 4\n\
         topic = [{{ name = 'a', replicas = [1, 2, 3], {topic} }}]\n\
         producer = [{{ name = 'app', topic = 'a', acks = 'all', record.bytes = 1000, {producer} }}]\n{rest}"
    )
}

fn run_under(profile: &Profile, text: &str) -> Run {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let mut run = Run::default();
    run.summary = simulate(&scenario.cluster_spec(profile).unwrap(), 1, &mut run);
    run
}

fn run(text: &str) -> Run {
    run_under(&"kafka-4.4".parse().unwrap(), text)
}

fn all_disks_fail(at: &str) -> String {
    let fault = |id| format!("{{ name = 'f{id}', {LOSES_DISK}, broker = {id}, at = '{at}' }}");
    format!("fault = [{}]\n", [1, 2, 3].map(fault).join(", "))
}

#[test]
fn stored_records_survive_faults_under_every_profile() {
    let rest = "settings.log.retention.check.interval.ms = '7s'
        consumer = [{ name = 'c', start = '3s', auto.offset.reset = 'earliest' }]
        fault = [
            { name = 'crash', kind = 'crash', broker = 1, at = '1s', restart.after = '40s' },
            { name = 'disk', kind = 'disk-loss', broker = 3, at = '50s', restart.after = '40s' },
            { name = 'move', kind = 'reassignment', replicas = [4, 3, 1], at = '120s' },
        ]";
    for topic in ["", ", retention.bytes = '20MB', segment.bytes = '20kB'"] {
        let text = text(&format!("size = '20MB'{topic}"), "rate = '5/s'", rest);
        for profile in Profile::VERSIONS.iter() {
            let run = run_under(profile, &text);
            let (history, name) = (&run.summary.history, profile.name());
            // Before 0.11, followers truncate committed records after each election.
            for violation in &history.violations {
                let found = (violation.property.name(), violation.cause.name());
                assert_eq!(found, ("candidates-complete", "KAFKA-1211"), "{name}");
            }
            assert_eq!(history.records.stored, 20_000);
            assert!(history.reads.read > 20_500, "{name}");
            assert!(run.joined >= Some(120), "{name}");
            assert_eq!(run.log_starts.is_empty(), topic.is_empty(), "{name}");
        }
    }
}

#[test]
fn an_empty_replica_copies_the_stored_and_the_produced_bytes() {
    let rest = "link.follower = { latency = '1ms', bandwidth = '1MB' }
        fault = [{ name = 'f', kind = 'reassignment', replicas = [1, 2, 4], at = '50s' }]";
    // A second producer alternates with the first. Together they write 10 MB.
    let small = "arrivals.rate = '10/s', arrivals.until = '50s' }, \
        { name = 'big', acks = 'all', record.bytes = 19000, arrivals.rate = '10/s', arrivals.until = '50s'";
    let run = run(&text("size = '40MB'", small, rest));
    assert!(matches!(run.joined, Some(99 | 100)), "{:?}", run.joined);
}

#[test]
fn losing_stored_records_is_a_loss() {
    let run = run(&text(
        "size = '2000GB', record.bytes = 100",
        IDLE,
        &all_disks_fail("5s"),
    ));
    let history = run.summary.history;
    assert_eq!(history.records.stored, 20_000_000_000);
    assert!(history.records.lost >= history.records.stored);
    for loss in history.losses {
        assert_eq!(loss.cause, Cause::DiskLoss);
        assert_eq!(loss.allowed_by, Some(Allowance::DestroyedCopies(1)));
    }
}

#[test]
fn retention_by_size_deletes_whole_segments_which_are_not_lost() {
    let topic = "size = '10MB', retention.bytes = '10MB', segment.bytes = '480kB'";
    let rest = all_disks_fail("130s") + "settings.log.retention.check.interval.ms = '40s'";
    let run = run(&text(
        topic,
        "arrivals.rate = '10/s', arrivals.until = '125s'",
        &rest,
    ));
    assert_eq!(run.log_starts, [(80, 480), (120, 960)]);
    let records = run.summary.history.records;
    assert_eq!((records.kept, records.lost), (960, 10_000 + 1_250 - 960));
}

#[test]
fn retention_by_time_deletes_stored_records_evenly_and_then_new_ones() {
    let settings = "settings = { log.retention.minutes = 1, log.retention.hours = 9, \
        log.retention.bytes = -1, log.segment.bytes = 1061, log.retention.check.interval.ms = '30s' }";
    let producer = "arrivals.rate = '10/s', arrivals.first = '50ms', arrivals.until = '80s'";
    let expected = [
        (30, 800),
        (60, 1_600),
        (90, 1_900),
        (120, 2_200),
        (150, 2_400),
    ];
    let limited = run(&text("size = '1600kB'", producer, settings));
    assert_eq!(limited.log_starts, expected);
    let unlimited = run(&text("size = '1MB', retention.ms = -1", producer, settings));
    assert_eq!(unlimited.log_starts, []);
}

#[test]
fn a_new_record_keeps_a_stored_segment_under_every_profile() {
    let topic = "size = '1kB', retention.ms = '60s'";
    let producer = "arrivals = { kind = 'recorded', times = ['20s'] }";
    let text = text(
        topic,
        producer,
        "settings.log.retention.check.interval.ms = '30s'",
    );
    for profile in Profile::VERSIONS.iter() {
        let run = run_under(profile, &text);
        assert_eq!(run.log_starts, [(90, 2)], "{}", profile.name());
        let result = run
            .summary
            .history
            .evaluations
            .get(Property::RetentionKeepsRecent);
        assert_eq!(result, Some(Evaluation::Held), "{}", profile.name());
    }
}

#[test]
fn deleted_records_stay_deleted_after_a_failover() {
    let rest = "consumer = [{ name = 'c', start = '50s', auto.offset.reset = 'earliest' }]
        fault = [
            { name = 'delete', kind = 'delete-records', at = '10s' },
            { name = 'stop', kind = 'shutdown', broker = 1, at = '40s', restart.after = '1s' },
        ]";
    let history = run(&text("", THIRTY, rest)).summary.history;
    assert_eq!(history.reads.read, 20);
    let result = history.evaluations.get(Property::FollowsLogStart);
    assert_eq!(result, Some(Evaluation::Held));
}

/// One record in the middle of each of the first 30 seconds.
const THIRTY: &str = "arrivals.rate = '1/s', arrivals.first = '500ms', arrivals.until = '30s'";
const CHECKS: &str = "settings.log.retention.check.interval.ms = '20s'\n";

impl Run {
    fn early_and_late(&self) -> (u64, u64) {
        let stats = self.summary.timestamps;
        (stats.deleted_early, stats.kept_late)
    }
}

#[test]
fn segments_roll_and_expire_by_their_timestamps() {
    let whole = "retention.ms = '25s'";
    let tens = "retention.ms = '25s', segment.ms = 9500";
    let overwritten = &format!("{tens}, message.timestamp.type = 'LogAppendTime'")[..];
    let on_time = &[(40, 10), (60, 30)][..];
    #[rustfmt::skip]
    let rows = [
        ("4.4", whole, "", &[(60, 30)][..], (0, 0)),
        ("4.4", tens, "", on_time, (0, 0)),
        ("4.4", tens, "clock.offset = '0s'", on_time, (0, 0)),
        ("4.4", tens, "clock.offset = '10s'", &[(60, 20), (80, 30)], (0, 20)),
        ("4.4", tens, "clock.offset = '-10s'", &[(40, 20), (60, 30)], (10, 0)),
        ("4.4", "", "clock.offset = '-30d'", &[(20, 20), (40, 30)], (30, 0)),
        ("4.4", "", "clock.offset = '-6d'", &[], (0, 0)),
        ("4.4", "size = '1MB'", "clock.offset = '-30d'", &[], (0, 0)),
        ("4.4", "", "timestamp.unit = 's'", &[(20, 20), (40, 30)], (30, 0)),
        ("3.9", tens, "timestamp.unit = 'ns'", &[], (0, 30)),
        ("4.4", tens, "timestamp.unit = 'none'", on_time, (0, 0)),
        ("4.4", overwritten, "clock.offset = '-30d'", on_time, (0, 0)),
        ("0.10.1", tens, "clock.offset = '30d'", &[], (0, 30)),
        ("0.10.0", tens, "clock.offset = '30d'", on_time, (0, 0)),
        ("0.8.2", tens, "clock.offset = '-30d'", on_time, (0, 0)),
    ];
    for (version, topic, clock, log_starts, counts) in rows {
        let text = text(topic, &format!("{THIRTY}, {clock}"), CHECKS);
        let run = run_under(&format!("kafka-{version}").parse().unwrap(), &text);
        assert_eq!(
            (&run.log_starts[..], run.early_and_late()),
            (log_starts, counts),
            "{version}: {text}"
        );
    }
}

#[test]
fn one_record_from_the_future_keeps_all_later_segments_unless_it_is_truncated() {
    // A segment holds ten batches, each with its header and one record.
    let topic = "retention.ms = '25s', segment.bytes = 10610";
    let producers = format!(
        "{THIRTY} }}, {{ name = 'fast', acks = '1', clock.offset = '30m', record.bytes = 1000, \
         arrivals = {{ rate = '1/s', first = '15s', until = '15100ms' }}"
    );
    // It rolls a segment of five records, which are older than 25 s at the check at 40 s.
    let rolled = run(&text(
        "retention.ms = '25s', segment.ms = 9500",
        &producers,
        CHECKS,
    ));
    assert_eq!(
        (rolled.early_and_late(), rolled.log_starts),
        ((0, 16), vec![(40, 15)])
    );
    let crash = "{ name = 'crash', kind = 'crash', broker = 1, at = '15200ms' }";
    let with = |faults: &str| {
        run(&text(
            topic,
            &producers,
            &format!("{CHECKS}fault = [{faults}]"),
        ))
    };
    for kept in [with(""), with(crash)] {
        assert_eq!(
            (kept.early_and_late(), kept.log_starts),
            ((0, 21), vec![(40, 10)])
        );
    }
    let cut = "{ name = 'cut', kind = 'partition', from = [1], to = [2, 3], at = '14900ms', for = '99s' }";
    let truncated = with(&format!("{cut}, {crash}"));
    // The records from 15 on wait for the election in one batch, which begins a new segment.
    assert_eq!(truncated.log_starts, [(40, 15), (60, 30)]);
}

#[test]
fn retention_stops_at_the_high_watermark() {
    let rest = format!(
        "{CHECKS}fault = [{{ name = 'f', kind = 'pause', broker = 3, at = '17s', for = '4s' }}]"
    );
    let producer = format!("{THIRTY}, clock.offset = '-30d'");
    let run = run(&text("segment.bytes = 5305", &producer, &rest));
    assert_eq!(run.log_starts, [(20, 15), (40, 30)]);
}

#[test]
fn a_follower_deletes_by_its_own_clock() {
    let rest = "broker = [{ id = 2, clock.offset = '30d' }]
        fault = [{ name = 'f', kind = 'shutdown', broker = 1, at = '45s' }]
        consumer = [{ name = 'c', start = '55s', auto.offset.reset = 'earliest' }]";
    let run = run(&text("", THIRTY, &format!("{CHECKS}{rest}")));
    assert_eq!((run.early_and_late(), run.reads), ((30, 0), vec![]));
    // The records are gone from its election on, even if no check follows.
    assert_eq!(run.log_starts, [(45, 30)]);
}

#[test]
fn mirrored_records_keep_their_age() {
    let topics = "size = '160kB', retention.ms = '160d' }, \
        { name = 'b', replicas = [2, 3], retention.ms = '1h'";
    let rest = format!("{CHECKS}mirror = [{{ name = 'm', source = 'a', target = 'b' }}]");
    let run = run(&text(
        topics,
        "arrivals.rate = '1/s', arrivals.first = '99s'",
        &rest,
    ));
    assert_eq!(
        (run.early_and_late(), run.log_starts),
        ((0, 0), vec![(20, 160)])
    );
}

#[test]
fn retention_overtakes_a_slow_follower_and_a_slow_consumer() {
    let rest = "settings.log.retention.check.interval.ms = '20s'
        link.follower = { latency = '1ms', bandwidth = '1MB' }
        consumer = [{ name = 'c', auto.offset.reset = 'earliest', rate = '1000/s' }]
        fault = [{ name = 'f', kind = 'reassignment', replicas = [1, 2, 4], at = '1s' }]";
    let topic = "size = '1GB', retention.ms = '1m', segment.bytes = '1MB'";
    let run = run(&text(topic, "rate = '5/s'", rest));
    assert!(matches!(run.joined, Some(60..=63)), "{:?}", run.joined);
    let history = run.summary.history;
    assert_eq!(history.violations, []);
    assert_eq!(history.recovery, Recovery::Held);
    assert!(history.reads.missed > 900_000);
    assert_eq!(
        history.reads.missed + history.reads.read,
        history.records.kept
    );
}

#[test]
fn a_later_consumer_begins_where_its_reset_policy_says() {
    let with = |keys: &str| {
        let rest = format!("consumer = [{{ name = 'c', start = '12s', {keys} }}]");
        let producer = "arrivals.rate = '10/s', arrivals.first = '50ms'";
        let run = run(&text("size = '20MB'", producer, &rest));
        assert!(run.first_read >= Some(SimTime::from_millis(12_000)));
        assert_eq!(run.summary.history.violations, []);
        let caught_up = run.summary.at(ReadAt::EndOfLoad).consumers.caught_up_ns;
        let seconds = caught_up.map(|ns| SimDuration::from_nanos(ns).as_millis() / 1_000);
        (run.reads[0].1.start, seconds)
    };
    assert_eq!(with("auto.offset.reset = 'latest'"), (20_120, Some(0)));
    let earliest = |rate| with(&format!("auto.offset.reset = 'earliest', rate = '{rate}'"));
    assert!(matches!(earliest("1000/s"), (0, Some(19 | 20))));
    assert_eq!(earliest("100/s"), (0, None));
}

#[test]
fn a_consumer_takes_turns_if_a_response_holds_one_partition() {
    let rest =
        "consumer = [{ name = 'c', auto.offset.reset = 'earliest', fetch.max.bytes = '1MiB' }]";
    let run = run(&text("size = '90MB', partitions = 9", IDLE, rest));
    let partitions = run.reads.iter().map(|&(partition, _)| partition);
    let of_broker_1: Vec<_> = partitions
        .filter(|partition| partition % 3 == 0)
        .take(6)
        .collect();
    assert_eq!(of_broker_1, [0, 3, 6, 0, 3, 6]);
}

#[test]
fn mirrors_and_share_groups_read_stored_records() {
    let topics = "size = '3MB' }, { name = 'b', replicas = [2, 3], size = '1MB'";
    let rest = "mirror = [{ name = 'm', source = 'a', target = 'b' }]
        share-group = [{ name = 'g', topic = 'a' }]";
    let summary = run(&text(
        topics,
        "arrivals.rate = '1/s', arrivals.until = '10s'",
        rest,
    ))
    .summary;
    assert_eq!(summary.history.violations, []);
    assert_eq!(summary.records_appended, 10 + 3_010);
    assert_eq!(summary.lag.groups.acknowledged, 3_010);
}

#[test]
fn impossible_storage_is_refused() {
    for (topic, message) in [
        ("record.bytes = 5", "has no effect here"),
        ("size = 2000000000000000000", "is too large"),
        ("retention.ms = -2", "is -2"),
        (
            "size = 1, start = 'elected', earlier.isr = [1]",
            "cannot be combined",
        ),
    ] {
        let error = Scenario::parse(&text(topic, IDLE, ""), "s.toml").map(drop);
        let error = error.unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_power_loss_keeps_the_flushed_records() {
    // The records arrive at 0.05 s, 0.15 s and so on, up to 9.45 s.
    let text = "title = 't'\nduration = '30s'\nbrokers = 2\ntimer.phases = 'fixed'\n\
        topic = [{ name = 't', replicas = [1, 2] }]\n\
        producer = [{ name = 'p', arrivals = { rate = '10/s', first = '50ms', until = '9.5s' } }]\n\
        fault = [{ name = 'f', kind = 'power-loss', brokers = 'all', at = '9.9s', restart.after = '1s' }]";

    for (settings, lost) in [
        ("", 95),
        ("log.flush.interval.messages=1", 0),
        ("log.flush.interval.messages=30", 5),
        (
            "log.flush.interval.messages=1 topic.t.flush.messages=40",
            15,
        ),
        ("log.flush.interval.messages=9223372036854775807", 95),
        // Nothing checks the age.
        ("log.flush.interval.ms=1000", 95),
        ("log.flush.scheduler.interval.ms=1000", 5),
        (
            "log.flush.scheduler.interval.ms=1000 log.flush.interval.ms=3500",
            15,
        ),
        (
            "log.flush.scheduler.interval.ms=1000 topic.t.flush.ms=7000",
            25,
        ),
        (
            "log.flush.scheduler.interval.ms=1000 topic.t.flush.ms=9223372036854775807",
            95,
        ),
    ] {
        let pairs: Vec<_> = settings
            .split(' ')
            .filter_map(|pair| pair.split_once('='))
            .collect();
        let scenario = isrlab_scenarios::Scenario::parse(text, "t.toml").unwrap();
        let scenario = scenario.with_overrides(&pairs).unwrap();
        let summary = crate::outcome::safe_run(&scenario, &scenario.profiles()[0], 1);
        assert_eq!(summary.history.records.lost, lost, "{settings}");
    }
}
