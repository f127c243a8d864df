//! The figures of a sweep: a heat map over the last two varied keys, and lines over the last numeric one.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds. `shrunk` is the share
//! of runs in which a replica left the ISR, and `flapped` the share in which one left and came
//! back.

use std::collections::BTreeMap;

use isrlab_runner::{CellResult, Results, Statistic};
use isrlab_sim::summary::metric::Unit;
use itertools::Itertools;

use super::chart::heat;
use super::model::{ALL, Data, Figure, INK, LINES, Marker, Panel, Row, Series, Span, extent};
use super::scale::Scale;
use crate::grid::{Estimate, Grid, Quantity};
use crate::group::grouped;
use crate::{human, wording};

const PANELS_MAX: usize = 12;
/// The number of panels in a row.
const COLUMNS: usize = 3;
const REGIONS: [&str; 3] = ["in the ISR", "flapping", "out for good"];

/// Builds the heat maps and the line charts of a sweep. A metric that is equal in all cells of each profile gets none.
pub(super) fn figures(grid: &Grid<'_>) -> Vec<Figure> {
    let figures = grid.metrics().into_iter().flat_map(|metric| {
        let format = |value| wording::value(metric, value);
        let plot = || MetricPlot::new(grid, metric, |cell| Estimate::of(cell, metric), &format);
        [plot().heat_map(), plot().lines()]
    });
    figures
        .chain([regions(grid)])
        .flatten()
        .filter(|figure| !figure.panels.is_empty())
        .collect()
}

/// Builds a map of where replicas stay in the ISR, flap, or leave it for good. Returns `None` with fewer than two varied keys.
///
/// Under a fault, a replica that leaves and returns is not flapping. The map then needs `--plot flapped`.
fn regions(grid: &Grid<'_>) -> Option<Figure> {
    let plan = &grid.results.plan;
    if !plan.scenario.file().faults.is_empty() && !plan.plots.contains(&Statistic::FLAPPED) {
        return None;
    }
    // The value is an index into `REGIONS`.
    let region = |cell: &CellResult| {
        let [shrunk, flapped] =
            [Statistic::SHRUNK, Statistic::FLAPPED].map(|it| cell.metric(it).mean().unwrap_or(0.0));
        let region = match (shrunk > 0.5, flapped > shrunk / 2.0) {
            (false, _) => 0.0,
            (true, true) => 1.0,
            (true, false) => 2.0,
        };
        Estimate {
            value: Some(region),
            interval: None,
        }
    };
    let format = |region: f64| REGIONS[region as usize].into();
    let mut plot = MetricPlot {
        range: (0.0, 2.0),
        name: "regions",
        ..MetricPlot::new(grid, Statistic::FLAPPED, region, &format)
    };
    plot.notes.push(
        "In the ISR: at most half of the runs had a removal. Flapping: in most runs with a removal, a replica came back.".into(),
    );
    // The legend names the regions, so the cells need no text.
    plot.format = &|_| String::new();
    Some(Figure {
        title: "where replicas stay in the ISR, flap, or leave it for good".into(),
        legend: REGIONS
            .iter()
            .zip([0.0, 0.5, 1.0])
            .map(|(name, share)| swatch(name, share))
            .collect(),
        ..plot.heat_map()?
    })
}

/// Profiles whose results are equal in every cell.
struct ProfileGroup {
    /// Separated by commas.
    names: String,
    /// By the coordinates of the cell: the index of each key's value.
    values: BTreeMap<Vec<usize>, Estimate>,
    /// Whether the mean is the same in every cell.
    is_constant: bool,
}

