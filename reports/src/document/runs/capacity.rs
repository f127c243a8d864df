//! The bottlenecks of a run, its operations, and the replicas that were still catching up.
//!
//! A *bottleneck* is a resource, throttle or socket buffer that limited a transfer. An *operation* is a fault with
//! several steps, such as a rolling restart. Most functions return one clause, or `None` if it does not apply.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::quota::ThrottleSide;
use isrlab_runner::Fact;
use isrlab_sim::event::{Change, PartitionIndex};
use isrlab_sim::summary::{Bottleneck, LimitKind, MetricId, OperationSummary};
use itertools::{Itertools, chain};

use crate::document::{Block, TableCell};
use crate::group::grouped;
use crate::human::{self, bytes, counted, measured, ms};
use crate::run_log::{Details, RunDetails, oversized_topics};

/// Faster replication gets a warning. This is the capacity of a 10 Gbit/s network card.
const PLAUSIBLE_BYTES_PER_S: f64 = 1.25e9;
/// A larger catch-up gets a warning too, because a real one would compete with the clients for seconds.
const HARMLESS_BYTES: f64 = 1e9;
/// A consumer that catches up sooner had next to nothing to read.
const BACKFILL_MIN_MS: f64 = 1_000.0;
const FOLLOWER_BUFFER: &str = "replica.socket.receive.buffer.bytes";

/// Returns the table of bottlenecks, and the notes. Without `--verbose`, one sentence replaces the table.
///
/// `which_run` names the run, such as ` with seed 7`. It may be empty.
pub(crate) fn blocks(details: &Details, which_run: &str) -> Vec<Block> {
    let titles = ["bottleneck", "was the limit for", "more like it", "setting"];
    let table = details.table(titles, bottleneck_rows);
    let advice = details.notes(|run| buffer_advice(bottlenecks(run)).into_iter().collect());
    let main = details.notes(main_bottleneck);

    let mut blocks = vec![Block::verbose(chain!(table, advice))];
    blocks.extend(main.into_iter().map(Block::brief));
    blocks.extend(details.notes(remarks));

    // The page and `--verbose` name the seed above all details.
    let has_notes = blocks.len() > 1;
    if has_notes && !which_run.is_empty() {
        let heading = Block::Note(format!("In the run{which_run}:"));
        blocks.insert(1, Block::brief(heading));
    }
    blocks
}

/// Returns a row for the longest bottleneck of each kind.
fn bottleneck_rows(run: &RunDetails) -> Vec<[TableCell; 4]> {
    // Followers, producers and consumers have different buffers, so each gets a row.
    let groups = grouped(bottlenecks(run).map(|bottleneck| {
        let buffers = match bottleneck.kind {
            LimitKind::SocketBuffer => bottleneck.setting.clone(),
            _ => None,
        };
        ((bottleneck.kind, buffers), bottleneck)
    }));

    let rows = groups.into_iter().map(|(_, group)| {
        let longest = &group[0];
        let more = if group.len() > 1 {
            TableCell::count(group.len() - 1)
        } else {
            TableCell::default()
        };
        [
            TableCell::from(&longest.name),
            TableCell::number(Some(ms(longest.time.as_nanos())), measured),
            more,
            TableCell::from(longest.setting.clone().unwrap_or_default()),
        ]
    });
    rows.collect()
}

/// Names the bottleneck that was the limit for the longest time, with the advice for it.
fn main_bottleneck(run: &RunDetails) -> Vec<String> {
    let Some(longest) = bottlenecks(run).max_by_key(|bottleneck| bottleneck.time) else {
        return Vec::new();
    };

    // A throttle blocks in bursts, so its time does not show whether it or another limit set the pace of a copy.
    let other_throttle = bottlenecks(run)
        .find(|other| other.kind == LimitKind::Throttle && other.setting != longest.setting);
    let clause = match other_throttle {
        Some(other) => format!(
            "the bottlenecks were {}; and {}",
            describe(&longest),
            describe(&other)
        ),
        None => match lower_throttle(run, &longest) {
            Some(side) => format!(
                "a bottleneck was {}. Each copy is also limited by the lower {side}.replication.throttled.rate",
                describe(&longest)
            ),
            None => format!("the main bottleneck was {}", describe(&longest)),
        },
    };
    chain!([clause], buffer_advice([longest])).collect()
}

/// Names a bottleneck and its setting, and says for how long and from when it was the limit.
fn describe(bottleneck: &Bottleneck) -> String {
    format!(
        "{}{}, for {}, first at {}",
        bottleneck.name,
        human::in_brackets("", bottleneck.setting.iter()),
        measured(ms(bottleneck.time.as_nanos())),
        human::moment(ms(bottleneck.first_at.as_nanos()))
    )
}

