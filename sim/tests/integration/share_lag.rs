//! The lag of a share partition, with expected values that were calculated without a script.

use isrlab_protocol::TimeMs;
use isrlab_protocol::properties::lag::ReaderProgress;
use isrlab_protocol::share::{
    AcknowledgeBatch, OffsetRange, PersisterError, Record, RecordState, Resolution, ShareDefects,
    SharePartition, ShareRules, ShareSettings, ShareState, StateBatch, StateWrite,
    UNINITIALIZED_OFFSET, UNKNOWN_COUNT, UNKNOWN_LAG, share_offset,
};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const MEMBER: u32 = 1;
const LOCK_MS: TimeMs = TimeMs(30_000);

/// A share partition and its state at the share coordinator.
struct Harness {
    partition: SharePartition,
    persisted: ShareState,
    now: TimeMs,
}

impl Harness {
    fn new(persisted: ShareState, deliveries: u16) -> Harness {
        let settings = ShareSettings {
            delivery_count_limit: deliveries,
            ..ShareSettings::default()
        };
        let mut partition = SharePartition::new(settings, 1);
        let mut persisted = persisted;
        partition
            .initialize(persisted.read(1), 0)
            .expect("sound state");
        Harness {
            partition,
            persisted,
            now: TimeMs(0),
        }
    }

    /// Five records: 0 acquired alone, 1 to 4 together.
    fn with_five_records(deliveries: u16) -> Harness {
        let mut harness = Harness::new(ShareState::initialized(0, 0), deliveries);
        harness.acquire(0, 0);
        harness.acquire(1, 4);
        harness
    }

    fn acquire(&mut self, first: i64, last: i64) {
        let range = OffsetRange::new(first, last);
        let acquired = self.partition.acquire(MEMBER, 500, &[range], self.now);
        assert!(!acquired.is_empty(), "{first} to {last} were acquired");
    }

    fn persist(&mut self, write: StateWrite) {
        let result = self.persisted.write(&write, ShareRules::Kafka44);
        self.partition
            .complete_write(write.number, Resolution::of(&result));
        result.expect("nobody fences it");
    }

    fn acknowledge(&mut self, first: i64, last: i64, id: i8) {
        let batch = AcknowledgeBatch::all(first, last, id);
        let write = self
            .partition
            .acknowledge(MEMBER, &[batch])
            .expect("it is acquired");
        self.persist(write.expect("something changed"));
    }

    fn expire(&mut self) {
        self.expire_after(LOCK_MS);
    }

    fn expire_after(&mut self, ms: TimeMs) {
        self.now += ms;
        while let Some(write) = self.partition.expire_lock(self.now) {
            self.persist(write);
        }
    }

    /// SPSO, SPEO, delivery complete count.
    fn offsets(&self) -> (i64, i64, i64) {
        (
            self.partition.start_offset(),
            self.partition.end_offset(),
            self.partition.delivery_complete_count(),
        )
    }

    fn lag(&self, end: i64) -> i64 {
        share_offset(Ok(self.persisted.summary()), Some(end)).lag
    }

    /// A new leader takes over from the persisted state.
    fn fail_over(&mut self) {
        let mut partition = SharePartition::new(ShareSettings::default(), 2);
        partition
            .initialize(self.persisted.read(2), 0)
            .expect("sound state");
        self.partition = partition;
    }
}

#[test]
fn accepted_and_rejected_records_count_and_released_ones_do_not() {
    for (id, expected) in [
        (ACCEPT, (0, 5, 2)),
        (REJECT, (0, 5, 2)),
        (RELEASE, (0, 5, 0)),
    ] {
        let mut harness = Harness::with_five_records(5);
        harness.acknowledge(2, 3, id);
        assert_eq!(harness.offsets(), expected, "type {id}");
    }
}

#[test]
fn at_the_delivery_limit_a_release_and_a_lock_that_expires_archive() {
    let mut released = Harness::with_five_records(1);
    released.acknowledge(2, 3, RELEASE);
    assert_eq!(released.offsets(), (0, 5, 2));
    // Both locks expire; then 1 to 4 are acquired for the last time, and 0 a little later.
    let mut expired = Harness::with_five_records(2);
    expired.expire();
    assert_eq!(expired.offsets(), (0, 5, 0));
    expired.acquire(1, 4);
    expired.now += TimeMs(1);
    expired.acquire(0, 0);
    expired.expire_after(LOCK_MS - TimeMs(1));
    assert_eq!(expired.offsets(), (0, 5, 4));
}

