//! Strategies over the generator, and an observer that records a run.

use std::fmt;

use isrlab_protocol::profile::{ClientProfile, Defect, Fix};
use isrlab_protocol::{IsrProfile, Offset, Profile};
use isrlab_runner::fuzz::{Corpus, Generator, random_cluster};
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::*;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Cause, Change, Event, Evidence, Interest, IsrChange, Observer, RecordEvent, ReplicaSample,
};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunEnd, RunOptions, Simulation};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

/// Every machine runs the same cases, unless `PROPTEST_CASES` or `PROPTEST_RNG_SEED` is set.
/// `.ci/full seeds` sets both.
pub(crate) fn config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(4485),
        // A smaller seed does not give a smaller scenario.
        max_shrink_iters: 0,
        ..ProptestConfig::default()
    }
}

/// A scenario with one profile. `Debug` prints its file.
#[derive(Clone)]
pub(crate) struct Case(pub Scenario);

impl fmt::Debug for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{}", self.0.source_text())
    }
}

impl Case {
    pub(crate) fn draw(base: &Scenario, profile: &Profile, seed: u64) -> Case {
        Case::draw_from(&Generator::new(base, profile), seed, &Corpus::default())
    }

    pub(crate) fn draw_from(generator: &Generator, seed: u64, corpus: &Corpus) -> Case {
        let scenario = generator.scenario(seed, corpus);
        Case(scenario.unwrap_or_else(|error| panic!("seed {seed}: {error}")))
    }

    pub(crate) fn file(&self) -> &ScenarioFile {
        self.0.file()
    }

    /// Changes the file, so that a failure prints what really ran.
    pub(crate) fn edit(&self, change: impl FnOnce(&mut ScenarioFile)) -> Case {
        let mut file = self.file().clone();
        change(&mut file);
        let scenario = self.0.with_file(file);
        Case(scenario.unwrap_or_else(|error| panic!("{error}{self:?}")))
    }

    pub(crate) fn spec(&self) -> ClusterSpec {
        let spec = self.0.cluster_spec(&self.0.profiles()[0]);
        spec.unwrap_or_else(|error| panic!("{error}{self:?}"))
    }

    pub(crate) fn simulation(&self) -> Simulation {
        let simulation = Simulation::new(&self.spec(), self.0.seed());
        simulation.unwrap_or_else(|error| panic!("{error}{self:?}"))
    }

    /// Panics if the run does not finish, or fails a self-check.
    pub(crate) fn run(
        &self,
        observer: &mut dyn Observer,
        sample_every: Option<SimDuration>,
    ) -> RunSummary {
        let options = RunOptions { sample_every };
        match self.simulation().run(&options, observer, &mut |_| true) {
            Ok((RunEnd::Finished, summary)) => summary,
            Ok((end, _)) => panic!("{end:?}{self:?}"),
            Err(failure) => panic!("{failure}{self:?}"),
        }
    }

    /// Runs with this many sampling times. The last is the end of the run.
    pub(crate) fn record(&self, samples: u64) -> (RunRecorder, RunSummary) {
        let mut recording = RunRecorder::default();
        let summary = self.run(&mut recording, Some(self.0.duration() / samples));
        (recording, summary)
    }
}

/// Returns `base` with the changes that `--set` would make.
pub(crate) fn with_keys(base: &Scenario, keys: &[(&str, &str)]) -> Scenario {
    let owned = |&(key, value): &(&str, &str)| (key.to_owned(), value.to_owned());
    let overrides: Vec<_> = keys.iter().map(owned).collect();
    let scenario = base.with_overrides(&overrides);
    scenario.unwrap_or_else(|error| panic!("{error}"))
}

/// Returns random clusters with these kinds of fault, also where Kafka promises nothing.
pub(crate) fn unsafe_base(kinds: &[FaultKind]) -> Scenario {
    let names: Vec<String> = kinds.iter().map(|kind| kind.name()).collect();
    let keys = [("fuzz.safe", "false"), ("fuzz.kinds", &names.join(","))];
    with_keys(&random_cluster(), &keys)
}

pub(crate) fn profiles() -> impl Strategy<Value = Profile> {
    select(Profile::all().collect::<Vec<_>>())
}

pub(crate) fn cases(
    base: Scenario,
    profiles: impl Strategy<Value = Profile>,
) -> impl Strategy<Value = Case> {
    let without_share_faults = Case(base.clone()).edit(|file| {
        if let Some(fuzz) = &mut file.fuzz {
            fuzz.kinds
                .retain(|kind| !kind.fault_kind().needs_share_group());
        }
    });
    (profiles, any::<u64>()).prop_map(move |(profile, seed)| match profile.share {
        Some(_) => Case::draw(&base, &profile, seed),
        None => Case::draw(&without_share_faults.0, &profile, seed),
    })
}

