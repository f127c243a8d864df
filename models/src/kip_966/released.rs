//! Kafka as it was released: the simulator's own code decides for the controller and for replicas.
//!
//! Differences from the specification are explained in `docs/findings/kip-966.md`. Offsets count from 0 there and from 1 here,
//! and broker `id` is replica `id - 1`.

use isrlab_sim::protocol::controller::kraft::{
    BrokerHeartbeat, BrokerList, BrokerRegistration, BrokerState, Controller, ControllerRules,
    ControllerSettings, IsrChange, IsrMember, LastKnownLeader, LeaderRecovery, MetadataChange,
    PartitionState,
};
use isrlab_sim::protocol::controller::{self, BrokerId, PartitionIndex};
use isrlab_sim::protocol::log::NO_EPOCH;
use isrlab_sim::protocol::partition::{
    Assignment, Epochs, FetchError, ProposalOutcome, RoleChange, check_leader, check_position,
};
use isrlab_sim::protocol::truncation::{EndOfEpoch, EpochLog, truncation_step};
use isrlab_sim::protocol::{
    Acks, FollowerLog, FollowerState, LeaderSettings, Offset, PartitionLeader, Profile, ReplicaSet,
    ReplicaSlot, TimeMs, UNKNOWN_OFFSET,
};

use super::action::Action;
use super::message::{Alter, Altered, Fetch, Fetched, Message, Register, Registered};
use super::model::Kip966;
use super::set::{Brokers, Id, NOBODY};
use super::state::{
    BROKERS_MAX, Broker, Fetcher, Log, Metadata, Partition, Peer, Record, Registration, Role, State, Status,
};

pub(super) const PROFILE: &str = "kafka-4.4";

/// The time on the clocks of leaders. Only what they know of followers depends on it.
const NOW: TimeMs = 1_000_000_000;
/// The session timeout of a controller whose clock shows 0.
const SESSION: TimeMs = 10;
const PARTITION: PartitionIndex = PartitionIndex(0);

type Leader = PartitionLeader<BROKERS_MAX>;

/// The rules of a Kafka version.
#[derive(Clone, Debug)]
pub(super) struct Released {
    controller: ControllerRules,
    leader: LeaderSettings,
    profile: Profile,
}

impl Released {
    pub fn new(min_isr: u32) -> Self {
        let profile: Profile = PROFILE.parse().expect("a known profile");
        let controller::ControllerRules::Kraft(controller) = profile.controller else {
            unreachable!("{PROFILE} has a KRaft controller");
        };
        let leader =
            LeaderSettings { min_insync_replicas: min_isr, ..LeaderSettings::with_controller(&profile) };
        Self { controller, leader, profile }
    }

    /// The controller. If `silent` has a session, that ends first.
    fn controller<const DONE: usize>(&self, state: &State<DONE>, silent: Id) -> Controller {
        let settings = ControllerSettings { session_timeout_ms: SESSION, ..ControllerSettings::default() };
        let others = state.ids().filter(|&id| id != silent);
        let brokers = std::iter::once(silent).chain(others).map(|id| {
            let Registration { broker_epoch, incarnation } = state.registration(id);
            let fenced = !state.unfenced.has(id);
            (broker(id), BrokerState::registered(broker_epoch.into(), incarnation.into(), fenced))
        });
        let partition = expanded(state.partition(), state.partition_epoch());
        let next_epoch = Offset::from(state.last_broker_epoch) + 1;
        let min_isr = self.leader.min_insync_replicas;
        Controller::restored(self.controller, settings, next_epoch, brokers, min_isr, partition)
    }
}

fn broker(id: Id) -> BrokerId {
    BrokerId(id.into())
}

fn slot(id: Id) -> ReplicaSlot {
    usize::from(id) - 1
}

fn slots(brokers: Brokers) -> ReplicaSet {
    ReplicaSet::from_bits(u32::from(brokers.0) >> 1)
}

fn members(slots: ReplicaSet) -> Brokers {
    Brokers((slots.bits() << 1) as u8)
}

/// An offset of the simulator; unknown ones are 0 here.
fn offset(offset: u8) -> Offset {
    Offset::from(offset) - 1
}

fn compact(offset: Offset) -> u8 {
    (offset + 1) as u8
}

