//! The follower's side of replication (`ReplicaFetcherThread`): fetching and truncation.
//!
//! Up to Kafka 0.10.2 a follower truncates to its own high watermark. From 0.11 to 2.6 it first
//! asks the leader where the epoch of its last record ends. From 2.7 on fetches carry that epoch.
//!
//! A *term* is the run of records that one leader appended in one epoch (see [`crate::log`]).

use super::{Broker, BrokerTimer, Replica};
use crate::client::Deadline;
use crate::controller::{BrokerId, PartitionIndex};
use crate::log::NO_EPOCH;
use crate::node::replica::{FetchStage, Following, OffsetRequest};
use crate::node::{
    Body, ConnectionId, Context, Event, FetchClient, FetchOutcome, FetchPosition, FetchRequest,
    FetchResult, FetcherIndex, Generation, Message, OffsetQuery, OffsetResult, Removal,
    ReplicaIndex, Socket,
};
use crate::partition::FetchError;
use crate::profile::Defect;
use crate::quota::{LagWithoutRecords, ThrottleSide};
use crate::time::SimTime;
use crate::truncation::{EndOfEpoch, TruncationStep, truncation_step};
use crate::{FollowerLog, FollowerTruncation, Offset, TermId};

/// One thread that fetches from one leader. It has at most one request in flight.
#[derive(Clone, Debug, Default)]
pub(super) struct Fetcher {
    leader: BrokerId,
    /// Which of the `num.replica.fetchers` threads for this leader it is, from 0.
    number: u32,
    socket: Socket,
    /// A request is in flight, or its response is being written to the disk.
    is_busy: bool,
    /// Advances when a request is lost, which cancels the pending fetch timers.
    timer_generation: Generation,
    /// When the request in flight times out.
    timeout_at: Option<SimTime>,
    /// The timer that checks `timeout_at`. It may still be set for an earlier request.
    timeout: Deadline,
    /// The response that it is writing to the disk.
    writing: Vec<FetchResult>,
    /// The sequence number of its latest fetch, from 1; 0 before the first.
    fetches: u64,
    /// The partitions in its fetch session.
    members: Vec<PartitionIndex>,
    /// Replicas whose position the next fetch must send.
    changed: Vec<ReplicaIndex>,
    /// Partitions that the next fetch removes from the session.
    forgotten: Vec<PartitionIndex>,
    /// Replicas that the next request adds, as a query or to the fetch session.
    joining: Vec<ReplicaIndex>,
    /// Replicas whose OffsetForLeaderEpoch or ListOffsets request is in flight.
    querying: Vec<ReplicaIndex>,
    /// Replicas that had an error, and when each joins again.
    delayed: Vec<(SimTime, ReplicaIndex)>,
    /// Its latest request was an offset query (OffsetForLeaderEpoch or ListOffsets).
    has_queried: bool,
    /// Replicas that it leaves out while the follower's quota is exceeded.
    throttled: Vec<ReplicaIndex>,
    /// A member may be throttled and lagging. Otherwise no fetch needs to look for one.
    may_lag: bool,
    /// The end of its latest backoff with nothing but throttled replicas.
    throttled_until: SimTime,
}

impl Replica {
    fn set_stage(&mut self, stage: FetchStage, query: Option<OffsetRequest>) {
        self.following = self.following.map(|following| Following {
            stage,
            query,
            ..following
        });
    }

    fn query(&self) -> Option<OffsetRequest> {
        self.following?.query
    }

    /// Whether it follows, and no response has shown that it has reached the high watermark.
    fn may_lag(&self) -> bool {
        self.following.is_some_and(|it| it.has_lag != Some(false))
    }

    /// Whether the replica is assigned to `fetcher` and is in `stage`.
    fn is_at(&self, fetcher: FetcherIndex, stage: FetchStage) -> bool {
        self.following
            .is_some_and(|following| (following.fetcher, following.stage) == (fetcher, stage))
    }

