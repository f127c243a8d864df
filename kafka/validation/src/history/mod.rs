//! Converts a run on real brokers into events for the simulator's [`HistoryChecker`], which finds violated guarantees.
//!
//! The clients report each record that they sent, its outcome, and each read. The brokers' disks hold the final logs.
//! These observations alone decide which records are lost, duplicated or out of order.
//!
//! To decide whether the settings allow a loss, the checker also needs to know which brokers had the lost record. That
//! is not observed, so we assume what Kafka promises: the leader had the record, and so had the ISR if the record was
//! committed. A broker keeps the record until it loses its disk or its replica, follows a leader that lacks the record,
//! or begins to lead from a lower offset.
//!
//! For example, a producer gets offset 5 for a record, but the last leader's final log has another record there.
//! [`PartitionHistory`] then emits the events that a simulation would have had: the old leader appends the record,
//! another broker is elected, and the old leader truncates. Surviving records are simply appended at the end of the
//! run.

mod gaps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use isrlab_protocol::log::History;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, Offset, ProduceError, StintId};
use isrlab_scenarios::printable::text_field;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Allowance, Batch, Cause, Change, Event, Evidence, LeaderChange, LocalRoleChange, Observer,
    PartitionIndex, PartitionReplica, PartitionStatus, RecordEvent, Removal, Span, Stream,
    Truncation,
};
use isrlab_sim::history::{CheckerConfig, Findings, HistoryChecker, Recovery};
use isrlab_sim::spec::{FaultEffect, ManualElection, OperatorCommand};
use itertools::{Itertools, chain};

use crate::clients::{ClientEvent, ClientOutput};
use crate::metadata::{LeaderStart, PartitionMetadata, RecordedPartitionState};
use crate::recording::RecordedAction;
use crate::segments::FinalLog;
use crate::{Action, RealRunPlan};

/// The record key, which `Clients.java` makes unique. Records from before the scenario have negative keys.
type Key = i64;

/// Fills the offsets of a log whose records are unknown.
const UNKNOWN: Key = Key::MIN;
/// A record with acks=0 that was sent within this time of the run's end may still be in flight, so it is not lost.
const TRANSIT_MS: i64 = 1_000;
/// An unclean election within this time after an operator's `ElectLeaders` request is attributed to that request.
const ELECTION_MS: i64 = 2_000;
/// The reason that is reported for a truncation whose cause is unknown.
const TRUNCATION: Removal = Removal::Truncation(None);

/// Everything that was observed in a real run. Times are milliseconds since 1970.
pub(crate) struct Observations<'a> {
    /// The start and the end of the scenario.
    pub window: Range<i64>,
    pub clients: &'a ClientOutput,
    pub actions: &'a [RecordedAction],
    /// The leaders, replicas and ISRs of each partition.
    pub metadata: &'a [PartitionMetadata],
    /// For each partition, the final log of each broker.
    pub final_logs: &'a [BTreeMap<i32, FinalLog>],
}

/// Converts the observations into events, and returns what the history checker finds in them.
pub(crate) fn check(plan: &RealRunPlan, run: &Observations<'_>) -> Findings {
    let Range { start, end } = run.window;
    let mut events = fault_events(plan, run);
    for partition in 0..run.metadata.len() {
        events.extend(PartitionHistory::new(plan, run, partition).into_events());
    }
    events.retain(|(time_ms, _)| *time_ms <= end);
    events.sort_by_key(|(time_ms, _)| *time_ms);

    let time = |time_ms: i64| SimTime::from_millis((time_ms - start).max(0) as u64);
    // Thread scheduling can delay a real producer's callback by any time. So remove the deadline by which each record
    // must have an outcome (`outcome-in-time`).
    let mut producers = plan.checker.producers.clone();
    for producer in &mut producers {
        producer.deadline = None;
    }
    let mut checker = HistoryChecker::new(CheckerConfig {
        producers,
        // Clients do not see the high watermark move, so an acknowledgement counts as the commit.
        observes_commits: false,
        ..plan.checker.clone()
    });
    for (time_ms, event) in &events {
        checker.event(time(*time_ms), event);
    }
    let mut findings = checker.finish(time(end));
    if findings.recovery == Recovery::AwaitingCommit {
        judge_by_appends(plan, run, &mut findings);
    }

    name_stalls(run, &mut findings);
    findings.consumer_gaps = gaps::measure(&plan.checker.consumers, run);

    // Reads of warm-up records, which were sent before the scenario started, are checked but not counted.
    findings.reads.read = findings.reads.read.saturating_sub(warm_up_reads(run));
    findings
}

/// Names the cause for each partition that the report of a new disk has kept from recovering.
///
/// A simulation confirms the cause of a stall by repeating the run. Here the controller's log must show it.
fn name_stalls(run: &Observations<'_>, findings: &mut Findings) {
    for violation in &mut findings.violations {
        let metadata = &run.metadata[violation.partition.index()];
        if violation.property == Property::Recovers
            && let Some(defect) = metadata.stalled_by_new_disk()
        {
            violation.cause = Cause::Defect(defect);
        }
    }
}

