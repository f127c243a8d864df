//! Why replicas left ISRs: causes with a name, and the lines that show them.

use super::history::{Author, BrokerChange, Change, History};
use super::input::Entries;
use super::line::{BrokerEvent, Event};
use super::text::clock;
use crate::group::grouped;
use crate::human::{count, duration, listed, plural};
use std::collections::BTreeSet;

/// Leaders look for lagging followers at different times. Removals of a broker that are no further
/// apart have the same cause.
const SAME_CAUSE_MS: i64 = 20_000;
/// A leader removes all late followers of its partitions within this time.
const ONE_CHECK_MS: i64 = 1_000;
/// A replica that is back after so short a time was not really behind.
const SHORT_MS: i64 = 1_000;
/// A controller that wakes from a pause reads the waiting heartbeats within this time.
const WAKING_MS: i64 = 500;
/// How often something happens before it counts as a pattern.
const OFTEN: usize = 3;
/// A process that starts this long after a removal, or sooner, had died.
const RESTART_MS: i64 = 600_000;
/// The lines that are shown for a finding.
const LINES_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    LostRecords,
    TooLarge,
    StaleLeader,
    Refused,
    NewLeader,
    SmallRequests,
    BelowMinimum,
    TooSlow,
    LeaderPaused,
    Fenced,
    ControllerPaused,
    Follower,
    FollowerOrSmallRequests,
    Unknown,
    ShutDown,
}

impl Cause {
    /// Its name in JSON; whether a line names it (otherwise it is inferred from a pattern); and what to do.
    fn parts(self) -> (&'static str, bool, &'static str) {
        match self {
            Cause::LostRecords => (
                "lost-records",
                true,
                "Compare the offsets with those that producers got acknowledged; records between the two offsets are gone.",
            ),
            Cause::TooLarge => (
                "record-too-large",
                true,
                "Raise replica.fetch.max.bytes above the largest record, then restart the follower.",
            ),
            Cause::StaleLeader => (
                "stale-leader",
                true,
                "The leader works with an old version of the partition's state. If it does not recover by itself, \
                 restart it; in old versions this is KAFKA-2729.",
            ),
            Cause::Refused => {
                ("refused-changes", true, "Nothing to do: the leader asks again with the new state.")
            }
            Cause::NewLeader => (
                "new-leader-checks-too-early",
                false,
                "The ISR check ran before the followers' first fetch. Kafka 0.10.2 fixed this (KAFKA-4441).",
            ),
            Cause::SmallRequests => (
                "kafka-4485",
                false,
                "This is KAFKA-4485: up to Kafka 0.10.1 a follower counts as late if a record arrives during each of its \
                 fetches. Upgrade to 0.10.2 or later; isrlab replay kafka-4485 shows it.",
            ),
            Cause::BelowMinimum => (
                "kafka-19996",
                false,
                "This is KAFKA-19996: a replica may rejoin at the high watermark, which does not advance below \
                 min.insync.replicas. Give the follower more bandwidth; isrlab replay kafka-19996 shows it.",
            ),
            Cause::TooSlow => (
                "follower-too-slow",
                false,
                "Compare the follower's fetch rate and disk with the leader's load, and raise replica.lag.time.max.ms if \
                 its fetches are simply far apart.",
            ),
            Cause::LeaderPaused => (
                "leader-paused",
                false,
                "Look for a pause of the leader just before: its GC log, its disk, its virtual machine.",
            ),
            Cause::Fenced => (
                "session-timed-out",
                true,
                "Look at the broker's own log and GC log before this time, and at its network.",
            ),
            Cause::ControllerPaused => (
                "controller-or-broker-paused",
                false,
                "Look for a pause in the controller's GC log, and for heartbeats of other brokers that timed out. If there \
                 is neither, this broker was silent for just over the session timeout.",
            ),
            Cause::Follower => (
                "follower-or-network",
                false,
                "Look at this broker's GC log, disk and network before this time.",
            ),
            Cause::FollowerOrSmallRequests => (
                "follower-or-kafka-4485",
                false,
                "If this broker's own log shows no trouble, it is KAFKA-4485: up to Kafka 0.10.1 a follower counts as late if \
                 a record arrives during each of its fetches. Upgrade to 0.10.2 or later.",
            ),
            Cause::Unknown => {
                ("unknown", false, "Add the logs of the controller and of all brokers, and begin earlier.")
            }
            Cause::ShutDown => ("shutdown", true, "Nothing to do."),
        }
    }

