//! Reads the text of a scenario into a [`ScenarioFile`](crate::file::ScenarioFile), and records where each value is.
//!
//! The steps are: parse the TOML with spans, merge the layers, check keys and ranges against the
//! derived schema, and deserialize. The values that a program has built take only the last two.
//!
//! A *layer* is a file or an override such as `--set KEY=VALUE`. A *span* is a byte range in a layer.
//! Throughout the loader, a variable named `at` is the [`Location`] of the value that is being checked.

mod check;
mod dotted;
pub(crate) mod expression;
mod merge;
mod overrides;
mod precedence;

use std::borrow::Cow;
use std::sync::Arc;

pub(crate) use check::is_name;
use dotted::join_dotted_keys;
use itertools::Itertools;
pub(crate) use merge::rule_name;
use serde::de::DeserializeOwned;
use serde_path_to_error::Segment;
use toml::de::{DeTable, DeValue};
use toml::{Spanned, Value};

pub use self::precedence::stronger_keys;
use crate::allow::unused::UnusedSetting;
use crate::file::schema::SchemaNode;
use crate::text::diagnostic::Problem;
use crate::text::layer::LayerKind;
use crate::text::source::{SourceSpan, Sources};
use crate::text::suggest::excerpt;

/// A bandwidth below this many bytes per second gets a note if it has no unit.
/// A higher limit would catch more forgotten units, but also more deliberately slow links.
const BARE_RATE_MIN: i64 = 10_000;

/// A file with its overrides applied. Its values have the right types and ranges.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioDocument<T> {
    pub file: T,
    /// The location of the top-level table, which contains all other locations.
    pub root: Location,
    /// Notes for the user: an override replaced another key, a more specific key overrides it, or a unit seems to
    /// be missing.
    pub notes: Vec<String>,
    /// The overridden keys of `[settings]` that a more specific value of the file hides.
    pub hidden: Vec<UnusedSetting>,
}

/// The position of a value in the sources, with the positions of its keys or elements.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub span: SourceSpan,
    /// Whether the value comes from one of Kafka's own files of settings.
    pub is_imported: bool,
    path: KeyPath,
    schema: SchemaNode,
    /// The values of a table, in its order. Empty for other types.
    pub entries: Vec<Location>,
    /// The elements of an array. Empty for other types. Listed arrivals may have only their first.
    pub elements: Vec<Location>,
}

/// The path of a value in messages, such as `producer.p.acks`.
#[derive(Clone, Debug)]
struct KeyPath {
    /// The path of the table, such as `producer.p`. All its keys share this text.
    table: Arc<str>,
    /// The key within the table. It is empty for the top level, and for a table in an array.
    key: Cow<'static, str>,
}

impl KeyPath {
    fn table(path: &str) -> Self {
        KeyPath {
            table: path.into(),
            key: Cow::default(),
        }
    }

    fn text(&self) -> Arc<str> {
        match &*self.key {
            "" => self.table.clone(),
            key => join(&self.table, &excerpt(key)).into(),
        }
    }
}

impl<T: DeserializeOwned> ScenarioDocument<T> {
    /// Merges and checks the layers. `schema` is that of `T`.
    pub(crate) fn read(sources: &Sources, schema: SchemaNode) -> Result<Self, Problem> {
        // Storage for the copies of texts that `dotted::parse` may make. The table borrows from them.
        let mut masked_texts = vec![None; sources.layers.len()];
        let mut table = DeTable::new();
        let mut notes = Vec::new();
        for ((start, layer), masked) in sources.iter().zip(&mut masked_texts) {
            match layer.key() {
                Some(key) => {
                    let value = &layer.text()[key.len() + "=".len()..];
                    notes.extend(overrides::apply(&mut table, key, value, start, sources)?);
                }
                None => merge::add_file(
                    &mut table,
                    dotted::parse(layer.text(), masked)?,
                    layer,
                    start,
                ),
            }
            for key in &layer.omitted {
                overrides::remove(&mut table, key)?;
            }
        }
        let hidden = precedence::resolve(&mut table, sources, &mut notes)?;

        let parsed = Spanned::new(0..0, DeValue::Table(table));
        let mut document = Self::check(check::to_value(parsed.get_ref()), Some(parsed), schema)?;

        document.root.mark_imported(sources);
        notes.extend(document.notes);
        Ok(ScenarioDocument {
            notes,
            hidden,
            ..document
        })
    }

