//! The predefined lists of settings. D, P, F, w, M, b and K are as in [`Setting`].
//!
//! A *setting* is one ISR rule with one choice of parameters. The *grid* is the large list of
//! settings that combines many small parameter values.

use isrlab_sim::protocol::{IsrCriterion, NewLeaderReset};
use itertools::iproduct;

use super::setting::{Behaviour, LimitedReads, Setting, Start};

/// Returns the settings of `--all`: D = 4, the rule's own P, w = 1 and M = 4.
///
/// They cover gaps up to D / 2, up to D and above; both starts; one and two followers; and limited
/// reads that are faster than, as fast as and slower than the producer.
pub fn default_settings() -> Vec<Setting> {
    let mut settings = Vec::new();
    for criterion in IsrCriterion::ALL {
        for (followers, gaps) in [(1, &[2, 3, 5][..]), (2, &[2][..])] {
            for &gap in gaps {
                let base = Setting {
                    followers,
                    gap,
                    ..Setting::of(criterion)
                };
                settings.extend(with_starts_and_behaviours(base, gap == gaps[0]));
            }
        }
        for (writes, reads) in [(1, 3), (1, 1), (2, 1)] {
            for behaviour in [Behaviour::Diligent, Behaviour::Returning] {
                let reads = Some(LimitedReads {
                    records: reads,
                    backlog: 8,
                });
                settings.push(Setting {
                    behaviour,
                    reads,
                    writes,
                    gap: 1,
                    ..Setting::of(criterion)
                });
            }
        }
    }
    settings
}

/// Returns the settings of `--grid`, which test the formulas.
///
/// D starts at 1. P goes up to D + 1, so that it need not divide D, and F up to D + 2. There are
/// several values of w and M, and limited reads.
pub fn grid_settings() -> Vec<Setting> {
    let mut settings = Vec::new();
    for criterion in IsrCriterion::ALL {
        for (followers, largest_lag) in [(1, 5), (2, 3)] {
            for ((writes, messages_max), lag) in
                iproduct!(loads(criterion, followers), 1..=largest_lag)
            {
                for (period, gap) in iproduct!(1..=lag + 1, 1..=lag + 2) {
                    let base = Setting {
                        followers,
                        writes,
                        messages_max,
                        lag,
                        period,
                        gap,
                        ..Setting::of(criterion)
                    };
                    settings.extend(with_starts_and_behaviours(base, gap == 1));
                }
            }
        }
        settings.extend(limited_grid(criterion));
    }
    settings
}

/// Returns pairs of w and M. Only `max-messages` counts records. For the other rules, w = 2 shows
/// that w has no effect.
fn loads(criterion: IsrCriterion, followers: u8) -> Vec<(u8, u8)> {
    match (criterion, followers) {
        (IsrCriterion::MaxMessages, 1) => {
            vec![
                (1, 1),
                (1, 2),
                (1, 3),
                (1, 4),
                (1, 5),
                (1, 7),
                (2, 2),
                (2, 5),
                (2, 8),
                (3, 7),
            ]
        }
        (IsrCriterion::MaxMessages, _) => vec![(1, 1), (1, 3)],
        (_, 1) => vec![(1, 4), (2, 4)],
        _ => vec![(1, 4)],
    }
}

/// Returns all starts and behaviours. [`Behaviour::Any`] ignores F, so it is only included if
/// `with_any` is true.
pub(super) fn with_starts_and_behaviours(base: Setting, with_any: bool) -> Vec<Setting> {
    let mut settings = Vec::new();
    for start in Start::ALL {
        for (reset, behaviour) in iproduct!(resets(base.criterion, start), Behaviour::ALL) {
            if behaviour != Behaviour::Any || with_any {
                settings.push(Setting {
                    start,
                    reset,
                    behaviour,
                    ..base
                });
            }
        }
    }
    settings
}

/// Returns the resets of new leaders in the versions with this rule. KAFKA-4485 was merged with a
/// reset that KAFKA-4441 replaced before 0.10.2.0, so it has two.
fn resets(criterion: IsrCriterion, start: Start) -> Vec<NewLeaderReset> {
    match (criterion, start) {
        (IsrCriterion::Post4485, Start::Election) => {
            vec![NewLeaderReset::ForgetAll, NewLeaderReset::IsrNow]
        }
        _ => vec![criterion.original_leader_reset()],
    }
}

/// Returns the part of the grid with limited reads.
fn limited_grid(criterion: IsrCriterion) -> Vec<Setting> {
    // Records per fetch (b), records per tick (w) and fetch gap (F).
    let rates = [
        (4, 1, 1),
        (3, 1, 1),
        (2, 1, 1),
        (1, 1, 1),
        (4, 1, 2),
        (3, 1, 2),
        (2, 1, 2),
        (1, 1, 2),
        (4, 2, 1),
        (2, 2, 1),
        (1, 2, 1),
    ];
    let mut settings = Vec::new();
    for (followers, lags, backlogs) in [(1, 2..=4, &[8, 12][..]), (2, 2..=2, &[6][..])] {
        for (lag, &backlog, (records, writes, gap), behaviour) in iproduct!(
            lags,
            backlogs,
            rates,
            [Behaviour::Diligent, Behaviour::Returning]
        ) {
            let reads = Some(LimitedReads { records, backlog });
            let base = Setting {
                followers,
                alike: true,
                behaviour,
                reads,
                writes,
                gap,
                ..Setting::of(criterion)
            };
            settings.push(base.with_lag(lag));
        }
    }
    settings
}
