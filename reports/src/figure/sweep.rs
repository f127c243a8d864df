//! The figures of a sweep: a heat map over the last two varied keys, and lines over the last numeric one.
//! With several profiles, the lines are the profiles and their differences from the first.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds.

use isrlab_runner::{CellResult, CheckId, Results, Statistic};
use isrlab_sim::summary::metric::Unit;
use itertools::Itertools;

use super::chart::heat;
use super::model::{
    ALL, ColourBar, Data, Figure, INK, LINES, Marker, PALE_BLUE, Panel, RED, Row, Series, Span,
    VERMILION, extent,
};
use super::scale::Scale;
use crate::grid::{ByPoint, Estimate, Grid, Quantity, Region};
use crate::group::grouped;
use crate::{human, wording};

const PANELS_MAX: usize = 12;
/// The number of panels in a row.
const COLUMNS: usize = 3;
/// The name and the colour of each [`Region`], in the order of its variants. They get darker, for printing in grey.
const REGIONS: [(&str, &str); 3] = [
    ("stay in the ISR", PALE_BLUE),
    ("flap (leave and rejoin)", "#e69f00"),
    ("leave and stay out", RED),
];
const BEYOND_LIMIT: (&str, &str) = ("fails the expected limit", VERMILION);
const NO_VALUE: (&str, &str) = ("no value", "#c9b99b");

/// Builds the heat maps and the line charts of a sweep. A metric that is equal in all cells gets none.
pub(super) fn figures(grid: &Grid<'_>) -> Vec<Figure> {
    let own_point = (grid.keys.len() > 1).then(|| grid.own_point()).flatten();
    let own_point = own_point.as_deref();
    let figures = grid.metrics().into_iter().flat_map(|metric| {
        let format = |value| wording::value(metric, value);
        let plot = || MetricPlot::new(grid, metric, |cell| Estimate::of(cell, metric), &format);
        let lines = match grid.results.plan.profiles.len() {
            1 => plot().lines(),
            _ => MetricPlot::new(grid, metric, |cell| Estimate::mean(cell, metric), &format)
                .differences(),
        };
        [plot().heat_map(own_point), lines]
    });
    [regions(grid, own_point)]
        .into_iter()
        .chain(figures)
        .flatten()
        .filter(|figure| !figure.panels.is_empty())
        .collect()
}

/// Builds a map of where followers stay in the ISR, flap, or stay out. Returns `None` with fewer than two varied keys.
fn regions(grid: &Grid<'_>, own_point: Option<&[usize]>) -> Option<Figure> {
    if !grid.has_regions() {
        return None;
    }
    // The value is an index into `REGIONS`.
    let region = |cell: &CellResult| Estimate {
        value: Region::of(cell).map(|it| f64::from(it as u8)),
        interval: None,
    };
    let format = |region: f64| format!("followers {}", REGIONS[region as usize].0);
    let plot = MetricPlot::new(grid, Statistic::FLAPPED, region, &format);
    let mut map = plot.map(own_point, |region| {
        (REGIONS[region as usize].1.into(), false)
    })?;
    map.legend.splice(..0, REGIONS.map(swatch));
    map.caption.insert(
        0,
        "The ISR is the set of in-sync replicas. map.csv has the plotted values.".into(),
    );
    Some(Figure {
        name: "heat-map-regions".into(),
        title: "where followers stay in the ISR, flap, or stay out".into(),
        legend_title: "In most runs, followers".into(),
        ..map
    })
}

/// Names a metric in words: the first clause of its description, without its precision.
fn description(metric: Statistic) -> String {
    let doc = wording::doc(metric);
    let ends = [". ", ": ", "; ", " (", ", within "]
        .into_iter()
        .filter_map(|it| doc.find(it));
    let mut clause = doc[..ends.min().unwrap_or(doc.len())]
        .trim_end_matches('.')
        .to_owned();
    // An abbreviation keeps its capital.
    if let [b'A'..=b'Z', b'a'..=b'z', ..] = clause.as_bytes() {
        clause[..1].make_ascii_lowercase();
    }
    clause
}

/// Profiles whose results are equal in every cell.
struct ProfileGroup {
    /// Separated by commas.
    names: String,
    /// By the coordinates of the cell: the index of each key's value.
    values: ByPoint<Estimate>,
    /// Whether the mean is the same in every cell.
    is_constant: bool,
}

