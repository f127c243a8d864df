//! Prepares the data for the page's animation: the logs, timers and messages of a run.
//!
//! A *frame* is the state of all logs at one sampling time. A *clip* is a part of a run that is
//! simulated again, with more frames and with its messages. The page plays it in about 30 s.

use std::collections::BTreeMap;

use isrlab_protocol::node::Body;
use isrlab_protocol::{Offset, TimeMs};
use isrlab_reports::run_log::{RunLog, Window};
use isrlab_runner::layout::Layout;
use isrlab_runner::{Control, simulate};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{ReplicaSample, SentMessage};
use isrlab_sim::spec::{ClusterSpec, Node};
use serde::{Deserialize, Serialize};

use crate::{Error, PARTITION_SAMPLES_MIN, SAMPLES_MAX, ms};

const NANOS_PER_MS: f64 = 1e6;

/// Limits the frames of a run or a clip. A clip that plays for 30 s then has 40 frames per second.
const FRAMES_MAX: usize = 1_200;
/// Limits the frames of a whole run, summed over the partitions that the page gets.
const PARTITION_FRAMES_MAX: usize = 20_000;
/// Limits the samples of a clip, summed over all partitions. More would be smoother, but take longer to simulate.
const CLIP_SAMPLES_MAX: usize = 2 * SAMPLES_MAX;
/// Limits the messages of a clip, for each kind and each direction of a link.
const MESSAGES_MAX: u64 = 100;

/// A node of the drawing. All clients are one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DrawnNode {
    Clients,
    /// One side of a fault of links, if it has clients but not all producers.
    #[serde(rename = "some clients")]
    SomeClients,
    Controller,
    #[serde(untagged)]
    Broker(i32),
}

impl From<&Node> for DrawnNode {
    fn from(node: &Node) -> DrawnNode {
        match node {
            Node::Broker(id) => DrawnNode::Broker(*id),
            Node::Client(_) => DrawnNode::Clients,
            Node::Controller | Node::Voter(_) => DrawnNode::Controller,
        }
    }
}

/// The state of one replica in a frame.
struct ReplicaFrame {
    leo: Offset,
    high_watermark: Offset,
    /// The time since the replica was last caught up.
    lag_ms: Option<TimeMs>,
    /// The first offset and the exclusive end of the records that the leader's log lacks.
    diverged: Option<(Offset, Offset)>,
    /// The replica's part in a reassignment, as the bits [`Self::ADDING`] and [`Self::REMOVING`].
    reassignment: u8,
}
serialize_as_array!(ReplicaFrame: leo, high_watermark, lag_ms, diverged, reassignment);

impl ReplicaFrame {
    const ADDING: u8 = 1;
    const REMOVING: u8 = 2;

    fn of(replica: &ReplicaSample) -> Self {
        let mut reassignment = 0;
        if replica.is_adding {
            reassignment |= Self::ADDING;
        }
        if replica.is_removing {
            reassignment |= Self::REMOVING;
        }

        ReplicaFrame {
            leo: replica.leo,
            high_watermark: replica.high_watermark,
            lag_ms: replica.lag_ms,
            diverged: replica.diverged,
            reassignment,
        }
    }
}

/// The frames of a run or a clip. All times are in milliseconds.
#[derive(Default, Serialize)]
pub(crate) struct Frames {
    times: Vec<f64>,
    /// The replicas of each partition, by its index: those of the first frame in the order of the assignment, then
    /// those of the second frame, and so on.
    logs: BTreeMap<usize, Vec<ReplicaFrame>>,
    /// The largest [`spread`] of each partition in any frame, by its index.
    spreads: BTreeMap<usize, Offset>,
    /// The session of each broker, by its id.
    sessions: BTreeMap<i32, Session>,
    /// The messages of a clip, in the order in which they were sent.
    messages: Vec<Message>,
}

/// Samples of a broker's session with the controller.
struct Session {
    times: Vec<f64>,
    /// The time since the controller last heard from the broker, at each of `times`.
    silences: Vec<TimeMs>,
}
serialize_as_array!(Session: times, silences);

/// A message that the page draws on its way between two nodes.
struct Message {
    sent: f64,
    /// The time of arrival; `None` if the message did not arrive.
    arrived: Option<f64>,
    from: DrawnNode,
    to: DrawnNode,
    css_class: &'static str,
}
serialize_as_array!(Message: sent, arrived, from, to, css_class);

/// The part of a run that the page wants to play.
#[derive(Deserialize)]
pub(crate) struct Clip {
    /// The start, in milliseconds of virtual time.
    from: f64,
    /// The end, in milliseconds of virtual time.
    until: f64,
    /// Only messages between these brokers, the clients and the controller are recorded.
    brokers: Vec<i32>,
    /// The indexes of the partitions whose logs are recorded.
    partitions: Vec<usize>,
}

