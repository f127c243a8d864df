//! Converts a *witness*, a run that the model has found, into a scenario that the simulator can replay.
//!
//! The scenario scripts each append and each fetch. Its expectations are the model's state after each step, so a replay
//! shows whether the simulator agrees. The replica in *slot* n becomes broker n + 1, and broker 1 is the leader.
//!
//! Microseconds order the events within the first millisecond of a tick. A record has one byte.
//! Scripted fetches and appends take no time. Fetches return immediately, unless one of them must read a later append.
//! Then every fetch waits for the rest of that millisecond, and the script limits how many records it reads.

use isrlab_checker::trace::Trace;
use isrlab_protocol::{Acks, LeaderSettings, Offset, Profile, ReplicaSet, UNKNOWN_OFFSET};
use isrlab_scenarios::file::{
    ArrivalKind, Arrivals, Broker, Bytes, Duration, Expect, ExpectedEvents, Fault, FaultKind, Link,
    PartitionChange, Producer, ScenarioFile, Settings, TimerPhases, Topic, TopicStart,
};
use isrlab_scenarios::{COUNTEREXAMPLE_MARK, Scenario};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::Itertools;

use super::schedule::{
    AbsoluteState, CHECK_AT_MICROS, EVENT_SPACING_MICROS, TimedEvent, WitnessSchedule,
};
use super::{Witness, describe_action};
use crate::isr::properties::EARLIER_COMMITS;
use crate::isr::setting::{InitialStates, Setting};
use crate::isr::state::{BROKER_2_SLOT, UNKNOWN};
use crate::isr::step::Action;
use crate::replay::{ReplayError, timed_step};

/// The shortest tick in which a fetch can wait for 1 ms, and return before the sample in the middle of the tick.
const WAITING_TICK_MS_MIN: i64 = 4;

/// Returns the scenario of a witness, as TOML.
///
/// # Errors
/// If the run has hidden followers, a frozen high watermark, a restart or a late removal, or no profile of the simulator
/// has both the ISR profile and the reset of the setting.
pub fn scenario(witness: &Witness) -> Result<String, ReplayError> {
    let setting = &witness.setting;
    if setting.has_hidden_followers() {
        return Err(ReplayError::Unsupported(
            "this run has hidden followers, which have no fetches to replay; write a scenario with a cluster of that size",
        ));
    }
    if setting.freezes {
        return Err(ReplayError::Unsupported(
            "this run needs Kafka 3.7 or later, whose ISR changes wait for the controller; write a scenario for --profile kafka-4.4",
        ));
    }
    let is_restart = |action: &Action| matches!(action, Action::Restart(_));
    if witness.actions.iter().any(is_restart) {
        return Err(ReplayError::Unsupported(
            "this run has a restart, which needs a controller; write a scenario in which the follower crashes",
        ));
    }
    if witness.late_removal().is_some() {
        return Err(ReplayError::Unsupported(
            "this run has a late removal, which needs a controller; write a scenario in which a follower stops during a long controller-failover",
        ));
    }

    let schedule = witness.schedule();
    if schedule.has_late_read() && setting.tick_ms < WAITING_TICK_MS_MIN {
        return Err(ReplayError::Unsupported(
            "a fetch of this run waits at the leader, which needs ticks of at least 4 ms; raise replica.lag.time.max.ms",
        ));
    }
    let profile =
        profile_of(setting).ok_or_else(|| ReplayError::NoProfile(format!("[{setting}]")))?;
    let timing = Timing::of(witness, &schedule);
    let mut file = scenario_file(witness, &schedule, &profile, timing);

    if witness.counter == EARLIER_COMMITS {
        add_loss(&mut file, &schedule, timing);
    }
    add_definitions(&mut file, witness, &profile);
    // Another profile may avoid the counterexample, and that is no failure.
    for table in &mut file.expectations {
        table.under.clone_from(&file.compare);
    }

    let mut document = file
        .to_document()
        .map_err(|error| ReplayError::Simulation(error.into()))?;
    let waiting = if schedule.has_late_read() {
        "Each fetch waits until the other events of its tick have happened."
    } else {
        "Each fetch returns immediately."
    };
    document.comment("settings/replica.fetch.wait.max.ms", waiting);
    document.comment(
        "link/follower",
        "The fetches above arrive at their times. Only other requests have this latency.",
    );
    Ok(document.to_string())
}

