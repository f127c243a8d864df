//! The scenarios and ISR rules that come with isrlab.

use std::sync::LazyLock;

/// The scenario that `isrlab init` writes.
pub const STARTER: &str = include_str!("../starter.toml");

/// The name of the scenario that tries any ISR rule in timed runs.
///
/// The other scenarios of the library demonstrate something, so their expectations describe only their own runs.
/// This one tests what the user brings, so its expectations apply to every run, like those of a file.
pub const RULE_TRIAL: &str = "rule-trial";

/// A scenario or rule file that is compiled into isrlab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LibraryEntry {
    /// The name on the command line, which is the file's name without `.toml`.
    pub name: &'static str,
    /// The TOML, with its comments.
    pub text: &'static str,
}

/// Embeds files as entries: `entries!["folder": "a", "b"; "other": "c"]` starts with `scenarios/folder/a.toml`.
macro_rules! entries {
    ($($folder:literal: $($name:literal),* $(,)?);+) => {
        &[$($(LibraryEntry {
            name: $name,
            text: include_str!(concat!("../", $folder, "/", $name, ".toml")),
        }),*),+]
    };
}

/// The title and the scenarios of each subject.
const GROUPS: &[(&str, &[LibraryEntry])] = &[
    (
        "Start here: four Kafka tickets",
        entries![
            "library/isr-rules": "kafka-4485";
            "library/lag": "kafka-14112", "kip-1226";
            "library/timestamps": "kafka-3026"
        ],
    ),
    (
        "Incidents",
        entries!["library/incidents":
            "broker-killed",
            "zombie-leader",
            "availability-zone-lost",
            "broker-replaced",
            "gc-pause",
            "rolling-restart",
            "restart-loop",
            "reassignment-starves-producers",
            "under-min-isr",
            "last-replica-standing",
            "power-loss",
            "unclean-election",
            "controller-paused",
            "old-controller",
            "slow-leader",
            "acks-one-loses",
            "kip-966-last-replica",
            "new-disk-clears-elr",
        ],
    ),
    (
        "Bugs in Kafka 4.4",
        entries!["library/open-bugs":
            "removed-replica-elected",
            "forgotten-proposal",
            "stale-fetch-offset",
            "stale-min-isr",
            "cleared-elr",
            "new-disk-not-elected",
            "stuck-reassignment",
            "removed-last-leader",
            "renumbered-duplicates",
            "deleted-in-flight",
            "rebootstrap-duplicates",
            "expired-first-attempt",
            "evicted-batches",
            "reassigned-below-min-isr",
            "kafka-14359",
            "kafka-19996",
            "produce-stall",
        ],
    ),
    (
        "Rules for the in-sync replicas (ISR)",
        entries!["library/isr-rules":
            "kafka-4485-scaled",
            "kafka-4485-stall",
            "kafka-4485-two-replicas",
            "kafka-4485-bursts",
            "kafka-4485-pauses",
            "flapping-map",
            "healthy",
            "follower-pause",
            "follower-pause-one-behind",
            "kip-16-batch",
            "idle-partition",
            "new-leader-first-check",
            "rule-trial",
        ],
    ),
    (
        "Bugs in earlier versions",
        entries!["library/earlier-bugs":
            "kafka-15021",
            "kafka-13141",
            "kafka-1097",
            "kafka-1211",
            "kafka-1211-power-loss",
            "kafka-6361",
            "kafka-2143",
            "kafka-14139",
            "kafka-7164",
            "kafka-2729",
            "kafka-9672",
            "kafka-13091",
            "kafka-12751",
            "kafka-14144",
            "kafka-14154",
            "kafka-16452",
            "kafka-13173",
            "kafka-12996",
            "kafka-14704",
            "kip-537",
            "kafka-2309",
        ],
    ),
    (
        "Lag of mirrors and share groups",
        entries!["library/lag":
            "mirror-lag-gaps",
            "mirror-lag-source-recreated",
            "share-lag-failed-writes",
            "share-lag-loses-acquired",
            "share-lag-moves-back",
        ],
    ),
    (
        "Timestamps",
        entries!["library/timestamps":
            "timestamps-failover",
            "timestamps-units",
            "timestamps-retries",
        ],
    ),
];

/// Returns the built-in ISR rules as rule files, and then examples of other rules.
pub fn rule_library() -> &'static [LibraryEntry] {
    entries!["rules":
        "max-messages",
        "pre-4485",
        "proposed-4485",
        "post-4485",
        "epoch-start",
        "equal-leo",
        "caught-up-join",
        "combined-4485",
        "hybrid",
        "rejoin-wait",
        "kip-501",
        "kafka-19996-fix",
        "hold-needed",
    ]
}

/// Returns the scenarios of the library by subject: the title of each group, and its entries.
pub fn library_groups() -> &'static [(&'static str, &'static [LibraryEntry])] {
    GROUPS
}

/// Returns every scenario of the library, in the order of [`library_groups`].
pub fn library() -> &'static [LibraryEntry] {
    static ALL: LazyLock<Vec<LibraryEntry>> = LazyLock::new(|| {
        GROUPS
            .iter()
            .flat_map(|&(_, entries)| entries)
            .copied()
            .collect()
    });
    &ALL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_of_the_library_is_listed() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/library");
        let mut files: Vec<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|subject| subject.unwrap().path())
            .filter(|subject| subject.is_dir())
            .flat_map(|subject| std::fs::read_dir(subject).unwrap())
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| !name.starts_with('.'))
            .collect();
        files.sort();
        let mut listed: Vec<String> = library()
            .iter()
            .map(|entry| format!("{}.toml", entry.name))
            .collect();
        listed.sort();
        assert_eq!(files, listed);
    }
}
