//! Reads what blocks each wait while a run is repeated. The probe gets only `&Cluster`, so it cannot change the run.
//!
//! - `notes` remembers what no node stores, such as the fault that stopped a broker.
//! - `blocker` reads the cause of one wait at one moment.
//! - `spans` joins those readings, and finds what ended each span.
//!
//! Nothing changes between two events, so the probe reads after the last event of an instant. It does that if the
//! instant had a notable event, or if the state would otherwise stay unread for [`READ_INTERVAL`].

mod blocker;
mod notes;
mod spans;

use self::blocker::Reader;
use self::notes::Notes;
use self::spans::Spans;
use super::Cluster;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Observer, PartitionIndex, Tee};
use crate::hardware::scheduled::Scheduled;
use crate::wait::{Wait, WaitKind};
use std::collections::BTreeMap;

/// The longest time for which a change without a notable event can go unnoticed.
const READ_INTERVAL: SimDuration = SimDuration::from_millis(10);

/// One wait, with the indices of what it names.
#[derive(Clone)]
struct Subject {
    wait: Wait,
    partition: PartitionIndex,
    /// The indices of its producers, or of its consumer.
    clients: Vec<u32>,
    /// For a consumer: the producers of its partition.
    sources: Vec<u32>,
}

#[derive(Clone)]
pub(super) struct Probe {
    notes: Notes,
    watches: Vec<(Subject, Spans)>,
    /// The time of the latest event, and of the latest reading.
    stepped_at: SimTime,
    read_at: SimTime,
    /// The next time at which a wait begins or ends.
    next_bound: SimTime,
}

impl Cluster {
    /// Lets the rest of the run find the spans of `waits`. They must be waits of this run.
    pub(crate) fn attach_probe(&mut self, waits: Vec<Wait>) {
        let indices = (0..self.config.partitions.len() as u32).map(PartitionIndex);
        let by_name: BTreeMap<_, _> = self.spec.partition_names().zip(indices).collect();
        let subjects = waits
            .into_iter()
            .map(|wait| self.subject(by_name[&wait.partition], wait));

        self.probe = Some(Box::new(Probe {
            notes: Notes::new(self),
            watches: subjects
                .map(|subject| (subject, Spans::default()))
                .collect(),
            stepped_at: SimTime::ZERO,
            read_at: SimTime::ZERO,
            next_bound: SimTime::ZERO,
        }));
    }

    /// Finds the clients of a wait. The tasks of a mirror can share a name, but not a partition.
    fn subject(&self, partition: PartitionIndex, wait: Wait) -> Subject {
        let clients = if wait.kind == WaitKind::Consumer {
            let consumers = (0..).zip(self.spec.consumers.iter().zip(&self.consumers));
            let own = consumers.filter(|(_, (spec, consumer))| {
                wait.clients.contains(&spec.name)
                    && consumer.positions().any(|own| own.partition == partition)
            });
            own.map(|(index, _)| index).collect()
        } else {
            let producers = self.producers_of(partition);
            producers
                .filter(|&index| {
                    wait.clients
                        .contains(&self.spec.producers[index as usize].name)
                })
                .collect()
        };
        let sources = self
            .producers_of(partition)
            .filter(|_| wait.kind == WaitKind::Consumer)
            .collect();
        Subject {
            wait,
            partition,
            clients,
            sources,
        }
    }

    fn producers_of(&self, partition: PartitionIndex) -> impl Iterator<Item = u32> {
        let producers = (0..).zip(&self.producers);
        producers
            .filter(move |(_, producer)| producer.writes_to(partition))
            .map(|(index, _)| index)
    }

    /// Like [`Self::step`], and lets the probe see the state before the event, and what the event reports.
    #[cold]
    pub(super) fn step_with_probe(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        let mut probe = self.probe.take().expect("the caller has checked");
        let now = self.now();
        if now > probe.stepped_at {
            let is_due =
                now >= probe.read_at + READ_INTERVAL || probe.stepped_at >= probe.next_bound;
            probe.notes.is_notable |= is_due;
            if probe.notes.is_notable || !probe.notes.notable_partitions.is_empty() {
                probe.read(self, now);
            }
            probe.stepped_at = now;
        }

        self.step(event, &mut Tee::new(&mut probe.notes, observer));
        probe.notes.after_step(self);
        self.probe = Some(probe);
    }

    /// Whether the probe has read the end of each wait.
    pub(crate) fn has_probed_all(&self) -> bool {
        let mut watches = self.probe.iter().flat_map(|probe| &probe.watches);
        watches.all(|(_, spans)| spans.is_closed())
    }

    /// Returns the waits with their spans, in their order.
    pub(crate) fn detach_probe(&mut self) -> Vec<Wait> {
        let Some(mut probe) = self.probe.take() else {
            return Vec::new();
        };
        probe.notes.is_notable = true;
        probe.read(self, SimTime::MAX);

        let watches = probe.watches.into_iter();
        let waits = watches.map(|(Subject { wait, .. }, spans)| Wait {
            spans: spans.finish(&wait),
            ..wait
        });
        waits.collect()
    }
}

impl Probe {
    /// Reads the state after the latest event, which lasts until `next`.
    fn read(&mut self, cluster: &Cluster, next: SimTime) {
        let at = self.stepped_at;
        let reads_all = self.notes.is_notable;
        if reads_all {
            self.read_at = at;
            let bounds = self
                .watches
                .iter()
                .flat_map(|(subject, _)| [subject.wait.from, subject.wait.until]);
            self.next_bound = bounds
                .filter(|&bound| bound > at)
                .min()
                .unwrap_or(SimTime::MAX);
        }

        for (subject, spans) in &mut self.watches {
            let Wait { from, until, .. } = subject.wait;
            let has_begun = from <= at || (from < next && !spans.has_begun());
            if has_begun
                && !spans.is_closed()
                && (reads_all || self.notes.notable_partitions.contains(&subject.partition))
            {
                let reader = Reader::new(cluster, &self.notes, subject, spans, at);
                let (ending, version) = (reader.ending(), reader.metadata_version());
                let blocker = (at < until || !spans.has_begun()).then(|| reader.blocker());
                spans.producer = reader.producer.get();
                spans.add(&subject.wait, at, blocker, ending, version);
            }
        }
        self.notes.after_reading(cluster);
    }
}
