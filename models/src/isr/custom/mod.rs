//! Fits the user's rule and invariants into the model.
//!
//! The leader runs in milliseconds and records, so no expression is rewritten or rounded. The state
//! counts ticks and *batches*, which are chosen so that every constant is a whole number of them.
//!
//! For example, a lag time of 10 s with an ISR check every 5 s gives ticks of 2.5 s. A limit of 4,000 records gives
//! batches of 1,000. `analysis.rs` finds these constants, which it calls *thresholds*.

mod analysis;
pub(super) mod coverage;
pub(super) mod invariant;
pub(super) mod shorter_log;

use isrlab_protocol::expression::{Expression, Unit};
use isrlab_protocol::membership::{Clause, ExpressionRule, LagLimits, RuleQuantity};
use isrlab_protocol::{IsrProfile, Profile, TimeMs};
use isrlab_scenarios::{OwnRule, file};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::invariant::InvariantSpec;
use itertools::Itertools;

use self::analysis::{Analysis, Compared, Interval, Threshold};
use super::hidden::{clauses, counts_replicas};
use super::options::IsrOptions;
use super::setting::{Abstraction, Custom, MAX_TICKS, OwnInvariant};
use crate::error::CheckError;
use crate::text::seconds;

/// The largest constant in batches. Nine offsets with such gaps, and a new one between them, still fit into a byte.
const MAX_BATCHES: i64 = 24;

/// A longer `within` counts as this many ticks. No finite bound is that large.
const MAX_WITHIN: i64 = 50_000;

/// The preferred minimum of ticks in the lag time. The built-in rules have this many by default.
const USUAL_LAG_TICKS: i64 = 4;

/// The lag time gets up to this many ticks just to give every duration two ticks. More ticks allow more timings of
/// events, but enlarge the search.
const AFFORDABLE_LAG_TICKS: i64 = 20;

/// The preferred minimum of batches in the common divisor of all constants. More batches allow more distances between
/// two constants, but enlarge the search.
const USUAL_BATCHES: i64 = 4;

impl OwnInvariant {
    /// Converts the invariant's `within` into a limit in ticks. Without `within`, the limit is 0.
    fn new(invariant: &InvariantSpec, lag_time_ms: i64, tick_ms: i64) -> Self {
        let within = invariant.within.as_ref();
        let ticks = within.map_or(0, |within| within.evaluate(&|_| lag_time_ms) / tick_ms);
        OwnInvariant {
            invariant: invariant.clone(),
            limit: ticks.clamp(0, MAX_WITHIN) as u16,
        }
    }
}

impl Custom {
    /// Analyses `base` with `rule` on top of it, and with at most one invariant.
    ///
    /// `lag_time_ms` is one of several lag times at which the rule is checked. It replaces that of the profile.
    pub(super) fn new(
        base: &Profile,
        rule: Option<&(file::Rule, OwnRule)>,
        invariant: Option<&InvariantSpec>,
        lag_time_ms: Option<i64>,
        options: &IsrOptions,
    ) -> Result<Custom, CheckError> {
        let definitions = &options.definitions;
        let own = rule.map(|(_, own)| own);
        let profile = match own {
            Some(own) if own.own_base().name() == base.name() => own.alone(),
            Some(own) => own.on(base),
            None => base.clone(),
        };
        let mut profile_name = profile.name().to_owned();
        let mut limits = lag_limits(&profile, options);
        if let Some(lag_time_ms) = lag_time_ms {
            profile_name += &format!(" at {}", seconds(lag_time_ms));
            limits.time_max = TimeMs(lag_time_ms);
        }
        let lag_ms = limits.time_max.as_millis();

        let mut analysis = Analysis::new(limits);
        analysis.add_rule(base.isr_profile, own.map(|own| &*own.rule))?;
        if let Some(invariant) = invariant {
            analysis.add_invariant(invariant)?;
        }

        // A threshold of 0 fits every tick and every batch.
        let (ages, records): (Vec<_>, Vec<_>) = analysis
            .thresholds
            .iter()
            .filter(|threshold| threshold.value > 0)
            .partition(|threshold| matches!(threshold.compared, Compared::Age(_)));
        let mut times: Vec<_> = ages.iter().map(|age| (&*age.key, age.value)).collect();
        let period_ms = profile.rules().check_period(limits.time_max).as_millis();
        if options.period.is_none() {
            times.push(("check.period", period_ms));
        }
        times.extend(options.gap_ms().map(|gap_ms| ("--gap", gap_ms)));
        let shortest = analysis.shortest_interval();
        let tick_ms = choose_tick(lag_ms, &times, shortest.as_ref(), options.lag)?;
        let batch = choose_batch(&records)?;

        let skipped_interval = shortest.filter(|interval| interval.length_ms <= tick_ms);
        let invariant_tables = definitions
            .invariants
            .iter()
            .map(|(table, _)| table.clone());
        Ok(Custom {
            profile_name,
            skipped_lag_time: None,
            rule: rule.cloned(),
            invariant: invariant.map(|invariant| OwnInvariant::new(invariant, lag_ms, tick_ms)),
            invariant_tables: invariant_tables.collect(),
            followers: if analysis.counts_members { 2 } else { 1 },
            quantities: analysis.quantities.iter().copied().collect(),
            abstraction: abstraction(&analysis, own, tick_ms, batch),
            limits,
            // `equal-leo` is the rule of all releases since 2.1, which include those that freeze.
            may_freeze: base.high_watermark_frozen_below_min_isr
                || base.name() == IsrProfile::EqualLeo.name(),
            counts_replicas: own.is_some_and(|own| counts_replicas(&own.rule)),
            waits_for_min_isr: own
                .and_then(|own| own.rule.clause(Clause::HighWatermarkWaits))
                .is_some_and(|clause| clause.quantities().contains(&RuleQuantity::MinIsr)),
            tick_ms,
            skipped_interval: skipped_interval.map(|interval| interval.text),
            batch,
            period: u8::try_from(period_ms / tick_ms).unwrap_or(u8::MAX),
        })
    }
}

