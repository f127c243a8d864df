//! Model of MirrorMaker 2's replication offset lag (KIP-971), for each rule that calculates it.
//!
//! It has one source partition and one source task. The task polls records, sends them to the producer, and gets a
//! callback for each. The rule gets the source's end offset from each poll, or for `end-offsets` from a periodic
//! sample. The condition `timed` counts ticks, to bound the age of an end offset. The task and the rules are
//! those of [`isrlab_sim::protocol::mirror`].
//!
//! ```
//! use isrlab_models::mirror_lag::{MirrorConstants, MirrorLag, MirrorRule};
//! use stateright::{Checker, Model};
//!
//! let model = MirrorLag::new(MirrorRule::ALL[0], MirrorConstants::no_fault(2))?;
//! let checker = model.checker().spawn_bfs().join();
//! checker.assert_no_discovery("monotone");
//! checker.assert_any_discovery("the rule reports a number");
//! # Ok::<(), isrlab_models::parameter::ParameterError>(())
//! ```

use itertools::Itertools;

use crate::check::summary::{NO_FAULTS, listed};
use crate::check::{Check, Condition, Models, Results, StateSpace};
use crate::lag_summary::{cells, monotonicity, publish, recommendation};
use crate::parameter::Parameter;

mod constants;
mod describe;
mod model;
mod state;

pub use constants::{MirrorConstants, MirrorRule};
pub use model::{MirrorAction, MirrorLag};
pub use state::MirrorState;

const NO_FAULT: MirrorConstants = MirrorConstants::no_fault(0);

const CONDITIONS: [Condition<MirrorConstants>; 6] = [
    Condition {
        name: "no-fault",
        when: NO_FAULTS,
        faults: NO_FAULT,
    },
    Condition {
        name: "gaps",
        when: "with offset gaps",
        faults: MirrorConstants {
            gaps: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "restart",
        when: "after a restart",
        faults: MirrorConstants {
            restarts: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "source-recreated",
        when: "in a recreated topic",
        faults: MirrorConstants {
            recreations: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "any-order",
        when: "with reordered callbacks",
        faults: MirrorConstants {
            any_order: true,
            ..NO_FAULT
        },
    },
    Condition {
        name: "timed",
        when: "with bounded delays",
        faults: MirrorConstants {
            timed: true,
            ..NO_FAULT
        },
    },
];

impl crate::Replay for MirrorLag {}

pub static CHECK: Check = Check {
    name: "mirror-lag",
    about: "MirrorMaker 2's replication offset lag (KAFKA-14112, KIP-971)",
    parameters: &[
        Parameter::names(
            "rule",
            || MirrorRule::ALL.map(MirrorRule::name).to_vec(),
            "Check only this rule; repeatable. Released Kafka offers `flushed`, and the others \
             are proposals [default: jira, jira-corrected, flushed]",
        ),
        Parameter::names(
            "condition",
            || CONDITIONS.map(|condition| condition.name).to_vec(),
            "Check only this condition; repeatable",
        ),
        Parameter::flag(
            "all",
            "Also check the other proposals, and the condition `timed`",
        )
        .keeps_survey(),
        Parameter::number("records", 3, "Number of records produced (1 to 4)"),
    ],
    models: Models::Listed(|values| {
        let mut models = Vec::new();
        let conditions = values.chosen_or(
            "condition",
            &CONDITIONS,
            |it| it.name,
            |it| !it.faults.timed,
        );
        let rules = values.chosen_or("rule", &MirrorRule::ALL, MirrorRule::name, |rule| {
            matches!(rule.name(), "jira" | "jira-corrected" | "flushed")
        });
        for condition in conditions {
            let constants = MirrorConstants {
                records: values.number("records"),
                ..condition.faults
            };
            for &rule in &rules {
                models.push(
                    StateSpace::new(rule.name(), MirrorLag::new(rule, constants)?)
                        .under(condition.name, condition.when),
                );
            }
        }
        Ok(models)
    }),
    summarize,
};

fn summarize(results: &mut Results) {
    let mut summary = monotonicity(results);
    summary.extend(
        MirrorRule::ALL
            .iter()
            .find_map(|rule| recommendation(results, rule.name(), rule.definition().1)),
    );
    let wrong_ends = (cells(results, "reaches-zero").into_iter())
        .filter(|cell| cell.when == NO_FAULTS)
        .filter_map(|cell| {
            let state = &results.trace(cell)?.steps.last()?.state;
            let lag = state.iter().find(|it| it.name == describe::REPORTED_LAG)?;
            Some((lag.value.to_string(), cell.rule.as_str()))
        });
    for (lag, rules) in wrong_ends.into_group_map().into_iter().sorted() {
        let rules = listed(&rules, "and");
        summary.push(format!(
            "Under {rules} the lag can stay {lag} when nothing is left to copy."
        ));
    }
    let origins = MirrorRule::ALL.map(|rule| (rule.name(), rule.definition().0));
    publish(results, summary, &origins);
    let terms = "LRO: last replicated offset. Backlog: the records that the task has to copy, or to copy again.";
    results.searched.push(terms.to_owned());
}
