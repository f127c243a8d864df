//! Compares each formula in `docs/findings/isr.md` with the table of expected results, over the
//! whole grid.

use isrlab_checker::Limits;
use isrlab_models::isr::{
    Behaviour, Graph, Measure, Predicted, Setting, Start, TABLE, default_settings, expected,
    grid_settings,
};
use isrlab_sim::protocol::IsrCriterion::{
    self, EpochStart, EqualLeo, MaxMessages, Post4485, Pre4485, Proposed4485,
};
use isrlab_sim::protocol::NewLeaderReset;

const PAGE: &str = include_str!("../../../docs/findings/isr.md");

const MERGED: &[IsrCriterion] = &[Post4485, EpochStart, EqualLeo];

/// A table cell of the page, with the settings that it is about.
struct Cell {
    /// The row as the page has it.
    row: &'static str,
    measure: Measure,
    criteria: &'static [IsrCriterion],
    start: Start,
    behaviour: Behaviour,
    /// A further condition on the setting.
    only_if: fn(&Setting) -> bool,
    says: fn(Numbers) -> Predicted,
}

/// D, P, F, w, M and n.
#[derive(Clone, Copy)]
struct Numbers {
    d: u32,
    p: u32,
    f: u32,
    w: u32,
    m: u32,
    n: u32,
}

fn numbers(setting: &Setting) -> Numbers {
    let Setting {
        lag,
        period,
        gap,
        writes,
        messages_max,
        followers,
        ..
    } = *setting;
    let [d, p, f, w, m, n] = [lag, period, gap, writes, messages_max, followers].map(u32::from);
    Numbers { d, p, f, w, m, n }
}

fn exactly(value: u32) -> Predicted {
    Predicted::Exactly(u8::try_from(value).expect("small"))
}

fn yes(condition: bool) -> Predicted {
    exactly(condition.into())
}

fn any(_: &Setting) -> bool {
    true
}

fn one(setting: &Setting) -> bool {
    setting.followers == 1
}

const REMOVED: &str = "| It is removed if | F > D or w(2F + 1) > M | always | F > D | 2F > D |";
const LAST_READ: &str =
    "| Time since it last read up to the LEO | see below | 0 | D + 1 | max(0, D + 1 − F) |";
const HELD: &str = "| Any member | D + P | D + P | D + P | D + P |";
const HELD_DILIGENT: &str =
    "| Diligent member | min(F, D + P) | min(F, D + P) | min(F, D + P) | min(F, D + P) |";
const KNOWN: &str = "| Any member, as the leader knows | D + P + n·P·(⌊D/P⌋ + 1) | D + P | D + P + n·P·(⌊D/P⌋ + 1) \
                     | no limit |";
const KNOWN_DILIGENT: &str = "| Diligent member, as the leader knows (n = 1) | min(2F, D + P + P·(⌊D/P⌋ + 1)) \
                              | min(2F, D + P) | min(2F, D + P + P·(⌊D/P⌋ + 1)) | min(2F, max(D, F) + P) |";
const BACK: &str = "| After a removal | no limit | no limit | no limit | 2F if 2F ≤ D |";
const BACK_ELECTED: &str =
    "| After an election | no limit | no limit | no limit | 3F − 1 if 2F ≤ D |";
const QUIET: &str = "| It has every record | F | F | F | F |";
const QUIET_KNOWN: &str = "| The leader knows it | 2F | 2F | 2F | 2F |";
const ALONE: &str = "| Any | 0 | 0 | 0 | no limit |";
const ALONE_DILIGENT: &str = "| One, diligent | 0 | 0 | 0 | F |";

