//! Names the likely cause of a loss or a divergence.
//!
//! Each *rule* looks for one pattern in the history of a [`Loss`], and returns its cause if it finds the pattern.
//! The rules use these terms:
//!
//! - *The records* are the lost ones, and the *new leader* is the broker that was elected without them.
//! - A *removal* takes records from one broker's log. A *fault* is a removal by a power loss or a lost disk.
//! - A [`Tenure`] is an election, or the moment at which the elected broker begins to lead.
//! - A *term* is the records that one leader appended without a break. A later term compares as greater.
//! - A [`Step`] numbers the removals and tenures of a partition in their order.
//!
//! For example, broker 2 truncates committed records because of a defect, and is then elected.
//! [`removed_by_leader`] finds that removal, and [`blame`] returns its defect.
//!
//! A defect that a rule names is only a suspect: `confirm.rs` repeats the run with its fix. That experiment cannot
//! replace these rules. No fix names a fault, and a loss often goes away with several fixes, because each moves the timing.
//!
//! To recognise another bug of Kafka, add a function to [`RULES`].

use super::loss::{Loss, allowance};
use super::replicas::{Affected, Removed, Step, Tenure};
use crate::event::{Cause, Removal};
use crate::suspects::{Clue, suspect};
use isrlab_protocol::profile::{Defect, Defects};
use isrlab_protocol::{Acks, Offset, TermId};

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
    earlier_leader_assumed_replicated,
];

/// Returns the cause that the first matching rule names, or [`Cause::Unknown`] if no rule applies.
pub(super) fn cause_of_loss(loss: &Loss) -> Cause {
    match RULES.iter().find_map(|rule| rule(loss)) {
        Some(cause) if is_fault(cause) && lacked_spare_copy(loss) => {
            suspected_cause(Clue::CompletedBelowMinIsr)
        }
        cause => cause,
    }
    .unwrap_or(Cause::Unknown)
}

/// Chooses between the cause for which one log's records were `lost`, and that for which a follower `kept` them.
///
/// A divergence `is_permanent` if no truncation will repair it.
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

/// The user allowed an unclean election, and it passed over a copy of the records.
fn unclean_election(loss: &Loss) -> Option<Cause> {
    loss.unclean_election().map(|_| Cause::UncleanElection)
}

/// Only a defect made a broker without the records eligible.
fn wrong_election(loss: &Loss) -> Option<Cause> {
    let defect = loss
        .elections
        .iter()
        .find_map(|election| election.eligible_by);
    defect.map(Cause::Defect)
}

/// The new leader truncated or lost the records. If it followed a leader that had lost them, that fault is the cause.
fn removed_by_leader(loss: &Loss) -> Option<Cause> {
    let is_by_leader =
        |removed: &&Removed| loss.leader().is_none_or(|leader| removed.broker == leader);
    let removed = loss.removals().filter(is_by_leader).last()?;

    if matches!(removed.reason, Removal::Truncation(_))
        && let Some(followed) = removed.leader
        && let Some(origin) = loss.final_removal(followed)
        && origin.is_by_fault()
        && origin.step < removed.step
    {
        return blame(loss, origin);
    }

    // Without a new leader, `removed` is only the last removal by any broker.
    loss.leader()?;
    blame(loss, removed)
}

/// The producer did not wait until the new leader had the records.
fn acknowledged_early(loss: &Loss) -> Option<Cause> {
    let has_new_leader = loss.leader().is_some();
    if has_new_leader {
        weak_acks(loss)
    } else {
        None
    }
}

/// The new leader counted as a copy of the records, but had others or none at their offsets.
fn assumed_replicated(loss: &Loss) -> Option<Cause> {
    counted_as_copy(loss, loss.leader()?)
}

/// An earlier leader wrongly counted as a copy of the records, and was elected after they were written.
/// Its followers then truncated them.
fn earlier_leader_assumed_replicated(loss: &Loss) -> Option<Cause> {
    let is_after_write = |tenure: &&Tenure| {
        tenure
            .newest_term
            .is_some_and(|newest| loss.span.term <= newest)
    };
    loss.replicas
        .tenures
        .iter()
        .rev()
        .filter(|tenure| tenure.step <= loss.dropped_at)
        .filter(is_after_write)
        .find_map(|tenure| counted_as_copy(loss, tenure.broker))
}

