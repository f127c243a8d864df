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

use itertools::Itertools;

use super::java::{Entry, Source};
use super::{BROKER, split_client};
use crate::kafka::is_setting;

/// The classes that log the settings of an owner. Other classes log blocks too, such as `AdminClientConfig`.
const LOGGING_CLASSES: [(&str, &str); 3] = [
    ("KafkaConfig", BROKER),
    ("ProducerConfig", "producer"),
    ("ConsumerConfig", "consumer"),
];

/// The text between the name of the class and its settings.
const BLOCK_MARK: &str = "Config values:";

/// rsyslog replaces a tab by this text.
const SYSLOG_TAB: &str = "#011";

/// The most blocks whose lines can be mixed. It bounds the time for each line.
const OPEN_BLOCKS_MAX: usize = 32;

/// The settings that tell the nodes or clients of one log apart.
const ID_NAMES: [&str; 3] = ["node.id", "broker.id", "client.id"];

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
    /// `broker`, `producer` or `consumer`; `None` if the user has pasted the values without their heading.
    pub owner: Option<&'static str>,
    /// The release of Kafka that the log names, and the number of that line.
    pub release: Option<(String, usize)>,
    /// The broker in a heading of `kafka-configs`.
    pub broker: Option<i32>,
    /// Whether `kafka-configs` has printed it. Only then can it be empty, for a broker without dynamic settings.
    pub is_described: bool,
    /// Whether a broker's log also has the settings of clients, which are left out.
    pub omits_clients: bool,
    /// The settings whose values Kafka has hidden. Their entries have no value.
    pub hidden: Vec<Entry>,
}

/// The reason why the output of `kafka-configs` is refused.
pub(super) enum Refusal {
    AboutTopic,
    /// It is about a user, a client, a group or a logger.
    AboutOthers,
    /// The line with this number has a setting in another form, as that of `kafka-configs --zookeeper`.
    OtherForm(usize),
}

/// Returns the sections of a dump; none if the text is no dump.
///
/// # Errors
/// If the text is the output of `kafka-configs`, but not about brokers or in an unknown form.
pub(super) fn sections(text: &str) -> Result<Vec<Section>, Refusal> {
    // One file can have a log and the output of a command.
    let mut sections = logged_sections(text);
    sections.extend(described_sections(text)?);
    if sections.is_empty() {
        sections.extend(pasted_values(text));
    }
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

    /// Adds a setting that Kafka has logged. `null` means that it is not set.
    fn add_logged(&mut self, name: &str, value: &str, line: usize) {
        let entry = |value: &str| Entry::new(name, value, line, Source::Dumped);
        match value {
            "null" => {}
            "[hidden]" => self.add_hidden(entry("")),
            _ => {
                let list = value
                    .strip_prefix('[')
                    .and_then(|rest| rest.strip_suffix(']'));
                let plain = match list {
                    Some(elements) => elements.split(", ").join(","),
                    None => value.trim_start_matches("class ").to_owned(),
                };
                self.entries.push(entry(&plain));
            }
        }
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

/// A line such as `kafka-1 | \tacks = -1`.
struct LoggedSetting<'a> {
    /// The text before the name: the prefix of a log collector, and Kafka's tab.
    prefix: &'a str,
    name: &'a str,
    value: &'a str,
}

impl<'a> LoggedSetting<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        // An editor may have removed the space before an empty value.
        let (start, value) = match line.split_once(" = ") {
            Some(parts) => parts,
            None => (line.trim_end().strip_suffix(" =")?, ""),
        };
        let last_word = start.rsplit([' ', '\t']).next()?;
        let name = last_word.trim_start_matches(SYSLOG_TAB);
        is_name(name).then(|| LoggedSetting {
            prefix: &start[..start.len() - name.len()],
            name,
            value: value.trim(),
        })
    }

    /// Whether the name is indented. A paste may have turned Kafka's tab into spaces.
    fn is_indented(&self) -> bool {
        ["\t", "  ", SYSLOG_TAB]
            .iter()
            .any(|indent| self.prefix.ends_with(indent))
    }
}

/// Returns the lines of a log with their numbers. JSON, syslog and some pastes have a whole block in one line, which
/// is split.
fn numbered_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines()).flat_map(|(number, line)| {
        let (_, block) = line.split_once(BLOCK_MARK).unwrap_or_default();
        let separators = ["\\n\\t", "#012#011", "\t"];
        let separator = separators.into_iter().find(|mark| block.contains(mark));

        // The last setting is followed by the name of the logger, or by the other fields of a JSON record.
        let parts = line.split(separator.unwrap_or("\n")).map(move |part| {
            let ends = ["\\n", "#012", " (org.apache.kafka.", " (kafka."];
            let end = ends.iter().filter_map(|end| part.find(end)).min();
            &part[..end.filter(|_| separator.is_some()).unwrap_or(part.len())]
        });
        parts.map(move |part| (number, part))
    })
}

