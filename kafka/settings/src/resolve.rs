//! The second step: resolves each setting on the nodes or clients that read it.
//!
//! A node's value is the first of: its dynamic value, the cluster's dynamic default, its file or the last block of its
//! log, and Kafka's default. The output of `kafka-configs --all` precedes a file or a log. That is the order of [`Source`].

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::KafkaVersion;
use isrlab_scenarios::LoadError;
use isrlab_scenarios::importer::{BROKER, MIN_ISR, broker_defaults};
use itertools::Itertools;

use super::account::Account;
use super::clients::Clients;
use super::entry::{Source, error_at};
use super::nodes::{Node, Nodes, Roles};
use super::value::Value;
use crate::kafka::{FACTOR, Readers, fixed_default};

/// The first version whose controller stores `min.insync.replicas` for the ELR (`ActivationRecordsGenerator`,
/// `ConfigurationControlManager.maybeGenerateElrSafetyRecords`).
const STORES_MIN_ISR: KafkaVersion = KafkaVersion::new(4, 0);

/// The first version in which a broker without its own `default.replication.factor` leaves an automatically created
/// topic to the controller's (`AutoTopicCreationManager`).
const FORWARDS_FACTOR: KafkaVersion = KafkaVersion::new(4, 3);

/// The settings that give one time in different units, each with its unit in milliseconds. The first that is set counts.
const TIME_SYNONYMS: [&[(&str, i64)]; 2] = [
    &[
        ("log.retention.ms", 1),
        ("log.retention.minutes", 60_000),
        ("log.retention.hours", 3_600_000),
    ],
    &[("log.roll.ms", 1), ("log.roll.hours", 3_600_000)],
];

/// How `min.insync.replicas` is known. With the ELR, Kafka stores it once as the cluster's dynamic default, and then
/// ignores it in all files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MinIsr<'a> {
    /// The ELR is not simulated, so each leader has its own value.
    OfLeaders,
    /// A dump shows the stored value.
    Stored,
    /// The stored value is assumed to be the one in the controllers' files.
    Assumed,
    /// The ELR is simulated, but the output of `kafka-configs` in this place shows no stored value.
    NotStored(&'a str),
}

/// A setting of brokers or controllers, as it is in force.
pub(super) struct InForce<'a> {
    pub readers: Readers,
    /// The value of the reader with the lowest id; `None` if the files say nothing about its readers.
    pub value: Option<Value>,
    pub conflict: Option<Conflict<'a>>,
}

