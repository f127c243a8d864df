//! The tables of known log lines, and the search for them.
//!
//! A *fragment* is a fixed piece of text that identifies a kind of line. [`Matches::of`] searches a line for all
//! fragments and log levels in one pass, so that only the relevant lines are parsed.
//!
//! The fragments come from the log statements of Kafka 0.10.2 to 4.3, and from the logs of 4.4. Some omit
//! their first letter, so that they match it in upper and lower case.

use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use isrlab_protocol::node::BrokerChangeKind::*;

use super::line::{self, LogEvent, broker};

/// Parses the events of a line. Returns `None` if the line is malformed.
type Parser = fn(&str) -> Option<Vec<LogEvent>>;

/// A fragment of each line that reports an event, and its parser. The first matching row wins.
const EVENTS: &[(&str, Parser)] = &[
    // The leader of a partition.
    ("Shrinking ISR", line::proposal),
    ("Expanding ISR", line::proposal),
    ("ISR updated", line::isr_updated),
    ("skip updating ISR", line::refused),
    ("Failed to alter partition to", line::refused),
    ("Failed to update ISR to", line::refused),
    ("xception in scheduled task 'isr-expiration'", |_| {
        Some(vec![LogEvent::IsrCheckFailed])
    }),
    // A broker applies metadata.
    (" starts at leader epoch ", line::role_change),
    (" starts at Leader Epoch ", line::role_change),
    ("since it is already the leader with", line::same_role),
    ("since it is already a follower with", line::same_role),
    ("new leader -1 is unavailable", line::leader_unavailable),
    // Truncations and fetchers. The last row only shows which broker writes the file.
    ("Truncating partition ", line::fetcher_truncates),
    ("] Truncating to offset ", line::log_truncates),
    ("Truncating log ", line::log_truncates),
    (" below high watermark ", line::log_truncates),
    ("eset fetch offset for partition", line::offset_reset),
    ("reset its fetch offset from", line::offset_reset),
    ("] Added fetcher ", line::fetcher_added),
    ("[ReplicaFetcherManager on broker ", |_| Some(Vec::new())),
    // A broker starts and stops.
    ("Kafka version", line::version),
    (" is now STARTING", |text| broker(text, Started)),
    ("] started", line::server_started),
    ("], started", line::server_started),
    ("] shutting down", line::server_stops),
    ("], shutting down", line::server_stops),
    ("Halting Kafka.", |text| line::own_change(text, Halted)),
    ("Successfully registered broker ", |text| {
        broker(text, Registered)
    }),
    ("The broker has been unfenced", |text| {
        broker(text, Unfenced)
    }),
    ("Starting controlled shutdown", |text| {
        broker(text, ShuttingDown)
    }),
    ("Beginning controlled shutdown", |text| {
        broker(text, ShuttingDown)
    }),
    ("shut down completed", |text| broker(text, Stopped)),
    ("Fatal error during broker startup", |text| {
        line::own_change(text, StartFailed)
    }),
    ("Fatal error during KafkaServer startup", |text| {
        line::own_change(text, StartFailed)
    }),
    ("Shutdown broker because ", |text| {
        line::own_change(text, Halted)
    }),
    // The KRaft controller.
    ("Rejecting AlterPartition request from", line::rejected),
    (" has altered ISR for ", line::isr_altered),
    (" using ELR", line::elected_from_elr),
    ("artition change for ", line::partition_change),
    ("PartitionRecord for new partition", line::created),
    ("leader election for offline partition", line::offline),
    ("because its session has timed out", |text| {
        broker(text, Fenced)
    }),
    ("to unfence has been granted", |text| broker(text, Unfenced)),
    ("Registering a new incarnation", |text| {
        broker(text, Registered)
    }),
    ("to shut down has been granted", |text| {
        broker(text, ShuttingDown)
    }),
    ("granted a controlled shutdown", |text| {
        broker(text, ShuttingDown)
    }),
    ("granted an immediate shutdown", |text| {
        broker(text, ShuttingDown)
    }),
    ("n the new epoch ", line::quorum_leader),
    ("Becoming the active controller", line::quorum_leader),
    ("Completed transition to ", line::raft_role),
    ("Election timed out before", line::no_majority),
    ("Election has timed out", line::no_majority),
    ("Election was not granted", line::no_majority),
    ("Attempting durable transition to ", |_| Some(Vec::new())),
    (": changing ", line::bulk_change),
    ("RemoveTopicRecord for topic ", line::deletion),
    // The ZooKeeper controller.
    ("NewPartition with assigned", line::created),
    (" with state LeaderAndIsr(", line::leader_and_isr),
    ("ew leader and ISR ", line::leader_and_isr),
    ("LeaderAndIsr request (Leader:", line::leader_and_isr),
    ("state changed to (Leader:", line::leader_and_isr),
    ("There's potential data loss", line::unclean_election),
    ("failed to change state for", line::election_failed),
    ("nitiated state change for", line::election_failed),
    ("ewly added brokers: ", line::sessions),
    ("Shutting down broker ", |text| broker(text, ShuttingDown)),
    ("Deletion of topic ", line::deletion),
    // A ZooKeeper controller sends a state, or a broker receives it. The rows above say more about some of these lines.
    ("PartitionState(topicName='", line::sent_state),
    ("PartitionState(controllerEpoch=", line::sent_state),
    ("LeaderAndIsrInfo:(Leader:", line::sent_state),
    ("UpdateMetadata request (Leader:", line::sent_state),
    // A whole line of this kind that reports the current state matches above. A cut one only matches here.
    ("Skipped the become-", line::other_skipped_role),
    // A dump of the metadata log. `CreateTime` is the time of the records that follow.
    ("\"type\":\"PARTITION_", line::record),
    ("CreateTime: ", |_| Some(Vec::new())),
];

