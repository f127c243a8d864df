//! The first step: reads the files into [`Nodes`] and [`Clients`].

use std::collections::BTreeMap;
use std::path::PathBuf;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::{ClientProfile, KafkaVersion};
use isrlab_scenarios::file::{ClientLibrary, ScenarioFile};
use isrlab_scenarios::importer::{
    BROKER, CLIENTS, MIN_ISR, SchemaNode, is_not_simulated, is_setting_of, table_names,
};
use isrlab_scenarios::{LoadError, UnusedReason, UnusedSetting};
use itertools::Itertools;

use super::account::{Account, spelling_help};
use super::clients::{Clients, DEFAULT_RANK};
use super::cluster::StatedCluster;
use super::dump::{Dump, DumpKind, Section};
use super::entry::{Entry, Source, error_at};
use super::format::{KindCheck, read_sections, topic_error};
use super::gaps::LoggedBlock;
use super::mirror::{self, ConnectPart};
use super::names::{
    ambiguous_entries, file_owners, is_known, is_known_entry, is_node_setting, is_settings_key,
    is_topic_file, owners_and_name, setting_name, without_listener,
};
use super::nodes::{NodeFile, Nodes};
use super::value::{Value, layers_for};
use super::variables::{self, Image};
use super::{defaults, librdkafka};
use crate::kafka::accepted::Accepted;
use crate::kafka::{FACTOR, LIBRDKAFKA, can_change_result, fixed_default};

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

    let sections = parsed.iter().flat_map(|(sections, _)| sections);
    let mut collector = Collector {
        image: Image::of_all(sections.flat_map(|section| &section.entries)),
        is_librdkafka_file: false,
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
    /// The Docker image that the variables of all files show.
    image: Option<Image>,
    /// Whether the current file is for librdkafka.
    is_librdkafka_file: bool,
    node_files: Vec<NodeFile>,
    files: Files,
}

