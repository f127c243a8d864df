//! Figures, described in data units and independent of the renderer. [`svg`] renders a [`Figure`] to a file.
//! `assets/figure.js` shows the same figure, serialized by `page.rs`, on an HTML page with zoom.
//! Both draw the layers of `layer.rs`, which alone decides how a mark looks.
//!
//! A figure has panels, a panel has subplots that share the x axis, and a subplot has marks.
//! To add a figure of a replay, write one file that builds it and add it to `FIGURES`.
//!
//! A *mark* is one data series with its style. A *lane* is a horizontal strip of a subplot, usually
//! for one replica. Lengths are in points (1/72 inch).

mod lag;
mod lanes;
mod layer;
mod line;
mod observed;
mod overview;
mod page;
pub(crate) mod palette;
mod scale;
mod shapes;
pub mod svg;
mod sweep;
mod text_width;
mod timeline;
mod timestamps;
mod trade_off;

use isrlab_runner::{Plan, Results};
use itertools::Itertools;
pub(crate) use observed::observed;
pub use overview::slider;
pub use scale::{Scale, ScaleKind, Unit};
use serde::{Serialize, Serializer};

use crate::grid::Grid;
use crate::group::grouped;
use crate::human::ms;
use crate::recording::{FaultRecording, Recording, RunRecording};

pub struct Figure {
    /// The file stem, and the id on the HTML page.
    pub name: String,
    pub title: String,
    /// The text alternative for screen readers.
    pub description: String,
    pub x: Scale,
    pub legend: Vec<LegendEntry>,
    /// The number of panels side by side in the SVG file.
    pub columns: usize,
    pub panels: Vec<Panel>,
    /// The text below the figure in the SVG file.
    pub caption: String,
}

pub struct LegendEntry {
    pub text: String,
    pub style: Style,
}

#[derive(Clone, Copy)]
pub struct Style {
    /// The name of a colour in the palette, such as `c0` or `ink`.
    pub colour: &'static str,
    pub shape: Shape,
    /// Alternating lengths of dashes and gaps, in points. Empty for a solid line.
    pub dash: &'static [f64],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    Line,
    /// A line that is wide enough to remain visible under another.
    Wide,
    /// A tinted span of a lane.
    Box,
    /// A dark line through a lane.
    Bar,
    /// A hatched span of a lane.
    Hatch,
    Dot,
    Cross,
    /// A triangle above a lane, pointing down.
    Down,
    /// A triangle below a lane, pointing up.
    Up,
    /// A plain fill in the background.
    Band,
}

/// A configured limit, such as `replica.lag.time.max.ms`.
const LIMIT: Style = Style {
    colour: "ink",
    shape: Shape::Line,
    dash: &[2.5, 1.5],
};

impl Style {
    pub const fn new(colour: &'static str, shape: Shape) -> Style {
        Style {
            colour,
            shape,
            dash: &[],
        }
    }

    /// Returns the legend entry for this style.
    pub fn labelled(self, text: impl Into<String>) -> LegendEntry {
        LegendEntry {
            text: text.into(),
            style: self,
        }
    }

    /// Returns a mark in this style.
    pub fn mark(self, name: impl Into<String>, data: Data) -> Mark {
        Mark {
            name: name.into(),
            style: self,
            data,
        }
    }
}

/// One run, partition or profile within a figure.
#[derive(Default, Serialize)]
pub struct Panel {
    pub title: String,
    /// The result in a few words, shown next to the title.
    pub summary: String,
    /// The entry of the page's drop-down list that selects this panel.
    pub partition: Option<String>,
    /// Whether the SVG file shows this panel. The HTML page shows all panels.
    #[serde(skip)]
    pub in_svg: bool,
    pub bands: Vec<Band>,
    pub subplots: Vec<Subplot>,
    /// The single leader events that the HTML page shows when zoomed in.
    pub steps: Option<Steps>,
}

/// The time windows of a fault, shaded behind all subplots.
#[derive(Serialize)]
pub struct Band {
    pub name: String,
    /// Start and end, in milliseconds.
    pub windows: Vec<(f64, f64)>,
}

