//! Names the likely cause of a loss, a divergence or a partition that does not recover.
//!
//! To recognise another bug of Kafka, add a function to [`RULES`].

use super::loss::{Loss, allowance};
use super::replicas::{Affected, Removed, Step, Tenure};
use crate::event::{Cause, Removal, Status};
use crate::protocol::profile::Defect;
use crate::protocol::{Acks, Offset};

/// The first rule that applies names the cause. Direct evidence comes first.
const RULES: &[fn(&Loss) -> Option<Cause>] = &[
    unclean_election,
    wrong_election,
    removed_by_leader,
    acknowledged_early,
    assumed_replicated,
    last_copy_destroyed,
    last_isr_member_removed,
    rewritten_in_same_epoch,
    earlier_wrong_election,
    last_copy_reassigned,
    earlier_leader_lost_them,
];

/// Returns [`Cause::Unknown`] if no rule applies.
pub(super) fn cause_of_loss(loss: &Loss) -> Cause {
    match RULES.iter().find_map(|rule| rule(loss)) {
        Some(cause) if is_fault(cause) && lacked_spare_copy(loss) => {
            Cause::Defect(Defect::ReassignedBelowMinIsr)
        }
        cause => cause.unwrap_or(Cause::Unknown),
    }
}

/// Chooses between the cause for which one log's records were `lost`, and that for which a follower `kept` them.
pub(super) fn cause_of_divergence(lost: Cause, kept: Option<Cause>, is_permanent: bool) -> Cause {
    match kept {
        Some(kept @ Cause::Defect(Defect::Kafka1211 | Defect::Kafka15510)) => kept,
        // A leader that lost its records can write others in the same epoch. No truncation rule detects that.
        _ if is_fault(lost) => lost,
        Some(kept) => kept,
        None if is_permanent => Cause::Unknown,
        None => lost,
    }
}

fn unclean_election(loss: &Loss) -> Option<Cause> {
    loss.unclean_election().and(Some(Cause::UncleanElection))
}

/// Only a defect made a broker without the records eligible.
fn wrong_election(loss: &Loss) -> Option<Cause> {
    let defect = loss.elections.iter().find_map(|it| it.eligible_by);
    defect.map(Cause::Defect)
}

/// The new leader truncated or lost the records. If it followed a leader that had lost them, that fault is the cause.
fn removed_by_leader(loss: &Loss) -> Option<Cause> {
    let is_by_leader = |it: &&Removed| loss.leader().is_none_or(|leader| it.broker == leader);
    let removed = loss.removals().filter(is_by_leader).last()?;
    let is_truncation = matches!(removed.reason, Removal::Truncation(_));
    let origin = (removed.leader.and_then(|it| loss.final_removal(it)))
        .filter(|it| is_truncation && it.is_by_fault() && it.step < removed.step);
    blame(loss, origin.or(loss.leader().and(Some(removed)))?)
}

/// The producer did not wait until the new leader had the records.
fn acknowledged_early(loss: &Loss) -> Option<Cause> {
    loss.leader().and(weak_acks(loss))
}

/// The new leader counted as a copy of the records, but had others or none at their offsets.
fn assumed_replicated(loss: &Loss) -> Option<Cause> {
    let Loss { replicas, span, .. } = *loss;
    let applies = |it: &&Affected| {
        // A replaced leader can still commit after its successor began to lead.
        let can_be_late = matches!(
            it.cause,
            Cause::Defect(Defect::StaleMinIsr | Defect::ForgottenProposal | Defect::LateProposal)
        );
        Some(it.broker) == loss.leader()
            && (it.step < loss.until || can_be_late)
            && span.clip(it.span.start, it.span.end).is_some()
    };

    // A member that is about to delete its log also deletes what it fetches in later terms.
    let removal = loss.leader().and_then(|leader| loss.final_removal(leader));
    let has_deleted = removal.is_some_and(|removed| removed.reason == Removal::Reassignment);
    let assumed = replicas.assumed_replicated.iter().filter(|assumed| {
        span.term <= assumed.span.term || (has_deleted && assumed.span.end == Offset::MAX)
    });
    let latest = replicas.kept_wrongly.iter().chain(assumed).rfind(applies)?;
    Some(latest.cause)
}

