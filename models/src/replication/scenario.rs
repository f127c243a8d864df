//! A counterexample as a scenario: a simulated cluster of the variant's version goes the same way.
//!
//! The steps happen in the same order, 100 ms apart. Faults decide who is elected and when each broker
//! learns of it; followers fetch at given times.

use std::fmt::Write;

use super::action::Action;
use super::claims::{NO_DIVERGENCE, STRONG_ISR, WEAK_ISR};
use super::constants::Constants;
use super::model::{Replication, State};
use super::steps::members;
use super::variant::Variant;
use super::view::View;
use crate::checker::{Described, Word, retrace};
use crate::trace::{Moment, Trace};

/// From one step to the next, microseconds, like all times here.
const STEP: u64 = 100_000;
const SECOND: u64 = 1_000_000;
const LAG_TIME_MAX: u64 = 10 * SECOND;
const ISR_CHECK_PERIOD: u64 = STEP;
/// How long a message takes, at most.
const SOON: u64 = 10_000;

/// The bound in which every counterexample is known to replay; larger ones have steps that these faults
/// do not lead to.
const REPLAYED: Constants = Constants::new(3, 2, 2, 2);

struct Decision {
    at: u64,
    leader: usize,
}

struct Timeline {
    now: u64,
    /// By epoch.
    decisions: Vec<Decision>,
    elections: Vec<(u64, usize)>,
    writes: Vec<u64>,
    /// By replica.
    fetches: Vec<Vec<u64>>,
    /// By replica and epoch: when it takes the request.
    taken: Vec<Vec<Option<u64>>>,
    /// Responses that followers do not get any more.
    stalls: Vec<(u64, usize)>,
    /// Replicas that the controller removes from the ISR. The simulated ones stay, and copy everything.
    copiers: u32,
    /// Leaders that have removed followers since they last raised their high watermark.
    shrinking: u32,
}

impl Timeline {
    fn new(replicas: usize, epochs: usize) -> Self {
        Self {
            now: 2 * STEP,
            decisions: Vec::new(),
            elections: Vec::new(),
            writes: Vec::new(),
            fetches: vec![Vec::new(); replicas],
            taken: vec![vec![None; epochs]; replicas],
            stalls: Vec::new(),
            copiers: 0,
            shrinking: 0,
        }
    }

    fn fetch(&mut self, followers: u32, at: u64) {
        for follower in members(followers) {
            self.fetches[follower].push(at + follower as u64);
        }
    }

    fn decide(&mut self, leader: usize) {
        if !self.decisions.is_empty() {
            self.elections.push((self.now, leader));
        }
        self.decisions.push(Decision { at: self.now, leader });
    }

    fn step(&mut self, action: Action, before: &View<'_>, after: &View<'_>) -> Result<(), String> {
        match action {
            Action::ElectLeader { leader } => self.decide(leader.into()),
            // A follower of the same leader does not truncate in Kafka, so leadership moves away and back.
            Action::ControllerShrinkIsr { replica } => {
                let leader =
                    (after.quorum_leader as usize).checked_sub(1).filter(|_| before.quorum_epoch > 0);
                let leader = leader.ok_or("a scenario cannot leave the partition without a leader")?;
                self.elections.push((self.now, replica.into()));
                self.now += 1_000;
                self.decide(leader);
                self.copiers |= 1 << replica;
            }
            Action::BecomeLeader { replica, epoch } | Action::BecomeFollower { replica, epoch } => {
                self.taken[usize::from(replica)][usize::from(epoch)] = Some(self.now);
            }
            Action::Write { leader } if !before.is_true_leader(leader.into()) => {
                return Err(format!(
                    "producers of a scenario write to the latest leader, not to replica {}, which was deposed",
                    leader + 1
                ));
            }
            Action::Write { .. } => self.writes.push(self.now),
            Action::Fetch { follower, .. } => {
                self.fetch(self.copiers | 1 << follower, self.now);
                // The first one may still go to the former leader.
                self.fetch(self.copiers, self.now + 1_000);
            }
            Action::Truncate { .. } => {}
            Action::Checkpoint { .. } | Action::Crash { .. } => {
                return Err("a counterexample with crashes cannot be saved".to_owned());
            }
            Action::RaiseHighWatermark { leader } => {
                let isr = (after.replicas()[usize::from(leader)].isr | self.copiers) & !(1 << leader);
                if self.shrinking >> leader & 1 == 1 {
                    self.shrinking &= !(1 << leader);
                    // The high watermark rises when the others have left. Who stays must not fetch after
                    // that: it would learn of it.
                    self.fetch(isr, self.now + 2 * SECOND);
                    self.fetch(isr, self.now + 6 * SECOND);
                    self.now += LAG_TIME_MAX + 6 * ISR_CHECK_PERIOD;
                } else {
                    self.fetch(isr, self.now);
                }
            }
            Action::LeaderShrinkIsr { leader, .. } => {
                self.shrinking |= 1 << leader;
                return Ok(());
            }
            Action::LeaderExpandIsr { replica, .. } => {
                self.fetch(1 << replica, self.now);
                self.stalls.push((self.now - 10, replica.into()));
                // The next ISR check removes it, because it has not caught up.
                self.now += SOON;
                return Ok(());
            }
        }
        self.now += STEP;
        Ok(())
    }

