//! The content of a figure, in data units. Times are milliseconds, and lengths are pixels (1/96 inch).
//!
//! A [`Figure`] has [`Panel`]s, such as one for each partition. A panel has [`FigureRow`]s, which are plots that share
//! the x axis. A row has [`Series`], each of which is one line or one set of bars or markers. `chart.rs` draws them.

use std::cmp::Ordering;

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

/// The default heights of a numeric row, and of each lane in a row with named lanes.
const ROW_HEIGHT: f64 = 60.0;
const LANE_HEIGHT: f64 = 15.0;
/// The widths of a normal line, and of one that shows on both sides of a normal one.
const STROKE_WIDTH: f64 = 1.3;
const WIDE_STROKE_WIDTH: f64 = 3.8;

/// A pair of coordinates: x and y.
pub type Point = (f64, f64);
/// The start and the end of a range.
pub type Extent = (f64, f64);

/// Panels with the same x axis, a legend and a caption.
#[derive(Default)]
pub struct Figure {
    /// The stem of its file.
    pub name: String,
    /// A figure without a title is a compact strip for a page.
    pub title: String,
    pub(crate) x: Scale,
    /// The position and the label of each tick, if a named x axis has its ticks elsewhere than at its values.
    pub(crate) x_ticks: Option<Vec<(f64, String)>>,
    /// The label below the x axis.
    pub x_title: String,
    /// The ends of the whole x axis, in data units.
    pub x_range: Extent,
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
    /// The panels, from left to right, and then from top to bottom.
    pub panels: Vec<Panel>,
    /// The sentences below the panels.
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
    pub faults: Vec<(String, Vec<Extent>)>,
    /// The plots, from top to bottom. They share the x axis.
    pub rows: Vec<FigureRow>,
}

/// One plot with its own y axis.
#[derive(PartialEq)]
pub struct FigureRow {
    /// The quantity. All rows of a figure with the same title have the same y axis.
    pub title: String,
    /// A text that follows the title, but does not affect which rows share an axis.
    pub(crate) note: String,
    pub(crate) height: f64,
    pub(crate) y: Scale,
    /// The y axis includes this range, besides the data.
    pub(crate) includes: Extent,
    /// Higher values are cut off, so that they do not flatten the others.
    pub(crate) cap: f64,
    /// Whether the highest point of its lines is labelled with its value.
    pub(crate) labels_peak: bool,
    /// The data, from back to front.
    pub series: Vec<Series>,
}

/// Data with one colour and at most one entry in a legend.
#[derive(Clone, PartialEq)]
pub struct Series {
    /// The entry in the legend; empty for none.
    pub name: String,
    /// The colour, as `#rrggbb`.
    pub colour: String,
    /// The shape and its coordinates.
    pub data: Data,
}

/// A vertical line that shows a confidence interval.
#[derive(Clone, Copy, PartialEq)]
pub struct ErrorBar {
    /// The horizontal position.
    pub x: f64,
    /// The y of the lower end.
    pub low: f64,
    /// The y of the upper end.
    pub high: f64,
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
    /// Error bars.
    Intervals(Vec<ErrorBar>),
    /// The area between the ends of error bars, in ascending order of x.
    Band(Vec<ErrorBar>),
    /// Unconnected points with the same symbol.
    Points(Marker, Vec<Point>),
    /// Rectangles: their range of y, and each one's range of x in ascending order.
    Spans(Extent, Vec<Extent>),
    /// A horizontal line.
    Limit(f64),
    /// A text in a lane. It is left out if it has no room.
    Label {
        /// The range of x that the text describes, and does not cover.
        beside: Extent,
        /// The lane, from 0 at the top.
        lane: f64,
        /// One line.
        text: String,
    },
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
    /// A smaller circle, for a value that rests on few runs.
    SmallDot,
    /// A larger circle, for a value that rests on many runs.
    LargeDot,
    /// A cross, for lost or rejected records.
    Cross,
    /// A triangle that points down, for a replica that leaves the ISR.
    Down,
    /// A triangle that points up, for a replica that joins the ISR.
    Up,
}

impl Figure {
    /// Returns the rows of all panels.
    pub(super) fn rows(&self) -> impl Iterator<Item = &FigureRow> {
        self.panels.iter().flat_map(|panel| &panel.rows)
    }

    /// Returns the series of all rows.
    pub(super) fn series(&self) -> impl Iterator<Item = &Series> {
        self.rows().flat_map(|row| &row.series)
    }
}

impl Panel {
    /// Whether the panels are equal, except for lines that are less than half a pixel apart.
    pub(super) fn looks_like(&self, other: &Panel) -> bool {
        (&self.title, &self.summary, &self.faults) == (&other.title, &other.summary, &other.faults)
            && all_pairs(&self.rows, &other.rows, FigureRow::looks_like)
    }
}

/// Whether two lists have the same length, and their elements match in order.
fn all_pairs<T>(left: &[T], right: &[T], matches: impl Fn(&T, &T) -> bool) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(a, b)| matches(a, b))
}

