//! Model of the lag of a share partition (KIP-1226).
//!
//! It has one share partition with its leader, the share coordinator and the group coordinator. The group coordinator
//! computes the lag from two *readings*: the share coordinator's *summary* (start offset and delivery complete count),
//! and the log end offset.
//!
//! A member acquires records. It accepts, releases or rejects them, or lets their locks expire. Writes to the share
//! coordinator can be late or lost, and so can their responses. Leaders fail, the log start moves, and an operator
//! resets (*alters*) the group's offset. The rules are those of [`isrlab_protocol::share`].

use std::sync::Arc;

use isrlab_protocol::formula::{LagInputs, OwnFormula, ReaderKind};
use isrlab_protocol::properties::Property;

use crate::check::{ModelFamily, Models};
use crate::error::CheckError;
use crate::lag::{self, LagFault, LagModel};
use crate::parameter::{ModelParameter, ParameterValues};

mod constants;
mod describe;
mod model;
mod state;
mod steps;

pub use constants::{ShareConstants, ShareProfile};
pub use model::{ShareAction, ShareLag};

/// The name of the fault that changes the leader.
const FAIL_OVER: &str = "fail-over";

/// The default of `--deliveries` under [`FAIL_OVER`]. With a limit of 2, an available record has had at most one
/// delivery. So a new leader that resets the delivery count to 1 would pass.
const DELIVERIES_UNDER_FAIL_OVER: u16 = 3;

/// The name of the fault that deletes records.
const DELETION: &str = "deletion";

/// The default of `--records` for a user's formula under [`DELETION`]. A formula that reads the log start offset can
/// subtract a finished and deleted record twice. With a floor of 1, that shows only if two more records are left.
const RECORDS_UNDER_DELETION: u32 = 3;

pub(crate) static CHECK: ModelFamily = ModelFamily {
    name: "share-lag",
    has_scenarios: false,
    alias: Some("kip-1226"),
    about: "What is the lag of a share group, which finishes records in any order? (KIP-1226)",
    parameters: &[
        ModelParameter::names(
            "profile",
            || ShareProfile::ALL.map(ShareProfile::name).to_vec(),
            "Check only this profile; repeatable. The defaults are the formulas \
             end-minus-start and kip-1226, on Kafka 4.4. The others vary kip-1226: \
             bug-* add a fixed bug of Kafka, and broken-* are deliberately wrong",
        )
        .covering(ShareProfile::covering),
        lag::rule_parameter(
            "Check your own formula, such as 'end_offset - start_offset'; repeatable",
        ),
        lag::SET,
        lag::condition_parameter::<ShareLag>(),
        ModelParameter::flag("all", "Check every profile").keeps_survey(),
        ModelParameter::number(
            "records",
            2,
            "Number of records produced. Without it, --rule has 3 under `deletion`",
        ),
        ModelParameter::number(
            "writes",
            ShareConstants::WRITES,
            "Maximum writes in flight to the share coordinator",
        ),
        ModelParameter::number(
            "deliveries",
            ShareConstants::DELIVERIES as u32,
            "Maximum deliveries of a record (group.share.delivery.count.limit). \
             Without it, `fail-over` has 3",
        ),
    ],
    models: Models::Derived(lag::search_all::<ShareLag>),
    summarize: |results| {
        results.secondary = &[
            "exact",
            "never-negative",
            "start-offset-never-back",
            "start-offset-in-log",
            "no-record-lost",
            "acquired-until-expiry",
            "within-delivery-limit",
            "skips-deleted",
            "count-never-falls",
        ];
        lag::summarize::<ShareLag>(results);
    },
};

impl LagModel for ShareLag {
    type Profile = ShareProfile;
    type Constants = ShareConstants;

    const READER: ReaderKind = ReaderKind::ShareGroup;
    const PROFILES: &[ShareProfile] = &ShareProfile::ALL;
    const DEFAULT_PROFILES: &[ShareProfile] = &[ShareProfile::EndMinusStart, Self::RECOMMENDED];
    const RECOMMENDED: ShareProfile = ShareProfile::Kip1226;
    const PROVISO: &str = "Read end_offset last, or the lag can be negative.";
    const INPUTS: &str = "end_offset is the offset after the last record. \
        All records below start_offset are finished, \
        and delivery_complete_count counts the finished ones from there on.";
    const EXACTNESS: &[Property] = &[Property::Exact];
    const FAULTS: &[LagFault<ShareConstants>] = &[
        LagFault {
            name: FAIL_OVER,
            when: "after a fail-over",
            about: "Another broker becomes the leader, and loads the group's saved progress.",
            is_default: true,
            allow: |constants| constants.failovers = 1,
        },
        LagFault {
            name: "write-lost",
            when: "after a lost write",
            about: "One write of the group's progress fails. Formulas read only the saved values.",
            is_default: true,
            allow: |constants| constants.lost_writes = 1,
        },
        LagFault {
            name: "response-lost",
            when: "after a lost response",
            about: "One write is saved, but the leader treats it as failed.",
            is_default: true,
            allow: |constants| constants.lost_responses = 1,
        },
        LagFault {
            name: DELETION,
            when: "after a deletion",
            about: "The oldest records are deleted, even if they are not finished.",
            is_default: true,
            allow: |constants| constants.log_moves = 1,
        },
        LagFault {
            name: "offset-reset",
            when: "after an offset reset",
            about: "An operator moves the start offset within the log, even during a report.",
            is_default: true,
            allow: |constants| constants.alterations = 1,
        },
    ];

    fn name_of(profile: ShareProfile) -> &'static str {
        profile.name()
    }

    fn about(profile: ShareProfile) -> String {
        profile.about()
    }

    fn size(values: &ParameterValues, condition: &str) -> Result<ShareConstants, CheckError> {
        let has_own_formula = !values.definitions.formulas.is_empty();
        let records = if has_own_formula && condition == DELETION && !values.is_given("records") {
            RECORDS_UNDER_DELETION
        } else {
            values.positive("records", u32::MAX)?
        };

        let deliveries = if condition == FAIL_OVER && !values.is_given("deliveries") {
            DELIVERIES_UNDER_FAIL_OVER
        } else {
            values.positive("deliveries", i16::MAX as u32)? as u16
        };

        Ok(ShareConstants {
            writes: values.positive("writes", u32::MAX)?,
            deliveries,
            ..ShareConstants::no_fault(records)
        })
    }

    fn build(
        profile: ShareProfile,
        own: Option<Arc<OwnFormula>>,
        constants: ShareConstants,
    ) -> Self {
        Self {
            profile,
            own,
            constants,
        }
    }

    fn inputs_after(&self, _: &ShareAction, state: &Self::State) -> Option<LagInputs> {
        self.inputs(state)
            .filter(|_| model::properties::has_current_inputs(self, state))
    }
}
