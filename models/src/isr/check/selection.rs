//! Turns the options of `check isr` into settings. Each [`Setting`] becomes one search.
//!
//! [`settings`] combines three choices:
//!
//! 1. The rule at one lag time, alone or with one of the user's invariants ([`defaults`]).
//! 2. The *cluster*: the number of followers, and `min.insync.replicas` ([`clusters`]).
//! 3. How a run starts, how broker 2 fetches, and which properties are checked ([`settings_of`]).
//!
//! A *real* follower has a state in the model. *Hidden* followers stand for further ones, but can do more than real
//! ones (`hidden.rs`). So a violation with hidden followers needs one of the [`confirmations`].

use std::sync::Arc;

use isrlab_protocol::IsrProfile::{self, EqualLeo, Post4485, Pre4485, Proposed4485};
use isrlab_protocol::{NewLeaderReset, Profile};
use isrlab_scenarios::{ALLOW_ALL, OwnRule, file};
use isrlab_sim::spec::invariant::{InvariantSpec, StateQuantity};
use itertools::{Itertools, iproduct};

use super::table::MAX_REPLICAS;
use crate::check::chosen;
use crate::error::CheckError;
use crate::isr::custom::{has_own_durations, shorter_log};
use crate::isr::hidden::visible_counts;
use crate::isr::options::{IsrOptions, ModelTime};
use crate::isr::properties;
use crate::isr::setting::{
    Behaviour, Custom, InitialStates, MAX_RECORDS, MAX_TICKS, PropertyGroup, Setting,
};
use crate::range::narrow;
use crate::text::seconds;

/// The length of a tick if `--lag` does not divide the default lag time. The help of `--lag` states it.
const FALLBACK_TICK_MS: i64 = 1_000;

/// Kafka's defaults of `replica.lag.time.max.ms`, before 2.5 and since (KIP-537).
const DEFAULT_LAG_TIMES_MS: [i64; 2] = [10_000, 30_000];

/// Returns the settings that `check isr` searches for these options. It adds others to confirm a violation.
///
/// # Errors
/// If a value is out of range, or the model cannot represent one of the user's expressions.
pub fn settings(options: &IsrOptions) -> Result<Vec<Setting>, CheckError> {
    let mut settings = Vec::new();
    for default in defaults(options)? {
        let base = with_options(default, options)?;
        for cluster in clusters(&base, options)? {
            settings.extend(settings_of(&cluster, options));
        }
    }
    Ok(settings)
}

/// Returns the settings with only real followers that can confirm or refute a violation in `setting`.
pub(super) fn confirmations(setting: &Setting, options: &IsrOptions) -> Vec<Setting> {
    // The model has at most two real followers, so it can replace only one hidden follower.
    if setting.hidden != 1 {
        return Vec::new();
    }

    let mut settings = vec![Setting {
        followers: 2,
        hidden: 0,
        ..setting.clone()
    }];

    for frozen in frozen(&settings[0], options) {
        settings.push(Setting {
            // With the leader, that is exactly the minimum. So one removal freezes the high watermark.
            followers: frozen.min_isr as u8 - 1,
            ..frozen
        });
    }
    settings
}

/// Returns copies of a setting without hidden followers, one for each `min.insync.replicas` that can stop its commits.
///
/// From Kafka 3.7 on, a small ISR holds the high watermark back. Unlike a follower, it can do that forever.
fn frozen(setting: &Setting, options: &IsrOptions) -> Vec<Setting> {
    let may_freeze = setting
        .custom
        .as_deref()
        .is_some_and(|custom| custom.may_freeze);
    if !may_freeze || setting.focus == PropertyGroup::RecordAge {
        return Vec::new();
    }

    // These versions cap the minimum by the number of replicas.
    let replicas = u32::from(setting.replicas());
    let minimums = match options.definitions.min_isr() {
        _ if setting.reads(StateQuantity::MinIsr) => vec![setting.min_isr.min(replicas)],
        Some(given) => vec![given.min(replicas)],
        None => (1..=replicas).collect::<Vec<_>>(),
    };

    let with_minimum = |min_isr| Setting {
        min_isr,
        freezes: true,
        ..setting.clone()
    };
    let above_one = minimums.into_iter().filter(|&min_isr| min_isr > 1);
    above_one.map(with_minimum).collect()
}

