//! The settings of MirrorMaker 2. A *flow* such as `A->B` copies from cluster A to cluster B.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::Properties;
use super::java::Entry;
use super::versioned::Owner;
use crate::diagnostic::LoadError;
use crate::file::{Mirror, ScenarioFile};
use crate::kafka::{fixed_default, is_connect_setting, is_setting, is_setting_of};
use crate::schema::SchemaNode;

pub(super) const WRONG_PREFIX: &str = "Kafka gives a setting with this prefix to no task of the simulated flow; \
    a connector or an enabled flow takes `consumer.` and `producer.override.`";

pub(super) const TASKS_MAX: &str = "tasks.max";
const FLUSH: &str = "offset.flush.";
const HEARTBEATS: &str = "emit.heartbeats.enabled";
const LAG_METRIC: &str = "replication.record.lag.metric.";

/// The part of Kafka Connect that reads some settings.
#[derive(Clone, Copy)]
pub(super) enum Reader {
    Worker,
    Connector,
    /// `connect-mirror-maker.sh`, which starts a worker and a connector for each flow.
    MirrorMaker,
}

impl Reader {
    pub(super) fn of(entries: &[Entry], scenario: &ScenarioFile) -> Option<Reader> {
        let has = |starts: &[&str]| {
            entries
                .iter()
                .any(|it| starts.iter().any(|start| it.name.starts_with(start)))
        };
        if entries
            .iter()
            .any(|it| it.name == "clusters" || it.name.contains("->"))
        {
            Some(Reader::MirrorMaker)
        } else if has(&[
            "connector.class",
            TASKS_MAX,
            Mirror::PRODUCER,
            "source.consumer.",
            "source.cluster.",
        ]) {
            Some(Reader::Connector)
        } else if has(&["offset.storage.", "key.converter", FLUSH]) {
            Some(Reader::Worker)
        } else {
            let only_mirrors_read = scenario.consumers.is_empty() && !scenario.mirrors.is_empty();
            let is_for_consumer = |it: &Entry| it.name.starts_with(Mirror::CONSUMER);
            (only_mirrors_read && entries.iter().all(is_for_consumer)).then_some(Reader::Connector)
        }
    }
}

/// Returns the aliases of the source and the target, if the name starts with a flow. Those in
/// `clusters` may contain dots.
fn flow_of<'a>(name: &'a str, clusters: &BTreeSet<&str>) -> Option<(&'a str, &'a str)> {
    let (source, rest) = name.split_once("->")?;
    let mut targets = rest.match_indices('.').take(16).map(|it| &rest[..it.0]);
    let listed = targets.clone().filter(|it| clusters.contains(it)).last();
    Some((source, listed.or(targets.next())?))
}

/// Returns the flows that run, starting with those that the file names (`MirrorMakerConfig`).
fn enabled_flows<'a>(
    entries: &'a [Entry],
    last: &BTreeMap<&str, &'a Entry>,
) -> Vec<(&'a str, &'a str)> {
    let listed = last.get("clusters").map_or("", |it| &it.value);
    let listed = listed.split(',').map(str::trim);
    let clusters = listed.clone().collect();
    let named = entries.iter().filter_map(|it| flow_of(&it.name, &clusters));
    let pairs = listed.take(16).permutations(2).map(|it| (it[0], it[1]));
    let flag = |name: &str| Some(last.get(name)?.value.eq_ignore_ascii_case("true"));
    Vec::from_iter(named.chain(pairs).filter(|(a, b)| {
        let own = |name| flag(&format!("{a}->{b}.{name}"));
        // Without its own `enabled`, a flow only gets a worker for its heartbeats.
        let has_worker = own(HEARTBEATS).or(flag(HEARTBEATS)) != Some(false);
        let common = flag("enabled").map(|it| it && has_worker);
        // A file without `clusters` is an excerpt, and need not enable its flow.
        own("enabled")
            .or(common)
            .unwrap_or(!last.contains_key("clusters"))
    }))
}