#[test]
fn the_start_offset_advances_past_terminal_records() {
    let mut three = Harness::new(ShareState::initialized(0, 0), 5);
    three.acquire(0, 2);
    three.acknowledge(0, 2, ACCEPT);
    assert_eq!(three.offsets(), (3, 3, 0));
    let mut five = Harness::with_five_records(5);
    five.acknowledge(2, 3, ACCEPT);
    five.acknowledge(0, 0, ACCEPT);
    assert_eq!(five.offsets(), (1, 5, 2));
    let mut log_start = Harness::with_five_records(5);
    log_start.partition.log_start_moved(3);
    assert_eq!(log_start.offsets(), (3, 5, 0));
}

/// The count alone says nothing about the lag: it falls when the start offset passes terminal
/// records, while the lag stays or falls.
#[test]
fn the_count_alone_is_not_monotone() {
    let mut harness = Harness::with_five_records(5);
    harness.acknowledge(1, 4, ACCEPT);
    assert_eq!((harness.offsets(), harness.lag(5)), ((0, 5, 4), 1));
    harness.acknowledge(0, 0, ACCEPT);
    assert_eq!((harness.offsets(), harness.lag(5)), ((5, 5, 0), 0));
}

fn restored(start: i64, batches: &[(i64, i64, RecordState)]) -> (i64, i64, i64) {
    let batch = |&(first, last, state): &(i64, i64, RecordState)| StateBatch {
        range: OffsetRange::new(first, last),
        state,
        delivery_count: 1,
    };
    let state = ShareState::restored(0, 0, start, 0, batches.iter().map(batch).collect());
    Harness::new(state, 5).offsets()
}

#[test]
fn restored_from_persisted_state() {
    use RecordState::{Acknowledged, Archived, Available};
    let first = [(2, 3, Available), (4, 5, Acknowledged), (6, 6, Archived)];
    assert_eq!(restored(2, &first), (2, 7, 3));
    let second = [(0, 1, Acknowledged), (2, 3, Available), (4, 4, Archived)];
    assert_eq!(restored(0, &second), (2, 5, 1));
    assert_eq!(
        restored(0, &[(0, 1, Acknowledged), (2, 3, Archived)]),
        (4, 4, 0)
    );
}

#[test]
fn the_lag_of_a_run() {
    let mut harness = Harness::new(ShareState::initialized(0, 0), 5);
    harness.acquire(0, 0);
    harness.acknowledge(0, 0, ACCEPT);
    assert_eq!(harness.lag(1), 0);
    assert_eq!(harness.lag(2), 1, "one more is produced");
    harness.acquire(1, 1);
    assert_eq!(harness.lag(2), 1, "acquired is not done");
    harness.acknowledge(1, 1, RELEASE);
    assert_eq!(harness.lag(2), 1);
    harness.acquire(1, 1);
    harness.acknowledge(1, 1, REJECT);
    assert_eq!(harness.lag(2), 0);
    assert_eq!(harness.lag(3), 1);
    harness.fail_over();
    assert_eq!(
        harness.lag(3),
        1,
        "leader, group and coordinator start again"
    );
}

#[test]
fn a_group_that_starts_at_the_latest_and_one_that_is_altered() {
    let mut latest = Harness::new(ShareState::initialized(0, 100), 5);
    latest.acquire(100, 104);
    assert_eq!(latest.lag(105), 5);
    latest.acknowledge(100, 104, ACCEPT);
    assert_eq!(latest.lag(105), 0);
    latest.persisted.alter(40);
    assert_eq!(latest.lag(105), 65);
}

#[test]
fn a_failed_summary_affects_only_its_partition() {
    let state = ShareState::restored(0, 0, 10, 3, Vec::new());
    let responses = [
        Ok(state.summary()),
        Err(PersisterError::CoordinatorNotAvailable),
        Ok(state.summary()),
    ]
    .map(|summary| share_offset(summary, Some(20)));
    assert_eq!(responses.map(|response| response.lag), [7, UNKNOWN_LAG, 7]);
    assert_eq!(responses.map(|response| response.error_code), [0, 15, 0]);
    assert_eq!(responses[1].start_offset, UNINITIALIZED_OFFSET);
}

