//! Reduces a line to what can be seen. Points are pairs of x and y, in ascending order of x.
//!
//! A line can have far more points than its plot has pixels. [`envelope`] divides the plot into *columns* of a
//! few pixels, and counts the *turns*, at which the line changes between rising and falling. A column with many
//! turns nearby is *dense*, and is drawn as a *band* from its lowest to its highest value.
//!
//! For example, a lag that runs from 0 to 6 and back in every pixel becomes one band from 0 to 6.
//! A single spike in a flat line is only one turn, so it stays a line.

use std::collections::BTreeMap;

use itertools::Itertools;

/// The width of the columns in which a line is tested for density, in pixels.
const COLUMN_WIDTH: f64 = 6.0;
/// A line is dense if it turns this often within a column and its neighbours.
const DENSE_TURNS: usize = 6;
/// Heights are rounded to this fraction of a pixel to find flat stretches: 4 means a quarter.
const LEVELS_PER_PIXEL: f64 = 4.0;

type Point = (f64, f64);

/// A point of a reduced line. `low` and `high` are equal unless the line is dense there.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct BandPoint {
    pub x: f64,
    pub low: f64,
    pub high: f64,
}

impl BandPoint {
    /// Converts a point of a line that is not dense.
    fn thin((x, y): Point) -> Self {
        BandPoint { x, low: y, high: y }
    }
}

/// The lowest and the highest y of some points.
#[derive(Clone, Copy)]
struct Band {
    low: f64,
    high: f64,
}

impl Band {
    const EMPTY: Band = Band {
        low: f64::INFINITY,
        high: f64::NEG_INFINITY,
    };

    /// Returns the band that also contains a point.
    fn widened(self, &(_, y): &Point) -> Band {
        Band {
            low: self.low.min(y),
            high: self.high.max(y),
        }
    }

    /// Whether two bands differ by less than the narrower one's height.
    fn is_like(self, other: Band) -> bool {
        let difference = (self.low - other.low)
            .abs()
            .max((self.high - other.high).abs());
        difference < (self.high - self.low).min(other.high - other.low)
    }
}

/// The size of a pixel, in units of x and y.
#[derive(Clone, Copy)]
struct Pixel {
    width: f64,
    height: f64,
}

impl Pixel {
    /// Returns the number of the column that contains a point.
    fn column(self, &(x, _): &Point) -> i64 {
        (x / self.width / COLUMN_WIDTH).floor() as i64
    }

    /// Divides a line into the points of each column.
    fn columns(self, line: &[Point]) -> impl Iterator<Item = &[Point]> {
        line.chunk_by(move |one, next| self.column(one) == self.column(next))
    }

    /// Whether `next` is too close to `point` to be seen separately.
    fn covers(self, point: &BandPoint, next: &BandPoint) -> bool {
        let rise = (point.low - next.low)
            .abs()
            .max((point.high - next.high).abs());
        next.x - point.x < self.width && rise < self.height / 2.0
    }
}

/// Returns the part of a line within a range of x. Where the line crosses an end of the range, it gets a point.
pub(crate) fn clipped(line: &[Point], (from, to): (f64, f64)) -> Vec<Point> {
    let start = line.partition_point(|&(x, _)| x < from);
    let end = line.partition_point(|&(x, _)| x <= to);
    let crossing = |index: usize, x: f64| {
        let &(left_x, left_y) = line.get(index.checked_sub(1)?)?;
        let &(right_x, right_y) = line.get(index)?;
        Some((
            x,
            left_y + (right_y - left_y) * (x - left_x) / (right_x - left_x),
        ))
    };

    let inside = line.get(start..end).into_iter().flatten().copied();
    itertools::chain!(crossing(start, from), inside, crossing(end, to)).collect()
}

/// Returns the points to draw for a line. `width` and `height` are the size of a pixel, in units of x and y.
pub(crate) fn envelope(line: &[Point], (width, height): (f64, f64)) -> Vec<BandPoint> {
    let pixel = Pixel { width, height };
    let bands = dense_bands(line, pixel);

    let mut reduced: Vec<BandPoint> = Vec::new();
    for points in pixel.columns(line) {
        let drawn = reduce_column(points, pixel.column(&points[0]), &bands);
        let apart = drawn
            .iter()
            .dedup_by(|point, next| pixel.covers(point, next));
        reduced.extend(apart.chain(drawn.last()).copied());
    }

    // A flat stretch needs only its two ends.
    let level = |y: f64| (y / pixel.height * LEVELS_PER_PIXEL).round();
    let levels = |point: &BandPoint| (level(point.low), level(point.high));
    let flats = reduced.chunk_by(|point, next| levels(point) == levels(next));
    flats
        .flat_map(|flat| [flat[0], flat[flat.len() - 1]])
        .dedup()
        .collect()
}

