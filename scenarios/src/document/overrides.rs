//! `--set KEY=VALUE`: replaces a value of the parsed TOML before it is checked.
//!
//! A key is a path. In `producer.p.acks`, `producer` is the *section*, `p` names one of its tables, and `acks` is
//! the key in that table. Keys of `[settings]` need no section, and `producer.acks` stands for all producers.

use std::ops::Range;

use itertools::Itertools;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::merge::{push, shift};
use super::{join_dotted_keys, label};
use crate::file::schema::SchemaNode;
use crate::file::{DEFAULT_LINKS, Rule};
use crate::kafka::CLIENTS;
use crate::text::diagnostic::Problem;
use crate::text::layer::{LayerKind, TableKey};
use crate::text::source::{SourceSpan, Sources};
use crate::text::suggest::{did_you_mean, excerpt, nearest};

/// The most tables that a help text lists, so that it stays short.
const LISTED_TABLES_MAX: usize = 10;

/// The most paths that a help text suggests, so that it stays short.
const SUGGESTED_PATHS_MAX: usize = 3;

const ARRIVALS: &str = "arrivals";
const RATE: &str = "rate";

/// The sections with several tables, each of which has a name or an id.
const NAMED_SECTIONS: [&str; 8] = [
    "invariant",
    "broker",
    "topic",
    "producer",
    "consumer",
    "fault",
    "mirror",
    "share-group",
];

/// The other sections that an override can name.
const OTHER_SECTIONS: [&str; 6] = ["settings", "fuzz", "machine", "supervisor", "link", "rule"];

/// Describes the keys that can be set, for error messages.
const ACCEPTED: &str = "a key of [settings]; a key of the top level such as duration; fuzz.KEY; machine.KEY; supervisor.KEY; link.follower.KEY, \
                        link.producer.KEY, link.NAME.KEY; broker.ID.KEY; topic.NAME.KEY, producer.NAME.KEY, \
                        consumer.NAME.KEY, fault.NAME.KEY, mirror.NAME.KEY, share-group.NAME.KEY of an existing table; \
                        producer.KEY, consumer.KEY for all of them; rule.PARAMETER, rule.NAME.PARAMETER";

/// Returns the keys that express the same as `key` in another way. Setting `key` removes them.
fn replaced_keys(key: &str) -> &'static [&'static str] {
    match key {
        "latency" => &["request.latency", "response.latency"],
        "arrivals" | "interval" | "mean" => &["rate"],
        "rate" => &["interval", "mean"],
        "replicas" => &["replication.factor"],
        "replication.factor" => &["replicas"],
        _ => &[],
    }
}

