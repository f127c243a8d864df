//! Finds the blocks of settings in a log.
//!
//! A *block* has a heading such as `KafkaConfig values:`, and then a line for each setting. In Kafka's default layout,
//! a *closing line* with the name of the logger follows. A log collector may put a *prefix* before each line.

use std::collections::BTreeMap;

use isrlab_protocol::profile::MetadataVersion;
use isrlab_scenarios::importer::{BROKER, is_setting};
use itertools::Itertools;

use super::{Dump, Refusal, Section, is_name};
use crate::entry::{Entry, Source};
use crate::kafka::ELR;

/// The classes that log the settings of an owner. Other classes log blocks too, such as `AdminClientConfig`.
const LOGGING_CLASSES: [(&str, &str); 3] = [
    ("KafkaConfig", BROKER),
    ("ProducerConfig", "producer"),
    ("ConsumerConfig", "consumer"),
];

/// The text between the name of the class and its settings.
const BLOCK_MARK: &str = "Config values:";

/// The most blocks whose lines can be mixed. It bounds the time for each line.
const OPEN_BLOCKS_MAX: usize = 32;

/// The settings that tell the nodes or clients of one log apart.
const ID_NAMES: [&str; 3] = ["node.id", "broker.id", "client.id"];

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
        let name = start.rsplit([' ', '\t']).next()?;
        is_name(name).then(|| LoggedSetting {
            prefix: &start[..start.len() - name.len()],
            name,
            value: value.trim(),
        })
    }

    /// Whether the name is indented. A paste may have turned Kafka's tab into spaces.
    fn is_indented(&self) -> bool {
        self.prefix.ends_with('\t') || self.prefix.ends_with("  ")
    }
}

/// The lines of one block, of any class.
#[derive(Default)]
struct Block<'a> {
    heading: &'a str,
    /// `None` if isrlab simulates nothing of its class.
    owner: Option<&'static str>,
    /// The number of the heading's line.
    line: usize,
    /// Each setting with the number of its line.
    settings: BTreeMap<&'a str, (&'a str, usize)>,
    /// The prefix of the first setting.
    prefix: Option<&'a str>,
    /// The number of the first line that gives a setting a second value.
    conflict: Option<usize>,
    /// The release in the latest line of the same process, and the number of that line.
    release: Option<(String, usize)>,
    /// Whether the settings are in the line of the heading.
    is_one_line: bool,
    /// Whether a closing line follows the last setting.
    is_closed: bool,
    /// Whether another message follows the last setting.
    is_followed: bool,
}

impl<'a> Block<'a> {
    /// Whether a line that looks like a setting belongs to the block. Another program's line can look like that too.
    fn takes(&self, setting: &LoggedSetting<'_>) -> bool {
        // Some collectors remove Kafka's tab.
        let has_own_prefix = match self.prefix {
            Some(prefix) => !self.is_closed && is_same_prefix(prefix, setting.prefix),
            None => !self.is_followed,
        };
        setting.is_indented() || has_own_prefix
    }

    fn add_setting(&mut self, setting: &LoggedSetting<'a>, line: usize) {
        let earlier = self.settings.insert(setting.name, (setting.value, line));
        if earlier.is_some_and(|(value, _)| value != setting.value) && is_setting(setting.name) {
            self.conflict.get_or_insert(line);
        }
        self.prefix.get_or_insert(setting.prefix);
        self.is_one_line = line == self.line;
        self.is_closed = false;
        self.is_followed = false;
    }

    /// Notes a line that is no setting.
    fn add_other(&mut self, line: &str) {
        let logger = line.trim_end().strip_suffix(')');
        let before_logger = logger.and_then(|text| text.rsplit_once('('));
        self.is_closed |= before_logger
            .zip(self.prefix)
            .is_some_and(|((start, _), prefix)| is_same_prefix(start, prefix));

        // The end of a file can leave a part of a setting, and grep prints `--` after a match.
        let is_fragment = line.contains('\t') || is_name(line.trim());
        // Some logs end each message with its logger, such as `(kafka.server.KafkaConfig)`. In those logs, only the
        // closing line shows that the block is complete. So a later message with a logger does not count.
        self.is_followed |= !is_fragment && !self.is_one_line && logger.is_none();
    }

