//! Applies a user's [`IsrRule`] to fetches, including the idle fetches that a broker skips.
//!
//! A rule never sees the leader itself. It gets a [`FollowerView`], which this file builds.
//!
//! An *idle fetch* asks for the end of a log that is fully committed, so it returns no records.
//! A broker may skip a series of them, and apply only the last one, if the rule cannot notice the difference.

use super::{LeaderSettings, PartitionLeader};
use crate::follower_state::{FetchObservation, FollowerState, FollowerTimers};
use crate::membership::{CaughtUpRule, FollowerView, IsrRule, RuleState};
use crate::types::{ReplicaSlot, TimeMs, UNKNOWN_OFFSET};

impl<const R: usize> PartitionLeader<R> {
    /// Returns the timers of the follower at `slot`, which only custom rules read.
    pub fn timers(&self, slot: ReplicaSlot) -> FollowerTimers {
        self.timers[slot]
    }

    /// Returns the timers of the follower at `slot`. Models set them to expand their compact states.
    pub fn timers_mut(&mut self, slot: ReplicaSlot) -> &mut FollowerTimers {
        &mut self.timers[slot]
    }

    /// Returns what an [`IsrRule`] sees of the follower at `slot` between two fetches.
    #[inline]
    pub fn view(&self, settings: &LeaderSettings, slot: ReplicaSlot, now: TimeMs) -> FollowerView {
        self.view_of(settings, slot, &self.followers[slot], now)
    }

    /// Builds the view from `follower`, which may differ from the state that is stored for `slot`.
    #[inline]
    fn view_of(
        &self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        follower: &FollowerState,
        now: TimeMs,
    ) -> FollowerView {
        let replicas = self.replicas.len();
        let mut min_isr = settings.min_insync_replicas as usize;
        if settings.min_isr_capped_by_replicas {
            min_isr = min_isr.min(replicas);
        }

        FollowerView {
            offset: follower.log_end_offset,
            previous_offset: follower.log_end_offset,
            pending_offset: UNKNOWN_OFFSET,
            leo: self.log_end_offset,
            previous_leo: follower.last_fetch_leader_leo,
            high_watermark: self.high_watermark,
            epoch_start: self.epoch_start_offset,
            since_caught_up: follower.caught_up_age(now),
            since_fetch: now - follower.last_fetch_time,
            since_isr_change: now - self.timers[slot].isr_changed,
            timer: now - self.timers[slot].restarted,
            caught_up: false,
            in_isr: self.maximal_isr().contains(slot),
            isr_size: self.maximal_isr().len(),
            min_isr,
            replicas,
            limits: settings.lag,
            state: match &self.rule_states {
                Some(states) => states[slot].map(f64::from_bits),
                None => RuleState::default(),
            },
        }
    }

    /// Updates a follower with a fetch, by a custom rule. Returns whether the follower may join the ISR.
    #[inline(never)]
    pub(super) fn observe_by_rule(
        &mut self,
        rule: &dyn IsrRule,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        fetch: FetchObservation,
    ) -> bool {
        let mut follower = self.followers[slot];
        let mut view = self.record_by_rule(rule, settings, slot, &mut follower, fetch);
        self.followers[slot] = follower;

        // Both decisions see the timer and the state from before the fetch.
        let state = rule.next_state(&view);
        if rule.restarts_timer(&view) {
            self.timers[slot].restarted = fetch.now;
            view.timer = TimeMs::ZERO;
        }
        if state != view.state {
            let states = self
                .rule_states
                .get_or_insert_with(|| Box::new([Default::default(); R]));
            states[slot] = state.map(f64::to_bits);
            view.state = state;
        }

        // Only the decision to join sees the new values.
        view.since_caught_up = follower.caught_up_age(fetch.now);
        if self.isr.contains(slot) {
            return false;
        }
        let built_in = self.admits(settings, fetch.offset, view.caught_up);
        rule.joins(&view, built_in)
    }

    /// Records a fetch in `follower`, and returns what the rule saw.
    #[inline]
    fn record_by_rule(
        &self,
        rule: &dyn IsrRule,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        follower: &mut FollowerState,
        fetch: FetchObservation,
    ) -> FollowerView {
        let mut view = self.view_of(settings, slot, follower, fetch.now);
        view.offset = fetch.offset;
        let built_in = settings.rules.caught_up.test(follower, fetch);
        let caught_up = rule.caught_up(&view, built_in);

        // A custom rule may read any field of the follower, and only this built-in rule records them all.
        view.caught_up = CaughtUpRule::AtPreviousLogEnd.record(follower, fetch, caught_up);
        view
    }

    /// Returns the state of a follower after a fetch at the log end. Under a custom rule, all records must be committed.
    pub(crate) fn after_idle_fetch(
        &self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        mut follower: FollowerState,
        now: TimeMs,
    ) -> FollowerState {
        let fetch = FetchObservation {
            offset: self.log_end_offset,
            leader_leo: self.log_end_offset,
            high_watermark: self.log_end_offset,
            now,
        };
        if let Some(rule) = settings.rules.custom {
            self.record_by_rule(rule, settings, slot, &mut follower, fetch);
        } else {
            settings.rules.caught_up.observe(&mut follower, fetch);
        }
        follower
    }

    /// Whether the last of several idle fetches has the same effect as all of them.
    pub(crate) fn may_skip_idle_fetches(
        &self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
    ) -> bool {
        let Some(rule) = settings.rules.custom else {
            return true;
        };
        if !rule.fetch_ignores_time() {
            return false;
        }

        // Try one idle fetch. If it counts as caught up at its own time, it overwrites the times of earlier ones.
        let follower = self.followers[slot];
        let later = follower.last_fetch_time.max(follower.last_caught_up) + TimeMs(1);
        let after_fetch = self.after_idle_fetch(settings, slot, follower, later);
        after_fetch.last_caught_up == later
    }
}
