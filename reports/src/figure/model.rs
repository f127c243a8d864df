//! The content of a figure, in data units. Times are milliseconds, and lengths are pixels (1/96 inch).

use itertools::Itertools;

use super::scale::Scale;

pub(crate) const INK: &str = "#1b1f23";
pub(crate) const GREY: &str = "#8c959f";
pub(crate) const RED: &str = "#a3340a";
// The colours of Okabe and Ito, which colour-blind readers can distinguish.
pub(crate) const BLUE: &str = "#0072b2";
pub(crate) const VERMILION: &str = "#d55e00";
/// The style of a wide line behind others.
pub(crate) const BEHIND: (&str, &str) = ("#f5c55f", "");
/// A tint of [`BLUE`] for areas.
pub(crate) const PALE_BLUE: &str = "#b5d8ee";
/// The colour of each line, and its dashes for printing in grey.
pub(crate) const LINES: [(&str, &str); 8] = [
    (BLUE, ""),
    (VERMILION, "6 2"),
    ("#009e73", "2 1.5"),
    ("#cc79a7", "6 2 2 2"),
    ("#e69f00", "9 2"),
    ("#56b4e9", "4 1 1 1"),
    (INK, "1 2"),
    (GREY, "3 3"),
];

/// x and y.
pub type Point = (f64, f64);
/// The start and the end of a range.
pub type Span = (f64, f64);

/// Panels with the same x axis, a legend and a caption.
#[derive(Default)]
pub struct Figure {
    /// The stem of its file.
    pub name: String,
    /// A figure without a title is a compact strip for a page.
    pub title: String,
    pub(crate) x: Scale,
    /// The label below the x axis.
    pub x_title: String,
    /// The ends of the whole x axis, in data units.
    pub x_range: Span,
    /// Entries in addition to those of the named series. Only the kind of their data matters.
    pub legend: Vec<Series>,
    /// What the lines stand for. With a title, one legend names the lines of all panels. Without
    /// one, each row names its own.
    pub(crate) legend_title: String,
    pub(crate) colour_bar: Option<ColourBar>,
    /// Whether the x axis has names, not numbers. Crowded names are wrapped, and crowded numbers are skipped.
    pub(crate) has_categories: bool,
    /// The maximum number of panels side by side; 0 is like 1.
    pub(crate) columns: usize,
    /// From left to right, and then from top to bottom.
    pub panels: Vec<Panel>,
    /// Sentences.
    pub caption: Vec<String>,
}

/// The key to the colours of a heat map.
pub(crate) struct ColourBar {
    pub title: String,
    /// The position of each tick, from 0 to 1, and its label.
    pub ticks: Vec<(f64, String)>,
}

/// One run, partition or profile.
#[derive(Default, PartialEq)]
pub struct Panel {
    /// The heading; empty for none.
    pub title: String,
    /// The result in a few words.
    pub(crate) summary: String,
    /// The name and the times of each fault. They are shaded in all rows.
    pub faults: Vec<(String, Vec<Span>)>,
    /// From top to bottom. They share the x axis.
    pub rows: Vec<Row>,
}

/// One plot with its own y axis.
#[derive(PartialEq)]
pub struct Row {
    /// The quantity. All rows of a figure with the same title have the same y axis.
    pub title: String,
    /// Follows the title.
    pub(crate) note: String,
    pub(crate) height: f64,
    pub(crate) y: Scale,
    /// The y axis includes this range, besides the data.
    pub(crate) includes: Span,
    /// Higher values are cut off, so that they do not flatten the others.
    pub(crate) cap: f64,
    /// Whether the highest point of its lines is labelled with its value.
    pub(crate) labels_peak: bool,
    /// From back to front.
    pub series: Vec<Series>,
}

/// Data with one colour and at most one entry in a legend.
#[derive(Clone, PartialEq)]
pub struct Series {
    /// Empty if it has no entry in a legend.
    pub name: String,
    /// `#rrggbb`.
    pub colour: String,
    /// The shape and its coordinates.
    pub data: Data,
}

/// The shapes that a series can have. Coordinates are in data units.
#[derive(Clone, PartialEq)]
pub enum Data {
    /// The unbroken parts of a line, in ascending order of x.
    Line {
        /// There is a gap between two parts.
        parts: Vec<Vec<Point>>,
        /// The width of the stroke, in pixels.
        width: f64,
        /// An SVG dash array; empty for a solid line.
        dash: &'static str,
    },
    /// Error bars: x, low and high.
    Intervals(Vec<(f64, f64, f64)>),
    /// Unconnected points with the same symbol.
    Points(Marker, Vec<Point>),
    /// Rectangles: their range of y, and each one's range of x in ascending order.
    Spans(Span, Vec<Span>),
    /// A horizontal line.
    Limit(f64),
    /// A cell of a heat map.
    Cell {
        /// The column and the row, from 0 at the top left.
        at: Point,
        /// `None` if no run has a value.
        value: Option<f64>,
        /// The label. A final `*` marks a value beyond an expected limit.
        text: String,
        /// Whether the label must be white to be readable.
        is_dark: bool,
        /// Whether it has a frame, because the scenario has these values without a sweep.
        is_marked: bool,
    },
}

/// The symbol of a point.
#[derive(Clone, Copy, PartialEq)]
pub enum Marker {
    /// A small circle, for ordinary values.
    Dot,
    /// A cross, for lost or rejected records.
    Cross,
    /// A triangle that points down, for a replica that leaves the ISR.
    Down,
    /// A triangle that points up, for a replica that joins the ISR.
    Up,
}

