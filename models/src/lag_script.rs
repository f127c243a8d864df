//! Writes a counterexample of a lag model as a scenario.
//!
//! The simulator's mirror or share group takes the same steps. After each step, an expectation compares it with the
//! model's state.

use isrlab_checker::trace::Trace;
use isrlab_scenarios::COUNTEREXAMPLE_MARK;
use isrlab_scenarios::file::{
    ArrivalKind, Arrivals, Broker, Duration, Expect, ExpectationScope, Link, MaybeKnown,
    MetricName, Millis, Named, NonZeroDuration, Producer, Quantity, ScenarioFile, Topic,
};
use isrlab_sim::engine::SimDuration;

use crate::script::{ReplayError, timed_step};

/// Length of a model's tick. It is the resolution of the brokers' clocks.
const TICK_US: u64 = 1_000;
/// Time between two steps within a tick.
const STEP_INTERVAL_US: u64 = 20;
/// Lags are sampled at each step and halfway between two steps.
const SAMPLE_INTERVAL_US: u64 = STEP_INTERVAL_US / 2;

/// Returns an expectation of this value. `None` expects the value to be unknown.
pub(crate) fn maybe_known(value: Option<impl Into<i64>>) -> Option<MaybeKnown> {
    Some(MaybeKnown(value.map(Into::into)))
}

/// The clock of a scenario, and the appends and expectations so far.
#[derive(Default)]
pub(crate) struct LagScript {
    now_us: u64,
    appends: Vec<Duration>,
    expectations: Vec<Expect>,
    /// A paragraph for each step.
    story: String,
}

impl LagScript {
    /// Advances to the start of the next tick.
    pub fn tick(&mut self) {
        self.now_us = (self.now_us / TICK_US + 1) * TICK_US;
    }

    /// Advances to the next step in this tick, and returns its time.
    pub fn step(&mut self) -> Result<NonZeroDuration, ReplayError> {
        self.now_us += STEP_INTERVAL_US;
        if self.now_us.is_multiple_of(TICK_US) {
            return Err(ReplayError::TickTooFull {
                max: TICK_US / STEP_INTERVAL_US - 1,
            });
        }
        Ok(SimDuration::from_micros(self.now_us).into())
    }

    /// Appends a record to the first topic in the current step.
    pub fn append(&mut self) {
        self.appends
            .push(SimDuration::from_micros(self.now_us).into());
    }

    /// Expects these values after the current step, which `label` describes.
    pub fn expect(&mut self, label: &str, values: Expect) {
        let number = self.expectations.len() + 1;
        self.story += &timed_step(SimDuration::from_micros(self.now_us), number, label);
        let that = format!("step {number}: {label}");
        let when = Some(SimDuration::from_micros(self.now_us + SAMPLE_INTERVAL_US).into());
        self.expectations.push(Expect {
            that,
            when,
            ..values
        });
    }

    /// Returns the scenario's text. `file` has the mirror or the share group, with its steps.
    pub fn finish(
        mut self,
        trace: &Trace,
        profile: &str,
        topics: &[&str],
        file: ScenarioFile,
    ) -> String {
        let Trace {
            model,
            violated,
            conclusion,
            ..
        } = trace;
        let conclusion: String = conclusion
            .iter()
            .map(|sentence| format!("{sentence}.\n"))
            .collect();
        if let Some(last) = self.expectations.last_mut() {
            last.that += &format!("; {COUNTEREXAMPLE_MARK}{} is violated", violated.name);
        }
        let mirror_steps = file.mirrors.iter().map(|mirror| mirror.steps.len());
        let steps = mirror_steps
            .chain(file.share_groups.iter().map(|group| group.steps.len()))
            .sum();
        let count = |that: &str, metric, count: usize| Expect {
            that: that.into(),
            metric: Some(Named(MetricName(metric))),
            equals: Some(Quantity::Integer(count as i64)),
            ..Expect::default()
        };
        let counts = [
            count("every step is taken", "lag_script_steps", steps),
            count("no step is skipped", "lag_script_steps_skipped", 0),
        ];
        let topic = |&name: &&str| Topic {
            name: name.into(),
            replicas: vec![vec![1]],
            ..Topic::default()
        };
        let producer = (!self.appends.is_empty()).then(|| Producer {
            name: "producer".into(),
            topic: Some(topics[0].into()),
            linger_ms: Some(Millis(0)),
            arrivals: Some(Arrivals {
                kind: Some(ArrivalKind::Recorded),
                times: Some(self.appends),
                ..Arrivals::default()
            }),
            ..Producer::default()
        });
        let link = Link {
            latency: Some(SimDuration::ZERO.into()),
            ..Link::default()
        };
        ScenarioFile {
            title: format!("{model}: {} is violated", violated.name),
            about: Some(format!(
                "Property: {}.\n\n\
                 One tick of the model is 1 ms here. Events within a tick are ordered by microseconds.\n\n\
                 {}At {}, the property is violated: {conclusion}",
                violated.statement,
                self.story,
                SimDuration::from_micros(self.now_us + SAMPLE_INTERVAL_US)
            )),
            duration: SimDuration::from_micros(self.now_us + STEP_INTERVAL_US).into(),
            sample_every: Some(SimDuration::from_micros(SAMPLE_INTERVAL_US).into()),
            compare: vec![profile.into()],
            expectations_scope: Some(ExpectationScope::AsWritten),
            brokers: vec![Broker { id: 1, ..Broker::default() }],
            topics: topics.iter().map(topic).collect(),
            producers: producer.into_iter().collect(),
            links: [("producer".to_owned(), link)].into(),
            expectations: counts.into_iter().chain(self.expectations).collect(),
            ..file
        }
        .to_toml()
    }
}
