//! Model of how leaders validate and assign record timestamps (KIP-32, KAFKA-3026), using the protocol's [`append`].
//!
//! It has one partition on two brokers, whose clocks advance independently. Producers send batches of one or two
//! records, compressed or not, with any timestamps. Leadership can move to the other broker, which has all records.
//! Each stored record keeps its original timestamp and the leader's clock, so that the properties can compare them.
//!
//! [`append`]: isrlab_protocol::timestamp::append

use crate::check::{ModelFamily, StateSpace};
use crate::error::CheckError;

mod describe;
mod model;
mod options;
mod profile;
mod state;
mod summary;

use model::TimestampModel;
pub use options::TimestampOptions;
pub use profile::TimestampCondition;
use summary::summarize;

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "timestamps",
    has_scenarios: false,
    about: "What does each timestamp policy guarantee if clocks are wrong? (KAFKA-3026)",
    summarize,
};

/// Returns a model for each selected condition and profile. Fails if a number is out of range.
pub(crate) fn models(options: &TimestampOptions) -> Result<Vec<StateSpace>, CheckError> {
    let constants = options.constants()?;
    let conditions = options.chosen_conditions();
    let profiles = options.chosen_profiles();

    Ok(StateSpace::matrix(
        &conditions,
        &profiles,
        |profile, condition| {
            let model = TimestampModel::new(profile, condition, constants);
            StateSpace::new(profile.name(), model)
        },
    ))
}
