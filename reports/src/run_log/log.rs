//! Collects the events of a run in bounded memory. A [`RunLog`] is an [`Observer`] of the simulator.
//!
//! It always keeps the *changes*, such as elections, and the *bursts* of produce errors. Its `with_*` methods add
//! samples, notable writes and messages. Samples are thinned out as they grow. Any other list stops at its limit,
//! and the log is then *cut*. A *slot* is the index of a replica in its partition's assignment.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use isrlab_protocol::{Offset, TimeMs};
use isrlab_runner::layout::Layout;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Change, Event, Interest, Observer, PartitionIndex, RecordEvent, ReplicaSample, Sample,
    SentMessage,
};
use isrlab_sim::spec::Node;

use super::downsampler::Downsampler;
use super::series::RunSeries;
use super::writes::{LoggedWrite, WriteFilter};

/// The maximum length of each list of events in a [`RunLog`].
/// Logs that share a memory budget divide it, but each gets at least a fifth.
pub const EVENTS_MAX: usize = 500_000;
/// [`EVENTS_MAX`] is divided among at most this many logs.
const SHARING_LOGS_MAX: usize = 5;
// The following limits trade memory for detail in figures.
/// The number of samples that all partitions of all logs share, and the least that one partition gets.
const SAMPLES_BUDGET: usize = 600_000;
const SAMPLES_MIN: usize = 30;
/// The number of points that all logs share for each other series, and the least that one log gets.
const POINTS_BUDGET: usize = 150_000;
const POINTS_MIN: usize = 600;
/// The most points that a partition or another series gets.
const POINTS_MAX: usize = 6_000;
/// The utilisation of a resource is averaged over about this many intervals of a long run.
const UTILISATION_INTERVALS: u64 = 240;
/// Errors that are closer together than this form one burst.
pub(super) const BURST_GAP: SimDuration = SimDuration::from_secs(1);

/// The changes and samples of one run. Lists are sorted by time.
#[derive(Default)]
pub struct RunLog {
    /// The names behind the partition indexes and slots of all other fields.
    pub layout: Arc<Layout>,
    /// The changes of partitions, brokers and faults, up to [`EVENTS_MAX`].
    pub changes: Vec<(SimTime, Change)>,
    pub(crate) bursts: Vec<ErrorBurst>,
    /// The time of the first event that did not fit; see [`EVENTS_MAX`].
    pub(crate) cut_at: Option<SimTime>,
    /// Like `cut_at`, but ignores `writes`, which no incident or figure needs.
    pub(super) changes_cut_at: Option<SimTime>,
    /// The number of logs that share the memory budget; 0 is like 1.
    sharing_logs: usize,
    /// The samples of each partition. Downsampling keeps the highest lags in time and in records.
    pub samples: Vec<Downsampler<PartitionSample, 2>>,
    /// The samples of readers, timestamps and resources. Empty without [`RunLog::with_samples`].
    pub series: RunSeries,
    /// The milliseconds since the controller last heard from each broker, by broker id.
    pub sessions: BTreeMap<i32, Downsampler<(SimTime, TimeMs), 1>>,
    /// The notable events about records. Empty without [`RunLog::with_writes`].
    pub(crate) writes: Vec<LoggedWrite>,
    write_filter: Option<WriteFilter>,
    /// The messages that the [`Window`] selects.
    pub messages: Vec<WindowMessage>,
    pub(super) memberships: Vec<SampledMembership>,
    /// The latest [`SampledMembership::is_in`] of each replica, by partition and slot.
    latest_membership: Vec<Vec<Option<bool>>>,
    window: Option<Window>,
    /// Indexes into `bursts`, by partition and error.
    latest_bursts: BTreeMap<(PartitionIndex, Option<&'static str>), usize>,
    /// Indexes into `messages`, by message id.
    in_flight: BTreeMap<u32, usize>,
}

/// A sample found that a replica's place in the ISR differs from that in the previous sample.
pub(super) struct SampledMembership {
    pub at: SimTime,
    pub partition: PartitionIndex,
    pub slot: usize,
    /// Whether the replica is in the ISR; `None` if its broker has no replica now.
    pub is_in: Option<bool>,
}

/// A part of a run that is recorded in detail. Sampling starts with it.
pub struct Window {
    /// Only the messages that leave their node in this range are kept.
    pub time: Range<SimTime>,
    /// Returns the kind of a message that leaves its node at this time, or `None` to skip it.
    pub messages: MessageFilter,
}

type MessageFilter =
    Box<dyn FnMut(SimTime, &SentMessage<'_>) -> Option<&'static str> + Send + Sync>;

/// A message in a [`Window`].
#[derive(Clone, Debug)]
pub struct WindowMessage {
    /// The time at which the message left its node.
    pub sent: SimTime,
    /// The time of its arrival; `None` if it was dropped, or was still in flight at the end.
    pub arrived: Option<SimTime>,
    /// The sender.
    pub from: Node,
    /// The receiver.
    pub to: Node,
    /// The label that [`Window::messages`] returned.
    pub kind: &'static str,
}

/// The part of a [`Sample`] that is kept.
#[derive(Clone, Debug)]
pub struct PartitionSample {
    /// The virtual time of the sample.
    pub at: SimTime,
    /// The leader's broker id; −1 if the partition has none.
    pub(crate) leader: i32,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The state of each replica by slot, including the leader.
    pub replicas: Vec<ReplicaSample>,
}

/// Produce errors of one kind and partition, at most a second apart.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ErrorBurst {
    pub partition: PartitionIndex,
    /// Kafka's name for the error of a failed attempt; `None` for batches that failed permanently.
    pub error: Option<&'static str>,
    pub from: SimTime,
    pub until: SimTime,
    pub count: u64,
    /// When the first of the batches was created.
    pub created: SimTime,
}

impl RunLog {
    /// Creates a log without samples.
    pub fn new(layout: Arc<Layout>) -> Self {
        RunLog {
            layout,
            ..RunLog::default()
        }
    }

