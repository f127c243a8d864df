//! Elections: Vote, BeginQuorumEpoch and EndQuorumEpoch, and the roles between two leaders.
//!
//! A follower whose fetches time out becomes a *candidate*: it raises its epoch, and asks for votes. From Kafka 4.0 on
//! it is first *prospective*, and asks whether it would win. So a voter that was cut off no longer deposes a leader.

use super::{LogEnd, Outcome, RaftContext, RaftId, RaftReplica, Request, Role};
use crate::time::{SimDuration, SimTime, millis};

/// The default of `controller.quorum.election.backoff.max.ms`.
const BACKOFF_MAX: SimDuration = millis(1_000);

/// The answers that a candidate has got. Each is a set with one bit for each voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Votes {
    granted: u16,
    rejected: u16,
}

impl Votes {
    fn own(id: RaftId) -> Self {
        Votes {
            granted: 1 << id,
            rejected: 0,
        }
    }

    fn is_lost(self, cx: &RaftContext<'_>) -> bool {
        u32::from(cx.config.voters) - self.rejected.count_ones() < cx.config.majority()
    }
}

/// Returns the end of a new election timeout, which is one to two times its setting.
fn election_deadline(cx: &mut RaftContext<'_>) -> SimTime {
    let timeout = cx.config.election_timeout;
    cx.now + timeout + cx.random_below(timeout)
}

impl RaftReplica {
    /// Ends the current role, whose deadline has passed. [`Self::poll`] does that in time; a model at any time.
    pub fn time_out(&mut self, cx: &mut RaftContext<'_>) {
        let has_pre_vote = cx.config.rules.has_pre_vote;
        match self.role {
            _ if !(self.disk.is_voter && self.is_running()) => self.deadline = SimTime::MAX,
            Role::Leader(_) => self.resign(cx),
            Role::Resigned(_) if has_pre_vote => self.detach(self.disk.epoch + 1, cx),
            Role::Prospective(_) => self.give_up_pre_vote(cx),
            _ if has_pre_vote => {
                let deadline = election_deadline(cx);
                self.enter(Role::Prospective(Votes::own(self.id)), deadline, cx);
                cx.flush();
                self.count_vote(self.id, true, cx);
            }
            Role::Candidate(Some(_)) => self.back_off(cx),
            _ => self.stand(cx),
        }
    }

    /// Moves to the epoch and the leader that a message names (`maybeTransition`).
    ///
    /// It is fatal if they contradict its own state (`hasConsistentLeader`). A former leader with an empty disk hears
    /// that it leads, for example.
    pub(super) fn learn(&mut self, epoch: u32, leader: Option<RaftId>, cx: &mut RaftContext<'_>) {
        let known = self.disk.leader.filter(|_| epoch == self.disk.epoch);
        match (leader, known) {
            (Some(named), _) if named == self.id && !(self.is_leader() && known.is_some()) => {
                self.fail(cx)
            }
            (Some(named), Some(known)) if named != known => self.fail(cx),
            (Some(named), None) => self.follow(epoch, named, cx),
            (None, _) if epoch > self.disk.epoch => self.detach(epoch, cx),
            _ => {}
        }
    }

    /// Becomes a follower of `leader`.
    pub(super) fn follow(&mut self, epoch: u32, leader: RaftId, cx: &mut RaftContext<'_>) {
        self.disk.set_epoch(epoch, Some(leader));
        self.candidacies = 0;
        self.lateness = cx.random_below(cx.config.wake_time);
        let role = Role::Follower {
            has_fetched: false,
            has_timed_out: false,
        };
        self.enter(role, cx.now + cx.config.fetch_timeout + self.lateness, cx);
        cx.flush();
    }

    /// Becomes unattached. A running election timeout goes on, so that a hopeless candidate cannot delay the others.
    pub(super) fn detach(&mut self, epoch: u32, cx: &mut RaftContext<'_>) {
        let deadline = match self.role {
            _ if !self.disk.is_voter => SimTime::MAX,
            Role::Prospective(votes) if !votes.is_lost(cx) => self.deadline,
            Role::Unattached | Role::Candidate(_) | Role::Resigned(_) => self.deadline,
            _ => election_deadline(cx),
        };
        self.disk.set_epoch(epoch, None);
        self.candidacies = 0;
        self.enter(Role::Unattached, deadline, cx);
        cx.flush();
    }

    /// Stops leading, and names the voters with the longest logs as its successors. After a restart it names none,
    /// so each voter has the first rank.
    pub(super) fn resign(&mut self, cx: &mut RaftContext<'_>) {
        let mut voters: Vec<_> = (0..cx.config.voters).map(|voter| (voter, 0)).collect();
        voters.remove(self.id.into());
        if let Role::Leader(leadership) = &self.role {
            voters.sort_by_key(|&(voter, _)| std::cmp::Reverse(leadership.offset_of(voter)));
            for (rank, successor) in (0..).zip(&mut voters) {
                successor.1 = rank;
            }
        }
        let deadline = election_deadline(cx);
        self.high_watermark = 0;
        self.enter(Role::Resigned(voters), deadline, cx);
    }

    /// Becomes a candidate in the next epoch.
    fn stand(&mut self, cx: &mut RaftContext<'_>) {
        self.disk.set_epoch(self.disk.epoch + 1, None);
        self.disk.vote = Some(self.id);
        self.ask_for_votes(cx);
    }

    /// Becomes a candidate in its epoch, in which it has voted for itself.
    pub(super) fn ask_for_votes(&mut self, cx: &mut RaftContext<'_>) {
        self.candidacies += 1;
        let deadline = election_deadline(cx);
        self.enter(Role::Candidate(Some(Votes::own(self.id))), deadline, cx);
        cx.flush();
        self.count_vote(self.id, true, cx);
    }

