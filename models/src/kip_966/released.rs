//! The variant `as-released`: the simulator's protocol code decides for the controller and the replicas.
//!
//! Each step converts the packed state to the protocol's types, calls them, and stores the result. The protocol counts
//! offsets from 0 and this model from 1. Broker `id` is replica slot `id - 1`. `docs/findings/kip-966.md` lists the
//! differences from the specification.

use isrlab_sim::protocol::controller::kraft::{
    BrokerHeartbeat, BrokerList, BrokerRegistration, BrokerState, ControllerRules,
    ControllerSettings, IsrChange, IsrMember, KraftController, LastKnownLeader, LeaderRecovery,
    MetadataChange, PartitionState, TopicSetting,
};
use isrlab_sim::protocol::controller::{self, BrokerId, PartitionIndex, TopicIndex};
use isrlab_sim::protocol::log::NO_EPOCH;
use isrlab_sim::protocol::partition::{
    Assignment, Epochs, FetchError, ProposalOutcome, RoleChange, check_leader, check_position,
};
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::truncation::{EndOfEpoch, EpochLog, truncation_step};
use isrlab_sim::protocol::{
    Acks, FollowerLog, FollowerState, LeaderSettings, Offset, PartitionLeader, Profile, ReplicaSet,
    ReplicaSlot, TimeMs, UNKNOWN_OFFSET,
};

use super::action::Action;
use super::limits::Limits;
use super::log::{Log, Record};
use super::message::{
    AlterPartitionRequest, AlterPartitionResponse, FetchRequest, FetchResponse, Message,
    RegistrationRequest,
};
use super::set::{BROKERS_MAX, BrokerSet, Id, NO_BROKER};
use super::state::{
    Broker, Metadata, MinIsrChange, Partition, Registration, Role, State, Status, Visit,
};

const PROFILE: &str = "kafka-4.4";

/// The time on every leader's clock. A follower was last caught up either now or at 0.
const NOW: TimeMs = 1_000_000_000;
/// Every session starts at 0.
const SESSION_TIMEOUT_MS: TimeMs = 10;
const PARTITION: PartitionIndex = PartitionIndex(0);

type Leader = PartitionLeader<BROKERS_MAX>;

/// The rules of Kafka 4.4, from the simulator's profile.
#[derive(Clone, Debug)]
pub(super) struct Released<const PROCESSED: usize> {
    controller: ControllerRules,
    /// [`Self::settings`] adds `min.insync.replicas`.
    leader: LeaderSettings,
    profile: Profile,
    limits: Limits,
}

impl<const PROCESSED: usize> Released<PROCESSED> {
    pub fn new(limits: Limits, fixed: &[Defect]) -> Self {
        let profile: Profile = PROFILE.parse().expect("a built-in profile");
        let profile = profile.with_defects(&[], fixed);
        let controller::ControllerRules::Kraft(controller) = profile.controller else {
            unreachable!("{PROFILE} has a KRaft controller");
        };
        Self {
            controller,
            leader: LeaderSettings::with_controller(&profile),
            profile,
            limits,
        }
    }

    /// Returns the settings of a leader, with the `min.insync.replicas` that it has read.
    fn settings(&self, state: &State<PROCESSED>, id: Id) -> LeaderSettings {
        let changes = state.broker(id).min_isr_read;
        LeaderSettings {
            min_insync_replicas: state.min_isr_after(changes, self.limits.min_isr),
            ..self.leader
        }
    }