/// Builds a figure of one metric.
struct MetricPlot<'a> {
    grid: &'a Grid<'a>,
    metric: Statistic,
    format: &'a dyn Fn(f64) -> String,
    /// A note describes each group whose mean is the same in every cell. Such groups are here only
    /// for comparison with one that varies, and only if all fit into one row.
    groups: Vec<ProfileGroup>,
    /// Sentences for the caption.
    notes: Vec<String>,
    /// The range of the means, extended to include 0.
    range: Span,
    /// The bounds that expectations set for the metric under all profiles.
    limits: Vec<Span>,
}

impl<'a> MetricPlot<'a> {
    fn new(
        grid: &'a Grid<'a>,
        metric: Statistic,
        estimate: impl Fn(&CellResult) -> Estimate,
        format: &'a dyn Fn(f64) -> String,
    ) -> Self {
        let (mut groups, mut notes) = (Vec::new(), Vec::new());
        for (values, names) in grid.by_profile(&estimate) {
            let constant = values
                .values()
                .map(|estimate| estimate.value)
                .all_equal_value()
                .ok();
            notes.extend(constant.map(|value| {
                format!(
                    "Under {}, the result is the same everywhere: {}.",
                    human::listed(&names),
                    value.map_or(NO_VALUE.0.into(), format)
                )
            }));
            if constant != Some(None) {
                groups.push(ProfileGroup {
                    names: names.join(", "),
                    values,
                    is_constant: constant.is_some(),
                });
            }
        }
        if groups.len() > COLUMNS || groups.iter().all(|group| group.is_constant) {
            groups.retain(|group| !group.is_constant);
        }
        let Results { plan, cells, .. } = grid.results;
        let range = extent(cells.iter().filter_map(|cell| estimate(cell).value));
        let expectations = plan.scenario.expectations().iter().filter(|expectation| {
            let checked = grid
                .results
                .about(CheckId::Expectation(expectation.index()));
            checked.filter_map(|total| total.cell).dedup().count() == cells.len()
        });
        let limits = expectations
            .filter_map(|it| it.bounds(metric.metric()?.id))
            .collect();
        MetricPlot {
            grid,
            metric,
            format,
            groups,
            notes,
            range,
            limits,
        }
    }

    fn scale(&self) -> Scale {
        match self.metric.metric().map(|it| it.unit) {
            Some(Unit::Milliseconds | Unit::Moment) => Scale::Time,
            None => Scale::Share,
            _ => Scale::Count,
        }
    }

    /// Returns the range of the values, or 0 to 1 if all are 0.
    fn scale_range(&self) -> Span {
        let (low, high) = self.range;
        (low, if high > low { high } else { 1.0 })
    }

    fn bounds(&self) -> impl Iterator<Item = f64> {
        self.limits
            .iter()
            .flat_map(|it| [it.0, it.1])
            .filter(|it| it.is_finite())
            .dedup()
    }

    /// Returns the title of the y axis or the colour bar. The ticks have the unit.
    fn value_title(&self, is_maximum: bool) -> String {
        match self.metric {
            Statistic::Share(_) => "percentage of runs".to_owned(),
            metric => description(metric) + &self.grid.over_seeds(metric, is_maximum),
        }
    }

    /// `skipped` counts the panels that were not built.
    fn figure(mut self, kind: &str, panels: Vec<Panel>, skipped: usize) -> Figure {
        let (panels, omitted) = spread(panels, PANELS_MAX);
        if let omitted @ 1.. = omitted + skipped {
            self.notes
                .push(format!("{omitted} more panels are in cells.csv."));
        }
        Figure {
            name: format!("{kind}-{}", self.metric.name()),
            title: description(self.metric),
            panels,
            caption: self.notes,
            ..Figure::default()
        }
    }

