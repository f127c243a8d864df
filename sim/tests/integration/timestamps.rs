//! Broker timestamps in a simulated cluster. The expected values were calculated without a script.

use isrlab_protocol::TimeMs;
use isrlab_protocol::timestamp::{TimestampLimits, TimestampPolicy, TimestampRules, TimestampType};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Observer};
use isrlab_sim::spec::clock::{ClockSpec, TimestampUnit};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, Impairment, LinkSet, LinkSpec, Node};
use isrlab_sim::summary::RunSummary;

use crate::common::{count_of, elect, every_ms, ms, named_fault, observe, one_partition};

const START: i64 = 1_600_000_000_000;

/// The stored records as (offset, time since the start), and the invalid records of each rejected
/// batch.
#[derive(Default)]
struct Timestamps {
    stored: Vec<(i64, i64)>,
    rejected: Vec<Vec<usize>>,
}

impl Observer for Timestamps {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Timestamps(batch) = event {
            match batch.outcome {
                Ok(stored) => {
                    let read = stored.read(&batch.batch);
                    self.stored
                        .extend(read.map(|(offset, time)| (offset, time.as_millis() - START)));
                }
                Err(error) => {
                    self.rejected
                        .push(error.records.iter().map(|record| record.index).collect());
                }
            }
        }
    }
}

fn run(spec: &ClusterSpec) -> (Timestamps, RunSummary) {
    observe(spec, 1)
}

fn limited(before_max: i64, after_max: i64) -> TimestampPolicy {
    TimestampPolicy {
        limits: TimestampLimits {
            before_max: TimeMs(before_max),
            after_max: TimeMs(after_max),
        },
        ..TimestampPolicy::new(TimestampRules::V3_6)
    }
}

fn appending() -> TimestampPolicy {
    TimestampPolicy {
        timestamp_type: TimestampType::LogAppendTime,
        ..TimestampPolicy::new(TimestampRules::V3_6)
    }
}

fn clock_ms(offset: i64) -> ClockSpec {
    ClockSpec {
        offset_ns: offset * 1_000_000,
        drift_ppm: 0,
    }
}

#[test]
fn a_rejected_batch_is_not_appended_and_not_sent_again() {
    // Requests at 5, 15, … 95 ms, over links that take no time, from a clock 11 ms ahead.
    let mut spec = one_partition("post-4485", 2, 100);
    spec.producers[0].timestamps.clock = clock_ms(11);
    spec.topics[0].timestamps = Some(limited(i64::MAX, 10));
    let (timestamps, summary) = run(&spec);
    assert!(timestamps.stored.is_empty() && timestamps.rejected.len() == 10);
    assert_eq!(
        (
            summary.requests,
            summary.requests_failed,
            summary.request_retries
        ),
        (10, 10, 0)
    );
    assert_eq!((summary.records_appended, summary.requests_acked), (0, 0));
    assert_eq!(summary.timestamps.batches_rejected, 10);
    // One millisecond less is at the limit.
    spec.producers[0].timestamps.clock = clock_ms(10);
    let (timestamps, summary) = run(&spec);
    assert_eq!(timestamps.stored[0], (0, 15));
    assert_eq!((summary.records_appended, summary.requests_failed), (10, 0));
    assert_eq!(
        (
            summary.timestamps.ahead_max_ms,
            summary.timestamps.behind_max_ms
        ),
        (TimeMs(10), TimeMs(0))
    );
}

#[test]
fn a_clock_that_drifts_leaves_the_limits_in_time() {
    // 1000 ppm fast: after 10 s it is 10 ms ahead, after 11 s 11 ms.
    let mut spec = one_partition("post-4485", 2, 12_000);
    spec.producers[0].arrivals = every_ms(0, 1_000);
    spec.producers[0].timestamps.clock = ClockSpec {
        offset_ns: 0,
        drift_ppm: 1_000,
    };
    spec.topics[0].timestamps = Some(limited(i64::MAX, 10));
    let (timestamps, summary) = run(&spec);
    assert_eq!(timestamps.stored.len(), 11);
    assert_eq!(timestamps.stored[10], (10, 10_010));
    assert_eq!(summary.timestamps.batches_rejected, 2);
}

#[test]
fn one_old_record_rejects_its_batch() {
    // Three records are 30 ms apart, and the last is created with the batch. The first is 60 ms
    // old.
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.producers[0].arrivals = every_ms(100, 100);
    spec.producers[0].records_per_arrival = 3;
    spec.producers[0].timestamps.spacing = ms(30);
    spec.topics[0].timestamps = Some(limited(59, i64::MAX));
    let (timestamps, summary) = run(&spec);
    assert_eq!(timestamps.rejected, vec![vec![0]; 10]);
    assert_eq!(
        (
            summary.records_appended,
            summary.timestamps.records_rejected
        ),
        (0, 30)
    );
    spec.topics[0].timestamps = Some(limited(60, i64::MAX));
    let (timestamps, _) = run(&spec);
    assert_eq!(
        timestamps.stored[..4],
        [(0, 40), (1, 70), (2, 100), (3, 140)]
    );
}

