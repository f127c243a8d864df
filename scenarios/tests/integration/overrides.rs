//! `--set KEY=VALUE`.

use isrlab_protocol::Profile;
use isrlab_scenarios::{Axis, Scenario, Selection, library};
use isrlab_sim::engine::{Distribution, SimDuration};
use isrlab_sim::spec::{Arrivals, ClusterSpec, FaultEffect, Impairment};

fn set(scenario: &Scenario, edits: &[(&str, &str)]) -> Result<Scenario, String> {
    scenario
        .with_overrides(edits)
        .map_err(|error| error.to_string())
}

fn spec(scenario: &Scenario) -> ClusterSpec {
    scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap_or_else(|error| panic!("{error}"))
}

fn flapping() -> Scenario {
    Scenario::from_library("kafka-4485-stall").unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn values_of_every_section_can_be_set() {
    let edits = [
        ("duration", "80s"),
        ("seed", "7"),
        ("replica.lag.time.max.ms", "5s"),
        ("settings.min.insync.replicas", "2"),
        ("num.replica.fetchers", " 2 "),
        ("link.follower.response.latency", "1ms"),
        (
            "link.far.response.latency",
            "{ kind = \"log-normal\", median = \"2ms\", sigma = 0.4 }",
        ),
        ("link.far.response.latency.sigma", "0.5"),
        ("link.producer.bandwidth", "1MiB"),
        ("broker.2.num.io.threads", "1"),
        ("topic.orders.min.insync.replicas", "3"),
        ("producer.p.record.bytes", "1KiB"),
        ("producer.p.acks", "all"),
        ("producer.p.arrivals.interval", "20ms"),
        ("producer.p.arrivals.until", "60s"),
        ("fault.f3-stall.for", "2s"),
    ];
    let scenario = set(&flapping(), &edits).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(
        (scenario.seed(), scenario.duration()),
        (7, SimDuration::from_secs(80))
    );
    assert_eq!(scenario.layers().len(), 1 + edits.len());
    let spec = spec(&scenario);
    assert_eq!(
        spec.replication.replica_lag_time_max,
        SimDuration::from_secs(5)
    );
    assert_eq!(
        (
            spec.replication.min_insync_replicas,
            spec.replication.num_replica_fetchers
        ),
        (2, 2)
    );
    assert_eq!(
        spec.links.follower.response_latency,
        Distribution::Constant(SimDuration::from_millis(1))
    );
    let far = Distribution::LogNormal {
        median: SimDuration::from_millis(2),
        sigma: 0.5,
    };
    assert_eq!(spec.links.overrides[0].link.response_latency, far);
    assert_eq!(spec.links.producer.bandwidth, Some(1 << 20));
    assert_eq!(spec.brokers[1].io_threads, 1);
    assert_eq!(spec.topics[0].partitions[0].min_insync_replicas, Some(3));
    assert_eq!(spec.producers[0].record_bytes, 1024);
    let Arrivals::Constant {
        interval, until, ..
    } = spec.producers[0].arrivals
    else {
        panic!("constant")
    };
    assert_eq!(
        (interval, until.is_some()),
        (SimDuration::from_millis(20), true)
    );
    let effect = &spec.faults[0].effect;
    assert!(matches!(
        effect,
        FaultEffect::Links {
            how: Impairment::Stall,
            ..
        }
    ));
    assert_eq!(effect.length(), SimDuration::from_secs(2));
}

#[test]
fn later_overrides_win_and_earlier_ones_stay() {
    let once = set(
        &flapping(),
        &[("replica.lag.time.max.ms", "5s"), ("seed", "2")],
    )
    .unwrap();
    let twice = set(&once, &[("replica.lag.time.max.ms", "6s")]).unwrap();
    assert_eq!(
        spec(&twice).replication.replica_lag_time_max,
        SimDuration::from_secs(6)
    );
    assert_eq!(twice.seed(), 2);
}

#[test]
fn wrong_overrides_are_named_as_such() {
    let error = |key: &str, value: &str| set(&flapping(), &[(key, value)]).unwrap_err();
    assert_eq!(
        error("replica.lag.time.max.ms", "10"),
        "--set: settings.replica.lag.time.max.ms: makes replica.fetch.wait.max.ms (500ms) longer than \
         replica.lag.time.max.ms (10ms)\n   | replica.lag.time.max.ms=10\n   |                         ^^\n  \
         accepted: a wait of at most replica.lag.time.max.ms; Kafka refuses to start with more"
    );
    assert_eq!(
        error("producer.p.record.byts", "5"),
        "--set: producer.p.record.byts: unknown key\n   | producer.p.record.byts=5\n   | ^^^^^^^^^^^^^^^^^^^^^^\n  \
         help: did you mean \"record.bytes\"?\n  accepted: name, acks, arrivals, batch.size, buffer.memory, \
         client.library, client.rack, client.version, clock.drift.ppm, clock.offset, compression.type, count, delivery.timeout.ms, enable.idempotence, \
         linger.ms, max.block.ms, max.in.flight.requests.per.connection, max.request.size, metadata.max.age.ms, network.bandwidth, partition, \
         rate, record.bytes, record.spacing, records, records.per.request, request.timeout.ms, retries, \
         retry.backoff.max.ms, retry.backoff.ms, send.buffer.bytes, socket.connection.setup.timeout.max.ms, \
         socket.connection.setup.timeout.ms, socket.timeout.ms, timestamp.unit, topic"
    );
    let cases = [
        (
            "producer.q.acks",
            "1",
            "tables of this scenario: producer.p",
        ),
        ("fault.f3-satll.for", "1s", "did you mean \"f3-stall\"?"),
        (
            "broker.sesion.timeout.ms",
            "9s",
            "did you mean \"broker.session.timeout.ms\"?",
        ),
        ("producer.ack", "1", "did you mean \"producer.acks\"?"),
        ("topic.partitons", "1", "\"topic.orders.partitions\"?"),
        (
            "leader.replication.throttled.rate",
            "0",
            "or \"unlimited\" (integers of 1 or more)",
        ),
        (
            "socket.send.buffer.bytes",
            "0",
            "3 MiB (integers from -1 to",
        ),
        ("link.close.latency", "1s", "cannot be set"),
        ("duratoin", "1s", "did you mean \"duration\"?"),
        ("acks", "1", "did you mean \"producer.p.acks\""),
        ("latency", "1ms", "\"link.follower.latency\""),
        ("", "1s", "cannot be set"),
        (".", "", "cannot be set"),
        ("title", "", "is an empty string"),
        ("duration", "1", "a duration needs a unit"),
        ("expect.1.holds", "1", "cannot be set"),
        ("broker", "1", "cannot be set"),
        ("compare", "kafak-3.9", "did you mean \"kafka-3.9\"?"),
        ("compare", "kafka-9", "none covers such a release"),
        ("seed", "-1", "is -1"),
    ];
    for (key, value, wanted) in cases {
        let text = error(key, value);
        assert!(
            text.contains("--set:") && text.contains(wanted),
            "{key}={value}: {text}"
        );
    }
}

#[test]
fn an_override_may_exclude_faults_and_profiles_of_the_file() {
    let short = set(&flapping(), &[("duration", "4s"), ("compare", "kafka-2.5")])
        .unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(short.profiles(), ["kafka-2.5".parse().unwrap()]);
    let applying = short
        .expectations()
        .iter()
        .filter(|expectation| expectation.applies_to(&short.profiles()[0]));
    // The library's expectations are for the profiles in the file.
    assert_eq!(applying.count(), 0);
}

#[test]
fn more_partitions_leave_the_expectations_to_the_first_one() {
    let scenario = set(&flapping(), &[("topic.orders.partitions", "1000")])
        .unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(spec(&scenario).topics[0].partitions.len(), 1000);
    // A file that has them itself must say which one it means.
    let text = flapping()
        .source_text()
        .replace("name = \"orders\"", "name = \"orders\"\npartitions = 2");
    let error = Scenario::parse(&text, "s.toml").unwrap_err().to_string();
    assert!(
        error.contains("expect.1.of: is missing, and there are several partitions"),
        "{error}"
    );
}

#[test]
fn the_latency_of_a_link_replaces_that_of_each_way() {
    let text = |way: &str| {
        let base = Scenario::from_library("kafka-4485-stall").unwrap();
        let changed = set(&base, &[(&format!("link.{way}"), "7ms")]).unwrap();
        let links = spec(&changed).links;
        (links.follower, links.overrides[0].link)
    };
    let constant =
        |ms: u64| isrlab_sim::engine::Distribution::Constant(SimDuration::from_millis(ms));
    let (follower, far) = text("follower.latency");
    assert_eq!(
        (follower.request_latency, follower.response_latency),
        (constant(7), constant(7))
    );
    // It also beats the response latency that the library gives the link of broker 2.
    assert_eq!(
        (far.request_latency, far.response_latency),
        (constant(7), constant(7))
    );
    let (follower, far) = text("far.latency");
    assert_eq!(
        (follower.request_latency, follower.response_latency),
        (constant(0), constant(3))
    );
    assert_eq!(
        (far.request_latency, far.response_latency),
        (constant(7), constant(7))
    );
}

#[test]
fn notes_name_the_keys_that_interact_with_an_override() {
    let notes = |key: &str, value: &str| set(&flapping(), &[(key, value)]).unwrap().notes(&[]);
    let latency = notes("link.follower.latency", "50ms");
    let wanted = [
        "link.follower.latency also replaces request.latency = \"0s\", which the scenario sets explicitly",
        "link.follower.latency also replaces response.latency = \"3ms\", which the scenario sets explicitly",
    ];
    assert_eq!(latency, wanted);
    let rate = notes("producer.p.rate", "50/s");
    assert!(
        rate.len() == 1 && rate[0].starts_with("producer.p.rate also replaces interval = "),
        "{rate:?}"
    );
    assert_eq!(
        notes("link.far.response.latency", "1ms"),
        Vec::<String>::new()
    );
    assert_eq!(notes("replica.lag.time.max.ms", "5s"), Vec::<String>::new());
    let own = flapping().source_text().replace(
        "name = \"orders\"",
        "name = \"orders\"\nmin.insync.replicas = 2",
    );
    let own = Scenario::parse(&own, "s.toml").unwrap();
    let kept = set(&own, &[("min.insync.replicas", "3")]).unwrap();
    assert_eq!(
        kept.notes(&[]),
        [
            "min.insync.replicas does not apply to topic.orders, which has its own min.insync.replicas = 2"
        ]
    );
}

#[test]
fn an_override_without_effect_says_so() {
    let scenario = Scenario::from_library("gc-pause").unwrap();
    let profiles: Vec<Profile> = ["kafka-0.8.2", "kafka-3.7"]
        .map(|name| name.parse().unwrap())
        .into();
    let scenario = scenario.select(Selection::Given(profiles));
    let notes = |key: &str, value: &str| set(&scenario, &[(key, value)]).unwrap().notes(&[]);
    assert_eq!(
        notes("broker.session.timeout.ms", "5s"),
        ["broker.session.timeout.ms has no effect under kafka-0.8.2"]
    );
    assert_eq!(
        notes("replica.lag.max.messages", "5"),
        ["replica.lag.max.messages has no effect under kafka-3.7"]
    );
    let duration = scenario.duration().to_string();
    let same = format!("duration={duration} changes nothing: the runs are the same without it");
    assert_eq!(notes("duration", &duration), [same]);
    assert_eq!(notes("duration", "61s"), Vec::<String>::new());
    let axes: [Axis; 2] = [
        "broker.session.timeout.ms=5s,9s",
        "link.follower.latency=1ms,2ms",
    ]
    .map(|axis| axis.parse().unwrap());
    assert_eq!(
        scenario.notes(&axes),
        ["broker.session.timeout.ms has no effect under kafka-0.8.2"]
    );
}

#[test]
fn the_sweeps_of_the_library_vary_only_keys_with_an_effect() {
    for entry in library() {
        let scenario = Scenario::from_library(entry.name).unwrap();
        let axes = scenario.sweep().map_or(&[][..], |sweep| &sweep.axes);
        assert_eq!(scenario.notes(axes), Vec::<String>::new(), "{}", entry.name);
    }
}

#[test]
fn an_error_in_a_varied_value_names_vary() {
    let scenario = set(&flapping(), &[("producer.p.acks", "1")]).unwrap();
    for text in ["replica.lag.time.max.ms=0", "duratoin=1s"] {
        let axis: Axis = text.parse().unwrap();
        assert_eq!(scenario.at(&[(&axis, 0)]).unwrap_err().file, "--vary");
    }
}

#[test]
fn a_counted_broker_needs_no_table() {
    let text =
        "title = 't'\nduration = '1s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1] }]";
    let scenario = Scenario::parse(text, "t.toml").unwrap();
    let edits = [
        ("broker.2.num.io.threads", "1"),
        ("broker.2.startup.time", "1s"),
        ("broker.3.num.io.threads", "2"),
    ];
    let brokers = spec(&set(&scenario, &edits).unwrap()).brokers;
    assert_eq!(
        brokers
            .iter()
            .map(|broker| broker.io_threads)
            .collect::<Vec<_>>(),
        [8, 1, 2]
    );
    let error = set(&scenario, &[("broker.4.num.io.threads", "1")]).unwrap_err();
    assert!(error.contains("an id from 1 to 3"), "{error}");
}

#[test]
fn a_named_producer_keeps_its_override() {
    let text = "title = 't'\nduration = '1s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]\nproducer = [{ name = 'a', rate = '1/s' }, { name = 'b', rate = '1/s' }]";
    let scenario = Scenario::parse(text, "s").unwrap();
    let all = ("producer.request.timeout.ms", "3s");
    let first = ("producer.a.request.timeout.ms", "3s");
    let second = ("producer.b.request.timeout.ms", "20s");

    let producers = |edits: [_; 2]| spec(&set(&scenario, &edits).unwrap()).producers;
    assert_eq!(producers([second, all]), producers([first, second]));

    let error = set(&scenario, &[first, second, all]).err().unwrap();
    assert!(error.contains("changes nothing"), "{error}");
}
