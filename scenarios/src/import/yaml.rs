//! Finds Kafka's settings in Compose files, Helm values and Kubernetes resources such as Strimzi's.
//!
//! Charts differ in where they put settings, so the search follows the shape of a value, not its path.
//!
//! [`parse`] builds a tree of [`Node`]s. [`Found::visit`] walks it, and makes a *section* of each mapping, list or
//! embedded text that may hold settings, such as the `environment` of a service. Each section has a [`PathId`], so
//! that a later file can replace its entries. A *chart* is the values of a Helm chart.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle};

use super::deployment::{self, Component, VERSION_VARIABLE};
use super::java::{self, Entry, QUOTES};
use super::mirror::{Reader, TASKS_MAX};
use super::release::is_broker_image;
use super::{is_only_for_brokers, node_id, setting_name};
use crate::kafka::is_setting;

/// Limits the nesting of a file, because the search is recursive.
const DEPTH_MAX: usize = 64;

/// Maximum size of a file in bytes once its aliases are replaced. Nested aliases can make a small file huge.
const EXPANDED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The size that each node has in addition to its text, so that empty nodes also count towards the limit.
const NODE_BYTES: usize = 16;

/// The parser numbers anchors from 1, and gives this number to a node without one.
const NO_ANCHOR: usize = 0;

/// A cluster's alias is cut to the longest name that a mirror can have.
const ALIAS_CHARS_MAX: usize = 249;

/// Stands for the key of a node that has none: a document, or an element of a list.
const NO_KEY: &str = "";

/// Leaves the names of settings as they are.
const NO_PREFIX: &str = "";

/// Keys whose settings are not those of brokers or clients.
const SKIPPED_KEYS: [&str; 4] = ["cruiseControl", "provisioning", "topics", "zookeeper"];

/// A mistake in a YAML file. The message never quotes the file.
#[derive(Debug, thiserror::Error)]
pub(super) enum YamlError {
    #[error("is not valid YAML on line {0}")]
    Syntax(usize),
    #[error("is nested more than {DEPTH_MAX} levels deep on line {0}")]
    TooDeep(usize),
    #[error("has more than {EXPANDED_BYTES_MAX} bytes once its aliases are replaced")]
    TooLarge,
}

/// A hash of the keys that lead to a node, and of the name of its Kubernetes resource.
pub(super) type PathId = u64;

/// The path of a document.
const ROOT_PATH: PathId = 0;

fn child_path(parent: PathId, step: impl Hash) -> PathId {
    let mut hasher = DefaultHasher::new();
    (parent, step).hash(&mut hasher);
    hasher.finish()
}

/// Gives a path to the entries that have none yet.
fn set_path(entries: &mut [Entry], path: PathId) {
    for entry in entries {
        entry.path.get_or_insert(path);
    }
}

/// The results of searching one file.
#[derive(Default)]
pub(super) struct Found {
    /// The entries of each mapping, list or embedded file that may hold settings.
    pub sections: Vec<Vec<Entry>>,
    /// The settings in Strimzi's resources for Connect, by the names that Kafka's own files have.
    pub connect: Vec<(Reader, Vec<Entry>)>,
    /// The name and the settings of each `KafkaTopic` of Strimzi, and of each topic that a chart provisions.
    pub topics: Vec<(String, Vec<Entry>)>,
    /// Whether a Strimzi resource or a chart uses ZooKeeper instead of KRaft; `None` if none says.
    pub has_zookeeper: Option<bool>,
    /// Whether a Compose service that may be a broker takes variables from another file.
    pub has_env_file: bool,
    /// The mappings that may state the version or the number of brokers, each with its path.
    pub components: Vec<(PathId, Component)>,
    /// The texts and lists that replace all settings at their path in an earlier file.
    pub replaced_whole: BTreeSet<PathId>,
    /// The names whose value is `null`, each with the path of its mapping.
    pub nulls: BTreeSet<(PathId, String)>,
    /// Whether this file replaces or removes a setting of an earlier file.
    pub changes_earlier_file: bool,
    file: String,
    pub pools: Vec<Pool>,
}