    /// A simulated follower can only follow a broker that leads already.
    fn let_leaders_learn_first(&mut self) {
        for copier in members(self.copiers) {
            let times = self.decisions.iter().map(|decision| Some(decision.at));
            self.taken[copier] = times.collect();
        }
        for (epoch, &Decision { at, leader }) in self.decisions.iter().enumerate() {
            let later = self.taken[leader][epoch..].iter().flatten().min();
            let leads_at = later.copied().unwrap_or(at);
            for follower in (0..self.taken.len()).filter(|&follower| follower != leader) {
                if let Some(time) = self.taken[follower][epoch] {
                    self.taken[leader][epoch].get_or_insert(leads_at);
                    self.taken[follower][epoch] = Some(time.max(leads_at + SOON));
                }
            }
        }
    }
}

pub(super) fn scenario<W: Word>(model: &Replication<W>, trace: &Trace) -> Result<String, String> {
    let variant = Variant::ALL.into_iter().find(|variant| variant.name() == model.name);
    let profile = match variant {
        Some(Variant::TruncateToHw) => "kafka-0.10.2",
        Some(Variant::Kip101) => "kafka-1.1",
        Some(Variant::Kip279) => "kafka-2.0",
        Some(Variant::Kip320) => "kafka-2.1",
        Some(Variant::Kip320FirstTry) | None => {
            return Err(format!("no Kafka version was released with the rules of {}", model.name));
        }
    };
    if model.constants != REPLAYED {
        return Err("counterexamples of this check can be saved only with the default bound".to_owned());
    }
    let path = retrace(model, trace).ok_or_else(|| format!("this is no trace of {}", model.title()))?;
    let last = model.view(path[path.len() - 1].state);
    let mut timeline = timeline(model, &path)?;
    if [WEAK_ISR, STRONG_ISR].contains(&trace.violated.name) {
        let member = incomplete_member(&last).ok_or(
            "only a replica that was deposed believes in this ISR, and no metric of the simulator shows that",
        )?;
        timeline.elections.push((timeline.now + STEP, member));
    }
    let mut out = String::new();
    write(&mut out, trace, &timeline, profile).expect("writing to a string does not fail");
    Ok(out)
}

fn timeline<W: Word>(model: &Replication<W>, path: &[Moment<State<W>, Action>]) -> Result<Timeline, String> {
    let last = model.view(path[path.len() - 1].state);
    let mut timeline = Timeline::new(last.count, last.requests().len());
    for pair in path.windows(2) {
        let action = pair[1].action.ok_or("a step of a trace has an action")?;
        timeline.step(action, &model.view(pair[0].state), &model.view(pair[1].state))?;
    }
    timeline.let_leaders_learn_first();
    Ok(timeline)
}

/// A replica that can be elected and lacks a record below the high watermark of a leader.
fn incomplete_member(view: &View<'_>) -> Option<usize> {
    let leaders =
        view.replicas().iter().enumerate().filter(|(replica, _)| view.presumes_leadership(*replica));
    let committed = |log, leader| view.layout.first_records(log, leader);
    leaders.map(|(_, leader)| leader).find_map(|leader| {
        members(view.quorum_isr).find(|&member| {
            let log = view.replicas()[member].log;
            view.quorum_leader as usize != member + 1
                && committed(log, leader.high_watermark) != committed(leader.log, leader.high_watermark)
        })
    })
}