/// A way in which the files mislead about a setting.
pub(super) enum Conflict<'a> {
    /// Two readers have different values. The first one has the lowest id.
    Disagreement([(&'a Node, Value); 2]),
    /// The file of a node has the `given` value, but the value in force is another, or is unknown.
    NotInForce {
        given: &'a Value,
        is_on_reader: bool,
    },
}

/// Resolves the settings of some nodes under one profile.
pub(super) struct Resolver<'a> {
    nodes: &'a Nodes,
    version: Option<KafkaVersion>,
    defaults: BTreeMap<String, String>,
    pub min_isr: MinIsr<'a>,
}

impl<'a> Resolver<'a> {
    /// `profile` is the one of a simulated cluster, so it has the ELR if the scenario enables that.
    pub(super) fn new(nodes: &'a Nodes, profile: &Profile) -> Self {
        let mut defaults = broker_defaults(profile).to_properties();
        defaults.insert(FACTOR.to_owned(), 1.to_string());

        let is_stored = profile.has_elr() && profile.version >= Some(STORES_MIN_ISR);
        Resolver {
            nodes,
            version: profile.version,
            defaults,
            min_isr: if is_stored {
                stored_min_isr(nodes)
            } else {
                MinIsr::OfLeaders
            },
        }
    }

    /// Returns the text of a value, or Kafka's default if it is not set. That is empty if the default is no single value.
    pub(super) fn text<'v>(&'v self, value: &'v Value) -> &'v str {
        match value.text.as_str() {
            "" => self.defaults.get(&value.name).map_or("", String::as_str),
            text => text,
        }
    }

    /// Whether the cluster is taken to have stored this setting.
    pub(super) fn is_stored(&self, name: &str) -> bool {
        name == MIN_ISR && matches!(self.min_isr, MinIsr::Stored | MinIsr::Assumed)
    }

    /// Resolves a simulated setting.
    pub(super) fn resolve(&self, name: &str) -> InForce<'a> {
        let readers = self.readers(name);
        let values = self.values_of_readers(name, readers);
        let first = values.first().map(|(_, value)| value);
        let value = first.or(cluster_default(self.nodes, name)).cloned();

        let differs = |(node, value): &&(&Node, Value)| {
            let (first_node, first) = &values[0];
            // Of several settings for one time, only the one that takes effect can differ.
            let times = self.time_ms(first_node, name).zip(self.time_ms(node, name));
            let has_effect = times.is_none_or(|((first_name, first_ms), (own_name, ms))| {
                first_ms != ms && [first_name, own_name].contains(&name)
            });
            has_effect && self.text(first) != self.text(value)
        };
        let other = values.iter().find(differs);
        let conflict = match other {
            Some(other) => Some(Conflict::Disagreement([values[0].clone(), other.clone()])),
            None => self.value_not_in_force(name, readers, value.as_ref(), &values),
        };
        InForce {
            readers,
            value,
            conflict,
        }
    }

    /// Returns the synonym of `name` that takes effect on a node, and its time; `None` if `name` has no synonyms.
    fn time_ms(&self, node: &Node, name: &str) -> Option<(&'static str, i64)> {
        let synonyms = TIME_SYNONYMS
            .iter()
            .find(|synonyms| synonyms.iter().any(|(other, _)| *other == name))?;
        synonyms.iter().find_map(|&(synonym, unit_ms)| {
            let number: i64 = self
                .text(&value_of(self.nodes, node, synonym))
                .parse()
                .ok()?;
            // Each negative value means no limit.
            Some((synonym, number.saturating_mul(unit_ms).max(-1)))
        })
    }

    fn readers(&self, name: &str) -> Readers {
        let has_controller = self
            .nodes
            .list
            .iter()
            .any(|node| node.roles.has_controller());
        match self.min_isr {
            MinIsr::Stored if name == MIN_ISR => Readers::Both,
            // Without the files of the controllers, those of the brokers are the best guess.
            MinIsr::Assumed if name == MIN_ISR && has_controller => Readers::Controllers,
            _ => Readers::of(name),
        }
    }

    /// Returns each reader of a setting with its value, unless the files say nothing about that reader.
    fn values_of_readers(&self, name: &str, readers: Readers) -> Vec<(&'a Node, Value)> {
        let nodes = self
            .nodes
            .list
            .iter()
            .filter(|node| node.roles.is_among(readers));
        let mut values = nodes
            .map(|node| (node, value_of(self.nodes, node, name)))
            .collect_vec();

        // The dynamic value of one broker is no value of the others, whatever their files are.
        let has_own_dynamic = values
            .iter()
            .any(|(_, value)| value.source == Source::DynamicForBroker);
        values.retain(|(node, value)| {
            let can_lack = node.file.is_some() && !node.has_log && readers != Readers::NoFile;
            value.source != Source::Absent || can_lack || has_own_dynamic
        });

        if name == MIN_ISR && self.min_isr == MinIsr::Stored {
            values.retain(|(_, value)| value.source > Source::Written);
        }
        if name == FACTOR && self.version >= Some(FORWARDS_FACTOR) {
            values.retain(|(node, value)| node.roles != Roles::Broker || !value.is_default);
        }
        values
    }

    /// Finds a value that someone has given to a node, and that differs from the one `in_force` with a possible effect.
    /// The readers are `agreeing` on their values, although those can have different units.
    fn value_not_in_force(
        &self,
        name: &str,
        readers: Readers,
        in_force: Option<&Value>,
        agreeing: &[(&Node, Value)],
    ) -> Option<Conflict<'a>> {
        let is_dynamic = in_force.is_some_and(|value| value.source.is_dynamic())
            || (name == MIN_ISR && self.min_isr == MinIsr::Stored);
        let is_harmless = |given: &Value| {
            let Some(in_force) = in_force else {
                return false;
            };
            let [given_number, number] =
                [given, in_force].map(|value| self.text(value).parse::<i64>().ok());
            let is_lowered = name == MIN_ISR && number < given_number;
            let is_agreed = agreeing
                .iter()
                .any(|(_, value)| value.place == given.place && value.source == given.source);
            is_agreed || self.text(given) == self.text(in_force) || (is_dynamic && !is_lowered)
        };

        // A controller keeps no topics, and has its own threads and sockets.
        let nodes = self.nodes.list.iter();
        let nodes = nodes.filter(|node| node.roles.has_broker() || readers != Readers::Brokers);
        for node in nodes {
            // A log shows what a reader has, or had. For another node, it reveals a line in its file.
            let is_on_reader = node.roles.is_among(readers) && readers != Readers::NoFile;
            let is_in_file = |value: &Value| {
                matches!(value.source, Source::Written | Source::Described) || !is_on_reader
            };
            let mut chosen = node
                .values_of(name)
                .filter(|value| !value.is_default && is_in_file(value));
            if let Some(given) = chosen.find(|given| !is_harmless(given)) {
                return Some(Conflict::NotInForce {
                    given,
                    is_on_reader,
                });
            }
        }
        None
    }
}

