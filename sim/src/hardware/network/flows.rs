//! Flows that share resources, by weighted max-min fairness.
//!
//! A *flow* is one message that is being transmitted. Each has a constant rate until a flow starts or
//! ends, or a capacity changes. SimGrid models TCP in the same way (Velho et al., "On the validity of
//! flow-level TCP network models for grid and cloud simulations", 2013).
//!
//! For example, three flows of equal weight share a disk with 90 MB/s, and the network limits one of them to
//! 10 MB/s. All rates rise together until that flow stops at 10. The other two rise further, to 40 each.
//! The resource that stops a flow is its *bottleneck*. A flow's *level* is its rate divided by its weight.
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
/// Levels within this fraction of each other count as equal. This also absorbs rounding errors.
const LEVEL_TOLERANCE: f64 = 1e-9;

/// The index of a resource in [`Flows`].
pub(super) type ResourceId = usize;

/// A resource, with its limits and its current use.
#[derive(Clone, Debug)]
struct SharedResource {
    resource: Resource,
    /// The limits in bytes per second. The smallest applies: the machine's own, or that of an active fault.
    limits: Vec<u64>,
    /// The smallest limit as a rate; infinite if there is none.
    capacity: f64,
    /// The rate of all flows, and its share of the capacity.
    load: f64,
    share: f64,
    /// The load that the flows without a final rate would add at level 1. Only [`Flows::share_out`] needs it.
    demand: f64,
    /// The bytes in its queue: one window of each flow whose bottleneck it is.
    queued_bytes: f64,
    meter: Meter,
    /// The bytes since the previous sample.
    unsampled_bytes: f64,
    /// The busy time since the previous sample.
    unsampled_busy_ns: f64,
}

impl SharedResource {
    fn is_disk(&self) -> bool {
        matches!(self.resource, Resource::Disk(_))
    }

    fn update_capacity(&mut self) {
        let smallest = self.limits.iter().min();
        self.capacity = smallest.map_or(f64::INFINITY, |&limit| limit as f64 / 1e9);
    }
}

/// A message that is being transmitted.
#[derive(Clone, Debug)]
struct Flow<K> {
    key: K,
    /// Each resource, with the bytes that it carries for one byte of the message.
    costs: SmallVec<[(ResourceId, f64); 5]>,
    bytes_left: f64,
    /// The most unacknowledged bytes of the flow's connection.
    window: f64,
    /// Flows with the same bottleneck get rates in proportion to their weights.
    weight: f64,
    /// The rate that the flow would have if it shared nothing.
    rate_max: f64,
    rate: f64,
    /// The highest level that the flow can reach, as [`Flow::find_bottleneck`] last computed it.
    level_max: f64,
    /// The resource that limits the rate; `None` if `rate_max` does.
    bottleneck: Option<ResourceId>,
}

impl<K> Flow<K> {
    /// Finds the limit that this flow reaches first, if all flows without a final rate rise together.
    #[inline(always)]
    fn find_bottleneck(&mut self, resources: &[SharedResource]) {
        self.level_max = self.rate_max / self.weight;
        self.bottleneck = None;
        for &(id, _) in &self.costs {
            let shared = &resources[id];
            let full_at = (shared.capacity - shared.load) / shared.demand;
            if full_at < self.level_max {
                self.level_max = full_at;
                self.bottleneck = Some(id);
            }
        }
    }

    /// Gives the flow its final rate, and turns its demand on each resource into load.
    #[inline(always)]
    fn stop_rising(&mut self, level: f64, resources: &mut [SharedResource]) {
        self.rate = level * self.weight;
        for &(id, cost) in &self.costs {
            resources[id].load += self.rate * cost;
            resources[id].demand -= self.weight * cost;
        }

        if let Some(id) = self.bottleneck
            && !resources[id].is_disk()
        {
            resources[id].queued_bytes += self.window.min(self.bytes_left);
        }
    }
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
    resources: Vec<SharedResource>,
    /// The resources that have a load.
    busy: Vec<ResourceId>,
    flows: Vec<Flow<K>>,
    /// The rates are out of date.
    rates_are_stale: bool,
    /// The time up to which the flows have progressed.
    now: SimTime,
    sampled_at: SimTime,
}

