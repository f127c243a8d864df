//! The searches of `isrlab check cluster` without options: known defects, each at bounds that show it.
//!
//! A search whose name ends in `-fixed` is a control. It has the same bounds, and violates nothing.

use std::sync::LazyLock;

use isrlab_protocol::profile::{Defect, Fix};

use super::lane::LaneKind;
use super::options::{ClusterOptions, SurveySearch};

impl SurveySearch {
    /// Returns all built-in searches, each before its control.
    pub fn all() -> impl Iterator<Item = &'static SurveySearch> {
        SEARCHES.iter()
    }

    /// Whether the survey includes this search only with `--all`.
    pub(super) fn is_large(&self) -> bool {
        matches!(
            &*self.name,
            "stale-fetch-offset-fixed" | "KAFKA-14139-fixed"
        )
    }
}

/// A release of Kafka, with known bugs added or removed.
struct Version {
    /// `None` for the latest release.
    release: Option<&'static str>,
    defects: &'static [Defect],
    fixed: &'static [Fix],
}

const LATEST: Version = Version {
    release: None,
    defects: &[],
    fixed: &[],
};

const ALL_FIXES: Version = Version {
    fixed: &[Fix::All],
    ..LATEST
};

/// A search, and its control if it has one.
struct Row {
    name: &'static str,
    /// The size of the cluster, its faults and its delays.
    limits: ClusterOptions,
    version: Version,
    /// The version without the defect.
    control: Option<Version>,
}

impl Row {
    fn searches(&self) -> Vec<SurveySearch> {
        let search = |name, version: &Version| {
            let profile = version
                .release
                .map(|release| release.parse().expect("a known release"));
            let options = ClusterOptions {
                profiles: Vec::from_iter(profile),
                defects: version.defects.to_vec(),
                fixed: version.fixed.to_vec(),
                ..self.limits.clone()
            };
            SurveySearch { name, options }
        };

        let mut searches = vec![search(self.name.to_owned(), &self.version)];
        if let Some(control) = &self.control {
            searches.push(search(format!("{}-fixed", self.name), control));
        }
        searches
    }
}

