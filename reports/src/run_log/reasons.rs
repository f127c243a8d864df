//! Finds the reasons why producers could not write to a partition during an outage. Times are nanoseconds.
//!
//! Each function in [`RULES`] looks for one kind of [`Reason`], and records in an [`Analysis`] how much of the outage
//! that reason explains. For example, a leader is paused for 14 s, and the next election takes 0.5 s. The pause
//! explains more than half of the outage, so it is the main reason.
//!
//! The rules are heuristics. Their limits are a compromise between missing a reason and blaming a coincidence.

use std::ops::Range;

use isrlab_protocol::client::Shortage;
use isrlab_protocol::{Acks, ProduceError, Profile};
use isrlab_sim::event::BrokerChangeKind::{Resumed, Unfenced};
use isrlab_sim::event::Unavailability::{self, *};
use isrlab_sim::event::{Change, QuorumState, Resource, Scope};
use isrlab_sim::history::Outage;
use isrlab_sim::spec::{BrokerFault, FailoverCause, FaultEffect, Node, ProducerSpec, ThrottleSide};
use isrlab_sim::summary::{HwPause, WaitEnd};
use itertools::{Itertools, chain, izip};

use super::episode::{Impact, Reason};
use super::facts::{PartitionFacts, touches};
use super::partition::{Occurrence, WriteOutage};
use super::periods::Periods;
use crate::human::{counted, listed};

/// The maximum number of producers that a reason names.
const NAMES_MAX: usize = 3;
/// A reason is listed if it explains more than the outage's length divided by this number, or more than half of
/// `outage.threshold`.
const NOTABLE_DIVISOR: u64 = 4;

