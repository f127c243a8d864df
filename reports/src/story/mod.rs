//! Explains how a scenario fails, in sentences and as a sequence diagram.
//!
//! The story follows the partition of the violation. It lists the faults, and between them the
//! changes of leader and ISR and the truncations.

mod fault;
mod files;
mod recorder;
mod write;

pub use fault::describe_fault;
pub use files::ShrunkFiles;
use isrlab_runner::layout::Layout;
use isrlab_runner::{Check, Finding, RunError, Violation};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::{ClusterSpec, Observer, RunSummary};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::protocol::Profile;
use itertools::Itertools;
use recorder::Recorder;
pub use write::write_shrunk;

use crate::human::{self, capitalized, counted, listed};
use crate::recording::{Episode, IncidentRecorder};
use crate::wording::evidence;

/// Of the sentences between two faults, only the last ones are kept.
const EFFECTS_MAX: usize = 4;

const CLAUSES_MAX: usize = 3;

/// Only the last paragraphs are kept.
const PARAGRAPHS_MAX: usize = 20;

/// Steps that are closer together share a sentence.
pub const SENTENCE_WINDOW: SimDuration = SimDuration::from_millis(100);

/// How a scenario fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    /// One sentence that says what failed.
    pub headline: String,
    /// One paragraph for each fault, with the events that followed. The last one gives the cause.
    pub paragraphs: Vec<String>,
    /// A sequence diagram in the syntax of Mermaid.
    pub diagram: String,
}

/// A column of the diagram.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Actor {
    Controller,
    Broker(i32),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StepKind {
    Fault,
    Election,
    Isr,
    /// A truncation, or a write to a replaced leader.
    Loss,
    Other,
    /// Only the diagram shows it.
    Detail,
}

struct Step {
    at: SimTime,
    kind: StepKind,
    /// The diagram has an arrow between two actors, and otherwise a note over one or over all.
    actors: Vec<Actor>,
    /// A clause in lower case.
    text: String,
}

/// Runs a cluster with a seed and an observer; `None` if the run does not reach its end.
pub type Simulate = fn(&ClusterSpec, u64, &mut dyn Observer) -> Option<RunSummary>;

impl Story {
    /// `checks` are those of the scenario's run. `simulate` repeats that run.
    ///
    /// # Errors
    /// If the scenario is invalid under its profile, or the checks do not have the finding.
    pub fn of(
        scenario: &Scenario,
        profile: &Profile,
        finding: &Finding,
        checks: &[Check],
        fails_without_faults: bool,
        simulate: Simulate,
    ) -> Result<Story, RunError> {
        let spec = (scenario.cluster_spec(profile))
            .map_err(|error| RunError::refused(error.to_string()))?;
        let check = checks
            .iter()
            .find(|check| Finding::of(check).as_ref() == Some(finding));
        let check = check.ok_or_else(|| {
            RunError::refused(format!("the run does not have the finding {finding}"))
        })?;
        let violation = check.violation.as_deref();
        let wait = violation
            .is_none()
            .then(|| longest_wait(&spec, scenario.seed(), simulate))
            .flatten();
        let partition = (violation.map(|violation| violation.partition.as_str()))
            .or(wait.as_ref().map(|episode| episode.partition.as_str()));
        let mut recorder = Recorder::new(scenario.file(), &spec, partition);
        simulate(&spec, scenario.seed(), &mut recorder);
        let (opening, mut steps) = (recorder.opening(), recorder.steps);
        let (headline, ending) = match violation {
            Some(violation) => {
                drop_aftermath(&mut steps, check, violation);
                describe_violation(check, violation)
            }
            None => describe_expectation(check, fails_without_faults, wait.as_ref()),
        };
        let mut paragraphs = vec![opening];
        paragraphs.extend(paragraphs_of(&steps));
        paragraphs.push(ending);
        let brokers = spec.brokers.iter().map(|broker| Actor::Broker(broker.id));
        Ok(Story {
            diagram: diagram(&steps, brokers, &headline),
            headline,
            paragraphs,
        })
    }

    /// Returns the paragraphs in lines of at most 100 characters.
    pub fn text(&self) -> String {
        let mut wrapped = (self.paragraphs.iter()).map(|paragraph| {
            let options = textwrap::Options::new(100);
            textwrap::fill(
                paragraph,
                options.word_splitter(textwrap::WordSplitter::NoHyphenation),
            )
        });
        wrapped.join("\n\n") + "\n"
    }
}

/// Drops the steps that follow the violation and the last fault. Those that complete a loss
/// stay. A partition that does not recover has no aftermath.
fn drop_aftermath(steps: &mut Vec<Step>, check: &Check, violation: &Violation) {
    if check.name == isrlab_sim::properties::Property::Recovers.name() {
        return;
    }
    let faults = steps.iter().filter(|step| step.kind == StepKind::Fault);
    let end = (faults.map(|step| step.at)).fold(SimTime::from_nanos(violation.at_ns), Ord::max);
    steps.retain(|step| {
        step.at <= end + SENTENCE_WINDOW || matches!(step.kind, StepKind::Loss | StepKind::Detail)
    });
}

