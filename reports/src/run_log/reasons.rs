//! Finds the reasons for an outage. Each function in [`RULES`] is one rule. Times are nanoseconds.
//!
//! - An *obstacle* is a state of the brokers that blocks commits, such as a stopped leader.
//! - In a *stall*, a leader has uncommitted records, and its high watermark stands still.
//! - The *threshold* is the scenario's `outage.threshold`.
//!
//! Each reason *covers* a part of the outage, and the *main reason* is the first that covers more than half.
//! For example, a leader is paused for 14 s, and the next election takes 0.5 s. The pause is the main reason.
//!
//! The rules are heuristics. Their limits trade missed reasons against naming a coincidence.

use isrlab_protocol::client::Shortage;
use isrlab_protocol::{Acks, ProduceError};
use isrlab_sim::event::BrokerChangeKind::{Resumed, Unfenced};
use isrlab_sim::event::Unavailability::{self, *};
use isrlab_sim::event::{Change, QuorumState, Resource, Scope};
use isrlab_sim::history::Outage;
use isrlab_sim::spec::{BrokerFault, Effect, Node, ProducerSpec, ThrottleSide};
use isrlab_sim::summary::{HwPause, WaitEnd};
use itertools::{Itertools, chain, izip};

use super::episode::{Impact, Reason};
use super::facts::{PartitionFacts, touches};
use super::partition::{Occurrence, Outage as Phase};
use super::periods::Periods;
use crate::human::{counted, listed};

/// The maximum number of producers that a reason names.
const NAMES_MAX: usize = 3;
/// A reason is listed if it covers more than half the threshold, or more than the outage divided by this.
const NOTABLE_DIVISOR: u64 = 4;

