//! Builds the figures of a sweep, which runs a scenario with every combination of the values of some settings (keys).
//!
//! These figures show up to two keys. A heat map shows a metric over both, and a line chart over the last numeric one. If the
//! sweep compares several profiles (such as Kafka versions), the line chart has a line for each profile, and also shows
//! each profile's difference from the first profile.
//!
//! The figures show one [`Estimate`] for each cell of the sweep ([`CellResult`]). [`ByPoint`] indexes the cells of a
//! profile by the values of their keys.

mod formulas;

use isrlab_runner::{CellResult, Statistic};
use itertools::Itertools;

use super::chart::heat;
use super::model::{
    ALL, ColourBar, Data, ErrorBar, Extent, Figure, FigureRow, INK, LINES, Marker, PALE_BLUE,
    Panel, RED, Series, VERMILION, extent,
};
use super::scale::Scale;
use crate::grid::{AxisQuantity, ByPoint, Estimate, Grid, Region};
use crate::group::{grouped, spread};
use crate::{human, wording};

/// The maximum number of panels in a figure. The caption says how many more panels were omitted.
const PANELS_MAX: usize = 12;
/// The maximum number of combinations of key values for which a panel or a line is built. It exceeds [`PANELS_MAX`],
/// because equal panels and equal lines are merged afterwards.
const COMBINATIONS_MAX: usize = 10 * PANELS_MAX;
/// The maximum number of panels side by side.
const COLUMNS: usize = 3;
/// Each [`Region`], in the order of the legend. A heat map holds only numbers, so it stores a region as its index in
/// this array.
const REGIONS: [Region; 3] = [Region::Stays, Region::Flaps, Region::StaysOut];
const BEYOND_LIMIT: Swatch = Swatch::new("fails the expected limit", VERMILION);
const NO_VALUE: Swatch = Swatch::new("no value", "#c9b99b");
/// The range of a metric is divided into at most this many round steps.
const VALUE_STEPS: f64 = 6.0;
/// Above this fraction of the colour bar, a cell is dark enough for white text.
const DARK_FRACTION: f64 = 0.55;
/// The preferred height of a heat map, and the minimum and maximum height of one cell, in pixels.
const MAP_HEIGHT: f64 = 260.0;
const CELL_HEIGHT_MIN: f64 = 5.0;
const CELL_HEIGHT_MAX: f64 = 30.0;
/// Neighbouring steps between the values of a key count as equal if they differ by less than this fraction.
const STEP_TOLERANCE: f64 = 0.1;
/// An expected limit above this multiple of the highest value is not drawn, because it would flatten the lines.
const LIMIT_MULTIPLE_MAX: f64 = 4.0;
/// Error bars are cut off at this multiple of the highest value. With skewed values they are long, and would
/// flatten the lines.
const INTERVAL_MULTIPLE_MAX: f64 = 2.0;
/// The x axis is logarithmic if its largest value exceeds this multiple of its smallest value, so that the small values
/// stay apart.
const LINEAR_FACTOR_MAX: f64 = 20.0;
/// On an x axis of categories (values that are not numbers), the curves are placed side by side within this share of
/// each category's width.
const CATEGORY_SHARE: f64 = 0.6;
/// In a category, each curve is a short horizontal line. This is half of that line's length, as a share of the width
/// available to the curve. A longer line would look like an error bar.
const LEVEL_HALF_WIDTH: f64 = 0.08;

/// A colour of a heat map that the legend explains.
#[derive(Clone, Copy)]
struct Swatch {
    name: &'static str,
    colour: &'static str,
}

impl Swatch {
    const fn new(name: &'static str, colour: &'static str) -> Self {
        Swatch { name, colour }
    }

    /// Returns the name and the colour of a region. Worse regions are darker, so that they also differ in greyscale.
    fn of_region(region: Region) -> Self {
        match region {
            Region::Stays => Swatch::new("stay in the ISR", PALE_BLUE),
            Region::Flaps => Swatch::new("flap (leave and rejoin)", "#e69f00"),
            Region::StaysOut => Swatch::new("leave and stay out", RED),
        }
    }

