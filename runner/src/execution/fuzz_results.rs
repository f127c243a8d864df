//! The findings of `isrlab fuzz`.
//!
//! A *classic fault sequence* is a fixed list of faults, which a search tries before the random ones.

use serde::{Deserialize, Serialize};

use crate::Finding;

/// The results that only a search has.
#[derive(Clone, Debug, Default, Serialize)]
pub struct FuzzFindings {
    /// The classic fault sequences of each profile. Their runs come on top of the plan's.
    pub classics: Vec<ClassicResult>,
    /// The number of random runs with a finding, even an allowed one.
    #[serde(skip)]
    pub runs_with_findings: u64,
    /// The number of simulated events, without the repetitions that confirm causes.
    pub events: u64,
    /// The number of different combinations of conditions that runs reached.
    pub states: usize,
    /// The name of each [`Condition`](isrlab_sim::event::Condition) that was false in all runs.
    pub conditions_never_reached: Vec<&'static str>,
    /// For each finding, the runs with the lowest seeds. The most serious finding comes first.
    pub examples: Vec<Example>,
    /// Whether it was interrupted within its budget. The seeds of its plan are then only an upper limit.
    #[serde(skip)]
    pub has_budget_left: bool,
}

/// A run with a finding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Example {
    /// A run with several findings is an example of each.
    pub finding: Finding,
    /// The name of the profile under which it ran.
    pub profile: String,
    /// The seed of the search. A mutated scenario has another seed for its simulation.
    pub seed: u64,
    /// The name of its classic fault sequence; `None` if its faults are random.
    pub classic: Option<String>,
    /// The scenario as it was drawn, in TOML.
    pub text: String,
    /// The length of its load, which can end before the duration in `text`.
    pub duration_ns: u64,
    /// The files in which it was saved, the smallest scenario first.
    pub files: Vec<String>,
    /// What happens in the first of `files`, with one paragraph for each step. Empty until it is saved.
    pub story: Vec<String>,
    /// How often the shrunk scenario fails with other seeds of the simulation.
    pub other_seeds: Option<SeedCount>,
    /// Whether shrinking showed that the expectation or invariant also fails without faults.
    pub fails_without_faults: bool,
}

/// The result of one classic fault sequence under one profile. Without findings and gaps, the cluster survived it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClassicResult {
    /// For example `kill the leader`.
    pub name: String,
    /// The name of the profile under which it ran.
    pub profile: String,
    /// The number of runs: one for each different leader or rack, or 0 if the search may not use the sequence.
    pub runs: u64,
    /// What its runs violated, the most serious first. Allowed findings count too.
    pub findings: Vec<Finding>,
    /// Why a run is missing or inconclusive, as a clause.
    pub gap: Option<String>,
}

/// How many seeds give the same finding. A low count means that the failure needs lucky timing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeedCount {
    /// The number of seeds with the finding.
    pub failed: usize,
    /// The number of seeds that were run.
    pub tried: usize,
}

impl SeedCount {
    /// Whether at most half of the seeds fail.
    pub fn needs_luck(self) -> bool {
        2 * self.failed <= self.tried
    }
}
