//! What consumers read and miss, how far they are behind, and for how long they get nothing.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use isrlab_protocol::Offset;
use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::node::Body;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, Event, Evidence, PartitionIndex, RecordEvent, Span};
use isrlab_sim::spec::{ClusterSpec, ConsumerSpec, Node};
use isrlab_sim::summary::MetricId::*;

use super::cluster::{Cluster, Partition};
use super::logs::RecordSet;
use super::periods::Periods;
use super::records::Records;
use super::{Expected, Values, count, millis, time};

/// One consumer's reads of one partition.
#[derive(Default)]
struct Reads {
    records: RecordSet,
    /// The first offset that it has read, and the end of its latest read.
    passed: Option<Range<Offset>>,
}

/// The progress of an application's consumer in one partition.
#[derive(Default)]
struct Progress {
    /// The next offset to read; `None` until `auto.offset.reset` has chosen it.
    position: Option<Offset>,
    /// The lowest offset that it has wanted, and the one at which it began or to which it last jumped.
    wanted_from: Option<Offset>,
    resumed_at: Offset,
    /// The records that retention deleted, and that it had not skipped before.
    expired: RecordSet,
    /// The committed offsets that it has not read, and since when each has waited.
    unread: VecDeque<(Range<Offset>, SimTime)>,
    /// When it will have processed each of the records that it has read.
    processing: VecDeque<SimTime>,
    /// The times from which it had processed all committed records, or had not.
    is_empty: Vec<(SimTime, bool)>,
    /// When it first had processed all records that its leader's response showed as committed.
    reached_end: Option<SimTime>,
    /// Whether it lacked a new record, from each time on.
    lacks_new: Vec<(SimTime, bool)>,
    read_times: Vec<SimTime>,
}

struct Consumer {
    spec: ConsumerSpec,
    has_started: bool,
    partitions: BTreeMap<PartitionIndex, Progress>,
    /// When it will have processed all records that it has read.
    busy_until: SimTime,
    /// The periods in which records that it no longer waits for were overdue.
    overdue: Vec<Range<SimTime>>,
}

impl Consumer {
    /// A record is overdue after 2 s and two polls.
    fn allowed_wait(&self) -> SimDuration {
        let poll = self.spec.client.consumer.fetch_max_wait + self.spec.record_time;
        SimDuration::from_secs(2) + poll * 2
    }

    fn progress(&mut self, partition: PartitionIndex) -> &mut Progress {
        self.partitions.get_mut(&partition).unwrap()
    }

    fn end_wait(&mut self, since: SimTime, until: SimTime) {
        let due = since + self.allowed_wait();
        if due < until {
            self.overdue.push(due..until);
        }
    }

    /// Processes the records of a span one after another.
    fn read(&mut self, partition: PartitionIndex, span: Span, now: SimTime) {
        let record_time = self.spec.record_time;
        let begins = self.busy_until.max(now);
        let processed_by = |end: Offset| begins + record_time * (end - span.start) as u64;
        self.busy_until = processed_by(span.end);

        let progress = self.progress(partition);
        progress.position = Some(span.end);
        progress.read_times.push(now);
        if !record_time.is_zero() {
            progress
                .processing
                .extend((span.start + 1..=span.end).map(processed_by));
        }

        // A former leader can return records that the latest one has not committed. They wait from now on.
        let mut waits = vec![(now, processed_by(span.end))];
        while let Some((offsets, since)) = progress
            .unread
            .pop_front_if(|(offsets, _)| offsets.start < span.end)
        {
            waits.push((
                since,
                processed_by(offsets.end.min(span.end).max(span.start)),
            ));
            if offsets.end > span.end {
                progress.unread.push_front((span.end..offsets.end, since));
            }
        }
        for (since, until) in waits {
            self.end_wait(since, until);
        }
    }

