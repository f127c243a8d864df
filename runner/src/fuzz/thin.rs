//! Thin runs: the faults of a scenario with a lower load and fewer equal partitions.
//!
//! A thin run decides no property or expectation. It guides the search, and selects seeds to run at full load.
//! docs/guides/fuzzing.md describes them for users.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Expectation;
use isrlab_scenarios::file::{FaultKind, Fuzz};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::membership::CaughtUpRule;
use isrlab_sim::spec::{Arrivals, ClusterSpec, Partitioner};
use isrlab_sim::summary::metric::Component;

use crate::Cell;
use crate::layout::Layout;

/// A thin topic gets at least this many arrivals per second, and one for each partition.
const RATE_MIN: u64 = 5;
/// A thin run must have this many times fewer arrivals, or it is not worth its repetitions.
const GAIN_MIN: f64 = 4.0;
/// A thin load measures waits to about a second, so a limit for them must be much longer.
const WAIT_MIN_MS: f64 = 10_000.0;
const SECOND: SimDuration = SimDuration::from_secs(1);

/// Returns the thin form of a cell, and the original index of each of its partitions.
/// The error is the reason why it has none, as a clause.
pub(super) fn thin(cell: &Cell, limits: &Fuzz) -> Result<(Cell, Vec<usize>), String> {
    let mut spec = cell.spec.clone();
    // A random `slow-network` is not a limit of the cluster.
    let faults = std::mem::take(&mut spec.faults);
    check_limits(&spec, limits)?;
    spec.faults = faults;
    let mut keeps_all = !spec.invariants.is_empty() || !spec.lag.mirrors.is_empty();
    for expectation in cell.scenario.expectations() {
        keeps_all |= needs_all_partitions(expectation, &spec)
            .ok_or_else(|| format!("\"{}\" depends on the load", expectation.sentence()))?;
    }
    let indexes = drop_partitions(&mut spec, keeps_all);
    lower_rates(&mut spec);
    let rate =
        |spec: &ClusterSpec| -> f64 { spec.producers.iter().map(|it| it.arrivals.rate()).sum() };
    if rate(&spec) * GAIN_MIN >= rate(&cell.spec) {
        return Err("the load is low or recorded".into());
    }
    let thin = Cell {
        number: cell.number,
        gate: cell.gate.clone(),
        scenario: cell.scenario.clone(),
        layout: Layout::of(&spec).into(),
        spec,
    };
    Ok((thin, indexes))
}

/// Refuses a cluster whose behaviour depends on the amount of records.
fn check_limits(spec: &ClusterSpec, limits: &Fuzz) -> Result<(), &'static str> {
    let links = &spec.links;
    let mut links = (links.racks.iter().flat_map(|it| [it.follower, it.producer]))
        .chain(links.overrides.iter().map(|it| it.link))
        .chain([links.follower, links.producer]);
    let has_large_batches = spec.producers.iter().any(|it| {
        let [message, segment] = spec.topics[it.topic].batch_limits(&spec.replication);
        let fetch = spec.replication.replica_fetch_max_bytes;
        u64::from(it.settings.batch_size) > fetch.min(message.min(segment).into())
    });
    Err(if limits.thin == Some(false) {
        "fuzz.thin is false"
    } else if spec.has_limits()
        || limits.kinds.contains(&FaultKind::SlowNetwork)
        || limits.kinds.contains(&FaultKind::ThrottleChange)
        || links.any(|it| it.bandwidth.is_some())
    {
        "the cluster has a capacity or a throttle"
    } else if !spec.lag.share_groups.is_empty()
        || (spec.consumers.iter()).any(|it| it.record_time > SimDuration::ZERO)
    {
        "a consumer or share group can fall behind"
    } else if (spec.topics.iter()).any(|it| {
        it.retention_within(spec.duration + spec.settling_limit())
            .is_some()
    }) {
        "retention can delete records"
    } else if has_large_batches {
        "batch.size exceeds a size limit"
    } else if spec.profile.custom.is_some()
        || spec.profile.isr_profile.rules().caught_up != CaughtUpRule::AtPreviousLogEnd
    {
        "the ISR rule can depend on the load"
    } else if spec.invariants.iter().any(|it| it.counts_records()) {
        "an invariant reads offsets"
    } else {
        return Ok(());
    })
}

