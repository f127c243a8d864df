//! The settings of MirrorMaker 2. A *flow* such as `A->B` copies from cluster A to cluster B.
//!
//! MirrorMaker runs on Kafka Connect: a *worker* process runs a *connector*, whose *tasks* each have a consumer and
//! a producer. The prefix of a name decides whether it reaches a task. For example, `A->B.producer.override.acks`
//! and `B.producer.acks` both become the key `producer.override.acks` of a `[[mirror]]`, and the first one wins.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::file::{Mirror, ScenarioFile};
use isrlab_scenarios::importer::{SchemaNode, is_connect_setting, is_setting, is_setting_of};
use isrlab_scenarios::{LoadError, UnusedReason};
use itertools::Itertools;

use super::account::Account;
use super::clients::Clients;
use super::entry::Entry;
use super::names::TASKS_MAX;
use super::value::Value;
use super::versioned::MIRROR;
use crate::kafka::accepted::Accepted;
use crate::kafka::fixed_default;

const FACTOR: &str = "replication.factor";
const FLUSH: &str = "offset.flush.";
const HEARTBEATS: &str = "emit.heartbeats.enabled";
const LAG_METRIC: &str = "replication.record.lag.metric.";

/// The most clusters that are combined into flows. The number of pairs grows quadratically.
const CLUSTERS_MAX: usize = 16;

/// The most parts between dots in the alias of a target. This limits the work for a very long name.
const ALIAS_PARTS_MAX: usize = 16;

/// The aliases of the two clusters in `SOURCE->TARGET`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Flow<'a> {
    source: &'a str,
    target: &'a str,
}

/// The part of Kafka Connect that reads some settings.
#[derive(Clone, Copy)]
pub(super) enum ConnectPart {
    Worker,
    Connector,
    /// `connect-mirror-maker.sh`, which starts a worker and a connector for each flow.
    MirrorMaker,
}

impl ConnectPart {
    /// Guesses the part from typical names; `None` if the settings are not for Connect.
    pub(super) fn of(entries: &[Entry], scenario: &ScenarioFile) -> Option<ConnectPart> {
        let has_prefix = |starts: &[&str]| {
            entries
                .iter()
                .any(|entry| starts.iter().any(|start| entry.name.starts_with(start)))
        };

        if entries
            .iter()
            .any(|entry| entry.name == "clusters" || entry.name.contains("->"))
        {
            Some(ConnectPart::MirrorMaker)
        } else if has_prefix(&[
            "connector.class",
            TASKS_MAX,
            Mirror::PRODUCER,
            "source.consumer.",
            "source.cluster.",
        ]) {
            Some(ConnectPart::Connector)
        } else if has_prefix(&["offset.storage.", "key.converter", FLUSH]) {
            Some(ConnectPart::Worker)
        } else {
            // A file with only `consumer.*` names is a connector's if the scenario has no other consumers.
            let only_mirrors_read = scenario.consumers.is_empty() && !scenario.mirrors.is_empty();
            let is_for_consumer = |entry: &Entry| entry.name.starts_with(Mirror::CONSUMER);
            (only_mirrors_read && !entries.is_empty() && entries.iter().all(is_for_consumer))
                .then_some(ConnectPart::Connector)
        }
    }
}

/// Returns the flow with which a name starts. The target ends at the first dot, unless `clusters` has a longer alias.
fn flow_of<'a>(name: &'a str, clusters: &BTreeSet<&str>) -> Option<Flow<'a>> {
    let (source, rest) = name.split_once("->")?;
    let mut candidates = rest
        .match_indices('.')
        .take(ALIAS_PARTS_MAX)
        .map(|(dot, _)| &rest[..dot]);
    let listed = candidates
        .clone()
        .filter(|alias| clusters.contains(alias))
        .last();
    let target = listed.or(candidates.next())?;
    Some(Flow { source, target })
}

/// Returns the flows that run, starting with those that the file names (`MirrorMakerConfig`).
/// `last` has the last entry of each name.
fn enabled_flows<'a>(entries: &'a [Entry], last: &BTreeMap<&str, &'a Entry>) -> Vec<Flow<'a>> {
    let listed = last.get("clusters").map_or("", |entry| &entry.value);
    let listed = listed.split(',').map(str::trim);
    let clusters = listed.clone().collect();
    let named = entries
        .iter()
        .filter_map(|entry| flow_of(&entry.name, &clusters));
    let pairs = listed.take(CLUSTERS_MAX).permutations(2).map(|pair| Flow {
        source: pair[0],
        target: pair[1],
    });

    named
        .chain(pairs)
        .filter(|&flow| is_enabled(flow, last))
        .unique()
        .collect()
}