pub struct Subplot {
    pub title: String,
    /// In points (1/72 inch).
    pub height: f64,
    pub y: Scale,
    pub visibility: Visibility,
    pub marks: Vec<Mark>,
}

impl Subplot {
    /// Creates a subplot that is always visible. Lines and point sets without data are dropped.
    fn new(
        title: impl Into<String>,
        height: f64,
        y: Scale,
        marks: impl IntoIterator<Item = Mark>,
    ) -> Self {
        let is_empty = |mark: &Mark| matches!(&mark.data, Data::Line { x, .. } | Data::Points { x, .. } if x.is_empty());
        let marks = marks.into_iter().filter(|mark| !is_empty(mark)).collect();
        Subplot {
            title: title.into(),
            height,
            y,
            visibility: Visibility::Always,
            marks,
        }
    }

    fn has_lanes(&self) -> bool {
        !self.y.ticks.is_empty() && self.y.low > self.y.high
    }

    /// Returns the colour of the label of tick number `index`. A lane's label has the colour of its first span.
    fn label_colour(&self, index: usize) -> &'static str {
        let is_in_lane =
            |mark: &&Mark| matches!(mark.data, Data::Spans { lane, .. } if lane == Some(index));
        self.marks
            .iter()
            .find(is_in_lane)
            .map_or("soft", |mark| mark.style.colour)
    }
}

/// The zoom levels at which a subplot is shown. "Zoomed in" means that single [`Steps`] are visible; an SVG file never is.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Visibility {
    Always,
    ZoomedOut,
    ZoomedOutHtmlOnly,
    ZoomedIn,
}

/// One data series and its style.
pub struct Mark {
    /// The label; may be empty.
    pub name: String,
    pub style: Style,
    pub data: Data,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase", tag = "kind")]
pub enum Data {
    /// A `y` of `None` breaks the line.
    Line {
        #[serde(serialize_with = "delta_encode_times")]
        x: Vec<f64>,
        y: Vec<Option<f64>>,
        interpolation: Interpolation,
    },
    /// The area between two lines.
    Between {
        x: Vec<f64>,
        low: Vec<f64>,
        high: Vec<f64>,
    },
    Points {
        #[serde(serialize_with = "delta_encode_times")]
        x: Vec<f64>,
        y: Vec<f64>,
    },
    /// A text above each point. Only SVG files show it.
    Labels {
        x: Vec<f64>,
        y: Vec<f64>,
        texts: Vec<String>,
    },
    /// Ranges of x. They fill one lane, or the whole height if `lane` is `None`.
    Spans {
        lane: Option<usize>,
        spans: Vec<(f64, f64)>,
    },
    /// A horizontal line across the subplot.
    Level { y: f64 },
    /// A heat map, row by row from the top. `texts` has the label of each value. `low` and `high`
    /// are the ends of the colour scale.
    Cells {
        values: Vec<Vec<Option<f64>>>,
        texts: Vec<Vec<String>>,
        low: f64,
        high: f64,
    },
}

/// The path of a line between two points.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Interpolation {
    Linear,
    /// The value is constant until the next point.
    Step,
    /// The value rises with slope 1 until the next point, as a lag in time does.
    Ramp,
}

