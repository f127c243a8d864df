//! Grouping that keeps the input order, so that output is deterministic.

/// Groups values by key, in order of first appearance. The search is linear, so keys need not be hashable.
pub fn grouped<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    grouped_by(pairs, K::eq)
}

/// Groups values like [`grouped`], but a value joins the first group whose key `matches` its own.
pub(crate) fn grouped_by<K, V>(
    pairs: impl IntoIterator<Item = (K, V)>,
    matches: impl Fn(&K, &K) -> bool,
) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(other, _)| matches(other, &key)) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

/// Returns up to `max` evenly spaced items, including the first and the last, and the number of omitted items.
///
/// For example, with `max` = 4, it keeps the indexes 0, 3, 6 and 9 of 10 items. `max` must be at least 2.
pub(crate) fn spread<T>(items: Vec<T>, max: usize) -> (Vec<T>, usize) {
    let total = items.len();
    if total <= max {
        return (items, 0);
    }

    let mut kept = Vec::new();
    for (index, candidate) in items.into_iter().enumerate() {
        let next_wanted = (kept.len() * (total - 1)).div_ceil(max - 1);
        if index == next_wanted {
            kept.push(candidate);
        }
    }
    (kept, total - max)
}