    /// Checks the values of one file. `schema` is that of `T`.
    pub(crate) fn check(
        mut value: Value,
        parsed: check::Parsed<'_>,
        schema: SchemaNode,
    ) -> Result<Self, Problem> {
        let root = check::check(&mut value, parsed, schema, KeyPath::table(""))?;
        let mut notes = Vec::new();
        root.note_bare_rates(&value, &mut notes);

        // serde reports the path of a mistake. Follow that path to find its location.
        let file = serde_path_to_error::deserialize(value).map_err(|error| {
            let at = error
                .path()
                .iter()
                .fold(&root, |at, segment| match segment {
                    Segment::Seq { index } => at.element(*index),
                    Segment::Map { key } => at.entry(key),
                    _ => at,
                });
            at.invalid(error.inner().message())
        })?;
        Ok(ScenarioDocument {
            file,
            root,
            notes,
            hidden: vec![],
        })
    }
}

impl Location {
    /// Sets [`is_imported`](Self::is_imported) here and in all values below.
    fn mark_imported(&mut self, sources: &Sources) {
        self.is_imported =
            self.span.is_override() && sources.layer(self.span).kind == LayerKind::Property;
        for inner in self.entries.iter_mut().chain(&mut self.elements) {
            inner.mark_imported(sources);
        }
    }

    /// Whether this table has a key whose value [is imported](Self::is_imported).
    pub(crate) fn has_imported(&self, key: &str) -> bool {
        let mut entries = self.entries.iter();
        entries.any(|at| at.is_imported && at.path.key == key)
    }

    /// Adds a note for each bandwidth below [`BARE_RATE_MIN`] that has no unit. `value` is the value at this location.
    fn note_bare_rates(&self, value: &Value, notes: &mut Vec<String>) {
        // The schema has no type for bandwidths, so this relies on the description of types such as `file::Bandwidth`.
        let is_bandwidth = || {
            self.schema
                .text("x-accepts")
                .starts_with("bytes per second")
        };
        let visit = |(at, value): (&Self, _)| at.note_bare_rates(value, notes);
        match value {
            Value::Table(table) => self.entries.iter().zip(table.values()).for_each(visit),
            Value::Array(array) => self.elements.iter().zip(array).for_each(visit),
            Value::Integer(rate) if *rate < BARE_RATE_MIN && is_bandwidth() => {
                notes.push(format!(
                    "{} = {rate} means {rate} bytes per second; for megabytes write \"{rate}MB/s\"",
                    self.path.text()
                ));
            }
            _ => {}
        }
    }

    /// Returns the spans of the values within this one that come from overrides.
    pub(crate) fn override_spans(&self) -> Vec<SourceSpan> {
        let entries = self.entries.iter().sorted_by_key(|at| &at.path.key);
        let children = entries.chain(&self.elements);
        // A table counts through its entries, which may come from different layers.
        let own = (self.entries.is_empty() && self.span.is_override()).then_some(self.span);
        children.flat_map(Self::override_spans).chain(own).collect()
    }

    /// Whether the table has this key.
    pub(crate) fn has(&self, key: &str) -> bool {
        debug_assert!(
            self.schema.key(key).is_some(),
            "{} has no key {key}",
            self.path.text()
        );
        self.entries.iter().any(|at| at.path.key == key)
    }

    /// Returns the keys that the table has, in the order of the file.
    pub(crate) fn keys(&self) -> Vec<&str> {
        let entries = self.entries.iter().sorted_by_key(|at| at.span);
        entries.map(|at| &*at.path.key).collect()
    }

    /// Returns the location of a key's value, or of the table if the key is absent.
    pub(crate) fn entry(&self, key: &str) -> &Location {
        let found = self.entries.iter().find(|at| at.path.key == key);
        found.unwrap_or(self)
    }

    /// Returns the location of an array element, or of the value if it has no such element.
    pub(crate) fn element(&self, index: usize) -> &Location {
        self.elements.get(index).unwrap_or(self)
    }

