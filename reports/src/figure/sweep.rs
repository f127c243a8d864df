//! The figures of a sweep: a heat map over the last two varied keys, and lines over the last one.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds. `shrunk` is the share
//! of runs in which a replica left the ISR, and `flapped` the share in which one left and came
//! back.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::{
    Data, Figure, Interpolation, LegendEntry, Mark, Panel, Scale, ScaleKind, Shape, Style, Subplot,
    TRADE_OFF, Unit, palette, provenance,
};
use crate::group::grouped;
use crate::human;
use crate::sweep_report::{MetricColumns, Quantity, SweepReport};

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

/// Returns the names of the SVG files of a complete sweep that varies `keys` keys and plots the metrics `plots`.
pub fn sweep_files(plots: &[String], keys: usize, has_regions: bool) -> Vec<String> {
    let kinds = [("heat-map", keys > 1), ("lines", keys > 0)]
        .into_iter()
        .filter(|(_, is_drawn)| *is_drawn);
    let names = plots
        .iter()
        .cartesian_product(kinds)
        .map(|(metric, (kind, _))| format!("{kind}-{metric}.svg"));
    let has_trade_off = keys > 0 && plots.iter().any(|metric| metric == "recovery_ms");
    names
        .chain(has_trade_off.then(|| format!("{TRADE_OFF}.svg")))
        .chain(has_regions.then(|| "heat-map-regions.svg".into()))
        .collect()
}

/// Builds the heat maps and the line charts of a sweep.
pub(super) fn figures(report: &SweepReport, has_regions: bool) -> Vec<Figure> {
    let figures = report
        .manifest
        .plots
        .iter()
        .filter_map(|name| report.metric(name))
        .flat_map(|metric| {
            let format = |value| metric.format(value);
            [
                MetricPlot::new(report, metric, &format).heat_map(),
                MetricPlot::new(report, metric, &format).lines(),
            ]
        });
    figures
        .chain(has_regions.then(|| regions(report)))
        .flatten()
        .collect()
}