/// When a scenario samples its state, and when it ends. Both times are in microseconds.
#[derive(Clone, Copy)]
struct Timing {
    sample_every: u64,
    end: u64,
}

impl Timing {
    /// Samples after each event if a tick is 1 ms, and otherwise twice in a tick.
    fn of(witness: &Witness, schedule: &WitnessSchedule) -> Timing {
        let setting = &witness.setting;
        if setting.tick_ms == 1 {
            let last_event = schedule.events.last().map_or(0, |timed| timed.micros);
            return Timing {
                sample_every: EVENT_SPACING_MICROS,
                end: last_event + EVENT_SPACING_MICROS,
            };
        }

        let half_tick = ticks_to_micros(setting, 1u8) / 2;
        let last_tick = schedule.states[witness.actions.len()].tick;
        Timing {
            sample_every: half_tick,
            end: ticks_to_micros(setting, last_tick) + half_tick,
        }
    }

    /// Returns the time of the first sample after an event.
    fn sample_after(self, timed: &TimedEvent) -> u64 {
        (timed.micros + 1).next_multiple_of(self.sample_every)
    }
}

/// Returns the scenario that takes the steps of a witness under a built-in profile.
fn scenario_file(
    witness: &Witness,
    schedule: &WitnessSchedule,
    profile: &Profile,
    timing: Timing,
) -> ScenarioFile {
    let setting = &witness.setting;
    let trace = witness.trace();
    let name = &trace.violated.name;
    let (title, outcome) = if witness.violates() {
        ("A run that violates", "is violated")
    } else {
        ("The worst case of", "reaches its bound")
    };

    let numbers = witness.step_numbers().collect_vec();
    let mut states = expect_states(schedule, &numbers, timing);
    if let Some(last) = states.last_mut() {
        last.that += &format!("; {COUNTEREXAMPLE_MARK}{name} {outcome}");
    }
    let isr_changes =
        (1..=usize::from(setting.followers)).filter_map(|slot| expect_isr_changes(schedule, slot));

    ScenarioFile {
        title: format!("{title} {name}"),
        about: Some(describe_run(&trace, schedule, &numbers, timing)),
        duration: micros(timing.end),
        seed: Some(Scenario::DEFAULT_SEED),
        // The followers stop fetching after the last step.
        open_ended: Some(true),
        timer_phases: Some(TimerPhases::Fixed),
        sample_every: Some(micros(timing.sample_every)),
        compare: vec![profile.name().into()],
        settings: Some(broker_settings(schedule)),
        brokers: brokers(schedule),
        topics: vec![topic(schedule)],
        producers: producer(schedule).into_iter().collect(),
        links: links().into(),
        expectations: isr_changes.chain(states).collect(),
        ..ScenarioFile::default()
    }
}

/// Returns the scenario's `about` text: the property, the result and each event.
/// `numbers` has the step of the `trace` that tells each event.
fn describe_run(
    trace: &Trace,
    schedule: &WitnessSchedule,
    numbers: &[Option<usize>],
    timing: Timing,
) -> String {
    let setting = &schedule.setting;
    let statement = &trace.violated.statement;
    let steps = numbers.iter().zip(&schedule.events).map(|(&step, timed)| {
        let at = SimDuration::from_micros(timed.micros);
        timed_step(at, step, &describe(setting, timed))
    });
    format!(
        "Property: {statement}.\nResult: {}\n\nThe model is isr: {setting}.\n\n{}At {}, the run is complete.\n",
        trace.conclusion.join(" "),
        steps.into_iter().collect::<String>(),
        SimDuration::from_micros(timing.end)
    )
}

/// Returns the model's limits under Kafka's names, and the settings that decide how long each fetch waits.
fn broker_settings(schedule: &WitnessSchedule) -> Settings {
    let setting = &schedule.setting;
    let limits = setting.leader().lag;
    let lag_time = <Duration>::from_millis(limits.time_max.as_millis().unsigned_abs());
    let check_period = <Duration>::from_millis(ticks_to_micros(setting, setting.period) / 1_000);
    // The model ignores `min_isr` for a built-in rule alone.
    let min_isr = setting.custom.is_some().then_some(setting.min_isr);
    let (wait, min_bytes) = if schedule.has_late_read() {
        ("1ms", i32::MAX)
    } else {
        ("0s", 0)
    };

    Settings::default()
        .with("replica.lag.time.max.ms", lag_time)
        .with("replica.lag.max.messages", limits.messages_max)
        .with("min.insync.replicas", min_isr)
        .with("isr.check.period", check_period)
        .with("replica.fetch.wait.max.ms", wait)
        .with("replica.fetch.min.bytes", min_bytes)
}

