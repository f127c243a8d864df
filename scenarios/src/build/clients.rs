//! Builds the clients from the `[[producer]]` and `[[consumer]]` tables.
//!
//! A `[[producer]]` table with `count = N` makes N copies of the producer, called clones.
//! An arrival is the moment at which the application passes records to its producer.
//!
//! Producers are built in two steps. [`producers`] builds the part that is the same under every profile.
//! [`producers_under`] adds the client settings, whose defaults depend on the Kafka version.

use std::collections::HashSet;

use isrlab_protocol::client::{ProducerSettings, ProducerSettingsError, Stickiness};
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::{Acks, Profile};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{self, ClientHost, ConsumerSpec, ProducerSpec};

use super::recorded::Load;
use super::{Blueprint, InputFiles, claim_name, clock, mirror, or_millis, set, settings, storage};
use crate::document::Location;
use crate::file::{
    ArrivalKind, Arrivals, ClientLibrary, ClientVersion, Duration, INT_MAX, Mirror, PRODUCERS_MAX,
    Partitioner, Producer, Rate, Settings,
};
use crate::text::diagnostic::Problem;

/// Maximum number of connections from producers to brokers. Each producer has one to each broker.
const CONNECTIONS_MAX: usize = 1_000_000;
/// Maximum number of pairs of a client and a partition that it writes or reads. Each pair has its own state.
const CLIENT_PARTITIONS_MAX: u64 = 2_000_000;
/// The highest `max.in.flight.requests.per.connection` that Kafka allows an idempotent producer.
const IDEMPOTENT_IN_FLIGHT_MAX: u32 = 5;
const NANOS_PER_SECOND: f64 = 1e9;

// The defaults that `Arrivals` documents.
const DEFAULT_PAUSE_EVERY_MS: u64 = 250;
const DEFAULT_PAUSE_MEAN_MS: u64 = 30;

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
    let unix_origin = inputs.unix_origin(&blueprint.file.producers);
    for (table, at) in blueprint.root.zip("producer", &blueprint.file.producers) {
        if producers.len() + table.count.unwrap_or(1) > PRODUCERS_MAX {
            return at.refuse(
                "count",
                "makes too many producers",
                format!("at most {PRODUCERS_MAX} producers in all"),
            );
        }

        let table_names = claim_producer_names(&mut names, table, at)?;
        let load = Load {
            producer: &table.name,
            unix_origin,
            duration: blueprint.file.duration.0,
        };
        let template = producer(blueprint, table, load, at, inputs)?;
        let partitions = blueprint.topics[template.topic].partitions.len();

        // Clones are spread over one interval even if `first` gives a time. Otherwise they would send in bursts.
        let is_clone = table.count.is_some_and(|count| count > 1);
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

    check_connections(blueprint, producers.len())?;
    // Producers and consumers share one set of names.
    for (table, at) in blueprint.root.zip("consumer", &blueprint.file.consumers) {
        claim_name(&mut names, &table.name, "client", at)?;
    }
    check_client_partitions(blueprint, &producers)?;
    Ok(producers)
}

/// Returns the names of a table's producers, and adds them to `taken`, which must not have them yet.
fn claim_producer_names(
    taken: &mut HashSet<String>,
    table: &Producer,
    at: &Location,
) -> Result<Vec<String>, Problem> {
    // The name of the table stands for all its clones.
    let group_name = table.count.map(|_| &table.name);

    let names = producer_names(table);
    for name in group_name.into_iter().chain(&names) {
        let is_new = taken.insert(name.clone());
        if !is_new {
            let message = format!("makes a second producer \"{name}\"");
            return at.refuse("name", message, "a unique name");
        }
    }
    Ok(names)
}

