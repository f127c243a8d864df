//! Writes the steps of a counterexample as a scenario, and confirms that the simulator shows the violation.

use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::RunOptions;

use crate::checker::Compact;
use crate::trace::{PathStep, Trace};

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
    pub fn confirmed(&self, stage: &Stage, trace: &Trace, log_ends: &[u32]) -> Result<String, String> {
        let (claim, end) = (trace.violated.name, self.now + TICK);
        let how = "Here a simulated cluster takes these steps. Each fault is named after its step.";
        let mut text = trace.scenario_head(&format!("{how}{}", self.notes))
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
        let expected = replay(&text)
            .map_err(|error| format!("a simulated cluster does not follow this counterexample: {error}"))?;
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
    save: impl Fn(&[Taken<M::State, M::Action>]) -> Result<String, String>,
) -> Result<String, String>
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
    let steps = take(order.clone()).ok_or("the model does not allow the steps of this counterexample")?;
    save(&steps).or_else(|error| moves.find_map(moved).ok_or(error))
}

/// Runs a scenario under each of its profiles. The error is the first expectation that fails.
///
/// Returns `[[expect]]` tables for the properties that the history of the runs violates.
fn replay(text: &str) -> Result<String, String> {
    let mut expected = String::new();
    let scenario = Scenario::parse(text, "counterexample").map_err(|error| error.to_string())?;
    let options = RunOptions { sample_every: Some(scenario.sample_every()) };
    for profile in scenario.variants() {
        let spec = scenario.cluster_spec(profile).map_err(|error| error.to_string())?;
        let mut cluster = Simulation::new(&spec, scenario.seed()).map_err(|error| error.to_string())?;
        let mut observer = ExpectationObserver::new(&scenario, profile);
        let (_, summary) =
            cluster.run(&options, &mut observer, &mut |_| true).map_err(|error| error.to_string())?;
        if let Some(failed) =
            scenario.evaluate(profile, &observer, &summary).iter().find(|verdict| !verdict.held)
        {
            return Err(format!("expected {}; got {}", failed.wanted, failed.got));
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
