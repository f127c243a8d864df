//! Derives the compared values from the events of a real or a simulated run.

use std::collections::BTreeSet;

use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde_json::json;

use super::{list, to_values};
use crate::recording::{Observed, RecordedEvent, Values};

struct Partition {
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
pub fn values(spec: &ClusterSpec, warm_up_ms: i64, observed: &Observed) -> Values {
    let mut values = observed.values.clone();
    let Some(events) = &observed.events else {
        return values;
    };
    let mut partitions = Vec::from_iter(spec.partitions().map(|it| Partition {
        leaders: vec![it.replicas[0]],
        replicas: it.replicas.iter().copied().collect(),
        isr: it.replicas.iter().copied().collect(),
        removed: BTreeSet::new(),
    }));
    let (mut times, mut ignored) = (Times::default(), Times::default());
    let (mut epoch_max, mut under_replicated_ms) = (0, 0);
    let mut fenced = BTreeSet::new();
    for &(at_ms, ref event) in events {
        let times = if at_ms < warm_up_ms {
            &mut ignored
        } else {
            &mut times
        };
        match *event {
            // Kafka 4 fences a stopped broker again when its session ends, which changes nothing.
            RecordedEvent::Fenced(broker) => {
                times.fenced.extend(fenced.insert(broker).then_some(at_ms))
            }
            RecordedEvent::Unfenced(broker) => {
                fenced.remove(&broker);
                times.unfenced.push(at_ms);
            }
            RecordedEvent::Isr {
                partition,
                ref to,
                by_leader,
            } => {
                let Partition {
                    isr,
                    replicas,
                    removed,
                    ..
                } = &mut partitions[partition];
                for &broker in isr.difference(to) {
                    if at_ms >= warm_up_ms {
                        removed.insert(broker);
                    }
                    times.shrinks.push(at_ms);
                    if by_leader {
                        times.shrinks_by_leader.push(at_ms);
                    }
                }
                times.expands.extend(to.difference(isr).map(|_| at_ms));
                // A period counts until the end of the run, and its last change takes back the rest.
                let rest_ms = spec.duration.as_millis() as i64 - at_ms.max(warm_up_ms);
                under_replicated_ms +=
                    rest_ms * (i64::from(to != replicas) - i64::from(isr != replicas));
                isr.clone_from(to);
            }
            RecordedEvent::Leader {
                partition,
                to,
                epoch,
            } => {
                partitions[partition].leaders.push(to);
                times.elections.push(at_ms);
                epoch_max = epoch.max(epoch_max);
            }
            RecordedEvent::Replicas { partition, ref to } => {
                partitions[partition].replicas.clone_from(to)
            }
        }
    }

    let moved = partitions.iter().filter(|it| it.leaders.len() > 1);
    let isrs = partitions
        .iter()
        .map(|it| format!("{} of {}", list(&it.isr, ","), list(&it.replicas, ",")));
    let shrunk = partitions.iter().filter(|it| !it.removed.is_empty());
    let mut derived = json!({
        "leaders": tally(moved.map(|it| list(&it.leaders, "→").replace("-1", "none"))),
        "isrs_at_end": tally(isrs),
        "isr_removed_brokers": tally(shrunk.map(|it| list(&it.removed, ","))),
        "isr_shrinks": times.shrinks.len(),
        "isr_shrinks_by_leader": times.shrinks_by_leader.len(),
        "isr_expands": times.expands.len(),
        "isr_shrink_first_ms": times.shrinks.first(),
        "isr_expand_last_ms": times.expands.last(),
        "election_first_ms": times.elections.first(),
        "election_epoch_max": epoch_max,
    });
    // The events do not show which replicas are being added, and those do not count.
    if !spec.subject().has_reassignment {
        derived["under_replicated_ms"] = json!(under_replicated_ms);
    }
    if !spec.profile.controller.has_zookeeper() {
        derived["brokers_fenced"] = json!(times.fenced.len());
        derived["fenced_first_ms"] = json!(times.fenced.first());
        derived["unfenced_last_ms"] = json!(times.unfenced.last());
    }
    values.extend(to_values(derived));
    values.retain(|name, _| !observed.unrecorded.contains(name));
    values
}

/// Returns each distinct text with its number of partitions, such as `3→1 ×2; 3→2`.
fn tally(texts: impl Iterator<Item = String>) -> String {
    let groups = texts.sorted().dedup_with_count().map(|group| match group {
        (1, text) => text,
        (count, text) => format!("{text} ×{count}"),
    });
    list(groups, "; ")
}
