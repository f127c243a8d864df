//! Maps the simulator's indexes to the names in the scenario.

use isrlab_runner::layout::Layout;
use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::cluster::spec::BrokerRef;

/// A participant of a run. Brokers have their id, the others their index in the [`ClusterSpec`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Actor {
    Producer(usize),
    Broker(i32),
    Mirror(usize),
    ShareGroup(usize),
    /// The fault injector.
    Faults,
}

pub struct Names<'a> {
    spec: &'a ClusterSpec,
    layout: Layout,
    /// Names such as `orders-0`, by cluster-wide partition index.
    pub partitions: Vec<String>,
}

impl<'a> Names<'a> {
    pub fn of(spec: &'a ClusterSpec) -> Self {
        let layout = Layout::of(spec);
        Names {
            spec,
            partitions: layout.partitions.iter().map(ToString::to_string).collect(),
            layout,
        }
    }

    /// Returns all actors in the order of the text format's columns.
    pub fn actors(&self) -> impl Iterator<Item = Actor> {
        let spec = self.spec;
        (0..spec.producers.len())
            .map(Actor::Producer)
            .chain(spec.brokers.iter().map(|broker| Actor::Broker(broker.id)))
            .chain((0..spec.lag.mirrors.len()).map(Actor::Mirror))
            .chain((0..spec.lag.share_groups.len()).map(Actor::ShareGroup))
            .chain((!spec.faults.is_empty()).then_some(Actor::Faults))
    }

    /// Returns the broker ids of a partition's replicas, in the order of the assignment.
    pub fn replicas(&self, partition: usize) -> &[i32] {
        &self.layout.partitions[partition].brokers
    }

    /// Returns the mirror or share group with this name.
    pub fn lag_actor(&self, name: &str) -> Actor {
        let lag = &self.spec.lag;
        match lag.mirrors.iter().position(|mirror| mirror.name == name) {
            Some(mirror) => Actor::Mirror(mirror),
            None => Actor::ShareGroup(
                lag.share_groups
                    .iter()
                    .position(|group| group.name == name)
                    .unwrap_or(0),
            ),
        }
    }

    pub fn fault(&self, fault: usize) -> &'a str {
        &self.spec.faults[fault].name
    }

    /// Returns the broker that a fault names by id, if any.
    pub fn fault_broker(&self, fault: usize) -> Option<i32> {
        match self.spec.faults[fault].kind.broker() {
            Some(BrokerRef::Id(id)) => Some(id),
            _ => None,
        }
    }

    /// Returns the actor's role and name: `producer p`, `broker 2`.
    pub fn long(&self, actor: Actor) -> String {
        let name = self.short(actor);
        match actor {
            Actor::Producer(_) => format!("producer {name}"),
            Actor::Broker(id) => format!("broker {id}"),
            Actor::Mirror(_) => format!("mirror {name}"),
            Actor::ShareGroup(_) => format!("share group {name}"),
            Actor::Faults => name,
        }
    }

    /// Returns the actor's name in the scenario, or `b2` for broker 2.
    pub fn short(&self, actor: Actor) -> String {
        match actor {
            Actor::Producer(index) => self.spec.producers[index].name.clone(),
            Actor::Broker(id) => format!("b{id}"),
            Actor::Mirror(index) => self.spec.lag.mirrors[index].name.clone(),
            Actor::ShareGroup(index) => self.spec.lag.share_groups[index].name.clone(),
            Actor::Faults => "faults".to_owned(),
        }
    }
}
