//! The counts of changes of ISRs, leaders and brokers.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{BrokerChangeKind, Change, Event, IsrAuthor, PartitionIndex, Removal};
use isrlab_sim::summary::MetricId::*;

use super::cluster::Cluster;
use super::{Expected, Values, count, millis, moment};

#[derive(Default)]
pub(super) struct Changes(Vec<(SimTime, Change)>);

impl Changes {
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(change) = event {
            self.0.push((at, change.clone()));
        }
    }

    pub(super) fn add(&self, values: &mut Values, cluster: &Cluster, end: SimTime) {
        self.add_isrs(values, cluster, end);

        let mut fenced = BTreeSet::new();
        let [mut elections, mut refusals, mut fencings, mut timeouts] = [0; 4];
        for (_, change) in &self.0 {
            use BrokerChangeKind::*;
            use ControllerError::{NotController, StaleBrokerEpoch};
            match *change {
                Change::Election(_) => elections += 1,
                Change::IsrRefused {
                    error: NotController | StaleBrokerEpoch,
                    ..
                } => {}
                Change::IsrRefused { .. } => refusals += 1,
                Change::Broker(change) => match change.kind {
                    Fenced => fencings += u64::from(fenced.insert(change.broker)),
                    Unfenced => _ = fenced.remove(&change.broker),
                    RegistrationTimedOut | ShutdownTimedOut | StartFailed | RaftFailed => {
                        timeouts += 1
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        values.extend([
            (LeaderChanges, count(elections)),
            (IsrChangesRefused, count(refusals)),
            (BrokersFenced, count(fencings)),
            (BrokerTimeouts, count(timeouts)),
        ]);
    }

    fn add_isrs(&self, values: &mut Values, cluster: &Cluster, end: SimTime) {
        let mut removals = Vec::new();
        let mut last_change = None;
        let [mut shrinks_by_leader, mut expands, mut flaps] = [0; 3];
        // The replicas that have left an ISR and are not back, with the time at which they left.
        let mut outside = BTreeMap::<(PartitionIndex, i32), SimTime>::new();

        for (at, change) in &self.0 {
            if let Change::LogDeleted {
                partition,
                broker,
                reason: Removal::Reassignment | Removal::LastIsrMember,
            } = *change
            {
                outside.remove(&(partition, broker));
            }
            let Change::Isr(change) = change else {
                continue;
            };

            last_change = Some(*at);
            let is_by_leader = change.by == IsrAuthor::Leader;
            let removals_before = removals.len();
            for &id in change
                .old_isr
                .iter()
                .filter(|id| !change.new_isr.contains(id))
            {
                removals.push(*at);
                outside.insert((change.partition, id), *at);
            }
            shrinks_by_leader += u64::from(is_by_leader && removals.len() > removals_before);
            for &id in change
                .new_isr
                .iter()
                .filter(|id| !change.old_isr.contains(id))
            {
                expands += u64::from(is_by_leader);
                flaps += u64::from(outside.remove(&(change.partition, id)).is_some());
            }
        }

        outside.retain(|(partition, id), _| cluster[*partition].replicas[id].is_assigned);
        let is_recent = |at: &&SimTime| end - **at < SimDuration::from_secs(1);
        let left_at_end = outside.values().filter(is_recent).count();
        let no_removal = Expected::Unfinished(millis(end - SimTime::ZERO));
        values.extend([
            (IsrShrinks, count(removals.len())),
            (IsrShrinksByLeader, count(shrinks_by_leader)),
            (IsrExpands, count(expands)),
            (IsrFlaps, count(flaps)),
            (IsrStayedOut, count(outside.len() - left_at_end)),
            (IsrLeftAtEnd, count(left_at_end)),
            (
                IsrShrinkFirstMs,
                removals.first().map_or(no_removal, |&at| moment(at)),
            ),
            (
                IsrChangeLastMs,
                last_change.map_or(Expected::NoValue, moment),
            ),
        ]);
    }
}