/// Whether a clause has a duration that does not follow the lag time, as in `timer > 5s`.
pub(super) fn has_own_durations(rule: &ExpressionRule) -> bool {
    clauses(rule)
        .flat_map(Expression::parts)
        .any(|part| matches!(part, Expression::Constant(value, Unit::Time) if *value != 0))
}

/// Returns the limits on a follower's lag: those that the user has given, or else the profile's defaults.
fn lag_limits(profile: &Profile, options: &IsrOptions) -> LagLimits {
    let defaults = &profile.defaults;
    let default_lag_ms = defaults.replica_lag_time_max.as_millis() as i64;
    LagLimits {
        time_max: TimeMs(options.definitions.lag_time_ms().unwrap_or(default_lag_ms)),
        messages_max: options
            .messages
            .map_or(defaults.replica_lag_max_messages, i64::from),
    }
}

/// Returns how much detail the state needs: each distance and age is exact up to its largest threshold.
fn abstraction(
    analysis: &Analysis,
    own: Option<&OwnRule>,
    tick_ms: i64,
    batch: i64,
) -> Abstraction {
    let largest = |compared: Compared, unit: i64| {
        analysis
            .thresholds
            .iter()
            .filter(|threshold| threshold.compared == compared)
            .map(|threshold| (threshold.value / unit) as u8)
            .max()
    };
    // One more tick stands for all ages above the threshold.
    let cap = |age: RuleQuantity| {
        largest(Compared::Age(age.name()), tick_ms).map_or(0, |ticks| ticks + 1)
    };

    let reads_previous_leo = analysis
        .quantities
        .contains(RuleQuantity::PreviousLeo.name());
    let uses_previous_fetch =
        own.is_some_and(|own| own.rule.clause(Clause::CaughtUpAtPreviousFetch).is_some());
    Abstraction {
        distances: largest(Compared::Distance, batch).unwrap_or(0),
        gaps: largest(Compared::Gap, batch).unwrap_or(0),
        caught_up_cap: cap(RuleQuantity::SinceCaughtUp),
        fetch_cap: cap(RuleQuantity::SinceFetch),
        isr_change_cap: cap(RuleQuantity::SinceIsrChange),
        timer_cap: cap(RuleQuantity::Timer),
        keeps_partial_reads: reads_previous_leo || uses_previous_fetch,
    }
}

fn duration(milliseconds: i64) -> SimDuration {
    SimDuration::from_millis(milliseconds.unsigned_abs())
}

