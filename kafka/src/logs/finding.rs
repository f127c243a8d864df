//! Finds the cause of each removal from an ISR, with the log lines that show it.
//!
//! An episode is a group of removals with the same cause, usually close in time. A [`Finding`]
//! combines the episodes of one cause on one broker. A follower "flaps" if it repeatedly leaves the
//! ISR and rejoins soon after.

use std::collections::BTreeSet;

use super::history::{Author, BrokerChange, Change, History};
use super::input::Entries;
use super::line::{BrokerEvent, Event};
use crate::group::grouped;

/// Leaders check their ISRs at different times. Removals of one broker within this time share a cause.
const SAME_CAUSE_MS: i64 = 20_000;
/// A leader removes all late followers of its partitions within this time.
const ONE_CHECK_MS: i64 = 1_000;
/// A replica that rejoins within this time was not far behind.
const QUICK_REJOIN_MS: i64 = 1_000;
/// A controller that wakes from a pause reads the waiting heartbeats within this time.
const WAKE_UP_MS: i64 = 500;
/// The minimum number of occurrences that counts as a pattern.
const PATTERN_MIN: usize = 3;
/// A broker that restarts within this time after a removal had crashed.
const RESTART_MS: i64 = 600_000;
/// The maximum number of lines of evidence for a finding.
const LINES_MAX: usize = 3;

/// The cause of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// A replica truncated its log below its high watermark.
    LostRecords,
    /// A record is larger than `replica.fetch.max.bytes`.
    TooLarge,
    /// A leader keeps failing to change ISRs with a stale ZooKeeper version (KAFKA-2729).
    StaleLeader,
    /// The controller rejected an ISR change.
    Refused,
    /// A new leader checked the ISR before the first fetch of a follower (KAFKA-4441).
    NewLeader,
    /// A stream of small requests makes a follower flap (KAFKA-4485).
    SmallRequests,
    /// A follower flaps while the partition is under min ISR (KAFKA-19996).
    BelowMinimum,
    /// A follower flaps for another reason.
    TooSlow,
    /// A leader removed all its followers in one check, and they rejoined soon after.
    LeaderPaused,
    /// The session of a broker timed out.
    Fenced,
    /// A broker was fenced and immediately unfenced.
    ControllerPaused,
    /// A follower or its network was slow.
    Follower,
    /// Like `Follower`, but the version has KAFKA-4485, which may also be the cause.
    FollowerOrSmallRequests,
    /// The logs do not show why the replica was removed.
    Unknown,
    /// The broker began a controlled shutdown.
    ShutDown,
}

impl Cause {
    /// The stable name, as in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Cause::LostRecords => "lost-records",
            Cause::TooLarge => "record-too-large",
            Cause::StaleLeader => "stale-leader",
            Cause::Refused => "refused-changes",
            Cause::NewLeader => "new-leader-checks-too-early",
            Cause::SmallRequests => "kafka-4485",
            Cause::BelowMinimum => "kafka-19996",
            Cause::TooSlow => "follower-too-slow",
            Cause::LeaderPaused => "leader-paused",
            Cause::Fenced => "session-timed-out",
            Cause::ControllerPaused => "controller-or-broker-paused",
            Cause::Follower => "follower-or-network",
            Cause::FollowerOrSmallRequests => "follower-or-kafka-4485",
            Cause::Unknown => "unknown",
            Cause::ShutDown => "shutdown",
        }
    }

    /// Whether a log line states the cause. Other causes are inferred from a pattern.
    pub fn is_logged(self) -> bool {
        matches!(
            self,
            Cause::LostRecords
                | Cause::TooLarge
                | Cause::StaleLeader
                | Cause::Refused
                | Cause::Fenced
                | Cause::ShutDown
        )
    }
}

/// All occurrences of one cause on one broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub cause: Cause,
    /// The broker that the finding is about; `None` if the log lines do not name it.
    pub broker: Option<i32>,
    /// The start of each occurrence, and its end if known, in milliseconds since 1970. Never empty.
    pub times: Vec<(i64, Option<i64>)>,
    /// The indexes in [`Entries::all`] of up to three lines of evidence.
    pub lines: Vec<usize>,
    /// `None` if the logs link no removal from an ISR to the finding.
    pub removals: Option<Removals>,
}

/// The removals from ISRs that a finding explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removals {
    pub count: usize,
    /// The number of removals after which the replica rejoined.
    pub rejoined: usize,
    /// The median time until a replica rejoined; `None` if most did not.
    pub median_rejoin_ms: Option<i64>,
    /// Indexes into [`History::partitions`].
    pub partitions: BTreeSet<usize>,
    /// The leaders that removed a replica.
    pub leaders: BTreeSet<i32>,
    /// Whether all removals are only inferred from a later rejoin.
    pub are_inferred: bool,
    /// Whether the broker's process was started again afterwards.
    pub was_restarted: bool,
}

