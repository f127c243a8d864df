//! How a partition dropped records, and whether its settings allow that.
//!
//! [`allowance`] decides the verdict. It knows no bug of Kafka: [`super::diagnosis`] looks for those.
//!
//! A [`Loss`] selects the events that concern some lost records. A [`Tenure`] is an election, or the moment at which
//! the elected broker begins to lead. A *removal* takes records from one log. An [`EventIndex`] numbers both in their
//! order.
//!
//! For example, only the leader, broker 1, has the records. It loses its disk at event 3. Broker 2 is elected at event 4,
//! and leads at event 5. So broker 1 *held* the records until event 3.
//! `elections` has events 4 and 5, and `dropped_at` is 5.

use std::collections::{BTreeMap, BTreeSet};

use super::replicas::{EventIndex, Removed, Replicas, Tenure};
use crate::engine::SimTime;
use crate::event::{Allowance, Cause, Removal, Span};
use isrlab_protocol::Acks;

/// Returns the setting that allows a loss, or `None` if the loss violates a guarantee.
///
/// These are the three rules under "Records" in `docs/reference/verdicts.md`.
pub(super) fn allowance(loss: &Loss) -> Option<Allowance> {
    let by_election = loss
        .unclean_election()
        .and_then(|election| election.allowed_by);
    let by_acks = match loss.acks {
        Acks::None => Some(Allowance::AcksZero),
        Acks::Leader => Some(Allowance::AcksOne),
        Acks::All => None,
    };
    by_election.or(by_acks).or_else(|| by_faults(loss))
}

/// Like [`allowance`], but prefers the setting that fits the `cause` if several allow the loss.
///
/// If faults destroyed enough copies, `acks=all` would not have protected the records either.
pub(super) fn allowance_for(loss: &Loss, cause: Cause) -> Option<Allowance> {
    match (allowance(loss)?, cause) {
        (acks @ (Allowance::AcksZero | Allowance::AcksOne), Cause::DiskLoss | Cause::PowerLoss) => {
            by_faults(loss).or(Some(acks))
        }
        (setting, _) => Some(setting),
    }
}

/// Returns `min.insync.replicas` if faults destroyed that many copies.
fn by_faults(loss: &Loss) -> Option<Allowance> {
    loss.guaranteed_copies()
        .filter(|&copies| loss.destroyed_copies() >= copies)
        .map(Allowance::DestroyedCopies)
}

/// The history of lost records.
pub(super) struct Loss<'a> {
    pub replicas: &'a Replicas,
    /// The lost records.
    pub span: Span,
    pub acks: Acks,
    /// The elections after the last leader that had the records, until a broker led without them.
    pub elections: &'a [Tenure],
    /// The event at which a broker began to lead without the records; `EventIndex::MAX` if none did.
    pub dropped_at: EventIndex,
    /// The last event at which each broker had the records; `EventIndex::MAX` if it still has them.
    held: BTreeMap<i32, EventIndex>,
}

impl<'a> Loss<'a> {
    /// Collects the history of the records in `span`.
    ///
    /// All records of `span` must have the same history; see [`Replicas::uniform_parts`].
    pub(super) fn new(replicas: &'a Replicas, span: Span, acks: Acks) -> Self {
        // Later entries replace earlier ones, so each broker keeps its last event.
        let mut held = BTreeMap::new();
        held.extend(
            replicas
                .removals(span)
                .map(|removed| (removed.broker, removed.event_index)),
        );
        held.extend(
            replicas
                .holders(span)
                .map(|broker| (broker, EventIndex::MAX)),
        );
        let mut loss = Loss {
            replicas,
            span,
            acks,
            elections: &[],
            dropped_at: EventIndex::MAX,
            held,
        };

        loss.elections = loss.tenures_without_records();
        if let Some(first) = loss
            .elections
            .iter()
            .position(|tenure| tenure.begins_to_lead)
        {
            loss.dropped_at = loss.elections[first].event_index;
            loss.elections = &loss.elections[..=first];
        }
        loss
    }

    /// Returns the tenures after the last leader that had the records; none if no leader had them.
    fn tenures_without_records(&self) -> &'a [Tenure] {
        let tenures: &'a [Tenure] = &self.replicas.tenures;
        let had_records = |tenure: &Tenure| {
            self.held_after(tenure.broker, tenure.event_index)
                && !self.removed_in_former_role(tenure)
        };

        // Once a broker has led without the records, an election alone does not bring them back.
        // So go back to the earliest such broker after which nobody acted as the leader with them.
        let mut end = tenures.len();
        for (index, tenure) in tenures.iter().enumerate().rev() {
            let predates_records = tenure
                .newest_stint
                .is_none_or(|newest| newest < self.span.stint);
            if predates_records || (tenure.has_role && had_records(tenure)) {
                break;
            }
            if tenure.begins_to_lead {
                end = index;
            }
        }

