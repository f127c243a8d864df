//! Writes the steps of a counterexample as a scenario, and confirms that the simulator shows the violation.

use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::RunOptions;

use isrlab_checker::{Compact, StopReason};
use isrlab_checker::trace::{PathStep, Trace};

/// A model whose counterexamples the simulator may be able to replay.
pub trait Replay {
    /// Converts a counterexample of this model into the text of a scenario file.
    ///
    /// # Errors
    /// If the simulator cannot replay it.
    fn scenario(&self, _counterexample: &Trace) -> Result<String, ReplayError> {
        Err(ReplayError::Unsupported("the simulator cannot replay this model"))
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
         leader answers, and replica {leader} does not lead at that time"
    )]
    NotLeader { step: usize, follower: u8, leader: u8 },
    #[error("more than {max} steps in one tick do not fit into 1 ms")]
    TickTooFull { max: u64 },
    /// The search for the counterexample reached a limit.
    #[error("stopped by {0}")]
    Stopped(StopReason),
    #[error("a simulated cluster does not follow this counterexample: expected {expected}; got {got}")]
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

/// Time between two faults in milliseconds, like all times here.
pub(crate) const TICK: u64 = 100;

const SETTINGS: &str = r#"[settings]
# Only the faults below make a follower fetch or leave the ISR. A fetch returns one record.
"replica.lag.time.max.ms" = "1h"
"replica.fetch.max.bytes" = 100
"replica.fetch.wait.max.ms" = 0
"replica.fetch.backoff.ms" = 10
"replica.high.watermark.checkpoint.interval.ms" = 50
"auto.leader.rebalance.enable" = false
"unclean.leader.election.enable" = false
"#;

const PRODUCER: &str = r#"acks = "all"
"record.bytes" = 100
"enable.idempotence" = false
retries = 0
"request.timeout.ms" = "10m"
"delivery.timeout.ms" = "20m"
"#;

/// The cluster that takes the steps.
pub(crate) struct Stage {
    pub profile: &'static str,
    /// Rules of the variant that the profile lacks.
    pub defect: Option<&'static str>,
    /// A version that does not violate the claim after the same steps.
    pub fixed_in: Option<&'static str>,
    pub brokers: u32,
    /// Broker ids, the leader first.
    pub replicas: Vec<u8>,
    pub min_isr: u32,
}

struct Fault {
    step: usize,
    kind: &'static str,
    keys: String,
    at: u64,
    /// The key for its length, if it has one.
    length: Option<&'static str>,
    end: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Script {
    pub now: u64,
    /// The step of the counterexample that new faults are named after.
    pub step: usize,
    faults: Vec<Fault>,
    writes: Vec<u64>,
    /// Metadata delays: the broker, the number of the first decision that is held back, and the fault.
    held: Vec<(u8, usize, usize)>,
    notes: String,
}

impl Script {
    pub fn begin_step(&mut self, number: usize) {
        let previous = std::mem::replace(&mut self.step, number);
        if number < previous {
            self.note(&format!("it comes after step {previous}. The model reaches the same state that way."));
        }
    }

    /// Adds a fault at the next tick, and returns its number.
    pub fn fault(&mut self, kind: &'static str, keys: String) -> usize {
        self.now += TICK;
        self.faults.push(Fault { step: self.step, kind, keys, at: self.now, length: None, end: None });
        self.faults.len() - 1
    }

    /// Adds a fault that lasts until [`Self::end`], or beyond the end of the run.
    pub fn begin(&mut self, kind: &'static str, keys: String, length: &'static str) -> usize {
        let fault = self.fault(kind, keys);
        self.faults[fault].length = Some(length);
        fault
    }

    pub fn end(&mut self, fault: usize) {
        self.now += TICK;
        self.faults[fault].end.get_or_insert(self.now);
    }

    /// Holds back the broker's messages to the controller.
    pub fn cut_off(&mut self, broker: u8) -> usize {
        self.begin("partition", format!("from = {broker}\nto = \"controller\"\n\"both.ways\" = false"), "for")
    }

