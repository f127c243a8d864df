//! Refuses a run that would take days, or exhaust memory.
//!
//! The time of a run comes from the things that repeat in it: timers, fetches, sends and faults. Each is a [`Cycle`],
//! and takes some *steps* in each period. For example, a leader's ISR check takes a step for each replica. A few rules
//! bound them all: the length of the load, the shortest period, and the steps of the whole run.

use isrlab_protocol::TimeMs;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{Arrivals, ClusterSpec, ProducerSpec};

use super::{Blueprint, round_up};
use crate::document::Location;
use crate::file::Producer;
use crate::text::diagnostic::Problem;

const SECONDS_PER_DAY: u64 = 86_400;
/// The longest load.
pub const DURATION_MAX: SimDuration = SimDuration::from_secs(1_000 * SECONDS_PER_DAY);
/// The shortest period that Kafka's settings can have. A shorter one may be a mistaken unit, so it gets fewer steps.
const KAFKA_PERIOD_MIN: SimDuration = SimDuration::from_millis(1);
/// The most steps of a timer with such a short period. They take a few seconds.
const SHORT_TIMER_STEPS_MAX: u64 = 100_000_000;
/// The most occurrences of a fault with such a short period.
const SHORT_FAULT_OCCURRENCES_MAX: u64 = 1_000_000;
/// A timer goes on while a run settles, so a shorter load counts as this long for its shortest period.
const TIMER_LENGTH_MIN: SimDuration = SimDuration::from_secs(10);
/// The shortest time from one fetch of a follower to the next. No network and broker are that fast.
const FETCH_PERIOD_MIN: SimDuration = SimDuration::from_micros(1);
/// The shortest mean time between two sends of one producer.
const SEND_PERIOD_MIN: SimDuration = SimDuration::from_nanos(10);
/// The shortest period of a restart loop. A loop goes on while a run settles, and no supervisor is that fast.
const RESTART_PERIOD_MIN: SimDuration = SimDuration::from_millis(100);
/// The most steps of a run. They take about an hour, and are enough for a day of 100,000 sends per second.
const STEPS_MAX: f64 = 1e10;
/// The steps of one occurrence of a fault. Its effects and its events cost far more than a timer.
const FAULT_STEPS: usize = 1_000;
/// The steps of computing the lag of one partition.
const LAG_STEPS: usize = 10;
/// The most pauses of an application between two of its sends. They are drawn one by one, also beyond the end of the run.
const PAUSES_PER_SEND_MAX: u64 = 1_000_000;
/// The most batches of one send. A single event creates them all, so the simulator cannot stop before memory is full.
const BATCHES_PER_SEND_MAX: u32 = 100_000;
/// The most request handlers of all brokers. Each takes memory, even if it is idle.
const HANDLERS_MAX: u64 = 10_000_000;

/// Something that repeats during a run.
struct Cycle<'a> {
    /// The table with the key that sets the period. The key may be absent.
    table: &'a Location,
    key: &'static str,
    /// The plural for a message, such as `ISR checks`.
    name: &'static str,
    /// The mean time between two repetitions.
    period: SimDuration,
    period_min: SimDuration,
    /// The steps of all repetitions during the load.
    steps: f64,
}

impl<'a> Cycle<'a> {
    /// Creates a timer that runs for `length`, and takes `steps` each time.
    fn timer(
        (table, key): (&'a Location, &'static str),
        name: &'static str,
        period: SimDuration,
        length: SimDuration,
        steps: usize,
    ) -> Self {
        let repetitions = length.as_nanos() / period.as_nanos().max(1);
        let repetitions_max = SHORT_TIMER_STEPS_MAX / steps.max(1) as u64;
        Cycle {
            table,
            key,
            name,
            period,
            period_min: shortest_period(length.max(TIMER_LENGTH_MIN), repetitions_max),
            steps: repetitions as f64 * steps as f64,
        }
    }
}

/// Returns the shortest period that has at most `repetitions_max` in `length`, or that Kafka could have.
fn shortest_period(length: SimDuration, repetitions_max: u64) -> SimDuration {
    KAFKA_PERIOD_MIN.min(length / repetitions_max.max(1))
}

