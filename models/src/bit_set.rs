//! Stores a small set of numbers in the bits of a `u32`. For example, `0b101` is the set {0, 2}.

/// Returns the members of a bit set in ascending order.
#[inline]
pub(crate) fn indexes(set: u32) -> impl Iterator<Item = usize> {
    isrlab_protocol::ReplicaSet::from_bits(set).iter()
}

/// Returns the set of the numbers in `0..count`. `count` is at most 32.
#[inline]
pub(crate) fn all_below(count: usize) -> u32 {
    isrlab_protocol::ReplicaSet::first(count).bits()
}
