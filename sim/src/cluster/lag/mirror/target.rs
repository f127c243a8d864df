//! The records that have reached the target of a mirror.

use std::collections::BTreeSet;

use crate::protocol::Offset;

/// Source offsets whose records are in the target.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// All records below this offset are in the target.
    pub contiguous_end: Offset,
    /// Further records, which arrived out of order.
    out_of_order: BTreeSet<Offset>,
}

impl Target {
    pub fn add(&mut self, offset: Offset) {
        if offset >= self.contiguous_end {
            self.out_of_order.insert(offset);
        }
        while self.out_of_order.remove(&self.contiguous_end) {
            self.contiguous_end += 1;
        }
    }

    /// Counts the out-of-order records below `end`.
    pub fn out_of_order_below(&self, end: Offset) -> usize {
        self.out_of_order.range(..end).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn out_of_order_records_are_counted_until_the_gap_is_closed() {
        let mut target = Target::default();
        target.add(2);
        target.add(1);
        assert_eq!(
            (
                target.contiguous_end,
                target.out_of_order_below(2),
                target.out_of_order_below(3)
            ),
            (0, 1, 2)
        );
        target.add(0);
        assert_eq!(
            (target.contiguous_end, target.out_of_order_below(3)),
            (3, 0)
        );
    }
}
