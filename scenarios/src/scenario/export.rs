//! Writes a [`Scenario`] with all its layers as one file.

use isrlab_protocol::Profile;
use itertools::Itertools;

use super::Scenario;
use crate::allow::check_names::CheckNames;
use crate::build::supported;
use crate::expect::Expectation;
use crate::file::ScenarioFile;
use crate::text::diagnostic::LoadError;

impl Scenario {
    /// Returns the merged values, without the settings of `--properties` that the profile lacks.
    pub fn file_under(&self, profile: &Profile) -> ScenarioFile {
        let mut file = self.file().clone();
        file.settings = file
            .settings
            .map(|_| supported::settings_under(&self.blueprint, profile));
        file
    }

    /// Merges its layers into one TOML text that has the same runs under the selected profiles.
    ///
    /// The text lists only the selected profiles in `compare`, and keeps only the expectations that apply. If
    /// expectations were dropped, the violations that they expected are added to `allow`.
    ///
    /// # Errors
    /// If only some of the profiles have a setting of `--properties`. A file cannot express that.
    pub fn merged_text(&self) -> Result<String, LoadError> {
        let mut file = self.file().clone();
        let profiles = self.selected();
        file.compare = profiles
            .iter()
            .map(|profile| profile.name().into())
            .collect();
        if self.has_dropped_expectations() {
            file.allow = self.allowed_without_expectations();
        }

        self.retain_applying_expectations(&mut file);

        // Each profile ignores the `--properties` settings that its version lacks. Look for a profile whose remaining
        // settings reproduce the cluster of every selected profile.
        let has_same_cluster = |merged: &Scenario, name: &str| {
            merged
                .profile(name)
                .is_ok_and(|profile| merged.cluster_spec(&profile) == self.cluster_spec(&profile))
        };
        for candidate in profiles {
            file.settings = self.file_under(candidate).settings;
            if let Ok(merged) = self.with_file(file.clone())
                && profiles
                    .iter()
                    .all(|profile| has_same_cluster(&merged, profile.name()))
            {
                return file.to_toml();
            }
        }

        let message = "only some of the profiles have these settings, so one text cannot hold them";
        Err(LoadError::in_file(
            self.name(),
            message,
            Some("choose one with --profile".into()),
        ))
    }

    /// Restricts each `[[expect]]` table in `file`, a copy of the scenario's file, to the selected profiles. Removes
    /// the tables that apply to no selected profile.
    fn retain_applying_expectations(&self, file: &mut ScenarioFile) {
        let tables = std::mem::take(&mut file.expectations);
        for (mut table, expectation) in tables.into_iter().zip(self.expectations()) {
            let applying = self
                .selected()
                .iter()
                .filter(|profile| expectation.applies_to(profile));
            let under: Vec<_> = applying.map(|profile| profile.name().into()).collect();
            if under.is_empty() {
                continue;
            }

            let is_for_all_profiles = expectation.profiles().is_empty();
            if !is_for_all_profiles {
                table.under = under;
            }
            file.expectations.push(table);
        }
    }

    /// Returns the value of `allow` for a copy of the scenario that has no expectations: the current value, plus the
    /// violations that the expectations predict under the selected profiles.
    pub fn allowed_without_expectations(&self) -> Vec<String> {
        let names = CheckNames::of_scenario(self.file());
        let expected = self
            .expectations()
            .iter()
            .filter(|expectation| {
                self.selected()
                    .iter()
                    .any(|profile| expectation.is_under(profile))
            })
            .filter_map(Expectation::allowed_name)
            .filter(|name| names.check_allowed(name).is_ok());
        self.file()
            .allow
            .iter()
            .cloned()
            .chain(expected)
            .unique()
            .collect()
    }
}
