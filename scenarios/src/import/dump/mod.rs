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

use super::java::Entry;
use super::names::{is_known, setting_name};
use crate::kafka::is_not_simulated;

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
    /// `broker`, `producer` or `consumer`; `None` if the user has pasted the values without their heading.
    pub owner: Option<&'static str>,
    /// The release of Kafka that the log names, and the number of that line.
    pub release: Option<(String, usize)>,
    /// What the log says about the ELR, and the number of that line.
    pub elr: Option<(LoggedElr, usize)>,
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
#[derive(Clone, Copy, Default, PartialEq, Eq)]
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

/// A log line about the eligible leader replicas (ELR, KIP-966).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoggedElr {
    /// A controller has logged the feature level 1.
    Enabled,
    /// A controller has logged the feature level 0.
    Disabled,
    /// A node has logged a `metadata.version` with which the ELR is off, unless an operator has enabled it.
    OffByDefault,
}

/// The reason why a dump is refused, with the number of a line.
pub(super) enum Refusal {
    /// The output of `kafka-configs` is about a topic.
    AboutTopic,
    /// It is about a user, a client, a group or a logger.
    AboutOthers(usize),
    /// It has a setting in another form, such as the form of `kafka-configs --zookeeper`.
    OtherForm(usize),
    /// The heading `All configs` has no settings.
    Empty(usize),
    /// A logged block, or the list of all settings, ends before the last setting that isrlab needs.
    CutOff(usize),
    /// A logged block has two values for a setting.
    Interleaved(usize),
    /// A logged setting follows the end of a block.
    OutsideBlock(usize),
    /// The file also has a Java property, which the dump does not confirm.
    BesideDump(usize),
}

/// Returns the sections of a dump; none if the text is no dump.
///
/// # Errors
/// If the dump is damaged, or is an output of `kafka-configs` that is not about brokers or has an unknown form.
pub(super) fn sections(text: &str) -> Result<Vec<Section>, Refusal> {
    // One file can have a log and the output of a command.
    let log = logged::Log::parse(text);
    let mut sections = log.latest_sections()?;
    sections.extend(described::sections(text)?);
    if sections.is_empty() {
        return Ok(logged::pasted_values(text).into_iter().collect());
    }

    // A container may print its properties before Kafka starts. They lose nothing if Kafka has logged them too.
    for (number, line) in (1..).zip(text.lines()) {
        if let Some((name, value)) = simulated_property(line)
            && !log.has_value(&name, value)
        {
            return Err(Refusal::BesideDump(number));
        }
    }
    Ok(sections)
}

/// Parses a line that sets a simulated setting in a properties file. Its value has no placeholder.
fn simulated_property(line: &str) -> Option<(String, &str)> {
    // A logged setting is indented too, but has spaces around its `=`.
    let line = if line.contains(" =") {
        line
    } else {
        line.trim_start()
    };
    let (name, value) = line.split_once(['=', ':'])?;
    let name = setting_name(name.trim_start_matches("export ").trim_end());
    let is_simulated = is_known(&name) && !is_not_simulated(&name);
    let is_described = value.contains(" synonyms={");
    (is_simulated && !is_described && !value.contains("${")).then(|| (name, value.trim()))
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

    /// Returns the value of a setting; `None` if it is not set.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let entry = self.entries.iter().rfind(|entry| entry.name == name)?;
        Some(&entry.value)
    }

    /// Returns the id of the broker or controller that the section is about, if it says that.
    pub(super) fn node_id(&self) -> Option<i32> {
        let in_heading = self.dump.as_ref().and_then(|dump| dump.broker);
        // An id of -1 means that the other name has it, or that Kafka generates one.
        let ids = ["node.id", "broker.id"].map(|name| self.value(name)?.parse().ok());
        in_heading.or(ids.into_iter().flatten().find(|&id| id >= 0))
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