    fn legend_entry(self) -> Series {
        Series::new(self.name, self.colour, Data::Spans(ALL, Vec::new()))
    }
}

/// The background of one cell of a heat map.
struct Fill {
    colour: String,
    /// Whether text on it must be white.
    is_dark: bool,
}

/// How the values of a cell's seeds are combined.
#[derive(Clone, Copy)]
enum Aggregate {
    /// The maximum over the seeds if the metric is itself a maximum, and otherwise the mean.
    Usual,
    /// The mean, whatever the metric.
    Mean,
}

/// Whether the scenario expects a metric to stay within a limit, and whether the cells do. Figures are sorted in the
/// order of these variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Limit {
    Exceeded,
    Kept,
    Absent,
}

/// Builds the heat maps and the line charts of a sweep. A metric that is equal in all cells gets no figure.
///
/// The metrics with an expected limit come first (see [`Limit`]). The figures that compare profiles come last.
pub(super) fn figures(grid: &Grid<'_>) -> Vec<Figure> {
    let own_point = if grid.keys.len() > 1 {
        grid.own_point()
    } else {
        None
    };
    let own_point = own_point.as_deref();

    // The map of ISR behaviour comes first, except for the figures of metrics that exceed their limit.
    let mut ranked = vec![(Limit::Kept, regions(grid, own_point))];
    ranked.extend(
        formulas::figures(grid)
            .into_iter()
            .map(|figure| (Limit::Kept, Some(figure))),
    );
    let mut differences = Vec::new();
    for metric in grid.metrics() {
        let format = |value| wording::value(metric, value);
        let plot = || MetricPlot::new(grid, metric, |cell| Estimate::of(cell, metric), &format);
        let limit = plot().limit();

        ranked.push((limit, plot().heat_map(own_point)));
        if grid.results.plan.profiles.len() == 1 {
            ranked.push((limit, plot().lines()));
        } else {
            let means = MetricPlot::new(grid, metric, |cell| Estimate::mean(cell, metric), &format);
            differences.push((limit, means.differences()));
        }
    }

    [ranked, differences]
        .into_iter()
        .flat_map(|figures| figures.into_iter().sorted_by_key(|(limit, _)| *limit))
        .filter_map(|(_, figure)| figure)
        .filter(|figure| !figure.panels.is_empty())
        .collect()
}

/// Returns the index of a cell's region in [`REGIONS`], as the value for a heat map.
fn region_number(cell: &CellResult) -> Option<f64> {
    let region = Region::of(cell)?;
    let index = REGIONS.iter().position(|&listed| listed == region)?;
    Some(index as f64)
}

/// Returns the swatch for a result of [`region_number`].
fn region_swatch(number: f64) -> Swatch {
    Swatch::of_region(REGIONS[number as usize])
}

/// Builds a heat map of the settings under which followers stay in the ISR, flap, or stay out. Returns `None` unless
/// two keys vary, or if [`Grid::has_regions`] is false.
fn regions(grid: &Grid<'_>, own_point: Option<&[usize]>) -> Option<Figure> {
    if !grid.has_regions() {
        return None;
    }

    let estimate = |cell: &CellResult| Estimate {
        value: region_number(cell),
        interval: None,
    };
    let format = |number: f64| format!("followers {}", region_swatch(number).name);
    // `MetricPlot` needs a metric, so `FLAPPED` is a placeholder. It only gives the figure a name and a title, which
    // are replaced below.
    let plot = MetricPlot::new(grid, Statistic::FLAPPED, estimate, &format);
    let mut map = plot.map(own_point, |number| Fill {
        colour: region_swatch(number).colour.into(),
        is_dark: false,
    })?;

    let entries = REGIONS.map(|region| Swatch::of_region(region).legend_entry());
    map.legend.splice(..0, entries);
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

/// Profiles whose results are equal in every cell.
struct ProfileGroup<'a> {
    names: Vec<&'a str>,
    /// The estimate of each cell, by the values of its keys.
    values: ByPoint<Estimate>,
}

