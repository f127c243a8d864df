//! The periodic tasks of the KRaft controller.
//!
//! One task fences the brokers whose sessions have expired. Another returns leaderships to the first replicas,
//! and a third runs unclean elections. The controller has no timer: `run_tasks` returns when to call it again.

use super::rules::SessionRule;
use super::{KraftController, label};
use crate::TimeMs;
use crate::controller::ControllerOperation;
use crate::time::SimDuration;

/// Delay before an unfinished task continues.
const SHORT_DELAY_MS: TimeMs = TimeMs(10);

/// How often Kafka 4.0 and later check for expired sessions within one session timeout.
const CHECKS_PER_SESSION: i64 = 8;

/// Settings of the controller process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ControllerSettings {
    /// `broker.session.timeout.ms`.
    pub session_timeout_ms: TimeMs,
    /// `leader.imbalance.check.interval.seconds` in milliseconds; `None` if
    /// `auto.leader.rebalance.enable` is false.
    pub leader_balance_interval_ms: Option<TimeMs>,
    /// `unclean.leader.election.interval.ms`.
    pub unclean_election_interval_ms: TimeMs,
    /// `controller.partition.time`; only with ZooKeeper.
    pub partition_time: SimDuration,
}

impl Default for ControllerSettings {
    fn default() -> Self {
        ControllerSettings {
            session_timeout_ms: TimeMs(9_000),
            leader_balance_interval_ms: Some(TimeMs(300_000)),
            unclean_election_interval_ms: TimeMs(300_000),
            partition_time: SimDuration::ZERO,
        }
    }
}

/// When each periodic task is due; `None` if it is not scheduled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Tasks {
    fence_ms: Option<TimeMs>,
    balance_ms: Option<TimeMs>,
    unclean_ms: Option<TimeMs>,
}

impl Tasks {
    /// Returns the tasks of a new controller. They start just after the sessions (`QuorumController.claim` in
    /// Kafka 4.3). So the session of a dead broker has expired after [`CHECKS_PER_SESSION`] periods.
    pub(super) fn after_failover(now_ms: TimeMs) -> Self {
        Tasks {
            fence_ms: Some(now_ms + TimeMs(1)),
            ..Tasks::default()
        }
    }
}

impl KraftController {
    /// Runs the periodic tasks that are due: fencing, leader balancing and unclean elections.
    /// Returns when to call again. Call it after each request, too, because a request can schedule a
    /// task.
    ///
    /// After each task, `label` names it as the cause of the records that have none yet.
    pub fn run_tasks(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        let settings = self.settings;
        self.tasks.fence_ms = self.run_fencing(now_ms);
        label(&mut self.records, ControllerOperation::Fence);

        if let Some(interval_ms) = settings.leader_balance_interval_ms {
            let has_work = |controller: &Self| !controller.index.imbalanced.is_empty();
            self.tasks.balance_ms = self.run_task(
                now_ms,
                self.tasks.balance_ms,
                interval_ms,
                Self::balance_leaders,
                has_work,
            );
        }
        label(&mut self.records, ControllerOperation::PreferredElection);

        if self.rules.unclean_election_setting {
            let interval_ms = settings.unclean_election_interval_ms;
            let has_work = |controller: &Self| !controller.index.leaderless.is_empty();
            self.tasks.unclean_ms = self.run_task(
                now_ms,
                self.tasks.unclean_ms,
                interval_ms,
                Self::elect_unclean_leaders,
                has_work,
            );
        }
        label(
            &mut self.records,
            ControllerOperation::PeriodicUncleanElection,
        );

        [
            self.tasks.fence_ms,
            self.tasks.balance_ms,
            self.tasks.unclean_ms,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Whether [`Self::run_tasks`] may change the metadata now.
    pub(crate) fn has_due_work(&self, now_ms: TimeMs) -> bool {
        let is_due = |due_ms: Option<TimeMs>| due_ms.is_some_and(|due_ms| due_ms <= now_ms);
        is_due(self.tasks.balance_ms)
            || is_due(self.tasks.unclean_ms)
            || self.session_end_ms().is_some_and(|end_ms| end_ms < now_ms)
    }

    /// Fences brokers whose sessions have expired. Returns when to check again.
    fn run_fencing(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        match self.rules.sessions {
            _ if self.rules.fences_by_old_state => self.fence_by_old_state(now_ms),
            SessionRule::Unfenced => while self.fence_stale_broker(now_ms).is_some() {},
            SessionRule::Heartbeat => {
                let interval_ms =
                    (self.settings.session_timeout_ms / CHECKS_PER_SESSION).max(TimeMs(1));
                let fence = |controller: &mut Self| controller.fence_stale_broker(now_ms).is_some();
                let has_work = |_: &Self| true;
                return self.run_task(now_ms, self.tasks.fence_ms, interval_ms, fence, has_work);
            }
        }

        // A session is still valid in its last millisecond.
        self.session_end_ms().map(|end| end + TimeMs(1))
    }

    /// Sets when the scheduled elections first run; see [`crate::controller::Controller::set_phases`].
    pub(crate) fn set_phases(&mut self, first_ms: impl Fn(&str, TimeMs) -> TimeMs) {
        let tasks = &mut self.tasks;
        let settings = self.settings;

        if tasks.balance_ms.is_some() {
            let interval_ms = settings.leader_balance_interval_ms;
            tasks.balance_ms = interval_ms.map(|period| first_ms("leader balancing", period));
        }
        if let Some(due_ms) = &mut tasks.unclean_ms {
            *due_ms = first_ms("unclean election", settings.unclean_election_interval_ms);
        }
    }

    /// Turns off `auto.leader.rebalance.enable`.
    pub(crate) fn stop_balancing(&mut self) {
        self.settings.leader_balance_interval_ms = None;
        self.tasks.balance_ms = None;
    }

    /// Runs a task if it is due, and returns when it is due next. `run` returns whether work
    /// remains; the task then continues after [`SHORT_DELAY_MS`].
    fn run_task(
        &mut self,
        now_ms: TimeMs,
        due_ms: Option<TimeMs>,
        interval_ms: TimeMs,
        run: impl Fn(&mut Self) -> bool,
        has_work: impl Fn(&Self) -> bool,
    ) -> Option<TimeMs> {
        if due_ms.is_some_and(|due_ms| due_ms > now_ms) {
            return due_ms;
        }

        // A task that was not scheduled does not run yet, but waits for one interval.
        let is_unfinished = due_ms.is_some() && run(self);
        let delay_ms = if is_unfinished {
            SHORT_DELAY_MS
        } else {
            interval_ms
        };

        // Up to 3.9 a task is only scheduled when there is something to do.
        // The session rule changed in the same release, so it identifies the later versions.
        let is_always_scheduled = self.rules.sessions == SessionRule::Heartbeat;
        let is_scheduled = is_always_scheduled || has_work(self);
        is_scheduled.then_some(now_ms + delay_ms)
    }
}
