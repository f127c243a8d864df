//! The settings of a producer, and the differences between its versions.

use crate::Acks;
use crate::time::SimDuration;

/// Differences between versions of Kafka's producer that are not a matter of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRules {
    /// `delivery.timeout.ms` limits the whole lifetime of a batch, in flight or not (KIP-91, 2.1
    /// on). Before, a batch fails if it waits in the producer for `request.timeout.ms`.
    pub delivery_timeout: bool,
    /// Each failed attempt doubles the backoff, up to its maximum (KIP-580, 3.7 on).
    pub exponential_backoff: bool,
    /// The producer reads the new leader from NOT_LEADER_OR_FOLLOWER responses, and retries without
    /// a backoff when the leader has changed (3.7 on, KIP-951).
    pub leader_discovery: bool,
    /// A producer that can reach no broker drops its metadata, and starts again with its bootstrap
    /// servers (KIP-1102, 4.0 on).
    pub rebootstrap: bool,
    /// After that it accepts a leader of an older epoch (the defect `rebootstrap-duplicates`).
    pub forgets_leader_epochs: bool,
    /// A new producer epoch also takes over batches that may be in the log (the defect
    /// `renumbered-duplicates`). Otherwise they fail.
    pub renumbers_stored_batches: bool,
    /// A request has one partition, and a batch takes only the memory of its records.
    pub is_librdkafka: bool,
}

/// How long a sticky partitioner stays with one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stickiness {
    /// Until a record needs a new batch (KIP-480, `StickyPartitionCache`, 2.4 to 3.2).
    Batch,
    /// For `batch.size` bytes and until its batch is complete, but for at most twice as many bytes.
    /// It prefers partitions with short queues (KIP-794, `BuiltInPartitioner`, 3.3 on).
    Bytes,
    /// For 10 ms, or until the partition has no leader (librdkafka).
    Time,
}

/// A producer's settings, named after Kafka's keys. Sizes are in bytes. Fields that every
/// record needs come first, to share a cache line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub struct ProducerSettings {
    pub max_in_flight: u32,
    pub acks: Acks,
    pub enable_idempotence: bool,
    /// Each call of `Producer::append` (an arrival) is sent as one request, whatever its size.
    /// Kafka's producer has no such setting; scenarios enable it with `records.per.request`.
    pub arrival_is_request: bool,
    pub linger: SimDuration,
    pub rules: ClientRules,
    /// `batch.size`; ignored if each arrival is a request.
    pub batch_size: u32,
    pub max_request_size: u32,
    pub buffer_memory: u64,
    pub max_block: SimDuration,
    pub request_timeout: SimDuration,
    pub delivery_timeout: SimDuration,
    pub retries: u32,
    pub retry_backoff: SimDuration,
    pub retry_backoff_max: SimDuration,
    pub metadata_max_age: SimDuration,
    pub reconnect_backoff: SimDuration,
    pub reconnect_backoff_max: SimDuration,
    /// `socket.connection.setup.timeout.ms`.
    pub connection_setup_timeout: SimDuration,
}

/// A combination of settings that Kafka's producer rejects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProducerSettingsError {
    #[error("{key} must be above 0")]
    Zero { key: &'static str },
    #[error(
        "delivery.timeout.ms is {timeout}; it must be at least linger.ms + request.timeout.ms, which is {min}"
    )]
    DeliveryTimeoutTooShort {
        timeout: SimDuration,
        min: SimDuration,
    },
    #[error("enable.idempotence needs acks = \"all\", not {0}")]
    IdempotenceWithoutAcksAll(Acks),
    #[error("enable.idempotence allows at most 5 max.in.flight.requests.per.connection, not {0}")]
    IdempotenceWithTooManyInFlight(u32),
    #[error("enable.idempotence needs retries above 0")]
    IdempotenceWithoutRetries,
}

