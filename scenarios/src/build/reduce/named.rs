//! Finds the topics, partitions and clients that a small copy must keep, because the scenario names them.

use std::collections::HashMap;

use isrlab_sim::spec::PartitionSpec;
use itertools::{Itertools, chain};

use crate::build::Blueprint;
use crate::document::Location;
use crate::file::part::ScenarioPart;
use crate::file::{ArrivalKind, BrokerRef, Node, Partitioner, Producer};
use crate::text::layer::Layer;
use crate::text::source::Sources;

/// As a number of partitions or clones: all of them, with their full load.
pub(super) const WHOLE: usize = usize::MAX;

/// Topics by their keys `topic`, each with the number of its first partitions.
type Partitions<'a> = Vec<(Option<&'a str>, usize)>;

/// The tables that must stay, each with the number of its partitions or clones that must.
#[derive(Default)]
pub(super) struct Named<'a> {
    pub topics: HashMap<usize, usize>,
    pub clients: HashMap<&'a str, usize>,
}

impl<'a> Named<'a> {
    fn topic(&mut self, index: usize, partitions: usize) {
        let most = self.topics.entry(index).or_default();
        *most = partitions.max(*most);
    }

    fn client(&mut self, name: &'a str, clones: usize) {
        let most = self.clients.entry(name).or_default();
        *most = clones.max(*most);
    }

    /// Adds a name that is either a table's, or that of one of its clones.
    fn client_or_clone(&mut self, name: &'a str) {
        self.client(name, 1);
        if let Some((table, count)) = numbered(name) {
            self.client(table, count);
        }
    }
}

/// Splits `orders-2` into `orders`, and the 3 partitions or clones that it needs.
fn numbered(name: &str) -> Option<(&str, usize)> {
    let (table, number) = name.rsplit_once('-')?;
    Some((table, number.parse::<usize>().ok()?.saturating_add(1)))
}

fn is_recorded(table: &Producer) -> bool {
    let arrivals = table.arrivals.as_ref();
    arrivals.is_some_and(|arrivals| arrivals.kind == Some(ArrivalKind::Recorded))
}

impl Blueprint {
    /// Says which tables no copy can make smaller, and why.
    pub(crate) fn irreducible(&self) -> Vec<String> {
        let recorded = self
            .file
            .producers
            .iter()
            .filter(|table| is_recorded(table));
        let recorded =
            recorded.map(|table| format!("the recorded load of producer {}", table.name));
        let topics = self.whole_topics().map(|(index, reason)| {
            let name = &self.topics[index].name;
            format!("all partitions of topic {name}, which {reason}")
        });
        recorded.chain(topics).unique().collect()
    }

    /// Returns the topics whose partitions all matter, each with the reason.
    fn whole_topics(&self) -> impl Iterator<Item = (usize, &'static str)> {
        let copies = self
            .lag
            .mirrors
            .iter()
            .flat_map(|mirror| &mirror.partitions);
        let mirrored = copies.flat_map(|(source, target)| [source.0, target.0]);
        let throttled = self.file.topics.iter().positions(|table| {
            let lists = chain!(
                &table.leader_throttled_replicas,
                &table.follower_throttled_replicas
            );
            lists.into_iter().any(|list| list.contains(':'))
        });
        chain!(
            mirrored
                .unique()
                .map(|topic| (topic, "a mirror reads or writes")),
            self.lag
                .share_groups
                .iter()
                .map(|group| (group.topic, "a share group reads")),
            throttled.map(|topic| (topic, "lists its throttled replicas")),
        )
    }

    /// Returns the index of the topic of a valid table.
    pub(super) fn topic_of(&self, name: Option<&str>) -> Option<usize> {
        name.map_or(Some(0), |name| self.topic_indexes.get(name).copied())
    }

