//! The wait of each record, and the outages that follow. See "Outages" in docs/reference/verdicts.md.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::Stream;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::MetricId::*;

use super::periods::Periods;
use super::records::{Records, StreamRecords};
use super::{Expected, Values, count, millis, time};

/// The wait of one valid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Wait {
    pub stream: Stream,
    pub from: SimTime,
    pub until: SimTime,
    /// Whether the record failed or was lost, and the next one that was kept was not on time.
    is_unresolved: bool,
}

/// How the wait of a record ends.
#[derive(Clone, Copy, PartialEq)]
enum Ending {
    /// The record is acknowledged and committed, or still waits at the end of the run.
    Kept,
    Failed,
    Lost,
}

fn is_late(spec: &ClusterSpec, stream: Stream, wait: SimDuration) -> bool {
    wait > spec.outage_threshold + spec.producers[stream.producer as usize].settings.linger
}

/// Returns the own wait of each valid record of a stream, in the order of their offers.
fn own_waits(
    stream: &StreamRecords,
    is_mirror: bool,
    end: SimTime,
) -> Vec<(Range<SimTime>, Ending)> {
    // A mirror keeps its buffer full, and offers its failed records again.
    let pending = |offered: SimTime| match is_mirror {
        true => (offered.max(stream.last_outcome)..end, Ending::Kept),
        false => (offered..end, Ending::Kept),
    };
    let failure = if is_mirror {
        Ending::Kept
    } else {
        Ending::Failed
    };

    let mut waits = Vec::new();
    for number in 0..=stream.accepted.len() {
        let refused = stream.refused.get(&number).filter(|_| !is_mirror);
        waits.extend(
            refused
                .into_iter()
                .flatten()
                .map(|&(from, until)| (from..until, Ending::Failed)),
        );

        let Some(record) = stream
            .accepted
            .get(number)
            .filter(|record| !record.is_invalid)
        else {
            continue;
        };
        let from = record.waits_from;
        waits.push(
            match (
                record.failed,
                record.acknowledged,
                record.lost,
                record.committed,
            ) {
                (Some(at), ..) => (from..at, failure),
                (_, None, ..) => pending(record.offered),
                (_, _, Some(at), _) => (from..at, Ending::Lost),
                (_, Some(acknowledged), _, Some(committed)) => {
                    (from..acknowledged.max(committed), Ending::Kept)
                }
                // A record with acks=0 never reached a broker.
                _ if !record.was_appended() => (from..end, Ending::Lost),
                _ => (from..end, Ending::Kept),
            },
        );
    }
    waits.extend(stream.blocked.iter().copied().map(pending));
    waits
}

/// Returns the wait of each valid record. Consecutive failed or lost records wait together.
pub(super) fn waits(spec: &ClusterSpec, records: &Records, end: SimTime) -> Vec<Wait> {
    let mut waits = Vec::new();
    for (&stream, own) in &records.streams {
        let own = own_waits(own, records.is_mirror(stream), end);
        let are_dropped = |one: &(_, Ending), other: &(_, Ending)| {
            one.1 != Ending::Kept && other.1 != Ending::Kept
        };

        // A series waits until its last record is dropped, or until the next record is done if that is earlier.
        let mut next_done = end;
        let mut is_next_on_time = false;
        for series in own.chunk_by(are_dropped).rev() {
            let last = series.iter().map(|(wait, _)| wait.end).max().unwrap();
            for (wait, ending) in series {
                let until = match ending {
                    Ending::Kept => last,
                    Ending::Lost => last.min(next_done),
                    Ending::Failed => last.min(next_done).max(wait.end),
                };
                let is_unresolved = *ending != Ending::Kept && !is_next_on_time;
                waits.push(Wait {
                    stream,
                    from: wait.start,
                    until,
                    is_unresolved,
                });
                if *ending == Ending::Kept {
                    next_done = until;
                    is_next_on_time = !is_late(spec, stream, until - wait.start);
                }
            }
        }
    }
    waits
}

/// Whether the last record of any stream was late.
pub(super) fn ends_late(spec: &ClusterSpec, waits: &[Wait]) -> bool {
    let streams = waits.chunk_by(|one, other| one.stream == other.stream);
    let mut lasts = streams.filter_map(|waits| waits.iter().max_by_key(|wait| wait.from));
    lasts.any(|wait| is_late(spec, wait.stream, wait.until - wait.from))
}

/// Merges the waits of one partition that overlap. An unresolved one also continues with the next, if `is_closed`
/// accepts the time between them.
fn merged(mut late: Vec<Wait>, is_closed: impl Fn(Range<SimTime>) -> bool) -> Vec<Wait> {
    late.sort_unstable_by_key(|wait| wait.from);
    let overlaps = |outage: &Wait, next: &Wait| next.from <= outage.until;
    let continues =
        |outage: &Wait, next: &Wait| outage.is_unresolved && is_closed(outage.until..next.from);
    for is_joined in [&overlaps as &dyn Fn(&Wait, &Wait) -> bool, &continues] {
        late.dedup_by(|next, outage| {
            let joins = is_joined(outage, next);
            if joins && next.until >= outage.until {
                outage.is_unresolved =
                    next.is_unresolved && (outage.is_unresolved || next.until > outage.until);
                outage.until = next.until;
            }
            joins
        });
    }
    late
}

/// Adds the metrics of these `waits`, and returns the periods in which any partition had an outage.
/// `blocked` has the periods in which each partition could not commit.
pub(super) fn add(
    values: &mut Values,
    spec: &ClusterSpec,
    waits: &[Wait],
    blocked: &[Periods],
) -> Periods {
    let is_late = |wait: &&Wait| is_late(spec, wait.stream, wait.until - wait.from);
    let applications = spec.application_producers().len() as u32;
    let of_applications = waits
        .iter()
        .filter(|wait| wait.stream.producer < applications);

    let mut by_stream = BTreeMap::<Stream, Vec<Wait>>::new();
    for wait in waits.iter().filter(is_late) {
        by_stream.entry(wait.stream).or_default().push(*wait);
    }
    let mut by_partition = vec![Vec::new(); blocked.len()];
    for (Stream { partition, .. }, late) in by_stream {
        by_partition[partition].extend(merged(late, |gap| {
            gap.end - gap.start <= spec.outage_threshold || blocked[partition.index()].covers(gap)
        }));
    }
    let outages: Vec<Periods> = by_partition
        .into_iter()
        .zip(blocked)
        .map(|(late, blocked)| {
            let outages = merged(late, |gap| blocked.covers(gap));
            outages
                .iter()
                .map(|outage| outage.from..outage.until)
                .collect()
        })
        .collect();

    let anywhere = Periods::union(&outages);
    let longest_wait = of_applications
        .clone()
        .map(|wait| wait.until - wait.from)
        .max();
    let longest_wait_ms = millis(longest_wait.unwrap_or_default());
    let late_records = of_applications.filter(is_late).count();
    // The sentence allows an error only while thousands of records wait.
    let error = if late_records > 2_000 { 1.01 } else { 1.0 };
    values.extend([
        (RecordsDelayed, count(late_records)),
        (
            ProduceWaitMsMax,
            Expected::Between(longest_wait_ms, longest_wait_ms * error),
        ),
        (
            UnavailableMs,
            time(outages.iter().map(Periods::total).sum()),
        ),
        (
            UnavailableMsMax,
            time(outages.iter().map(Periods::longest).max().unwrap()),
        ),
        (ProduceStalledMs, time(anywhere.total())),
    ]);
    anywhere
}
