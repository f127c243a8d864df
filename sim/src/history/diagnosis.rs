//! Names the likely cause of lost records, or of replicas whose logs have diverged.
//!
//! Each function in [`RULES`] looks for one pattern in the history of a [`Loss`], and returns a cause if it finds that
//! pattern. The history consists of elections and starts of leadership ([`Tenure`]), and of records that a broker
//! truncated or lost ([`Removed`]). "The new leader" is always [`Loss::leader`], the broker that was elected without
//! the lost records.
//!
//! For example, broker 2 truncates committed records because of a Kafka bug, and is then elected. [`removed_by_leader`]
//! finds that truncation, and [`blame`] returns the bug as a [`Defect`].
//!
//! A bug that a rule names is only a suspect: `confirm.rs` tests it by repeating the run with the bug fixed. That test
//! cannot replace these rules. It cannot identify a power loss or a lost disk as the cause, and several unrelated fixes
//! often prevent the same loss, because each fix changes the timing of the run.
//!
//! To recognise another Kafka bug, add a function to [`RULES`].

use super::loss::{Loss, allowance};
use super::replicas::{Affected, EventIndex, Removed, Replicas, Tenure};
use crate::event::{Cause, Removal};
use crate::suspects::{Clue, suspected_cause};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::{Acks, Offset, StintId};

/// The rules, in the order in which they are tried. The first match names the cause, so the rules with the most direct
/// evidence come first.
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

/// Returns the cause that the first matching rule names, or [`Cause::Unknown`] if no rule matches.
///
/// If the rule names a power loss or a lost disk, but a reassignment had left too few replicas to survive it, the cause
/// is the reassignment bug instead.
pub(super) fn cause_of_loss(loss: &Loss) -> Cause {
    match RULES.iter().find_map(|rule| rule(loss)) {
        Some(cause) if is_fault(cause) && lacked_spare_copy(loss) => {
            suspected_cause(Clue::CompletedBelowMinIsr)
        }
        cause => cause.unwrap_or(Cause::Unknown),
    }
}

/// Returns the cause of a divergence, in which two replicas have different records at the same offset.
///
/// `lost` is the reason why the partition lost one of the two records. `kept` is the bug, if any, that made a follower
/// keep a record that it should have truncated. `is_permanent` means that no truncation will repair the logs.
pub(super) fn cause_of_divergence(lost: Cause, kept: Option<Cause>, is_permanent: bool) -> Cause {
    match kept {
        Some(kept @ Cause::Defect(Defect::Kafka1211 | Defect::Kafka15510)) => kept,
        // A leader that lost records in a power loss or with its disk can write different records at the same offsets,
        // in the same leader epoch. Followers cannot detect that, so their truncation is not to blame.
        _ if is_fault(lost) => lost,
        Some(kept) => kept,
        None if is_permanent => Cause::Unknown,
        None => lost,
    }
}

/// Matches if the user allowed an unclean election, and it chose a broker without the lost records while another
/// replica still had them.
fn unclean_election(loss: &Loss) -> Option<Cause> {
    loss.unclean_election().map(|_| Cause::UncleanElection)
}

/// Matches if a broker without the lost records was elected, and was eligible only because of a Kafka bug.
fn wrong_election(loss: &Loss) -> Option<Cause> {
    let defect = loss
        .elections
        .iter()
        .find_map(|election| election.eligible_by);
    defect.map(Cause::Defect)
}

/// Matches if the new leader once had the lost records, but truncated them or lost them from its disk.
///
/// If it truncated them to follow an earlier leader that had suffered a power loss or a lost disk, that failure is the
/// cause.
fn removed_by_leader(loss: &Loss) -> Option<Cause> {
    let is_by_leader =
        |removed: &&Removed| loss.leader().is_none_or(|leader| removed.broker == leader);
    let removed = loss.removals().filter(is_by_leader).last()?;

    if matches!(removed.reason, Removal::Truncation(_))
        && let Some(followed) = removed.leader
        && let Some(origin) = loss.final_removal(followed)
        && origin.is_by_fault()
        && origin.event_index < removed.event_index
    {
        return blame(loss, origin);
    }

    // If no leader was elected, `removed` is just the last removal on any broker, and need not be the cause.
    loss.leader()?;
    blame(loss, removed)
}

