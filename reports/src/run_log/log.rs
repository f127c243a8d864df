//! Collects the events of a run.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use isrlab_runner::layout::Layout;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Change, Event, Interest, Observer, PartitionIndex, RecordEvent, ReplicaSample, Sample,
    SentMessage,
};
use isrlab_sim::protocol::{Offset, TimeMs};
use isrlab_sim::spec::Node;

use super::downsampler::Downsampler;
use super::series::Series;
use super::writes::{Write, WriteFilter};

/// The maximum length of each list of events in a [`RunLog`].
/// Logs that share a memory budget divide it, but each gets at least a fifth.
pub const EVENTS_MAX: usize = 500_000;
/// Errors that are closer together than this form one burst.
pub(super) const BURST_GAP: SimDuration = SimDuration::from_secs(1);

/// The changes and samples of one run. Lists are sorted by time.
#[derive(Default)]
pub struct RunLog {
    /// The names behind the partition indexes and slots of all other fields.
    pub layout: Arc<Layout>,
    /// The changes of partitions, brokers and faults, up to [`EVENTS_MAX`].
    pub changes: Vec<(SimTime, Change)>,
    pub(crate) bursts: Vec<Burst>,
    /// The time of the first event that did not fit; see [`EVENTS_MAX`].
    pub(crate) cut_at: Option<SimTime>,
    /// Like `cut_at`, but ignores `writes`, which no incident or figure needs.
    pub(super) changes_cut_at: Option<SimTime>,
    /// The number of logs that share the memory budget; 0 is like 1.
    runs: usize,
    /// By partition. Downsampling keeps the highest lags.
    pub samples: Vec<Downsampler<PartitionSample, 2>>,
    /// Empty without [`RunLog::with_samples`].
    pub series: Series,
    /// By broker id: the milliseconds since the controller last heard from it.
    pub sessions: BTreeMap<i32, Downsampler<(SimTime, TimeMs), 1>>,
    /// Each with its partition. Empty without [`RunLog::with_writes`].
    pub(crate) writes: Vec<(SimTime, PartitionIndex, Write)>,
    write_filter: Option<WriteFilter>,
    /// Only those that a [`Window`] selects.
    pub messages: Vec<Message>,
    /// The samples that found another membership than the one before: time, partition, slot, and the new one.
    pub(super) memberships: Vec<(SimTime, PartitionIndex, usize, Option<bool>)>,
    /// The latest membership, by partition and slot.
    members: Vec<Vec<Option<bool>>>,
    window: Option<Window>,
    /// Indexes into `bursts`, by partition and error.
    latest_bursts: BTreeMap<(PartitionIndex, Option<&'static str>), usize>,
    /// Indexes into `messages`, by message id.
    in_flight: BTreeMap<u32, usize>,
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
pub struct Message {
    /// When it left its node.
    pub sent: SimTime,
    /// `None` if it was dropped, or was still in flight at the end.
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
    /// −1 if the partition has no leader.
    pub(crate) leader: i32,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// By slot, including the leader.
    pub replicas: Vec<ReplicaSample>,
}

/// Produce errors of one kind and partition, at most a second apart.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Burst {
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
        self.runs = runs;
        self.series.interval_ns = duration.as_nanos() / 240;
        let partitions = &self.layout.partitions;
        let samples_max = (600_000 / (runs * partitions.len()).max(1)).clamp(30, 6_000);
        self.samples = partitions
            .iter()
            .map(|_| Downsampler::new(samples_max))
            .collect();
        self.members = partitions
            .iter()
            .map(|it| vec![Some(true); it.brokers.len()])
            .collect();
        self.series.points_max = (150_000 / runs.max(1)).clamp(600, 6_000);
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
        EVENTS_MAX / self.runs.clamp(1, 5)
    }

    /// Returns whether a list of this length may grow. If not, the log is cut.
    fn has_room(&mut self, at: SimTime, length: usize) -> bool {
        if length >= self.events_max() {
            self.changes_cut_at.get_or_insert(at);
            self.cut_at.get_or_insert(at);
        }
        length < self.events_max()
    }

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
        } else if self.has_room(at, self.bursts.len()) {
            self.latest_bursts
                .insert((partition, error), self.bursts.len());
            let created = SimTime::from_nanos(at.as_nanos().saturating_sub(age_ns));
            self.bursts.push(Burst {
                partition,
                error,
                from: at,
                until: at,
                count: 1,
                created,
            });
        }
    }

    fn add_message(&mut self, sent: SimTime, message: &SentMessage<'_>) {
        // The message that had this id before was dropped.
        self.in_flight.remove(&message.id);
        if let Some(Window {
            time,
            messages: kind_of,
        }) = &mut self.window
            && time.contains(&sent)
            && let Some(kind) = kind_of(sent, message)
            && self.has_room(sent, self.messages.len())
        {
            self.in_flight.insert(message.id, self.messages.len());
            self.messages.push(Message {
                sent,
                arrived: None,
                from: message.from.clone(),
                to: message.to.clone(),
                kind,
            });
        }
    }

    fn add_sample(&mut self, at: SimTime, sample: &Sample<'_>) {
        let partition = sample.partition;
        let replicas = sample.replicas;
        for (slot, replica) in replicas.iter().enumerate() {
            let is_in = (replica.is_assigned || replica.in_isr).then_some(replica.in_isr);
            let member = self.members[partition].get_mut(slot);
            if member.is_some_and(|it| std::mem::replace(it, is_in) != is_in)
                && self.has_room(at, self.memberships.len())
            {
                self.memberships.push((at, partition, slot, is_in));
            }
        }
        let lags = [
            replicas
                .iter()
                .filter_map(|it| it.lag_ms)
                .max()
                .map(TimeMs::as_millis),
            replicas.iter().map(|it| it.lag_messages).max(),
        ];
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
            samples_from: window.map_or(SimTime::ZERO, |it| it.time.start),
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Some(filter) = &mut self.write_filter
            && let Some((partition, write)) = filter.select(at, event)
        {
            if self.writes.len() < self.events_max() {
                self.writes.push((at, partition, write));
            } else {
                self.cut_at.get_or_insert(at);
            }
        }
        match event {
            Event::Change(change) if self.has_room(at, self.changes.len()) => {
                self.changes.push((at, change.clone()))
            }
            Event::Record(record) => self.add_record(at, record),
            Event::MessageSent { message, departs } => self.add_message(*departs, message),
            Event::MessageArrived { message, .. } => {
                if let Some(index) = self.in_flight.remove(&message.id) {
                    self.messages[index].arrived = Some(at);
                }
            }
            _ if self.samples.is_empty() => {}
            Event::Sample(sample) => self.add_sample(at, sample),
            Event::Lag(sample) => self.series.add_lag(at.as_nanos(), sample),
            Event::Timestamps(check) => self.series.add_timestamps(at, check),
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
