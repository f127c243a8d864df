//! The figures of a sweep: a map over the last two varied keys, and lines over the last.

use super::{
    Area, Course, Data, Detail, Figure, Look, Mark, Panel, Quantity, Scale, Shape, Sign, Spread, Unit,
    palette,
};
use crate::VERSION;
use crate::document::{MetricColumns, SweepReport, human};
use isrlab_runner::{SHARES};
use isrlab_sim::cluster::Metric;
use std::collections::BTreeMap;

/// Cells by the values of the varied keys.
type Cells = BTreeMap<Vec<usize>, usize>;
/// A value and the ends of its interval.
type Interval = [Option<f64>; 3];

const PANELS_MAX: usize = 12;
const LINES_MAX: usize = 8;

/// The label and the colour of each region of the map.
const REGIONS: [(&str, &str); 3] = [("in the ISR", "m0"), ("flapping", "m2"), ("out for good", "m4")];
const REGIONS_FILE: &str = "heat-map-regions.svg";

/// The figures for this many varied keys.
fn figures(keys: usize) -> &'static [&'static str] {
    match keys {
        0 => &[],
        1 => &["lines"],
        _ => &["heat-map", "lines"],
    }
}

/// The names of the files that a complete sweep draws, as SVG.
pub fn sweep_files(plots: &[String], keys: usize, has_regions: bool) -> Vec<String> {
    let names =
        plots.iter().flat_map(|metric| figures(keys).iter().map(move |name| format!("{name}-{metric}.svg")));
    names.chain(has_regions.then(|| REGIONS_FILE.to_owned())).collect()
}

pub fn sweep(report: &SweepReport, has_regions: bool) -> Vec<(String, String)> {
    let mut files = Vec::new();
    for metric in &report.manifest.plots {
        let Some(columns) = report.metric(metric) else { continue };
        for name in figures(report.keys.len()) {
            let drawing = Drawing::of(report, columns);
            let figure = if *name == "lines" { drawing.lines() } else { drawing.map() };
            files.push((format!("{name}-{metric}.svg"), super::svg::draw(&figure)));
        }
    }
    let regions = regions(report).filter(|_| has_regions);
    files.extend(regions.map(|figure| (REGIONS_FILE.to_owned(), super::svg::draw(&figure))));
    files
}

/// A map of where replicas stay in the ISR, flap, or leave it for good; `None` with fewer than two varied keys.
pub fn regions(report: &SweepReport) -> Option<Figure> {
    let (shrunk, flapped) =
        (report.metric("shrunk").filter(|_| report.keys.len() > 1)?, report.metric("flapped")?);
    let region = |(&shrunk, &flapped): (&f64, &f64)| match (shrunk > 0.5, flapped > shrunk / 2.0) {
        (false, _) => 0.0,
        (true, true) => 1.0,
        (true, false) => 2.0,
    };
    let mean: Vec<f64> = shrunk.mean.iter().zip(&flapped.mean).map(region).collect();
    let (name, unit) = ("regions".to_owned(), "region".to_owned());
    let metric =
        MetricColumns { name, unit, low: mean.clone(), high: mean.clone(), mean, ..Default::default() };
    let mut drawing = Drawing { high: 2.0, ..Drawing::of(report, &metric) };
    drawing.notes.push(
        "In the ISR: at most half of the runs had a removal. Flapping: in most runs with a removal, a replica came back."
            .to_owned(),
    );
    let about = "where replicas stay in the ISR, flap, or leave it for good";
    let key =
        REGIONS.map(|(text, colour)| Sign { text: text.to_owned(), look: Look::of(colour, Shape::Band) });
    let title = format!("{}: {about}", report.manifest.scenario);
    Some(Figure { title, about: format!("A map of {about}."), key: key.into(), ..drawing.map() })
}

