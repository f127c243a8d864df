//! Converts counterexamples into scenarios for the simulator.
//!
//! A model implements [`Replay`]. Most do so with a [`Script`], which turns each step into faults, and confirms that
//! the simulator then shows the same violation.

use std::collections::BTreeSet;

use isrlab_checker::Compact;
use isrlab_checker::trace::{PathStep, Trace};
use isrlab_runner::shrink::{findings, remove_faults};
use isrlab_scenarios::COUNTEREXAMPLE_MARK;
use isrlab_scenarios::file::{
    ArrivalKind, Arrivals, Broker, BrokerRef, Bytes, Duration, Expect, ExpectationScope, Fault,
    FaultKind, Millis, Named, Node, Producer, ScenarioFile, Settings, Topic, TopicStart,
};
use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::RunOptions;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Acks;

/// A model whose counterexamples the simulator may be able to replay.
pub trait Replay {
    /// Converts a counterexample of this model into the text of a scenario file.
    ///
    /// # Errors
    /// If the simulator cannot replay it.
    fn scenario(&self, _counterexample: &Trace) -> Result<String, ReplayError> {
        Err(ReplayError::Unsupported(
            "the simulator cannot replay this model; use --traces FOLDER to write its counterexamples as text",
        ))
    }
}

/// The reason why a counterexample cannot become a scenario.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    #[error("the model does not allow the steps of this counterexample")]
    InvalidTrace,
    #[error("step {step} is not part of a shortest counterexample")]
    NotShortest { step: usize },
    /// The counterexample needs a feature that the simulator lacks.
    #[error("{0}")]
    Unsupported(&'static str),
    #[error("the simulator does not have the rules of {0}")]
    NoProfile(String),
    #[error("a simulated cluster does not show {0}: the property is not about records")]
    NotObservable(&'static str),
    #[error(
        "Kafka cannot take step {step}: replica {follower} asks replica {leader} where to truncate, but only a \
         leader responds, and replica {leader} does not lead at that time"
    )]
    NotLeader {
        step: usize,
        follower: u8,
        leader: u8,
    },
    #[error(
        "a simulated cluster does not follow this counterexample: expected {expected}; got {got}"
    )]
    Diverged { expected: String, got: String },
    /// The scenario is invalid, or its run failed.
    #[error("a simulated cluster does not follow this counterexample: {0}")]
    Simulation(Box<dyn std::error::Error + Send + Sync>),
}

impl ReplayError {
    fn simulation(error: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Simulation(Box::new(error))
    }
}

/// The time between two faults. All times in this module are in milliseconds.
pub(crate) const TICK: u64 = 100;

/// The size of a record and of a fetch response, so that a fetch returns one record.
const RECORD_BYTES: u64 = 100;

/// Returns a step of a counterexample as a paragraph of `about`. The playground reads the time from it.
pub(crate) fn timed_step(at: SimDuration, number: usize, action: &str) -> String {
    format!("At {at}, {action} (step {number}).\n\n")
}

/// The simulated cluster that takes the steps.
pub(crate) struct ClusterSetup {
    pub profile: &'static str,
    /// The defect that gives the profile the rules of the variant.
    pub defect: Option<&'static str>,
    /// A profile that does not violate the property after the same steps.
    pub fixed_in: Option<&'static str>,
    pub brokers: u32,
    /// Broker ids, the leader first.
    pub replicas: Vec<u8>,
    pub min_isr: u32,
}

struct ScriptedFault {
    /// The step of the counterexample that caused it.
    step: usize,
    /// The fault without its name and times, which `Script::timed_faults` adds.
    fault: Fault,
    at: u64,
    /// Whether the fault has a duration. It then lasts until `end`, or beyond the end of the run.
    lasts: bool,
    end: Option<u64>,
}

/// A metadata update that is withheld from a broker.
struct HeldUpdate {
    broker: u8,
    /// The number of the controller's decision.
    decision: usize,
    /// The index of the fault that delays it.
    fault: usize,
}

/// The faults and writes that make a simulated cluster follow a counterexample.
#[derive(Default)]
pub(crate) struct Script {
    /// The time that the script has reached. Each new fault advances it by [`TICK`].
    pub now: u64,
    /// The step of the counterexample that new faults are named after.
    pub step: usize,
    /// The number of each step and the time before its first fault, in the order of the script.
    step_starts: Vec<(usize, u64)>,
    faults: Vec<ScriptedFault>,
    /// The time of each write.
    writes: Vec<u64>,
    held: Vec<HeldUpdate>,
    /// One line for each difference from the counterexample, for the scenario's description.
    notes: String,
}

/// Returns a fault of one broker.
pub(crate) fn broker_fault(kind: FaultKind, broker: u8) -> Fault {
    Fault {
        kind,
        broker: Some(BrokerRef::Id(broker.into())),
        ..Fault::default()
    }
}

