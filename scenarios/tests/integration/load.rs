//! Rates in bytes, the partitioners, librdkafka, and the note about very many sends.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, RecordEvent};
use isrlab_sim::summary::{Metric, RunSummary};

use crate::outcome::{simulate, spec};

/// The time, the partition and the number of the records that the application sent.
#[derive(Default)]
struct Sent(Vec<(SimTime, u32, u32)>);

impl Observer for Sent {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let &Event::Record(
            RecordEvent::Sent { stream, records }
            | RecordEvent::Blocked {
                stream, records, ..
            },
        ) = event
        {
            self.0.push((at, stream.partition.0, records));
        }
    }
}

impl Sent {
    /// Returns how many consecutive records went to one partition. The last group is omitted.
    fn groups(&self) -> Vec<u32> {
        let groups = self.0.chunk_by(|one, next| one.1 == next.1);
        let mut sizes: Vec<_> = groups
            .map(|group| group.iter().map(|batch| batch.2).sum())
            .collect();
        sizes.pop();
        sizes
    }

    /// Returns the share of a partition in the records from second `from` on.
    fn share(&self, partition: u32, from: u64) -> f64 {
        let late = self
            .0
            .iter()
            .filter(|batch| batch.0 >= SimTime::from_secs(from));
        let all: u32 = late.clone().map(|batch| batch.2).sum();
        let own: u32 = late
            .filter(|batch| batch.1 == partition)
            .map(|batch| batch.2)
            .sum();
        f64::from(own) / f64::from(all)
    }
}

fn text(producer: &str, rest: &str) -> String {
    format!(
        "title = 'T'\nduration = '10s'\nbrokers = 3\ncompare = 'kafka-4.4'\n\
         topic = [{{ name = 't', replicas = [[1], [2], [3]] }}]\n\
         producer = [{{ name = 'p', record.bytes = 1000, {producer} }}]\n{rest}"
    )
}

fn run(text: &str) -> (Sent, RunSummary) {
    let mut sent = Sent::default();
    let summary = simulate(&spec(text), 1, &mut sent);
    (sent, summary)
}

fn refusal(text: &str) -> String {
    let result = Scenario::parse(text, "s.toml");
    result.map(drop).unwrap_err().to_string()
}

#[test]
fn a_rate_in_bytes_is_converted_with_the_size_of_an_arrival() {
    for (bytes, events) in [
        ("rate = '2MB/s'", "rate = '2000/s'"),
        ("rate = '2MB/s', count = 3", "rate = '2000/s', count = 3"),
        ("rate = '2MB/s', records = 4", "rate = '500/s', records = 4"),
        (
            "arrivals = { kind = 'poisson', rate = '1MB/s' }, records.per.request = 10",
            "arrivals = { kind = 'poisson', rate = '100/s' }, records.per.request = 10",
        ),
    ] {
        assert_eq!(spec(&text(bytes, "")), spec(&text(events, "")), "{bytes}");
    }
    let consumer = "consumer = [{ name = 'c', rate = '500kB/s' }]";
    let consumers = spec(&text("rate = '1/s'", consumer)).consumers;
    assert_eq!(consumers[0].record_time, SimDuration::from_millis(2));
}

#[test]
fn a_rate_in_bytes_can_be_set_and_written() {
    let scenario = Scenario::parse(&text("rate = '1/s'", ""), "s.toml").unwrap();
    // A range of `--vary` writes the second form.
    for value in ["2MB/s", "2000000B"] {
        let changed = scenario.with_overrides(&[("producer.p.rate", value)]);
        let written = changed.unwrap().file().to_toml().unwrap();
        assert_eq!(spec(&written), spec(&text("rate = '2000/s'", "")));
    }
}

