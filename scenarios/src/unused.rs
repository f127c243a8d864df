//! The parts of a user's input that keep `--strict` from passing.

// The reasons for a name that Kafka lacks.
pub(crate) const MISSPELT: &str = "its name is misspelt";
pub(crate) const OTHER_NAME: &str = "the file has it under a name that Kafka lacks";

/// A setting that the user gave and that could change the result, but that does not take effect in the simulation, or
/// in the real cluster. It contains no secret, so it is safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusedSetting {
    /// The name that `--allow` takes. If the user misspelt the name of a setting, this is the correct spelling.
    pub name: String,
    /// Where the setting was given, as `FILE:LINE` or `FILE`; empty for a setting from the command line.
    pub place: String,
    /// Why the setting does not take effect, as a clause such as "it is not simulated".
    pub reason: String,
    /// Set if the real cluster differs from what its files or the scenario say.
    pub difference: Option<Difference>,
}

/// A difference between the settings in force in a real cluster, and those in its files or in the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// A clause such as "the brokers disagree on min.insync.replicas".
    pub statement: String,
    /// The option or the edit that resolves the difference, in the imperative.
    pub remedy: String,
}

impl UnusedSetting {
    /// Returns the text that follows "the setting" in a message: the name, or "meant as NAME" for a wrong name.
    ///
    /// The distinction matters because a file can also contain the correct name, and that entry does take effect.
    pub fn label(&self) -> String {
        match self.reason.as_str() {
            MISSPELT | OTHER_NAME => format!("meant as {}", self.name),
            _ => self.name.clone(),
        }
    }

    pub(crate) fn new(name: &str, place: &str, reason: &str) -> Self {
        UnusedSetting {
            name: name.to_owned(),
            place: place.to_owned(),
            reason: reason.to_owned(),
            difference: None,
        }
    }

    /// Makes it a [`Difference`].
    pub(crate) fn differing(self, statement: String, remedy: String) -> Self {
        UnusedSetting {
            difference: Some(Difference { statement, remedy }),
            ..self
        }
    }
}
