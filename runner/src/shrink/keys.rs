//! Passes that treat the file as TOML, so that they cover every key.

use isrlab_scenarios::file::ScenarioFile;
use toml::Value;

use super::Search;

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

/// Keys that decide what Kafka promises; see [`Search::keeps_promises`].
const PROMISES: [&str; 6] = [
    "defects",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "eligible.leader.replicas.version",
    "enable.idempotence",
    "client.version",
];

#[derive(Clone)]
enum Step {
    Key(String),
    Index(usize),
}

/// Removes optional keys, tables and elements of lists: settings, clients, replicas and so on.
pub(crate) fn remove(search: &mut Search<'_>) {
    remove_within(search, Vec::new());
}

fn remove_within(search: &mut Search<'_>, path: Vec<Step>) {
    if search.is_exhausted() {
        return;
    }
    let child = |step| [&path[..], &[step]].concat();
    match value_at(&mut to_value(search.file()), &path) {
        Some(Value::Table(table)) => {
            for (key, value) in &*table {
                let is_kept = KEPT.contains(&key.as_str())
                    || search.keeps_promises && PROMISES.contains(&key.as_str())
                    || search.keeps_settings && is_setting(&path, key);
                let has_promise = search.keeps_promises && key == "settings";
                if !is_kept
                    && (has_promise || !remove_key(search, &path, key))
                    && (value.is_table() || value.is_array())
                {
                    remove_within(search, child(Step::Key(key.clone())));
                }
            }
        }
        Some(Value::Array(elements)) => {
            let is_nested = elements.iter().any(|one| one.is_table() || one.is_array());
            let length = search.remove_ranges(elements.len(), |file, range| {
                edit(file, &path, |list| {
                    list.as_array_mut().map(|list| list.drain(range).count())
                });
            });
            for index in (0..length).filter(|_| is_nested) {
                remove_within(search, child(Step::Index(index)));
            }
        }
        _ => {}
    }
}

/// Whole topics and clients are no settings. A fault without `for` may never end.
fn is_setting(path: &[Step], key: &str) -> bool {
    match path.first() {
        Some(Step::Key(section)) => section != "fault" || key == "for",
        _ => [
            "settings",
            "defects",
            "broker",
            "link",
            "partition.packets",
            "controller.voters",
        ]
        .contains(&key),
    }
}

/// Kafka's default for a timeout is usually longer, so its removal is also tried in slow motion.
fn remove_key(search: &mut Search<'_>, path: &[Step], key: &str) -> bool {
    let is_timeout = key.ends_with("timeout.ms") || key == "replica.lag.time.max.ms";
    let factors: &[u64] = if is_timeout { &[1, 3, 6] } else { &[1] };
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
pub(crate) fn reduce_counts(search: &mut Search<'_>) {
    let topics = search.file().topics.len();
    let producers = search.file().producers.len();
    let counts = [
        ("topic", topics, "partitions"),
        ("topic", topics, "replication.factor"),
        ("producer", producers, "count"),
    ];
    let reductions: [fn(i64) -> i64; 2] = [|count| count / 2, |count| count - 1];
    for (section, tables, key) in counts {
        for index in 0..tables {
            let path = [
                Step::Key(section.into()),
                Step::Index(index),
                Step::Key(key.into()),
            ];
            for reduce in reductions {
                while search.attempt(|file| {
                    edit(file, &path, |count| {
                        *count = reduce(count.as_integer()?).into();
                        Some(())
                    });
                }) {}
            }
        }
    }
}

/// Changes the value at `path`. The file stays as it is if `change` returns `None`, or if the result
/// lacks a required key.
fn edit<T>(file: &mut ScenarioFile, path: &[Step], change: impl FnOnce(&mut Value) -> Option<T>) {
    let mut root = to_value(file);
    if value_at(&mut root, path).and_then(change).is_some()
        && let Some(changed) = ScenarioFile::from_value(root)
    {
        *file = changed;
        file.settings.take_if(|all| *all == Default::default());
    }
}

fn to_value(file: &ScenarioFile) -> Value {
    Value::try_from(file).expect("TOML can hold every value of a scenario")
}

fn value_at<'a>(root: &'a mut Value, path: &[Step]) -> Option<&'a mut Value> {
    path.iter().try_fold(root, |value, step| match step {
        Step::Key(key) => value.get_mut(key),
        Step::Index(index) => value.get_mut(*index),
    })
}
