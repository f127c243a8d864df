//! The controller: registrations, elections, changes of the ISR, and reassignments.

use super::action::Action;
use super::message::{Alter, Altered, Message, Register, Registered};
use super::model::Kip966;
use super::set::{Brokers, Id, NOBODY};
use super::state::{Partition, Registration, State, Status};

impl<const DONE: usize> Kip966<DONE> {
    pub(super) fn is_below_min(&self, isr: Brokers) -> bool {
        u32::from(isr.len()) < self.limits.min_isr
    }

    /// The ELR when the ISR becomes `isr`: who was in it and has every committed record.
    fn elr_after(&self, partition: &Partition, isr: Brokers, replicas: Brokers) -> Brokers {
        if self.rules.elr && self.is_below_min(isr) {
            (partition.elr | (partition.isr - isr)) & replicas
        } else {
            Brokers::NONE
        }
    }

    /// Adds a record to the metadata log.
    fn change(&self, state: &mut State<DONE>, new: Partition) {
        let old = state.partition();
        let left = new.replicas & (old.elr - new.elr);
        let last_known_elr =
            if self.is_below_min(new.isr) { old.last_known_elr | left } else { Brokers::NONE };
        state.change(Partition { last_known_elr, ..new });
    }

    /// Changes ISR and ELR, and elects a leader if that is needed and possible: one state for each that can
    /// be elected.
    fn elect(&self, state: &State<DONE>, isr: Brokers, elr: Brokers, mut visit: impl FnMut(Id, State<DONE>)) {
        let old = state.partition();
        // With eligible leader replicas a fenced broker is never in the ISR.
        let members = if self.rules.elr { isr } else { isr & state.unfenced };
        let eligible = elr & state.unfenced;
        let nobody = members.is_empty() && eligible.is_empty();
        let mut visit = |new: Option<Partition>| {
            let mut next = *state;
            new.into_iter().for_each(|new| self.change(&mut next, new));
            visit(next.partition().leader, next);
        };
        let leader_epoch = old.leader_epoch + 1;
        if members.has(old.leader) || (old.leader == NOBODY && nobody) {
            let changed = (isr, elr) != (old.isr, old.elr);
            visit(changed.then_some(Partition { isr, elr, ..old }));
        } else if nobody {
            visit(Some(Partition { isr, elr, leader: NOBODY, leader_epoch, ..old }));
        } else if members.is_empty() {
            for leader in eligible.ids() {
                let one = Brokers::only(leader);
                visit(Some(Partition { isr: isr | one, elr: elr - one, leader, leader_epoch, ..old }));
            }
        } else {
            for leader in members.ids() {
                visit(Some(Partition { isr, elr, leader, leader_epoch, ..old }));
            }
        }
    }

    pub(super) fn fence(&self, mut state: State<DONE>, id: Id, visit: impl FnMut(Id, State<DONE>)) {
        let partition = state.partition();
        let alone = partition.isr.len() == 1 && !self.rules.elr;
        let isr = if alone { partition.isr } else { partition.isr - Brokers::only(id) };
        state.unfenced = state.unfenced - Brokers::only(id);
        self.elect(&state, isr, self.elr_after(&partition, isr, partition.replicas), visit);
    }

    fn unfence(&self, state: State<DONE>, visit: &mut impl FnMut(Id, State<DONE>)) {
        let Partition { leader, isr, elr, .. } = state.partition();
        if leader == NOBODY { self.elect(&state, isr, elr, visit) } else { visit(leader, state) }
    }

    pub(super) fn fencings(&self, state: &State<DONE>, visit: &mut dyn FnMut(Action, State<DONE>)) {
        if let Some(rules) = &self.released {
            return self.released_fencings(rules, state, visit);
        }
        for broker in state.ids() {
            if state.unfenced.has(broker) {
                if u32::from(state.fenced) < self.limits.fencings {
                    let next = State { fenced: state.fenced + 1, ..*state };
                    self.fence(next, broker, |leader, next| visit(Action::Fence { broker, leader }, next));
                }
            } else if state.broker(broker).status == Status::Running {
                let next = State { unfenced: state.unfenced | Brokers::only(broker), ..*state };
                self.unfence(next, &mut |leader, next| visit(Action::Unfence { broker, leader }, next));
            }
        }
    }

