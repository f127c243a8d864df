//! The backlogs and the reported lags of mirrors and share groups.
//!
//! Each periodic check of the lags is an event. Its backlog is compared with one that is counted here, and the
//! metrics are then computed from those checks. What happens between two checks can only be bounded.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Offset;
use isrlab_protocol::formula::ReaderKind;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Change, Event, LagParts, LagSample, PartitionIndex, RecordEvent, Stream, TaskState,
};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, PartitionRef};
use isrlab_sim::summary::MetricId::{self, *};

use super::cluster::Cluster;
use super::logs::{RecordSet, Run};
use super::{Difference, Expected, Values, count, millis, time};

/// One check of one partition, by the recommended formula.
#[derive(Clone, Copy)]
struct Check {
    at: SimTime,
    backlog: i64,
    reported: Option<i64>,
    end_offset: Option<Offset>,
    processed: u64,
    finished: u64,
    state: TaskState,
    /// The least and the most time for which its oldest record has waited.
    waits: [SimDuration; 2],
}

/// One partition of a mirror or share group.
#[derive(Default)]
struct Source {
    task: u32,
    checks: Vec<Check>,
    /// Each new high watermark, and when it was reached.
    commits: Vec<(Offset, SimTime)>,
    log_start: Offset,
    /// When its backlog last changed other than by commits and by processing.
    disturbed_at: Option<SimTime>,

    // The other fields are for mirrors.
    /// The source offset of each record number.
    origins: BTreeMap<u64, Offset>,
    /// The offsets that the mirror has copied or skipped, without their stints.
    done: RecordSet,
    /// The next offset that the mirror reads.
    position: Offset,
    /// The task has stopped, and has not shown yet where it resumes.
    awaits_restart: bool,
    /// The source has other records at offsets that the mirror has passed.
    is_replaced: bool,
    /// The backlog that was counted here, unless one of the two flags is set.
    backlog: i64,
}

impl Source {
    fn knows_backlog(&self) -> bool {
        !self.awaits_restart && !self.is_replaced
    }

    fn mark_done(&mut self, offsets: std::ops::Range<Offset>) {
        self.done.add(Run {
            stint: None,
            offsets,
        });
    }

    /// Handles a mirror that continues at `offset`.
    fn resume(&mut self, offset: Offset, now: SimTime) {
        // A task that waits for acknowledgements may not have stopped yet.
        if self.awaits_restart && offset == self.position && !self.origins.is_empty() {
            return;
        }
        if offset != self.position || self.awaits_restart {
            self.disturbed_at = Some(now);
            self.done = self.done.at(0..offset);
            self.mark_done(0..if self.awaits_restart { offset } else { 0 });
            self.mark_done(self.position.min(offset)..offset);
        }
        self.position = offset;
        self.awaits_restart = false;
    }
}

struct Reader {
    kind: ReaderKind,
    name: String,
    gap_every: Option<u32>,
    sources: BTreeMap<PartitionIndex, Source>,
    /// The least and the most time that one of its polls takes. The events do not show it.
    poll: [SimDuration; 2],
    /// The largest sum of the backlogs that were counted here.
    backlog_max: i64,
}

/// One check of all partitions of a reader.
#[derive(Clone, Copy, Default)]
struct Total {
    at: SimTime,
    backlog: i64,
    /// The sum of the reported lags, and the backlog of the partitions that have one.
    reported: Option<(i64, i64)>,
    unknown: u64,
    processed: u64,
    finished: u64,
    /// Whether it is certainly behind, and whether it may be.
    is_behind: [bool; 2],
    is_down: bool,
}

impl Total {
    fn lacks_report(&self) -> bool {
        self.backlog > self.reported.map_or(0, |(_, backlog)| backlog)
    }
}

impl Reader {
    /// Whether the oldest record has waited for more than 2 s and two polls: certainly, and possibly.
    fn is_overdue(&self, check: &Check) -> [bool; 2] {
        let limit = |poll: SimDuration| SimDuration::from_secs(2) + poll * 2;
        [
            check.waits[0] > limit(self.poll[1]),
            check.waits[1] > limit(self.poll[0]),
        ]
    }

