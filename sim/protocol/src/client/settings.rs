//! The settings of producers and consumers, declared like [those of brokers](crate::settings).
//! Scenario files cannot set a field that the schema skips.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::limits::ProducerTimeout;
use crate::Acks;
use crate::time::{SimDuration, millis};
use crate::timestamp::Compression;
use crate::value::{As, Bytes, LONG_MAX, Millis, Pause, SocketBuffer};

/// The most requests in flight that idempotence allows, because a leader remembers only this many batches.
const MAX_IDEMPOTENT_IN_FLIGHT: u32 = 5;

/// The time after which Linux gives up an attempt to connect.
const LINUX_CONNECT_TIMEOUT: SimDuration = millis(127_000);

/// The most times that a backoff doubles. The limit keeps the shift within 64 bits.
const MAX_DOUBLINGS: u32 = 32;

/// Differences between versions of Kafka's producer that are not a matter of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct ClientRules {
    /// `delivery.timeout.ms` limits the whole lifetime of a batch, in flight or not (KIP-91, 2.1
    /// on). Before, a batch fails if it waits in the producer for `request.timeout.ms`.
    pub delivery_timeout: bool,
    /// Each failed attempt doubles the backoff, up to its maximum (KIP-580, 3.7 on).
    pub exponential_backoff: bool,
    /// A lost connection delays a metadata refresh that is due (`handleServerDisconnect`, 2.4 on).
    pub(crate) disconnect_delays_refresh: bool,
    /// The client has `socket.connection.setup.timeout.ms` (KIP-601, 2.7 on).
    pub has_setup_timeout: bool,
    /// A retry has no backoff once the producer knows a newer leader (KAFKA-15415, 3.6.1 on).
    pub(crate) new_leader_ends_backoff: bool,
    /// The producer reads the new leader from NOT_LEADER_OR_FOLLOWER responses (KIP-951, 3.7 on).
    pub leader_discovery: bool,
    /// A producer that can reach no broker drops its metadata, and starts again with its bootstrap
    /// servers (KIP-1102, 4.0 on).
    pub rebootstrap: bool,
    /// After a rebootstrap, the producer accepts a leader of an older epoch (the defect `rebootstrap-duplicates`).
    pub(crate) forgets_leader_epochs: bool,
    /// A new producer epoch also takes over batches that may be in the log (the defect
    /// `renumbered-duplicates`). Otherwise they fail.
    pub(crate) renumbers_stored_batches: bool,
    /// The producer ignores the error of a batch that has expired in flight (KAFKA-14884, 3.6 on). Before, that error
    /// began a new producer epoch.
    pub(crate) drops_late_errors: bool,
    /// A batch that expires during its first attempt makes its partition unresolved, as a retry does. This is our fix
    /// of the defect `expired-first-attempt`.
    pub(crate) resolves_first_attempts: bool,
    /// A batch of several records that is too large for the leader is split (KIP-126, 0.11 on).
    pub splits_batches: bool,
    /// A second split halves a batch (4.2 on). Otherwise the parts have up to `batch.size` bytes again.
    pub halves_batches: bool,
    /// The client is librdkafka. A request has one partition, and a batch takes only the memory of its records.
    /// This client also has its own [timeouts](ProducerSettings::response_timeout).
    pub is_librdkafka: bool,
    /// The bytes of a batch besides its records. The brokers' format decides them; see
    /// [`Profile::batch_header_bytes`](crate::profile::Profile::batch_header_bytes).
    pub batch_header_bytes: u8,
}

impl ClientRules {
    /// Returns how long a request gets even if its records expire. librdkafka looks for such requests only once a second
    /// (`rd_kafka_broker_timeout_scan`).
    pub fn request_scan_interval(&self) -> SimDuration {
        SimDuration::from_secs(self.is_librdkafka.into())
    }

    /// Returns the retry backoff after this many failed attempts. In newer clients it grows from `first` to `max`.
    fn backoff(&self, first: SimDuration, max: SimDuration, attempts: u32) -> SimDuration {
        if self.exponential_backoff {
            exponential(first, max, attempts)
        } else {
            first
        }
    }

