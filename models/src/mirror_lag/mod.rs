//! MirrorMaker 2's replication offset lag: four rules, what each can be trusted with.
//!
//! One source partition, one source task, one rule. The task polls, hands records to the producer
//! and is told of each by a callback; the end offset reaches the rule in the answer to a poll, or,
//! for `end-offsets`, in the answer to a sample on a timer. Results take time, which is counted in
//! ticks, so that the age of what a rule goes by has a bound. The task and the rule are those of
//! [`isrlab_sim::protocol::mirror`].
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

use crate::check::summary::{NO_FAULTS, monotonicity};
use crate::check::{Check, StateSpace};
use crate::parameter::Parameter;
use isrlab_checker::Engine;

mod constants;
mod describe;
mod model;
mod properties;
mod state;

pub use constants::{MirrorConstants, MirrorRule};
pub use model::{MirrorAction, MirrorLag};
pub use state::MirrorState;

/// The name of each condition, and its phrase in the summary.
const CONDITIONS: [(&str, &str); 5] = [
    ("plain", NO_FAULTS),
    ("gaps", "with offset gaps"),
    ("restart", "after a restart"),
    ("source-recreated", "in a recreated topic"),
    ("any-order", "with reordered callbacks"),
];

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
            || CONDITIONS.map(|(name, _)| name).to_vec(),
            "Check only this condition; repeatable",
        ),
        Parameter::number("offsets", 3, "Number of offsets in the source log (1 to 4)"),
    ],
    models: |values| {
        let plain = MirrorConstants::plain(values.number("offsets"));
        let mut models = Vec::new();
        for condition in values.chosen("condition", &CONDITIONS, |(name, _)| name) {
            let constants = match condition.0 {
                "gaps" => MirrorConstants { gaps: 1, ..plain },
                "restart" => MirrorConstants { restarts: 1, ..plain },
                "source-recreated" => MirrorConstants { recreations: 1, ..plain },
                "any-order" => MirrorConstants { any_order: true, ..plain },
                _ => plain,
            };
            for rule in values.chosen("rule", &MirrorRule::ALL, MirrorRule::name) {
                models.push(
                    StateSpace::new(rule.name(), MirrorLag::new(rule, constants)?)
                        .under(condition.0, condition.1),
                );
            }
        }
        Ok(models)
    },
    engine: Engine::Stateright,
    summarize: |answers| monotonicity(answers, None),
    custom_search: None,
};
