//! A run that reaches the bound of a counter, and its story in Kafka's terms.
//!
//! A search finds a [`Witness`] as a list of actions on the model's finite states. `offsets.rs` chooses real offsets
//! for it, and `schedule.rs` real times. This file turns those into a *story*: steps such as "5 s: The leader appends
//! record 3." `scenario.rs` turns them into a file for the simulator instead.
//!
//! The witness of an unbounded counter repeats a cycle, and each repetition is a *round*. A *slot* numbers a replica:
//! 0 is the leader, broker 1. A follower's `index` is its slot minus 1.

mod comparisons;
mod decisions;
mod describe;
mod offsets;
pub(super) mod scenario;
pub(super) mod schedule;

use std::ops::Range;

use isrlab_checker::trace::{
    Step, Trace, TraceMessage, Variable, VariableChange, VariableValue, ViolatedProperty,
};
use isrlab_protocol::membership::CaughtUp;
use isrlab_protocol::{IsrProfile, ReplicaSet};
use itertools::Itertools;
use strum::VariantNames;

use self::decisions::Decisions;
use self::offsets::concrete_run;
use self::schedule::{AbsoluteState, WitnessSchedule};
use super::counter::{Counter, End, Limit, MemberBehind};
use super::properties::EARLIER_COMMITS;
use super::setting::{InitialStates, Setting};
use super::state::{BROKER_2_INDEX, State};
use super::step::{Action, StepEvents, step};
use crate::text::{broker, capitalize, counted, or_unknown};

/// A run at whose end a counter has its largest value. It is a counterexample if that is above the counter's limit.
#[derive(Clone, Debug, PartialEq)]
pub struct Witness {
    pub(crate) setting: Setting,
    /// The counter whose bound the run reaches.
    pub counter: &'static Counter,
    /// The value of the counter at the end.
    pub(crate) value: u16,
    pub(crate) start: State,
    pub(crate) actions: Vec<Action>,
    /// If the counter has no bound: the indices in `actions` of each round of its cycle.
    pub(crate) rounds: Vec<Range<usize>>,
}

impl Witness {
    /// Returns the run if real offsets fit all of its steps.
    pub(crate) fn if_possible(self) -> Option<Self> {
        concrete_run(&self.setting, &self.start, &self.actions).map(|_| self)
    }

    /// Whether the run violates the property.
    pub(crate) fn violates(&self) -> bool {
        let is_unbounded = !self.rounds.is_empty();
        is_unbounded
            || self
                .counter
                .limit_in(&self.setting)
                .is_some_and(|limit| self.value > limit)
    }

    /// Returns the timed events of the run. If a tick is longer than 1 ms, they include the ISR check
    /// of the last tick, because a simulation cannot stop before it.
    pub fn schedule(&self) -> WitnessSchedule {
        let mut actions = self.actions.clone();
        if self.setting.tick_ms > 1 {
            let (_, last_state) = self.last_step();
            if last_state.check_due {
                actions.push(Action::Check);
            }
        }
        WitnessSchedule::of(&self.setting, &self.start, &actions)
    }

    /// Repeats the run, and returns the effect of its last step and its final state.
    fn last_step(&self) -> (StepEvents, State) {
        let take = |(_, state), &action| step(&self.setting, &state, action);
        self.actions
            .iter()
            .fold((StepEvents::default(), self.start), take)
    }

    /// Returns the index of the first tick that skips a removal, and the slots of the members that stay because of it.
    fn late_removal(&self) -> Option<(usize, ReplicaSet)> {
        let mut state = self.start;
        for (index, &action) in self.actions.iter().enumerate() {
            if action == Action::Tick && state.check_due {
                let (_, checked) = step(&self.setting, &state, Action::Check);
                let removed = ReplicaSet::from_bits((state.isr & !checked.isr).into());
                if !removed.is_empty() {
                    return Some((index, removed));
                }
            }
            (_, state) = step(&self.setting, &state, action);
        }
        None
    }

    /// Tells the story of the run. A pause is one step, and so are all repetitions of a cycle.
    fn story(&self) -> Story<'_> {
        let schedule = WitnessSchedule::of(&self.setting, &self.start, &self.actions);
        let mut story = Story {
            witness: self,
            states: schedule.states,
            decisions: schedule.decisions,
            steps: Vec::new(),
            step_numbers: vec![None; self.actions.len()],
        };

