//! Converts what changes continuously in a run: logs, timers and messages.
//!
//! A *frame* is the state of all logs at one sampling time. A *clip* is a part of a run that is
//! simulated again, with more frames and with its messages. The page plays it in about 30 s.

use std::collections::BTreeMap;

use isrlab_reports::run_log::{RunLog, Window};
use isrlab_runner::layout::Layout;
use isrlab_runner::{Control, simulate};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::SentMessage;
use isrlab_sim::protocol::node::Body;
use isrlab_sim::protocol::{Offset, TimeMs};
use isrlab_sim::spec::{ClusterSpec, Node};
use serde::{Deserialize, Serialize};

use crate::{Error, SAMPLES_MAX, ms};

const FRAMES_MAX: usize = 1_200;
/// Limits the frames of a whole run, summed over the partitions that the page gets.
const PARTITION_FRAMES_MAX: usize = 20_000;
/// Limits the messages of a clip, for each kind and each direction of a link.
const MESSAGES_MAX: u64 = 100;

/// A node of the drawing. All clients are one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DrawnNode {
    Clients,
    /// In a fault of links: clients that do not include all producers.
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

/// The log end offset, the high watermark, the milliseconds since the replica was caught up, the
/// offsets at which its log differs from the leader's, and its part in a reassignment: 1 if it is
/// being added, plus 2 if it is being removed.
type ReplicaFrame = (Offset, Offset, Option<TimeMs>, Option<(Offset, Offset)>, u8);

/// Times are milliseconds.
#[derive(Default, Serialize)]
pub(crate) struct Frames {
    times: Vec<f64>,
    /// By partition index: for each time, each replica in the order of the assignment.
    logs: BTreeMap<usize, Vec<ReplicaFrame>>,
    /// By partition index: the largest difference in any frame between the ends of its logs, the
    /// offsets at which they diverge, and its high watermark.
    spreads: BTreeMap<usize, Offset>,
    /// By broker id: sampling times, and at each the time since the controller last heard from it.
    sessions: BTreeMap<i32, (Vec<f64>, Vec<TimeMs>)>,
    /// In the order in which they were sent.
    messages: Vec<Message>,
}

/// When it was sent, when it arrived if it did, its sender, its receiver and its kind.
type Message = (f64, Option<f64>, DrawnNode, DrawnNode, &'static str);

/// The part of a run that the page wants to play.
#[derive(Deserialize)]
pub(crate) struct Clip {
    /// Milliseconds.
    from: f64,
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
        let until = spec.duration.as_nanos().min((self.until * 1e6) as u64);
        let from = until.min((self.from * 1e6) as u64);
        spec.duration = SimDuration::from_nanos(until.max(1));
        let layout = Layout::of(&spec);
        let frames = (2 * SAMPLES_MAX / layout.partitions.len().max(1)).clamp(15, FRAMES_MAX);
        let every = SimDuration::from_nanos((until - from) / frames as u64);
        let brokers = self.brokers.clone();
        let mut next_ns = BTreeMap::new();
        let select = move |at: SimTime, message: &SentMessage<'_>| {
            let ends = [message.from, message.to].map(DrawnNode::from);
            let kind = kind_of(message.body);
            if ends
                .iter()
                .any(|end| matches!(end, DrawnNode::Broker(id) if !brokers.contains(id)))
            {
                return None;
            }
            let next_ns = next_ns.entry((ends, kind)).or_insert(0);
            (at.as_nanos() >= *next_ns).then(|| {
                *next_ns = at.as_nanos() + (until - from) / MESSAGES_MAX;
                kind
            })
        };
        let mut log = RunLog::new(layout.into())
            .with_samples(spec.duration, 1)
            .with_window(Window {
                time: SimTime::from_nanos(from)..SimTime::from_nanos(until),
                messages: Box::new(select),
            });
        // The page does not show how the run settles.
        simulate(&spec, seed, Some(every), &mut log, &mut |now| {
            now <= spec.end_of_load() && !control.is_stopped()
        })?;
        if control.is_stopped() {
            return Err(Error::Stopped);
        }
        log.sessions.retain(|id, _| self.brokers.contains(id));
        Ok(Frames::new(&log, &self.partitions, usize::MAX))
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
        for (index, samples) in log
            .samples
            .iter()
            .enumerate()
            .filter(|it| partitions.contains(&it.0))
        {
            let samples = thinned(samples.evenly_spaced(), frames_max);
            frames.times = samples.clone().map(|it| time(it.at)).collect();
            for sample in samples {
                let replicas = sample.replicas.iter().map(|it| {
                    let change = u8::from(it.is_adding) + 2 * u8::from(it.is_removing);
                    (it.leo, it.high_watermark, it.lag_ms, it.diverged, change)
                });
                frames.logs.entry(index).or_default().extend(replicas);
                let assigned = sample.replicas.iter().filter(|it| it.is_assigned);
                let shared = assigned
                    .clone()
                    .map(|it| it.diverged.map_or(it.leo, |(from, _)| from));
                let lowest = shared.fold(sample.high_watermark, Ord::min);
                let spread = frames.spreads.entry(index).or_default();
                *spread = assigned.map(|it| it.leo - lowest).fold(*spread, Ord::max);
            }
        }
        for (&broker, silences) in &log.sessions {
            let points = thinned(silences.evenly_spaced(), frames_max).map(|it| (time(it.0), it.1));
            frames.sessions.insert(broker, points.unzip());
        }
        frames.messages.extend(log.messages.iter().map(|it| {
            (
                time(it.sent),
                it.arrived.map(time),
                (&it.from).into(),
                (&it.to).into(),
                it.kind,
            )
        }));
        frames
    }
}

/// Returns the CSS class of a message.
fn kind_of(body: &Body) -> &'static str {
    match body {
        Body::Produce(_) => "records",
        Body::FetchResponse(response) if response.bytes > 0 => "records",
        Body::ShareFetchResponse(response) if response.bytes > 0 => "records",
        Body::Fetch(_) | Body::ShareFetch(_) => "fetch",
        Body::Heartbeat { .. } => "heartbeat",
        Body::AlterPartition { .. } | Body::MetadataUpdate(_) => "metadata",
        _ => "other",
    }
}
