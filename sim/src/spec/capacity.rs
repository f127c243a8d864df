//! The limits of machines and of the network between racks. Rates are in bytes per second.

use super::{BrokerFault, ClusterSpec, FaultEffect, LinkSpec, ThrottleSide};

/// The size of a broker's page cache unless the scenario sets it: 16 GB.
const DEFAULT_PAGE_CACHE_BYTES: u64 = 16_000_000_000;

/// The limits of a broker's machine. `None` means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineSpec {
    /// The rate at which the network card receives, including the headers of Ethernet, IP and TCP.
    pub inbound: Option<u64>,
    /// The rate at which the network card sends, including the headers of Ethernet, IP and TCP.
    pub outbound: Option<u64>,
    /// The throughput of its disk, for reads and writes together.
    pub disk: Option<u64>,
    /// The bytes of the latest records that it reads without its disk.
    pub page_cache: u64,
}

impl MachineSpec {
    fn has_limit(&self) -> bool {
        self.inbound.is_some() || self.outbound.is_some() || self.disk.is_some()
    }
}

impl Default for MachineSpec {
    fn default() -> Self {
        MachineSpec {
            inbound: None,
            outbound: None,
            disk: None,
            page_cache: DEFAULT_PAGE_CACHE_BYTES,
        }
    }
}

/// The machine of a producer or consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientHost {
    /// Selects the [`RackLink`] to brokers in other racks. With `None`, none applies.
    pub rack: Option<String>,
    /// The capacity of its network card in each direction; `None` for no limit.
    pub bandwidth: Option<u64>,
}

/// The links between nodes in different racks.
#[derive(Clone, Debug, PartialEq)]
pub struct RackLink {
    /// The two racks, in any order; `None` for every pair.
    pub racks: Option<[String; 2]>,
    /// The settings of the links from followers to leaders.
    pub follower: LinkSpec,
    /// The settings of the links from producers and consumers to brokers.
    pub producer: LinkSpec,
    /// The rate that all connections from one rack to the other share; `None` for no limit.
    pub capacity: Option<u64>,
}

impl ClusterSpec {
    /// Whether a card, a disk or a link between racks has a capacity at some time of the run.
    pub fn has_shared_limits(&self) -> bool {
        let producers = self.producers.iter().map(|producer| &producer.host);
        self.brokers.iter().any(|broker| broker.machine.has_limit())
            || producers
                .chain(self.consumers.iter().map(|consumer| &consumer.host))
                .any(|host| host.bandwidth.is_some())
            || self.links.racks.iter().any(|link| link.capacity.is_some())
            || self
                .faults
                .iter()
                .any(|fault| fault.effect.device().is_some())
    }

    /// Whether it has shared limits, or replicas that a throttle applies to.
    pub fn has_limits(&self) -> bool {
        self.has_shared_limits() || self.has_throttle()
    }

    /// Whether any broker has a throttle rate for this side at some time of the run.
    pub fn has_throttle_rate(&self, side: ThrottleSide) -> bool {
        let mut changes = self.faults.iter().flat_map(|fault| match &fault.effect {
            FaultEffect::Brokers(_, BrokerFault::Throttle(rates)) => &rates[..],
            _ => &[],
        });
        self.replication.throttled_rate(side).is_some()
            || changes.any(|&(changed, rate)| changed == side && rate.is_some())
    }

    pub(crate) fn has_throttle(&self) -> bool {
        self.brokers
            .iter()
            .any(|broker| !broker.throttled_replicas.is_empty())
    }
}