impl Finding {
    /// Whether this finding explains the fencing with a pause of the controller.
    pub(super) fn blames_controller(&self, fenced: &BrokerChange, entries: &Entries) -> bool {
        (self.cause, self.broker) == (Cause::ControllerPaused, Some(fenced.broker))
            && self
                .times
                .iter()
                .any(|(at, _)| (at - fenced.at).abs() <= SAME_CAUSE_MS)
            && fencing_cause(fenced, entries) == Cause::ControllerPaused
    }
}

/// Removals with one cause.
struct Episode<'a> {
    cause: Cause,
    /// The broker that caused it.
    broker: i32,
    removals: Vec<&'a Change>,
    /// The index in [`Entries::all`] of the line that names the cause, if one does.
    line: Option<usize>,
}

struct Analysis<'a> {
    history: &'a History,
    entries: &'a Entries,
    /// Whether the lines have the wording of Kafka 0.10.1 or older, which has KAFKA-4485.
    has_kafka_4485: bool,
    episodes: Vec<Episode<'a>>,
}

/// Returns all findings in order of their first occurrence, with shutdowns last.
pub fn findings(history: &History, entries: &Entries) -> Vec<Finding> {
    let is_old = |text: &str| text.contains("Expanding ISR for partition [");
    let has_kafka_4485 = entries.all.iter().any(|entry| is_old(&entry.text));
    let mut analysis = Analysis {
        history,
        entries,
        has_kafka_4485,
        episodes: Vec::new(),
    };
    let removals = history.changes.iter().filter(|change| !change.joined);
    let (unknown, removals): (Vec<&Change>, Vec<&Change>) =
        removals.partition(|change| change.by == Author::Unknown);
    for (broker, removals) in grouped(unknown.into_iter().map(|change| (change.replica, change))) {
        analysis.add(Cause::Unknown, broker, removals);
    }
    let rest = analysis.explain_paused_leaders(removals);
    for (broker, removals) in grouped(rest.into_iter().map(|change| (change.replica, change))) {
        analysis.explain_follower_removals(broker, &removals);
    }
    let episodes = std::mem::take(&mut analysis.episodes);
    let episodes = grouped(
        episodes
            .into_iter()
            .map(|episode| ((episode.cause, episode.broker), episode)),
    );
    let mut findings: Vec<Finding> = episodes
        .iter()
        .map(|(_, episodes)| analysis.episode_finding(episodes))
        .collect();
    findings.extend(analysis.broker_findings(&findings));
    findings.extend(analysis.line_findings());
    findings.sort_by_key(|finding| {
        (
            finding.cause == Cause::ShutDown,
            finding.times[0].0,
            finding.cause,
        )
    });
    findings
}

/// The median milliseconds until a removed replica rejoined; `None` if most did not.
fn median_rejoin_ms<'a>(removals: impl Iterator<Item = &'a Change>) -> Option<i64> {
    let mut times: Vec<i64> = removals
        .map(|change| change.rejoined_at.map_or(i64::MAX, |back| back - change.at))
        .collect();
    times.sort_unstable();
    times
        .get(times.len() / 2)
        .copied()
        .filter(|&time| time < i64::MAX)
}

/// Splits sorted changes at each gap of more than `gap` ms, and where a replica leaves the same ISR again.
fn split<'a>(changes: &[&'a Change], gap: i64) -> Vec<Vec<&'a Change>> {
    let mut parts: Vec<Vec<&Change>> = Vec::new();
    let mut seen = BTreeSet::new();
    for change in changes {
        let is_repeat = !seen.insert((change.partition, change.replica));
        match parts.last_mut() {
            Some(part) if !is_repeat && change.at - part[part.len() - 1].at <= gap => {
                part.push(change)
            }
            _ => {
                seen = BTreeSet::from([(change.partition, change.replica)]);
                parts.push(vec![change]);
            }
        }
    }
    parts
}

