//! The first step: reads the files into [`Nodes`] and [`Clients`].
//!
//! The methods that add settings return how many they have used, which means kept for the simulation or compared with
//! it. That count only serves to reject a file that contributes nothing.

use std::collections::BTreeMap;
use std::path::PathBuf;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::ClientProfile;

use itertools::Itertools;

use super::account::{Account, spelling_help};
use super::clients::{Clients, DEFAULT_RANK};
use super::cluster::StatedCluster;
use super::dump::{Dump, DumpKind, Section};
use super::format::{KindCheck, read_sections, topic_error};
use super::gaps::LoggedBlock;
use super::java::{Entry, Source};
use super::mirror::{self, ConnectPart};
use super::names::{
    ambiguous_entries, file_owners, is_known, is_known_entry, is_node_setting, is_settings_key,
    is_topic_file, owners_and_name, setting_name, table_names, with_rarer_prefix, without_listener,
};
use super::nodes::{NodeFile, Nodes};
use super::value::{Value, layers_for};
use super::{defaults, librdkafka};
use crate::allow::unused::{UnusedReason, UnusedSetting};
use crate::file::schema::SchemaNode;
use crate::file::{ClientLibrary, ScenarioFile};
use crate::kafka::{
    BROKER, CLIENTS, FACTOR, MIN_ISR, can_change_result, fixed_default, is_not_simulated,
    is_setting_of,
};
use crate::text::diagnostic::LoadError;

/// A file with any of these settings belongs to a broker, even if it also has settings of Connect or librdkafka.
const BROKER_MARKS: [&str; 4] = ["broker.id", "log.dirs", "node.id", "process.roles"];

/// Only Kafka Streams has this setting. It passes settings such as `producer.acks` to its clients.
const STREAMS_MARK: &str = "application.id";

/// The content of all files.
#[derive(Clone, Debug, Default)]
pub(super) struct Files {
    pub nodes: Nodes,
    pub clients: Clients,
    pub cluster: StatedCluster,
    pub logged_blocks: Vec<LoggedBlock>,
    pub account: Account,
}

/// Reads the files at `paths` for `scenario`, which has `broker_count` brokers and will run under `profiles`.
///
/// # Errors
/// If a file cannot be read, is damaged, has a topic's settings or an invalid value, or has no setting that `scenario`
/// uses. Also if two files of one node disagree, or if a node or a kind of client has both a file and a log.
pub(super) fn read(
    paths: &[PathBuf],
    check_kind: KindCheck,
    scenario: &ScenarioFile,
    profiles: &[Profile],
    broker_count: usize,
) -> Result<Files, LoadError> {
    let mut parsed = Vec::new();
    for path in paths {
        parsed.push((read_sections(path, check_kind)?, path.display().to_string()));
    }
    // Where only the first of several values can be simulated, it must not depend on the order of the options.
    parsed.sort_by_cached_key(|(sections, _)| {
        let entries = sections.iter().flat_map(|section| &section.entries);
        entries
            .map(|entry| (entry.name.clone(), entry.value.clone()))
            .collect_vec()
    });

    let mut collector = Collector {
        scenario,
        profiles,
        node_files: Vec::new(),
        files: Files::default(),
    };
    for (sections, file) in parsed {
        collector.add_file(sections, &file)?;
    }

    let mut files = collector.files;
    files.clients.check_files_or_log()?;
    files.nodes = Nodes::assemble(collector.node_files, broker_count)?;
    files.cluster.add_nodes(&files.nodes);
    Ok(files)
}

/// Collects [`Files`]. The nodes are known only after the last file.
struct Collector<'a> {
    scenario: &'a ScenarioFile,
    profiles: &'a [Profile],
    node_files: Vec<NodeFile>,
    files: Files,
}

