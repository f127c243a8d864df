//! The resources that limit a cluster, and how much they were used.

use serde::Serialize;

use crate::engine::SimTime;
use crate::spec::{BrokerSpec, Node};

/// A resource counts as full in each second in which at least this share of it is used.
pub const FULL: f64 = 0.9;
const SECOND_NS: u64 = 1_000_000_000;

/// Something that carries only a limited number of bytes per second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum Resource {
    /// The receiving side of a network card.
    #[strum(to_string = "the inbound network of {0}")]
    Inbound(Node),
    /// The sending side of a network card.
    #[strum(to_string = "the outbound network of {0}")]
    Outbound(Node),
    /// The disk of the broker with this id.
    #[strum(to_string = "the disk of broker {0}")]
    Disk(i32),
    /// One direction of the link between two racks.
    #[strum(to_string = "the link from rack {from} to rack {to}")]
    RackLink {
        /// The name of the sending rack.
        from: String,
        /// The name of the receiving rack.
        to: String,
    },
    /// The window of a connection that carries records from one node to another.
    #[strum(to_string = "the socket buffer from {from} to {to}")]
    SocketBuffer {
        /// The node that sends the records.
        from: Node,
        /// The node that receives them.
        to: Node,
        /// The Kafka settings of the two buffers, the smaller first.
        settings: [&'static str; 2],
    },
}

impl Resource {
    /// Returns whether it belongs to one of these brokers, or lies between two of them.
    pub(crate) fn serves(&self, brokers: &[&BrokerSpec]) -> bool {
        let has_node = |node: &Node| brokers.iter().any(|it| *node == Node::Broker(it.id));
        let has_rack = |rack| brokers.iter().any(|it| it.rack.as_ref() == Some(rack));
        match self {
            Resource::Inbound(node) | Resource::Outbound(node) => has_node(node),
            Resource::Disk(id) => has_node(&Node::Broker(*id)),
            Resource::RackLink { from, to } => has_rack(from) && has_rack(to),
            Resource::SocketBuffer { from, to, .. } => has_node(from) && has_node(to),
        }
    }
}

/// The use of a resource over a whole run.
#[derive(Clone, Debug, PartialEq)]
pub struct ResourceUsage {
    /// The measured resource. It displays as a noun phrase.
    pub resource: Resource,
    /// The bytes that it carried, including headers. A socket buffer counts from the first that it delayed.
    pub bytes: u64,
    /// The sum of the whole seconds in which it was at least 90 % used, in nanoseconds.
    pub full_ns: u64,
    /// The start of the first such second.
    pub first_full: Option<SimTime>,
    /// The end of the last one.
    pub last_full: Option<SimTime>,
    /// The largest share of it that was used within one second, from 0 to 1.
    pub peak: f64,
}

/// The mean use of a card, a disk or a link between racks since the previous sample.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Utilisation<'a> {
    /// The measured resource. It displays as a noun phrase.
    pub resource: &'a Resource,
    /// The mean rate. On the network it includes headers.
    pub bytes_per_s: f64,
    /// Bytes per second at the time of the sample; `None` while it has no limit.
    pub capacity: Option<u64>,
    /// From 0 to 1.
    pub share: f64,
}

/// Measures how busy a resource is in each second of the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter {
    pub bytes: f64,
    /// The current second, counted from 0, and the nanoseconds of it that were used.
    second: u64,
    busy_ns: f64,
    full_seconds: u64,
    /// The first full second, and the one after the last.
    full: Option<(u64, u64)>,
    peak: f64,
}

impl Meter {
    /// Records that `share` of the resource was used during a period. The part before the
    /// current second is ignored.
    #[inline]
    pub(crate) fn add(&mut self, from: SimTime, until: SimTime, share: f64) {
        let mut from = from.as_nanos().max(self.second.saturating_mul(SECOND_NS));
        let until = until.as_nanos().max(from);
        while until / SECOND_NS > self.second {
            let end = (self.second + 1) * SECOND_NS;
            self.busy_ns += end.saturating_sub(from) as f64 * share;
            from = from.max(end);
            self.close(self.busy_ns / 1e9, 1);
            self.second = from / SECOND_NS;
            if from.is_multiple_of(SECOND_NS) {
                let seconds = (until - from) / SECOND_NS;
                self.close(share, seconds);
                from += seconds * SECOND_NS;
            }
        }
        self.busy_ns += (until - from) as f64 * share;
    }

    /// Ends a number of seconds in which `share` was used.
    fn close(&mut self, share: f64, seconds: u64) {
        let (first, end) = (self.second, self.second + seconds);
        if seconds > 0 {
            self.peak = self.peak.max(share.min(1.0));
        }
        if seconds > 0 && share >= FULL {
            self.full_seconds += seconds;
            self.full = Some((self.full.map_or(first, |(first, _)| first), end));
        }
        self.second = end;
        self.busy_ns = 0.0;
    }

    /// Returns the totals for a run that ends at `end`.
    pub(crate) fn usage(mut self, resource: Resource, end: SimTime) -> ResourceUsage {
        self.close(self.busy_ns / 1e9, 1);
        // A socket buffer is booked in advance, and so can be full beyond the end.
        let last = self.full.map(|(_, last)| SimTime::from_secs(last));
        let beyond = last.map_or(0, |last| last.as_secs().saturating_sub(end.as_secs()));
        let full_ns = (self.full_seconds.saturating_sub(beyond)).saturating_mul(SECOND_NS);
        let full = self.full.filter(|_| full_ns > 0);
        ResourceUsage {
            resource,
            bytes: self.bytes.round() as u64,
            full_ns,
            first_full: full.map(|(first, _)| SimTime::from_secs(first)),
            last_full: full.and(last).map(|last| last.min(end)),
            peak: self.peak,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_seconds_that_are_nearly_all_used_count_as_full() {
        let (mut meter, ms) = (Meter::default(), SimTime::from_millis);
        meter.add(ms(500), ms(3_950), 1.0);
        meter.add(ms(7_000), ms(9_000), 0.5);
        meter.add(ms(20_050), ms(21_200), 1.0);
        let usage = meter.usage(Resource::Disk(1), ms(30_000));
        assert_eq!((usage.full_ns, usage.peak), (4 * SECOND_NS, 1.0));
        assert_eq!(usage.first_full, Some(ms(1_000)));
        assert_eq!(usage.last_full, Some(ms(21_000)));
    }
}
