//! Explains how a scenario fails, in sentences and as a sequence diagram.
//!
//! A story selects steps of the [narrator](crate::narrator) for the partition of a violation.
//! Steps that are close in time form a *moment*, which becomes one paragraph: "At 20 s, broker 2 is elected and
//! broker 1 leaves the ISR." A *key step* shows the violation, or the step that went wrong. If there are too many
//! moments, a story keeps those with key steps and their *lead-up*, the moments just before the first.
//! A [`Weight`] ranks the steps, from `Background` through `Process`, `Minor` and `Major` up to `Key`.

mod markdown;
mod write;

use std::cmp::Reverse;

use isrlab_protocol::properties::Property;
use isrlab_runner::{Cell, Check, CheckId, Finding, FinishedRun, Violation};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Cause, Change, PartitionIndex};
use itertools::Itertools;
pub use write::{ShrunkFiles, Violations, write_shrunk};

use crate::human::{self, capitalized, counted, listed};
use crate::narrator::{Actor, LoggedRun, NarratedEvent, StoryFocus, Tone, Weight, explain};
use crate::run_log::{Episode, RunLog};
use crate::wait::Account;
use crate::wording::{evidence, time_label};
use isrlab_sim::wait::Wait;

/// The number of moments in a story. A moment is a series of steps within [`SENTENCE_WINDOW`].
const MOMENTS_MAX: usize = 40;
/// The number of moments in a [`short_story`].
const SHORT_MOMENTS_MAX: usize = 8;
/// The number of moments before the first key step that a story prefers to later ones.
const LEAD_UP_MOMENTS: usize = 4;
/// The most steps in one paragraph, and in one sentence. More would be hard to read.
const MOMENT_STEPS_MAX: usize = 12;
const CLAUSES_MAX: usize = 3;
/// The length of a line in characters: in the text, in a diagram's label, and in a note across the whole diagram.
const TEXT_WIDTH: usize = 100;
const LABEL_WIDTH: usize = 32;
const WIDE_NOTE_WIDTH: usize = 64;

/// Steps that are closer together share a sentence.
pub const SENTENCE_WINDOW: SimDuration = SimDuration::from_millis(100);

/// How a scenario fails.
#[derive(Debug)]
pub struct Story {
    /// One sentence that says what failed.
    pub(crate) headline: String,
    /// The first state, one paragraph for each moment, and the cause.
    pub paragraphs: Vec<String>,
    /// A sequence diagram in the syntax of Mermaid.
    pub(crate) diagram: String,
}

impl Story {
    /// Tells the story of one finding in a run of `cell`. Returns `None` if the run does not have it.
    ///
    /// `log` must have observed the run [with its writes](RunLog::with_writes). With `fails_without_faults`, the story
    /// of an expectation says so.
    pub fn of(
        cell: &Cell,
        FinishedRun {
            record, summary, ..
        }: &FinishedRun,
        log: &RunLog,
        finding: &Finding,
        fails_without_faults: bool,
    ) -> Option<Story> {
        let Cell { scenario, spec, .. } = cell;
        let is_wanted = |check: &&Check| Finding::of(check).as_ref() == Some(finding);
        let check = record.checks.iter().find(is_wanted)?;
        let violation = check.violation.as_deref();
        let run = LoggedRun {
            log,
            spec,
            faults: &scenario.file().faults,
            summary,
        };

        // A failed expectation has no partition of its own, so choose the one that shows the most.
        let worst = if violation.is_none() {
            worst_episode(run)
        } else {
            None
        };
        let wait = check.wait.as_deref().filter(|wait| !wait.spans.is_empty());
        let partition = &match violation {
            Some(violation) => violation.partition.clone(),
            None => named_partition(scenario, run, check)
                .or_else(|| Some(wait?.partition.clone()))
                .or_else(|| Some(worst.as_ref()?.partition.clone()))
                .or_else(|| most_changed_partition(run))
                .unwrap_or_default(),
        };

        let steps = steps_to(run, check, partition);
        // The diagram has more steps than the text: it also shows brokers that stop and start.
        let (drawn, _) = moments(&steps, Weight::Process, 2 * MOMENTS_MAX);
        let (told, omitted) = moments(&steps, Weight::Minor, MOMENTS_MAX);
        let (headline, mut ending) = match violation {
            Some(violation) => describe_violation(check, violation),
            None => describe_expectation(check, fails_without_faults, wait),
        };
        let index = index_of(run, partition);
        ending += &other_partitions(run, index, violation);

        let mut paragraphs: Vec<_> = opening(run, index).into_iter().collect();
        if omitted > 0 {
            paragraphs.push("(Some earlier steps are left out.)".to_owned());
        }
        paragraphs.extend(told.iter().map(|moment| sentences_of(moment)));
        paragraphs.push(ending);

        let brokers = spec.brokers.iter().map(|broker| Actor::Broker(broker.id));
        Some(Story {
            diagram: diagram(&drawn.concat(), brokers, &headline),
            headline,
            paragraphs,
        })
    }

