//! Turns the options of `check isr` into settings.

use std::sync::Arc;

use isrlab_scenarios::ALLOW_ALL;
use isrlab_sim::protocol::IsrProfile::{self, EqualLeo, Post4485, Pre4485, Proposed4485};
use isrlab_sim::protocol::{NewLeaderReset, Profile};
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::{Itertools, iproduct};

use crate::error::CheckError;
use crate::isr::properties;
use crate::isr::setting::{Behaviour, Custom, LimitedReads, MAX_TICKS, Setting, Start};
use crate::parameter::{Values, in_range};

/// Returns the settings that `check isr` searches for these values.
///
/// # Errors
/// If a value is out of range, or the model cannot represent one of the user's expressions.
pub fn settings(values: &Values) -> Result<Vec<Setting>, CheckError> {
    let mut settings = Vec::from_iter(
        defaults(values)?
            .into_iter()
            .flat_map(|base| settings_of(base, values)),
    );
    if !values.is_given("reads") {
        let limited = settings
            .iter()
            .filter_map(|it| with_limited_reads(it, values));
        settings.extend(limited.unique().collect_vec());
    }
    settings.iter().try_for_each(Setting::validate)?;
    Ok(settings)
}

/// Returns the profiles to check, each with the index of the user's rule on top of it.
///
/// As in `replay`, the rules go on top of each `--profile`, unless one of them names a rule.
fn profiles(values: &Values) -> Result<Vec<(Profile, Option<usize>)>, CheckError> {
    let definitions = &values.definitions;
    let names = values.names("profile");
    let mut built_in = if !names.is_empty() {
        Profile::all()
            .filter(|it| names.contains(&it.name()))
            .collect()
    } else if values.is_given("all") {
        IsrProfile::ALL.map(Profile::of_isr).to_vec()
    } else if definitions.invariants.is_empty() {
        [Pre4485, Proposed4485, Post4485, EqualLeo]
            .map(Profile::of_isr)
            .to_vec()
    } else {
        vec![Profile::of_isr(EqualLeo)]
    };
    if let Some(formula) = definitions.formulas.first() {
        return Err(CheckError::Invalid(format!(
            "--rule: {} is a formula for a lag, not an ISR rule; check it with mirror-lag or share-lag",
            formula.text
        )));
    }
    let names_a_rule = names.iter().any(|it| it.parse::<Profile>().is_err());
    let mut with_rules = Vec::new();
    for (index, (table, own)) in definitions.rules.iter().enumerate() {
        let rule = table.name();
        let bases = Vec::from_iter(Profile::all().filter(|base| {
            let base = base.name();
            base == own.rule.base().name() && (names.is_empty() || names.contains(&rule))
                || names.contains(&&*format!("{base}+{rule}"))
                || !names_a_rule && names.contains(&base)
        }));
        if bases.is_empty() {
            return Err(CheckError::Invalid(format!(
                "no --profile names the rule {rule}; add --profile {rule}"
            )));
        }
        with_rules.extend(bases.into_iter().map(|base| (base, Some(index))));
    }
    if definitions.has_rules() && !names_a_rule {
        built_in.clear();
    }
    Ok(built_in
        .into_iter()
        .map(|it| (it, None))
        .chain(with_rules)
        .collect())
}

/// Returns the defaults of each profile to check, followed by those for its invariants.
fn defaults(values: &Values) -> Result<Vec<Setting>, CheckError> {
    let definitions = &values.definitions;
    let mut defaults = Vec::new();
    for (base, rule) in profiles(values)? {
        let rule = rule.map(|index| &definitions.rules[index]);
        let shared = definitions.invariants.iter().map(|it| &it.1);
        let invariants = rule.iter().flat_map(|it| &it.1.invariants).chain(shared);
        let mut names = [&properties::ALL.map(|it| it.info.name)[..], &[ALLOW_ALL]].concat();
        for invariant in [None].into_iter().chain(invariants.map(Some)) {
            if rule.is_none() && invariant.is_none() {
                defaults.push(built_in(&base, values)?);
                continue;
            }
            let custom = Custom::new(&base, rule, invariant, values)?;
            names.extend(invariant.map(|it| &*it.name));
            defaults.push(Setting {
                tick_ms: custom.tick_ms,
                lag: (custom.limits.time_max.as_millis() / custom.tick_ms) as u8,
                period: custom.period,
                // No expression can tell a larger append from this one.
                writes: custom.abstraction.far(),
                custom: Some(Arc::new(custom)),
                base_name: base.base_name(),
                ..Setting::of(base.isr_profile)
            });
        }
        if let Some(name) = names.into_iter().duplicates().next() {
            return Err(CheckError::Invalid(format!(
                "the name of the invariant \"{name}\" is taken by another property; give it another `name`"
            )));
        }
    }
    Ok(defaults)
}

