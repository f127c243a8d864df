//! Places the replicas of a topic with `replication.factor` on brokers that have racks.

use std::collections::BTreeMap;

use isrlab_sim::spec::BrokerSpec;

/// Returns the broker ids of the replicas of some partitions; `None` if the brokers have no racks.
///
/// It follows Kafka's rack-aware assignment (KIP-36). The brokers form a ring that alternates
/// between racks. Leaders go round the ring, and each round shifts the followers, so that a broker
/// shares partitions with all brokers of the other racks. A rack gets a further replica of a
/// partition only if no rack with a free broker has fewer.
///
/// Kafka begins each topic at a random place. Here `partitions` counts across all topics, so each
/// topic continues where the one before it ended. `factor` is at most the number of brokers.
pub(super) fn by_rack(
    brokers: &[BrokerSpec],
    partitions: std::ops::Range<usize>,
    factor: usize,
) -> Option<Vec<Vec<i32>>> {
    let mut racks: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for broker in brokers {
        racks
            .entry(broker.rack.as_deref()?)
            .or_default()
            .push(broker.id);
    }
    // Each entry is the position of a broker within its rack, the index of the rack, and the id.
    let mut ring = Vec::new();
    for (rack, ids) in racks.values().enumerate() {
        ring.extend(
            ids.iter()
                .enumerate()
                .map(|(position, &id)| (position, rack, id)),
        );
    }
    ring.sort_unstable();
    let (count, others) = (ring.len(), ring.len() - 1);
    // A shift that shares a divisor with the number of other brokers would never reach some of them.
    let is_coprime =
        |step: &usize| (2..=*step).all(|it| !step.is_multiple_of(it) || !others.is_multiple_of(it));
    let step = (racks.len()..=count).find(is_coprime).unwrap_or(1);
    let replicas = |partition: usize| {
        let (leader, shift) = (partition % count, partition / count * step);
        let followers =
            (0..others).map(|index| ring[(leader + 1 + (shift + index) % others) % count]);
        let candidates = std::iter::once(ring[leader]).chain(followers);
        let mut ids = Vec::new();
        let mut per_rack = vec![0; racks.len()];
        for _ in 0..factor {
            let free = candidates.clone().filter(|(.., id)| !ids.contains(id));
            let (_, rack, id) = free
                .min_by_key(|&(_, rack, _)| per_rack[rack])
                .expect("there are enough brokers");
            per_rack[rack] += 1;
            ids.push(id);
        }
        ids
    };
    Some(partitions.map(replicas).collect())
}
