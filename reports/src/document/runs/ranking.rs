//! The result of a sweep with three or more keys: a ranking of their [effects](Effect), and the combinations that pass and
//! that fail.

use std::cmp::Reverse;

use isrlab_runner::estimates::{Difference, INTERVAL_SEEDS_MIN};
use isrlab_runner::{CellResult, Effect, EffectKind, Statistic};
use itertools::{Itertools, chain};

use super::cells::CellMarks;
use crate::document::text::Verbosity;
use crate::document::{Block, Item, Mark, TableBuilder, TableCell};
use crate::grid::Grid;
use crate::human::{count, counted, listed};
use crate::wording;

/// An interaction is strong if it is at least this share of the largest effect.
const STRONG_SHARE: f64 = 0.5;
/// The maximum number of lines about combinations that passed, and about the others: by default, and with `--verbose`.
const BRIEF_LINES_MAX: usize = 20;
const LINES_MAX: usize = 1_000;

/// Returns a ranking for each metric and profile, and then the combinations that passed and those that did not.
pub(super) fn blocks(
    grid: &Grid<'_>,
    metrics: &[Statistic],
    marks: &CellMarks,
    verbosity: Verbosity,
) -> Vec<Block> {
    let mut parts = Vec::new();
    let mut shown = Vec::new();
    for &metric in metrics {
        let mut unaffected = Vec::new();
        for (index, profile) in grid.results.plan.profiles.iter().enumerate() {
            let effects = grid.effects(index, metric).collect_vec();
            if effects
                .iter()
                .any(|effect| effect.difference.pairs.differ())
            {
                parts.push(ranking(grid, &effects));
                let main = effects
                    .iter()
                    .filter(|effect| effect.kind == EffectKind::Main);
                shown.extend(main.map(|effect| effect.difference));
            } else {
                unaffected.push(profile.name());
            }
        }

        if !unaffected.is_empty() && grid.results.is_complete() {
            let profiles = listed(unaffected);
            let metric = named(metric);
            parts.push(vec![Block::Note(format!(
                "Under {profiles}, no key showed an effect on {metric}."
            ))]);
        }
    }

    if let Some(last) = parts.last_mut() {
        last.push(Block::Note(method(grid, &shown)));
    }
    let lines_max = match verbosity {
        Verbosity::Brief => BRIEF_LINES_MAX,
        Verbosity::Verbose => LINES_MAX,
    };
    let failures = failures(grid, marks, lines_max);
    if !failures.is_empty() {
        parts.extend([passes(grid, marks, lines_max), failures]);
    }
    Block::paragraphs(parts)
}

fn named(metric: Statistic) -> String {
    format!("\"{}\" ({})", wording::label(metric), metric.name())
}

/// Says what an effect is, and what limits the `shown` effects.
fn method(grid: &Grid<'_>, shown: &[Difference]) -> String {
    let seeds = grid.results.plan.seeds.count;
    let mut text = "Each effect is a mean over the values of the other keys".to_owned();
    text += &if shown.iter().any(|effect| effect.interval.is_some()) {
        format!(" and {} seeds, with its 95 % interval.", count(seeds))
    } else if seeds >= INTERVAL_SEEDS_MIN {
        format!(" and {} seeds.", count(seeds))
    } else {
        format!(
            ". With {}, it may be chance: an interval needs --seeds {INTERVAL_SEEDS_MIN}.",
            counted(seeds, "seed")
        )
    };
    if let Some(note) = wording::missing_intervals(shown) {
        text += &format!(" {note}");
    }
    if !grid.results.is_complete() {
        text += " Runs are missing, so the ranking can lack keys, and can still change.";
    }
    text
}

/// Tabulates the effects on one metric under one profile, and says where that table alone would mislead.
fn ranking(grid: &Grid<'_>, effects: &[&Effect]) -> Vec<Block> {
    let of_kind = |kind| {
        effects
            .iter()
            .copied()
            .filter(move |effect| effect.kind == kind)
    };
    let plan = &grid.results.plan;
    let Effect {
        metric,
        profile_name,
        difference: largest,
        ..
    } = effects[0];
    let metric = *metric;

    let mut title = format!("Effect of each key on {}", named(metric));
    if plan.profiles.len() > 1 {
        title += &format!(" under {profile_name}");
    }
    let mut table = TableBuilder::new(&title, of_kind(EffectKind::Main));
    table
        .text("key", |effect| effect.step.key.clone())
        .text("from", |effect| effect.step.texts[0].clone())
        .text("to", |effect| effect.step.texts[1].clone())
        .number("effect", |effect| {
            let mean = effect.difference.pairs.difference.mean();
            TableCell::number(mean, |_| wording::difference(metric, &effect.difference))
        })
        .text("result", |effect| effect.result());
    let mut blocks = vec![Block::Note(title + ", the largest first:"), table.build()];

    let reversals = of_kind(EffectKind::Reversal).filter(|effect| is_notable(effect));
    blocks.extend(reversals.map(|effect| {
        let [from, to] = &effect.step.texts;
        let change = wording::difference(metric, &effect.difference);
        let key = &effect.step.key;
        let verb = if effect.difference.direction.matters() {
            "is not"
        } else {
            "may not be"
        };
        Block::Note(format!(
            "The effect of {key} {verb} monotone: from {from} to {to} it is {change}."
        ))
    }));

    let strongest = of_kind(EffectKind::Interaction)
        .filter(|effect| effect.difference.size() >= STRONG_SHARE * largest.size())
        .find(|effect| is_notable(effect));
    blocks.extend(strongest.and_then(interaction).map(Block::Note));

    let cells = grid.results.cells.iter();
    let mut cells = cells.filter(|cell| cell.profile == *profile_name);
    if cells.any(|cell| cell.metric(metric).count() < cell.runs) {
        blocks.push(Block::note(
            "Some runs have no value. An effect compares only runs that have one on both sides.",
        ));
    }
    blocks
}