impl Clip {
    /// Simulates the run up to the end of the clip. The events are those of the whole run.
    ///
    /// # Errors
    /// If `control` stops it, or the simulator refuses the cluster.
    pub(crate) fn record(
        &self,
        mut spec: ClusterSpec,
        seed: u64,
        control: Control<'_>,
    ) -> Result<Frames, Error> {
        let until = spec
            .duration
            .as_nanos()
            .min((self.until * NANOS_PER_MS) as u64);
        let from = until.min((self.from * NANOS_PER_MS) as u64);
        spec.duration = SimDuration::from_nanos(until.max(1));

        let layout = Layout::of(&spec);
        let frames = (CLIP_SAMPLES_MAX / layout.partitions.len().max(1))
            .clamp(PARTITION_SAMPLES_MIN, FRAMES_MAX);
        let every = SimDuration::from_nanos((until - from) / frames as u64);
        let runs = 1;
        let mut log = RunLog::new(layout.into())
            .with_samples(spec.duration, runs)
            .with_window(self.message_window(from, until));

        // The page does not show how the run settles.
        simulate(&spec, seed, Some(every), &mut log, &mut |now| {
            now <= spec.end_of_load() && !control.is_stopped()
        })?;
        if control.is_stopped() {
            return Err(Error::Stopped);
        }

        log.sessions.retain(|id, _| self.brokers.contains(id));
        // The sampling interval has already limited the frames, so none is dropped.
        let frames_max = usize::MAX;
        Ok(Frames::new(&log, &self.partitions, frames_max))
    }

    /// Selects the messages to draw. Messages of one kind on one link keep a distance in time, so that the
    /// [`MESSAGES_MAX`] of them cover the whole clip.
    fn message_window(&self, from_ns: u64, until_ns: u64) -> Window {
        let brokers = self.brokers.clone();
        let gap_ns = (until_ns - from_ns) / MESSAGES_MAX;
        let mut next_ns_by_stream = BTreeMap::new();

        let select = move |at: SimTime, message: &SentMessage<'_>| {
            let ends = [message.from, message.to].map(DrawnNode::from);
            let is_hidden =
                |end: &DrawnNode| matches!(end, DrawnNode::Broker(id) if !brokers.contains(id));
            if ends.iter().any(is_hidden) {
                return None;
            }

            let kind = kind_of(message.body);
            let next_ns = next_ns_by_stream.entry((ends, kind)).or_insert(0);
            if at.as_nanos() < *next_ns {
                return None;
            }
            *next_ns = at.as_nanos() + gap_ns;
            Some(kind)
        };

        Window {
            time: SimTime::from_nanos(from_ns)..SimTime::from_nanos(until_ns),
            messages: Box::new(select),
        }
    }
}

/// Keeps every Nth point, so that at most `gaps_max` gaps remain between them.
fn thinned<T>(
    points: impl Iterator<Item = T> + Clone,
    gaps_max: usize,
) -> impl Iterator<Item = T> + Clone {
    let gaps = points.clone().count().saturating_sub(1);
    points.step_by(gaps.div_ceil(gaps_max).max(1))
}

impl Frames {
    /// Returns the frames of a whole run, with the logs of the partitions that have these indexes.
    pub(crate) fn of_run(log: &RunLog, partitions: &[usize]) -> Frames {
        let frames = PARTITION_FRAMES_MAX / partitions.len().max(1);
        Frames::new(log, partitions, frames.clamp(1, FRAMES_MAX))
    }

    fn new(log: &RunLog, partitions: &[usize], frames_max: usize) -> Frames {
        let mut frames = Frames::default();
        let time = |at: SimTime| ms(at.as_nanos());

        for (index, samples) in log.samples.iter().enumerate() {
            if !partitions.contains(&index) {
                continue;
            }
            let samples = thinned(samples.evenly_spaced(), frames_max);
            // All partitions are sampled at the same times, so any of them can set these.
            frames.times = samples.clone().map(|sample| time(sample.at)).collect();
            for sample in samples {
                let replicas = sample.replicas.iter().map(ReplicaFrame::of);
                frames.logs.entry(index).or_default().extend(replicas);
                let largest = frames.spreads.entry(index).or_default();
                *largest = spread(&sample.replicas, sample.high_watermark).max(*largest);
            }
        }

        for (&broker, samples) in &log.sessions {
            let (times, silences) = thinned(samples.evenly_spaced(), frames_max)
                .map(|&(at, silence)| (time(at), silence))
                .unzip();
            frames.sessions.insert(broker, Session { times, silences });
        }

        let messages = log.messages.iter().map(|message| Message {
            sent: time(message.sent),
            arrived: message.arrived.map(time),
            from: DrawnNode::from(&message.from),
            to: DrawnNode::from(&message.to),
            css_class: message.kind,
        });
        frames.messages.extend(messages);
        frames
    }
}

/// Returns the number of offsets from the end of the committed records that all replicas share to the end of the
/// longest log. With logs that end at 100 and 90, and the high watermark 80, that is 20.
fn spread(replicas: &[ReplicaSample], high_watermark: Offset) -> Offset {
    let assigned = replicas.iter().filter(|replica| replica.is_assigned);
    let shared_ends = assigned
        .clone()
        .map(|replica| replica.diverged.map_or(replica.leo, |(from, _)| from));
    let lowest = shared_ends.fold(high_watermark, Ord::min);
    assigned
        .map(|replica| replica.leo - lowest)
        .fold(0, Ord::max)
}

/// Returns the CSS class of a message.
fn kind_of(body: &Body) -> &'static str {
    match body {
        Body::Produce(_) => "records",
        Body::FetchResponse(response) if response.bytes > 0 => "records",
        Body::ShareFetchResponse(response) if response.bytes > 0 => "records",
        Body::Fetch(_) | Body::ShareFetch(_) => "fetch",
        Body::Heartbeat { .. } => "heartbeat",
        Body::AlterPartition { .. } | Body::AssignReplicasToDirs(_) | Body::MetadataUpdate(_) => {
            "metadata"
        }
        _ => "other",
    }
}
