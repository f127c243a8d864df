//! The periods in which producers could not write to a partition.
//!
//! A record is *late* if it waits for longer than the outage threshold plus `linger.ms`. The whole wait of a late
//! record is an *outage*, and outages that overlap are merged. For example, late records that wait from 5 s to 8 s and
//! from 6 s to 9 s make one outage of 4 s. `waits.rs` finds the outages, and this file stores them.
//!
//! If all waiting records fail together, none waits until the next is offered. That gap is no recovery, so it does not
//! split an outage: see `Outages::close_gaps`.
//! The outage continues with the next late record, if the partition had an obstacle throughout, or if the same producer
//! sent that record within the threshold.

use std::cmp::Ordering;

use crate::engine::{SimDuration, SimTime};
use crate::event::PartitionIndex;

/// The default of [`CheckerConfig::outage_threshold`](super::CheckerConfig::outage_threshold).
pub const OUTAGE_THRESHOLD: SimDuration = SimDuration::from_secs(1);

/// The most outages that a [`Timeline`] lists. This bounds the memory of a long run.
const OUTAGES_MAX: usize = 4096;

/// A period in which at least one late record of a partition was waiting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outage {
    /// When the oldest of the records was passed to its producer.
    pub from: SimTime,
    /// When the last wait or the run ended. This time is not part of the outage.
    pub until: SimTime,
    /// The longest wait of one record.
    pub wait_max: SimDuration,
    /// Whether its last records failed or were lost, and the next record of their stream was not done on time.
    pub is_unresolved: bool,
}

impl Outage {
    /// Returns the time from its start to its end.
    pub fn length(&self) -> SimDuration {
        self.until - self.from
    }
}

/// Outages that neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    listed: Vec<Outage>,
    /// The total length of the outages that are no longer listed.
    omitted: SimDuration,
}

impl Timeline {
    /// Returns the outages in order of time. Above 4,096, the shorter ones of the older half are omitted.
    pub fn listed(&self) -> &[Outage] {
        &self.listed
    }

    /// Whether [`Self::listed`] has every outage.
    pub(crate) fn is_complete(&self) -> bool {
        self.omitted.is_zero()
    }

    /// Returns the sum of all lengths, including those of omitted outages.
    pub fn total(&self) -> SimDuration {
        self.omitted + self.listed.iter().map(Outage::length).sum()
    }

    /// Returns the first outage that ends after `time`.
    pub(crate) fn next(&self, time: SimTime) -> Option<&Outage> {
        let index = self.listed.partition_point(|outage| outage.until <= time);
        self.listed.get(index)
    }

    /// Adds an outage, and merges it with those that it overlaps or touches.
    pub fn add(&mut self, outage: Outage) {
        let first = self
            .listed
            .partition_point(|listed| listed.until < outage.from);
        let end = self
            .listed
            .partition_point(|listed| listed.from <= outage.until);
        let merge = |sum: Outage, other: Outage| Outage {
            from: sum.from.min(other.from),
            until: sum.until.max(other.until),
            wait_max: sum.wait_max.max(other.wait_max),
            is_unresolved: match sum.until.cmp(&other.until) {
                Ordering::Less => other.is_unresolved,
                Ordering::Equal => sum.is_unresolved && other.is_unresolved,
                Ordering::Greater => sum.is_unresolved,
            },
        };

        if let [only] = &mut self.listed[first..end] {
            *only = merge(outage, *only);
            return;
        }

        // Most timelines get one outage, and a run can have one for each producer and partition.
        if self.listed.is_empty() {
            self.listed.reserve_exact(1);
        }
        let merged = self.listed.drain(first..end).fold(outage, merge);
        self.listed.insert(first, merged);
        if self.listed.len() > OUTAGES_MAX {
            self.omit_short_outages();
        }
    }

    /// Frees a quarter of the list: the shorter outages of its older half. They still count in the total.
    fn omit_short_outages(&mut self) {
        self.listed[..OUTAGES_MAX / 2].sort_by_key(Outage::length);
        let shortest = self.listed.drain(..OUTAGES_MAX / 4);
        self.omitted += shortest.map(|outage| outage.length()).sum();
        self.listed.sort_by_key(|outage| outage.from);
    }

    /// Returns for how long the listed outages overlap a period.
    pub(crate) fn overlap(&self, period: &Outage) -> SimDuration {
        let first = self
            .listed
            .partition_point(|outage| outage.until <= period.from);
        let overlapping = self.listed[first..]
            .iter()
            .take_while(|outage| outage.from < period.until);
        overlapping
            .map(|outage| outage.until.min(period.until) - outage.from.max(period.from))
            .sum()
    }

    /// Whether the listed outages cover the whole period.
    pub(super) fn covers(&self, period: &Outage) -> bool {
        self.overlap(period) == period.length()
    }

    /// Returns the gap between each [unresolved](Outage::is_unresolved) outage and the next one.
    pub(super) fn unresolved_gaps(&self) -> impl Iterator<Item = Outage> {
        let pairs = self.listed.iter().zip(self.listed.iter().skip(1));
        pairs
            .filter(|(earlier, _)| earlier.is_unresolved)
            .map(|(earlier, later)| Outage {
                from: earlier.until,
                until: later.from,
                ..Outage::default()
            })
    }

    pub(crate) fn add_all(&mut self, other: &Timeline) {
        self.omitted += other.omitted;
        for &outage in &other.listed {
            self.add(outage);
        }
    }
}

/// The outages of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timelines {
    /// The outages of each partition, indexed by [`PartitionIndex`].
    pub partitions: Vec<Timeline>,
    /// The periods in which any partition had an outage.
    pub cluster: Timeline,
}

