//! Runs a plan on a real cluster, and records what happened.

use crate::clients::Event;
use crate::compare::recording::Timestamps;
use crate::{Action, Clients, Cluster, Kafka, Plan, network, read};
use isrlab_reports::logs::{Author, Change, Logs, time};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// From the first acknowledgement in each partition to the beginning of the scenario: Java is slow at first.
const WARM_UP: Duration = Duration::from_secs(8);

/// Returns the recording that [`compare`](crate::compare) reads.
pub fn record(kafka: &Kafka, plan: &Plan, repetition: u32) -> Result<Value, String> {
    let began = Arc::new(OnceLock::new());
    let mut cluster = Cluster::new(kafka, plan, network::gate(plan, began.clone()))?;
    cluster.start(|_| String::new())?;
    let mut clients = Clients::start(&cluster)?;
    sleep(WARM_UP);
    clients.begin_scenario()?;
    let (start, began) = (now(), began.get_or_init(Instant::now));
    let sleep_until = |at_ms| sleep(Duration::from_millis(at_ms).saturating_sub(began.elapsed()));
    let mut actions = Vec::new();
    for &(at_ms, action, node) in &plan.actions {
        sleep_until(at_ms);
        actions.push((now(), action, node));
        cluster.act(action, node)?;
    }
    sleep_until(plan.spec.duration.as_millis());
    let end = now();
    clients.finish()?;
    let (logs, client_log) = (plan.nodes().map(|id| cluster.log(id)).collect(), cluster.client_log());
    drop(cluster);
    Run { plan, start, end, actions, logs, client_log, clients }.recording(&kafka.version.name, repetition)
}

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as i64)
}

struct Run<'a> {
    plan: &'a Plan,
    /// The beginning of the scenario, milliseconds since 1970.
    start: i64,
    end: i64,
    actions: Vec<(i64, Action, i32)>,
    /// Logs of the controller and the brokers.
    logs: Vec<PathBuf>,
    client_log: PathBuf,
    clients: Clients,
}

/// How the controller logs what happens to a broker. The id follows "broker ".
const BROKER_LINES: [(&str, &str); 5] = [
    (", fenced=1,", "fenced"),
    (", fenced=-1,", "unfenced"),
    (", inControlledShutdown=1,", "controlled-shutdown"),
    ("Replayed RegisterBrokerRecord ", "registered"),
    ("returned error DUPLICATE_BROKER_REGISTRATION", "registration-refused"),
];