    /// Builds a map with a colour bar, which ends at round values.
    fn heat_map(self, own_point: Option<&[usize]>) -> Option<Figure> {
        let (low, high) = self.scale_range();
        let (step, format) = self.scale().step((low, high), 6.0);
        let (first, last) = ((low / step).floor(), (high / step).ceil());
        let fraction = |value: f64| (value / step - first) / (last - first);
        let ticks = (first as i32..=last as i32).map(|it| f64::from(it) * step);
        let colour_bar = ColourBar {
            title: self.value_title(wording::is_maximum(self.metric)),
            ticks: ticks.map(|it| (fraction(it), format(it))).collect(),
        };
        Some(Figure {
            colour_bar: Some(colour_bar),
            ..self.map(own_point, |it| (heat(fraction(it)), fraction(it) > 0.55))?
        })
    }

    /// Draws a panel for each profile group and each combination of the keys before the last two. Equal panels are merged.
    ///
    /// `paint` returns the colour of a value, and whether it is dark.
    fn map(
        mut self,
        own_point: Option<&[usize]>,
        paint: impl Fn(f64) -> (String, bool),
    ) -> Option<Figure> {
        let (other_keys, [up, across]) = self.grid.keys.split_last_chunk()?;
        let [(y_title, y_labels), (x_title, x_labels)] =
            [up, across].map(|key| key.axis(key.has_equal_ratios()));
        // Rows count from the top, and values grow upwards.
        let rows = up.ascending().into_iter().rev().collect_vec();
        let y = Scale::categories(y_labels.into_iter().rev());
        let columns = across.ascending();
        let height = (260.0 / rows.len() as f64).clamp(5.0, 30.0) * rows.len() as f64;
        let (combinations, skipped) = combinations(other_keys);
        let skipped = skipped * self.groups.len();
        let maps = self
            .groups
            .iter()
            .cartesian_product(&combinations)
            .map(|(group, fixed)| {
                let cells = rows
                    .iter()
                    .enumerate()
                    .cartesian_product(columns.iter().enumerate());
                let cells = cells.map(|((y, &row), (x, &column))| {
                    let point = [fixed.as_slice(), &[row, column]].concat();
                    let is_marked = own_point == Some(&point);
                    self.cell(
                        (x as f64, y as f64),
                        group.at(&[&point]).value,
                        is_marked,
                        &paint,
                    )
                });
                let settings = other_keys
                    .iter()
                    .zip(fixed)
                    .map(|(key, &value)| format!(", {} = {}", key.title, key.values[value]))
                    .join("");
                (
                    Row {
                        height,
                        ..Row::new(&y_title, y.clone(), cells)
                    },
                    group.names.clone() + &settings,
                )
            });
        let panels = grouped(maps)
            .into_iter()
            .map(|(row, names)| panel(names.join("; "), row))
            .collect();
        if !self.limits.is_empty() {
            self.notes.push(format!(
                "* Beyond the expected limit of {}.",
                human::listed(self.bounds().map(self.format))
            ));
        }
        let is_to_scale = |key: &Quantity| {
            let numbers = key
                .numbers
                .iter()
                .flatten()
                .copied()
                .sorted_by(f64::total_cmp);
            let mut steps = numbers.tuple_windows().map(|(a, b, c)| (c - b) / (b - a));
            key.has_equal_ratios() || steps.all(|ratio| (ratio - 1.0).abs() < 0.1)
        };
        for (name, key) in [("x", across), ("y", up)] {
            if !is_to_scale(key) {
                self.notes.push(format!("The {name} axis is not to scale."));
            }
        }
        let mut figure = Figure {
            x: Scale::categories(x_labels),
            x_title,
            x_range: (-0.5, columns.len() as f64 - 0.5),
            has_categories: across.numbers.is_none(),
            columns: COLUMNS,
            ..self.figure("heat-map", panels, skipped)
        };
        let mut cells = figure.panels.iter().flat_map(|it| &it.rows[0].series);
        for entry in [BEYOND_LIMIT, NO_VALUE] {
            if cells.clone().any(|cell| cell.colour == entry.1) {
                figure.legend.push(swatch(entry));
            }
        }
        let marked = cells.find(|it| {
            matches!(
                it.data,
                Data::Cell {
                    is_marked: true,
                    ..
                }
            )
        });
        let entry = marked.map(|it| {
            Series::new(
                "the scenario's original setting",
                "#ffffff",
                it.data.clone(),
            )
        });
        figure.legend.extend(entry);
        Some(figure)
    }