impl FigureRow {
    /// Whether the rows are equal, except for lines that are less than half a pixel apart.
    fn looks_like(&self, other: &FigureRow) -> bool {
        // An axis that is shared with other rows can only bring the lines closer.
        let (low, high) = self.extent(ALL);
        let distance = |a, b| (self.y.position(a) - self.y.position(b)).abs();
        let pixel = distance(low, high.min(self.cap)) / self.height;

        let is_near = |&(x, y): &Point, &(other_x, other_y): &Point| {
            x == other_x && distance(y, other_y) <= pixel / 2.0
        };
        let is_near_part =
            |ours: &Vec<Point>, theirs: &Vec<Point>| all_pairs(ours, theirs, is_near);
        let is_alike = |ours: &Series, theirs: &Series| match (&ours.data, &theirs.data) {
            (Data::Line { parts: left, .. }, Data::Line { parts: right, .. }) => {
                ours.name == theirs.name && all_pairs(left, right, is_near_part)
            }
            _ => ours == theirs,
        };

        (&self.title, &self.note, &self.y) == (&other.title, &other.note, &other.y)
            && all_pairs(&self.series, &other.series, is_alike)
    }

    /// Creates a row of the default height. Leaves out the series without data.
    pub(super) fn new(
        title: &str,
        y: Scale,
        series: impl IntoIterator<Item = Series>,
    ) -> FigureRow {
        let has_data = |series: &Series| match &series.data {
            Data::Line { parts, .. } => !parts.is_empty(),
            Data::Points(_, list) | Data::Spans(_, list) => !list.is_empty(),
            _ => true,
        };

        FigureRow {
            title: title.into(),
            note: String::new(),
            height: match &y {
                Scale::Named(lanes) => LANE_HEIGHT * lanes.len() as f64,
                _ => ROW_HEIGHT,
            },
            y,
            includes: (0.0, 0.0),
            cap: f64::INFINITY,
            labels_peak: false,
            series: series.into_iter().filter(has_data).collect(),
        }
    }

    /// Returns the smallest range of y that contains 0 and the data within a range of x.
    pub(super) fn extent(&self, x: Extent) -> Extent {
        extent(self.series.iter().flat_map(|series| series.heights(x)))
    }

    /// Returns the highest value of the whole row, at least 0.
    pub(super) fn peak(&self) -> f64 {
        let (_, peak) = self.extent(ALL);
        peak
    }
}

/// The whole of an axis.
pub(crate) const ALL: Extent = (f64::MIN, f64::MAX);

/// Orders two ranges by their start.
pub fn by_start((start, _): &Extent, (other_start, _): &Extent) -> Ordering {
    start.total_cmp(other_start)
}

/// Returns the smallest range that contains 0 and the values.
pub(crate) fn extent(values: impl IntoIterator<Item = f64>) -> Extent {
    values.into_iter().fold((0.0, 0.0), |(low, high), value| {
        (value.min(low), value.max(high))
    })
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
                width: STROKE_WIDTH,
                dash,
            },
        )
    }

    /// Widens a line, so that it remains visible under an equal one.
    pub fn wide(mut self) -> Series {
        if let Data::Line { width, .. } = &mut self.data {
            *width = WIDE_STROKE_WIDTH;
        }
        self
    }

    /// Returns the y of each point and each end of a bar within a range of x.
    pub(super) fn heights(&self, (from, to): Extent) -> Vec<f64> {
        match &self.data {
            Data::Line { parts, .. } => parts
                .iter()
                .flat_map(|part| super::reduce::clipped(part, (from, to)))
                .map(|(_, y)| y)
                .collect(),
            Data::Points(_, points) => points
                .iter()
                .filter(|(x, _)| (from..=to).contains(x))
                .map(|&(_, y)| y)
                .collect(),
            Data::Intervals(bars) | Data::Band(bars) => {
                bars.iter().flat_map(|bar| [bar.low, bar.high]).collect()
            }
            Data::Limit(y) => vec![*y],
            Data::Spans(..) | Data::Label { .. } | Data::Cell { .. } => Vec::new(),
        }
    }

    /// Whether the series is a line with an entry in a legend.
    pub(super) fn is_named_line(&self) -> bool {
        matches!(self.data, Data::Line { .. }) && !self.name.is_empty()
    }

    /// Whether the series is a cell of a heat map that has a frame.
    pub(super) fn is_marked_cell(&self) -> bool {
        matches!(self.data, Data::Cell { is_marked, .. } if is_marked)
    }
}

/// Returns the corners of a line on which each value lasts until the next, and the last until `end`.
pub(crate) fn steps(
    values: impl Iterator<Item = (f64, Option<f64>)>,
    end: f64,
) -> impl Iterator<Item = (f64, Option<f64>)> {
    let changes = values
        .dedup_by(|(_, old), (_, new)| old == new)
        .chain([(end, None)]);
    changes
        .tuple_windows()
        .flat_map(|((from, y), (to, _))| [(from, y), (to.max(from), y)])
}

/// Returns the ranges in which a state is true. Each state lasts until the next, and the last until `end`.
pub(crate) fn spans_where(states: impl Iterator<Item = (f64, bool)>, end: f64) -> Vec<Extent> {
    let changes = states
        .dedup_by(|(_, old), (_, new)| old == new)
        .chain([(end, false)]);
    changes
        .tuple_windows()
        .filter_map(|((from, is_true), (to, _))| is_true.then_some((from, to)))
        .collect()
}