fn cells() -> Vec<Cell> {
    use Behaviour::{Any, Diligent, Returning};
    use Measure as M;
    use Start::{Election, Established};
    let cell = |row, measure, criteria, start, behaviour, only_if, says| Cell {
        row,
        measure,
        criteria,
        start,
        behaviour,
        only_if,
        says,
    };
    let all: &[IsrCriterion] = &IsrCriterion::ALL;
    let alone: &[IsrCriterion] = &[MaxMessages, Pre4485, Proposed4485];
    let counted: &[IsrCriterion] = &[MaxMessages, Proposed4485];
    vec![
        cell(
            REMOVED,
            M::DiligentRemoved,
            &[MaxMessages],
            Established,
            Diligent,
            any,
            |x| yes(x.f > x.d || x.w * (2 * x.f + 1) > x.m),
        ),
        cell(
            REMOVED,
            M::DiligentRemoved,
            &[Pre4485],
            Established,
            Diligent,
            any,
            |_| yes(true),
        ),
        cell(
            REMOVED,
            M::DiligentRemoved,
            &[Proposed4485],
            Established,
            Diligent,
            any,
            |x| yes(x.f > x.d),
        ),
        cell(
            REMOVED,
            M::DiligentRemoved,
            MERGED,
            Established,
            Diligent,
            any,
            |x| yes(2 * x.f > x.d),
        ),
        cell(HELD, M::BehindByHeld, all, Established, Any, any, |x| {
            exactly(x.d + x.p)
        }),
        cell(
            HELD_DILIGENT,
            M::BehindByHeld,
            all,
            Established,
            Diligent,
            any,
            |x| exactly(x.f.min(x.d + x.p)),
        ),
        cell(
            KNOWN,
            M::BehindByKnown,
            counted,
            Established,
            Any,
            any,
            |x| exactly(x.d + x.p + x.n * x.p * (x.d / x.p + 1)),
        ),
        cell(
            KNOWN,
            M::BehindByKnown,
            &[Pre4485],
            Established,
            Any,
            any,
            |x| exactly(x.d + x.p),
        ),
        cell(
            KNOWN,
            M::BehindByKnown,
            MERGED,
            Established,
            Any,
            any,
            |_| Predicted::Unbounded,
        ),
        cell(
            KNOWN_DILIGENT,
            M::BehindByKnown,
            counted,
            Established,
            Diligent,
            one,
            |x| exactly((2 * x.f).min(x.d + x.p + x.p * (x.d / x.p + 1))),
        ),
        cell(
            KNOWN_DILIGENT,
            M::BehindByKnown,
            &[Pre4485],
            Established,
            Diligent,
            one,
            |x| exactly((2 * x.f).min(x.d + x.p)),
        ),
        cell(
            KNOWN_DILIGENT,
            M::BehindByKnown,
            MERGED,
            Established,
            Diligent,
            one,
            |x| exactly((2 * x.f).min(x.d.max(x.f) + x.p)),
        ),
        cell(
            LAST_READ,
            M::ReadBeforeRemoval,
            &[Pre4485],
            Established,
            Diligent,
            any,
            |_| exactly(0),
        ),
        cell(
            LAST_READ,
            M::ReadBeforeRemoval,
            &[Proposed4485],
            Established,
            Diligent,
            any,
            |x| {
                if x.f > x.d {
                    exactly(x.d + 1)
                } else {
                    Predicted::Never
                }
            },
        ),
        cell(
            LAST_READ,
            M::ReadBeforeRemoval,
            MERGED,
            Established,
            Diligent,
            any,
            |x| {
                if 2 * x.f > x.d {
                    exactly((x.d + 1).saturating_sub(x.f))
                } else {
                    Predicted::Never
                }
            },
        ),
        cell(BACK, M::Outside, alone, Established, Returning, any, |_| {
            Predicted::Unbounded
        }),
        cell(BACK, M::Outside, MERGED, Established, Returning, any, |x| {
            if 2 * x.f > x.d {
                Predicted::Unbounded
            } else {
                exactly(2 * x.f)
            }
        }),
        cell(
            BACK_ELECTED,
            M::Outside,
            alone,
            Election,
            Diligent,
            any,
            |_| Predicted::Unbounded,
        ),
        cell(
            BACK_ELECTED,
            M::Outside,
            MERGED,
            Election,
            Diligent,
            any,
            |x| {
                if 2 * x.f > x.d {
                    Predicted::Unbounded
                } else {
                    exactly(3 * x.f - 1)
                }
            },
        ),
        cell(
            QUIET,
            M::DrainByHeld,
            all,
            Established,
            Returning,
            any,
            |x| exactly(x.f),
        ),
        cell(
            QUIET_KNOWN,
            M::DrainByKnown,
            all,
            Established,
            Returning,
            any,
            |x| exactly(2 * x.f),
        ),
        cell(
            ALONE,
            M::AloneUncommitted,
            alone,
            Established,
            Any,
            any,
            |_| exactly(0),
        ),
        cell(
            ALONE,
            M::AloneUncommitted,
            MERGED,
            Established,
            Any,
            any,
            |_| Predicted::Unbounded,
        ),
        cell(
            ALONE_DILIGENT,
            M::AloneUncommitted,
            MERGED,
            Established,
            Diligent,
            |setting| one(setting) && 2 * setting.gap > setting.lag,
            |x| exactly(x.f),
        ),
    ]
}