    /// Appends the records of a response, and applies its high watermark. `records` is a count.
    fn replicate(
        &mut self,
        term: TermId,
        records: Offset,
        high_watermark: Offset,
        cx: &mut Context<'_>,
    ) {
        let (before, mut log) = (self.log(), self.log());
        log.append(records, high_watermark);
        self.state.set_log(log);
        let history = &mut cx.arena.records.history;
        self.term = history.copy(self.term, before.log_end_offset, term, log.log_end_offset);
        for span in history.spans(self.term, before.log_end_offset..log.log_end_offset) {
            cx.emit(Event::Replicated(self, span));
        }
        if log != before {
            cx.emit(Event::FollowerLog {
                replica: self,
                before,
            });
        }
    }

    /// Whether a response begins a new epoch in the log of a follower that has missed a whole epoch.
    /// Its leader may have truncated meanwhile, and no leader epoch fences the fetch (KAFKA-7395).
    fn skips_truncation(&self, result: &FetchResult, cx: &Context<'_>) -> bool {
        let history = &cx.arena.records.history;
        let end = self.state.log_end_offset() + result.records();
        cx.config.profile.follower_truncation < FollowerTruncation::SharedEpochEndFenced
            && result.records() > 0
            && history.epoch(result.term) > self.leader_epoch + 1
            && history.epoch(history.at(result.term, end)) > history.epoch(self.term)
    }

    /// Restarts the log at the leader's log start offset if it ends before that
    /// (`truncateFullyAndStartAt`).
    fn skip_deleted(&mut self, leader: &OffsetResult, cx: &mut Context<'_>) {
        let start = leader.log_start_offset;
        if self.state.log_end_offset() < start {
            self.state.set_log(FollowerLog::default());
            self.term = TermId::EMPTY;
            cx.emit(Event::Deleted(self, Removal::Truncation(None)));
            self.replicate(leader.term, start, start, cx);
            self.follow_log_start(start, cx);
        }
    }

    fn truncation_for(&self, epoch_end: Option<EndOfEpoch>, cx: &Context<'_>) -> TruncationStep {
        let rule = cx.config.profile.follower_truncation;
        truncation_step(
            rule,
            &self.epochs(&cx.arena.records.history),
            self.state.high_watermark(),
            epoch_end,
        )
    }
}

impl Broker {
    /// Adds a replica to its fetcher for `leader`. A new fetcher waits for [`Self::start_fetcher`].
    pub fn assign_fetcher(
        &mut self,
        index: ReplicaIndex,
        leader: BrokerId,
        cx: &mut Context<'_>,
    ) -> FetcherIndex {
        let number = cx.config.partitions[self.replicas[index].partition].fetcher;
        let fetchers = &mut self.process.fetchers;
        let existing = fetchers
            .iter()
            .position(|fetcher| (fetcher.leader, fetcher.number) == (leader, number));
        let fetcher = FetcherIndex(existing.unwrap_or(fetchers.len()) as u16);
        if existing.is_none() {
            let (connection, generation) = cx.effects.connect(leader, number);
            let socket = Socket {
                connection,
                generation,
            };
            fetchers.push(Fetcher {
                leader,
                number,
                socket,
                ..Fetcher::default()
            });
        }
        fetchers[fetcher].joining.push(index);
        self.replicas[index].following = Some(Following {
            fetcher,
            stage: FetchStage::Joining,
            query: None,
            has_lag: None,
            served_by: 0,
        });
        fetcher
    }

    pub fn start_fetcher(&self, fetcher: FetcherIndex, at: SimTime, cx: &mut Context<'_>) {
        self.set_timer(
            at,
            BrokerTimer::Fetch(fetcher, self.process.fetchers[fetcher].timer_generation),
            cx,
        );
    }

    /// Returns a fetcher's connection; `None` if the current process has no such fetcher.
    pub fn fetcher_connection(&self, fetcher: FetcherIndex) -> Option<ConnectionId> {
        Some(
            self.process
                .fetchers
                .get(fetcher.index())?
                .socket
                .connection,
        )
    }

    /// Returns the partitions that its fetchers leave out because of the throttle.
    pub fn throttled_partitions(&self) -> impl Iterator<Item = PartitionIndex> {
        let replicas = self.process.fetchers.iter().flat_map(|it| &it.throttled);
        replicas.map(|&index| self.replicas[index].partition)
    }

