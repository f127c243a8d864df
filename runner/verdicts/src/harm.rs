//! The metrics that reports show, and the values at which they are harm.
//!
//! A *harm* is trouble that violates no promise of Kafka, so it never fails a run. Each harm is a row in the table of
//! results. A harm to clients, such as failed records, is also a *warning*, unless an expectation covers it.

use isrlab_protocol::properties::Property;
use isrlab_sim::history::ConsumerGaps;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::MetricId::{self, *};
use isrlab_sim::summary::{ReadAt, RunSummary};

/// A metric that reports show.
pub struct MainMetric {
    /// The metric to show, which also identifies the check of its harm.
    pub metric: MetricId,
    /// `None` if no value of the metric counts as harm.
    pub harm: Option<Harm>,
    /// `None` unless the harm is one to clients.
    pub warning: Option<Warning>,
}

/// A run has this harm if it `applies`, and the metric `trigger` is above `threshold`, in that metric's unit.
#[derive(Clone, Copy)]
pub struct Harm {
    applies: fn(&ClusterSpec, &RunSummary) -> bool,
    /// The metric to limit in order to fail on this harm.
    pub trigger: MetricId,
    threshold: f64,
}

/// The warning about a harm to clients.
#[derive(Clone, Copy)]
pub struct Warning {
    /// What happened. `{}` stands for the value of [`MainMetric::metric`]: a time, or a count with its `noun`.
    pub clause: &'static str,
    /// What the metric counts, in the singular. A time does not use it.
    pub noun: &'static str,
    /// Further metrics that measure the same harm, so that an expectation about one of them covers it too.
    also_measured_by: &'static [MetricId],
}

impl MainMetric {
    /// Whether a run has the harm of this row. A trigger without a value counts as 0.
    pub fn is_harm_in(&self, spec: &ClusterSpec, summary: &RunSummary) -> bool {
        self.harm.is_some_and(|harm| {
            value(harm.trigger, summary) > harm.threshold && (harm.applies)(spec, summary)
        })
    }

    /// Whether the harm is an outage, which an invariant can limit too.
    pub fn is_outage(&self) -> bool {
        self.metric == UnavailableMsMax
    }

    /// Whether a violation of `property` is this harm, so that a warning would only repeat it.
    pub fn is_violation_of(&self, property: Property) -> bool {
        matches!(
            (self.metric, property),
            (RecordsDuplicated, Property::NoDuplicates)
                | (RecordsReordered, Property::NoReordering)
        )
    }

    /// Returns the metrics that measure the harm of this row.
    pub fn measured_by(&self) -> impl Iterator<Item = MetricId> {
        let trigger = self.harm.map(|harm| harm.trigger);
        let others = self.warning.map(|warning| warning.also_measured_by);
        itertools::chain!(
            [self.metric],
            trigger,
            others.unwrap_or_default().iter().copied()
        )
    }

    /// Reports a harm if the shown metric is above `threshold`.
    const fn above(self, threshold: f64) -> Self {
        MainMetric {
            harm: Some(Harm {
                applies: |_, _| true,
                trigger: self.metric,
                threshold,
            }),
            ..self
        }
    }

    /// Reports a harm if another metric, `trigger`, is above 0.
    const fn with_any(self, trigger: MetricId) -> Self {
        MainMetric {
            harm: Some(Harm {
                applies: |_, _| true,
                trigger,
                threshold: 0.0,
            }),
            ..self
        }
    }

    /// Limits the row's harm to the runs for which `applies` is true.
    const fn only_if(self, applies: fn(&ClusterSpec, &RunSummary) -> bool) -> Self {
        let Some(harm) = self.harm else {
            panic!("the row has no harm");
        };
        MainMetric {
            harm: Some(Harm { applies, ..harm }),
            ..self
        }
    }

    /// Makes the row's harm one to clients. The arguments are the fields of [`Warning`], which counts records.
    const fn warns(self, clause: &'static str, also_measured_by: &'static [MetricId]) -> Self {
        MainMetric {
            warning: Some(Warning {
                clause,
                noun: "record",
                also_measured_by,
            }),
            ..self
        }
    }

