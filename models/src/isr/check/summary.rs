//! The sentences above and below the table of `check isr`.

use std::time::Duration;

use isrlab_checker::{StopReason, Verdict};
use isrlab_sim::protocol::IsrProfile::*;
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::Itertools;

use crate::check::Results;
use crate::check::summary::{enforced, passing, profiles_with};
use crate::isr::counter::Counter;
use crate::isr::properties::{self, G1, G2, G2_AT_REMOVAL, STAYS_IN_ISR};
use crate::isr::setting::{Setting, Start};
use crate::text::{counted, listed};

/// Returns the Kafka versions with a rule, or the rule of a version, short enough for the title of a column.
pub(super) fn origin(setting: &Setting) -> &'static str {
    match setting.isr_profile {
        rule if rule.name() != setting.base_name => rule.name(),
        MaxMessages => "up to 0.8.2",
        Pre4485 => "0.9–0.10.1",
        Proposed4485 => "the ticket",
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
        lines.push("The fix works: pre-4485 removes a follower that keeps up, and post-4485, as merged, does not.".to_owned());
        violating.retain(|rule| *rule != Pre4485.name());
    }
    lines.extend(violating.iter().map(|rule| failures(results, rule)));
    if !results.survey {
        lines.extend(passing(results));
    } else if results.reports.iter().all(|it| it.is_complete()) {
        let [g1, g2, at_removal] =
            [G1, G2, G2_AT_REMOVAL].map(|counter| match rules(counter, Verdict::Holds) {
                holding if holding.is_empty() => "none".to_owned(),
                holding if holding.len() == results.origins.len() => "each profile".to_owned(),
                holding => listed(&holding, "and"),
            });
        lines.push(format!("The ticket's G1 holds under {g1}, G2 under {g2}, and G2 at a removal under {at_removal}."));
    }
    results.summary.splice(..0, lines);
}

/// Says what can go wrong under a rule that violates a guarantee.
fn failures(results: &Results, rule: &str) -> String {
    let violated =
        enforced(results).filter(|it| it.profiles_with(Verdict::Violated).contains(&rule));
    let phrases = violated.map(|sentence| {
        let name = &sentence.property;
        let counter = properties::ALL.iter().find(|it| it.info.name == name);
        let harm = counter.and_then(|it| it.harm);
        harm.map_or_else(|| format!("violate {name}"), str::to_owned)
    });
    format!("{rule} can {}.", listed(&phrases.collect_vec(), "and"))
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

/// Describes the settings. A sentence names the rules and invariants that it is about, unless it is about all.
pub(super) fn scope(settings: &[Setting]) -> Vec<String> {
    let subjects = settings
        .iter()
        .map(Setting::subject)
        .unique()
        .map(|subject| {
            let sentences = scope_of(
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

/// Describes the settings of one rule or invariant.
fn scope_of(settings: &[&Setting]) -> Vec<String> {
    let setting = settings[0];
    let records = |batches: u8| counted(setting.records(batches), "record");
    let reads = setting.reads.map_or("to the log end".to_owned(), |it| {
        format!("up to {}", records(it.records))
    });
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
            Start::Established => "an established",
            Start::Election => "a new",
        });
    let mut lines = vec![
        format!(
            "The lag time is {}. A follower keeps up if it reads {reads} at least every {}.",
            setting.time(setting.lag),
            setting.time(setting.gap)
        ),
        format!(
            "Runs have any length, ticks of {}, {followers}, and {} leader.",
            setting.time(1),
            starts.join(" or ")
        ),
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
