//! Chooses the times at which the faults of `isrlab worst` begin.
//!
//! The harm of a fault depends on the records that arrive during it. So one start is at the highest total load, and
//! further ones are added until each producer has met a fault near its own highest load. If a load changes, a lower
//! one can do more harm, and it matters where the failover falls. Nothing predicts that, so the other starts are spread out.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{Arrivals, ClusterSpec, Partitioner, ProducerSpec};
use itertools::{Itertools, chain};

use super::target::WRITE_TIME;

/// The most candidate times. They are whole seconds.
const CANDIDATES_MAX: u64 = 1_000;
/// About the time in which Kafka replaces a leader. Most faults do their harm within it.
const FAILOVER_TIME: SimDuration = SimDuration::from_secs(10);
/// A load is near its highest above this share of it.
const NEAR_SHARE: f64 = 0.9;
/// A load above this share equals the highest, apart from rounding.
const EQUAL_SHARE: f64 = 0.999_999;
/// The number of ways to measure the load at a start.
const LOADS: usize = 4;
/// Steps of this share of the run resonate with no cycle of bursts. It is the golden ratio.
const SPREAD_STEP: f64 = 0.618_034;
/// The most starts. Each adds a run for each target.
const STARTS_MAX: usize = 12;

/// The times at which the faults in one cluster begin.
#[derive(Debug)]
pub(super) struct Starts {
    /// The highest load, the scenario's own first fault or else that time again, and `duration`. Further peaks follow.
    pub times: Vec<SimDuration>,
    /// The first of `times` at which a producer of a topic is near its highest load, by the topic's index.
    by_topic: BTreeMap<usize, SimDuration>,
}

impl Starts {
    /// `length` is that of a fault, and `own` the time of the scenario's own first fault.
    pub(super) fn of(spec: &ClusterSpec, length: SimDuration, own: Option<SimDuration>) -> Self {
        let end = spec.duration;
        let step = SimDuration::from_secs(end.as_secs().div_ceil(CANDIDATES_MAX).max(1));
        let grid = (1..).map(|number| step * number).take_while(|&at| at < end);
        let own = own.map(|at| at.min(end));
        let mut times = chain!(grid, own, [end]).sorted().dedup().collect_vec();

        // A fault finds nothing to harm in a partition that its producer has not reached yet.
        let producers = spec.application_producers();
        let warm_ups = producers
            .iter()
            .filter_map(|producer| warm_up(producer, spec, &times));
        let warm_ups = warm_ups.collect_vec();
        times.retain(|at| *at == end || !warm_ups.iter().any(|warm_up| warm_up.contains(at)));
        let ready = warm_ups
            .iter()
            .map(|warm_up| warm_up.end)
            .fold(WRITE_TIME, Ord::max)
            .min(end);

        // Each list has one load at each of `times`. A burst needs the shortest window, to begin with the fault.
        let windows = [FAILOVER_TIME.min(length), step, length];
        let mut totals = [(); LOADS].map(|()| vec![0.0; times.len()]);
        let mut loads = Vec::new();
        for clones in
            producers.chunk_by(|one, next| one.arrivals == next.arrivals && one.topic == next.topic)
        {
            for (total, load) in totals.iter_mut().zip(loads_of(&clones[0], &times, windows)) {
                for (sum, records) in total.iter_mut().zip(&load) {
                    *sum += records * clones.len() as f64;
                }
                loads.push((Some(clones[0].topic), near_peak(&load, NEAR_SHARE)));
            }
        }
        loads.extend(
            totals
                .iter()
                .map(|total| (None, near_peak(total, NEAR_SHARE))),
        );

        let is_highest = near_peak(&totals[0], EQUAL_SHARE);
        let mut missed = loads.iter().map(|(_, is_near)| is_near).collect_vec();
        let best = |missed: &[&Vec<bool>], is_candidate: &dyn Fn(usize) -> bool| {
            let candidates = (0..times.len()).filter(|&index| is_candidate(index));
            candidates.max_by_key(|&index| {
                let met = missed.iter().filter(|is_near| is_near[index]).count();
                (met, times[index] >= ready, Reverse(index))
            })
        };
        let last = times.len() - 1;
        let peak = best(&missed, &|index| is_highest[index]).unwrap_or(last);
        let own = own.map_or(peak, |own| times.partition_point(|&at| at < own));

        let mut chosen = vec![peak, own, last];
        while chosen.len() < STARTS_MAX {
            missed.retain(|is_near| !chosen.iter().any(|&index| is_near[index]));
            match best(&missed, &|index| {
                missed.iter().any(|is_near| is_near[index])
            }) {
                Some(index) => chosen.push(index),
                None => break,
            }
        }

        let spread = (1..=STARTS_MAX)
            .map(|step| ((step as f64 * SPREAD_STEP).fract() * last as f64) as usize);
        for index in spread.filter(|_| !super::template::has_steady_load(spec)) {
            if chosen.len() < STARTS_MAX && !chosen.contains(&index) {
                chosen.push(index);
            }
        }

        let mut by_topic = BTreeMap::new();
        for (topic, is_near) in &loads {
            if let Some((topic, &index)) = topic.zip(chosen.iter().find(|&&index| is_near[index])) {
                by_topic.entry(topic).or_insert(times[index]);
            }
        }
        Starts {
            times: chosen.into_iter().map(|index| times[index]).collect(),
            by_topic,
        }
    }

