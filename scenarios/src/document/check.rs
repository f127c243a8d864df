//! Checks keys, types and ranges against the derived schema, and expands short forms.
//!
//! serde would also find unknown keys and wrong types, but it knows neither the ranges nor the keys
//! of each `kind`, and it cannot suggest a name.
//!
//! The schema is the JSON Schema derived from the file's types. A short form is, for example, a
//! single value in place of an array.
//!
//! The checks walk two trees of the same shape: the values, which serde reads afterwards, and the *parsed* text,
//! which has their positions. They build a third one, of [`Location`]s for later messages. A table's *kind* is the
//! value of its key `kind`, such as `crash` in `[[fault]]`. It decides which other keys the table may have.

use std::borrow::Cow;

use toml::de::{DeTable, DeValue};
use toml::{Spanned, Table, Value};

use super::{KeyPath, Location, element_count, join, join_dotted_keys};
use crate::file::schema::{KIND, SchemaNode, alternatives};
use crate::file::{Mirror, NAME_PATTERN};
use crate::kafka;
use crate::text::diagnostic::Problem;
use crate::text::source::SourceSpan;
use crate::text::suggest::{RULE_IN_RUST, did_you_mean, excerpt, nearest_by_meaning, quoted_list};

/// Kafka's limit for the length of a topic's name.
const NAME_BYTES_MAX: usize = 249;

/// The parsed text of a value, which has its positions; `None` if a program has built the value.
pub(super) type Parsed<'a> = Option<Spanned<DeValue<'a>>>;

/// Drops the positions. An integer that is too large becomes NaN, which [`check`] refuses.
pub(super) fn to_value(parsed: &DeValue<'_>) -> Value {
    match parsed {
        DeValue::String(text) => Value::String(text.to_string()),
        DeValue::Boolean(flag) => Value::Boolean(*flag),
        DeValue::Float(number) => Value::Float(number.as_str().parse().unwrap_or(f64::NAN)),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or(Value::Float(f64::NAN), Value::Integer),
        DeValue::Datetime(time) => Value::Datetime(*time),
        DeValue::Array(array) => Value::Array(
            array
                .iter()
                .map(|element| to_value(element.get_ref()))
                .collect(),
        ),
        DeValue::Table(table) => Value::Table(to_table(table)),
    }
}

fn to_table(parsed: &DeTable<'_>) -> Table {
    parsed
        .iter()
        .map(|(key, value)| (key.get_ref().to_string(), to_value(value.get_ref())))
        .collect()
}

/// Checks a value and all values within it, brings them into the form that serde expects, and returns their location.
pub(super) fn check(
    value: &mut Value,
    parsed: Parsed<'_>,
    schema: SchemaNode,
    path: KeyPath,
) -> Result<Location, Problem> {
    let span = parsed.as_ref().map_or(0..0, Spanned::span);
    let mut parsed = parsed.map(Spanned::into_inner);

    // Expand the short form in both trees, so that the values and their positions still correspond.
    if schema.is_one_or_many() && !is_many(value, schema) {
        *value = Value::Array(vec![value.clone()]);
        parsed = parsed.map(|single| {
            DeValue::Array([Spanned::new(span.clone(), single)].into_iter().collect())
        });
    }

    let mut at = Location {
        span: span.into(),
        is_imported: false,
        path,
        schema,
        entries: vec![],
        elements: vec![],
    };
    match value {
        Value::Array(array) if schema.has_type("array") => check_array(array, parsed, &mut at)?,
        Value::Table(table) if schema.has_type("object") => check_table(table, parsed, &mut at)?,
        Value::Float(_) if matches!(parsed, Some(DeValue::Integer(_))) => {
            return Err(at.invalid("does not fit into a signed 64-bit integer"));
        }
        other => check_scalar(other, &at)?,
    }
    Ok(at)
}

