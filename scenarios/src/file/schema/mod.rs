//! The JSON Schema that `schemars` derives from the types in [`crate::file`].
//!
//! [`SchemaNode`] reads it for the loader and the reference page. [`schema`] turns it into standard
//! JSON Schema for editors.
//!
//! A *key* is a name in a scenario, such as `duration`. A *keyword* is a name in the schema, such as `minimum`.
//! A *kind* is one value of a table's `kind` key, such as `crash` in `[[fault]]`. The module
//! [`crate::file`] explains the `x-` keywords.

mod defaults;

use std::sync::{LazyLock, OnceLock};

use itertools::Itertools;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, schema_for};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::file::{INT_MAX, NAME_PATTERN, ScenarioFile, Settings};
use crate::text::suggest::quoted_list;

/// The key that selects the variant of a table.
pub(crate) const KIND: &str = "kind";

/// The default maximum of an `i64`. Ranges are checked as `f64`, which holds every integer up to this one exactly.
const INT64_MAX: i64 = 1 << 53;

/// Returns the keys that can take the place of a key of a kind.
pub(crate) fn alternatives(key: &str) -> &'static [&'static str] {
    match key {
        "broker" => &["brokers", "rack"],
        _ => &[],
    }
}

/// The tables below the top level, in the order of the reference page.
const TABLES: [&str; 19] = [
    "Settings",
    "Machine",
    "Supervisor",
    "Broker",
    "Topic",
    "Producer",
    "Arrivals",
    "Consumer",
    "Link",
    "DistributionTable",
    "Fault",
    "Mirror",
    "ShareGroup",
    "Rule",
    "Invariant",
    "Expect",
    "ExpectedEvents",
    "Sweep",
    "Fuzz",
];

/// The schema of [`ScenarioFile`], still with the `x-` keywords that [`schema`] removes.
static DERIVED: LazyLock<Schema> = LazyLock::new(|| {
    let mut schema = schema_for!(ScenarioFile);
    RecursiveTransform(adapt_to_toml).transform(&mut schema);
    add_defaults(&mut schema);
    schema
});

/// Ends the description of each of the protocol's settings with its default.
fn add_defaults(schema: &mut Schema) {
    for (table, defaults) in defaults::by_table() {
        for (name, default) in defaults {
            let path = format!("/$defs/{table}/properties/{name}/description");
            // A table's own key, such as `rules`, can have the name of a field that the schema skips.
            if let Some(Value::String(description)) = schema.pointer_mut(&path)
                && !description.contains(" Default: ")
            {
                *description += &format!(" Default: {default}.");
            }
        }
    }
}

/// Removes `null`, which TOML lacks, gives integers their default range, and unwraps descriptions.
fn adapt_to_toml(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };

    // An `Option` appears as a second choice of `anyOf`, as a value of `enum`, or as another `type`.
    let is_optional = schema
        .get("anyOf")
        .is_some_and(|choices| choices[1]["type"] == "null");
    if is_optional {
        let first_choice = schema.remove("anyOf").map(|mut choices| choices[0].take());
        if let Some(Value::Object(inner)) = first_choice {
            schema.extend(inner);
        }
    }
    if let Some(Value::Array(names)) = schema.get_mut("enum") {
        names.retain(|name| !name.is_null());
    }
    if let Some(Value::Array(types)) = schema.get_mut("type") {
        types.retain(|name| name != "null");
        if let [only] = &mut types[..] {
            schema["type"] = only.take();
        }
    }

    // `schemars` gives each number a `format` such as `uint32`. That of an `f64` is `double`.
    let integer_format = schema.remove("format").filter(|format| format != "double");
    if let Some(format) = integer_format {
        let maximum = if format == "int64" {
            INT64_MAX
        } else {
            INT_MAX
        };
        schema.entry("minimum").or_insert(0.into());
        schema.entry("maximum").or_insert(maximum.into());
    }

    // Each command that loads a scenario runs this, and most descriptions have only one line.
    if let Some(Value::String(description)) = schema.get_mut("description")
        && description.contains('\n')
    {
        *description = description
            .split("\n\n")
            .map(|paragraph| paragraph.replace('\n', " "))
            .join("\n\n");
    }
}

