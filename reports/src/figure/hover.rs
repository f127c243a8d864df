//! The values that a page shows when the pointer is over a figure.
//!
//! A *tip* is a text for one area of a row. A row with lanes has a tip for each bar or cell. Any other row is
//! divided into *columns*, whose tips give the range of each series, such as `lag: 5 to 9`.
//! So the number of tips does not grow with the length of a run.

use itertools::Itertools;
use serde::Serialize;

use super::model::{Data, Extent, Figure, FigureRow, Point, Series};
use super::reduce::clipped;
use super::scale::Scale;
use crate::grid::LOG_SCALE;
use crate::human;

/// A time axis is divided into at most this many columns.
const COLUMNS_MAX: f64 = 150.0;
/// Positions are in this many parts of a row's width or height, from its top left corner.
const PARTS: f64 = 1_000.0;

/// The left, right, top and bottom of an area of a row, and the lines of text for it. Areas may overlap.
#[derive(Serialize)]
pub(crate) struct Tip([i32; 4], String);

/// A vertical slice of a row that has one tip.
struct Column {
    x: Extent,
    /// The first line of the tip.
    heading: String,
    /// The x at which lines are read; `None` to report their range in the whole column.
    tick: Option<f64>,
}

impl Column {
    /// Returns the points of a series in this column. Only lines and markers have any.
    fn points(&self, series: &Series) -> Vec<Point> {
        let (from, to) = self.x;
        match (&series.data, self.tick) {
            (Data::Line { parts, .. }, Some(tick)) => parts
                .iter()
                .flat_map(|part| clipped(part, (tick, tick)).pop())
                .collect(),
            (Data::Line { parts, .. }, None) => parts
                .iter()
                .flat_map(|part| samples(part, self.x))
                .copied()
                .collect(),
            (Data::Points(_, points), _) => points
                .iter()
                .filter(|(x, _)| (from..to).contains(x))
                .copied()
                .collect(),
            _ => Vec::new(),
        }
    }
}

impl Figure {
    /// Returns the tips of each row, panel by panel.
    pub(crate) fn tips(&self) -> Vec<Vec<Tip>> {
        self.rows()
            .map(|row| match &row.y {
                Scale::Named(lanes) => row
                    .series
                    .iter()
                    .flat_map(|series| self.lane_tips(row, lanes.len(), series))
                    .collect(),
                _ => self.column_tips(row),
            })
            .collect()
    }

    /// Converts a value of x to a position from 0 to [`PARTS`].
    fn part(&self, x: f64) -> i32 {
        let (first, last) = self.x_range;
        (PARTS * (x - first) / (last - first)).round() as i32
    }

    /// Creates a tip that is at least one part wide. `top` and `bottom` are fractions of the row's height.
    fn tip(&self, (from, to): Extent, (top, bottom): Extent, text: String) -> Tip {
        let left = self.part(from);
        let right = self.part(to).max(left + 1);
        let y_part = |fraction: f64| (PARTS * fraction).round() as i32;
        Tip([left, right, y_part(top), y_part(bottom)], text)
    }

