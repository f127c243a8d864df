//! Exports a counterexample as a timed scenario, with about one fault for each step.
//!
//! The simulator has its own timers and latencies, so it may take another path. A scenario is only
//! returned if its run violates the same property.
//!
//! A delayed message becomes a *hold*: a fault that keeps one message back until the step that delivers it.
//! No heartbeat or timeout is due before the last step, unless a step asks for it.

use std::error::Error;

use isrlab_checker::retrace;
use isrlab_checker::trace::{COMMAND_MARK, PathStep, Trace};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::Body;
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::file::{BrokerRef, Duration, Expect, Fault, FaultKind, ScenarioFile};
use isrlab_scenarios::{COUNTEREXAMPLE_MARK, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::NoObserver;
use isrlab_sim::spec::MessageKind;
use isrlab_sim::summary::PropertyHistory;
use isrlab_sim::{RunOptions, Simulation};
use itertools::Itertools;

use super::model::{Action, ClusterModel};
use super::properties::NOTHING_IS_LOST;
use super::step::{ClusterStep, brokers_of, number};
use super::world::{InFlightMessage, Moment, State};
use crate::replay::{ReplayError, timed_step};

/// The time between two steps. All times here are in milliseconds.
const TICK_MS: u64 = 100;
/// The wait and the backoff of fetches. They rarely end before a step asks for that.
const FETCH_WAIT_MS: u64 = 3_000;
/// A hold takes the first message of its kind, but a step can have several. So holds are tried
/// with each start up to this long after their step.
const HOLD_OFFSET_MAX_MS: u64 = 8;
/// Sessions and lag timeouts last this many heartbeat intervals, so they do not expire between two heartbeats.
const HEARTBEATS_PER_TIMEOUT: u64 = 3;
/// The shortest `replica.lag.time.max.ms`. It is Kafka's default, and far above [`FETCH_WAIT_MS`].
const LAG_TIME_MIN_MS: u64 = 30_000;
/// The run continues for this many lag timeouts after the last step, which gives the cluster time to recover.
const LAG_TIMES_AFTER_STEPS: u64 = 3;

impl ClusterModel {
    /// Converts a counterexample of this model into the text of a scenario file.
    pub(super) fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        for hold_offset_ms in 0..=HOLD_OFFSET_MAX_MS {
            let timeline = Timeline::new(self, trace, &path, hold_offset_ms);
            if let Some(file) = timeline
                .confirmed(self, trace)
                .map_err(ReplayError::Simulation)?
            {
                return file
                    .to_toml()
                    .map_err(|error| ReplayError::Simulation(error.into()));
            }
        }
        Err(ReplayError::Unsupported(
            "a timed run of these steps does not show the violation; --out DIR saves the \
             counterexample with a command that repeats it",
        ))
    }
}

/// A fault of the scenario, whose length may not be known yet.
struct PlannedFault {
    fault: Fault,
    /// The step that will end the fault. `None` if the fault has ended, or has no length.
    ended_by: Option<ClusterStep>,
}

/// The faults and writes that imitate a counterexample, each with its time.
#[derive(Default)]
struct Timeline {
    /// The time of the next step, or the end of the timeline once it has all steps.
    now_ms: u64,
    faults: Vec<PlannedFault>,
    write_times_ms: Vec<u64>,
    /// A paragraph for each step, for the description of the scenario.
    about: String,
}

impl Timeline {
    /// Plans all steps of a counterexample. `trace` has their texts, and `path` has their states and actions.
    fn new(
        model: &ClusterModel,
        trace: &Trace,
        path: &[PathStep<State, Action>],
        hold_offset_ms: u64,
    ) -> Self {
        let mut timeline = Timeline {
            now_ms: TICK_MS,
            ..Timeline::default()
        };

        let actions = path.iter().filter_map(|step| step.action.as_ref());
        for ((before, action), step) in path.iter().zip(actions).zip(&trace.steps[1..]) {
            timeline.about += &timed_step(
                SimDuration::from_millis(timeline.now_ms),
                Some(step.number),
                &step.action,
            );
            for moment in model.moments(&before.state, action) {
                if let Moment::Delayed(envelope) = moment {
                    timeline.hold(&envelope, hold_offset_ms);
                }
            }
            timeline.take(model, action.step);
        }

        timeline.now_ms += TICK_MS;
        // Faults that no step has ended last until here.
        timeline.end(|_| true);
        timeline
    }

