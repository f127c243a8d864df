//! The brokers' steps: roles, fetches, the high watermark, and stops.
//!
//! *The specification* is Jack Vanlightly's TLA+ specification of KIP-966. `released` is set in the
//! variant `as-released`, which runs the simulator's rules for Kafka 4.4 instead. Offsets start at
//! 1. A handler's `index` is the position of its message in `State::network`.

use std::cmp::Ordering;

use super::action::Action;
use super::log::{Log, Record};
use super::message::{
    AlterPartitionResponse, FetchRequest, FetchResponse, Message, RegistrationRequest,
    RegistrationResponse,
};
use super::model::Kip966;
use super::set::{BrokerSet, Id, NO_BROKER};
use super::state::{Broker, Fetcher, Metadata, Peer, Role, State, Status, Visit};

/// Returns the lowest log end offset in the maximal ISR of leader `id`, as far as the leader knows.
fn replicated_end(leader: &Broker, id: Id, maximal_isr: BrokerSet) -> u8 {
    maximal_isr
        .without(id)
        .ids()
        .map(|other| leader.peer(other).end.max(1))
        .fold(leader.log.end(), u8::min)
}

/// Returns the latest epoch up to `epoch` that the log has, and the offset at which it ends. If
/// `is_latest` is true, it returns `epoch` and the log end offset.
fn epoch_end(log: Log, epoch: u8, is_latest: bool) -> (u8, u8) {
    if is_latest {
        return (epoch, log.end());
    }
    let before = log.records().take_while(|record| record.epoch() <= epoch);
    before.fold((epoch, 1), |(_, end), record| (record.epoch(), end + 1))
}

/// Sets the error of the response, or the point at which the logs diverge.
fn validate_fetch(leader: &Broker, fetch: &FetchRequest, response: &mut FetchResponse) {
    match leader.metadata.leader_epoch.cmp(&fetch.leader_epoch) {
        Ordering::Less => response.error = FetchResponse::UNKNOWN_EPOCH,
        Ordering::Greater => response.error = FetchResponse::FENCED_EPOCH,
        Ordering::Equal if leader.role != Role::Leader => {
            response.error = FetchResponse::NOT_LEADER
        }
        Ordering::Equal => {
            let is_latest =
                [leader.log.last_epoch(), fetch.leader_epoch].contains(&fetch.last_epoch);
            let (epoch, end) = epoch_end(leader.log, fetch.last_epoch, is_latest);
            if epoch < fetch.last_epoch || end < fetch.offset {
                (response.diverging_epoch, response.diverging_offset) = (epoch, end);
            }
        }
    }
}

/// Truncates or appends, according to a response without an error.
fn apply_fetch_response(follower: &mut Broker, response: &FetchResponse) {
    if response.diverging_offset != 0 {
        let is_latest = response.diverging_epoch == follower.log.last_epoch();
        let (epoch, end) = epoch_end(follower.log, response.diverging_epoch, is_latest);
        let is_shared = epoch == response.diverging_epoch;
        return follower.log.truncate(if is_shared {
            end.min(response.diverging_offset)
        } else {
            end
        });
    }
    if response.record != Record::default() {
        follower.log.append(response.record);
    }
    if response.high_watermark <= follower.log.end() {
        follower.high_watermark = response.high_watermark;
    }
}

/// Whether a broker has to act on a record of the metadata log.
fn must_apply<const PROCESSED: usize>(state: &State<PROCESSED>, id: Id, number: u8) -> bool {
    let Broker { role, metadata, .. } = state.broker(id);
    let new = state.metadata_at(number);
    *role == Role::Leader
        || if metadata.replicas.contains(id) {
            new.leader_epoch > metadata.leader_epoch
        } else {
            new.replicas.contains(id)
        }
}

impl<const PROCESSED: usize> Kip966<PROCESSED> {
    /// Raises the high watermark of leader `id` as far as its metadata allow. `acknowledge` is false if the producer
    /// gets an error instead.
    fn raise_high_watermark(&self, state: &mut State<PROCESSED>, id: Id, acknowledge: bool) {
        let leader = state.broker(id);
        let high_watermark = replicated_end(leader, id, leader.metadata.maximal_isr);
        let is_frozen = self.rules.strict_min_isr && self.is_under_min_isr(leader.metadata.isr);
        if high_watermark > leader.high_watermark && !is_frozen {
            state.advance_high_watermark(id, high_watermark, acknowledge);
        }
    }

    /// Gives a leader new metadata, which may let the high watermark rise.
    fn apply_isr(&self, state: &mut State<PROCESSED>, id: Id, new: Metadata) {
        state.broker_mut(id).metadata = new;
        self.raise_high_watermark(state, id, !self.is_under_min_isr(new.maximal_isr));
    }