/// Returns the flow that a mirror takes: the one whose source has its name, or else the first.
fn flow_for<'a>(mirror: &Mirror, flows: &[Flow<'a>]) -> Option<Flow<'a>> {
    let named = flows.iter().find(|flow| flow.source == mirror.name);
    named.or(flows.first()).copied()
}

/// Whether a file lists both clusters of a flow, or enables it by name. Any other flow may be a typo.
fn is_declared(Flow { source, target }: Flow<'_>, last: &BTreeMap<&str, &Entry>) -> bool {
    let listed = last.get("clusters").map_or("", |entry| &entry.value);
    let is_listed = |alias: &str| listed.split(',').any(|other| other.trim() == alias);
    let own_flag = format!("{source}->{target}.enabled");
    last.contains_key(own_flag.as_str()) || (is_listed(source) && is_listed(target))
}

/// Whether a flow copies records. Its own `enabled` takes precedence over the one for all flows.
fn is_enabled(Flow { source, target }: Flow<'_>, last: &BTreeMap<&str, &Entry>) -> bool {
    let flag = |name: &str| Some(last.get(name)?.value.eq_ignore_ascii_case("true"));
    let own_flag = |name: &str| flag(&format!("{source}->{target}.{name}"));
    if let Some(enabled) = own_flag("enabled") {
        return enabled;
    }

    // Without its own `enabled`, a flow only gets a worker for its heartbeats.
    let has_worker = own_flag(HEARTBEATS).or(flag(HEARTBEATS)) != Some(false);
    match flag("enabled") {
        Some(enabled) => enabled && has_worker,
        // A file without `clusters` is an excerpt, and need not enable its flow.
        None => !last.contains_key("clusters"),
    }
}

/// The prefix with which a file addresses each part of Connect; `None` if it cannot address that part.
#[derive(Default)]
struct Scopes {
    all_flows: Option<String>,
    connector: Option<String>,
    source_cluster: Option<String>,
    worker: Option<String>,
}

impl Scopes {
    fn of(part: ConnectPart, flow: Option<Flow<'_>>) -> Self {
        match (part, flow) {
            (ConnectPart::Worker, _) => Scopes {
                worker: Some(String::new()),
                ..Scopes::default()
            },
            (ConnectPart::Connector, _) => Scopes {
                connector: Some(String::new()),
                ..Scopes::default()
            },
            (ConnectPart::MirrorMaker, Some(Flow { source, target })) => Scopes {
                all_flows: Some(String::new()),
                connector: Some(format!("{source}->{target}.")),
                source_cluster: Some(format!("{source}.")),
                worker: Some(format!("{target}.")),
            },
            (ConnectPart::MirrorMaker, None) => Scopes::default(),
        }
    }
}

/// One way in which settings reach a task.
struct Route {
    /// The beginning of the names in the file, such as `B.producer.`.
    name_prefix: String,
    /// The beginning of the mirror's keys that replaces it, such as `producer.override.`.
    key_prefix: &'static str,
}

impl Route {
    /// Returns the mirror's key for a name in the file; `None` unless the route brings a known setting to a task.
    fn key_for(&self, name: &str) -> Option<String> {
        let rest = name.strip_prefix(&self.name_prefix)?;
        let key = format!("{}{rest}", self.key_prefix);
        let is_simulated = SchemaNode::section("mirror").key(&key).is_some();
        (is_simulated || is_setting_of(self.client(), rest)).then_some(key)
    }

    /// Returns `producer` or `consumer` for a route to a client. No setting belongs to another word.
    fn client(&self) -> &'static str {
        let (client, _) = self.key_prefix.split_once('.').unwrap_or_default();
        client
    }
}

