//! Model of the lag of a share partition (KIP-1226).
//!
//! It has one share partition with its leader, the share coordinator and the group coordinator. The group coordinator
//! computes the lag from two *readings*: the share coordinator's *summary* (start offset and delivery complete count),
//! and the log end offset.
//!
//! A member acquires and acknowledges records, or lets their locks expire. Writes to the share coordinator can be late
//! or lost, and so can their responses. Leaders fail, the log start moves, and an operator resets (*alters*) the group's
//! offset. The rules are those of [`isrlab_sim::protocol::share`].

use crate::check::summary::NO_FAULTS;
use crate::check::{Check, Condition, Models, Results, StateSpace};
use crate::lag_summary::{monotonicity, recommendation, set_summary};
use crate::parameter::Parameter;

mod constants;
mod describe;
mod model;
mod state;
mod steps;

pub use constants::{ShareConstants, ShareProfile};
pub use model::{ShareAction, ShareLag};

/// No faults. The 0 records are replaced by the `records` parameter.
const NO_FAULT: ShareConstants = ShareConstants::no_fault(0);

/// The sets of allowed faults. Each profile is checked once under each set.
const CONDITIONS: [Condition<ShareConstants>; 6] = [
    Condition {
        name: "no-fault",
        when: NO_FAULTS,
        faults: NO_FAULT,
    },
    Condition {
        name: "fail-over",
        when: "after a fail-over",
        faults: ShareConstants {
            failovers: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "write-lost",
        when: "after a lost write",
        faults: ShareConstants {
            failures: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "response-lost",
        when: "after a lost response",
        faults: ShareConstants {
            failures: 1,
            lost_responses: true,
            ..NO_FAULT
        },
    },
    Condition {
        name: "deletion",
        when: "after a deletion",
        faults: ShareConstants {
            log_moves: 1,
            ..NO_FAULT
        },
    },
    Condition {
        name: "offset-reset",
        when: "after an offset reset",
        faults: ShareConstants {
            alterations: 1,
            ..NO_FAULT
        },
    },
];

pub(crate) static CHECK: Check = Check {
    name: "share-lag",
    alias: Some("kip-1226"),
    about: "The reported lag of a share partition (KIP-1226)",
    parameters: &[
        Parameter::names(
            "profile",
            || ShareProfile::ALL.map(ShareProfile::name).to_vec(),
            "Check only this profile; repeatable. kip-1226 is the proposal, kafka-* are releases, \
             bug-* add a fixed bug of Kafka, and broken-* are deliberately wrong \
             [default: kip-1226, kafka-4.4]",
        )
        .covering(ShareProfile::covering),
        Parameter::names(
            "condition",
            || CONDITIONS.map(|condition| condition.name).to_vec(),
            "Check only this condition; repeatable",
        ),
        Parameter::flag("all", "Check every profile").keeps_survey(),
        Parameter::number("records", 2, "Number of records produced (1 to 3)"),
    ],
    models: Models::Listed(|values| {
        let profiles = values.chosen_or(
            "profile",
            &ShareProfile::ALL,
            ShareProfile::name,
            |profile| matches!(profile, ShareProfile::Kip1226 | ShareProfile::Kafka44),
        );
        let conditions = values.chosen("condition", &CONDITIONS, |it| it.name);
        let records = values.number("records");
        StateSpace::matrix(&conditions, &profiles, |profile, faults| {
            let model = ShareLag::new(profile, ShareConstants { records, ..faults })?;
            Ok(StateSpace::new(profile.name(), model))
        })
    }),
    summarize,
};

fn summarize(results: &mut Results) {
    let mut summary = monotonicity(results);
    let formula =
        "end offset − start offset − delivery complete count, with the end offset read last";
    summary.extend(recommendation(
        results,
        ShareProfile::Kip1226.name(),
        formula,
    ));
    let origins = ShareProfile::ALL.map(|profile| (profile.name(), profile.origin()));
    set_summary(results, summary, &origins);
    let terms =
        "Backlog: the records that the group has not finished. Writes go to the share coordinator.";
    results.searched.push(terms.to_owned());
}