/// Returns the built-in profiles that `--profile` names, or else the default ones.
fn built_in_profiles(options: &IsrOptions) -> Vec<Profile> {
    let names = options.profiles.iter().map(String::as_str).collect_vec();
    if !names.is_empty() {
        Profile::all()
            .filter(|profile| names.contains(&profile.name()))
            .collect()
    } else if options.all {
        IsrProfile::ALL.map(Profile::of_isr).to_vec()
    } else if options.definitions.invariants.is_empty() {
        [Pre4485, Proposed4485, Post4485, EqualLeo]
            .map(Profile::of_isr)
            .to_vec()
    } else {
        vec![Profile::of_isr(EqualLeo)]
    }
}

/// Returns the profiles to check, each with the index of the user's rule on top of it.
///
/// As in `replay`, the rules go on top of each `--profile`, unless one of them names a rule.
fn profiles(options: &IsrOptions) -> Result<Vec<(Profile, Option<usize>)>, CheckError> {
    let definitions = &options.definitions;
    if let Some(formula) = definitions.formulas.first() {
        return Err(CheckError::Invalid(format!(
            "--rule: {} is a formula for a lag, not an ISR rule; check it with mirror-lag or share-lag",
            formula.text
        )));
    }

    let names = options.profiles.iter().map(String::as_str).collect_vec();
    let names_a_rule = names.iter().any(|name| name.parse::<Profile>().is_err());
    let mut profiles = Vec::new();
    if names_a_rule || !definitions.has_rules() {
        for profile in built_in_profiles(options) {
            profiles.push((profile, None));
        }
    }

    for (index, (table, own)) in definitions.rules.iter().enumerate() {
        let rule = table.name();
        let runs_on_own_base = names.is_empty() || names.contains(&rule);
        let bases: Vec<_> = Profile::all()
            .filter(|base| {
                let base = base.name();
                let is_own_base = base == own.own_base().name();
                let is_named_with_rule = names.contains(&format!("{base}+{rule}").as_str());
                let takes_every_rule = !names_a_rule && names.contains(&base);
                (is_own_base && runs_on_own_base) || is_named_with_rule || takes_every_rule
            })
            .collect();
        if bases.is_empty() {
            return Err(CheckError::Invalid(format!(
                "no --profile names the rule {rule}; add --profile {rule}"
            )));
        }

        for base in bases {
            let combined = own
                .on_named(&base)
                .map_err(|error| CheckError::Invalid(format!("--profile: {error}")))?;
            profiles.push((base.with_isr_profile(combined.isr_profile), Some(index)));
        }
    }
    Ok(profiles)
}

/// Returns the defaults of each profile to check, followed by those for its invariants.
fn defaults(options: &IsrOptions) -> Result<Vec<Setting>, CheckError> {
    let definitions = &options.definitions;
    let mut defaults = Vec::new();
    for (base, rule_index) in profiles(options)? {
        let rule = rule_index.map(|index| &definitions.rules[index]);
        let of_rule = rule.iter().flat_map(|(_, own)| &own.invariants);
        let shared = definitions
            .invariants
            .iter()
            .map(|(_, invariant)| invariant);
        let invariants = of_rule.chain(shared).collect_vec();
        check_names(&invariants)?;

        let mut customs = Vec::new();
        match rule {
            Some(_) => customs.extend(at_each_lag_time(&base, rule, None, options)?),
            None => defaults.push(built_in(&base, options)?),
        }
        for invariant in invariants {
            customs.extend(at_each_lag_time(&base, rule, Some(invariant), options)?);
        }
        defaults.extend(customs.into_iter().map(|custom| with_custom(&base, custom)));
    }
    Ok(defaults)
}

/// Refuses an invariant with a name that is in use, because options select a property by its name.
fn check_names(invariants: &[&InvariantSpec]) -> Result<(), CheckError> {
    let mut names: Vec<&str> = properties::ALL.map(|counter| counter.info.name).to_vec();
    names.push(ALLOW_ALL);
    names.extend(invariants.iter().map(|invariant| invariant.name.as_str()));

    match names.into_iter().duplicates().next() {
        None => Ok(()),
        Some(name) => Err(CheckError::Invalid(format!(
            "the name of the invariant \"{name}\" is taken by another property; give it another `name`"
        ))),
    }
}

