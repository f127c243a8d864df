//! How a follower's log comes to agree with that of its new leader, in the way of its version.
//!
//! Up to 0.10.2 the follower cuts its log at its own high watermark. From 0.11 to 2.6 its fetcher first
//! asks the leader where the epoch of its last record ends; one question goes out before each fetch.
//! From 2.7 on fetches carry that epoch, see [`super::fetch`].

use super::fetcher::{FetchEntry, FetchState, Outcome, Question};
use super::leader::Leader;
use super::lifecycle::Disk;
use super::replica::Replica;
use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::observe::observer::{BrokerChangeKind, Observer};
use crate::engine::SimTime;
use crate::history::{Cause, HistoryEvent, Removal};
use crate::protocol::log::NO_EPOCH;
use crate::protocol::profile::Defect;
use crate::protocol::truncation::{Cut, EndOfEpoch, LogOf, answer, cut};
use crate::protocol::{FollowerLog, FollowerTruncation, Offset, ReplicaSlot};

impl Cluster {
    /// A follower's log as the truncation rules see it.
    pub(crate) fn follower_log(&self, partition: usize, slot: ReplicaSlot) -> LogOf<'_> {
        let replica = self.replica(partition, slot);
        LogOf { history: &self.records.history, term: replica.term, end: replica.log.log_end_offset }
    }

    /// A leader's log, with the epoch that it leads in.
    pub(crate) fn leader_log(&self, place: usize) -> LogOf<'_> {
        let leader = &self.leaders[place];
        LogOf { history: &self.records.history, term: leader.term, end: leader.state.log_end_offset() }
    }

    /// Where an epoch ends, as a leader of this version says.
    pub(crate) fn end_of_epoch(&self, place: usize, epoch: i32) -> Option<EndOfEpoch> {
        let mut log = self.leader_log(place);
        if !self.spec.profile.defects.contains(Defect::Kafka7415) {
            return answer(&log, self.leaders[place].epoch, epoch);
        }
        log.term = log.history.at(log.term, log.end);
        answer(&log, NO_EPOCH, epoch).filter(|known| known.epoch != NO_EPOCH)
    }

    /// Why a leader refuses a request that names `epoch`: from 2.1 on it must be the leader's own.
    pub(crate) fn refusal(&self, place: usize, epoch: i32) -> Option<Outcome> {
        let current = self.leaders[place].epoch;
        match epoch.cmp(&current) {
            _ if !self.checks_epochs() => None,
            std::cmp::Ordering::Less => Some(Outcome::FencedEpoch),
            std::cmp::Ordering::Equal => None,
            std::cmp::Ordering::Greater => Some(Outcome::UnknownEpoch),
        }
    }

    /// Whether requests of followers are fenced by the leader epoch (KIP-320).
    pub(crate) fn checks_epochs(&self) -> bool {
        self.truncation >= FollowerTruncation::SharedEpochEndFenced
            && !self.spec.profile.defects.contains(Defect::Kip320FirstTry)
    }

    /// A broker follows a leader in a new epoch.
    pub(crate) fn follow(
        &mut self,
        (partition, slot): (usize, ReplicaSlot),
        leader: (u32, i32),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        if self.truncation == FollowerTruncation::ToHighWatermark {
            let to = self.replica(partition, slot).log.high_watermark;
            self.truncate_follower(
                (partition, slot),
                to,
                Removal::Truncation(Some(Defect::Kafka1211)),
                now,
                observer,
            );
            self.emit_reconciled((partition, slot), leader.0, Defect::Kafka1211, now, observer);
        }
        self.start_fetching(partition, slot, leader, now);
        if (FollowerTruncation::EpochEnd..FollowerTruncation::InFetch).contains(&self.truncation) {
            let fetcher = self.replica(partition, slot).fetcher;
            self.fetchers[fetcher as usize].ask_before_fetch(partition as u32);
        }
    }

    /// Whether a broker that learns of a new epoch leaves its log and its fetches as they are, because it
    /// follows that leader already. From 2.0.1 on it does so only if it has missed no epoch.
    pub(crate) fn goes_on_following(
        &mut self,
        (partition, slot): (usize, ReplicaSlot),
        leader: u32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let Replica { fetcher, leader_epoch, .. } = *self.replica(partition, slot);
        let may_miss_epochs = self.spec.profile.defects.contains(Defect::Kafka7164);
        let unfenced = !self.checks_epochs();
        let fetcher =
            self.fetchers.get_mut(fetcher as usize).filter(|fetcher| fetcher.leader_broker == leader);
        let goes_on = unfenced
            && fetcher
                .is_some_and(|fetcher| fetcher.note_epoch(partition as u32, leader_epoch, may_miss_epochs));
        if goes_on {
            self.emit_reconciled((partition, slot), leader, Defect::Kafka7164, now, observer);
        }
        goes_on
    }

    /// Partitions join a fetcher, or some of them have to ask first. Returns whether the next fetch has
    /// to wait for that.
    #[cold]
    #[inline(never)]
    pub(crate) fn ask_leader(&mut self, fetcher: u32, now: SimTime) -> bool {
        let backoff = self.limits.replica_fetch_backoff;
        let state = &mut self.fetchers[fetcher as usize];
        let life = state.life;
        let has_asked = std::mem::take(&mut state.has_asked);
        if !state.join(!has_asked) {
            // Those that have to ask again do so after the next fetch of the others.
            let waits = has_asked && state.entries.is_empty();
            if waits {
                state.state = FetchState::None;
                self.scheduler.schedule(now + backoff, Event::FetcherStarts { fetcher, life });
            }
            return waits;
        }
        state.state = FetchState::UnderWay;
        let arrives = state.to_leader.arrival(now, state.question_bytes());
        self.scheduler.schedule(arrives, Event::QuestionArrives { fetcher, life });
        true
    }

    pub(crate) fn question_arrives(&mut self, fetcher: u32, now: SimTime) {
        let broker = self.fetchers[fetcher as usize].leader_broker;
        if !self.brokers[broker as usize].serves {
            return self.disconnect_fetcher(fetcher, now);
        }
        let mut asked = std::mem::take(&mut self.fetchers[fetcher as usize].asked);
        for entry in &mut asked {
            let place = self.active_leader_on(entry.partition as usize, broker);
            let refused = place.map_or(Some(Outcome::NotLeader), |place| self.refusal(place, entry.epoch));
            entry.outcome = refused.unwrap_or(Outcome::Read);
            let Some(place) = place.filter(|_| refused.is_none()) else { continue };
            if entry.question == Question::LogEnd {
                entry.offset = self.leaders[place].state.log_end_offset();
            } else if let Some(known) = self.end_of_epoch(place, self.records.history.epoch(entry.term)) {
                (entry.outcome, entry.epoch, entry.offset) = (Outcome::Diverged, known.epoch, known.end);
            }
        }
        let state = &mut self.fetchers[fetcher as usize];
        state.asked = asked;
        let (arrives, life) = (state.to_follower.arrival(now, state.question_bytes()), state.life);
        self.scheduler.schedule(arrives, Event::QuestionAnswered { fetcher, life });
    }

    pub(crate) fn question_answered(&mut self, fetcher: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &mut self.fetchers[fetcher as usize];
        state.state = FetchState::None;
        let (life, leader) = (state.life, state.leader_broker);
        for mut entry in std::mem::take(&mut state.asked) {
            let (partition, slot) = (entry.partition as usize, ReplicaSlot::from(entry.slot));
            let known = match entry.outcome {
                Outcome::Read => None,
                Outcome::Diverged => Some(EndOfEpoch { epoch: entry.epoch, end: entry.offset }),
                refused => {
                    // New metadata bring a fenced partition back.
                    if refused != Outcome::FencedEpoch
                        || self.replica(partition, slot).leader_epoch != entry.epoch
                    {
                        self.refresh(&mut entry);
                        let retry = now + self.limits.replica_fetch_backoff;
                        self.fetchers[fetcher as usize].delay(retry, entry);
                        self.scheduler.schedule(retry, Event::FetcherStarts { fetcher, life });
                    }
                    continue;
                }
            };
            let asked = entry.question;
            let cut = match asked {
                Question::LogEnd => match self.beyond_the_end((partition, slot), entry.offset) {
                    Some(to) => Cut { to, ask_next: None },
                    None => {
                        return self.halt(self.replica(partition, slot).broker, now, observer);
                    }
                },
                _ => {
                    let high_watermark = self.replica(partition, slot).log.high_watermark;
                    cut(self.truncation, &self.follower_log(partition, slot), high_watermark, known)
                }
            };
            entry.question = match cut.ask_next {
                None | Some(NO_EPOCH) => Question::None,
                Some(_) => Question::Epoch,
            };
            let is_done = entry.question == Question::None;
            let defect = match self.truncation {
                _ if asked == Question::LogEnd && cut.to == 0 && entry.offset > 0 => Some(Defect::Kafka2143),
                _ if self.checks_epochs() => None,
                FollowerTruncation::ToHighWatermark => Some(Defect::Kafka1211),
                _ if known.is_none() && asked == Question::Epoch => Some(Defect::Kafka7415),
                FollowerTruncation::EpochEnd if asked == Question::Epoch => Some(Defect::Kafka6361),
                _ => Some(Defect::Kafka7395),
            };
            self.truncate_follower((partition, slot), cut.to, Removal::Truncation(defect), now, observer);
            if is_done {
                self.skip_deleted((partition, slot), leader, now, observer);
            }
            if let Some(rule) = defect.filter(|_| is_done) {
                self.emit_reconciled((partition, slot), leader, rule, now, observer);
            }
            self.refresh(&mut entry);
            self.fetchers[fetcher as usize].joining.push(entry);
        }
        let state = &mut self.fetchers[fetcher as usize];
        state.has_asked = !state.joining.is_empty();
        self.fetcher_starts(fetcher, now, observer);
    }

    /// A broker stops by itself because its log is longer than its leader's.
    fn halt(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        self.crash(broker, Disk::Kept, None, now, observer);
        self.tell_broker(broker, BrokerChangeKind::Halted, now, observer);
        for replica in &self.brokers[broker as usize].replicas {
            let (partition, cause) = (replica / self.replicas_each as u32, Cause::Defect(Defect::Kafka3410));
            observer.history(now, &HistoryEvent::Stalled { partition, cause });
        }
    }

    /// A follower fetched beyond its leader's end, which is at `leader_end` by now. Returns the new end
    /// of its log; `None`: its broker halts.
    fn beyond_the_end(&self, (partition, slot): (usize, ReplicaSlot), leader_end: Offset) -> Option<Offset> {
        let defects = self.spec.profile.defects;
        if leader_end < self.replica(partition, slot).log.log_end_offset {
            let may_cut = self.limits.unclean_leader_election || !defects.contains(Defect::Kafka3410);
            may_cut.then_some(leader_end)
        } else if defects.contains(Defect::Kafka2143) {
            Some(0)
        } else {
            Some(Offset::MAX)
        }
    }

    /// Where a leader's log starts. One that ends before the deleted records never heard of the deletion.
    pub(crate) fn log_start_offset(&self, place: usize) -> Offset {
        let Leader { partition, ref state, .. } = self.leaders[place];
        let start = self.partitions[partition as usize].log_start_offset;
        if state.log_end_offset() < start { 0 } else { start }
    }

    /// A follower that ends before its leader's log starts continues there.
    fn skip_deleted(
        &mut self,
        (partition, slot): (usize, ReplicaSlot),
        leader: u32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let Some(place) = self.active_leader_on(partition, leader) else { return };
        let start = self.log_start_offset(place);
        if self.replica(partition, slot).log.log_end_offset < start {
            let term = self.records.history.at(self.leaders[place].term, start);
            let replica = self.replica_mut(partition, slot);
            replica.log = FollowerLog { log_end_offset: start, high_watermark: start };
            replica.term = term;
            let (replica, reason) = (self.replica_id(partition, slot), Removal::Truncation(None));
            observer.history(now, &HistoryEvent::Truncated { replica, to: 0, reason });
            self.emit_log((partition, slot), now, observer);
        }
    }

    /// An entry of a fetcher names what its replica knows and has now.
    pub(crate) fn refresh(&self, entry: &mut FetchEntry) {
        entry.refresh(self.replica(entry.partition as usize, entry.slot.into()));
    }

    fn emit_reconciled(
        &self,
        (partition, slot): (usize, ReplicaSlot),
        leader: u32,
        rule: Defect,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let (replica, leader) = (self.replica_id(partition, slot), self.brokers[leader as usize].id);
        observer.history(now, &HistoryEvent::Reconciled { replica, leader, rule });
    }
}
