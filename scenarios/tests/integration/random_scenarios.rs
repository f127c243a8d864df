//! Random scenarios with every fault kind, profile and client. Faults repeat and overlap.
//!
//! A failure prints a scenario file, which `isrlab replay` and `isrlab trace` can run.

use isrlab_scenarios::{Scenario, reference};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{NoObserver, RunEnd, RunOptions};
use isrlab_sim::history::{Cause, Findings};
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::ClientProfile;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};

/// Each kind with its keys. [`fault`] replaces the words in capitals, and `; ` separates keys.
const FAULTS: &[(&str, &str)] = &[
    ("pause", "broker = BROKER; for = LENGTH"),
    ("crash", "broker = BROKER; restart.after = LENGTH"),
    ("crash", "broker = BROKER"),
    ("power-loss", "broker = BROKER; restart.after = LENGTH; unflushed = EXTRA"),
    ("disk-loss", "broker = BROKER; restart.after = LENGTH"),
    ("shutdown", "broker = BROKER; restart.after = LENGTH"),
    ("slow-disk", "broker = BROKER; for = LENGTH; extra = EXTRA"),
    ("controller-failover", "for = LENGTH"),
    ("controller-failover", "for = LENGTH; how = 'pause'"),
    ("partition", "from = ID; for = LENGTH; both.ways = FLAG"),
    ("partition", "from = [ID, 'p0']; for = LENGTH"),
    ("partition", "from = ID; to = 'controller'; for = LENGTH; both.ways = FLAG"),
    ("partition", "from = 'controller'; to = ID; for = LENGTH; both.ways = FLAG"),
    ("link-stall", "client.broker = ID; for = LENGTH"),
    ("link-stall", "client.producer = 'p0'; for = LENGTH"),
    ("link-delay", "broker = ID; for = LENGTH; extra = EXTRA"),
    ("link-loss", "broker = ID; for = LENGTH; one.in = 3"),
    ("share-write-fails", "for = LENGTH"),
    ("share-write-answer-lost", "for = LENGTH"),
    ("share-write-late", "for = LENGTH; extra = EXTRA"),
    ("election", "topic = 'a'; partition = 0; leader = MEMBER"),
    ("delete-records", "topic = 'a'; partition = 0"),
    ("offload-records", "topic = 'a'; partition = 0"),
    ("delete-checkpoints", "broker = BROKER"),
    ("empty-isr-change", "topic = 'a'; partition = 0"),
    ("metadata-delay", "broker = BROKER; for = LENGTH"),
    ("metadata-refresh", "broker = BROKER"),
    ("fetch", "broker = BROKER; response.lost = FLAG"),
    ("late-fetch", "broker = BROKER; follower = MEMBER"),
    ("lag-timeout", "broker = BROKER; follower = MEMBER"),
    ("isr-removal", "broker = BROKER"),
    ("reassignment", "topic = 'a'; partition = 0; replicas = REPLICAS"),
];

const MILLISECONDS: &[u64] = &[3, 50, 400, 900, 5_000, 12_000, 25_000, 40_000];

fn replicas() -> impl Strategy<Value = Vec<u32>> {
    subsequence(vec![1, 2, 3, 4], 1..=4).prop_shuffle()
}

/// The time since the fault before, and the keys of a fault.
fn fault() -> impl Strategy<Value = (u64, String)> {
    let times = prop::array::uniform4(select(MILLISECONDS));
    (select(FAULTS), times, 1..=4u32, replicas(), any::<[bool; 3]>()).prop_map(
        |((kind, keys), [gap, length, extra, pause], id, replicas, [flag, hits_leader, repeats])| {
            let words = [
                ("BROKER", if hits_leader { "'leader of a-0'".to_owned() } else { id.to_string() }),
                ("ID", id.to_string()),
                ("MEMBER", (id % 3 + 1).to_string()),
                ("LENGTH", format!("'{length}ms'")),
                ("EXTRA", format!("'{}ms'", extra.div_ceil(8))),
                ("FLAG", flag.to_string()),
                ("REPLICAS", format!("{replicas:?}")),
            ];
            let keys = words.iter().fold(keys.to_owned(), |keys, (word, value)| keys.replace(word, value));
            let every = format!("; every = '{}ms'; until = '150s'", length + pause + 500);
            (gap / 2, format!("kind = '{kind}'; {keys}{}", if repeats { &every } else { "" }))
        },
    )
}

fn client() -> impl Strategy<Value = String> {
    select(&ClientProfile::VERSIONS).prop_map(|client| format!("client.version = '{}'", client.name))
}

fn producer() -> impl Strategy<Value = String> {
    let acks = select(&[
        "",
        "acks = 0; enable.idempotence = false",
        "acks = 1; enable.idempotence = false",
        "acks = 'all'; enable.idempotence = false",
        "acks = 'all'; enable.idempotence = true; retries = 1000000",
        "acks = 'all'; enable.idempotence = true; retries = 2; max.in.flight.requests.per.connection = 1",
    ]);
    let more = select(&[
        "",
        "request.timeout.ms = 2000",
        "buffer.memory = 40000; max.block.ms = 3000",
        "linger.ms = 300",
    ]);
    (client(), acks, more, select(&["constant", "poisson"]), select(&[1, 4, 20])).prop_map(
        |(client, acks, more, kind, rate)| {
            format!(
                "topic = 'a'; {client}; {acks}; {more}; arrivals = {{ kind = '{kind}', rate = '{rate}/s' }}"
            )
        },
    )
}