    fn is_down(check: &Check) -> bool {
        matches!(check.state, TaskState::Failed(_))
            || (check.state == TaskState::Stopped && check.backlog > 0)
    }

    fn totals(&self) -> Vec<Total> {
        let mut totals = BTreeMap::<SimTime, Total>::new();
        for check in self.sources.values().flat_map(|source| &source.checks) {
            let total = totals.entry(check.at).or_default();
            total.at = check.at;
            total.backlog += check.backlog;
            total.processed += check.processed;
            total.finished += check.finished;
            total.is_down |= Reader::is_down(check);
            for (is_behind, is_overdue) in total.is_behind.iter_mut().zip(self.is_overdue(check)) {
                *is_behind |= is_overdue;
            }
            match check.reported {
                Some(lag) => {
                    let (sum, backlog) = total.reported.unwrap_or_default();
                    total.reported = Some((sum + lag, backlog + check.backlog));
                }
                None => total.unknown += 1,
            }
        }
        totals.into_values().collect()
    }

    fn is_disturbed(&self) -> bool {
        self.sources
            .values()
            .any(|source| source.disturbed_at.is_some())
    }

    /// Returns the least and the most that its largest backlog can be.
    fn peak(&self, totals: &[Total]) -> [f64; 2] {
        let seen = totals
            .iter()
            .map(|total| total.backlog)
            .fold(self.backlog_max, Ord::max) as f64;
        if self.is_disturbed() {
            return [seen, f64::INFINITY];
        }
        if self.kind == ReaderKind::Mirror {
            return [seen, seen];
        }

        // The backlog was at most that of the next check, plus the records that were finished until then.
        let earlier = [0]
            .into_iter()
            .chain(totals.iter().map(|total| total.finished));
        let bounds = totals
            .iter()
            .zip(earlier)
            .map(|(total, earlier)| total.backlog + (total.finished - earlier) as i64);
        [seen, bounds.max().unwrap_or(0) as f64]
    }

    /// Returns the least and the most number of its partitions, and of its tasks, that are behind at the end.
    fn behind(&self) -> [[f64; 2]; 2] {
        let counts = [0, 1].map(|bound| {
            let behind = self.sources.values().filter(|source| {
                let last = source.checks.last();
                last.is_some_and(|check| self.is_overdue(check)[bound] || Reader::is_down(check))
            });
            let tasks: BTreeSet<_> = behind.clone().map(|source| source.task).collect();
            [behind.count() as f64, tasks.len() as f64]
        });
        [[counts[0][0], counts[1][0]], [counts[0][1], counts[1][1]]]
    }
}

/// Returns the records per second from the first to the last check at which a reader had any.
fn throughput(totals: &[Total]) -> f64 {
    let earlier = [Total::default()].into_iter().chain(totals.iter().copied());
    let intervals = earlier
        .zip(totals)
        .filter(|(earlier, total)| total.backlog > 0 || total.finished > earlier.finished);
    let intervals: Vec<_> = intervals.collect();
    match intervals.first().zip(intervals.last()) {
        Some(((first, _), (_, last))) if first.at < last.at => {
            totals[totals.len() - 1].processed as f64 / millis(last.at - first.at) * 1e3
        }
        _ => 0.0,
    }
}

