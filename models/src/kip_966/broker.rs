//! The brokers: roles, fetches, the high watermark, and stops.

use std::cmp::Ordering;
use std::ops::Range;

use super::action::Action;
use super::message::{Alter, Altered, Fetch, Fetched, Message, Register, Registered};
use super::model::Kip966;
use super::set::{Brokers, Id, NOBODY};
use super::state::{Broker, Fetcher, Log, Metadata, Peer, Record, Role, State, Status};

/// The highest offset that a leader and all of `isr` have, as far as the leader knows; 0 if there is none.
/// The leader's own log ends at `end`.
fn replicated(broker: &Broker, id: Id, isr: Brokers, end: u8) -> u8 {
    let others = (isr - Brokers::only(id)).ids().map(|other| broker.peer(other).end.saturating_sub(1));
    others.fold(end - 1, u8::min)
}

/// Where `epoch` ends in a log: the latest epoch up to it that the log has, and the offset after it.
fn epoch_end(log: Log, epoch: u8, is_latest: bool) -> (u8, u8) {
    let before = log.records().take_while(|record| record.epoch() <= epoch);
    let before: (u8, Option<Record>) = before.fold((1, None), |(end, _), record| (end + 1, Some(record)));
    match before {
        _ if is_latest || log.end() == 1 => (epoch, log.end()),
        (end, Some(last)) => (last.epoch(), end),
        (end, None) => (epoch, end),
    }
}

/// Returns the error in the response to a fetch, or else the epoch and offset at which the logs diverge, if they do.
fn validate(leader: &Broker, fetch: &Fetch) -> Result<Option<(u8, u8)>, u8> {
    match leader.metadata.leader_epoch.cmp(&fetch.leader_epoch) {
        Ordering::Less => Err(Fetched::UNKNOWN_EPOCH),
        Ordering::Greater => Err(Fetched::FENCED_EPOCH),
        Ordering::Equal if leader.role != Role::Leader => Err(Fetched::NOT_LEADER),
        Ordering::Equal => {
            let is_latest = [leader.log.last_epoch(), fetch.leader_epoch].contains(&fetch.last_epoch);
            let (epoch, end) = epoch_end(leader.log, fetch.last_epoch, is_latest);
            Ok((epoch < fetch.last_epoch || end < fetch.offset).then_some((epoch, end)))
        }
    }
}

/// The follower truncates or appends, as a response without an error says.
fn apply_response(follower: &mut Broker, reply: &Fetched) {
    if reply.diverging_offset != 0 {
        let is_latest = reply.diverging_epoch == follower.log.last_epoch();
        let (epoch, end) = epoch_end(follower.log, reply.diverging_epoch, is_latest);
        let is_shared = epoch == reply.diverging_epoch;
        return follower.log.truncate(if is_shared { end.min(reply.diverging_offset) } else { end });
    }
    if reply.record != Record::default() {
        follower.log.append(reply.record);
    }
    if reply.high_watermark <= follower.log.end() {
        follower.high_watermark = reply.high_watermark;
    }
}

/// Whether a broker has to act on a record of the metadata log.
fn concerns<const DONE: usize>(state: &State<DONE>, id: Id, number: u8) -> bool {
    let Broker { role, metadata, .. } = state.broker(id);
    let new = state.learned(number);
    *role == Role::Leader
        || if metadata.replicas.has(id) {
            new.leader_epoch > metadata.leader_epoch
        } else {
            new.replicas.has(id)
        }
}

impl<const DONE: usize> Kip966<DONE> {
    /// Results the producer about the records at `offsets` that this broker wrote as leader.
    fn answer(state: &mut State<DONE>, id: Id, offsets: Range<u8>, acknowledged: bool) {
        let broker = state.broker(id);
        if broker.first_written == 0 {
            return;
        }
        let offsets = offsets.start.max(broker.first_written)..offsets.end.min(broker.log.end());
        let values = offsets.fold(0, |values, offset| values | 1 << broker.log.at(offset).value());
        let open = values & state.sent & !state.acknowledged & !state.refused;
        *(if acknowledged { &mut state.acknowledged } else { &mut state.refused }) |= open;
    }

    fn raise_high_watermark(
        &self,
        state: &mut State<DONE>,
        id: Id,
        isr: Brokers,
        high_watermark: u8,
        acknowledged: bool,
    ) {
        let is_frozen = self.rules.strict_min_isr && self.is_below_min(isr);
        if high_watermark > state.broker(id).high_watermark && !is_frozen {
            Self::advance(state, id, high_watermark, acknowledged);
        }
    }

