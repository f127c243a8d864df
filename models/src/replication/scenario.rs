//! Converts a counterexample into a scenario in which a cluster of the variant's Kafka version takes the same steps.
//!
//! A [`Script`] is the timed list of faults and writes. It takes broker ids, which are replica
//! indexes plus 1.

use isrlab_checker::trace::Trace;
use isrlab_checker::{Word, retrace};
use isrlab_scenarios::file::{FailoverCause, Fault, FaultKind};
use isrlab_sim::protocol::FollowerTruncation;

use super::action::Action;
use super::model::Replication;
use super::variant::Variant;
use super::view::View;
use crate::bit_set::indexes;
use crate::script::{ClusterSetup, Replay, ReplayError, Script, broker_fault, in_some_order};

/// A crashed broker's ZooKeeper session of 6 s survives at least this long.
const SESSION_LASTS_MS: u64 = 3_600;
/// After this much more time, the session has expired.
const SESSION_ENDS_MS: u64 = 5_200;
/// The time allowed for a restarted broker to start before the controller resumes.
const STARTUP_MS: u64 = 200;

struct Step<'a> {
    number: usize,
    action: Action,
    before: View<'a>,
    after: View<'a>,
}

impl Step<'_> {
    fn truncates(&self, replica: u8) -> bool {
        let end = |view: &View<'_>| view.replica(replica).end_offset;
        end(&self.after) < end(&self.before)
    }

    /// Returns the epoch of the request if a follower truncates although its leader stays the same.
    /// Kafka truncates only when the leader changes, so the scenario needs an extra election.
    fn needs_other_leader(&self) -> Option<usize> {
        let Action::BecomeFollower { replica, epoch } = self.action else {
            return None;
        };
        let leader = |view: &View<'_>| view.replica(replica).leader;
        (self.truncates(replica) && leader(&self.before) == leader(&self.after))
            .then_some(epoch.into())
    }
}

impl<W: Word> Replay for Replication<W> {
    fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let (profile, defect) = match Variant::ALL
            .into_iter()
            .find(|variant| variant.name() == self.name)
        {
            Some(Variant::TruncateToHw) => ("kafka-0.10.2", None),
            Some(Variant::Kip101) => ("kafka-1.1", None),
            Some(Variant::Kip279) => ("kafka-2.0", None),
            Some(draft @ Variant::Kip320FirstTry) => ("kafka-2.0.1", Some(draft.name())),
            Some(Variant::Kip320) => ("kafka-2.1", None),
            None => return Err(ReplayError::NoProfile(self.name.clone())),
        };
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        let last = self.view(path[path.len() - 1].state);
        let mut replicas: Vec<u8> = (1..=last.count as u8).collect();
        replicas.sort_by_key(|&id| {
            last.requests()
                .first()
                .is_none_or(|first| first.leader != id)
        });
        let log_ends: Vec<u32> = replicas
            .iter()
            .map(|&id| last.replicas()[usize::from(id) - 1].end_offset)
            .collect();
        let setup = ClusterSetup {
            profile,
            defect,
            fixed_in: None,
            brokers: last.count as u32,
            replicas,
            min_isr: 1,
        };
        in_some_order(self, &path, |steps| {
            let steps = steps.iter().map(|step| Step {
                number: step.number,
                action: step.action,
                before: self.view(step.before),
                after: self.view(step.after),
            });
            let steps: Vec<Step<'_>> = steps.collect();
            let write_scenario = |postponed| {
                let mut writer = Writer {
                    script: Script::default(),
                    asks_leader: self.rules.truncation != FollowerTruncation::ToHighWatermark,
                    detours: steps.iter().filter_map(Step::needs_other_leader).collect(),
                    obstacle: None,
                    postponed,
                };
                steps.iter().for_each(|step| writer.add_step(step));
                writer
                    .script
                    .confirmed(&setup, trace, &log_ends)
                    .map_err(|error| writer.obstacle.unwrap_or(error))
            };
            write_scenario(None)
                .or_else(|error| write_scenario(Some(Vec::new())).map_err(|_| error))
        })
    }
}

/// Returns the number of the controller's decision that starts an epoch. The preceding number is
/// reserved for a detour: an extra election that moves leadership away before it moves back.
fn decision(epoch: usize) -> usize {
    2 * epoch + 1
}

/// Translates the steps of a counterexample into a [`Script`].
struct Writer {
    script: Script,
    /// Whether a follower asks the leader where to truncate (KIP-101 and later).
    asks_leader: bool,
    /// Epochs before which leadership must move away and back.
    detours: Vec<usize>,
    /// The first step that Kafka cannot take in this order.
    obstacle: Option<ReplayError>,
    /// Followers that leave the ISR only when the high watermark has to rise. `None` removes them immediately.
    postponed: Option<Vec<u8>>,
}

