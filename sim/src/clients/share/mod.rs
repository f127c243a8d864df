//! A share group: its members, their requests at the brokers, and the partitions of its topic.
//!
//! In a share group (KIP-932), several members can read one partition. Its leader locks the records that it
//! delivers to a member, until that member acknowledges them or the lock expires.
//!
//! - [`member`] is the client, with its application.
//! - [`requests`] handles a member's request at a broker.
//! - [`partition`] has the state of the records, which the leader writes to the share coordinator.
//! - [`writes`] has the faults of those writes.
//! - [`describe`] has the group coordinator, which reports the lags.
//!
//! These details of Kafka are not simulated:
//!
//! - In 4.1, a delivery does not count towards the limit if the member's session closes.
//! - In 4.0 and 4.1, members fetch in a busy loop while a release is being written. Here they wait for that write.
//! - If a deletion stops within a batch whose release is being written, 4.4.0 keeps the old locks, and a later fetch
//!   fails with an exception. Here that fetch succeeds.
//! - Here share fetches are served in order of arrival, and never by a replaced leader. They wait for
//!   `fetch.min.bytes` even in old segments.

mod describe;
mod member;
mod partition;
mod requests;
mod writes;

use std::collections::BTreeSet;
use std::sync::Arc;

use self::describe::Reports;
use self::member::Member;
use self::partition::Partition;
use self::requests::{EmptyRead, Waiting};
use super::ClientContext;
use super::activity::{Activity, Visit};
use crate::engine::{RandomStream, SimDuration, SimTime, Streams};
use crate::event::reader::{ReaderPartition, ReportTimes, ShareSample, ShareView};
use crate::hardware::scheduled::{NodeId, ShareEvent};
use crate::spec::{ClusterSpec, ShareGroupSpec, WriteFault};
use crate::summary::LagSummary;
use crate::view::LogVersions;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;

/// The one-way latencies to the share coordinator that count towards a cycle; see [`ShareGroup::cycle`].
/// A record may take two cycles, and waits for up to three writes with their responses.
const WRITE_LATENCIES_PER_CYCLE: u64 = 3;

/// Both sides of one share group: its members, and the state that the brokers keep for it.
#[derive(Clone, Debug)]
pub(crate) struct ShareGroup {
    index: u16,
    spec: Arc<ShareGroupSpec>,
    members: Vec<Member>,
    partitions: Vec<Partition>,
    /// The index of `partitions[0]` among the partitions of all topics.
    first_partition: usize,
    activity: Activity,
    reports: Reports,
    /// For each partition, the latest step of the group there, if that was a read without records.
    empty_reads: Vec<Option<EmptyRead>>,
    /// The requests without a response at each broker, in the order of their arrival.
    waiting: Vec<Vec<Waiting>>,
}

impl ShareGroup {
    /// Creates the group with this index, and schedules its first events.
    pub(crate) fn new(
        index: u16,
        cluster: &ClusterSpec,
        streams: &Streams,
        cx: &mut ClientContext<'_>,
    ) -> Self {
        let mut spec = cluster.lag.share_groups[usize::from(index)].clone();
        spec.settings = spec.settings.with_defects_of(&cluster.profile);
        let spec = Arc::new(spec);

        let actor = format!("share group {}", spec.name);
        let indices: Vec<_> = cluster
            .partitions_of(spec.topic)
            .map(PartitionIndex)
            .collect();
        let mut assignment_stream = streams.stream(&actor, "assignment");
        let assignment = assign(&spec, indices.clone(), &mut assignment_stream);

        let mut epoch_stream = streams.stream(&actor, "session epochs");
        let mut members = Vec::with_capacity(assignment.len());
        for (id, assigned) in (1..).zip(assignment) {
            let max_age = spec.client.consumer.metadata_max_age;
            let name = format!("{actor} member {id}");
            let refresh = cluster.first_refresh(streams, &name, max_age);
            let races = streams.stream(&name, "connections");
            cx.environment
                .races
                .insert(NodeId::Member(index, id), races);

            let mut member = Member::new(index, id, &spec, assigned, refresh, cx);
            if spec.start == SimTime::ZERO {
                member.resume_sessions(&mut epoch_stream, cx);
            }
            members.push(member);
        }

        let phases = cluster.timer_phases;
        let describe_at = phases.first(streams, &actor, "describe", spec.describe_interval);
        let reports = Reports::new(index, indices.len(), describe_at, cx);
        let mut partitions = Vec::with_capacity(indices.len());
        for (number, &partition) in indices.iter().enumerate() {
            let id = ReaderPartition {
                reader: usize::from(index),
                index: number,
            };
            partitions.push(Partition::new(id, &spec, partition, cx));
        }

        ShareGroup {
            index,
            members,
            partitions,
            first_partition: indices[0].index(),
            empty_reads: vec![None; indices.len()],
            activity: Activity::new(indices.into_iter()),
            reports,
            waiting: vec![Vec::new(); cx.config.brokers],
            spec,
        }
    }