fn cycles<'a>(blueprint: &'a Blueprint, spec: &'a ClusterSpec) -> Vec<Cycle<'a>> {
    let root = &blueprint.root;
    let mut cycles = of_brokers(root.entry("settings"), spec);
    cycles.extend(of_producers(blueprint, spec));
    cycles.extend(of_readers(root, spec));
    cycles.extend(of_faults(root, spec));

    // In a restart loop, each broker is killed or exits, and is started again, once in this period.
    let supervisor = spec.supervisor;
    let startups = spec
        .brokers
        .iter()
        .map(|broker| broker.startup_time.likely_max());
    let alive = startups.chain(supervisor.liveness_timeout).min();
    if let Some((alive, down)) = alive.zip(supervisor.restart_after) {
        let key = (root.entry("supervisor"), "restart.after");
        let steps = FAULT_STEPS * spec.brokers.len();
        let mut restarts = Cycle::timer(key, "restarts", alive + down, spec.duration, steps);
        restarts.period_min = RESTART_PERIOD_MIN;
        cycles.push(restarts);
    }
    cycles
}

/// Returns the steps of the whole load.
pub(crate) fn steps(blueprint: &Blueprint, spec: &ClusterSpec) -> f64 {
    cycles(blueprint, spec)
        .iter()
        .map(|cycle| cycle.steps)
        .sum()
}

/// Refuses a load that is too long, a period that is too short, and a run with too many steps.
pub(super) fn check(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<(), Problem> {
    let root = &blueprint.root;
    let duration = spec.duration;
    if duration > DURATION_MAX {
        let accepted = format!("at most {}d", DURATION_MAX.as_secs() / SECONDS_PER_DAY);
        return root.refuse("duration", "is too long", accepted);
    }

    check_send_sizes(blueprint, spec)?;
    check_handlers(root, spec)?;

    let cycles = cycles(blueprint, spec);
    if let Some(cycle) = cycles.iter().find(|cycle| cycle.period < cycle.period_min) {
        let message = format!("leaves only {} between {}", cycle.period, cycle.name);
        let accepted = format!(
            "at least {} between {} in this run",
            round_up(cycle.period_min),
            cycle.name
        );
        return cycle.table.refuse(cycle.key, message, accepted);
    }

    let steps: f64 = cycles.iter().map(|cycle| cycle.steps).sum();
    if steps <= STEPS_MAX {
        return Ok(());
    }

    let by_steps = |one: &&Cycle<'_>, other: &&Cycle<'_>| one.steps.total_cmp(&other.steps);
    let largest = cycles.iter().max_by(by_steps).expect("a cycle has steps");
    let message = format!(
        "makes about {:.1} billion steps in a load of {duration}, mostly {}",
        steps / 1e9,
        largest.name
    );
    let accepted = format!(
        "at most {} billion steps; use a shorter `duration`, a smaller cluster or fewer {}",
        STEPS_MAX / 1e9,
        largest.name
    );

    // Blame the duration if the user has not chosen the period.
    if largest.table.keys().contains(&largest.key) {
        largest.table.refuse(largest.key, message, accepted)
    } else {
        root.refuse("duration", message, accepted)
    }
}

/// Returns the timers of the brokers, and the fetches of followers that have nothing to copy.
fn of_brokers<'a>(at: &'a Location, spec: &ClusterSpec) -> Vec<Cycle<'a>> {
    let settings = &spec.replication;
    let brokers = spec.brokers.len();
    let partitions = spec.partitions();
    let replicas: usize = partitions.map(|partition| partition.replicas.len()).sum();
    let followers = replicas - spec.partitions().count();

    let lag_time = TimeMs::from(settings.replica_lag_time_max);
    let isr_check = settings.isr_check_period.map_or_else(
        || spec.profile.rules().check_period(lag_time).to_duration(),
        Into::into,
    );
    let timer =
        |key, name, period, steps| Cycle::timer((at, key), name, period, spec.duration, steps);
    let mut cycles = vec![
        timer("isr.check.period", "ISR checks", isr_check, replicas),
        timer(
            "broker.heartbeat.interval.ms",
            "heartbeats",
            settings.broker_heartbeat_interval,
            brokers,
        ),
        timer(
            "replica.high.watermark.checkpoint.interval.ms",
            "checkpoints",
            settings.high_watermark_checkpoint_interval,
            replicas,
        ),
        timer(
            "log.retention.check.interval.ms",
            "retention checks",
            settings.log_retention_check_interval,
            replicas,
        ),
    ];

    // An empty fetch waits at the leader, unless one of these two settings is 0.
    let (key, wait) = match settings.replica_fetch_min_bytes {
        0 => ("replica.fetch.min.bytes", SimDuration::ZERO),
        _ => ("replica.fetch.wait.max.ms", settings.replica_fetch_wait_max),
    };
    let link = &spec.links.follower;
    let service_times = spec.brokers.iter().map(|broker| broker.service_time.mean());
    let round_trip = link.request_latency.mean()
        + link.response_latency.mean()
        + service_times.min().unwrap_or_default();
    let fetchers = followers.min(brokers * brokers * settings.num_replica_fetchers as usize);

    // A follower with scripted times sends only those fetches.
    let is_scripted = spec
        .brokers
        .iter()
        .any(|broker| broker.fetch_arrivals.is_some());
    if fetchers > 0 && !is_scripted {
        cycles.push(Cycle {
            period_min: FETCH_PERIOD_MIN,
            ..timer(key, "fetches", wait + round_trip, fetchers)
        });
    }
    cycles
}