#[test]
fn unknown_is_minus_one() {
    let uninitialized = ShareState::initialized(0, UNINITIALIZED_OFFSET).summary();
    let before_upgrade = ShareState::restored(0, 0, 10, UNKNOWN_COUNT, Vec::new()).summary();
    for summary in [uninitialized, before_upgrade] {
        assert_eq!(share_offset(Ok(summary), Some(20)).lag, UNKNOWN_LAG);
    }
    let known = ShareState::initialized(0, 10).summary();
    assert_eq!(
        share_offset(Ok(known), None).lag,
        UNKNOWN_LAG,
        "the end offset is not known"
    );
    assert_eq!(share_offset(Ok(known), Some(20)).lag, 10);
    // Deleted state counts as uninitialized.
    let mut state = ShareState::initialized(0, 10);
    state.alter(UNINITIALIZED_OFFSET);
    assert_eq!(share_offset(Ok(state.summary()), Some(20)).lag, UNKNOWN_LAG);
}

/// State that was written without the count gets one with the first write of the new version.
#[test]
fn the_first_write_after_an_upgrade_brings_the_count() {
    let batches = vec![StateBatch {
        range: OffsetRange::new(2, 3),
        state: RecordState::Archived,
        delivery_count: 1,
    }];
    let mut harness = Harness::new(ShareState::restored(0, 0, 0, UNKNOWN_COUNT, batches), 5);
    assert_eq!(harness.lag(6), UNKNOWN_LAG);
    harness.acquire(0, 1);
    assert_eq!(harness.lag(6), UNKNOWN_LAG, "an acquisition writes nothing");
    harness.acknowledge(1, 1, ACCEPT);
    assert_eq!(harness.lag(6), 3);
}

/// Leaders and states that are out of date cannot write.
#[test]
fn late_writes_are_fenced() {
    let mut harness = Harness::with_five_records(5);
    let accept = [AcknowledgeBatch::all(0, 0, ACCEPT)];
    let late = harness
        .partition
        .acknowledge(MEMBER, &accept)
        .unwrap()
        .unwrap();
    harness.persisted.read(2).unwrap();
    assert_eq!(
        harness.persisted.write(&late, ShareRules::Kafka44),
        Err(PersisterError::FencedLeaderEpoch)
    );
    assert!(harness.persisted.read(1).is_err());
    let mut altered = Harness::with_five_records(5);
    let late = altered
        .partition
        .acknowledge(MEMBER, &accept)
        .unwrap()
        .unwrap();
    altered.persisted.alter(3);
    assert_eq!(
        altered.persisted.write(&late, ShareRules::Kafka44),
        Err(PersisterError::FencedStateEpoch)
    );
    assert_eq!(altered.persisted.summary().start_offset, 3);
}

/// No other member can acquire a released record until its write completes. A failed write returns
/// the record to its holder, whose lock is still running.
#[test]
fn records_with_a_write_in_flight_cannot_be_acquired() {
    let mut harness = Harness::with_five_records(5);
    let release = [AcknowledgeBatch::all(1, 4, RELEASE)];
    let write = harness
        .partition
        .acknowledge(MEMBER, &release)
        .unwrap()
        .unwrap();
    assert!(
        harness
            .partition
            .acquire(2, 500, &[OffsetRange::new(1, 4)], harness.now)
            .is_empty()
    );
    harness
        .partition
        .complete_write(write.number, Resolution::RollBack);
    assert_eq!(harness.partition.record(1).unwrap().member, MEMBER);
    harness.expire();
    assert_eq!(
        harness.partition.record(1).unwrap().state,
        RecordState::Available
    );
    assert_eq!(
        harness
            .partition
            .acquire(2, 500, &[OffsetRange::new(1, 4)], harness.now)
            .len(),
        1
    );
}

/// KAFKA-19476: a write fails after the lock has expired.
#[test]
fn a_record_is_released_if_its_lock_expires_before_its_write_fails() {
    for (keeps_expired_locks, state) in [
        (false, RecordState::Available),
        (true, RecordState::Acquired),
    ] {
        let mut harness = Harness::with_five_records(5);
        let defects = ShareDefects {
            keeps_expired_locks,
            ..ShareDefects::default()
        };
        let settings = ShareSettings {
            defects,
            ..ShareSettings::default()
        };
        harness.partition = SharePartition::new(settings, 1);
        harness
            .partition
            .initialize(Ok(&ShareState::initialized(0, 0)), 0)
            .unwrap();
        harness.acquire(0, 4);
        let accept = [AcknowledgeBatch::all(0, 4, ACCEPT)];
        let write = harness
            .partition
            .acknowledge(MEMBER, &accept)
            .unwrap()
            .unwrap();
        harness.now += settings.record_lock_duration_ms;
        assert_eq!(harness.partition.expire_lock(harness.now), None);
        harness
            .partition
            .complete_write(write.number, Resolution::RollBack);
        assert_eq!(harness.partition.record(0).unwrap().state, state);
        assert_eq!(harness.partition.next_expiry(), None);
        let again = harness
            .partition
            .acquire(2, 500, &[OffsetRange::new(0, 4)], harness.now);
        assert_eq!(again.is_empty(), keeps_expired_locks);
    }
}