    /// Also keeps the samples of a run of this length. `runs` logs share one memory budget.
    pub fn with_samples(mut self, duration: SimDuration, runs: usize) -> Self {
        self.sharing_logs = runs;
        self.series.interval_ns = duration.as_nanos() / UTILISATION_INTERVALS;
        self.series.points_max = (POINTS_BUDGET / runs.max(1)).clamp(POINTS_MIN, POINTS_MAX);

        let partitions = &self.layout.partitions;
        let samples_max =
            (SAMPLES_BUDGET / (runs * partitions.len()).max(1)).clamp(SAMPLES_MIN, POINTS_MAX);
        self.samples = partitions
            .iter()
            .map(|_| Downsampler::new(samples_max))
            .collect();
        self.latest_membership = partitions
            .iter()
            .map(|partition| vec![Some(true); partition.brokers.len()])
            .collect();
        self
    }

    /// Also keeps the writes that a story needs. This follows every record, and so slows the run.
    pub fn with_writes(mut self) -> Self {
        self.write_filter = Some(WriteFilter::new(self.layout.partitions.len()));
        self
    }

    /// Also keeps the messages that `window` selects.
    pub fn with_window(self, window: Window) -> Self {
        RunLog {
            window: Some(window),
            ..self
        }
    }

    fn events_max(&self) -> usize {
        EVENTS_MAX / self.sharing_logs.clamp(1, SHARING_LOGS_MAX)
    }

    /// Returns whether a list of this length may take one more event. If not, marks the log as cut at `at`.
    fn admit(&mut self, at: SimTime, length: usize) -> bool {
        if length >= self.events_max() {
            self.changes_cut_at.get_or_insert(at);
            self.cut_at.get_or_insert(at);
        }
        length < self.events_max()
    }

    /// Adds a failed batch or attempt to the latest burst of its partition and error, or starts a new burst.
    fn add_record(&mut self, at: SimTime, record: &RecordEvent) {
        let (batch, error, age_ns) = match *record {
            RecordEvent::Failed { batch, age_ns, .. } => (batch, None, age_ns),
            RecordEvent::AttemptFailed {
                batch,
                error: Some(error),
                age_ns,
                ..
            } => (batch, Some(error.name()), age_ns),
            _ => return,
        };

        let partition = batch.stream.partition;
        let latest = self
            .latest_bursts
            .get(&(partition, error))
            .map(|&index| &mut self.bursts[index]);
        if let Some(burst) = latest.filter(|burst| at - burst.until <= BURST_GAP) {
            burst.until = at;
            burst.count += 1;
        } else if self.admit(at, self.bursts.len()) {
            self.latest_bursts
                .insert((partition, error), self.bursts.len());
            let created = SimTime::from_nanos(at.as_nanos().saturating_sub(age_ns));
            self.bursts.push(ErrorBurst {
                partition,
                error,
                from: at,
                until: at,
                count: 1,
                created,
            });
        }
    }

