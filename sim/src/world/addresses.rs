//! The addresses to which brokers send their requests for the controller (`NodeToControllerRequestThread`).
//!
//! A broker has one *channel* for each kind of request. A channel keeps the address of one voter until a request to it
//! fails, even if the broker has long learned of the next active controller. An old voter that runs or has stopped
//! refuses a request immediately. A voter that is paused, cut off or without power is *silent*, so the request waits.
//!
//! Heartbeats find that out within seconds. But the channel for AlterPartition is idle while no ISR changes, so the
//! next change can wait for 30 s, any time after the failover. Fetches of metadata follow the quorum, and never wait here.

use std::collections::BTreeMap;

use super::Cluster;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Change, Evidence, Observer};
use crate::hardware::network::{Envelope, Packet, Silence};
use crate::hardware::scheduled::Scheduled;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ConnectionId, Generation, Message};

/// A controller closes a connection after this time without a request (the default of `connections.max.idle.ms`).
const IDLE_TIME_MAX: SimDuration = SimDuration::from_secs(600);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Channel {
    /// Registrations and heartbeats.
    Lifecycle,
    AlterPartition,
    Directories,
}

impl Channel {
    const ALL: [Self; 3] = [Self::Lifecycle, Self::AlterPartition, Self::Directories];

    fn of(request: &Body) -> Option<Self> {
        match request {
            Body::Register(_) | Body::ApiVersions(_) | Body::Heartbeat { .. } => {
                Some(Self::Lifecycle)
            }
            Body::AlterPartition { .. } => Some(Self::AlterPartition),
            Body::AssignReplicasToDirs(_) => Some(Self::Directories),
            _ => None,
        }
    }
}

/// The state of one channel.
#[derive(Clone, Default)]
struct Address {
    /// The broker's process that has this channel.
    process: Generation,
    /// The index of the voter; `None` while the channel waits for an active controller.
    voter: Option<usize>,
    /// The latest connection that the broker has used for AlterPartition.
    connection: Generation,
    /// When an active controller last got a request. A run begins with idle channels.
    used_at: Option<SimTime>,
    waiting: Option<WaitingRequest>,
}

/// A request to a silent voter that is no longer active.
#[derive(Clone)]
struct WaitingRequest {
    message: Message,
    sent_at: SimTime,
    packet: Packet,
    /// Until then the voter cannot get the request, because the last packet was dropped.
    retransmits_at: SimTime,
    /// When the channel gives up the voter; `SimTime::MAX` if a timer of the broker does that.
    fails_at: SimTime,
}

/// The channels of all brokers. A cluster without voters has none.
#[derive(Clone, Default)]
pub(super) struct Addresses(BTreeMap<(BrokerIndex, Channel), Address>);

impl Addresses {
    /// Gives the channels of a broker's `process` the address of a `voter`.
    pub(super) fn open(&mut self, broker: BrokerIndex, process: Generation, voter: Option<usize>) {
        for channel in Channel::ALL {
            let address = Address {
                process,
                voter,
                ..Address::default()
            };
            self.0.insert((broker, channel), address);
        }
    }

    /// Gives the address of a `voter` that has become active to the channels that have none.
    pub(super) fn on_active(&mut self, voter: usize) {
        for address in self.0.values_mut() {
            address.voter.get_or_insert(voter);
        }
    }

    /// Whether an ISR change waits for an old voter.
    pub(super) fn delays_isr_change(&self) -> bool {
        let mut channels = self.0.iter();
        channels.any(|(&(_, channel), address)| {
            channel == Channel::AlterPartition && address.waiting.is_some()
        })
    }

    /// Returns the voter to which a broker sends a `request`, if its channel has an address.
    pub(super) fn voter_for(&self, broker: BrokerIndex, request: &Message) -> Option<usize> {
        self.0.get(&(broker, Channel::of(&request.body)?))?.voter
    }
}

impl Cluster {
    /// Returns a broker's `request` if it gets to the controller now. Keeps it if it has gone to a silent old voter.
    #[inline(never)]
    pub(super) fn address_request(
        &mut self,
        broker: BrokerIndex,
        request: Message,
        observer: &mut dyn Observer,
    ) -> Option<Message> {
        // The requests of a process that has ended wait no longer.
        if matches!(request.body, Body::Closed) {
            self.check_addresses(observer);
        }
        let Some(channel) = Channel::of(&request.body) else {
            return Some(request);
        };
        if request.generation != self.brokers[broker].incarnation() {
            return Some(request);
        }

        let key = (broker, channel);
        let active = self.quorum.active_voter();
        if self.addresses.0[&key].process != request.generation {
            self.addresses.open(broker, request.generation, active);
        }

        // After a timeout, the broker has closed the connection and looked up the controller again.
        let address = self.address(key);
        let has_timed_out = match request.body {
            Body::ApiVersions(_) => true,
            Body::AlterPartition { connection, .. } if connection.is_after(address.connection) => {
                address.connection = connection;
                true
            }
            _ => false,
        };
        if has_timed_out {
            self.drop_address(key, observer);
        }

        let old_voter = self.address(key).voter.filter(|&own| Some(own) != active);
        match old_voter.map(|voter| (voter, self.silence(broker, voter))) {
            // Until it is replaced, the controller's node queues the request.
            Some((voter, Some(_))) if voter == self.quorum.latest_active() => {}
            Some((voter, Some(silence))) => {
                self.begin_wait(key, request, voter, silence, observer);
                return None;
            }
            Some((_, None)) => _ = self.drop_address(key, observer),
            None => {}
        }

        if active.is_some() {
            self.address(key).used_at = Some(self.now());
        }
        Some(request)
    }

