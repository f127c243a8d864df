//! Passes that treat the file as TOML, so that they cover every key.
//!
//! A *path* leads from the root of the file to a value, as in `topic`, 0, `partitions`. The removal works from the
//! root down: it first tries to drop a whole table or list, and visits the content only if that must stay.

use std::collections::BTreeSet;

use isrlab_scenarios::Safeguard;
use isrlab_scenarios::file::ScenarioFile;
use toml::Value;

use super::ShrinkState;

/// Keys that always stay, with their content. The default of `acks` depends on the version, and a
/// broker without `restart.after` keeps its records out of sight.
const KEPT: [&str; 6] = [
    "compare",
    "fixed",
    "expect",
    "invariant",
    "acks",
    "restart.after",
];

/// Keys that decide what Kafka promises; see [`ShrinkState::keeps_promises`].
const PROMISES: [&str; 6] = [
    "defects",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "eligible.leader.replicas.version",
    "enable.idempotence",
    "client.version",
];

/// The top-level keys that count as settings; see [`ShrinkState::keeps_settings`].
const SETTING_SECTIONS: [&str; 6] = [
    "settings",
    "defects",
    "broker",
    "link",
    "partition.packets",
    "controller.voters",
];

/// The factors by which the run and its faults are stretched when a timeout is removed.
/// Kafka's default is usually longer, so the faults may have to last longer too.
const SLOWDOWNS: [u64; 3] = [1, 3, 6];

/// One step of a path: into a table, or into a list.
#[derive(Clone)]
enum PathElement {
    Key(String),
    Index(usize),
}

/// Removes optional keys, tables and elements of lists: settings, clients, replicas and so on.
pub(crate) fn remove(search: &mut ShrinkState<'_>) {
    remove_within(search, Vec::new());
}

/// Removes as much as possible from the table or list at `path`.
fn remove_within(search: &mut ShrinkState<'_>, path: Vec<PathElement>) {
    if search.is_exhausted() {
        return;
    }

    let child = |step| [&path[..], &[step]].concat();
    match value_at(&mut to_value(search.file()), &path) {
        Some(Value::Table(table)) => {
            for (key, value) in &*table {
                if must_stay(search, &path, key) {
                    continue;
                }

                // Removing all of `[settings]` would remove the promises in it too.
                let has_promise = search.keeps_promises && key == "settings";
                let is_removed = !has_promise
                    && !is_users_safeguard(search, &path, key, value)
                    && remove_key(search, &path, key);
                if !is_removed && has_children(value) {
                    remove_within(search, child(PathElement::Key(key.clone())));
                }
            }
        }
        Some(Value::Array(elements)) => {
            let is_nested = elements.iter().any(has_children);
            let length = search.remove_ranges(elements.len(), |file, range| {
                edit(file, &path, |list| {
                    list.as_array_mut()?.drain(range);
                    Some(())
                });
            });

            if is_nested {
                for index in 0..length {
                    remove_within(search, child(PathElement::Index(index)));
                }
            }
        }
        _ => {}
    }
}

fn has_children(value: &Value) -> bool {
    value.is_table() || value.is_array()
}

/// Whether a key of the table at `path` must stay, with all its content.
fn must_stay(search: &ShrinkState<'_>, path: &[PathElement], key: &str) -> bool {
    KEPT.contains(&key)
        || (search.keeps_promises && PROMISES.contains(&key))
        || (search.keeps_settings && is_setting(path, key))
}

/// Whether the user has set a key of the table at `path`, and its removal would weaken a [`Safeguard`].
///
/// The example would then lose records for a reason that the user's cluster does not have.
fn is_users_safeguard(
    search: &ShrinkState<'_>,
    path: &[PathElement],
    key: &str,
    value: &Value,
) -> bool {
    let is_users = |key: &str| search.users_keys.contains(key);
    let has_users_key = match value {
        Value::Table(table) => table.keys().any(|key| is_users(key)),
        // Whole topics and clients can go.
        Value::Array(_) => false,
        _ => is_users(key),
    };
    if !has_users_key {
        return false;
    }

    let mut file = search.file().clone();
    edit(&mut file, path, |table| table.as_table_mut()?.remove(key));
    let without = search
        .best
        .with_file(file)
        .and_then(|scenario| scenario.cluster_spec(&scenario.profiles()[0]));
    without.is_ok_and(|cluster| !Safeguard::all_kept(&search.spec(), &cluster))
}

