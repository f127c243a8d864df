//! Actors whose lag is watched: mirrors of one partition to another, and share groups.
//!
//! A cluster without them has none of their events; each of theirs is one small event, and what
//! is to be done stands in the actor's own agenda.

mod agenda;
mod mirror;
mod mirror_script;
mod share;
mod share_script;
pub mod spec;
pub mod summary;
mod target;
pub mod writes;

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::leader::Leader;
use crate::cluster::observe::happening::{AppendSource, Happening};
use crate::cluster::observe::observer::{LagParts, LagSample, Observer};
use crate::engine::{SimDuration, SimTime};
use crate::protocol::profile::Defect;
use crate::protocol::{Acks, Offset, TermId};
use mirror::{Mirror, Then};
use share::ShareGroup;
use spec::{LagSpec, PartitionRef};

/// The rule's name under which a share group's lag is reported.
pub const SHARE_RULE: &str = "kip-1226";

/// `retry.backoff.ms`: how long a client waits before it asks again.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);
/// How often a mirror's write checks whether its records are replicated.
const REPLICATION_CHECK: SimDuration = SimDuration::from_millis(1);

/// Milliseconds since the start, as the protocols of lags count them.
fn millis(at: SimTime) -> i64 {
    at.as_millis() as i64
}

/// Whether an offset is one of every so many: the last of each so many; none: no offset is.
fn is_each(every: Option<u32>, offset: Offset) -> bool {
    every.is_some_and(|every| offset % Offset::from(every) == Offset::from(every) - 1)
}

/// All such actors of a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct LagActors {
    mirrors: Vec<Mirror>,
    share_groups: Vec<ShareGroup>,
}

impl LagActors {
    /// What a mirror does next, and the partition that it reads.
    pub(crate) fn next_mirror_step(&self, mirror: u32) -> (&'static str, usize) {
        let mirror = &self.mirrors[mirror as usize];
        (mirror.agenda.peek().map_or("nothing", mirror::Step::name), mirror.source)
    }

    /// What a share group does next, and the partition that it reads.
    pub(crate) fn next_share_step(&self, group: u32) -> (&'static str, usize) {
        let group = &self.share_groups[group as usize];
        (group.agenda.peek().map_or("nothing", share::Step::name), group.partition)
    }
}

impl Cluster {
    /// Makes the actors and schedules their first steps.
    pub(crate) fn add_lag_actors(&mut self, spec: &LagSpec, first_partitions: &[u32]) {
        let global = |(topic, partition): PartitionRef| first_partitions[topic] as usize + partition;
        let watch = spec.watch_interval;
        let mirrors = spec.mirrors.iter();
        self.lag.mirrors =
            mirrors.map(|spec| Mirror::new(spec, global(spec.source), global(spec.target), watch)).collect();
        let keeps_expired_locks = self.spec.profile.defects.contains(Defect::Kafka19476);
        let groups = spec.share_groups.iter().map(|spec| {
            let mut spec = spec.clone();
            spec.settings.defects.keeps_expired_locks |= keeps_expired_locks;
            let partition = global(spec.partition);
            ShareGroup::new(&spec, (partition, self.leaders[partition].broker), watch)
        });
        self.lag.share_groups = groups.collect();
        for mirror in 0..self.lag.mirrors.len() as u32 {
            self.schedule_mirror_steps(mirror);
        }
        for group in 0..self.lag.share_groups.len() as u32 {
            self.schedule_share_steps(group);
        }
    }

    fn schedule_mirror_steps(&mut self, mirror: u32) {
        for at in self.lag.mirrors[mirror as usize].agenda.fresh.drain(..) {
            self.scheduler.schedule(at, Event::MirrorStep { mirror });
        }
    }

    fn schedule_share_steps(&mut self, group: u32) {
        for at in self.lag.share_groups[group as usize].agenda.fresh.drain(..) {
            self.scheduler.schedule(at, Event::ShareStep { group });
        }
    }

    /// A step of one of them. Out of line: most clusters have none.
    #[cold]
    #[inline(never)]
    pub(crate) fn lag_step(&mut self, event: Event, now: SimTime, observer: &mut dyn Observer) {
        match event {
            Event::MirrorStep { mirror } => self.mirror_step(mirror, now, observer),
            Event::ShareStep { group } => self.share_step(group, now, observer),
            _ => unreachable!("no other event is a step of a mirror or a share group"),
        }
    }

