//! Finds the finished runs in the journals of all rounds.

use super::entries;
use crate::error::ReportError;
use crate::folder::{Folder, SHARDS};
use crate::run::drive::{Ended, Output, State};
use crate::run::journal::{JOURNAL, Journal, damaged};
use crate::run::sweep::read_journal;
use crate::run::{Plan, RunRecord};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// Consecutive runs in one journal.
pub struct Piece {
    pub path: PathBuf,
    pub runs: Range<usize>,
}

pub fn journal_path(round: &Path, first_run: usize) -> PathBuf {
    round.join(format!("{first_run}.jsonl"))
}

fn first_run(journal: &Path) -> Option<usize> {
    journal.file_name()?.to_str()?.strip_suffix(".jsonl")?.parse().ok()
}

impl Piece {
    pub fn read(
        &self,
        plan: &Plan,
        mut each: impl FnMut(RunRecord) -> Result<(), ReportError>,
    ) -> Result<(), ReportError> {
        let first = first_run(&self.path).unwrap_or_default();
        let damaged_at = |run: usize| Err(damaged(&self.path, (run - first) as u64 + 2));
        let mut next = first;
        Journal::read(&self.path, &plan.journal_header(), |record| {
            if record.run != next || !record.belongs_to(plan) {
                return damaged_at(next);
            }
            next += 1;
            if self.runs.contains(&record.run) { each(record) } else { Ok(()) }
        })?;
        if next < self.runs.end { damaged_at(next) } else { Ok(()) }
    }
}

/// The finished runs of a sweep, in order and each once. Journals overlap if a worker was taken
/// for dead and was not.
pub fn find(sweep: &Path) -> Result<Vec<Piece>, ReportError> {
    let mut pieces = Vec::new();
    for round in entries(&sweep.join(SHARDS))?.iter().filter(|path| path.is_dir()) {
        for path in entries(round)? {
            if let Some(first) = first_run(&path)
                && let Some(last) = Journal::last_run(&path)?
            {
                pieces.push(Piece { path, runs: first..last.saturating_add(1) });
            }
        }
    }
    pieces.sort_by_key(|piece| piece.runs.start);
    let mut end = 0;
    pieces.retain_mut(|piece| {
        piece.runs.start = piece.runs.start.max(end);
        let adds_runs = !piece.runs.is_empty();
        if adds_runs {
            end = piece.runs.end;
        }
        adds_runs
    });
    Ok(pieces)
}

pub fn missing(pieces: &[Piece], runs: usize) -> Vec<Range<usize>> {
    let starts = [0].into_iter().chain(pieces.iter().map(|piece| piece.runs.end));
    let ends = pieces.iter().map(|piece| piece.runs.start.min(runs)).chain([runs]);
    starts.zip(ends).map(|(start, end)| start..end).filter(|gap| !gap.is_empty()).collect()
}

/// Counts the runs in the shards of a sweep, also while workers write.
pub fn runs_done(sweep: &Path) -> Result<usize, ReportError> {
    Ok(find(sweep)?.iter().map(|piece| piece.runs.len()).sum())
}

/// Moves the runs of a sweep that began on one machine into a round.
pub fn import_journal(plan: &Plan, folder: &Folder) -> Result<(), ReportError> {
    if !folder.file(JOURNAL).exists() {
        return Ok(());
    }
    let round = super::round::create_round(folder)?;
    let mut state = State::new(Import { round, header: plan.journal_header(), journal: None, next: 0 });
    read_journal(plan, folder, &mut state)?;
    state.into_result()?.hand_over_rest()?;
    folder.remove(JOURNAL)
}

/// Begins a new journal after each gap.
struct Import {
    round: PathBuf,
    header: String,
    journal: Option<Journal>,
    next: usize,
}

impl Output for Import {
    fn add(&mut self, Ended { record, .. }: Ended) -> Result<(), ReportError> {
        if self.journal.is_none() || record.run != self.next {
            self.journal = Journal::claim(&journal_path(&self.round, record.run), &self.header)?;
        }
        self.next = record.run + 1;
        self.journal.as_ref().expect("the round is new").append(&record)
    }
}