        story.push(story.start(&schedule.initial_decisions), None, 0);
        match &self.rounds[..] {
            // A cycle in which nothing happens is told as one long pause instead.
            [first, .., last] if !first.clone().all(|index| story.is_idle(index)) => {
                story.narrate(0..first.start);
                story.narrate_cycle(first.clone(), last.end);
                story.narrate(last.end..self.actions.len());
            }
            _ => story.narrate(0..self.actions.len()),
        }
        story
    }

    /// Returns the number of the story's step for each event of the [schedule](Self::schedule), in order.
    /// An event that the story leaves out has none.
    fn step_numbers(&self) -> impl Iterator<Item = Option<usize>> {
        let numbers = self.actions.iter().zip(self.story().step_numbers);
        let of_events = numbers.filter(|(action, _)| **action != Action::Tick);
        // The schedule can end with one more ISR check.
        of_events.map(|(_, number)| number).chain([None])
    }

    /// Returns the story of the run, with its conclusion.
    pub(crate) fn trace(&self) -> Trace {
        let story = self.story();
        let brokers = (0..=self.setting.followers).map(broker);
        Trace {
            model: self.setting.to_string(),
            violated: ViolatedProperty {
                name: self.counter.name_in(&self.setting).to_owned(),
                statement: self.counter.statement_in(&self.setting).to_owned(),
            },
            holds: !self.violates(),
            participants: [PRODUCER.to_owned()].into_iter().chain(brokers).collect(),
            conclusion: self.conclusion(&story.states),
            steps: story.steps,
        }
    }

    /// Returns the sentences that explain the last of the run's `states`. The last sentence states the violation.
    fn conclusion(&self, states: &[AbsoluteState]) -> Vec<String> {
        let setting = &self.setting;
        let last = &states[self.actions.len()];
        let previous = &states[self.actions.len().saturating_sub(1)];
        let (effect, state) = self.last_step();
        let end = End {
            setting,
            tick: last.tick,
            effect,
            value: self.value,
            marked_record: last.mark - 1,
            has_holders: state.holders != 0,
            high_watermark: last.high_watermark,
            member_behind: member_behind(previous, last),
        };

        let mut sentences = Vec::new();
        if setting.has_hidden_followers() {
            sentences.push(
                "This run is not confirmed: real followers may be unable to have these effects."
                    .to_owned(),
            );
        }
        if let Some((index, members)) = self.late_removal() {
            sentences.push(format!(
                "At {} the leader decided to remove {}. But a removal needs the controller, and this one is late.",
                setting.time(states[index].tick),
                members.iter().map(broker).join(" and ")
            ));
        }
        if self.counter.shows_commits {
            sentences.push(describe_state(setting, last));
        }
        if let Limit::Own(index) = self.counter.limit {
            let known_leo = last.known_leo[index];
            let offset = or_unknown((known_leo >= 0).then_some(known_leo));
            sentences.push(format!(
                "The last fetch offset of {} is {offset}, and it {}.",
                broker(index + 1),
                caught_up(setting, last, index)
            ));
        }
        sentences.extend((self.counter.background)(&end));

        // A cycle can split the same records into more and more parts.
        let splits =
            |action: &Action| matches!(action, Action::SlowFetch(_, position) if position.room > 0);
        let forever = match self.rounds.first() {
            None => "",
            Some(round) if self.actions[round.clone()].iter().any(splits) => {
                "; with larger appends, this can go on for any length of time"
            }
            Some(_) => "; this can go on forever",
        };
        let finding = (self.counter.explain)(&end);
        sentences.push(format!("At {} {finding}{forever}.", setting.time(end.tick)));
        sentences
    }
}

/// Returns the first member whose log or last fetch is below the high watermark, after the step from `before`.
fn member_behind(before: &AbsoluteState, after: &AbsoluteState) -> Option<MemberBehind> {
    let followers = after.known_leo.iter().zip(&after.actual_leo);
    (1..).zip(followers).find_map(|(slot, (&known, &actual))| {
        let fetch_offset = (known >= 0).then_some(known);
        let is_behind = fetch_offset.unwrap_or(actual) < after.high_watermark;
        (is_behind && after.isr.contains(slot)).then_some(MemberBehind {
            slot,
            fetch_offset,
            has_joined: !before.isr.contains(slot),
        })
    })
}

/// The name of the producer in a sequence diagram.
const PRODUCER: &str = "producer";

/// The slot of the leader, broker 1.
const LEADER_SLOT: u8 = 0;

/// Builds the steps of a [`Trace`].
struct Story<'a> {
    witness: &'a Witness,
    /// The state before each action, and the one after the last.
    states: Vec<AbsoluteState>,
    /// The decisions of the rule in each action.
    decisions: Vec<Decisions>,
    steps: Vec<Step>,
    /// The number of the step that tells each action; `None` for an action of a pause.
    step_numbers: Vec<Option<usize>>,
}

