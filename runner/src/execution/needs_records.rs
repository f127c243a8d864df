//! A run needs records. Without them, a producer is unused, and a limit on waits proves nothing.
//!
//! For example, a limit on the wait of records holds trivially if the producer was idle during the only fault.
//! This module reports such a check as not tested.

use isrlab_scenarios::Expectation;
use isrlab_scenarios::file::Producer;
use isrlab_sim::summary::RunSummary;

use crate::{Cell, Check, CheckId, Lack, Status};

/// Marks the limits on waits and failures that held as not tested, if no record of their subject met a fault.
pub(crate) fn skip_limits(cell: &Cell, summary: &RunSummary, checks: &mut [Check]) {
    for check in checks {
        if check.status == Status::Held && limits_untouched_waits(cell, summary, &check.id) {
            let expectation = match check.id {
                CheckId::Expectation(index) => Some(&cell.scenario.expectations()[index]),
                _ => None,
            };
            let fault = if expectation.is_some_and(Expectation::names_a_fault) {
                "a fault that `given` needs"
            } else {
                "a fault"
            };

            check.skip(format!(
                "no record met {fault}: none was offered or waited in an affected partition while it was active"
            ));
            check.lacks = Some(Lack::Records);
            check.advice =
                "a load that runs during the fault, with partition = \"round-robin\" or a higher rate".into();
            if let Some(subject) = expectation.and_then(Expectation::subject) {
                check.evidence.insert_str(0, &format!("{subject}: "));
            }
        }
    }
}

/// Whether a check limits the waits or failures of records that met no fault.
fn limits_untouched_waits(cell: &Cell, summary: &RunSummary, id: &CheckId) -> bool {
    match id {
        CheckId::Expectation(index) => cell.scenario.expectations()[*index].misses_faults(summary),
        CheckId::Invariant(name) if summary.history.misses_faults() => cell
            .spec
            .invariants
            .iter()
            .any(|invariant| invariant.name == *name && invariant.reads_outages()),
        _ => false,
    }
}

/// Returns a check for each `[[producer]]` table that offered no record, or for all if no record was acknowledged.
pub(crate) fn unused_producers(cell: &Cell, summary: &RunSummary) -> Vec<Check> {
    let tables = &cell.scenario.file().producers;
    let producers = &summary.history.producers;

    // The producers of mirrors belong to no table.
    let count = cell.spec.application_producers().len();
    let has_acknowledged = producers
        .iter()
        .take(count)
        .any(|counts| counts.acknowledged > 0);
    let profile = &cell.spec.profile;
    let writes_nothing =
        !has_acknowledged && !cell.scenario.expects_failed_records(profile, summary);

    // A table with `count` stands for that many consecutive producers.
    let mut producers = producers.iter();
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
        let name = unused_producer_name(table);
        checks.push(Check {
            lacks: Some(Lack::Records),
            advice: format!("--allow {name} to accept that"),
            ..Check::not_tested(CheckId::Setting(name), reason)
        });
    }
    checks
}

/// Returns the name with which a `[[producer]]` table is reported as an unused setting.
pub(crate) fn unused_producer_name(table: &Producer) -> String {
    format!("producer.{}", table.name)
}