/// Returns the headline and the last paragraph.
fn describe_violation(check: &Check, violation: &Violation) -> (String, String) {
    let (property, cause, partition) = (&check.name, &check.cause, &violation.partition);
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
    let allowance = (violation.allowed_by.as_ref())
        .map_or(String::new(), |setting| format!(" {setting} allows this."));
    (
        format!("{property} is violated{records} (cause: {cause})"),
        format!(
            "So {partition} violates \"{}\"{records}, first at {}. {}{allowance}",
            check.sentence(),
            time(SimTime::from_nanos(violation.at_ns)),
            check.explanation()
        ),
    )
}

/// Returns the episode in which a record waited longest; `None` if no record was delayed.
fn longest_wait(spec: &ClusterSpec, seed: u64, simulate: Simulate) -> Option<Episode> {
    let layout = Layout::of(spec);
    let mut recorder = IncidentRecorder::new(spec, &layout);
    let summary = simulate(spec, seed, &mut recorder)?;
    let incidents = recorder.finish(&layout, &summary.history).incidents;
    (incidents.into_iter().flat_map(|incident| incident.episodes))
        .filter(|episode| episode.impact.wait_ns > 0)
        .max_by_key(|episode| episode.impact.wait_ns)
}

fn describe_expectation(
    check: &Check,
    fails_without_faults: bool,
    wait: Option<&Episode>,
) -> (String, String) {
    let headline = format!("The expectation \"{}\" fails", check.name);
    let results = &check.evidence;
    let mut ending = format!("{headline}: {results}.");
    if fails_without_faults {
        ending += " It also fails without faults.";
    }
    if let Some(Episode {
        partition, impact, ..
    }) = wait
    {
        let longest = human::duration(human::ms(impact.wait_ns));
        let reasons = match impact.reasons.join(", ") {
            reasons if reasons.is_empty() => reasons,
            reasons => format!(" ({reasons})"),
        };
        ending += &format!(" Records for {partition} waited for up to {longest}{reasons}.");
    }
    (headline, ending)
}

/// Splits the steps before each fault, and keeps the last parts. Also returns whether it dropped any.
fn parts(steps: &[Step]) -> (Vec<&[Step]>, bool) {
    let mut parts = (steps.chunk_by(|_, next| next.kind != StepKind::Fault)).collect_vec();
    let dropped = parts.len().saturating_sub(PARAGRAPHS_MAX);
    (parts.split_off(dropped), dropped > 0)
}

fn paragraphs_of(steps: &[Step]) -> Vec<String> {
    let paragraph = |steps: &[Step]| {
        let shown = steps.iter().filter(|step| step.kind != StepKind::Detail);
        let shown = shown.collect_vec();
        let moments = shown.chunk_by(|one, next| next.at - one.at < SENTENCE_WINDOW);
        let mut sentences = moments.map(sentences_of).collect_vec();
        if sentences.len() > EFFECTS_MAX + 2 {
            let omitted = 1..sentences.len() - EFFECTS_MAX;
            let note = format!("({} more changes follow.)", omitted.len());
            sentences.splice(omitted, [note]);
        }
        sentences.join(" ")
    };
    let (parts, is_cut) = parts(steps);
    let note = is_cut.then(|| "(Earlier faults are left out.)".to_owned());
    let paragraphs = parts.into_iter().map(paragraph);
    (note.into_iter().chain(paragraphs))
        .filter(|text| !text.is_empty())
        .collect()
}

/// Describes the steps of one moment. A fault gets its own sentence, and only the last ISR is named.
fn sentences_of(moment: &[&Step]) -> String {
    let last_isr = moment.iter().rposition(|step| step.kind == StepKind::Isr);
    let (faults, effects): (Vec<_>, Vec<_>) = (moment.iter().enumerate())
        .filter(|&(index, step)| step.kind != StepKind::Isr || Some(index) == last_isr)
        .map(|(_, step)| *step)
        .partition(|step| step.kind == StepKind::Fault);
    let mut sentences = (faults.chunks(1).chain(effects.chunks(CLAUSES_MAX)))
        .map(|steps| listed(steps.iter().map(|step| &step.text)) + ".");
    let first = format!(
        "At {}, {}",
        time(moment[0].at),
        sentences.next().unwrap_or_default()
    );
    let others = sentences.map(|sentence| capitalized(&sentence));
    [first].into_iter().chain(others).join(" ")
}

fn diagram(steps: &[Step], brokers: impl Iterator<Item = Actor>, headline: &str) -> String {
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
    for step in parts(steps).0.into_iter().flatten() {
        let text = escaped(&format!("{}: {}", time(step.at), step.text));
        let narrow = textwrap::wrap(&text, 32).join("<br/>");
        let line = match &step.actors[..] {
            [from, to] => format!("{}->>{}: {narrow}", id(from), id(to)),
            [one] => format!("Note over {}: {narrow}", id(one)),
            _ => format!(
                "Note over {all}: {}",
                textwrap::wrap(&text, 64).join("<br/>")
            ),
        };
        lines.push(match step.kind {
            StepKind::Fault => format!("rect rgba(213, 94, 0, 0.2)\n        {line}\n    end"),
            _ => line,
        });
    }
    let headline = textwrap::wrap(&escaped(headline), 64).join("<br/>");
    lines.push(format!("Note over {all}: ✗ {headline}"));
    lines.join("\n    ") + "\n"
}

fn time(at: SimTime) -> String {
    format!("{} s", human::trimmed(human::ms(at.as_nanos()) / 1e3, 3))
}
