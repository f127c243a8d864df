//! The keys of a `[[producer]]` table, and of the table `arrivals` within it.
//!
//! An *arrival* is the moment at which the application passes records to its producer. *Clones* are the copies
//! of a producer that `count` makes.
//!
//! `build/clients.rs` fills in the defaults. The doc comments of the keys are the text of the scenario reference.

use isrlab_protocol::client::ProducerSettings;
use isrlab_protocol::named_enum;
use isrlab_sim::spec::clock::ClockSpec;
pub use isrlab_sim::spec::clock::TimestampUnit;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Bandwidth, Bytes, ClientVersion, Duration, Millis, NAME_PATTERN, NonZeroDuration, Partitioner,
    Rate, Settings, SignedDuration,
};

/// Maximum number of producers, clones included.
pub(crate) const PRODUCERS_MAX: usize = 100_000;

/// One producer, or `count` clones of it. It gathers records into batches as Kafka's producer does.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, title = "[[producer]]")]
pub struct Producer {
    /// Unique name of the producer.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// Number of clones, each with the full `rate`. They are called `NAME-0`, `NAME-1`, …. Default: one producer called `NAME`.
    #[schemars(range(min = 1, max = PRODUCERS_MAX))]
    pub count: Option<usize>,
    /// The topic that it writes to. Default: the only topic.
    pub topic: Option<String>,
    /// `sticky` imitates records without keys, and `round-robin` those with keys. With `by-clone`,
    /// clone i writes to partition i.
    ///
    /// Further clones start again at 0. Default: `sticky` from client 2.4 on; `round-robin` before,
    /// and with `records.per.request`.
    pub partition: Option<Partitioner>,
    /// [When it sends](#arrivals) records. Give this or `rate`. Default: set by `rate`.
    pub arrivals: Option<Arrivals>,
    /// How often it sends, at fixed intervals.
    ///
    /// With `count` it is the rate of each clone: 30 clones with `"5MB/s"` send 150 MB/s. Short for
    /// `arrivals = { rate = "5000/s" }`. Default: set by `arrivals`.
    pub rate: Option<Rate>,
    /// Number of records that it sends each time. Default: `1`.
    #[schemars(range(min = 1))]
    pub records: Option<u32>,
    /// Replaces batching: each send is one request with this many records. Only in isrlab.
    ///
    /// Size limits then apply to each record. A send that exceeds `buffer.memory` is split. Default: none.
    #[serde(rename = "records.per.request")]
    #[schemars(range(min = 1))]
    pub records_per_request: Option<u32>,
    /// Size of one record, including its own overhead, but not the header of its batch. Default: `100`.
    #[serde(rename = "record.bytes")]
    pub record_bytes: Option<Bytes>,
    /// The [client's version](versions.md#clients), such as `"3.5"`, which decides its defaults and
    /// behaviour. Default: that of the brokers; `0.11` under a profile that is only an ISR rule.
    #[serde(rename = "client.version")]
    pub client_version: Option<ClientVersion>,
    /// The implementation. librdkafka has [other defaults](versions.md#clients). Default: `"java"`.
    #[serde(rename = "client.library")]
    pub client_library: Option<ClientLibrary>,
    /// After this wait for a response, librdkafka reconnects and retries.
    ///
    /// Its `request.timeout.ms` only limits the leader's wait for the ISR. Default: `"60s"`.
    #[serde(rename = "socket.timeout.ms")]
    pub socket_timeout_ms: Option<Millis<10, 300_000>>,
    /// The keys of [`ProducerSettings`].
    #[serde(flatten)]
    #[schemars(with = "Option<ProducerSettings>")]
    pub settings: Settings,
    /// The rack or availability zone in which it runs. Default: none.
    #[serde(rename = "client.rack")]
    pub client_rack: Option<String>,
    /// The capacity of its network card; each clone has its own. Default: no limit.
    #[serde(rename = "network.bandwidth")]
    pub network_bandwidth: Option<Bandwidth>,
    /// The unit of the timestamps that it writes; `none` writes -1. Default: `"ms"`.
    #[serde(rename = "timestamp.unit")]
    pub timestamp_unit: Option<TimestampUnit>,
    /// Time between the creation of two records of a request.
    ///
    /// The last one is created when the request is sent, and none before the start of the run.
    /// Default: `"0s"`.
    #[serde(rename = "record.spacing")]
    pub record_spacing: Option<Duration>,
    /// How far its clock for timestamps is ahead; negative if behind. Default: `"0s"`.
    #[serde(rename = "clock.offset")]
    pub clock_offset: Option<SignedDuration>,
    /// Clock drift in parts per million.
    ///
    /// It is negative if the clock is slow. 100 is 8.64 s a day. Default: `0`.
    #[serde(rename = "clock.drift.ppm")]
    #[schemars(range(min = ClockSpec::DRIFT_PPM_MIN, max = ClockSpec::DRIFT_PPM_MAX))]
    pub clock_drift_ppm: Option<i64>,
}