impl Writer {
    fn add_step(&mut self, step: &Step<'_>) {
        let script = &mut self.script;
        script.begin_step(step.number);
        match step.action {
            // The cluster starts with this leader.
            Action::ElectLeader { .. } if step.before.quorum_epoch == 0 => {}
            Action::ElectLeader { leader } => {
                self.hold(&step.before, decision(step.before.requests().len()));
                self.elect(u32::from(leader) + 1);
            }
            Action::ControllerShrinkIsr { replica } => self.remove(replica + 1, step),
            Action::BecomeLeader { replica, epoch } => {
                script.learn(replica + 1, decision(epoch.into()))
            }
            Action::BecomeFollower { replica, epoch } => self.follow(replica, epoch.into(), step),
            Action::Write { leader } => script.write(leader + 1),
            Action::Fetch { follower, .. } | Action::Truncate { follower, .. } => {
                script.fetch(follower + 1)
            }
            Action::RaiseHighWatermark { leader } => {
                for follower in self.postponed.iter_mut().flat_map(std::mem::take) {
                    script.time_out(leader + 1, follower);
                }
                let followers = step.after.replica(leader).isr & !(1 << leader);
                indexes(followers).for_each(|follower| script.report_offset(follower as u8 + 1));
            }
            Action::LeaderShrinkIsr { leader, replica } => {
                match &mut self.postponed {
                    // An ISR check also removes a member that has joined without catching up.
                    Some(postponed) => {
                        script.note("the follower leaves the ISR later, when the high watermark has to rise.");
                        postponed.push(replica + 1);
                    }
                    None => script.time_out(leader + 1, replica + 1),
                }
            }
            Action::LeaderExpandIsr { replica, .. } => script.report_offset(replica + 1),
            // Simulated brokers write a checkpoint between any two steps.
            Action::Checkpoint { .. } => {}
            Action::Crash { replica } => self.crash(replica, &step.after),
        }
    }

    /// Withholds the controller's next decision from every broker.
    fn hold(&mut self, view: &View<'_>, decision: usize) {
        (1..=view.count as u8).for_each(|broker| self.script.hold(broker, decision));
    }

    fn elect(&mut self, leader: u32) {
        self.script.fault(Fault {
            kind: FaultKind::Election,
            leader: Some(leader as i32),
            ..Fault::default()
        });
    }

    /// Makes the controller remove `broker` (a broker id) from the ISR.
    fn remove(&mut self, broker: u8, Step { before, after, .. }: &Step<'_>) {
        let epoch = before.requests().len();
        let has_detour = self.detours.contains(&epoch);
        if has_detour {
            self.script.note(
                "Kafka truncates only for another leader, so leadership moves away and back first.",
            );
            self.hold(before, decision(epoch) - 1);
            self.elect(broker.into());
        }
        self.hold(before, decision(epoch));
        if has_detour {
            self.elect(after.quorum_leader);
        }
        self.script
            .fault(broker_fault(FaultKind::IsrRemoval, broker));
    }

    /// Delivers the request of `epoch` to `replica` (an index), which becomes a follower.
    fn follow(&mut self, replica: u8, epoch: usize, step: &Step<'_>) {
        let (follower, leader) = (replica + 1, step.after.requests()[epoch].leader);
        if step.needs_other_leader().is_some() {
            self.script.note(&format!(
                "replica {follower} first learns of the leader before."
            ));
            self.script.learn(follower, decision(epoch) - 1);
        }
        if self.asks_leader
            && step.truncates(replica)
            && !step.before.presumes_leadership(usize::from(leader) - 1)
        {
            self.script.note(&format!(
                "only a leader says where to truncate, so replica {leader} gets the request first."
            ));
            self.script.learn(leader, decision(epoch));
            self.obstacle.get_or_insert(ReplayError::NotLeader {
                step: self.script.step,
                follower,
                leader,
            });
        }
        self.script.learn(follower, decision(epoch));
    }

    fn crash(&mut self, replica: u8, after: &View<'_>) {
        let (script, broker) = (&mut self.script, replica + 1);
        script.note("the controller pauses during the restart, so the replica stays in the ISR.");
        script.hold(replica + 1, decision(after.requests().len()) - 1);
        let crash = script.begin(broker_fault(FaultKind::Crash, broker));
        if after.replica(replica).high_watermark == 0 {
            script.fault(broker_fault(FaultKind::DeleteCheckpoints, broker));
        }
        script.now += SESSION_LASTS_MS;
        let pause = script.begin(Fault {
            kind: FaultKind::ControllerFailover,
            how: Some(FailoverCause::Pause),
            ..Fault::default()
        });
        script.now += SESSION_ENDS_MS;
        script.end(crash);
        script.now += STARTUP_MS;
        script.end(pause);
    }
}
