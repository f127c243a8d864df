//! Turns the events of the nodes into statistics and the events of the observer.
//!
//! [`Monitor::on_event`] gets each event while a node's handler runs. [`Monitor::flush`] runs after the
//! handler, and reports the changes that need the state of other brokers.
//!
//! The monitor can read every broker through a [`View`], but it changes none. No node or client can read the
//! monitor.
//!
//! The terms in these files:
//!
//! - A *slot* is the index of a replica in its partition's assignment. The first leader has slot 0.
//! - The *latest leader* of a partition is the replica that began to lead in the highest epoch.
//! - A broker is *serving* while it accepts connections.
//! - An *excuse* says why Kafka does not promise a property in some situation. A failure is then no violation.

mod availability;
mod catch_up;
mod exposure;
mod fencing;
mod invariants;
mod lag;
mod leader;
mod membership;
mod partition;
mod records;
mod removal;
mod retries;
mod state;
mod streak;
mod suspects;

use exposure::Tracker;
pub(crate) use exposure::{Action, ActionTarget, Awaited};
use fencing::Silences;
use invariants::InvariantChecker;
use lag::Lags;
pub(crate) use lag::Readers;
use partition::{IsrUpdate, PartitionRecord};
use records::{discard, has_few_members, records_of};
use retries::Retries;
use suspects::Suspects;

use crate::engine::{SimDuration, SimTime};
use crate::event::{
    self, BrokerIds, Cause, Change, Evaluation, Evaluations, Event, Evidence, Interest,
    LeaderChange, Observer, RecordEvent,
};
use crate::hardware::network::{Envelope, Network, Peer};
use crate::spec::ClusterSpec;
use crate::summary::{ConsumerStats, RunSummary};
use crate::view::View;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Body, Broker, Config, Consumer, NodeEvent, Replica, Symptom};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{LogOffsets, Offset, ReplicaSet, ReplicaSlot};

/// A replica that leaves an ISR less than this long before the end has no chance to rejoin. It is
/// the default of `replica.fetch.backoff.ms`.
const REJOIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The slot of each partition's leader at time 0.
const FIRST_LEADER: ReplicaSlot = 0;

/// The role of a replica whose high watermark is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReplicaRole {
    /// A leader whose broker accepts connections, so that clients can see its high watermark.
    ServingLeader,
    /// A follower, or a leader whose broker is not serving.
    Other,
}

/// The arguments that the monitor needs to report a change.
pub(crate) struct Reporter<'a> {
    pub config: &'a Config,
    pub now: SimTime,
    pub observer: &'a mut dyn Observer,
}