/// Fragments of lines that are shown with the warnings, although Kafka logs them at a lower level.
const NOTABLE: &[&str] = &[
    "(under-min-isr)",
    "skip updating ISR",
    "Failed to alter partition to",
    "Failed to update ISR to",
    "Rejecting AlterPartition",
    "Retrying leaderEpoch request",
    "than the current leader",
    "Could not fetch offset for",
    "Error sending fetch request",
    "out of range, which typically",
    "due to request timeout",
    "Unable to send a heartbeat",
    "Unable to register ",
    "event failed with ",
    "] Session expired.",
    "state changed (Expired)",
    "Client session timed out",
    "since no clean shutdown file",
    "Recovering unflushed segment",
    "partitions to move:",
    "partitions remaining to move",
    "using an unclean election",
    "Triggering unclean leader",
    "UNCLEAN partition change",
    "Replayed partition assignment change",
    "ongoing partition reassignment",
    "Handling reassignment of ",
    "for reassigning partition ",
    "Becoming the active controller",
    "Did not receive fetch request from the majority",
    "Election timed out before",
    "Election has timed out",
    "Election was not granted",
    "Renouncing the leadership",
    "successfully elected as ",
];

/// The log levels, from the most serious one.
pub(crate) const LEVELS: [&str; 6] = ["FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];
/// The index of `WARN` in [`LEVELS`].
const WARN: usize = 2;

/// A search pattern, with its index in [`EVENTS`] or [`LEVELS`].
#[derive(Clone, Copy)]
enum Fragment {
    LogEvent(usize),
    Notable,
    /// The bare name of a level.
    Level(usize),
    /// The name of a level after `level=`. This field may follow the message.
    LevelField(usize),
    /// One of [`line::WRITER_MARKS`].
    Writer,
    /// The end of the name of an exception, or a character that a paste adds.
    Repair,
}

/// Finds all fragments in one pass over a line. The list gives the meaning of each pattern of the automaton.
static SEARCHER: LazyLock<(AhoCorasick, Vec<Fragment>)> = LazyLock::new(|| {
    let mut all = Vec::new();
    for (index, (text, _)) in EVENTS.iter().enumerate() {
        all.push((text.to_string(), Fragment::LogEvent(index)));
    }
    for (texts, fragment) in [
        (NOTABLE, Fragment::Notable),
        (&line::WRITER_MARKS, Fragment::Writer),
        (&["Exception", "Error", "`", "\u{A0}"], Fragment::Repair),
    ] {
        all.extend(texts.iter().map(|text| (text.to_string(), fragment)));
    }

    for (index, level) in LEVELS.iter().enumerate() {
        all.push((level.to_string(), Fragment::Level(index)));
        let text = format!("level={level}");
        all.extend([text.to_lowercase(), text].map(|text| (text, Fragment::LevelField(index))));
    }

    let (texts, fragments): (Vec<_>, _) = all.into_iter().unzip();
    let searcher = AhoCorasick::builder()
        .kind(Some(AhoCorasickKind::DFA))
        .build(texts);
    (searcher.expect("the tables are small"), fragments)
});

/// The fragments that one line has.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Matches {
    /// The index of the first matching row in [`EVENTS`].
    pub pattern: Option<usize>,
    /// The index of the line's level in [`LEVELS`].
    pub level: Option<usize>,
    /// Whether the line is a warning, an error or [`NOTABLE`].
    pub is_message: bool,
    /// Whether the line may name the broker that wrote it.
    pub has_writer: bool,
    /// Whether the line may be a paste, or have an exception. Few lines do, so the others skip those searches.
    pub may_need_repair: bool,
    /// The byte position of the level or else of a fragment. Later dates are part of the message.
    pub position: usize,
}