/// Returns a network partition in one direction.
pub(crate) fn one_way_partition(from: Node, to: Node) -> Fault {
    Fault {
        kind: FaultKind::Partition,
        from: vec![from],
        to: vec![to],
        both_ways: Some(false),
        ..Fault::default()
    }
}

impl Script {
    pub fn begin_step(&mut self, number: usize) {
        self.step_starts.push((number, self.now));
        let previous = std::mem::replace(&mut self.step, number);
        if number < previous {
            self.note(&format!(
                "it comes after step {previous}. The model reaches the same state that way."
            ));
        }
    }

    /// Adds a fault without a length at the next tick.
    pub fn fault(&mut self, fault: Fault) {
        self.push(fault, false);
    }

    /// Adds a fault that lasts until [`Self::end`] is called with the returned index.
    pub fn begin(&mut self, fault: Fault) -> usize {
        self.push(fault, true);
        self.faults.len() - 1
    }

    fn push(&mut self, fault: Fault, lasts: bool) {
        self.now += TICK;
        self.faults.push(ScriptedFault {
            step: self.step,
            fault,
            at: self.now,
            lasts,
            end: None,
        });
    }

    /// Ends a fault at the next tick. `fault` is an index from [`Self::begin`].
    pub fn end(&mut self, fault: usize) {
        self.now += TICK;
        self.faults[fault].end.get_or_insert(self.now);
    }

    /// Holds back the broker's messages to the controller. Returns the index for [`Self::end`].
    pub fn cut_off(&mut self, broker: u8) -> usize {
        self.begin(one_way_partition(
            Node::Broker(broker.into()),
            Node::Controller,
        ))
    }

    /// Withholds the controller's next metadata update from a broker until [`Self::learn`].
    /// `decision` is the caller's number for that update; later updates have higher numbers.
    pub fn hold(&mut self, broker: u8, decision: usize) {
        let fault = self.begin(broker_fault(FaultKind::MetadataDelay, broker));
        self.held.push(HeldUpdate {
            broker,
            decision,
            fault,
        });
    }

    /// Delivers a withheld controller decision to a broker, which skips the earlier ones.
    pub fn learn(&mut self, broker: u8, decision: usize) {
        self.now += TICK;
        for held in self
            .held
            .iter()
            .filter(|held| held.broker == broker && held.decision <= decision)
        {
            self.faults[held.fault].end.get_or_insert(self.now);
        }
    }

    /// Sends one record to this broker.
    pub fn write(&mut self, leader: u8) {
        self.fault(broker_fault(FaultKind::MetadataRefresh, leader));
        self.writes.push(self.now + 1);
    }

    pub fn fetch(&mut self, follower: u8) {
        self.fault(broker_fault(FaultKind::Fetch, follower));
    }

    /// Adds a fetch whose response is lost. It only gives the leader the follower's offset.
    pub fn report_offset(&mut self, follower: u8) {
        self.fault(Fault {
            response_lost: Some(true),
            ..broker_fault(FaultKind::Fetch, follower)
        });
    }

    /// Makes a follower exceed `replica.lag.time.max.ms` on the leader.
    pub fn time_out(&mut self, leader: u8, follower: u8) {
        self.fault(Fault {
            follower: Some(follower.into()),
            ..broker_fault(FaultKind::LagTimeout, leader)
        });
    }

    /// Explains how the scenario differs from the current step.
    pub fn note(&mut self, difference: &str) {
        self.notes += &format!("\nStep {}: {difference}", self.step);
    }

    /// Returns the scenario as TOML, without the faults that its result does not need.
    ///
    /// # Errors
    /// If its replay does not end with the violation and with these log end offsets.
    pub fn confirmed(
        &self,
        setup: &ClusterSetup,
        trace: &Trace,
        log_ends: &[u32],
    ) -> Result<String, ReplayError> {
        let (property, end) = (trace.violated.name, self.now + TICK);
        let expect = |that: &str, profile: &str, violates: &str| Expect {
            that: that.into(),
            under: vec![profile.into()],
            when: Some(Duration::from_millis(end)),
            violates: Some(violates.into()),
            ..Expect::default()
        };
        let violated = Expect {
            log_ends: Some(log_ends.iter().map(|&offset| offset.into()).collect()),
            ..expect(
                &format!(
                    "{COUNTEREXAMPLE_MARK}{property} is violated after step {}",
                    trace.steps.len() - 1
                ),
                setup.profile,
                property,
            )
        };
        let holds = setup
            .fixed_in
            .map(|profile| expect(&format!("{property} holds"), profile, "nothing"));
        let mut file = ScenarioFile {
            title: format!("{}: {property} is violated", trace.model),
            duration: Duration::from_millis(end),
            producers: (1..)
                .zip(&self.writes)
                .map(|(number, &at)| producer(number, at))
                .collect(),
            faults: self.timed_faults(end),
            expectations: [violated].into_iter().chain(holds).collect(),
            ..setup.scenario()
        };
        file.expectations.extend(replay(&file.to_toml())?);
        file.faults = needed_faults(&file)?;
        file.about = Some(self.about(trace, &file.faults));
        let mut document = file.to_document();
        let comment = "Only the faults below make a follower fetch or leave the ISR. A fetch returns one record.";
        document.comment("settings/replica.lag.time.max.ms", comment);
        Ok(document.to_string())
    }

