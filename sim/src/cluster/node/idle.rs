//! A shortcut for fetches that find nothing new, which are most events of a large cluster.
//!
//! An *idle* fetcher has the same events at the same times as any other. It only skips the loops over its
//! partitions, because they would change nothing but the time of the latest fetch. Consumers skip their idle
//! partitions in the same way. Results are equal with and without the shortcut (`tests/integration/random_clusters.rs`).
//!
//! An append ends the shortcut for its partition. A fault or a metadata change ends it everywhere.

use super::broker::clock_ms;
use super::fetcher::{FetchEntry, Fetcher};
use super::replica::NO_FETCHER;
use crate::cluster::Cluster;
use crate::cluster::observe::observer::Observer;
use crate::engine::SimTime;
use crate::protocol::FollowerLog;
use crate::protocol::follower_state::FetchObservation;

/// Whether the observer allows skipping idle fetches.
#[inline(always)]
pub(crate) fn allows_idle(observer: &dyn Observer) -> bool {
    !observer.wants_idle_steps() && !observer.wants_happenings()
}

impl Cluster {
    /// Marks a fetcher as idle if its fetch, which the leader has just read, can change nothing.
    #[inline(never)]
    pub(crate) fn try_idle(&mut self, fetcher: u32) {
        let state = &self.fetchers[fetcher as usize];
        let is_settled = |entry: &FetchEntry| {
            let (partition, slot) = (entry.partition as usize, entry.slot.into());
            let leader = &self.leaders[partition];
            let log = FollowerLog { log_end_offset: entry.offset, high_watermark: entry.offset };
            self.replica(partition, slot).log == log
                && leader.state.log() == log
                && entry.high_watermark == entry.offset
                && leader.broker == state.leader_broker
                && leader.state.isr().intersection(leader.state.replicas()).contains(slot)
        };
        if !state.entries.iter().all(is_settled) || !state.repeats_fetch() {
            return;
        }
        let state = &mut self.fetchers[fetcher as usize];
        (state.is_idle, state.idle_with_records) = (true, 0);
        for entry in &mut state.entries {
            let partition = entry.partition as usize;
            // The follower would do this when it gets the answer.
            entry.term = self.replicas[partition * self.replicas_each + usize::from(entry.slot)].term;
            self.leaders[partition].has_idle_readers = true;
            state.idle_with_records += u32::from(entry.offset > 0);
        }
        if !std::mem::replace(&mut state.was_idle, true) {
            self.idle_fetchers.push(fetcher);
        }
    }

    /// Counts a fetch of an idle fetcher. No offset has changed, so the latest invariant check still applies.
    #[inline(always)]
    pub(crate) fn serve_idle(&mut self, fetcher: u32, now: SimTime) {
        let state = &mut self.fetchers[fetcher as usize];
        state.unrecorded_fetch = now;
        self.stats.exercised.invariant_checks += state.entries.len() as u64;
        self.stats.exercised.hw_within_isr_premise += u64::from(state.idle_with_records);
    }

    /// Updates each follower's last fetch time. Call before reading these times.
    pub(crate) fn record_idle_fetches(&mut self) {
        for fetcher in 0..self.fetchers.len() {
            self.record_idle_fetch(fetcher);
        }
    }

    /// Ends the shortcut for the fetchers and consumers of a partition.
    #[inline(never)]
    pub(crate) fn end_idle_partition(&mut self, partition: usize) {
        self.leaders[partition].has_idle_readers = false;
        for slot in self.leaders[partition].state.follower_slots() {
            match self.replica(partition, slot).fetcher {
                NO_FETCHER => {}
                fetcher => self.end_idle_fetcher(fetcher as usize),
            }
        }
        self.consumers.end_idle_partition(partition as u32);
    }

    /// Ends the shortcut everywhere.
    #[inline(never)]
    pub(crate) fn end_idle(&mut self) {
        while let Some(fetcher) = self.idle_fetchers.pop() {
            self.fetchers[fetcher as usize].was_idle = false;
            self.end_idle_fetcher(fetcher as usize);
        }
        (0..self.consumers.all.len()).for_each(|consumer| self.consumers.end_idle(consumer));
    }

    pub(crate) fn end_idle_fetcher(&mut self, fetcher: usize) {
        self.record_idle_fetch(fetcher);
        self.fetchers[fetcher].is_idle = false;
    }

    fn record_idle_fetch(&mut self, fetcher: usize) {
        let Fetcher { entries, unrecorded_fetch, .. } = &mut self.fetchers[fetcher];
        let now = match std::mem::replace(unrecorded_fetch, SimTime::MAX) {
            SimTime::MAX => return,
            at => clock_ms(at),
        };
        for &FetchEntry { partition, slot, offset, .. } in entries.iter() {
            let leader = &mut self.leaders[partition as usize];
            let mut follower = *leader.state.follower(slot.into());
            let fetch = FetchObservation { offset, leader_leo: offset, high_watermark: offset, now };
            self.settings[leader.settings as usize].rules.caught_up.observe(&mut follower, fetch);
            leader.state.set_follower(slot.into(), follower);
        }
    }
}