impl Story<'_> {
    /// Describes the initial state and the rule.
    fn start(&self, decisions: &Decisions) -> String {
        let setting = &self.witness.setting;
        let state = &self.states[0];
        let mut text = match setting.start {
            InitialStates::Established if setting.followers == 1 => {
                "Broker 1 is the leader, and its follower, broker 2, is caught up.".to_owned()
            }
            InitialStates::Established => {
                "Broker 1 is the leader, and its followers, brokers 2 and 3, are caught up."
                    .to_owned()
            }
            InitialStates::Election => {
                let follower = |index: usize| {
                    format!("{} {}", broker(index + 1), caught_up(setting, state, index))
                };
                format!(
                    "Broker 1 has just been elected. In its view {}. {}",
                    (0..state.actual_leo.len()).map(follower).join(", and "),
                    describe_state(setting, state)
                )
            }
        };

        if member_behind(state, state).is_some() {
            text += " The leader has raised its high watermark at the election.";
            for explanation in &decisions.explanations {
                text += &format!(" {explanation}.");
            }
        }
        if self.witness.counter == EARLIER_COMMITS {
            text += &format!(
                " The previous leader has committed {}.",
                records(0..state.mark)
            );
        }
        if setting.freezes {
            text += &format!(
                " As in Kafka 3.7 and later, the leader commits nothing while the ISR has fewer than {} members.",
                setting.min_isr
            );
        }
        if setting.has_hidden_followers() {
            let others = if setting.counts_replicas() {
                counted(setting.hidden, "other follower") + ", at first outside the ISR"
            } else {
                "other followers".to_owned()
            };
            text +=
                &format!(" The partition also has {others}. These steps show only their effects.");
        }
        format!("{text} {}", describe_rule(setting))
    }

    /// Whether the action at `index` is a tick, or an ISR check that has no effect and needs no explanation.
    fn is_idle(&self, index: usize) -> bool {
        let before = &self.states[index];
        let after = &self.states[index + 1];
        let may_be_idle = matches!(self.witness.actions[index], Action::Tick | Action::Check)
            && self.decisions[index].explanations.is_empty();
        may_be_idle && before.isr == after.isr && before.high_watermark == after.high_watermark
    }

    /// Adds the steps of a cycle's first round, and one step for all further rounds, which end in the state at `end`.
    fn narrate_cycle(&mut self, first_round: Range<usize>, end: usize) {
        let from = self.steps.len();
        self.narrate(first_round.clone());

        let setting = &self.witness.setting;
        let ticks = self.states[first_round.end].tick - self.states[first_round.start].tick;
        let text = format!(
            "The steps from {from} on repeat every {}, here until {}.",
            setting.time(ticks),
            setting.time(self.states[end].tick)
        );
        self.step_numbers[first_round.end..end].fill(Some(self.steps.len()));
        self.push(text, None, end);
    }

    /// Adds the steps for the actions at these indices. Consecutive idle actions form one *pause*.
    fn narrate(&mut self, indices: Range<usize>) {
        let Witness {
            setting, actions, ..
        } = self.witness;
        let mut index = indices.start;
        while index < indices.end {
            // Take a whole pause, or else a single action.
            let pause_end = (index..indices.end)
                .find(|&later| !self.is_idle(later))
                .unwrap_or(indices.end);
            let end = pause_end.max(index + 1);
            let is_pause = pause_end > index;
            let is_last = end == actions.len();

            let before = &self.states[index];
            let after = &self.states[end];
            let at = setting.time(before.tick);
            let ticks = after.tick - before.tick;

            // A pause that fits between two regular fetches is left out. But the end of the run is always shown.
            if !is_pause || (is_last && ticks == 0) {
                let decisions = &self.decisions[index];
                let action = describe_action(setting, actions[index], before, after, decisions);
                let mut text = capitalize(&action);
                let committed = before.high_watermark..after.high_watermark;
                let shows_commits =
                    self.witness.counter.shows_commits || setting.has_hidden_followers();
                if shows_commits && !committed.is_empty() {
                    text += &format!(". The leader commits {}", records(committed));
                }
                self.step_numbers[index] = Some(self.steps.len());
                self.push(format!("{at}: {text}."), Some(actions[index]), end);
            } else if ticks > setting.gap.into() || is_last {
                let subject = if setting.followers == 1 {
                    "Broker 2 does"
                } else {
                    "Brokers 2 and 3 do"
                };
                self.push(
                    format!("{at}: {subject} not fetch for {}.", setting.time(ticks)),
                    Some(Action::Tick),
                    end,
                );
            }
            index = end;
        }
    }

    /// Adds a step that ends in the state with this index. The start and the summary of a cycle have no `action`.
    fn push(&mut self, text: String, action: Option<Action>, state_index: usize) {
        let after = &self.states[state_index];
        let mut state = vec![
            Variable::new(
                "ISR",
                VariableValue::set(after.isr.iter().map(|slot| slot as i64 + 1)),
            ),
            Variable::new("high watermark", after.high_watermark),
        ];
        state.extend(
            log_ends(after).map(|(broker, end)| Variable::new(format!("{broker}: log end"), end)),
        );

        let sender = action.and_then(|action| match action {
            Action::Append(_) | Action::TimedAppend(_) => Some(PRODUCER.to_owned()),
            Action::Fetch(slot) | Action::SlowFetch(slot, _) | Action::Return(slot) => {
                Some(broker(slot))
            }
            Action::Check | Action::Commit(_) | Action::Resize(_) => Some(broker(LEADER_SLOT)),
            Action::Tick | Action::LateRead(_) | Action::Restart(_) => None,
        });

        self.steps.push(Step {
            number: self.steps.len(),
            kind: action.map(|action| Action::VARIANTS[action.kind()].to_owned()),
            message: sender.map(|from| TraceMessage {
                from,
                to: broker(LEADER_SLOT),
                text: text.clone(),
            }),
            action: text,
            changed: self.steps.last().map_or(Vec::new(), |last| {
                VariableChange::between(&last.state, &state)
            }),
            properties: Vec::new(),
            state,
        });
    }
}