/// Nodes with the role `controller`: a `KafkaNodePool` of Strimzi, or `controller` in Bitnami's chart.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    pub name: String,
    /// The number of nodes; `None` if it is not valid.
    pub size: Option<u8>,
    /// Whether the nodes are also brokers.
    pub is_combined: bool,
    pub line: usize,
}

enum Value {
    Null,
    Text(String),
    List(Vec<Rc<Node>>),
    Mapping(BTreeMap<String, Rc<Node>>),
}

/// A YAML value with its line in the file, from 1.
struct Node {
    value: Value,
    line: usize,
    /// The size and the depth once aliases are replaced.
    bytes: usize,
    depth: usize,
}

/// Whether the text has a word and a colon alone on a line, with an indented line or a list below.
pub(crate) fn looks_like_yaml(text: &str) -> bool {
    let lines = text.lines().map(str::trim_end);
    let lines = lines.filter(|line| !line.is_empty() && !line.trim_start().starts_with('#'));
    let is_word = |word: &str| word.chars().all(|c| c.is_alphanumeric() || c == '-');
    lines.clone().zip(lines.skip(1)).any(|(line, next)| {
        line.strip_suffix(':').is_some_and(is_word) && next.starts_with([' ', '-'])
    })
}

/// Searches all documents in a text. `file` is its name in messages.
pub(super) fn find(text: &str, file: &str) -> Result<Found, YamlError> {
    let mut found = Found {
        file: file.to_owned(),
        ..Found::default()
    };
    for document in parse(text)? {
        found.visit(&document, NO_KEY, NO_PREFIX, ROOT_PATH);
    }
    Ok(found)
}

/// Builds the documents from the parser's events. An alias shares its node, and nothing recurses.
fn parse(text: &str) -> Result<Vec<Rc<Node>>, YamlError> {
    let mut anchors = BTreeMap::new();
    // The anchor of each unfinished collection, and the index of its first child in `nodes`.
    let mut open = Vec::new();
    let mut nodes: Vec<Rc<Node>> = Vec::new();
    let mut total_bytes = 0;

    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| YamlError::Syntax(error.marker().line()))?;
        let line = span.start.line();
        let (anchor, node) = match event {
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                open.push((anchor, nodes.len()));
                if open.len() > DEPTH_MAX {
                    return Err(YamlError::TooDeep(line));
                }
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let (anchor, first) = open.pop().ok_or(YamlError::Syntax(line))?;
                let node = Node::collection(nodes.split_off(first), &event, line);
                total_bytes += NODE_BYTES;
                (anchor, Rc::new(node))
            }
            Event::Scalar(text, style, anchor, _) => {
                let is_null = style == ScalarStyle::Plain && matches!(&*text, "~" | "null");
                // The text of a block starts on the line after its `|` or `>`.
                let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
                let node = Node {
                    bytes: NODE_BYTES + text.len(),
                    value: if is_null {
                        Value::Null
                    } else {
                        Value::Text(text.into())
                    },
                    line: if is_block { line + 1 } else { line },
                    depth: 0,
                };
                total_bytes += node.bytes;
                (anchor, Rc::new(node))
            }
            Event::Alias(anchor) => {
                let node: &Rc<Node> = anchors.get(&anchor).ok_or(YamlError::Syntax(line))?;
                total_bytes += node.bytes;
                (NO_ANCHOR, node.clone())
            }
            _ => continue,
        };

        if node.depth > DEPTH_MAX {
            return Err(YamlError::TooDeep(line));
        }
        if total_bytes > EXPANDED_BYTES_MAX {
            return Err(YamlError::TooLarge);
        }

        if anchor != NO_ANCHOR {
            anchors.insert(anchor, node.clone());
        }
        nodes.push(node);
    }
    Ok(nodes)
}