    /// Adds a fault that starts now, and returns it so that the caller can set further keys.
    fn add(
        &mut self,
        kind: FaultKind,
        broker: Option<BrokerIndex>,
        ended_by: Option<ClusterStep>,
    ) -> &mut Fault {
        let fault = Fault {
            name: format!("{}-{}", kind.name(), self.faults.len() + 1),
            kind,
            at: Duration::from_millis(self.now_ms),
            broker: broker.map(|id| BrokerRef::Id(number(id).into())),
            ..Fault::default()
        };
        &mut self.faults.push_mut(PlannedFault { fault, ended_by }).fault
    }

    /// Ends each earlier fault whose ending step matches `is_taken`.
    fn end(&mut self, is_taken: impl Fn(ClusterStep) -> bool) {
        let now = SimDuration::from_millis(self.now_ms);
        for PlannedFault { fault, ended_by } in &mut self.faults {
            let start = fault.at.0;
            if start >= now {
                continue;
            }
            match ended_by.take_if(|step| is_taken(*step)) {
                Some(ClusterStep::Start(_)) => fault.restart_after = Some((now - start).into()),
                Some(_) => fault.length = Some((now - start).into()),
                None => {}
            }
        }
    }

    /// Moves the latest restart of a broker to now. With ZooKeeper, a start that was refused would leave it down.
    fn postpone_restart(&mut self, broker: BrokerIndex) {
        let now = SimDuration::from_millis(self.now_ms);
        let broker = Some(BrokerRef::Id(number(broker).into()));
        let mut faults = self.faults.iter_mut().map(|planned| &mut planned.fault);
        let stop = faults.rfind(|fault| fault.broker == broker && fault.restart_after.is_some());
        if let Some(stop) = stop {
            stop.restart_after = Some((now - stop.at.0).into());
        }
    }

    /// Delays a message until the step that delivers it. The hold starts `offset_ms` after the current step.
    fn hold(&mut self, envelope: &InFlightMessage, offset_ms: u64) {
        let lane = envelope.lane;
        let message = match envelope.message.body {
            Body::Offsets(_) => Some(MessageKind::OffsetForLeaderEpoch),
            Body::OffsetsResponse(_) => Some(MessageKind::OffsetForLeaderEpochResponse),
            // In a scenario, the other messages have the name of their lane, if they have a name at all.
            _ => lane.kind().name().parse().ok(),
        };

        let delivery = Some(ClusterStep::Deliver(lane));
        if message.is_some() {
            let fault = self.add(FaultKind::Hold, Some(lane.client), delivery);
            fault.message = message;
            fault.at.0 += SimDuration::from_millis(offset_ms);
        } else {
            // A hold cannot name this message, so all metadata of the broker is delayed instead.
            self.add(FaultKind::MetadataDelay, Some(lane.client), delivery);
        }
    }

