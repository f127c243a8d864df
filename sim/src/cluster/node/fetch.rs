//! The way of a fetch: to the leader, through its state, perhaps waiting, and back.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::fetcher::{AnswerBuilder, FetchEntry, FetchState, Outcome, Question};
use crate::cluster::node::idle::allows_idle;
use crate::cluster::node::leader::Leader;
use crate::cluster::node::replica::Replica;
use crate::cluster::observe::happening::{AppendSource, Happening};
use crate::cluster::observe::history::for_each_span;
use crate::cluster::observe::observer::{Observer, StepKind};
use crate::engine::SimTime;
use crate::history::{self, Cause, HistoryEvent, Removal};
use crate::protocol::profile::{Defect, FetchAnswer};
use crate::protocol::truncation::{EndOfEpoch, cut, divergence};
use crate::protocol::{FollowerLog, FollowerTruncation, ReplicaSet, ReplicaSlot};

impl Cluster {
    #[inline(never)]
    pub(crate) fn fetcher_starts(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &mut self.fetchers[fetcher as usize];
        state.take_back_delayed(now);
        if state.state == FetchState::None {
            self.send_fetch(fetcher, now, observer);
        }
    }

    #[inline(always)]
    fn send_fetch(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &self.fetchers[fetcher as usize];
        if !state.is_idle && !state.joining.is_empty() && self.ask_leader(fetcher, now) {
            return;
        }
        let state = &mut self.fetchers[fetcher as usize];
        match state.send(now) {
            Some(arrives) => {
                let life = state.life;
                self.scheduler.schedule(arrives, Event::FetchArrives { fetcher, life });
                self.tell(observer, now, |cluster| Happening::FetchSent {
                    fetch: cluster.fetch_view(fetcher),
                    arrives,
                });
            }
            None => state.state = FetchState::None,
        }
    }

    #[inline(always)]
    pub(crate) fn fetch_arrives(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &self.fetchers[fetcher as usize];
        let (broker, life) = (state.leader_broker as usize, state.life);
        if !self.brokers[broker].serves {
            self.disconnect_fetcher(fetcher, now);
            return;
        }
        match self.brokers[broker].serve(now) {
            Some(done) => {
                self.fetchers[fetcher as usize].state = FetchState::Served;
                self.scheduler.schedule(done, Event::FetchServed { fetcher, life });
            }
            None => self.fetch_served(fetcher, now, observer),
        }
    }

    /// The leader handles a fetch: for each partition it reads, takes the fetch into its state,
    /// and perhaps changes the ISR and the high watermark; then it answers or lets the fetch wait.
    #[inline]
    pub(crate) fn fetch_served(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        self.stats.fetches += 1;
        let state = &mut self.fetchers[fetcher as usize];
        if state.is_idle {
            self.serve_idle(fetcher, now);
            return self.wait_for_data(fetcher, now, observer);
        }
        let mut answer = AnswerBuilder::new(&self.limits, self.fetch_answer);
        if observer.wants_happenings() || !self.consumers.all.is_empty() {
            let left = state.entries.len();
            return self.serve_rest(fetcher, left, answer, now, observer);
        }
        // The usual case concerns only the leader: the follower is in the ISR, and no client waits.
        let mut entries = state.entries.iter_mut();
        while let Some(entry) = entries.next() {
            let (partition, slot, offset) = (entry.partition as usize, entry.slot.into(), entry.offset);
            let leader = &mut self.leaders[partition];
            let is_member =
                entry.is_known_to(leader, state.leader_broker) && leader.state.isr().contains(slot);
            if !is_member || !leader.waiters.is_empty() {
                std::hint::cold_path();
                let left = entries.len() + 1;
                return self.serve_rest(fetcher, left, answer, now, observer);
            }
            answer.add(entry, leader, &self.records);
            if self.answers_new_high_watermarks {
                answer.note_high_watermark(entry, leader);
            }
            let settings = &self.settings[leader.settings as usize];
            if leader.take_fetch(settings, (slot, offset), now, &mut self.stats).high_watermark_rose {
                leader.note_high_watermark(now, &mut self.stats);
                leader.emit_high_watermark(now, observer);
            }
            leader.tell_step(
                now,
                StepKind::Fetched { slot, offset, records: entry.records.into() },
                observer,
            );
            leader.check(&mut self.stats, now, observer);
        }
        self.answer_or_wait(fetcher, &answer, now, observer);
    }