/// Returns the least and the most that a backlog has grown per second, in the second half of the time behind.
fn growth(totals: &[Total]) -> [f64; 2] {
    let Some(last) = totals.last() else {
        return [0.0; 2];
    };
    let kept_up = |bound: usize| {
        totals
            .iter()
            .rposition(|total| !total.is_behind[bound])
            .unwrap_or(0)
    };
    let (earliest, latest) = (kept_up(1), kept_up(0));

    let mut rates = Vec::new();
    for since in &totals[earliest..=latest] {
        let middle = since.at + (last.at - since.at) / 2;
        let from = totals[totals.partition_point(|total| total.at <= middle) - 1];
        rates.push(match from.at < last.at {
            true => (last.backlog - from.backlog) as f64 / millis(last.at - from.at) * 1e3,
            false => 0.0,
        });
    }
    // A rise does not count if the reader has been behind for longer before.
    if totals[..latest].iter().any(|total| total.is_behind[1]) {
        rates.push(rates.iter().copied().fold(0.0, f64::min));
    }
    [
        rates.iter().copied().fold(f64::INFINITY, f64::min),
        rates.iter().copied().fold(f64::NEG_INFINITY, f64::max),
    ]
}

pub(super) struct Readers {
    readers: Vec<Reader>,
    /// The reader and the source of each stream of a mirror.
    copies: BTreeMap<Stream, (usize, PartitionIndex)>,
    /// The checks whose backlog is not the one that was counted here.
    pub differences: Vec<Difference>,
}

impl Readers {
    pub(super) fn new(spec: &ClusterSpec, cluster: &Cluster) -> Self {
        // No link of these tests has a longer round trip.
        let round_trips = SimDuration::from_secs(1);
        let capped = |polls: [SimDuration; 2]| polls.map(|poll| poll.min(spec.duration / 4));
        let mut readers = Vec::new();
        let mut copies = BTreeMap::new();

        for mirror in &spec.lag.mirrors {
            let client = spec.consumers[mirror.consumer as usize].client;
            let mut sources = BTreeMap::new();
            for (&(source, target), task) in mirror.partitions.iter().zip((0..mirror.tasks).cycle())
            {
                let index = spec.partition_index(source);
                let stream = Stream {
                    producer: mirror.producer + task,
                    partition: spec.partition_index(target),
                };
                copies.insert(stream, (readers.len(), index));
                let source = sources.entry(index).or_insert(Source {
                    task,
                    ..Source::default()
                });
                if client.mirror_starts_at_end() {
                    source.mark_done(cluster[index].committed());
                }
            }
            let least =
                mirror.poll_interval + spec.producers[mirror.producer as usize].settings.linger;
            readers.push(Reader {
                kind: ReaderKind::Mirror,
                name: mirror.name.clone(),
                gap_every: mirror.gap_every,
                sources,
                poll: capped([least, least + client.consumer.fetch_max_wait + round_trips]),
                backlog_max: 0,
            });
        }

        for group in &spec.lag.share_groups {
            let indices = cluster
                .indices()
                .filter(|&index| cluster[index].name.0 == group.topic);
            let is_scripted = !(group.alterations.is_empty()
                && group.log_starts.is_empty()
                && group.fail_overs.is_empty());
            let source = || Source {
                disturbed_at: (is_scripted
                    || group.offset_reset.is_some()
                    || !spec.faults.is_empty())
                .then_some(SimTime::ZERO),
                ..Source::default()
            };
            let sources: BTreeMap<_, _> = indices.map(|index| (index, source())).collect();
            let longest_poll = (1..=group.members)
                .map(|member| group.poll_time(member, group.max_records.into()))
                .max()
                .unwrap();
            let one_poll = longest_poll
                + group.fetch_interval
                + group.client.consumer.fetch_max_wait
                + group.write_latency * 5
                + round_trips;
            readers.push(Reader {
                kind: ReaderKind::ShareGroup,
                name: group.name.clone(),
                gap_every: None,
                poll: capped([SimDuration::ZERO, one_poll * sources.len() as u64]),
                sources,
                backlog_max: 0,
            });
        }
        Readers {
            readers,
            copies,
            differences: Vec::new(),
        }
    }

