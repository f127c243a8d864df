//! The incidents of logs as a scenario for `isrlab replay`. What a log does not say is estimated, and the
//! scenario says so.

use super::finding::Cause;
use super::settings::{LAG_TIME, MIN_ISR};
use super::text::clock;
use super::{BrokerChange, BrokerEvent, Ids, Logs};
use isrlab_sim::protocol::Profile;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Before the first incident, and after the last one.
const MARGIN_MS: i64 = 20_000;
/// Between two failures no more time is simulated.
const CALM_MS: i64 = 60_000;
/// Partitions of the scenario: those whose ISR changed most.
const PARTITIONS_MAX: usize = 50;
const REPLICAS_MAX: usize = 8;

const CONTROLLER: &str = "controller-failover";
const CONTROLLER_PAUSED: &str = "The simulation assumes that the controller paused for the session timeout, not the \
    broker that it fenced. The real pause may have been longer, and the simulated controller may fence another broker.";
const STALL: &str = "link-stall";
const FETCHES_STALLED: &str = "The simulation assumes that only the fetches of the removed follower stalled. A pause \
    of this length would have ended its session.";
const LEADER_FENCED: &str = "The simulation assumes that the leader paused for longer than the session timeout, so it \
    loses its session. The logs may not show this: check that the settings are those of that time.";

/// Something that happened to a broker, or to the controller that fenced it.
struct Fault {
    kind: &'static str,
    broker: i32,
    from: i64,
    until: Option<i64>,
    why: &'static str,
}

impl Fault {
    /// The keys that say where it happens and for how long. The scenario ends at `end`.
    fn keys(&self, end: i64) -> String {
        let Fault { kind, broker, from, until, .. } = *self;
        let length = (until.unwrap_or(end) - from).max(1);
        match kind {
            CONTROLLER => format!("how = \"pause\"\nfor = \"{length}ms\"\n"),
            STALL => format!("\"client.broker\" = {broker}\nfor = \"{length}ms\"\n"),
            "pause" => format!("broker = {broker}\nfor = \"{length}ms\"\n"),
            _ if until.is_some() => format!("broker = {broker}\n\"restart.after\" = \"{length}ms\"\n"),
            _ => format!("broker = {broker}\n"),
        }
    }
}

/// Shortens the time between failures: a month of logs need not be simulated whole.
fn leave_out_calm_times(faults: &mut [Fault]) {
    let mut left_out = 0;
    let mut busy_until: Option<i64> = None;
    for fault in faults {
        let from = fault.from - left_out;
        let calm = busy_until.map_or(0, |busy| (from - busy - CALM_MS).max(0));
        left_out += calm;
        fault.from = from - calm;
        fault.until = fault.until.map(|until| until - left_out);
        busy_until = busy_until.max(Some(fault.until.unwrap_or(fault.from)));
    }
}

/// The name of the session timeout, and its default.
fn session_timeout(profile: &Profile) -> (&'static str, i64) {
    match profile.controller.has_zookeeper() {
        true => ("zookeeper.session.timeout.ms", profile.defaults.zookeeper_session_timeout_ms),
        false => ("broker.session.timeout.ms", profile.defaults.broker_session_timeout_ms),
    }
}

