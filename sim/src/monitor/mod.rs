//! Turns the events of the nodes into statistics and the events of the observer.
//!
//! The monitor can read every broker through a [`View`], but it changes none. No node or client can read the
//! monitor.
//!
//! A slot is the index of a replica in its partition's assignment. The first leader has slot 0.

mod availability;
mod catch_up;
mod intact;
mod invariants;
mod lag;
mod membership;
mod partition;
mod removal;
mod retries;
mod state;

use invariants::InvariantChecker;
use lag::Lags;
pub(crate) use lag::Readers;
use membership::Membership;
use partition::{IsrUpdate, PartitionRecord, lag_ms};
use removal::Progress;
use retries::Retries;

use crate::engine::{SimDuration, SimTime};
use crate::event::{
    self, Batch, BrokerChange, BrokerChangeKind, BrokerIds, Cause, Change, Evaluation, Evaluations,
    Event, Evidence, Interest, IsrAuthor, LeaderChange, LocalRoleChange, Observer, RecordEvent,
    Span, Step, StepKind, Stream, Truncation, Unavailability,
};
use crate::hardware::network::{Envelope, Network, Peer};
use crate::properties::Property;
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::{
    Body, Broker, Config, Consumer, KnownCause, NodeEvent, ProduceBatch, Replica, clock_ms,
};
use crate::protocol::{Acks, ProduceError, ReplicaSet, ReplicaSlot, TimeMs};
use crate::spec::ClusterSpec;
use crate::summary::RunSummary;
use crate::view::View;

/// A replica that leaves an ISR less than this long before the end has no chance to rejoin. It is
/// the default of `replica.fetch.backoff.ms`.
const REJOIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The arguments that the monitor needs to report a change.
pub(crate) struct Reporter<'a> {
    pub config: &'a Config,
    pub now: SimTime,
    pub observer: &'a mut dyn Observer,
}

impl Reporter<'_> {
    #[inline(always)]
    fn emit<'a>(&mut self, event: impl Into<Event<'a>>) {
        self.observer.emit(self.now, event);
    }
}

/// Reports the results of one partition's checks to the history checker.
struct Judge<'a> {
    /// The results that the history checker has got.
    reported: &'a mut Evaluations,
    partition: PartitionIndex,
    now: SimTime,
    observer: &'a mut dyn Observer,
}