/// Returns the side of the lower replication throttle, if `bottleneck` is the higher one.
///
/// A copy passes both throttles. Its bursts can exceed the higher one, although the lower one sets its pace.
/// But the higher one can set the pace of several copies that share it.
fn lower_throttle(run: &RunDetails, bottleneck: &Bottleneck) -> Option<ThrottleSide> {
    let rate = |side| run.spec.replication.throttled_rate(side);
    let (higher, lower) = match rate(ThrottleSide::Leader)?.cmp(&rate(ThrottleSide::Follower)?) {
        Ordering::Greater => (ThrottleSide::Leader, ThrottleSide::Follower),
        Ordering::Less => (ThrottleSide::Follower, ThrottleSide::Leader),
        Ordering::Equal => return None,
    };

    let setting = bottleneck.setting.as_deref()?;
    setting.starts_with(&format!("{higher}.")).then_some(lower)
}

/// Returns the clauses below the table of bottlenecks.
fn remarks(run: &RunDetails) -> Vec<String> {
    let mut clauses = run.summary.operations.iter().map(operation).collect_vec();
    clauses.extend(fewer_replicas(run));
    clauses.extend(blocked_followers(run));

    let has_limits = run.spec.has_limits() || !run.end_of_load().bottlenecks().is_empty();
    if has_limits {
        clauses.extend(overload(run));
        clauses.extend(catch_up(run));
        clauses.extend(backfill(run));
        clauses.extend(bystanders(run));
    }

    clauses.extend(warning(run));
    clauses
}

/// Iterates over the bottlenecks that are worth showing, the longest first.
fn bottlenecks(run: &RunDetails) -> impl Iterator<Item = Bottleneck> {
    let mut bottlenecks = run.end_of_load().bottlenecks();
    // A larger buffer does not help a follower that cannot fetch a record.
    if blocked_followers(run).is_some() {
        bottlenecks.retain(|bottleneck| {
            let setting = bottleneck.setting.as_deref().unwrap_or_default();
            !setting.contains(FOLLOWER_BUFFER)
        });
    }
    bottlenecks.into_iter()
}

/// Explains how to raise the limit, if one of the bottlenecks is a socket buffer.
fn buffer_advice(bottlenecks: impl IntoIterator<Item = Bottleneck>) -> Option<String> {
    let advice = "the smaller of a connection's two buffers is its limit. On Linux, also raise net.core.rmem_max \
                  and net.core.wmem_max: they cap these settings, which is not simulated";
    bottlenecks
        .into_iter()
        .any(|bottleneck| bottleneck.kind == LimitKind::SocketBuffer)
        .then(|| advice.to_owned())
}

/// Names the first topic with records that are too large to replicate.
fn blocked_followers(run: &RunDetails) -> Option<String> {
    let topic = oversized_topics(&run.spec, &run.summary).pop_first()?;
    Some(format!(
        "no follower can fetch the records of {topic} that exceed replica.fetch.max.bytes"
    ))
}

/// Says how long an operation took, or how far it got.
fn operation(operation: &OperationSummary) -> String {
    let name = &operation.name;
    let steps = counted(operation.steps, operation.unit.name());
    let skipped = match operation.skipped {
        0 => String::new(),
        skipped => format!(
            " (it skipped {} with a replica on the added broker)",
            counted(skipped, operation.unit.name())
        ),
    };

    match operation.finished.zip(operation.duration()) {
        Some((at, took)) => format!(
            "\"{name}\" took {} for {steps} and finished at {}{skipped}",
            measured(ms(took.as_nanos())),
            human::moment(ms(at.as_nanos()))
        ),
        None => format!(
            "\"{name}\" had completed {} of {steps} at the end{skipped}",
            human::count(operation.steps_completed)
        ),
    }
}

/// Names the faults whose reassignments ended with fewer replicas, as `remove` without `add` does.
fn fewer_replicas(run: &RunDetails) -> impl Iterator<Item = String> {
    // The latest fault that has given each partition a target, by the partition's topic and number.
    let mut movers = BTreeMap::new();
    let mut lowered = BTreeSet::new();
    for (_, change) in &run.log.changes {
        match change {
            &Change::FaultStarted { fault, .. } => {
                let moves = run.spec.faults[fault].effect.reassignment();
                for &(topic, number) in moves.iter().flat_map(|moves| moves.targets.keys()) {
                    movers.insert((&run.spec.topics[topic].name, number), fault);
                }
            }
            Change::Reassigned {
                partition,
                added,
                removed,
            } if added.len() < removed.len() => {
                let name = &run.log.layout.partitions[*partition];
                let mover = movers.get(&(&name.topic, name.number));
                lowered.extend(mover.map(|&fault| (fault, *partition)));
            }
            _ => {}
        }
    }

    grouped(lowered).into_iter().map(|(fault, partitions)| {
        format!(
            "\"{}\" lowers the replication factor of {}",
            run.spec.faults[fault].name,
            counted(partitions.len(), "partition")
        )
    })
}