/// Returns `None` if the expectation needs the full load too, as any metric does that is not named here.
fn needs_all_partitions(expectation: &Expectation, spec: &ClusterSpec) -> Option<bool> {
    let has_room = spec.producers.iter().all(|it| {
        let arrivals = it.arrivals.rate() * it.settings.delivery_timeout.as_secs() as f64;
        let bytes = f64::from(it.records_per_arrival) * f64::from(it.record_bytes);
        arrivals * bytes < it.settings.buffer_memory as f64
    });
    // Without metrics it is about the events of one partition.
    let mut needs_all = expectation.metrics().is_empty();
    for metric in expectation.metrics() {
        use isrlab_sim::summary::MetricId::*;
        let highest = expectation.bounds(metric.id).map(|it| it.1);
        needs_all |= match metric.id {
            _ if metric.needs == Component::Controller => true,
            RecordsLost | RecordsDuplicated | RecordsDiverged if highest? == 0.0 => false,
            RecordsFailed if has_room && highest? == 0.0 => false,
            ProduceWaitMsMax if has_room && highest? >= WAIT_MIN_MS => true,
            UnavailableMs | UnavailableMsMax if highest? >= WAIT_MIN_MS => true,
            _ => return None,
        };
    }
    (!expectation.is_conditional()).then_some(needs_all)
}

/// Keeps the partitions that a client or fault names, and those that give a broker a new slot in their topic.
fn drop_partitions(spec: &mut ClusterSpec, keeps_all: bool) -> Vec<usize> {
    let mut named = BTreeSet::new();
    visit_named(spec, |topic, number| {
        named.insert((topic, *number));
    });
    let mut numbers = BTreeMap::new();
    let mut indexes = Vec::new();
    let mut original = 0..;
    for (index, topic) in spec.topics.iter_mut().enumerate() {
        let all = std::mem::take(&mut topic.partitions);
        let mut slots = BTreeSet::new();
        let records = topic.storage.records.div_ceil(all.len() as u64);
        for ((number, partition), original) in (0..).zip(all).zip(&mut original) {
            let (known, ids) = (slots.len(), &partition.replicas);
            slots.extend((0..ids.len()).map(|slot| (ids[slot], slot, ids.len())));
            if keeps_all || slots.len() > known || named.contains(&(index, number)) {
                numbers.insert((index, number), topic.partitions.len());
                indexes.push(original);
                topic.partitions.push(partition);
            }
        }
        topic.storage.records = records * topic.partitions.len() as u64;
    }
    visit_named(spec, |topic, number| *number = numbers[&(topic, *number)]);
    indexes
}

/// Passes the topic and the number of each partition that a client or a fault names.
fn visit_named(spec: &mut ClusterSpec, mut visit: impl FnMut(usize, &mut usize)) {
    for producer in &mut spec.producers {
        if let Partitioner::Partition(number) = &mut producer.partitioner {
            visit(producer.topic, number);
        }
    }
    for consumer in &mut spec.consumers {
        if let Some(number) = &mut consumer.partition {
            visit(consumer.topic, number);
        }
    }
    for fault in &mut spec.faults {
        fault.effect.visit_partitions(&mut visit);
    }
}

