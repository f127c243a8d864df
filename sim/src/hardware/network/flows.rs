//! Flows that share resources, by weighted max-min fairness.
//!
//! A *flow* is one message that is being transmitted. Each has a constant rate until a flow starts or
//! ends, or a capacity changes. SimGrid models TCP in the same way (Velho et al., "On the validity of
//! flow-level TCP network models for grid and cloud simulations", 2013).
//!
//! Rates are in bytes per nanosecond. Only the basic operations of IEEE 754 are used, in a fixed order,
//! so the results are the same on every machine.

use smallvec::SmallVec;

use crate::engine::{SimDuration, SimTime};
use crate::event::{Meter, Resource, ResourceUsage, Utilisation};

/// Ethernet frames of 1,514 bytes carry 1,448 bytes of a TCP stream with timestamps.
const WIRE_BYTES_PER_BYTE: f64 = 1_514.0 / 1_448.0;
/// A queue holds packets for at most this long. Beyond that it drops them, and TCP slows down.
const QUEUE_MAX_NS: f64 = 50e6;
/// The rate of a flow that nothing limits.
const RATE_MAX: f64 = 1e9;
/// A flow with fewer bytes left is complete. This absorbs rounding errors.
const BYTES_MIN: f64 = 1e-3;

/// The index of a resource in [`Flows`].
pub(super) type ResourceId = usize;

#[derive(Clone, Debug)]
struct Shared {
    resource: Resource,
    /// Bytes per second. The smallest applies: the machine's own, or that of an active fault.
    limits: Vec<u64>,
    /// The smallest limit as a rate; infinite if there is none.
    capacity: f64,
    /// The rate of all flows, and its share of the capacity.
    load: f64,
    share: f64,
    /// For [`Flows::share_out`]: the weights of the flows without a rate.
    demand: f64,
    /// The bytes in its queue: one window of each flow whose bottleneck it is.
    queued: f64,
    meter: Meter,
    /// The bytes since the previous sample.
    unsampled_bytes: f64,
    /// The busy time since the previous sample.
    unsampled_busy_ns: f64,
}

impl Shared {
    fn is_disk(&self) -> bool {
        matches!(self.resource, Resource::Disk(_))
    }
}

#[derive(Clone, Debug)]
struct Flow<K> {
    key: K,
    /// Each resource, with the bytes that it carries for one byte of the message.
    costs: SmallVec<[(ResourceId, f64); 5]>,
    bytes_left: f64,
    window: f64,
    weight: f64,
    rate_max: f64,
    rate: f64,
    bottleneck: Option<ResourceId>,
}

/// A message that starts to be transmitted.
pub(super) struct Transfer<'a> {
    pub bytes: u64,
    /// The resources that carry all of it.
    pub route: &'a [ResourceId],
    /// The sender's disk, and the bytes that are read from it.
    pub read: Option<(ResourceId, u64)>,
    /// The most unacknowledged bytes of its connection.
    pub window: u64,
    /// The time that it takes if it shares nothing.
    pub time_min: SimDuration,
}

/// The resources, and the flows that use them. A key of type `K` identifies a flow.
#[derive(Clone, Debug, Default)]
pub(super) struct Flows<K> {
    resources: Vec<Shared>,
    /// The resources that have a load.
    busy: Vec<ResourceId>,
    flows: Vec<Flow<K>>,
    /// The rates are out of date.
    has_changed: bool,
    /// The time up to which the flows have progressed.
    now: SimTime,
    sampled_at: SimTime,
}

impl<K: Copy + PartialEq> Flows<K> {
    /// Adds a resource with a limit in bytes per second, or with none so far.
    pub(crate) fn add_resource(&mut self, resource: Resource, limit: Option<u64>) -> ResourceId {
        self.resources.push(Shared {
            resource,
            limits: Vec::new(),
            capacity: f64::INFINITY,
            load: 0.0,
            share: 0.0,
            demand: 0.0,
            queued: 0.0,
            meter: Meter::default(),
            unsampled_bytes: 0.0,
            unsampled_busy_ns: 0.0,
        });
        let id = self.resources.len() - 1;
        if let Some(limit) = limit {
            self.set_limit(id, limit, true);
        }
        id
    }

