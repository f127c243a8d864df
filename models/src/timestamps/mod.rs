//! Broker timestamps (KIP-32, KAFKA-3026), driven through the protocol's own [`validate`].
//!
//! One partition on two brokers whose clocks go on independently, and so differ by anything within
//! the bound. Producers send batches of one or two records, compressed or not, with any times;
//! leadership moves to the other broker, which has everything. The history of each record (what was
//! sent, what the leader's clock read) stays in the state, so that the claims can be judged by it.
//!
//! [`validate`]: isrlab_sim::protocol::timestamp::validate

use crate::check::summary;
use crate::check::{Check, StateSpace};
use crate::parameter::Parameter;
use isrlab_checker::Engine;

mod describe;
mod model;
mod properties;
mod state;
mod variant;

pub use model::{TimestampAction, TimestampConstants, Timestamps};
pub use state::{Entry, TimestampState};
pub use variant::TimestampVariant;

impl crate::Replay for Timestamps {}

pub static CHECK: Check = Check {
    name: "timestamps",
    about: "How leaders check and change record timestamps (KIP-32, KAFKA-3026)",
    parameters: &[
        Parameter::names(
            "variant",
            || TimestampVariant::ALL.iter().map(|variant| variant.name).collect(),
            "Check only this variant; repeatable",
        ),
        Parameter::number("max-clock", 2, "Highest time of a clock, in ticks (1 to 4)"),
        Parameter::number("max-records", 3, "Maximum records in the log (1 to 4)"),
        Parameter::number("max-epoch", 1, "Highest leader epoch; the first is 0 (0 to 3)"),
    ],
    models: |values| {
        let [clock, records, epoch] =
            ["max-clock", "max-records", "max-epoch"].map(|name| values.number(name));
        let constants = TimestampConstants::new(clock, records, epoch);
        let variants = values.chosen("variant", &TimestampVariant::ALL, |variant| variant.name);
        let model = |variant: TimestampVariant| {
            Ok(StateSpace::new(variant.name, Timestamps::new(variant, constants)?))
        };
        variants.into_iter().map(model).collect()
    },
    engine: Engine::Stateright,
    summarize: summary::guarantees,
    custom_search: None,
};
