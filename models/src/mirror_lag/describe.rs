//! Labels, variables and conclusions of counterexamples.
//!
//! The *task* is MirrorMaker's source task. The *rule* calculates the reported lag from the
//! source's end offset and the last replicated source offset (LRO). A *sample* is a periodic
//! request for that end offset.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo};

use super::constants::MirrorConstants;
use super::model::properties::PROPERTIES;
use super::model::{MirrorAction, MirrorLag};
use super::state::{MirrorState, Response};
use crate::bit_set::members;
use crate::macros::action_kinds_from_variants;
use crate::parameter::counted;
use crate::text::or_unknown;

impl Describe for MirrorLag {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES.map(|property| property.info).to_vec()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "serve-sample" | "sample-returns" => self.rule.samples(),
            "gap" => self.constants.gaps > 0,
            "flush" => self.constants.restarts > 0 || self.rule.reads_flushes(),
            "restart" => self.constants.restarts > 0,
            "recreate" => self.constants.recreations > 0,
            _ => true,
        }
    }

    fn title(&self) -> String {
        format!("mirror-lag {}, {}", self.rule.name(), self.bound())
    }

    fn bound(&self) -> String {
        let MirrorConstants {
            offsets,
            gaps,
            restarts,
            recreations,
            any_order,
        } = self.constants;
        let counts = [
            (offsets, "source offset"),
            (gaps, "offset gap"),
            (restarts, "task restart"),
            (recreations, "source recreation"),
        ];
        counted(&counts)
            + if any_order {
                ", callbacks in any order"
            } else {
                ""
            }
    }

    fn participants(&self) -> Vec<String> {
        ["source", "task", "target", "rule"]
            .map(str::to_owned)
            .to_vec()
    }

    fn message(&self, action: &MirrorAction) -> Option<(usize, usize)> {
        // The numbers are indexes into `participants`.
        match action {
            MirrorAction::ServePoll => Some((0, 0)),
            MirrorAction::PollReturns => Some((0, 1)),
            MirrorAction::Acknowledge { .. } => Some((2, 1)),
            MirrorAction::SampleReturns => Some((0, 3)),
            _ => None,
        }
    }

    fn action_label(&self, from: &MirrorState, action: &MirrorAction) -> String {
        match *action {
            MirrorAction::Produce => {
                format!("a record is appended to the source at offset {}", from.end)
            }
            MirrorAction::Gap => format!("offset {} of the source holds no record", from.end),
            MirrorAction::Stop => "the producers stop".to_owned(),
            MirrorAction::ServePoll => {
                format!("the source responds to a poll: end offset {}", from.end)
            }
            MirrorAction::PollReturns => {
                format!(
                    "the poll returns to the task: end offset {}",
                    from.poll.unwrap_or_default().end
                )
            }
            MirrorAction::Acknowledge { offset } => {
                format!(
                    "the record of source offset {offset} is in the target, and its callback runs"
                )
            }
            MirrorAction::Flush => "the task flushes its offsets".to_owned(),
            MirrorAction::Restart { written: false } => {
                "the task restarts; records in flight are lost".to_owned()
            }
            MirrorAction::Restart { written: true } => {
                "the task restarts; records in flight reach the target".to_owned()
            }
            MirrorAction::ServeSample => format!(
                "the source responds to a sample request: end offset {}",
                from.end
            ),
            MirrorAction::SampleReturns => {
                format!(
                    "the sample reaches the rule: end offset {}",
                    from.sample.unwrap_or_default().end
                )
            }
            MirrorAction::Recreate => "the source topic is deleted and recreated".to_owned(),
            MirrorAction::Tick => "time moves on by one tick".to_owned(),
        }
    }

    fn variables(&self, state: &MirrorState) -> Vec<Variable> {
        let response = |response: Option<Response>| match response {
            None => "none".to_owned(),
            Some(Response { end, age }) => format!("end offset {end}, read {age} ticks ago"),
        };
        let set = |offsets| Value::set(members(offsets));
        let mut variables = vec![
            Variable::new("source: end offset", state.end),
            Variable::new("source: records at", set(state.records)),
            Variable::new("source: producers stopped", state.quiet),
            Variable::new("target: has", set(state.in_target)),
            Variable::new("task: next offset", state.position),
            Variable::new(
                "task: in flight",
                set(state.in_flight & !state.acknowledged),
            ),
            Variable::new("task: flushed offset", or_unknown(state.stored)),
            Variable::new("poll in flight", response(state.poll)),
        ];
        if self.rule.samples() {
            variables.push(Variable::new("sample in flight", response(state.sample)));
        }
        variables.extend([
            Variable::new("rule: LEO", or_unknown(state.leo)),
            Variable::new("rule: ticks since it was read", state.leo_age),
            Variable::new("rule: LRO", or_unknown(state.lro)),
            Variable::new(
                "rule: reported lag",
                or_unknown(state.reported()).to_string(),
            ),
            Variable::new("true lag", state.missing_below(state.end)),
        ]);
        variables
    }

    fn conclusion(
        &self,
        property: usize,
        path: &[PathStep<MirrorState, MirrorAction>],
    ) -> Vec<String> {
        let state = &path[path.len() - 1].state;
        let numbers = format!(
            "{} reports {}; {} records are still to be replicated",
            self.rule.name(),
            or_unknown(state.reported()),
            state.missing_below(state.end)
        );
        let missing_when_read = format!(
            "of those that were below end offset {} when it was read, {} are",
            state.seen_end,
            state.missing_below(state.seen_end)
        );
        match PROPERTIES[property].info.name {
            "never-below-then" => vec![numbers, missing_when_read],
            "quiet-does-not-rise" => vec![format!(
                "{numbers}; it was lower at the previous end offset, and nothing was produced since"
            )],
            "lro-never-back" => vec![format!(
                "the LRO is {} now and was higher",
                or_unknown(state.lro)
            )],
            "staleness-within-bound" | "staleness-below-bound" => vec![format!(
                "the end offset was read {} ticks ago",
                state.leo_age
            )],
            _ => vec![numbers],
        }
    }
}