    /// Adds a limit in bytes per second to those of a resource, or removes it.
    pub(crate) fn set_limit(&mut self, id: ResourceId, limit: u64, applies: bool) {
        let Shared {
            limits, capacity, ..
        } = &mut self.resources[id];
        if applies {
            limits.push(limit);
        } else if let Some(index) = limits.iter().position(|&other| other == limit) {
            limits.remove(index);
        }
        *capacity = limits
            .iter()
            .min()
            .map_or(f64::INFINITY, |&limit| limit as f64 / 1e9);
        self.has_changed = true;
    }

    pub(crate) fn is_limited(&self, id: ResourceId) -> bool {
        self.resources[id].capacity.is_finite()
    }

    /// Returns how long a packet waits in the queues of a route.
    pub(crate) fn queueing_delay(&self, route: &[ResourceId]) -> SimDuration {
        let queues = route.iter().map(|&id| &self.resources[id]);
        let nanos = queues.map(|it| (it.queued / it.capacity).min(QUEUE_MAX_NS));
        let nanos: f64 = nanos.sum();
        SimDuration::from_nanos(nanos as u64)
    }

    pub(crate) fn start(&mut self, key: K, transfer: &Transfer<'_>) {
        let bytes = transfer.bytes as f64;
        let (mut costs, mut queues) = (SmallVec::new(), 0.0f64);
        for &id in transfer.route {
            let shared = &self.resources[id];
            if shared.is_disk() {
                costs.push((id, 1.0));
            } else {
                costs.push((id, WIRE_BYTES_PER_BYTE));
                queues += f64::from(shared.capacity.is_finite());
            }
        }
        let read = transfer.read.filter(|&(_, read)| read > 0);
        costs.extend(read.map(|(disk, read)| (disk, read as f64 / bytes)));
        self.flows.push(Flow {
            key,
            costs,
            bytes_left: bytes,
            window: transfer.window as f64,
            // The share of a TCP connection is inversely proportional to its round trip. Under load
            // that is mostly the time in queues, and each limited card or link has one.
            weight: 1.0 / queues.max(1.0),
            rate_max: (bytes / transfer.time_min.as_nanos() as f64).min(RATE_MAX),
            rate: 0.0,
            bottleneck: None,
        });
        self.has_changed = true;
    }

    pub(crate) fn cancel(&mut self, key: K) {
        self.flows.retain(|flow| flow.key != key);
        self.has_changed = true;
    }

    /// Lets all flows run until `now` at their current rates.
    pub(crate) fn progress(&mut self, now: SimTime) {
        if now <= self.now {
            return;
        }
        let nanos = (now - self.now).as_nanos() as f64;
        for flow in &mut self.flows {
            flow.bytes_left -= flow.rate * nanos;
        }
        for &id in &self.busy {
            let shared = &mut self.resources[id];
            shared.meter.add(self.now, now, shared.share);
            shared.meter.bytes += shared.load * nanos;
            shared.unsampled_bytes += shared.load * nanos;
            shared.unsampled_busy_ns += shared.share * nanos;
        }
        self.now = now;
    }

    /// Removes a flow that has no bytes left, and returns its key.
    pub(crate) fn pop_complete(&mut self) -> Option<K> {
        let is_complete = |flow: &Flow<K>| flow.bytes_left < BYTES_MIN;
        let index = self.flows.iter().position(is_complete)?;
        self.has_changed = true;
        Some(self.flows.remove(index).key)
    }

    /// Updates the rates, and returns when the next flow completes.
    pub(crate) fn next_completion(&mut self) -> Option<SimTime> {
        if std::mem::take(&mut self.has_changed) {
            self.share_out();
        }
        let times = self.flows.iter().map(|flow| flow.bytes_left / flow.rate);
        let nanos = times.reduce(f64::min)?;
        Some(self.now + SimDuration::from_nanos((nanos as u64).saturating_add(1)))
    }

