//! Records what changes continuously in a run: logs, timers and messages.
//!
//! A *frame* is the state of all logs at one sampling time. A *clip* is a part of a run that is
//! simulated again, with more frames and with its messages. The page plays it in about 30 s.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_reports::recording::PARTITIONS_KEPT;
use isrlab_runner::{Control, simulate};
use isrlab_sim::cluster::spec::Node;
use isrlab_sim::cluster::{Change, ClusterSpec, Event, Interest, Observer, SentMessage};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::protocol::node::Body;
use isrlab_sim::protocol::{Offset, TimeMs};
use serde::{Deserialize, Serialize};

use crate::{Error, SAMPLES_MAX, ms};

const FRAMES_MAX: u64 = 1_200;
/// Limits the frames of a whole run, summed over the partitions that the page gets.
const PARTITION_FRAMES_MAX: u64 = 20_000;
/// Limits the messages of a clip, for each kind and each direction of a link.
const MESSAGES_MAX: u64 = 100;

/// A node of the drawing. All clients are one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DrawnNode {
    Broker(i32),
    Clients,
    /// In a fault of links: clients that do not include all producers.
    SomeClients,
    Controller,
}

impl From<&Node> for DrawnNode {
    fn from(node: &Node) -> DrawnNode {
        match node {
            Node::Broker(id) => DrawnNode::Broker(*id),
            Node::Client(_) => DrawnNode::Clients,
            Node::Controller => DrawnNode::Controller,
        }
    }
}

/// Writes a broker's id as a number, and the other nodes by name.
impl Serialize for DrawnNode {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            DrawnNode::Broker(id) => serializer.serialize_i32(*id),
            DrawnNode::Clients => serializer.serialize_str("clients"),
            DrawnNode::SomeClients => serializer.serialize_str("some clients"),
            DrawnNode::Controller => serializer.serialize_str("controller"),
        }
    }
}

/// The log end offset, the high watermark, the milliseconds since the replica was caught up, the
/// offsets at which its log differs from the leader's, and its part in a reassignment: 1 if it is
/// being added, plus 2 if it is being removed.
type ReplicaFrame = (Offset, Offset, Option<TimeMs>, Option<(Offset, Offset)>, u8);

/// Times are milliseconds.
#[derive(Default, Serialize)]
pub struct Frames {
    times: Vec<f64>,
    /// By partition index: for each time, each replica in the order of the assignment.
    pub logs: BTreeMap<usize, Vec<ReplicaFrame>>,
    /// By partition index: the largest difference in any frame between the ends of its logs, the
    /// offsets at which they diverge, and its high watermark.
    pub spreads: BTreeMap<usize, Offset>,
    /// By broker id: sampling times, and at each the time since the controller last heard from it.
    sessions: BTreeMap<i32, (Vec<f64>, Vec<TimeMs>)>,
    /// In the order in which they were sent.
    messages: Vec<Message>,
}

/// When it was sent, when it arrived if it did, its sender, its receiver and its kind.
type Message = (f64, Option<f64>, DrawnNode, DrawnNode, &'static str);

/// The part of a run that the page wants to play.
#[derive(Deserialize)]
pub struct Clip {
    /// Milliseconds.
    from: f64,
    until: f64,
    /// Only messages between these brokers, the clients and the controller are recorded.
    brokers: Vec<i32>,
    /// The indexes of the partitions whose logs are recorded.
    partitions: Vec<usize>,
}

#[derive(Default)]
pub struct FrameRecorder<'a> {
    /// `None` records a whole run, without messages.
    clip: Option<&'a Clip>,
    window_ns: Range<u64>,
    /// The shortest time between two frames.
    spacing_ns: u64,
    pub frames: Frames,
    /// By fault index: the broker that each occurrence affected, if the fault names one.
    pub fault_brokers: BTreeMap<usize, Vec<i32>>,
    /// The time in nanoseconds from which the next message of a kind on a link is recorded.
    next_message_ns: BTreeMap<(DrawnNode, DrawnNode, &'static str), u64>,
    /// The index in `frames.messages` of each recorded message in flight, by its id.
    in_flight: BTreeMap<u32, usize>,
}

fn partition_count(spec: &ClusterSpec) -> u64 {
    let counts = spec.topics.iter().map(|topic| topic.partitions.len());
    counts.sum::<usize>().max(1) as u64
}

impl Clip {
    /// Simulates the run up to the end of the clip. The events are those of the whole run.
    ///
    /// # Errors
    /// If `control` stops it, or the simulator refuses the cluster.
    pub fn record(
        &self,
        mut spec: ClusterSpec,
        seed: u64,
        control: Control<'_>,
    ) -> Result<Frames, Error> {
        let until = spec.duration.as_nanos().min((self.until * 1e6) as u64);
        let from = until.min((self.from * 1e6) as u64);
        spec.duration = SimDuration::from_nanos(until.max(1));
        let frames = (2 * SAMPLES_MAX as u64 / partition_count(&spec)).clamp(15, FRAMES_MAX);
        let every = SimDuration::from_nanos((until - from) / frames);
        let mut recorder = FrameRecorder {
            clip: Some(self),
            window_ns: from..until,
            ..FrameRecorder::default()
        };
        let mut keep_going = |_| !control.stop.load(std::sync::atomic::Ordering::Relaxed);
        simulate(&spec, seed, Some(every), &mut recorder, &mut keep_going)?
            .ok_or(Error::Stopped)?;
        Ok(recorder.frames)
    }
}

impl FrameRecorder<'_> {
    /// Creates the recorder of a whole run.
    pub fn new(spec: &ClusterSpec) -> Self {
        let frames = PARTITION_FRAMES_MAX / partition_count(spec).min(PARTITIONS_KEPT as u64);
        FrameRecorder {
            spacing_ns: spec.duration.as_nanos() / frames.min(FRAMES_MAX),
            ..FrameRecorder::default()
        }
    }

    /// Returns whether a sample at `at` is far enough from the last of `times` to be kept.
    fn is_due(spacing_ns: u64, times: &[f64], at: f64) -> bool {
        times
            .last()
            .is_none_or(|last| at - last >= 0.999 * ms(spacing_ns))
    }
}