/// Compares the offered and the appended bytes per second, if the run was overloaded.
fn overload(run: &RunDetails) -> Option<String> {
    let record = &run.record;
    if !record.checks.iter().any(|check| check.is(Fact::Overload)) {
        return None;
    }

    // The estimate assumes that the waiting records are as large as the appended ones.
    let appended = record.value(MetricId::BytesAppendedPerS)?;
    let offered = appended * record.value(MetricId::RecordsOffered)?
        / run.end_of_load().records_appended as f64;
    (appended > 0.0).then(|| {
        format!(
            "about {}/s were offered, and {}/s appended",
            bytes(offered),
            bytes(appended)
        )
    })
}

/// Says how much the replicas still had to copy when the load ended.
fn catch_up(run: &RunDetails) -> Option<String> {
    let catch_up = &run.end_of_load().catch_up;
    (catch_up.bytes > 0).then(|| {
        format!(
            "when the load ended, {} still had {} to copy in total (the peak was {})",
            counted(catch_up.replicas, "replica"),
            bytes(catch_up.bytes as f64),
            bytes(catch_up.bytes_max as f64)
        )
    })
}

/// Says how long the consumers needed for the records that the topics had at the start.
fn backfill(run: &RunDetails) -> Option<String> {
    let time_ms = run.record.value(MetricId::ConsumerCaughtUpMs)?;
    let has_stored = run.record.value(MetricId::RecordsStored) > Some(0.0);
    (has_stored && time_ms >= BACKFILL_MIN_MS)
        .then(|| format!("the consumers caught up after {}", measured(time_ms)))
}

/// Names the topics whose records were delayed while only replicas of other topics were out of sync.
fn bystanders(run: &RunDetails) -> Option<String> {
    let topic = |partition: PartitionIndex| &run.log.layout.partitions[partition].topic;
    let recovering: BTreeSet<_> =
        PartitionIndex::enumerate(&run.end_of_load().catch_up.was_out_of_sync)
            .filter(|&(_, &was_out_of_sync)| was_out_of_sync)
            .map(|(partition, _)| topic(partition))
            .collect();
    if recovering.is_empty() {
        return None;
    }

    let observed = &run.summary.history.outages.observed;
    let outages = observed
        .iter()
        .filter(|&(partition, _)| !recovering.contains(topic(partition)));
    let (partition, longest) = outages.clone().max_by_key(|(_, outage)| outage.wait_max)?;
    let more = outages
        .map(|(partition, _)| topic(partition))
        .unique()
        .count()
        - 1;

    let mut topics = vec![topic(partition).clone()];
    if more > 0 {
        topics.push(counted(more, "more topic"));
    }
    let topics = human::listed(topics);
    Some(format!(
        "writes to {topics} waited for up to {}, although no replica there left an ISR or moved",
        measured(ms(longest.wait_max.as_nanos()))
    ))
}

/// Warns if machines without limits copied or store much data.
fn warning(run: &RunDetails) -> Option<String> {
    if run.spec.has_shared_limits() {
        return None;
    }

    let stored: f64 = run
        .spec
        .topics
        .iter()
        .map(|topic| topic.storage.records as f64 * f64::from(topic.storage.record_bytes))
        .sum();
    let value = |metric: MetricId| run.record.value(metric).unwrap_or(0.0);
    let rate = value(MetricId::ReplicatedBytesPerSMax);
    let backlog = value(MetricId::CatchUpBytesMax);

    let fact = if rate > PLAUSIBLE_BYTES_PER_S {
        format!("a broker copied {} in one second", bytes(rate))
    } else if backlog > HARMLESS_BYTES {
        format!("replicas had {} to catch up", bytes(backlog))
    } else if stored > HARMLESS_BYTES {
        format!("the topics store {}", bytes(stored))
    } else {
        return None;
    };
    Some(format!(
        "{fact}. Disks and network cards have no limits here, so real replicas can take longer and \
         slow down clients. Set `network.bandwidth` and `disk.throughput` under [machine]"
    ))
}
