//! Repeats a recorded run in the simulator, and compares the two.

pub mod recording;
mod report;
pub mod scenario;
pub mod simulate;
pub mod spread;
pub mod tolerance;

use isrlab_scenarios::Scenario;
use recording::{Recording, Setup, Story};
use spread::Spread;

pub struct Comparison {
    pub recording: Recording,
    pub simulated: Story,
    /// Only for a scenario with Poisson arrivals, whose single events cannot be predicted.
    pub spread: Option<Spread>,
    /// Everything that differs by more than its tolerance.
    pub differences: Vec<String>,
}

impl Comparison {
    /// For a run of the bench, the scenario first gets the recorded phases of timers and start-up times.
    pub fn of(recording: Recording, scenario: &Scenario) -> Result<Comparison, String> {
        let scenario = match &recording.setup {
            Setup::Described(_) => scenario,
            Setup::Bench(bench) => {
                &scenario::of_bench(&recording, bench, scenario).map_err(|problems| problems.to_string())?
            }
        };
        let simulated = simulate::simulate(scenario, scenario.seed())?;
        let spread = Spread::of(&recording.story, scenario)?;
        let differences = spread
            .as_ref()
            .map_or_else(|| tolerance::differences(&recording, &simulated), Spread::differences);
        Ok(Comparison { recording, simulated, spread, differences })
    }
}
