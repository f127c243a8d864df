//! Records samples, lags and timestamps as thinned series.

use super::thin::Thinner;
use super::{LagRule, LagSeries, PartitionRecording, ReplicaSeries, Samples, StampSeries, Steps};
use crate::table::timestamps::{fault_of, made};
use isrlab_sim::cluster::clock::ClockSpec;
use isrlab_sim::cluster::{
    BatchOutcome, LocalRoleChange, IsrChange, IsrChangeKind, LagSample, LeaderChange, ReplicaSample, Sample,
    TimestampCheck,
};
use isrlab_sim::protocol::timestamp::{NO_TIMESTAMP, TimestampPolicy, TimestampType};

/// A leader that learns of its successor within this time is not reported as stale, nanoseconds.
const STALE_NS: u64 = 100_000_000;

struct SampleState {
    at: u64,
    leader: i32,
    leo: i64,
    hw: i64,
    replicas: Vec<ReplicaSample>,
}

/// Records the samples and the ISR of one partition.
pub struct PartitionRecorder {
    /// By replica.
    brokers: Vec<i32>,
    isr: Vec<Vec<(u64, Option<bool>)>>,
    leader: Option<i32>,
    /// The controller's choice of the leader.
    elected: Option<i32>,
    /// Brokers that believe that they lead, and since when they are wrong.
    believers: Vec<(i32, Option<u64>)>,
    samples: Thinner<SampleState, 2>,
    recording: PartitionRecording,
}

impl PartitionRecorder {
    pub fn new(brokers: &[i32], samples_max: usize) -> Self {
        PartitionRecorder {
            brokers: brokers.to_vec(),
            isr: vec![vec![(0, Some(true))]; brokers.len()],
            leader: None,
            elected: brokers.first().copied(),
            believers: brokers.iter().take(1).map(|&first| (first, None)).collect(),
            samples: Thinner::new(samples_max),
            recording: PartitionRecording::default(),
        }
    }

    pub fn changes(&self) -> u64 {
        self.recording.changes()
    }

    pub fn isr_changed(&mut self, change: &IsrChange) {
        let at = change.at.as_nanos();
        let joined = change.kind == IsrChangeKind::Expand;
        for replica in &change.replicas {
            self.member(replica.slot, at, Some(joined));
        }
        let changed = change.replicas.len() as u64;
        if joined {
            self.recording.expands += changed;
        } else {
            self.recording.shrinks += changed;
            self.recording.first_shrink_ns.get_or_insert(at);
        }
    }

    pub fn leader_changed(&mut self, change: &LeaderChange) {
        self.elected = change.to;
        self.review_believers(change.at.as_nanos(), |broker| Some(broker) != change.to);
    }

    pub fn role_changed(&mut self, belief: &LocalRoleChange) {
        let elected = self.elected;
        let goes_on = |broker| belief.leads || broker != belief.broker;
        if self.believers.iter().all(|&(broker, _)| broker != belief.broker) {
            self.believers.push((belief.broker, None));
        }
        self.review_believers(belief.at.as_nanos(), |broker| goes_on(broker) && Some(broker) != elected);
        self.believers.retain(|&(broker, _)| goes_on(broker));
    }

    fn review_believers(&mut self, at: u64, is_stale: impl Fn(i32) -> bool) {
        for (broker, since) in &mut self.believers {
            if is_stale(*broker) {
                since.get_or_insert(at);
            } else if let Some(from) = since.take().filter(|&from| at.saturating_sub(from) >= STALE_NS) {
                self.recording.stale_leaders.push((from, at, *broker));
            }
        }
    }

    fn member(&mut self, slot: usize, at: u64, is_in: Option<bool>) {
        let Some(isr) = self.isr.get_mut(slot) else { return };
        match isr.last_mut() {
            Some((_, known)) if *known == is_in => {}
            // A change at the very start replaces the assumption that every replica is in sync.
            Some(last) if last.0 == at => last.1 = is_in,
            _ => isr.push((at, is_in)),
        }
    }

    pub fn sampled(&mut self, sample: &Sample<'_>) {
        let at = sample.at.as_nanos();
        // An election changes the ISR without an ISR change.
        for (slot, replica) in sample.replicas.iter().enumerate() {
            self.member(slot, at, (replica.is_assigned || replica.in_isr).then_some(replica.in_isr));
        }
        let before = self.leader.replace(sample.leader);
        self.recording.elections += u64::from(before.is_some_and(|before| before != sample.leader));
        let longest = sample.replicas.iter().filter_map(|replica| replica.lag_ms).max();
        let most = sample.replicas.iter().map(|replica| replica.lag_messages).max();
        self.samples.push([longest, most].map(|lag| lag.map(|lag| lag as f64)), || SampleState {
            at,
            leader: sample.leader,
            leo: sample.leo,
            hw: sample.high_watermark,
            replicas: sample.replicas.to_vec(),
        });
    }

    pub fn finish(mut self, end_ns: u64, steps: Steps, keeps_samples: bool) -> PartitionRecording {
        self.review_believers(end_ns, |_| false);
        let (samples, total) = if keeps_samples { self.samples.finish() } else { Default::default() };
        let replicas = self.brokers.into_iter().zip(self.isr).enumerate().map(|(slot, (broker, isr))| {
            let of = samples.iter().filter_map(|sample| sample.replicas.get(slot));
            ReplicaSeries {
                broker,
                log: of.clone().map(|replica| (replica.leo, replica.high_watermark)).collect(),
                lag_messages: of.clone().map(|replica| replica.lag_messages).collect(),
                lag_ms: of.map(|replica| replica.lag_ms).collect(),
                isr,
            }
        });
        let samples = Samples {
            replicas: replicas.collect(),
            at: samples.iter().map(|sample| sample.at).collect(),
            leader: samples.iter().map(|sample| sample.leader).collect(),
            leo: samples.iter().map(|sample| sample.leo).collect(),
            hw: samples.iter().map(|sample| sample.hw).collect(),
            total,
        };
        PartitionRecording { samples, steps, ..self.recording }
    }
}