/// Assignments list their replicas in rising order, and those that leave behind the others.
fn expanded(partition: Partition, partition_epoch: u8) -> PartitionState {
    let list = |set: Brokers| set.ids().map(broker).collect::<BrokerList>();
    let Partition { replicas, isr, elr, last_known_elr: last, adding, removing, leader, leader_epoch } =
        partition;
    let mut assignment = list(replicas - removing);
    assignment.extend(list(removing));
    PartitionState {
        leader: (leader != NOBODY).then(|| broker(leader)),
        leader_epoch: leader_epoch.into(),
        partition_epoch: partition_epoch.into(),
        recovery: LeaderRecovery::Recovered,
        last_known_leader: match last.len() {
            0 => LastKnownLeader::NotStored,
            1 => LastKnownLeader::Broker(list(last)[0]),
            _ => LastKnownLeader::Nobody,
        },
        replicas: assignment,
        isr: list(isr),
        elr: list(elr),
        adding: list(adding),
        removing: list(removing),
    }
}

/// Instead of the last members of the ELR, Kafka remembers the last leader.
fn compacted(partition: &PartitionState) -> Partition {
    let id = |broker: &BrokerId| broker.0 as Id;
    let set =
        |list: &BrokerList| list.iter().fold(Brokers::NONE, |set, broker| set | Brokers::only(id(broker)));
    Partition {
        replicas: set(&partition.replicas),
        isr: set(&partition.isr),
        elr: set(&partition.elr),
        last_known_elr: match &partition.last_known_leader {
            LastKnownLeader::NotStored => Brokers::NONE,
            LastKnownLeader::Nobody => Brokers::first(BROKERS_MAX as u8),
            LastKnownLeader::Broker(leader) => Brokers::only(id(leader)),
        },
        adding: set(&partition.adding),
        removing: set(&partition.removing),
        leader: partition.leader.as_ref().map_or(NOBODY, id),
        leader_epoch: partition.leader_epoch as u8,
    }
}

/// Takes over what the controller has decided.
fn adopt<const DONE: usize>(state: &mut State<DONE>, mut controller: Controller) {
    for id in state.ids() {
        let known = controller.broker(broker(id)).expect("every broker is registered");
        state.register(
            id,
            Registration { broker_epoch: known.epoch as u8, incarnation: known.incarnation as u8 },
        );
        if known.fenced {
            state.unfenced = state.unfenced - Brokers::only(id);
        }
    }
    for record in controller.take_records() {
        if let MetadataChange::PartitionChanged(_, partition) = record.change {
            state.change(compacted(&partition));
        }
    }
}

impl EpochLog for Log {
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        let before = self.records().take_while(|record| i32::from(record.epoch()) <= epoch);
        before.fold(EndOfEpoch { epoch: NO_EPOCH, end: 0 }, |known, record| EndOfEpoch {
            epoch: record.epoch().into(),
            end: known.end + 1,
        })
    }
}

/// The epoch of a record, or none, which is 0 here.
fn epoch(epoch: u8) -> i32 {
    if epoch == 0 { NO_EPOCH } else { epoch.into() }
}

fn epochs(leader: u8, partition: u8) -> Epochs {
    Epochs { leader: leader.into(), partition: partition.into() }
}

/// Decisions of the controller.
impl<const DONE: usize> Kip966<DONE> {
    pub(super) fn released_fencings(
        &self,
        rules: &Released,
        state: &State<DONE>,
        visit: &mut dyn FnMut(Action, State<DONE>),
    ) {
        for id in state.ids() {
            let process = state.broker(id);
            let mut next = *state;
            if state.unfenced.has(id) {
                // The session of a process that has ended always ends.
                let is_gone = !state.is_known(id);
                if !is_gone && u32::from(state.fenced) >= self.limits.fencings {
                    continue;
                }
                next.fenced += u8::from(!is_gone);
                let mut controller = rules.controller(state, id);
                controller.fence_stale_broker(SESSION + 1);
                adopt(&mut next, controller);
                visit(Action::Fence { broker: id, leader: next.partition().leader }, next);
            } else if process.status == Status::Running && state.is_known(id) {
                let mut controller = rules.controller(state, id);
                let heartbeat = heartbeat(id, process.epoch, false);
                if controller.heartbeat(0, &heartbeat).is_ok_and(|answer| !answer.is_fenced) {
                    adopt(&mut next, controller);
                    visit(Action::Unfence { broker: id, leader: next.partition().leader }, next);
                }
            }
        }
    }