/// The rules run in this order. Each explains only time that no earlier one has taken.
const RULES: &[fn(&PartitionFacts<'_>, &mut Analysis)] = &[
    oversized_batches,
    // Why an obstacle arose or lasted says more than the obstacle.
    missing_controller,
    refused_removal,
    fenced_while_running,
    // The obstacles.
    link_faults,
    obstacles,
    // The waits in a producer.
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
    // A fault says least.
    faults,
];

/// The state of the search for the reasons of one outage.
struct Analysis {
    /// The outage. Until the search ends, it has only the reasons that cover no time, such as a timeout.
    impact: Impact,
    /// The obstacles, each with periods in which a record waited for it.
    obstacles: Vec<(Unavailability, Periods)>,
    /// The time that no rule has taken yet.
    rest: Periods,
    /// The time that each reason covers, in the order of the rules.
    covered_ns: Vec<(Reason, u64)>,
    threshold_ns: u64,
}

impl Analysis {
    fn add(&mut self, reason: Reason, ns: u64) {
        match self.covered_ns.iter_mut().find(|(own, _)| *own == reason) {
            Some((_, total_ns)) => *total_ns += ns,
            None => self.covered_ns.push((reason, ns)),
        }
    }

    /// Lets a reason cover these periods, but leaves them to later rules too.
    fn share(&mut self, reason: Reason, periods: &Periods) {
        self.add(reason, self.rest.intersection(periods).total_ns());
    }

    /// Lets a reason cover these periods, and hides them from later rules.
    fn take(&mut self, reason: Reason, periods: &Periods) {
        self.share(reason, periods);
        self.rest = self.rest.without(periods);
    }

    /// Lists the faults and takes the periods. A single fault covers them. Of several, any might be a coincidence.
    fn take_for_faults(&mut self, faults: Vec<Reason>, periods: &Periods) {
        if let [only] = &faults[..] {
            self.share(only.clone(), periods);
        }
        self.rest = self.rest.without(periods);
        for fault in faults {
            self.impact.add_reason(fault);
        }
    }

    /// Returns the periods in which a record waited for an obstacle that `is_wanted`.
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

    /// Returns whether more time is left than a producer needs to notice that an obstacle has gone.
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

    /// Returns the fault that was active during most of an outage, if no other one affected the partition then.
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

    /// Returns the obstacle of a phase, and its periods. A follower counts only while the leader has records for it.
    fn awaited_obstacle(&self, phase: &Phase) -> Option<(Unavailability, Periods)> {
        let obstacle = phase.reason?;
        let time = phase.from_ns..phase.until_ns;
        let knows_all_stalls = self.run.summary.hw_pauses.len() < HwPause::LISTED_MAX;
        if is_follower(obstacle) && knows_all_stalls {
            return Some((obstacle, self.leader_stalls(&time)));
        }
        Some((obstacle, time.into()))
    }

    /// Adds the reasons that concern a whole episode, whose outages already have theirs.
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

    /// Names the faults that can have kept records from a consumer.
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

/// Before Kafka 4.2, a producer that splits a refused batch gets the same batch again (KAFKA-8350).
/// A batch of one record fails immediately, and does not wait.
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

/// Says why no controller could remove an obstacle.
fn missing_controller(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let blocked = analysis.blocked_by(|obstacle| obstacle != LeaderSlow);
    for &((from, until), state) in &facts.run.quorum_outages {
        let reason = match state {
            QuorumState::NoMajority => Reason::NoMajority,
            _ => Reason::ControllerLost,
        };
        analysis.share(reason, &blocked.within(&(from..until)));
    }

    for (fault, (_, occurrences)) in izip!(&facts.run.spec.faults, &facts.run.faults) {
        if matches!(fault.effect, Effect::Controller(..)) {
            let reason = Reason::NoController(fault.name.clone());
            analysis.share(reason, &blocked.intersection(&periods_of(occurrences)));
        }
    }
}

/// A leader keeps waiting for a follower if a bug makes its requests to change the ISR fail.
fn refused_removal(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let log = facts.run.log;
    let time = analysis.impact.time.clone();
    // An election ends that state.
    let (elected_at, _) = facts.history.term_at(time.start);
    let report = log.stuck_isrs.iter().find(|(at, partition, _)| {
        *partition == facts.index && (elected_at..time.end).contains(&at.as_nanos())
    });
    let Some(&(stuck_at, _, bug)) = report else {
        return;
    };

    let stuck = stuck_at.as_nanos().max(time.start)..time.end;
    let was_refused = log.changes.iter().any(|(at, change)| {
        matches!(change, Change::IsrRefused { partition, .. } if *partition == facts.index)
            && stuck.contains(&at.as_nanos())
    });
    if was_refused {
        let blocked = analysis.blocked_by(is_follower).within(&stuck);
        analysis.share(Reason::IsrRefused(bug.name()), &blocked);
    }
}

/// A partition lacks a leader or ISR members while the controller has fenced a broker that could serve it.
fn fenced_while_running(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let blocked =
        analysis.blocked_by(|obstacle| matches!(obstacle, NoLeader | LeaderNotReady | UnderMinIsr));
    let is_controller = |side: &Option<Vec<Node>>| side.as_deref() == Some(&[Node::Controller]);

    for (broker, fenced) in &facts.run.fencings {
        // The broker needs a moment to rejoin the ISR.
        let absent = fenced.start..fenced.end.saturating_add(analysis.threshold_ns);
        let periods = blocked.within(&absent);
        if periods.total_ns() == 0 || !facts.brokers().contains(broker) {
            continue;
        }

        // A broker that is also cut off from the other brokers would be missing anyway.
        let cuts = facts.run.faults_during(&(fenced.start..fenced.start), |scope| {
            matches!(scope, Scope::Links { from, to, .. } if !is_controller(from) && !is_controller(to))
                && scope.affects_broker(*broker)
        });
        if cuts.is_empty() {
            analysis.share(Reason::Fenced(*broker), &periods);
        }
    }
}

/// A leader also waits for a healthy follower if the network is at fault. This names such faults, and keeps only
/// the followers that failed or that a fault was aimed at.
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
        // A fault on the links from all nodes singles out no follower.
        let is_aimed_at = |scope: &Scope| {
            scope.affects_broker(id) && !matches!(scope, Scope::Links { from: None, .. })
        };
        has_failed || !facts.run.faults_during(time, is_aimed_at).is_empty()
    };
    let healthy =
        analysis.blocked_by(|obstacle| matches!(obstacle, WaitsForFollower(id) if !is_suspect(id)));
    analysis.take_for_faults(links, &healthy);
}

/// Names each obstacle that a record waited for.
fn obstacles(_: &PartitionFacts<'_>, analysis: &mut Analysis) {
    for (obstacle, periods) in analysis.obstacles.clone() {
        analysis.take(Reason::Obstacle(obstacle), &periods);
    }
}

