//! The sentence for each kind of event.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::file::FaultKind;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Batch, BrokerChange, BrokerChangeKind, Cause, Change, Evidence, IsrAuthor, IsrChangeKind,
    PartitionIndex, QuorumState, Removal, Truncation,
};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Acks;
use isrlab_sim::protocol::controller::kraft::ControllerError;
use isrlab_sim::protocol::profile::Defect;
use itertools::Itertools;

use super::causes::{Causes, LoggedRun, because, blocks_only_acks_all};
use super::fault::describe_fault;
use super::kafka_errors::explain_controller_error;
use super::step::Actor::{Broker, Controller};
use super::step::Weight::{Background, Key, Major, Minor, Process};
use super::step::{Draft, Tone, Weight};
use crate::fields::{Field, describe};
use crate::human::{counted, duration, listed, ms, plural, time};
use crate::run_log::{Append, Burst, Outage, StaleLeader, Write, describe_outage};

/// Shorter phases of an outage are omitted, because every leader change causes one.
const PHASE_MIN_NS: u64 = 20_000_000;
/// Similar errors or retries that are closer together are one step.
const REPEAT_GAP: SimDuration = SimDuration::from_secs(5);
/// An ISR change that comes later than this after its proposal also has the time of the proposal.
const PROPOSAL_DELAY: SimDuration = SimDuration::from_millis(100);

struct Narrator<'a> {
    run: LoggedRun<'a>,
    causes: &'a Causes<'a>,
    focus: Option<PartitionIndex>,
    drafts: Vec<Draft<'a>>,
    /// The partition that new steps are about.
    partition: Option<PartitionIndex>,
    /// By partition and broker: the appends of [`Write::First`] that are not deleted yet.
    appends: BTreeMap<(PartitionIndex, i32), Vec<Append>>,
    /// By broker, from its first failure on.
    is_fenced: BTreeMap<i32, bool>,
    /// The partitions and brokers of the elections that the broker has not acted on yet.
    elected: BTreeSet<(PartitionIndex, i32)>,
    /// The partition, offset and start of each difference between logs. Each new leader reports it again.
    differences: BTreeSet<(PartitionIndex, i64, SimTime)>,
    /// By partition, leader and follower: the time of the latest proposal that has not taken effect.
    proposals: BTreeMap<(PartitionIndex, i32, i32), SimTime>,
}

/// Returns the steps of one partition, or of all. Only those at equal times are in order.
pub(super) fn drafts<'a>(causes: &'a Causes<'a>, focus: Option<PartitionIndex>) -> Vec<Draft<'a>> {
    let run = causes.run;
    let mut narrator = Narrator {
        run,
        causes,
        focus,
        drafts: Vec::new(),
        partition: None,
        appends: BTreeMap::new(),
        is_fenced: BTreeMap::new(),
        elected: BTreeSet::new(),
        differences: BTreeSet::new(),
        proposals: BTreeMap::new(),
    };
    for (_, partition, write) in &run.log.writes {
        if let Write::First(append) = write {
            narrator
                .appends
                .entry((*partition, append.broker))
                .or_default()
                .push(*append);
        }
    }
    for (at, change) in &run.log.changes {
        narrator.change(*at, change);
    }
    narrator.writes();
    narrator.outages();
    narrator.errors();
    narrator.incomplete_candidates();
    narrator.losses();
    narrator.drafts.retain(|it| {
        it.partition
            .zip(focus)
            .is_none_or(|(own, wanted)| own == wanted)
    });
    narrator.drafts
}

fn set(brokers: &[i32]) -> String {
    format!("{{{}}}", brokers.iter().sorted().join(","))
}

fn describe_stall(cause: Cause) -> &'static str {
    use Defect::*;
    match cause {
        Cause::Defect(StuckReassignment) => {
            "the controller lists a replica as both added and removed"
        }
        Cause::Defect(Kafka2729 | Kafka12751 | Kafka14144 | Kafka14154) => {
            "the leader can no longer change the ISR"
        }
        Cause::Defect(Kafka12996) => "a follower gives the partition up",
        Cause::Defect(Kafka16452) => "the elected broker fails to lead",
        Cause::Defect(ClearedElr) => "no replica is eligible to lead any more",
        _ => "the partition can no longer recover",
    }
}

