//! The properties that decide the verdict of a check.
//!
//! A search decides many properties together. A user who names a guarantee with `--property` asks only about that one,
//! so the others are not *judged*: they keep their results, but cannot fail the check or leave it incomplete.

use isrlab_checker::PropertyKind;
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

    /// Whether the property with this name is judged.
    pub fn contains(&self, property: &str) -> bool {
        match self {
            Judged::All => true,
            Judged::Named(names) => names.iter().any(|name| name == property),
        }
    }
}