/// Returns the defect by which `broker` counted as a copy of the records, although it lacked them.
fn counted_as_copy(loss: &Loss, broker: i32) -> Option<Cause> {
    let Loss { replicas, span, .. } = *loss;
    let applies = |affected: &&Affected| {
        // A replaced leader can still commit after its successor began to lead.
        let can_be_late = matches!(
            affected.cause,
            Cause::Defect(Defect::StaleMinIsr | Defect::ForgottenProposal | Defect::LateProposal)
        );
        affected.broker == broker
            && (affected.step < loss.dropped_at || can_be_late)
            && span.clip(affected.span.start, affected.span.end).is_some()
    };

    // A member that is about to delete its log also deletes what it fetches in later terms.
    let removal = loss.final_removal(broker);
    let has_deleted = removal.is_some_and(|removed| removed.reason == Removal::Reassignment);
    let assumed = replicas.assumed_replicated.iter().filter(|assumed| {
        let covers_future_records = assumed.span.end == Offset::MAX;
        span.term <= assumed.span.term || (has_deleted && covers_future_records)
    });
    let latest = replicas.kept_wrongly.iter().chain(assumed).rfind(applies)?;
    Some(latest.cause)
}

/// A fault destroyed the last copy of the records.
fn last_copy_destroyed(loss: &Loss) -> Option<Cause> {
    let last_fault = loss.faults().last()?;
    if loss.survived(last_fault.step) {
        return None;
    }
    if !is_risk_chosen(loss) && was_unreplicated(loss) {
        return None;
    }
    blame(loss, last_fault)
}

/// The last member of the ISR deleted its log (KAFKA-14424).
fn last_isr_member_removed(loss: &Loss) -> Option<Cause> {
    let is_last_member = |removed: &&Removed| removed.reason == Removal::LastIsrMember;
    blame(loss, loss.removals().find(is_last_member)?)
}

/// A leader lost records in a fault, and wrote others at the same offsets in the same epoch. No truncation
/// rule detects that. The lost records are of one kind, and the new leader had the other.
fn rewritten_in_same_epoch(loss: &Loss) -> Option<Cause> {
    let leader = loss.leader()?;
    let fault = loss
        .replicas
        .removed
        .values()
        .flatten()
        .rfind(|removed| removed.is_by_fault() && led_to_rewrite(loss, removed, leader))?;
    blame(loss, fault)
}

/// Whether `fault` left two kinds of records at the lost offsets, of which the new `leader` had the wrong one.
fn led_to_rewrite(loss: &Loss, fault: &Removed, leader: i32) -> bool {
    let Loss { replicas, span, .. } = *loss;
    let Some(destroyed) = fault.span.clip(span.start, span.end) else {
        return false;
    };
    if destroyed.term > span.term {
        return false;
    }

    // A broker that leads again without an election keeps its epoch.
    let mut later = replicas
        .tenures
        .iter()
        .filter(|tenure| tenure.step > fault.step);
    let led_again = later
        .next()
        .is_some_and(|next| next.begins_to_lead && next.broker == fault.broker);
    let log = replicas.log(leader);

    if destroyed.term == span.term {
        // The destroyed records are the lost ones. The new leader must have their replacements.
        let next_election = later.find(|tenure| !tenure.begins_to_lead);
        let term_at_election = next_election.and_then(|election| election.newest_term);
        let is_rewritten = |term: TermId| {
            destroyed.term < term && term_at_election.is_some_and(|newest| term <= newest)
        };
        led_again
            && log
                .between(destroyed.start, destroyed.end)
                .any(|held| is_rewritten(held.term))
    } else {
        // The replacements are the lost ones. The new leader must have kept the destroyed records.
        let kept_too_long = replicas.removals(destroyed).any(|removed| {
            let is_later_by_leader = removed.broker == leader && removed.step > fault.step;
            is_later_by_leader && (removed.is_by_fault() || removed.step > loss.dropped_at)
        });
        log.overlaps(destroyed) || (led_again && kept_too_long)
    }
}

/// An earlier election put a broker without the records into the ISR. It or its followers can be
/// elected again, even after a leader that had them.
fn earlier_wrong_election(loss: &Loss) -> Option<Cause> {
    let wrong = loss
        .replicas
        .tenures
        .iter()
        .rev()
        .filter(|tenure| {
            !tenure.begins_to_lead && tenure.step < loss.dropped_at && tenure.eligible_by.is_some()
        })
        .find(|election| {
            let Some(newest_term) = election.newest_term else {
                return false;
            };
            let had_term_begun = loss.span.term <= newest_term;
            let lacked_them = loss.lacks_since(election.broker, election.step);
            (had_term_begun && lacked_them) || deleted_late(loss, election)
        })?;
    wrong.eligible_by.map(Cause::Defect)
}

/// A reassignment deleted the last copy, and nobody was elected afterwards.
fn last_copy_reassigned(loss: &Loss) -> Option<Cause> {
    let last = loss.removals().last()?;
    if last.reason != Removal::Reassignment || loss.survived(last.step) {
        return None;
    }

    // The cause is whatever left no other copy.
    let by_fault = match loss.faults().last() {
        Some(fault) if !was_unreplicated(loss) => blame(loss, fault),
        _ => None,
    };
    by_fault.or(weak_acks(loss))
}