    fn cell(
        &self,
        at: (f64, f64),
        value: Option<f64>,
        is_marked: bool,
        paint: impl Fn(f64) -> (String, bool),
    ) -> Series {
        let data = |text, is_dark| Data::Cell {
            at,
            value,
            text,
            is_dark,
            is_marked,
        };
        let Some(value) = value else {
            return Series::new("", NO_VALUE.1, data("–".into(), false));
        };
        let is_beyond = self.limits.iter().any(|it| value < it.0 || value > it.1);
        let (colour, is_dark) = if is_beyond {
            (BEYOND_LIMIT.1.to_owned(), true)
        } else {
            paint(value)
        };
        let text = (self.format)(value) + if is_beyond { "*" } else { "" };
        Series::new("", &colour, data(text, is_dark))
    }

    /// Builds the plot of a line chart, with the expected limits. `is_maximum` says that the curves are not means.
    fn row(&self, is_maximum: bool, curves: impl Iterator<Item = Series>) -> Row {
        // A limit far above all values would flatten them.
        let limits = || self.bounds().filter(|&it| it <= 4.0 * self.range.1);
        // So would the wide intervals of a few seeds.
        let cap = limits().fold(2.0 * self.range.1, f64::max);
        let limits = limits().map(|it| Series::new("expected limit", INK, Data::Limit(it)));
        // The axis reaches the next round value.
        let (step, _) = self.scale().step(self.scale_range(), 6.0);
        Row {
            includes: (0.0, (self.range.1 / step).ceil() * step),
            height: 160.0,
            cap,
            ..Row::new(
                &self.value_title(is_maximum),
                self.scale(),
                curves.chain(limits),
            )
        }
    }

    /// Draws the only profile, with a line for each combination of the keys that are not on the x axis.
    fn lines(mut self) -> Option<Figure> {
        let axis = XAxis::of(self.grid);
        let group = self.groups.first()?;
        let (combinations, skipped) = combinations(axis.other_keys.iter().copied());
        let lines = combinations.iter().map(|fixed| {
            let values = axis.other_keys.iter().zip(fixed);
            let name = values.map(|(key, &value)| &key.values[value]).join("; ");
            (axis.estimates(&group.values, fixed), name)
        });
        let (lines, omitted) = spread(grouped(lines), LINES.len());

        let curves = lines
            .iter()
            .enumerate()
            .flat_map(|(index, (estimates, names))| {
                axis.curve(human::listed(names), estimates, index, lines.len())
            });
        let panels = vec![panel(
            group.names.clone(),
            self.row(wording::is_maximum(self.metric), curves),
        )];
        if let omitted @ 1.. = omitted + skipped {
            self.notes
                .push(format!("{omitted} more lines are in cells.csv."));
        }
        let legend_title = axis.other_keys.iter().map(|key| &key.title).join("; ");
        Some(axis.finish(self.figure("lines", panels, 0), legend_title))
    }

