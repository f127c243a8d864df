//! Removes each rule from KIP-320, and adds each to KIP-279. Every rule is needed, and none is enough on its own.

use isrlab_checker::{Limits, check};
use isrlab_models::replication::{
    CommitTracking, Constants, Fencing, Replication, ReplicationProfile, Rules, TruncateWhen,
};
use isrlab_protocol::FollowerTruncation;

/// Lengths of the shortest counterexamples, in the order of the properties: weak ISR, strong ISR, no
/// divergence, committed is forever.
fn lengths(rules: Rules) -> [Option<usize>; 4] {
    let model = Replication::with_rules(
        "ablation",
        rules,
        Constants::new(3, 2, 2, 2),
        CommitTracking::Tracked,
    );
    let report = check(&model.expect("fits"), &Limits::default(), &mut |_| ());
    assert!(report.is_complete());
    let lengths: Vec<_> = report
        .properties
        .iter()
        .map(|property| property.counterexample_states())
        .collect();
    lengths.try_into().expect("four properties")
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn each_rule_of_kip_320_is_needed() {
    let all = ReplicationProfile::Kip320.rules();
    assert_eq!(lengths(all), [None; 4]);
    let without = [
        (
            Rules {
                fetch: Fencing::None,
                ..all
            },
            [Some(13), None, None, None],
        ),
        (
            Rules {
                high_watermark: Fencing::None,
                ..all
            },
            [Some(13), Some(13), None, None],
        ),
        (
            Rules {
                isr: Fencing::None,
                ..all
            },
            [Some(15), Some(15), None, None],
        ),
        (
            Rules {
                expand_waits_for_own_epoch: false,
                ..all
            },
            [Some(14), Some(12), Some(18), Some(14)],
        ),
        (
            Rules {
                truncate_when: TruncateWhen::BecomingFollower,
                ..all
            },
            [Some(14), Some(14), None, None],
        ),
        (
            Rules {
                truncate_when: TruncateWhen::Fetching,
                ..all
            },
            [Some(10), Some(10), Some(14), Some(12)],
        ),
        (
            Rules {
                truncation: FollowerTruncation::ToHighWatermark,
                ..all
            },
            [Some(12), Some(12), Some(17), Some(14)],
        ),
        (
            Rules {
                truncation: FollowerTruncation::EpochEnd,
                ..all
            },
            [Some(14), Some(14), None, None],
        ),
    ];
    for (rules, expected) in without {
        assert_eq!(lengths(rules), expected, "{rules:?}");
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn no_rule_of_kip_320_alone_fixes_kip_279() {
    let before = ReplicationProfile::Kip279.rules();
    let with = [
        Rules {
            fetch: Fencing::LeaderEpoch,
            ..before
        },
        Rules {
            high_watermark: Fencing::LeaderEpoch,
            ..before
        },
        Rules {
            isr: Fencing::LeaderEpoch,
            ..before
        },
        Rules {
            expand_waits_for_own_epoch: true,
            ..before
        },
        Rules {
            truncate_when: TruncateWhen::BecomingFollowerOfSameEpoch,
            ..before
        },
    ];
    for rules in with {
        let [weak, strong, ..] = lengths(rules);
        assert!(weak.is_some() && strong.is_some(), "{rules:?}");
    }
}