/// Returns all routes, with `None` for those that the reader lacks. The index of a route is its *rank*, and a
/// higher rank takes precedence (`MirrorMakerConfig`, `MirrorConnectorConfig`, `Worker`).
fn routes(part: ConnectPart, flow: Option<Flow<'_>>) -> [Option<Route>; 10] {
    let scopes = Scopes::of(part, flow);
    let route = |scope: &Option<String>, name: &str, key_prefix: &'static str| {
        Some(Route {
            name_prefix: scope.clone()? + name,
            key_prefix,
        })
    };
    [
        route(&scopes.all_flows, TASKS_MAX, TASKS_MAX),
        route(&scopes.all_flows, LAG_METRIC, LAG_METRIC),
        route(&scopes.worker, FLUSH, FLUSH),
        route(&scopes.worker, "producer.", Mirror::PRODUCER),
        route(&scopes.connector, TASKS_MAX, TASKS_MAX),
        route(&scopes.connector, LAG_METRIC, LAG_METRIC),
        route(&scopes.connector, Mirror::PRODUCER, Mirror::PRODUCER),
        route(&scopes.connector, Mirror::CONSUMER, Mirror::CONSUMER),
        route(&scopes.source_cluster, Mirror::CONSUMER, Mirror::CONSUMER),
        route(&scopes.connector, "source.consumer.", Mirror::CONSUMER),
    ]
}

/// Returns a `name` that ends with a `known` setting, for messages. Any part of its prefix that is
/// not a word of Connect might be a secret, and becomes `*`.
fn with_prefix(name: &str, known: &str) -> String {
    const WORDS: [&str; 6] = [
        "cluster", "consumer", "override", "producer", "source", "target",
    ];
    let words = name[..name.len() - known.len()].split_terminator('.');
    let words = words.map(|word| if WORDS.contains(&word) { word } else { "*" });
    words.dedup().chain([known]).join(".")
}

/// Adds the settings of one part of Connect.
pub(super) fn add_connect(
    clients: &mut Clients,
    account: &mut Account,
    part: ConnectPart,
    entries: &[Entry],
    file: &str,
    scenario: &ScenarioFile,
) -> Result<(), LoadError> {
    let last: BTreeMap<_, _> = entries
        .iter()
        .map(|entry| (entry.name.as_str(), entry))
        .collect();
    // The settings of another type of connector reach no mirror.
    let is_mirror = last
        .get("connector.class")
        .is_none_or(|entry| entry.value.contains("MirrorSource"));
    let mirrors = if is_mirror {
        &scenario.mirrors[..]
    } else {
        &[]
    };
    let selects_flow = |entry: &&&Entry| matches!(flow_key(&entry.name), "clusters" | "enabled");
    if let Some(entry) = last
        .values()
        .filter(selects_flow)
        .find(|entry| entry.is_placeholder())
    {
        return Err(entry.invalid(
            file,
            flow_key(&entry.name),
            "a value that selects flows".into(),
        ));
    }
    let flows = enabled_flows(entries, &last);

    let mut handled = BTreeSet::new();
    for mirror in mirrors {
        let flow = flow_for(mirror, &flows);
        if let Some(factor) = factor_of(part, flow, &last, file)? {
            clients.mirror_factors.push((factor, mirror.target.clone()));
        }

        for (rank, route) in routes(part, flow).into_iter().enumerate() {
            let Some(route) = route else { continue };
            // A file without any of these settings shows that the mirror has the defaults.
            account.is_file_used = true;
            clients.add_file(format!("mirror.{}.{}", mirror.name, route.key_prefix), file);
            for (&name, entry) in &last {
                let Some(key) = route.key_for(name) else {
                    continue;
                };

                let (client, setting) = (route.client(), &key[route.key_prefix.len()..]);
                entry.check(client, setting, file)?;
                if let Some(schema) = SchemaNode::section("mirror").key(&key) {
                    let key = format!("mirror.{}.{key}", mirror.name);
                    let accepted = Accepted::of(client, setting);
                    let value = account.simulate(&key, schema, accepted, entry, file)?;
                    clients.values.extend(value.map(|value| (rank, value)));
                } else {
                    let default = fixed_default(client, setting);
                    account.check_default(MIRROR, &key, &entry.value, default, &entry.place(file));
                    account.not_simulated.insert(key);
                }
                handled.insert(name);
            }
        }
    }

    // A flow that no mirror takes cannot change the result, and neither can its settings.
    let mut other_flows = flows.clone();
    other_flows.truncate(CLUSTERS_MAX * CLUSTERS_MAX);
    other_flows.retain(|&flow| {
        let is_taken = mirrors
            .iter()
            .any(|mirror| flow_for(mirror, &flows) == Some(flow));
        !mirrors.is_empty() && !is_taken && is_declared(flow, &last)
    });
    if !other_flows.is_empty() {
        account.readings.push(format!(
            "{file}: a flow without its own [[mirror]] is not simulated ({} of {} flows)",
            other_flows.len(),
            flows.len()
        ));
    }
    let other_routes: Vec<Route> = other_flows
        .into_iter()
        .flat_map(|flow| routes(part, Some(flow)))
        .flatten()
        .collect();

    for entry in last.values() {
        if handled.contains(entry.name.as_str()) {
            continue;
        }
        if let Some(key) = other_routes
            .iter()
            .find_map(|route| route.key_for(&entry.name))
        {
            account
                .not_applicable
                .insert(format!("{key} of another flow"));
        } else {
            add_other(account, entry, &entry.place(file), !mirrors.is_empty());
        }
    }
    Ok(())
}

