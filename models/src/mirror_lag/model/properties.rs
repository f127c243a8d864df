//! The properties of a reported lag.
//!
//! *Quiet* means that the source's producers have stopped for good. A *guarantee* must hold. A
//! *probe* is a question, and its violation alone is not a failure.

use isrlab_checker::{PropertyDef, PropertyInfo};

use super::MirrorLag;
use crate::mirror_lag::state::MirrorState;

const REPORTS_LAG: &str = "the rule reports a number";
const REPORTS_LAG_OF_THIS_TOPIC: &str =
    "the rule reports a number, from an end offset of the topic that is there";

pub const PROPERTIES: [PropertyDef<MirrorLag>; 9] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "never-negative",
            "the reported lag is never negative",
            REPORTS_LAG,
        ),
        premise: |_, state| state.reported().is_some(),
        holds: |_, state| state.reported().is_none_or(|lag| lag >= 0),
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "never-below-now",
            "the reported lag is never below the true lag at that moment",
            REPORTS_LAG,
        ),
        premise: |_, state| state.reported().is_some(),
        holds: |_, state| {
            state
                .reported()
                .is_none_or(|lag| lag >= state.missing_below(state.end))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "never-below-then",
            "the reported lag counts every missing record below the end offset that it has read",
            REPORTS_LAG_OF_THIS_TOPIC,
        ),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| {
            lag_of_this_topic(state).is_none_or(|lag| lag >= state.missing_below(state.seen_end))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "quiet-does-not-rise",
            "lag is monotone: while nothing is produced, the reported lag never rises",
            "the rule reports a number from an end offset that was read after the producers stopped",
        ),
        premise: |_, state| state.reported().is_some() && state.seen_in_quiet,
        holds: |_, state| !state.rose_in_quiet,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "quiet-ends-true",
            "the reported lag is 0 two responses after all records have reached the target",
            "all records, at least one, are in the target, the producers have stopped, and two \
             responses have come since",
        ),
        premise: |_, state| is_settled(state),
        holds: |_, state| !is_settled(state) || state.reported() == Some(0),
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "lro-never-back",
            "the last replicated offset never goes back while a task runs",
            "a last replicated offset is known",
        ),
        premise: |_, state| state.lro.is_some(),
        holds: |_, state| !state.lro_went_back,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "unknown-until-known",
            "the lag is unknown until an end offset and a last replicated offset are known",
            "an end offset or a last replicated offset is not known",
        ),
        premise: |_, state| state.leo.is_none() || state.lro.is_none(),
        holds: |_, state| state.reported().is_none() || state.leo.is_some() && state.lro.is_some(),
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "staleness-within-bound",
            "the end offset behind a report is no older than the rule's bound",
            REPORTS_LAG_OF_THIS_TOPIC,
        ),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |model, state| {
            lag_of_this_topic(state).is_none() || state.leo_age <= model.rule.staleness_bound()
        },
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "staleness-below-bound",
            "the end offset is always younger than the rule's bound (false if that bound is exact)",
            REPORTS_LAG_OF_THIS_TOPIC,
        ),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |model, state| {
            lag_of_this_topic(state).is_none() || state.leo_age < model.rule.staleness_bound()
        },
    },
];

/// Returns the reported lag, unless its end offset is from a topic that was deleted since.
fn lag_of_this_topic(state: &MirrorState) -> Option<i64> {
    state.reported().filter(|_| state.seen_this_topic)
}

/// Whether the producers have stopped, all records (at least one) are in the target, and two
/// responses have arrived since.
fn is_settled(state: &MirrorState) -> bool {
    state.quiet && state.is_done() && state.in_target != 0 && state.responses_since_done == 2
}
