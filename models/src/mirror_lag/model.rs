//! The model: what can happen, and what it does.

use super::properties::PROPERTIES;
use crate::parameter::ParameterError;
use isrlab_checker::{Compact, Fields, properties_of};
use isrlab_sim::protocol::Offset;
use isrlab_sim::protocol::mirror::{LagMeter, LagRule, Reading, SourceTask};
use stateright::{Model, Property};
use strum::{EnumDiscriminants, VariantNames};

use super::constants::{MirrorConstants, MirrorRule};
use super::state::{MirrorState, below, offsets, older};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum MirrorAction {
    Produce,
    /// An offset of the source holds no record.
    Gap,
    Stop,
    AnswerPoll,
    PollReturns,
    /// The producer's callback runs.
    Acknowledge {
        offset: u8,
    },
    Flush,
    /// The task restarts; records in flight still reach the target, or do not.
    Restart {
        written: bool,
    },
    /// The source answers a sample of its end offset.
    AnswerSample,
    SampleReturns,
    Recreate,
    Tick,
}

#[derive(Clone, Debug)]
pub struct MirrorLag {
    pub(super) rule: MirrorRule,
    pub(super) constants: MirrorConstants,
}

impl MirrorLag {
    pub fn new(rule: MirrorRule, constants: MirrorConstants) -> Result<Self, ParameterError> {
        constants.validate()?;
        Ok(Self { rule, constants })
    }

    pub fn rule(&self) -> MirrorRule {
        self.rule
    }

    /// Gives the rule something, and remembers what its report did.
    fn update(&self, state: &mut MirrorState, act: impl FnOnce(&mut LagMeter)) {
        let mut meter = state.meter(self.rule);
        act(&mut meter);
        state.set_meter(&meter, self.rule);
    }

    /// An answer with the end offset `end`, read `age` ticks ago, reaches the rule.
    fn take_end(&self, state: &mut MirrorState, end: u8, age: u8, records: Option<(u8, u8)>, sample: bool) {
        let before = *state;
        let log_end = Reading { offset: Offset::from(end), at: -i64::from(age) };
        self.update(state, |meter| {
            if sample {
                meter.sampled(log_end, 0);
            } else {
                let ends = records.map(|(first, last)| (Offset::from(first), Offset::from(last)));
                meter.polled(log_end, ends);
            }
        });
        let took = sample || !self.rule.samples();
        let computed = took && (self.rule.lag_rule() != LagRule::LastPolled || records.is_some());
        if computed {
            state.seen_end = end;
            // An answer does not say when it was read; one that shows the last end was read then
            // or later.
            state.seen_in_quiet = before.quiet && before.end == end;
            state.seen_this_topic = true;
            if state.seen_in_quiet && state.reported().is_some() {
                state.rose_in_quiet |= before.quiet_code != 0 && state.reported_code > before.quiet_code;
                state.quiet_code = state.reported_code;
            }
        }
        if took && state.quiet && state.is_done() {
            state.answers_since_done = (state.answers_since_done + 1).min(2);
        }
    }

    fn poll_returns(&self, state: &MirrorState, end: u8, age: u8) -> MirrorState {
        let mut next = *state;
        next.poll = None;
        next.since_poll = 0;
        let mut task = next.task();
        if end < next.position {
            // The position is beyond the log: it is another topic, or was truncated.
            task.reset(0);
        }
        let from = task.position() as u8;
        let polled = next.records & below(end) & !below(from);
        task.polled(offsets(polled).map(Offset::from), Offset::from(end));
        next.set_task(&task);
        let records = offsets(polled).next().zip(offsets(polled).last());
        if !next.is_done() {
            next.answers_since_done = 0;
        }
        self.take_end(&mut next, end, age, records, false);
        next
    }

    fn acknowledge(&self, state: &MirrorState, offset: u8) -> MirrorState {
        let mut next = *state;
        let mut task = next.task();
        task.acknowledged(Offset::from(offset));
        next.set_task(&task);
        next.in_target |= 1 << offset;
        self.update(&mut next, |meter| meter.replicated(Offset::from(offset), 0));
        next.lro_went_back |= state.lro.zip(next.lro).is_some_and(|(before, after)| after < before);
        next
    }

    fn restart(&self, state: &MirrorState, written: bool) -> MirrorState {
        let mut next = *state;
        if written {
            next.in_target |= state.in_flight;
        }
        next.restarts += 1;
        next.poll = None;
        next.since_poll = 0;
        next.sample = None;
        next.since_sample = 0;
        next.answers_since_done = 0;
        next.set_task(&SourceTask::start(state.stored.map(Offset::from), 0));
        self.update(&mut next, |meter| meter.task_started(state.stored.map(Offset::from), 0));
        next.seen_end = 0;
        next.seen_in_quiet = false;
        next.seen_this_topic = false;
        next
    }

