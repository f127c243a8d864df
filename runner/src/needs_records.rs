//! A run needs records. Without them, a producer is unused, and a limit on waits proves nothing.

use isrlab_sim::summary::RunSummary;
use isrlab_sim::summary::metric::Component;

use crate::{Cell, Check, CheckId, Status};

/// Marks the limits on waits that held as not tested, if no record met a fault.
pub(crate) fn skip_limits(cell: &Cell, summary: &RunSummary, checks: &mut [Check]) {
    if !summary.history.misses_faults {
        return;
    }
    for check in checks {
        if check.status == Status::Held && limits_waits(cell, &check.id) {
            check.status = Status::NotTested;
            check.lacks_records = true;
            check.margins.clear();
            check.evidence = "no record met a fault: none was offered or waited in an affected partition while a fault was active".into();
        }
    }
}

fn limits_waits(cell: &Cell, id: &CheckId) -> bool {
    match id {
        CheckId::Expectation(index) => {
            let metrics = cell.scenario.expectations()[*index].metrics();
            metrics
                .iter()
                .any(|metric| metric.needs == Component::Waits)
        }
        CheckId::Invariant(name) => {
            let mut invariants = cell.spec.invariants.iter();
            invariants.any(|invariant| invariant.name == *name && invariant.reads_outages())
        }
        _ => false,
    }
}

/// Returns a check for each `[[producer]]` table that offered no record, or for all if no record was acknowledged.
pub(crate) fn unused_producers(cell: &Cell, summary: &RunSummary) -> Vec<Check> {
    let tables = &cell.scenario.file().producers;
    let mut producers = summary.history.producers.iter();
    let applications = cell.spec.producers.len() - cell.spec.lag.tasks();
    let writes_nothing = producers
        .clone()
        .take(applications)
        .all(|counts| counts.acknowledged == 0)
        && !cell
            .scenario
            .expects_failed_records(&cell.spec.profile, summary);

    let mut checks = Vec::new();
    for table in tables {
        let clones = producers.by_ref().take(table.count.unwrap_or(1));
        let offered: u64 = clones.map(|counts| counts.records.offered).sum();
        let reason = if offered == 0 {
            "it offered no record before the load ended"
        } else if writes_nothing {
            "no record was acknowledged; if that is intended, expect records_failed >= 1"
        } else {
            continue;
        };
        checks.push(Check {
            lacks_records: true,
            ..Check::not_tested(CheckId::Setting(format!("producer.{}", table.name)), reason)
        });
    }
    checks
}
