//! Tests of a leader with three replicas. Unless a test says otherwise, the leader is in slot 0.

use super::*;
use crate::IsrProfile;
use crate::membership::IsrRule;
use crate::profile::Defect;
use crate::{LogOffsets, Profile};

const NOW: TimeMs = TimeMs(1_000_000);

fn settings(isr_profile: IsrProfile, min_insync_replicas: u32) -> LeaderSettings<'static> {
    LeaderSettings {
        min_insync_replicas,
        ..LeaderSettings::built_in(&Profile::of_isr(isr_profile))
    }
}

/// Returns a new leader whose ISR consists of the first `isr_size` slots.
fn leader(settings: &LeaderSettings, isr_size: usize) -> PartitionLeader<3> {
    let mut leader = PartitionLeader::new(3, 0, NOW);
    leader.become_leader(settings, ReplicaSet::first(isr_size), NOW);
    leader
}

#[test]
fn under_min_isr_is_strictly_fewer() {
    let settings = settings(IsrProfile::Post4485, 2);
    for (isr_size, under) in [(1, true), (2, false), (3, false)] {
        let mut leader = leader(&settings, isr_size);
        assert_eq!(
            leader.is_under_min_isr(&settings),
            under,
            "{isr_size} in sync"
        );
        let refused = leader.append(&settings, 1, Acks::All, NOW).is_err();
        assert_eq!(refused, under);
        assert_eq!(leader.log_end_offset(), i64::from(!under));
        assert!(leader.append(&settings, 1, Acks::Leader, NOW).is_ok());
    }
}

#[test]
fn a_leader_epoch_begins_and_ends() {
    let settings = settings(IsrProfile::EqualLeo, 1);
    let mut leader = PartitionLeader::<3>::new(3, 1, NOW);
    assert!(!leader.is_leading() && leader.isr().is_empty());
    assert_eq!(leader.epoch_start_offset(), UNKNOWN_OFFSET);
    let refused = leader.append(&settings, 1, Acks::Leader, NOW);
    assert_eq!(refused, Err(ProduceError::NotLeaderOrFollower));

    leader.set_log(LogOffsets {
        log_end_offset: 7,
        high_watermark: 4,
    });
    leader.become_leader(&settings, ReplicaSet::first(3), NOW);
    assert!(leader.is_leading());
    assert_eq!((leader.epoch_start_offset(), leader.slot()), (7, 1));
    assert_eq!(leader.follower_slots().collect::<Vec<_>>(), [0, 2]);

    leader.become_follower();
    assert!(!leader.is_leading() && leader.isr().is_empty());
    assert_eq!(
        leader.log(),
        LogOffsets {
            log_end_offset: 7,
            high_watermark: 4
        }
    );
}

#[test]
fn a_sole_leader_commits_immediately() {
    let settings = settings(IsrProfile::Pre4485, 1);
    let mut leader = leader(&settings, 1);
    assert_eq!(leader.append(&settings, 5, Acks::All, NOW), Ok(true));
    assert_eq!(leader.high_watermark(), 5);
    assert!(
        !leader.commit_isr(&settings, leader.isr(), NOW),
        "it rises once"
    );
}

#[test]
fn only_old_versions_update_the_high_watermark_at_every_fetch() {
    // A follower outside the ISR holds the high watermark back while it counts as caught up.
    // After that, the high watermark moves at its next update.
    for (isr_profile, rises) in [(IsrProfile::Post4485, true), (IsrProfile::EqualLeo, false)] {
        let settings = settings(isr_profile, 1);
        let mut leader = leader(&settings, 2);
        leader.append(&settings, 3, Acks::Leader, NOW).unwrap();
        leader.fetch(&settings, 1, 3, NOW);

        let outsider = FollowerState {
            log_end_offset: 0,
            last_caught_up: NOW,
            ..FollowerState::UNKNOWN
        };
        leader.set_follower(2, outsider);
        leader.append(&settings, 1, Acks::Leader, NOW).unwrap();
        leader.fetch(&settings, 1, 4, NOW);
        assert_eq!(leader.high_watermark(), 3);

        let later = NOW + settings.lag.time_max + TimeMs(1);
        let effect = leader.fetch(&settings, 1, 4, later);
        assert_eq!(
            (effect.high_watermark_rose, effect.joined),
            (rises, false),
            "{isr_profile}"
        );
        assert_eq!(leader.high_watermark(), if rises { 4 } else { 3 });
        assert!(
            !leader.fetch(&settings, 1, 4, later).high_watermark_rose,
            "it rises once"
        );
    }
}

