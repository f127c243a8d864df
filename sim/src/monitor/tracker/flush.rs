//! Reports the changes that need the state of several brokers, and the state at the start and the end of a run.
//!
//! While a handler runs, its node is borrowed. So its events only note what has changed, and [`Tracker::flush`]
//! reports that afterwards.

use super::{FIRST_LEADER, Notice, Tracker};
use crate::event::{self, Change, Evidence, LeaderChange, RecordEvent};
use crate::monitor::report::{ReplicaRole, Reporter};
use crate::view::View;

impl Tracker {
    /// Reports the logs, the leader and the status of each partition at time 0.
    pub(crate) fn emit_initial_state(
        &mut self,
        view: &View<'_>,
        out: &mut Reporter<'_>,
        notify: &mut impl FnMut(Notice),
    ) {
        for partition in view.partitions() {
            for slot in 0..view.config.partitions[partition].hosts.len() {
                let replica = self.id_of(view.config, partition, slot);
                let state = view.replica(partition, slot);
                for span in view
                    .history
                    .spans(state.stint(), 0..state.log().log_end_offset)
                {
                    out.emit(RecordEvent::Replicated { replica, span });
                }
                out.emit(RecordEvent::HighWatermark {
                    replica,
                    from: None,
                    offset: state.log().high_watermark,
                    is_serving_leader: slot == FIRST_LEADER,
                });
            }

            let replica = self.id_of(view.config, partition, FIRST_LEADER);
            let epoch = view.replica(partition, FIRST_LEADER).leader_epoch();
            out.emit(Change::Election(LeaderChange {
                partition,
                to: Some(replica.broker),
                ..LeaderChange::default()
            }));
            out.emit(Evidence::LeaderServes { replica, epoch });

            self.emit_status(view, partition, out, notify);
            self.emit_candidates(view, partition, out);
            if self.find_obstacle(view, partition, out.now).is_some() {
                self.changed_partitions.push(partition);
            }
        }
        self.update_availability(view, out, notify);
    }

    /// Whether [`Self::flush`] has work to do.
    #[inline(always)]
    pub(crate) fn has_changes(&self) -> bool {
        !(self.changed_partitions.is_empty()
            && self.changed_brokers.is_empty()
            && self.changed_states.is_empty())
    }

    /// Reports the changes of the last handler.
    pub(crate) fn flush(
        &mut self,
        view: &View<'_>,
        out: &mut Reporter<'_>,
        notify: &mut impl FnMut(Notice),
    ) {
        if !(self.changed_partitions.is_empty() && self.changed_brokers.is_empty()) {
            self.report_serving_leaders(view, out, notify);
            for update in std::mem::take(&mut self.isr_updates) {
                let (leader, log) = view.latest_leader(update.partition);
                let follower_state = |slot| view.follower(leader, slot);
                notify(Notice::IsrChanged(update));
                self.report_isr_change(update, log, follower_state, out);
            }
            if self.interest.divergence {
                self.compare_changed_logs(view, out);
            }
            self.update_availability(view, out, notify);
        }

        while let Some(partition) = self.changed_states.pop() {
            self.report_states(view, partition, out);
        }
    }

    /// Updates which of the changed brokers are serving, and reports the leaders on those that have just begun.
    fn report_serving_leaders(
        &mut self,
        view: &View<'_>,
        out: &mut Reporter<'_>,
        notify: &mut impl FnMut(Notice),
    ) {
        for &changed in &self.changed_brokers {
            let broker = &view.brokers[changed.index()];
            let was_serving = self.is_serving[changed];
            self.is_serving[changed] = broker.is_serving();
            if was_serving || !broker.is_serving() {
                continue;
            }
            self.returned_at[changed] = Some(out.now);
            if !broker.is_stopping() {
                notify(Notice::Restarted(changed));
            }

            let leading_replicas = broker
                .replicas()
                .iter()
                .filter(|replica| replica.state().is_leading());
            for leader in leading_replicas {
                let replica = event::PartitionReplica {
                    partition: leader.partition(),
                    broker: self.ids[changed],
                };
                out.emit(Evidence::LeaderServes {
                    replica,
                    epoch: leader.leader_epoch(),
                });
                // The high watermark has not moved, but clients can see it from now on.
                let log = leader.log();
                out.high_watermark(replica, log.high_watermark, log, ReplicaRole::ServingLeader);
            }
        }
    }

    /// Compares the logs of each partition in which a role or the ISR has changed.
    fn compare_changed_logs(&mut self, view: &View<'_>, out: &mut Reporter<'_>) {
        for index in 0..self.changed_partitions.len() {
            let partition = self.changed_partitions[index];
            if self.partitions[partition].needs_comparison {
                self.partitions[partition].needs_comparison = false;
                self.compare_logs(view, partition, out);
            }
        }
    }

    /// Reports the open obstacles and the logs at the end of a run.
    pub(crate) fn emit_final_state(&mut self, view: &View<'_>, out: &mut Reporter<'_>) {
        for partition in view.partitions() {
            if self.interest.divergence {
                self.compare_logs(view, partition, out);
            }
            self.report_obstacle(partition, out);

            for slot in 0..view.config.partitions[partition].hosts.len() {
                // The history checker compares this with its own copy of the log.
                let replica = view.replica(partition, slot);
                let last = view
                    .history
                    .spans(replica.stint(), 0..replica.log().log_end_offset)
                    .last();
                out.emit(Evidence::FinalLog {
                    replica: self.id_of(view.config, partition, slot),
                    last,
                });
            }
        }
    }
}