    pub(super) fn measure(&mut self, cluster: &Cluster, index: PartitionIndex, now: SimTime) {
        let committed = cluster[index].committed();
        for reader in &mut self.readers {
            let Some(source) = reader.sources.get_mut(&index) else {
                continue;
            };
            let highest = source.commits.last().map_or(0, |(offset, _)| *offset);
            if committed.end > highest {
                source.commits.push((committed.end, now));
            }
            if committed.end < highest
                || std::mem::replace(&mut source.log_start, committed.start) != committed.start
            {
                source.disturbed_at = Some(now);
            }
            if reader.kind != ReaderKind::Mirror {
                continue;
            }

            source.is_replaced |= cluster[index].leading().log.end() < source.position;
            let open = RecordSet::stored(committed.end)
                .at(committed.clone())
                .without(&source.done);
            let gaps_below = |end: Offset| {
                reader
                    .gap_every
                    .map_or(0, |every| end / Offset::from(every))
            };
            let gaps: Offset = open
                .0
                .iter()
                .map(|run| gaps_below(run.offsets.end) - gaps_below(run.offsets.start))
                .sum();
            source.backlog = open.len() - gaps;

            let known = reader
                .sources
                .values()
                .filter(|source| source.knows_backlog());
            reader.backlog_max = reader
                .backlog_max
                .max(known.map(|source| source.backlog).sum());
        }
    }

    fn source_of(&mut self, stream: Stream) -> Option<&mut Source> {
        let &(reader, index) = self.copies.get(&stream)?;
        self.readers[reader].sources.get_mut(&index)
    }

    pub(super) fn event(
        &mut self,
        spec: &ClusterSpec,
        cluster: &mut Cluster,
        at: SimTime,
        event: &Event<'_>,
    ) {
        let stream = match *event {
            Event::Lag(sample) => return self.on_check(spec, cluster, at, sample),
            Event::Record(
                RecordEvent::Forwarded { stream, .. } | RecordEvent::MirrorMoved { stream, .. },
            ) => stream,
            Event::Record(
                RecordEvent::Acknowledged { batch, .. } | RecordEvent::Failed { batch, .. },
            ) => batch.stream,
            Event::Record(RecordEvent::Refused { stream, .. }) => stream,
            Event::Change(Change::FaultStarted { fault, .. }) => {
                if let FaultEffect::Mirror { mirror, .. } = spec.faults[fault].effect {
                    self.interrupt(mirror, at);
                }
                return;
            }
            Event::Mirror {
                kind: "source-recreated",
                actor,
                ..
            } => {
                let reader = self
                    .readers
                    .iter_mut()
                    .find(|reader| reader.name == actor)
                    .unwrap();
                for source in reader.sources.values_mut() {
                    source.is_replaced = true;
                    source.disturbed_at = Some(at);
                }
                return;
            }
            _ => return,
        };

        let Some(&(reader, index)) = self.copies.get(&stream) else {
            return;
        };
        cluster.mark_changed(index);
        let source = self.source_of(stream).unwrap();
        match *event {
            Event::Record(RecordEvent::MirrorMoved { offset, .. }) => source.resume(offset, at),
            Event::Record(RecordEvent::Forwarded { first, span, .. }) => {
                source.resume(span.start, at);
                source.position = span.end;
                match first {
                    Some(first) => source.origins.extend((first..).zip(span.start..span.end)),
                    None => source.mark_done(span.start..span.end),
                }
            }
            Event::Record(RecordEvent::Acknowledged { batch, .. }) => {
                for number in batch.first..batch.first + u64::from(batch.records) {
                    let offset = source.origins.remove(&number).unwrap();
                    source.mark_done(offset..offset + 1);
                }
            }
            _ => self.interrupt(reader, at),
        }
    }

    /// Handles a mirror whose tasks may stop.
    fn interrupt(&mut self, mirror: usize, now: SimTime) {
        for source in self.readers[mirror].sources.values_mut() {
            source.awaits_restart = true;
            source.disturbed_at = Some(now);
        }
    }

