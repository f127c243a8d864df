//! Checks that a leader keeps the right followers in the ISR, in a simulated run.
//!
//! The main guarantee is `stays-in-isr`: a leader does not remove a follower that keeps up. KAFKA-4485 violates it.
//! The checker watches each fetch, and decides for itself who keeps up, because the leader's rule may be wrong.
//!
//! A follower *keeps up* if it fetches at least twice per *lag time* (`replica.lag.time.max.ms`), and each fetch
//! continues the previous one and reads to the log end. For example, one fetch reads up to the log end at 100, and the
//! next one from 100 up to the new log end at 110.
//!
//! The leader periodically runs an *ISR check*, which removes the followers that its rule finds too slow. The monitor
//! notes before that check who keeps up, and reports a violation afterwards if the leader has removed any of them.
//!
//! A follower that has only just begun to keep up may still be removed for its earlier lag. So `stays-in-isr` applies
//! only once the leader is *established* for that follower, which means that it has seen enough fetches. One lag
//! time of keeping up is enough. So is one fetch that starts at the log end, if the leader has seen an earlier fetch.
//!
//! The same functions check two more guarantees:
//!
//! - `new-leader-keeps-isr` covers the time after an election: a leader does not remove a member that has kept up
//!   since then, even if the leader is not established yet (KAFKA-4441).
//! - `g1`, the first promise of KAFKA-4485, is about a leader that keeps a follower for too long: no ISR member stays
//!   below the high watermark for longer than the lag time.

use super::streak::{Fetch, Streak};
use crate::engine::SimTime;
use crate::event::{Cause, Evaluation, Evaluations};
use crate::monitor::report::Reporter;
use crate::monitor::tracker::Succession;
use crate::suspects::Clue;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::membership::IsrRule;
use isrlab_protocol::node::{NodeEvent, REPLICAS_MAX, Replica, clock_ms};
use isrlab_protocol::properties::{ObservedFollower, Property, Subject};
use isrlab_protocol::{FollowerState, Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TimeMs};

type Leader = PartitionLeader<REPLICAS_MAX>;

/// How a follower starts a run. The scenario expresses this only through the first leader's state.
enum Start {
    /// The follower has just fetched at the log end, so the leader is established for it.
    CaughtUp,
    /// The leader has just been elected: it has seen no fetch, and counts the lag from now.
    AfterElection,
    /// The scenario has given the follower another offset or caught-up time, so it has no streak.
    WithPast,
}

impl Start {
    fn of(initial: &FollowerState, log_end: Offset, now: TimeMs) -> Self {
        let lag_counts_from_now = initial.last_caught_up == now;
        if lag_counts_from_now && initial.log_end_offset == log_end {
            Start::CaughtUp
        } else if lag_counts_from_now && initial.log_end_offset < 0 {
            Start::AfterElection
        } else {
            Start::WithPast
        }
    }
}

/// The monitor's own state of a follower, apart from the leader's.
#[derive(Clone, Copy, Debug, Default)]
struct Follower {
    /// The highest fetch offset. As in the model, `g1` assumes that disks keep their records.
    offset: Offset,
    /// When the high watermark last passed `offset`.
    passed_at: TimeMs,
    /// When a fetch last started at the log end; 0 if none has.
    last_idle_fetch: TimeMs,
    /// The fetches with which it has kept up. [`super::streak`] has the exact rules and a timeline.
    streak: Option<Streak>,
    /// False for a follower that was outside the ISR when the epoch began, until it fetches: `offset` says nothing.
    /// A late proposal from before the leader's restart can still add such a follower.
    is_offset_valid: bool,
}

impl Follower {
    /// Records a fetch. `observed` is from before the fetch.
    #[inline]
    fn on_fetch(&mut self, fetch: &Fetch, observed: &ObservedFollower, lag_time: TimeMs) {
        if fetch.is_idle() {
            self.last_idle_fetch = fetch.at;
        }
        self.offset = self.offset.max(fetch.offsets.start);
        self.is_offset_valid = true;
        self.streak = Streak::after_fetch(self.streak, fetch, observed, lag_time);
    }

    #[inline]
    fn on_outside_isr(&mut self) {
        if let Some(streak) = &mut self.streak {
            streak.on_outside_isr();
        }
    }

    fn end_streak(&mut self) {
        self.streak = None;
    }

    /// The premise of `new-leader-keeps-isr`.
    fn keeps_up_since_election(
        &self,
        observed: &ObservedFollower,
        now: TimeMs,
        lag_time: TimeMs,
    ) -> bool {
        self.streak.is_some_and(|streak| {
            streak.is_since_election() && streak.lasts(observed, now, lag_time)
        })
    }