impl<K: Copy + PartialEq> Flows<K> {
    /// Adds a resource with a limit in bytes per second, or with none so far.
    pub(crate) fn add_resource(&mut self, resource: Resource, limit: Option<u64>) -> ResourceId {
        self.resources.push(SharedResource {
            resource,
            limits: Vec::new(),
            capacity: f64::INFINITY,
            load: 0.0,
            share: 0.0,
            demand: 0.0,
            queued_bytes: 0.0,
            meter: Meter::default(),
            unsampled_bytes: 0.0,
            unsampled_busy_ns: 0.0,
        });

        let id = self.resources.len() - 1;
        if let Some(limit) = limit {
            self.add_limit(id, limit);
        }
        id
    }

    /// Adds a limit in bytes per second to those of a resource.
    pub(crate) fn add_limit(&mut self, id: ResourceId, limit: u64) {
        let shared = &mut self.resources[id];
        shared.limits.push(limit);
        shared.update_capacity();
        self.rates_are_stale = true;
    }

    /// Removes one limit of this many bytes per second from a resource, if it has one.
    pub(crate) fn remove_limit(&mut self, id: ResourceId, limit: u64) {
        let shared = &mut self.resources[id];
        if let Some(index) = shared.limits.iter().position(|&other| other == limit) {
            shared.limits.remove(index);
        }
        shared.update_capacity();
        self.rates_are_stale = true;
    }

    pub(crate) fn is_limited(&self, id: ResourceId) -> bool {
        self.resources[id].capacity.is_finite()
    }

    /// Returns how long a packet waits in the queues of a route.
    pub(crate) fn queueing_delay(&self, route: &[ResourceId]) -> SimDuration {
        let queues = route.iter().map(|&id| &self.resources[id]);
        let waits_ns =
            queues.map(|shared| (shared.queued_bytes / shared.capacity).min(QUEUE_MAX_NS));
        let nanos: f64 = waits_ns.sum();
        SimDuration::from_nanos(nanos as u64)
    }

    /// Adds a flow. It gets its rate at the next call of [`Self::next_completion`].
    pub(crate) fn start(&mut self, key: K, transfer: &Transfer<'_>) {
        let bytes = transfer.bytes as f64;
        let mut costs = SmallVec::new();
        let mut limited_queues = 0.0f64;
        for &id in transfer.route {
            let shared = &self.resources[id];
            if shared.is_disk() {
                costs.push((id, 1.0));
            } else {
                costs.push((id, WIRE_BYTES_PER_BYTE));
                if shared.capacity.is_finite() {
                    limited_queues += 1.0;
                }
            }
        }
        if let Some((disk, read_bytes)) = transfer.read
            && read_bytes > 0
        {
            costs.push((disk, read_bytes as f64 / bytes));
        }

        self.flows.push(Flow {
            key,
            costs,
            bytes_left: bytes,
            window: transfer.window as f64,
            // The share of a TCP connection is inversely proportional to its round trip. Under load
            // that is mostly the time in queues, and each limited card or link has one.
            weight: 1.0 / limited_queues.max(1.0),
            rate_max: (bytes / transfer.time_min.as_nanos() as f64).min(RATE_MAX),
            rate: 0.0,
            level_max: 0.0,
            bottleneck: None,
        });
        self.rates_are_stale = true;
    }

    /// Returns the resource that limits the rate of a flow; `None` if none does, or without that flow.
    pub(crate) fn bottleneck(&self, key: K) -> Option<&Resource> {
        let flow = self.flows.iter().find(|flow| flow.key == key)?;
        Some(&self.resources[flow.bottleneck?].resource)
    }