/// Producers of the same partitions share the thin rate, but each keeps an arrival per second.
fn lower_rates(spec: &mut ClusterSpec) {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for producer in &mut spec.producers {
        let only = match producer.partitioner {
            Partitioner::Partition(number) => Some(number),
            _ => None,
        };
        // A slow sticky producer would leave most partitions idle.
        producer.partitioner = only.map_or(Partitioner::RoundRobin, Partitioner::Partition);
        let group = groups.entry((producer.topic, only)).or_default();
        group.push(&mut producer.arrivals);
    }
    for ((topic, only), group) in groups {
        let partitions = only.map_or(spec.topics[topic].partitions.len() as u64, |_| 1);
        let count = group.len() as u64;
        let gap = (SECOND * count / partitions.max(RATE_MIN)).min(SECOND);
        for (rank, arrivals) in (0..).zip(group) {
            arrivals.slow_down((arrivals.rate() * gap.as_nanos() as f64 / 1e9).max(1.0) as u32);
            // Clones would otherwise write to the same partition at the same time. A delay could silence one that stops.
            if let Arrivals::Constant {
                first, until: None, ..
            } = arrivals
            {
                *first += gap * partitions / count * rank;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use isrlab_scenarios::Scenario;
    use isrlab_sim::spec::{BrokerRef, Target};

    use super::*;

    fn thin_with(tables: &str) -> Result<(Cell, Vec<usize>), String> {
        let text = format!(
            "title = 't'\nduration = '20s'\nbrokers = 3
topic = [{{ name = 't', partitions = 12, replication.factor = 3 }}]\n{tables}
[[producer]]\nname = 'p'\nrate = '1000/s'"
        );
        let scenario = Scenario::parse(&text, "t").unwrap();
        let cell = Cell::new(0, scenario.clone(), &scenario.profiles()[0]).unwrap();
        thin(&cell, &scenario.file().fuzz.clone().unwrap_or_default())
    }

    #[test]
    fn named_partitions_stay_under_new_numbers() {
        let (Cell { spec, .. }, indexes) = thin_with(
            "consumer = [{ name = 'c', partition = 5 }]
fault = [{ name = 'a', kind = 'crash', at = '1s', broker = 'leader of t-7' },
  { name = 'b', kind = 'reassignment', at = '1s', partition = 11, replicas = [2] }]",
        )
        .unwrap();
        assert_eq!(indexes, [0, 1, 2, 5, 7, 11]);
        assert_eq!(spec.consumers[0].partition, Some(3));
        let leader = spec.faults[0].effect.target();
        assert!(matches!(
            leader,
            Some(Target::One(BrokerRef::LeaderOf { partition: 4, .. }))
        ));
        assert_eq!(spec.faults[1].new_replicas((0, 5)), Some(&[2][..]));
        assert_eq!(spec.producers[0].arrivals.rate().round(), 6.0);
    }

    #[test]
    fn checks_and_limits_decide_what_stays() {
        let partitions = |tables: &str| thin_with(tables).ok().map(|it| it.1.len());
        let expect = |holds| format!("expect = [{{ that = 'e', holds = '{holds}' }}]");
        for (holds, wanted) in [
            ("records_lost == 0 && records_failed == 0", Some(3)),
            ("records_lost == 0 && isr_shrinks < 9", Some(12)),
            ("produce_wait_ms_max < 40s", Some(12)),
            ("produce_wait_ms_max < 1s", None),
            ("records_lost < 100", None),
            ("lag_messages_max < 100", None),
        ] {
            assert_eq!(partitions(&expect(holds)), wanted, "{holds}");
        }
        let small_buffer = "\n[[producer]]\nname = 'q'\nrate = '100/s'\nbuffer.memory = 20000";
        for tables in [
            &(expect("records_failed == 0") + small_buffer),
            "invariant = [{ name = 'i', condition = 'lag < 100' }]",
            "machine = { network.bandwidth = '1MB/s' }",
            "link.follower.bandwidth = '1MB/s'",
            "settings = { log.retention.bytes = 100000 }",
            "settings = { message.max.bytes = 1000 }",
            "consumer = [{ name = 'c', rate = '900/s' }]",
            "compare = 'pre-4485'",
            "fuzz.kinds = 'slow-network'",
            "fuzz.thin = false",
        ] {
            assert_eq!(partitions(tables), None, "{tables}");
        }
    }
}
