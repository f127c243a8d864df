//! Simulates one seed, and collects what the recorder collects from a real run.
//!
//! A [`Collector`] observes the simulation, and keeps only what real logs and clients would show. The *phase* of a
//! periodic timer is the time at which it first fires. Real phases are unknown, so each seed draws its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_logs::NO_LEADER;
use isrlab_protocol::TimeMs;
use isrlab_protocol::mirror::MirrorFormula;
use isrlab_sim::engine::{SimDuration, SimTime, Streams};
use isrlab_sim::event::{
    BrokerChangeKind, Change, Event, Interest, IsrAuthor, LagParts, LagSample, Observer,
    PartitionIndex, RecordEvent, TimestampCheck,
};
use isrlab_sim::spec::{BrokerSpec, ClusterSpec, TimerPhases};
use isrlab_sim::summary::ReadAt;
use isrlab_sim::{RunOptions, Simulation};

use super::events;
use super::measurements::{Delivery, LastLagState, Measurements, Rejection};
use crate::limits::{has_share_group_or_mirror, has_wide_reader};
use crate::recording::{self, Observed, ResultValues};
use crate::{Error, Result};

/// A producer does not retry after these errors.
const FINAL_ERRORS: [&str; 3] = [
    "RECORD_LIST_TOO_LARGE",
    "INVALID_TIMESTAMP",
    "MESSAGE_TOO_LARGE",
];