impl ProfileGroup<'_> {
    /// Whether all cells have the same value, or no cell has a value.
    fn is_constant(&self) -> bool {
        self.values
            .values()
            .map(|estimate| estimate.value)
            .all_equal()
    }

    /// Returns the first value among the cells, or `None` if no cell has a value.
    fn first_value(&self) -> Option<f64> {
        self.values.values().find_map(|estimate| estimate.value)
    }
}

/// Builds a figure of one metric.
struct MetricPlot<'a> {
    grid: &'a Grid<'a>,
    metric: Statistic,
    /// Formats a value with its unit.
    format: &'a dyn Fn(f64) -> String,
    groups: Vec<ProfileGroup<'a>>,
    /// Sentences for the caption.
    notes: Vec<String>,
    /// The range of the values, extended to include 0.
    range: Extent,
    /// The lower and upper bound of each of the scenario's expectations for this metric that was checked in every cell.
    limits: Vec<Extent>,
}

impl<'a> MetricPlot<'a> {
    /// Collects the values of a metric. `estimate` reads the value of one cell.
    fn new(
        grid: &'a Grid<'a>,
        metric: Statistic,
        estimate: impl Fn(&CellResult) -> Estimate,
        format: &'a dyn Fn(f64) -> String,
    ) -> Self {
        let by_profile = grid.by_profile(&estimate).into_iter();
        let groups = by_profile
            .map(|(values, names)| ProfileGroup { names, values })
            .collect();

        let cells = &grid.results.cells;
        let range = extent(cells.iter().filter_map(|cell| estimate(cell).value));
        // A limit applies to the whole figure only if its expectation was checked in every cell.
        let expectations = grid.results.by_expectation().filter(|(_, totals)| {
            totals.iter().filter_map(|total| total.cell).dedup().count() == cells.len()
        });
        let limits = expectations
            .filter_map(|(expectation, _)| expectation.bounds(metric.metric()?.id))
            .collect();

        MetricPlot {
            grid,
            metric,
            format,
            groups,
            notes: Vec::new(),
            range,
            limits,
        }
    }

    fn is_beyond_limit(&self, value: f64) -> bool {
        self.limits
            .iter()
            .any(|&(low, high)| value < low || value > high)
    }

    /// Compares the values of all cells with the expected limits.
    fn limit(&self) -> Limit {
        let estimates = self.groups.iter().flat_map(|group| group.values.values());
        let mut values = estimates.filter_map(|estimate| estimate.value);
        if values.any(|value| self.is_beyond_limit(value)) {
            Limit::Exceeded
        } else if self.limits.is_empty() {
            Limit::Absent
        } else {
            Limit::Kept
        }
    }

    /// Whether the varied keys change the value under any profile.
    fn varies_with_keys(&self) -> bool {
        self.groups.iter().any(|group| !group.is_constant())
    }