    /// Stops fetching a replica until [`Self::resume_replica`], a new leader epoch or a restart, as
    /// for a failed partition (KIP-461). Returns whether it was fetching.
    pub fn stall_replica(&mut self, index: ReplicaIndex, fault: u32, cx: &mut Context<'_>) -> bool {
        let (following, is_fetching) = (
            self.replicas[index].following,
            self.fetches_from(index).is_some(),
        );
        if is_fetching {
            self.stop_fetching(index, cx);
            let stage = FetchStage::Stalled(fault);
            self.replicas[index].following = following.map(|it| Following { stage, ..it });
            cx.emit(Event::RoleChanged(self.replicas[index].partition));
        }
        is_fetching
    }

    /// Returns whether this fault still stalls a replica.
    pub fn is_stalled(&self, index: ReplicaIndex, fault: u32) -> bool {
        let following = self.replicas[index].following;
        following.is_some_and(|it| it.stage == FetchStage::Stalled(fault))
    }

    /// Fetches a replica again if this fault still stalls it.
    pub fn resume_replica(&mut self, index: ReplicaIndex, fault: u32, cx: &mut Context<'_>) {
        let following = self.replicas[index].following.as_mut();
        if let Some(following) = following.filter(|it| it.stage == FetchStage::Stalled(fault)) {
            following.stage = FetchStage::Joining;
            let id = following.fetcher;
            self.process.fetchers[id].joining.push(index);
            self.start_fetcher(id, cx.now, cx);
            cx.emit(Event::RoleChanged(self.replicas[index].partition));
        }
    }

    /// Returns the leader that a replica follows; `None` if it follows none or has failed.
    pub(super) fn fetches_from(&self, index: ReplicaIndex) -> Option<BrokerId> {
        let following = self.replicas[index].following.filter(|following| {
            !matches!(following.stage, FetchStage::Failed | FetchStage::Stalled(_))
        })?;
        Some(self.process.fetchers[following.fetcher].leader)
    }

    /// Follows a leader in a new epoch.
    pub(super) fn follow(&mut self, index: ReplicaIndex, leader: BrokerId, cx: &mut Context<'_>) {
        let rule = cx.config.profile.follower_truncation;
        if rule == FollowerTruncation::ToHighWatermark {
            let to = self.replicas[index].state.high_watermark();
            self.truncate(index, to, Removal::Truncation(Some(Defect::Kafka1211)), cx);
            cx.emit(Event::Reconciled {
                replica: &self.replicas[index],
                leader,
                rule: Defect::Kafka1211,
            });
        }
        let fetcher = self.assign_fetcher(index, leader, cx);
        let queries_epoch =
            (FollowerTruncation::EpochEnd..FollowerTruncation::InFetch).contains(&rule);
        self.replicas[index].set_stage(
            FetchStage::Joining,
            queries_epoch.then_some(OffsetRequest::OffsetForLeaderEpoch),
        );
        if !self.process.fetchers[fetcher].is_busy {
            self.start_fetcher(fetcher, cx.now, cx);
        }
        cx.emit(Event::RoleChanged(self.replicas[index].partition));
    }

    pub(super) fn stop_fetching(&mut self, index: ReplicaIndex, cx: &mut Context<'_>) {
        let replica = &mut self.replicas[index];
        let Some(following) = replica.following.take() else {
            return;
        };
        let (fetcher, partition) = (
            &mut self.process.fetchers[following.fetcher],
            replica.partition,
        );
        for list in [
            &mut fetcher.changed,
            &mut fetcher.joining,
            &mut fetcher.querying,
            &mut fetcher.throttled,
        ] {
            list.retain(|&other| other != index);
        }
        fetcher.delayed.retain(|&(_, other)| other != index);
        fetcher.members.retain(|&member| member != partition);
        cx.notify(
            fetcher.socket,
            Body::Withdraw {
                partition,
                fetch: fetcher.fetches,
            },
        );
    }

