//! Estimates the remaining size of a search.
//!
//! A level is the set of states at one depth of the breadth-first search.

/// The number of recent levels that the estimate uses.
const LEVELS: usize = 8;

/// Estimates the number of states after the last level, from the sizes of all levels so far.
///
/// The growth factor from one level to the next falls steadily, and the estimate extrapolates that.
/// Returns `None` while the factor falls too slowly or not at all.
pub(super) fn states_left(levels: &[u64]) -> Option<u64> {
    let recent = &levels[levels.len().checked_sub(LEVELS + 1)?..];
    let growth: Vec<f64> = recent
        .windows(2)
        .map(|pair| (pair[1] as f64 / pair[0] as f64).ln())
        .collect();
    // A line through the logarithms of the factors, by least squares.
    let (count, mean) = (LEVELS as f64, growth.iter().sum::<f64>() / LEVELS as f64);
    let middle = (count - 1.0) / 2.0;
    let slope = growth
        .iter()
        .enumerate()
        .map(|(x, y)| (x as f64 - middle) * (y - mean))
        .sum::<f64>()
        / (0..LEVELS)
            .map(|x| (x as f64 - middle).powi(2))
            .sum::<f64>();
    if slope >= 0.0 {
        return None;
    }
    let (mut size, mut left) = (*levels.last()? as f64, 0.0);
    let left_max = 100.0 * levels.iter().sum::<u64>() as f64;
    let mut level = LEVELS;
    while left < left_max {
        size *= (mean + slope * (level as f64 - middle)).exp();
        if size < 1.0 {
            return Some(left as u64);
        }
        left += size;
        level += 1;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_that_grow_and_shrink_steadily_are_continued() {
        let levels: Vec<u64> = (0..60)
            .map(|x| (1e6 * (-(f64::from(x) - 30.0).powi(2) / 90.0).exp()) as u64 + 1)
            .collect();
        let total: u64 = levels.iter().sum();
        for known in [20, 30, 40] {
            let left = total - levels[..known].iter().sum::<u64>();
            let estimate = states_left(&levels[..known]).expect("the growth falls");
            assert!(
                estimate.abs_diff(left) < total / 50,
                "{known}: {estimate} instead of {left}"
            );
        }
    }

    /// The extrapolated levels exceed the range of `f64` before they shrink.
    #[test]
    fn there_is_no_estimate_if_the_growth_barely_slows() {
        let mut levels: Vec<u64> = (10..19).map(|power| 1 << power).collect();
        levels[8] -= 100;
        assert_eq!(states_left(&levels), None);
    }

    #[test]
    fn there_is_no_estimate_before_the_growth_slows() {
        assert_eq!(states_left(&[1, 2, 4]), None);
        assert_eq!(states_left(&[1, 2, 4, 8, 16, 32, 64, 128, 256, 512]), None);
    }
}