    fn on_check(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        at: SimTime,
        sample: &LagSample<'_>,
    ) {
        let Some(index) = sample.partition.filter(|_| sample.formula.is_recommended()) else {
            return;
        };
        let reader = self
            .readers
            .iter_mut()
            .find(|reader| reader.name == sample.actor)
            .unwrap();
        let gap_every = reader.gap_every;
        let source = reader.sources.get_mut(&index).unwrap();
        let committed = cluster[index].committed();

        let (counted, oldest, state, finished, metric) = match sample.parts {
            LagParts::Mirror { state, .. } => {
                let counted = source.knows_backlog().then_some(source.backlog);
                let is_record =
                    |offset: &Offset| (offset + 1) % Offset::from(gap_every.unwrap()) != 0;
                let oldest = match gap_every {
                    None => committed.end - sample.backlog,
                    Some(_) => {
                        let records = (0..committed.end).rev().filter(is_record);
                        records
                            .take(sample.backlog as usize)
                            .last()
                            .unwrap_or(committed.end)
                    }
                };
                (counted, oldest, state, sample.processed, MirrorBacklogLast)
            }
            LagParts::Share {
                leader, finished, ..
            } => {
                let group = spec
                    .lag
                    .share_groups
                    .iter()
                    .find(|group| group.name == sample.actor);
                let deletions = group
                    .unwrap()
                    .log_starts
                    .iter()
                    .filter(|(time, _)| *time <= at);
                let log_start = deletions.map(|(_, offset)| *offset).fold(
                    committed.start.max(cluster[index].leading().log_start),
                    Ord::max,
                );
                let open = leader.start_offset().max(log_start)..committed.end;
                let in_flight = open.start..open.end.min(leader.end_offset() + 1);
                let settled = in_flight.filter(|&offset| {
                    leader
                        .record(offset)
                        .is_some_and(|record| record.is_settled())
                });
                let counted = (open.end - open.start).max(0) - settled.count() as i64;
                (
                    Some(counted),
                    open.start,
                    TaskState::Running,
                    finished,
                    ShareBacklogLast,
                )
            }
            LagParts::Sum => unreachable!("a sum has no partition"),
        };
        if let Some(counted) = counted.filter(|&counted| counted != sample.backlog) {
            self.differences.push(Difference {
                metric,
                error: counted.abs_diff(sample.backlog) as f64,
                text: format!("{} has a backlog of {} in partition {index:?} at {at}, but the events give {counted}", sample.actor, sample.backlog),
            });
        }

        // A wait counts from the first check that has the record. After a disturbance, waits may begin anew.
        let mut waits = [SimDuration::ZERO; 2];
        if sample.backlog > 0 {
            let commit = source.commits.partition_point(|&(end, _)| end <= oldest);
            let committed_at = source.commits.get(commit).map_or(at, |(_, at)| *at);
            let first_check = source
                .checks
                .partition_point(|check| check.at <= committed_at);
            let seen_at = source.checks.get(first_check).map_or(at, |check| check.at);
            let empty_at = source
                .checks
                .iter()
                .rfind(|check| check.backlog == 0)
                .map_or(SimTime::ZERO, |check| check.at);
            waits = match source.disturbed_at {
                None => [at - seen_at, at - committed_at],
                Some(_) => [SimDuration::ZERO, at - empty_at],
            };
        }
        source.checks.push(Check {
            at,
            backlog: sample.backlog,
            reported: sample.reported,
            end_offset: sample.inputs.end_offset,
            processed: sample.processed,
            finished,
            state,
            waits,
        });
    }

