//! The metrics of a run: one table for expectations, `summary.csv` and the documentation.
//!
//! A name ends in its unit, such as `_ms` or `_per_s`. A metric without a unit is a count.
//! Names are for users. Code uses [`MetricId`], and a row declares all of its metric's behaviour.
//!
//! A [`Metric`] is one row of the table in `table.rs`. It computes a [`MetricReading`] from the summary of a run: a
//! value, and how certain that value is. Its [`Premise`] says whether the run had anything to measure.

mod read;
mod table;

use std::fmt;

pub use table::{METRICS, MetricId};

use super::{LimitKind, ReadAt, RunSummary};
use crate::spec::ClusterSpec;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// The unit of a [`Metric`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MetricUnit {
    /// A whole number.
    Count,
    /// A count that is shown as a size.
    Bytes,
    /// Milliseconds of virtual time, exact to the nanosecond.
    Milliseconds,
    /// Milliseconds since the start of the run, which are shown as a point in time.
    Moment,
    /// A rate per second of virtual time.
    PerSecond,
}

impl MetricUnit {
    /// Returns `count`, `ms` or `1/s`.
    pub fn name(self) -> &'static str {
        match self {
            MetricUnit::Count | MetricUnit::Bytes => "count",
            MetricUnit::Milliseconds | MetricUnit::Moment => "ms",
            MetricUnit::PerSecond => "1/s",
        }
    }
}

/// The value of a metric in one run.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum MetricValue {
    /// A whole number, for [`MetricUnit::Count`] and [`MetricUnit::Bytes`].
    Count(i64),
    /// Nanoseconds, for [`MetricUnit::Milliseconds`].
    Nanos(u64),
    /// Whole milliseconds, for a metric in [`MetricUnit::Milliseconds`] that can exceed the length of any
    /// run.
    Millis(i64),
    /// A finite rate, for [`MetricUnit::PerSecond`].
    PerSecond(f64),
}

impl MetricValue {
    /// Returns the number in the metric's unit, for statistics and plots. Counts and nanoseconds above
    /// 2^53 lose their last digits.
    pub fn as_f64(self) -> f64 {
        match self {
            MetricValue::Count(count) | MetricValue::Millis(count) => count as f64,
            MetricValue::Nanos(nanos) => nanos as f64 / NANOS_PER_MILLI as f64,
            MetricValue::PerSecond(rate) => rate,
        }
    }
}

/// Writes the number in the metric's unit. Milliseconds keep all significant decimals, and rates
/// have three.
impl fmt::Display for MetricValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            MetricValue::Count(count) | MetricValue::Millis(count) => fmt::Display::fmt(&count, f),
            MetricValue::Nanos(nanos) => {
                let whole = nanos / NANOS_PER_MILLI;
                let fraction = nanos % NANOS_PER_MILLI;
                let text = format!("{whole}.{fraction:06}");
                f.pad(text.trim_end_matches('0').trim_end_matches('.'))
            }
            MetricValue::PerSecond(rate) => f.pad(&format!("{rate:.3}")),
        }
    }
}

/// A condition that a run must meet for a metric to be meaningful. For example, "no ISR shrinks"
/// proves nothing if no ISR check ran.
#[derive(Clone, Copy, Debug)]
pub struct Premise {
    /// The premise as a sentence without a full stop.
    pub sentence: &'static str,
    /// Returns whether a run met the premise.
    pub holds: fn(&RunSummary) -> bool,
}

impl Premise {
    /// The weakest premise: the run handled any event.
    pub const RAN: Premise = Premise {
        sentence: "the run handled events",
        holds: |summary| summary.events > 0,
    };

    /// A periodic ISR check had a follower to check.
    pub const ISR_CHECKED: Premise = Premise {
        sentence: "a leader looked for slow followers in its ISR",
        holds: |summary| summary.exercised.isr_checks > 0,
    };
    const TIME_TO_REJOIN: Premise = Premise {
        sentence: "a leader looked for slow followers in its ISR, and each removed replica had a second to rejoin",
        holds: |summary| summary.exercised.isr_checks > 0 && summary.replicas_left_at_end == 0,
    };
    const FOLLOWED: Premise = Premise {
        sentence: "a leader looked for slow followers in its ISR, or a replica outside the ISR fetched or was elected",
        holds: |summary| {
            summary.exercised.isr_checks + summary.exercised.join_attempts + summary.flaps > 0
        },
    };
    /// A replica outside the ISR fetched.
    pub const JOIN_ATTEMPTED: Premise = Premise {
        sentence: "a replica outside the ISR fetched",
        holds: |summary| summary.exercised.join_attempts > 0,
    };

