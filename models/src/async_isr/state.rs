//! The state and its packed form.

use isrlab_checker::Fields;

use super::constants::AsyncIsrConstants;
use crate::bit_set::{indexes, members, permute};

/// The leader's bit in an ISR.
pub(super) const LEADER: u8 = 0b1;
const VERSIONS: usize = AsyncIsrConstants::MAX_VERSION + 1;

/// The ISR on both sides, and all messages ever sent. ISRs are bit sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct AsyncIsrState {
    pub controller_isr: u8,
    /// The version of `controller_isr`. It starts at 0, and each change adds 1.
    pub controller_version: u8,
    /// The ISR in the latest update that the leader has received.
    pub leader_isr: u8,
    /// The version of the leader's latest update.
    pub leader_version: u8,
    /// The union of the ISRs that the leader has requested since that update.
    pub pending_isr: u8,
    /// Each replica's log end offset, as the leader knows it.
    pub offsets: [u8; AsyncIsrConstants::MAX_REPLICAS],
    /// The ISRs that the leader has requested, indexed by version. Each entry is a set of ISRs: bit
    /// `isr >> 1` is set if `isr` was requested. The shift drops the leader, which is in every ISR.
    pub requests: [u8; VERSIONS],
    /// The ISR that the controller has sent, by version. Future versions are 0.
    pub updates: [u8; VERSIONS],
}

impl AsyncIsrState {
    /// Returns the lowest offset of the replicas that are in the ISR or may be in it.
    pub(super) fn high_watermark(&self) -> u8 {
        indexes((self.leader_isr | self.pending_isr).into())
            .map(|replica| self.offsets[replica])
            .min()
            .unwrap_or(0)
    }

    /// Returns a member of the controller's ISR that lacks a committed record.
    pub(super) fn member_below_high_watermark(&self) -> Option<u8> {
        let high_watermark = self.high_watermark();
        members(self.controller_isr)
            .find(|&replica| self.offsets[usize::from(replica)] < high_watermark)
    }

    pub(super) fn requested_isrs(&self, version: u8) -> impl Iterator<Item = u8> {
        members(self.requests[usize::from(version)]).map(|followers| followers << 1 | LEADER)
    }

    /// Gives follower `old` the index `order[old]`. The first follower has index 0.
    pub(super) fn rename_followers(&self, order: &[u8]) -> Self {
        let followers = |set: u8| permute(set.into(), order) as u8;
        let isr = |isr: u8| followers(isr >> 1) << 1 | (isr & LEADER);
        let mut next = Self {
            controller_isr: isr(self.controller_isr),
            leader_isr: isr(self.leader_isr),
            pending_isr: isr(self.pending_isr),
            updates: self.updates.map(isr),
            requests: self
                .requests
                .map(|sets| members(sets).fold(0, |all, set| all | 1 << followers(set))),
            ..*self
        };
        for (old, &new) in order.iter().enumerate() {
            next.offsets[usize::from(new) + 1] = self.offsets[old + 1];
        }
        next
    }

    pub(super) fn visit_fields(&mut self, constants: AsyncIsrConstants, fields: &mut Fields) {
        let AsyncIsrConstants {
            replicas,
            max_version,
            ..
        } = constants;
        let versions = max_version as usize + 1;
        fields.number(&mut self.controller_isr, replicas);
        fields.number(&mut self.controller_version, 3);
        fields.number(&mut self.leader_isr, replicas);
        fields.number(&mut self.leader_version, 3);
        fields.number(&mut self.pending_isr, replicas);
        self.offsets[..replicas as usize]
            .iter_mut()
            .for_each(|offset| fields.number(offset, 3));
        self.requests[..versions]
            .iter_mut()
            .for_each(|set| fields.number(set, 1 << (replicas - 1)));
        self.updates[..versions]
            .iter_mut()
            .for_each(|isr| fields.number(isr, replicas));
    }
}
