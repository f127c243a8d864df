//! Compares the outcome of a run with those of several simulations. This suits scenarios with many faults, in which
//! races decide the times of single events.

use std::collections::BTreeSet;
use std::fmt::{self, Debug};

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::spec::{ClusterSpec, FaultKind};
use isrlab_sim::cluster::{BrokerChangeKind, Change, Event, Observer, RunOptions};
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::properties::Property;

use crate::faults::at_fixed_times;
use crate::network::hide_socket_buffers;
use crate::outcome::{Outcome, OutcomeRecording, PartitionOutcome};
use crate::{Error, Result, Version};

/// The number of simulations of each recording.
pub const SEEDS: u64 = 20;
/// A count may be outside the simulated range by this share of the sent records.
pub const COUNT_TOLERANCE_PERCENT: u64 = 5;
/// The simulations shift the phases of the brokers' timers by up to this much in each direction.
pub const PHASE_SHIFT_MS: i64 = 250;

/// The head of the table whose rows [`OutcomeComparison::row`] returns.
pub const TABLE_HEAD: &str = "\
| scenario | Kafka | fault starts | violated | lost | acknowledged | failed | recovered | result |
| --- | --- | --- | --- | --- | --- | --- | --- | --- |
";

/// The properties whose violation a real run always shows. Of the others it shows only a divergence that lasts.
const OBSERVABLE: [Property; 5] = [
    Property::AcknowledgedIsKept,
    Property::ReadIsKept,
    Property::NoDuplicates,
    Property::NoReordering,
    Property::Recovers,
];

/// Whether the simulator reproduces a recorded outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Every aspect agrees.
    Agrees,
    /// At least one aspect does not agree.
    Differs,
    /// The machine was too slow, so the run shows neither.
    TooSlow,
}

/// One compared value.
pub struct Aspect {
    /// A label such as `lost records` or `final ISR of orders-0`.
    pub name: String,
    recorded: String,
    /// The distinct simulated values, or their range.
    simulated: String,
    /// Whether the simulations differ from each other. Counts must differ by more than the tolerance.
    varies: bool,
    /// Whether a simulation has the recorded value. A count must be in their range, within the tolerance.
    pub agrees: bool,
}

/// A recorded outcome and its simulations. `Display` prints every aspect.
pub struct OutcomeComparison {
    /// The run on the real cluster.
    pub recording: OutcomeRecording,
    /// The first five are the columns of the table.
    pub aspects: Vec<Aspect>,
}

impl OutcomeComparison {
    /// Simulates `scenario` [`SEEDS`] times, with the recorded times of faults, timers and restarts.
    ///
    /// # Errors
    /// If the recording does not belong to the scenario, or the simulator fails a self-check.
    pub fn new(recording: OutcomeRecording, scenario: &Scenario) -> Result<OutcomeComparison> {
        let version: Version = recording.kafka.parse()?;
        let mut spec = scenario.cluster_spec(&version.profile)?;
        hide_socket_buffers(&mut spec);
        spec.faults = at_fixed_times(&spec.faults, &recording.faults)?;
        let simulated = (0..SEEDS).map(|number| {
            let seed = scenario.seed().wrapping_add(number);
            simulate(&calibrate(&spec, &recording, number), seed)
        });
        let aspects = aspects(&recording.outcome, &simulated.collect::<Result<Vec<_>>>()?);
        Ok(OutcomeComparison { recording, aspects })
    }

    /// A run with any disturbance is [`Verdict::TooSlow`], whatever its aspects.
    pub fn verdict(&self) -> Verdict {
        if !self.recording.disturbances.is_empty() {
            Verdict::TooSlow
        } else if self.aspects.iter().all(|aspect| aspect.agrees) {
            Verdict::Agrees
        } else {
            Verdict::Differs
        }
    }

    /// Returns a line of a Markdown table, with `label` in its first cell. Values are shown as recorded · simulated.
    pub fn row(&self, label: &str) -> String {
        let cell = |aspect: &Aspect| format!("{} · {} | ", aspect.recorded, aspect.simulated);
        let cells = String::from_iter(self.aspects[..5].iter().map(cell));
        let (kafka, faults) = (&self.recording.kafka, self.recording.faults.len());
        format!(
            "| {label} | {kafka} | {faults} | {cells}{} |\n",
            self.result()
        )
    }