impl Logs {
    /// The choices that the scenario makes where the logs allow more than one failure.
    pub fn assumptions(&self, profile: &Profile) -> Vec<&'static str> {
        let faults = self.faults(profile);
        let is_made = |why: &&str| faults.iter().any(|fault| fault.why == *why);
        [CONTROLLER_PAUSED, FETCHES_STALLED, LEADER_FENCED].into_iter().filter(is_made).collect()
    }

    /// The scenario for a Kafka version, as TOML.
    ///
    /// # Errors
    /// If no broker failed, or if the logs do not say enough.
    pub fn scenario(&self, profile: &Profile, min_isr: Option<usize>) -> Result<String, String> {
        let mut faults = self.faults(profile);
        faults.sort_by_key(|fault| fault.from);
        let real: Vec<i64> = faults.iter().map(|fault| fault.from).collect();
        leave_out_calm_times(&mut faults);
        let Some(first) = faults.first() else {
            return Err("the logs show no failure of a broker that could be simulated".to_owned());
        };
        let start = first.from - MARGIN_MS;
        // A failure without an end must last until a leader or the controller notices it.
        let noticed =
            [LAG_TIME, session_timeout(profile).0].map(|name| self.settings.number(name).unwrap_or(0));
        let noticed = noticed[0].max(noticed[1]) * 3 / 2;
        let ends = faults.iter().map(|fault| fault.until.unwrap_or(fault.from + noticed));
        let end = ends.max().unwrap_or(start) + 2 * MARGIN_MS;
        let (brokers, topics) = self.topics();
        if topics.is_empty() {
            return Err("the logs name no partition with its replicas".to_owned());
        }
        let mut text = format!(
            "title = \"What the logs show, as a simulation\"\n\nabout = \"\"\"\nMade from broker logs. Time 0 is {} in the \
             logs. Calm times between failures are left out.\nHow long failures lasted is estimated from ISR changes and \
             session timeouts. The load is not in the logs:\nchange `rate` to that of your producers.\n\"\"\"\n\nduration = \"{}ms\"\ncompare = \"{}\"\n",
            clock(start),
            end - start,
            profile.name
        );
        text += &self.settings(profile, min_isr, &faults);
        brokers.iter().for_each(|id| text += &format!("\n[[broker]]\nid = {id}\n"));
        for (topic, partitions) in &topics {
            let lists: Vec<String> = partitions.iter().map(|ids| format!("{ids:?}")).collect();
            text += &format!("\n[[topic]]\nname = \"{topic}\"\nreplicas = [{}]\n", lists.join(", "));
        }
        for topic in topics.keys() {
            text += &format!(
                "\n[[producer]]\nname = \"to-{topic}\"\ntopic = \"{topic}\"\nacks = \"all\"\nrate = \"100/s\"\n"
            );
        }
        for (number, fault) in faults.iter().enumerate() {
            let Fault { kind, from, why, .. } = fault;
            let keys = fault.keys(end);
            let at = from - start;
            let _ = write!(
                text,
                "\n# {}: {why}\n[[fault]]\nname = \"{kind}-{}\"\nkind = \"{kind}\"\nat = \"{at}ms\"\n{keys}",
                clock(real[number]),
                number + 1
            );
        }
        Ok(text)
    }

    fn settings(&self, profile: &Profile, min_isr: Option<usize>, faults: &[Fault]) -> String {
        let mut known = self.settings.clone();
        known.0.extend(min_isr.map(|least| (MIN_ISR.to_owned(), least.to_string())));
        let mut settings = known.toml();
        // A broker was paused, and its session did not end: the timeout must have been longer.
        let lengths = faults
            .iter()
            .filter(|fault| fault.kind == "pause")
            .map(|fault| fault.until.unwrap_or(0) - fault.from);
        let longest = lengths.max().unwrap_or(0);
        let is_fenced = self.history.brokers.iter().any(|change| change.event == BrokerEvent::Fenced);
        let (key, default) = session_timeout(profile);
        if !is_fenced && known.number(key).is_none() && longest >= default {
            settings += "# No session timed out in the logs, so the timeout was longer than the pauses.\n";
            settings += &format!("\"{key}\" = {}\n", (longest / 1_000 + 5) * 1_000);
        }
        if settings.is_empty() { settings } else { format!("\n[settings]\n{settings}") }
    }

    fn faults(&self, profile: &Profile) -> Vec<Fault> {
        let (key, default) = session_timeout(profile);
        let session = self.settings.number(key);
        let lag = self.settings.number(LAG_TIME).unwrap_or(profile.defaults.replica_lag_time_max_ms);
        let mut faults = self.logged_faults(session.unwrap_or(default));
        faults.extend(self.inferred_faults(lag, session));
        faults
    }

    /// Shutdowns and sessions that timed out.
    fn logged_faults(&self, session: i64) -> Vec<Fault> {
        let mut faults: Vec<Fault> = Vec::new();
        for change in &self.history.brokers {
            let BrokerChange { at, broker, event, .. } = *change;
            let next = |event: BrokerEvent| {
                let is_next =
                    |later: &&BrokerChange| (later.broker, later.event) == (broker, event) && later.at >= at;
                self.history.brokers.iter().find(is_next).map(|later| later.at)
            };
            let until = next(BrokerEvent::Returned);
            let was_restarted =
                next(BrokerEvent::Restarted).is_some_and(|start| until.is_none_or(|until| start <= until));
            let (kind, from, why) = match event {
                BrokerEvent::Returned | BrokerEvent::Restarted => continue,
                BrokerEvent::ShutsDown => ("shutdown", at, "The logs say that it was shut down."),
                BrokerEvent::Fenced if was_restarted => {
                    ("crash", at - session, "Its session timed out, and its process was started again.")
                }
                BrokerEvent::Fenced
                    if self
                        .findings
                        .iter()
                        .any(|finding| finding.blames_controller(change, &self.entries)) =>
                {
                    (CONTROLLER, at - session, CONTROLLER_PAUSED)
                }
                BrokerEvent::Fenced => (
                    "pause",
                    at - session,
                    "Its session timed out: it was silent for about the session timeout.",
                ),
            };
            let until = if kind == CONTROLLER { Some(at) } else { until };
            let is_under_way = |fault: &Fault| match fault.kind {
                // One pause of the controller can fence several brokers.
                CONTROLLER => kind == CONTROLLER && Some(from) <= fault.until,
                _ => fault.broker == broker && fault.until.is_none_or(|until| at <= until),
            };
            if !faults.iter().any(is_under_way) {
                faults.push(Fault { kind, broker, from, until, why });
            }
        }
        faults
    }

    /// Delays that made leaders remove followers. `session` is the session timeout, if it is known.
    fn inferred_faults(&self, lag: i64, session: Option<i64>) -> Vec<Fault> {
        let mut faults = Vec::new();
        for finding in &self.findings {
            let why = match finding.cause {
                Cause::LeaderPaused => {
                    "It removed all its followers in one check: it was paused for at least the lag time."
                }
                Cause::Follower | Cause::FollowerOrSmallRequests => {
                    "Its leaders removed it: it did not fetch for at least the lag time."
                }
                _ => continue,
            };
            let Some(broker) = finding.broker else { continue };
            faults.extend(finding.times.iter().map(|&(at, back)| {
                let until = if finding.cause == Cause::LeaderPaused { Some(at) } else { back };
                let from = at - lag - lag / 4;
                let ends_session = session.is_some_and(|session| until.unwrap_or(at) - from >= session);
                let (kind, why) = match finding.cause {
                    _ if !ends_session => ("pause", why),
                    Cause::LeaderPaused => ("pause", LEADER_FENCED),
                    _ => (STALL, FETCHES_STALLED),
                };
                Fault { kind, broker, from, until, why }
            }));
        }
        faults
    }

    /// All brokers, and the replicas of each topic's partitions, the leader first.
    fn topics(&self) -> (Ids, BTreeMap<&str, Vec<Ids>>) {
        let history = &self.history;
        let mut changes = vec![0_usize; history.partitions.len()];
        history.changes.iter().for_each(|change| changes[change.partition] += 1);
        let mut order: Vec<usize> = (0..changes.len()).collect();
        order.sort_by_key(|&place| (std::cmp::Reverse(changes[place]), place));
        let mut topics: BTreeMap<&str, Vec<Ids>> = BTreeMap::new();
        let mut brokers: Ids = history.brokers.iter().map(|change| change.broker).collect();
        order.truncate(PARTITIONS_MAX);
        order.sort_by_key(|&place| history.partitions[place].number);
        for place in order {
            let partition = &history.partitions[place];
            let elected = history.elections.iter().find(|election| election.partition == place);
            let leader = elected.map_or(partition.leader, |election| election.from);
            let mut replicas = partition.replicas.clone();
            if let Some(leader) = leader
                && let Ok(at) = replicas.binary_search(&leader)
            {
                replicas[..=at].rotate_right(1);
            }
            replicas.truncate(REPLICAS_MAX);
            brokers.extend(&replicas);
            if !replicas.is_empty() {
                topics.entry(&partition.topic).or_default().push(replicas);
            }
        }
        brokers.sort_unstable();
        brokers.dedup();
        (brokers, topics)
    }
}
