//! Labels, variables and conclusions of counterexamples.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo};
use isrlab_sim::properties::timestamps::{batch_times, create_time_within_limits};
use isrlab_sim::protocol::TimeMs;
use itertools::Itertools;
use stateright::Model;

use super::model::{TimestampAction, Timestamps, properties};
use super::profile::TimestampCondition;
use super::state::{Entry, TimestampState, WRAPPING};
use crate::macros::action_kinds_from_variants;

/// `number` is an index from 0. The text counts brokers from 1.
fn broker(number: u8) -> String {
    format!("broker {}", number + 1)
}

/// Formats a timestamp in ticks. `WRAPPING` is so low that its difference from a clock can
/// overflow.
fn time(time: TimeMs) -> String {
    if time == WRAPPING {
        "−2⁶³ + 1".to_owned()
    } else {
        time.to_string().replacen('-', "−", 1)
    }
}

fn entry(entry: &Entry) -> String {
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

impl Describe for Timestamps {
    fn property_info(&self) -> Vec<PropertyInfo> {
        properties::of(self)
            .iter()
            .map(|property| property.info)
            .collect()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        kind != "step-back" || self.condition == TimestampCondition::ClockBack
    }

    fn title(&self) -> String {
        format!("timestamps {}, {}", self.profile.name, self.bound())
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
            TimestampAction::Tick { broker: number } => {
                format!(
                    "{}'s clock advances to {}",
                    broker(number),
                    from.clocks[usize::from(number)] + TimeMs(1)
                )
            }
            TimestampAction::StepBack { broker: number } => {
                let clock = from.clocks[usize::from(number)] - TimeMs(1);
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
            Variable::new("log", Value::seq(state.records().iter().map(entry))),
        ]
    }

    fn conclusion(
        &self,
        property: usize,
        path: &[PathStep<TimestampState, TimestampAction>],
    ) -> Vec<String> {
        // A counterexample is a shortest path, so its last batch causes the violation.
        let [before, state] = [2, 1].map(|back| &path[path.len().saturating_sub(back)].state);
        let records = state.records();
        let first = usize::from(before.length);
        let lookup = |search| {
            let (time, offsets) = properties::wrong_lookup(state, search)?;
            let [found, right] = offsets
                .map(|offset| offset.map_or("nothing".to_owned(), |at| format!("offset {at}")));
            Some(format!(
                "A search for the time {time} finds {found}, but should find {right}."
            ))
        };
        let sentence = match self.property_info()[property].name {
            "log-append-time-holds" | "monotone-on-election" => records
                .windows(2)
                .rfind(|pair| pair[1].stored < pair[0].stored)
                .map(|pair| {
                    format!(
                        "LogAppendTime fell from {} to {}.",
                        pair[0].stored, pair[1].stored
                    )
                }),
            "index-lookup" => lookup(properties::by_running_maximum),
            "binary-search" => lookup(properties::by_binary_search),
            "create-time-within-limits" => records
                .iter()
                .find(|entry| !create_time_within_limits(&self.policy(), entry.stored, entry.clock))
                .map(|entry| {
                    format!(
                        "The time {} is stored, but is outside the limits of a clock at {}.",
                        time(entry.stored),
                        entry.clock
                    )
                }),
            "batch-time" => records.get(first).map(|entry| {
                let sent = records[first..].iter().map(|it| it.sent);
                let (largest, header) = batch_times(&self.policy(), sent, entry.clock);
                let (actual, expected) = match entry.header {
                    Some(actual) if actual != header => (actual, header),
                    _ => (entry.batch_max, largest),
                };
                format!(
                    "The batch has the time {}, but should have {}.",
                    time(actual),
                    time(expected)
                )
            }),
            "valid-is-accepted" => Some("Every time in the rejected batch is valid.".to_owned()),
            _ => Some(format!(
                "The log keeps {} of the batch's records.",
                records.len() - first
            )),
        };
        sentence.into_iter().collect()
    }
}