    pub(super) fn truncate(
        &mut self,
        index: ReplicaIndex,
        to: Offset,
        reason: Removal,
        cx: &mut Context<'_>,
    ) {
        let replica = &mut self.replicas[index];
        let (before, mut log) = (replica.log(), replica.log());
        log.truncate_to(to);
        replica.state.set_log(log);
        replica.term = cx
            .arena
            .records
            .history
            .at(replica.term, log.log_end_offset);
        replica.local_start_offset = replica.local_start_offset.min(to);
        replica.expired_below = replica.expired_below.min(to);
        if log != before {
            cx.emit(Event::Truncated {
                replica,
                before,
                reason,
            });
        }
    }

    /// Returns the fetcher of a connection, unless that is closed.
    fn fetcher_on(&self, socket: Socket) -> Option<FetcherIndex> {
        let index = self
            .process
            .fetchers
            .iter()
            .position(|fetcher| fetcher.socket == socket)?;
        Some(FetcherIndex(index as u16))
    }

    pub(super) fn on_fetch_timer(
        &mut self,
        id: FetcherIndex,
        generation: Generation,
        cx: &mut Context<'_>,
    ) {
        if self.process.fetchers[id].timer_generation == generation {
            self.resume_fetcher(id, cx);
        }
    }

    /// Adds back the replicas whose error backoff has ended, and sends a request unless busy.
    fn resume_fetcher(&mut self, id: FetcherIndex, cx: &mut Context<'_>) {
        let Fetcher {
            delayed,
            joining,
            is_busy,
            ..
        } = &mut self.process.fetchers[id];
        let first_resumed = joining.len();
        joining.extend(
            delayed
                .extract_if(.., |&mut (until, _)| until <= cx.now)
                .map(|(_, index)| index),
        );
        joining[first_resumed..].reverse();
        if !*is_busy {
            self.send_next(id, cx);
        }
    }

    /// Sends offset queries if a replica needs them, or else a fetch. A replica that needs another
    /// query waits until after the next fetch, or for a backoff if there is nothing to fetch.
    fn send_next(&mut self, id: FetcherIndex, cx: &mut Context<'_>) {
        let fetcher = &mut self.process.fetchers[id];
        let has_queried = !fetcher.joining.is_empty() && std::mem::take(&mut fetcher.has_queried);
        fetcher.joining.retain(|&index| {
            let replica = &mut self.replicas[index];
            match replica.query() {
                None => {
                    replica.set_stage(FetchStage::Fetching, None);
                    fetcher.members.push(replica.partition);
                    fetcher.changed.push(index);
                    fetcher.may_lag = true;
                }
                Some(_) if has_queried => return true,
                query => {
                    replica.set_stage(FetchStage::Querying, query);
                    fetcher.querying.push(index);
                }
            }
            false
        });
        if self.has_throttled_replicas(ThrottleSide::Follower) {
            self.apply_throttle(id, cx);
        }
        let fetcher = &mut self.process.fetchers[id];
        if !fetcher.querying.is_empty() {
            let queries = fetcher.querying.iter().map(|&index| {
                let replica = &self.replicas[index];
                let epoch = (replica.query() == Some(OffsetRequest::OffsetForLeaderEpoch))
                    .then(|| cx.arena.records.history.epoch(replica.term));
                OffsetQuery {
                    partition: replica.partition,
                    leader_epoch: replica.leader_epoch,
                    epoch,
                }
            });
            fetcher.is_busy = true;
            cx.request(fetcher.socket, Body::Offsets(queries.collect()));
            self.await_response(id, cx.now, cx);
        } else if !fetcher.members.is_empty() {
            if let Some(at) = cx.effects.fetch_time(fetcher.socket.connection) {
                let (connection, message) = self.next_fetch(id, cx);
                cx.effects.request(connection, message);
                self.await_response(id, at, cx);
            }
        } else if has_queried {
            self.start_fetcher(id, cx.now + cx.config.settings.replica_fetch_backoff, cx);
        } else if !fetcher.throttled.is_empty() && fetcher.throttled_until <= cx.now {
            let until = cx.now + cx.config.settings.replica_fetch_backoff;
            fetcher.throttled_until = until;
            self.start_fetcher(id, until, cx);
        }
    }