    pub fn name(self) -> &'static str {
        self.parts().0
    }

    pub fn is_logged(self) -> bool {
        self.parts().1
    }

    pub fn next_step(self) -> &'static str {
        self.parts().2
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub cause: Cause,
    pub text: String,
    pub broker: Option<i32>,
    /// Each time it happened: from when, and until when if that is known.
    pub times: Vec<(i64, Option<i64>)>,
    /// Indices of the first lines about it in [`Entries::all`].
    pub lines: Vec<usize>,
}

impl Finding {
    /// Says when the trouble began: a leader waits for the lag time before it removes a follower.
    fn add_start(&mut self, lag_time_ms: i64) {
        if matches!(
            self.cause,
            Cause::LeaderPaused | Cause::Follower | Cause::FollowerOrSmallRequests | Cause::TooSlow
        ) {
            let (lag, start) = (duration(lag_time_ms as f64), clock(self.times[0].0 - lag_time_ms));
            self.text += &format!(". The lag time is {lag}, so the delay began at {start} or earlier");
        }
    }

    /// Whether this finding explains the fencing with a pause of the controller.
    pub(super) fn blames_controller(&self, fenced: &BrokerChange, entries: &Entries) -> bool {
        (self.cause, self.broker) == (Cause::ControllerPaused, Some(fenced.broker))
            && self.times.iter().any(|(at, _)| (at - fenced.at).abs() <= SAME_CAUSE_MS)
            && why_fenced(fenced, entries) == Cause::ControllerPaused
    }
}

/// Removals with one cause.
struct Episode<'a> {
    cause: Cause,
    /// The broker that caused it.
    broker: i32,
    removals: Vec<&'a Change>,
    /// The line that names the cause, if one does.
    line: Option<usize>,
}

struct Search<'a> {
    history: &'a History,
    entries: &'a Entries,
    /// Up to 0.10.1 lines about both kinds of change name the partition twice in the same form.
    has_old_rule: bool,
    episodes: Vec<Episode<'a>>,
}

pub fn findings(history: &History, entries: &Entries, lag_time_ms: Option<i64>) -> Vec<Finding> {
    let is_old = |text: &str| text.contains("Expanding ISR for partition [");
    let has_old_rule = entries.all.iter().any(|entry| is_old(&entry.text));
    let mut search = Search { history, entries, has_old_rule, episodes: Vec::new() };
    let removals = history.changes.iter().filter(|change| !change.joined);
    let (unknown, removals): (Vec<&Change>, Vec<&Change>) =
        removals.partition(|change| change.by == Author::Unknown);
    for (broker, removals) in grouped(unknown.into_iter().map(|change| (change.replica, change))) {
        search.add(Cause::Unknown, broker, removals);
    }
    let rest = search.paused_leaders(removals);
    for (broker, removals) in grouped(rest.into_iter().map(|change| (change.replica, change))) {
        search.followers(broker, &removals);
    }
    let episodes = std::mem::take(&mut search.episodes);
    let episodes = grouped(episodes.into_iter().map(|episode| ((episode.cause, episode.broker), episode)));
    let mut found: Vec<Finding> = episodes.iter().map(|(_, episodes)| search.of_episodes(episodes)).collect();
    if let Some(lag_time_ms) = lag_time_ms {
        found.iter_mut().for_each(|finding| finding.add_start(lag_time_ms));
    }
    found.extend(search.of_brokers(&found));
    found.extend(search.of_lines());
    found.sort_by_key(|finding| (finding.cause == Cause::ShutDown, finding.times[0].0, finding.cause));
    found
}

/// When the replicas of half of the removals were back, in milliseconds after them; `None` if most are
/// still out.
fn typically_back_after<'a>(removals: impl Iterator<Item = &'a Change>) -> Option<i64> {
    let mut times: Vec<i64> =
        removals.map(|change| change.back_at.map_or(i64::MAX, |back| back - change.at)).collect();
    times.sort_unstable();
    times.get(times.len() / 2).copied().filter(|&time| time < i64::MAX)
}

