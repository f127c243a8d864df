//! The properties of the KIP-966 model, evaluated on a simulated partition.
//!
//! A saved counterexample uses them to check that the simulator reaches the same violation as the
//! model.
//!
//! A term ([`TermId`]) identifies the records that one leader appended, and the log before them.
//! A term and an end offset therefore identify the contents of a log.

use crate::cluster::spec::REPLICAS_MAX;
use crate::engine::SimTime;
use crate::protocol::{History, Offset, PartitionLeader, ReplicaSet, TermId};

type IsViolated = fn(&PartitionState<'_>) -> bool;

const PROPERTIES: [(&str, IsViolated); 11] = [
    ("weak-isr", |state| {
        state
            .leaders()
            .any(|(replica, leader)| state.any_lacks(leader.isr(), replica.committed()))
    }),
    ("strong-isr", |state| state.isr_is_incomplete()),
    ("valid-high-watermark", |state| state.isr_is_incomplete()),
    ("no-divergence", |state| state.logs_diverge()),
    ("log-match", |state| state.logs_diverge()),
    ("committed-is-forever", |state| {
        state.any_incomplete(state.true_leader)
    }),
    ("read-consistent", |state| {
        state.any_incomplete(state.true_leader)
    }),
    ("leader-complete", |state| {
        state.any_incomplete(state.elected)
    }),
    ("candidates-complete", |state| {
        state.any_incomplete(state.candidates)
    }),
    ("not-lost-globally", |state| {
        state.committed.iter().any(|&record| {
            state
                .replicas
                .iter()
                .all(|replica| state.lacks(replica, record))
        })
    }),
    ("quorum-superset", |state| {
        let mut leaders = state
            .true_leader
            .iter()
            .filter_map(|slot| state.replicas[slot].leader);
        leaders.any(|leader| !state.isr.is_subset_of(leader.maximal_isr()))
    }),
];

/// A log up to an end offset. It identifies the last record below that offset.
type Prefix = (TermId, Offset);

/// The properties that a partition violated at each sampling time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PropertyHistory {
    /// The last committed record of each term.
    committed: Vec<Prefix>,
    /// Each time at which the set of violated properties changed, and the new set.
    changes: Vec<(SimTime, Vec<&'static str>)>,
}

impl PropertyHistory {
    /// The names of the properties, followed by `nothing` for "none is violated".
    pub const NAMES: [&str; PROPERTIES.len() + 1] = {
        let mut names = ["nothing"; PROPERTIES.len() + 1];
        let mut index = 0;
        while index < PROPERTIES.len() {
            names[index] = PROPERTIES[index].0;
            index += 1;
        }
        names
    };

    /// Returns the names of the properties that were violated at the last sampling time up to `at`.
    pub fn violated_at(&self, at: SimTime) -> &[&'static str] {
        self.changes
            .iter()
            .rfind(|change| change.0 <= at)
            .map_or(&[], |change| &change.1)
    }

    /// Evaluates every property at a sampling time.
    pub(super) fn record(&mut self, at: SimTime, mut state: PartitionState<'_>) {
        for (replica, _) in state
            .leaders()
            .filter(|(replica, _)| replica.high_watermark > 0)
        {
            let end = replica.high_watermark;
            let term = state.history.at(replica.log.0, end);
            match self
                .committed
                .iter_mut()
                .find(|last_committed| last_committed.0 == term)
            {
                Some(last_committed) => last_committed.1 = last_committed.1.max(end),
                None => self.committed.push((term, end)),
            }
        }
        state.committed.clone_from(&self.committed);
        let violated = PROPERTIES
            .iter()
            .filter(|(_, is_violated)| is_violated(&state));
        let violated: Vec<_> = violated.map(|&(name, _)| name).collect();
        if violated != self.violated_at(at) {
            self.changes.push((at, violated));
        }
    }
}

pub(super) struct ReplicaState<'a> {
    pub log: Prefix,
    pub high_watermark: Offset,
    pub is_serving: bool,
    /// `None` unless the replica acts as the leader.
    pub leader: Option<&'a PartitionLeader<REPLICAS_MAX>>,
}

impl ReplicaState<'_> {
    fn committed(&self) -> Prefix {
        (self.log.0, self.high_watermark)
    }
}

/// One partition at a sampling time.
pub(super) struct PartitionState<'a> {
    pub history: &'a History,
    pub replicas: Vec<ReplicaState<'a>>,
    /// The last committed record of each term. [`PropertyHistory::record`] fills it in.
    pub committed: Vec<Prefix>,
    pub isr: ReplicaSet,
    /// The ISR and the eligible leader replicas.
    pub candidates: ReplicaSet,
    /// The leader that the controller has elected, if any.
    pub elected: ReplicaSet,
    /// The elected leader, once it has received the latest epoch.
    pub true_leader: ReplicaSet,
}

impl PartitionState<'_> {
    fn leaders(&self) -> impl Iterator<Item = (&ReplicaState<'_>, &PartitionLeader<REPLICAS_MAX>)> {
        self.replicas
            .iter()
            .filter_map(|replica| Some((replica, replica.leader?)))
    }

    /// Whether the replica's log lacks the last record of the prefix. False for an empty prefix.
    fn lacks(&self, replica: &ReplicaState<'_>, (log, end): Prefix) -> bool {
        let written_as = || self.history.written_as(self.history.at(log, end));
        end > 0
            && !self
                .history
                .contains(replica.log.0, replica.log.1, written_as(), end - 1)
    }

    fn any_lacks(&self, members: ReplicaSet, record: Prefix) -> bool {
        members
            .iter()
            .any(|slot| self.lacks(&self.replicas[slot], record))
    }

    /// Whether a serving replica among `members` lacks a committed record.
    fn any_incomplete(&self, members: ReplicaSet) -> bool {
        let running = members
            .iter()
            .filter(|&slot| self.replicas[slot].is_serving)
            .collect();
        self.committed
            .iter()
            .any(|&record| self.any_lacks(running, record))
    }

    /// Whether a member of the controller's ISR lacks the last record below a leader's high
    /// watermark.
    fn isr_is_incomplete(&self) -> bool {
        self.leaders()
            .any(|(replica, _)| self.any_lacks(self.isr, replica.committed()))
    }

    fn logs_diverge(&self) -> bool {
        let mut pairs = self
            .replicas
            .iter()
            .flat_map(|one| self.replicas.iter().map(move |other| (one, other)));
        pairs.any(|(one, other)| {
            let mut end = one.high_watermark.min(other.high_watermark);
            // A follower can append its leader's records after others, so each term is compared.
            while end > 0 && !self.lacks(other, (one.log.0, end)) {
                end = self.history.start(self.history.at(one.log.0, end));
            }
            end > 0
        })
    }
}