    /// Leaves out the throttled replicas that lag while the quota is exceeded, and adds them back
    /// afterwards (`RemoteLeaderEndPoint.shouldFollowerThrottle`).
    fn apply_throttle(&mut self, id: FetcherIndex, cx: &Context<'_>) {
        let fetcher = &self.process.fetchers[id];
        let candidates = if fetcher.may_lag {
            &fetcher.members[..]
        } else {
            &[]
        };
        let mut lagging = Vec::from_iter(candidates.iter().map(|&it| self.index_of(it, cx)));
        lagging.retain(|&index| {
            self.is_throttled(ThrottleSide::Follower, index) && self.replicas[index].may_lag()
        });
        let has_lagging = !lagging.is_empty() || !fetcher.throttled.is_empty();
        let is_exceeded = has_lagging && self.is_quota_exceeded(ThrottleSide::Follower, cx);
        let (fetcher, replicas) = (&mut self.process.fetchers[id], &mut self.replicas);
        fetcher.may_lag = has_lagging && !is_exceeded;
        if !is_exceeded {
            // The fetcher keeps the order in which partitions take turns (`PartitionStates`).
            let served_by =
                |&index: &ReplicaIndex| replicas[index].following.map(|it| it.served_by);
            fetcher.throttled.sort_by_key(served_by);
            for index in fetcher.throttled.drain(..) {
                replicas[index].set_stage(FetchStage::Fetching, None);
                fetcher.members.push(replicas[index].partition);
                fetcher.changed.push(index);
            }
        } else if !lagging.is_empty() {
            for &index in &lagging {
                replicas[index].set_stage(FetchStage::Joining, None);
                fetcher.forgotten.push(replicas[index].partition);
            }
            fetcher.throttled.append(&mut lagging);
            let is_member = |index: ReplicaIndex| replicas[index].is_at(id, FetchStage::Fetching);
            fetcher.changed.retain(|&index| is_member(index));
            fetcher.members.retain(|&partition| {
                (cx.config.partitions[partition].replica_on(self.id)).is_some_and(is_member)
            });
        }
    }

    /// Counts the bytes of a throttled replica after it has appended them, and updates its lag
    /// (`ReplicaFetcherThread.processPartitionData`).
    fn record_result(&mut self, index: ReplicaIndex, result: &FetchResult, cx: &Context<'_>) {
        self.record_throttled(ThrottleSide::Follower, result.bytes.into(), cx);
        let replica = &mut self.replicas[index];
        let has_lag = replica.state.log_end_offset() < result.high_watermark;
        let (Some(following), Some(rules)) = (&mut replica.following, cx.config.profile.throttle)
        else {
            return;
        };
        let fetcher = &mut self.process.fetchers[following.fetcher];
        if result.records() > 0 {
            following.served_by = fetcher.fetches;
        }
        following.has_lag = match rules.lag_without_records {
            _ if result.records() > 0 => Some(has_lag),
            LagWithoutRecords::Updated => Some(has_lag),
            LagWithoutRecords::Kept => following.has_lag,
            LagWithoutRecords::UpdatedIfUnknown => following.has_lag.or(Some(has_lag)),
        };
        fetcher.may_lag |= has_lag;
    }

    fn await_response(&mut self, id: FetcherIndex, sent_at: SimTime, cx: &mut Context<'_>) {
        self.process.fetchers[id].timeout_at = Some(sent_at + cx.config.settings.fetch_timeout());
        self.set_timeout(id, cx);
    }

    fn set_timeout(&mut self, id: FetcherIndex, cx: &mut Context<'_>) {
        let fetcher = &mut self.process.fetchers[id];
        if let Some(at) = fetcher.timeout_at.filter(|&at| fetcher.timeout.arm(at)) {
            self.set_timer(at, BrokerTimer::FetchTimeout(id), cx);
        }
    }

    pub(super) fn on_fetch_timeout(&mut self, id: FetcherIndex, cx: &mut Context<'_>) {
        if self.process.fetchers[id].timeout.fire(cx.now) && !self.disconnect_if_overdue(id, cx) {
            self.set_timeout(id, cx);
        }
    }