/// Whether a partition was still committing one producer's records at the end of a run.
#[derive(Clone, Copy, PartialEq)]
enum Appends {
    /// The producer's recent records are committed.
    Continue,
    /// The producer's recent records are not committed, and the leader has logged sequence errors for at least
    /// [`CheckerConfig::quiet_time`], the time within which the cluster must recover.
    AreRefused,
    /// The producer's recent records are not committed, but the producer's own timeouts could explain that.
    AreMissing,
}

/// Uses the final logs to decide whether the cluster recovered after the last fault (the property `recovers`). This is
/// needed if the cluster looks healthy, but its producers get no acknowledgements.
///
/// Missing acknowledgements prove nothing: an overloaded producer times out on records that the leader still commits.
fn judge_by_appends(plan: &RealRunPlan, run: &Observations<'_>, findings: &mut Findings) {
    let quiet_since = findings.quiet_since.unwrap_or_default();
    let quiet_since_ms = run.window.start + quiet_since.as_millis() as i64;

    let mut refusing = Vec::new();
    let mut do_all_continue = true;
    for partition in 0..run.metadata.len() {
        let history = PartitionHistory::new(plan, run, partition);
        let appends = history.appends_by_producer(quiet_since_ms);
        do_all_continue &= !appends.is_empty()
            && appends
                .iter()
                .all(|&of_producer| of_producer == Appends::Continue);
        if appends.contains(&Appends::AreRefused) {
            refusing.push(history.partition);
        }
    }

    if do_all_continue || !refusing.is_empty() {
        let end = SimTime::from_millis((run.window.end - run.window.start) as u64);
        findings.decide_recovery(&refusing, end);
    }
}

/// Counts the reads of warm-up records, which were sent before the scenario started and have negative keys.
fn warm_up_reads(run: &Observations<'_>) -> u64 {
    let id = |event: &ClientEvent<'_>| (event.partition, event.number);
    let sends = run
        .clients
        .events("sent")
        .filter(|send| send.predates_scenario());
    let warm_up: BTreeSet<_> = sends.map(|send| id(&send)).collect();

    let reads = run.clients.events("read");
    reads
        .filter(|read| read.time_ms < run.window.end && warm_up.contains(&id(read)))
        .count() as u64
}

/// Returns a CSV table of the lost and the duplicated records. A record is lost if it was acknowledged but is not in
/// the last leader's final log. Each repetition of a record in that log is a duplicate.
pub(crate) fn offsets(plan: &RealRunPlan, run: &Observations<'_>) -> String {
    let mut table = "partition,kind,offset,key,first_offset\n".to_owned();
    for partition in 0..run.metadata.len() {
        let history = PartitionHistory::new(plan, run, partition);
        let name = text_field(&plan.partition_name(partition));

        let mut first_offsets = BTreeMap::new();
        for (offset, key) in (0..).zip(history.last_leader_log(&history.final_keys())) {
            let first: Offset = *first_offsets.entry(key).or_insert(offset);
            if first != offset && key >= 0 {
                table += &format!("{name},duplicated,{offset},{key},{first}\n");
            }
        }

        for ack in history.client_events("ack") {
            let key = ack.number;
            // With acks=0 the clients print the offset -1, which becomes an empty cell.
            let offset = ack.detail.trim_start_matches("-1");
            let is_in_transit = offset.is_empty() && ack.time_ms + TRANSIT_MS >= run.window.end;
            if ack.producer().is_some() && !first_offsets.contains_key(&key) && !is_in_transit {
                table += &format!("{name},lost,{offset},{key},\n");
            }
        }
    }
    table
}

/// Returns the events about faults: when each fault begins and ends, when brokers stop and start, and when
/// `min.insync.replicas` changes. The checker needs them to test recovery, and to know how many replicas must have a
/// committed record.
fn fault_events(plan: &RealRunPlan, run: &Observations<'_>) -> Vec<(i64, Event<'static>)> {
    let mut events = Vec::new();
    for fault in &plan.spec.faults {
        let time_ms = run.window.start + fault.schedule.at.as_millis() as i64;
        let end = time_ms + fault.effect.active_time().as_millis() as i64;
        events.extend([
            (time_ms, Evidence::DisturbanceBegan.into()),
            (end, Evidence::DisturbanceEnded.into()),
        ]);
    }

    // In the response to an admin request, `number` is the index of the fault, and `detail` lists the errors.
    let responses = run.clients.events("admin");
    for accepted in responses.filter(|response| response.detail.is_empty()) {
        let fault = &plan.spec.faults[accepted.number as usize];
        if let FaultEffect::Admin(OperatorCommand::SetMinIsr(topic, value)) = fault.effect {
            let partitions = PartitionIndex::enumerate(&plan.partitions)
                .filter(|(_, (other, _))| *other == topic);
            events.extend(partitions.map(|(partition, _)| {
                (accepted.time_ms, Change::MinIsr { partition, value }.into())
            }));
        }
    }

    for recorded in run.actions {
        let event = match (recorded.action, recorded.broker()) {
            (Action::Kill | Action::Terminate, Some(broker)) => Evidence::StoppedByFault { broker },
            (Action::Start, Some(broker)) => Evidence::LogsLoaded { broker },
            _ => continue,
        };
        events.push((run.window.start + recorded.at_ms, event.into()));
    }
    events
}

