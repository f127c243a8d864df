//! Describes the counterexamples of the timestamp model: a label for each step, and the variables of each state.

use isrlab_checker::Describe;
use isrlab_checker::trace::{Variable, VariableValue};
use isrlab_protocol::TimeMs;
use itertools::Itertools;
use stateright::Model;

use super::model::{TimestampAction, TimestampModel, properties};
use super::profile::TimestampCondition;
use super::state::{StoredEntry, TimestampState, time};
use crate::macros::{action_kinds_from_variants, describe_properties};
use crate::text::broker;

/// Describes a stored record: its timestamp, and the circumstances of its append.
fn entry_text(entry: &StoredEntry) -> String {
    let header = entry.header.map_or(String::new(), |header| {
        format!(", batch time {}", time(header))
    });
    format!(
        "time {} (sent {}, the clock read {}, epoch {}, {} of {}{header})",
        time(entry.stored),
        time(entry.sent),
        entry.clock,
        entry.epoch,
        entry.batch_index + 1,
        entry.batch_size,
    )
}

impl Describe for TimestampModel {
    describe_properties!(properties::of);
    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        kind != "step-back" || self.condition == TimestampCondition::ClockBack
    }

    fn title(&self) -> String {
        format!("timestamps {}, {}", self.rules, self.bound())
    }

    fn bound(&self) -> String {
        format!("{}, {}", self.constants, self.condition)
    }

    fn start(&self, _: &TimestampState) -> String {
        let limits = self.policy().limits;
        let topic = if self.is_create_time() {
            format!(
                "A CreateTime may be up to {} before and {} after the leader's clock.",
                limits.before_max, limits.after_max
            )
        } else {
            "The topic uses LogAppendTime.".to_owned()
        };
        format!("Broker 1 leads an empty partition, and both brokers' clocks read 0. {topic}")
    }

    fn action_label(&self, from: &TimestampState, action: &TimestampAction) -> String {
        match *action {
            TimestampAction::Tick { broker: index } => {
                format!(
                    "{}'s clock advances to {}",
                    broker(index),
                    from.clocks[usize::from(index)] + TimeMs(1)
                )
            }
            TimestampAction::StepBack { broker: index } => {
                let clock = from.clocks[usize::from(index)] - TimeMs(1);
                format!("{}'s clock steps back to {clock}", broker(index))
            }
            TimestampAction::Elect => format!(
                "leadership moves from {} to {}, which has every record",
                broker(from.leader),
                broker(1 - from.leader)
            ),
            TimestampAction::Produce {
                first,
                second,
                compressed,
            } => {
                // The label shows the sent times of a rejected batch, but the stored times of an accepted one.
                let to = self.next_state(from, *action).unwrap_or(*from);
                let (outcome, times) = if to.rejected {
                    (
                        "rejects",
                        std::iter::once(first).chain(second).map(time).collect_vec(),
                    )
                } else {
                    let appended = &to.records()[from.length.into()..];
                    (
                        "appends",
                        appended.iter().map(|entry| time(entry.stored)).collect(),
                    )
                };

                let form = if compressed {
                    "a compressed batch"
                } else {
                    "a batch"
                };
                format!(
                    "{}, whose clock reads {}, {outcome} {form} with the time{} {}",
                    broker(from.leader),
                    from.leader_clock(),
                    if times.len() == 1 { "" } else { "s" },
                    times.join(" and ")
                )
            }
        }
    }

    fn variables(&self, state: &TimestampState) -> Vec<Variable> {
        vec![
            Variable::new("broker 1: clock", state.clocks[0].as_millis()),
            Variable::new("broker 2: clock", state.clocks[1].as_millis()),
            Variable::new("leader", broker(state.leader)),
            Variable::new("leader epoch", state.epoch),
            Variable::new(
                "log",
                VariableValue::seq(state.records().iter().map(entry_text)),
            ),
        ]
    }
}
