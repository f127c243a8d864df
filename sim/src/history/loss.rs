//! How a partition dropped records, and whether its settings allow that.
//!
//! [`allowance`] decides the verdict. It knows no bug of Kafka: [`super::diagnosis`] looks for those.

use std::collections::{BTreeMap, BTreeSet};

use super::replicas::{Removed, Replicas, Step, Tenure};
use crate::engine::SimTime;
use crate::event::{Allowance, Removal, Span};
use crate::protocol::Acks;

/// Returns the setting that allows a loss, or `None` if the loss violates a guarantee.
///
/// These are the three rules under "Records" in `docs/reference/verdicts.md`.
pub(super) fn allowance(loss: &Loss) -> Option<Allowance> {
    let by_election = loss.unclean_election().and_then(|it| it.allowed_by);
    let by_acks = match loss.acks {
        Acks::None => Some(Allowance::AcksZero),
        Acks::Leader => Some(Allowance::AcksOne),
        Acks::All => None,
    };
    let by_faults = (loss.guaranteed_copies())
        .filter(|&copies| loss.destroyed_copies() >= copies)
        .map(Allowance::DestroyedCopies);
    by_election.or(by_acks).or(by_faults)
}

/// The history of lost records.
pub(super) struct Loss<'a> {
    pub replicas: &'a Replicas,
    pub span: Span,
    pub acks: Acks,
    /// The elections after the last leader that had the records, until a broker led without them.
    pub elections: &'a [Tenure],
    /// The step at which that broker began to lead; `Step::MAX` if none did.
    pub until: Step,
    /// By broker: the last step at which it had the records.
    held: BTreeMap<i32, Step>,
}

impl<'a> Loss<'a> {
    /// All records of `span` must have the same history; see [`Replicas::uniform_parts`].
    pub(super) fn new(replicas: &'a Replicas, span: Span, acks: Acks) -> Self {
        let mut held = BTreeMap::new();
        held.extend(replicas.removals(span).map(|it| (it.broker, it.step)));
        held.extend(replicas.holders(span).map(|broker| (broker, Step::MAX)));
        let mut loss = Loss {
            replicas,
            span,
            acks,
            elections: &[],
            until: Step::MAX,
            held,
        };
        let had_records = |it: &Tenure| {
            loss.held_until(it.broker) > Some(it.step) && !loss.removed_in_former_role(it)
        };
        // Once a broker has led without the records, an election alone does not bring them back.
        let restores = |it: &Tenure| it.has_role && had_records(it);
        let end = (replicas.tenures.iter().enumerate().rev())
            .take_while(|(_, it)| it.newest_term >= Some(span.term) && !restores(it))
            .filter(|(_, it)| it.leads)
            .last()
            .map_or(replicas.tenures.len(), |(index, _)| index);
        if let Some(last) = replicas.tenures[..end].iter().rposition(had_records) {
            loss.elections = &replicas.tenures[last + 1..];
        }
        if let Some(first) = loss.elections.iter().position(|it| it.leads) {
            loss.until = loss.elections[first].step;
            loss.elections = &loss.elections[..=first];
        }
        loss
    }

    /// Whether an elected broker had not learned of its `election` yet, and removed the records. Either a
    /// former leader lacked them, or an unclean election chose a replica whose deletion was still on its way.
    fn removed_in_former_role(&self, election: &Tenure) -> bool {
        let tenures = &self.replicas.tenures;
        let next = tenures.iter().find(|it| it.step > election.step);
        let steps = election.step..next.map_or(Step::MAX, |it| it.step);
        let mut former = tenures.iter().filter(|it| it.step < election.step);
        !election.leads
            && self.final_removal(election.broker).is_some_and(|it| {
                let lacked_them = |leader: &Tenure| self.held_until(leader.broker) < Some(it.step);
                steps.contains(&it.step)
                    && match it.reason {
                        Removal::Truncation(None) => former.any(lacked_them),
                        Removal::Reassignment => election.allowed_by.is_some(),
                        _ => false,
                    }
            })
    }

    /// Returns the last step at which a broker had the records; `None` if it never had them.
    pub(super) fn held_until(&self, broker: i32) -> Option<Step> {
        self.held.get(&broker).copied()
    }

    /// Whether any broker had the records after `step`.
    pub(super) fn survived(&self, step: Step) -> bool {
        self.held.values().any(|&until| until > step)
    }

    /// Returns the removal after which a broker never had the records again.
    pub(super) fn final_removal(&self, broker: i32) -> Option<&Removed> {
        let step = self.held_until(broker)?;
        self.replicas.removals(self.span).find(|it| it.step == step)
    }

    /// Returns the removals of the records before a broker led without them, oldest first.
    pub(super) fn removals(&self) -> impl Iterator<Item = &Removed> {
        (self.replicas.removals(self.span)).filter(|it| it.step < self.until)
    }

    /// Returns those of [`Self::removals`] in which a fault destroyed a copy.
    pub(super) fn faults(&self) -> impl Iterator<Item = &Removed> {
        self.removals().filter(|it| it.is_by_fault())
    }

    fn destroyed_copies(&self) -> u32 {
        BTreeSet::from_iter(self.faults().map(|it| it.broker)).len() as u32
    }

    /// Returns the lowest effective `min.insync.replicas` between the write and the loss.
    fn guaranteed_copies(&self) -> Option<u32> {
        let changes = (self.replicas.min_isr_spans.iter())
            .filter(|it| it.step < self.until && it.span.intersect(self.span).is_some());
        let at_faults = self.faults().map(|it| it.copies);
        at_faults.chain(changes.map(|it| it.copies)).min()
    }

    /// Returns the first election that was unclean by the user's choice, while a copy still existed.
    pub(super) fn unclean_election(&self) -> Option<&Tenure> {
        (self.elections.iter()).find(|it| it.allowed_by.is_some() && self.survived(it.step))
    }

    /// Returns the broker that was elected without the records.
    pub(super) fn leader(&self) -> Option<i32> {
        self.elections.last().map(|it| it.broker)
    }

    /// Returns the time of the election that dropped the records, or else of their last removal.
    pub(super) fn at(&self) -> Option<SimTime> {
        let last = self.elections.iter().rfind(|it| !it.leads);
        let election = self.unclean_election().or(last).or(self.elections.last());
        (election.map(|it| it.at)).or(self.removals().last().map(|it| it.at))
    }
}
