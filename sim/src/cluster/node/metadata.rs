//! What a broker does when it learns of a change of the metadata: it leads, follows, or goes on with
//! another ISR.

use super::controller::{AlteredPartition, Content, ControllerNode, Proposal};
use super::leader::Leader;
use super::replica::{NO_FETCHER, Replica};
use crate::cluster::Cluster;
use crate::cluster::event::{BrokerTimer, Event};
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::fetcher::{FetchState, fetcher_number};
use crate::cluster::observe::happening::Happening;
use crate::cluster::observe::observer::{Belief, Observer, Truncation};
use crate::cluster::spec::REPLICAS_MAX;
use crate::engine::{SimDuration, SimTime};
use crate::history::{Cause, HistoryEvent, Removal};
use crate::properties::{Property, StepMemory};
use crate::protocol::client::RequestQueue;
use crate::protocol::controller::kraft::{BrokerEpoch, ControllerError, MetadataChange, PartitionState};
use crate::protocol::controller::{BrokerId, Controller, PartitionIndex};
use crate::protocol::profile::Defect;
use crate::protocol::{FollowerLog, Offset, PartitionLeader, ReplicaSet, ReplicaSlot};

/// The wait before a refused request with ISR changes is repeated.
const ALTER_RETRY: SimDuration = SimDuration::from_millis(50);

impl Cluster {
    /// A broker applies the metadata log up to an offset. If it `skips`, only the last change of each partition counts.
    pub(crate) fn apply_metadata(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        (up_to, skips): (Offset, bool),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let process = &mut node.brokers[broker as usize];
        // A broker that registers again may have been told of more already.
        if process.has_metadata && up_to <= process.metadata_offset {
            return;
        }
        self.brokers[broker as usize].metadata = up_to as u32;
        if !process.has_metadata {
            process.has_metadata = true;
            if process.logs_loaded {
                self.take_roles(node, broker, now, observer);
            } else {
                process.metadata_offset = up_to;
            }
            return;
        }
        let applied = std::mem::replace(&mut process.metadata_offset, up_to);
        if !process.logs_loaded {
            return;
        }
        let first = node.log.partition_point(|record| record.offset <= applied);
        let end = node.log.partition_point(|record| record.offset <= up_to);
        // Roles are judged by what all of it says of the brokers.
        let process = &mut node.brokers[broker as usize];
        let mut brokers_changed = false;
        for record in node.log.range(first..end) {
            let (other, active) = match record.change {
                MetadataChange::BrokerUnfenced(other) => (other, node.state.active_epoch(other)),
                MetadataChange::BrokerRegistered(other)
                | MetadataChange::BrokerFenced(other)
                | MetadataChange::BrokerShuttingDown(other)
                | MetadataChange::BrokerUnregistered(other) => (other, None),
                _ => continue,
            };
            process.active[usize::from(other.0)] = active;
            brokers_changed = true;
        }
        let active = &process.active;
        if brokers_changed {
            for at in 0..self.brokers[broker as usize].replicas.len() {
                let partition = self.brokers[broker as usize].replicas[at] as usize / self.replicas_each;
                if let Some(place) = self.leader_on(partition, broker) {
                    self.update_eligible(place, active);
                }
            }
        }
        let changes_from = |from: usize, partition: PartitionIndex| {
            node.log.range(from..end).any(|later| matches!(later.change, MetadataChange::PartitionChanged(other, _) if other == partition))
        };
        for (next, record) in (first + 1..).zip(node.log.range(first..end)) {
            if let MetadataChange::PartitionChanged(partition, state) = &record.change
                && !(skips && changes_from(next, *partition))
            {
                self.apply_partition(broker, partition.0 as usize, state, active, now, observer);
            }
        }
    }