/// Simulates one seed, and returns its named values. Returns `None` if `stop` was set.
pub(super) fn run(
    spec: &ClusterSpec,
    warm_up_ms: i64,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Option<ResultValues>> {
    let spec = &with_random_phases(spec, warm_up_ms, seed);
    let mut collector = Collector {
        end: spec.end_of_load(),
        has_wide_reader: has_wide_reader(spec),
        mirror: spec.lag.mirrors.first().map(|mirror| MirrorClients {
            first_producer: mirror.producer,
            first_consumer: mirror.consumer,
        }),
        ..Collector::default()
    };
    collector.measured.warm_up_ms = warm_up_ms;

    // Lags are only reported with samples, and the last sample has the final replicas.
    let interval = if has_share_group_or_mirror(spec) {
        spec.lag.sample_interval
    } else {
        spec.duration
    };
    let options = RunOptions {
        sample_every: Some(interval),
    };
    let is_running = || !stop.load(Ordering::Relaxed);
    let result = Simulation::new(spec, seed)?.run(&options, &mut collector, &mut |_| is_running());
    let (_, summary) = result.map_err(Error::SelfCheck)?;
    let summary = summary.at(ReadAt::EndOfLoad);

    // A real run only has the errors after which a producer retried.
    if spec
        .producers
        .iter()
        .all(|producer| producer.settings.retries == 0)
    {
        collector.measured.errors.clear();
    }
    collector.measured.copies_duplicated = summary.history.mirrors.duplicated;
    let mut values = collector.measured.values(spec, &summary.history);
    // Most recordings have not measured these.
    values.insert("records_truncated".into(), summary.records_truncated.into());
    for (broker, records) in collector.records_by_broker {
        values.insert(format!("records_written_by_{broker}"), records.into());
    }

    let observed = Observed {
        events: Some(collector.events),
        values,
        unrecorded: Vec::new(),
    };
    Ok(is_running().then(|| events::values(spec, warm_up_ms, &observed)))
}

/// Keeps only the properties of brokers that can be set up, and draws their first ISR check and first fetch.
///
/// The simulator itself draws the phases of heartbeats, session checks and ZooKeeper's ticks. The
/// other timers keep fixed phases, because a recorded cluster and its clients have only just started.
fn with_random_phases(spec: &ClusterSpec, warm_up_ms: i64, seed: u64) -> ClusterSpec {
    let settings = &spec.replication;
    let link = &spec.links.follower;
    let check_period = spec
        .profile
        .rules()
        .check_period(settings.replica_lag_time_max.into());
    // A real follower is already fetching. A later start would look like a stall, unless it is in the warm-up.
    let wait = settings
        .replica_fetch_wait_max
        .min(TimeMs(warm_up_ms).to_duration());
    let fetch_period = link.request_latency.mean() + link.response_latency.mean() + wait;

    let mut random = Streams::new(seed).stream("prediction", "phases");
    let mut phase =
        |period: SimDuration| SimTime::from_nanos(random.below(period.as_nanos().max(1)));
    let brokers = spec.brokers.iter().map(|broker| BrokerSpec {
        rack: broker.rack.clone(),
        machine: broker.machine,
        startup_time: broker.startup_time,
        throttled_replicas: broker.throttled_replicas.clone(),
        isr_check_first: Some(phase(check_period.to_duration())),
        first_fetch: phase(fetch_period),
        ..BrokerSpec::new(broker.id)
    });

    ClusterSpec {
        brokers: brokers.collect(),
        timer_phases: TimerPhases::Fixed,
        ..spec.clone()
    }
}

/// The indexes of a mirror's first clients. The scenario's own clients come before them.
#[derive(Clone, Copy)]
struct MirrorClients {
    first_producer: u32,
    first_consumer: u32,
}

/// Converts the events of a simulation into those of a recording, and into [`Measurements`].
#[derive(Default)]
struct Collector {
    /// A recording ends with the load, so later events do not count.
    end: SimTime,
    /// Whether a mirror or share group reads several partitions.
    has_wide_reader: bool,
    mirror: Option<MirrorClients>,
    /// The timestamps of the records in a mirror's source.
    source_timestamps: BTreeSet<TimeMs>,
    events: Vec<(i64, recording::RecordedEvent)>,
    measured: Measurements,
    /// The records that each broker added to its logs.
    records_by_broker: BTreeMap<i32, u64>,
}

impl Observer for Collector {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if at > self.end {
            return;
        }

        let at_ms = at.as_millis() as i64;
        match event {
            Event::Change(change) => self.on_change(at_ms, change),
            Event::Record(event) if at_ms >= self.measured.warm_up_ms => {
                self.on_record(at_ms - self.measured.warm_up_ms, event)
            }
            Event::Sample(sample) => {
                let assigned = sample.replicas.iter().filter(|replica| replica.is_assigned);
                let replicas = recording::RecordedEvent::Replicas {
                    partition: sample.partition.index(),
                    to: assigned.map(|replica| replica.broker).collect(),
                };
                self.events.push((at_ms, replicas));
            }
            Event::Lag(sample) => self.on_lag(sample),
            &Event::SharePolled { records, .. } => self.measured.polls.push(records),
            Event::Timestamps(check) => self.on_timestamps(check),
            _ => {}
        }
    }
}

impl Collector {
    fn on_change(&mut self, at_ms: i64, change: &Change) {
        if let Some(broker) = exited_broker(change) {
            self.measured.exited.insert(broker);
        } else if let Some(event) = recorded(change) {
            self.events.push((at_ms, event));
        }
    }

    /// Keeps the lag of a mirror or share group, in the form in which the real clients print it.
    fn on_lag(&mut self, sample: &LagSample<'_>) {
        // Kafka reports the lag of a share group by only one formula.
        if self.mirror.is_none() && !sample.formula.is_recommended() {
            return;
        }

        let measured = &mut self.measured;
        if self.has_wide_reader {
            let lag = if self.mirror.is_some() {
                Some(sample.backlog)
            } else {
                sample.reported
            };
            if let Some(partition) = sample.partition
                && let Some(lag) = lag
            {
                let processed = sample.processed as i64;
                measured
                    .progress
                    .insert(partition.index(), LastLagState { processed, lag });
            }
            return;
        }

        if sample.reported.is_none() || sample.end_age_ms.is_none() {
            return;
        }
        if let LagParts::Share {
            described: Some(described),
            ..
        } = sample.parts
        {
            measured.start_offsets.push(described.start_offset);
            measured.lags.extend(sample.reported);
        } else if sample.formula.name() == MirrorFormula::Flushed.name() {
            measured.lags.extend(sample.reported);
        }
    }