/// Refuses a number of producers that needs more than [`CONNECTIONS_MAX`] connections.
fn check_connections(blueprint: &Blueprint, producers: usize) -> Result<(), Problem> {
    let brokers = blueprint.brokers.len();
    let connections = producers * brokers;
    if connections > CONNECTIONS_MAX {
        let message =
            format!("{producers} producers and {brokers} brokers make {connections} connections");
        let accepted = format!("at most {CONNECTIONS_MAX}");
        return blueprint.root.refuse("producer", message, accepted);
    }
    Ok(())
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

/// Refuses a `[[producer]]` table whose keys contradict each other, or that does not say when to send.
fn check_producer_keys(table: &Producer, at: &Location) -> Result<(), Problem> {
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

    let is_librdkafka = table.client_library == Some(ClientLibrary::Librdkafka);
    if is_librdkafka && table.client_version.is_some() {
        let message = "is a version of the Java client, but `client.library` is \"librdkafka\"";
        let keys = ["client.version", "client.library"];
        return at
            .refuse("client.version", message, "only one of these keys")
            .map_err(|problem| at.blame_override(problem, "", &keys));
    }
    if !is_librdkafka && table.socket_timeout_ms.is_some() {
        let message = "is a setting of librdkafka, but this is a Java producer";
        let accepted = "`request.timeout.ms`, or `client.library` = \"librdkafka\"";
        return at.refuse("socket.timeout.ms", message, accepted);
    }
    Ok(())
}

/// Converts one `[[producer]]` table to the template for its clones.
fn producer(
    blueprint: &Blueprint,
    table: &Producer,
    load: Load<'_>,
    at: &Location,
    inputs: &mut InputFiles,
) -> Result<ProducerSpec, Problem> {
    let topic = blueprint.topic(table.topic.as_deref(), at, "topic")?;
    if let Some(Partitioner::Fixed(number)) = table.partition {
        blueprint.partition(topic, Some(number), at, "partition")?;
    }
    check_producer_keys(table, at)?;

    // The arrivals are filled in below, because a rate in bytes depends on the size of the records.
    let mut spec = ProducerSpec::new(&table.name, topic, spec::Arrivals::recorded([]));
    set(
        &mut spec.records_per_arrival,
        table.records_per_request.or(table.records),
    );
    set(&mut spec.record_bytes, table.record_bytes);

    let arrival_bytes = u64::from(spec.records_per_arrival) * u64::from(spec.record_bytes);
    spec.arrivals = match &table.arrivals {
        Some(table) => arrivals(table, load, arrival_bytes, at.entry("arrivals"), inputs)?,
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

    if let Some(records) = table.records_per_request {
        // A recorded arrival can have its own number of records.
        let recorded = table
            .arrivals
            .as_ref()
            .and_then(|table| inputs.records_max(table));
        check_request_size(&spec, records.max(recorded.unwrap_or(0)), at)?;
    }
    Ok(spec)
}

/// Refuses a producer whose largest request, which has this many `records`, exceeds [`INT_MAX`] bytes.
fn check_request_size(spec: &ProducerSpec, records: u32, at: &Location) -> Result<(), Problem> {
    let bytes = i64::from(records) * i64::from(spec.record_bytes);
    if bytes > INT_MAX {
        let message = format!("makes requests of {bytes} bytes");
        return at.refuse(
            "records.per.request",
            message,
            format!("at most {INT_MAX} bytes"),
        );
    }
    Ok(())
}

/// Returns the time between two events of `event_bytes` each, rounded to nanoseconds.
fn interval(
    rate: Option<Rate>,
    event_bytes: u64,
    at: &Location,
) -> Result<Option<SimDuration>, Problem> {
    let Some(rate) = rate else {
        return Ok(None);
    };

    let per_second = rate.per_second(event_bytes);
    if per_second > NANOS_PER_SECOND {
        let message = format!("is more than one each nanosecond, in units of {event_bytes} bytes");
        return at.refuse("rate", message, "a lower rate, or larger records");
    }
    let nanos = (NANOS_PER_SECOND / per_second).round();
    Ok(Some(SimDuration::from_nanos(nanos as u64)))
}

/// Converts an `arrivals` table. Each arrival has `arrival_bytes`.
fn arrivals(
    table: &Arrivals,
    load: Load<'_>,
    arrival_bytes: u64,
    at: &Location,
    inputs: &mut InputFiles,
) -> Result<spec::Arrivals, Problem> {
    // The time between two arrivals comes from `rate`, or from the key that this kind has for it.
    let gap = |key| {
        at.require_one_of([key, "rate"], &format!("`{key}` or `rate`"))?;
        let of_rate = interval(table.rate, arrival_bytes, at)?;
        Ok::<_, Problem>(of_rate.unwrap_or(or_millis(table.interval.or(table.mean), 0)))
    };

    // The schema has checked the keys that a kind requires, so their default of 0 below is never used.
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
            pause_every: or_millis(table.pause_every, DEFAULT_PAUSE_EVERY_MS),
            pause_mean: or_millis(table.pause_mean, DEFAULT_PAUSE_MEAN_MS),
            until,
        },
        ArrivalKind::OnOff => {
            let on = or_millis(table.on, 0);
            let off = or_millis(table.off, 0);
            let first_in_burst = first.0;
            if first_in_burst >= on {
                let accepted = "less than `on`; otherwise no request would be sent";
                let message = format!("is {first_in_burst}, but `on` is only {on}");
                return at.refuse("first", message, accepted);
            }
            spec::Arrivals::OnOff {
                on,
                off,
                first: first_in_burst,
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
            arrivals: inputs.arrivals(table, load, at)?,
        },
    })
}