/// The rules, in the order in which they run. Once a rule has [taken](Analysis::take) a period of the outage, later
/// rules do not explain that period again.
const RULES: &[fn(&PartitionFacts<'_>, &mut Analysis)] = &[
    oversized_batches,
    // Root causes come first: they say why a partition became or stayed unavailable.
    missing_controller,
    refused_removal,
    fenced_while_running,
    // The broker states that block commits, such as a stopped leader, and the network faults behind them.
    link_faults,
    obstacles,
    // The partition is available, but a producer does not get through to its leader.
    producer_cut_off,
    producer_timeouts,
    old_leader,
    // The brokers work, but too slowly.
    throttled_follower,
    exhausted_limit,
    slow_followers,
    other_partition,
    round_trips,
    slow_disk,
    // As a last resort, name the injected faults that were active.
    faults,
];

/// Tracks which reason explains which part of one outage, while the [`RULES`] run.
///
/// A reason covers the time that it explains. The main reason is the first reason that covers more than half of the
/// outage.
struct Analysis {
    /// The outage and its reported reasons. Rules add a reason here directly to report it regardless of its length,
    /// such as a timeout. The reasons in `covered_ns` are added after the last rule.
    impact: Impact,
    /// The obstacles, each with the periods in which it delayed a record. An obstacle is a state of the brokers that
    /// blocks commits, such as a stopped leader.
    obstacles: Vec<(Unavailability, Periods)>,
    /// The unexplained parts of the outage, which no rule has [taken](Self::take) yet.
    rest: Periods,
    /// The time that each reason covers, in the order of the rules.
    covered_ns: Vec<(Reason, u64)>,
    /// The scenario's `outage.threshold`. A record that waits longer counts as late.
    threshold_ns: u64,
}

impl Analysis {
    /// Attributes `ns` of the outage to `reason`, which began to delay records at `onset_ns`.
    fn add(&mut self, reason: Reason, ns: u64, onset_ns: Option<u64>) {
        self.impact.note_onset(&reason, onset_ns.filter(|_| ns > 0));
        match self.covered_ns.iter_mut().find(|(own, _)| *own == reason) {
            Some((_, total_ns)) => *total_ns += ns,
            None => self.covered_ns.push((reason, ns)),
        }
    }

    /// Attributes all of `periods` to `reason`.
    fn cover(&mut self, reason: Reason, periods: &Periods) {
        let onset_ns = periods.iter().next().map(|first| first.start);
        self.add(reason, periods.total_ns(), onset_ns);
    }

    /// Attributes the unexplained parts of `periods` to `reason`. Later rules can still explain the same time.
    fn share(&mut self, reason: Reason, periods: &Periods) {
        self.cover(reason, &self.rest.intersection(periods));
    }

    /// Attributes the unexplained parts of `periods` to `reason`, and marks them as explained for later rules.
    fn take(&mut self, reason: Reason, periods: &Periods) {
        self.share(reason, periods);
        self.rest = self.rest.without(periods);
    }

    /// Reports the injected `faults` as reasons, and marks `periods` as explained.
    ///
    /// The time is attributed to a fault only if it is the only fault. With several faults, any of them might be a
    /// coincidence.
    fn take_for_faults(&mut self, faults: Vec<Reason>, periods: &Periods) {
        if let [only] = &faults[..] {
            self.share(only.clone(), periods);
        }
        self.rest = self.rest.without(periods);
        for fault in faults {
            self.impact.add_reason(fault);
        }
    }

    /// Returns the periods in which a record was delayed by any of the [obstacles](Self::obstacles) that `is_wanted`
    /// selects.
    fn blocked_by(&self, is_wanted: impl Fn(Unavailability) -> bool) -> Periods {
        self.obstacles
            .iter()
            .filter(|&&(obstacle, _)| is_wanted(obstacle))
            .flat_map(|(_, periods)| periods.iter().cloned())
            .collect()
    }

    fn is_most(&self, ns: u64) -> bool {
        ns > self.impact.unavailable_ns / 2
    }

    fn is_notable(&self, ns: u64) -> bool {
        ns > self.threshold_ns / 2 || ns > self.impact.unavailable_ns / NOTABLE_DIVISOR
    }

    /// Returns whether the unexplained time exceeds `outage.threshold` or half of the outage. A shorter time needs no
    /// reason, because a producer always takes a moment to notice that the partition is available again.
    fn has_long_rest(&self) -> bool {
        let rest_ns = self.rest.total_ns();
        rest_ns > self.threshold_ns || self.is_most(rest_ns)
    }
}

impl PartitionFacts<'_> {
    /// Applies all rules to an outage of this partition.
    pub(super) fn explain_outage(&self, outage: &Outage) -> Impact {
        let shortage = outage.blocked_by.map(|shortage| match shortage {
            Shortage::Metadata => Reason::NoMetadata,
            Shortage::Memory => Reason::BufferFull,
        });
        let impact = Impact {
            unavailable_ns: outage.length().as_nanos(),
            wait_ns: outage.wait_max.as_nanos(),
            reasons: shortage.into_iter().collect(),
            ..Impact::during(outage.from, outage.until)
        };
        let phases = self.history.phases(&impact.time).iter();
        let obstacles = phases.filter_map(|phase| self.awaited_obstacle(phase));
        let mut analysis = Analysis {
            obstacles: obstacles.collect(),
            rest: impact.time.clone().into(),
            covered_ns: Vec::new(),
            threshold_ns: self.run.threshold_ns,
            impact,
        };

        for rule in RULES {
            rule(self, &mut analysis);
        }

        for (reason, ns) in std::mem::take(&mut analysis.covered_ns) {
            if analysis.is_most(ns) {
                analysis.impact.main_reason.get_or_insert(reason.clone());
            }
            if analysis.is_notable(ns) {
                analysis.impact.add_reason(reason.clone());
                analysis.impact.wait_ns_by_reason.insert(reason, ns);
            }
        }

        if analysis.impact.main_reason.is_none() {
            analysis.impact.main_reason = self.only_fault(&analysis);
        }
        analysis.impact
    }

    /// Returns the injected fault that was active during more than half of the outage, if no other fault affected the
    /// partition during the outage.
    fn only_fault(&self, analysis: &Analysis) -> Option<Reason> {
        let time = &analysis.impact.time;
        let is_relevant = |scope: &Scope| self.is_affected_by(scope);
        let only = self
            .run
            .faults_during(time, is_relevant)
            .into_iter()
            .exactly_one()
            .ok()?;

        let occurrences = self.run.faults.iter().flat_map(|(_, own)| own);
        let active = periods_of(occurrences.filter(|fault| is_relevant(&fault.scope)));
        analysis
            .is_most(active.within(time).total_ns())
            .then_some(only)
    }

    /// Returns the broker state that blocked commits in one `phase` of an outage, and the periods in which it delayed
    /// records.
    ///
    /// A failed follower delays records only while the leader has uncommitted records and its high watermark stands
    /// still. If the run had too many such stalls to record them all, the whole phase counts.
    fn awaited_obstacle(&self, phase: &WriteOutage) -> Option<(Unavailability, Periods)> {
        let obstacle = phase.reason?;
        let time = phase.from_ns..phase.until_ns;
        let knows_all_stalls = self.run.summary.hw_pauses.len() < HwPause::LISTED_MAX;
        if is_follower(obstacle) && knows_all_stalls {
            return Some((obstacle, self.leader_stalls(&time)));
        }
        Some((obstacle, time.into()))
    }

    /// Adds the reasons that concern a whole [episode](super::episode), such as an unclean election. An episode is a
    /// period in which the partition affected clients or changed its leader. [`Self::explain_outage`] has already
    /// explained each outage within it.
    pub(super) fn explain_episode(&self, impact: &mut Impact) {
        if !impact.lost.is_empty() && impact.unavailable_ns == 0 {
            let is_wanted = |scope: &Scope| self.is_affected_by(scope);
            let faults = self.run.faults_during(&impact.time, is_wanted);
            impact.reasons.extend(faults);
        }
        mirror_fault(self, impact);
        let has_unclean_election = self
            .history
            .unclean_elections
            .iter()
            .any(|&at| touches(&impact.time, (at, at)));
        if has_unclean_election {
            impact.add_reason(Reason::UncleanElection);
        }
        some_producers(self, impact);
        impact.sort_reasons();
    }

    /// Adds the injected faults that may have delayed a consumer of this partition as reasons.
    pub(super) fn explain_consumer_wait(&self, impact: &mut Impact) {
        let is_other = |node: &Node| matches!(node, Node::Broker(_)) && self.is_unrelated(node);
        let faults = self.run.faults_during(&impact.time, |scope| {
            scope.affects_partition(self.index, is_other)
        });
        impact.reasons.extend(faults);
        impact.sort_reasons();
    }
}

