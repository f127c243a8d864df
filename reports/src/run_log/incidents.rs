//! Groups what happened to clients into episodes, and episodes that are close in time into *incidents*.
//!
//! 1. Each burst of errors, outage, loss, duplicate and election of a partition is an [`Impact`]. An outage has
//!    the reasons of its [`Wait`].
//! 2. The impacts on one partition that are at most a second apart merge into an [`Episode`].
//! 3. The episodes of all partitions that are at most ten seconds apart form an [`Incident`], which also lists the
//!    events of the brokers involved. For example, one crash causes an episode in each partition that the broker led.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind::{Paused, Resumed, Stopped, Unfenced};
use isrlab_sim::event::PartitionIndex;
use isrlab_sim::history::Timeline;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::wait::{Wait, WaitKind};
use itertools::izip;

use super::episode::{BrokerEvent, Episode, Impact};
use super::log::{BURST_GAP, RunLog};
use super::partition::PartitionHistory;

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
    /// The episodes, sorted by start time; never empty.
    pub episodes: Vec<Episode>,
}

impl RunLog {
    /// Returns the produce errors, losses and duplicates of each partition.
    fn impacts(&self, summary: &RunSummary) -> Vec<Vec<Impact>> {
        let findings = &summary.history;
        let mut impacts = vec![Vec::new(); self.layout.partitions.len()];
        for burst in &self.bursts {
            impacts[burst.partition].extend(burst.error.map(|error| Impact {
                errors: [(error, burst.count)].into(),
                ..Impact::during(burst.from, burst.until)
            }));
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
    pub(crate) fn incidents(&self, summary: &RunSummary, waits: &[Wait]) -> Vec<Incident> {
        let partitions = self.partitions(summary);
        let events = self.broker_events();
        let mut incidents = group_episodes(self.episodes(summary, &partitions, waits));

        let mut earliest_ns = 0;
        for incident in &mut incidents {
            let time = Impact::of(&incident.episodes).time;
            incident.events = events_of(&events, &time, earliest_ns);
            // An incident includes the events at its end, so the next one must not list them again.
            earliest_ns = time.end + 1;
        }
        add_recoveries(&mut incidents, &events);
        incidents
    }

    /// Returns the episodes of all partitions with their reasons, sorted by start time.
    fn episodes(
        &self,
        summary: &RunSummary,
        partitions: &[PartitionHistory],
        waits: &[Wait],
    ) -> Vec<Episode> {
        let names = &self.layout.partitions;
        let timelines = &summary.history.outages.observed;

        let mut episodes = Vec::new();
        for (index, mut impacts, history, name) in izip!(
            (0..).map(PartitionIndex),
            self.impacts(summary),
            partitions,
            names
        ) {
            let name = name.to_string();
            let wait_at = |kind, time: Range<SimTime>| {
                let mut own = waits.iter().filter(|wait| wait.partition == name);
                own.find(|wait| wait.kind == kind && (wait.from..wait.until) == time)
            };
            let timeline = timelines.partitions.get(index.index());
            let outages = timeline.into_iter().flat_map(Timeline::listed);
            impacts.extend(outages.map(|outage| {
                let mut impact = Impact::during(outage.from, outage.until);
                impact.unavailable_ns = outage.length().as_nanos();
                impact.wait_ns = outage.wait_max.as_nanos();
                impact.explained_by(wait_at(WaitKind::Outage, outage.from..outage.until))
            }));
            let mut own = episodes_of(&name, history, impacts);

            let restarts = summary
                .history
                .copied_again
                .range((index, 0)..=(index, usize::MAX));
            for &(_, fault) in restarts {
                let remark = format!("after fault {}", summary.exercised.faults[fault].0);
                for episode in own
                    .iter_mut()
                    .filter(|episode| episode.impact.duplicated > 0)
                {
                    episode.impact.remarks.insert(remark.clone());
                }
            }

            // An outage that never ended belongs to the partition's last harmful episode.
            let last_harm = own
                .iter_mut()
                .map(|episode| &mut episode.impact)
                .rfind(|impact| {
                    impact.unavailable_ns > 0
                        || !impact.errors.is_empty()
                        || !impact.lost.is_empty()
                });
            if let Some(impact) = last_harm {
                impact.is_open = summary.history.open_outages.contains(&index);
            }

            for time in consumer_waits(summary, index, &own) {
                let mut impact = Impact::during(time.start, time.end)
                    .explained_by(wait_at(WaitKind::Consumer, time));
                impact
                    .remarks
                    .insert("a consumer got no records".to_owned());
                episodes.push(Episode::new(&name, history, impact));
            }
            episodes.extend(own);
        }

        episodes.sort_by_key(|episode| episode.impact.time.start);
        if self.changes_cut_at.is_some()
            && let Some(last) = episodes.last_mut()
        {
            last.impact.remarks.insert("event limit reached".to_owned());
        }
        episodes
    }
}

/// Groups episodes, which must be sorted by start time. The incidents have no broker events yet.
fn group_episodes(episodes: Vec<Episode>) -> Vec<Incident> {
    let mut incidents: Vec<Incident> = Vec::new();
    let mut until: u64 = 0;
    for episode in episodes {
        let is_close = episode.impact.time.start <= until + INCIDENT_GAP_NS;
        until = until.max(episode.impact.time.end);
        match incidents.last_mut() {
            Some(incident) if is_close => incident.episodes.push(episode),
            _ => incidents.push(Incident {
                events: Vec::new(),
                episodes: vec![episode],
            }),
        }
    }
    incidents
}

/// Returns the periods in which a consumer of `partition` got no records, unless one of its `episodes` explains that.
fn consumer_waits(
    summary: &RunSummary,
    partition: PartitionIndex,
    episodes: &[Episode],
) -> Vec<Range<SimTime>> {
    // A wait may stick out of its episode by this much at each end, and still count as explained.
    let slack = 2 * EPISODE_GAP_NS;
    let gaps = summary
        .history
        .consumer_gaps
        .listed
        .iter()
        .filter(|gap| gap.partition == partition);

    let is_explained = |wait: &Range<SimTime>| {
        episodes
            .iter()
            .map(|episode| &episode.impact.time)
            .any(|time| {
                time.start <= wait.start.as_nanos() + slack
                    && wait.end.as_nanos() <= time.end + slack
            })
    };
    gaps.map(|gap| gap.time.clone())
        .filter(|time| !is_explained(time))
        .collect()
}

/// Whether the list has an event of the same kind and broker.
fn has_similar(events: &[BrokerEvent], event: BrokerEvent) -> bool {
    events
        .iter()
        .any(|other| other.broker == event.broker && other.kind == event.kind)
}

/// Follows each broker of an incident beyond its end, until the broker is unfenced or fails again.
fn add_recoveries(incidents: &mut [Incident], all: &[BrokerEvent]) {
    // The index of the incident that lists each event.
    let listed = incidents
        .iter()
        .enumerate()
        .flat_map(|(index, incident)| incident.events.iter().map(move |&event| (event, index)));
    let incident_of_event: BTreeMap<_, _> = listed.into_iter().collect();

    // The index of the incident that each broker is recovering from.
    let mut incident_of_broker = BTreeMap::new();
    for &event @ BrokerEvent { broker, kind, .. } in all {
        if let Some(&index) = incident_of_event.get(&event) {
            incident_of_broker.insert(broker, index);
        } else if let Some(&index) = incident_of_broker.get(&broker) {
            let events = &mut incidents[index].events;
            if !has_similar(events, event) {
                events.push(event);
            } else if matches!(kind, Stopped | Paused) {
                incident_of_broker.remove(&broker);
            }
        }
        if kind == Unfenced {
            incident_of_broker.remove(&broker);
        }
    }
}

/// Returns the first event of each kind for each broker involved in the incident during `time`.
/// Events before `earliest_ns` are ignored.
fn events_of(all: &[BrokerEvent], time: &Range<u64>, earliest_ns: u64) -> Vec<BrokerEvent> {
    let begin = time.start.saturating_sub(LOOKBACK_NS).max(earliest_ns);
    let mut events: Vec<BrokerEvent> = Vec::new();
    for &event in all
        .iter()
        .filter(|event| (begin..=time.end).contains(&event.at_ns))
    {
        let BrokerEvent { broker, kind, .. } = event;
        // A broker that recovered before the incident is not involved.
        if event.at_ns < time.start && matches!(kind, Unfenced | Resumed) {
            events.retain(|other| other.broker != broker);
        } else if !has_similar(&events, event) {
            events.push(event);
        }
    }
    events
}

/// Merges the impacts on one partition with its elections.
fn episodes_of(name: &str, history: &PartitionHistory, mut impacts: Vec<Impact>) -> Vec<Episode> {
    // Each leader after the first was elected. An election is an impact without length or harm.
    impacts.extend(history.leaders[1..].iter().map(|&(at, _)| {
        let mut impact = Impact::during(SimTime::from_nanos(at), SimTime::from_nanos(at));
        impact.remarks.extend(
            history
                .unclean_elections
                .contains(&at)
                .then(|| "unclean election".to_owned()),
        );
        impact
    }));
    impacts.sort_by_key(|impact| (impact.time.start, impact.wait_ns));
    let mut merged: Vec<Impact> = Vec::new();
    for impact in impacts {
        match merged.last_mut() {
            Some(last) if impact.time.start <= last.time.end + EPISODE_GAP_NS => last.add(&impact),
            _ => merged.push(impact),
        }
    }

    merged
        .into_iter()
        .map(|impact| Episode::new(name, history, impact))
        .collect()
}