/// Builds a map of where replicas stay in the ISR, flap, or leave it for good. Returns `None` with fewer than two
/// varied keys.
pub fn regions(report: &SweepReport) -> Option<Figure> {
    let (shrunk, flapped) = (report.metric("shrunk")?, report.metric("flapped")?);
    // Maps the shares of runs with a shrink and with a flap to an index into `REGIONS`.
    let region = |(&shrunk, &flapped): (&f64, &f64)| match (shrunk > 0.5, flapped > shrunk / 2.0) {
        (false, _) => 0.0,
        (true, true) => 1.0,
        (true, false) => 2.0,
    };
    let mean = shrunk
        .mean
        .iter()
        .zip(&flapped.mean)
        .map(region)
        .collect_vec();
    let metric = MetricColumns {
        name: "regions".into(),
        low: mean.clone(),
        high: mean.clone(),
        mean,
        ..Default::default()
    };
    let format = |region: f64| REGIONS[region as usize].0.into();
    let mut plot = MetricPlot {
        high: 2.0,
        ..MetricPlot::new(report, &metric, &format)
    };
    plot.notes.push(
        "In the ISR: at most half of the runs had a removal. Flapping: in most runs with a removal, a replica came back.".into(),
    );
    // The legend names the regions, so the cells need no text.
    plot.format = &|_| String::new();
    let subject = "where replicas stay in the ISR, flap, or leave it for good";
    Some(Figure {
        title: format!("{}: {subject}", report.manifest.scenario),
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
    /// Maps a cell's coordinates (the index of each key's value) to its index in the vectors of
    /// [`MetricColumns`].
    indexes: BTreeMap<Vec<usize>, usize>,
    /// Whether the mean is the same in every cell.
    is_constant: bool,
}

/// Builds a figure of one metric.
struct MetricPlot<'a> {
    report: &'a SweepReport,
    metric: &'a MetricColumns,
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
        report: &'a SweepReport,
        metric: &'a MetricColumns,
        format: &'a dyn Fn(f64) -> String,
    ) -> Self {
        let point = |index: usize| report.point(report.cells[index]);
        let profiles = report
            .manifest
            .profiles
            .iter()
            .enumerate()
            .map(|(profile, name)| {
                // Compare bit patterns, because NaN is not equal to itself.
                let values = |index: usize| {
                    (
                        point(index),
                        [metric.mean[index], metric.low[index], metric.high[index]]
                            .map(f64::to_bits),
                    )
                };
                (
                    report.indexes_of(profile).map(values).collect_vec(),
                    (profile, name),
                )
            });
        let (mut groups, mut notes) = (Vec::new(), Vec::new());
        for (_, profiles) in grouped(profiles) {
            let indexes = || report.indexes_of(profiles[0].0);
            let names = || profiles.iter().map(|(_, name)| name);
            let means = indexes().filter_map(|index| metric.mean_at(index));
            let is_constant = match means.dedup().at_most_one() {
                Ok(None) => continue,
                Ok(Some(mean)) => {
                    let names = human::listed(names());
                    notes.push(format!("Under {names} always {}.", format(mean)));
                    true
                }
                Err(_) => false,
            };
            groups.push(ProfileGroup {
                names: names().join(", "),
                indexes: indexes().map(|index| (point(index), index)).collect(),
                is_constant,
            });
        }
        if groups.len() > COLUMNS || groups.iter().all(|group| group.is_constant) {
            groups.retain(|group| !group.is_constant);
        }
        // `min` and `max` ignore NaN.
        let [low, high] =
            [f64::min, f64::max].map(|extreme| metric.mean.iter().copied().fold(0.0, extreme));
        MetricPlot {
            report,
            metric,
            format,
            groups,
            notes,
            low,
            high,
        }
    }

    fn figure(
        mut self,
        kind: &str,
        x: Scale,
        legend: Vec<LegendEntry>,
        mut panels: Vec<Panel>,
    ) -> Figure {
        let manifest = &self.report.manifest;
        if panels.len() > PANELS_MAX {
            self.notes.push(format!(
                "{} more panels are in cells.csv.",
                panels.split_off(PANELS_MAX).len()
            ));
        }
        self.notes.push(provenance(
            manifest,
            &human::seeds(manifest.seeds.first, manifest.seeds.count),
        ));
        let meaning = self.metric.meaning();
        let mean = if manifest.seeds.count > 1 && self.metric.unit != "share" {
            ", mean over seeds"
        } else {
            ""
        };
        Figure {
            name: format!("{kind}-{}", self.metric.name),
            title: format!("{}: {meaning}{mean}", manifest.scenario),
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
        let (other_keys, [down, across]) = self.report.keys.split_last_chunk()?;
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
                    self.metric
                        .mean_at(*group.indexes.get(&[&fixed[..], &[row, column]].concat())?)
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
        let has_gaps = self.metric.mean.iter().any(|mean| mean.is_nan());
        let gaps = has_gaps.then(|| palette::NO_VALUE.labelled("no value"));
        let legend = legend.chain(gaps).collect();
        Some(self.figure("heat-map", x, legend, panels))
    }

    /// Draws a panel for each profile group, with a line for each combination of the keys before the last.
    /// With one key, it draws one panel with a line for each group.
    fn lines(mut self) -> Option<Figure> {
        let (metric, (across, other_keys)) = (self.metric, self.report.keys.split_last()?);
        let (order, x_scale) = (across.ascending(), x_scale(across));
        let x = x_scale.ticks.iter().map(|(x, _)| *x).collect_vec();
        let unit = match metric.unit.as_str() {
            "ms" => Unit::Time,
            "share" => Unit::Share,
            _ => Unit::Count,
        };
        let y_scale = Scale::linear(
            unit,
            self.low,
            metric.high.iter().copied().fold(self.high, f64::max) * 1.05,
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
                    let index = group.indexes.get(&[&fixed[..], &[value]].concat());
                    let at = |column: &[f64]| Some(column[*index?]).filter(|value| !value.is_nan());
                    Estimate {
                        mean: at(&metric.mean),
                        interval: at(&metric.low).zip(at(&metric.high)),
                    }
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
        if self.report.manifest.seeds.count > 1 {
            self.notes.push("Bands are 95 % intervals.".into());
        }
        Some(self.figure("lines", x_scale, Vec::new(), panels))
    }
}

/// Builds the HTML page's line chart over `key`, with a band and a line for each of `profiles` series.
/// `assets/map.js` fills in the names, the data and the range of y for the selected metric and cell.
pub(crate) fn line_template(key: &Quantity, profiles: usize) -> Figure {
    let styles = (0..profiles).map(palette::series);
    let point = Estimate {
        mean: None,
        interval: Some((0.0, 1.0)),
    };
    let marks = (styles.clone())
        .flat_map(|style| line_marks(style, &[], &[0.0], std::slice::from_ref(&point)));
    let subplot = Subplot::new(
        "",
        LINES_HEIGHT,
        Scale::linear(Unit::Count, 0.0, 1.0),
        marks,
    );
    Figure {
        name: String::new(),
        title: key.title.clone(),
        description: String::new(),
        x: x_scale(key),
        legend: styles.map(|style| style.labelled("")).collect(),
        columns: 1,
        panels: vec![panel(String::new(), subplot)],
        caption: String::new(),
    }
}

/// The mean in one cell, and its 95 % confidence interval.
#[derive(PartialEq)]
struct Estimate {
    mean: Option<f64>,
    interval: Option<(f64, f64)>,
}

/// Returns the confidence band, unless it is empty, and the line of the means.
fn line_marks(style: Style, names: &[String], x: &[f64], points: &[Estimate]) -> Vec<Mark> {
    let (band_x, (low, high)): (Vec<f64>, (Vec<f64>, Vec<f64>)) = x
        .iter()
        .zip(points)
        .filter_map(|(&x, point)| Some((x, point.interval?)))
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
    let y = points.iter().map(|point| point.mean).collect();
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
