//! The sentences above and below the table of `check isr`.
//!
//! [`summarize`] states the result, [`warnings`] says what the searches may have missed, and [`describe_settings`] says
//! what they covered.
//!
//! "The ticket" is KAFKA-4485. A *survey* is a check in which the user has selected no profile or bound. A *subject* is
//! a rule, alone or with one of the user's invariants.

use isrlab_checker::{StopReason, Verdict};
use isrlab_protocol::IsrProfile::{self, *};
use isrlab_scenarios::RULE_TRIAL;
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::{Itertools, chain};

use super::plan::Task;
use super::table::{MAX_REPLICAS, clusters};
use crate::check::summary::{ISR, enforced, passing, profiles_with};
use crate::check::{Glossary, ModelCheckResults, ProfileResult, SearchResults};
use crate::isr::counter::Counter;
use crate::isr::options::IsrOptions;
use crate::isr::properties::{
    self, COMMITS_RESUME, EARLIER_COMMITS, LIVENESS, LIVENESS_ADVICE, REJOINS_ISR, STAYS_IN_ISR,
};
use crate::isr::setting::{InitialStates, Setting};
use crate::text::{counted, listed};

/// A survey compares the fixes of the ticket, so it shows the ticket's promises `g1` and `g2`.
const SECONDARY_IN_SURVEY: &[&str] = &[
    "new-leader-keeps-isr",
    "high-watermark-advances",
    "g1-strict",
    "g2-at-removal",
    "tolerates",
    "new-leader",
];
/// A selection judges a rule, so it shows the probes in which good rules differ.
const SECONDARY_IN_SELECTION: &[&str] = &[
    "new-leader-keeps-isr",
    "high-watermark-advances",
    "g1-strict",
    "g2-at-removal",
    "g1",
    "g2",
];

/// States what the time of `commits-resume` leaves out. A smaller ISR stops commits since KAFKA-15583.
const COMMITS_CAVEAT: &str = "commits-resume assumes that the ISR keeps min.insync.replicas. Otherwise commits can wait longer.";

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

/// Returns the result of a built-in property under a built-in rule; `None` if that was not checked.
fn result_of<'a>(
    results: &'a ModelCheckResults,
    counter: &Counter,
    rule: IsrProfile,
) -> Option<&'a ProfileResult> {
    let row = results
        .sentences
        .iter()
        .find(|row| row.property == counter.info.name)?;
    row.results
        .iter()
        .find(|result| result.profile == rule.name())
}

/// Puts the main results in front of the summary, the most important first.
pub(super) fn summarize(results: &mut ModelCheckResults) {
    let mut lines = Vec::new();
    let mut violating = profiles_with(results, Verdict::Violated);
    // A survey that fails must name each violation.
    if results.survey
        && !results.fails()
        && let Some(comparison) = compare_fixes(results)
    {
        lines.extend(comparison);
        violating.retain(|rule| ![Pre4485.name(), Proposed4485.name()].contains(rule));
    }
    lines.extend(violating.iter().filter_map(|rule| failure(results, rule)));
    if !results.fails() {
        lines.extend(unconfirmed(results));
    }
    if !results.survey {
        lines.extend(passing(results));
    }

    let is_excused = results
        .matrix
        .iter()
        .filter(|cell| cell.excuse.is_some() && cell.verdict == Verdict::Violated)
        .any(|cell| cell.property == EARLIER_COMMITS.info.name);
    if !results.survey && is_excused {
        lines.push("Before 2.0.1, a follower can join a new leader's ISR without committed records (KAFKA-7128).".to_owned());
    }

    results.summary.splice(..0, lines);
    results.secondary = if results.survey {
        SECONDARY_IN_SURVEY
    } else {
        SECONDARY_IN_SELECTION
    };
}

/// Compares the ticket's fix with the released one and the old rule; `None` unless the searches have shown all of that.
fn compare_fixes(results: &ModelCheckResults) -> Option<[String; 2]> {
    let has = |counter, rule: IsrProfile, verdict| {
        result_of(results, counter, rule).filter(|result| result.verdict == verdict)
    };
    has(REJOINS_ISR, Proposed4485, Verdict::Violated)?;
    let rejoin_time = &has(REJOINS_ISR, Post4485, Verdict::Holds)?.detail;

    has(STAYS_IN_ISR, Pre4485, Verdict::Violated)?;
    has(STAYS_IN_ISR, Proposed4485, Verdict::Holds)?;
    has(STAYS_IN_ISR, Post4485, Verdict::Holds)?;

    Some([
        format!(
            "The ticket's own fix (proposed-4485) can keep a healthy follower out of the ISR forever. The released \
             fix (post-4485) takes it back within {rejoin_time}."
        ),
        "Both fixes end the ticket's bug, in which the leader removes healthy followers (pre-4485)."
            .to_owned(),
    ])
}