/// Returns a name without the prefix of its flow.
fn flow_key(name: &str) -> &str {
    let of_flow = name
        .split_once("->")
        .and_then(|(_, rest)| rest.split_once('.'));
    of_flow.map_or(name, |(_, key)| key)
}

/// Returns the number of replicas of the topics that a flow creates, if the file gives one.
fn factor_of(
    part: ConnectPart,
    flow: Option<Flow<'_>>,
    last: &BTreeMap<&str, &Entry>,
    file: &str,
) -> Result<Option<Value>, LoadError> {
    let scopes = Scopes::of(part, flow);
    let mut prefixes = [scopes.connector, scopes.all_flows].into_iter().flatten();
    let Some(entry) = prefixes.find_map(|prefix| last.get(&*(prefix + FACTOR))) else {
        return Ok(None);
    };

    let invalid = |_| entry.invalid(file, FACTOR, "an integer".to_owned());
    let factor: i16 = entry.value.parse().map_err(invalid)?;
    // -1 leaves the number to the brokers.
    Ok((factor != -1).then(|| Value {
        name: FACTOR.to_owned(),
        text: factor.to_string(),
        ..Value::of(entry, file)
    }))
}

/// Records a setting of Connect that has reached no mirror.
fn add_other(account: &mut Account, entry: &Entry, place: &str, has_mirror: bool) {
    let (name, value) = (entry.name.as_str(), &entry.value);
    let is_simulated = |name: &str| {
        let keys = [Mirror::CONSUMER, Mirror::PRODUCER].map(|prefix| format!("{prefix}{name}"));
        name == TASKS_MAX
            || name.starts_with(FLUSH)
            || keys
                .iter()
                .any(|key| SchemaNode::section("mirror").key(key).is_some())
    };

    // The prefix is unknown, so look for the longest ending that is a setting.
    let endings = name.match_indices('.').map(|(dot, _)| &name[dot + 1..]);
    let known = [name]
        .into_iter()
        .chain(endings)
        .find(|ending| is_setting(ending) || is_connect_setting(ending));
    match known {
        // These have already selected the flows and the mirrors.
        Some("clusters" | "enabled" | "connector.class") => {}
        Some(known @ "connector.client.config.override.policy")
            if has_mirror
                && !value
                    .trim_end_matches("ConnectorClientConfigOverridePolicy")
                    .ends_with("All") =>
        {
            let reason = UnusedReason::Overruled("only the policy All is simulated".into());
            account.note_unused(known, place, reason);
        }
        // The admin client shares names with the other clients, but is not simulated.
        Some(known) if !is_simulated(known) || name.ends_with(&format!("admin.{known}")) => {
            account.not_simulated.insert(known.to_owned());
            if has_mirror {
                let default = fixed_default("connect", known);
                account.check_default(MIRROR, known, value, default, place);
            }
        }
        // The setting is simulated, but no route has brought it to a mirror.
        Some(known) => {
            let name = with_prefix(name, known);
            if has_mirror {
                account.note_unused(&name, place, UnusedReason::ConnectPrefix);
            }
            account.not_applicable.insert(name);
        }
        None => {
            let bare = ["override.", "producer.", "consumer."]
                .iter()
                .find_map(|prefix| name.rsplit_once(prefix));
            account.add_unknown(bare.map_or(flow_key(name), |(_, rest)| rest), place);
        }
    }
}