fn last_copy_destroyed(loss: &Loss) -> Option<Cause> {
    let last = loss.faults().last().filter(|it| !loss.survived(it.step))?;
    blame(loss, last).filter(|_| is_risk_chosen(loss) || !was_unreplicated(loss))
}

fn last_isr_member_removed(loss: &Loss) -> Option<Cause> {
    let is_last_member = |it: &&Removed| it.reason == Removal::LastIsrMember;
    blame(loss, loss.removals().find(is_last_member)?)
}

/// A leader lost records in a fault, and wrote others at the same offsets in the same epoch. No truncation
/// rule detects that. The lost records are of one kind, and the new leader had the other.
fn rewritten_in_same_epoch(loss: &Loss) -> Option<Cause> {
    let Loss { replicas, span, .. } = *loss;
    let leader = loss.leader()?;
    let log = replicas.log(leader);
    let fault = replicas.removed.values().flatten().rfind(|fault| {
        let older = fault.span.clip(span.start, span.end);
        let Some(older) = older.filter(|it| fault.is_by_fault() && it.term <= span.term) else {
            return false;
        };
        let mut later = replicas.tenures.iter().filter(|it| it.step > fault.step);
        let led_again = (later.next()).is_some_and(|it| it.leads && it.broker == fault.broker);
        if older.term == span.term {
            let before_election = later.find(|it| !it.leads).and_then(|it| it.newest_term);
            let is_rewritten = |term| older.term < term && Some(term) <= before_election;
            led_again && (log.between(older.start, older.end)).any(|it| is_rewritten(it.term))
        } else {
            let kept_too_long = replicas.removals(older).any(|it| {
                (it.broker == leader && it.step > fault.step)
                    && (it.is_by_fault() || it.step > loss.until)
            });
            log.overlaps(older) || (led_again && kept_too_long)
        }
    })?;
    blame(loss, fault)
}

/// An earlier election put a broker without the records into the ISR. It or its followers can be
/// elected again, even after a leader that had them.
fn earlier_wrong_election(loss: &Loss) -> Option<Cause> {
    let mut earlier = (loss.replicas.tenures.iter().rev())
        .filter(|it| !it.leads && it.step < loss.until && it.eligible_by.is_some());
    let wrong = earlier.find(|it| {
        let lacked_them = loss.held_until(it.broker) < Some(it.step);
        (it.newest_term)
            .is_some_and(|term| (loss.span.term <= term && lacked_them) || deleted_late(loss, it))
    })?;
    wrong.eligible_by.map(Cause::Defect)
}

/// A reassignment deleted the last copy, and nobody was elected afterwards.
fn last_copy_reassigned(loss: &Loss) -> Option<Cause> {
    let last = loss.removals().last()?;
    let fault = loss.faults().last().filter(|_| !was_unreplicated(loss));
    let cause = fault.and_then(|it| blame(loss, it)).or(weak_acks(loss));
    cause.filter(|_| last.reason == Removal::Reassignment && !loss.survived(last.step))
}

/// An earlier leader lost the records in a fault, and led on. So it admitted followers that never had them.
fn earlier_leader_lost_them(loss: &Loss) -> Option<Cause> {
    let never_had_them = loss.held_until(loss.leader()?).is_none();
    let led_next = |fault: &&Removed| {
        let mut tenures = loss.replicas.tenures.iter();
        let next = tenures.find(|tenure| tenure.leads && tenure.step > fault.step);
        next.is_some_and(|tenure| tenure.broker == fault.broker)
    };

    let fault = loss.faults().find(led_next).filter(|_| never_had_them)?;
    blame(loss, fault)
}

