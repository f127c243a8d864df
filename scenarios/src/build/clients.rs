//! The `[[producer]]` and `[[consumer]]` tables.
//!
//! A `[[producer]]` table with `count = N` makes N copies of the producer, called clones.
//! An arrival is the moment at which the application passes records to its producer.

use std::collections::HashSet;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::client::{ProducerSettings, Stickiness};
use isrlab_sim::protocol::profile::ClientProfile;
use isrlab_sim::protocol::{Acks, Profile};
use isrlab_sim::spec::{self, ClientHost, ConsumerSpec, ProducerSpec};
use itertools::Itertools;

use super::{Blueprint, InputFiles, claim_name, clock, mirror, or_millis, set, settings, storage};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{
    ArrivalKind, Arrivals, ClientLibrary, ClientVersion, Duration, INT_MAX, Mirror, PRODUCERS_MAX,
    Partitioner, Producer, Rate, Settings,
};

/// Maximum number of connections from producers to brokers. Each producer has one to each broker.
const CONNECTIONS_MAX: usize = 1_000_000;
/// Maximum number of pairs of a client and a partition that it writes or reads. Each pair has its own state.
const CLIENT_PARTITIONS_MAX: u64 = 2_000_000;

/// Returns the name of the producer or, with `count`, the names of its clones: `p-0`, `p-1`, ….
pub(super) fn producer_names(table: &Producer) -> Vec<String> {
    match table.count {
        Some(count) => (0..count)
            .map(|clone| format!("{}-{clone}", table.name))
            .collect(),
        None => vec![table.name.clone()],
    }
}

/// Returns the producers and clones in the order of the file, without their client settings.
pub(super) fn producers(
    blueprint: &Blueprint,
    inputs: &mut InputFiles,
) -> Result<Vec<ProducerSpec>, Problem> {
    let mut producers = Vec::new();
    let mut names = HashSet::new();
    for (table, at) in blueprint.root.zip("producer", &blueprint.file.producers) {
        if producers.len() + table.count.unwrap_or(1) > PRODUCERS_MAX {
            return at.refuse(
                "count",
                "makes too many producers",
                format!("at most {PRODUCERS_MAX} producers in all"),
            );
        }
        if table.count.is_some() {
            names.insert(table.name.clone());
        }
        let table_names = producer_names(table);
        if let Some(name) = table_names
            .iter()
            .find(|name| !names.insert(name.to_string()))
        {
            return at.refuse(
                "name",
                format!("makes a second producer \"{name}\""),
                "a unique name",
            );
        }
        let template = producer(blueprint, table, at, inputs)?;
        let partitions = blueprint.topics[template.topic].partitions.len();

        // Clones are spread also after a given time. Otherwise they would send in bursts.
        let is_clone = table.count > Some(1);
        let first_send = table.arrivals.as_ref().and_then(|arrivals| arrivals.first);
        let has_fixed_phase = first_send.is_some() && !is_clone;
        producers.extend(table_names.into_iter().enumerate().map(|(clone, name)| {
            let partitioner = match table.partition {
                Some(Partitioner::Fixed(partition)) => spec::Partitioner::Partition(partition),
                Some(Partitioner::ByClone) => spec::Partitioner::Partition(clone % partitions),
                // `producers_under` chooses the sticky partitioner, which depends on the version.
                Some(Partitioner::RoundRobin | Partitioner::Sticky) | None => {
                    spec::Partitioner::RoundRobin
                }
            };
            ProducerSpec {
                name,
                partitioner,
                has_fixed_phase,
                is_clone,
                ..template.clone()
            }
        }));
    }
    let (count, brokers) = (producers.len(), blueprint.brokers.len());
    if count * brokers > CONNECTIONS_MAX {
        let message = format!(
            "{count} producers and {brokers} brokers make {} connections",
            count * brokers
        );
        return blueprint
            .root
            .refuse("producer", message, format!("at most {CONNECTIONS_MAX}"));
    }
    for (table, at) in blueprint.root.zip("consumer", &blueprint.file.consumers) {
        claim_name(&mut names, &table.name, "client", at)?;
    }
    check_client_partitions(blueprint, &producers)?;
    Ok(producers)
}

