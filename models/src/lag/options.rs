//! The options that both models of a lag have.

use crate::definitions::Definitions;

/// Selects formulas for a lag, the faults under which they are searched, and the number of records.
#[derive(Clone, Debug, Default)]
pub struct LagOptions {
    /// The names of built-in profiles, and of formulas in `definitions`. If it is empty, the check has those formulas,
    /// or else the model's default profiles.
    pub profiles: Vec<String>,
    /// The user's formulas.
    pub definitions: Definitions,
    /// The names of conditions, such as `restart` or `restart+gaps`; empty for the model's default faults.
    pub conditions: Vec<String>,
    /// Whether the defaults are every profile and every fault.
    pub all: bool,
    /// Records produced, at least 1. Each model has its own default.
    pub records: Option<u32>,
}

impl LagOptions {
    pub(crate) fn is_survey(&self) -> bool {
        let Self {
            profiles,
            definitions,
            conditions,
            all: _,
            records,
        } = self;
        profiles.is_empty() && definitions.is_empty() && conditions.is_empty() && records.is_none()
    }

    /// Whether `profiles` has this profile or formula.
    pub(super) fn names_profile(&self, name: &str) -> bool {
        self.profiles.iter().any(|named| named == name)
    }
}