/// Replaces or adds a value in each table that `key` names. It is checked later with the rest.
/// `start` is the offset of the override's layer. A setting of `--properties` without a value removes the key, so that
/// it has Kafka's default.
///
/// Returns notes about the values that it removes from the file, and about the clients that it skips.
/// A key for all clients skips those that an earlier override names, and fails if that leaves none.
pub(super) fn apply<'a>(
    root: &mut DeTable<'a>,
    key: &'a str,
    value: &'a str,
    start: usize,
    sources: &Sources,
) -> Result<Vec<String>, Problem> {
    let key_span = start..start + key.len();
    let leading_space = value.len() - value.trim_start().len();
    let value_start = key_span.end + "=".len() + leading_space;
    let is_property = sources.layer(key_span.clone().into()).kind == LayerKind::Property;
    let is_removal = is_property && value.is_empty();
    add_broker_table(root, key, &key_span);

    let has_own_override = |path: &String| {
        path != key
            && sources.iter().any(|(layer_start, layer)| {
                layer_start < start
                    && layer.kind != LayerKind::Property
                    && layer.key() == Some(path.as_str())
            })
    };
    let (skipped, paths): (Vec<_>, Vec<_>) = full_paths(root, key)
        .into_iter()
        .partition(has_own_override);
    if paths.is_empty() {
        let message = "changes nothing, because each client has an override with its name";
        return Err(Problem::new(key_span.into(), excerpt(key), message)
            .accepted("either this key, or the keys with names"));
    }

    let mut notes: Vec<_> = skipped
        .iter()
        .map(|path| format!("{path} takes precedence over {key}"))
        .collect();
    for path in paths {
        let target = find_target(root, &path, &key_span).map_err(|help| {
            Problem::new(key_span.clone().into(), excerpt(key), "cannot be set")
                .accepted(ACCEPTED)
                .help(help)
        })?;
        let target = target.with_arrivals(&key_span, key)?.innermost()?;
        if is_removal {
            target.table.remove(target.key);
            continue;
        }
        let parsed = parse_value(value.trim(), value_start, target.schema.key(target.key));

        for other in replaced_keys(target.key) {
            let removed = target
                .table
                .remove(*other)
                .map(|value| SourceSpan::from(value.span()));
            if let Some(span) = removed.filter(|span| !span.is_override()) {
                notes.push(format!(
                    "{key} also replaces {other} = {}, which the scenario sets explicitly",
                    excerpt(sources.text_of(span))
                ));
            }
        }

        if let Some(old) = target.table.get(target.key)
            && !parsed.get_ref().is_table()
        {
            notes.extend(constant_note(key, old.get_ref()));
        }

        target.table.insert(
            Spanned::new(key_span.clone(), DeString::Owned(target.key.to_owned())),
            parsed,
        );
    }
    Ok(notes)
}

/// Returns the note for a constant that replaces the `old` value of `key`; `None` unless that is a distribution.
fn constant_note(key: &str, old: &DeValue<'_>) -> Option<String> {
    let kind = old.as_table()?.get("kind")?.get_ref().as_str()?;
    let parameter = match kind {
        "uniform" => "max",
        "exponential" => "mean",
        "log-normal" => "median",
        _ => return None,
    };
    Some(format!(
        "{key} replaces the {kind} distribution with a constant; to keep the distribution, change {key}.{parameter}"
    ))
}

/// Removes a key, if its table has it.
pub(super) fn remove(root: &mut DeTable<'_>, omitted: &TableKey) -> Result<(), Problem> {
    let section = omitted.section;
    let table = if omitted.table.is_empty() {
        root.get_mut(section).and_then(as_table)
    } else {
        named_tables(root, section)
            .into_iter()
            .find_map(|(name, table)| (name == omitted.table).then_some(table))
    };

    if let Some(table) = table {
        join_dotted_keys(table, SchemaNode::section(section), section)?;
        table.remove(omitted.key.as_str());
    }
    Ok(())
}

/// Expands `producer.KEY` or `producer.*.KEY` to a path for each producer, and likewise for consumers.
/// Any other key is its own path.
fn full_paths(root: &mut DeTable<'_>, key: &str) -> Vec<String> {
    let (section, rest) = key.split_once('.').unwrap_or_default();
    if !CLIENTS.contains(&section) {
        return vec![key.to_owned()];
    }

    let schema = SchemaNode::section(section);
    // A key may also lead into a nested table, as `arrivals.rate` does.
    let is_key = |key: &str| {
        schema.key(key).is_some()
            || key
                .match_indices('.')
                .map(|(dot, _)| &key[..dot])
                .any(|table| schema.key(table).is_some())
    };

    // A client's name may look like the start of a key. The name then takes precedence.
    let tables = named_tables(root, section);
    let names_one = tables
        .iter()
        .any(|(name, _)| rest.strip_prefix(&format!("{name}.")).is_some_and(is_key));
    let is_for_all = rest.starts_with("*.") || is_key(rest) && !names_one;
    if !is_for_all || tables.is_empty() {
        return vec![key.to_owned()];
    }

    let own_key = rest.strip_prefix("*.").unwrap_or(rest);
    tables
        .iter()
        .map(|(name, _)| format!("{section}.{name}.{own_key}"))
        .collect()
}

