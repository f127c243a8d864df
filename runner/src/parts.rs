//! Does the runs of a plan in parts, which are saved in a folder.
//!
//! A *part* is a range of runs that depends only on the plan. In a search it is a campaign. Its file is replaced
//! atomically every few seconds. A command continues the unfinished parts, so repeating it resumes it.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use isrlab_sim::engine::SimTime;
use serde::{Deserialize, Serialize};

use crate::folder::{AtomicFile, CommandKind, checksum, read_member};
use crate::fuzz::{self, BATCH_SEEDS, CAMPAIGN_SEEDS, Campaign};
use crate::{
    Cell, Control, Plan, Progress, Results, RunError, RunRecord, parallel, run_unobserved,
};

/// A plan has this many parts, unless it has fewer runs or the parts would be too large.
const PARTS: usize = 256;
const PART_RUNS_MAX: usize = 256;
/// No run starts this long after a part was last saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// The same for a remote worker, which then returns the part.
const REMOTE_INTERVAL: Duration = Duration::from_secs(30);

/// Does one run of a cell with a seed; see [`run_unobserved`].
type RunOne<'a> = dyn Fn(&Cell, u64, &mut dyn FnMut(SimTime) -> bool) -> Result<Option<RunRecord>, RunError>
    + Sync
    + 'a;

/// The finished runs of a part. They are always its first ones.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Part {
    pub number: usize,
    records: Vec<RunRecord>,
    campaign: Campaign,
}

impl Part {
    pub(crate) fn runs_done(&self) -> usize {
        self.records.len().saturating_add(self.campaign.runs)
    }

    /// Returns the content of its file: the JSON array `[CRC-32 of the part, part]`.
    fn to_file(&self) -> String {
        let json = serde_json::to_string(self).expect("a part is plain data");
        format!("[{},{json}]", crc32fast::hash(json.as_bytes()))
    }

    /// Returns `None` if the file is damaged.
    fn from_file(bytes: &[u8]) -> Option<Part> {
        let text = str::from_utf8(bytes).ok()?;
        let (crc, json) = text.strip_prefix('[')?.strip_suffix(']')?.split_once(',')?;
        let is_intact = crc.parse() == Ok(crc32fast::hash(json.as_bytes()));
        is_intact.then(|| serde_json::from_str(json).ok())?
    }
}

/// The parts of one plan.
pub struct Parts<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) control: Control<'a>,
    folder: &'a Path,
    /// The number of runs that an earlier command has finished.
    pub runs_resumed: usize,
    runs_done: AtomicUsize,
    virtual_ns_done: AtomicU64,
    /// The number of seeds that a search had under each profile when its budget ended.
    seeds_in_budget: Option<u64>,
}

impl<'a> Parts<'a> {
    /// `folder` must exist, and may only hold parts of this plan. A damaged part counts as missing,
    /// and so does one whose [files](RunRecord::files) are missing or have changed.
    ///
    /// # Errors
    /// If a part cannot be read.
    pub fn open(plan: &'a Plan, folder: &'a Path, control: Control<'a>) -> Result<Self, RunError> {
        let mut parts = Parts::new(plan, folder, control);
        for number in 0..parts.count() {
            parts.runs_resumed += parts.load(number)?.runs_done();
        }
        Ok(parts)
    }

    fn new(plan: &'a Plan, folder: &'a Path, control: Control<'a>) -> Self {
        Parts {
            plan,
            control,
            folder,
            runs_resumed: 0,
            runs_done: AtomicUsize::new(0),
            virtual_ns_done: AtomicU64::new(0),
            seeds_in_budget: None,
        }
    }

    /// Returns the most runs in a part, and the number of consecutive runs that no part crosses.
    fn sizes(&self) -> (usize, usize) {
        match self.plan.kind {
            CommandKind::Fuzz => (CAMPAIGN_SEEDS, self.plan.seeds.count as usize),
            _ => (
                self.plan.runs().div_ceil(PARTS).min(PART_RUNS_MAX),
                self.plan.runs(),
            ),
        }
    }

    pub(crate) fn count(&self) -> usize {
        let (size, group) = self.sizes();
        self.plan.runs() / group * group.div_ceil(size)
    }