    /// Brings the unread records up to date, and returns the lag.
    fn measure(&mut self, index: PartitionIndex, partition: &Partition, now: SimTime) -> Offset {
        let committed = partition.committed();
        let reset = self.spec.client.consumer.auto_offset_reset;
        let progress = self.progress(index);
        let next = progress.position.unwrap_or(match reset {
            OffsetReset::Earliest => 0,
            OffsetReset::Latest => committed.end,
        });
        let unread = next.max(committed.start)..committed.end;

        // Records leave if they are skipped, deleted or no longer committed.
        let mut gone = Vec::new();
        while let Some((_, since)) = progress
            .unread
            .pop_front_if(|(offsets, _)| unread.is_empty() || offsets.end <= unread.start)
        {
            gone.push(since);
        }
        while progress.unread.len() > 1
            && let Some((_, since)) = progress
                .unread
                .pop_back_if(|(offsets, _)| offsets.start >= unread.end)
        {
            gone.push(since);
        }

        // After a rewind, the earlier records count as having waited as long as the oldest other one.
        if let Some((offsets, _)) = progress.unread.front_mut() {
            offsets.start = unread.start;
        }
        if let Some((offsets, _)) = progress.unread.back_mut() {
            offsets.end = offsets.end.min(unread.end);
        }
        let known_end = progress
            .unread
            .back()
            .map_or(unread.start, |(offsets, _)| offsets.end);
        if known_end < unread.end {
            progress.unread.push_back((known_end..unread.end, now));
        }

        while progress.processing.pop_front_if(|at| *at <= now).is_some() {}
        let has_all = progress
            .position
            .is_some_and(|position| position >= committed.end);
        progress.is_empty.pop_if(|(from, _)| *from > now);
        let processed_at = progress.processing.back().copied().unwrap_or(now);
        progress
            .is_empty
            .push((if has_all { processed_at } else { now }, has_all));

        let lag = (unread.end - unread.start).max(0) + progress.processing.len() as Offset;
        for since in gone {
            self.end_wait(since, now);
        }
        lag
    }

    /// Returns the longest time in which it was behind.
    fn time_behind(&self, end: SimTime) -> SimDuration {
        let unread = self
            .partitions
            .values()
            .flat_map(|progress| &progress.unread);
        let open = unread.map(|(_, since)| *since + self.allowed_wait()..end);
        let periods = self.overdue.iter().cloned().chain(open);
        let so_far = periods
            .filter(|period| period.start < end)
            .map(|period| period.start..period.end.min(end));
        so_far.collect::<Periods>().longest()
    }

    /// Returns when it had caught up in each partition once.
    fn caught_up_at(&self, end: SimTime) -> Option<SimTime> {
        let times = self.partitions.values().map(|progress| {
            let emptied = progress
                .is_empty
                .iter()
                .find(|(_, is_empty)| *is_empty)
                .map(|(at, _)| *at);
            emptied
                .into_iter()
                .chain(progress.reached_end)
                .min()
                .filter(|&at| at <= end)
        });
        times.collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// Returns its longest pause in one partition.
    fn longest_pause(&self, progress: &Progress, end: SimTime) -> SimDuration {
        // A read, or the start, ends a pause and can begin the next.
        let lacking = Periods::of(&progress.lacks_new, end, |lacks| *lacks).0;
        let reads = [self.spec.start]
            .into_iter()
            .chain(progress.read_times.iter().copied());
        let ends = progress.read_times.iter().copied().map(Some).chain([None]);

        let mut longest = SimDuration::ZERO;
        for (read, next_read) in reads.zip(ends) {
            let first = lacking.partition_point(|period| period.end < read);
            let until = next_read.unwrap_or(end);
            let periods = lacking[first..]
                .iter()
                .take_while(|period| period.start <= until)
                .cloned();

            // A quiet time of up to `fetch.max.wait.ms` belongs to the pause.
            let mut pause = read..read;
            for period in periods.chain(next_read.map(|at| at..at)) {
                if period.start - pause.end > self.spec.client.consumer.fetch_max_wait {
                    pause.start = period.start;
                }
                pause.end = period.end.min(until);
                longest = longest.max(pause.end - pause.start);
            }
        }
        longest
    }
}

#[derive(Default)]
pub(super) struct Consumers {
    /// The consumers of applications. Those of mirrors count only for the records that are read.
    applications: Vec<Consumer>,
    reads: BTreeMap<(u32, PartitionIndex), Reads>,
    read: Offset,
    read_again: Offset,
    rewinds: u64,
    lag_max: Offset,
    /// The sender of the latest fetch response to a client, and its high watermarks.
    response: (i32, BTreeMap<PartitionIndex, Offset>),
}

impl Consumers {
    pub(super) fn new(spec: &ClusterSpec, cluster: &Cluster) -> Self {
        let mut consumers = Consumers::default();
        for consumer in spec.application_consumers() {
            let mut partitions = BTreeMap::new();
            for index in cluster.indices() {
                let (topic, number) = cluster[index].name;
                if topic != consumer.topic || consumer.partition.is_some_and(|only| only != number)
                {
                    continue;
                }
                let is_late = consumer.start > SimTime::ZERO;
                let first = match consumer.client.consumer.auto_offset_reset {
                    OffsetReset::Earliest => Some(0),
                    OffsetReset::Latest if is_late => None,
                    OffsetReset::Latest => Some(cluster[index].committed().end),
                };
                let progress = Progress {
                    position: first.filter(|_| !is_late),
                    wanted_from: first,
                    resumed_at: first.unwrap_or(0),
                    ..Progress::default()
                };
                partitions.insert(index, progress);
            }
            consumers.applications.push(Consumer {
                spec: consumer.clone(),
                has_started: false,
                partitions,
                busy_until: SimTime::ZERO,
                overdue: Vec::new(),
            });
        }
        consumers
    }

