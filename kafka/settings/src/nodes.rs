//! Groups the files of brokers and controllers into nodes.
//!
//! Files with the same id belong to one node. A file without an id is one of these:
//!
//! - A *template* has `process.roles` or `zookeeper.connect`. It completes each node whose files have neither. If there
//!   is no such node, or if several templates fit, each template is a node of its own.
//! - A *shared* file has neither, and applies to every node.

use std::collections::BTreeMap;

use isrlab_scenarios::LoadError;
use isrlab_scenarios::importer::{BROKER, TOPIC, is_setting_of};
use itertools::Itertools;

use super::dump::{DumpKind, Section};
use super::entry::{Entry, Source, error_at};
use super::format::{TOPIC_HELP, file_and_log_error};
use super::java::trim;
use super::names::{is_node_setting, is_settings_key};
use super::value::Value;
use crate::kafka::{Readers, fixed_default};

pub(super) const ROLES: &str = "process.roles";
pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
pub(super) const RACK: &str = "broker.rack";

/// A normalised value, and where a file states it.
#[derive(Clone, Debug)]
pub(super) struct Stated<T> {
    pub value: T,
    /// `FILE:LINE`.
    pub place: String,
    source: Source,
}

impl<T: Clone + PartialEq> Stated<T> {
    fn new(value: T, entry: &Entry, file: &str) -> Self {
        Stated {
            value,
            place: entry.place(file),
            source: entry.source,
        }
    }

    /// Returns the value in force among those of one node. `what` names it in the error if two files disagree.
    fn agreed<'a>(
        values: impl Iterator<Item = &'a Self>,
        what: &str,
    ) -> Result<Option<Self>, LoadError>
    where
        T: 'a,
    {
        let in_force = values.max_set_by_key(|stated| stated.source);
        if let Some(other) = in_force
            .iter()
            .find(|other| other.value != in_force[0].value)
        {
            let message = format!("gives a node {what} than {}", in_force[0].place);
            let help = "give each node its own node.id";
            return Err(error_at(&other.place, &message, help));
        }
        Ok(in_force.first().copied().cloned())
    }
}

/// The value of `process.roles`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Roles {
    Broker,
    Controller,
    Both,
    /// A broker with ZooKeeper has both roles, because it can become the controller.
    WithZooKeeper,
}

impl Roles {
    /// Returns the roles that a section declares, and the entry that declares them.
    ///
    /// A node with `process.roles` uses KRaft (`KafkaConfig.requiresZookeeper` in Kafka 3.9).
    pub(super) fn of(section: &Section) -> Option<(Self, &Entry)> {
        let given = |name| section.entry(name).filter(|entry| !entry.value.is_empty());
        let entry = given(ROLES).or(given("zookeeper.connect"))?;
        let roles = match ["broker", "controller"].map(|role| entry.value.contains(role)) {
            _ if entry.name != ROLES => Roles::WithZooKeeper,
            [true, true] => Roles::Both,
            [true, false] => Roles::Broker,
            [false, _] => Roles::Controller,
        };
        Some((roles, entry))
    }

    pub(super) fn has_broker(self) -> bool {
        self != Roles::Controller
    }

    pub(super) fn has_controller(self) -> bool {
        self != Roles::Broker
    }

    /// Whether a node with these roles is one of the `readers` of a setting.
    pub(super) fn is_among(self, readers: Readers) -> bool {
        match readers {
            Readers::Brokers | Readers::NoFile => self.has_broker(),
            Readers::Controllers => self.has_controller(),
            Readers::Both => true,
        }
    }
}

/// The place of a node in its cluster, as far as its files state it.
#[derive(Clone, Debug, Default)]
pub(super) struct Layout {
    pub roles: Option<Stated<Roles>>,
    /// The id of each voter, in ascending order. Bootstrap servers have no ids.
    pub voters: Option<Stated<Vec<Option<i32>>>>,
    /// Where it names bootstrap servers, with which it can find a dynamic quorum.
    pub bootstrap: Option<String>,
    /// This text may be a secret.
    pub rack: Option<Stated<String>>,
}

