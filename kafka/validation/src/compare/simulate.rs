//! Simulates one seed, and collects what the recorder collects from a real run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_sim::engine::{SimDuration, SimTime, Streams};
use isrlab_sim::event::{
    BrokerChangeKind, Change, Event, Interest, IsrAuthor, LagParts, Observer, PartitionIndex,
    RecordEvent,
};
use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::mirror::MirrorFormula;
use isrlab_sim::spec::{BrokerSpec, ClusterSpec, TimerPhases};
use isrlab_sim::summary::ReadAt;
use isrlab_sim::{RunOptions, Simulation};

use super::events;
use super::measurements::{Delivery, Measurements, Progress, Rejection};
use crate::limits::{has_share_group_or_mirror, has_wide_reader};
use crate::recording::{self, Observed, Values};
use crate::{Error, Result};

/// A producer does not retry after these errors.
const FINAL_ERRORS: [&str; 3] = [
    "RECORD_LIST_TOO_LARGE",
    "INVALID_TIMESTAMP",
    "MESSAGE_TOO_LARGE",
];

/// Returns `None` if `stop` was set.
pub(super) fn run(
    spec: &ClusterSpec,
    warm_up_ms: i64,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Option<Values>> {
    let spec = &with_random_phases(spec, warm_up_ms, seed);
    let mut run = Collector {
        end: spec.end_of_load(),
        has_wide_reader: has_wide_reader(spec),
        mirror: spec
            .lag
            .mirrors
            .first()
            .map(|it| (it.producer, it.consumer)),
        ..Collector::default()
    };
    run.measured.warm_up_ms = warm_up_ms;
    // Lags are only reported with samples, and the last sample has the final replicas.
    let interval = has_share_group_or_mirror(spec).then_some(spec.lag.sample_interval);
    let options = RunOptions {
        sample_every: interval.or(Some(spec.duration)),
    };
    let is_running = || !stop.load(Ordering::Relaxed);
    let result = Simulation::new(spec, seed)?.run(&options, &mut run, &mut |_| is_running());
    let (_, summary) = result.map_err(Error::SelfCheck)?;
    let summary = summary.at(ReadAt::EndOfLoad);
    if spec.producers.iter().all(|it| it.settings.retries == 0) {
        run.measured.errors.clear();
    }
    run.measured.copies_duplicated = summary.history.mirrors.duplicated;
    let mut values = run.measured.values(spec, &summary.history);
    // Only older recorders measured these.
    values.insert("records_truncated".into(), summary.records_truncated.into());
    for (broker, records) in run.written {
        values.insert(format!("records_written_by_{broker}"), records.into());
    }
    let observed = Observed {
        events: Some(run.events),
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
    let (settings, link) = (&spec.replication, &spec.links.follower);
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

#[derive(Default)]
struct Collector {
    /// A recording ends with the load, so later events do not count.
    end: SimTime,
    has_wide_reader: bool,
    /// The indexes of a mirror's first producer and first consumer. The scenario's own clients come before them.
    mirror: Option<(u32, u32)>,
    source_timestamps: BTreeSet<TimeMs>,
    events: Vec<(i64, recording::RecordedEvent)>,
    measured: Measurements,
    /// The records that each broker added to its logs.
    written: BTreeMap<i32, u64>,
}

impl Observer for Collector {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let (at_ms, measured) = (at.as_millis() as i64, &mut self.measured);
        match event {
            _ if at > self.end => {}
            Event::Change(Change::Broker(it))
                if matches!(
                    it.kind,
                    BrokerChangeKind::Halted | BrokerChangeKind::RegistrationTimedOut
                ) =>
            {
                measured.exited.insert(it.broker);
            }
            Event::Change(change) => self.events.extend(recorded(change).map(|it| (at_ms, it))),
            Event::Record(event) if at_ms >= measured.warm_up_ms => {
                self.record(at_ms - self.measured.warm_up_ms, event)
            }
            Event::Sample(sample) => {
                let assigned = sample.replicas.iter().filter(|it| it.is_assigned);
                let (partition, to) = (
                    sample.partition.index(),
                    assigned.map(|it| it.broker).collect(),
                );
                self.events
                    .push((at_ms, recording::RecordedEvent::Replicas { partition, to }));
            }
            // Kafka reports the lag of a share group by only one formula.
            Event::Lag(sample) if self.mirror.is_none() && !sample.formula.is_recommended() => {}
            Event::Lag(sample) if self.has_wide_reader => {
                let lag = self.mirror.map(|_| sample.backlog).or(sample.reported);
                if let Some((partition, lag)) = sample.partition.zip(lag) {
                    let processed = sample.processed as i64;
                    measured
                        .progress
                        .insert(partition.index(), Progress { processed, lag });
                }
            }
            Event::Lag(sample) if sample.reported.is_some() && sample.end_age_ms.is_some() => {
                if let LagParts::Share {
                    described: Some(described),
                    ..
                } = sample.parts
                {
                    measured.start_offsets.push(described.start_offset);
                } else if sample.formula.name() != MirrorFormula::Flushed.name() {
                    return;
                }
                measured.lags.extend(sample.reported);
            }
            &Event::SharePolled { records, .. } => measured.polls.push(records),
            Event::Timestamps(check) => match (check.outcome, check.batch.records) {
                (Ok(stored), records) if self.mirror.is_some() => {
                    for timestamp in records.iter().map(|record| stored.timestamp(record)) {
                        if check.partition == PartitionIndex(0) {
                            self.source_timestamps.insert(timestamp);
                        } else {
                            measured.copies += 1;
                            measured.copies_with_timestamp +=
                                u64::from(self.source_timestamps.contains(&timestamp));
                        }
                    }
                }
                // A batch of several records can be rejected because of another one.
                (Err(_), [record]) => {
                    let allowed = check.policy.allowed(check.broker_clock);
                    measured.rejections.push(Rejection {
                        timestamp_ms: record.timestamp.as_millis(),
                        earliest_ms: allowed.from.as_millis(),
                        latest_ms: allowed.to.as_millis(),
                    });
                }
                _ => {}
            },
            _ => {}
        }
    }
}

impl Collector {
    fn record(&mut self, at_ms: i64, event: &RecordEvent) {
        let (producers, consumers) = self.mirror.unwrap_or((u32::MAX, u32::MAX));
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
                *self.written.entry(replica.broker).or_default() += span.records();
            }
            _ => {}
        }
    }
}

/// Returns `None` for a change that recordings do not have.
fn recorded(change: &Change) -> Option<recording::RecordedEvent> {
    use recording::RecordedEvent::*;
    Some(match change {
        Change::Isr(it) => Isr {
            partition: it.partition.index(),
            to: it.new_isr.iter().copied().collect(),
            by_leader: it.by == IsrAuthor::Leader,
        },
        Change::Election(it) => Leader {
            partition: it.partition.index(),
            to: it.to.unwrap_or(-1),
            epoch: it.leader_epoch,
        },
        Change::Broker(it) if it.kind == BrokerChangeKind::Fenced => Fenced(it.broker),
        Change::Broker(it) if it.kind == BrokerChangeKind::Unfenced => Unfenced(it.broker),
        _ => return None,
    })
}