/// Returns the time in which any of these occurrences of faults was active.
fn periods_of<'a>(occurrences: impl IntoIterator<Item = &'a Occurrence>) -> Periods {
    let occurrences = occurrences.into_iter();
    occurrences
        .map(|fault| fault.start_ns()..fault.end_ns())
        .collect()
}

fn is_follower(obstacle: Unavailability) -> bool {
    matches!(obstacle, WaitsForFollower(_) | FollowerRetransmits(_))
}

/// Blames the time in which a producer resent a batch that the leader refused with MESSAGE_TOO_LARGE.
///
/// Before Kafka 4.2, splitting such a batch can produce the same batch again (KAFKA-8350). A batch with a single record
/// is not split: it fails immediately, so it causes no wait.
fn oversized_batches(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let resends = |producer: &ProducerSpec| {
        let rules = &producer.settings.rules;
        rules.splits_batches && !rules.halves_batches && !producer.settings.arrival_is_request
    };
    if !facts.producers().any(resends) {
        return;
    }

    let error = Some(ProduceError::MessageTooLarge.name());
    let refused = facts
        .bursts(&analysis.impact.time)
        .filter(|burst| burst.error == error && burst.records_max > 1)
        .map(|burst| burst.from.as_nanos()..burst.until.as_nanos())
        .collect();
    analysis.take(Reason::BatchTooLarge, &refused);
}

/// Blames a missing controller for the time in which the partition needed an election or an ISR change. The quorum had
/// no majority or no active controller, the leader waited for an old one, or an injected fault affected the controller.
///
/// That time counts only if a controller could have ended the wait. A lost majority is also named if too few replicas
/// were available, because the partition then needs both to return.
fn missing_controller(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    // A controller replaces a silent broker only after a timeout.
    let settings = &facts.run.spec.replication;
    let session_timeout = settings.session_timeout(&facts.run.spec.profile);
    let first_timeout = session_timeout.min(settings.replica_lag_time_max);
    let has_timed_out = analysis.impact.unavailable_ns > first_timeout.as_nanos();

    let needs_controller = |obstacle| match obstacle {
        NoLeader | LeaderNotReady | UnderMinIsr => true,
        LeaderStopped | LeaderPaused | WaitsForFollower(_) | FollowerRetransmits(_) => {
            has_timed_out
        }
        // A controller does not know what producers experience.
        LeaderCutOff | LeaderSlow | ProducersRetransmit => false,
    };
    let too_few = facts.too_few_replicas(&analysis.impact.time);
    let needed = analysis.blocked_by(needs_controller);
    let blocked = needed.without(&too_few);

    for &((from, until), state) in &facts.run.quorum_outages {
        let time = from..until;
        if state == QuorumState::NoMajority {
            analysis.share(Reason::NoMajority, &blocked.within(&time));
            let lacks_both = needed.intersection(&too_few).within(&time);
            analysis.share(Reason::NoMajorityOrReplicas, &lacks_both);
        } else {
            analysis.share(Reason::ControllerLost, &blocked.within(&time));
        }
    }

    for (broker, time) in &facts.run.old_controller_waits {
        let (_, leader) = facts
            .history
            .leadership_at(time.start.max(analysis.impact.time.start));
        if leader == Some(*broker) {
            analysis.share(Reason::OldController(*broker), &blocked.within(time));
        }
    }

    for (fault, (_, occurrences)) in izip!(&facts.run.spec.faults, &facts.run.faults) {
        if !facts.run.spec.suspends_controller(&fault.effect) {
            continue;
        }
        let is_pause = matches!(
            fault.effect,
            FaultEffect::Controller(FailoverCause::Pause, _)
        );
        for occurrence in occurrences {
            // With ZooKeeper, a paused controller is replaced when its session expires.
            let mut inactive = occurrence.start_ns()..occurrence.end_ns();
            if is_pause && facts.run.spec.profile.controller.has_zookeeper() {
                inactive.end = inactive
                    .end
                    .min(inactive.start + session_timeout.as_nanos());
                if let Some((leader, wait)) = wait_for_paused_controller(facts, occurrence) {
                    let after_failover = blocked.within(&wait).without(&inactive.clone().into());
                    analysis.share(Reason::OldController(leader), &after_failover);
                }
            }
            let reason = Reason::NoController(fault.name.clone());
            analysis.share(reason, &blocked.within(&inactive));
        }
    }
}