    /// Keeps the controller's next decision from a broker until [`Self::learn`].
    pub fn hold(&mut self, broker: u8, decision: usize) {
        let fault = self.begin("metadata-delay", format!("broker = {broker}"), "for");
        self.held.push((broker, decision, fault));
    }

    /// Delivers a decision. The broker skips earlier ones.
    pub fn learn(&mut self, broker: u8, decision: usize) {
        self.now += TICK;
        for held in self.held.iter().filter(|held| held.0 == broker && held.1 <= decision) {
            self.faults[held.2].end.get_or_insert(self.now);
        }
    }

    pub fn write(&mut self, leader: u8) {
        self.fault("metadata-refresh", format!("broker = {leader}"));
        self.writes.push(self.now + 1);
    }

    pub fn fetch(&mut self, follower: u8) {
        self.fault("fetch", format!("broker = {follower}"));
    }

    /// The leader learns the follower's offset, and the follower learns nothing.
    pub fn report_offset(&mut self, follower: u8) {
        self.fault("fetch", format!("broker = {follower}\n\"response.lost\" = true"));
    }

    pub fn time_out(&mut self, leader: u8, follower: u8) {
        self.fault("lag-timeout", format!("broker = {leader}\nfollower = {follower}"));
    }

    /// Explains how the scenario differs from the current step.
    pub fn note(&mut self, difference: &str) {
        self.notes += &format!("\nStep {}: {difference}", self.step);
    }

    /// Returns the scenario if its replay violates the claim after the last step, with these log end offsets.
    pub fn confirmed(&self, stage: &Stage, trace: &Trace, log_ends: &[u32]) -> Result<String, ReplayError> {
        let (claim, end) = (trace.violated.name, self.now + TICK);
        let how = "Here a simulated cluster takes these steps. Each fault is named after its step.";
        let mut text = scenario_head(trace, &format!("{how}{}", self.notes))
            + &self.cluster(stage, end)
            + &self.faults(end);
        let expect = |that: &str, profile: &str| {
            format!("\n[[expect]]\nthat = \"{claim} {that}\"\nunder = \"{profile}\"\nwhen = \"{end}ms\"\n")
        };
        text += &expect(&format!("is violated after step {}", trace.steps.len() - 1), stage.profile);
        text += &format!("violates = \"{claim}\"\n\"log.ends\" = {log_ends:?}\n");
        if let Some(profile) = stage.fixed_in {
            text += &(expect("holds", profile) + "violates = \"nothing\"\n");
        }
        let expected = replay(&text)?;
        Ok(text + &expected)
    }

    fn cluster(&self, stage: &Stage, end: u64) -> String {
        let Stage { profile, defect, fixed_in, brokers, replicas, min_isr } = stage;
        let profiles: Vec<_> = [profile].into_iter().chain(fixed_in).collect();
        let mut text =
            format!("duration = \"{end}ms\"\n\"sample.every\" = \"{TICK}ms\"\ncompare = {profiles:?}\n");
        text += "expectations.scope = \"as-written\"\n";
        text.extend(defect.map(|defect| format!("defects = \"{defect}\"\n")));
        text += &format!("\n{SETTINGS}");
        for id in 1..=*brokers {
            text += &format!("\n[[broker]]\nid = {id}\nfetches = []\n\"startup.time\" = \"{TICK}ms\"\n");
        }
        text += &format!("\n[[topic]]\nname = \"orders\"\nstart = \"elected\"\nreplicas = {replicas:?}\n");
        text += &format!("\"min.insync.replicas\" = {min_isr}\n");
        for (number, at) in (1..).zip(&self.writes) {
            text += &format!("\n[[producer]]\nname = \"app-{number}\"\n{PRODUCER}");
            text += &format!("arrivals = {{ kind = \"recorded\", times = [\"{at}ms\"] }}\n");
        }
        text
    }