/// Matches if the producer used `acks=0` or `acks=1`, and so did not wait until the new leader had the records.
///
/// It does not match if a leader reused their offsets after a fault, because that loses records with `acks=all` too.
fn acknowledged_early(loss: &Loss) -> Option<Cause> {
    let has_new_leader = loss.leader().is_some();
    if has_new_leader && rewritten_in_same_epoch(loss).is_none() {
        weak_acks(loss)
    } else {
        None
    }
}

/// Matches if the old leader believed that the new leader had the lost records, but the new leader's log was shorter or
/// had diverged.
fn assumed_replicated(loss: &Loss) -> Option<Cause> {
    counted_as_copy(loss, loss.leader()?)
}

/// Like [`assumed_replicated`], but checks every broker that was elected between the write and the loss. If such a
/// broker was wrongly believed to have the records, its followers truncated them when it became the leader.
fn earlier_leader_assumed_replicated(loss: &Loss) -> Option<Cause> {
    let is_after_write = |tenure: &&Tenure| {
        tenure
            .newest_stint
            .is_some_and(|newest| loss.span.stint <= newest)
    };
    loss.replicas
        .tenures
        .iter()
        .rev()
        .filter(|tenure| tenure.event_index <= loss.dropped_at)
        .filter(is_after_write)
        .find_map(|tenure| counted_as_copy(loss, tenure.broker))
}

/// Returns the bug that made a leader believe that `broker` had the lost records, although its log was shorter or had
/// diverged.
fn counted_as_copy(loss: &Loss, broker: i32) -> Option<Cause> {
    let Loss { replicas, span, .. } = *loss;
    let applies = |affected: &&Affected| {
        // With these bugs, the old leader can still commit records after the new leader has begun to lead.
        let can_be_late = matches!(
            affected.cause,
            Cause::Defect(
                Defect::StaleMinIsr
                    | Defect::ForgottenProposal
                    | Defect::LateProposal
                    | Defect::UnassignedIsrMember
            )
        );
        affected.broker == broker
            && (affected.event_index < loss.dropped_at || can_be_late)
            && span.clip(affected.span.start, affected.span.end).is_some()
    };

    // If a reassignment is about to delete an ISR member's log, the member also loses the records that it still fetches
    // from later leaders. So an entry without an end offset also covers those later records.
    let removal = loss.final_removal(broker);
    let has_deleted = removal.is_some_and(|removed| removed.reason == Removal::Reassignment);
    let assumed = replicas.assumed_replicated.iter().filter(|assumed| {
        let covers_future_records = assumed.span.end == Offset::MAX;
        span.stint <= assumed.span.stint || (has_deleted && covers_future_records)
    });

    // No rule of truncation can tell apart two records that have the same offset and leader epoch.
    let kept = replicas.kept_wrongly.iter().filter(|kept| {
        let mut faults = replicas
            .removals(kept.span)
            .filter(|removed| removed.is_by_fault());
        !faults.any(|fault| continues_epoch(replicas, fault, span.stint))
    });
    let latest = kept.chain(assumed).rfind(applies)?;
    Some(latest.cause)
}

/// Matches if a power loss or a lost disk destroyed the last copy of the records.
fn last_copy_destroyed(loss: &Loss) -> Option<Cause> {
    let last_fault = loss.faults().last()?;
    if loss.survived(last_fault.event_index) {
        return None;
    }
    if !is_risk_chosen(loss) && was_unreplicated(loss) {
        return None;
    }
    blame(loss, last_fault)
}

/// Matches if the last member of the ISR deleted its log (KAFKA-14424).
fn last_isr_member_removed(loss: &Loss) -> Option<Cause> {
    let is_last_member = |removed: &&Removed| removed.reason == Removal::LastIsrMember;
    blame(loss, loss.removals().find(is_last_member)?)
}

