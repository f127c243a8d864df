//! What a sweep found, read back from its tables: for text, pages and plots alike.

use crate::ReportError;
use crate::figure::Quantity;
use crate::folder::{Manifest, RunState};
use crate::judge::{ExitCode, VerdictKind, ViolationKind};
use isrlab_runner::{point_of};
use crate::table::read_rows;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Cells up to which every metric is kept; of larger sweeps only those that are asked for.
const CELLS_MAX: usize = 20_000;
/// Failing cells of one expectation, and failing runs, that are kept.
const FAILURES_MAX: usize = 300;
/// The metrics that the text is about, the most important first.
pub(super) const MAIN: [&str; 10] = [
    "records_lost",
    "records_failed",
    "produce_wait_ms_max",
    "unavailable_ms_max",
    "flapped",
    "isr_flaps",
    "shrunk",
    "isr_shrinks",
    "produce_latency_p99_ms",
    "under_replicated_ms",
];

pub struct SweepReport {
    pub manifest: Manifest,
    pub notes: Vec<String>,
    pub replaced: bool,
    pub folder: PathBuf,
    /// Runs that failed because they violated a property.
    pub runs_violated: u64,
    /// The names of the guarantees among those properties, with the number of runs.
    pub failed_guarantees: BTreeMap<String, u64>,
    pub has_failed_self_check: bool,
    pub keys: Vec<Quantity>,
    /// The numbers of the finished cells, rising.
    pub cells: Vec<usize>,
    pub metrics: Vec<MetricColumns>,
    /// In the order of the scenario.
    pub expectations: Vec<SweptExpectation>,
    /// The first runs that failed.
    pub failures: Vec<Failure>,
    pub failures_total: u64,
}

/// A metric, or a share of runs, in every cell. NaN: no value.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct MetricColumns {
    pub name: String,
    pub unit: String,
    pub mean: Vec<f64>,
    /// The 95 % interval of the mean or share.
    pub low: Vec<f64>,
    pub high: Vec<f64>,
    pub min: Vec<f64>,
    pub max: Vec<f64>,
    pub runs: Vec<u32>,
}

#[derive(Deserialize)]
struct CellRow {
    cell: usize,
    metric: String,
    unit: String,
    runs: u32,
    mean: Option<f64>,
    min: Option<f64>,
    max: Option<f64>,
    interval_low: Option<f64>,
    interval_high: Option<f64>,
}

/// An expectation in one cell.
#[derive(Clone, Debug, Deserialize)]
pub struct CellVerdict {
    pub cell: usize,
    pub expectation: String,
    pub place: String,
    pub verdict: VerdictKind,
    runs: f64,
    violated: f64,
    share_wanted: Option<f64>,
    share_low: Option<f64>,
    share_high: Option<f64>,
    pub got: String,
    pub wanted: String,
    pub premise: String,
    pub command: String,
}

/// An expectation over all cells that it is about.
pub struct SweptExpectation {
    pub expectation: String,
    pub place: String,
    pub held: u64,
    pub premise_never_met: u64,
    pub violated: u64,
    pub inconclusive: u64,
    /// The first cells in which it did not hold.
    pub failures: Vec<CellVerdict>,
}

/// A run that failed.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Failure {
    /// `expectation`, or the name of a [`ViolationKind`].
    pub kind: String,
    pub cell: usize,
    pub criterion: String,
    pub seed: u64,
    pub what: String,
    pub got: String,
    pub wanted: String,
    pub command: String,
}

impl SweptExpectation {
    pub fn kind(&self) -> VerdictKind {
        VerdictKind::worst(self.violated, self.inconclusive, self.held)
    }
}

impl CellVerdict {
    /// Of an expectation about a share of the runs, `got` and `wanted` are about that share.
    fn about_share(mut self) -> Self {
        use super::human::{count, plural, share};
        if let (Some(wanted), Some(low), Some(high)) = (self.share_wanted, self.share_low, self.share_high) {
            let held = count(self.runs - self.violated);
            let runs = plural(self.runs, "run", "runs");
            self.got =
                format!("it held in {held} of {runs}, a share between {} and {}", share(low), share(high));
            self.wanted = format!("{} in at least {} of the runs", self.wanted, share(wanted));
        }
        self
    }
}

