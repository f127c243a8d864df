//! Tests the conclusions that the documentation draws from the expected results of the lag models.

use std::collections::BTreeSet;

use isrlab_checker::Verdict;
use isrlab_models::check::table;
use isrlab_models::mirror_lag::{MirrorConstants, MirrorLag, MirrorProfile};
use isrlab_models::share_lag::{ShareAction, ShareConstants, ShareLag, ShareProfile};
use stateright::{Checker, Model, StateRecorder};

use crate::command::results;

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

#[test]
fn the_bound_on_the_age_of_an_end_offset_is_exact() {
    for rule in MirrorProfile::ALL
        .into_iter()
        .filter(|rule| rule.name() != "last-polled")
    {
        let constants = MirrorConstants {
            timed: true,
            ..MirrorConstants::no_fault(1)
        };
        let (recorder, states) = StateRecorder::new_with_accessor();
        MirrorLag::new(rule, constants)
            .unwrap()
            .checker()
            .visitor(recorder)
            .spawn_bfs()
            .join();
        let ages = states()
            .into_iter()
            .filter_map(|state| state.reported().and(Some(state.leo_age)));
        assert_eq!(ages.max(), Some(3), "{rule:?}");
    }
    assert!(violated("mirror-lag last-polled, 3 records, timed").contains("fresh"));
}

#[test]
fn a_summary_says_only_what_was_checked() {
    for (line, said, unsaid) in [
        ("mirror-lag --profile proposed-14112", "can stay 1", "Use "),
        ("mirror-lag --condition restart", "That is right", "Use "),
        (
            "mirror-lag --condition any-order",
            "backlog does not",
            "That is right",
        ),
        ("mirror-lag --max-states 10", "", "is monotone"),
        (
            "share-lag --profile broken-no-fencing --condition no-fault",
            "is monotone",
            "Use ",
        ),
    ] {
        let summary = results(line).summary.join(" ");
        assert!(
            summary.contains(said) && !summary.contains(unsaid),
            "{line}: {summary}"
        );
    }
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
        ..ShareConstants::no_fault(1)
    };
    let model = ShareLag::new(ShareProfile::Kip1226, constants).unwrap();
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
    assert!(extra("bug-19859", "2 records, 1 log start move").contains("start-offset-never-back"));
    assert!(extra("bug-18494", "2 records, 1 fail-over").contains("no-record-lost"));
    assert!(extra("bug-19476", "2 records, 1 lost write").contains("acquired-until-expiry"));
    assert!(extra("broken-no-fencing", "2 records, 1 fail-over").contains("never-understated"));
    assert!(extra("broken-read-order", "2 records").contains("never-negative"));
}