/// Returns each block of settings in a log, and the release that the log names last.
fn logged_blocks(text: &str) -> (Vec<Section>, Option<(String, usize)>) {
    // Each heading with its block. A class that isrlab does not simulate has none.
    let mut blocks: Vec<(&str, Option<Section>)> = Vec::new();
    let mut follows_block = false;
    let mut release = None;

    for (number, line) in numbered_lines(text) {
        // A properties file can quote a heading in a comment.
        if line.trim().is_empty() || line.trim_start().starts_with(['#', '!']) {
            continue;
        }

        if line.contains(BLOCK_MARK) {
            let owner = logging_owner(line);
            let dump = Dump {
                owner,
                ..Dump::default()
            };
            blocks.push((line, owner.map(|_| Section::of_dump(dump))));
            follows_block = true;
            continue;
        }

        // A collector can put lines of other programs into a block.
        let setting = LoggedSetting::parse(line);
        let setting = setting.filter(|setting| follows_block || setting.is_indented());
        follows_block = setting.is_some();
        let Some(setting) = setting else {
            release = logged_release(line).map(|text| (text, number)).or(release);
            continue;
        };

        // It can also mix the blocks of several brokers. Its prefix then says whose line this is.
        let writer = setting.prefix.trim();
        let recent = blocks.len().saturating_sub(OPEN_BLOCKS_MAX);
        let open = &mut blocks[recent..];
        let own = open
            .iter()
            .rposition(|(heading, _)| heading.starts_with(writer));
        let index = own.unwrap_or(open.len().saturating_sub(1));
        if let Some((_, Some(block))) = open.get_mut(index) {
            block.add_logged(setting.name, setting.value, number);
        }
    }

    let blocks = blocks.into_iter().filter_map(|(_, block)| block);
    (blocks.collect(), release)
}

/// Returns the latest block of each broker in a log, or else the latest block of each client.
fn logged_sections(text: &str) -> Vec<Section> {
    let (mut blocks, release) = logged_blocks(text);
    let block_count = blocks.len();

    // The clients in a broker's log are those of its plugins, such as a reporter of metrics.
    let owner = |block: &Section| block.dump.as_ref()?.owner;
    if blocks.iter().any(|block| owner(block) == Some(BROKER)) {
        blocks.retain(|block| owner(block) == Some(BROKER));
    }
    let omits_clients = blocks.len() < block_count;

    // A broker logs its settings again after each dynamic change.
    let identity = |block: &Section| {
        let ids = ID_NAMES.map(|name| block.value(name).map(str::to_owned));
        (owner(block), ids)
    };
    let mut latest = blocks.into_iter().rev().unique_by(identity).collect_vec();
    latest.reverse();
    for dump in latest.iter_mut().filter_map(|block| block.dump.as_mut()) {
        dump.release.clone_from(&release);
        dump.omits_clients = omits_clients;
    }
    latest
}

/// Returns the owner of the block that starts in this line; `None` if isrlab simulates no such owner.
fn logging_owner(heading: &str) -> Option<&'static str> {
    let (start, _) = heading.split_once(BLOCK_MARK)?;
    let class_start = start.rsplit(|c: char| !c.is_ascii_alphanumeric()).next()?;
    let class = format!("{class_start}Config");
    let (_, owner) = LOGGING_CLASSES.iter().find(|(name, _)| *name == class)?;
    Some(owner)
}

/// Parses `Kafka version: 3.9.1`. Before Kafka 2.2, a space precedes the colon.
fn logged_release(line: &str) -> Option<String> {
    let (_, rest) = line.split_once("Kafka version")?;
    let text = rest
        .trim_start_matches([' ', ':'])
        .split([' ', '"'])
        .next()?;
    Some(text.to_owned())
}

/// Reads a logged block without its heading; `None` if the text can also be an ordinary properties file.
fn pasted_values(text: &str) -> Option<Section> {
    let is_logger = |line: &str| line.trim().starts_with('(');
    let lines = (1..).zip(text.lines());
    let lines = lines.filter(|(_, line)| !line.trim().is_empty() && !is_logger(line));

    let parse = |(number, line)| Some((number, LoggedSetting::parse(line)?));
    let settings: Vec<_> = lines.map(parse).collect::<Option<_>>()?;

    // Kafka sorts the names, and gives them no prefix. It indents each, but a paste may have lost that.
    let names = settings.iter().map(|(_, setting)| setting.name);
    let has_prefix = |name: &str| split_client(name).is_some() && !is_setting(name);
    let is_written_by_hand = !names.clone().is_sorted() || names.clone().any(has_prefix);
    let has_dumped_value = settings
        .iter()
        .any(|(_, setting)| setting.value == "null" || setting.value.starts_with('['));
    let has_tabs = settings.iter().all(|(_, setting)| setting.prefix == "\t");
    let has_other_text = settings
        .iter()
        .any(|(_, setting)| !setting.prefix.trim().is_empty());
    if settings.is_empty()
        || has_other_text
        || !(has_dumped_value || (has_tabs && !is_written_by_hand))
    {
        return None;
    }

    let mut section = Section::of_dump(Dump::default());
    for (number, setting) in settings {
        section.add_logged(setting.name, setting.value, number);
    }
    Some(section)
}