#[test]
fn impossible_loads_are_refused() {
    let reader = "consumer = [{ name = 'c', rate = '1MB/s' }]";
    let two_sizes = "rate = '1/s' }, { name = 'q', rate = '1/s'";
    let old = "rate = '1/s', client.library = 'librdkafka', client.version = '3.0'";
    let requests = "rate = '1/s', partition = 'sticky', records.per.request = 1";
    for (producer, rest, reason) in [
        ("rate = '0MB/s'", "", "producer.p.rate"),
        ("rate = '5Mb/s'", "", "producer.p.rate"),
        ("rate = '9000GB/s'", "", "more than one each nanosecond"),
        (two_sizes, reader, "no common record.bytes"),
        (old, "", "Java"),
        (requests, "", "records.per.request"),
    ] {
        let message = refusal(&text(producer, rest));
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
fn each_client_has_its_own_partitioner() {
    let groups = |keys: &str| {
        run(&text(&format!("rate = '1000/s', {keys}"), ""))
            .0
            .groups()
    };
    let all_have = |keys, size| groups(keys).iter().all(|&group| group == size);
    assert!(all_have("client.version = '2.3'", 1));
    assert!(all_have("partition = 'round-robin'", 1));
    assert!(all_have("records.per.request = 2", 2));
    // KIP-480 stays for one batch, which linger.ms or batch.size ends. The header takes 61 bytes of that size.
    assert!(all_have(
        "client.version = '2.4', linger.ms = 100, batch.size = 7061",
        7
    ));
    assert!(all_have(
        "client.version = '2.3', partition = 'sticky', linger.ms = 100, batch.size = 7061",
        7
    ));
    assert!(all_have(
        "client.version = '3.2', linger.ms = 100, records = 3, batch.size = 7061",
        7
    ));
    // The others can draw the same partition again. KIP-794 stays for 16,384 bytes with the headers, and librdkafka for 10 ms.
    for (keys, size) in [
        ("client.version = '3.3'", 16),
        ("client.library = 'librdkafka'", 10),
    ] {
        let groups = groups(keys);
        assert_eq!(groups.iter().min(), Some(&size), "{keys}");
        assert!(groups.iter().all(|group| group % size == 0), "{keys}");
    }
    // It also waits until its batch is sent, but for at most twice batch.size.
    assert_eq!(groups("linger.ms = 1000").iter().min(), Some(&33));
}

#[test]
fn only_the_adaptive_partitioner_avoids_a_slow_broker() {
    let slow = "link.far = { client.producer = 'p', broker = 1, latency = '500ms' }";
    let share = |version| {
        let keys = format!("rate = '1MB/s', linger.ms = 20, client.version = '{version}'");
        run(&text(&keys, slow)).0.share(0, 2)
    };
    assert!((0.28..0.38).contains(&share("3.2")), "{}", share("3.2"));
    assert!(share("3.3") < 0.15, "{}", share("3.3"));
}

#[test]
fn a_sticky_producer_avoids_a_partition_without_a_leader() {
    let kill = "fault = [{ name = 'f', kind = 'crash', broker = 1, at = '1s' }]\n\
                settings = { broker.session.timeout.ms = 3000 }";
    let share = |keys| {
        let keys = format!("rate = '1000/s', metadata.max.age.ms = 500, {keys}");
        run(&text(&keys, kill)).0.share(0, 7)
    };
    for keys in [
        "client.version = '2.4'",
        "acks = 1",
        "client.library = 'librdkafka'",
    ] {
        assert_eq!(share(keys), 0.0, "{keys}");
    }
    assert!(share("partition = 'round-robin'") > 0.3);
}

/// librdkafka's issues 4146 and 1700. A broker handles one request of a connection at a time, and
/// each waits for a round of replication: 1 ms with the default latency of 500 µs between brokers.
#[test]
fn librdkafka_needs_large_batches_or_few_requests_in_flight() {
    let longest_wait_ms = |keys: &str| {
        let text = format!(
            "title = 'T'\nduration = '2s'\nbrokers = 6\ncompare = 'kafka-3.7'\n\
             topic = [{{ name = 't', partitions = 300, replication.factor = 3 }}]\n\
             producer = [{{ name = 'p', rate = '10000/s', record.bytes = 1500, \
             partition = 'round-robin', {keys} }}]"
        );
        metric(&run(&text).1, "produce_latency_max_ms")
    };
    let librdkafka = |keys| longest_wait_ms(&format!("client.library = 'librdkafka'{keys}"));
    let waits = [
        librdkafka(""),
        librdkafka(", max.in.flight.requests.per.connection = 6"),
        librdkafka(", linger.ms = 100"),
        longest_wait_ms("linger.ms = 5, max.in.flight.requests.per.connection = 1000000"),
    ];
    let [million, few, lingering, java] = waits;
    assert!(million > 1_000.0 && few < 200.0, "{waits:?}");
    assert!(lingering < 200.0 && java < 200.0, "{waits:?}");
}

#[test]
fn librdkafka_refuses_records_when_100_000_wait() {
    let pause = "fault = [{ name = 'f', kind = 'pause', broker = 1, at = '0s', for = '20s' }]";
    let keys = "client.library = 'librdkafka', partition = 0, records = 1000, \
                arrivals = { rate = '100/s', first = '1s', until = '2.5s' }";
    let summary = run(&text(keys, pause)).1;
    assert_eq!(metric(&summary, "records_failed"), 50_000.0);
}

fn metric(summary: &RunSummary, name: &str) -> f64 {
    let value = |summary| Metric::find(name).unwrap().value(summary);
    value(summary).unwrap().as_f64()
}

fn wide(duration: &str, producer: &str) -> Scenario {
    let text = format!(
        "title = 'T'\nbrokers = 3\ncompare = 'kafka-4.4'\nduration = '{duration}'\n\
         topic = [{{ name = 't', partitions = 210, replication.factor = 3 }}]\n\
         producer = [{{ name = 'p', record.bytes = 1000, {producer} }}]"
    );
    Scenario::parse(&text, "s.toml").unwrap()
}

#[test]
fn the_suggested_larger_sends_carry_the_same_records() {
    for producer in [
        "rate = '20MB/s'",
        "rate = '10000/s', count = 2",
        "rate = '5000/s', records = 4",
        "arrivals = { rate = '20000/s' }, max.request.size = 100000",
    ] {
        let long = wide("3h", producer);
        let note = long.notes(&[]).concat();
        let options = note.split(" --set ").skip(1);
        let options: Vec<_> = options
            .map(|option| option.split_once('=').unwrap())
            .collect();
        assert!(!options.is_empty(), "{producer}: {note}");
        assert_eq!(
            long.with_overrides(&options).unwrap().notes(&[]).concat(),
            ""
        );

        let short = wide("2s", producer).with_overrides(&options).unwrap();
        let (_, summary) = run(&short.file().to_toml().unwrap());
        assert_eq!(summary.records_acked, 40_000, "{note}");
    }
}

#[test]
fn only_a_run_with_very_many_sends_has_the_note() {
    let note = |duration, producer| wide(duration, producer).notes(&[]).concat();
    let stops = "arrivals = { rate = '150MB/s', until = '5m' }";
    let bursts = "arrivals = { kind = 'on-off', rate = '150MB/s', on = '1s', off = '9s' }";
    assert_eq!(note("5m", "rate = '150MB/s'"), "");
    assert_eq!(note("3h", stops), "");
    assert_eq!(note("50m", bursts), "");

    let general = note("3h", bursts);
    assert!(general.contains("162 million sends"), "{general}");
    assert!(general.contains("more `records` at a lower rate"));
}

#[test]
fn the_total_rate_of_clones_is_reported() {
    let scenario = wide("3h", "count = 30, rate = '5MB/s'");
    let rates: String = scenario.file().clone_rates().collect();
    assert!(
        rates.contains("5 MB/s, which is 150 MB/s in total"),
        "{rates}"
    );
}
