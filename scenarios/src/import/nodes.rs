//! Groups the files of brokers and controllers into nodes.
//!
//! Files with the same id belong to one node. A file without an id is one of these:
//!
//! - A *template* has `process.roles` or `zookeeper.connect`. It applies to every node with its roles. Several
//!   templates with the same roles are a node each.
//! - A *shared* file has neither, and applies to every node.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::dump::{DumpKind, Section};
use super::format::TOPIC_HELP;
use super::java::Source;
use super::names::{is_node_setting, is_settings_key};
use super::quorum::ROLES;
use super::value::Value;
use crate::diagnostic::LoadError;
use crate::kafka::{BROKER, TOPIC, fixed_default, is_setting_of};

/// The value of `process.roles`. A broker with ZooKeeper has both roles, because it can become the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Roles {
    Broker,
    Controller,
    Both,
}

impl Roles {
    /// Returns the roles that a section declares.
    fn of(section: &Section) -> Option<Self> {
        let roles = section.value(ROLES).unwrap_or_default();
        let zookeeper = section.value("zookeeper.connect").unwrap_or_default();
        match (roles.contains("broker"), roles.contains("controller")) {
            (true, true) => Some(Roles::Both),
            (true, false) => Some(Roles::Broker),
            (false, true) => Some(Roles::Controller),
            (false, false) => (!zookeeper.is_empty()).then_some(Roles::Both),
        }
    }

    pub(super) fn has_broker(self) -> bool {
        self != Roles::Controller
    }

    pub(super) fn has_controller(self) -> bool {
        self != Roles::Broker
    }
}

/// The settings of brokers or controllers in one [`Section`] of a file.
#[derive(Clone, Debug)]
pub(super) struct NodeFile {
    path: String,
    pub id: Option<i32>,
    roles: Option<Roles>,
    /// Whether it lists only dynamic values, so that it lacks no other setting.
    is_dynamic: bool,
    /// Whether it lists all dynamic defaults of the cluster.
    has_cluster_defaults: bool,
    /// The settings that are simulated, or that have a fixed default.
    pub values: Vec<Value>,
}

impl NodeFile {
    /// Starts the file for a section. It has only the settings that a log shows as not set.
    pub(super) fn new(section: &Section, path: &str) -> Self {
        let kind = section.dump.as_ref().map(|dump| dump.kind);
        let is_dynamic = matches!(kind, Some(DumpKind::Dynamic | DumpKind::ClusterDefaults));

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

        NodeFile {
            path: path.to_owned(),
            id: section.node_id(),
            roles: Roles::of(section),
            is_dynamic,
            has_cluster_defaults: kind == Some(DumpKind::ClusterDefaults),
            values: values.collect(),
        }
    }

    fn has_own_dynamic_value(&self) -> bool {
        self.values
            .iter()
            .any(|value| value.source == Source::DynamicForBroker)
    }
}

/// A broker, a controller, or both.
#[derive(Clone, Debug)]
pub(super) struct Node {
    /// A name for messages, such as `node 1`.
    pub label: String,
    pub roles: Roles,
    /// The first file or log that describes the node; `None` if only its dynamic values are known.
    pub file: Option<String>,
    /// The values from all sources, except for the cluster's dynamic defaults.
    pub values: Vec<Value>,
}

impl Node {
    /// Joins the files of one node.
    ///
    /// # Errors
    /// If two files give it different roles, or different values for a setting.
    fn of(id: Option<i32>, files: &[&NodeFile]) -> Result<Self, LoadError> {
        let declaring = files.iter().filter(|file| file.roles.is_some());
        if let Some((first, second)) = declaring
            .dedup_by(|first, second| first.roles == second.roles)
            .next_tuple()
        {
            let message = format!("gives a node other roles than {}", first.path);
            let help = "give each node its own node.id".to_owned();
            return Err(LoadError::in_file(&second.path, message, Some(help)));
        }

        let values = files
            .iter()
            .flat_map(|file| file.values.clone())
            .collect_vec();
        check_agreement(&values)?;

        let described = files.iter().find(|file| !file.is_dynamic);
        let roles = match described {
            Some(_) => files
                .iter()
                .find_map(|file| file.roles)
                .unwrap_or(Roles::Both),
            // `kafka-configs` lists only brokers.
            None => Roles::Broker,
        };
        let label = match (id, files.first()) {
            (Some(id), _) => format!("node {id}"),
            (None, Some(file)) => format!("the node of {}", file.path),
            (None, None) => "another broker".to_owned(),
        };
        Ok(Node {
            label,
            roles,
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
        let defaults_file = files.iter().find(|file| file.has_cluster_defaults);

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
        match (file.id, file.roles) {
            (Some(id), _) => by_id.entry(id).or_default().push(file),
            (None, Some(_)) => templates.push(file),
            (None, None) if file.is_dynamic && file.values.is_empty() => {}
            (None, None) if file.has_own_dynamic_value() => unnamed.push((None, vec![file])),
            (None, None) => shared.push(file),
        }
    }

    let is_described = |files: &[&NodeFile]| files.iter().any(|file| !file.is_dynamic);
    let mut groups = by_id
        .into_iter()
        .map(|(id, files)| (Some(id), files))
        .collect_vec();
    groups.append(&mut unnamed);
    for &template in &templates {
        let is_alone = templates
            .iter()
            .filter(|other| other.roles == template.roles)
            .count()
            == 1;
        // Among several templates, the file of a node without roles adds to the brokers' template.
        let is_for_any_node = templates.len() == 1 || template.roles.is_some_and(Roles::has_broker);
        let fits = |files: &[&NodeFile]| match files.iter().find_map(|file| file.roles) {
            None => is_for_any_node && is_described(files),
            roles => roles == template.roles,
        };

        let mut is_applied = false;
        for (_, files) in groups
            .iter_mut()
            .filter(|(_, files)| is_alone && fits(files))
        {
            files.push(template);
            is_applied = true;
        }
        if !is_applied {
            groups.push((None, vec![template]));
        }
    }

    if !shared.is_empty() && !groups.iter().any(|(_, files)| is_described(files)) {
        groups.push((None, std::mem::take(&mut shared)));
    }
    for (_, files) in groups.iter_mut().filter(|(_, files)| is_described(files)) {
        files.extend(&shared);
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