/// Analyses the user's rule, an invariant, or both together.
///
/// A rule with durations of its own can be sound at one lag time and harmful at another. So it is analysed at both of
/// Kafka's defaults, unless the user has set the lag time. That fails only if the model can represent neither.
/// Any other rule gets both only if the model cannot represent it at the lag time of its profile.
fn at_each_lag_time(
    base: &Profile,
    rule: Option<&(file::Rule, OwnRule)>,
    invariant: Option<&InvariantSpec>,
    options: &IsrOptions,
) -> Result<Vec<Custom>, CheckError> {
    let analyse = |lag_time_ms| Custom::new(base, rule, invariant, lag_time_ms, options);
    if rule.is_none() || options.definitions.lag_time_ms().is_some() {
        return Ok(vec![analyse(None)?]);
    }

    let has_durations = rule.is_some_and(|(_, own)| has_own_durations(&own.rule));
    if !has_durations && let Ok(custom) = analyse(None) {
        return Ok(vec![custom]);
    }

    let [short_ms, long_ms] = DEFAULT_LAG_TIMES_MS;
    let (mut custom, skipped_ms, error) = match (analyse(Some(short_ms)), analyse(Some(long_ms))) {
        (Ok(short), Ok(long)) => return Ok(vec![short, long]),
        (Ok(short), Err(error)) => (short, long_ms, error),
        (Err(error), Ok(long)) => (long, short_ms, error),
        (Err(error), Err(_)) => return Err(error),
    };

    let invariant_name = invariant.map(|invariant| invariant.name.as_str());
    let rule_name = rule.map(|(table, _)| table.name());
    let subject = format!(
        "{} with a replica.lag.time.max.ms of {}",
        invariant_name.into_iter().chain(rule_name).join(" under "),
        seconds(skipped_ms)
    );
    custom.skipped_lag_time = Some((subject, error.to_string()));
    Ok(vec![custom])
}

/// Returns the defaults of the user's rule or invariant on top of `base`.
fn with_custom(base: &Profile, custom: Custom) -> Setting {
    Setting {
        tick_ms: custom.tick_ms,
        lag: (custom.limits.time_max.as_millis() / custom.tick_ms) as u8,
        period: custom.period,
        // No expression can tell a larger append from this one.
        writes: custom.abstraction.beyond_constants(),
        custom: Some(Arc::new(custom)),
        base_name: base.base_name(),
        ..Setting::of(base.isr_profile)
    }
}

/// Returns the defaults of a built-in rule. If `--lag` does not divide the default lag time, a tick is 1 s.
fn built_in(profile: &Profile, options: &IsrOptions) -> Result<Setting, CheckError> {
    let isr_profile = profile.isr_profile;
    let setting = Setting::of(isr_profile);
    let given = options.definitions.lag_time_ms();
    let lag_ms = given.unwrap_or(profile.defaults.replica_lag_time_max.as_millis() as i64);

    // A `--gap` such as 1s needs shorter ticks than the default.
    let lag_for_gap = options.gap_ms().and_then(|gap_ms| {
        (setting.lag..=MAX_TICKS).step_by(2).find(|&lag| {
            let lag = i64::from(lag);
            lag_ms % lag == 0 && whole_ticks(gap_ms, lag_ms / lag).is_some()
        })
    });
    let default_lag = lag_for_gap.unwrap_or(setting.lag);
    let lag = options.lag.unwrap_or(default_lag.into());
    let lag: u8 = narrow("lag", lag, 1..=MAX_TICKS.into())?;

    let has_whole_period = i64::from(lag) % isr_profile.rules().check_period_divisor == 0;
    if !has_whole_period && options.period.is_none() {
        return Err(CheckError::Unrepresentable(format!(
            "looking for slow followers after half of --lag {lag}; choose an even --lag, or give --period"
        )));
    }

    let tick_ms = match (lag_ms % i64::from(lag), given) {
        (0, _) => lag_ms / i64::from(lag),
        (_, None) => FALLBACK_TICK_MS,
        _ => {
            return Err(CheckError::Unrepresentable(format!(
                "a replica.lag.time.max.ms of {lag_ms} ms in {lag} ticks; choose a --lag that divides it"
            )));
        }
    };

    Ok(Setting {
        tick_ms,
        base_name: profile.base_name(),
        ..setting.with_lag(lag)
    })
}

