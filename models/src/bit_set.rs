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
