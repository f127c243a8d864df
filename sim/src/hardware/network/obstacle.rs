//! Tells an observer where the messages of one connection are. Nothing here changes the network.

use super::{ActiveFault, Channel, Network, REQUESTS, RESPONSES};
use crate::engine::{SimDuration, SimTime};
use crate::spec::Node;
use isrlab_protocol::node::{ConnectionId, Generation};

/// A link with this round trip is slow even without a fault.
const SLOW_ROUND_TRIP: SimDuration = SimDuration::from_millis(200);

/// What keeps a message from arriving.
pub(crate) enum Obstacle {
    /// The `hold` fault with this index has taken it.
    Held(u32),
    /// It was dropped, and waits for TCP to send it again.
    Retransmission,
    /// It waits for the bandwidth of the resource with this name.
    Saturated(String),
    /// It is on its way. The flag says whether the link is slow even without a fault.
    InFlight(bool),
}

impl Network {
    pub(crate) fn active_faults(&self) -> &[ActiveFault] {
        &self.faults
    }

    /// Returns the obstacle of a connection's messages, with their sender and receiver; `None` without messages.
    pub(crate) fn obstacle(
        &self,
        (connection, generation): (ConnectionId, Generation),
        now: SimTime,
    ) -> Option<(Obstacle, [&Node; 2])> {
        let link = &self.links[connection];
        let [client, server] = &*link.ends;
        let ends = |index: usize| {
            if index == REQUESTS {
                [client, server]
            } else {
                [server, client]
            }
        };

        for (index, channel) in [
            (REQUESTS, Channel::Requests),
            (RESPONSES, Channel::Responses),
        ] {
            let state = self.unacknowledged.get(&(connection, channel));
            if state.is_some_and(|state| state.holds_messages_of(generation)) {
                return Some((Obstacle::Retransmission, ends(index)));
            }
        }
        if let Some((fault, envelope)) = self.held_on(connection, generation) {
            return Some((Obstacle::Held(fault), ends(envelope.direction())));
        }

        let mut windows = link
            .directions
            .iter()
            .flat_map(|direction| &direction.window);
        let is_slow = windows.any(|window| window.round_trip >= SLOW_ROUND_TRIP);
        let obstacles = [REQUESTS, RESPONSES].into_iter().filter_map(|index| {
            let direction = &link.directions[index];
            let [from, to] = ends(index);
            let shared = self
                .transfers
                .bottleneck(connection, index)
                .map(ToString::to_string);
            let is_queued = link.routes[index]
                .as_ref()
                .is_some_and(|route| route.has_messages());

            let obstacle = match shared.or_else(|| direction.own_limit(from, to, now)) {
                Some(resource) => Obstacle::Saturated(resource),
                None if is_queued || direction.has_message(now) => Obstacle::InFlight(is_slow),
                None => return None,
            };
            Some((obstacle, [from, to]))
        });
        obstacles.min_by_key(|(obstacle, _)| matches!(obstacle, Obstacle::InFlight(_)))
    }
}
