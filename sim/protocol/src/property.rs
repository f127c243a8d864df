//! The list of named properties.

/// Declares [`Property`] from rows of `variant, is a self-check, name, statement;`.
macro_rules! properties {
    ($($variant:ident, $is_self_check:literal, $name:literal, $sentence:literal;)*) => {
        /// A guarantee of Kafka, or a self-check of isrlab. A model that checks the same uses the same name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Property {
            $(#[doc = $sentence] $variant,)*
        }

        impl Property {
            /// Kafka's guarantees, followed by the self-checks.
            pub const ALL: &[Property] = &[$(Property::$variant),*];

            /// Returns its name in scenarios and reports.
            pub const fn name(self) -> &'static str {
                match self { $(Property::$variant => $name,)* }
            }

            /// Returns the statement, in lower case and without a full stop.
            pub const fn sentence(self) -> &'static str {
                match self { $(Property::$variant => $sentence,)* }
            }

            /// Whether a violation is a bug in isrlab. No version of Kafka can cause one.
            pub const fn is_self_check(self) -> bool {
                match self { $(Property::$variant => $is_self_check,)* }
            }
        }
    };
}

properties! {
    AcknowledgedIsKept, false, "committed-is-kept", "no acknowledged record is lost";
    ReadIsKept, false, "read-consistent", "no record that a consumer has read is lost";
    NoDuplicates, false, "no-duplicates", "no record of an idempotent producer is in a log twice";
    NoReordering, false, "no-reordering", "the records of an idempotent producer are appended in order";
    LogsAgree, false, "no-divergence", "two replicas have the same records below the high watermarks of both";
    Recovers, false, "recovers",
        "every partition has a leader, a full ISR and no open reassignment after the last fault";
    HighWatermarkMonotonic, false, "high-watermark-holds", "the high watermark never falls under one leader";
    HighWatermarkWithinIsr, false, "high-watermark-within-isr",
        "the high watermark does not pass an ISR member, and no replica joins below it, as far as the leader knows";
    IsrContainsLeader, false, "isr-contains-leader", "the ISR contains the leader";
    IsrWithinReplicas, false, "isr-within-replicas", "only replicas of the partition join its ISR";
    OneLeaderPerEpoch, false, "one-leader-per-epoch", "only one broker leads a partition in each leader epoch";
    FencedNotInIsr, false, "fenced-not-in-isr", "no fenced broker is in the ISR, unless it is the last member";
    IsrAndElrDisjoint, false, "isr-and-elr-apart",
        "no broker is both in the ISR and among the eligible leader replicas";
    LeavesInTime, false, "leaves-in-time",
        "an ISR check removes each follower that has lacked a record for longer than replica.lag.time.max.ms";
    ReassignedInSync, false, "reassigned-in-sync", "a reassignment completes only with its added replicas in the ISR";
    RetryIsRecognised, false, "retry-is-recognised",
        "a leader recognises a retry of one of the last five batches of an idempotent producer";
    LagNeverUnderstated, false, "never-understated", "the lag of a mirror or share group is never below its backlog";
    LagNeverNegative, false, "never-negative",
        "the lag of a share group, or of a mirror under the rule jira-corrected, is at least 0";
    LagMonotone, false, "monotone", "without new records, the lag of a mirror or share group never rises";
    LagReachesZero, false, "reaches-zero",
        "the lag of a mirror under the rule jira-corrected becomes 0 when nothing is left to copy";
    LagExact, false, "exact", "with no write in flight, the lag of a share group equals its backlog";
    StartOffsetNeverBack, false, "start-offset-never-back", "no write lowers the start offset of a share group's leader";
    NoRecordSkipped, false, "no-record-lost", "the leader of a share group skips no unfinished record";
    AcquiredUntilExpiry, false, "acquired-until-expiry", "every acquired record of a share group has a running lock";
    CreateTimeWithinLimits, false, "create-time-within-limits",
        "every stored CreateTime is within the limits of the leader's clock at its append";
    LogAppendTimeMonotonic, false, "log-append-time-holds", "LogAppendTime never falls under one leader";
    LogEndMonotonic, true, "log-end-holds", "the log end offset never falls under one leader";
    AcknowledgedIsCommitted, true, "acked-by-isr",
        "no record acknowledged with acks=all is at or above the high watermark";
    TimeMonotonic, true, "time-moves-forward", "events happen in the order of their times";
    HistoryIsConsistent, true, "history-adds-up",
        "every record has exactly one outcome, and the final logs match the events";
}

/// A set of properties that does not allocate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PropertySet(u64);

impl PropertySet {
    /// Adds a property, unless the set has it.
    pub fn insert(&mut self, property: Property) {
        self.0 |= 1 << property as u32;
    }

    /// Whether the property was inserted.
    pub fn contains(self, property: Property) -> bool {
        self.0 & (1 << property as u32) != 0
    }
}

/// The properties whose checks were skipped, each with the first reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Suspended(Vec<(Property, &'static str)>);

impl Suspended {
    /// `reason` is a clause for reports, as in "not promised after a failed write".
    pub fn add(&mut self, properties: &[Property], reason: &'static str) {
        for &property in properties {
            if self.reason(property).is_none() {
                self.0.push((property, reason));
            }
        }
    }

    /// Moves the entries of `other` here.
    pub fn append(&mut self, other: &mut Suspended) {
        for (property, reason) in other.0.drain(..) {
            self.add(&[property], reason);
        }
    }

    /// Returns `None` if no check of the property was skipped.
    pub fn reason(&self, property: Property) -> Option<&'static str> {
        self.0.iter().find(|it| it.0 == property).map(|it| it.1)
    }
}

impl std::fmt::Display for Property {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.sentence())
    }
}