    /// Restores the controller. The session of broker `silent` is the first to expire.
    fn restore_controller(&self, state: &State<PROCESSED>, silent: Id) -> KraftController {
        let settings = ControllerSettings {
            session_timeout_ms: SESSION_TIMEOUT_MS,
            ..ControllerSettings::default()
        };
        let others = state.ids().filter(|&id| id != silent);
        let brokers = std::iter::once(silent).chain(others).map(|id| {
            let Registration {
                broker_epoch,
                incarnation,
            } = state.registration(id);
            let fenced = !state.unfenced.contains(id);
            (
                broker(id),
                BrokerState::registered(broker_epoch.into(), incarnation.into(), fenced),
            )
        });
        let partition = to_protocol(state.partition(), state.partition_epoch());
        let next_epoch = Offset::from(state.last_broker_epoch) + 1;
        let min_isr = state.min_isr_after(state.min_isr_changes, self.limits.min_isr);
        KraftController::restored(
            self.controller,
            settings,
            next_epoch,
            brokers,
            min_isr,
            partition,
        )
    }
}

fn broker(id: Id) -> BrokerId {
    BrokerId(id.into())
}

fn slot(id: Id) -> ReplicaSlot {
    usize::from(id) - 1
}

fn slots(brokers: BrokerSet) -> ReplicaSet {
    ReplicaSet::from_bits(u32::from(brokers.0) >> 1)
}

fn broker_set(slots: ReplicaSet) -> BrokerSet {
    BrokerSet((slots.bits() << 1) as u8)
}

/// Converts an offset from the model's numbering (from 1) to the protocol's (from 0). 0 becomes the
/// unknown offset, −1.
fn offset(offset: u8) -> Offset {
    Offset::from(offset) - 1
}

fn model_offset(offset: Offset) -> u8 {
    (offset + 1) as u8
}

