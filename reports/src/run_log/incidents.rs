//! Groups what happened to clients into episodes, and episodes that are close in time into *incidents*.
//!
//! An episode starts with the reasons that the run reported. `reasons.rs` finds the others.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_sim::event::BrokerChangeKind::{Paused, Resumed, Stopped, Unfenced};
use isrlab_sim::event::PartitionIndex;
use isrlab_sim::protocol::client::Shortage;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use itertools::{Itertools, izip};

use super::episode::{BrokerEvent, Episode, Impact, Reason};
use super::log::{BURST_GAP, RunLog};
use super::partition::PartitionHistory;
use super::reasons::{PartitionFacts, RunFacts};

/// Episodes that are closer together than this form one incident.
const INCIDENT_GAP_NS: u64 = 10_000_000_000;
/// Events of a partition that are closer together than this form one episode.
const EPISODE_GAP_NS: u64 = BURST_GAP.as_nanos();
/// Broker events up to this long before an incident belong to it, because a session may take that long to expire.
const LOOKBACK_NS: u64 = 30_000_000_000;

/// Episodes that follow each other closely.
#[derive(Default)]
pub(crate) struct Incident {
    /// The broker events that may have caused it, and the recovery of those brokers.
    pub events: Vec<BrokerEvent>,
    /// Sorted by start time; never empty.
    pub episodes: Vec<Episode>,
}

impl RunLog {
    /// Returns the produce errors, waits, losses and duplicates of each partition.
    fn impacts(&self, summary: &RunSummary) -> Vec<Vec<Impact>> {
        let findings = &summary.history;
        let mut impacts = vec![Vec::new(); self.layout.partitions.len()];
        for burst in &self.bursts {
            impacts[burst.partition].extend(burst.error.map(|error| Impact {
                errors: [(error, burst.count)].into(),
                ..Impact::during(burst.from, burst.until)
            }));
        }
        for (partition, outage) in findings.outages.observed.iter() {
            let reasons = outage
                .blocked_by
                .map(|shortage| match shortage {
                    Shortage::Metadata => Reason::NoMetadata,
                    Shortage::Memory => Reason::BufferFull,
                })
                .into_iter()
                .collect();
            let wait_ns = outage.wait_max.as_nanos();
            impacts[partition].push(Impact {
                unavailable_ns: outage.length().as_nanos(),
                wait_ns,
                reasons,
                ..Impact::during(outage.from, outage.until)
            });
        }
        for loss in &findings.losses {
            let lost = [(loss.cause.name(), loss.records)].into();
            impacts[loss.partition].push(Impact {
                lost,
                ..Impact::during(loss.at, loss.at)
            });
        }
        for duplicate in &findings.duplicates {
            impacts[duplicate.partition].push(Impact {
                duplicated: duplicate.records,
                ..Impact::during(duplicate.at, duplicate.at)
            });
        }
        impacts
    }

    /// Combines the log of a finished run with the history checker's findings.
    pub(crate) fn incidents(&self, spec: &ClusterSpec, summary: &RunSummary) -> Vec<Incident> {
        let partitions = &self.partitions(summary);
        let names = &self.layout.partitions;
        let by_partition = izip!(self.impacts(summary), partitions, names)
            .map(|(impacts, history, name)| episodes_of(&name.to_string(), history, impacts))
            .collect_vec();

        let facts = RunFacts::new(self, spec, summary, partitions);
        let mut episodes = Vec::new();
        for (index, mut own, history, name) in
            izip!((0..).map(PartitionIndex), by_partition, partitions, names)
        {
            let last_harm = own
                .iter_mut()
                .map(|it| &mut it.impact)
                .rfind(|it| it.unavailable_ns > 0 || !it.errors.is_empty() || !it.lost.is_empty());
            if let Some(impact) = last_harm {
                impact.is_open = summary.history.open_outages.contains(&index);
            }

            let partition = PartitionFacts {
                run: &facts,
                index,
                history,
            };
            for impact in consumer_waits(summary, index, &own) {
                let mut episode = Episode::new(&name.to_string(), history, impact);
                partition.explain_consumer_wait(&mut episode.impact);
                episodes.push(episode);
            }
            for mut episode in own {
                partition.explain(&mut episode);
                episodes.push(episode);
            }
        }

        episodes.sort_by_key(|episode| episode.impact.time.start);
        if let Some(last) = episodes
            .last_mut()
            .filter(|_| self.changes_cut_at.is_some())
        {
            last.impact.add_reason(Reason::EventLimit);
        }

        let mut incidents: Vec<Incident> = Vec::new();
        let mut until = 0;
        for episode in episodes {
            let is_new = episode.impact.time.start > until + INCIDENT_GAP_NS;
            if is_new || incidents.is_empty() {
                incidents.push(Incident::default());
            }
            until = until.max(episode.impact.time.end);
            incidents
                .last_mut()
                .expect("there is one now")
                .episodes
                .push(episode);
        }

        let mut previous_end_ns = 0;
        for incident in &mut incidents {
            let time = Impact::of(&incident.episodes).time;
            incident.events = events_of(&facts.events, &time, previous_end_ns);
            previous_end_ns = time.end;
        }
        add_recoveries(&mut incidents, &facts.events);
        incidents
    }
}

