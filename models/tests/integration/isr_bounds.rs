//! Compares the exact bounds with their formulas, and tests their confirmation.
//! `docs/findings/isr.md` explains the letters.

use isrlab_models::isr::properties::{
    self, G1, LEAVES_ISR, NO_FLAPPING, REJOINS_ISR, STAYS_IN_ISR,
};
use isrlab_models::isr::{
    Behaviour, Bound, Budget, Graph, LimitedReads, Mismatch, Setting, Start, exact_bound, verify,
};
use isrlab_sim::protocol::IsrProfile::{self, *};
use isrlab_sim::protocol::NewLeaderReset;
use itertools::{Itertools, iproduct};
use proptest::prelude::*;
use snapbox::assert_data_eq;

use crate::command::results;

pub(crate) const UNBOUNDED: u16 = u16::MAX;

fn graph(setting: &Setting) -> Graph {
    Graph::explore(setting, &Budget::unlimited()).expect("no limit")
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
        "commits-resume" if rule == MaxMessages => return None,
        // The first check after the lag time removes it.
        "leaves-isr" | "commits-resume" | "g1-strict" => lag + period,
        // The high watermark waits for it from its second fetch on, so it joins at its third.
        "rejoins-isr" if merged && !removable => 2 * gap,
        "rejoins-isr" => UNBOUNDED,
        "no-flapping" if removable => UNBOUNDED,
        "no-flapping" | "g2-at-removal" if rule == MaxMessages => return None,
        "no-flapping" => (merged || setting.start == Start::Election).into(),
        "g2-at-removal" if rule == Proposed4485 => 0,
        "g2" | "g2-at-removal" => lag + 1,
        "no-instant-rejoin" => 1,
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

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_bounds_follow_their_formulas(setting in prop_oneof![4 => small_setting(1, 6), 1 => small_setting(2, 2)]) {
        for (start, behaviour) in iproduct!(Start::ALL, [Behaviour::Diligent, Behaviour::Returning]) {
            let setting = Setting { start, behaviour, ..setting.clone() };
            let graph = graph(&setting);
            for counter in properties::ALL.into_iter().filter(|it| it.applies_to(&setting)) {
                if let Some(expected) = formula(&setting, counter.info.name) {
                    prop_assert_eq!(exact_bound(&graph, counter, &Budget::unlimited()).unwrap().size(), Some(expected), "{} in {}", counter.info.name, setting);
                }
            }
        }
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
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

#[test]
fn a_follower_must_read_the_appends_of_one_more_tick_than_its_gap() {
    for (gap, spare) in iproduct!(1..=2, 0..=1) {
        let reads = Some(LimitedReads {
            records: gap + spare,
            backlog: 8,
        });
        let setting = Setting {
            gap,
            reads,
            ..Setting::of(EqualLeo)
        };
        assert_eq!(
            exact_bound(&graph(&setting), STAYS_IN_ISR, &Budget::unlimited()).unwrap(),
            Bound::Exactly((spare == 0).into())
        );
    }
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
            verify(&setting, &[(counter, bound)], &Budget::unlimited()).err(),
            mismatch
        );
    }
    let never = verify(&setting, &[(G1, Bound::Never)], &Budget::unlimited());
    assert_eq!(never.err(), Some(Mismatch::NotConfirmed("g1")));
}

#[test]
fn a_cycle_that_does_not_grow_is_contradicted() {
    let setting = Setting {
        behaviour: Behaviour::Returning,
        ..Setting::of(Pre4485)
    };
    let outside = exact_bound(&graph(&setting), REJOINS_ISR, &Budget::unlimited()).unwrap();
    assert!(
        verify(
            &setting,
            &[(REJOINS_ISR, outside.clone())],
            &Budget::unlimited()
        )
        .is_ok()
    );
    // A follower that stays outside is not removed again.
    let removals = verify(&setting, &[(NO_FLAPPING, outside)], &Budget::unlimited());
    assert_eq!(removals.err(), Some(Mismatch::NoGrowth("no-flapping")));
}