/// Returns the length of a tick in milliseconds. `times` are keys with their constants, and `given`
/// is the user's number of ticks in the lag time. Without it, a tick also lies inside the `shortest`
/// interval between two thresholds, so that an event can happen there.
fn choose_tick(
    lag_ms: i64,
    times: &[(&str, i64)],
    shortest: Option<&Interval>,
    given: Option<u32>,
) -> Result<i64, CheckError> {
    // Each `lag` here is a candidate for the number of ticks in the lag time.
    let fits = |lag: &i64| {
        let tick = lag_ms / lag;
        let is_whole = |time: i64| time % tick == 0 && time / tick <= MAX_TICKS.into();
        lag_ms % lag == 0 && times.iter().all(|&(_, time)| is_whole(time))
    };
    let accepted: Vec<i64> = (1..=i64::from(MAX_TICKS)).filter(fits).collect();

    let has_tick_inside = |interval: &Interval, lag: i64| interval.length_ms > lag_ms / lag;
    if given.is_none()
        && let Some(interval) = shortest
        && let Some(&finest) = accepted.last()
        && !has_tick_inside(interval, finest)
    {
        let interval = &interval.text;
        return Err(CheckError::Unrepresentable(format!(
            "an event at {interval} needs a shorter tick, but no duration may exceed {MAX_TICKS} ticks; \
             choose values that are further apart with --set, or skip such events with --lag {finest}"
        )));
    }

    let lag = match given {
        Some(lag) => Some(i64::from(lag)).filter(|lag| accepted.contains(lag)),
        None => {
            let mut candidates = accepted.clone();
            if let Some(interval) = shortest {
                candidates.retain(|&lag| has_tick_inside(interval, lag));
            }
            preferred_lag(&candidates, lag_ms, times)
        }
    };
    match lag {
        Some(lag) => Ok(lag_ms / lag),
        None => Err(no_tick_error(times, &accepted)),
    }
}

/// Chooses the number of ticks in the lag time from `candidates`, which are in ascending order.
fn preferred_lag(candidates: &[i64], lag_ms: i64, times: &[(&str, i64)]) -> Option<i64> {
    // Half the lag time must be whole ticks.
    let even = || candidates.iter().copied().filter(|lag| lag % 2 == 0);
    let usual = || even().filter(|&lag| lag >= USUAL_LAG_TICKS);

    // If it is affordable, events can also be closer than the shortest duration.
    let all_have_two_ticks = |lag: i64| times.iter().all(|&(_, time)| time * lag >= 2 * lag_ms);
    usual()
        .find(|&lag| lag <= AFFORDABLE_LAG_TICKS && all_have_two_ticks(lag))
        .or_else(|| usual().next())
        .or_else(|| even().next())
}

/// Returns the error for `times` without a suitable tick. `accepted` are the values of `--lag` that would work.
fn no_tick_error(times: &[(&str, i64)], accepted: &[i64]) -> CheckError {
    let times = times
        .iter()
        .unique()
        .map(|(key, time)| format!("{} in {key}", duration(*time)))
        .join(", ");
    let advice = match accepted {
        [] => "choose rounder or closer values with --set".to_owned(),
        lags => format!("accepted is --lag {}", lags.iter().join(" or ")),
    };
    CheckError::Unrepresentable(format!(
        "{times}: each must be a whole number of ticks, up to {MAX_TICKS}; {advice}"
    ))
}

/// Returns the number of records in a batch. It is a proper fraction of a divisor of all constants,
/// so that a distance can also lie between two of them.
fn choose_batch(records: &[&Threshold]) -> Result<i64, CheckError> {
    let constants = || records.iter().map(|threshold| threshold.value);
    let Some(divisor) = constants().reduce(greatest_common_divisor) else {
        return Ok(1);
    };

    // Split the divisor into the usual number of parts or more. Fall back on fewer parts, and then on single records.
    let part_counts = (USUAL_BATCHES..=MAX_BATCHES).chain((2..USUAL_BATCHES).rev());
    let mut candidates = part_counts
        .filter(|parts| divisor % parts == 0)
        .map(|parts| divisor / parts)
        .chain([1]);
    let fits = |batch: &i64| constants().all(|constant| constant / batch <= MAX_BATCHES);
    if let Some(batch) = candidates.find(fits) {
        return Ok(batch);
    }

    let described = records
        .iter()
        .map(|threshold| format!("{} records in {}", threshold.value, threshold.key));
    Err(CheckError::Unrepresentable(format!(
        "{}: each must be 2 to {MAX_BATCHES} batches of the same size; choose rounder or closer values with --set",
        described.unique().join(", ")
    )))
}

fn greatest_common_divisor(one: i64, other: i64) -> i64 {
    match other {
        0 => one,
        _ => greatest_common_divisor(other, one % other),
    }
}