    /// Adds the fault, write or wait that stands for a step, and advances the time.
    fn take(&mut self, model: &ClusterModel, step: ClusterStep) {
        use FaultKind::*;
        self.end(|awaited| awaited == step);

        let node = step.node();
        let id = |broker| i32::from(number(broker));
        let start = node.map(ClusterStep::Start);
        match step {
            ClusterStep::Produce(..) => {
                // The producer must know the leader before it writes.
                self.add(MetadataRefresh, node, None);
                self.write_times_ms.push(self.now_ms + 1);
            }
            ClusterStep::Fence(broker) | ClusterStep::Expire(broker) => {
                _ = self.add(SessionExpiry, Some(broker), None)
            }
            ClusterStep::Crash(_) => _ = self.add(Crash, node, start),
            ClusterStep::LoseDisk(_) => _ = self.add(DiskLoss, node, start),
            ClusterStep::ShutDown(_) => _ = self.add(Shutdown, node, start),
            ClusterStep::LagTimeout { follower, .. } => {
                self.add(LagTimeout, node, None).follower = Some(id(follower))
            }
            ClusterStep::Elect(leader) => self.add(Election, None, None).leader = Some(id(leader)),
            ClusterStep::Reassign(target) => {
                self.add(Reassignment, None, None).replicas =
                    Some(brokers_of(target).into_iter().map(id).collect())
            }
            ClusterStep::Cancel => _ = self.add(CancelReassignment, None, None),
            ClusterStep::MinIsr(value) => {
                self.add(MinIsrChange, None, None).min_insync_replicas = Some(value.into())
            }
            ClusterStep::Timer(_, BrokerTimer::Heartbeat(_)) => _ = self.add(Heartbeat, node, None),
            ClusterStep::Timer(broker, BrokerTimer::Register)
                if model.bounds.profile.controller.has_zookeeper() =>
            {
                self.postpone_restart(broker);
            }
            ClusterStep::ProposalTimeout(_) => {
                let settings = &model.handlers.config.settings;
                self.now_ms += settings.controller_socket_timeout.as_millis();
            }
            // No fault fires the other timers, so the timeline allows for one fetch wait and one backoff.
            ClusterStep::Timer(..) => self.now_ms += 2 * FETCH_WAIT_MS,
            // These steps only end an earlier fault.
            ClusterStep::Deliver(_) | ClusterStep::Start(_) => {}
        }
        self.now_ms += TICK_MS;
    }

    /// Returns the scenario without faults. No heartbeat or timeout comes before the last step.
    fn cluster(&self, model: &ClusterModel) -> String {
        let bounds = &model.bounds;
        let heartbeat = self.now_ms + TICK_MS;
        let session = HEARTBEATS_PER_TIMEOUT * heartbeat;
        let lag_time = session.max(LAG_TIME_MIN_MS);
        let sessions = if bounds.profile.controller.has_zookeeper() {
            format!(
                "'zookeeper.session.timeout.ms' = {session}\n'controller.partition.time' = '0s'"
            )
        } else {
            format!(
                "'broker.session.timeout.ms' = {session}\n'broker.heartbeat.interval.ms' = {heartbeat}"
            )
        };

        format!(
            "title = 'counterexample'\n\
             duration = '{duration}ms'\n\
             'sample.every' = '{TICK_MS}ms'\n\
             compare = ['{profile}']\n\
             'timer.phases' = 'fixed'\n\
             'controller.active' = 'controller'\n\
             [settings]\n\
             {sessions}\n\
             'min.insync.replicas' = {min_isr}\n\
             'unclean.leader.election.enable' = false\n\
             'replica.lag.time.max.ms' = {lag_time}\n\
             'replica.fetch.max.bytes' = 100\n\
             'replica.fetch.wait.max.ms' = {FETCH_WAIT_MS}\n\
             'replica.fetch.backoff.ms' = {FETCH_WAIT_MS}\n\
             'metadata.time' = '0s'\n\
             'metadata.partition.time' = '0s'\n\
             'wake.time' = '0s'\n\
             [[topic]]\n\
             name = 'orders'\n\
             replicas = {replicas:?}\n\
             {brokers}{producers}",
            duration = self.now_ms + LAG_TIMES_AFTER_STEPS * lag_time,
            profile = bounds.profile.name(),
            min_isr = bounds.min_isr,
            replicas = (1..=bounds.replicas).collect::<Vec<_>>(),
            brokers = self.broker_tables(bounds.brokers),
            producers = self.producer_tables(),
        )
    }