/// A record that a producer sent during the scenario. Warm-up records are not tracked, and are not counted.
#[derive(Clone, Copy)]
struct Record {
    batch: Batch,
    acks: Acks,
    sent_ms: i64,
    /// Whether the record was sent with acks=0, and has not been appended to any log yet.
    is_in_transit: bool,
}

/// A client's observation of a record at an offset, from an acknowledgement or a read.
///
/// A record at one particular offset is called a copy, because retries can write the same record at several offsets. A
/// copy was dropped if the last leader's final log does not have the record at that offset.
#[derive(Clone, Copy)]
struct Sighting {
    time_ms: i64,
    offset: Offset,
    key: Key,
    /// Whether the copy was read, or acknowledged with acks=all.
    is_committed: bool,
}

/// An event that can change the brokers' logs during a run.
enum LogChangeCause<'a> {
    /// The controller changed the partition from the first state to the second.
    Changed(&'a RecordedPartitionState, &'a RecordedPartitionState),
    /// A broker began to lead.
    Led(LeaderStart),
    /// The scenario begins, and the ISR has these records of the warm-up.
    WarmedUp(&'a [Key]),
    /// The broker with this id lost its disk.
    DiskLost(i32),
    /// A leader appended a record that is missing from that offset in the last leader's final log.
    Written(Sighting),
}

/// Builds the events of one partition.
struct PartitionHistory<'a> {
    plan: &'a RealRunPlan,
    run: &'a Observations<'a>,
    metadata: &'a PartitionMetadata,
    partition: PartitionIndex,
    /// The time that [`Self::emit`] gives to events.
    now: i64,
    events: Vec<(i64, Event<'static>)>,
    records: BTreeMap<Key, Record>,
    /// Each broker's log as record keys by offset, according to the events emitted so far.
    logs: BTreeMap<i32, Vec<Key>>,
    /// The offset and key of each record for which a leader's append has been emitted.
    appended: BTreeSet<(Offset, Key)>,
    /// The different keys seen at each offset. The checker tells records at one offset apart by the leadership under
    /// which they were written, so the n-th key gets the n-th leadership id.
    keys_by_offset: BTreeMap<Offset, Vec<Key>>,
    stints: Vec<StintId>,
    /// Only creates the distinct ids in `stints`.
    stint_table: History,
    /// The brokers that are still eligible leader replicas (ELR, KIP-966), although a reassignment has removed them
    /// from the partition's replicas.
    removed_elr: BTreeSet<i32>,
    /// The brokers that the report of a new disk took from the ELR, and that have not been in the ISR or the ELR since.
    /// Each has the time of that report.
    cleared_elr: BTreeMap<i32, i64>,
}

impl<'a> PartitionHistory<'a> {
    fn new(plan: &'a RealRunPlan, run: &'a Observations<'a>, partition: usize) -> Self {
        let brokers = &plan.checker.partitions[partition].brokers;
        PartitionHistory {
            plan,
            run,
            metadata: &run.metadata[partition],
            partition: PartitionIndex(partition as u32),
            now: 0,
            events: Vec::new(),
            records: BTreeMap::new(),
            logs: brokers.iter().map(|&broker| (broker, Vec::new())).collect(),
            appended: BTreeSet::new(),
            keys_by_offset: BTreeMap::new(),
            stints: Vec::new(),
            stint_table: History::default(),
            removed_elr: BTreeSet::new(),
            cleared_elr: BTreeMap::new(),
        }
    }

    /// Returns all events with their times. They are not sorted.
    fn into_events(mut self) -> Vec<(i64, Event<'static>)> {
        let final_keys = self.final_keys();
        let leader_log = self.last_leader_log(&final_keys);

        self.add_sends();
        self.add_failures();
        let mut sightings = self.add_acknowledgements();
        sightings.extend(self.add_reads());
        // Only the records that are missing from their offset in the final log need to be traced through the run.
        // `add_final_logs` appends the other records.
        sightings.retain(|copy| leader_log.get(copy.offset as usize) != Some(&copy.key));
        self.replay(&sightings, dropped_warm_up(&leader_log, &final_keys));

        self.now = self.run.window.end;
        self.add_final_logs(&leader_log, &final_keys);
        self.discard_undelivered();
        self.events
    }