    /// Adds the metrics at the end of the load. Later checks are no events.
    pub(super) fn add(&self, values: &mut Values, spec: &ClusterSpec, cluster: &Cluster) {
        if self.readers.is_empty() {
            return;
        }
        self.add_reports(values, spec);

        let ids = [
            MirrorBacklogLast,
            MirrorBacklogMax,
            MirrorBacklogGrowthPerS,
            MirrorBacklogGoneMs,
            MirrorThroughputPerS,
        ];
        self.add_backlogs(values, ReaderKind::Mirror, ids);
        let ids = [
            ShareBacklogLast,
            ShareBacklogMax,
            ShareBacklogGrowthPerS,
            ShareBacklogGoneMs,
            ShareThroughputPerS,
        ];
        self.add_backlogs(values, ReaderKind::ShareGroup, ids);

        let mirrors = self.of_kind(ReaderKind::Mirror);
        let failed_tasks = mirrors.clone().map(|mirror| {
            let has_failed = |source: &&Source| {
                source
                    .checks
                    .last()
                    .is_some_and(|check| matches!(check.state, TaskState::Failed(_)))
            };
            let failed = mirror.sources.values().filter(has_failed);
            failed
                .map(|source| source.task)
                .collect::<BTreeSet<_>>()
                .len()
        });
        let groups = self
            .of_kind(ReaderKind::ShareGroup)
            .map(|group| group.behind()[1]);
        values.extend([
            (
                MirrorPartitionsBehind,
                sum(mirrors.clone().map(|mirror| mirror.behind()[0])),
            ),
            (
                MirrorTasksBehind,
                sum(mirrors.map(|mirror| mirror.behind()[1])),
            ),
            (MirrorTasksFailed, count(failed_tasks.sum::<usize>())),
            (ShareGroupsBehind, sum(groups)),
        ]);

        let copies = spec
            .lag
            .mirrors
            .iter()
            .flat_map(|mirror| &mirror.partitions);
        let sources: BTreeSet<PartitionRef> = copies.map(|(source, _)| *source).collect();
        let unread = cluster.partitions.iter().filter(|partition| {
            !sources.contains(&partition.name)
                && sources.iter().any(|source| source.0 == partition.name.0)
        });
        values.insert(
            LagRecordsUnread,
            count(
                unread
                    .map(|partition| partition.committed().end)
                    .sum::<Offset>(),
            ),
        );
    }

    fn of_kind(&self, kind: ReaderKind) -> impl Iterator<Item = &Reader> + Clone {
        self.readers
            .iter()
            .filter(move |reader| reader.kind == kind)
    }

    fn add_backlogs(
        &self,
        values: &mut Values,
        kind: ReaderKind,
        [last, max, grown, gone, processed]: [MetricId; 5],
    ) {
        let readers: Vec<_> = self
            .of_kind(kind)
            .map(|reader| (reader, reader.totals()))
            .collect();
        let all = readers.iter().map(|(_, totals)| totals.as_slice());
        let lasts = all.clone().filter_map(|totals| totals.last());
        let peaks = readers.iter().map(|(reader, totals)| reader.peak(totals));
        let [low, high] = peaks.fold([0.0f64; 2], |max, peak| {
            [max[0].max(peak[0]), max[1].max(peak[1])]
        });
        values.extend([
            (
                last,
                count(lasts.clone().map(|total| total.backlog).sum::<i64>()),
            ),
            (max, Expected::Between(low, high)),
            (grown, sum(all.clone().map(growth))),
            (
                processed,
                sum(all.clone().map(|totals| [throughput(totals); 2])),
            ),
        ]);

        // A reader has caught up at the check after the last one at which it was behind.
        if lasts
            .clone()
            .any(|total| total.is_behind[0] || total.is_down)
        {
            let end = lasts.map(|total| total.at).max().unwrap();
            values.insert(gone, Expected::Unfinished(millis(end - SimTime::ZERO)));
        } else if lasts.clone().all(|total| !total.is_behind[1]) {
            let [earliest, latest] = [0, 1].map(|bound| {
                let caught_up = all.clone().filter_map(|totals| {
                    let last_behind = totals.iter().rposition(|total| total.is_behind[bound])?;
                    Some(totals[last_behind + 1].at - SimTime::ZERO)
                });
                millis(caught_up.max().unwrap_or_default())
            });
            values.insert(gone, Expected::Between(earliest, latest));
        }
    }