    /// Visits each step that broker `id` can take without receiving a message from the network.
    pub(super) fn broker_steps(
        &self,
        state: &State<PROCESSED>,
        id: Id,
        visit: Visit<'_, PROCESSED>,
    ) {
        let broker = state.broker(id);
        if !broker.is_up() {
            return visit(Action::Start { broker: id }, self.start(state, id));
        }
        // Kafka applies its roles once the log is loaded, even while the controller still rejects the registration
        // because the previous session has not expired. The broker is unreachable then, but it can fetch.
        let may_fetch = broker.status == Status::Running || self.released.is_some();
        if broker.registered || self.released.is_some() {
            self.read_metadata(state, id, visit);
        }
        if broker.is_running_leader() {
            self.write(state, id, visit);
            match &self.released {
                Some(released) => released.lag_steps(state, id, visit),
                None => self.propose(state, id, visit),
            }
        }
        let leader = broker.metadata.leader;
        if may_fetch
            && leader != NO_BROKER
            && leader != id
            && let Some(next) = self.send_fetch(state, id, leader)
        {
            visit(Action::SendFetch { broker: id, leader }, next);
        }
        self.stop_steps(state, id, visit);
    }

    fn start(&self, state: &State<PROCESSED>, id: Id) -> State<PROCESSED> {
        let mut next = *state;
        let incarnation = state.next_incarnation;
        next.next_incarnation += 1;
        let broker = next.broker_mut(id);
        broker.status = Status::Starting;
        broker.incarnation = incarnation;
        if self.released.is_some() {
            (broker.metadata, broker.metadata_read) = (Metadata::default(), state.metadata_len - 1);
            broker.min_isr_read = state.min_isr_changes;
        }
        let request = RegistrationRequest {
            broker: id,
            broker_epoch: broker.epoch,
            incarnation,
        };
        next.send(Message::Registration(request));
        next
    }

    pub(super) fn handle_registration_response(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        response: RegistrationResponse,
    ) -> Option<State<PROCESSED>> {
        let broker = state.broker(response.broker);
        if broker.status != Status::Starting || broker.incarnation != response.incarnation {
            return None;
        }
        let is_released = self.released.is_some();
        let is_behind = (broker.metadata_read + 1..=response.metadata_len)
            .any(|number| must_apply(state, response.broker, number));
        if is_released && is_behind {
            return None;
        }
        let mut next = state.without_message(index);
        let broker = next.broker_mut(response.broker);
        broker.status = Status::Running;
        broker.epoch = response.broker_epoch;
        broker.registered = true;
        if !is_released {
            broker.metadata_read = response.metadata_len.saturating_sub(1);
            broker.metadata = Metadata::default();
        }
        Some(next)
    }

    /// Visits a step for each unread metadata record that concerns this broker. A step skips the records before it.
    fn read_metadata(&self, state: &State<PROCESSED>, id: Id, visit: Visit<'_, PROCESSED>) {
        let Broker {
            role,
            metadata,
            metadata_read,
            min_isr_read,
            active,
            ..
        } = *state.broker(id);
        if min_isr_read < state.min_isr_changes {
            let mut before = metadata_read + 1..=state.min_isr_log[usize::from(min_isr_read)].after;
            if !before.any(|number| must_apply(state, id, number)) {
                let mut next = *state;
                next.broker_mut(id).min_isr_read += 1;
                visit(Action::ReadMinIsr { broker: id }, next);
            }
        }
        if self.released.is_some() && role == Role::Leader && active != state.unfenced {
            let mut next = *state;
            next.broker_mut(id).active = state.unfenced;
            visit(
                Action::ReadMetadata {
                    broker: id,
                    record: metadata_read,
                },
                next,
            );
        }
        for number in metadata_read + 1..=state.metadata_len {
            if must_apply(state, id, number) {
                let new = state.metadata_at(number);
                let mut next = *state;
                next.broker_mut(id).metadata_read = number;
                if let Some(released) = &self.released {
                    released.apply_update(&mut next, id, number);
                } else if new.partition_epoch > metadata.partition_epoch {
                    self.apply_metadata(&mut next, id, new);
                }
                visit(
                    Action::ReadMetadata {
                        broker: id,
                        record: number,
                    },
                    next,
                );
            }
        }
    }

