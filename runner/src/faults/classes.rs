//! Chooses the targets of `isrlab worst`: one of each class of equivalent ones.
//!
//! Racks are *alike* if they have the same clients, voters and links. Brokers are alike if they have equal machines and
//! links, in racks that are alike. A *duty* is a role for one topic on one sort of broker or rack. Having the most
//! records at stake of its sort, by some [`Measure`], counts as a duty too. A target is chosen only if it has a duty
//! that no other chosen one has. So equal brokers add no target, and no topic is missed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Expectation;
use isrlab_scenarios::file::{Node, ScenarioFile};
use isrlab_sim::spec::{self, BrokerSpec, ClusterSpec};
use isrlab_sim::summary::Subset;
use itertools::{Itertools, chain};

use super::stakes::{Measure, Stakes};
use super::table::Role;
use super::target::Target;

/// A partition that gets records, and so gives the roles a meaning.
#[derive(Clone, Copy)]
pub(super) struct Aim<'a> {
    /// The index of its topic.
    pub topic: usize,
    /// Its number within the topic.
    pub number: usize,
    pub partition: &'a spec::PartitionSpec,
    /// Whether an expectation is about this partition alone.
    is_named: bool,
}

impl Aim<'_> {
    fn subject(self) -> Subject {
        (self.topic, self.is_named.then_some(self.number))
    }
}

/// The index of a topic, and the number of a partition if that needs faults of its own.
type Subject = (usize, Option<usize>);

/// A target, with its main role and the first partition in which it has that role.
pub(super) struct Choice<'a> {
    pub role: Role,
    pub target: Target,
    pub aim: Aim<'a>,
}

/// A reason to try a target. The numbers say which sorts of brokers or racks have it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Duty {
    Role(Role, Subject, Vec<usize>),
    MostAtStake(Measure, Vec<usize>),
}

/// The classes of one cluster.
pub(super) struct Classes<'a> {
    file: &'a ScenarioFile,
    spec: &'a ClusterSpec,
    aims: Vec<Aim<'a>>,
    /// The indexes of the topics that an expectation names, also through one of their producers.
    named_topics: BTreeSet<usize>,
    /// The sorts of each broker, by its id.
    sorts: BTreeMap<i32, Sorts<'a>>,
    stakes: Stakes<'a>,
}

/// Equal numbers mean that two brokers are alike in that respect.
#[derive(Clone, Copy)]
struct Sorts<'a> {
    rack_name: Option<&'a String>,
    rack: usize,
    /// The machine and the links.
    machine: usize,
    /// The machine, the rack, and whether the broker is a voter.
    broker: usize,
}

