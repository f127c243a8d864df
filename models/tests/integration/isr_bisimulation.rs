//! Compares the model with the unbounded protocol on random runs.
//!
//! The protocol chooses real sizes for its appends and reads. The model must have each step, with the same effect. So
//! saturated ages and ranked offsets lose nothing that a rule can observe.

use isrlab_models::isr::{
    Action, Behaviour, Expanded, InitialStates, PropertyGroup, Setting, State, StepEvents,
    compress, expand, for_each_step, initial_states, settings,
};
use isrlab_protocol::{Acks, IsrProfile, NewLeaderReset, ReplicaSet, TimeMs};
use proptest::prelude::*;

use crate::isr_own_rules::values;

/// A run of the protocol itself: real offsets and a clock that only goes on.
struct Unbounded {
    setting: Setting,
    real: Expanded,
    /// Ages, flags and phase, with ages of fetches that do not stop at a cap.
    fetch_ages: [u64; 2],
    rest: State,
}

impl Unbounded {
    fn begin(setting: Setting, start: &State) -> Self {
        let fetch_ages = start
            .followers
            .map(|follower| u64::from(follower.fetch_age));
        Unbounded {
            real: expand(&setting, start),
            setting,
            fetch_ages,
            rest: *start,
        }
    }

    /// Takes an action; says whether the first follower was removed, and whether it joined.
    /// `random` selects the size of a slow read, or of a loss.
    fn take(&mut self, action: Action, random: u16) -> (bool, bool) {
        let settings = self.setting.leader();
        let now = self.real.now;
        match action {
            Action::Append(records) => {
                self.real
                    .leader
                    .append(&settings, self.setting.records(records), Acks::Leader, now)
                    .expect("it leads");
                self.rest.appended = true;
                (false, false)
            }
            Action::Fetch(slot) | Action::SlowFetch(slot, _) | Action::Return(slot) => {
                let index = usize::from(slot) - 1;
                let leo = self.real.leader.log_end_offset();
                let offset = self.real.actual_leo[index];
                let effect = self.real.leader.fetch(&settings, slot.into(), offset, now);
                self.real.actual_leo[index] = match action {
                    Action::SlowFetch(..) => offset + self.setting.records(random) % (leo - offset),
                    _ => leo,
                };
                self.fetch_ages[index] = 0;
                self.rest.followers[index].diligent |= matches!(action, Action::Return(_));
                (false, index == 0 && effect.joined)
            }
            Action::LateRead(slot) => {
                self.real.actual_leo[usize::from(slot) - 1] = self.real.leader.log_end_offset();
                (false, false)
            }
            Action::Restart(_) => {
                let member = self.real.leader.isr().intersection(ReplicaSet::only(1));
                self.real.leader.remove_from_isr(&settings, member, now);
                self.real.actual_leo[0] -= self.setting.records(1 + random % 8);
                (false, false)
            }
            Action::TimedAppend(_) | Action::Commit(_) | Action::Resize(_) => {
                unreachable!("no setting has it")
            }
            Action::Check => {
                self.rest.check_due = false;
                (
                    self.real.leader.check_isr(&settings, now).contains(1),
                    false,
                )
            }
            Action::Tick => {
                self.real.now += TimeMs(self.setting.tick_ms);
                self.rest.phase = (self.rest.phase + 1) % self.setting.period;
                self.rest.check_due = self.rest.phase == 0;
                self.rest.appended = false;
                for age in self
                    .fetch_ages
                    .iter_mut()
                    .take(usize::from(self.setting.followers))
                {
                    *age += 1;
                }
                (false, false)
            }
        }
    }

    fn compact(&mut self) -> State {
        // The previous leader's commits matter as long as the first follower lacks them, or can lose them and rejoin.
        let may_lose = self.setting.restarts && self.real.leader.high_watermark() < self.real.mark;
        if self.real.actual_leo[0] >= self.real.mark && !may_lose {
            self.real.mark = -1;
        }

        let mut rest = self.rest;
        for (follower, age) in rest.followers.iter_mut().zip(self.fetch_ages) {
            follower.fetch_age = age.min(self.setting.fetch_cap(follower.diligent).into()) as u8;
        }
        compress(&self.setting, &self.real, &rest)
    }
}

fn any_setting() -> impl Strategy<Value = Setting> {
    let resets = [
        NewLeaderReset::FetchTimeNow,
        NewLeaderReset::KeepTimes,
        NewLeaderReset::ForgetAll,
        NewLeaderReset::IsrNow,
        NewLeaderReset::IsrNowOthersNever,
    ];
    let numbers = (1u8..=5, 1u8..=6, 1u8..=7, 1u8..=3, 1u8..=6);
    let kinds = (
        proptest::sample::select(IsrProfile::ALL.to_vec()),
        proptest::sample::select(resets.to_vec()),
        proptest::sample::select(Behaviour::ALL.to_vec()),
        proptest::sample::select(InitialStates::ALL.to_vec()),
        1u8..=2,
    );
    (numbers, kinds, any::<bool>()).prop_map(|(numbers, kinds, alike)| {
        let (lag, period, gap, writes, messages_max) = numbers;
        let (isr_profile, reset, behaviour, start, followers) = kinds;
        Setting {
            reset,
            lag,
            period,
            gap,
            writes,
            messages_max,
            behaviour,
            start,
            followers,
            alike,
            ..Setting::of(isr_profile)
        }
    })
}