/// Builds a figure of one metric.
struct MetricPlot<'a> {
    grid: &'a Grid<'a>,
    metric: Statistic,
    /// The last part of the figure's name.
    name: &'a str,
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
            notes.extend(
                constant.flatten().map(|value| {
                    format!("Under {} always {}.", human::listed(&names), format(value))
                }),
            );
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
        let Results {
            plan,
            cells,
            checks,
            ..
        } = grid.results;
        let range = extent(cells.iter().filter_map(|cell| estimate(cell).value));
        let expectations = plan.scenario.expectations().iter().filter(|it| {
            let checked = checks
                .iter()
                .filter(|total| total.check.name == it.sentence());
            checked.filter_map(|total| total.cell).dedup().count() == cells.len()
        });
        let limits = expectations
            .filter_map(|it| it.bounds(metric.metric()?.id))
            .collect();
        MetricPlot {
            grid,
            metric,
            name: metric.name(),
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

    fn bounds(&self) -> impl Iterator<Item = f64> {
        self.limits
            .iter()
            .flat_map(|it| [it.0, it.1])
            .filter(|it| it.is_finite())
            .dedup()
    }

    /// `skipped` counts the panels that were not built.
    fn figure(
        mut self,
        kind: &str,
        across: &Quantity,
        panels: Vec<Panel>,
        skipped: usize,
    ) -> Figure {
        let (panels, omitted) = spread(panels, PANELS_MAX);
        if let omitted @ 1.. = omitted + skipped {
            self.notes
                .push(format!("{omitted} more panels are in cells.csv."));
        }
        Figure {
            name: format!("{kind}-{}", self.name),
            title: self.grid.title(self.metric),
            x_title: across.title.clone(),
            columns: COLUMNS,
            panels,
            caption: self.notes,
            ..Figure::default()
        }
    }

    /// Draws a panel for each profile group and each combination of the keys before the last two. Equal panels are merged.
    fn heat_map(mut self) -> Option<Figure> {
        let (other_keys, [down, across]) = self.grid.keys.split_last_chunk()?;
        let rows = down.ascending();
        let columns = across.ascending();
        let (low, high) = self.range;
        // The colour scale ends at round values.
        let high = if high > low { high } else { 1.0 };
        let (step, _) = self.scale().step((low, high), 6.0);
        let first = (low / step).floor();
        let last = (high / step).ceil();
        self.range = (first * step, last * step);
        let legend = (first as i32..=last as i32).map(f64::from);
        let legend = legend
            .map(|it| swatch(&(self.format)(it * step), (it - first) / (last - first)))
            .collect();
        let labels = |key: &Quantity, order: &[usize]| {
            Scale::categories(order.iter().map(|&it| key.values[it].clone()))
        };
        let height = (220.0 / rows.len() as f64).clamp(5.0, 30.0) * rows.len() as f64;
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
                    self.cell(
                        (x as f64, y as f64),
                        group.at(&[fixed, &[row, column]]).value,
                    )
                });
                let settings = other_keys
                    .iter()
                    .zip(fixed)
                    .map(|(key, &value)| format!(", {} {}", key.title, key.values[value]))
                    .join("");
                (
                    Row {
                        height,
                        ..Row::new(&down.title, labels(down, &rows), cells)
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
        Some(Figure {
            x: labels(across, &columns),
            x_range: (-0.5, columns.len() as f64 - 0.5),
            legend,
            ..self.figure("heat-map", across, panels, skipped)
        })
    }

    fn cell(&self, at: (f64, f64), value: Option<f64>) -> Series {
        let data = |text, is_dark| Data::Cell {
            at,
            value,
            text,
            is_dark,
        };
        let Some(value) = value else {
            return Series::new("no value", "#f0a860", data("–".into(), false));
        };
        let share = (value - self.range.0) / (self.range.1 - self.range.0).max(f64::MIN_POSITIVE);
        let is_beyond = self.limits.iter().any(|it| value < it.0 || value > it.1);
        Series::new(
            "",
            &heat(share),
            data(
                (self.format)(value) + if is_beyond { "*" } else { "" },
                share > 0.55,
            ),
        )
    }

    /// Draws a panel for each profile group, with a line for each combination of the keys that are not on the x axis.
    /// With one key, it draws one panel with a line for each group.
    fn lines(mut self) -> Option<Figure> {
        let mut other_keys = self.grid.keys.iter().collect_vec();
        let axis = other_keys
            .iter()
            .position_max_by_key(|key| (key.values.len() > 1, key.numbers.is_some()))?;
        let across = other_keys.remove(axis);
        let order = across.ascending();
        let (x, is_logarithmic) = positions(across);
        let mut title = wording::label(self.metric).to_owned();
        if !other_keys.is_empty() {
            // A note describes the constant groups.
            self.groups.retain(|group| !group.is_constant);
            title += &format!(
                ", for each {}",
                human::listed(other_keys.iter().map(|it| &it.title))
            );
        }
        let (combinations, skipped) = combinations(other_keys.iter().copied());
        let (mut panels, mut omitted) = (Vec::new(), 0);
        for groups in self.groups.chunks(if other_keys.is_empty() {
            LINES.len()
        } else {
            1
        }) {
            // Equal lines are drawn once.
            let lines = grouped(groups.iter().cartesian_product(&combinations).map(
                |(group, fixed)| {
                    let name = match groups.len() {
                        1 => other_keys
                            .iter()
                            .zip(fixed)
                            .map(|(key, &value)| &key.values[value])
                            .join("; "),
                        _ => group.names.clone(),
                    };
                    (
                        order
                            .iter()
                            .map(|&value| group.at(&[&fixed[..axis], &[value], &fixed[axis..]]))
                            .collect_vec(),
                        name,
                    )
                },
            ));
            let (lines, more) = spread(lines, LINES.len());
            omitted += more + skipped;
            let series = lines
                .iter()
                .enumerate()
                .flat_map(|(index, (estimates, names))| {
                    let place = across.numbers.is_none().then_some((index, lines.len()));
                    curve(names.join(", "), LINES[index], &x, estimates, place)
                });
            // A limit far above all values would flatten them.
            let limits = || self.bounds().filter(|&it| it <= 4.0 * self.range.1);
            // So would the wide intervals of a few seeds.
            let cap = limits().fold(2.0 * self.range.1, f64::max);
            let limits = limits().map(|it| Series::new("expected limit", INK, Data::Limit(it)));
            let row = Row {
                height: 160.0,
                cap,
                ..Row::new(&title, self.scale(), series.chain(limits))
            };
            panels.push(panel(groups.iter().map(|it| &it.names).join("; "), row));
        }
        let has_intervals = self
            .groups
            .iter()
            .flat_map(|it| it.values.values())
            .any(|it| it.interval.is_some());
        if omitted > 0 {
            self.notes
                .push(format!("{omitted} more lines are in cells.csv."));
        }
        if has_intervals {
            self.notes.push("Error bars are 95 % intervals.".into());
        }
        if is_logarithmic {
            self.notes.push("The x axis is logarithmic.".into());
        }
        let (first, last) = (*x.first()?, *x.last()?);
        let padding = if last > first && across.numbers.is_some() {
            (last - first) * 0.03
        } else {
            0.5
        };
        Some(Figure {
            x: Scale::Named(
                x.into_iter()
                    .zip(order.iter().map(|&it| across.values[it].clone()))
                    .collect(),
            ),
            x_range: (first - padding, last + padding),
            columns: 2,
            ..self.figure("lines", across, panels, 0)
        })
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

fn swatch(name: &str, share: f64) -> Series {
    Series::new(name, &heat(share), Data::Spans(ALL, Vec::new()))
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
/// a factor of more than 20. Values that are not numbers are evenly spaced.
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
        [low, .., high] if low > 0.0 && high > 20.0 * low => {
            (x.into_iter().map(libm::log10).collect(), true)
        }
        _ => (x, false),
    }
}
