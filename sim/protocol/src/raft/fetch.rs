//! Replication: the leader appends entries, the others fetch them, and the leader advances its high watermark.

use std::collections::VecDeque;

use smallvec::SmallVec;

use super::{Connection, LogEnd, Outcome, RaftContext, RaftId, RaftReplica, Request, Role};
use crate::time::{SimDuration, SimTime, millis};

/// How long a fetch waits for entries (`KafkaRaftClient.MAX_FETCH_WAIT_MS`).
const FETCH_WAIT: SimDuration = millis(500);
/// The default of `controller.quorum.append.linger.ms`.
const LINGER: SimDuration = millis(25);
/// The default of `metadata.max.idle.interval.ms`: a controller appends an entry this often, even without changes.
const IDLE_INTERVAL: SimDuration = millis(500);
/// The default of `controller.quorum.retry.backoff.ms`.
const RETRY_BACKOFF: SimDuration = millis(20);

/// The state that only a leader has (`LeaderState`).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Leadership {
    /// The offset of the first entry of its epoch.
    start: u32,
    /// The progress of each voter, including the leader.
    voters: SmallVec<[Progress; 3]>,
    /// The voters that have fetched since the last check of the quorum, with one bit for each.
    fetched: u16,
    /// The fetches that wait for entries, oldest first.
    waiting: VecDeque<WaitingFetch>,
    /// When it appends the changes that have been written.
    lingers_until: SimTime,
    /// When it appends an entry without changes.
    idles_until: SimTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Progress {
    /// The latest fetch offset.
    offset: u32,
    /// When it gets the next BeginQuorumEpoch.
    announces_at: SimTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct WaitingFetch {
    from: RaftId,
    id: u32,
    until: SimTime,
}

impl Leadership {
    pub(super) fn offset_of(&self, voter: RaftId) -> u32 {
        self.voters[usize::from(voter)].offset
    }

    /// Before Kafka 3.9, a leader announces itself to each voter until that has responded.
    pub(super) fn on_acknowledged(&mut self, voter: RaftId) {
        let announces_at = &mut self.voters[usize::from(voter)].announces_at;
        if *announces_at == SimTime::ZERO {
            *announces_at = SimTime::MAX;
        }
    }

    pub(super) fn next_timeout(&self, connections: &[Connection]) -> SimTime {
        let mut next = self.lingers_until.min(self.idles_until);
        for (voter, connection) in self.voters.iter().zip(connections) {
            if connection.busy_until.is_none() {
                next = next.min(voter.announces_at);
            }
        }
        let oldest = self.waiting.front();
        oldest.map_or(next, |fetch| next.min(fetch.until))
    }

    /// See [`RaftReplica::normalise`].
    pub(super) fn normalise(&mut self) {
        self.fetched = 0;
        let mut waiting = Vec::from(std::mem::take(&mut self.waiting));
        waiting.sort_by_key(|fetch| fetch.from);
        waiting.dedup();
        self.waiting = waiting.into();
    }
}

/// Returns when a leader resigns, unless a majority fetches (`LeaderState.timeUntilCheckQuorumExpires`).
fn quorum_deadline(cx: &RaftContext<'_>) -> SimTime {
    if cx.config.rules.checks_quorum && cx.config.voters > 1 {
        cx.now + cx.config.fetch_timeout * 3 / 2
    } else {
        SimTime::MAX
    }
}

/// Returns when a voter that has just fetched gets another BeginQuorumEpoch, unless it fetches again.
fn next_announcement(cx: &RaftContext<'_>) -> SimTime {
    if cx.config.rules.has_dynamic_quorums {
        cx.now + cx.config.fetch_timeout / 2
    } else {
        SimTime::MAX
    }
}

impl RaftReplica {
    /// Becomes the leader. It appends an entry, because only an entry of its own epoch can commit the earlier ones.
    pub(super) fn lead(&mut self, cx: &mut RaftContext<'_>) {
        let progress = Progress {
            offset: 0,
            announces_at: SimTime::ZERO,
        };
        self.high_watermark = 0;
        self.enter_leadership(self.disk.log.end().offset, progress, IDLE_INTERVAL, cx);
        cx.flush();
        self.append(cx);
    }

    /// Becomes the leader of voters that have its whole log.
    pub(super) fn lead_healthy_quorum(&mut self, cx: &mut RaftContext<'_>) {
        let progress = Progress {
            offset: self.high_watermark,
            announces_at: next_announcement(cx),
        };
        let phase = IDLE_INTERVAL - cx.random_below(IDLE_INTERVAL);
        self.enter_leadership(0, progress, phase, cx);
    }

    fn enter_leadership(
        &mut self,
        start: u32,
        progress: Progress,
        idle_time: SimDuration,
        cx: &mut RaftContext<'_>,
    ) {
        let mut voters = SmallVec::<[_; 3]>::from_elem(progress, cx.config.voters.into());
        voters[usize::from(self.id)].announces_at = SimTime::MAX;
        let leadership = Leadership {
            start,
            voters,
            fetched: 0,
            waiting: VecDeque::new(),
            lingers_until: SimTime::MAX,
            idles_until: cx.now + idle_time,
        };
        self.disk.leader = Some(self.id);
        self.candidacies = 0;
        self.enter(Role::Leader(Box::new(leadership)), quorum_deadline(cx), cx);
    }

    /// Lets a leader append an entry soon. That entry stands for all changes that are written until then.
    pub fn write(&mut self, now: SimTime) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.lingers_until = leadership.lingers_until.min(now + LINGER);
        }
    }

    /// Lets a leader append an entry now. [`Self::poll`] does that in time; a model at any time.
    pub fn append(&mut self, cx: &mut RaftContext<'_>) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let (epoch, offset) = (self.disk.epoch, self.disk.log.end().offset + 1);
        self.disk.log.extend_to(LogEnd { epoch, offset });
        leadership.voters[usize::from(self.id)].offset = offset;
        leadership.lingers_until = SimTime::MAX;

        // The followers get the entry while the leader flushes it.
        self.advance_high_watermark(cx);
        self.answer_waiting_fetches(SimTime::MAX, cx);
        cx.flush();
    }

    /// Appends the entry that is due, ends the fetches that have waited long enough, and announces the leader.
    pub(super) fn poll_leader(&mut self, cx: &mut RaftContext<'_>) {
        for voter in 0..cx.config.voters {
            let Role::Leader(leadership) = &self.role else {
                return;
            };
            if leadership.voters[usize::from(voter)].announces_at <= cx.now
                && self.try_request(voter, Request::BeginQuorumEpoch, cx)
                && cx.config.rules.has_dynamic_quorums
                && let Role::Leader(leadership) = &mut self.role
            {
                leadership.voters[usize::from(voter)].announces_at = next_announcement(cx);
            }
        }

        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let is_idle = leadership.idles_until <= cx.now;
        if is_idle {
            leadership.idles_until = cx.now + IDLE_INTERVAL;
        }
        if is_idle || leadership.lingers_until <= cx.now {
            self.append(cx);
        } else {
            self.answer_waiting_fetches(cx.now, cx);
        }
    }

    /// Handles a fetch in its own epoch, from a replica with this `end` and `high_watermark` (`handleFetchRequest`).
    pub(super) fn on_fetch(
        &mut self,
        from: RaftId,
        id: u32,
        end: LogEnd,
        high_watermark: u32,
        is_voter: bool,
        cx: &mut RaftContext<'_>,
    ) {
        let Role::Leader(leadership) = &mut self.role else {
            return self.respond(from, id, Some(Outcome::Refused), cx);
        };
        if !self.disk.log.contains(end) {
            let diverging = self.disk.log.end_of_epoch(end.epoch);
            return self.respond(from, id, Some(Outcome::Diverged(diverging)), cx);
        }

        if is_voter {
            leadership.voters[usize::from(from)] = Progress {
                offset: end.offset,
                announces_at: next_announcement(cx),
            };
            leadership.fetched |= (1 << from) | (1 << self.id);
            if leadership.fetched.count_ones() >= cx.config.majority() {
                leadership.fetched = 0;
                self.deadline = quorum_deadline(cx);
            }
            if self.advance_high_watermark(cx) && cx.config.rules.announces_commits {
                self.answer_waiting_fetches(SimTime::MAX, cx);
            }
        }

        let entries = self.disk.log.epoch_at(end.offset);
        let lacks_commit =
            cx.config.rules.announces_commits && high_watermark < self.high_watermark;
        if entries.is_some() || lacks_commit {
            let outcome = Outcome::Entries(entries.unwrap_or(end), self.high_watermark);
            self.respond(from, id, Some(outcome), cx);
        } else if let Role::Leader(leadership) = &mut self.role {
            let until = cx.now + FETCH_WAIT;
            let fetch = WaitingFetch { from, id, until };
            leadership.waiting.push_back(fetch);
        }
    }

    /// Commits the entries that a majority has, if one of them is of its own epoch. Returns whether any is new.
    fn advance_high_watermark(&mut self, cx: &RaftContext<'_>) -> bool {
        let Role::Leader(leadership) = &self.role else {
            return false;
        };
        let before = self.high_watermark;
        let offsets = || leadership.voters.iter().map(|voter| voter.offset);
        for offset in offsets().filter(|&offset| offset > before.max(leadership.start)) {
            let holders = offsets().filter(|&other| other >= offset).count();
            if holders as u32 >= cx.config.majority() {
                self.high_watermark = self.high_watermark.max(offset);
            }
        }
        self.high_watermark > before
    }

    /// Answers the waiting fetches that end by `time`. Each was at the log end when it arrived.
    fn answer_waiting_fetches(&mut self, time: SimTime, cx: &mut RaftContext<'_>) {
        while let Role::Leader(leadership) = &mut self.role
            && let Some(fetch) = leadership.waiting.pop_front_if(|fetch| fetch.until <= time)
        {
            let outcome = Outcome::Entries(self.disk.log.end(), self.high_watermark);
            self.respond(fetch.from, fetch.id, Some(outcome), cx);
        }
    }

    pub(super) fn refuse_waiting_fetches(&self, ended: Leadership, cx: &mut RaftContext<'_>) {
        let outcome = self.is_running().then_some(Outcome::Refused);
        for fetch in ended.waiting {
            self.respond(fetch.from, fetch.id, outcome, cx);
        }
    }

    /// Fetches from the leader, or from any voter to find the leader (`maybeSendFetchToBestNode`).
    pub(super) fn send_fetch(&mut self, cx: &mut RaftContext<'_>) {
        let is_fetching = self.connections.iter().any(|open| open.request.is_some());
        if is_fetching || self.fetches_from.is_some() {
            return;
        }

        let rules = cx.config.rules;
        let may_search = !self.disk.is_voter || rules.has_dynamic_quorums;
        let has_expired = !self.disk.is_voter && self.deadline == SimTime::MAX;
        let has_given_up = rules.observer_gives_up_leader && has_expired;
        let doubts_leader = match &mut self.role {
            Role::Follower { has_timed_out, .. } => std::mem::take(has_timed_out) || has_given_up,
            _ => true,
        };

        let is_ready = |&voter: &RaftId| {
            voter != self.id && self.connections[usize::from(voter)].busy_until.is_none()
        };
        let voter = match self.disk.leader.filter(is_ready) {
            Some(leader) if !(may_search && doubts_leader) => Some(leader),
            _ if may_search => {
                let first = cx.effects.random(cx.config.voters.into()) as RaftId;
                (first..cx.config.voters).chain(0..first).find(is_ready)
            }
            _ => None,
        };

        let request = Request::Fetch {
            end: self.disk.log.end(),
            high_watermark: self.high_watermark,
            is_voter: self.disk.is_voter,
        };
        if let Some(voter) = voter {
            self.try_request(voter, request, cx);
        }
    }

    /// Waits after a fetch that has found no leader. Kafka repeats it immediately, which costs a simulation too much.
    pub(super) fn delay_fetches(&mut self, cx: &RaftContext<'_>) {
        if matches!(self.role, Role::Unattached | Role::Follower { .. }) {
            self.fetches_from = Some(cx.now + RETRY_BACKOFF);
        }
    }

    /// Restarts a follower's fetch timeout. Returns `false` if the replica is no follower.
    pub(super) fn on_fetched(&mut self, cx: &RaftContext<'_>) -> bool {
        let Role::Follower { has_fetched, .. } = &mut self.role else {
            return false;
        };
        *has_fetched = true;
        self.deadline = cx.now + cx.config.fetch_timeout + self.lateness;
        true
    }

    /// Appends the leader's entries up to `end`. A high watermark that goes back is fatal (`updateHighWatermark`).
    pub(super) fn on_entries(&mut self, end: LogEnd, committed: u32, cx: &mut RaftContext<'_>) {
        if !self.on_fetched(cx) {
            return;
        }
        if end > self.disk.log.end() {
            self.disk.log.extend_to(end);
            if self.disk.is_voter {
                cx.flush();
            }
        }

        match committed.min(end.offset) {
            // A new leader has no high watermark until it has committed an entry.
            0 => {}
            lower if lower < self.high_watermark => self.fail(cx),
            high_watermark => self.high_watermark = high_watermark,
        }
    }

    /// Truncates the log to where it differs from the leader's. The loss of a committed entry is fatal.
    pub(super) fn on_diverged(&mut self, diverging: LogEnd, cx: &mut RaftContext<'_>) {
        if !self.on_fetched(cx) {
            return;
        }
        if diverging.offset < self.high_watermark {
            self.fail(cx);
        } else {
            self.disk.log.truncate(diverging);
        }
    }
}
