//! Decides which value wins when the command line overrides a default, but a topic, broker or link has its own value.
//!
//! For example, `--set min.insync.replicas=2` changes the default in `[settings]`, and a topic has its own
//! `min.insync.replicas = 1`. The result depends on where the topic's value comes from:
//!
//! - If it comes from a built-in scenario that is run by name, any override wins. The topic gets 2.
//! - If it comes from `--properties`, an override from `--set` or `--vary` wins. The topic gets 2.
//! - Otherwise the topic keeps 1, and a note tells the user that the override does not apply to this topic.

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::join_dotted_keys;
use super::overrides::{as_table, named_tables};
use crate::allow::unused::UnusedSetting;
use crate::file::schema::SchemaNode;
use crate::text::diagnostic::Problem;
use crate::text::layer::LayerKind;
use crate::text::source::{SourceSpan, Sources};
use crate::text::suggest::excerpt;

/// The TOML tables that hold defaults, each with the sections that inherit those defaults and can replace them. For
/// example, a `[[topic]]` inherits from `[settings]`.
const DEFAULTS: [(&str, &[&str]); 5] = [
    ("settings", &["settings", "broker", "topic", "share-group"]),
    ("machine", &["machine", "broker"]),
    ("link.follower", &["link"]),
    ("link.producer", &["link", "mirror"]),
    ("link.rack", &["link"]),
];

/// The sections that list everything that inherits a default. For example, every topic has a `[[topic]]` table. In
/// contrast, a broker or a link can exist without a table.
const COMPLETE_SECTIONS: [&str; 3] = ["settings", "topic", "share-group"];

/// Whether the link with this `name` and `table` inherits from the table at the path `defaults`.
fn inherits(name: &str, table: &DeTable<'_>, defaults: &str) -> bool {
    let has = |key: &str| table.contains_key(key);
    match defaults {
        "link.follower" => name == "rack" || has("racks") || has("client.broker"),
        "link.producer" => name == "rack" || has("racks") || has("client.producer"),
        "link.rack" => has("racks"),
        _ => true,
    }
}

/// Returns the source position of the override that set `value` or a nested key, such as `latency.median`. Returns
/// `None` if the whole value comes from a file.
fn override_in(value: &Spanned<DeValue<'_>>) -> Option<SourceSpan> {
    let span = SourceSpan::from(value.span());
    if span.is_override() {
        return Some(span);
    }
    value.get_ref().as_table()?.values().find_map(override_in)
}

/// Maps a key for one direction of traffic to the key for both directions, such as `request.latency` to `latency`.
fn two_way_key(key: &str) -> Option<&'static str> {
    match key {
        "request.latency" | "response.latency" => Some("latency"),
        "network.inbound" | "network.outbound" => Some("network.bandwidth"),
        _ => None,
    }
}

/// Returns the keys that take precedence over the default `key` if a table of `section` has them. For example,
/// `log.roll.ms` and a topic's `segment.ms` both take precedence over `log.roll.hours`.
pub fn stronger_keys<'k>(section: &str, key: &'k str) -> Vec<&'k str> {
    match key {
        _ if section == "mirror" && key.ends_with("latency") => {
            vec!["source.latency", "target.latency"]
        }
        "latency" => vec![key, "request.latency", "response.latency"],
        "network.bandwidth" => vec![key, "network.inbound", "network.outbound"],
        "log.retention.hours" => vec!["log.retention.minutes", "log.retention.ms", "retention.ms"],
        "log.roll.hours" => vec!["log.roll.ms", "segment.ms"],
        "message.max.bytes" => vec!["max.message.bytes"],
        "log.flush.interval.messages" => vec!["flush.messages"],
        "log.flush.interval.ms" => vec!["flush.ms"],
        "log.roll.ms" => vec!["segment.ms"],
        "log.retention.minutes" => vec!["log.retention.ms", "retention.ms"],
        // A topic or share group config is usually named like the broker config, without `log.` or `group.`.
        _ => [
            Some(key),
            key.strip_prefix("log."),
            key.strip_prefix("group."),
        ]
        .into_iter()
        .flatten()
        .collect(),
    }
}

/// A default that the command line has overridden: one key and its value in one of the [`DEFAULTS`] tables.
struct Overridden<'a> {
    key: Spanned<DeString<'a>>,
    value: Spanned<DeValue<'a>>,
    /// The position of the override, which may have set only a part of `value`.
    span: SourceSpan,
}

impl<'a> Overridden<'a> {
    /// Returns the overridden keys of the table at the path `defaults`.
    fn all_in(root: &DeTable<'a>, defaults: &str) -> Vec<Self> {
        let table = defaults
            .split('.')
            .try_fold(root, |table, name| table.get(name)?.get_ref().as_table());
        let overridden = table.into_iter().flatten().filter_map(|(key, value)| {
            Some(Overridden {
                span: override_in(value)?,
                key: key.clone(),
                value: value.clone(),
            })
        });
        overridden.collect()
    }

