//! Makes the file of a small copy of a cluster, for `--reduce`.
//!
//! Topics that differ only in their names, sizes and rates, and in the racks of their clients, form a *group*. A *role*
//! is something that a fault can meet in a group: a broker as a leader or a replica, a spread of replicas over racks, or
//! a kind of client in a rack. The copy has every role, and whatever the scenario names.
//!
//! A topic keeps its first partitions, so names and replicas mean the same in both clusters.

mod named;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ProducerSpec;
use itertools::Itertools;

use self::named::{Named, WHOLE};
use super::Blueprint;
use super::work::producer_tables;
use crate::allow::check_names::CheckNames;
use crate::document::Location;
use crate::file::{Arrivals, Bytes, Consumer, Partitioner, Producer, Rate, ScenarioFile, Topic};

/// A producer may send once a second to each partition, and at least this often.
const SENDS_PER_SECOND_MIN: usize = 10;

/// The size of a cluster and of its load.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize)]
pub struct ClusterSize {
    /// The partitions of all topics.
    pub partitions: usize,
    /// The rates of all producers. A burst or a ramp counts with its highest rate.
    pub records_per_s: f64,
}

#[derive(PartialEq, Eq, Hash)]
enum Role<'a> {
    Leader(i32),
    Replica(i32),
    Racks(Vec<Option<&'a str>>),
    Client(&'a str, Option<&'a str>),
}

/// A topic as it is in the copy, if it stays.
struct Candidate<'a> {
    topic: usize,
    partitions: usize,
    clients: Vec<String>,
    roles: HashSet<Role<'a>>,
}

/// A `[[producer]]` or `[[consumer]]` table.
struct Client<'a> {
    name: &'a str,
    /// Equal for tables that differ only in their names, topics, racks, sizes and rates.
    kind: String,
    rack: Option<&'a str>,
    /// The size of a producer's records, and its sends per second.
    load: (u32, u64),
}

impl Blueprint {
    pub(crate) fn size(&self) -> ClusterSize {
        let rates = self.producers.iter();
        let rates = rates.map(|spec| spec.arrivals.rate() * f64::from(spec.records_per_arrival));
        ClusterSize {
            partitions: self.partition_count(),
            records_per_s: (rates.fold(0.0, |sum, rate| sum + rate) * 100.0).round() / 100.0,
        }
    }

