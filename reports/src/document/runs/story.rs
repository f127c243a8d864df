//! The stories of the violations in a replay.

use std::cmp::Reverse;

use isrlab_runner::{Check, CheckKind, Results};
use isrlab_sim::event::Cause;
use itertools::Itertools;

use crate::document::{Block, Item, Mark, Section};
use crate::human::{ms, time};
use crate::run_log::Details;
use crate::story::{short_story, steps_to};

/// The page has a whole story for each profile and cause. The terminal has the main steps of the worst violation,
/// unless it is ordinary.
pub(crate) fn section(results: &Results, details: &Details) -> Section {
    let plan = &results.plan;
    let compared = Vec::from_iter(details.runs.iter().flat_map(|run| {
        let checks = run.record.checks.iter();
        checks.map(move |check| (run, results.compared_with_base(run.record.cell, check)))
    }));
    let checks = compared
        .iter()
        .filter_map(|(run, check)| Some((*run, check, check.violation.as_deref()?)));
    let checks = checks
        // No event of the cluster explains a mistake in a formula.
        .filter(|(_, check, _)| check.cause != Some(Cause::OwnFormula))
        .sorted_by_key(|(_, check, _)| (is_ordinary(check), Reverse(check.status)))
        .unique_by(|(run, check, _)| (run.spec.profile.name(), check.cause.map(Cause::name)));
    let mut blocks = Vec::new();
    for (run, check, violation) in checks {
        let steps = steps_to(run.logged(plan), check, &violation.partition);
        if steps.is_empty() {
            continue;
        }
        let title = format!(
            "How {} violates {} under {}",
            violation.partition,
            check.name,
            run.spec.profile.name()
        );
        if blocks.is_empty() && !is_ordinary(check) {
            blocks.push(Block::Note(format!("{title}: the main steps")));
            blocks.extend(short_story(&steps).map(Block::Text));
        }
        let items = steps.into_iter().map(|step| {
            let text = format!("{}: {}", time(ms(step.at.as_nanos())), step.text);
            Item::new(Mark::Unmarked, text, step.causes)
        });
        blocks.push(Block::collapsed(
            title + ": all steps",
            [Block::items(items)],
        ));
    }
    Section::new("stories", "What happened, step by step", blocks).titled(false)
}

/// Returns whether the settings allow a violation, and no defect of Kafka causes it.
fn is_ordinary(check: &Check) -> bool {
    check.kind == CheckKind::AllowedLoss && !matches!(check.cause, Some(Cause::Defect(_)))
}
