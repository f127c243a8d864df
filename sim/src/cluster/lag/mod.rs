//! Actors whose lag is watched: mirrors of one partition to another, and share groups.
//!
//! A cluster without them has none of their events; each of theirs is one small event, and what
//! is to be done stands in the actor's own agenda.

mod mirror;
mod share;
mod timer_queue;

use super::event::Event;
use super::monitor::{Monitor, View};
use super::trace::Subject;
use super::observer::{LagParts, LagSample, Observer};
use super::spec::{ClusterSpec, WriteFault};
use super::summary::LagSummary;
use crate::engine::{Scheduler, SimDuration, SimTime};
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::Config;
use crate::protocol::node::broker::Replica;
use crate::protocol::records::BatchSize;
use crate::protocol::{History, Offset, TermId};
use mirror::{Mirror, MirrorEffect};
use share::ShareGroup;

/// The rule's name under which a share group's lag is reported.
const SHARE_RULE: &str = "kip-1226";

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
#[derive(Clone, Debug)]
pub(super) struct LagActors {
    mirrors: Vec<Mirror>,
    share_groups: Vec<ShareGroup>,
    watch_interval: SimDuration,
}

/// What an actor's request finds at a partition.
struct Found<'a> {
    /// Of the latest leader.
    broker: BrokerId,
    high_watermark: Offset,
    /// The leader, if clients can reach it.
    leader: Option<&'a Replica>,
    /// Its broker, and which process of that.
    process: Option<(u32, u16)>,
    is_writable: bool,
}

impl<'a> Found<'a> {
    fn at(partition: usize, view: &View<'a>, monitor: &Monitor) -> Self {
        let partition = PartitionIndex(partition as u32);
        let ((latest, log), host) =
            (monitor.latest_leader(view, partition), monitor.reachable_leader(view, partition).ok());
        let leader = host.map(|host| view.brokers[host.broker.index()].replica(host.replica));
        Found {
            broker: latest.broker,
            high_watermark: log.high_watermark,
            leader,
            process: host
                .map(|host| (host.broker.0.into(), view.brokers[host.broker.index()].incarnation().0)),
            is_writable: leader
                .is_some_and(|own| !own.state().is_under_min_isr(&view.config.partitions[partition].leader)),
        }
    }
}

/// Records that a mirror writes with `acks=all`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Append {
    pub leader: BrokerId,
    pub partition: PartitionIndex,
    pub size: BatchSize,
    write: Option<mirror::Write>,
}

impl LagActors {
    pub fn new(spec: &ClusterSpec, config: &Config) -> Self {
        let (index, watch_interval) =
            (|partition| spec.partition_index(partition).index(), spec.lag.watch_interval);
        let mirrors = spec
            .lag
            .mirrors
            .iter()
            .map(|own| Mirror::new(own, index(own.source), index(own.target), watch_interval));
        let share_groups = spec.lag.share_groups.iter().map(|own| {
            let (mut own, partition) = (own.clone(), index(own.partition));
            own.settings = own.settings.with_defects_of(&spec.profile);
            ShareGroup::new(
                &own,
                (partition, config.partitions[partition].hosts[0].broker.0.into()),
                watch_interval,
            )
        });
        LagActors { mirrors: mirrors.collect(), share_groups: share_groups.collect(), watch_interval }
    }

    pub fn next_mirror_step(&self, mirror: usize) -> Subject<'static> {
        let own = &self.mirrors[mirror];
        Subject::Mirror {
            mirror,
            step: own.agenda.peek().map_or("nothing", mirror::Step::name),
            partition: own.source,
        }
    }

    pub fn next_share_step(&self, group: usize) -> Subject<'static> {
        let own = &self.share_groups[group];
        Subject::ShareGroup {
            group,
            step: own.agenda.peek().map_or("nothing", share::Step::name),
            partition: own.partition,
        }
    }

    /// Schedules an event for each new step.
    pub fn schedule(&mut self, scheduler: &mut Scheduler<Event>) {
        for (index, own) in (0..).zip(&mut self.mirrors) {
            own.agenda.fresh.drain(..).for_each(|at| scheduler.schedule(at, Event::MirrorStep(index)));
        }
        for (index, own) in (0..).zip(&mut self.share_groups) {
            own.agenda.fresh.drain(..).for_each(|at| scheduler.schedule(at, Event::ShareStep(index)));
        }
    }

    pub fn step_mirror(
        &mut self,
        index: u32,
        view: &View<'_>,
        monitor: &mut Monitor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> Option<Append> {
        let mirror = &mut self.mirrors[index as usize];
        let [source, target] =
            [mirror.source, mirror.target].map(|partition| Found::at(partition, view, monitor));
        if let Some(wait) = mirror.prepare(&source, &target, view.history) {
            mirror.agenda.postpone(now + wait);
            return None;
        }
        match mirror.step(now, source.high_watermark) {
            MirrorEffect::Nothing => {}
            MirrorEffect::Append(records, write) => {
                let size = BatchSize { record_bytes: mirror.spec.record_bytes, records: records as u32 };
                return Some(Append {
                    leader: target.broker,
                    partition: PartitionIndex(mirror.target as u32),
                    size,
                    write,
                });
            }
            MirrorEffect::Watch => {
                mirror.agenda.add(now + self.watch_interval, mirror::Step::Watch);
                mirror.report(source.high_watermark, now, &mut monitor.stats.lag, observer);
                self.count(&mut monitor.stats.lag);
            }
        }
        None
    }

    /// `log` ends with the mirror's records; `None` if the leader has refused them.
    pub fn on_appended(&mut self, index: u32, append: Append, log: Option<(TermId, Offset)>, now: SimTime) {
        if let Some((write, log)) = append.write.zip(log) {
            self.mirrors[index as usize].agenda.add(now, mirror::Step::Written { write, log });
        }
    }

    pub fn step_share_group(
        &mut self,
        index: u32,
        view: &View<'_>,
        monitor: &mut Monitor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let group = &mut self.share_groups[index as usize];
        let found = Found::at(group.partition, view, monitor);
        if group.needs_leader() {
            let Some(process) = found.process else { return group.agenda.postpone(now + RETRY_BACKOFF) };
            group.is_led_by(process);
        }
        if group.step(now, found.high_watermark) {
            group.agenda.add(now + self.watch_interval, share::Step::Watch);
            group.report(found.high_watermark, now, &mut monitor.stats.lag, observer);
            self.count(&mut monitor.stats.lag);
        }
    }

    fn count(&self, summary: &mut LagSummary) {
        let of_mirrors = self.mirrors.iter().map(|own| (own.script_steps, own.script_steps_skipped));
        let all = of_mirrors
            .chain(self.share_groups.iter().map(|own| (own.script_steps, own.script_steps_skipped)));
        (summary.script_steps, summary.script_steps_skipped) =
            all.fold((0, 0), |sum, own| (sum.0 + own.0, sum.1 + own.1));
        summary.groups = Default::default();
        self.share_groups.iter().for_each(|group| summary.groups.add(&group.counts));
    }

    /// A fault of a share group's writes to its share coordinator begins or ends.
    pub fn set_write_fault(&mut self, group: usize, fault: WriteFault, lasts: bool) {
        self.share_groups[group].set_write_fault(fault, lasts);
    }
}

