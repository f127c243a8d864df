//! Builds the mirrors from the `[[mirror]]` tables.
//!
//! A mirror copies *source* partitions to *target* partitions; a *copy* is one such pair.
//! Its *tasks* share the copies, and each task has its own consumer and producer.
//! In the `ClusterSpec`, these clients come after the clients that the file declares.

use std::collections::BTreeSet;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::ClientProfile;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{
    Arrivals, ConsumerSpec, LinkOverride, LinkSpec, MirrorSpec, Node, PartitionRef, Partitioner,
    ProducerSpec,
};
use itertools::Itertools;

use super::{Blueprint, or_millis, settings};
use crate::document::Location;
use crate::file::{Duration, Mirror, ScenarioFile, Topic};
use crate::text::diagnostic::Problem;

/// Maximum number of partitions of all mirrors.
const COPIES_MAX: usize = 20_000;
/// Maximum number of tasks times the cluster's partitions.
const PAIRS_MAX: usize = 2_000_000;

// The defaults that `Mirror` documents.
const DEFAULT_FLUSH_INTERVAL_MS: u64 = 60_000;
const DEFAULT_FLUSH_TIMEOUT_MS: u64 = 5_000;
const DEFAULT_LAG_REFRESH_INTERVAL_MS: u64 = 15_000;

/// One of the two clients of a task.
#[derive(Clone, Copy)]
pub(super) enum TaskClient {
    Consumer,
    Producer,
}

impl TaskClient {
    /// Returns the word for this client in names such as `m.consumer`.
    fn name(self) -> &'static str {
        match self {
            TaskClient::Consumer => "consumer",
            TaskClient::Producer => "producer",
        }
    }
}

/// Returns the name of each task's `client`: `m.consumer` for a single task, or else `m.consumer-0` and so on.
pub(super) fn client_names(
    mirror: &MirrorSpec,
    client: TaskClient,
) -> impl Iterator<Item = String> {
    let client = client.name();
    (0..mirror.tasks).map(move |task| match mirror.tasks {
        1 => format!("{}.{client}", mirror.name),
        _ => format!("{}.{client}-{task}", mirror.name),
    })
}

/// Returns the clients that a name such as `m`, `m.consumer` or `m.producer` stands for.
pub(super) fn clients_named(mirrors: &[MirrorSpec], name: &str) -> Vec<String> {
    let mut names = Vec::new();
    for mirror in mirrors {
        for client in [TaskClient::Consumer, TaskClient::Producer] {
            if name == mirror.name || name == format!("{}.{}", mirror.name, client.name()) {
                names.extend(client_names(mirror, client));
            }
        }
    }
    names
}

/// Gives each target at least the partitions of its source (`MirrorSourceConnector.createNewPartitions`),
/// unless it lists the replicas of each partition.
pub(super) fn grow_targets(file: &mut ScenarioFile) {
    let index_of = |name: &String| file.topics.iter().position(|topic| topic.name == *name);
    let mut pairs = Vec::new();
    for mirror in &file.mirrors {
        if mirror.source_partition.is_some() {
            continue;
        }
        for (source, target) in mirror.source.iter().zip(&mirror.target) {
            // `copies` reports unknown topics later.
            if let Some(from) = index_of(source)
                && let Some(to) = index_of(target)
            {
                pairs.push((from, to));
            }
        }
    }

    // A target that has grown may be the source of another mirror, so repeat until all are large enough.
    let count = |topic: &Topic| topic.partitions.unwrap_or(topic.replicas.len().max(1));
    let lists_each_partition = |topic: &Topic| topic.replicas.len() > 1;
    let topics = &mut file.topics;
    while let Some(&(from, to)) = pairs.iter().find(|&&(from, to)| {
        count(&topics[to]) < count(&topics[from]) && !lists_each_partition(&topics[to])
    }) {
        topics[to].partitions = Some(count(&topics[from]));
    }
}