impl Collector<'_> {
    fn add_file(&mut self, sections: Vec<Section>, file: &str) -> Result<(), LoadError> {
        let earlier_unused_count = self.files.account.unused.len();
        self.files.account.is_file_used = false;
        self.is_librdkafka_file = false;
        let has_known_setting = sections.iter().any(|section| {
            let is_for_connect = ConnectPart::of(&section.entries, self.scenario).is_some();
            section.dump.is_some() || is_for_connect || section.entries.iter().any(is_known_entry)
        });
        for mut section in sections {
            match section.dump.clone() {
                Some(dump) => self.add_dump(&mut section, &dump, file)?,
                None => self.add_written(&mut section, file)?,
            }
        }
        if self.files.account.is_file_used {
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
        Err(error_at(file, "has no setting that isrlab uses", &help))
    }

    /// Adds the settings of a properties file.
    fn add_written(&mut self, section: &mut Section, file: &str) -> Result<(), LoadError> {
        let entries = &mut section.entries;
        self.files.account.is_file_used |= self.files.cluster.take_release(entries, file);
        self.files.account.is_file_used |= self.files.cluster.take_level(entries, file)?;
        for entry in ambiguous_entries(entries, self.scenario) {
            self.add_ambiguous(entry, file);
        }

        let is_broker = entries
            .iter()
            .any(|entry| BROKER_MARKS.contains(&&*setting_name(&entry.name)));
        if let Some(part) = ConnectPart::of(entries, self.scenario).filter(|_| !is_broker) {
            let (clients, account) = (&mut self.files.clients, &mut self.files.account);
            return mirror::add_connect(clients, account, part, entries, file, self.scenario);
        }
        if is_topic_file(entries) {
            return Err(topic_error(file));
        }

        // This comes first, because the translation of a librdkafka name can add a prefix.
        self.remove_prefixed(entries, file);
        variables::translate(entries, self.image, file, &mut self.files.account);
        let is_expected = self.has_only_librdkafka();
        self.is_librdkafka_file = !is_broker && librdkafka::fits(entries, is_expected);
        if self.is_librdkafka_file && librdkafka::translate(entries, file)? && !is_expected {
            self.files.clients.librdkafka_file = Some(file.to_owned());
            let reading =
                format!("{file}: the names are librdkafka's, so its producer is simulated");
            self.files.account.readings.push(reading);
        }
        let owners = file_owners(entries);
        self.add_entries(section, &owners, file)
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
        let account = &mut self.files.account;
        for entry in entries.extract_if(.., has_own_prefix) {
            account.note_unused(&entry.name, &entry.place(file), UnusedReason::ClientPrefix);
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
        let account = &mut self.files.account;
        account
            .warnings
            .push(format!("{place}: {name}: {}", unused.reason));
        account.misplaced.push((unused, layers.collect()));
    }

    /// Adds the settings that Kafka has printed for one node or client.
    fn add_dump(
        &mut self,
        section: &mut Section,
        dump: &Dump,
        file: &str,
    ) -> Result<(), LoadError> {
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
            return Ok(());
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
        if let Some((has_elr, line)) = dump.has_elr {
            self.files
                .cluster
                .add_elr(has_elr, format!("{file}:{line}"));
        }
        if let Some((level, line)) = dump.metadata_version {
            self.files
                .cluster
                .add_level(level, format!("{file}:{line}"));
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
        self.files.account.is_file_used |= dump.kind != DumpKind::Logged;
        self.add_entries(section, &[owner], file)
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
            let Files {
                clients, account, ..
            } = &mut self.files;
            account
                .readings
                .push(format!("{place}: client {release} is simulated"));
            let earlier = clients.releases.insert(owner, (release, place.clone()));
            if let Some((other, other_place)) = earlier.filter(|(other, _)| *other != release) {
                let message = format!("names client {release}, and {other_place} names {other}");
                let help = "all clients of one kind share their version; pass one of the logs";
                return Err(error_at(&place, &message, help));
            }
        }
        Ok(())
    }

    /// Adds the settings of one node or application. `owners` says whose file it is: a broker's, a producer's, a
    /// consumer's, or both clients'.
    fn add_entries(
        &mut self,
        section: &Section,
        owners: &[&str],
        file: &str,
    ) -> Result<(), LoadError> {
        // If a name appears twice, the last value wins, as in Kafka.
        let entries = &section.entries;
        let last: BTreeMap<_, _> = entries
            .iter()
            .map(|entry| (entry.name.as_str(), entry))
            .collect();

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
                self.add_known(&entry, owners, &mut node, file)?;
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
            self.files.account.is_file_used |= !table_names(self.scenario, client).is_empty();
        }

        // A file with only names such as `producer.acks` describes no node.
        let has_node_setting = last
            .keys()
            .any(|name| is_node_setting(without_listener(name)));
        if owners == [BROKER] && (has_node_setting || entries.is_empty()) {
            let has_protocol = self.files.cluster.add_protocol(section, file);
            self.files.account.is_file_used |= has_protocol || node.places_node();
            self.node_files.push(node);
        } else {
            // Kafka ignores a setting of groups or a feature level in a client's file too.
            for value in node.values {
                self.files.account.add_ignored(&value, self.scenario);
            }
        }
        Ok(())
    }

    /// Adds a known setting for each of its owners. A value for the brokers goes to `node`.
    fn add_known(
        &mut self,
        entry: &Entry,
        file_owners: &[&str],
        node: &mut NodeFile,
        file: &str,
    ) -> Result<(), LoadError> {
        let place = entry.place(file);
        let (owners, name) = owners_and_name(entry, file_owners, self.scenario);
        if owners.is_empty() {
            let account = &mut self.files.account;
            account.not_applicable.insert(entry.name.clone());
            account.add_misplaced(entry, &place, self.scenario);
            return Ok(());
        }

        let is_written = entry.source == Source::Written;
        let mut is_simulated = false;
        for owner in owners {
            let is_for_nodes = owner == BROKER && is_node_setting(name);
            if owner != BROKER && is_written {
                self.files.clients.add_file(format!("{owner}."), file);
            }

            let value = self.simulated_value(owner, name, entry, file)?;
            let default = self.default_of(owner, name);
            let Files {
                clients, account, ..
            } = &mut self.files;
            if let Some(value) = value {
                if is_for_nodes {
                    node.values.push(value);
                } else {
                    clients.values.push((DEFAULT_RANK, value));
                }
                if owner != BROKER && name == entry.name && is_written {
                    clients.unprefixed.insert(place.clone());
                }
                is_simulated = true;
            } else if is_for_nodes && default.is_some() {
                node.values.push(Value::of(entry, file));
                account.is_file_used = true;
            } else if !entry.is_default {
                account.check_default(owner, name, &entry.value, default, &place);
            }
        }
        if !is_simulated {
            self.files.account.not_simulated.insert(name.to_owned());
        }
        Ok(())
    }

    /// Checks the value of an entry, and returns it if the simulation has its setting `name` for this `owner`.
    fn simulated_value(
        &mut self,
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

        // A dump shows what some version has accepted. `librdkafka::translate` has checked its own values.
        let is_written = entry.source == Source::Written;
        if (is_written || schema.is_some()) && !self.is_librdkafka_file {
            entry.check(owner, name, file)?;
        }
        let is_kafka_4 = |profile: &Profile| profile.version >= Some(KafkaVersion::new(4, 0));
        if is_written && self.profiles.iter().any(is_kafka_4) {
            entry.check(&format!("{owner}-4"), name, file)?;
        }

        let Some(schema) = schema else {
            return Ok(None);
        };
        let (key, accepted) = (format!("{section}.{name}"), Accepted::of(owner, name));
        self.files
            .account
            .simulate(&key, schema, accepted, entry, file)
    }

    /// Returns the [`fixed_default`] of a broker or client setting. A producer's default depends on whether it uses the
    /// Java client or librdkafka.
    fn default_of(&self, owner: &str, name: &str) -> Option<&'static str> {
        let is_librdkafka = owner == "producer" && self.is_librdkafka();
        let of_librdkafka = fixed_default(LIBRDKAFKA, name).filter(|_| is_librdkafka);
        of_librdkafka.or(fixed_default(owner, name))
    }

    /// Whether all producers use librdkafka, by the scenario or by a file.
    fn is_librdkafka(&self) -> bool {
        self.files.clients.librdkafka_file.is_some() || self.has_only_librdkafka()
    }

    /// Whether the scenario has producers, and gives librdkafka to all of them.
    fn has_only_librdkafka(&self) -> bool {
        let libraries = self
            .scenario
            .producers
            .iter()
            .map(|table| table.client_library);
        libraries.dedup().eq([Some(ClientLibrary::Librdkafka)])
    }
}