/// Any profile and any fault. Some clusters are busy, and in some a broker never restarts.
pub(crate) fn any_cluster() -> impl Strategy<Value = Case> {
    let base = unsafe_base(FaultKind::all());
    let stay_down = |case: Case| {
        case.edit(|file| {
            for fault in file.faults.iter_mut().step_by(2) {
                fault.restart_after = None;
            }
        })
    };
    prop_oneof![
        6 => cases(base.clone(), profiles()),
        2 => cases(base.clone(), profiles()).prop_map(stay_down),
        1 => busy(&base, profiles()),
    ]
}

/// A busy cluster whose faults are too short to end a session. It must not violate any guarantee.
pub(crate) fn busy_cluster_with_mild_faults() -> impl Strategy<Value = Case> {
    use FaultKind::*;
    // Before 0.11, truncation to the high watermark loses acknowledged records in an election.
    let versions = Profile::VERSIONS.into_iter();
    let later = versions.skip_while(|profile| profile.name() != "kafka-0.11.0");
    let profiles = later.chain(IsrProfile::ALL.map(Profile::of_isr));
    let keys = [("unclean.leader.election.enable", "false")];
    let base = with_keys(
        &unsafe_base(&[Pause, LinkStall, LinkDelay, Election]),
        &keys,
    );
    // Late metadata is enough for the first of these known defects, and two quick elections for the old
    // rules of truncation. The fix of KAFKA-7395 replaces all of those rules.
    let fixed = [Defect::ForgottenProposal, Defect::Kafka7395];
    let fix = move |case: Case| case.edit(|file| file.fixed = fixed.map(Fix::Of).to_vec());
    busy(&base, select(profiles.into_iter().collect::<Vec<_>>())).prop_map(fix)
}

/// Runs of 10 s with more load than the generator draws. The cluster may not keep up.
fn busy<P: Strategy<Value = Profile>>(
    base: &Scenario,
    profiles: P,
) -> impl Strategy<Value = Case> + use<P> {
    let keys = [
        ("duration", "9s"),
        ("fuzz.length.max", "4s"),
        ("fuzz.faults.max", "5"),
    ];
    let cases = cases(with_keys(base, &keys), profiles);
    let links = [busy_link(), busy_link()];
    (cases, [load(), load()], fetch_settings(), links).prop_map(|(case, loads, fetch, links)| {
        case.edit(|file| {
            file.duration = Duration::from_millis(10_000);
            for (producer, load) in file.producers.iter_mut().zip(loads) {
                *producer = Producer {
                    name: producer.name.clone(),
                    topic: producer.topic.clone(),
                    settings: load
                        .settings
                        .with("acks", producer.settings.get::<String>("acks")),
                    ..load
                };
            }
            let drawn = file.settings.take().unwrap_or_default();
            let settings = file.settings.insert(fetch);
            for name in [
                "min.insync.replicas",
                "num.replica.fetchers",
                "unclean.leader.election.enable",
            ] {
                settings.set(name, drawn.get::<toml::Value>(name));
            }
            for (name, link) in ["follower", "producer"].into_iter().zip(links) {
                let drawn = file.links.entry(name.into()).or_insert(link.clone());
                drawn.bandwidth = link.bandwidth;
            }
            add_consumers(file);
        })
    })
}

/// Up to 1,000 requests per second, with large records and short timeouts.
fn load() -> impl Strategy<Value = Producer> {
    use ArrivalKind::*;
    let arrivals = (select(&[Constant, Poisson, OnOff]), 1..40u64, 0..3_000u64).prop_map(
        |(kind, interval_ms, off_ms)| Arrivals {
            kind: Some(kind),
            rate: Some(Rate::Events((1_000 / interval_ms) as f64)),
            on: (kind == OnOff).then(|| Duration::from_millis(300)),
            off: (kind == OnOff).then(|| Duration::from_millis(off_ms)),
            ..Arrivals::default()
        },
    );
    (arrivals, 1..20u32, 1..2_000u64, 1..5u32, 300..3_000u64).prop_map(
        |(arrivals, records, bytes, in_flight, timeout_ms)| Producer {
            arrivals: Some(arrivals),
            records_per_request: Some(records),
            record_bytes: Some(Bytes(bytes)),
            client_version: client_version("4.0"),
            settings: Settings::default()
                .with("enable.idempotence", false)
                .with("max.in.flight.requests.per.connection", in_flight)
                .with("request.timeout.ms", <Duration>::from_millis(timeout_ms))
                .with(
                    "delivery.timeout.ms",
                    <Duration>::from_millis(4 * timeout_ms),
                ),
            ..Producer::default()
        },
    )
}

/// Followers soon leave the ISR, and some fetches never wait.
fn fetch_settings() -> impl Strategy<Value = Settings> {
    let min_bytes = prop_oneof![Just(0), Just(1), 1..5_000u64];
    (200..3_000u64, 1..600u64, min_bytes).prop_map(|(lag_ms, wait_ms, min_bytes)| {
        Settings::default()
            .with("replica.lag.time.max.ms", <Duration>::from_millis(lag_ms))
            .with("replica.lag.max.messages", 100)
            .with(
                "replica.fetch.wait.max.ms",
                <Duration>::from_millis(wait_ms.min(lag_ms)),
            )
            .with("replica.fetch.min.bytes", min_bytes)
            .with("replica.fetch.max.bytes", 20_000)
            .with("replica.fetch.response.max.bytes", 30_000)
    })
}