/// Four brokers. The first partition is on the brokers 1 to 3.
fn scenario() -> impl Strategy<Value = String> {
    let settings = [
        "min.insync.replicas = 2",
        "unclean.leader.election.enable = true",
        "replica.lag.time.max.ms = 3000",
        "num.replica.fetchers = 2",
        "replica.fetch.min.bytes = 3000",
        "replica.fetch.max.bytes = 20000",
    ];
    let tables = [
        "[[broker]]; id = 1; num.io.threads = 2; service.time = { kind = 'exponential', mean = '3ms' }",
        "[link.follower]; latency = { kind = 'log-normal', median = '5ms', sigma = 1.0 }",
        "[link.producer]; latency = '20ms'; bandwidth = '100kB'",
        "[[mirror]]; name = 'm'; source = 'a'; target = 'b'; poll.interval = '500ms'",
    ];
    let profile = select(Profile::all().map(|profile| profile.name).collect::<Vec<_>>());
    let options = (subsequence(settings.to_vec(), 0..=4), subsequence(tables.to_vec(), 0..=3));
    let clients = (prop::collection::vec(producer(), 1..=3), prop::collection::vec(client(), 0..=2));
    let others = prop::collection::vec(replicas(), 0..=2);
    (any::<u32>(), profile, options, others, clients, prop::collection::vec(fault(), 1..=10)).prop_map(
        |(seed, profile, (settings, tables), others, (producers, consumers), faults)| {
            let layout: Vec<_> = std::iter::once(vec![1, 2, 3]).chain(others).collect();
            let mut parts = vec![
                format!(
                    "title = 'random'; duration = '300s'; seed = {seed}; compare = '{profile}'; brokers = 4"
                ),
                format!("[settings]; {}", settings.join("; ")),
                format!(
                    "[[topic]]; name = 'a'; replicas = {layout:?}; [[topic]]; name = 'b'; replicas = [4, 3]"
                ),
                tables.join("; "),
            ];
            if faults.iter().any(|(_, keys)| keys.contains("share-write")) {
                parts.push("[[share-group]]; name = 's'; topic = 'a'; fetch.interval = '500ms'".to_owned());
            }
            parts.extend(
                (0..).zip(producers).map(|(id, keys)| format!("[[producer]]; name = 'p{id}'; {keys}")),
            );
            let consumers = (0..).zip(consumers);
            parts.extend(
                consumers.map(|(id, keys)| format!("[[consumer]]; name = 'c{id}'; topic = 'a'; {keys}")),
            );
            let mut at = 5_000;
            for (id, (gap, keys)) in faults.iter().enumerate() {
                at = (at + gap).min(140_000);
                parts.push(format!("[[fault]]; name = 'f{id}'; at = '{at}ms'; {keys}"));
            }
            parts.join("\n\n").replace("; ", "\n")
        },
    )
}

/// Fails if the scenario is refused, does not finish, or fails a self-check.
fn run(text: &str) -> Result<Findings, String> {
    let scenario = Scenario::parse(text, "random.toml").map_err(|errors| errors.to_string())?;
    let spec = scenario.cluster_spec(&scenario.variants()[0]).map_err(|errors| errors.to_string())?;
    let mut simulation = Simulation::new(&spec, scenario.seed()).map_err(|error| error.to_string())?;
    match simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true) {
        Ok((RunEnd::Finished, summary)) => Ok(summary.history),
        Ok((end, _)) => Err(format!("{end:?}")),
        Err(failure) => Err(failure.to_string()),
    }
}

#[test]
fn every_fault_kind_is_drawn() {
    let reference = reference();
    let faults = reference.split("\n## ").find(|section| section.contains("kind = \"pause\"")).unwrap();
    let kinds = faults.lines().filter_map(|line| line.strip_prefix("### `kind = \"")?.strip_suffix("\"`"));
    assert_eq!(kinds.collect::<BTreeSet<_>>(), FAULTS.iter().map(|(kind, _)| *kind).collect());
}

proptest! {
    #[test]
    fn no_self_check_fails(text in scenario()) {
        let result = run(&text);
        prop_assert!(result.is_ok(), "{}\n{text}", result.unwrap_err());
    }
}

/// Prints how many runs violate each property, by cause. Writes the runs that need a look to the folder in the message.
#[test]
#[ignore = "20,000 runs: .ci/full searches"]
fn no_self_check_fails_in_many_runs() {
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("random-scenarios");
    std::fs::create_dir_all(&folder).unwrap();
    let (mut runner, strategy) = (TestRunner::deterministic(), scenario());
    let (mut tally, mut failed) = (BTreeMap::<String, Vec<u32>>::new(), 0);
    for number in 0..20_000 {
        let text = strategy.new_tree(&mut runner).unwrap().current();
        let result = std::panic::catch_unwind(|| run(&text)).unwrap_or_else(|_| Err("panic".to_owned()));
        let mut rows = BTreeSet::new();
        match &result {
            Ok(found) => rows.extend(
                found.forbidden().map(|own| format!("{}: {}", own.property.name(), own.cause.name())),
            ),
            Err(error) => rows.extend([format!("FAILED {error}")]),
        }
        if rows.is_empty() {
            rows.insert("no guarantee is violated".to_owned());
        }
        rows.into_iter().for_each(|row| tally.entry(row).or_default().push(number));
        failed += u32::from(result.is_err());
        if result.ok().is_none_or(|found| found.forbidden().any(|own| own.cause == Cause::Unknown)) {
            std::fs::write(folder.join(format!("{number}.toml")), text).unwrap();
        }
    }
    for (row, runs) in tally {
        println!("{:6} {row}; first in {:?}", runs.len(), &runs[..runs.len().min(5)]);
    }
    assert_eq!(failed, 0, "see {}", folder.display());
}