    /// Returns the start of the pairs that aim at a topic.
    pub(super) fn of_topic(&self, topic: usize) -> SimDuration {
        *self.by_topic.get(&topic).unwrap_or(&self.times[0])
    }
}

/// Returns the period in which a producer has begun, but has not written to each of its partitions. It ends at one of
/// `times`. Returns `None` if it lasts beyond them.
fn warm_up(
    producer: &ProducerSpec,
    spec: &ClusterSpec,
    times: &[SimDuration],
) -> Option<std::ops::Range<SimDuration>> {
    let arrivals = &producer.arrivals;
    let partitions = match producer.partitioner {
        Partitioner::Partition(_) => 1,
        _ => spec.topics[producer.topic].partitions.len(),
    };
    // One more arrival allows for a random phase.
    let has_written =
        |at: &&SimDuration| arrivals.count_until(SimTime::ZERO + **at) >= partitions as f64 + 1.0;
    let begin = match super::template::is_steady(arrivals) {
        true => SimDuration::ZERO,
        false => arrivals.start() - SimTime::ZERO,
    };
    Some(begin..*times.iter().find(has_written)?)
}

/// Returns the records that a producer gets in each of the `windows` from each of `times`. The last list has those of the
/// shortest window before or after each time, whichever are fewer: a fault in the middle of a burst meets open requests.
fn loads_of(
    producer: &ProducerSpec,
    times: &[SimDuration],
    windows: [SimDuration; 3],
) -> [Vec<f64>; LOADS] {
    let usual = producer.records_per_arrival;
    let mut sums = vec![0.0];
    if let Arrivals::Recorded { arrivals } = &producer.arrivals {
        for arrival in arrivals.iter() {
            sums.push(sums[sums.len() - 1] + f64::from(arrival.records.unwrap_or(usual)));
        }
    }
    let until = |at: SimDuration| {
        let count = producer.arrivals.count_until(SimTime::ZERO + at);
        match producer.arrivals {
            Arrivals::Recorded { .. } => sums[count as usize],
            _ => count * f64::from(usual),
        }
    };
    let in_window = |window: SimDuration| move |&at: &SimDuration| until(at + window) - until(at);
    let [usual, step, whole] = windows;
    let around =
        |at: &SimDuration| in_window(step)(at).min(until(*at) - until(*at - step.min(*at)));
    let [first, second, third] =
        [usual, step, whole].map(|window| times.iter().map(in_window(window)).collect());
    [first, second, third, times.iter().map(around).collect()]
}

/// Marks the loads that reach this `share` of the highest; none if all are 0.
fn near_peak(loads: &[f64], share: f64) -> Vec<bool> {
    let highest = loads.iter().copied().fold(0.0, f64::max);
    loads
        .iter()
        .map(|&load| load > 0.0 && load >= share * highest)
        .collect()
}
