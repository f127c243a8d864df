//! Compares the exact bounds with their formulas, and tests their confirmation.
//! `docs/findings/isr.md` explains the letters.

use isrlab_models::isr::properties::{self, G1, LEAVES_ISR, NO_FLAPPING, REJOINS_ISR};
use isrlab_models::isr::{
    Behaviour, Bound, Graph, InitialStates, Mismatch, PropertyGroup, SearchBudget, Setting,
    exact_bound, verify,
};
use isrlab_protocol::IsrProfile::{self, *};
use isrlab_protocol::NewLeaderReset;
use itertools::{Itertools, iproduct};
use proptest::prelude::*;
use snapbox::assert_data_eq;

use crate::command::results;

pub(crate) const UNBOUNDED: u16 = u16::MAX;

/// The searches of a default check.
const SEARCHES: [(Behaviour, PropertyGroup); 4] = [
    (Behaviour::Any, PropertyGroup::Safety),
    (Behaviour::Diligent, PropertyGroup::Membership),
    (Behaviour::Returning, PropertyGroup::Membership),
    (Behaviour::Any, PropertyGroup::RecordAge),
];

fn graph(setting: &Setting) -> Graph {
    Graph::explore(setting, &SearchBudget::unlimited()).expect("no limit")
}

/// Returns the bound that follows from reading the rule, or `None` if there is no closed formula.
fn formula(setting: &Setting, name: &str) -> Option<u16> {
    let [lag, period, gap, writes, messages] = [
        setting.lag,
        setting.period,
        setting.gap,
        setting.writes,
        setting.messages_max,
    ]
    .map(u16::from);
    let rule = setting.isr_profile;
    let merged = matches!(rule, Post4485 | EpochStart | EqualLeo);
    let removable = match rule {
        MaxMessages => gap > lag || writes * (2 * gap + 1) > messages,
        // One record before each fetch is enough.
        Pre4485 => true,
        Proposed4485 => gap > lag,
        // A fetch only proves that the follower was caught up at the fetch before it.
        Post4485 | EpochStart | EqualLeo => 2 * gap > lag,
    };
    let resets_members = merged && setting.reset != NewLeaderReset::ForgetAll;
    Some(match name {
        "has-committed" | "high-watermark-advances" | "monotone" | "g1" => 0,
        "stays-in-isr" => removable.into(),
        // Of two followers, one can join with an old caught-up time while the other holds the high watermark back.
        "new-leader" if rule == MaxMessages => return None,
        "new-leader" => (removable || !resets_members || setting.followers == 2).into(),
        // The counter is 1 for a member, and 2 at its removal.
        "new-leader-keeps-isr" => 1 + u16::from(removable),
        "commits-resume" if rule == MaxMessages => return None,
        // A second slow follower can join while the first holds the high watermark back.
        "commits-resume" | "g1-strict" if rule == Proposed4485 && setting.followers == 2 => {
            return None;
        }
        "commits-resume" if merged && setting.followers == 2 => return None,
        // One more fetch counts as caught up, just before the check that would remove the follower.
        "commits-resume" | "g1-strict" if rule == Proposed4485 => {
            lag + period + (lag + 1).next_multiple_of(period)
        }
        // An idle leader does not evaluate its high watermark, so a slow follower can join long after an append.
        "g1-strict" if merged || rule == MaxMessages => UNBOUNDED,
        // The first check after the lag time removes it.
        "leaves-isr" | "commits-resume" | "g1-strict" => lag + period,
        // Another member must hold the high watermark back.
        "earlier-commits" => {
            (setting.followers == 2 && !matches!(rule, EpochStart | EqualLeo)).into()
        }
        // The high watermark waits for it from its second fetch on, so it joins at its third.
        "rejoins-isr" if merged && !removable => 2 * gap,
        "rejoins-isr" => UNBOUNDED,
        "no-flapping" if removable => UNBOUNDED,
        "no-flapping" | "g2-at-removal" if rule == MaxMessages => return None,
        "no-flapping" => 1,
        "g2" | "g2-at-removal" => lag + 1,
        "no-instant-rejoin" => 1,
        "tolerates" if rule == MaxMessages => return None,
        // A tick is one step of the leader's clock here, so no removal lies between two ticks.
        "tolerates" => lag + 1,
        // One fetch reads all records, and the next confirms them.
        "lag-drains" => 2 * gap,
        "commits-alone" if merged => UNBOUNDED,
        "commits-alone" => 0,
        name => panic!("{name} has no formula"),
    })
}

fn small_setting(followers: u8, largest: u8) -> impl Strategy<Value = Setting> {
    let rules = prop::sample::select(&IsrProfile::ALL[..]);
    (rules, prop::array::uniform4(1..=largest), 1..=3 - followers).prop_map(
        move |(rule, [lag, period, gap, messages_max], writes)| Setting {
            followers,
            lag,
            period: period.min(lag + 1),
            gap,
            messages_max,
            writes,
            ..Setting::of(rule)
        },
    )
}