    fn apply_metadata(&self, next: &mut State<PROCESSED>, id: Id, new: Metadata) {
        if new.leader != id || !new.replicas.contains(id) {
            return next.become_follower(id, new);
        }
        let old = next.broker(id).metadata;
        self.apply_isr(next, id, new);
        let broker = next.broker_mut(id);
        if old.leader == id && old.leader_epoch == new.leader_epoch {
            if broker.pending_proposal().is_none() {
                broker.proposal = 0;
            }
            return;
        }
        broker.epoch_start = broker.log.end();
        let peers_to_keep = if broker.role == Role::Leader {
            new.isr
        } else {
            BrokerSet::EMPTY
        };
        broker.forget_peers_outside(peers_to_keep);
        broker.role = Role::Leader;
        broker.proposal = 0;
        broker.stop_fetchers();
    }

    fn write(&self, state: &State<PROCESSED>, id: Id, visit: Visit<'_, PROCESSED>) {
        let Broker { log, metadata, .. } = *state.broker(id);
        if self.released.is_none() && self.is_under_min_isr(metadata.maximal_isr) {
            return;
        }
        for value in (1..=self.limits.records as u8).filter(|value| state.sent >> value & 1 == 0) {
            let mut next = *state;
            next.sent |= 1 << value;
            let record = Record::new(metadata.leader_epoch, value);
            if let Some(released) = &self.released {
                if !released.append(&mut next, id, record) {
                    continue;
                }
            } else {
                next.broker_mut(id).append_as_leader(record);
                // The specification never commits the first record of a log in the step that writes it.
                if log.end() > 1 {
                    self.raise_high_watermark(&mut next, id, true);
                }
            }
            visit(Action::Write { broker: id, value }, next);
        }
    }

    /// Proposes ISRs to the controller.
    fn propose(&self, state: &State<PROCESSED>, id: Id, visit: Visit<'_, PROCESSED>) {
        let broker = state.broker(id);
        if broker.pending_proposal().is_some() {
            return;
        }
        let Metadata { replicas, isr, .. } = broker.metadata;
        let caught_up = |&other: &Id| {
            let end = broker.peer(other).end;
            end > 0
                && (end >= broker.high_watermark || !self.rules.joins_at_high_watermark)
                && (end >= broker.epoch_start || !self.rules.joins_at_epoch_start)
        };
        let joining: BrokerSet = (replicas - isr)
            .without(id)
            .ids()
            .filter(caught_up)
            .collect();
        let may_shrink = u32::from(state.shrinks) < self.limits.shrinks;
        let removable = if may_shrink {
            isr.without(id)
        } else {
            BrokerSet::EMPTY
        };
        for removed in removable.subsets() {
            let proposed = ((isr & replicas) - removed) | joining.with(id);
            if proposed == isr {
                continue;
            }
            let mut request = broker.alter_request(id, proposed);
            request.epochs[usize::from(id) - 1] = broker.epoch;
            for other in (proposed - isr).without(id).ids() {
                request.epochs[usize::from(other) - 1] = broker.peer(other).broker_epoch;
            }
            let word = Message::AlterPartition(request).pack();
            let was_sent = state.network.contains(&word) || state.processed.contains(&word);
            if was_sent && self.alter_error(state, &request).is_some() {
                continue;
            }
            let mut next = *state;
            next.network.insert(word);
            next.shrinks += u8::from(!isr.is_subset(proposed));
            let broker = next.broker_mut(id);
            broker.metadata.maximal_isr = proposed | isr;
            broker.proposal = word;
            visit(
                Action::SendAlter {
                    broker: id,
                    removed,
                },
                next,
            );
        }
    }

    pub(super) fn handle_alter_response(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        response: AlterPartitionResponse,
    ) -> Option<State<PROCESSED>> {
        if let Some(released) = &self.released {
            return released.handle_alter_response(state, index, response);
        }
        let id = response.request.broker;
        let broker = state.broker(id);
        let is_awaited =
            broker.is_running_leader() && broker.pending_proposal() == Some(response.request);
        let new = if response.is_error() {
            Metadata {
                maximal_isr: broker.metadata.isr,
                ..broker.metadata
            }
        } else {
            state.metadata_at(response.result + 1 - state.first_epoch)
        };
        let is_newer = new.partition_epoch > broker.metadata.partition_epoch
            && new.leader_epoch == broker.metadata.leader_epoch;
        if !is_awaited || !(response.is_error() || is_newer) {
            return None;
        }
        let mut next = state.without_message(index);
        self.apply_isr(&mut next, id, new);
        next.broker_mut(id).proposal = 0;
        Some(next)
    }

