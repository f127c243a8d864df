//! The searches of `isrlab check cluster` without options: known defects, each at bounds that show it.
//!
//! A search whose name ends in `-fixed` is a control. It has the same bounds, and violates nothing.

use std::sync::LazyLock;

use isrlab_protocol::Profile;

use crate::parameter::ParameterValues;

/// The option that selects the latest Kafka version.
static LATEST_PROFILE: LazyLock<String> =
    LazyLock::new(|| format!("--profile {}", Profile::LATEST.name()));

/// A built-in search, defined by the options that a user would type.
#[derive(Clone, Copy)]
pub(crate) struct SurveySearch {
    pub name: &'static str,
    /// The options that select the profile and its defects.
    version: &'static str,
    /// The options that a search shares with its control.
    bounds: &'static str,
}

impl SurveySearch {
    /// Whether the survey includes this search only with `--all`.
    pub(crate) fn is_large(&self) -> bool {
        matches!(self.name, "stale-fetch-offset-fixed" | "KAFKA-14139-fixed")
    }

    /// Returns the search's options, followed by the user's. Later ones win, so the latest version is only the default.
    pub(crate) fn values(&self, given: &ParameterValues) -> ParameterValues {
        given
            .after(self.version)
            .after(self.bounds)
            .after(&LATEST_PROFILE)
    }
}

/// Lists searches from rows of `name: bounds, profile with the defect => profile without it;`.
///
/// The part from `=>` on is optional, and adds the control. An empty profile is the latest version as it is.
macro_rules! pairs {
    ($($name:literal: $bounds:literal, $with:tt $(=> $without:literal)?;)*) => {
        &[$(
            SurveySearch { name: $name, version: $with, bounds: $bounds },
            $(SurveySearch { name: concat!($name, "-fixed"), version: $without, bounds: $bounds },)?
        )*]
    };
}

pub(crate) const SEARCHES: &[SurveySearch] = pairs! {
    // Two reassignments also show `stuck-reassignment`.
    "removed-replica-elected": "--fencings 2 --reassignments 2",
        "" => "--fixed removed-replica-elected --fixed stuck-reassignment";
    "cleared-elr": "--fencings 2 --min-isr-changes 1", "" => "--fixed cleared-elr";
    "stale-min-isr": "--min-isr 1 --fencings 1 --min-isr-changes 1 --delays 2", "" => "--fixed stale-min-isr";
    "forgotten-proposal": "--min-isr 1 --lag-timeouts 2 --records 2 --every-order", "" => "--fixed forgotten-proposal";
    "stale-fetch-offset": "--brokers 3 --elections 1 --fencings 1 --delays 2", "" => "--fixed stale-fetch-offset";
    "disk-loss-and-crash": "--disk-losses 1 --crashes 1", "";
    "truncate-to-hw": "--min-isr 1 --elections 3 --delays 2", "--profile kafka-0.10.2" => "--profile kafka-2.1";
    "kip-101": "--min-isr 1 --elections 3 --delays 2 --records 2", "--profile kafka-1.1" => "--profile kafka-2.1";
    "early-join": "--brokers 3 --min-isr 1 --elections 1 --lag-timeouts 1 --delays 2",
        "--profile kafka-2.0" => "--profile kafka-2.0.1";
    "kip-497-shrink-at-once": "--profile kafka-2.7 --min-isr 1 --lag-timeouts 1 --every-order",
        "--defect kip-497-shrink-at-once" => "";
    // With a lost disk, the latest version shows `new-disk-not-elected`. That would hide what a search is about.
    "last-replica": "--disk-losses 1 --fencings 1", "--profile kafka-3.5" => "--fixed new-disk-not-elected";
    // The control of these two is `last-replica-fixed`.
    "new-disk-clears-elr": "--disk-losses 1 --fencings 1", "--profile kafka-4.2";
    "no-unclean-check": "--disk-losses 1 --fencings 1", "--defect no-unclean-check --fixed new-disk-not-elected";
    "no-epoch-start-check": "--disk-losses 1 --fencings 1 --delays 1 --fixed new-disk-not-elected",
        "--defect no-epoch-start-check" => "";
    "no-high-watermark-check": "--min-isr 1 --lag-timeouts 1 --records 2 --delays 2",
        "--defect no-high-watermark-check" => "";
    "no-min-isr-guard": "--fencings 2 --delays 1", "--defect no-min-isr-guard" => "";
    "KAFKA-14139": "--profile kafka-3.9-zk --brokers 3 --disk-losses 1 --fencings 1 --delays 2 \
        --late alter-partition --late fetch", "--defect KAFKA-14139" => "";
    // All proposed fixes, under every kind of fault but a lost disk.
    "kafka-4.4-fixed": "--brokers 3 --faults 2", "--profile kafka-4.4 --fixed all";
    // A follower truncates a log that has a committed record.
    "divergence-fixed": "--brokers 3 --records 2 --elections 1 --delays 2", "--fixed all";
    // A leader below `min.insync.replicas` proposes a member, while another replica is eligible.
    "late-proposal-fixed": "--brokers 3 --fencings 2 --delays 2 --late alter-partition --late fetch", "--fixed all";
    // A fetch from an earlier leader epoch reaches a broker that leads again (KIP-320).
    "old-fetch-fixed": "--brokers 3 --elections 2 --delays 3", "--fixed all";
    // A proposal arrives after its new member has lost its disk (KIP-903).
    "old-member-fixed": "--brokers 3 --fencings 1 --disk-losses 1 --delays 2 --late alter-partition --late fetch",
        "--fixed all";
};
