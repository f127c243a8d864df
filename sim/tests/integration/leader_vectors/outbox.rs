//! Collects the messages and timers of a broker. Nothing takes time.

use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{
    AlteredPartition, Body, ConnectionId, DelayKind, Effects, Generation, LargestTimestamp,
    Message, NodeEvent, ProduceBatch, Proposal, Timer,
};
use isrlab_protocol::time::{SimDuration, SimTime};
use isrlab_protocol::{Offset, ProduceError, TimeMs};

/// The first of the links on which the broker fetches. There is one for each leader.
const FIRST_LEADER_LINK: u32 = 20;

#[derive(Clone, Default)]
pub(super) struct Outbox {
    pub messages: Vec<(ConnectionId, Body)>,
    /// The timers that start a fetcher. The others only end timeouts and backoffs.
    pub fetch_timers: Vec<BrokerTimer>,
    pub has_retry_timer: bool,
}

pub(super) fn link_to_leader(leader: BrokerIndex) -> ConnectionId {
    ConnectionId(FIRST_LEADER_LINK + u32::from(leader.0))
}

impl Effects for Outbox {
    fn request(&mut self, link: ConnectionId, message: Message) {
        self.messages.push((link, message.body));
    }

    fn respond(&mut self, link: ConnectionId, message: Message, _: SimTime) {
        self.request(link, message);
    }

    fn notify(&mut self, link: ConnectionId, message: Message) {
        self.request(link, message);
    }

    fn set_timer(&mut self, _: SimTime, timer: Timer) {
        match timer {
            Timer::Broker(_, timer @ BrokerTimer::Fetch(..)) => self.fetch_timers.push(timer),
            Timer::Broker(_, BrokerTimer::AlterPartition) => self.has_retry_timer = true,
            _ => {}
        }
    }

    fn emit(&mut self, _: NodeEvent<'_>) {}

    fn emits_unchanged(&self) -> bool {
        false
    }

    fn connect(&mut self, leader: BrokerIndex, _: u32) -> (ConnectionId, Generation) {
        (link_to_leader(leader), Generation::default())
    }

    fn fetch_time(&mut self, _: ConnectionId) -> Option<SimTime> {
        // The time only starts the request's timeout, which is longer than any sequence.
        Some(SimTime::ZERO)
    }

    fn write_to_disk(&mut self) -> Option<SimTime> {
        None
    }

    fn unreachable_until(&mut self, _: ConnectionId) -> Option<SimTime> {
        None
    }

    fn race(&mut self, _: usize) -> usize {
        unreachable!("an update has at most one state of the partition")
    }

    fn occupy_handler(&mut self) -> Option<SimTime> {
        None
    }

    fn draw(&mut self, _: DelayKind) -> SimDuration {
        SimDuration::ZERO
    }

    fn write_zookeeper(&mut self, _: &Proposal) -> Result<AlteredPartition, ControllerError> {
        unreachable!("Kafka 4.4 has no ZooKeeper")
    }

    fn check_timestamps(
        &mut self,
        _: &ProduceBatch,
        _: Offset,
    ) -> Result<Option<LargestTimestamp>, ProduceError> {
        Ok(None)
    }

    fn wall_clock(&self) -> TimeMs {
        unreachable!("the sequences have no retention")
    }
}
