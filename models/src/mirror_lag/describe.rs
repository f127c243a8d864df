//! The model in words.

use super::constants::MirrorConstants;
use super::model::MirrorActionDiscriminants;
use super::model::{MirrorAction, MirrorLag};
use super::properties::PROPERTIES;
use super::state::{MirrorState, offsets};
use crate::script::{Replay, ReplayError};
use isrlab_checker::{Describe, PropertyInfo, variant_names};
use crate::lag_scenario::mirror_scenario;
use crate::parameter::counted;
use isrlab_checker::trace::Trace;
use isrlab_checker::trace::{PathStep, Value, Variable};

fn known(value: Option<u8>) -> Value {
    value.map_or(Value::from("unknown"), |value| Value::from(u32::from(value)))
}

fn set(bits: u8) -> Value {
    Value::Set(offsets(bits).map(|at| Value::from(u32::from(at))).collect())
}

fn lag(value: Option<i64>) -> String {
    value.map_or("unknown".to_owned(), |lag| lag.to_string())
}

impl Replay for MirrorLag {
    fn scenario(&self, counterexample: &Trace) -> Result<String, ReplayError> {
        mirror_scenario(self, counterexample)
    }
}

impl Describe for MirrorLag {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES.map(|property| property.info).to_vec()
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<MirrorAction>()
    }

    fn action_kind(&self, action: &MirrorAction) -> usize {
        MirrorActionDiscriminants::from(action) as usize
    }

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "answer-sample" | "sample-returns" => self.rule.samples(),
            "gap" => self.constants.gaps > 0,
            "restart" | "flush" => self.constants.restarts > 0,
            "recreate" => self.constants.recreations > 0,
            _ => true,
        }
    }

    fn title(&self) -> String {
        format!("mirror-lag {}, {}", self.rule.name(), self.bound())
    }

    fn bound(&self) -> String {
        let MirrorConstants { offsets, gaps, restarts, recreations, any_order } = self.constants;
        let counts = [
            (offsets, "source offset"),
            (gaps, "offset gap"),
            (restarts, "task restart"),
            (recreations, "source recreation"),
        ];
        counted(&counts) + if any_order { ", callbacks in any order" } else { "" }
    }

    fn participants(&self) -> Vec<String> {
        ["source", "task", "target", "rule"].map(str::to_owned).to_vec()
    }

    fn message(&self, action: &MirrorAction) -> Option<(usize, usize)> {
        match action {
            MirrorAction::AnswerPoll => Some((0, 0)),
            MirrorAction::PollReturns => Some((0, 1)),
            MirrorAction::Acknowledge { .. } => Some((2, 1)),
            MirrorAction::SampleReturns => Some((0, 3)),
            _ => None,
        }
    }

    fn action_label(&self, from: &MirrorState, action: &MirrorAction) -> String {
        match *action {
            MirrorAction::Produce => format!("a record is appended to the source at offset {}", from.end),
            MirrorAction::Gap => format!("offset {} of the source holds no record", from.end),
            MirrorAction::Stop => "the producers stop".to_owned(),
            MirrorAction::AnswerPoll => format!("the source answers a poll: end offset {}", from.end),
            MirrorAction::PollReturns => {
                format!("the poll returns to the task: end offset {}", from.poll.map_or(0, |poll| poll.0))
            }
            MirrorAction::Acknowledge { offset } => {
                format!("the record of source offset {offset} is in the target, and its callback runs")
            }
            MirrorAction::Flush => "the task flushes its offsets".to_owned(),
            MirrorAction::Restart { written: false } => {
                "the task restarts; records in flight are lost".to_owned()
            }
            MirrorAction::Restart { written: true } => {
                "the task restarts; records in flight reach the target".to_owned()
            }
            MirrorAction::AnswerSample => format!("the source answers a sample: end offset {}", from.end),
            MirrorAction::SampleReturns => {
                format!(
                    "the sample reaches the rule: end offset {}",
                    from.sample.map_or(0, |sample| sample.0)
                )
            }
            MirrorAction::Recreate => "the source topic is deleted and recreated".to_owned(),
            MirrorAction::Tick => "time moves on by one tick".to_owned(),
        }
    }

    fn variables(&self, state: &MirrorState) -> Vec<Variable> {
        let answer = |answer: Option<(u8, u8)>| match answer {
            None => Value::from("none"),
            Some((end, age)) => Value::from(format!("end offset {end}, read {age} ticks ago")),
        };
        let mut variables = vec![
            Variable::new("source: end offset", u32::from(state.end)),
            Variable::new("source: records at", set(state.records)),
            Variable::new("source: producers stopped", state.quiet),
            Variable::new("target: has", set(state.in_target)),
            Variable::new("task: next offset", u32::from(state.position)),
            Variable::new("task: in flight", set(state.in_flight & !state.acknowledged)),
            Variable::new("task: flushed offset", known(state.stored)),
            Variable::new("poll in flight", answer(state.poll)),
        ];
        if self.rule.samples() {
            variables.push(Variable::new("sample in flight", answer(state.sample)));
        }
        variables.extend([
            Variable::new("rule: LEO", known(state.leo)),
            Variable::new("rule: ticks since it was read", u32::from(state.leo_age)),
            Variable::new("rule: LRO", known(state.lro)),
            Variable::new("rule: reported lag", lag(state.reported())),
            Variable::new("true lag", state.missing_below(state.end)),
        ]);
        variables
    }

    fn conclusion(&self, claim: usize, path: &[PathStep<MirrorState, MirrorAction>]) -> Vec<String> {
        let state = &path[path.len() - 1].state;
        let numbers = format!(
            "{} reports {}; {} records are still to be replicated",
            self.rule.name(),
            lag(state.reported()),
            state.missing_below(state.end)
        );
        let seen = format!(
            "of those that were below end offset {} when it was read, {} are",
            state.seen_end,
            state.missing_below(state.seen_end)
        );
        match claim {
            2 => vec![numbers, seen],
            3 => vec![format!(
                "{numbers}; it was lower at the previous end offset, and nothing was produced since"
            )],
            5 => vec![format!("the LRO is {} now and was higher", known(state.lro))],
            7 | 8 => vec![format!("the end offset was read {} ticks ago", state.leo_age)],
            _ => vec![numbers],
        }
    }
}