/// Returns each source partition with its target, in ascending order.
fn copies(
    blueprint: &Blueprint,
    table: &Mirror,
    at: &Location,
) -> Result<Vec<(PartitionRef, PartitionRef)>, Problem> {
    let sources = &table.source;
    let targets = &table.target;
    if sources.len() != targets.len()
        || !sources.iter().all_unique()
        || !targets.iter().all_unique()
    {
        let accepted = "one target for each source, and no topic twice in a list";
        return at.refuse("target", "does not match `source`", accepted);
    }

    let mut copies = Vec::new();
    for (source, target) in sources.iter().zip(targets) {
        let source = blueprint.topic(Some(source), at, "source")?;
        let target = blueprint.topic(Some(target), at, "target")?;
        blueprint.partition(source, table.source_partition, at, "source.partition")?;
        blueprint.partition(target, table.target_partition, at, "target.partition")?;

        let count = |topic: usize| blueprint.topics[topic].partitions.len();
        let numbers = table
            .source_partition
            .map_or(0..count(source), |number| number..number + 1);
        if table.target_partition.is_some() && numbers.len() > 1 {
            let accepted = "this key together with `source.partition`";
            return at.refuse("target.partition", "cannot merge partitions", accepted);
        } else if table.target_partition.is_none() && count(target) < numbers.end {
            let accepted = format!("a topic with at least {} partitions", numbers.end);
            return at.refuse("target", "has too few partitions", accepted);
        }

        for number in numbers {
            let target_number = table.target_partition.unwrap_or(number);
            copies.push(((source, number), (target, target_number)));
        }
    }

    copies.sort_unstable();
    Ok(copies)
}

/// Validates and converts one `[[mirror]]` table. `earlier` holds the mirrors above it in the file.
/// `latency` is the default of `source.latency`.
pub(super) fn build(
    blueprint: &Blueprint,
    table: &Mirror,
    at: &Location,
    earlier: &[MirrorSpec],
    latency: SimDuration,
) -> Result<MirrorSpec, Problem> {
    let partitions = copies(blueprint, table, at)?;
    let tasks = table.tasks_max.unwrap_or(1).min(partitions.len() as u32);
    let earlier_tasks: u32 = earlier.iter().map(|mirror| mirror.tasks).sum();

    let all_copies = earlier
        .iter()
        .flat_map(|mirror| &mirror.partitions)
        .chain(&partitions);
    let cluster_partitions = blueprint.partition_count();
    let pairs = (earlier_tasks + tasks) as usize * cluster_partitions;
    if all_copies.clone().count() > COPIES_MAX || pairs > PAIRS_MAX {
        let accepted = format!(
            "at most {COPIES_MAX} mirrored partitions and {} tasks",
            PAIRS_MAX / cluster_partitions
        );
        return at.refuse(
            "source",
            "makes the mirrors too large to simulate",
            accepted,
        );
    }

    let sorted_copies = all_copies.copied().collect();
    if partitions
        .iter()
        .any(|&(from, to)| reaches(&sorted_copies, to, from))
    {
        let message = "is the source or is copied back to it, so every record would circle forever";
        return at.refuse(
            "target",
            message,
            "a topic that is not copied to the source",
        );
    }

    let mirror = MirrorSpec {
        name: table.name.clone(),
        partitions,
        tasks,
        // The indexes of the first task's clients, which follow those of the file and of earlier mirrors.
        consumer: blueprint.file.consumers.len() as u32 + earlier_tasks,
        producer: blueprint.producers.len() as u32 + earlier_tasks,
        source_latency: table.source_latency.map_or(latency, Into::into),
        poll_interval: or_millis(table.poll_interval, 0),
        flush_interval: or_millis(table.offset_flush_interval_ms, DEFAULT_FLUSH_INTERVAL_MS),
        flush_timeout: or_millis(table.offset_flush_timeout_ms, DEFAULT_FLUSH_TIMEOUT_MS),
        sample_interval: or_millis(table.lag_refresh_interval, DEFAULT_LAG_REFRESH_INTERVAL_MS),
        lro_time_to_live: table.last_replicated_offset_ttl.map(Into::into),
        source_recreated: table.source_recreated.map(Duration::time),
        gap_every: table.gap_every,
        record_bytes: table.record_bytes.map(Into::into),
    };

    check_client_names(blueprint, &mirror, at)?;
    Ok(mirror)
}