    fn runs(&self, number: usize) -> Range<usize> {
        let (size, group) = self.sizes();
        let first = number / group.div_ceil(size) * group;
        let start = number % group.div_ceil(size) * size;
        first + start..first + group.min(start + size)
    }

    pub(crate) fn is_done(&self, part: &Part) -> bool {
        part.runs_done() == self.runs(part.number).len()
    }

    fn path(&self, number: usize) -> PathBuf {
        self.folder.join(format!("{number}.json"))
    }

    pub(crate) fn load(&self, number: usize) -> Result<Part, RunError> {
        let part = read_member(&self.path(number))?.and_then(|bytes| Part::from_file(&bytes));
        let is_whole = |(name, crc): &(String, u32)| {
            checksum(&self.folder.join(name)).is_ok_and(|found| found == Some(*crc))
        };
        let fits = |part: &Part| {
            let mut records = part.records.iter().zip(self.runs(number));
            part.number == number
                && part.runs_done() <= self.runs(number).len()
                && records.all(|(record, run)| (record.cell, record.seed) == self.plan.run(run))
                && part.records.iter().flat_map(|it| &it.files).all(is_whole)
        };
        Ok(part.filter(fits).unwrap_or(Part {
            number,
            ..Part::default()
        }))
    }

    pub(crate) fn save(&self, part: &Part) -> Result<(), RunError> {
        AtomicFile::write(&self.path(part.number), part.to_file().as_bytes())
    }

    /// Reports more finished runs and virtual time.
    pub(crate) fn report(&self, runs: usize, virtual_ns: u64) {
        (self.control.progress)(&Progress {
            runs: self.plan.runs(),
            runs_done: self.runs_resumed + self.runs_done.fetch_add(runs, Ordering::Relaxed) + runs,
            budget: self.plan.budget,
            virtual_ns: self.plan.virtual_ns(self.plan.runs() - self.runs_resumed),
            virtual_ns_done: self
                .virtual_ns_done
                .fetch_add(virtual_ns, Ordering::Relaxed)
                .saturating_add(virtual_ns),
        });
    }

    /// Does the missing runs on this machine, until an interrupt. A search does not use `run_one`.
    ///
    /// # Errors
    /// If a cell cannot be simulated, or a part cannot be saved.
    pub fn run(&mut self, run_one: &RunOne<'_>) -> Result<(), RunError> {
        if self.plan.kind == CommandKind::Fuzz {
            return self.search();
        }
        let finish = |number| {
            let mut part = self.load(number)?;
            while !self.is_done(&part) && !self.control.is_stopped() {
                self.advance(
                    &mut part,
                    usize::MAX,
                    Instant::now() + SAVE_INTERVAL,
                    run_one,
                )?;
                self.save(&part)?;
            }
            Ok(self.is_done(&part).then_some(()))
        };
        parallel(self.plan.threads, self.count(), finish).map(drop)
    }

    /// The threads share one campaign at a time. The profiles take turns, so that all have the same seeds when a budget ends.
    fn search(&mut self) -> Result<(), RunError> {
        let (plan, started) = (self.plan, Instant::now());
        let campaigns = self.count() / plan.cells();
        for index in 0..campaigns {
            let parts = (0..plan.cells()).map(|cell| self.load(cell * campaigns + index));
            let mut parts: Vec<Part> = parts.collect::<Result<_, _>>()?;
            let mut seeds = 0;
            let mut deadline = Instant::now() + SAVE_INTERVAL;
            while !self.control.is_stopped() {
                seeds = parts.iter().map(Part::runs_done).fold(seeds, Ord::max);
                if let Some(part) = parts.iter_mut().find(|part| part.runs_done() < seeds) {
                    self.advance(part, seeds, deadline, &run_unobserved)?;
                } else if seeds == self.runs(index).len() {
                    break;
                } else if seeds > 0
                    && plan
                        .budget
                        .is_some_and(|budget| started.elapsed() >= budget)
                {
                    self.seeds_in_budget = Some((index * CAMPAIGN_SEEDS + seeds) as u64);
                    break;
                } else {
                    // Short turns keep a search of slow runs within its budget.
                    let turn = plan
                        .budget
                        .map_or(BATCH_SEEDS, |_| (seeds / 16).max(plan.threads));
                    seeds = (seeds + turn.min(BATCH_SEEDS - seeds % BATCH_SEEDS))
                        .min(self.runs(index).len());
                }
                if Instant::now() >= deadline {
                    parts.iter().try_for_each(|part| self.save(part))?;
                    deadline = Instant::now() + SAVE_INTERVAL;
                }
            }
            parts.iter().try_for_each(|part| self.save(part))?;
            if self.control.is_stopped() || self.seeds_in_budget.is_some() {
                break;
            }
        }
        Ok(())
    }

