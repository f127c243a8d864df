//! The ISR model with the user's own rules and invariants.

use std::sync::Arc;
use std::time::Duration;

use isrlab::model_args::ModelArgs;
use isrlab_checker::Verdict;
use isrlab_models::isr::properties::{self, LEAVES_ISR, REJOINS_ISR, STAYS_IN_ISR, TOLERATES};
use isrlab_models::isr::{
    Behaviour, Counter, Graph, InitialStates, IsrOptions, OWN, PropertyGroup, SearchBudget,
    Setting, exact_bound, settings,
};
use isrlab_models::{Definitions, ModelOptions, ModelRequest};
use isrlab_protocol::IsrProfile;
use isrlab_protocol::expression::Expression;
use isrlab_scenarios::{InvariantFile, RuleFile, rule_library};
use isrlab_sim::spec::invariant::InvariantVariable;

use crate::isr_bounds::UNBOUNDED;

/// Returns the options for the text of a rule file. `options` has words such as `gap=1`, `start=election` or
/// `rule.wait=5s`.
pub(crate) fn values(rule: &str, options: &str) -> IsrOptions {
    let (mut parameters, mut overrides) = (Vec::new(), Vec::new());
    for option in options.split_whitespace() {
        let (name, value) = option.split_once('=').expect("NAME=VALUE");
        if name.contains('.') {
            overrides.push((name.to_owned(), value.to_owned()));
        } else {
            parameters.push((name, value));
        }
    }

    let args = ModelArgs::from_parameters("isr", &parameters).expect(options);
    let request = args
        .request(|_, _| (), &mut Default::default())
        .expect(options);
    let ModelOptions::Isr(values) = request.options().clone() else {
        panic!("the options of another model");
    };
    let rule = RuleFile::parse(rule, "mine").unwrap_or_else(|error| panic!("{error}"));
    IsrOptions {
        definitions: Definitions::new(&[rule], Vec::new(), &overrides).expect("valid overrides"),
        ..values
    }
}

fn library(name: &str) -> &'static str {
    let entry = rule_library().iter().find(|entry| entry.name == name);
    entry.expect("a rule of the library").text
}

fn bounds(setting: &Setting, counters: &[&Counter]) -> Vec<Option<u16>> {
    let graph = Graph::explore(setting, &SearchBudget::unlimited()).expect("no limit");
    let counters = counters
        .iter()
        .filter(|counter| counter.applies_to(setting));
    counters
        .map(|&counter| {
            exact_bound(&graph, counter, &SearchBudget::unlimited())
                .unwrap()
                .size()
        })
        .collect()
}

fn bound(rule: &str, options: &str, counter: &Counter) -> u16 {
    let settings = settings(&values(rule, options)).expect("the model has the rule");
    let setting = settings.iter().find(|setting| counter.applies_to(setting));
    bounds(setting.expect("a search has the property"), &[counter])[0].expect("tested")
}