/// Returns the names of the settings of brokers, topics and clients in a file.
pub(crate) fn setting_names(file: &ScenarioFile) -> BTreeSet<String> {
    let root = to_value(file);
    let sections = ["topic", "producer", "consumer", "share-group", "mirror"];
    let tables = sections
        .iter()
        .filter_map(|section| root.get(section)?.as_array())
        .flatten();
    let tables = tables
        .chain(root.get("settings"))
        .filter_map(Value::as_table);
    tables.flat_map(|table| table.keys().cloned()).collect()
}

/// Whether a key of the table at `path` counts as a setting.
///
/// Whole topics and clients do not. Of a fault's keys only `for` does, because a fault without it may never end.
fn is_setting(path: &[PathElement], key: &str) -> bool {
    match path.first() {
        Some(PathElement::Key(section)) => section != "fault" || key == "for",
        _ => SETTING_SECTIONS.contains(&key),
    }
}

/// Tries to remove a key from the table at `path`. Returns whether the scenario still fails without it.
fn remove_key(search: &mut ShrinkState<'_>, path: &[PathElement], key: &str) -> bool {
    let is_timeout = key.ends_with("timeout.ms") || key == "replica.lag.time.max.ms";
    let factors: &[u64] = if is_timeout { &SLOWDOWNS } else { &[1] };
    factors.iter().any(|&factor| {
        search.attempt(|file| {
            edit(file, path, |table| table.as_table_mut()?.remove(key));
            file.duration.0 = file.duration.0 * factor;
            for fault in &mut file.faults {
                fault.map_times(|time| time * factor);
            }
        })
    })
}

/// Lowers the numbers of partitions, replicas and clones that cannot be left out.
pub(crate) fn reduce_counts(search: &mut ShrinkState<'_>) {
    for key in ["partitions", "replication.factor"] {
        for index in 0..search.file().topics.len() {
            reduce_count(search, "topic", index, key);
        }
    }
    for index in 0..search.file().producers.len() {
        reduce_count(search, "producer", index, "count");
    }
}

/// Lowers `key` in one table of `section` while the scenario still fails: first by halves, and then by ones.
fn reduce_count(search: &mut ShrinkState<'_>, section: &str, index: usize, key: &str) {
    let path = [
        PathElement::Key(section.into()),
        PathElement::Index(index),
        PathElement::Key(key.into()),
    ];

    let reductions: [fn(i64) -> i64; 2] = [|count| count / 2, |count| count - 1];
    for reduce in reductions {
        let lower = |file: &mut ScenarioFile| {
            edit(file, &path, |count| {
                *count = reduce(count.as_integer()?).into();
                Some(())
            });
        };
        while search.attempt(lower) {}
    }
}

/// Changes the value at `path`. The file stays as it is if `change` returns `None`, or if the result
/// lacks a required key.
fn edit<T>(
    file: &mut ScenarioFile,
    path: &[PathElement],
    change: impl FnOnce(&mut Value) -> Option<T>,
) {
    let mut root = to_value(file);
    if value_at(&mut root, path).and_then(change).is_some()
        && let Some(changed) = ScenarioFile::from_value(root)
    {
        *file = changed;
        // Leave no empty `[settings]` table.
        file.settings
            .take_if(|settings| *settings == Default::default());
    }
}

fn to_value(file: &ScenarioFile) -> Value {
    Value::try_from(file).expect("TOML can hold every value of a scenario")
}

fn value_at<'a>(root: &'a mut Value, path: &[PathElement]) -> Option<&'a mut Value> {
    path.iter().try_fold(root, |value, step| match step {
        PathElement::Key(key) => value.get_mut(key),
        PathElement::Index(index) => value.get_mut(*index),
    })
}
