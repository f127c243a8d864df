//! The figures of a sweep: a heat map over the last two varied keys, and lines over the last one.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds. `shrunk` is the share
//! of runs in which a replica left the ISR, and `flapped` the share in which one left and came
//! back.

use std::collections::BTreeMap;

use isrlab_runner::CellResult;
use itertools::Itertools;

use super::{
    Data, Figure, Interpolation, LegendEntry, Mark, Panel, Scale, ScaleKind, Shape, Style, Subplot,
    Unit, palette, provenance,
};
use crate::grid::{Estimate, Grid, Quantity};
use crate::group::grouped;
use crate::human;
use crate::wording;

const PANELS_MAX: usize = 12;
/// The number of panels in a row.
const COLUMNS: usize = 3;
/// The maximum number of lines in one panel.
const LINES_MAX: usize = 8;
/// The height of a line chart, in points.
const LINES_HEIGHT: f64 = 100.0;

/// The label and the colour of each region in the map of regions.
const REGIONS: [(&str, &str); 3] = [
    ("in the ISR", "m0"),
    ("flapping", "m2"),
    ("out for good", "m4"),
];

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
    if !plan.scenario.file().faults.is_empty() && !plan.plots.contains(&"flapped") {
        return None;
    }
    // The value is an index into `REGIONS`.
    let region = |cell: &CellResult| {
        let [shrunk, flapped] =
            ["shrunk", "flapped"].map(|name| cell.metric(name).mean().unwrap_or(0.0));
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
    let format = |region: f64| REGIONS[region as usize].0.into();
    let mut plot = MetricPlot {
        high: 2.0,
        ..MetricPlot::new(grid, "regions", region, &format)
    };
    plot.notes.push(
        "In the ISR: at most half of the runs had a removal. Flapping: in most runs with a removal, a replica came back.".into(),
    );
    // The legend names the regions, so the cells need no text.
    plot.format = &|_| String::new();
    let subject = "where replicas stay in the ISR, flap, or leave it for good";
    Some(Figure {
        title: format!("{}: {subject}", plan.scenario.name()),
        description: format!("A map of {subject}."),
        legend: REGIONS
            .map(|(text, colour)| Style::new(colour, Shape::Band).labelled(text))
            .into(),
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
    metric: &'a str,
    format: &'a dyn Fn(f64) -> String,
    /// A note describes each group whose mean is the same in every cell. Such groups are here only
    /// for comparison with one that varies, and only if all fit into one row.
    groups: Vec<ProfileGroup>,
    /// Sentences for the caption.
    notes: Vec<String>,
    /// The range of the means, extended to include 0.
    low: f64,
    high: f64,
}

impl<'a> MetricPlot<'a> {
    fn new(
        grid: &'a Grid<'a>,
        metric: &'a str,
        estimate: impl Fn(&CellResult) -> Estimate,
        format: &'a dyn Fn(f64) -> String,
    ) -> Self {
        let profiles = grid.by_profile().into_iter().map(|(profile, cells)| {
            (
                BTreeMap::from_iter(cells.iter().map(|cell| (grid.point(cell), estimate(cell)))),
                profile,
            )
        });
        let (mut groups, mut notes) = (Vec::new(), Vec::new());
        for (values, names) in grouped(profiles) {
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
        let values = || {
            grid.results
                .cells
                .iter()
                .filter_map(|cell| estimate(cell).value)
        };
        let [low, high] = [f64::min, f64::max].map(|extreme| values().fold(0.0, extreme));
        MetricPlot {
            grid,
            metric,
            format,
            groups,
            notes,
            low,
            high,
        }
    }

    fn estimates(&self) -> impl Iterator<Item = &Estimate> {
        self.groups.iter().flat_map(|group| group.values.values())
    }

    fn figure(
        mut self,
        kind: &str,
        x: Scale,
        legend: Vec<LegendEntry>,
        mut panels: Vec<Panel>,
    ) -> Figure {
        let plan = &self.grid.results.plan;
        if panels.len() > PANELS_MAX {
            self.notes.push(format!(
                "{} more panels are in cells.csv.",
                panels.split_off(PANELS_MAX).len()
            ));
        }
        self.notes.push(provenance(
            plan,
            &human::seeds(plan.seeds.first, plan.seeds.count),
        ));
        let meaning = self.grid.title(self.metric);
        Figure {
            name: format!("{kind}-{}", self.metric),
            title: format!("{}: {meaning}", plan.scenario.name()),
            description: format!("{meaning} over {}.", x.title),
            x,
            legend,
            columns: panels.len().clamp(1, COLUMNS),
            panels,
            caption: self.notes.join(" "),
        }
    }

    /// Draws a panel for each profile group and each combination of the keys before the last two.
    fn heat_map(self) -> Option<Figure> {
        let (other_keys, [down, across]) = self.grid.keys.split_last_chunk()?;
        let (mut rows, columns) = (down.ascending(), across.ascending());
        // The highest value is at the top, as on any y axis.
        rows.reverse();
        let height = (160.0 / rows.len() as f64).clamp(4.0, 20.0) * rows.len() as f64;
        let panels = self
            .groups
            .iter()
            .cartesian_product(combinations(other_keys))
            .map(|(group, fixed)| {
                let mean = |row, column| {
                    group
                        .values
                        .get(&[&fixed[..], &[row, column]].concat())?
                        .value
                };
                let values = rows
                    .iter()
                    .map(|&row| {
                        columns
                            .iter()
                            .map(|&column| mean(row, column))
                            .collect_vec()
                    })
                    .collect_vec();
                let texts = values
                    .iter()
                    .map(|row| {
                        row.iter()
                            .map(|value| value.map_or(String::new(), self.format))
                            .collect()
                    })
                    .collect();
                let cells = Style::new("m2", Shape::Band).mark(
                    "",
                    Data::Cells {
                        values,
                        texts,
                        low: self.low,
                        high: self.high,
                    },
                );
                let y = Scale::lanes(rows.iter().map(|&row| down.values[row].clone()));
                let settings = other_keys
                    .iter()
                    .zip(&fixed)
                    .map(|(key, &value)| format!(", {} {}", key.title, key.values[value]))
                    .join("");
                panel(
                    group.names.clone() + &settings,
                    Subplot::new(&down.title, height, y, [cells]),
                )
            });
        let panels = panels.collect();
        let x = Scale::categories(columns.iter().map(|&column| across.values[column].clone()))
            .titled(&across.title);
        let legend = palette::HEAT_STOPS
            .iter()
            .zip(0..)
            .filter(|_| self.high > self.low)
            .map(|(colour, stop)| {
                Style::new(colour, Shape::Band).labelled((self.format)(
                    self.low + (self.high - self.low) * f64::from(stop) / 4.0,
                ))
            });
        let has_gaps = self.estimates().any(|it| it.value.is_none());
        let gaps = has_gaps.then(|| palette::NO_VALUE.labelled("no value"));
        let legend = legend.chain(gaps).collect();
        Some(self.figure("heat-map", x, legend, panels))
    }

    /// Draws a panel for each profile group, with a line for each combination of the keys before the last.
    /// With one key, it draws one panel with a line for each group.
    fn lines(mut self) -> Option<Figure> {
        let (metric, (across, other_keys)) = (self.metric, self.grid.keys.split_last()?);
        let (order, x_scale) = (across.ascending(), x_scale(across));
        let x = x_scale.ticks.iter().map(|(x, _)| *x).collect_vec();
        let unit = match wording::unit(metric) {
            "ms" => Unit::Time,
            "share" => Unit::Share,
            _ => Unit::Count,
        };
        let y_scale = Scale::linear(
            unit,
            self.low,
            self.estimates()
                .filter_map(|it| Some(it.interval?.high))
                .fold(self.high, f64::max)
                * 1.05,
        );
        let title = other_keys.last().map_or(String::new(), |key| {
            format!("a line for each {}", key.title)
        });
        let (mut panels, mut omitted) = (Vec::new(), 0);
        let groups_per_panel = if other_keys.is_empty() { LINES_MAX } else { 1 };
        for groups in self.groups.chunks(groups_per_panel) {
            let series = groups.iter().cartesian_product(combinations(other_keys));
            // Equal lines are drawn once.
            let lines = grouped(series.map(|(group, fixed)| {
                let points = order.iter().map(|&value| {
                    group
                        .values
                        .get(&[&fixed[..], &[value]].concat())
                        .copied()
                        .unwrap_or_default()
                });
                let mut values =
                    (other_keys.iter().zip(&fixed)).map(|(key, &value)| &key.values[value]);
                let name = match groups.len() {
                    1 => values.join(", "),
                    _ => group.names.clone(),
                };
                (points.collect_vec(), name)
            }));
            omitted += lines.len().saturating_sub(LINES_MAX);
            let marks = lines.iter().take(LINES_MAX).enumerate();
            let marks = marks.flat_map(|(index, (points, names))| {
                line_marks(palette::series(index), names, &x, points)
            });
            panels.push(panel(
                groups.iter().map(|group| &group.names).join("; "),
                Subplot::new(&title, LINES_HEIGHT, y_scale.clone(), marks),
            ));
        }
        if omitted > 0 {
            self.notes
                .push(format!("{omitted} more lines are in cells.csv."));
        }
        if self.estimates().any(|it| it.interval.is_some()) {
            self.notes.push("Bands are 95 % intervals.".into());
        }
        Some(self.figure("lines", x_scale, Vec::new(), panels))
    }
}

/// Returns the confidence band, unless it is empty, and the line of the means.
fn line_marks(style: Style, names: &[String], x: &[f64], points: &[Estimate]) -> Vec<Mark> {
    let (band_x, (low, high)): (Vec<f64>, (Vec<f64>, Vec<f64>)) = x
        .iter()
        .zip(points)
        .filter_map(|(&x, point)| Some((x, (point.interval?.low, point.interval?.high))))
        .unzip();
    let band = (low != high).then(|| {
        style.mark(
            "",
            Data::Between {
                x: band_x,
                low,
                high,
            },
        )
    });
    let name = match names {
        [first, _, .., last] => format!("{first} … {last}"),
        names => names.join(", "),
    };
    let y = points.iter().map(|point| point.value).collect();
    band.into_iter()
        .chain([style.mark(
            name,
            Data::Line {
                x: x.to_vec(),
                y,
                interpolation: Interpolation::Linear,
            },
        )])
        .collect()
}

fn panel(title: String, subplot: Subplot) -> Panel {
    Panel {
        title,
        subplots: vec![subplot],
        in_svg: true,
        ..Panel::default()
    }
}

/// Returns the combinations of the keys' value indexes, up to `10 * PANELS_MAX` of them.
/// Without keys there is one combination, which is empty.
fn combinations(keys: &[Quantity]) -> Vec<Vec<usize>> {
    keys.iter()
        .map(|key| 0..key.values.len())
        .multi_cartesian_product()
        .take(10 * PANELS_MAX)
        .collect()
}

/// Returns an axis with a tick for each value. It is logarithmic if the values span a factor of more than 20.
/// Values that are not numbers are evenly spaced.
fn x_scale(key: &Quantity) -> Scale {
    let numbers = key.numbers.as_ref().filter(|numbers| numbers.len() > 1);
    let tick = |(rank, value): (usize, usize)| {
        (
            numbers.map_or(rank as f64, |numbers| numbers[value]),
            key.values[value].clone(),
        )
    };
    let ticks = key
        .ascending()
        .into_iter()
        .enumerate()
        .map(tick)
        .collect_vec();
    let (low, high) = (ticks[0].0, ticks[ticks.len() - 1].0);
    let kind = if low > 0.0 && high / low > 20.0 {
        ScaleKind::Log
    } else {
        ScaleKind::Linear
    };
    Scale {
        kind,
        ticks,
        ..Scale::linear(Unit::Count, low, high).titled(&key.title)
    }
}
