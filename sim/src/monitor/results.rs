//! The results of a run. The world passes them to its caller, and no event depends on them.

use super::Monitor;
use super::report::Reporter;
use super::stats::ClusterState;
use crate::engine::SimTime;
use crate::spec::ClusterSpec;
use crate::summary::{CutShort, RunSummary};
use crate::view::View;
use isrlab_protocol::node::ControllerNode;

impl Monitor {
    /// Returns the statistics and the checkers' results that the run has if it ends at `now`.
    pub(crate) fn summary(&self, cluster: &ClusterState<'_>, now: SimTime) -> RunSummary {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        let mut summary = stats.summary(now);
        let has_read_to_end = |partition, slot| checks.membership.has_read_to_end(partition, slot);
        stats.add_backlogs(tracker, cluster, has_read_to_end, &mut summary, now);

        summary.reported_bugs = checks.suspects.reported_bugs;
        summary.lag.own_violations = checks.lags.own_formula_violations();
        if let Some(logs) = &checks.logs {
            summary.properties.clone_from(&logs.results);
        }
        if let Some(invariants) = &checks.invariants {
            summary.invariants = invariants.results_at(tracker, &cluster.view, now);
        }
        summary
    }

    /// Returns why the load was too short, if the backlog of a reader still grows.
    pub(crate) fn growing_backlog(&self, spec: &ClusterSpec) -> Option<CutShort> {
        self.stats
            .reader_falling_behind(spec)
            .map(CutShort::GrowingBacklog)
    }

    /// Reports the last results and the final state to the observer.
    pub(crate) fn finish(
        &mut self,
        view: &View<'_>,
        controller: &ControllerNode,
        out: &mut Reporter<'_>,
    ) {
        let checks = &mut self.checks;
        checks
            .silences
            .check_fencing(controller, &mut checks.reported, out);
        self.tracker.emit_final_state(view, out);
    }
}
