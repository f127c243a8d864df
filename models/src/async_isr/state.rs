//! The state, and how it is packed.

use super::constants::AsyncIsrConstants;
use isrlab_checker::Fields;

const VERSIONS: usize = AsyncIsrConstants::MAX_VERSION + 1;

/// Who is in the ISR as of which version, and all messages ever sent. ISRs are bit sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct AsyncIsrState {
    pub controller_isr: u8,
    pub controller_version: u8,
    /// The ISR that the leader last learnt from the controller.
    pub leader_isr: u8,
    pub leader_version: u8,
    /// Everyone who is in an ISR that the leader has asked for since; empty if it has not.
    pub pending_isr: u8,
    /// Each replica's log end offset, as the leader knows it.
    pub offsets: [u8; AsyncIsrConstants::MAX_REPLICAS],
    /// By version, which ISRs the leader has asked for: bit *n* for the ISR of the followers in
    /// *n* (the leader is in every ISR, so its bit is left out).
    pub requests: [u8; VERSIONS],
    /// By version, the ISR that the controller told. Versions not reached are 0.
    pub updates: [u8; VERSIONS],
}

impl AsyncIsrState {
    /// The high watermark: the lowest offset of all who are, or may be, in the ISR.
    pub fn high_watermark(&self) -> u8 {
        let may_be_in_isr = self.leader_isr | self.pending_isr;
        let offsets = self.offsets.iter().enumerate();
        offsets.filter(|(i, _)| may_be_in_isr >> i & 1 == 1).map(|(_, &o)| o).min().unwrap_or(0)
    }

    pub(super) fn visit_fields(&mut self, constants: AsyncIsrConstants, fields: &mut Fields) {
        let AsyncIsrConstants { replicas, max_version, .. } = constants;
        let versions = max_version as usize + 1;
        fields.number(&mut self.controller_isr, replicas);
        fields.number(&mut self.controller_version, 3);
        fields.number(&mut self.leader_isr, replicas);
        fields.number(&mut self.leader_version, 3);
        fields.number(&mut self.pending_isr, replicas);
        self.offsets[..replicas as usize].iter_mut().for_each(|offset| fields.number(offset, 3));
        self.requests[..versions].iter_mut().for_each(|set| fields.number(set, 1 << (replicas - 1)));
        self.updates[..versions].iter_mut().for_each(|isr| fields.number(isr, replicas));
    }
}
