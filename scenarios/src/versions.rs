//! The page about Kafka versions, as Markdown.

use isrlab_sim::protocol::profile::{ClientProfile, Defect, Profile};
use isrlab_sim::protocol::timestamp::{TimestampKey, TimestampPolicy, TimestampRules};
use isrlab_sim::protocol::{IsrProfile, TimeMs};

use crate::defaults;
use crate::markdown::{code, code_list, table};

const INTRODUCTION: &str = "\
<!-- Made from the table in sim/protocol/src/profile/versions.rs. Do not edit; see scenarios/tests/integration/documentation.rs. -->

# Kafka versions

Each Kafka version has a profile: its replication rules, its default settings and its known defects. Run a scenario
under one or more of them:

    isrlab replay kafka-4485 --profile kafka-3.9 --profile kafka-4.4

In a scenario file, `compare = [\"kafka-3.9\", \"kafka-4.4\"]` does the same. A profile stands for the latest patch
release of its version. Versions up to 3.2 run with ZooKeeper, later ones with KRaft. 3.3 to
3.9 also exist with ZooKeeper: `kafka-3.3-zk` to `kafka-3.9-zk`.

A release such as `kafka-3.9.1` or `kafka-3.9.1-zk` selects the profile that covers it, and a note names that profile. Only 2.0.0
(`kafka-2.0`) and 2.0.1 have a profile each. To add a defect that a later patch release fixed, use the key `defects`.

## What changed
";

/// Returns the page about versions as Markdown: changes, default settings, defects, ISR rules and clients.
pub fn versions() -> String {
    let mut page = INTRODUCTION.to_owned();
    let changes = Profile::VERSIONS.map(|it| {
        [
            code(it.name()),
            code(it.isr_profile.name()),
            it.changes.into(),
        ]
    });
    page += &table(
        ["profile", "ISR profile", "changes since the version before"],
        changes,
    );
    append_defaults(&mut page);
    append_timestamps(&mut page);
    append_defects(&mut page);
    append_isr_profiles(&mut page);
    append_clients(&mut page);
    page
}

fn append_defaults(page: &mut String) {
    page.push_str(
        "\n## Default settings\n\n`broker.` settings are for KRaft, `zookeeper.` settings for clusters with ZooKeeper.\n",
    );
    let rows = defaults::of_brokers().into_iter();
    *page += &table(
        ["setting", "default"],
        rows.map(|(name, text)| [code(&name), text]),
    );
}

/// Names the first and the last version for which `has` is true; `None` if there is none.
pub(crate) fn versions_with(has: impl Fn(&Profile) -> bool) -> Option<String> {
    let mut names = Profile::VERSIONS
        .iter()
        .filter(|profile| has(profile))
        .map(|profile| profile.name());
    let first = names.next()?;
    Some(
        names
            .next_back()
            .map_or(first.to_owned(), |last| format!("{first} to {last}")),
    )
}

fn append_timestamps(page: &mut String) {
    page.push_str(
        "\n## Timestamps\n\nThe brokers' settings have the prefix `log.`. A topic's `timestamp.rules` replaces the \
         [rules](../findings/timestamps.md) of the profile. A bare ISR profile has those of 3.8.\n",
    );
    let rows = TimestampRules::ALL.map(|rules| {
        let profiles = versions_with(|profile| profile.timestamp_rules == Some(rules));
        let keys = TimestampKey::ALL.into_iter().filter(|&key| rules.has(key));
        let keys = code_list(keys.map(TimestampKey::name));
        let ahead = match TimestampPolicy::new(rules).limits.after_max {
            TimeMs::MAX => "no limit".to_owned(),
            millis => format!("{millis} ms"),
        };
        [
            code(rules.name()),
            profiles.unwrap_or("none".into()),
            keys,
            ahead,
        ]
    });
    *page += &table(
        ["rules", "profiles", "topic settings", "default limit ahead"],
        rows,
    );
}

fn append_defects(page: &mut String) {
    page.push_str(
        "\n## Known defects\n\nA profile has the defects of its version. A scenario can change them: \
         `defects = [\"KAFKA-13141\"]` adds one, and `fixed = [\"KAFKA-15021\"]` removes one.\n",
    );
    let rows = Defect::ALL.map(|defect| {
        let profiles = versions_with(|profile| profile.defects.contains(defect));
        [
            defect.name(),
            profiles.as_deref().unwrap_or("none"),
            defect.description(),
        ]
        .map(String::from)
    });
    *page += &table(["defect", "profiles", "effect"], rows);
}

fn append_isr_profiles(page: &mut String) {
    page.push_str(
        "\n## ISR profiles\n\nAn ISR profile decides when a follower leaves the ISR and when it returns. To compare only the \
         rules, name them instead of versions: all of them then run with the default settings of 0.11.\n",
    );
    let rows = IsrProfile::ALL.map(|it| [code(it.name()), it.versions().into()]);
    *page += &table(["ISR profile", "Kafka versions"], rows);
}

fn append_clients(page: &mut String) {
    page.push_str(
        "\n## Clients\n\nProducers and consumers have their own version, apart from the brokers'. A version that is not \
         listed behaves like the last one before it.\n",
    );
    let rows = ClientProfile::VERSIONS.map(|it| [it.name.into(), it.changes.into()]);
    *page += &table(["clients", "changes"], rows);
    page.push_str(
        "\nA producer with `client.library = \"librdkafka\"` sends one partition in each request, and stays with a partition \
         for 10 ms. Its defaults are `acks` = `all`, no idempotence, `linger.ms` = 5, 1,000,000 requests in flight, batches \
         of up to 1 MB or 10,000 records, and a delivery timeout of 5 minutes. It holds up to 100,000 records or 1 GiB, \
         and refuses more immediately. Scenarios use the Java names of these settings.\n",
    );
}
