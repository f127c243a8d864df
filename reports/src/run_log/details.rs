//! Finished runs with their logs: the input of a replay's figures and reports.
//!
//! A run goes on after its *load* has ended at the scenario's `duration`, so that the cluster can settle.
//! Figures end with the load, while incidents cover the whole run.

use isrlab_runner::{Cell, FinishedRun, RunRecord};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::LostRecords;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::{ReadAt, RunSummary};
use isrlab_sim::wait::{Wait, WaitKind};

use super::incidents::Incident;
use super::log::RunLog;
use super::partition::{Occurrence, PartitionHistory};

/// One finished run, its log, and the views that several readers need.
pub struct RunDetails {
    /// The metrics and the checks.
    pub record: RunRecord,
    /// The simulator's totals, and the findings of the history checker.
    pub summary: RunSummary,
    /// The waits that were explained.
    pub waits: Vec<Wait>,
    /// The cluster that was simulated.
    pub spec: ClusterSpec,
    /// The changes and the samples.
    pub log: RunLog,
    /// The history of each partition up to the end of the load, in the order of [`RunLog::layout`].
    pub partitions: Vec<PartitionHistory>,
    pub(crate) incidents: Vec<Incident>,
    /// The occurrences of each fault up to the end of the load.
    pub faults: Vec<Vec<Occurrence>>,
}

impl RunDetails {
    /// Derives the histories and incidents. `log` must have observed this run of `cell`.
    pub fn new(
        cell: &Cell,
        FinishedRun {
            record,
            summary,
            waits,
        }: FinishedRun,
        log: RunLog,
    ) -> Self {
        let totals = summary.at(ReadAt::EndOfLoad);
        RunDetails {
            incidents: log.incidents(&summary, &waits),
            partitions: log.partitions(totals),
            faults: log.occurrences(cell.spec.faults.len(), totals.duration_ns),
            spec: cell.spec.clone(),
            record,
            summary,
            waits,
            log,
        }
    }

    /// Returns the totals at `duration`, where figures end. Gauges, rates and counts of ISR changes come from them.
    pub fn end_of_load(&self) -> &RunSummary {
        self.summary.at(ReadAt::EndOfLoad)
    }

    /// Returns the longest explained wait of this kind.
    pub(crate) fn longest(&self, kind: WaitKind) -> Option<&Wait> {
        let own = self.waits.iter().filter(|wait| wait.kind == kind);
        own.min_by_key(|wait| std::cmp::Reverse(wait.length()))
    }

    /// Returns the wait of the first failed limit, or else the longest outage.
    pub(crate) fn main_wait(&self) -> Option<&Wait> {
        let mut of_limits = self
            .record
            .checks
            .iter()
            .filter_map(|check| check.wait.as_deref());
        of_limits
            .find(|wait| !wait.spans.is_empty())
            .or_else(|| self.longest(WaitKind::Outage))
    }

    /// Returns the losses of the partition with this index, in order of time. Some may follow the end of the load.
    pub(crate) fn losses(&self, index: usize) -> impl Iterator<Item = &LostRecords> {
        let losses = self.summary.history.losses.iter();
        losses.filter(move |loss| loss.partition.index() == index)
    }

    /// Returns the time at which figures end.
    pub(crate) fn end_ms(&self) -> f64 {
        crate::human::ms(self.end_of_load().duration_ns)
    }
}

/// The runs of one seed under each profile, with samples. A sweep and a search have none.
#[derive(Default)]
pub struct Details {
    /// One run for each of the plan's profiles, in their order.
    pub runs: Vec<RunDetails>,
}

impl Details {
    /// Returns the earliest time from which incidents and figures are incomplete.
    pub fn cut_at(&self) -> Option<SimTime> {
        self.runs
            .iter()
            .filter_map(|run| run.log.changes_cut_at)
            .min()
    }
}