    /// A leader's high watermark is higher now: the producer gets answers, and consumers can read more.
    pub(super) fn advance(state: &mut State<DONE>, id: Id, high_watermark: u8, acknowledged: bool) {
        let broker = state.broker_mut(id);
        let (log, old) = (broker.log, std::mem::replace(&mut broker.high_watermark, high_watermark));
        let is_reachable = broker.status == Status::Running;
        let end = if acknowledged { high_watermark } else { log.end() };
        Self::answer(state, id, old..end, acknowledged);
        for offset in (state.consumed.end()..high_watermark).take_while(|_| is_reachable) {
            state.consumed.append(log.at(offset));
        }
    }

    /// Raises the high watermark if the new metadata of a leader allows it.
    fn apply_isr(&self, state: &mut State<DONE>, id: Id, new: &Metadata) {
        let broker = state.broker(id);
        let offset = replicated(broker, id, new.maximal_isr, broker.log.end());
        self.raise_high_watermark(state, id, new.isr, offset + 1, !self.is_below_min(new.maximal_isr));
    }

    pub(super) fn broker_steps(
        &self,
        state: &State<DONE>,
        id: Id,
        visit: &mut dyn FnMut(Action, State<DONE>),
    ) {
        let broker = state.broker(id);
        if !broker.is_up() {
            return visit(Action::Start { broker: id }, self.start(state, id));
        }
        // Kafka takes up its roles when it has loaded its log, even if the controller refuses it as long as the session of
        // the process before lasts. Nobody can reach it then, but it can fetch.
        let follows = broker.status == Status::Running || self.released.is_some();
        if broker.registered || self.released.is_some() {
            self.read_metadata(state, id, visit);
        }
        if broker.status == Status::Running && broker.role == Role::Leader {
            self.write(state, id, visit);
            match &self.released {
                Some(rules) => self.released_lateness(rules, state, id, visit),
                None => self.propose(state, id, visit),
            }
        }
        let leader = broker.metadata.leader;
        if follows && leader != NOBODY && leader != id {
            self.fetch(state, id, leader)
                .into_iter()
                .for_each(|next| visit(Action::SendFetch { broker: id, leader }, next));
        }
        self.stops(state, id, visit);
    }

    fn start(&self, state: &State<DONE>, id: Id) -> State<DONE> {
        let mut next = *state;
        let incarnation = state.next_incarnation;
        next.next_incarnation += 1;
        let broker = next.broker_mut(id);
        broker.status = Status::Starting;
        broker.incarnation = incarnation;
        if self.released.is_some() {
            (broker.metadata, broker.metadata_read) = (Metadata::default(), state.metadata_len() - 1);
        }
        let request = Register { broker: id, broker_epoch: broker.epoch, incarnation };
        next.network.insert(Message::Register(request).word());
        next
    }

    pub(super) fn registered(
        &self,
        state: &State<DONE>,
        place: usize,
        reply: Registered,
    ) -> Option<State<DONE>> {
        let broker = state.broker(reply.broker);
        if broker.status != Status::Starting || broker.incarnation != reply.incarnation {
            return None;
        }
        let is_released = self.released.is_some();
        let is_behind = (broker.metadata_read + 1..=reply.metadata_len)
            .any(|number| concerns(state, reply.broker, number));
        if is_released && is_behind {
            return None;
        }
        let mut next = self.without(state, place);
        let broker = next.broker_mut(reply.broker);
        broker.status = Status::Running;
        broker.epoch = reply.broker_epoch;
        broker.registered = true;
        if !is_released {
            broker.metadata_read = reply.metadata_len.saturating_sub(1);
            broker.metadata = Metadata::default();
        }
        Some(next)
    }

    /// Reads any later record of the metadata log that concerns this broker, without those in between.
    fn read_metadata(&self, state: &State<DONE>, id: Id, visit: &mut dyn FnMut(Action, State<DONE>)) {
        let Broker { role, metadata, metadata_read, active, .. } = *state.broker(id);
        if self.released.is_some() && role == Role::Leader && active != state.unfenced {
            let mut next = *state;
            next.broker_mut(id).active = state.unfenced;
            visit(Action::ReadMetadata { broker: id, record: metadata_read }, next);
        }
        for number in metadata_read + 1..=state.metadata_len() {
            if concerns(state, id, number) {
                let new = state.learned(number);
                let mut next = *state;
                next.broker_mut(id).metadata_read = number;
                if let Some(rules) = &self.released {
                    self.released_metadata(rules, &mut next, id, new);
                } else if new.partition_epoch > metadata.partition_epoch {
                    self.follow_metadata(&mut next, id, metadata, new);
                }
                visit(Action::ReadMetadata { broker: id, record: number }, next);
            }
        }
    }

