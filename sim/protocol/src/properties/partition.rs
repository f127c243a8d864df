//! The properties that compare the replicas of a partition at one moment.
//!
//! `check cluster` evaluates them after each handler, and the simulator at each sampling time.
//!
//! A replica is *serving* if its broker accepts connections. A *candidate* is a replica that the controller can
//! elect without an unclean election. A *slot* is the index of a replica within its partition.

use smallvec::SmallVec;

use crate::{History, LogOffsets, Offset, ReplicaSet, ReplicaSlot, StintId};

/// Identifies a record: the stint in which a leader wrote it (see [`crate::log`]), and its offset.
pub type RecordId = (StintId, Offset);

/// The part of a replica that the properties read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaView {
    /// The last stint of its log.
    pub(crate) stint: StintId,
    pub(crate) log: LogOffsets,
    /// The replica's broker accepts connections.
    pub(crate) is_serving: bool,
    /// The epoch in which it acts as the leader; `None` if it does not.
    pub(crate) leads_in: Option<i32>,
}

/// One partition on all brokers and in the controller.
#[derive(Debug)]
pub struct PartitionView<'a> {
    /// Resolves the stints of the replicas' logs.
    pub history: &'a History,
    /// All replicas, indexed by slot.
    pub replicas: SmallVec<[ReplicaView; 4]>,
    /// The controller's leader epoch.
    pub leader_epoch: i32,
    /// The controller's ISR and eligible leader replicas.
    pub candidates: ReplicaSet,
}

impl PartitionView<'_> {
    /// Whether a replica's log has the record.
    pub fn has(&self, slot: ReplicaSlot, (stint, offset): RecordId) -> bool {
        let replica = &self.replicas[slot];
        self.history
            .contains(replica.stint, replica.log.log_end_offset, stint, offset)
    }

    /// Returns the last stint and the high watermark of each serving leader. Consumers can read the records below
    /// that offset now. There can be several leaders, because a replaced one may not know that yet.
    pub fn readable(&self) -> impl Iterator<Item = (StintId, Offset)> {
        self.replicas
            .iter()
            .filter(|replica| replica.is_serving && replica.leads_in.is_some())
            .map(|replica| (replica.stint, replica.log.high_watermark))
    }

    /// Whether no replica has a record, or the leader of the latest epoch serves without it.
    ///
    /// That violates `committed-is-kept` if it was acknowledged, and `read-consistent` if it was readable.
    pub fn is_lost(&self, record: RecordId) -> bool {
        let leads = |replica: &ReplicaView| {
            replica.is_serving && replica.leads_in == Some(self.leader_epoch)
        };
        match self.replicas.iter().position(leads) {
            Some(leader) => !self.has(leader, record),
            None => !(0..self.replicas.len()).any(|slot| self.has(slot, record)),
        }
    }

    /// Returns a serving replica that can be elected although it lacks the record. That violates `candidates-complete`.
    pub fn incomplete_candidate(&self, record: RecordId) -> Option<ReplicaSlot> {
        self.candidates
            .iter()
            .find(|&slot| self.replicas[slot].is_serving && !self.has(slot, record))
    }

    /// Whether two replicas have different records below both high watermarks. That violates `no-divergence`.
    pub fn logs_diverge(&self) -> bool {
        self.any_pair(|one, other| {
            let end = one.log.high_watermark.min(other.log.high_watermark);
            self.history
                .difference(one.stint, other.stint, end)
                .is_some()
        })
    }

    /// Whether two replicas lead in the same epoch. That violates `one-leader-per-epoch`.
    pub fn leaders_share_epoch(&self) -> bool {
        self.any_pair(|one, other| one.leads_in.is_some() && one.leads_in == other.leads_in)
    }

    /// Whether `test` holds for any two different replicas. Each pair is tested in only one order.
    fn any_pair(&self, test: impl Fn(&ReplicaView, &ReplicaView) -> bool) -> bool {
        self.replicas
            .iter()
            .enumerate()
            .any(|(slot, one)| self.replicas[..slot].iter().any(|other| test(one, other)))
    }
}
