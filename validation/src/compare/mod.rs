//! Repeats a recorded run in the simulator, and compares the two.

pub mod recording;
mod report;
pub mod scenario;
pub mod simulate;
pub mod tolerance;

use isrlab_scenarios::Scenario;
use recording::{Recording, Setup, Story};

pub struct Comparison {
    pub recording: Recording,
    pub simulated: Story,
    /// Everything that differs by more than its tolerance.
    pub differences: Vec<String>,
}

impl Comparison {
    /// For a run of the bench, the scenario first gets the recorded phases of timers and start-up times.
    pub fn of(recording: Recording, scenario: &Scenario) -> Result<Comparison, String> {
        let simulated = match &recording.setup {
            Setup::Described(_) => simulate::simulate(scenario)?,
            Setup::Bench(bench) => {
                let scenario = scenario::of_bench(&recording, bench, scenario);
                simulate::simulate(&scenario.map_err(|problems| problems.to_string())?)?
            }
        };
        let differences = tolerance::differences(&recording, &simulated);
        Ok(Comparison { recording, simulated, differences })
    }
}
