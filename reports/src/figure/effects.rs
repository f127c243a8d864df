//! Builds the figure of a sweep with three or more keys: a bar for the [effect](Effect) of each key, the largest first.

use isrlab_runner::estimates::INTERVAL_SEEDS_MIN;
use isrlab_runner::{Effect, EffectKind, Statistic};
use itertools::Itertools;

use super::model::{ALL, Data, Extent, Figure, FigureRow, INK, Panel, Series, extent};
use super::scale::Scale;
use crate::grid::Grid;
use crate::{human, wording};

const CLEAR_COLOUR: &str = "#56b4e9";
const UNCLEAR_COLOUR: &str = "#d5d9dd";
/// The height of a key's row in pixels, and the parts of it that the bar and the interval cover.
const ROW_HEIGHT: f64 = 18.0;
const BAR: Extent = (-0.35, 0.35);
const INTERVAL: Extent = (-0.04, 0.04);
/// The free space at each end of the x axis, as a share of the data's range.
const PADDING_SHARE: f64 = 0.03;

/// Builds a figure for each metric that a key changes by enough to matter, or that `--plot` names.
pub(super) fn figures(grid: &Grid<'_>) -> Vec<Figure> {
    let metrics = grid.metrics().into_iter();
    metrics.filter_map(|metric| figure(grid, metric)).collect()
}

fn figure(grid: &Grid<'_>, metric: Statistic) -> Option<Figure> {
    let plan = &grid.results.plan;
    let mut panels = Vec::new();
    let mut unaffected = Vec::new();
    let mut ends = Vec::new();
    for (index, profile) in plan.profiles.iter().enumerate() {
        let effects = grid.effects(index, metric);
        let effects = effects.filter(|effect| effect.kind == EffectKind::Main);
        let effects = effects.collect_vec();
        if !effects
            .iter()
            .any(|effect| effect.difference.pairs.differ())
        {
            unaffected.push(profile.name());
            continue;
        }

        for Effect { difference, .. } in &effects {
            ends.extend(difference.pairs.difference.mean());
            ends.extend(
                difference
                    .interval
                    .iter()
                    .flat_map(|interval| [interval.low, interval.high]),
            );
        }
        panels.push(Panel {
            title: profile.name().to_owned(),
            rows: effects.iter().map(|effect| row(grid, effect)).collect(),
            ..Panel::default()
        });
    }

    // The axis would stretch a negligible effect over the whole width.
    let is_relevant =
        |effect: &Effect| effect.metric == metric && effect.difference.pairs.is_relevant(metric);
    let is_wanted = plan.plots.contains(&metric) || grid.results.effects.iter().any(is_relevant);
    let (low, high) = extent(ends);
    if low == high || !is_wanted {
        return None;
    }

    let mut caption = vec![
        "Each effect is a mean over the values of the other keys. effects.csv also has their interactions.".to_owned(),
    ];
    if plan.seeds.count < INTERVAL_SEEDS_MIN {
        caption.push(format!("An interval needs {INTERVAL_SEEDS_MIN} seeds."));
    }
    if !grid.results.is_complete() {
        caption.push("Runs are missing, so the ranking can still change.".into());
    } else if !unaffected.is_empty() {
        let profiles = human::listed(unaffected);
        caption.push(format!("Under {profiles}, no key showed an effect."));
    }

    let padding = PADDING_SHARE * (high - low);
    let x_title = match metric {
        Statistic::Share(_) => "change in percentage points",
        Statistic::Metric(_) => "change of the mean",
    };
    Some(Figure {
        name: format!("effects-{}", metric.name()),
        title: format!("effect of each key on {}", wording::description(metric)),
        x: Scale::of(metric),
        x_title: x_title.into(),
        x_range: (low - padding, high + padding),
        panels,
        caption,
        ..Figure::default()
    })
}

/// Draws one effect as a bar from 0, with its interval as a line.
fn row(grid: &Grid<'_>, effect: &Effect) -> FigureRow {
    let difference = &effect.difference;
    let key = &grid.keys[effect.step.axis];
    let [from, to] = effect.step.values.map(|value| &key.values[value]);
    let size = wording::difference(effect.metric, difference);
    let title = format!("{}, from {from} to {to}: {size}", key.label);

    let (name, colour) = if difference.direction.matters() {
        ("clear effect", CLEAR_COLOUR)
    } else {
        ("not clear, or negligible", UNCLEAR_COLOUR)
    };
    let bar = extent(difference.pairs.difference.mean());
    let interval = difference
        .interval
        .map(|interval| (interval.low, interval.high));
    let series = [
        Series::new(name, colour, Data::Spans(BAR, vec![bar])),
        Series::new("", INK, Data::Spans(ALL, vec![(0.0, 0.0)])),
        Series::new(
            "95 % confidence interval",
            INK,
            Data::Spans(INTERVAL, interval.into_iter().collect()),
        ),
    ];
    FigureRow {
        height: ROW_HEIGHT,
        ..FigureRow::new(&title, Scale::categories([String::new()]), series)
    }
}
