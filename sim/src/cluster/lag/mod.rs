//! Mirrors and share groups, and the sampling of their lag.
//!
//! Each of these actors keeps its pending steps in its own timer queue. The scheduler's event only
//! names the actor, which keeps all events small.
//!
//! A mirror is a MirrorMaker 2 task that copies one partition. A script is a list of timed steps
//! that an actor takes instead of its normal behaviour.

mod mirror;
mod share;
mod timer_queue;

use mirror::{Mirror, MirrorEffect};
use share::ShareGroup;

use super::event::Event;
use super::monitor::{Monitor, View};
use super::observer::{LagParts, LagSample, Observer, TaskState};
use super::spec::{ClusterSpec, WriteFault};
use super::summary::LagSummary;
use super::trace::Subject;
use crate::engine::{Scheduler, SimDuration, SimTime};
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::Config;
use crate::protocol::node::broker::Replica;
use crate::protocol::records::BatchSize;
use crate::protocol::{History, Offset, TermId};

/// The name of the lag rule of share groups.
const SHARE_RULE: &str = "kip-1226";

/// `retry.backoff.ms`: the time before a client retries.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);
/// How often a mirror's write checks whether its records are replicated.
const REPLICATION_CHECK: SimDuration = SimDuration::from_millis(1);

/// Converts a time to the milliseconds that the mirror and share protocols use.
fn millis(at: SimTime) -> i64 {
    at.as_millis() as i64
}

/// Whether `offset` is the last of a block of `every` offsets. Always false if `every` is `None`.
fn is_every_nth(every: Option<u32>, offset: Offset) -> bool {
    every.is_some_and(|every| offset % Offset::from(every) == Offset::from(every) - 1)
}

/// All mirrors and share groups of a cluster.
#[derive(Clone, Debug)]
pub(super) struct LagActors {
    mirrors: Vec<Mirror>,
    share_groups: Vec<ShareGroup>,
    /// The time between lag samples.
    watch_interval: SimDuration,
}

/// Counts the steps of a script.
#[derive(Clone, Copy, Debug, Default)]
struct ScriptCounts {
    taken: u64,
    skipped: u64,
}

impl ScriptCounts {
    fn record(&mut self, was_taken: bool) {
        self.taken += u64::from(was_taken);
        self.skipped += u64::from(!was_taken);
    }
}

/// One process of a broker. A restart changes the incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Process {
    broker: BrokerId,
    incarnation: u16,
}

/// The state of a partition as a client sees it.
struct PartitionAccess<'a> {
    /// The broker of the latest leader.
    broker: BrokerId,
    high_watermark: Offset,
    /// The leader, if clients can reach it.
    leader: Option<&'a Replica>,
    /// The process of the reachable leader.
    process: Option<Process>,
    /// Whether the leader is reachable and has at least `min.insync.replicas` in its ISR.
    is_writable: bool,
}

impl<'a> PartitionAccess<'a> {
    fn at(partition: usize, view: &View<'a>, monitor: &Monitor) -> Self {
        let partition = PartitionIndex(partition as u32);
        let ((latest, log), host) = (
            monitor.latest_leader(view, partition),
            monitor.reachable_leader(view, partition).ok(),
        );
        let leader = host.map(|host| view.replica_on(host));
        PartitionAccess {
            broker: latest.broker,
            high_watermark: log.high_watermark,
            leader,
            process: host.map(|host| Process {
                broker: host.broker,
                incarnation: view.brokers[host.broker.index()].incarnation().0,
            }),
            is_writable: leader.is_some_and(|replica| {
                !replica
                    .state()
                    .is_under_min_isr(&view.config.partitions[partition].leader)
            }),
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
        let (index, watch_interval) = (
            |partition| spec.partition_index(partition).index(),
            spec.lag.watch_interval,
        );
        let mirrors = spec.lag.mirrors.iter().map(|mirror| {
            Mirror::new(
                mirror,
                index(mirror.source),
                index(mirror.target),
                watch_interval,
            )
        });
        let share_groups = spec.lag.share_groups.iter().map(|group| {
            let (mut group, partition) = (group.clone(), index(group.partition));
            group.settings = group.settings.with_defects_of(&spec.profile);
            ShareGroup::new(
                &group,
                partition,
                config.partitions[partition].hosts[0].broker,
                watch_interval,
            )
        });
        LagActors {
            mirrors: mirrors.collect(),
            share_groups: share_groups.collect(),
            watch_interval,
        }
    }

    /// Describes the mirror's next step for the trace.
    pub fn next_mirror_step(&self, mirror: usize) -> Subject<'static> {
        let actor = &self.mirrors[mirror];
        Subject::Mirror {
            mirror,
            step: actor.timers.peek().map_or("nothing", mirror::Step::name),
            partition: actor.source,
        }
    }