    /// The controller registers a process when the session of the process before has ended, even if it has not yet noticed
    /// that. The new process is fenced at first.
    pub(super) fn released_register(
        &self,
        rules: &Released,
        state: &State<DONE>,
        place: usize,
        request: Register,
    ) -> Option<State<DONE>> {
        let mut controller = rules.controller(state, request.broker);
        let registration = BrokerRegistration {
            broker: broker(request.broker),
            incarnation: request.incarnation.into(),
            previous_epoch: (request.broker_epoch != 0).then_some(request.broker_epoch.into()),
        };
        let broker_epoch = controller.register_broker(SESSION + 1, &registration).ok()? as u8;
        let mut next = self.without(state, place);
        adopt(&mut next, controller);
        next.last_broker_epoch = broker_epoch;
        let Register { broker, incarnation, .. } = request;
        let metadata_len = next.metadata_len();
        let reply = Registered { broker, broker_epoch, incarnation, metadata_len };
        next.network.insert(Message::Registered(reply).word());
        Some(next)
    }

    pub(super) fn released_alter(
        &self,
        rules: &Released,
        state: &State<DONE>,
        place: usize,
        request: Alter,
    ) -> State<DONE> {
        let mut controller = rules.controller(state, request.broker);
        let isr: Vec<IsrMember> = (request.isr.ids())
            .map(|id| {
                let epoch =
                    if id == request.broker { request.broker_epoch } else { request.epochs[slot(id)] };
                IsrMember { broker: broker(id), epoch: (epoch != 0).then_some(epoch.into()) }
            })
            .collect();
        let answer = controller.alter_partition(&IsrChange {
            version: rules.controller.alter_partition_version,
            sender: broker(request.broker),
            sender_epoch: request.broker_epoch.into(),
            partition: PARTITION,
            leader_epoch: request.leader_epoch.into(),
            partition_epoch: request.partition_epoch.into(),
            isr: &isr,
            recovery: LeaderRecovery::Recovered,
        });
        // Messages are small, so a response carries what the leader will make of it.
        let proposed = epochs(request.leader_epoch, request.partition_epoch);
        let response = answer.map(|own| Epochs { leader: own.leader_epoch, partition: own.partition_epoch });
        let result = match (ProposalOutcome::of(&rules.profile, proposed, response), response) {
            (ProposalOutcome::Commit, Ok(altered)) => altered.partition as u8,
            (ProposalOutcome::Drop, _) => Altered::INELIGIBLE,
            _ => Altered::FENCED,
        };
        let mut next = self.without(state, place);
        adopt(&mut next, controller);
        next.network.insert(Message::Altered(Altered { request, result }).word());
        next
    }

    /// The controller gives the partition other replicas.
    pub(super) fn released_reassign(
        &self,
        rules: &Released,
        state: &State<DONE>,
        replicas: Brokers,
    ) -> Option<State<DONE>> {
        let mut controller = rules.controller(state, 1);
        let replicas: Vec<BrokerId> = replicas.ids().map(broker).collect();
        controller.reassign(PARTITION, &replicas).ok()?;
        let mut next = *state;
        adopt(&mut next, controller);
        Some(next)
    }
}

fn heartbeat(id: Id, epoch: u8, want_shut_down: bool) -> BrokerHeartbeat {
    let metadata_offset = Offset::MAX;
    BrokerHeartbeat {
        broker: broker(id),
        epoch: epoch.into(),
        metadata_offset,
        want_fence: false,
        want_shut_down,
    }
}