    /// A starting broker takes up the roles that the metadata give it.
    pub(crate) fn take_roles(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let controller = &node.state;
        let process = &mut node.brokers[broker as usize];
        process.metadata_offset = controller.next_offset() - 1;
        self.brokers[broker as usize].metadata = process.metadata_offset as u32;
        for (other, active) in process.active.iter_mut().enumerate() {
            *active = controller.active_epoch(BrokerId(other as u16));
        }
        for at in 0..self.brokers[broker as usize].replicas.len() {
            let partition = self.brokers[broker as usize].replicas[at] as usize / self.replicas_each;
            if let Some(state) = controller.partition(PartitionIndex(partition as u32)) {
                self.apply_partition(broker, partition, state, &process.active, now, observer);
            }
        }
    }

    fn apply_partition(
        &mut self,
        broker: u32,
        partition: usize,
        state: &PartitionState,
        active: &[Option<BrokerEpoch>],
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let Some(slot) = self.slot_on(partition, broker) else { return };
        let index = self.replica_index(partition, slot);
        let replica = &self.replicas[index];
        if state.partition_epoch < replica.partition_epoch {
            return;
        }
        // With ZooKeeper a replica that is removed goes on until it has also left the ISR.
        let id = BrokerId(broker as u16);
        if !state.replicas.contains(&id) && !state.isr.contains(&id) {
            return self.delete_replica(partition, slot, now, observer);
        }
        let is_repeated = state.partition_epoch == replica.partition_epoch;
        let new_epoch = state.leader_epoch > replica.leader_epoch;
        // With ZooKeeper a leader learns of its own changes only by their answers.
        if !new_epoch && self.spec.profile.controller.has_zookeeper() {
            if let Some(place) = self.leader_on(partition, broker) {
                self.update_eligible(place, active);
            }
            return;
        }
        if state.leader == Some(id) && self.fails_to_lead(partition, slot) {
            let cause = Cause::Defect(Defect::Kafka16452);
            observer.history(now, &HistoryEvent::Stalled { partition: partition as u32, cause });
            return self.stop_fetching(partition, slot, now, observer);
        }
        let replica = &mut self.replicas[index];
        (replica.leader_epoch, replica.partition_epoch) = (state.leader_epoch, state.partition_epoch);
        let isr = self.slots(partition, &state.isr);
        let replicas = self.slots(partition, &state.replicas);
        if state.leader == Some(id) {
            if new_epoch {
                self.stop_fetching(partition, slot, now, observer);
                self.lead(partition, slot, (state.leader_epoch, isr, replicas), active, now, observer);
            } else if let Some(place) = self.leader_on(partition, broker) {
                let leader = &mut self.leaders[place];
                if let Some(follower) = joins(&leader.state).filter(|_| is_repeated) {
                    leader.forgotten = leader.forgotten.union(ReplicaSet::only(follower));
                    let offsets = leader.state.high_watermark()..Offset::MAX;
                    self.emit_counted_on((place, follower), offsets, Cause::ForgottenProposal, now, observer);
                }
                self.leaders[place].state.set_replicas(replicas);
                self.update_eligible(place, active);
                self.commit_isr(place, isr, now, observer);
            }
        } else if new_epoch
            && !state.leader.is_some_and(|leader| {
                self.goes_on_following((partition, slot), leader.0.into(), now, observer)
            })
        {
            if let Some(place) = self.active_leader_on(partition, broker) {
                let waiters = self.stop_leading(place, now, observer);
                let error = crate::protocol::ProduceError::NotLeaderOrFollower;
                self.fail_waiters(waiters, error, now, observer);
            }
            self.stop_fetching(partition, slot, now, observer);
            if let Some(leader) = state.leader.filter(|leader| active[usize::from(leader.0)].is_some()) {
                self.follow((partition, slot), (leader.0.into(), state.leader_epoch), now, observer);
                self.note_availability(partition, now, observer);
            }
        }
    }