impl Judge<'_> {
    #[inline]
    fn record(&mut self, property: Property, evaluation: Evaluation) {
        if self.reported.record(property, evaluation)
            || matches!(evaluation, Evaluation::Violated(_))
        {
            let partition = self.partition;
            self.observer.emit(
                self.now,
                Evidence::Evaluated {
                    partition,
                    property,
                    evaluation,
                },
            );
        }
    }

    /// Records a check whose premise is true. `excuse` says why the statement is not promised in this
    /// situation, if it is not.
    fn check(&mut self, property: Property, holds: bool, excuse: Option<&'static str>) {
        match excuse {
            Some(reason) if !holds => self.record(property, Evaluation::NotPromised(reason)),
            _ => self.record(property, holds.into()),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Monitor {
    pub stats: RunSummary,
    pub interest: Interest,
    /// The results that the history checker has got.
    reported: Evaluations,
    checks_properties: bool,
    /// See [`ClusterSpec::outage_threshold`].
    pub outage_threshold: SimDuration,
    /// `None` unless the cluster has invariants.
    invariants: Option<Box<InvariantChecker>>,
    /// Whether a fault needs the events of records. If not, faults get only changes.
    faults_watch_records: bool,
    /// The events that the faults have not received yet.
    pub for_triggers: Vec<Event<'static>>,
    /// The `broker.id` of each broker, indexed by `BrokerId`.
    pub ids: Vec<i32>,
    /// The number of producers.
    producers: usize,
    partitions: Vec<PartitionRecord>,
    retries: Retries,
    lags: Lags,
    backlog: catch_up::BacklogReadings,
    /// The changes that [`Self::flush`] has not reported yet.
    isr_updates: Vec<IsrUpdate>,
    changed_partitions: Vec<PartitionIndex>,
    changed_brokers: Vec<BrokerId>,
    /// When each controlled shutdown began; `None` for a broker that has stopped.
    shutdowns: std::collections::BTreeMap<BrokerId, Option<SimTime>>,
    /// The partitions whose abstract states [`Self::flush`] has to report.
    changed_states: Vec<PartitionIndex>,
    /// By broker: whether it accepts connections. A replica can become leader before then.
    is_serving: Vec<bool>,
    /// By broker: whether the controller has fenced it.
    is_fenced: Vec<bool>,
    /// By broker: the latest second in which it got records from leaders, and their bytes.
    replicated: Vec<(u64, u64)>,
}

impl From<KnownCause> for Cause {
    fn from(known_cause: KnownCause) -> Self {
        match known_cause {
            KnownCause::Defect(defect) => Cause::Defect(defect),
            KnownCause::JoinedEarly => Cause::JoinedEarly,
        }
    }
}

fn records_of(batch: &ProduceBatch) -> Batch {
    let stream = Stream {
        producer: batch.producer,
        partition: batch.partition,
    };
    Batch {
        stream,
        first: batch.first_record,
        records: batch.records,
    }
}

impl Monitor {
    pub(crate) fn new(spec: &ClusterSpec, config: &Config, brokers: &[Broker]) -> Self {
        let leaders = config.partitions.iter().map(|partition| {
            brokers[partition.hosts[0].broker.index()].replica(partition.hosts[0].replica)
        });
        let partitions: Vec<_> = leaders
            .map(|leader| PartitionRecord::new(leader, config))
            .collect();
        let mut stats = RunSummary::default();
        stats.catch_up.was_out_of_sync = vec![false; partitions.len()];
        Monitor {
            stats,
            backlog: catch_up::BacklogReadings::new(spec.duration),
            checks_properties: spec.checks_properties,
            outage_threshold: spec.outage_threshold,
            invariants: InvariantChecker::new(spec, partitions.len()),
            faults_watch_records: spec.faults.iter().any(|fault| fault.watches_records()),
            ids: spec.brokers.iter().map(|broker| broker.id).collect(),
            producers: spec.producers.len(),
            partitions,
            retries: Retries::new(spec),
            lags: Lags::new(spec, config.partitions.len()),
            is_serving: vec![true; brokers.len()],
            is_fenced: vec![false; brokers.len()],
            replicated: vec![(0, 0); brokers.len()],
            ..Monitor::default()
        }
    }

    pub(crate) fn begin(&mut self, observer: &dyn Observer) {
        self.stats.events = 0;
        self.reported = Evaluations::default();
        self.interest = observer.interest();
    }

    /// Emits an event that the faults with a trigger also need.
    #[inline(always)]
    fn publish(&mut self, event: impl Into<Event<'static>>, out: &mut Reporter<'_>) {
        let event = event.into();
        out.observer.event(out.now, &event);
        if self.faults_watch_records || matches!(event, Event::Change(_)) {
            self.for_triggers.push(event);
        }
    }

    /// Reports the result of a check to the history checker. A `bool` is the value of a statement whose premise is true.
    #[inline]
    pub(crate) fn record(
        &mut self,
        partition: PartitionIndex,
        property: Property,
        evaluation: impl Into<Evaluation>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let reported = &mut self.reported;
        let mut judge = Judge {
            reported,
            partition,
            now,
            observer,
        };
        judge.record(property, evaluation.into());
    }

    /// Judges a leader's reaction to a batch, if that is a retry which it must recognise.
    #[inline]
    fn judge_retry(&mut self, batch: &ProduceBatch, holds: bool, out: &mut Reporter<'_>) {
        if self.retries.is_duplicate(batch) {
            self.record(
                batch.partition,
                Property::RetryIsRecognised,
                holds,
                out.now,
                out.observer,
            );
        }
    }

    fn ids_of(&self, config: &Config, partition: PartitionIndex, slots: ReplicaSet) -> BrokerIds {
        BrokerIds::from_iter(
            slots
                .iter()
                .map(|slot| self.id_of(config, partition, slot).broker),
        )
    }

    /// Converts a slot to the partition index and `broker.id` that the history checker uses.
    fn id_of(
        &self,
        config: &Config,
        partition: PartitionIndex,
        slot: ReplicaSlot,
    ) -> event::Replica {
        event::Replica {
            partition,
            broker: self.ids[config.partitions[partition].hosts[slot].broker],
        }
    }

    pub(crate) fn emit_initial_state(&mut self, view: &View<'_>, observer: &mut dyn Observer) {
        let out = &mut Reporter {
            config: view.config,
            now: SimTime::ZERO,
            observer,
        };
        for partition in view.partitions() {
            for slot in 0..view.config.partitions[partition].hosts.len() {
                let replica = self.id_of(view.config, partition, slot);
                let state = view.replica(partition, slot);
                for span in view
                    .history
                    .spans(state.term(), 0..state.log().log_end_offset)
                {
                    out.emit(RecordEvent::Replicated { replica, span });
                }
                out.emit(RecordEvent::HighWatermark {
                    replica,
                    from: None,
                    offset: state.log().high_watermark,
                });
            }
            let replica = self.id_of(view.config, partition, 0);
            let epoch = view.replica(partition, 0).leader_epoch();
            out.emit(Change::Election(LeaderChange {
                partition,
                to: Some(replica.broker),
                ..LeaderChange::default()
            }));
            out.emit(Evidence::LeaderServes { replica, epoch });
            self.emit_status(view, partition, out);
            if self.find_obstacle(view, partition, out.now).is_some() {
                self.changed_partitions.push(partition);
            }
        }
        self.update_availability(view, out);
    }

    /// Counts the frequent events that no observer gets. Returns whether [`Self::on_event`]
    /// must get the event.
    #[inline(always)]
    pub(crate) fn tally(&mut self, event: &NodeEvent<'_>) -> bool {
        match event {
            NodeEvent::FetchServed => self.stats.fetches += 1,
            NodeEvent::FetchWaits => self.stats.fetches_delayed += 1,
            NodeEvent::Held(_, properties) => {
                return !properties.is_subset_of(self.reported.ever_held());
            }
            NodeEvent::BatchCommitted(_) => {}
            _ => return true,
        }
        false
    }

    /// Handles an event after [`Self::tally`]. `broker` is the node that emits it, if that is a
    /// broker.
    #[inline(always)]
    pub(crate) fn on_event(
        &mut self,
        event: &NodeEvent<'_>,
        broker: BrokerId,
        out: &mut Reporter<'_>,
    ) {
        if self.interest.states {
            self.record_state_change(event, out.now);
        }
        if self.interest.leaders {
            self.report_leader(event, self.ids[broker], out);
        }
        if self.has_invariants() {
            self.touch(*event, broker, out.config);
        }
        self.check_membership(event, out);
        self.lags.on_event(event);
        let Reporter { config, now, .. } = *out;
        let (broker_id, stats) = (self.ids[broker], &mut self.stats);
        let id = |replica: &Replica| event::Replica {
            partition: replica.partition(),
            broker: broker_id,
        };
        match *event {
            NodeEvent::Appended {
                replica,
                records,
                bytes,
                batch,
            } => {
                stats.records_appended += records as u64;
                stats.bytes_appended += bytes;
                let record = &mut self.partitions[replica.partition()];
                let since = &mut record.behind_since[replica.slot()];
                *since = now.min(*since);
                let (term, end) = (replica.term(), replica.log().log_end_offset);
                record.progress.on_append(replica.slot(), now);
                self.retries.on_append(batch, term, end - 1);
                self.judge_retry(batch, false, out);
                self.publish(
                    RecordEvent::Appended {
                        replica: id(replica),
                        span: Span {
                            term,
                            start: end - records,
                            end,
                        },
                        batch: records_of(batch),
                    },
                    out,
                );
            }
            NodeEvent::HighWatermark { replica, from } => {
                let (log, record) = (replica.log(), &mut self.partitions[replica.partition()]);
                record.end_stall(replica.slot(), now, stats);
                record.committed = record.committed.max(log.high_watermark);
                if log.high_watermark < log.log_end_offset {
                    record.behind_since[replica.slot()] = now;
                }
                // A custom rule can stop waiting for a follower for other reasons than time.
                if config.profile.custom.is_some() && record.obstacle.is_some() {
                    self.changed_partitions.push(replica.partition());
                }
                out.emit(RecordEvent::HighWatermark {
                    replica: id(replica),
                    from: Some(from),
                    offset: log.high_watermark,
                });
                self.report_commit_without_candidates(replica, from, out);
            }
            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                log,
                was_in_isr,
                ..
            } => {
                let offset = state.follower(slot).log_end_offset;
                let progress = &mut self.partitions[partition].progress;
                progress.on_fetch(state.slot(), slot, offset);
                if !was_in_isr {
                    stats.exercised.join_attempts += 1;
                    // The leader may begin or cease to wait for this follower.
                    let follower = self.ids[config.partitions[partition].hosts[slot].broker];
                    let is_obstacle = (self.partitions[partition].obstacle)
                        .is_some_and(|it| it.reason == Unavailability::WaitsForFollower(follower));
                    let is_recent = lag_ms(*state.follower(slot), now)
                        .is_some_and(|age| age <= config.leader.lag.time_max);
                    if is_obstacle != (is_recent && offset < log.high_watermark) {
                        self.changed_partitions.push(partition);
                    }
                    // With the fix for KAFKA-19996, reaching a frozen high watermark is not enough.
                    let rules = &out.config.leader;
                    let needs_log_end = rules.joins_caught_up_below_min_isr
                        && (state.isr().len() as u32)
                            < self.min_insync_replicas(out.config, partition);
                    let is_behind = offset < log.high_watermark.max(state.epoch_start_offset())
                        || (needs_log_end && offset < log.log_end_offset);
                    if is_behind {
                        self.backlog.on_catching_up(now);
                    }
                    out.emit(Evidence::FetchedOutsideIsr {
                        partition,
                        is_behind,
                    });
                }
            }
            NodeEvent::Replicated(replica, span) => self.publish(
                RecordEvent::Replicated {
                    replica: id(replica),
                    span,
                },
                out,
            ),
            NodeEvent::StaleCheckpoint(replica) => out.emit(Evidence::StaleCheckpoint {
                replica: id(replica),
                offset: replica.log().high_watermark,
            }),
            NodeEvent::FollowerLog { replica, before } => {
                let offset = replica.log().high_watermark;
                if offset != before.high_watermark {
                    out.emit(RecordEvent::HighWatermark {
                        replica: id(replica),
                        from: Some(before.high_watermark),
                        offset,
                    });
                }
            }
            NodeEvent::Truncated {
                replica,
                before,
                reason,
            } => {
                let from = before.log_end_offset;
                let log = replica.log();
                let partition = replica.partition();
                let to = log.log_end_offset;
                stats.records_truncated += (from - to) as u64;
                stats.records_truncated_below_hw += (before.high_watermark - to).max(0) as u64;
                let truncation = Truncation {
                    partition,
                    broker: broker_id,
                    from,
                    to,
                    reason,
                };
                self.publish(Change::Truncation(truncation), out);
                out.emit(RecordEvent::HighWatermark {
                    replica: id(replica),
                    from: Some(before.high_watermark),
                    offset: log.high_watermark,
                });
            }
            NodeEvent::RetentionSkewed { .. } => {}
            NodeEvent::Expired(partition, span) => {
                out.emit(RecordEvent::Expired { partition, span })
            }
            NodeEvent::Deleted {
                replica,
                reason,
                is_change,
            } => {
                if reason == event::Removal::Reassignment {
                    self.partitions[replica.partition()]
                        .removed
                        .remove(replica.slot());
                }
                if is_change {
                    self.publish(
                        Change::LogDeleted {
                            partition: replica.partition(),
                            broker: broker_id,
                            reason,
                        },
                        out,
                    );
                }
            }
            NodeEvent::Reconciled {
                replica,
                leader,
                rule,
            } => {
                out.emit(Evidence::Reconciled {
                    replica: id(replica),
                    leader: self.ids[leader],
                    rule,
                });
            }
            NodeEvent::BecameLeader(replica) | NodeEvent::Resigned(replica) => {
                self.on_role_changed(replica, broker, out)
            }
            NodeEvent::RoleChanged(partition) => {
                self.partitions[partition].needs_comparison = true;
                self.changed_partitions.push(partition);
            }
            NodeEvent::IsrChecking { replica, .. } => {
                stats.exercised.isr_checks += u64::from(replica.state().isr().len() > 1)
            }
            NodeEvent::IsrWritten(replica) => {
                self.change_isr(
                    replica.partition(),
                    replica.state().isr(),
                    IsrAuthor::Leader,
                );
                if let Some(update) = self.isr_updates.pop() {
                    let follower_state = |slot| *replica.state().follower(slot);
                    self.report_isr_change(update, replica.log(), follower_state, out);
                }
            }
            NodeEvent::IsrRefused(replica, error) => {
                stats.isr_changes_refused += 1;
                self.excuse_refused_removal(replica.partition());
                out.emit(Change::IsrRefused {
                    partition: replica.partition(),
                    broker: broker_id,
                    error,
                });
            }
            NodeEvent::AssumedReplicated {
                replica,
                slot,
                from,
                to,
                known_cause,
            } => {
                let span = Span {
                    term: replica.term(),
                    start: from,
                    end: to,
                };
                let replica = self.id_of(config, replica.partition(), slot);
                out.emit(Evidence::AssumedReplicated {
                    replica,
                    span,
                    cause: known_cause.into(),
                });
            }
            NodeEvent::PartitionChanged {
                partition,
                state,
                author,
                ..
            } => {
                self.on_partition_changed(partition, state, author, out);
            }
            NodeEvent::MinIsrChanged(partition, value) => {
                self.on_min_isr_changed(partition, value, out)
            }
            NodeEvent::Process(broker, kind) => {
                // Kafka 4 fences a stopped broker again when its session ends.
                if kind == BrokerChangeKind::Fenced && !self.is_fenced[broker] {
                    stats.brokers_fenced += 1;
                    self.is_fenced[broker] = true;
                }
                self.is_fenced[broker] &= kind != BrokerChangeKind::Unfenced;
                let change = BrokerChange {
                    broker: self.ids[broker],
                    kind,
                };
                self.publish(Change::Broker(change), out);
                self.on_process(broker, kind);
                self.time_shutdown(broker, kind, now);
                if kind == BrokerChangeKind::Registered {
                    self.set_unclean(broker, false, out);
                }
            }
            NodeEvent::StoppedUncleanly(broker) => self.set_unclean(broker, true, out),
            NodeEvent::LogsLoaded(_) => out.emit(Evidence::LogsLoaded { broker: broker_id }),
            NodeEvent::FollowerChanged(partition) => self.changed_partitions.push(partition),
            NodeEvent::PortsOpened(broker) => self.changed_brokers.push(broker),
            NodeEvent::Checkpointed(_) => out.emit(RecordEvent::Checkpointed { broker: broker_id }),
            NodeEvent::ProduceHandled(request, until) => {
                self.on_handled(&request.batches, broker, until, now)
            }
            NodeEvent::ProduceDropped(request) => {
                request.batches.iter().for_each(|batch| discard(batch, out))
            }
            NodeEvent::SequenceUnchecked(batch) => out.emit(Evidence::SequenceUnchecked {
                batch: records_of(batch),
            }),
            NodeEvent::Retried {
                replica,
                history,
                batch,
            } => {
                let (start, end) = (replica.log_start_offset(), replica.log().log_end_offset);
                self.retries.on_retry(batch, |term, offset| {
                    offset >= start && history.contains(replica.term(), end, term, offset)
                });
                self.judge_retry(batch, true, out);
            }
            NodeEvent::TooLarge(setting) => *self.stats.too_large.entry(setting).or_default() += 1,
            NodeEvent::BatchRejected(batch) => {
                let is_refused = batch.error == Some(ProduceError::OutOfOrderSequenceNumber);
                self.judge_retry(batch, !is_refused, out);
                discard(batch, out);
            }
            NodeEvent::Read {
                consumer,
                partition,
                span,
            } => {
                out.emit(RecordEvent::Read {
                    consumer,
                    partition,
                    span,
                });
            }
            NodeEvent::ConsumerGap(gap) => {
                stats.consumers.gap_max_ns = stats.consumers.gap_max_ns.max(gap.as_nanos());
            }
            NodeEvent::ConsumerMoved { is_rewind, .. } => {
                stats.consumers.rewinds += u64::from(is_rewind)
            }
            NodeEvent::Stalled(partition, defect) => {
                out.emit(Evidence::Stalled {
                    partition,
                    cause: Cause::Defect(defect),
                });
            }
            NodeEvent::Violated {
                partition,
                property,
                known_cause,
            } => {
                let cause = known_cause.map_or(Cause::Unknown, Cause::from);
                self.partitions[partition]
                    .membership
                    .on_violation(property, cause);
                self.record(
                    partition,
                    property,
                    Evaluation::Violated(cause),
                    now,
                    out.observer,
                );
            }
            NodeEvent::Held(partition, properties) => {
                for property in properties.iter() {
                    self.record(partition, property, Evaluation::Held, now, out.observer);
                }
            }
            NodeEvent::IsrProposed(partition, slots) => {
                let proposal = Change::IsrProposed {
                    partition,
                    broker: broker_id,
                    followers: self.ids_of(config, partition, slots),
                };
                self.publish(proposal, out);
            }
            NodeEvent::IsrChecked(_)
            | NodeEvent::LagTimedOut(..)
            | NodeEvent::BatchCommitted(_)
            | NodeEvent::FetchServed
            | NodeEvent::FetchWaits => {}
        }
    }

    /// Reports the steps and the decisions of the leader `broker`.
    #[inline(never)]
    fn report_leader(&self, event: &NodeEvent<'_>, broker: i32, out: &mut Reporter<'_>) {
        let Reporter { config, now, .. } = *out;
        let (leader, kind) = match *event {
            NodeEvent::Appended {
                replica, records, ..
            } => (replica.state(), StepKind::Appended { records }),
            NodeEvent::IsrChecked(replica) => (replica.state(), StepKind::Checked),
            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                records,
                log,
                before,
                ..
            } => {
                let after = *state.follower(slot);
                let (offset, lag_ms) = (after.log_end_offset, lag_ms(after, now));
                let kind = StepKind::Fetched {
                    slot,
                    partition,
                    broker,
                    follower: self.id_of(config, partition, slot).broker,
                    offset,
                    records,
                    leo: log.log_end_offset,
                    hw: log.high_watermark,
                    caught_up: after.last_caught_up > before.last_caught_up
                        || lag_ms == Some(TimeMs::ZERO),
                    lag_ms,
                };
                (state, kind)
            }
            NodeEvent::IsrChecking { replica, late } => {
                let (partition, state) = (replica.partition(), replica.state());
                let settings = replica.settings(config);
                for slot in state
                    .follower_slots()
                    .filter(|&slot| state.isr().contains(slot))
                {
                    let known = *state.follower(slot);
                    out.emit(Event::IsrCheck {
                        partition,
                        broker,
                        follower: self.id_of(config, partition, slot).broker,
                        lag_messages: state.log_end_offset() - known.log_end_offset,
                        lag_ms: lag_ms(known, now),
                        limit_ms: settings
                            .rules
                            .custom
                            .is_none()
                            .then_some(settings.lag.time_max),
                        out_of_sync: late.contains(slot),
                    });
                }
                return;
            }
            _ => return,
        };
        out.emit(Event::Step(Step {
            clock_ms: clock_ms(now),
            kind,
            leader,
        }));
    }

    /// A replica starts or stops leading.
    fn on_role_changed(&mut self, state: &Replica, broker: BrokerId, out: &mut Reporter<'_>) {
        let now = out.now;
        let partition = state.partition();
        let slot = state.slot();
        let leads = state.state().is_leading();
        let record = &mut self.partitions[partition];
        if leads {
            let epoch = state.leader_epoch();
            let is_shared = (0..)
                .zip(record.epochs)
                .any(|(other, other_epoch)| other_epoch == epoch && other != slot);
            if record.epochs[record.latest] <= epoch || record.latest == slot {
                record.membership = if record.latest == slot && !record.has_resigned {
                    record.membership.reelected(state.state(), now)
                } else {
                    Membership::new(state.state(), now)
                };
                record.latest = slot;
                record.has_resigned = false;
                record.progress = Progress::new(state.state(), now);
            }
            record.epochs[slot] = epoch;
            if state.log().high_watermark < state.log().log_end_offset {
                record.behind_since[slot] = record.behind_since[slot].min(now);
            }
            self.record(
                partition,
                Property::OneLeaderPerEpoch,
                !is_shared,
                now,
                out.observer,
            );
        } else {
            record.end_stall(slot, now, &mut self.stats);
            record.has_resigned |= record.latest == slot;
        }
        let leader_epoch = self.partitions[partition].epochs[slot];
        let role = LocalRoleChange {
            partition,
            broker: self.ids[broker],
            leads,
            leader_epoch,
            leo: state.log().log_end_offset,
            is_starting: !self.is_serving[broker],
        };
        self.publish(Change::Role(role), out);
        self.partitions[partition].needs_comparison = true;
        self.changed_partitions.push(partition);
    }

    /// Records a message that is sent at `now` and will arrive at `arrives`, if that is known yet.
    pub(crate) fn on_sent(
        &mut self,
        envelope: &Envelope,
        network: &Network,
        now: SimTime,
        arrives: Option<SimTime>,
    ) {
        if let (Body::FetchResponse(response), Peer::Fetcher(follower, _)) = (
            &envelope.message.body,
            network.link(envelope.connection).peer,
        ) {
            let second = arrives.unwrap_or(now).as_secs();
            let (last_second, bytes) = &mut self.replicated[follower];
            if second != *last_second {
                *last_second = second;
                *bytes = 0;
            }
            *bytes += response.bytes;
            self.stats.replicated_bytes_per_s_max =
                self.stats.replicated_bytes_per_s_max.max(*bytes);
        }
    }

    /// Reports the changes that need the state of the brokers. Call it after each handler.
    #[inline(always)]
    pub(crate) fn flush(&mut self, view: &View<'_>, now: SimTime, observer: &mut dyn Observer) {
        if !(self.changed_partitions.is_empty()
            && self.changed_brokers.is_empty()
            && self.changed_states.is_empty())
        {
            self.report_changes(view, now, observer);
        }
    }

    #[cold]
    fn report_changes(&mut self, view: &View<'_>, now: SimTime, observer: &mut dyn Observer) {
        if !(self.changed_partitions.is_empty() && self.changed_brokers.is_empty()) {
            let out = &mut Reporter {
                config: view.config,
                now,
                observer,
            };
            for &id in &self.changed_brokers {
                let broker = &view.brokers[id.index()];
                if !std::mem::replace(&mut self.is_serving[id], broker.is_serving())
                    && broker.is_serving()
                {
                    for leader in broker
                        .replicas()
                        .iter()
                        .filter(|leader| leader.state().is_leading())
                    {
                        let replica = event::Replica {
                            partition: leader.partition(),
                            broker: self.ids[id],
                        };
                        out.emit(Evidence::LeaderServes {
                            replica,
                            epoch: leader.leader_epoch(),
                        });
                    }
                }
            }
            for update in std::mem::take(&mut self.isr_updates) {
                let (leader, log) = view.latest_leader(update.partition);
                let follower_state = |slot| {
                    view.brokers[leader.broker.index()].follower(leader.replica, slot, view.config)
                };
                self.report_isr_change(update, log, follower_state, out);
            }
            if self.interest.divergence {
                for index in 0..self.changed_partitions.len() {
                    let partition = self.changed_partitions[index];
                    if std::mem::take(&mut self.partitions[partition].needs_comparison) {
                        self.compare_logs(view, partition, out);
                    }
                }
            }
            self.update_availability(view, out);
        }
        while let Some(partition) = self.changed_states.pop() {
            self.report_states(view, partition, now, observer);
        }
    }

    /// Closes all open periods, and returns the summary of the run.
    pub(crate) fn finish(
        &mut self,
        view: &View<'_>,
        consumers: &[Consumer],
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> RunSummary {
        self.measure_shutdowns(now);
        let caught_up: Option<Vec<_>> = consumers.iter().map(Consumer::caught_up_after).collect();
        self.stats.consumers.caught_up_ns = caught_up
            .and_then(|times| times.into_iter().max())
            .map(|time| time.as_nanos());
        for (partition, offset, up_to_date) in consumers.iter().flat_map(Consumer::positions) {
            if view.latest_leader(partition).1.log_end_offset > offset {
                self.stats.consumers.gap_max_ns = self
                    .stats
                    .consumers
                    .gap_max_ns
                    .max((now - up_to_date).as_nanos());
            }
        }
        let out = &mut Reporter {
            config: view.config,
            now,
            observer,
        };
        for partition in view.partitions() {
            if self.interest.divergence {
                self.compare_logs(view, partition, out);
            }
            self.report_obstacle(partition, out);
            let state = &self.partitions[partition];
            for slot in state.removed.intersection(state.replicas).iter() {
                if now - state.removed_at[slot] < REJOIN_TIME {
                    self.stats.replicas_left_at_end += 1;
                } else {
                    self.stats.replicas_stayed_out += 1;
                }
            }
            for slot in 0..view.config.partitions[partition].hosts.len() {
                self.partitions[partition].end_stall(slot, now, &mut self.stats);
                let replica = view.replica(partition, slot);
                let last = view
                    .history
                    .spans(replica.term(), 0..replica.log().log_end_offset)
                    .last();
                out.emit(Evidence::FinalLog {
                    replica: self.id_of(view.config, partition, slot),
                    last,
                });
            }
        }
        self.stats.catch_up.predict(&self.backlog.readings);
        self.stats.invariants = self.finish_invariants(view, now);
        self.stats.duration_ns = now.as_nanos();
        self.stats.clone()
    }
}

/// Reports a dropped batch with `acks=0`. Its producer gets no error.
fn discard(batch: &ProduceBatch, out: &mut Reporter<'_>) {
    if batch.acks == Acks::None {
        out.emit(RecordEvent::Discarded {
            batch: records_of(batch),
            error: batch.error,
        });
    }
}