    /// Returns the member with this number, counted from 1.
    pub(crate) fn member(&mut self, id: u16) -> &mut Member {
        &mut self.members[usize::from(id) - 1]
    }

    /// Returns the group's state for a partition of its topic, for a step there. `index` counts the partitions of all
    /// topics.
    fn partition(&mut self, index: PartitionIndex) -> &mut Partition {
        let number = index.index() - self.first_partition;
        self.activity.activate(number);
        self.reports.on_step(number);
        self.empty_reads[number] = None;
        &mut self.partitions[number]
    }

    /// Returns the group's partition with this index as one among the partitions of all topics.
    fn partition_index(&self, index: usize) -> PartitionIndex {
        PartitionIndex((self.first_partition + index) as u32)
    }

    pub(crate) fn on_event(&mut self, event: ShareEvent, cx: &mut ClientContext<'_>) {
        match event {
            ShareEvent::Member(id) => self.member(id).advance(cx),
            ShareEvent::RetryFetches(broker, partition) => self.retry(broker, partition, cx),
            ShareEvent::ExpireFetches(broker) => self.expire(broker, cx),
            ShareEvent::Read(cohort) => self.read_cohort(cohort, cx),
            ShareEvent::Step(partition) => {
                if let Some(broker) = self.partition(partition).on_timer(cx) {
                    self.retry(broker, partition, cx);
                }
            }
        }
    }

    /// Returns each partition's index, and the first offset that the group may still read there.
    pub(crate) fn first_needed(&mut self) -> impl Iterator<Item = (usize, Offset)> {
        self.activity
            .first_needed(|index| self.partitions[index].first_needed())
    }

    pub(crate) fn add_counts(&self, summary: &mut LagSummary) {
        for partition in &self.partitions {
            summary.groups.add(&partition.counts);
        }

        if let Some(reader) = summary.readers.get_mut(&self.spec.name) {
            for (lag, partition) in reader.partitions.iter_mut().zip(&self.partitions) {
                lag.locks = partition.locks;
            }
        }
    }

    /// Starts a fault of the group's writes to its share coordinator.
    pub(crate) fn start_write_fault(&mut self, fault: WriteFault) {
        for partition in &mut self.partitions {
            partition.faults.start(fault);
        }
    }

    /// Ends a fault of the group's writes to its share coordinator.
    pub(crate) fn end_write_fault(&mut self, fault: WriteFault) {
        for partition in &mut self.partitions {
            partition.faults.end(fault);
        }
    }

    /// Begins a check or a sample of the lags: finds the partitions that it must visit.
    pub(crate) fn select(&mut self, visit: Visit, versions: &LogVersions) {
        self.activity.update(visit, versions, |_| {});
    }

    /// Returns the indices of the selected partitions among those of the group, in ascending order.
    pub(crate) fn selected(&self) -> &[usize] {
        self.activity.active()
    }

    /// Lets each selected partition notice a new leader, also if no member fetches.
    pub(crate) fn refresh(&mut self, cx: &mut ClientContext<'_>) {
        for &index in self.activity.active() {
            self.partitions[index].refresh_leader(cx);
        }
    }

    /// Ends a check of the lags.
    pub(crate) fn end_check(&mut self) {
        self.activity
            .retain(|index| self.partitions[index].awaits_first_fetch());
    }

