//! The values that a page shows when the pointer is over a figure. Their number does not grow with the length of a run.

use itertools::Itertools;
use serde::Serialize;

use super::model::{Data, Figure, Point, Row, Series, Span};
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

impl Figure {
    /// Returns the tips of each row, panel by panel.
    pub(crate) fn tips(&self) -> Vec<Vec<Tip>> {
        let rows = self.panels.iter().flat_map(|panel| &panel.rows);
        rows.map(|row| match &row.y {
            Scale::Named(lanes) => row
                .series
                .iter()
                .flat_map(|it| self.lane_tips(row, lanes.len(), it))
                .collect(),
            _ => self.column_tips(row),
        })
        .collect()
    }

    fn part(&self, x: f64) -> i32 {
        let (first, last) = self.x_range;
        (PARTS * (x - first) / (last - first)).round() as i32
    }

    /// `y` is in fractions of the row's height.
    fn tip(&self, x: Span, y: Span, text: String) -> Tip {
        let [left, right] = [x.0, x.1].map(|x| self.part(x));
        let [top, bottom] = [y.0, y.1].map(|y| (PARTS * y).round() as i32);
        Tip([left, right.max(left + 1), top, bottom], text)
    }

    /// Describes the bars of a lane, or a square of a heat map.
    fn lane_tips(&self, row: &Row, lanes: usize, series: &Series) -> Vec<Tip> {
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
            Data::Spans(y, spans) => {
                let lane = y.0.midpoint(y.1).round();
                let name = human::joined(&row.y.label(lane), ", ", &series.name);
                // Of the bars that start at one position, only the last can reach beyond it.
                let apart = spans
                    .iter()
                    .rev()
                    .dedup_by(|a, b| self.part(a.0) == self.part(b.0));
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

    /// Divides the x axis. Returns the range and the heading of each column, and its tick if the values are read there.
    fn hover_columns(&self) -> Vec<(Span, String, Option<f64>)> {
        let (first, last) = self.x_range;
        if let Scale::Named(ticks) = &self.x {
            let middles = ticks.array_windows().map(|[a, b]| a.0.midpoint(b.0));
            let ranges = itertools::chain!([first], middles, [last]).tuple_windows();
            let columns = ranges.zip(ticks).map(|(x, (tick, label))| {
                (
                    x,
                    format!("{}: {label}", self.x_title.trim_end_matches(LOG_SCALE)),
                    (!self.has_categories).then_some(*tick),
                )
            });
            return columns.collect();
        }
        let (mut step, format) = self.x.step(self.x_range, COLUMNS_MAX);
        if self.x == Scale::LogNanos {
            // Its ticks are whole powers of ten.
            step /= 10.0;
        }
        let edges = (0..).map(|index| first + f64::from(index) * step);
        let ranges = edges.tuple_windows().take_while(|x: &Span| x.0 < last);
        ranges
            .map(|x| {
                (
                    x,
                    format!("{} to {}", format(x.0), format(x.1.min(last))),
                    None,
                )
            })
            .collect()
    }

    fn column_tips(&self, row: &Row) -> Vec<Tip> {
        // Points beside a line only mark it.
        let has_lines = row
            .series
            .iter()
            .any(|it| matches!(it.data, Data::Line { .. }));
        let tips = self.hover_columns().into_iter().map(|(x, heading, tick)| {
            let lines = row.series.iter().filter_map(|series| {
                let points: Vec<Point> = match (&series.data, tick) {
                    (Data::Line { parts, .. }, Some(tick)) => parts
                        .iter()
                        .flat_map(|it| clipped(it, (tick, tick)).pop())
                        .collect(),
                    (Data::Line { parts, .. }, None) => parts
                        .iter()
                        .flat_map(|it| samples(it, x))
                        .copied()
                        .collect(),
                    (Data::Points(_, points), _) if !has_lines => points
                        .iter()
                        .filter(|it| (x.0..x.1).contains(&it.0))
                        .copied()
                        .collect(),
                    _ => return None,
                };
                let extremes = points.iter().map(|it| it.1).minmax().into_option()?;
                Some(human::joined(&series.name, ": ", &range(&row.y, extremes)))
            });
            self.tip(x, (0.0, 1.0), [heading].into_iter().chain(lines).join("\n"))
        });
        tips.collect()
    }
}

/// Returns the points of a line within a range of x, beginning with the one in effect at its start.
fn samples(line: &[Point], (from, to): Span) -> &[Point] {
    let later = line.partition_point(|it| it.0 <= from);
    if later == line.len() {
        return &[];
    }
    &line[later.saturating_sub(1)..line.partition_point(|it| it.0 < to)]
}

fn range(scale: &Scale, (low, high): Span) -> String {
    [low, high]
        .map(|it| scale.label(it))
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
                rows: vec![Row::new("", Scale::Count, [line])],
                ..Panel::default()
            }],
            ..Figure::default()
        };
        itertools::assert_equal(
            figure.tips()[0][..3]
                .iter()
                .map(|it| (it.0[0], it.1.as_str())),
            [
                (0, "0 to 1 s\nlag: 3"),
                (10, "1 s to 2 s\nlag: 5 to 9"),
                (20, "2 s to 3 s"),
            ],
        );
    }
}
