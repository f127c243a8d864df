use super::*;
use crate::event::reader::RELEASE;
use isrlab_protocol::share::AcknowledgeBatch;

/// Returns a write that gives one record this state.
fn write(offset: Offset, state: RecordState) -> [StateBatch; 1] {
    [StateBatch {
        range: OffsetRange::new(offset, offset),
        state,
        delivery_count: 3,
    }]
}

#[test]
fn a_count_continues_from_the_saved_one_until_the_start_offset_passes_it() {
    let mut deliveries = Deliveries::loaded(10, &write(11, RecordState::Available));
    assert_eq!(deliveries.add(OffsetRange::new(10, 12), 1, Some(1)), 4);

    deliveries.advance(12);
    assert_eq!(deliveries.add(OffsetRange::new(11, 13), 1, Some(1)), 2);
}

#[test]
fn a_member_holds_a_record_until_its_lock_expires() {
    let mut deliveries = Deliveries::default();
    deliveries.add(OffsetRange::new(0, 0), 1, Some(1));
    let request = [AcknowledgeBatch::all(0, 0, RELEASE)];
    let by = |member| Handback::Acknowledged(member, &request);
    let released = write(0, RecordState::Available);

    assert_eq!(deliveries.only_holder_acts(by(1), &released), None);
    assert_eq!(deliveries.only_holder_acts(by(2), &[]), Some(true));
    assert_eq!(deliveries.only_holder_acts(by(2), &released), Some(false));
    assert_eq!(
        deliveries.only_holder_acts(Handback::Disconnected(2), &released),
        Some(false)
    );

    deliveries.take_back(Handback::LockExpired, &released);
    assert_eq!(deliveries.only_holder_acts(by(1), &released), Some(false));
}

#[test]
fn a_record_may_be_archived_at_the_limit_or_after_its_rejection() {
    let mut deliveries = Deliveries::default();
    deliveries.add(OffsetRange::new(0, 1), 2, Some(1));
    let archived = |offset| write(offset, RecordState::Archived);
    assert_eq!(deliveries.may_archive(&archived(0), 2), Some(true));
    assert_eq!(deliveries.may_archive(&archived(0), 3), Some(false));

    let request = [AcknowledgeBatch::all(0, 0, REJECT)];
    deliveries.take_back(Handback::Acknowledged(1, &request), &archived(0));
    assert_eq!(deliveries.may_archive(&archived(0), 3), Some(true));
    assert_eq!(deliveries.may_archive(&archived(1), 3), Some(false));

    // The record was deleted.
    deliveries.advance(2);
    assert_eq!(deliveries.may_archive(&archived(1), 3), None);
}
