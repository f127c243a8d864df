//! Counts single events. Clients and links also call these methods, so none of them returns a value.

use super::{ReplicatedBytes, Stats};
use crate::engine::SimTime;
use crate::event::BrokerChangeKind;
use crate::hardware::network::{Envelope, Network, Peer};
use crate::monitor::tracker::{IsrUpdate, Transition};
use crate::summary::{LagCheck, TimestampStats};
use isrlab_protocol::client::SizeLimit;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Body, Replica};
use isrlab_protocol::{LogOffsets, Offset, ProduceError};

impl Stats {
    #[inline(always)]
    pub(crate) fn on_fetch_served(&mut self) {
        self.totals.fetches += 1;
    }

    #[inline(always)]
    pub(crate) fn on_fetch_outside_isr(&mut self) {
        self.totals.exercised.join_attempts += 1;
    }

    #[inline(always)]
    pub(crate) fn on_appended(
        &mut self,
        leader: &Replica,
        records: Offset,
        bytes: u64,
        now: SimTime,
    ) {
        self.totals.records_appended += records as u64;
        self.totals.bytes_appended += bytes;
        self.stalls.begin(leader.partition(), leader.slot(), now);
    }

    /// Ends the stall of a leader's high watermark that was at `from`. A new one begins if uncommitted records remain.
    #[inline(always)]
    pub(crate) fn on_high_watermark(&mut self, leader: &Replica, from: Offset, now: SimTime) {
        // A new leader epoch reports the high watermark even if it has not moved.
        if leader.log().high_watermark == from {
            return;
        }

        let is_behind = leader.log().high_watermark < leader.log().log_end_offset;
        self.stalls.restart(
            leader.partition(),
            leader.slot(),
            is_behind,
            &mut self.totals,
            now,
        );
    }

    /// Handles a replica that starts or stops leading.
    pub(crate) fn on_role_changed(&mut self, replica: &Replica, now: SimTime) {
        let log = replica.log();
        let is_behind = replica.state().is_leading() && log.high_watermark < log.log_end_offset;
        self.stalls.on_role_changed(
            replica.partition(),
            replica.slot(),
            is_behind,
            &mut self.totals,
            now,
        );
    }

    /// Handles a log that had the offsets `before`, and now ends at `end`.
    pub(crate) fn on_truncated(&mut self, before: LogOffsets, end: Offset) {
        self.totals.records_truncated += (before.log_end_offset - end) as u64;
        self.totals.records_truncated_below_hw += (before.high_watermark - end).max(0) as u64;
    }

    /// Handles a replica that a reassignment has deleted.
    pub(crate) fn on_unassigned(&mut self, replica: &Replica) {
        self.departures[replica.partition()].forget(replica.slot());
    }

    pub(crate) fn on_transition(&mut self, partition: PartitionIndex, change: &Transition) {
        self.departures[partition].assigned = change.replicas;
        if change.changes_leader() {
            self.totals.leader_changes += 1;
            self.totals.has_elected_from_elr |= change.elects_from_elr();
        }
    }

    pub(crate) fn on_isr_check(&mut self, leader: &Replica) {
        let has_followers = leader.state().isr().len() > 1;
        if has_followers {
            self.totals.exercised.isr_checks += 1;
        }
    }

    pub(crate) fn on_isr_changed(&mut self, update: IsrUpdate, now: SimTime) {
        self.departures[update.partition].count(update, &mut self.totals, now);
    }

    pub(crate) fn on_isr_refused(&mut self, error: ControllerError) {
        if !error.fails_whole_request() {
            self.totals.isr_changes_refused += 1;
        }
    }

    pub(crate) fn on_out_of_sync(&mut self, partition: PartitionIndex) {
        self.totals.catch_up.was_out_of_sync[partition] = true;
    }

    /// Counts a broker that was unfenced until now.
    pub(crate) fn on_fenced(&mut self) {
        self.totals.brokers_fenced += 1;
    }

    pub(crate) fn on_process(&mut self, broker: BrokerIndex, kind: BrokerChangeKind, now: SimTime) {
        if kind.is_exit() || kind == BrokerChangeKind::ShutdownTimedOut {
            self.totals.broker_timeouts += 1;
        }
        // A process can meet a fault, and exit before it has served a request.
        if kind == BrokerChangeKind::Started {
            self.exposure.request_scan();
        }
        self.shutdowns.on_process(broker, kind, now);
    }

    /// Records a message that is sent at `now` and will arrive at `arrives`, if that is known yet.
    pub(crate) fn on_sent(
        &mut self,
        envelope: &Envelope,
        network: &Network,
        now: SimTime,
        arrives: Option<SimTime>,
    ) {
        if let Body::FetchResponse(response) = &envelope.message.body
            && let Peer::Fetcher(follower, _) = network.link(envelope.connection).peer
        {
            let second = arrives.unwrap_or(now).as_secs();
            let replicated = &mut self.replicated[follower];
            if second != replicated.second {
                *replicated = ReplicatedBytes { second, bytes: 0 };
            }
            replicated.bytes += response.bytes;

            let peak = &mut self.totals.replicated_bytes_per_s_max;
            *peak = replicated.bytes.max(*peak);
        }
    }

    /// Counts a request that a producer has created.
    #[inline(always)]
    pub(crate) fn on_request(&mut self) {
        self.totals.requests += 1;
    }

    #[inline(always)]
    pub(crate) fn on_request_acked(&mut self, records: u32) {
        self.totals.requests_acked += 1;
        self.totals.records_acked += u64::from(records);
    }

    pub(crate) fn on_attempt_failed(&mut self, error: ProduceError) {
        self.totals.produce_errors.count(error);
    }

    pub(crate) fn on_request_retried(&mut self) {
        self.totals.request_retries += 1;
    }

    pub(crate) fn on_request_failed(&mut self) {
        self.totals.requests_failed += 1;
    }

    pub(crate) fn on_too_large(&mut self, limit: SizeLimit) {
        *self.totals.too_large.entry(limit.name()).or_default() += 1;
    }

    /// Adds `stats` to the totals of the run, of a topic, and of a producer if one is given.
    #[inline(always)]
    pub(crate) fn add_timestamps(
        &mut self,
        topic: usize,
        producer: Option<u32>,
        stats: &TimestampStats,
    ) {
        self.totals.add_timestamps(topic, producer, stats);
    }

    #[inline(always)]
    pub(crate) fn on_consumer_moved(&mut self, from: Offset, to: Offset) {
        if to < from {
            self.totals.consumers.rewinds += 1;
        }
    }

    /// Adds one formula's check of a reader.
    pub(crate) fn add_lags(&mut self, check: &LagCheck<'_>, now: SimTime) {
        self.totals.lag.record(now, check);
    }
}
