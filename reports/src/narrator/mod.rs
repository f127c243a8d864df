//! Explains a run in words: [`explain`] turns its log into steps with their causes.
//!
//! A *step* is one event in words, such as "broker 2 leaves the ISR". `sentences.rs` writes a *draft* of each step.
//! This file sorts, merges and limits the drafts. Only for those that remain does `causes.rs` look up the causes.
//! A *key step* shows a violation, or the step that went wrong.
//!
//! A new kind of `Change` is shown with its fields. `sentences.rs` can give it a sentence.

mod causes;
mod difference;
mod fault;
mod kafka_errors;
mod sentences;
mod step;

use std::collections::{BTreeMap, BTreeSet};

use causes::Causes;
pub use causes::LoggedRun;
pub(crate) use causes::explain_timeout;
pub use difference::first_difference;
use isrlab_runner::Plan;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::PartitionIndex;
use itertools::Itertools;
use step::Draft;
pub use step::{Actor, NarratedEvent, Tone, Weight};

use crate::human::{counted, joined, listed, ms, time};
use crate::run_log::RunDetails;

/// Limits the length of an explanation, and the time spent on finding causes.
const STEPS_MAX: usize = 1_000;
/// The maximum number of partitions that one step names.
const NAMES_MAX: usize = 4;
/// In a cluster with more partitions, equal steps within [`MERGE_WINDOW`] become one.
const SMALL_CLUSTER_PARTITIONS: usize = 12;
const MERGE_WINDOW: SimDuration = SimDuration::from_secs(1);

/// The part of a run that a story is about.
#[derive(Clone, Copy, Debug)]
pub struct StoryFocus {
    /// An index into the layout.
    pub(crate) partition: PartitionIndex,
    /// Later steps are left out, unless the first step of [`Weight::Key`] is among them.
    pub(crate) until: SimTime,
}

/// Returns the steps of a run in order of time.
///
/// With `focus` they are the last 1,000 steps of one partition, which they do not name, and its earlier key steps.
/// Otherwise they are the first 1,000 of the cluster, in less detail. If any are left out, a step says so.
pub fn explain(run: LoggedRun<'_>, focus: Option<StoryFocus>) -> Vec<NarratedEvent> {
    let causes = Causes::new(run);
    let mut drafts = sentences::drafts(&causes, focus.map(|focus| focus.partition));
    drafts.extend(run.log.cut_at.map(|at| omission_note(at, "later")));
    drafts.sort_by_key(|draft| draft.step.at);

    if let Some(StoryFocus { until, .. }) = focus {
        drop_later(&mut drafts, until);
        drop_earliest(&mut drafts);
    } else {
        drafts = merge_partitions(drafts, run);
        if let Some(at) = drafts.get(STEPS_MAX).map(|draft| draft.step.at) {
            drafts.truncate(STEPS_MAX);
            drafts.push(omission_note(at, "later"));
        }
    }

    drafts.into_iter().map(Draft::finish).collect()
}

/// Returns a step that says that events are missing. `which` begins its text.
fn omission_note<'a>(at: SimTime, which: &str) -> Draft<'a> {
    let text = format!("{which} events are left out; isrlab trace shows them");
    Draft::new(at, Weight::Key, text)
}

/// Drops the steps after `until`, or after the partition's first key step if that is later.
/// Key steps stay for another [`MERGE_WINDOW`].
fn drop_later(drafts: &mut Vec<Draft<'_>>, until: SimTime) {
    // A loss dates from an election. The replaced leader can cause it after that.
    let first_key = drafts
        .iter()
        .find(|draft| draft.is_key() && draft.partition.is_some());
    let until = first_key.map_or(until, |draft| until.max(draft.step.at));

    drafts.retain(|draft| {
        draft.step.at <= until || (draft.is_key() && draft.step.at <= until + MERGE_WINDOW)
    });
}

/// Keeps the last [`STEPS_MAX`] steps. Replaces the earlier ones by their key steps and a note.
fn drop_earliest(drafts: &mut Vec<Draft<'_>>) {
    let Some(last_dropped) = drafts.len().checked_sub(STEPS_MAX + 1) else {
        return;
    };

    let note = omission_note(drafts[last_dropped].step.at, "some earlier");
    let keys = drafts.drain(..=last_dropped).filter(Draft::is_key);
    let kept = keys.take(STEPS_MAX).chain([note]).collect_vec();
    drafts.splice(..0, kept);
}

/// Equal steps of different partitions.
struct Group<'a> {
    /// The earliest step, which gives the time and the causes.
    first: Draft<'a>,
    last_at: SimTime,
    partitions: BTreeSet<PartitionIndex>,
}

impl<'a> Group<'a> {
    /// Returns one step that names the partitions, and the last time if it differs from the first.
    fn into_draft(self, run: LoggedRun<'_>) -> Draft<'a> {
        let mut draft = self.first;
        let count = self.partitions.len();
        if count > 1 {
            let first = time(ms(draft.step.at.as_nanos()));
            let last = time(ms(self.last_at.as_nanos()));
            draft.values = if first == last {
                String::new()
            } else {
                format!("the last at {last}")
            };
        }

        let names = self
            .partitions
            .iter()
            .take(NAMES_MAX)
            .map(|&index| run.log.layout.partitions[index].to_string());
        let others = (count > NAMES_MAX).then(|| counted(count - NAMES_MAX, "other"));
        draft.values = joined(&listed(names.chain(others)), ": ", &draft.values);
        draft
    }
}

/// Merges the steps of different partitions that have the same text and origin, and are close in time.
fn merge_partitions<'a>(drafts: Vec<Draft<'a>>, run: LoggedRun<'_>) -> Vec<Draft<'a>> {
    let is_large = run.log.layout.partitions.len() > SMALL_CLUSTER_PARTITIONS;
    let mut groups: Vec<Group<'_>> = Vec::new();
    // The index of the latest group with each text and origin.
    let mut latest = BTreeMap::<_, usize>::new();

    for draft in drafts {
        let at = draft.step.at;
        let key = (draft.step.text.clone(), draft.origin);
        let is_close = |first: SimTime| first == at || (is_large && at - first < MERGE_WINDOW);

        // A step that repeats in one partition starts a new group.
        if let Some(&index) = latest.get(&key)
            && let Some(partition) = draft.partition
            && is_close(groups[index].first.step.at)
            && !groups[index].partitions.contains(&partition)
        {
            groups[index].partitions.insert(partition);
            groups[index].last_at = at;
        } else {
            latest.insert(key, groups.len());
            groups.push(Group {
                partitions: draft.partition.into_iter().collect(),
                last_at: at,
                first: draft,
            });
        }
    }

    groups
        .into_iter()
        .map(|group| group.into_draft(run))
        .collect()
}

impl RunDetails {
    /// Returns the input of the narrator. The run must belong to `plan`.
    pub fn logged<'a>(&'a self, plan: &'a Plan) -> LoggedRun<'a> {
        LoggedRun {
            log: &self.log,
            spec: &self.spec,
            faults: &plan.scenario.file().faults,
            summary: &self.summary,
        }
    }
}