    /// Keeps a message if the window selects it.
    fn add_message(&mut self, sent: SimTime, message: &SentMessage<'_>) {
        // The message that had this id before was dropped.
        self.in_flight.remove(&message.id);

        if let Some(Window {
            time,
            messages: kind_of,
        }) = &mut self.window
            && time.contains(&sent)
            && let Some(kind) = kind_of(sent, message)
            && self.admit(sent, self.messages.len())
        {
            self.in_flight.insert(message.id, self.messages.len());
            self.messages.push(WindowMessage {
                sent,
                arrived: None,
                from: message.from.clone(),
                to: message.to.clone(),
                kind,
            });
        }
    }

    /// Keeps each change of membership, which downsampling could lose, and offers the sample to the downsampler.
    fn add_sample(&mut self, at: SimTime, sample: &Sample<'_>) {
        let partition = sample.partition;
        let replicas = sample.replicas;
        for (slot, replica) in replicas.iter().enumerate() {
            let is_in = (replica.is_assigned || replica.in_isr).then_some(replica.in_isr);
            let Some(was_in) = self.latest_membership[partition].get_mut(slot) else {
                continue;
            };
            if *was_in != is_in {
                *was_in = is_in;
                if self.admit(at, self.memberships.len()) {
                    self.memberships.push(SampledMembership {
                        at,
                        partition,
                        slot,
                        is_in,
                    });
                }
            }
        }

        let time_lag = replicas.iter().filter_map(|replica| replica.lag_ms).max();
        let record_lag = replicas.iter().map(|replica| replica.lag_messages).max();
        let lags = [time_lag.map(TimeMs::as_millis), record_lag];
        self.samples[partition].push(lags.map(|lag| Some(lag? as f64)), || PartitionSample {
            at,
            leader: sample.leader,
            high_watermark: sample.high_watermark,
            replicas: replicas.to_vec(),
        });
    }
}

impl Observer for RunLog {
    fn interest(&self) -> Interest {
        let window = self.window.as_ref();
        Interest {
            records: self.write_filter.is_some(),
            divergence: true,
            messages: window.is_some(),
            samples_from: window.map_or(SimTime::ZERO, |window| window.time.start),
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Some(filter) = &mut self.write_filter
            && let Some((partition, write)) = filter.select(at, event)
        {
            if self.writes.len() < self.events_max() {
                self.writes.push(LoggedWrite {
                    at,
                    partition,
                    write,
                });
            } else {
                self.cut_at.get_or_insert(at);
            }
        }

        match event {
            Event::Change(change) if self.admit(at, self.changes.len()) => {
                self.changes.push((at, change.clone()))
            }
            Event::Record(record) => self.add_record(at, record),
            Event::MessageSent { message, departs } => self.add_message(*departs, message),
            Event::MessageArrived { message, .. } => {
                if let Some(index) = self.in_flight.remove(&message.id) {
                    self.messages[index].arrived = Some(at);
                }
            }
            // The remaining events are kept only after `with_samples`.
            _ if self.samples.is_empty() => {}
            Event::Sample(sample) => self.add_sample(at, sample),
            Event::Lag(sample) => self.series.add_lag(at.as_nanos(), sample),
            Event::Timestamps(check) => self.series.add_timestamps(at, check),
            // A sample covers the time before it, so the one at time 0 covers nothing.
            Event::Utilisation(sample) if at > SimTime::ZERO => {
                self.series.add_utilisation(at.as_nanos(), sample)
            }
            &Event::Session { broker, silent_ms } => {
                let series = self
                    .sessions
                    .entry(broker)
                    .or_insert_with(|| Downsampler::new(self.series.points_max));
                series.push([Some(silent_ms.as_millis() as f64)], || (at, silent_ms));
            }
            _ => {}
        }
    }
}