/// Returns the first `LINES_MAX` distinct entry indexes.
fn first_lines(all: impl IntoIterator<Item = usize>) -> Vec<usize> {
    let mut lines = Vec::new();
    for line in all {
        if lines.len() < LINES_MAX && !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines
}

impl<'a> Analysis<'a> {
    fn add(&mut self, cause: Cause, broker: i32, removals: Vec<&'a Change>) {
        self.episodes.push(Episode {
            cause,
            broker,
            removals,
            line: None,
        });
    }

    /// A leader that was paused checks its followers before it reads their fetches: it removes all of them
    /// in one check, and they are back shortly after. Returns the removals with another cause.
    fn explain_paused_leaders(&mut self, removals: Vec<&'a Change>) -> Vec<&'a Change> {
        let end = self.entries.span.unwrap_or_default().1;
        let mut rest = Vec::new();
        for (by, removals) in grouped(removals.into_iter().map(|change| (change.by, change))) {
            let Author::Leader(leader) = by else {
                rest.extend(removals);
                continue;
            };
            for check in split(&removals, ONE_CHECK_MS) {
                let followers: BTreeSet<i32> = check.iter().map(|change| change.replica).collect();
                let is_alone = check.iter().all(|change| change.new_isr == [leader]);
                // Near the end of the logs, the replicas had no time to rejoin.
                let rejoin_ms =
                    median_rejoin_ms(check.iter().copied()).unwrap_or(end - check[0].at);
                let is_new_leader = check
                    .iter()
                    .all(|change| self.is_before_first_fetch(change));
                if followers.len() > 1
                    && is_alone
                    && rejoin_ms <= 5 * QUICK_REJOIN_MS
                    && !is_new_leader
                {
                    self.add(Cause::LeaderPaused, leader, check);
                } else {
                    rest.extend(check);
                }
            }
        }
        rest.sort_by_key(|change| change.entry);
        rest
    }

    /// Whether a new leader removed a replica that had not fetched from it yet.
    fn is_before_first_fetch(&self, change: &Change) -> bool {
        let late = self.entries.all[change.entry]
            .observation
            .event
            .out_of_sync(change.replica);
        late.is_some_and(|late| late.end_offset.is_none() || late.caught_up_at == Some(0))
            && self.history.elections.iter().any(|election| {
                election.partition == change.partition
                    && (0..=SAME_CAUSE_MS).contains(&(change.at - election.at))
            })
    }

    /// Finds the causes of the remaining removals of one broker.
    fn explain_follower_removals(&mut self, broker: i32, removals: &[&'a Change]) {
        let history = self.history;
        let mut unexplained = Vec::new();
        for removals in split(removals, SAME_CAUSE_MS) {
            let (first, last) = (removals[0].at, removals[removals.len() - 1].at);
            let logged_cause = |event: BrokerEvent, before: i64, cause: Cause| {
                let near = first - before..=last + SAME_CAUSE_MS / 4;
                let matches = |change: &&BrokerChange| {
                    (change.broker, change.event) == (broker, event) && near.contains(&change.at)
                };
                history
                    .brokers
                    .iter()
                    .find(matches)
                    .map(|change| (cause, change))
            };
            let logged_cause =
                logged_cause(BrokerEvent::ShutsDown, 3 * SAME_CAUSE_MS, Cause::ShutDown)
                    .or_else(|| logged_cause(BrokerEvent::Fenced, SAME_CAUSE_MS, Cause::Fenced));
            if let Some((cause, change)) = logged_cause {
                // A leader's removal shows that the broker itself was late.
                let was_late = removals
                    .iter()
                    .any(|change| change.by != Author::Controller);
                let cause = if cause == Cause::Fenced && !was_late {
                    fencing_cause(change, self.entries)
                } else {
                    cause
                };
                self.episodes.push(Episode {
                    cause,
                    broker,
                    removals,
                    line: Some(change.entry),
                });
            } else if removals
                .iter()
                .all(|change| self.is_before_first_fetch(change))
            {
                self.add(Cause::NewLeader, broker, removals);
            } else if removals
                .iter()
                .all(|change| change.by == Author::Controller)
            {
                self.add(Cause::Unknown, broker, removals);
            } else {
                unexplained.push(removals);
            }
        }
        let all = || unexplained.iter().flatten().copied();
        let is_brief = median_rejoin_ms(all()).is_some_and(|time| time <= QUICK_REJOIN_MS);
        let was_under_min_isr = |change: &Change| {
            history.partitions[change.partition]
                .under_min
                .iter()
                .any(|(_, is_under)| *is_under)
        };
        let cause = match (
            unexplained.len() >= PATTERN_MIN && is_brief,
            self.has_kafka_4485,
        ) {
            (false, false) => Cause::Follower,
            (false, true) => Cause::FollowerOrSmallRequests,
            (true, true) => Cause::SmallRequests,
            (true, false) if all().all(was_under_min_isr) => Cause::BelowMinimum,
            (true, false) => Cause::TooSlow,
        };
        unexplained
            .into_iter()
            .for_each(|removals| self.add(cause, broker, removals));
    }

    /// Combines episodes of one cause and one broker into a finding. `episodes` must not be empty.
    fn episode_finding(&self, episodes: &[Episode<'_>]) -> Finding {
        let Episode { cause, broker, .. } = episodes[0];
        let all = || {
            episodes
                .iter()
                .flat_map(|episode| &episode.removals)
                .copied()
        };
        let leader = |change: &Change| {
            if let Author::Leader(id) = change.by {
                Some(id)
            } else {
                None
            }
        };
        let removals = Removals {
            count: all().count(),
            rejoined: all().filter(|change| change.rejoined_at.is_some()).count(),
            median_rejoin_ms: median_rejoin_ms(all()),
            partitions: all().map(|change| change.partition).collect(),
            leaders: all().filter_map(leader).collect(),
            are_inferred: all().all(|change| change.by == Author::Unknown),
            was_restarted: self.was_restarted(episodes),
        };
        let lines = episodes.iter().filter_map(|episode| episode.line);
        let times = episodes.iter().map(|episode| {
            let back = episode
                .removals
                .iter()
                .map(|change| change.rejoined_at)
                .max()
                .flatten();
            (episode.removals[0].at, back)
        });
        let lines = lines.chain(all().map(|change| change.entry));
        let (times, lines) = (times.collect(), first_lines(lines));
        Finding {
            cause,
            broker: Some(broker),
            times,
            lines,
            removals: Some(removals),
        }
    }

    /// Whether the broker restarted within `RESTART_MS` after the start of one of the episodes.
    fn was_restarted(&self, episodes: &[Episode<'_>]) -> bool {
        let starts = self.history.brokers.iter().filter(|change| {
            (change.broker, change.event) == (episodes[0].broker, BrokerEvent::Restarted)
        });
        let follows = |at: i64| {
            episodes
                .iter()
                .any(|one| (0..=RESTART_MS).contains(&(at - one.removals[0].at)))
        };
        starts.into_iter().any(|change| follows(change.at))
    }

    /// Returns findings for the fencings and shutdowns that `findings` does not cover yet.
    fn broker_findings(&self, findings: &[Finding]) -> Vec<Finding> {
        let all = &self.history.brokers;
        let ends_shutdown = |change: &BrokerChange| {
            all.iter().any(|other| {
                (other.broker, other.event) == (change.broker, BrokerEvent::ShutsDown)
                    && (0..=3 * SAME_CAUSE_MS).contains(&(change.at - other.at))
            })
        };
        let failures = all.iter().filter_map(|change| {
            let cause = match change.event {
                BrokerEvent::ShutsDown => Cause::ShutDown,
                BrokerEvent::Fenced if !ends_shutdown(change) => {
                    fencing_cause(change, self.entries)
                }
                _ => return None,
            };
            let is_already_reported = |finding: &Finding| {
                (finding.cause, finding.broker) == (cause, Some(change.broker))
                    || finding.lines.contains(&change.entry)
            };
            (!findings.iter().any(is_already_reported)).then_some(((cause, change.broker), change))
        });
        let finding = |((cause, broker), changes): ((Cause, i32), Vec<&BrokerChange>)| {
            let times = changes.iter().map(|change| (change.at, None)).collect();
            let lines = first_lines(changes.iter().map(|change| change.entry));
            Finding {
                cause,
                broker: Some(broker),
                times,
                lines,
                removals: None,
            }
        };
        grouped(failures).into_iter().map(finding).collect()
    }

    /// The findings that single lines state, without a removal.
    fn line_findings(&self) -> Vec<Finding> {
        let entries = &self.entries.all;
        let of_event =
            entries
                .iter()
                .enumerate()
                .filter_map(|(line, entry)| match entry.observation.event {
                    Event::Truncated => Some((Cause::LostRecords, line)),
                    Event::TooLarge => Some((Cause::TooLarge, line)),
                    _ => None,
                });
        let refusals =
            self.history
                .refusals
                .iter()
                .map(|&line| match &entries[line].observation.event {
                    Event::Refused { reason } if reason.is_empty() => (Cause::StaleLeader, line),
                    _ => (Cause::Refused, line),
                });
        let all = of_event
            .chain(refusals)
            .map(|(cause, line)| ((cause, entries[line].observation.broker), line));
        let finding = |((cause, broker), lines): ((Cause, Option<i32>), Vec<usize>)| {
            let cause = if cause == Cause::StaleLeader && lines.len() < PATTERN_MIN {
                Cause::Refused
            } else {
                cause
            };
            let times = lines.iter().map(|&line| (entries[line].at, None)).collect();
            Finding {
                cause,
                broker,
                times,
                lines: first_lines(lines),
                removals: None,
            }
        };
        grouped(all).into_iter().map(finding).collect()
    }
}

/// A KRaft controller that was paused fences brokers whose heartbeats wait for it, and then unfences them.
fn fencing_cause(fenced: &BrokerChange, entries: &Entries) -> Cause {
    let mut soon = entries.all[fenced.entry..]
        .iter()
        .take_while(|entry| entry.at - fenced.at <= WAKE_UP_MS);
    let is_unfenced = soon.any(|entry| {
        entry.observation.broker == Some(fenced.broker) && entry.text.contains("to unfence")
    });
    if is_unfenced {
        Cause::ControllerPaused
    } else {
        Cause::Fenced
    }
}
