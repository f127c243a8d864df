//! A counterexample as a scenario.

use super::model::{AsyncIsr, AsyncIsrAction, AsyncIsrVariant};
use isrlab_checker::retrace;
use crate::script::{ReplayError, Script, Stage};
use isrlab_checker::trace::Trace;

const LEADER: u8 = 1;

pub(super) fn scenario(model: &AsyncIsr, trace: &Trace) -> Result<String, ReplayError> {
    let path = retrace(model, trace).ok_or(ReplayError::InvalidTrace)?;
    let mut script = Script::default();
    script.cut_off(LEADER);
    for action in path.iter().filter_map(|step| step.action) {
        script.step += 1;
        match action {
            AsyncIsrAction::Write => script.write(LEADER),
            AsyncIsrAction::LeaderRequestShrink { replica } => script.time_out(LEADER, replica + 1),
            AsyncIsrAction::Replicate { replica } => {
                script.fetch(replica + 1);
                script.report_offset(replica + 1);
            }
            // A shortest counterexample ends before the controller has answered.
            _ => return Err(ReplayError::NotShortest { step: script.step }),
        }
    }
    let brokers = model.constants.replicas;
    let stage = Stage {
        profile: "kafka-2.7",
        defect: (model.variant == AsyncIsrVariant::ShrinkImmediately).then_some(model.variant.into()),
        fixed_in: None,
        brokers,
        replicas: (1..=brokers as u8).collect(),
        min_isr: 1,
    };
    script.confirmed(&stage, trace, &path[path.len() - 1].state.offsets.map(u32::from)[..brokers as usize])
}
