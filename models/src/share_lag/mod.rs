//! Model of the lag of a share partition (KIP-1226).
//!
//! It has one share partition with its leader, the share coordinator, and the group coordinator, which reads the
//! share coordinator's summary (start offset and delivery complete count) and then the end offset.
//! A member acquires and acknowledges records, or lets their locks expire. Writes to
//! the share coordinator can be late or lost, and so can their responses. Leaders fail, the log start moves, and the
//! group's offset is reset. The rules are those of [`isrlab_sim::protocol::share`].

use isrlab_checker::Engine;

use crate::check::summary::{NO_FAULTS, monotonicity};
use crate::check::{Check, Condition, StateSpace};
use crate::parameter::Parameter;

mod constants;
mod describe;
mod model;
mod state;
mod steps;

pub use constants::{ShareConstants, ShareVariant};
pub use model::{ShareAction, ShareLag};
pub use state::ShareLagState;

/// No faults. The 0 records are replaced by the `records` parameter.
const PLAIN: ShareConstants = ShareConstants::plain(0);

/// The sets of allowed faults. Each variant is checked once under each set.
const CONDITIONS: [Condition<ShareConstants>; 6] = [
    Condition {
        name: "plain",
        when: NO_FAULTS,
        faults: PLAIN,
    },
    Condition {
        name: "fail-over",
        when: "after a fail-over",
        faults: ShareConstants {
            failovers: 1,
            ..PLAIN
        },
    },
    Condition {
        name: "write-lost",
        when: "after a lost write",
        faults: ShareConstants {
            failures: 1,
            ..PLAIN
        },
    },
    Condition {
        name: "response-lost",
        when: "after a lost response",
        faults: ShareConstants {
            failures: 1,
            lost_responses: true,
            ..PLAIN
        },
    },
    Condition {
        name: "log-start-moves",
        when: "after a deletion",
        faults: ShareConstants {
            log_moves: 1,
            ..PLAIN
        },
    },
    Condition {
        name: "altered",
        when: "after an offset reset",
        faults: ShareConstants {
            alterations: 1,
            ..PLAIN
        },
    },
];

impl crate::Replay for ShareLag {}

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
            || CONDITIONS.map(|condition| condition.name).to_vec(),
            "Check only this condition; repeatable",
        )
        .alias("answer-lost", "response-lost"),
        Parameter::number("records", 2, "Number of records produced (1 to 3)"),
    ],
    models: |values| {
        let mut models = Vec::new();
        for condition in values.chosen("condition", &CONDITIONS, |condition| condition.name) {
            let constants = ShareConstants {
                records: values.number("records"),
                ..condition.faults
            };
            for variant in values.chosen("variant", &ShareVariant::ALL, ShareVariant::name) {
                models.push(
                    StateSpace::new(variant.name(), ShareLag::new(variant, constants)?)
                        .under(condition.name, condition.when),
                );
            }
        }
        Ok(models)
    },
    engine: Engine::Stateright,
    summarize: |results| monotonicity(results, Some(ShareVariant::Kip1226.name())),
    custom_search: None,
};