/// What a metric or a share of runs is, with its unit.
pub fn meaning(name: &str) -> String {
    if let Some(share) = SHARES.iter().find(|share| share.name == name) {
        return format!("share of runs in which {}", share.doc.trim_end_matches('.').replace('`', ""));
    }
    let Some(metric) = Metric::find(name) else { return name.to_owned() };
    let doc = metric.doc.split(". ").next().and_then(|sentence| sentence.split([';', '(', ':']).next());
    let doc = doc.unwrap_or_default().trim_end_matches([' ', '.']).replace('`', "");
    let unit = if metric.unit.name() == "1/s" { " (1/s)" } else { "" };
    format!("{doc}{unit}")
}

/// Values by point, and the names of the criteria that share them.
struct Group {
    names: String,
    cells: Cells,
}

struct Drawing<'a> {
    report: &'a SweepReport,
    metric: &'a MetricColumns,
    /// The criteria that differ somewhere.
    groups: Vec<Group>,
    /// What is not drawn, as sentences.
    notes: Vec<String>,
    low: f64,
    high: f64,
}

impl<'a> Drawing<'a> {
    fn of(report: &'a SweepReport, metric: &'a MetricColumns) -> Self {
        let mut groups: Vec<(Vec<&str>, Cells)> = Vec::new();
        let values = |at: usize| [metric.mean[at], metric.low[at], metric.high[at]].map(f64::to_bits);
        for (criterion, name) in report.manifest.profiles.iter().enumerate() {
            let cells: Cells =
                report.of_criterion(criterion).map(|at| (report.point(report.cells[at]), at)).collect();
            let is_same = |known: &Cells| {
                known.len() == cells.len()
                    && known.iter().zip(&cells).all(|((a, x), (b, y))| a == b && values(*x) == values(*y))
            };
            match groups.iter_mut().find(|(_, known)| is_same(known)) {
                Some((names, _)) => names.push(name),
                None => groups.push((vec![name], cells)),
            }
        }
        let mut notes = Vec::new();
        groups.retain(|(names, cells)| {
            let mut seen = cells.values().map(|at| metric.mean[*at]).filter(|mean| !mean.is_nan());
            let Some(first) = seen.next() else { return false };
            let differs = seen.any(|mean| mean != first);
            if !differs {
                notes.push(format!("Under {} always {}.", human::listed(names), show(metric, first)));
            }
            differs
        });
        let all = || metric.mean.iter().copied().filter(|mean| !mean.is_nan());
        let groups =
            groups.into_iter().map(|(names, cells)| Group { names: names.join(", "), cells }).collect();
        let (low, high) = (all().fold(0.0, f64::min), all().fold(0.0, f64::max));
        Drawing { report, metric, groups, notes, low, high }
    }

    fn figure(self, name: &str, x: Scale, key: Vec<Sign>, panels: Vec<Panel>) -> Figure {
        let manifest = &self.report.manifest;
        let mut caption = self.notes;
        caption.push(format!(
            "Scenario {}, {}",
            manifest.scenario,
            crate::document::seeds_in_words(manifest)
        ));
        let changes = &manifest.overrides;
        let changes =
            if changes.is_empty() { String::new() } else { format!(", with {}", changes.join(", ")) };
        let what = meaning(&self.metric.name);
        let mean =
            if manifest.seeds.count > 1 && self.metric.unit != "share" { ", mean over seeds" } else { "" };
        Figure {
            name: format!("{name}-{}", self.metric.name),
            title: format!("{}: {what}{mean}", manifest.scenario),
            about: format!("{what} over {}.", x.title),
            x,
            key,
            columns: panels.len().clamp(1, 3),
            panels,
            caption: format!("{}{changes}, isrlab {VERSION}.", caption.join(" ")),
        }
    }

    fn unit(&self) -> Unit {
        match self.metric.unit.as_str() {
            "ms" => Unit::Time,
            "share" => Unit::Share,
            _ => Unit::Count,
        }
    }

