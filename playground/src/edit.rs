//! Reads and edits the TOML text of a scenario, keeping its comments and layout.
//!
//! A comment directly above a key or a table is removed together with it.

use std::collections::BTreeMap;

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{Duration, Fault, FaultKind};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;
use serde::{Deserialize, Serialize};
use toml_edit::ser::ValueSerializer;
use toml_edit::{ArrayOfTables, DocumentMut, Item, Key, Table, TableLike, Value};

use crate::{Error, ms};

/// Headers of the tables whose keys the page offers as settings.
pub(crate) const SETTING_TABLES: [&str; 4] =
    ["[settings]", "[[producer]]", "[[consumer]]", "[[topic]]"];

/// The time that a run gets after a new fault that starts beyond its end. A broker that the page kills recovers in it.
const TIME_AFTER_LATE_FAULT: SimDuration = SimDuration::from_secs(60);

/// A change to a scenario. A `value` is TOML or an unquoted string; the empty string removes the key.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Edit {
    /// Adds a fault. A number is appended to its name if the name is taken. The run is lengthened if it ends too early.
    AddFault { fault: Box<Fault> },
    /// Removes a fault, and the expectations whose `given` names it.
    RemoveFault { name: String },
    /// Sets the start or the length of a fault.
    SetFaultTime {
        name: String,
        key: String,
        value: String,
    },
    /// Moves the start of a fault by `by_ms`, unless it would leave the run.
    MoveFault { name: String, by_ms: i32 },
    /// Changes one table with the header `table`, or adds it if there is none.
    SetSetting {
        table: String,
        /// The value of its key `name`. Without one, it is the first table.
        name: Option<String>,
        key: String,
        value: String,
    },
}

/// The result of an [`Edit`].
#[derive(Default, Serialize)]
pub(crate) struct Edited {
    text: String,
    /// The name of the new fault.
    added: Option<String>,
    /// Tells the user what else had to change.
    notice: Option<String>,
}

/// The parts of a scenario that the page shows in its controls.
#[derive(Serialize)]
pub(crate) struct Outline {
    faults: Vec<FaultTiming>,
    /// For each header, the values of each of its tables, by key.
    settings: BTreeMap<&'static str, Vec<BTreeMap<String, String>>>,
}

/// The start and the length of a fault, in milliseconds.
#[derive(Serialize)]
struct FaultTiming {
    name: String,
    at: f64,
    /// The length is 0 for an instantaneous fault, and `None` if the broker never restarts.
    length: Option<f64>,
    /// The TOML key that holds `length`: `for` or `restart.after`.
    length_key: &'static str,
}

impl Outline {
    /// Reads the outline from the text of a scenario. Fails only if that is not TOML.
    pub(crate) fn of(text: &str) -> Result<Self, Error> {
        let document = &mut text.parse()?;
        let faults = tables(document, "fault")
            .into_iter()
            .map(|table| FaultTiming::of(table))
            .collect();

        let settings = BTreeMap::from(SETTING_TABLES.map(|header| {
            let tables = tables(document, table_name(header)).into_iter();
            (header, tables.map(|table| values(table)).collect())
        }));
        Ok(Outline { faults, settings })
    }
}

impl FaultTiming {
    fn of(table: &dyn TableLike) -> Self {
        let values = values(table);
        let text = |key| values.get(key).map_or("", String::as_str);
        let millis = |key| time(table, key).map(|duration| ms(duration.as_nanos()));

        let kind = FaultKind::all()
            .iter()
            .find(|kind| kind.name() == text("kind"));
        let (length_key, default_length) = match kind {
            Some(kind) if kind.accepts("restart.after") => {
                let default_length = if kind.stops_a_node() { None } else { Some(0.0) };
                ("restart.after", default_length)
            }
            _ => ("for", Some(0.0)),
        };
        let length = millis(length_key).or(default_length);

        FaultTiming {
            name: text("name").to_owned(),
            at: millis("at").unwrap_or(0.0),
            length,
            length_key,
        }
    }
}

/// Returns the text of a built-in scenario for editing. The violations that it expected become allowed.
pub(crate) fn without_expectations(scenario: &Scenario) -> Result<String, Error> {
    let mut document: DocumentMut = scenario.source_text().parse()?;
    document.remove("expect");
    let allowed = scenario.allowed_without_expectations();
    if !allowed.is_empty() {
        document["allow"] = Value::from_iter(allowed).into();
    }

    let name = scenario.name();
    Ok(format!(
        "# Changed from {name}, without its expectations.\n{document}"
    ))
}

