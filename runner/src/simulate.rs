//! The interface to the simulator. Tests replace the simulator with a fake.

use isrlab_sim::Simulation;
use isrlab_sim::cluster::{ClusterSpec, Observer, RunEnd, RunOptions, RunSummary};
use isrlab_sim::engine::{SimDuration, SimTime};

/// How a run ended. The summary of an interrupted run covers the time up to the interrupt.
#[derive(Debug)]
pub enum RunStop {
    Finished(RunSummary),
    Interrupted(RunSummary),
    /// The cluster is invalid, or it overloaded the simulator during the run.
    Refused(String),
}

/// Does one run.
pub trait Simulator: Sync {
    /// `sample_every` is the virtual time between two samples; `None` takes no samples.
    /// `keep_going` is called regularly with the virtual time; `false` interrupts the run.
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        sample_every: Option<SimDuration>,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop;
}

/// Runs a [`Simulation`].
#[derive(Clone, Copy, Debug, Default)]
pub struct ClusterSimulator;

impl Simulator for ClusterSimulator {
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        sample_every: Option<SimDuration>,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop {
        let mut cluster = match Simulation::new(spec, seed) {
            Ok(cluster) => cluster,
            Err(error) => return RunStop::Refused(error.to_string()),
        };
        match cluster.run(&RunOptions { sample_every }, observer, keep_going) {
            Ok((RunEnd::Finished, summary)) => RunStop::Finished(summary),
            Ok((RunEnd::Interrupted, summary)) => RunStop::Interrupted(summary),
            Ok((RunEnd::Overloaded(overload), _)) => RunStop::Refused(overload.to_string()),
            // The summary lists the failed self-check among its violations.
            Err(failure) => RunStop::Finished(failure.summary),
        }
    }
}
