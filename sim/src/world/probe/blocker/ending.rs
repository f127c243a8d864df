//! Finds the event that ends a span, among those that the run has reported since the last reading.

use super::Reader;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Evidence, IsrAuthor, IsrCause, IsrChange, IsrChangeKind};
use crate::wait::{Blocker, SpanEnd, Timer, WaitCause, WaitKind, WaitSpan};
use crate::world::probe::notes::Ending;
use crate::world::probe::spans::Candidate;
use isrlab_protocol::client::ProducerTimeout;

/// Whether a client is a consumer, and its index.
type Client = (bool, u32);

impl Reader<'_> {
    /// Returns the event that says most about the end of the current piece, if its blocker changes now.
    pub(in crate::world::probe) fn ending(&self) -> Option<Candidate> {
        let [Some(piece), _] = self.earlier else {
            return None;
        };
        let candidates = self
            .notes
            .endings
            .iter()
            .filter_map(|ending| self.candidate(ending, &piece.blocker));
        let reported = candidates.min_by_key(|(end, _)| match end {
            SpanEnd::Fenced { .. } => 0,
            SpanEnd::Elected { .. } | SpanEnd::LeftIsr { .. } | SpanEnd::JoinedIsr { .. } => 1,
            SpanEnd::FaultEnded => 2,
            SpanEnd::Timeout => 3,
            _ => 4,
        });
        reported.or_else(|| self.backoff(piece))
    }

    /// Returns how an event would end a piece with this `blocker`; `None` if the event does not concern that.
    fn candidate(&self, ending: &Ending, blocker: &Blocker) -> Option<Candidate> {
        let subject = self.subject;
        let is_own = |partition| partition == subject.partition;
        let is_blocked = |partition| match &blocker.behind {
            Some(other) => *other == self.spec.partition_name(partition),
            None => is_own(partition),
        };
        let client = self.client(blocker);
        // No decision of the controller ends what the client itself does.
        let is_in_client = matches!(
            blocker.cause,
            WaitCause::Processing | WaitCause::MirrorStopped | WaitCause::NoNewRecords
        );

        match *ending {
            Ending::FaultEnded(fault) => {
                let is_cause = blocker.fault.as_ref() == Some(&self.spec.faults[fault].name);
                is_cause.then_some((SpanEnd::FaultEnded, None))
            }
            Ending::Election(_) | Ending::Isr(_) if is_in_client => None,
            Ending::Election(election) if is_blocked(election.partition) => {
                match (election.from, &blocker.cause) {
                    (Some(broker), _) if election.by == Some(IsrAuthor::FENCING) => {
                        Some(self.fencing(broker))
                    }
                    // The controller accepts the new process when the session of the old one has expired.
                    (_, &(WaitCause::Unregistered { broker } | WaitCause::Starting { broker })) => {
                        Some((
                            SpanEnd::Elected {
                                broker: election.to?,
                            },
                            self.fencing(broker).1,
                        ))
                    }
                    _ => Some((
                        SpanEnd::Elected {
                            broker: election.to?,
                        },
                        None,
                    )),
                }
            }
            Ending::Isr(ref change) if is_blocked(change.partition) => {
                self.isr_change(change, blocker)
            }
            Ending::TimedOut(Evidence::TimedOut {
                is_consumer,
                client: index,
                partition,
                setting,
                since,
            }) if is_own(partition) && client == Some((is_consumer, index)) => {
                // Records that expire during a wait do not end it: the next ones have the same cause.
                let is_expiry = matches!(
                    setting,
                    ProducerTimeout::Delivery | ProducerTimeout::MaxBlock
                );
                let frees_records = matches!(blocker.cause, WaitCause::Refused { .. })
                    || self.now >= subject.wait.until;
                let timer = self.timeout(client?, setting, since);
                // An old producer expires a queued batch after its request timeout, but only once nothing else holds it.
                let is_late = setting == ProducerTimeout::Request
                    && (self.now - since).as_nanos() > 2 * timer.length_ns;
                ((!is_expiry || frees_records) && !is_late)
                    .then_some((SpanEnd::Timeout, Some(timer)))
            }
            Ending::AttemptFailed(stream, error)
                if is_own(stream.partition) && client == Some((false, stream.producer))
                    // An error that follows new metadata comes from the next leader.
                    && !matches!(blocker.cause, WaitCause::OldLeader { has_request: false, .. } | WaitCause::NoMetadata) =>
            {
                Some((
                    SpanEnd::Response {
                        error: error.name().to_owned(),
                    },
                    None,
                ))
            }
            _ => None,
        }
    }

    /// Returns the client in which the records waited at the latest reading, which found this `blocker`.
    fn client(&self, blocker: &Blocker) -> Option<Client> {
        if self.subject.wait.kind == WaitKind::Consumer && blocker.producer.is_none() {
            Some((true, self.subject.clients[0]))
        } else {
            Some((false, self.producer.get()?))
        }
    }

    fn isr_change(&self, change: &IsrChange, blocker: &Blocker) -> Option<Candidate> {
        let mut replicas = change.replicas.iter();
        if change.kind == IsrChangeKind::Expand {
            let lacks_replica = blocker.cause == WaitCause::BelowMinIsr
                || self.subject.wait.kind == WaitKind::Replica;
            let broker = replicas.next().filter(|_| lacks_replica)?.broker;
            return Some((SpanEnd::JoinedIsr { broker }, None));
        }

        let replica = replicas.find(|replica| Some(replica.broker) == blocker.follower)?;
        if change.by == IsrAuthor::FENCING {
            return Some(self.fencing(replica.broker));
        }
        let lag = replica
            .since_caught_up_ms
            .filter(|_| replica.cause == IsrCause::LagTime);
        let length = self.spec.replication.replica_lag_time_max;
        let timer = lag.and_then(|lag| {
            self.cluster_timer(
                "replica.lag.time.max.ms",
                length,
                self.now - lag.to_duration(),
            )
        });
        Some((
            SpanEnd::LeftIsr {
                broker: replica.broker,
            },
            timer,
        ))
    }

    /// A broker can also ask to be fenced. Only one that was silent for the session timeout has a timer.
    fn fencing(&self, broker: i32) -> Candidate {
        let profile = &self.spec.profile;
        let setting = if profile.controller.has_zookeeper() {
            "zookeeper.session.timeout.ms"
        } else {
            "broker.session.timeout.ms"
        };
        let since = self.notes.contacts[self.spec.broker_index(broker).index()];
        let timer = self.cluster_timer(
            setting,
            self.spec.replication.session_timeout(profile),
            since,
        );
        (SpanEnd::Fenced { broker }, timer)
    }

    /// Returns a timer that has expired now. A periodic check notices that within half of its length. If the change
    /// comes even later, it has waited for something else, such as a controller.
    fn cluster_timer(&self, setting: &str, length: SimDuration, since: SimTime) -> Option<Timer> {
        let elapsed = self.now - since;
        let is_due =
            length <= elapsed + SimDuration::from_millis(1) && elapsed <= length + length * 6 / 10;
        is_due.then(|| Timer {
            setting: setting.to_owned(),
            client: None,
            length_ns: length.as_nanos(),
            since,
        })
    }

    fn timeout(
        &self,
        client @ (is_consumer, index): Client,
        setting: ProducerTimeout,
        since: SimTime,
    ) -> Timer {
        let length = if is_consumer {
            let settings = &self.spec.consumers[index as usize].client.consumer;
            match setting {
                ProducerTimeout::ConnectionSetup => settings.setup_timeout,
                _ => settings.request_timeout,
            }
        } else {
            self.cluster.producers[index as usize]
                .client
                .timeout(setting)
        };
        self.client_timer(client, setting.name(), length, since)
    }

    /// Returns the timer of a client's backoff, which needs no event to end.
    fn backoff(&self, piece: &WaitSpan) -> Option<Candidate> {
        let WaitCause::ClientTimer { setting, .. } = &piece.blocker.cause else {
            return None;
        };
        let client @ (is_consumer, index) = self.client(&piece.blocker)?;
        let (retry_backoff, settings) = if is_consumer {
            let profile = &self.spec.consumers[index as usize].client;
            (profile.consumer.retry_backoff, &profile.producer)
        } else {
            let settings = &self.spec.producers[index as usize].settings;
            (settings.retry_backoff, settings)
        };
        let length = match setting.as_str() {
            "retry.backoff.ms" => retry_backoff,
            "reconnect.backoff.ms" => settings.reconnect_backoff,
            _ => settings.linger,
        };
        // New metadata can end a backoff early.
        let has_run = self.now - piece.from >= length * 3 / 4;
        has_run.then(|| {
            (
                SpanEnd::Timeout,
                Some(self.client_timer(client, setting, length, piece.from)),
            )
        })
    }

    fn client_timer(
        &self,
        (is_consumer, index): Client,
        setting: &str,
        length: SimDuration,
        since: SimTime,
    ) -> Timer {
        let name = if is_consumer {
            format!("consumer.{}", self.spec.consumers[index as usize].name)
        } else {
            format!("producer.{}", self.spec.producers[index as usize].name)
        };
        Timer {
            setting: setting.to_owned(),
            client: Some(name),
            length_ns: length.as_nanos(),
            since,
        }
    }
}