    /// Returns the timeout of an attempt to connect. `first` and `max` are the client's two setup timeouts.
    fn connect_timeout(&self, first: SimDuration, max: SimDuration, failures: u16) -> SimDuration {
        if !self.has_setup_timeout {
            LINUX_CONNECT_TIMEOUT
        } else if self.is_librdkafka {
            first
        } else {
            setup_timeout(first, max, failures)
        }
    }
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[repr(C)]
pub struct ProducerSettings {
    /// Maximum number of requests without a response on one connection.
    #[serde(rename = "max.in.flight.requests.per.connection")]
    #[schemars(range(min = 1))]
    pub max_in_flight: u32,
    /// Whether it waits for nobody, the leader, or the ISR.
    pub acks: Acks,
    /// Whether leaders append each batch once and in order.
    ///
    /// It needs `acks` = `all`. Without this key it is off if the other settings do not allow it.
    #[serde(rename = "enable.idempotence")]
    pub enable_idempotence: bool,
    /// Each call of `Producer::append` (an arrival) is sent as one request, whatever its size.
    /// Kafka's producer has no such setting; scenarios enable it with `records.per.request`.
    #[schemars(skip)]
    pub arrival_is_request: bool,
    /// How long a batch waits for more records.
    #[serde(rename = "linger.ms", with = "As::<Millis<0>>")]
    pub linger: SimDuration,
    /// The behaviour of this version of the client.
    #[schemars(skip)]
    pub rules: ClientRules,
    /// Maximum size of a batch.
    ///
    /// From Kafka 0.11 on, that includes a header of 61 bytes. A larger record gets a batch of its own.
    #[serde(rename = "batch.size", with = "As::<Bytes<0>>")]
    pub batch_size: u32,
    /// Maximum size of a request with several batches.
    ///
    /// A larger record fails immediately.
    #[serde(rename = "max.request.size", with = "As::<Bytes>")]
    pub max_request_size: u32,
    /// Memory for records that wait or are in flight.
    ///
    /// A larger record fails immediately.
    #[serde(rename = "buffer.memory", with = "As::<Bytes<1, LONG_MAX>>")]
    pub buffer_memory: u64,
    /// How long a record waits for metadata or for free buffer memory before it fails.
    #[serde(rename = "max.block.ms", with = "As::<Millis<0, LONG_MAX>>")]
    pub max_block: SimDuration,
    /// After this wait for a response, it reconnects and retries.
    ///
    /// A Java producer with few records can notice that up to a whole timeout late.
    /// Before client 2.1 a batch also fails if it waits in the producer for this long.
    #[serde(rename = "request.timeout.ms", with = "As::<Millis>")]
    pub request_timeout: SimDuration,
    /// librdkafka's `socket.timeout.ms`.
    #[serde(with = "As::<Millis>")]
    #[schemars(skip)]
    pub socket_timeout: SimDuration,
    /// From client 2.1 on a record fails if it is not acknowledged within this time.
    ///
    /// At least `linger.ms` + `request.timeout.ms`.
    #[serde(rename = "delivery.timeout.ms", with = "As::<Millis>")]
    pub delivery_timeout: SimDuration,
    /// How many times a batch is sent again.
    pub retries: u32,
    /// Time before a retry; 0 counts as 1 ms.
    ///
    /// From client 3.7 on it doubles after each further failure.
    #[serde(rename = "retry.backoff.ms", with = "As::<Pause>")]
    pub retry_backoff: SimDuration,
    /// Maximum retry backoff.
    #[serde(rename = "retry.backoff.max.ms", with = "As::<Pause>")]
    pub retry_backoff_max: SimDuration,
    /// How often it asks for the leaders, even if nothing fails.
    #[serde(rename = "metadata.max.age.ms", with = "As::<Pause>")]
    pub metadata_max_age: SimDuration,
    /// `reconnect.backoff.ms`: the pause after the first failed attempt to connect.
    #[serde(with = "As::<Millis>")]
    #[schemars(skip)]
    pub reconnect_backoff: SimDuration,
    /// `reconnect.backoff.max.ms`: the pause doubles up to this.
    #[serde(with = "As::<Millis>")]
    #[schemars(skip)]
    pub reconnect_backoff_max: SimDuration,
    /// How long it tries to connect.
    ///
    /// Before client 2.7 it waits until Linux gives up, after 127 s.
    #[serde(
        rename = "socket.connection.setup.timeout.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout: SimDuration,
    /// The connection setup timeout doubles after each failure, up to this.
    #[serde(
        rename = "socket.connection.setup.timeout.max.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout_max: SimDuration,
    /// The socket buffer of each connection.
    #[serde(rename = "send.buffer.bytes", with = "As::<SocketBuffer>")]
    pub send_buffer: u64,
    /// The codec of its batches. Here it only affects timestamps.
    #[serde(rename = "compression.type")]
    pub compression: Compression,
}

/// A combination of settings that Kafka's producer rejects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProducerSettingsError {
    /// A limit or a time is 0, so the producer could make no progress.
    #[error("{key} must be above 0")]
    Zero {
        /// Kafka's name of the setting.
        key: &'static str,
    },
    /// A batch could expire before its first attempt has ended.
    #[error(
        "delivery.timeout.ms is {timeout}; it must be at least linger.ms + request.timeout.ms, which is {min}"
    )]
    DeliveryTimeoutTooShort {
        /// `delivery.timeout.ms`.
        timeout: SimDuration,
        /// The shortest timeout that the other settings allow.
        min: SimDuration,
    },
    /// An idempotent producer has this value of `acks`.
    #[error("enable.idempotence needs acks = \"all\", not {0}")]
    IdempotenceWithoutAcksAll(Acks),
    /// An idempotent producer allows this many requests, but a leader remembers only five batches.
    #[error("enable.idempotence allows at most 5 max.in.flight.requests.per.connection, not {0}")]
    IdempotenceWithTooManyInFlight(u32),
    /// An idempotent producer has `retries` = 0.
    #[error("enable.idempotence needs retries above 0")]
    IdempotenceWithoutRetries,
}