/// Refuses clients whose state for each partition would not fit into memory.
fn check_client_partitions(
    blueprint: &Blueprint,
    producers: &[ProducerSpec],
) -> Result<(), Problem> {
    let partitions = |topic: usize| blueprint.topics[topic].partitions.len() as u64;
    let written = producers.iter().map(|producer| match producer.partitioner {
        spec::Partitioner::Partition(_) => 1,
        spec::Partitioner::RoundRobin | spec::Partitioner::Sticky(_) => partitions(producer.topic),
    });
    let written = written.sum::<u64>();
    let mut read = 0;
    for (table, at) in blueprint.root.zip("consumer", &blueprint.file.consumers) {
        let topic = blueprint.topic(table.topic.as_deref(), at, "topic")?;
        read += table.partition.map_or(partitions(topic), |_| 1);
    }
    if written + read <= CLIENT_PARTITIONS_MAX {
        return Ok(());
    }
    blueprint.root.refuse(
        if written >= read { "producer" } else { "consumer" },
        format!("the clients and their partitions make {} pairs, which is too large to simulate", written + read),
        format!("at most {CLIENT_PARTITIONS_MAX}; use fewer clients or partitions, or give each client one `partition`"),
    )
}

fn producer(
    blueprint: &Blueprint,
    table: &Producer,
    at: &Location,
    inputs: &mut InputFiles,
) -> Result<ProducerSpec, Problem> {
    let topic = blueprint.topic(table.topic.as_deref(), at, "topic")?;
    if let Some(Partitioner::Fixed(number)) = table.partition {
        blueprint.partition(topic, Some(number), at, "partition")?;
    }
    if table.partition == Some(Partitioner::ByClone) && table.count.is_none() {
        let message = "is \"by-clone\", but there is no `count` of clones";
        return at.refuse(
            "partition",
            message,
            "the number of a partition, or \"round-robin\"",
        );
    }
    at.require_one_of(
        ["arrivals", "rate"],
        "rate = \"100/s\", or a table `arrivals`",
    )?;
    if table.partition == Some(Partitioner::Sticky) && table.records_per_request.is_some() {
        let message = "is \"sticky\", but `records.per.request` makes no batches";
        return at.refuse("partition", message, "another partitioner, or `records`");
    }
    if table.client_library == Some(ClientLibrary::Librdkafka) && table.client_version.is_some() {
        let message = "is a version of the Java client, but `client.library` is \"librdkafka\"";
        return at.refuse("client.version", message, "only one of these keys");
    }
    if table.client_library != Some(ClientLibrary::Librdkafka) && table.socket_timeout_ms.is_some()
    {
        let message = "is a setting of librdkafka, but this is a Java producer";
        let accepted = "`request.timeout.ms`, or `client.library` = \"librdkafka\"";
        return at.refuse("socket.timeout.ms", message, accepted);
    }
    let mut spec = ProducerSpec::new(
        &table.name,
        topic,
        spec::Arrivals::Recorded { arrivals: vec![] },
    );
    set(
        &mut spec.records_per_arrival,
        table.records_per_request.or(table.records),
    );
    set(&mut spec.record_bytes, table.record_bytes);
    let arrival_bytes = u64::from(spec.records_per_arrival) * u64::from(spec.record_bytes);
    spec.arrivals = match &table.arrivals {
        Some(table) => arrivals(
            table,
            blueprint.file.duration.0,
            arrival_bytes,
            at.entry("arrivals"),
            inputs,
        )?,
        None => spec::Arrivals::Constant {
            first: Default::default(),
            interval: interval(table.rate, arrival_bytes, at)?.unwrap_or_default(),
            until: None,
        },
    };
    set(&mut spec.timestamps.unit, table.timestamp_unit);
    set(&mut spec.timestamps.spacing, table.record_spacing);
    spec.host = ClientHost {
        rack: blueprint.rack(table.client_rack.as_deref(), at.entry("client.rack"))?,
        bandwidth: table.network_bandwidth.map(Into::into),
    };
    spec.timestamps.clock = clock(table.clock_offset, table.clock_drift_ppm);
    if let Some(mut records) = table.records_per_request {
        if let spec::Arrivals::Recorded { arrivals } = &spec.arrivals {
            records = arrivals
                .iter()
                .filter_map(|arrival| arrival.records)
                .fold(records, u32::max);
        }
        let bytes = i64::from(records) * i64::from(spec.record_bytes);
        if bytes > INT_MAX {
            let message = format!("makes requests of {bytes} bytes");
            return at.refuse(
                "records.per.request",
                message,
                format!("at most {INT_MAX} bytes"),
            );
        }
    }
    Ok(spec)
}

