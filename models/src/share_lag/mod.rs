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

use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::properties::Property;

use crate::check::{ModelFamily, SearchResults, SearchRunner};
use crate::error::CheckError;
use crate::lag::{self, LagFault, LagModel, RecordedFormula};

mod constants;
mod describe;
mod model;
mod options;
mod state;
mod steps;

pub use constants::{ShareConstants, ShareProfile};
pub use model::{ShareAction, ShareLag};
pub use options::ShareLagOptions;

/// The name of the fault that changes the leader.
const FAIL_OVER: &str = "fail-over";

/// The name of the fault that deletes records.
const DELETION: &str = "deletion";

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "share-lag",
    has_scenarios: false,
    about: "What is the lag of a share group, which finishes records in any order? (KIP-1226)",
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

/// Returns the name of the condition without faults, and then that of each fault.
pub fn condition_names() -> Vec<&'static str> {
    lag::condition_names::<ShareLag>()
}

/// Runs all searches that the options select, and fills in `results`.
pub(crate) fn search_all(
    options: &ShareLagOptions,
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let size = |condition: &str| options.size(condition);
    lag::search_all::<ShareLag>(&options.lag, size, search, results)
}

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

    fn build(
        profile: ShareProfile,
        own: Option<Arc<RecordedFormula>>,
        constants: ShareConstants,
    ) -> Self {
        Self::new(profile, constants).with_formula(own)
    }
}