impl Layout {
    /// Fails if the roles or the voters are invalid, or are a placeholder.
    fn of(section: &Section, file: &str) -> Result<Self, LoadError> {
        let is_role = |role: &str| matches!(role, "broker" | "controller");
        check_list(section, ROLES, "broker, controller or both", file, is_role)?;
        let is_voter = |voter: &str| voter_id(voter).is_some();
        check_list(section, VOTERS, "a list of ID@HOST:PORT", file, is_voter)?;

        let entry_with = |name, mark| {
            section
                .entry(name)
                .filter(|entry| entry.value.contains(mark))
        };

        // A single bootstrap server may be a name for all voters, so it does not count.
        let voters = entry_with(VOTERS, '@')
            .or(entry_with(BOOTSTRAP, ','))
            .map(|entry| {
                let ids = entry.value.split_terminator(',').map(voter_id).sorted();
                Stated::new(ids.collect(), entry, file)
            });

        // A placeholder stands for another rack on each node.
        let rack = section.entry(RACK).filter(|entry| !entry.is_placeholder());
        Ok(Layout {
            roles: Roles::of(section).map(|(roles, entry)| Stated::new(roles, entry, file)),
            voters,
            bootstrap: entry_with(BOOTSTRAP, ':').map(|entry| entry.place(file)),
            rack: rack.map(|entry| Stated::new(entry.value.clone(), entry, file)),
        })
    }

    fn join(files: &[&NodeFile]) -> Result<Self, LoadError> {
        let layouts = || files.iter().map(|file| &file.layout);
        Ok(Layout {
            roles: Stated::agreed(layouts().flat_map(|layout| &layout.roles), "other roles")?,
            voters: Stated::agreed(layouts().flat_map(|layout| &layout.voters), "other voters")?,
            bootstrap: layouts().find_map(|layout| layout.bootstrap.clone()),
            rack: Stated::agreed(layouts().flat_map(|layout| &layout.rack), "another rack")?,
        })
    }
}

/// Returns the id in `ID@HOST:PORT`.
fn voter_id(voter: &str) -> Option<i32> {
    voter.split_once('@')?.0.trim().parse().ok()
}

/// Fails if the list `name` has an element that is not valid.
fn check_list(
    section: &Section,
    name: &str,
    accepted: &str,
    file: &str,
    is_valid: fn(&str) -> bool,
) -> Result<(), LoadError> {
    match section.entry(name).filter(|entry| !entry.value.is_empty()) {
        Some(entry) if !entry.value.split(',').map(trim).all(is_valid) => {
            Err(entry.invalid(file, name, accepted.to_owned()))
        }
        _ => Ok(()),
    }
}

/// The settings of brokers or controllers in one [`Section`] of a file.
#[derive(Clone, Debug)]
pub(super) struct NodeFile {
    path: String,
    id: Option<i32>,
    layout: Layout,
    /// `None` for a properties file.
    kind: Option<DumpKind>,
    /// The settings that are simulated, or that have a fixed default.
    pub values: Vec<Value>,
}

impl NodeFile {
    /// Starts the file for a section. It has only the settings that a log shows as not set.
    ///
    /// # Errors
    /// If the section has two ids, or invalid roles or voters.
    pub(super) fn new(section: &Section, path: &str) -> Result<Self, LoadError> {
        // `kafka-configs` also prints `null` for a setting that only has a synonym.
        let unset = section
            .dump
            .iter()
            .flat_map(|dump| &dump.unset)
            .filter(|entry| entry.source == Source::Logged);
        let unset =
            unset.filter(|entry| is_node_setting(&entry.name) && is_settings_key(&entry.name));
        let values = unset.map(|entry| Value {
            is_default: true,
            ..Value::of(entry, path)
        });

        Ok(NodeFile {
            path: path.to_owned(),
            id: node_id(section, path)?,
            layout: Layout::of(section, path)?,
            kind: section.dump.as_ref().map(|dump| dump.kind),
            values: values.collect(),
        })
    }

    /// Whether it states an id, roles, voters or a rack.
    pub(super) fn places_node(&self) -> bool {
        let Layout {
            roles,
            voters,
            rack,
            ..
        } = &self.layout;
        self.id.is_some() || roles.is_some() || voters.is_some() || rack.is_some()
    }

    fn roles(&self) -> Option<Roles> {
        Some(self.layout.roles.as_ref()?.value)
    }

    fn is_template_of_controllers(&self) -> bool {
        self.id.is_none() && self.roles().is_some_and(Roles::has_controller)
    }

    /// Whether it lists only dynamic values, so that it lacks no other setting.
    fn is_dynamic(&self) -> bool {
        matches!(
            self.kind,
            Some(DumpKind::Dynamic | DumpKind::ClusterDefaults)
        )
    }

    fn has_own_dynamic_value(&self) -> bool {
        self.values
            .iter()
            .any(|value| value.source == Source::DynamicForBroker)
    }
}

/// Returns the id of the broker or controller that a section is about, if it says that.
///
/// # Errors
/// If it has two ids, as in the concatenated files of several nodes.
fn node_id(section: &Section, path: &str) -> Result<Option<i32>, LoadError> {
    let entries = section.entries.iter();
    let with_id = entries.filter(|entry| ["node.id", "broker.id"].contains(&entry.name.as_str()));
    // An id of -1 means that the other name has it, or that Kafka generates one.
    let ids =
        with_id.filter_map(|entry| Some((entry.value.parse().ok().filter(|&id| id >= 0)?, entry)));
    let mut distinct = ids.unique_by(|&(id, _)| id);

    let first = distinct.next().map(|(id, _)| id);
    if let Some((_, second)) = distinct.next() {
        let help = "put the settings of each node into a file of its own";
        return Err(second.error(path, "has the id of a second node", help));
    }
    Ok(section.dump.as_ref().and_then(|dump| dump.broker).or(first))
}

