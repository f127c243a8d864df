//! The types and texts for all models that can convert a counterexample into a scenario for the simulator.

use isrlab_checker::trace::Trace;
use isrlab_sim::engine::SimDuration;

/// Converts a counterexample of one model into the text of a scenario file.
pub(crate) type ScenarioWriter = dyn Fn(&Trace) -> Result<String, ReplayError> + Send + Sync;

/// The reason why a counterexample cannot become a scenario.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The counterexample is from another model.
    #[error("the model does not allow the steps of this counterexample")]
    InvalidTrace,
    /// The counterexample needs a feature that the simulator lacks.
    #[error("{0}")]
    Unsupported(&'static str),
    /// No profile of the simulator has the rules of this setting.
    #[error("the simulator does not have the rules of {0}")]
    NoProfile(String),
    /// The scenario is invalid, or its run failed.
    #[error("a simulated cluster does not follow this counterexample: {0}")]
    Simulation(Box<dyn std::error::Error + Send + Sync>),
}

/// Returns a step of a counterexample as a paragraph of `about`. The playground reads the time from it.
pub(crate) fn timed_step(at: SimDuration, number: Option<usize>, action: &str) -> String {
    let step = number.map_or(String::new(), |number| format!(" (step {number})"));
    format!("At {at}, {action}{step}.\n\n")
}