// Reading by name is here because it needs the schema, which is derived from `crate::file`.
impl Settings {
    /// Whether the setting is given.
    ///
    /// # Panics
    /// As for [`Settings::get`].
    pub fn has(&self, name: &str) -> bool {
        self.get::<toml::Value>(name).is_some()
    }

    /// Returns a value; `None` if it is absent or not a `T`.
    ///
    /// # Panics
    /// In a debug build, if no table of a scenario has this key.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        debug_assert!(
            SchemaNode::tables().any(|table| table.key(name).is_some()),
            "scenarios have no setting called {name}"
        );
        self.0.get(name)?.clone().try_into().ok()
    }
}

/// The schema of one key, table or kind.
#[derive(Clone, Copy, Debug)]
pub struct SchemaNode(&'static Node);

/// The keywords of a [`SchemaNode`], and the cached results of its methods. Sweeps and the fuzzer
/// load thousands of scenarios.
#[derive(Debug, Default)]
struct Node {
    /// The node's own keywords, followed by those that it inherits.
    keywords: Vec<(&'static str, &'static Value)>,
    subschemas: OnceLock<Vec<(&'static str, Node)>>,
    keys: OnceLock<Vec<(&'static str, Node)>>,
    key_names: OnceLock<Vec<&'static str>>,
    variants: OnceLock<Vec<Node>>,
    choices: OnceLock<Vec<&'static str>>,
    /// For a kind: the keys that its table may have.
    table_keys: OnceLock<Vec<&'static str>>,
}

impl Node {
    /// Collects the keywords of a schema. It inherits those of its `$ref`, or of the table form of a delay, which is
    /// the second choice of `anyOf`.
    fn new(schema: &'static Value) -> Self {
        let inherited = |schema: &&'static Value| match schema["$ref"].as_str() {
            Some(path) => Some(definition(path.trim_start_matches("#/$defs/"))),
            None => schema["anyOf"].get(1),
        };
        Node {
            keywords: std::iter::successors(Some(schema), inherited)
                .flat_map(entries)
                .collect(),
            ..Node::default()
        }
    }
}

/// Returns the first value with this name. A scan is faster than a map, because the lists are short and most names
/// differ in length.
fn find<'a, T>(entries: &'a [(&str, T)], name: &str) -> Option<&'a T> {
    let (_, value) = entries.iter().find(|(key, _)| *key == name)?;
    Some(value)
}

fn definition(name: &str) -> &'static Value {
    &DERIVED.as_value()["$defs"][name]
}

/// Returns the entries of a JSON object; none for other values.
fn entries(value: &'static Value) -> impl Iterator<Item = (&'static str, &'static Value)> {
    value
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (name.as_str(), value))
}

impl SchemaNode {
    /// Returns the schema of the top level of a scenario.
    pub fn root() -> Self {
        static ROOT: LazyLock<Node> = LazyLock::new(|| Node::new(DERIVED.as_value()));
        Self(&ROOT)
    }

    /// Returns the schema of one table of a top-level section.
    pub fn section(name: &str) -> Self {
        let schema = Self::root()
            .key(name)
            .expect("the section is a top-level key");
        schema.element()
    }

    /// Returns the schema of an element of an array or a map; for other values, their own.
    fn element(self) -> Self {
        self.subschema("items")
            .or(self.subschema("additionalProperties"))
            .unwrap_or(self)
    }

    /// Returns the top level, and then the tables of `TABLES`.
    pub(crate) fn tables() -> impl Iterator<Item = Self> {
        static NODES: LazyLock<[Node; TABLES.len()]> =
            LazyLock::new(|| TABLES.map(definition).map(Node::new));
        std::iter::once(Self::root()).chain(NODES.iter().map(Self))
    }