    fn result(&self) -> String {
        let names = |is_named: fn(&&Aspect) -> bool| {
            let aspects = self.aspects.iter().filter(is_named);
            Vec::from_iter(aspects.map(|aspect| aspect.name.as_str())).join(", ")
        };
        let parts = [
            ("**too slow**: ", self.recording.disturbances.join(", ")),
            ("**differs** in ", names(|aspect| !aspect.agrees)),
            ("the simulation varies in ", names(|aspect| aspect.varies)),
        ];
        let parts = parts.into_iter().filter(|(_, list)| !list.is_empty());
        let agrees = (self.verdict() == Verdict::Agrees).then(|| "agrees".to_owned());
        Vec::from_iter(
            agrees
                .into_iter()
                .chain(parts.map(|(text, list)| format!("{text}{list}"))),
        )
        .join("; ")
    }
}

impl fmt::Display for OutcomeComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for aspect in &self.aspects {
            let mark = if aspect.agrees { ' ' } else { '✗' };
            let Aspect {
                name,
                recorded,
                simulated,
                ..
            } = aspect;
            writeln!(
                f,
                "{mark} {name}: recorded {recorded}, simulated {simulated}"
            )?;
        }
        writeln!(
            f,
            "{}: {}",
            self.recording.name,
            self.result().replace("**", "")
        )
    }
}

/// Returns the cluster of the simulation with this `number`, with the recorded values that no scenario can predict.
fn calibrate(spec: &ClusterSpec, recording: &OutcomeRecording, number: u64) -> ClusterSpec {
    let mut spec = spec.clone();
    let millis = |ms: i64| SimDuration::from_millis(ms.max(0) as u64);
    let uniform = |min, max| Distribution::Uniform {
        min: millis(min),
        max: millis(max),
    };
    // A network fault can delay a single recovery, so this takes the median.
    let recoveries = &recording.recoveries_ms;
    let recovery_ms = recoveries
        .get(recoveries.len().saturating_sub(1) / 2)
        .map_or(0, |ms| *ms);
    let interval_ms = spec.replication.broker_heartbeat_interval.as_millis() as i64;
    for broker in &mut spec.brokers {
        // Each broker goes through 11 shifts, in an order of its own.
        let step = (number as i64 * i64::from(broker.id % 10 + 1) + 5) % 11 - 5;
        let shift_ms = step * PHASE_SHIFT_MS / 5;
        if let Some(at) = recording.last_heartbeats_ms.get(&broker.id) {
            broker.heartbeat_phase = Some(millis((at + shift_ms).rem_euclid(interval_ms)));
        }
        if let Some(at) = recording.isr_checks_ms.get(&broker.id) {
            broker.isr_check_first = Some(SimTime::ZERO + millis(at + shift_ms));
        }
        // A real broker also needs time to recover after a clean shutdown, and a simulated one does not.
        let startups = recording.startups_ms.get(&broker.id).into_iter().flatten();
        if let (Some(min), Some(max)) = (startups.clone().min(), startups.max()) {
            broker.startup_time = uniform(*min, max + recovery_ms);
            broker.recovery_time = uniform(0, recovery_ms);
        }
    }
    for fault in &mut spec.faults {
        let at_ms = fault.at.as_millis() as i64;
        if fault.kind == FaultKind::ControllerFailover
            && !fault.pauses
            && let Some(active_ms) = recording
                .controller_active_ms
                .iter()
                .find(|ms| **ms > at_ms)
        {
            fault.length = millis(active_ms - at_ms);
        }
    }
    spec
}

#[derive(Default)]
struct OutcomeBuilder {
    partitions: Vec<PartitionOutcome>,
    halted: BTreeSet<i32>,
}

impl Observer for OutcomeBuilder {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Isr(change)) => {
                self.partitions[change.partition].isr = change.new_isr.iter().copied().collect();
            }
            Event::Change(Change::Election(change)) => {
                self.partitions[change.partition]
                    .leaders
                    .push(change.to.unwrap_or(-1));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Halted => {
                self.halted.insert(change.broker);
            }
            Event::Sample(sample) => {
                let assigned = sample.replicas.iter().filter(|replica| replica.is_assigned);
                self.partitions[sample.partition].replicas =
                    assigned.map(|replica| replica.broker).collect();
            }
            _ => {}
        }
    }
}