fn write(out: &mut String, trace: &Trace, timeline: &Timeline, profile: &str) -> std::fmt::Result {
    let Timeline { now, decisions, elections, writes, fetches, taken, stalls, .. } = timeline;
    let times = |times: &[u64]| {
        let times: Vec<String> = times.iter().map(|at| format!("\"{at}us\"")).collect();
        format!("[{}]", times.join(", "))
    };
    out.push_str(&trace.scenario_head("Here a simulated cluster goes the same way."));
    writeln!(out, "duration = \"{}us\"\ncompare = [\"{profile}\"]\n", now + 3 * SECOND)?;
    writeln!(out, "[settings]\n\"replica.lag.time.max.ms\" = {}", LAG_TIME_MAX / 1_000)?;
    writeln!(out, "\"isr.check.period\" = \"{ISR_CHECK_PERIOD}us\"\n\"replica.fetch.max.bytes\" = 100")?;
    writeln!(out, "# Each fetch is answered immediately.")?;
    writeln!(out, "\"replica.fetch.wait.max.ms\" = 0\n\"replica.fetch.min.bytes\" = 0\n")?;
    for (replica, fetches) in fetches.iter().enumerate() {
        let mut fetches = fetches.clone();
        fetches.sort_unstable();
        writeln!(out, "[[broker]]\nid = {}\nfetches = {}\n", replica + 1, times(&fetches))?;
    }
    let first = decisions[0].leader;
    let others = (0..fetches.len()).filter(|&replica| replica != first);
    let replicas: Vec<String> = [first].into_iter().chain(others).map(|id| (id + 1).to_string()).collect();
    writeln!(out, "[[topic]]\nname = \"orders\"\nreplicas = [{}]\n", replicas.join(", "))?;
    for (number, at) in writes.iter().enumerate() {
        writeln!(out, "[[producer]]\nname = \"app-{}\"\nacks = \"all\"\n\"record.bytes\" = 100", number + 1)?;
        writeln!(out, "# It learns of a new leader soon.")?;
        writeln!(out, "\"metadata.max.age.ms\" = 5\n\"retry.backoff.ms\" = 5")?;
        writeln!(out, "arrivals = {{ kind = \"recorded\", times = {} }}\n", times(&[*at]))?;
    }
    writeln!(out, "[link.producer]\nlatency = \"0s\"\n")?;
    writeln!(out, "[link.follower]\n\"request.latency\" = \"1us\"\n\"response.latency\" = \"0s\"\n")?;
    for (number, (at, leader)) in elections.iter().enumerate() {
        writeln!(out, "[[fault]]\nname = \"election-{}\"\nkind = \"election\"", number + 1)?;
        writeln!(out, "leader = {}\nat = \"{at}us\"\n", leader + 1)?;
    }
    for (number, (at, follower)) in stalls.iter().enumerate() {
        writeln!(out, "[[fault]]\nname = \"no-response-{}\"\nkind = \"link-stall\"", number + 1)?;
        writeln!(out, "\"client.broker\" = {}\nat = \"{at}us\"\nfor = \"{}us\"\n", follower + 1, now - at)?;
    }
    for (replica, taken) in taken.iter().enumerate() {
        for (epoch, decision) in decisions.iter().enumerate().skip(1) {
            let learns = taken[epoch..].iter().flatten().min().unwrap_or(now);
            // The elections of one decision are 1 ms apart.
            let from = decision.at - 2_000;
            if *learns > decision.at {
                writeln!(out, "[[fault]]\nname = \"late-{}-{epoch}\"\nkind = \"partition\"", replica + 1)?;
                writeln!(out, "from = \"controller\"\nto = {}\n\"both.ways\" = false", replica + 1)?;
                writeln!(out, "at = \"{from}us\"\nfor = \"{}us\"\n", learns - from)?;
            }
        }
    }
    let mut expect = |that: &str, metric: &str| {
        writeln!(out, "[[expect]]\nthat = \"{that}\"\nmetric = \"{metric}\"\n\"at.least\" = 1\n")
    };
    expect("a new leader does not have a committed record", "records_lost")?;
    if trace.violated.name == NO_DIVERGENCE {
        expect(
            "a former leader keeps it, although the new one has another record there",
            "records_diverged",
        )?;
    }
    Ok(())
}