    /// Returns the value of a keyword, or null.
    pub fn get(self, keyword: &str) -> &'static Value {
        find(&self.0.keywords, keyword).map_or(&Value::Null, |value| value)
    }

    /// Returns the value of a keyword that holds a string; empty if it is absent.
    pub(crate) fn text(self, keyword: &str) -> &'static str {
        self.get(keyword).as_str().unwrap_or_default()
    }

    /// Returns the value of a keyword that holds one string or an array of them.
    pub(crate) fn strings(self, keyword: &str) -> Vec<&'static str> {
        let value = self.get(keyword);
        let values = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        values.iter().filter_map(Value::as_str).collect()
    }

    /// Whether the value may have this JSON type.
    pub fn has_type(self, json_type: &str) -> bool {
        match self.get("type") {
            Value::Array(types) => types.iter().any(|name| name == json_type),
            name => name == json_type,
        }
    }

    /// Returns the schema under a keyword such as `items`.
    pub(crate) fn subschema(self, keyword: &str) -> Option<Self> {
        let subschemas = self.0.subschemas.get_or_init(|| {
            let keywords = self
                .0
                .keywords
                .iter()
                .map(|&(name, _)| (name, self.get(name)));
            let objects = keywords.filter(|(_, value)| value.is_object());
            objects
                .map(|(name, value)| (name, Node::new(value)))
                .collect()
        });
        find(subschemas, keyword).map(Self)
    }

    /// Returns the schema of one key of this table.
    pub fn key(self, name: &str) -> Option<Self> {
        let keys = self.0.keys.get_or_init(|| {
            entries(self.get("properties"))
                .map(|(name, value)| (name, Node::new(value)))
                .collect()
        });
        find(keys, name).map(Self)
    }

    /// Returns the keys of a table: the required ones, then the others in alphabetical order.
    pub fn key_names(self) -> &'static [&'static str] {
        self.0.key_names.get_or_init(|| {
            let required = self.strings("required");
            let all = entries(self.get("properties")).map(|(name, _)| name);
            let optional = all.filter(|name| !required.contains(name));
            required.iter().copied().chain(optional).collect()
        })
    }

    /// Returns the keys with their schemas, in the order of [`SchemaNode::key_names`].
    pub(crate) fn keys(self) -> impl Iterator<Item = (&'static str, Self)> {
        self.key_names()
            .iter()
            .filter_map(move |&name| Some((name, self.key(name)?)))
    }

    /// Whether the value is a table or an array of tables.
    pub(crate) fn holds_tables(self) -> bool {
        self.subschema("items").unwrap_or(self).text("type") == "object"
    }

    /// Whether the value may be a table or an array of tables. A delay may, but need not.
    pub(crate) fn takes_table(self) -> bool {
        self.holds_tables() || self.has_type("object")
    }

    /// Returns the accepted names of an enumeration; empty for other values.
    pub fn choices(self) -> &'static [&'static str] {
        self.0.choices.get_or_init(|| {
            self.variants()
                .map(|variant| variant.text("const"))
                .chain(self.strings("enum"))
                .chain(self.strings("x-choices"))
                .collect()
        })
    }

    /// Returns the name and the summary of each choice that has a description.
    pub(crate) fn described_choices(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.variants()
            .map(|variant| (variant.text("const"), variant.summary()))
    }

    /// Returns the `oneOf` alternatives of an enumeration whose variants have descriptions.
    fn variants(self) -> impl Iterator<Item = Self> {
        let variants = self.0.variants.get_or_init(|| {
            let alternatives = self.get("oneOf").as_array().into_iter().flatten();
            alternatives.map(Node::new).collect()
        });
        variants.iter().map(Self)
    }

    /// Returns the variants of a table's `kind`. The first is the default if `kind` is optional.
    pub(crate) fn kinds(self) -> impl Iterator<Item = Self> {
        self.key(KIND).into_iter().flat_map(Self::variants)
    }

    /// Returns the keys that a kind requires or allows.
    pub(crate) fn kind_keys(self) -> Vec<&'static str> {
        let mut keys = [self.strings("x-requires"), self.strings("x-allows")].concat();
        keys.extend(keys.clone().into_iter().flat_map(alternatives));
        keys
    }

    /// Returns the keys that a table may have if it is of `kind`, one of its [`SchemaNode::kinds`].
    pub(crate) fn keys_for(self, kind: Self) -> &'static [&'static str] {
        kind.0.table_keys.get_or_init(|| {
            let specific: Vec<&str> = self.kinds().flat_map(Self::kind_keys).collect();
            self.key_names()
                .iter()
                .copied()
                .filter(|name| !specific.contains(name))
                .chain(kind.kind_keys())
                .collect()
        })
    }

    /// Returns the first paragraph of the description, without the default.
    pub(crate) fn summary(self) -> &'static str {
        let paragraph = self.text("description").lines().next().unwrap_or_default();
        paragraph.split(" Default: ").next().unwrap_or_default()
    }

    /// Returns the default that ends the description; `None` for a required key.
    pub(crate) fn default_text(self) -> Option<&'static str> {
        let (_, default) = self.text("description").rsplit_once("Default: ")?;
        default.strip_suffix('.')
    }

    /// Describes the accepted values as a phrase.
    pub fn accepts(self) -> String {
        let range = match (self.get("minimum").as_f64(), self.get("maximum").as_f64()) {
            (Some(min), Some(max)) if *self.get("maximum") != i64::MAX => {
                format!(" from {min} to {max}")
            }
            (Some(min), _) => format!(" of {min} or more"),
            _ => String::new(),
        };

        let title = self.element().text("title");
        let phrase = self.text("x-accepts");
        // The range can continue the phrase only if that ends with the integers.
        let last_choice = phrase.rsplit(", ").next().unwrap_or_default();
        let takes_range = range.is_empty() || last_choice.contains("an integer");
        match self.text("type") {
            _ if !phrase.is_empty() && takes_range => format!("{phrase}{range}"),
            _ if !phrase.is_empty() => format!("{phrase} (integers{range})"),
            _ if !self.choices().is_empty() => quoted_list(self.choices()),
            "integer" => format!("an integer{range}"),
            "number" => format!("a number{range}"),
            "boolean" => "true or false".into(),
            "object" => format!("a table ({title})"),
            "array" if self.holds_tables() => format!("an array of tables ({title})"),
            "array" => self.accepts_array(),
            _ if self.text("pattern") == NAME_PATTERN => {
                "a name of 1 to 249 letters, digits, dots, underscores and hyphens, such as \"orders\"".into()
            }
            _ => "a string that is not empty".into(),
        }
    }

    fn accepts_array(self) -> String {
        let element = self
            .subschema("items")
            .map(Self::accepts)
            .unwrap_or_default();
        if self.is_one_or_many() {
            return format!("{element}; or an array of these");
        }

        let min = self.get("minItems").as_u64().unwrap_or(0);
        let max = self.get("maxItems").as_u64();
        let array = match (min, max) {
            (0, None) => "an array".into(),
            (_, None) => "a non-empty array".into(),
            (min, Some(max)) if min == max => format!("an array of {min}"),
            (min, Some(max)) => format!("an array of {min} to {max}"),
        };
        format!("{array}, each element {element}")
    }

    /// Whether a single value may stand for an array with one element.
    pub(crate) fn is_one_or_many(self) -> bool {
        self.get("x-one-or-many") == true
    }
}