/// Whether a key that takes one value or an array of values was given the array. If a single value
/// is itself an array, as in `replicas`, only an array of arrays counts.
fn is_many(value: &Value, schema: SchemaNode) -> bool {
    match schema
        .subschema("items")
        .and_then(|element| element.subschema("items"))
    {
        Some(_) => value.get(0).is_some_and(Value::is_array),
        None => value.is_array(),
    }
}

/// Checks the length and the elements of an array, and adds their locations to `at`.
fn check_array(
    array: &mut [Value],
    parsed: Option<DeValue<'_>>,
    at: &mut Location,
) -> Result<(), Problem> {
    let default_min = if at.schema.is_one_or_many() { 1 } else { 0 };
    let min = at.schema.get("minItems").as_u64().unwrap_or(default_min);
    let max = at.schema.get("maxItems").as_u64().unwrap_or(u64::MAX);
    match array.len() {
        0 if min > 0 => return Err(at.invalid("is an empty array")),
        length if length as u64 > max && at.schema.holds_tables() => {
            return Err(at
                .problem(format!("has {length} tables"))
                .accepted(format!("at most {max}")));
        }
        length if !(min..=max).contains(&(length as u64)) => {
            return Err(at.invalid(format!("has {}", element_count(length))));
        }
        _ => {}
    }

    let schema = at
        .schema
        .subschema("items")
        .expect("arrays have one type of element");
    let mut parsed_elements = match parsed {
        Some(DeValue::Array(array)) => array.into_iter(),
        _ => Default::default(),
    };

    // Messages identify a table by its name, as in `producer.p`, or else by its number.
    let section = schema.holds_tables().then(|| at.path.text());
    at.elements.reserve_exact(array.len());
    for (number, element) in (1..).zip(array) {
        let path = match &section {
            Some(section) => {
                let name = label(element).filter(|name| is_name(name));
                KeyPath::table(&join(section, &name.unwrap_or_else(|| number.to_string())))
            }
            None => at.path.clone(),
        };
        at.elements
            .push(check(element, parsed_elements.next(), schema, path)?);
    }
    Ok(())
}

/// Returns the `name` or `id` of a table in an array.
pub(super) fn label(table: &Value) -> Option<String> {
    match table.get("name").or_else(|| table.get("id"))? {
        Value::String(name) => Some(name.clone()),
        id => id.as_integer().map(|id| id.to_string()),
    }
}

/// Checks the keys and the values of a table, and adds their locations to `at`.
fn check_table(
    table: &mut Table,
    parsed: Option<DeValue<'_>>,
    at: &mut Location,
) -> Result<(), Problem> {
    let schema = at.schema;
    let table_path = at.path.text();

    let parsed_table = align_keys(table, parsed, schema, &table_path)?;
    let kind = kind_of(table, &parsed_table, at)?;
    let keys = TableKeys {
        table_path: &table_path,
        schema,
        kind,
        allowed: kind.map_or_else(|| schema.key_names(), |kind| schema.keys_for(kind)),
        map_entry: schema.subschema("additionalProperties"),
    };

    let mut parsed_entries = parsed_table.into_iter();
    at.entries.reserve_exact(table.len());
    for (name, value) in table {
        let (parsed_key, parsed_value) = parsed_entries.next().unzip();
        let key_span = parsed_key.map_or(at.span, |key| key.span().into());
        let (key, value_schema) = keys.resolve(name, value, key_span)?;

        let path = KeyPath {
            table: table_path.clone(),
            key,
        };
        at.entries
            .push(check(value, parsed_value, value_schema, path)?);
    }

    check_required_keys(kind, at)
}

/// Joins the dotted keys in both trees, and returns the parsed table.
///
/// The result has the keys of `table` in the same order, or is empty if a program has built the values.
fn align_keys<'a>(
    table: &mut Table,
    parsed: Option<DeValue<'a>>,
    schema: SchemaNode,
    table_path: &str,
) -> Result<DeTable<'a>, Problem> {
    let Some(DeValue::Table(mut parsed_table)) = parsed else {
        return Ok(DeTable::new());
    };

    join_dotted_keys(&mut parsed_table, schema, table_path)?;
    if parsed_table.keys().map(Spanned::get_ref).ne(table.keys()) {
        *table = to_table(&parsed_table);
    }
    Ok(parsed_table)
}