    /// Returns to the leader of its epoch, if it knows one (`prospectiveTransitionAfterElectionLoss`).
    fn give_up_pre_vote(&mut self, cx: &mut RaftContext<'_>) {
        match self.disk.leader {
            Some(leader) => self.follow(self.disk.epoch, leader, cx),
            None => self.detach(self.disk.epoch, cx),
        }
    }

    /// Waits for a random time, whose range doubles with each lost election (`binaryExponentialElectionBackoffMs`).
    fn back_off(&mut self, cx: &mut RaftContext<'_>) {
        let steps = cx.effects.random(1 << self.candidacies.clamp(1, 11));
        let backoff = if cx.config.rules.has_dynamic_quorums {
            let step = millis(50);
            (step * (steps + 1)).min(BACKOFF_MAX + cx.random_below(step))
        } else {
            (millis(100) * steps).min(BACKOFF_MAX)
        };
        self.role = Role::Candidate(None);
        self.deadline = cx.now + backoff;
    }

    /// Sends the requests of a candidate or a resigned leader to the voters that have not answered.
    pub(super) fn send_election_requests(&mut self, cx: &mut RaftContext<'_>) {
        let end = self.disk.log.end();
        for voter in 0..cx.config.voters {
            let is_open = |votes: &Votes| {
                (votes.granted | votes.rejected) & (1 << voter) == 0 && !votes.is_lost(cx)
            };
            let request = match &self.role {
                Role::Prospective(votes) if is_open(votes) => Request::PreVote(end),
                Role::Candidate(Some(votes)) if is_open(votes) => Request::Vote(end),
                Role::Resigned(successors) => {
                    match successors.iter().find(|next| next.0 == voter) {
                        Some(&(_, rank)) => Request::EndQuorumEpoch(rank),
                        None => continue,
                    }
                }
                _ => continue,
            };
            self.try_request(voter, request, cx);
        }
    }

    /// Answers a candidate whose log ends at `end` (`handleVoteRequest`, `canGrantVote`).
    pub(super) fn on_vote_request(
        &mut self,
        candidate: RaftId,
        epoch: u32,
        end: LogEnd,
        is_pre_vote: bool,
        cx: &mut RaftContext<'_>,
    ) -> Option<Outcome> {
        if epoch > self.disk.epoch {
            self.detach(epoch, cx);
        }
        // The request names the directory id of the lost disk (INVALID_VOTER_KEY).
        if !self.disk.is_voter {
            return None;
        }

        let is_up_to_date = end >= self.disk.log.end();
        let is_granted = match self.role {
            Role::Leader(_) => false,
            Role::Follower { has_fetched, .. } => is_pre_vote && is_up_to_date && !has_fetched,
            _ if is_pre_vote => is_up_to_date,
            _ => match self.disk.vote {
                Some(vote) => vote == candidate,
                None => is_up_to_date && self.disk.leader.is_none(),
            },
        };

        if is_granted && !is_pre_vote && self.disk.vote.is_none() {
            self.disk.vote = Some(candidate);
            self.deadline = election_deadline(cx);
            if let Role::Prospective(votes) = &mut self.role {
                *votes = Votes::own(self.id);
            }
            cx.flush();
        }
        Some(Outcome::Vote(is_granted))
    }

    /// Records a voter's answer, and ends the election if that decides it.
    pub(super) fn count_vote(&mut self, voter: RaftId, is_granted: bool, cx: &mut RaftContext<'_>) {
        let is_pre_vote = matches!(self.role, Role::Prospective(_));
        let (Role::Prospective(votes) | Role::Candidate(Some(votes))) = &mut self.role else {
            return;
        };
        if is_granted {
            votes.granted |= 1 << voter;
        } else {
            votes.rejected |= 1 << voter;
        }

        let is_won = votes.granted.count_ones() >= cx.config.majority();
        if is_won && is_pre_vote {
            self.stand(cx);
        } else if is_won {
            self.lead(cx);
        } else if votes.is_lost(cx) && is_pre_vote {
            self.give_up_pre_vote(cx);
        } else if votes.is_lost(cx) && cx.config.rules.backs_off_after_loss {
            self.back_off(cx);
        }
    }

    /// Handles BeginQuorumEpoch, or EndQuorumEpoch if it has a `rank` among the successors.
    pub(super) fn on_announcement(
        &mut self,
        leader: RaftId,
        epoch: u32,
        rank: Option<u16>,
        cx: &mut RaftContext<'_>,
    ) -> Option<Outcome> {
        self.learn(epoch, Some(leader), cx);
        if let (Some(rank), Role::Follower { .. }) = (rank, &self.role) {
            // The first successor stands now, and the others wait longer the lower their rank is
            // (`strictExponentialElectionBackoffMs`).
            let backoff = match rank {
                0 => SimDuration::ZERO,
                _ => BACKOFF_MAX / (1 << (cx.config.voters - 1 - rank)),
            };
            self.deadline = cx.now + backoff;
        }
        self.is_running().then_some(Outcome::Acknowledged)
    }

    /// Records that a voter has got its BeginQuorumEpoch or EndQuorumEpoch.
    pub(super) fn on_acknowledged(&mut self, voter: RaftId) {
        match &mut self.role {
            Role::Leader(leadership) => leadership.on_acknowledged(voter),
            Role::Resigned(successors) => successors.retain(|next| next.0 != voter),
            _ => {}
        }
    }
}
