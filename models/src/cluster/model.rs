//! The stateright model: which steps a state allows, and whether it recovers.
//!
//! A [`ClusterStep`] can end in several ways, because its messages may be delayed and its handlers have races.
//! Each way is one [`Action`] of the search.
//!
//! A state *recovers* if the partition becomes healthy once faults, records and delays stop. The test for that
//! runs *rounds*. Each round restarts stopped brokers, fires each timer once, and delivers each late message.

use std::cell::RefCell;
use std::fmt;

use ahash::HashMap;
use isrlab_protocol::ReplicaSet;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{Body, Broker};
use isrlab_protocol::properties::PropertySet;
use itertools::Itertools;
use stateright::Model;

use super::bounds::{BoundedFault, Bounds, FaultBudget};
use super::choices::Choices;
use super::ledger::Ledger;
use super::nodes::{Handlers, REPLICA, message};
use super::options::RepeatCommand;
use super::properties;
use super::step::{ClusterStep, Lane, RequestChannel, brokers_of};
use super::world::{
    Guarantee, InFlightMessage, Moment, State, StepDetail, StepInProgress, ViolationTest,
};
use crate::error::CheckError;
use crate::shared::{CACHE_ENTRIES_MAX, Shared, fingerprint};

/// A partition is stuck if it is unhealthy after each timer has fired this often. A livelock that
/// raises an epoch never repeats a state.
const RECOVERY_ROUNDS_MAX: usize = 100;

thread_local! {
    /// The rounds of timers after which a state is healthy, by its [`ClusterModel::recovery_key`].
    static RECOVERY_ROUNDS: RefCell<HashMap<u64, usize>> = RefCell::default();
}

/// A step, with its choices: which messages are delayed, and how each race ends.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Action {
    pub(crate) step: ClusterStep,
    choices: Choices,
    /// The resulting state. It is kept because the step must be taken anyway, to find its choices.
    pub next: State,
    /// The properties that the nodes check within the step. Storing them in the state would multiply the states.
    pub checked: PropertySet,
}

/// Writes the action's name in `--steps`, such as `fence-2:01`.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{}:{}", self.step, self.choices.digits()).trim_end_matches(':'))
    }
}

/// The actions of a recovery, each with the state before it.
type Trail = Vec<(State, Action)>;

/// The model of one Kafka version within one set of bounds.
#[derive(Clone)]
pub(crate) struct ClusterModel {
    pub bounds: Bounds,
    pub handlers: Handlers,
    pub guarantees: Vec<Guarantee>,
    /// A bit for each guarantee with a [`ViolationTest::Moment`]. They are checked after every handler.
    pub momentary_bits: u32,
    /// The only run of the model, if the user has given one.
    pub script: Option<Vec<Action>>,
    /// Writes the command below a counterexample.
    pub repeat_command: Option<RepeatCommand>,
}

impl ClusterModel {
    pub(crate) fn new(bounds: Bounds) -> Self {
        Self::checking(properties::of(&bounds), bounds)
    }

    /// Returns a model that checks exactly these guarantees.
    pub(super) fn checking(guarantees: Vec<Guarantee>, bounds: Bounds) -> Self {
        let momentary = guarantees
            .iter()
            .positions(|guarantee| matches!(guarantee.violation_test, ViolationTest::Moment(_)));
        ClusterModel {
            momentary_bits: momentary.map(|bit| 1 << bit).sum(),
            handlers: Handlers::new(&bounds),
            guarantees,
            script: None,
            repeat_command: None,
            bounds,
        }
    }

