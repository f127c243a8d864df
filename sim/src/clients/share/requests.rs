//! The requests of members at a broker (`SharePartitionManager`, `DelayedShareFetch`).
//!
//! One request can both acknowledge records and fetch new ones. The broker applies the acknowledgements first.
//! The fetch then waits until it acquires records, or until its deadline.
//! Waiting fetches are served in the order of their arrival, so idle members take turns.

use super::{ClientContext, ShareGroup};
use crate::engine::{SimDuration, SimTime};
use crate::hardware::network::Envelope;
use crate::hardware::scheduled::{Scheduled, ShareEvent};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Body, ConnectionId, Generation, Message, ShareResponse};
use isrlab_protocol::share::MemberId;

/// The wait of a fetch at a broker that leads none of its partitions. It stands for the requests
/// that a real member repeats without a pause.
const ERROR_DELAY: SimDuration = SimDuration::from_millis(10);

/// A request without a response.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    member: MemberId,
    connection: ConnectionId,
    generation: Generation,
    /// The requested partitions that the broker led when the request arrived.
    partitions: Vec<PartitionIndex>,
    /// Whether the request also names partitions that the broker does not lead.
    is_stale: bool,
    /// When the fetch stops waiting for records.
    deadline: SimTime,
    /// The response leaves no earlier, because a handler or a write is not done.
    done_at: SimTime,
}

/// A read that has found no records in a partition. Until the log or the group's state there changes, another read
/// at that broker would find none either, and change nothing.
#[derive(Clone, Copy, Debug)]
pub(super) struct EmptyRead {
    broker: BrokerIndex,
    log_version: u32,
}

