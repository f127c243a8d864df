//! The keys of the `[machine]` and `[[broker]]` tables, which describe the hardware and timing of brokers.
//!
//! `build/brokers.rs` fills in the defaults. The doc comments below are the text of the scenario reference.

use isrlab_sim::spec::clock::ClockSpec;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Bandwidth, Bytes, Delay, Duration, NAME_PATTERN, SignedDuration};

/// The limits of every broker's machine. A `[[broker]]` table changes them for one broker.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[machine]")]
pub struct Machine {
    /// The capacity of the network card in each direction. All connections share it, and the
    /// headers of Ethernet, IP and TCP take 4.4 % of it. Default: no limit.
    #[serde(rename = "network.bandwidth")]
    pub network_bandwidth: Option<Bandwidth>,
    /// The capacity for receiving alone. Default: `network.bandwidth`.
    #[serde(rename = "network.inbound")]
    pub network_inbound: Option<Bandwidth>,
    /// The capacity for sending alone. Default: `network.bandwidth`.
    #[serde(rename = "network.outbound")]
    pub network_outbound: Option<Bandwidth>,
    /// Disk throughput, shared by appends and by reads that miss the page cache. Default: no limit.
    #[serde(rename = "disk.throughput")]
    pub disk_throughput: Option<Bandwidth>,
    /// The memory for the latest records. The partitions that have a producer get equal parts; all
    /// other reads use the disk. Default: `"16GB"`.
    #[serde(rename = "page.cache")]
    pub page_cache: Option<Bytes<0, { i64::MAX }>>,
}

/// One broker. With `brokers = N`, only brokers that differ from the others need a table.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[broker]]")]
pub struct Broker {
    /// Unique id of the broker.
    pub id: i32,
    /// Its rack or availability zone.
    ///
    /// If one broker has a rack, all need one. Default: set by `racks`.
    #[serde(rename = "broker.rack")]
    #[schemars(pattern(NAME_PATTERN))]
    pub broker_rack: Option<String>,
    /// Whether `replication.factor` places no replica on it. A reassignment can move partitions to
    /// it. Default: `false`.
    pub empty: Option<bool>,
    /// The capacity of the network card in each direction. All connections share it, and the
    /// headers of Ethernet, IP and TCP take 4.4 % of it. Default: that of `[machine]`.
    #[serde(rename = "network.bandwidth")]
    pub network_bandwidth: Option<Bandwidth>,
    /// The capacity for receiving alone. Default: `network.bandwidth`.
    #[serde(rename = "network.inbound")]
    pub network_inbound: Option<Bandwidth>,
    /// The capacity for sending alone. Default: `network.bandwidth`.
    #[serde(rename = "network.outbound")]
    pub network_outbound: Option<Bandwidth>,
    /// Disk throughput, shared by appends and by reads that miss the page cache. Default: that of
    /// `[machine]`.
    #[serde(rename = "disk.throughput")]
    pub disk_throughput: Option<Bandwidth>,
    /// The memory for the latest records. The partitions that have a producer get equal parts; all
    /// other reads use the disk. Default: that of `[machine]`.
    #[serde(rename = "page.cache")]
    pub page_cache: Option<Bytes<0, { i64::MAX }>>,
    /// How long a request handler works on one request. Default: `"0s"`.
    #[serde(rename = "service.time")]
    pub service_time: Option<Delay>,
    /// Request handlers: how many requests are handled in parallel. Default: that of `[settings]`.
    #[serde(rename = "num.io.threads")]
    #[schemars(range(min = 1, max = 100_000))]
    pub num_io_threads: Option<u32>,
    /// When its fetchers send their first fetch. Default: `"0s"`.
    #[serde(rename = "first.fetch")]
    pub first_fetch: Option<Duration>,
    /// When the first ISR check runs.
    ///
    /// The others follow, one every period. Default: set by `timer.phases`.
    #[serde(rename = "isr.check.first")]
    pub isr_check_first: Option<Duration>,
    /// Exact times, in rising order, at which its fetches reach the leader; link latency is ignored. A time is
    /// skipped while the previous fetch waits for its response. After the last time it stops
    /// fetching. Default: the first at `first.fetch`, then one after each response.
    pub fetches: Option<Vec<Duration>>,
    /// For each time in `fetches`: the most records that this fetch reads from a partition, even if that splits a
    /// batch. Default: as many as fit.
    #[serde(rename = "fetch.records")]
    pub fetch_records: Option<Vec<u32>>,
    /// Time from the start of its process until it registers with the controller. Default: from 2.25 s
    /// to 3.75 s, at random; 3 s if `timer.phases` is `fixed`.
    #[serde(rename = "startup.time")]
    pub startup_time: Option<Delay>,
    /// Extra startup time after an unclean stop. Default: the time to read its open segments at `disk.throughput`.
    #[serde(rename = "recovery.time")]
    pub recovery_time: Option<Delay>,
    /// How much longer it needs to resign or follow than to lead.
    ///
    /// Records that an old leader acknowledges meanwhile with `acks=1` are lost. The default has a
    /// third of `metadata.time` as its median, and sigma 0.5. Default: a fitted fraction of
    /// `metadata.time`.
    #[serde(rename = "handover.time")]
    pub handover_time: Option<Delay>,
    /// In a controlled shutdown, the time from its last request to the end of its process.
    ///
    /// `restart.after` counts from then. Small real brokers took 0.3 to 3 s. Default: `"0s"`.
    #[serde(rename = "shutdown.time")]
    pub shutdown_time: Option<Delay>,
    /// When it sends its first heartbeat to the controller. Default: a random time within
    /// `broker.heartbeat.interval.ms`.
    #[serde(rename = "heartbeat.phase")]
    pub heartbeat_phase: Option<Duration>,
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