    /// Gives each flow its rate, by progressive filling: all rates rise in proportion to their weights,
    /// and a flow stops rising when one of its resources is full.
    fn share_out(&mut self) {
        let Flows {
            resources,
            busy,
            flows,
            ..
        } = self;
        for id in busy.drain(..) {
            let shared = &mut resources[id];
            shared.load = 0.0;
            shared.share = 0.0;
            shared.demand = 0.0;
            shared.queued = 0.0;
        }
        for flow in flows.iter() {
            for &(id, cost) in &flow.costs {
                if resources[id].demand == 0.0 {
                    busy.push(id);
                }
                resources[id].demand += flow.weight * cost;
            }
        }
        // A level is a rate divided by its weight. The flows before `rising` have their final rates.
        let (mut rising, mut level) = (0, 0.0);
        while rising < flows.len() {
            let mut lowest = f64::INFINITY;
            for flow in &mut flows[rising..] {
                flow.rate = flow.rate_max / flow.weight;
                flow.bottleneck = None;
                for &(id, _) in &flow.costs {
                    let shared = &resources[id];
                    let full_at = (shared.capacity - shared.load) / shared.demand;
                    if full_at < flow.rate {
                        flow.rate = full_at;
                        flow.bottleneck = Some(id);
                    }
                }
                lowest = lowest.min(flow.rate);
            }
            level = lowest.max(level);
            let first = rising;
            for index in first..flows.len() {
                let flow = &mut flows[index];
                if flow.rate <= level * (1.0 + 1e-9) {
                    flow.rate = level * flow.weight;
                    for &(id, cost) in &flow.costs {
                        resources[id].load += flow.rate * cost;
                        resources[id].demand -= flow.weight * cost;
                    }
                    if let Some(id) = flow.bottleneck.filter(|&id| !resources[id].is_disk()) {
                        resources[id].queued += flow.window.min(flow.bytes_left);
                    }
                    flows.swap(rising, index);
                    rising += 1;
                }
            }
        }
        for &id in busy.iter() {
            let shared = &mut resources[id];
            shared.share = shared.load / shared.capacity;
        }
    }

    /// Reports the use of each resource since the previous call.
    pub(crate) fn sample(&mut self, at: SimTime, mut report: impl FnMut(&Utilisation<'_>)) {
        // Calling `progress` here would round the flows differently, and so change the run.
        let ahead = (at - self.now).as_nanos() as f64;
        let nanos = (at - std::mem::replace(&mut self.sampled_at, at)).as_nanos();
        for shared in &mut self.resources {
            let bytes = (shared.unsampled_bytes + shared.load * ahead).max(0.0);
            let busy_ns = (shared.unsampled_busy_ns + shared.share * ahead).max(0.0);
            shared.unsampled_bytes = -shared.load * ahead;
            shared.unsampled_busy_ns = -shared.share * ahead;
            report(&Utilisation {
                resource: &shared.resource,
                bytes_per_s: bytes * 1e9 / nanos.max(1) as f64,
                capacity: shared.limits.iter().copied().min(),
                share: (busy_ns / nanos.max(1) as f64).min(1.0),
            });
        }
    }

    pub(crate) fn usage(mut self, end: SimTime) -> impl Iterator<Item = ResourceUsage> {
        self.progress(end);
        let all = self.resources.into_iter();
        all.map(move |it| it.meter.usage(it.resource, end))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// This property defines max-min fairness (Bertsekas and Gallager, Data Networks, 6.5.2).
        #[test]
        fn every_flow_has_a_full_resource_on_which_no_flow_is_faster(
            limits in prop::collection::vec(1u64..10_000_000_000, 6),
            routes in prop::collection::vec(prop::collection::btree_set(0..6usize, 1..4), 1..20),
        ) {
            let mut flows = Flows::default();
            for &limit in &limits {
                flows.add_resource(Resource::Disk(0), Some(limit));
            }
            for (key, route) in routes.into_iter().enumerate() {
                let route = &Vec::from_iter(route);
                let time_min = SimDuration::ZERO;
                flows.start(key, &Transfer { bytes: 1_000, route, read: None, window: 0, time_min });
            }
            flows.next_completion();
            let rates = |id| {
                let users = flows.flows.iter().filter(move |flow| flow.costs.contains(&(id, 1.0)));
                users.map(|flow| flow.rate * 1e9)
            };
            let used = |id: usize| rates(id).sum::<f64>() / limits[id] as f64;
            prop_assert!((0..6).all(|id| used(id) < 1.000_001));
            for flow in &flows.flows {
                let is_fastest = |id| rates(id).all(|rate| rate < flow.rate * 1.000_001e9);
                prop_assert!(flow.costs.iter().any(|&(id, _)| used(id) > 0.999_999 && is_fastest(id)));
            }
        }
    }
}