/// Kafka 4.1 with a controller, and with these defects added and fixed.
fn kraft(min_insync_replicas: u32, added: &[Defect], fixed: &[Defect]) -> LeaderSettings<'static> {
    let profile = "kafka-4.1"
        .parse::<Profile>()
        .unwrap()
        .with_defects(added, fixed);
    LeaderSettings {
        min_insync_replicas,
        ..LeaderSettings::with_controller(&profile)
    }
}

#[test]
fn below_min_isr_the_high_watermark_moves_only_without_its_guard() {
    for (added, rises) in [(&[][..], false), (&[Defect::NoMinIsrGuard], true)] {
        let settings = kraft(2, added, &[]);
        assert_eq!(
            leader(&settings, 1).append(&settings, 1, Acks::Leader, NOW),
            Ok(rises)
        );
    }
}

#[test]
fn with_kafka_19996_fixed_only_a_caught_up_follower_joins_below_min_isr() {
    let fix = &[Defect::Kafka19996][..];
    for case @ (fixed, min_isr, lag_ms, joins) in [
        (fix, 3, 30_000, true),
        (fix, 3, 30_001, false),
        (fix, 2, 30_001, true),
        (&[], 3, 30_001, true),
    ] {
        let settings = kraft(min_isr, &[], fixed);
        let mut leader = leader(&settings, 2);
        leader.append(&settings, 5, Acks::Leader, NOW).unwrap();
        leader.set_follower(
            2,
            FollowerState {
                last_caught_up: NOW,
                ..FollowerState::UNKNOWN
            },
        );

        assert_eq!(
            leader.fetch(&settings, 2, 4, NOW + TimeMs(lag_ms)).proposed,
            joins,
            "{case:?}"
        );
    }
}

#[test]
fn the_maximal_isr_counts_joining_and_leaving_members() {
    for (proposed_size, under) in [(1, [false, true]), (3, [false, false])] {
        let mut leader = leader(&kraft(1, &[], &[]), 2);
        leader.joining = ReplicaSet::first(proposed_size).without(leader.isr);
        leader.leaving = leader.isr.without(ReplicaSet::first(proposed_size));
        assert_eq!(
            leader.proposed_isr(),
            Some(ReplicaSet::first(proposed_size))
        );
        assert_eq!(
            [2, 3].map(|min_isr| leader.is_maximal_isr_under_min(&kraft(min_isr, &[], &[]))),
            under
        );
    }
}

/// Counts the fetches of each follower, and admits it at its second.
#[derive(Debug)]
struct SecondFetch;

impl IsrRule for SecondFetch {
    fn name(&self) -> &str {
        "second-fetch"
    }

    fn next_state(&self, follower: &FollowerView) -> crate::membership::RuleState {
        [follower.state[0] + 1.0, 0.0, 0.0, 0.0]
    }

    fn joins(&self, follower: &FollowerView, _base: bool) -> bool {
        follower.state[0] == 2.0
    }
}

#[test]
fn a_rule_keeps_state_for_each_follower_until_a_new_leader_starts() {
    let mut settings = settings(IsrProfile::EqualLeo, 1);
    settings.rules.custom = Some(&SecondFetch);
    let mut leader = leader(&settings, 1);
    let fetches =
        |leader: &PartitionLeader<3>| [1, 2].map(|slot| leader.view(&settings, slot, NOW).state[0]);

    let joined = [1, 2, 1].map(|slot| leader.fetch(&settings, slot, 0, NOW).joined);
    assert_eq!(joined, [false, false, true]);

    // Another epoch of the same leader keeps the state.
    leader.become_leader(&settings, leader.isr(), NOW);
    assert_eq!(fetches(&leader), [2.0, 1.0]);

    leader.become_follower();
    leader.become_leader(&settings, ReplicaSet::first(1), NOW);
    assert_eq!(fetches(&leader), [0.0, 0.0]);
}