impl Node {
    /// Builds the list or mapping that the event `end` closes. A mapping's `children` are its keys and values in turn.
    fn collection(children: Vec<Rc<Node>>, end: &Event<'_>, line: usize) -> Node {
        Node {
            line,
            bytes: NODE_BYTES + children.iter().map(|child| child.bytes).sum::<usize>(),
            depth: 1 + children.iter().map(|child| child.depth).max().unwrap_or(0),
            value: if matches!(end, Event::MappingEnd) {
                Value::Mapping(mapping(&children))
            } else {
                Value::List(children)
            },
        }
    }

    /// Returns the text of a scalar, which is empty for `null`; `None` for a list or a mapping.
    fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Null => Some(""),
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    fn get(&self, key: &str) -> Option<&Node> {
        match &self.value {
            Value::Mapping(entries) => entries.get(key).map(Rc::as_ref),
            _ => None,
        }
    }

    /// Follows keys that are joined by dots.
    fn descendant(&self, path: &str) -> Option<&Node> {
        path.split('.').try_fold(self, Node::get)
    }

    /// Whether a chart of Kafka may have its values here, below `key`.
    fn is_chart(&self, key: &str) -> bool {
        key == "kafka" || key == NO_KEY && self.get("kafka").is_none()
    }

    /// Whether the Compose service called `key` may be a broker.
    fn may_be_broker(&self, key: &str) -> bool {
        let is_kafka = |name: &str| name.contains("kafka") || name.contains("broker");
        if is_kafka(key) {
            return true;
        }
        match self.text_at("image") {
            Some(image) => is_kafka(image),
            // Without `image` and `build`, the service gets its image from another file, so it could be anything.
            None => self.get("build").is_none(),
        }
    }

    fn text_at(&self, key: &str) -> Option<&str> {
        self.get(key)?.text()
    }

    /// Returns the elements of the list under `key`; none if there is no such list.
    fn elements(&self, key: &str) -> impl Iterator<Item = &Node> {
        let elements = match self.get(key).map(|node| &node.value) {
            Some(Value::List(elements)) => &elements[..],
            _ => &[],
        };
        elements.iter().map(Rc::as_ref)
    }

    /// Reads `config`, and the keys of a Strimzi connector that stand for settings. Adds a prefix to the names.
    fn config(&self, prefix: &str) -> Vec<Entry> {
        let mut nodes = Vec::new();
        if let Some(Value::Mapping(config)) = self.get("config").map(|node| &node.value) {
            nodes.extend(config.iter().map(|(name, node)| (name.as_str(), &**node)));
        }
        nodes.extend(self.get("class").map(|node| ("connector.class", node)));
        nodes.extend(self.get("tasksMax").map(|node| (TASKS_MAX, node)));
        let entry = |(name, node): (_, &Node)| {
            node.entry(&format!("{prefix}{name}"), node.text().unwrap_or_default())
        };
        nodes.into_iter().map(entry).collect()
    }

    /// Reads an element of a list: `NAME=VALUE`, or a mapping with `name` and `value`. A variable
    /// that gets its value from elsewhere has an empty one.
    fn as_entry(&self) -> Option<Entry> {
        let (name, value) = match self.text() {
            Some(text) if text.starts_with("KAFKA_") => text.split_once('=').unwrap_or((text, "")),
            Some(text) => text.split_once('=')?,
            None => (self.text_at("name")?, self.text_at("value").unwrap_or("")),
        };
        Some(self.entry(name, value))
    }

    /// Reads the name and the settings of a `KafkaTopic`, or of a chart's topic with its `defaults`.
    fn as_topic(&self, defaults: Option<&Node>) -> (String, Vec<Entry>) {
        let spec = self.get("spec").unwrap_or(self);
        let name = spec
            .text_at("topicName")
            .or_else(|| self.get("metadata").unwrap_or(self).text_at("name"));

        let get = |key, default_key| spec.get(key).or_else(|| defaults?.get(default_key));
        let factor = get("replicationFactor", "replicationFactor");
        let nodes = [
            ("partitions", get("partitions", "numPartitions")),
            ("replication.factor", spec.get("replicas").or(factor)),
        ];
        let entries = nodes
            .into_iter()
            .filter_map(|(key, node)| Some(node?.entry(key, node?.text().unwrap_or_default())));
        (
            name.unwrap_or_default().to_owned(),
            entries.chain(spec.config(NO_PREFIX)).collect(),
        )
    }