        match tenures[..end].iter().rposition(had_records) {
            Some(last) => &tenures[last + 1..],
            None => &[],
        }
    }

    /// Whether an elected broker had not learned of its `election` yet, and removed the records. Either a
    /// former leader lacked them, or an unclean election chose a replica whose deletion was still on its way.
    fn removed_in_former_role(&self, election: &Tenure) -> bool {
        if election.begins_to_lead {
            return false;
        }
        let Some(removed) = self.final_removal(election.broker) else {
            return false;
        };

        let tenures = &self.replicas.tenures;
        let (up_to_election, later) = tenures
            .split_at(tenures.partition_point(|tenure| tenure.event_index <= election.event_index));

        // The controller can elect the same broker several times before that broker learns of it.
        let is_repetition =
            |tenure: &&Tenure| tenure.broker == election.broker && !tenure.begins_to_lead;
        let next = later.iter().find(|tenure| !is_repetition(tenure));
        let until_next =
            election.event_index..next.map_or(EventIndex::MAX, |tenure| tenure.event_index);
        if !until_next.contains(&removed.event_index) {
            return false;
        }

        match removed.reason {
            // `None` means that no defect caused the truncation.
            Removal::Truncation(None) => tenures
                .iter()
                .filter(|tenure| tenure.event_index < election.event_index)
                .any(|leader| self.lacks_since(leader.broker, removed.event_index)),
            Removal::Reassignment => up_to_election
                .iter()
                .rev()
                .take_while(is_repetition)
                .any(|tenure| tenure.allowed_by.is_some()),
            _ => false,
        }
    }

    /// Returns the last event at which a broker had the records; `None` if it never had them.
    pub(super) fn held_until(&self, broker: i32) -> Option<EventIndex> {
        self.held.get(&broker).copied()
    }

    /// Whether a broker had the records at some time after `event_index`.
    fn held_after(&self, broker: i32, event_index: EventIndex) -> bool {
        self.held_until(broker)
            .is_some_and(|last| last > event_index)
    }

    /// Whether a broker never had the records, or lost them for good before `event_index`.
    pub(super) fn lacks_since(&self, broker: i32, event_index: EventIndex) -> bool {
        self.held_until(broker)
            .is_none_or(|last| last < event_index)
    }

    /// Whether any broker had the records after `event_index`.
    pub(super) fn survived(&self, event_index: EventIndex) -> bool {
        self.held.values().any(|&until| until > event_index)
    }

    /// Returns the removal after which a broker never had the records again.
    pub(super) fn final_removal(&self, broker: i32) -> Option<&Removed> {
        let event_index = self.held_until(broker)?;
        self.replicas
            .removals(self.span)
            .find(|removed| removed.event_index == event_index)
    }

    /// Returns a broker that could have saved the records, if the controller elected the last known leader instead.
    ///
    /// That broker kept the records longest after the election. It truncated them when it followed the new leader.
    pub(super) fn passed_over(&self) -> Option<i32> {
        let is_last_resort = self
            .elections
            .iter()
            .any(|election| election.is_last_known_leader);
        let truncations = self.replicas.removals(self.span).filter(|removed| {
            removed.event_index > self.dropped_at
                && matches!(removed.reason, Removal::Truncation(_))
                && self.held_until(removed.broker) == Some(removed.event_index)
        });
        let last = truncations.last()?;
        is_last_resort.then_some(last.broker)
    }

    /// Returns the removals of the records before a broker led without them, oldest first.
    pub(super) fn removals(&self) -> impl Iterator<Item = &Removed> {
        self.replicas
            .removals(self.span)
            .filter(|removed| removed.event_index < self.dropped_at)
    }

    /// Returns those of [`Self::removals`] in which a fault destroyed a copy.
    pub(super) fn faults(&self) -> impl Iterator<Item = &Removed> {
        self.removals().filter(|removed| removed.is_by_fault())
    }

    /// Returns the number of brokers on which a fault destroyed the records.
    fn destroyed_copies(&self) -> u32 {
        self.faults()
            .map(|fault| fault.broker)
            .collect::<BTreeSet<_>>()
            .len() as u32
    }

    /// Whether faults destroyed the records on every replica.
    pub(super) fn is_destroyed_everywhere(&self) -> bool {
        let factors = self.faults().map(|fault| fault.replication_factor);
        factors
            .max()
            .is_some_and(|factor| self.destroyed_copies() >= factor)
    }

    /// Returns the lowest effective `min.insync.replicas` between the write and the loss.
    fn guaranteed_copies(&self) -> Option<u32> {
        let changes = self.replicas.min_isr_spans.iter().filter(|change| {
            change.event_index < self.dropped_at && change.span.intersect(self.span).is_some()
        });
        let at_faults = self.faults().map(|fault| fault.copies);
        at_faults.chain(changes.map(|change| change.copies)).min()
    }

    /// Returns the first election that was unclean by the user's choice, while a copy still existed.
    pub(super) fn unclean_election(&self) -> Option<&Tenure> {
        self.elections
            .iter()
            .find(|election| election.allowed_by.is_some() && self.survived(election.event_index))
    }

    /// Returns the broker that was elected without the records.
    pub(super) fn leader(&self) -> Option<i32> {
        self.elections.last().map(|election| election.broker)
    }

    /// Returns the time of the election that dropped the records, or else of their last removal.
    pub(super) fn at(&self) -> Option<SimTime> {
        // An unclean election is the decisive one. A broker that leads again after a restart may have no election.
        let last = self.elections.iter().rfind(|tenure| !tenure.begins_to_lead);
        let election = self.unclean_election().or(last).or(self.elections.last());
        match election {
            Some(election) => Some(election.at),
            None => self.removals().last().map(|removed| removed.at),
        }
    }
}
