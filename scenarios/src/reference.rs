//! The scenario reference, as Markdown.

use isrlab_sim::cluster::METRICS;
use isrlab_sim::invariant::StateQuantity;
use isrlab_sim::protocol::expression::Quantity;
use isrlab_sim::protocol::membership::{Clause, RuleQuantity};

use crate::expect::SampleQuantity;
use crate::markdown::{self, code, code_list};
use crate::schema::SchemaNode;

const INTRODUCTION: &str = "\
<!-- Generated from the types in scenarios/src/file. Do not edit; see scenarios/tests/integration/documentation.rs. -->

# Scenario reference

A scenario is a TOML file that describes a cluster, what happens to it, and what must hold. `isrlab list` lists the
scenarios that come with isrlab. `isrlab show NAME` prints one; that is the best way to start your own. `isrlab validate
FILE` checks a file, and `isrlab schema` prints a JSON Schema for editors.

- **Names** are Kafka's own if Kafka has one. A name with dots may be quoted (`\"min.insync.replicas\" = 2`) or not
  (`min.insync.replicas = 2`); both mean the same. This also holds for `target` together with `target.latency`,
  although other TOML readers need quotes there.
- **Durations and times** are a decimal number and a unit, in quotes: `\"500us\"`, `\"25ms\"`, `\"1.5s\"`. The units are
  ns, us, ms, s, m, h and d. A time counts from the start of the run. Settings that Kafka counts in milliseconds may also be
  an integer, as in Kafka's own files.
- **Sizes** are an integer of bytes, or a string with a unit: `\"1MiB\"`. The units are B, kB, MB, GB, KiB, MiB, GiB and
  TiB.
- **`--set KEY=VALUE`** replaces a value of the file: `replica.lag.time.max.ms=5s`, `duration=30s`,
  `link.follower.latency=1ms`, `topic.orders.partitions=6`, `producer.p.record.bytes=1KiB`, `fault.f3-stall.for=2s`,
  `broker.2.num.io.threads=1`. The new value is checked like the one in the file.
";

const EXPRESSIONS: &str = "
## Expressions

Rules, invariants and expectations share one syntax, that of Rust or Java: `lag > 100 && since_caught_up > lag_time_max / 2`.

- **Values** are `true`, `false`, whole numbers, and durations in whole milliseconds: `500ms`, `1.5s`, `2m`. Metrics also
  take finer durations, and rates such as `0.5/s`.
- **Operators** are `&&`, `||`, `!`, `==`, `!=`, `<`, `<=`, `>`, `>=`, `+`, `-`, `*`, `/`, `min(a, b)` and `max(a, b)`.
  A division rounds towards zero.
- **Units** are checked before anything runs. Both sides of a comparison or sum need the same unit. A plain number fits
  every unit but a duration or a rate, and 0 fits those too. The difference of two offsets is a number of records. `*` and `/` take a plain number.
- **The length** is at most 1,000 characters, of which 120 may be operators and parentheses.
";

/// Returns the reference of the format as Markdown: every table, key and metric.
pub fn reference() -> String {
    let mut page = INTRODUCTION.to_owned();
    SchemaNode::tables().for_each(|schema| append_table(&mut page, schema));
    append_expressions(&mut page);
    append_metrics(&mut page);
    page
}

fn append_table(page: &mut String, table: SchemaNode) {
    let title = table.text("title");
    let heading = if title.starts_with('[') {
        code(title)
    } else {
        title[..1].to_uppercase() + &title[1..]
    };
    *page += &format!("\n## {heading}\n\n{}\n", table.text("description"));
    let keys = table.keys().map(|(name, key)| {
        let (meaning, default) = key.meaning_and_default();
        [
            code(name),
            key.accepts(),
            default.unwrap_or("required").into(),
            meaning.into(),
        ]
    });
    *page += &markdown::table(["key", "value", "default", "meaning"], keys);
    let kinds = table.kinds().map(|kind| {
        let [name, required, optional] =
            ["const", "x-requires", "x-allows"].map(|it| code_list(kind.strings(it)));
        [name, required, optional, kind.text("description").into()]
    });
    *page += &markdown::table(
        ["`kind`", "required keys", "optional keys", "meaning"],
        kinds,
    );
}

/// Returns the keys of a table such as `[settings]`, each with its meaning and default.
pub fn keys_of(title: &str) -> Vec<(&'static str, String)> {
    let keys = SchemaNode::tables()
        .filter(|table| table.text("title") == title)
        .flat_map(SchemaNode::keys);
    keys.map(|(name, key)| (name, key.text("description").to_owned()))
        .collect()
}

fn append_expressions(page: &mut String) {
    *page += EXPRESSIONS;
    *page += "\nA rule sees one follower at a time, as the leader knows it. `check.period` can read only `lag_time_max`.\n";
    let conditions = Clause::ALL
        .into_iter()
        .filter(|&it| it != Clause::CheckPeriod);
    let rows = RuleQuantity::ALL.map(|quantity| {
        let (with, without): (Vec<_>, Vec<_>) = conditions.clone().partition(|it| it.has(quantity));
        let listed = with.iter().filter(|_| !without.is_empty());
        let (name, unit) = (code(quantity.name()), quantity.unit().to_string());
        [
            name,
            unit,
            quantity.description().into(),
            code_list(listed.map(|clause| clause.name())),
        ]
    });
    *page += &markdown::table(["name", "unit", "meaning", "only in"], rows);
    *page += "\nAn invariant sees one partition at a time. In a scenario, `fault(\"NAME\")` is true while that fault is active.\n";
    let rows = StateQuantity::ALL.map(|it| {
        [
            code(it.name()),
            it.unit().to_string(),
            it.description().into(),
        ]
    });
    *page += &markdown::table(["name", "unit", "meaning"], rows);
    *page += "\nAn expectation reads the [metrics](#metrics). With `at` it reads one sample of the subject in `of` instead.\n";
    let rows = SampleQuantity::ALL.map(|it| {
        [
            code(it.name()),
            it.unit().to_string(),
            it.description().into(),
        ]
    });
    *page += &markdown::table(["name", "unit", "meaning"], rows);
}

fn append_metrics(page: &mut String) {
    page.push_str(
        "\n## Metrics\n\nThe numbers that an `[[expect]]` table can check; they are also columns of `summary.csv`. The \
         premise is what must have happened in a run for the number to mean anything.\n",
    );
    let rows = METRICS
        .iter()
        .map(|it| [&code(it.name), it.unit.name(), it.doc, it.premise.sentence].map(str::to_owned));
    *page += &markdown::table(["metric", "unit", "meaning", "premise"], rows);
}
