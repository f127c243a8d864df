//! Tests the conclusions that the documentation draws from the lag models.

use std::collections::BTreeSet;

use isrlab_checker::{Describe, Verdict};
use isrlab_models::check::ModelCell;
use isrlab_models::mirror_lag::{MirrorConstants, MirrorLag, MirrorProfile};
use isrlab_models::share_lag::{ShareAction, ShareConstants, ShareLag, ShareProfile};
use stateright::{Checker, Model, StateRecorder};

use crate::command::results;
use crate::profiles::violated;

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
            .checker()
            .visitor(recorder)
            .spawn_bfs()
            .join();
        let ages = states()
            .into_iter()
            .filter_map(|state| state.reported().and(Some(state.leo_age)));
        assert_eq!(ages.max(), Some(3), "{rule:?}");
    }
    assert!(violated("mirror-lag", "last-polled", "timed", "--records 1").contains("fresh"));
}

#[test]
fn a_summary_says_only_what_was_checked() {
    for (line, said, unsaid) in [
        (
            "mirror-lag --profile proposed-14112",
            "may never reach 0",
            "Use ",
        ),
        (
            "mirror-lag --condition restart",
            "the backlog does too",
            "Use ",
        ),
        (
            "mirror-lag --condition any-order",
            "backlog does not",
            "the backlog does too",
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
fn the_lag_of_released_kafka_is_never_negative() {
    let cells = results("share-lag --profile kafka-4.2 --profile kip-1226 --records 1").matrix;
    let cells = cells
        .iter()
        .filter(|cell| cell.property == "never-negative");
    let verdicts: BTreeSet<_> = cells.map(|cell| cell.verdict).collect();
    assert_eq!(verdicts, [Verdict::Holds].into());
}

#[test]
fn a_combined_condition_takes_both_kinds_of_fault() {
    for (check, kinds) in [
        ("mirror-lag --condition gaps+restart", ["gap", "restart"]),
        (
            "share-lag --condition write-lost+response-lost",
            ["write-lost", "response-lost"],
        ),
    ] {
        let results = results(&format!("{check} --records 1"));
        let has_both_faults = |cell: &&ModelCell| cell.condition.as_deref() != Some("no-fault");
        let cells: Vec<_> = results.matrix.iter().filter(has_both_faults).collect();
        assert!(!cells.is_empty(), "{check}");

        for report in cells.into_iter().map(|cell| results.report(cell)) {
            let is_taken = |kind| {
                report
                    .actions
                    .iter()
                    .any(|action| action.kind == kind && action.taken > 0)
            };
            assert_eq!(kinds.map(is_taken), [true; 2], "{}", report.model);
        }
    }
}

/// Takes the actions with these names, and returns the final lag and backlog.
fn lag_and_backlog<M: Describe>(model: &M, kinds: &[&str]) -> [String; 2] {
    let names = model.action_kinds();
    let mut state = model.init_states().remove(0);
    for kind in kinds {
        let mut actions = Vec::new();
        model.actions(&state, &mut actions);
        let action = actions
            .into_iter()
            .find(|action| names[model.action_kind(action)] == *kind);
        state = model.next_state(&state, action.expect(kind)).expect(kind);
    }
    let variables = model.variables(&state);
    ["reported lag", "backlog"].map(|name| {
        let variable = variables.iter().find(|variable| variable.name == name);
        variable.expect(name).value.to_string()
    })
}

#[test]
fn a_mirror_can_copy_hundreds_of_records() {
    let profile = MirrorProfile::Plain("corrected-14112".parse().unwrap());
    let model = MirrorLag::new(profile, MirrorConstants::no_fault(600));
    let poll = ["serve-poll", "poll-returns"];
    let steps = [&["produce"; 600][..], &poll, &["acknowledge"; 290], &poll].concat();
    assert_eq!(lag_and_backlog(&model, &steps), ["310", "310"]);
}

#[test]
fn a_share_group_can_reject_hundreds_of_records() {
    let model = ShareLag::new(ShareProfile::Kip1226, ShareConstants::no_fault(600));
    let rejections = ["acquire", "reject", "write-arrives"].repeat(290);
    let steps = [&["produce"; 600][..], &rejections, &["first-reading"]].concat();
    assert_eq!(lag_and_backlog(&model, &steps), ["310", "310"]);
}

#[test]
fn a_leader_reads_altered_state_again_while_failovers_remain() {
    let constants = ShareConstants {
        failovers: 1,
        alterations: 1,
        ..ShareConstants::no_fault(1)
    };
    let model = ShareLag::new(ShareProfile::Kip1226, constants);
    let altered = model.next_state(&model.init_states()[0], ShareAction::Alter { offset: 0 });
    let mut actions = Vec::new();
    model.actions(&altered.unwrap(), &mut actions);
    assert!(actions.contains(&ShareAction::ReadAgain) && actions.contains(&ShareAction::FailOver));
}

#[test]
fn a_fail_over_has_three_deliveries_unless_the_user_sets_them() {
    for (option, limit) in [("", "limit 3"), ("--deliveries 2", "limit 2")] {
        let line =
            format!("share-lag --profile kip-1226 --condition fail-over --records 1 {option}");
        let results = results(&line);
        assert!(results.reports[0].bound.contains(limit), "{line}");
        assert!(results.reports[1].bound.contains("limit 2"), "{line}");
    }
}

#[test]
fn more_writes_or_deliveries_give_more_states() {
    let states = |bounds: &str| {
        let line = format!("share-lag --condition no-fault --records 1 {bounds}");
        results(&line).reports[0].distinct_states
    };
    assert!(states("") < states("--deliveries 3"));
    assert!(states("--deliveries 3") < states("--deliveries 3 --writes 3"));
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn only_kafka_19859_moves_the_start_offset_back_while_a_record_is_in_flight() {
    let is_violated = ["bug-19859", "kafka-4.4"].map(|profile| {
        let line =
            format!("share-lag --profile {profile} --condition deletion --records 3 --writes 1");
        let cells = results(&line).matrix;
        let cell = cells
            .iter()
            .find(|cell| cell.property == "start-offset-in-log");
        cell.unwrap().verdict == Verdict::Violated
    });
    assert_eq!(is_violated, [true, false]);
}

#[test]
fn a_deletion_and_a_second_fault_stall_a_partition_unless_it_has_the_fix() {
    for fault in ["fail-over", "write-lost"] {
        let verdicts = ["kafka-4.4", "fixed-deletion"].map(|profile| {
            let line =
                format!("share-lag --profile {profile} --condition deletion+{fault} --writes 1");
            let cells = results(&line).matrix;
            cells
                .iter()
                .find(|cell| cell.property == "skips-deleted")
                .unwrap()
                .verdict
        });
        assert_eq!(verdicts, [Verdict::Violated, Verdict::Holds], "{fault}");
    }
}
