//! Does the runs of a plan in parts, which are saved in a folder.
//!
//! A *part* is a range of runs that depends only on the plan. In a search it is a campaign. Its file is replaced
//! atomically every few seconds. A command continues the unfinished parts, so repeating it resumes it.
//!
//! The runs form *groups* of equal size, and no part crosses the end of a group. A search has a group for each profile,
//! and other plans have only one. For example, two groups of 5 runs with up to 3 runs in a part give the parts
//! 0..3, 3..5, 5..8 and 8..10.

use std::marker::PhantomData;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use isrlab_sim::engine::{SimDuration, SimTime};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::execution::folder::{AtomicFile, checksum, read_member};
use crate::{Cell, Control, Plan, PlanProgress, RunError, RunRecord, parallel, run_unobserved};

/// A plan has this many parts, unless it has fewer runs or the parts would be too large.
const PARTS: usize = 256;
/// The most records in a part. A part is held in memory, and saved as a whole.
const PART_RUNS_MAX: usize = 256;
/// No run starts this long after a part was last saved.
pub(crate) const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// Does one run of a cell with a seed; see [`run_unobserved`].
type RunOne<'a> = dyn Fn(&Cell, u64, &mut dyn FnMut(SimTime) -> bool) -> Result<Option<RunRecord>, RunError>
    + Sync
    + 'a;

/// How the runs of a plan are divided into groups and parts.
#[derive(Clone, Copy, Debug)]
pub struct PartSizes {
    /// The most runs in a part.
    pub part_size: usize,
    /// The number of runs in a group. No part crosses the end of a group.
    pub group_size: usize,
}

/// The finished runs of a part: a record of each, or a campaign. They are always its first ones.
pub trait Finished: Default + Serialize + DeserializeOwned + Send + 'static {
    /// Returns how the runs of `plan` are divided.
    fn sizes(plan: &Plan) -> PartSizes;

    /// Returns the mean virtual time of a run in nanoseconds; 0 if it is unknown.
    fn run_ns(_: &Plan) -> u64 {
        0
    }

    /// Returns the number of runs so far.
    fn count(&self) -> usize;

    /// Whether a saved part with these `runs` of the plan can be continued.
    fn is_valid(&self, _: &Parts<'_, Self>, _runs: Range<usize>) -> bool {
        true
    }

    /// Does the rest of `runs`, until the deadline or an interrupt.
    ///
    /// # Errors
    /// If a cell cannot be simulated.
    fn resume(
        &mut self,
        parts: &Parts<'_, Self>,
        runs: Range<usize>,
        deadline: Instant,
    ) -> Result<(), RunError>;
}

/// One part: its number in the plan, from 0, and its finished runs.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Part<F> {
    pub number: usize,
    pub finished: F,
}

impl<F: Finished> Part<F> {
    /// Returns the content of its file: the JSON array `[CRC-32 of the part, part]`.
    fn to_file(&self) -> String {
        let json = serde_json::to_string(self).expect("a part is plain data");
        format!("[{},{json}]", crc32fast::hash(json.as_bytes()))
    }

    /// Parses the content of a part's file. Returns `None` if the file is damaged.
    fn from_file(bytes: &[u8]) -> Option<Self> {
        let text = str::from_utf8(bytes).ok()?;
        let (crc, json) = text.strip_prefix('[')?.strip_suffix(']')?.split_once(',')?;
        let is_intact = crc.parse() == Ok(crc32fast::hash(json.as_bytes()));
        if !is_intact {
            return None;
        }
        serde_json::from_str(json).ok()
    }
}

/// The parts of one plan.
pub struct Parts<'a, F = Vec<RunRecord>> {
    pub(crate) plan: &'a Plan,
    pub(crate) control: Control<'a>,
    folder: &'a Path,
    /// The number in the name of the first part's file. The [rounds](crate::Rounds) of a command share a folder.
    first_file: usize,
    /// The number of runs that an earlier command has finished.
    pub runs_resumed: usize,
    /// The number of runs that this command has finished.
    runs_done: AtomicUsize,
    /// See [`Finished::run_ns`].
    run_ns: u64,
    virtual_ns_done: AtomicU64,
    content: PhantomData<F>,
}

impl<'a, F: Finished> Parts<'a, F> {
    /// Opens the saved parts, and counts their finished runs.
    ///
    /// `folder` must exist, and may only hold parts of this plan. A damaged part counts as missing,
    /// and so does one whose [files](RunRecord::files) are missing or have changed.
    ///
    /// # Errors
    /// If a part cannot be read.
    pub fn open(plan: &'a Plan, folder: &'a Path, control: Control<'a>) -> Result<Self, RunError> {
        Self::new(plan, folder, control).count_resumed()
    }