impl Timelines {
    /// Returns the timelines of `partitions` partitions without outages.
    pub fn new(partitions: usize) -> Self {
        Timelines {
            partitions: vec![Timeline::default(); partitions],
            cluster: Timeline::default(),
        }
    }

    /// Adds an outage, as in [`Timeline::add`].
    ///
    /// # Panics
    /// If the partition does not exist.
    pub fn add(&mut self, partition: PartitionIndex, outage: Outage) {
        self.partitions[partition].add(outage);
        self.cluster.add(outage);
    }

    /// Returns each listed outage with its partition; by partition, then by time.
    pub fn iter(&self) -> impl Iterator<Item = (PartitionIndex, &Outage)> + Clone {
        let partitions = (0..).map(PartitionIndex).zip(&self.partitions);
        partitions
            .flat_map(|(index, timeline)| timeline.listed.iter().map(move |outage| (index, outage)))
    }

    /// Returns the length of the longest outage of one partition; 0 without outages.
    pub fn longest(&self) -> SimDuration {
        let lengths = self.iter().map(|(_, outage)| outage.length());
        lengths.max().unwrap_or_default()
    }

    /// Returns the time in outages, summed over partitions.
    pub fn total(&self) -> SimDuration {
        self.partitions.iter().map(Timeline::total).sum()
    }
}

/// The outages and waits of a run. See "Outages" in docs/reference/verdicts.md.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outages {
    /// A record is late if it waits for longer than this plus `linger.ms`.
    pub threshold: SimDuration,
    /// The outages that records experienced.
    pub observed: Timelines,
    /// The periods above the threshold in which a partition with producers could not have committed a record.
    /// The load may have missed them. One that outlasts the run ends at
    /// `SimTime::MAX`, unless the partition has an open outage.
    pub impaired: Timelines,
    /// A producer [missed](Self::missed) a period that lasted for longer than it keeps trying to send a record.
    pub has_missed_failures: bool,
    /// The longest wait of an application's record, late or not.
    pub wait_max: SimDuration,
    /// A valid record was offered, and the events showed when each record was done.
    pub is_measured: bool,
    /// Some of the valid records were not those of a mirror.
    pub has_application_records: bool,
    /// The longest wait beyond `linger.ms` that was not late, and so caused no outage.
    pub on_time_max: SimDuration,
}

impl Outages {
    /// The reason why a limit is not tested, if it is above 0 and below [`Self::on_time_max`].
    pub const BELOW_THRESHOLD: &str = "a short wait exceeded the limit, and this metric ignores short waits. To count shorter outages, lower outage.threshold";

    /// The reason why a limit is not tested, if it holds only because the load missed a period.
    pub const MISSED: &str = "the load missed a period that could have broken the limit: a partition could not \
        commit, and for some of that time no record waited there. The load must run then, and reach each partition \
        every second, as with partition = \"round-robin\"";

    /// Returns the [impaired](Self::impaired) periods that the load missed, among the listed ones.
    ///
    /// The load *missed* a period if no late record waited during more than the threshold of it. `observed` has the
    /// outages that count, and `impaired` the periods of the same partition.
    fn missed_periods(
        &self,
        impaired: &Timeline,
        observed: &Timeline,
    ) -> impl Iterator<Item = Outage> {
        let is_missed =
            |period: &Outage| period.length() - observed.overlap(period) > self.threshold;
        impaired.listed.iter().copied().filter(is_missed)
    }

    /// Returns the length of the longest period of one partition that the load missed; 0 if it missed none.
    pub fn missed(&self, impaired: &Timeline, observed: &Timeline) -> SimDuration {
        let missed = self.missed_periods(impaired, observed);
        let lengths = missed.map(|period| period.length());
        lengths.max().unwrap_or_default()
    }

    /// Returns [`Self::missed`] of each partition.
    pub fn missed_by_partition(&self) -> impl Iterator<Item = SimDuration> {
        let timelines = self
            .impaired
            .partitions
            .iter()
            .zip(&self.observed.partitions);
        timelines.map(|(impaired, observed)| self.missed(impaired, observed))
    }

    /// Returns the observed outages together with the periods that the load [missed](Self::missed).
    pub fn with_missed(&self) -> Timelines {
        let mut all = self.observed.clone();
        for (timeline, impaired) in all.partitions.iter_mut().zip(&self.impaired.partitions) {
            let missed = Timeline {
                listed: self.missed_periods(impaired, timeline).collect(),
                // The periods that are no longer listed all count.
                omitted: impaired.omitted,
            };
            timeline.add_all(&missed);
            all.cluster.add_all(&missed);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outage(from_s: u64, until_s: u64) -> Outage {
        Outage {
            from: SimTime::from_secs(from_s),
            until: SimTime::from_secs(until_s),
            ..Outage::default()
        }
    }

    #[test]
    fn outages_merge_in_any_order() {
        let mut timeline = Timeline::default();
        for (from, until) in [(20, 22), (5, 7), (1, 3), (10, 12), (6, 10)] {
            timeline.add(outage(from, until));
        }
        let expected = [outage(1, 3), outage(5, 12), outage(20, 22)];
        assert_eq!(timeline.listed(), expected);
    }

    #[test]
    fn a_full_list_keeps_the_total_and_the_longest() {
        let mut all = Timelines::new(1);
        all.add(PartitionIndex(0), outage(0, 5));
        for index in 1..=10_000 {
            all.add(PartitionIndex(0), outage(index * 10, index * 10 + 2));
        }
        assert!(all.iter().count() <= OUTAGES_MAX);
        assert_eq!(all.longest(), SimDuration::from_secs(5));
        assert_eq!(all.total(), SimDuration::from_secs(20_005));
    }
}