    /// Restricts the model to the actions with these names. Fails if one of them is not possible.
    pub(crate) fn following<'a>(
        self,
        names: impl Iterator<Item = &'a str>,
    ) -> Result<Self, CheckError> {
        let mut state = self.initial_state();
        let mut script = Vec::new();
        for (number, name) in (1..).zip(names) {
            let mut actions = Vec::new();
            self.actions(&state, &mut actions);
            let Some(action) = actions.iter_mut().find(|action| action.to_string() == name) else {
                let accepted = actions.iter().map(|action| action.step).dedup().join(", ");
                return Err(CheckError::Invalid(format!(
                    "--steps: step {number}, {name:?}, is not possible in this model; possible are: {accepted}"
                )));
            };

            action.next.script_position = number;
            state = action.next.clone();
            script.push(action.clone());
        }
        Ok(ClusterModel {
            script: Some(script),
            ..self
        })
    }

    /// Returns a healthy cluster in which every fetch waits for records.
    pub(crate) fn initial_state(&self) -> State {
        let nodes = self.handlers.healthy_nodes(self.bounds.replicas.into());
        let offset = nodes.controller().next_offset() - 1;
        let metadata_fetches = nodes.iter().map(|(client, _)| InFlightMessage {
            lane: Lane {
                channel: RequestChannel::Metadata,
                client,
                is_request: true,
            },
            is_delayed: false,
            message: Shared::new(message(Body::FetchMetadata(Some(offset)))),
        });

        let state = State {
            in_flight: metadata_fetches.collect(),
            nodes,
            ledger: Ledger::new(self.bounds.min_isr),
            budget: FaultBudget::NOTHING,
            halted: ReplicaSet::EMPTY,
            violated: 0,
            is_endless: false,
            script_position: 0,
        };

        // One round starts the followers' fetches. The trail is unused, but turns on the checks of the properties.
        State {
            budget: self.bounds.budget,
            ..self.after_timers(state, Some(&mut Trail::new()))
        }
    }

    /// Returns the steps that the budget allows. A node may still refuse one.
    fn steps(&self, state: &State) -> Vec<ClusterStep> {
        let mut steps = Vec::with_capacity(32);
        steps.extend(
            state
                .delayed()
                .map(|envelope| ClusterStep::Deliver(envelope.lane)),
        );
        for (id, broker) in state.nodes.iter() {
            self.add_broker_steps(state, id, broker, &mut steps);
        }

        let partition = state.nodes.partition();
        if state.budget.allows(BoundedFault::Reassignment) {
            // Each non-empty set of brokers is a possible target.
            let targets = (1..1 << self.bounds.brokers).map(ReplicaSet::from_bits);
            let is_new = |target: &ReplicaSet| {
                partition.is_reassigning() || partition.replicas[..] != brokers_of(*target)
            };
            steps.extend(
                targets
                    .filter(is_new)
                    .map(ClusterStep::Reassign)
                    .chain([ClusterStep::Cancel]),
            );
        }
        let min_isrs = (1..=self.bounds.brokers).filter(|&value| value != state.ledger.min_isr);
        steps.extend(min_isrs.map(ClusterStep::MinIsr));

        steps.retain(|step| step.fault().is_none_or(|fault| state.budget.allows(fault)));
        steps
    }

    /// Adds the steps that concern one broker, whether or not the budget allows them.
    fn add_broker_steps(
        &self,
        state: &State,
        id: BrokerIndex,
        broker: &Broker,
        steps: &mut Vec<ClusterStep>,
    ) {
        let nodes = &state.nodes;
        let leader = broker.replica(REPLICA).state();
        if leader.is_leading() && broker.is_serving() {
            let record = state.ledger.records.len() as u8;
            if record < self.bounds.records {
                steps.push(ClusterStep::Produce(id, record));
            }
            steps.extend(leader.follower_slots().map(|slot| ClusterStep::LagTimeout {
                leader: id,
                follower: BrokerIndex(slot as u16),
            }));
        }
        if broker.awaits_alter_response() {
            steps.push(ClusterStep::ProposalTimeout(id));
        }

        // The controller's session can belong to the current process, or to an earlier one.
        match nodes.controller().session_owner(id) {
            Some(owner) if owner == u32::from(broker.incarnation().0) => {
                steps.push(ClusterStep::Fence(id))
            }
            Some(_) => steps.push(ClusterStep::Expire(id)),
            None => {}
        }
        if nodes.partition().leader != Some(id) {
            steps.push(ClusterStep::Elect(id));
        }

        if broker.is_running() {
            steps.extend([ClusterStep::Crash(id), ClusterStep::LoseDisk(id)]);
            if !broker.is_stopping() {
                steps.push(ClusterStep::ShutDown(id));
            }
        } else if !state.halted.contains(id.index()) {
            steps.push(ClusterStep::Start(id));
        }

        // The heartbeat of a healthy broker only matters to another broker's shutdown.
        let skips_heartbeat =
            nodes.is_up(id) && !nodes.brokers.iter().any(|other| other.is_stopping());
        let timers = broker
            .awaited_timers()
            .filter(|timer| !(skips_heartbeat && matches!(timer, BrokerTimer::Heartbeat(_))));
        steps.extend(timers.map(|timer| ClusterStep::Timer(id, timer)));
    }

    /// Takes a step with these choices. Returns `None` if a node refuses the step.
    fn take(
        &self,
        state: &State,
        step: ClusterStep,
        choices: &mut Choices,
        detail: StepDetail<'_>,
    ) -> Option<Action> {
        let mut next = state.for_step();
        let mut run = StepInProgress {
            handlers: &self.handlers,
            guarantees: &self.guarantees,
            momentary_bits: self.momentary_bits,
            late: &self.bounds.late,
            state: &mut next,
            needs_check: false,
            checked: PropertySet::default(),
            choices,
            detail,
            urgent: Default::default(),
        };
        run.take(step)?;
        let checked = run.checked;
        drop(run);
        Some(Action {
            step,
            choices: choices.rewound(),
            next,
            checked,
        })
    }

    /// Calls `visit` with each possible action, even if it changes nothing.
    pub(crate) fn for_each_action(&self, state: &State, mut visit: impl FnMut(Action)) {
        for step in self.steps(state) {
            Choices::for_each(|choices| {
                if let Some(action) = self.take(state, step, choices, StepDetail::Checks) {
                    visit(action);
                }
            });
        }
    }

    /// Returns all that happens within an action.
    pub(crate) fn moments(&self, from: &State, action: &Action) -> Vec<Moment> {
        let mut moments = Vec::new();
        self.take(
            from,
            action.step,
            &mut action.choices.rewound(),
            StepDetail::Moments(&mut moments),
        );
        moments
    }

    /// Runs one round of a recovery, and adds its actions to `trail`. The state must have no budget.
    ///
    /// With a trail, the guarantees are also checked after each handler. Without one, only nodes and messages matter.
    fn after_timers(&self, mut state: State, mut trail: Option<&mut Trail>) -> State {
        for step in self.steps(&state) {
            let detail = match trail {
                Some(_) => StepDetail::Checks,
                None => StepDetail::Nodes,
            };
            // An earlier step of this round can have made this one impossible.
            let is_due =
                !matches!(step, ClusterStep::Produce(..)) && self.steps(&state).contains(&step);
            if is_due && let Some(action) = self.take(&state, step, &mut Choices::default(), detail)
            {
                if let Some(trail) = &mut trail {
                    trail.push((state, action.clone()));
                }
                state = action.next;
            }
        }
        state
    }

    /// Returns the last state if the partition stays unhealthy although no fault, record or delay follows.
    /// In that case, `trail` gets each action on the way. Without a trail, the result lacks commits and violations.
    pub(crate) fn failed_recovery(
        &self,
        state: &State,
        mut trail: Option<&mut Trail>,
    ) -> Option<State> {
        if state.is_healthy() {
            return None;
        }

        let mut state = state.clone();
        let mut seen = Vec::new();
        state.budget = FaultBudget::NOTHING;
        // The rounds that are still needed after those in `seen`: none, or a number from the cache.
        let rounds_left = loop {
            if state.is_healthy() {
                break 0;
            }

            let key = self.recovery_key(&state);
            if let Some(rounds) = RECOVERY_ROUNDS.with_borrow(|cache| cache.get(&key).copied())
                && seen.len() + rounds <= RECOVERY_ROUNDS_MAX
            {
                break rounds;
            }

            // A round makes no choices, so a state that repeats will repeat forever.
            if seen.contains(&key) || seen.len() == RECOVERY_ROUNDS_MAX {
                return Some(state);
            }
            seen.push(key);
            state = self.after_timers(state, trail.as_deref_mut());
        };

        // Every state on the way recovers too, and needs one round more than its successor.
        RECOVERY_ROUNDS.with_borrow_mut(|cache| {
            if cache.len() >= CACHE_ENTRIES_MAX {
                cache.clear();
            }
            cache.extend(seen.into_iter().rev().zip(rounds_left + 1..));
        });
        None
    }

    /// Returns the fingerprint of all that decides whether a state recovers.
    fn recovery_key(&self, state: &State) -> u64 {
        fingerprint((
            self.handlers.key,
            &state.nodes,
            &state.in_flight,
            state.halted,
        ))
    }
}

impl Model for ClusterModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.initial_state()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        match &self.script {
            Some(script) => actions.extend(script.get(state.script_position as usize).cloned()),
            None => self.for_each_action(state, |action| {
                if action.next != *state {
                    actions.push(action);
                }
            }),
        }
    }

    fn next_state(&self, _: &State, action: Action) -> Option<State> {
        Some(action.next)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        isrlab_checker::indexed_properties(self)
    }
}