/// The keys that one table may have.
struct TableKeys<'a> {
    table_path: &'a str,
    /// The schema of the table, which declares the keys of all its kinds.
    schema: SchemaNode,
    kind: Option<SchemaNode>,
    /// The declared keys that fit `kind`.
    allowed: &'static [&'static str],
    /// The schema of each entry, if the table is a map such as `[link]`, whose keys the user chooses.
    map_entry: Option<SchemaNode>,
}

impl TableKeys<'_> {
    /// Returns the key `name` with the schema of its value. Fails if the table may not have this key.
    fn resolve(
        &self,
        name: &str,
        value: &Value,
        span: SourceSpan,
    ) -> Result<(Cow<'static, str>, SchemaNode), Problem> {
        let declared = self.schema.key(name);
        if let Some(value_schema) = declared
            && let Some(&key) = self.allowed.iter().find(|&&key| key == name)
        {
            return Ok((Cow::Borrowed(key), value_schema));
        }

        let path = || join(self.table_path, &excerpt(name));
        if let Some(value_schema) = self.map_entry {
            if !is_name(name) {
                let accepted = format!(
                    "a name of 1 to {NAME_BYTES_MAX} letters, digits, dots, underscores and hyphens"
                );
                return Err(Problem::new(span, path(), "is not a valid name").accepted(accepted));
            }
            return Ok((Cow::Owned(name.to_owned()), value_schema));
        }

        if declared.is_some()
            && let Some(kind) = self.kind
        {
            let message = format!("does not belong to kind {}", kind.get("const"));
            let owners = quoted_list(&kinds_with_key(self.schema, name));
            return Err(Problem::new(span, path(), message)
                .accepted(self.allowed.join(", "))
                .help(format!("it belongs to kind {owners}")));
        }

        let written_name = full_name(name.to_owned(), value);
        Err(unknown_key(
            &written_name,
            span,
            self.table_path,
            self.allowed,
        ))
    }
}

/// Returns the names of the kinds of a table that take `key`.
fn kinds_with_key(table: SchemaNode, key: &str) -> Vec<&'static str> {
    table
        .kinds()
        .filter(|kind| kind.kind_keys().contains(&key))
        .map(|kind| kind.text("const"))
        .collect()
}

/// Fails if a table lacks a key that its schema or its `kind` requires.
fn check_required_keys(kind: Option<SchemaNode>, at: &Location) -> Result<(), Problem> {
    let schema = at.schema;
    let mut required = schema.strings("required");
    required.extend(kind.iter().flat_map(|kind| kind.strings("x-requires")));
    let is_given = |key| at.has(key) || alternatives(key).iter().any(|other| at.has(other));
    match required.into_iter().find(|&key| !is_given(key)) {
        Some(key) => at.refuse(
            key,
            "is missing",
            schema.key(key).map(SchemaNode::accepts).unwrap_or_default(),
        ),
        None => Ok(()),
    }
}

/// Returns the schema of the table's kind. `None` if it has no kinds, or if a required `kind` is missing.
fn kind_of(
    table: &mut Table,
    parsed: &DeTable<'_>,
    at: &Location,
) -> Result<Option<SchemaNode>, Problem> {
    let mut kinds = at.schema.kinds();
    let Some((value, schema)) = table.get_mut(KIND).zip(at.schema.key(KIND)) else {
        // The first kind is the default.
        let default = kinds.next();
        if default.is_some() && at.schema.strings("required").contains(&KIND) {
            return Ok(None);
        }
        return Ok(default);
    };

    let path = KeyPath {
        table: at.path.text(),
        key: KIND.into(),
    };
    check(value, parsed.get(KIND).cloned(), schema, path)?;

    Ok(kinds.find(|kind| value.as_str() == Some(kind.text("const"))))
}

