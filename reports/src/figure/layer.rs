//! The look of each [`Shape`]. A mark is drawn as a list of layers, both in SVG files and on the HTML page.

use serde::Serialize;

use super::{Data, Interpolation, Mark, Shape, Style};

/// One fill or stroke of a mark's data. Lengths are in points.
///
/// A *row* is a lane, or the whole subplot for spans without a lane.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Layer<'a> {
    /// The name of a colour in the palette, or `#rrggbb`.
    pub colour: &'a str,
    pub opacity: f64,
    /// The width of the stroke, or 0 for a fill.
    #[serde(skip_serializing_if = "is_default")]
    pub width: f64,
    #[serde(skip_serializing_if = "is_default")]
    pub dash: &'a [f64],
    /// Relative SVG path data. It is drawn at each point, instead of a line through the points.
    #[serde(skip_serializing_if = "is_default")]
    pub marker: Option<&'a str>,
    /// The size and the SVG path data of a square tile. The shape is filled with stroked copies of it.
    #[serde(skip_serializing_if = "is_default")]
    pub tile: Option<(f64, &'a str)>,
    /// The layer is drawn only if the number of points in view is in this inclusive range.
    #[serde(skip_serializing_if = "is_default")]
    pub points: Option<(usize, usize)>,
    /// Moves markers and spans down, in rows.
    #[serde(skip_serializing_if = "is_default")]
    pub offset: f64,
    /// The height of a span, in rows.
    #[serde(skip_serializing_if = "is_default")]
    pub height: f64,
    /// Keeps a short span visible.
    #[serde(skip_serializing_if = "is_default")]
    pub span_width_min: f64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub const GRID: Layer<'_> = Layer::stroke("grid", 0.5);
pub const AXIS: Layer<'_> = Layer::stroke("soft", 0.6);
pub const FAULT: Layer<'_> = Layer::fill("band", 1.0).span(1.0, 0.7);

const DOT: &str = "m-1.3 0a1.3 1.3 0 1 0 0-.01z";
const CROSS: &str = "m-1.5-1.5l3 3m0-3l-3 3";
/// The short lines complete the corners, where the diagonals of the neighbouring tiles pass.
const HATCH: (f64, &str) = (4.0, "M0 4L4 0M-1 1L1-1M3 5L5 3");
/// The more triangles are in view, the smaller they are: large, small, and only a tick.
const TRIANGLE_COUNTS: [(usize, usize); 3] = [(0, 60), (61, 120), (121, u32::MAX as usize)];
const DOWN: [&str; 3] = [
    "m-2.2 0h4.4l-2.2 4z",
    "m-1.1 0h2.2l-1.1 2.6z",
    "m-.2 0h.4v2.6h-.4z",
];
const UP: [&str; 3] = [
    "m-2.2 0h4.4l-2.2-4z",
    "m-1.1 0h2.2l-1.1-2.6z",
    "m-.2 0h.4v-2.6h-.4z",
];
/// With up to this many points in view, a dot marks each measured value of a line.
pub const DOTS_MAX: usize = 30;

impl<'a> Layer<'a> {
    pub const fn fill(colour: &'a str, opacity: f64) -> Self {
        Layer {
            colour,
            opacity,
            width: 0.0,
            dash: &[],
            marker: None,
            tile: None,
            points: None,
            offset: 0.0,
            height: 0.0,
            span_width_min: 0.0,
        }
    }

    pub const fn stroke(colour: &'a str, width: f64) -> Self {
        Layer {
            width,
            ..Layer::fill(colour, 1.0)
        }
    }

    const fn span(mut self, height: f64, width_min: f64) -> Self {
        (self.height, self.span_width_min) = (height, width_min);
        self
    }

    fn marker(mut self, path: &'a str, points: Option<(usize, usize)>) -> Self {
        (self.marker, self.points) = (Some(path), points);
        self
    }

    fn moved(self, offset: f64) -> Self {
        Layer { offset, ..self }
    }
}

impl Mark {
    /// Returns the layers from back to front.
    pub(super) fn layers(&self) -> Vec<Layer<'static>> {
        let Style {
            colour,
            shape,
            dash,
        } = self.style;
        let (solid, tinted) = (Layer::fill(colour, 1.0), |opacity| {
            Layer::fill(colour, opacity)
        });
        let line = |width| Layer {
            dash,
            ..Layer::stroke(colour, width)
        };
        let triangles = |paths: [&'static str; 3], offset| {
            let sizes = paths.into_iter().zip(TRIANGLE_COUNTS);
            sizes
                .map(|(path, points)| solid.marker(path, Some(points)).moved(offset))
                .collect()
        };
        // Lanes have a gap between them.
        let height = match self.data {
            Data::Spans { lane: Some(_), .. } => 0.8,
            _ => 1.0,
        };
        // Faults would otherwise show through a tint, and look like a change of state.
        let backdrop = Layer::fill("paper", 1.0).span(height, 0.0);
        let mut layers = match (&self.data, shape) {
            (Data::Between { .. }, _) => vec![tinted(0.16)],
            (Data::Level { .. }, _) => vec![line(0.8)],
            (Data::Spans { .. }, Shape::Bar) => vec![solid.span(0.15, 0.0)],
            (_, Shape::Line) => vec![line(1.0)],
            (_, Shape::Bar) => vec![line(1.6)],
            (_, Shape::Wide) => vec![line(2.6)],
            (_, Shape::Band) => vec![solid.span(height, 0.0)],
            (_, Shape::Box) => vec![
                backdrop,
                tinted(0.38).span(height, 0.0),
                solid.span(0.08, 0.0).moved(height / 2.0 - 0.04),
            ],
            (_, Shape::Hatch) => vec![
                backdrop,
                tinted(0.13).span(height, 1.0),
                Layer {
                    tile: Some(HATCH),
                    ..Layer::stroke(colour, 0.35).span(height, 1.0)
                },
            ],
            (_, Shape::Dot) => vec![solid.marker(DOT, None)],
            (_, Shape::Cross) => vec![line(0.7).marker(CROSS, None)],
            (_, Shape::Down) => triangles(DOWN, -0.44),
            (_, Shape::Up) => triangles(UP, 0.44),
        };
        if matches!(self.data, Data::Line { interpolation, .. } if interpolation == Interpolation::Linear)
        {
            layers.push(solid.marker(DOT, Some((0, DOTS_MAX))));
        }
        layers
    }
}

impl Style {
    /// Returns a mark for the legend. It lies in lane 0, with x from 0 to 1.
    pub(super) fn sample(self) -> Mark {
        let data = match self.shape {
            Shape::Line | Shape::Wide => Data::Line {
                x: vec![0.0, 1.0],
                y: vec![Some(0.0); 2],
                interpolation: Interpolation::Step,
            },
            Shape::Box | Shape::Bar | Shape::Hatch | Shape::Band => Data::Spans {
                lane: Some(0),
                spans: vec![(0.0, 1.0)],
            },
            Shape::Dot | Shape::Cross | Shape::Down | Shape::Up => Data::Points {
                x: vec![0.5],
                // This moves triangles from the edge of the lane to its middle.
                y: vec![match self.shape {
                    Shape::Down => 0.22,
                    Shape::Up => -0.22,
                    _ => 0.0,
                }],
            },
        };
        self.mark("", data)
    }
}