#[test]
fn offsets_without_records_count_as_lag_until_the_start_offset_passes_them() {
    let mut harness = Harness::new(ShareState::initialized(0, 0), 5);
    harness.acquire(0, 4);
    harness.acquire(10, 14);
    assert_eq!(harness.offsets(), (0, 15, 0));
    harness.acknowledge(0, 4, ACCEPT);
    assert_eq!(harness.offsets(), (10, 15, 0));
    assert_eq!(harness.partition.backlog_in(0..15), 5);
}

/// The start offset does not pass a record whose write is in flight. The count includes only
/// records at or above the start offset.
#[test]
fn a_write_in_flight_holds_the_start_offset() {
    let mut harness = Harness::with_five_records(5);
    let accept = [AcknowledgeBatch::all(0, 0, ACCEPT)];
    let write = harness
        .partition
        .acknowledge(MEMBER, &accept)
        .unwrap()
        .unwrap();
    harness.acknowledge(1, 1, ACCEPT);
    assert_eq!(harness.offsets(), (0, 5, 2));
    harness.persist(write);
    assert_eq!(harness.offsets(), (2, 5, 0));
    let mut moved = Harness::with_five_records(5);
    let accept = [AcknowledgeBatch::all(1, 4, ACCEPT)];
    let write = moved
        .partition
        .acknowledge(MEMBER, &accept)
        .unwrap()
        .unwrap();
    moved.partition.log_start_moved(3);
    assert_eq!(moved.offsets(), (3, 5, 2));
    assert_eq!(moved.partition.backlog_in(0..5), 2, "not lasting yet");
    moved.persist(write);
    assert_eq!(
        moved.offsets(),
        (3, 5, 2),
        "the member still holds record 0"
    );
    moved.expire();
    assert_eq!(moved.offsets(), (5, 5, 0));
}

#[test]
fn a_member_that_leaves_releases_only_its_records() {
    let mut harness = Harness::new(ShareState::initialized(0, 0), 5);
    harness.acquire(0, 4);
    harness.acknowledge(0, 1, RELEASE);
    assert!(
        !harness
            .partition
            .acquire(2, 500, &[OffsetRange::new(0, 1)], harness.now)
            .is_empty()
    );
    let write = harness
        .partition
        .release_member(MEMBER)
        .expect("it holds 2 to 4");
    assert_eq!(write.batches.len(), 3);
    harness.persist(write);
    let states: Vec<RecordState> = (0..5)
        .map(|at| harness.partition.record(at).unwrap().state)
        .collect();
    use RecordState::{Acquired, Available};
    assert_eq!(
        states,
        [Acquired, Acquired, Available, Available, Available]
    );
}

/// A partition with one undelivered record for each state, from offset 0 on.
fn with_records(states: &[RecordState]) -> SharePartition {
    let records = (0..).zip(states.iter().map(|&state| Record::unowned(state, 0)));
    SharePartition::restored(
        ShareSettings::default(),
        1,
        2,
        0..states.len() as i64,
        records,
    )
}

#[test]
fn an_uninitialized_partition_delivers_nothing() {
    let mut partition = SharePartition::new(ShareSettings::default(), 1);
    assert_eq!(
        partition.acquire(MEMBER, 500, &[OffsetRange::new(0, 4)], TimeMs(0)),
        []
    );
}

#[test]
fn undelivered_offsets_that_the_log_no_longer_has_are_skipped() {
    let mut partition = with_records(&[RecordState::Available; 4]);
    assert_eq!(
        partition
            .acquire(MEMBER, 500, &[OffsetRange::new(2, 2)], TimeMs(0))
            .len(),
        1
    );
    assert_eq!(
        (
            partition.start_offset(),
            partition.end_offset(),
            partition.epochs()
        ),
        (2, 4, (1, 2))
    );
}

#[test]
fn a_log_start_inside_a_batch_archives_only_the_records_below_it() {
    let mut harness = Harness::with_five_records(5);
    harness.expire();
    harness.partition.log_start_moved(3);
    let states = [2, 3].map(|offset| harness.partition.record(offset).unwrap().state);
    assert_eq!(states, [RecordState::Archived, RecordState::Available]);
}