    const REQUESTED: Premise = Premise {
        sentence: "a producer had a request to send",
        holds: |summary| summary.requests > 0,
    };
    const WAITED: Premise = Premise {
        sentence: "a producer offered a valid record, and its wait was observed",
        holds: |summary| summary.history.outages.is_measured,
    };
    const APPLICATION_WAITED: Premise = Premise {
        sentence: "a producer other than a mirror's offered a valid record, and its wait was observed",
        holds: |summary| {
            let outages = &summary.history.outages;
            outages.is_measured && outages.has_application_records
        },
    };
    const ACKNOWLEDGED: Premise = Premise {
        sentence: "a produce request succeeded",
        holds: |summary| summary.requests_acked > 0,
    };
    /// Stored records come from requests that succeeded before the run.
    const WRITTEN: Premise = Premise {
        holds: |summary| summary.requests_acked + summary.history.records.stored > 0,
        ..Premise::ACKNOWLEDGED
    };
    const APPENDED: Premise = Premise {
        sentence: "a leader appended a record",
        holds: |summary| summary.records_appended > 0,
    };

    const TIMESTAMPS_CHECKED: Premise = Premise {
        sentence: "a leader checked the timestamps of a batch",
        holds: |summary| {
            summary.timestamps.batches_accepted + summary.timestamps.batches_rejected > 0
        },
    };
    const TIMESTAMPS_STORED: Premise = Premise {
        sentence: "a leader stored a batch with timestamps",
        holds: |summary| summary.timestamps.batches_accepted > 0,
    };
    const APPEND_TIME_STORED: Premise = Premise {
        sentence: "a leader stored a LogAppendTime",
        holds: |summary| summary.timestamps.records_overwritten > 0,
    };
    const RETENTION_CHECKED: Premise = Premise {
        sentence: "retention checked a log with records",
        holds: |summary| summary.timestamps.retention_checks > 0,
    };
    const RETENTION_DUE: Premise = Premise {
        sentence: "a record became due for deletion",
        holds: |summary| summary.timestamps.records_due > 0,
    };

    const HAD_RECORDS: Premise = Premise {
        sentence: "a log had a record",
        holds: |summary| summary.records_appended + summary.history.records.stored > 0,
    };
    const REPLICATED: Premise = Premise {
        sentence: "a log had a record, and a leader handled a fetch",
        holds: |summary| (Premise::HAD_RECORDS.holds)(summary) && summary.fetches > 0,
    };

    const NETWORK_LIMITED: Premise = Premise {
        sentence: "a network card or a link between racks had a limited bandwidth",
        holds: |summary| summary.resources_of(LimitKind::Network).next().is_some(),
    };
    const DISK_LIMITED: Premise = Premise {
        sentence: "a disk had a limited throughput",
        holds: |summary| summary.resources_of(LimitKind::Disk).next().is_some(),
    };
    const LIMITED: Premise = Premise {
        sentence: "a resource had a limit",
        holds: |summary| !summary.resources.is_empty(),
    };
    const THROTTLED: Premise = Premise {
        sentence: "a replica was throttled, and a leader handled a fetch",
        holds: |summary| summary.exercised.has_throttle && summary.fetches > 0,
    };

    const MIRROR_LOADED: Premise = Premise {
        sentence: "a mirror had a record to copy",
        holds: |summary| {
            summary
                .lag
                .mirrors()
                .any(|mirror| mirror.backlog.had_records())
        },
    };
    const GROUP_LOADED: Premise = Premise {
        sentence: "a share group had a record to process",
        holds: |summary| {
            summary
                .lag
                .share_groups()
                .any(|group| group.backlog.had_records())
        },
    };
    /// The lag of a mirror or share group was sampled.
    pub const LAG: Premise = Premise {
        sentence: "the lag of a mirror or share group was checked",
        holds: |summary| !summary.lag.readers.is_empty(),
    };
    const LAG_REPORTED: Premise = Premise {
        sentence: "the formula reported a lag",
        holds: |summary| summary.lag.reported().max.is_some(),
    };