/// Returns the producers of the file and then those of mirrors, with client settings whose defaults depend on the profile.
pub(super) fn producers_under(
    blueprint: &Blueprint,
    profile: &Profile,
) -> Result<Vec<ProducerSpec>, Problem> {
    let mut producers = blueprint.producers.clone();

    // The producers are in the order of their tables, so each table takes its clones from the front.
    let mut remaining = &mut producers[..];
    for (table, at) in blueprint.root.zip("producer", &blueprint.file.producers) {
        let (clones, rest) = remaining.split_at_mut(table.count.unwrap_or(1));
        remaining = rest;

        let mut client = match table.client_library {
            Some(ClientLibrary::Librdkafka) => ClientProfile::librdkafka(clones[0].record_bytes),
            Some(ClientLibrary::Java) | None => client_profile(table.client_version, profile),
        };
        set(
            &mut client.producer.socket_timeout,
            table
                .socket_timeout_ms
                .map(|millis| SimDuration::from_millis(millis.0)),
        );
        client.producer.arrival_is_request = table.records_per_request.is_some();
        let settings = producer_settings("", &table.settings, client.producer, at)?;

        let has_several_partitions = blueprint.topics[clones[0].topic].partitions.len() > 1;
        let stickiness = match table.partition {
            // The user can ask for it even in a client version that has no sticky partitioner.
            Some(Partitioner::Sticky) => client.stickiness.or(Some(Stickiness::Batch)),
            None if !settings.arrival_is_request => client.stickiness,
            _ => None,
        };
        for producer in clones {
            producer.settings = settings;
            if has_several_partitions && let Some(stickiness) = stickiness {
                producer.partitioner = spec::Partitioner::Sticky(stickiness);
            }
        }
    }

    let tables = blueprint.root.zip("mirror", &blueprint.file.mirrors);
    for ((table, at), mirror) in tables.zip(&blueprint.lag.mirrors) {
        let defaults = ClientProfile::of_mirror(profile).producer;
        let settings = producer_settings(Mirror::PRODUCER, &table.settings, defaults, at)?;
        let of_tasks = mirror::producers(mirror);
        producers.extend(of_tasks.map(|producer| ProducerSpec {
            settings,
            ..producer
        }));
    }
    Ok(producers)
}

/// Returns the client profile of `client.version`, or else that of the brokers' version.
pub fn client_profile(version: Option<ClientVersion>, brokers: &Profile) -> ClientProfile {
    version.map_or(ClientProfile::of_brokers(brokers), |version| {
        version.profile
    })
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
        defaults.max_in_flight = defaults.max_in_flight.min(IDEMPOTENT_IN_FLIGHT_MAX);
    }
    let mut settings = settings::apply_with_prefix(prefix, given, defaults, at)?;

    // Client 4.0, which also added the rebootstrap, no longer turns idempotence off for this setting. A scenario's own
    // value still turns it off, so that stored scenarios open. But a real producer's file must be one with which it starts.
    let in_flight = format!("{prefix}max.in.flight.requests.per.connection");
    let is_strict =
        settings.rules.rebootstrap && settings.enable_idempotence && at.has_imported(&in_flight);
    if is_strict && idempotence.is_none() && settings.max_in_flight > IDEMPOTENT_IN_FLIGHT_MAX {
        return at.refuse(
            &in_flight,
            format!(
                "is {}, which Kafka's producer refuses from 4.0 on",
                settings.max_in_flight
            ),
            format!("at most {IDEMPOTENT_IN_FLIGHT_MAX}, or enable.idempotence = false"),
        );
    }

    // These two defaults give way to the other settings.
    if idempotence.is_none() {
        let allows_idempotence = settings.acks == Acks::All
            && settings.max_in_flight <= IDEMPOTENT_IN_FLIGHT_MAX
            && settings.retries > 0;
        settings.enable_idempotence &= allows_idempotence;
    }
    if !at.has(&format!("{prefix}delivery.timeout.ms")) && !settings.rules.is_librdkafka {
        settings.delivery_timeout = settings
            .delivery_timeout
            .max(settings.linger + settings.request_timeout);
    }

    let batch = settings.batch_size;
    let memory = settings.buffer_memory;
    if u64::from(batch) > memory && !settings.arrival_is_request && !settings.rules.is_librdkafka {
        return at
            .refuse(
                &format!("{prefix}buffer.memory"),
                format!("is {memory} bytes, so the producer could never send a batch"),
                format!("at least {batch}, the batch.size"),
            )
            .map_err(|problem| {
                at.blame_override(problem, prefix, &["buffer.memory", "batch.size"])
            });
    }

    settings.check().map_err(|error| {
        let problem = at.problem(format!(
            "has settings that Kafka's producer refuses: {error}"
        ));
        at.blame_override(problem, prefix, &refused_keys(error))
    })?;
    Ok(settings)
}

