//! Coverage of abstract states, and the scenarios that reach them.
//!
//! An *abstract state* is the set of conditions that are true for one replica at one time.
//!
//! The guidance follows Gulcan and others, "Model-Guided Fuzzing of Distributed Systems" (2025): a
//! scenario that reaches a new abstract state is kept and mutated. As in Go-Explore (Ecoffet and
//! others, 2021), a mutation repeats the run up to that state, and changes what comes after it.
//!
//! The corpus does not keep whole states, but *combinations* of up to three conditions. There are
//! fewer of them, so each rare one gets more mutations.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use indexmap::IndexMap;
use isrlab_scenarios::LoadError;
use isrlab_scenarios::file::ScenarioFile;
use isrlab_sim::engine::{RandomStream, SimTime};
use isrlab_sim::event::{AbstractState, Event, Evidence, Interest, Observer};
use isrlab_sim::spec::ClusterSpec;
use serde::{Deserialize, Serialize};

/// [`Corpus::choose`] draws from at least this many entries.
const NEWEST_MIN: u64 = 8;

/// The first time that a run reached a combination of conditions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Visit {
    /// The bits of an [`AbstractState`].
    pub(crate) state: u32,
    /// The number of faults up to the last one that had begun.
    faults: u32,
    /// The virtual time, in nanoseconds.
    pub at_ns: u64,
    /// The index of the replica's partition, counted over all topics.
    pub(crate) partition: usize,
    /// The slot of the replica.
    pub(crate) slot: usize,
}

/// Collects the abstract states of one run.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// The first visit of each state.
    visits: BTreeMap<AbstractState, Visit>,
    /// The number of faults up to the last one that has begun.
    faults: u32,
}

impl Observer for Coverage {
    fn interest(&self) -> Interest {
        Interest {
            states: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match *event {
            Event::Evidence(Evidence::FaultApplied { fault, .. }) => {
                self.faults = self.faults.max(fault as u32 + 1);
            }
            Event::States {
                partition,
                replicas,
            } => {
                for (slot, &state) in replicas.iter().enumerate() {
                    self.visits.entry(state).or_insert(Visit {
                        state: state.0,
                        faults: self.faults,
                        at_ns: at.as_nanos(),
                        partition: partition.index(),
                        slot,
                    });
                }
            }
            _ => {}
        }
    }
}

/// Passes on each combination of up to three of the conditions of `state`.
fn combinations(state: AbstractState, mut visit: impl FnMut(u32)) {
    let bits: Vec<u32> = state.singles().map(|single| single.0).collect();
    for (first_index, first) in bits.iter().enumerate() {
        visit(*first);
        for (second_index, second) in bits.iter().enumerate().skip(first_index + 1) {
            // `third` starts at `second`, which gives the pair.
            for third in &bits[second_index..] {
                visit(first | second | third);
            }
        }
    }
}

/// A scenario of a corpus.
#[derive(Debug)]
pub(super) struct Parent {
    pub file: ScenarioFile,
    /// The scenario's cluster without faults. The first mutation loads it.
    pub cluster: OnceLock<Result<ClusterSpec, LoadError>>,
}

/// For each combination of conditions, the scenario that reached it with the fewest faults.
///
/// The number of combinations is finite, so memory does not grow with the number of runs.
#[derive(Clone, Debug, Default)]
pub struct Corpus {
    /// Maps the bits of a combination to its best visit and scenario, in the order of their discovery.
    entries: IndexMap<u32, (Visit, Arc<Parent>), foldhash::fast::RandomState>,
}

impl Corpus {
    /// Returns the visits of a run that would improve the corpus. Most runs have none.
    pub fn discoveries(&self, coverage: &Coverage) -> Vec<Visit> {
        let mut found = BTreeMap::new();
        for (&state, &first) in &coverage.visits {
            combinations(state, |state| {
                let visit = Visit { state, ..first };
                if self.is_improved_by(&visit) {
                    let earliest: &mut Visit = found.entry(state).or_insert(visit);
                    if visit.at_ns < earliest.at_ns {
                        *earliest = visit;
                    }
                }
            });
        }
        found.into_values().collect()
    }

    /// Whether the visit reaches a new combination, or a known one with fewer faults.
    pub(super) fn is_improved_by(&self, visit: &Visit) -> bool {
        let known = self.entries.get(&visit.state);
        // Fewer faults leave more room for mutations.
        known.is_none_or(|(best, _)| visit.faults < best.faults)
    }

    /// Adds the [discoveries](Self::discoveries) of a run of `scenario`.
    pub fn add(&mut self, scenario: ScenarioFile, discoveries: &[Visit]) {
        let scenario = Arc::new(Parent {
            file: scenario,
            cluster: OnceLock::new(),
        });
        for &visit in discoveries {
            if self.is_improved_by(&visit) {
                self.entries.insert(visit.state, (visit, scenario.clone()));
            }
        }
    }

    /// Draws a combination to continue from. Returns its scenario and visit; `None` if there is none.
    ///
    /// Half of the draws prefer the combinations that were reached last. Those are rare, and have had
    /// few mutations.
    pub(super) fn choose(&self, random: &mut RandomStream) -> Option<(&Parent, Visit)> {
        let count = self.entries.len() as u64;

        // The draw is among all entries, or among the newest half, quarter, eighth and so on.
        let prefers_newest = random.below(2) == 1;
        let halvings_max = u64::from(count.checked_ilog2()?);
        let drawn_halvings = random.below(halvings_max + 1);
        let halvings = if prefers_newest { drawn_halvings } else { 0 };
        let newest = (count >> halvings).max(NEWEST_MIN).min(count);

        let (visit, scenario) = &self.entries[(count - 1 - random.below(newest)) as usize];
        Some((scenario, *visit))
    }
}