/// Says when the leader removes a follower.
fn describe_rule(setting: &Setting) -> String {
    let period = setting.time(setting.period);
    let limit = setting.time(setting.lag);
    if setting.own_rule().is_some() {
        return format!(
            "Every {period}, the leader removes followers from the ISR by your rule. replica.lag.time.max.ms is {limit}."
        );
    }

    let caught_up = match setting.isr_profile {
        IsrProfile::MaxMessages => {
            "at every fetch, but is also removed if it lacks too many records"
        }
        IsrProfile::Pre4485 => "only when its fetch finds no new record",
        IsrProfile::Proposed4485 => {
            "when it starts a fetch with all committed records, and all that existed at its previous fetch"
        }
        IsrProfile::Post4485 | IsrProfile::EpochStart | IsrProfile::EqualLeo => {
            "when a fetch reads all records. If there were new ones, the leader learns that only from the next fetch"
        }
    };
    format!(
        "A follower counts as caught up {caught_up}. Every {period}, the leader removes followers that have not caught up for more than {limit}."
    )
}

/// Names the records at these offsets, of which there is at least one.
fn records(offsets: Range<i64>) -> String {
    match (offsets.start, offsets.end - 1) {
        (first, last) if first == last => format!("record {first}"),
        (first, last) => format!("records {first} to {last}"),
    }
}

/// Lists the broker ids of an ISR, as in `[1, 2]`.
fn isr(members: ReplicaSet) -> String {
    format!("[{}]", members.iter().map(|slot| slot + 1).join(", "))
}

/// Returns the name and the log end offset of each broker, the leader first.
fn log_ends(state: &AbsoluteState) -> impl Iterator<Item = (String, i64)> {
    (0u8..).map(broker).zip(
        [state.log_end_offset]
            .into_iter()
            .chain(state.actual_leo.clone()),
    )
}

/// Describes the ISR, the high watermark and the logs, in full sentences.
fn describe_state(setting: &Setting, state: &AbsoluteState) -> String {
    let others = match state.hidden_members {
        0 if setting.has_hidden_followers() && !setting.counts_replicas() => {
            " with any other followers".to_owned()
        }
        0 => String::new(),
        members => format!(" with {}", counted(members, "other follower")),
    };
    format!(
        "The ISR is {}{others}, and the high watermark is {}. The log ends at {}.",
        isr(state.isr),
        state.high_watermark,
        log_ends(state)
            .map(|(broker, end)| format!("{end} on {broker}"))
            .join(", at ")
    )
}

/// Says when the follower at `index` last counted as caught up, as a phrase that follows its name.
fn caught_up(setting: &Setting, state: &AbsoluteState, index: usize) -> String {
    match state.caught_up_age[index] {
        Some(0) => "is caught up".to_owned(),
        Some(ticks) => format!("last counted as caught up {} ago", setting.time(ticks)),
        None => format!(
            "has not been caught up for more than {}",
            setting.time(setting.caught_up_cap() - 1)
        ),
    }
}

