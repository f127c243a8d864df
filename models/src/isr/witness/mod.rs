//! A run that reaches the bound of a counter, and its story in Kafka's terms.

mod describe;
mod offsets;
pub(super) mod scenario;
pub(super) mod schedule;

use std::ops::Range;

use isrlab_checker::trace::{Change, Message, Step, Trace, Value, Variable, ViolatedProperty};
use isrlab_sim::protocol::{IsrProfile, ReplicaSet};
use itertools::Itertools;
use strum::VariantNames;

use self::offsets::concrete_run;
use self::schedule::{Schedule, Snapshot};
use super::counter::{Counter, End, Limit};
use super::properties::EARLIER_COMMITS;
use super::setting::{Setting, Start};
use super::state::State;
use super::step::{Action, Effect, step};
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
        !self.rounds.is_empty()
            || self
                .counter
                .limit_in(&self.setting)
                .is_some_and(|limit| self.value > limit)
    }

    /// Returns the timed events of the run. If a tick is longer than 1 ms, they include the ISR check
    /// of the last tick, because a simulation cannot stop before it.
    pub fn schedule(&self) -> Schedule {
        let mut actions = self.actions.clone();
        if self.setting.tick_ms > 1 && self.last_step().1.check_due {
            actions.push(Action::Check);
        }
        Schedule::of(&self.setting, &self.start, &actions)
    }

    fn last_step(&self) -> (Effect, State) {
        let take = |(_, state), &action| step(&self.setting, &state, action);
        self.actions
            .iter()
            .fold((Effect::default(), self.start), take)
    }

    /// Returns the story of the run. A pause is one step, and so are all repetitions of a cycle.
    pub(crate) fn trace(&self) -> Trace {
        let mut story = Story {
            witness: self,
            states: Schedule::of(&self.setting, &self.start, &self.actions).states,
            steps: Vec::new(),
        };
        story.push(story.start(), None, 0);
        match &self.rounds[..] {
            [first, .., last] if !first.clone().all(|index| story.is_idle(index)) => {
                story.narrate(0..first.start);
                let from = story.steps.len();
                story.narrate(first.clone());
                let ticks = story.states[first.end].tick - story.states[first.start].tick;
                let text = format!(
                    "The steps from {from} on repeat every {}, here until {}.",
                    self.setting.time(ticks),
                    self.setting.time(story.states[last.end].tick)
                );
                story.push(text, None, last.end);
                story.narrate(last.end..self.actions.len());
            }
            _ => story.narrate(0..self.actions.len()),
        }
        let brokers = (0..=self.setting.followers).map(broker);
        Trace {
            model: self.setting.to_string(),
            violated: ViolatedProperty {
                name: self.counter.name_in(&self.setting).to_owned(),
                statement: self.counter.statement_in(&self.setting).to_owned(),
            },
            holds: !self.violates(),
            participants: [PRODUCER.to_owned()].into_iter().chain(brokers).collect(),
            conclusion: self.conclusion(&story.states[self.actions.len()]),
            steps: story.steps,
        }
    }

    fn conclusion(&self, end: &Snapshot) -> Vec<String> {
        let setting = &self.setting;
        let mut finding = (self.counter.explain)(&End {
            setting,
            tick: end.tick,
            effect: self.last_step().0,
            value: self.value,
            marked_record: end.mark - 1,
        });
        if let Limit::Own(index) = self.counter.limit {
            let offset = or_unknown(Some(end.known_leo[index]).filter(|&it| it >= 0));
            finding += &format!(
                ". The last fetch offset of {} is {offset}, and it {}",
                broker(index + 1),
                caught_up(setting, end, index)
            );
        }
        // A cycle can split the same records into more and more parts.
        let splits =
            |action: &Action| matches!(action, Action::SlowFetch(_, position) if position.room > 0);
        let forever = match self.rounds.first() {
            None => "",
            Some(round) if self.actions[round.clone()].iter().any(splits) => {
                " With larger appends, this can go on for any length of time."
            }
            Some(_) => " This can go on forever.",
        };

        let mut sentences = vec![format!("At {} {finding}.{forever}", setting.time(end.tick))];
        sentences.extend(
            self.counter
                .shows_commits
                .then(|| describe_state(setting, end)),
        );
        if setting.hidden > 0 {
            sentences.push(
                "This run is not confirmed: real followers may be unable to have these effects."
                    .to_owned(),
            );
        }
        sentences
    }
}

const PRODUCER: &str = "producer";

/// Builds the steps of a [`Trace`].
struct Story<'a> {
    witness: &'a Witness,
    /// See [`Schedule::states`].
    states: Vec<Snapshot>,
    steps: Vec<Step>,
}