    pub(super) fn register(
        &self,
        state: &State<DONE>,
        place: usize,
        request: Register,
        mut visit: impl FnMut(Id, State<DONE>),
    ) {
        if let Some(rules) = &self.released {
            let next = self.released_register(rules, state, place, request);
            return next.into_iter().for_each(|next| visit(next.partition().leader, next));
        }
        let Register { broker, broker_epoch, incarnation } = request;
        if state.unfenced.has(broker) && state.registration(broker).incarnation != incarnation {
            return;
        }
        let mut next = self.without(state, place);
        next.last_broker_epoch += 1;
        let registration = Registration { broker_epoch: next.last_broker_epoch, incarnation };
        next.register(broker, registration);
        let registered = Registered {
            broker,
            broker_epoch: registration.broker_epoch,
            incarnation,
            metadata_len: state.metadata_len(),
        };
        next.network.insert(Message::Registered(registered).word());
        if broker_epoch == 0 && self.rules.notices_unclean_stops {
            let (Partition { isr, elr, .. }, one) = (state.partition(), Brokers::only(broker));
            self.elect(&next, isr - one, elr - one, visit);
        } else {
            self.unfence(next, &mut visit);
        }
    }

    /// What the controller finds wrong with a proposed ISR: one of the errors in [`Altered`].
    pub(super) fn refusal(&self, state: &State<DONE>, request: &Alter) -> Option<u8> {
        let is_current = request.partition_epoch == state.partition_epoch();
        if request.broker != state.partition().leader
            || request.broker_epoch != state.registration(request.broker).broker_epoch
            || (self.rules.compares_partition_epoch && !is_current)
        {
            return Some(Altered::FENCED);
        }
        let may_join = |member: Id| {
            let epoch = request.epochs[usize::from(member) - 1];
            let known = epoch == 0 || epoch == state.registration(member).broker_epoch;
            state.unfenced.has(member) && (known || !self.rules.compares_broker_epochs)
        };
        (!request.isr.ids().all(may_join)).then_some(Altered::INELIGIBLE)
    }

    pub(super) fn alter(
        &self,
        state: &State<DONE>,
        place: usize,
        request: Alter,
        mut visit: impl FnMut(Id, State<DONE>),
    ) {
        if let Some(rules) = &self.released {
            let next = self.released_alter(rules, state, place, request);
            return visit(next.partition().leader, next);
        }
        let next = self.without(state, place);
        let reply = |mut next: State<DONE>, result| {
            next.network.insert(Message::Altered(Altered { request, result }).word());
            next
        };
        let old = state.partition();
        if let Some(error) = self.refusal(state, &request) {
            return visit(old.leader, reply(next, error));
        }
        let remaining = request.isr - old.removing;
        let is_complete = !(old.adding | old.removing).is_empty()
            && old.adding.is_within(remaining)
            && !self.is_below_min(remaining);
        let new = if is_complete {
            Partition {
                replicas: old.replicas - old.removing,
                isr: remaining,
                adding: Brokers::NONE,
                removing: Brokers::NONE,
                leader_epoch: old.leader_epoch + 1,
                ..old
            }
        } else {
            Partition { isr: request.isr, ..old }
        };
        let new = Partition { elr: self.elr_after(&old, new.isr, new.replicas), ..new };
        self.lead(&next, new, |leader, next| {
            let epoch = next.partition_epoch();
            visit(leader, reply(next, epoch));
        });
    }

    /// Changes the partition. The leader stays if it is in the ISR, else any member may follow it.
    fn lead(&self, state: &State<DONE>, new: Partition, mut visit: impl FnMut(Id, State<DONE>)) {
        let leaders = if new.isr.has(new.leader) { Brokers::only(new.leader) } else { new.isr };
        for leader in leaders.ids() {
            let mut next = *state;
            self.change(&mut next, Partition { leader, ..new });
            visit(leader, next);
        }
    }

    pub(super) fn reassignments(&self, state: &State<DONE>, visit: &mut dyn FnMut(Action, State<DONE>)) {
        let old = state.partition();
        if u32::from(state.reassigned) >= self.limits.reassignments || !(old.adding | old.removing).is_empty()
        {
            return;
        }
        let next = State { reassigned: state.reassigned + 1, ..*state };
        for adding in (Brokers::first(state.brokers_len) - old.replicas).subsets() {
            for removing in old.replicas.subsets() {
                let replicas = old.replicas | adding;
                if (adding | removing).is_empty() || self.is_below_min(replicas - removing) {
                    continue;
                }
                let (replicas_left, isr) = (replicas - removing, old.isr - removing);
                if let Some(rules) = &self.released {
                    let next = self.released_reassign(rules, &next, replicas_left);
                    next.into_iter().for_each(|next| {
                        visit(Action::Reassign { adding, removing, leader: next.partition().leader }, next);
                    });
                    continue;
                }
                let is_complete = adding.is_empty() && !self.is_below_min(isr);
                let new = if is_complete {
                    let elr = self.elr_after(&old, isr, replicas_left);
                    let leader_epoch = old.leader_epoch + 1;
                    Partition { replicas: replicas_left, isr, elr, leader_epoch, ..old }
                } else {
                    Partition { replicas, adding, removing, ..old }
                };
                self.lead(&next, new, |leader, next| {
                    visit(Action::Reassign { adding, removing, leader }, next);
                });
            }
        }
    }
}
