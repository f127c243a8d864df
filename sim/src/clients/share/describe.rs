//! The group coordinator reports the lag of each partition (DescribeShareGroupOffsets).
//!
//! A report needs two *reads*: first the persisted summary, and then the log's end offset. Partitions whose reads have
//! the same times form a *cohort*, which needs one event for each read. All begin in one cohort. Those whose leader
//! does not respond move to a new one, because their reads are later from then on.
//!
//! A partition in which nothing happens soon repeats its report. It then skips its reads, and only the times in its
//! cohort advance.

use super::{ClientContext, ShareGroup};
use crate::clients::RETRY_BACKOFF;
use crate::engine::SimTime;
use crate::event::reader::ReportTimes;
use crate::hardware::scheduled::{Scheduled, ShareEvent};
use isrlab_protocol::controller::BrokerIndex;

/// The number of equal reads after which a further one changes nothing but its time. Two compute the lags, and two
/// more show that they have not risen.
const READS_UNTIL_REPEAT: u8 = 4;

#[derive(Clone, Debug, Default)]
struct Cohort {
    /// The indices of its partitions among those of the group, in ascending order.
    partitions: Vec<usize>,
    /// When the summaries were read, if the next read is of the end offsets.
    summary_at: Option<SimTime>,
    reported: Option<ReportTimes>,
}

/// The reads of a partition since the last change of its log, or of the group's state there.
#[derive(Clone, Copy, Debug)]
struct EqualReads {
    log_version: u32,
    leader: Option<BrokerIndex>,
    /// Their number, from the first read of a summary on.
    count: u8,
}

/// The state of a group's reports.
#[derive(Clone, Debug)]
pub(super) struct Reports {
    cohorts: Vec<Cohort>,
    /// The index in `cohorts` of each partition.
    cohort_of: Vec<u32>,
    /// One for each partition; `None` if the group's state there may have changed since the last read.
    equal_reads: Vec<Option<EqualReads>>,
}

impl Reports {
    /// Schedules the first read of a group with this index and this many `partitions`.
    pub(super) fn new(
        group: u16,
        partitions: usize,
        first_at: SimTime,
        cx: &mut ClientContext<'_>,
    ) -> Self {
        schedule_read(group, 0, first_at, cx);
        let all = Cohort {
            partitions: (0..partitions).collect(),
            ..Cohort::default()
        };
        Reports {
            cohorts: vec![all],
            cohort_of: vec![0; partitions],
            equal_reads: vec![None; partitions],
        }
    }

    /// Handles a step of the group in a partition, which can change its next reports.
    pub(super) fn on_step(&mut self, partition: usize) {
        self.equal_reads[partition] = None;
    }

    /// Returns the times of a partition's latest report, if it has one.
    pub(super) fn latest(&self, partition: usize) -> Option<ReportTimes> {
        self.cohorts[self.cohort_of[partition] as usize].reported
    }

    /// Returns the earliest times among the latest reports of all partitions.
    pub(super) fn oldest(&self) -> Option<ReportTimes> {
        let reported = self.cohorts.iter().filter_map(|cohort| cohort.reported);
        reported.reduce(|one, other| ReportTimes {
            summary_at: one.summary_at.min(other.summary_at),
            end_at: one.end_at.min(other.end_at),
        })
    }

    /// Makes a new cohort of some `partitions` of the cohort with this index. Returns the new one's index.
    fn split(&mut self, index: u32, partitions: Vec<usize>) -> u32 {
        let new_index = self.cohorts.len() as u32;
        for &partition in &partitions {
            self.cohort_of[partition] = new_index;
        }
        self.cohorts.push(Cohort {
            partitions,
            ..self.cohorts[index as usize]
        });
        new_index
    }
}

fn schedule_read(group: u16, cohort: u32, at: SimTime, cx: &mut ClientContext<'_>) {
    cx.schedule(at, Scheduled::Share(group, ShareEvent::Read(cohort)));
}

