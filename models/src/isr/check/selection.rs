//! Turns the options of `check isr` into settings. Each [`Setting`] becomes one search.
//!
//! [`settings`] combines three choices:
//!
//! 1. The rule, alone or with one of the user's invariants ([`defaults`]).
//! 2. The *cluster*: the number of followers, and `min.insync.replicas` ([`clusters`]).
//! 3. How a run starts, how broker 2 fetches, and which properties are checked ([`settings_of`]).
//!
//! A *real* follower has a state in the model. *Hidden* followers stand for further ones, but can do more than real
//! ones (`hidden.rs`). So a violation with hidden followers needs one of the [`confirmations`].

use std::sync::Arc;

use isrlab_scenarios::ALLOW_ALL;
use isrlab_sim::protocol::IsrProfile::{self, EqualLeo, Post4485, Pre4485, Proposed4485};
use isrlab_sim::protocol::{NewLeaderReset, Profile};
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::{Itertools, iproduct};

use super::table::MAX_REPLICAS;
use crate::error::CheckError;
use crate::isr::hidden::visible_counts;
use crate::isr::properties;
use crate::isr::setting::{Behaviour, Custom, Focus, MAX_TICKS, Setting, Start};
use crate::parameter::{Values, in_range};

/// The length of a tick if `--lag` does not divide the default lag time. The help of `--lag` states it.
const FALLBACK_TICK_MS: i64 = 1_000;

/// Returns the settings that `check isr` searches for these values. It adds others to confirm a violation.
///
/// # Errors
/// If a value is out of range, or the model cannot represent one of the user's expressions.
pub fn settings(values: &Values) -> Result<Vec<Setting>, CheckError> {
    let mut settings = Vec::new();
    for default in defaults(values)? {
        let base = with_options(default, values);
        base.validate()?;
        for cluster in clusters(&base, values)? {
            settings.extend(settings_of(&cluster, values));
        }
    }
    Ok(settings)
}

/// Returns the settings with only real followers that can confirm or refute a violation in `setting`.
pub(super) fn confirmations(setting: &Setting, values: &Values) -> Vec<Setting> {
    // The model has at most two real followers, so it can replace only one hidden follower.
    if setting.hidden != 1 {
        return Vec::new();
    }

    let mut settings = vec![Setting {
        followers: 2,
        hidden: 0,
        ..setting.clone()
    }];

    // From Kafka 3.7 on, a small ISR holds the high watermark back too. Unlike a follower, it can do that forever.
    let may_freeze = setting
        .custom
        .as_deref()
        .is_some_and(|custom| custom.may_freeze);
    let min_isr = if setting.reads(StateQuantity::MinIsr) {
        setting.min_isr
    } else {
        // The rule cannot tell a larger minimum from 2.
        values.definitions.min_isr().unwrap_or(2).min(2)
    };
    if may_freeze && setting.focus == Focus::Membership && min_isr > 1 {
        settings.push(Setting {
            // With the leader, that is exactly the minimum. So one removal freezes the high watermark.
            followers: min_isr as u8 - 1,
            hidden: 0,
            min_isr,
            freezes: true,
            ..setting.clone()
        });
    }
    settings
}

