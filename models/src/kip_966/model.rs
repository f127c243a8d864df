//! The model: a variant within its limits.

use super::action::Action;
use super::limits::Limits;
use super::message::Message;
use super::released::Released;
use super::set::Brokers;
use super::state::{Log, Metadata, Partition, Registration, Role, State};
use super::symmetry::{Renaming, renamings};
use super::variant::{Rules, Variant};
use crate::parameter::ParameterError;
use isrlab_checker::{Compact, Describe, Evaluator, Fields, Indexed, PropertyResults, indexed_properties};
use stateright::{Model, Property};

/// Messages taken out of the network that matter: AlterPartition requests, which are not sent twice.
pub const REQUESTS: usize = 24;
/// All messages taken out of the network.
pub const EVERYTHING: usize = 120;

/// `DONE` is [`REQUESTS`], or [`EVERYTHING`] for a state that also holds messages that nobody looks at again.
/// There are more such states, and they behave the same.
#[derive(Clone, Debug)]
pub struct Kip966<const DONE: usize> {
    pub(super) variant: Variant,
    pub(super) rules: Rules,
    /// Decides instead of `rules`.
    pub(super) released: Option<Released>,
    pub(super) limits: Limits,
    pub(super) renamings: Vec<Renaming>,
}

impl<const DONE: usize> Kip966<DONE> {
    pub fn new(variant: Variant, limits: Limits) -> Result<Self, ParameterError> {
        let is_released = variant == Variant::AsReleased;
        // It leaves, it returns, and it joins the ISR again. Kafka also removes it from the ELR when it registers.
        limits.validate(if is_released { 4 } else { 3 })?;
        let released = is_released.then(|| Released::new(limits.min_isr));
        let renamings = renamings(&limits, is_released);
        Ok(Self { variant, rules: variant.rules(), released, limits, renamings })
    }

    /// The state without a message, which is taken out of the network.
    pub(super) fn without(&self, state: &State<DONE>, place: usize) -> State<DONE> {
        let mut next = *state;
        self.take(&mut next, place);
        next
    }

    pub(super) fn take(&self, state: &mut State<DONE>, place: usize) {
        let word = state.network.remove(place);
        let matters = self.released.is_none() && matches!(Message::of(word), Message::Alter(_));
        if DONE == EVERYTHING || matters {
            state.done.insert(word);
        }
    }

    /// Calls `visit` with each enabled action and its next state.
    pub fn for_each_step(&self, state: &State<DONE>, visit: &mut dyn FnMut(Action, State<DONE>)) {
        for id in state.ids() {
            self.broker_steps(state, id, visit);
        }
        for place in 0..state.network.len() {
            self.deliver(state, place, visit);
        }
        self.fencings(state, visit);
        self.reassignments(state, visit);
    }

    fn deliver(&self, state: &State<DONE>, place: usize, visit: &mut dyn FnMut(Action, State<DONE>)) {
        let message = state.network[place];
        let (action, next) = match Message::of(message) {
            Message::Register(request) => {
                return self.register(state, place, request, |leader, next| {
                    visit(Action::Register { message, leader }, next);
                });
            }
            Message::Alter(request) => {
                return self.alter(state, place, request, |leader, next| {
                    visit(Action::TakeAlter { message, leader }, next);
                });
            }
            Message::Registered(reply) => {
                (Action::TakeRegistration { message }, self.registered(state, place, reply))
            }
            Message::Altered(reply) => {
                (Action::TakeAlterReply { message }, self.altered(state, place, reply))
            }
            Message::Fetch(request) => {
                (Action::TakeFetch { message }, self.fetched_from(state, place, request))
            }
            Message::Fetched(reply) => {
                (Action::TakeFetchReply { message }, self.fetched(state, place, reply))
            }
        };
        next.into_iter().for_each(|next| visit(action, next));
    }
}

impl<const DONE: usize> Model for Kip966<DONE> {
    type State = State<DONE>;
    type Action = Action;

    /// Broker 1 leads. Replicas outside the ISR know of an earlier one that had all of them.
    fn init_states(&self) -> Vec<State<DONE>> {
        let [brokers, replicas, isr] =
            [self.limits.brokers, self.limits.replicas, self.limits.isr].map(|number| number as u8);
        let (all, members) = (Brokers::first(replicas), Brokers::first(isr));
        let mut state = State {
            brokers_len: brokers,
            last_broker_epoch: brokers,
            next_incarnation: brokers + 1,
            first_epoch: if isr == replicas { 1 } else { 2 },
            ..State::default()
        };
        state.change(Partition {
            replicas: all,
            isr: members,
            leader: 1,
            leader_epoch: 1,
            ..Partition::default()
        });
        let known = state.learned(1);
        let earlier = Metadata { isr: all, maximal_isr: all, partition_epoch: 1, ..known };
        for id in state.ids() {
            let is_outside = (all - members).has(id);
            state.register(id, Registration { broker_epoch: id, incarnation: id });
            let broker = state.broker_mut(id);
            (broker.epoch, broker.incarnation, broker.registered) = (id, id, true);
            broker.high_watermark = 1;
            broker.metadata_read = u8::from(!is_outside);
            if id == 1 {
                (broker.role, broker.epoch_start) = (Role::Leader, 1);
                broker.active = if self.released.is_some() { members } else { Brokers::NONE };
            } else {
                broker.fetcher(1).start(Log::default());
                broker.role = if all.has(id) { Role::Follower } else { Role::None };
            }
            if all.has(id) {
                broker.metadata = if is_outside { earlier } else { known };
            }
        }
        state.unfenced = state.unfenced - (all - members);
        vec![state]
    }

    fn actions(&self, state: &State<DONE>, actions: &mut Vec<Action>) {
        self.for_each_step(state, &mut |action, _| actions.push(action));
    }

    fn next_state(&self, state: &State<DONE>, action: Action) -> Option<State<DONE>> {
        let mut found = None;
        self.for_each_step(state, &mut |enabled, next| {
            found = if enabled == action { Some(next) } else { found }
        });
        found
    }

    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

impl<const DONE: usize> Indexed for Kip966<DONE> {
    fn condition(&self, index: usize, state: &State<DONE>) -> bool {
        self.evaluate(state).condition(index)
    }
}

impl<const DONE: usize> Compact for Kip966<DONE> {
    type Word = u64;

    const LOSSLESS: bool = false;

    fn expand(
        &self,
        _: &Evaluator<Self>,
        state: &State<DONE>,
        mut visit: impl FnMut(Action, State<DONE>),
    ) -> PropertyResults {
        self.for_each_step(state, &mut visit);
        self.evaluate_all(state)
    }

    fn visit_fields(&self, state: &mut State<DONE>, fields: &mut Fields<u64>) {
        fields.word(&mut state.fingerprint());
    }

    fn write(&self, state: &mut State<DONE>, out: &mut Vec<u64>) {
        state.write(out);
    }

    fn read(&self, written: &[u64]) -> State<DONE> {
        State::read(written)
    }
}