    /// Returns the profile groups to draw. A group with the same value in all cells is drawn only for comparison: if
    /// another group varies, and all groups fit side by side.
    fn drawn_groups(&self) -> Vec<&ProfileGroup<'a>> {
        let mut groups = self
            .groups
            .iter()
            .filter(|group| group.first_value().is_some())
            .collect_vec();
        if groups.len() > COLUMNS || !self.varies_with_keys() {
            groups.retain(|group| !group.is_constant());
        }
        groups
    }

    /// Adds a sentence to the caption for each profile group that has the same value in all cells, because such a group
    /// may not be drawn.
    fn note_constant_groups(&mut self) {
        for group in self.groups.iter().filter(|group| group.is_constant()) {
            self.notes.push(format!(
                "Under {}, the result is the same everywhere: {}.",
                human::listed(&group.names),
                group
                    .first_value()
                    .map_or(NO_VALUE.name.into(), self.format)
            ));
        }
    }

    fn scale(&self) -> Scale {
        Scale::of(self.metric)
    }

    /// Returns the range of the values, or 0 to 1 if all are 0.
    fn scale_range(&self) -> Extent {
        let (low, high) = self.range;
        (low, if high > low { high } else { 1.0 })
    }

    /// Returns the finite ends of the expected limits.
    fn bounds(&self) -> impl Iterator<Item = f64> {
        self.limits
            .iter()
            .flat_map(|&(low, high)| [low, high])
            .filter(|bound| bound.is_finite())
            .dedup()
    }

    /// Returns the title of the y axis or the colour bar. It omits the unit, which the tick labels show.
    fn value_title(&self, aggregate: Aggregate) -> String {
        let is_maximum = matches!(aggregate, Aggregate::Usual) && wording::is_maximum(self.metric);
        match self.metric {
            Statistic::Share(_) => "percentage of runs".to_owned(),
            metric => wording::description(metric) + &self.grid.over_seeds(metric, is_maximum),
        }
    }

    /// Creates a figure whose file name starts with `prefix`. `skipped` counts the panels that were not built.
    fn figure(mut self, prefix: &str, panels: Vec<Panel>, skipped: usize) -> Figure {
        let (panels, omitted) = spread(panels, PANELS_MAX);
        let omitted = omitted + skipped;
        if omitted > 0 {
            self.notes
                .push(format!("{omitted} more panels are in cells.csv."));
        }

        // The axis labels describe the settings in words, so the caption gives their exact names.
        let reworded = self.grid.keys.iter().filter(|key| key.label != key.title);
        let keys = human::listed(reworded.map(|key| &key.title));
        if !keys.is_empty() {
            self.notes.push(format!("The sweep varies {keys}."));
        }

        Figure {
            name: format!("{prefix}-{}", self.metric.name()),
            title: wording::description(self.metric),
            panels,
            caption: self.notes,
            ..Figure::default()
        }
    }

    /// Builds a heat map of the metric, with a colour bar that starts and ends at round values.
    fn heat_map(self, own_point: Option<&[usize]>) -> Option<Figure> {
        let (low, high) = self.scale_range();
        let (step, format) = self.scale().step((low, high), VALUE_STEPS);
        // The ends of the colour bar, as multiples of `step`.
        let first = (low / step).floor();
        let last = (high / step).ceil();
        let fraction = |value: f64| (value / step - first) / (last - first);
        let ticks = (first as i32..=last as i32).map(|index| f64::from(index) * step);
        let colour_bar = ColourBar {
            title: self.value_title(Aggregate::Usual),
            ticks: ticks.map(|tick| (fraction(tick), format(tick))).collect(),
        };

        let paint = |value: f64| Fill {
            colour: heat(fraction(value)),
            is_dark: fraction(value) > DARK_FRACTION,
        };
        Some(Figure {
            colour_bar: Some(colour_bar),
            ..self.map(own_point, paint)?
        })
    }

    /// Builds a heat map with a panel for each profile group, or returns `None` unless two keys vary. `paint` chooses
    /// the background for a value. The cell at `own_point`, which has the scenario's original settings, gets a frame.
    fn map(mut self, own_point: Option<&[usize]>, paint: impl Fn(f64) -> Fill) -> Option<Figure> {
        let [up, across] = &self.grid.keys[..] else {
            return None;
        };
        let (y_title, y_labels) = up.axis(up.has_equal_ratios());
        let (x_title, x_labels) = across.axis(across.has_equal_ratios());

        // Rows are drawn from the top, so reverse them to make the key's values grow upwards.
        let rows = up.ascending().into_iter().rev().collect_vec();
        let y = Scale::categories(y_labels.into_iter().rev());
        let columns = across.ascending();
        let cell_height = (MAP_HEIGHT / rows.len() as f64).clamp(CELL_HEIGHT_MIN, CELL_HEIGHT_MAX);
        let height = cell_height * rows.len() as f64;

        let mut maps = Vec::new();
        for group in self.drawn_groups() {
            let mut cells = Vec::new();
            for (y, &row) in rows.iter().enumerate() {
                for (x, &column) in columns.iter().enumerate() {
                    let point = [row, column];
                    let value = estimate_at(&group.values, &point).value;
                    let is_marked = own_point == Some(&point[..]);
                    cells.push(self.cell((x as f64, y as f64), value, is_marked, &paint));
                }
            }

            let map = FigureRow {
                height,
                ..FigureRow::new(&y_title, y.clone(), cells)
            };
            maps.push((map, group.names.join(", ")));
        }
        let panels = grouped(maps)
            .into_iter()
            .map(|(row, names)| panel(names.join("; "), row))
            .collect();

        self.note_constant_groups();
        self.add_map_notes(across, up);
        let mut figure = Figure {
            x: Scale::categories(x_labels),
            x_title,
            x_range: (-0.5, columns.len() as f64 - 0.5),
            has_categories: across.numbers.is_none(),
            columns: COLUMNS,
            ..self.figure("heat-map", panels, 0)
        };
        add_map_legend(&mut figure);
        Some(figure)
    }

    /// Adds notes to the caption of a heat map: what the `*` on a value beyond its limit means, and which axes are not
    /// to scale.
    fn add_map_notes(&mut self, across: &AxisQuantity, up: &AxisQuantity) {
        if !self.limits.is_empty() {
            let bounds = human::listed(self.bounds().map(self.format));
            self.notes
                .push(format!("* Beyond the expected limit of {bounds}."));
        }
        for (name, key) in [("x", across), ("y", up)] {
            if !is_to_scale(key) {
                self.notes.push(format!("The {name} axis is not to scale."));
            }
        }
    }

    /// Builds one cell of a heat map. `is_marked` means that the cell has the scenario's original settings.
    fn cell(
        &self,
        at: (f64, f64),
        value: Option<f64>,
        is_marked: bool,
        paint: impl Fn(f64) -> Fill,
    ) -> Series {
        let (text, fill) = match value {
            None => (
                "–".to_owned(),
                Fill {
                    colour: NO_VALUE.colour.into(),
                    is_dark: false,
                },
            ),
            Some(value) if self.is_beyond_limit(value) => (
                (self.format)(value) + "*",
                Fill {
                    colour: BEYOND_LIMIT.colour.into(),
                    is_dark: true,
                },
            ),
            Some(value) => ((self.format)(value), paint(value)),
        };

        let data = Data::Cell {
            at,
            value,
            text,
            is_dark: fill.is_dark,
            is_marked,
        };
        Series::new("", &fill.colour, data)
    }

    /// Builds the plot of a line chart, with the expected limits.
    fn row(&self, aggregate: Aggregate, curves: impl Iterator<Item = Series>) -> FigureRow {
        let (_, highest) = self.range;
        let limits = || {
            self.bounds()
                .filter(move |&bound| bound <= LIMIT_MULTIPLE_MAX * highest)
        };
        let cap = limits().fold(INTERVAL_MULTIPLE_MAX * highest, f64::max);
        let limit_lines =
            limits().map(|bound| Series::new("expected limit", INK, Data::Limit(bound)));

        // The axis reaches the next round value.
        let (step, _) = self.scale().step(self.scale_range(), VALUE_STEPS);
        FigureRow {
            includes: (0.0, (highest / step).ceil() * step),
            height: 160.0,
            cap,
            ..FigureRow::new(
                &self.value_title(aggregate),
                self.scale(),
                curves.chain(limit_lines),
            )
        }
    }

    /// Builds the line chart of a sweep with a single profile. It has a line for each combination of values of the keys
    /// that are not on the x axis.
    fn lines(mut self) -> Option<Figure> {
        let axis = XAxis::of(self.grid);
        let group = *self.drawn_groups().first()?;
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
            group.names.join(", "),
            self.row(Aggregate::Usual, curves),
        )];

        self.note_constant_groups();
        let omitted = omitted + skipped;
        if omitted > 0 {
            self.notes
                .push(format!("{omitted} more lines are in cells.csv."));
        }
        let legend_title = axis.other_keys.iter().map(|key| &key.label).join("; ");
        Some(axis.finish(self.figure("lines", panels, 0), legend_title))
    }

    /// Returns the mean of each cell, by profile. Cells that differ only in their profile have consecutive numbers, so
    /// a cell's number modulo the number of profiles is the index of its profile.
    fn means(&self) -> Vec<ByPoint<Estimate>> {
        let results = self.grid.results;
        let profiles = &results.plan.profiles;
        let mut values = vec![ByPoint::new(); profiles.len()];
        for number in 0..results.plan.cells() {
            if let Some(cell) = results.cell(number) {
                values[number % profiles.len()].insert(
                    self.grid.point_of(number),
                    Estimate::mean(cell, self.metric),
                );
            }
        }
        values
    }

    /// Returns, by profile, each cell's mean difference from the cell with the same settings under the first profile.
    /// Runs with the same seed are compared.
    fn paired_differences(&self) -> Vec<ByPoint<Estimate>> {
        let results = self.grid.results;
        let profiles = &results.plan.profiles;
        let mut differences = vec![ByPoint::new(); profiles.len()];
        for comparison in &results.differences {
            let difference = comparison.difference(self.metric);
            let estimate = Estimate {
                value: difference.pairs.difference.mean(),
                interval: difference.interval.filter(|_| difference.pairs.differ()),
            };
            differences[comparison.cell % profiles.len()]
                .insert(self.grid.point_of(comparison.cell), estimate);
        }
        differences
    }

    /// Builds the line chart that compares profiles. The upper plot has each profile's means, and the lower plot has
    /// its differences from the first profile, paired by seed. Each combination of values of the keys that are not on
    /// the x axis has a panel.
    fn differences(mut self) -> Option<Figure> {
        let results = self.grid.results;
        let profiles = &results.plan.profiles;
        let means = self.means();
        let differences = self.paired_differences();

        // The figure would show one flat line if neither the profile nor a key changes the value.
        let profiles_differ = results
            .differences
            .iter()
            .any(|comparison| comparison.metric(self.metric).differ());
        if !profiles_differ && !self.varies_with_keys() {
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
                (0..shown)
                    .flat_map(|index| {
                        let estimates = axis.estimates(&lines[index], fixed);
                        axis.curve(profiles[index].name().to_owned(), &estimates, index, shown)
                    })
                    .collect::<Vec<_>>()
            };

            let mut rows = vec![self.row(Aggregate::Mean, curves(&means).into_iter())];
            let has_difference = differences[..shown]
                .iter()
                .flat_map(|line| axis.estimates(line, fixed))
                .any(is_not_zero);
            if has_difference {
                let (baseline_colour, _) = LINES[0];
                let mut series = vec![Series::new("", baseline_colour, Data::Limit(0.0))];
                series.extend(curves(&differences));
                rows.push(FigureRow {
                    height: 110.0,
                    ..FigureRow::new(&title, self.scale(), series)
                });
            }

            let settings = axis.other_keys.iter().zip(fixed);
            let mut settings =
                settings.map(|(key, &value)| format!("{} = {}", key.label, key.values[value]));
            Panel {
                title: settings.join(", "),
                rows,
                ..Panel::default()
            }
        });
        let panels = panels.collect_vec();

        let has_differences = |panel: &Panel| panel.rows.len() > 1;
        if panels.iter().any(has_differences) {
            self.notes
                .push("differences.csv has the plotted differences.".into());
        }
        if !panels.iter().all(has_differences) {
            self.notes
                .push("Differences between the profiles are not drawn where all are 0.".into());
        }
        if wording::is_maximum(self.metric) && results.plan.seeds.count > 1 {
            let maxima = results
                .cells
                .iter()
                .filter_map(|cell| cell.metric(self.metric).max());
            let (_, highest) = extent(maxima);
            let highest = (self.format)(highest);
            self.notes
                .push(format!("The highest value of a single run is {highest}."));
        }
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

