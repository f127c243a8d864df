//! Finds the partitions that have clients, and those among them at which the pairs of `isrlab worst` aim.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Expectation;
use isrlab_sim::spec::{self, BrokerSpec, ClusterSpec, PartitionRef, Partitioner};
use isrlab_sim::summary::Subset;
use itertools::{Itertools, chain};

/// A partition that a client reads or writes.
pub(super) struct Aim<'a> {
    /// The index of its topic.
    pub topic: usize,
    number: usize,
    pub partition: &'a spec::PartitionSpec,
    /// Equal numbers stand for clients with equal settings.
    clients: BTreeSet<usize>,
    /// The records per second that producers send to it.
    rate: f64,
}

/// Returns the index of a value in `seen`, and adds the value if it is new.
fn number<T: PartialEq>(seen: &mut Vec<T>, value: T) -> usize {
    let known = seen.iter().position(|other| *other == value);
    known.unwrap_or_else(|| {
        seen.push(value);
        seen.len() - 1
    })
}

/// What tells one client from another, apart from its name and its rate.
#[derive(PartialEq)]
enum Client<'a> {
    Producer(Box<spec::ProducerSpec>),
    Consumer(Box<spec::ConsumerSpec>),
    /// A mirror or a share group, by its name, and whether it writes.
    Reader(&'a str, bool),
}

/// Returns the indexes of the topics that a producer or a mirror writes to.
pub(super) fn written_topics(spec: &ClusterSpec) -> BTreeSet<usize> {
    let copies = spec
        .lag
        .mirrors
        .iter()
        .flat_map(|mirror| &mirror.partitions);
    let of_producers = spec.application_producers().iter();
    chain!(
        of_producers.map(|producer| producer.topic),
        copies.map(|&(_, (topic, _))| topic)
    )
    .collect()
}

/// Returns the partitions that a client reads or writes.
pub(super) fn with_clients(spec: &ClusterSpec) -> Vec<Aim<'_>> {
    let mut aims: BTreeMap<PartitionRef, Aim<'_>> = BTreeMap::new();
    let mut seen = Vec::new();
    let mut add = |topic: usize, only: Option<usize>, client, rate: f64| {
        let partitions = &spec.topics[topic].partitions;
        let numbers = only.map_or(0..partitions.len(), |number| number..number + 1);
        let client = self::number(&mut seen, client);
        for number in numbers.clone() {
            let aim = aims.entry((topic, number)).or_insert_with(|| Aim {
                topic,
                number,
                partition: &partitions[number],
                clients: BTreeSet::new(),
                rate: 0.0,
            });
            aim.clients.insert(client);
            aim.rate += rate / numbers.len() as f64;
        }
    };

    for producer in spec.application_producers() {
        let only = match producer.partitioner {
            Partitioner::Partition(number) => Some(number),
            _ => None,
        };
        let mut traits = spec::ProducerSpec {
            name: String::new(),
            topic: 0,
            partitioner: Partitioner::RoundRobin,
            is_clone: false,
            ..producer.clone()
        };
        // Of two steady loads, the higher one does more harm.
        if super::template::is_steady(&producer.arrivals) {
            traits.arrivals = spec::Arrivals::recorded([]);
        }
        let rate = producer.arrivals.rate() * f64::from(producer.records_per_arrival);
        add(
            producer.topic,
            only,
            Client::Producer(Box::new(traits)),
            rate,
        );
    }
    for consumer in &spec.consumers {
        let traits = spec::ConsumerSpec {
            name: String::new(),
            topic: 0,
            partition: None,
            ..consumer.clone()
        };
        add(
            consumer.topic,
            consumer.partition,
            Client::Consumer(Box::new(traits)),
            0.0,
        );
    }
    for group in &spec.lag.share_groups {
        add(group.topic, None, Client::Reader(&group.name, false), 0.0);
    }
    for mirror in &spec.lag.mirrors {
        for &(source, target) in &mirror.partitions {
            add(
                source.0,
                Some(source.1),
                Client::Reader(&mirror.name, false),
                0.0,
            );
            add(
                target.0,
                Some(target.1),
                Client::Reader(&mirror.name, true),
                0.0,
            );
        }
    }
    aims.into_values().collect()
}

/// Returns the `aims` of the pairs: one for each way in which a partition is replicated and used.
///
/// The number of pairs is the square of the number of faults. So partitions with equal settings, machines and clients
/// share them, unless one of the `expectations` tells them apart.
pub(super) fn of_pairs<'a, 'b>(
    aims: &'b [Aim<'a>],
    spec: &ClusterSpec,
    expectations: &[&Expectation],
) -> Vec<&'b Aim<'a>> {
    let subjects: BTreeSet<_> = expectations
        .iter()
        .filter_map(|kept| kept.subject())
        .collect();
    let subsets = expectations.iter().filter_map(|kept| kept.subset());
    let named_topics = subsets.flat_map(|subset| match subset {
        Subset::Topic { index, .. } => vec![*index],
        Subset::Producers(range) => range
            .clone()
            .map(|index| spec.producers[index].topic)
            .collect(),
        Subset::Formula(_) => Vec::new(),
    });
    let named_topics: BTreeSet<_> = named_topics.collect();

    let mut machines = Vec::new();
    let brokers = spec.brokers.iter().map(|broker| {
        let machine = number(&mut machines, machine_of(broker, spec));
        (broker.id, (machine, &broker.rack))
    });
    let brokers: BTreeMap<_, _> = brokers.collect();
    let mut led = BTreeMap::new();
    for aim in aims {
        *led.entry(aim.partition.replicas[0]).or_insert(0.0) += aim.rate;
    }

    // Faults of a voter do more harm, and so do those of a busier partition or leader.
    let most_harmful_first = aims.iter().sorted_by_cached_key(|aim| {
        let replicas = &aim.partition.replicas;
        let voters = spec.quorum.voters.iter();
        let voters = voters
            .filter(|voter| matches!(voter.node, spec::Node::Broker(id) if replicas.contains(&id)));
        let rates = [aim.rate, led[&replicas[0]]].map(|rate| (rate * 1e6) as u64);
        Reverse((voters.count(), rates))
    });

    let mut topics = Vec::new();
    let different = most_harmful_first.unique_by(|aim| {
        let topic = &spec.topics[aim.topic];
        let is_named = subjects.contains(&*format!("{}-{}", topic.name, aim.number));
        let replicas = aim.partition.replicas.iter().map(|id| brokers[id]);
        (
            is_named.then_some((aim.topic, aim.number)),
            named_topics.get(&aim.topic),
            &aim.clients,
            number(&mut topics, (&topic.storage, topic.timestamps)),
            aim.partition.min_isr(&spec.replication),
            aim.partition.allows_unclean_election(&spec.replication),
            replicas.clone().map(|(_, rack)| rack).unique().count(),
            replicas.map(|(machine, _)| machine).collect_vec(),
        )
    });
    different.collect()
}

/// Returns a broker without its id and its rack. It keeps the id if a link names it.
fn machine_of(broker: &BrokerSpec, spec: &ClusterSpec) -> BrokerSpec {
    let has_own_link =
        spec.links.overrides.iter().any(|link| {
            link.broker == Some(broker.id) || link.client == spec::Node::Broker(broker.id)
        });
    BrokerSpec {
        id: if has_own_link { broker.id } else { -1 },
        rack: None,
        throttled_replicas: Vec::new(),
        ..broker.clone()
    }
}