/// Returns the cause of a removal, if that can explain the loss.
///
/// Kafka must survive a fault if it has an intact replica to elect, however many copies are gone.
fn blame(loss: &Loss, removed: &Removed) -> Option<Cause> {
    let had_intact = (loss.elections.last()).map_or(loss.replicas.has_intact, |it| it.had_intact);
    match removed.reason {
        Removal::Truncation(defect) => defect.map(Cause::Defect),
        Removal::Reassignment => None,
        Removal::LastIsrMember => Some(Cause::Defect(Defect::Kafka14424)),
        Removal::PowerLoss | Removal::DiskLoss if had_intact && !is_risk_chosen(loss) => None,
        Removal::PowerLoss => Some(Cause::PowerLoss),
        Removal::DiskLoss => Some(Cause::DiskLoss),
    }
}

fn weak_acks(loss: &Loss) -> Option<Cause> {
    match loss.acks {
        Acks::None => Some(Cause::AcksZero),
        Acks::Leader => Some(Cause::AcksOne),
        Acks::All => None,
    }
}

fn is_fault(cause: Cause) -> bool {
    matches!(cause, Cause::DiskLoss | Cause::PowerLoss)
}

fn is_risk_chosen(loss: &Loss) -> bool {
    loss.acks != Acks::All || loss.unclean_election().is_some()
}

/// Whether a broker that never had the records was eligible. No fault explains that.
fn was_unreplicated(loss: &Loss) -> bool {
    let first = loss.elections.first().filter(|it| !it.leads);
    first.is_some_and(|it| it.allowed_by.is_none() && loss.held_until(it.broker).is_none())
}

/// Whether Kafka promises to survive the faults, but a reassignment had deleted the spare copy.
fn lacked_spare_copy(loss: &Loss) -> bool {
    let elected_at = loss.elections.first().map(|it| it.step);
    let lost_at = elected_at.or(loss.faults().last().map(|it| it.step));
    let in_shortage = |step| loss.replicas.shortages.iter().any(|it| it.contains(&step));
    allowance(loss).is_none() && lost_at.is_some_and(in_shortage)
}

/// Whether the new leader is a removed replica that learned of its removal late. It deleted the
/// records after its `election`, but before it led.
fn deleted_late(loss: &Loss, election: &Tenure) -> bool {
    let Tenure { step, broker, .. } = *election;
    let mut later = loss.replicas.tenures.iter().filter(|it| it.step > step);
    let led = later.find(|it| it.leads && it.broker == broker);
    let steps = step..led.map_or(Step::MAX, |it| it.step);
    election.eligible_by == Some(Defect::RemovedReplicaElected)
        && loss.leader() == Some(broker)
        && loss.replicas.removals(loss.span).any(|it| {
            it.broker == broker && it.reason == Removal::Reassignment && steps.contains(&it.step)
        })
}

/// Returns why a partition does not recover. `stalled_by` is the defect that a node has reported.
/// `could_complete` says that its reassignment recently had all replicas in the ISR.
pub(super) fn cause_of_stall(
    status: Status,
    could_complete: bool,
    stalled_by: Option<Cause>,
) -> Cause {
    if status.removes_added_replica && could_complete {
        Cause::Defect(Defect::StuckReassignment)
    } else {
        stalled_by.unwrap_or(Cause::Unknown)
    }
}

/// Whether a reported defect still explains a partition whose status has changed.
pub(super) fn still_stalls(cause: Cause, status: Status) -> bool {
    match cause {
        // A halted broker stays down, although its partitions look healthy until its session ends.
        Cause::Defect(Defect::Kafka3410) => true,
        // These only prevent an election.
        Cause::Defect(Defect::ClearedElr | Defect::RemovedReplicaElected) => status.is_offline,
        _ => status.is_failing() || status.reassignment_backlog.is_some(),
    }
}
