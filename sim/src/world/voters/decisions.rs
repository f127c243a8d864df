//! The active controller's queue: each decision takes effect when a majority of the voters has it.
//!
//! An entry of the metadata log stands for all *inputs* before its append: requests, commands and due tasks. An input
//! that may change the metadata waits for the commit of such an entry. Any other waits only for the entries that were
//! open when it arrived, like the responses of `QuorumController`. Inputs are decided in the order of their arrival.
//!
//! A new leader decides the inputs of the entries that it has, and then takes over. The other inputs never happened.

use std::collections::VecDeque;

use super::{Quorum, Voters};
use crate::engine::SimTime;
use crate::hardware::network::Envelope;
use crate::hardware::scheduled::{Command, Scheduled};
use isrlab_protocol::Offset;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ControllerNode, ControllerStop, Message};
use isrlab_protocol::raft::{LogEnd, RaftId};

/// The number of commits whose metadata offsets are kept. A broker that is further behind waits until it has caught up.
const COMMITS_KEPT: usize = 1024;

#[derive(Clone)]
enum Input {
    Request(BrokerIndex, Message),
    Command(Command),
}

/// The time in which one leader is the active controller.
#[derive(Clone)]
pub(super) struct Term {
    /// The voter that is active, or was so last.
    pub voter: RaftId,
    /// Its epoch, and the number of entries that it has committed.
    pub committed: LogEnd,
    /// Whether it accepts inputs.
    is_open: bool,
    /// The undecided inputs with their times, oldest first.
    inputs: VecDeque<(SimTime, Input)>,
    /// The entries that are not committed, each with the time of its append.
    open_entries: VecDeque<(LogEnd, SimTime)>,
    /// When the latest committed entry was appended.
    committed_until: SimTime,
    /// The end of the voter's latest pause. The tasks that became due before it run then.
    resumed_at: SimTime,
    /// The latest commits that changed the metadata: the high watermark, and the last metadata offset.
    commits: VecDeque<(u32, Offset)>,
}

impl Term {
    /// Returns the term of [`RaftReplica::caught_up`](isrlab_protocol::raft::RaftReplica::caught_up).
    pub(super) fn first(voter: RaftId) -> Self {
        Term {
            voter,
            committed: LogEnd {
                epoch: 1,
                offset: 1,
            },
            is_open: true,
            inputs: VecDeque::new(),
            open_entries: VecDeque::new(),
            committed_until: SimTime::ZERO,
            resumed_at: SimTime::ZERO,
            commits: VecDeque::new(),
        }
    }

    /// Commits the open entries for which `is_committed` is true.
    fn commit(&mut self, is_committed: impl Fn(LogEnd) -> bool) {
        while let Some((_, at)) = self
            .open_entries
            .pop_front_if(|(end, _)| is_committed(*end))
        {
            self.committed_until = at;
        }
    }
}

impl Input {
    fn may_write(&self, controller: &ControllerNode, at: SimTime) -> bool {
        match self {
            Input::Request(_, request) => controller.may_write(Some(&request.body), at),
            Input::Command(_) => true,
        }
    }
}

impl Voters {
    /// Whether an input that may change the metadata waits for its commit.
    pub(crate) fn await_commit(&self, controller: &ControllerNode) -> bool {
        self.term
            .inputs
            .iter()
            .any(|(at, input)| input.may_write(controller, *at))
    }
}