    /// A broker leads a partition from now on, in an epoch of its own.
    fn lead(
        &mut self,
        partition: usize,
        slot: ReplicaSlot,
        (epoch, isr, replicas): (i32, ReplicaSet, ReplicaSet),
        active: &[Option<BrokerEpoch>],
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let broker = self.replica(partition, slot).broker;
        let former = self.brokers[self.leaders[partition].broker as usize].id;
        let mut place = self.place_for_leader(partition, slot);
        // The latest leader is in the first place, where it is found fastest.
        if self.leaders[partition].epoch <= epoch {
            self.leaders.swap(partition, place);
            place = partition;
        }
        let Replica { log, term, broker_id, .. } = *self.replica(partition, slot);
        let settings = self.settings[self.leaders[place].settings as usize];
        let leader = &mut self.leaders[place];
        if !leader.state.is_leading() {
            leader.state.set_log(log);
            leader.term = term;
            leader.memory = StepMemory::default();
            leader.read_high_watermarks = Default::default();
            leader.registrations = Default::default();
        }
        leader.epoch = epoch;
        let forgets_none = self.spec.profile.defects.contains(Defect::Kafka1097) && leader.state.is_leading();
        let before = if forgets_none { leader.state.replicas() } else { ReplicaSet::EMPTY };
        leader.state.set_replicas(replicas.union(before));
        let high_watermark = leader.state.high_watermark();
        self.update_eligible(place, active);
        let others =
            self.partitions[partition].other_leaders.iter().map(|&place| &self.leaders[place as usize]);
        if others
            .chain([&self.leaders[partition]])
            .any(|other| other.epoch == epoch && other.broker != broker)
        {
            let (property, cause) = (Property::OneLeaderPerEpoch, Cause::Unknown);
            observer.history(now, &HistoryEvent::Violated { partition: partition as u32, property, cause });
        }
        let leader = &mut self.leaders[place];
        leader.state.become_leader(&settings, isr, clock_ms(now));
        (leader.memory.members, leader.forgotten) = (isr, ReplicaSet::EMPTY);
        observer.history(now, &HistoryEvent::BecameLeader { replica: leader.replica(), epoch });
        self.begin_term(place, epoch);
        self.leaders[place].note_high_watermark(now, &mut self.stats);
        let log = self.leaders[place].state.log();
        if let Some(timestamps) = &mut self.timestamps {
            timestamps.elected(partition, log.log_end_offset);
        }
        observer.believes(&Belief {
            at: now,
            partition,
            broker: broker_id,
            leads: true,
            leader_epoch: epoch,
        });
        self.tell(observer, now, |_| Happening::Elected {
            partition,
            leader: broker_id,
            former,
            leo: log.log_end_offset,
            high_watermark: log.high_watermark,
        });
        self.tell_high_watermark(place, high_watermark, now, observer);
        self.complete_waiters(place, now, observer);
        self.leaders[place].check(&mut self.stats, now, observer);
        self.note_availability(partition, now, observer);
    }

