//! Converts a counterexample into a scenario in which a simulated share group takes the same steps.
//!
//! The group coordinator computes the lag from two *readings*: the share coordinator's *summary*
//! (start offset and delivery complete count) and the log end offset. To *alter* is to reset the
//! group's offset.

use isrlab_checker::trace::Trace;
use isrlab_checker::{Describe, retrace};
use isrlab_scenarios::file::{
    Expect, Fencing, Named, ScenarioFile, ShareDefect, ShareGroup, ShareStep, ShareStepKind,
};
use isrlab_sim::cluster::spec::FirstReading;
use isrlab_sim::protocol::share::ShareRules;

use super::constants::{ShareConstants, ShareVariant};
use super::model::{ShareAction, ShareLag};
use super::state::ShareLagState;
use crate::bit_set::{below, members};
use crate::lag_script::{LagScript, maybe_known};
use crate::script::{Replay, ReplayError};

const NAME: &str = "share-group";
const TOPIC: &str = "records";

/// Properties about the lag that the group coordinator *would* report. Their scenarios end with an extra step in
/// which it reports the lag.
const NEED_REPORT: [&str; 3] = ["exact-when-current", "never-negative", "never-understated"];

impl Replay for ShareLag {
    fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        let rules = self.variant.settings().rules;
        let mut group = ShareGroup {
            name: NAME.into(),
            rules: (rules == ShareRules::Draft2024).then_some(Named(Some(rules))),
            topic: Some(TOPIC.into()),
            delivery_count_limit: Some(ShareConstants::DELIVERIES),
            max_record_locks: Some(ShareConstants::RECORDS_MAX),
            // Version 0 of the persisted state has no delivery complete count.
            state_version: path[0].state.persisted.count.is_none().then_some(0),
            ..ShareGroup::default()
        };
        let mut profile = "kafka-4.4";
        match self.variant {
            ShareVariant::Kip1226 | ShareVariant::Kafka44 => {}
            ShareVariant::Kafka42 => profile = "kafka-4.2",
            ShareVariant::KeepsExpiredLocks => profile = "kafka-4.1",
            ShareVariant::EndFirst => group.describe_first = Some(Named(FirstReading::EndOffset)),
            ShareVariant::NoFencing => group.fencing = Some(Fencing::Off),
            ShareVariant::StartOffsetMovesBack => {
                group.defect = Some(ShareDefect::StartOffsetMovesBack)
            }
            ShareVariant::LosesAcquired => group.defect = Some(ShareDefect::LosesAcquired),
        }
        let steps = path
            .iter()
            .filter_map(|step| Some((step.action?, step.state)));
        let report = (ShareAction::SecondReading, path[path.len() - 1].state);
        let (mut script, mut reported, mut before) = (LagScript::default(), None, path[0].state);
        for (action, after) in
            steps.chain(NEED_REPORT.contains(&trace.violated.name).then_some(report))
        {
            let at = script.step()?;
            group
                .steps
                .extend(step_kind(action).map(|(kind, offset)| ShareStep {
                    at,
                    kind,
                    offset: offset.map(i64::from),
                }));
            match action {
                ShareAction::Produce => script.append(),
                ShareAction::SecondReading => reported = self.lag_if_reported(&before),
                _ => {}
            }
            script.expect(
                &self.action_label(&before, &action),
                expected(self, &after, reported),
            );
            before = after;
        }
        let file = ScenarioFile {
            share_groups: vec![group],
            ..ScenarioFile::default()
        };
        Ok(script.finish(trace, profile, &[TOPIC], file))
    }
}

/// Returns the kind and the offset of the group's step, or `None` if the group does nothing.
fn step_kind(action: ShareAction) -> Option<(ShareStepKind, Option<u8>)> {
    Some(match action {
        ShareAction::Acquire { offset } => (ShareStepKind::Acquire, Some(offset)),
        ShareAction::Accept { offset } => (ShareStepKind::Accept, Some(offset)),
        ShareAction::Release { offset } => (ShareStepKind::Release, Some(offset)),
        ShareAction::Expire { offset } => (ShareStepKind::LockExpires, Some(offset)),
        ShareAction::WriteArrives => (ShareStepKind::WriteArrives, None),
        ShareAction::WriteLost => (ShareStepKind::WriteLost, None),
        ShareAction::ResponseLost => (ShareStepKind::WriteResponseLost, None),
        ShareAction::FailOver => (ShareStepKind::FailOver, None),
        ShareAction::MoveLogStart { offset } => (ShareStepKind::LogStartMoves, Some(offset)),
        ShareAction::Alter { offset } => (ShareStepKind::Alter, Some(offset)),
        ShareAction::ReadAgain => (ShareStepKind::ReadAgain, None),
        ShareAction::FirstReading => (ShareStepKind::FirstReading, None),
        ShareAction::SecondReading => (ShareStepKind::Answer, None),
        ShareAction::Produce | ShareAction::Stop => return None,
    })
}

/// `reported` is the last lag that the group coordinator has reported.
fn expected(model: &ShareLag, state: &ShareLagState, reported: Option<i64>) -> Expect {
    Expect {
        share_group: Some(NAME.into()),
        reported_lag: maybe_known(reported),
        true_lag: Some(model.undelivered(state)),
        start_offset: Some(state.start_offset.into()),
        end_offset: Some(state.end_offset.into()),
        in_flight: Some(
            members(state.tracked() & !below(state.start_offset))
                .map(i64::from)
                .collect(),
        ),
        persisted_start_offset: maybe_known(Some(state.persisted.start_offset)),
        persisted_count: maybe_known(state.persisted.count),
        ..Expect::default()
    }
}