    /// A panel for each criterion and each combination of the keys before the last two.
    fn map(mut self) -> Figure {
        let keys = &self.report.keys;
        let (before, [down, across]) = keys.split_at(keys.len() - 2) else {
            unreachable!("a map has two keys")
        };
        let (mut rows, columns) = (down.rising(), across.rising());
        // The highest value is at the top, as on any axis.
        rows.reverse();
        let height = (160.0 / rows.len() as f64).clamp(4.0, 20.0) * rows.len() as f64;
        let mut panels = Vec::new();
        for group in &self.groups {
            for fixed in combinations(before) {
                let cell = |row: usize, column: usize| {
                    let at = group.cells.get(&[fixed.as_slice(), &[row, column]].concat())?;
                    Some(self.metric.mean[*at]).filter(|mean| !mean.is_nan())
                };
                let values: Vec<Vec<Option<f64>>> = rows
                    .iter()
                    .map(|&row| columns.iter().map(|&column| cell(row, column)).collect())
                    .collect();
                let text =
                    |value: &Option<f64>| value.map_or_else(String::new, |value| show(self.metric, value));
                let texts = values.iter().map(|row| row.iter().map(text).collect()).collect();
                let data = Data::Cells { values, texts, low: self.low, high: self.high };
                let settings = before
                    .iter()
                    .zip(&fixed)
                    .map(|(key, value)| format!(", {} {}", key.title, key.values[*value]));
                panels.push(Panel {
                    title: format!("{}{}", group.names, settings.collect::<String>()),
                    areas: vec![Area {
                        title: down.title.clone(),
                        height,
                        y: Scale::lanes(rows.iter().map(|&row| down.values[row].clone())),
                        detail: Detail::Always,
                        marks: vec![Mark { name: String::new(), look: Look::of("m2", Shape::Band), data }],
                    }],
                    is_on_paper: true,
                    ..Panel::default()
                });
            }
        }
        self.leave_out(&mut panels);
        let labels =
            columns.iter().enumerate().map(|(at, &column)| (at as f64, across.values[column].clone()));
        let x = Scale {
            low: -0.5,
            high: columns.len() as f64 - 0.5,
            ticks: labels.collect(),
            ..Scale::even(&across.title, Unit::Count, 0.0, 1.0)
        };
        let step = |at: usize| self.low + (self.high - self.low) * at as f64 / 4.0;
        let key = ["m0", "m1", "m2", "m3", "m4"].iter().enumerate().map(|(at, colour)| Sign {
            text: show(self.metric, step(at)),
            look: Look::of(colour, Shape::Band),
        });
        let key = if self.high > self.low { key.collect() } else { Vec::new() };
        self.figure("heat-map", x, key, panels)
    }