impl ProducerSettings {
    /// The defaults of client 0.9. The table of client versions has later changes.
    pub(crate) const OLDEST: Self = Self {
        max_in_flight: 5,
        acks: Acks::Leader,
        enable_idempotence: false,
        arrival_is_request: false,
        linger: SimDuration::ZERO,
        rules: ClientRules {
            delivery_timeout: false,
            exponential_backoff: false,
            disconnect_delays_refresh: false,
            has_setup_timeout: false,
            new_leader_ends_backoff: false,
            leader_discovery: false,
            rebootstrap: false,
            forgets_leader_epochs: false,
            renumbers_stored_batches: false,
            drops_late_errors: false,
            resolves_first_attempts: false,
            splits_batches: false,
            halves_batches: false,
            is_librdkafka: false,
            batch_header_bytes: 0,
        },
        batch_size: 16_384,
        max_request_size: 1 << 20,
        buffer_memory: 32 << 20,
        max_block: millis(60_000),
        request_timeout: millis(30_000),
        socket_timeout: millis(60_000),
        delivery_timeout: millis(120_000),
        retries: 0,
        retry_backoff: millis(100),
        retry_backoff_max: millis(1_000),
        metadata_max_age: millis(300_000),
        reconnect_backoff: millis(50),
        reconnect_backoff_max: millis(50),
        setup_timeout: millis(10_000),
        setup_timeout_max: millis(30_000),
        send_buffer: 128 << 10,
        compression: Compression::None,
    };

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
        if let Some(&(key, _)) = positive.iter().find(|(_, value)| *value == 0) {
            return Err(Zero { key });
        }

        // librdkafka only requires `message.timeout.ms` to be greater than `linger.ms`.
        let min = if self.rules.is_librdkafka {
            self.linger + SimDuration::from_millis(1)
        } else {
            (self.linger + self.request_timeout).min(millis(i32::MAX as u64))
        };
        if self.rules.delivery_timeout && self.delivery_timeout < min {
            return Err(DeliveryTimeoutTooShort {
                timeout: self.delivery_timeout,
                min,
            });
        }