/// Says which guarantees have a violation that no run of real followers shows, or a bound that needs a rate.
fn unconfirmed(results: &ModelCheckResults) -> impl Iterator<Item = String> {
    results.unconfirmed().map(|cell| {
        let is_about = |counter: &Counter| cell.property == counter.info.name;

        // Only a finite bound has a unit.
        if is_about(COMMITS_RESUME) && cell.unit.is_some() {
            return format!(
                "Not confirmed: {} may violate {property}. The rule counts records, so its bound needs a minimum \
                 rate of appends. But a stalled producer stops appending. To accept that risk, add --allow {property}.",
                cell.profile,
                property = cell.property
            );
        }

        let reason = match (results.trace(cell), cell.counted_replicas) {
            (Some(_), Some(replicas)) => &format!(
                "The search found that only with hidden followers, in a cluster of {replicas} replicas. The rule \
                 reads the number of replicas, but the search cannot raise the real ones above 3, and {RULE_TRIAL} \
                 has no more. Try the rule with {MAX_REPLICAS} replicas"
            ),
            (Some(_), None) => {
                "The search found that only with hidden followers, which can do more than real ones. --followers checks only a small cluster"
            }
            (None, _) => {
                "In the steps that the search found, a slow follower reads more records than were appended"
            }
        };
        let advice = if LIVENESS.into_iter().any(is_about) {
            LIVENESS_ADVICE
        } else {
            "Test a larger cluster with `isrlab fuzz`"
        };
        format!(
            "Not confirmed: {} may violate {}. {reason}. {advice}.",
            cell.profile, cell.property
        )
    })
}

/// Says what can go wrong under a rule: the harm of the first guarantee that it violates. The table has the others.
fn failure(results: &ModelCheckResults, rule: &str) -> Option<String> {
    let violated = enforced(results).find(|row| {
        row.promising_profiles_with(Verdict::Violated)
            .contains(&rule)
    })?;

    let name = &violated.property;
    let counter = properties::ALL
        .iter()
        .find(|counter| counter.info.name == name);
    let harm = counter
        .and_then(|counter| counter.harm)
        .map_or_else(|| format!("violate {name}"), str::to_owned);
    Some(format!("Under {rule}, the leader can {harm}."))
}

/// Warns of events that a model leaves out, and of searches that did not finish.
pub(super) fn warnings(tasks: &[Task], default_states_max: Option<usize>) -> Vec<String> {
    let mut lines = coverage_warnings(tasks);

    let is_skipped =
        |task: &Task| task.is_partial() && task.stop_reason() == Some(StopReason::Found);
    if tasks.iter().any(is_skipped) {
        lines
            .push("Large searches were skipped after a violation. --all finishes them.".to_owned());
    }

    lines.extend(unfinished_warning(tasks, default_states_max));
    lines
}

/// Warns if the model leaves out a lag time, or if `--lag` or `--followers` makes it too small for the user's expressions.
fn coverage_warnings(tasks: &[Task]) -> Vec<String> {
    let settings = || tasks.iter().map(|task| &task.setting);
    let lag_times = settings().filter_map(|setting| {
        let (subject, reason) = setting.custom.as_deref()?.skipped_lag_time.as_ref()?;
        Some(format!(
            "Not checked: {subject}, because {reason}. To check only one lag time, --set it."
        ))
    });
    let skipped = settings().filter_map(|setting| {
        let interval = setting.custom.as_deref()?.skipped_interval.as_ref()?;
        Some(format!(
            "Warning: at --lag {} no event happens at {interval}, so {} can have more violations.",
            setting.lag,
            setting.subject()
        ))
    });

    let has_two_followers = settings().any(|setting| setting.replicas() > 2);
    let too_few = settings()
        .filter(|setting| !has_two_followers && needs_two_followers(setting))
        .map(|setting| {
            format!(
                "Warning: {} counts replicas, so 1 follower may leave a clause untested. Omit --followers.",
                setting.subject()
            )
        });
    chain!(lag_times, skipped, too_few).unique().collect()
}

/// Whether the user's rule or invariant counts replicas, so that one follower cannot test all of it.
fn needs_two_followers(setting: &Setting) -> bool {
    let custom = setting.custom.as_ref();
    custom.is_some_and(|custom| custom.followers == 2)
}

