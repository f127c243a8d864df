//! The sentences above and below the table of `check isr`.

use std::time::Duration;

use isrlab_checker::{StopReason, Verdict};
use isrlab_sim::protocol::IsrProfile::*;
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::Itertools;

use crate::check::Results;
use crate::check::summary::{ISR, enforced, passing, profiles_with};
use crate::isr::counter::Counter;
use crate::isr::properties::{self, G1, G2, STAYS_IN_ISR};
use crate::isr::setting::{Setting, Start};
use crate::text::{counted, listed};

/// Returns the Kafka versions with a rule, or the rule of a version, short enough for the title of a column.
pub(super) fn origin(setting: &Setting) -> &'static str {
    match setting.isr_profile {
        rule if rule.name() != setting.base_name => rule.name(),
        MaxMessages => "up to 0.8.2",
        Pre4485 => "0.9–0.10.1",
        Proposed4485 => "not released",
        Post4485 => "0.10.2",
        EpochStart => "2.0.1",
        EqualLeo => "since 2.1",
    }
}

pub(super) fn summarize(results: &mut Results) {
    let rules = |counter: &Counter, verdict| {
        let sentence = results
            .sentences
            .iter()
            .find(|it| it.property == counter.info.name);
        sentence.map_or(Vec::new(), |it| it.profiles_with(verdict))
    };
    let mut lines = Vec::new();
    let mut violating = profiles_with(results, Verdict::Violated);
    if results.survey
        && rules(STAYS_IN_ISR, Verdict::Violated).contains(&Pre4485.name())
        && rules(STAYS_IN_ISR, Verdict::Holds).contains(&Post4485.name())
    {
        lines.push("Kafka's fix works. In runs without an election, pre-4485 can remove a follower that keeps up, and post-4485 cannot.".to_owned());
        violating.retain(|rule| *rule != Pre4485.name());
    }
    lines.extend(violating.iter().flat_map(|rule| failures(results, rule)));
    if !results.survey {
        lines.extend(passing(results));
    } else if results.reports.iter().all(|it| it.is_complete()) {
        let promises = [
            (
                G1,
                "first",
                "ISR members have recently had all committed records",
            ),
            (
                G2,
                "second",
                "a follower that has recently read everything is in the ISR",
            ),
        ];
        for (counter, ordinal, promise) in promises {
            let kept = match rules(counter, Verdict::Holds) {
                holding if holding.is_empty() => "No profile keeps it".to_owned(),
                holding if holding.len() == results.origins.len() => {
                    "Every profile keeps it".to_owned()
                }
                holding => format!("It holds under {}", listed(&holding, "and")),
            };
            lines.push(format!(
                "The ticket's {ordinal} promise is that {promise} ({}). {kept}.",
                counter.info.name
            ));
        }
    }
    results.summary.splice(..0, lines);
    results.secondary = &["high-watermark-advances", "g1-strict", "g2-at-removal"];
}

/// Says what can go wrong under a rule, with a sentence for each guarantee that it violates.
fn failures(results: &Results, rule: &str) -> Vec<String> {
    let violated =
        enforced(results).filter(|it| it.profiles_with(Verdict::Violated).contains(&rule));
    let sentences = violated.enumerate().map(|(index, sentence)| {
        let name = &sentence.property;
        let counter = properties::ALL.iter().find(|it| it.info.name == name);
        let harm = counter
            .and_then(|it| it.harm)
            .map_or_else(|| format!("violate {name}"), str::to_owned);
        match index {
            0 => format!("Under {rule}, the leader can {harm}."),
            _ => format!("It can also {harm}."),
        }
    });
    sentences.collect()
}

/// Warns of events that a model leaves out, and of searches that did not finish. Each setting has one report.
pub(super) fn warnings(
    settings: &[Setting],
    results: &Results,
    default_timeout: Option<Duration>,
) -> Vec<String> {
    let skipped = settings.iter().filter_map(|setting| {
        let interval = setting.custom.as_deref()?.skipped_interval.as_ref()?;
        Some(format!(
            "Warning: at --lag {} no event happens at {interval}, so {} can have more violations.",
            setting.lag,
            setting.subject()
        ))
    });
    let has_two = settings.iter().any(|it| it.followers == 2);
    let too_few = settings
        .iter()
        .filter(|it| !has_two && it.custom.as_ref().is_some_and(|own| own.followers == 2))
        .map(|setting| {
            format!(
                "Warning: {} counts replicas, so 1 follower may leave a clause untested. Use --followers 2.",
                setting.subject()
            )
        });
    let mut lines = skipped.chain(too_few).unique().collect_vec();
    let reasons = results.reports.iter().map(|report| report.stopped);
    let stopped = settings
        .iter()
        .zip(reasons.clone())
        .filter(|(setting, reason)| {
            setting.custom.is_some() && reason.is_some_and(|it| it != StopReason::Interrupt)
        });
    let subjects = stopped.map(|it| it.0.subject()).unique().join(", ");
    if !subjects.is_empty() {
        let limit = match default_timeout
            .filter(|_| reasons.flatten().contains(&StopReason::Timeout))
        {
            Some(timeout) => format!(" The default limit is {timeout:?}; --timeout 10m lifts it."),
            None => String::new(),
        };
        lines.push(format!(
            "Not finished: {subjects}.{limit} A search gets smaller with constants that are small multiples of each \
             other (--set rule.PARAMETER=VALUE). The options --writes 1, --start established and --followers 1 \
             also help, but can hide violations."
        ));
    }
    lines
}