    /// Collects what must stay. That includes what `--set` and `--vary` name in `sources`, and their sizes and rates.
    pub(super) fn named(&self, sources: &Sources) -> Named<'_> {
        let mut named = Named::default();
        let partitions = chain!(
            self.add_references(&mut named),
            self.add_tables(sources, &mut named)
        );
        let partitions = partitions.filter_map(|(name, count)| Some((self.topic_of(name)?, count)));
        for (topic, count) in partitions.chain(self.whole_topics().map(|(topic, _)| (topic, WHOLE)))
        {
            named.topic(topic, count);
        }
        self.add_partitions_between_brokers(&mut named);
        named
    }

    /// Adds the clients that faults, links and expectations refer to, and returns their partitions.
    fn add_references<'a>(&'a self, named: &mut Named<'a>) -> Partitions<'a> {
        let file = &self.file;
        let mut partitions: Partitions<'a> = Vec::new();
        for (table, fault) in file.faults.iter().zip(&self.faults) {
            if table.topic.is_some() || table.partition.is_some() {
                partitions.push((table.topic.as_deref(), table.partition.unwrap_or(0) + 1));
            }
            if let Some(BrokerRef::LeaderOf { topic, partition }) = &table.broker {
                partitions.push((Some(topic), partition + 1));
            }
            if let Some(plan) = fault.effect.reassignment() {
                // Without a file, the fault moves the partitions that there are, and needs one.
                let needed = if table.file.is_some() { WHOLE } else { 1 };
                for &(topic, number) in plan.targets.keys().take(needed) {
                    named.topic(topic, number + 1);
                }
            }
            for node in chain!(&table.from, &table.to) {
                if let Node::Client(name) = node {
                    named.client_or_clone(name);
                }
            }
        }
        let of_faults = file.faults.iter().flat_map(|table| &table.client_producer);
        for name in of_faults.chain(file.links.values().flat_map(|table| &table.client_producer)) {
            named.client_or_clone(name);
        }
        for (part, _) in self
            .expectations
            .iter()
            .flat_map(|expectation| &expectation.named_part)
        {
            match part {
                ScenarioPart::Topic(name) => partitions.push((Some(name), 1)),
                ScenarioPart::Partition(name) => {
                    partitions.extend(numbered(name).map(|(topic, count)| (Some(topic), count)))
                }
                ScenarioPart::Producer(name) => named.client_or_clone(name),
                ScenarioPart::Fault(_) | ScenarioPart::Producers | ScenarioPart::Readers => {}
            }
        }

        partitions
    }

    /// Adds the clients that stay for their own keys, and returns the partitions that do.
    fn add_tables<'a>(&'a self, sources: &Sources, named: &mut Named<'a>) -> Partitions<'a> {
        let file = &self.file;
        let mut partitions: Partitions<'a> = Vec::new();
        let options = |at: &Location| {
            let layers = at
                .override_spans()
                .into_iter()
                .map(|span| sources.layer(span));
            layers
                .filter(|layer| layer.kind.is_set_or_vary())
                .filter_map(Layer::key)
                .collect_vec()
        };
        let has_option = |at: &Location, keys: &[&str]| {
            keys.iter()
                .any(|key| at.has(key) && !options(at.entry(key)).is_empty())
        };
        let is_in_option = |at: &Location, name: &str| {
            options(at)
                .iter()
                .any(|key| key.contains(&format!(".{name}.")))
        };

        for (table, at) in self.root.zip("producer", &file.producers) {
            if let Some(Partitioner::Fixed(number)) = table.partition {
                partitions.push((table.topic.as_deref(), number + 1));
                named.client(&table.name, 1);
            }
            if is_in_option(at, &table.name) {
                named.client(&table.name, 1);
            }
            if is_recorded(table)
                || has_option(
                    at,
                    &["rate", "arrivals", "count", "records", "record.bytes"],
                )
            {
                named.client(&table.name, WHOLE);
            }
        }
        for (table, at) in self.root.zip("consumer", &file.consumers) {
            if table.partition.is_some() || is_in_option(at, &table.name) {
                partitions.push((table.topic.as_deref(), table.partition.unwrap_or(0) + 1));
                named.client(&table.name, 1);
            }
        }
        for (table, at) in self.root.zip("topic", &file.topics) {
            if has_option(at, &["partitions", "size"]) {
                partitions.push((Some(&table.name), WHOLE));
            }
            // One such list changes the default of all other topics.
            if is_in_option(at, &table.name)
                || table.leader_throttled_replicas.is_some()
                || table.follower_throttled_replicas.is_some()
            {
                partitions.push((Some(&table.name), 1));
            }
        }

        partitions
    }

    /// Adds a written partition for each direction in which a fault or a link lies between two sets of brokers.
    fn add_partitions_between_brokers(&self, named: &mut Named<'_>) {
        let links = self.file.links.values();
        let mut sides = links
            .map(|link| [link.broker, link.client_broker].map(Vec::from_iter))
            .collect_vec();
        for table in &self.file.faults {
            let id = match table.broker {
                Some(BrokerRef::Id(id)) => Some(id),
                _ => None,
            };
            let ids = |nodes: &[Node]| {
                let ids = nodes.iter().filter_map(|node| match node {
                    Node::Broker(id) => Some(*id),
                    _ => None,
                });
                ids.collect_vec()
            };
            sides.push([
                chain!(id, table.server_broker, ids(&table.from)).collect(),
                chain!(table.follower, table.client_broker, ids(&table.to)).collect(),
            ]);
        }

        let written = self
            .producers
            .iter()
            .map(|producer| producer.topic)
            .unique()
            .collect_vec();
        for [one, other] in sides
            .iter()
            .filter(|sides| !sides.iter().any(Vec::is_empty))
            .unique()
        {
            for (leaders, followers) in [(one, other), (other, one)] {
                let is_between = |partition: &PartitionSpec| {
                    leaders.contains(&partition.replicas[0])
                        && partition.replicas[1..]
                            .iter()
                            .any(|id| followers.contains(id))
                };
                let firsts = written.iter().filter_map(|&topic| {
                    Some((
                        self.topics[topic].partitions.iter().position(is_between)?,
                        topic,
                    ))
                });
                if let Some((number, topic)) = firsts.min() {
                    named.topic(topic, number + 1);
                }
            }
        }
    }
}
