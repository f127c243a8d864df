//! Downsamples long series without losing their extremes.
//!
//! A *score* is a number that the caller gives for each point, such as a lag. Points are numbered
//! by their position in the input, from 0.

/// Keeps about `capacity` points of a series of unknown length. The series is divided into buckets of equal length.
/// Each bucket keeps its first point, and the highest point by each of the `SCORES` scores.
pub struct Downsampler<T, const SCORES: usize> {
    capacity: usize,
    /// The number of input points per bucket. It doubles whenever buckets are merged.
    bucket_length: u64,
    /// The number of input points so far.
    seen: u64,
    buckets: Vec<Bucket<SCORES>>,
    /// The kept points with their numbers in the series, in order.
    points: Vec<(u64, T)>,
}

#[derive(Clone, Copy)]
struct Bucket<const SCORES: usize> {
    /// The number of the bucket's first point in the series, from 0.
    first: u64,
    /// The highest value of each score, and the number of its point.
    highest: [Option<(f64, u64)>; SCORES],
}

impl<const SCORES: usize> Bucket<SCORES> {
    fn keeps(&self, number: u64) -> bool {
        self.first == number
            || self
                .highest
                .iter()
                .flatten()
                .any(|(_, highest)| *highest == number)
    }
    /// Keeps each candidate whose score is the highest so far.
    fn offer(&mut self, candidates: [Option<(f64, u64)>; SCORES]) {
        for (highest, candidate) in self.highest.iter_mut().zip(candidates) {
            if candidate.is_some_and(|(score, _)| highest.is_none_or(|(best, _)| score > best)) {
                *highest = candidate;
            }
        }
    }
}

impl<T, const SCORES: usize> Downsampler<T, SCORES> {
    pub fn new(capacity: usize) -> Self {
        Downsampler {
            capacity,
            bucket_length: 1,
            seen: 0,
            buckets: Vec::new(),
            points: Vec::new(),
        }
    }

    /// Adds a point. `point` is called only if it is kept. A score of `None` is never the highest.
    pub fn push(&mut self, scores: [Option<f64>; SCORES], point: impl FnOnce() -> T) {
        let number = self.seen;
        self.seen += 1;
        let buckets_max = (self.capacity / (1 + SCORES)).max(2);
        if self.buckets.len()
            >= if self.bucket_length == 1 {
                self.capacity
            } else {
                buckets_max
            }
        {
            while self.buckets.len() >= buckets_max {
                self.halve();
            }
        }
        if number.is_multiple_of(self.bucket_length) {
            self.buckets.push(Bucket {
                first: number,
                highest: [None; SCORES],
            });
        }
        let bucket = self
            .buckets
            .last_mut()
            .expect("the first point opened a bucket");
        bucket.offer(scores.map(|score| Some((score?, number))));
        if bucket.keeps(number) {
            let start = self
                .points
                .partition_point(|(other, _)| *other < bucket.first);
            self.points
                .extract_if(start.., |(other, _)| !bucket.keeps(*other))
                .for_each(drop);
            self.points.push((number, point()));
        }
    }

    /// Merges neighbouring buckets.
    fn halve(&mut self) {
        self.bucket_length *= 2;
        let merged = self.buckets.chunks(2).map(|pair| {
            let mut bucket = pair[0];
            pair[1..]
                .iter()
                .for_each(|second| bucket.offer(second.highest));
            bucket
        });
        self.buckets = merged.collect();
        let mut buckets = self.buckets.iter().peekable();
        self.points.retain(|(number, _)| {
            while buckets
                .peek()
                .is_some_and(|bucket| bucket.first + self.bucket_length <= *number)
            {
                buckets.next();
            }
            buckets.peek().is_some_and(|bucket| bucket.keeps(*number))
        });
    }

    /// Returns the kept points in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> + Clone {
        self.points.iter().map(|(_, point)| point)
    }

    /// Returns the first point of each bucket. Series of equal length and capacity return the same positions.
    pub fn evenly_spaced(&self) -> impl Iterator<Item = &T> + Clone {
        let firsts = self
            .points
            .iter()
            .filter(|it| it.0.is_multiple_of(self.bucket_length));
        firsts.map(|(_, point)| point)
    }

    /// Returns the length of the series before downsampling.
    pub fn total(&self) -> u64 {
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
            let kept = Vec::from_iter(downsampler.iter().copied());
            assert_eq!(downsampler.total(), length);
            assert!(
                kept.contains(&777) && kept.contains(&123) && kept.contains(&0),
                "{kept:?}"
            );
            assert!(kept.len() <= 31 && kept.is_sorted(), "{kept:?}");
        }
    }
}