    /// Starts the consumers that are due by `now`. No event may lie between their start and `now`.
    pub(super) fn start(&mut self, cluster: &Cluster, records: &Records, now: SimTime) {
        for number in 0..self.applications.len() {
            let consumer = &mut self.applications[number];
            let start = consumer.spec.start;
            if consumer.has_started || start > now {
                continue;
            }
            consumer.has_started = true;
            for index in consumer.partitions.keys().copied().collect::<Vec<_>>() {
                let lag = self.applications[number].measure(index, &cluster[index], start);
                self.lag_max = self.lag_max.max(lag);
                self.look_for_new(cluster, records, number, index, start);
            }
        }
    }

    /// Returns the indices of the consumers of applications that have started to read a partition.
    fn readers_of(&self, partition: PartitionIndex) -> Vec<usize> {
        let reads = |consumer: &Consumer| {
            consumer.has_started && consumer.partitions.contains_key(&partition)
        };
        let numbers = 0..self.applications.len();
        numbers
            .filter(|&number| reads(&self.applications[number]))
            .collect()
    }

    pub(super) fn measure(&mut self, cluster: &Cluster, index: PartitionIndex, now: SimTime) {
        for number in self.readers_of(index) {
            let lag = self.applications[number].measure(index, &cluster[index], now);
            self.lag_max = self.lag_max.max(lag);
        }
    }

    /// Notes whether a record is on its way to the partition, or the leader's last one is new to the consumer.
    fn look_for_new(
        &mut self,
        cluster: &Cluster,
        records: &Records,
        number: usize,
        index: PartitionIndex,
        now: SimTime,
    ) {
        let progress = self.applications[number].progress(index);
        let log = cluster[index].served_log();
        let newest = log.at((log.end() - 1).max(progress.resumed_at)..log.end());
        let unread = match self.reads.get(&(number as u32, index)) {
            Some(reads) => newest.without(&reads.records),
            None => newest,
        };

        let lacks_new = records.unwritten[index] > 0 || unread.len() > 0;
        if progress
            .lacks_new
            .last()
            .is_none_or(|(_, last)| *last != lacks_new)
        {
            progress.lacks_new.push((now, lacks_new));
        }
    }

    pub(super) fn event(
        &mut self,
        cluster: &Cluster,
        records: &Records,
        at: SimTime,
        event: &Event<'_>,
    ) {
        let partition = match *event {
            Event::MessageArrived { message, .. } => {
                if let (Body::FetchResponse(response), &Node::Broker(leader), Node::Client(_)) =
                    (message.body, message.from, message.to)
                {
                    let results = response.results.iter();
                    self.response = (
                        leader,
                        results
                            .map(|result| (result.partition, result.high_watermark))
                            .collect(),
                    );
                }
                return;
            }
            Event::Record(RecordEvent::Read {
                consumer,
                partition,
                span,
            }) => {
                self.on_read(cluster, consumer, partition, span, at);
                partition
            }
            Event::Record(RecordEvent::Wanted {
                consumer,
                partition,
                from,
                resumes_at,
            }) => {
                self.rewinds += u64::from(resumes_at < from);
                let progress = self.applications[consumer as usize].progress(partition);
                progress.wanted_from = Some(from.min(progress.wanted_from.unwrap_or(from)));
                progress.position = Some(resumes_at);
                progress.resumed_at = resumes_at;
                partition
            }
            Event::Record(RecordEvent::Expired { partition, span }) => {
                let all = self.applications.iter_mut();
                for progress in all.filter_map(|consumer| consumer.partitions.get_mut(&partition)) {
                    if progress.wanted_from.is_some() {
                        let deleted = cluster[partition].records(span);
                        progress
                            .expired
                            .add_all(deleted.at(progress.resumed_at..Offset::MAX));
                    }
                }
                return;
            }

            Event::Record(
                RecordEvent::Sent { stream, .. }
                | RecordEvent::Blocked { stream, .. }
                | RecordEvent::Refused { stream, .. },
            ) => stream.partition,
            Event::Record(
                RecordEvent::Appended { batch, .. }
                | RecordEvent::Failed { batch, .. }
                | RecordEvent::Discarded { batch, .. },
            ) => batch.stream.partition,
            Event::Change(Change::Role(role)) => role.partition,
            Event::Evidence(Evidence::LeaderServes { replica, .. }) => replica.partition,
            _ => return,
        };
        for number in self.readers_of(partition) {
            self.look_for_new(cluster, records, number, partition, at);
        }
    }

