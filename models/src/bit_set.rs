//! Small sets of numbers as bits.

/// Returns the members of a bit set in ascending order.
#[inline]
pub(crate) fn indexes(set: u32) -> impl Iterator<Item = usize> {
    isrlab_sim::protocol::ReplicaSet::from_bits(set).iter()
}
