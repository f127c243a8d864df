//! Grouping that keeps the input order, so that output is deterministic.

/// Groups values by key, in order of first appearance. The search is linear, so keys need not be hashable.
pub(crate) fn grouped<K: PartialEq, V>(
    pairs: impl IntoIterator<Item = (K, V)>,
) -> Vec<(K, Vec<V>)> {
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
