//! Writes a scenario as TOML, laid out like the files of the library.
//!
//! serde converts the scenario to one TOML value, which becomes a `toml_edit` document with only inline tables.
//! The outer tables then become sections such as `[settings]` and `[[topic]]`. Inner ones, such as a
//! producer's `arrivals`, stay inline.

use std::fmt;

use toml_edit::{DocumentMut, Item, Table, Value};

use super::ScenarioFile;
use crate::LoadError;
use crate::text::printable::one_line;

/// A scenario as TOML to which comments can be added. `to_string` returns the text.
#[derive(Clone, Debug)]
pub struct TomlDocument(DocumentMut);

impl ScenarioFile {
    /// Returns the text of the file. It is not checked; [`Scenario::parse`](crate::Scenario::parse) does that.
    ///
    /// # Errors
    /// If `seed`, a count or an index is above `i64::MAX`, which TOML cannot hold.
    pub fn to_toml(&self) -> Result<String, LoadError> {
        Ok(self.to_document()?.to_string())
    }

    /// Like [`ScenarioFile::to_toml`], for writers that add comments.
    ///
    /// # Errors
    /// As for [`ScenarioFile::to_toml`].
    pub fn to_document(&self) -> Result<TomlDocument, LoadError> {
        let root = Item::Value(editable(self.to_value()?)).into_table();
        let mut document = DocumentMut::from(root.expect("a struct is a table"));
        make_sections(&mut document);
        if let Some(links) = document.get_mut("link").and_then(Item::as_table_mut) {
            make_sections(links);
            // Write `[link.follower]` without an empty `[link]` above it.
            links.set_implicit(true);
        }
        Ok(TomlDocument(document))
    }

    /// Converts a table without the loader's checks; `None` if a key is missing or has the wrong type.
    pub fn from_value(value: toml::Value) -> Option<Self> {
        // The loader uses this deserializer too. With another one, every type would be compiled twice.
        serde_path_to_error::deserialize(value).ok()
    }

    /// Converts the scenario to a TOML table. The error names the key of an integer that is too large.
    pub(crate) fn to_value(&self) -> Result<toml::Value, LoadError> {
        toml::Value::try_from(self).map_err(|cause| {
            let mut error = LoadError::in_file("scenario", cause.to_string(), None);
            // TOML's error has no path. JSON can hold the number.
            if let Some(path) =
                path_of_huge_integer(&serde_json::to_value(self).unwrap_or_default())
            {
                error.0.key = path.join(".");
                error.0.message = "does not fit into a signed 64-bit integer".to_owned();
                error.0.help = Some(format!("seeds and counts can be up to {}", i64::MAX));
            }
            error
        })
    }
}

/// Finds an integer above `i64::MAX`. As in the loader's errors, a table in an array has its name or its number.
fn path_of_huge_integer(value: &serde_json::Value) -> Option<Vec<String>> {
    let search = |name: String, inner| Some([vec![name], path_of_huge_integer(inner)?].concat());
    match value {
        serde_json::Value::Object(table) => table
            .iter()
            .find_map(|(key, inner)| search(key.clone(), inner)),
        serde_json::Value::Array(array) => (1..).zip(array).find_map(|(number, inner)| {
            let name = inner["name"].as_str();
            search(name.map_or(format!("{number}"), str::to_owned), inner)
        }),
        // This is the integer. Each enclosing table or array puts its own step in front of the empty path.
        _ if value.is_u64() && !value.is_i64() => Some(Vec::new()),
        _ => None,
    }
}

/// Converts a value of the crate `toml` to one of `toml_edit`, which can have a layout and comments.
fn editable(value: toml::Value) -> Value {
    match value {
        toml::Value::String(text) => text.into(),
        toml::Value::Integer(number) => number.into(),
        toml::Value::Float(number) => number.into(),
        toml::Value::Boolean(flag) => flag.into(),
        toml::Value::Datetime(time) => time.into(),
        toml::Value::Array(array) => array.into_iter().map(editable).collect(),
        toml::Value::Table(table) => {
            Value::from_iter(table.into_iter().map(|(key, inner)| (key, editable(inner))))
        }
    }
}

/// Turns inline tables into `[key]` sections, and lays out the arrays.
fn make_sections(table: &mut Table) {
    for (_, item) in table.iter_mut() {
        *item = match std::mem::take(item).into_table() {
            Ok(section) => Item::Table(section),
            Err(other) => other,
        };
    }
    lay_out_arrays(table);
}