impl Quorum<'_> {
    /// Handles a broker's request at a voter.
    pub(super) fn on_voter_request(
        &mut self,
        voter: RaftId,
        broker: BrokerIndex,
        request: Message,
    ) {
        let call = request
            .body
            .controller_call()
            .expect("a request to the controller");
        let refusal = Message {
            generation: request.generation,
            body: Body::NotController(call),
        };
        let is_active = self.voters.term.is_open && self.voters.term.voter == voter;
        let is_suspended = !is_active && self.faults.suspends_controller(self.spec);
        let member = self.voters.member(voter);
        member.unanswered.insert((broker, call.0), refusal);

        // A deposed leader keeps the request until it learns that it no longer leads.
        let replica = &member.replica;
        let claims_lead = replica.is_leader() && replica.high_watermark() > 0 && !is_suspended;
        match request.body {
            Body::ApiVersions(number) if replica.is_running() => {
                let body = Body::ApiVersionsResponse(number);
                self.respond_from(voter, broker, Message { body, ..request })
            }
            _ if is_active => self.submit(Input::Request(broker, request)),
            _ if claims_lead => {}
            _ => self.refuse_requests(voter),
        }
    }

    /// Queues an event that sends a command to the controller. Returns `false` if no controller is active.
    pub(crate) fn submit_command(&mut self, command: Command) -> bool {
        let is_open = self.voters.term.is_open;
        if is_open {
            self.submit(Input::Command(command));
        }
        is_open
    }

    fn submit(&mut self, input: Input) {
        let now = self.now;
        if input.may_write(self.controller, now) {
            self.write_entry();
        }
        self.voters.term.inputs.push_back((now, input));
        self.decide();
    }

    fn write_entry(&mut self) {
        let (now, voter) = (self.now, self.voters.term.voter);
        self.voters.member(voter).replica.write(now);
        self.set_member_timer(voter);
    }

    /// Lets the active controller decide the inputs and the tasks that wait for no commit.
    pub(crate) fn decide(&mut self) {
        let term = &self.voters.term;
        if term.is_open && !self.is_paused(&self.voters.members[usize::from(term.voter)]) {
            self.decide_ready();
            self.record_commit();
        }
    }

    fn decide_ready(&mut self) {
        let now = self.now;
        loop {
            let term = &self.voters.term;
            let due = self
                .controller
                .tasks_due()
                .map(|due| due.max(term.resumed_at));
            let due = due.filter(|&due| due <= now);
            let input = term
                .inputs
                .front()
                .filter(|(at, _)| due.is_none_or(|due| *at < due));
            let (at, may_write) = match (input, due) {
                (Some((at, input)), _) => (*at, input.may_write(self.controller, *at)),
                (None, Some(due)) => (due, self.controller.may_write(None, due)),
                (None, None) => return,
            };

            let is_ready = if may_write || !term.is_open {
                at < term.committed_until
            } else {
                term.open_entries
                    .front()
                    .is_none_or(|&(_, appended)| at < appended)
            };
            if !is_ready {
                let has_entry = term
                    .open_entries
                    .back()
                    .is_some_and(|&(_, appended)| at < appended);
                if may_write && term.is_open && !has_entry {
                    self.write_entry();
                }
                return;
            }

            let (voter, is_open, is_input) = (term.voter, term.is_open, input.is_some());
            match self.voters.term.inputs.pop_front_if(|_| is_input) {
                None => self.call_controller(|node, cx| node.decide_tasks(at, cx)),
                Some((_, Input::Command(command))) => self
                    .environment
                    .scheduler
                    .schedule(now, Scheduled::Committed(command)),
                Some((_, Input::Request(broker, request))) => {
                    let generation = request.generation;
                    let response =
                        self.call_controller(|node, cx| node.decide(broker, request, at, cx));
                    if let Some(body) = response.filter(|_| is_open) {
                        self.respond_from(voter, broker, Message { generation, body });
                    }
                }
            }
        }
    }

    /// Notes which commit has the latest metadata, and passes it to the brokers that have seen it.
    pub(crate) fn record_commit(&mut self) {
        let last = self.controller.state().next_offset() - 1;
        let Term {
            commits, committed, ..
        } = &mut self.voters.term;
        if commits.back().is_some_and(|&(_, offset)| offset == last) {
            return;
        }
        if commits.len() == COMMITS_KEPT {
            commits.pop_front();
        }
        commits.push_back((committed.offset, last));
        for broker in (0..self.brokers.len() as u16).map(BrokerIndex) {
            self.pass_on_commits(broker);
        }
    }

    /// Lets a broker get the metadata whose commit its replica has seen.
    pub(super) fn pass_on_commits(&mut self, broker: BrokerIndex) {
        let known = self.controller.committed_on(broker);
        let commits = self.voters.term.commits.iter().rev();
        let mut new = commits.take_while(|&&(_, offset)| offset > known);
        let seen = new.find(|&&(end, _)| end <= self.replica_for(broker).high_watermark());
        if let Some(&(_, offset)) = seen {
            self.call_controller(|node, cx| node.commit_on(broker, offset, cx));
        }
    }

    /// Follows up on a handler of a voter that leads, or that led `led_epoch` before it.
    pub(super) fn follow_leader(&mut self, voter: RaftId, led_epoch: Option<u32>) {
        let committed = self.voters.term.committed;
        let member = &mut self.voters.members[usize::from(voter)];
        let disk = member.replica.disk();
        let epoch = member.replica.is_leader().then_some(disk.epoch);
        if epoch != led_epoch {
            member.lacks_commit = epoch.is_some() && !disk.log.contains(committed);
            // Late votes can elect the leader of an earlier epoch. That does no harm, unless it commits.
            if member.lacks_commit && disk.epoch >= committed.epoch {
                self.report_metadata_loss();
            }
            if voter == self.voters.term.voter {
                self.end_term();
            }
            self.refuse_requests(voter);
            self.environment.schedule_check();
        }

        let now = self.now;
        let member = &self.voters.members[usize::from(voter)];
        let (end, high_watermark) = (
            member.replica.disk().log.end(),
            member.replica.high_watermark(),
        );
        let term = &mut self.voters.term;
        if term.is_open && term.voter == voter {
            let known = term.open_entries.back().map_or(committed, |&(end, _)| end);
            if end > known {
                term.open_entries.push_back((end, now));
            }
            if high_watermark > committed.offset {
                term.committed.offset = high_watermark;
                term.commit(|end| end.offset <= high_watermark);
                self.decide();
            }
        } else if epoch.is_some() && high_watermark > 0 {
            self.take_over(voter);
        }
    }

    /// Makes a leader the active controller, once it has committed an entry of its epoch (`QuorumController.claim`).
    fn take_over(&mut self, voter: RaftId) {
        let member = &self.voters.members[usize::from(voter)];
        let (epoch, offset) = (member.replica.disk().epoch, member.replica.high_watermark());
        let committed = self.voters.term.committed;
        let is_deposed = epoch < committed.epoch
            || (epoch == committed.epoch && voter != self.voters.term.voter);
        if (is_deposed && !member.lacks_commit) || self.faults.suspends_controller(self.spec) {
            return;
        }

        if member.lacks_commit {
            self.report_metadata_loss();
        }
        self.end_term();
        let member = &mut self.voters.members[usize::from(voter)];
        let term = &mut self.voters.term;
        if std::mem::take(&mut member.lacks_commit) {
            term.open_entries.clear();
            term.commits.clear();
        }
        term.commit(|end| end.offset <= offset && member.replica.disk().log.contains(end));
        self.controller.reopen();
        self.decide_ready();

        // An entry that is already open stands for no input of this term.
        let end = self.voters.replica(voter).disk().log.end();
        self.voters.term = Term {
            committed: LogEnd { epoch, offset },
            open_entries: VecDeque::from_iter(
                (end.offset > offset).then_some((end, SimTime::ZERO)),
            ),
            commits: std::mem::take(&mut self.voters.term.commits),
            ..Term::first(voter)
        };
        self.call_controller(|node, cx| {
            node.stop(ControllerStop::Kill, cx);
            node.start(cx);
        });
        self.record_commit();
        self.report_quorum();
    }

    /// Lets the active controller accept no more inputs. An operator's commands go to the next one, if there is one.
    fn end_term(&mut self) {
        let now = self.now;
        let term = &mut self.voters.term;
        term.is_open = false;
        term.inputs.retain(|(_, input)| match *input {
            Input::Command(command) => {
                self.environment.scheduler.schedule(now, command.into());
                false
            }
            Input::Request(..) => true,
        });
        self.call_controller(|node, cx| node.stop(ControllerStop::Kill, cx));
    }

    /// Kills the active controller, while its voter goes on. The leader takes over again with its first commit after
    /// the fault. Returns whether a controller was active.
    pub(crate) fn suspend_controller(&mut self) -> bool {
        let was_active = self.voters.term.is_open;
        self.end_term();
        self.refuse_requests(self.voters.term.voter);
        was_active
    }

    /// Lets the leader take over, unless a fault still suspends the controller.
    pub(crate) fn resume_controller(&mut self) {
        for voter in 0..self.voters.config.voters {
            let member = &self.voters.members[usize::from(voter)];
            if member.replica.is_leader() && !self.is_paused(member) {
                self.follow_leader(voter, Some(member.replica.disk().epoch));
            }
        }
    }

    /// Lets the active controller continue after a pause of its voter.
    pub(super) fn on_member_resumed(&mut self, id: RaftId) {
        if id == self.voters.term.voter {
            self.voters.term.resumed_at = self.now;
            self.decide();
        }
        self.environment.schedule_check();
    }

    /// Sends a response, unless the broker or its next process has replaced the request.
    fn respond_from(&mut self, voter: RaftId, broker: BrokerIndex, response: Message) {
        let call = response
            .body
            .controller_call()
            .expect("a response of the controller");
        let unanswered = &mut self.voters.member(voter).unanswered;
        if unanswered
            .get(&(broker, call.0))
            .is_some_and(|refusal| refusal.is_same_call(&response))
        {
            unanswered.remove(&(broker, call.0));
            self.send_from(voter, broker, response);
        }
    }

    /// Refuses all requests that a voter has not answered. A machine without power does that when it starts again.
    pub(super) fn refuse_requests(&mut self, voter: RaftId) {
        let member = self.voters.member(voter);
        if !member.is_powered_off {
            for ((broker, _), refusal) in std::mem::take(&mut member.unanswered) {
                self.send_from(voter, broker, refusal);
            }
        }
    }

    fn send_from(&mut self, voter: RaftId, broker: BrokerIndex, message: Message) {
        let link = self.environment.network.voter_link(broker, voter);
        self.environment
            .send(Envelope::response(link, message), self.now, self.observer);
    }
}