/// Describes an action and its effects on the ISR, in lower case and without a final full stop.
pub(super) fn describe_action(
    setting: &Setting,
    action: Action,
    before: &AbsoluteState,
    after: &AbsoluteState,
    decisions: &Decisions,
) -> String {
    let removed = before.isr.without(after.isr);
    let leo = after.log_end_offset;
    let mut text = match action {
        Action::Append(_) | Action::TimedAppend(_) => {
            format!("the leader appends {}", records(before.log_end_offset..leo))
        }
        Action::Fetch(slot) | Action::SlowFetch(slot, _) | Action::Return(slot) => {
            describe_fetch(setting, slot, before, after, decisions)
        }
        Action::LateRead(slot) => format!(
            "the fetch of {} has waited at the leader, and also returns {}",
            broker(slot),
            records(before.actual_leo[usize::from(slot) - 1]..leo)
        ),
        Action::Restart(_) => {
            let lost = after.actual_leo[BROKER_2_INDEX]..before.actual_leo[BROKER_2_INDEX];
            let removal = if removed.is_empty() {
                ""
            } else {
                ". It leaves the ISR"
            };
            format!("broker 2 restarts, and has lost {}{removal}", records(lost))
        }
        Action::Check if !removed.is_empty() => {
            let mut followers = removed
                .iter()
                .map(|slot| describe_removed(setting, slot, before, decisions));
            format!("the leader removes {}", followers.join(", and "))
        }
        Action::Commit(_) => "the other followers let the high watermark rise".to_owned(),
        Action::Check | Action::Tick | Action::Resize(_) => action.label(setting),
    };

    let has_joined = !after.isr.is_subset_of(before.isr);
    match (&decisions.join_reason, has_joined) {
        (Some(reason), true) => text += &format!(". {reason}, so it joins the ISR"),
        (Some(reason), false) => text += &format!(". {reason}, so it may not join the ISR"),
        (None, true) => text += ". It joins the ISR",
        (None, false) => {}
    }
    if matches!(action, Action::Return(_)) {
        text += ". From now on it keeps up";
    }

    for explanation in &decisions.explanations {
        text += &format!(". {explanation}");
    }
    for &slot in &decisions.awaited_outside {
        if removed.contains(slot) {
            text += &format!(". Commits still wait for {}", broker(slot));
            if setting.own_rule().is_some() {
                text += ", because high.watermark.waits is true. \
                         The leader evaluates that again only with an append, a fetch or an ISR change";
            }
        }
    }
    text
}

/// Says which records the follower in `slot` reads, and why it then counts as caught up or not.
fn describe_fetch(
    setting: &Setting,
    slot: u8,
    before: &AbsoluteState,
    after: &AbsoluteState,
    decisions: &Decisions,
) -> String {
    let index = usize::from(slot) - 1;
    let from = before.actual_leo[index];
    let to = after.actual_leo[index];
    let leo = after.log_end_offset;

    let read = if from == leo {
        "and finds no new record".to_owned()
    } else if to == leo {
        format!("{}, and now has all records", records(from..to))
    } else if from == to {
        format!("but gets no record, and still lacks {}", records(to..leo))
    } else {
        format!(
            "{}, and still lacks {}",
            records(from..to),
            records(to..leo)
        )
    };

    let has_fetched = before.known_leo[index] >= 0;
    let status = match (decisions.caught_up, after.caught_up_age[index]) {
        (CaughtUp::No, _) => "does not count as caught up".to_owned(),
        (CaughtUp::Now, _) => "counts as caught up".to_owned(),
        (CaughtUp::AtPreviousFetch, Some(ticks)) if has_fetched => {
            format!("counts as caught up as of {} ago", setting.time(ticks))
        }
        (CaughtUp::AtPreviousFetch, _) => {
            "only counts as caught up as of its previous fetch, which for a new leader is long ago"
                .to_owned()
        }
    };

    let follower = broker(slot);
    match &decisions.caught_up_reason {
        Some(reason) => format!("{follower} fetches {read}. {reason}, so it {status}"),
        None => format!("{follower} fetches {read}. It {status}"),
    }
}

/// Names the removed follower in `slot`, and says how far behind it was.
fn describe_removed(
    setting: &Setting,
    slot: usize,
    before: &AbsoluteState,
    decisions: &Decisions,
) -> String {
    let age = caught_up(setting, before, slot - 1);
    let reason = decisions
        .removals
        .iter()
        .find(|(removed, _)| *removed == slot)
        .and_then(|(_, comparisons)| comparisons.removal(&age));

    // If a clause of the user has removed it, the next sentence gives the values that it read.
    let reason = reason.unwrap_or_else(|| format!("which {age}"));
    format!("{}, {reason}", broker(slot))
}
