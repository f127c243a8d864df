//! The variants of the protocol, as sets of rules.

use strum::{IntoStaticStr, VariantArray};

/// The checks of KIP-966. A variant turns some of them off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rules {
    /// Whether there are eligible leader replicas. If not, the last member never leaves the ISR.
    pub elr: bool,
    /// The high watermark does not rise while the ISR is smaller than `min.insync.replicas`.
    pub strict_min_isr: bool,
    /// The controller removes a broker from ISR and ELR when it registers after an unclean shutdown.
    pub detects_unclean_shutdown: bool,
    /// The controller compares the broker epochs of new members of the ISR.
    pub compares_broker_epochs: bool,
    /// The controller compares the partition epoch of a proposed ISR.
    pub compares_partition_epoch: bool,
    /// A leader proposes a follower only if it has reached the high watermark.
    pub joins_at_high_watermark: bool,
    /// A leader proposes a follower only if it has reached the first offset of the leader's epoch.
    pub joins_at_epoch_start: bool,
}

const ELR: Rules = Rules {
    elr: true,
    strict_min_isr: true,
    detects_unclean_shutdown: true,
    compares_broker_epochs: true,
    compares_partition_epoch: true,
    joins_at_high_watermark: true,
    joins_at_epoch_start: true,
};

/// A version of the protocol. The `No…` variants are KIP-966 without one of its checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Variant {
    /// KIP-966.
    Elr,
    /// Kafka 4.4, with the simulator's rules.
    AsReleased,
    /// The protocol before KIP-966.
    #[strum(serialize = "kafka-3.5")]
    Kafka35,
    /// The high watermark can rise while the ISR is smaller than `min.insync.replicas`.
    NoMinIsrGuard,
    /// A broker that registers after an unclean shutdown is not removed from the ISR and the ELR.
    NoUncleanCheck,
    /// The controller ignores the broker epochs of new ISR members.
    NoBrokerEpoch,
    /// The controller ignores the partition epoch of a proposed ISR.
    NoPartitionEpoch,
    /// A follower can join the ISR before it reaches the high watermark.
    NoHighWatermarkCheck,
    /// A follower can join the ISR before it reaches the first offset of the leader's epoch.
    NoEpochStartCheck,
}

impl Variant {
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the checks that this variant enables. `AsReleased` takes its behaviour from the
    /// simulator's rules, and uses the result only to select the properties to check.
    pub(super) fn rules(self) -> Rules {
        match self {
            Self::Elr | Self::AsReleased => ELR,
            Self::Kafka35 => Rules {
                elr: false,
                strict_min_isr: false,
                detects_unclean_shutdown: false,
                ..ELR
            },
            Self::NoMinIsrGuard => Rules {
                strict_min_isr: false,
                ..ELR
            },
            Self::NoUncleanCheck => Rules {
                detects_unclean_shutdown: false,
                ..ELR
            },
            Self::NoBrokerEpoch => Rules {
                compares_broker_epochs: false,
                ..ELR
            },
            Self::NoPartitionEpoch => Rules {
                compares_partition_epoch: false,
                ..ELR
            },
            Self::NoHighWatermarkCheck => Rules {
                joins_at_high_watermark: false,
                ..ELR
            },
            Self::NoEpochStartCheck => Rules {
                joins_at_epoch_start: false,
                ..ELR
            },
        }
    }
}