    const CONSUMED: Premise = Premise {
        sentence: "a consumer read a record",
        holds: |summary| summary.history.reads.read > 0,
    };
    const WANTED_RECORDS: Premise = Premise {
        sentence: "a consumer read a record, or retention deleted one that it wanted",
        holds: |summary| summary.history.reads.read + summary.history.reads.expired > 0,
    };
}

/// The result of a metric in one run, as expectations compare it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MetricReading {
    /// Tables and expectations use the same value.
    Exact(MetricValue),
    /// The value so far of a gauge that would rise further in a longer run.
    Rising(MetricValue),
    /// A result that can miss some periods. A limit between the two values is not tested.
    ///
    /// For example, a partition has no leader for 10 s, but gets a record only 3 s before the end of that time. The
    /// outage's `value` is 3 s, and `with_missed` is 10 s. A limit of 5 s is then not tested.
    Observed {
        /// The value in tables.
        value: MetricValue,
        /// The value if the load had missed no [impaired](crate::history::Outages::impaired) period.
        with_missed: MetricValue,
        /// The longest period that the value ignores. A limit above 0 and below this is not tested either.
        ignored_ns: u64,
        /// Whether the value includes a wait that never ended.
        has_open_wait: bool,
    },
    /// A result of the reports of a lag, although some backlog had no report.
    Partial {
        /// The value of the reports, which tables show. It is a lower bound.
        value: MetricValue,
        /// The value if that backlog counts too.
        with_unreported: MetricValue,
    },
    /// The time until an event that has not happened yet. Tables have no value.
    Unfinished {
        /// The lower bound: how long the run has waited for the event.
        so_far_ns: u64,
        /// The `broker.id` of a broker that the event needs, and that never returns.
        missing_broker: Option<i32>,
    },
    /// A latency that looks shorter because some records were never acknowledged.
    Unacknowledged {
        /// The value in tables; `None` if no wait was measured.
        measured_ns: Option<u64>,
        /// The value that counts against a limit; `None` exceeds every limit.
        counted_ns: Option<u64>,
        /// The longest period that the load missed. A limit below it is not tested.
        missed_ns: u64,
    },
}

/// How readily reports show a metric. The more prominent variant sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Prominence {
    /// A summary can show it without being asked.
    Main,
    /// A summary shows it only if an expectation or `--plot` names it.
    Detail,
}

/// The statistic that represents a metric over several seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverSeeds {
    /// The mean, with its confidence interval. Reports show a loss by its maximum instead.
    Mean,
    /// The largest value, for a metric that is itself a maximum.
    Max,
}

/// The part of a cluster that a metric is about. Tables omit the metrics of missing parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Component {
    /// Brokers and their load.
    Brokers,
    /// The controller's view of leaders, ISRs and brokers.
    Controller,
    /// Consumers, including those of mirrors.
    Consumers,
    /// MirrorMaker 2 connectors.
    Mirrors,
    /// Share groups (KIP-932).
    ShareGroups,
    /// Mirrors or share groups.
    Readers,
    /// The formulas for the lag of those readers. [`RunSummary::select`] chooses one for such a metric.
    Formulas,
    /// Topics that track timestamps. [`RunSummary::select`] restricts such a metric to one topic.
    Timestamps,
    /// Limited bandwidth, or a throttle.
    Limits,
}

impl Component {
    /// Whether the cluster has this part.
    pub fn is_in(self, spec: &ClusterSpec) -> bool {
        match self {
            Self::Brokers | Self::Controller => true,
            Self::Consumers => !spec.consumers.is_empty(),
            Self::Mirrors => !spec.lag.mirrors.is_empty(),
            Self::ShareGroups => !spec.lag.share_groups.is_empty(),
            Self::Readers | Self::Formulas => {
                Self::Mirrors.is_in(spec) || Self::ShareGroups.is_in(spec)
            }
            Self::Timestamps => spec.topics.iter().any(|topic| topic.timestamps.is_some()),
            Self::Limits => spec.has_limits(),
        }
    }
}

/// How `isrlab reproduce` judges a metric. A build may always do better than a scenario expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnRealBrokers {
    /// Real runs give the metric no value, so its expectations are not tested.
    Unobserved,
    /// A lower value is better.
    Harm,
    /// A higher value is better.
    Benefit,
}

