//! Reduces a line to what can be seen. Points are pairs of x and y, in ascending order of x.

use std::collections::BTreeMap;

use itertools::Itertools;

/// The width of the columns in which a line is tested for density, in pixels.
const COLUMN_WIDTH: f64 = 6.0;
/// A line is dense if it turns this often within a column and its neighbours.
const DENSE_TURNS: usize = 6;

/// The lowest and the highest y of some points.
type Band = (f64, f64);
const EMPTY: Band = (f64::INFINITY, f64::NEG_INFINITY);

/// Returns the part of a line within a range of x.
pub(crate) fn clipped(line: &[(f64, f64)], (from, to): (f64, f64)) -> Vec<(f64, f64)> {
    let start = line.partition_point(|it| it.0 < from);
    let end = line.partition_point(|it| it.0 <= to);
    let crossing = |index: usize, x: f64| {
        let a = line.get(index.checked_sub(1)?)?;
        let b = line.get(index)?;
        Some((x, a.1 + (b.1 - a.1) * (x - a.0) / (b.0 - a.0)))
    };
    let inside = line.get(start..end).into_iter().flatten().copied();
    crossing(start, from)
        .into_iter()
        .chain(inside)
        .chain(crossing(end, to))
        .collect()
}

/// Returns x, low and high for each point to draw. `pixel` is the size of a pixel in units of x and y.
///
/// Low and high differ where the line oscillates too fast to be drawn. They are its extremes there.
pub(crate) fn envelope(line: &[(f64, f64)], pixel: (f64, f64)) -> Vec<(f64, f64, f64)> {
    let column = |x: f64| (x / pixel.0 / COLUMN_WIDTH).floor() as i64;
    let changes = line
        .iter()
        .dedup_by(|a, b| (a.1 - b.1).abs() < pixel.1 / 2.0);
    let turns = changes
        .tuple_windows()
        .filter(|(a, b, c)| (a.1 < b.1) != (b.1 < c.1));
    let turns = turns.map(|(_, turn, _)| column(turn.0)).collect_vec();
    let columns = line.chunk_by(|a, b| column(a.0) == column(b.0));
    // The extremes of each dense column, by its number.
    let bands = BTreeMap::from_iter(columns.clone().filter_map(|points| {
        let own = column(points[0].0);
        let turns_before = |offset| turns.partition_point(|&it| it < own + offset);
        let is_dense =
            turns_before(2) - turns_before(-1) >= DENSE_TURNS && turns_before(1) > turns_before(0);
        is_dense.then(|| (own, points.iter().fold(EMPTY, widened)))
    }));
    let mut reduced = Vec::new();
    for points in columns {
        let (first, last) = (points[0], points[points.len() - 1]);
        let drawn = match [-1, 0, 1].map(|it| bands.get(&(column(first.0) + it)).copied()) {
            [_, None, _] => points.iter().map(|&(x, y)| (x, y, y)).collect(),
            // One point for each column gives a calmer line than steps.
            [Some(before), Some(own), Some(after)]
                if is_alike(before, own) && is_alike(own, after) =>
            {
                vec![(first.0.midpoint(last.0), own.0, own.1)]
            }
            [before, _, after] => hull(points, before.unwrap_or(EMPTY), after.unwrap_or(EMPTY)),
        };
        let apart = drawn.iter().dedup_by(|a, b| {
            b.0 - a.0 < pixel.0 && (a.1 - b.1).abs().max((a.2 - b.2).abs()) < pixel.1 / 2.0
        });
        reduced.extend(apart.chain(drawn.last()).copied());
    }
    let level = |y: f64| (y / pixel.1 * 4.0).round();
    let flats = reduced.chunk_by(|a, b| (level(a.1), level(a.2)) == (level(b.1), level(b.2)));
    flats
        .flat_map(|flat| [flat[0], flat[flat.len() - 1]])
        .dedup()
        .collect()
}

fn widened((low, high): Band, &(_, y): &(f64, f64)) -> Band {
    (low.min(y), high.max(y))
}

/// Whether two bands differ by less than the narrower one's height.
fn is_alike(a: Band, b: Band) -> bool {
    (a.0 - b.0).abs().max((a.1 - b.1).abs()) < (a.1 - a.0).min(b.1 - b.0)
}

/// Returns x, and the band that the line covers both before and after each point. So a rise or fall keeps its time.
///
/// `before` and `after` are the bands of the neighbouring columns.
fn hull(points: &[(f64, f64)], before: Band, after: Band) -> Vec<(f64, f64, f64)> {
    let widen = |band: &mut Band, point| {
        *band = widened(*band, point);
        Some(*band)
    };
    let earlier = points.iter().scan(before, widen);
    let later = points.iter().rev().scan(after, widen).collect_vec();
    itertools::izip!(points, earlier, later.into_iter().rev())
        .map(|(point, a, b)| (point.0, a.0.max(b.0), a.1.min(b.1)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reduced(y: fn(i32) -> i32) -> Vec<(f64, f64, f64)> {
        let line = (0..90_000).map(|x| (f64::from(x), f64::from(y(x))));
        envelope(&line.collect_vec(), (300.0, 1.0))
    }

    #[test]
    fn a_spike_in_a_long_line_is_drawn() {
        let points = reduced(|x| if x == 50_000 { 1 } else { 9 });
        assert!(
            points.contains(&(50_000.0, 1.0, 1.0)) && points.len() == 5,
            "{points:?}"
        );
    }

    #[test]
    fn a_dense_line_becomes_an_area() {
        let mut points = reduced(|x| x % 7);
        // The area opens and closes within one period.
        points.retain(|it| (6.0..89_999.0).contains(&it.0));
        assert!(points.len() <= 3, "{points:?}");
        assert!(points.iter().all(|it| (it.1, it.2) == (0.0, 6.0)));
        assert_eq!(points[0].0, 6.0);
    }

    #[test]
    fn a_jump_in_a_dense_line_keeps_its_time() {
        let points = reduced(|x| x % 3 + if x < 50_000 { 0 } else { 40 });
        let jump = points.iter().position(|it| it.2 > 2.0).unwrap();
        assert_eq!(points[jump].0, 50_000.0);
        assert!(points[jump - 1].0 >= 50_000.0 - 300.0, "{points:?}");
        assert!(points[jump..].iter().all(|it| it.1 >= 40.0), "{points:?}");
    }

    #[test]
    fn the_area_ends_where_the_line_becomes_flat() {
        let dense = (0..100).map(|x| (f64::from(x), f64::from(x % 5)));
        let points = envelope(&dense.chain([(900.0, 4.0)]).collect_vec(), (3.0, 0.1));
        assert!(points.ends_with(&[(99.0, 4.0, 4.0), (900.0, 4.0, 4.0)]));
    }

    #[test]
    fn a_line_is_cut_at_both_ends_of_a_range() {
        let line = [(0.0, 0.0), (10.0, 20.0)];
        assert_eq!(clipped(&line, (1.0, 2.0)), [(1.0, 2.0), (2.0, 4.0)]);
        assert_eq!(clipped(&line, (11.0, 12.0)), []);
    }
}