/// The appends, fetches and ISR checks of a leader. `x`, `kind` and each column have one entry per step.
#[derive(Serialize)]
pub struct Steps {
    /// Virtual time, in milliseconds.
    #[serde(serialize_with = "delta_encode_times")]
    x: Vec<f64>,
    /// The time ranges in which every step was recorded.
    spans: Vec<(f64, f64)>,
    /// The label, lane and colour of each kind of step.
    kinds: Vec<(String, usize, &'static str)>,
    /// Indexes into `kinds`.
    kind: Vec<usize>,
    columns: Vec<StepColumn>,
}

/// A column of the table of steps on the HTML page.
#[derive(Serialize)]
struct StepColumn {
    title: &'static str,
    unit: Unit,
    #[serde(serialize_with = "delta_encode")]
    values: Vec<i64>,
}

/// Converts milliseconds to nanoseconds, and serializes those with [`delta_encode`].
fn delta_encode_times<S: Serializer>(times_ms: &[f64], serializer: S) -> Result<S::Ok, S::Error> {
    delta_encode(
        &times_ms
            .iter()
            .map(|ms| (ms * 1e6).round() as i64)
            .collect_vec(),
        serializer,
    )
}

/// Serializes `[unit, deltas]`: the differences between consecutive values, divided by their greatest common divisor.
/// Evenly spaced values then take two bytes each.
fn delta_encode<S: Serializer>(values: &[i64], serializer: S) -> Result<S::Ok, S::Error> {
    let deltas = || {
        [0].iter()
            .chain(values)
            .zip(values)
            .map(|(last, value)| value.wrapping_sub(*last))
    };
    let unit = deltas().map(i64::unsigned_abs).fold(0, gcd);
    let unit = i64::try_from(unit).unwrap_or(1).max(1);
    (unit, deltas().map(|delta| delta / unit).collect_vec()).serialize(serializer)
}

fn gcd(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { gcd(b, a % b) }
}

/// The file stem of a sweep's figure of recovery time against produce latency.
const TRADE_OFF: &str = "recovery-against-latency";

/// The maximum number of panels in a replay's SVG file.
const PANELS_MAX: usize = 6;

/// Each function builds one figure of a replay, or returns `None` if the scenario has no data for it.
const FIGURES: [fn(&Replay<'_>) -> Option<Figure>; 4] = [
    overview::figure,
    timeline::figure,
    lag::figure,
    timestamps::figure,
];

/// The input of a replay's figures.
struct Replay<'a> {
    plan: &'a Plan,
    recording: &'a Recording,
    groups: Vec<RunGroup<'a>>,
}

/// The runs whose recordings are equal. They share their panels.
struct RunGroup<'a> {
    /// The names of the profiles, separated by commas.
    profiles: String,
    run: &'a RunRecording,
}

/// Builds the figures, the most important first: those of the recording, and those over the varied keys.
pub fn figures(results: &Results, recording: &Recording) -> Vec<Figure> {
    let groups = grouped(recording.runs.iter().zip(&recording.profiles)).into_iter();
    let groups = groups.map(|(run, profiles)| RunGroup {
        profiles: profiles.iter().join(", "),
        run,
    });
    let replay = Replay {
        plan: &results.plan,
        recording,
        groups: groups.collect(),
    };
    let over_time = FIGURES
        .iter()
        .filter(|_| !recording.runs.is_empty())
        .filter_map(|figure| figure(&replay));
    let grid = Grid::new(results);
    over_time
        .chain(sweep::figures(&grid))
        .chain(trade_off::figure(&grid))
        .collect()
}

impl Figure {
    /// Returns the name and the content of its SVG file.
    pub fn svg_file(&self) -> (String, String) {
        (format!("{}.svg", self.name), svg::draw(self))
    }
}

/// The texts that differ between the figures of a replay.
struct Texts<'a> {
    name: &'a str,
    /// Follows the scenario's name in the title.
    subject: &'a str,
    description: &'a str,
    /// Sentences for the caption, each preceded by a space.
    note: &'a str,
}

