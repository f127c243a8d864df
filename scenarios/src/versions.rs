//! The page about Kafka versions, as Markdown.

use isrlab_sim::protocol::IsrProfile;
use isrlab_sim::protocol::profile::{ClientProfile, Defect, Profile};
use isrlab_sim::protocol::timestamp::{TimestampKey, TimestampPolicy, TimestampRules};

use crate::reference::{code, row};

const INTRODUCTION: &str = "\
<!-- Made from the table in sim/protocol/src/profile/versions.rs. Do not edit; see scenarios/tests/integration/documentation.rs. -->

# Kafka versions

Each Kafka version has a profile: its replication rules, its default settings and its known defects. Run a scenario
under one or more of them:

    isrlab replay kafka-4485 --profile kafka-3.9 --profile kafka-4.4

In a scenario file, `compare = [\"kafka-3.9\", \"kafka-4.4\"]` does the same. A profile stands for the latest patch
release of its version. Versions up to 3.2 run with ZooKeeper, later ones with KRaft. 3.3 to
3.9 also exist with ZooKeeper: `kafka-3.3-zk` to `kafka-3.9-zk`.

## What changed

| profile | ISR rule | changes since the version before |
| --- | --- | --- |
";

/// Returns the page about versions as Markdown: changes, default settings, defects, ISR rules and clients.
pub fn versions() -> String {
    let mut page = INTRODUCTION.to_owned();
    for profile in Profile::VERSIONS {
        row(
            &mut page,
            &[
                &code(profile.name),
                &code(profile.isr_profile.name()),
                profile.changes,
            ],
        );
    }
    append_defaults(&mut page);
    append_timestamps(&mut page);
    append_defects(&mut page);
    append_isr_profiles(&mut page);
    append_clients(&mut page);
    page
}

fn append_defaults(page: &mut String) {
    page.push_str(
        "\n## Default settings\n\n`broker.` settings are for KRaft, `zookeeper.` settings for clusters with ZooKeeper.\n\n\
         | setting | default |\n| --- | --- |\n",
    );
    let all = Profile::VERSIONS.map(|profile| (profile.name, profile.defaults.by_name()));
    for (index, (name, first)) in all[0].1.iter().enumerate() {
        let mut text = format_default(first);
        for [(_, older), (version, newer)] in all.array_windows() {
            let (before, after) = (&older[index].1, &newer[index].1);
            if before != after {
                text += &format!(", {} from {version} on", format_default(after));
            }
        }
        row(page, &[&code(name), &text]);
    }
}

fn format_default(value: &str) -> String {
    if value == u64::MAX.to_string() {
        "no limit".into()
    } else {
        code(value)
    }
}

/// Names the first and the last version for which `has` is true; `None` if there is none.
pub(crate) fn versions_with(has: impl Fn(&Profile) -> bool) -> Option<String> {
    let mut names = Profile::VERSIONS
        .iter()
        .filter(|profile| has(profile))
        .map(|profile| profile.name);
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
         [rules](../findings/timestamps.md) of the profile. A bare ISR rule has those of 3.8.\n\n\
         | rules | profiles | topic settings | default limit ahead |\n| --- | --- | --- | --- |\n",
    );
    for rules in TimestampRules::ALL {
        let profiles = versions_with(|profile| profile.timestamp_rules == Some(rules));
        let keys = TimestampKey::ALL.into_iter().filter(|&key| rules.has(key));
        let keys: Vec<String> = keys.map(|key| code(key.name())).collect();
        let ahead = match TimestampPolicy::new(rules).limits.after_max {
            i64::MAX => "no limit".to_owned(),
            millis => format!("{millis} ms"),
        };
        let profiles = profiles.as_deref().unwrap_or("none");
        row(
            page,
            &[&code(rules.name()), profiles, &keys.join(", "), &ahead],
        );
    }
}

fn append_defects(page: &mut String) {
    page.push_str(
        "\n## Known defects\n\nA profile has the defects of its version. A scenario can change them: \
         `defects = [\"KAFKA-13141\"]` adds one, and `fixed = [\"KAFKA-15021\"]` removes one.\n\n\
         | defect | profiles | effect |\n| --- | --- | --- |\n",
    );
    for defect in Defect::ALL {
        let has_defect = |profile: &&Profile| profile.defects.contains(defect);
        let profiles: Vec<&Profile> = Profile::VERSIONS.iter().filter(has_defect).collect();
        let range = match (profiles.first(), profiles.last()) {
            (Some(first), Some(last)) if first == last => code(first.name),
            (Some(first), Some(last)) => format!("{} to {}", code(first.name), code(last.name)),
            _ => "none".into(),
        };
        row(page, &[defect.name(), &range, defect.description()]);
    }
}

fn append_isr_profiles(page: &mut String) {
    page.push_str(
        "\n## ISR rules\n\nAn ISR rule decides when a follower leaves the ISR and when it returns. To compare only the \
         rules, name them instead of versions: all of them then run with the default settings of 0.11.\n\n\
         | ISR rule | Kafka versions |\n| --- | --- |\n",
    );
    for isr_profile in IsrProfile::ALL {
        row(page, &[&code(isr_profile.name()), isr_profile.versions()]);
    }
}

fn append_clients(page: &mut String) {
    page.push_str(
        "\n## Clients\n\nProducers and consumers have their own version, apart from the brokers'. A version that is not \
         listed behaves like the last one before it.\n\n| clients | changes |\n| --- | --- |\n",
    );
    for client in ClientProfile::VERSIONS {
        row(page, &[client.name, client.changes]);
    }
    page.push_str(
        "\nA producer with `client.library = \"librdkafka\"` sends one partition in each request, and stays with a partition \
         for 10 ms. Its defaults are `acks` = `all`, no idempotence, `linger.ms` = 5, 1,000,000 requests in flight, batches \
         of up to 1 MB or 10,000 records, and a delivery timeout of 5 minutes. It holds up to 100,000 records or 1 GiB, \
         and refuses more immediately. Scenarios use the Java names of these settings.\n",
    );
}