impl Run<'_> {
    fn recording(&self, version: &str, repetition: u32) -> Result<Value, String> {
        let logs = Logs::read(&self.logs).map_err(|error| error.to_string())?;
        let mut events = self.changes(&logs);
        let (mut checks, mut heartbeats) = (Map::new(), Map::new());
        let cuts = self.plan.spec.faults.iter().filter(|fault| network::is_of_network(&fault.kind));
        let cut_off = cuts.map(|fault| self.start + fault.at.as_millis() as i64).min().unwrap_or(self.end);
        for path in &self.logs {
            let broker = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let mut own = self
                .actions
                .iter()
                .filter(|action| action.2.to_string() == broker || action.2 == self.plan.controller);
            let struck = own.next().map_or(self.end, |action| action.0).min(cut_off);
            // A controller that starts again replays its whole log before it becomes active.
            let mut replays = false;
            for line in read(path)?.lines() {
                let Some(at) = time(line, 0) else { continue };
                let becomes_active = line.contains("Becoming the active controller");
                replays = (replays || line.contains("Creating new QuorumController")) && !becomes_active;
                let step = BROKER_LINES.iter().find(|(words, _)| line.contains(words));
                if let Some((_, event)) = step.filter(|_| !replays)
                    && let Some(broker) = number_after(line, "broker ")
                    && (self.start..self.end).contains(&at)
                {
                    events.push(json!({ "atMs": at - self.start, "event": event, "broker": broker }));
                }
                if becomes_active && at >= self.start {
                    events.push(json!({ "atMs": at - self.start, "event": "controller-leader" }));
                }
                if line.contains("Scheduling task isr-expiration ")
                    && at < self.start
                    && let Some(period) = number_after(line, "period ")
                {
                    checks.insert(broker.clone(), (at - self.start).rem_euclid(period).into());
                }
                if line.contains("Sending broker heartbeat ") && at < struck {
                    heartbeats.insert(broker.clone(), (at - self.start).into());
                }
            }
        }
        events.sort_by_key(|event| event["atMs"].as_i64());
        let actions = self.actions.iter().map(|(at, action, broker)| {
            let target = if *broker == self.plan.controller {
                "controller".to_owned()
            } else {
                format!("broker {broker}")
            };
            json!({ "atMs": at - self.start, "action": action.name(), "target": target })
        });
        let lines = logs.entries.all.iter().filter(|entry| entry.at < self.end).map(|entry| &*entry.text);
        let (produce, check) = self.clients()?;
        Ok(json!({
            "name": self.plan.name,
            "kafka": version,
            "repetition": repetition,
            "actions": actions.collect::<Vec<_>>(),
            "isrChecksMs": checks,
            "lastHeartbeatsMs": heartbeats,
            "events": events,
            "produce": produce,
            "check": check,
            "shareLag": self.of_scenario("lag").map(|lag| [lag.at - self.start, lag.number]).collect::<Vec<_>>(),
            "timestamps": self.plan.topic().timestamps.map(|_| self.timestamps()),
            "log": lines.collect::<Vec<_>>(),
        }))
    }

    fn of_scenario(&self, what: &str) -> impl Iterator<Item = Event<'_>> {
        self.clients
            .events()
            .filter(move |event| event.what == what && (self.start..self.end).contains(&event.at))
    }

    /// Kafka's error names the timestamp and the allowed range. That gives the distance from the limit by the broker's clock.
    fn timestamps(&self) -> Value {
        let mut found =
            Timestamps { accepted: self.of_scenario("ack").count() as i64, ..Timestamps::default() };
        for Event { error, .. } in self.of_scenario("failed") {
            if let [Some(timestamp), Some(from), Some(to)] =
                ["Timestamp ", "within [", ", "].map(|words| number_after(error, words))
            {
                found.note_refused(timestamp, from, to);
            }
        }
        json!({ "accepted": found.accepted, "nearestRefusedMs": found.nearest_refused_ms })
    }

    /// Changes of ISRs and leaders. Those that were the same in several partitions are one.
    fn changes(&self, logs: &Logs) -> Vec<Value> {
        let mut isrs: BTreeMap<_, BTreeSet<u32>> = BTreeMap::new();
        let number = |partition: usize| logs.history.partitions[partition].number;
        let is_own = |partition: usize| logs.history.partitions[partition].topic == self.plan.topic().name;
        for change in logs.history.changes.iter().filter(|change| is_own(change.partition)) {
            let by = match change.by {
                Author::Leader(leader) => format!("leader {leader}"),
                Author::Controller | Author::Unknown => "controller".to_owned(),
            };
            isrs.entry((decided_at(logs, change), &change.new_isr, by))
                .or_default()
                .insert(number(change.partition));
        }
        let mut leaders: BTreeMap<_, BTreeSet<u32>> = BTreeMap::new();
        for election in logs.history.elections.iter().filter(|election| is_own(election.partition)) {
            let key = (election.at, election.to.unwrap_or(-1), election.epoch);
            leaders.entry(key).or_default().insert(number(election.partition));
        }
        let isrs = isrs.iter().map(|((at, isr, by), partitions)| {
            (*at, json!({ "atMs": at - self.start, "event": "isr", "partitions": partitions, "to": isr, "by": by }))
        });
        let leaders = leaders.iter().map(|((at, leader, epoch), partitions)| {
            let event = json!({
                "atMs": at - self.start, "event": "leader", "partitions": partitions, "to": leader, "leaderEpoch": epoch
            });
            (*at, event)
        });
        let all = isrs.chain(leaders).filter(|(at, _)| (self.start..self.end).contains(at));
        all.map(|(_, event)| event).collect()
    }

    /// For each partition the longest times without a record, and the errors after which the producer tried again;
    /// then what was lost and read twice.
    fn clients(&self) -> Result<(Value, Value), String> {
        let count = self.plan.topic().partitions.len();
        let mut last = vec![[None, Some(self.start)]; count];
        let mut longest = vec![[0; 2]; count];
        let (mut acknowledged, mut read_once) = (BTreeSet::new(), BTreeSet::new());
        let (mut failed, mut twice) = (0, 0);
        let first = self.clients.events().find(|event| event.what == "first").map_or(0, |event| event.number);
        for Event { what, partition, number, at, .. } in self.clients.events() {
            let kind = match what {
                "ack" => {
                    acknowledged.insert(number);
                    0
                }
                "read" => {
                    twice += u32::from(!read_once.insert(number));
                    1
                }
                _ => {
                    failed += u32::from(what == "failed");
                    continue;
                }
            };
            if number >= first && at < self.end {
                let before = last[partition][kind].replace(at).unwrap_or(at);
                longest[partition][kind] = (at - before).max(longest[partition][kind]);
            }
        }
        let log = read(&self.client_log)?;
        let mut errors = vec![BTreeMap::<&str, u32>::new(); count];
        for line in log.lines().filter(|line| line.contains("Got error produce response")) {
            let partition = line.split(" on topic-partition ").nth(1).and_then(|rest| rest.split(',').next());
            let partition = partition.and_then(|name| name.rsplit('-').next()?.parse::<usize>().ok());
            let error = line.split("Error: ").nth(1).and_then(|rest| rest.split(['.', ' ']).next());
            if let (Some(partition), Some(error), Some(at)) = (partition, error, time(line, 0))
                && (self.start..self.end).contains(&at)
            {
                *errors[partition].entry(error).or_insert(0) += 1;
            }
        }
        let partitions = longest.iter().zip(&errors).enumerate().map(|(number, (longest, errors))| {
            let produce = json!({
                "longestGapMs": longest[0], "consumerLongestGapMs": longest[1], "retriedErrors": errors
            });
            (number.to_string(), produce)
        });
        let check = json!({
            "acknowledged": acknowledged.len(),
            "failed": failed,
            "acknowledgedButNotConsumed": acknowledged.difference(&read_once).count(),
            "missingAtEnd": self.clients.lost(),
            "consumedTwice": twice,
        });
        Ok((Value::Object(partitions.collect()), check))
    }
}

/// A leader logs a shrink when it asks for it. The ISR changes when the controller answers, which can be much later.
fn decided_at(logs: &Logs, change: &Change) -> i64 {
    let words = format!(" has altered ISR for {}.", logs.history.partitions[change.partition]);
    let entries = &logs.entries.all[change.entry..];
    let answer = entries.iter().find(|entry| entry.text.contains(&words));
    answer.filter(|_| entries[0].text.contains("Shrinking ISR")).map_or(change.at, |entry| entry.at)
}

fn number_after(line: &str, words: &str) -> Option<i64> {
    let rest = line.split(words).nth(1)?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
