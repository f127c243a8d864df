//! The bottlenecks of a run, its operations, and the replicas that were still catching up.

use std::collections::BTreeSet;

use isrlab_runner::Fact;
use isrlab_sim::event::PartitionIndex;
use isrlab_sim::summary::{Bottleneck, LimitKind, MetricId, OperationSummary};
use itertools::Itertools;

use crate::document::{Block, Cell};
use crate::group::grouped;
use crate::human::{self, bytes, counted, duration, length, ms};
use crate::run_log::{Details, RunDetails, oversized_topics};

/// Faster replication gets a warning. This is the capacity of a 10 Gbit/s network card.
const PLAUSIBLE_BYTES_PER_S: f64 = 1.25e9;
/// A larger catch-up gets a warning too, because a real one would compete with the clients for seconds.
const HARMLESS_BYTES: f64 = 1e9;
const FOLLOWER_BUFFER: &str = "replica.socket.receive.buffer.bytes";

pub(crate) fn blocks(details: &Details) -> Vec<Block> {
    let table = details.table(
        ["bottleneck", "was the limit for", "more like it", "setting"],
        |run| {
            // Followers, producers and consumers have different buffers, so each gets a row.
            let groups = grouped(bottlenecks(run).map(|it| {
                let buffers = it
                    .setting
                    .clone()
                    .filter(|_| it.kind == LimitKind::SocketBuffer);
                ((it.kind, buffers), it)
            }));
            let rows = groups.into_iter().map(|(_, all)| {
                let more = if all.len() > 1 {
                    Cell::count(all.len() - 1)
                } else {
                    "".into()
                };
                let longest = Cell::number(Some(ms(all[0].time.as_nanos())), duration);
                [
                    all[0].name.clone().into(),
                    longest,
                    more,
                    all[0].setting.iter().join("").into(),
                ]
            });
            rows.collect()
        },
    );
    let main = details.notes(|run| {
        Vec::from_iter(bottlenecks(run).max_by_key(|it| it.time).map(|it| {
            let setting = human::in_brackets("", it.setting.iter());
            format!(
                "the main bottleneck was {}{setting}, for {}",
                it.name,
                length(it.time)
            )
        }))
    });
    let mut blocks = vec![Block::verbose(table)];
    blocks.extend(main.into_iter().map(Block::brief));
    blocks.extend(details.notes(|run| {
        let has_limits = run.spec.has_limits() || !run.end_of_load().bottlenecks().is_empty();
        let of_limits = [overload(run), catch_up(run), bystanders(run)]
            .into_iter()
            .flatten()
            .filter(|_| has_limits);
        run.summary
            .operations
            .iter()
            .map(operation)
            .chain(blocked_followers(run))
            .chain(of_limits)
            .chain(buffer_advice(run))
            .chain(warning(run))
            .collect()
    }));
    blocks
}

fn bottlenecks(run: &RunDetails) -> impl Iterator<Item = Bottleneck> {
    // A larger buffer does not help a follower that cannot fetch a record.
    let is_blocked = blocked_followers(run).is_some();
    let all = run.end_of_load().bottlenecks().into_iter();
    all.filter(move |it| !is_blocked || !it.setting.iter().any(|it| it.contains(FOLLOWER_BUFFER)))
}

fn buffer_advice(run: &RunDetails) -> Option<String> {
    let advice = "the smaller of a connection's two buffers is its limit. On Linux, also raise net.core.rmem_max \
                  and net.core.wmem_max: they cap these settings, which is not simulated";
    bottlenecks(run)
        .any(|it| it.kind == LimitKind::SocketBuffer)
        .then(|| advice.to_owned())
}

fn blocked_followers(run: &RunDetails) -> Option<String> {
    let topic = oversized_topics(&run.spec, &run.summary).pop_first()?;
    Some(format!(
        "no follower can fetch the records of {topic} that exceed replica.fetch.max.bytes"
    ))
}

fn operation(operation: &OperationSummary) -> String {
    let name = &operation.name;
    let steps = counted(operation.steps, operation.unit);
    let skipped = match operation.skipped {
        0 => String::new(),
        skipped => format!(
            " (it skipped {} with a replica on the added broker)",
            counted(skipped, operation.unit)
        ),
    };
    match operation.finished.zip(operation.duration()) {
        Some((at, took)) => format!(
            "\"{name}\" took {} for {steps} and finished at {}{skipped}",
            length(took),
            human::moment(ms(at.as_nanos()))
        ),
        None => format!(
            "\"{name}\" had completed {} of {steps} at the end{skipped}",
            human::count(operation.steps_completed)
        ),
    }
}

/// Assumes that the waiting records are as large as the appended ones.
fn overload(run: &RunDetails) -> Option<String> {
    let record = &run.record;
    record
        .checks
        .iter()
        .find(|check| check.is(Fact::Overload))?;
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

fn catch_up(run: &RunDetails) -> Option<String> {
    let catch_up = &run.end_of_load().catch_up;
    (catch_up.bytes > 0).then(|| format!(
        "when the load ended, {} still had {} to copy (the peak was {}). A longer --duration shows how that ends",
        counted(catch_up.replicas, "replica"), bytes(catch_up.bytes as f64), bytes(catch_up.bytes_max as f64)
    ))
}

/// Names the topics whose records were delayed while only replicas of other topics were out of sync.
fn bystanders(run: &RunDetails) -> Option<String> {
    let topic = |partition: PartitionIndex| &run.log.layout.partitions[partition].topic;
    let recovering = BTreeSet::from_iter(
        PartitionIndex::enumerate(&run.end_of_load().catch_up.was_out_of_sync)
            .filter(|it| *it.1)
            .map(|it| topic(it.0)),
    );
    let outages = run
        .summary
        .history
        .outages
        .observed
        .iter()
        .filter(|it| !recovering.is_empty() && !recovering.contains(topic(it.0)));
    let (partition, longest) = outages.clone().max_by_key(|it| it.1.wait_max)?;
    let more = outages.map(|it| topic(it.0)).unique().count() - 1;
    let topics = human::listed(
        [topic(partition).clone()]
            .into_iter()
            .chain((more > 0).then(|| counted(more, "more topic"))),
    );
    Some(format!(
        "writes to {topics} waited for up to {}, although no replica there left an ISR or moved",
        length(longest.wait_max)
    ))
}

/// Warns if machines without limits copied or store much data.
fn warning(run: &RunDetails) -> Option<String> {
    let stored: f64 = run
        .spec
        .topics
        .iter()
        .map(|it| it.storage.records as f64 * f64::from(it.storage.record_bytes))
        .sum();
    let [rate, backlog] = [MetricId::ReplicatedBytesPerSMax, MetricId::CatchUpBytesMax]
        .map(|id| run.record.value(id).unwrap_or(0.0));
    if run.spec.has_shared_limits() {
        return None;
    }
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
        "warning: {fact}. Disks and network cards have no limits here, so real replicas can take longer and \
         slow down clients. Set `network.bandwidth` and `disk.throughput` under [machine]"
    ))
}
