//! Model of five generations of log truncation and fencing, from truncating to the high watermark to KIP-320.
//!
//! It has one partition and no time. The controller elects leaders and shrinks the ISR. Each decision is a
//! LeaderAndIsr request, which a replica may receive late or never. The generations differ in where a new follower
//! truncates ([`isrlab_protocol::truncation`]), and in what a leader requires of a follower ([`Fencing`]).
//!
//! The model follows the TLA+ specification by Kafka's committers, and the tests compare its state counts with TLC's.
//! Three terms come from there:
//!
//! - The *quorum* is ZooKeeper, which stores the current leader, epoch and ISR.
//! - A *presumed leader* is a replica whose latest request made it leader. There can be several.
//! - The *true leader* is the presumed leader in the quorum's epoch.
//!
//! We add an optional [`CommitTracking`]: the records that a true leader ever committed.

use isrlab_checker::Describe;

use crate::check::chosen;
use crate::check::{ModelFamily, StateSpace, summary};
use crate::error::CheckError;

mod action;
mod constants;
mod describe;
mod layout;
mod model;
mod options;
mod profile;
mod properties;
mod steps;
mod story;
mod view;

pub use constants::{CommitTracking, Constants};
pub use model::Replication;
pub use options::ReplicationOptions;
pub use profile::{Fencing, ReplicationProfile, Rules, TruncateWhen};

const ELECTIONS: &str = "The controller elects leaders from its own copy of the ISR, and numbers \
    their terms (leader epochs). \
    Its messages (LeaderAndIsr) can be late, so a replaced leader may still act.";

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "replication",
    has_scenarios: false,
    about: "Do committed records survive when followers truncate their logs?",
    summarize: |results| {
        summary::guarantees(results);
        results.terms = [summary::ISR, ELECTIONS].map(str::to_owned).to_vec();
        results.define(
            "Profiles (the designs that were checked)",
            results.profile_definitions.clone(),
        );
    },
};

/// Returns two models for each selected profile: one without history, and one with it. Without records
/// there is no history, and only one model.
pub(crate) fn models(options: &ReplicationOptions) -> Result<Vec<StateSpace>, CheckError> {
    let constants = options.constants();

    let mut models = Vec::new();
    for profile in chosen(&ReplicationProfile::ALL, &options.profiles) {
        // Only committed-is-forever needs history. The other properties are reported without it, like in TLC.
        let model = Replication::new(profile, constants, CommitTracking::Tracked)?;
        let space = |model| StateSpace {
            about: Some(profile.about().to_owned()),
            ..StateSpace::new(profile.name(), model)
        };
        models.extend(model.without_history().map(|plain| StateSpace {
            is_within_next: true,
            ..space(plain)
        }));
        models.push(space(model));
    }
    Ok(models)
}