impl SweepReport {
    pub fn read(folder: &Path, manifest: &Manifest, notes: Vec<String>) -> Result<Self, ReportError> {
        let mut report = SweepReport {
            keys: manifest.vary.iter().map(Quantity::of).collect(),
            manifest: manifest.clone(),
            notes,
            replaced: false,
            folder: folder.to_owned(),
            runs_violated: 0,
            failed_guarantees: BTreeMap::new(),
            has_failed_self_check: false,
            cells: Vec::new(),
            metrics: Vec::new(),
            expectations: Vec::new(),
            failures: Vec::new(),
            failures_total: 0,
        };
        report.read_cells()?;
        report.read_expectations()?;
        let (mut failures, mut total, mut violated) = (Vec::new(), 0, 0);
        let (mut guarantees, mut is_bug) = (BTreeMap::<String, (u64, Option<_>)>::new(), false);
        let mut last_run = None;
        report.each_failure(|failure| {
            total += 1;
            // The rows of one run follow each other.
            let run = Some((failure.cell, failure.seed));
            violated +=
                u64::from(failure.kind != "expectation" && std::mem::replace(&mut last_run, run) != run);
            is_bug |= failure.kind == ViolationKind::SelfCheck.name();
            if failure.kind == ViolationKind::Guarantee.name() {
                let (runs, last) = guarantees.entry(failure.what.clone()).or_default();
                *runs += u64::from(std::mem::replace(last, run) != run);
            }
            if failures.len() < FAILURES_MAX {
                failures.push(failure);
            }
        })?;
        (report.failures, report.failures_total, report.runs_violated) = (failures, total, violated);
        report.failed_guarantees = guarantees.into_iter().map(|(name, (runs, _))| (name, runs)).collect();
        report.has_failed_self_check = is_bug;
        Ok(report)
    }

    fn read_cells(&mut self) -> Result<(), ReportError> {
        let (cells, metrics, plots) = (&mut self.cells, &mut self.metrics, &self.manifest.plots);
        let is_asked = |name: &str| MAIN.contains(&name) || plots.iter().any(|plot| plot == name);
        read_rows(&self.folder.join("cells.csv"), |row: CellRow| {
            if cells.last() != Some(&row.cell) {
                cells.push(row.cell);
            }
            if cells.len() > CELLS_MAX && !is_asked(&row.metric) {
                return Ok(());
            }
            let at = metrics
                .iter()
                .position(|known: &MetricColumns| known.name == row.metric)
                .unwrap_or_else(|| {
                    metrics.push(MetricColumns {
                        name: row.metric,
                        unit: row.unit,
                        ..MetricColumns::default()
                    });
                    metrics.len() - 1
                });
            let values = [row.mean, row.interval_low, row.interval_high, row.min, row.max];
            for (column, value) in metrics[at].columns().into_iter().zip(values) {
                column.resize(cells.len() - 1, f64::NAN);
                column.push(value.unwrap_or(f64::NAN));
            }
            metrics[at].runs.resize(cells.len() - 1, 0);
            metrics[at].runs.push(row.runs);
            Ok(())
        })?;
        if cells.len() > CELLS_MAX {
            metrics.retain(|metric| is_asked(&metric.name));
        }
        for metric in metrics {
            metric.columns().into_iter().for_each(|column| column.resize(cells.len(), f64::NAN));
            metric.runs.resize(cells.len(), 0);
        }
        Ok(())
    }

    fn read_expectations(&mut self) -> Result<(), ReportError> {
        let mut found: Vec<SweptExpectation> = Vec::new();
        self.each_expectation(|one| {
            let is_same =
                |known: &SweptExpectation| known.place == one.place && known.expectation == one.expectation;
            let at = found.iter().position(is_same).unwrap_or_else(|| {
                found.push(SweptExpectation {
                    expectation: one.expectation.clone(),
                    place: one.place.clone(),
                    held: 0,
                    premise_never_met: 0,
                    violated: 0,
                    inconclusive: 0,
                    failures: Vec::new(),
                });
                found.len() - 1
            });
            let known = &mut found[at];
            match one.verdict {
                VerdictKind::Held => known.held += 1,
                VerdictKind::PremiseNeverMet => known.premise_never_met += 1,
                VerdictKind::Inconclusive => known.inconclusive += 1,
                VerdictKind::Violated => known.violated += 1,
            }
            if one.verdict == VerdictKind::Violated && known.failures.len() < FAILURES_MAX {
                known.failures.push(one);
            }
        })?;
        let line = |known: &SweptExpectation| {
            known.place.rsplit(':').next().and_then(|line| line.parse::<u64>().ok())
        };
        found.sort_by_key(line);
        self.expectations = found;
        Ok(())
    }

