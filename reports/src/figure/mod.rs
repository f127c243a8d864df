//! Figures: what to draw, in the units of the data. [`svg`] draws a figure on paper, the page's
//! script draws the same one with zoom; both get colours, units and titles from here.
//!
//! To add a figure, write one file that builds it and add it to `FIGURES`.

mod lag;
mod line;
mod observed;
mod overview;
pub mod palette;
#[cfg(feature = "png")]
mod png;
mod quantity;
mod scale;
mod shapes;
pub mod svg;
mod sweep;
mod text_width;
mod timeline;
mod timestamps;

pub use observed::observed;
#[cfg(feature = "png")]
pub use png::svg_to_png;
pub use quantity::Quantity;
pub use scale::{Scale, Spread, Unit};
pub use sweep::{meaning, regions, show, sweep, sweep_files};

use crate::recording::{FaultRecording, Recording, RunRecording};
use crate::results::{Report};
use serde::{Serialize, Serializer};

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figure {
    /// The file's name without its end, and the id on the page.
    pub name: String,
    pub title: String,
    /// What it shows, for those who do not see it.
    pub about: String,
    pub x: Scale,
    pub key: Vec<Sign>,
    /// Panels side by side on paper.
    #[serde(skip)]
    pub columns: usize,
    pub panels: Vec<Panel>,
    /// Sentences below it on paper.
    #[serde(skip)]
    pub caption: String,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Sign {
    pub text: String,
    pub look: Look,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Look {
    /// A name of [`palette`].
    pub colour: &'static str,
    pub shape: Shape,
    pub dash: &'static [f64],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Shape {
    Line,
    /// A line wide enough to be seen under another.
    Wide,
    /// A tinted stretch of a lane.
    Box,
    /// A dark line through a lane.
    Bar,
    /// A hatched stretch of a lane.
    Hatch,
    Dot,
    Cross,
    /// A triangle above a lane, pointing down.
    Down,
    /// A triangle below a lane, pointing up.
    Up,
    /// Behind everything.
    Band,
}

/// A limit that values are compared with.
const LIMIT: Look = Look { colour: "ink", shape: Shape::Line, dash: &[2.5, 1.5] };

impl Look {
    pub const fn of(colour: &'static str, shape: Shape) -> Look {
        Look { colour, shape, dash: &[] }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Panel {
    pub title: String,
    /// What it comes to, in a few words.
    pub facts: String,
    /// What the page offers to choose: `("seed", "1")`.
    pub choices: Vec<(&'static str, String)>,
    /// Whether it is drawn on paper too.
    #[serde(skip)]
    pub is_on_paper: bool,
    pub bands: Vec<Band>,
    pub areas: Vec<Area>,
    pub steps: Option<Steps>,
}

/// Something that lasted, such as a fault.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Band {
    pub name: String,
    pub windows: Vec<(f64, f64)>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Area {
    pub title: String,
    /// Points of paper.
    pub height: f64,
    pub y: Scale,
    pub detail: Detail,
    pub marks: Vec<Mark>,
}

/// Where and when an area is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Detail {
    Always,
    /// On paper; on the page until single steps are in view.
    Far,
    /// As [`Detail::Far`], but only on the page.
    More,
    /// On the page when single steps are in view.
    Near,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Mark {
    pub name: String,
    pub look: Look,
    pub data: Data,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase", tag = "kind")]
pub enum Data {
    /// `None` breaks the line.
    Line {
        #[serde(serialize_with = "packed")]
        x: Vec<f64>,
        y: Vec<Option<f64>>,
        course: Course,
    },
    /// The area between two lines.
    Between { x: Vec<f64>, low: Vec<f64>, high: Vec<f64> },
    Points {
        #[serde(serialize_with = "packed")]
        x: Vec<f64>,
        y: Vec<f64>,
    },
    /// Stretches in a lane, or without one over the whole height.
    Spans { lane: Option<usize>, spans: Vec<(f64, f64)> },
    /// A line across the whole area.
    Level { y: f64 },
    /// A map: rows from the first lane down.
    Cells { values: Vec<Vec<Option<f64>>>, texts: Vec<Vec<String>>, low: f64, high: f64 },
}

/// How a line goes from one point to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Course {
    Straight,
    /// A value stays until the next.
    Step,
    /// A lag in time grows as time passes.
    Grow,
}

/// Single steps: columns of numbers, one entry for each step.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Steps {
    #[serde(serialize_with = "packed")]
    pub x: Vec<f64>,
    /// Stretches of the run of which every step is here.
    pub spans: Vec<(f64, f64)>,
    /// What happens: its words, its lane and its colour.
    pub kinds: Vec<(String, usize, &'static str)>,
    pub kind: Vec<usize>,
    pub columns: Vec<StepColumn>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StepColumn {
    pub title: &'static str,
    pub unit: Unit,
    #[serde(serialize_with = "packed_whole")]
    pub values: Vec<i64>,
}

/// Times in milliseconds as differences in nanoseconds, divided by what they have in common: few
/// bytes for even steps.
fn packed<S: Serializer>(values: &[f64], serializer: S) -> Result<S::Ok, S::Error> {
    let nanos: Vec<i64> = values.iter().map(|value| (value * 1e6).round() as i64).collect();
    packed_whole(&nanos, serializer)
}

fn packed_whole<S: Serializer>(values: &[i64], serializer: S) -> Result<S::Ok, S::Error> {
    let (mut last, mut unit) = (0, 0_u64);
    let mut deltas: Vec<i64> = Vec::with_capacity(values.len());
    for &value in values {
        let delta = value.wrapping_sub(last);
        let (mut a, mut b) = (unit, delta.unsigned_abs());
        while b != 0 {
            (a, b) = (b, a % b);
        }
        unit = a;
        deltas.push(delta);
        last = value;
    }
    let unit = i64::try_from(unit).unwrap_or(1).max(1);
    deltas.iter_mut().for_each(|delta| *delta /= unit);
    (unit, deltas).serialize(serializer)
}

/// A length of paper that a page's text is wide, in points.
pub const WIDTH: f64 = 510.24;
/// Panels of a replay's figure on paper.
const PANELS_MAX: usize = 6;

/// The figures of a replay; each gives none if the scenario has nothing for it.
const FIGURES: [fn(&Source<'_>) -> Option<Figure>; 4] =
    [overview::figure, timeline::figure, lag::figure, timestamps::figure];

/// What the figures of a replay are drawn from.
pub struct Source<'a> {
    pub report: &'a Report,
    pub recording: &'a Recording,
    /// The distinct runs of each seed: the criteria that share one, the seed, the run.
    pub groups: Vec<(String, u64, &'a RunRecording)>,
}

/// The figures of a replay, the most telling first.
pub fn figures(report: &Report, recording: &Recording) -> Vec<Figure> {
    let mut groups: Vec<(String, u64, &RunRecording)> = Vec::new();
    for (at, run) in recording.runs.iter().enumerate() {
        let seeds = recording.seeds.len().max(1);
        let (criterion, seed) = (&recording.criteria[at / seeds], recording.seeds[at % seeds]);
        match groups.iter_mut().find(|(_, of, known)| *of == seed && *known == run) {
            Some((names, ..)) => names.extend([", ", criterion]),
            None => groups.push((criterion.clone(), seed, run)),
        }
    }
    let source = Source { report, recording, groups };
    FIGURES.iter().filter_map(|figure| figure(&source)).collect()
}

/// The files that a replay draws, as SVG.
pub fn replay(report: &Report, recording: &Recording) -> Vec<(String, String)> {
    figures(report, recording)
        .iter()
        .map(|figure| (format!("{}.svg", figure.name), svg::draw(figure)))
        .collect()
}

impl Source<'_> {
    fn title(&self, what: &str) -> String {
        format!("{}: {what}", self.report.manifest.scenario.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    /// Whether a panel is drawn on paper: those of the first seed, as many as there is room for.
    fn is_on_paper(&self, seed: u64, index: usize) -> bool {
        let of_seed = self.groups.iter().filter(|(_, of, _)| *of == seed).count();
        Some(&seed) == self.recording.seeds.first() && index < (PANELS_MAX / of_seed.max(1)).max(1)
    }

    /// How many of the first seed's series are on paper, if not all are.
    fn left_out(&self, panels: &[Panel], total: fn(&RunRecording) -> usize, what: &str) -> String {
        let shown = panels.iter().filter(|panel| panel.is_on_paper).count();
        let first = self.recording.seeds.first();
        let runs = self.groups.iter().filter(|(_, seed, _)| Some(seed) == first);
        let total: usize = runs.map(|(_, _, run)| total(run)).sum();
        if shown < total { format!(" Shown: {shown} of {total} {what}.") } else { String::new() }
    }

    /// Which runs are drawn, and what of them is not.
    fn caption(&self, left_out: &str) -> String {
        let (report, recording) = (self.report, self.recording);
        let seed = recording.seeds.first().copied().unwrap_or(0);
        let first = match recording.seeds_total {
            0 | 1 => String::new(),
            seeds => format!(" (the first of {seeds})"),
        };
        let changed = match report.manifest.overrides.as_slice() {
            [] => String::new(),
            changes => format!(", with {}", changes.join(", ")),
        };
        let cut = self.groups.iter().filter(|(_, of, run)| *of == seed && run.end_ns < recording.duration_ns);
        let cut = cut.map(|(name, _, run)| {
            format!(" {name} was cut short at {}.", crate::document::human::duration(run.end_ns as f64 / 1e6))
        });
        let cut: String = cut.collect();
        let name = &report.manifest.scenario;
        format!("Scenario {name}, seed {seed}{first}{changed}, isrlab {}.{left_out}{cut}", crate::VERSION)
    }
}

/// The faults that concern an actor, or those that concern no single one.
fn bands(faults: &[FaultRecording], actor: Option<&str>) -> Vec<Band> {
    let concerns = |fault: &&FaultRecording| match (&fault.actor, actor) {
        (None, _) => true,
        (Some(of), Some(actor)) => of == actor,
        (Some(_), None) => false,
    };
    let happened = faults.iter().filter(concerns).filter(|fault| !fault.windows.is_empty());
    let band = |fault: &FaultRecording| Band {
        name: if fault.count > 1 {
            format!("{} ({}×)", fault.name, fault.count)
        } else {
            fault.name.clone()
        },
        windows: fault.windows.iter().map(|(from, to)| (ms(*from), ms(*to))).collect(),
    };
    happened.map(band).collect()
}

fn ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

fn all_ms(times: &[u64]) -> Vec<f64> {
    times.iter().copied().map(ms).collect()
}
