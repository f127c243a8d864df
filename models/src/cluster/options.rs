//! The options of the cluster model, and how the user's options change those of a built-in search.

use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};

use super::lane::LaneKind;

/// Writes the command that runs a check with these options. Only a front end knows how they are spelt.
pub type RepeatCommand = fn(&ClusterOptions) -> String;

/// A built-in search.
#[derive(Debug, PartialEq)]
pub struct SurveySearch {
    /// The name in the results, such as `cleared-elr`.
    pub name: String,
    pub(super) options: ClusterOptions,
}

/// Selects versions of Kafka, the size of the cluster, and how often each fault may happen. Each count is at most 9.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterOptions {
    /// The built-in searches to run. The other options change their versions and limits.
    pub searches: Vec<&'static SurveySearch>,
    /// Whether the survey has the large searches too, and stops none at its known bug.
    pub all: bool,
    /// The versions to check, each in its own search; empty for the latest.
    pub profiles: Vec<Profile>,
    /// The known bugs to add.
    pub defects: Vec<Defect>,
    /// The known bugs to remove.
    pub fixed: Vec<Fix>,
    /// The number of brokers, 2 to 4.
    pub brokers: Option<u32>,
    /// The number of replicas at the start; `None` for one on each broker.
    pub replicas: Option<u32>,
    /// `min.insync.replicas` at the start.
    pub min_isr: Option<u32>,
    /// Records that are written with `acks=all`.
    pub records: Option<u32>,
    /// Messages that may be late, for any time.
    pub delays: Option<u32>,
    /// Whether every message may be late. This overrides `delays`.
    pub every_order: bool,
    /// The kinds of message that may be late; empty for all.
    pub late: Vec<LaneKind>,
    /// The limit on all faults together. It is also the default of each kind below, except the last two.
    /// Without it, a search has any two faults, unless a kind has its own limit.
    pub faults: Option<u32>,
    /// Sessions that expire while their broker runs.
    pub fencings: Option<u32>,
    /// Crashes that keep the log.
    pub crashes: Option<u32>,
    /// Controlled shutdowns.
    pub shutdowns: Option<u32>,
    /// Times that `replica.lag.time.max.ms` runs out for a follower.
    pub lag_timeouts: Option<u32>,
    /// Times that an operator moves the leadership.
    pub elections: Option<u32>,
    /// Reassignments that start or are cancelled.
    pub reassignments: Option<u32>,
    /// Changes of `min.insync.replicas`.
    pub min_isr_changes: Option<u32>,
    /// Crashes that lose the log.
    pub disk_losses: Option<u32>,
    /// AlterPartition requests that time out and are sent again. They need delays.
    pub proposal_timeouts: Option<u32>,
    /// The names of the only steps to take, such as `fence-2:01`; empty for a search of all steps.
    pub steps: Vec<String>,
}

impl ClusterOptions {
    /// The default of [`Self::brokers`].
    pub const DEFAULT_BROKERS: u32 = 2;
    /// The default of [`Self::min_isr`].
    pub const DEFAULT_MIN_ISR: u32 = 2;
    /// The default of [`Self::records`].
    pub const DEFAULT_RECORDS: u32 = 1;
    /// The default of [`Self::delays`].
    pub const DEFAULT_DELAYS: u32 = 0;

    pub(crate) fn is_survey(&self) -> bool {
        *self
            == Self {
                all: self.all,
                ..Self::default()
            }
    }

    /// Lays these options over the `base` of a built-in search. Numbers and profiles replace those of `base`, and the
    /// other lists add up.
    pub(super) fn over(&self, base: &Self) -> Self {
        let profiles = if self.profiles.is_empty() {
            &base.profiles
        } else {
            &self.profiles
        };
        Self {
            searches: self.searches.clone(),
            all: self.all,
            profiles: profiles.clone(),
            defects: [&base.defects[..], &self.defects].concat(),
            fixed: [&base.fixed[..], &self.fixed].concat(),
            brokers: self.brokers.or(base.brokers),
            replicas: self.replicas.or(base.replicas),
            min_isr: self.min_isr.or(base.min_isr),
            records: self.records.or(base.records),
            delays: self.delays.or(base.delays),
            // The user's number of delays replaces every order of a built-in search.
            every_order: self.every_order || (base.every_order && self.delays.is_none()),
            late: [&base.late[..], &self.late].concat(),
            faults: self.faults.or(base.faults),
            fencings: self.fencings.or(base.fencings),
            crashes: self.crashes.or(base.crashes),
            shutdowns: self.shutdowns.or(base.shutdowns),
            lag_timeouts: self.lag_timeouts.or(base.lag_timeouts),
            elections: self.elections.or(base.elections),
            reassignments: self.reassignments.or(base.reassignments),
            min_isr_changes: self.min_isr_changes.or(base.min_isr_changes),
            disk_losses: self.disk_losses.or(base.disk_losses),
            proposal_timeouts: self.proposal_timeouts.or(base.proposal_timeouts),
            steps: self.steps.clone(),
        }
    }

    /// Returns the limit on each kind of fault, indexed by [`BoundedFault`](super::bounds::BoundedFault).
    pub(super) fn fault_limits(&self) -> [Option<u32>; 9] {
        [
            self.fencings,
            self.crashes,
            self.shutdowns,
            self.lag_timeouts,
            self.elections,
            self.reassignments,
            self.min_isr_changes,
            self.disk_losses,
            self.proposal_timeouts,
        ]
    }
}