/// Splits what is in order of time where there is a longer gap, or where a replica leaves the same ISR
/// again.
fn split<'a>(changes: &[&'a Change], gap: i64) -> Vec<Vec<&'a Change>> {
    let mut parts: Vec<Vec<&Change>> = Vec::new();
    let mut seen = BTreeSet::new();
    for change in changes {
        let is_again = !seen.insert((change.partition, change.replica));
        match parts.last_mut() {
            Some(part) if !is_again && change.at - part[part.len() - 1].at <= gap => part.push(change),
            _ => {
                seen = BTreeSet::from([(change.partition, change.replica)]);
                parts.push(vec![change]);
            }
        }
    }
    parts
}

/// ` 3 times`; nothing for once.
fn often(times: usize) -> String {
    if times == 1 { String::new() } else { format!(" {} times", count(times as f64)) }
}

fn first_lines(all: impl IntoIterator<Item = usize>) -> Vec<usize> {
    let mut lines = Vec::new();
    for line in all {
        if lines.len() < LINES_MAX && !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines
}

impl<'a> Search<'a> {
    fn add(&mut self, cause: Cause, broker: i32, removals: Vec<&'a Change>) {
        self.episodes.push(Episode { cause, broker, removals, line: None });
    }

    /// A leader that was paused judges its followers before it reads their fetches: it removes all of them
    /// in one check, and they are back shortly after. Returns the removals with another cause.
    fn paused_leaders(&mut self, removals: Vec<&'a Change>) -> Vec<&'a Change> {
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
                // Just before the end of the logs nobody knows.
                let back_after = typically_back_after(check.iter().copied()).unwrap_or(end - check[0].at);
                let is_new = check.iter().all(|change| self.is_unknown_to_leader(change));
                if followers.len() > 1 && is_alone && back_after <= 5 * SHORT_MS && !is_new {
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
    fn is_unknown_to_leader(&self, change: &Change) -> bool {
        let late = self.entries.all[change.entry].found.event.late(change.replica);
        late.is_some_and(|late| late.end_offset.is_none() || late.caught_up_at == Some(0))
            && self.history.elections.iter().any(|election| {
                election.partition == change.partition
                    && (0..=SAME_CAUSE_MS).contains(&(change.at - election.at))
            })
    }

    /// Why a broker was removed from ISRs.
    fn followers(&mut self, broker: i32, removals: &[&'a Change]) {
        let history = self.history;
        let mut unexplained = Vec::new();
        for removals in split(removals, SAME_CAUSE_MS) {
            let (first, last) = (removals[0].at, removals[removals.len() - 1].at);
            let named = |event: BrokerEvent, before: i64, cause: Cause| {
                let near = first - before..=last + SAME_CAUSE_MS / 4;
                let is_it = |change: &&BrokerChange| {
                    (change.broker, change.event) == (broker, event) && near.contains(&change.at)
                };
                history.brokers.iter().find(is_it).map(|change| (cause, change))
            };
            let named = named(BrokerEvent::ShutsDown, 3 * SAME_CAUSE_MS, Cause::ShutDown)
                .or_else(|| named(BrokerEvent::Fenced, SAME_CAUSE_MS, Cause::Fenced));
            if let Some((cause, change)) = named {
                // A leader's removal shows that the broker itself was late.
                let was_late = removals.iter().any(|change| change.by != Author::Controller);
                let cause = if cause == Cause::Fenced && !was_late {
                    why_fenced(change, self.entries)
                } else {
                    cause
                };
                self.episodes.push(Episode { cause, broker, removals, line: Some(change.entry) });
            } else if removals.iter().all(|change| self.is_unknown_to_leader(change)) {
                self.add(Cause::NewLeader, broker, removals);
            } else if removals.iter().all(|change| change.by == Author::Controller) {
                self.add(Cause::Unknown, broker, removals);
            } else {
                unexplained.push(removals);
            }
        }
        let all = || unexplained.iter().flatten().copied();
        let is_brief = typically_back_after(all()).is_some_and(|time| time <= SHORT_MS);
        let is_below = |change: &Change| {
            history.partitions[change.partition].under_min.iter().any(|(_, is_under)| *is_under)
        };
        let cause = match (unexplained.len() >= OFTEN && is_brief, self.has_old_rule) {
            (false, false) => Cause::Follower,
            (false, true) => Cause::FollowerOrSmallRequests,
            (true, true) => Cause::SmallRequests,
            (true, false) if all().all(is_below) => Cause::BelowMinimum,
            (true, false) => Cause::TooSlow,
        };
        unexplained.into_iter().for_each(|removals| self.add(cause, broker, removals));
    }

    fn of_episodes(&self, episodes: &[Episode<'_>]) -> Finding {
        let Episode { cause, broker, .. } = episodes[0];
        let all = || episodes.iter().flat_map(|episode| &episode.removals).copied();
        let places: BTreeSet<usize> = all().map(|change| change.partition).collect();
        let partitions = match places.first() {
            Some(&one) if places.len() == 1 => self.history.partitions[one].to_string(),
            _ => plural(places.len() as f64, "partition", "partitions"),
        };
        let often = often(episodes.len());
        let back = back_in_words(all());
        let text = match cause {
            Cause::Fenced => format!(
                "The session of broker {broker} timed out{often}, so the controller removed it from the ISR of {partitions} \
                 ({back}){}",
                if self.was_restarted(episodes) {
                    "; its process had ended and was started again"
                } else {
                    ""
                }
            ),
            Cause::ControllerPaused => format!(
                "{}. The broker left the ISR of {partitions} ({back})",
                briefly_fenced(broker, &often)
            ),
            Cause::Unknown if all().all(|change| change.by == Author::Unknown) => format!(
                "Broker {broker} came back to the ISR of {partitions}; the logs do not say when or why it had left"
            ),
            Cause::Unknown => format!(
                "The controller removed broker {broker}{often} from the ISR of {partitions} ({back}); the logs do not say why"
            ),
            Cause::ShutDown => {
                format!("Broker {broker} was shut down{often} and left the ISR of {partitions} ({back})")
            }
            Cause::LeaderPaused => format!(
                "Broker {broker} was paused{often} as the leader of {partitions}: it removed all its followers in one check ({back})"
            ),
            Cause::NewLeader => format!(
                "A new leader removed broker {broker} from the ISR of {partitions}{often} before its first fetch ({back})"
            ),
            Cause::Follower | Cause::FollowerOrSmallRequests => format!(
                "Broker {broker} was removed{often} from the ISR of {partitions} by {}: it or its network was slow or paused \
                 ({back})",
                leaders_in_words(all())
            ),
            _ => format!(
                "Broker {broker} was removed{often} from the ISR of {partitions} although it followed ({back})"
            ),
        };
        let lines = episodes.iter().filter_map(|episode| episode.line);
        let times = episodes.iter().map(|episode| {
            let back = episode.removals.iter().map(|change| change.back_at).max().flatten();
            (episode.removals[0].at, back)
        });
        let lines = lines.chain(all().map(|change| change.entry));
        let (times, lines) = (times.collect(), first_lines(lines));
        Finding { cause, text, broker: Some(broker), times, lines }
    }

    fn was_restarted(&self, episodes: &[Episode<'_>]) -> bool {
        let starts =
            self.history.brokers.iter().filter(|change| {
                (change.broker, change.event) == (episodes[0].broker, BrokerEvent::Restarted)
            });
        let follows =
            |at: i64| episodes.iter().any(|one| (0..=RESTART_MS).contains(&(at - one.removals[0].at)));
        starts.into_iter().any(|change| follows(change.at))
    }

    /// Brokers that failed or shut down while no line names a partition.
    fn of_brokers(&self, found: &[Finding]) -> Vec<Finding> {
        let all = &self.history.brokers;
        let ends_shutdown = |change: &BrokerChange| {
            all.iter().any(|other| {
                (other.broker, other.event) == (change.broker, BrokerEvent::ShutsDown)
                    && (0..=3 * SAME_CAUSE_MS).contains(&(change.at - other.at))
            })
        };
        let of = all.iter().filter_map(|change| {
            let cause = match change.event {
                BrokerEvent::ShutsDown => Cause::ShutDown,
                BrokerEvent::Fenced if !ends_shutdown(change) => why_fenced(change, self.entries),
                _ => return None,
            };
            let is_known = |finding: &Finding| {
                (finding.cause, finding.broker) == (cause, Some(change.broker))
                    || finding.lines.contains(&change.entry)
            };
            (!found.iter().any(is_known)).then_some(((cause, change.broker), change))
        });
        let finding = |((cause, broker), changes): ((Cause, i32), Vec<&BrokerChange>)| {
            let often = often(changes.len());
            let what = if cause == Cause::Fenced {
                format!("The session of broker {broker} timed out{often}")
            } else if cause == Cause::ControllerPaused {
                briefly_fenced(broker, &often)
            } else {
                format!("Broker {broker} was shut down{often}")
            };
            let text = format!("{what}; the logs do not say which partitions were affected");
            let times = changes.iter().map(|change| (change.at, None)).collect();
            let lines = first_lines(changes.iter().map(|change| change.entry));
            Finding { cause, text, broker: Some(broker), times, lines }
        };
        grouped(of).into_iter().map(finding).collect()
    }

    /// What single lines say, without a removal.
    fn of_lines(&self) -> Vec<Finding> {
        let entries = &self.entries.all;
        let of_event = entries.iter().enumerate().filter_map(|(line, entry)| match entry.found.event {
            Event::Truncated => Some((Cause::LostRecords, line)),
            Event::TooLarge => Some((Cause::TooLarge, line)),
            _ => None,
        });
        let refusals = self.history.refusals.iter().map(|&line| match &entries[line].found.event {
            Event::Refused { reason } if reason.is_empty() => (Cause::StaleLeader, line),
            _ => (Cause::Refused, line),
        });
        let all = of_event.chain(refusals).map(|(cause, line)| ((cause, entries[line].found.broker), line));
        let finding = |((cause, broker), lines): ((Cause, Option<i32>), Vec<usize>)| {
            let cause =
                if cause == Cause::StaleLeader && lines.len() < OFTEN { Cause::Refused } else { cause };
            let who = broker.map_or("A broker".to_owned(), |broker| format!("Broker {broker}"));
            let times = plural(lines.len() as f64, "time", "times");
            let text = match cause {
                Cause::LostRecords => {
                    format!(
                        "{who} had committed records that its new leader lacks ({times}): they may be lost"
                    )
                }
                Cause::TooLarge => {
                    format!("{who} cannot copy a record that is larger than replica.fetch.max.bytes")
                }
                Cause::StaleLeader => {
                    format!("{who} failed to change ISRs {times}, because its version of the state is old")
                }
                _ => format!("{who} asked {times} for an ISR change that was refused"),
            };
            let times = lines.iter().map(|&line| (entries[line].at, None)).collect();
            Finding { cause, text, broker, times, lines: first_lines(lines) }
        };
        grouped(all).into_iter().map(finding).collect()
    }
}

/// A KRaft controller that was paused fences brokers whose heartbeats wait for it, and then unfences them.
fn why_fenced(fenced: &BrokerChange, entries: &Entries) -> Cause {
    let mut soon = entries.all[fenced.entry..].iter().take_while(|entry| entry.at - fenced.at <= WAKING_MS);
    let is_back =
        soon.any(|entry| entry.found.broker == Some(fenced.broker) && entry.text.contains("to unfence"));
    if is_back { Cause::ControllerPaused } else { Cause::Fenced }
}

fn briefly_fenced(broker: i32, often: &str) -> String {
    format!(
        "The controller may have been paused: it fenced broker {broker}{often} and unfenced it immediately"
    )
}

fn back_in_words<'a>(removals: impl Iterator<Item = &'a Change> + Clone) -> String {
    let all = removals.clone().count();
    let back = removals.clone().filter(|change| change.back_at.is_some()).count();
    match typically_back_after(removals) {
        _ if back == 0 => "not back by the end of the logs".to_owned(),
        Some(time) if back == all => {
            format!("{}back after {}", if all == 1 { "" } else { "typically " }, duration(time as f64))
        }
        _ => {
            format!("back in {} of {} cases by the end of the logs", count(back as f64), count(all as f64))
        }
    }
}

fn leaders_in_words<'a>(removals: impl Iterator<Item = &'a Change>) -> String {
    let leaders: BTreeSet<i32> = removals
        .filter_map(|change| if let Author::Leader(id) = change.by { Some(id) } else { None })
        .collect();
    let names: Vec<String> = leaders.iter().map(i32::to_string).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    format!("{} {}", if names.len() == 1 { "broker" } else { "brokers" }, listed(&names))
}
