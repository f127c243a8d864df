//! Downsamples long series without losing their extremes.
//!
//! A *score* is a number that the caller gives for each point, such as a lag. Points are numbered
//! by their position in the input, from 0.
//!
//! For example, take buckets of four points and the scores `1 5 2 3 | 4 0 1 2`. The first bucket keeps its first
//! point, 1, and its highest, 5. The second keeps only 4, which is both. When there are too many buckets,
//! neighbours merge. The merged bucket then keeps 1 and 5.

use std::collections::BTreeSet;

/// Keeps about `capacity` points of a series of unknown length. The series is divided into buckets of equal length.
/// Each bucket keeps its first point, and the highest point by each of the `SCORES` scores.
pub struct Downsampler<T, const SCORES: usize> {
    capacity: usize,
    /// The number of input points per bucket. It doubles whenever buckets are merged.
    bucket_length: u64,
    /// The number of input points so far.
    seen: u64,
    /// The kept points, in the order of their numbers.
    points: Vec<Kept<T, SCORES>>,
}

struct Kept<T, const SCORES: usize> {
    number: u64,
    point: T,
    scores: [Option<f64>; SCORES],
}

impl<T, const SCORES: usize> Downsampler<T, SCORES> {
    pub(crate) fn new(capacity: usize) -> Self {
        Downsampler {
            capacity,
            bucket_length: 1,
            seen: 0,
            points: Vec::new(),
        }
    }

    /// Adds a point. `point` is called only if it is kept. A score of `None` is never the highest.
    pub(crate) fn push(&mut self, scores: [Option<f64>; SCORES], point: impl FnOnce() -> T) {
        let number = self.seen;
        self.seen += 1;

        // A series that fits stays whole. Beyond that, each bucket needs room for up to `1 + SCORES` points.
        let buckets_max = (self.capacity / (1 + SCORES)).max(2);
        while number >= self.capacity as u64
            && number.div_ceil(self.bucket_length) >= buckets_max as u64
        {
            self.bucket_length *= 2;
            self.prune(0);
        }

        let keep = || Kept {
            number,
            point: point(),
            scores,
        };

        // The first point of a bucket is always kept, and displaces no other point.
        let bucket_first_number = number - number % self.bucket_length;
        if number == bucket_first_number {
            self.points.push(keep());
            return;
        }

        let bucket_start_index = self
            .points
            .partition_point(|kept| kept.number < bucket_first_number);
        let is_highest = |score: usize| {
            self.points[bucket_start_index..]
                .iter()
                .all(|kept| scores[score] > kept.scores[score])
        };
        if (0..SCORES).any(is_highest) {
            self.points.push(keep());
            self.prune(bucket_start_index);
        }
    }

    /// Drops the points that their bucket no longer keeps, from the bucket at index `start` of `points` on.
    fn prune(&mut self, start: usize) {
        let bucket_of = |kept: &Kept<T, SCORES>| kept.number / self.bucket_length;
        let mut needed = BTreeSet::new();
        for bucket in self.points[start..].chunk_by(|one, next| bucket_of(one) == bucket_of(next)) {
            needed.insert(bucket[0].number);
            for score in 0..SCORES {
                // Of equal scores, the earliest stays.
                let mut highest = &bucket[0];
                for candidate in &bucket[1..] {
                    if candidate.scores[score] > highest.scores[score] {
                        highest = candidate;
                    }
                }
                needed.insert(highest.number);
            }
        }

        self.points
            .extract_if(start.., |kept| !needed.contains(&kept.number))
            .for_each(drop);
    }

    /// Returns the kept points in order.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &T> + Clone {
        self.points.iter().map(|kept| &kept.point)
    }

    /// Returns the first point of each bucket. Series of equal length and capacity return the same positions.
    pub fn evenly_spaced(&self) -> impl Iterator<Item = &T> + Clone {
        let firsts = self
            .points
            .iter()
            .filter(|kept| kept.number.is_multiple_of(self.bucket_length));
        firsts.map(|kept| &kept.point)
    }

    /// Returns the length of the series before downsampling.
    pub(crate) fn total(&self) -> u64 {
        self.seen
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_series_stay_whole() {
        let mut downsampler = Downsampler::<u64, 1>::new(10);
        (0..10).for_each(|point| downsampler.push([Some(1.0)], || point));
        assert!(downsampler.iter().copied().eq(0..10));
    }

    #[test]
    fn long_series_keep_their_extremes_in_order() {
        for length in [1_000, 1_023, 50_000] {
            let mut downsampler = Downsampler::<u64, 2>::new(31);
            for point in 0..length {
                let spike = if point == 777 { 9.0 } else { 0.0 };
                let dip = (point == 123).then_some(1.0);
                downsampler.push([Some(spike), dip], || point);
            }
            let kept: Vec<_> = downsampler.iter().copied().collect();
            assert_eq!(downsampler.total(), length);
            assert!(
                kept.contains(&777) && kept.contains(&123) && kept.contains(&0),
                "{kept:?}"
            );
            assert!(kept.len() <= 31 && kept.is_sorted(), "{kept:?}");
        }
    }
}
