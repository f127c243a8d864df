//! Loads the scenario of a request. Its text may come from a stranger's link, so no file is read.

use isrlab_runner::quoted;
use isrlab_scenarios::{InputFile, LoadError, Scenario, library};
use serde::Deserialize;

use crate::{Error, OpeningScenario, edit};

/// The scenario of a request.
#[derive(Deserialize)]
pub(crate) struct Source {
    /// The TOML in the page's editor.
    pub text: String,
    /// The name under which the page saves the text.
    #[serde(default)]
    name: String,
    /// The built-in scenario that the user chose. It counts only while `text` is unchanged.
    built_in: Option<String>,
    /// The digest of the input files that the text is meant to run with.
    files_digest: Option<String>,
    /// The name and the text of each input file. Only a page without a server sends them.
    #[serde(default)]
    files: Vec<(String, String)>,
}

impl Source {
    fn built_in(&self) -> Option<&str> {
        let name = self.built_in.as_deref()?;
        let mut entries = library().iter();
        entries
            .any(|entry| entry.name == name && entry.text == self.text)
            .then_some(name)
    }

    fn uses_files_of(&self, opening: &OpeningScenario) -> bool {
        self.files_digest.is_some() && self.files_digest == opening.files_digest
    }

    /// Returns the scenario's name or path on a command line.
    pub(crate) fn reference(&self) -> String {
        let stem = self.name.strip_suffix(".toml").unwrap_or(&self.name);
        match self.built_in() {
            Some(name) => name.to_owned(),
            None if stem.starts_with('-') => format!("./{stem}.toml"),
            None => format!("{stem}.toml"),
        }
    }

    /// Returns the command that replays the scenario under its own profiles.
    pub(crate) fn command(&self, opening: &OpeningScenario) -> String {
        let mut command = format!("isrlab replay {}", quoted(&self.reference()));
        if opening.allows_outside_files && self.uses_files_of(opening) {
            command += " --allow-outside-files";
        }
        command
    }

    /// Returns the text to which an edit applies. A built-in scenario loses its expectations.
    pub(crate) fn editable_text(&self) -> Result<String, Error> {
        match self.built_in() {
            Some(name) => edit::without_expectations(&Scenario::from_library(name)?),
            None => Ok(self.text.clone()),
        }
    }

    pub(crate) fn load(&self, opening: &OpeningScenario) -> Result<Scenario, Error> {
        if let Some(name) = self.built_in() {
            return Ok(Scenario::from_library(name)?);
        }

        let sent = self
            .files
            .iter()
            .map(|(name, text)| InputFile::new(name.clone(), text.as_str().into()));
        let mut files: Vec<_> = sent.collect();
        if self.uses_files_of(opening) {
            files.extend_from_slice(&opening.files);
        }

        let scenario = Scenario::parse_with_inputs(&self.text, &self.reference(), files)
            .map_err(explain_missing_file)?;
        scenario.check_formula_names()?;
        Ok(scenario)
    }
}

/// Replaces the loader's reason for a missing input file, which users of the page cannot act on.
fn explain_missing_file(error: LoadError) -> Error {
    let Some((name, _)) = error.message.split_once(": cannot be found") else {
        return error.into();
    };
    let message = format!("the playground does not have this scenario's file {name}");
    let help = "save the scenario beside that file, and start `isrlab play FILE` with it";
    Error::MissingFile(LoadError::in_file(
        &error.file,
        message,
        Some(help.to_owned()),
    ))
}
