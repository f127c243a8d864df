//! Places the replicas of a topic with `replication.factor` on brokers that have racks.
//!
//! For example, rack a has the brokers 1 and 2, and rack b has 3 and 4. The *ring* takes one broker from
//! each rack in turn: 1, 3, 2, 4. With two replicas, the first four partitions get `[1, 3]`, `[3, 2]`,
//! `[2, 4]` and `[4, 1]`. That is one *round*. The next round has the same leaders, but starts its search
//! for followers further along the ring, so the fifth partition gets `[1, 4]`.

use std::collections::BTreeMap;

use isrlab_sim::spec::BrokerSpec;

/// A broker in the ring. The order of the fields makes a sorted list alternate between racks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RingBroker {
    position_in_rack: usize,
    /// The index of the rack, in the order of the racks' names.
    rack: usize,
    id: i32,
}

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

    let mut ring = Vec::new();
    for (rack, ids) in racks.values().enumerate() {
        for (position_in_rack, &id) in ids.iter().enumerate() {
            ring.push(RingBroker {
                position_in_rack,
                rack,
                id,
            });
        }
    }
    ring.sort_unstable();

    let count = ring.len();
    let others = count - 1;
    // A shift that shares a divisor with the number of other brokers would never reach some of them.
    let shift_per_round = (racks.len()..=count)
        .find(|&shift| are_coprime(shift, others))
        .unwrap_or(1);

    let replicas = |partition: usize| {
        let leader = partition % count;
        let round = partition / count;
        let shift = round * shift_per_round;
        let followers = (0..others).map(|index| {
            let distance_from_leader = 1 + (shift + index) % others;
            ring[(leader + distance_from_leader) % count]
        });
        let candidates = std::iter::once(ring[leader]).chain(followers);
        choose_replicas(candidates, racks.len(), factor)
    };
    Some(partitions.map(replicas).collect())
}

/// Returns the ids of `factor` brokers. Each is the first free candidate in a rack with the fewest replicas so far.
fn choose_replicas(
    candidates: impl Iterator<Item = RingBroker> + Clone,
    rack_count: usize,
    factor: usize,
) -> Vec<i32> {
    let mut ids = Vec::new();
    let mut replicas_per_rack = vec![0; rack_count];
    for _ in 0..factor {
        let free = candidates
            .clone()
            .filter(|broker| !ids.contains(&broker.id));
        let chosen = free
            .min_by_key(|broker| replicas_per_rack[broker.rack])
            .expect("there are enough brokers");
        replicas_per_rack[chosen.rack] += 1;
        ids.push(chosen.id);
    }
    ids
}

fn are_coprime(first: usize, second: usize) -> bool {
    !(2..=first).any(|divisor| first.is_multiple_of(divisor) && second.is_multiple_of(divisor))
}