    fn recreate(state: &MirrorState) -> MirrorState {
        MirrorState {
            end: 0,
            records: 0,
            in_target: 0,
            recreated: 1,
            poll: None,
            since_poll: 0,
            sample: None,
            seen_this_topic: false,
            ..*state
        }
    }

    /// Whether no answer is overdue: time goes on only then.
    fn may_tick(&self, state: &MirrorState) -> bool {
        let on_time =
            |answer: Option<(u8, u8)>| answer.is_none_or(|(_, age)| age < MirrorConstants::ANSWER_TIME);
        let polls = state.poll.is_some() || state.since_poll < MirrorConstants::POLL_PERIOD;
        let samples = on_time(state.sample) && state.since_sample < MirrorConstants::SAMPLE_PERIOD;
        on_time(state.poll) && polls && (!self.rule.samples() || samples)
    }

    fn tick(&self, state: &MirrorState) -> MirrorState {
        let mut next = *state;
        for answer in [&mut next.poll, &mut next.sample].into_iter().flatten() {
            answer.1 += 1;
        }
        if next.poll.is_none() {
            next.since_poll += 1;
        }
        if self.rule.samples() {
            next.since_sample += 1;
        }
        if next.leo.is_some() {
            older(&mut next.leo_age);
        }
        if next.lro.is_some() && self.rule.expires() {
            older(&mut next.lro_age);
        }
        next
    }

    fn gaps(state: &MirrorState) -> u32 {
        u32::from(state.end) - (state.records & below(state.end)).count_ones()
    }
}

impl Model for MirrorLag {
    type State = MirrorState;
    type Action = MirrorAction;

    /// An empty source, and a task that starts for the first time.
    fn init_states(&self) -> Vec<MirrorState> {
        vec![MirrorState::default()]
    }

    fn actions(&self, state: &MirrorState, actions: &mut Vec<MirrorAction>) {
        let constants = self.constants;
        if !state.quiet {
            if u32::from(state.end) < constants.offsets {
                actions.push(MirrorAction::Produce);
                actions.extend((Self::gaps(state) < constants.gaps).then_some(MirrorAction::Gap));
            }
            actions.push(MirrorAction::Stop);
            if u32::from(state.recreated) < constants.recreations && state.in_flight == 0 && state.end > 0 {
                actions.push(MirrorAction::Recreate);
            }
        }
        actions.push(if state.poll.is_none() { MirrorAction::AnswerPoll } else { MirrorAction::PollReturns });
        let waiting = offsets(state.in_flight & !state.acknowledged);
        let callbacks = waiting.take(if constants.any_order { usize::MAX } else { 1 });
        actions.extend(callbacks.map(|offset| MirrorAction::Acknowledge { offset }));
        if u32::from(state.restarts) < constants.restarts {
            actions.extend((state.stored != state.committable).then_some(MirrorAction::Flush));
            actions.push(MirrorAction::Restart { written: false });
            actions.extend((state.in_flight != 0).then_some(MirrorAction::Restart { written: true }));
        }
        if self.rule.samples() {
            actions.push(if state.sample.is_none() {
                MirrorAction::AnswerSample
            } else {
                MirrorAction::SampleReturns
            });
        }
        actions.extend(self.may_tick(state).then_some(MirrorAction::Tick));
    }

    fn next_state(&self, state: &MirrorState, action: MirrorAction) -> Option<MirrorState> {
        Some(match action {
            MirrorAction::Produce => {
                MirrorState { end: state.end + 1, records: state.records | 1 << state.end, ..*state }
            }
            MirrorAction::Gap => MirrorState { end: state.end + 1, ..*state },
            MirrorAction::Stop => MirrorState { quiet: true, ..*state },
            MirrorAction::Recreate => Self::recreate(state),
            MirrorAction::AnswerPoll => MirrorState { poll: Some((state.end, 0)), ..*state },
            MirrorAction::PollReturns => state.poll.map(|(end, age)| self.poll_returns(state, end, age))?,
            MirrorAction::Acknowledge { offset } => self.acknowledge(state, offset),
            MirrorAction::Flush => MirrorState { stored: state.committable, ..*state },
            MirrorAction::Restart { written } => self.restart(state, written),
            MirrorAction::AnswerSample => {
                MirrorState { sample: Some((state.end, 0)), since_sample: 0, ..*state }
            }
            MirrorAction::SampleReturns => {
                let (end, age) = state.sample?;
                let mut next = MirrorState { sample: None, ..*state };
                self.take_end(&mut next, end, age, None, true);
                next
            }
            MirrorAction::Tick => self.tick(state),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties_of(PROPERTIES)
    }
}

impl Compact for MirrorLag {
    type Word = u128;

    fn visit_fields(&self, state: &mut MirrorState, fields: &mut Fields) {
        state.visit_fields(fields);
    }
}