/// The x axis of a line chart. If no key varies, the axis has a single unnamed category.
struct XAxis<'a> {
    /// The key on the axis, with its index among all varied keys.
    key: Option<(usize, &'a AxisQuantity)>,
    other_keys: Vec<&'a AxisQuantity>,
    /// The x of each value, in ascending order.
    x: Vec<f64>,
    is_logarithmic: bool,
    has_categories: bool,
}

impl<'a> XAxis<'a> {
    /// Chooses the key for the axis. Prefers the last key that has several numeric values.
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

    /// Returns the estimate for each value on the axis. `fixed` selects one value of each other key, by its index.
    fn estimates(&self, values: &ByPoint<Estimate>, fixed: &[usize]) -> Vec<Estimate> {
        let at = |point: &[usize]| estimate_at(values, point);
        let Some((position, key)) = self.key else {
            return vec![at(&[])];
        };
        let (before, after) = fixed.split_at(position);
        key.ascending()
            .into_iter()
            .map(|value| at(&[before, &[value], after].concat()))
            .collect()
    }

    /// Returns the error bars, the line and the dots of one curve. The plot has `count` curves, and `index` says which
    /// curve this is.
    fn curve(
        &self,
        name: String,
        estimates: &[Estimate],
        index: usize,
        count: usize,
    ) -> [Series; 3] {
        let room = CATEGORY_SHARE / count as f64;
        let shift = if self.has_categories {
            shift_in_category(index, count)
        } else {
            0.0
        };

        let mut bars = Vec::new();
        let mut dots = Vec::new();
        let mut line = Vec::new();
        for (&tick, estimate) in self.x.iter().zip(estimates) {
            let x = tick + shift;
            bars.extend(estimate.interval.map(|interval| ErrorBar {
                x,
                low: interval.low,
                high: interval.high,
            }));
            dots.extend(estimate.value.map(|value| (x, value)));

            if self.has_categories {
                // A line must not connect categories. So each category gets a short horizontal line, and then a point
                // without a value, which breaks the line.
                let half = LEVEL_HALF_WIDTH * room;
                line.push((x - half, estimate.value));
                line.push((x + half, estimate.value));
                line.push((x, None));
            } else {
                line.push((x, estimate.value));
            }
        }

        let (colour, dash) = LINES[index];
        [
            Series::new("", colour, Data::Intervals(bars)),
            Series::line(name, (colour, dash), line),
            Series::new("", colour, Data::Points(Marker::Dot, dots)),
        ]
    }