fn simulate(spec: &ClusterSpec, seed: u64) -> Result<Outcome> {
    let (mut builder, mut names) = (OutcomeBuilder::default(), Vec::new());
    for topic in &spec.topics {
        for (number, partition) in topic.partitions.iter().enumerate() {
            let replicas = BTreeSet::from_iter(partition.replicas.iter().copied());
            names.push(format!("{}-{number}", topic.name));
            builder.partitions.push(PartitionOutcome {
                leaders: vec![partition.replicas[0]],
                isr: replicas.clone(),
                replicas,
            });
        }
    }
    // The last sample has the final replicas.
    let options = RunOptions {
        sample_every: Some(spec.duration),
    };
    let result = Simulation::new(spec, seed)?.run(&options, &mut builder, &mut |_| true);
    let (_, summary) = result.map_err(Error::SelfCheck)?;
    let partitions = names.into_iter().zip(builder.partitions).collect();
    Ok(Outcome::new(&summary.history, builder.halted, partitions))
}

fn aspects(recorded: &Outcome, simulated: &[Outcome]) -> Vec<Aspect> {
    let exact = |name: &str, value: &dyn Fn(&Outcome) -> String| {
        let values = BTreeSet::from_iter(simulated.iter().map(value));
        Aspect {
            name: name.to_owned(),
            recorded: value(recorded),
            varies: values.len() > 1,
            agrees: values.contains(&value(recorded)),
            simulated: Vec::from_iter(values).join(" or "),
        }
    };
    let tolerance = recorded.sent * COUNT_TOLERANCE_PERCENT / 100;
    let count = |name: &str, value: fn(&Outcome) -> u64| {
        let values = simulated.iter().map(value);
        let (min, max) = (values.clone().min().unwrap_or(0), values.max().unwrap_or(0));
        Aspect {
            name: name.to_owned(),
            recorded: value(recorded).to_string(),
            simulated: if min == max {
                min.to_string()
            } else {
                format!("{min}–{max}")
            },
            varies: max - min > tolerance,
            agrees: (min.saturating_sub(tolerance)..=max + tolerance).contains(&value(recorded)),
        }
    };
    let violated = |outcome: &Outcome| {
        let is_observable = |name: &&str| {
            recorded.violated.contains_key(*name)
                || OBSERVABLE.iter().any(|property| property.name() == *name)
        };
        let names = Vec::from_iter(
            outcome
                .violated
                .keys()
                .map(String::as_str)
                .filter(is_observable),
        );
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(" and ")
        }
    };
    let yes_or_no = |is_true: bool| if is_true { "yes" } else { "no" }.to_owned();
    let mut aspects = vec![
        exact("violated properties", &violated),
        count("lost records", |outcome| outcome.lost),
        count("acknowledged records", |outcome| outcome.acknowledged),
        count("failed records", |outcome| outcome.failed),
        exact("recovery", &|outcome| yes_or_no(outcome.is_recovered)),
        // With other settings, milliseconds decide whether a crash loses a record.
        exact("any loss with acks=all", &|outcome| {
            yes_or_no(outcome.lost_with_acks_all > 0)
        }),
        exact("processes that ended without a fault", &|outcome| {
            format!("{:?}", outcome.exited)
        }),
    ];
    type Field = fn(&PartitionOutcome) -> Option<&dyn Debug>;
    let fields: [(&str, Field); 4] = [
        ("leaders", |partition| Some(&partition.leaders)),
        ("final leader", |partition| Some(partition.leaders.last()?)),
        ("final replicas", |partition| Some(&partition.replicas)),
        ("final ISR", |partition| Some(&partition.isr)),
    ];
    for name in recorded.partitions.keys() {
        aspects.extend(fields.map(|(label, field)| {
            exact(&format!("{label} of {name}"), &|outcome| {
                let value = outcome.partitions.get(name).and_then(field);
                value.map_or("–".to_owned(), |value| format!("{value:?}"))
            })
        }));
    }
    aspects
}
