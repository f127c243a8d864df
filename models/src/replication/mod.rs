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

use crate::check::{ModelFamily, Models, StateSpace, summary};
use crate::error::CheckError;
use crate::parameter::{ModelParameter, ParameterValues};

mod action;
mod constants;
mod describe;
mod layout;
mod model;
mod profile;
mod properties;
mod steps;
mod story;
mod view;

pub use constants::{CommitTracking, Constants};
pub use model::Replication;
pub use profile::{Fencing, ReplicationProfile, Rules, TruncateWhen};

const ELECTIONS: &str = "The controller elects leaders from its own copy of the ISR, and numbers \
    their terms (leader epochs). \
    Its messages (LeaderAndIsr) can be late, so a replaced leader may still act.";

pub(crate) static CHECK: ModelFamily = ModelFamily {
    name: "replication",
    has_scenarios: false,
    alias: None,
    about: "Do committed records survive when followers truncate their logs?",
    parameters: &[
        ModelParameter::names(
            "profile",
            || ReplicationProfile::NAMES.to_vec(),
            "Check only this profile; repeatable",
        )
        .covering(ReplicationProfile::covering),
        ModelParameter::number("replicas", 3, "Number of replicas (1 to 8)"),
        ModelParameter::number("log-size", 1, "Maximum records in a log (1 to 8)"),
        ModelParameter::number("records", 2, "Maximum records written in total (0 to 14)"),
        ModelParameter::number(
            "max-leader-epoch",
            2,
            "Highest leader epoch; the first is 0 (0 to 14)",
        ),
        ModelParameter::number(
            "crashes",
            0,
            "How often a replica may crash and restart from its checkpoint (0 to 7)",
        ),
    ],
    models: Models::Listed(models),
    summarize: |results| {
        summary::guarantees(results);
        results.terms = [summary::ISR, ELECTIONS].map(str::to_owned).to_vec();
        results.define(
            "Profiles (the designs that were checked)",
            results.profile_definitions.clone(),
        );
    },
};

/// Returns two models for each selected profile: one without history, and one with it.
fn models(values: &ParameterValues) -> Result<Vec<StateSpace>, CheckError> {
    let constants = Constants {
        replicas: values.number("replicas"),
        log_size: values.number("log-size"),
        max_records: values.number("records"),
        max_leader_epoch: values.number("max-leader-epoch"),
        crashes: values.number("crashes"),
    };

    let mut models = Vec::new();
    for profile in values.chosen(
        "profile",
        &ReplicationProfile::ALL,
        ReplicationProfile::name,
    ) {
        // Only committed-is-forever needs history. The other properties are also checked without it, like in TLC.
        for history in [CommitTracking::Omitted, CommitTracking::Tracked] {
            let model = Replication::new(profile, constants, history)?;
            models.push(StateSpace {
                about: Some(profile.about().to_owned()),
                ..StateSpace::new(profile.name(), model)
            });
        }
    }
    Ok(models)
}