/// A cut is no obstacle in the brokers' state while other producers reach the leader. This names its fault.
fn producer_cut_off(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let run = facts.run;
    let time = analysis.impact.time.clone();

    for (fault, (_, occurrences)) in izip!(&run.spec.faults, &run.faults) {
        if !matches!(fault.effect, Effect::Links { how: impairment, .. } if impairment.is_cut()) {
            continue;
        }

        for cut in occurrences.iter().filter(|cut| touches(&time, cut.period)) {
            // If an election has ended the separation, the producer waited for the old leader instead.
            let period = cut.start_ns()..cut.end_ns().min(time.end);
            let (_, leader) = facts.history.term_at(period.end.saturating_sub(1));
            let is_cut_off = |(index, producer): (usize, &ProducerSpec)| {
                leader.is_some_and(|id| separates(&cut.scope, &producer.name, id))
                    && facts.has_waited(index, &analysis.impact)
            };
            if run.spec.producers.iter().enumerate().any(is_cut_off) {
                analysis.take(Reason::ProducerCutOff(fault.name.clone()), &period.into());
            }
        }
    }
}

/// Returns whether `scope` has the messages between a producer and a broker, in either direction.
fn separates(scope: &Scope, producer: &str, broker: i32) -> bool {
    let Scope::Links { from, to, .. } = scope else {
        return false;
    };

    // A side of `None` matches any node, except as the receiver of responses.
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

/// Names the connections and timeouts that a producer waited for while it could have reached a working leader.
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

    // A leader refuses all batches that follow a gap in the sequence numbers.
    if let [first, .., last] = missed_gaps[..] {
        analysis.take(Reason::MissedGap, &(first..last).into());
    }
}

/// A producer can keep waiting for a leader that has been replaced.
fn old_leader(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    if !analysis.has_long_rest() {
        return;
    }

    // Such a wait ends with a failed attempt or a timeout, or when the old leader resigns.
    let time = analysis.impact.time.clone();
    let failures = facts.bursts(&time).map(|burst| burst.until.as_nanos());
    let timeouts = facts.wait_ends(&time).map(|(at, _)| at);
    let last_failure = chain(failures, timeouts).max().unwrap_or(0);

    let terms = facts
        .history
        .leaders
        .iter()
        .filter_map(|&(at, leader)| Some((at, Some(leader?))));
    let terms = terms.chain([(u64::MAX, None)]).tuple_windows();
    for ((led_since, old), (elected_at, new), (replaced_at, _)) in terms {
        let Some(old) = old.filter(|_| old != new && elected_at < time.end) else {
            continue;
        };

        // Whatever delayed the records before the election can also delay them afterwards.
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

        // The wait began when that leader failed. That time counts, unless the failure is the main reason itself.
        let failed = analysis
            .blocked_by(|obstacle| matches!(obstacle, LeaderStopped | LeaderPaused | LeaderCutOff));
        let failed_ns = failed.within(&(led_since..elected_at)).total_ns();
        let period = elected_at..until.min(replaced_at);
        let stale_ns = analysis.rest.within(&period).total_ns();
        if analysis.is_notable(stale_ns) && !analysis.is_most(failed_ns) {
            analysis.add(Reason::OldLeader(old), failed_ns);
        }
        analysis.take(Reason::OldLeader(old), &period.into());
    }
}

/// A follower applies its throttle until a response shows that it has caught up. So the throttle can hold back a
/// replica that has just joined the ISR, or that has just got a new leader.
fn throttled_follower(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let history = facts.history;
    // A quota forgets the bytes of the catch-up after this time.
    let windows = facts.run.spec.replication.quota_windows();
    let memory_ns = u64::from(windows.count) * u64::from(windows.size_seconds) * 1_000_000_000;

    for stall in facts.stalls(&analysis.impact.time).iter() {
        let (elected_at, leader) = history.term_at(stall.start);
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

/// Returns whether a broker's follower throttle applies to the topic, and has held back any replica.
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

/// Names the size limit or the full resource that most likely delayed the writes.
fn exhausted_limit(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    if !analysis.is_most(analysis.rest.total_ns()) {
        return;
    }

    // A blocked follower fills its connection with the same bytes again and again.
    if facts.run.oversized_topics.contains(facts.topic()) {
        return analysis.add(Reason::RecordTooLarge, analysis.rest.total_ns());
    }

    let (_, leader) = facts.history.term_at(analysis.impact.time.end);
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
        analysis.add(Reason::Full(state), ns);
    }
}

/// Returns whether a full resource can delay the writes to this leader.
/// A socket buffer delays only the writes that it carries to a leader, or from there to a follower.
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

/// A follower that fetches too slowly is no obstacle in the brokers' state. It shows when its leader removes it,
/// in an outage that has had no other reason for longer than the threshold.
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
            analysis.add(Reason::SlowFollower(id), at - period.start);
        }
    }
}