#[test]
fn the_last_expiry_moves_the_start_offset_even_if_its_write_fails() {
    let mut harness = Harness::with_five_records(1);
    let write = harness.partition.expire_lock(LOCK_MS).unwrap();
    harness
        .partition
        .complete_write(write.number, Resolution::RollBack);
    assert_eq!(harness.offsets(), (1, 5, 0));
}

#[test]
fn adjacent_records_in_the_same_state_are_persisted_as_one_batch() {
    let mut harness = Harness::with_five_records(5);
    harness.acknowledge(1, 2, ACCEPT);
    harness.acknowledge(4, 4, ACCEPT);
    let ranges: Vec<_> = harness
        .persisted
        .batches()
        .iter()
        .map(|batch| batch.range)
        .collect();
    assert_eq!(ranges, [OffsetRange::new(1, 2), OffsetRange::new(4, 4)]);
}

#[test]
fn from_4_4_on_a_write_cannot_undo_persisted_progress() {
    for (rules, written, stored) in [
        (ShareRules::Kafka43, (5, 1), (5, 1)),
        (ShareRules::Kafka44, (5, 1), (5, 2)),
        (ShareRules::Kafka44, (4, 9), (5, 2)),
        (ShareRules::Kafka44, (6, 0), (6, 0)),
    ] {
        let mut state = ShareState::restored(0, 0, 5, 2, Vec::new());
        let write = StateWrite {
            number: 1,
            leader_epoch: 0,
            state_epoch: 0,
            start_offset: written.0,
            delivery_complete_count: written.1,
            batches: Vec::new(),
        };
        state.write(&write, rules).unwrap();
        let count = state.summary().delivery_complete_count;
        assert_eq!((state.start_offset(), count), stored, "{rules}");
    }
}

/// The old leader's members held 0 to 9, so the persisted state has a gap there.
#[test]
fn a_gap_is_acquired_like_new_records() {
    let done = StateBatch {
        range: OffsetRange::new(10, 10),
        state: RecordState::Acknowledged,
        delivery_count: 1,
    };
    let mut partition = SharePartition::new(ShareRules::Kafka44.settings(), 1);
    let state = ShareState::restored(0, 0, 0, 1, vec![done]);
    partition.initialize(Ok(&state), 0).unwrap();
    let fetched = [(0, 3), (4, 10)].map(|(first, last)| OffsetRange::new(first, last));
    for expected in [(0, 3), (4, 9)] {
        let acquired = partition.acquire(MEMBER, 2, &fetched, TimeMs(0));
        let ranges: Vec<_> = acquired
            .iter()
            .map(|got| (got.range.first, got.range.last))
            .collect();
        assert_eq!(ranges, [expected]);
    }
}

/// KAFKA-18494. Kafka's code from before the fix returned these ranges.
#[test]
fn with_the_defect_a_gap_is_never_acquired() {
    let done = StateBatch {
        range: OffsetRange::new(8, 9),
        state: RecordState::Acknowledged,
        delivery_count: 1,
    };
    let mut partition = SharePartition::new(ShareRules::Kafka40.settings(), 1);
    let state = ShareState::restored(0, 0, 5, 2, vec![done]);
    partition.initialize(Ok(&state), 0).unwrap();
    assert_eq!(partition.next_fetch_offset(), 10);
    let acquired = partition.acquire(MEMBER, 500, &[OffsetRange::new(5, 11)], TimeMs(0));
    assert_eq!(
        acquired.iter().map(|got| got.range).collect::<Vec<_>>(),
        [OffsetRange::new(10, 11)]
    );
    assert_eq!(partition.start_offset(), 5);
}

/// KAFKA-19859. Kafka's code from before the fix returned these offsets.
#[test]
fn with_the_defect_an_expiry_moves_the_start_offset_back() {
    let mut harness = Harness::new(ShareState::initialized(0, 0), 5);
    harness.partition = SharePartition::restored(ShareRules::Kafka40.settings(), 1, 0, 0..0, []);
    harness.acquire(0, 9);
    harness.acknowledge(5, 6, ACCEPT);
    harness.partition.log_start_moved(5);
    harness.acknowledge(7, 8, ACCEPT);
    assert_eq!(harness.offsets(), (5, 10, 4));
    harness.expire();
    assert_eq!(harness.offsets(), (1, 10, 4));
}
