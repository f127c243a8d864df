//! The guarantees of KAFKA-4485 in a run: `stays-in-isr` and `g1`, with the premises of `isrlab check isr`.
//!
//! - `stays-in-isr`: an established leader does not remove a follower that keeps up.
//! - `g1`: no ISR member stays below the high watermark for longer than the lag time.
//!
//! A follower *keeps up* while the leader processes one of its fetches at least twice per lag time
//! (`replica.lag.time.max.ms`), and each fetch continues the previous one and reads to the log end. So no follower
//! keeps up with a leader that is slow or paused.
//!
//! The leader is *established* for such a follower once one of those fetches has started at the log end, or once they
//! span a whole lag time. Before that, the leader may still remove the follower for its past. The first fetch from
//! a new leader is never enough.
//!
//! `new-leader-keeps-isr` covers that time for the members at the election, which counts as their first fetch
//! (KAFKA-4441). For the other followers, the model has the probe `new-leader`.

use super::{Monitor, Reporter};
use crate::engine::SimTime;
use crate::event::{Cause, Evaluation};
use crate::properties::{Property, Subject};
use crate::protocol::controller::PartitionIndex;
use crate::protocol::membership::CaughtUpRule;
use crate::protocol::node::{NodeEvent, REPLICAS_MAX, Replica, clock_ms};
use crate::protocol::{FollowerState, Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TimeMs};

type Leader = PartitionLeader<REPLICAS_MAX>;

/// A follower keeps up only with at least this many fetches per lag time, as in `isrlab check isr`.
const FETCHES_PER_LAG_TIME: i64 = 2;

/// Whether a leader knows the log end offset of a follower. A new leader has −1 until the first fetch.
#[inline]
fn has_known_offset(follower: &FollowerState) -> bool {
    follower.log_end_offset >= 0
}

/// Consecutive fetches with which a follower has kept up. Times are on the leader's clock.
#[derive(Clone, Copy, Debug)]
struct Streak {
    /// From when the leader is established for this follower, if the streak lasts that long.
    established_at: TimeMs,
    last_fetch: TimeMs,
    /// The leader's log end offset at the last fetch.
    log_end: Offset,
    /// The last fetch started at the log end.
    is_idle: bool,
    /// The streak began with the election, and the follower has been in the ISR since.
    is_since_election: bool,
}

impl Streak {
    /// Counts an election as a fetch that has read the committed records. It does not establish the leader.
    fn of_election(leader: &Leader, now: TimeMs) -> Self {
        Streak {
            established_at: TimeMs::MAX,
            last_fetch: now,
            log_end: leader.high_watermark(),
            is_idle: false,
            is_since_election: true,
        }
    }

    /// Whether the next fetch is not overdue. `known` is the leader's state of the follower.
    fn lasts(&self, known: &FollowerState, now: TimeMs, lag_time: TimeMs) -> bool {
        // Further fetches of an idle partition have no events. They only renew the caught-up time.
        let last_fetch = if self.is_idle {
            self.last_fetch.max(known.last_caught_up)
        } else {
            self.last_fetch
        };
        now - last_fetch <= lag_time / FETCHES_PER_LAG_TIME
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
    streak: Option<Streak>,
    /// The follower was outside the ISR when the epoch began, and has not fetched since. So `offset` says nothing.
    /// A late proposal from before the leader's restart can still add it.
    is_unknown: bool,
}

impl Follower {
    /// Records a fetch that has read `offsets` from a log that ends at `log_end`.
    #[inline]
    fn on_fetch(
        &mut self,
        offsets: std::ops::Range<Offset>,
        log_end: Offset,
        known: &FollowerState,
        now: TimeMs,
        lag_time: TimeMs,
    ) {
        let is_idle = offsets.start >= log_end;
        if is_idle {
            self.last_idle_fetch = now;
        }

        let continued = self
            .streak
            .filter(|streak| offsets.start >= streak.log_end && streak.lasts(known, now, lag_time));
        let established_at = match continued {
            // A rule may compare a fetch with the previous one, which a new leader lacks.
            _ if is_idle && has_known_offset(known) => now,
            Some(streak) => streak.established_at.min(now + lag_time),
            None => now + lag_time,
        };

        self.offset = self.offset.max(offsets.start);
        self.is_unknown = false;
        self.streak = (offsets.end >= log_end).then_some(Streak {
            established_at,
            last_fetch: now,
            log_end,
            is_idle,
            is_since_election: continued.is_some_and(|streak| streak.is_since_election),
        });
    }

    /// The premise of `new-leader-keeps-isr`.
    fn keeps_up_since_election(
        &self,
        known: &FollowerState,
        now: TimeMs,
        lag_time: TimeMs,
    ) -> bool {
        self.streak
            .is_some_and(|streak| streak.is_since_election && streak.lasts(known, now, lag_time))
    }

