//! Five generations of log truncation and fencing, from truncating to the high watermark to
//! KIP-320.
//!
//! One partition, no time. The controller elects leaders and shrinks the ISR; each of its
//! decisions is a LeaderAndIsr request that any replica may take late, again, or never. So two
//! replicas may think themselves leader at once, and that is where the generations differ: in
//! where a new follower truncates its log ([`isrlab_sim::protocol::truncation`]), and in what a
//! leader asks of a follower before it counts it ([`Fencing`]).
//!
//! The state spaces are those of the specification that Kafka's committers published for these
//! generations, state for state: the tests hold the counts that TLC gives for it.

use strum::VariantArray;

use crate::async_isr::{AsyncIsr, AsyncIsrConstants, AsyncIsrVariant};
use crate::check::summary;
use crate::check::{Check, StateSpace};
use crate::parameter::{Parameter, ParameterError, Values};
use isrlab_checker::Engine;

mod action;
mod constants;
mod describe;
mod layout;
mod model;
mod properties;
mod scenario;
#[cfg(test)]
mod simulated;
mod steps;
mod symmetry;
mod variant;
mod view;

pub(crate) use symmetry::orders;

pub use action::Action;
pub use constants::Constants;
pub use model::{Replication, State};
pub use properties::{COMMITTED_IS_FOREVER, NO_DIVERGENCE, STRONG_ISR, WEAK_ISR};
pub use variant::{Fencing, Rules, TruncateWhen, Variant};

pub static CHECK: Check = Check {
    name: "replication",
    about: "Data safety in five generations of log truncation, and with pending ISR changes (KIP-497)",
    parameters: &[
        Parameter::names(
            "variant",
            || {
                let replication = Variant::ALL.into_iter().map(Variant::name);
                replication.chain(AsyncIsrVariant::VARIANTS.iter().map(Into::into)).collect()
            },
            "Check only this variant; repeatable",
        ),
        Parameter::number("replicas", 3, "Number of replicas (1 to 8; 1 to 4 for kip-497)"),
        Parameter::number("log-size", 2, "Maximum records in a log (1 to 8)"),
        Parameter::number("max-records", 2, "Maximum records written in total (0 to 14)"),
        Parameter::number("max-leader-epoch", 2, "Highest leader epoch; the first is 0 (0 to 14)"),
        Parameter::number(
            "crashes",
            0,
            "How often a replica may crash and restart from its checkpoint (0 to 7; not kip-497)",
        ),
        Parameter::number("max-offset", 3, "kip-497: highest log end offset (0 to 7)"),
        Parameter::number("max-version", 3, "kip-497: highest version of the ISR (0 to 6)"),
        Parameter::flag("history", "Remember in each state which records were ever committed").explore_only(),
    ],
    models,
    engine: Engine::Fast,
    summarize: summary::guarantees,
    custom_search: None,
};

fn models(values: &Values) -> Result<Vec<StateSpace>, ParameterError> {
    let [replicas, log_size, max_records, max_leader_epoch, max_offset, max_version] =
        ["replicas", "log-size", "max-records", "max-leader-epoch", "max-offset", "max-version"]
            .map(|name| values.number(name));
    let constants = Constants {
        crashes: values.number("crashes"),
        ..Constants::new(replicas, log_size, max_records, max_leader_epoch)
    };
    let mut models = Vec::new();
    for variant in values.chosen("variant", &Variant::ALL, Variant::name) {
        // The first three claims are judged, and their states counted, without history.
        for history in [false, true].into_iter().filter(|&history| history || !values.is_given("history")) {
            constants.validate()?;
            let space = match Replication::<u64>::new(variant, constants, history) {
                Ok(narrow) => StateSpace::new(variant.name(), narrow),
                Err(_) => StateSpace::new(variant.name(), Replication::<u128>::new(variant, constants, history)?),
            };
            models.push(space);
        }
    }
    let constants = AsyncIsrConstants::new(replicas, max_offset, max_version);
    for variant in values.chosen("variant", AsyncIsrVariant::VARIANTS, Into::into) {
        match AsyncIsr::new(variant, constants) {
            Ok(model) => models.push(StateSpace::new(variant.into(), model)),
            // These models do not go as far as the others.
            Err(error) if values.names("variant").is_empty() => {
                values.note(format!("{} is left out: {error}", <&str>::from(variant)));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(models)
}