    /// Describes the share group's next step for the trace.
    pub fn next_share_step(&self, group: usize) -> Subject<'static> {
        let actor = &self.share_groups[group];
        Subject::ShareGroup {
            group,
            step: actor.timers.peek().map_or("nothing", share::Step::name),
            partition: actor.partition,
        }
    }

    /// Schedules an event for each new step.
    pub fn schedule(&mut self, scheduler: &mut Scheduler<Event>) {
        for (index, mirror) in (0..).zip(&mut self.mirrors) {
            mirror
                .timers
                .unscheduled
                .drain(..)
                .for_each(|at| scheduler.schedule(at, Event::MirrorStep(index)));
        }
        for (index, group) in (0..).zip(&mut self.share_groups) {
            group
                .timers
                .unscheduled
                .drain(..)
                .for_each(|at| scheduler.schedule(at, Event::ShareStep(index)));
        }
    }

    /// Takes or postpones a mirror's next step. Returns any records to append to its target.
    pub fn step_mirror(
        &mut self,
        index: u32,
        view: &View<'_>,
        monitor: &mut Monitor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> Option<Append> {
        let mirror = &mut self.mirrors[index as usize];
        let [source, target] = [mirror.source, mirror.target]
            .map(|partition| PartitionAccess::at(partition, view, monitor));
        if let Some(wait) = mirror.prepare(&source, &target, view.history) {
            mirror.timers.postpone(now + wait);
            return None;
        }
        match mirror.step(now, source.high_watermark) {
            MirrorEffect::Nothing => {}
            MirrorEffect::Append(records, write) => {
                let size = BatchSize {
                    record_bytes: mirror.spec.record_bytes,
                    records: records as u32,
                };
                return Some(Append {
                    leader: target.broker,
                    partition: PartitionIndex(mirror.target as u32),
                    size,
                    write,
                });
            }
            MirrorEffect::SampleLag => {
                mirror
                    .timers
                    .add(now + self.watch_interval, mirror::Step::SampleLag);
                mirror.report(source.high_watermark, now, &mut monitor.stats.lag, observer);
                self.copy_counters(&mut monitor.stats.lag);
            }
        }
        None
    }

    /// Completes an append. `log` ends with the mirror's records; it is `None` if the leader
    /// rejected them.
    pub fn on_appended(
        &mut self,
        index: u32,
        append: Append,
        log: Option<(TermId, Offset)>,
        now: SimTime,
    ) {
        if let Some((write, log)) = append.write.zip(log) {
            self.mirrors[index as usize]
                .timers
                .add(now, mirror::Step::Written { write, log });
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
        let access = PartitionAccess::at(group.partition, view, monitor);
        if group.needs_leader() {
            let Some(process) = access.process else {
                return group.timers.postpone(now + RETRY_BACKOFF);
            };
            group.set_leader(process);
        }
        if group.step(now, access.high_watermark) {
            group
                .timers
                .add(now + self.watch_interval, share::Step::SampleLag);
            group.report(access.high_watermark, now, &mut monitor.stats.lag, observer);
            self.copy_counters(&mut monitor.stats.lag);
        }
    }

    /// Copies the counters of all actors to the summary.
    fn copy_counters(&self, summary: &mut LagSummary) {
        let scripts = self.mirrors.iter().map(|mirror| mirror.script);
        let scripts = scripts.chain(self.share_groups.iter().map(|group| group.script));
        summary.script_steps = scripts.clone().map(|script| script.taken).sum();
        summary.script_steps_skipped = scripts.map(|script| script.skipped).sum();
        summary.groups = Default::default();
        self.share_groups
            .iter()
            .for_each(|group| summary.groups.add(&group.counts));
    }

    /// A fault of a share group's writes to its share coordinator begins or ends.
    pub fn set_write_fault(&mut self, group: usize, fault: WriteFault, is_active: bool) {
        self.share_groups[group].faults.set(fault, is_active);
    }
}

impl Mirror {
    /// Returns how long the next step must wait, for a leader or for replication of the mirror's
    /// write.
    fn prepare(
        &mut self,
        source: &PartitionAccess<'_>,
        target: &PartitionAccess<'_>,
        history: &History,
    ) -> Option<SimDuration> {
        match (*self.timers.peek()?, source.leader, target.leader) {
            (mirror::Step::PollArrives { .. }, Some(leader), _) => {
                self.find_position(leader, history)
            }
            (mirror::Step::PollArrives { .. } | mirror::Step::SampleArrives, None, _)
            | (mirror::Step::Written { .. }, _, None) => {
                return Some(RETRY_BACKOFF);
            }
            (mirror::Step::WriteArrives(_), ..) if !target.is_writable => {
                return Some(RETRY_BACKOFF);
            }
            (
                mirror::Step::Written {
                    write,
                    log: (term, end),
                },
                _,
                Some(leader),
            ) => {
                if !history.contains(leader.term(), leader.log().log_end_offset, term, end - 1) {
                    // Lost with its leader, so the producer sends it again.
                    self.timers.replace(mirror::Step::WriteArrives(write));
                    return Some(RETRY_BACKOFF);
                }
                return (leader.log().high_watermark < end).then_some(REPLICATION_CHECK);
            }
            _ => {}
        }
        None
    }

    /// Rewinds the task if the source's leader lacks records that the task has polled.
    fn find_position(&mut self, leader: &Replica, history: &History) {
        let (term, end, high_watermark) = (
            leader.term(),
            leader.log().log_end_offset,
            leader.log().high_watermark,
        );
        let shared_end = self.polled.1.min(end);
        let common = history
            .first_difference(self.polled.0, term, shared_end)
            .unwrap_or(shared_end);
        if common < self.polled.1 {
            self.rewind(common);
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
        let truth = self.true_lag(high_watermark);
        for (rule, meter) in self.meters.iter().enumerate() {
            let state = meter.state();
            summary.mirror[rule].record(state.reported, truth);
            observer.lag_sampled(&LagSample {
                at,
                partition: self.source,
                actor: &self.spec.name,
                rule: meter.rule().name(),
                reported: state.reported,
                truth,
                truth_since_read: self.truth_since_read(rule),
                processed: self.copied(high_watermark),
                end_age_ms: state.leo.map(|leo| millis(at) - leo.at),
                progress_age_ms: state.lro.map(|lro| millis(at) - lro.at),
                parts: LagParts::Mirror {
                    leo: state.leo.map(|leo| leo.offset),
                    lro: state.lro.map(|lro| lro.offset),
                    truth_at_read: self.truth_at_read(rule),
                    task: TaskState::Running,
                },
            });
        }
    }
}

impl ShareGroup {
    fn report(
        &self,
        end: Offset,
        at: SimTime,
        summary: &mut LagSummary,
        observer: &mut dyn Observer,
    ) {
        let (truth, reported) = (self.true_lag(end), &self.reported);
        let age = |read: Option<SimTime>| read.map(|read| (at - read).as_millis() as i64);
        summary.share.record(reported.lag, truth);
        observer.lag_sampled(&LagSample {
            at,
            partition: self.partition,
            actor: &self.spec.name,
            rule: SHARE_RULE,
            reported: reported.lag,
            truth,
            truth_since_read: self.truth_since_read(),
            processed: self.counts.acknowledged,
            end_age_ms: age(reported.end_at),
            progress_age_ms: age(reported.summary_at),
            parts: LagParts::Share {
                leader: &self.leader,
                persisted: self.persisted.summary(),
                high_watermark: end,
                described: reported.response,
            },
        });
    }
}
