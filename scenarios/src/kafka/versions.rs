//! Names ranges of Kafka versions, for messages and reference pages.

use isrlab_protocol::Profile;
use itertools::Itertools;

/// Names the first and the last version for which `has` is true; `None` if there is none.
pub fn versions_with(has: impl Fn(&Profile) -> bool) -> Option<String> {
    let mut names = Profile::VERSIONS
        .iter()
        .filter(|profile| has(profile))
        .map(|profile| profile.name());
    let first = names.next()?;
    match names.next_back() {
        Some(last) => Some(format!("{first} to {last}")),
        None => Some(first.to_owned()),
    }
}

/// Returns the comma-separated names of the profiles that meet `condition`; `None` if no profile does.
pub fn profile_names(profiles: &[Profile], condition: impl Fn(&Profile) -> bool) -> Option<String> {
    let names = profiles
        .iter()
        .filter(|profile| condition(profile))
        .map(Profile::name)
        .join(", ");
    (!names.is_empty()).then_some(names)
}