impl Replay<'_> {
    fn runs(&self) -> impl Iterator<Item = &RunRecording> {
        self.groups.iter().map(|group| group.run)
    }

    /// Creates panel number `index` of a group.
    fn panel(
        &self,
        group: &RunGroup<'_>,
        index: usize,
        title: String,
        subplots: Vec<Subplot>,
    ) -> Panel {
        let panels_per_group = (PANELS_MAX / self.groups.len().max(1)).max(1);
        Panel {
            title,
            in_svg: index < panels_per_group,
            bands: bands(&group.run.faults, None),
            subplots,
            ..Panel::default()
        }
    }

    /// Returns a note for the caption if the SVG file omits some of the series.
    fn omission_note(
        &self,
        panels: &[Panel],
        total: fn(&RunRecording) -> usize,
        noun: &str,
    ) -> String {
        let shown = panels.iter().filter(|panel| panel.in_svg).count();
        let total: usize = self.groups.iter().map(|group| total(group.run)).sum();
        if shown < total {
            format!(" Shown: {shown} of {total} {noun}.")
        } else {
            String::new()
        }
    }

    fn figure(&self, texts: Texts<'_>, legend: Vec<LegendEntry>, panels: Vec<Panel>) -> Figure {
        let (scenario, recording) = (self.plan.scenario.name(), self.recording);
        let mut seed = format!("seed {}", recording.seed);
        if self.plan.seeds.count > 1 {
            seed += &format!(" (the worst of {})", self.plan.seeds.count);
        }
        let caption = provenance(self.plan, &seed) + texts.note;
        Figure {
            name: texts.name.into(),
            title: format!(
                "{}: {}",
                scenario.split_whitespace().join(" "),
                texts.subject
            ),
            description: texts.description.into(),
            x: Scale::virtual_time(recording.duration_ns),
            legend,
            columns: 1,
            panels,
            caption,
        }
    }
}

/// Returns the sentence of a caption that names the scenario, seeds, changed settings and version.
fn provenance(plan: &Plan, seeds: &str) -> String {
    let mut overrides = plan.overrides();
    // A varied value replaces that of a properties file.
    overrides.retain(|text| {
        let key = text.split('=').next().unwrap_or(text);
        let prefixes = ["properties.", "producer.", "consumer."];
        let name = prefixes
            .iter()
            .fold(key, |key, it| key.trim_start_matches(it));
        !plan.axes.iter().any(|axis| axis.key().ends_with(name))
    });
    let overrides = if overrides.is_empty() {
        String::new()
    } else {
        format!(", with {}", overrides.join(", "))
    };
    format!(
        "Scenario {}, {seeds}{overrides}, isrlab {}.",
        plan.scenario.name(),
        isrlab_runner::VERSION
    )
}

/// Returns the legend entry for faults if any panel has one.
fn fault_legend(panels: &[Panel]) -> Option<LegendEntry> {
    panels
        .iter()
        .any(|panel| !panel.bands.is_empty())
        .then(|| Style::new("band", Shape::Band).labelled("fault"))
}

/// Returns the bands of the faults that affect the whole cluster or the mirror or share group `actor`.
fn bands(faults: &[FaultRecording], actor: Option<&str>) -> Vec<Band> {
    let applies = |fault: &&FaultRecording| {
        !fault.windows.is_empty() && (fault.actor.is_none() || fault.actor.as_deref() == actor)
    };
    let band = |fault: &FaultRecording| Band {
        name: if fault.count > 1 {
            format!("{} ({}×)", fault.name, fault.count)
        } else {
            fault.name.clone()
        },
        windows: spans_ms(&fault.windows),
    };
    faults.iter().filter(applies).map(band).collect()
}

fn times_ms(times_ns: &[u64]) -> Vec<f64> {
    times_ns.iter().copied().map(ms).collect()
}

fn spans_ms(spans_ns: &[(u64, u64)]) -> Vec<(f64, f64)> {
    spans_ns
        .iter()
        .map(|&(from, to)| (ms(from), ms(to)))
        .collect()
}

/// Returns the time ranges, in milliseconds, in which a step function is true. `changes` has times in nanoseconds.
fn spans_where(changes: impl Iterator<Item = (u64, bool)>, end_ns: u64) -> Vec<(f64, f64)> {
    let steps = changes.chain([(end_ns, false)]).tuple_windows();
    let spans = steps
        .filter(|&((from, is_true), (to, _))| is_true && from <= to)
        .map(|((from, _), (to, _))| (ms(from), ms(to)));
    spans
        .coalesce(|span, next| {
            if span.1 == next.0 {
                Ok((span.0, next.1))
            } else {
                Err((span, next))
            }
        })
        .collect()
}