/// With `brokers = N`, adds the table that a key `broker.ID.KEY` needs. Its id is checked later.
fn add_broker_table<'a>(root: &mut DeTable<'a>, key: &'a str, span: &Range<usize>) {
    let Some(("broker", id, _)) = key.splitn(3, '.').collect_tuple() else {
        return;
    };
    let has_table = named_tables(root, "broker")
        .iter()
        .any(|(name, _)| name == id);
    if has_table || !root.contains_key("brokers") || id.parse::<u32>().is_err() {
        return;
    }

    let id = parse_value(id, span.start + "broker.".len(), None);
    let table = DeTable::from_iter([(Spanned::new(span.clone(), "id".into()), id)]);
    push(
        root,
        "broker",
        Spanned::new(span.clone(), DeValue::Table(table)),
    );
}

/// Whether a key takes a string that may look like another TOML value, such as the version `3.9`.
/// Durations and rates do not, so that a bare number still gets the hint about units.
fn takes_any_text(schema: SchemaNode) -> bool {
    schema.text("type") == "string"
        && schema.text("x-type").is_empty()
        && schema.choices().is_empty()
}

/// Parses the value of an override that begins at `offset`. Text that is no TOML value is a string,
/// so durations and names need no quotes. If the key takes a list, commas separate the elements of such text.
fn parse_value(text: &str, offset: usize, schema: Option<SchemaNode>) -> Spanned<DeValue<'_>> {
    let element_schema = schema
        .filter(|schema| schema.is_one_or_many())
        .and_then(|list| list.subschema("items"));
    let is_text = element_schema.or(schema).is_some_and(takes_any_text);

    // No key takes a date. A number or a boolean stays text if the key takes any text.
    let parsed = DeValue::parse(text)
        .ok()
        .filter(|value| match value.get_ref() {
            DeValue::Datetime(_) => false,
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) => !is_text,
            _ => true,
        });

    if parsed.is_none() && element_schema.is_some() && text.contains(',') {
        let mut start = offset;
        let elements = text.split(',').map(|element| {
            let value = parse_value(element.trim(), start, element_schema);
            start += element.len() + 1;
            value
        });
        let array = DeValue::Array(elements.collect());
        return Spanned::new(offset..offset + text.len(), array);
    }

    shift(
        parsed.unwrap_or(Spanned::new(0..text.len(), DeValue::String(text.into()))),
        offset,
    )
}

/// The table that an override changes, and the key within it.
struct Target<'t, 'a> {
    table: &'t mut DeTable<'a>,
    schema: SchemaNode,
    key: &'t str,
}

impl Target<'_, '_> {
    /// Handles the two ways to write a producer's load: `rate = R` is short for `arrivals = { rate = R }`.
    ///
    /// A new `rate` goes into the table `arrivals`, so that its kind stays. A key within `arrivals` creates that table.
    /// `span` and `given_key` belong to the override.
    fn with_arrivals(self, span: &Range<usize>, given_key: &str) -> Result<Self, Problem> {
        let Target { table, schema, key } = self;
        if schema.key(ARRIVALS).is_none() {
            return Ok(Target { table, schema, key });
        }

        let is_within_arrivals = key
            .split_once('.')
            .is_some_and(|(first, _)| first == ARRIVALS);
        if is_within_arrivals
            && !table.contains_key(ARRIVALS)
            && let Some((rate_key, rate)) = table.remove_entry(RATE)
        {
            let arrivals = table_or_insert(table, ARRIVALS, span).expect("it is new");
            arrivals.insert(rate_key, rate);
        }

        let arrivals = table.get(ARRIVALS).map(Spanned::get_ref);
        let Some(arrivals) = arrivals.and_then(DeValue::as_table).filter(|_| key == RATE) else {
            return Ok(Target { table, schema, key });
        };
        let kind = arrivals
            .get("kind")
            .and_then(|kind| kind.get_ref().as_str());
        if let Some(kind @ ("ramp" | "recorded")) = kind {
            let message = format!(
                "cannot be set, because arrivals of the kind \"{kind}\" have no single rate"
            );
            let accepted =
                "a key within `arrivals`, or a whole new table such as arrivals={rate=\"100/s\"}";
            return Err(
                Problem::new(span.clone().into(), excerpt(given_key), message).accepted(accepted),
            );
        }
        Ok(Target {
            table,
            schema,
            key: "arrivals.rate",
        })
    }

