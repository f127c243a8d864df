//! Derives the compared values from the events of a real or a simulated run.
//!
//! Both kinds of run give a list of [`RecordedEvent`]s. Replaying it yields named values such as `isr_shrinks` and
//! `election_first_ms`. So both sides of a comparison are computed by the same code.

use std::collections::BTreeSet;

use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde_json::json;

use super::{list, to_values};
use crate::recording::{Observed, RecordedEvent, ResultValues};

/// The state of one partition during a [`Replay`].
struct Partition {
    /// Each leader so far, in order; -1 stands for none.
    leaders: Vec<i32>,
    replicas: BTreeSet<i32>,
    isr: BTreeSet<i32>,
    /// The brokers that left the ISR at some time.
    removed: BTreeSet<i32>,
}

/// The times of each kind of event. A change of an ISR has one for each replica that left or joined.
#[derive(Default)]
struct Times {
    shrinks: Vec<i64>,
    shrinks_by_leader: Vec<i64>,
    expands: Vec<i64>,
    elections: Vec<i64>,
    fenced: Vec<i64>,
    unfenced: Vec<i64>,
}

/// Returns all results of a run. Events of the warm-up change the state, but are not counted.
pub fn values(spec: &ClusterSpec, warm_up_ms: i64, observed: &Observed) -> ResultValues {
    let mut values = observed.values.clone();
    let Some(events) = &observed.events else {
        return values;
    };

    let mut replay = Replay::new(spec, warm_up_ms);
    for (at_ms, event) in events {
        replay.apply(*at_ms, event);
    }

    values.extend(replay.values(spec));
    values.retain(|name, _| !observed.unrecorded.contains(name));
    values
}

/// The state of the cluster after some events, and the totals so far.
#[derive(Default)]
struct Replay {
    warm_up_ms: i64,
    end_ms: i64,
    partitions: Vec<Partition>,
    /// The brokers that are fenced now.
    fenced: BTreeSet<i32>,
    times: Times,
    /// The highest leader epoch of any election.
    epoch_max: i32,
    /// The time in which an ISR differed from the replicas, summed over the partitions.
    under_replicated_ms: i64,
}

impl Replay {
    /// Starts with all replicas in the ISR, and the first one as the leader.
    fn new(spec: &ClusterSpec, warm_up_ms: i64) -> Self {
        let partitions = spec.partitions().map(|partition| Partition {
            leaders: vec![partition.replicas[0]],
            replicas: partition.replicas.iter().copied().collect(),
            isr: partition.replicas.iter().copied().collect(),
            removed: BTreeSet::new(),
        });
        Replay {
            warm_up_ms,
            end_ms: spec.duration.as_millis() as i64,
            partitions: partitions.collect(),
            ..Replay::default()
        }
    }

    fn apply(&mut self, at_ms: i64, event: &RecordedEvent) {
        let is_counted = at_ms >= self.warm_up_ms;
        let mut ignored = Times::default();
        let times = if is_counted {
            &mut self.times
        } else {
            &mut ignored
        };

        match *event {
            // Kafka 4 fences a stopped broker again when its session ends, which changes nothing.
            RecordedEvent::Fenced(broker) => {
                let is_new = self.fenced.insert(broker);
                if is_new {
                    times.fenced.push(at_ms);
                }
            }
            RecordedEvent::Unfenced(broker) => {
                self.fenced.remove(&broker);
                times.unfenced.push(at_ms);
            }
            RecordedEvent::Isr {
                partition,
                ref to,
                by_leader,
            } => {
                let partition = &mut self.partitions[partition];
                for &broker in partition.isr.difference(to) {
                    if is_counted {
                        partition.removed.insert(broker);
                    }
                    times.shrinks.push(at_ms);
                    if by_leader {
                        times.shrinks_by_leader.push(at_ms);
                    }
                }
                times
                    .expands
                    .extend(to.difference(&partition.isr).map(|_| at_ms));

                // An under-replicated period first counts until the end of the run. Its end takes back the rest.
                let rest_ms = self.end_ms - at_ms.max(self.warm_up_ms);
                let was_complete = partition.isr == partition.replicas;
                let is_complete = *to == partition.replicas;
                if was_complete && !is_complete {
                    self.under_replicated_ms += rest_ms;
                } else if is_complete && !was_complete {
                    self.under_replicated_ms -= rest_ms;
                }
                partition.isr.clone_from(to);
            }
            RecordedEvent::Leader {
                partition,
                to,
                epoch,
            } => {
                self.partitions[partition].leaders.push(to);
                times.elections.push(at_ms);
                self.epoch_max = self.epoch_max.max(epoch);
            }
            RecordedEvent::Replicas { partition, ref to } => {
                self.partitions[partition].replicas.clone_from(to)
            }
        }
    }

    /// Returns the values that are meaningful for this kind of cluster.
    fn values(&self, spec: &ClusterSpec) -> ResultValues {
        let mut leaders = Vec::new();
        let mut isrs = Vec::new();
        let mut removed = Vec::new();
        for partition in &self.partitions {
            let isr = list(&partition.isr, ",");
            isrs.push(format!("{isr} of {}", list(&partition.replicas, ",")));
            if partition.leaders.len() > 1 {
                leaders.push(list(&partition.leaders, "→").replace("-1", "none"));
            }
            if !partition.removed.is_empty() {
                removed.push(list(&partition.removed, ","));
            }
        }

        let times = &self.times;
        let mut derived = json!({
            "leaders": tally(leaders),
            "isrs_at_end": tally(isrs),
            "isr_removed_brokers": tally(removed),
            "isr_shrinks": times.shrinks.len(),
            "isr_shrinks_by_leader": times.shrinks_by_leader.len(),
            "isr_expands": times.expands.len(),
            "isr_shrink_first_ms": times.shrinks.first(),
            "isr_expand_last_ms": times.expands.last(),
            "election_first_ms": times.elections.first(),
            "election_epoch_max": self.epoch_max,
        });

        // The events do not show which replicas are being added, and those do not count.
        if !spec.subject().has_reassignment {
            derived["under_replicated_ms"] = json!(self.under_replicated_ms);
        }
        if !spec.profile.controller.has_zookeeper() {
            derived["brokers_fenced"] = json!(times.fenced.len());
            derived["fenced_first_ms"] = json!(times.fenced.first());
            derived["unfenced_last_ms"] = json!(times.unfenced.last());
        }
        to_values(derived)
    }
}

/// Returns each distinct text with its number of partitions, such as `3→1 ×2; 3→2`.
fn tally(texts: Vec<String>) -> String {
    let counted = texts.into_iter().sorted().dedup_with_count();
    let groups = counted.map(|group| match group {
        (1, text) => text,
        (count, text) => format!("{text} ×{count}"),
    });
    list(groups, "; ")
}
