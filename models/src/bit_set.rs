//! Small sets of numbers as bits.

/// Returns the members of a bit set in ascending order.
#[inline]
pub(crate) fn indexes(mut set: u32) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let member = (set != 0).then_some(set.trailing_zeros() as usize);
        set &= set.wrapping_sub(1);
        member
    })
}

/// [`indexes`] for states that store bytes.
#[inline]
pub(crate) fn members(set: u8) -> impl Iterator<Item = u8> {
    indexes(set.into()).map(|member| member as u8)
}

/// Returns the set of all numbers below `end`, which is at most 7.
pub(crate) fn below(end: u8) -> u8 {
    (1 << end) - 1
}