    /// Draws the means of each profile, and below them their paired differences from the first.
    /// Each combination of the keys that are not on the x axis has a panel.
    fn differences(mut self) -> Option<Figure> {
        let results = self.grid.results;
        let profiles = &results.plan.profiles;
        let mut values = vec![ByPoint::new(); profiles.len()];
        let mut differences = values.clone();
        for number in 0..results.plan.cells() {
            if let Some(cell) = results.cell(number) {
                values[number % profiles.len()].insert(
                    self.grid.point_of(number),
                    Estimate::mean(cell, self.metric),
                );
            }
        }
        for comparison in &results.differences {
            let pairs = comparison.metric(self.metric);
            let estimate = Estimate {
                value: pairs.difference.mean(),
                interval: pairs.interval(),
            };
            differences[comparison.cell % profiles.len()]
                .insert(self.grid.point_of(comparison.cell), estimate);
        }

        // A replay has no comparisons, and no varied keys.
        let differ = results
            .differences
            .iter()
            .any(|comparison| comparison.metric(self.metric).differ());
        if !differ && self.groups.is_empty() {
            return None;
        }

        let axis = XAxis::of(self.grid);
        let shown = profiles.len().min(LINES.len());
        let title = format!(
            "mean difference from {}, paired by seed",
            profiles[0].name()
        );
        let (combinations, skipped) = combinations(axis.other_keys.iter().copied());
        let panels = combinations.iter().map(|fixed| {
            let curves = |lines: &[ByPoint<Estimate>]| {
                Vec::from_iter((0..shown).flat_map(|index| {
                    let estimates = axis.estimates(&lines[index], fixed);
                    axis.curve(profiles[index].name().to_owned(), &estimates, index, shown)
                }))
            };

            // The line at 0 has the colour of the baseline.
            let mut series = vec![Series::new("", LINES[0].0, Data::Limit(0.0))];
            series.extend(curves(&differences));
            let below = Row {
                height: 110.0,
                ..Row::new(&title, self.scale(), series)
            };

            let settings = axis.other_keys.iter().zip(fixed);
            let mut settings =
                settings.map(|(key, &value)| format!("{} = {}", key.title, key.values[value]));
            Panel {
                title: settings.join(", "),
                rows: vec![self.row(false, curves(&values).into_iter()), below],
                ..Panel::default()
            }
        });
        let panels = panels.collect();

        // A constant profile has a line here, so it needs no note.
        self.notes = vec!["differences.csv has the plotted differences.".into()];
        if !self.limits.is_empty() && results.plan.seeds.count > 1 {
            self.notes.push(
                "A limit applies to each run, so a run can fail although the mean is within it."
                    .into(),
            );
        }
        if shown < profiles.len() {
            self.notes
                .push(format!("Only the first {shown} profiles are drawn."));
        }
        Some(axis.finish(
            self.figure("differences", panels, skipped),
            "profile".into(),
        ))
    }
}

/// The x axis of a line chart. Without varied keys it has one category, which has no name.
struct XAxis<'a> {
    /// The key on the axis, after its position among all keys.
    key: Option<(usize, &'a Quantity)>,
    other_keys: Vec<&'a Quantity>,
    /// The x of each value, in ascending order.
    x: Vec<f64>,
    is_logarithmic: bool,
    has_categories: bool,
}

impl<'a> XAxis<'a> {
    /// Prefers the last key that has several numbers.
    fn of(grid: &'a Grid<'_>) -> Self {
        let mut other_keys = grid.keys.iter().collect_vec();
        let position = other_keys
            .iter()
            .position_max_by_key(|key| (key.values.len() > 1, key.numbers.is_some()));
        let key = position.map(|position| (position, other_keys.remove(position)));
        let (x, is_logarithmic) = key.map_or((vec![0.0], false), |(_, key)| positions(key));
        XAxis {
            key,
            other_keys,
            x,
            is_logarithmic,
            has_categories: key.is_none_or(|(_, key)| key.numbers.is_none()),
        }
    }

    /// Returns the estimates along the axis. `fixed` has the index of a value of each other key.
    fn estimates(&self, values: &ByPoint<Estimate>, fixed: &[usize]) -> Vec<Estimate> {
        let at = |point: &[usize]| values.get(point).copied().unwrap_or_default();
        let Some((position, key)) = self.key else {
            return vec![at(&[])];
        };
        let (before, after) = fixed.split_at(position);
        key.ascending()
            .into_iter()
            .map(|value| at(&[before, &[value], after].concat()))
            .collect()
    }

    /// Returns the [`curve`] with this index, among `count` in its plot.
    fn curve(
        &self,
        name: String,
        estimates: &[Estimate],
        index: usize,
        count: usize,
    ) -> [Series; 3] {
        let place = self.has_categories.then_some((index, count));
        curve(name, LINES[index], &self.x, estimates, place)
    }

    /// Adds the axis, the legend and the notes on lines to a figure.
    fn finish(self, mut figure: Figure, legend_title: String) -> Figure {
        let rows = || figure.panels.iter().flat_map(|panel| &panel.rows);
        let series = || rows().flat_map(|row| &row.series);
        let lines =
            series().filter(|line| matches!(line.data, Data::Line { .. }) && !line.name.is_empty());
        let legend = lines.unique_by(|line| &line.name).cloned().collect();

        let are_equal = |[first, second]: [&Series; 2]| {
            matches!(first.data, Data::Points(..)) && first.data == second.data
        };
        if rows().any(|row| row.series.iter().array_combinations().any(are_equal)) {
            figure
                .caption
                .push("Some lines are equal, and cover each other.".into());
        }
        if series().any(|series| matches!(&series.data, Data::Intervals(bars) if !bars.is_empty()))
        {
            figure
                .caption
                .push("Error bars are 95 % confidence intervals.".into());
        }

        let (x_title, labels) = match self.key {
            Some((_, key)) => key.axis(self.is_logarithmic),
            None => (String::new(), vec![String::new()]),
        };
        let first = self.x[0];
        let last = self.x[self.x.len() - 1];
        let padding = if last > first && !self.has_categories {
            (last - first) * 0.03
        } else {
            0.5
        };
        Figure {
            x: Scale::Named(self.x.into_iter().zip(labels).collect()),
            x_title,
            has_categories: self.has_categories,
            legend,
            legend_title,
            x_range: (first - padding, last + padding),
            columns: COLUMNS,
            ..figure
        }
    }
}

