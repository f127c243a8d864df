//! The history of each partition and fault, derived from the changes. Times are nanoseconds.

use std::ops::Range;

use isrlab_sim::event::{Change, IsrChangeKind, Scope, Unavailability};
use isrlab_sim::history::Timeline;
use isrlab_sim::summary::RunSummary;

use super::log::RunLog;

/// A leader that learns of its successor within this time is not reported as stale.
const STALE_NS: u64 = 100_000_000;

/// One occurrence of a fault.
#[derive(Clone)]
pub struct Occurrence {
    /// Its start and its end, in nanoseconds.
    pub period: (u64, u64),
    /// What it affected directly.
    pub scope: Scope,
}

/// One partition in one run.
#[derive(Clone, Debug, Default)]
pub struct PartitionHistory {
    /// Each leader, with the time from which it led; `None` for no leader.
    pub leaders: Vec<(u64, Option<i32>)>,
    pub(crate) unclean_elections: Vec<u64>,
    /// By slot: whether the replica is in the ISR from each time on. `None` while the broker has no replica.
    pub isr: Vec<Vec<(u64, Option<bool>)>>,
    /// The outages of the history checker, in order of time. Each is split where its reason changes.
    pub outages: Vec<Outage>,
    /// The periods in which the brokers' state blocked commits, whether or not a record waited.
    pub(crate) obstacles: Vec<Outage>,
    /// Only those that lasted at least 100 ms.
    pub stale_leaders: Vec<StaleLeader>,
    /// The number of replicas removed from the ISR. `expands` counts those added.
    pub(crate) shrinks: u64,
    pub(crate) expands: u64,
    pub(crate) elections: u64,
    pub(crate) first_shrink_ns: Option<u64>,
    /// The brokers that act as leader, each with the time since which it is stale.
    pub(super) acting: Vec<(i32, Option<u64>)>,
}

/// A period in which producers could not write to a partition.
#[derive(Clone, Copy, Debug)]
pub struct Outage {
    /// The start, in virtual time.
    pub from_ns: u64,
    /// The end, which is not part of it.
    pub until_ns: u64,
    /// It is the same for the whole period; `None` if the brokers' state shows none.
    pub reason: Option<Unavailability>,
}

impl Outage {
    pub(super) fn length_ns(&self) -> u64 {
        self.until_ns - self.from_ns
    }

    /// Returns the length of its part between two times.
    pub(super) fn overlap_ns(&self, from_ns: u64, until_ns: u64) -> u64 {
        self.until_ns
            .min(until_ns)
            .saturating_sub(self.from_ns.max(from_ns))
    }
}

/// A period in which a replaced leader still acted as the leader.
#[derive(Clone, Copy, Debug)]
pub struct StaleLeader {
    /// The start, in virtual time.
    pub from_ns: u64,
    /// The end, which is not part of it.
    pub until_ns: u64,
    /// The id of the replaced leader.
    pub broker: i32,
}

impl PartitionHistory {
    /// Returns the number of ISR and leader changes.
    pub fn changes(&self) -> u64 {
        self.shrinks + self.expands + self.elections
    }

    /// Returns the phases of the outages that begin during `time`.
    pub(super) fn phases(&self, time: &Range<u64>) -> &[Outage] {
        let first_from = |at| self.outages.partition_point(|phase| phase.from_ns < at);
        &self.outages[first_from(time.start)..first_from(time.end)]
    }

    /// Returns for how much of `phase` the replica in `slot` was not in the controller's ISR.
    pub(super) fn outside_isr_ns(&self, slot: usize, phase: &Outage) -> u64 {
        let steps = &self.isr[slot];
        let ends = steps.iter().skip(1).map(|&(at, _)| at).chain([u64::MAX]);
        steps
            .iter()
            .zip(ends)
            .filter(|((_, is_in), _)| *is_in == Some(false))
            .map(|(&(from, _), until)| phase.overlap_ns(from, until))
            .sum()
    }

    /// Groups the outages that follow each other without a gap.
    pub(crate) fn joined_outages(&self) -> impl Iterator<Item = &[Outage]> {
        self.outages
            .chunk_by(|one, next| one.until_ns == next.from_ns)
    }

    /// Adds the outages, with the reasons of the obstacles that they overlap.
    fn label(&mut self, outages: &Timeline) {
        for outage in outages.listed() {
            let (mut from_ns, end_ns) = (outage.from.as_nanos(), outage.until.as_nanos());
            while from_ns < end_ns {
                let next = self.obstacles.partition_point(|it| it.until_ns <= from_ns);
                let (until_ns, reason) = match self.obstacles.get(next) {
                    Some(it) if it.from_ns <= from_ns => (it.until_ns.min(end_ns), it.reason),
                    Some(it) => (it.from_ns.min(end_ns), None),
                    None => (end_ns, None),
                };
                self.outages.push(Outage {
                    from_ns,
                    until_ns,
                    reason,
                });
                from_ns = until_ns;
            }
        }
    }

