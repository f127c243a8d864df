//! The properties that decide the verdict of a check.
//!
//! A search decides many properties together. A user who names a guarantee with `--property` asks only about that one,
//! so the others are not *judged*: they cannot fail the check or leave it incomplete, and no search waits for them.

use isrlab_checker::{PropertyInfo, PropertyKind};
use itertools::chain;

use super::CheckRequest;

/// The properties that decide the verdict of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Judged {
    /// Every property of the selected models.
    #[default]
    All,
    /// The properties that `--property` or `--require` names.
    Named(Vec<String>),
}

impl Judged {
    /// Selects among the `properties` of a check, each with its name and its kind in the model.
    ///
    /// A probe cannot fail. So if `--property` names only probes, all properties are judged, or nothing would be.
    pub(crate) fn of<'a>(
        request: &CheckRequest,
        properties: impl IntoIterator<Item = (&'a str, PropertyKind)>,
    ) -> Self {
        let names_more_than_probes = properties.into_iter().any(|(name, kind)| {
            let is_named = request.properties.iter().any(|named| named == name);
            is_named && request.kind_of(name, kind) != PropertyKind::Probe
        });
        if !names_more_than_probes {
            return Judged::All;
        }

        let names = chain!(&request.properties, &request.gate.require);
        Judged::Named(names.cloned().collect())
    }

    /// Returns the names among a model's `properties` whose counterexamples leave its search nothing to decide.
    /// `None` if the search must be complete.
    pub(super) fn answered_by(
        &self,
        request: &CheckRequest,
        properties: &[PropertyInfo],
    ) -> Option<Vec<String>> {
        if *self == Judged::All {
            return None;
        }

        // A test that passes must also have tried each action, and each part of the user's formulas.
        let judged = properties.iter().filter(|info| self.contains(info.name));
        let would_fail = |info: &PropertyInfo| request.fails_on(info.name, info.kind, false);
        let may_stop = !request.strictness().is_test() || judged.clone().any(would_fail);
        may_stop.then(|| judged.map(|info| info.name.to_owned()).collect())
    }

    /// Returns the names among a model's `properties` whose violation cannot fail the check, because they are not
    /// judged or the user allows it.
    pub(super) fn tolerated(
        &self,
        request: &CheckRequest,
        properties: &[PropertyInfo],
    ) -> Vec<String> {
        let can_fail = |info: &PropertyInfo| {
            self.contains(info.name) && request.fails_on(info.name, info.kind, false)
        };
        let tolerated = properties.iter().filter(|info| !can_fail(info));
        tolerated.map(|info| info.name.to_owned()).collect()
    }

    /// Whether the property with this name is judged.
    pub fn contains(&self, property: &str) -> bool {
        match self {
            Judged::All => true,
            Judged::Named(names) => names.iter().any(|name| name == property),
        }
    }
}
