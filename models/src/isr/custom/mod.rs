//! Fits the user's rule and invariants into the model.
//!
//! The leader runs in milliseconds and records, so no expression is rewritten or rounded. The state
//! counts ticks and *batches*, which are chosen so that every constant is a whole number of them.

mod analysis;
pub(super) mod coverage;
pub(super) mod invariant;

use isrlab_scenarios::{OwnRule, file};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::membership::{Clause, LagLimits, RuleQuantity};
use isrlab_sim::protocol::{IsrProfile, Profile, TimeMs};
use isrlab_sim::spec::invariant::Invariant;
use itertools::Itertools;

use self::analysis::{Analysis, Compared, Threshold};
use super::hidden::counts_replicas;
use super::setting::{Abstraction, Custom, MAX_TICKS, OwnInvariant};
use crate::error::CheckError;
use crate::parameter::Values;

/// The largest constant in batches. Nine offsets with such gaps, and a new one between them, still fit into a byte.
const MAX_BATCHES: i64 = 24;

/// A longer `within` counts as this many ticks. No finite bound is that large.
const MAX_WITHIN: i64 = 50_000;

impl OwnInvariant {
    fn new(invariant: &Invariant, lag_time_ms: i64, tick_ms: i64) -> Self {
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
    pub(super) fn new(
        base: &Profile,
        rule: Option<&(file::Rule, OwnRule)>,
        invariant: Option<&Invariant>,
        values: &Values,
    ) -> Result<Custom, CheckError> {
        let definitions = &values.definitions;
        let own = rule.map(|(_, own)| own);
        let profile = match own {
            Some(own) if own.rule.base().name() == base.name() => own.alone(),
            Some(own) => own.on(base),
            None => base.clone(),
        };
        let defaults = profile.defaults;
        let lag_ms = definitions
            .lag_time_ms()
            .unwrap_or(defaults.replica_lag_time_max.as_millis() as i64);
        let limits = LagLimits {
            time_max: TimeMs(lag_ms),
            messages_max: if values.is_given("messages") {
                values.number::<u32>("messages").into()
            } else {
                defaults.replica_lag_max_messages
            },
        };

        let mut analysis = Analysis::new(limits);
        analysis.add_rule(base.isr_profile, own.map(|own| &*own.rule))?;
        invariant.map_or(Ok(()), |invariant| analysis.add_invariant(invariant))?;
        let (times, records): (Vec<_>, Vec<_>) = analysis
            .thresholds
            .iter()
            .filter(|threshold| threshold.value > 0)
            .partition(|threshold| matches!(threshold.compared, Compared::Age(_)));
        let mut times = Vec::from_iter(times.iter().map(|time| (&*time.key, time.value)));
        let period_ms = profile.rules().check_period(limits.time_max).as_millis();
        if !values.is_given("period") {
            times.push(("check.period", period_ms));
        }
        let shortest = analysis.shortest_interval();
        let lag = values.optional("lag");
        let tick_ms = choose_tick(lag_ms, &times, shortest.as_ref(), lag)?;
        let batch = choose_batch(&records)?;

        let largest = |compared, unit: i64| {
            let thresholds = analysis.thresholds.iter();
            let thresholds = thresholds.filter(|threshold| threshold.compared == compared);
            thresholds.map(|it| (it.value / unit) as u8).max()
        };
        let cap = |age: RuleQuantity| {
            largest(Compared::Age(age.name()), tick_ms).map_or(0, |ticks| ticks + 1)
        };
        Ok(Custom {
            profile_name: profile.name().to_owned(),
            rule: rule.cloned(),
            invariant: invariant.map(|it| OwnInvariant::new(it, lag_ms, tick_ms)),
            invariant_tables: Vec::from_iter(definitions.invariants.iter().map(|it| it.0.clone())),
            followers: 1 + u8::from(analysis.counts_members),
            quantities: analysis.quantities.iter().copied().collect(),
            abstraction: Abstraction {
                distances: largest(Compared::Distance, batch).unwrap_or(0),
                gaps: largest(Compared::Gap, batch).unwrap_or(0),
                caught_up_cap: cap(RuleQuantity::SinceCaughtUp),
                fetch_cap: cap(RuleQuantity::SinceFetch),
                isr_change_cap: cap(RuleQuantity::SinceIsrChange),
                timer_cap: cap(RuleQuantity::Timer),
                keeps_partial_reads: analysis
                    .quantities
                    .contains(RuleQuantity::PreviousLeo.name())
                    || own.is_some_and(|own| {
                        own.rule.clause(Clause::CaughtUpAtPreviousFetch).is_some()
                    }),
            },
            limits,
            may_freeze: base.high_watermark_frozen_below_min_isr
                || base.name() == IsrProfile::EqualLeo.name(),
            counts_replicas: own.is_some_and(|own| counts_replicas(&own.rule)),
            waits_for_min_isr: rule
                .and_then(|(_, own)| own.rule.clause(Clause::HighWatermarkWaits))
                .is_some_and(|clause| clause.quantities().contains(&RuleQuantity::MinIsr)),
            tick_ms,
            skipped_interval: shortest
                .and_then(|(length, text)| (length <= tick_ms).then_some(text)),
            batch,
            period: u8::try_from(period_ms / tick_ms).unwrap_or(u8::MAX),
        })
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
    shortest: Option<&(i64, String)>,
    given: Option<u32>,
) -> Result<i64, CheckError> {
    let fits = |lag: &i64| {
        let tick = lag_ms / lag;
        let is_whole = |time: i64| time % tick == 0 && time / tick <= MAX_TICKS.into();
        lag_ms % lag == 0 && times.iter().all(|&(_, time)| is_whole(time))
    };
    let accepted = Vec::from_iter((1..=MAX_TICKS.into()).filter(fits));
    // Half the lag time must be whole ticks. If it is affordable, events can also be closer than
    // the shortest duration.
    let separates = |lag: &i64| shortest.is_none_or(|(length, _)| *length > lag_ms / lag);
    let separating = || accepted.iter().copied().filter(separates);
    let even = || separating().filter(|lag| lag % 2 == 0);
    let is_fine = |lag: &i64| *lag <= 20 && times.iter().all(|(_, time)| time * lag >= 2 * lag_ms);
    let usual = || even().filter(|&lag| lag >= 4);
    let lag = match given {
        Some(lag) => Some(lag.into()).filter(|lag| accepted.contains(lag)),
        None => usual().find(is_fine).or(usual().chain(even()).next()),
    };
    if let (None, Some((_, interval)), Some(finest)) = (given, shortest, accepted.last())
        && !separates(finest)
    {
        return Err(CheckError::Unrepresentable(format!(
            "an event at {interval} needs a shorter tick, but no duration may exceed {MAX_TICKS} ticks; \
             choose values that are further apart with --set, or skip such events with --lag {finest}"
        )));
    }
    lag.map(|lag| lag_ms / lag).ok_or_else(|| {
        let times = times
            .iter()
            .unique()
            .map(|(key, time)| format!("{} in {key}", duration(*time)));
        let advice = match &accepted[..] {
            [] => "choose rounder or closer values with --set".to_owned(),
            lags => format!("accepted is --lag {}", lags.iter().join(" or ")),
        };
        CheckError::Unrepresentable(format!(
            "{}: each must be a whole number of ticks, up to {MAX_TICKS}; {advice}",
            Vec::from_iter(times).join(", ")
        ))
    })
}

/// Returns the number of records in a batch. It is a proper fraction of a divisor of all constants,
/// so that a distance can also lie between two of them.
fn choose_batch(records: &[&Threshold]) -> Result<i64, CheckError> {
    let constants = || records.iter().map(|threshold| threshold.value);
    let Some(divisor) = constants().reduce(greatest_common_divisor) else {
        return Ok(1);
    };
    let parts = (4..=MAX_BATCHES).chain([3, 2]);
    let batches = parts.filter(|parts| divisor % parts == 0);
    let mut batches = batches.map(|parts| divisor / parts).chain([1]);
    let fits = |batch: &i64| constants().all(|constant| constant / batch <= MAX_BATCHES);
    batches.find(fits).ok_or_else(|| {
        let constants = records.iter().map(|it| format!("{} records in {}", it.value, it.key));
        CheckError::Unrepresentable(format!(
            "{}: each must be 2 to {MAX_BATCHES} batches of the same size; choose rounder or closer values with --set",
            constants.unique().join(", ")
        ))
    })
}

fn greatest_common_divisor(one: i64, other: i64) -> i64 {
    match other {
        0 => one,
        _ => greatest_common_divisor(other, one % other),
    }
}