/// Returns a section for each broker in the output of `kafka-configs --describe`, and one for the cluster's defaults.
fn described_sections(text: &str) -> Result<Vec<Section>, Refusal> {
    let section_of = |broker| {
        Section::of_dump(Dump {
            owner: Some(BROKER),
            broker,
            is_described: true,
            ..Dump::default()
        })
    };

    let mut sections = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        if let Some(entity) = described_entity(line) {
            sections.push(section_of(broker_in(entity)?));
            if line.contains('=') {
                return Err(Refusal::OtherForm(number));
            }
        } else if let Some(setting) = DescribedSetting::parse(line) {
            if setting.synonyms.starts_with("DYNAMIC_TOPIC_CONFIG") {
                return Err(Refusal::AboutTopic);
            }
            // The user may have pasted the settings without their heading.
            if sections.is_empty() {
                sections.push(section_of(None));
            }
            setting.add_to(sections.last_mut().expect("there is a section"), number);
        } else if !sections.is_empty()
            && line
                .split_once('=')
                .is_some_and(|(name, _)| is_setting(name.trim_start()))
        {
            return Err(Refusal::OtherForm(number));
        }
    }
    Ok(sections)
}

/// Returns `broker 1` for the heading `All configs for broker 1 are:`.
fn described_entity(line: &str) -> Option<&str> {
    let starts = [
        "All configs",
        "Dynamic configs",
        "Default configs",
        "Configs",
    ];
    let rest = starts.iter().find_map(|start| line.strip_prefix(start))?;
    let (entity, _) = rest.strip_prefix(" for ")?.split_once(" are")?;
    Some(entity)
}

/// Returns the id in an entity such as `broker 1`; `None` for the defaults of all brokers.
fn broker_in(entity: &str) -> Result<Option<i32>, Refusal> {
    let mut words = entity.split(' ');
    match words.next() {
        Some("broker" | "brokers") => Ok(words.next().and_then(|id| id.parse().ok())),
        Some("topic" | "topics") => Err(Refusal::AboutTopic),
        _ => Err(Refusal::AboutOthers),
    }
}

/// A line such as `a=3 sensitive=false synonyms={STATIC_BROKER_CONFIG:a=3, DEFAULT_CONFIG:a=1}`.
struct DescribedSetting<'a> {
    name: &'a str,
    value: &'a str,
    is_sensitive: bool,
    /// The values from all sources, without the opening brace. The first one takes effect.
    synonyms: &'a str,
}

impl<'a> DescribedSetting<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (start, synonyms) = line.trim().split_once(" synonyms={")?;
        let (setting, sensitive) = start.rsplit_once(" sensitive=")?;
        let (name, value) = setting.split_once('=')?;
        is_name(name).then_some(DescribedSetting {
            name,
            value,
            is_sensitive: sensitive != "false",
            synonyms,
        })
    }

    fn add_to(&self, section: &mut Section, line: usize) {
        let source = match self.synonyms.split(':').next() {
            Some("DYNAMIC_BROKER_CONFIG") => Source::DynamicForBroker,
            Some("DYNAMIC_DEFAULT_BROKER_CONFIG") => Source::DynamicForCluster,
            Some("DEFAULT_CONFIG") => Source::Default,
            _ => Source::Dumped,
        };

        // A sensitive setting is always shown as `null`. Only its synonyms say whether it is set.
        let is_set = self.synonyms != "}" && source != Source::Default;
        if self.is_sensitive && is_set {
            section.add_hidden(Entry::new(self.name, "", line, source));
        } else if !self.is_sensitive && self.value != "null" {
            let entry = Entry::new(self.name, self.value, line, source);
            section.entries.push(entry);
        }
    }
}

/// Marks each entry for which another section has a dynamic value that takes precedence (KIP-226).
pub(super) fn mark_replaced(sections: &mut [&mut Section]) {
    let mut dynamic = Vec::new();
    for section in sections.iter() {
        let entries = section.entries.iter();
        let entries = entries.filter(|entry| entry.source.is_dynamic());
        dynamic.extend(entries.map(|entry| (section.node_id(), entry.name.clone(), entry.source)));
    }

    for section in sections {
        let own_id = section.node_id();
        let owner = section.dump.as_ref().and_then(|dump| dump.owner);
        if owner.is_some_and(|owner| owner != BROKER) {
            continue;
        }

        for entry in &mut section.entries {
            entry.is_replaced = dynamic.iter().any(|(id, name, source)| {
                let is_for_other_broker = *source == Source::DynamicForBroker
                    && id.zip(own_id).is_some_and(|(id, own_id)| id != own_id);
                *name == entry.name && *source > entry.source && !is_for_other_broker
            });
        }
    }
}
