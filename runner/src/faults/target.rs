//! The nodes that have a [`Role`] in one cluster, and the `[[fault]]` table that hits them.

use std::fmt;

use isrlab_scenarios::file::{BrokerRef, Fault, FaultKind, ListedBroker, Node, ScenarioFile};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{ClusterSpec, FailoverCause};
use itertools::{Itertools, chain};

use super::table::{Kind, Role, SLOW_DISK_EXTRA};

/// The time in which records are written before the first fault.
pub(crate) const WRITE_TIME: SimDuration = SimDuration::from_secs(5);
/// A later fault keeps this distance from the limits of its start.
pub(crate) const MARGIN: SimDuration = SimDuration::from_secs(1);

/// The nodes that a fault hits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Target {
    /// The brokers with these ids; at least one.
    Brokers(Vec<i32>),
    /// The rack with this name, and the ids of its brokers.
    Rack(String, Vec<i32>),
    /// An active controller that is no broker.
    Controller,
}

impl Target {
    /// Returns the replicas with a `role`; `None` if there are none.
    pub(crate) fn among(replicas: &[i32], role: Role) -> Option<Target> {
        let ids = role.among(replicas);
        (!ids.is_empty()).then(|| Target::Brokers(ids.to_vec()))
    }

    pub(crate) fn rack(name: &str, spec: &ClusterSpec) -> Target {
        let brokers = spec.brokers.iter();
        let in_rack = brokers.filter(|broker| broker.rack.as_deref() == Some(name));
        Target::Rack(name.to_owned(), in_rack.map(|broker| broker.id).collect())
    }

    /// Returns the ids of its brokers.
    pub(crate) fn ids(&self) -> &[i32] {
        match self {
            Target::Brokers(ids) | Target::Rack(_, ids) => ids,
            Target::Controller => &[],
        }
    }

    /// Returns a fault of the cluster `spec`, which `file` describes. It is named after its `kind`.
    ///
    /// Returns `None` if that kind cannot hit this target. For example, a disk is lost on one broker only.
    pub(crate) fn fault(
        &self,
        kind: Kind,
        at: SimDuration,
        length: SimDuration,
        file: &ScenarioFile,
        spec: &ClusterSpec,
    ) -> Option<Fault> {
        if *self == Target::Controller {
            return controller_fault(kind, at, length, spec);
        }
        if kind == Kind::DiskLoss && !matches!(self, Target::Brokers(ids) if ids.len() == 1) {
            return None;
        }

        let mut fault = timed(kind.fault_kind(), at, length, spec);
        let brokers = self.ids().iter().copied();
        if fault.kind != FaultKind::Partition {
            fault.extra = (kind == Kind::SlowDisk).then_some(SLOW_DISK_EXTRA.into());
            match (self, self.ids()) {
                // Only a fault that names the rack also hits its dedicated voters.
                (Target::Rack(name, _), _) => fault.rack = Some(name.clone()),
                (_, &[id]) => fault.broker = Some(BrokerRef::Id(id)),
                _ => fault.brokers = brokers.map(ListedBroker::Id).collect(),
            }
            return Some(fault);
        }

        fault.from = match (self, kind) {
            (Target::Rack(name, _), Kind::Isolation) => vec![Node::Rack(name.clone())],
            _ => brokers.map(Node::Broker).collect(),
        };
        fault.to = match kind {
            Kind::CutFromBrokers => {
                let all = spec.brokers.iter().map(|broker| broker.id);
                let others = all.filter(|id| !self.ids().contains(id));
                others.map(Node::Broker).collect()
            }
            Kind::CutFromController => vec![Node::Controller],
            Kind::CutFromClients => clients(file).collect(),
            _ => Vec::new(),
        };
        // An empty `to` stands for all other nodes.
        (fault.to.is_empty() == (kind == Kind::Isolation)).then_some(fault)
    }
}