impl Collector<'_> {
    fn add_file(&mut self, sections: Vec<Section>, file: &str) -> Result<(), LoadError> {
        let earlier_unused_count = self.files.account.unused.len();
        let mut used = 0;
        let has_known_setting = sections.iter().any(|section| {
            let is_for_connect = ConnectPart::of(&section.entries, self.scenario).is_some();
            section.dump.is_some() || is_for_connect || section.entries.iter().any(is_known_entry)
        });
        for mut section in sections {
            used += match section.dump.clone() {
                Some(dump) => self.add_dump(&mut section, &dump, file)?,
                None => self.add_written(&mut section, file)?,
            };
        }
        if used > 0 {
            return Ok(());
        }

        let unused = &self.files.account.unused[earlier_unused_count..];
        let other_help = match unused.first() {
            Some(setting) => setting.reason.to_string(),
            None if has_known_setting => {
                "its settings are not simulated, or are for a kind of client that the scenario lacks; leave the file out".into()
            }
            None => "--properties reads lines such as min.insync.replicas=2 or KAFKA_MIN_INSYNC_REPLICAS=2. \
                If a command has written the file, check the names in that command".into(),
        };
        let help = spelling_help(unused).unwrap_or(other_help);
        let message = "has no setting that isrlab uses";
        Err(LoadError::in_file(file, message, Some(help)))
    }

    /// Adds the settings of a properties file.
    fn add_written(&mut self, section: &mut Section, file: &str) -> Result<usize, LoadError> {
        let entries = &mut section.entries;
        let has_release = self.files.cluster.take_release(entries, file);
        check_one_spelling(entries, file)?;
        self.remove_rarer_prefix(entries, file);
        for entry in ambiguous_entries(entries, self.scenario) {
            self.add_ambiguous(entry, file);
        }

        let is_broker = entries
            .iter()
            .any(|entry| BROKER_MARKS.contains(&setting_name(&entry.name).as_str()));
        let used = match ConnectPart::of(entries, self.scenario).filter(|_| !is_broker) {
            Some(part) => {
                let (clients, account) = (&mut self.files.clients, &mut self.files.account);
                mirror::add_connect(clients, account, part, entries, file, self.scenario)?
            }
            None if is_topic_file(entries) => return Err(topic_error(file)),
            None => {
                // This comes first, because the translation of a librdkafka name can add a prefix.
                self.remove_prefixed(entries, file);
                self.translate_names(entries, is_broker, file);
                let owners = file_owners(entries);
                self.add_entries(section, &owners, file)?
            }
        };
        Ok(used + usize::from(has_release))
    }

    /// Removes the variables that the container probably ignores, and reports those that matter.
    fn remove_rarer_prefix(&mut self, entries: &mut Vec<Entry>, file: &str) {
        for ignored in with_rarer_prefix(entries) {
            entries.retain(|entry| entry.line != ignored.line);
            let name = setting_name(&ignored.name);
            if can_change_result(&name) {
                self.files.account.note_unused(
                    &name,
                    &ignored.place(file),
                    UnusedReason::RarerPrefix,
                );
            }
            self.files.account.not_applicable.insert(name);
        }
    }

    /// Removes and reports a setting such as `producer.acks`, if the other settings show that a client reads the file.
    fn remove_prefixed(&mut self, entries: &mut Vec<Entry>, file: &str) {
        if entries.iter().any(|entry| entry.name == STREAMS_MARK) {
            return;
        }

        let owners = file_owners(entries);
        let has_own_prefix = |entry: &mut Entry| {
            let (readers, name) = owners_and_name(entry, &owners, self.scenario);
            name != entry.name
                && can_change_result(name)
                && !readers.is_empty()
                && owners != [BROKER]
        };
        for entry in entries.extract_if(.., has_own_prefix) {
            self.files.account.note_unused(
                &entry.name,
                &entry.place(file),
                UnusedReason::ClientPrefix,
            );
        }
    }

    /// Reports a setting that the brokers get, although the user may have meant it for the clients.
    fn add_ambiguous(&mut self, entry: &Entry, file: &str) {
        let Entry { name, value, .. } = entry;
        let place = entry.place(file);
        let clients = CLIENTS
            .iter()
            .filter(|client| SchemaNode::section(client).key(name).is_some());
        let layers = clients.flat_map(|client| {
            layers_for(&format!("{client}.{name}"), value, &place, self.scenario)
        });

        let unused = UnusedSetting::new(name, &place, UnusedReason::AmbiguousFile);
        self.files
            .account
            .warnings
            .push(format!("{place}: {name}: {}", unused.reason));
        self.files
            .account
            .misplaced
            .push((unused, layers.collect()));
    }

    /// Adds the settings that Kafka has printed for one node or client.
    fn add_dump(
        &mut self,
        section: &mut Section,
        dump: &Dump,
        file: &str,
    ) -> Result<usize, LoadError> {
        if is_topic_file(&section.entries) {
            return Err(topic_error(file));
        }

        let owner = dump.owner;
        // Kafka prints only settings that it knows. So an unknown name comes from a vendor's build, and is not a typo.
        let has_owner = owner == BROKER || !table_names(self.scenario, owner).is_empty();
        let is_read = |name: &str| {
            has_owner && (is_setting_of(owner, name) || (owner == BROKER && is_settings_key(name)))
        };
        for entry in section
            .entries
            .extract_if(.., |entry| !is_read(&entry.name))
        {
            if is_known(&entry.name) {
                self.files.account.not_applicable.insert(entry.name);
            } else {
                self.files.account.foreign_count += 1;
            }
        }
        if !has_owner {
            return Ok(0);
        }

        for entry in &dump.hidden {
            let name = &entry.name;
            let matters = !is_not_simulated(name) || fixed_default(owner, name).is_some();
            if is_read(name) && matters {
                self.files
                    .account
                    .note_unused(name, &entry.place(file), UnusedReason::Hidden);
            }
        }

        if dump.kind == DumpKind::Logged {
            self.files
                .logged_blocks
                .push(LoggedBlock::new(section, dump, file));
        }
        if owner != BROKER {
            self.files.clients.logs.insert(owner, file.to_owned());
        }

        defaults::mark_defaults(section, owner, self.profiles);
        defaults::correct_overruled_defaults(section);
        self.add_release(section, owner, file)?;
        if let Some((elr, line)) = dump.elr {
            self.files.cluster.add_elr(elr, format!("{file}:{line}"));
        }

        if dump.omits_clients {
            let reading = format!("{file}: the settings of clients in a broker's log are left out");
            self.files.account.readings.push(reading);
        }
        for entry in &section.entries {
            if entry.source == Source::DynamicForBroker && is_settings_key(&entry.name) {
                self.files.account.readings.push(format!(
                    "{}: {} is set for one broker, but the simulated brokers share their settings",
                    entry.place(file),
                    entry.name
                ));
            }
        }

        // An empty list of dynamic settings says something too.
        let used = self.add_entries(section, &[owner], file)?;
        Ok(used + usize::from(dump.kind != DumpKind::Logged))
    }

    /// Records the Kafka release that a dump shows. A node's release is compared with the simulated version, and a Java
    /// client is simulated in its release.
    fn add_release(
        &mut self,
        section: &Section,
        owner: &'static str,
        file: &str,
    ) -> Result<(), LoadError> {
        let known = defaults::own_release(section);
        if owner == BROKER {
            let logged = section.dump.as_ref().and_then(|dump| dump.release.as_ref());
            let (release, line) = known.unzip();
            if let Some(line) = line.or(logged.map(|&(_, line)| line)) {
                self.files
                    .cluster
                    .add_version(release, format!("{file}:{line}"));
            }
            return Ok(());
        }

        let producers = self.scenario.producers.iter();
        let mut libraries = producers.map(|table| table.client_library);
        let is_java = owner != "producer"
            || !libraries.any(|library| library == Some(ClientLibrary::Librdkafka));
        if let Some((release, line)) = known
            && release.to_string().parse::<ClientProfile>().is_ok()
            && is_java
        {
            let place = format!("{file}:{line}");
            self.files
                .account
                .readings
                .push(format!("{place}: client {release} is simulated"));
            let earlier = self
                .files
                .clients
                .releases
                .insert(owner, (release, place.clone()));
            if let Some((other, other_place)) = earlier.filter(|(other, _)| *other != release) {
                let message = format!("names client {release}, and {other_place} names {other}");
                let help =
                    "all clients of one kind share their version; pass one of the logs".to_owned();
                return Err(LoadError::in_file(&place, message, Some(help)));
            }
        }
        Ok(())
    }

    /// Converts environment variables such as `KAFKA_NODE_ID`, and librdkafka's names, to the setting names of brokers
    /// and Java clients.
    fn translate_names(&mut self, entries: &mut [Entry], is_broker: bool, file: &str) {
        for entry in entries.iter_mut() {
            entry.name = setting_name(&entry.name);
        }
        if is_broker {
            return;
        }

        let is_librdkafka_producer = librdkafka::translate(entries);
        if is_librdkafka_producer {
            self.files.clients.librdkafka_file = Some(file.to_owned());
            self.files.account.readings.push(format!(
                "{file}: the names are librdkafka's, so its producer is simulated"
            ));
        }
    }

    /// Adds the settings of one node or application. `owners` says whose file it is: a broker's, a producer's, a
    /// consumer's, or both clients'.
    fn add_entries(
        &mut self,
        section: &Section,
        owners: &[&str],
        file: &str,
    ) -> Result<usize, LoadError> {
        // If a name appears twice, the last value wins, as in Kafka.
        let entries = &section.entries;
        let last: BTreeMap<_, _> = entries
            .iter()
            .map(|entry| (entry.name.as_str(), entry))
            .collect();

        let mut used = 0;
        let mut node = NodeFile::new(section, file)?;
        for entry in entries {
            let winner = last[entry.name.as_str()];
            if !std::ptr::eq(winner, entry) && winner.source == entry.source {
                continue;
            }

            // A listener's own value does not replace the broker's, so both are checked.
            let name = without_listener(&entry.name).to_owned();
            if is_known(&name) {
                let entry = Entry {
                    name,
                    ..entry.clone()
                };
                used += self.add_known(&entry, owners, &mut node, file)?;
            } else {
                self.files
                    .account
                    .add_unknown(&entry.name, &entry.place(file));
            }
        }

        for client in owners.iter().filter(|owner| CLIENTS.contains(owner)) {
            // A file with only addresses and serialisers still shows that the client has the defaults.
            if section.dump.is_none() {
                self.files.clients.add_file(format!("{client}."), file);
            }
            used += table_names(self.scenario, client).len().min(1);
        }

        // A file with only names such as `producer.acks` describes no node.
        let has_node_setting = last
            .keys()
            .any(|name| is_node_setting(without_listener(name)));
        if owners == [BROKER] && (has_node_setting || entries.is_empty()) {
            let has_protocol = self.files.cluster.add_protocol(section, file);
            used += usize::from(has_protocol || node.places_node());
            self.node_files.push(node);
        } else {
            // Kafka ignores a setting of groups or a feature level in a client's file too.
            for value in node.values {
                self.files.account.add_ignored(&value, self.scenario);
            }
        }
        Ok(used)
    }

    /// Adds a known setting for each of its owners. A value for the brokers goes to `node`.
    fn add_known(
        &mut self,
        entry: &Entry,
        file_owners: &[&str],
        node: &mut NodeFile,
        file: &str,
    ) -> Result<usize, LoadError> {
        let place = entry.place(file);
        let (owners, name) = owners_and_name(entry, file_owners, self.scenario);
        if owners.is_empty() {
            self.files.account.not_applicable.insert(entry.name.clone());
            return Ok(self
                .files
                .account
                .add_misplaced(entry, &place, self.scenario));
        }

        let mut used = 0;
        let mut is_simulated = false;
        for owner in owners {
            let is_for_nodes = owner == BROKER && is_node_setting(name);
            if owner != BROKER && entry.source == Source::Written {
                self.files.clients.add_file(format!("{owner}."), file);
            }

            if let Some(value) = self.simulated_value(owner, name, entry, file)? {
                self.files.account.simulated.insert(value.name.clone());
                if is_for_nodes {
                    node.values.push(value);
                } else {
                    self.files.clients.values.push((DEFAULT_RANK, value));
                }
                if owner != BROKER && name == entry.name && entry.source == Source::Written {
                    self.files.clients.unprefixed.insert(place.clone());
                }
                is_simulated = true;
                used += 1;
            } else if is_for_nodes && fixed_default(BROKER, name).is_some() {
                node.values.push(Value::of(entry, file));
                used += 1;
            } else if !entry.is_default {
                let default = self.default_of(owner, name);
                used +=
                    self.files
                        .account
                        .check_default(owner, name, &entry.value, default, &place);
            }
        }
        if !is_simulated {
            self.files.account.not_simulated.insert(name.to_owned());
        }
        Ok(used)
    }

    /// Returns the checked value of an entry, if the simulation has its setting `name` for this `owner`.
    fn simulated_value(
        &self,
        owner: &str,
        name: &str,
        entry: &Entry,
        file: &str,
    ) -> Result<Option<Value>, LoadError> {
        let section = if owner == BROKER { "settings" } else { owner };
        let schema = match name {
            // In Kafka this selects a follower to fetch from, which is not simulated.
            "client.rack" => None,
            // The Java producer lacks this setting.
            "socket.timeout.ms" if !self.is_librdkafka() => None,
            // `[settings]` lacks this one, so borrow the schema of another positive number.
            FACTOR => SchemaNode::section(section).key(MIN_ISR),
            _ => SchemaNode::section(section).key(name),
        };
        let key = format!("{section}.{name}");
        schema
            .map(|schema| Value::checked(&key, schema, entry, file))
            .transpose()
    }

    /// Returns the [`fixed_default`] of a broker or client setting. A producer's default depends on whether it uses the
    /// Java client or librdkafka.
    fn default_of(&self, owner: &str, name: &str) -> Option<&'static str> {
        if owner == "producer"
            && self.is_librdkafka()
            && let Some(default) = fixed_default("librdkafka", name)
        {
            return Some(default);
        }
        fixed_default(owner, name)
    }

    /// Whether all producers use librdkafka.
    fn is_librdkafka(&self) -> bool {
        self.files.clients.librdkafka_file.is_some()
            || self
                .scenario
                .producers
                .iter()
                .map(|producer| producer.client_library)
                .all(|library| library == Some(ClientLibrary::Librdkafka))
    }
}

/// Refuses a file with both properties and `KAFKA_*` variables. Kafka or its container ignores one of the two.
fn check_one_spelling(entries: &[Entry], file: &str) -> Result<(), LoadError> {
    let known = entries.iter().filter(|entry| is_known_entry(entry));
    let is_variable = |entry: &Entry| entry.name.starts_with("KAFKA_");
    let mut spellings = known.dedup_by(|first, second| is_variable(first) == is_variable(second));
    let Some(entry) = spellings.nth(1) else {
        return Ok(());
    };

    let message = "mixes properties and KAFKA_* variables in one file";
    let help = "Kafka reads only properties there, and a container only variables; keep one form"
        .to_owned();
    Err(LoadError::in_file(&entry.place(file), message, Some(help)))
}