    fn about(&self, trace: &Trace, kept: &[Fault]) -> String {
        let starts = self.step_starts.iter();
        let ends = starts.clone().skip(1).map(|step| step.1).chain([self.now]);
        let steps = starts.zip(ends).map(|(&(number, start), end)| {
            let (action, prefix) = (&trace.steps[number].action, format!("step-{number}-"));
            let is_removed = self.faults.iter().any(|fault| fault.step == number)
                && !kept.iter().any(|fault| fault.name.starts_with(&prefix))
                && !self
                    .writes
                    .iter()
                    .any(|at| (start + 2..end + 2).contains(at));
            match is_removed {
                true => format!("In the model, {action} (step {number}).\n\n"),
                false => timed_step(SimDuration::from_millis(end), number, action),
            }
        });
        let (steps, faults_kept) = (String::from_iter(steps), kept.len());
        let relation = match self.faults.len() {
            all if all == faults_kept => format!("takes these steps.{}", self.notes),
            all => format!(
                "reaches the same violation and log end offsets.\nThe steps make {all} faults, which were \
                 shrunk to {faults_kept}. So the cluster may skip or reorder some steps."
            ),
        };
        format!(
            "Property: {}.\n\n\
             Each fault is named after its step of the counterexample. Here a simulated cluster {relation}\n\n\
             {steps}At {}, the property is violated.\n{}\n",
            trace.violated.statement,
            SimDuration::from_millis(self.now + TICK),
            trace.conclusion.join("\n")
        )
    }

    /// Returns the faults with their names and times.
    fn timed_faults(&self, run_end: u64) -> Vec<Fault> {
        let timed = |(
            index,
            ScriptedFault {
                step,
                fault,
                at,
                lasts,
                end,
            },
        ): (usize, &ScriptedFault)| {
            let part = self.faults[..=index]
                .iter()
                .filter(|other| other.step == *step)
                .count();
            let fault = Fault {
                name: format!("step-{step}-{part}"),
                at: Duration::from_millis(*at),
                ..fault.clone()
            };
            let length = lasts.then(|| Duration::from_millis(end.unwrap_or(run_end + TICK) - at));
            match fault.kind {
                FaultKind::Crash | FaultKind::Shutdown | FaultKind::DiskLoss => Fault {
                    restart_after: length,
                    ..fault
                },
                _ => Fault { length, ..fault },
            }
        };
        self.faults.iter().enumerate().map(timed).collect()
    }
}

impl ClusterSetup {
    /// Returns a scenario in which nothing happens without a fault.
    fn scenario(&self) -> ScenarioFile {
        let profiles = [self.profile].into_iter().chain(self.fixed_in);
        let broker = |id| Broker {
            id,
            fetches: Some(Vec::new()),
            startup_time: Some(SimDuration::from_millis(TICK).into()),
            ..Broker::default()
        };
        ScenarioFile {
            sample_every: Some(Duration::from_millis(TICK)),
            compare: profiles.map(|name| (*name).into()).collect(),
            expectations_scope: Some(ExpectationScope::AsWritten),
            defects: self
                .defect
                .iter()
                .map(|name| Named(name.parse().expect("a built-in defect")))
                .collect(),
            settings: Some(Settings {
                replica_lag_time_max_ms: Some(Millis(3_600_000)),
                replica_fetch_max_bytes: Some(Bytes(RECORD_BYTES)),
                replica_fetch_wait_max_ms: Some(Millis(0)),
                replica_fetch_backoff_ms: Some(Millis(10)),
                replica_high_watermark_checkpoint_interval_ms: Some(Millis(TICK / 2)),
                auto_leader_rebalance_enable: Some(false),
                unclean_leader_election_enable: Some(false),
                ..Settings::default()
            }),
            brokers: (1..=self.brokers as i32).map(broker).collect(),
            topics: vec![Topic {
                name: "orders".into(),
                start: Some(TopicStart::Elected),
                replicas: vec![self.replicas.iter().map(|&id| id.into()).collect()],
                min_insync_replicas: Some(self.min_isr),
                ..Topic::default()
            }],
            ..ScenarioFile::default()
        }
    }
}

