//! Computes the metrics of a run a second time: from its events, and from their sentences in the reference.
//!
//! This code keeps every record and every change, and shares nothing with the simulator's statistics.
//! `cluster.rs` rebuilds the logs and roles. Each other file has one group of metrics.

mod changes;
mod cluster;
mod consumers;
mod health;
mod logs;
mod outages;
mod periods;
mod readers;
mod records;
mod replicas;
mod spans;

use std::collections::BTreeMap;

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::metric::{Component, MetricReading};
use isrlab_sim::summary::{MetricId, ReadAt, RunSummary, Subset};

use changes::Changes;
use cluster::Cluster;
use consumers::Consumers;
use health::Health;
pub(crate) use outages::Wait;
use readers::Readers;
use records::Records;
use replicas::Replicas;
pub(crate) use spans::Refuter;

/// The second computation's result for one metric, in the metric's unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Expected {
    /// Both ends are included. They differ only where the sentence allows an error, or the events lack a detail.
    Between(f64, f64),
    /// The event that the metric times has not happened, after this many milliseconds.
    Unfinished(f64),
    /// The run had nothing to measure.
    NoValue,
}

fn count(value: impl TryInto<i64>) -> Expected {
    let value = value.try_into().ok().unwrap() as f64;
    Expected::Between(value, value)
}

fn millis(time: SimDuration) -> f64 {
    time.as_nanos() as f64 / 1e6
}

fn time(length: SimDuration) -> Expected {
    Expected::Between(millis(length), millis(length))
}

fn moment(at: SimTime) -> Expected {
    time(at - SimTime::ZERO)
}

type Values = BTreeMap<MetricId, Expected>;

/// A metric on which the two computations disagree.
#[derive(Debug)]
pub(crate) struct Difference {
    pub metric: MetricId,
    /// The distance between the two in the metric's unit. It is infinite if only one has a value.
    pub error: f64,
    pub text: String,
}

/// The result of [`Naive::compare`].
pub(crate) struct Comparison {
    /// The metrics that had a value above 0.
    pub positive: Vec<MetricId>,
    pub differences: Vec<Difference>,
    /// Whether the lags and backlogs were left out, because the events lack a log start offset.
    pub omits_readers: bool,
}

/// Follows one run, and computes its metrics.
pub(crate) struct Naive<'a> {
    spec: &'a ClusterSpec,
    /// The time of the latest event.
    now: SimTime,
    cluster: Cluster,
    changes: Changes,
    health: Health,
    replicas: Replicas,
    records: Records,
    consumers: Consumers,
    readers: Readers,
    at_end_of_load: Option<Values>,
}

/// Makes a run report each check of its lags, for each partition. That changes no metric.
pub(crate) fn sample_every_check(spec: &mut ClusterSpec) {
    spec.lag.sample_interval = spec.lag.check_interval;
    spec.lag.partition_interval = SimDuration::ZERO;
}

impl<'a> Naive<'a> {
    /// `spec` must have been passed to [`sample_every_check`].
    pub(crate) fn new(spec: &'a ClusterSpec) -> Self {
        let cluster = Cluster::new(spec);
        let mut naive = Naive {
            spec,
            now: SimTime::ZERO,
            changes: Changes::default(),
            health: Health::new(spec),
            replicas: Replicas::new(spec),
            records: Records::new(spec),
            consumers: Consumers::new(spec, &cluster),
            readers: Readers::new(spec, &cluster),
            cluster,
            at_end_of_load: None,
        };
        naive
            .consumers
            .start(&naive.cluster, &naive.records, SimTime::ZERO);
        naive.measure();
        naive
    }

    /// Reads the partitions that have changed. A handler's events are one step, so this comes between two handlers.
    fn measure(&mut self) {
        for partition in self.cluster.take_changed() {
            let (cluster, now) = (&self.cluster, self.now);
            self.health.measure(self.spec, cluster, partition, now);
            self.replicas.measure(cluster, partition, now);
            self.consumers.measure(cluster, partition, now);
            self.readers.measure(cluster, partition, now);
        }
    }

    /// Returns the metrics of a run that ends at `end`.
    fn values(&self, end: SimTime) -> Values {
        let mut values = Values::new();
        let outages = self.add_record_values(&mut values, end, |_| true);
        self.records
            .add_totals(&mut values, self.spec, &self.cluster, end);
        self.changes.add(&mut values, &self.cluster, end);
        self.health.add(&mut values, self.spec, &outages, end);
        // Whether an outage has ended without a later record is a verdict, and no metric.
        if outages::ends_late(self.spec, &self.waits(end)) {
            values.remove(&MetricId::RecoveryAfterFaultsMs);
        }
        self.replicas.add(&mut values, self.spec, end);
        self.consumers
            .add(&mut values, self.spec, &self.cluster, end);
        values
    }

    /// Returns the metrics that are read at the end of the load, which must be now.
    fn values_under_load(&self) -> Values {
        let mut values = self.values(self.spec.end_of_load());
        self.readers.add(&mut values, self.spec, &self.cluster);
        values.retain(|id, _| id.metric().read_at == ReadAt::EndOfLoad);
        values
    }

