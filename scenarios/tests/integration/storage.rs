//! Stored records, retention, and consumers that start later.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{
    Change, Event, Interest, IsrChangeKind, Observer, RunOptions, RunSummary,
};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::{Allowance, Cause, RecordEvent, Recovery, Span};
use isrlab_sim::protocol::Profile;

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
                        self.reads.push((partition, span));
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
        "title = 'T'\nduration = '150s'\nbrokers = 4\n\
         topic = [{{ name = 'a', replicas = [1, 2, 3], {topic} }}]\n\
         producer = [{{ name = 'app', topic = 'a', acks = 'all', record.bytes = 1000, {producer} }}]\n{rest}"
    )
}

fn run_under(profile: &Profile, text: &str) -> Run {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let mut simulation = Simulation::new(&scenario.cluster_spec(profile).unwrap(), 1).unwrap();
    let mut run = Run::default();
    let result = simulation.run(&RunOptions::default(), &mut run, &mut |_| true);
    (_, run.summary) = result.unwrap_or_else(|failure| panic!("{}: {failure}", profile.name()));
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
            assert_eq!(history.violations, [], "{name}");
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
        log.retention.bytes = -1, log.segment.bytes = 1000, log.retention.check.interval.ms = '30s' }";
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
        let caught_up = run.summary.consumers.caught_up_ns;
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
    let of_broker_1 = Vec::from_iter(partitions.filter(|it| it % 3 == 0).take(6));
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