/// Returns the index of a value in `seen`, and adds the value if it is new.
fn number<T: PartialEq>(seen: &mut Vec<T>, value: T) -> usize {
    let known = seen.iter().position(|other| *other == value);
    known.unwrap_or_else(|| {
        seen.push(value);
        seen.len() - 1
    })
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

impl<'a> Classes<'a> {
    /// `expectations` are those that apply to the runs.
    pub(super) fn of(
        file: &'a ScenarioFile,
        spec: &'a ClusterSpec,
        expectations: &[&Expectation],
    ) -> Self {
        // An expectation about one partition, topic or producer needs faults that hit it.
        let subjects = expectations.iter().filter_map(|kept| kept.subject());
        let subjects: &BTreeSet<_> = &subjects.collect();
        let subsets = expectations.iter().filter_map(|kept| kept.subset());
        let named_topics = subsets.flat_map(|subset| match subset {
            Subset::Topic { index, .. } => vec![*index],
            Subset::Producers(range) => range
                .clone()
                .map(|index| spec.producers[index].topic)
                .collect(),
            Subset::Formula(_) => Vec::new(),
        });

        let aims = written_topics(spec).into_iter().flat_map(|topic| {
            let name = &spec.topics[topic].name;
            let partitions = spec.topics[topic].partitions.iter().enumerate();
            partitions.map(move |(number, partition)| Aim {
                topic,
                number,
                partition,
                is_named: subjects.contains(&*format!("{name}-{number}")),
            })
        });

        let (mut racks, mut machines, mut brokers) = (Vec::new(), Vec::new(), Vec::new());
        let sorts = spec.brokers.iter().map(|broker| {
            let rack_name = broker.rack.as_ref();
            let rack = number(
                &mut racks,
                rack_name.map(|name| rack_traits(name, file, spec)),
            );
            let machine = number(&mut machines, machine_traits(broker, spec));
            let votes = voter_traits(&Node::Broker(broker.id), file);
            let sorts = Sorts {
                rack_name,
                rack,
                machine,
                broker: number(&mut brokers, (rack, machine, votes)),
            };
            (broker.id, sorts)
        });

        Classes {
            file,
            spec,
            aims: aims.collect(),
            named_topics: named_topics.collect(),
            sorts: sorts.collect(),
            stakes: Stakes::of(spec, &written_topics(spec)),
        }
    }

    /// Returns the targets of the single faults.
    pub(super) fn singles(&self) -> Vec<Choice<'a>> {
        let mut brokers = Candidates::default();
        let mut followers = Candidates::default();
        let mut racks = Candidates::default();
        let mut controllers = Candidates::default();

        // The leaders come first, so that a broker with both roles counts as a leader.
        for role in [Role::Leader, Role::Followers] {
            for &aim in &self.aims {
                let role_of_one = role.min(Role::Follower);
                for &id in role.among(&aim.partition.replicas) {
                    let duty = Duty::Role(role_of_one, aim.subject(), vec![self.sorts[&id].broker]);
                    let target = Target::Brokers(vec![id]);
                    if self.may_be_active(&Node::Broker(id)) {
                        controllers.add(Role::Controller, &target, aim, duty.clone());
                    }
                    brokers.add(role_of_one, &target, aim, duty);
                }
            }
        }

        for &aim in &self.aims {
            let replicas = &aim.partition.replicas;
            if let ids @ [_, _, ..] = Role::Followers.among(replicas) {
                let sorts = ids.iter().map(|id| self.sorts[id].broker).sorted();
                let duty = Duty::Role(Role::Followers, aim.subject(), sorts.collect());
                let target = Target::Brokers(ids.iter().copied().sorted().collect());
                followers.add(Role::Followers, &target, aim, duty);
            }

            for id in replicas {
                let Some(name) = self.sorts[id].rack_name else {
                    continue;
                };
                let is_in_rack = |id: &&i32| self.sorts[*id].rack_name == Some(name);
                let copies = replicas.iter().filter(is_in_rack).count();
                let role = if is_in_rack(&&replicas[0]) {
                    Role::Leader
                } else {
                    Role::Follower
                };
                let duty = Duty::Role(role, aim.subject(), vec![self.sorts[id].rack, copies]);
                racks.add(Role::Rack, &Target::rack(name, self.spec), aim, duty);
            }
        }

        // A controller without a replica has none of those duties.
        let mut controllers = controllers.cover(self);
        if controllers.is_empty() {
            let aim = self.aims[0];
            controllers.extend(self.controller(&[], aim).map(|target| Choice {
                role: Role::Controller,
                target,
                aim,
            }));
        }
        chain!(
            brokers.cover(self),
            followers.cover(self),
            racks.cover(self),
            controllers
        )
        .collect()
    }

    /// Returns the sort of a rack, or the sorts of other targets' brokers.
    fn sorts_of(&self, target: &Target) -> Vec<usize> {
        let sorts = target.ids().iter().map(|id| self.sorts[id]);
        match target {
            Target::Rack(..) => sorts.take(1).map(|sorts| sorts.rack).collect(),
            _ => sorts.map(|sorts| sorts.broker).sorted().collect(),
        }
    }

    /// Returns the partitions at which the pairs aim: one for each way in which a partition is written and replicated.
    ///
    /// The number of pairs is the square of the number of faults. So topics that differ only in name and size share them.
    pub(super) fn aims_of_pairs(&self) -> Vec<Aim<'a>> {
        let spec = self.spec;
        let voters = |aim: &&Aim<'_>| {
            let replicas = aim.partition.replicas.iter();
            let voters = replicas.filter(|&&id| self.file.voters.contains(&Node::Broker(id)));
            voters.count()
        };

        let mut settings = Vec::new();
        let writers = spec.producers.iter();
        let writers =
            writers.map(|producer| (producer.topic, number(&mut settings, &producer.settings)));
        let writers = writers.sorted().dedup().into_group_map();

        // Faults of a voter do more harm, and so do those of a broker that leads more records.
        let led = self.sorts.keys().map(|&id| (id, self.stakes.led_by(id)));
        let led: BTreeMap<_, _> = led.collect();
        let most_harmful_first = self.aims.iter().sorted_by_cached_key(|aim| {
            let rates = aim.partition.replicas.iter().map(|id| led[id]);
            Reverse((voters(aim), rates.collect_vec()))
        });
        let different = most_harmful_first.unique_by(|aim| {
            let sorts = aim.partition.replicas.iter().map(|id| self.sorts[id]);
            (
                (aim.is_named || self.named_topics.contains(&aim.topic)).then_some(aim.subject()),
                writers.get(&aim.topic),
                aim.partition.min_isr(&spec.replication),
                aim.partition.allows_unclean_election(&spec.replication),
                sorts.clone().map(|sorts| sorts.rack_name).unique().count(),
                sorts.map(|sorts| sorts.machine).sorted().collect_vec(),
            )
        });
        different.copied().collect()
    }

    /// Returns the role by which [`Self::singles`] would name a target that has `role` in one partition.
    pub(super) fn main_role(&self, role: Role, target: &Target) -> Role {
        let leads = |id| self.aims.iter().any(|aim| aim.partition.replicas[0] == id);
        match (role, target.ids()) {
            (Role::Rack | Role::Controller, _) => role,
            (_, &[id]) if leads(id) => Role::Leader,
            (_, [_]) => Role::Follower,
            _ => role,
        }
    }

    /// Returns the first rack of a partition's replicas that has none of the `spared` brokers.
    pub(super) fn rack(&self, spared: &[i32], aim: Aim<'_>) -> Option<Target> {
        let replicas = aim.partition.replicas.iter();
        let names = replicas.filter_map(|id| self.sorts[id].rack_name);
        let mut racks = names.map(|name| Target::rack(name, self.spec));
        racks.find(|rack| !rack.ids().iter().any(|id| spared.contains(id)))
    }

    /// Returns a node that can be the active controller, and is none of the `spared` brokers. It prefers a replica.
    pub(super) fn controller(&self, spared: &[i32], aim: Aim<'_>) -> Option<Target> {
        if self.spec.quorum.voters.is_empty() {
            return Some(Target::Controller);
        }

        let replicas = aim.partition.replicas.iter().copied().map(Node::Broker);
        let places = replicas.chain(self.file.voters.iter().cloned());
        let mut possible = places.filter(|place| self.may_be_active(place));
        possible.find_map(|place| match place {
            Node::Broker(id) => (!spared.contains(&id)).then(|| Target::Brokers(vec![id])),
            _ => Some(Target::Controller),
        })
    }

    /// Whether the scenario lets the voter in this place be active at the start.
    fn may_be_active(&self, place: &Node) -> bool {
        let active = self.file.active_voter.as_ref();
        !self.spec.quorum.voters.is_empty()
            && self.file.voters.contains(place)
            && active.is_none_or(|active| active == place)
    }
}