/// Matches if a leader lost records in a power loss or with its disk, and then wrote different records at the same
/// offsets in the same leader epoch. Followers cannot detect that, so some replicas have the original records and
/// others have the replacements. The version that the new leader does not have is lost.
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

/// Whether `fault` destroyed records that were then rewritten at the same offsets, and the new `leader` had a different
/// version than the lost records.
fn led_to_rewrite(loss: &Loss, fault: &Removed, leader: i32) -> bool {
    let Loss { replicas, span, .. } = *loss;
    let Some(destroyed) = fault.span.clip(span.start, span.end) else {
        return false;
    };
    if destroyed.stint > span.stint {
        return false;
    }

    let log = replicas.log(leader);
    if destroyed.stint == span.stint {
        // The lost records are the originals that the fault destroyed. Check that the new leader has the replacements.
        log.between(destroyed.start, destroyed.end)
            .any(|held| continues_epoch(replicas, fault, held.stint))
    } else {
        // The lost records are the replacements. Check that the new leader kept the originals.
        let kept_too_long = replicas.removals(destroyed).any(|removed| {
            let is_later_by_leader =
                removed.broker == leader && removed.event_index > fault.event_index;
            is_later_by_leader && (removed.is_by_fault() || removed.event_index > loss.dropped_at)
        });
        log.overlaps(destroyed) || (leads_again(replicas, fault) && kept_too_long)
    }
}

/// Whether the broker of `fault` led again after its restart without an election, and so kept its leader epoch.
fn leads_again(replicas: &Replicas, fault: &Removed) -> bool {
    let mut tenures = replicas.tenures.iter();
    let next = tenures.find(|tenure| tenure.event_index > fault.event_index);
    next.is_some_and(|next| next.begins_to_lead && next.broker == fault.broker)
}

/// Whether the broker of `fault` [led again](leads_again), and began `stint` before the next election.
fn continues_epoch(replicas: &Replicas, fault: &Removed, stint: StintId) -> bool {
    let mut elections = replicas
        .tenures
        .iter()
        .filter(|tenure| !tenure.begins_to_lead);
    let next_election = elections.find(|election| election.event_index > fault.event_index);
    let stint_at_election = next_election.and_then(|election| election.newest_stint);
    leads_again(replicas, fault)
        && fault.span.stint < stint
        && stint_at_election.is_some_and(|newest| stint <= newest)
}

/// Matches if a Kafka bug let an earlier election choose a broker without the lost records. That election put the
/// broker into the ISR, so the broker or its followers can be elected later, even if a leader in between had the
/// records.
fn earlier_wrong_election(loss: &Loss) -> Option<Cause> {
    let wrong = loss
        .replicas
        .tenures
        .iter()
        .rev()
        .filter(|tenure| {
            !tenure.begins_to_lead
                && tenure.event_index < loss.dropped_at
                && tenure.eligible_by.is_some()
        })
        .find(|election| {
            let Some(newest_stint) = election.newest_stint else {
                return false;
            };
            let had_stint_begun = loss.span.stint <= newest_stint;
            let lacked_them = loss.lacks_since(election.broker, election.event_index);
            (had_stint_begun && lacked_them) || deleted_late(loss, election)
        })?;
    wrong.eligible_by.map(Cause::Defect)
}

/// Matches if a reassignment deleted the last copy of the records, and no leader was elected afterwards.
fn last_copy_reassigned(loss: &Loss) -> Option<Cause> {
    let last = loss.removals().last()?;
    if last.reason != Removal::Reassignment || loss.survived(last.event_index) {
        return None;
    }

    // The cause is the reason why no other replica had the records: a power loss, a lost disk, or `acks` below `all`.
    let by_fault = match loss.faults().last() {
        Some(fault) if !was_unreplicated(loss) => blame(loss, fault),
        _ => None,
    };
    by_fault.or(weak_acks(loss))
}

/// Matches if an earlier leader lost the records in a power loss or with its disk, and then led again. Followers that
/// never had the records could then catch up and join the ISR, and the new leader is such a follower.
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
            .find(|tenure| tenure.begins_to_lead && tenure.event_index > fault.event_index);
        next.is_some_and(|tenure| tenure.broker == fault.broker)
    };
    let fault = loss.faults().find(led_next)?;
    blame(loss, fault)
}