/// Returns the leader that proposed the partition's first ISR change during a `pause` of a ZooKeeper cluster's
/// controller, and the time until that change was made or the pause ended.
fn wait_for_paused_controller(
    facts: &PartitionFacts<'_>,
    pause: &Occurrence,
) -> Option<(i32, Range<u64>)> {
    // Earlier leaders write to ZooKeeper themselves.
    facts
        .run
        .spec
        .profile
        .controller
        .alter_partition_version()?;

    let time = pause.start_ns()..pause.end_ns();
    let changes = facts.isr_changes();
    let mut changes = changes.filter(|(at, _)| time.contains(&at.as_nanos()));
    let (leader, proposed_ns) = changes.find_map(|(at, change)| match *change {
        Change::IsrProposed { broker, .. } => Some((broker, at.as_nanos())),
        _ => None,
    })?;
    let made = changes.find(|(_, change)| matches!(change, Change::Isr(_)));

    let timeout_ns = facts
        .run
        .spec
        .replication
        .controller_socket_timeout
        .as_nanos();
    let end_ns = made.map_or(time.end, |(at, _)| at.as_nanos());
    Some((leader, proposed_ns..end_ns.min(proposed_ns + timeout_ns)))
}

/// Blames a Kafka bug that makes the leader's requests to change the ISR fail. The leader then cannot remove a failed
/// follower, so the high watermark keeps waiting for that follower.
fn refused_removal(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let time = analysis.impact.time.clone();
    // An election clears a stuck ISR, so ignore reports from before the current leader was elected.
    let (elected_at, _) = facts.history.leadership_at(time.start);
    let mut reports = facts.stuck_isrs().iter();
    let report = reports.find(|(at, _)| (elected_at..time.end).contains(&at.as_nanos()));
    let Some(&(stuck_at, bug)) = report else {
        return;
    };

    let stuck = stuck_at.as_nanos().max(time.start)..time.end;
    let was_refused = facts.isr_changes().any(|(at, change)| {
        matches!(change, Change::IsrRefused { .. }) && stuck.contains(&at.as_nanos())
    });
    if was_refused {
        let blocked = analysis.blocked_by(is_follower).within(&stuck);
        analysis.share(Reason::IsrRefused(bug.name()), &blocked);
    }
}

/// Blames the fencing of a running broker that has a replica, for the time in which the partition had no working leader
/// or was under `min.insync.replicas`.
fn fenced_while_running(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let blocked =
        analysis.blocked_by(|obstacle| matches!(obstacle, NoLeader | LeaderNotReady | UnderMinIsr));
    let is_controller = |side: &Option<Vec<Node>>| side.as_deref() == Some(&[Node::Controller]);

    for (broker, fenced) in &facts.run.fencings {
        // After it is unfenced, the broker needs a moment to rejoin the ISR. Allow `outage.threshold` for that.
        let absent = fenced.start..fenced.end.saturating_add(analysis.threshold_ns);
        let periods = blocked.within(&absent);
        if periods.total_ns() == 0 || !facts.brokers().contains(broker) {
            continue;
        }

        // Do not blame the fencing if a network fault also hit the broker's links to nodes other than the controller.
        // The broker would then be missing even if it were not fenced.
        let cuts = facts.run.faults_during(&(fenced.start..fenced.start), |scope| {
            matches!(scope, Scope::Links { from, to, .. } if !is_controller(from) && !is_controller(to))
                && scope.affects_broker(*broker)
        });
        if cuts.is_empty() {
            analysis.share(Reason::Fenced(*broker), &periods);
        }
    }
}