/// The latency of a follower's requests that are not scripted, in microseconds.
///
/// After an election, the previous leader fetches without a script until the run has settled. Each fetch returns
/// immediately, so only this latency limits their number. It allows 20 requests in [`ELECTION_MICROS`].
const UNSCRIPTED_REQUEST_MICROS: u64 = 50_000;

/// Returns the links of the producer and of the followers, with their names.
fn links() -> [(String, Link); 2] {
    let producer = Link {
        latency: Some(micros(0)),
        ..Link::default()
    };
    let follower = Link {
        request_latency: Some(micros(UNSCRIPTED_REQUEST_MICROS)),
        response_latency: Some(micros(0)),
        ..Link::default()
    };
    [
        ("producer".to_owned(), producer),
        ("follower".to_owned(), follower),
    ]
}

/// The time that broker 2 gets to become the leader, and the others to truncate their logs, in microseconds.
const ELECTION_MICROS: u64 = 1_000_000;

/// Continues a run with the election of broker 2, which lacks a record that the previous leader committed.
fn add_loss(file: &mut ScenarioFile, schedule: &WitnessSchedule, timing: Timing) {
    let Timing { sample_every, end } = timing;
    let last = schedule.states.last().expect("a schedule has a start");
    let about = file.about.get_or_insert_default();
    if !last.isr.contains(BROKER_2_SLOT) {
        *about += "\nThe leader removes broker 2 within the same millisecond, so no election can show the loss.\n";
        return;
    }

    file.title += ", and loses a committed record";
    file.faults.push(Fault {
        name: "election".into(),
        kind: FaultKind::Election,
        leader: Some(broker_id(BROKER_2_SLOT)),
        at: micros(end + 1),
        ..Fault::default()
    });

    // An expectation about ISR changes is not tested before the first ISR check. The states show the join too.
    file.expectations.retain(|expect| expect.events.is_empty());

    let truncated_at = (end + ELECTION_MICROS).next_multiple_of(sample_every);
    // The mark is the offset after the previous leader's last committed record.
    let record = last.mark - 1;
    let loss = format!("broker 2 is elected, and every broker loses the committed record {record}");
    if let Some(marked) = file.expectations.last_mut() {
        marked.that += &format!(". Then {loss}");
    }
    *about += &format!(
        "\nThen {loss}. It was written before this run, so records_lost does not count it.\n"
    );

    let mut lacking =
        (0..=last.actual_leo.len()).map(|slot| format!("leo({}) <= {record}", broker_id(slot)));
    file.expectations.push(Expect {
        that: loss,
        at: Some(micros(truncated_at)),
        holds: Some(lacking.join(" && ")),
        ..Expect::default()
    });
    file.duration = micros(truncated_at);
}

/// Adds the user's rule, and the invariant that the run violates. An invariant about `faults` is left
/// out, because the scenario scripts its fetches without faults.
fn add_definitions(file: &mut ScenarioFile, witness: &Witness, profile: &Profile) {
    let Some(custom) = &witness.setting.custom else {
        return;
    };

    let violated = witness.counter.invariant(&witness.setting).filter(|own| {
        witness.violates() && !own.reads(|quantity| quantity == StateQuantity::Faults)
    });
    let is_violated = |name: &str| violated.is_some_and(|own| own.invariant.name == name);
    file.invariants.clone_from(&custom.invariant_tables);
    file.invariants.retain(|table| is_violated(&table.name));

    if let Some((table, own)) = &custom.rule {
        let mut table = table.clone();
        table.invariants.retain(|table| is_violated(&table.name));
        file.rules = vec![table];
        let is_alone = profile.name() == own.own_base().name();
        let profile = if is_alone {
            own.alone()
        } else {
            own.on(profile)
        };
        file.compare = vec![profile.name().into()];
    }
}

/// Returns a profile with the built-in rules of a setting. It tries [`Profile::of_isr`] first, and
/// then each Kafka version.
pub fn profile_of(setting: &Setting) -> Option<Profile> {
    // Only the rules must match. The scenario itself sets the user's rule and the limits on the lag.
    let built_in = Setting {
        custom: None,
        ..*setting
    };
    let wanted = built_in.leader();
    let rule_profile = Profile::of_isr(setting.isr_profile);
    std::iter::once(rule_profile)
        .chain(Profile::VERSIONS)
        .find(|profile| {
            LeaderSettings {
                lag: wanted.lag,
                ..LeaderSettings::built_in(profile)
            } == wanted
        })
}