/// Returns each `[[producer]]` table with its location, and its first clone among `producers`, which stands for all.
pub(super) fn producer_tables<'a, 'b>(
    blueprint: &'a Blueprint,
    producers: &'b [ProducerSpec],
) -> impl Iterator<Item = ((&'a Producer, &'a Location), &'b ProducerSpec)> {
    let tables = blueprint.root.zip("producer", &blueprint.file.producers);
    let mut next_index = 0;
    tables.map(move |(table, at)| {
        let first_clone = &producers[next_index];
        next_index += table.count.unwrap_or(1);
        ((table, at), first_clone)
    })
}

/// Returns the number of batches that a send with this many records fills.
fn batches_of(producer: &ProducerSpec, records: u32) -> u32 {
    let settings = &producer.settings;
    if settings.arrival_is_request {
        return 1;
    }
    records.div_ceil((settings.batch_size / producer.record_bytes).max(1))
}

/// Refuses a send that fills too many batches.
fn check_send_sizes(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<(), Problem> {
    let tables = producer_tables(blueprint, &spec.producers).zip(&blueprint.recorded_records_max);
    for (((_, at), producer), &recorded) in tables {
        let key = recorded.map_or("records", |_| "arrivals");
        let records = recorded.unwrap_or(producer.records_per_arrival);

        let batches = batches_of(producer, records);
        if batches > BATCHES_PER_SEND_MAX {
            let message =
                format!("makes a send of {records} records, which fill {batches} batches");
            let accepted = format!(
                "at most {BATCHES_PER_SEND_MAX} batches; use smaller sends or a larger `batch.size`"
            );
            return at.refuse(key, message, accepted);
        }
    }
    Ok(())
}

/// Refuses more request handlers than [`HANDLERS_MAX`].
fn check_handlers(root: &Location, spec: &ClusterSpec) -> Result<(), Problem> {
    let threads = spec
        .brokers
        .iter()
        .map(|broker| u64::from(broker.io_threads));
    let handlers: u64 = threads.sum();
    if handlers <= HANDLERS_MAX {
        return Ok(());
    }
    let message = format!("makes {handlers} request handlers in all brokers");
    root.entry("settings")
        .refuse("num.io.threads", message, format!("at most {HANDLERS_MAX}"))
}

/// Returns the sends, the pauses and the requests for metadata of each `[[producer]]` table.
fn of_producers<'a>(blueprint: &'a Blueprint, spec: &ClusterSpec) -> Vec<Cycle<'a>> {
    let mut cycles = Vec::new();
    for ((table, at), producer) in producer_tables(blueprint, &spec.producers) {
        let clones = table.count.unwrap_or(1);

        // A short burst may have any rate, so this is the mean over at least a second.
        let sends = producer.arrivals.count_until(spec.end_of_load());
        let length = spec.duration.max(SimDuration::from_secs(1));
        let batches = batches_of(producer, producer.records_per_arrival);
        cycles.push(Cycle {
            table: at,
            key: if table.rate.is_some() {
                "rate"
            } else {
                "arrivals"
            },
            name: "sends",
            period: SimDuration::from_nanos((length.as_nanos() as f64 / sends) as u64),
            period_min: SEND_PERIOD_MIN,
            steps: sends * f64::from(batches) * clones as f64,
        });

        let timer = |key, name, period| Cycle::timer(key, name, period, spec.duration, clones);
        let max_age = producer.settings.metadata_max_age;
        cycles.push(timer(
            (at, "metadata.max.age.ms"),
            "requests for metadata",
            max_age,
        ));
        if let Arrivals::Paused {
            mean,
            pause_every,
            pause_mean,
            ..
        } = producer.arrivals
        {
            let key = (at.entry("arrivals"), "pause.every");
            let mut pauses = timer(key, "pauses", pause_every + pause_mean);
            pauses.period_min = pauses.period_min.max(mean / PAUSES_PER_SEND_MAX);
            cycles.push(pauses);
        }
    }
    cycles
}

