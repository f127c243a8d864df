//! An unpacked, read-only view of a state, with the conditions that steps and properties test.
//!
//! The *quorum* is ZooKeeper, which stores the current epoch, leader and ISR. A replica learns them from a
//! LeaderAndIsr *request*, which can be late. So several replicas can *presume* that they lead, but at most one is
//! the *true leader*. Epochs, leaders and records keep their packed form: the value plus 1, or 0 for none.

use isrlab_protocol::FollowerTruncation;
use isrlab_protocol::log::EndOfEpoch;
use isrlab_protocol::log::NO_EPOCH;
use isrlab_protocol::truncation::EpochLog;

use super::constants::Constants;
use super::layout::Layout;
use super::profile::Fencing;

/// The bits that the largest record id plus 1 needs. See [`Constants::MAX_RECORDS`].
const RECORD_BITS_MAX: u32 = 4;

/// A replica's log, and the epoch, leader and ISR that it believes in.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReplicaView {
    /// The packed records. Read them with [`Layout::record_at`].
    pub log: u32,
    pub end_offset: u32,
    pub high_watermark: u32,
    /// Leader epoch plus 1; 0 is none.
    pub epoch: u32,
    /// The leader's index plus 1; 0 is none.
    pub leader: u32,
    /// Bit set of replica indexes.
    pub isr: u32,
}

/// The controller's LeaderAndIsr request for one epoch.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RequestView {
    /// The leader's index plus 1; 0 is none.
    pub leader: u8,
    /// Bit set of replica indexes.
    pub isr: u8,
}

/// One state, with a plain number for each field.
pub(super) struct View<'a> {
    pub layout: &'a Layout,
    /// The number of replicas.
    pub replica_count: usize,
    replicas: [ReplicaView; Constants::MAX_REPLICAS],
    requests: [RequestView; Constants::MAX_EPOCHS],
    /// The epoch in which each record was written, indexed by its id plus 1.
    record_epochs: [u8; Constants::MAX_RECORDS + 1],
    /// Epoch plus 1; 0 is none. Also the number of requests, and the next epoch.
    pub quorum_epoch: u32,
    /// The leader's index plus 1; 0 is none.
    pub quorum_leader: u32,
    /// Bit set of replica indexes.
    pub quorum_isr: u32,
    /// The id of the next record, which is also the number of records written so far.
    pub next_record: u32,
    /// Bit set of the ids of all records that a true leader ever committed. 0 without history.
    pub committed: u32,
}

impl<'a> View<'a> {
    /// Unpacks the state `word`.
    #[inline]
    pub(crate) fn new(layout: &'a Layout, constants: Constants, word: u128) -> Self {
        let quorum_epoch = layout.quorum_epoch.get(word);
        // The view is filled in place, because copying it would cost more than unpacking the word.
        let mut view = Self {
            layout,
            replica_count: constants.replicas as usize,
            replicas: Default::default(),
            requests: Default::default(),
            record_epochs: Default::default(),
            quorum_epoch,
            quorum_leader: 0,
            quorum_isr: layout.quorum_isr.get(word),
            next_record: layout.next_record.get(word),
            committed: layout.committed.get(word),
        };

        for epoch in 0..quorum_epoch as usize {
            let fields = &layout.requests[epoch];
            view.requests[epoch] = RequestView {
                leader: fields.leader.get(word) as u8,
                isr: fields.isr.get(word) as u8,
            };
        }
        for id in 0..view.next_record as usize {
            view.record_epochs[id + 1] = layout.record_epochs[id].get(word) as u8;
        }

        // A leader is not stored, but follows from the request of its epoch.
        view.quorum_leader = view.leader_of(quorum_epoch);
        for replica in 0..view.replica_count {
            let fields = &layout.replicas[replica];
            let log = fields.log.get(word);
            let epoch = fields.epoch.get(word);
            view.replicas[replica] = ReplicaView {
                log,
                end_offset: layout.end_offset(log),
                high_watermark: fields.high_watermark.get(word),
                epoch,
                leader: view.leader_of(epoch),
                isr: fields.isr.get(word),
            };
        }
        view
    }

    /// Returns the leader of an epoch. Both are encoded as the value plus 1; 0 is none.
    #[inline]
    fn leader_of(&self, epoch: u32) -> u32 {
        match epoch.checked_sub(1) {
            None => 0,
            Some(epoch) => u32::from(self.requests[epoch as usize].leader),
        }
    }

    #[inline]
    pub(crate) fn replicas(&self) -> &[ReplicaView] {
        &self.replicas[..self.replica_count]
    }

    #[inline]
    pub(crate) fn replica(&self, index: usize) -> &ReplicaView {
        &self.replicas[index]
    }

    /// Returns the id plus 1 of the record at `offset` in a replica's log, or 0 beyond its end.
    #[inline]
    pub(crate) fn record_at(&self, replica: usize, offset: u32) -> u32 {
        self.layout.record_at(self.replicas[replica].log, offset)
    }

    /// Returns the ids of a replica's records below `end`, as a bit set. `end` is at most its log end offset.
    #[inline]
    pub(crate) fn records_below(&self, replica: usize, end: u32) -> u32 {
        (0..end).fold(0, |records, offset| {
            records | 1 << (self.record_at(replica, offset) - 1)
        })
    }