    /// Adds the metrics of the records of the producers that `is_selected`. Returns their outages.
    fn add_record_values(
        &self,
        values: &mut Values,
        end: SimTime,
        is_selected: impl Fn(u32) -> bool,
    ) -> periods::Periods {
        self.records.add(values, &self.cluster, &is_selected);
        let mut waits = self.waits(end);
        waits.retain(|wait| is_selected(wait.stream.producer));
        outages::add(
            values,
            self.spec,
            &waits,
            &self.health.blocked(self.spec.outage_threshold, end),
        )
    }

    /// Returns the wait of each valid record.
    pub(crate) fn waits(&self, end: SimTime) -> Vec<Wait> {
        outages::waits(self.spec, &self.records, end)
    }

    /// Returns when the oldest lost record was offered.
    pub(crate) fn first_lost_offer(&self) -> Option<SimTime> {
        self.records.first_lost_offer(&self.cluster)
    }

    /// Compares the metrics with those of the run that it has observed: at the end of the load, after the run has
    /// settled, and for each producer.
    pub(crate) fn compare(mut self, summary: &RunSummary) -> Comparison {
        self.measure();
        let end = SimTime::from_nanos(summary.duration_ns);
        let mut settled = self.values(end);
        self.records.add_stored(&mut settled, &self.cluster);
        let under_load = self.at_end_of_load.take();
        let under_load = under_load.unwrap_or_else(|| self.values_under_load());

        let mut differences = std::mem::take(&mut self.readers.differences);
        differences.extend(compare(&under_load, summary, "under load"));
        let after_load = RunSummary {
            end_of_load: None,
            ..summary.clone()
        };
        differences.extend(compare(&settled, &after_load, "settled"));

        for (index, producer) in self.spec.producers.iter().enumerate() {
            let mut values = Values::new();
            self.add_record_values(&mut values, end, |other| other as usize == index);
            let own = summary.select(&Subset::Producers(index..index + 1));
            if own.history.has_unknown_losses {
                values.remove(&MetricId::RecordsLost);
                values.remove(&MetricId::RecordsKept);
            }
            differences.extend(compare(&values, &own, &producer.name));
        }

        let omits_readers = self.cluster.has_missed_retention;
        if omits_readers {
            let readers = [
                Component::Consumers,
                Component::Mirrors,
                Component::ShareGroups,
                Component::Formulas,
            ];
            differences.retain(|difference| {
                let metric = difference.metric.metric();
                let is_lag = readers.contains(&metric.needs) && !metric.name.contains("records");
                !is_lag && metric.id != MetricId::LagMessagesMax
            });
        }

        let is_positive = |expected| matches!(expected, Expected::Between(low, _) if low > 0.0);
        let all = under_load.into_iter().chain(settled);
        let positive = all.filter_map(|(id, expected)| is_positive(expected).then_some(id));
        Comparison {
            positive: positive.collect(),
            differences,
            omits_readers,
        }
    }
}

/// Returns the metrics of `summary` that differ from the `values`.
fn compare(values: &Values, summary: &RunSummary, subject: &str) -> Vec<Difference> {
    let mut differences = Vec::new();
    for (&id, &expected) in values {
        let metric = id.metric();
        let found = match (metric.reading(summary), metric.value(summary)) {
            (_, Some(value)) => Expected::Between(value.as_f64(), value.as_f64()),
            (Some(MetricReading::Unfinished { so_far_ns, .. }), _) => {
                Expected::Unfinished(so_far_ns as f64 / 1e6)
            }
            _ => Expected::NoValue,
        };
        let error = match (found, expected) {
            (Expected::Between(value, _), Expected::Between(low, high)) => {
                (low - value).max(value - high)
            }
            (Expected::Unfinished(one), Expected::Unfinished(other)) => (one - other).abs(),
            (Expected::NoValue, Expected::NoValue) => 0.0,
            _ => f64::INFINITY,
        };

        // Half a nanosecond allows for the rounding of a mean.
        if error > 0.6e-6 {
            let name = metric.name;
            differences.push(Difference {
                metric: id,
                error,
                text: format!("{name} ({subject}) is {found:?}, but the events give {expected:?}"),
            });
        }
    }
    differences
}

impl Observer for Naive<'_> {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            states: true,
            messages: true,
            scheduler: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if at > self.now || matches!(event, Event::Scheduled { .. } | Event::Lag(_)) {
            self.measure();
        }
        let end_of_load = self.spec.end_of_load();
        self.consumers
            .start(&self.cluster, &self.records, at.min(end_of_load));
        if at > end_of_load && self.at_end_of_load.is_none() {
            self.at_end_of_load = Some(self.values_under_load());
        }
        self.now = at;
        self.consumers.start(&self.cluster, &self.records, at);

        // These two compare the event with the state before it.
        self.changes.event(at, event);
        self.replicas.event(self.spec, &self.cluster, at, event);
        self.cluster.event(self.spec, event);

        let cluster = &self.cluster;
        self.health.event(self.spec, cluster, at, event);
        self.records.event(self.spec, cluster, at, event);
        self.consumers.event(cluster, &self.records, at, event);
        self.readers.event(self.spec, &mut self.cluster, at, event);
    }
}