    /// Whether `stays-in-isr` protects this follower: the leader is established, and the next fetch is not overdue.
    /// `observed` has the follower's earlier fetches.
    fn keeps_up_with_established_leader(
        &self,
        observed: &ObservedFollower,
        now: TimeMs,
        lag_time: TimeMs,
    ) -> bool {
        self.streak.is_some_and(|streak| {
            streak.is_leader_established(now) && streak.lasts(observed, now, lag_time)
        })
    }
}

/// The followers that the current ISR check must not remove, for each of the two guarantees about removals.
#[derive(Clone, Debug, Default)]
struct MustStay {
    /// The members that keep up, and for which the leader is established.
    stays_in_isr: ReplicaSet,
    /// The members that have kept up since the election.
    new_leader_keeps_isr: ReplicaSet,
}

/// The followers of a partition's latest leader. The fetches that a former leader serves do not count.
///
/// Each leader epoch gets a new `Membership`. An election begins a [`Streak`] for each ISR member, but a re-elected
/// leader's members keep their streaks. At time 0, the scenario decides who has a streak: see [`Start`].
/// Each fetch then continues, restarts or ends its follower's streak. A fault that forces a lag timeout also ends it.
///
/// The `repr` is only for the CPU cache: it keeps the two fields that each fetch reads together, at the front.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
struct Membership {
    leader: ReplicaSlot,
    /// The state of the follower in each slot.
    followers: [Follower; REPLICAS_MAX],
    /// When the broker began to lead without a break.
    leading_since: TimeMs,
    /// Set at `IsrChecking`, and taken at `IsrChecked`. `None` unless the latest leader is between the two.
    must_stay: Option<MustStay>,
    /// Why a member last got below the high watermark.
    cause: Option<Cause>,
}

impl Membership {
    /// Starts a leader epoch. As in the model, its members have the committed records.
    fn new(replica: &Replica, now: SimTime) -> Self {
        let leader = replica.state();
        let election = Streak::of_election(leader.high_watermark(), clock_ms(now));
        let follower = |slot| {
            let committed = if leader.isr().contains(slot) {
                leader.high_watermark()
            } else {
                0
            };
            Follower {
                offset: replica.observed()[slot].offset.max(committed),
                passed_at: clock_ms(now),
                streak: leader.isr().contains(slot).then_some(election),
                is_offset_valid: leader.isr().contains(slot),
                ..Follower::default()
            }
        };

        Membership {
            leader: leader.slot(),
            leading_since: clock_ms(now),
            followers: std::array::from_fn(follower),
            ..Membership::default()
        }
    }

    /// Starts another epoch of the same leader. It stays established for its members.
    fn reelected(&self, replica: &Replica, now: SimTime) -> Self {
        let mut next = Membership {
            leading_since: self.leading_since,
            ..Membership::new(replica, now)
        };
        for slot in replica.state().isr().iter() {
            next.followers[slot].streak = self.followers[slot].streak;
            next.followers[slot].last_idle_fetch = self.followers[slot].last_idle_fetch;
        }
        next
    }

    /// Starts a run. Its first leader is established for each follower that has just fetched at the log end.
    fn initial(replica: &Replica) -> Self {
        let leader = replica.state();
        let mut membership = Membership::new(replica, SimTime::ZERO);
        let now = clock_ms(SimTime::ZERO);
        let log_end = leader.log_end_offset();

        for (follower, initial) in membership.followers.iter_mut().zip(leader.followers()) {
            match Start::of(initial, log_end, now) {
                Start::CaughtUp => follower.streak = Some(Streak::of_idle_fetch(log_end, now)),
                // `Membership::new` has already counted the election.
                Start::AfterElection => {}
                Start::WithPast => follower.end_streak(),
            }
        }
        membership
    }

    /// Notes the followers that the high watermark has passed on its way up from `from`.
    #[inline]
    fn on_high_watermark(&mut self, leader: &Leader, from: Offset, now: SimTime) {
        for slot in leader.follower_slots() {
            let follower = &mut self.followers[slot];
            if (from..leader.high_watermark()).contains(&follower.offset) {
                follower.passed_at = clock_ms(now);
            }
        }
    }
}