    /// Reads the controllers of a resource, or of a chart whose values are below `key`.
    fn as_pool(&self, key: &str) -> Option<Pool> {
        let (size, is_combined) = if self.text_at("kind") == Some("KafkaNodePool") {
            let spec = self.get("spec")?;
            let has_role = |role| {
                spec.elements("roles")
                    .any(|listed| listed.text() == Some(role))
            };
            if !has_role("controller") {
                return None;
            }
            (spec.get("replicas")?, has_role("broker"))
        } else {
            if !self.is_chart(key) {
                return None;
            }
            let nodes = self.get("controller")?;
            (
                nodes.get("replicaCount")?,
                nodes.text_at("controllerOnly") != Some("true"),
            )
        };

        let name = self
            .get("metadata")
            .and_then(|metadata| metadata.text_at("name"));
        let pool = Pool {
            name: name.unwrap_or_default().to_owned(),
            size: size.text()?.parse().ok(),
            is_combined,
            line: size.line,
        };
        let has_no_nodes = pool.size == Some(0);
        if has_no_nodes { None } else { Some(pool) }
    }

    /// Reads each `--override NAME=VALUE` of a command, unless it only passes on a `KAFKA_*` variable.
    fn overrides(&self, command: &str) -> Vec<Entry> {
        let arguments = command.split("--override").skip(1);
        let pairs =
            arguments.filter_map(|argument| argument.split_whitespace().next()?.split_once('='));
        pairs
            .filter(|(_, value)| !value.contains("KAFKA_"))
            .map(|(name, value)| self.entry(name.trim_matches(QUOTES), value.trim_matches(QUOTES)))
            .collect()
    }

    /// Returns whether this Strimzi resource or chart uses ZooKeeper instead of KRaft, if it says so.
    fn has_zookeeper(&self) -> Option<bool> {
        if self.text_at("kind") == Some("Kafka") {
            let spec = self.get("spec")?;
            if spec.get("zookeeper").is_some() {
                return Some(true);
            }
            // Only a whole resource, which has listeners, implies KRaft. A patch may just leave out ZooKeeper.
            let is_whole = spec.descendant("kafka.listeners").is_some();
            return if is_whole { Some(false) } else { None };
        }

        // Helm gives a subchart only the values below its name.
        let decides = |node: &&Node| node.get("kraft").or(node.get("zookeeper")).is_some();
        let chart = self.get("kafka").filter(decides).unwrap_or(self);
        let is_enabled =
            |key| chart.get(key).and_then(|node| node.text_at("enabled")) == Some("true");
        if is_enabled("zookeeper") {
            Some(true)
        } else if is_enabled("kraft") {
            Some(false)
        } else {
            None
        }
    }

    /// Returns an entry on the line of this node.
    fn entry(&self, name: &str, value: &str) -> Entry {
        Entry {
            name: name.trim().to_owned(),
            value: value.trim().to_owned(),
            line: self.line,
            path: None,
            is_replaced: false,
        }
    }
}

/// Pairs keys with values. The key `<<` merges other mappings, whose values yield to earlier ones.
fn mapping(children: &[Rc<Node>]) -> BTreeMap<String, Rc<Node>> {
    let (pairs, _) = children.as_chunks::<2>();
    let pairs = pairs
        .iter()
        .filter_map(|[key, value]| Some((key.text()?.to_owned(), value.clone())));
    let mut entries: BTreeMap<String, Rc<Node>> = pairs.collect();

    let Some(merged) = entries.remove("<<") else {
        return entries;
    };
    let others = match &merged.value {
        Value::List(others) => &others[..],
        _ => std::slice::from_ref(&merged),
    };
    for other in others {
        if let Value::Mapping(other) = &other.value {
            for (key, value) in other {
                entries.entry(key.clone()).or_insert_with(|| value.clone());
            }
        }
    }
    entries
}

