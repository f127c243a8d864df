//! Explanations of violations.
//!
//! A [`Cause`] says why a property was violated, and [`Cause::describe`] explains it to the user.
//! An [`Allowance`] names the setting under which Kafka permits that violation.

use isrlab_protocol::profile::Defect;

/// The reason for a violation. The events suggest it, and [`crate::Simulation::run`] confirms a defect with its fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cause {
    /// The producer did not wait for a response.
    AcksZero,
    /// The producer waited only for the leader.
    AcksOne,
    /// The controller elected a replica from outside the ISR.
    UncleanElection,
    /// A broker lost the records that it had not flushed.
    PowerLoss,
    /// A broker lost its disk with the records.
    DiskLoss,
    /// Without the ELR, the last member of the ISR led after it had lost records. No setting allows that loss.
    LastReplicaStanding,
    /// A formula of the user computed the lag.
    OwnFormula,
    /// A known bug that the profile has.
    Defect(Defect),
    /// No known cause fits. This may be a new bug in Kafka, in a custom ISR rule, or in isrlab.
    Unknown,
}

isrlab_protocol::serialize_as! { Cause: |cause| cause.name(); }

impl Cause {
    /// The causes that are not a [`Defect`].
    pub const GENERAL: [Cause; 8] = [
        Cause::AcksZero,
        Cause::AcksOne,
        Cause::UncleanElection,
        Cause::PowerLoss,
        Cause::DiskLoss,
        Cause::LastReplicaStanding,
        Cause::OwnFormula,
        Cause::Unknown,
    ];

    /// Returns [`Self::GENERAL`], followed by every defect.
    pub fn all() -> impl Iterator<Item = Cause> {
        Cause::GENERAL
            .into_iter()
            .chain(Defect::ALL.map(Cause::Defect))
    }

    /// Whether it is a known bug of Kafka, and not a fault, a setting or the user's own code.
    pub fn is_known_bug(self) -> bool {
        matches!(self, Cause::Defect(_) | Cause::LastReplicaStanding)
    }

    /// Returns the bug, if the simulator has a fix for it.
    pub fn defect(self) -> Option<Defect> {
        match self {
            Cause::Defect(defect) => Some(defect),
            _ => None,
        }
    }

    /// Returns the name of the cause in scenarios and reports.
    pub const fn name(self) -> &'static str {
        let (name, _) = self.describe();
        name
    }

    /// Explains the cause in whole sentences.
    pub const fn explanation(self) -> &'static str {
        let (_, explanation) = self.describe();
        explanation
    }

    /// Like [`Self::explanation`], for a run with the custom ISR rule of this name, if it has one.
    pub fn explanation_under(self, rule: Option<&str>) -> String {
        match (self, rule) {
            (Cause::Unknown, Some(rule)) => {
                format!("No known cause explains it, so suspect the rule {rule} first.")
            }
            _ => self.explanation().to_owned(),
        }
    }

    /// Returns the name of the cause, and an explanation in whole sentences.
    pub const fn describe(self) -> (&'static str, &'static str) {
        match self {
            // Settings and faults.
            Cause::AcksZero => (
                "acks=0",
                "The producer did not wait for a response, so it did not learn that the records were not replicated.",
            ),
            Cause::AcksOne => (
                "acks=1",
                "The producer waited only for the leader. That broker acknowledged records that the next leader \
                 never received.",
            ),
            Cause::UncleanElection => (
                "unclean-election",
                "The controller elected a replica from outside the ISR, which lacked the records.",
            ),
            Cause::PowerLoss => (
                "power-loss",
                "A broker lost power before the records were on its disk.",
            ),
            Cause::DiskLoss => ("disk-loss", "A broker lost its disk with the records."),

            // Bugs in Kafka, or in the user's own code.
            Cause::LastReplicaStanding => (
                "KIP-966",
                "The last member of the ISR lost records in a power loss or with its disk, and then led without them. \
                 Eligible leader replicas guard against that, but against a lost disk only from Kafka 4.3 on.",
            ),
            Cause::OwnFormula => (
                "own-formula",
                "Your formula for the lag broke a guarantee, and did worse than the recommended formula.",
            ),
            Cause::Defect(defect) => (defect.name(), defect.description()),
            Cause::Unknown => (
                "unknown",
                "No known cause explains it. It may be a new bug in Kafka, in a custom ISR rule, or in isrlab.",
            ),
        }
    }
}

/// A setting under which Kafka does not promise to keep a record. It displays with its value, such
/// as `acks=1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum Allowance {
    /// The record was sent with `acks=0`.
    #[strum(to_string = "acks=0")]
    AcksZero,
    /// The record was sent with `acks=1`.
    #[strum(to_string = "acks=1")]
    AcksOne,
    /// The election that dropped the record needed `unclean.leader.election.enable`.
    #[strum(to_string = "unclean.leader.election.enable=true")]
    UncleanElection,
    /// An operator requested the unclean election that dropped the record.
    #[strum(to_string = "--election-type=unclean")]
    RequestedUncleanElection,
    /// Faults destroyed the record on at least this many brokers, the lowest effective
    /// `min.insync.replicas` since it was written.
    #[strum(to_string = "min.insync.replicas={0}")]
    DestroyedCopies(u32),
}