impl Edit {
    /// Edits the text, which must be TOML but need not be a valid scenario.
    pub(crate) fn apply(self, text: &str) -> Result<Edited, Error> {
        let document: &mut DocumentMut = &mut text.parse()?;
        let mut edited = Edited::default();
        match self {
            Edit::AddFault { fault } => {
                edited.notice = lengthen_run(document, fault.at.0);
                edited.added = Some(add_fault(document, *fault));
            }
            Edit::RemoveFault { name } => edited.notice = remove_fault(document, &name),
            Edit::SetFaultTime { name, key, value } => {
                if !value.is_empty() && value.parse::<SimDuration>().is_err() {
                    return Err(Error::NotATime(value));
                }
                set(fault_named(document, name)?, &key, &value);
            }
            Edit::MoveFault { name, by_ms } => move_fault(document, name, by_ms)?,
            Edit::SetSetting {
                table,
                name,
                key,
                value,
            } => set(setting_table(document, &table, name)?, &key, &value),
        }
        edited.text = document.to_string();
        Ok(edited)
    }
}

/// Returns the `compare` key of a text as TOML without its layout; `None` if the text lacks it, or is not TOML.
pub(crate) fn compare_of(text: &str) -> Option<String> {
    let document: DocumentMut = text.parse().ok()?;
    let value = document.get("compare")?.as_value()?;
    let names = value
        .as_array()
        .map_or(vec![value], |array| array.iter().collect());
    Some(names.into_iter().filter_map(Value::as_str).join(" "))
}

fn string<'a>(table: &'a dyn TableLike, key: &str) -> &'a str {
    table.get(key).and_then(Item::as_str).unwrap_or_default()
}

fn time(table: &dyn TableLike, key: &str) -> Option<SimDuration> {
    values(table).get(key)?.parse().ok()
}

fn set_time(table: &mut dyn TableLike, key: &str, time: SimDuration) {
    let value = Duration::<true>(time).serialize(ValueSerializer::new());
    set(table, key, &value.expect("a time is a string").to_string());
}

fn fault_named(document: &mut DocumentMut, name: String) -> Result<&mut dyn TableLike, Error> {
    let mut faults = tables(document, "fault").into_iter();
    let fault = faults.find(|fault| string(*fault, "name") == name);
    fault.ok_or(Error::NoSuchFault(name))
}

/// Returns the name that the fault got.
fn add_fault(document: &mut DocumentMut, mut fault: Fault) -> String {
    let existing = tables(document, "fault").into_iter();
    let taken_names: Vec<_> = existing
        .map(|table| string(table, "name").to_owned())
        .collect();
    let stem = fault.name.clone();
    let mut number = 1;
    while taken_names.contains(&fault.name) {
        number += 1;
        fault.name = format!("{stem}-{number}");
    }

    let table = fault
        .serialize(ValueSerializer::new())
        .expect("a fault is a table");
    push_table(document, "fault", table);
    fault.name
}

/// Makes room for a fault at `start`, because no fault starts after the load has ended. Returns a notice if it did.
fn lengthen_run(document: &mut DocumentMut, start: SimDuration) -> Option<String> {
    let old = time(document.as_table(), "duration").filter(|&end| end <= start)?;
    let new = SimDuration::from_secs(start.as_millis().div_ceil(1000)) + TIME_AFTER_LATE_FAULT;
    set_time(document.as_table_mut(), "duration", new);
    Some(format!(
        "The load ended at {old}, before this fault. So duration is now {new}."
    ))
}

fn move_fault(document: &mut DocumentMut, name: String, by_ms: i32) -> Result<(), Error> {
    let end = time(document.as_table(), "duration");
    let fault = fault_named(document, name)?;
    let old_ns = time(fault, "at").unwrap_or_default().as_nanos();
    let new = SimDuration::from_nanos(old_ns.saturating_add_signed(i64::from(by_ms) * 1_000_000));
    if by_ms < 0 || end.is_none_or(|end| new < end) {
        set_time(fault, "at", new);
    }
    Ok(())
}

/// Returns a notice if expectations were removed too.
fn remove_fault(document: &mut DocumentMut, name: &str) -> Option<String> {
    remove_tables(document, "fault", |fault| string(fault, "name") == name);

    let reference = format!("fault(\"{name}\")");
    let mut sentences = Vec::new();
    remove_tables(document, "expect", |expectation| {
        let needs_fault = string(expectation, "given").contains(&reference);
        if needs_fault {
            sentences.push(format!("\"{}\"", string(expectation, "that")));
        }
        needs_fault
    });
    (!sentences.is_empty()).then(|| {
        let removed = sentences.join(", ");
        format!("The expectations that need this fault were deleted with it: {removed}. Undo restores them.")
    })
}

