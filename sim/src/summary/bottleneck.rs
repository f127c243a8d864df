//! The resources and throttles that limited a run.
//!
//! A *resource* is a network card, a link between racks, a disk or a socket buffer. It is *full* while its whole
//! throughput is in use.

use std::cmp::Reverse;

use super::RunSummary;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Resource, ResourceUsage};

/// A shorter time at the limit is no bottleneck, because one large response can cause it.
const TIME_MIN: SimDuration = SimDuration::from_secs(2);

/// The type of a [`Bottleneck`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum LimitKind {
    /// A network card, or a link between racks.
    Network,
    /// The throughput of a broker's disk.
    Disk,
    /// The TCP window of one connection.
    SocketBuffer,
    /// A replication throttle (KIP-73).
    Throttle,
}

impl LimitKind {
    pub(crate) fn of(resource: &Resource) -> Self {
        match resource {
            Resource::Disk(_) => LimitKind::Disk,
            Resource::SocketBuffer { .. } => LimitKind::SocketBuffer,
            _ => LimitKind::Network,
        }
    }
}

/// A resource that was full, or a throttle that held back replicas, for at least 2 s in all.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Bottleneck {
    /// A noun phrase, such as `the inbound network of broker 3`.
    pub name: String,
    /// The type of the resource or throttle.
    pub kind: LimitKind,
    /// The total time for which it was the limit.
    pub time: SimDuration,
    /// When it first was the limit.
    pub first_at: SimTime,
    /// The Kafka setting that raises the limit. A socket buffer has two, joined by "and".
    pub setting: Option<String>,
}

impl RunSummary {
    /// Returns the bottlenecks, the longest first.
    pub fn bottlenecks(&self) -> Vec<Bottleneck> {
        let resources = self.full_resources().map(|usage| {
            let setting = match usage.resource {
                Resource::SocketBuffer { settings, .. } => Some(settings.join(" and ")),
                _ => None,
            };
            Bottleneck {
                name: usage.resource.to_string(),
                kind: LimitKind::of(&usage.resource),
                time: SimDuration::from_nanos(usage.full_ns),
                first_at: usage.first_full.unwrap_or_default(),
                setting,
            }
        });

        let throttles = self.throttled.iter().map(|usage| Bottleneck {
            name: format!("the {} throttle of broker {}", usage.side, usage.broker),
            kind: LimitKind::Throttle,
            time: SimDuration::from_nanos(usage.limited_ns),
            first_at: usage.first_limited.unwrap_or_default(),
            setting: Some(format!("{}.replication.throttled.rate", usage.side)),
        });
        let throttles = throttles.filter(|throttle| throttle.time >= TIME_MIN);

        let mut all: Vec<_> = resources.chain(throttles).collect();
        all.sort_by_key(|bottleneck| Reverse(bottleneck.time));
        all
    }

    pub(crate) fn resources_of(&self, kind: LimitKind) -> impl Iterator<Item = &ResourceUsage> {
        self.resources
            .iter()
            .filter(move |usage| LimitKind::of(&usage.resource) == kind)
    }

    /// Returns the resources that were full for long enough to be bottlenecks.
    pub(crate) fn full_resources(&self) -> impl Iterator<Item = &ResourceUsage> {
        self.resources
            .iter()
            .filter(|usage| usage.full_ns >= TIME_MIN.as_nanos())
    }
}