    /// Follows a key such as `arrivals.rate` into the nested table, if that exists.
    fn innermost(self) -> Result<Self, Problem> {
        let Target { table, schema, key } = self;
        join_dotted_keys(table, schema, "")?;

        // Find the longest beginning of the key that is a table in the file, and a key in the schema.
        let nested = key.rmatch_indices('.').find_map(|(dot, _)| {
            table
                .get(&key[..dot])
                .filter(|value| value.get_ref().is_table())?;
            Some((dot, schema.key(&key[..dot])?))
        });
        let Some((dot, schema)) = nested else {
            return Ok(Target { table, schema, key });
        };

        let table = table
            .get_mut(&key[..dot])
            .and_then(as_table)
            .expect("it was just found");
        Target {
            table,
            schema,
            key: &key[dot + 1..],
        }
        .innermost()
    }
}

/// Finds the table that the beginning of `key` names.
///
/// # Errors
/// If no table matches. The error holds a help text, if one is available.
fn find_target<'t, 'a>(
    root: &'t mut DeTable<'a>,
    key: &'t str,
    span: &Range<usize>,
) -> Result<Target<'t, 'a>, Option<String>> {
    let top = SchemaNode::root();
    let settings = SchemaNode::section("settings");
    let mut top_keys = top.key_names().to_vec();
    top_keys.retain(|name| !top.key(name).is_some_and(SchemaNode::holds_tables));
    if top_keys.contains(&key) {
        return Ok(Target {
            table: root,
            schema: top,
            key,
        });
    }

    let (section, rest) = match settings.key(key) {
        Some(_) => ("settings", key),
        None => key.split_once('.').unwrap_or_default(),
    };
    match section {
        "settings" | "fuzz" | "machine" | "supervisor" => {
            return Ok(Target {
                table: table_or_insert(root, section, span).ok_or(None)?,
                schema: SchemaNode::section(section),
                key: rest,
            });
        }
        "link" => {
            // The default links can be set even if the file has no table for them.
            let links = table_or_insert(root, section, span).ok_or(None)?;
            // `[link.rack]` is optional, so only a key within it creates it.
            let is_wanted = |name: &&str| *name != "rack" || rest.starts_with("rack.");
            for name in DEFAULT_LINKS.into_iter().filter(is_wanted) {
                table_or_insert(links, name, span);
            }
        }
        "rule" => return find_rule_target(root, rest),
        _ if NAMED_SECTIONS.contains(&section) => {}
        _ => {
            let names = top_keys
                .into_iter()
                .chain(settings.key_names().iter().copied());
            return Err(suggest_full_path(root, key)
                .or_else(|| did_you_mean(key, names))
                .or_else(|| suggest_section(root, section, rest)));
        }
    }

    find_named_target(root, section, rest)
}

/// Finds the table of `section` that `path` names. `path` is `NAME.KEY`. Fails like [`find_target`].
fn find_named_target<'t, 'a>(
    root: &'t mut DeTable<'a>,
    section: &str,
    path: &'t str,
) -> Result<Target<'t, 'a>, Option<String>> {
    let tables = named_tables(root, section);
    let names: Vec<String> = tables.iter().map(|(name, _)| name.clone()).collect();
    let targets = tables.into_iter().filter_map(|(name, table)| {
        let key = path
            .strip_prefix(&name)?
            .strip_prefix('.')
            .filter(|key| !key.is_empty())?;
        Some(Target {
            table,
            schema: SchemaNode::section(section),
            key,
        })
    });

    // Names may contain dots, so the longest name that fits wins.
    targets
        .min_by_key(|target| target.key.len())
        .ok_or_else(|| {
            suggest_key(section, path, &names).or_else(|| suggest_table(section, path, &names))
        })
}