    pub(crate) fn cancel(&mut self, key: K) {
        self.flows.retain(|flow| flow.key != key);
        self.rates_are_stale = true;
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
        self.rates_are_stale = true;
        Some(self.flows.remove(index).key)
    }

    /// Updates the rates, and returns when the next flow completes.
    pub(crate) fn next_completion(&mut self) -> Option<SimTime> {
        if self.rates_are_stale {
            self.rates_are_stale = false;
            self.share_out();
        }

        let times = self.flows.iter().map(|flow| flow.bytes_left / flow.rate);
        let nanos = times.reduce(f64::min)?;
        // Round up, so that the flow has no bytes left by then.
        Some(self.now + SimDuration::from_nanos((nanos as u64).saturating_add(1)))
    }

    /// Gives each flow its rate, by progressive filling: all rates rise in proportion to their weights,
    /// and a flow stops rising when one of its resources is full.
    fn share_out(&mut self) {
        self.reset_loads();

        // The flows before `first_rising` have their final rates. Each round stops at least one more.
        let mut first_rising = 0;
        let mut level = 0.0;
        while first_rising < self.flows.len() {
            let rising = first_rising..self.flows.len();
            let mut lowest = f64::INFINITY;
            for flow in &mut self.flows[rising.clone()] {
                flow.find_bottleneck(&self.resources);
                lowest = lowest.min(flow.level_max);
            }
            // Rounding errors must not lower the level.
            level = lowest.max(level);

            for index in rising {
                let flow = &mut self.flows[index];
                if flow.level_max <= level * (1.0 + LEVEL_TOLERANCE) {
                    flow.stop_rising(level, &mut self.resources);
                    self.flows.swap(first_rising, index);
                    first_rising += 1;
                }
            }
        }

        for &id in &self.busy {
            let shared = &mut self.resources[id];
            shared.share = shared.load / shared.capacity;
        }
    }

    /// Clears the load of each resource, and sets its demand to that of all its flows.
    #[inline(always)]
    fn reset_loads(&mut self) {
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
            shared.queued_bytes = 0.0;
        }

        for flow in flows.iter() {
            for &(id, cost) in &flow.costs {
                // The first flow on a resource adds it to the list.
                if resources[id].demand == 0.0 {
                    busy.push(id);
                }
                resources[id].demand += flow.weight * cost;
            }
        }
    }

    /// Reports the use of each resource since the previous call.
    pub(crate) fn sample(&mut self, at: SimTime, mut report: impl FnMut(&Utilisation<'_>)) {
        // Calling `progress` here would round the flows differently, and so change the run.
        let ahead_ns = (at - self.now).as_nanos() as f64;
        let nanos = (at - self.sampled_at).as_nanos();
        self.sampled_at = at;

        for shared in &mut self.resources {
            let bytes = (shared.unsampled_bytes + shared.load * ahead_ns).max(0.0);
            let busy_ns = (shared.unsampled_busy_ns + shared.share * ahead_ns).max(0.0);
            // `progress` will add the time ahead again, and the next sample must not count it.
            shared.unsampled_bytes = -shared.load * ahead_ns;
            shared.unsampled_busy_ns = -shared.share * ahead_ns;
            report(&Utilisation {
                resource: &shared.resource,
                bytes_per_s: bytes * 1e9 / nanos.max(1) as f64,
                capacity: shared.limits.iter().copied().min(),
                share: (busy_ns / nanos.max(1) as f64).min(1.0),
            });
        }
    }

    /// Returns the use of each resource in a run that ends at `end`.
    pub(crate) fn usage(mut self, end: SimTime) -> impl Iterator<Item = ResourceUsage> {
        self.progress(end);
        self.resources
            .into_iter()
            .map(move |shared| shared.meter.usage(shared.resource, end))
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
                let route = &route.into_iter().collect::<Vec<_>>();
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