    /// Returns the paragraphs in lines of at most 100 characters.
    pub fn text(&self) -> String {
        let mut wrapped = self.paragraphs.iter().map(|paragraph| {
            let options = textwrap::Options::new(TEXT_WIDTH);
            textwrap::fill(
                paragraph,
                options.word_splitter(textwrap::WordSplitter::NoHyphenation),
            )
        });
        wrapped.join("\n\n") + "\n"
    }
}

/// Whether the story of a check is about records, so that it needs a log [with writes](RunLog::with_writes).
pub fn needs_writes(check: &Check) -> bool {
    let concerns_records = match check.id {
        CheckId::Property(property) => property.concerns_records(),
        // An invariant can read offsets, and whether logs differ.
        CheckId::Invariant(_) => true,
        _ => false,
    };
    check.violation.is_some() && concerns_records
}

/// Returns the episode with the longest wait. Ties go to more lost or duplicated records, then to the longer outage.
fn worst_episode(run: LoggedRun<'_>) -> Option<Episode> {
    let incidents = run.log.incidents(run.summary, &[]);
    let episodes = incidents.into_iter().flat_map(|incident| incident.episodes);
    episodes.min_by_key(|Episode { impact, .. }| {
        let records = impact.lost.values().sum::<u64>() + impact.duplicated;
        Reverse((impact.wait_ns, records, impact.unavailable_ns))
    })
}

/// Returns the partition in the `of` of a failed expectation.
fn named_partition(scenario: &Scenario, run: LoggedRun<'_>, check: &Check) -> Option<String> {
    let subject = scenario.expectations()[check.id.expectation()?].subject()?;
    run.log
        .layout
        .partitions
        .iter()
        .map(ToString::to_string)
        .find(|name| name == subject)
}

/// Returns the first of the partitions with the most ISR and leader changes.
fn most_changed_partition(run: LoggedRun<'_>) -> Option<String> {
    let histories = run.log.partitions(run.summary);
    let index = histories
        .iter()
        .position_min_by_key(|history| Reverse(history.changes()))?;
    Some(run.log.layout.partitions[index].to_string())
}

/// Returns the index of the partition with this name, or else 0.
fn index_of(run: LoggedRun<'_>, partition: &str) -> PartitionIndex {
    PartitionIndex::enumerate(&run.log.layout.partitions)
        .find(|(_, name)| name.to_string() == partition)
        .map_or(PartitionIndex(0), |(index, _)| index)
}

/// Returns the steps of a partition that lead to a failed check.
pub(crate) fn steps_to(run: LoggedRun<'_>, check: &Check, partition: &str) -> Vec<NarratedEvent> {
    let partition = index_of(run, partition);
    let end = SimTime::from_nanos(run.summary.duration_ns);
    let violated_at = check
        .violation
        .as_ref()
        .map(|violation| SimTime::from_nanos(violation.at_ns));
    let last = match violated_at {
        // A loss is complete when a broker leads without the records.
        Some(at) if check.is(Property::CommittedIsKept) => {
            next_takeover(run, partition, at).unwrap_or(end)
        }
        Some(at) if !check.is(Property::Recovers) => at,
        // A missing recovery and a failed expectation are about the whole run.
        _ => end,
    };

    let until = last + SENTENCE_WINDOW;
    let mut steps = explain(run, Some(StoryFocus { partition, until }));
    if check.violation.is_some() && check.is(Property::StaysInIsr) {
        let index = steps.partition_point(|step| step.at < last);
        steps.splice(index..index, removal_reasons(run, partition, last));
    }
    steps
}

