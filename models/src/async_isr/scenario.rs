//! Converts a counterexample into a scenario in which a simulated cluster takes the same steps.
//!
//! A `Script` builds the scenario: it turns each step into faults, and confirms that the simulator
//! shows the same violation.

use isrlab_checker::retrace;
use isrlab_checker::trace::Trace;

use super::model::{AsyncIsr, AsyncIsrAction, AsyncIsrVariant};
use crate::script::{ClusterSetup, Replay, ReplayError, Script};

/// The leader's broker id in the scenario. Replica `n` of the model is broker `n + 1`.
const LEADER: u8 = 1;

impl Replay for AsyncIsr {
    fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        let mut script = Script::default();
        script.cut_off(LEADER);
        for action in path.iter().filter_map(|step| step.action) {
            script.begin_step(script.step + 1);
            match action {
                AsyncIsrAction::Write => script.write(LEADER),
                AsyncIsrAction::LeaderRequestShrink { replica } => {
                    script.time_out(LEADER, replica + 1)
                }
                AsyncIsrAction::Replicate { replica } => {
                    script.fetch(replica + 1);
                    script.report_offset(replica + 1);
                }
                // A shortest counterexample ends before the controller responds.
                _ => return Err(ReplayError::NotShortest { step: script.step }),
            }
        }
        let brokers = self.constants.replicas;
        let setup = ClusterSetup {
            profile: "kafka-2.7",
            defect: (self.variant == AsyncIsrVariant::ShrinkImmediately)
                .then_some(self.variant.into()),
            fixed_in: None,
            brokers,
            replicas: (1..=brokers as u8).collect(),
            min_isr: 1,
        };
        script.confirmed(
            &setup,
            trace,
            &path[path.len() - 1].state.offsets.map(u32::from)[..brokers as usize],
        )
    }
}