/// A broker, a controller, or both.
#[derive(Clone, Debug)]
pub(super) struct Node {
    /// A name for messages, such as `node 1`.
    pub label: String,
    pub id: Option<i32>,
    /// The roles in `layout`, or else the assumed ones.
    pub roles: Roles,
    pub layout: Layout,
    /// Whether it has a log. Then a missing setting is unknown, and not Kafka's default.
    pub has_log: bool,
    /// The first file or log that describes the node; `None` if only its dynamic values are known.
    pub file: Option<String>,
    /// The values from all sources, except for the cluster's dynamic defaults.
    pub values: Vec<Value>,
}

impl Node {
    /// Joins the files of one node.
    ///
    /// # Errors
    /// If two files disagree, or if it has both a file and a log.
    fn of(id: Option<i32>, files: &[&NodeFile]) -> Result<Self, LoadError> {
        let label = match (id, files.first()) {
            (Some(id), _) => format!("node {id}"),
            (None, Some(file)) => format!("the node of {}", file.path),
            (None, None) => "another broker".to_owned(),
        };
        let of_kind = |kind| files.iter().find(|file| file.kind == kind);
        let log = of_kind(Some(DumpKind::Logged));
        if let Some((file, log)) = of_kind(None).zip(log) {
            return Err(file_and_log_error(&file.path, &log.path, &label));
        }

        let layout = Layout::join(files)?;
        let values = files
            .iter()
            .flat_map(|file| file.values.clone())
            .collect_vec();
        check_agreement(&values)?;

        let described = files.iter().find(|file| !file.is_dynamic());
        let roles = match (&layout.roles, described) {
            (Some(roles), _) => roles.value,
            (None, Some(_)) => Roles::Both,
            // `kafka-configs` lists only brokers.
            (None, None) => Roles::Broker,
        };
        Ok(Node {
            label,
            id,
            roles,
            layout,
            has_log: log.is_some(),
            file: described.map(|file| file.path.clone()),
            values,
        })
    }

    /// Returns its values for a setting, from all sources.
    pub(super) fn values_of(&self, name: &str) -> impl Iterator<Item = &Value> {
        self.values.iter().filter(move |value| value.name == name)
    }

    /// Takes over the files of another broker.
    fn copy_files_of(&mut self, other: &Node) {
        // A log also shows the dynamic values of its own broker.
        let is_own = |value: &&Value| {
            let mut same_name = other.values_of(&value.name);
            value.source != Source::Written && same_name.any(|value| value.source.is_dynamic())
        };
        self.values
            .extend(other.values.iter().filter(|value| !is_own(value)).cloned());
        self.roles = other.roles;
        self.has_log = other.has_log;
        self.file.clone_from(&other.file);
    }
}

/// All brokers and controllers that the files describe.
#[derive(Clone, Debug, Default)]
pub(super) struct Nodes {
    /// In the order of their ids. Nodes without an id come last.
    pub list: Vec<Node>,
    /// The dynamic defaults of the cluster.
    pub cluster_defaults: Vec<Value>,
    /// A file that lists all of those defaults.
    pub defaults_file: Option<String>,
    /// Whether a template describes every controller.
    pub has_file_for_any_controller: bool,
}

impl Nodes {
    /// Groups files into nodes, for a scenario with `broker_count` brokers.
    ///
    /// # Errors
    /// If two files of one node disagree, or two lists of the cluster's defaults.
    pub(super) fn assemble(
        mut files: Vec<NodeFile>,
        broker_count: usize,
    ) -> Result<Self, LoadError> {
        let mut cluster_defaults = Vec::new();
        for file in &mut files {
            let is_for_cluster = |value: &mut Value| value.source == Source::DynamicForCluster;
            cluster_defaults.extend(file.values.extract_if(.., is_for_cluster));
        }
        check_agreement(&cluster_defaults)?;
        let defaults_file = files
            .iter()
            .find(|file| file.kind == Some(DumpKind::ClusterDefaults));

        let groups = group_by_node(&files);
        let mut list: Vec<Node> = groups
            .iter()
            .map(|(id, files)| Node::of(*id, files))
            .try_collect()?;

        // The dynamic value of one broker says nothing about the brokers that no file names.
        let brokers = list.iter().filter(|node| node.roles.has_broker());
        if files.iter().any(NodeFile::has_own_dynamic_value) && brokers.count() < broker_count {
            list.push(Node::of(None, &[])?);
        }

        // A broker that only a list of dynamic values names is taken to have the files of the others.
        let described = list
            .iter()
            .find(|node| node.roles.has_broker() && node.file.is_some());
        if let Some(described) = described.cloned() {
            for node in list.iter_mut().filter(|node| node.file.is_none()) {
                node.copy_files_of(&described);
            }
        }

        Ok(Nodes {
            list,
            cluster_defaults,
            defaults_file: defaults_file.map(|file| file.path.clone()),
            has_file_for_any_controller: files.iter().any(NodeFile::is_template_of_controllers),
        })
    }

