//! The state of the cluster, and the network that carries one step's messages.
//!
//! [`StepInProgress::take`] passes a step to its node. It then delivers or delays each message that follows, until none
//! is due. A delayed message blocks its [`Lane`], which is one direction of a connection, until a later step delivers
//! it.
//!
//! One step can run many handlers. The guarantees are checked at the *moment* after each of them, because a later
//! message in the same step can end a violation. In a set of guarantees, bit N stands for the guarantee at index N.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::ReplicaSet;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, Message};
use isrlab_protocol::properties::partition::PartitionView;
use isrlab_protocol::properties::{Property, PropertySet};
use smallvec::SmallVec;

use super::bounds::{Bounds, FaultBudget};
use super::choices::Choices;
use super::effects::HandlerEffect;
use super::lane::LaneKind;
use super::ledger::{Ledger, LedgerRecord};
use super::nodes::{CallCache, HandlerInput, Handlers, Nodes, REPLICA, message};
use super::step::{ClusterStep, Lane, RequestChannel};
use crate::bit_set::{all_below, indexes};
use crate::shared::Shared;

/// Two nodes can exchange messages forever. After this many in one step, the others count as delayed
/// without using the budget. Later steps deliver them, so no state is lost.
const DELIVERIES_PER_STEP: usize = 100;

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InFlightMessage {
    pub lane: Lane,
    /// The message waits for a [`ClusterStep::Deliver`].
    pub is_delayed: bool,
    pub message: Shared<Message>,
}

/// One state of the search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(crate) nodes: Nodes,
    /// The messages, sorted by lane and then in the order of sending.
    pub(crate) in_flight: Vec<InFlightMessage>,
    pub(crate) ledger: Ledger,
    pub(crate) budget: FaultBudget,
    /// The brokers that have stopped themselves, and stay down (KAFKA-3410).
    pub(crate) halted: ReplicaSet,
    /// A bit for each guarantee that was violated at some moment of the last step.
    pub(crate) violated: u32,
    /// The last step reached [`DELIVERIES_PER_STEP`].
    pub(crate) is_endless: bool,
    /// The number of given steps that were taken; 0 in a search.
    pub(crate) script_position: u32,
}

/// One of the model's [`properties`](super::properties).
#[derive(Clone, Copy)]
pub(crate) struct Guarantee {
    pub info: PropertyInfo,
    /// Whether the guarantee belongs to this Kafka version and these bounds.
    pub applies: bool,
    /// Whether a state tests the guarantee.
    pub premise: fn(&Bounds, &State) -> bool,
    pub violation_test: ViolationTest,
}