/// Restores an unknown key with dots that TOML has split into nested tables.
fn full_name(name: String, value: &Value) -> String {
    match value
        .as_table()
        .filter(|table| table.len() == 1)
        .and_then(|table| table.iter().next())
    {
        Some((key, inner)) => full_name(join(&name, key), inner),
        None => name,
    }
}

/// Returns the problem for an unknown key, with the most specific help.
fn unknown_key(name: &str, span: SourceSpan, table_path: &str, allowed: &[&str]) -> Problem {
    let problem = |message| {
        Problem::new(span, join(table_path, &excerpt(name)), message).accepted(allowed.join(", "))
    };
    let prefixes = [Mirror::CONSUMER, Mirror::PRODUCER];
    let bare = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix));
    if kafka::is_not_simulated(bare.unwrap_or(name)) {
        return problem("is a Kafka setting that isrlab does not simulate")
            .help("remove it".to_owned());
    }

    // Some help fits only one type of table. A key that no other type in `crate::file` has identifies it.
    let is_fault_with_length = allowed.contains(&"for");
    let is_reassignment = allowed.contains(&"concurrency");
    let is_rule = allowed.contains(&"joins");
    let is_expectation = allowed.contains(&"holds");

    // The length of a fault is `for`, but `duration` is the obvious guess.
    if name == "duration" && is_fault_with_length {
        return problem("unknown key").help("did you mean \"for\"?".to_owned());
    }
    if name.ends_with("version") && allowed.contains(&"broker.rack") {
        let help = "remove it; `compare` names the version of the whole cluster";
        return problem("cannot differ: all simulated nodes have one version")
            .help(help.to_owned());
    }
    if name.contains("throttle") && is_reassignment {
        let help = "set leader.replication.throttled.rate and follower.replication.throttled.rate \
                    under [settings], or in a fault of kind \"throttle-change\"";
        return problem("unknown key").help(help.to_owned());
    }
    if let Some((parent, key)) = name.split_once('.')
        && allowed.contains(&parent)
        && allowed.contains(&key)
    {
        let help = format!("there is no table `{parent}` here; set `{key}`, or all of `{parent}`");
        return problem("unknown key").help(help);
    }
    if is_expectation && let Some(hint) = hint_for_expect(name) {
        return problem("unknown key").help(hint.to_owned());
    }
    if is_rule {
        let help = did_you_mean(name, allowed.iter().copied());
        return problem("unknown key").help(help.unwrap_or(RULE_IN_RUST.to_owned()));
    }

    let owner = SchemaNode::tables().find(|table| table.key(name).is_some());
    let elsewhere = owner.map(|table| format!("it is a key of {}", table.text("title")));
    let similar = did_you_mean(name, allowed.iter().copied());
    problem("unknown key").help(similar.or(elsewhere))
}

/// Returns the right form for a key that a user may guess in `[[expect]]`.
fn hint_for_expect(key: &str) -> Option<&'static str> {
    Some(match key.split('.').next()? {
        "metric" | "equals" | "at" | "between" => "write holds = \"records_lost == 0\"",
        "shrinks" | "expands" | "leaders" | "leader" | "broker" => {
            "write events = [{ change = \"isr-shrink\", broker = 2, at = [\"20s\"] }]"
        }
        "topic" | "partition" | "mirror" | "rule" | "share-group" => "name the subject in `of`",
        "when" | "isr" | "lag" | "leo" => "write at = \"20s\" and holds = \"hw == 5\"",
        _ => return None,
    })
}

