//! Reduces a line to what can be seen. Points are pairs of x and y, in ascending order of x.

use itertools::Itertools;

/// The width of the columns in which a line is tested for density, in pixels.
const COLUMN_WIDTH: f64 = 6.0;
/// A line is dense if it turns this often within a column and its neighbours.
const DENSE_TURNS: usize = 6;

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
    let column = |x: f64| (x / pixel.0 / COLUMN_WIDTH).floor();
    let changes = line
        .iter()
        .dedup_by(|a, b| (a.1 - b.1).abs() < pixel.1 / 2.0);
    let turns = changes
        .tuple_windows()
        .filter(|(a, b, c)| (a.1 < b.1) != (b.1 < c.1));
    let turns = turns.map(|(_, turn, _)| column(turn.0)).collect_vec();
    let mut reduced = Vec::new();
    for points in line.chunk_by(|a, b| column(a.0) == column(b.0)) {
        let (first, last) = (points[0], points[points.len() - 1]);
        let turns_before = |offset| turns.partition_point(|&it| it < column(first.0) + offset);
        if turns_before(2.0) - turns_before(-1.0) >= DENSE_TURNS
            && turns_before(1.0) > turns_before(0.0)
        {
            let [low, high] =
                [f64::min, f64::max].map(|pick| points.iter().map(|it| it.1).fold(first.1, pick));
            // One point for each inner column gives a calmer line than steps.
            let is_inner =
                turns_before(0.0) > turns_before(-1.0) && turns_before(2.0) > turns_before(1.0);
            let ends = if is_inner {
                [first.0.midpoint(last.0); 2]
            } else {
                [first.0, last.0]
            };
            reduced.extend(ends.map(|x| (x, low, high)));
        } else {
            let apart = points
                .iter()
                .dedup_by(|a, b| b.0 - a.0 < pixel.0 && (a.1 - b.1).abs() < pixel.1 / 2.0);
            reduced.extend(apart.chain([&last]).map(|&(x, y)| (x, y, y)));
        }
    }
    let level = |y: f64| (y / pixel.1 * 4.0).round();
    let flats = reduced.chunk_by(|a, b| (level(a.1), level(a.2)) == (level(b.1), level(b.2)));
    flats
        .flat_map(|flat| [flat[0], flat[flat.len() - 1]])
        .dedup()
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
        assert_eq!(reduced(|x| x % 7), [(0.0, 0.0, 6.0), (89_999.0, 0.0, 6.0)]);
    }

    #[test]
    fn a_line_is_cut_at_both_ends_of_a_range() {
        let line = [(0.0, 0.0), (10.0, 20.0)];
        assert_eq!(clipped(&line, (1.0, 2.0)), [(1.0, 2.0), (2.0, 4.0)]);
        assert_eq!(clipped(&line, (11.0, 12.0)), []);
    }
}
