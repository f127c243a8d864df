//! Adds the tables of rule and invariant files to a parsed scenario.
//!
//! Each file is parsed alone, so its spans (byte ranges) start at 0. They are shifted into the range of the file's
//! layer, so that a later error can name the right file.

use std::ops::Range;
use std::path::Path;

use isrlab_protocol::Profile;
use isrlab_protocol::formula::Formula;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use super::is_name;
use crate::text::layer::{Layer, LayerKind};

/// Adds the parsed `file` of a layer whose spans begin at `start`.
pub(super) fn add_file<'a>(
    root: &mut DeTable<'a>,
    mut file: DeTable<'a>,
    layer: &Layer,
    start: usize,
) {
    match layer.kind {
        LayerKind::Rule | LayerKind::Formula => {
            set_rule_name(&mut file, root, layer);
            let table = Spanned::new(0..0, DeValue::Table(file));
            push(root, "rule", shift(table, start));
        }
        LayerKind::Invariants => {
            if let Some(DeValue::Array(tables)) = file.remove("invariant").map(Spanned::into_inner)
            {
                for table in tables {
                    push(root, "invariant", shift(table, start));
                }
            }
        }
        // The scenario's own file is the first layer.
        _ => *root = file,
    }
}

/// Replaces the `name` of a rule by the name that it will have in the scenario `root`.
fn set_rule_name(rule: &mut DeTable<'_>, root: &DeTable<'_>, layer: &Layer) {
    let given = rule.remove("name");
    let span = given.as_ref().map_or(0..0, Spanned::span);
    let given = given.as_ref().and_then(|name| name.get_ref().as_str());

    let name = if layer.is_expression() {
        // The first rule keeps the default name.
        let earlier = root
            .get("rule")
            .and_then(|rules| rules.get_ref().as_array());
        earlier.map(|rules| format!("custom-{}", rules.len() + 1))
    } else {
        rule_name(given, &layer.file)
    };
    if let Some(name) = name {
        let name = Spanned::new(span, DeValue::String(name.into()));
        rule.insert(Spanned::new(0..0, "name".into()), name);
    }
}

/// Appends a table to the array `section`, and creates the array if it is absent.
pub(super) fn push<'a>(root: &mut DeTable<'a>, section: &'a str, table: Spanned<DeValue<'a>>) {
    let key = Spanned::new(table.span(), section.into());
    let empty = Spanned::new(table.span(), DeValue::Array(DeArray::new()));
    if let DeValue::Array(tables) = root.entry(key).or_insert(empty).get_mut() {
        tables.push(table);
    }
}

/// Returns the name of the rule in `file`: the `given` one, or else that of the file. A name that a
/// built-in profile or formula has gets the prefix `custom-`. Returns `None` if the result is not a valid name.
pub(crate) fn rule_name(given: Option<&str>, file: &str) -> Option<String> {
    let stem = || {
        let file_name = Path::new(file).file_name()?.to_str()?;
        Some(file_name.trim_end_matches(".toml"))
    };
    let name = given.or_else(stem)?;

    let is_taken = name.parse::<Profile>().is_ok() || Formula::built_in(name).is_some();
    let prefix = if is_taken { "custom-" } else { "" };
    Some(format!("{prefix}{name}")).filter(|name| is_name(name))
}

/// Adds `offset` to all spans in a value.
pub(super) fn shift(value: Spanned<DeValue<'_>>, offset: usize) -> Spanned<DeValue<'_>> {
    let shifted = |span: Range<usize>| span.start + offset..span.end + offset;
    let span = shifted(value.span());
    let value = match value.into_inner() {
        DeValue::Array(array) => DeValue::Array(
            array
                .into_iter()
                .map(|element| shift(element, offset))
                .collect(),
        ),
        DeValue::Table(table) => DeValue::Table(
            table
                .into_iter()
                .map(|(key, value)| {
                    let key = Spanned::new(shifted(key.span()), key.into_inner());
                    (key, shift(value, offset))
                })
                .collect(),
        ),
        scalar => scalar,
    };
    Spanned::new(span, value)
}
