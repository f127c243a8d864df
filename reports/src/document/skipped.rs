//! Expectations that apply to no run of a replay or sweep.

use super::{Block, Item, Mark, Place, Section, Verdict, grouped, human};
use crate::folder::Manifest;

/// Adds their number to a verdict. With `--strict` they make a result inconclusive.
pub fn counted_in(mut verdict: Verdict, manifest: &Manifest) -> Verdict {
    if !manifest.skipped.is_empty() {
        let count = human::plural(manifest.skipped.len() as f64, "expectation was", "expectations were");
        verdict.findings.push(format!("{count} skipped."));
        if manifest.strict && verdict.mark != Mark::Bad {
            verdict.mark = Mark::Unsure;
        }
    }
    verdict
}

/// Lists them, grouped by reason.
pub fn section(manifest: &Manifest) -> Option<Section> {
    let groups = grouped(manifest.skipped.iter().map(|one| (&one.reason, one.expectation.clone())));
    let blocks = groups.into_iter().map(|(reason, details)| {
        let text = format!("{} skipped, because {reason}:", details.len());
        Block::Items(vec![Item { mark: Mark::Unsure, text, details, commands: Vec::new() }])
    });
    Section::of("skipped", "Skipped expectations", Place::Everywhere, blocks.collect())
}