/// Suggests a full key if `path` resembles a key without the name of its table. `names` are the section's tables.
fn suggest_key(section: &str, path: &str, names: &[String]) -> Option<String> {
    // If a valid key follows the first word, that word is a wrong name of a table.
    let schema = SchemaNode::section(section);
    if let Some((_, key)) = path.split_once('.')
        && schema.key(key).is_some()
    {
        return None;
    }

    // Some keys of `[settings]` start with `broker.` too.
    if section == "broker" {
        let settings = SchemaNode::section("settings").key_names().iter().copied();
        if let Some(help) = did_you_mean(&format!("broker.{path}"), settings) {
            return Some(help);
        }
    }

    let table = names.first()?;
    let key = nearest(path, schema.key_names().iter().copied())?;
    Some(if CLIENTS.contains(&section) {
        format!("did you mean \"{section}.{key}\"?")
    } else {
        format!("did you mean \"{section}.{}.{key}\"?", excerpt(table))
    })
}

/// Returns the help for a `path` that starts with none of the `names` of a section's tables.
fn suggest_table(section: &str, path: &str, names: &[String]) -> Option<String> {
    let given_name = path.split('.').next()?;
    if let Some(help) = did_you_mean(given_name, names.iter().map(String::as_str)) {
        return Some(help);
    }
    if names.is_empty() {
        return Some(format!("the scenario has no [[{section}]]"));
    }

    let listed = names
        .iter()
        .take(LISTED_TABLES_MAX)
        .map(|name| format!("{section}.{name}"))
        .join(", ");
    Some(format!("tables of this scenario: {listed}"))
}

/// Finds a key or parameter of a `[[rule]]`. `path` may leave out the name of the only rule.
fn find_rule_target<'t, 'a>(
    root: &'t mut DeTable<'a>,
    path: &'t str,
) -> Result<Target<'t, 'a>, Option<String>> {
    let schema = SchemaNode::section("rule");
    let Some(DeValue::Array(rules)) = root.get_mut("rule").map(Spanned::get_mut) else {
        return Err(Some(
            "the scenario has no [[rule]]; --rule adds one".to_owned(),
        ));
    };

    let is_only_rule = rules.len() == 1;
    let mut known_parameters = Vec::new();
    for rule in rules.iter_mut() {
        let name = label(rule.get_ref()).unwrap_or_else(|| Rule::default().name().to_owned());
        let key = path
            .strip_prefix(&format!("{name}."))
            .or(is_only_rule.then_some(path));
        let table = as_table(rule).ok_or(None)?;

        // The profiles that run are chosen before the overrides, and depend on these two keys.
        if let Some(key @ ("name" | "base")) = key {
            return Err(Some(format!(
                "change `{key}` in the rule itself, or compare two rules"
            )));
        }
        if let Some(key) = key.filter(|key| schema.key(key).is_some()) {
            return Ok(Target { table, schema, key });
        }

        let Some(table) = table.get_mut("parameters").and_then(as_table) else {
            continue;
        };
        let key = key.map(|key| key.trim_start_matches("parameters."));
        if let Some(key) = key.filter(|&key| table.contains_key(key)) {
            let schema = schema.key("parameters").ok_or(None)?;
            return Ok(Target { table, schema, key });
        }
        known_parameters.extend(
            table
                .keys()
                .map(|key| format!("rule.{name}.{}", key.get_ref())),
        );
    }

    let help = if known_parameters.is_empty() {
        "no rule has parameters".to_owned()
    } else {
        format!("parameters of the rules: {}", known_parameters.join(", "))
    };
    Err(Some(help))
}

/// Suggests a key whose first word is wrong: a misspelt section, or the name of a table without its section.
fn suggest_section(root: &mut DeTable<'_>, first_word: &str, rest: &str) -> Option<String> {
    let rest = excerpt(rest);
    let with_table = NAMED_SECTIONS.into_iter().find(|section| {
        let tables = named_tables(root, section);
        tables.iter().any(|(name, _)| name == first_word)
    });
    if let Some(section) = with_table {
        return Some(format!(
            "did you mean \"{section}.{}.{rest}\"?",
            excerpt(first_word)
        ));
    }

    let section = nearest(first_word, NAMED_SECTIONS.into_iter().chain(OTHER_SECTIONS))?;
    Some(format!("did you mean \"{section}.{rest}\"?"))
}