    /// Continues a part up to its end, `runs_max` runs, the deadline or an interrupt.
    fn advance(
        &self,
        part: &mut Part,
        runs_max: usize,
        deadline: Instant,
        run_one: &RunOne<'_>,
    ) -> Result<(), RunError> {
        let (plan, runs) = (self.plan, self.runs(part.number));
        let runs_max = runs_max.min(runs.len());
        let may_start = || !self.control.is_stopped() && Instant::now() < deadline;
        let mut cached: Option<Cell> = None;
        while part.runs_done() < runs_max && may_start() {
            let done = part.runs_done();
            if plan.kind == CommandKind::Fuzz {
                part.campaign.advance(
                    plan,
                    runs.start,
                    runs_max,
                    self.control,
                    deadline,
                    Campaign::simulate,
                )?;
                self.report(part.runs_done() - done, 0);
                continue;
            }
            let (number, seed) = plan.run(runs.start + done);
            let cell = cached
                .take()
                .filter(|cell| cell.number == number)
                .map_or_else(|| plan.prepare(number), Ok)?;
            let mut reported_ns = 0;
            let end_of_load = cell.spec.end_of_load();
            let mut keep_going = |now: SimTime| {
                let now = now.min(end_of_load);
                self.report(0, now.as_nanos().saturating_sub(reported_ns));
                reported_ns = reported_ns.max(now.as_nanos());
                !self.control.is_stopped()
            };
            let record = run_one(cached.insert(cell), seed, &mut keep_going);
            if let Some(record) = record.map_err(|error| plan.in_cell(number, error))? {
                self.report(1, record.duration_ns.saturating_sub(reported_ns));
                part.records.push(record);
            }
        }
        Ok(())
    }

    /// Adds up the finished runs. `visit` gets each run of a replay or sweep, in order.
    ///
    /// # Errors
    /// If a part cannot be read, or `visit` fails.
    pub fn results(
        &self,
        mut visit: impl FnMut(&RunRecord) -> Result<(), RunError>,
    ) -> Result<Results, RunError> {
        let parts = (0..self.count()).map(|number| self.load(number));
        if self.plan.kind == CommandKind::Fuzz {
            let mut plan = self.plan.clone();
            if let Some(seeds) = self.seeds_in_budget {
                plan.seeds.count = seeds;
                plan.budget = None;
            }
            let cell_of = |part: &Part| self.plan.run(self.runs(part.number).start).0;
            return fuzz::results(
                &plan,
                parts.map(|part| part.map(|part| (cell_of(&part), part.campaign))),
            );
        }
        let records = parts.flat_map(|part| match part {
            Ok(part) => part.records.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        });
        Results::of(
            self.plan,
            records.map(|record| record.and_then(|record| visit(&record).map(|()| record))),
        )
    }
}

/// Continues a part for about 30 s, as a remote worker does. The plan and both parts are JSON.
///
/// # Errors
/// If the input is invalid or of another version, or a cell cannot be simulated.
pub fn work(plan: &str, part: &str) -> Result<String, RunError> {
    let plan = Plan::from_json(plan)?;
    let stop = AtomicBool::new(false);
    let parts = Parts::new(&plan, Path::new(""), Control::without_progress(&stop));
    let part = serde_json::from_str::<Part>(part)
        .ok()
        .filter(|part| part.number < parts.count());
    let mut part =
        part.ok_or_else(|| RunError::refused("the second line is not a part of the plan"))?;
    parts.advance(
        &mut part,
        usize::MAX,
        Instant::now() + REMOTE_INTERVAL,
        &run_unobserved,
    )?;
    Ok(serde_json::to_string(&part).expect("a part is plain data"))
}