/// Overrides the defaults of a rule with the user's options. Fails if a number is out of range.
fn with_options(default: Setting, options: &IsrOptions) -> Result<Setting, CheckError> {
    let gap = match options.gap {
        None => (default.lag / 2).max(1).into(),
        Some(ModelTime::Ticks(ticks)) => ticks,
        Some(ModelTime::Duration(duration)) => {
            let gap_ms = duration.as_millis() as i64;
            let ticks = whole_ticks(gap_ms, default.tick_ms).ok_or_else(|| {
                CheckError::Unrepresentable(format!(
                    "a --gap of {} in up to {MAX_TICKS} ticks of {}; choose a rounder value, or another --lag",
                    seconds(gap_ms),
                    default.time(1)
                ))
            })?;
            ticks.into()
        }
    };
    let period = options.period.unwrap_or(default.period.into());
    let default_writes = if options.steady { 1 } else { default.writes };
    let writes = options.writes.unwrap_or(default_writes.into());

    let max_ticks = u32::from(MAX_TICKS);
    let max_records = u32::from(MAX_RECORDS);
    Ok(Setting {
        followers: narrow("followers", options.followers.unwrap_or(1), 1..=2)?,
        period: narrow("period", period, 1..=max_ticks)?,
        gap: narrow("gap", gap, 1..=max_ticks)?,
        writes: narrow("writes", writes, 0..=max_records)?,
        steady: options.steady,
        messages_max: match options.messages {
            Some(messages) if default.custom.is_none() => {
                narrow("messages", messages, 1..=max_records)?
            }
            // The user's expressions read `Custom::limits` instead, which can be larger.
            Some(messages) => u8::try_from(messages).unwrap_or(u8::MAX),
            None => default.messages_max,
        },
        ..default
    })
}

/// Converts a time into ticks; `None` unless it is a whole number of them, up to [`MAX_TICKS`].
fn whole_ticks(time_ms: i64, tick_ms: i64) -> Option<u8> {
    let ticks = u8::try_from(time_ms / tick_ms).ok()?;
    (time_ms % tick_ms == 0 && ticks <= MAX_TICKS).then_some(ticks)
}

/// Returns `base` with each number of followers and each `min.insync.replicas`, the smallest cluster first.
fn clusters(base: &Setting, options: &IsrOptions) -> Result<Vec<Setting>, CheckError> {
    let given_min_isr = options.definitions.min_isr();
    let reads_min_isr = base.reads(StateQuantity::MinIsr);

    let mut clusters: Vec<Setting> = Vec::new();
    for size in cluster_sizes(base, options)? {
        let minimums = match given_min_isr {
            Some(given) => given..=given,
            None if !reads_min_isr => 1..=1,
            // With Kafka's default of 1, the ISR is never below the minimum.
            None if base.own_invariant().is_some() => 2..=2,
            None => 1..=size.replicas().into(),
        };
        for min_isr in minimums {
            let cluster = Setting {
                min_isr,
                ..size.clone()
            };
            if !is_covered(&cluster, &clusters) {
                clusters.push(cluster);
            }
        }
    }
    Ok(clusters)
}

/// Returns `base` with each number of real and hidden followers that its rule needs, the smallest first.
fn cluster_sizes(base: &Setting, options: &IsrOptions) -> Result<Vec<Setting>, CheckError> {
    let with_real = |followers| Setting {
        followers,
        ..base.clone()
    };
    let with_hidden = |hidden| Setting {
        hidden,
        ..base.clone()
    };
    let given_min_isr = options.definitions.min_isr();
    let reads_min_isr = base.reads(StateQuantity::MinIsr);

    let sizes = match base.custom.as_deref() {
        _ if options.followers.is_some() => vec![base.clone()],
        // An invariant can relate any quantities, so hidden followers would often violate it.
        Some(custom) if custom.invariant.is_some() => {
            (1..=custom.followers).map(with_real).collect()
        }
        Some(custom) if custom.counts_replicas => {
            let fewest = match given_min_isr {
                Some(min_isr) if reads_min_isr => min_isr,
                _ => 1,
            };
            if fewest > MAX_REPLICAS.into() {
                return Err(CheckError::Unrepresentable(format!(
                    "a min.insync.replicas of {fewest}; accepted is 1 to {MAX_REPLICAS}"
                )));
            }
            // Two replicas are real: the leader and broker 2.
            ((fewest as u8).max(2)..=MAX_REPLICAS)
                .map(|replicas| with_hidden(replicas - 2))
                .collect()
        }
        // The rule does not count replicas, so one hidden follower stands for any number.
        _ => vec![base.clone(), with_hidden(1)],
    };
    Ok(sizes)
}

