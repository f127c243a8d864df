//! Checks that the fuzzer can draw the faults that the `[fuzz]` table asks for.
//!
//! For example, `mirror-crash` needs a mirror. A *safe* run, which is the default, has only faults that
//! Kafka promises to survive. With `random.cluster`, the fuzzer draws the cluster too.

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;

use super::Blueprint;
use crate::file::FaultKind;
use crate::text::diagnostic::Problem;

/// The shortest time in which random faults can start.
const DURATION_MIN: SimDuration = SimDuration::from_secs(1);
/// The upper limit of `length.max`. A run lasts until its faults have ended.
const LENGTH_MAX: SimDuration = SimDuration::from_secs(86_400);

/// Refuses a run that is too short for faults, faults that are too long, and each of the `kinds` that does not fit the cluster.
pub(super) fn check(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<(), Problem> {
    let Blueprint { file, root, .. } = blueprint;
    let Some(table) = &file.fuzz else {
        return Ok(());
    };
    if file.duration.0 < DURATION_MIN {
        let message = "leaves no time for the faults of [fuzz]";
        return root.refuse("duration", message, format!("{DURATION_MIN} or longer"));
    }

    let at = root.entry("fuzz");
    if table.length_max.is_some_and(|length| length.0 > LENGTH_MAX) {
        return at.refuse("length.max", "is too long", "at most 1d");
    }

    let is_random_cluster = table.random_cluster == Some(true);
    let is_safe = table.safe != Some(false);
    // A test loses one disk of the user's own cluster, whatever its settings are.
    let commits_with_one_copy = is_random_cluster && file.setting("min.insync.replicas") == Some(1);

    for (index, kind) in table.kinds.iter().enumerate() {
        let kind = kind.fault_kind();
        let needed = if kind.needs_mirror() && !is_random_cluster && file.mirrors.is_empty() {
            "a [[mirror]]"
        } else if kind.needs_share_group() && !is_random_cluster && file.share_groups.is_empty() {
            "a [[share-group]]"
        } else if kind.needs_share_group() && spec.profile.share.is_none() {
            "a profile with share groups, such as kafka-4.4"
        } else if kind == FaultKind::UncleanElection && is_safe {
            "safe = false"
        } else if kind.loses_data() && commits_with_one_copy && is_safe {
            "min.insync.replicas of 2 or more, or safe = false"
        } else {
            continue;
        };

        let message = format!("\"{}\" cannot be drawn for this cluster", kind.name());
        let problem = at.entry("kinds").element(index).problem(message);
        return Err(problem.help(format!("it needs {needed}")));
    }
    Ok(())
}
