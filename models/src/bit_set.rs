//! Small sets of numbers as bits, and their permutations for symmetry reduction.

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

/// Replaces each member `old` by `order[old]`.
pub(crate) fn permute(set: u32, order: &[u8]) -> u32 {
    indexes(set).fold(0, |permuted, old| permuted | 1 << order[old])
}

/// Returns all permutations of `0..count`. The last is the identity.
pub(crate) fn permutations(count: usize) -> Vec<Vec<u8>> {
    let Some(last) = count.checked_sub(1) else {
        return vec![Vec::new()];
    };
    let insert = |order: Vec<u8>| {
        (0..count).map(move |at| [&order[..at], &[last as u8], &order[at..]].concat())
    };
    permutations(last).into_iter().flat_map(insert).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn four_numbers_have_24_permutations() {
        let mut all = permutations(4);
        all.sort();
        all.dedup();
        assert_eq!(all.len(), 24);
    }

    #[test]
    fn permute_moves_each_member() {
        assert_eq!(permute(0b011, &[2, 0, 1]), 0b101);
    }
}