    fn follow_metadata(&self, next: &mut State<DONE>, id: Id, old: Metadata, new: Metadata) {
        if new.leader != id || !new.replicas.has(id) {
            return Self::stop_leading(next, id, old, new);
        }
        next.broker_mut(id).metadata = new;
        self.apply_isr(next, id, &new);
        let broker = next.broker_mut(id);
        if old.leader == id && old.leader_epoch == new.leader_epoch {
            if broker.pending_proposal().is_none() {
                broker.proposal = 0;
            }
            return;
        }
        broker.epoch_start = broker.log.end();
        let known = if broker.role == Role::Leader { new.isr } else { Brokers::NONE };
        broker.forget_peers_outside(known);
        broker.role = Role::Leader;
        broker.proposal = 0;
        broker.fetchers_mut().iter_mut().for_each(Fetcher::stop);
    }

    /// A broker follows the new leader, or has no role.
    pub(super) fn stop_leading(next: &mut State<DONE>, id: Id, old: Metadata, new: Metadata) {
        let is_replica = new.replicas.has(id);
        next.broker_mut(id).metadata = if is_replica { new } else { Metadata::default() };
        let Broker { log, high_watermark, .. } = *next.broker(id);
        if high_watermark < log.end() {
            Self::answer(next, id, high_watermark..log.end(), false);
        }
        let broker = next.broker_mut(id);
        broker.forget_peers_outside(Brokers::NONE);
        (broker.active, broker.keeps_waiting) = (Brokers::NONE, false);
        broker.proposal = 0;
        broker.first_written = 0;
        broker.epoch_start = 0;
        if is_replica && new.leader != NOBODY {
            broker.role = Role::Follower;
            if new.leader_epoch > old.leader_epoch || broker.fetcher(new.leader).offset == 0 {
                broker.fetchers_mut().iter_mut().for_each(Fetcher::stop);
                broker.fetcher(new.leader).start(log);
            }
            return;
        }
        broker.role = Role::None;
        broker.fetchers_mut().iter_mut().for_each(Fetcher::stop);
        if !is_replica {
            broker.log = Log::default();
            broker.high_watermark = 1;
        }
    }

    fn write(&self, state: &State<DONE>, id: Id, visit: &mut dyn FnMut(Action, State<DONE>)) {
        let Broker { log, metadata, .. } = *state.broker(id);
        if self.released.is_none() && self.is_below_min(metadata.maximal_isr) {
            return;
        }
        for value in (1..=self.limits.records as u8).filter(|value| state.sent >> value & 1 == 0) {
            let mut next = *state;
            next.sent |= 1 << value;
            let record = Record::new(metadata.leader_epoch, value);
            if let Some(rules) = &self.released {
                if self.released_write(rules, &mut next, id, record) {
                    visit(Action::Write { broker: id, value }, next);
                }
                continue;
            }
            let broker = next.broker_mut(id);
            broker.log.append(record);
            if broker.first_written == 0 {
                broker.first_written = log.end();
            }
            // The specification never commits the first record of a log in the step that writes it.
            if log.end() > 1 {
                let offset = replicated(broker, id, metadata.maximal_isr, log.end() + 1);
                self.raise_high_watermark(&mut next, id, metadata.isr, offset + 1, true);
            }
            visit(Action::Write { broker: id, value }, next);
        }
    }

    /// Proposes ISRs to the controller.
    fn propose(&self, state: &State<DONE>, id: Id, visit: &mut dyn FnMut(Action, State<DONE>)) {
        let broker = state.broker(id);
        if broker.pending_proposal().is_some() {
            return;
        }
        let Metadata { replicas, isr, leader_epoch, partition_epoch, .. } = broker.metadata;
        let caught_up = |&other: &Id| {
            let end = broker.peer(other).end;
            end > 0
                && (end >= broker.high_watermark || !self.rules.joins_at_high_watermark)
                && (end >= broker.epoch_start || !self.rules.joins_at_epoch_start)
        };
        let joining = (replicas - isr - Brokers::only(id)).ids().filter(caught_up);
        let joining = joining.fold(Brokers::NONE, |joining, other| joining | Brokers::only(other));
        let may_shrink = u32::from(state.shrunk) < self.limits.shrinks;
        let removable = if may_shrink { isr - Brokers::only(id) } else { Brokers::NONE };
        for removed in removable.subsets() {
            let proposed = ((isr & replicas) - removed) | joining | Brokers::only(id);
            if proposed == isr {
                continue;
            }
            let mut request =
                Alter { broker: id, isr: proposed, leader_epoch, partition_epoch, ..Alter::default() };
            request.broker_epoch = broker.epoch;
            request.epochs[usize::from(id) - 1] = broker.epoch;
            for other in (proposed - isr - Brokers::only(id)).ids() {
                request.epochs[usize::from(other) - 1] = broker.peer(other).broker_epoch;
            }
            let word = Message::Alter(request).word();
            let was_sent = state.network.contains(&word) || state.done.contains(&word);
            if was_sent && self.refusal(state, &request).is_some() {
                continue;
            }
            let mut next = *state;
            next.network.insert(word);
            next.shrunk += u8::from(!isr.is_within(proposed));
            let broker = next.broker_mut(id);
            broker.metadata.maximal_isr = proposed | isr;
            broker.proposal = word;
            visit(Action::SendAlter { broker: id, removed }, next);
        }
    }

