//! Passes that remove records, partitions and brokers.
//!
//! Each pass proposes edits of the scenario file, the simplest first. [`ShrinkState::attempt`] keeps an edit, and
//! returns `true`, if the scenario still fails. The `map_` functions change broker ids wherever a file can name one.

use isrlab_scenarios::file::{BrokerRef, Fault, ListedBroker, Node, Rate, ScenarioFile};
use isrlab_sim::event::NoObserver;
use isrlab_sim::summary::ReadAt;
use itertools::Itertools;

use super::ShrinkState;
use crate::execution::layout::Layout;

/// The round rates that a producer can get, in records per second.
const RATES: [f64; 5] = [1.0, 10.0, 100.0, 1_000.0, 10_000.0];

/// The most partitions that are tried alone, and the most brokers that are tried in pairs.
const CHOICES_MAX: usize = 8;

/// Gives each producer the lowest round rate, and constant arrivals if possible.
pub(crate) fn reduce_load(search: &mut ShrinkState<'_>) {
    for index in 0..search.file().producers.len() {
        let producer = &search.file().producers[index];
        let in_arrivals = producer.arrivals.as_ref().and_then(|table| table.rate);
        let current = in_arrivals.or(producer.rate);
        // Without a rate in records, the measured rate of all producers is an upper bound.
        let limit = match current {
            Some(Rate::Events(per_second)) => per_second,
            _ => total_rate(search),
        };

        // The current rate comes last, because constant arrivals alone are simpler too.
        let lower = RATES.into_iter().filter(|&rate| rate < limit);
        for rate in lower.map(Rate::Events).chain(current) {
            let make_constant = |file: &mut ScenarioFile| {
                let producer = &mut file.producers[index];
                producer.rate = Some(rate);
                producer.arrivals = None;
            };
            let change_only_rate = |file: &mut ScenarioFile| {
                if let Some(arrivals) = &mut file.producers[index].arrivals
                    && arrivals.rate.is_some()
                {
                    arrivals.rate = Some(rate);
                }
            };
            if search.attempt(make_constant) || search.attempt(change_only_rate) {
                break;
            }
        }
    }
}

/// Returns the mean number of records per second of all producers.
fn total_rate(search: &ShrinkState<'_>) -> f64 {
    search.observe(&mut NoObserver).map_or(0.0, |summary| {
        summary.history.records.offered as f64 * 1e9
            / summary.at(ReadAt::EndOfLoad).duration_ns as f64
    })
}

/// Keeps a single partition. Those with a violation are tried first.
pub(crate) fn isolate_partition(search: &mut ShrinkState<'_>) {
    let spec = search.spec();
    let names = Layout::of(&spec).partitions;
    if names.len() == 1 {
        return;
    }

    let partitions: Vec<_> = spec.partitions().collect();
    let summary = search.observe(&mut NoObserver).unwrap_or_default();
    let invariants = summary
        .invariants
        .iter()
        .flat_map(|result| &result.violation);
    let violated = invariants
        .map(|violation| violation.partition.index())
        .chain(
            summary
                .history
                .violations
                .iter()
                .map(|violation| violation.partition.index()),
        );

    for index in violated.chain(0..names.len()).take(CHOICES_MAX) {
        let name = &names[index];
        let replicas = &partitions[index].replicas;
        let isolate =
            |file: &mut ScenarioFile| keep_partition(file, &name.topic, name.number, replicas);
        if search.attempt_with_any_seed(isolate) {
            return;
        }
    }
}

/// Keeps only partition `number` of the topic `name`, with its clients and faults. It becomes partition 0.
fn keep_partition(file: &mut ScenarioFile, name: &str, number: usize, replicas: &[i32]) {
    let is_kept = |topic: &Option<String>| topic.as_ref().is_none_or(|topic| topic == name);
    file.topics.retain(|topic| topic.name == name);
    let topic = &mut file.topics[0];
    topic.partitions = None;
    topic.replication_factor = None;
    topic.replicas = vec![replicas.to_vec()];

    file.mirrors.clear();
    file.share_groups.retain(|group| is_kept(&group.topic));
    file.producers.retain_mut(|producer| {
        producer.partition = None;
        is_kept(&producer.topic)
    });
    file.consumers.retain_mut(|consumer| {
        consumer.partition = None;
        is_kept(&consumer.topic)
    });

    file.faults.retain_mut(|fault| {
        if let Some(BrokerRef::LeaderOf { topic, partition }) = &mut fault.broker {
            let is_kept_leader = topic == name && *partition == number;
            *partition = 0;
            return is_kept_leader;
        }
        let partition = fault.partition.take();
        is_kept(&fault.topic)
            && partition.is_none_or(|other| other == number)
            && !fault.kind.needs_mirror()
    });
}

/// Removes each broker with its replicas and faults, or gives them to another broker.
pub(crate) fn remove_brokers(search: &mut ShrinkState<'_>) {
    for index in (0..search.spec().brokers.len()).rev() {
        if search.is_exhausted() {
            return;
        }
        let mut rest: Vec<_> = search
            .spec()
            .brokers
            .iter()
            .map(|broker| broker.id)
            .collect();
        let removed = rest.remove(index);

        // An heir takes over the replicas and faults of the removed broker. Without one, they are removed too.
        let mut heirs = vec![None];
        if rest.len() < CHOICES_MAX {
            heirs.extend(rest.iter().copied().map(Some));
        }
        for heir in heirs {
            // The remaining brokers are numbered from 1 again: without broker 2, broker 3 becomes 2.
            let new_id = |id| number_in(&rest, if id == removed { heir? } else { id });
            let edit = |file: &mut ScenarioFile| map_brokers(file, rest.len(), &new_id);
            let is_accepted = match heir {
                None => search.attempt_with_any_seed(edit),
                Some(_) => search.attempt(edit),
            };
            if is_accepted {
                break;
            }
        }
    }
}

