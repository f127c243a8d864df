//! The part of a run's results that is kept for the experiments that explain a failure.

use isrlab_protocol::profile::Defect;
use isrlab_verdicts::{Check, CheckId, CheckTotal, Gap, Measurement, Observed, Outcome};

/// The results of one run, as far as an experiment needs to know them.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RunDigest {
    /// The seed of the simulation.
    pub seed: u64,
    /// What the run takes from a [`Budget`](super::budget::Budget).
    pub cost: u64,
    /// The virtual length of the run, with settling.
    pub settled_ns: u64,
    /// The checks that it violated, even if that is expected or allowed.
    pub violated: Vec<CheckId>,
    /// The checks that [lack a test](lacks_test).
    pub untested: Vec<CheckId>,
    /// The index and the [`Measurement::base_value`] of each expectation that has one.
    pub values: Vec<(usize, f64)>,
    /// The value of each of the [`PRICED`](isrlab_verdicts::harm::PRICED) metrics; 0 if it has none.
    pub harms: Vec<f64>,
    /// The bugs that have caused a violation, or that the brokers' state has shown.
    pub reported_bugs: Vec<Defect>,
    /// If the run was cut short: a duration in seconds that may be long enough.
    pub longer_duration_s: Option<u64>,
}

impl RunDigest {
    /// The most seeds of one cell that an experiment looks at.
    pub(crate) const SAMPLE_MAX: usize = 50;

    pub(crate) fn violates(&self, id: &CheckId) -> bool {
        self.violated.contains(id)
    }

    /// Returns the value of the expectation with this index, in the unit of `quoted`.
    pub(crate) fn value(&self, expectation: usize, quoted: &Measurement) -> Option<f64> {
        let (_, value) = self
            .values
            .iter()
            .find(|(index, _)| *index == expectation)?;
        Some(quoted.in_own_unit(*value))
    }
}

/// For each failed check of a cell: the first run that failed it, and then the quoted run or else the second.
#[derive(Clone, Debug, Default)]
pub(crate) struct FailedRuns(Vec<(Check, Vec<RunDigest>)>);

impl FailedRuns {
    /// Adds a `run` that failed a check. `total` already includes that run.
    pub(crate) fn add(&mut self, total: &CheckTotal, run: &RunDigest) {
        let key = total.check.key();
        match self.0.iter_mut().find(|(check, _)| check.key() == key) {
            None => self.0.push((total.check.clone(), vec![run.clone()])),
            Some((_, runs)) if runs.len() == 1 || total.seed == Some(run.seed) => {
                runs.truncate(1);
                runs.push(run.clone());
            }
            Some(_) => {}
        }
    }

    /// Returns one or two runs that failed `check`; none if it did not fail.
    pub(crate) fn of(&self, check: &Check) -> &[RunDigest] {
        let entry = self
            .0
            .iter()
            .find(|(failed, _)| failed.key() == check.key());
        entry.map_or(&[], |(_, runs)| runs)
    }
}

/// Whether a test needs the check, and the run did not test it.
///
/// Whether a record meets a fault is chance, so that gap does not count. A missing fault does count, because a change
/// that prevents the fault has not shown that it helps.
pub(crate) fn lacks_test(check: &Check) -> bool {
    check.result != Observed::NotTested(Gap::Records)
        && matches!(check.outcome(), Outcome::Skipped | Outcome::Incomplete)
}
