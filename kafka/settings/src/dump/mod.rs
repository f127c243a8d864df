//! Parses the settings that Kafka itself prints.
//!
//! A *dump* has one of two forms. Each broker and Java client logs all its settings when it starts
//! (`AbstractConfig.logAll`), and `kafka-configs --describe` prints those of running brokers:
//!
//! ```text
//! [2026-03-02 09:00:00,100] INFO ProducerConfig values:
//!     acks = -1
//!     transactional.id = null
//!
//! Dynamic configs for broker 1 are:
//!   num.replica.fetchers=3 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:num.replica.fetchers=3}
//! ```
//!
//! Unlike a properties file, a dump also lists the settings that nobody has written. `defaults.rs` finds those.

mod described;
mod logged;

use super::entry::Entry;
use isrlab_protocol::profile::MetadataVersion;

/// The settings of one broker or client in a file.
#[derive(Clone, Default)]
pub(super) struct Section {
    /// The settings that have a value. Lists have the form of a properties file.
    pub entries: Vec<Entry>,
    /// `None` for a properties file.
    pub dump: Option<Dump>,
}

/// What a dump says beside its settings.
#[derive(Clone, Default)]
pub(super) struct Dump {
    pub kind: DumpKind,
    /// `broker`, `producer` or `consumer`.
    pub owner: &'static str,
    /// The release of Kafka that the log names, and the number of that line.
    pub release: Option<(String, usize)>,
    /// Whether a controller has logged that the ELR is enabled or disabled, and the number of that line.
    pub has_elr: Option<(bool, usize)>,
    /// The latest `metadata.version` in the log, and the number of that line.
    pub metadata_version: Option<(MetadataVersion, usize)>,
    /// The broker in a heading of `kafka-configs`.
    pub broker: Option<i32>,
    /// Whether a broker's log also has the settings of clients, which are left out.
    pub omits_clients: bool,
    /// The settings whose values Kafka has hidden. Their entries have no value.
    pub hidden: Vec<Entry>,
    /// The settings that Kafka has printed as `null`. Their entries have no value.
    pub unset: Vec<Entry>,
}

/// The settings that a dump lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum DumpKind {
    /// All settings of a node or a client, from its log.
    #[default]
    Logged,
    /// All settings of a broker, from `kafka-configs --describe --all`.
    All,
    /// The dynamic settings of one broker. The list may be empty.
    Dynamic,
    /// The dynamic defaults of the cluster. The list may be empty.
    ClusterDefaults,
}

/// The reason why a dump is refused, with the number of a line.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("looks like the settings of a topic")]
    AboutTopic,
    #[error("describes no brokers")]
    AboutOthers(usize),
    #[error("has a setting in a form that isrlab does not read")]
    OtherForm(usize),
    #[error("has no settings below it, but a broker has hundreds")]
    Empty(usize),
    #[error("starts a block of settings that is cut off, or that another block interrupts")]
    CutOff(usize),
    #[error("gives a second value to a setting, so the blocks of two logs are mixed")]
    Interleaved(usize),
    #[error("is part of a block that lacks its heading, or that is mixed with another block")]
    OutsideBlock(usize),
    #[error("changes the encoding of the log, so later settings cannot be read")]
    MixedEncodings(usize),
}

/// Returns the sections of a dump; none if the text is no dump.
///
/// # Errors
/// If the dump is damaged, or is an output of `kafka-configs` that is not about brokers or has an unknown form.
pub(super) fn sections(text: &str) -> Result<Vec<Section>, Refusal> {
    // One file can have a log and the output of a command.
    let mut sections = logged::sections(text)?;
    let has_log = !sections.is_empty();
    sections.extend(described::sections(text, has_log)?);
    Ok(sections)
}

/// Whether a text is a dump, of any owner.
pub(crate) fn is_dump(text: &str) -> bool {
    !sections(text).is_ok_and(|sections| sections.is_empty())
}

impl Section {
    fn of_dump(dump: Dump) -> Self {
        Section {
            entries: Vec::new(),
            dump: Some(dump),
        }
    }

    /// Returns the entry of a setting that is in force; `None` if it is not set.
    pub(super) fn entry(&self, name: &str) -> Option<&Entry> {
        self.entries.iter().rfind(|entry| entry.name == name)
    }

    /// Returns the value of a setting; `None` if it is not set.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        Some(&self.entry(name)?.value)
    }

    fn add_hidden(&mut self, entry: Entry) {
        self.dump.get_or_insert_default().hidden.push(entry);
    }
}

/// Whether a text can be the name of a setting. This keeps other lines of a log out of the settings.
fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    !text.is_empty() && text.chars().all(is_allowed)
}
