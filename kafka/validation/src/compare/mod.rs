//! Repeats a recorded run in the simulator, and compares the two.

pub mod calibrate;
pub mod outcome;
mod report;
pub mod simulate;
pub mod spread;
pub mod timeline;
pub mod tolerance;

use isrlab_scenarios::Scenario;
use spread::Spread;
use timeline::Timeline;

use crate::Result;
use crate::recording::Recording;

/// A recorded run and its simulation. `Display` prints them side by side.
pub struct Comparison {
    pub recording: Recording,
    pub observed: Timeline,
    pub simulated: Timeline,
    /// Present only for a scenario with Poisson arrivals, whose single events cannot be predicted.
    pub spread: Option<Spread>,
    /// One message for each difference that exceeds its tolerance.
    pub differences: Vec<String>,
}

impl Comparison {
    /// Simulates `scenario`. If the harness made the recording, the scenario is [calibrated](calibrate) first.
    ///
    /// # Errors
    /// If the scenario is invalid for the recorded release, or the simulator fails a self-check.
    pub fn new(recording: Recording, scenario: &Scenario) -> Result<Comparison> {
        let observed = Timeline::from(&recording);
        let scenario = match &recording.kafka {
            Some(version) => {
                &calibrate::calibrate(scenario, &version.parse()?, &recording, &observed)?
            }
            None => scenario,
        };
        let simulated = simulate::simulate(scenario, scenario.seed())?;
        let spread = Spread::new(&observed, scenario)?;
        let differences = spread.as_ref().map_or_else(
            || tolerance::differences(&recording.actions, &observed, &simulated),
            Spread::differences,
        );
        Ok(Comparison {
            recording,
            observed,
            simulated,
            spread,
            differences,
        })
    }
}