/// Turns arrays of inline tables into `[[key]]` sections. Each element of a list of lists gets its own line.
fn lay_out_arrays(table: &mut Table) {
    for (_, item) in table.iter_mut() {
        *item = match std::mem::take(item).into_array_of_tables() {
            Ok(mut tables) => {
                tables.iter_mut().for_each(lay_out_arrays);
                Item::ArrayOfTables(tables)
            }
            Err(other) => other,
        };

        // An array with a single list stays on one line.
        if let Some(lists) = item.as_array_mut()
            && lists.get(1).is_some_and(Value::is_array)
        {
            for list in lists.iter_mut() {
                list.decor_mut().set_prefix("\n  ");
            }
            lists.set_trailing_comma(true);
            lists.set_trailing("\n");
        }
    }
}

impl TomlDocument {
    /// Puts a comment above a table or a key. `text` may have several lines.
    ///
    /// `path` has the keys, separated by slashes: `link/follower`,
    /// `settings/min.insync.replicas`. Nothing happens if the path does not exist.
    pub fn comment(&mut self, path: &str, text: &str) {
        let lines: String = text
            .lines()
            .map(|line| format!("# {}\n", one_line(line)))
            .collect();
        add_comment(self.0.as_item_mut(), path, &lines);
    }
}

/// Puts `lines` above the item at `path` within `parent`. Returns `None` if there is no such item.
fn add_comment(parent: &mut Item, path: &str, lines: &str) -> Option<()> {
    let (first, rest) = path.split_once('/').unwrap_or((path, ""));
    let item = parent.as_table_mut()?.get_mut(first)?;
    if !rest.is_empty() {
        return add_comment(item, rest, lines);
    }

    if let Some(table) = item.as_table_mut() {
        table.decor_mut().set_prefix(format!("\n{lines}"));
    } else if let Some(table) = parent.as_table_mut() {
        table.key_mut(first)?.leaf_decor_mut().set_prefix(lines);
    }
    Some(())
}

impl fmt::Display for TomlDocument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use crate::file::*;

    #[test]
    fn the_error_for_a_huge_integer_names_its_key() {
        let mut file = ScenarioFile {
            seed: Some(u64::MAX),
            ..ScenarioFile::default()
        };
        assert_eq!(file.to_toml().unwrap_err().key, "seed");
        file.seed = Some(i64::MAX as u64);
        file.topics.push(Topic {
            name: "orders".into(),
            partitions: Some(usize::MAX),
            ..Topic::default()
        });
        assert_eq!(file.to_toml().unwrap_err().key, "topic.orders.partitions");
    }

    #[test]
    fn tables_become_sections_with_comments() {
        let link = Link {
            latency: Some(<Duration>::from_millis(2).0.into()),
            ..Link::default()
        };
        let arrivals = Arrivals {
            rate: Some(Rate::Events(0.5)),
            ..Arrivals::default()
        };
        let file = ScenarioFile {
            title: "T".into(),
            about: Some("One\ntwo\n".into()),
            duration: Duration::from_millis(1_500),
            settings: Some(Settings::default().with("replica.lag.time.max.ms", "5s")),
            topics: vec![Topic {
                name: "t".into(),
                replicas: vec![vec![1, 2], vec![2, 1]],
                ..Topic::default()
            }],
            producers: vec![Producer {
                name: "p".into(),
                arrivals: Some(arrivals),
                ..Producer::default()
            }],
            links: [("follower".to_owned(), link)].into(),
            ..ScenarioFile::default()
        };

        let mut document = file.to_document().unwrap();
        for path in [
            "settings/replica.lag.time.max.ms",
            "link/follower",
            "link/missing",
        ] {
            document.comment(path, path);
        }

        let expected = r#"title = "T"
about = """
One
two
"""
duration = "1.5s"

[settings]
# settings/replica.lag.time.max.ms
"replica.lag.time.max.ms" = "5s"

[[topic]]
name = "t"
replicas = [
  [1, 2],
  [2, 1],
]

[[producer]]
name = "p"
arrivals = { rate = "0.5/s" }

# link/follower
[link.follower]
latency = "2ms"
"#;
        assert_eq!(document.to_string(), expected);
    }
}