    /// Reads the saved parts to count their finished runs.
    pub(crate) fn count_resumed(mut self) -> Result<Self, RunError> {
        // A plan can have millions of parts, so list the saved ones instead of trying each.
        let entries = std::fs::read_dir(self.folder).map_err(RunError::io("read", self.folder))?;
        let saved = entries.filter_map(|entry| self.number_of(&entry.ok()?.path()));
        let counts = saved.map(|number| Ok(self.load(number)?.finished.count()));
        self.runs_resumed = counts.sum::<Result<_, RunError>>()?;

        // No run is new, but the progress must show the resumed ones.
        self.report(0, 0);
        Ok(self)
    }

    pub(crate) fn with_first_file(self, first_file: usize) -> Self {
        Parts { first_file, ..self }
    }

    /// Returns the number of finished runs, including the resumed ones.
    pub(crate) fn runs_finished(&self) -> usize {
        self.runs_resumed + self.runs_done.load(Ordering::Relaxed)
    }

    /// Creates the parts without reading the folder.
    pub fn new(plan: &'a Plan, folder: &'a Path, control: Control<'a>) -> Self {
        Parts {
            plan,
            control,
            folder,
            first_file: 0,
            runs_resumed: 0,
            runs_done: AtomicUsize::new(0),
            run_ns: F::run_ns(plan),
            virtual_ns_done: AtomicU64::new(0),
            content: PhantomData,
        }
    }

    /// Returns the number of parts.
    pub(crate) fn count(&self) -> usize {
        let PartSizes {
            part_size,
            group_size,
        } = F::sizes(self.plan);
        let groups = self.plan.runs() / group_size;
        groups * group_size.div_ceil(part_size)
    }

    /// Returns the runs of the plan that belong to a part.
    pub(crate) fn runs(&self, number: usize) -> Range<usize> {
        let PartSizes {
            part_size,
            group_size,
        } = F::sizes(self.plan);
        let parts_per_group = group_size.div_ceil(part_size);

        let group_start = number / parts_per_group * group_size;
        let start_in_group = number % parts_per_group * part_size;
        let end_in_group = group_size.min(start_in_group + part_size);
        group_start + start_in_group..group_start + end_in_group
    }

    pub(crate) fn is_done(&self, part: &Part<F>) -> bool {
        part.finished.count() == self.runs(part.number).len()
    }

    fn path(&self, number: usize) -> PathBuf {
        self.folder
            .join(format!("{}.json", self.first_file + number))
    }

    /// Returns the number of the part that is saved at `path`, if any.
    fn number_of(&self, path: &Path) -> Option<usize> {
        let file: usize = path.file_stem()?.to_str()?.parse().ok()?;
        let number = file.checked_sub(self.first_file)?;
        (number < self.count() && self.path(number) == path).then_some(number)
    }

    /// Reads a part. Returns an empty one if its file is missing, is damaged, or does not fit the plan.
    pub(crate) fn load(&self, number: usize) -> Result<Part<F>, RunError> {
        let part = read_member(&self.path(number))?.and_then(|bytes| Part::from_file(&bytes));
        let fits = |part: &Part<F>| {
            let runs = self.runs(number);
            part.number == number
                && part.finished.count() <= runs.len()
                && part.finished.is_valid(self, runs)
        };
        Ok(part.filter(fits).unwrap_or(Part {
            number,
            ..Part::default()
        }))
    }

    pub(crate) fn save(&self, part: &Part<F>) -> Result<(), RunError> {
        AtomicFile::write(&self.path(part.number), part.to_file().as_bytes())
    }

    /// Returns the virtual time of this many runs; 0 if it is unknown.
    pub(crate) fn virtual_ns(&self, runs: usize) -> u64 {
        self.run_ns.saturating_mul(runs as u64)
    }

    /// Whether another run may start.
    pub(crate) fn may_start(&self, deadline: Instant) -> bool {
        !self.control.is_stopped() && Instant::now() < deadline
    }

    /// Reports more finished runs and virtual time.
    pub(crate) fn report(&self, runs: usize, virtual_ns: u64) {
        let runs_before = self.runs_done.fetch_add(runs, Ordering::Relaxed);
        let virtual_ns_before = self
            .virtual_ns_done
            .fetch_add(virtual_ns, Ordering::Relaxed);

        (self.control.progress)(&PlanProgress {
            runs: self.plan.runs(),
            runs_done: self.runs_resumed + runs_before + runs,
            classics: None,
            repeating: None,
            budget: None,
            virtual_ns: self.virtual_ns(self.plan.runs() - self.runs_resumed),
            virtual_ns_done: virtual_ns_before.saturating_add(virtual_ns),
        });
    }
}

