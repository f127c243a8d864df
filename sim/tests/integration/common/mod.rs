//! Specifications that the tests start from, and an observer that records a run.

pub(crate) mod comparison;
pub(crate) mod vectors;

use isrlab_protocol::Profile;
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::event::{
    Cause, Change, Event, Interest, IsrChangeKind, Observer, RecordEvent, Sample,
};
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunEnd, RunOptions, Simulation};

pub(crate) fn ms(millis: u64) -> SimDuration {
    SimDuration::from_millis(millis)
}

pub(crate) fn at_ms(millis: u64) -> SimTime {
    SimTime::from_millis(millis)
}

/// A link on which a request takes no time and a response takes the whole round trip.
pub(crate) fn round_trip(round_trip: SimDuration) -> LinkSpec {
    LinkSpec {
        request_latency: Distribution::Constant(SimDuration::ZERO),
        response_latency: Distribution::Constant(round_trip),
        bandwidth: None,
    }
}

pub(crate) fn every_ms(first: u64, interval: u64) -> Arrivals {
    Arrivals::Constant {
        first: at_ms(first),
        interval: ms(interval),
        until: None,
    }
}

/// A fault that happens once, at `at` milliseconds.
pub(crate) fn named_fault(name: &str, at: u64, effect: FaultEffect) -> FaultSpec {
    FaultSpec {
        name: name.into(),
        schedule: FaultSchedule::once(at_ms(at)),
        effect,
    }
}

pub(crate) fn repeated(mut fault: FaultSpec, every_ms: u64) -> FaultSpec {
    fault.schedule.every = Some(ms(every_ms));
    fault
}

pub(crate) fn stop(broker: i32, how: Stop, restart_after: Option<SimDuration>) -> FaultEffect {
    FaultEffect::Brokers(broker.into(), BrokerFault::Stop(how, restart_after))
}

/// Moves the leadership of the first partition.
pub(crate) fn elect(broker: i32) -> FaultEffect {
    FaultEffect::Admin(OperatorCommand::PreferLeader((0, 0), broker))
}

/// Moves the first partition.
pub(crate) fn reassign(replicas: Vec<i32>) -> FaultEffect {
    FaultEffect::Admin(OperatorCommand::Reassign(Reassignment {
        targets: [((0, 0), replicas)].into(),
        ..Default::default()
    }))
}

pub(crate) fn separate(
    from: Vec<Node>,
    to: Vec<Node>,
    both_ways: bool,
    length: SimDuration,
) -> FaultEffect {
    let links = LinkSet::Between {
        from,
        to,
        both_ways,
    };
    FaultEffect::Links {
        links,
        how: Impairment::Stall,
        length,
    }
}

pub(crate) fn pause(broker: i32, at: u64, length: u64) -> FaultSpec {
    let effect = FaultEffect::Brokers(broker.into(), BrokerFault::Pause(ms(length)));
    named_fault(&format!("pause of {broker}"), at, effect)
}

/// One partition on brokers 1 to `replicas`. A producer sends one record every 10 ms from 5 ms on.
/// Followers first fetch at 1 ms, and their round trip is 5 ms. Threads take no time.
pub(crate) fn one_partition(profile: &str, replicas: i32, duration_ms: u64) -> ClusterSpec {
    let profile: Profile = profile.parse().unwrap();
    let brokers: Vec<i32> = (1..=replicas).collect();
    ClusterSpec {
        quorum: Default::default(),
        controller_link: LinkSpec::constant(SimDuration::from_millis(1)),
        ends_after_recovery: false,
        supervisor: Default::default(),
        has_warm_producers: false,
        checks_properties: false,
        outage_threshold: ms(1_000),
        invariants: Vec::new(),
        replication: profile.defaults.without_races(),
        profile,
        duration: ms(duration_ms),
        brokers: brokers
            .iter()
            .map(|&id| BrokerSpec {
                first_fetch: at_ms(1),
                startup_time: Distribution::Constant(ms(3_000)),
                ..BrokerSpec::new(id)
            })
            .collect(),
        timer_phases: TimerPhases::Fixed,
        topics: vec![TopicSpec {
            name: "orders".into(),
            partitions: vec![PartitionSpec {
                replicas: brokers,
                start: PartitionStart::Established,
                min_insync_replicas: None,
                unclean_leader_election: None,
            }],
            timestamps: None,
            storage: Default::default(),
        }],
        producers: vec![ProducerSpec::new("p", 0, every_ms(5, 10))],
        consumers: vec![],
        links: LinksSpec {
            racks: vec![],
            follower: round_trip(ms(5)),
            producer: round_trip(SimDuration::ZERO),
            overrides: vec![],
        },
        faults: vec![],
        lag: Default::default(),
    }
}