/// Compares each bound that has a formula, in all searches of a default check.
fn compare_with_formulas(setting: &Setting) -> Result<(), TestCaseError> {
    for (start, (behaviour, focus)) in iproduct!(InitialStates::ALL, SEARCHES) {
        let setting = Setting {
            start,
            behaviour,
            focus,
            ..setting.clone()
        };
        let graph = graph(&setting);
        for counter in properties::ALL
            .into_iter()
            .filter(|counter| counter.applies_to(&setting))
        {
            let name = counter.info.name;
            if let Some(expected) = formula(&setting, name) {
                let bound = exact_bound(&graph, counter, &SearchBudget::unlimited()).unwrap();
                prop_assert_eq!(bound.size(), Some(expected), "{} in {}", name, setting);
            }
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn one_follower_has_the_bounds_of_the_formulas(setting in small_setting(1, 3)) {
        compare_with_formulas(&setting)?;
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "a large search: .ci/full searches"]
    fn the_bounds_follow_their_formulas(setting in prop_oneof![4 => small_setting(1, 6), 1 => small_setting(2, 2)]) {
        compare_with_formulas(&setting)?;
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_documented_results_are_those_of_all_rules() {
    let results = results("isr --all");
    let mut table = csv::Writer::from_writer(Vec::new());
    let mut write = |row: [&str; 4]| table.write_record(row).unwrap();
    write(["model", "property", "verdict", "bound"]);
    for cell in &results.matrix {
        let bound = cell.value.as_deref().into_iter().chain(cell.unit).join(" ");
        write([&cell.model, &cell.property, cell.verdict.name(), &bound]);
    }
    let table = String::from_utf8(table.into_inner().unwrap()).unwrap();
    assert_data_eq!(table, snapbox::file!["../../expected/isr.csv"].raw());
}

/// Compares each bound with hidden followers with that of two real ones. Returns the number of comparisons.
fn compare_hidden_with_real(rules: &[IsrProfile], lag: u8) -> usize {
    let mut compared = 0;
    for (&rule, start, (behaviour, focus)) in iproduct!(rules, InitialStates::ALL, SEARCHES) {
        let base = Setting {
            start,
            behaviour,
            focus,
            gap: lag / 2,
            ..Setting::of(rule).with_lag(lag)
        };
        let hidden = Setting {
            hidden: 1,
            ..base.clone()
        };
        let graphs = [
            graph(&hidden),
            graph(&Setting {
                followers: 2,
                ..base
            }),
        ];

        for counter in properties::ALL
            .into_iter()
            .filter(|counter| counter.applies_to(&hidden))
        {
            let bound = |graph| {
                exact_bound(graph, counter, &SearchBudget::unlimited())
                    .unwrap()
                    .size()
                    .unwrap()
            };
            let [abstract_bound, real_bound] = graphs.each_ref().map(bound);
            let agrees = match counter.info.name {
                // With hidden followers, it counts blocked commits.
                "commits-resume" => (abstract_bound == UNBOUNDED) == (real_bound == UNBOUNDED),
                // Hidden followers can leave a record uncommitted forever. Both bounds are violations.
                "g1-strict" => abstract_bound >= real_bound && real_bound > u16::from(lag),
                _ => abstract_bound == real_bound,
            };
            assert!(
                agrees,
                "{} in {hidden}: {abstract_bound}, but {real_bound} with two followers",
                counter.info.name
            );
            compared += 1;
        }
    }
    compared
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn hidden_followers_have_the_bounds_of_real_ones_with_long_ticks() {
    assert_eq!(compare_hidden_with_real(&[Pre4485, EqualLeo], 2), 31 + 32);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn hidden_followers_have_the_bounds_of_real_ones() {
    assert_eq!(
        compare_hidden_with_real(&IsrProfile::ALL, 4),
        4 * 31 + 2 * 32
    );
}

#[test]
fn stateright_contradicts_a_wrong_bound() {
    let setting = Setting {
        behaviour: Behaviour::Any,
        ..Setting::of(Post4485)
    };
    let counter = LEAVES_ISR;
    for (bound, mismatch) in [
        (Bound::Never, Some(Mismatch::Exceeded)),
        (Bound::Exactly(5), Some(Mismatch::Exceeded)),
        (Bound::Exactly(6), None),
        (
            Bound::Exactly(7),
            Some(Mismatch::NotConfirmed("leaves-isr")),
        ),
    ] {
        assert_eq!(
            verify(&setting, &[(counter, bound)], &SearchBudget::unlimited()).err(),
            mismatch
        );
    }
    let never = verify(&setting, &[(G1, Bound::Never)], &SearchBudget::unlimited());
    assert_eq!(never.err(), Some(Mismatch::NotConfirmed("g1")));
}

#[test]
fn a_cycle_that_does_not_grow_is_contradicted() {
    let setting = Setting {
        behaviour: Behaviour::Returning,
        ..Setting::of(Pre4485)
    };
    let outside = exact_bound(&graph(&setting), REJOINS_ISR, &SearchBudget::unlimited()).unwrap();
    assert!(
        verify(
            &setting,
            &[(REJOINS_ISR, outside.clone())],
            &SearchBudget::unlimited()
        )
        .is_ok()
    );
    // A follower that stays outside is not removed again.
    let removals = verify(
        &setting,
        &[(NO_FLAPPING, outside)],
        &SearchBudget::unlimited(),
    );
    assert_eq!(removals.err(), Some(Mismatch::NoGrowth("no-flapping")));
}
