use super::SharePartitionEvent::*;
use super::*;
use isrlab_protocol::share::{SharePartition, ShareSettings, ShareState, share_offset};

const FAILED_WRITE: SharePartitionEvent = WriteSent { will_fail: true };

/// Returns the excused properties of the lag that follows `events`. The group begins at offset 5,
/// and the log ends at 10.
fn excused<const N: usize>(log_start: Offset, events: [SharePartitionEvent; N]) -> Vec<Property> {
    let mut excuses = Excuses::new();
    let mut persisted = ShareState::initialized(0, 5);
    let mut summary = persisted.summary();
    let mut emit = |event: &SharePartitionEvent, persisted: &ShareState| {
        let mut leader = SharePartition::new(ShareSettings::default(), 0);
        leader.initialize(Ok(persisted), 0).unwrap();
        let state = ShareView {
            leader: &leader,
            persisted: persisted.summary(),
            log_start,
            high_watermark: 10,
            stored_write: 0,
            first_offset: 5,
            deleted_before_start: 0,
            starts_at_end: false,
            acknowledged: 0,
            finished: 0,
        };
        excuses.on_event(event, state, 10);
    };

    for event in events {
        emit(&event, &persisted);
        match event {
            Altered(offset) => persisted.alter(offset),
            SummaryRead => summary = persisted.summary(),
            _ => {}
        }
    }

    let response = share_offset(Ok(summary), Some(10));
    emit(
        &Described {
            summary,
            response,
            lag: Some(response.lag),
        },
        &persisted,
    );
    let all = [NeverNegative, NeverUnderstated, Exact, Monotone];
    all.into_iter()
        .filter(|&property| excuses.of(property).is_some())
        .collect()
}

#[test]
fn a_reset_excuses_only_comparisons_across_a_rewind() {
    assert_eq!(excused(0, [Altered(4), SummaryRead]), [Monotone]);
    assert_eq!(
        excused(0, [SummaryRead, Altered(4)]),
        [NeverUnderstated, Exact]
    );
    assert_eq!(excused(0, [Altered(5), SummaryRead, Altered(10)]), []);
}

#[test]
fn a_reset_ends_the_excuses_of_the_state_that_it_replaces() {
    for (cause, property) in [(FAILED_WRITE, Exact), (Altered(11), NeverNegative)] {
        assert!(excused(0, [cause, SummaryRead]).contains(&property));
    }
    for cause in [FAILED_WRITE, Altered(11)] {
        assert_eq!(excused(0, [cause, Altered(10), SummaryRead]), [Monotone]);
    }
}

#[test]
fn a_deletion_excuses_nothing_once_the_start_offset_has_passed_it() {
    assert_eq!(excused(6, [SummaryRead]), [Exact]);
    assert_eq!(excused(5, [SummaryRead]), []);
}