/// Returns the setting that a chart's key in camel case stands for, such as `num.io.threads` for `numIoThreads`.
fn chart_setting(key: &str) -> Option<String> {
    let mut name = String::new();
    for c in key.chars() {
        if c.is_ascii_uppercase() {
            name.push('.');
        }
        name.push(c.to_ascii_lowercase());
    }
    is_setting(&name).then_some(name)
}

/// Whether the name of a key says that it holds settings, as `extraConfig` and `server.properties` do.
fn is_for_settings(key: &str) -> bool {
    let key = key.to_lowercase();
    key.contains("config") || key.ends_with("properties")
}

/// Returns an entry for each scalar in the mapping under `key`.
fn scalar_entries(children: &BTreeMap<String, Rc<Node>>, key: &str) -> Vec<Entry> {
    // A chart converts its own keys, but Kafka gets those of `config` as they are.
    let converts_names = !is_for_settings(key);
    let mut entries = Vec::new();
    for (name, child) in children {
        let Some(value) = child.text() else { continue };
        let converted = if converts_names && !value.is_empty() {
            chart_setting(name)
        } else {
            None
        };
        entries.push(child.entry(converted.as_ref().unwrap_or(name), value));
    }
    entries
}

impl Found {
    /// Reads a `KafkaMirrorMaker2` of API version v1beta2 or v1. The target's `config` is the worker's.
    /// A source's gets the prefix `source.cluster.`, which only passes on addresses and security settings.
    fn visit_mirror_maker(&mut self, spec: &Node) {
        let is_target =
            |cluster: &&Node| cluster.text_at("alias") == spec.text_at("connectCluster");
        let (mut targets, mut sources): (Vec<_>, Vec<_>) =
            spec.elements("clusters").partition(is_target);
        targets.extend(spec.get("target"));

        // Write each mirror as a flow `SOURCE->INDEX`, as in MirrorMaker's own file.
        let mut entries = Vec::new();
        for (index, mirror) in spec.elements("mirrors").enumerate() {
            sources.extend(mirror.get("source"));
            if let Some(connector) = mirror.get("sourceConnector") {
                let alias = mirror
                    .text_at("sourceCluster")
                    .or_else(|| mirror.get("source")?.text_at("alias"));
                let alias = alias.unwrap_or("source").replace('.', "-");
                let flow = format!("{alias:.ALIAS_CHARS_MAX$}->{index}.");
                entries.push(connector.entry(&format!("{flow}enabled"), "true"));
                entries.extend(connector.config(&flow));
            }
        }

        entries.extend(
            sources
                .iter()
                .flat_map(|source| source.config("source.cluster.")),
        );
        self.connect.push((Reader::MirrorMaker, entries));
        self.connect.extend(
            targets
                .iter()
                .map(|target| (Reader::Worker, target.config(NO_PREFIX))),
        );
    }

    /// Searches the value of `key`. `prefix` is `producer.` or `consumer.` below a key of that name.
    fn visit(&mut self, node: &Node, key: &str, prefix: &str, path: PathId) {
        // A Kubernetes resource is identified by its kind and name, wherever it is in the file.
        let resource =
            ["kind", "metadata.namespace", "metadata.name"].map(|key| node.descendant(key)?.text());
        let path = if node.get("metadata").is_some() {
            child_path(ROOT_PATH, resource)
        } else {
            path
        };

        // The visit only appends, so the results from these indexes on belong to this node.
        let first_section = self.sections.len();
        let first_topic = self.topics.len();
        let first_connect = self.connect.len();
        self.visit_value(node, key, prefix, path);

        for (name, entries) in &mut self.topics[first_topic..] {
            set_path(entries, child_path(path, name));
        }
        for (index, (_, entries)) in self.connect[first_connect..].iter_mut().enumerate() {
            set_path(entries, child_path(path, index));
        }
        if matches!(node.value, Value::Mapping(_)) {
            self.add_component(node, key, path, first_section);
        }
    }

