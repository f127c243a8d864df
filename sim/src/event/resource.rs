//! The resources that limit a cluster, and how much they were used.
//!
//! A *share* is the used fraction of a resource's capacity, from 0 to 1. A [`Meter`] averages it over each whole
//! second of the run. For example, a disk that is fully used from 0.5 s to 3.95 s is *full* from 1 s to 4 s:
//! its first second has a share of only 0.5, and its last one of 0.95.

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
        let has_node = |node: &Node| {
            brokers
                .iter()
                .any(|broker| *node == Node::Broker(broker.id))
        };
        let has_rack = |rack| {
            brokers
                .iter()
                .any(|broker| broker.rack.as_ref() == Some(rack))
        };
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
    /// The used fraction of the capacity, from 0 to 1.
    pub share: f64,
}

/// The seconds in which a resource was full. Seconds that were not can lie between them.
#[derive(Clone, Copy, Debug)]
struct FullSeconds {
    /// The first full second, counted from 0.
    first: u64,
    /// The second after the last full one.
    end: u64,
    count: u64,
}

/// Measures how busy a resource is in each second of the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter {
    /// The bytes that the resource has carried. The owner of the meter adds them.
    pub bytes: f64,
    /// The current second, counted from 0.
    current_second: u64,
    /// The nanoseconds of the current second that were used.
    busy_ns: f64,
    full: Option<FullSeconds>,
    /// The largest share of any second that has ended.
    peak: f64,
}

impl Meter {
    /// Records that `share` of the resource was used during a period. The part before the
    /// current second is ignored.
    #[inline]
    pub(crate) fn add(&mut self, from: SimTime, until: SimTime, share: f64) {
        let mut from = from
            .as_nanos()
            .max(self.current_second.saturating_mul(SECOND_NS));
        let until = until.as_nanos().max(from);

        while until / SECOND_NS > self.current_second {
            // The period reaches the end of the current second, so the share of that second is final.
            let end = (self.current_second + 1) * SECOND_NS;
            self.busy_ns += end.saturating_sub(from) as f64 * share;
            from = from.max(end);
            self.finish_seconds(self.busy_ns / 1e9, 1);

            // Skip the idle seconds before the period. Its whole seconds have the same share, and end together.
            self.current_second = from / SECOND_NS;
            if from.is_multiple_of(SECOND_NS) {
                let seconds = (until - from) / SECOND_NS;
                self.finish_seconds(share, seconds);
                from += seconds * SECOND_NS;
            }
        }

        self.busy_ns += (until - from) as f64 * share;
    }

    /// Ends a number of seconds in which `share` was used.
    fn finish_seconds(&mut self, share: f64, seconds: u64) {
        let first = self.current_second;
        let end = first + seconds;
        if seconds > 0 {
            self.peak = self.peak.max(share.min(1.0));
        }
        if seconds > 0 && share >= FULL {
            let full = self.full.get_or_insert(FullSeconds {
                first,
                end,
                count: 0,
            });
            full.end = end;
            full.count += seconds;
        }

        self.current_second = end;
        self.busy_ns = 0.0;
    }

    /// Returns the totals for a run that ends at `end`.
    pub(crate) fn usage(mut self, resource: Resource, end: SimTime) -> ResourceUsage {
        self.finish_seconds(self.busy_ns / 1e9, 1);
        let mut usage = ResourceUsage {
            resource,
            bytes: self.bytes.round() as u64,
            full_ns: 0,
            first_full: None,
            last_full: None,
            peak: self.peak,
        };
        let Some(full) = self.full else {
            return usage;
        };

        // A socket buffer is booked in advance, and so can be full beyond the end.
        let full_until = SimTime::from_secs(full.end);
        let seconds_beyond = full_until.as_secs().saturating_sub(end.as_secs());
        let seconds = full.count.saturating_sub(seconds_beyond);
        if seconds > 0 {
            usage.full_ns = seconds.saturating_mul(SECOND_NS);
            usage.first_full = Some(SimTime::from_secs(full.first));
            usage.last_full = Some(full_until.min(end));
        }
        usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_seconds_that_are_nearly_all_used_count_as_full() {
        let mut meter = Meter::default();
        let ms = SimTime::from_millis;
        meter.add(ms(500), ms(3_950), 1.0);
        meter.add(ms(7_000), ms(9_000), 0.5);
        meter.add(ms(20_050), ms(21_200), 1.0);
        let usage = meter.usage(Resource::Disk(1), ms(30_000));
        assert_eq!((usage.full_ns, usage.peak), (4 * SECOND_NS, 1.0));
        assert_eq!(usage.first_full, Some(ms(1_000)));
        assert_eq!(usage.last_full, Some(ms(21_000)));
    }
}