/// Blames network faults for the time in which the leader waited for a healthy follower.
///
/// If a follower itself failed, or a fault targeted it, the wait is left for [`obstacles`], which names the follower.
fn link_faults(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let time = &analysis.impact.time;
    let links = facts.run.faults_during(time, |scope| {
        matches!(scope, Scope::Links { .. }) && facts.is_affected_by(scope)
    });
    let blocked =
        analysis.blocked_by(|obstacle| matches!(obstacle, LeaderCutOff | WaitsForFollower(_)));
    if links.is_empty() || !analysis.is_notable(blocked.total_ns()) {
        return;
    }

    let is_suspect = |id| {
        let last = facts
            .run
            .events
            .iter()
            .rfind(|event| event.broker == id && event.at_ns <= time.end);
        let has_failed = last.is_some_and(|event| {
            event.at_ns >= time.start || !matches!(event.kind, Unfenced | Resumed)
        });
        // A fault on the links from all nodes (`from: None`) does not target any particular follower.
        let is_aimed_at = |scope: &Scope| {
            scope.affects_broker(id) && !matches!(scope, Scope::Links { from: None, .. })
        };
        has_failed || !facts.run.faults_during(time, is_aimed_at).is_empty()
    };
    let healthy =
        analysis.blocked_by(|obstacle| matches!(obstacle, WaitsForFollower(id) if !is_suspect(id)));
    analysis.take_for_faults(links, &healthy);
}

/// Blames each broker state that blocked commits, such as a stopped leader, for the time in which it delayed records.
fn obstacles(_: &PartitionFacts<'_>, analysis: &mut Analysis) {
    for (obstacle, periods) in analysis.obstacles.clone() {
        analysis.take(Reason::Obstacle(obstacle), &periods);
    }
}

/// Blames a network fault that cut a delayed producer off from the leader.
///
/// The rule [`obstacles`] misses this case, because `LeaderCutOff` applies only if no producer reaches the leader.
fn producer_cut_off(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let run = facts.run;
    let time = analysis.impact.time.clone();

    for (name, cut) in run.cuts().filter(|(_, cut)| touches(&time, cut.period)) {
        // Check the broker that led at the end of the cut. If a reachable broker had been elected by then, the
        // producer was waiting for the old leader, which the rule `old_leader` explains.
        let period = cut.start_ns()..cut.end_ns().min(time.end);
        let (_, leader) = facts.history.leadership_at(period.end.saturating_sub(1));
        let is_cut_off = |(index, producer): (usize, &ProducerSpec)| {
            leader.is_some_and(|id| separates(&cut.scope, &producer.name, id))
                && facts.has_waited(index, &analysis.impact)
        };
        if run.spec.producers.iter().enumerate().any(is_cut_off) {
            analysis.take(Reason::ProducerCutOff(name.to_owned()), &period.into());
        }
    }
}

/// Returns whether a fault with this `scope` affects the messages between `producer` and `broker`, in either direction.
fn separates(scope: &Scope, producer: &str, broker: i32) -> bool {
    let Scope::Links { from, to, .. } = scope else {
        return false;
    };

    // `None` in `from` or `to` matches any node. But responses count as cut only if `to` names the producer.
    let has_producer = |side: &Vec<Node>| {
        side.iter()
            .any(|node| matches!(node, Node::Client(name) if name == producer))
    };
    let has_broker = |side: &Vec<Node>| side.contains(&Node::Broker(broker));
    let cuts_requests =
        from.as_ref().is_none_or(has_producer) && to.as_ref().is_none_or(has_broker);
    let cuts_responses =
        from.as_ref().is_none_or(has_broker) && to.as_ref().is_some_and(has_producer);
    cuts_requests || cuts_responses
}

/// Reports what a producer waited for in the unexplained time: a slow connection attempt, one of its timeouts, or
/// sequence errors after an expired batch.
fn producer_timeouts(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    if !analysis.has_long_rest() {
        return;
    }

    let mut missed_gaps = Vec::new();
    for period in analysis.rest.iter() {
        for (at, end) in facts.wait_ends(period) {
            analysis.impact.add_reason(match end {
                WaitEnd::SlowConnect => Reason::SlowConnect,
                WaitEnd::Timeout(setting) => Reason::Timeout(setting.name()),
                WaitEnd::MissedGap => Reason::MissedGap,
            });
            missed_gaps.extend((end == WaitEnd::MissedGap).then_some(at));
        }
    }

    // After a gap in the sequence numbers, the leader refuses every batch with OUT_OF_ORDER_SEQUENCE_NUMBER. So the gap
    // explains all the time from the first to the last of these errors.
    if let [first, .., last] = missed_gaps[..] {
        analysis.take(Reason::MissedGap, &(first..last).into());
    }
}