    /// Returns, for each producer, whether its records were still being committed at the end of the run. The last fault
    /// ended at `quiet_since_ms`.
    fn appends_by_producer(&self, quiet_since_ms: i64) -> Vec<Appends> {
        let config = &self.plan.checker;

        // The checkpointed high watermark can be seconds old. So a record counts as committed if it is on the disk of
        // every ISR member.
        let isr = &self.metadata.state().isr;
        let final_logs = self.run.final_logs[self.partition.index()].iter();
        let in_isr = final_logs.filter(|(id, _)| isr.contains(id));
        let copies = in_isr
            .flat_map(|(_, log)| keys(log).into_iter().unique())
            .counts();
        let is_committed = |key: Key| copies.get(&key) == Some(&isr.len());

        let outcomes = chain!(self.client_events("ack"), self.client_events("failed"));
        let by_producer = outcomes.into_group_map_by(ClientEvent::producer);
        let producers = by_producer
            .into_iter()
            .filter(|(producer, _)| producer.is_some());
        let judge = |outcomes: Vec<ClientEvent<'_>>| {
            let committed = outcomes.iter().filter(|event| is_committed(event.number));
            let committed_ms = committed.map(|event| event.time_ms).fold(0, i64::max);
            let last_ms = outcomes.iter().map(|event| event.time_ms).fold(0, i64::max);
            if self.run.window.end - committed_ms <= config.outage_threshold.as_millis() as i64 {
                return Appends::Continue;
            }

            let period = committed_ms.max(quiet_since_ms)..=last_ms;
            let first_and_last = self
                .metadata
                .sequence_errors_ms
                .iter()
                .filter(|at| period.contains(at))
                .minmax()
                .into_option();
            match first_and_last {
                Some((first, last)) if last - first >= config.quiet_time.as_millis() as i64 => {
                    Appends::AreRefused
                }
                _ => Appends::AreMissing,
            }
        };
        producers.map(|(_, outcomes)| judge(outcomes)).collect()
    }

    /// Emits the events that bring each broker's log to the content found on its disk. The last leader goes first, so
    /// that its records count as appends. It then resigns, and the other brokers replicate.
    fn add_final_logs(&mut self, leader_log: &[Key], final_keys: &BTreeMap<i32, Vec<Key>>) {
        let leader = self.metadata.latest_leader().broker;
        self.set_log(leader, leader_log);
        self.emit(Change::Role(LocalRoleChange {
            partition: self.partition,
            broker: leader,
            leads: false,
            ..LocalRoleChange::default()
        }));

        let final_logs = &self.run.final_logs[self.partition.index()];
        for (&broker, keys) in final_keys {
            self.set_log(broker, keys);
            self.emit(RecordEvent::HighWatermark {
                from: None,
                replica: self.replica(broker),
                offset: final_logs[&broker].high_watermark.min(keys.len() as Offset),
                // The leader has resigned above.
                is_serving_leader: false,
            });
        }
    }

    /// Reports the records with acks=0 that reached no log, although they were sent more than [`TRANSIT_MS`] ago.
    fn discard_undelivered(&mut self) {
        for record in std::mem::take(&mut self.records).into_values() {
            if record.is_in_transit && record.sent_ms + TRANSIT_MS < self.now {
                self.emit(RecordEvent::Discarded {
                    batch: record.batch,
                    error: None,
                });
            }
        }
    }

    /// Returns the keys in each broker's final log, by offset.
    fn final_keys(&self) -> BTreeMap<i32, Vec<Key>> {
        let logs = self.run.final_logs[self.partition.index()].iter();
        logs.map(|(&id, log)| (id, keys(log))).collect()
    }

    /// Returns the final log of the last leader. If a disk loss or a reassignment has deleted that log, returns the
    /// longest final log instead.
    fn last_leader_log(&self, final_keys: &BTreeMap<i32, Vec<Key>>) -> Vec<Key> {
        let LeaderStart {
            time_ms, broker, ..
        } = self.metadata.latest_leader();
        let is_deleted = self
            .disk_losses()
            .any(|(lost_at, id)| id == broker && lost_at > time_ms)
            || !self.metadata.state().replicas.contains(&broker);
        let longest = final_keys.values().max_by_key(|keys| keys.len());
        let log = if is_deleted {
            longest
        } else {
            final_keys.get(&broker)
        };
        log.cloned().unwrap_or_default()
    }

    /// Returns the time and the broker of each disk loss.
    fn disk_losses(&self) -> impl Iterator<Item = (i64, i32)> + use<'a> {
        let actions = self.run.actions;
        let start = self.run.window.start;
        let losses = actions
            .iter()
            .filter(|recorded| recorded.action == Action::LoseDisk);
        losses.filter_map(move |loss| Some((start + loss.at_ms, loss.broker()?)))
    }

    /// Returns the clients' events of one kind in this partition, until the end of the scenario.
    fn client_events(&self, kind: &'static str) -> Vec<ClientEvent<'a>> {
        let clients = self.run.clients;
        let partition = self.partition.index();
        let events = clients.events(kind);
        events
            .filter(|event| event.partition == partition && event.time_ms < self.run.window.end)
            .collect()
    }

    /// Reports each record of the scenario as sent, in a batch of its own.
    fn add_sends(&mut self) {
        let mut sent_by_producer = vec![0; self.plan.checker.producers.len()];
        for event in self.client_events("sent") {
            let Some(producer) = event.producer() else {
                continue;
            };
            let stream = Stream {
                producer: producer as u32,
                partition: self.partition,
            };
            let record = Record {
                batch: Batch {
                    stream,
                    first: sent_by_producer[producer],
                    records: 1,
                },
                acks: self.plan.checker.producers[producer].acks,
                sent_ms: event.time_ms,
                is_in_transit: false,
            };

            sent_by_producer[producer] += 1;
            self.records.insert(event.number, record);
            self.events.push((
                event.time_ms,
                RecordEvent::Sent { stream, records: 1 }.into(),
            ));
        }
    }

    /// Reports the records for which a producer got an error.
    fn add_failures(&mut self) {
        for event in self.client_events("failed") {
            if let Some(&Record { batch, acks, .. }) = self.records.get(&event.number) {
                let failed = RecordEvent::Failed {
                    batch,
                    is_uncertain: acks != Acks::None,
                    error: invalid_record(event.detail),
                    age_ns: 0,
                };
                self.events.push((event.time_ms, failed.into()));
            }
        }
    }

    /// Reports the acknowledged records. Returns a [`Sighting`] for each acknowledgement that has an offset.
    fn add_acknowledgements(&mut self) -> Vec<Sighting> {
        let mut sightings = Vec::new();
        for event in self.client_events("ack") {
            let Some(record) = self.records.get_mut(&event.number) else {
                continue;
            };

            // With acks=0, a consumer can read a record before the producer's callback runs. So use the send time as
            // the time of the acknowledgement.
            record.is_in_transit = record.acks == Acks::None;
            let time_ms = if record.is_in_transit {
                record.sent_ms
            } else {
                event.time_ms
            };
            let acknowledged = RecordEvent::Acknowledged {
                batch: record.batch,
                retries: 0,
            };
            self.events.push((time_ms, acknowledged.into()));

            // There is no offset with acks=0, nor for some retries of an idempotent producer.
            let offset = event.detail.parse().ok().filter(|offset| *offset >= 0);
            sightings.extend(offset.map(|offset| Sighting {
                time_ms,
                offset,
                key: event.number,
                is_committed: record.acks == Acks::All,
            }));
        }
        sightings
    }

    /// Reports the reads of the consumers. Returns a [`Sighting`] for each read.
    fn add_reads(&mut self) -> Vec<Sighting> {
        let mut sightings = Vec::new();
        for event in self.client_events("read") {
            let (consumer, offset) = event.detail.split_once(' ').unwrap_or_default();
            let Ok(consumer) = consumer.parse() else {
                continue;
            };
            let Ok(offset) = offset.parse() else {
                continue;
            };

            let read = RecordEvent::Read {
                consumer,
                partition: self.partition,
                span: self.span(offset, event.number),
            }
            .into();
            self.events.push((event.time_ms, read));
            sightings.push(Sighting {
                time_ms: event.time_ms,
                offset,
                key: event.number,
                is_committed: true,
            });
        }
        sightings
    }

    /// Replays the partition's leader changes, ISR changes and disk losses in order of time. This emits the appends and
    /// truncations of the `dropped` records, which clients saw at offsets where the final log lacks them.
    /// `warm_up` is the result of [`dropped_warm_up`].
    fn replay(&mut self, dropped: &[Sighting], warm_up: Option<&[Key]>) {
        let PartitionMetadata {
            states,
            leader_starts,
            ..
        } = self.metadata;
        let changes = states
            .array_windows()
            .map(|[old, new]| (new.time_ms, LogChangeCause::Changed(old, new)));
        let starts = leader_starts
            .iter()
            .map(|start| (start.time_ms, LogChangeCause::Led(*start)));
        let losses = self
            .disk_losses()
            .map(|(at, id)| (at, LogChangeCause::DiskLost(id)));
        let writes = dropped
            .iter()
            .map(|copy| (self.held_at(copy), LogChangeCause::Written(*copy)));
        let warm_up = warm_up.map(|keys| (self.run.window.start, LogChangeCause::WarmedUp(keys)));
        // The sort is stable, so the steps of one millisecond keep this order.
        let steps =
            chain!(warm_up, changes, starts, losses, writes).sorted_by_key(|(time_ms, _)| *time_ms);

        // Both lists begin with the topic's creation.
        let mut state = &states[0];
        let mut leader = leader_starts[0];
        self.emit(Change::Election(self.election(leader.broker)));
        self.report_status(state);

        for (time_ms, step) in steps {
            self.now = time_ms;
            match step {
                LogChangeCause::Changed(old, new) => {
                    self.change(old, new);
                    state = new;
                }
                LogChangeCause::Led(start) => {
                    // An unknown offset is `Offset::MAX`, which removes nothing.
                    self.truncate(start.broker, start.offset as usize, TRUNCATION);
                    self.emit(Change::Role(LocalRoleChange {
                        partition: self.partition,
                        broker: start.broker,
                        leads: true,
                        leader_epoch: start.epoch,
                        leo: start.offset,
                        is_starting: false,
                    }));
                    leader = std::cmp::max_by_key(leader, start, |start| start.epoch);
                }
                LogChangeCause::WarmedUp(keys) => {
                    for &broker in &state.isr {
                        self.set_log(broker, keys);
                    }
                }
                LogChangeCause::DiskLost(broker) => self.truncate(broker, 0, Removal::DiskLoss),
                LogChangeCause::Written(copy) => self.write(copy, leader.broker, &state.isr),
            }
        }
    }

    /// Puts a record that was later dropped into the logs that must have had it: the leader's log, and the logs of all
    /// ISR members if the record was committed.
    fn write(&mut self, copy: Sighting, leader: i32, isr: &[i32]) {
        if copy.is_committed {
            self.insert(leader, copy);
            for &broker in isr {
                self.insert(broker, copy);
            }
            return;
        }

        // A deposed leader can still acknowledge records with acks=1, but cannot commit them. So if the leader change
        // that dropped this record has already happened, the previous leader wrote the record.
        let writer = match self.leaders_around_last_drop(&copy) {
            Some([before, after]) if after.time_ms <= self.now => before.broker,
            _ => leader,
        };
        self.insert(writer, copy);
    }

    /// Returns the leaders before and after the last leader change that could have dropped the record `copy`.
    ///
    /// A leader change can drop the record if the new leader's log ends at or before the record's offset.
    fn leaders_around_last_drop(&self, copy: &Sighting) -> Option<&'a [LeaderStart; 2]> {
        self.metadata
            .leader_starts
            .array_windows()
            .rfind(|[_, after]| after.offset <= copy.offset)
    }

    /// Returns a time at which the leader had a record that was later dropped.
    ///
    /// Usually that is when a client saw the record. But the response can arrive after the leader change that dropped
    /// the record. The previous leader then had it, so this returns when that leader started or when the record was
    /// sent, whichever is later.
    fn held_at(&self, copy: &Sighting) -> i64 {
        let sent_ms = self
            .records
            .get(&copy.key)
            .map_or(0, |record| record.sent_ms);
        match self.leaders_around_last_drop(copy) {
            Some([before, after]) if (sent_ms..=copy.time_ms).contains(&after.time_ms) => {
                before.time_ms.max(sent_ms)
            }
            _ => copy.time_ms,
        }
    }

    /// Applies a change by the controller to the logs, and reports it.
    fn change(&mut self, old: &RecordedPartitionState, new: &RecordedPartitionState) {
        // A replica that a leader adds to the ISR has that leader's log. This also holds if the same change
        // completes a reassignment that removes the leader.
        let keeps_or_retires = |id: &i32| new.leader == Some(*id) || !new.replicas.contains(id);
        if let Some(leader) = old.leader.filter(keeps_or_retires) {
            let log = self.logs[&leader].clone();
            for &joined in new.isr.iter().filter(|id| !old.isr.contains(id)) {
                self.set_log(joined, &log);
            }
        }

        for &removed in old.replicas.iter().filter(|id| !new.replicas.contains(id)) {
            self.truncate(removed, 0, Removal::Reassignment);
        }
        if let Some(leader) = new.elected_since(old) {
            self.report_election(leader, old, new);
        }

        self.removed_elr.retain(|id| new.elr.contains(id));
        let removed = new.elr.iter().filter(|id| !new.replicas.contains(id));
        self.removed_elr.extend(removed);
        self.track_cleared_elr(old, new);
        self.report_status(new);
    }

    /// Updates [`Self::cleared_elr`] after a change by the controller.
    fn track_cleared_elr(&mut self, old: &RecordedPartitionState, new: &RecordedPartitionState) {
        if new.reported_by.is_some() {
            let members = old.elr.iter().map(|&id| (id, new.time_ms));
            self.cleared_elr.extend(members);
        }

        // A broker that has lost its own disk would have left the ELR anyway.
        self.cleared_elr.retain(|id, _| {
            !new.isr.contains(id) && !new.elr.contains(id) && new.reported_by != Some(*id)
        });
        // A leader that adds a follower can commit again, so earlier members of the ELR may lack records.
        if new.isr.len() > old.isr.len() {
            self.cleared_elr.clear();
        }
    }

    /// Whether a broker other than `leader` would be in the ELR at `now_ms`, if no report had emptied that.
    ///
    /// A broker that starts after it was killed leaves the ELR in any version.
    fn has_forgotten_candidate(&self, leader: i32, now_ms: i64) -> bool {
        let has_unclean_start = |broker: i32, during: Range<i64>| {
            let actions = self.run.actions.iter();
            let of_process = actions.filter(|recorded| {
                recorded.broker() == Some(broker)
                    && matches!(
                        recorded.action,
                        Action::Kill | Action::Terminate | Action::Start
                    )
            });
            of_process.tuple_windows().any(|(stop, start)| {
                let started_ms = self.run.window.start + start.at_ms;
                stop.action == Action::Kill
                    && start.action == Action::Start
                    && during.contains(&started_ms)
            })
        };

        self.cleared_elr.iter().any(|(&broker, &cleared_ms)| {
            broker != leader && !has_unclean_start(broker, cleared_ms..now_ms)
        })
    }

    /// Reports an election, and whether it may lose records.
    fn report_election(
        &mut self,
        leader: i32,
        old: &RecordedPartitionState,
        new: &RecordedPartitionState,
    ) {
        // The last change of a reassignment can add a new replica to the ISR and elect it in the same step. That
        // election is clean, although the new leader is not in the old ISR.
        let is_handover = old.leader.is_some_and(|id| !new.replicas.contains(&id))
            && old.adding.contains(&leader);
        let is_clean = old.isr.contains(&leader) || old.elr.contains(&leader) || is_handover;

        let mut election = self.election(leader);
        election.unclean = !is_clean;
        if !is_clean {
            election.allowed_by = self.unclean_allowance();
        }
        if self.removed_elr.contains(&leader) {
            election.defect = Some(Defect::RemovedReplicaElected);
        } else if !is_clean && self.has_forgotten_candidate(leader, new.time_ms) {
            election.defect = Some(Defect::NewDiskClearsElr);
        }
        self.emit(Change::Election(election));
    }

    /// Returns the request or the setting that allows an unclean election now.
    ///
    /// Returns `None` if there is neither. The controller may then still elect the last known leader (KIP-966), but the
    /// user has not agreed to lose records.
    fn unclean_allowance(&self) -> Option<Allowance> {
        let (topic, number) = self.plan.partitions[self.partition.index()];
        let partition = &self.plan.spec.topics[topic].partitions[number];
        if self.is_unclean_election_requested() {
            Some(Allowance::RequestedUncleanElection)
        } else if partition.allows_unclean_election(&self.plan.spec.replication) {
            Some(Allowance::UncleanElection)
        } else {
            None
        }
    }

    fn is_unclean_election_requested(&self) -> bool {
        let partition = self.plan.partitions[self.partition.index()];
        self.plan.spec.faults.iter().any(|fault| {
            let age_ms = self.now - self.run.window.start - fault.schedule.at.as_millis() as i64;
            let FaultEffect::Admin(OperatorCommand::Elect(partitions, ManualElection::Unclean)) =
                &fault.effect
            else {
                return false;
            };
            partitions.contains(&partition) && (0..ELECTION_MS).contains(&age_ms)
        })
    }

    fn election(&self, broker: i32) -> LeaderChange {
        LeaderChange {
            partition: self.partition,
            to: Some(broker),
            ..LeaderChange::default()
        }
    }

    /// Reports whether the partition lacks a leader or replicas, or is being reassigned.
    fn report_status(&mut self, state: &RecordedPartitionState) {
        let replication_factor = state.replicas.len() - state.adding.len();
        let is_reassigning = !(state.adding.is_empty() && state.removing.is_empty());
        let outside_isr = state.replicas.len().saturating_sub(state.isr.len());

        let status = PartitionStatus {
            reassignment_backlog: is_reassigning.then_some(outside_isr as u8),
            replication_factor: replication_factor as u8,
            missing_replicas: replication_factor.saturating_sub(state.isr.len()) as u8,
            is_offline: state.leader.is_none(),
            is_leaderless: state.leader.is_none(),
            ..PartitionStatus::default()
        };
        let partition = self.partition;
        self.emit(Evidence::StatusChanged { partition, status });
    }

    /// Puts a record into a broker's log at the offset where it was seen. If a different known record is at that
    /// offset, the log is truncated there first.
    fn insert(&mut self, broker: i32, Sighting { offset, key, .. }: Sighting) {
        let mut log = self.logs[&broker].clone();
        let index = offset as usize;
        let fits = log
            .get(index)
            .is_some_and(|&old| old == UNKNOWN || old == key);
        if !fits {
            // This extends a shorter log, and cuts a longer one.
            log.resize(index + 1, UNKNOWN);
        }
        log[index] = key;

        // The producer may have retried the record. Report a failed attempt, so that the checker also looks for the
        // record at other offsets.
        if let Some(&Record { batch, acks, .. }) = self.records.get(&key) {
            let is_uncertain = acks != Acks::None;
            self.emit(RecordEvent::AttemptFailed {
                batch,
                is_uncertain,
                error: None,
                age_ns: 0,
            });
        }
        self.set_log(broker, &log);
    }

    /// Changes a broker's log to `keys`. It truncates at the first difference, and appends the rest.
    fn set_log(&mut self, broker: i32, keys: &[Key]) {
        let pairs = self.logs[&broker].iter().zip(keys);
        let common = pairs.take_while(|(old, new)| old == new).count();
        self.truncate(broker, common, TRUNCATION);

        for (offset, &key) in (common as Offset..).zip(&keys[common..]) {
            let replica = self.replica(broker);
            let span = self.span(offset, key);
            let event = match self.first_append(offset, key) {
                Some(batch) => RecordEvent::Appended {
                    replica,
                    span,
                    batch,
                },
                None => RecordEvent::Replicated { replica, span },
            };
            self.emit(event);
        }
        self.logs.insert(broker, keys.to_vec());
    }

    /// Returns the record's batch if no log has had the record at this offset before, which makes this the leader's
    /// append. A record with acks=0 is appended at only one offset, because the checker accepts no duplicates of it.
    fn first_append(&mut self, offset: Offset, key: Key) -> Option<Batch> {
        let record = self.records.get_mut(&key)?;
        if record.acks == Acks::None {
            if !record.is_in_transit {
                return None;
            }
            record.is_in_transit = false;
        }

        let is_first = self.appended.insert((offset, key));
        is_first.then_some(record.batch)
    }

    /// Truncates a broker's log to `length` records. Does nothing if the log is not longer, or the broker has no log.
    fn truncate(&mut self, broker: i32, length: usize, reason: Removal) {
        if let Some(log) = self.logs.get_mut(&broker).filter(|log| log.len() > length) {
            let from = log.len() as Offset;
            log.truncate(length);
            self.emit(Change::Truncation(Truncation {
                partition: self.partition,
                broker,
                from,
                to: length as Offset,
                reason,
            }));
        }
    }

    /// Returns the [`Span`] by which the checker identifies the record `key` at `offset`. Different keys at the same
    /// offset get different leadership ids, so that the checker can tell them apart.
    fn span(&mut self, offset: Offset, key: Key) -> Span {
        let keys = self.keys_by_offset.entry(offset).or_default();
        let index = keys
            .iter()
            .position(|seen| *seen == key)
            .unwrap_or_else(|| {
                keys.push(key);
                keys.len() - 1
            });
        if index == self.stints.len() {
            // Only a distinct id is needed, so the earlier log, the start offset and the leader epoch are dummy values.
            self.stints
                .push(self.stint_table.begin(StintId::EMPTY, 0, 0));
        }
        Span {
            stint: self.stints[index],
            start: offset,
            end: offset + 1,
        }
    }

    fn replica(&self, broker: i32) -> PartitionReplica {
        PartitionReplica {
            partition: self.partition,
            broker,
        }
    }

    fn emit(&mut self, event: impl Into<Event<'static>>) {
        self.events.push((self.now, event.into()));
    }
}

