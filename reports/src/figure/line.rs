//! Converts lines to SVG paths. Where a line oscillates too fast to be drawn, it becomes the area between its extremes.
//! A spike therefore stays visible however long the run is.

use super::Interpolation;
use super::shapes::number;

/// Vertices within a column of this width are merged. In points.
const COLUMN_WIDTH: f64 = 0.5;
/// A line is dense where it changes direction this often within [`DENSITY_RADIUS`] columns on either side.
const DENSE_TURNS: u32 = 4;
const DENSITY_RADIUS: usize = 8;
/// The envelope of a dense part follows the extremes of this many columns on either side.
const ENVELOPE_RADIUS: usize = 5;

/// SVG path data.
#[derive(Default)]
pub struct Paths {
    pub strokes: String,
    /// The filled envelopes of the dense parts.
    pub areas: String,
}

/// Returns the vertices of a line, one list for each unbroken part. The last value extends to `end`.
pub fn vertices(
    x: &[f64],
    y: &[Option<f64>],
    interpolation: Interpolation,
    end: f64,
) -> Vec<Vec<(f64, f64)>> {
    let mut parts: Vec<Vec<(f64, f64)>> = vec![Vec::new()];
    for (index, (&at, value)) in x.iter().zip(y).enumerate() {
        let part = parts.last_mut().expect("there is always a part");
        match *value {
            None if part.is_empty() => {}
            None => parts.push(Vec::new()),
            Some(value) => {
                part.push((at, value));
                let next = x.get(index + 1).copied().unwrap_or(end).max(at);
                match interpolation {
                    Interpolation::Linear => {}
                    Interpolation::Step => part.push((next, value)),
                    Interpolation::Ramp => part.push((next, value + next - at)),
                }
            }
        }
    }
    parts.retain(|part| !part.is_empty());
    parts
}

/// The vertices within [`COLUMN_WIDTH`] of `x`, reduced to their first, extreme and last y values.
#[derive(Clone, Copy)]
struct Column {
    x: f64,
    first: f64,
    low: f64,
    high: f64,
    last: f64,
}

/// Adds a line through `vertices`, which are in points.
pub fn draw(vertices: &[(f64, f64)], paths: &mut Paths) {
    let mut columns: Vec<Column> = Vec::new();
    for &(x, y) in vertices {
        match columns.last_mut() {
            Some(column) if x - column.x < COLUMN_WIDTH => {
                column.low = column.low.min(y);
                column.high = column.high.max(y);
                column.last = y;
            }
            _ => columns.push(Column {
                x,
                first: y,
                low: y,
                high: y,
                last: y,
            }),
        }
    }
    // A line with few vertices per column is drawn as it is.
    if vertices.len() < 2 * columns.len() + 200 {
        stroke(vertices.iter().copied(), &mut paths.strokes);
        return;
    }
    let turns = turns(&columns);
    let is_dense =
        |at: usize| around(&turns, at, DENSITY_RADIUS).iter().sum::<u32>() >= DENSE_TURNS;
    let mut from = 0;
    while from < columns.len() {
        let dense = is_dense(from);
        let to = (from..columns.len())
            .find(|&at| is_dense(at) != dense)
            .unwrap_or(columns.len());
        if dense {
            let envelope = |at: usize, pick: fn(f64, f64) -> f64, value_of: fn(&Column) -> f64| {
                around(&columns[from..to], at - from, ENVELOPE_RADIUS)
                    .iter()
                    .map(value_of)
                    .reduce(pick)
                    .unwrap_or(0.0)
            };
            let upper =
                (from..to).map(|at| (columns[at].x, envelope(at, f64::min, |column| column.low)));
            let lower = (from..to)
                .rev()
                .map(|at| (columns[at].x, envelope(at, f64::max, |column| column.high)));
            stroke(upper.clone(), &mut paths.strokes);
            stroke(lower.clone(), &mut paths.strokes);
            stroke(upper.chain(lower), &mut paths.areas);
            paths.areas.push('Z');
        } else {
            // Start at the previous column, so that there is no gap next to an envelope.
            let begin = columns[from.saturating_sub(1)];
            let through = columns[from..to].iter().flat_map(|column| {
                [column.first, column.low, column.high, column.last].map(|y| (column.x, y))
            });
            stroke(
                std::iter::once((begin.x, begin.last)).chain(through),
                &mut paths.strokes,
            );
        }
        from = to;
    }
}