/// Blames the time after an election in which a producer still waited for the old leader.
fn old_leader(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    if !analysis.has_long_rest() {
        return;
    }

    // Such a wait ends with a failed attempt or a timeout, or when the old leader resigns.
    let time = analysis.impact.time.clone();
    let failures = facts.bursts(&time).map(|burst| burst.until.as_nanos());
    let timeouts = facts.wait_ends(&time).map(|(at, _)| at);
    let last_failure = chain(failures, timeouts).max().unwrap_or(0);

    let leaderships = facts
        .history
        .leaders
        .iter()
        .filter_map(|&(at, leader)| Some((at, Some(leader?))));
    let leaderships = leaderships.chain([(u64::MAX, None)]).tuple_windows();
    for ((led_since, old), (elected_at, new), (replaced_at, _)) in leaderships {
        let Some(old) = old.filter(|_| old != new && elected_at < time.end) else {
            continue;
        };

        // If a long delay before the election is unexplained, its unknown cause may also explain the delay after the
        // election. So do not blame the old leader.
        if analysis.rest.within(&(0..elected_at)).total_ns() > analysis.threshold_ns {
            return;
        }

        let stale = facts.history.stale_leaders.iter().find(|stale| {
            stale.broker == old && (stale.from_ns..stale.until_ns).contains(&elected_at)
        });
        let mut until = stale.map_or(0, |stale| stale.until_ns);
        if time.start <= elected_at + analysis.threshold_ns {
            until = until.max(last_failure);
        }

        // The producer's wait began when the old leader failed. So also count the time from that failure to the
        // election, unless that time is more than half of the outage, and the failure is itself the main reason.
        let failed = analysis
            .blocked_by(|obstacle| matches!(obstacle, LeaderStopped | LeaderPaused | LeaderCutOff));
        let failed_ns = failed.within(&(led_since..elected_at)).total_ns();
        let period = elected_at..until.min(replaced_at);
        let stale_ns = analysis.rest.within(&period).total_ns();
        if analysis.is_notable(stale_ns) && !analysis.is_most(failed_ns) {
            analysis.add(Reason::OldLeader(old), failed_ns, Some(elected_at));
        }
        analysis.take(Reason::OldLeader(old), &period.into());
    }
}

/// Blames `follower.replication.throttled.rate` for the time in which the high watermark waited for a throttled
/// follower.
///
/// A follower applies its throttle until a fetch response shows that it has caught up. So the throttle can delay an ISR
/// member that has just joined the ISR, or whose leader has just changed.
fn throttled_follower(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let history = facts.history;
    // The bytes that a follower fetched to catch up count against its quota for `replication.quota.window.num` times
    // `replication.quota.window.size.seconds`.
    let windows = facts.run.spec.replication.quota_windows();
    let memory_ns = u64::from(windows.count) * u64::from(windows.size_seconds) * 1_000_000_000;

    for stall in facts.stalls(&analysis.impact.time).iter() {
        let (elected_at, leader) = history.leadership_at(stall.start);
        let members = izip!(facts.brokers(), &history.isr).filter_map(|(&id, steps)| {
            let &(joined_at, is_in) = steps.iter().rfind(|&&(at, _)| at < stall.end)?;
            let is_follower = is_in == Some(true) && leader != Some(id);
            (is_follower && is_throttled(facts, id)).then_some((joined_at.max(elected_at), id))
        });
        if let Some((since, id)) = members.max()
            && since > stall.start.saturating_sub(memory_ns)
        {
            analysis.take(Reason::Throttled(id), &stall.clone().into());
        }
    }
}

/// Returns whether the follower throttle of broker `id` applies to this topic, and has delayed the fetches of any
/// replica on that broker during the run.
fn is_throttled(facts: &PartitionFacts<'_>, id: i32) -> bool {
    let spec = facts.run.spec;
    let brokers = spec.brokers.iter().filter(|broker| broker.id == id);
    facts
        .run
        .summary
        .throttled
        .iter()
        .any(|usage| usage.broker == id && usage.side == ThrottleSide::Follower)
        && brokers
            .flat_map(|broker| &broker.throttled_replicas)
            .any(|replica| {
                replica.side == ThrottleSide::Follower
                    && spec.topics[replica.topic].name == facts.topic()
            })
}

