//! Applies a user's [`IsrRule`] to fetches, including the idle fetches that a broker skips.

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

    #[inline]
    fn view_of(
        &self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        follower: &FollowerState,
        now: TimeMs,
    ) -> FollowerView {
        let (replicas, min_isr) = (self.replicas.len(), settings.min_insync_replicas as usize);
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
            isr_size: self.isr.len(),
            min_isr: if settings.min_isr_capped_by_replicas {
                min_isr.min(replicas)
            } else {
                min_isr
            },
            replicas,
            limits: settings.lag,
            state: match &self.rule_states {
                Some(states) => states[slot].map(f64::from_bits),
                None => RuleState::default(),
            },
        }
    }

    /// Updates a follower by a custom rule. Returns whether it may join.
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

        view.since_caught_up = follower.caught_up_age(fetch.now);
        !self.isr.contains(slot)
            && rule.joins(&view, self.admits(settings, fetch.offset, view.caught_up))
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
        let caught_up = rule.caught_up(&view, settings.rules.caught_up.test(follower, fetch));
        // This built-in rule records all fields.
        view.caught_up = CaughtUpRule::AtPreviousLogEnd.record(follower, fetch, caught_up);
        view
    }

    /// Returns the state of a follower after a fetch at the end of a log that is fully committed.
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
        settings.rules.custom.is_none_or(|rule| {
            let follower = self.followers[slot];
            let later = follower.last_fetch_time.max(follower.last_caught_up) + TimeMs(1);
            let after = || self.after_idle_fetch(settings, slot, follower, later);
            rule.fetch_ignores_time() && after().last_caught_up == later
        })
    }
}
