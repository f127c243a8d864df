//! A setting as a file has it, and the errors about its line.

use isrlab_scenarios::LoadError;

use crate::kafka::accepted::Accepted;

/// A name and its value. Either may be a secret, because a malformed line can put any text there.
#[derive(Clone)]
pub(super) struct Entry {
    pub name: String,
    pub value: String,
    /// The line of the file on which it starts, from 1.
    pub line: usize,
    pub source: Source,
    /// Whether a dump lists the value only because it is Kafka's default.
    pub is_default: bool,
}

impl Entry {
    pub(super) fn new(name: &str, value: &str, line: usize, source: Source) -> Self {
        Entry {
            name: name.to_owned(),
            value: value.to_owned(),
            line,
            source,
            is_default: false,
        }
    }

    /// Returns `FILE:LINE`.
    pub(super) fn place(&self, file: &str) -> String {
        format!("{file}:{}", self.line)
    }

    /// Returns an error about its line in `file`.
    pub(super) fn error(&self, file: &str, message: &str, help: &str) -> LoadError {
        error_at(&self.place(file), message, help)
    }

    /// Whether the value is missing, or is a placeholder of a config provider or a template, such as `${env:ID}`.
    pub(super) fn is_placeholder(&self) -> bool {
        self.value.is_empty() || self.value.contains(['$', '{', '<']) || self.value.starts_with('%')
    }

    /// Fails if `owner` refuses the value for its setting `name`. A placeholder passes, but a missing value does not.
    pub(super) fn check(&self, owner: &str, name: &str, file: &str) -> Result<(), LoadError> {
        let is_filled_later = self.is_placeholder() && !self.value.is_empty();
        match Accepted::of(owner, name) {
            Some(accepted) if !accepted.contains(&self.value) && !is_filled_later => {
                Err(self.invalid(file, name, accepted.to_string()))
            }
            _ => Ok(()),
        }
    }

    /// Returns the error for a value that `key` does not accept. It does not quote the value, which may be a secret.
    pub(super) fn invalid(&self, file: &str, key: &str, accepted: String) -> LoadError {
        let help = match self.value.as_str() {
            "" => Some("give it a value, or remove the line"),
            _ if self.is_placeholder() => Some("replace its placeholder with the value"),
            text if !text.is_ascii() => {
                Some("remove each character outside ASCII, such as a no-break space")
            }
            text if text.contains('#') => Some("put the comment into a line of its own"),
            text if text.contains(['"', '\'']) => Some("remove the quotes"),
            _ => None,
        };
        let message = "has a value that is not accepted";
        let mut error = LoadError::in_file(&self.place(file), message, help.map(str::to_owned));
        key.clone_into(&mut error.key);
        error.accepted = Some(accepted);
        error
    }
}

/// Returns an error about a `place`, which is `FILE` or `FILE:LINE`.
pub(super) fn error_at(place: &str, message: &str, help: &str) -> LoadError {
    LoadError::in_file(place, message, Some(help.to_owned()))
}

/// Where a value comes from. A later source takes precedence (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// The files lack the setting.
    Absent,
    /// The user has written it into a file.
    Written,
    /// A node or a client has logged it.
    Logged,
    /// `kafka-configs` has printed it for a running broker, and it is not dynamic.
    Described,
    /// An operator has set it for all running brokers.
    DynamicForCluster,
    /// An operator has set it for one running broker.
    DynamicForBroker,
}

impl Source {
    pub(super) fn is_dynamic(self) -> bool {
        self >= Source::DynamicForCluster
    }
}