/// Converts microseconds into one of the time types of a scenario file.
fn micros<T: From<SimDuration>>(value: u64) -> T {
    SimDuration::from_micros(value).into()
}

fn ticks_to_micros(setting: &Setting, count: impl Into<u64>) -> u64 {
    1_000 * setting.tick_ms.unsigned_abs() * count.into()
}

fn records_between(from: Offset, to: Offset) -> u32 {
    u32::try_from(to - from).unwrap_or(u32::MAX)
}

fn broker_id(slot: usize) -> i32 {
    slot as i32 + 1
}

fn broker_ids(slots: ReplicaSet) -> Vec<i32> {
    slots.iter().map(broker_id).collect()
}

/// Returns the leader with the time of its first ISR check, and then the followers with their scripted fetches.
fn brokers(schedule: &WitnessSchedule) -> Vec<Broker> {
    let setting = &schedule.setting;
    let ticks_until_check = (setting.period - schedule.start.phase) % setting.period;
    let first_check = ticks_to_micros(setting, ticks_until_check) + CHECK_AT_MICROS;
    let leader = Broker {
        id: 1,
        isr_check_first: Some(micros(first_check)),
        ..Broker::default()
    };

    let followers = (1..=schedule.setting.followers).map(|slot| {
        let fetches = fetches(schedule, slot);
        let is_slow = schedule
            .events
            .iter()
            .any(|timed| matches!(timed.action, Action::SlowFetch(slow, _) if slow == slot));
        let needs_limits = is_slow || schedule.has_late_read();
        Broker {
            id: broker_id(slot.into()),
            fetches: Some(fetches.iter().map(|fetch| micros(fetch.micros)).collect()),
            fetch_records: needs_limits
                .then(|| fetches.iter().map(|fetch| fetch.records).collect()),
            ..Broker::default()
        }
    });

    [leader].into_iter().chain(followers).collect()
}

/// A fetch of the script.
struct ScriptedFetch {
    /// The time at which it arrives.
    micros: u64,
    /// The number of records that it reads, with those of a late read.
    records: u32,
}

/// Returns the fetches of the follower in `slot`.
fn fetches(schedule: &WitnessSchedule, slot: u8) -> Vec<ScriptedFetch> {
    let index = usize::from(slot) - 1;
    let mut fetches: Vec<ScriptedFetch> = Vec::new();
    for timed in &schedule.events {
        let records = records_between(
            timed.before.actual_leo[index],
            timed.after.actual_leo[index],
        );
        if timed.action.fetcher() == Some(slot) {
            let micros = timed.micros;
            fetches.push(ScriptedFetch { micros, records });
        } else if timed.action == Action::LateRead(slot) {
            match fetches.last_mut() {
                Some(waiting) => waiting.records += records,
                // An established follower has fetched at the start of the run.
                None => fetches.push(ScriptedFetch { micros: 0, records }),
            }
        }
    }
    fetches
}

/// Returns a topic with one partition, in the initial state of the run.
fn topic(schedule: &WitnessSchedule) -> Topic {
    let followers = &schedule.start.followers[..schedule.setting.followers.into()];
    let replicas = vec![broker_ids(ReplicaSet::first(followers.len() + 1))];
    let topic = Topic {
        name: "records".into(),
        replicas,
        ..Topic::default()
    };
    if schedule.setting.start == InitialStates::Established {
        return topic;
    }

    // A new leader starts with the offsets and times from before its election.
    let AbsoluteState {
        log_end_offset,
        isr,
        ref actual_leo,
        ..
    } = schedule.states[0];
    let ages = followers
        .iter()
        .map(|follower| micros(ticks_to_micros(&schedule.setting, follower.caught_up_age)));
    let fetched_at = followers.iter().map(|follower| {
        if follower.leader_leo_at_fetch == UNKNOWN {
            UNKNOWN_OFFSET
        } else {
            log_end_offset
        }
    });

    Topic {
        start: Some(TopicStart::Elected),
        earlier_isr: Some(broker_ids(isr)),
        earlier_log_ends: Some([&[log_end_offset], &actual_leo[..]].concat()),
        earlier_high_watermark: Some(schedule.earlier_high_watermark),
        earlier_caught_up_before: Some(ages.collect()),
        earlier_fetched_at_log_ends: Some(fetched_at.collect()),
        ..topic
    }
}