/// Whether one of the `smaller` clusters has all runs of this one. A cluster that real followers can confirm never
/// counts as covered.
fn is_covered(cluster: &Setting, smaller: &[Setting]) -> bool {
    let counts = visible_counts(cluster);
    let covers =
        |other: &Setting| other.has_hidden_followers() && counts.is_subset(&visible_counts(other));
    cluster.hidden > 1 && smaller.iter().any(covers)
}

/// Returns a setting of one cluster for each start, behaviour and focus.
fn settings_of(cluster: &Setting, options: &IsrOptions) -> Vec<Setting> {
    let behaviours = if options.behaviours.is_empty() {
        // A returning follower can do everything that one with `Behaviour::Any` can.
        vec![Behaviour::Diligent, Behaviour::Returning]
    } else {
        chosen(&Behaviour::ALL, &options.behaviours)
    };
    let starts = chosen(&InitialStates::ALL, &options.starts);

    let mut settings = Vec::new();
    for start in starts {
        for reset in resets(cluster, start) {
            let base = Setting {
                start,
                reset,
                ..cluster.clone()
            };
            if base.own_invariant().is_some() {
                settings.extend(for_invariant(&base, &behaviours));
            } else {
                settings.extend(for_rule(&base, &behaviours));
            }
        }
    }

    // With `--followers` there are no hidden followers, which would stand for a frozen high watermark too.
    if options.followers.is_some() && cluster.own_invariant().is_none() {
        let copies = settings.iter().flat_map(|setting| frozen(setting, options));
        settings.extend(copies.collect_vec());
    }
    settings
}

/// Returns the settings for the user's invariant, with each of the `behaviours` of broker 2.
fn for_invariant(base: &Setting, behaviours: &[Behaviour]) -> Vec<Setting> {
    let mut settings = Vec::new();
    for &behaviour in behaviours {
        let setting = Setting {
            behaviour,
            ..base.clone()
        };
        settings.push(setting.clone());

        // There is no fault only if the second follower is diligent too.
        if base.reads(StateQuantity::Faults) && base.followers == 2 && behaviour != Behaviour::Any {
            settings.push(Setting {
                alike: true,
                ..setting
            });
        }
    }
    settings
}

/// Returns the settings for the built-in properties, with these `behaviours` of broker 2.
fn for_rule(base: &Setting, behaviours: &[Behaviour]) -> Vec<Setting> {
    // Only the properties about membership ask whether a follower keeps up. For the others, `Any` has all runs.
    let may_stop = behaviours != [Behaviour::Diligent];
    let widest = if may_stop {
        Behaviour::Any
    } else {
        Behaviour::Diligent
    };
    let mut searches = vec![(PropertyGroup::Safety, widest)];
    searches.extend(iproduct!(
        [PropertyGroup::Membership],
        behaviours.iter().copied()
    ));
    if may_stop {
        searches.push((PropertyGroup::RecordAge, Behaviour::Any));
    }

    let mut settings = Vec::new();
    for (focus, behaviour) in searches {
        let setting = Setting {
            focus,
            behaviour,
            ..base.clone()
        };
        settings.push(setting.clone());

        // This is a search of its own, because the simulator can only replay a counterexample without a restart.
        let restarts = setting.may_stop() && shorter_log::is_affected(&setting);
        if restarts {
            settings.push(Setting {
                restarts,
                ..setting.clone()
            });
        }

        // So is this, because the time bounds assume that no removal is late.
        if focus == PropertyGroup::Safety && shorter_log::trusts_the_past(&setting) {
            settings.push(Setting {
                restarts,
                delays_removals: true,
                ..setting
            });
        }
    }
    settings
}

/// Returns the ways in which a new leader resets its followers. KAFKA-4485 was merged with one that KAFKA-4441
/// replaced before any release. The simulator runs the user's rule on that base with either.
fn resets(base: &Setting, start: InitialStates) -> Vec<NewLeaderReset> {
    match (base.isr_profile, start, base.own_rule()) {
        (Post4485, InitialStates::Election, None) => vec![NewLeaderReset::IsrNow],
        (Post4485, InitialStates::Election, Some(_)) => {
            vec![NewLeaderReset::IsrNow, NewLeaderReset::ForgetAll]
        }
        _ => vec![base.reset],
    }
}
