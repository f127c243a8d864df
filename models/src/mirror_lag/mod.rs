//! Model of MirrorMaker 2's replication offset lag (KIP-971), for each profile that calculates it.
//!
//! It has one source partition and one source task. The task polls records, sends them to the producer, and gets a
//! callback for each. The *meter* calculates the lag from the source's end offset and the last replicated offset (LRO),
//! by the formula of a profile. It gets the end offset from each poll, or for `end-offsets` from a periodic *sample*.
//! The condition `timed` counts ticks, to bound the age of an end offset. The task and the meter are those of
//! [`isrlab_protocol::mirror`].

use std::sync::Arc;

use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::mirror::MirrorFormula;
use isrlab_protocol::properties::Property;

use crate::check::{ModelFamily, SearchResults, SearchRunner};
use crate::error::CheckError;
use crate::lag::{self, LagFault, LagModel, LagOptions, RecordedFormula};
use crate::range::{COUNT_MAX, narrow};

mod constants;
mod describe;
mod model;
mod state;

pub use constants::{MirrorConstants, MirrorProfile};
pub use model::MirrorLag;

/// The default of [`LagOptions::records`].
pub const DEFAULT_RECORDS: u32 = 3;

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "mirror-lag",
    has_scenarios: false,
    about: "How should a mirror, which copies a topic, compute its lag? (KAFKA-14112)",
    summarize: |results| {
        results.secondary = &[
            "never-negative",
            "never-overstated",
            "commits-acknowledged",
            "lro-never-back",
            "unknown-until-known",
        ];
        lag::summarize::<MirrorLag>(results);
    },
};

/// Returns the name of the condition without faults, and then that of each fault.
pub fn condition_names() -> Vec<&'static str> {
    lag::condition_names::<MirrorLag>()
}

/// Runs all searches that the options select, and fills in `results`.
pub(crate) fn search_all(
    options: &LagOptions,
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let records = options.records.unwrap_or(DEFAULT_RECORDS);
    let size = |_: &str| narrow("records", records, 1..=COUNT_MAX).map(MirrorConstants::no_fault);
    lag::search_all::<MirrorLag>(options, size, search, results)
}

impl LagModel for MirrorLag {
    type Profile = MirrorProfile;
    type Constants = MirrorConstants;

    const READER: ReaderKind = ReaderKind::Mirror;
    const PROFILES: &[MirrorProfile] = &MirrorProfile::ALL;
    const DEFAULT_PROFILES: &[MirrorProfile] = &[
        MirrorProfile::Plain(MirrorFormula::Proposed14112),
        Self::RECOMMENDED,
        MirrorProfile::Plain(MirrorFormula::Flushed),
    ];
    const RECOMMENDED: MirrorProfile = MirrorProfile::Plain(MirrorFormula::Corrected14112);
    const PROVISO: &str = "It has no value if the result is negative, or if the source repeats an offset. \
        The topic was then recreated.";
    const INPUTS: &str = "end_offset is the offset after the source's last record. \
        lro (last replicated offset) is the offset of the last copied record.";
    const EXACTNESS: &[Property] = &[Property::NeverUnderstated, Property::NeverOverstated];
    const FAULTS: &[LagFault<MirrorConstants>] = &[
        LagFault {
            name: "restart",
            when: "after a restart",
            about: "The mirror crashes, and copies everything after its last saved offset again.",
            is_default: true,
            allow: |constants| constants.restarts = 1,
        },
        LagFault {
            name: "gaps",
            when: "if offsets have gaps",
            about: "One offset holds no record, as with transactions. Every formula counts it.",
            is_default: true,
            allow: |constants| constants.gaps = 1,
        },
        LagFault {
            name: "source-recreated",
            when: "if the topic is recreated",
            about: "The source topic is deleted and created again.",
            is_default: true,
            allow: |constants| constants.recreations = 1,
        },
        LagFault {
            name: "any-order",
            when: "if acknowledgements are reordered",
            about: "The target acknowledges records out of order, because the mirror retries.",
            is_default: true,
            allow: |constants| constants.any_order = true,
        },
        LagFault {
            name: "timed",
            when: "with bounded delays",
            about: "No fault: time passes in ticks, and a response takes at most one.",
            is_default: false,
            allow: |constants| constants.timed = true,
        },
    ];

    fn name_of(profile: MirrorProfile) -> &'static str {
        profile.name()
    }

    fn about(profile: MirrorProfile) -> String {
        profile.about()
    }

    fn build(
        profile: MirrorProfile,
        own: Option<Arc<RecordedFormula>>,
        constants: MirrorConstants,
    ) -> Self {
        Self {
            profile,
            own,
            constants,
        }
    }
}