    /// Returns the clients of each topic, the largest load first.
    fn clients_by_topic(&self) -> HashMap<usize, Vec<Client<'_>>> {
        let producers = producer_tables(self, &self.producers).map(|((table, _), spec)| {
            let pattern = |arrivals| Arrivals {
                rate: None,
                interval: None,
                mean: None,
                from: None,
                to: None,
                ..arrivals
            };
            let kind = Producer {
                name: String::new(),
                topic: None,
                client_rack: None,
                count: None,
                rate: None,
                records: None,
                record_bytes: None,
                arrivals: table.arrivals.clone().map(pattern),
                ..table.clone()
            };
            let client = Client {
                name: &table.name,
                kind: format!("{kind:?}"),
                rack: table.client_rack.as_deref(),
                load: (
                    spec.record_bytes,
                    (spec.arrivals.rate() * table.count.unwrap_or(1) as f64).to_bits(),
                ),
            };
            (spec.topic, client)
        });
        let consumers = self.file.consumers.iter().filter_map(|table| {
            let kind = Consumer {
                name: String::new(),
                topic: None,
                client_rack: None,
                rate: None,
                ..table.clone()
            };
            let client = Client {
                name: &table.name,
                kind: format!("{kind:?}"),
                rack: table.client_rack.as_deref(),
                load: (0, 0),
            };
            Some((self.topic_of(table.topic.as_deref())?, client))
        });
        let all = producers
            .chain(consumers)
            .sorted_by_key(|(_, client)| Reverse(client.load));
        all.into_group_map()
    }

    /// Returns the partitions that each remaining topic keeps, by its index, and the names of the remaining clients.
    fn choose(&self, named: &Named<'_>) -> (HashMap<usize, usize>, HashSet<String>) {
        let by_topic = self.clients_by_topic();
        let racks: HashMap<_, _> = self
            .brokers
            .iter()
            .map(|broker| (broker.id, broker.rack.as_deref()))
            .collect();
        let clients_of = |topic| by_topic.get(&topic).map_or(&[][..], Vec::as_slice);
        let is_named = |client: &Client<'_>| named.clients.contains_key(client.name);
        let must_stay =
            |topic| named.topics.contains_key(&topic) || clients_of(topic).iter().any(is_named);

        // Large records can exceed a limit, and a wide topic has many roles.
        let order = (0..self.topics.len()).sorted_by_key(|&topic| {
            let record_bytes = clients_of(topic).first().map(|client| client.load.0);
            Reverse((
                must_stay(topic),
                record_bytes,
                self.topics[topic].partitions.len(),
            ))
        });
        let mut groups: HashMap<_, Vec<Candidate<'_>>> = HashMap::new();
        // A scenario needs a topic, even if it has no client.
        let is_only = |topic| by_topic.is_empty() && topic == 0;
        for topic in order
            .filter(|&topic| must_stay(topic) || !clients_of(topic).is_empty() || is_only(topic))
        {
            let mut roles = HashSet::new();
            let mut count = named.topics.get(&topic).copied().unwrap_or(0);
            let partitions = &self.topics[topic].partitions;
            for (number, partition) in partitions.iter().enumerate() {
                let ids = &partition.replicas;
                let before = roles.len();
                roles.insert(Role::Leader(ids[0]));
                roles.insert(Role::Racks(
                    ids.iter().map(|id| racks[id]).sorted().collect(),
                ));
                roles.extend(ids.iter().copied().map(Role::Replica));
                if roles.len() > before {
                    count = count.max(number + 1);
                }
            }
            let own = clients_of(topic)
                .iter()
                .sorted_by_key(|client| !is_named(client));
            let own = own.filter(|client| {
                roles.insert(Role::Client(&client.kind, client.rack)) || is_named(client)
            });
            let clients = own.map(|client| client.name.to_owned()).collect();

            let settings = Topic {
                name: String::new(),
                partitions: None,
                replication_factor: None,
                replicas: Vec::new(),
                record_bytes: None,
                size: self.file.topics[topic].size.map(|_| Bytes(0)),
                ..self.file.topics[topic].clone()
            };
            let kinds: BTreeSet<_> = clients_of(topic)
                .iter()
                .map(|client| &client.kind)
                .collect();
            let group = groups.entry((format!("{settings:?}"), kinds)).or_default();
            group.push(Candidate {
                topic,
                partitions: count.min(partitions.len()),
                clients,
                roles,
            });
        }

        // The first topic of a group stays. From the last on, a topic goes if the remaining ones have all its roles.
        let (mut topics, mut clients) = (HashMap::new(), HashSet::new());
        for group in groups.values() {
            let mut counts = group.iter().flat_map(|candidate| &candidate.roles).counts();
            for (position, candidate) in group.iter().enumerate().rev() {
                if position == 0
                    || must_stay(candidate.topic)
                    || candidate.roles.iter().any(|role| counts[role] == 1)
                {
                    topics.insert(candidate.topic, candidate.partitions);
                    clients.extend(candidate.clients.iter().cloned());
                } else {
                    for role in &candidate.roles {
                        counts.entry(role).and_modify(|count| *count -= 1);
                    }
                }
            }
        }
        (topics, clients)
    }

    /// Returns the file of the small copy, and the locations of its values; `None` if nothing can be smaller.
    ///
    /// It also keeps the topics and clients of the files `like`. `is_varied` recognises the values of `--vary`.
    pub(crate) fn reduce(
        &self,
        like: &[&ScenarioFile],
        is_varied: &dyn Fn(&Location) -> bool,
    ) -> Option<(ScenarioFile, Location)> {
        let named = self.named(like, is_varied);
        let (topics, clients) = self.choose(&named);
        let (mut file, mut root) = (self.file.clone(), self.root.clone());

        for (table, (_, spec)) in file
            .producers
            .iter_mut()
            .zip(producer_tables(self, &self.producers))
        {
            let clones = named.clients.get(&*table.name).copied().unwrap_or(1);
            if let Some(&partitions) = topics.get(&spec.topic).filter(|_| clones != WHOLE) {
                lighten(table, spec, partitions, clones);
            }
        }
        let is_kept = |name: &String| clients.contains(name);
        root.retain("producer", &mut file.producers, |_, table| {
            is_kept(&table.name)
        });
        root.retain("consumer", &mut file.consumers, |_, table| {
            is_kept(&table.name)
        });
        let has_all_partitions = topics.values().sum::<usize>() == self.partition_count();
        let is_drawn = file
            .fuzz
            .as_ref()
            .is_some_and(|fuzz| fuzz.random_cluster == Some(true));
        if is_drawn || (has_all_partitions && file == self.file) {
            return None;
        }

        for (&topic, &count) in &topics {
            let (table, all) = (&mut file.topics[topic], &self.topics[topic].partitions);
            table.partitions = Some(count);
            // A topic's own placement depends on the topics before it.
            table.replication_factor = None;
            table.replicas = all[..count]
                .iter()
                .map(|partition| partition.replicas.clone())
                .collect();
            table.size = table
                .size
                .map(|Bytes(size)| Bytes(size / all.len() as u64 * count as u64));
        }
        root.retain("topic", &mut file.topics, |index, _| {
            topics.contains_key(&index)
        });

        let (before, after) = (
            CheckNames::of_scenario(&self.file),
            CheckNames::of_scenario(&file),
        );
        let allowed = file
            .allow
            .iter()
            .filter(|name| after.is_part(name) || !before.is_part(name));
        file.allow = allowed.cloned().collect();
        Some((file, root))
    }
}