        if !self.enable_idempotence {
            Ok(())
        } else if self.acks != Acks::All {
            Err(IdempotenceWithoutAcksAll(self.acks))
        } else if self.max_in_flight > MAX_IDEMPOTENT_IN_FLIGHT {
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
        self.rules
            .backoff(self.retry_backoff, self.retry_backoff_max, attempts)
    }

    /// Returns for how long the producer keeps trying to send a batch, if each attempt fails immediately.
    pub fn retry_time(&self) -> SimDuration {
        /// The backoff has stopped growing after this many attempts.
        const GROWING_ATTEMPTS: u32 = 32;

        let growing = self.retries.min(GROWING_ATTEMPTS);
        let first_backoffs: SimDuration =
            (1..=growing).map(|attempts| self.backoff(attempts)).sum();
        let later_backoffs = self.backoff(growing) * u64::from(self.retries - growing);

        let expiry = if self.rules.delivery_timeout {
            self.delivery_timeout
        } else {
            self.request_timeout
        };
        expiry.min(first_backoffs + later_backoffs)
    }

    /// Returns how long the producer waits for a response, and the setting that decides it. librdkafka
    /// leaves `request.timeout.ms` to the broker.
    pub fn response_timeout(&self) -> (SimDuration, ProducerTimeout) {
        if self.rules.is_librdkafka {
            (self.socket_timeout, ProducerTimeout::Socket)
        } else {
            (self.request_timeout, ProducerTimeout::Request)
        }
    }

    /// Returns the timeout of an attempt to connect, after this many have failed in a row.
    pub fn connect_timeout(&self, failures: u16) -> SimDuration {
        self.rules
            .connect_timeout(self.setup_timeout, self.setup_timeout_max, failures)
    }

    /// Returns the wait before the next attempt to connect, after this many have failed in a row. Has no jitter.
    pub(crate) fn reconnect_backoff(&self, attempts: u32) -> SimDuration {
        exponential(self.reconnect_backoff, self.reconnect_backoff_max, attempts)
    }
}

/// Returns the connection setup timeout, which starts at `first` and doubles with each failure, up to `max`.
/// Follows `ClusterConnectionStates`, without its jitter of 20 %.
pub(crate) fn setup_timeout(first: SimDuration, max: SimDuration, failures: u16) -> SimDuration {
    exponential(first, max, u32::from(failures) + 1).min(max)
}

/// Returns `first` × 2^(`attempts` − 1), capped at `max` but never below `first`.
fn exponential(first: SimDuration, max: SimDuration, attempts: u32) -> SimDuration {
    let doublings = attempts.saturating_sub(1).min(MAX_DOUBLINGS);
    let limit = max.max(first);
    (first * (1 << doublings)).min(limit)
}

named_enum! {
    /// Where a consumer continues if its offset is out of range.
    pub enum OffsetReset: "auto.offset.reset" {
        /// At the high watermark.
        Latest = "latest",
        /// At the log start offset.
        Earliest = "earliest",
    }
}