/// A named number that is computed from a [`RunSummary`].
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// The metric's name in code.
    pub id: MetricId,
    /// The name in scenarios and as a column of `summary.csv`.
    pub name: &'static str,
    /// The name in reports and figures, in plain words.
    pub label: &'static str,
    /// Whether summaries can show it without being asked.
    pub prominence: Prominence,
    /// The unit in which its values are written and compared.
    pub unit: MetricUnit,
    /// How grids and figures combine its values.
    pub over_seeds: OverSeeds,
    /// When its value and its premise are read.
    pub read_at: ReadAt,
    /// The part of a cluster without which the metric does not apply.
    pub needs: Component,
    /// Whether real runs measure the metric, and which direction is better.
    pub on_real_brokers: OnRealBrokers,
    /// The condition that a run must meet, or else expectations on the metric are not tested.
    premise: Premise,
    /// Computes the value, with the functions in `read.rs`.
    read: fn(&RunSummary) -> Option<MetricReading>,
    /// The description for users, in whole sentences.
    pub doc: &'static str,
}

impl MetricId {
    /// The metrics that count failed writes.
    pub const FAILURES: &[MetricId] = &[
        Self::RecordsFailed,
        Self::RequestsFailed,
        Self::TooLargeErrors,
        Self::TimestampBatchesRejected,
        Self::TimestampRecordsRejected,
    ];

    /// The metrics that can be below 0.
    pub const SIGNED: &[MetricId] = &[
        Self::TimestampAheadMsMax,
        Self::TimestampBehindMsMax,
        Self::ReportedLagLast,
        Self::ReportedLagMin,
        Self::ReportedLagMax,
        Self::MirrorBacklogGrowthPerS,
        Self::ShareBacklogGrowthPerS,
    ];

    /// Returns the metric's row in [`METRICS`].
    pub fn metric(self) -> &'static Metric {
        &METRICS[self as usize]
    }
}

impl Metric {
    /// Looks up an exact name from the user's input.
    pub fn find(name: &str) -> Option<&'static Metric> {
        METRICS.iter().find(|metric| metric.name == name)
    }

    /// Reads the metric from the summary of a settled run; `None` if the run had nothing to measure.
    pub fn reading(&self, summary: &RunSummary) -> Option<MetricReading> {
        (self.read)(summary.at(self.read_at))
    }

    /// Reads a metric of the end of the load again, after the run has settled. `None` for other metrics, and for
    /// those that need the load: a rate falls without it, and a formula can keep its last lag while the backlog drains.
    pub fn reading_after_load(&self, summary: &RunSummary) -> Option<MetricReading> {
        let has_settled = summary.end_of_load.is_some();
        let needs_load = self.unit == MetricUnit::PerSecond
            || matches!(
                self.id,
                MetricId::ReportedLagAboveMax | MetricId::ReportedLagWrongMs
            );
        if has_settled && self.read_at == ReadAt::EndOfLoad && !needs_load {
            (self.read)(summary)
        } else {
            None
        }
    }

    /// Returns the value for tables; `None` if undefined, such as the time of an event that never happened.
    pub fn value(&self, summary: &RunSummary) -> Option<MetricValue> {
        match self.reading(summary)? {
            MetricReading::Exact(value)
            | MetricReading::Rising(value)
            | MetricReading::Observed { value, .. }
            | MetricReading::Partial { value, .. } => Some(value),
            MetricReading::Unfinished { .. } => None,
            MetricReading::Unacknowledged { measured_ns, .. } => {
                measured_ns.map(MetricValue::Nanos)
            }
        }
    }

    /// Whether its value includes a wait that never ended.
    pub fn has_open_wait(&self, summary: &RunSummary) -> bool {
        matches!(
            self.reading(summary),
            Some(MetricReading::Observed {
                has_open_wait: true,
                ..
            })
        )
    }

    /// Returns the sentence of its [`Premise`] if the run did not meet it, under load or after it had settled.
    pub fn unmet_premise(&self, summary: &RunSummary) -> Option<&'static str> {
        let Premise { sentence, holds } = self.premise;
        if holds(summary.at(self.read_at)) && holds(summary) {
            None
        } else {
            Some(sentence)
        }
    }
}

#[cfg(test)]
mod tests;