    /// Counts the copies of a mirror, and keeps the timestamps that a leader rejected.
    fn on_timestamps(&mut self, check: &TimestampCheck<'_>) {
        let measured = &mut self.measured;
        match (check.outcome, check.batch.records) {
            (Ok(stored), records) if self.mirror.is_some() => {
                // `plan.rs` only accepts a mirror of the first topic. The copies are compared if it has one partition.
                let is_source = check.partition == PartitionIndex(0);
                for timestamp in records.iter().map(|record| stored.timestamp(record)) {
                    if is_source {
                        self.source_timestamps.insert(timestamp);
                        continue;
                    }

                    measured.copies += 1;
                    if self.source_timestamps.contains(&timestamp) {
                        measured.copies_with_timestamp += 1;
                    }
                }
            }
            // Only single records count. A batch of several can be rejected because of any of them.
            (Err(_), [record]) => {
                let allowed = check.policy.allowed(check.broker_clock);
                measured.rejections.push(Rejection {
                    timestamp_ms: record.timestamp.as_millis(),
                    earliest_ms: allowed.from.as_millis(),
                    latest_ms: allowed.to.as_millis(),
                });
            }
            _ => {}
        }
    }

    /// Keeps deliveries, errors and writes. `at_ms` counts from the end of the warm-up.
    fn on_record(&mut self, at_ms: i64, event: &RecordEvent) {
        // Only the scenario's own clients count, and their indexes are below these.
        let producers = self.mirror.map_or(u32::MAX, |mirror| mirror.first_producer);
        let consumers = self.mirror.map_or(u32::MAX, |mirror| mirror.first_consumer);
        let delivery = |partition: PartitionIndex, records| Delivery {
            at_ms,
            partition: partition.index(),
            records,
        };

        match *event {
            RecordEvent::Acknowledged { batch, .. } if batch.stream.producer < producers => {
                self.measured
                    .acks
                    .push(delivery(batch.stream.partition, batch.records.into()));
            }
            RecordEvent::Read {
                consumer,
                partition,
                span,
                ..
            } if consumer < consumers => {
                self.measured
                    .reads
                    .push(delivery(partition, span.records()));
            }
            RecordEvent::AttemptFailed {
                error: Some(error), ..
            } if !FINAL_ERRORS.contains(&error.name()) => {
                self.measured.errors.insert(error.name().to_owned());
            }
            RecordEvent::Appended { replica, span, .. }
            | RecordEvent::Replicated { replica, span } => {
                *self.records_by_broker.entry(replica.broker).or_default() += span.records();
            }
            _ => {}
        }
    }
}

/// Returns the broker whose process ends without a fault in this change.
pub(crate) fn exited_broker(change: &Change) -> Option<i32> {
    match change {
        Change::Broker(change)
            if change.kind.is_exit() || change.kind == BrokerChangeKind::Halted =>
        {
            Some(change.broker)
        }
        _ => None,
    }
}

/// Converts a simulated change. Returns `None` for a change that recordings do not have.
fn recorded(change: &Change) -> Option<recording::RecordedEvent> {
    use recording::RecordedEvent::*;
    Some(match change {
        Change::Isr(isr) => Isr {
            partition: isr.partition.index(),
            to: isr.new_isr.iter().copied().collect(),
            by_leader: isr.by == IsrAuthor::Leader,
        },
        Change::Election(election) => Leader {
            partition: election.partition.index(),
            to: election.to.unwrap_or(NO_LEADER),
            epoch: election.leader_epoch,
        },
        Change::Broker(change) if change.kind == BrokerChangeKind::Fenced => Fenced(change.broker),
        Change::Broker(change) if change.kind == BrokerChangeKind::Unfenced => {
            Unfenced(change.broker)
        }
        _ => return None,
    })
}