    fn value(&self, name: &str) -> Option<&'a str> {
        let &(value, _) = self.settings.get(name)?;
        Some(value)
    }

    /// Whether the block goes on to the last setting that isrlab needs from its `owner`. Kafka sorts the names.
    fn reaches_last_setting(&self, owner: &str) -> bool {
        // Kafka 4.0 removed both ZooKeeper and the version of the protocol.
        let has_roles = self
            .value("process.roles")
            .is_some_and(|roles| roles != "[]");
        let has_zookeeper = !has_roles && self.value("inter.broker.protocol.version").is_some();
        let needed = match owner {
            BROKER if has_zookeeper => "zookeeper.session.timeout.ms",
            BROKER => "unclean.leader.election.enable",
            "producer" => "transactional.id",
            _ => "socket.connection.setup.timeout.ms",
        };
        self.settings.keys().next_back() >= Some(&needed)
    }

    fn section(&self, dump: Dump) -> Section {
        let mut section = Section::of_dump(dump);
        let in_order = self.settings.iter().sorted_by_key(|(_, (_, line))| line);
        for (name, &(value, line)) in in_order {
            add_logged(&mut section, name, value, line);
        }
        section
    }
}

/// Whether two prefixes differ only in their times and in spaces.
fn is_same_prefix(first: &str, second: &str) -> bool {
    let is_fixed = |c: &char| !c.is_ascii_digit() && !c.is_whitespace();
    first
        .chars()
        .filter(is_fixed)
        .eq(second.chars().filter(is_fixed))
}

/// Returns the latest block of each node, or else the latest block of each client.
///
/// # Errors
/// If one of those blocks is cut off, or has the lines of another block, or if the encoding changes.
pub(super) fn sections(text: &str) -> Result<Vec<Section>, Refusal> {
    let mut lines = Vec::new();
    let mut garbled = None;
    let unwrapped = isrlab_logs::unwrap_lines(&mut text.as_bytes(), &mut |line| {
        if line.garbled_lines() > 0 {
            garbled.get_or_insert(line.number as usize);
        }
        // The name of the process stays as a prefix, because it tells mixed blocks apart.
        let separator = if line.process.is_empty() { "" } else { " | " };
        let text = [line.process, separator, line.text].concat();
        lines.push((line.number as usize, text));
        Ok(())
    });
    // Only a line of 1 GiB fails, and a file with settings is much smaller.
    unwrapped.map_err(|_| Refusal::CutOff(1))?;

    // The unreadable part of a log may have later settings.
    let has_time =
        |(_, text): &(_, String)| !text.starts_with('#') && isrlab_logs::parse_time(text).is_some();
    if let Some(line) = garbled.filter(|_| lines.iter().any(has_time)) {
        return Err(Refusal::MixedEncodings(line));
    }
    Log::parse(&lines).latest_sections()
}

/// The blocks of a log, and the latest facts in its other lines.
#[derive(Default)]
struct Log<'a> {
    blocks: Vec<Block<'a>>,
    /// The number of the latest line with a setting that follows a closing line, and so lacks its heading.
    stray_line: Option<usize>,
    release: Option<(String, usize)>,
    has_elr: Option<(bool, usize)>,
    metadata_version: Option<(MetadataVersion, usize)>,
}

impl<'a> Log<'a> {
    fn parse(lines: &'a [(usize, String)]) -> Self {
        let mut log = Log::default();
        for (number, line) in split_blocks(lines) {
            // A properties file can quote a heading in a comment.
            if line.trim().is_empty() || line.trim_start().starts_with(['#', '!']) {
                continue;
            }

            if line.contains(BLOCK_MARK) || line.trim_end().ends_with(" values:") {
                log.blocks.push(Block {
                    heading: line,
                    owner: logging_owner(line),
                    line: number,
                    ..Block::default()
                });
                continue;
            }

            if let Some(block) = log.block_of(line, |_| true) {
                let setting = LoggedSetting::parse(line).filter(|setting| block.takes(setting));
                let is_stray = block.is_closed
                    && setting
                        .as_ref()
                        .is_some_and(|setting| is_setting(setting.name));
                match setting {
                    Some(setting) => block.add_setting(&setting, number),
                    None => block.add_other(line),
                }
                if is_stray {
                    log.stray_line = Some(number);
                }
            }
            log.add_facts(line, number);
        }
        log
    }