/// Writes `broker 1`, `brokers 2 3`, `rack a` or `controller`.
impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Brokers(ids) if ids.len() == 1 => write!(f, "broker {}", ids[0]),
            Target::Brokers(ids) => write!(f, "brokers {}", ids.iter().format(" ")),
            Target::Rack(name, _) => write!(f, "rack {name}"),
            Target::Controller => f.write_str("controller"),
        }
    }
}

/// Returns a fault without a target. It lasts for `length`, or its brokers stay down for that time.
pub(crate) fn timed(
    kind: FaultKind,
    at: SimDuration,
    length: SimDuration,
    spec: &ClusterSpec,
) -> Fault {
    let mut fault = Fault {
        name: kind.name(),
        kind,
        at: at.into(),
        length: kind.accepts("for").then_some(length.into()),
        ..Fault::default()
    };
    let downtime = length.max(restart_after_min(&fault, spec));
    fault.restart_after = kind.accepts("restart.after").then_some(downtime.into());
    fault
}

/// Returns the shortest `restart.after` with which the brokers of a fault return. With ZooKeeper, a killed broker
/// exits if it restarts within its old session. The run could then not test recovery.
pub(crate) fn restart_after_min(fault: &Fault, spec: &ClusterSpec) -> SimDuration {
    if fault.kind.kills_brokers() || fault.crash == Some(true) {
        spec.replication.restart_after_min(&spec.profile)
    } else {
        SimDuration::ZERO
    }
}

/// Returns a fault of an active controller that is no broker. It has no logs and no clients, so few kinds differ.
fn controller_fault(
    kind: Kind,
    at: SimDuration,
    length: SimDuration,
    spec: &ClusterSpec,
) -> Option<Fault> {
    let has_voters = !spec.quorum.voters.is_empty();
    let failover = |how, length| Fault {
        how: Some(how),
        ..timed(FaultKind::ControllerFailover, at, length, spec)
    };

    // The end of this fault is the start of the next controller, which does not wait for the old one to return.
    let takeover = if spec.profile.controller.has_zookeeper() {
        spec.replication.session_timeout(&spec.profile)
    } else if has_voters {
        election_time(spec)
    } else {
        length
    };

    match kind {
        Kind::Crash => Some(failover(FailoverCause::Crash, length.min(takeover))),
        Kind::Pause => Some(failover(FailoverCause::Pause, length)),
        // With voters, this cut would follow each new controller. The old one alone is as silent as in a pause.
        Kind::Isolation if !has_voters => Some(Fault {
            from: vec![Node::Controller],
            ..timed(FaultKind::Partition, at, length, spec)
        }),
        _ => None,
    }
}

/// Returns the names that stand for all clients in a network partition.
fn clients(file: &ScenarioFile) -> impl Iterator<Item = Node> {
    let names = chain!(
        file.producers.iter().map(|producer| &producer.name),
        file.consumers.iter().map(|consumer| &consumer.name),
        file.mirrors.iter().map(|mirror| &mirror.name),
        file.share_groups.iter().map(|group| &group.name),
    );
    names.cloned().map(Node::Client)
}

/// Returns how long the voters can need to replace the active one, if the first vote is split.
fn election_time(spec: &ClusterSpec) -> SimDuration {
    spec.replication.quorum_fetch_timeout + spec.replication.quorum_election_timeout * 2
}

/// Returns how long a leader can need to remove a follower whose heartbeats continue. It checks twice in each lag time.
pub(crate) fn removal_time(spec: &ClusterSpec) -> SimDuration {
    spec.replication.replica_lag_time_max * 3 / 2
}

/// Returns how long Kafka can need to remove a broker from the ISR that has fallen silent.
pub(crate) fn fencing_time(spec: &ClusterSpec) -> SimDuration {
    let settings = &spec.replication;
    let by_session = settings
        .session_timeout(&spec.profile)
        .min(settings.replica_lag_time_max * 2);
    if spec.quorum.voters.is_empty() {
        by_session
    } else {
        // The fault can take the active voter too.
        by_session + election_time(spec)
    }
}
