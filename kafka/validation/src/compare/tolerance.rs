//! The rules and tolerances by which a recorded run and its simulation must agree.
//!
//! "Observed" and "recorded" both mean the run on real Kafka. A gap is the time between two
//! acknowledgements, or between two reads of the consumer.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::timeline::{
    BrokerEvent, BrokerEventKind, ChangedBy, IsrEvent, PartitionTimeline, Timeline,
};
use crate::recording::{Action, MirrorStats, RecordedAction};

/// Fencing follows the last heartbeat by exactly the session timeout. The recorded controller was up to 0.5 s late,
/// because the machine was busy.
const FENCING_TOLERANCE_MS: i64 = 1_000;
/// A broker in controlled shutdown asks every 2 s whether it may stop. That depends on the heartbeats of the other
/// brokers, whose times are not recorded.
const SHUTDOWN_TOLERANCE_MS: i64 = 3_000;
/// A restarted broker is unfenced once it has read the metadata log. That took 0.1 to 6 s on the recorded machine.
const UNFENCING_TOLERANCE_MS: i64 = 6_500;
/// Small, because the times of the ISR checks are taken from the recording.
const ISR_CHECK_TOLERANCE_MS: i64 = 500;
/// Recorded acknowledgements took up to 1.3 s without a fault, and the producer requested metadata at most once a second.
const GAP_TOLERANCE_MS: i64 = 2_500;
/// After an election from an empty ISR, recorded followers needed up to 1.9 s to join, and writes were rejected until
/// then. Simulated followers join after a few round trips, before the producer retries.
const EMPTY_ISR_GAP_TOLERANCE_MS: i64 = 3_000;
/// Near a timestamp limit, a record's latency decides whether it is accepted.
const ACCEPTED_TOLERANCE_PERCENT: i64 = 2;

/// A leader's ISR changes are ignored for this long after it resumes from a pause.
const AFTER_RESUME_MS: i64 = 1_000;
const NOT_LEADER: &str = "NOT_LEADER_OR_FOLLOWER";
const OUT_OF_ORDER: &str = "OUT_OF_ORDER_SEQUENCE_NUMBER";

/// Returns one message for each difference that exceeds its tolerance.
pub(super) fn differences(
    actions: &[RecordedAction],
    observed: &Timeline,
    simulated: &Timeline,
) -> Vec<String> {
    let runs =
        [observed, simulated].map(|timeline| without_changes_after_resume(actions, timeline));
    let runs = runs.each_ref();
    let mut differences = Differences(Vec::new());
    differences.compare_brokers(runs);
    for number in 0..observed.partitions.len() {
        differences.compare_partition(number, runs.map(|run| &run.partitions[number]));
    }
    differences.compare_errors(actions, runs);
    for (label, values) in counts(runs) {
        differences.require_equal(label, values);
    }
    let [recorded, predicted] = runs.map(|run| run.timestamps.unwrap_or_default());
    let tolerance = predicted.accepted * ACCEPTED_TOLERANCE_PERCENT / 100;
    differences.require_close(
        "records with accepted timestamps",
        [recorded.accepted, predicted.accepted],
        tolerance,
    );
    differences.require_equal(
        "margins of rejected timestamps (ms)",
        [recorded.nearest_refused_ms, predicted.nearest_refused_ms],
    );
    differences.require_equal(
        "records lost and read twice",
        runs.map(|run| (run.lost, run.duplicated)),
    );
    differences.0
}

/// A leader that resumes after a long pause removes its followers if it appends a record before its overdue ISR check.
/// That is a race, so these changes are not compared.
fn without_changes_after_resume(actions: &[RecordedAction], timeline: &Timeline) -> Timeline {
    let mut timeline = timeline.clone();
    for resume in actions
        .iter()
        .filter(|action| action.action == Action::Resume)
    {
        let is_ignored = |event: &IsrEvent| {
            resume.broker().map(ChangedBy::Leader) == Some(event.by)
                && (0..AFTER_RESUME_MS).contains(&(event.at_ms - resume.at_ms))
        };
        timeline
            .partitions
            .iter_mut()
            .for_each(|partition| partition.isr.retain(|event| !is_ignored(event)));
    }
    timeline
}

/// Collects the messages. In each pair that its methods take, the recorded value comes first.
struct Differences(Vec<String>);

