//! The controller's steps: registrations, elections, ISR changes and reassignments.
//!
//! Callbacks that take an [`Id`] receive each possible outcome: the leader and the next state.
//!
//! The ELR is the set of eligible leader replicas. `released` is set in the variant `as-released`,
//! which runs the simulator's rules for Kafka 4.4. A handler's `index` is the position of its
//! message in `State::network`.

use super::action::Action;
use super::message::{AlterPartitionRequest, AlterPartitionResponse, Message, RegistrationRequest};
use super::model::Kip966;
use super::set::{BrokerSet, Id, NO_BROKER};
use super::state::{Partition, Registration, State, Status, Visit};

impl<const PROCESSED: usize> Kip966<PROCESSED> {
    pub(super) fn is_under_min_isr(&self, isr: BrokerSet) -> bool {
        u32::from(isr.len()) < self.limits.min_isr
    }

    /// Returns the ELR for a new ISR: the former members that still have every committed record.
    fn elr_after(&self, partition: &Partition, isr: BrokerSet, replicas: BrokerSet) -> BrokerSet {
        if self.rules.elr && self.is_under_min_isr(isr) {
            (partition.elr | (partition.isr - isr)) & replicas
        } else {
            BrokerSet::EMPTY
        }
    }

    /// Appends `new` to the metadata log, and updates the last known ELR.
    fn change(&self, state: &mut State<PROCESSED>, new: Partition) {
        let old = state.partition();
        let left_elr = new.replicas & (old.elr - new.elr);
        let last_known_elr = if self.is_under_min_isr(new.isr) {
            old.last_known_elr | left_elr
        } else {
            BrokerSet::EMPTY
        };
        state.append_metadata(Partition {
            last_known_elr,
            ..new
        });
    }

    /// Changes ISR and ELR. If a leader is needed, visits one state for each broker that can be elected.
    fn elect(
        &self,
        state: &State<PROCESSED>,
        isr: BrokerSet,
        elr: BrokerSet,
        mut visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        let old = state.partition();
        // With eligible leader replicas a fenced broker is never in the ISR.
        let members = if self.rules.elr {
            isr
        } else {
            isr & state.unfenced
        };
        let eligible = elr & state.unfenced;
        let has_no_candidate = members.is_empty() && eligible.is_empty();
        let mut visit = |new: Option<Partition>| {
            let mut next = *state;
            new.into_iter().for_each(|new| self.change(&mut next, new));
            visit(next.partition().leader, next);
        };
        let leader_epoch = old.leader_epoch + 1;
        if members.contains(old.leader) || (old.leader == NO_BROKER && has_no_candidate) {
            let changed = (isr, elr) != (old.isr, old.elr);
            visit(changed.then_some(Partition { isr, elr, ..old }));
        } else if has_no_candidate {
            visit(Some(Partition {
                isr,
                elr,
                leader: NO_BROKER,
                leader_epoch,
                ..old
            }));
        } else if members.is_empty() {
            for leader in eligible.ids() {
                visit(Some(Partition {
                    isr: isr.with(leader),
                    elr: elr.without(leader),
                    leader,
                    leader_epoch,
                    ..old
                }));
            }
        } else {
            for leader in members.ids() {
                visit(Some(Partition {
                    isr,
                    elr,
                    leader,
                    leader_epoch,
                    ..old
                }));
            }
        }
    }

    pub(super) fn fence(
        &self,
        mut state: State<PROCESSED>,
        id: Id,
        visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        let partition = state.partition();
        let keeps_last_member = partition.isr.len() == 1 && !self.rules.elr;
        let isr = if keeps_last_member {
            partition.isr
        } else {
            partition.isr.without(id)
        };
        state.unfenced = state.unfenced.without(id);
        self.elect(
            &state,
            isr,
            self.elr_after(&partition, isr, partition.replicas),
            visit,
        );
    }

    fn elect_if_leaderless(
        &self,
        state: State<PROCESSED>,
        mut visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        let Partition {
            leader, isr, elr, ..
        } = state.partition();
        if leader == NO_BROKER {
            self.elect(&state, isr, elr, visit)
        } else {
            visit(leader, state)
        }
    }

    /// Visits the steps that fence or unfence a broker.
    pub(super) fn fencings(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        if let Some(released) = &self.released {
            return released.fencings(state, visit);
        }
        for broker in state.ids() {
            if state.unfenced.contains(broker) {
                if u32::from(state.fencings) < self.limits.fencings {
                    let next = State {
                        fencings: state.fencings + 1,
                        ..*state
                    };
                    self.fence(next, broker, |leader, next| {
                        visit(Action::Fence { broker, leader }, next)
                    });
                }
            } else if state.broker(broker).status == Status::Running {
                let next = State {
                    unfenced: state.unfenced.with(broker),
                    ..*state
                };
                self.elect_if_leaderless(next, |leader, next| {
                    visit(Action::Unfence { broker, leader }, next)
                });
            }
        }
    }

