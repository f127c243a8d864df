//! Sets of periods, with which reasons divide the time of an outage among themselves.

use std::ops::Range;

/// Periods in nanoseconds. They are sorted and not empty, and they neither overlap nor touch.
#[derive(Clone, Default)]
pub(super) struct Periods(Vec<Range<u64>>);

impl Periods {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Range<u64>> {
        self.0.iter()
    }

    pub(super) fn total_ns(&self) -> u64 {
        self.iter().map(|period| period.end - period.start).sum()
    }

    /// Returns the parts that lie within `time`.
    pub(super) fn within(&self, time: &Range<u64>) -> Periods {
        let first = self.0.partition_point(|period| period.end <= time.start);
        self.0[first..]
            .iter()
            .take_while(|period| period.start < time.end)
            .map(|period| period.start.max(time.start)..period.end.min(time.end))
            .collect()
    }

    /// Returns the parts that also belong to `other`.
    pub(super) fn intersection(&self, other: &Periods) -> Periods {
        self.iter()
            .flat_map(|period| other.within(period).0)
            .collect()
    }

    /// Returns the parts that do not belong to `other`.
    pub(super) fn without(&self, other: &Periods) -> Periods {
        let starts = [0].into_iter().chain(other.iter().map(|period| period.end));
        let ends = other.iter().map(|period| period.start).chain([u64::MAX]);
        let gaps = starts.zip(ends).map(|(start, end)| start..end).collect();
        self.intersection(&gaps)
    }
}

impl From<Range<u64>> for Periods {
    fn from(period: Range<u64>) -> Self {
        [period].into_iter().collect()
    }
}

impl FromIterator<Range<u64>> for Periods {
    fn from_iter<I: IntoIterator<Item = Range<u64>>>(periods: I) -> Self {
        let mut periods: Vec<_> = periods.into_iter().collect();
        periods.retain(|period| !period.is_empty());
        periods.sort_by_key(|period| period.start);
        periods.dedup_by(|next, last| {
            let touches = next.start <= last.end;
            if touches {
                last.end = last.end.max(next.end);
            }
            touches
        });
        Periods(periods)
    }
}