    /// Describes the bars of a lane, or a square of a heat map.
    fn lane_tips(&self, row: &FigureRow, lanes: usize, series: &Series) -> Vec<Tip> {
        let height = |lane: f64| (lane / lanes as f64, (lane + 1.0) / lanes as f64);

        match &series.data {
            Data::Cell {
                at: (x, y), text, ..
            } => {
                let text = format!(
                    "{}: {}\n{}: {}\n{text}",
                    row.title.trim_end_matches(LOG_SCALE),
                    row.y.label(*y),
                    self.x_title.trim_end_matches(LOG_SCALE),
                    self.x.label(*x)
                );
                vec![self.tip((x - 0.5, x + 0.5), height(*y), text)]
            }
            Data::Spans((low, high), spans) => {
                let lane = low.midpoint(*high).round();
                let name = human::joined(&row.y.label(lane), ", ", &series.name);

                // Of the bars that start at one position, only the last can reach beyond it.
                let apart = spans
                    .iter()
                    .rev()
                    .dedup_by(|(start, _), (other, _)| self.part(*start) == self.part(*other));
                apart
                    .map(|&span| {
                        self.tip(
                            span,
                            height(lane),
                            format!("{name}: {}", range(&self.x, span)),
                        )
                    })
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// Divides the x axis. A named axis has a column around each tick, and any other has columns of a round width.
    fn hover_columns(&self) -> Vec<Column> {
        let (first, last) = self.x_range;
        if let Scale::Named(ticks) = &self.x {
            let middles = ticks
                .array_windows()
                .map(|[(left, _), (right, _)]| left.midpoint(*right));
            let ranges = itertools::chain!([first], middles, [last]).tuple_windows();
            let columns = ranges.zip(ticks).map(|(x, (tick, label))| Column {
                x,
                heading: format!("{}: {label}", self.x_title.trim_end_matches(LOG_SCALE)),
                tick: if self.has_categories {
                    None
                } else {
                    Some(*tick)
                },
            });
            return columns.collect();
        }

        let (mut step, format) = self.x.step(self.x_range, COLUMNS_MAX);
        if self.x == Scale::LogNanos {
            // The ticks of this scale are whole powers of ten, which is too coarse for columns.
            step /= 10.0;
        }
        let edges = (0..).map(|index| first + f64::from(index) * step);
        let ranges = edges
            .tuple_windows()
            .take_while(|&(from, _): &Extent| from < last);
        ranges
            .map(|(from, to)| Column {
                x: (from, to),
                heading: format!("{} to {}", format(from), format(to.min(last))),
                tick: None,
            })
            .collect()
    }

    /// Returns a tip for each column, with a line of text for each series that has values there.
    fn column_tips(&self, row: &FigureRow) -> Vec<Tip> {
        // Points beside a line only mark it.
        let is_line = |series: &Series| matches!(series.data, Data::Line { .. });
        let has_lines = row.series.iter().any(is_line);
        let described = row
            .series
            .iter()
            .filter(|series| !has_lines || is_line(series))
            .collect_vec();

        let mut tips = Vec::new();
        for column in self.hover_columns() {
            let mut lines = vec![column.heading.clone()];
            for series in &described {
                let values = column.points(series).into_iter().map(|(_, y)| y);
                if let Some(extremes) = values.minmax().into_option() {
                    lines.push(human::joined(&series.name, ": ", &range(&row.y, extremes)));
                }
            }
            tips.push(self.tip(column.x, (0.0, 1.0), lines.join("\n")));
        }
        tips
    }
}

/// Returns the points of a line within a range of x, beginning with the one in effect at its start.
fn samples(line: &[Point], (from, to): Extent) -> &[Point] {
    let later = line.partition_point(|&(x, _)| x <= from);
    if later == line.len() {
        return &[];
    }
    &line[later.saturating_sub(1)..line.partition_point(|&(x, _)| x < to)]
}

/// Formats a range as `5 to 9`, or as one value if both ends have the same label.
fn range(scale: &Scale, (low, high): Extent) -> String {
    [low, high]
        .map(|value| scale.label(value))
        .iter()
        .dedup()
        .join(" to ")
}

#[cfg(test)]
mod tests {
    use super::super::model::{LINES, Panel, steps};
    use super::*;

    #[test]
    fn a_column_has_only_the_values_of_its_own_time() {
        let values = [
            (0.0, Some(3.0)),
            (1e3, Some(9.0)),
            (1.5e3, Some(5.0)),
            (2e3, None),
        ];
        let line = Series::line("lag", LINES[0], steps(values.into_iter(), 1e5));
        let figure = Figure {
            x_range: (0.0, 1e5),
            panels: vec![Panel {
                rows: vec![FigureRow::new("", Scale::Count, [line])],
                ..Panel::default()
            }],
            ..Figure::default()
        };
        itertools::assert_equal(
            figure.tips()[0][..3]
                .iter()
                .map(|Tip([left, ..], text)| (*left, text.as_str())),
            [
                (0, "0 to 1 s\nlag: 3"),
                (10, "1 s to 2 s\nlag: 5 to 9"),
                (20, "2 s to 3 s"),
            ],
        );
    }
}
