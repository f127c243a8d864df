//! The scenario reference, as Markdown.

use std::fmt::Write;

use isrlab_sim::cluster::METRICS;

use crate::key::{Default, KIND, Key, TableSpec};
use crate::section::TABLES;

const INTRODUCTION: &str = "\
<!-- Generated from the declarations in scenarios/src/section. Do not edit; see scenarios/tests/integration/documentation.rs. -->

# Scenario reference

A scenario is a TOML file that describes a cluster, what happens to it, and what must hold. `isrlab list` lists the
scenarios that come with isrlab. `isrlab show NAME` prints one; that is the best way to start your own. `isrlab validate
FILE` checks a file, and `isrlab schema` prints a JSON Schema for editors.

- **Names** are Kafka's own if Kafka has one. A name with dots may be quoted (`\"min.insync.replicas\" = 2`) or not
  (`min.insync.replicas = 2`); both mean the same.
- **Durations and times** are a decimal number and a unit, in quotes: `\"500us\"`, `\"25ms\"`, `\"1.5s\"`. The units are
  ns, us, ms, s, m and h. A time counts from the start of the run. Settings that Kafka counts in milliseconds may also be
  an integer, as in Kafka's own files.
- **Sizes** are an integer of bytes, or a string with a unit: `\"1MiB\"`. The units are B, kB, MB, GB, KiB, MiB, GiB and
  TiB.
- **`--set KEY=VALUE`** replaces a value of the file: `replica.lag.time.max.ms=5s`, `duration=30s`,
  `link.follower.latency=1ms`, `topic.orders.partitions=6`, `producer.p.record.bytes=1KiB`, `fault.f3-stall.for=2s`,
  `broker.2.num.io.threads=1`. The new value is checked like the one in the file.
";

/// The reference of the format: every table, key and metric, as Markdown.
pub fn reference() -> String {
    let mut page = INTRODUCTION.to_owned();
    for spec in TABLES {
        table(&mut page, spec);
    }
    metrics(&mut page);
    page
}

fn table(page: &mut String, spec: &TableSpec) {
    let heading = if spec.title.starts_with('[') { code(spec.title) } else { capital(spec.title) };
    let _ = write!(page, "\n## {heading}\n\n{}\n", spec.about);
    keys(page, spec.own_keys());
    if let Some(rest) = spec.rest {
        let _ = write!(page, "\nAny other name: {}.\n", code(rest.title));
    }
    for variant in spec.variants {
        let _ = write!(page, "\n### `{KIND} = \"{}\"`\n\n{}\n", variant.name, variant.about);
        keys(page, variant.keys());
    }
}

fn keys(page: &mut String, keys: impl Iterator<Item = &'static Key>) {
    let mut keys = keys.peekable();
    if keys.peek().is_none() {
        return;
    }
    page.push_str("\n| key | value | default | meaning |\n| --- | --- | --- | --- |\n");
    for key in keys {
        let cells = [code(key.name), key.kind.accepts(), default(key), key.about.to_owned()];
        row(page, &cells);
    }
}

fn default(key: &Key) -> String {
    match key.default {
        Default::Required => "required".to_owned(),
        Default::Int(value) => format!("`{value}`"),
        Default::Str(text) => format!("`\"{text}\"`"),
        Default::Says(words) => words.to_owned(),
    }
}

/// The keys of a table such as `[settings]`, each with its meaning and default.
pub fn keys_of(title: &str) -> Vec<(&'static str, String)> {
    let keys = TABLES.iter().filter(|spec| spec.title == title).flat_map(|spec| spec.own_keys());
    keys.map(|key| (key.name, format!("{} Default: {}.", key.about, default(key)))).collect()
}

fn metrics(page: &mut String) {
    page.push_str(
        "\n## Metrics\n\nThe numbers that an `[[expect]]` table can check; they are also columns of `summary.csv`. The \
         premise is what must have happened in a run for the number to mean anything.\n\n\
         | metric | unit | meaning | premise |\n| --- | --- | --- | --- |\n",
    );
    for metric in METRICS {
        let cells =
            [code(metric.name), metric.unit.name().into(), metric.doc.into(), metric.premise.sentence.into()];
        row(page, &cells);
    }
}

pub(crate) fn row(page: &mut String, cells: &[String]) {
    let escaped: Vec<String> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    let _ = writeln!(page, "| {} |", escaped.join(" | "));
}

pub(crate) fn code(text: &str) -> String {
    format!("`{text}`")
}

fn capital(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or(String::new(), |first| first.to_uppercase().chain(chars).collect())
}