/// Returns the records from before the scenario, if a broker's final log has some that the last leader's lacks.
///
/// The checker must know how those were lost, to decide whether the settings allow the two logs to differ.
fn dropped_warm_up<'a>(
    leader_log: &[Key],
    final_keys: &'a BTreeMap<i32, Vec<Key>>,
) -> Option<&'a [Key]> {
    let prefixes = final_keys.values().map(|keys| {
        let length = keys.iter().take_while(|&&key| key < 0).count();
        &keys[..length]
    });
    let longest = prefixes.max_by_key(|keys| keys.len())?;
    (!leader_log.starts_with(longest)).then_some(longest)
}

/// Maps the text of a producer's exception to an error; `None` unless the record itself was rejected as invalid.
fn invalid_record(exception: &str) -> Option<ProduceError> {
    let errors = [
        ("RecordTooLargeException", ProduceError::RecordTooLarge),
        (
            "RecordBatchTooLargeException",
            ProduceError::RecordListTooLarge,
        ),
        ("InvalidTimestampException", ProduceError::InvalidTimestamp),
    ];
    errors
        .into_iter()
        .find_map(|(name, error)| exception.contains(name).then_some(error))
}

/// Returns the keys of a log by offset.
fn keys(log: &FinalLog) -> Vec<Key> {
    let mut keys = Vec::new();
    for &(offset, key) in &log.records {
        // Fill any gap before this offset.
        keys.resize(offset as usize, UNKNOWN);
        keys.push(key);
    }
    keys
}

#[cfg(test)]
mod tests;