    /// Closes the fetcher's connection if a response is overdue (`BrokerBlockingSender`). Returns
    /// whether it was overdue.
    fn disconnect_if_overdue(&mut self, id: FetcherIndex, cx: &mut Context<'_>) -> bool {
        let Fetcher {
            socket, timeout_at, ..
        } = self.process.fetchers[id];
        let is_overdue = timeout_at.is_some_and(|at| at <= cx.now);
        if is_overdue {
            cx.notify(socket, Body::Closed);
            self.on_fetcher_disconnected(socket, cx);
        }
        is_overdue
    }

    /// Returns the fetcher of a response; `None` if the request has timed out, as after a long pause.
    fn fetcher_for_response(
        &mut self,
        socket: Socket,
        cx: &mut Context<'_>,
    ) -> Option<FetcherIndex> {
        let id = self
            .fetcher_on(socket)
            .filter(|&id| !self.disconnect_if_overdue(id, cx))?;
        self.process.fetchers[id].timeout_at = None;
        Some(id)
    }

    fn next_fetch(&mut self, id: FetcherIndex, cx: &mut Context<'_>) -> (ConnectionId, Message) {
        let fetcher = &mut self.process.fetchers[id];
        (fetcher.is_busy, fetcher.fetches) = (true, fetcher.fetches + 1);
        let mut changed = cx.arena.positions.take();
        changed.extend(fetcher.changed.drain(..).map(|index| {
            let Replica {
                partition,
                leader_epoch,
                term,
                ref state,
                ..
            } = self.replicas[index];
            FetchPosition {
                partition,
                leader_epoch,
                offset: state.log_end_offset(),
                term,
            }
        }));
        let request = FetchRequest {
            client: FetchClient::Follower(self.id, self.process.lifecycle.epoch),
            number: fetcher.fetches,
            partitions: match cx.config.profile.has_fetch_sessions {
                true => changed.len() + fetcher.forgotten.len(),
                false => fetcher.members.len(),
            },
            forgotten: std::mem::take(&mut fetcher.forgotten),
            changed,
        };
        let Socket {
            connection,
            generation,
        } = fetcher.socket;
        cx.emit(Event::Fetching {
            connection,
            partitions: &fetcher.members,
        });
        (
            connection,
            Message {
                generation,
                body: Body::Fetch(request),
            },
        )
    }

    /// Returns the next fetch of each idle fetcher whose leader passes `is_responsive`. For scripted
    /// faults.
    pub fn take_fetches(
        &mut self,
        is_responsive: impl Fn(BrokerId) -> bool,
        cx: &mut Context<'_>,
    ) -> Vec<(ConnectionId, Message)> {
        let is_ready = |fetcher: &Fetcher| {
            !fetcher.is_busy && !fetcher.members.is_empty() && is_responsive(fetcher.leader)
        };
        let all = (0..self.process.fetchers.len() as u16).map(FetcherIndex);
        let ready: Vec<_> = all
            .filter(|&id| is_ready(&self.process.fetchers[id]))
            .collect();
        ready
            .into_iter()
            .map(|id| self.next_fetch(id, cx))
            .collect()
    }

    pub(super) fn on_fetch_response(
        &mut self,
        socket: Socket,
        results: Vec<FetchResult>,
        cx: &mut Context<'_>,
    ) {
        let Some(id) = self.fetcher_for_response(socket, cx) else {
            return;
        };
        // The append precedes the next fetch (`AbstractFetcherThread.processFetchRequest`).
        let written_at = results
            .iter()
            .any(|result| result.records() > 0)
            .then(|| cx.effects.write_to_disk())
            .flatten();
        self.process.fetchers[id].writing = results;
        match written_at {
            Some(at) => self.set_timer(at, BrokerTimer::FetchWritten(id, socket.generation), cx),
            None => self.on_fetch_written(id, socket.generation, cx),
        }
    }