/// Steps of brokers.
impl<const DONE: usize> Kip966<DONE> {
    pub(super) fn released_stops(
        &self,
        rules: &Released,
        state: &State<DONE>,
        id: Id,
        visit: &mut dyn FnMut(Action, State<DONE>),
    ) {
        let leader = state.partition().leader;
        let is_last = state.partition().isr == Brokers::only(id);
        if u32::from(state.wiped) < self.limits.wipes && !(self.limits.spare_last && is_last) {
            visit(Action::Wipe { broker: id, leader }, self.wiped(state, id));
        }
        if u32::from(state.kept) < self.limits.stops {
            let crashed = self.kept(state, id, false);
            visit(Action::Stop { broker: id, clean: false, leader }, crashed);
            // A controlled shutdown is one step here. First the leadership moves, if the broker has it.
            let mut controller = rules.controller(state, id);
            let heartbeat = heartbeat(id, state.broker(id).epoch, true);
            let may_stop =
                |_| controller.heartbeat(0, &heartbeat).is_ok_and(|answer| answer.should_shut_down);
            if state.broker(id).status == Status::Running && (0..2).any(may_stop) {
                let mut next = self.kept(state, id, true);
                adopt(&mut next, controller);
                let leader = next.partition().leader;
                visit(Action::Stop { broker: id, clean: true, leader }, next);
            }
        }
    }

    /// What a leader knows, as the simulator has it.
    fn leader(&self, broker: &Broker, id: Id) -> Leader {
        let Broker { log, high_watermark, epoch_start, metadata, active, proposal, .. } = *broker;
        let ends = FollowerLog { log_end_offset: offset(log.end()), high_watermark: offset(high_watermark) };
        let (count, isr) = (self.limits.brokers as usize, slots(metadata.isr));
        let mut leader = Leader::restored(count, slot(id), ends, offset(epoch_start), isr);
        leader.set_eligible(slots(active & metadata.replicas));
        for other in (Brokers::first(self.limits.brokers as u8) - Brokers::only(id)).ids() {
            let end = broker.peer(other).end;
            // One that has reached the high watermark counts as caught up until `Action::StopWaiting`.
            let last_caught_up = if end >= high_watermark || broker.keeps_waiting { NOW } else { 0 };
            leader.set_follower(
                slot(other),
                FollowerState {
                    log_end_offset: offset(end),
                    last_caught_up,
                    last_fetch_time: last_caught_up,
                    last_fetch_leader_leo: UNKNOWN_OFFSET,
                },
            );
        }
        if let Some(Message::Alter(request)) = (proposal != 0).then(|| Message::of(proposal)) {
            leader.set_proposal(slots(request.isr));
        }
        leader
    }

    /// Takes over what a leader has decided, and answers the producer.
    fn keep(&self, rules: &Released, next: &mut State<DONE>, id: Id, leader: &Leader) {
        let broker = next.broker_mut(id);
        let old = broker.high_watermark;
        broker.keeps_waiting = false;
        broker.epoch_start = compact(leader.epoch_start_offset());
        (broker.metadata.isr, broker.metadata.maximal_isr) =
            (members(leader.isr()), members(leader.maximal_isr()));
        for other in leader.follower_slots() {
            let known = broker.peer(other as Id + 1);
            let end = compact(leader.follower(other).log_end_offset);
            broker.set_peer(other as Id + 1, Peer { end, ..known });
        }
        if leader.proposed_isr().is_none() {
            broker.proposal = 0;
        }
        let high_watermark = compact(leader.high_watermark());
        if high_watermark > old || high_watermark > next.consumed.end() {
            let acknowledged = !leader.is_maximal_isr_under_min(&rules.leader);
            Self::advance(next, id, high_watermark, acknowledged);
        }
    }

    /// Sends the ISR that a leader wants to the controller.
    fn ask(&self, next: &mut State<DONE>, id: Id, leader: &Leader) {
        let Some(isr) = leader.proposed_isr().map(members) else { return };
        let broker = next.broker_mut(id);
        let Metadata { leader_epoch, partition_epoch, .. } = broker.metadata;
        let mut request = Alter {
            broker: id,
            isr,
            leader_epoch,
            partition_epoch,
            broker_epoch: broker.epoch,
            ..Alter::default()
        };
        for other in (isr - Brokers::only(id)).ids() {
            request.epochs[slot(other)] = broker.peer(other).broker_epoch;
        }
        broker.proposal = Message::Alter(request).word();
        let word = broker.proposal;
        next.network.insert(word);
    }