    /// Returns all requests so far, indexed by epoch.
    #[inline]
    pub(crate) fn requests(&self) -> &[RequestView] {
        &self.requests[..self.quorum_epoch as usize]
    }

    /// Whether the latest request that a replica has received made it leader.
    #[inline]
    pub(crate) fn presumes_leadership(&self, replica: usize) -> bool {
        self.replicas[replica].leader as usize == replica + 1
    }

    /// Whether the latest request that `replica` has received names this leader.
    #[inline]
    pub(crate) fn follows(&self, replica: usize, leader: usize) -> bool {
        self.replicas[replica].leader as usize == leader + 1
    }

    /// Whether the quorum names this replica as leader. The replica may not know that yet.
    #[inline]
    pub(crate) fn is_quorum_leader(&self, replica: usize) -> bool {
        self.quorum_leader as usize == replica + 1
    }

    /// Returns the epoch that the controller's next decision starts. This is a plain number, not a packed one.
    #[inline]
    pub(crate) fn next_epoch(&self) -> u32 {
        self.quorum_epoch
    }

    /// Whether the quorum names this replica as leader, and the replica is in the quorum's epoch.
    #[inline]
    pub(crate) fn is_true_leader(&self, replica: usize) -> bool {
        self.is_quorum_leader(replica) && self.replicas[replica].epoch == self.quorum_epoch
    }

    /// Returns `None` if the quorum has no leader, or that leader has not received its request yet.
    #[inline]
    pub(crate) fn true_leader(&self) -> Option<usize> {
        let leader = (self.quorum_leader as usize).checked_sub(1)?;
        self.is_true_leader(leader).then_some(leader)
    }

    /// Returns the epoch in which a record was written. `record` is an id plus 1, as stored in a log.
    #[inline]
    pub(crate) fn record_epoch(&self, record: u32) -> u32 {
        u32::from(self.record_epochs[record as usize])
    }

    /// Returns a replica's log as input for a truncation rule. KIP-101 compares epochs. The specification of the later
    /// rules compares records, so for them each record counts as an epoch of its own.
    #[inline]
    pub(crate) fn log(&self, replica: usize, rule: FollowerTruncation) -> LogView<'_> {
        let compares_records = rule != FollowerTruncation::EpochEnd;
        LogView {
            view: self,
            replica: &self.replicas[replica],
            compares_records,
        }
    }

    /// Whether a leader may count a follower as having all records below `offset`.
    ///
    /// Without fencing, the follower's records need not be the same as the leader's.
    #[inline]
    pub(crate) fn is_caught_up(
        &self,
        fencing: Fencing,
        leader: usize,
        follower: usize,
        offset: u32,
    ) -> bool {
        let leader_view = &self.replicas[leader];
        let follower_view = &self.replicas[follower];
        if !self.follows(follower, leader) || follower_view.end_offset < offset {
            return false;
        }

        match fencing {
            Fencing::None => true,
            Fencing::LastEpoch => {
                let last_epoch = |replica| self.record_epoch(self.record_at(replica, offset - 1));
                offset == 0
                    || (leader_view.end_offset >= offset
                        && last_epoch(leader) == last_epoch(follower))
            }
            Fencing::LeaderEpoch => follower_view.epoch == leader_view.epoch,
        }
    }

    /// Whether a leader's high watermark is at its log's end, or at a record of its own epoch.
    #[inline]
    pub(crate) fn high_watermark_reached_own_epoch(&self, leader: usize) -> bool {
        let leader_view = &self.replicas[leader];
        if leader_view.high_watermark == leader_view.end_offset {
            return true;
        }
        let first_uncommitted = self.record_at(leader, leader_view.high_watermark);
        // A replica's epoch is stored plus 1, but a record's is not.
        self.record_epoch(first_uncommitted) + 1 == leader_view.epoch
    }
}

/// A replica's log in the form that the protocol's truncation rules read.
pub(super) struct LogView<'a> {
    view: &'a View<'a>,
    replica: &'a ReplicaView,
    /// Whether each record counts as its own epoch, encoded as `epoch << RECORD_BITS_MAX | (id + 1)`.
    compares_records: bool,
}

impl EpochLog for LogView<'_> {
    #[inline]
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        let epoch_at = |offset: u32| {
            let record = self.view.layout.record_at(self.replica.log, offset);
            let epoch = self.view.record_epoch(record);
            if self.compares_records {
                ((epoch << RECORD_BITS_MAX) | record) as i32
            } else {
                epoch as i32
            }
        };

        let end = (0..self.replica.end_offset).find(|&offset| epoch_at(offset) > epoch);
        let end = end.unwrap_or(self.replica.end_offset);

        // A replica can lead an earlier epoch after it has copied records of a later one.
        let latest = if self.compares_records {
            (0..end).map(epoch_at).max()
        } else {
            end.checked_sub(1).map(epoch_at)
        };
        EndOfEpoch {
            epoch: latest.unwrap_or(NO_EPOCH),
            end: end.into(),
        }
    }
}