/// Returns the timers and the empty fetches of consumers, mirrors and share groups.
fn of_readers<'a>(root: &'a Location, spec: &'a ClusterSpec) -> Vec<Cycle<'a>> {
    let timer = |key, name, period, steps| Cycle::timer(key, name, period, spec.duration, steps);
    let partitions_of = |topic: usize| spec.topics[topic].partitions.len();
    let leaders_of = |partitions: usize| partitions.min(spec.brokers.len());
    let mut cycles = Vec::new();

    for (consumer, at) in root.zip("consumer", spec.application_consumers()) {
        let settings = &consumer.client.consumer;
        let partitions = consumer
            .partition
            .map_or(partitions_of(consumer.topic), |_| 1);
        cycles.extend([
            timer(
                (at, "fetch.max.wait.ms"),
                "fetches",
                settings.longest_wait(),
                leaders_of(partitions),
            ),
            timer(
                (at, "metadata.max.age.ms"),
                "requests for metadata",
                settings.metadata_max_age,
                1,
            ),
        ]);
    }

    for (mirror, at) in root.zip("mirror", &spec.lag.mirrors) {
        let partitions = mirror.partitions.len();
        let wait = spec.consumers[mirror.consumer as usize]
            .client
            .consumer
            .longest_wait();
        let refresh = "replication.record.lag.metric.refresh.interval";
        cycles.extend([
            timer(
                (at, "consumer.fetch.max.wait.ms"),
                "fetches",
                wait,
                leaders_of(partitions),
            ),
            timer(
                (at, "offset.flush.interval.ms"),
                "flushes of offsets",
                mirror.flush_interval,
                partitions,
            ),
            timer(
                (at, refresh),
                "requests for end offsets",
                mirror.sample_interval,
                partitions * LAG_STEPS,
            ),
        ]);
    }

    for (group, at) in root.zip("share-group", &spec.lag.share_groups) {
        let partitions = partitions_of(group.topic);
        let wait = group.client.consumer.longest_wait() + group.fetch_interval;
        let sessions = group.members as usize * leaders_of(partitions);
        cycles.extend([
            timer((at, "fetch.max.wait.ms"), "fetches", wait, sessions),
            timer(
                (at, "describe.interval"),
                "computations of the lag",
                group.describe_interval,
                partitions * LAG_STEPS,
            ),
        ]);
    }
    cycles
}

/// Returns the faults that repeat.
fn of_faults<'a>(root: &'a Location, spec: &'a ClusterSpec) -> impl Iterator<Item = Cycle<'a>> {
    root.zip("fault", &spec.faults).filter_map(|(fault, at)| {
        let schedule = &fault.schedule;
        let end = spec
            .end_of_load()
            .min(schedule.until.unwrap_or(SimTime::MAX));
        let length = end - schedule.at;
        let name = "occurrences of the fault";
        Some(Cycle {
            period_min: shortest_period(length, SHORT_FAULT_OCCURRENCES_MAX),
            ..Cycle::timer((at, "every"), name, schedule.every?, length, FAULT_STEPS)
        })
    })
}