/// Returns the first time, from `since` on, at which a broker starts to act as the partition's leader.
fn next_takeover(run: LoggedRun<'_>, partition: PartitionIndex, since: SimTime) -> Option<SimTime> {
    run.log
        .changes
        .iter()
        .filter(|(at, _)| *at >= since)
        .find_map(|(at, change)| match change {
            Change::Role(role) if role.leads && role.partition == partition => Some(*at),
            _ => None,
        })
}

/// Returns the leader's view of each follower that its ISR check removes at `at`. No fault explains such a removal.
fn removal_reasons(
    run: LoggedRun<'_>,
    partition: PartitionIndex,
    at: SimTime,
) -> Vec<NarratedEvent> {
    let mut steps = Vec::new();
    let window = at..at + SENTENCE_WINDOW;
    for (_, change) in run.log.changes.iter().filter(|(at, _)| window.contains(at)) {
        let Change::Isr(change) = change else {
            continue;
        };

        for replica in &change.replicas {
            if change.partition == partition
                && !change.new_isr.contains(&replica.broker)
                && let Some(offset) = replica.known_leo
                && let Some(lag) = replica.since_caught_up_ms
            {
                steps.push(NarratedEvent {
                    at,
                    actors: vec![Actor::Broker(replica.broker)],
                    text: format!(
                        "broker {} is {} behind, and the leader last counted it as caught up {} ago",
                        replica.broker,
                        counted(change.leo - offset, "record"),
                        human::duration(lag.as_millis() as f64)
                    ),
                    causes: Vec::new(),
                    weight: Weight::Key,
                    tone: Tone::Neutral,
                });
            }
        }
    }
    steps
}

/// Returns a few sentences with the main steps.
pub(crate) fn short_story(steps: &[NarratedEvent]) -> impl Iterator<Item = String> {
    let (moments, _) = moments(steps, Weight::Major, SHORT_MOMENTS_MAX);
    moments.into_iter().map(|moment| sentences_of(&moment))
}

/// Describes the partition at the start of the run.
fn opening(run: LoggedRun<'_>, partition: PartitionIndex) -> Option<String> {
    let name = run.log.layout.partitions.get(partition.index())?;
    Some(
        match &run.spec.partitions().nth(partition.index())?.replicas[..] {
            [only] => format!("Partition {name} has one replica, on broker {only}."),
            all => format!(
                "Partition {name} has replicas on brokers {}. Broker {} leads.",
                listed(all),
                all.first()?
            ),
        },
    )
}

/// Returns a sentence about the partitions that can add to the result, but are not in the story; may be empty.
fn other_partitions(
    run: LoggedRun<'_>,
    shown: PartitionIndex,
    violation: Option<&Violation>,
) -> String {
    let names = &run.log.layout.partitions;
    let total = violation.map_or(names.len() as u64, |violation| violation.partitions);
    if total <= 1 {
        return String::new();
    }

    let others = counted(total - 1, "other partition");
    let start = format!(" The steps above show only {}", names[shown]);
    if violation.is_some() {
        return format!("{start}, but the result includes {others}.");
    }

    let mut histories = run.log.partitions(run.summary);
    histories.remove(shown.index());
    let shrinks: u64 = histories.iter().map(|history| history.shrinks).sum();
    format!(
        "{start}. They leave out {others} with {}.",
        counted(shrinks, "ISR shrink")
    )
}