impl Panel {
    /// Whether the panels are equal, except for lines that are less than half a pixel apart.
    pub(super) fn looks_like(&self, other: &Panel) -> bool {
        (&self.title, &self.summary, &self.faults) == (&other.title, &other.summary, &other.faults)
            && all_pairs(&self.rows, &other.rows, Row::looks_like)
    }
}

/// Whether two lists have the same length, and their elements match in order.
fn all_pairs<T>(left: &[T], right: &[T], matches: impl Fn(&T, &T) -> bool) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(a, b)| matches(a, b))
}

impl Row {
    fn looks_like(&self, other: &Row) -> bool {
        // An axis that is shared with other rows can only bring the lines closer.
        let (low, high) = self.extent(ALL);
        let distance = |a, b| (self.y.position(a) - self.y.position(b)).abs();
        let pixel = distance(low, high.min(self.cap)) / self.height;
        let is_near = |a: &Point, b: &Point| a.0 == b.0 && distance(a.1, b.1) <= pixel / 2.0;
        let is_alike = |a: &Series, b: &Series| match (&a.data, &b.data) {
            (Data::Line { parts: left, .. }, Data::Line { parts: right, .. }) => {
                a.name == b.name && all_pairs(left, right, |a, b| all_pairs(a, b, is_near))
            }
            _ => a == b,
        };
        (&self.title, &self.note, &self.y) == (&other.title, &other.note, &other.y)
            && all_pairs(&self.series, &other.series, is_alike)
    }

    /// Leaves out the series without data.
    pub(super) fn new(title: &str, y: Scale, series: impl IntoIterator<Item = Series>) -> Row {
        let has_data = |series: &Series| match &series.data {
            Data::Line { parts, .. } => !parts.is_empty(),
            Data::Points(_, list) | Data::Spans(_, list) => !list.is_empty(),
            _ => true,
        };
        Row {
            title: title.into(),
            note: String::new(),
            height: match &y {
                Scale::Named(lanes) => 15.0 * lanes.len() as f64,
                _ => 60.0,
            },
            y,
            includes: (0.0, 0.0),
            cap: f64::INFINITY,
            labels_peak: false,
            series: series.into_iter().filter(has_data).collect(),
        }
    }

    /// Returns the smallest range of y that contains 0 and the data within a range of x.
    pub(super) fn extent(&self, x: Span) -> Span {
        extent(self.series.iter().flat_map(|series| {
            match &series.data {
                Data::Line { parts, .. } => parts
                    .iter()
                    .flat_map(|part| super::reduce::clipped(part, x))
                    .map(|it| it.1)
                    .collect(),
                Data::Points(_, points) => points
                    .iter()
                    .filter(|it| (x.0..=x.1).contains(&it.0))
                    .map(|it| it.1)
                    .collect(),
                Data::Intervals(bars) => bars.iter().flat_map(|it| [it.1, it.2]).collect(),
                Data::Limit(y) => vec![*y],
                Data::Spans(..) | Data::Cell { .. } => Vec::new(),
            }
        }))
    }
}

/// The whole of an axis.
pub(crate) const ALL: Span = (f64::MIN, f64::MAX);

/// Returns the smallest range that contains 0 and the values.
pub(crate) fn extent(values: impl IntoIterator<Item = f64>) -> Span {
    values
        .into_iter()
        .fold((0.0, 0.0), |(low, high), it| (it.min(low), it.max(high)))
}

impl Series {
    pub(crate) fn new(name: impl Into<String>, colour: &str, data: Data) -> Series {
        Series {
            name: name.into(),
            colour: colour.into(),
            data,
        }
    }

    /// Creates a line with a colour and an SVG dash array. A y of `None` breaks it.
    pub fn line(
        name: impl Into<String>,
        (colour, dash): (&str, &'static str),
        points: impl IntoIterator<Item = (f64, Option<f64>)>,
    ) -> Series {
        let points = points.into_iter().map(|(x, y)| Some((x, y?))).collect_vec();
        let parts = points
            .split(Option::is_none)
            .filter(|part| !part.is_empty());
        let parts = parts
            .map(|part| part.iter().flatten().copied().collect())
            .collect();
        Series::new(
            name,
            colour,
            Data::Line {
                parts,
                width: 1.3,
                dash,
            },
        )
    }

    /// Widens a line, so that it remains visible under an equal one.
    pub fn wide(mut self) -> Series {
        if let Data::Line { width, .. } = &mut self.data {
            *width = 3.8;
        }
        self
    }
}

/// Returns the corners of a line on which each value lasts until the next, and the last until `end`.
pub(crate) fn steps(
    values: impl Iterator<Item = (f64, Option<f64>)>,
    end: f64,
) -> impl Iterator<Item = (f64, Option<f64>)> {
    let changes = values.dedup_by(|a, b| a.1 == b.1).chain([(end, None)]);
    changes
        .tuple_windows()
        .flat_map(|((from, y), (to, _))| [(from, y), (to.max(from), y)])
}

/// Returns the ranges in which a step function is true.
pub(crate) fn spans_where(states: impl Iterator<Item = (f64, bool)>, end: f64) -> Vec<Span> {
    let changes = states.dedup_by(|a, b| a.1 == b.1).chain([(end, false)]);
    changes
        .tuple_windows()
        .filter_map(|((from, is_true), (to, _))| is_true.then_some((from, to)))
        .collect()
}