impl<'a> Narrator<'a> {
    fn add(&mut self, at: SimTime, weight: Weight, text: String) -> &mut Draft<'a> {
        let mut draft = Draft::new(at, weight, text);
        draft.partition = self.partition;
        self.drafts.push_mut(draft)
    }

    fn about(&mut self, partition: PartitionIndex) -> &mut Self {
        self.partition = Some(partition);
        self
    }

    fn concerns(&self, broker: i32) -> bool {
        self.focus
            .is_none_or(|it| self.run.log.layout.partitions[it].brokers.contains(&broker))
    }

    /// Returns `weight` if the partition violates the property, or else `Minor`.
    fn weight_if(
        &self,
        partition: Option<PartitionIndex>,
        property: Property,
        weight: Weight,
    ) -> Weight {
        let mut violations = self.run.summary.history.violations.iter();
        if violations.any(|it| Some(it.partition) == partition && it.property == property) {
            weight
        } else {
            Minor
        }
    }

    /// Adds a step if one of two brokers joins the other in the ISR while their logs still differ at `offset`.
    fn missed_truncation(
        &mut self,
        since: SimTime,
        partition: PartitionIndex,
        pair: [i32; 2],
        offset: i64,
    ) {
        let changes = &self.run.log.changes;
        let is_involved = |index, broker| index == partition && pair.contains(&broker);
        for (at, change) in &changes[changes.partition_point(|it| it.0 <= since)..] {
            match *change {
                Change::Truncation(it)
                    if is_involved(it.partition, it.broker) && it.to <= offset =>
                {
                    return;
                }
                Change::LogDeleted {
                    partition, broker, ..
                } if is_involved(partition, broker) => return,
                Change::Isr(ref it)
                    if it.partition == partition
                        && pair.iter().all(|id| it.new_isr.contains(id)) =>
                {
                    if let Some(&id) = pair.iter().find(|id| !it.old_isr.contains(id)) {
                        let text = format!(
                            "broker {id} has not truncated its different record at offset {offset}"
                        );
                        self.add(*at, Key, text).by([Broker(id)]);
                    }
                    return;
                }
                _ => {}
            }
        }
    }

    fn change(&mut self, at: SimTime, change: &'a Change) {
        let (causes, ns) = (self.causes, at.as_nanos());
        self.partition = None;
        match *change {
            Change::FaultStarted { fault, broker, .. } => self.fault(at, fault, broker),
            Change::FaultEnded { fault } => {
                if let Some(fault) = self.run.faults.get(fault)
                    && fault.length.is_some()
                    && fault.every.is_none()
                    && fault.kind != FaultKind::Pause
                {
                    self.add(at, Background, format!("the fault \"{}\" ends", fault.name));
                }
            }
            Change::Broker(change) => self.broker(at, change),
            Change::Controller { state, ref voter } => {
                let (text, tone) = match state {
                    QuorumState::Active => {
                        (format!("{voter} is the active controller"), Tone::Neutral)
                    }
                    QuorumState::Lost => (
                        format!("the voters lose their active controller, {voter}"),
                        Tone::Bad,
                    ),
                    QuorumState::NoMajority => (
                        "the voters lose their majority, so no controller is active".to_owned(),
                        Tone::Bad,
                    ),
                };
                self.add(at, Major, text).by([Controller]).tone(tone);
            }
            Change::Election(ref it) => {
                self.elected.extend(it.to.map(|id| (it.partition, id)));
                let (text, tone) = match it.to {
                    Some(id) if it.unclean => {
                        (format!("broker {id} is elected uncleanly"), Tone::Bad)
                    }
                    Some(id) if causes.is_from_elr(ns, it) => (
                        format!("broker {id} is elected from the ELR"),
                        Tone::Neutral,
                    ),
                    Some(id) => (format!("broker {id} is elected"), Tone::Neutral),
                    None => ("no broker leads".to_owned(), Tone::Bad),
                };
                self.about(it.partition)
                    .add(at, Major, text)
                    .by([Controller])
                    .by(it.to.map(Broker))
                    .tone(tone)
                    .origin(it.from)
                    .because(move || causes.of_election(ns, it));
            }
            Change::Isr(ref it) => {
                let (verb, tone) = match it.kind {
                    IsrChangeKind::Shrink => ("leaves", Tone::Bad),
                    IsrChangeKind::Expand => ("joins", Tone::Good),
                };
                let proposer = causes
                    .leader(ns.saturating_sub(1), it.partition)
                    .filter(|_| it.by == IsrAuthor::Leader);
                for replica in &it.replicas {
                    let proposed = proposer
                        .and_then(|id| self.proposals.remove(&(it.partition, id, replica.broker)))
                        .filter(|&since| at - since > PROPOSAL_DELAY)
                        .map(|since| format!(", proposed at {}", time(ms(since.as_nanos()))));
                    let draft = self.about(it.partition).add(
                        at,
                        Major,
                        format!("broker {} {verb} the ISR", replica.broker),
                    );
                    draft
                        .by(proposer.map(Broker))
                        .by([Controller])
                        .tone(tone)
                        .because(move || causes.of_isr_change(ns, it, replica));
                    if Some(replica) == it.replicas.last() {
                        draft.values(format!(
                            "now {}{}",
                            set(&it.new_isr),
                            proposed.unwrap_or_default()
                        ));
                    }
                }
            }
            Change::Elr {
                partition,
                ref new_elr,
                ..
            } => {
                self.about(partition)
                    .add(at, Major, format!("the ELR becomes {}", set(new_elr)))
                    .by([Controller]);
            }
            Change::IsrProposed { .. } | Change::Role(_) if self.focus.is_none() => {}
            Change::IsrProposed {
                partition,
                broker,
                ref followers,
            } => {
                self.proposals
                    .extend(followers.iter().map(|&id| ((partition, broker, id), at)));
                let text = format!(
                    "broker {broker} proposes an ISR change for broker {}",
                    listed(followers)
                );
                self.about(partition)
                    .add(at, Background, text)
                    .by([Broker(broker), Controller]);
            }
            Change::Role(it) => {
                let is_new = it.leads && self.elected.remove(&(it.partition, it.broker));
                let verb = if it.leads {
                    format!("starts epoch {} at offset {}", it.leader_epoch, it.leo)
                } else {
                    "stops leading".to_owned()
                };
                let weight = if is_new { Major } else { Background };
                self.about(it.partition)
                    .add(at, weight, format!("broker {} {verb}", it.broker))
                    .by([Broker(it.broker)]);
            }
            // The controller has made this change, and has moved the leadership with it.
            Change::IsrRefused {
                error: ControllerError::NewLeaderElected,
                ..
            } => {}
            Change::IsrRefused {
                partition,
                broker,
                error,
            } => {
                let is_replaced = causes.leader(ns, partition) != Some(broker);
                let weight = self.weight_if(self.focus, Property::Recovers, Major);
                self.about(partition)
                    .add(
                        at,
                        weight,
                        format!("the ISR change of broker {broker} is refused with {error}"),
                    )
                    .by([Controller, Broker(broker)])
                    .because(move || {
                        let election = is_replaced.then(|| causes.of_leader(ns, partition));
                        because(
                            explain_controller_error(error),
                            election.unwrap_or_default(),
                        )
                    });
            }
            Change::Reassigned {
                partition,
                ref added,
                ref removed,
            } => {
                self.about(partition)
                    .add(at, Major, "the reassignment completes".to_owned())
                    .by([Controller])
                    .values(format!("adds {}, removes {}", set(added), set(removed)));
            }
            Change::Truncation(Truncation {
                partition,
                broker,
                from,
                to,
                reason,
            }) => {
                let verb = match reason {
                    Removal::PowerLoss | Removal::DiskLoss => "loses records",
                    _ => "truncates its log",
                };
                self.about(partition)
                    .add(at, Major, format!("broker {broker} {verb}"))
                    .by([Broker(broker)])
                    .values(format!("log end {from} → {to}"))
                    .because(move || causes.of_removal(ns, partition, broker, reason));
            }
            Change::LogDeleted {
                partition,
                broker,
                reason,
            } => {
                // A follower that skips to its leader's log start offset reports this even if its log was empty.
                let appends = self.appends.entry((partition, broker)).or_default();
                let has_appended = appends.extract_if(.., |append| append.at <= at).count() > 0;
                if has_appended || !matches!(reason, Removal::Truncation(_)) {
                    let verb = if reason == Removal::DiskLoss {
                        "loses"
                    } else {
                        "deletes"
                    };
                    self.about(partition)
                        .add(at, Major, format!("broker {broker} {verb} its replica"))
                        .by([Broker(broker)])
                        .because(move || causes.of_removal(ns, partition, broker, reason));
                }
            }
            Change::LogsDiffer {
                partition,
                broker,
                leader,
                offset,
                epoch,
                epoch_on_leader,
            } => {
                // Logs are compared rarely. They have differed since the later one got this offset.
                let appends = [broker, leader]
                    .into_iter()
                    .filter_map(|id| self.appends.get(&(partition, id)));
                let of_offset = appends
                    .flatten()
                    .filter(|it| it.at <= at && (it.span.start..it.span.end).contains(&offset));
                let since = of_offset.map(|it| it.at).max().unwrap_or(at);
                if !self.differences.insert((partition, offset, since)) {
                    return;
                }
                let weight = self.weight_if(Some(partition), Property::LogsAgree, Key);
                self.about(partition).add(since, weight, format!("the logs of brokers {broker} and {leader} begin to differ"))
                    .by([Broker(broker)])
                    .values(format!("offset {offset} has epoch {epoch} on broker {broker}, and epoch {epoch_on_leader} on broker {leader}"));
                if weight == Key {
                    self.missed_truncation(since, partition, [broker, leader], offset);
                }
            }
            Change::MinIsr { partition, value } => {
                let text = format!("the lowest min.insync.replicas in use becomes {value}");
                self.about(partition).add(at, Minor, text);
            }
            // `outages` joins these periods.
            Change::Unavailable(_) => {}
            #[allow(unreachable_patterns, reason = "a new change needs no sentence")]
            _ => {
                let mut it = describe(change, &self.run.log.layout, Some(self.run.spec));
                it.fields.retain(|(name, _)| name != "partition");
                self.partition = it.partitions.first().map(|&it| PartitionIndex(it as u32));
                self.add(
                    at,
                    Minor,
                    format!("the run reports {} {:#}", it.kind, Field::Object(it.fields)),
                );
            }
        }
    }

    fn fault(&mut self, at: SimTime, index: usize, broker: Option<i32>) {
        use FaultKind::*;
        let partition = self
            .run
            .log
            .layout
            .partitions
            .get(self.focus.unwrap_or_default().index());
        let Some((fault, partition)) = self.run.faults.get(index).zip(partition) else {
            return;
        };
        let has_own_step = matches!(fault.kind, Crash | Election | Pause | Shutdown);
        if self.focus.is_none() && (has_own_step || fault.every.is_some()) {
            return;
        }
        let weight = match fault.kind {
            _ if broker.is_some_and(|id| !self.concerns(id)) => Background,
            Crash | PowerLoss | DiskLoss | Reassignment | CancelReassignment | MinIsrChange
            | PreferredElection | UncleanElection
                if fault.topic.as_ref().is_none_or(|it| *it == partition.topic) =>
            {
                Major
            }
            _ => Minor,
        };
        self.add(at, weight, describe_fault(fault, broker, partition))
            .by(broker.map(Broker))
            .tone(Tone::Fault);
    }

    fn broker(&mut self, at: SimTime, BrokerChange { broker, kind }: BrokerChange) {
        use BrokerChangeKind::*;
        let was_fenced = self.is_fenced.get(&broker).copied();
        let previous = || {
            self.causes.latest(
                at.as_nanos().saturating_sub(1),
                broker,
                &[Started, RegistrationRefused],
            )
        };
        let (verb, weight, tone) = match kind {
            RegistrationRefused if previous().is_some_and(|it| it.1 == kind) => return,
            _ if !self.concerns(broker) => return,
            // From Kafka 4.0 on, the controller fences a broker again when its session ends after a shutdown.
            Fenced if was_fenced == Some(true) => return,
            Started | Registered | Unfenced if was_fenced.is_none() => return,
            Fenced => (
                "is fenced",
                self.weight_if(self.focus, Property::FencedNotInIsr, Major),
                Tone::Bad,
            ),
            Unfenced => ("is unfenced", Minor, Tone::Good),
            Halted => ("halts", Major, Tone::Bad),
            RegistrationTimedOut => ("gives up its registration", Major, Tone::Bad),
            ShutdownTimedOut => ("gives up its controlled shutdown", Major, Tone::Bad),
            Stopped => ("stops", Process, Tone::Bad),
            Paused => ("is paused", Background, Tone::Bad),
            Resumed => ("continues", Process, Tone::Good),
            Started => ("starts", Process, Tone::Neutral),
            Registered => ("registers", Background, Tone::Neutral),
            RegistrationRefused => ("may not register yet", Background, Tone::Neutral),
            ShuttingDown => ("begins to shut down", Background, Tone::Neutral),
        };
        self.is_fenced.insert(
            broker,
            kind == Fenced || (kind != Unfenced && was_fenced == Some(true)),
        );
        // The controller reports a fencing or unfencing after the elections that it causes.
        let is_effect = |it: &&Draft<'_>| {
            matches!(kind, Fenced | Unfenced) && it.step.at == at && it.partition.is_some()
        };
        let first = self.drafts.len() - self.drafts.iter().rev().take_while(is_effect).count();
        let causes = self.causes;
        self.add(at, weight, format!("broker {broker} {verb}"))
            .by([Broker(broker)])
            .tone(tone)
            .because(move || causes.of_broker(at.as_nanos(), broker, kind));
        self.drafts[first..].rotate_right(1);
    }

    /// Adds the retries and the evidence. A batch is named after the number of its first record.
    fn writes(&mut self) {
        let LoggedRun {
            log, spec, summary, ..
        } = self.run;
        let producer = |batch: Batch| &spec.producers[batch.stream.producer as usize];
        let name = |batch: Batch| format!("batch {} of {}", batch.first, producer(batch).name);
        let mut latest = BTreeMap::new();
        let mut stalls = BTreeMap::new();
        let mut by_partition = vec![Vec::new(); log.layout.partitions.len()];
        for violation in &summary.history.violations {
            by_partition[violation.partition].push(violation);
        }
        for &(at, partition, ref write) in &log.writes {
            let mut is_new = |kind| {
                latest
                    .insert((partition, kind), at)
                    .is_none_or(|last| at - last > REPEAT_GAP)
            };
            let mut violations = by_partition[partition].iter();
            let is_disordered = violations
                .clone()
                .any(|it| matches!(it.property, Property::NoDuplicates | Property::NoReordering));
            let (weight, text) = match *write {
                Write::Retried {
                    batch,
                    retries,
                    ref appends,
                    ref high_watermarks,
                } => {
                    // A broker that committed the batch may have been replaced before its response arrived.
                    let committed = appends
                        .iter()
                        .rfind(|it| high_watermarks.get(&it.broker) >= Some(&it.span.end));
                    let leader = committed
                        .map(|it| it.broker)
                        .or(self.causes.leader(at.as_nanos(), partition));
                    let Some(leader) = leader.or(appends.last().map(|it| it.broker)) else {
                        continue;
                    };
                    let hw = high_watermarks.get(&leader).copied().unwrap_or(0);
                    let is_early = producer(batch).settings.acks == Acks::All
                        && appends.iter().map(|it| it.span.end).min() > Some(hw)
                        && violations
                            .clone()
                            .any(|it| it.property == Property::AcknowledgedIsKept);
                    let is_violation = is_disordered
                        && violations.any(|it| appends.iter().any(|append| append.at == it.at));
                    let weight =
                        if (is_violation && is_new("violation")) || (is_early && is_new("early")) {
                            Key
                        } else if self.focus.is_some() && is_new("retry") {
                            Background
                        } else {
                            continue;
                        };
                    for (index, &Append { at, broker, span }) in appends.iter().enumerate() {
                        let retry = if index > 0 { "a retry of " } else { "" };
                        let text = format!(
                            "broker {broker} appends {retry}{} at offset {}",
                            name(batch),
                            span.start
                        );
                        self.about(partition)
                            .add(at, weight, text)
                            .by([Broker(broker)]);
                    }
                    let retries = plural(retries, "retry", "retries");
                    let only = if is_early { "only " } else { "" };
                    (
                        weight,
                        format!(
                            "{} is acknowledged after {retries}, while the high watermark of broker {leader} is {only}{hw}",
                            name(batch)
                        ),
                    )
                }
                Write::Evidence(Evidence::AssumedReplicated {
                    replica,
                    span,
                    cause,
                }) if cause != Cause::Unknown && violations.any(|it| it.cause == cause) => (
                    Key,
                    format!(
                        "a leader treats offset {} as replicated, although broker {} may lack it",
                        span.start, replica.broker
                    ),
                ),
                Write::Unrecognised(batch, Append { broker, .. })
                    if is_disordered && is_new("unrecognised") =>
                {
                    (
                        Key,
                        format!(
                            "a retry of {} gets a sequence error, although broker {broker} has appended the batch",
                            name(batch)
                        ),
                    )
                }
                Write::Stalled(cause)
                    if violations
                        .any(|it| (it.property, it.cause) == (Property::Recovers, cause)) =>
                {
                    stalls.insert(partition, (at, cause));
                    continue;
                }
                Write::Evidence(Evidence::ReassignedBelowMinIsr { .. })
                    if violations
                        .any(|it| it.cause == Cause::Defect(Defect::ReassignedBelowMinIsr)) =>
                {
                    (
                        Key,
                        "fewer than min.insync.replicas electable replicas remain".to_owned(),
                    )
                }
                Write::Evidence(Evidence::Renumbered { batch })
                    if is_disordered && is_new("renumbered") =>
                {
                    (Key, format!("{} gets new sequence numbers", name(batch)))
                }
                Write::Evidence(Evidence::SequenceUnchecked { batch })
                    if is_disordered && is_new("unchecked") =>
                {
                    (
                        Key,
                        format!(
                            "a leader without state of the producer accepts {}",
                            name(batch)
                        ),
                    )
                }
                Write::Evidence(Evidence::LeaderEpochFell { stream })
                    if is_disordered && is_new("fell") =>
                {
                    (
                        Key,
                        format!(
                            "producer {} returns to a former leader",
                            spec.producers[stream.producer as usize].name
                        ),
                    )
                }
                _ => continue,
            };
            self.about(partition).add(at, weight, text);
        }
        // A partition may have recovered from all stalls but its last.
        for (partition, (at, cause)) in stalls {
            self.about(partition)
                .add(at, Key, describe_stall(cause).to_owned())
                .values(cause.name().to_owned())
                .tone(Tone::Bad)
                .because(move || vec![cause.describe().1.to_owned()]);
        }
    }

    /// Adds the stale leaders, and the periods in which producers cannot write.
    fn outages(&mut self) {
        let (causes, at) = (self.causes, SimTime::from_nanos);
        for (partition, history) in PartitionIndex::enumerate(&causes.partitions) {
            self.about(partition);
            for &StaleLeader {
                from_ns, broker, ..
            } in &history.stale_leaders
            {
                self.add(
                    at(from_ns),
                    Minor,
                    format!("broker {broker} still acts as the leader"),
                )
                .by([Broker(broker)])
                .tone(Tone::Bad)
                .because(move || {
                    because(
                        "It has not received the controller's decision yet.",
                        causes.of_leader(from_ns, partition),
                    )
                });
            }
            // Adjacent periods form one outage. A new phase starts when the reason changes.
            for phases in history.joined_outages() {
                // Producers always need a moment to notice that an obstacle has gone.
                let threshold_ns = self.run.spec.outage_threshold.as_nanos();
                let long = phases.iter().filter(|it| {
                    it.until_ns - it.from_ns >= it.reason.map_or(threshold_ns, |_| PHASE_MIN_NS)
                });
                for &Outage {
                    from_ns, reason, ..
                } in long
                {
                    let acks = if blocks_only_acks_all(reason) {
                        " with acks=all"
                    } else {
                        ""
                    };
                    self.add(
                        at(from_ns),
                        Background,
                        format!("producers cannot write{acks}: {}", describe_outage(reason)),
                    )
                    .tone(Tone::Bad)
                    .origin(causes.leader(from_ns, partition))
                    .because(move || causes.of_outage(from_ns, partition, reason));
                }
                let began = phases[0].from_ns;
                let ended = phases[phases.len() - 1].until_ns;
                let is_open = self.run.summary.history.open_outages.contains(&partition)
                    && history
                        .outages
                        .last()
                        .is_some_and(|it| it.until_ns == ended);
                if !is_open {
                    let text = format!("the outage ends after {}", duration(ms(ended - began)));
                    self.add(at(ended), Background, text).tone(Tone::Good);
                }
            }
        }
    }

    fn errors(&mut self) {
        let (causes, mut merged) = (self.causes, Vec::<Burst>::new());
        for burst in self
            .run
            .log
            .bursts
            .iter()
            .filter(|it| self.focus.is_none_or(|wanted| wanted == it.partition))
        {
            match merged.iter_mut().rfind(|it| it.error == burst.error) {
                Some(last) if burst.from <= last.until + REPEAT_GAP => {
                    last.until = last.until.max(burst.until);
                    last.count += burst.count;
                }
                _ => merged.push(*burst),
            }
        }
        self.partition = None;
        for burst in merged {
            let outcome = burst
                .error
                .map_or("give up".to_owned(), |error| format!("get {error}"));
            let mut batches = plural(burst.count, "batch", "batches");
            if (burst.until - burst.from).as_nanos() >= PHASE_MIN_NS {
                batches += &format!(" until {}", time(ms(burst.until.as_nanos())));
            }
            self.add(burst.from, Background, format!("producers {outcome}"))
                .values(batches)
                .tone(Tone::Bad)
                .because(move || causes.of_burst(&burst));
        }
    }

    fn losses(&mut self) {
        let causes = self.causes;
        for loss in &self.run.summary.history.losses {
            let (ns, partition) = (loss.at.as_nanos(), loss.partition);
            let records = counted(loss.records, "acknowledged record");
            let name = &self.run.log.layout.partitions[partition];
            let outcome = match (causes.stale_leader(ns, partition), loss.leader) {
                (Some(stale), _) => format!(
                    "will be lost, including any that broker {} acknowledges until {}",
                    stale.broker,
                    time(ms(stale.until_ns))
                ),
                (_, Some(leader)) => format!("lost: broker {leader} leads without them"),
                _ => "lost".to_owned(),
            };
            // The losses of different partitions are never merged.
            self.partition = self.focus.and(Some(partition));
            self.add(
                loss.at,
                Background,
                format!("{records} of {name} {outcome}"),
            )
            .tone(Tone::Bad)
            .because(move || {
                let election = loss.leader.map(|_| causes.of_leader(ns, partition));
                because(loss.cause.describe().1, election.unwrap_or_default())
            });
        }
    }

    /// Adds the brokers whose election would lose records. A partition with a loss has the story of that loss instead.
    fn incomplete_candidates(&mut self) {
        let findings = &self.run.summary.history;
        let forbidden = findings
            .losses
            .iter()
            .filter(|loss| loss.allowed_by.is_none());
        let with_loss = BTreeSet::from_iter(forbidden.map(|loss| loss.partition));
        for candidate in &findings.incomplete_candidates {
            if !with_loss.contains(&candidate.partition) {
                self.about(candidate.partition)
                    .add(candidate.at, Key, candidate.to_string())
                    .by([Broker(candidate.broker)])
                    .tone(Tone::Bad);
            }
        }
    }
}