/// Says how the stored `min.insync.replicas` of a cluster with the ELR is known.
fn stored_min_isr(nodes: &Nodes) -> MinIsr<'_> {
    let values = || nodes.list.iter().flat_map(|node| node.values_of(MIN_ISR));

    // With the ELR, Kafka refuses a value for one broker, and refuses to delete the stored one.
    let with_source = |source| values().find(|value| value.source == source);
    let unstored = with_source(Source::Described)
        .map(|value| &value.place)
        .or(nodes.defaults_file.as_ref());
    if let Some(value) = with_source(Source::DynamicForBroker) {
        MinIsr::NotStored(&value.place)
    } else if cluster_default(nodes, MIN_ISR).is_some() {
        MinIsr::Stored
    } else if let Some(place) = unstored {
        MinIsr::NotStored(place)
    } else if with_source(Source::Logged).is_some() {
        MinIsr::Stored
    } else {
        MinIsr::Assumed
    }
}

fn cluster_default<'a>(nodes: &'a Nodes, name: &str) -> Option<&'a Value> {
    nodes
        .cluster_defaults
        .iter()
        .find(|value| value.name == name)
}

/// Returns the value that one of the `nodes` has for a setting.
fn value_of(nodes: &Nodes, node: &Node, name: &str) -> Value {
    // `kafka-configs --all` also prints a value that Kafka ignores in the broker's file.
    let counts = |value: &&Value| Readers::of(name) != Readers::NoFile || value.source.is_dynamic();
    let values = node.values_of(name).chain(cluster_default(nodes, name));
    match values.filter(counts).max_by_key(|value| value.source) {
        Some(value) => value.clone(),
        None => Value::absent(name, node.file.as_deref().unwrap_or_default()),
    }
}

/// Fails if the retention time of a node is 0. Kafka checks only the synonym that counts (`KafkaConfig.validateValues`).
pub(super) fn check_retention(nodes: &Nodes) -> Result<(), LoadError> {
    let [retention, _] = TIME_SYNONYMS;
    for node in &nodes.list {
        let mut values = retention
            .iter()
            .map(|(name, _)| value_of(nodes, node, name));
        if let Some(value) = values.find(|value| !value.text.is_empty())
            && value.text == "0"
        {
            let message = format!("{} is 0, which Kafka refuses", value.name);
            return Err(error_at(
                &value.place,
                &message,
                "use at least 1, or -1 for no limit",
            ));
        }
    }
    Ok(())
}

/// Fails if a node's fetches can wait for longer than its sockets (`KafkaConfig.validateValues`).
pub(super) fn check_fetch_wait(nodes: &Nodes) -> Result<(), LoadError> {
    const TIMEOUT: &str = "replica.socket.timeout.ms";
    let millis = |text: &str| text.parse::<u64>().ok();
    for node in &nodes.list {
        let [wait, timeout] =
            ["replica.fetch.wait.max.ms", TIMEOUT].map(|name| value_of(nodes, node, name));
        let timeout = match timeout.source {
            Source::Absent if !node.has_log => fixed_default(BROKER, TIMEOUT).and_then(millis),
            _ => millis(&timeout.text),
        };
        if millis(&wait.text)
            .zip(timeout)
            .is_some_and(|(wait, timeout)| wait > timeout)
        {
            let message = format!("{} is above {TIMEOUT}, so Kafka does not start", wait.name);
            return Err(error_at(
                &wait.place,
                &message,
                "lower it, or raise that timeout",
            ));
        }
    }
    Ok(())
}

/// Compares the nodes' settings that are not simulated with their defaults, and adds the differing ones to `account`.
pub(super) fn check_fixed_settings(nodes: &Nodes, account: &mut Account) {
    let mut values = nodes.cluster_defaults.iter().collect_vec();
    for node in &nodes.list {
        let matters = |value: &&Value| {
            let is_for_other_role =
                !node.roles.has_broker() && Readers::of(&value.name) == Readers::Brokers;
            let winner = value_of(nodes, node, &value.name).source;
            let is_replaced = winner.is_dynamic() && winner != value.source;
            !(value.is_default || is_for_other_role || is_replaced)
        };
        values.extend(node.values.iter().filter(matters));
    }

    for Value {
        name, text, place, ..
    } in values
    {
        account.check_default(BROKER, name, text, fixed_default(BROKER, name), place);
    }
}

/// Returns the value of each setting in the files of the clients. A note in `account` names a value that another replaces.
///
/// # Errors
/// If two files give different values to the same kind of client.
pub(super) fn client_values(
    clients: &Clients,
    account: &mut Account,
) -> Result<Vec<Value>, LoadError> {
    let mut winners: BTreeMap<&str, (usize, &Value)> = BTreeMap::new();
    for (rank, value) in &clients.values {
        let (earlier_rank, earlier) = *winners.entry(&value.name).or_insert((*rank, value));
        if *rank == earlier_rank {
            value.check_agrees_with(
                earlier,
                "all clients of one kind share their settings; keep one value",
            )?;
        } else {
            let note = format!(
                "{} is given twice; the more specific prefix counts",
                value.name
            );
            account.warnings.push(note);
        }

        if *rank > earlier_rank {
            winners.insert(&value.name, (*rank, value));
        }
    }
    Ok(winners
        .into_values()
        .map(|(_, value)| value.clone())
        .collect())
}