impl Finished for Vec<RunRecord> {
    fn sizes(plan: &Plan) -> PartSizes {
        PartSizes {
            part_size: plan.runs().div_ceil(PARTS).min(PART_RUNS_MAX),
            group_size: plan.runs(),
        }
    }

    fn run_ns(plan: &Plan) -> u64 {
        let Some(axis) = plan.axes.iter().find(|axis| axis.key() == "duration") else {
            return plan.scenario.duration().as_nanos();
        };

        // A round of a search runs only some of the values.
        if plan.listed.is_some() {
            return 0;
        }
        let values = axis.values().iter();
        let durations = values.filter_map(|value| value.text().parse::<SimDuration>().ok());
        let count = axis.values().len() as u64;
        durations.map(|duration| duration.as_nanos() / count).sum()
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn is_valid(&self, parts: &Parts<'_>, runs: Range<usize>) -> bool {
        let is_whole = |(name, crc): &(String, u32)| {
            checksum(&parts.folder.join(name)).is_ok_and(|found| found == Some(*crc))
        };
        self.iter().zip(runs).all(|(record, run)| {
            (record.cell, record.seed) == parts.plan.run(run) && record.files.iter().all(is_whole)
        })
    }

    fn resume(
        &mut self,
        parts: &Parts<'_>,
        runs: Range<usize>,
        deadline: Instant,
    ) -> Result<(), RunError> {
        parts.advance(self, runs, deadline, &run_unobserved)
    }
}

impl Parts<'_> {
    /// Does the missing runs on this machine, until an interrupt.
    ///
    /// # Errors
    /// If a cell cannot be simulated, or a part cannot be saved.
    pub fn run(&self, run_one: &RunOne<'_>) -> Result<(), RunError> {
        let finish = |number| {
            let mut part = self.load(number)?;
            while !self.is_done(&part) && !self.control.is_stopped() {
                let deadline = Instant::now() + SAVE_INTERVAL;
                self.advance(&mut part.finished, self.runs(number), deadline, run_one)?;
                self.save(&part)?;
            }
            // After an interrupt, `None` keeps `parallel` from starting further parts.
            Ok(self.is_done(&part).then_some(()))
        };
        parallel(self.plan.threads, self.count(), finish).map(drop)
    }

    /// Appends the records of the missing `runs`, until the deadline or an interrupt.
    fn advance(
        &self,
        records: &mut Vec<RunRecord>,
        runs: Range<usize>,
        deadline: Instant,
        run_one: &RunOne<'_>,
    ) -> Result<(), RunError> {
        let plan = self.plan;
        let mut cached: Option<Cell> = None;
        while records.len() < runs.len() && self.may_start(deadline) {
            let (number, seed) = plan.run(runs.start + records.len());

            // The seeds of a cell are consecutive runs, so they can share the prepared cell.
            let reusable = cached.take().filter(|cell| cell.number == number);
            let cell = match reusable {
                Some(cell) => cell,
                None => plan.prepare(number)?,
            };

            // Progress counts only the load, and not the time in which the run settles.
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
                records.push(record);
            }
        }
        Ok(())
    }

    /// Reads the finished runs in order, one part at a time. A part that cannot be read gives an error.
    pub fn records(&self) -> impl Iterator<Item = Result<RunRecord, RunError>> {
        (0..self.count()).flat_map(|number| self.records_of(number))
    }

    pub(crate) fn records_of(&self, number: usize) -> Vec<Result<RunRecord, RunError>> {
        match self.load(number) {
            Ok(part) => part.finished.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        }
    }
}

/// Reads finished runs in any order. It keeps the last part that it has read.
pub(crate) struct PartReader<'a> {
    parts: &'a Parts<'a>,
    /// The runs of that part. `records` has the finished ones.
    runs: Range<usize>,
    records: Vec<RunRecord>,
}

impl<'a> PartReader<'a> {
    pub(crate) fn new(parts: &'a Parts<'a>) -> Self {
        PartReader {
            parts,
            runs: 0..0,
            records: Vec::new(),
        }
    }

    /// Returns the record of a run; `None` if the run has not finished.
    pub(crate) fn get(&mut self, run: usize) -> Result<Option<&RunRecord>, RunError> {
        if !self.runs.contains(&run) {
            // Records have only one group, so every part but the last is full.
            let number = run / Vec::<RunRecord>::sizes(self.parts.plan).part_size;
            self.records = self.parts.load(number)?.finished;
            self.runs = self.parts.runs(number);
        }
        Ok(self.records.get(run - self.runs.start))
    }
}
