//! Measures how many records a fault of some brokers can harm. Brokers with the same roles can differ in that.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::ClusterSpec;
use itertools::{Itertools, chain};

/// A way in which a partition depends on some brokers. The kind of a fault decides which one counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Exposure {
    /// One of them is its leader.
    Leader,
    /// Without them, it has fewer than `min.insync.replicas` replicas.
    MinIsr,
    /// One of those two.
    Either,
    /// It counts once for each replica that they have.
    Replica,
}

/// The topics whose records add up.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Topic(usize),
    /// Those with a producer that has this value of `acks`, which decides whether records fail or get lost.
    Acks(u8),
    All,
}

/// One way to count the records at stake.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Measure(Exposure, Scope);

/// The load of the written topics of a cluster.
pub(super) struct Stakes<'a> {
    spec: &'a ClusterSpec,
    /// The scopes of each topic, and the rate of each of its partitions. Integers keep the sums of equal brokers equal.
    topics: BTreeMap<usize, (Vec<Scope>, u128)>,
    /// The topic and the number of each partition that has a replica on a broker, by its id.
    partitions: BTreeMap<i32, Vec<(usize, usize)>>,
}

impl<'a> Stakes<'a> {
    pub(super) fn of(spec: &'a ClusterSpec, written: &BTreeSet<usize>) -> Self {
        let mut topics = BTreeMap::new();
        let mut partitions: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &topic in written {
            let own = &spec.topics[topic].partitions;
            for (number, partition) in own.iter().enumerate() {
                for &id in &partition.replicas {
                    partitions.entry(id).or_default().push((topic, number));
                }
            }

            let producers = spec.application_producers().iter();
            let producers = producers.filter(|producer| producer.topic == topic);
            let rates = producers.clone().map(|producer| producer.arrivals.rate());
            let rate = (1e6 * rates.sum::<f64>() / own.len() as f64) as u64;
            let acks = producers.map(|producer| Scope::Acks(producer.settings.acks as u8));
            let scopes = chain!([Scope::Topic(topic), Scope::All], acks.sorted().dedup());
            // A mirror's target has no rate of its own.
            topics.insert(topic, (scopes.collect(), u128::from(rate.max(1))));
        }
        Stakes {
            spec,
            topics,
            partitions,
        }
    }

    /// Returns the rate of the records that depend on the brokers `ids`, by each measure that has any.
    pub(super) fn at(&self, ids: &[i32]) -> BTreeMap<Measure, u128> {
        let held = ids.iter().filter_map(|id| self.partitions.get(id));
        let mut stakes = BTreeMap::new();
        for (copies, &(topic, number)) in held.flatten().sorted().dedup_with_count() {
            let partition = &self.spec.topics[topic].partitions[number];
            let leads = ids.contains(&partition.replicas[0]);
            let min_isr = partition.min_isr(&self.spec.replication) as usize;
            let blocks = partition.replicas.len() < min_isr + copies;
            let counts = [
                (Exposure::Leader, usize::from(leads)),
                (Exposure::MinIsr, usize::from(blocks)),
                (Exposure::Either, usize::from(leads || blocks)),
                (Exposure::Replica, copies),
            ];

            let (scopes, rate) = &self.topics[&topic];
            for (exposure, count) in counts.into_iter().filter(|&(_, count)| count > 0) {
                for &scope in scopes {
                    *stakes.entry(Measure(exposure, scope)).or_insert(0) += rate * count as u128;
                }
            }
        }
        stakes
    }

    /// Returns the rate of all records that the broker `id` leads.
    pub(super) fn led_by(&self, id: i32) -> u128 {
        let all = Measure(Exposure::Leader, Scope::All);
        self.at(&[id]).remove(&all).unwrap_or(0)
    }
}