    fn mirror_step(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        if let Some(until) = self.mirror_waits(number as usize, now) {
            self.lag.mirrors[number as usize].agenda.postpone(until);
            return self.schedule_mirror_steps(number);
        }
        let mirror = &mut self.lag.mirrors[number as usize];
        let high_watermark = self.leaders[mirror.source].state.high_watermark();
        match mirror.step(now, high_watermark) {
            Then::Nothing => {}
            Then::Append(records, write) => {
                let log = self.append_from_mirror(number as usize, records, now, observer);
                let written = write.zip(log).map(|(write, log)| mirror::Step::Written { write, log });
                let agenda = &mut self.lag.mirrors[number as usize].agenda;
                written.into_iter().for_each(|written| agenda.add(now, written));
            }
            Then::Watch => {
                mirror.agenda.add(now + self.spec.lag.watch_interval, mirror::Step::Watch);
                self.watch_mirror(number as usize, high_watermark, now, observer);
            }
        }
        self.schedule_mirror_steps(number);
    }

    /// Until when the next step of a mirror has to wait, because a partition has no leader that it can
    /// reach, or because replicas lack what it has written.
    fn mirror_waits(&mut self, number: usize, now: SimTime) -> Option<SimTime> {
        let Mirror { source, target, ref agenda, .. } = self.lag.mirrors[number];
        let retry = Some(now + RETRY_BACKOFF);
        match *agenda.peek()? {
            mirror::Step::PollArrives { .. } => match self.reachable_leader(source) {
                Ok(place) => self.find_position(number, place),
                Err(_) => return retry,
            },
            mirror::Step::SampleArrives if self.reachable_leader(source).is_err() => return retry,
            mirror::Step::WriteArrives(_) => {
                let leader = self.reachable_leader(target).map(|place| &self.leaders[place].state);
                if !leader.is_ok_and(|leader| !leader.is_under_min_isr(self.settings_of(target))) {
                    return retry;
                }
            }
            mirror::Step::Written { write, log: (term, end) } => {
                let Ok(place) = self.reachable_leader(target) else { return retry };
                let Leader { term: log, ref state, .. } = self.leaders[place];
                if !self.records.history.contains(log, state.log_end_offset(), term, end - 1) {
                    // Lost with its leader, so the producer sends it again.
                    self.lag.mirrors[number].agenda.replace(mirror::Step::WriteArrives(write));
                    return retry;
                } else if state.high_watermark() < end {
                    return Some(now + REPLICATION_CHECK);
                }
            }
            _ => {}
        }
        None
    }

    /// A poll reaches the leader of the source, which may lack records that the task has polled.
    fn find_position(&mut self, number: usize, place: usize) {
        let Leader { term, ref state, .. } = self.leaders[place];
        let mirror = &mut self.lag.mirrors[number];
        let (end, high_watermark) = (state.log_end_offset(), state.high_watermark());
        let difference = self.records.history.first_difference(mirror.polled, (term, end));
        let common = difference.unwrap_or(mirror.polled.1.min(end));
        if common < mirror.polled.1 {
            mirror.go_back(common);
        }
        mirror.check_position(mirror.end_of(end));
        mirror.polled = (self.records.history.at(term, high_watermark), high_watermark);
    }