/// Whether the group coordinator gets a response from a leader. The coordinator has no fixed broker, so any other
/// broker that reaches the leader can be it.
fn responds(leader: BrokerIndex, cx: &ClientContext<'_>) -> bool {
    let mut others = (0..cx.brokers.len() as u16)
        .map(BrokerIndex)
        .filter(|&broker| broker != leader);
    // The link between two brokers is the one that a follower would fetch over.
    let is_reached = cx.brokers.len() == 1
        || others.any(|broker| !cx.environment.network.cannot_fetch(broker, leader));
    is_reached && !cx.environment.machines[leader].is_paused()
}

impl ShareGroup {
    /// Does the next read of the cohort with this index, and postpones it where no leader responds.
    pub(super) fn read_cohort(&mut self, index: u32, cx: &mut ClientContext<'_>) {
        let cohort = &mut self.reports.cohorts[index as usize];
        let mut partitions = std::mem::take(&mut cohort.partitions);
        let is_of_summary = cohort.summary_at.is_none();
        cx.report(|monitor, _| monitor.stats.count_merged_events(partitions.len()));

        let mut responses = vec![None; cx.brokers.len()];
        let mut postponed = Vec::new();
        partitions.retain(|&partition| {
            let reads = self.equal_reads(partition, cx);
            let has_response = reads.leader.is_some_and(|leader| {
                *responses[leader.index()].get_or_insert_with(|| responds(leader, cx))
            });
            if !has_response {
                postponed.push(partition);
            } else if reads.count < READS_UNTIL_REPEAT || cx.is_traced() {
                self.read_partition(partition, is_of_summary, cx);
            }
            has_response
        });

        let now = cx.now;
        if partitions.is_empty() {
            self.reports.cohorts[index as usize].partitions = postponed;
            return schedule_read(self.index, index, now + RETRY_BACKOFF, cx);
        }
        if !postponed.is_empty() {
            let late = self.reports.split(index, postponed);
            schedule_read(self.index, late, now + RETRY_BACKOFF, cx);
        }

        let cohort = &mut self.reports.cohorts[index as usize];
        cohort.partitions = partitions;
        let next_at = if let Some(summary_at) = cohort.summary_at.take() {
            cohort.reported = Some(ReportTimes {
                summary_at,
                end_at: now,
            });
            // The second read may have waited for a leader.
            now.max(summary_at + self.spec.describe_interval)
        } else {
            cohort.summary_at = Some(now);
            now + self.spec.describe_gap
        };
        schedule_read(self.index, index, next_at, cx);
    }

    /// Returns the equal reads of a partition. After a change there are none, and it looks for its leader again.
    #[inline]
    fn equal_reads(&mut self, index: usize, cx: &mut ClientContext<'_>) -> EqualReads {
        let log_version = cx.environment.log_versions.of(self.partition_index(index));
        let known = &mut self.reports.equal_reads[index];
        if let Some(reads) = known.filter(|reads| reads.log_version == log_version) {
            return reads;
        }

        self.activity.activate(index);
        let partition = &mut self.partitions[index];
        let reads = EqualReads {
            log_version,
            leader: partition.refresh_leader(cx),
            count: 0,
        };
        *known = (!partition.awaits_first_fetch()).then_some(reads);
        reads
    }

    /// Reads the summary or the end offset of a partition, and counts that read.
    fn read_partition(&mut self, index: usize, is_of_summary: bool, cx: &mut ClientContext<'_>) {
        self.activity.activate(index);
        if is_of_summary {
            self.partitions[index].read_summary(cx);
        } else {
            self.partitions[index].read_end_offset(cx);
        }

        if let Some(reads) = &mut self.reports.equal_reads[index]
            && (is_of_summary || reads.count > 0)
        {
            reads.count = reads.count.saturating_add(1);
        }
    }
}