    pub(crate) fn each_expectation(&self, mut each: impl FnMut(CellVerdict)) -> Result<(), ReportError> {
        read_rows(&self.folder.join("expectations.csv"), |row: CellVerdict| {
            each(row.about_share());
            Ok(())
        })
    }

    pub(crate) fn each_failure(&self, mut each: impl FnMut(Failure)) -> Result<(), ReportError> {
        read_rows(&self.folder.join("failures.csv"), |row| {
            each(row);
            Ok(())
        })
    }

    pub fn exit_code(&self) -> ExitCode {
        let strict = self.manifest.strict;
        let is_incomplete = !self.is_finished() || strict && !self.manifest.skipped.is_empty();
        let codes = (self.expectations.iter().map(|known| known.kind().exit_code(strict)))
            .chain(self.has_failed_self_check.then_some(ExitCode::Bug))
            .chain((self.failures_total > 0).then_some(ExitCode::Violated))
            .chain(is_incomplete.then_some(ExitCode::Inconclusive));
        ExitCode::worst(codes)
    }

    pub fn is_finished(&self) -> bool {
        self.manifest.runs_finished == self.manifest.runs && self.manifest.state != RunState::Unfinished
    }

    pub fn metric(&self, name: &str) -> Option<&MetricColumns> {
        self.metrics.iter().find(|metric| metric.name == name)
    }

    /// The number of the value of each key in a cell.
    pub fn point(&self, cell: usize) -> Vec<usize> {
        let lengths: Vec<usize> = self.keys.iter().map(|key| key.values.len()).collect();
        point_of(cell, self.manifest.profiles.len(), &lengths)
    }

    pub fn criterion(&self, cell: usize) -> usize {
        cell % self.manifest.profiles.len().max(1)
    }

    pub(crate) fn criterion_of(&self, cell: usize) -> &str {
        &self.manifest.profiles[self.criterion(cell)]
    }

    /// `KEY=VALUE, KEY=VALUE`; empty if no key is varied.
    pub(crate) fn settings_in_words(&self, cell: usize) -> String {
        let values = self.manifest.vary.iter().zip(self.point(cell));
        values.map(|(key, value)| format!("{}={}", key.key, key.values[value])).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn cell_in_words(&self, cell: usize) -> String {
        let (criterion, settings) = (self.criterion_of(cell), self.settings_in_words(cell));
        if settings.is_empty() { criterion.to_owned() } else { format!("{criterion}, {settings}") }
    }

    /// The places in the columns of the cells of a criterion.
    pub fn of_criterion(&self, criterion: usize) -> impl Iterator<Item = usize> {
        (0..self.cells.len()).filter(move |&at| self.criterion(self.cells[at]) == criterion)
    }
}

impl MetricColumns {
    fn columns(&mut self) -> [&mut Vec<f64>; 5] {
        [&mut self.mean, &mut self.low, &mut self.high, &mut self.min, &mut self.max]
    }

    /// Whether the mean differs between cells.
    pub fn differs(&self) -> bool {
        self.mean.windows(2).any(|pair| pair[0] != pair[1] && !(pair[0].is_nan() && pair[1].is_nan()))
    }

    /// The value, if it is the same in every run of every cell.
    pub fn constant(&self) -> Option<f64> {
        let first = *self.mean.first()?;
        let is_first = |value: &f64| *value == first || value.is_nan();
        let is_same = self.mean.iter().all(|value| *value == first);
        (is_same && self.min.iter().chain(&self.max).all(is_first)).then_some(first)
    }
}
