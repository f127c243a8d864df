//! Finds the finished runs in the journals of all rounds.

use std::ops::Range;
use std::path::{Path, PathBuf};

use super::{create_round, entries};
use crate::RunError;
use crate::drive::RunQueue;
use crate::folder::{Folder, SHARDS};
use crate::journal::{JOURNAL, Journal, damaged};
use crate::output::Output;
use crate::plan::Plan;
use crate::record::RunRecord;
use crate::sweep::read_journal;

/// Consecutive runs in one journal.
pub struct Segment {
    pub path: PathBuf,
    pub runs: Range<usize>,
}

pub fn journal_path(round: &Path, first_run: usize) -> PathBuf {
    round.join(format!("{first_run}.jsonl"))
}

/// Parses the number of a journal's first run from its file name.
fn first_run(journal: &Path) -> Option<usize> {
    journal
        .file_name()?
        .to_str()?
        .strip_suffix(".jsonl")?
        .parse()
        .ok()
}

impl Segment {
    /// Passes each run in `self.runs` to `visit`. Fails if the journal is damaged.
    pub fn read(
        &self,
        plan: &Plan,
        mut visit: impl FnMut(RunRecord) -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        let first = first_run(&self.path).unwrap_or_default();
        // Lines count from 1, and the first line is the header.
        let damaged_at = |run: usize| Err(damaged(&self.path, (run - first) as u64 + 2));
        let mut next = first;
        Journal::read(&self.path, &plan.journal_header(), |record| {
            if record.run != next || !record.belongs_to(plan) {
                return damaged_at(next);
            }
            next += 1;
            if self.runs.contains(&record.run) {
                visit(record)
            } else {
                Ok(())
            }
        })?;
        if next < self.runs.end {
            damaged_at(next)
        } else {
            Ok(())
        }
    }
}

/// The finished runs of a sweep, in order and each once. Journals overlap if a worker was wrongly
/// considered dead.
pub fn find(sweep: &Path) -> Result<Vec<Segment>, RunError> {
    let mut segments = Vec::new();
    for round in entries(&sweep.join(SHARDS))?
        .iter()
        .filter(|path| path.is_dir())
    {
        for path in entries(round)? {
            if let Some(first) = first_run(&path)
                && let Some(last) = Journal::last_run(&path)?
            {
                segments.push(Segment {
                    path,
                    runs: first..last.saturating_add(1),
                });
            }
        }
    }
    segments.sort_by_key(|segment| segment.runs.start);
    let mut end = 0;
    segments.retain_mut(|segment| {
        segment.runs.start = segment.runs.start.max(end);
        let adds_runs = !segment.runs.is_empty();
        if adds_runs {
            end = segment.runs.end;
        }
        adds_runs
    });
    Ok(segments)
}

/// Returns the gaps that the sorted `segments` leave in `0..runs`.
pub fn missing(segments: &[Segment], runs: usize) -> Vec<Range<usize>> {
    let starts = [0]
        .into_iter()
        .chain(segments.iter().map(|segment| segment.runs.end));
    let ends = segments
        .iter()
        .map(|segment| segment.runs.start.min(runs))
        .chain([runs]);
    starts
        .zip(ends)
        .map(|(start, end)| start..end)
        .filter(|gap| !gap.is_empty())
        .collect()
}

/// Counts the runs in the shards of a sweep.
pub fn runs_done(sweep: &Path) -> Result<usize, RunError> {
    Ok(find(sweep)?.iter().map(|segment| segment.runs.len()).sum())
}

/// Moves the runs of a sweep that began on one machine into a round.
pub fn import_journal(plan: &Plan, folder: &Folder) -> Result<(), RunError> {
    if !folder.file(JOURNAL).exists() {
        return Ok(());
    }
    let import = Import {
        round: create_round(folder)?,
        header: plan.journal_header(),
        journal: None,
        next: 0,
    };
    let (_, queue) = read_journal(plan, folder, RunQueue::new(import, 0..plan.runs()))?;
    queue.deliver_rest()?;
    folder.remove(JOURNAL)
}

/// Copies runs into the journals of a round. It begins a new journal after each missing run.
struct Import {
    round: PathBuf,
    header: String,
    journal: Option<Journal>,
    /// The run number that would continue the current journal.
    next: usize,
}

impl Output for Import {
    type Data = ();

    fn add(&mut self, record: RunRecord, (): ()) -> Result<(), RunError> {
        if self.journal.is_none() || record.run != self.next {
            self.journal = Journal::claim(&journal_path(&self.round, record.run), &self.header)?;
        }
        self.next = record.run + 1;
        self.journal
            .as_ref()
            .expect("the round is new")
            .append(&record)
    }
}