/// Returns the items whose index is at most `radius` away from the index `at`.
fn around<T>(columns: &[T], at: usize, radius: usize) -> &[T] {
    &columns[at.saturating_sub(radius)..(at + radius + 1).min(columns.len())]
}

/// Counts how often the line changes between rising and falling in each column.
fn turns(columns: &[Column]) -> Vec<u32> {
    let (mut last_y, mut rising) = (columns[0].first, None);
    let count_turns = |column: &Column| {
        let mut turns = 0;
        let ends = if last_y <= column.low {
            [column.low, column.high]
        } else {
            [column.high, column.low]
        };
        for value in [column.first, ends[0], ends[1], column.last] {
            if value != last_y {
                turns += u32::from(rising == Some(value < last_y));
                rising = Some(value > last_y);
                last_y = value;
            }
        }
        turns
    };
    columns.iter().map(count_turns).collect()
}

/// Appends a path through `vertices`. It omits those that do not change the picture.
fn stroke(vertices: impl Iterator<Item = (f64, f64)>, path: &mut String) {
    let (mut x_last, mut y_last) = (String::new(), String::new());
    // The position of the path's trailing `H` command, if any, and whether it goes to the right.
    let mut last_horizontal: Option<(usize, bool)> = None;
    let mut x_before = 0.0;
    for (x_exact, y) in vertices {
        let (x, y) = (number(x_exact), number(y));
        let to_right = x_exact > x_before;
        if x == x_last && y == y_last {
            continue;
        }
        let begin = match last_horizontal {
            Some((begin, was_to_right)) if y == y_last && was_to_right == to_right => {
                path.truncate(begin);
                begin
            }
            _ => path.len(),
        };
        match () {
            () if x_last.is_empty() => path.extend(["M", &x, " ", &y]),
            () if y == y_last => path.extend(["H", &x]),
            () if x == x_last => path.extend(["V", &y]),
            () => path.extend(["L", &x, " ", &y]),
        }
        last_horizontal = (y == y_last).then_some((begin, to_right));
        (x_last, y_last, x_before) = (x, y, x_exact);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_level_and_ramps_rise_until_the_next_point() {
        let y = [Some(1.0), None, Some(3.0)];
        let of = |interpolation| vertices(&[0.0, 2.0, 4.0], &y, interpolation, 5.0);
        assert_eq!(
            of(Interpolation::Step),
            [[(0.0, 1.0), (2.0, 1.0)], [(4.0, 3.0), (5.0, 3.0)]]
        );
        assert_eq!(
            of(Interpolation::Ramp),
            [[(0.0, 1.0), (2.0, 3.0)], [(4.0, 3.0), (5.0, 4.0)]]
        );
    }

    #[test]
    fn a_spike_in_a_long_line_is_drawn() {
        let vertices: Vec<(f64, f64)> = (0..100_000)
            .map(|at| (f64::from(at) / 300.0, if at == 50_000 { 1.0 } else { 9.0 }))
            .collect();
        let mut paths = Paths::default();
        draw(&vertices, &mut paths);
        assert!(
            paths.strokes.contains("V1") && paths.strokes.len() < 200,
            "{}",
            paths.strokes
        );
    }

    #[test]
    fn a_dense_line_becomes_an_area() {
        let vertices: Vec<(f64, f64)> = (0..100_000)
            .map(|at| (f64::from(at) / 300.0, f64::from(at % 7)))
            .collect();
        let mut paths = Paths::default();
        draw(&vertices, &mut paths);
        assert!(
            paths.areas.starts_with("M0 0H") && paths.areas.ends_with('Z'),
            "{}",
            paths.areas
        );
    }
}