/// Names the user's rules and invariants whose searches have reached a limit, and says how to finish them.
fn unfinished_warning(tasks: &[Task], default_states_max: Option<usize>) -> Option<String> {
    let stopped = tasks.iter().filter(|task| {
        let is_limited = !matches!(
            task.stop_reason(),
            None | Some(StopReason::Interrupt | StopReason::Found)
        );
        task.setting.custom.is_some() && is_limited
    });
    let subjects = stopped
        .map(|task| task.setting.subject())
        .unique()
        .join(", ");
    if subjects.is_empty() {
        return None;
    }

    let is_too_large = tasks.iter().any(|task| task.is_too_large);
    let limit = match default_states_max {
        Some(states) if is_too_large => format!(
            " The default limit is {states} states in one search; --max-states or --timeout replaces it."
        ),
        _ => String::new(),
    };

    let mut options = vec!["--writes 1", "--start established"];
    if tasks.iter().any(|task| task.setting.lag > 2) {
        options.insert(0, "--lag 2");
    }
    // One follower cannot test a rule or invariant that counts replicas, so do not suggest it then.
    if !tasks.iter().any(|task| needs_two_followers(&task.setting)) {
        options.push("--followers 1");
    }
    let options = listed(&options, "and");
    Some(format!(
        "Not finished: {subjects}.{limit} A search gets smaller with constants that are small multiples of each \
         other (--set rule.PARAMETER=VALUE). The options {options} also help, but can hide violations."
    ))
}

/// Defines the terms and the profiles of the results, and says what was searched.
pub(super) fn describe_settings(
    settings: &[Setting],
    options: &IsrOptions,
    results: &mut SearchResults,
) {
    results.terms = vec![ISR.to_owned()];
    results.terms.extend(for_each_subject(settings, terms_of));
    if options.is_survey() {
        let promises = "The ticket makes two promises: g1 is the first, and g2 is a literal reading of the second.";
        results.terms.push(promises.to_owned());
    }

    let profiles = settings
        .iter()
        .map(|setting| (setting.profile_name().to_owned(), about(setting)));
    results.glossaries.push(Glossary {
        title: "Profiles (the versions of Kafka's rule that were checked)",
        entries: profiles.unique().collect(),
    });
    results.bounds = vec![bounds(settings)];
    results.bounds.extend(for_each_subject(settings, scope_of));
}

/// States the main bounds of all settings, and the limits on their start and their load that they share.
fn bounds(settings: &[Setting]) -> String {
    let sizes = cluster_sizes(settings);
    let lag_times = settings.iter().map(|setting| setting.time(setting.lag));
    let lag_times = listed(&lag_times.unique().collect_vec(), "or");
    let mut sentences = vec![format!(
        "Bounds: {sizes}. replica.lag.time.max.ms is {lag_times}."
    )];

    let mut starts = settings.iter().map(|setting| setting.start);
    if let Ok(start) = starts.all_equal_value() {
        sentences.push(format!("Runs start {}.", start_words(start)));
    }
    if let Ok(Some(limit)) = settings.iter().map(load_limit).all_equal_value() {
        sentences.push(limit);
    }
    if settings.iter().any(is_timing_commits) {
        sentences.push(COMMITS_CAVEAT.to_owned());
    }
    sentences.join(" ")
}

/// Whether the search of this setting measures the time of `commits-resume`.
fn is_timing_commits(setting: &Setting) -> bool {
    setting.focus == COMMITS_RESUME.focus
}

/// Names the clusters of the first subject, and in parentheses each subject or property that has others.
fn cluster_sizes(settings: &[Setting]) -> String {
    let subjects = settings
        .iter()
        .into_group_map_by(|setting| setting.subject());
    let usual_size = clusters(&subjects[&settings[0].subject()]);

    let mut exceptions = Vec::new();
    for subject in settings.iter().map(Setting::subject).unique() {
        let size = clusters(&subjects[&subject]);
        if size != usual_size {
            exceptions.push(format!("{size} for {subject}"));
        }
    }
    if settings.iter().any(Setting::has_hidden_followers) {
        exceptions.push("1 follower for commits-resume".to_owned());
    }

    if exceptions.is_empty() {
        usual_size
    } else {
        format!("{usual_size} ({})", exceptions.join("; "))
    }
}

fn start_words(start: InitialStates) -> &'static str {
    match start {
        InitialStates::Established => "in sync",
        InitialStates::Election => "with an election",
    }
}