    /// The premise of `stays-in-isr`.
    fn must_stay(&self, known: &FollowerState, now: TimeMs, lag_time: TimeMs) -> bool {
        self.streak.is_some_and(|streak| {
            streak.established_at <= now && streak.lasts(known, now, lag_time)
        })
    }
}

/// The followers of a partition's latest leader. The fetches that a former leader serves do not count.
#[derive(Clone, Debug, Default)]
#[repr(C)]
pub(super) struct Membership {
    leader: ReplicaSlot,
    /// The state of the follower in each slot.
    followers: [Follower; REPLICAS_MAX],
    /// When the broker began to lead without a break.
    leading_since: TimeMs,
    /// The members that the current ISR check must keep for `stays-in-isr`.
    must_stay: ReplicaSet,
    /// The members that the current ISR check must keep for `new-leader-keeps-isr`.
    must_stay_since_election: ReplicaSet,
    /// Why a member last got below the high watermark.
    cause: Option<Cause>,
}

impl Membership {
    /// Starts a leader epoch. As in the model, its members have the committed records.
    pub(super) fn new(leader: &Leader, now: SimTime) -> Self {
        let election = Streak::of_election(leader, clock_ms(now));
        let follower = |slot| {
            let committed = if leader.isr().contains(slot) {
                leader.high_watermark()
            } else {
                0
            };
            Follower {
                offset: leader.follower(slot).log_end_offset.max(committed),
                passed_at: clock_ms(now),
                streak: leader.isr().contains(slot).then_some(election),
                is_unknown: !leader.isr().contains(slot),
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
    pub(super) fn reelected(&self, leader: &Leader, now: SimTime) -> Self {
        let mut next = Membership {
            leading_since: self.leading_since,
            ..Membership::new(leader, now)
        };
        for slot in leader.isr().iter() {
            next.followers[slot].streak = self.followers[slot].streak;
            next.followers[slot].last_idle_fetch = self.followers[slot].last_idle_fetch;
        }
        next
    }

    /// Starts a run. Its first leader is established for each follower that has just fetched at the log end.
    pub(super) fn initial(leader: &Leader) -> Self {
        let mut membership = Membership::new(leader, SimTime::ZERO);
        let now = clock_ms(SimTime::ZERO);
        let log_end = leader.log_end_offset();

        for (follower, known) in membership.followers.iter_mut().zip(leader.followers()) {
            if known.log_end_offset == log_end && known.last_caught_up == now {
                follower.streak = Some(Streak {
                    established_at: now,
                    last_fetch: now,
                    log_end,
                    is_idle: true,
                    is_since_election: false,
                });
            } else if has_known_offset(known) || known.last_caught_up != now {
                // The scenario has given the follower a past, so the run does not start with an election.
                follower.streak = None;
            }
        }
        membership
    }

    /// A violation of `g1` begins as one of `high-watermark-within-isr`, and has the same cause.
    pub(super) fn on_violation(&mut self, property: Property, cause: Cause) {
        if property == Property::HighWatermarkWithinIsr {
            self.cause = Some(cause);
        }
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

/// Returns the followers in the ISR that no proposal removes.
fn staying(leader: &Leader) -> ReplicaSet {
    let proposed = leader.proposed_isr().unwrap_or(leader.isr());
    ReplicaSet::from_iter(leader.isr_followers()).intersection(proposed)
}

impl Monitor {
    /// Follows the fetches and ISR checks of each partition's latest leader.
    #[inline(always)]
    pub(super) fn check_membership(&mut self, event: &NodeEvent<'_>, out: &mut Reporter<'_>) {
        match *event {
            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                records,
                log,
                ref before,
                was_in_isr,
                is_unchanged: false,
            } if self.is_latest(partition, state) => {
                if was_in_isr {
                    self.check_g1(partition, slot, log.high_watermark, out);
                } else if let Some(streak) =
                    &mut self.partitions[partition].membership.followers[slot].streak
                {
                    streak.is_since_election = false;
                }

                let offset = state.follower(slot).log_end_offset;
                self.partitions[partition].membership.followers[slot].on_fetch(
                    offset..offset + records,
                    log.log_end_offset,
                    before,
                    clock_ms(out.now),
                    out.config.leader.lag.time_max,
                );
            }

            NodeEvent::HighWatermark { replica, from }
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.partitions[replica.partition()]
                    .membership
                    .on_high_watermark(replica.state(), from, out.now);
            }

            // A fault has forced this timeout, so the follower no longer counts as keeping up.
            NodeEvent::LagTimedOut(replica, slot)
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.partitions[replica.partition()].membership.followers[slot].streak = None;
            }

            NodeEvent::IsrChecking { replica, .. }
                if self.is_latest(replica.partition(), replica.state()) =>
            {
                self.check_members(replica, out);
            }
            NodeEvent::IsrChecked(replica) => self.check_removals(replica, out),
            _ => {}
        }
    }

    #[inline(always)]
    fn is_latest(&self, partition: PartitionIndex, leader: &Leader) -> bool {
        self.partitions[partition].membership.leader == leader.slot()
    }

    /// Checks a member before each event that can end a violation: its fetch, and an ISR check.
    #[inline(always)]
    fn check_g1(
        &mut self,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        high_watermark: Offset,
        out: &mut Reporter<'_>,
    ) {
        let membership = &self.partitions[partition].membership;
        let Follower {
            offset,
            passed_at,
            is_unknown,
            ..
        } = membership.followers[slot];
        // Without an offset or a committed record, there is nothing to test.
        if is_unknown || high_watermark == 0 {
            return;
        }

        let lag_time = out.config.leader.lag.time_max;
        if offset < high_watermark && clock_ms(out.now) - passed_at > lag_time {
            let violated = Evaluation::Violated(membership.cause.unwrap_or(Cause::Unknown));
            self.record(partition, Property::G1, violated, out);
        } else {
            self.record(partition, Property::G1, Evaluation::Held, out);
        }
    }

    /// Before an ISR check: checks `g1`, and notes the members that must stay.
    #[inline(never)]
    fn check_members(&mut self, replica: &Replica, out: &mut Reporter<'_>) {
        let partition = replica.partition();
        let leader = replica.state();
        for slot in leader.isr_followers() {
            self.check_g1(partition, slot, leader.high_watermark(), out);
        }

        let subject = Subject::of(&out.config.profile);
        let now = clock_ms(out.now);
        let lag_time = out.config.leader.lag.time_max;
        let membership = &mut self.partitions[partition].membership;
        for slot in staying(leader).iter() {
            let follower = &membership.followers[slot];
            let known = leader.follower(slot);
            if Property::StaysInIsr.applies(&subject) && follower.must_stay(known, now, lag_time) {
                membership.must_stay.insert(slot);
            }
            if Property::NewLeaderKeepsIsr.applies(&subject)
                && follower.keeps_up_since_election(known, now, lag_time)
            {
                membership.must_stay_since_election.insert(slot);
            }
        }
    }

    /// After an ISR check: checks `stays-in-isr` and `new-leader-keeps-isr`.
    #[inline(never)]
    fn check_removals(&mut self, replica: &Replica, out: &mut Reporter<'_>) {
        let partition = replica.partition();
        let staying = staying(replica.state());
        let membership = &mut self.partitions[partition].membership;
        let since_election = std::mem::take(&mut membership.must_stay_since_election);
        let mut established = std::mem::take(&mut membership.must_stay);

        // No established follower can time out in the leader's first lag time, so keeping one then proves nothing.
        if clock_ms(out.now) - membership.leading_since <= out.config.leader.lag.time_max {
            established = established.without(staying);
        }

        for (property, members) in [
            (Property::StaysInIsr, established),
            (Property::NewLeaderKeepsIsr, since_election),
        ] {
            for slot in members.iter() {
                let evaluation = if staying.contains(slot) {
                    Evaluation::Held
                } else {
                    Evaluation::Violated(self.cause_of_removal(replica, slot, out))
                };
                self.record(partition, property, evaluation, out);
            }
        }
    }

    /// Returns why a leader has removed a follower that keeps up.
    fn cause_of_removal(&self, replica: &Replica, slot: ReplicaSlot, out: &Reporter<'_>) -> Cause {
        let settings = &out.config.leader;
        let may_have_old_rule = settings.rules.caught_up == CaughtUpRule::AtLogEnd
            || out.config.profile.custom.is_some();

        // For a lag time, no fetch has started at the log end, and no other has counted. That is no guess, so
        // the run need not be repeated with the fix.
        let last_idle_fetch =
            self.partitions[replica.partition()].membership.followers[slot].last_idle_fetch;
        let caught_up = last_idle_fetch.max(replica.state().follower(slot).last_caught_up);
        if may_have_old_rule && clock_ms(out.now) - caught_up > settings.lag.time_max {
            Cause::MovingLogEnd
        } else {
            Cause::Unknown
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each fetch has its time, its first and its end offset, and the log end offset. The lag time is 10.
    fn must_stay(fetches: &[[i64; 4]], now: i64) -> bool {
        let mut follower = Follower::default();
        let mut known = FollowerState::UNKNOWN;
        for &[at, start, end, log_end] in fetches {
            follower.on_fetch(start..end, log_end, &known, TimeMs(at), TimeMs(10));
            known.log_end_offset = start;
        }
        follower.must_stay(&known, TimeMs(now), TimeMs(10))
    }

    #[test]
    fn a_follower_keeps_up_if_it_reads_everything_twice_per_lag_time() {
        let idle = [0, 3, 3, 3];
        assert!(!must_stay(&[idle], 1), "a new leader");
        assert!(must_stay(&[idle, idle, [5, 3, 7, 7]], 10));
        assert!(
            !must_stay(&[idle, idle, [5, 3, 7, 7]], 11),
            "the next fetch is overdue"
        );
        assert!(!must_stay(&[idle, idle, [6, 3, 7, 7]], 10), "a late fetch");
        assert!(
            !must_stay(&[idle, idle, [5, 3, 6, 7]], 10),
            "a partial read"
        );
        assert!(!must_stay(&[idle, idle, [5, 2, 7, 7]], 10), "a lost record");
    }

    #[test]
    fn without_a_fetch_at_the_log_end_it_must_keep_up_for_a_lag_time_first() {
        let fetches = [[0, 0, 3, 3], [5, 3, 7, 7]];
        assert!(!must_stay(&fetches, 9));
        assert!(must_stay(&fetches, 10));
    }
}