/// Returns the reason why a broker truncated or lost the records, or `None` if that reason cannot explain their loss.
///
/// A power loss or a lost disk is no explanation if the controller could still elect a replica with all committed
/// records: Kafka must then keep the records, unless the user accepted losses ([`is_risk_chosen`]).
fn blame(loss: &Loss, removed: &Removed) -> Option<Cause> {
    let had_intact = match loss.elections.last() {
        Some(election) => election.had_intact,
        None => loss.replicas.has_intact,
    };

    match removed.reason {
        Removal::Truncation(defect) => defect.map(Cause::Defect),
        Removal::Reassignment => None,
        Removal::LastIsrMember => Some(suspected_cause(Clue::LastMemberDeletedLog)),
        Removal::PowerLoss | Removal::DiskLoss if had_intact && !is_risk_chosen(loss) => None,
        Removal::PowerLoss | Removal::DiskLoss if led_as_last_member(loss, removed) => {
            Some(Cause::LastReplicaStanding)
        }
        Removal::PowerLoss => Some(Cause::PowerLoss),
        Removal::DiskLoss => Some(Cause::DiskLoss),
    }
}

/// Whether this is the "last replica standing" loss of KIP-966: a broker lost records in `fault`, and then led as the
/// only member of the ISR, in a cluster without ELR. Returns false if the settings allow the loss.
fn led_as_last_member(loss: &Loss, fault: &Removed) -> bool {
    let next_leadership = loss.replicas.tenures.iter().find(|tenure| {
        tenure.begins_to_lead
            && tenure.broker == fault.broker
            && tenure.event_index > fault.event_index
    });
    let was_last = next_leadership
        .is_some_and(|tenure| tenure.is_last_without_elr && tenure.event_index <= loss.dropped_at);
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

/// Whether the user accepted losses, by setting `acks` below `all` or by allowing an unclean election.
fn is_risk_chosen(loss: &Loss) -> bool {
    loss.acks != Acks::All || loss.unclean_election().is_some()
}

/// Whether a clean election chose a broker that never had the lost records. A power loss or a lost disk cannot explain
/// that, because the records were never replicated to that broker.
fn was_unreplicated(loss: &Loss) -> bool {
    loss.elections.first().is_some_and(|first| {
        let is_clean_election = !first.begins_to_lead && first.allowed_by.is_none();
        is_clean_election && loss.held_until(first.broker).is_none()
    })
}

/// Whether the settings do not allow the loss, and it happened while a reassignment had left fewer electable replicas
/// than `min.insync.replicas`.
fn lacked_spare_copy(loss: &Loss) -> bool {
    let elected_at = loss.elections.first().map(|election| election.event_index);
    let lost_at = elected_at.or(loss.faults().last().map(|fault| fault.event_index));
    let in_shortage = |event_index| {
        loss.replicas
            .shortages
            .iter()
            .any(|shortage| shortage.contains(&event_index))
    };
    allowance(loss).is_none() && lost_at.is_some_and(in_shortage)
}

/// Whether a reassignment had removed the new leader's replica, and the broker learned of that late: it deleted its log
/// after `election`, but before it began to lead.
fn deleted_late(loss: &Loss, election: &Tenure) -> bool {
    let Tenure {
        event_index,
        broker,
        ..
    } = *election;
    let led = loss
        .replicas
        .tenures
        .iter()
        .filter(|tenure| tenure.event_index > event_index)
        .find(|tenure| tenure.begins_to_lead && tenure.broker == broker);
    let event_indices = event_index..led.map_or(EventIndex::MAX, |tenure| tenure.event_index);

    election.eligible_by == Some(Defect::RemovedReplicaElected)
        && loss.leader() == Some(broker)
        && loss.replicas.removals(loss.span).any(|removed| {
            removed.broker == broker
                && removed.reason == Removal::Reassignment
                && event_indices.contains(&removed.event_index)
        })
}
