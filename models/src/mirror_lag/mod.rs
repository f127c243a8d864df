//! Model of MirrorMaker 2's replication offset lag (KIP-971), for each profile that calculates it.
//!
//! It has one source partition and one source task. The task polls records, sends them to the producer, and gets a
//! callback for each. The *meter* calculates the lag from the source's end offset and the last replicated offset (LRO),
//! by the formula of a profile. It gets the end offset from each poll, or for `end-offsets` from a periodic *sample*.
//! The condition `timed` counts ticks, to bound the age of an end offset. The task and the meter are those of
//! [`isrlab_sim::protocol::mirror`].

use itertools::Itertools;

use crate::check::summary::NO_FAULTS;
use crate::check::{Check, Condition, Models, Results, StateSpace};
use crate::lag_summary::{cells, monotonicity, recommendation, set_summary};
use crate::parameter::Parameter;
use crate::text::listed;

mod constants;
mod describe;
mod model;
mod state;

pub use constants::{MirrorConstants, MirrorProfile};
pub use model::MirrorLag;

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

pub(crate) static CHECK: Check = Check {
    name: "mirror-lag",
    alias: Some("kafka-14112"),
    about: "MirrorMaker 2's replication offset lag (KAFKA-14112, KIP-971)",
    parameters: &[
        Parameter::names(
            "profile",
            || MirrorProfile::ALL.map(MirrorProfile::name).to_vec(),
            "Check only this profile; repeatable. Released Kafka offers `flushed`, and the others \
             are proposals [default: proposed-14112, corrected-14112, flushed]",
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
        let conditions = values.chosen_or(
            "condition",
            &CONDITIONS,
            |it| it.name,
            |it| !it.faults.timed,
        );
        let profiles = values.chosen_or(
            "profile",
            &MirrorProfile::ALL,
            MirrorProfile::name,
            |profile| {
                matches!(
                    profile.name(),
                    "proposed-14112" | "corrected-14112" | "flushed"
                )
            },
        );
        let records = values.number("records");
        StateSpace::matrix(&conditions, &profiles, |profile, faults| {
            let model = MirrorLag::new(profile, MirrorConstants { records, ..faults })?;
            Ok(StateSpace::new(profile.name(), model))
        })
    }),
    summarize,
};

fn summarize(results: &mut Results) {
    let mut summary = monotonicity(results);
    summary.extend(
        MirrorProfile::ALL
            .iter()
            .find_map(|profile| recommendation(results, profile.name(), profile.formula())),
    );
    let wrong_ends = cells(results, "reaches-zero")
        .into_iter()
        .filter(|cell| cell.when == NO_FAULTS)
        .filter_map(|cell| {
            let state = &results.trace(cell)?.steps.last()?.state;
            let lag = state.iter().find(|it| it.name == describe::REPORTED_LAG)?;
            Some((lag.value.to_string(), cell.profile.as_str()))
        });
    for (lag, profiles) in wrong_ends.into_group_map().into_iter().sorted() {
        let profiles = listed(&profiles, "and");
        summary.push(format!(
            "Under {profiles} the lag can stay {lag} when nothing is left to copy."
        ));
    }
    let origins = MirrorProfile::ALL.map(|profile| (profile.name(), profile.origin()));
    set_summary(results, summary, &origins);
    let terms = "LRO: last replicated offset. Backlog: the records that the task has to copy, or to copy again.";
    results.searched.push(terms.to_owned());
}
