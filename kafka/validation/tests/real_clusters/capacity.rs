//! Runs of real brokers with limited network cards. `capacity/README.md` describes the files.
//!
//! `RECORDED_CAPACITY` may name more folders with such files.

use std::fmt::Write;
use std::path::Path;

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{Change, Event, Interest, IsrChangeKind, METRICS, Observer, RunOptions};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::RecordEvent;
use serde::Deserialize;

/// The bytes of a record in a log: 1,000, its header, and its part of the batch header. The logs of
/// `backfill` have 371 MB for 366,000 records.
const RECORD_BYTES: u64 = 1_014;
/// The producer starts this many seconds before time 0.
const WARM_UP_S: f64 = 12.0;
const WINDOW_S: f64 = 5.0;

/// The figures that miss their aim, and why.
const MISSES: &[(&str, &str, &str)] = &[
    (
        "overload-acks-1",
        "wait",
        "The producer gets about as much of each card as it needs, so its backlog is a small difference of two rates. The real one got a little less.",
    ),
    (
        "reassign-throttle",
        "recovery",
        "The two simulated fetchers get equal shares of the card, so their responses arrive together and the quota stops both. Real shares vary: one response sometimes arrives first, and its fetcher gets another before the quota is exceeded.",
    ),
    (
        "reassign-throttle",
        "wait",
        "One real wait lasted three responses. The simulated ones last two, like nearly all other real ones.",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Incident {
    Reassign,
    Replace,
    SlowNic,
    Overload,
    Backfill,
}

#[derive(Clone, Debug, Deserialize)]
struct Setup {
    what: Incident,
    nic_mb_s: f64,
    partitions: usize,
    stored_mb: f64,
    rate: f64,
    acks: serde_json::Value,
    fetchers: Option<u32>,
    seconds: f64,
    response_max_bytes: Option<u64>,
    leader_throttle_mb_s: Option<f64>,
    follower_throttle_mb_s: Option<f64>,
    shutdown_at_s: Option<f64>,
    unfenced_at_s: Option<f64>,
    slow_mb_s: Option<f64>,
    slow_for_s: Option<f64>,
}

#[derive(Deserialize)]
struct Recording {
    setup: Setup,
    consumed_at_s: Option<f64>,
    isr_changes: Vec<(f64, String, Vec<i32>)>,
    log_bytes: Vec<[f64; 4]>,
    acks: Vec<[f64; 5]>,
}

/// What a run showed from time 0 on. Times are in seconds.
#[derive(Default)]
struct Outcome {
    /// When broker 3 was in all ISRs, or the consumer had read the stored records.
    recovered_at: Option<f64>,
    /// The acknowledged records in each window.
    acknowledged: Vec<f64>,
    /// The bytes that the logs of broker 3 gained until the end.
    copied: f64,
    longest_wait: f64,
    has_shrunk: bool,
}

impl Setup {
    /// Returns the virtual time, in seconds, of the recording's time 0.
    fn start(&self) -> f64 {
        WARM_UP_S.max(1.0 - self.shutdown_at_s.unwrap_or(0.0))
    }

    fn stored_records(&self) -> u64 {
        (self.stored_mb * 1_000.0) as u64
    }

    fn scenario(&self) -> String {
        let time = |seconds: f64| format!("'{:.0}ms'", seconds * 1e3);
        let rate = |mb_s: f64| format!("{:.0}", mb_s * 1e6);
        let optional = |key: &str, value: Option<String>| {
            value.map_or(String::new(), |value| format!("'{key}' = {value}\n"))
        };
        let (start, nic, partitions) = (self.start(), rate(self.nic_mb_s), self.partitions);
        let (at, duration) = (time(start), time(start + self.seconds));
        let stored = format!(
            "size = {}\n'record.bytes' = {RECORD_BYTES}\n\
             'leader.replication.throttled.replicas' = '*'\n'follower.replication.throttled.replicas' = '*'",
            self.stored_records() * RECORD_BYTES
        );
        let fault = |kind: &str, at: &str, keys: &str| {
            format!("[[fault]]\nname = '{kind}'\nkind = '{kind}'\nat = {at}\n{keys}")
        };
        let slow = |brokers: &str, mb_s, seconds| {
            let (length, rate) = (time(seconds), rate(mb_s));
            let keys = format!("brokers = {brokers}\nfor = {length}\n'network.bandwidth' = {rate}");
            fault("slow-network", &at, &keys)
        };
        let required = |value: Option<f64>| value.expect("this incident needs more keys");
        let incident = match self.what {
            Incident::Reassign => format!(
                "[[topic]]\nname = 'cold'\npartitions = {partitions}\nreplicas = [1, 2]\n{stored}\n{}",
                fault("reassignment", &at, "topic = 'cold'\nadd = 3")
            ),
            Incident::Replace => {
                let (shutdown, unfenced) =
                    (required(self.shutdown_at_s), required(self.unfenced_at_s));
                let stop = fault("shutdown", &time(start + shutdown), "broker = 3");
                let replacement = fault("broker-replacement", &at, "broker = 3");
                format!(
                    "{stored}\n{stop}\n{replacement}\n[[broker]]\nid = 3\n'startup.time' = {}",
                    time(unfenced)
                )
            }
            Incident::SlowNic => {
                format!(
                    "{stored}\n{}",
                    slow("[3]", required(self.slow_mb_s), required(self.slow_for_s))
                )
            }
            Incident::Overload => {
                format!(
                    "{stored}\n{}",
                    slow("[1, 2, 3]", self.nic_mb_s, self.seconds + 1.0)
                )
            }
            Incident::Backfill => format!(
                "{stored}\n[[consumer]]\nname = 'reader'\nstart = {at}\n'auto.offset.reset' = 'earliest'"
            ),
        };
        let machine =
            (self.what != Incident::Overload).then(|| format!("{{ 'network.bandwidth' = {nic} }}"));
        let settings = [
            (
                "num.replica.fetchers",
                self.fetchers.map(|it| it.to_string()),
            ),
            (
                "replica.fetch.response.max.bytes",
                self.response_max_bytes.map(|it| it.to_string()),
            ),
            (
                "leader.replication.throttled.rate",
                self.leader_throttle_mb_s.map(rate),
            ),
            (
                "follower.replication.throttled.rate",
                self.follower_throttle_mb_s.map(rate),
            ),
        ];
        format!(
            "title = 'A recorded run'\nduration = {duration}\nbrokers = 3\ncompare = 'kafka-4.4'\n{}\
             [settings]\n'min.insync.replicas' = 2\n'auto.leader.rebalance.enable' = false\n{}\
             [[producer]]\nname = 'app'\ntopic = 'live'\npartition = 'round-robin'\nacks = '{}'\n\
             'record.bytes' = {RECORD_BYTES}\narrivals = {{ rate = '{}/s', first = {} }}\n\
             [[topic]]\nname = 'live'\npartitions = {partitions}\nreplicas = [1, 2, 3]\n{incident}",
            optional("machine", machine),
            settings.map(|(key, value)| optional(key, value)).concat(),
            self.acks.to_string().trim_matches('"'),
            self.rate,
            time(start - WARM_UP_S),
        )
    }

    fn simulate(&self) -> Outcome {
        let scenario = Scenario::parse(&self.scenario(), "recorded.toml");
        let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let mut observer = Measurement {
            setup: self,
            outcome: Outcome::default(),
            isr_changes: Vec::new(),
            records_read: 0,
        };
        let mut simulation = Simulation::new(&spec, scenario.seed()).unwrap();
        let run = simulation.run(&RunOptions::default(), &mut observer, &mut |_| true);
        let (_, summary) = run.unwrap();
        let metric = METRICS
            .iter()
            .find(|it| it.name == "produce_latency_max_ms");
        let longest = (metric.unwrap().value)(&summary).map_or(0.0, |value| value.as_f64());
        let outcome = observer.outcome;
        Outcome {
            recovered_at: outcome
                .recovered_at
                .or(self.rejoined_at(&observer.isr_changes)),
            longest_wait: longest / 1e3,
            ..outcome
        }
    }

    /// Returns when the last partition got a full ISR; `None` if one has none at the end. Each change
    /// is its time, its partition and the size of the new ISR.
    fn rejoined_at(&self, changes: &[(f64, String, usize)]) -> Option<f64> {
        let last = changes
            .iter()
            .map(|(at, partition, size)| (partition, (*at, *size)));
        let last = std::collections::BTreeMap::from_iter(last);
        let full = last
            .values()
            .filter(|&&(_, size)| size == 3)
            .map(|&(at, _)| at);
        let copies = matches!(self.what, Incident::Reassign | Incident::Replace);
        (copies && full.clone().count() >= self.partitions).then(|| full.fold(0.0, f64::max))
    }
}

struct Measurement<'a> {
    setup: &'a Setup,
    outcome: Outcome,
    isr_changes: Vec<(f64, String, usize)>,
    records_read: u64,
}

impl Measurement<'_> {
    /// Converts to the time of the recording; `None` before its time 0.
    fn seconds(&self, at: SimTime) -> Option<f64> {
        Some(at.as_nanos() as f64 / 1e9 - self.setup.start()).filter(|&at| at >= 0.0)
    }
}

