//! Tests the guarantee `no-controller-fault` from the logs of KRaft controllers. Times are milliseconds since 1970.
//!
//! A *fault* is an exception that the handler of an event does not expect. The controller logs it, and usually resigns
//! (`QuorumController.handleEventException` in Kafka 3.9 to 4.1). This is unrelated to the faults of a scenario.

use std::ops::Range;

use isrlab_logs::parse_time;
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Evaluation, PartitionIndex};
use isrlab_sim::history::Findings;

use crate::metadata::PartitionMetadata;

/// The controller's fault handler logs this.
const FAULT: &str = "Encountered quorum controller fault";

/// The controller logs this if it cannot apply its own record. Its process then exits (`ProcessTerminatingFaultHandler`).
const FATAL_FAULT: &str = "Encountered fatal fault: Unable to apply";

/// Returns the line of each fault within `window`, in order of time. `logs` has pairs of a node and its log.
pub(crate) fn find(logs: &[(i32, String)], window: &Range<i64>) -> Vec<String> {
    let mut faults: Vec<String> = logs
        .iter()
        .flat_map(|(_, log)| log.lines())
        .filter(|line| line.contains(FAULT) || line.contains(FATAL_FAULT))
        .filter(|line| parse_time(line).is_some_and(|time_ms| window.contains(&time_ms)))
        .map(str::to_owned)
        .collect();
    faults.sort_by_key(|line| parse_time(line));
    faults
}

/// Adds the result of the guarantee to `findings`. `faults` come from [`find`], and the scenario began at `start_ms`.
pub(crate) fn judge(
    faults: &[String],
    metadata: &[PartitionMetadata],
    start_ms: i64,
    findings: &mut Findings,
) {
    let property = Property::NoControllerFault;
    let Some(fault_ms) = faults.first().and_then(|line| parse_time(line)) else {
        let has_changed = metadata
            .iter()
            .map(PartitionMetadata::state)
            .any(|state| state.time_ms >= start_ms);
        if has_changed {
            findings.evaluations.record(property, Evaluation::Held);
        }
        return;
    };

    // The log names no partition. An election is the likeliest place of a fault, so a leaderless one comes first.
    let leaderless = metadata.iter().position(|partition| {
        let at_fault = partition
            .states
            .iter()
            .rfind(|state| state.time_ms <= fault_ms);
        at_fault.is_some_and(|state| state.leader.is_none())
    });
    let partition = PartitionIndex(leaderless.unwrap_or(0) as u32);

    let at = SimTime::from_millis((fault_ms - start_ms) as u64);
    findings.record(property, Evaluation::from(false), at, partition);
    findings.violations.sort_by_key(|violation| violation.at);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::Recording;

    /// Tests the guarantee on the log lines of a stored run. Returns its result, and the number of resignations.
    fn judge_stored(json: &str) -> (Option<Evaluation>, usize) {
        let stored: Recording = serde_json::from_str(json).unwrap();
        let start_ms = parse_time(&stored.log[0]).unwrap();
        let log = [stored.log, stored.controller_faults].concat().join("\n");
        let mut metadata = PartitionMetadata::new(&[1, 2]);
        metadata.add_controller_log("orders-0", &log);

        let faults = find(&[(0, log)], &(start_ms..i64::MAX));
        let mut findings = Findings::default();
        judge(&faults, &[metadata], start_ms, &mut findings);

        let evaluation = findings.evaluations.get(Property::NoControllerFault);
        let recording = Recording {
            controller_faults: faults,
            ..Recording::default()
        };
        (evaluation, recording.controller_resignations())
    }

    #[test]
    fn the_real_controller_resigns_only_without_the_fix() {
        let released = include_str!("../recordings/outcomes/removed-last-leader-4.4.0.json");
        assert_eq!(judge_stored(released), (Some(Evaluation::from(false)), 9));

        let fixed = include_str!("../recordings/outcomes/removed-last-leader-4.4.0-fixed.json");
        assert_eq!(judge_stored(fixed), (Some(Evaluation::Held), 0));
    }

    #[test]
    fn a_controller_that_has_lost_its_leadership_has_no_fault() {
        let released = include_str!("../recordings/outcomes/removed-last-leader-4.4.0.json");
        let stored: Recording = serde_json::from_str(released).unwrap();
        let fault = &stored.controller_faults[0];
        let ordinary = fault.replace(FAULT, "Not the leader");

        let count = |line: &str| find(&[(0, line.to_owned())], &(0..i64::MAX)).len();
        assert_eq!((count(fault), count(&ordinary)), (1, 0));
        assert_eq!(count(&fault.replace(FAULT, FATAL_FAULT)), 1);
    }

    #[test]
    fn a_run_without_a_change_tests_nothing() {
        let mut findings = Findings::default();
        judge(&[], &[PartitionMetadata::new(&[1])], 1, &mut findings);
        assert_eq!(findings.evaluations.get(Property::NoControllerFault), None);
    }
}
