//! The readers of each partition, and their true backlogs.
//!
//! A *reader* is a consumer, a mirror or a share group. Its *backlog* is the number of committed records that it has
//! not processed. The backlog comes from the logs, so it also grows for a reader that sends no request.

use std::ops::Range;

use super::Tracker;
use super::mirror::MirrorProgress;
use crate::engine::SimTime;
use crate::event::reader::{ReaderPartition, ShareView};
use crate::spec::{ClusterSpec, Gaps};
use crate::view::View;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::Consumer;
use isrlab_protocol::properties::lag::ReaderProgress;

/// Read access to the consumers and share groups.
pub(crate) struct Readers<'a, 'b> {
    pub consumers: &'a [Consumer],
    /// Returns the state of one partition of a share group.
    pub share: &'b dyn Fn(ReaderPartition) -> ShareView<'a>,
}

/// A client that reads a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reader {
    /// The consumer with this index.
    Consumer(usize),
    Mirror(ReaderPartition),
    Share(ReaderPartition),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ReaderTable {
    /// The readers of each partition; empty if the cluster has no reader.
    pub by_partition: Vec<Vec<Reader>>,
    /// The partitions of each mirror, indexed by [`ReaderPartition::index`].
    pub mirrors: Vec<Vec<MirrorProgress>>,
}

impl ReaderTable {
    pub(super) fn new(spec: &ClusterSpec, partitions: usize) -> Self {
        let mut table = ReaderTable::default();
        let mut add_reader = |partition: PartitionIndex, reader| {
            table.by_partition.resize(partitions, Vec::new());
            table.by_partition[partition].push(reader);
        };

        for (index, consumer) in spec.application_consumers().iter().enumerate() {
            for partition in spec.select_partitions(consumer.topic, consumer.partition) {
                add_reader(PartitionIndex(partition), Reader::Consumer(index));
            }
        }

        for (reader, mirror) in spec.lag.mirrors.iter().enumerate() {
            let client = spec.consumers[mirror.consumer as usize].client;
            let mut copied = Vec::new();
            for (index, &(source, _)) in mirror.partitions.iter().enumerate() {
                let (topic, number) = source;
                let first = if client.mirror_starts_at_end() {
                    spec.topics[topic].stored_records(number)
                } else {
                    0
                };
                let partition = spec.partition_index(source);
                add_reader(partition, Reader::Mirror(ReaderPartition { reader, index }));
                copied.push(MirrorProgress::new(
                    partition,
                    Gaps(mirror.gap_every),
                    first,
                ));
            }
            table.mirrors.push(copied);
        }

        for (reader, group) in spec.lag.share_groups.iter().enumerate() {
            for (index, partition) in spec.partitions_of(group.topic).enumerate() {
                add_reader(
                    PartitionIndex(partition),
                    Reader::Share(ReaderPartition { reader, index }),
                );
            }
        }
        table
    }

    /// Whether a reader has started, and still has to process committed records of a partition.
    pub(crate) fn has_backlog(
        &self,
        reader: Reader,
        partition: PartitionIndex,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) -> bool {
        match reader {
            Reader::Consumer(index) => {
                let consumer = &readers.consumers[index];
                let unread = consumer.unread(partition, view.committed(partition));
                let is_processing = now < consumer.position(partition).processed_at;
                consumer.start() <= now && (!unread.is_empty() || is_processing)
            }
            Reader::Mirror(id) => self.mirrors[id.reader][id.index].backlog(view) > 0,
            Reader::Share(id) => share_backlog(view, partition, (readers.share)(id)) > 0,
        }
    }
}

/// Returns the number of committed records of a partition that a share group has not finished.
pub(crate) fn share_backlog(
    view: &View<'_>,
    partition: PartitionIndex,
    state: ShareView<'_>,
) -> i64 {
    state
        .leader
        .backlog_in(readable_by_share_group(view, partition, state))
}

/// Returns the offsets of the committed records of a partition that a share group can still read.
pub(crate) fn readable_by_share_group(
    view: &View<'_>,
    partition: PartitionIndex,
    state: ShareView<'_>,
) -> Range<Offset> {
    let log = view.committed(partition);
    if state.starts_at_end {
        log.end..log.end
    } else {
        log.start.max(state.log_start)..log.end
    }
}

impl Tracker {
    /// Names the first reader that has a backlog.
    pub(crate) fn reader_behind(
        &self,
        spec: &ClusterSpec,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) -> Option<String> {
        // A reader that will begin at the end of the log has no backlog, but it has not caught up either.
        let lacks_position = |reader, partition| match reader {
            Reader::Consumer(index) => readers.consumers[index].lacks_position(partition, now),
            Reader::Share(id) => {
                spec.lag.share_groups[id.reader].start <= now && (readers.share)(id).starts_at_end
            }
            Reader::Mirror(_) => false,
        };

        let behind = view.partitions().zip(&self.readers.by_partition).find_map(
            |(partition, its_readers)| {
                its_readers.iter().find(|&&reader| {
                    self.readers
                        .has_backlog(reader, partition, view, readers, now)
                        || (lacks_position(reader, partition)
                            && !view.committed(partition).is_empty())
                })
            },
        );

        Some(match *behind? {
            Reader::Consumer(index) => format!("consumer {}", spec.consumers[index].name),
            Reader::Mirror(id) => format!("mirror {}", spec.lag.mirrors[id.reader].name),
            Reader::Share(id) => format!("share group {}", spec.lag.share_groups[id.reader].name),
        })
    }
}