/// Removes the tables that `is_removed` selects from the array under a top-level key.
fn remove_tables(
    document: &mut DocumentMut,
    name: &str,
    mut is_removed: impl FnMut(&dyn TableLike) -> bool,
) {
    match document.get_mut(name) {
        Some(Item::ArrayOfTables(tables)) => tables.retain(|table| !is_removed(table)),
        Some(Item::Value(Value::Array(array))) => {
            array.retain(|value| {
                !value
                    .as_inline_table()
                    .is_some_and(|table| is_removed(table))
            });
        }
        _ => {}
    }
}

/// Returns the table with this `header` and `name`, or without a name the first. Adds one if none has the header.
fn setting_table<'a>(
    document: &'a mut DocumentMut,
    header: &str,
    name: Option<String>,
) -> Result<&'a mut dyn TableLike, Error> {
    let kind = table_name(header);
    if kind == "settings" {
        document.entry(kind).or_insert(Table::new().into());
    } else if tables(document, kind).is_empty() {
        push_table(document, kind, Value::InlineTable(Default::default()));
    }

    let mut tables = tables(document, kind).into_iter();
    let table = tables.find(|table| {
        name.as_ref()
            .is_none_or(|name| string(*table, "name") == name)
    });
    table.ok_or_else(|| Error::NoSuchTable(kind.to_owned(), name.unwrap_or_default()))
}

/// Returns the name in a header, such as `topic` for `[[topic]]`.
fn table_name(header: &str) -> &str {
    header.trim_matches(['[', ']'])
}

/// Returns the table or the array of tables under a top-level key, in any of TOML's notations.
fn tables<'a>(document: &'a mut DocumentMut, name: &str) -> Vec<&'a mut dyn TableLike> {
    match document.get_mut(name) {
        Some(Item::ArrayOfTables(tables)) => tables.iter_mut().map(|table| table as _).collect(),
        Some(Item::Value(Value::Array(array))) => array
            .iter_mut()
            .filter_map(Value::as_inline_table_mut)
            .map(|table| table as _)
            .collect(),
        item => item
            .and_then(Item::as_table_like_mut)
            .into_iter()
            .collect::<Vec<_>>(),
    }
}

/// Appends an inline table to the array of tables under a top-level key, in the array's notation.
fn push_table(document: &mut DocumentMut, name: &str, table: Value) {
    let array = document.entry(name).or_insert(ArrayOfTables::new().into());
    match (array, table) {
        (Item::ArrayOfTables(tables), Value::InlineTable(table)) => tables.push(table.into_table()),
        (Item::Value(Value::Array(array)), table) => array.push(table),
        // The key has another type. Running the scenario will report that error.
        _ => {}
    }
}

/// Joins the parts of a key, so that `restart.after` and `"restart.after"` are equal.
fn dotted(path: &[&Key]) -> String {
    path.iter().map(|key| key.get()).join(".")
}

/// Returns the values of a table as TOML, but strings without quotes.
fn values(table: &dyn TableLike) -> BTreeMap<String, String> {
    let text = |value: &Value| {
        value.as_str().map_or_else(
            || value.clone().decorated("", "").to_string(),
            str::to_owned,
        )
    };
    table
        .get_values()
        .into_iter()
        .map(|(path, value)| (dotted(&path), text(value)))
        .collect()
}