/// Returns the periods in which a consumer of `partition` got no records, unless one of its `episodes` explains that.
fn consumer_waits(
    summary: &RunSummary,
    partition: PartitionIndex,
    episodes: &[Episode],
) -> Vec<Impact> {
    let slack = 2 * EPISODE_GAP_NS;
    let gaps = summary.consumer_gaps.iter().filter(|it| it.0 == partition);
    let waits = gaps.map(|(_, time)| Impact {
        reasons: vec![Reason::ConsumerWaits],
        ..Impact::during(time.start, time.end)
    });
    let is_explained = |wait: &Range<u64>| {
        let mut times = episodes.iter().map(|it| &it.impact.time);
        times.any(|it| it.start <= wait.start + slack && wait.end <= it.end + slack)
    };
    waits.filter(|it| !is_explained(&it.time)).collect()
}

/// Follows each broker of an incident beyond its end, until the broker is unfenced or fails again.
fn add_recoveries(incidents: &mut [Incident], all: &[BrokerEvent]) {
    let listed = incidents
        .iter()
        .enumerate()
        .flat_map(|(index, incident)| incident.events.iter().map(move |&event| (event, index)));
    let listed = BTreeMap::from_iter(listed);
    let mut followed = BTreeMap::new();
    for &event @ BrokerEvent { broker, kind, .. } in all {
        if let Some(&index) = listed.get(&event) {
            followed.insert(broker, index);
        } else if let Some(&index) = followed.get(&broker) {
            let events = &mut incidents[index].events;
            if !events
                .iter()
                .any(|it| (it.broker, it.kind) == (broker, kind))
            {
                events.push(event);
            } else if matches!(kind, Stopped | Paused) {
                followed.remove(&broker);
            }
        }
        if kind == Unfenced {
            followed.remove(&broker);
        }
    }
}

/// Returns the first event of each kind for each broker involved in the incident during `time`.
/// Events from before the end of the previous incident are ignored.
fn events_of(all: &[BrokerEvent], time: &Range<u64>, previous_end_ns: u64) -> Vec<BrokerEvent> {
    let begin = time.start.saturating_sub(LOOKBACK_NS).max(previous_end_ns);
    let mut events: Vec<BrokerEvent> = Vec::new();
    for &event in all
        .iter()
        .filter(|it| (begin..=time.end).contains(&it.at_ns))
    {
        let BrokerEvent { broker, kind, .. } = event;
        // A broker that recovered before the incident is not involved.
        if event.at_ns < time.start && matches!(kind, Unfenced | Resumed) {
            events.retain(|other| other.broker != broker);
        } else if !events
            .iter()
            .any(|other| (other.broker, other.kind) == (broker, kind))
        {
            events.push(event);
        }
    }
    events
}

/// Merges the impacts on one partition with its elections, and with the obstacles that explain them.
fn episodes_of(name: &str, history: &PartitionHistory, mut impacts: Vec<Impact>) -> Vec<Episode> {
    impacts.extend(history.leaders[1..].iter().map(|&(at, _)| Impact {
        time: at..at,
        ..Impact::default()
    }));
    let observed = impacts.len();
    for obstacles in (history.obstacles).chunk_by(|one, next| one.until_ns == next.from_ns) {
        let time = obstacles[0].from_ns..obstacles[obstacles.len() - 1].until_ns;
        let is_near =
            |it: &Impact| it.time.start <= time.end + EPISODE_GAP_NS && time.start <= it.time.end;
        if !impacts[..observed].iter().any(is_near) {
            continue;
        }
        let explained_ns = time.end - time.start;
        // Ignore reasons that lasted less than 1 % of the time, such as a new leader learning of its election.
        let reasons = obstacles
            .iter()
            .filter(|it| (it.until_ns - it.from_ns) * 100 >= explained_ns)
            .filter_map(|it| it.reason);
        impacts.push(Impact {
            time,
            explained_ns,
            reasons: reasons.unique().map(Reason::Obstacle).collect(),
            ..Impact::default()
        });
    }
    impacts.sort_by_key(|impact| (impact.time.start, impact.wait_ns));
    impacts.dedup_by(|next, impact| {
        let is_close = next.time.start <= impact.time.end + EPISODE_GAP_NS;
        if is_close {
            impact.add(next);
        }
        is_close
    });
    impacts
        .into_iter()
        .map(|it| Episode::new(name, history, it))
        .collect()
}