#[test]
fn log_append_time_steps_back_between_leaders_only() {
    let (timestamps, summary) = run(&leader_moves_at(503));
    assert_eq!(
        timestamps.stored[48..52],
        [(48, 525), (49, 535), (50, 485), (51, 495)]
    );
    let found = summary.timestamps;
    assert_eq!(
        (
            found.append_time_back_in_epoch,
            found.append_time_back_across_epochs
        ),
        (0, 1)
    );
    // 485, 495, …, 525 are below 535, the largest time before them.
    assert_eq!((found.records_back, found.back_max_ms), (5, TimeMs(50)));
    assert_eq!(
        (found.ahead_max_ms, found.behind_max_ms),
        (TimeMs(40), TimeMs(20))
    );
}

#[test]
fn a_truncated_record_is_not_compared() {
    // At 498 ms the new leader does not have the record of 495 ms yet: it is lost, and the largest
    // time is that of the one before, 525.
    let (timestamps, summary) = run(&leader_moves_at(498));
    assert_eq!(
        timestamps.stored[48..52],
        [(48, 525), (49, 535), (49, 485), (50, 495)]
    );
    let found = summary.timestamps;
    assert_eq!(
        (
            found.records_back,
            found.back_max_ms,
            found.append_time_back_across_epochs
        ),
        (4, TimeMs(40), 1)
    );
}

/// Leader 1 is 40 ms fast, leader 2 is 20 ms slow; leadership moves at `move_ms`.
fn leader_moves_at(move_ms: u64) -> ClusterSpec {
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.brokers[0].clock = clock_ms(40);
    spec.brokers[1].clock = clock_ms(-20);
    spec.topics[0].timestamps = Some(appending());
    spec.faults.push(named_fault("move", move_ms, elect(2)));
    spec
}

#[test]
fn only_too_fine_units_exceed_the_after_limit() {
    for (unit, accepted) in [
        (TimestampUnit::None, true),
        (TimestampUnit::Seconds, true),
        (TimestampUnit::Milliseconds, true),
        (TimestampUnit::Microseconds, false),
        (TimestampUnit::Nanoseconds, false),
    ] {
        let mut spec = one_partition("post-4485", 2, 100);
        spec.producers[0].timestamps.unit = unit;
        spec.topics[0].timestamps = Some(limited(i64::MAX, 3_600_000));
        let (timestamps, _) = run(&spec);
        assert_eq!(
            timestamps.stored.len(),
            if accepted { 10 } else { 0 },
            "{}",
            unit.name()
        );
        assert_eq!(
            timestamps.rejected.len(),
            if accepted { 0 } else { 10 },
            "{}",
            unit.name()
        );
    }
}

/// Responses stop reaching the producer from 1 s to 3 s. It times out after 1.5 s and retries all
/// requests in flight.
fn lost_responses(max_in_flight: u32) -> ClusterSpec {
    let mut spec = one_partition("post-4485", 2, 4_000);
    let producer = &mut spec.producers[0];
    producer.settings.max_in_flight = max_in_flight;
    producer.settings.request_timeout = ms(1_500);
    producer.settings.retry_backoff = ms(100);
    spec.links.producer = LinkSpec::constant(ms(20));
    spec.topics[0].timestamps = Some(limited(i64::MAX, i64::MAX));
    spec.faults.push(named_fault(
        "stall",
        1_000,
        FaultEffect::Links {
            links: LinkSet::Connections(Some(Node::Client("p".into())), None),
            how: Impairment::Stall,
            length: SimDuration::from_secs(2),
        },
    ));
    spec
}

#[test]
fn retries_reorder_create_time_only_with_several_in_flight() {
    let (timestamps, summary) = run(&lost_responses(5));
    assert!(count_of(&summary, "request_timeouts") > 0 && summary.request_retries > 0);
    let offsets: Vec<i64> = timestamps
        .stored
        .iter()
        .map(|(offset, _)| *offset)
        .collect();
    assert!(offsets.iter().copied().eq(0..offsets.len() as i64));
    // At 1 s the requests of 985 and 995 ms are in flight and are appended, but their responses
    // stall. On the timeout the producer puts each of the five requests in flight at the front of
    // its queue, oldest first, so they are retried in reverse order. Before them the broker reads
    // two requests from the old connection.
    let around: Vec<i64> = timestamps
        .stored
        .iter()
        .map(|(_, time)| *time)
        .skip(97)
        .take(10)
        .collect();
    assert_eq!(
        around,
        [975, 985, 995, 1005, 1015, 1025, 1015, 1005, 995, 985]
    );
    assert_eq!(
        (
            summary.timestamps.records_back,
            summary.timestamps.back_max_ms
        ),
        (4, TimeMs(40))
    );
    let (_, summary) = run(&lost_responses(1));
    assert!(summary.request_retries > 0);
    assert_eq!(summary.timestamps.records_back, 0);
}