impl Story<'_> {
    fn start(&self) -> String {
        let setting = &self.witness.setting;
        let state = &self.states[0];
        let mut text = match setting.start {
            Start::Established if setting.followers == 1 => {
                "Broker 1 is the leader, and its follower, broker 2, is caught up.".to_owned()
            }
            Start::Established => {
                "Broker 1 is the leader, and its followers, brokers 2 and 3, are caught up."
                    .to_owned()
            }
            Start::Election => {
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
        if setting.hidden > 0 {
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

    /// Whether the action at `index` is a tick, a mark, or an ISR check without an effect.
    fn is_idle(&self, index: usize) -> bool {
        let [before, after] =
            [index, index + 1].map(|it| (self.states[it].isr, self.states[it].high_watermark));
        matches!(
            self.witness.actions[index],
            Action::Tick | Action::Mark | Action::Check
        ) && before == after
    }

    /// Adds the steps for the actions at these indices.
    fn narrate(&mut self, indices: Range<usize>) {
        let Witness {
            setting, actions, ..
        } = self.witness;
        let mut index = indices.start;
        while index < indices.end {
            let pause_end = (index..indices.end)
                .find(|&it| !self.is_idle(it))
                .unwrap_or(indices.end);
            let end = pause_end.max(index + 1);
            let (before, after) = (&self.states[index], &self.states[end]);
            let (at, ticks) = (setting.time(before.tick), after.tick - before.tick);
            let is_last = end == actions.len();
            if pause_end == index || is_last && ticks == 0 {
                let mut text = capitalize(&describe_action(setting, actions[index], before, after));
                let committed = before.high_watermark..after.high_watermark;
                let shows_commits = self.witness.counter.shows_commits || setting.hidden > 0;
                if shows_commits && !committed.is_empty() {
                    text += &format!(". The leader commits {}", records(committed));
                }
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

    /// Adds a step that ends in the state with this index.
    fn push(&mut self, text: String, action: Option<Action>, state: usize) {
        let after = &self.states[state];
        let mut state = vec![
            Variable::new(
                "ISR",
                Value::set(after.isr.iter().map(|slot| slot as i64 + 1)),
            ),
            Variable::new("high watermark", after.high_watermark),
        ];
        state.extend(
            log_ends(after).map(|(broker, end)| Variable::new(format!("{broker}: log end"), end)),
        );
        let sender = action.and_then(|action| match action {
            Action::Append(_) => Some(PRODUCER.to_owned()),
            Action::Fetch(slot) | Action::SlowFetch(slot, _) | Action::Return(slot) => {
                Some(broker(slot))
            }
            Action::Check | Action::Commit(_) | Action::Resize(_) => Some(broker(0u8)),
            Action::Tick | Action::Mark => None,
        });
        self.steps.push(Step {
            number: self.steps.len(),
            kind: action.map(|action| Action::VARIANTS[action.kind()].to_owned()),
            message: sender.map(|from| Message {
                from,
                to: broker(0u8),
                text: text.clone(),
            }),
            action: text,
            changed: self
                .steps
                .last()
                .map_or(Vec::new(), |last| Change::between(&last.state, &state)),
            properties: Vec::new(),
            state,
        });
    }
}

/// Says when the leader removes a follower.
fn describe_rule(setting: &Setting) -> String {
    let [period, limit] = [setting.period, setting.lag].map(|ticks| setting.time(ticks));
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

fn isr(members: ReplicaSet) -> String {
    format!("[{}]", members.iter().map(|slot| slot + 1).join(", "))
}

fn log_ends(state: &Snapshot) -> impl Iterator<Item = (String, i64)> {
    (0u8..).map(broker).zip(
        [state.log_end_offset]
            .into_iter()
            .chain(state.actual_leo.clone()),
    )
}

fn describe_state(setting: &Setting, state: &Snapshot) -> String {
    let others = match state.hidden_members {
        0 if setting.hidden > 0 && !setting.counts_replicas() => {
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

fn caught_up(setting: &Setting, state: &Snapshot, index: usize) -> String {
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
    before: &Snapshot,
    after: &Snapshot,
) -> String {
    let removed = before.isr.without(after.isr);
    let leo = after.log_end_offset;
    let mut text = match action {
        Action::Append(_) => format!("the leader appends {}", records(before.log_end_offset..leo)),
        Action::Fetch(slot) | Action::SlowFetch(slot, _) | Action::Return(slot) => {
            let index = usize::from(slot) - 1;
            let [from, to] = [before, after].map(|it| it.actual_leo[index]);
            let read = match (from == leo, to == leo) {
                (true, _) => "and finds no new record".to_owned(),
                (_, true) => format!("{}, and now has all records", records(from..to)),
                _ if from == to => {
                    format!("but gets no record, and still lacks {}", records(to..leo))
                }
                _ => format!(
                    "{}, and still lacks {}",
                    records(from..to),
                    records(to..leo)
                ),
            };
            let status = match after.caught_up_age[index] {
                Some(0) => "counts as caught up".to_owned(),
                age @ Some(ticks) if age != before.caught_up_age[index] => {
                    format!("counts as caught up as of {} ago", setting.time(ticks))
                }
                _ => "does not count as caught up".to_owned(),
            };
            format!("{} fetches {read}. It {status}", broker(slot))
        }
        Action::Check if !removed.is_empty() => {
            let reason = |slot: usize| {
                let lag = match before.known_leo[slot - 1] {
                    offset @ 0.. if setting.abstraction().far() > 1 => {
                        format!(
                            " and whose last fetch offset is now {} below the log end",
                            leo - offset
                        )
                    }
                    _ => String::new(),
                };
                format!(
                    "{}, which {}{lag}",
                    broker(slot),
                    caught_up(setting, before, slot - 1)
                )
            };
            format!(
                "the leader removes {}",
                removed.iter().map(reason).join(", and ")
            )
        }
        Action::Commit(_) => "the other followers let the high watermark rise".to_owned(),
        Action::Check | Action::Tick | Action::Mark | Action::Resize(_) => action.label(setting),
    };
    if matches!(action, Action::Return(_)) {
        text += ". From now on it keeps up";
    }
    if !after.isr.is_subset_of(before.isr) {
        text += ". It joins the ISR";
    }
    text
}
