//! Tests the conclusions that the documentation draws from the expected results of the lag models.

use std::collections::BTreeSet;

use isrlab_checker::{Engine, Options, Verdict, check};
use isrlab_models::check::table;
use isrlab_models::mirror_lag::{MirrorConstants, MirrorLag, MirrorRule};
use isrlab_models::share_lag::{ShareAction, ShareConstants, ShareLag, ShareVariant};
use stateright::Model;

/// Returns the properties that this model is expected to violate.
fn violated(model: &str) -> BTreeSet<String> {
    let rows: Vec<_> = table()
        .into_iter()
        .filter(|row| row.model == model)
        .collect();
    assert!(!rows.is_empty(), "{model}");
    rows.into_iter()
        .filter(|row| row.verdict == Verdict::Violated)
        .map(|row| row.property)
        .collect()
}

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// Without faults, the corrected rule's only flaw is that its lag is stale.
#[test]
fn the_corrected_rule_is_only_stale() {
    let stale = names(&["never-below-now", "staleness-below-bound"]);
    assert_eq!(
        violated("mirror-lag jira-corrected, 3 source offsets"),
        stale
    );
    assert!(
        violated("mirror-lag jira, 3 source offsets").contains("quiet-ends-true"),
        "it ends at 1"
    );
    assert!(
        violated("mirror-lag last-polled, 3 source offsets").contains("staleness-within-bound")
    );
    assert!(violated("mirror-lag end-offsets, 3 source offsets").contains("never-negative"));
    assert!(
        violated("mirror-lag jira, 3 source offsets, 1 source recreation")
            .contains("never-negative")
    );
    for rule in MirrorRule::ALL {
        let model = format!(
            "mirror-lag {}, 3 source offsets, callbacks in any order",
            rule.name()
        );
        // A flush stores only an offset up to which all records are acknowledged.
        let goes_back = rule.name() != "flushed";
        assert_eq!(
            violated(&model).contains("lro-never-back"),
            goes_back,
            "{model}"
        );
    }
}

#[test]
fn the_share_lag_rises_only_after_a_failed_write() {
    let of = |bound: &str| violated(&format!("share-lag kip-1226, {bound}"));
    let rises: Vec<&str> = [
        "2 records",
        "2 records, 1 fail-over",
        "2 records, 1 failed write",
        "2 records, 1 lost write response",
        "2 records, 1 log start move",
        "2 records, 1 offset reset",
    ]
    .into_iter()
    .filter(|bound| of(bound).contains("quiet-does-not-rise"))
    .collect();
    assert_eq!(
        rises,
        [
            "2 records, 1 failed write",
            "2 records, 1 lost write response"
        ]
    );
    assert_eq!(of("2 records"), names(&["count-never-falls"]));
}

#[test]
fn the_released_share_rules_violate_what_the_kip_does() {
    for row in table() {
        for release in ["kafka-4.2", "kafka-4.4"] {
            let Some(bound) = row
                .model
                .strip_prefix(&format!("share-lag {release}, 2 records"))
            else {
                continue;
            };
            let kip = violated(&format!("share-lag kip-1226, 2 records{bound}"));
            assert_eq!(
                row.verdict == Verdict::Violated,
                kip.contains(&row.property),
                "{}",
                row.model
            );
            assert!(!kip.contains("never-negative"), "{bound}");
        }
    }
}

#[test]
fn a_leader_reads_altered_state_again_while_failovers_remain() {
    let constants = ShareConstants {
        failovers: 1,
        alterations: 1,
        ..ShareConstants::plain(1)
    };
    let model = ShareLag::new(ShareVariant::Kip1226, constants).unwrap();
    let altered = model.next_state(&model.init_states()[0], ShareAction::Alter { offset: 0 });
    let mut actions = Vec::new();
    model.actions(&altered.unwrap(), &mut actions);
    assert!(actions.contains(&ShareAction::ReadAgain) && actions.contains(&ShareAction::FailOver));
}

#[test]
fn each_defect_has_a_counterexample() {
    let extra = |variant: &str, bound: &str| {
        let with = violated(&format!("share-lag {variant}, {bound}"));
        let without = violated(&format!("share-lag kip-1226, {bound}"));
        with.difference(&without).cloned().collect::<BTreeSet<_>>()
    };
    assert!(
        extra("start-offset-moves-back", "2 records, 1 log start move")
            .contains("start-offset-never-back")
    );
    assert!(extra("loses-acquired", "2 records, 1 fail-over").contains("no-record-lost"));
    assert!(extra("no-fencing", "2 records, 1 fail-over").contains("never-understated"));
    assert!(extra("end-offset-first", "2 records").contains("never-negative"));
}

#[test]
fn both_engines_agree() {
    let stateright = Options {
        engine: Engine::Stateright,
        ..Options::default()
    };
    let mirror = MirrorConstants {
        gaps: 1,
        restarts: 1,
        ..MirrorConstants::plain(2)
    };
    let mirror = MirrorLag::new(MirrorRule::ALL[1], mirror).unwrap();
    let share = ShareConstants {
        failovers: 1,
        log_moves: 1,
        ..ShareConstants::plain(1)
    };
    let share = ShareLag::new(ShareVariant::Kip1226, share).unwrap();
    let pairs = [
        (
            check(&mirror, &Options::default(), &mut |_| ()),
            check(&mirror, &stateright, &mut |_| ()),
        ),
        (
            check(&share, &Options::default(), &mut |_| ()),
            check(&share, &stateright, &mut |_| ()),
        ),
    ];
    for (fast, reference) in pairs {
        assert_eq!(
            fast.distinct_states, reference.distinct_states,
            "{}",
            fast.model
        );
        for (a, b) in fast.properties.iter().zip(&reference.properties) {
            assert_eq!(
                (a.verdict, a.premise_states),
                (b.verdict, b.premise_states),
                "{}",
                a.name
            );
            assert_eq!(
                a.counterexample_states(),
                b.counterexample_states(),
                "{}",
                a.name
            );
        }
    }
}
