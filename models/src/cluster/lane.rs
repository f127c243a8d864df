//! The kinds of messages that a search can delay.

/// The kind of the messages in one direction of a connection. Offset queries count as fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum LaneKind {
    /// A leader's proposal of an ISR.
    AlterPartition,
    /// The controller's answer to a proposal.
    AlterPartitionResponse,
    /// A broker's request for metadata.
    MetadataFetch,
    /// Metadata from the controller.
    Metadata,
    /// A follower's request to its leader.
    Fetch,
    /// The leader's answer to a follower.
    FetchResponse,
    /// A broker's heartbeat.
    Heartbeat,
}

impl LaneKind {
    /// The kinds that the search can delay: all but heartbeats.
    pub const DELAYABLE: [Self; 6] = [
        Self::AlterPartition,
        Self::AlterPartitionResponse,
        Self::MetadataFetch,
        Self::Metadata,
        Self::Fetch,
        Self::FetchResponse,
    ];

    /// Returns the name in `--late` and `--steps`, such as `fetch-response`.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
