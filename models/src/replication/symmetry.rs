//! Symmetry reduction: states that differ only by the names of the replicas are equivalent.

use isrlab_checker::Word;

use super::layout::Field;
use super::model::{Replication, State};
use crate::bit_set::permute;

impl<W: Word> Replication<W> {
    /// Returns the state under every permutation of the replicas.
    pub(super) fn renamings(&self, state: State<W>) -> impl Iterator<Item = State<W>> {
        self.permutations
            .iter()
            .map(move |order| State(self.rename(state.0, order)))
    }

    /// Permutes the replicas: replica `i` becomes replica `order[i]`.
    fn rename(&self, word: W, order: &[u8]) -> W {
        let layout = &self.layout;
        let mut next = word;
        let rename_set = |next: &mut W, from: Field, to: Field| {
            *next = to.set(*next, permute(from.get(word), order));
        };
        for (old, &new) in order.iter().enumerate() {
            let (from, to) = (&layout.replicas[old], &layout.replicas[usize::from(new)]);
            for (from, to) in [
                (from.log, to.log),
                (from.high_watermark, to.high_watermark),
                (from.epoch, to.epoch),
                (from.checkpoint, to.checkpoint),
                (from.crashed_in, to.crashed_in),
            ] {
                next = to.set(next, from.get(word));
            }
            rename_set(&mut next, from.isr, to.isr);
        }
        rename_set(&mut next, layout.quorum_isr, layout.quorum_isr);
        let requests = layout.quorum_epoch.get(word) as usize;
        for request in &layout.requests[..requests] {
            rename_set(&mut next, request.isr, request.isr);
            if let Some(leader) = (request.leader.get(word) as usize).checked_sub(1) {
                next = request.leader.set(next, u32::from(order[leader]) + 1);
            }
        }
        next
    }
}
