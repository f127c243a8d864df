//! The keys of a `[[consumer]]` table.
//!
//! `build/clients.rs` fills in the defaults. The doc comments below are the text of the scenario reference.

use isrlab_protocol::client::ConsumerSettings;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Bandwidth, ClientVersion, Duration, NAME_PATTERN, Rate, Settings};

/// One consumer without a group. It reads a topic up to the high watermark. `auto.offset.reset`
/// decides where it begins.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, title = "[[consumer]]")]
pub struct Consumer {
    /// Name of the consumer.
    ///
    /// No producer may have the same.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The topic that it reads. Default: the only topic.
    pub topic: Option<String>,
    /// The only partition that it reads. Default: all partitions.
    pub partition: Option<usize>,
    /// When it begins to read. Default: 0 s.
    pub start: Option<Duration>,
    /// The most records or bytes that it processes per second.
    ///
    /// Bytes are converted with the `record.bytes` of the topic and its producers. Default: no
    /// limit.
    pub rate: Option<Rate>,
    /// The [client's version](versions.md#clients), such as `"3.5"`, which decides its defaults and
    /// behaviour. Default: that of the brokers; `0.11` under a profile that is only an ISR rule.
    #[serde(rename = "client.version")]
    pub client_version: Option<ClientVersion>,
    /// The keys of [`ConsumerSettings`].
    #[serde(flatten)]
    #[schemars(with = "Option<ConsumerSettings>")]
    pub settings: Settings,
    /// The rack or availability zone in which it runs. Default: none.
    #[serde(rename = "client.rack")]
    pub client_rack: Option<String>,
    /// The capacity of its network card. Default: no limit.
    #[serde(rename = "network.bandwidth")]
    pub network_bandwidth: Option<Bandwidth>,
}
