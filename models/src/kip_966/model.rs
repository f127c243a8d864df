//! The model type, its initial state, and the delivery of messages.

use isrlab_checker::{
    Compact, Describe, Evaluator, Fields, Indexed, PropertyResults, indexed_properties,
};
use isrlab_sim::protocol::profile::Defect;
use stateright::{Model, Property};

use super::action::Action;
use super::limits::Limits;
use super::log::Log;
use super::message::Message;
use super::released::Released;
use super::set::BrokerSet;
use super::state::{Metadata, Partition, Registration, Role, State, Visit};
use super::symmetry::{Renaming, renamings};
use super::variant::{Rules, Variant};
use crate::macros::actions_from_steps;
use crate::parameter::ParameterError;

/// The model of one variant within one bound. `PROCESSED` is the capacity of [`State::processed`].
#[derive(Clone, Debug)]
pub struct Kip966<const PROCESSED: usize> {
    pub(super) variant: Variant,
    pub(super) rules: Rules,
    /// The simulator's rules. If present, they replace `rules`.
    pub(super) released: Option<Released<PROCESSED>>,
    /// The defects that `released` does not have.
    pub(super) fixed: Vec<Defect>,
    pub(super) limits: Limits,
    /// The permutations of broker ids and record values for symmetry reduction.
    pub(super) renamings: Vec<Renaming>,
}

impl<const PROCESSED: usize> Kip966<PROCESSED> {
    /// # Errors
    /// If a limit is out of range or does not apply to the variant, or the limits allow more changes than the
    /// metadata log holds.
    pub fn new(variant: Variant, limits: Limits) -> Result<Self, ParameterError> {
        let is_released = variant == Variant::AsReleased;
        if limits.min_isr_changes > 0 && !is_released {
            return Err(ParameterError::OnlyAsReleased {
                name: "min-isr-changes",
                variant: variant.name(),
            });
        }
        // A fenced broker leaves the ISR, returns, and rejoins. Kafka also removes it from the ELR when it registers.
        limits.validate(if is_released { 4 } else { 3 })?;
        let released = is_released.then(|| Released::new(limits, &[]));
        let renamings = renamings(&limits, is_released);
        Ok(Self {
            variant,
            rules: variant.rules(),
            released,
            fixed: Vec::new(),
            limits,
            renamings,
        })
    }

    /// Returns the model without these defects of Kafka. Only `as-released` has any.
    pub(super) fn with_fixes(self, fixed: &[Defect]) -> Self {
        Self {
            released: self.released.map(|_| Released::new(self.limits, fixed)),
            fixed: fixed.to_vec(),
            ..self
        }
    }

    /// Calls `visit` with each enabled action and its next state.
    pub fn for_each_step(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        if !self.limits.no_delays {
            return self.all_steps(state, visit);
        }
        let mut steps = Vec::new();
        self.all_steps(state, &mut |action, next| steps.push((action, next)));
        // A fetch that changes nothing would keep all other steps from happening.
        steps.retain(|(action, next)| {
            !matches!(action, Action::SendFetch { .. }) || self.after_deliveries(*next) != *state
        });
        let first = steps.iter().map(|(action, _)| action.priority()).min();
        for (action, next) in steps {
            if Some(action.priority()) == first {
                visit(action, next);
            }
        }
    }

    /// Delivers messages until no receiver can handle one.
    fn after_deliveries(&self, state: State<PROCESSED>) -> State<PROCESSED> {
        let mut delivered = None;
        for index in 0..state.network.len() {
            self.deliver(&state, index, &mut |_, next| delivered = Some(next));
        }
        delivered.map_or(state, |next| self.after_deliveries(next))
    }

    fn all_steps(&self, state: &State<PROCESSED>, visit: Visit<'_, PROCESSED>) {
        for id in state.ids() {
            self.broker_steps(state, id, visit);
        }
        for index in 0..state.network.len() {
            self.deliver(state, index, visit);
        }
        self.fencings(state, visit);
        self.reassignments(state, visit);
        if let Some(released) = &self.released {
            released.min_isr_changes(state, visit);
        }
    }