/// Returns the JSON Schema (draft 2020-12) of a scenario file that was parsed as TOML.
///
/// It covers names, types and ranges. Only the loader checks unquoted keys with dots, and
/// how values depend on each other.
pub fn schema() -> Value {
    let mut schema = DERIVED.clone();
    RecursiveTransform(add_short_forms).transform(&mut schema);
    RecursiveTransform(allow_unquoted_keys).transform(&mut schema);

    let mut schema = schema.to_value();
    let below_top_level = SchemaNode::tables().skip(1);
    for (name, table) in TABLES.into_iter().zip(below_top_level) {
        let rules: Vec<Value> = table.kinds().map(|kind| kind_rule(table, kind)).collect();
        if !rules.is_empty() {
            schema["$defs"][name]["allOf"] = rules.into();
        }
    }
    schema["title"] = "isrlab scenario".into();
    schema
}

/// Expresses `x-requires` and `x-allows` in standard keywords.
fn kind_rule(table: SchemaNode, kind: SchemaNode) -> Value {
    // An editor sees an unquoted `a.b` as the key `a`, so that is allowed too.
    let mut names = table.keys_for(kind).to_vec();
    for name in table.keys_for(kind) {
        if let Some((first_word, _)) = name.split_once('.') {
            names.push(first_word);
        }
    }
    names.sort_unstable();
    names.dedup();

    // A required key that has alternatives becomes a choice between them.
    let mut required_keys = kind.strings("x-requires");
    let replaceable = required_keys
        .extract_if(.., |key| !alternatives(key).is_empty())
        .next();
    let mut then = json!({ "required": required_keys, "propertyNames": { "enum": names } });
    if let Some(key) = replaceable {
        let keys = std::iter::once(&key).chain(alternatives(key));
        then["anyOf"] = keys.map(|key| json!({ "required": [key] })).collect();
    }

    // The rule of the first kind also applies to a table without `kind`.
    let is_first_kind = table
        .kinds()
        .next()
        .is_some_and(|first| first.get("const") == kind.get("const"));
    let required: &[&str] = if is_first_kind { &[] } else { &[KIND] };
    json!({
        "if": { "properties": { KIND: { "enum": kind.strings("const") } }, "required": required },
        "then": then,
    })
}