impl Waiting {
    /// Whether the broker may keep the request for longer, if it has too few records.
    fn may_wait(&self, now: SimTime) -> bool {
        now < self.deadline && !self.partitions.is_empty()
    }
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
                for index in 0..self.partitions.len() {
                    let partition = self.partition_index(index);
                    self.partition(partition).release(broker, member, cx);
                }
                return;
            }
            _ => return,
        };
        self.start_partitions(cx);

        // The response waits for a request handler, and for the writes of the acknowledgements.
        let handled_at = cx.environment.machines[broker].occupy_handler(cx.now);
        let mut done_at = handled_at.unwrap_or(cx.now);
        let mut is_stale = false;
        for records in request
            .acknowledged
            .chunk_by(|one, next| one.partition == next.partition)
        {
            let partition = self.partition(records[0].partition);
            if partition.refresh_leader(cx) == Some(broker) {
                done_at = done_at.max(partition.acknowledge(member, records, cx));
                self.retry(broker, records[0].partition, cx);
            } else {
                is_stale = true;
            }
        }

        let requested_count = request.partitions.len();
        // The broker leads each partition in which it would repeat an empty read.
        let is_led = |&partition: &PartitionIndex| {
            let leads = |slot| cx.view().replica(partition, slot).state().is_leading();
            let slot = cx.config.partitions[partition].slot_of(broker);
            slot.is_some_and(leads)
        };
        let mut changed = self.changed(broker, &request.partitions, cx);
        if !changed.iter().all(is_led) {
            request.partitions.retain(is_led);
            changed.retain(is_led);
        }
        if request.partitions.is_empty() && requested_count > 0 {
            done_at += ERROR_DELAY;
        }

        let waiting = Waiting {
            member,
            connection,
            generation,
            is_stale: is_stale || request.partitions.len() < requested_count,
            partitions: request.partitions,
            deadline: cx.now + self.spec.client.consumer.longest_wait(),
            done_at,
        };
        let has_ended = self.try_complete(broker, &waiting, &changed, cx);
        if !has_ended {
            let event = ShareEvent::ExpireFetches(broker);
            cx.schedule(waiting.deadline, Scheduled::Share(self.index, event));
            self.waiting[broker].push(waiting);
        }
    }

    /// Returns the `partitions` in which a read at a broker would not repeat an [`EmptyRead`].
    fn changed(
        &self,
        broker: BrokerIndex,
        partitions: &[PartitionIndex],
        cx: &ClientContext<'_>,
    ) -> Vec<PartitionIndex> {
        let versions = &cx.environment.log_versions;
        let has_changed = |&partition: &PartitionIndex| {
            self.empty_reads[partition.index() - self.first_partition].is_none_or(|read| {
                read.log_version != versions.of(partition) || read.broker != broker
            })
        };
        partitions.iter().copied().filter(has_changed).collect()
    }

    /// Starts all partitions at the group's first request. Does nothing at later ones.
    #[inline]
    fn start_partitions(&mut self, cx: &mut ClientContext<'_>) {
        for partition in &mut self.partitions {
            if partition.has_started {
                break;
            }
            partition.refresh_leader(cx);
            partition.has_started = true;
        }
    }

    /// Completes the waiting fetches that have timed out. The others are not retried.
    pub(super) fn expire(&mut self, broker: BrokerIndex, cx: &mut ClientContext<'_>) {
        let mut waiting = std::mem::take(&mut self.waiting[broker]);
        waiting.retain(|request| {
            if cx.now < request.deadline {
                return true;
            }
            let changed = self.changed(broker, &request.partitions, cx);
            let has_ended = self.try_complete(broker, request, &changed, cx);
            !has_ended
        });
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
        // Once the partition has no records left, all later fetches keep waiting.
        let mut has_records = true;
        waiting.retain(|request| {
            if !has_records || !request.partitions.contains(&partition) {
                return true;
            }
            let offsets = self.partition(partition).prepare_read(broker, cx);
            has_records = offsets.is_some_and(|range| !range.is_empty());
            if !has_records {
                return true;
            }
            let changed = self.changed(broker, &request.partitions, cx);
            let has_ended = self.try_complete(broker, request, &changed, cx);
            !has_ended
        });
        self.waiting[broker] = waiting;
    }

    /// Responds to a request unless it has to wait. Returns whether it has ended.
    /// Of its partitions, only the [`changed`](Self::changed) ones can have records.
    fn try_complete(
        &mut self,
        broker: BrokerIndex,
        request: &Waiting,
        changed: &[PartitionIndex],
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

        let mut response = self.read(broker, request, changed, cx);
        if request.may_wait(cx.now) && response.acquired.is_empty() {
            return false;
        }

        // A member that has asked the wrong broker gets the version of that broker's metadata.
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
        changed: &[PartitionIndex],
        cx: &mut ClientContext<'_>,
    ) -> ShareResponse {
        let mut readable = Vec::new();
        for &index in changed {
            if let Some(offsets) = self.partition(index).prepare_read(broker, cx) {
                readable.push((index, offsets));
            }
        }
        let quiet = request.partitions.len() - changed.len();
        let settings = self.spec.client.consumer;
        let rules = self.spec.settings.rules;
        let max_bytes = rules.partition_max_bytes(&settings, readable.len() + quiet);

        // Partitions with a new fetch offset come last (`DelayedShareFetch.combineLogReadResponse`).
        readable.sort_by_key(|(index, offsets)| {
            self.partition(*index).cached_offset != Some(offsets.start)
        });
        for (index, offsets) in &readable {
            self.partition(*index).cached_offset = Some(offsets.start);
            if offsets.is_empty() {
                self.empty_reads[index.index() - self.first_partition] = Some(EmptyRead {
                    broker,
                    log_version: cx.environment.log_versions.of(*index),
                });
            }
        }
        readable.retain(|(_, offsets)| !offsets.is_empty());

        // Acquiring locks the records, so first check whether the response would reach `fetch.min.bytes`.
        let mut bytes = 0;
        let mut has_enough = false;
        for (index, offsets) in &readable {
            let available = self.partition(*index).bytes(offsets.clone(), cx);
            // A partition with records counts for at least one byte, and for at most its limit in this fetch.
            bytes += available.clamp(1, max_bytes);
            if bytes >= settings.fetch_min_bytes {
                has_enough = true;
                break;
            }
        }

        let mut response = ShareResponse::default();
        if has_enough || !request.may_wait(cx.now) {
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