    pub(super) fn on_fetch_written(
        &mut self,
        id: FetcherIndex,
        generation: Generation,
        cx: &mut Context<'_>,
    ) {
        if self.process.fetchers[id].socket.generation != generation {
            return;
        }
        let results = std::mem::take(&mut self.process.fetchers[id].writing);
        for result in results
            .iter()
            .filter(|result| matches!(result.outcome, FetchOutcome::Records(_)))
        {
            let index = self.index_of(result.partition, cx);
            if self.replicas[index].is_at(id, FetchStage::Fetching) {
                if self.replicas[index].skips_truncation(result, cx) {
                    cx.emit(Event::Reconciled {
                        replica: &self.replicas[index],
                        leader: self.process.fetchers[id].leader,
                        rule: Defect::Kafka7395,
                    });
                }
                self.replicas[index].replicate(
                    result.term,
                    result.records(),
                    result.high_watermark,
                    cx,
                );
                self.replicas[index].follow_log_start(result.log_start_offset, cx);
                self.process.fetchers[id]
                    .changed
                    .extend((result.records() > 0).then_some(index));
                if self.is_throttled(ThrottleSide::Follower, index) {
                    self.record_result(index, result, cx);
                }
            }
        }
        for result in results
            .iter()
            .rev()
            .filter(|result| !matches!(result.outcome, FetchOutcome::Records(_)))
        {
            let index = self.index_of(result.partition, cx);
            if self.replicas[index].is_at(id, FetchStage::Fetching) {
                self.on_fetch_refused(id, index, result, cx);
            }
        }
        cx.arena.results.put(results);
        self.process.fetchers[id].is_busy = false;
        self.send_next(id, cx);
    }

    fn on_fetch_refused(
        &mut self,
        id: FetcherIndex,
        index: ReplicaIndex,
        result: &FetchResult,
        cx: &mut Context<'_>,
    ) {
        let (replica, fetcher) = (&mut self.replicas[index], &mut self.process.fetchers[id]);
        match result.outcome {
            FetchOutcome::Records(_) => {}
            FetchOutcome::Diverged(epoch_end) => {
                let to = replica.truncation_for(Some(epoch_end), cx).to;
                if cx.has(Defect::Kafka14704) {
                    let (before, mut log) = (replica.log(), replica.log());
                    log.append(0, result.high_watermark);
                    replica.state.set_log(log);
                    // A rise is not observable, because the truncation undoes it.
                    if log.high_watermark < before.high_watermark {
                        cx.emit(Event::FollowerLog { replica, before });
                    }
                }
                fetcher.changed.push(index);
                let defect = (!cx.config.fences_followers()).then_some(Defect::Kip320FirstTry);
                self.truncate(index, to, Removal::Truncation(defect), cx);
            }
            FetchOutcome::Error(error) => {
                fetcher
                    .members
                    .retain(|&member| member != replica.partition);
                fetcher.forgotten.push(replica.partition);
                self.on_error(id, index, error, result.leader_epoch, cx);
            }
        }
    }

    /// Handles the error of a request that had `leader_epoch`.
    fn on_error(
        &mut self,
        id: FetcherIndex,
        index: ReplicaIndex,
        error: FetchError,
        leader_epoch: i32,
        cx: &mut Context<'_>,
    ) {
        let (replica, fetcher) = (&mut self.replicas[index], &mut self.process.fetchers[id]);
        match error {
            FetchError::OffsetOutOfRange => {
                replica.set_stage(FetchStage::Joining, Some(OffsetRequest::ListOffsets));
                fetcher.joining.push(index);
            }
            FetchError::FencedLeaderEpoch if replica.leader_epoch == leader_epoch => {
                replica.set_stage(FetchStage::Failed, None)
            }
            // The follower cannot process the response (KAFKA-12996).
            FetchError::Unusable => {
                replica.set_stage(FetchStage::Failed, None);
                cx.emit(Event::Stalled(replica.partition, Defect::Kafka12996));
            }
            _ => {
                let until = cx.now + cx.config.settings.replica_fetch_backoff;
                replica.set_stage(FetchStage::Joining, replica.query());
                fetcher.delayed.push((until, index));
                self.start_fetcher(id, until, cx);
            }
        }
    }