    pub(super) fn register(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        request: RegistrationRequest,
        mut visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        if let Some(released) = &self.released {
            let next = released.register(state, index, request);
            return next
                .into_iter()
                .for_each(|next| visit(next.partition().leader, next));
        }
        let RegistrationRequest {
            broker,
            broker_epoch,
            incarnation,
        } = request;
        if state.unfenced.contains(broker) && state.registration(broker).incarnation != incarnation
        {
            return;
        }
        let mut next = state.without_message(index);
        next.last_broker_epoch += 1;
        *next.registration_mut(broker) = Registration {
            broker_epoch: next.last_broker_epoch,
            incarnation,
        };
        next.unfenced = next.unfenced.with(broker);
        next.confirm_registration(request);
        if broker_epoch == 0 && self.rules.detects_unclean_shutdown {
            let Partition { isr, elr, .. } = state.partition();
            self.elect(&next, isr.without(broker), elr.without(broker), visit);
        } else {
            self.elect_if_leaderless(next, visit);
        }
    }

    /// Returns the error code if the controller rejects the request.
    pub(super) fn alter_error(
        &self,
        state: &State<PROCESSED>,
        request: &AlterPartitionRequest,
    ) -> Option<u8> {
        let is_current = request.partition_epoch == state.partition_epoch();
        if request.broker != state.partition().leader
            || request.broker_epoch != state.registration(request.broker).broker_epoch
            || (self.rules.compares_partition_epoch && !is_current)
        {
            return Some(AlterPartitionResponse::FENCED);
        }
        let may_join = |member: Id| {
            let epoch = request.epochs[usize::from(member) - 1];
            let epoch_matches = epoch == 0 || epoch == state.registration(member).broker_epoch;
            state.unfenced.contains(member) && (epoch_matches || !self.rules.compares_broker_epochs)
        };
        (!request.isr.ids().all(may_join)).then_some(AlterPartitionResponse::INELIGIBLE)
    }

    pub(super) fn alter_partition(
        &self,
        state: &State<PROCESSED>,
        index: usize,
        request: AlterPartitionRequest,
        mut visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        if let Some(released) = &self.released {
            let next = released.alter_partition(state, index, request);
            return visit(next.partition().leader, next);
        }
        let mut next = state.without_message(index);
        next.processed.insert(state.network[index]);
        let respond = |mut next: State<PROCESSED>, result| {
            next.send(Message::AlterPartitionResponse(AlterPartitionResponse {
                request,
                result,
            }));
            next
        };
        let old = state.partition();
        if let Some(error) = self.alter_error(state, &request) {
            return visit(old.leader, respond(next, error));
        }
        let remaining = request.isr - old.removing;
        let is_complete = !(old.adding | old.removing).is_empty()
            && old.adding.is_subset(remaining)
            && !self.is_under_min_isr(remaining);
        let new = if is_complete {
            Partition {
                replicas: old.replicas - old.removing,
                isr: remaining,
                adding: BrokerSet::EMPTY,
                removing: BrokerSet::EMPTY,
                leader_epoch: old.leader_epoch + 1,
                ..old
            }
        } else {
            Partition {
                isr: request.isr,
                ..old
            }
        };
        let new = Partition {
            elr: self.elr_after(&old, new.isr, new.replicas),
            ..new
        };
        self.change_and_elect(&next, new, |leader, next| {
            visit(leader, respond(next, next.partition_epoch()))
        });
    }

    /// Changes the partition. The leader stays if it is in the new ISR. Otherwise any member may be elected.
    fn change_and_elect(
        &self,
        state: &State<PROCESSED>,
        new: Partition,
        mut visit: impl FnMut(Id, State<PROCESSED>),
    ) {
        let leaders = if new.isr.contains(new.leader) {
            BrokerSet::only(new.leader)
        } else {
            new.isr
        };
        for leader in leaders.ids() {
            let mut next = *state;
            self.change(&mut next, Partition { leader, ..new });
            visit(leader, next);
        }
    }

    pub(super) fn reassignments(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        let old = state.partition();
        if u32::from(state.reassignments) >= self.limits.reassignments
            || !(old.adding | old.removing).is_empty()
        {
            return;
        }
        let next = State {
            reassignments: state.reassignments + 1,
            ..*state
        };
        // Kafka also accepts fewer replicas than `min.insync.replicas`. They need not survive a lost log.
        let min_replicas = match self.released {
            Some(_) if self.limits.wipes == 0 => 1,
            _ => self.limits.min_isr,
        };
        for adding in (BrokerSet::first(state.broker_count) - old.replicas).subsets() {
            for removing in old.replicas.subsets() {
                let replicas = old.replicas | adding;
                if (adding | removing).is_empty()
                    || u32::from((replicas - removing).len()) < min_replicas
                {
                    continue;
                }
                let (replicas_left, isr) = (replicas - removing, old.isr - removing);
                let mut visit = |leader, next| {
                    visit(
                        Action::Reassign {
                            adding,
                            removing,
                            leader,
                        },
                        next,
                    )
                };
                if let Some(released) = &self.released {
                    if let Some(next) = released.reassign(&next, replicas_left) {
                        visit(next.partition().leader, next);
                    }
                    continue;
                }
                let is_complete = adding.is_empty() && !self.is_under_min_isr(isr);
                let new = if is_complete {
                    let elr = self.elr_after(&old, isr, replicas_left);
                    Partition {
                        replicas: replicas_left,
                        isr,
                        elr,
                        leader_epoch: old.leader_epoch + 1,
                        ..old
                    }
                } else {
                    Partition {
                        replicas,
                        adding,
                        removing,
                        ..old
                    }
                };
                self.change_and_elect(&next, new, visit);
            }
        }
    }
}
