//! Turns the events of a run into sentences, such as "broker 2 leaves the ISR". Each sentence is the [`Draft`] of one
//! step in the explanation of the run. Its [`Weight`] decides whether a short explanation keeps the step.
//!
//! [`drafts`] makes one pass over each source: the changes of the cluster, notable writes, stale leaders, produce errors, and
//! the history checker's findings. To give a new [`Change`] a sentence, add an arm to `Narrator::change`.
//!
//! Brokers are given by their `broker.id`. The ELR is Kafka's set of eligible leader replicas (KIP-966).

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Acks;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::file::FaultKind;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Batch, BrokerChange, BrokerChangeKind, Cause, Change, Evidence, IsrAuthor, IsrChange,
    IsrChangeKind, LeaderChange, LocalRoleChange, PartitionIndex, QuorumState, Removal, Truncation,
};
use isrlab_sim::history::PartitionViolation;
use itertools::Itertools;

use super::causes::{Causes, LoggedRun, RAFT_ERROR, because};
use super::fault::describe_fault;
use super::kafka_errors::explain_controller_error;
use super::step::Actor::{Broker, Controller};
use super::step::Weight::{Background, Key, Major, Minor, Process};
use super::step::{Draft, Tone, Weight};
use crate::fields::{Empty, describe, push_fields};
use crate::human::{counted, listed, ms, plural, time};
use crate::run_log::{ErrorBurst, LoggedWrite, ReplicaAppend, Retry, StaleLeader, Write};

/// A burst of errors that is shorter than this is shown without its end.
const BURST_MIN_NS: u64 = 20_000_000;

/// Similar errors or retries are reported only once if they are at most this far apart.
const REPEAT_GAP: SimDuration = SimDuration::from_secs(5);
/// If an ISR change takes effect more than this long after the leader proposed it, its step also gives the time of the
/// proposal.
const PROPOSAL_DELAY: SimDuration = SimDuration::from_millis(100);

/// Collects the drafts, and remembers what a later sentence needs from earlier events.
struct Narrator<'a> {
    run: LoggedRun<'a>,
    causes: &'a Causes<'a>,
    /// The one partition to explain. With `None`, the steps cover the whole cluster in less detail.
    focus: Option<PartitionIndex>,
    drafts: Vec<Draft<'a>>,
    /// The partition that new steps are about.
    partition: Option<PartitionIndex>,
    /// The appends of [`Write::First`] that are not deleted yet, by partition and broker.
    appends: BTreeMap<(PartitionIndex, i32), Vec<ReplicaAppend>>,
    /// Whether each broker is fenced. A broker has no entry until it has had a lifecycle step, such as a stop or a
    /// fencing. Its initial start does not count.
    is_fenced: BTreeMap<i32, bool>,
    /// Each partition and broker where the broker was elected, but has not begun to lead yet.
    pending_elections: BTreeSet<(PartitionIndex, i32)>,
    /// The log divergences that already have a step. Each new leader reports them again, and must not add a step.
    differences: BTreeSet<Difference>,
    /// The latest time at which a leader proposed each ISR change that has not taken effect yet.
    proposals: BTreeMap<Proposal, SimTime>,
    /// The latest time of each kind of write in each partition.
    latest_writes: BTreeMap<(PartitionIndex, WriteKind), SimTime>,
}

/// A divergence: two replicas of `partition` have had different records at `offset` from the time `since` on.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Difference {
    partition: PartitionIndex,
    offset: i64,
    since: SimTime,
}

/// A leader has asked to add a follower to the ISR, or to remove it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Proposal {
    partition: PartitionIndex,
    leader: i32,
    follower: i32,
}

/// The kinds of writes whose repetitions get no step. A write is a repetition if the previous write of its kind in its
/// partition was at most [`REPEAT_GAP`] earlier.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum WriteKind {
    /// A retried batch was appended at the time of a violation, in a partition with duplicated or reordered records.
    ViolatingRetry,
    /// A retried batch was acknowledged before it was committed.
    EarlyAcknowledgement,
    OrdinaryRetry,
    Unrecognised,
    Renumbered,
    SequenceUnchecked,
    LeaderEpochFell,
}

/// The violated guarantees of one partition. They decide which of the partition's writes get a step.
#[derive(Clone, Default)]
struct Violations<'a>(Vec<&'a PartitionViolation>);

