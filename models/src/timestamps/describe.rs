//! Labels, variables and conclusions of counterexamples.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo};
use stateright::Model;

use super::model::{TimestampAction, TimestampConstants, Timestamps, properties};
use super::state::{Entry, TimestampState, WRAPPING};
use crate::macros::action_kinds_from_variants;

/// `number` is an index from 0. The text counts brokers from 1.
fn broker(number: u8) -> String {
    format!("broker {}", number + 1)
}

/// Formats a timestamp in ticks. `WRAPPING` is so low that its difference from a clock can
/// overflow.
fn time(time: i64) -> String {
    if time == WRAPPING {
        "−2⁶³ + 1".to_owned()
    } else {
        time.to_string().replacen('-', "−", 1)
    }
}

fn entry(entry: &Entry) -> String {
    let header = entry.header.map_or(String::new(), |header| {
        format!(", wrapper {}", time(header))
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

impl Describe for Timestamps {
    fn property_info(&self) -> Vec<PropertyInfo> {
        properties::of(&self.variant)
            .iter()
            .map(|property| property.info)
            .collect()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        kind != "step-back" || self.variant.clock_steps_back
    }

    fn title(&self) -> String {
        format!("timestamps {}, {}", self.variant.name, self.bound())
    }

    fn bound(&self) -> String {
        let TimestampConstants {
            max_clock,
            max_records,
            max_epoch,
        } = self.constants;
        format!(
            "2 brokers, clocks 0 to {max_clock}, {max_records} records, leader epochs 0 to {max_epoch}"
        )
    }

    fn action_label(&self, from: &TimestampState, action: &TimestampAction) -> String {
        match *action {
            TimestampAction::Tick { broker: number } => {
                format!(
                    "{}'s clock moves on to {}",
                    broker(number),
                    from.clocks[usize::from(number)] + 1
                )
            }
            TimestampAction::StepBack { broker: number } => {
                let clock = from.clocks[usize::from(number)] - 1;
                format!("{}'s clock steps back to {clock}", broker(number))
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
                let rejected = self
                    .next_state(from, *action)
                    .is_some_and(|next| next.rejected.is_some());
                let outcome = if rejected { "rejects" } else { "appends" };
                let form = if compressed {
                    "a compressed batch"
                } else {
                    "a batch"
                };
                let times: Vec<String> = std::iter::once(first).chain(second).map(time).collect();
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
            Variable::new("broker 1: clock", state.clocks[0]),
            Variable::new("broker 2: clock", state.clocks[1]),
            Variable::new("leader", broker(state.leader)),
            Variable::new("leader epoch", state.epoch),
            Variable::new("log", Value::seq(state.records().iter().map(entry))),
        ]
    }

    fn conclusion(
        &self,
        property: usize,
        path: &[PathStep<TimestampState, TimestampAction>],
    ) -> Vec<String> {
        let records = path[path.len() - 1].state.records();
        let decrease = records.windows(2).position(|pair| pair[1].stored < pair[0].stored).map(|offset| {
            format!(
                "The record at offset {offset} has the time {}, and the next one has the earlier time {}.",
                time(records[offset].stored),
                time(records[offset + 1].stored)
            )
        });
        let numbered = records.iter().enumerate();
        match self.property_info()[property].name {
            "append-time-rises" | "append-time-rises-in-epoch" => decrease.into_iter().collect(),
            "lookup-by-own-times" => decrease
                .into_iter()
                .chain(["A search that assumes sorted times skips the first match.".to_owned()])
                .collect(),
            "create-time-within-limits" => numbered
                .filter(|(_, record)| record.stored < 0)
                .map(|(offset, record)| {
                    format!(
                        "The record at offset {offset} is stored with the time {}, though the leader's clock read {}: the \
                         64-bit difference wraps around.",
                        time(record.stored),
                        record.clock
                    )
                })
                .collect(),
            "rejected-leaves-log" | "whole-batch-or-nothing" => numbered
                .filter(|(_, record)| record.batch_size == 2)
                .take(1)
                .map(|(offset, record)| {
                    format!(
                        "The record at offset {offset} is number {} of a rejected batch of 2, and the other one is missing.",
                        record.batch_index + 1
                    )
                })
                .collect(),
            _ => Vec::new(),
        }
    }
}