    /// Returns the names of the simulated settings that any file has.
    pub(super) fn simulated_names(&self) -> impl Iterator<Item = &str> {
        let values = self.list.iter().flat_map(|node| &node.values);
        let values = values
            .chain(&self.cluster_defaults)
            .filter(|value| is_simulated(value));
        values.map(|value| value.name.as_str()).sorted().dedup()
    }
}

/// Returns the id and the files of each node, in the order of [`Nodes::list`].
fn group_by_node(files: &[NodeFile]) -> Vec<(Option<i32>, Vec<&NodeFile>)> {
    let mut by_id: BTreeMap<i32, Vec<&NodeFile>> = BTreeMap::new();
    let mut templates = Vec::new();
    let mut shared = Vec::new();
    let mut unnamed = Vec::new();
    for file in files {
        match (file.id, file.roles()) {
            (Some(id), _) => by_id.entry(id).or_default().push(file),
            (None, Some(_)) => templates.push(file),
            (None, None) if file.is_dynamic() && file.values.is_empty() => {}
            (None, None) if file.has_own_dynamic_value() => unnamed.push((None, vec![file])),
            (None, None) => shared.push(file),
        }
    }

    let is_described = |files: &[&NodeFile]| files.iter().any(|file| !file.is_dynamic());
    let mut groups = by_id
        .into_iter()
        .map(|(id, files)| (Some(id), files))
        .collect_vec();
    groups.append(&mut unnamed);

    // Among several templates, the file of a node without roles adds to the brokers' template.
    let for_brokers = templates
        .iter()
        .positions(|file| file.roles().is_some_and(Roles::has_broker));
    let completing = if templates.len() == 1 {
        Some(0)
    } else {
        for_brokers.exactly_one().ok()
    };
    let lacks_roles = |files: &[&NodeFile]| {
        is_described(files) && files.iter().all(|file| file.roles().is_none())
    };
    if let Some(index) = completing
        && groups.iter().any(|(_, files)| lacks_roles(files))
    {
        let template = templates.remove(index);
        for (_, files) in groups.iter_mut().filter(|(_, files)| lacks_roles(files)) {
            files.push(template);
        }
    }
    groups.extend(templates.into_iter().map(|template| (None, vec![template])));

    if !shared.is_empty() && !groups.iter().any(|(_, files)| is_described(files)) {
        groups.push((None, std::mem::take(&mut shared)));
    }
    for (_, files) in groups.iter_mut().filter(|(_, files)| is_described(files)) {
        files.extend(&shared);
    }

    // A voter without a file of its own has only the shared files. Those alone do not show that a controller exists.
    let has_controller = files
        .iter()
        .filter_map(NodeFile::roles)
        .any(Roles::has_controller);
    if has_controller
        && !shared.is_empty()
        && !files.iter().any(NodeFile::is_template_of_controllers)
    {
        let lists = files.iter().flat_map(|file| &file.layout.voters);
        for &id in lists.flat_map(|voters| &voters.value) {
            if id.is_some() && groups.iter().all(|(other, _)| *other != id) {
                groups.push((id, shared.clone()));
            }
        }
        groups.sort_by_key(|(id, _)| (id.is_none(), *id));
    }
    groups
}

/// Whether a value is simulated, and so may be shown. The others are only compared with their default.
fn is_simulated(value: &Value) -> bool {
    fixed_default(BROKER, &value.name).is_none()
}

/// Fails if two values of a simulated setting have the same source, but differ.
fn check_agreement(values: &[Value]) -> Result<(), LoadError> {
    let mut first_values = BTreeMap::new();
    for value in values.iter().filter(|value| is_simulated(value)) {
        let first = first_values
            .entry((&value.name, value.source))
            .or_insert(value);
        let mut help = "both describe the same node, so keep one value".to_owned();
        if value.source != Source::Written {
            help = "both describe the same node, so pass only its latest output".to_owned();
        } else if is_setting_of(TOPIC, &value.name) {
            help += &format!(". If it is a topic's: {TOPIC_HELP}");
        }
        value.check_agrees_with(first, &help)?;
    }
    Ok(())
}