/// Says how a setting limits the appends; `None` if it does not.
fn load_limit(setting: &Setting) -> Option<String> {
    if setting.limits_writes() {
        let quantifier = if setting.steady { "exactly" } else { "up to" };
        let records = counted(setting.records(setting.writes), "record");
        Some(format!("A tick appends {quantifier} {records}."))
    } else {
        setting
            .steady
            .then(|| "Every tick has an append.".to_owned())
    }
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
        EqualLeo => "Today's rule. It has the released fix, and that of KAFKA-7128.",
    };
    about.to_owned()
}

/// Describes the settings. A sentence names the rules and invariants that it is about, unless it is about all.
fn for_each_subject(settings: &[Setting], describe: fn(&[&Setting]) -> Vec<String>) -> Vec<String> {
    let mut descriptions: Vec<(String, Vec<String>)> = Vec::new();
    for subject in settings.iter().map(Setting::subject).unique() {
        let of_subject = settings
            .iter()
            .filter(|setting| setting.subject() == subject)
            .collect_vec();
        descriptions.push((subject, describe(&of_subject)));
    }

    let all_sentences = descriptions.iter().flat_map(|(_, sentences)| sentences);
    let mut common = Vec::new();
    let mut specific = Vec::new();
    for sentence in all_sentences.unique() {
        let subjects = descriptions
            .iter()
            .filter(|(_, sentences)| sentences.contains(sentence))
            .map(|(subject, _)| subject.as_str())
            .collect_vec();
        if subjects.len() == descriptions.len() {
            common.push(sentence.clone());
        } else {
            specific.push(format!("For {}: {sentence}", listed(&subjects, "and")));
        }
    }
    [common, specific].concat()
}

/// Defines the times that the properties of one rule or invariant refer to.
fn terms_of(settings: &[&Setting]) -> Vec<String> {
    // The settings of one subject share their rule, times and load, so any of them will do.
    let setting = settings[0];
    vec![
        format!(
            "A follower may stay behind for {} (replica.lag.time.max.ms).",
            setting.time(setting.lag)
        ),
        format!(
            "A follower \"keeps up\" if it fetches all new records at least every {}. A slow one reads fewer.",
            setting.time(setting.gap)
        ),
    ]
}

/// Describes the settings of one rule or invariant.
fn scope_of(settings: &[&Setting]) -> Vec<String> {
    // The settings of one subject share their rule, times and load, so any of them will do.
    let setting = settings[0];
    let starts = settings.iter().map(|setting| setting.start);
    let mut starts = starts.unique().map(start_words);

    let mut lines = vec![format!(
        "A ✓ covers {}, unless it says otherwise.",
        clusters(settings)
    )];
    if settings
        .iter()
        .any(|setting| setting.has_hidden_followers())
    {
        lines.push("The time of commits-resume is for one follower.".to_owned());
    }
    lines.push(format!(
        "Runs have any length, and start {}.",
        starts.join(" or ")
    ));
    lines.push(format!(
        "The results are for this replica.lag.time.max.ms, in ticks of {}.",
        setting.time(1)
    ));

    lines.push("A fetch can wait at the leader for the append of its tick.".to_owned());
    lines.extend(load_limit(setting));
    let batch = setting.records(1);
    if batch > 1 {
        lines.push(format!(
            "Each append and each read has a multiple of {batch} records."
        ));
    }

    if setting.isr_profile == MaxMessages {
        lines.push(format!(
            "replica.lag.max.messages is {}.",
            setting.leader().lag.messages_max
        ));
    }
    if setting.reads(StateQuantity::MinIsr) {
        let mut minimums = settings.iter().map(|setting| setting.min_isr);
        lines.push(match minimums.all_equal_value() {
            Ok(min_isr) => format!("min_isr is {min_isr}."),
            Err(_) => "min_isr has each value up to the number of replicas.".to_owned(),
        });
    }
    if setting.reads(StateQuantity::Faults) {
        lines.push("`faults` counts the followers that may stop or be slow.".to_owned());
    }

    if settings.iter().any(|setting| setting.restarts) {
        lines.push("A follower can also restart with a shorter log.".to_owned());
    }
    if setting.own_rule().is_some() {
        lines.push("Safety covers removals that take any time. The time bounds assume that they take none.".to_owned());
        lines.push("The delay of a commit counts from the append. It assumes further appends, unless the follower was in the ISR then.".to_owned());
        lines.push("The model has no controller, no replication throttle, and no events between two ticks.".to_owned());
        lines.push("The leader never begins a second epoch, and its log is longer than every constant of the rule.".to_owned());
    }
    lines
}
