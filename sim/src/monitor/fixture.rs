//! A small cluster at time 0, for the unit tests of the monitor's parts.

use super::report::Reporter;
use super::tracker::Tracker;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Evaluation, Evaluations, Event, Evidence, Observer};
use crate::spec::*;
use crate::view::View;
use crate::world::Cluster;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{ControllerNode, Replica};
use isrlab_protocol::partition::Epochs;
use isrlab_protocol::properties::Property;
use isrlab_protocol::records::Records;
use isrlab_protocol::{LogOffsets, Offset, PartitionLeader, Profile, ReplicaSlot, StintId, TimeMs};

/// The only partition of a [`Fixture`].
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);

/// The newest Kafka version on three brokers. The partition has a replica on each, and `min.insync.replicas` is 2.
pub(super) struct Fixture {
    pub spec: ClusterSpec,
    cluster: Cluster,
}

impl Fixture {
    pub(super) fn new() -> Self {
        Self::with_records(0)
    }

    /// Returns a cluster in which each replica has this number of committed records.
    pub(super) fn with_records(records: u64) -> Self {
        let profile = Profile::latest(None, None);
        let link = || LinkSpec::constant(SimDuration::from_millis(1));
        let partition = PartitionSpec {
            replicas: vec![1, 2, 3],
            start: PartitionStart::Established,
            min_insync_replicas: Some(2),
            unclean_leader_election: None,
        };
        let spec = ClusterSpec {
            replication: profile.defaults.without_races(),
            profile,
            duration: SimDuration::from_secs(60),
            ends_after_recovery: false,
            supervisor: Default::default(),
            has_warm_producers: false,
            outage_threshold: SimDuration::from_secs(1),
            brokers: (1..=3).map(BrokerSpec::new).collect(),
            timer_phases: TimerPhases::Fixed,
            topics: vec![TopicSpec {
                name: "orders".into(),
                partitions: vec![partition],
                timestamps: None,
                storage: StorageSpec {
                    records,
                    record_bytes: 100,
                    ..StorageSpec::default()
                },
            }],
            producers: Vec::new(),
            consumers: Vec::new(),
            links: LinksSpec {
                racks: Vec::new(),
                follower: link(),
                producer: link(),
                overrides: Vec::new(),
            },
            faults: Vec::new(),
            lag: Default::default(),
            controller_link: link(),
            quorum: Default::default(),
            checks_properties: false,
            invariants: Vec::new(),
        };
        let cluster = Cluster::new(&spec, 1).unwrap();
        Fixture { spec, cluster }
    }

    pub(super) fn view(&self) -> View<'_> {
        self.cluster.inspect().0
    }

    pub(super) fn controller(&self) -> &ControllerNode {
        self.cluster.inspect().1
    }

    pub(super) fn tracker(&self) -> Tracker {
        let view = self.view();
        Tracker::new(&self.spec, view.config, view.brokers)
    }

    /// Returns a replica that leads in `epoch`, and has only uncommitted records. It is not part of the cluster.
    pub(super) fn leader(
        &self,
        slot: ReplicaSlot,
        epoch: i32,
        isr: &[ReplicaSlot],
        records: Offset,
    ) -> Replica {
        let log = LogOffsets {
            log_end_offset: records,
            high_watermark: 0,
        };
        let state = PartitionLeader::restored(3, slot, log, 0, isr.iter().copied().collect());
        let epochs = Epochs {
            leader: epoch,
            partition: epoch,
        };
        let empty = Replica::new(PARTITION, slot, self.view().config, TimeMs::ZERO);
        empty.with_state(state, StintId::EMPTY, epochs, &mut Records::default())
    }

    /// Returns the evidence that `report` emits at the time `now`.
    pub(super) fn evidence(
        &self,
        now: SimTime,
        report: impl FnOnce(&mut Reporter<'_>),
    ) -> Vec<Evidence> {
        let mut log = EvidenceLog(Vec::new());
        report(&mut Reporter {
            config: self.view().config,
            now,
            observer: &mut log,
        });
        log.0
    }

    /// Returns the results that `check` reports at the time `now`.
    pub(super) fn results(
        &self,
        now: SimTime,
        check: impl FnOnce(&mut Evaluations, &mut Reporter<'_>),
    ) -> Vec<(Property, Evaluation)> {
        let evidence = self.evidence(now, |out| check(&mut Evaluations::default(), out));
        let results = evidence.into_iter().filter_map(|evidence| match evidence {
            Evidence::Evaluated {
                property,
                evaluation,
                ..
            } => Some((property, evaluation)),
            _ => None,
        });
        results.collect()
    }
}

struct EvidenceLog(Vec<Evidence>);

impl Observer for EvidenceLog {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Evidence(evidence) = *event {
            self.0.push(evidence);
        }
    }
}
