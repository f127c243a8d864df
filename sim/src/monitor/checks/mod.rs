//! The checkers. Each owns its state, and reads at most the [`Tracker`] and a [`View`](crate::view::View).
//!
//! A checker reports a result with [`Reporter::judge`](super::report::Reporter::judge). One that needs no state is
//! only a function.

pub(super) mod acks;
pub(super) mod epochs;
mod fencing;
mod invariants;
pub(super) mod lag;
mod logs;
mod membership;
mod removal;
mod retries;
mod streak;
pub(super) mod suspects;

use fencing::Silences;
use invariants::InvariantChecker;
use lag::LagChecker;
use logs::LogChecker;
use membership::MembershipChecker;
use removal::RemovalChecker;
use retries::Retries;
use suspects::Suspects;

use super::tracker::{Tracker, first_leaders};
use crate::event::Evaluations;
use crate::spec::ClusterSpec;
use isrlab_protocol::node::{Broker, Config};

#[derive(Clone, Debug)]
pub(super) struct Checks {
    /// The results that the history checker has got.
    pub reported: Evaluations,
    pub membership: MembershipChecker,
    pub removals: RemovalChecker,
    pub retries: Retries,
    pub silences: Silences,
    pub lags: LagChecker,
    pub suspects: Suspects,
    /// `None` unless [`ClusterSpec::checks_properties`] is set.
    pub logs: Option<LogChecker>,
    /// `None` unless the cluster has invariants.
    pub invariants: Option<Box<InvariantChecker>>,
}

impl Checks {
    pub(super) fn new(
        spec: &ClusterSpec,
        config: &Config,
        brokers: &[Broker],
        tracker: &Tracker,
    ) -> Self {
        Checks {
            reported: Evaluations::default(),
            membership: MembershipChecker::new(first_leaders(config, brokers)),
            removals: RemovalChecker::new(first_leaders(config, brokers)),
            retries: Retries::new(spec),
            silences: Silences::new(brokers.len()),
            lags: LagChecker::new(spec, tracker),
            suspects: Suspects::new(tracker),
            logs: spec.checks_properties.then(LogChecker::default),
            invariants: InvariantChecker::new(spec, config.partitions.len()),
        }
    }
}
