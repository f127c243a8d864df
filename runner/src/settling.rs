//! The check whether a run was cut short.

use isrlab_sim::cluster::{CutShort, RunSummary};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Recovery;

use crate::{Cell, Check, CheckKind, Status};

const NAME: &str = "the run is long enough";

/// `checks` are the other checks of the run, after `--allow` and `--require` are applied.
pub(crate) fn check(cell: &Cell, summary: &RunSummary, checks: &[Check]) -> Check {
    let excused = excused_violations(summary, checks);
    let mut reasons = summary.cut_short.iter();
    let reason = reasons.find(|reason| {
        !excused
            .iter()
            .any(|&violation| follows_from(reason, violation, summary))
    });
    let (status, evidence) = match reason.map(|it| describe(it, cell)) {
        None => (Status::Held, String::new()),
        Some(text) if cell.scenario.file().open_ended == Some(true) => {
            (Status::Held, format!("{text}, which open.ended allows"))
        }
        Some(text) => (Status::NotTested, text),
    };
    Check::new(CheckKind::Settling, NAME, status, evidence)
}

/// Returns the partition and the time of each expected or allowed violation.
fn excused_violations(summary: &RunSummary, checks: &[Check]) -> Vec<(usize, SimTime)> {
    let is_excused = |name: &str, cause: &str| {
        let mut excused = checks.iter().filter(|it| it.status == Status::Allowed);
        excused.any(|it| it.kind.is_property() && it.name == name && it.cause == cause)
    };
    let guarantees = (summary.history.violations.iter())
        .filter(|it| is_excused(it.property.name(), it.cause.name()))
        .map(|it| (it.partition, it.at));
    let invariants = (summary.invariants.iter())
        .filter(|it| is_excused(&it.name, ""))
        .filter_map(|it| it.violation.as_ref())
        .map(|it| (it.partition, it.at));
    guarantees.chain(invariants).collect()
}

/// Whether a violation came first, in the same partition, with no new fault after it.
fn follows_from(
    reason: &CutShort,
    (partition, at): (usize, SimTime),
    summary: &RunSummary,
) -> bool {
    // Without a partition in common, a fault that is still active is the likelier cause.
    let is_quiet = summary.history.recovery != Recovery::FaultActive;
    reason.partition().map_or(is_quiet, |it| it == partition)
        && reason.at().is_none_or(|it| at <= it)
        && summary.last_fault <= Some(at)
}

fn describe(reason: &CutShort, cell: &Cell) -> String {
    let name = |partition: &usize| &cell.layout.partitions[*partition];
    let late = |at: &SimTime| {
        let seconds = at.as_millis() as f64 / 1e3;
        format!("at {seconds:.3} s, after the load had ended")
    };
    match reason {
        CutShort::LeaderChanged(it, at) => {
            format!("the leader of {} changed {}", name(it), late(at))
        }
        CutShort::IsrShrank(it, at) => format!("the ISR of {} shrank {}", name(it), late(at)),
        CutShort::Operation(fault) => format!("the operation \"{fault}\" did not finish"),
        CutShort::Reassignment(it) => format!("the reassignment of {} did not finish", name(it)),
        CutShort::Outage(it) => format!("an outage of {} did not end", name(it)),
        CutShort::NoLeader(it) => format!("{} ended without a leader", name(it)),
        CutShort::Shutdown(id) => format!("the shutdown of broker {id} did not finish"),
        CutShort::Backlog(reader) => format!("{reader} did not catch up"),
        CutShort::SilentBroker(id) => {
            format!("broker {id} neither reached the controller nor timed out")
        }
    }
}