    /// A mirror's records are appended at their leader, with acks=all. Returns the log up to them;
    /// `None` if the leader refuses them.
    fn append_from_mirror(
        &mut self,
        mirror: usize,
        records: i64,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> Option<(TermId, Offset)> {
        let Mirror { target: index, ref spec, .. } = self.lag.mirrors[mirror];
        let record_bytes = u64::from(spec.record_bytes);
        let leader = &mut self.leaders[index];
        let settings = &self.settings[leader.settings as usize];
        let base = leader.state.log_end_offset();
        let high_watermark = leader.state.high_watermark();
        let rose = leader.state.append(settings, records, Acks::All, clock_ms(now)).ok()?;
        leader.note_append(rose, now, &mut self.stats);
        leader.emit_append(records, None, now, observer);
        self.note_batch(index, base, record_bytes as u32, records as u32);
        self.stats.records_appended += records as u64;
        self.stats.bytes_appended += records as u64 * record_bytes;
        self.tell(observer, now, |cluster| Happening::Appended {
            partition: index,
            broker: cluster.leader_id(index),
            source: AppendSource::Mirror(mirror),
            from: base,
            to: base + records,
        });
        if rose {
            self.tell_high_watermark(index, high_watermark, now, observer);
            self.complete_waiters(index, now, observer);
        }
        self.wake_fetches(index, records as u64 * record_bytes, now, observer);
        self.leaders[index].check(&mut self.stats, now, observer);
        Some((self.leaders[index].term, base + records))
    }

    fn share_step(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        let partition = self.lag.share_groups[number as usize].partition;
        let leader = self.reachable_leader(partition).ok().map(|place| self.leaders[place].broker);
        let leader = leader.map(|broker| (broker, self.life_of(broker)));
        let group = &mut self.lag.share_groups[number as usize];
        if group.needs_leader() {
            match leader {
                Some(leader) => group.is_led_by(leader),
                None => {
                    group.agenda.postpone(now + RETRY_BACKOFF);
                    return self.schedule_share_steps(number);
                }
            }
        }
        let high_watermark = self.leaders[partition].state.high_watermark();
        if group.step(now, high_watermark) {
            group.agenda.add(now + self.spec.lag.watch_interval, share::Step::Watch);
            self.watch_share_group(number as usize, high_watermark, now, observer);
        }
        self.schedule_share_steps(number);
    }

    fn watch_mirror(
        &mut self,
        number: usize,
        high_watermark: Offset,
        at: SimTime,
        observer: &mut dyn Observer,
    ) {
        let mirror = &self.lag.mirrors[number];
        let millis = at.as_millis() as i64;
        let truth = mirror.truth(high_watermark);
        for (rule, meter) in mirror.meters.iter().enumerate() {
            let state = meter.state();
            self.stats.lag.mirror[rule].note(state.reported, truth);
            observer.lag_sampled(&LagSample {
                at,
                partition: mirror.source,
                actor: &mirror.spec.name,
                rule: meter.rule().name(),
                reported: state.reported,
                truth,
                end_age_ms: state.leo.map(|leo| millis - leo.at),
                progress_age_ms: state.lro.map(|lro| millis - lro.at),
                parts: LagParts::Mirror {
                    leo: state.leo.map(|leo| leo.offset),
                    lro: state.lro.map(|lro| lro.offset),
                    truth_then: mirror.truth_then(rule),
                },
            });
        }
        self.count_script_steps();
    }

    fn count_script_steps(&mut self) {
        let (mirrors, groups) = (&self.lag.mirrors, &self.lag.share_groups);
        let of_mirrors = mirrors.iter().map(|mirror| (mirror.script_steps, mirror.script_steps_skipped));
        let of_groups = groups.iter().map(|group| (group.script_steps, group.script_steps_skipped));
        let all = of_mirrors.chain(of_groups);
        let (taken, skipped) = all.fold((0, 0), |sum, steps| (sum.0 + steps.0, sum.1 + steps.1));
        (self.stats.lag.script_steps, self.stats.lag.script_steps_skipped) = (taken, skipped);
    }

    fn watch_share_group(&mut self, number: usize, end: Offset, at: SimTime, observer: &mut dyn Observer) {
        let group = &self.lag.share_groups[number];
        let truth = group.truth(end);
        let answered = &group.answered;
        let age = |read: Option<SimTime>| read.map(|read| (at - read).as_millis() as i64);
        self.stats.lag.share.note(answered.lag, truth);
        let mut counts = summary::ShareCounts::default();
        self.lag.share_groups.iter().for_each(|group| counts.add(&group.counts));
        self.stats.lag.groups = counts;
        observer.lag_sampled(&LagSample {
            at,
            partition: group.partition,
            actor: &group.spec.name,
            rule: SHARE_RULE,
            reported: answered.lag,
            truth,
            end_age_ms: age(answered.end_at),
            progress_age_ms: age(answered.summary_at),
            parts: LagParts::Share { leader: &group.leader, persisted: group.persisted.summary() },
        });
        self.count_script_steps();
    }

    /// A fault of a share group's writes to its share coordinator begins or ends.
    pub(crate) fn set_share_write_fault(&mut self, group: usize, fault: writes::WriteFault, lasts: bool) {
        self.lag.share_groups[group].set_write_fault(fault, lasts);
    }
}