/// Returns the number of voters in a place, and whether the scenario makes one of them active.
fn voter_traits(place: &Node, file: &ScenarioFile) -> (usize, bool) {
    let voters = file.voters.iter().filter(|voter| *voter == place);
    (voters.count(), file.active_voter.as_ref() == Some(place))
}

/// Returns what tells a rack from others, apart from its replicas.
fn rack_traits<'a>(
    name: &'a String,
    file: &'a ScenarioFile,
    spec: &'a ClusterSpec,
) -> impl PartialEq + use<'a> {
    let producers = file.producers.iter().map(|producer| &producer.client_rack);
    let consumers = file.consumers.iter().map(|consumer| &consumer.client_rack);
    let has_client = chain!(producers, consumers).any(|rack| rack.as_ref() == Some(name));
    let mut linked = spec.links.racks.iter().flat_map(|link| &link.racks);
    let has_own_link = linked.any(|racks| racks.contains(name));

    let brokers = spec
        .brokers
        .iter()
        .filter(|broker| broker.rack.as_ref() == Some(name));
    let places = brokers.map(|broker| Node::Broker(broker.id));
    let places = places.chain([Node::Rack(name.clone())]);
    let voters = places.map(|place| voter_traits(&place, file));
    let voters = voters
        .filter(|&(count, _)| count > 0)
        .sorted()
        .collect_vec();
    ((has_client || has_own_link).then_some(name), voters)
}

