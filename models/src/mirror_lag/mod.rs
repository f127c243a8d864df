//! Model of MirrorMaker 2's replication offset lag (KIP-971), for each rule that calculates it.
//!
//! It has one source partition and one source task. The task polls records, sends them to the producer, and gets a
//! callback for each. The rule gets the source's end offset from each poll, or for `end-offsets` from a periodic
//! sample. Responses take time, counted in ticks, so the age of an end offset has a bound. The task and the rules are
//! those of [`isrlab_sim::protocol::mirror`].
//!
//! ```
//! use isrlab_models::mirror_lag::{MirrorConstants, MirrorLag, MirrorRule};
//! use stateright::{Checker, Model};
//!
//! let model = MirrorLag::new(MirrorRule::ALL[0], MirrorConstants::plain(2))?;
//! let checker = model.checker().spawn_bfs().join();
//! checker.assert_no_discovery("quiet-does-not-rise");
//! checker.assert_any_discovery("the rule reports a number");
//! # Ok::<(), isrlab_models::parameter::ParameterError>(())
//! ```

use isrlab_checker::Engine;

use crate::check::summary::{NO_FAULTS, monotonicity};
use crate::check::{Check, Condition, StateSpace};
use crate::parameter::Parameter;

mod constants;
mod describe;
mod model;
mod state;

pub use constants::{MirrorConstants, MirrorRule};
pub use model::{MirrorAction, MirrorLag};
pub use state::MirrorState;

const PLAIN: MirrorConstants = MirrorConstants::plain(0);

const CONDITIONS: [Condition<MirrorConstants>; 5] = [
    Condition {
        name: "plain",
        when: NO_FAULTS,
        faults: PLAIN,
    },
    Condition {
        name: "gaps",
        when: "with offset gaps",
        faults: MirrorConstants { gaps: 1, ..PLAIN },
    },
    Condition {
        name: "restart",
        when: "after a restart",
        faults: MirrorConstants {
            restarts: 1,
            ..PLAIN
        },
    },
    Condition {
        name: "source-recreated",
        when: "in a recreated topic",
        faults: MirrorConstants {
            recreations: 1,
            ..PLAIN
        },
    },
    Condition {
        name: "any-order",
        when: "with reordered callbacks",
        faults: MirrorConstants {
            any_order: true,
            ..PLAIN
        },
    },
];

impl crate::Replay for MirrorLag {}

pub static CHECK: Check = Check {
    name: "mirror-lag",
    about: "Accuracy of each rule for MirrorMaker 2's replication offset lag (KIP-971)",
    parameters: &[
        Parameter::names(
            "rule",
            || MirrorRule::ALL.map(MirrorRule::name).to_vec(),
            "Check only this rule; repeatable",
        ),
        Parameter::names(
            "condition",
            || CONDITIONS.map(|condition| condition.name).to_vec(),
            "Check only this condition; repeatable",
        ),
        Parameter::number("offsets", 3, "Number of offsets in the source log (1 to 4)"),
    ],
    models: |values| {
        let mut models = Vec::new();
        for condition in values.chosen("condition", &CONDITIONS, |condition| condition.name) {
            let constants = MirrorConstants {
                offsets: values.number("offsets"),
                ..condition.faults
            };
            for rule in values.chosen("rule", &MirrorRule::ALL, MirrorRule::name) {
                models.push(
                    StateSpace::new(rule.name(), MirrorLag::new(rule, constants)?)
                        .under(condition.name, condition.when),
                );
            }
        }
        Ok(models)
    },
    engine: Engine::Stateright,
    summarize: |results| monotonicity(results, None),
    custom_search: None,
};