    /// A leader steps down; returns the requests that wait for its high watermark.
    pub(crate) fn stop_leading(
        &mut self,
        place: usize,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> RequestQueue {
        let leader = &mut self.leaders[place];
        let (partition, slot, epoch) = (leader.partition as usize, leader.state.slot(), leader.epoch);
        if !leader.state.is_leading() {
            return RequestQueue::EMPTY;
        }
        leader.finish(now, &mut self.stats);
        leader.state.become_follower();
        observer.history(now, &HistoryEvent::Resigned { replica: leader.replica() });
        self.wake_consumers(place, now);
        let leader = &mut self.leaders[place];
        let waiters = std::mem::replace(&mut leader.waiters, RequestQueue::EMPTY);
        let (log, term) = (leader.state.log(), leader.term);
        let term = self.records.history.at(term, log.log_end_offset);
        let replica = self.replica_mut(partition, slot);
        (replica.log, replica.term) = (log, term);
        let broker = replica.broker_id;
        observer.believes(&Belief { at: now, partition, broker, leads: false, leader_epoch: epoch });
        waiters
    }

    /// The controller has written this ISR, as the leader learns.
    fn commit_isr(&mut self, place: usize, isr: ReplicaSet, now: SimTime, observer: &mut dyn Observer) {
        let leader = &mut self.leaders[place];
        let settings = &self.settings[leader.settings as usize];
        let high_watermark = leader.state.high_watermark();
        if leader.state.commit_isr(settings, isr, clock_ms(now)) {
            self.high_watermark_rose(place, high_watermark, now, observer);
        }
        self.leaders[place].check(&mut self.stats, now, observer);
        self.note_availability(self.leaders[place].partition as usize, now, observer);
    }

    /// A replica may join the ISR if its broker is active, and has not restarted since it fetched.
    pub(crate) fn update_eligible(&mut self, place: usize, active: &[Option<BrokerEpoch>]) {
        if !self.spec.profile.controller.checks_members() {
            return;
        }
        let Leader { partition, registrations, .. } = self.leaders[place];
        let replicas = self.replicas_of(partition as usize).iter().enumerate();
        let eligible = replicas.filter(|&(slot, replica)| {
            let epoch = active[replica.broker as usize];
            epoch.is_some() && (registrations[slot].is_none() || registrations[slot] == epoch)
        });
        let eligible = eligible.map(|(slot, _)| slot).collect();
        self.leaders[place].state.set_eligible(eligible);
    }

    pub(crate) fn stop_fetching(
        &mut self,
        partition: usize,
        slot: ReplicaSlot,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let replica = self.replica_mut(partition, slot);
        let fetcher = std::mem::replace(&mut replica.fetcher, NO_FETCHER);
        if let Some(state) = self.fetchers.get_mut(fetcher as usize) {
            state.remove(partition as u32);
            if state.state == FetchState::Waiting && state.entries.is_empty() {
                self.answer_waiting_fetch(fetcher, now, observer);
            }
        }
    }

    /// Gives a follower a fetcher from the leader's broker; returns it.
    pub(crate) fn assign_fetcher(
        &mut self,
        partition: usize,
        slot: ReplicaSlot,
        (leader, epoch): (u32, i32),
    ) -> u32 {
        let facts = &self.partitions[partition];
        let topic = &self.topics[facts.topic as usize];
        let number = fetcher_number(topic, facts.number, self.limits.num_replica_fetchers);
        let replica = *self.replica(partition, slot);
        let fetcher = self.fetcher_between(replica.broker, leader, number);
        let since_fetch = self.fetchers[fetcher as usize].add((partition, slot), &replica, epoch);
        let replica = self.replica_mut(partition, slot);
        (replica.fetcher, replica.since_fetch) = (fetcher, since_fetch);
        fetcher
    }

    pub(crate) fn start_fetching(
        &mut self,
        partition: usize,
        slot: ReplicaSlot,
        leader: (u32, i32),
        now: SimTime,
    ) {
        let fetcher = self.assign_fetcher(partition, slot, leader);
        let state = &self.fetchers[fetcher as usize];
        if state.state == FetchState::None {
            self.scheduler.schedule(now, Event::FetcherStarts { fetcher, life: state.life });
        }
    }

    /// Cuts the log of a follower that has found where it leaves its leader's.
    pub(crate) fn truncate_follower(
        &mut self,
        (partition, slot): (usize, ReplicaSlot),
        to: Offset,
        reason: Removal,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let FollowerLog { log_end_offset: from, high_watermark } = self.replica(partition, slot).log;
        self.stats.records_truncated_below_hw += (high_watermark - to).max(0) as u64;
        self.truncate_replica(partition, slot, to);
        self.limit_local_start(partition, slot, to);
        if to < from {
            self.stats.records_truncated += (from - to) as u64;
            let broker = self.replica(partition, slot).broker_id;
            observer.truncated(&Truncation { at: now, partition, broker, from, to });
            self.tell(observer, now, |_| Happening::Truncated { partition, broker, from, to });
            observer.history(
                now,
                &HistoryEvent::Truncated { replica: self.replica_id(partition, slot), to, reason },
            );
        }
    }

    /// A leader up to 2.6 writes its ISR to ZooKeeper. Returns whether it could: not if the state there is
    /// newer than the one that it knows, or if its connection is cut. The few milliseconds that it takes
    /// are left out, because the partition stands still meanwhile.
    #[inline(never)]
    pub(crate) fn write_isr(
        &mut self,
        place: usize,
        isr: ReplicaSet,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let Leader { partition, broker, registrations, ref state, .. } = self.leaders[place];
        let (partition, slot) = (partition as usize, state.slot());
        let Replica { leader_epoch, partition_epoch, broker_id, .. } = *self.replica(partition, slot);
        let proposal =
            Proposal { partition: partition as u32, leader_epoch, partition_epoch, isr, registrations };
        let written = self.with_controller(|cluster, node| {
            let process = &mut node.brokers[broker as usize];
            if process.is_cut_off(now, cluster.limits.broker_heartbeat_interval) {
                return Err(ControllerError::NotController);
            }
            let index = PartitionIndex(proposal.partition);
            let old = node.state.partition(index).map(|state| state.isr.clone());
            let written = cluster.alter_partition(&mut node.state, broker, 0, &proposal);
            if let (Controller::ZooKeeper(controller), Some(old), Ok(_)) = (&mut node.state, old, &written) {
                controller.note_isr_write(now.as_millis() as i64, BrokerId(broker as u16), index, old);
            }
            if node.state.watches_isrs() {
                cluster.wake_controller(node, now);
            }
            written
        });
        match written {
            Some(Ok(altered)) => {
                self.replica_mut(partition, slot).partition_epoch = altered.partition_epoch;
                true
            }
            Some(Err(error)) => {
                self.stats.isr_changes_refused += 1;
                observer.isr_refused(now, partition, broker_id, error);
                false
            }
            None => false,
        }
    }

    /// A leader wants another ISR: asks the controller, together with all others that wait.
    #[inline(never)]
    pub(crate) fn propose_isr(&mut self, place: usize, now: SimTime) {
        let Leader { partition, broker, ref mut joining, ref registrations, ref state, .. } =
            self.leaders[place];
        *joining = joins(state).and_then(|slot| registrations[slot]);
        self.with_controller(|cluster, node| {
            node.brokers[broker as usize].proposing.push(partition);
            cluster.send_proposals(node, broker, now);
        });
    }

    /// With [`Defect::ShrinkAtOnce`] a leader does not wait for the controller before it uses a smaller ISR.
    pub(crate) fn shrink_at_once(&mut self, place: usize, now: SimTime, observer: &mut dyn Observer) {
        let leader = &mut self.leaders[place];
        let (Some(isr), true) =
            (leader.state.proposed_isr(), self.spec.profile.defects.contains(Defect::ShrinkAtOnce))
        else {
            return;
        };
        let (leaving, before) = (leader.state.isr().without(isr), leader.state.high_watermark());
        leader.state.remove_from_isr(&self.settings[leader.settings as usize], leaving, clock_ms(now));
        if leader.state.high_watermark() > before {
            self.high_watermark_rose(place, before, now, observer);
        }
    }

    pub(crate) fn send_proposals(&mut self, node: &mut ControllerNode, broker: u32, now: SimTime) {
        let process = &mut node.brokers[broker as usize];
        let Some(epoch) = process.epoch else { return };
        if process.alter_under_way || process.proposing.is_empty() {
            return;
        }
        let wanted = std::mem::take(&mut process.proposing);
        let proposals: Vec<Proposal> =
            wanted.into_iter().filter_map(|partition| self.proposal(partition, broker)).collect();
        if !proposals.is_empty() {
            node.brokers[broker as usize].alter_under_way = true;
            self.send_to_controller(node, broker, Content::AlterPartition { epoch, proposals }, now);
        }
    }

    /// What a leader wants now, if it still leads and wants anything.
    fn proposal(&self, partition: u32, broker: u32) -> Option<Proposal> {
        let place = self.leader_on(partition as usize, broker)?;
        let Leader { state: ref leader, mut registrations, joining, .. } = self.leaders[place];
        let isr = leader.proposed_isr()?;
        // The epoch under which it caught up: it may have restarted since.
        if let Some(slot) = joins(leader).filter(|_| !self.spec.profile.defects.contains(Defect::Kafka15221))
        {
            registrations[slot] = joining;
        }
        let Replica { leader_epoch, partition_epoch, .. } = *self.replica(partition as usize, leader.slot());
        Some(Proposal { partition, leader_epoch, partition_epoch, isr, registrations })
    }

    pub(crate) fn partitions_altered(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        answers: Vec<(Proposal, Result<AlteredPartition, ControllerError>)>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        node.brokers[broker as usize].alter_under_way = false;
        let mut wait = None;
        for (proposal, answer) in answers {
            // Newer metadata may have replaced what was proposed.
            let current = self.proposal(proposal.partition, broker);
            let is_current = current.is_some_and(|current| {
                (current.leader_epoch, current.partition_epoch, current.isr)
                    == (proposal.leader_epoch, proposal.partition_epoch, proposal.isr)
            });
            let place = self.leader_on(proposal.partition as usize, broker);
            let Some(place) = place.filter(|_| is_current) else { continue };
            let slot = self.leaders[place].state.slot();
            match answer {
                Ok(altered)
                    if altered.partition_epoch == proposal.partition_epoch
                        && self.spec.profile.defects.contains(Defect::Kafka12751) =>
                {
                    let (partition, cause) = (proposal.partition, Cause::Defect(Defect::Kafka12751));
                    observer.history(now, &HistoryEvent::Stalled { partition, cause });
                }
                Ok(altered) if altered.leader_epoch == proposal.leader_epoch => {
                    self.replica_mut(proposal.partition as usize, slot).partition_epoch =
                        altered.partition_epoch;
                    self.commit_isr(place, altered.isr, now, observer);
                }
                Ok(_) => {}
                Err(error) => {
                    self.stats.isr_changes_refused += 1;
                    observer.isr_refused(
                        now,
                        proposal.partition as usize,
                        self.brokers[broker as usize].id,
                        error,
                    );
                    let defect = match error {
                        ControllerError::InvalidUpdateVersion => Some(Defect::Kafka14144),
                        ControllerError::FencedLeaderEpoch => Some(Defect::Kafka14154),
                        _ => None,
                    };
                    if let Some(defect) = defect.filter(|&defect| self.spec.profile.defects.contains(defect))
                    {
                        let (partition, cause) = (proposal.partition, Cause::Defect(defect));
                        observer.history(now, &HistoryEvent::Stalled { partition, cause });
                    }
                    match error {
                        ControllerError::IneligibleReplica | ControllerError::OperationNotAttempted => {
                            self.leaders[place].state.drop_proposal();
                        }
                        // The proposal stays until new metadata arrive.
                        ControllerError::InvalidUpdateVersion
                        | ControllerError::FencedLeaderEpoch
                        | ControllerError::UnknownTopicOrPartition
                        | ControllerError::UnknownTopicId
                        | ControllerError::NewLeaderElected
                        | ControllerError::InvalidRequest => {}
                        ControllerError::StaleBrokerEpoch | ControllerError::NotController => {
                            wait = Some(ALTER_RETRY);
                            node.brokers[broker as usize].proposing.push(proposal.partition);
                        }
                        _ => node.brokers[broker as usize].proposing.push(proposal.partition),
                    }
                }
            }
        }
        match wait {
            Some(wait) => self.set_broker_timer(node, broker, BrokerTimer::AlterPartition, now + wait),
            None => self.send_proposals(node, broker, now),
        }
    }
}

/// The follower that a leader proposes to add.
fn joins(leader: &PartitionLeader<REPLICAS_MAX>) -> Option<ReplicaSlot> {
    leader.proposed_isr()?.without(leader.isr()).iter().next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::spec::{
        BrokerSpec, LinkSpec, LinksSpec, PartitionSpec, PartitionStart, ReplicationSettings, TopicSpec,
    };
    use crate::cluster::{ClusterSpec, NoObserver, RunOptions};
    use crate::protocol::Profile;

    fn cluster(profile: &str) -> Cluster {
        let profile: Profile = profile.parse().unwrap();
        let link = LinkSpec::constant(SimDuration::from_millis(1));
        let start = PartitionStart::Established;
        let partition = PartitionSpec { replicas: vec![1, 2], start, min_insync_replicas: None };
        let spec = ClusterSpec {
            profile,
            replication: ReplicationSettings::of_profile(&profile),
            duration: SimDuration::from_secs(1),
            brokers: vec![BrokerSpec::new(1), BrokerSpec::new(2)],
            topics: vec![TopicSpec { name: "t".into(), partitions: vec![partition], timestamps: None }],
            producers: vec![],
            links: LinksSpec { follower: link, producer: link, overrides: vec![] },
            faults: vec![],
            consumers: vec![],
            lag: Default::default(),
        };
        let mut cluster = Cluster::new(&spec, 1).unwrap();
        cluster.run(&RunOptions::default(), &mut NoObserver, &mut |_| true);
        cluster
    }

    /// Whether a late ISR change adds a broker that has restarted since it fetched (KAFKA-14139).
    fn adds_restarted_broker(profile: &str) -> bool {
        let mut cluster = cluster(profile);
        let earlier = cluster.leaders[0].registrations[1].map(|epoch| epoch - 1);
        cluster.leaders[0].registrations[1] = earlier;
        cluster.leaders[0].state.propose_shrink(ReplicaSet::only(1));
        let proposal = Proposal { isr: ReplicaSet::first(2), ..cluster.proposal(0, 0).unwrap() };
        let altered = cluster.with_controller(|cluster, node| {
            let epoch = node.brokers[0].epoch.unwrap();
            cluster.alter_partition(&mut node.state, 0, epoch, &proposal)
        });
        altered.unwrap().is_ok()
    }

    #[test]
    fn isr_changes_name_the_registration_under_which_a_member_fetched() {
        assert!(adds_restarted_broker("kafka-3.4"));
        assert!(!adds_restarted_broker("kafka-3.5"));
    }

    #[test]
    fn isr_changes_name_the_registration_at_the_time_of_the_decision() {
        let now = SimTime::from_secs(1);
        for (profile, named) in [("kafka-3.6", 7), ("kafka-3.7", 6)] {
            let mut cluster = cluster(profile);
            let leader = &mut cluster.leaders[0];
            leader.state.commit_isr(&cluster.settings[0], ReplicaSet::only(0), clock_ms(now));
            leader.registrations[1] = Some(6);
            assert!(leader.state.fetch(&cluster.settings[0], 1, 0, clock_ms(now)).proposed);
            cluster.propose_isr(0, now);
            // The follower restarts, and fetches before the request is sent.
            cluster.leaders[0].registrations[1] = Some(7);
            assert_eq!(cluster.proposal(0, 0).unwrap().registrations[1], Some(named), "{profile}");
        }
    }

    #[test]
    fn a_follower_joins_only_under_its_current_registration() {
        let mut cluster = cluster("kafka-3.9");
        let may_join = |cluster: &mut Cluster, epoch: Option<BrokerEpoch>| {
            cluster.update_eligible(0, &[Some(7), epoch]);
            cluster.leaders[0].state.eligible().contains(1)
        };
        let fetched = cluster.leaders[0].registrations[1];
        assert!(fetched.is_some() && may_join(&mut cluster, fetched));
        assert!(!may_join(&mut cluster, fetched.map(|epoch| epoch + 1)));
        assert!(!may_join(&mut cluster, None));
    }
}