/// Returns the beginnings of the names that reach a task, each with the beginning of the mirror's
/// key. Later ones take precedence (`MirrorMakerConfig`, `MirrorConnectorConfig`, `Worker`).
fn prefixes(reader: Reader, flow: Option<(&str, &str)>) -> [(Option<String>, &'static str); 10] {
    let bare = || Some(String::new());
    let [common, connector, source, worker] = match (reader, flow) {
        (Reader::Worker, _) => [None, None, None, bare()],
        (Reader::Connector, _) => [None, bare(), None, None],
        (_, Some((a, b))) => [
            String::new(),
            format!("{a}->{b}."),
            format!("{a}."),
            format!("{b}."),
        ]
        .map(Some),
        (_, None) => Default::default(),
    };
    [
        (&common, TASKS_MAX, TASKS_MAX),
        (&common, LAG_METRIC, LAG_METRIC),
        (&worker, FLUSH, FLUSH),
        (&worker, "producer.", Mirror::PRODUCER),
        (&connector, TASKS_MAX, TASKS_MAX),
        (&connector, LAG_METRIC, LAG_METRIC),
        (&connector, Mirror::PRODUCER, Mirror::PRODUCER),
        (&connector, Mirror::CONSUMER, Mirror::CONSUMER),
        (&source, Mirror::CONSUMER, Mirror::CONSUMER),
        (&connector, "source.consumer.", Mirror::CONSUMER),
    ]
    .map(|(scope, name, key)| (scope.clone().map(|scope| scope + name), key))
}

/// Returns a `name` that ends with a `known` setting, for messages. Any part of its prefix that is
/// not a word of Connect might be a secret, and becomes `*`.
fn with_prefix(name: &str, known: &str) -> String {
    const WORDS: [&str; 6] = [
        "cluster", "consumer", "override", "producer", "source", "target",
    ];
    let words = name[..name.len() - known.len()].split_terminator('.');
    let words = words.map(|it| if WORDS.contains(&it) { it } else { "*" });
    words.dedup().chain([known]).join(".")
}

impl Properties {
    /// Adds the settings of one part of Connect, and returns how many of them are used.
    pub(super) fn add_connect(
        &mut self,
        reader: Reader,
        entries: &[Entry],
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        let last = BTreeMap::from_iter(entries.iter().map(|it| (it.name.as_str(), it)));
        let is_mirror = last
            .get("connector.class")
            .is_none_or(|it| it.value.contains("MirrorSource"));
        let mirrors = if is_mirror {
            &scenario.mirrors[..]
        } else {
            &[]
        };
        let flows = enabled_flows(entries, &last);
        let (mut handled, mut used) = (BTreeSet::new(), 0);
        for mirror in mirrors {
            let flow = flows
                .iter()
                .find(|it| it.0 == mirror.name)
                .or(flows.first());
            for (rank, (prefix, start)) in prefixes(reader, flow.copied()).into_iter().enumerate() {
                let Some(prefix) = prefix else { continue };
                let (client, _) = start.split_once('.').unwrap_or_default();
                for Entry {
                    name, value, line, ..
                } in last.values()
                {
                    let Some(rest) = name.strip_prefix(&prefix) else {
                        continue;
                    };
                    let (key, place) = (format!("{start}{rest}"), format!("{file}:{line}"));
                    if let Some(schema) = SchemaNode::section("mirror").key(&key) {
                        let key = format!("mirror.{}.{key}", mirror.name);
                        self.insert(&key, rank, value, schema, &place, scenario)?;
                        used += 1;
                    } else if is_setting_of(client, rest) {
                        let default = fixed_default(client, rest);
                        used += self.check_default(Owner::Mirrors, &key, value, default, &place);
                        self.not_simulated.insert(key);
                    } else {
                        continue;
                    }
                    handled.insert(name);
                }
            }
        }
        for Entry {
            name, value, line, ..
        } in last.values().filter(|it| !handled.contains(&it.name))
        {
            used += self.add_other(name, value, &format!("{file}:{line}"), !mirrors.is_empty());
        }
        Ok(used)
    }

    /// Records a setting of Connect that no mirror has got. Returns the same as `check_default`.
    fn add_other(&mut self, name: &str, value: &str, place: &str, has_mirror: bool) -> usize {
        let is_simulated = |name: &str| {
            let keys = [Mirror::CONSUMER, Mirror::PRODUCER].map(|it| format!("{it}{name}"));
            name == TASKS_MAX
                || name.starts_with(FLUSH)
                || keys
                    .iter()
                    .any(|key| SchemaNode::section("mirror").key(key).is_some())
        };
        let endings = name.match_indices('.').map(|(dot, _)| &name[dot + 1..]);
        match [name]
            .into_iter()
            .chain(endings)
            .find(|it| is_setting(it) || is_connect_setting(it))
        {
            Some("clusters" | "enabled" | "connector.class") => {}
            Some(known @ "connector.client.config.override.policy")
                if has_mirror
                    && !value
                        .trim_end_matches("ConnectorClientConfigOverridePolicy")
                        .ends_with("All") =>
            {
                self.note_unused(known, place, "only the policy All is simulated");
            }
            Some(known) if !is_simulated(known) || name.ends_with(&format!("admin.{known}")) => {
                self.not_simulated.insert(known.to_owned());
                let default = fixed_default("connect", known).filter(|_| has_mirror);
                return self.check_default(Owner::Mirrors, known, value, default, place);
            }
            Some(known) => {
                let name = with_prefix(name, known);
                if has_mirror {
                    self.note_unused(&name, place, WRONG_PREFIX);
                }
                self.not_applicable.insert(name);
            }
            None => {
                let bare = ["override.", "producer.", "consumer."]
                    .iter()
                    .find_map(|it| name.rsplit_once(it));
                self.add_unknown(bare.map_or(name, |it| it.1), place);
            }
        }
        0
    }
}
