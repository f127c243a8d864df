//! Converts a counterexample into a scenario in which a simulated mirror takes the same steps.

use isrlab_checker::retrace;
use isrlab_checker::trace::Trace;
use isrlab_scenarios::file::{
    Duration, Expect, Millis, Mirror, MirrorStep, MirrorStepKind, ScenarioFile,
};

use super::constants::{AGE_MAX, MirrorRule, TIME_TO_LIVE};
use super::model::{MirrorAction, MirrorLag};
use super::state::MirrorState;
use crate::lag_script::{LagScript, maybe_known};
use crate::script::{Replay, ReplayError};

const NAME: &str = "mirror";

impl Replay for MirrorLag {
    fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        let mut script = LagScript::default();
        let mut mirror = Mirror {
            name: NAME.into(),
            source: "source".into(),
            target: "target".into(),
            last_replicated_offset_ttl: self
                .rule
                .expires()
                .then(|| Duration::from_millis(TIME_TO_LIVE.into())),
            ..Mirror::default()
        };
        for (step, described) in path.iter().zip(&trace.steps) {
            let Some(action) = step.action else { continue };
            if action == MirrorAction::Tick {
                script.tick();
            } else {
                let at = script.step()?;
                mirror
                    .steps
                    .extend(step_kind(action).map(|(kind, offset)| MirrorStep {
                        at,
                        kind,
                        offset,
                    }));
            }
            if matches!(action, MirrorAction::Produce | MirrorAction::Gap) {
                script.append();
            }
            if action == MirrorAction::Gap {
                mirror.gaps.push(i64::from(step.state.end) - 1);
            }
            script.expect(&described.action, expected(self.rule, &step.state));
        }
        if path[path.len() - 1].state.recreated > 0 && !mirror.gaps.is_empty() {
            return Err(ReplayError::Unsupported(
                "a scenario cannot have offset gaps in a source that is recreated",
            ));
        }
        let file = ScenarioFile {
            mirrors: vec![mirror],
            ..ScenarioFile::default()
        };
        Ok(script.finish(trace, "kafka-3.9", &["source", "target"], file))
    }
}

/// Returns the kind and the offset of the mirror's step, or `None` if the mirror does nothing.
fn step_kind(action: MirrorAction) -> Option<(MirrorStepKind, Option<i64>)> {
    let kind = match action {
        MirrorAction::Acknowledge { offset } => {
            return Some((MirrorStepKind::Callback, Some(offset.into())));
        }
        MirrorAction::ServePoll => MirrorStepKind::PollAnswered,
        MirrorAction::PollReturns => MirrorStepKind::PollReturns,
        MirrorAction::Flush => MirrorStepKind::Flush,
        MirrorAction::Restart { written: false } => MirrorStepKind::Restart,
        MirrorAction::Restart { written: true } => MirrorStepKind::RestartWritten,
        MirrorAction::ServeSample => MirrorStepKind::SampleAnswered,
        MirrorAction::SampleReturns => MirrorStepKind::SampleReturns,
        MirrorAction::Recreate => MirrorStepKind::SourceRecreated,
        MirrorAction::Produce | MirrorAction::Gap | MirrorAction::Stop | MirrorAction::Tick => {
            return None;
        }
    };
    Some((kind, None))
}

fn expected(rule: MirrorRule, state: &MirrorState) -> Expect {
    Expect {
        mirror: Some(NAME.into()),
        rule: Some(rule.lag_rule().name().into()),
        reported_lag: maybe_known(state.reported()),
        true_lag: Some(state.missing_below(state.end)),
        lag_then: maybe_known(
            state
                .seen_this_topic
                .then(|| state.missing_below(state.seen_end)),
        ),
        leo: maybe_known(state.leo),
        lro: maybe_known(state.lro),
        // An age that has stopped growing is not exact.
        end_age: (state.leo.is_some() && state.leo_age < AGE_MAX)
            .then_some(Millis(state.leo_age.into())),
        ..Expect::default()
    }
}