    pub(super) fn altered(&self, state: &State<DONE>, place: usize, reply: Altered) -> Option<State<DONE>> {
        if let Some(rules) = &self.released {
            return self.released_altered(rules, state, place, reply);
        }
        let id = reply.request.broker;
        let broker = state.broker(id);
        let is_awaited = broker.status == Status::Running
            && broker.role == Role::Leader
            && broker.pending_proposal() == Some(reply.request);
        let new = if reply.is_error() {
            Metadata { maximal_isr: broker.metadata.isr, ..broker.metadata }
        } else {
            state.learned(reply.result + 1 - state.first_epoch)
        };
        let is_newer = new.partition_epoch > broker.metadata.partition_epoch
            && new.leader_epoch == broker.metadata.leader_epoch;
        if !is_awaited || !(reply.is_error() || is_newer) {
            return None;
        }
        let mut next = self.without(state, place);
        self.apply_isr(&mut next, id, &new);
        let broker = next.broker_mut(id);
        broker.metadata = new;
        broker.proposal = 0;
        Some(next)
    }

    /// Sends a fetch, unless it would change nothing. The leader need not be up.
    fn fetch(&self, state: &State<DONE>, id: Id, leader: Id) -> Option<State<DONE>> {
        let (broker, other) = (state.broker(id), state.broker(leader));
        let broker_epoch = if broker.registered { broker.epoch } else { 0 };
        let fetcher = broker.fetchers()[usize::from(leader) - 1];
        let (end, peer) = (broker.log.end(), other.peer(id));
        let has_converged = end == other.log.end()
            && broker.high_watermark == other.high_watermark
            && peer == Peer { end, broker_epoch }
            // In Kafka a fetch can also make the follower join the ISR.
            && (self.released.is_none() || other.metadata.maximal_isr.has(id));
        if fetcher.offset == 0 || fetcher.pending || has_converged {
            return None;
        }
        let request = Fetch {
            from: id,
            to: leader,
            broker_epoch,
            leader_epoch: broker.metadata.leader_epoch,
            offset: fetcher.offset,
            last_epoch: fetcher.last_epoch,
        };
        let mut next = *state;
        *next.broker_mut(id).fetcher(leader) = Fetcher { pending: true, delayed: false, ..fetcher };
        next.network.insert(Message::Fetch(request).word());
        Some(next)
    }

    pub(super) fn fetched_from(
        &self,
        state: &State<DONE>,
        place: usize,
        request: Fetch,
    ) -> Option<State<DONE>> {
        let Fetch { from, to, broker_epoch, offset, .. } = request;
        let Broker { status, log, high_watermark, metadata, .. } = *state.broker(to);
        if status != Status::Running {
            return None;
        }
        let mut next = self.without(state, place);
        let mut reply =
            Fetched { from: to, to: from, leader_epoch: metadata.leader_epoch, offset, ..Fetched::default() };
        reply.high_watermark = high_watermark;
        let diverging = match &self.released {
            Some(rules) => Self::released_validation(rules, state.broker(to), &request),
            None => validate(state.broker(to), &request),
        };
        if let Err(error) = diverging {
            reply.error = error;
        } else if let Ok(Some(diverging)) = diverging {
            (reply.diverging_epoch, reply.diverging_offset) = diverging;
        } else {
            if let Some(rules) = &self.released {
                // The answer has the high watermark from before the fetch.
                self.released_fetch(rules, &mut next, &request);
            } else {
                let leader = next.broker_mut(to);
                leader.set_peer(from, Peer { end: offset, broker_epoch });
                let committed = replicated(leader, to, metadata.maximal_isr, log.end());
                self.raise_high_watermark(&mut next, to, metadata.isr, committed + 1, true);
                reply.high_watermark = next.broker(to).high_watermark;
            }
            if offset < log.end() {
                reply.record = log.at(offset);
            }
        }
        next.network.insert(Message::Fetched(reply).word());
        Some(next)
    }

