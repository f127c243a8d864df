//! The history of each partition and fault, derived from the changes. Times are nanoseconds.
//!
//! An *outage* is a period in which records waited too long.
//!
//! A *stale* leader has been replaced, but still acts as the leader. A *slot* is the index of a replica in its
//! partition's assignment.

use std::ops::Range;

use isrlab_sim::event::{Change, IsrChange, IsrChangeKind, LeaderChange, LocalRoleChange, Scope};
use isrlab_sim::summary::RunSummary;

use super::log::RunLog;

/// A leader that learns of its successor within this time is not reported as stale.
const STALE_NS: u64 = 100_000_000;

/// One occurrence of a fault.
#[derive(Clone)]
pub struct Occurrence {
    /// The start and the end, in nanoseconds.
    pub period: (u64, u64),
    /// The brokers, links or partitions that the fault affected directly.
    pub scope: Scope,
}

impl Occurrence {
    pub(crate) fn start_ns(&self) -> u64 {
        let (start, _) = self.period;
        start
    }

    pub(crate) fn end_ns(&self) -> u64 {
        let (_, end) = self.period;
        end
    }
}

/// One partition in one run.
#[derive(Clone, Debug, Default)]
pub struct PartitionHistory {
    /// Each leader, with the time from which it led; `None` for no leader.
    pub leaders: Vec<(u64, Option<i32>)>,
    /// The times of the unclean elections.
    pub(crate) unclean_elections: Vec<u64>,
    /// Whether the replica in each slot is in the ISR, from each time on. `None` while the broker has no replica.
    pub isr: Vec<Vec<(u64, Option<bool>)>>,
    /// The eligible leader replicas (ELR, KIP-966) from each time on, as broker ids. It is empty at first.
    pub(crate) elr: Vec<(u64, Vec<i32>)>,
    /// The outages of the history checker, in order of time.
    pub outages: Vec<Range<u64>>,
    /// The periods with a stale leader that lasted at least 100 ms.
    pub stale_leaders: Vec<StaleLeader>,
    /// The number of replicas removed from the ISR. `expands` counts those added.
    pub(crate) shrinks: u64,
    pub(crate) expands: u64,
    /// The number of elections.
    pub elections: u64,
    pub(crate) first_shrink_ns: Option<u64>,
    /// The brokers that act as leader. Only used while the history is built.
    pub(super) acting: Vec<ActingLeader>,
}

/// A broker that acts as the leader, whether or not it is the elected one.
#[derive(Clone, Debug)]
pub(super) struct ActingLeader {
    broker: i32,
    /// The time since which the broker is stale; `None` while it is the elected leader.
    stale_since: Option<u64>,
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
    /// Creates the state at time 0: all of the `brokers` are in the ISR, and the first leads.
    fn new(brokers: &[i32]) -> Self {
        let leader = brokers.first().copied();
        PartitionHistory {
            leaders: vec![(0, leader)],
            isr: vec![vec![(0, Some(true))]; brokers.len()],
            acting: leader
                .map(|broker| ActingLeader {
                    broker,
                    stale_since: None,
                })
                .into_iter()
                .collect(),
            ..PartitionHistory::default()
        }
    }

    /// Returns the number of ISR and leader changes.
    pub fn changes(&self) -> u64 {
        self.shrinks + self.expands + self.elections
    }

    /// Counts a replica that joined or left the ISR.
    pub fn count(&mut self, at: Option<u64>, kind: IsrChangeKind) {
        match kind {
            IsrChangeKind::Expand => self.expands += 1,
            IsrChangeKind::Shrink => {
                self.shrinks += 1;
                self.first_shrink_ns = self.first_shrink_ns.or(at);
            }
        }
    }

    /// Records the state of each old and new member. `brokers` has the broker in each slot.
    fn add_isr_change(&mut self, at: u64, change: &IsrChange, brokers: &[i32]) {
        for (isr, broker) in self.isr.iter_mut().zip(brokers) {
            let is_in = change.new_isr.contains(broker);
            if is_in || change.old_isr.contains(broker) {
                isr.push((at, Some(is_in)));
            }
        }
        for _ in &change.replicas {
            self.count(Some(at), change.kind);
        }
    }

    /// Records a new leader, which makes any other acting leader stale. `brokers` has the broker in each slot.
    fn add_election(&mut self, at: u64, election: &LeaderChange, brokers: &[i32]) {
        self.leaders.push((at, election.to));
        if election.unclean {
            self.unclean_elections.push(at);
        }
        self.update_acting(at, |_| true);

        // A leader from outside the ISR joins it without an expand.
        for (isr, &broker) in self.isr.iter_mut().zip(brokers) {
            if election.to == Some(broker) {
                isr.push((at, Some(true)));
            }
        }
    }