/// Returns a broker without its id and its rack. It keeps the id if a link names it.
fn machine_traits(broker: &BrokerSpec, spec: &ClusterSpec) -> BrokerSpec {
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

/// Targets with their duties, by their brokers.
#[derive(Default)]
struct Candidates<'a>(indexmap::IndexMap<Vec<i32>, (Choice<'a>, BTreeSet<Duty>)>);

impl<'a> Candidates<'a> {
    fn add(&mut self, role: Role, target: &Target, aim: Aim<'a>, duty: Duty) {
        let entry = self.0.entry(target.ids().to_vec());
        let (_, duties) = entry.or_insert_with(|| {
            let target = target.clone();
            (Choice { role, target, aim }, BTreeSet::new())
        });
        duties.insert(duty);
    }

    /// Adds the duties of the targets with the most at stake.
    fn weigh(&mut self, classes: &Classes<'_>) {
        let mut highest: BTreeMap<Duty, (u128, Vec<usize>)> = BTreeMap::new();
        for (index, (choice, _)) in self.0.values().enumerate() {
            let sorts = classes.sorts_of(&choice.target);
            for (measure, stake) in classes.stakes.at(choice.target.ids()) {
                let duty = Duty::MostAtStake(measure, sorts.clone());
                let (most, holders) = highest.entry(duty).or_default();
                if stake > *most {
                    (*most, *holders) = (stake, vec![index]);
                } else if stake == *most {
                    holders.push(index);
                }
            }
        }

        for (duty, (_, holders)) in highest {
            for index in holders {
                self.0[index].1.insert(duty.clone());
            }
        }
    }

    /// Returns targets that together have every duty. Those with the fewest duties are left out first, so that few remain.
    fn cover(mut self, classes: &Classes<'_>) -> Vec<Choice<'a>> {
        self.weigh(classes);
        let mut holders: BTreeMap<Duty, usize> = BTreeMap::new();
        for duty in self.0.values().flat_map(|(_, duties)| duties) {
            *holders.entry(duty.clone()).or_default() += 1;
        }

        let candidates = self.0.into_values();
        let candidates = candidates.sorted_by_key(|(_, duties)| Reverse(duties.len()));
        let mut chosen = Vec::new();
        for (choice, duties) in candidates.rev() {
            if duties.iter().any(|duty| holders[duty] == 1) {
                chosen.push(choice);
                continue;
            }
            for duty in duties {
                holders.entry(duty).and_modify(|count| *count -= 1);
            }
        }
        chosen.reverse();
        chosen
    }
}