    pub(super) fn fetched(&self, state: &State<DONE>, place: usize, reply: Fetched) -> Option<State<DONE>> {
        let mut fetcher = state.broker(reply.to).fetchers()[usize::from(reply.from) - 1];
        if !state.broker(reply.to).is_up() || !fetcher.pending {
            return None;
        }
        let mut next = self.without(state, place);
        let broker = next.broker_mut(reply.to);
        fetcher.pending = false;
        if fetcher.offset == 0
            || fetcher.offset != reply.offset
            || broker.metadata.leader_epoch != reply.leader_epoch
        {
            // The reply is to an earlier role.
        } else if reply.error != 0 {
            fetcher.delayed = true;
        } else {
            match &self.released {
                Some(rules) => Self::released_fetched(rules, broker, &reply),
                None => apply_response(broker, &reply),
            }
            fetcher.start(broker.log);
        }
        *broker.fetcher(reply.from) = fetcher;
        Some(next)
    }

    fn stops(&self, state: &State<DONE>, id: Id, visit: &mut dyn FnMut(Action, State<DONE>)) {
        if let Some(rules) = &self.released {
            return self.released_stops(rules, state, id, visit);
        }
        let is_last = state.partition().isr == Brokers::only(id);
        if u32::from(state.wiped) < self.limits.wipes && !(self.limits.spare_last && is_last) {
            let next = self.wiped(state, id);
            self.fence(next, id, |leader, next| visit(Action::Wipe { broker: id, leader }, next));
        }
        if u32::from(state.kept) < self.limits.stops {
            // Before KIP-966 nobody could tell a clean stop from another.
            for clean in [false, true].into_iter().filter(|&clean| self.rules.elr || !clean) {
                let next = self.kept(state, id, clean);
                self.fence(next, id, |leader, next| visit(Action::Stop { broker: id, clean, leader }, next));
            }
        }
    }

    /// A broker stops and loses its log.
    pub(super) fn wiped(&self, state: &State<DONE>, id: Id) -> State<DONE> {
        let mut next = self.stopped(state, id);
        next.wiped += 1;
        let broker = next.broker_mut(id);
        broker.status = Status::Wiped;
        broker.epoch = 0;
        broker.log = Log::default();
        broker.high_watermark = 1;
        broker.epoch_start = 0;
        next
    }

    /// A broker stops and keeps its log. After a clean stop it can say which epoch it had.
    pub(super) fn kept(&self, state: &State<DONE>, id: Id, clean: bool) -> State<DONE> {
        let mut next = self.stopped(state, id);
        next.kept += 1;
        let broker = next.broker_mut(id);
        broker.status = Status::Stopped;
        broker.epoch = if clean { broker.epoch } else { 0 };
        next
    }

    /// What every stop does: the memory is lost, and so are the requests under way.
    fn stopped(&self, state: &State<DONE>, id: Id) -> State<DONE> {
        let mut next = *state;
        self.drop_fetches(&mut next, id);
        let Broker { role, log, high_watermark, .. } = *next.broker(id);
        if role == Role::Leader && high_watermark < log.end() {
            Self::answer(&mut next, id, high_watermark..log.end(), false);
        }
        let broker = next.broker_mut(id);
        broker.role = Role::None;
        broker.forget_peers_outside(Brokers::NONE);
        (broker.active, broker.keeps_waiting) = (Brokers::NONE, false);
        broker.proposal = 0;
        broker.first_written = 0;
        broker.incarnation = 0;
        broker.registered = false;
        next
    }

    fn drop_fetches(&self, next: &mut State<DONE>, id: Id) {
        let concerns = |word: u64| match Message::of(word) {
            Message::Fetch(Fetch { from, to, .. }) | Message::Fetched(Fetched { from, to, .. }) => {
                from == id || to == id
            }
            _ => false,
        };
        while let Some(place) = next.network.iter().position(|&word| concerns(word)) {
            self.take(next, place);
        }
        *next.broker_mut(id).fetchers_mut() = Default::default();
        for other in next.ids() {
            let fetcher = next.broker_mut(other).fetcher(id);
            if fetcher.pending {
                (fetcher.pending, fetcher.delayed) = (false, fetcher.offset != 0);
            }
        }
    }
}