/// Returns the headline and the last paragraph.
fn describe_violation(check: &Check, violation: &Violation) -> (String, String) {
    let property = &check.name;
    let cause = check.cause_label().unwrap_or_default();
    let subject = match violation.broker {
        Some(id) => format!("the shutdown of broker {id}"),
        None => violation.partition.clone(),
    };
    if let Some(invariant) = &violation.invariant {
        return (
            format!("The invariant {property} is violated"),
            format!("So \"{}\" is violated {}.", invariant.text, evidence(check)),
        );
    }

    let records = match violation.records {
        0 => String::new(),
        records => format!(" for {}", counted(records, "record")),
    };
    let is_destroyed = matches!(
        check.cause,
        Some(Cause::DiskLoss | Cause::PowerLoss | Cause::LastReplicaStanding)
    );
    let allowance = match &violation.allowed_by {
        Some(_) if check.lost_every_copy() => {
            " Faults destroyed records on every replica.".to_owned()
        }
        Some(setting) if check.blamed_setting().is_some() => format!(" {setting} allows this."),
        Some(_) => format!(" {}", crate::wording::withdrawn_promise(check)),
        None if is_destroyed && check.is(Property::CommittedIsKept) => {
            " But fewer than min.insync.replicas copies were destroyed, \
             so the records should have survived."
                .to_owned()
        }
        None => String::new(),
    };

    (
        format!("{property} is violated{records} (cause: {cause})"),
        format!(
            "So {subject} violates \"{}\"{records}, {} {}. {}{allowance}",
            check.sentence(),
            time_label(check),
            time(SimTime::from_nanos(violation.at_ns)),
            check.explanation()
        ),
    )
}

/// Returns the headline and the last paragraph. `wait` gave the value, if any did.
fn describe_expectation(
    check: &Check,
    fails_without_faults: bool,
    wait: Option<&Wait>,
) -> (String, String) {
    let headline = format!("The expectation \"{}\" fails", check.name);
    let results = &check.evidence;
    let mut ending = format!("{headline}: {results}.");
    if fails_without_faults {
        ending += " It also fails without faults.";
    }
    if let Some(wait) = wait {
        ending += &format!(" {}", capitalized(&Account::of(wait).sentences().join(" ")));
    }
    (headline, ending)
}

/// Groups the faults and the steps of at least `weight` into moments. Drops a step that repeats the one before.
fn all_moments(steps: &[NarratedEvent], weight: Weight) -> Vec<Vec<&NarratedEvent>> {
    let shown = steps.iter().filter(|step| {
        let is_minor_fault = step.tone == Tone::Fault && step.weight == Weight::Minor;
        step.weight >= weight || is_minor_fault
    });

    let mut all: Vec<Vec<&NarratedEvent>> = Vec::new();
    for step in shown.dedup_by(|one, next| one.text == next.text && one.tone != Tone::Fault) {
        match all.last_mut() {
            Some(moment) if belongs_to(step, moment) => moment.push(step),
            _ => all.push(vec![step]),
        }
    }
    all
}

/// Whether a step continues a moment. A later fault starts its own, so that the story gives its exact time.
fn belongs_to(step: &NarratedEvent, moment: &[&NarratedEvent]) -> bool {
    let start = moment[0].at;
    let is_later_fault = step.tone == Tone::Fault && step.at != start;
    step.at - start < SENTENCE_WINDOW && moment.len() < MOMENT_STEPS_MAX && !is_later_fault
}

/// How much a story needs a moment. Earlier fields count more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Priority {
    has_key_step: bool,
    is_lead_up_or_outcome: bool,
    /// Whether a step has the weight that the story asks for. Lighter faults are only context.
    has_weight: bool,
    /// After the first key step, the effects of a fault say more than the fault.
    is_more_than_late_fault: bool,
    /// The position among all moments, so that later ones win.
    index: usize,
}