    /// Serves the last `left` partitions of a fetch, whatever their state.
    #[inline(never)]
    fn serve_rest(
        &mut self,
        fetcher: u32,
        left: usize,
        mut answer: AnswerBuilder,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let count = self.fetchers[fetcher as usize].entries.len();
        for at in count - left..count {
            let state = &self.fetchers[fetcher as usize];
            let entry = &state.entries[at];
            let leader = &self.leaders[entry.partition as usize];
            let place = match entry.is_known_to(leader, state.leader_broker) {
                true => Some(entry.partition as usize),
                false => self.leader_for_fetch(fetcher, at, now, observer),
            };
            match place {
                Some(place) => self.take_into_state((fetcher, at), place, Some(&mut answer), now, observer),
                None => answer.is_urgent = true,
            }
        }
        self.answer_or_wait(fetcher, &answer, now, observer);
    }

    #[inline(always)]
    fn answer_or_wait(
        &mut self,
        fetcher: u32,
        answer: &AnswerBuilder,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let enough = answer.bytes >= self.limits.replica_fetch_min_bytes;
        if enough || answer.is_urgent || self.limits.replica_fetch_wait_max.is_zero() {
            return self.send_answer(fetcher, answer.bytes, now, observer);
        }
        self.fetchers[fetcher as usize].gathered = 0;
        if allows_idle(observer) {
            self.try_idle(fetcher);
        }
        self.wait_for_data(fetcher, now, observer);
    }

    /// A leader reads for `answer`, takes the fetch into its state, and perhaps changes the ISR and the high
    /// watermark.
    #[inline(always)]
    fn take_into_state(
        &mut self,
        (fetcher, at): (u32, usize),
        index: usize,
        answer: Option<&mut AnswerBuilder>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let entry = &mut self.fetchers[fetcher as usize].entries[at];
        let leader = &mut self.leaders[index];
        let (slot, old_isr) = (usize::from(entry.slot), leader.state.isr());
        if let Some(answer) = answer {
            answer.add(entry, leader, &self.records);
            if self.answers_new_high_watermarks {
                answer.note_high_watermark(entry, leader);
            }
        }
        let FetchEntry { offset, high_watermark, .. } = *entry;
        let records = entry.records.into();
        let settings = &self.settings[leader.settings as usize];
        let before = *leader.state.follower(slot);
        let effect = leader.take_fetch(settings, (slot, offset), now, &mut self.stats);
        self.tell(observer, now, |cluster| Happening::FetchRead {
            fetch: cluster.fetch_view(fetcher),
            partition: cluster.leaders[index].partition as usize,
            slot,
            offset,
            records,
            leo: cluster.leaders[index].state.log_end_offset(),
            high_watermark,
            before,
            after: *cluster.leaders[index].state.follower(slot),
        });
        let Leader { partition, ref state, .. } = self.leaders[index];
        let epoch_start = state.epoch_start_offset();
        if !old_isr.contains(slot) {
            let is_behind = offset < high_watermark.max(epoch_start);
            observer.history(now, &HistoryEvent::FetchedOutsideIsr { partition, is_behind });
        }
        if (effect.joined || effect.proposed) && offset < epoch_start {
            self.emit_counted_on((index, slot), offset..epoch_start, Cause::JoinedEarly, now, observer);
        }
        if effect.joined {
            self.expand_isr(index, old_isr, now, observer);
        }
        if effect.proposed {
            self.propose_isr(index, now);
        }
        if effect.high_watermark_rose {
            self.high_watermark_rose(index, high_watermark, now, observer);
        }
        self.leaders[index].check(&mut self.stats, now, observer);
        self.leaders[index].tell_step(now, StepKind::Fetched { slot, offset, records }, observer);
    }