    /// Returns the entries of all sections, topics and connectors.
    pub(super) fn groups(&mut self) -> impl Iterator<Item = &mut Vec<Entry>> {
        let topics = self.topics.iter_mut().map(|(_, entries)| entries);
        let connect = self.connect.iter_mut().map(|(_, entries)| entries);
        self.sections.iter_mut().chain(topics).chain(connect)
    }

    /// Stores a mapping that may describe brokers. Its settings are the sections from `first_section` on.
    fn add_component(&mut self, node: &Node, key: &str, path: PathId, first_section: usize) {
        let mut values = BTreeMap::from_iter(deployment::KEYS.into_iter().filter_map(|key| {
            let child = node.descendant(key)?;
            let text = child.text()?.to_owned();
            Some((
                key,
                deployment::Value {
                    text,
                    file: self.file.clone(),
                    line: child.line,
                },
            ))
        }));
        // Compose has a `version` of its own format.
        if key == NO_KEY && node.get("services").is_some() {
            values.remove("version");
        }
        if let Some(version) = self.take_version_variable(path, first_section) {
            values.insert(VERSION_VARIABLE, version);
        }

        let entries = || self.sections[first_section..].iter().flatten();
        // The image of a parent chart is not that of its subchart.
        let has_settings = node.get("kafka").is_none()
            && entries().any(|entry| is_only_for_brokers(&setting_name(&entry.name)));
        if values.is_empty() && !has_settings {
            return;
        }

        let has_broker_role = match node.get("spec").filter(|spec| spec.get("roles").is_some()) {
            Some(spec) => Some(
                spec.elements("roles")
                    .any(|role| role.text() == Some("broker")),
            ),
            None => entries()
                .find(|entry| setting_name(&entry.name) == "process.roles")
                .map(|roles| roles.value.contains("broker")),
        };
        let component = Component {
            values,
            node_id: node_id(entries()),
            // `overlay::replace_variables` sets this later.
            has_kafka_tag: false,
            is_named_kafka: is_broker_image(key),
            is_chart: node.is_chart(key),
            is_service: path == child_path(child_path(ROOT_PATH, "services"), key),
            has_settings,
            has_broker_role,
            files: [self.file.clone()].into(),
        };
        self.components.push((path, component));
    }

    /// Removes `KAFKA_VERSION` from the variables of the service, container or `ConfigMap` at `path`.
    fn take_version_variable(
        &mut self,
        path: PathId,
        first_section: usize,
    ) -> Option<deployment::Value> {
        let paths = ["environment", "env", "data"].map(|key| Some(child_path(path, key)));
        let is_version =
            |entry: &mut Entry| entry.name == VERSION_VARIABLE && paths.contains(&entry.path);
        let entry = self.sections[first_section..]
            .iter_mut()
            .flat_map(|entries| entries.extract_if(.., is_version))
            .last()?;
        Some(deployment::Value {
            text: entry.value,
            file: self.file.clone(),
            line: entry.line,
        })
    }

    /// Collects the settings in a node and below it. The arguments are those of [`Found::visit`].
    fn visit_value(&mut self, node: &Node, key: &str, prefix: &str, path: PathId) {
        // Compose and Kubernetes merge lists of variables by name. An empty document replaces nothing.
        if !matches!(node.value, Value::Mapping(_))
            && !matches!(key, "environment" | "env" | NO_KEY)
        {
            self.replaced_whole.insert(path);
        }

        match &node.value {
            Value::Null => {}
            Value::Text(text) if is_for_settings(key) => {
                self.add_section(java::entries(text, node.line), key, prefix, path);
            }
            Value::Text(text) => self.add_section(node.overrides(text), key, prefix, path),
            Value::List(elements) => {
                for (index, element) in elements.iter().enumerate() {
                    // An element is identified by its name, or else by its index.
                    let identity: Result<&str, usize> = element.text_at("name").ok_or(index);
                    self.visit(element, NO_KEY, prefix, child_path(path, identity));
                }
                let entries = elements.iter().filter_map(|element| element.as_entry());
                self.add_section(entries.collect(), key, prefix, path);
            }
            Value::Mapping(children) => self.visit_mapping(node, children, key, prefix, path),
        }
    }

