//! What must agree between a recording and the simulation of it, and how closely.

use super::recording::{BrokerStep, By, IsrStep, PartitionStory, Recording, Story, errors};
use std::collections::BTreeSet;

/// Fencing follows the last heartbeat by exactly the session timeout; the recorded controller was up to half a
/// second late, because the machine was busy.
const FENCED_MS: i64 = 1_000;
/// A broker that shuts down asks every 2 s whether it may stop. It may as soon as the others have sent heartbeats with
/// the new metadata, and the recording does not tell when they send them.
const STOPPED_MS: i64 = 3_000;
/// A restarted broker asks to be unfenced with its heartbeats, and is so when it has read the metadata log. On the
/// recorded machine that took between 0.1 and 6 s.
const UNFENCED_MS: i64 = 6_500;
/// When the leaders check their ISRs is taken from the recording.
const CHECKED_MS: i64 = 500;
/// Acknowledgements of the recorded cluster took up to 1.3 s without any fault, and its producer asked for a new leader
/// at most once a second.
const GAP_MS: i64 = 2_500;
/// After an election from an empty ISR, recorded followers needed up to 1.9 s to join, and producers were refused
/// meanwhile. Simulated ones join after a few round trips, before a producer tries again.
const GAP_AFTER_EMPTY_ISR_MS: i64 = 3_000;

/// Near a limit for timestamps, the time that a record needs to the broker decides whether it is accepted.
const ACCEPTED_PERCENT: i64 = 2;

const WAKING_MS: i64 = 1_000;
const NOT_LEADER: &str = "NOT_LEADER_OR_FOLLOWER";

/// Everything in which the simulation differs from the recording by more than its tolerance.
pub fn differences(recording: &Recording, simulated: &Story) -> Vec<String> {
    let observed = &without_wakings(recording, &recording.story);
    let simulated = &without_wakings(recording, simulated);
    let mut found = Vec::new();
    compare_brokers(observed, simulated, &mut found);
    for (number, (observed, simulated)) in observed.partitions.iter().zip(&simulated.partitions).enumerate() {
        compare_partition(number, observed, simulated, &mut found);
    }
    compare_errors(recording, observed, simulated, &mut found);
    compare_share_lags(observed, simulated, &mut found);
    compare_timestamps(observed, simulated, &mut found);
    let checked = |story: &Story| (story.lost, story.duplicated);
    if checked(observed) != checked(simulated) {
        found.push(format!(
            "records lost and read twice: recorded {:?}, simulated {:?}",
            checked(observed),
            checked(simulated)
        ));
    }
    found
}

/// A leader that wakes from a long pause may remove its followers until their next fetch. It does if it appends a record
/// before its overdue check, and which of the two comes first is chance.
fn without_wakings(recording: &Recording, story: &Story) -> Story {
    let mut story = story.clone();
    for waking in recording.actions.iter().filter(|action| action.action == "resume") {
        let is_of_waking = |step: &IsrStep| {
            waking.broker.map(By::Leader) == Some(step.by)
                && (0..WAKING_MS).contains(&(step.at_ms - waking.at_ms))
        };
        story.partitions.iter_mut().for_each(|partition| partition.isr.retain(|step| !is_of_waking(step)));
    }
    story
}

fn compare_brokers(observed: &Story, simulated: &Story, found: &mut Vec<String>) {
    let steps = |story: &Story| -> Vec<(i64, i32, BrokerStep)> {
        // How often a registration is refused depends on the retries' timing; that it is refused does not.
        let mut steps = story.brokers.clone();
        // In which order a controller takes messages of the same millisecond is chance.
        steps.sort_by_key(|&(at_ms, broker, step)| (at_ms, step, broker));
        steps.dedup_by_key(|step| (step.1, step.2));
        steps
    };
    let (observed, simulated) = (steps(observed), steps(simulated));
    let order = |steps: &[(i64, i32, BrokerStep)]| -> Vec<(i32, BrokerStep)> {
        steps.iter().map(|step| (step.1, step.2)).collect()
    };
    if order(&observed) != order(&simulated) {
        found.push(format!("brokers: recorded {observed:?}, simulated {simulated:?}"));
        return;
    }
    let mut stopping = BTreeSet::new();
    for ((recorded_ms, broker, step), (simulated_ms, ..)) in observed.iter().zip(&simulated) {
        let tolerance = match step {
            BrokerStep::Fenced if stopping.remove(broker) => STOPPED_MS,
            BrokerStep::Fenced => FENCED_MS,
            _ => UNFENCED_MS,
        };
        if *step == BrokerStep::ShuttingDown {
            stopping.insert(*broker);
        }
        if (recorded_ms - simulated_ms).abs() > tolerance {
            found.push(format!(
                "broker {broker} {step:?}: recorded at {recorded_ms} ms, simulated at {simulated_ms} ms"
            ));
        }
    }
}