    /// Delivers the message at `index` in the network, if its receiver can handle it now.
    fn deliver(&self, state: &State<PROCESSED>, index: usize, visit: Visit<'_, PROCESSED>) {
        let (action, next) = match Message::unpack(state.network[index]) {
            Message::Registration(request) => {
                return self.register(state, index, request, |leader, next| {
                    visit(Action::HandleRegistration { request, leader }, next);
                });
            }
            Message::AlterPartition(request) => {
                return self.alter_partition(state, index, request, |leader, next| {
                    visit(Action::HandleAlter { request, leader }, next);
                });
            }
            Message::RegistrationResponse(response) => (
                Action::HandleRegistrationResponse(response),
                self.handle_registration_response(state, index, response),
            ),
            Message::AlterPartitionResponse(response) => (
                Action::HandleAlterResponse(response),
                self.handle_alter_response(state, index, response),
            ),
            Message::Fetch(request) => (
                Action::HandleFetch(request),
                self.handle_fetch(state, index, request),
            ),
            Message::FetchResponse(response) => (
                Action::HandleFetchResponse(response),
                self.handle_fetch_response(state, index, response),
            ),
        };
        if let Some(next) = next {
            visit(action, next);
        }
    }
}

impl<const PROCESSED: usize> Model for Kip966<PROCESSED> {
    type State = State<PROCESSED>;
    type Action = Action;

    /// Broker 1 leads. Replicas outside the ISR are fenced, and still have the metadata from when they were in it.
    fn init_states(&self) -> Vec<State<PROCESSED>> {
        let [brokers, replicas, isr] =
            [self.limits.brokers, self.limits.replicas, self.limits.isr].map(|number| number as u8);
        let (all, members) = (BrokerSet::first(replicas), BrokerSet::first(isr));
        let mut state = State {
            broker_count: brokers,
            last_broker_epoch: brokers,
            next_incarnation: brokers + 1,
            first_epoch: if isr == replicas { 1 } else { 2 },
            unfenced: BrokerSet::first(brokers) - (all - members),
            ..State::default()
        };
        state.append_metadata(Partition {
            replicas: all,
            isr: members,
            leader: 1,
            leader_epoch: 1,
            ..Partition::default()
        });
        let current = state.metadata_at(1);
        let earlier = Metadata {
            isr: all,
            maximal_isr: all,
            partition_epoch: 1,
            ..current
        };
        for id in state.ids() {
            let is_outside = (all - members).contains(id);
            *state.registration_mut(id) = Registration {
                broker_epoch: id,
                incarnation: id,
            };
            let broker = state.broker_mut(id);
            (broker.epoch, broker.incarnation, broker.registered) = (id, id, true);
            broker.high_watermark = 1;
            broker.metadata_read = u8::from(!is_outside);
            if id == 1 {
                (broker.role, broker.epoch_start) = (Role::Leader, 1);
                broker.active = if self.released.is_some() {
                    members
                } else {
                    BrokerSet::EMPTY
                };
            } else {
                broker.fetcher_mut(1).start(Log::default());
                broker.role = if all.contains(id) {
                    Role::Follower
                } else {
                    Role::None
                };
            }
            if all.contains(id) {
                broker.metadata = if is_outside { earlier } else { current };
            }
        }
        vec![state]
    }

    actions_from_steps!();

    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

impl<const PROCESSED: usize> Indexed for Kip966<PROCESSED> {
    fn condition(&self, index: usize, state: &State<PROCESSED>) -> bool {
        self.evaluate(state).condition(index)
    }
}

impl<const PROCESSED: usize> Compact for Kip966<PROCESSED> {
    type Word = u64;

    const LOSSLESS: bool = false;

    fn expand(
        &self,
        _: &Evaluator<Self>,
        state: &State<PROCESSED>,
        mut visit: impl FnMut(Action, State<PROCESSED>),
    ) -> PropertyResults {
        self.for_each_step(state, &mut visit);
        self.evaluate_all(state)
    }

    fn visit_fields(&self, state: &mut State<PROCESSED>, fields: &mut Fields<u64>) {
        fields.word(&mut state.fingerprint());
    }

    fn write(&self, state: &mut State<PROCESSED>, out: &mut Vec<u64>) {
        state.write(out);
    }

    fn read(&self, written: &[u64]) -> State<PROCESSED> {
        State::read(written)
    }
}
