//! Expectations that apply to no run of a replay or sweep.

use isrlab_runner::folder::Manifest;

use super::{Block, Item, Section, Status, Verdict};
use crate::group::grouped;
use crate::human;

/// Adds the number of skipped expectations to a verdict.
/// With `--strict`, any skipped expectation makes the verdict inconclusive, unless it has failed.
pub fn add_to(mut verdict: Verdict, manifest: &Manifest) -> Verdict {
    if !manifest.skipped.is_empty() {
        let count = human::plural(
            manifest.skipped.len(),
            "expectation was",
            "expectations were",
        );
        verdict.findings.push(format!("{count} skipped."));
        if manifest.strict && verdict.status != Status::Failed {
            verdict.status = Status::Inconclusive;
        }
    }
    verdict
}

/// Lists the skipped expectations, grouped by reason.
pub fn section(manifest: &Manifest) -> Section {
    let groups = grouped(
        manifest
            .skipped
            .iter()
            .map(|skipped| (&skipped.reason, skipped.expectation.clone())),
    );
    let items = groups.into_iter().map(|(reason, expectations)| {
        Item::new(
            Status::Inconclusive,
            format!("{} skipped, because {reason}:", expectations.len()),
            expectations,
        )
    });
    Section::new("skipped", "Skipped expectations", [Block::items(items)])
}