/// Returns the built-in profiles that `--profile` names, or else the default ones.
fn built_in_profiles(values: &Values) -> Vec<Profile> {
    let names = values.names("profile");
    if !names.is_empty() {
        Profile::all()
            .filter(|profile| names.contains(&profile.name()))
            .collect()
    } else if values.is_given("all") {
        IsrProfile::ALL.map(Profile::of_isr).to_vec()
    } else if values.definitions.invariants.is_empty() {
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
fn profiles(values: &Values) -> Result<Vec<(Profile, Option<usize>)>, CheckError> {
    let definitions = &values.definitions;
    if let Some(formula) = definitions.formulas.first() {
        return Err(CheckError::Invalid(format!(
            "--rule: {} is a formula for a lag, not an ISR rule; check it with mirror-lag or share-lag",
            formula.text
        )));
    }

    let names = values.names("profile");
    let names_a_rule = names.iter().any(|name| name.parse::<Profile>().is_err());
    let mut profiles = Vec::new();
    if names_a_rule || !definitions.has_rules() {
        for profile in built_in_profiles(values) {
            profiles.push((profile, None));
        }
    }

    for (index, (table, own)) in definitions.rules.iter().enumerate() {
        let rule = table.name();
        let runs_on_own_base = names.is_empty() || names.contains(&rule);
        let bases = Vec::from_iter(Profile::all().filter(|base| {
            let base = base.name();
            let is_own_base = base == own.rule.base().name();
            let is_named_with_rule = names.contains(&format!("{base}+{rule}").as_str());
            let takes_every_rule = !names_a_rule && names.contains(&base);
            (is_own_base && runs_on_own_base) || is_named_with_rule || takes_every_rule
        }));
        if bases.is_empty() {
            return Err(CheckError::Invalid(format!(
                "no --profile names the rule {rule}; add --profile {rule}"
            )));
        }
        profiles.extend(bases.into_iter().map(|base| (base, Some(index))));
    }
    Ok(profiles)
}

/// Returns the defaults of each profile to check, followed by those for its invariants.
fn defaults(values: &Values) -> Result<Vec<Setting>, CheckError> {
    let definitions = &values.definitions;
    let mut defaults = Vec::new();
    for (base, rule_index) in profiles(values)? {
        let rule = rule_index.map(|index| &definitions.rules[index]);
        defaults.push(match rule {
            Some(_) => with_custom(&base, Custom::new(&base, rule, None, values)?),
            None => built_in(&base, values)?,
        });

        // Options select a property by its name, so no invariant may take a name that is in use.
        let mut names: Vec<&str> = properties::ALL.map(|counter| counter.info.name).to_vec();
        names.push(ALLOW_ALL);

        let of_rule = rule.iter().flat_map(|(_, own)| &own.invariants);
        let shared = definitions
            .invariants
            .iter()
            .map(|(_, invariant)| invariant);
        for invariant in of_rule.chain(shared) {
            let custom = Custom::new(&base, rule, Some(invariant), values)?;
            defaults.push(with_custom(&base, custom));
            names.push(&invariant.name);
        }

        if let Some(name) = names.into_iter().duplicates().next() {
            return Err(CheckError::Invalid(format!(
                "the name of the invariant \"{name}\" is taken by another property; give it another `name`"
            )));
        }
    }
    Ok(defaults)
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
fn built_in(profile: &Profile, values: &Values) -> Result<Setting, CheckError> {
    let isr_profile = profile.isr_profile;
    let setting = Setting::of(isr_profile);
    let lag = values.optional("lag").unwrap_or(setting.lag);
    in_range("lag", lag, 1..=MAX_TICKS.into())?;

    let has_whole_period = i64::from(lag) % isr_profile.rules().check_period_divisor == 0;
    if !has_whole_period && !values.is_given("period") {
        return Err(CheckError::Unrepresentable(format!(
            "looking for slow followers after half of --lag {lag}; choose an even --lag, or give --period"
        )));
    }

    let given = values.definitions.lag_time_ms();
    let lag_ms = given.unwrap_or(profile.defaults.replica_lag_time_max.as_millis() as i64);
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

/// Overrides the defaults of a rule with the user's options.
fn with_options(default: Setting, values: &Values) -> Setting {
    let number = |name, default: u8| values.optional(name).unwrap_or(default);
    let steady = values.is_given("steady");
    Setting {
        followers: number("followers", 1),
        gap: number("gap", (default.lag / 2).max(1)),
        writes: number("writes", if steady { 1 } else { default.writes }),
        steady,
        messages_max: values.number("messages"),
        period: number("period", default.period),
        ..default
    }
}

/// Returns `base` with each number of followers and each `min.insync.replicas`, the smallest cluster first.
fn clusters(base: &Setting, values: &Values) -> Result<Vec<Setting>, CheckError> {
    let given_min_isr = values.definitions.min_isr();
    let reads_min_isr = base.reads(StateQuantity::MinIsr);

    let mut clusters: Vec<Setting> = Vec::new();
    for size in cluster_sizes(base, values)? {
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
fn cluster_sizes(base: &Setting, values: &Values) -> Result<Vec<Setting>, CheckError> {
    let with_real = |followers| Setting {
        followers,
        ..base.clone()
    };
    let with_hidden = |hidden| Setting {
        hidden,
        ..base.clone()
    };
    let given_min_isr = values.definitions.min_isr();
    let reads_min_isr = base.reads(StateQuantity::MinIsr);

    let sizes = match base.custom.as_deref() {
        _ if values.is_given("followers") => vec![base.clone()],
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
fn settings_of(cluster: &Setting, values: &Values) -> Vec<Setting> {
    let behaviours = if values.is_given("behaviour") {
        values.chosen("behaviour", &Behaviour::ALL, Behaviour::name)
    } else {
        // A returning follower can do everything that one with `Behaviour::Any` can.
        vec![Behaviour::Diligent, Behaviour::Returning]
    };
    let starts = values.chosen("start", &Start::ALL, Start::name);

    let mut settings = Vec::new();
    for (start, behaviour) in iproduct!(starts, behaviours) {
        for reset in resets(cluster, start) {
            let setting = Setting {
                start,
                behaviour,
                reset,
                ..cluster.clone()
            };
            settings.push(setting.clone());

            if setting.own_invariant().is_none() && setting.may_stop() {
                // The properties that time a record need a search of their own.
                settings.push(Setting {
                    focus: Focus::RecordAge,
                    behaviour: Behaviour::Any,
                    ..setting
                });
            } else if setting.reads(StateQuantity::Faults)
                && setting.followers == 2
                && behaviour != Behaviour::Any
            {
                // There is no fault only if the second follower is diligent too.
                settings.push(Setting {
                    alike: true,
                    ..setting
                });
            }
        }
    }
    settings.into_iter().unique().collect()
}

/// Returns the ways in which a new leader resets its followers. KAFKA-4485 was merged with one that KAFKA-4441
/// replaced before any release. The simulator runs the user's rule on that base with either.
fn resets(base: &Setting, start: Start) -> Vec<NewLeaderReset> {
    match (base.isr_profile, start, base.own_rule()) {
        (Post4485, Start::Election, None) => vec![NewLeaderReset::IsrNow],
        (Post4485, Start::Election, Some(_)) => {
            vec![NewLeaderReset::IsrNow, NewLeaderReset::ForgetAll]
        }
        _ => vec![base.reset],
    }
}