impl Violations<'_> {
    fn any(&self, matches: impl Fn(&PartitionViolation) -> bool) -> bool {
        self.0.iter().copied().any(matches)
    }

    fn has_property(&self, property: Property) -> bool {
        self.any(|violation| violation.property == property)
    }

    fn has_cause(&self, cause: Cause) -> bool {
        self.any(|violation| violation.cause == cause)
    }

    /// Whether records were duplicated or reordered.
    fn has_disorder(&self) -> bool {
        self.has_property(Property::NoDuplicates) || self.has_property(Property::NoReordering)
    }
}

/// Returns the steps about the partition `focus`, or about the whole cluster if `focus` is `None`. The caller must sort
/// the steps by time, with a stable sort.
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
        pending_elections: BTreeSet::new(),
        differences: BTreeSet::new(),
        proposals: BTreeMap::new(),
        latest_writes: BTreeMap::new(),
    };
    for LoggedWrite {
        partition, write, ..
    } in &run.log.writes
    {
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
    narrator.stale_leaders();
    narrator.errors();
    narrator.incomplete_candidates();
    narrator.losses();

    if let Some(wanted) = focus {
        narrator
            .drafts
            .retain(|draft| draft.partition.is_none_or(|own| own == wanted));
    }
    narrator.drafts
}

/// Formats broker ids as `{1,2,3}`.
fn set(brokers: &[i32]) -> String {
    format!("{{{}}}", brokers.iter().sorted().join(","))
}

/// Describes how the bug `cause` keeps a partition from recovering.
fn describe_stall(cause: Cause) -> &'static str {
    use Defect::*;
    match cause {
        Cause::Defect(StuckReassignment) => {
            "the controller lists a replica as both added and removed"
        }
        Cause::Defect(
            Defect::Kafka2729 | Defect::Kafka12751 | Defect::Kafka14144 | Defect::Kafka14154,
        ) => "the leader can no longer change the ISR",
        Cause::Defect(Kafka12996) => "a follower gives the partition up",
        Cause::Defect(Kafka16452) => "the elected broker fails to lead",
        Cause::Defect(ClearedElr | NewDiskClearsElr) => "no replica is eligible to lead any more",
        Cause::Defect(NewDiskNotElected) => "no election follows the report of the new disk",
        Cause::Defect(RemovedLastLeader) => {
            "the controller fails with an exception, and a broker cannot return"
        }
        _ => "the partition can no longer recover",
    }
}