/// Records the lag of one mirror or share group, as every rule reports it.
pub struct LagRecorder {
    series: LagSeries,
    /// The sample under way: its time, the truth, and what each rule reported.
    open: Option<(u64, i64, Vec<Option<i64>>)>,
    points: Thinner<(u64, i64, Vec<Option<i64>>), 2>,
}

impl LagRecorder {
    pub fn new(actor: &str, partition: String, points_max: usize) -> Self {
        let series = LagSeries { actor: actor.to_owned(), partition, ..LagSeries::default() };
        LagRecorder { series, open: None, points: Thinner::new(points_max) }
    }

    pub fn is_of(&self, sample: &LagSample<'_>) -> bool {
        self.series.actor == sample.actor
    }

    pub fn sampled(&mut self, sample: &LagSample<'_>) {
        let at = sample.at.as_nanos();
        if self.open.as_ref().is_some_and(|(open, ..)| *open != at) {
            self.close();
        }
        let known = self.series.rules.iter().position(|known| known.rule == sample.rule);
        let index = known.unwrap_or_else(|| {
            self.series.rules.push(LagRule { rule: sample.rule.to_owned(), ..LagRule::default() });
            self.series.rules.len() - 1
        });
        let rule = &mut self.series.rules[index];
        match sample.reported {
            None => rule.unknown += 1,
            Some(reported) => rule.wrong += u64::from(reported != sample.truth),
        }
        let (_, _, reported) = self.open.get_or_insert((at, sample.truth, Vec::new()));
        reported.resize(reported.len().max(index + 1), None);
        reported[index] = sample.reported;
    }

    fn close(&mut self) {
        let Some(point) = self.open.take() else { return };
        let errors = point.2.iter().flatten().map(|reported| (reported - point.1) as f64);
        let scores = [errors.clone().reduce(f64::max), errors.map(|error| -error).reduce(f64::max)];
        self.points.push(scores, || point);
    }

    pub fn finish(mut self) -> LagSeries {
        self.close();
        let (points, total) = self.points.finish();
        let mut series = self.series;
        for (index, rule) in series.rules.iter_mut().enumerate() {
            rule.reported = points.iter().map(|point| point.2.get(index).copied().flatten()).collect();
        }
        series.at = points.iter().map(|point| point.0).collect();
        series.truth = points.iter().map(|point| point.1).collect();
        series.total = total;
        series
    }
}

struct Stamp {
    at: u64,
    made: u64,
    stored: Option<i64>,
    sent: Option<i64>,
    is_rejected: bool,
    fault: usize,
}

/// Records the timestamps of one partition.
pub struct StampRecorder {
    pub partition: usize,
    series: StampSeries,
    points: Thinner<Stamp, 3>,
}

impl StampRecorder {
    pub fn new(partition: usize, name: String, policy: &TimestampPolicy, points_max: usize) -> Self {
        let limits = [(policy.limits.before_max, -1), (policy.limits.after_max, 1)];
        let checks = policy.timestamp_type == TimestampType::CreateTime;
        let limits = limits.into_iter().filter(|(limit, _)| checks && *limit < i64::MAX);
        let series = StampSeries {
            partition: name,
            policy: policy.to_string(),
            limits: limits.map(|(limit, sign)| sign * limit).collect(),
            ..StampSeries::default()
        };
        StampRecorder { partition, series, points: Thinner::new(points_max) }
    }

    pub fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {
        for (index, record) in batch.batch.records.iter().enumerate() {
            let made = made(batch, index);
            let off = |time: i64| {
                (time != NO_TIMESTAMP).then(|| time.saturating_sub(ClockSpec::default().read_ms(made)))
            };
            let (stored, fault) = match batch.outcome {
                BatchOutcome::Appended(stored) => (off(stored.timestamp(record)), String::new()),
                BatchOutcome::Rejected(error) => {
                    let name = error.produce_error().name();
                    let what = fault_of(error, index).unwrap_or("another record of its batch");
                    (None, format!("{name}: {what}"))
                }
            };
            let is_rejected = matches!(batch.outcome, BatchOutcome::Rejected(_));
            let faults = &mut self.series.faults;
            let fault = faults.iter().position(|known| *known == fault).unwrap_or_else(|| {
                faults.push(fault);
                faults.len() - 1
            });
            self.series.rejected += u64::from(is_rejected);
            let sent = off(record.timestamp);
            let shown = stored.or(sent).map(|off| off as f64);
            self.points.push([shown, shown.map(|off| -off), is_rejected.then_some(1.0)], || Stamp {
                at: batch.at.as_nanos(),
                made: made.as_nanos(),
                stored,
                sent,
                is_rejected,
                fault,
            });
        }
    }

    pub fn finish(self) -> StampSeries {
        let (points, total) = self.points.finish();
        StampSeries {
            at: points.iter().map(|point| point.at).collect(),
            made: points.iter().map(|point| point.made).collect(),
            stored: points.iter().map(|point| point.stored).collect(),
            sent: points.iter().map(|point| point.sent).collect(),
            is_rejected: points.iter().map(|point| point.is_rejected).collect(),
            fault: points.iter().map(|point| point.fault).collect(),
            total,
            ..self.series
        }
    }
}