    /// A leader has added a follower to its ISR: takes that back if it cannot be written.
    #[inline(never)]
    fn expand_isr(&mut self, place: usize, old: ReplicaSet, now: SimTime, observer: &mut dyn Observer) {
        if self.write_isr(place, self.leaders[place].state.isr(), now, observer) {
            self.isr_changed_by_leader(place, now, observer);
        } else {
            let leader = &mut self.leaders[place];
            leader.state.commit_isr(&self.settings[leader.settings as usize], old, clock_ms(now));
        }
    }

    /// The first fetch of a partition, or one that names an epoch or a log that is not simply the
    /// leader's. Returns the place of the leader that reads for it; none: the answer for this
    /// partition says what is wrong.
    #[inline(never)]
    fn leader_for_fetch(
        &mut self,
        fetcher: u32,
        at: usize,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> Option<usize> {
        let state = &self.fetchers[fetcher as usize];
        let entry = state.entries[at];
        let place = self.active_leader_on(entry.partition as usize, state.leader_broker);
        let refused = match place {
            None => Outcome::NotLeader,
            Some(place) => match (self.refusal(place, entry.epoch), self.divergence(place, &entry)) {
                (Some(refused), _) => refused,
                _ if !self.leaders[place].state.replicas().contains(entry.slot.into()) => Outcome::NotLeader,
                (None, found) if entry.offset < self.log_start_offset(place) => {
                    self.refuse_below_start(place, found)
                }
                (None, None) if entry.offset > self.leaders[place].state.log_end_offset() => {
                    Outcome::OutOfRange
                }
                (None, None) => {
                    self.note_first_fetch(fetcher, at, place);
                    return Some(place);
                }
                (None, Some(EndOfEpoch { epoch, end })) => {
                    let high_watermark = self.leaders[place].state.high_watermark();
                    let answer = FetchEntry { high_watermark, records: 0, ..entry };
                    self.fetchers[fetcher as usize].entries[at] = answer;
                    if self.spec.profile.defects.contains(Defect::Kafka13141) {
                        let (replica, cause) =
                            ((place, entry.slot.into()), Cause::Defect(Defect::Kafka13141));
                        self.emit_counted_on(replica, high_watermark..entry.offset, cause, now, observer);
                        self.take_into_state((fetcher, at), place, None, now, observer);
                    }
                    let entry = &mut self.fetchers[fetcher as usize].entries[at];
                    (entry.epoch, entry.offset) = (epoch, end);
                    Outcome::Diverged
                }
            },
        };
        let entry = &mut self.fetchers[fetcher as usize].entries[at];
        (entry.outcome, entry.records) = (refused, 0);
        None
    }

    /// How a leader answers a fetch below its log start, where the logs may also diverge.
    fn refuse_below_start(&self, place: usize, divergence: Option<EndOfEpoch>) -> Outcome {
        // The leader has forgotten epochs that end before the start.
        let names_epoch = divergence.is_some_and(|known| known.end > self.log_start_offset(place));
        if names_epoch && self.spec.profile.defects.contains(Defect::Kafka12996) {
            Outcome::Unusable
        } else {
            Outcome::OutOfRange
        }
    }

    /// A leader learns under which registration a follower fetches (KIP-903).
    fn note_first_fetch(&mut self, fetcher: u32, at: usize, place: usize) {
        let state = &mut self.fetchers[fetcher as usize];
        let (follower, leader) = (state.follower_broker as usize, state.leader_broker as usize);
        let entry = &mut state.entries[at];
        let slot = usize::from(entry.slot);
        entry.is_new = false;
        entry.epoch = self.leaders[place].epoch;
        if !self.spec.profile.defects.contains(Defect::Kafka14139) {
            self.with_controller(|cluster, node| {
                cluster.leaders[place].registrations[slot] = node.brokers[follower].epoch;
                cluster.update_eligible(place, &node.brokers[leader].active);
            });
        }
    }

    /// Where the leader's log and the follower's part, if the answer to a fetch has to say so.
    fn divergence(&self, place: usize, entry: &FetchEntry) -> Option<EndOfEpoch> {
        if self.truncation < FollowerTruncation::InFetch {
            return None;
        }
        let last = (self.records.history.epoch(entry.term), entry.offset);
        divergence(&self.leader_log(place), self.leaders[place].epoch, last)
    }

    #[inline]
    fn wait_for_data(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        self.stats.fetches_delayed += 1;
        self.waiting_fetches += 1;
        let deadline = now + self.limits.replica_fetch_wait_max;
        let state = &mut self.fetchers[fetcher as usize];
        (state.state, state.deadline) = (FetchState::Waiting, deadline);
        if !state.timer_pending {
            state.timer_pending = true;
            let life = state.life;
            self.scheduler.schedule(deadline, Event::FetchExpires { fetcher, life });
        }
        self.tell(observer, now, |cluster| Happening::FetchWaits {
            fetch: cluster.fetch_view(fetcher),
            deadline,
        });
        // A fetch waits for its first byte unless the minimum is higher.
        if self.limits.replica_fetch_min_bytes > 1 && !self.fetchers[fetcher as usize].is_idle {
            self.fetchers[fetcher as usize].gathered = self.bytes_for(fetcher);
            self.answer_if_enough(fetcher, now, observer);
        }
    }

    /// Bytes that a waiting fetch has gathered: up to `replica.fetch.max.bytes` of each partition.
    fn bytes_for(&self, fetcher: u32) -> u64 {
        let state = &self.fetchers[fetcher as usize];
        let bytes = state.entries.iter().map(|entry| {
            let Some(place) = self.leader_on(entry.partition as usize, state.leader_broker) else { return 0 };
            let leader = &self.leaders[place];
            let end = leader.state.log_end_offset();
            let bytes = if entry.offset >= end {
                0
            } else if leader.batches.is_mixed() {
                self.records.fit(leader.term, (entry.offset, end), u64::MAX).1
            } else {
                leader.batches.bytes_of(end - entry.offset)
            };
            bytes.min(self.limits.replica_fetch_max_bytes)
        });
        bytes.sum()
    }

    fn answer_if_enough(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let min = self.limits.replica_fetch_min_bytes;
        if self.fetchers[fetcher as usize].gathered >= min && (min <= 1 || self.bytes_for(fetcher) >= min) {
            self.answer_waiting_fetch(fetcher, now, observer);
        }
    }

    #[inline(always)]
    fn send_answer(&mut self, fetcher: u32, bytes: u64, now: SimTime, observer: &mut dyn Observer) {
        let state = &mut self.fetchers[fetcher as usize];
        let (arrives, life) = (state.answer(now, bytes), state.life);
        let copied = self.brokers[state.follower_broker as usize].count_replicated(arrives, bytes);
        self.stats.replicated_bytes_per_s_max = self.stats.replicated_bytes_per_s_max.max(copied);
        self.scheduler.schedule(arrives, Event::FetchAnswered { fetcher, life });
        self.tell(observer, now, |cluster| Happening::FetchAnswered {
            fetch: cluster.fetch_view(fetcher),
            bytes,
            arrives,
        });
    }

    #[inline(never)]
    pub(crate) fn fetch_expires(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &mut self.fetchers[fetcher as usize];
        state.timer_pending = false;
        let (FetchState::Waiting, deadline) = (state.state, state.deadline) else { return };
        if deadline > now {
            state.timer_pending = true;
            let life = state.life;
            self.scheduler.schedule(deadline, Event::FetchExpires { fetcher, life });
        } else {
            self.answer_waiting_fetch(fetcher, now, observer);
        }
    }

    /// `bytes` were appended to a partition: fetches that wait for it may have enough now.
    #[inline]
    pub(crate) fn wake_fetches(
        &mut self,
        index: usize,
        bytes: u64,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        if self.waiting_fetches > 0 {
            self.wake_waiting_fetches(index, bytes, now, observer);
        }
    }

    #[inline(never)]
    fn wake_waiting_fetches(&mut self, index: usize, bytes: u64, now: SimTime, observer: &mut dyn Observer) {
        let (broker, partition) = (self.leaders[index].broker, self.leaders[index].partition as usize);
        for slot in self.leaders[index].state.follower_slots() {
            let Replica { fetcher, since_fetch, .. } = *self.replica(partition, slot);
            let Some(state) = self.fetchers.get_mut(fetcher as usize) else { continue };
            if state.state == FetchState::Waiting
                && state.fetch_number >= since_fetch
                && state.leader_broker == broker
            {
                state.gathered += bytes;
                self.answer_if_enough(fetcher, now, observer);
            }
        }
    }

    /// Answers a fetch that waits with what is there now. The leader's state does not change:
    /// only the first read of a fetch counts.
    pub(crate) fn answer_waiting_fetch(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        self.waiting_fetches -= 1;
        if self.fetchers[fetcher as usize].is_idle {
            return self.send_answer(fetcher, 0, now, observer);
        }
        let checks_epochs = self.checks_epochs();
        let answer = AnswerBuilder::new(&self.limits, self.fetch_answer);
        let state = &mut self.fetchers[fetcher as usize];
        let bytes = state.read_again(&self.leaders, &self.records, answer, checks_epochs);
        self.send_answer(fetcher, bytes, now, observer);
    }

    /// The follower appends what it was answered, and fetches again.
    #[inline]
    pub(crate) fn fetch_answered(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        if self.fetchers[fetcher as usize].is_idle {
            return self.send_fetch(fetcher, now, observer);
        }
        let (mut refused, mut has_records, mut turns) = (false, false, false);
        for entry in &mut self.fetchers[fetcher as usize].entries {
            if entry.outcome != Outcome::Read {
                std::hint::cold_path();
                refused = true;
                continue;
            }
            let index = entry.partition as usize * self.replicas_each + usize::from(entry.slot);
            let replica = &mut self.replicas[index];
            let before = replica.log;
            turns |= has_records && entry.records == 0;
            has_records |= entry.records > 0;
            replica.log.append(entry.records.into(), entry.high_watermark);
            entry.offset = replica.log.log_end_offset;
            if replica.term != entry.term {
                std::hint::cold_path();
                let end = before.log_end_offset;
                replica.term = self.records.history.copy(replica.term, end, entry.term, entry.offset);
                entry.term = replica.term;
            }
            let id = history::Replica { partition: entry.partition, broker: replica.broker_id };
            if entry.records > 0 {
                for_each_span(
                    &self.records.history,
                    replica.term,
                    before.log_end_offset..entry.offset,
                    |span| {
                        observer.history(now, &HistoryEvent::Replicated { replica: id, span });
                    },
                );
            }
            if replica.log.high_watermark != before.high_watermark {
                observer.history(
                    now,
                    &HistoryEvent::HighWatermark { replica: id, offset: replica.log.high_watermark },
                );
            }
            if observer.wants_happenings() {
                tell_follower(entry.partition as usize, &before, replica, now, observer);
            }
        }
        if turns && self.fetch_answer > FetchAnswer::PartitionLimit {
            self.fetchers[fetcher as usize].take_turns();
        }
        if refused {
            self.handle_refusals(fetcher, now, observer);
        }
        self.send_fetch(fetcher, now, observer);
    }

    /// Parts of an answer are errors, or say that the follower's log is not a part of the leader's.
    #[cold]
    #[inline(never)]
    fn handle_refusals(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let life = self.fetchers[fetcher as usize].life;
        let retry = now + self.limits.replica_fetch_backoff;
        for at in (0..self.fetchers[fetcher as usize].entries.len()).rev() {
            let entry = self.fetchers[fetcher as usize].entries[at];
            let (partition, slot) = (entry.partition as usize, ReplicaSlot::from(entry.slot));
            let Replica { log, leader_epoch, .. } = *self.replica(partition, slot);
            match entry.outcome {
                Outcome::Read => {}
                Outcome::Diverged => {
                    let known = EndOfEpoch { epoch: entry.epoch, end: entry.offset };
                    let own = self.follower_log(partition, slot);
                    let to = cut(self.truncation, &own, log.high_watermark, Some(known)).to;
                    if self.spec.profile.defects.contains(Defect::Kafka14704) {
                        self.replica_mut(partition, slot).log.append(0, entry.high_watermark);
                    }
                    let defect = Some(Defect::Kip320FirstTry).filter(|_| !self.checks_epochs());
                    self.truncate_follower((partition, slot), to, Removal::Truncation(defect), now, observer);
                    let Replica { broker_id: broker, log: cut, .. } = *self.replica(partition, slot);
                    let (from, to) = (log.high_watermark, cut.high_watermark);
                    if from != to {
                        let replica = self.replica_id(partition, slot);
                        observer.history(now, &HistoryEvent::HighWatermark { replica, offset: to });
                        self.tell(observer, now, |_| Happening::HighWatermark {
                            partition,
                            broker,
                            leads: false,
                            from,
                            to,
                        });
                    }
                    let mut entry = entry;
                    self.refresh(&mut entry);
                    self.fetchers[fetcher as usize].entries[at] = entry;
                }
                Outcome::OutOfRange => {
                    let entry = self.fetchers[fetcher as usize].entries.remove(at);
                    let entry = FetchEntry { question: Question::LogEnd, ..entry };
                    self.fetchers[fetcher as usize].joining.push(entry);
                }
                // New metadata bring the partition back.
                Outcome::FencedEpoch if leader_epoch == entry.epoch => {
                    self.fetchers[fetcher as usize].entries.remove(at);
                }
                Outcome::Unusable => {
                    let cause = Cause::Defect(Defect::Kafka12996);
                    observer.history(now, &HistoryEvent::Stalled { partition: entry.partition, cause });
                    self.fetchers[fetcher as usize].entries.remove(at);
                }
                Outcome::NotLeader | Outcome::FencedEpoch | Outcome::UnknownEpoch => {
                    let mut entry = self.fetchers[fetcher as usize].entries.remove(at);
                    self.refresh(&mut entry);
                    self.fetchers[fetcher as usize].delay(retry, entry);
                    self.scheduler.schedule(retry, Event::FetcherStarts { fetcher, life });
                }
            }
        }
    }

    /// An answer that was under way is lost, and must not become part of the next request.
    fn drop_answer(&mut self, fetcher: u32) {
        self.end_idle_fetcher(fetcher as usize);
        let state = &mut self.fetchers[fetcher as usize];
        for entry in state.entries.iter_mut().chain(&mut state.asked) {
            entry.refresh(
                &self.replicas[entry.partition as usize * self.replicas_each + usize::from(entry.slot)],
            );
        }
    }

    /// The leader's broker closes a fetcher's connection, or refuses it.
    #[cold]
    pub(crate) fn disconnect_fetcher(&mut self, fetcher: u32, now: SimTime) {
        self.drop_answer(fetcher);
        let state = &mut self.fetchers[fetcher as usize];
        self.waiting_fetches -= u32::from(state.reset());
        let (at, life) = (state.to_follower.arrival(now, 0), state.life);
        state.state = FetchState::UnderWay;
        self.scheduler.schedule(at, Event::FetcherDisconnected { fetcher, life });
    }

    /// The follower learns of it: it waits for two backoffs, one for its partitions and one because
    /// it has none left to ask for, unless a new partition wakes it.
    pub(crate) fn fetcher_disconnected(&mut self, fetcher: u32, now: SimTime) {
        self.drop_answer(fetcher);
        let state = &mut self.fetchers[fetcher as usize];
        state.state = FetchState::None;
        let life = state.life;
        let due = now + self.limits.replica_fetch_backoff * 2;
        self.scheduler.schedule(due, Event::FetcherStarts { fetcher, life });
    }
}

/// Tells what an answer did to a follower's own log.
fn tell_follower(
    index: usize,
    before: &FollowerLog,
    replica: &Replica,
    at: SimTime,
    observer: &mut dyn Observer,
) {
    let (broker, now) = (replica.broker_id, replica.log);
    let (from, to) = (before.log_end_offset, now.log_end_offset);
    if from != to {
        let source = AppendSource::Fetch;
        observer.happened(at, &Happening::Appended { partition: index, broker, source, from, to });
    }
    let (from, to) = (before.high_watermark, now.high_watermark);
    if from != to {
        observer.happened(at, &Happening::HighWatermark { partition: index, broker, leads: false, from, to });
    }
}