impl ProducerSettings {
    /// Validates the settings (`ProducerConfig`).
    ///
    /// # Errors
    /// The first rule that they break.
    pub fn check(&self) -> Result<(), ProducerSettingsError> {
        use ProducerSettingsError::*;
        let positive = [
            (
                "max.in.flight.requests.per.connection",
                u64::from(self.max_in_flight),
            ),
            ("request.timeout.ms", self.request_timeout.as_nanos()),
            ("retry.backoff.ms", self.retry_backoff.as_nanos()),
            ("reconnect.backoff.ms", self.reconnect_backoff.as_nanos()),
        ];
        // librdkafka only requires `message.timeout.ms` to be greater than `linger.ms`.
        let min = match self.rules.is_librdkafka {
            true => self.linger + SimDuration::from_millis(1),
            false => self.linger + self.request_timeout,
        };
        if let Some(&(key, _)) = positive.iter().find(|(_, value)| *value == 0) {
            Err(Zero { key })
        } else if self.rules.delivery_timeout && self.delivery_timeout < min {
            Err(DeliveryTimeoutTooShort {
                timeout: self.delivery_timeout,
                min,
            })
        } else if !self.enable_idempotence {
            Ok(())
        } else if self.acks != Acks::All {
            Err(IdempotenceWithoutAcksAll(self.acks))
        } else if self.max_in_flight > 5 {
            Err(IdempotenceWithTooManyInFlight(self.max_in_flight))
        } else if self.retries == 0 {
            Err(IdempotenceWithoutRetries)
        } else {
            Ok(())
        }
    }

    /// Returns the backoff after this many consecutive failures. Kafka adds up to 20 % of jitter to
    /// the exponential backoff; this is its mean.
    pub(crate) fn backoff(&self, attempts: u32) -> SimDuration {
        match self.rules.exponential_backoff {
            true => exponential(self.retry_backoff, self.retry_backoff_max, attempts),
            false => self.retry_backoff,
        }
    }

    pub(crate) fn reconnect_backoff(&self, attempts: u32) -> SimDuration {
        exponential(self.reconnect_backoff, self.reconnect_backoff_max, attempts)
    }
}

/// Returns `first` × 2^(`attempts` − 1), capped at `max` but never below `first`.
fn exponential(first: SimDuration, max: SimDuration, attempts: u32) -> SimDuration {
    (first * (1 << attempts.saturating_sub(1).min(32))).min(max.max(first))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(change: impl FnOnce(&mut ProducerSettings)) -> String {
        let mut settings = ProducerSettings::default();
        change(&mut settings);
        settings
            .check()
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    }

    #[test]
    fn the_delivery_timeout_covers_linger_and_one_request() {
        let delivery = |millis| {
            move |s: &mut ProducerSettings| s.delivery_timeout = SimDuration::from_millis(millis)
        };
        assert_eq!(check(delivery(30_005)), "");
        assert_eq!(
            check(delivery(30_004)),
            "delivery.timeout.ms is 30.004s; it must be at least linger.ms + request.timeout.ms, which is 30.005s"
        );
        let old = |s: &mut ProducerSettings| {
            s.delivery_timeout = SimDuration::ZERO;
            s.rules.delivery_timeout = false;
        };
        assert_eq!(check(old), "", "the setting does not exist before 2.1");
    }

    #[test]
    fn idempotence_restricts_other_settings() {
        assert!(check(|s| s.acks = Acks::Leader).contains("acks"));
        assert!(check(|s| s.max_in_flight = 6).contains("at most 5"));
        assert!(check(|s| s.retries = 0).contains("retries"));
        let without = |s: &mut ProducerSettings| {
            (s.enable_idempotence, s.acks, s.max_in_flight, s.retries) = (false, Acks::None, 9, 0);
        };
        assert_eq!(check(without), "");
    }

    #[test]
    fn the_backoff_doubles_up_to_its_maximum() {
        let settings = ProducerSettings::default();
        let millis = [1, 2, 3, 4, 5, 1000].map(|attempts| settings.backoff(attempts).as_millis());
        assert_eq!(millis, [100, 200, 400, 800, 1000, 1000]);
        let rules = ClientRules {
            exponential_backoff: false,
            ..settings.rules
        };
        assert_eq!(
            ProducerSettings { rules, ..settings }
                .backoff(9)
                .as_millis(),
            100
        );
    }
}