static SEARCHES: LazyLock<Vec<SurveySearch>> = LazyLock::new(|| {
    let rows = [
        // Two reassignments also show `stuck-reassignment`.
        Row {
            name: "removed-replica-elected",
            limits: ClusterOptions {
                fencings: Some(2),
                reassignments: Some(2),
                ..Default::default()
            },
            version: LATEST,
            control: Some(Version {
                fixed: &[
                    Fix::Of(Defect::RemovedReplicaElected),
                    Fix::Of(Defect::StuckReassignment),
                ],
                ..LATEST
            }),
        },
        Row {
            name: "cleared-elr",
            limits: ClusterOptions {
                fencings: Some(2),
                min_isr_changes: Some(1),
                ..Default::default()
            },
            version: LATEST,
            control: Some(Version {
                fixed: &[Fix::Of(Defect::ClearedElr)],
                ..LATEST
            }),
        },
        Row {
            name: "stale-min-isr",
            limits: ClusterOptions {
                min_isr: Some(1),
                fencings: Some(1),
                min_isr_changes: Some(1),
                delays: Some(2),
                ..Default::default()
            },
            version: LATEST,
            control: Some(Version {
                fixed: &[Fix::Of(Defect::StaleMinIsr)],
                ..LATEST
            }),
        },
        Row {
            name: "forgotten-proposal",
            limits: ClusterOptions {
                min_isr: Some(1),
                lag_timeouts: Some(2),
                records: Some(2),
                every_order: true,
                ..Default::default()
            },
            version: LATEST,
            control: Some(Version {
                fixed: &[Fix::Of(Defect::ForgottenProposal)],
                ..LATEST
            }),
        },
        Row {
            name: "stale-fetch-offset",
            limits: ClusterOptions {
                brokers: Some(3),
                elections: Some(1),
                fencings: Some(1),
                delays: Some(2),
                ..Default::default()
            },
            version: LATEST,
            control: Some(Version {
                fixed: &[Fix::Of(Defect::StaleFetchOffset)],
                ..LATEST
            }),
        },
        Row {
            name: "disk-loss-and-crash",
            limits: ClusterOptions {
                disk_losses: Some(1),
                crashes: Some(1),
                ..Default::default()
            },
            version: LATEST,
            control: None,
        },
        Row {
            name: "truncate-to-hw",
            limits: ClusterOptions {
                min_isr: Some(1),
                elections: Some(3),
                delays: Some(2),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-0.10.2"),
                ..LATEST
            },
            control: Some(Version {
                release: Some("kafka-2.1"),
                ..LATEST
            }),
        },
        Row {
            name: "kip-101",
            limits: ClusterOptions {
                min_isr: Some(1),
                elections: Some(3),
                delays: Some(2),
                records: Some(2),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-1.1"),
                ..LATEST
            },
            control: Some(Version {
                release: Some("kafka-2.1"),
                ..LATEST
            }),
        },
        Row {
            name: "early-join",
            limits: ClusterOptions {
                brokers: Some(3),
                min_isr: Some(1),
                elections: Some(1),
                lag_timeouts: Some(1),
                delays: Some(2),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-2.0"),
                ..LATEST
            },
            control: Some(Version {
                release: Some("kafka-2.0.1"),
                ..LATEST
            }),
        },
        Row {
            name: "kip-497-shrink-at-once",
            limits: ClusterOptions {
                min_isr: Some(1),
                lag_timeouts: Some(1),
                every_order: true,
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-2.7"),
                defects: &[Defect::ShrinkImmediately],
                ..LATEST
            },
            control: Some(Version {
                release: Some("kafka-2.7"),
                ..LATEST
            }),
        },
        // With a lost disk, the latest version shows `new-disk-not-elected`. That would hide what a search is about.
        Row {
            name: "last-replica",
            limits: ClusterOptions {
                disk_losses: Some(1),
                fencings: Some(1),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-3.5"),
                ..LATEST
            },
            control: Some(Version {
                fixed: &[Fix::Of(Defect::NewDiskNotElected)],
                ..LATEST
            }),
        },
        // The control of these two is `last-replica-fixed`.
        Row {
            name: "new-disk-clears-elr",
            limits: ClusterOptions {
                disk_losses: Some(1),
                fencings: Some(1),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-4.2"),
                ..LATEST
            },
            control: None,
        },
        Row {
            name: "no-unclean-check",
            limits: ClusterOptions {
                disk_losses: Some(1),
                fencings: Some(1),
                ..Default::default()
            },
            version: Version {
                defects: &[Defect::NoUncleanCheck],
                fixed: &[Fix::Of(Defect::NewDiskNotElected)],
                ..LATEST
            },
            control: None,
        },
        Row {
            name: "no-epoch-start-check",
            limits: ClusterOptions {
                disk_losses: Some(1),
                fencings: Some(1),
                delays: Some(1),
                ..Default::default()
            },
            version: Version {
                fixed: &[Fix::Of(Defect::NewDiskNotElected)],
                defects: &[Defect::NoEpochStartCheck],
                ..LATEST
            },
            control: Some(Version {
                fixed: &[Fix::Of(Defect::NewDiskNotElected)],
                ..LATEST
            }),
        },
        Row {
            name: "no-high-watermark-check",
            limits: ClusterOptions {
                min_isr: Some(1),
                lag_timeouts: Some(1),
                records: Some(2),
                delays: Some(2),
                ..Default::default()
            },
            version: Version {
                defects: &[Defect::NoHighWatermarkCheck],
                ..LATEST
            },
            control: Some(LATEST),
        },
        Row {
            name: "no-min-isr-guard",
            limits: ClusterOptions {
                fencings: Some(2),
                delays: Some(1),
                ..Default::default()
            },
            version: Version {
                defects: &[Defect::NoMinIsrGuard],
                ..LATEST
            },
            control: Some(LATEST),
        },
        Row {
            name: "KAFKA-14139",
            limits: ClusterOptions {
                brokers: Some(3),
                disk_losses: Some(1),
                fencings: Some(1),
                delays: Some(2),
                late: vec![LaneKind::AlterPartition, LaneKind::Fetch],
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-3.9-zk"),
                defects: &[Defect::Kafka14139],
                ..LATEST
            },
            control: Some(Version {
                release: Some("kafka-3.9-zk"),
                ..LATEST
            }),
        },
        // All proposed fixes, under every kind of fault but a lost disk.
        Row {
            name: "kafka-4.4-fixed",
            limits: ClusterOptions {
                brokers: Some(3),
                faults: Some(2),
                ..Default::default()
            },
            version: Version {
                release: Some("kafka-4.4"),
                fixed: &[Fix::All],
                ..LATEST
            },
            control: None,
        },
        // A follower truncates a log that has a committed record.
        Row {
            name: "divergence-fixed",
            limits: ClusterOptions {
                brokers: Some(3),
                records: Some(2),
                elections: Some(1),
                delays: Some(2),
                ..Default::default()
            },
            version: ALL_FIXES,
            control: None,
        },
        // A leader below `min.insync.replicas` proposes a member, while another replica is eligible.
        Row {
            name: "late-proposal-fixed",
            limits: ClusterOptions {
                brokers: Some(3),
                fencings: Some(2),
                delays: Some(2),
                late: vec![LaneKind::AlterPartition, LaneKind::Fetch],
                ..Default::default()
            },
            version: ALL_FIXES,
            control: None,
        },
        // A fetch from an earlier leader epoch reaches a broker that leads again (KIP-320).
        Row {
            name: "old-fetch-fixed",
            limits: ClusterOptions {
                brokers: Some(3),
                elections: Some(2),
                delays: Some(3),
                ..Default::default()
            },
            version: ALL_FIXES,
            control: None,
        },
        // A proposal arrives after its new member has lost its disk (KIP-903).
        Row {
            name: "old-member-fixed",
            limits: ClusterOptions {
                brokers: Some(3),
                fencings: Some(1),
                disk_losses: Some(1),
                delays: Some(2),
                late: vec![LaneKind::AlterPartition, LaneKind::Fetch],
                ..Default::default()
            },
            version: ALL_FIXES,
            control: None,
        },
    ];
    rows.iter().flat_map(Row::searches).collect()
});