/// Returns the followers that are in the ISR, and that the leader is not about to remove.
///
/// A leader removes a follower by proposing a smaller ISR to the controller. The monitor counts that as a removal
/// immediately, although the ISR changes only when the controller agrees.
fn staying(leader: &Leader) -> ReplicaSet {
    let proposed = leader.proposed_isr().unwrap_or(leader.isr());
    ReplicaSet::from_iter(leader.isr_followers()).intersection(proposed)
}

/// Checks `stays-in-isr`, `new-leader-keeps-isr` and `g1`.
#[derive(Clone, Debug)]
pub(crate) struct MembershipChecker {
    partitions: Vec<Membership>,
}

impl MembershipChecker {
    /// `leaders` has the replica that leads each partition at time 0.
    pub(crate) fn new<'a>(leaders: impl Iterator<Item = &'a Replica>) -> Self {
        MembershipChecker {
            partitions: leaders.map(Membership::initial).collect(),
        }
    }

    /// Whether the last fetch of the follower in `slot` read up to the log end.
    pub(crate) fn has_read_to_end(&self, partition: PartitionIndex, slot: ReplicaSlot) -> bool {
        self.partitions[partition].followers[slot].streak.is_some()
    }

    /// Handles a replica that has become the latest leader of its partition.
    pub(crate) fn on_elected(&mut self, replica: &Replica, succession: Succession, now: SimTime) {
        let membership = &mut self.partitions[replica.partition()];
        *membership = match succession {
            Succession::Reelected => membership.reelected(replica, now),
            Succession::TookOver => Membership::new(replica, now),
        };
    }

    /// A violation of `g1` begins as one of `high-watermark-within-isr`, and has the same cause.
    pub(crate) fn on_violation(
        &mut self,
        partition: PartitionIndex,
        property: Property,
        cause: Cause,
    ) {
        if property == Property::HighWatermarkWithinIsr {
            self.partitions[partition].cause = Some(cause);
        }
    }

    /// Follows the fetches and ISR checks of each partition's latest leader.
    #[inline(always)]
    pub(crate) fn on_event(
        &mut self,
        event: &NodeEvent<'_>,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        match *event {
            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                offset,
                records,
                log,
                observed,
                was_in_isr,
                ..
            } if self.is_latest(partition, state) => {
                if was_in_isr {
                    self.check_g1(partition, slot, log.high_watermark, reported, out);
                } else {
                    self.follower_mut(partition, slot).on_outside_isr();
                }

                let fetch = Fetch {
                    at: clock_ms(out.now),
                    offsets: offset..offset + records,
                    log_end: log.log_end_offset,
                };
                let lag_time = out.config.leader.lag.time_max;
                self.follower_mut(partition, slot)
                    .on_fetch(&fetch, observed, lag_time);
            }

            NodeEvent::HighWatermark { replica, from }
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.partitions[replica.partition()].on_high_watermark(
                    replica.state(),
                    from,
                    out.now,
                );
            }

            // A fault has forced this timeout, so the follower no longer counts as keeping up.
            NodeEvent::LagTimedOut(replica, slot)
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.follower_mut(replica.partition(), slot).end_streak();
            }

            NodeEvent::IsrChecking { replica, .. }
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.check_members(replica, reported, out);
            }
            NodeEvent::IsrChecked(replica) => self.check_removals(replica, reported, out),
            _ => {}
        }
    }

    #[inline(always)]
    fn follower_mut(&mut self, partition: PartitionIndex, slot: ReplicaSlot) -> &mut Follower {
        &mut self.partitions[partition].followers[slot]
    }

    #[inline(always)]
    fn is_latest(&self, partition: PartitionIndex, leader: &Leader) -> bool {
        self.partitions[partition].leader == leader.slot()
    }

    /// Checks `g1` for a member before each event that can end a violation: its fetch, and an ISR check.
    ///
    /// For example, a member is at offset 3, and the high watermark moves from 3 to 7 at time 20. With a lag time
    /// of 10, the member violates `g1` if it is still there at time 31.
    #[inline(always)]
    fn check_g1(
        &self,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        high_watermark: Offset,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let membership = &self.partitions[partition];
        let Follower {
            offset,
            passed_at,
            is_offset_valid,
            ..
        } = membership.followers[slot];
        // Without an offset or a committed record, there is nothing to test.
        if !is_offset_valid || high_watermark == 0 {
            return;
        }

        let lag_time = out.config.leader.lag.time_max;
        if offset < high_watermark && clock_ms(out.now) - passed_at > lag_time {
            let violated = Evaluation::Violated(membership.cause.unwrap_or(Cause::Unknown));
            out.judge(reported, partition)
                .record(Property::G1, violated);
        } else {
            out.judge(reported, partition)
                .record(Property::G1, Evaluation::Held);
        }
    }

    /// Runs before the leader's ISR check, and notes in [`MustStay`] the members that keep up.
    ///
    /// `replica` is the leader's replica, and a *slot* is a follower's position among the partition's replicas.
    /// `out` has the time and the settings of the run, and receives the results that `reported` lacks.
    #[inline(never)]
    fn check_members(
        &mut self,
        replica: &Replica,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let partition = replica.partition();
        let leader = replica.state();
        // Check `g1` now, because the ISR check may remove a member that has been behind for too long.
        for slot in leader.isr_followers() {
            self.check_g1(partition, slot, leader.high_watermark(), reported, out);
        }

        // Only some Kafka versions promise `new-leader-keeps-isr`. `subject` describes this run's version.
        let subject = Subject::of(&out.config.profile);
        let now = clock_ms(out.now);
        let lag_time = out.config.leader.lag.time_max;
        let membership = &mut self.partitions[partition];
        let must_stay = membership.must_stay.get_or_insert_default();
        for slot in staying(leader).iter() {
            // Both values record this follower's fetches, and neither depends on the leader's rule.
            let follower = &membership.followers[slot];
            let observed = &replica.observed()[slot];
            if follower.keeps_up_with_established_leader(observed, now, lag_time) {
                must_stay.stays_in_isr.insert(slot);
            }
            if Property::NewLeaderKeepsIsr.applies(&subject)
                && follower.keeps_up_since_election(observed, now, lag_time)
            {
                must_stay.new_leader_keeps_isr.insert(slot);
            }
        }
    }

    /// Runs after the leader's ISR check. Reports a violation for each member that had to stay, but that the leader
    /// has removed or has asked the controller to remove.
    #[inline(never)]
    fn check_removals(
        &mut self,
        replica: &Replica,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let partition = replica.partition();
        let staying = staying(replica.state());
        let membership = &mut self.partitions[partition];
        let Some(must_stay) = membership.must_stay.take() else {
            // `check_members` has not run, because another leader has replaced this one.
            return;
        };

        // No member can time out during the leader's first lag time, so even a wrong rule would keep it. To report
        // that `stays-in-isr` held would claim too much. So judge only the removed members during that time.
        let is_first_lag_time =
            clock_ms(out.now) - membership.leading_since <= out.config.leader.lag.time_max;
        let removed = must_stay.stays_in_isr.without(staying);
        let mut judged = if is_first_lag_time {
            removed
        } else {
            must_stay.stays_in_isr
        };

        // The oldest rule removes such followers on purpose. That is no violation, but the user should learn of it.
        if !Property::StaysInIsr.applies(&Subject::of(&out.config.profile)) {
            judged = ReplicaSet::default();
            if !removed.is_empty() {
                let reason = "not promised by a version that has replica.lag.max.messages";
                out.judge(reported, partition)
                    .record(Property::StaysInIsr, Evaluation::NotPromised(reason));
            }
        }

        // A guarantee held for each member that stayed. A violation names its cause, such as KAFKA-4485.
        for (property, members) in [
            (Property::StaysInIsr, judged),
            (Property::NewLeaderKeepsIsr, must_stay.new_leader_keeps_isr),
        ] {
            for slot in members.iter() {
                let evaluation = if staying.contains(slot) {
                    Evaluation::Held
                } else {
                    Evaluation::Violated(self.cause_of_removal(replica, slot, out))
                };
                out.judge(reported, partition).record(property, evaluation);
            }
        }
    }

    /// Returns why a leader has removed a follower that keeps up.
    fn cause_of_removal(&self, replica: &Replica, slot: ReplicaSlot, out: &Reporter<'_>) -> Cause {
        // A bug of Kafka's rule cannot explain a decision that the user's rule has replaced.
        let custom_rule = out.config.profile.custom_rule();
        if custom_rule.is_some_and(IsrRule::decides_removals) {
            return Cause::Unknown;
        }

        // The old rule removes a follower if none of its fetches has started at the log end within the lag time.
        let last_idle_fetch = self.partitions[replica.partition()].followers[slot].last_idle_fetch;
        let caught_up = last_idle_fetch.max(replica.state().follower(slot).last_caught_up);
        let is_late = clock_ms(out.now) - caught_up > out.config.leader.lag.time_max;
        match out.suspect(Clue::RemovedFollowerThatKeptUp) {
            Some(defect) if is_late => Cause::Defect(defect),
            _ => Cause::Unknown,
        }
    }
}

#[cfg(test)]
mod tests;