    /// Sends a fetch, unless it would change nothing. The leader need not be up.
    fn send_fetch(&self, state: &State<PROCESSED>, id: Id, leader: Id) -> Option<State<PROCESSED>> {
        let (broker, leader_state) = (state.broker(id), state.broker(leader));
        let broker_epoch = if broker.registered { broker.epoch } else { 0 };
        let fetcher = broker.fetcher(leader);
        let (end, peer) = (broker.log.end(), leader_state.peer(id));
        let has_converged = end == leader_state.log.end()
            && broker.high_watermark == leader_state.high_watermark
            && peer == Peer { end, broker_epoch }
            // In Kafka a fetch can also make the follower join the ISR.
            && (self.released.is_none() || leader_state.metadata.maximal_isr.contains(id));
        if fetcher.offset == 0 || fetcher.pending || has_converged {
            return None;
        }
        let request = FetchRequest {
            from: id,
            to: leader,
            broker_epoch,
            leader_epoch: broker.metadata.leader_epoch,
            offset: fetcher.offset,
            last_epoch: fetcher.last_epoch,
        };
        let mut next = *state;
        *next.broker_mut(id).fetcher_mut(leader) = Fetcher {
            pending: true,
            delayed: false,
            ..fetcher
        };
        next.send(Message::Fetch(request));
        Some(next)
    }

    pub(super) fn handle_fetch(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        request: FetchRequest,
    ) -> Option<State<PROCESSED>> {
        let FetchRequest {
            from,
            to,
            broker_epoch,
            offset,
            ..
        } = request;
        let Broker {
            status,
            log,
            high_watermark,
            metadata,
            ..
        } = *state.broker(to);
        if status != Status::Running {
            return None;
        }
        let mut next = state.without_message(index);
        let leader_epoch = metadata.leader_epoch;
        let mut response = FetchResponse {
            from: to,
            to: from,
            leader_epoch,
            offset,
            high_watermark,
            ..FetchResponse::default()
        };
        match &self.released {
            Some(released) => released.validate_fetch(state.broker(to), &request, &mut response),
            None => validate_fetch(state.broker(to), &request, &mut response),
        }
        if response.error == 0 && response.diverging_offset == 0 {
            if let Some(released) = &self.released {
                // The response keeps the high watermark from before the fetch.
                released.handle_fetch(&mut next, &request);
            } else {
                *next.broker_mut(to).peer_mut(from) = Peer {
                    end: offset,
                    broker_epoch,
                };
                self.raise_high_watermark(&mut next, to, true);
                response.high_watermark = next.broker(to).high_watermark;
            }
            if offset < log.end() {
                response.record = log.at(offset);
            }
        }
        next.send(Message::FetchResponse(response));
        Some(next)
    }

    pub(super) fn handle_fetch_response(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        response: FetchResponse,
    ) -> Option<State<PROCESSED>> {
        let mut fetcher = state.broker(response.to).fetcher(response.from);
        if !state.broker(response.to).is_up() || !fetcher.pending {
            return None;
        }
        let mut next = state.without_message(index);
        let broker = next.broker_mut(response.to);
        fetcher.pending = false;
        if fetcher.offset == 0
            || fetcher.offset != response.offset
            || broker.metadata.leader_epoch != response.leader_epoch
        {
            // The request was sent in an earlier role, so the response is dropped.
        } else if response.error != 0 {
            fetcher.delayed = true;
        } else {
            match &self.released {
                Some(released) => released.apply_fetch_response(broker, &response),
                None => apply_fetch_response(broker, &response),
            }
            fetcher.start(broker.log);
        }
        *broker.fetcher_mut(response.from) = fetcher;
        Some(next)
    }

    fn stop_steps(&self, state: &State<PROCESSED>, broker: Id, visit: Visit<'_, PROCESSED>) {
        let is_spared = self.limits.spare_last && state.partition().isr == BrokerSet::only(broker);
        if u32::from(state.wipes) < self.limits.wipes && !is_spared {
            self.crash(state.after_wipe(broker), broker, |leader, next| {
                visit(Action::Wipe { broker, leader }, next)
            });
        }
        if u32::from(state.stops) < self.limits.stops {
            let mut stop = |clean, leader, next| {
                visit(
                    Action::Stop {
                        broker,
                        clean,
                        leader,
                    },
                    next,
                )
            };
            self.crash(state.after_stop(broker, false), broker, |leader, next| {
                stop(false, leader, next)
            });
            if let Some(released) = &self.released {
                if let Some(next) = released.controlled_shutdown(state, broker) {
                    stop(true, next.partition().leader, next);
                }
            } else if self.rules.elr {
                // Before KIP-966 a clean shutdown looks like any other.
                self.fence(state.after_stop(broker, true), broker, |leader, next| {
                    stop(true, leader, next)
                });
            }
        }
    }

    /// The specification fences a broker in the step in which it crashes. Kafka waits for the session to expire.
    fn crash(&self, next: State<PROCESSED>, id: Id, mut visit: impl FnMut(Id, State<PROCESSED>)) {
        if self.released.is_some() {
            visit(next.partition().leader, next)
        } else {
            self.fence(next, id, visit)
        }
    }
}