fn compare_partition(
    number: usize,
    observed: &PartitionStory,
    simulated: &PartitionStory,
    found: &mut Vec<String>,
) {
    let leaders = |story: &PartitionStory| -> Vec<(Option<i32>, i32)> {
        story.leaders.iter().map(|step| (step.leader, step.epoch)).collect()
    };
    if leaders(observed) != leaders(simulated) {
        found.push(format!(
            "partition {number}: leaders and epochs recorded {:?}, simulated {:?}",
            leaders(observed),
            leaders(simulated)
        ));
    }
    if isr_changes(&observed.isr) != isr_changes(&simulated.isr) {
        found.push(format!(
            "partition {number}: ISR recorded {:?}, simulated {:?}",
            isr_changes(&observed.isr),
            isr_changes(&simulated.isr)
        ));
    }
    for (recorded, simulated) in removals_by_leader(&observed.isr).zip(removals_by_leader(&simulated.isr)) {
        if (recorded - simulated).abs() > CHECKED_MS {
            found.push(format!(
                "partition {number}: the leader removed a replica at {recorded} ms, simulated at {simulated} ms"
            ));
        }
    }
    let was_empty = observed.isr.iter().any(|step| step.isr.is_empty());
    let most = if was_empty { GAP_AFTER_EMPTY_ISR_MS } else { GAP_MS };
    for (what, observed, simulated) in [
        ("an acknowledgement", observed.longest_gap_ms, simulated.longest_gap_ms),
        ("a record for the consumer", observed.longest_gap_read_ms, simulated.longest_gap_read_ms),
    ] {
        if (observed - simulated).abs() > most {
            found.push(format!(
                "partition {number}: longest time without {what} recorded {observed} ms, simulated {simulated} ms"
            ));
        }
    }
}

fn compare_errors(recording: &Recording, observed: &Story, simulated: &Story, found: &mut Vec<String>) {
    // After the first error the producer asks for all leaders. Which other partitions see one after a controlled
    // shutdown, and whether a second batch was under way, is a matter of milliseconds.
    const SECOND_BATCH: &str = "OUT_OF_ORDER_SEQUENCE_NUMBER";
    if observed.brokers.iter().any(|step| step.2 == BrokerStep::ShuttingDown) {
        let of_all = |story| -> Vec<String> {
            let errors = errors(story).into_keys().filter(|error| *error != SECOND_BATCH);
            errors.map(str::to_owned).collect()
        };
        let (observed, simulated) = (of_all(observed), of_all(simulated));
        if observed != simulated {
            found.push(format!("errors recorded {observed:?}, simulated {simulated:?}"));
        }
        return;
    }
    let was_killed = recording.actions.iter().any(|action| action.action == "kill");
    for (number, (observed, simulated)) in observed.partitions.iter().zip(&simulated.partitions).enumerate() {
        // When a partition has a leader again, the producer may try before or after the others have joined the ISR.
        let had_no_leader = observed.leaders.iter().any(|step| step.leader.is_none());
        // A real broker may be asked before it knows that it is the new leader.
        let is_late = |error: &str| was_killed && error == NOT_LEADER && !simulated.errors.contains(error);
        let is_compared = |error: &&String| match error.as_str() {
            "NOT_ENOUGH_REPLICAS" => !had_no_leader,
            SECOND_BATCH => false,
            // The producer does not retry this one; `compare_timestamps` covers it.
            "INVALID_TIMESTAMP" => false,
            error => !is_late(error),
        };
        if !observed.errors.iter().filter(is_compared).eq(simulated.errors.iter().filter(is_compared)) {
            found.push(format!(
                "partition {number}: errors recorded {:?}, simulated {:?}",
                observed.errors, simulated.errors
            ));
        }
    }
}

/// While records arrive, a lag depends on the millisecond at which it is read. From the highest one on, both must
/// report the same values in the same order.
fn compare_share_lags(observed: &Story, simulated: &Story, found: &mut Vec<String>) {
    let (observed, simulated) = (falling_lags(observed), falling_lags(simulated));
    if observed != simulated {
        found.push(format!("lags of the share group: recorded {observed:?}, simulated {simulated:?}"));
    }
}

/// The different lags that were reported, from the highest one on.
pub fn falling_lags(story: &Story) -> Vec<i64> {
    let lags = story.share_lags.iter().map(|(_, lag)| *lag);
    let highest = lags.clone().max();
    let mut lags: Vec<i64> = lags.skip_while(|lag| Some(*lag) != highest).collect();
    lags.dedup();
    lags
}

fn compare_timestamps(observed: &Story, simulated: &Story, found: &mut Vec<String>) {
    let [observed, simulated] = [observed, simulated].map(|story| story.timestamps.unwrap_or_default());
    let is_close =
        (observed.accepted - simulated.accepted).abs() * 100 <= simulated.accepted * ACCEPTED_PERCENT;
    if !is_close || observed.nearest_refused_ms != simulated.nearest_refused_ms {
        found.push(format!("timestamps: recorded {observed:?}, simulated {simulated:?}"));
    }
}

fn removals_by_leader(steps: &[IsrStep]) -> impl Iterator<Item = i64> {
    let before = steps.iter().map(|step| step.isr.len());
    let steps = steps.iter().zip([usize::MAX].into_iter().chain(before));
    let removals = steps.filter(|(step, before)| step.by != By::Controller && step.isr.len() < *before);
    removals.map(|(step, _)| step.at_ms)
}

/// The ISR after each change and who made it. Members that a leader adds one after the other count as one change:
/// which of them fetches first is a matter of milliseconds.
pub fn isr_changes(steps: &[IsrStep]) -> Vec<(BTreeSet<i32>, By)> {
    let mut changes: Vec<(BTreeSet<i32>, By)> = Vec::new();
    let mut grew = false;
    for step in steps {
        let grows = changes.last().is_some_and(|(isr, _)| step.isr.is_superset(isr));
        match changes.last_mut() {
            Some((isr, by)) if grew && grows && *by == step.by && *by != By::Controller => {
                *isr = step.isr.clone();
            }
            _ => changes.push((step.isr.clone(), step.by)),
        }
        grew = grows;
    }
    changes
}