/// Returns the defaults of a built-in rule. If `--lag` does not divide the default lag time, a tick is 1 s.
fn built_in(profile: &Profile, values: &Values) -> Result<Setting, CheckError> {
    let isr_profile = profile.isr_profile;
    let setting = Setting::of(isr_profile);
    let lag = values.optional("lag").unwrap_or(setting.lag);
    in_range("lag", lag, 1..=MAX_TICKS.into())?;
    if i64::from(lag) % isr_profile.rules().check_period_divisor != 0 && !values.is_given("period")
    {
        return Err(CheckError::Unrepresentable(format!(
            "looking for slow followers after half of --lag {lag}; choose an even --lag, or give --period"
        )));
    }
    let given = values.definitions.lag_time_ms();
    let lag_ms = given.unwrap_or(profile.defaults.replica_lag_time_max.as_millis() as i64);
    let tick_ms = match (lag_ms % i64::from(lag), given) {
        (0, _) => lag_ms / i64::from(lag),
        (_, None) => 1_000,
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

/// Returns a setting for each number of followers, start and behaviour. `base` has the defaults.
fn settings_of(base: Setting, values: &Values) -> Vec<Setting> {
    let number = |name, default: u8| values.optional(name).unwrap_or(default);
    let backlog = values.number("backlog");
    let reads = values
        .optional("reads")
        .map(|records| LimitedReads { records, backlog });
    let steady = values.is_given("steady");
    let base = Setting {
        reads,
        alike: reads.is_some(),
        gap: number("gap", (base.lag / 2).max(1)),
        writes: number(
            "writes",
            if steady || reads.is_some() {
                1
            } else {
                base.writes
            },
        ),
        steady,
        messages_max: values.number("messages"),
        period: number("period", base.period),
        ..base
    };
    let followers = match values.optional("followers") {
        Some(count) => count..=count,
        // Exact offsets make two followers too expensive for a default.
        None if base.custom.is_none() && reads.is_some() => 1..=1,
        None => 1..=base.custom.as_deref().map_or(2, |custom| custom.followers),
    };
    let behaviours = if values.is_given("behaviour") {
        values.chosen("behaviour", &Behaviour::ALL, Behaviour::name)
    } else {
        // A returning follower can do everything that one with `Behaviour::Any` can.
        vec![Behaviour::Diligent, Behaviour::Returning]
    };
    let starts = values.chosen("start", &Start::ALL, Start::name);
    let counts_faults = base
        .custom
        .as_ref()
        .is_some_and(|it| it.reads(StateQuantity::Faults.name()));
    let mut settings = Vec::new();
    for (followers, start, behaviour) in iproduct!(followers, starts, behaviours) {
        for reset in resets(&base, start) {
            let setting = Setting {
                followers,
                start,
                behaviour,
                reset,
                ..base.clone()
            };
            settings.push(setting.clone());
            // There is no fault only if the second follower is diligent too.
            if counts_faults && followers == 2 && !base.alike && behaviour != Behaviour::Any {
                settings.push(Setting {
                    alike: true,
                    ..setting
                });
            }
        }
    }
    settings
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

/// Returns a setting in which a fetch reads only one batch, if `setting` is the one to derive it
/// from. It tests the safety of the user's rule, or an invariant without `within`.
fn with_limited_reads(setting: &Setting, values: &Values) -> Option<Setting> {
    let custom = setting.custom.as_deref()?;
    let is_needed = match &custom.invariant {
        // Its follower may stop, so there is always a fault.
        Some(own) => own.invariant.within.is_none() && !custom.reads(StateQuantity::Faults.name()),
        None => custom.rule.is_some(),
    };
    // After a fetch, the follower can still lack more than every constant.
    let backlog = (custom.abstraction.far() + 2).max(setting.writes);
    let is_source = setting.start == Start::Established && setting.behaviour != Behaviour::Diligent;
    (is_needed && is_source).then_some(Setting {
        reads: Some(LimitedReads {
            records: 1,
            backlog,
        }),
        writes: values.optional("writes").unwrap_or(setting.writes.max(2)),
        behaviour: Behaviour::Any,
        ..setting.clone()
    })
}