/// Returns a producer that sends one record, and never retries or times out.
fn producer(number: usize, at: u64) -> Producer {
    let times = Some(vec![Duration::from_millis(at)]);
    Producer {
        name: format!("app-{number}"),
        acks: Some(Named(Acks::All)),
        record_bytes: Some(Bytes(RECORD_BYTES)),
        enable_idempotence: Some(false),
        retries: Some(0),
        request_timeout_ms: Some(Millis(600_000)),
        delivery_timeout_ms: Some(Millis(1_200_000)),
        arrivals: Some(Arrivals {
            kind: Some(ArrivalKind::Recorded),
            times,
            ..Arrivals::default()
        }),
        ..Producer::default()
    }
}

/// A step of a counterexample, and the states around it.
pub(crate) struct Transition<S, A> {
    pub number: usize,
    pub action: A,
    pub before: S,
    pub after: S,
}

/// Calls `save` with the steps in their original order. If that fails, it retries with one step
/// moved, in each order that leads the model to the same final state. This is needed because a
/// model can postpone steps that Kafka takes immediately, such as raising the high watermark.
pub(crate) fn in_some_order<M: Compact>(
    model: &M,
    path: &[PathStep<M::State, M::Action>],
    save: impl Fn(&[Transition<M::State, M::Action>]) -> Result<String, ReplayError>,
) -> Result<String, ReplayError> {
    let run_in_order = |order: Vec<usize>| {
        let (mut state, mut steps) = (path[0].state, Vec::new());
        for number in order {
            let (action, before) = (path[number].action?, state);
            state = model.next_state(&before, action)?;
            steps.push(Transition {
                number,
                action,
                before,
                after: state,
            });
        }
        (state == path[path.len() - 1].state).then_some(steps)
    };
    let order: Vec<usize> = (1..path.len()).collect();
    let moved = |(from, to)| {
        let mut order = order.clone();
        let number = order.remove(from);
        order.insert(to, number);
        save(&run_in_order(order)?).ok()
    };
    let mut moves = (0..order.len()).flat_map(|from| (0..path.len() - 1).map(move |to| (from, to)));
    let steps = run_in_order(order.clone()).ok_or(ReplayError::InvalidTrace)?;
    save(&steps).or_else(|error| moves.find_map(moved).ok_or(error))
}

/// Shrinks the faults of a scenario. Its findings stay the same under each profile, both with and
/// without its defect switch. So its expectations still hold, and the switch is still the reason.
fn needed_faults(file: &ScenarioFile) -> Result<Vec<Fault>, ReplayError> {
    let all_findings = |scenario: &Scenario| {
        let profiles = scenario.variants().iter();
        Vec::from_iter(profiles.map(|profile| findings(scenario, profile).ok()))
    };
    let without_switch = |scenario: &Scenario| {
        let mut file = scenario.file().clone();
        file.defects.pop()?;
        Some(all_findings(&scenario.with_file(file).ok()?))
    };
    let original =
        Scenario::from_values(file.clone(), "counterexample").map_err(ReplayError::simulation)?;
    let (with, without) = (all_findings(&original), without_switch(&original));
    let shrunk = remove_faults(original, |candidate| {
        all_findings(candidate) == with && without_switch(candidate) == without
    });
    Ok(shrunk.file().faults.clone())
}

/// Runs a scenario under each of its profiles, and fails at the first unmet expectation. Returns an
/// expectation for each property that a run violates, so that `isrlab replay` accepts the
/// violation.
fn replay(text: &str) -> Result<Vec<Expect>, ReplayError> {
    let mut expected = Vec::new();
    let scenario = Scenario::parse(text, "counterexample").map_err(ReplayError::simulation)?;
    let options = RunOptions {
        sample_every: Some(scenario.sample_every()),
    };
    for profile in scenario.variants() {
        let spec = scenario
            .cluster_spec(profile)
            .map_err(ReplayError::simulation)?;
        let mut cluster =
            Simulation::new(&spec, scenario.seed()).map_err(ReplayError::simulation)?;
        let mut observer = ExpectationObserver::new(&scenario, profile);
        let (_, summary) = cluster
            .run(&options, &mut observer, &mut |_| true)
            .map_err(ReplayError::simulation)?;
        if let Some(failed) = scenario
            .evaluate(profile, &observer, &summary)
            .iter()
            .find(|verdict| !verdict.held)
        {
            return Err(ReplayError::Diverged {
                expected: failed.wanted.clone(),
                got: failed.got.clone(),
            });
        }
        let names: BTreeSet<_> = summary
            .history
            .violations
            .iter()
            .map(|violation| violation.property.name())
            .collect();
        expected.extend(names.into_iter().map(|name| Expect {
            that: format!("the run violates {name}"),
            under: vec![profile.name.into()],
            violates: Some(name.into()),
            ..Expect::default()
        }));
    }
    Ok(expected)
}
