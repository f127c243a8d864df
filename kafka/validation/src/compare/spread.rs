//! Compares a run with random arrivals: its totals must lie within the range of the simulated seeds.

use std::fmt;

use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::spec::{Arrivals, ClusterSpec};

use super::simulate::simulate;
use super::timeline::Timeline;
use crate::Result;

/// The number of simulated runs. If the simulator is right, a recorded total is outside the range of N seeds in at most 2 of N + 1 runs.
pub const SEEDS: u64 = 50;

const TOTALS: [&str; 4] = [
    "ISR shrinks",
    "ISR expands",
    "seconds under-replicated",
    "records lost or read twice",
];

/// The recorded totals beside their ranges over [`SEEDS`] simulated runs.
pub struct Spread {
    /// ISR shrinks, ISR expands, seconds under-replicated, and records lost or read twice.
    pub rows: Vec<Row>,
}

/// One total, summed over all partitions.
pub struct Row {
    /// The name of the total.
    total: &'static str,
    /// The value on the real cluster.
    pub recorded: i64,
    /// The lowest, the median and the highest value of the seeds.
    pub simulated: [i64; 3],
}

impl Spread {
    /// Returns `None` unless a producer has Poisson arrivals.
    pub(super) fn new(recorded: &Timeline, scenario: &Scenario) -> Result<Option<Spread>> {
        let spec = scenario.cluster_spec(&scenario.profiles()[0])?;
        if !spec
            .producers
            .iter()
            .any(|producer| matches!(producer.arrivals, Arrivals::Poisson { .. }))
        {
            return Ok(None);
        }
        let runs = (1..=SEEDS).map(|seed| Ok(totals(&simulate(scenario, seed)?, &spec)));
        let runs = runs.collect::<Result<Vec<_>>>()?;
        let rows = TOTALS
            .into_iter()
            .zip(totals(recorded, &spec))
            .enumerate()
            .map(|(index, (total, recorded))| {
                let mut values: Vec<i64> = runs.iter().map(|run| run[index]).collect();
                values.sort_unstable();
                Row {
                    total,
                    recorded,
                    simulated: [0, values.len() / 2, values.len() - 1].map(|at| values[at]),
                }
            });
        Ok(Some(Spread {
            rows: rows.collect(),
        }))
    }

    pub(super) fn differences(&self) -> Vec<String> {
        let is_outside =
            |row: &&Row| !(row.simulated[0]..=row.simulated[2]).contains(&row.recorded);
        self.rows
            .iter()
            .filter(is_outside)
            .map(Row::to_string)
            .collect()
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Row {
            total,
            recorded,
            simulated: [lowest, median, highest],
        } = self;
        write!(
            f,
            "{total}: recorded {recorded}, simulated {lowest} to {highest} (median {median})"
        )
    }
}

/// Returns the values of [`TOTALS`], summed over partitions. Removing two replicas together counts as two shrinks.
fn totals(timeline: &Timeline, spec: &ClusterSpec) -> [i64; 4] {
    let (mut shrinks, mut expands, mut under_replicated_ms) = (0, 0, 0);
    for (partition, assigned) in timeline.partitions.iter().zip(&spec.topics[0].partitions) {
        let mut isr_size = assigned.replicas.len();
        let ends = partition
            .isr
            .iter()
            .skip(1)
            .map(|event| event.at_ms)
            .chain([spec.duration.as_millis() as i64]);
        for (event, end_ms) in partition.isr.iter().zip(ends) {
            shrinks += isr_size.saturating_sub(event.isr.len()) as i64;
            expands += event.isr.len().saturating_sub(isr_size) as i64;
            isr_size = event.isr.len();
            if isr_size < assigned.replicas.len() {
                under_replicated_ms += end_ms - event.at_ms;
            }
        }
    }
    [
        shrinks,
        expands,
        under_replicated_ms / 1_000,
        (timeline.lost + timeline.duplicated) as i64,
    ]
}