/// Blames a record that is too large for followers to fetch, or else the resource that was full longest, such as a disk
/// or a socket buffer. Applies only if more than half of the outage is unexplained.
fn exhausted_limit(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    if !analysis.is_most(analysis.rest.total_ns()) {
        return;
    }

    // Check the record size first. A follower that cannot fetch an oversized record requests the same bytes again and
    // again, so a full connection is only a symptom.
    if facts.run.oversized_topics.contains(facts.topic()) {
        return analysis.cover(Reason::RecordTooLarge, &analysis.rest.clone());
    }

    let (_, leader) = facts.history.leadership_at(analysis.impact.time.end);
    let full = facts.run.summary.resources.iter().filter_map(|usage| {
        let time = usage.first_full?.as_nanos()..usage.last_full?.as_nanos();
        let ns = analysis.rest.within(&time).total_ns().min(usage.full_ns);
        can_delay(&usage.resource, leader).then_some((usage, ns))
    });
    if let Some((usage, ns)) = full.rev().max_by_key(|&(usage, ns)| (ns, usage.full_ns)) {
        let state = match &usage.resource {
            disk @ Resource::Disk(_) => format!("{disk} was saturated"),
            other => format!("{other} was full"),
        };
        let onset_ns = usage.first_full.map(|at| at.as_nanos());
        analysis.add(Reason::Full(state), ns, onset_ns);
    }
}

/// Returns whether a full `resource` can delay the writes to this `leader`. A socket buffer can delay them only if it
/// is on a connection from a client to the leader, or from the leader to another broker.
fn can_delay(resource: &Resource, leader: Option<i32>) -> bool {
    let Resource::SocketBuffer { from, to, .. } = resource else {
        return true;
    };
    match (from, to) {
        (Node::Client(_), Node::Broker(id)) | (Node::Broker(id), Node::Broker(_)) => {
            leader == Some(*id)
        }
        _ => false,
    }
}

/// Blames a follower that was running and reachable, but fetched too slowly.
///
/// No broker state shows such a follower. The evidence is that the leader removed it from the ISR, after the outage had
/// been unexplained for at least `outage.threshold`.
fn slow_followers(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    for period in analysis.rest.clone().iter() {
        let late = period.start + analysis.threshold_ns..=period.end;
        let removals = facts
            .history
            .slow_removals
            .iter()
            .rev()
            .filter(|(at, _)| late.contains(at));
        for &(at, id) in removals.unique_by(|&&(_, id)| id) {
            analysis.add(
                Reason::SlowFollower(id),
                at - period.start,
                Some(period.start),
            );
        }
    }
}

/// Blames another partition of the same topic and leader, for the time in which only that partition's high watermark
/// was stalled. A produce request with `acks=all` that waits for that partition delays the later requests on its
/// connection.
fn other_partition(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let waits_for_commits = |producer: &ProducerSpec| producer.settings.acks == Acks::All;
    if !analysis.has_long_rest() || !facts.producers().any(waits_for_commits) {
        return;
    }

    for period in analysis.rest.clone().iter() {
        let others = facts.leader_stalls(period).without(&facts.stalls(period));
        analysis.share(Reason::OtherPartition, &others);
    }
}

/// Blames the round trip to the farthest follower, if a producer fills more than one batch per round trip.
///
/// A broker handles the requests of a connection one at a time. With `acks=all`, each request takes a round trip to the
/// farthest follower, so the batches of a faster producer queue up.
fn round_trips(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let spec = facts.run.spec;
    let (_, leader) = facts.history.leadership_at(analysis.impact.time.start);
    let Some(leader) = leader.filter(|_| analysis.has_long_rest()) else {
        return;
    };
    let followers = facts.brokers().iter().filter(|&&id| id != leader);
    let round_trips = followers.map(|&id| (spec.fetch_round_trip(id, leader), id));
    let Some((round_trip, follower)) = round_trips.max() else {
        return;
    };

    let round_trip_s = round_trip.as_nanos() as f64 / 1e9;
    let is_too_fast = |(index, producer): (usize, &ProducerSpec)| {
        let partitions = facts.run.summary.history.producers[index].partitions.len();
        let batches_per_s = full_batches_per_s(producer, &spec.profile) / partitions as f64;
        producer.settings.acks == Acks::All
            && batches_per_s * round_trip_s > 1.0
            && facts.has_waited(index, &analysis.impact)
    };
    if spec.producers.iter().enumerate().any(is_too_fast) {
        analysis.take(Reason::RoundTrips(follower), &analysis.rest.clone());
    }
}

/// Returns how many batches per second a producer must send to keep up with its load, if every batch is full.
fn full_batches_per_s(producer: &ProducerSpec, profile: &Profile) -> f64 {
    let sends_per_s = producer.arrivals.rate();
    if producer.settings.arrival_is_request {
        return sends_per_s;
    }

    let header = u32::from(profile.batch_header_bytes());
    let room = producer.settings.batch_size.saturating_sub(header);
    let records_per_batch = (room / producer.record_bytes).max(1);
    sends_per_s * f64::from(producer.records_per_arrival) / f64::from(records_per_batch)
}