    fn faults(&self, run_end: u64) -> String {
        let mut text = String::new();
        for (index, Fault { step, kind, keys, at, length, end }) in self.faults.iter().enumerate() {
            let part = self.faults[..=index].iter().filter(|fault| fault.step == *step).count();
            text += &format!(
                "\n[[fault]]\nname = \"step-{step}-{part}\"\nkind = \"{kind}\"\n{keys}\nat = \"{at}ms\"\n"
            );
            text.extend(
                length.map(|key| format!("\"{key}\" = \"{}ms\"\n", end.unwrap_or(run_end + TICK) - at)),
            );
        }
        text
    }
}

/// Returns the title and description of a scenario as TOML. `how` explains how the scenario follows the trace.
fn scenario_head(trace: &Trace, how: &str) -> String {
    let Trace { model, violated, steps, conclusion, .. } = trace;
    let steps = steps[1..].iter().map(|step| format!("{:>2}. {}\n", step.number, step.action));
    let conclusion = conclusion.iter().map(|sentence| format!("{sentence}\n"));
    let text: String = steps.chain(conclusion).collect();
    format!(
        "title = \"{model}: {} is violated\"\n\nabout = \"\"\"\nClaim: {}.\n\nThe counterexample:\n{text}\n{how}\n\"\"\"\n\n",
        violated.name, violated.statement
    )
}

/// A step of a counterexample, and the states around it.
pub(crate) struct Taken<S, A> {
    pub number: usize,
    pub action: A,
    pub before: S,
    pub after: S,
}

/// Saves the steps in their order, or else with one step moved if the model still reaches the same state. A model
/// can put off what Kafka does immediately, such as raising the high watermark.
pub(crate) fn in_some_order<M: Compact>(
    model: &M,
    path: &[PathStep<M::State, M::Action>],
    save: impl Fn(&[Taken<M::State, M::Action>]) -> Result<String, ReplayError>,
) -> Result<String, ReplayError>
where
    M::State: Copy + PartialEq,
    M::Action: Copy + PartialEq,
{
    let take = |order: Vec<usize>| {
        let (mut state, mut steps) = (path[0].state, Vec::new());
        for number in order {
            let (action, before) = (path[number].action?, state);
            state = model.next_state(&before, action)?;
            steps.push(Taken { number, action, before, after: state });
        }
        (state == path[path.len() - 1].state).then_some(steps)
    };
    let order: Vec<usize> = (1..path.len()).collect();
    let moved = |(from, to)| {
        let mut order = order.clone();
        let number = order.remove(from);
        order.insert(to, number);
        save(&take(order)?).ok()
    };
    let mut moves = (0..order.len()).flat_map(|from| (0..path.len() - 1).map(move |to| (from, to)));
    let steps = take(order.clone()).ok_or(ReplayError::InvalidTrace)?;
    save(&steps).or_else(|error| moves.find_map(moved).ok_or(error))
}

/// Runs a scenario under each of its profiles. The error is the first expectation that fails.
///
/// Returns `[[expect]]` tables for the properties that the history of the runs violates.
fn replay(text: &str) -> Result<String, ReplayError> {
    let mut expected = String::new();
    let scenario = Scenario::parse(text, "counterexample").map_err(ReplayError::simulation)?;
    let options = RunOptions { sample_every: Some(scenario.sample_every()) };
    for profile in scenario.variants() {
        let spec = scenario.cluster_spec(profile).map_err(ReplayError::simulation)?;
        let mut cluster = Simulation::new(&spec, scenario.seed()).map_err(ReplayError::simulation)?;
        let mut observer = ExpectationObserver::new(&scenario, profile);
        let (_, summary) =
            cluster.run(&options, &mut observer, &mut |_| true).map_err(|failure| ReplayError::Simulation(failure.to_string().into()))?;
        if let Some(failed) =
            scenario.evaluate(profile, &observer, &summary).iter().find(|verdict| !verdict.held)
        {
            return Err(ReplayError::Diverged { expected: failed.wanted.clone(), got: failed.got.clone() });
        }
        let names: std::collections::BTreeSet<_> =
            summary.history.violations.iter().map(|found| found.property.name()).collect();
        for name in names {
            let profile = profile.name;
            expected += &format!(
                "\n[[expect]]\nthat = \"the run violates {name}\"\nunder = \"{profile}\"\nviolates = \"{name}\"\n"
            );
        }
    }
    Ok(expected)
}