/// Checks a single value. An array or table gets here only if the schema does not accept it.
/// Converts an unquoted choice to a string, and a quoted boolean to a boolean.
fn check_scalar(value: &mut Value, at: &Location) -> Result<(), Problem> {
    let accepts = |json_type| at.schema.has_type(json_type);
    let is_choice = !at.schema.choices().is_empty();
    match &*value {
        Value::Datetime(_) => Err(at.invalid("is a date or time")),
        Value::Array(_) => Err(at.invalid("is an array")),
        Value::Table(_) => Err(at.invalid("is a table")),
        Value::String(name) if is_choice => check_choice(name, at),
        // `acks = 1` needs no quotes.
        Value::Integer(number) if is_choice => {
            *value = Value::String(number.to_string());
            check_scalar(value, at)
        }
        // Kafka's own files have booleans as strings.
        Value::String(text) if accepts("boolean") => {
            let refuse = |_| at.invalid(format!("is \"{}\"", excerpt(text)));
            *value = Value::Boolean(text.parse().map_err(refuse)?);
            Ok(())
        }
        Value::String(text) if accepts("string") => check_string(text, at),
        Value::Boolean(_) if accepts("boolean") => Ok(()),
        Value::Integer(number) if accepts("integer") || accepts("number") => {
            check_range(*number as f64, value, at)
        }
        Value::Float(number) if accepts("number") => check_range(*number, value, at),
        Value::Integer(number) => {
            let help = match at.schema.text("x-type") {
                "duration" => Some(format!(
                    "a duration needs a unit: \"{number}ms\" or \"{number}s\""
                )),
                "rate" => Some(format!("a rate needs a unit: \"{number}/s\"")),
                _ => None,
            };
            Err(at.invalid("is an integer").help(help))
        }
        Value::Float(_) if at.schema.text("type") == "string" => Err(at
            .invalid("is a float")
            .help("a string needs quotes".to_owned())),
        other => Err(at.invalid(format!("is a {}", other.type_str()))),
    }
}

fn check_choice(name: &str, at: &Location) -> Result<(), Problem> {
    let choices = at.schema.choices();
    if choices.contains(&name) {
        return Ok(());
    }
    let suggestion = did_you_mean(name, choices.iter().copied());
    let help = match at.schema.text("x-type") {
        "profile" => suggestion.or(Some(
            "--profile puts a rule on top of a Kafka version".to_owned(),
        )),
        _ => suggestion,
    };
    let problem = at.invalid(format!(
        "is \"{}\", which is not one of the accepted values",
        excerpt(name)
    ));

    // A long list would hide the few choices that most users want.
    let common = at.schema.strings("x-common");
    if common.is_empty() {
        return Err(problem.help(help));
    }
    let accepted = format!(
        "most often {}; docs/reference/scenarios.md has all {} kinds",
        quoted_list(&common),
        choices.len()
    );
    let help = help.or_else(|| nearest_by_meaning(name, at.schema.described_choices(), &common));
    Err(problem.accepted(accepted).help(help))
}

fn check_string(text: &str, at: &Location) -> Result<(), Problem> {
    // Unlike in JSON Schema, a string without `minLength` must not be empty. A key allows that with `length(min = 0)`.
    let may_be_empty = || *at.schema.get("minLength") == 0;
    if text.trim().is_empty() && !may_be_empty() {
        return Err(at.invalid("is an empty string"));
    }

    let reason = if text.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t')) {
        "contains control characters"
    } else if at.schema.text("pattern") == NAME_PATTERN && !is_name(text) {
        "is not a name"
    } else {
        return Ok(());
    };
    Err(at.invalid(format!("is \"{}\", which {reason}", excerpt(text))))
}

/// Checks the schema's limits. The message quotes `value`, because `number` may have lost digits of an integer.
fn check_range(number: f64, value: &Value, at: &Location) -> Result<(), Problem> {
    let min = at.schema.get("minimum").as_f64().unwrap_or(f64::MIN);
    let max = at.schema.get("maximum").as_f64().unwrap_or(f64::MAX);
    if (min..=max).contains(&number) {
        return Ok(());
    }
    Err(at.invalid(
        value
            .as_integer()
            .map_or(format!("is {number}"), |integer| format!("is {integer}")),
    ))
}

/// Applies Kafka's rule for topic names: [`NAME_PATTERN`], except `.` and `..`.
pub(crate) fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    (1..=NAME_BYTES_MAX).contains(&text.len())
        && text.bytes().all(is_allowed)
        && text != "."
        && text != ".."
}