    pub(super) fn released_write(
        &self,
        rules: &Released,
        next: &mut State<DONE>,
        id: Id,
        record: Record,
    ) -> bool {
        let mut leader = self.leader(next.broker(id), id);
        let appended = leader.append(&rules.leader, 1, Acks::All, NOW).is_ok();
        if appended {
            let broker = next.broker_mut(id);
            if broker.first_written == 0 {
                broker.first_written = broker.log.end();
            }
            broker.log.append(record);
            self.keep(rules, next, id, &leader);
        }
        appended
    }

    /// A leader takes a fetch into its state, and may propose to add the follower to the ISR.
    pub(super) fn released_fetch(&self, rules: &Released, next: &mut State<DONE>, fetch: &Fetch) {
        let broker = next.broker_mut(fetch.to);
        let known = broker.peer(fetch.from);
        broker.set_peer(fetch.from, Peer { broker_epoch: fetch.broker_epoch, ..known });
        let mut leader = self.leader(broker, fetch.to);
        let effect = leader.fetch(&rules.leader, slot(fetch.from), offset(fetch.offset), NOW);
        self.keep(rules, next, fetch.to, &leader);
        if effect.proposed {
            self.ask(next, fetch.to, &leader);
        }
    }

    /// Returns the error in the response to a fetch, or else the epoch and offset at which the logs diverge, if they do.
    pub(super) fn released_validation(
        rules: &Released,
        leader: &Broker,
        fetch: &Fetch,
    ) -> Result<Option<(u8, u8)>, u8> {
        let (own, offsets) = (epoch(leader.metadata.leader_epoch), 0..=offset(leader.log.end()));
        let position = (epoch(fetch.last_epoch), offset(fetch.offset));
        let diverging = check_leader(leader.role == Role::Leader, own, Some(epoch(fetch.leader_epoch)))
            .and_then(|()| check_position(&rules.profile, (&leader.log, own), offsets, position));
        match diverging {
            Ok(known) => Ok(known.map(|known| (known.epoch.max(0) as u8, compact(known.end)))),
            Err(FetchError::UnknownLeaderEpoch) => Err(Fetched::UNKNOWN_EPOCH),
            Err(FetchError::FencedLeaderEpoch) => Err(Fetched::FENCED_EPOCH),
            Err(_) => Err(Fetched::NOT_LEADER),
        }
    }

    /// The follower truncates or appends, as a response without an error says.
    pub(super) fn released_fetched(rules: &Released, follower: &mut Broker, reply: &Fetched) {
        let high_watermark = offset(follower.high_watermark);
        let mut ends = FollowerLog { log_end_offset: offset(follower.log.end()), high_watermark };
        if reply.diverging_offset != 0 {
            let known =
                EndOfEpoch { epoch: epoch(reply.diverging_epoch), end: offset(reply.diverging_offset) };
            ends.truncate_to(
                truncation_step(rules.profile.follower_truncation, &follower.log, high_watermark, Some(known)).to,
            );
            follower.log.truncate(compact(ends.log_end_offset));
        } else if reply.record == Record::default() {
            ends.append(0, offset(reply.high_watermark));
        } else {
            ends.append(1, offset(reply.high_watermark));
            follower.log.append(reply.record);
        }
        follower.high_watermark = compact(ends.high_watermark);
    }

    /// A leader removes followers that are late, or no longer waits for one outside the ISR.
    pub(super) fn released_lateness(
        &self,
        rules: &Released,
        state: &State<DONE>,
        id: Id,
        visit: &mut dyn FnMut(Action, State<DONE>),
    ) {
        let broker = state.broker(id);
        let leader = self.leader(broker, id);
        if u32::from(state.shrunk) < self.limits.shrinks {
            let late = members(leader.out_of_sync(&rules.leader, TimeMs::MAX));
            for removed in late.subsets().skip(1) {
                let (mut next, mut leader) = (*state, leader);
                if leader.propose_shrink(slots(removed)) {
                    next.shrunk += 1;
                    self.ask(&mut next, id, &leader);
                    visit(Action::SendAlter { broker: id, removed }, next);
                }
            }
        }
        let waits_for =
            |&other: &Id| broker.active.has(other) && broker.peer(other).end >= broker.high_watermark.max(1);
        let outside = broker.metadata.replicas - broker.metadata.maximal_isr - Brokers::only(id);
        for follower in outside.ids().filter(waits_for) {
            let mut next = *state;
            let known = broker.peer(follower);
            next.broker_mut(id).set_peer(follower, Peer { end: 0, ..known });
            visit(Action::StopWaiting { broker: id, follower }, next);
        }
        if self.may_keep_waiting(state, id) {
            let mut next = *state;
            next.broker_mut(id).keeps_waiting = true;
            visit(Action::KeepWaiting { broker: id }, next);
        }
    }

