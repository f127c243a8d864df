//! Sets of periods of time.

use std::ops::Range;

use isrlab_sim::engine::{SimDuration, SimTime};

/// Periods in ascending order that neither overlap nor touch.
#[derive(Clone, Debug, Default)]
pub(super) struct Periods(pub Vec<Range<SimTime>>);

impl FromIterator<Range<SimTime>> for Periods {
    fn from_iter<I: IntoIterator<Item = Range<SimTime>>>(periods: I) -> Self {
        let mut periods: Vec<_> = periods.into_iter().collect();
        periods.sort_by_key(|period| period.start);
        periods.dedup_by(|later, earlier| {
            let touches = later.start <= earlier.end;
            if touches {
                earlier.end = earlier.end.max(later.end);
            }
            touches
        });
        Periods(periods)
    }
}

impl Periods {
    /// Returns the periods up to `end` in which a state `holds`. Each state lasts until the next one begins.
    pub(super) fn of<T>(states: &[(SimTime, T)], end: SimTime, holds: impl Fn(&T) -> bool) -> Self {
        let ends = states.iter().skip(1).map(|(at, _)| *at).chain([end]);
        let matching = states
            .iter()
            .zip(ends)
            .filter(|((_, state), _)| holds(state));
        matching.map(|((from, _), until)| *from..until).collect()
    }

    pub(super) fn union<'a>(all: impl IntoIterator<Item = &'a Periods>) -> Self {
        let periods = all.into_iter().flat_map(|periods| periods.0.clone());
        periods.collect()
    }

    fn lengths(&self) -> impl Iterator<Item = SimDuration> {
        self.0.iter().map(|period| period.end - period.start)
    }

    pub(super) fn total(&self) -> SimDuration {
        self.lengths().sum()
    }

    pub(super) fn longest(&self) -> SimDuration {
        self.lengths().max().unwrap_or_default()
    }

    pub(super) fn covers(&self, time: Range<SimTime>) -> bool {
        let mut periods = self.0.iter();
        periods.any(|period| period.start <= time.start && time.end <= period.end)
    }
}