impl Reporter<'_> {
    /// Returns the judge of a partition. `reported` has the results that the history checker already knows.
    #[inline(always)]
    fn judge<'a>(
        &'a mut self,
        reported: &'a mut Evaluations,
        partition: PartitionIndex,
    ) -> Judge<'a> {
        Judge {
            reported,
            partition,
            now: self.now,
            observer: self.observer,
        }
    }

    #[inline(always)]
    pub(crate) fn emit<'a>(&mut self, event: impl Into<Event<'a>>) {
        self.observer.emit(self.now, event);
    }

    /// Reports that a replica's high watermark has moved from `from` to the one in `log`.
    #[inline(always)]
    fn high_watermark(
        &mut self,
        replica: event::PartitionReplica,
        from: Offset,
        log: LogOffsets,
        role: ReplicaRole,
    ) {
        self.emit(RecordEvent::HighWatermark {
            replica,
            from: Some(from),
            offset: log.high_watermark,
            is_serving_leader: role == ReplicaRole::ServingLeader,
        });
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
    /// Reports each violation, and any other result only if it is new.
    #[inline]
    fn record(&mut self, property: Property, evaluation: Evaluation) {
        let is_new = self.reported.record(property, evaluation);
        if is_new || matches!(evaluation, Evaluation::Violated(_)) {
            let evidence = Evidence::Evaluated {
                partition: self.partition,
                property,
                evaluation,
            };
            self.observer.emit(self.now, evidence);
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

/// The bytes that a broker has got from leaders in one second of the run.
#[derive(Clone, Copy, Debug, Default)]
struct ReplicatedBytes {
    second: u64,
    bytes: u64,
}

/// The statistics of a run, and the state that its checks need.
#[derive(Clone, Debug, Default)]
pub(crate) struct Monitor {
    pub stats: RunSummary,
    /// The optional events that the observer wants.
    pub interest: Interest,
    /// The number of consumers of applications. Those of mirrors have the higher indices.
    application_consumers: u32,
    /// The results that the history checker has got.
    reported: Evaluations,
    /// Whether each sample also checks the properties of the partitions' logs.
    checks_properties: bool,
    /// See [`ClusterSpec::outage_threshold`].
    pub outage_threshold: SimDuration,
    /// `None` unless the cluster has invariants.
    invariants: Option<Box<InvariantChecker>>,

    /// Whether a fault needs the events of records. If not, faults get only changes.
    faults_watch_records: bool,
    /// The events that the faults have not received yet.
    pub for_triggers: Vec<Event<'static>>,

    /// The `broker.id` of each broker, indexed by `BrokerIndex`.
    pub ids: Vec<i32>,
    /// The partitions that each producer writes to.
    written_partitions: Vec<std::ops::Range<u32>>,
    partitions: Vec<PartitionRecord>,
    suspects: Vec<Suspects>,
    retries: Retries,
    silences: Silences,
    lags: Lags,
    exposure: Tracker,
    backlog: catch_up::BacklogReadings,

    /// The changes that [`Self::flush`] has not reported yet.
    isr_updates: Vec<IsrUpdate>,
    changed_partitions: Vec<PartitionIndex>,
    changed_brokers: Vec<BrokerIndex>,
    /// When each controlled shutdown began; `None` for a broker that has stopped.
    shutdowns: std::collections::BTreeMap<BrokerIndex, Option<SimTime>>,
    /// The partitions whose abstract states [`Self::flush`] has to report.
    changed_states: Vec<PartitionIndex>,

    /// Whether each broker accepts connections. A replica can become leader before then.
    is_serving: Vec<bool>,
    /// Whether the controller has fenced each broker.
    is_fenced: Vec<bool>,
    /// The latest second in which each broker got a fetch response.
    replicated: Vec<ReplicatedBytes>,
}

impl Monitor {
    pub(crate) fn new(spec: &ClusterSpec, config: &Config, brokers: &[Broker]) -> Self {
        let leaders = config.partitions.iter().map(|partition| {
            brokers[partition.hosts[FIRST_LEADER].broker.index()]
                .replica(partition.hosts[FIRST_LEADER].replica)
        });
        let partitions: Vec<_> = leaders
            .map(|leader| PartitionRecord::new(leader, config))
            .collect();

        let mut stats = RunSummary::default();
        stats.catch_up.was_out_of_sync = vec![false; partitions.len()];
        let lags = Lags::new(spec, partitions.len());
        Monitor {
            stats,
            exposure: Tracker::new(spec, partitions.len(), &lags.readers),
            backlog: catch_up::BacklogReadings::new(spec),
            checks_properties: spec.checks_properties,
            outage_threshold: spec.outage_threshold,
            invariants: InvariantChecker::new(spec, partitions.len()),
            faults_watch_records: spec.faults.iter().any(|fault| fault.watches_records()),
            application_consumers: spec.application_consumers().len() as u32,
            ids: spec.brokers.iter().map(|broker| broker.id).collect(),
            written_partitions: (0..spec.producers.len() as u32)
                .map(|id| spec.partitions_written_by(id))
                .collect(),
            suspects: partitions.iter().map(Suspects::new).collect(),
            partitions,
            retries: Retries::new(spec),
            silences: Silences::new(brokers.len()),
            lags,
            is_serving: vec![true; brokers.len()],
            is_fenced: vec![false; brokers.len()],
            replicated: vec![ReplicatedBytes::default(); brokers.len()],
            ..Monitor::default()
        }
    }

    /// Prepares for a run with this observer, which has not seen any result yet.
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

    /// Reports the result of a check to the history checker.
    /// A `bool` is the value of a statement whose premise is true.
    #[inline]
    pub(crate) fn record(
        &mut self,
        partition: PartitionIndex,
        property: Property,
        evaluation: impl Into<Evaluation>,
        out: &mut Reporter<'_>,
    ) {
        out.judge(&mut self.reported, partition)
            .record(property, evaluation.into());
    }

    /// Returns the `broker.id` of each of these slots.
    fn ids_of(&self, config: &Config, partition: PartitionIndex, slots: ReplicaSet) -> BrokerIds {
        slots
            .iter()
            .map(|slot| self.id_of(config, partition, slot).broker)
            .collect()
    }

    /// Converts a slot to the partition index and `broker.id` that the history checker uses.
    fn id_of(
        &self,
        config: &Config,
        partition: PartitionIndex,
        slot: ReplicaSlot,
    ) -> event::PartitionReplica {
        event::PartitionReplica {
            partition,
            broker: self.ids[config.partitions[partition].hosts[slot].broker],
        }
    }

    /// Reports the logs, the leader and the status of each partition at time 0.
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
                    .spans(state.stint(), 0..state.log().log_end_offset)
                {
                    out.emit(RecordEvent::Replicated { replica, span });
                }
                out.emit(RecordEvent::HighWatermark {
                    replica,
                    from: None,
                    offset: state.log().high_watermark,
                    is_serving_leader: slot == FIRST_LEADER,
                });
            }

            let replica = self.id_of(view.config, partition, FIRST_LEADER);
            let epoch = view.replica(partition, FIRST_LEADER).leader_epoch();
            out.emit(Change::Election(LeaderChange {
                partition,
                to: Some(replica.broker),
                ..LeaderChange::default()
            }));
            out.emit(Evidence::LeaderServes { replica, epoch });

            self.emit_status(view, partition, out);
            self.emit_candidates(view, partition, out);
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
            NodeEvent::Held(_, properties) => {
                // The history checker needs only the first time that a property holds.
                return !properties.is_subset_of(self.reported.ever_held());
            }
            NodeEvent::BatchCommitted(leader, _) => return has_few_members(leader),
            _ => return true,
        }
        false
    }

    /// Routes an event to its handler, or straight to the observer. Call [`Self::tally`] first.
    /// `broker` is the node that emits it, if that is a broker.
    #[inline(always)]
    #[expect(clippy::too_many_lines, reason = "one arm for each kind of event")]
    pub(crate) fn on_event(
        &mut self,
        event: &NodeEvent<'_>,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        // These come first, because some compare the event with the state that the arms below update.
        if self.interest.states {
            self.record_state_change(event, out.now);
        }
        if self.interest.leaders {
            self.report_leader(event, self.ids[broker], out);
        }
        // Only a traced run has these events, so no check or metric may see them.
        if let NodeEvent::FetchRead {
            is_unchanged: true, ..
        } = event
        {
            return;
        }

        if self.has_invariants() {
            self.touch(*event, broker, out.config);
        }
        self.check_membership(event, out);
        self.lags.on_event(event);

        let broker_id = self.ids[broker];
        let partition_replica = |replica: &Replica| event::PartitionReplica {
            partition: replica.partition(),
            broker: broker_id,
        };
        match *event {
            NodeEvent::Appended {
                replica,
                records,
                bytes,
                batch,
            } => self.on_appended(
                partition_replica(replica),
                replica,
                records,
                bytes,
                batch,
                out,
            ),
            NodeEvent::HighWatermark { replica, from } => {
                self.on_high_watermark(partition_replica(replica), replica, from, broker, out)
            }
            NodeEvent::FetchRead { .. } => self.on_fetch(event, out),
            NodeEvent::Replicated(replica, span) => self.publish(
                RecordEvent::Replicated {
                    replica: partition_replica(replica),
                    span,
                },
                out,
            ),
            NodeEvent::StaleCheckpoint(replica) => out.emit(Evidence::StaleCheckpoint {
                replica: partition_replica(replica),
                offset: replica.log().high_watermark,
            }),
            NodeEvent::FollowerLog { replica, before }
                if replica.log().high_watermark != before.high_watermark =>
            {
                out.high_watermark(
                    partition_replica(replica),
                    before.high_watermark,
                    replica.log(),
                    ReplicaRole::Other,
                )
            }
            NodeEvent::Truncated {
                replica,
                before,
                reason,
            } => self.on_truncated(
                partition_replica(replica),
                replica,
                before,
                out.removal(reason),
                out,
            ),
            NodeEvent::Expired(partition, span) => {
                out.emit(RecordEvent::Expired { partition, span });
                out.emit(Change::Retention {
                    partition,
                    broker: self.ids[broker],
                    offset: span.end,
                    records: span.records(),
                });
            }
            NodeEvent::Deleted {
                replica,
                reason,
                is_change,
            } => self.on_deleted(
                partition_replica(replica),
                replica,
                out.removal(reason),
                is_change,
                out,
            ),
            NodeEvent::Reconciled {
                replica,
                leader,
                symptom,
            } => {
                if let Some(rule) = out.suspect(symptom) {
                    out.emit(Evidence::Reconciled {
                        replica: partition_replica(replica),
                        leader: self.ids[leader],
                        rule,
                    });
                }
            }
            NodeEvent::BecameLeader(replica) | NodeEvent::Resigned(replica) => {
                self.on_role_changed(replica, broker, out)
            }
            NodeEvent::RoleChanged(partition) => self.recheck(partition),
            NodeEvent::IsrWritten(replica) => self.on_isr_written(replica, out),
            NodeEvent::IsrRefused(replica, error) => {
                self.on_isr_refused(partition_replica(replica), error, out)
            }
            NodeEvent::AssumedReplicated {
                replica,
                slot,
                from,
                to,
                symptom,
            } => self.report_assumption(replica, slot, from..to, symptom.into(), out),
            NodeEvent::PartitionChanged {
                partition,
                state,
                author,
                ..
            } => self.on_partition_changed(partition, state, author, out),
            NodeEvent::MinIsrChanged(partition, value) => {
                self.on_min_isr_changed(partition, value, out)
            }
            NodeEvent::Process(broker, kind) => self.on_process(broker, kind, out),
            NodeEvent::Heartbeat(broker) => self.silences.on_heartbeat(broker, out.now),
            NodeEvent::FenceRequested(broker) => self.silences.on_fence_requested(broker),
            NodeEvent::FailedOver => self.silences.on_failover(out.config, out.now),
            NodeEvent::StoppedUncleanly(broker) => self.on_unclean_stop(broker, out),
            NodeEvent::LogsLoaded(_) => out.emit(Evidence::LogsLoaded { broker: broker_id }),
            NodeEvent::FollowerChanged(partition) => self.changed_partitions.push(partition),
            NodeEvent::PortsOpened(broker) => self.changed_brokers.push(broker),
            NodeEvent::Checkpointed(_) => out.emit(RecordEvent::Checkpointed { broker: broker_id }),
            NodeEvent::ProduceHandling { request, until } => {
                self.on_handled(&request.batches, broker, Some(until), out.now)
            }
            NodeEvent::ProduceHandled(request) => {
                self.on_handled(&request.batches, broker, None, out.now)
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
            } => self.on_retried(replica, history, batch, out),
            NodeEvent::BatchCommitted(leader, _) => self.on_acknowledged_by_few(leader, out),
            NodeEvent::BatchRejected(batch) => self.on_rejected(batch, out),
            NodeEvent::Read {
                consumer,
                partition,
                span,
            } => out.emit(RecordEvent::Read {
                consumer,
                partition,
                span,
            }),
            NodeEvent::Stalled(partition, symptom) => {
                out.stalled(partition, self.suspects[partition].clue_of(symptom));
            }
            NodeEvent::Violated {
                partition,
                property,
                symptoms,
            } => self.on_violated(partition, property, symptoms, out),
            NodeEvent::ShutdownMissed(broker) => out.emit(Evidence::ShutdownMissed {
                broker: self.ids[broker],
            }),
            NodeEvent::Held(partition, properties) => {
                for property in properties.iter() {
                    self.record(partition, property, Evaluation::Held, out);
                }
            }
            NodeEvent::IsrProposed(partition, slots) => {
                self.suspects[partition].on_proposal(slots);
                let proposal = Change::IsrProposed {
                    partition,
                    broker: broker_id,
                    followers: self.ids_of(out.config, partition, slots),
                };
                self.publish(proposal, out);
            }
            NodeEvent::IsrChecking { replica, .. } => {
                let has_followers = replica.state().isr().len() > 1;
                if has_followers {
                    self.stats.exercised.isr_checks += 1;
                }
            }
            NodeEvent::TooLarge(limit) => {
                *self.stats.too_large.entry(limit.name()).or_default() += 1
            }
            NodeEvent::ConsumerGap(partition, since) => {
                self.on_consumer_gap(partition, since..out.now)
            }
            NodeEvent::ConsumerMoved {
                partition,
                consumer,
                from,
                to,
            } => {
                if to < from {
                    self.stats.consumers.rewinds += 1;
                }
                if consumer < self.application_consumers {
                    out.emit(RecordEvent::Wanted {
                        consumer,
                        partition,
                        from,
                        resumes_at: to,
                    });
                }
            }
            NodeEvent::IsrChecked(_)
            | NodeEvent::FollowerLog { .. }
            | NodeEvent::RetentionSkewed { .. }
            | NodeEvent::LagTimedOut(..)
            | NodeEvent::FetchServed => {}
        }
    }

    /// Reports a violation that a node has found itself.
    fn on_violated(
        &mut self,
        partition: PartitionIndex,
        property: Property,
        symptoms: &[Symptom],
        out: &mut Reporter<'_>,
    ) {
        let suspects = &self.suspects[partition];
        let suspect = symptoms
            .iter()
            .find_map(|&symptom| out.suspect(suspects.clue_of(symptom)));
        let cause = suspect.map_or(Cause::Unknown, Cause::Defect);
        self.partitions[partition]
            .membership
            .on_violation(property, cause);
        self.record(partition, property, Evaluation::Violated(cause), out);
    }

    /// Counts a period in which a consumer was behind and got no records, and lists it if it was long.
    fn on_consumer_gap(&mut self, partition: PartitionIndex, time: std::ops::Range<SimTime>) {
        let gap = time.end - time.start;
        let listed = &mut self.stats.consumer_gaps;
        if gap > ConsumerStats::LONG_GAP && listed.len() < ConsumerStats::LISTED_GAPS_MAX {
            listed.push((partition, time));
        }
        let longest = &mut self.stats.consumers.gap_max_ns;
        *longest = gap.as_nanos().max(*longest);
    }

    /// Records a message that is sent at `now` and will arrive at `arrives`, if that is known yet.
    pub(crate) fn on_sent(
        &mut self,
        envelope: &Envelope,
        network: &Network,
        now: SimTime,
        arrives: Option<SimTime>,
    ) {
        if let Body::FetchResponse(response) = &envelope.message.body
            && let Peer::Fetcher(follower, _) = network.link(envelope.connection).peer
        {
            let second = arrives.unwrap_or(now).as_secs();
            let replicated = &mut self.replicated[follower];
            if second != replicated.second {
                *replicated = ReplicatedBytes { second, bytes: 0 };
            }
            replicated.bytes += response.bytes;

            let peak = &mut self.stats.replicated_bytes_per_s_max;
            *peak = replicated.bytes.max(*peak);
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
        let out = &mut Reporter {
            config: view.config,
            now,
            observer,
        };

        if !(self.changed_partitions.is_empty() && self.changed_brokers.is_empty()) {
            self.report_serving_leaders(view, out);
            for update in std::mem::take(&mut self.isr_updates) {
                let (leader, log) = view.latest_leader(update.partition);
                let follower_state = |slot| view.follower(leader, slot);
                self.report_isr_change(update, log, follower_state, out);
            }
            if self.interest.divergence {
                self.compare_changed_logs(view, out);
            }
            self.update_availability(view, out);
        }

        while let Some(partition) = self.changed_states.pop() {
            self.report_states(view, partition, out);
        }
    }

    /// Updates which of the changed brokers are serving, and reports the leaders on those that have just begun.
    fn report_serving_leaders(&mut self, view: &View<'_>, out: &mut Reporter<'_>) {
        for &changed in &self.changed_brokers {
            let broker = &view.brokers[changed.index()];
            let was_serving = self.is_serving[changed];
            self.is_serving[changed] = broker.is_serving();
            if was_serving || !broker.is_serving() {
                continue;
            }
            if !broker.is_stopping() {
                self.exposure.on_restarted(changed);
            }

            let leading_replicas = broker
                .replicas()
                .iter()
                .filter(|replica| replica.state().is_leading());
            for leader in leading_replicas {
                let replica = event::PartitionReplica {
                    partition: leader.partition(),
                    broker: self.ids[changed],
                };
                out.emit(Evidence::LeaderServes {
                    replica,
                    epoch: leader.leader_epoch(),
                });
                // The high watermark has not moved, but clients can see it from now on.
                let log = leader.log();
                out.high_watermark(replica, log.high_watermark, log, ReplicaRole::ServingLeader);
            }
        }
    }

    /// Compares the logs of each partition in which a role or the ISR has changed.
    fn compare_changed_logs(&mut self, view: &View<'_>, out: &mut Reporter<'_>) {
        for index in 0..self.changed_partitions.len() {
            let partition = self.changed_partitions[index];
            if self.partitions[partition].needs_comparison {
                self.partitions[partition].needs_comparison = false;
                self.compare_logs(view, partition, out);
            }
        }
    }

    /// Counts the assigned replicas that have left the ISR, and are not back at the `end` of the run.
    fn count_replicas_outside_isr(&mut self, partition: PartitionIndex, end: SimTime) {
        let record = &self.partitions[partition];
        for slot in record.removed.intersection(record.replicas).iter() {
            if end - record.removed_at[slot] < REJOIN_TIME {
                self.stats.replicas_left_at_end += 1;
            } else {
                self.stats.replicas_stayed_out += 1;
            }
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
        self.summarise_catch_up(consumers, now);

        for position in consumers.iter().flat_map(Consumer::positions) {
            let (_, log) = view.latest_leader(position.partition);
            if log.log_end_offset > position.offset {
                self.stats.consumers.has_open_gap |=
                    now - position.up_to_date > ConsumerStats::LONG_GAP;
                self.on_consumer_gap(position.partition, position.up_to_date..now);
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

            self.count_replicas_outside_isr(partition, now);

            for slot in 0..view.config.partitions[partition].hosts.len() {
                self.stats.has_open_hw_stall |= self.is_stalled(partition, slot, now);
                self.end_stall(partition, slot, now);

                // The history checker compares this with its own copy of the log.
                let replica = view.replica(partition, slot);
                let last = view
                    .history
                    .spans(replica.stint(), 0..replica.log().log_end_offset)
                    .last();
                out.emit(Evidence::FinalLog {
                    replica: self.id_of(view.config, partition, slot),
                    last,
                });
            }
        }

        self.stats.invariants = self.finish_invariants(view, now);
        self.stats.duration_ns = now.as_nanos();
        RunSummary {
            exposure: self.exposure.result.clone(),
            ..self.stats.clone()
        }
    }
}