    fn address(&mut self, key: (BrokerIndex, Channel)) -> &mut Address {
        let address = self.addresses.0.get_mut(&key);
        address.expect("each broker has each channel")
    }

    fn begin_wait(
        &mut self,
        key: (BrokerIndex, Channel),
        message: Message,
        voter: usize,
        silence: Silence,
        observer: &mut dyn Observer,
    ) {
        let now = self.now();
        let used_at = self.address(key).used_at;
        let packet = match used_at {
            Some(at) if now < at + IDLE_TIME_MAX => Packet::Data,
            _ => Packet::Syn,
        };

        // The host of a paused voter still accepts a connection.
        let settings = &self.spec.replication;
        let timeout = match message.body {
            Body::Register(_) => Some(self.config.heartbeat_timeout()),
            _ if packet == Packet::Syn && silence == Silence::DropsPackets => {
                Some(settings.setup_timeout)
            }
            Body::AssignReplicasToDirs(_) => Some(settings.controller_socket_timeout),
            _ => None,
        };
        let fails_at = timeout.map(|timeout| now + timeout);
        if let Some(at) = fails_at {
            let scheduler = &mut self.environment.scheduler;
            scheduler.schedule(at, Scheduled::CheckQuorum);
        }

        let request = WaitingRequest {
            message,
            sent_at: now,
            packet,
            retransmits_at: now,
            fails_at: fails_at.unwrap_or(SimTime::MAX),
        };
        if self.address(key).waiting.replace(request).is_none() {
            self.report_wait(key, voter, true, observer);
        }
        self.check_addresses(observer);
    }

    /// Points a channel at the active controller, and returns the request that has waited for the old voter.
    fn drop_address(
        &mut self,
        key: (BrokerIndex, Channel),
        observer: &mut dyn Observer,
    ) -> Option<Message> {
        let active = self.quorum.active_voter();
        let address = self.address(key);
        let voter = std::mem::replace(&mut address.voter, active)?;
        let request = address.waiting.take()?;
        self.report_wait(key, voter, false, observer);
        Some(request.message)
    }

    /// Ends the waits whose voter responds or whose time is up, and sends their requests to the active controller.
    /// Call it whenever a node or the network has changed.
    pub(super) fn check_addresses(&mut self, observer: &mut dyn Observer) {
        let now = self.now();
        let waits =
            self.addresses.0.iter().filter_map(|(&key, address)| {
                Some((key, address.voter?, address.waiting.clone()?))
            });
        for (key, voter, request) in Vec::from_iter(waits) {
            let (broker, _) = key;
            if request.message.generation != self.brokers[broker].incarnation() {
                self.drop_address(key, observer);
                continue;
            }

            let silence = self.silence(broker, voter);
            let is_resent = request.retransmits_at <= now;
            let has_failed = request.fails_at <= now || (is_resent && silence.is_none());
            if has_failed && !self.environment.machines[broker].is_paused() {
                self.drop_address(key, observer);
                let link = ConnectionId::to_controller(broker);
                let envelope = Envelope::request(link, request.message);
                self.environment.send(envelope, now, observer);
            } else if is_resent && silence == Some(Silence::DropsPackets) {
                let retransmits_at = request.packet.next_attempt(request.sent_at, now);
                self.address(key).waiting = Some(WaitingRequest {
                    retransmits_at,
                    ..request
                });
                let scheduler = &mut self.environment.scheduler;
                scheduler.schedule(retransmits_at, Scheduled::CheckQuorum);
            }
        }
    }

    /// Reports that an ISR change begins or ceases to wait. Kafka promises no recovery meanwhile.
    fn report_wait(
        &self,
        (broker, channel): (BrokerIndex, Channel),
        voter: usize,
        waits: bool,
        observer: &mut dyn Observer,
    ) {
        if channel != Channel::AlterPartition {
            return;
        }
        let evidence = if waits {
            Evidence::DisturbanceBegan
        } else {
            Evidence::DisturbanceEnded
        };
        observer.emit(self.now(), evidence);

        let voter = &self.spec.quorum.voters[voter].node;
        let change = Change::OldController {
            broker: self.spec.brokers[broker].id,
            voter: voter.to_string(),
            waits,
        };
        observer.emit(self.now(), change);
    }
}