/// Whether a table with this schema has a key, which may lead into a nested table as `arrivals.rate` does.
fn has_path(schema: SchemaNode, key: &str) -> bool {
    let is_in_nested_table = |(dot, _)| {
        let nested = schema.key(&key[..dot]);
        nested.is_some_and(|nested| has_path(nested, &key[dot + 1..]))
    };
    schema.key(key).is_some() || key.match_indices('.').any(is_in_nested_table)
}

/// Suggests a few full paths for a key that lacks its table, such as `producer.p.acks` for `acks`.
fn suggest_full_path(root: &mut DeTable<'_>, key: &str) -> Option<String> {
    if find_rule_target(root, key).is_ok() {
        return Some(format!("did you mean \"rule.{}\"?", excerpt(key)));
    }
    let mut sections = vec!["producer", "consumer", "topic", "broker", "link", "fault"];
    sections.retain(|section| has_path(SchemaNode::section(section), key));

    let mut paths = Vec::new();
    for &section in &sections {
        let names: Vec<String> = match section {
            "link" => DEFAULT_LINKS.map(String::from).into(),
            _ => named_tables(root, section)
                .into_iter()
                .map(|(name, _)| name)
                .collect(),
        };
        paths.extend(
            names
                .iter()
                .map(|name| format!("\"{section}.{}.{key}\"", excerpt(name))),
        );
    }
    paths.truncate(SUGGESTED_PATHS_MAX);

    let section = sections.first()?;
    Some(if paths.is_empty() {
        format!("it is a key of [[{section}]], and the scenario has no such table")
    } else {
        format!("did you mean {}?", paths.join(" or "))
    })
}

/// Returns the tables of a top-level section with their names or ids.
pub(super) fn named_tables<'t, 'a>(
    root: &'t mut DeTable<'a>,
    section: &str,
) -> Vec<(String, &'t mut DeTable<'a>)> {
    match root.get_mut(section).map(Spanned::get_mut) {
        Some(DeValue::Array(tables)) => tables
            .iter_mut()
            .filter_map(|table| label(table.get_ref()).zip(as_table(table)))
            .collect(),
        Some(DeValue::Table(tables)) => tables
            .iter_mut()
            .filter_map(|(name, table)| Some((name.get_ref().to_string(), as_table(table)?)))
            .collect(),
        _ => vec![],
    }
}

/// Returns the table under `name`, and creates it if it is absent. `None` if it is not a table.
fn table_or_insert<'t, 'a>(
    parent: &'t mut DeTable<'a>,
    name: &str,
    span: &Range<usize>,
) -> Option<&'t mut DeTable<'a>> {
    let key = Spanned::new(span.clone(), DeString::Owned(name.to_owned()));
    as_table(
        parent
            .entry(key)
            .or_insert(Spanned::new(span.clone(), DeValue::Table(DeTable::new()))),
    )
}

pub(super) fn as_table<'t, 'a>(value: &'t mut Spanned<DeValue<'a>>) -> Option<&'t mut DeTable<'a>> {
    match value.get_mut() {
        DeValue::Table(table) => Some(table),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_need_no_quotes() {
        let type_of = |text: &str| parse_value(text, 4, None).get_ref().type_str();
        for text in ["5s", "\"5s\"", "pre-4485", "", "1979-05-27"] {
            assert_eq!(type_of(text), "string", "{text}");
        }
        assert_eq!((type_of("5000"), type_of("[1, 2]")), ("integer", "array"));
        assert_eq!(parse_value("5000", 4, None).span(), 4..8);
        assert_eq!(
            parse_value("[1, 2]", 4, None)
                .get_ref()
                .get(1)
                .unwrap()
                .span(),
            8..9
        );
    }
}