impl Observer for FrameRecorder<'_> {
    fn interest(&self) -> Interest {
        Interest {
            messages: self.clip.is_some(),
            samples_from: SimTime::from_nanos(self.window_ns.start),
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Sample(sample) => {
                let (
                    Frames {
                        times,
                        logs,
                        spreads,
                        ..
                    },
                    at,
                ) = (&mut self.frames, ms(sample.at.as_nanos()));
                if sample.partition == 0 && Self::is_due(self.spacing_ns, times, at) {
                    times.push(at);
                }
                let is_wanted = |clip: &Clip| clip.partitions.contains(&sample.partition);
                if times.last() == Some(&at) && self.clip.is_none_or(is_wanted) {
                    let replicas = sample.replicas.iter().map(|it| {
                        let change = u8::from(it.is_adding) + 2 * u8::from(it.is_removing);
                        (it.leo, it.high_watermark, it.lag_ms, it.diverged, change)
                    });
                    logs.entry(sample.partition).or_default().extend(replicas);
                    let assigned = sample.replicas.iter().filter(|it| it.is_assigned);
                    let ends = assigned.clone().map(|it| it.leo);
                    let shared = assigned.map(|it| it.diverged.map_or(it.leo, |(from, _)| from));
                    let lowest = shared.fold(sample.high_watermark, Ord::min);
                    let spread = spreads.entry(sample.partition).or_default();
                    *spread = ends.map(|end| end - lowest).fold(*spread, Ord::max);
                }
            }
            &Event::Session { broker, silent_ms } => {
                if self
                    .clip
                    .is_some_and(|clip| !clip.brokers.contains(&broker))
                {
                    return;
                }
                let ((times, silences), at) = (
                    self.frames.sessions.entry(broker).or_default(),
                    ms(at.as_nanos()),
                );
                if Self::is_due(self.spacing_ns, times, at) {
                    times.push(at);
                    silences.push(silent_ms);
                }
            }
            &Event::Change(Change::FaultStarted {
                fault,
                broker: Some(broker),
            }) => {
                self.fault_brokers.entry(fault).or_default().push(broker);
            }
            &Event::MessageSent {
                message,
                departs: at,
            } => {
                // The message that had this id before was dropped.
                self.in_flight.remove(&message.id);
                let (at_ns, [from, to]) = (
                    at.as_nanos(),
                    [message.from, message.to].map(DrawnNode::from),
                );
                let is_drawn = |end| match (end, self.clip) {
                    (DrawnNode::Broker(id), Some(clip)) => clip.brokers.contains(&id),
                    _ => true,
                };
                if !self.window_ns.contains(&at_ns) || !is_drawn(from) || !is_drawn(to) {
                    return;
                }
                let kind = kind_of(message.body);
                let next_ns = self.next_message_ns.entry((from, to, kind)).or_default();
                if at_ns >= *next_ns {
                    *next_ns = at_ns + (self.window_ns.end - self.window_ns.start) / MESSAGES_MAX;
                    self.in_flight
                        .insert(message.id, self.frames.messages.len());
                    self.frames.messages.push((ms(at_ns), None, from, to, kind));
                }
            }
            Event::MessageArrived(SentMessage { id, .. }) => {
                if let Some(index) = self.in_flight.remove(id) {
                    self.frames.messages[index].1 = Some(ms(at.as_nanos()));
                }
            }
            _ => {}
        }
    }
}

/// Returns the CSS class of a message.
fn kind_of(body: &Body) -> &'static str {
    match body {
        Body::Produce(_) => "records",
        Body::FetchResponse(response) if response.bytes > 0 => "records",
        Body::Fetch(_) => "fetch",
        Body::Heartbeat { .. } => "heartbeat",
        Body::AlterPartition { .. } | Body::MetadataUpdate(_) => "metadata",
        _ => "other",
    }
}