    /// Adds the x axis and the legend to a figure, and notes on overlapping lines and error bars to its caption.
    fn finish(self, mut figure: Figure, legend_title: String) -> Figure {
        let lines = figure.series().filter(|series| series.is_named_line());
        let legend = lines.unique_by(|line| &line.name).cloned().collect_vec();

        let are_equal = |[first, second]: [&Series; 2]| {
            matches!(first.data, Data::Points(..)) && first.data == second.data
        };
        let has_equal_lines = figure
            .rows()
            .any(|row| row.series.iter().array_combinations().any(are_equal));
        if has_equal_lines {
            figure
                .caption
                .push("Some lines are equal, and cover each other.".into());
        }
        let mut bars = 0;
        let mut dots = 0;
        for series in figure.series() {
            match &series.data {
                Data::Intervals(list) => bars += list.len(),
                Data::Points(_, list) => dots += list.len(),
                _ => {}
            }
        }
        if bars > 0 {
            figure
                .caption
                .push("Error bars are 95 % confidence intervals.".into());
        }
        if (1..dots).contains(&bars) {
            figure
                .caption
                .push("A point has none if its seeds are equal, or too few of them vary.".into());
        }

        let (mut x_title, mut labels) = match self.key {
            Some((_, key)) => key.axis(self.is_logarithmic),
            None => (String::new(), vec![String::new()]),
        };
        // Without a key, the names of the curves label the axis.
        let mut x_ticks = self.key.is_none().then(|| {
            let lines = legend.iter().enumerate();
            let ticks = lines
                .map(|(index, line)| (shift_in_category(index, legend.len()), line.name.clone()));
            ticks.collect()
        });
        if let Some((_, key)) = self.key
            && let Some((title, ticks)) = key.round_axis(self.is_logarithmic)
        {
            let position = |value| {
                if self.is_logarithmic {
                    libm::log10(value)
                } else {
                    value
                }
            };
            let ticks = ticks
                .into_iter()
                .map(|(value, label)| (position(value), label));
            x_ticks = Some(ticks.collect());

            // The axis title gives the unit of the ticks. The values shown on mouse hover may need a different unit, so
            // each keeps its own unit.
            x_title = title;
            labels = key
                .ascending()
                .into_iter()
                .map(|index| key.values[index].clone())
                .collect();
        }

        let first = self.x[0];
        let last = self.x[self.x.len() - 1];
        // The padding keeps the outer points off the edges. A category needs half its width.
        let padding = if last > first && !self.has_categories {
            (last - first) * 0.03
        } else {
            0.5
        };
        Figure {
            x: Scale::Named(self.x.into_iter().zip(labels).collect()),
            x_ticks,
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

/// Returns the distance of a curve from the middle of its category, in which `count` curves stand side by side.
fn shift_in_category(index: usize, count: usize) -> f64 {
    CATEGORY_SHARE / count as f64 * (index as f64 - (count - 1) as f64 / 2.0)
}

/// Returns the estimate of the cell at `point`, or an empty estimate if that cell has no result.
fn estimate_at(values: &ByPoint<Estimate>, point: &[usize]) -> Estimate {
    values.get(point).copied().unwrap_or_default()
}

/// Whether the estimate of a difference, or its confidence interval, is not 0. The runs of two profiles can differ for
/// single seeds although their mean difference is 0.
fn is_not_zero(estimate: Estimate) -> bool {
    let has_width = estimate
        .interval
        .is_some_and(|interval| interval.low < interval.high);
    has_width || estimate.value.is_some_and(|value| value != 0.0)
}

/// Whether an axis with evenly spaced cells is to scale for a key: its values have equal ratios (1, 2, 4), or nearly
/// equal steps (10, 20, 30).
fn is_to_scale(key: &AxisQuantity) -> bool {
    key.has_equal_ratios()
        || key
            .numbers
            .iter()
            .flatten()
            .copied()
            .sorted_by(f64::total_cmp)
            .tuple_windows()
            .map(|(low, middle, high)| (high - middle) / (middle - low))
            .all(|ratio| (ratio - 1.0).abs() < STEP_TOLERANCE)
}

/// Adds legend entries for the special cells that a heat map has: cells beyond a limit, cells without a value, and the
/// framed cell with the scenario's original settings.
fn add_map_legend(figure: &mut Figure) {
    let mut entries = Vec::new();
    for swatch in [BEYOND_LIMIT, NO_VALUE] {
        if figure.series().any(|cell| cell.colour == swatch.colour) {
            entries.push(swatch.legend_entry());
        }
    }
    if let Some(cell) = figure.series().find(|cell| cell.is_marked_cell()) {
        let name = "the scenario's original setting";
        entries.push(Series::new(name, "#ffffff", cell.data.clone()));
    }
    figure.legend.extend(entries);
}

fn panel(title: String, row: FigureRow) -> Panel {
    Panel {
        title,
        rows: vec![row],
        ..Panel::default()
    }
}

/// Returns up to [`COMBINATIONS_MAX`] combinations of the keys' values, chosen by [`spread`], and the number of omitted
/// combinations. A combination has the index of one value of each key. Without keys there is a single, empty
/// combination.
fn combinations<'a>(keys: impl IntoIterator<Item = &'a AxisQuantity>) -> (Vec<Vec<usize>>, usize) {
    let values = keys.into_iter().map(AxisQuantity::ascending);
    spread(values.multi_cartesian_product().collect(), COMBINATIONS_MAX)
}

/// Returns the x of each of a key's values in ascending order, and whether the axis is logarithmic.
///
/// The axis is logarithmic if the values are positive, and either span a factor above [`LINEAR_FACTOR_MAX`] or have
/// equal ratios. Values that are not numbers are evenly spaced.
fn positions(key: &AxisQuantity) -> (Vec<f64>, bool) {
    let Some(numbers) = key.numbers.as_ref().filter(|numbers| numbers.len() > 1) else {
        return (
            (0..key.values.len()).map(|rank| rank as f64).collect(),
            false,
        );
    };

    let x = key
        .ascending()
        .into_iter()
        .map(|index| numbers[index])
        .collect_vec();
    match x[..] {
        [low, .., high]
            if low > 0.0 && (high > LINEAR_FACTOR_MAX * low || key.has_equal_ratios()) =>
        {
            (x.into_iter().map(libm::log10).collect(), true)
        }
        _ => (x, false),
    }
}