/// Sets `key` to `text`, which is TOML or an unquoted string. An empty `text` removes the key.
fn set(mut table: &mut dyn TableLike, key: &str, text: &str) {
    // An unquoted `restart.after` is the key `after` in a nested table. An existing key keeps its notation.
    let existing = table
        .get_values()
        .into_iter()
        .find(|(path, _)| dotted(path) == key);
    let mut path: Vec<Key> = existing.map_or(vec![key.into()], |(path, _)| {
        path.into_iter().cloned().collect()
    });
    let leaf = path.pop().expect("a path is never empty");
    for parent in path {
        table = table
            .get_mut(&parent)
            .and_then(Item::as_table_like_mut)
            .expect("the path exists");
    }

    let mut value: Value = text.parse().unwrap_or_else(|_| text.into());
    if text.is_empty() {
        table.remove(&leaf);
    } else if let Some(old) = table.get_mut(&leaf).and_then(Item::as_value_mut) {
        // The decor is the whitespace and the comment around a value.
        *value.decor_mut() = old.decor().clone();
        *old = value;
    } else {
        table.insert(&leaf, value.into());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const TEXT: &str = r#"# My scenario.
title = "T"

[[topic]]
name = "orders"
min.insync.replicas = 2 # Of three.

# The long pause.
[[fault]]
name = 'gc'
kind = 'pause'
# Before the crash.
at = '1.5s'
for = '60s'  # Seen in "production".

[[fault]]
name = "crash"
kind = "crash"
at = "500us"
restart.after = "1m"
"#;

    fn edited(text: &str, edit: serde_json::Value) -> String {
        serde_json::from_value::<Edit>(edit)
            .unwrap()
            .apply(text)
            .unwrap()
            .text
    }

    fn outline(text: &str) -> serde_json::Value {
        serde_json::to_value(Outline::of(text).unwrap()).unwrap()
    }

    #[test]
    fn literal_strings_and_dotted_keys_are_read() {
        let faults = json!([
            { "name": "gc", "at": 1500.0, "length": 60000.0, "length_key": "for" },
            { "name": "crash", "at": 0.5, "length": 60000.0, "length_key": "restart.after" },
        ]);
        assert_eq!(outline(TEXT)["faults"], faults);
        assert_eq!(
            outline(TEXT)["settings"]["[[topic]]"][0]["min.insync.replicas"],
            "2"
        );
    }

    #[test]
    fn the_kind_decides_which_key_has_the_length() {
        let fault = &outline(&TEXT.replace("\"crash\"", "'mirror-crash'"))["faults"][1];
        assert_eq!(fault["length_key"], "restart.after");
        assert_eq!(fault["length"], 60000.0);
    }

    #[test]
    fn changing_a_value_keeps_everything_else() {
        let set = |name: &str, key: &str, value: &str| {
            edited(
                TEXT,
                json!({ "type": "set_fault_time", "name": name, "key": key, "value": value }),
            )
        };
        assert_eq!(set("gc", "for", "20s"), TEXT.replace("'60s'", "\"20s\""));
        assert_eq!(set("gc", "at", "2s"), TEXT.replace("'1.5s'", "\"2s\""));
        assert_eq!(
            set("crash", "restart.after", "5s"),
            TEXT.replace("1m", "5s")
        );
        assert_eq!(
            set("crash", "restart.after", ""),
            TEXT.replace("restart.after = \"1m\"\n", "")
        );
    }

    #[test]
    fn a_new_fault_gets_a_free_name() {
        let fault =
            json!({ "name": "gc", "kind": "pause", "at": "3000ms", "broker": 1, "for": "20s" });
        let text = edited(TEXT, json!({ "type": "add_fault", "fault": fault }));
        let table = "[[fault]]\nname = \"gc-2\"\nkind = \"pause\"\nat = \"3s\"\nbroker = 1\nfor = \"20s\"\n";
        assert_eq!(text, format!("{TEXT}\n{table}"));
        assert_eq!(
            edited(&text, json!({ "type": "remove_fault", "name": "gc-2" })),
            TEXT
        );
    }

    #[test]
    fn a_fault_moves_only_within_the_run() {
        let moved = |by_ms: i32| {
            let edit = json!({ "type": "move_fault", "name": "gc", "by_ms": by_ms });
            outline(&edited(&format!("duration = '3s'\n{TEXT}"), edit))["faults"][0]["at"].take()
        };
        assert_eq!([-2000, 1000, 2000].map(moved), [0.0, 2500.0, 1500.0]);
    }

    #[test]
    fn a_fault_takes_only_its_own_expectations_along() {
        let kept = "[[expect]]\nthat = 'b'\ngiven = 'fault(\"gc-2\")'\n";
        let text = format!("{TEXT}[[expect]]\nthat = 'a'\ngiven = 'fault(\"gc\")'\n{kept}");
        let edited = Edit::RemoveFault { name: "gc".into() }
            .apply(&text)
            .unwrap();
        assert!(
            edited.text.ends_with(&format!("\"1m\"\n{kept}")),
            "{}",
            edited.text
        );
        assert!(edited.notice.unwrap().contains("\"a\""));
    }

    #[test]
    fn inline_arrays_of_faults_are_edited() {
        let fault = json!({ "name": "b", "kind": "crash", "at": "2s", "broker": 1 });
        let text = edited(
            "fault = [{ name = 'a', at = '1s' }]",
            json!({ "type": "add_fault", "fault": fault }),
        );
        let text = edited(&text, json!({ "type": "remove_fault", "name": "a" }));
        let faults =
            json!([{ "name": "b", "at": 2000.0, "length": null, "length_key": "restart.after" }]);
        assert_eq!(outline(&text)["faults"], faults);
    }

    #[test]
    fn a_broker_setting_changes_no_topic() {
        let edit = json!({ "type": "set_setting", "table": "[settings]", "key": "min.insync.replicas", "value": "1" });
        assert_eq!(
            edited(TEXT, edit),
            format!("{TEXT}\n[settings]\n\"min.insync.replicas\" = 1\n")
        );
    }
}
