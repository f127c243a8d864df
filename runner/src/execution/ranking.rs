//! The part of [`PlanResults`](crate::PlanResults) that only `isrlab worst` has: the harm of each fault.
//!
//! A [`RankedRun`] has one value for each [`Column`]. A [`Tally`] has the maximums of some runs, and the worst of them.

mod column;
mod run;

use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_sim::summary::MetricId;
use isrlab_sim::wait::Wait;

pub use self::column::{Column, Reading};
pub(crate) use self::run::excess;
pub use self::run::{Failure, MainViolation, RankedRun};
use crate::execution::estimates::Pairs;
use crate::faults::FaultId;
use crate::{Check, CheckTotal, Plan, RunRecord};

/// The cell and the seed of a run.
pub type RunId = (usize, u64);

/// The runs of `isrlab worst`.
#[derive(Clone, Debug, Default)]
pub struct Ranking {
    /// Those that the user limits come first.
    pub columns: Vec<Column>,
    /// The columns that a baseline compares; none without one.
    pub compared: Vec<Column>,
    /// All runs, including those of a baseline.
    pub runs: BTreeMap<RunId, RankedRun>,
    /// The runs of each fault in each combination.
    pub tallies: BTreeMap<(FaultId, usize), Tally>,
    /// The same in the baseline.
    pub(crate) baseline_tallies: BTreeMap<(FaultId, usize), Tally>,
    /// The rows of the table: a fault with a tally for each profile that has it, the worst first. With varied keys, a
    /// row has one tally of all faults of a combination, and the best comes first.
    pub rows: Vec<Vec<Tally>>,
    /// The single faults without a row, because they did no harm.
    pub harmless: Vec<FaultId>,
    /// The number of pairs that do more harm than either of their faults. Only the worst have a row.
    pub harmful_pairs: usize,
    /// The reason of the worst run of each tally in `rows`.
    pub reasons: BTreeMap<RunId, Reason>,
    /// The name of each saved scenario.
    pub files: BTreeMap<RunId, String>,
    /// The result of `--baseline` for each fault and combination that both sides have.
    pub comparisons: Vec<FaultComparison>,
    /// For each check that a fault fails, and in no run of the baseline: its combination, the check, and the fault.
    pub newly_failed: Vec<(usize, Failure, FaultId)>,
    /// The faults and targets that only the baseline has, and those that only the plan has. They are not compared.
    pub unmatched: [Vec<(FaultId, Vec<String>)>; 2],
}

impl Ranking {
    pub(crate) fn new(plan: &Plan) -> Self {
        let columns = Column::all(plan);
        Ranking {
            compared: Column::compared(plan, &columns),
            columns,
            ..Ranking::default()
        }
    }

    /// Adds a judged run.
    pub(crate) fn add(&mut self, plan: &Plan, record: &RunRecord) {
        let run = RankedRun::of(record, plan, &self.columns, &self.compared);
        let tallies = match plan.is_in_baseline(run.cell) {
            true => &mut self.baseline_tallies,
            false => &mut self.tallies,
        };
        let tally = Tally::of(&run);
        let entry = tallies.entry((run.fault, plan.combination_of(run.cell)));
        entry
            .and_modify(|own| own.add(&tally, &self.columns))
            .or_insert(tally);
        self.runs.insert(run.id(), run);
    }

    /// Returns the run that a total quotes, if it has one.
    pub fn run_of(&self, total: &CheckTotal) -> Option<&RankedRun> {
        self.runs.get(&total.cell.zip(total.seed)?)
    }

    /// Adds up several tallies; `None` without any.
    pub fn sum<'a>(&self, tallies: impl IntoIterator<Item = &'a Tally>) -> Option<Tally> {
        let mut tallies = tallies.into_iter();
        let mut sum = tallies.next()?.clone();
        tallies.for_each(|tally| sum.add(tally, &self.columns));
        Some(sum)
    }

    /// Returns the index of the column with a metric of the whole cluster.
    pub fn column_of(&self, metric: MetricId) -> Option<usize> {
        let mut columns = self.columns.iter();
        columns.position(|column| column.metric == metric && column.subject.is_none())
    }
}

/// What some runs did at worst.
#[derive(Clone, Debug)]
pub struct Tally {
    /// The first of the runs that [rank](RankedRun::by_rank) highest.
    pub worst: RankedRun,
    /// The worst value of each column; `None` if no run has one. They can come from different runs.
    pub values: Vec<Option<Reading>>,
    /// The number of runs.
    pub runs: u64,
    /// Whether a run depends on something that is not simulated.
    pub lacks_simulation: bool,
    /// The checks that a run failed.
    pub(crate) failures: Vec<Failure>,
    /// Whether a follower left an ISR.
    pub(crate) has_shrunk: bool,
}

impl Tally {
    pub(crate) fn of(run: &RankedRun) -> Self {
        Tally {
            values: run.values.clone(),
            runs: 1,
            lacks_simulation: run.lacks_simulation,
            failures: run.failures.clone(),
            has_shrunk: run.has_shrunk,
            worst: run.clone(),
        }
    }

    fn add(&mut self, other: &Tally, columns: &[Column]) {
        if other.worst.by_rank(&self.worst).is_lt() {
            self.worst = other.worst.clone();
        }
        for ((own, other), column) in self.values.iter_mut().zip(&other.values).zip(columns) {
            *own = own
                .iter()
                .chain(other)
                .copied()
                .reduce(|one, other| column.worse(one, other));
        }
        self.runs += other.runs;
        self.lacks_simulation |= other.lacks_simulation;
        self.has_shrunk |= other.has_shrunk;
        for failure in &other.failures {
            if !self.failures.contains(failure) {
                self.failures.push(failure.clone());
            }
        }
    }

    /// Whether a run failed a check.
    pub fn has_failed(&self) -> bool {
        !self.failures.is_empty()
    }

    /// Whether a run has a loss that fails the command.
    pub fn has_failed_loss(&self) -> bool {
        self.failures
            .iter()
            .any(|(id, _)| *id == Property::CommittedIsKept.into())
    }

    /// Whether a run failed this check, with the same cause.
    pub fn has_failed_like(&self, check: &Check) -> bool {
        self.failures.contains(&(check.id.clone(), check.cause))
    }
}

/// The wait that gave a run its rank.
#[derive(Clone, Debug)]
pub struct Reason {
    /// The index of the column whose value it gave.
    pub column: usize,
    /// The wait, with its spans.
    pub wait: Wait,
    /// Whether the wait never ended, and a broker gave up and exited. The spans only say that it was not running.
    pub has_exited: bool,
}

/// How a fault compares with the same fault in the baseline.
#[derive(Clone, Debug)]
pub struct FaultComparison {
    /// The fault.
    pub fault: FaultId,
    /// The profile's combination.
    pub combination: usize,
    /// The columns in which one target is clearly worse; empty if no target is.
    pub worse: Vec<Regression>,
    /// Whether its targets together are clearly better in some column.
    pub is_better: bool,
}

/// A column in which one target and start of a fault is clearly worse than in the baseline.
#[derive(Clone, Debug)]
pub struct Regression {
    /// The index of the [compared](Ranking::compared) column.
    pub column: usize,
    /// The values in the baseline and now.
    pub pairs: Pairs,
    /// The first run with the highest value now.
    pub worst: RunId,
}