/// Defines the terms and the profiles of the results, and says what was searched.
pub(super) fn describe_settings(settings: &[Setting], results: &mut Results) {
    results.terms = vec![ISR.to_owned()];
    results.terms.extend(for_each_subject(settings, terms_of));
    let profiles = settings.iter().map(|it| (it.profile_name(), about(it)));
    results.define(
        "Profiles (the versions of Kafka's rule that were checked)",
        profiles.unique(),
    );
    results.searched = for_each_subject(settings, scope_of);
}

/// Defines a setting's profile.
fn about(setting: &Setting) -> String {
    if setting.own_rule().is_some() {
        return format!("Your rule, on top of {}.", setting.base_name);
    }
    let about = match setting.isr_profile {
        MaxMessages => "The oldest rule. It limits how many records a follower may lack.",
        Pre4485 => "The rule with the bug that the ticket KAFKA-4485 reports.",
        Proposed4485 => "The fix that the ticket proposes.",
        Post4485 => "The fix that Kafka released.",
        EpochStart => {
            "The released fix. To join, a follower also needs the records of earlier leaders."
        }
        EqualLeo => {
            "Today's rule. It has the fix, and never removes a follower known to have all records."
        }
    };
    about.to_owned()
}

/// Describes the settings. A sentence names the rules and invariants that it is about, unless it is about all.
fn for_each_subject(settings: &[Setting], describe: fn(&[&Setting]) -> Vec<String>) -> Vec<String> {
    let subjects = settings
        .iter()
        .map(Setting::subject)
        .unique()
        .map(|subject| {
            let sentences = describe(
                &settings
                    .iter()
                    .filter(|it| it.subject() == subject)
                    .collect_vec(),
            );
            (subject, sentences)
        });
    let subjects = subjects.collect_vec();
    let sentences = subjects
        .iter()
        .flat_map(|(_, sentences)| sentences)
        .unique();
    Vec::from_iter(sentences.map(|sentence| {
        let about = subjects
            .iter()
            .filter(|it| it.1.contains(sentence))
            .map(|it| &*it.0)
            .collect_vec();
        if about.len() == subjects.len() {
            sentence.clone()
        } else {
            format!("For {}: {sentence}", listed(&about, "and"))
        }
    }))
}

/// Defines the times that the properties of one rule or invariant refer to.
fn terms_of(settings: &[&Setting]) -> Vec<String> {
    let setting = settings[0];
    let reads = setting.reads.map_or("all new records".to_owned(), |it| {
        format!("up to {}", counted(setting.records(it.records), "record"))
    });
    vec![
        format!(
            "A follower may stay behind for {} (replica.lag.time.max.ms).",
            setting.time(setting.lag)
        ),
        format!(
            "A follower \"keeps up\" if it fetches {reads} at least every {}.",
            setting.time(setting.gap)
        ),
    ]
}

/// Describes the settings of one rule or invariant.
fn scope_of(settings: &[&Setting]) -> Vec<String> {
    let setting = settings[0];
    let records = |batches: u8| counted(setting.records(batches), "record");
    let followers = match settings
        .iter()
        .map(|it| it.followers)
        .unique()
        .collect_vec()[..]
    {
        [1] => "only 1 follower",
        [_] => "2 followers",
        _ => "1 or 2 followers",
    };
    let mut starts = settings
        .iter()
        .map(|it| it.start)
        .unique()
        .map(|start| match start {
            Start::Established => "in sync",
            Start::Election => "with an election",
        });
    let mut lines = vec![
        format!(
            "Each run has {followers}, and no time limit. It starts {}.",
            starts.join(" or ")
        ),
        format!("Time passes in ticks of {}.", setting.time(1)),
    ];
    let (batch, far) = (setting.records(1), setting.abstraction().far());
    if setting.steady || setting.writes < far || setting.reads.is_some() {
        let quantifier = if setting.steady { "exactly" } else { "up to" };
        lines.push(format!(
            "A tick appends {quantifier} {}.",
            records(setting.writes)
        ));
    }
    let uses = |quantity: StateQuantity| {
        setting
            .custom
            .as_deref()
            .is_some_and(|it| it.reads(quantity.name()))
    };
    let leader = setting.leader();
    let notes = [
        setting.reads.map(|it| {
            format!(
                "The producer waits while a follower lacks {}.",
                records(it.backlog)
            )
        }),
        (!setting.reads_fast_enough()).then(|| {
            "Such reads are slower than the producer, so a rule may be right to remove that follower."
                .to_owned()
        }),
        (batch > 1).then(|| format!("Each append has a multiple of {batch} records.")),
        (setting.isr_profile == MaxMessages)
            .then(|| format!("replica.lag.max.messages is {}.", leader.lag.messages_max)),
        uses(StateQuantity::MinIsr).then(|| format!("min_isr is {}.", leader.min_insync_replicas)),
        uses(StateQuantity::Faults)
            .then(|| "`faults` counts the followers that may stop fetching.".to_owned()),
    ];
    lines.extend(notes.into_iter().flatten());
    lines
}
