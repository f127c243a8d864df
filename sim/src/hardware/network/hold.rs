//! Faults that hold back a single message.
//!
//! A hold takes a message when it is due, so it also catches one that was already in flight.

use super::{Envelope, Link, MessageId, Network, Peer};
use crate::engine::SimTime;
use crate::protocol::controller::BrokerIndex;
use crate::protocol::node::Body;
use crate::spec::MessageKind;

#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// The index of the fault.
    fault: u32,
    kind: MessageKind,
    /// The sender or the receiver; `None` for any.
    broker: Option<BrokerIndex>,
    /// It takes no message from this time on.
    until: Option<SimTime>,
    /// The held message and those behind it. Empty while the hold waits for its message.
    messages: Vec<MessageId>,
}

/// The effect of the holds on a message that is due.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HoldOutcome {
    Passes,
    /// The fault with this index takes it, and so begins.
    Taken(u32),
    /// It waits behind a held message.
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
        let kind = kind_of(envelope, link).filter(|_| !self.is_lost(envelope));
        let socket = |envelope: &Envelope| {
            (
                envelope.connection,
                envelope.message.generation,
                envelope.is_request,
            )
        };
        // The link to the controller stands for several connections. Heartbeats and AlterPartition
        // have their own, with one request in flight. So only metadata can wait behind metadata.
        let blocks = |hold: &Hold| {
            hold.messages
                .first()
                .is_some_and(|&held| socket(self.peek(held)) == socket(envelope))
                && (link.peer != Peer::Controller
                    || (hold.kind == MessageKind::Metadata && kind == Some(hold.kind)))
        };
        let is_end = |broker| {
            link.broker == broker
                || matches!(link.peer, Peer::Fetcher(follower, _) if follower == broker)
        };
        let takes = |hold: &Hold| {
            hold.messages.is_empty()
                && kind == Some(hold.kind)
                && hold.broker.is_none_or(is_end)
                && hold.until.is_none_or(|until| now < until)
        };
        let holds = self.holds.iter();
        let Some(index) = holds
            .clone()
            .position(blocks)
            .or_else(|| holds.clone().position(takes))
        else {
            return HoldOutcome::Passes;
        };
        let hold = &mut self.holds[index];
        hold.messages.push(id);
        if hold.messages.len() == 1 {
            HoldOutcome::Taken(hold.fault)
        } else {
            HoldOutcome::Queued
        }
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

fn kind_of(envelope: &Envelope, link: &Link) -> Option<MessageKind> {
    let is_follower = matches!(link.peer, Peer::Fetcher(..));
    Some(match &envelope.message.body {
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
        Body::ProduceResponse(request) if !request.batches.is_empty() => {
            MessageKind::ProduceResponse
        }
        _ => return None,
    })
}