/// Returns the time between two events of `event_bytes` each, rounded to nanoseconds.
fn interval(
    rate: Option<Rate>,
    event_bytes: u64,
    at: &Location,
) -> Result<Option<SimDuration>, Problem> {
    let per_second = rate.map(|rate| rate.per_second(event_bytes));
    if per_second.is_some_and(|per_second| per_second > 1e9) {
        let message = format!("is more than one each nanosecond, in units of {event_bytes} bytes");
        return at.refuse("rate", message, "a lower rate, or larger records");
    }
    Ok(per_second.map(|per_second| SimDuration::from_nanos((1e9 / per_second).round() as u64)))
}

fn arrivals(
    table: &Arrivals,
    duration: SimDuration,
    arrival_bytes: u64,
    at: &Location,
    inputs: &mut InputFiles,
) -> Result<spec::Arrivals, Problem> {
    let gap = |key| {
        at.require_one_of([key, "rate"], &format!("`{key}` or `rate`"))?;
        let of_rate = interval(table.rate, arrival_bytes, at)?;
        Ok::<_, Problem>(of_rate.unwrap_or(or_millis(table.interval.or(table.mean), 0)))
    };
    let first = table.first.unwrap_or_default();
    let start = table.start.unwrap_or_default().time();
    let until = table.until.map(Duration::time);
    Ok(match table.kind.unwrap_or_default() {
        ArrivalKind::Constant => spec::Arrivals::Constant {
            first: first.time(),
            interval: gap("interval")?,
            until,
        },
        ArrivalKind::Poisson => spec::Arrivals::Poisson {
            start,
            mean: gap("mean")?,
            until,
        },
        ArrivalKind::Paused => spec::Arrivals::Paused {
            start,
            mean: gap("mean")?,
            pause_every: or_millis(table.pause_every, 250),
            pause_mean: or_millis(table.pause_mean, 30),
            until,
        },
        ArrivalKind::OnOff => {
            let on = or_millis(table.on, 0);
            let off = or_millis(table.off, 0);
            let first = first.0;
            if first >= on {
                let accepted = "less than `on`; otherwise no request would be sent";
                return at.refuse(
                    "first",
                    format!("is {first}, but `on` is only {on}"),
                    accepted,
                );
            }
            spec::Arrivals::OnOff {
                on,
                off,
                first,
                interval: gap("interval")?,
                until,
            }
        }
        ArrivalKind::Ramp => spec::Arrivals::Ramp {
            start,
            over: or_millis(table.over, 0),
            from_per_s: table.from.unwrap_or_default(),
            to_per_s: table.to.unwrap_or_default(),
            until,
        },
        ArrivalKind::Recorded => spec::Arrivals::Recorded {
            arrivals: inputs.arrivals(table, duration, at)?,
        },
    })
}

/// Returns the producers with their client settings, whose defaults depend on the profile.
pub(super) fn producers_under(
    blueprint: &Blueprint,
    profile: &Profile,
) -> Result<Vec<ProducerSpec>, Problem> {
    let mut producers = blueprint.producers.clone();
    let mut remaining = &mut producers[..];
    for (table, at) in blueprint.root.zip("producer", &blueprint.file.producers) {
        let clones;
        (clones, remaining) = remaining.split_at_mut(table.count.unwrap_or(1));
        let mut client = match table.client_library {
            Some(ClientLibrary::Librdkafka) => ClientProfile::librdkafka(clones[0].record_bytes),
            Some(ClientLibrary::Java) | None => client_profile(table.client_version, profile),
        };
        set(
            &mut client.producer.socket_timeout,
            table
                .socket_timeout_ms
                .map(|it| SimDuration::from_millis(it.0)),
        );
        client.producer.arrival_is_request = table.records_per_request.is_some();
        let settings = producer_settings("", &table.settings, client.producer, at)?;
        let has_choice = blueprint.topics[clones[0].topic].partitions.len() > 1;
        let stickiness = match table.partition {
            Some(Partitioner::Sticky) => client.stickiness.or(Some(Stickiness::Batch)),
            None if !settings.arrival_is_request => client.stickiness,
            _ => None,
        };
        let sticky = stickiness
            .filter(|_| has_choice)
            .map(spec::Partitioner::Sticky);
        for producer in clones {
            producer.settings = settings;
            set(&mut producer.partitioner, sticky);
        }
    }
    let mirrors = blueprint.root.zip("mirror", &blueprint.file.mirrors);
    let tasks = mirrors
        .zip(&blueprint.lag.mirrors)
        .flat_map(|(it, spec)| vec![it; spec.tasks as usize]);
    for ((table, at), producer) in tasks.zip(remaining) {
        let defaults = ClientProfile::of_mirror(profile).producer;
        producer.settings = producer_settings(Mirror::PRODUCER, &table.settings, defaults, at)?;
    }
    Ok(producers)
}

