//! Decides under which profiles a scenario runs: those that the user chose in the page, or else some of its own.

use isrlab_protocol::Profile;
use isrlab_scenarios::Scenario;
use serde::Serialize;

use crate::PROFILES_MAX;
use crate::edit::compare_of;

/// The part of the user's choice of profiles that still applies to the text.
#[derive(Serialize)]
pub(crate) struct Choice {
    /// If empty, the scenario decides.
    names: Vec<String>,
    /// Tells the user why the choice has changed.
    notice: Option<String>,
}

impl Choice {
    /// Keeps the `chosen` profiles that the scenario has, unless its `compare` differs from that in `previous_text`.
    pub(crate) fn new(
        chosen: Vec<String>,
        scenario: &Scenario,
        previous_text: Option<&str>,
    ) -> Self {
        let has_new_compare = |previous| compare_of(previous) != compare_of(scenario.source_text());
        if !chosen.is_empty() && previous_text.is_some_and(has_new_compare) {
            return Choice {
                names: Vec::new(),
                notice: Some("The profiles now follow the changed key compare.".to_owned()),
            };
        }

        let chosen = chosen.into_iter().take(PROFILES_MAX);
        let (names, unknown): (Vec<_>, Vec<_>) =
            chosen.partition(|name| scenario.profile(name).is_ok());
        let notice = (!unknown.is_empty())
            .then(|| format!("This scenario has no profile {}.", unknown.join(" or ")));
        Choice { names, notice }
    }

    /// Returns the profiles to run; at least one.
    pub(crate) fn profiles(&self, scenario: &Scenario) -> Vec<Profile> {
        if self.names.is_empty() {
            return default_profiles(scenario.profiles().to_vec());
        }
        let profiles = self.names.iter().map(|name| scenario.profile(name));
        profiles.flatten().collect()
    }
}

/// Keeps the custom rules, and the first and the last built-in profile. Prefers Kafka releases to ISR profiles.
fn default_profiles(mut profiles: Vec<Profile>) -> Vec<Profile> {
    // A release describes its changes since the previous one. A bare ISR profile has no such text.
    if profiles.iter().any(Profile::is_kafka_version) {
        profiles.retain(|profile| profile.is_kafka_version() || profile.custom.is_some());
    }

    let mut built_in = profiles
        .iter()
        .filter(|profile| profile.custom.is_none())
        .cloned();
    let first = built_in.next();
    let last = built_in.next_back();
    profiles.retain(|profile| {
        profile.custom.is_some()
            || first.as_ref() == Some(profile)
            || last.as_ref() == Some(profile)
    });
    profiles.truncate(PROFILES_MAX);
    profiles
}