/// The assignment lists the replicas by id, with those being removed last.
fn to_protocol(partition: Partition, partition_epoch: u8) -> PartitionState {
    let list = |set: BrokerSet| set.ids().map(broker).collect::<BrokerList>();
    let Partition {
        replicas,
        isr,
        elr,
        last_known_elr: last,
        adding,
        removing,
        leader,
        leader_epoch,
    } = partition;
    let mut assignment = list(replicas - removing);
    assignment.extend(list(removing));
    PartitionState {
        leader: (leader != NO_BROKER).then(|| broker(leader)),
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

/// Kafka stores the last known leader where the specification has the last known ELR.
fn from_protocol(partition: &PartitionState) -> Partition {
    let id = |broker: &BrokerId| broker.0 as Id;
    let set = |list: &BrokerList| list.iter().map(id).collect();
    Partition {
        replicas: set(&partition.replicas),
        isr: set(&partition.isr),
        elr: set(&partition.elr),
        last_known_elr: match &partition.last_known_leader {
            LastKnownLeader::NotStored => BrokerSet::EMPTY,
            // The set of all brokers encodes "nobody". `to_protocol` decodes it.
            LastKnownLeader::Nobody => BrokerSet::first(BROKERS_MAX as u8),
            LastKnownLeader::Broker(leader) => BrokerSet::only(id(leader)),
        },
        adding: set(&partition.adding),
        removing: set(&partition.removing),
        leader: partition.leader.as_ref().map_or(NO_BROKER, id),
        leader_epoch: partition.leader_epoch as u8,
    }
}

/// Copies the controller's registrations and new metadata records into the state.
fn store_controller<const PROCESSED: usize>(
    state: &mut State<PROCESSED>,
    mut controller: KraftController,
) {
    for id in state.ids() {
        let registration = controller
            .broker(broker(id))
            .expect("every broker is registered");
        *state.registration_mut(id) = Registration {
            broker_epoch: registration.epoch as u8,
            incarnation: registration.incarnation as u8,
        };
        state.unfenced = if registration.fenced {
            state.unfenced.without(id)
        } else {
            state.unfenced.with(id)
        };
    }
    for record in controller.take_records() {
        if let MetadataChange::PartitionChanged(_, partition) = record.change {
            state.append_metadata(from_protocol(&partition));
        }
    }
}

impl EpochLog for Log {
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        let before = self
            .records()
            .take_while(|record| i32::from(record.epoch()) <= epoch);
        before.fold(
            EndOfEpoch {
                epoch: NO_EPOCH,
                end: 0,
            },
            |so_far, record| EndOfEpoch {
                epoch: record.epoch().into(),
                end: so_far.end + 1,
            },
        )
    }
}

/// Converts a leader epoch to the protocol's type. 0 means none.
fn epoch(epoch: u8) -> i32 {
    if epoch == 0 { NO_EPOCH } else { epoch.into() }
}

fn epochs(leader: u8, partition: u8) -> Epochs {
    Epochs {
        leader: leader.into(),
        partition: partition.into(),
    }
}

/// The controller's steps.
impl<const PROCESSED: usize> Released<PROCESSED> {
    pub fn fencings(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        for id in state.ids() {
            let process = state.broker(id);
            let mut next = *state;
            if state.unfenced.contains(id) {
                // Fencing a dead process does not count against the limit.
                let is_gone = !state.is_registered(id);
                if !is_gone && u32::from(state.fencings) >= self.limits.fencings {
                    continue;
                }
                next.fencings += u8::from(!is_gone);
                let mut controller = self.restore_controller(state, id);
                controller.fence_stale_broker(SESSION_TIMEOUT_MS + 1);
                store_controller(&mut next, controller);
                visit(
                    Action::Fence {
                        broker: id,
                        leader: next.partition().leader,
                    },
                    next,
                );
            } else if process.status == Status::Running && state.is_registered(id) {
                let mut controller = self.restore_controller(state, id);
                let heartbeat = heartbeat(id, process.epoch, false);
                if controller
                    .heartbeat(0, &heartbeat)
                    .is_ok_and(|response| !response.is_fenced)
                {
                    store_controller(&mut next, controller);
                    visit(
                        Action::Unfence {
                            broker: id,
                            leader: next.partition().leader,
                        },
                        next,
                    );
                }
            }
        }
    }

    /// Registers a new incarnation as fenced. The previous session has expired, even if the controller has not yet
    /// fenced it.
    pub fn register(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        request: RegistrationRequest,
    ) -> Option<State<PROCESSED>> {
        let mut controller = self.restore_controller(state, request.broker);
        let registration = BrokerRegistration {
            broker: broker(request.broker),
            incarnation: request.incarnation.into(),
            previous_epoch: (request.broker_epoch != 0).then_some(request.broker_epoch.into()),
        };
        let broker_epoch = controller
            .register_broker(SESSION_TIMEOUT_MS + 1, &registration)
            .ok()? as u8;
        let mut next = state.without_message(index);
        store_controller(&mut next, controller);
        next.last_broker_epoch = broker_epoch;
        next.confirm_registration(request);
        Some(next)
    }

    pub fn alter_partition(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        request: AlterPartitionRequest,
    ) -> State<PROCESSED> {
        let mut controller = self.restore_controller(state, request.broker);
        let isr: Vec<IsrMember> = (request.isr.ids())
            .map(|id| {
                let epoch = if id == request.broker {
                    request.broker_epoch
                } else {
                    request.epochs[slot(id)]
                };
                IsrMember {
                    broker: broker(id),
                    epoch: (epoch != 0).then_some(epoch.into()),
                }
            })
            .collect();
        let outcome = controller.alter_partition(&IsrChange {
            version: self.controller.alter_partition_version,
            sender: broker(request.broker),
            sender_epoch: request.broker_epoch.into(),
            partition: PARTITION,
            leader_epoch: request.leader_epoch.into(),
            partition_epoch: request.partition_epoch.into(),
            isr: &isr,
            recovery: LeaderRecovery::Recovered,
        });
        // To keep the message small, it carries the leader's reaction instead of Kafka's error code.
        let proposed = epochs(request.leader_epoch, request.partition_epoch);
        let response = outcome.map(|new| Epochs {
            leader: new.leader_epoch,
            partition: new.partition_epoch,
        });
        let result = match (
            ProposalOutcome::of(&self.profile, proposed, response),
            response,
        ) {
            (ProposalOutcome::Commit, Ok(altered)) => altered.partition as u8,
            (ProposalOutcome::Drop, _) => AlterPartitionResponse::INELIGIBLE,
            _ => AlterPartitionResponse::FENCED,
        };
        let mut next = state.without_message(index);
        store_controller(&mut next, controller);
        next.send(Message::AlterPartitionResponse(AlterPartitionResponse {
            request,
            result,
        }));
        next
    }

    pub fn reassign(
        &self,
        state: &State<PROCESSED>,
        replicas: BrokerSet,
    ) -> Option<State<PROCESSED>> {
        let mut controller = self.restore_controller(state, 1);
        let replicas: Vec<BrokerId> = replicas.ids().map(broker).collect();
        controller.reassign(PARTITION, &replicas).ok()?;
        let mut next = *state;
        store_controller(&mut next, controller);
        Some(next)
    }

    /// Visits a step for each other value of `min.insync.replicas`, up to the number of brokers.
    pub fn min_isr_changes(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        if u32::from(state.min_isr_changes) >= self.limits.min_isr_changes {
            return;
        }
        let current = state.min_isr_after(state.min_isr_changes, self.limits.min_isr);
        // A value below the initial one need not survive a lost log.
        let lowest = if self.limits.wipes == 0 {
            1
        } else {
            self.limits.min_isr
        };
        for value in (lowest..=self.limits.brokers).filter(|&value| value != current) {
            let mut controller = self.restore_controller(state, 1);
            let setting = TopicSetting::MinInsyncReplicas(Some(value));
            controller.change_setting(Some(TopicIndex(0)), setting);
            let (mut next, after, min_isr) = (*state, state.metadata_len, value as u8);
            next.min_isr_log[usize::from(state.min_isr_changes)] = MinIsrChange { after, min_isr };
            next.min_isr_changes += 1;
            store_controller(&mut next, controller);
            visit(Action::ChangeMinIsr { min_isr }, next);
        }
    }
}

fn heartbeat(id: Id, epoch: u8, want_shut_down: bool) -> BrokerHeartbeat {
    BrokerHeartbeat {
        broker: broker(id),
        epoch: epoch.into(),
        metadata_offset: Offset::MAX,
        want_fence: false,
        want_shut_down,
    }
}

/// The brokers' steps.
impl<const PROCESSED: usize> Released<PROCESSED> {
    /// Shuts a broker down in one step. A leader needs two heartbeats, because its leadership moves first.
    pub fn controlled_shutdown(
        &self,
        state: &State<PROCESSED>,
        id: Id,
    ) -> Option<State<PROCESSED>> {
        let mut controller = self.restore_controller(state, id);
        let heartbeat = heartbeat(id, state.broker(id).epoch, true);
        let may_stop = |_| {
            controller
                .heartbeat(0, &heartbeat)
                .is_ok_and(|response| response.should_shut_down)
        };
        (state.broker(id).status == Status::Running && (0..2).any(may_stop)).then(|| {
            let mut next = state.after_stop(id, true);
            store_controller(&mut next, controller);
            next
        })
    }

    fn restore_leader(&self, broker: &Broker, id: Id) -> Leader {
        let Broker {
            log,
            high_watermark,
            epoch_start,
            metadata,
            active,
            ..
        } = *broker;
        let offsets = FollowerLog {
            log_end_offset: offset(log.end()),
            high_watermark: offset(high_watermark),
        };
        let (count, isr) = (self.limits.brokers as usize, slots(metadata.isr));
        let mut leader = Leader::restored(count, slot(id), offsets, offset(epoch_start), isr);
        leader.set_replicas(slots(metadata.replicas));
        leader.set_eligible(slots(active & metadata.replicas));
        for other in BrokerSet::first(self.limits.brokers as u8)
            .without(id)
            .ids()
        {
            let end = broker.peer(other).end;
            // A follower at the high watermark counts as caught up until `Action::StopWaiting`.
            let last_caught_up = if end >= high_watermark || broker.keeps_waiting {
                NOW
            } else {
                0
            };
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
        if let Some(request) = broker.last_proposal() {
            leader.set_proposal(slots(request.isr));
        }
        leader
    }

    /// Copies the leader into the state, and responds to the producer if the high watermark rose.
    fn store_leader(&self, next: &mut State<PROCESSED>, id: Id, leader: &Leader) {
        let broker = next.broker_mut(id);
        let old = broker.high_watermark;
        broker.keeps_waiting = false;
        broker.epoch_start = model_offset(leader.epoch_start_offset());
        (broker.metadata.isr, broker.metadata.maximal_isr) =
            (broker_set(leader.isr()), broker_set(leader.maximal_isr()));
        for other in leader.follower_slots() {
            broker.peer_mut(other as Id + 1).end =
                model_offset(leader.follower(other).log_end_offset);
        }
        if leader.proposed_isr().is_none() {
            broker.proposal = 0;
        }
        let high_watermark = model_offset(leader.high_watermark());
        if high_watermark > old || high_watermark > next.consumed.end() {
            let is_refused = leader.is_maximal_isr_under_min(&self.settings(next, id));
            next.advance_high_watermark(id, high_watermark, !is_refused);
        }
    }

    /// Sends the leader's proposed ISR to the controller, if it has one.
    fn send_proposal(next: &mut State<PROCESSED>, id: Id, leader: &Leader) {
        let Some(isr) = leader.proposed_isr().map(broker_set) else {
            return;
        };
        let broker = next.broker_mut(id);
        let mut request = broker.alter_request(id, isr);
        for other in isr.without(id).ids() {
            request.epochs[slot(other)] = broker.peer(other).broker_epoch;
        }
        broker.proposal = Message::AlterPartition(request).pack();
        next.send(Message::AlterPartition(request));
    }

    /// Appends a producer's record. Returns false if the leader rejects it.
    pub fn append(&self, next: &mut State<PROCESSED>, id: Id, record: Record) -> bool {
        let mut leader = self.restore_leader(next.broker(id), id);
        let appended = leader
            .append(&self.settings(next, id), 1, Acks::All, NOW)
            .is_ok();
        if appended {
            next.broker_mut(id).append_as_leader(record);
            self.store_leader(next, id, &leader);
        }
        appended
    }

    /// Updates the follower's state on the leader, which may propose to add it to the ISR.
    pub fn handle_fetch(&self, next: &mut State<PROCESSED>, fetch: &FetchRequest) {
        let broker = next.broker_mut(fetch.to);
        broker.peer_mut(fetch.from).broker_epoch = fetch.broker_epoch;
        let mut leader = self.restore_leader(broker, fetch.to);
        let settings = self.settings(next, fetch.to);
        let effect = leader.fetch(&settings, slot(fetch.from), offset(fetch.offset), NOW);
        self.store_leader(next, fetch.to, &leader);
        if effect.proposed {
            Self::send_proposal(next, fetch.to, &leader);
        }
    }

    /// Sets the error of the response, or the point at which the logs diverge.
    pub fn validate_fetch(
        &self,
        leader: &Broker,
        fetch: &FetchRequest,
        response: &mut FetchResponse,
    ) {
        let (own_epoch, offsets) = (
            epoch(leader.metadata.leader_epoch),
            0..=offset(leader.log.end()),
        );
        let (last_epoch, fetch_offset) = (epoch(fetch.last_epoch), offset(fetch.offset));
        let diverging = check_leader(
            // A new replica can fetch before the leader has learned of it.
            leader.role == Role::Leader && leader.metadata.replicas.contains(fetch.from),
            own_epoch,
            Some(epoch(fetch.leader_epoch)),
        )
        .and_then(|()| {
            check_position(
                &self.profile,
                &leader.log,
                own_epoch,
                offsets,
                last_epoch,
                fetch_offset,
            )
        });
        match diverging {
            Ok(None) => {}
            Ok(Some(divergence)) => {
                (response.diverging_epoch, response.diverging_offset) =
                    (divergence.epoch.max(0) as u8, model_offset(divergence.end));
            }
            Err(FetchError::UnknownLeaderEpoch) => response.error = FetchResponse::UNKNOWN_EPOCH,
            Err(FetchError::FencedLeaderEpoch) => response.error = FetchResponse::FENCED_EPOCH,
            Err(_) => response.error = FetchResponse::NOT_LEADER,
        }
    }

    /// Truncates or appends, according to a response without an error.
    pub fn apply_fetch_response(&self, follower: &mut Broker, response: &FetchResponse) {
        let high_watermark = offset(follower.high_watermark);
        let mut offsets = FollowerLog {
            log_end_offset: offset(follower.log.end()),
            high_watermark,
        };
        if response.diverging_offset != 0 {
            let divergence = EndOfEpoch {
                epoch: epoch(response.diverging_epoch),
                end: offset(response.diverging_offset),
            };
            offsets.truncate_to(
                truncation_step(
                    self.profile.follower_truncation,
                    &follower.log,
                    high_watermark,
                    Some(divergence),
                )
                .to,
            );
            follower.log.truncate(model_offset(offsets.log_end_offset));
        } else if response.record == Record::default() {
            offsets.append(0, offset(response.high_watermark));
        } else {
            offsets.append(1, offset(response.high_watermark));
            follower.log.append(response.record);
        }
        follower.high_watermark = model_offset(offsets.high_watermark);
    }

    /// Visits the steps that depend on `replica.lag.time.max.ms`: ISR shrinks, and waiting for followers outside the ISR.
    pub fn lag_steps(&self, state: &State<PROCESSED>, id: Id, visit: Visit<'_, PROCESSED>) {
        let broker = state.broker(id);
        let leader = self.restore_leader(broker, id);
        if u32::from(state.shrinks) < self.limits.shrinks {
            let out_of_sync_followers = broker_set(leader.out_of_sync(&self.leader, TimeMs::MAX));
            for removed in out_of_sync_followers.subsets().skip(1) {
                let (mut next, mut leader) = (*state, leader);
                if leader.propose_shrink(slots(removed)) {
                    next.shrinks += 1;
                    Self::send_proposal(&mut next, id, &leader);
                    visit(
                        Action::SendAlter {
                            broker: id,
                            removed,
                        },
                        next,
                    );
                }
            }
        }
        let waits_for = |&other: &Id| {
            broker.active.contains(other) && broker.peer(other).end >= broker.high_watermark.max(1)
        };
        let outside = (broker.metadata.replicas - broker.metadata.maximal_isr).without(id);
        for follower in outside.ids().filter(waits_for) {
            let mut next = *state;
            next.broker_mut(id).peer_mut(follower).end = 0;
            visit(
                Action::StopWaiting {
                    broker: id,
                    follower,
                },
                next,
            );
        }
        if self.may_keep_waiting(state, id) {
            let mut next = *state;
            next.broker_mut(id).keeps_waiting = true;
            visit(Action::KeepWaiting { broker: id }, next);
        }
    }

    /// Whether a follower outside the ISR is behind, and the high watermark could rise without it.
    fn may_keep_waiting(&self, state: &State<PROCESSED>, id: Id) -> bool {
        let leader = state.broker(id);
        let Metadata {
            replicas,
            maximal_isr,
            leader_epoch,
            ..
        } = leader.metadata;
        let outside = (replicas - (maximal_isr & state.partition().isr)).without(id);
        // A follower that has not fetched can only be caught up if it was in the ISR in this epoch.
        let may_be_caught_up = |&other: &Id| {
            let mut changes = (1..=state.metadata_len).map(|number| state.metadata_at(number));
            leader.peer(other).end > 0
                || changes
                    .any(|change| change.leader_epoch == leader_epoch && change.isr.contains(other))
        };
        !leader.keeps_waiting
            && u32::from(leader.high_watermark) <= self.limits.records
            && u32::from(replicas.len()) > self.settings(state, id).min_insync_replicas
            && outside
                .ids()
                .filter(may_be_caught_up)
                .any(|other| leader.peer(other).end < leader.high_watermark)
    }

    /// A broker applies the metadata log up to record `number` as one update. Like the simulator's broker, it applies
    /// the partition before the settings, unless `stale-min-isr` is fixed and the new value is higher.
    pub fn apply_update(&self, next: &mut State<PROCESSED>, id: Id, number: u8) {
        let read = next.broker(id).min_isr_read;
        let unread = &next.min_isr_log[read.into()..next.min_isr_changes.into()];
        let last = read + unread.partition_point(|change| change.after < number) as u8;
        if self.controller.min_isr_change_fences_leaders {
            let highest = (read..=last)
                .max_by_key(|&changes| next.min_isr_after(changes, self.limits.min_isr));
            next.broker_mut(id).min_isr_read = highest.unwrap_or(read);
        }
        self.apply_partition(next, id, next.metadata_at(number));
        next.broker_mut(id).min_isr_read = last;
    }

    fn apply_partition(&self, next: &mut State<PROCESSED>, id: Id, new: Metadata) {
        let old = next.broker(id).metadata;
        let assignment = match new.replicas.contains(id) {
            true if new.leader == id => Assignment::Leader,
            true => Assignment::Follower,
            false => Assignment::None,
        };
        let [current, latest] =
            [old, new].map(|metadata| epochs(metadata.leader_epoch, metadata.partition_epoch));
        let change = RoleChange::of(&self.profile, current, latest, assignment);
        match change {
            RoleChange::Stale | RoleChange::Ignore => {}
            RoleChange::Delete | RoleChange::BecomeFollower | RoleChange::UpdateFollower => {
                next.become_follower(id, new);
            }
            RoleChange::BecomeLeader | RoleChange::UpdateLeader => {
                let (active, settings) = (next.unfenced, self.settings(next, id));
                let broker = next.broker_mut(id);
                (broker.metadata, broker.active) = (new, active);
                broker.forget_peers_outside(new.replicas);
                let mut leader = self.restore_leader(broker, id);
                if change == RoleChange::UpdateLeader {
                    leader.commit_isr(&settings, slots(new.isr), NOW);
                } else {
                    if broker.role != Role::Leader {
                        leader.become_follower();
                        broker.forget_peers_outside(BrokerSet::EMPTY);
                    }
                    broker.role = Role::Leader;
                    broker.stop_fetchers();
                    leader.become_leader(&settings, slots(new.isr), NOW);
                }
                self.store_leader(next, id, &leader);
            }
        }
    }

    pub fn handle_alter_response(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        response: AlterPartitionResponse,
    ) -> Option<State<PROCESSED>> {
        let id = response.request.broker;
        let broker = state.broker(id);
        if !broker.is_running_leader() || broker.last_proposal() != Some(response.request) {
            return None;
        }
        let mut next = state.without_message(index);
        let mut leader = self.restore_leader(broker, id);
        match response.result {
            AlterPartitionResponse::INELIGIBLE => leader.drop_proposal(),
            // The proposal stays until new metadata arrive.
            AlterPartitionResponse::FENCED => return Some(next),
            partition_epoch => {
                let new = state.metadata_at(partition_epoch + 1 - state.first_epoch);
                next.broker_mut(id).metadata.partition_epoch = partition_epoch;
                leader.commit_isr(&self.settings(state, id), slots(new.isr), NOW);
            }
        }
        self.store_leader(&mut next, id, &leader);
        Some(next)
    }
}
