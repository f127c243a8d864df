//! The requests of members at a broker (`SharePartitionManager`, `DelayedShareFetch`).
//!
//! Waiting fetches are served in the order of their arrival, so idle members take turns.

use super::{ClientContext, ShareGroup};
use crate::engine::{SimDuration, SimTime};
use crate::hardware::network::Envelope;
use crate::hardware::scheduled::{Scheduled, ShareEvent};
use crate::protocol::controller::{BrokerIndex, PartitionIndex};
use crate::protocol::node::{Body, ConnectionId, Generation, Message, ShareResponse};
use crate::protocol::share::MemberId;

/// The wait of a fetch at a broker that leads none of its partitions. It stands for the requests
/// that a real member repeats without a pause.
const ERROR_DELAY: SimDuration = SimDuration::from_millis(10);

/// A request without a response.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    member: MemberId,
    connection: ConnectionId,
    generation: Generation,
    /// Those of its partitions that the broker led at its arrival.
    partitions: Vec<PartitionIndex>,
    /// Whether it names other partitions too.
    is_stale: bool,
    deadline: SimTime,
    /// The response leaves no earlier, because a handler or a write is not done.
    done_at: SimTime,
}

impl ShareGroup {
    /// Handles a member's message, after the broker's node has seen it.
    pub(crate) fn on_request(
        &mut self,
        broker: BrokerIndex,
        member: MemberId,
        connection: ConnectionId,
        message: Message,
        cx: &mut ClientContext<'_>,
    ) {
        let Message { generation, body } = message;
        let mut request = match body {
            Body::ShareFetch(request)
                if cx.brokers[broker.index()].is_open(connection, generation) =>
            {
                request
            }
            Body::Closed if self.spec.settings.rules.releases_on_disconnect() => {
                return self
                    .partitions
                    .iter_mut()
                    .for_each(|it| it.release(broker, member, cx));
            }
            _ => return,
        };
        for partition in self.partitions.iter_mut().take_while(|it| !it.has_started) {
            partition.find_leader(cx);
            partition.has_started = true;
        }
        let handled = cx.environment.machines[broker].occupy_handler(cx.now);
        let (mut done_at, mut is_stale) = (handled.unwrap_or(cx.now), false);
        for records in request
            .acknowledged
            .chunk_by(|a, b| a.partition == b.partition)
        {
            let partition = self.partition(records[0].partition);
            if partition.find_leader(cx) == Some(broker) {
                done_at = done_at.max(partition.acknowledge(member, records, cx));
                self.retry(broker, records[0].partition, cx);
            } else {
                is_stale = true;
            }
        }
        let asked = request.partitions.len();
        request.partitions.retain(|&partition| {
            let slot = cx.config.partitions[partition].slot_of(broker);
            slot.is_some_and(|slot| cx.view().replica(partition, slot).state().is_leading())
        });
        if request.partitions.is_empty() && asked > 0 {
            done_at += ERROR_DELAY;
        }
        let waiting = Waiting {
            member,
            connection,
            generation,
            is_stale: is_stale || request.partitions.len() < asked,
            partitions: request.partitions,
            deadline: cx.now + self.spec.client.consumer.longest_wait(),
            done_at,
        };
        if !self.try_complete(broker, &waiting, cx) {
            let event = ShareEvent::ExpireFetches(broker);
            cx.schedule(waiting.deadline, Scheduled::Share(self.index, event));
            self.waiting[broker].push(waiting);
        }
    }

    /// Completes the waiting fetches that have timed out. The others are not retried.
    pub(super) fn expire(&mut self, broker: BrokerIndex, cx: &mut ClientContext<'_>) {
        let mut waiting = std::mem::take(&mut self.waiting[broker]);
        waiting.retain(|it| !(it.deadline <= cx.now && self.try_complete(broker, it, cx)));
        self.waiting[broker] = waiting;
    }

    /// Completes the waiting fetches of a partition that have records now.
    pub(super) fn retry(
        &mut self,
        broker: BrokerIndex,
        partition: PartitionIndex,
        cx: &mut ClientContext<'_>,
    ) {
        let mut waiting = std::mem::take(&mut self.waiting[broker]);
        let mut has_records = true;
        waiting.retain(|it| {
            if !has_records || !it.partitions.contains(&partition) {
                return true;
            }
            let offsets = self.partition(partition).readable(broker, cx);
            has_records = offsets.is_some_and(|it| !it.is_empty());
            !(has_records && self.try_complete(broker, it, cx))
        });
        self.waiting[broker] = waiting;
    }

    /// Responds to a request unless it has to wait. Returns whether it has ended.
    fn try_complete(
        &mut self,
        broker: BrokerIndex,
        request: &Waiting,
        cx: &mut ClientContext<'_>,
    ) -> bool {
        let Waiting {
            connection,
            generation,
            ..
        } = *request;
        let node = &cx.brokers[broker.index()];
        if !node.is_open(connection, generation) {
            return true;
        }
        let may_wait = cx.now < request.deadline && !request.partitions.is_empty();
        let mut response = self.read(broker, request, may_wait, cx);
        if may_wait && response.acquired.is_empty() {
            return false;
        }
        response.metadata = request.is_stale.then(|| node.metadata_version());
        let body = Body::ShareFetchResponse(response);
        let envelope = Envelope::response(connection, Message { generation, body });
        cx.environment
            .send(envelope, cx.now.max(request.done_at), cx.observer);
        true
    }

    /// Acquires records from one partition after another, up to the limits of the fetch.
    fn read(
        &mut self,
        broker: BrokerIndex,
        request: &Waiting,
        may_wait: bool,
        cx: &mut ClientContext<'_>,
    ) -> ShareResponse {
        let (settings, mut response) = (self.spec.client.consumer, ShareResponse::default());
        let partitions = request.partitions.iter();
        let mut readable = Vec::from_iter(
            partitions.filter_map(|&it| Some((it, self.partition(it).readable(broker, cx)?))),
        );
        let max_bytes = self
            .spec
            .settings
            .rules
            .partition_max_bytes(&settings, readable.len());
        // Partitions with a new fetch offset come last (`DelayedShareFetch.combineLogReadResponse`).
        readable.sort_by_key(|(it, at)| self.partition(*it).cached_offset != Some(at.start));
        for (index, offsets) in &readable {
            self.partition(*index).cached_offset = Some(offsets.start);
        }
        readable.retain(|(_, offsets)| !offsets.is_empty());
        let mut bytes = 0;
        let has_enough = readable.iter().cloned().any(|(index, offsets)| {
            bytes += self.partition(index).bytes(offsets, cx).clamp(1, max_bytes);
            bytes >= settings.fetch_min_bytes
        });
        if has_enough || !may_wait {
            for (index, offsets) in readable {
                let left = settings.fetch_max_bytes.saturating_sub(response.bytes);
                self.partition(index).acquire(
                    request.member,
                    offsets.start,
                    max_bytes.min(left),
                    &mut response,
                    cx,
                );
            }
        }
        response
    }
}