    /// Returns the latest of the `wanted` blocks of the process that wrote a line.
    ///
    /// A collector can mix the lines of several processes. Its prefix then says whose line this is.
    fn block_of(&mut self, line: &str, wanted: fn(&Block<'_>) -> bool) -> Option<&mut Block<'a>> {
        let common_length = |block: &&mut Block<'_>| {
            let pairs = block.heading.bytes().zip(line.bytes());
            pairs.take_while(|(first, second)| first == second).count()
        };
        let recent = self.blocks.len().saturating_sub(OPEN_BLOCKS_MAX);
        // Of equal elements, this returns the last.
        let blocks = self.blocks[recent..].iter_mut();
        blocks
            .filter(|block| wanted(block))
            .max_by_key(common_length)
    }

    fn add_facts(&mut self, line: &str, number: usize) {
        if let Some(release) = isrlab_logs::logged_version(line).map(str::to_owned) {
            self.release = Some((release.clone(), number));
            if let Some(block) = self.block_of(line, |block| block.owner.is_some()) {
                block.release = Some((release, number));
            }
        } else if let Some(has_elr) = logged_elr(line) {
            self.has_elr = Some((has_elr, number));
        }
        if let Some(version) = logged_metadata_version(line) {
            self.metadata_version = Some((version, number));
        }
    }

    fn latest_sections(&self) -> Result<Vec<Section>, Refusal> {
        let owned = self
            .blocks
            .iter()
            .filter_map(|block| Some((block.owner?, block)));
        let mut blocks = owned.collect_vec();
        let block_count = blocks.len();

        // The clients in a broker's log are those of its plugins, such as a reporter of metrics.
        if blocks.iter().any(|&(owner, _)| owner == BROKER) {
            blocks.retain(|&(owner, _)| owner == BROKER);
        }
        let omits_clients = blocks.len() < block_count;

        // A node logs its settings again after each dynamic change.
        let identity = |&(owner, block): &(&'static str, &Block<'a>)| {
            (owner, ID_NAMES.map(|name| block.value(name)))
        };
        let latest = blocks.iter().rev().copied().unique_by(identity);

        // The nodes of one log can have different releases. With one node, the last line has its release.
        let with_release = blocks
            .iter()
            .filter_map(|pair| Some((identity(pair), pair.1.release.as_ref()?)));
        let mut releases: BTreeMap<_, _> = with_release.collect();
        if latest.clone().count() == 1 {
            releases.clear();
        }

        let mut sections = Vec::new();
        for (owner, block) in latest {
            self.check_whole(owner, block)?;
            let release = releases.get(&identity(&(owner, block))).copied();
            sections.push(block.section(Dump {
                owner,
                release: release.or(self.release.as_ref()).cloned(),
                has_elr: self.has_elr,
                metadata_version: self.metadata_version,
                omits_clients,
                ..Dump::default()
            }));
        }
        sections.reverse();
        Ok(sections)
    }

    /// Fails if a block may lack a setting that isrlab needs, or has a setting of another block.
    fn check_whole(&self, owner: &str, block: &Block<'a>) -> Result<(), Refusal> {
        if let Some(line) = block.conflict {
            return Err(Refusal::Interleaved(line));
        }
        if let Some(line) = self.stray_line.filter(|&line| line > block.line) {
            return Err(Refusal::OutsideBlock(line));
        }

        // A later block could have taken the remaining settings.
        let is_last = self
            .blocks
            .last()
            .is_some_and(|last| std::ptr::eq(last, block));
        let has_ended = block.is_closed || (block.is_followed && is_last);
        if has_ended || block.reaches_last_setting(owner) {
            Ok(())
        } else {
            Err(Refusal::CutOff(block.line))
        }
    }
}

/// Adds a setting that Kafka has logged. `null` means that it is not set.
fn add_logged(section: &mut Section, name: &str, value: &str, line: usize) {
    let entry = |value: &str| Entry::new(name, value, line, Source::Logged);
    match value {
        "null" => section.dump.get_or_insert_default().unset.push(entry("")),
        "[hidden]" => section.add_hidden(entry("")),
        _ => {
            let list = value
                .strip_prefix('[')
                .and_then(|rest| rest.strip_suffix(']'));
            let plain = match list {
                Some(elements) => elements.split(", ").join(","),
                None => value.trim_start_matches("class ").to_owned(),
            };
            section.entries.push(entry(&plain));
        }
    }
}

/// Returns the lines of a log with their numbers. A paste can have a whole block in one line, which is split at its tabs.
fn split_blocks(lines: &[(usize, String)]) -> impl Iterator<Item = (usize, &str)> {
    lines.iter().flat_map(|&(number, ref line)| {
        let (_, block) = line.split_once(BLOCK_MARK).unwrap_or_default();
        let Some((_, last)) = block.rsplit_once('\t') else {
            return vec![(number, line.as_str())];
        };

        // The name of the logger follows the last setting, unless a collector has cut the line off.
        let loggers = [" (org.apache.kafka.", " (kafka."];
        let logger = loggers.iter().filter_map(|mark| last.find(mark)).min();
        let end = line.len() - logger.map_or(0, |at| last.len() - at);
        let parts = line[..end].split('\t').chain(logger.map(|_| " (Config)"));
        parts.map(|part| (number, part)).collect()
    })
}

/// Returns the owner of the block that starts in this line; `None` if isrlab simulates no such owner.
fn logging_owner(heading: &str) -> Option<&'static str> {
    let (start, _) = heading.split_once(BLOCK_MARK)?;
    let class_start = start.rsplit(|c: char| !c.is_ascii_alphanumeric()).next()?;
    let class = format!("{class_start}Config");
    let (_, owner) = LOGGING_CLASSES.iter().find(|(name, _)| *name == class)?;
    Some(owner)
}