    /// Records that a broker starts or stops acting as the leader.
    fn add_role(&mut self, at: u64, role: &LocalRoleChange) {
        if self
            .acting
            .iter()
            .all(|acting| acting.broker != role.broker)
        {
            self.acting.push(ActingLeader {
                broker: role.broker,
                stale_since: None,
            });
        }
        self.update_acting(at, |broker| role.leads || broker != role.broker);
    }

    /// Starts or ends the stale period of each acting leader, and forgets those for which `still_leads` is false.
    fn update_acting(&mut self, at: u64, still_leads: impl Fn(i32) -> bool) {
        let elected = self.leaders.last().and_then(|&(_, leader)| leader);
        for acting in &mut self.acting {
            let broker = acting.broker;
            let is_stale = still_leads(broker) && Some(broker) != elected;
            if is_stale {
                acting.stale_since.get_or_insert(at);
                continue;
            }

            if let Some(from_ns) = acting.stale_since
                && at >= from_ns + STALE_NS
            {
                self.stale_leaders.push(StaleLeader {
                    from_ns,
                    until_ns: at,
                    broker,
                });
            }
            acting.stale_since = None;
        }
        self.acting.retain(|acting| still_leads(acting.broker));
    }

    /// Ends all stale periods, and drops the steps that change nothing.
    fn finish(&mut self, end_ns: u64) {
        self.update_acting(end_ns, |_| false);
        simplify(&mut self.leaders);
        // The first leader was not elected during the run.
        self.elections = self.leaders.len() as u64 - 1;
        self.isr.iter_mut().for_each(simplify);
    }
}

/// Sorts the values of a step function by time. Keeps the last one at each time, if it is a change.
fn simplify<T: Copy + PartialEq>(steps: &mut Vec<(u64, T)>) {
    steps.sort_by_key(|&(at, _)| at);
    *steps = steps
        .chunk_by(|(at, _), (next_at, _)| at == next_at)
        .filter_map(|same| same.last().copied())
        .collect();
    steps.dedup_by_key(|(_, value)| *value);
}

impl RunLog {
    /// Returns the history of each partition, up to the end of `summary`.
    pub(crate) fn partitions(&self, summary: &RunSummary) -> Vec<PartitionHistory> {
        let end_ns = summary.duration_ns;
        let names = &self.layout.partitions;
        let mut all: Vec<_> = names
            .iter()
            .map(|name| PartitionHistory::new(&name.brokers))
            .collect();

        // No change reports the first ISR, or the start of a reassignment. So these come from the samples.
        for change in &self.memberships {
            let at = change.at.as_nanos();
            if at <= end_ns {
                all[change.partition].isr[change.slot].push((at, change.is_in));
            }
        }

        for (at, change) in &self.changes {
            let at = at.as_nanos();
            if at > end_ns {
                continue;
            }

            match change {
                Change::Isr(change) => {
                    let brokers = &names[change.partition].brokers;
                    all[change.partition].add_isr_change(at, change, brokers);
                }
                Change::Election(election) => {
                    let brokers = &names[election.partition].brokers;
                    all[election.partition].add_election(at, election, brokers);
                }
                Change::Elr {
                    partition, new_elr, ..
                } => all[*partition].elr.push((at, new_elr.to_vec())),
                Change::Role(role) => all[role.partition].add_role(at, role),
                _ => {}
            }
        }

        let timelines = &summary.history.outages.observed.partitions;
        for (history, outages) in all.iter_mut().zip(timelines) {
            let periods = outages.listed().iter();
            history.outages = periods
                .map(|outage| outage.from.as_nanos()..outage.until.as_nanos())
                .collect();
        }
        for history in &mut all {
            history.finish(end_ns);
        }
        all
    }

    /// Returns the occurrences of each fault, of which there are `faults`. An open one ends at `end_ns`.
    pub(crate) fn occurrences(&self, faults: usize, end_ns: u64) -> Vec<Vec<Occurrence>> {
        let mut by_fault: Vec<Vec<Occurrence>> = vec![Vec::new(); faults];
        for (at, change) in self
            .changes
            .iter()
            .filter(|(at, _)| at.as_nanos() <= end_ns)
        {
            if let Change::FaultStarted { fault, scope, .. } = change {
                by_fault[*fault].push(Occurrence {
                    period: (at.as_nanos(), end_ns),
                    scope: scope.clone(),
                });
            } else if let Change::FaultEnded { fault } = *change
                && let Some(last) = by_fault[fault].last_mut()
            {
                last.period = (last.start_ns(), at.as_nanos());
            }
        }
        by_fault
    }
}