    /// A line for each value of the key before the last; lines that are equal are one.
    fn lines(mut self) -> Figure {
        let keys = &self.report.keys;
        let (across, before) = keys.split_last().expect("lines have a key");
        let order = across.rising();
        let (x, places) = x_scale(across, &order);
        let unit = self.unit();
        let mut panels = Vec::new();
        let mut left_out = 0;
        for group in &self.groups {
            let mut lines: Vec<(Vec<String>, Vec<Interval>)> = Vec::new();
            for fixed in combinations(before) {
                let values = order.iter().map(|&value| {
                    let at = group.cells.get(&[fixed.as_slice(), &[value]].concat()).copied();
                    [&self.metric.mean, &self.metric.low, &self.metric.high]
                        .map(|column| at.map(|at| column[at]).filter(|value| !value.is_nan()))
                });
                let values: Vec<[Option<f64>; 3]> = values.collect();
                let names = before.iter().zip(&fixed).map(|(key, value)| key.values[*value].as_str());
                let name = names.collect::<Vec<_>>().join(", ");
                match lines.iter_mut().find(|(_, known)| *known == values) {
                    Some((names, _)) => names.push(name),
                    None => lines.push((vec![name], values)),
                }
            }
            left_out += lines.len().saturating_sub(LINES_MAX);
            let mut marks = Vec::new();
            for (index, (names, values)) in lines.iter().take(LINES_MAX).enumerate() {
                let look = palette::series(index);
                let known = values
                    .iter()
                    .zip(&places)
                    .filter_map(|([_, low, high], x)| Some((*x, (*low)?, (*high)?)));
                let (x, ends): (Vec<f64>, Vec<(f64, f64)>) =
                    known.map(|(x, low, high)| (x, (low, high))).unzip();
                if ends.iter().any(|(low, high)| low < high) {
                    let (low, high) = ends.into_iter().unzip();
                    marks.push(Mark { name: String::new(), look, data: Data::Between { x, low, high } });
                }
                let y = values.iter().map(|[mean, ..]| *mean).collect();
                let data = Data::Line { x: places.clone(), y, course: Course::Straight };
                let name = match names.as_slice() {
                    [first, _, .., last] => format!("{first} … {last}"),
                    names => names.join(", "),
                };
                marks.push(Mark { name, look, data });
            }
            let ends =
                self.metric.high.iter().chain(&self.metric.mean).copied().filter(|high| !high.is_nan());
            let high = ends.fold(0.0, f64::max) * 1.05;
            let title =
                before.last().map_or_else(String::new, |key| format!("a line for each {}", key.title));
            let y = Scale::even("", unit, self.low, high);
            panels.push(Panel {
                title: group.names.clone(),
                areas: vec![Area { title, height: 100.0, y, detail: Detail::Always, marks }],
                is_on_paper: true,
                ..Panel::default()
            });
        }
        if left_out > 0 {
            self.notes.push(format!("{left_out} more lines are in cells.csv."));
        }
        if self.report.manifest.seeds.count > 1 {
            self.notes.push("Bands are 95 % intervals.".to_owned());
        }
        self.leave_out(&mut panels);
        self.figure("lines", x, Vec::new(), panels)
    }

    fn leave_out(&mut self, panels: &mut Vec<Panel>) {
        let more = panels.len().saturating_sub(PANELS_MAX);
        panels.truncate(PANELS_MAX);
        if more > 0 {
            self.notes.push(format!("{more} more panels are in cells.csv."));
        }
    }
}

/// Every combination of the values of some keys.
fn combinations(keys: &[Quantity]) -> Vec<Vec<usize>> {
    keys.iter().fold(vec![Vec::new()], |known, key| {
        let with = |fixed: &Vec<usize>| {
            (0..key.values.len()).map(|value| [fixed.as_slice(), &[value]].concat()).collect::<Vec<_>>()
        };
        known.iter().flat_map(with).take(10 * PANELS_MAX).collect()
    })
}

/// Numbers stand where they belong, by ratio if they span a factor of more than 20; words at even
/// distances.
fn x_scale(key: &Quantity, order: &[usize]) -> (Scale, Vec<f64>) {
    let numbers = key.numbers.as_ref().filter(|numbers| numbers.len() > 1);
    let places: Vec<f64> = order
        .iter()
        .enumerate()
        .map(|(at, &value)| numbers.map_or(at as f64, |numbers| numbers[value]))
        .collect();
    let (low, high) = (places[0], places[places.len() - 1]);
    let ticks = places.iter().zip(order).map(|(at, &value)| (*at, key.values[value].clone())).collect();
    let spread =
        if numbers.is_some() && low > 0.0 && high / low > 20.0 { Spread::Ratio } else { Spread::Even };
    (Scale { spread, ticks, ..Scale::even(&key.title, Unit::Count, low, high) }, places)
}

/// A value of a metric, short enough for a cell.
pub fn show(metric: &MetricColumns, value: f64) -> String {
    match metric.unit.as_str() {
        "ms" => human::duration(value),
        "share" => human::share(value),
        "region" => REGIONS[value as usize].0.to_owned(),
        _ => human::count((value * 10.0).round() / 10.0),
    }
}