/// The way in which the search detects that a guarantee is violated.
#[derive(Clone, Copy)]
pub(crate) enum ViolationTest {
    /// This condition is true after some handler. Of the state, it may read only the ledger and [`Nodes::partition`].
    Moment(fn(&State, &PartitionView<'_>) -> bool),
    /// A committed record that matches this filter is lost after some handler.
    Loss(fn(&LedgerRecord) -> bool),
    /// A node's own check of this property fails.
    Reported(Property),
    /// A node's own check fails, and no earlier guarantee names its property.
    OtherReported,
    /// The premise is true, and restarts and timers never make the partition healthy.
    Stuck,
}

impl State {
    /// Notes the records that are committed now, and the guarantees that this moment violates.
    ///
    /// `momentary_bits` has a bit for each [`ViolationTest::Moment`]. The others only matter after a loss.
    pub(crate) fn check(&mut self, guarantees: &[Guarantee], momentary_bits: u32) {
        let view = self.nodes.view();
        self.ledger.note_commits(&view);

        let lost = self
            .ledger
            .records
            .iter()
            .filter(|record| record.is_committed && view.is_lost(record.id));
        let has_loss = lost.clone().next().is_some();
        let selected = if has_loss {
            all_below(guarantees.len())
        } else {
            momentary_bits
        };

        for bit in indexes(selected) {
            let is_violated = match guarantees[bit].violation_test {
                ViolationTest::Moment(condition) => condition(self, &view),
                ViolationTest::Loss(covers) => lost.clone().any(covers),
                _ => continue,
            };
            self.violated |= u32::from(is_violated) << bit;
        }
    }

    /// Returns a copy with room for the messages that a step usually adds.
    pub(crate) fn for_step(&self) -> State {
        let mut in_flight = Vec::with_capacity(self.in_flight.len() + 2);
        in_flight.extend_from_slice(&self.in_flight);
        State {
            nodes: self.nodes.clone(),
            in_flight,
            ledger: self.ledger.clone(),
            ..*self
        }
    }

    /// Whether the last step violated the guarantee with this index.
    #[inline]
    pub(crate) fn violates(&self, guarantee: usize) -> bool {
        (self.violated >> guarantee) & 1 == 1
    }

    pub(crate) fn delayed(&self) -> impl Iterator<Item = &InFlightMessage> {
        self.in_flight.iter().filter(|envelope| envelope.is_delayed)
    }

    /// Whether the partition has a full ISR and no reassignment, its leader has committed all records,
    /// and no message is late.
    ///
    /// Without a budget, a message is only late in an endless exchange.
    pub(crate) fn is_healthy(&self) -> bool {
        let partition = self.nodes.partition();
        let has_committed = |leader: BrokerIndex| {
            let log = self.nodes.brokers[leader.index()].replica(REPLICA).log();
            log.high_watermark == log.log_end_offset
        };
        self.delayed().next().is_none()
            && partition.leader.is_some_and(has_committed)
            && partition.isr.len() >= partition.replicas.len()
            && !partition.is_reassigning()
            && partition.replicas.iter().all(|&id| self.nodes.is_up(id))
    }

    /// Returns the index of the next message to deliver or delay.
    ///
    /// A metadata fetch stays in flight until there are new records. So the search can delay it
    /// then, and its response can have several changes.
    fn due(&self) -> Option<usize> {
        let last_offset = self.nodes.controller().next_offset() - 1;
        let awaits_metadata = |body: &Body| match *body {
            Body::FetchMetadata(Some(offset)) => offset >= last_offset,
            _ => false,
        };

        let mut previous_lane = None;
        for (index, envelope) in self.in_flight.iter().enumerate() {
            let is_first_in_lane = previous_lane != Some(envelope.lane);
            if is_first_in_lane && !envelope.is_delayed && !awaits_metadata(&envelope.message.body)
            {
                return Some(index);
            }
            previous_lane = Some(envelope.lane);
        }
        None
    }
}

/// A part of a step, for its story.
pub(crate) enum Moment {
    /// A handler has run, with this state as the result. `race` is the index of its outcome, if it had several.
    Handled {
        input: HandlerInput,
        race: Option<usize>,
        effects: Vec<HandlerEffect>,
        state: Box<State>,
    },
    Delayed(InFlightMessage),
}

/// How much a step computes. Each variant includes the earlier ones.
pub(crate) enum StepDetail<'a> {
    /// The nodes and their messages, which alone decide whether a state recovers.
    Nodes,
    /// Calls [`State::check`] after each handler that changes what it reads.
    Checks,
    /// Collects the parts of the step.
    Moments(&'a mut Vec<Moment>),
}

/// One step while it is being taken.
pub(crate) struct StepInProgress<'a> {
    pub handlers: &'a Handlers,
    pub guarantees: &'a [Guarantee],
    /// A bit for each guarantee with a [`ViolationTest::Moment`].
    pub momentary_bits: u32,
    /// The kinds of message that may be delayed.
    pub late: &'a [LaneKind],
    pub state: &'a mut State,
    /// Whether [`State::check`] could find something new.
    pub needs_check: bool,
    /// The properties that the nodes have checked in this step.
    pub checked: PropertySet,
    pub choices: &'a mut Choices,
    pub detail: StepDetail<'a>,
    /// The inputs that cannot be delayed, oldest first.
    pub urgent: SmallVec<[HandlerInput; 4]>,
}

impl StepInProgress<'_> {
    /// Takes a step, and delivers or delays each message that follows. Returns `None` if a node
    /// refuses the step.
    pub(crate) fn take(&mut self, step: ClusterStep) -> Option<()> {
        // A violation can last into this step, and a fault can change what the ledger promises.
        self.needs_check = self.state.violated != 0 || step.fault().is_some();
        let state = &mut *self.state;
        state.violated = 0;
        state.ledger.before_step(step, &state.nodes);
        if let Some(fault) = step.fault() {
            state.budget.spend(fault);
        }

        match step {
            ClusterStep::Deliver(lane) => {
                let first_in_lane = self
                    .state
                    .in_flight
                    .partition_point(|envelope| envelope.lane < lane);
                self.deliver(first_in_lane)?;
            }
            _ => self.handle(HandlerInput::Step(step))?,
        }

        // A record that is not in the ledger now was refused by the leader.
        if let ClusterStep::Produce(_, record) = step
            && usize::from(record) >= self.state.ledger.records.len()
        {
            return None;
        }

        self.deliver_or_delay_all()
    }

    /// Handles the messages that follow a step, until none is due. Returns `None` if a node refuses an input.
    #[inline]
    fn deliver_or_delay_all(&mut self) -> Option<()> {
        for count in 0.. {
            while !self.urgent.is_empty() {
                let input = self.urgent.remove(0);
                self.handle(input)?;
            }
            // The count only passes the limit if a message was still due when it reached the limit.
            self.state.is_endless = count > DELIVERIES_PER_STEP;
            match self.state.due() {
                Some(index) if count >= DELIVERIES_PER_STEP || self.chooses_delay(index) => {
                    self.delay(index)
                }
                Some(index) => self.deliver(index)?,
                None => break,
            }
        }
        Some(())
    }

    /// Decides whether to delay the message at `index`, and charges a delay to the budget.
    fn chooses_delay(&mut self, index: usize) -> bool {
        if self.state.budget.forbids_delays()
            || !self.late.contains(&self.state.in_flight[index].lane.kind())
        {
            return false;
        }
        let Some(delays_left) = &mut self.state.budget.delays else {
            // With `--every-order`, each message gets its own step.
            return true;
        };

        // The search tries both alternatives: 0 delivers, and 1 delays.
        let is_delayed = self.choices.choose(2) == 1;
        if is_delayed {
            *delays_left -= 1;
        }
        is_delayed
    }

