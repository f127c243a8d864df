//! Recordings of real clusters, one JSON document a line.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// What was done to a process.
#[derive(Clone, Debug)]
pub struct Action {
    pub at_ms: i64,
    pub action: String,
    /// `None`: the controller.
    pub broker: Option<i32>,
}

/// Who changed an ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum By {
    Controller,
    Leader(i32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrStep {
    pub at_ms: i64,
    pub isr: BTreeSet<i32>,
    pub by: By,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderStep {
    pub at_ms: i64,
    pub leader: Option<i32>,
    pub epoch: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BrokerStep {
    Fenced,
    Unfenced,
    Registered,
    RegistrationRefused,
    ShuttingDown,
}

/// What happened to one partition, and what its producer saw.
#[derive(Clone, Debug, Default)]
pub struct PartitionStory {
    pub isr: Vec<IsrStep>,
    pub leaders: Vec<LeaderStep>,
    pub longest_gap_ms: i64,
    pub longest_gap_read_ms: i64,
    pub errors: BTreeSet<String>,
}

/// What a cluster did: a recorded one or a simulated one.
#[derive(Clone, Debug, Default)]
pub struct Story {
    pub partitions: Vec<PartitionStory>,
    pub brokers: Vec<(i64, i32, BrokerStep)>,
    pub truncated_records: i64,
    pub lost: u64,
    pub duplicated: u64,
    /// Each time at which a share group's lag was reported, and the lag.
    pub share_lags: Vec<(i64, i64)>,
    pub timestamps: Option<Timestamps>,
}

/// What a topic with limits for timestamps did with the records.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timestamps {
    pub accepted: i64,
    /// The least by which a refused record was too old, and too new.
    pub nearest_refused_ms: [Option<i64>; 2],
}

impl Timestamps {
    pub(crate) fn note_refused(&mut self, timestamp: i64, from: i64, to: i64) {
        let (too_old, too_new) = (from.saturating_sub(timestamp), timestamp.saturating_sub(to));
        let nearest = &mut self.nearest_refused_ms[usize::from(too_new > too_old)];
        *nearest = Some(too_old.max(too_new).min(nearest.unwrap_or(i64::MAX)));
    }
}

pub struct Recording {
    pub name: String,
    pub setup: Setup,
    pub actions: Vec<Action>,
    pub story: Story,
    /// When a restarted controller took over.
    pub controller_back_ms: Option<i64>,
}

/// Where the scenario of a recording comes from.
pub enum Setup {
    /// The recording describes its cluster and its load.
    Described(Described),
    Bench(Bench),
}

pub struct Described {
    pub in_repository: bool,
    pub duration_ms: i64,
    pub record_every_ms: i64,
    pub record_bytes: i64,
    pub min_isr: i64,
    pub elr: bool,
    pub replicas: Vec<Vec<i32>>,
}

/// `kafka/validation/` ran a scenario file.
pub struct Bench {
    pub scenario: String,
    /// `4.4.0`
    pub version: String,
    /// For each broker the first check of its ISRs.
    pub checks_ms: Vec<(i32, i64)>,
    /// For each broker the last heartbeat before something was done to it.
    pub heartbeats_ms: Vec<(i32, i64)>,
    /// The lines of the logs that `isrlab logs` reads.
    pub log: Vec<String>,
}

pub fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

pub fn number(value: &Value) -> i64 {
    value.as_i64().expect("an integer")
}

pub fn ids(value: &Value) -> Vec<i32> {
    value.as_array().expect("an array").iter().map(|id| number(id) as i32).collect()
}

impl Recording {
    pub fn parse(json: &Value, in_repository: bool) -> Recording {
        let setup = match json.get("kafka") {
            Some(version) => Setup::Bench(Bench::parse(json, text(version))),
            None => Setup::Described(Described::parse(json, in_repository)),
        };
        let partitions = json["produce"].as_object().expect("produce").len();
        let mut recording = Recording {
            name: match json["kafka"].as_str() {
                Some(version) => format!("{}-{version}-{}", text(&json["name"]), json["repetition"]),
                None => format!("{}-{}", text(&json["name"]), json["repetition"]),
            },
            setup,
            story: Story {
                partitions: vec![PartitionStory::default(); partitions],
                lost: (number(&json["check"]["acknowledgedButNotConsumed"]) as u64)
                    .max(json["check"]["missingAtEnd"].as_u64().unwrap_or(0)),
                share_lags: json["shareLag"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(|lag| (number(&lag[0]), number(&lag[1])))
                    .collect(),
                timestamps: json["timestamps"].as_object().map(|found| Timestamps {
                    accepted: number(&found["accepted"]),
                    nearest_refused_ms: [0, 1].map(|side| found["nearestRefusedMs"][side].as_i64()),
                }),
                duplicated: number(&json["check"]["consumedTwice"]) as u64,
                ..Story::default()
            },
            actions: json["actions"].as_array().expect("actions").iter().map(Action::parse).collect(),
            controller_back_ms: None,
        };
        for event in json["events"].as_array().expect("events") {
            recording.add_event(event);
        }
        for (partition, produce) in json["produce"].as_object().expect("produce") {
            let story = &mut recording.story.partitions[partition.parse::<usize>().expect("a partition")];
            story.longest_gap_ms = number(&produce["longestGapMs"]);
            story.longest_gap_read_ms = number(&produce["consumerLongestGapMs"]);
            story.errors = produce["retriedErrors"].as_object().expect("errors").keys().cloned().collect();
        }
        recording
    }

    fn add_event(&mut self, event: &Value) {
        let at_ms = number(&event["atMs"]);
        let partitions = || ids(&event["partitions"]).into_iter().map(|partition| partition as usize);
        let story = &mut self.story;
        let mut broker = |step| story.brokers.push((at_ms, number(&event["broker"]) as i32, step));
        match text(&event["event"]) {
            "fenced" => broker(BrokerStep::Fenced),
            "unfenced" => broker(BrokerStep::Unfenced),
            "registered" => broker(BrokerStep::Registered),
            "registration-refused" => broker(BrokerStep::RegistrationRefused),
            "controlled-shutdown" => broker(BrokerStep::ShuttingDown),
            "isr" => {
                let by = match text(&event["by"]).strip_prefix("leader ") {
                    Some(leader) => By::Leader(leader.parse().expect("a broker")),
                    None => By::Controller,
                };
                let isr: BTreeSet<i32> = ids(&event["to"]).into_iter().collect();
                for partition in partitions() {
                    story.partitions[partition].isr.push(IsrStep { at_ms, isr: isr.clone(), by });
                }
            }
            "leader" => {
                let leader = Some(number(&event["to"]) as i32).filter(|&leader| leader >= 0);
                let epoch = number(&event["leaderEpoch"]) as i32;
                for partition in partitions() {
                    story.partitions[partition].leaders.push(LeaderStep { at_ms, leader, epoch });
                }
            }
            "truncated" => story.truncated_records += number(&event["records"]) * partitions().count() as i64,
            "controller-leader" => self.controller_back_ms = Some(at_ms),
            _ => {}
        }
    }

    /// The first time from `from_ms` on at which `broker` took one of `steps`.
    pub fn broker_step(&self, broker: i32, from_ms: i64, steps: &[BrokerStep]) -> Option<i64> {
        let found = self.story.brokers.iter();
        found
            .filter(|(at, id, step)| *id == broker && *at >= from_ms && steps.contains(step))
            .map(|step| step.0)
            .min()
    }
}

impl Described {
    fn parse(json: &Value, in_repository: bool) -> Described {
        let starts = json["start"].as_object().expect("start");
        let mut replicas = vec![Vec::new(); starts.len()];
        for (partition, start) in starts {
            replicas[partition.parse::<usize>().expect("a partition")] = ids(&start["replicas"]);
        }
        Described {
            in_repository,
            duration_ms: number(&json["load"]["durationMs"]),
            record_every_ms: number(&json["load"]["recordEveryMs"]),
            record_bytes: number(&json["load"]["recordBytes"]),
            min_isr: number(&json["settings"]["min.insync.replicas"]),
            elr: json["settings"]["eligible.leader.replicas.enable"] == true,
            replicas,
        }
    }
}

impl Bench {
    fn parse(json: &Value, version: &str) -> Bench {
        let times = |key: &str| -> Vec<(i32, i64)> {
            let times = json[key].as_object().expect("times of brokers").iter();
            times.map(|(id, at)| (id.parse().expect("a broker"), number(at))).collect()
        };
        let lines = json["log"].as_array().expect("lines").iter();
        Bench {
            scenario: text(&json["name"]).to_owned(),
            version: version.to_owned(),
            checks_ms: times("isrChecksMs"),
            heartbeats_ms: times("lastHeartbeatsMs"),
            log: lines.map(|line| text(line).to_owned()).collect(),
        }
    }
}

impl Action {
    fn parse(json: &Value) -> Action {
        let broker = text(&json["target"]).strip_prefix("broker ").map(|id| id.parse().expect("a broker"));
        Action { at_ms: number(&json["atMs"]), action: text(&json["action"]).to_owned(), broker }
    }
}

/// The errors of all partitions, with the number of partitions that saw each.
pub fn errors(story: &Story) -> BTreeMap<&str, usize> {
    let mut errors = BTreeMap::new();
    for error in story.partitions.iter().flat_map(|partition| &partition.errors) {
        *errors.entry(error.as_str()).or_insert(0) += 1;
    }
    errors
}