/// A consumer's settings. Sizes are in bytes. It connects like the producer of its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct ConsumerSettings {
    /// Where it begins, and where it continues if its offset is not in the log.
    ///
    /// From client 2.3 on it notices when a new leader lacks records that it has read, and
    /// continues where the logs diverge.
    #[serde(rename = "auto.offset.reset")]
    pub auto_offset_reset: OffsetReset,
    /// A fetch waits at the leader until there are this many bytes to read.
    #[serde(rename = "fetch.min.bytes", with = "As::<Bytes<0>>")]
    pub fetch_min_bytes: u64,
    /// Maximum time that a fetch waits at the leader.
    #[serde(rename = "fetch.max.wait.ms", with = "As::<Millis<0>>")]
    pub fetch_max_wait: SimDuration,
    /// Maximum size of a response.
    #[serde(rename = "fetch.max.bytes", with = "As::<Bytes>")]
    pub fetch_max_bytes: u64,
    /// Maximum size of one partition in a response.
    #[serde(rename = "max.partition.fetch.bytes", with = "As::<Bytes>")]
    pub max_partition_fetch_bytes: u64,
    /// After this wait for a response, it disconnects and looks for the leader.
    #[serde(rename = "request.timeout.ms", with = "As::<Millis>")]
    pub request_timeout: SimDuration,
    /// How long it tries to connect.
    ///
    /// Before client 2.7 it waits until Linux gives up, after 127 s.
    #[serde(
        rename = "socket.connection.setup.timeout.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout: SimDuration,
    /// The connection setup timeout doubles after each failure, up to this.
    #[serde(
        rename = "socket.connection.setup.timeout.max.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout_max: SimDuration,
    /// How long it waits before it asks again after an error; 0 counts as 1 ms.
    #[serde(rename = "retry.backoff.ms", with = "As::<Pause>")]
    pub retry_backoff: SimDuration,
    /// How often it asks for the leaders, even if nothing fails.
    #[serde(rename = "metadata.max.age.ms", with = "As::<Pause>")]
    pub metadata_max_age: SimDuration,
    /// The socket buffer of each connection.
    #[serde(rename = "receive.buffer.bytes", with = "As::<SocketBuffer>")]
    pub receive_buffer: u64,
    /// The consumer detects log truncation (KIP-320, 2.3 and later).
    #[schemars(skip)]
    pub checks_epochs: bool,
}

impl ConsumerSettings {
    /// Returns the backoff after this many failed attempts. It grows like that of the same client's `producer`.
    pub(crate) fn backoff(&self, producer: &ProducerSettings, attempts: u32) -> SimDuration {
        producer
            .rules
            .backoff(self.retry_backoff, producer.retry_backoff_max, attempts)
    }

    /// Returns the timeout of an attempt to connect, after this many have failed in a row.
    pub(crate) fn connect_timeout(&self, rules: &ClientRules, failures: u16) -> SimDuration {
        rules.connect_timeout(self.setup_timeout, self.setup_timeout_max, failures)
    }

    /// Returns the longest wait of a fetch. If `fetch.min.bytes` or `fetch.max.wait.ms` is 0, Kafka has
    /// none. Here it is 1 ms, because time must pass, also on a link without latency.
    pub fn longest_wait(&self) -> SimDuration {
        match self.fetch_min_bytes {
            0 => millis(1),
            _ => self.fetch_max_wait.max(millis(1)),
        }
    }

    /// The defaults of client 0.9. The table of client versions has later changes.
    pub(crate) const OLDEST: Self = Self {
        auto_offset_reset: OffsetReset::Latest,
        fetch_min_bytes: 1,
        fetch_max_wait: millis(500),
        fetch_max_bytes: u64::MAX,
        max_partition_fetch_bytes: 1 << 20,
        request_timeout: millis(40_000),
        retry_backoff: millis(100),
        metadata_max_age: millis(300_000),
        setup_timeout: millis(10_000),
        setup_timeout_max: millis(30_000),
        receive_buffer: 64 << 10,
        checks_epochs: false,
    };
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
            move |settings: &mut ProducerSettings| {
                settings.delivery_timeout = SimDuration::from_millis(millis)
            }
        };
        assert_eq!(check(delivery(30_005)), "");
        assert_eq!(
            check(delivery(30_004)),
            "delivery.timeout.ms is 30.004s; it must be at least linger.ms + request.timeout.ms, which is 30.005s"
        );
        let old = |settings: &mut ProducerSettings| {
            settings.delivery_timeout = SimDuration::ZERO;
            settings.rules.delivery_timeout = false;
        };
        assert_eq!(check(old), "", "the setting does not exist before 2.1");
    }

    #[test]
    fn idempotence_restricts_other_settings() {
        assert!(check(|settings| settings.acks = Acks::Leader).contains("acks"));
        assert!(check(|settings| settings.max_in_flight = 6).contains("at most 5"));
        assert!(check(|settings| settings.retries = 0).contains("retries"));
        let without = |settings: &mut ProducerSettings| {
            settings.enable_idempotence = false;
            settings.acks = Acks::None;
            settings.max_in_flight = 9;
            settings.retries = 0;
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