/// Refuses a mirror if one of its clients has the name of a producer or consumer of the file.
fn check_client_names(
    blueprint: &Blueprint,
    mirror: &MirrorSpec,
    at: &Location,
) -> Result<(), Problem> {
    let producers = blueprint.producers.iter().map(|producer| &producer.name);
    let mut clients = producers.chain(
        blueprint
            .file
            .consumers
            .iter()
            .map(|consumer| &consumer.name),
    );
    let names = clients_named(std::slice::from_ref(mirror), &mirror.name);
    match clients.find(|name| names.contains(name)) {
        Some(name) => at.refuse(
            "name",
            format!("makes a second client \"{name}\""),
            "another name",
        ),
        None => Ok(()),
    }
}

/// Whether a chain of mirrors copies the partition `from` to the partition `to`.
fn reaches(
    copies: &BTreeSet<(PartitionRef, PartitionRef)>,
    from: PartitionRef,
    to: PartitionRef,
) -> bool {
    let mut reached = vec![from];
    let mut next = 0;
    while let Some(&partition) = reached.get(next) {
        // The set is sorted by source, so this range has all copies from `partition`.
        for &(_, target) in copies.range((partition, (0, 0))..(partition, (usize::MAX, 0))) {
            if !reached.contains(&target) {
                reached.push(target);
            }
        }
        next += 1;
    }
    reached.contains(&to)
}

/// Returns a mirror's producers, without their client settings. The tasks supply their records.
///
/// A `ProducerSpec` has room for only one target, so it gets the task's first. The simulator takes all targets
/// from `LagSpec::copied_by`, and the size of the records from the mirror or its source.
pub(super) fn producers(mirror: &MirrorSpec) -> impl Iterator<Item = ProducerSpec> {
    let tasks = client_names(mirror, TaskClient::Producer).zip(&mirror.partitions);
    tasks.map(|(name, &(_source, (topic, partition)))| ProducerSpec {
        partitioner: Partitioner::Partition(partition),
        record_bytes: mirror.record_bytes.unwrap_or(1),
        ..ProducerSpec::new(&name, topic, Arrivals::recorded([]))
    })
}

/// Returns the consumer of each task, with its settings under a profile.
///
/// Its topic is the task's first source. The simulator takes all sources from [`MirrorSpec::partitions`].
pub(super) fn consumers(
    table: &Mirror,
    mirror: &MirrorSpec,
    profile: &Profile,
    at: &Location,
) -> Result<Vec<ConsumerSpec>, Problem> {
    let mut client = ClientProfile::of_mirror(profile);
    client.consumer =
        settings::apply_with_prefix(Mirror::CONSUMER, &table.settings, client.consumer, at)?;

    let tasks = client_names(mirror, TaskClient::Consumer).zip(&mirror.partitions);
    let consumers = tasks.map(|(name, &((topic, _), _target))| ConsumerSpec {
        name,
        topic,
        partition: None,
        start: Default::default(),
        record_time: SimDuration::ZERO,
        client,
        host: Default::default(),
    });
    Ok(consumers.collect())
}

/// Returns a link for each client of the mirror whose latency the table sets. The link takes its
/// bandwidth from `default`.
pub(super) fn links(
    table: &Mirror,
    mirror: &MirrorSpec,
    default: LinkSpec,
) -> impl Iterator<Item = LinkOverride> {
    let consumers =
        client_names(mirror, TaskClient::Consumer).map(|name| (name, table.source_latency));
    let producers =
        client_names(mirror, TaskClient::Producer).map(|name| (name, table.target_latency));
    consumers
        .chain(producers)
        .filter_map(move |(name, latency)| {
            Some(LinkOverride {
                link: LinkSpec {
                    bandwidth: default.bandwidth,
                    ..LinkSpec::constant(latency?.into())
                },
                client: Node::Client(name.clone()),
                broker: None,
                name,
            })
        })
}
