//! Checks the `[fuzz]` table.

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;

use super::Blueprint;
use crate::diagnostic::Problem;
use crate::file::FaultKind;

/// The shortest time in which random faults can start.
const DURATION_MIN: SimDuration = SimDuration::from_secs(1);

pub(super) fn check(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<(), Problem> {
    let (file, root) = (&blueprint.file, &blueprint.root);
    let Some(table) = &file.fuzz else {
        return Ok(());
    };
    if file.duration.0 < DURATION_MIN {
        let message = "leaves no time for the faults of [fuzz]";
        return root.refuse("duration", message, format!("{DURATION_MIN} or longer"));
    }
    let at = root.entry("fuzz");
    let is_random = table.random_cluster == Some(true);
    let is_safe = table.safe != Some(false);
    let needs_every_copy = if is_random {
        file.setting("min.insync.replicas") == Some(1)
    } else {
        spec.effective_min_isrs().any(|minimum| minimum < 2)
    };
    for (index, &kind) in table.kinds.iter().enumerate() {
        let needed = if kind.needs_mirror() && !is_random && file.mirrors.is_empty() {
            "a [[mirror]]"
        } else if kind.needs_share_group() && !is_random && file.share_groups.is_empty() {
            "a [[share-group]]"
        } else if kind.needs_share_group() && spec.profile.share.is_none() {
            "a profile with share groups, such as kafka-4.4"
        } else if kind == FaultKind::UncleanElection && is_safe {
            "safe = false"
        } else if kind.loses_data() && needs_every_copy && is_safe {
            "min.insync.replicas of 2 or more in every partition, or safe = false"
        } else {
            continue;
        };
        let message = format!("\"{}\" cannot be drawn for this cluster", kind.name());
        let problem = at.entry("kinds").element(index).problem(message);
        return Err(problem.help(format!("it needs {needed}")));
    }
    Ok(())
}