/// Blames a replica's disk if a fault added a delay of at least `outage.threshold` to it, which alone makes a record
/// late.
fn slow_disk(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let (_, leader) = facts.history.leadership_at(analysis.impact.time.start);
    let slow_leader = analysis.blocked_by(|obstacle| obstacle == LeaderSlow);
    let unexplained: Periods = chain(analysis.rest.iter(), slow_leader.iter())
        .cloned()
        .collect();

    for (fault, (_, occurrences)) in izip!(&facts.run.spec.faults, &facts.run.faults) {
        let FaultEffect::Brokers(_, BrokerFault::DiskDelay { extra, .. }) = fault.effect else {
            continue;
        };
        if extra.as_nanos() < analysis.threshold_ns {
            continue;
        }

        // The leader comes first, because its disk delays the followers too.
        let brokers = facts.brokers().iter().copied();
        for id in brokers.sorted_by_key(|&id| Some(id) != leader) {
            let own = occurrences
                .iter()
                .filter(|fault| fault.scope.affects_broker(id));
            let reason = if Some(id) == leader {
                Reason::SlowLeaderDisk
            } else {
                Reason::SlowFollowerDisk(id)
            };
            analysis.cover(reason, &unexplained.intersection(&periods_of(own)));
        }
    }
}

/// As a last resort, blames the injected faults that were active. Applies only if the unexplained time exceeds both
/// half of the outage and `outage.threshold`.
fn faults(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let rest_ns = analysis.rest.total_ns();
    if rest_ns <= analysis.threshold_ns || !analysis.is_most(rest_ns) {
        return;
    }

    // Partitions share resources and the producer's `buffer.memory`. If either was full, a fault on any other partition
    // may be the cause.
    let is_full = |(reason, ns): &(Reason, u64)| matches!(reason, Reason::Full(_)) && *ns > 0;
    let is_shared = analysis.covered_ns.iter().any(is_full)
        || analysis.impact.reasons.contains(&Reason::BufferFull);
    let is_wanted = |scope: &Scope| is_shared || facts.is_affected_by(scope);

    let faults = facts.run.faults_during(&analysis.impact.time, is_wanted);
    let occurrences = facts.run.faults.iter().flat_map(|(_, own)| own);
    let wanted = occurrences.filter(|fault| is_wanted(&fault.scope));
    analysis.take_for_faults(faults, &periods_of(wanted));
}

/// Explains an `impact` that has no reason yet by the latest fault of a mirror that writes to this partition.
///
/// The fault must normally overlap the impact. But a restarted mirror copies records again after its fault has ended,
/// so an earlier fault also explains duplicates.
fn mirror_fault(facts: &PartitionFacts<'_>, impact: &mut Impact) {
    if !impact.reasons.is_empty() {
        return;
    }

    let starts = facts.run.faults.iter().filter_map(|(name, occurrences)| {
        let last = occurrences
            .iter()
            .rfind(|fault| fault.start_ns() <= impact.time.end)?;
        let is_near = impact.time.start <= last.end_ns() || impact.duplicated > 0;
        let writes =
            matches!(&last.scope, Scope::Reader(targets) if targets.binary_search(&facts.index).is_ok());
        (is_near && writes).then_some((last.start_ns(), *name))
    });
    if let Some((_, name)) = starts.max() {
        impact.add_reason(Reason::AfterFault(name.clone()));
    }
}

/// Names the affected producers, if the partition also has producers that were not affected. A producer counts as
/// affected if it waited at least half as long as the longest wait in `impact`.
fn some_producers(facts: &PartitionFacts<'_>, impact: &mut Impact) {
    if impact.wait_ns == 0 {
        return;
    }

    let mut names = Vec::new();
    let mut has_others = false;
    let findings = &facts.run.summary.history.producers;
    for (index, producer, found) in izip!(0.., &facts.run.spec.producers, findings) {
        if facts.has_waited(index, impact) {
            names.push(match &producer.host.rack {
                Some(rack) => format!("{} in rack {rack}", producer.name),
                None => producer.name.clone(),
            });
        } else {
            has_others |= found.waits.is_measured && found.partitions.contains(&facts.index.0);
        }
    }
    if names.is_empty() || !has_others {
        return;
    }

    let plural = if names.len() == 1 { "" } else { "s" };
    let more = (names.len() > NAMES_MAX).then(|| counted(names.len() - NAMES_MAX, "other"));
    let names = listed(names.into_iter().take(NAMES_MAX).chain(more));
    impact.add_reason(Reason::Only(format!("producer{plural} {names}")));
}