/// Rules for each kind of abstraction in `analysis.rs`.
const OWN_RULES: [&str; 12] = [
    "leaves = 'lag > 100 && since_caught_up > 10s'",
    "leaves = 'lag >= 3 || lag == 1'\njoins = 'offset >= leo - 2'",
    "joins = 'offset >= hw - 3'\nleaves = 'hw - offset > 2 || previous_leo - hw == 2'\nhigh.watermark.waits = 'lag < 2'",
    "caught.up.now = 'offset - previous_offset >= 40 || offset >= max(hw, previous_leo - 20)'",
    "leaves = 'since_fetch > 15s || offset < 0'\njoins = 'base && since_fetch <= 5s'",
    "joins = 'base && since_isr_change >= 5s'\nleaves = 'base && !(since_isr_change < 15s)'",
    "timer.restarts = '!caught_up'\njoins = 'base && timer >= 7500ms'",
    "leaves = 'since_caught_up > 2 * lag_time_max'\ncheck.period = 'lag_time_max / 4'",
    "leaves = 'base && isr_size > min_isr'\nhigh.watermark.waits = 'in_isr && since_caught_up < 5s'",
    "leaves = 'offset < epoch_start || hw < epoch_start'\njoins = 'previous_leo >= epoch_start'",
    "base = 'pre-4485'\ncaught.up.at.previous.fetch = 'offset >= previous_leo && since_fetch < 10s'",
    "base = 'max-messages'\nleaves = 'base && 2 * min(since_fetch, since_caught_up) > 10s'",
];

fn any_own_setting() -> impl Strategy<Value = Setting> {
    let loads = vec!["", "writes=1", "gap=7", "writes=2"];
    let rule = proptest::sample::select(OWN_RULES.to_vec());
    let choices = (
        rule,
        proptest::sample::select(loads),
        1u8..=2,
        any::<prop::sample::Index>(),
    );
    choices.prop_map(|(rule, load, followers, index)| {
        // Two followers have too many states after an election for an unoptimised test.
        let start = if followers == 2 {
            "start=established"
        } else {
            ""
        };
        let values = values(rule, &format!("{load} followers={followers} {start}"));
        let mut settings = settings(&values).unwrap_or_else(|error| panic!("{rule}: {error}"));
        settings.retain(|setting| setting.focus != PropertyGroup::RecordAge);
        index.get(&settings).clone()
    })
}

/// Takes the same random steps in the model and in the protocol.
fn compare_run(setting: Setting, start: u16, choices: Vec<u16>) -> Result<(), TestCaseError> {
    let starts = initial_states(&setting);
    let mut compact = starts[usize::from(start) % starts.len()];
    let mut unbounded = Unbounded::begin(setting.clone(), &compact);
    for (number, choice) in choices.into_iter().enumerate() {
        let mut steps: Vec<(Action, StepEvents, State)> = Vec::new();
        for_each_step(&setting, &compact, |action, effect, next| {
            steps.push((action, effect, next))
        });
        prop_assert!(!steps.is_empty(), "nothing can happen in {compact:?}");
        // The first follower pauses now and then, so that distances and ages grow.
        if number % 100 >= 60 && !compact.followers[0].diligent {
            steps.retain(|(action, ..)| action.fetcher() != Some(1));
        }
        // It restarts seldom, so that its log stays long.
        if number % 10 != 0 {
            steps.retain(|(action, ..)| !matches!(action, Action::Restart(_)));
        }
        // It recovers only late, so that it has many slow fetches.
        if number < 200 {
            steps.retain(|(action, ..)| !matches!(action, Action::Return(_)));
        }

        let (action, _, chosen) = steps[usize::from(choice) % steps.len()];
        let (removed, joined) = unbounded.take(action, choice / 64);
        // Only properties read these fields.
        unbounded.rest.grace = chosen.grace;
        unbounded.rest.observed = chosen.observed;
        unbounded.rest.stalled_at_election = chosen.stalled_at_election;
        let reached = unbounded.compact();

        let same = steps.iter().find(|&&(other, _, next)| {
            let differs_in_size = matches!(
                (action, other),
                (Action::SlowFetch(..), Action::SlowFetch(..))
                    | (Action::Restart(_), Action::Restart(_))
            );
            (other == action || differs_in_size) && next == reached
        });
        let Some(&(_, effect, next)) = same else {
            return Err(TestCaseError::fail(format!(
                "no {action:?} leads from {compact:?} to {reached:?}"
            )));
        };
        prop_assert_eq!(
            (effect.removed, next.in_isr(0) && !compact.in_isr(0)),
            (removed, joined),
            "{:?} in {:?}",
            action,
            compact
        );
        compact = next;
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_compact_state_goes_where_the_protocol_goes(
        setting in any_setting(),
        start in any::<u16>(),
        choices in proptest::collection::vec(any::<u16>(), 1..400),
    ) {
        compare_run(setting, start, choices)?;
    }

    #[test]
    fn the_compact_state_goes_where_an_own_rule_goes(
        setting in any_own_setting(),
        start in any::<u16>(),
        choices in proptest::collection::vec(any::<u16>(), 200..600),
    ) {
        compare_run(setting, start, choices)?;
    }
}