/// Returns a producer that makes the appends of the run; `None` if there are none.
fn producer(schedule: &WitnessSchedule) -> Option<Producer> {
    let appends = schedule
        .events
        .iter()
        .filter_map(|timed| match timed.action {
            Action::Append(_) | Action::TimedAppend(_) => Some((
                micros::<Duration>(timed.micros),
                records_between(timed.before.log_end_offset, timed.after.log_end_offset),
            )),
            _ => None,
        });

    let (times, records): (Vec<_>, Vec<_>) = appends.unzip();
    if times.is_empty() {
        return None;
    }

    Some(Producer {
        name: "producer".into(),
        settings: Settings::default().with("acks", Acks::Leader),
        record_bytes: Some(Bytes(1)),
        arrivals: Some(Arrivals {
            kind: Some(ArrivalKind::Recorded),
            times: Some(times),
            records: Some(records),
            ..Arrivals::default()
        }),
        ..Producer::default()
    })
}

/// Expects the times at which a follower leaves and joins the ISR. Returns `None` if it does neither.
fn expect_isr_changes(schedule: &WitnessSchedule, slot: usize) -> Option<Expect> {
    let has_left = |timed: &&TimedEvent| timed.before.isr.without(timed.after.isr).contains(slot);
    let has_joined = |timed: &&TimedEvent| timed.after.isr.without(timed.before.isr).contains(slot);
    let removals = schedule.events.iter().filter(has_left).collect_vec();
    let joins = schedule.events.iter().filter(has_joined).collect_vec();

    let mut events = Vec::new();
    for (change, steps) in [
        (PartitionChange::IsrShrink, removals),
        (PartitionChange::IsrExpand, joins),
    ] {
        if !steps.is_empty() {
            events.push(ExpectedEvents {
                change,
                broker: Some(broker_id(slot)),
                at: Some(steps.iter().map(|timed| micros(timed.micros)).collect()),
                leaders: None,
            });
        }
    }
    if events.is_empty() {
        return None;
    }

    Some(Expect {
        that: format!(
            "broker {} leaves and joins the ISR as in the model",
            broker_id(slot)
        ),
        events,
        ..Expect::default()
    })
}

/// Expects the model's state at the first sample after each event. A sample sees only the last event before it.
fn expect_states(
    schedule: &WitnessSchedule,
    numbers: &[Option<usize>],
    timing: Timing,
) -> Vec<Expect> {
    let mut expectations = Vec::new();
    for (index, timed) in schedule.events.iter().enumerate() {
        let sampled_at = timing.sample_after(timed);
        let next = schedule.events.get(index + 1);
        if next.is_none_or(|next| timing.sample_after(next) > sampled_at) {
            expectations.push(expect_state(
                &schedule.setting,
                numbers[index],
                timed,
                sampled_at,
            ));
        }
    }
    expectations
}

/// Expects the state after an event, at `when` in microseconds.
fn expect_state(setting: &Setting, step: Option<usize>, timed: &TimedEvent, when: u64) -> Expect {
    let after = &timed.after;
    let mut holds = format!("hw == {}", after.high_watermark);

    // Each replica has an actual log end offset, and one that the leader knows. For the leader, they are the same.
    let leader = (&after.log_end_offset, &after.log_end_offset);
    let followers = after.actual_leo.iter().zip(&after.known_leo);
    for (slot, (actual, known)) in [leader].into_iter().chain(followers).enumerate() {
        let id = broker_id(slot);
        let not = if after.isr.contains(slot) { "" } else { "!" };
        let offset = match known {
            ..0 => format!("!has_offset({id})"),
            _ => format!("offset({id}) == {known}"),
        };
        holds += &format!("\n&& {not}in_isr({id}) && leo({id}) == {actual} && {offset}");
    }

    let label = match step {
        Some(number) => format!("step {number}"),
        None => format!("at {}", SimDuration::from_micros(timed.micros)),
    };
    Expect {
        that: format!("{label}: {}", describe(setting, timed)),
        at: Some(micros(when)),
        holds: Some(holds),
        ..Expect::default()
    }
}

fn describe(setting: &Setting, timed: &TimedEvent) -> String {
    describe_action(
        setting,
        timed.action,
        &timed.before,
        &timed.after,
        &timed.decisions,
    )
}