impl<'a> Narrator<'a> {
    /// Adds a step about the current partition, and returns it so that the caller can add details.
    fn add(&mut self, at: SimTime, weight: Weight, text: String) -> &mut Draft<'a> {
        let mut draft = Draft::new(at, weight, text);
        draft.partition = self.partition;
        self.drafts.push_mut(draft)
    }

    /// Sets the partition of the following steps.
    fn about(&mut self, partition: PartitionIndex) -> &mut Self {
        self.partition = Some(partition);
        self
    }

    /// Whether the broker has a replica of the partition that is being explained. Always true when the steps cover the
    /// whole cluster.
    fn concerns(&self, broker: i32) -> bool {
        self.focus.is_none_or(|focus| {
            self.run.log.layout.partitions[focus]
                .brokers
                .contains(&broker)
        })
    }

    /// Returns `weight` if the partition violates the property, or else `Minor`.
    fn weight_if_violated(
        &self,
        partition: Option<PartitionIndex>,
        property: Property,
        weight: Weight,
    ) -> Weight {
        if self.run.summary.history.violations.iter().any(|violation| {
            Some(violation.partition) == partition && violation.property == property
        }) {
            weight
        } else {
            Minor
        }
    }

    /// Adds a step if a broker of `pair` joins an ISR that contains the other broker, while their logs still differ at
    /// `offset`. The logs have differed from the time `since` on.
    fn missed_truncation(
        &mut self,
        since: SimTime,
        partition: PartitionIndex,
        pair: [i32; 2],
        offset: i64,
    ) {
        let changes = &self.run.log.changes;
        let is_involved = |index, broker| index == partition && pair.contains(&broker);

        let later = &changes[changes.partition_point(|&(at, _)| at <= since)..];
        for (at, change) in later {
            match *change {
                Change::Truncation(truncation)
                    if is_involved(truncation.partition, truncation.broker)
                        && truncation.to <= offset =>
                {
                    return;
                }
                Change::LogDeleted {
                    partition, broker, ..
                } if is_involved(partition, broker) => return,
                Change::Isr(ref change)
                    if change.partition == partition
                        && pair.iter().all(|id| change.new_isr.contains(id)) =>
                {
                    if let Some(&id) = pair.iter().find(|id| !change.old_isr.contains(id)) {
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

    /// Adds the steps that describe one change of the cluster. Some changes get no step.
    fn change(&mut self, at: SimTime, change: &'a Change) {
        self.partition = None;

        match *change {
            Change::FaultStarted { fault, broker, .. } => self.fault(at, fault, broker),
            Change::FaultEnded { fault } => self.fault_ended(at, fault),
            Change::Broker(change) => self.broker(at, change),
            Change::Controller { state, ref voter } => self.quorum(at, state, voter),
            Change::VoterExit { ref voter } => {
                let text = format!("{voter} exits after a fatal error in Raft");
                self.add(at, Major, text)
                    .by([Controller])
                    .tone(Tone::Bad)
                    .because(|| vec![format!("{RAFT_ERROR}.")]);
            }
            Change::OldController {
                broker,
                ref voter,
                waits,
            } => self.old_controller(at, broker, voter, waits),
            Change::Election(ref election) => self.election(at, election),
            Change::Isr(ref change) => self.isr_change(at, change),
            Change::Elr {
                partition,
                ref new_elr,
                by_new_disk,
                ..
            } => {
                let text = if by_new_disk {
                    format!(
                        "the report of a new disk changes the ELR to {}",
                        set(new_elr)
                    )
                } else {
                    format!("the ELR becomes {}", set(new_elr))
                };
                self.about(partition).add(at, Major, text).by([Controller]);
            }
            // ISR proposals and role changes get steps only when a single partition is explained.
            Change::IsrProposed { .. } | Change::Role(_) if self.focus.is_none() => {}
            Change::IsrProposed {
                partition,
                broker,
                ref followers,
            } => self.isr_proposed(at, partition, broker, followers),
            Change::Role(role) => self.role(at, role),
            Change::IsrRefused {
                partition,
                broker,
                error,
            } => self.isr_refused(at, partition, broker, error),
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
            Change::Truncation(truncation) => self.truncation(at, truncation),
            Change::LogDeleted {
                partition,
                broker,
                reason,
            } => self.log_deleted(at, partition, broker, reason),
            Change::Retention {
                partition,
                broker,
                offset,
                ..
            } => {
                let text = format!("retention deletes the records before offset {offset}");
                self.about(partition)
                    .add(at, Minor, text)
                    .by([Broker(broker)]);
            }
            Change::LogsDiffer {
                partition,
                broker,
                leader,
                offset,
                epoch,
                epoch_on_leader,
            } => {
                let values = format!(
                    "offset {offset} has epoch {epoch} on broker {broker}, \
                     and epoch {epoch_on_leader} on broker {leader}"
                );
                self.logs_differ(at, partition, [broker, leader], offset, values);
            }
            Change::MinIsr { partition, value } => {
                let text = format!("the lowest min.insync.replicas in use becomes {value}");
                self.about(partition).add(at, Minor, text);
            }
            // The waits of a run say what such a period did to clients.
            Change::Unavailable(_) => {}
            #[allow(unreachable_patterns, reason = "a new change needs no sentence")]
            _ => self.list_fields(at, change),
        }
    }

    /// Adds a generic step for a change that has no sentence of its own. The step lists the change's kind and fields.
    fn list_fields(&mut self, at: SimTime, change: &Change) {
        let mut description = describe(change, &self.run.log.layout, Some(self.run.spec));
        description.fields.retain(|(name, _)| name != "partition");
        self.partition = description
            .partitions
            .first()
            .map(|&index| PartitionIndex(index as u32));

        let mut text = format!("the run reports {} ", description.kind);
        push_fields(&mut text, &description.fields, Empty::Omitted);
        self.add(at, Minor, text);
    }

    /// Adds a step when the cluster gets or loses its active controller.
    fn quorum(&mut self, at: SimTime, state: QuorumState, voter: &str) {
        let (text, tone) = match state {
            QuorumState::Active => (format!("{voter} is the active controller"), Tone::Neutral),
            QuorumState::Lost if self.run.spec.quorum.voters.is_empty() => {
                (format!("the controller fails with {voter}"), Tone::Bad)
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

    /// Adds a step when a leader's ISR change begins or ceases to wait for a voter that is no longer active.
    fn old_controller(&mut self, at: SimTime, broker: i32, voter: &str, waits: bool) {
        let (text, tone) = if waits {
            let text = format!(
                "broker {broker} sends an ISR change to the old controller, {voter}, and gets no response"
            );
            (text, Tone::Bad)
        } else {
            let text = format!("broker {broker} stops waiting for the old controller, {voter}");
            (text, Tone::Neutral)
        };
        self.add(at, Major, text).by([Broker(broker)]).tone(tone);
    }

    fn election(&mut self, at: SimTime, election: &'a LeaderChange) {
        let causes = self.causes;
        if let Some(id) = election.to {
            self.pending_elections.insert((election.partition, id));
        }

        let (text, tone) = match election.to {
            Some(id) if election.unclean => {
                (format!("broker {id} is elected uncleanly"), Tone::Bad)
            }
            Some(id) if causes.is_from_elr(at.as_nanos(), election) => (
                format!("broker {id} is elected from the ELR"),
                Tone::Neutral,
            ),
            Some(id) => (format!("broker {id} is elected"), Tone::Neutral),
            None => ("no broker leads".to_owned(), Tone::Bad),
        };
        self.about(election.partition)
            .add(at, Major, text)
            .by([Controller])
            .by(election.to.map(Broker))
            .tone(tone)
            .origin(election.from)
            .because(move || causes.of_election(at.as_nanos(), election));
    }

    /// Adds a step for each replica that left or joined the ISR. The last step also shows the new ISR.
    fn isr_change(&mut self, at: SimTime, change: &'a IsrChange) {
        let causes = self.causes;
        let partition = change.partition;
        let (verb, tone) = match change.kind {
            IsrChangeKind::Shrink => ("leaves", Tone::Bad),
            IsrChangeKind::Expand => ("joins", Tone::Good),
        };
        // The leader may change together with the ISR, so look up the leader just before the change.
        let proposer = if change.by == IsrAuthor::Leader {
            causes.leader(at.as_nanos().saturating_sub(1), partition)
        } else {
            None
        };

        for replica in &change.replicas {
            let follower = replica.broker;
            let proposed_at = proposer.and_then(|leader| {
                self.proposals.remove(&Proposal {
                    partition,
                    leader,
                    follower,
                })
            });

            let text = format!("broker {follower} {verb} the ISR");
            let draft = self.about(partition).add(at, Major, text);
            draft
                .by(proposer.map(Broker))
                .by([Controller])
                .tone(tone)
                .because(move || causes.of_isr_change(at.as_nanos(), change, replica));

            if Some(replica) == change.replicas.last() {
                let mut values = format!("now {}", set(&change.new_isr));
                if let Some(since) = proposed_at
                    && at - since > PROPOSAL_DELAY
                {
                    values += &format!(", proposed at {}", time(ms(since.as_nanos())));
                }
                draft.values(values);
            }
        }
    }

    fn isr_proposed(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        leader: i32,
        followers: &[i32],
    ) {
        for &follower in followers {
            let proposal = Proposal {
                partition,
                leader,
                follower,
            };
            self.proposals.insert(proposal, at);
        }

        let text = format!(
            "broker {leader} proposes an ISR change for broker {}",
            listed(followers)
        );
        self.about(partition)
            .add(at, Background, text)
            .by([Broker(leader), Controller]);
    }

    fn isr_refused(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        broker: i32,
        error: ControllerError,
    ) {
        // NEW_LEADER_ELECTED is not a refusal: the controller applied the ISR change, and also elected another leader.
        if matches!(error, ControllerError::NewLeaderElected) {
            return;
        }

        let causes = self.causes;
        let is_replaced = causes.leader(at.as_nanos(), partition) != Some(broker);
        let weight = self.weight_if_violated(self.focus, Property::Recovers, Major);
        let text = format!("the ISR change of broker {broker} is refused with {error}");
        self.about(partition)
            .add(at, weight, text)
            .by([Controller, Broker(broker)])
            .because(move || {
                let election = if is_replaced {
                    causes.of_leader(at.as_nanos(), partition)
                } else {
                    Vec::new()
                };
                because(explain_controller_error(error), election)
            });
    }

    /// Adds a step when a broker starts or stops acting as the leader. Only the first start after an election has the
    /// weight `Major`.
    fn role(&mut self, at: SimTime, role: LocalRoleChange) {
        let (verb, weight) = if role.leads {
            let was_just_elected = self
                .pending_elections
                .remove(&(role.partition, role.broker));
            let verb = format!("starts epoch {} at offset {}", role.leader_epoch, role.leo);
            (verb, if was_just_elected { Major } else { Background })
        } else {
            ("stops leading".to_owned(), Background)
        };
        self.about(role.partition)
            .add(at, weight, format!("broker {} {verb}", role.broker))
            .by([Broker(role.broker)]);
    }

    fn truncation(&mut self, at: SimTime, truncation: Truncation) {
        let causes = self.causes;
        let Truncation {
            partition,
            broker,
            from,
            to,
            reason,
        } = truncation;

        let verb = match reason {
            Removal::PowerLoss | Removal::DiskLoss => "loses records",
            _ => "truncates its log",
        };
        self.about(partition)
            .add(at, Major, format!("broker {broker} {verb}"))
            .by([Broker(broker)])
            .values(format!("log end {from} → {to}"))
            .because(move || causes.of_removal(at.as_nanos(), partition, broker, reason));
    }

    fn log_deleted(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        broker: i32,
        reason: Removal,
    ) {
        // A follower that restarts its log at the leader's log start offset reports a deletion even if its log was
        // empty. Add no step in that case.
        let appends = self.appends.entry((partition, broker)).or_default();
        let deleted = appends.extract_if(.., |append| append.at <= at).count();
        if deleted == 0 && matches!(reason, Removal::Truncation(_)) {
            return;
        }

        let causes = self.causes;
        let verb = if reason == Removal::DiskLoss {
            "loses"
        } else {
            "deletes"
        };
        self.about(partition)
            .add(at, Major, format!("broker {broker} {verb} its replica"))
            .by([Broker(broker)])
            .because(move || causes.of_removal(at.as_nanos(), partition, broker, reason));
    }

    /// Adds a step at the time when two logs began to differ at `offset`. The run found the difference at `at`.
    fn logs_differ(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        [broker, leader]: [i32; 2],
        offset: i64,
        values: String,
    ) {
        // The simulator compares logs only occasionally, so the divergence began before `at`: when the second of the
        // two brokers appended this offset.
        let appends = [broker, leader]
            .into_iter()
            .filter_map(|id| self.appends.get(&(partition, id)));
        let of_offset = appends.flatten().filter(|append| {
            append.at <= at && (append.span.start..append.span.end).contains(&offset)
        });
        let since = of_offset.map(|append| append.at).max().unwrap_or(at);

        let is_new = self.differences.insert(Difference {
            partition,
            offset,
            since,
        });
        if !is_new {
            return;
        }

        let weight = self.weight_if_violated(Some(partition), Property::NoDivergence, Key);
        let text = format!("the logs of brokers {broker} and {leader} begin to differ");
        self.about(partition)
            .add(since, weight, text)
            .by([Broker(broker)])
            .values(values);
        if weight == Key {
            self.missed_truncation(since, partition, [broker, leader], offset);
        }
    }

    /// Adds a step for the end of an injected fault that has a duration and does not repeat. A pause is skipped,
    /// because its end already has the step "broker N continues".
    fn fault_ended(&mut self, at: SimTime, index: usize) {
        if let Some(fault) = self.run.faults.get(index)
            && fault.length.is_some()
            && fault.every.is_none()
            && fault.kind != FaultKind::Pause
        {
            self.add(at, Background, format!("the fault \"{}\" ends", fault.name));
        }
    }

    /// Adds a step for the start of the injected fault with this index. `broker` is the broker that the fault affected.
    fn fault(&mut self, at: SimTime, index: usize, broker: Option<i32>) {
        use FaultKind::*;
        // If the fault names no topic, its sentence uses the topic of the partition that is being explained, or else of
        // the first partition.
        let partition = self
            .run
            .log
            .layout
            .partitions
            .get(self.focus.unwrap_or_default().index());
        let Some((fault, partition)) = self.run.faults.get(index).zip(partition) else {
            return;
        };

        // When the steps cover the whole cluster, omit repeating faults, and faults whose effect already has a step.
        let has_own_step = matches!(fault.kind, Crash | Election | Pause | Shutdown);
        if self.focus.is_none() && (has_own_step || fault.every.is_some()) {
            return;
        }

        let weight = match fault.kind {
            _ if broker.is_some_and(|id| !self.concerns(id)) => Background,
            Crash | PowerLoss | DiskLoss | Reassignment | CancelReassignment | MinIsrChange
            | PreferredElection | UncleanElection
                if fault
                    .topic
                    .as_ref()
                    .is_none_or(|topic| *topic == partition.topic) =>
            {
                Major
            }
            _ => Minor,
        };
        self.add(at, weight, describe_fault(fault, broker, partition))
            .by(broker.map(Broker))
            .tone(Tone::Fault);
    }

    /// Adds a step for an event in a broker's lifecycle, such as a stop or a fencing. Skips the broker's initial start,
    /// and a repeated fencing or refused registration.
    fn broker(&mut self, at: SimTime, BrokerChange { broker, kind }: BrokerChange) {
        use BrokerChangeKind::*;
        let has_failed_before = self.is_fenced.contains_key(&broker);
        let was_fenced = self.is_fenced.get(&broker) == Some(&true);
        // Search only up to just before `at`, or the search would find the current refusal.
        let was_refused_since_start = || {
            let just_before = at.as_nanos().saturating_sub(1);
            let latest = self
                .causes
                .latest(just_before, broker, &[Started, RegistrationRefused]);
            matches!(latest, Some((_, RegistrationRefused)))
        };

        let (verb, weight, tone) = match kind {
            RegistrationRefused if was_refused_since_start() => return,
            _ if !self.concerns(broker) => return,
            // From Kafka 4.0 on, the controller fences a broker again when its session ends after a shutdown.
            Fenced if was_fenced => return,
            Started | Registered | Unfenced if !has_failed_before => return,
            Fenced => (
                "is fenced",
                self.weight_if_violated(self.focus, Property::FencedNotInIsr, Major),
                Tone::Bad,
            ),
            Unfenced => ("is unfenced", Minor, Tone::Good),
            Halted => ("halts", Major, Tone::Bad),
            StartFailed => ("fails to start", Major, Tone::Bad),
            RaftFailed => ("exits after a fatal error in Raft", Major, Tone::Bad),
            RegistrationTimedOut => ("gives up its registration", Major, Tone::Bad),
            ShutdownTimedOut => ("gives up its controlled shutdown", Major, Tone::Bad),
            KilledByProbe => ("is killed by the liveness probe", Major, Tone::Bad),
            KilledAfterGracePeriod => ("is killed during its shutdown", Major, Tone::Bad),
            RestartedBySupervisor => ("is restarted by the supervisor", Process, Tone::Neutral),
            Stopped => ("stops", Process, Tone::Bad),
            Paused => ("is paused", Background, Tone::Bad),
            Resumed => ("continues", Process, Tone::Good),
            Started => ("starts", Process, Tone::Neutral),
            Registered => ("registers", Background, Tone::Neutral),
            RegistrationRefused => ("may not register yet", Background, Tone::Neutral),
            ShuttingDown => ("begins to shut down", Background, Tone::Neutral),
        };

        let is_fenced = match kind {
            Fenced => true,
            Unfenced => false,
            _ => was_fenced,
        };
        self.is_fenced.insert(broker, is_fenced);

        // The controller reports a fencing or unfencing after the elections that it causes. Move the new step in front
        // of those elections, so that the cause precedes its effects.
        let is_effect = |draft: &&Draft<'_>| {
            matches!(kind, Fenced | Unfenced) && draft.step.at == at && draft.partition.is_some()
        };
        let first_effect =
            self.drafts.len() - self.drafts.iter().rev().take_while(is_effect).count();
        let causes = self.causes;
        self.add(at, weight, format!("broker {broker} {verb}"))
            .by([Broker(broker)])
            .tone(tone)
            .because(move || causes.of_broker(at.as_nanos(), broker, kind));
        self.drafts[first_effect..].rotate_right(1);
    }

    /// Adds steps for retried batches, for writes that are evidence for a violation, and for bugs that kept a partition
    /// from recovering.
    fn writes(&mut self) {
        let LoggedRun { log, summary, .. } = self.run;
        let mut by_partition = vec![Violations::default(); log.layout.partitions.len()];
        for violation in &summary.history.violations {
            let Violations(own) = &mut by_partition[violation.partition];
            own.push(violation);
        }

        let mut stalls = BTreeMap::new();
        for &LoggedWrite {
            at,
            partition,
            ref write,
        } in &log.writes
        {
            let violations = &by_partition[partition];
            match *write {
                Write::Retried(ref retry) => self.retry(at, partition, retry, violations),
                Write::Stalled(cause) => {
                    let prevented_recovery = violations.any(|violation| {
                        violation.property == Property::Recovers && violation.cause == cause
                    });
                    if prevented_recovery {
                        stalls.insert(partition, (at, cause));
                    }
                }
                Write::First(_) => {}
                Write::Unrecognised(..) | Write::Evidence(_) => {
                    self.evidence(at, partition, write, violations)
                }
            }
        }

        // `stalls` has only the last time that a bug blocked each partition, because the partition may have recovered
        // from the earlier times.
        for (partition, (at, cause)) in stalls {
            let explanation = cause.explanation();
            self.about(partition)
                .add(at, Key, describe_stall(cause).to_owned())
                .values(cause.name().to_owned())
                .tone(Tone::Bad)
                .because(move || vec![explanation.to_owned()]);
        }
    }

    /// Records the time of a write. Returns true unless the partition had a write of the same kind within
    /// [`REPEAT_GAP`] before it.
    fn note_write(&mut self, at: SimTime, partition: PartitionIndex, kind: WriteKind) -> bool {
        let previous = self.latest_writes.insert((partition, kind), at);
        previous.is_none_or(|previous| at - previous > REPEAT_GAP)
    }

    /// Returns a name such as "batch 7 of P", where 7 is the number of the batch's first record and P is its producer.
    fn batch_name(&self, batch: Batch) -> String {
        let producer = &self.run.spec.producers[batch.stream.producer as usize];
        format!("batch {} of {}", batch.first, producer.name)
    }

    /// Adds a step for each append of a retried batch, and a step for its acknowledgement at the time `at`.
    fn retry(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        retry: &Retry,
        violations: &Violations<'_>,
    ) {
        let Retry {
            batch,
            retries,
            ref appends,
            ref high_watermarks,
        } = *retry;

        // Guess which broker acknowledged the batch. Prefer a broker whose high watermark covers the batch, because
        // that broker may have lost the leadership before its response arrived. Otherwise take the current leader or,
        // if there is no leader, the last broker that appended the batch.
        let committed = appends.iter().rfind(|append| {
            high_watermarks
                .get(&append.broker)
                .is_some_and(|&offset| offset >= append.span.end)
        });
        let leader = committed
            .map(|append| append.broker)
            .or(self.causes.leader(at.as_nanos(), partition))
            .or(appends.last().map(|append| append.broker));
        let Some(leader) = leader else {
            return;
        };
        let high_watermark = high_watermarks.get(&leader).copied().unwrap_or(0);

        let producer = &self.run.spec.producers[batch.stream.producer as usize];
        let first_copy_end = appends.iter().map(|append| append.span.end).min();
        let is_uncommitted = first_copy_end.is_some_and(|end| end > high_watermark);
        let is_early = producer.settings.acks == Acks::All
            && is_uncommitted
            && violations.has_property(Property::CommittedIsKept);
        let is_violation = violations.has_disorder()
            && violations.any(|violation| appends.iter().any(|append| append.at == violation.at));

        // Try the kinds from the most to the least important. The retry counts as the first kind that applies to it and
        // has not occurred within `REPEAT_GAP`.
        let mut note = |kind| self.note_write(at, partition, kind);
        let is_key = (is_violation && note(WriteKind::ViolatingRetry))
            || (is_early && note(WriteKind::EarlyAcknowledgement));
        let is_shown = is_key
            || (self.focus.is_some() && self.note_write(at, partition, WriteKind::OrdinaryRetry));
        if !is_shown {
            return;
        }

        let weight = if is_key { Key } else { Background };
        let name = self.batch_name(batch);
        self.about(partition);
        for (index, &ReplicaAppend { at, broker, span }) in appends.iter().enumerate() {
            let prefix = if index > 0 { "a retry of " } else { "" };
            let text = format!(
                "broker {broker} appends {prefix}{name} at offset {}",
                span.start
            );
            self.add(at, weight, text).by([Broker(broker)]);
        }

        let retries = plural(retries, "retry", "retries");
        let only = if is_early { "only " } else { "" };
        let text = format!(
            "{name} is acknowledged after {retries}, \
             while the high watermark of broker {leader} is {only}{high_watermark}"
        );
        self.add(at, weight, text);
    }

    /// Adds a step of weight `Key` if a write can explain one of the partition's violations.
    fn evidence(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        write: &Write,
        violations: &Violations<'_>,
    ) {
        let text = match *write {
            Write::Evidence(Evidence::AssumedReplicated {
                replica,
                span,
                cause,
            }) if cause != Cause::Unknown && violations.has_cause(cause) => format!(
                "a leader treats offset {} as replicated, although broker {} may lack it",
                span.start, replica.broker
            ),
            Write::Evidence(Evidence::ReassignedBelowMinIsr { .. })
                if violations.has_cause(Cause::Defect(Defect::ReassignedBelowMinIsr)) =>
            {
                "fewer than min.insync.replicas electable replicas remain".to_owned()
            }
            _ if violations.has_disorder() => return self.disorder(at, partition, write),
            _ => return,
        };
        self.about(partition).add(at, Key, text);
    }

    /// Adds a step of weight `Key` if a write can explain duplicated or reordered records. Skips a write that repeats a
    /// recent write of the same [`WriteKind`].
    fn disorder(&mut self, at: SimTime, partition: PartitionIndex, write: &Write) {
        let (kind, text) = match *write {
            Write::Unrecognised(batch, ReplicaAppend { broker, .. }) => {
                let name = self.batch_name(batch);
                let text = format!(
                    "a retry of {name} gets a sequence error, although broker {broker} has appended the batch"
                );
                (WriteKind::Unrecognised, text)
            }
            Write::Evidence(Evidence::Renumbered { batch }) => {
                let text = format!("{} gets new sequence numbers", self.batch_name(batch));
                (WriteKind::Renumbered, text)
            }
            Write::Evidence(Evidence::SequenceUnchecked { batch }) => {
                let name = self.batch_name(batch);
                let text = format!("a leader without state of the producer accepts {name}");
                (WriteKind::SequenceUnchecked, text)
            }
            Write::Evidence(Evidence::LeaderEpochFell { stream }) => {
                let name = &self.run.spec.producers[stream.producer as usize].name;
                let text = format!("producer {name} returns to a former leader");
                (WriteKind::LeaderEpochFell, text)
            }
            _ => return,
        };

        let is_new = self.note_write(at, partition, kind);
        if is_new {
            self.about(partition).add(at, Key, text);
        }
    }

    /// Adds steps for replaced leaders that still act as the leader.
    fn stale_leaders(&mut self) {
        let causes = self.causes;
        for (partition, history) in PartitionIndex::enumerate(&causes.partitions) {
            self.about(partition);
            for &StaleLeader {
                from_ns, broker, ..
            } in &history.stale_leaders
            {
                let text = format!("broker {broker} still acts as the leader");
                self.add(SimTime::from_nanos(from_ns), Minor, text)
                    .by([Broker(broker)])
                    .tone(Tone::Bad)
                    .because(move || {
                        because(
                            "It has not received the controller's decision yet.",
                            causes.of_leader(from_ns, partition),
                        )
                    });
            }
        }
    }

    /// Adds steps for the errors that producers received. Bursts of the same error that are at most [`REPEAT_GAP`]
    /// apart share a step, even across partitions.
    fn errors(&mut self) {
        let mut merged = Vec::<ErrorBurst>::new();
        for burst in &self.run.log.bursts {
            if self.focus.is_some_and(|wanted| wanted != burst.partition) {
                continue;
            }
            match merged
                .iter_mut()
                .rfind(|earlier| earlier.error == burst.error)
            {
                Some(last) if burst.from <= last.until + REPEAT_GAP => {
                    last.until = last.until.max(burst.until);
                    last.count += burst.count;
                }
                _ => merged.push(*burst),
            }
        }

        let causes = self.causes;
        self.partition = None;
        for burst in merged {
            let outcome = burst
                .error
                .map_or("give up".to_owned(), |error| format!("get {error}"));
            let mut batches = plural(burst.count, "batch", "batches");
            if (burst.until - burst.from).as_nanos() >= BURST_MIN_NS {
                batches += &format!(" until {}", time(ms(burst.until.as_nanos())));
            }
            self.add(burst.from, Background, format!("producers {outcome}"))
                .values(batches)
                .tone(Tone::Bad)
                .because(move || causes.of_burst(&burst));
        }
    }

    /// Adds a step for each moment at which a partition lost acknowledged records.
    fn losses(&mut self) {
        let causes = self.causes;
        let losses = &self.run.summary.history.losses;
        for parts in
            losses.chunk_by(|one, next| (one.at, one.partition) == (next.at, next.partition))
        {
            let loss = &parts[0];
            let records: u64 = parts.iter().map(|part| part.records).sum();
            let ns = loss.at.as_nanos();
            let partition = loss.partition;
            let records = counted(records, "acknowledged record");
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

            // When the steps cover the whole cluster, leave the partition unset, so that the losses of different
            // partitions are never merged into one step.
            self.partition = self.focus.and(Some(partition));
            let rule = self.run.spec.profile.custom_rule();
            let explanations = parts
                .iter()
                .map(|part| part.cause.explanation_under(rule.map(|rule| rule.name())));
            let explanation = explanations.unique().join(" ");
            self.add(
                loss.at,
                Background,
                format!("{records} of {name} {outcome}"),
            )
            .tone(Tone::Bad)
            .because(move || {
                let election = loss.leader.map(|_| causes.of_leader(ns, partition));
                because(explanation, election.unwrap_or_default())
            });
        }
    }

    /// Adds a step for each broker that could have been elected although it lacked committed records. Skips a partition
    /// that did lose records in violation of a guarantee, because the steps of that loss explain the problem.
    fn incomplete_candidates(&mut self) {
        let findings = &self.run.summary.history;
        let forbidden = findings
            .losses
            .iter()
            .filter(|loss| loss.allowed_by.is_none());
        let with_loss: BTreeSet<_> = forbidden.map(|loss| loss.partition).collect();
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