/// Whether an effect matters, or lacks only more seeds for that: all seeds so far agree.
fn is_notable(effect: &Effect) -> bool {
    let Effect {
        metric, difference, ..
    } = effect;
    let pairs = &difference.pairs;
    let is_likely =
        difference.interval.is_none() && pairs.is_unanimous() && pairs.is_relevant(*metric);
    difference.direction.matters() || is_likely
}

/// Describes an interaction by the two effects that differ.
fn interaction(effect: &Effect) -> Option<String> {
    let Effect {
        metric,
        step,
        difference,
        ..
    } = effect;
    let other = effect.other_step.as_ref()?;
    let strength = if difference.direction.matters() {
        "Strong"
    } else {
        "Possible"
    };
    let [from, to] = &step.texts;
    let [other_from, other_to] = &other.texts;
    Some(format!(
        "{strength} interaction: changing {} from {from} to {to} gives {} with {}={other_from}, but {} with {other_to}. They differ by {}.",
        step.key,
        wording::signed(*metric, difference.pairs.from.mean()?),
        other.key,
        wording::signed(*metric, difference.pairs.to.mean()?),
        wording::difference(*metric, difference),
    ))
}

/// Lists up to `lines_max` combinations that passed, with the worst value of each limit.
///
/// The one whose closest limit is the furthest comes first. If that is a tie, the next limit decides.
fn passes(grid: &Grid<'_>, marks: &CellMarks, lines_max: usize) -> Vec<Block> {
    let results = grid.results;
    let plan = &results.plan;
    let of_cells = results
        .checks
        .iter()
        .filter(|total| !total.check.margins.is_empty());
    let limits = of_cells.into_group_map_by(|total| total.cell);
    let limits_of = |cell: &CellResult| limits.get(&Some(cell.cell)).into_iter().flatten();

    let cells = results.cells.iter();
    let passed = cells
        .filter(|cell| marks.judged.contains(&cell.cell) && marks.problem(cell).is_none())
        .sorted_by_cached_key(|cell| {
            let margins = limits_of(cell).flat_map(|total| &total.check.margins);
            Reverse(margins.sorted().collect_vec())
        })
        .collect_vec();
    if passed.is_empty() {
        return Vec::new();
    }

    let omitted = passed.len().saturating_sub(lines_max);
    let items = passed.into_iter().take(lines_max).map(|cell| {
        let profile = (plan.profiles.len() > 1).then(|| cell.profile.clone());
        let name = chain!(profile, plan.settings(cell.cell)).join(", ");
        let mut values = limits_of(cell).map(|total| wording::observed(&total.check));
        Item::new(
            marks.mark(cell),
            format!("{name}: {}", values.join("; ")),
            Vec::new(),
        )
    });

    let heading =
        Block::note("Combinations that passed, with their worst values, the largest margin first:");
    let note = (omitted > 0).then(|| format!("checks.csv has {} more.", count(omitted)));
    chain!([heading, Block::items(items)], note.map(Block::Note)).collect()
}

/// Lists the combinations that did not pass, in up to `lines_max` lines. A key that never changes a mark is left out.
fn failures(grid: &Grid<'_>, marks: &CellMarks, lines_max: usize) -> Vec<Block> {
    let results = grid.results;
    let plan = &results.plan;
    let problem = |cell: &CellResult| marks.problem(cell);
    let mut deciding = (0..plan.axes.len()).collect_vec();
    if results.is_complete() {
        deciding.retain(|&position| !grid.ignores_key(position, problem));
    }

    let name = |cell: &CellResult| {
        let point = plan.point(cell.cell);
        let settings = deciding
            .iter()
            .map(|&position| point[position])
            .filter(|(axis, _)| plan.affects(axis, plan.profile(cell.cell)))
            .map(|(axis, value)| format!("{}={}", axis.key(), axis.values()[value].text()));
        let profile = (plan.profiles.len() > 1).then(|| cell.profile.clone());
        match chain!(profile, settings).join(", ") {
            name if name.is_empty() => "every combination".to_owned(),
            name => name,
        }
    };
    let cells = results.cells.iter().filter(|cell| problem(cell).is_some());
    let groups = cells.into_group_map_by(|cell| (marks.mark(cell).symbol(), name(cell)));
    if groups.is_empty() {
        return Vec::new();
    }
    let omitted = groups.len().saturating_sub(lines_max);
    let groups = groups
        .into_iter()
        .sorted_by_key(|(_, cells)| (marks.mark(cells[0]) != Mark::Failed, cells[0].cell));

    let items = groups.take(lines_max).map(|((_, name), cells)| {
        let mark = marks.mark(cells[0]);
        let result = if mark == Mark::Failed {
            let failed: u64 = cells.iter().map(|cell| cell.runs_failed).sum();
            let runs: u64 = cells.iter().map(|cell| cell.runs).sum();
            format!("{} of {} failed", count(failed), counted(runs, "run"))
        } else {
            let texts = cells.iter().map(|cell| marks.result(cell).text);
            texts.unique().join(" or ")
        };
        Item::new(mark, format!("{name}: {result}"), Vec::new())
    });

    let heading = if (1..plan.axes.len()).contains(&deciding.len()) {
        "Combinations that did not pass, with any values of the other keys:"
    } else {
        "Combinations that did not pass:"
    };
    let note = (omitted > 0).then(|| format!("checks.csv has {} more.", count(omitted)));
    chain!(
        [Block::note(heading), Block::items(items)],
        note.map(Block::Note)
    )
    .collect()
}