    /// Reads a mapping as a resource of a known `kind`, or else searches its `children`.
    fn visit_mapping(
        &mut self,
        node: &Node,
        children: &BTreeMap<String, Rc<Node>>,
        key: &str,
        prefix: &str,
        path: PathId,
    ) {
        let kind = node.text_at("kind").unwrap_or_default();
        if kind == "KafkaTopic" {
            self.topics.push(node.as_topic(None));
            return;
        }
        if let Some(chart) = node.get("provisioning")
            && chart.text_at("enabled") != Some("false")
        {
            for topic in chart.elements("topics") {
                self.topics.push(topic.as_topic(Some(chart)));
            }
        }

        match (kind, node.get("spec")) {
            ("Secret", _) => {}
            ("KafkaConnect", Some(spec)) => {
                self.connect.push((Reader::Worker, spec.config(NO_PREFIX)))
            }
            ("KafkaConnector", Some(spec)) => self
                .connect
                .push((Reader::Connector, spec.config(NO_PREFIX))),
            ("KafkaMirrorMaker2", Some(spec)) => self.visit_mirror_maker(spec),
            _ => {
                self.has_zookeeper = self.has_zookeeper.or(node.has_zookeeper());
                self.pools.extend(node.as_pool(key));
                self.has_env_file |= node.may_be_broker(key) && children.contains_key("env_file");

                self.add_nulls(children, key, prefix, path);
                self.visit_children(children, prefix, path);
                self.add_section(scalar_entries(children, key), key, prefix, path);
            }
        }
    }

    /// Records the names whose value is `null` in the mapping under `key`. They remove settings of earlier files.
    fn add_nulls(
        &mut self,
        children: &BTreeMap<String, Rc<Node>>,
        key: &str,
        prefix: &str,
        path: PathId,
    ) {
        // In Compose, `null` takes the value from the shell.
        if key == "environment" {
            return;
        }

        let converts_names = !is_for_settings(key);
        for (name, child) in children {
            if matches!(child.value, Value::Null) {
                let name = match chart_setting(name) {
                    Some(setting) if converts_names => setting,
                    _ => name.clone(),
                };
                self.nulls.insert((path, format!("{prefix}{name}")));
            }
        }
    }

    fn visit_children(
        &mut self,
        children: &BTreeMap<String, Rc<Node>>,
        prefix: &str,
        path: PathId,
    ) {
        for (key, child) in children {
            let had_zookeeper = self.has_zookeeper;
            let path = child_path(path, key);
            match key.as_str() {
                // Compose ignores `x-` keys. They hold anchors, which services may override.
                key if key.starts_with("x-") || SKIPPED_KEYS.contains(&key) => {}
                "producer" => self.visit(child, key, "producer.", path),
                "consumer" => self.visit(child, key, "consumer.", path),
                _ => self.visit(child, key, prefix, path),
            }

            // A chart beside Kafka's may have its own ZooKeeper.
            if key != "kafka" && children.contains_key("kafka") {
                self.has_zookeeper = had_zookeeper;
            }
        }
    }

    /// Stores those entries under `key` that may be settings as one section.
    fn add_section(&mut self, mut entries: Vec<Entry>, key: &str, prefix: &str, path: PathId) {
        // Under other keys a single word means something else, such as `retries` of a health check.
        let takes_words = is_for_settings(key) || matches!(key, "producer" | "consumer");
        let has_setting = entries
            .iter()
            .any(|entry| entry.name.contains('.') && is_setting(&entry.name));
        entries.retain(|Entry { name, .. }| {
            takes_words
                || name.contains('.')
                || name.starts_with("KAFKA_")
                || has_setting && is_setting(name)
        });

        entries.sort_by_key(|entry| entry.line);
        for entry in entries
            .iter_mut()
            .filter(|entry| !entry.name.starts_with("KAFKA_"))
        {
            entry.name.insert_str(0, prefix);
        }
        if !entries.is_empty() {
            set_path(&mut entries, path);
            self.sections.push(entries);
        }
    }
}