    pub(super) fn on_offsets_response(
        &mut self,
        socket: Socket,
        results: Vec<(OffsetQuery, Result<OffsetResult, FetchError>)>,
        cx: &mut Context<'_>,
    ) {
        let Some(id) = self.fetcher_for_response(socket, cx) else {
            return;
        };
        self.process.fetchers[id].querying.clear();
        for (query, result) in results {
            let index = self.index_of(query.partition, cx);
            match result {
                _ if !self.replicas[index].is_at(id, FetchStage::Querying) => {}
                Err(error) => self.on_error(id, index, error, query.leader_epoch, cx),
                Ok(result) if self.reconcile(id, index, &result, cx) => {}
                Ok(_) => return self.halt(cx),
            }
        }
        let fetcher = &mut self.process.fetchers[id];
        (fetcher.is_busy, fetcher.has_queried) = (false, !fetcher.joining.is_empty());
        self.resume_fetcher(id, cx);
    }

    /// Truncates according to the leader's response. Returns `false` if the broker must halt.
    fn reconcile(
        &mut self,
        id: FetcherIndex,
        index: ReplicaIndex,
        result: &OffsetResult,
        cx: &mut Context<'_>,
    ) -> bool {
        let replica = &self.replicas[index];
        let is_epoch_query = replica.query() == Some(OffsetRequest::OffsetForLeaderEpoch);
        let done = |to| TruncationStep {
            to,
            next_epoch: None,
        };
        let TruncationStep { to, next_epoch } = match result.log_end_offset {
            _ if is_epoch_query => replica.truncation_for(result.end_of_epoch, cx),
            // The leader's log has grown past the follower's since the error.
            end if end >= replica.state.log_end_offset() => done(if cx.has(Defect::Kafka2143) {
                0
            } else {
                Offset::MAX
            }),
            _ if cx.has(Defect::Kafka3410) && !cx.config.settings.unclean_leader_election => {
                return false;
            }
            end => done(end),
        };
        let defect = match cx.config.profile.follower_truncation {
            _ if !is_epoch_query && to == 0 && result.log_end_offset > 0 => Some(Defect::Kafka2143),
            _ if cx.config.fences_followers() => None,
            FollowerTruncation::ToHighWatermark => Some(Defect::Kafka1211),
            _ if is_epoch_query && result.end_of_epoch.is_none() => Some(Defect::Kafka7415),
            FollowerTruncation::EpochEnd if is_epoch_query => Some(Defect::Kafka6361),
            _ => Some(Defect::Kafka7395),
        };
        self.truncate(index, to, Removal::Truncation(defect), cx);
        let (replica, fetcher) = (&mut self.replicas[index], &mut self.process.fetchers[id]);
        let queries_again = next_epoch.is_some_and(|epoch| epoch != NO_EPOCH);
        replica.set_stage(
            FetchStage::Joining,
            queries_again.then_some(OffsetRequest::OffsetForLeaderEpoch),
        );
        fetcher.joining.push(index);
        if !queries_again {
            replica.skip_deleted(result, cx);
            if let Some(rule) = defect {
                cx.emit(Event::Reconciled {
                    replica,
                    leader: fetcher.leader,
                    rule,
                });
            }
        }
        true
    }

    /// Handles a closed or refused connection to the leader.
    ///
    /// The fetcher waits for two backoffs: one for its partitions, and one because it then has
    /// nothing to fetch. A new partition wakes it earlier.
    pub(super) fn on_fetcher_disconnected(&mut self, socket: Socket, cx: &mut Context<'_>) {
        let Some(id) = self.fetcher_on(socket) else {
            return;
        };
        let members = self.process.fetchers[id]
            .members
            .iter()
            .map(|&partition| self.index_of(partition, cx))
            .collect();
        let fetcher = &mut self.process.fetchers[id];
        fetcher.querying.iter().for_each(|&index| {
            let replica = &mut self.replicas[index];
            replica.set_stage(FetchStage::Joining, replica.query());
        });
        fetcher.joining.append(&mut fetcher.querying);
        fetcher.forgotten.clear();
        fetcher.socket.generation = cx.effects.connect(fetcher.leader, fetcher.number).1;
        (fetcher.changed, fetcher.has_queried, fetcher.timeout_at) = (members, false, None);
        if std::mem::take(&mut fetcher.is_busy) {
            fetcher.timer_generation.advance();
            self.start_fetcher(
                id,
                cx.now + cx.config.settings.replica_fetch_backoff * 2,
                cx,
            );
        }
    }
}