impl ProfileGroup {
    /// Returns the estimate of the cell whose coordinates are these parts, joined.
    fn at(&self, parts: &[&[usize]]) -> Estimate {
        self.values
            .get(&parts.concat())
            .copied()
            .unwrap_or_default()
    }
}

/// Returns the error bars, the line and the dots of estimates.
///
/// Categories have no values between them, so each gets a short level line. `place` then has the index of this
/// curve and the number of curves, which stand side by side.
fn curve(
    name: String,
    style: (&str, &'static str),
    x: &[f64],
    estimates: &[Estimate],
    place: Option<(usize, usize)>,
) -> [Series; 3] {
    let (index, count) = place.unwrap_or((0, 1));
    let width = 0.6 / count as f64;
    let shift = width * (index as f64 - (count - 1) as f64 / 2.0);
    let points = || x.iter().map(|x| x + shift).zip(estimates);
    let bars = points().filter_map(|(x, it)| Some((x, it.interval?.low, it.interval?.high)));
    let dots = points().filter_map(|(x, it)| Some((x, it.value?)));
    let half = 0.4 * width;
    let line = points().flat_map(|(x, it)| match place {
        Some(_) => vec![(x - half, it.value), (x + half, it.value), (x, None)],
        None => vec![(x, it.value)],
    });
    [
        Series::new("", style.0, Data::Intervals(bars.collect())),
        Series::line(name, style, line),
        Series::new("", style.0, Data::Points(Marker::Dot, dots.collect())),
    ]
}

fn swatch((name, colour): (&str, &str)) -> Series {
    Series::new(name, colour, Data::Spans(ALL, Vec::new()))
}

fn panel(title: String, row: Row) -> Panel {
    Panel {
        title,
        rows: vec![row],
        ..Panel::default()
    }
}

/// Returns a [`spread`] of the combinations of the keys' value indexes.
/// Without keys there is one combination, which is empty.
fn combinations<'a>(keys: impl IntoIterator<Item = &'a Quantity>) -> (Vec<Vec<usize>>, usize) {
    let values = keys.into_iter().map(Quantity::ascending);
    spread(values.multi_cartesian_product().collect(), 10 * PANELS_MAX)
}

/// Returns up to `max` evenly spaced items, including both ends, and the number of the others.
fn spread<T>(items: Vec<T>, max: usize) -> (Vec<T>, usize) {
    let total = items.len();
    let bucket = |index: usize| index * (max - 1) / (total - 1);
    let kept = items
        .into_iter()
        .enumerate()
        .dedup_by(|a, b| bucket(a.0) == bucket(b.0));
    (kept.map(|it| it.1).collect(), total.saturating_sub(max))
}

/// Returns the x of each value in ascending order, and whether it is a logarithm. It is if the values span
/// a factor of more than 20, or have equal ratios. Values that are not numbers are evenly spaced.
fn positions(key: &Quantity) -> (Vec<f64>, bool) {
    let Some(numbers) = key.numbers.as_ref().filter(|it| it.len() > 1) else {
        return (
            (0..key.values.len()).map(|rank| rank as f64).collect(),
            false,
        );
    };
    let x = key
        .ascending()
        .into_iter()
        .map(|it| numbers[it])
        .collect_vec();
    match x[..] {
        [low, .., high] if low > 0.0 && (high > 20.0 * low || key.has_equal_ratios()) => {
            (x.into_iter().map(libm::log10).collect(), true)
        }
        _ => (x, false),
    }
}
