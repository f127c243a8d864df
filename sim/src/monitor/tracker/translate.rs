//! Translates the events of nodes that need little or no state.

use super::Tracker;
use super::records::{discard, records_of};
use crate::event::{Change, Evidence, RecordEvent};
use crate::monitor::report::{ReplicaRole, Reporter};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::NodeEvent;

impl Tracker {
    /// Handles an event that has no method of its own. `broker` is the node that emits it, if that is a broker.
    #[inline(always)]
    #[expect(clippy::too_many_lines, reason = "one arm for each kind of event")]
    pub(crate) fn translate(
        &mut self,
        event: &NodeEvent<'_>,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let broker_id = self.ids[broker];
        match *event {
            NodeEvent::Replicated(replica, span) => {
                let replica = self.name_of(replica, broker);
                self.publish(RecordEvent::Replicated { replica, span }, out);
            }
            NodeEvent::StaleCheckpoint(replica) => out.emit(Evidence::StaleCheckpoint {
                replica: self.name_of(replica, broker),
                offset: replica.log().high_watermark,
            }),
            NodeEvent::FollowerLog { replica, before }
                if replica.log().high_watermark != before.high_watermark =>
            {
                let name = self.name_of(replica, broker);
                out.high_watermark(
                    name,
                    before.high_watermark,
                    replica.log(),
                    ReplicaRole::Other,
                );
            }
            NodeEvent::Expired(partition, span) => {
                out.emit(RecordEvent::Expired { partition, span });
                out.emit(Change::Retention {
                    partition,
                    broker: broker_id,
                    offset: span.end,
                    records: span.records(),
                });
            }
            NodeEvent::Deleted {
                replica,
                reason,
                is_change: true,
            } => {
                let deleted = Change::LogDeleted {
                    partition: replica.partition(),
                    broker: broker_id,
                    reason: out.removal(reason),
                };
                self.publish(deleted, out);
            }
            NodeEvent::Reconciled {
                replica,
                leader,
                symptom,
            } => {
                if let Some(rule) = out.suspect(symptom) {
                    out.emit(Evidence::Reconciled {
                        replica: self.name_of(replica, broker),
                        leader: self.ids[leader],
                        rule,
                    });
                }
            }

            NodeEvent::IsrProposed(partition, slots) => {
                let proposal = Change::IsrProposed {
                    partition,
                    broker: broker_id,
                    followers: self.ids_of(out.config, partition, slots),
                };
                self.publish(proposal, out);
            }
            NodeEvent::IsrRefused(replica, error) => out.emit(Change::IsrRefused {
                partition: replica.partition(),
                broker: broker_id,
                error,
            }),
            NodeEvent::RoleChanged(partition) => self.recheck(partition),
            NodeEvent::FollowerChanged(partition) => self.changed_partitions.push(partition),

            NodeEvent::LogsLoaded(_) => out.emit(Evidence::LogsLoaded { broker: broker_id }),
            NodeEvent::PortsOpened(broker) => self.changed_brokers.push(broker),
            NodeEvent::Checkpointed(_) => out.emit(RecordEvent::Checkpointed { broker: broker_id }),
            NodeEvent::ShutdownMissed(broker) => out.emit(Evidence::ShutdownMissed {
                broker: self.ids[broker],
            }),

            NodeEvent::ProduceHandling { request, until } => {
                self.on_handled(&request.batches, broker, Some(until), out.now)
            }
            NodeEvent::ProduceHandled(request) => {
                self.on_handled(&request.batches, broker, None, out.now)
            }
            NodeEvent::ProduceDropped(request) => {
                request.batches.iter().for_each(|batch| discard(batch, out))
            }
            NodeEvent::BatchRejected(batch) => discard(batch, out),
            NodeEvent::SequenceUnchecked(batch) => out.emit(Evidence::SequenceUnchecked {
                batch: records_of(batch),
            }),

            NodeEvent::Read {
                consumer,
                partition,
                span,
            } => out.emit(RecordEvent::Read {
                consumer,
                partition,
                span,
            }),
            NodeEvent::ConsumerTimedOut {
                consumer,
                partition,
                setting,
                since,
            } => out.emit(Evidence::TimedOut {
                is_consumer: true,
                client: consumer,
                partition,
                setting,
                since,
            }),
            NodeEvent::ConsumerMoved {
                partition,
                consumer,
                from,
                to,
            } if consumer < self.application_consumers => out.emit(RecordEvent::Wanted {
                consumer,
                partition,
                from,
                resumes_at: to,
            }),
            _ => {}
        }
    }
}