/// An earlier leader lost the records in a fault, and led on. So it admitted followers that never had them.
fn earlier_leader_lost_them(loss: &Loss) -> Option<Cause> {
    let new_leader_had_them = loss.held_until(loss.leader()?).is_some();
    if new_leader_had_them {
        return None;
    }

    let led_next = |fault: &&Removed| {
        let next = loss
            .replicas
            .tenures
            .iter()
            .find(|tenure| tenure.begins_to_lead && tenure.step > fault.step);
        next.is_some_and(|tenure| tenure.broker == fault.broker)
    };
    let fault = loss.faults().find(led_next)?;
    blame(loss, fault)
}

/// Returns the cause of a removal, if that can explain the loss.
///
/// Kafka must survive a fault if it has an intact replica to elect, however many copies are gone.
fn blame(loss: &Loss, removed: &Removed) -> Option<Cause> {
    let had_intact = match loss.elections.last() {
        Some(election) => election.had_intact,
        None => loss.replicas.has_intact,
    };

    match removed.reason {
        Removal::Truncation(defect) => defect.map(Cause::Defect),
        Removal::Reassignment => None,
        Removal::LastIsrMember => suspected_cause(Clue::LastMemberDeletedLog),
        Removal::PowerLoss | Removal::DiskLoss if had_intact && !is_risk_chosen(loss) => None,
        Removal::PowerLoss | Removal::DiskLoss if led_as_last_member(loss, removed) => {
            Some(Cause::LastReplicaStanding)
        }
        Removal::PowerLoss => Some(Cause::PowerLoss),
        Removal::DiskLoss => Some(Cause::DiskLoss),
    }
}

/// Whether this is the loss of KIP-966. After its `fault`, a broker led as the only member of the ISR, and no setting
/// allows the loss.
fn led_as_last_member(loss: &Loss, fault: &Removed) -> bool {
    let next_leadership = loss.replicas.tenures.iter().find(|tenure| {
        tenure.begins_to_lead && tenure.broker == fault.broker && tenure.step > fault.step
    });
    let was_last = next_leadership
        .is_some_and(|tenure| tenure.is_last_without_elr && tenure.step <= loss.dropped_at);
    was_last && allowance(loss).is_none()
}

/// Returns the `acks` setting as a cause, unless it is `all`.
fn weak_acks(loss: &Loss) -> Option<Cause> {
    match loss.acks {
        Acks::None => Some(Cause::AcksZero),
        Acks::Leader => Some(Cause::AcksOne),
        Acks::All => None,
    }
}

fn is_fault(cause: Cause) -> bool {
    matches!(
        cause,
        Cause::DiskLoss | Cause::PowerLoss | Cause::LastReplicaStanding
    )
}

/// Whether the user accepted losses, by an `acks` setting below `all` or by an unclean election.
fn is_risk_chosen(loss: &Loss) -> bool {
    loss.acks != Acks::All || loss.unclean_election().is_some()
}

/// Whether a broker that never had the records was eligible. No fault explains that.
fn was_unreplicated(loss: &Loss) -> bool {
    loss.elections.first().is_some_and(|first| {
        let is_clean_election = !first.begins_to_lead && first.allowed_by.is_none();
        is_clean_election && loss.held_until(first.broker).is_none()
    })
}

/// Whether Kafka promises to survive the faults, but a reassignment had deleted the spare copy.
fn lacked_spare_copy(loss: &Loss) -> bool {
    let elected_at = loss.elections.first().map(|election| election.step);
    let lost_at = elected_at.or(loss.faults().last().map(|fault| fault.step));
    let in_shortage = |step| {
        loss.replicas
            .shortages
            .iter()
            .any(|shortage| shortage.contains(&step))
    };
    allowance(loss).is_none() && lost_at.is_some_and(in_shortage)
}

/// Whether the new leader is a removed replica that learned of its removal late. It deleted the
/// records after its `election`, but before it led.
fn deleted_late(loss: &Loss, election: &Tenure) -> bool {
    let Tenure { step, broker, .. } = *election;
    let led = loss
        .replicas
        .tenures
        .iter()
        .filter(|tenure| tenure.step > step)
        .find(|tenure| tenure.begins_to_lead && tenure.broker == broker);
    let steps = step..led.map_or(Step::MAX, |tenure| tenure.step);

    election.eligible_by == Some(Defect::RemovedReplicaElected)
        && loss.leader() == Some(broker)
        && loss.replicas.removals(loss.span).any(|removed| {
            removed.broker == broker
                && removed.reason == Removal::Reassignment
                && steps.contains(&removed.step)
        })
}

/// Returns the bug that `clue` points to. The history checker does not know the version, so it assumes every bug.
fn suspected_cause(clue: Clue) -> Option<Cause> {
    let every_bug = Defects::default().with(&Defect::ALL);
    suspect(clue, every_bug).map(Cause::Defect)
}