impl Mirror {
    /// Returns how long the next step has to wait: for a leader, or for replicas to get what the mirror has written.
    fn prepare(&mut self, source: &Found<'_>, target: &Found<'_>, history: &History) -> Option<SimDuration> {
        match (*self.agenda.peek()?, source.leader, target.leader) {
            (mirror::Step::PollArrives { .. }, Some(leader), _) => self.find_position(leader, history),
            (mirror::Step::PollArrives { .. } | mirror::Step::SampleArrives, None, _)
            | (mirror::Step::Written { .. }, _, None) => {
                return Some(RETRY_BACKOFF);
            }
            (mirror::Step::WriteArrives(_), ..) if !target.is_writable => return Some(RETRY_BACKOFF),
            (mirror::Step::Written { write, log: (term, end) }, _, Some(leader)) => {
                if !history.contains(leader.term(), leader.log().log_end_offset, term, end - 1) {
                    // Lost with its leader, so the producer sends it again.
                    self.agenda.replace(mirror::Step::WriteArrives(write));
                    return Some(RETRY_BACKOFF);
                }
                return (leader.log().high_watermark < end).then_some(REPLICATION_CHECK);
            }
            _ => {}
        }
        None
    }

    /// A poll reaches the leader of the source, which may lack records that the task has polled.
    fn find_position(&mut self, leader: &Replica, history: &History) {
        let (term, end, high_watermark) =
            (leader.term(), leader.log().log_end_offset, leader.log().high_watermark);
        let common = history.first_difference(self.polled, (term, end)).unwrap_or(self.polled.1.min(end));
        if common < self.polled.1 {
            self.go_back(common);
        }
        self.check_position(self.end_of(end));
        self.polled = (history.at(term, high_watermark), high_watermark);
    }

    fn report(
        &self,
        high_watermark: Offset,
        at: SimTime,
        summary: &mut LagSummary,
        observer: &mut dyn Observer,
    ) {
        let truth = self.truth(high_watermark);
        for (rule, meter) in self.meters.iter().enumerate() {
            let state = meter.state();
            summary.mirror[rule].note(state.reported, truth);
            observer.lag_sampled(&LagSample {
                at,
                partition: self.source,
                actor: &self.spec.name,
                rule: meter.rule().name(),
                reported: state.reported,
                truth,
                end_age_ms: state.leo.map(|leo| millis(at) - leo.at),
                progress_age_ms: state.lro.map(|lro| millis(at) - lro.at),
                parts: LagParts::Mirror {
                    leo: state.leo.map(|leo| leo.offset),
                    lro: state.lro.map(|lro| lro.offset),
                    truth_at_read: self.truth_at_read(rule),
                },
            });
        }
    }
}

impl ShareGroup {
    fn report(&self, end: Offset, at: SimTime, summary: &mut LagSummary, observer: &mut dyn Observer) {
        let (truth, answered) = (self.truth(end), &self.answered);
        let age = |read: Option<SimTime>| read.map(|read| (at - read).as_millis() as i64);
        summary.share.note(answered.lag, truth);
        observer.lag_sampled(&LagSample {
            at,
            partition: self.partition,
            actor: &self.spec.name,
            rule: SHARE_RULE,
            reported: answered.lag,
            truth,
            end_age_ms: age(answered.end_at),
            progress_age_ms: age(answered.summary_at),
            parts: LagParts::Share { leader: &self.leader, persisted: self.persisted.summary() },
        });
    }
}
