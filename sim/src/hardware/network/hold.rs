//! Faults that hold back a single message.
//!
//! A hold takes a message when it is due, so it also catches one that was already in flight.
//! Later messages of the same connection and direction wait behind it, because TCP keeps their order.

use super::{Envelope, Link, MessageId, Network, Peer};
use crate::engine::SimTime;
use crate::spec::MessageKind;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ConnectionId, Generation};

/// One `hold` fault, from when it begins to wait for its message until it releases it.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// The index of the fault.
    fault: u32,
    kind: MessageKind,
    /// The sender or the receiver; `None` for any.
    broker: Option<BrokerIndex>,
    /// The hold takes no message from this time on.
    until: Option<SimTime>,
    /// The held message and those behind it. Empty while the hold waits for its message.
    messages: Vec<MessageId>,
}

impl Hold {
    /// Whether the hold still waits for a message of this kind on this link.
    fn awaits(&self, kind: Option<MessageKind>, link: &Link, now: SimTime) -> bool {
        let is_end_of_link = |broker: BrokerIndex| {
            link.broker == broker
                || matches!(link.peer, Peer::Fetcher(follower, _) if follower == broker)
        };
        self.messages.is_empty()
            && kind == Some(self.kind)
            && self.broker.is_none_or(is_end_of_link)
            && self.until.is_none_or(|until| now < until)
    }
}

/// The effect of the holds on a message that is due.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HoldOutcome {
    /// No hold delays the message.
    Passes,
    /// The fault with this index takes the message, and so begins.
    Taken(u32),
    /// The message waits behind a held one.
    Queued,
}

impl Network {
    /// Lets a fault wait for the next message of a kind that `broker` sends or receives.
    pub(crate) fn await_message(
        &mut self,
        fault: u32,
        kind: MessageKind,
        broker: Option<BrokerIndex>,
        until: Option<SimTime>,
    ) {
        self.holds.push(Hold {
            fault,
            kind,
            broker,
            until,
            messages: Vec::new(),
        });
    }

    #[inline]
    pub(crate) fn has_holds(&self) -> bool {
        !self.holds.is_empty()
    }

    /// Offers a message that is due at `now` to the holds.
    pub(crate) fn hold(&mut self, id: MessageId, now: SimTime) -> HoldOutcome {
        let envelope = self.peek(id);
        let link = self.link(envelope.connection);
        // A message of a closed connection will never arrive, so no hold may select it.
        let kind = if self.is_lost(envelope) {
            None
        } else {
            kind_of(envelope, link)
        };

        let blocks = |hold: &Hold| self.waits_behind(hold, envelope, kind);
        if let Some(index) = self.holds.iter().position(blocks) {
            self.holds[index].messages.push(id);
            return HoldOutcome::Queued;
        }

        let takes = |hold: &Hold| hold.awaits(kind, link, now);
        if let Some(index) = self.holds.iter().position(takes) {
            let hold = &mut self.holds[index];
            hold.messages.push(id);
            return HoldOutcome::Taken(hold.fault);
        }

        HoldOutcome::Passes
    }

    /// Whether a message of this kind must wait behind the one that a hold has taken.
    fn waits_behind(&self, hold: &Hold, envelope: &Envelope, kind: Option<MessageKind>) -> bool {
        let Some(&held_id) = hold.messages.first() else {
            return false;
        };
        let held = self.peek(held_id);
        let is_same_socket = held.connection == envelope.connection
            && held.message.generation == envelope.message.generation
            && held.is_request == envelope.is_request;

        // The link to the controller stands for several connections. Heartbeats and AlterPartition
        // have their own, with one request in flight. So only metadata can wait behind metadata.
        let is_to_controller = self.link(envelope.connection).peer == Peer::Controller;
        let both_are_metadata = hold.kind == MessageKind::Metadata && kind == Some(hold.kind);
        is_same_socket && (!is_to_controller || both_are_metadata)
    }

    /// Returns the broker of the link on which a fault holds a message; `None` if it holds none.
    pub(crate) fn broker_of_held(&self, fault: u32) -> Option<BrokerIndex> {
        let holds = self.holds.iter().filter(|hold| hold.fault == fault);
        let held = holds.filter_map(|hold| hold.messages.first()).next_back()?;
        Some(self.link(self.peek(*held).connection).broker)
    }

    /// Returns the index of the fault that holds a message of a connection, and that message.
    pub(super) fn held_on(
        &self,
        connection: ConnectionId,
        generation: Generation,
    ) -> Option<(u32, &Envelope)> {
        let mut held = self
            .holds
            .iter()
            .filter_map(|hold| Some((hold.fault, self.peek(*hold.messages.first()?))));
        held.find(|(_, held)| {
            held.connection == connection && held.message.generation == generation
        })
    }

    /// Removes the holds that have not taken a message yet.
    pub(crate) fn cancel_waiting_holds(&mut self) {
        self.holds.retain(|hold| !hold.messages.is_empty());
    }

    /// Ends a hold. Returns its messages in the order in which they arrive.
    pub(crate) fn release(&mut self, fault: u32) -> Vec<MessageId> {
        self.holds
            .extract_if(.., |hold| hold.fault == fault)
            .flat_map(|hold| hold.messages)
            .collect()
    }
}

/// Returns the kind by which a fault selects this message; `None` if no fault can.
fn kind_of(envelope: &Envelope, link: &Link) -> Option<MessageKind> {
    let is_follower = matches!(link.peer, Peer::Fetcher(..));
    Some(match &envelope.message.body {
        // A hold has already seen this message on its broker's link to the controller.
        _ if matches!(link.peer, Peer::Voter(_)) => return None,
        Body::AlterPartition { .. } => MessageKind::AlterPartition,
        Body::AlterPartitionResponse { .. } => MessageKind::AlterPartitionResponse,
        Body::Fetch(_) if is_follower => MessageKind::Fetch,
        Body::FetchResponse(_) if is_follower => MessageKind::FetchResponse,
        Body::Offsets(queries) if queries.iter().any(|query| query.epoch.is_some()) => {
            MessageKind::OffsetForLeaderEpoch
        }
        Body::OffsetsResponse(results)
            if results.iter().any(|(query, _)| query.epoch.is_some()) =>
        {
            MessageKind::OffsetForLeaderEpochResponse
        }
        Body::MetadataUpdate(_) => MessageKind::Metadata,
        Body::Heartbeat { .. } => MessageKind::Heartbeat,
        Body::HeartbeatResponse { .. } => MessageKind::HeartbeatResponse,
        Body::Produce(request) if !request.batches.is_empty() => MessageKind::Produce,
        Body::ProduceResponse(response) if !response.batches.is_empty() => {
            MessageKind::ProduceResponse
        }
        _ => return None,
    })
}