/// Overrides the round trip of one broker's fetches.
pub(crate) fn with_round_trip(mut spec: ClusterSpec, broker: i32, millis: u64) -> ClusterSpec {
    spec.links.overrides.push(LinkOverride {
        name: format!("of {broker}"),
        client: Node::Broker(broker),
        broker: None,
        link: round_trip(ms(millis)),
    });
    spec
}

/// Records a run. ISR changes are (broker, milliseconds).
#[derive(Default, Debug)]
pub(crate) struct EventLog {
    /// When each record was sent. Latencies are right for one producer and one partition.
    sent: Vec<SimTime>,
    pub shrinks: Vec<(i32, u64)>,
    pub expands: Vec<(i32, u64)>,
    pub samples: Vec<Snapshot>,
    /// The time and the latency of each acknowledgement, in milliseconds.
    pub produced: Vec<(u64, u64)>,
}

/// One partition at a sampling time.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Snapshot {
    pub at_ms: u64,
    pub leader: i32,
    pub leo: i64,
    pub high_watermark: i64,
    /// The log end offset of each replica, by slot.
    pub held: Vec<i64>,
}

impl Observer for EventLog {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Isr(change)) => {
                for replica in &change.replicas {
                    let entry = (replica.broker, at.as_millis());
                    match change.kind {
                        IsrChangeKind::Shrink => self.shrinks.push(entry),
                        IsrChangeKind::Expand => self.expands.push(entry),
                    }
                }
            }
            Event::Sample(sample) => {
                let held = sample.replicas.iter().map(|replica| replica.leo).collect();
                let Sample {
                    leader,
                    leo,
                    high_watermark,
                    ..
                } = *sample;
                self.samples.push(Snapshot {
                    at_ms: at.as_millis(),
                    leader,
                    leo,
                    high_watermark,
                    held,
                });
            }
            Event::Record(event) => match *event {
                RecordEvent::Sent { records, .. } => self.sent.extend((0..records).map(|_| at)),
                RecordEvent::Acknowledged { batch, .. } => {
                    let sent = self.sent.get(batch.first as usize).unwrap_or(&at);
                    self.produced
                        .push((at.as_millis(), (at - *sent).as_millis()));
                }
                _ => {}
            },
            _ => {}
        }
    }
}

/// Asserts that every violation has a known cause.
pub(crate) fn assert_explained(summary: &RunSummary) {
    assert_eq!(
        summary
            .history
            .forbidden()
            .find(|violation| violation.cause == Cause::Unknown),
        None
    );
}

/// Runs to the end without samples, and returns the observer and the summary.
pub(crate) fn observe<O: Observer + Default>(spec: &ClusterSpec, seed: u64) -> (O, RunSummary) {
    let mut observer = O::default();
    let mut simulation = Simulation::new(spec, seed).unwrap();
    let result = simulation.run(&RunOptions::default(), &mut observer, &mut |_| true);
    let (_, summary) =
        result.unwrap_or_else(|failure| panic!("{}: {failure}", spec.profile.name()));
    (observer, summary)
}

/// Runs to the end, with a sample every `sample_ms`, or without samples if that is 0.
pub(crate) fn run(spec: &ClusterSpec, seed: u64, sample_ms: u64) -> (EventLog, RunSummary) {
    let mut log = EventLog::default();
    let options = RunOptions {
        sample_every: (sample_ms > 0).then(|| ms(sample_ms)),
    };
    let mut cluster = Simulation::new(spec, seed).unwrap();
    let (end, summary) = cluster
        .run(&options, &mut log, &mut |_| true)
        .unwrap_or_else(|failure| panic!("{failure}"));
    assert_eq!(end, RunEnd::Finished);
    assert_explained(&summary);
    (log, summary)
}

/// Returns the value of a metric that is a count.
pub(crate) fn count_of(summary: &RunSummary, name: &str) -> u64 {
    let metric = isrlab_sim::summary::Metric::find(name).unwrap();
    metric.value(summary).unwrap().as_f64() as u64
}