    /// Returns the state of its partition with this index.
    pub(crate) fn view(&self, index: usize) -> ShareView<'_> {
        self.partitions[index].view()
    }

    /// Returns the same with the times of the partition's latest report.
    pub(crate) fn sample(&self, index: usize) -> ShareSample<'_> {
        ShareSample {
            view: self.view(index),
            reported: self.reports.latest(index),
        }
    }

    /// Returns the earliest times among the latest reports of all partitions.
    pub(crate) fn oldest_report(&self) -> Option<ReportTimes> {
        self.reports.oldest()
    }

    /// Returns the normal time for one poll and its records.
    pub(crate) fn cycle(&self, now: SimTime) -> SimDuration {
        let cycles = self.members.iter().map(|member| member.cycle(now));
        cycles.max().unwrap_or_default() + self.spec.write_latency * WRITE_LATENCIES_PER_CYCLE
    }
}

/// Returns the partitions of each member (`SimpleAssignor`). Kafka orders both by the hashes of
/// random ids, so the seed decides here.
fn assign(
    spec: &ShareGroupSpec,
    mut partitions: Vec<PartitionIndex>,
    random: &mut RandomStream,
) -> Vec<Vec<PartitionIndex>> {
    let members = spec.members as usize;
    let count = partitions.len();
    let mut assignment = vec![Vec::new(); members];

    let members_per_partition = spec.settings.rules.members_per_partition(members, count);
    let assigns_evenly = members_per_partition.is_some();
    if assigns_evenly {
        shuffle(&mut partitions, random);
    } else {
        // In Kafka 4.1, each member first gets a random partition. Only the partitions without a member remain.
        for assigned in &mut assignment {
            assigned.push(partitions[random.below(count as u64) as usize]);
        }
        let taken: BTreeSet<_> = assignment.iter().flatten().collect();
        partitions.retain(|partition| !taken.contains(partition));
    }

    // The members take turns, until each remaining partition has enough of them.
    let shares = partitions
        .iter()
        .flat_map(|&partition| std::iter::repeat_n(partition, members_per_partition.unwrap_or(1)));
    for (turn, partition) in shares.enumerate() {
        assignment[turn % members].push(partition);
    }

    for assigned in &mut assignment {
        assigned.sort();
    }
    shuffle(&mut assignment, random);
    assignment
}

/// Puts the items into a uniformly random order (Fisher-Yates).
fn shuffle<T>(items: &mut [T], random: &mut RandomStream) {
    for last in 1..items.len() {
        items.swap(last, random.below(last as u64 + 1) as usize);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use isrlab_protocol::share::ShareRules;

    /// Returns the sorted numbers of partitions of each member, and of members of each partition.
    fn counts(rules: ShareRules, members: u32, partitions: u32, seed: u64) -> [Vec<usize>; 2] {
        let spec = ShareGroupSpec {
            members,
            settings: rules.settings(),
            ..Default::default()
        };
        let all: Vec<_> = (0..partitions).map(PartitionIndex).collect();
        let assignment = assign(&spec, all.clone(), &mut Streams::new(seed).stream("g", "a"));
        let readers = all.iter().map(|partition| {
            assignment
                .iter()
                .filter(|assigned| assigned.contains(partition))
                .count()
        });
        let mut counts = [
            assignment.iter().map(Vec::len).collect::<Vec<_>>(),
            readers.collect(),
        ];
        counts.iter_mut().for_each(|sizes| sizes.sort());
        counts
    }

    #[test]
    fn each_version_has_its_own_assignment() {
        use ShareRules::*;
        for seed in 0..20 {
            assert_eq!(counts(Kafka40, 2, 3, seed), [vec![3; 2], vec![2; 3]]);
            assert_eq!(counts(Kafka42, 2, 5, seed), [vec![2, 3], vec![1; 5]]);
            assert_eq!(counts(Kafka44, 4, 3, seed), [vec![1, 1, 2, 2], vec![2; 3]]);
            assert!(counts(Kafka41, 4, 4, seed).iter().all(|sizes| sizes[0] > 0));
        }
        assert!(
            (0..20).any(|seed| counts(Kafka41, 4, 4, seed)[1][3] > 1),
            "hashes collide"
        );
    }
}
