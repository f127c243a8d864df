//! The stories of the violations in a replay. A *story* tells the steps that led to a violation, in sentences.

use std::cmp::Reverse;

use isrlab_runner::{Check, CheckKind, PlanResults};
use isrlab_sim::event::Cause;
use itertools::Itertools;

use crate::document::{Block, Item, Mark, Section};
use crate::human::{ms, time};
use crate::run_log::{Details, RunDetails};
use crate::story::{short_story, steps_to};

/// Builds the section of stories.
///
/// The page has a whole story for each profile and cause. The terminal has the main steps of the worst violation,
/// unless that [is ordinary](is_ordinary).
pub(crate) fn section(results: &PlanResults, details: &Details) -> Section {
    let mut blocks = Vec::new();
    for (run, check) in violated_checks(details) {
        let Some(violation) = check.violation.as_deref() else {
            continue;
        };
        // A story follows one partition, and a missed shutdown has no partition.
        if violation.broker.is_some() {
            continue;
        }

        let steps = steps_to(run.logged(&results.plan), check, &violation.partition);
        if steps.is_empty() {
            continue;
        }

        let title = format!(
            "How {} violates {} under {}",
            violation.partition,
            check.name,
            run.spec.profile.name()
        );
        let is_worst = blocks.is_empty();
        if is_worst && !is_ordinary(check) {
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
    Section::new("stories", "What happened, step by step", blocks).without_title_in_text()
}

/// Returns one violated check for each profile and cause, with its run. The worst comes first.
fn violated_checks(details: &Details) -> Vec<(&RunDetails, &Check)> {
    let mut violated = Vec::new();
    for run in &details.runs {
        for check in &run.record.checks {
            // No event of the cluster explains a mistake in a formula.
            if check.violation.is_some() && check.cause != Some(Cause::OwnFormula) {
                violated.push((run, check));
            }
        }
    }

    // A greater status is worse: `Violated` comes before `Allowed`.
    violated
        .into_iter()
        .sorted_by_key(|(_, check)| (is_ordinary(check), Reverse(check.status)))
        .unique_by(|(run, check)| (run.spec.profile.name(), check.cause.map(Cause::name)))
        .collect()
}

/// Returns whether the settings allow a violation, and no defect of Kafka causes it.
fn is_ordinary(check: &Check) -> bool {
    check.kind == CheckKind::AllowedLoss && !matches!(check.cause, Some(Cause::Defect(_)))
}