    /// Makes the row's warning count something other than records.
    const fn counting(self, noun: &'static str) -> Self {
        let Some(warning) = self.warning else {
            panic!("the row has no warning");
        };
        MainMetric {
            warning: Some(Warning { noun, ..warning }),
            ..self
        }
    }
}

/// Starts a row for a metric that is shown, and is no harm.
const fn metric(metric: MetricId) -> MainMetric {
    MainMetric {
        metric,
        harm: None,
        warning: None,
    }
}

/// Returns the value of a metric in a run, or 0 if it has none.
pub fn value(metric: MetricId, summary: &RunSummary) -> f64 {
    let value = metric.metric().value(summary);
    value.map_or(0.0, |value| value.as_f64())
}

/// Whether a capacity or a throttle limits the run. Without a limit, only a fault keeps a replica behind.
fn has_limits(spec: &ClusterSpec, summary: &RunSummary) -> bool {
    spec.has_limits() || !summary.bottlenecks().is_empty()
}

/// Whether an application has a consumer. The consumers of mirrors have harms of their own.
fn has_consumers(spec: &ClusterSpec, _: &RunSummary) -> bool {
    !spec.application_consumers().is_empty()
}

/// Whether consumers skipped more records than retention deleted. Those have a harm of their own.
fn skips_beyond_retention(spec: &ClusterSpec, summary: &RunSummary) -> bool {
    has_consumers(spec, summary)
        && value(RecordsMissed, summary) > value(RecordsExpiredUnread, summary)
}

/// Whether a consumer is behind at the end of the load. A backlog that is cleared under load is no harm.
fn ends_with_consumer_behind(_: &ClusterSpec, summary: &RunSummary) -> bool {
    summary.at(ReadAt::EndOfLoad).consumers.is_behind
}

/// Whether there are more duplicates than the mirrors made. Those have a harm of their own.
fn has_duplicates_beyond_mirrors(_: &ClusterSpec, summary: &RunSummary) -> bool {
    value(RecordsDuplicated, summary) > value(MirrorRecordsDuplicated, summary)
}

/// Whether a time without a leader is more than a part of an outage.
fn is_leaderless_beyond_outages(spec: &ClusterSpec, summary: &RunSummary) -> bool {
    let threshold_ms = spec.outage_threshold.as_nanos() as f64 / 1e6;
    value(LeaderlessMsMax, summary) - value(UnavailableMsMax, summary) > threshold_ms
}

/// Whether a consumer's pause is more than a part of an outage, in which there is nothing new to read.
fn pauses_beyond_outages(_: &ClusterSpec, summary: &RunSummary) -> bool {
    value(ConsumerGapMsMax, summary) - value(UnavailableMsMax, summary) > LONG_GAP_MS
}

const HOUR_MS: f64 = 3_600_000.0;
const LONG_GAP_MS: f64 = ConsumerGaps::LONG.as_nanos() as f64 / 1e6;

/// The metrics that each outage raises. A percentile of the latency is none of them, because it can miss an outage.
const WAITS: &[MetricId] = &[
    UnavailableMs,
    ProduceStalledMs,
    ProduceWaitMsMax,
    ProduceLatencyMaxMs,
    RecordsDelayed,
];

/// The harms that a remedy can increase. Each but the `TOLERABLE` ones keeps records from their readers.
pub const PRICED: &[MetricId] = &[
    RecordsLost,
    RecordsFailed,
    RecordsMissed,
    MirrorRecordsSkipped,
    ShareRecordsUnprocessed,
    TimestampRecordsDeletedEarly,
    RecordsDuplicated,
    RecordsReordered,
    UnavailableMsMax,
];

/// The harms that a change may increase, and still be a remedy.
pub(crate) const TOLERABLE: [MetricId; 3] = [RecordsDuplicated, RecordsReordered, UnavailableMsMax];

