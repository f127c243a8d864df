//! Draws single faults for a cluster.
//!
//! The caller chooses the kind and the time. [`FaultContext::draw`] then draws a *victim*, which is a partition and one
//! of its brokers, and the keys that the kind needs. With `fuzz.safe`, it rejects a fault after which Kafka would no
//! longer promise to keep every record.
//!
//! The order of the draws decides which scenario a seed gets. That includes draws whose value is not used.

use isrlab_scenarios::file::*;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{ClusterSpec, FaultTrigger, MessageKind, REPLICAS_MAX, TopicSpec};
use itertools::Itertools;

use super::FuzzRandom;
use crate::faults::table::stops_uncleanly;
use crate::faults::target::restart_after_min;
use crate::search::fuzz::Visit;

/// Returns how often a kind is drawn by default, relative to the others. Scripted steps, which
/// cannot happen to a real cluster, have the weight 0. So have operations, which only combine other kinds.
///
/// A race needs a decision of the controller, and a broker that learns of it late. So the kinds that cause those come
/// first. We tuned their weights with `benches/defects.rs`.
pub(crate) fn weight(kind: FaultKind) -> usize {
    use FaultKind::*;
    match kind {
        MetadataDelay => 8,
        Crash | Partition | Election | MinIsrChange => 6,
        Pause | Shutdown | Reassignment | Hold => 4,
        LinkStall | ControllerFailover | DiskLoss => 2,
        CancelReassignment | PreferredElection | UncleanElection => 1,
        PowerLoss
        | SlowDisk
        | SlowNetwork
        | LinkDelay
        | LinkJitter
        | LinkLoss
        | DeleteRecords
        | OffloadRecords
        | DeleteCheckpoints
        | MirrorRestart
        | MirrorCrash
        | ShareWriteFails
        | ShareWriteResponseLost
        | ShareWriteLate
        | FetcherStall => 1,
        // Old versions refuse a scenario with it, so it is only drawn on request.
        ThrottleChange => 0,
        RollingRestart | BrokerReplacement => 0,
        EmptyIsrChange | MetadataRefresh | SessionExpiry | Heartbeat | LagTimeout => 0,
    }
}

/// Draws the median delay of a `link-jitter`. With it, 0.3 to 8 % of the messages take over a second.
pub(crate) fn jitter_median(random: &mut FuzzRandom) -> NonZeroDuration {
    Duration::from_millis(random.magnitude(16, 127))
}

/// The cluster that gets the faults, and their limits.
pub(crate) struct FaultContext<'a> {
    pub spec: &'a ClusterSpec,
    /// The visit that a mutation continues from. Most new faults aim at its partition, and many at its replica.
    pub focus: Option<Visit>,
    /// `fuzz.safe`: only faults that the settings should survive are allowed.
    pub is_safe: bool,
    /// One broker may lose data even if the settings do not protect against that.
    pub is_strict: bool,
    /// The version protects against a lost disk by default, but the settings switch that off.
    pub has_elr_disabled: bool,
    pub length_max_ms: u64,
    /// `fuzz.triggers`: a fault may wait for an event.
    pub has_triggers: bool,
    /// The only cuts that a network partition may be; empty for any.
    pub cuts: Vec<Cut>,
}

/// The partition and the broker that a fault aims at.
struct Victim<'a> {
    topic: &'a TopicSpec,
    /// The number of the partition within its topic.
    partition: usize,
    /// The ids of the partition's first replicas, and then of those that reassignments add.
    replicas: Vec<i32>,
    /// The id of one of `replicas`.
    id: i32,
    /// Either `id`, or the role of the partition's leader.
    broker: BrokerRef,
}