impl Differences {
    /// Returns whether the values are equal.
    fn require_equal<T: PartialEq + Debug>(&mut self, label: &str, values: [T; 2]) -> bool {
        let [recorded, simulated] = values;
        if recorded != simulated {
            self.0.push(format!(
                "{label}: recorded {recorded:?}, simulated {simulated:?}"
            ));
        }
        recorded == simulated
    }

    fn require_close(&mut self, label: &str, values: [i64; 2], tolerance: i64) {
        if (values[0] - values[1]).abs() > tolerance {
            self.require_equal(label, values);
        }
    }

    fn compare_brokers(&mut self, runs: [&Timeline; 2]) {
        let [observed, simulated] = runs.map(|run| {
            let mut events = run.brokers.clone();
            // The order of events within one millisecond is a race.
            events.sort_by_key(|event| (event.at_ms, event.kind, event.broker));
            // The number of refused registrations depends on the timing of the retries.
            events.dedup_by_key(|event| (event.broker, event.kind));
            events
        });
        let order = |events: &Vec<BrokerEvent>| {
            Vec::from_iter(events.iter().map(|event| (event.broker, event.kind)))
        };
        if !self.require_equal("broker events", [&observed, &simulated].map(order)) {
            return;
        }
        let mut stopping = BTreeSet::new();
        for (
            &BrokerEvent {
                at_ms,
                broker,
                kind,
            },
            simulated,
        ) in observed.iter().zip(&simulated)
        {
            let tolerance = match kind {
                BrokerEventKind::Fenced if stopping.remove(&broker) => SHUTDOWN_TOLERANCE_MS,
                BrokerEventKind::Fenced => FENCING_TOLERANCE_MS,
                _ => UNFENCING_TOLERANCE_MS,
            };
            if kind == BrokerEventKind::ShuttingDown {
                stopping.insert(broker);
            }
            self.require_close(
                &format!("broker {broker}: {kind:?} at (ms)"),
                [at_ms, simulated.at_ms],
                tolerance,
            );
        }
    }

    fn compare_partition(&mut self, number: usize, runs: [&PartitionTimeline; 2]) {
        let label = |text| format!("partition {number}: {text}");
        let leaders = runs
            .map(|run| Vec::from_iter(run.leaders.iter().map(|event| (event.leader, event.epoch))));
        self.require_equal(&label("leaders and epochs"), leaders);
        self.require_equal(&label("ISR"), runs.map(|run| isr_changes(&run.isr)));
        let [observed, simulated] = runs;
        for times in removals_by_leader(&observed.isr).zip(removals_by_leader(&simulated.isr)) {
            self.require_close(
                &label("removal by the leader at (ms)"),
                times.into(),
                ISR_CHECK_TOLERANCE_MS,
            );
        }
        let was_empty = observed.isr.iter().any(|event| event.isr.is_empty());
        let tolerance = if was_empty {
            EMPTY_ISR_GAP_TOLERANCE_MS
        } else {
            GAP_TOLERANCE_MS
        };
        self.require_close(
            &label("longest produce gap (ms)"),
            runs.map(|run| run.longest_gap_ms),
            tolerance,
        );
        self.require_close(
            &label("longest consume gap (ms)"),
            runs.map(|run| run.consumer_longest_gap_ms),
            tolerance,
        );
    }

    /// Ignores `OUT_OF_ORDER`, which occurs only if a second batch happened to be in flight.
    fn compare_errors(&mut self, actions: &[RecordedAction], runs: [&Timeline; 2]) {
        // After the first error the producer refreshes all leaders. In a controlled shutdown it is therefore a race which
        // partitions see an error.
        if runs[0]
            .broker_events(BrokerEventKind::ShuttingDown)
            .next()
            .is_some()
        {
            self.require_equal(
                "errors",
                runs.map(|run| &run.errors() - &[OUT_OF_ORDER].into()),
            );
            return;
        }
        let was_killed = actions.iter().any(|action| action.action == Action::Kill);
        for (number, (observed, simulated)) in runs[0]
            .partitions
            .iter()
            .zip(&runs[1].partitions)
            .enumerate()
        {
            let is_compared = |error: &&String| match error.as_str() {
                // When a partition gets a leader again, the producer may retry before or after the followers join the ISR.
                "NOT_ENOUGH_REPLICAS" => {
                    observed.leaders.iter().all(|event| event.leader.is_some())
                }
                // A real broker may get a request before it learns that it is the new leader.
                NOT_LEADER => !was_killed || simulated.errors.contains(NOT_LEADER),
                // The producer does not retry `INVALID_TIMESTAMP`. The comparison of timestamps covers it.
                OUT_OF_ORDER | "INVALID_TIMESTAMP" => false,
                _ => true,
            };
            let errors = [observed, simulated]
                .map(|run| Vec::from_iter(run.errors.iter().filter(is_compared)));
            self.require_equal(&format!("partition {number}: errors"), errors);
        }
    }
}