/// Compares all bounds of each printed rule with those of the built-in one, in the settings that `is_wanted` selects.
fn compare_printed_with_built_in(is_wanted: fn(&Setting) -> bool) {
    for isr_profile in IsrProfile::ALL {
        let values = values(library(isr_profile.name()), "writes=1");
        let mut settings = settings(&values).expect("the model has the rule");
        settings.retain(is_wanted);
        assert!(!settings.is_empty(), "{isr_profile}");

        for own in settings {
            let built_in = Setting {
                restarts: own.restarts,
                delays_removals: own.delays_removals,
                tick_ms: own.tick_ms,
                reset: own.reset,
                start: own.start,
                hidden: own.hidden,
                focus: own.focus,
                behaviour: own.behaviour,
                ..Setting::of(isr_profile)
            };
            assert!(own.custom.is_some());
            let counters: Vec<_> = properties::ALL
                .into_iter()
                .filter(|counter| counter.applies_to(&own))
                .collect();
            let [own_bounds, expected] =
                [&own, &built_in].map(|setting| bounds(setting, &counters));
            assert_eq!(own_bounds, expected, "{own}");
        }
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn each_printed_rule_has_the_built_in_bounds_with_one_follower() {
    compare_printed_with_built_in(|setting| setting.hidden == 0 && !setting.restarts);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn each_printed_rule_has_the_bounds_of_the_built_in_one() {
    compare_printed_with_built_in(|_| true);
}

const RETURNING: &str = "start=established behaviour=returning";

#[test]
fn the_bounds_of_hybrid() {
    let hybrid = library("hybrid");
    // A follower that stops within 100 records of an idle leader stays.
    assert_eq!(bound(hybrid, RETURNING, LEAVES_ISR), UNBOUNDED);
    // The first fetch after its return reads everything. The second makes the high watermark wait
    // for it, and the third joins: 2F.
    assert_eq!(bound(hybrid, RETURNING, REJOINS_ISR), 4);
}

#[test]
fn the_bounds_of_rejoin_wait() {
    // The last fetch that is too early comes one tick before the wait W is over, and the next one F
    // later. Catching up takes 2F. So the bound is max(2F, W + F − 1).
    for (wait, ticks) in [("5s", 4), ("10s", 5), ("20s", 9)] {
        let options = format!("{RETURNING} rule.wait={wait}");
        let outside = bound(library("rejoin-wait"), &options, REJOINS_ISR);
        assert_eq!(outside, ticks, "{wait}");
    }
    // It leaves as under its base: D + P.
    let behind = bound(library("rejoin-wait"), RETURNING, LEAVES_ISR);
    assert_eq!(behind, 6);
}

#[test]
fn a_strict_comparison_of_records_differs_from_a_weak_one() {
    // A diligent follower is known to lack at most w(2F + 1) = 5 batches, and 125 records are 5 batches.
    for (leaves, removed) in [("lag > 125", 0), ("lag >= 125", 1)] {
        let options = "start=established behaviour=diligent writes=1";
        let rule = format!("leaves = '{leaves}'");
        let found = bound(&rule, options, STAYS_IN_ISR);
        assert_eq!(found, removed, "{leaves}");
    }
}

#[test]
fn the_tolerance_of_a_rule_does_not_depend_on_the_tick() {
    for (leaves, tolerated_ms) in [
        ("base", 10_000),
        ("since_caught_up >= lag_time_max", 10_000),
        ("since_caught_up > 3 * lag_time_max", 30_000),
        ("base || since_fetch > lag_time_max / 2", 5_000),
        // One large append is enough.
        ("base || lag > 4", 0),
    ] {
        for lag in [4, 8] {
            let options = format!("start=established behaviour=any lag={lag}");
            let ticks = bound(&format!("leaves = '{leaves}'"), &options, TOLERATES);
            assert_eq!(ticks * (10_000 / lag), tolerated_ms, "{leaves} at {lag}");
        }
    }
}

#[test]
fn only_a_rule_that_a_shorter_log_can_affect_gets_restarts() {
    use PropertyGroup::{Membership, RecordAge, Safety};
    for (rule, expected) in [
        ("joins = 'base && since_caught_up <= lag_time_max'", &[][..]),
        ("high.watermark.waits = 'lag < 2 || in_isr'", &[]),
        (
            "joins = 'base || since_caught_up <= lag_time_max'",
            &[Safety],
        ),
        ("high.watermark.waits = 'base && lag < 2'", &[Safety]),
        (
            "joins = 'base && offset >= previous_offset'",
            &[Safety, Membership, RecordAge],
        ),
    ] {
        let settings = settings(&values(rule, "followers=1 start=established")).unwrap();
        let restarting = settings
            .iter()
            .filter(|setting| setting.restarts && !setting.delays_removals && !setting.freezes);
        let focuses: Vec<_> = restarting.map(|setting| setting.focus).collect();
        assert_eq!(focuses, expected, "{rule}");
    }
}

#[test]
fn only_a_rule_that_may_be_unsafe_gets_late_removals() {
    for (rule, expected) in [
        ("leaves = 'since_fetch > 20s'", &[][..]),
        ("joins = 'base && offset >= previous_offset'", &[]),
        ("high.watermark.waits = 'lag < 2 || in_isr'", &[]),
        (
            "high.watermark.waits = 'base && lag < 2'",
            &[PropertyGroup::Safety],
        ),
        ("joins = 'base || caught_up'", &[PropertyGroup::Safety]),
    ] {
        let settings = settings(&values(rule, "followers=1 start=established")).unwrap();
        let focuses: Vec<_> = settings
            .iter()
            .filter(|setting| setting.delays_removals && !setting.freezes)
            .map(|setting| setting.focus)
            .collect();
        assert_eq!(focuses, expected, "{rule}");
    }
}

/// Returns the request that checks a rule file.
fn request(rule: &str, options: &str) -> ModelRequest {
    let mut request = ModelRequest::new(ModelOptions::Isr(values(rule, options)));
    request.check.threads = Some(1);
    // The default limit would make the result depend on the speed of the machine.
    request.check.limits.timeout = Some(Duration::from_secs(3_600));
    request
}

/// Runs the check, and returns the verdict and the detail of a property.
fn verdict(request: &ModelRequest, property: &str) -> (Verdict, String) {
    let results = request.run(&mut |_| ()).expect("a valid request");
    let sentence = results
        .sentences
        .iter()
        .find(|sentence| sentence.property == property);
    let result = &sentence.expect("the property has a sentence").results[0];
    assert!(result.verdict != Verdict::Violated || results.fails());
    (result.verdict, result.detail.clone())
}

#[test]
#[ignore = "slow: .ci/run"]
fn unsafe_rules_violate_a_guarantee() {
    for rule in [
        "high.watermark.waits = 'false'",
        "joins = 'true'",
        // These need a tick between two thresholds.
        "joins = 'base || (since_isr_change > 5s && since_isr_change < 7500ms)'",
        "joins = 'base || since_fetch < 2500ms'",
        // This needs a slow follower.
        "joins = 'base || offset < previous_leo'",
        // This needs a minimum that an ISR can be below.
        "joins = 'base || min_isr > 1'",
    ] {
        // The searches after the counterexample are the large ones.
        let mut request = request(rule, "start=established behaviour=any");
        request.check.properties = vec!["has-committed".into()];
        request.check.stops_at_counterexample = true;
        let found = verdict(&request, "has-committed");
        assert_eq!(found.0, Verdict::Violated, "{rule}");
    }
}

#[test]
fn a_rule_that_counts_replicas_gets_each_cluster_that_it_can_tell_apart() {
    for (joins, options, expected) in [
        ("lag < 1", "", &[(2, 1), (3, 1)][..]),
        ("replicas == 5", "", &[(2, 1), (3, 1), (5, 1)]),
        ("isr_size == 4", "", &[(2, 1), (3, 1), (4, 1), (5, 1)]),
        (
            "min_isr == 4",
            "",
            &[(2, 1), (2, 2), (3, 1), (3, 2), (3, 3), (4, 4)],
        ),
        (
            "isr_size < min_isr",
            "min.insync.replicas=3",
            &[(3, 3), (4, 3)],
        ),
    ] {
        let values = values(&format!("joins = 'base || {joins}'"), options);
        let settings = settings(&values).expect("the model has the rule");
        let mut clusters: Vec<_> = settings
            .iter()
            .map(|setting| (1 + setting.followers + setting.hidden, setting.min_isr))
            .collect();
        clusters.dedup();
        assert_eq!(clusters, expected, "{joins}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn invariants_have_exact_bounds() {
    use Verdict::{Holds, NotTested, Violated};
    let established = "start=established behaviour=any";
    let (recovers, lags) = ("faults == 0", "since_caught_up <= 15s");
    let old_base = "start=established behaviour=any base=pre-4485";
    for (premise, condition, within, options, expected, detail) in [
        (recovers, "in_isr", "10s", RETURNING, Holds, "10 s"),
        (recovers, "in_isr", "9999ms", RETURNING, Violated, "10 s"),
        (recovers, "in_isr", "10s", established, NotTested, ""),
        ("true", "in_isr", "1m", established, Violated, "no limit"),
        // Under this base only a fetch at the log end resets the age. `<` and `<=` differ only at an instant.
        (lags, "since_caught_up < 10s", "5s", old_base, Holds, "5 s"),
        (lags, "since_caught_up <= 10s", "5s", old_base, Holds, "5 s"),
        ("in_isr", "follower_leo >= hw", "", established, Holds, ""),
        ("has_leader", "leo >= hw", "", established, Holds, ""),
        // This is false only between two ticks.
        (
            "since_caught_up > 5s",
            "since_caught_up >= 7500ms",
            "",
            "start=established behaviour=any lag=4",
            Violated,
            "",
        ),
        // Only the second follower may stop.
        (
            "true",
            "in_isr",
            "",
            "start=established behaviour=diligent",
            Holds,
            "",
        ),
        (
            "true",
            "in_isr",
            "",
            "start=established behaviour=diligent followers=2 lag=2",
            Violated,
            "",
        ),
    ] {
        let mut rule = format!(
            "[[invariant]]\nname = 'own'\npremise = '{premise}'\ncondition = '{condition}'\n"
        );
        if !within.is_empty() {
            rule += &format!("within = '{within}'");
        }
        let (options, base) = options
            .split_once(" base=")
            .unwrap_or((options, "equal-leo"));
        let rule = format!("base = '{base}'\n{rule}");
        let found = verdict(&request(&rule, options), "own");
        assert!(
            found.0 == expected && found.1.contains(detail),
            "{rule}: {found:?}"
        );
    }
}

#[test]
fn a_rule_is_dropped_with_its_last_setting() {
    let settings = settings(&values(library("hybrid"), "")).expect("the model has the rule");
    let custom = Arc::downgrade(settings[0].custom.as_ref().expect("a custom rule"));
    drop(settings);
    assert_eq!(custom.strong_count(), 0);
}

#[test]
fn two_followers_can_both_recover() {
    let rule =
        "[[invariant]]\nname = 'own'\npremise = 'faults == 0'\ncondition = 'isr_size == replicas'";
    let values = values(rule, &format!("{RETURNING} followers=2"));
    let settings = settings(&values).expect("the model has the invariant");
    let found = settings
        .iter()
        .filter(|setting| OWN[0].applies_to(setting))
        .map(|setting| {
            (
                setting.followers,
                setting.behaviour,
                setting.start,
                setting.alike,
            )
        });
    let expected =
        [false, true].map(|alike| (2, Behaviour::Returning, InitialStates::Established, alike));
    assert_eq!(found.into_iter().collect::<Vec<_>>(), expected);
}

#[test]
fn an_invariant_enlarges_no_other_search() {
    let mut rule = "base = 'pre-4485'\ncaught.up.now = 'lag <= 2'\n".to_owned();
    for (name, condition) in [
        ("full", "isr_size == replicas"),
        ("almost-full", "isr_size >= replicas - 1"),
        ("close", "lag <= 20"),
        ("fresh", "since_caught_up < 3s"),
    ] {
        rule += &format!("[[invariant]]\nname = '{name}'\ncondition = '{condition}'\n");
    }
    let settings = settings(&values(&rule, RETURNING)).expect("the model has the invariants");
    let scale = |setting| {
        (
            OWN[0].applies_to(setting).then(|| OWN[0].name_in(setting)),
            setting.followers,
            setting.writes,
            setting.tick_ms,
        )
    };
    let expected = [
        (None, 1, 3, 2_500),
        (Some("full"), 1, 3, 2_500),
        (Some("almost-full"), 1, 3, 2_500),
        (Some("almost-full"), 2, 3, 2_500),
        (Some("close"), 1, 21, 2_500),
        (Some("fresh"), 1, 3, 1_000),
    ];
    assert_eq!(
        settings
            .iter()
            .filter(|setting| setting.hidden == 0 && setting.focus == PropertyGroup::Membership)
            .map(scale)
            .collect::<Vec<_>>(),
        expected
    );
}

#[test]
fn the_scale_fits_every_constant() {
    for (rule, options, tick_ms, batch) in [
        (library("hybrid"), "", 2_500, 25),
        (library("hybrid"), "lag=8 rule.records=6", 1_250, 1),
        (library("hybrid"), "replica.lag.time.max.ms=30s", 5_000, 25),
        (library("rejoin-wait"), "rule.wait=2s", 1_000, 1),
        ("joins = 'since_fetch < 500ms'", "", 250, 1),
        ("leaves = 'lag > 1000 || hw - offset > 100'", "", 2_500, 50),
    ] {
        let setting = settings(&values(rule, options)).expect("the model has the rule")[0].clone();
        assert_eq!(
            (setting.tick_ms, setting.records(1)),
            (tick_ms, batch),
            "{options}"
        );
    }
}

#[test]
fn an_invariant_about_a_fault_of_a_scenario_is_refused() {
    let text = "[[invariant]]\nname = 'own'\ncondition = 'in_isr'";
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/named-fault.toml");
    std::fs::write(path, text).expect("a writable folder");
    let mut file = InvariantFile::load(path, &[]).expect("a valid file");
    file.invariants[0].condition = Expression::Quantity(InvariantVariable::Fault(0));
    let values = IsrOptions {
        definitions: Definitions::new(&[], vec![file], &[]).expect("no overrides"),
        ..IsrOptions::default()
    };
    let error = settings(&values).expect_err("no named faults").to_string();
    assert!(error.contains("use `faults`"), "{error}");
}

#[test]
fn what_the_state_cannot_represent_is_refused() {
    let invariant =
        |name, condition| format!("[[invariant]]\nname = '{name}'\ncondition = '{condition}'");
    for (rule, options, reason) in [
        (
            library("kip-501"),
            "",
            "leaves: pending_offset does not exist",
        ),
        ("joins = 'hw > 100'", "", "joins: hw has no absolute value"),
        ("joins = 'offset > 0'", "", "offset has no absolute value"),
        ("joins = 'offset == 0'", "", "offset has no absolute value"),
        (
            "joins = 'min(offset, 5) >= hw'",
            "",
            "hw has no absolute value",
        ),
        (
            "leaves = 'timer > since_fetch'",
            "",
            "since_fetch and timer are not known",
        ),
        (
            "leaves = 'lag > 2 * (leo - hw)'",
            "",
            "several distances between hw and leo and offset",
        ),
        (
            "joins = 'offset > epoch_start'",
            "",
            "epoch_start is forgotten",
        ),
        (
            "joins = 'offset >= epoch_start - 1'",
            "",
            "epoch_start is forgotten",
        ),
        ("leaves = 'lag / 2 > 3'", "", "a division rounds lag"),
        ("leaves = '2 * lag > 3'", "", "not a whole number"),
        ("leaves = 'lag > 9000000000'", "", "a huge number"),
        ("leaves = 'lag > 101'", "", "101 records in leaves"),
        (library("rejoin-wait"), "rule.wait=10ms", "10ms in joins"),
        (
            library("rejoin-wait"),
            "lag=3",
            "accepted is --lag 2 or 4 or 8",
        ),
        (
            &invariant("late", "time < 5s"),
            "",
            "invariant.late.condition: time does not exist",
        ),
        (
            library("rejoin-wait"),
            "rule.wait=200ms",
            "< since_isr_change < 200ms needs a shorter tick",
        ),
        (
            &invariant("a", "has_leader"),
            "",
            "condition: has_leader is always true",
        ),
        (&invariant("a", "leader == 1"), "", "leader does not exist"),
        (
            &invariant("a", "follower == 2"),
            "",
            "follower does not exist",
        ),
        (
            &invariant("no-flapping", "in_isr"),
            "",
            "\"no-flapping\" is taken",
        ),
    ] {
        let error = settings(&values(rule, options))
            .expect_err(rule)
            .to_string();
        assert!(error.contains(reason), "{rule}: {error}");
    }
}