named_enum! {
    /// The implementation of a producer.
    pub enum ClientLibrary: "library" {
        /// Kafka's own client, with the defaults of `client.version`.
        Java = "java",
        /// The C library below the clients for Python, Go and .NET.
        Librdkafka = "librdkafka",
    }
}

/// The times at which a producer sends, as in `arrivals = { kind = "poisson", rate = "100/s" }`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "arrivals")]
pub struct Arrivals {
    /// The arrival process. Default: `"constant"`.
    pub kind: Option<ArrivalKind>,
    /// The mean rate of each clone; for `on-off`, during a burst. Default: set by `interval` or
    /// `mean`.
    pub rate: Option<Rate>,
    /// Time from one send to the next. Default: set by `rate`.
    pub interval: Option<NonZeroDuration>,
    /// Mean time from one send to the next. Default: set by `rate`.
    pub mean: Option<NonZeroDuration>,
    /// Time of the first send. For `on-off` it counts from the beginning of each burst, and must
    /// be less than `on`.
    ///
    /// Clones are spread over the interval after it. Default: [set by the seed](limits.md#timers), within one interval.
    pub first: Option<Duration>,
    /// Start of the ramp or of the random process.
    ///
    /// A random process first sends one random gap later. Default: `"0s"`.
    pub start: Option<Duration>,
    /// Nothing is sent at this time or later. Default: no limit.
    pub until: Option<NonZeroDuration>,
    /// Mean time from one pause to the next. Default: `"250ms"`.
    #[serde(rename = "pause.every")]
    pub pause_every: Option<NonZeroDuration>,
    /// Mean length of a pause; lengths are distributed exponentially. Default: `"30ms"`.
    #[serde(rename = "pause.mean")]
    pub pause_mean: Option<NonZeroDuration>,
    /// Length of a burst. Default: none.
    pub on: Option<NonZeroDuration>,
    /// Length of the pause between bursts. Default: none.
    pub off: Option<Duration>,
    /// Sends per second at the start of the ramp. Default: none.
    #[schemars(range(min = 1e-9, max = 1e9))]
    pub from: Option<f64>,
    /// Sends per second at the end of the ramp, and from then on. Default: none.
    #[schemars(range(min = 1e-9, max = 1e9))]
    pub to: Option<f64>,
    /// Length of the ramp. Default: none.
    pub over: Option<NonZeroDuration>,
    /// Times of the sends, in order. Default: those in `file`.
    #[schemars(length(min = 1))]
    pub times: Option<Vec<Duration>>,
    /// Number of records at each of the `times`. Default: the producer's `records` or `records.per.request`.
    #[schemars(length(min = 1))]
    pub records: Option<Vec<u32>>,
    /// A CSV file, relative to the scenario. It has a sorted column `time_ns`, `time_us`, `time_ms`
    /// or `time_s`, and optionally `records`. Unix times count from the earliest row of all producers' files.
    ///
    /// Other columns with values, except a leading index, and rows after `duration` are
    /// [unused](verdicts.md#unused-producers). Default: `times`.
    pub file: Option<String>,
}

/// The process that decides when a producer sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ArrivalKind {
    /// At fixed intervals. Give `rate` or `interval`.
    #[default]
    #[schemars(extend("x-allows" = ["rate", "interval", "first", "until"]))]
    Constant,
    /// At random, independently of each other (a Poisson process). Give `rate` or `mean`.
    #[schemars(extend("x-allows" = ["rate", "mean", "start", "until"]))]
    Poisson,
    /// Like `poisson`, with random pauses that hold sends back. Give `rate` or `mean`.
    #[schemars(extend("x-allows" = ["rate", "mean", "pause.every", "pause.mean", "start", "until"]))]
    Paused,
    /// In bursts, from time 0. Give `rate` or `interval`.
    #[schemars(extend("x-requires" = ["on", "off"], "x-allows" = ["rate", "interval", "first", "until"]))]
    OnOff,
    /// The rate changes linearly from one value to another, and then stays there.
    #[schemars(extend("x-requires" = ["from", "to", "over"], "x-allows" = ["start", "until"]))]
    Ramp,
    /// At recorded times: those of a `file`, or `times`.
    #[schemars(extend("x-allows" = ["times", "records", "file"]))]
    Recorded,
}
