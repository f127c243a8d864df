//! The keys of a `[link.NAME]` table.
//!
//! A link is the network path from a client to a broker, or from a broker to the controller.
//! `build/links.rs` fills in the defaults. The doc comments of the keys are the text of the scenario reference.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Bandwidth, Delay};

/// The names of the tables that hold defaults.
pub(crate) const DEFAULT_LINKS: [&str; 4] = ["follower", "producer", "controller", "rack"];

/// `[link.follower]`, `[link.producer]` (all clients) and `[link.controller]` are the default
/// links. `[link.rack]` changes them between different racks. A table with any other name overrides
/// them for its `racks`, `client.broker` or `client.producer`. The first matching table applies.
///
/// Each connection keeps its order: no message overtakes another.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[link.NAME]")]
pub struct Link {
    /// One-way latency, both for requests and for responses. Default: 500 us, or 1 ms to the
    /// controller.
    pub latency: Option<Delay>,
    /// Latency of requests alone. Default: `latency`.
    #[serde(rename = "request.latency")]
    pub request_latency: Option<Delay>,
    /// Latency of responses alone. Default: `latency`.
    #[serde(rename = "response.latency")]
    pub response_latency: Option<Delay>,
    /// Bytes per second of each connection and direction.
    ///
    /// A message starts when the one before it has been sent. Default: no limit.
    pub bandwidth: Option<Bandwidth>,
    /// With `racks` or in `[link.rack]`: bytes per second that all connections from one rack to
    /// another share. Default: no limit.
    pub capacity: Option<Bandwidth>,
    /// Only links between these two racks. Default: any racks.
    pub racks: Option<[String; 2]>,
    /// Only links over which the fetchers of this broker send requests. Default: any client.
    #[serde(rename = "client.broker")]
    pub client_broker: Option<i32>,
    /// Only links over which this producer or share group sends requests. Default: any client.
    #[serde(rename = "client.producer")]
    pub client_producer: Option<String>,
    /// Only links to this broker. Default: any broker.
    pub broker: Option<i32>,
}