    /// Makes this overridden default apply to `table`, by removing the table's own values that lose to the override.
    ///
    /// Returns the keys that still hide the override, each with the source position of its value. A key hides the
    /// override if it takes precedence and has a different value.
    fn apply_to(
        &self,
        table: &mut DeTable<'a>,
        section: &str,
        sources: &Sources,
    ) -> Vec<(&str, SourceSpan)> {
        let value_at = |span| sources.text_of(span).trim_matches(['"', '\'']);
        let two_way = two_way_key(self.key.get_ref());
        let yields = |own_span| match sources.layer(own_span).kind {
            // A mirror has no keys for a single direction. So an override of one direction cannot replace the mirror's
            // latency, which applies to both directions.
            LayerKind::BuiltIn => section != "mirror" || two_way.is_none(),
            LayerKind::Property => sources.layer(self.span).kind.is_set_or_vary(),
            _ => false,
        };

        let mut hiding = Vec::new();
        for stronger in stronger_keys(section, self.key.get_ref())
            .into_iter()
            .chain(two_way)
        {
            let is_two_way = Some(stronger) == two_way;
            // The table has its own key for this direction, so its key for both directions is irrelevant here.
            if is_two_way && table.contains_key(&self.key) {
                continue;
            }
            let Some(own_value) = table.get(stronger) else {
                continue;
            };
            let own_span = override_in(own_value).unwrap_or(own_value.span().into());
            if value_at(own_span) == value_at(self.span) {
                continue;
            }

            if !yields(own_span) {
                hiding.push((stronger, own_span));
            } else if is_two_way {
                // Override only this direction. The table's key for both directions stays for the other direction.
                table.insert(self.key.clone(), self.value.clone());
            } else {
                table.remove(stronger);
            }
        }
        hiding
    }
}

/// Applies each overridden default to the tables that inherit it. Adds a note for each table whose own value hides the
/// override, and returns the overrides to report as unused settings.
///
/// An override is unused if the hiding value comes from an earlier [`LayerKind`], such as the scenario's file. A hiding
/// value from the same or a later kind is a deliberate exception. Such exceptions make a `--set` or `--vary` unused
/// only if they hide it in every table of one of the [`COMPLETE_SECTIONS`].
///
/// A topic's value never makes a broker config from `--properties` unused, because topic configs override broker
/// configs in a real cluster too.
pub(super) fn resolve(
    root: &mut DeTable<'_>,
    sources: &Sources,
    notes: &mut Vec<String>,
) -> Result<Vec<UnusedSetting>, Problem> {
    let mut hidden = Vec::new();
    // Collect the overrides first, because the loop changes the tables that hold them.
    let overridden_by_table = DEFAULTS.map(|(defaults, _)| Overridden::all_in(root, defaults));

    for ((defaults, sections), overridden) in DEFAULTS.into_iter().zip(overridden_by_table) {
        for default in overridden {
            let full_key = format!("{defaults}.{}", default.key.get_ref());
            let setting = full_key.trim_start_matches("settings.");
            let layer = sources.layer(default.span);

            for section in sections {
                let mut hiding_by_table = Vec::new();
                for (path, table) in inheriting_tables(root, section, defaults)? {
                    hiding_by_table.push((path, default.apply_to(table, section, sources)));
                }
                let is_hidden_everywhere = layer.kind.is_set_or_vary()
                    && COMPLETE_SECTIONS.contains(section)
                    && hiding_by_table.iter().all(|(_, hiding)| !hiding.is_empty());
                let is_default_of_topics = layer.kind == LayerKind::Property && *section == "topic";

                for (path, hiding) in hiding_by_table {
                    for (key, own_span) in hiding {
                        let reason = format!("does not apply to {path}, which has its own {key}");
                        let own_value = excerpt(sources.text_of(own_span));
                        notes.push(format!("{setting} {reason} = {own_value}"));

                        let is_earlier = sources.layer(own_span).kind.applies_before(layer.kind);
                        if is_hidden_everywhere || (is_earlier && !is_default_of_topics) {
                            let clause = format!("it {reason}");
                            hidden.push(UnusedSetting::overruled(setting, &layer.place, clause));
                        }
                    }
                }
            }
        }
    }
    Ok(hidden)
}

/// Returns the tables of `section` that inherit from the table `defaults`, each with its path, such as `topic.orders`.
fn inheriting_tables<'t, 'a>(
    root: &'t mut DeTable<'a>,
    section: &str,
    defaults: &str,
) -> Result<Vec<(String, &'t mut DeTable<'a>)>, Problem> {
    // The table of defaults can itself hide an override: `log.retention.ms` wins over `log.retention.hours`.
    if section == defaults {
        let table = root.get_mut(section).and_then(as_table);
        return Ok(table
            .map(|table| (section.to_owned(), table))
            .into_iter()
            .collect::<Vec<_>>());
    }

    let mut tables = Vec::new();
    for (name, table) in named_tables(root, section) {
        join_dotted_keys(table, SchemaNode::section(section), section)?;
        if section != "link" || inherits(&name, table, defaults) {
            tables.push((format!("{section}.{name}"), table));
        }
    }
    Ok(tables)
}