    fn on_read(
        &mut self,
        cluster: &Cluster,
        number: u32,
        index: PartitionIndex,
        span: Span,
        at: SimTime,
    ) {
        let reads = self.reads.entry((number, index)).or_default();
        reads.passed.get_or_insert(span.start..span.end).end = span.end;
        self.read += span.end - span.start;
        for run in cluster[index].records(span).0 {
            self.read_again += reads.records.add(run);
        }

        let Some(consumer) = self.applications.get_mut(number as usize) else {
            return;
        };
        consumer.read(index, span, at);

        // After a long time of processing, the high watermark in the response is out of date.
        let (sender, high_watermarks) = &self.response;
        let processed_at = consumer.busy_until;
        let is_prompt = processed_at - at <= consumer.spec.client.consumer.fetch_max_wait;
        if is_prompt && *sender == cluster[index].latest && span.end >= high_watermarks[&index] {
            consumer
                .progress(index)
                .reached_end
                .get_or_insert(processed_at);
        }
    }

    pub(super) fn add(
        &self,
        values: &mut Values,
        spec: &ClusterSpec,
        cluster: &Cluster,
        end: SimTime,
    ) {
        self.add_counts(values, cluster);
        // No event shows that the consumer of a mirror moves back.
        let rewinds = self.rewinds as f64;
        let rewinds_max = if spec.lag.mirrors.is_empty() {
            rewinds
        } else {
            f64::INFINITY
        };
        values.insert(ConsumerOffsetsBack, Expected::Between(rewinds, rewinds_max));
        if self.applications.is_empty() {
            return;
        }

        let mut longest_pause = SimDuration::ZERO;
        let mut behind = SimDuration::ZERO;
        let mut catching_up = SimDuration::ZERO;
        let mut have_caught_up = true;
        for consumer in &self.applications {
            for progress in consumer.partitions.values() {
                longest_pause = longest_pause.max(consumer.longest_pause(progress, end));
            }
            behind = behind.max(consumer.time_behind(end));
            let caught_up_at = consumer.caught_up_at(end);
            have_caught_up &= caught_up_at.is_some();
            catching_up = catching_up.max(caught_up_at.unwrap_or(end) - consumer.spec.start);
        }

        let caught_up = match have_caught_up {
            true => time(catching_up),
            false => Expected::Unfinished(millis(catching_up)),
        };
        values.extend([
            (ConsumerLagMax, count(self.lag_max)),
            (ConsumerCaughtUpMs, caught_up),
            (ConsumerBehindMsMax, time(behind)),
            (ConsumerGapMsMax, time(longest_pause)),
        ]);
    }

    fn add_counts(&self, values: &mut Values, cluster: &Cluster) {
        let [mut lost, mut missed, mut expired] = [0; 3];
        for (index, partition) in PartitionIndex::enumerate(&cluster.partitions) {
            let mut skipped = RecordSet::default();
            for (_, reads) in self.reads.iter().filter(|((_, read), _)| *read == index) {
                lost += reads.records.without(&partition.surviving()).len();
                let passed = partition.final_log().at(reads.passed.clone().unwrap());
                skipped.add_all(passed.without(&reads.records));
            }

            let mut deleted = RecordSet::default();
            for (number, consumer) in (0..).zip(&self.applications) {
                let Some(progress) = consumer.partitions.get(&index) else {
                    continue;
                };
                let reads = self.reads.get(&(number, index));
                let read = reads.map(|reads| reads.records.clone()).unwrap_or_default();
                let wanted = progress.wanted_from.unwrap_or(Offset::MAX)..Offset::MAX;
                skipped.add_all(partition.expired.at(wanted).without(&read));
                deleted.add_all(progress.expired.without(&read));
            }
            missed += skipped.len();
            expired += deleted.len();
        }
        values.extend([
            (RecordsRead, count(self.read)),
            (RecordsReadAgain, count(self.read_again)),
            (RecordsReadThenLost, count(lost)),
            (RecordsMissed, count(missed)),
            (RecordsExpiredUnread, count(expired)),
        ]);
    }
}
