//! The generations of Kafka's replication protocol, each as a set of [`Rules`].
//!
//! They differ in two ways. *Truncation* is how a follower drops records that its new leader may lack. *Fencing* is
//! how a leader ignores followers whose state is from another leader epoch. "The specification" is the TLA+
//! specification by Kafka's committers.

use isrlab_protocol::FollowerTruncation;
use isrlab_protocol::Profile;
use isrlab_protocol::named_enum;

/// The condition under which a leader trusts a follower's fetch offset.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fencing {
    /// No fencing: it is enough that the follower follows this leader, in any epoch.
    None,
    /// KIP-320 as first drafted: the last record before the offset has the same epoch in both logs.
    LastEpoch,
    /// KIP-320 as released: the follower is in exactly the leader's epoch.
    LeaderEpoch,
}

/// The moment at which a follower truncates its log.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TruncateWhen {
    /// On the LeaderAndIsr request that names another leader, whatever that leader's epoch is.
    BecomingFollower,
    /// On becoming follower, and only if the leader is in the same epoch.
    BecomingFollowerOfSameEpoch,
    /// When a fetch shows that its log diverges from the leader's.
    Fetching,
}

/// The rules in which the generations differ. Tests change one at a time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rules {
    /// The rule that chooses the offset to truncate to.
    pub truncation: FollowerTruncation,
    /// The moment at which `truncation` applies.
    pub truncate_when: TruncateWhen,
    /// The fencing of fetches that copy records.
    pub fetch: Fencing,
    /// The fencing of the ISR's members before the high watermark rises.
    pub high_watermark: Fencing,
    /// The fencing of a follower that stays in the ISR or joins it.
    pub isr: Fencing,
    /// Whether the ISR can grow only when the leader's high watermark is at the end of its log or
    /// at a record of its own epoch.
    pub expand_waits_for_own_epoch: bool,
    /// Adds two steps that Kafka takes and the specification lacks. A replica also becomes a follower if its
    /// log ends before the offset to truncate to. And before KIP-101 a follower truncates to its leader's log
    /// end if it is ahead.
    pub handles_out_of_range: bool,
}

named_enum! {
    /// A generation of the protocol.
    pub enum ReplicationProfile: "profile" {
        /// Before 0.11: a follower truncates to its own high watermark.
        TruncateToHw = "truncate-to-hw",
        /// KIP-101 (0.11): ask the leader for the end of the latest epoch.
        Kip101 = "kip-101",
        /// KIP-279 (2.0): truncate to the last shared record.
        Kip279 = "kip-279",
        /// KIP-320 as first drafted: truncate when a fetch shows the need.
        Kip320FirstTry = "kip-320-first-try",
        /// KIP-320 (2.1): every exchange is fenced by the leader epoch.
        Kip320 = "kip-320",
    }
}

impl ReplicationProfile {
    /// Defines the profile for the output.
    pub(super) fn about(self) -> &'static str {
        match self {
            Self::TruncateToHw => {
                "Before Kafka 0.11. A follower truncates to its own high watermark."
            }
            Self::Kip101 => "Kafka 0.11. A follower asks the leader where its latest epoch ends.",
            Self::Kip279 => {
                "Kafka 2.0. A follower truncates to the last record that both logs have."
            }
            Self::Kip320FirstTry => {
                "A draft. A follower truncates when a fetch shows that the logs differ."
            }
            Self::Kip320 => {
                "Kafka 2.1. As kip-279, and a leader ignores followers in another epoch."
            }
        }
    }

    /// Returns the name of the generation that truncates like this profile of the simulator, if there is one.
    pub fn covering(profile: Profile) -> Option<&'static str> {
        let covering = match profile.follower_truncation {
            FollowerTruncation::ToHighWatermark => Self::TruncateToHw,
            FollowerTruncation::EpochEnd => Self::Kip101,
            FollowerTruncation::SharedEpochEnd => Self::Kip279,
            FollowerTruncation::SharedEpochEndFenced => Self::Kip320,
            // The specification ends before Kafka 2.7.
            FollowerTruncation::InFetch => return None,
        };
        Some(covering.name())
    }

    /// Returns the rules as in the specification, so without [`Rules::handles_out_of_range`].
    pub fn rules(self) -> Rules {
        let unfenced = |truncation| Rules {
            truncation,
            truncate_when: TruncateWhen::BecomingFollower,
            fetch: Fencing::None,
            high_watermark: Fencing::None,
            isr: Fencing::None,
            expand_waits_for_own_epoch: false,
            handles_out_of_range: false,
        };
        let fenced = |truncation, truncate_when, fencing| Rules {
            truncation,
            truncate_when,
            fetch: fencing,
            high_watermark: fencing,
            isr: fencing,
            expand_waits_for_own_epoch: true,
            handles_out_of_range: false,
        };

        match self {
            Self::TruncateToHw => unfenced(FollowerTruncation::ToHighWatermark),
            Self::Kip101 => unfenced(FollowerTruncation::EpochEnd),
            Self::Kip279 => unfenced(FollowerTruncation::SharedEpochEnd),
            Self::Kip320FirstTry => fenced(
                FollowerTruncation::InFetch,
                TruncateWhen::Fetching,
                Fencing::LastEpoch,
            ),
            Self::Kip320 => fenced(
                FollowerTruncation::SharedEpochEndFenced,
                TruncateWhen::BecomingFollowerOfSameEpoch,
                Fencing::LeaderEpoch,
            ),
        }
    }
}