/// Parses whether the ELR is enabled, as a controller logs it (`FeaturesPublisher`, `FeatureControlManager`).
fn logged_elr(line: &str) -> Option<bool> {
    if let Some(levels) = finalized_features(line) {
        // The list omits a feature with the level 0.
        return Some(levels.contains(&format!("{ELR}=1")));
    }
    let (_, change) = line.split_once("Replayed a FeatureLevelRecord ")?;
    let (_, level) = change.split_once(ELR)?;
    Some(level.starts_with(" to 1"))
}

/// Returns the rest of a controller's line from its list of feature levels on.
fn finalized_features(line: &str) -> Option<&str> {
    let (_, features) = line.split_once("Loaded new metadata ")?;
    Some(features.split_once("finalizedFeatures={")?.1)
}

/// Parses a logged `metadata.version`: a number in a controller's list, a name in its records, or the name with which a
/// broker starts. The latter is `3.9-IV0`, or `Optional[4.0-IV3]` from Kafka 4.0 on.
fn logged_metadata_version(line: &str) -> Option<MetadataVersion> {
    let word_after = |text: &str, mark| {
        let (_, rest) = text.split_once(mark)?;
        let word = rest
            .trim_start_matches("Optional[")
            .split([' ', ',', ']', '}'])
            .next()?;
        Some(word.trim_end().trim_end_matches('.').to_owned())
    };
    if let Some(levels) = finalized_features(line) {
        return MetadataVersion::from_number(
            word_after(levels, "metadata.version=")?.parse().ok()?,
        );
    }

    let name = match line.split_once("Publishing initial metadata") {
        Some((_, rest)) => word_after(rest, "with metadata.version "),
        None => word_after(line, "FeatureLevelRecord setting metadata.version to "),
    };
    MetadataVersion::parse(&name?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_whose_encoding_changes_is_refused() {
        let log = "[2026-03-02 08:00:00,000] INFO Starting\n";
        let (pairs, _) = log.as_bytes().as_chunks();
        let units = pairs.iter().map(|pair| u16::from_le_bytes(*pair));
        let text = log.to_owned() + &String::from_utf16_lossy(&units.collect_vec());
        assert!(matches!(sections(&text), Err(Refusal::MixedEncodings(2))));
    }
}