#[test]
fn the_formulas_of_the_page_are_those_of_the_table() {
    let plain: Vec<Setting> = grid_settings()
        .into_iter()
        .filter(|setting| setting.reads.is_none())
        .collect();
    for cell in cells() {
        assert!(
            PAGE.contains(cell.row),
            "docs/findings/isr.md should have the row\n{}",
            cell.row
        );
        let about = plain.iter().filter(|setting| {
            cell.criteria.contains(&setting.criterion)
                && setting.start == cell.start
                && setting.behaviour == cell.behaviour
                && (cell.only_if)(setting)
        });
        let mut compared = 0;
        for setting in about {
            // A special line may speak before a formula: of an election, or of F far above D.
            let line = expected(setting, cell.measure).expect("the table speaks of the grid");
            assert_eq!(
                (cell.says)(numbers(setting)),
                line.predict(setting),
                "{setting}: {}: {}",
                cell.row,
                line.formula
            );
            compared += 1;
        }
        assert!(compared > 20, "{}: {compared} settings", cell.row);
    }
}

#[test]
fn the_claims_of_the_page_are_those_of_the_table() {
    let says = |text: &str| {
        assert!(
            PAGE.contains(text),
            "docs/findings/isr.md should say: {text}"
        )
    };
    let value = |criterion, reset, start, behaviour, measure| {
        let setting = Setting {
            start,
            behaviour,
            reset,
            ..Setting::of(criterion)
        };
        expected(&setting, measure)
            .expect("in the table")
            .predict(&setting)
    };
    let as_written = |criterion, reset, start| {
        value(
            criterion,
            reset,
            start,
            Behaviour::Any,
            Measure::KnownBelowHighWatermark,
        )
    };
    // D = 4 and P = 2.
    assert_eq!(
        as_written(Post4485, NewLeaderReset::ForgetAll, Start::Election),
        exactly(1)
    );
    assert_eq!(
        as_written(Post4485, NewLeaderReset::IsrNow, Start::Election),
        exactly(6)
    );
    assert_eq!(
        as_written(Proposed4485, NewLeaderReset::KeepTimes, Start::Election),
        exactly(6)
    );
    assert_eq!(
        as_written(Proposed4485, NewLeaderReset::KeepTimes, Start::Established),
        exactly(0)
    );
    says("as merged: at most P − 1 ago; as released: at most D + P ago");
    let at_removal = |criterion, behaviour| {
        value(
            criterion,
            NewLeaderReset::IsrNow,
            Start::Established,
            behaviour,
            Measure::ReadBeforeRemoval,
        )
    };
    assert_eq!(at_removal(Proposed4485, Behaviour::Any), exactly(5));
    says("| at least D + 1 ago, as promised |");
    assert_eq!(at_removal(Post4485, Behaviour::Any), exactly(0));
    says("| perhaps in the same tick;");
    let returning = |criterion, measure| {
        value(
            criterion,
            NewLeaderReset::IsrNow,
            Start::Established,
            Behaviour::Returning,
            measure,
        )
    };
    assert_eq!(
        returning(Proposed4485, Measure::Outside),
        Predicted::Unbounded
    );
    assert_eq!(returning(Post4485, Measure::Outside), exactly(4));
    says("| no limit, for any F | at most 2F, if 2F ≤ D; else no limit |");
    assert_eq!(returning(Pre4485, Measure::Removals), Predicted::Unbounded);
    assert_eq!(returning(Proposed4485, Measure::Removals), exactly(0));
    assert_eq!(returning(Post4485, Measure::Removals), exactly(1));
    says("| no limit, for every F | never, if F ≤ D | at most once, if 2F ≤ D; else no limit |");
}

#[test]
fn the_page_names_the_size_of_the_grid_and_every_formula_of_slow_followers() {
    let settings = grid_settings().len();
    assert!(
        (11_500..12_500).contains(&settings) && PAGE.contains("some 12,000 settings"),
        "{settings}"
    );
    let back = "F·(2 + ⌈(K + w − b)/(b − wF)⌉)";
    assert!(PAGE.contains(back) && TABLE.iter().any(|line| line.formula.starts_with(back)));
    assert!(PAGE.contains("`max-messages` keeps it only if w(2F + 1) ≤ M"));
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_page_names_the_smallest_and_the_largest_state_space() {
    let size = |setting: &Setting| {
        Graph::explore(setting, &Limits::default())
            .expect("no limit")
            .states()
            .len()
    };
    let sizes: Vec<usize> = default_settings().iter().map(size).collect();
    let (least, most) = (
        sizes.iter().min().expect("some"),
        sizes.iter().max().expect("some"),
    );
    let said = format!(
        "({least} to {},{:03} states at D = 4)",
        most / 1_000,
        most % 1_000
    );
    assert!(
        PAGE.contains(&said),
        "docs/findings/isr.md should say {said}"
    );
}
