//! Would another setting or version have helped? The failures in the logs are simulated with and without it.

use super::Logs;
use crate::ReportError;
use crate::folder::Seeds;
use crate::output::replay;
use crate::results::CellResult;
use isrlab_runner::{ClusterSimulator, Control, Plan};
use crate::stats::Moments;
use isrlab_scenarios::Scenario;
use isrlab_sim::protocol::Profile;

/// When brokers send heartbeats and look for late followers is not in the logs: each seed draws it.
const SEEDS: u64 = 50;

/// The failures simulated with one change, or with none.
pub struct Trial {
    /// `replica.lag.time.max.ms=60s`; empty for none.
    pub change: String,
    /// See [`Logs::assumptions`].
    pub assumptions: Vec<&'static str>,
    result: CellResult,
}

impl Trial {
    pub fn metric(&self, name: &str) -> &Moments {
        self.result.metric(name)
    }
}

impl Logs {
    /// Simulates the scenario of the logs as it is, and with each change: a setting, or `kafka=4.4`.
    ///
    /// # Errors
    /// If there is no such scenario, or if a change is wrong.
    pub fn trials(
        &self,
        changes: &[(String, String)],
        profile: &Profile,
        min_isr: Option<usize>,
        control: Control<'_>,
    ) -> Result<Vec<Trial>, ReportError> {
        let refused = |problem: String| ReportError::refused(format!("--what-if: {problem}"));
        let text = self.scenario(profile, min_isr).map_err(refused)?;
        let scenario = Scenario::parse(&text, "logs.toml").map_err(|problem| refused(problem.to_string()))?;
        let none = (String::new(), String::new());
        let trial = |(key, value): &(String, String)| {
            let mut plan = Plan::replay(scenario.clone(), "logs.toml");
            plan.seeds = Seeds { first: 1, count: SEEDS };
            if key == "kafka" {
                plan.profiles =
                    vec![format!("kafka-{}", value.trim_start_matches("kafka-")).parse::<Profile>().map_err(|error| refused(error.to_string()))?];
            } else if !key.is_empty() {
                let set = [(format!("settings.{key}"), value.clone())];
                plan.scenario =
                    scenario.with_overrides(&set).map_err(|problem| refused(problem.to_string()))?;
            }
            let change = if key.is_empty() { String::new() } else { format!("{key}={value}") };
            let mut report = replay(&plan, &ClusterSimulator, control)?;
            let result = report
                .cells
                .pop()
                .filter(|cell| cell.runs_finished == SEEDS)
                .ok_or(ReportError::Interrupted)?;
            Ok(Trial { change, assumptions: self.assumptions(profile), result })
        };
        [&none].into_iter().chain(changes).map(trial).collect()
    }
}
