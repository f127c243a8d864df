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
use crate::file::{
    Arrivals, Broker, Bytes, Consumer, Partitioner, Producer, Rate, ScenarioFile, Topic,
};
use crate::text::source::Sources;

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

#[derive(Clone, PartialEq, Eq, Hash)]
enum Role<'a> {
    Leader(i32),
    Replica(i32),
    Racks(Vec<Option<&'a str>>),
    Client(&'a str, Option<&'a str>),
    /// Among the clients of this kind. Large records can exceed a limit.
    LargestRecords(&'a str),
    /// Among the clients of this kind, up to the rate of the copy. Rare records can miss a fault.
    HighestRate(&'a str),
}

/// A topic as it is in the copy, if it stays.
struct Candidate<'a> {
    topic: usize,
    partitions: usize,
    clients: Vec<String>,
    roles: HashSet<Role<'a>>,
    /// The sizes and rates behind those roles that only the highest of a group has.
    loads_max: HashMap<Role<'a>, u64>,
}

/// A `[[producer]]` or `[[consumer]]` table.
struct Client<'a> {
    name: &'a str,
    /// Equal for tables that differ only in their names, topics, racks, sizes and rates.
    kind: String,
    rack: Option<&'a str>,
    /// 0 for a consumer, as is its rate.
    record_bytes: u32,
    sends_per_s: f64,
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

    /// Returns the clients of each topic.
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
                record_bytes: spec.record_bytes,
                sends_per_s: spec.arrivals.rate() * table.count.unwrap_or(1) as f64,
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
                record_bytes: 0,
                sends_per_s: 0.0,
            };
            Some((self.topic_of(table.topic.as_deref())?, client))
        });
        producers.chain(consumers).into_group_map()
    }

    /// Returns a topic with the fewest partitions and clients that have all its roles, and with all that are `named`.
    fn candidate<'a>(
        &'a self,
        topic: usize,
        clients: &'a [Client<'a>],
        named: &Named<'_>,
    ) -> Candidate<'a> {
        let rack_of = |id: &i32| {
            self.brokers[self.brokers.partition_point(|broker| broker.id < *id)]
                .rack
                .as_deref()
        };
        let partitions = &self.topics[topic].partitions;
        let mut roles = HashSet::new();
        let mut count = named
            .topics
            .get(&topic)
            .copied()
            .unwrap_or(0)
            .min(partitions.len());
        for (number, partition) in partitions.iter().enumerate() {
            let ids = &partition.replicas;
            let before = roles.len();
            roles.insert(Role::Leader(ids[0]));
            roles.insert(Role::Racks(ids.iter().map(rack_of).sorted().collect()));
            roles.extend(ids.iter().copied().map(Role::Replica));
            if roles.len() > before {
                count = count.max(number + 1);
            }
        }

        let (kept, others): (Vec<_>, Vec<_>) = clients
            .iter()
            .partition(|client| named.clients.contains_key(client.name));
        let loads = |client: &&'a Client<'a>| {
            let share = (client.sends_per_s / count.max(SENDS_PER_SECOND_MIN) as f64).min(1.0);
            [
                (
                    Role::LargestRecords(&client.kind),
                    client.record_bytes.into(),
                ),
                (Role::HighestRate(&client.kind), share.to_bits()),
            ]
        };
        let loads_max = others.iter().flat_map(loads).into_grouping_map().max();
        let needed = others.into_iter().filter(|client| {
            let before = roles.len();
            roles.insert(Role::Client(&client.kind, client.rack));
            roles.extend(
                loads(client)
                    .into_iter()
                    .filter_map(|(role, load)| (loads_max[&role] == load).then_some(role)),
            );
            roles.len() > before
        });
        let clients = needed
            .chain(kept)
            .map(|client| client.name.to_owned())
            .collect();
        Candidate {
            topic,
            partitions: count,
            clients,
            roles,
            loads_max,
        }
    }

    /// Returns the partitions that each remaining topic keeps, by its index, and the names of the remaining clients.
    fn choose(
        &self,
        named: &Named<'_>,
        like: &[&ScenarioFile],
    ) -> (HashMap<usize, usize>, HashSet<String>) {
        let by_topic = self.clients_by_topic();
        let mut groups: HashMap<_, Vec<Candidate<'_>>> = HashMap::new();
        for (topic, table) in self.file.topics.iter().enumerate() {
            let clients = by_topic.get(&topic).map_or(&[][..], Vec::as_slice);
            // A scenario needs a topic, even if it has no client.
            let is_named = named.topics.contains_key(&topic)
                || clients
                    .iter()
                    .any(|client| named.clients.contains_key(client.name))
                || (by_topic.is_empty() && topic == 0);
            let settings = Topic {
                // A named topic stands for no other, so the rest of the copy does not depend on its varied keys.
                name: if is_named {
                    table.name.clone()
                } else {
                    String::new()
                },
                partitions: None,
                replication_factor: None,
                replicas: Vec::new(),
                record_bytes: None,
                size: table.size.map(|_| Bytes(0)),
                ..table.clone()
            };
            let kinds: BTreeSet<_> = clients.iter().map(|client| &client.kind).collect();
            if is_named || !clients.is_empty() {
                groups
                    .entry((format!("{settings:?}"), kinds))
                    .or_default()
                    .push(self.candidate(topic, clients, named));
            }
        }

        let other_topics: HashSet<_> = like
            .iter()
            .flat_map(|file| &file.topics)
            .map(|table| &table.name)
            .collect();
        let other_producers = like
            .iter()
            .flat_map(|file| &file.producers)
            .map(|table| table.name.clone());
        let other_consumers = like
            .iter()
            .flat_map(|file| &file.consumers)
            .map(|table| table.name.clone());
        let mut clients: HashSet<_> = other_producers.chain(other_consumers).collect();
        let mut topics = HashMap::new();
        for mut group in groups.into_values() {
            let loads = group
                .iter()
                .flat_map(|candidate| candidate.loads_max.clone());
            let loads_max = loads.into_grouping_map().max();
            for Candidate {
                roles,
                loads_max: own,
                ..
            } in &mut group
            {
                roles.retain(|role| own.get(role) == loads_max.get(role));
            }

            // A topic goes if the remaining ones have all its roles. A wide one has many, so it comes last.
            let mut counts = group.iter().flat_map(|candidate| &candidate.roles).counts();
            for candidate in group
                .iter()
                .sorted_by_key(|candidate| (candidate.partitions, Reverse(candidate.topic)))
            {
                let is_needed = candidate.roles.iter().any(|role| counts[role] == 1);
                for role in candidate.roles.iter().filter(|_| !is_needed) {
                    counts.entry(role).and_modify(|count| *count -= 1);
                }
                if is_needed || other_topics.contains(&self.topics[candidate.topic].name) {
                    topics.insert(candidate.topic, candidate.partitions);
                    clients.extend(candidate.clients.iter().cloned());
                }
            }
        }
        (topics, clients)
    }

    /// Returns the file of the small copy, and the locations of its values; `None` if nothing can be smaller.
    ///
    /// It also keeps the topics and clients of the files `like`. `sources` are the layers of this file.
    pub(crate) fn reduce(
        &self,
        like: &[&ScenarioFile],
        sources: &Sources,
    ) -> Option<(ScenarioFile, Location)> {
        let named = self.named(sources);
        let (topics, mut clients) = self.choose(&named, like);
        // In a file of `like`, a client can have another topic.
        for client in self
            .clients_by_topic()
            .iter()
            .filter(|(topic, _)| !topics.contains_key(topic))
            .flat_map(|(_, own)| own)
        {
            clients.remove(client.name);
        }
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

        self.keep_recovery_times(&mut file, &mut root);

        root.retain("expect", &mut file.expectations, |index, _| {
            !self.expectations[index].needs_full_load()
        });

        let names = CheckNames::of_scenario(&file);
        let allowed = file
            .allow
            .iter()
            .filter(|name| names.check_allowed(name).is_ok());
        file.allow = allowed.cloned().collect();
        Some((file, root))
    }

    /// Gives each broker of the copy the time that its disk needs to recover the logs of the full cluster.
    fn keep_recovery_times(&self, file: &mut ScenarioFile, root: &mut Location) {
        let Ok(full) = self.cluster(&self.compare[0]) else {
            return;
        };
        for broker in &full.brokers {
            let time = full.recovery_time(broker);
            if broker.recovery_time.is_some() || time.is_zero() {
                continue;
            }

            let own = file.brokers.iter().position(|table| table.id == broker.id);
            let index = own.unwrap_or_else(|| {
                root.push_table("broker");
                file.brokers.push(Broker {
                    id: broker.id,
                    ..Broker::default()
                });
                file.brokers.len() - 1
            });
            file.brokers[index].recovery_time = Some(time.into());
        }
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