    /// Counts a replica that joined or left the ISR.
    pub(super) fn count(&mut self, at: Option<u64>, has_joined: bool) {
        if has_joined {
            self.expands += 1;
        } else {
            self.shrinks += 1;
            self.first_shrink_ns = self.first_shrink_ns.or(at);
        }
    }

    /// Starts or ends the stale period of each acting leader.
    fn update_acting(&mut self, at: u64, still_leads: impl Fn(i32) -> bool) {
        let elected = self.leaders.last().and_then(|it| it.1);
        self.acting.retain_mut(|(broker, since)| {
            if still_leads(*broker) && Some(*broker) != elected {
                since.get_or_insert(at);
            } else if let Some(from) = since.take().filter(|from| at >= from + STALE_NS) {
                self.stale_leaders.push(StaleLeader {
                    from_ns: from,
                    until_ns: at,
                    broker: *broker,
                });
            }
            still_leads(*broker)
        });
    }
}

/// Sorts the values of a step function by time. Keeps the last one at each time, if it is a change.
fn simplify<T: Copy + PartialEq>(steps: &mut Vec<(u64, T)>) {
    steps.sort_by_key(|step| step.0);
    *steps = steps
        .chunk_by(|a, b| a.0 == b.0)
        .filter_map(|same| same.last().copied())
        .collect();
    steps.dedup_by_key(|step| step.1);
}

impl RunLog {
    /// Returns the history of each partition, up to the end of `summary`.
    pub(crate) fn partitions(&self, summary: &RunSummary) -> Vec<PartitionHistory> {
        let end_ns = summary.duration_ns;
        let names = &self.layout.partitions;
        let mut all = Vec::from_iter(names.iter().map(|name| PartitionHistory {
            leaders: vec![(0, name.brokers.first().copied())],
            isr: vec![vec![(0, Some(true))]; name.brokers.len()],
            acting: Vec::from_iter(name.brokers.first().map(|&first| (first, None))),
            ..PartitionHistory::default()
        }));
        // No change reports the first ISR, or the start of a reassignment.
        for &(at, partition, slot, is_in) in self
            .memberships
            .iter()
            .filter(|it| it.0.as_nanos() <= end_ns)
        {
            all[partition].isr[slot].push((at.as_nanos(), is_in));
        }
        for (at, change) in &self.changes {
            let at = at.as_nanos();
            // An obstacle is reported when it ends.
            if at > end_ns
                && !matches!(change, Change::Unavailable(it) if it.from.as_nanos() < end_ns)
            {
                continue;
            }
            match change {
                Change::Isr(change) => {
                    let history = &mut all[change.partition];
                    for (isr, &broker) in
                        history.isr.iter_mut().zip(&names[change.partition].brokers)
                    {
                        let is_in = change.new_isr.contains(&broker);
                        if is_in || change.old_isr.contains(&broker) {
                            isr.push((at, Some(is_in)));
                        }
                    }
                    for _ in &change.replicas {
                        history.count(Some(at), change.kind == IsrChangeKind::Expand);
                    }
                }
                Change::Election(change) => {
                    let history = &mut all[change.partition];
                    history.leaders.push((at, change.to));
                    if change.unclean {
                        history.unclean_elections.push(at);
                    }
                    history.update_acting(at, |_| true);
                    // A leader from outside the ISR joins it without an expand.
                    for (isr, &broker) in
                        history.isr.iter_mut().zip(&names[change.partition].brokers)
                    {
                        if change.to == Some(broker) {
                            isr.push((at, Some(true)));
                        }
                    }
                }
                Change::Role(role) => {
                    let history = &mut all[role.partition];
                    if history.acting.iter().all(|it| it.0 != role.broker) {
                        history.acting.push((role.broker, None));
                    }
                    history.update_acting(at, |broker| role.leads || broker != role.broker);
                }
                Change::Unavailable(it) => {
                    all[it.partition].obstacles.push(Outage {
                        from_ns: it.from.as_nanos(),
                        until_ns: it.until.as_nanos(),
                        reason: Some(it.reason),
                    });
                }
                _ => {}
            }
        }
        for (history, outages) in all
            .iter_mut()
            .zip(&summary.history.outages.observed.partitions)
        {
            history.label(outages);
        }
        for history in &mut all {
            history.update_acting(end_ns, |_| false);
            simplify(&mut history.leaders);
            history.elections = history.leaders.len() as u64 - 1;
            history.isr.iter_mut().for_each(simplify);
        }
        all
    }

    /// Returns the occurrences up to `end_ns`, for each of `faults` faults.
    pub(crate) fn occurrences(&self, faults: usize, end_ns: u64) -> Vec<Vec<Occurrence>> {
        let mut by_fault = vec![Vec::new(); faults];
        for (at, change) in self.changes.iter().filter(|it| it.0.as_nanos() <= end_ns) {
            if let Change::FaultStarted { fault, scope, .. } = change {
                by_fault[*fault].push(Occurrence {
                    period: (at.as_nanos(), end_ns),
                    scope: scope.clone(),
                });
            } else if let Change::FaultEnded { fault } = *change
                && let Some(last) = by_fault[fault].last_mut()
            {
                last.period.1 = at.as_nanos();
            }
        }
        by_fault
    }
}