/// Returns the counts of a share group or a mirror, which must be equal. The recorded run and its values come first.
pub fn counts(runs: [&Timeline; 2]) -> Vec<(&'static str, [Vec<i64>; 2])> {
    let mut rows = vec![("share group: lags", runs.map(falling_lags))];
    if runs[0].share.is_some() {
        let [recorded, simulated] = runs.map(|run| run.share.clone().unwrap_or_default());
        let after_warm_up = recorded
            .start_offsets
            .into_iter()
            .filter(|offset| *offset >= 0);
        rows.extend([
            (
                "share group: start offsets",
                [after_warm_up.collect(), simulated.start_offsets],
            ),
            (
                "share group: records in each delivery",
                [recorded.deliveries, simulated.deliveries],
            ),
        ]);
    }
    let mirror = |values: fn(&MirrorStats) -> Vec<i64>| {
        runs.map(|run| run.mirror.as_ref().map(values).unwrap_or_default())
    };
    rows.extend([
        (
            "mirror: records in the target",
            mirror(|stats| vec![stats.copied]),
        ),
        ("mirror: duplicates", mirror(|stats| vec![stats.duplicated])),
        (
            "mirror: timestamps kept",
            mirror(|stats| vec![stats.timestamps_kept]),
        ),
        (
            "mirror: end offset minus flushed offset",
            mirror(settled_lags),
        ),
    ]);
    rows.retain(|(_, values)| values.iter().any(|values| !values.is_empty()));
    rows
}

/// Returns the lags that a mirror had in two consecutive samples. A single sample may fall within a burst of records.
fn settled_lags(stats: &MirrorStats) -> Vec<i64> {
    let periods = stats.flushed_lags.chunk_by(|one, next| one.1 == next.1);
    periods
        .filter(|period| period.len() > 1)
        .map(|period| period[0].1)
        .collect()
}

/// Returns the distinct lags that a share group reported, starting at the highest. While records arrive, the lag depends
/// on the millisecond at which it is read.
fn falling_lags(timeline: &Timeline) -> Vec<i64> {
    let lags = timeline.share_lags.iter().map(|(_, lag)| *lag);
    let highest = lags.clone().max();
    let mut lags: Vec<i64> = lags.skip_while(|lag| Some(*lag) != highest).collect();
    lags.dedup();
    lags
}

/// Returns the times in milliseconds at which a leader shrank the ISR.
fn removals_by_leader(events: &[IsrEvent]) -> impl Iterator<Item = i64> {
    let previous_size = events.iter().map(|event| event.isr.len());
    let events = events
        .iter()
        .zip([usize::MAX].into_iter().chain(previous_size));
    let removals = events.filter(|(event, previous_size)| {
        event.by != ChangedBy::Controller && event.isr.len() < *previous_size
    });
    removals.map(|(event, _)| event.at_ms)
}

/// Returns the ISR after each change, and its author.
///
/// Consecutive expansions by one leader count as one change, because it is a race which follower fetches first.
pub fn isr_changes(events: &[IsrEvent]) -> Vec<(BTreeSet<i32>, ChangedBy)> {
    let mut changes: Vec<(BTreeSet<i32>, ChangedBy)> = Vec::new();
    let mut grew = false;
    for event in events {
        let grows = changes
            .last()
            .is_some_and(|(isr, _)| event.isr.is_superset(isr));
        match changes.last_mut() {
            Some((isr, by)) if grew && grows && *by == event.by && *by != ChangedBy::Controller => {
                *isr = event.isr.clone();
            }
            _ => changes.push((event.isr.clone(), event.by)),
        }
        grew = grows;
    }
    changes
}
