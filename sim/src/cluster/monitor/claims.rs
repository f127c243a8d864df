//! The claims of the model checks, judged on a simulated cluster.

use super::{Monitor, View};
use crate::cluster::spec::REPLICAS_MAX;
use crate::engine::SimTime;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::{History, Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TermId};

type IsViolated = fn(&Replicas<'_>) -> bool;

const CLAIMS: [(&str, IsViolated); 11] = [
    ("weak-isr", |all| all.leaders().any(|(own, leader)| all.any_lacks(leader.isr(), own.committed()))),
    ("strong-isr", |all| all.isr_is_incomplete()),
    ("valid-high-watermark", |all| all.isr_is_incomplete()),
    ("no-divergence", |all| all.diverge()),
    ("log-match", |all| all.diverge()),
    ("committed-is-forever", |all| all.any_incomplete(all.true_leader)),
    ("read-consistent", |all| all.any_incomplete(all.true_leader)),
    ("leader-complete", |all| all.any_incomplete(all.elected)),
    ("candidates-complete", |all| all.any_incomplete(all.candidates)),
    ("not-lost-globally", |all| {
        all.committed.iter().any(|&record| all.each.iter().all(|own| all.lacks(own, record)))
    }),
    ("quorum-superset", |all| {
        let mut leaders = all.true_leader.iter().filter_map(|slot| all.each[slot].leader);
        leaders.any(|leader| !all.isr.is_subset_of(leader.maximal_isr()))
    }),
];

/// A log up to an end offset. It stands for the last record below that offset.
type Prefix = (TermId, Offset);

/// The claims that a partition violated at each sampling time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    /// The last committed record of each term.
    committed: Vec<Prefix>,
    changes: Vec<(SimTime, Vec<&'static str>)>,
}

impl Claims {
    /// The names of the claims, and `nothing`.
    pub const NAMES: [&str; CLAIMS.len() + 1] = {
        let mut names = ["nothing"; CLAIMS.len() + 1];
        let mut index = 0;
        while index < CLAIMS.len() {
            names[index] = CLAIMS[index].0;
            index += 1;
        }
        names
    };

    pub fn violated_at(&self, at: SimTime) -> &[&'static str] {
        self.changes.iter().rfind(|change| change.0 <= at).map_or(&[], |change| &change.1)
    }

    fn commit(&mut self, history: &History, (log, end): Prefix) {
        let term = history.at(log, end);
        match self.committed.iter_mut().find(|known| known.0 == term) {
            Some(known) => known.1 = known.1.max(end),
            None => self.committed.push((term, end)),
        }
    }
}

struct ReplicaState<'a> {
    log: Prefix,
    high_watermark: Offset,
    serves: bool,
    /// `None` unless it believes that it leads.
    leader: Option<&'a PartitionLeader<REPLICAS_MAX>>,
}

impl ReplicaState<'_> {
    fn committed(&self) -> Prefix {
        (self.log.0, self.high_watermark)
    }
}

struct Replicas<'a> {
    history: &'a History,
    each: Vec<ReplicaState<'a>>,
    committed: &'a [Prefix],
    isr: ReplicaSet,
    /// The ISR and the eligible leader replicas.
    candidates: ReplicaSet,
    elected: ReplicaSet,
    /// The elected leader, once it knows the latest epoch.
    true_leader: ReplicaSet,
}

impl Replicas<'_> {
    fn leaders(&self) -> impl Iterator<Item = (&ReplicaState<'_>, &PartitionLeader<REPLICAS_MAX>)> {
        self.each.iter().filter_map(|own| Some((own, own.leader?)))
    }

    fn lacks(&self, own: &ReplicaState<'_>, (log, end): Prefix) -> bool {
        let written_as = || self.history.written_as(self.history.at(log, end));
        end > 0 && !self.history.contains(own.log.0, own.log.1, written_as(), end - 1)
    }

    fn any_lacks(&self, members: ReplicaSet, record: Prefix) -> bool {
        members.iter().any(|slot| self.lacks(&self.each[slot], record))
    }

    fn any_incomplete(&self, members: ReplicaSet) -> bool {
        let running = members.iter().filter(|&slot| self.each[slot].serves).collect();
        self.committed.iter().any(|&record| self.any_lacks(running, record))
    }

    fn isr_is_incomplete(&self) -> bool {
        self.leaders().any(|(own, _)| self.any_lacks(self.isr, own.committed()))
    }

    fn diverge(&self) -> bool {
        let mut pairs = self.each.iter().flat_map(|one| self.each.iter().map(move |other| (one, other)));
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

impl Monitor {
    pub(super) fn judge_claims(&mut self, view: &View<'_>, partition: PartitionIndex, at: SimTime) {
        self.stats.claims.resize(self.partitions.len(), Claims::default());
        let (claims, record) = (&mut self.stats.claims[partition], &self.partitions[partition]);
        let each = view.config.partitions[partition].hosts.iter().map(|host| {
            let broker = &view.brokers[host.broker.index()];
            let replica = broker.replica(host.replica);
            ReplicaState {
                log: (replica.term(), replica.log().log_end_offset),
                high_watermark: replica.log().high_watermark,
                serves: broker.is_serving(),
                leader: Some(replica.state()).filter(|state| state.is_leading()),
            }
        });
        let each: Vec<_> = each.collect();
        for own in each.iter().filter(|own| own.leader.is_some() && own.high_watermark > 0) {
            claims.commit(view.history, own.committed());
        }
        let knows = |&slot: &ReplicaSlot| view.replica(partition, slot).leader_epoch() == record.leader_epoch;
        let all = Replicas {
            history: view.history,
            each,
            committed: &claims.committed,
            isr: record.isr,
            candidates: record.isr.union(record.elr),
            elected: record.leader.into_iter().collect(),
            true_leader: record.leader.into_iter().filter(knows).collect(),
        };
        let violated: Vec<_> = CLAIMS.iter().filter(|claim| claim.1(&all)).map(|claim| claim.0).collect();
        if violated != claims.violated_at(at) {
            claims.changes.push((at, violated));
        }
    }
}