/// Returns the settings that together cause an error of Kafka's producer.
fn refused_keys(error: ProducerSettingsError) -> Vec<&'static str> {
    const IDEMPOTENCE: &str = "enable.idempotence";
    match error {
        ProducerSettingsError::Zero { key } => vec![key],
        ProducerSettingsError::DeliveryTimeoutTooShort { .. } => {
            vec!["delivery.timeout.ms", "linger.ms", "request.timeout.ms"]
        }
        ProducerSettingsError::IdempotenceWithoutAcksAll(_) => vec![IDEMPOTENCE, "acks"],
        ProducerSettingsError::IdempotenceWithTooManyInFlight(_) => {
            vec![IDEMPOTENCE, "max.in.flight.requests.per.connection"]
        }
        ProducerSettingsError::IdempotenceWithoutRetries => vec![IDEMPOTENCE, "retries"],
    }
}

/// Returns the time that a consumer of a topic needs for one record.
fn record_time(
    blueprint: &Blueprint,
    rate: Option<Rate>,
    topic: usize,
    at: &Location,
) -> Result<SimDuration, Problem> {
    // A rate in records does not depend on their size.
    let mut record_bytes = 1;
    if let Some(Rate::Bytes(_)) = rate {
        let Some(size) = common_record_bytes(blueprint, topic) else {
            let message =
                "is in bytes, but the topic and its producers have no common record.bytes";
            return at.refuse("rate", message, "records per second, such as \"5000/s\"");
        };
        record_bytes = size.into();
    }
    Ok(interval(rate, record_bytes, at)?.unwrap_or_default())
}

/// Returns the size of a topic's records; `None` if nothing sets a size, or if the sizes differ.
fn common_record_bytes(blueprint: &Blueprint, topic: usize) -> Option<u32> {
    let writers = blueprint
        .producers
        .iter()
        .filter(|producer| producer.topic == topic);
    let table = &blueprint.file.topics[topic];
    let stored = table.record_bytes.map(u32::from);
    let mut sizes = writers.map(|producer| producer.record_bytes).chain(stored);

    match sizes.next() {
        Some(first) => sizes.all(|size| size == first).then_some(first),
        None if table.size.is_some() => Some(storage::DEFAULT_RECORD_BYTES),
        None => None,
    }
}

/// Returns the consumers under a profile: first those of the file, and then those of mirrors.
pub(super) fn consumers(
    blueprint: &Blueprint,
    profile: &Profile,
) -> Result<Vec<ConsumerSpec>, Problem> {
    let mut consumers = Vec::new();
    for (table, at) in blueprint.root.zip("consumer", &blueprint.file.consumers) {
        let mut client = client_profile(table.client_version, profile);
        client.consumer = settings::apply(&table.settings, client.consumer, at)?;
        let (topic, _) = blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?;
        consumers.push(ConsumerSpec {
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
        });
    }

    let tables = blueprint.root.zip("mirror", &blueprint.file.mirrors);
    for ((table, at), spec) in tables.zip(&blueprint.lag.mirrors) {
        consumers.extend(mirror::consumers(table, spec, profile, at)?);
    }
    Ok(consumers)
}