impl Observer for Measurement<'_> {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Isr(change)) => {
                if let Some(at) = self.seconds(at) {
                    self.outcome.has_shrunk |= change.kind == IsrChangeKind::Shrink;
                    (self.isr_changes).push((
                        at,
                        change.partition.to_string(),
                        change.new_isr.len(),
                    ));
                }
            }
            Event::Record(event) => {
                let (Some(at), outcome) = (self.seconds(at), &mut self.outcome) else {
                    return;
                };
                match event {
                    RecordEvent::Acknowledged { batch, .. } => {
                        let (windows, window) =
                            (&mut outcome.acknowledged, (at / WINDOW_S) as usize);
                        windows.resize(window + 1, 0.0);
                        windows[window] += f64::from(batch.records);
                    }
                    RecordEvent::Replicated { replica, span }
                    | RecordEvent::Appended { replica, span, .. }
                        if replica.broker == 3 =>
                    {
                        outcome.copied += (span.records() * RECORD_BYTES) as f64;
                    }
                    RecordEvent::Read { span, .. } => {
                        self.records_read += span.records();
                        if self.records_read >= self.setup.stored_records() {
                            outcome.recovered_at.get_or_insert(at);
                        }
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

impl Recording {
    fn outcome(&self) -> Outcome {
        let changes = self.isr_changes.iter().filter(|(at, ..)| *at >= 0.0);
        let changes = Vec::from_iter(changes.map(|(at, name, isr)| (*at, name.clone(), isr.len())));
        // Broker 3 begins outside the ISRs that it joins later.
        let joins = matches!(self.setup.what, Incident::Replace | Incident::Reassign);
        let has_shrunk = changes.iter().enumerate().any(|(index, (_, name, size))| {
            let earlier = changes[..index].iter().rfind(|(_, other, _)| other == name);
            let is_out =
                joins && (self.setup.what == Incident::Replace || name.starts_with("cold"));
            *size < earlier.map_or(if is_out { 2 } else { 3 }, |(.., size)| *size)
        });
        let windows = self.acks.iter().filter(|window| window[0] >= 0.0);
        let mut acknowledged = vec![0.0; (self.setup.seconds / WINDOW_S) as usize + 1];
        for window in windows.clone() {
            if let Some(count) = acknowledged.get_mut((window[0] / WINDOW_S) as usize) {
                *count = window[1];
            }
        }
        let sizes = self.log_bytes.first().zip(self.log_bytes.last());
        Outcome {
            recovered_at: self.consumed_at_s.or(self.setup.rejoined_at(&changes)),
            acknowledged,
            copied: sizes.map_or(0.0, |(first, last)| last[3] - first[3]),
            longest_wait: windows.map(|window| window[4] / 1e3).fold(0.0, f64::max),
            has_shrunk,
        }
    }

    /// Returns the cells of its row: the name of each figure, `recorded · simulated`, and whether they agree.
    fn compare(&self) -> [(&'static str, String, bool); 5] {
        let (setup, mut runs) = (&self.setup, [self.outcome(), self.setup.simulate()]);
        if runs[0].recovered_at.is_some() && runs[1].recovered_at.is_none() {
            let seconds = setup.seconds * 2.0;
            let longer = Setup {
                seconds,
                ..setup.clone()
            };
            runs[1].recovered_at = longer.simulate().recovered_at;
        }
        let cell = |name, values: [Option<f64>; 2], decimals, tolerance: f64| {
            let texts =
                values.map(|it| it.map_or("–".to_owned(), |it| format!("{it:.decimals$}")));
            let agree = match values {
                [Some(real), Some(simulated)] => (simulated - real).abs() <= real * tolerance,
                [real, simulated] => real == simulated,
            };
            (name, texts.join(" · "), agree)
        };
        let of = |figure: &dyn Fn(&Outcome) -> Option<f64>| runs.each_ref().map(figure);
        // Records that waited are acknowledged in a burst when the incident ends, so the last window is left out.
        let ends = [runs[0].recovered_at, runs[1].recovered_at, setup.slow_for_s];
        let end = ends.into_iter().flatten().fold(setup.seconds, f64::min);
        let windows = ((end / WINDOW_S) as usize).saturating_sub(1).max(1);
        let throughput = |run: &Outcome| {
            Some(run.acknowledged.iter().take(windows).sum::<f64>() / (windows as f64 * WINDOW_S))
        };
        let waits = of(&|run| Some(run.longest_wait));
        let are_short = runs.iter().all(|run| run.longest_wait <= 1.0);
        let shrank = runs
            .each_ref()
            .map(|run| if run.has_shrunk { "yes" } else { "no" });
        [
            cell("recovery", of(&|run| run.recovered_at), 1, 0.15),
            cell("throughput", of(&throughput), 0, 0.15),
            cell("copied", of(&|run| Some(run.copied / 1e6)), 0, 0.15),
            cell(
                "wait",
                waits,
                1,
                if are_short { f64::INFINITY } else { 0.3 },
            ),
            ("shrink", shrank.join(" · "), shrank[0] == shrank[1]),
        ]
    }
}

/// Returns the table for the recordings in a folder, and each run and figure that misses its aim.
fn table(folder: &Path) -> (String, Vec<(String, &'static str)>) {
    let mut text = "| run | recovered at | acknowledged records/s | MB written by broker 3 | longest wait | an ISR shrank |\n\
                    | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    let mut misses = Vec::new();
    for path in crate::files::paths_in(folder) {
        let name = path.file_stem().unwrap().display().to_string();
        let recording: Recording = serde_json::from_slice(&std::fs::read(&path).unwrap())
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        text += &format!("| {name} |");
        for (figure, cell, agree) in recording.compare() {
            write!(text, " {cell}{} |", if agree { "" } else { " **(miss)**" }).unwrap();
            misses.extend((!agree).then(|| (name.clone(), figure)));
        }
        text.push('\n');
    }
    (text, misses)
}

/// Returns the section of the validation page, after checking that only the known figures miss.
pub(crate) fn section() -> String {
    let (table, misses) = table(&crate::in_repository("kafka/validation/capacity"));
    let known = MISSES
        .iter()
        .map(|&(run, figure, _)| (run.to_owned(), figure));
    assert_eq!(misses, Vec::from_iter(known), "\n{table}");
    let reasons = MISSES
        .iter()
        .map(|(run, _, why)| format!("- {run}: {why}\n"));
    include_str!("capacity.md")
        .replace("{table}\n", &table)
        .replace("{misses}\n", &String::from_iter(reasons))
}

#[test]
fn the_simulation_repeats_the_recorded_runs() {
    println!("{}", section());
    let folders = std::env::var("RECORDED_CAPACITY");
    for folder in folders.iter().flat_map(|folders| folders.split(':')) {
        let (table, mut misses) = table(Path::new(folder));
        println!("{folder}\n{table}");
        misses.retain(|miss| {
            !MISSES
                .iter()
                .any(|&(run, figure, _)| (run, figure) == (&miss.0, miss.1))
        });
        assert_eq!(misses, [], "\n{table}");
    }
}