    /// Returns the TOML of brokers that restart within one tick, and send their first heartbeat after the last step.
    fn broker_tables(&self, count: u8) -> String {
        let mut tables = String::new();
        for id in 1..=count {
            tables += &format!(
                "[[broker]]\n\
                 id = {id}\n\
                 'heartbeat.phase' = '{}ms'\n\
                 'startup.time' = '1ms'\n\
                 'recovery.time' = '1ms'\n",
                self.now_ms
            );
        }
        tables
    }

    /// Returns the TOML of one producer for each record. As in the model, a record fills a fetch and is not retried.
    fn producer_tables(&self) -> String {
        let mut tables = String::new();
        for (number, at) in (1..).zip(&self.write_times_ms) {
            tables += &format!(
                "[[producer]]\n\
                 name = 'app-{number}'\n\
                 arrivals = {{ kind = 'recorded', times = ['{at}ms'] }}\n\
                 'record.bytes' = 100\n\
                 acks = 'all'\n\
                 'enable.idempotence' = false\n\
                 retries = 0\n\
                 'linger.ms' = 0\n"
            );
        }
        tables
    }

    /// Returns the file of `base` with the faults and defects, and with texts about the violation of `property`.
    fn with_faults(
        &self,
        base: &Scenario,
        model: &ClusterModel,
        trace: &Trace,
        property: &str,
    ) -> ScenarioFile {
        let mut conclusion = trace
            .conclusion
            .iter()
            .filter(|sentence| !sentence.starts_with(COMMAND_MARK));
        ScenarioFile {
            title: format!("{}: {property} is violated", trace.model),
            seed: Some(Scenario::DEFAULT_SEED),
            about: Some(format!(
                "These are the steps of the model. The timed run violates the same property, \
                 but may differ in detail.\n\n{}{}\n",
                self.about,
                conclusion.join("\n")
            )),
            defects: model.bounds.defects.to_vec(),
            fixed: model.bounds.fixed.to_vec(),
            faults: self
                .faults
                .iter()
                .map(|planned| planned.fault.clone())
                .collect(),
            ..base.file().clone()
        }
    }

    /// Runs the scenario. Returns it, with an expectation for each violation, if it shows that of `trace`.
    fn confirmed(
        &self,
        model: &ClusterModel,
        trace: &Trace,
    ) -> Result<Option<ScenarioFile>, Box<dyn Error + Send + Sync>> {
        // A timed run reports an allowed loss under the name of the guarantee.
        let property = match trace.violated.name.as_str() {
            NOTHING_IS_LOST => Property::CommittedIsKept.name(),
            name => name,
        };

        let base = Scenario::parse(&self.cluster(model), "counterexample")?;
        let mut file = self.with_faults(&base, model, trace, property);

        // A run checks some properties only at its sampling times. Those must be violated right after the last step.
        let is_sampled = PropertyHistory::NAMES.contains(&trace.violated.name.as_str());
        let end_ms = self.now_ms - TICK_MS;
        let expect = |that, name: &str, at| Expect {
            that,
            violates: Some(name.into()),
            at,
            ..Expect::default()
        };
        let marked = format!("{COUNTEREXAMPLE_MARK}{property} is violated");
        if is_sampled {
            file.expectations.push(expect(
                marked,
                property,
                Some(Duration::from_millis(end_ms)),
            ));
        }

        let scenario = base.with_file(file.clone())?;
        let spec = scenario.cluster_spec(&scenario.profiles()[0])?;
        let options = RunOptions {
            sample_every: Some(scenario.sample_every()),
        };
        let (_, summary) =
            Simulation::new(&spec, scenario.seed())?
                .run(&options, &mut NoObserver, &mut |_| true)?;

        let violated = summary
            .history
            .violations
            .iter()
            .map(|violation| violation.property.name())
            .unique()
            .collect_vec();
        file.expectations.extend(
            violated
                .iter()
                .map(|name| expect(format!("the run violates {name}"), name, None)),
        );

        let shown = if is_sampled {
            // The scenario has only one partition.
            summary.properties[0].violated_at(SimTime::from_millis(end_ms))
        } else {
            &violated
        };
        Ok(shown.contains(&property).then_some(file))
    }
}