/// Gives a producer few clones, and about one record a second for each of the `partitions` that it writes to.
fn lighten(table: &mut Producer, spec: &ProducerSpec, partitions: usize, named_clones: usize) {
    let clones = table.count.unwrap_or(1);
    let (needed, written) = match table.partition {
        Some(Partitioner::ByClone) => (partitions.max(named_clones), partitions),
        Some(Partitioner::Fixed(_)) => (named_clones, 1),
        _ => (named_clones, partitions),
    };
    let kept = clones.min(needed);
    let sends = spec.arrivals.rate() * clones as f64;
    let limit = written.max(SENDS_PER_SECOND_MIN) as f64;
    if kept == clones && sends * f64::from(table.records.unwrap_or(1)) <= limit {
        return;
    }

    let rate = sends.min(limit) / kept as f64;
    let factor = rate / spec.arrivals.rate();
    table.count = table.count.map(|_| kept);
    table.records = None;
    table.rate = table.rate.map(|_| Rate::Events(rate));
    if let Some(arrivals) = &mut table.arrivals {
        let gap = SimDuration::from_nanos((1e9 / rate) as u64);
        arrivals.rate = arrivals.rate.map(|_| Rate::Events(rate));
        arrivals.interval = arrivals.interval.map(|_| gap.into());
        arrivals.mean = arrivals.mean.map(|_| gap.into());
        arrivals.from = arrivals.from.map(|from| (from * factor).max(1e-9));
        arrivals.to = arrivals.to.map(|to| (to * factor).max(1e-9));
    }
    // Under its full load, a sticky producer soon comes to each partition. Under this one, it would not.
    if matches!(table.partition, None | Some(Partitioner::Sticky)) {
        table.partition = Some(Partitioner::RoundRobin);
    }
}