impl FaultContext<'_> {
    /// Draws a fault without a name. Returns `None` if the cluster cannot have one of this
    /// kind beside the `others`.
    pub(crate) fn draw(
        &self,
        kind: FaultKind,
        at_ms: u64,
        others: &[Fault],
        random: &mut FuzzRandom,
    ) -> Option<Fault> {
        let victim = self.draw_victim(others, random);
        let length = self.length(random);
        let extra = Duration::from_millis(random.magnitude(10, 2_500));

        let mut fault = Fault {
            kind,
            at: Duration::from_millis(at_ms),
            broker: if kind.loses_data() {
                Some(BrokerRef::Id(victim.id))
            } else {
                kind.requires("broker").then(|| victim.broker.clone())
            },
            topic: kind.accepts("topic").then(|| victim.topic.name.clone()),
            partition: kind.accepts("partition").then_some(victim.partition),
            length: kind.accepts("for").then_some(length),
            restart_after: kind.accepts("restart.after").then_some(length),
            extra: kind.accepts("extra").then_some(extra),
            ..Fault::default()
        };
        self.draw_further_keys(&mut fault, victim, random)?;
        self.outlast_session(&mut fault);
        self.draw_timing(&mut fault, random);

        self.allows(&fault, others).then_some(fault)
    }

    /// Draws a partition and one of its brokers, preferably those of the focus.
    fn draw_victim(&self, others: &[Fault], random: &mut FuzzRandom) -> Victim<'_> {
        let spec = self.spec;
        let ignores_focus = self.focus.is_some() && random.one_in(5);
        let focus = if ignores_focus { None } else { self.focus };

        let mut partitions = spec
            .topics
            .iter()
            .flat_map(|topic| (0..topic.partitions.len()).map(move |number| (topic, number)));
        let focused = focus.and_then(|visit| partitions.nth(visit.partition));
        let (topic, partition) = focused.unwrap_or_else(|| {
            let topic = &spec.topics[random.between(0, spec.topics.len() - 1)];
            // Most faults aim at the first partition, so that they interact.
            let number = random.between(0, topic.partitions.len() - 1);
            let takes_first = random.one_in(2);
            (topic, if takes_first { 0 } else { number })
        });

        let first_replicas = &topic.partitions[partition].replicas;
        let is_about_partition = |fault: &&Fault| {
            fault.topic.as_ref() == Some(&topic.name) && fault.partition == Some(partition)
        };
        let assigned = others.iter().filter(is_about_partition);
        let later = assigned.flat_map(|fault| fault.replicas.iter().flatten());
        let replicas = first_replicas
            .iter()
            .chain(later)
            .copied()
            .unique()
            .collect_vec();

        let id = match focus.and_then(|visit| replicas.get(visit.slot)) {
            Some(&id) if random.one_in(2) => id,
            _ => random.pick(&replicas),
        };
        let broker = if random.one_in(3) {
            BrokerRef::LeaderOf {
                topic: topic.name.clone(),
                partition,
            }
        } else {
            BrokerRef::Id(id)
        };
        Victim {
            topic,
            partition,
            replicas,
            id,
            broker,
        }
    }

    /// Draws the keys that are special to the fault's kind.
    /// Returns `None` if the kind needs a mirror, a share group or throttles, and the cluster has none.
    fn draw_further_keys(
        &self,
        fault: &mut Fault,
        victim: Victim<'_>,
        random: &mut FuzzRandom,
    ) -> Option<()> {
        use FaultKind::*;
        let Victim {
            topic,
            partition,
            replicas,
            id,
            broker,
        } = victim;
        let spec = self.spec;
        let kind = fault.kind;
        let first_replicas = &topic.partitions[partition].replicas;

        match kind {
            PowerLoss => {
                fault.unflushed = Some(Duration::from_millis(random.magnitude(100, 30_000)))
            }
            LinkJitter => fault.extra = Some(jitter_median(random)),
            SlowNetwork => fault.network_bandwidth = Some(Bandwidth(100_000)),
            RollingRestart => {
                let ids = random.subset(&replicas, replicas.len().min(2));
                fault.brokers = ids.into_iter().map(ListedBroker::Id).collect();
                let wait = Wait::Fixed(self.length(random).0);
                fault.wait = random.maybe(2, &[wait]);
            }
            BrokerReplacement => fault.crash = random.maybe(2, &[true]),
            ControllerFailover => fault.how = random.maybe(2, &[FailoverCause::Pause]),
            Partition if !self.cuts.is_empty() => {
                let cut = random.pick(&self.cuts);
                let others = spec.brokers.iter().filter(|other| other.id != id);
                fault.from = vec![Node::Broker(id)];
                fault.to = match cut {
                    Cut::All => Vec::new(),
                    Cut::Brokers => others.map(|other| Node::Broker(other.id)).collect(),
                    Cut::Controller => vec![Node::Controller],
                    Cut::Clients => vec![Node::Client(self.client(random)?)],
                };
            }
            Partition => {
                (fault.from, fault.to) = self.sides(id, &replicas, random);
                fault.both_ways = random.maybe(2, &[false]);
            }
            LinkStall | LinkDelay | LinkLoss => {
                // The fault affects the connections of a client, those to the victim, or those that the victim opens.
                match (random.between(0, 3), self.client(random)) {
                    (0, Some(producer)) => fault.client_producer = Some(producer),
                    (1, _) => fault.server_broker = Some(id),
                    _ => fault.client_broker = Some(id),
                }
                fault.one_in = (kind == LinkLoss).then(|| random.pick(&[2, 3, 10]));
            }
            MirrorRestart | MirrorCrash => {
                fault.mirror = Some(random.subset(&spec.lag.mirrors, 1).pop()?.name)
            }
            ShareWriteFails | ShareWriteResponseLost | ShareWriteLate => {
                fault.share_group = Some(random.subset(&spec.lag.share_groups, 1).pop()?.name)
            }
            Election => fault.leader = Some(random.pick(first_replicas)),
            Reassignment => {
                fault.replicas = Some(self.assignment(first_replicas, &replicas, random))
            }
            MinIsrChange => {
                fault.min_insync_replicas =
                    Some(random.between(1, first_replicas.len().min(3)) as u32)
            }
            ThrottleChange => {
                spec.profile.throttle?;
                let mut rate = || Some(ThrottleRate(Some(random.magnitude(100, 100_000))));
                fault.leader_throttled_rate = rate();
                fault.follower_throttled_rate = rate();
            }
            FetcherStall => fault.broker = Some(BrokerRef::Id(random.pick(first_replicas))),
            Hold => {
                fault.message = Some(random.pick(&MessageKind::ALL));
                fault.broker = random.maybe(2, &[broker]);
            }
            LagTimeout => fault.follower = Some(random.pick(&replicas)),
            // `draw` has set all their keys.
            Pause | Crash | DiskLoss | Shutdown | SlowDisk | DeleteRecords | OffloadRecords
            | DeleteCheckpoints | EmptyIsrChange | MetadataDelay | MetadataRefresh
            | CancelReassignment | PreferredElection | UncleanElection | SessionExpiry
            | Heartbeat => {}
        }
        Some(())
    }

    /// Whether `fuzz.safe` allows a fault beside the `others`.
    pub(crate) fn allows(&self, fault: &Fault, others: &[Fault]) -> bool {
        !self.is_safe || self.is_safe_beside(fault, others)
    }

    /// Makes some faults follow an event, and a few others repeat.
    fn draw_timing(&self, fault: &mut Fault, random: &mut FuzzRandom) {
        use FaultKind::*;
        let until = fault.at.0 + SimDuration::from_millis(random.magnitude(8_000, 40_000));

        if self.has_triggers && random.one_in(4) {
            fault.after = Some(random.pick(&FaultTrigger::ALL));
            fault.delay = random
                .one_in(2)
                .then(|| Duration::from_millis(random.magnitude(1, 500)));
            if fault.broker.is_some() && random.one_in(2) {
                fault.broker = Some(BrokerRef::Subject);
            }
        } else if !matches!(fault.kind, Hold | RollingRestart | BrokerReplacement)
            && random.one_in(20)
        {
            let length = fault.length.or(fault.restart_after).map(SimDuration::from);
            let pause = SimDuration::from_millis(random.magnitude(2_000, 16_000));
            fault.every = Some((length.unwrap_or_default() + pause).into());
        }

        let needs_end = fault.after.is_some() || fault.every.is_some() || fault.kind == Hold;
        fault.until = needs_end.then_some(until.into());
    }

    /// Draws the length of a fault. Most last long enough for a timeout to pass.
    pub(crate) fn length(&self, random: &mut FuzzRandom) -> NonZeroDuration {
        let shortest = random.pick(&[50, 1_000, 4_000]);
        Duration::from_millis(random.magnitude(shortest, self.length_max_ms))
    }

    /// Raises `restart.after` to [`restart_after_min`], even above `fuzz.length.max`.
    pub(crate) fn outlast_session(&self, fault: &mut Fault) {
        let shortest = restart_after_min(fault, self.spec);
        if let Some(restart_after) = &mut fault.restart_after {
            restart_after.0 = restart_after.0.max(shortest);
        }
    }

    /// Draws the name of a producer or a share group; `None` if the cluster has neither.
    fn client(&self, random: &mut FuzzRandom) -> Option<String> {
        let groups = self.spec.lag.share_groups.iter().map(|group| &group.name);
        let names: Vec<_> = self
            .spec
            .producers
            .iter()
            .map(|producer| &producer.name)
            .chain(groups)
            .collect();
        (!names.is_empty()).then(|| random.pick(&names).clone())
    }

    /// Draws the sides `from` and `to` of a network partition, most of which affect broker `id`.
    /// An empty `to` stands for all other nodes.
    fn sides(&self, id: i32, replicas: &[i32], random: &mut FuzzRandom) -> (Vec<Node>, Vec<Node>) {
        let broker = vec![Node::Broker(id)];
        let peers = replicas.iter().filter(|&&other| other != id);
        let peers: Vec<Node> = peers.copied().map(Node::Broker).collect();
        match random.between(0, 6) {
            0 => (broker, vec![Node::Controller]),
            1 => (vec![Node::Controller], broker),
            2 => (vec![Node::Controller], vec![]),
            3 => (broker, random.subset(&peers, 1)),
            4 => (broker, peers),
            5 => {
                let client = self.client(random).map(Node::Client);
                (broker.into_iter().chain(client).collect(), vec![])
            }
            _ => (broker, vec![]),
        }
    }

    /// Draws the target of a reassignment. `first` is the partition's first assignment, and `ever`
    /// has all brokers that other reassignments give it.
    fn assignment(&self, first: &[i32], ever: &[i32], random: &mut FuzzRandom) -> Vec<i32> {
        let mut candidates = ever.to_vec();
        let new = random.pick(&self.spec.brokers).id;
        if !ever.contains(&new) && ever.len() < REPLICAS_MAX {
            candidates.push(new);
        }

        // A safe target keeps enough replicas for the highest `min.insync.replicas`, if the partition had that many.
        let fewest = if self.is_safe {
            self.spec
                .effective_min_isrs()
                .max()
                .unwrap_or(1)
                .min(first.len())
        } else {
            1
        };
        let count = if random.one_in(3) {
            random.between(fewest, candidates.len())
        } else {
            first.len()
        };
        random.subset(&candidates, count)
    }

    /// Whether Kafka still promises to keep every record. If a broker loses data, fewer than
    /// `min.insync.replicas` brokers may stop uncleanly, because the controller cannot tell which
    /// of them is complete (KIP-966).
    fn is_safe_beside(&self, fault: &Fault, others: &[Fault]) -> bool {
        use FaultKind::*;
        let faults = || others.iter().chain([fault]);
        if fault.kind == UncleanElection {
            return false;
        }
        if !faults().any(|fault| fault.kind.loses_data()) {
            return true;
        }

        // A cancellation deletes the added replicas, although they counted towards
        // `min.insync.replicas`. That can leave one copy (`PartitionReassignmentRevert`).
        if faults().any(|fault| fault.kind == CancelReassignment) {
            return false;
        }

        let mut stopped = Vec::new();
        for fault in faults().filter(|fault| stops_uncleanly(fault.kind)) {
            // A role can stand for another broker each time.
            let is_role = !matches!(fault.broker, Some(BrokerRef::Id(_)));
            if is_role && fault.every.is_some() {
                return false;
            }
            if is_role || !stopped.contains(&&fault.broker) {
                stopped.push(&fault.broker);
            }
        }

        // Every minimum that a partition has during the run must exceed the number of stopped brokers.
        let changed = faults().filter_map(|fault| Some(fault.min_insync_replicas? as usize));
        // In a test, weaker settings get the faults that `min.insync.replicas=2` survives.
        let assumed_min_isr = if self.is_strict { 2 } else { 1 };
        (self.is_strict || !self.has_elr_disabled)
            && self
                .spec
                .effective_min_isrs()
                .map(|min_isr| min_isr.max(assumed_min_isr))
                .chain(changed)
                .all(|minimum| stopped.len() < minimum)
    }
}