/// Adds the other spellings that the loader accepts, and the literal default of a key.
fn add_short_forms(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };

    if schema.contains_key("x-one-or-many") {
        let items = schema.remove("items");
        schema.remove("type");
        schema.insert(
            "anyOf".into(),
            json!([items, { "type": "array", "items": items, "minItems": 1 }]),
        );
    }

    // Booleans and numeric choices are valid with and without quotes, as in `acks = 1`.
    if schema.get("type").is_some_and(|name| name == "boolean") {
        schema.insert("enum".into(), json!(["true", "false"]));
    }
    if let Some(Value::Array(names)) = schema.get_mut("enum") {
        let unquoted = names
            .iter()
            .filter_map(|name| name.as_str()?.parse::<Value>().ok());
        // The loader converts only integers to choices, so one such as "0.10" needs its quotes.
        names.extend(unquoted.filter(|value| !value.is_f64()).collect::<Vec<_>>());
        schema.remove("type");
    }

    let description = schema.get("description").and_then(Value::as_str);
    if let Some(value) = description.and_then(literal_default) {
        schema.insert("default".into(), value);
    }
    schema.retain(|keyword, _| !keyword.starts_with("x-"));
}

/// Returns the default at the end of a key's description, if it is one value.
pub(crate) fn literal_default(description: &str) -> Option<Value> {
    let (_, literal) = description.rsplit_once("Default:")?;
    literal
        .trim()
        .strip_prefix('`')?
        .strip_suffix("`.")?
        .parse()
        .ok()
}

/// TOML reads an unquoted `a.b` as the key `b` of a table `a`. Allows these tables, with any content.
fn allow_unquoted_keys(schema: &mut Schema) {
    let Some(Value::Object(properties)) = schema.get_mut("properties") else {
        return;
    };
    for (first, _) in properties
        .clone()
        .keys()
        .filter_map(|name| name.split_once('.'))
    {
        let table = json!({ "description": "Unquoted keys with dots.", "type": "object" });
        properties.entry(first).or_insert(table);
    }
}
