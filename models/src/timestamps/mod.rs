//! Model of how leaders validate and assign record timestamps (KIP-32, KAFKA-3026), using the protocol's [`validate`].
//!
//! It has one partition on two brokers, whose clocks advance independently. Producers send batches of one or two
//! records, compressed or not, with any timestamps. Leadership can move to the other broker, which has all records.
//! Each stored record keeps its original timestamp and the leader's clock, so that the properties can compare them.
//!
//! [`validate`]: isrlab_sim::protocol::timestamp::validate

use isrlab_checker::Engine;

use crate::check::{Check, Models, StateSpace, summary};
use crate::parameter::Parameter;

mod describe;
mod model;
mod state;
mod variant;

pub use model::{TimestampAction, TimestampConstants, Timestamps};
pub use state::TimestampState;
pub use variant::TimestampVariant;

impl crate::Replay for Timestamps {}

pub static CHECK: Check = Check {
    name: "timestamps",
    about: "How leaders check and change record timestamps (KIP-32, KAFKA-3026)",
    parameters: &[
        Parameter::names(
            "rule",
            || {
                TimestampVariant::ALL
                    .iter()
                    .map(|variant| variant.name)
                    .collect()
            },
            "Check only this rule; repeatable",
        ),
        Parameter::number("max-clock", 2, "Highest time of a clock, in ticks (1 to 4)"),
        Parameter::number("records", 3, "Maximum records in the log (1 to 4)"),
        Parameter::number(
            "max-leader-epoch",
            1,
            "Highest leader epoch; the first is 0 (0 to 3)",
        ),
    ],
    models: Models::Listed(|values| {
        let [clock, records, epoch] =
            ["max-clock", "records", "max-leader-epoch"].map(|name| values.number(name));
        let constants = TimestampConstants::new(clock, records, epoch);
        let variants = values.chosen("rule", &TimestampVariant::ALL, |variant| variant.name);
        let model = |variant: TimestampVariant| {
            Ok(StateSpace::new(
                variant.name,
                Timestamps::new(variant, constants)?,
            ))
        };
        variants.into_iter().map(model).collect()
    }),
    engine: Engine::Stateright,
    summarize: summary::guarantees,
};