/// Returns the client profile of `client.version`, or else that of the brokers' version.
fn client_profile(version: Option<ClientVersion>, brokers: &Profile) -> ClientProfile {
    version.map_or(ClientProfile::of_brokers(brokers), |version| version.0)
}

/// Applies the keys of a table that start with `prefix`, and checks the result.
fn producer_settings(
    prefix: &str,
    given: &Settings,
    mut defaults: ProducerSettings,
    at: &Location,
) -> Result<ProducerSettings, Problem> {
    let idempotence = given.get(&format!("{prefix}enable.idempotence"));
    // librdkafka lowers its default for an idempotent producer.
    if idempotence == Some(true) {
        defaults.max_in_flight = defaults.max_in_flight.min(5);
    }
    let mut settings = settings::apply_with_prefix(prefix, given, defaults, at)?;
    // These two defaults give way to the other settings.
    if idempotence.is_none() {
        settings.enable_idempotence &=
            settings.acks == Acks::All && settings.max_in_flight <= 5 && settings.retries > 0;
    }
    if !at.has(&format!("{prefix}delivery.timeout.ms")) && !settings.rules.is_librdkafka {
        settings.delivery_timeout = settings
            .delivery_timeout
            .max(settings.linger + settings.request_timeout);
    }
    let batch = settings.batch_size;
    let memory = settings.buffer_memory;
    if u64::from(batch) > memory && !settings.arrival_is_request && !settings.rules.is_librdkafka {
        return at.refuse(
            &format!("{prefix}buffer.memory"),
            format!("is {memory} bytes, so the producer could never send a batch"),
            format!("at least {batch}, the batch.size"),
        );
    }
    let message = |error| format!("has settings that Kafka's producer refuses: {error}");
    settings.check().map_err(|it| at.problem(message(it)))?;
    Ok(settings)
}

/// Returns the time that a consumer of a topic needs for one record.
fn record_time(
    blueprint: &Blueprint,
    rate: Option<Rate>,
    topic: usize,
    at: &Location,
) -> Result<SimDuration, Problem> {
    let mut record_bytes = 1;
    if let Some(Rate::Bytes(_)) = rate {
        let of_file = &blueprint.producers[..blueprint.producers.len() - blueprint.lag.tasks()];
        let writers = of_file.iter().filter(|producer| producer.topic == topic);
        let table = &blueprint.file.topics[topic];
        let stored = table.record_bytes.map(u32::from);
        let mut sizes = writers.map(|producer| producer.record_bytes).chain(stored);
        let first = sizes
            .next()
            .or(table.size.map(|_| storage::DEFAULT_RECORD_BYTES));
        let Some(size) = first.filter(|&first| sizes.all(|size| size == first)) else {
            let message =
                "is in bytes, but the topic and its producers have no common record.bytes";
            return at.refuse("rate", message, "records per second, such as \"5000/s\"");
        };
        record_bytes = size.into();
    }
    Ok(interval(rate, record_bytes, at)?.unwrap_or_default())
}

pub(super) fn consumers(
    blueprint: &Blueprint,
    profile: &Profile,
) -> Result<Vec<ConsumerSpec>, Problem> {
    let consumers = blueprint
        .root
        .zip("consumer", &blueprint.file.consumers)
        .map(|(table, at)| {
            let mut client = client_profile(table.client_version, profile);
            client.consumer = settings::apply(&table.settings, client.consumer, at)?;
            let (topic, _) =
                blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?;
            Ok(ConsumerSpec {
                name: table.name.clone(),
                topic,
                partition: table.partition,
                start: table.start.unwrap_or_default().time(),
                record_time: record_time(blueprint, table.rate, topic, at)?,
                client,
                host: ClientHost {
                    rack: blueprint.rack(table.client_rack.as_deref(), at.entry("client.rack"))?,
                    bandwidth: table.network_bandwidth.map(Into::into),
                },
            })
        });
    let mirrors = blueprint
        .root
        .zip("mirror", &blueprint.file.mirrors)
        .zip(&blueprint.lag.mirrors)
        .map(|((table, at), spec)| mirror::consumers(table, spec, profile, at))
        .flatten_ok();
    consumers.chain(mirrors).collect()
}