/// Returns the `max` moments of the highest [`Priority`] in order of time, and the number of the others.
fn moments(
    steps: &[NarratedEvent],
    weight: Weight,
    max: usize,
) -> (Vec<Vec<&NarratedEvent>>, usize) {
    let all = all_moments(steps, weight);
    let omitted = all.len().saturating_sub(max);

    let has_step_of = |index: usize, weight| all[index].iter().any(|step| step.weight >= weight);
    let first_key = (0..all.len()).find(|&index| has_step_of(index, Weight::Key));
    let latest_before = |end| (0..end).rev().filter(|&index| has_step_of(index, weight));
    // Without a key step there is no lead-up. The outcome is the last moment that has the weight.
    let lead_up = latest_before(first_key.unwrap_or(0)).take(LEAD_UP_MOMENTS);
    let outcome = latest_before(all.len()).next();
    let preferred = lead_up.chain(outcome).collect_vec();

    let ranked = (0..all.len()).sorted_by_key(|&index| {
        let is_late_fault = first_key.is_some_and(|key| key < index)
            && all[index].iter().all(|step| step.tone == Tone::Fault);
        Reverse(Priority {
            has_key_step: has_step_of(index, Weight::Key),
            is_lead_up_or_outcome: preferred.contains(&index),
            has_weight: has_step_of(index, weight),
            is_more_than_late_fault: !is_late_fault,
            index,
        })
    });
    let kept = ranked.take(max).sorted();
    (kept.map(|index| all[index].clone()).collect(), omitted)
}

/// Describes the steps of one moment. A fault or a key step gets its own sentence.
fn sentences_of(moment: &[&NarratedEvent]) -> String {
    let is_plain = |step: &NarratedEvent| step.tone != Tone::Fault && step.weight < Weight::Key;
    let mut sentences = moment
        .chunk_by(|one, next| is_plain(one) && is_plain(next))
        .flat_map(|steps| steps.chunks(CLAUSES_MAX))
        .map(|steps| listed(steps.iter().map(|step| &step.text)) + ".");

    let first = format!(
        "At {}, {}",
        time(moment[0].at),
        sentences.next().unwrap_or_default()
    );
    let others = sentences.map(|sentence| capitalized(&sentence));
    [first].into_iter().chain(others).join(" ")
}

/// Writes a Mermaid sequence diagram. A step with two actors is an arrow, any other is a note, and faults are shaded.
fn diagram(
    steps: &[&NarratedEvent],
    brokers: impl Iterator<Item = Actor>,
    headline: &str,
) -> String {
    let id = |actor: &Actor| match actor {
        Actor::Controller => "C".to_owned(),
        Actor::Broker(id) => format!("B{id}"),
    };
    // Mermaid ends a statement at a semicolon, and begins an entity at a number sign.
    let escaped = |text: &str| text.replace([';', '#', '\n'], " ");

    let actors = [Actor::Controller].into_iter().chain(brokers).collect_vec();
    let all = format!("C,{}", id(&actors[actors.len() - 1]));
    let mut lines = vec!["sequenceDiagram".to_owned()];
    lines.extend(actors.iter().map(|actor| match actor {
        Actor::Controller => "participant C as controller".to_owned(),
        Actor::Broker(id) => format!("participant B{id} as broker {id}"),
    }));

    for step in steps {
        let text = escaped(&format!("{}: {}", time(step.at), step.text));
        let narrow = textwrap::wrap(&text, LABEL_WIDTH).join("<br/>");
        let line = match &step.actors[..] {
            [from, to] => format!("{}->>{}: {narrow}", id(from), id(to)),
            [one] => format!("Note over {}: {narrow}", id(one)),
            _ => format!(
                "Note over {all}: {}",
                textwrap::wrap(&text, WIDE_NOTE_WIDTH).join("<br/>")
            ),
        };
        lines.push(match step.tone {
            Tone::Fault => format!("rect rgba(213, 94, 0, 0.2)\n        {line}\n    end"),
            _ => line,
        });
    }

    let headline = textwrap::wrap(&escaped(headline), WIDE_NOTE_WIDTH).join("<br/>");
    lines.push(format!("Note over {all}: ✗ {headline}"));
    lines.join("\n    ") + "\n"
}

/// Formats a time without trailing zeros: `20.5 s`.
fn time(at: SimTime) -> String {
    format!("{} s", human::trimmed(human::ms(at.as_nanos()) / 1e3, 3))
}