    /// Adds the metrics of the reported lags. A report can come and go between two checks.
    fn add_reports(&self, values: &mut Values, spec: &ClusterSpec) {
        let all: Vec<_> = self.readers.iter().map(Reader::totals).collect();
        let unknown_times = all.iter().map(|totals| {
            let unknown = totals.windows(2).filter(|pair| pair[0].lacks_report());
            unknown
                .map(|pair| pair[1].at - pair[0].at)
                .sum::<SimDuration>()
        });
        values.extend([
            (
                ReportedLagUnknown,
                count(all.iter().flatten().map(|total| total.unknown).sum::<u64>()),
            ),
            (ReportedLagUnknownMs, time(unknown_times.max().unwrap())),
        ]);
        if !all
            .iter()
            .all(|totals| totals.iter().any(|total| total.reported.is_some()))
        {
            return;
        }

        let lasts = all.iter().filter_map(|totals| totals.last());
        let last = lasts
            .clone()
            .filter_map(|total| total.reported)
            .map(|(lag, _)| lag)
            .reduce(|sum, lag| sum + lag);
        let last = last.filter(|_| !lasts.clone().any(Total::lacks_report));
        let reports = all.iter().flatten().filter_map(|total| total.reported);
        let at_least = |of: fn((i64, i64)) -> i64| {
            Expected::Between(reports.clone().map(of).max().unwrap() as f64, f64::INFINITY)
        };
        let lowest = reports.clone().map(|(lag, _)| lag).min().unwrap();
        values.extend([
            (ReportedLagLast, last.map_or(Expected::NoValue, count)),
            (
                ReportedLagMin,
                Expected::Between(f64::NEG_INFINITY, lowest as f64),
            ),
            (ReportedLagMax, at_least(|(lag, _)| lag)),
            (
                ReportedLagBelowMax,
                at_least(|(lag, backlog)| backlog - lag),
            ),
            (
                ReportedLagAboveMax,
                at_least(|(lag, backlog)| lag - backlog),
            ),
        ]);

        let wrong = self
            .readers
            .iter()
            .zip(&all)
            .filter(|(reader, _)| !reader.is_disturbed());
        let wrong =
            wrong.map(|(_, totals)| time_certainly_wrong(totals, spec.lag.tolerance as i64));
        values.insert(
            ReportedLagWrongMs,
            Expected::Between(
                millis(wrong.max().unwrap_or_default()),
                millis(spec.duration),
            ),
        );

        // If the lag has risen by more than the new records between two checks, so has one of the reports.
        let sources = self
            .readers
            .iter()
            .flat_map(|reader| reader.sources.values());
        let pairs = sources.flat_map(|source| source.checks.windows(2));
        let rises = pairs.filter_map(|pair| {
            let new_records = (pair[1].end_offset? - pair[0].end_offset?).max(0);
            Some(pair[1].reported? - pair[0].reported? - new_records)
        });
        let rises = rises.filter(|&rise| rise > 0).count();
        if rises > 0 {
            values.insert(
                ReportedLagExcessRises,
                Expected::Between(rises as f64, f64::INFINITY),
            );
            values.insert(
                ReportedLagExcessRiseMax,
                Expected::Between(1.0, f64::INFINITY),
            );
        }
    }
}

/// Returns the time between checks with the same report, in which no backlog can have been near that report.
fn time_certainly_wrong(totals: &[Total], tolerance: i64) -> SimDuration {
    let wrong = totals.windows(2).filter(|pair| {
        let (Some((lag, before)), Some((same, after))) = (pair[0].reported, pair[1].reported)
        else {
            return false;
        };
        let finished = (pair[1].finished - pair[0].finished) as i64;
        lag == same && (lag < before - finished - tolerance || lag > after + finished + tolerance)
    });
    wrong.map(|pair| pair[1].at - pair[0].at).sum()
}

/// Adds up pairs of a lower and an upper bound.
fn sum(bounds: impl Iterator<Item = [f64; 2]>) -> Expected {
    let [low, high] = bounds.fold([0.0; 2], |sum, bounds| {
        [sum[0] + bounds[0], sum[1] + bounds[1]]
    });
    Expected::Between(low, high)
}
