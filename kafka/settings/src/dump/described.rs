//! Parses the output of `kafka-configs --describe --entity-type brokers`.

use isrlab_scenarios::importer::{BROKER, is_setting};

use super::{Dump, DumpKind, Refusal, Section, is_name};
use crate::entry::{Entry, Source};

/// The first words of each heading. Old versions print only `Configs`.
const HEADINGS: [(&str, DumpKind); 4] = [
    ("All configs", DumpKind::All),
    ("Dynamic configs", DumpKind::Dynamic),
    ("Default configs", DumpKind::ClusterDefaults),
    ("Configs", DumpKind::Dynamic),
];

/// Returns a section for each broker, and one for the cluster's defaults; none if the text has no such output.
///
/// The output has no properties around it, unless the text also `has_log`.
pub(super) fn sections(text: &str, has_log: bool) -> Result<Vec<Section>, Refusal> {
    let section_of = |kind, broker| {
        Section::of_dump(Dump {
            kind,
            owner: BROKER,
            broker,
            ..Dump::default()
        })
    };

    let mut sections = Vec::new();
    // The line of the latest heading `All configs`, until a setting follows it.
    let mut empty_heading = None;
    let mut last_heading = 1;
    let mut property = None;
    for (number, line) in (1..).zip(text.lines()) {
        if line.trim_start().starts_with(['#', '!']) {
            continue;
        }
        if let Some((kind, entity)) = heading(line) {
            if empty_heading.is_some() {
                break;
            }
            sections.push(section_of(kind, broker_in(entity, number)?));
            if line.contains('=') {
                return Err(Refusal::OtherForm(number));
            }
            last_heading = number;
            empty_heading = (kind == DumpKind::All).then_some(number);
        } else if let Some(setting) = DescribedSetting::parse(line) {
            if setting.synonyms.starts_with("DYNAMIC_TOPIC_CONFIG") {
                return Err(Refusal::AboutTopic);
            }
            // The user may have pasted the settings without their heading.
            if sections.is_empty() {
                sections.push(section_of(DumpKind::Dynamic, None));
            }
            setting.add_to(sections.last_mut().expect("there is a section"), number);
            empty_heading = None;
        } else if !has_log
            && line
                .split_once('=')
                .is_some_and(|(name, _)| is_setting(name.trim()))
        {
            property.get_or_insert(number);
        }
    }

    if let Some(number) = property.filter(|_| !sections.is_empty()) {
        return Err(Refusal::OtherForm(number));
    }
    match empty_heading {
        Some(number) => Err(Refusal::Empty(number)),
        None if sections.last().is_some_and(is_cut_off) => Err(Refusal::CutOff(last_heading)),
        None => Ok(sections),
    }
}

/// Whether a section has the first of all settings, but not the last one that isrlab needs. The list is sorted.
fn is_cut_off(section: &Section) -> bool {
    let Some(dump) = section
        .dump
        .as_ref()
        .filter(|dump| dump.kind == DumpKind::All)
    else {
        return false;
    };
    let has = |name: &str| {
        section
            .entries
            .iter()
            .chain(&dump.unset)
            .any(|entry| entry.name == name)
    };
    has("alter.config.policy.class.name") && !has("unclean.leader.election.enable")
}

/// Parses a heading such as `All configs for broker 1 are:`. Its *entity* is `broker 1`.
fn heading(line: &str) -> Option<(DumpKind, &str)> {
    // A log collector or an indent may precede it.
    let (start, rest) = line.split_once(" for ")?;
    let &(_, kind) = HEADINGS.iter().find(|(words, _)| start.ends_with(words))?;
    let (entity, _) = rest.split_once(" are")?;
    Some((kind, entity))
}

/// Returns the id in an entity such as `broker 1`; `None` for the defaults of all brokers.
fn broker_in(entity: &str, line: usize) -> Result<Option<i32>, Refusal> {
    let mut words = entity.split(' ');
    match words.next() {
        Some("broker" | "brokers") => Ok(words.next().and_then(|id| id.parse().ok())),
        Some("topic" | "topics") => Err(Refusal::AboutTopic),
        _ => Err(Refusal::AboutOthers(line)),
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
        let name = name.rsplit([' ', '\t']).next()?;
        // A terminal may have wrapped the line, and cut off the source of the value.
        (is_name(name) && synonyms.contains('}')).then_some(DescribedSetting {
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
            _ => Source::Described,
        };
        let is_default = self.synonyms.starts_with("DEFAULT_CONFIG");

        // A sensitive setting is always shown as `null`. Only its synonyms say whether it is set.
        let is_set = self.synonyms != "}" && !is_default;
        if self.is_sensitive && is_set {
            section.add_hidden(Entry::new(self.name, "", line, source));
        } else if self.is_sensitive || self.value == "null" {
            let unset = Entry::new(self.name, "", line, source);
            section.dump.get_or_insert_default().unset.push(unset);
        } else {
            // The value in the broker's file comes first, because the last entry of a name is the one in force.
            let written = self.static_value().filter(|_| source.is_dynamic());
            section
                .entries
                .extend(written.map(|value| Entry::new(self.name, value, line, Source::Described)));

            let entry = Entry::new(self.name, self.value, line, source);
            section.entries.push(Entry {
                is_default,
                ..entry
            });
        }
    }

    /// Returns the value in the broker's file, if the synonyms have it under the same name.
    fn static_value(&self) -> Option<&'a str> {
        let (_, rest) = self
            .synonyms
            .split_once(&format!("STATIC_BROKER_CONFIG:{}=", self.name))?;
        rest.split([',', '}']).next()
    }
}
