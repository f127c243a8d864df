//! Describes the counterexamples of the mirror model: a label for each step, and the variables of each state.
//!
//! The texts call the source task "mirror" and its lag meter "metric". The LRO is the last replicated offset.

use isrlab_checker::Describe;
use isrlab_checker::trace::{Variable, VariableValue};
use itertools::Itertools;
use stateright::Model;

use super::model::{MirrorAction, MirrorLag, properties};
use super::state::{MirrorState, SourceEntry, SourceResponse};
use crate::macros::{action_kinds_from_variants, describe_properties};
use crate::text::{list_counts, or_unknown};

// The indexes of the participants, which are the columns of a sequence diagram.
const SOURCE: usize = 0;
const MIRROR: usize = 1;
const TARGET: usize = 2;
const METRIC: usize = 3;

/// Names the records that a poll between two states has returned, as in `records 0, 1`.
fn polled_records(from: &MirrorState, to: &MirrorState) -> String {
    let polled = to.unacknowledged().skip(from.unacknowledged().count());
    match &polled.collect_vec()[..] {
        [] => "no records".to_owned(),
        [offset] => format!("record {offset}"),
        offsets => format!("records {}", offsets.iter().join(", ")),
    }
}

impl Describe for MirrorLag {
    describe_properties!(properties::of);
    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "serve-sample" | "sample-returns" => self.profile.samples(),
            "gap" => self.constants.gaps > 0,
            "flush" => self.constants.restarts > 0 || self.profile.reads_flushes(),
            "restart" => self.constants.restarts > 0,
            "recreate" => self.constants.recreations > 0,
            "tick" => self.has_ticks(),
            _ => true,
        }
    }

    fn title(&self) -> String {
        format!("mirror-lag {}, {}", self.name(), self.bound())
    }

    fn bound(&self) -> String {
        let constants = self.constants;
        let counts = [
            (constants.records, "record"),
            (constants.gaps, "offset gap"),
            (constants.restarts, "task restart"),
            (constants.recreations, "source recreation"),
        ];

        let mut bound = list_counts(&counts);
        if constants.any_order {
            bound += ", callbacks in any order";
        }
        if constants.timed {
            bound += ", timed";
        }
        bound
    }

    fn participants(&self) -> Vec<String> {
        ["source", "mirror", "target", "metric"]
            .map(str::to_owned)
            .to_vec()
    }

    fn message(&self, action: &MirrorAction) -> Option<(usize, usize)> {
        match action {
            MirrorAction::ServePoll => Some((SOURCE, SOURCE)),
            MirrorAction::PollReturns { .. } => Some((SOURCE, MIRROR)),
            MirrorAction::Acknowledge { .. } => Some((TARGET, MIRROR)),
            MirrorAction::SampleReturns => Some((SOURCE, METRIC)),
            _ => None,
        }
    }

    fn start(&self, _: &MirrorState) -> String {
        "The source and the target are empty.".to_owned()
    }

    fn action_label(&self, from: &MirrorState, action: &MirrorAction) -> String {
        let to = self
            .next_state(from, *action)
            .unwrap_or_else(|| from.clone());
        let end = from.end();

        // The step that gives the meter its end offset also reports the lag.
        let lag = or_unknown(to.reported());
        let lro = or_unknown(to.lro);
        let lro_name = if self.profile.reads_flushes() {
            "flushed offset"
        } else {
            "lro"
        };
        let report = format!("; the {lro_name} is {lro}, and the lag is {lag}");

        match *action {
            MirrorAction::Produce => format!("a producer writes record {end} to the source"),
            MirrorAction::Gap => format!("a transaction marker takes offset {end} of the source"),
            MirrorAction::ServePoll => {
                format!("the source responds to a poll with end offset {end}")
            }
            MirrorAction::PollReturns { .. } => {
                let records = polled_records(from, &to);
                let leo = from.poll.unwrap_or_default().end;
                let report = if self.profile.samples() { "" } else { &report };
                format!("the mirror receives end offset {leo} and {records}{report}")
            }
            MirrorAction::Acknowledge { offset } => {
                format!("the target acknowledges record {offset}")
            }
            MirrorAction::Flush => format!(
                "the mirror saves (flushes) offset {}",
                or_unknown(to.flushed_offset)
            ),
            MirrorAction::Restart { written } => {
                let in_flight = match (from.task.in_flight(), written) {
                    (0, _) => "",
                    (_, true) => "; the records in flight reach the target",
                    (_, false) => "; the records in flight do not reach the target",
                };
                format!(
                    "the mirror crashes, and restarts at offset {}{in_flight}",
                    to.task.position()
                )
            }
            MirrorAction::ServeSample => {
                format!("the source responds to a ListOffsets request with end offset {end}")
            }
            MirrorAction::SampleReturns => format!(
                "the ListOffsets response arrives with end offset {}{report}",
                or_unknown(to.meter_leo)
            ),
            MirrorAction::Recreate => "the source topic is deleted and recreated".to_owned(),
            MirrorAction::Tick if from.poll.is_some() => {
                "the poll's response is delayed by one tick".to_owned()
            }
            MirrorAction::Tick => "the mirror waits one tick before its next poll".to_owned(),
        }
    }

    fn variables(&self, state: &MirrorState) -> Vec<Variable> {
        let response = |response: Option<SourceResponse>| match response {
            None => "none".to_owned(),
            Some(SourceResponse { end, age: 0 }) => format!("end offset {end}"),
            Some(SourceResponse { end, age }) => format!("end offset {end}, read {age} ticks ago"),
        };

        let mut variables = vec![
            Variable::new("source: end offset", state.end()),
            Variable::new(
                "source: records at",
                VariableValue::set(state.offsets(|entry| entry != SourceEntry::Gap)),
            ),
            Variable::new(
                "target: has",
                VariableValue::set(state.offsets(|entry| entry == SourceEntry::InTarget)),
            ),
            Variable::new("mirror: next offset", state.task.position()),
            Variable::new(
                "mirror: in flight",
                VariableValue::set(state.unacknowledged()),
            ),
            Variable::new("mirror: flushed offset", or_unknown(state.flushed_offset)),
            Variable::new("poll in flight", response(state.poll)),
        ];
        if self.profile.samples() {
            variables.push(Variable::new("sample in flight", response(state.sample)));
        }

        variables.extend([
            Variable::new("metric: end offset", or_unknown(state.meter_leo)),
            Variable::new("metric: ticks since it was read", state.leo_age),
            Variable::new("metric: lro", or_unknown(state.lro)),
            Variable::new("reported lag", or_unknown(state.reported()).to_string()),
            Variable::new("backlog", state.backlog()),
        ]);
        variables
    }
}