    fn delay(&mut self, index: usize) {
        let envelope = &mut self.state.in_flight[index];
        envelope.is_delayed = true;
        if let StepDetail::Moments(moments) = &mut self.detail {
            moments.push(Moment::Delayed(envelope.clone()));
        }
    }

    fn deliver(&mut self, index: usize) -> Option<()> {
        let InFlightMessage { lane, message, .. } = self.state.in_flight.remove(index);
        self.handle(HandlerInput::Message(lane, message))
    }

    /// Runs one handler, and applies one of its outcomes. Returns `None` if the node refuses the input.
    fn handle(&mut self, input: HandlerInput) -> Option<()> {
        CallCache::with(|cache| {
            let outcomes = cache.call(self.handlers, &self.state.nodes, &input);
            let race = (outcomes.len() > 1).then(|| self.choices.choose(outcomes.len()));
            // A refused input has no outcome.
            let outcome = outcomes.get(race.unwrap_or(0))?;

            self.state.nodes.apply(outcome);
            self.needs_check |= outcome.changes_view;
            for effect in &outcome.effects {
                self.apply(effect);
            }

            if self.needs_check && !matches!(self.detail, StepDetail::Nodes) {
                self.state.check(self.guarantees, self.momentary_bits);
                self.needs_check = false;
            }
            if let StepDetail::Moments(moments) = &mut self.detail {
                moments.push(Moment::Handled {
                    input,
                    race,
                    effects: outcome.effects.to_vec(),
                    state: Box::new(self.state.clone()),
                });
            }
            Some(())
        })
    }

    fn apply(&mut self, effect: &HandlerEffect) {
        match *effect {
            HandlerEffect::Send(lane, ref message) => self.send(lane, message.clone()),
            HandlerEffect::Appended(id, min_isr) => {
                self.state.ledger.append(id, min_isr);
                self.needs_check = true;
            }
            HandlerEffect::Acknowledged(record) => {
                self.state.ledger.records[record].is_acknowledged = true;
                self.needs_check = true;
            }
            HandlerEffect::Stopped(id) => self.close_connections(id),
            HandlerEffect::Halted(id) => self.state.halted.insert(id.index()),
            HandlerEffect::WroteZooKeeper => self.urgent.push(HandlerInput::Watch),
            HandlerEffect::Held(properties) => self.checked = self.checked.union(properties),
            HandlerEffect::Violated(property) => {
                self.checked.insert(property);
                self.state.violated |= bit_of_node_check(self.guarantees, property);
            }
        }
    }

    /// Puts a message at the end of its lane, or among the urgent inputs if it cannot be delayed.
    fn send(&mut self, lane: Lane, message: Shared<Message>) {
        let State {
            nodes, in_flight, ..
        } = &mut *self.state;

        // A closed port refuses a connection immediately.
        let is_refused = lane
            .server()
            .is_some_and(|id| !nodes.brokers[id.index()].is_serving());
        if lane.channel == RequestChannel::Session || is_refused {
            return self.urgent.push(HandlerInput::Message(lane, message));
        }

        let at = in_flight.partition_point(|envelope| envelope.lane <= lane);
        match in_flight[..at]
            .last_mut()
            .filter(|envelope| envelope.lane == lane)
        {
            // The controller keeps only the latest metadata fetch of a broker.
            Some(last) if lane.channel == RequestChannel::Metadata && lane.is_request => {
                last.message = message
            }
            _ => in_flight.insert(
                at,
                InFlightMessage {
                    lane,
                    is_delayed: false,
                    message,
                },
            ),
        }
    }

    /// Drops the messages of a process that has ended. Its ISR proposal can still arrive.
    fn close_connections(&mut self, id: BrokerIndex) {
        self.state.in_flight.retain(|InFlightMessage { lane, .. }| {
            let is_proposal =
                matches!(lane.channel, RequestChannel::AlterPartition(_)) && lane.is_request;
            is_proposal || !lane.ends().contains(&Some(id))
        });

        // Each other broker sees two connections close: one as a leader, and one as a follower.
        let closed = Shared::new(message(Body::Closed));
        for (other, _) in self.state.nodes.iter().filter(|(other, _)| *other != id) {
            let lanes = [
                Lane::fetch(id, other),
                Lane {
                    is_request: false,
                    ..Lane::fetch(other, id)
                },
            ];
            self.urgent
                .extend(lanes.map(|lane| HandlerInput::Message(lane, closed.clone())));
        }
    }
}

/// Returns the bit of the guarantee that stands for a node's check of a property.
pub(super) fn bit_of_node_check(all: &[Guarantee], property: Property) -> u32 {
    let index = all
        .iter()
        .position(|guarantee| match guarantee.violation_test {
            ViolationTest::Reported(named) => named == property,
            ViolationTest::OtherReported => true,
            _ => false,
        });
    1 << index.expect("every model has node-checks")
}
