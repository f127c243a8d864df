//! Model of how leaders validate and assign record timestamps (KIP-32, KAFKA-3026), using the protocol's [`append`].
//!
//! It has one partition on two brokers, whose clocks advance independently. Producers send batches of one or two
//! records, compressed or not, with any timestamps. Leadership can move to the other broker, which has all records.
//! Each stored record keeps its original timestamp and the leader's clock, so that the properties can compare them.
//!
//! [`append`]: isrlab_protocol::timestamp::append

use isrlab_protocol::timestamp::TimestampRules;

use crate::check::{ModelFamily, Models, StateSpace};
use crate::error::CheckError;
use crate::parameter::{ModelParameter, ParameterValues};

mod describe;
mod model;
mod profile;
mod state;
mod summary;

use model::{TimestampConstants, TimestampModel};
use profile::{CONDITIONS, DEFAULT_RULES};
use summary::summarize;

pub(crate) static CHECK: ModelFamily = ModelFamily {
    name: "timestamps",
    has_scenarios: false,
    alias: Some("kafka-3026"),
    about: "What does each timestamp policy guarantee if clocks are wrong? (KAFKA-3026)",
    parameters: &[
        ModelParameter::names(
            "profile",
            || TimestampRules::NAMES.to_vec(),
            "Check only this profile; repeatable. proposed-3026 is the ticket, and kafka-* are \
             releases [default: proposed-3026, kafka-0.10, kafka-4.0]",
        )
        .covering(|profile| profile.timestamp_rules.map(TimestampRules::name)),
        ModelParameter::names(
            "condition",
            || CONDITIONS.map(|condition| condition.name).to_vec(),
            "Check only this case; repeatable",
        ),
        ModelParameter::flag("all", "Check every profile").keeps_survey(),
        ModelParameter::number("max-clock", 2, "Highest time of a clock, in ticks (1 to 4)"),
        ModelParameter::number("records", 2, "Maximum records in the log (1 to 4)"),
        ModelParameter::number(
            "max-leader-epoch",
            1,
            "Highest leader epoch; the first is 0 (0 to 3)",
        ),
    ],
    models: Models::Listed(models),
    summarize,
};

/// Returns a model for each selected condition and profile. Fails if a number is out of range.
fn models(values: &ParameterValues) -> Result<Vec<StateSpace>, CheckError> {
    let constants = TimestampConstants {
        max_clock: values.number("max-clock"),
        max_records: values.number("records"),
        max_epoch: values.number("max-leader-epoch"),
    };
    let profiles = values.chosen_or(
        "profile",
        &TimestampRules::ALL,
        |rules| rules.name(),
        |rules| DEFAULT_RULES.contains(rules),
    );
    let conditions = values.chosen("condition", &CONDITIONS, |condition| condition.name);

    StateSpace::matrix(&conditions, &profiles, |profile, condition| {
        let model = TimestampModel::new(profile, condition, constants)?;
        Ok(StateSpace::new(profile.name(), model))
    })
}