/// Numbers the brokers from 1, in the order in which they get a replica.
pub(crate) fn renumber(search: &mut ShrinkState<'_>) {
    let spec = search.spec();
    let replicas = Layout::of(&spec)
        .partitions
        .into_iter()
        .flat_map(|name| name.brokers);
    let ids = replicas.chain(spec.brokers.iter().map(|broker| broker.id));
    let order = ids.unique().collect_vec();
    search
        .attempt_with_any_seed(|file| map_brokers(file, order.len(), &|id| number_in(&order, id)));
}

/// Returns the position of `id` in `order`, counted from 1.
fn number_in(order: &[i32], id: i32) -> Option<i32> {
    let index = order.iter().position(|&other| other == id)?;
    Some(index as i32 + 1)
}

/// The new id of a broker; `None` removes it.
type NewId<'a> = &'a dyn Fn(i32) -> Option<i32>;

/// Gives the file `count` brokers with new ids, and drops the tables about removed ones.
fn map_brokers(file: &mut ScenarioFile, count: usize, new_id: NewId<'_>) {
    file.broker_count = Some(count as i32);
    file.brokers
        .retain_mut(|broker| map_id(&mut broker.id, new_id));
    for topic in &mut file.topics {
        for ids in topic.replicas.iter_mut().chain(&mut topic.earlier_isr) {
            ids.retain_mut(|id| map_id(id, new_id));
        }
    }

    file.voters.retain_mut(|node| map_node(node, new_id));
    file.active_voter.take_if(|node| !map_node(node, new_id));
    file.links.retain(|_, link| {
        link.broker
            .iter_mut()
            .chain(&mut link.client_broker)
            .all(|id| map_id(id, new_id))
    });
    file.faults.retain_mut(|fault| map_fault(fault, new_id));

    // An id that does not exist makes the file invalid, so an expectation keeps its brokers.
    let kept_id = |id| new_id(id).unwrap_or(i32::MAX);
    for table in &mut file.expectations {
        table.holds = table
            .holds
            .as_ref()
            .map(|text| map_arguments(text, kept_id));
        for events in &mut table.events {
            let ids = events
                .leaders
                .iter_mut()
                .flatten()
                .chain(&mut events.broker);
            // A negative id names no broker, so it stays.
            ids.filter(|id| **id >= 0).for_each(|id| *id = kept_id(*id));
        }
    }
}

/// Replaces the broker ids in calls such as `leo(2)`.
fn map_arguments(condition: &str, new_id: impl Fn(i32) -> i32) -> String {
    let map = |part: &str| {
        let (before, argument) = part.strip_suffix(')')?.rsplit_once('(')?;
        let id = new_id(argument.trim().parse().ok()?);
        // Without a name before them, the brackets only group a number.
        before
            .trim_end()
            .ends_with(char::is_alphabetic)
            .then(|| format!("{before}({id})"))
    };
    let parts = condition.split_inclusive(')');
    parts
        .map(|part| map(part).unwrap_or_else(|| part.to_owned()))
        .collect()
}

/// Gives a broker its new id. Returns whether the broker stays.
fn map_id(id: &mut i32, new_id: NewId<'_>) -> bool {
    let Some(new) = new_id(*id) else {
        return false;
    };
    *id = new;
    true
}

/// Gives a node its new id, if it is a broker. Returns whether the node stays.
fn map_node(node: &mut Node, new_id: NewId<'_>) -> bool {
    match node {
        Node::Broker(id) => map_id(id, new_id),
        _ => true,
    }
}

/// Changes the broker ids of a fault. Returns whether the fault still has its brokers.
fn map_fault(fault: &mut Fault, new_id: NewId<'_>) -> bool {
    if let Some(ids) = &mut fault.replicas {
        ids.retain_mut(|id| map_id(id, new_id));
    }

    let was_listed = !fault.brokers.is_empty();
    fault.brokers.retain_mut(|listed| match listed {
        ListedBroker::Id(id) => map_id(id, new_id),
        ListedBroker::All => true,
    });
    if was_listed && fault.brokers.is_empty() {
        return false;
    }

    // A network partition goes if one of its sides loses all nodes.
    let has_sides = [&mut fault.from, &mut fault.to].into_iter().all(|side| {
        let was_empty = side.is_empty();
        side.retain_mut(|node| map_node(node, new_id));
        was_empty || !side.is_empty()
    });

    let broker = match &mut fault.broker {
        Some(BrokerRef::Id(id)) => Some(id),
        _ => None,
    };
    has_sides
        && broker
            .into_iter()
            .chain(&mut fault.client_broker)
            .chain(&mut fault.server_broker)
            .chain(&mut fault.add)
            .chain(&mut fault.remove)
            .chain(&mut fault.leader)
            .chain(&mut fault.follower)
            .all(|id| map_id(id, new_id))
}

/// Removes offset resets of share groups. The time and the offset of each must go together.
pub(crate) fn remove_resets(search: &mut ShrinkState<'_>) {
    for index in 0..search.file().share_groups.len() {
        let resets = search.file().share_groups[index].alter_at.len();
        search.remove_ranges(resets, |file, range| {
            let group = &mut file.share_groups[index];
            group.alter_at.drain(range.clone());
            group.alter_to.drain(range);
        });
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_broker_ids_are_replaced_in_a_condition() {
        let mapped = super::map_arguments("!(in_isr( 1 )) || min(leo(2), 2) > (2)", |id| id + 1);
        assert_eq!(mapped, "!(in_isr(2)) || min(leo(3), 2) > (2)");
    }
}