fn busy_link() -> impl Strategy<Value = Link> {
    let bandwidth = prop::option::of(100_000..10_000_000u64);
    ([500..60_000u64, 500..60_000], bandwidth).prop_map(|([request, response], bandwidth)| Link {
        request_latency: Some(SimDuration::from_micros(request).into()),
        response_latency: Some(SimDuration::from_micros(response).into()),
        bandwidth: bandwidth.map(Bandwidth),
        ..Link::default()
    })
}

fn client_version(name: &str) -> Option<ClientVersion> {
    Some(ClientVersion::parse(name).unwrap())
}

/// Replaces the consumers with an old one and a new one.
pub(crate) fn add_consumers(file: &mut ScenarioFile) {
    let consumers = [("old", "0.9"), ("new", "4.0")].map(|(name, version)| Consumer {
        name: name.into(),
        topic: Some("a".into()),
        client_version: client_version(version),
        ..Consumer::default()
    });
    file.consumers = consumers.into();
}

pub(crate) fn give_up_early(producer: &mut Producer, timeout_ms: u64) {
    producer.client_version = ClientVersion::parse(ClientProfile::NEWEST.name);
    producer.settings.set("linger.ms", 0);
    producer.settings.set("request.timeout.ms", timeout_ms);
    producer
        .settings
        .set("delivery.timeout.ms", timeout_ms * 3 / 2);
}

pub(crate) fn add_topic(file: &mut ScenarioFile, name: &str, replicas: Vec<i32>) {
    file.topics.push(Topic {
        name: name.into(),
        replicas: vec![replicas],
        min_insync_replicas: Some(1),
        ..Topic::default()
    });
}

pub(crate) fn add_producer(file: &mut ScenarioFile, topic: &str) {
    file.producers.push(Producer {
        name: format!("to-{topic}"),
        topic: Some(topic.into()),
        ..file.producers[0].clone()
    });
}

/// Cuts one producer or consumer off from all brokers.
pub(crate) fn isolate(file: &mut ScenarioFile, client: Index) {
    let producers = file.producers.iter().map(|producer| &producer.name);
    let names: Vec<_> = producers
        .chain(file.consumers.iter().map(|consumer| &consumer.name))
        .collect();
    let fault = isolation(client.get::<&String>(&names));
    file.faults.push(fault);
}

pub(crate) fn isolation(client: &str) -> Fault {
    Fault {
        name: "isolation".into(),
        kind: FaultKind::Partition,
        at: Duration::from_millis(5_300),
        length: Some(Duration::from_millis(12_000)),
        from: vec![Node::Client(client.into())],
        ..Fault::default()
    }
}

/// Asserts that every violation has a known cause.
pub(crate) fn assert_explained(summary: &RunSummary) {
    let mut forbidden = summary.history.forbidden();
    assert_eq!(forbidden.find(|found| found.cause == Cause::Unknown), None);
}

#[derive(Default)]
pub(crate) struct RunRecorder {
    pub changes: Vec<IsrChange>,
    pub samples: Vec<Snapshot>,
    pub history: Vec<(SimTime, HistoryEvent)>,
}

/// One partition at a sampling time.
#[derive(Debug, PartialEq)]
pub(crate) struct Snapshot {
    pub at: SimTime,
    pub leader: i32,
    pub leo: Offset,
    pub high_watermark: Offset,
    pub isr_size: usize,
    pub replicas: Vec<ReplicaSample>,
}

/// An event that the history checker consumes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum HistoryEvent {
    Change(Change),
    Record(RecordEvent),
    Evidence(Evidence),
}

impl Observer for RunRecorder {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            divergence: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(change) => {
                if let Change::Isr(change) = change {
                    self.changes.push(change.clone());
                }
                self.history
                    .push((at, HistoryEvent::Change(change.clone())));
            }
            Event::Sample(sample) => {
                self.samples.push(Snapshot {
                    at,
                    leader: sample.leader,
                    leo: sample.leo,
                    high_watermark: sample.high_watermark,
                    isr_size: sample.isr_size,
                    replicas: sample.replicas.to_vec(),
                });
            }
            Event::Record(event) => self.history.push((at, HistoryEvent::Record(*event))),
            Event::Evidence(event) => self.history.push((at, HistoryEvent::Evidence(*event))),
            _ => {}
        }
    }
}

/// Like `assert_eq`, but prints only the first difference.
#[track_caller]
pub(crate) fn assert_same<T: PartialEq + fmt::Debug>(left: &[T], right: &[T]) {
    let difference = left.iter().zip(right).find(|(left, right)| left != right);
    assert_eq!(difference, None);
    assert_eq!(left.len(), right.len());
}

impl RunRecorder {
    pub(crate) fn assert_same(&self, other: &RunRecorder) {
        assert_same(&self.history, &other.history);
        assert_same(&self.changes, &other.changes);
        assert_same(&self.samples, &other.samples);
    }
}