    /// Pairs the elements of the array under `key` with their locations.
    pub(crate) fn zip<'a, T>(
        &'a self,
        key: &str,
        values: &'a [T],
    ) -> impl Iterator<Item = (&'a T, &'a Location)> {
        values.iter().zip(&self.entry(key).elements)
    }

    /// Adds the location of a table that no file has to the array under `key`. It has the place of this table.
    pub(crate) fn push_table(&mut self, key: &'static str) {
        let mut table = Location {
            entries: Vec::new(),
            path: self.path.clone(),
            elements: Vec::new(),
            ..*self
        };
        table.path.key = key.into();
        if !self.has(key) {
            self.entries.push(table.clone());
        }
        let mut arrays = self.entries.iter_mut().filter(|at| at.path.key == key);
        arrays.next().expect("it has the key").elements.push(table);
    }

    /// Removes the elements of the array under `key` that are not kept, both from its `values` and here.
    pub(crate) fn retain<T>(
        &mut self,
        key: &str,
        values: &mut Vec<T>,
        is_kept: impl Fn(usize, &T) -> bool,
    ) {
        if let Some(array) = self.entries.iter_mut().find(|at| at.path.key == key) {
            let pairs = values.drain(..).zip(array.elements.drain(..)).enumerate();
            let kept = pairs.filter_map(|(index, pair)| is_kept(index, &pair.0).then_some(pair));
            (*values, array.elements) = kept.unzip();
        }
    }

    /// Returns a problem with this value.
    pub(crate) fn problem(&self, message: impl Into<String>) -> Problem {
        Problem::new(self.span, &*self.path.text(), message)
    }

    /// Returns a problem with this value that lists the values its schema accepts.
    pub(crate) fn invalid(&self, message: impl Into<String>) -> Problem {
        self.problem(message).accepted(self.schema.accepts())
    }

    /// Fails with a problem about a key of this table, which may be absent.
    pub(crate) fn refuse<T>(
        &self,
        key: &str,
        message: impl Into<String>,
        accepted: impl Into<String>,
    ) -> Result<T, Problem> {
        let path = join(&self.path.text(), key);
        Err(Problem::new(self.entry(key).span, path, message).accepted(accepted))
    }

    /// Moves a problem to the last override among the `keys` that cause it, because the file alone may be valid.
    /// Each key of this table is `prefix` and one of the `keys`.
    pub(crate) fn blame_override(&self, problem: Problem, prefix: &str, keys: &[&str]) -> Problem {
        let spans = keys
            .iter()
            .map(|key| self.entry(&format!("{prefix}{key}")).span);
        match spans.filter(|span| span.is_override()).max() {
            Some(span) => problem.moved_to(span),
            None => problem,
        }
    }

    /// Fails unless the table has exactly one of two keys.
    pub(crate) fn require_one_of(
        &self,
        [first, second]: [&str; 2],
        accepted: &str,
    ) -> Result<(), Problem> {
        match (self.has(first), self.has(second)) {
            (false, false) => self.refuse(first, "is missing", accepted),
            _ => self.forbid_both([first, second]),
        }
    }

    /// Fails if the table has both keys.
    pub(crate) fn forbid_both(&self, [first, second]: [&str; 2]) -> Result<(), Problem> {
        if self.has(first) && self.has(second) {
            return self.refuse(
                second,
                format!("cannot be combined with `{first}`"),
                "one of the two",
            );
        }
        Ok(())
    }

    /// Fails unless the array under `key` has `count` elements. An absent key has none.
    pub(crate) fn require_length(&self, key: &str, count: usize) -> Result<(), Problem> {
        self.compare_length(key, self.entry(key).elements.len(), count)
    }

    /// Fails unless `length`, which the array under `key` has, equals `count`.
    pub(crate) fn compare_length(
        &self,
        key: &str,
        length: usize,
        count: usize,
    ) -> Result<(), Problem> {
        match length {
            length if length == count => Ok(()),
            length => self.refuse(
                key,
                format!("has {}", element_count(length)),
                element_count(count),
            ),
        }
    }
}

/// Explains a syntax error at `offset`, if it is in a number with a unit, as in `latency = 2ms`.
fn unquoted_quantity(text: &str, offset: usize) -> Option<Problem> {
    // The text did not parse, so find the value by the punctuation around the error.
    let (before, after) = text.split_at_checked(offset)?;
    let after_separator = before.rfind(['=', '[', ',', '\n'])? + 1;
    let end = offset
        + after
            .find([',', ']', '}', '#', '\n'])
            .unwrap_or(after.len());
    let start = end - text[after_separator..end].trim_start().len();
    let value = text[start..end].trim_end();

    // The value must be digits and then a unit, outside any string.
    let unit = value
        .strip_prefix(|c: char| c.is_ascii_digit())?
        .trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | '_' | ' '));
    let line = text[..start].rsplit('\n').next()?;
    let is_in_string = ['"', '\'']
        .into_iter()
        .any(|quote| line.matches(quote).count() % 2 == 1);
    if is_in_string || unit.is_empty() || !unit.chars().all(|c| c.is_alphabetic() || c == '/') {
        return None;
    }

    let (before_equals, _) = line.rsplit_once('=')?;
    let key = before_equals.rsplit(['{', ',']).next()?;
    let key = excerpt(key.trim().trim_matches(['"', '\'']));
    let span = SourceSpan::from(start..start + value.len());
    let help = "put the value in quotes".to_owned();
    Some(Problem::new(span, key, "has a unit but no quotes").help(help))
}

fn element_count(count: usize) -> String {
    format!("{count} element{}", if count == 1 { "" } else { "s" })
}

/// Returns `path.key`, or `key` at the top level.
fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        [path, key].join(".")
    }
}

/// Returns the `name` or `id` of a table in an array.
fn label(table: &DeValue<'_>) -> Option<String> {
    check::label(&check::to_value(table))
}