impl Matches {
    /// Searches a line for all known fragments.
    pub(crate) fn of(line: &str) -> Self {
        let line = line.as_bytes();
        let (searcher, fragments) = &*SEARCHER;
        // The lowest index is the first row of `EVENTS`, or the most serious level.
        let lowest = |old: Option<usize>, new: usize| Some(old.map_or(new, |old| old.min(new)));
        let is_in_name = |byte: &u8| byte.is_ascii_uppercase() || *byte == b'_';

        let mut matches = Matches::default();
        let mut has_bare_level = false;
        for found in searcher.find_overlapping_iter(line) {
            let fragment = fragments[found.pattern()];
            if !has_bare_level && !matches!(fragment, Fragment::Writer | Fragment::Repair) {
                matches.position = found.start();
            }
            match fragment {
                Fragment::Repair => matches.may_need_repair = true,
                Fragment::Writer => matches.has_writer = true,
                Fragment::LogEvent(index) => matches.pattern = lowest(matches.pattern, index),
                Fragment::Notable => matches.is_message = true,
                Fragment::LevelField(index) => matches.level = lowest(matches.level, index),
                // The first level in a line is its own. `UNKNOWN_SERVER_ERROR` is no level.
                Fragment::Level(index) => {
                    if !has_bare_level && !line[..found.start()].last().is_some_and(is_in_name) {
                        matches.level = lowest(matches.level, index);
                        has_bare_level = true;
                    }
                }
            }
        }

        matches.is_message |= matches.level.is_some_and(|level| level <= WARN);
        matches
    }

    /// Whether the line looks like an event, or is a message.
    pub(crate) fn is_relevant(self) -> bool {
        self.pattern.is_some() || self.is_message
    }

    /// Returns the events of the line; `None` if it is malformed.
    pub(crate) fn parse(self, text: &str) -> Option<Vec<LogEvent>> {
        let Some(index) = self.pattern else {
            return Some(Vec::new());
        };
        let (_, parser) = EVENTS[index];
        parser(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_row_hides_a_later_one() {
        for (index, (fragment, _)) in EVENTS.iter().enumerate() {
            assert_eq!(Matches::of(fragment).pattern, Some(index), "{fragment}");
        }
    }
}
