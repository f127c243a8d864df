//! The lag of a share partition (KIP-1226): what it can be trusted with.
//!
//! One share partition, its leader, the share coordinator behind its fences, and the group
//! coordinator that reads a summary and then the end offset. Members acquire, acknowledge and let
//! locks expire; writes are under way, late, lost, or lost only on the way back; leaders fail; the
//! log start moves; the group's offset is altered. All steps are those of
//! [`isrlab_sim::protocol::share`].

use crate::check::summary::{NO_FAULTS, monotonicity};
use crate::check::{Check, StateSpace};
use crate::parameter::Parameter;
use isrlab_checker::Engine;

mod constants;
mod describe;
mod model;
mod properties;
mod state;
mod steps;

pub use constants::{ShareConstants, ShareVariant};
pub use model::{ShareAction, ShareLag};
pub use state::{PersistedState, RecordSlot, ShareLagState, WriteUnderWay};

/// The name of each condition, and its phrase in the summary.
const CONDITIONS: [(&str, &str); 6] = [
    ("plain", NO_FAULTS),
    ("fail-over", "after a fail-over"),
    ("write-lost", "after a lost write"),
    ("answer-lost", "after a lost response"),
    ("log-start-moves", "after a deletion"),
    ("altered", "after an offset reset"),
];

pub static CHECK: Check = Check {
    name: "share-lag",
    about: "Accuracy of the reported lag of a share partition (KIP-1226)",
    parameters: &[
        Parameter::names(
            "variant",
            || ShareVariant::ALL.map(ShareVariant::name).to_vec(),
            "Check only this variant; repeatable",
        ),
        Parameter::names(
            "condition",
            || CONDITIONS.map(|(name, _)| name).to_vec(),
            "Check only this condition; repeatable",
        ),
        Parameter::number("records", 2, "Number of records produced (1 to 3)"),
    ],
    models: |values| {
        let plain = ShareConstants::plain(values.number("records"));
        let mut models = Vec::new();
        for condition in values.chosen("condition", &CONDITIONS, |(name, _)| name) {
            let constants = match condition.0 {
                "fail-over" => ShareConstants { failovers: 1, ..plain },
                "write-lost" => ShareConstants { failures: 1, ..plain },
                "answer-lost" => ShareConstants { failures: 1, lost_answers: true, ..plain },
                "log-start-moves" => ShareConstants { log_moves: 1, ..plain },
                "altered" => ShareConstants { alterations: 1, ..plain },
                _ => plain,
            };
            for variant in values.chosen("variant", &ShareVariant::ALL, ShareVariant::name) {
                models.push(
                    StateSpace::new(variant.name(), ShareLag::new(variant, constants)?)
                        .under(condition.0, condition.1),
                );
            }
        }
        Ok(models)
    },
    engine: Engine::Stateright,
    summarize: |answers| monotonicity(answers, Some(ShareVariant::Kip1226.name())),
    custom_search: None,
};