    /// Whether a follower outside the ISR is behind, and the high watermark could rise without it.
    fn may_keep_waiting(&self, state: &State<DONE>, id: Id) -> bool {
        let leader = state.broker(id);
        let Metadata { replicas, maximal_isr, leader_epoch, .. } = leader.metadata;
        let outside = replicas - (maximal_isr & state.partition().isr) - Brokers::only(id);
        // One that has not fetched was only caught up if it was in the ISR in this epoch.
        let may_be_caught_up = |&other: &Id| {
            let mut changes = (1..=state.metadata_len()).map(|number| state.learned(number));
            leader.peer(other).end > 0
                || changes.any(|change| change.leader_epoch == leader_epoch && change.isr.has(other))
        };
        !leader.keeps_waiting
            && u32::from(leader.high_watermark) <= self.limits.records
            && replicas.ids().count() > self.limits.min_isr as usize
            && outside
                .ids()
                .filter(may_be_caught_up)
                .any(|other| leader.peer(other).end < leader.high_watermark)
    }

    /// A broker applies a record of the metadata log.
    pub(super) fn released_metadata(&self, rules: &Released, next: &mut State<DONE>, id: Id, new: Metadata) {
        let old = next.broker(id).metadata;
        let assignment = match new.replicas.has(id) {
            true if new.leader == id => Assignment::Leader,
            true => Assignment::Follower,
            false => Assignment::None,
        };
        let [known, latest] = [old, new].map(|own| epochs(own.leader_epoch, own.partition_epoch));
        let change = RoleChange::of(&rules.profile, known, latest, assignment);
        match change {
            RoleChange::Stale | RoleChange::Ignore => {}
            RoleChange::Delete | RoleChange::BecomeFollower | RoleChange::UpdateFollower => {
                Self::stop_leading(next, id, old, new);
            }
            RoleChange::BecomeLeader | RoleChange::UpdateLeader => {
                let active = next.unfenced;
                let broker = next.broker_mut(id);
                (broker.metadata, broker.active) = (new, active);
                let mut leader = self.leader(broker, id);
                if change == RoleChange::UpdateLeader {
                    leader.commit_isr(&rules.leader, slots(new.isr), NOW);
                } else {
                    if broker.role != Role::Leader {
                        leader.become_follower();
                        broker.forget_peers_outside(Brokers::NONE);
                    }
                    broker.role = Role::Leader;
                    broker.fetchers_mut().iter_mut().for_each(Fetcher::stop);
                    leader.become_leader(&rules.leader, slots(new.isr), NOW);
                }
                self.keep(rules, next, id, &leader);
            }
        }
    }

    /// The controller has answered a leader.
    pub(super) fn released_altered(
        &self,
        rules: &Released,
        state: &State<DONE>,
        place: usize,
        reply: Altered,
    ) -> Option<State<DONE>> {
        let id = reply.request.broker;
        let broker = state.broker(id);
        let is_awaited = broker.status == Status::Running
            && broker.role == Role::Leader
            && broker.proposal == Message::Alter(reply.request).word();
        if !is_awaited {
            return None;
        }
        let mut next = self.without(state, place);
        let mut leader = self.leader(broker, id);
        match reply.result {
            Altered::INELIGIBLE => leader.drop_proposal(),
            // The proposal stays until new metadata arrive.
            Altered::FENCED => return Some(next),
            partition_epoch => {
                let new = state.learned(partition_epoch + 1 - state.first_epoch);
                next.broker_mut(id).metadata.partition_epoch = partition_epoch;
                leader.commit_isr(&rules.leader, slots(new.isr), NOW);
            }
        }
        self.keep(rules, &mut next, id, &leader);
        Some(next)
    }
}