/// Returns the band of each dense column, by the number of the column.
fn dense_bands(line: &[Point], pixel: Pixel) -> BTreeMap<i64, Band> {
    // A change of less than half a pixel is invisible, so it makes no turn.
    let changes = line
        .iter()
        .dedup_by(|(_, y), (_, next_y)| (y - next_y).abs() < pixel.height / 2.0);
    let mut turn_columns: Vec<i64> = Vec::new();
    for (&(_, before), &(x, y), &(_, after)) in changes.tuple_windows::<(&Point, &Point, &Point)>()
    {
        if (before < y) != (y < after) {
            turn_columns.push(pixel.column(&(x, y)));
        }
    }
    let turns_before = |column: i64| turn_columns.partition_point(|&turn| turn < column);

    let mut bands = BTreeMap::new();
    for points in pixel.columns(line) {
        let column = pixel.column(&points[0]);
        let nearby_turns = turns_before(column + 2) - turns_before(column - 1);
        let has_own_turn = turns_before(column + 1) > turns_before(column);
        if nearby_turns >= DENSE_TURNS && has_own_turn {
            bands.insert(column, points.iter().fold(Band::EMPTY, Band::widened));
        }
    }
    bands
}

/// Converts the points of one column. `bands` has the dense columns of the whole line.
fn reduce_column(points: &[Point], column: i64, bands: &BTreeMap<i64, Band>) -> Vec<BandPoint> {
    let Some(&own) = bands.get(&column) else {
        return points.iter().copied().map(BandPoint::thin).collect();
    };

    let before = bands.get(&(column - 1)).copied();
    let after = bands.get(&(column + 1)).copied();
    let is_steady = before.is_some_and(|before| before.is_like(own))
        && after.is_some_and(|after| own.is_like(after));
    if !is_steady {
        return hull(
            points,
            before.unwrap_or(Band::EMPTY),
            after.unwrap_or(Band::EMPTY),
        );
    }

    // One point for each column gives a calmer line than steps.
    let (first_x, _) = points[0];
    let (last_x, _) = points[points.len() - 1];
    vec![BandPoint {
        x: first_x.midpoint(last_x),
        low: own.low,
        high: own.high,
    }]
}

/// Gives each point the band that the line covers both before and after it. So a rise or fall keeps its time.
///
/// `before` and `after` are the bands of the neighbouring columns.
fn hull(points: &[Point], before: Band, after: Band) -> Vec<BandPoint> {
    let widen = |band: &mut Band, point: &Point| {
        *band = band.widened(point);
        Some(*band)
    };
    let earlier = points.iter().scan(before, widen);
    let later = points.iter().rev().scan(after, widen).collect_vec();

    itertools::izip!(points, earlier, later.into_iter().rev())
        .map(|(&(x, _), earlier, later)| BandPoint {
            x,
            low: earlier.low.max(later.low),
            high: earlier.high.min(later.high),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reduced(y: fn(i32) -> i32) -> Vec<BandPoint> {
        let line = (0..90_000).map(|x| (f64::from(x), f64::from(y(x))));
        envelope(&line.collect_vec(), (300.0, 1.0))
    }

    #[test]
    fn a_spike_in_a_long_line_is_drawn() {
        let points = reduced(|x| if x == 50_000 { 1 } else { 9 });
        assert!(
            points.contains(&BandPoint::thin((50_000.0, 1.0))) && points.len() == 5,
            "{points:?}"
        );
    }

    #[test]
    fn a_dense_line_becomes_an_area() {
        let mut points = reduced(|x| x % 7);
        // The area opens and closes within one period.
        points.retain(|point| (6.0..89_999.0).contains(&point.x));
        assert!(points.len() <= 3, "{points:?}");
        assert!(
            points
                .iter()
                .all(|point| (point.low, point.high) == (0.0, 6.0))
        );
        assert_eq!(points[0].x, 6.0);
    }

    #[test]
    fn a_jump_in_a_dense_line_keeps_its_time() {
        let points = reduced(|x| x % 3 + if x < 50_000 { 0 } else { 40 });
        let jump = points.iter().position(|point| point.high > 2.0).unwrap();
        assert_eq!(points[jump].x, 50_000.0);
        assert!(points[jump - 1].x >= 50_000.0 - 300.0, "{points:?}");
        assert!(
            points[jump..].iter().all(|point| point.low >= 40.0),
            "{points:?}"
        );
    }

    #[test]
    fn the_area_ends_where_the_line_becomes_flat() {
        let dense = (0..100).map(|x| (f64::from(x), f64::from(x % 5)));
        let points = envelope(&dense.chain([(900.0, 4.0)]).collect_vec(), (3.0, 0.1));
        assert!(points.ends_with(&[(99.0, 4.0), (900.0, 4.0)].map(BandPoint::thin)));
    }

    #[test]
    fn a_line_is_cut_at_both_ends_of_a_range() {
        let line = [(0.0, 0.0), (10.0, 20.0)];
        assert_eq!(clipped(&line, (1.0, 2.0)), [(1.0, 2.0), (2.0, 4.0)]);
        assert_eq!(clipped(&line, (11.0, 12.0)), []);
    }
}