/// The metrics of reports, the most serious first.
///
/// A loss has no warning here, because it violates a guarantee.
#[rustfmt::skip]
pub static MAIN_METRICS: &[MainMetric] = &[
    metric(RecordsLost).above(0.0),
    metric(RecordsReadThenLost).above(0.0),
    metric(TimestampRecordsDeletedEarly).above(0.0).warns("retention deleted {} early", &[]),
    metric(MirrorTasksFailed).above(0.0).warns("a mirror failed", &[]),
    metric(TooLargeErrors).above(0.0),
    metric(MirrorBacklogLast).with_any(MirrorTasksBehind)
        .warns("mirroring ended with a backlog of {}", &[MirrorBacklogMax, MirrorBacklogGrowthPerS, MirrorPartitionsBehind]),
    metric(ShareBacklogLast).with_any(ShareGroupsBehind)
        .warns("share groups ended with a backlog of {}", &[ShareBacklogMax, ShareBacklogGrowthPerS]),
    metric(MirrorRecordsSkipped).above(0.0).warns("mirroring skipped {}", &[]),
    metric(ShareRecordsUnprocessed).above(0.0).warns("share groups never completed {}", &[]),
    metric(LagRecordsUnread).above(0.0).warns("{} had no mirror", &[]),
    metric(MirrorRecordsDuplicated).above(0.0).warns("mirroring copied {} twice", &[]),
    metric(TimestampRecordsRejected).above(0.0),
    metric(RecordsExpiredUnread).above(0.0).only_if(has_consumers)
        .warns("retention deleted {} that a consumer had not read", &[RecordsMissed]),
    metric(RecordsMissed).above(0.0).only_if(skips_beyond_retention).warns("consumers skipped {} in all", &[]),
    metric(TimestampRecordsKeptLate).above(0.0),
    metric(TimestampAheadMsMax).above(HOUR_MS).warns("a stored timestamp was ahead by {}", &[]),
    metric(TimestampBehindMsMax).above(HOUR_MS).warns("a stored timestamp was behind by {}", &[]),
    metric(CatchUpBytesLast).above(0.0).only_if(has_limits),
    metric(RecordsPending).above(0.0),
    metric(UnavailableMsMax).above(0.0).warns("a partition had an outage of {}", WAITS),
    metric(RecordsFailed).above(0.0)
        .warns("{} failed", &[RequestsFailed, TooLargeErrors, TimestampRecordsRejected, TimestampBatchesRejected]),
    metric(LeaderlessAtEnd).above(0.0).warns("{} ended without a leader", &[LeaderlessMsMax]).counting("partition"),
    metric(BrokerTimeouts).above(0.0),
    metric(BrokersNotBack).above(0.0).warns("{} never came back after a restart", &[]).counting("broker"),
    metric(NetworkFullMsMax).above(0.0),
    metric(DiskFullMsMax).above(0.0),
    metric(SocketBufferFullMsMax).above(0.0),
    metric(RecordsDuplicated).above(0.0).only_if(has_duplicates_beyond_mirrors).warns("producers wrote {} twice", &[]),
    metric(RecordsReordered).above(0.0).warns("producers wrote {} out of order", &[]),
    metric(LeaderlessMsMax).above(0.0).only_if(is_leaderless_beyond_outages)
        .warns("a partition had no leader for {}", &[]),
    metric(ConsumerGapMsMax).above(LONG_GAP_MS).only_if(pauses_beyond_outages)
        .warns("a consumer got no records for {}", &[ConsumerBehindMsMax]),
    metric(ConsumerBehindMsMax).above(0.0).only_if(ends_with_consumer_behind)
        .warns("a consumer was behind for {}", &[ConsumerLagMax, ConsumerCaughtUpMs]),
    metric(UnderMinIsrClockMs).above(0.0),
    metric(IsrFlaps).above(0.0),
    metric(IsrStayedOut).above(0.0),
    metric(IsrLeftAtEnd).above(0.0),
    metric(MirrorBacklogMax),
    metric(ShareBacklogMax),
    metric(MirrorThroughputPerS),
    metric(ShareThroughputPerS),
    metric(UnderReplicatedClockMs),
    metric(IsrShrinks),
    metric(IsrExpands),
    metric(IsrShrinkFirstMs),
    metric(LeaderChanges),
    metric(RecoveryMs),
    metric(ProduceLatencyP99Ms),
    metric(RecordsAppended),
    metric(LagMessagesMax),
];