/// A request with `acks=all` that waits for a stalled partition delays the later requests on its connection.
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

/// A broker handles the requests of a connection one by one. With `acks=all`, each takes a round trip to the farthest
/// follower. So the batches queue if a producer fills them faster than that.
fn round_trips(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let spec = facts.run.spec;
    let (_, leader) = facts.history.term_at(analysis.impact.time.start);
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
        let batches_per_s = full_batches_per_s(producer) / partitions as f64;
        producer.settings.acks == Acks::All
            && batches_per_s * round_trip_s > 1.0
            && facts.has_waited(index, &analysis.impact)
    };
    if spec.producers.iter().enumerate().any(is_too_fast) {
        analysis.take(Reason::RoundTrips(follower), &analysis.rest.clone());
    }
}

/// Returns the batches per second that a producer needs if it fills each of them.
fn full_batches_per_s(producer: &ProducerSpec) -> f64 {
    let sends_per_s = producer.arrivals.rate();
    if producer.settings.arrival_is_request {
        return sends_per_s;
    }

    let records_per_batch = (producer.settings.batch_size / producer.record_bytes).max(1);
    sends_per_s * f64::from(producer.records_per_arrival) / f64::from(records_per_batch)
}

/// Names a disk of the partition whose delay alone makes a record late.
fn slow_disk(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let (_, leader) = facts.history.term_at(analysis.impact.time.start);
    let slow_leader = analysis.blocked_by(|obstacle| obstacle == LeaderSlow);
    let unexplained: Periods = chain(analysis.rest.iter(), slow_leader.iter())
        .cloned()
        .collect();

    for (fault, (_, occurrences)) in izip!(&facts.run.spec.faults, &facts.run.faults) {
        let Effect::Brokers(_, BrokerFault::DiskDelay { extra, .. }) = fault.effect else {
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
            analysis.add(
                reason,
                unexplained.intersection(&periods_of(own)).total_ns(),
            );
        }
    }
}

/// Names the faults if most of the outage is left, and that is more than the threshold.
fn faults(facts: &PartitionFacts<'_>, analysis: &mut Analysis) {
    let rest_ns = analysis.rest.total_ns();
    if rest_ns <= analysis.threshold_ns || !analysis.is_most(rest_ns) {
        return;
    }

    // A fault elsewhere can fill a resource or a buffer that partitions share.
    let is_full = |(reason, ns): &(Reason, u64)| matches!(reason, Reason::Full(_)) && *ns > 0;
    let is_shared = analysis.covered_ns.iter().any(is_full)
        || analysis.impact.reasons.contains(&Reason::BufferFull);
    let is_wanted = |scope: &Scope| is_shared || facts.is_affected_by(scope);

    let faults = facts.run.faults_during(&analysis.impact.time, is_wanted);
    let occurrences = facts.run.faults.iter().flat_map(|(_, own)| own);
    let wanted = occurrences.filter(|fault| is_wanted(&fault.scope));
    analysis.take_for_faults(faults, &periods_of(wanted));
}

/// Names the latest fault of a mirror that writes to the partition, if it overlaps the episode or precedes its
/// duplicates.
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
            matches!(&last.scope, Scope::Reader(targets) if targets.contains(&facts.index));
        (is_near && writes).then_some((last.start_ns(), *name))
    });
    if let Some((_, name)) = starts.max() {
        impact.add_reason(Reason::AfterFault(name.clone()));
    }
}

/// Names the producers that waited at least half as long as the worst one, if the partition has others.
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
