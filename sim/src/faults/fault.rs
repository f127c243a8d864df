//! One fault of a scenario during a run: when it is next due, its active occurrences, and whether it had an effect.

use std::collections::VecDeque;

use crate::engine::{RandomStream, Scheduler, SimDuration, SimTime, Streams};
use crate::hardware::machine::Machine;
use crate::hardware::scheduled::Scheduled;
use crate::spec::{FaultEffect, FaultSpec, FaultTrigger};
use isrlab_protocol::Offset;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Broker, Host};

/// One start of a fault, stored until it ends. A repeating fault has several occurrences.
#[derive(Clone, Debug)]
pub(super) struct Occurrence {
    /// The brokers that the fault targets. A role such as "the leader" is resolved when the occurrence starts.
    pub brokers: Vec<BrokerIndex>,
    pub end: SimTime,
}

/// An occurrence that slows down brokers which were not running when it started.
#[derive(Clone, Debug)]
pub(super) struct DormantOccurrence {
    pub brokers: Vec<BrokerIndex>,
    pub start: SimTime,
    /// `None` if the effect stays, as a throttle does.
    pub end: Option<SimTime>,
}

/// The end offset that a replica's log reached at some time.
#[derive(Clone, Copy, Debug)]
struct LogEnd {
    at: SimTime,
    host: Host,
    end: Offset,
}

/// An injected fault and its state during the run.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub spec: FaultSpec,
    /// When the next occurrence is due. The occurrence starts `delay` later. A fault with a trigger waits for its
    /// trigger event from this time on.
    next_due: Option<SimTime>,
    delay: SimDuration,
    /// The random stream for `delay`; `None` if the fault has no `spread`.
    delay_stream: Option<RandomStream>,
    /// The random stream that picks the target broker; `None` unless the target is [`BrokerRef::Random`].
    pub broker_stream: Option<RandomStream>,
    /// The number of occurrences that had an effect.
    pub applied: u64,
    /// The occurrences whose brokers were all stopped. Each has an effect only if a broker starts in time.
    pub dormant: Vec<DormantOccurrence>,
    /// Why an occurrence had no effect, such as "the broker was not running". Only the first reason is kept.
    pub obstacle: Option<&'static str>,
    /// The scheduled end of the first occurrence; `None` until that occurrence has started.
    pub first_end: Option<SimTime>,
    /// The active occurrences, oldest first.
    pub active: VecDeque<Occurrence>,
    /// The number of occurrences that have ended before their scheduled end.
    pub ended_early: usize,
    /// For a power loss: the flushed end offset of each log, by broker.
    flushed_ends: Vec<Vec<Offset>>,
    /// For a power loss with a trigger: the log end offsets that are not flushed yet, oldest first. The time of the
    /// power loss is not known in advance, so entries move to `flushed_ends` as they age.
    unflushed_ends: VecDeque<LogEnd>,
    /// The broker that the trigger event was about, such as the follower that left the ISR; `None` until the trigger
    /// fires. For a [`FaultEffect::Hold`] that names a broker, the broker whose message it waits for.
    pub subject: Option<BrokerIndex>,
}

impl Fault {
    pub(super) fn new(spec: &FaultSpec, streams: &Streams) -> Self {
        let mut fault = Fault {
            spec: spec.clone(),
            next_due: None,
            delay: SimDuration::ZERO,
            delay_stream: (!spec.schedule.spread.is_zero())
                .then(|| streams.stream(&spec.name, "delay")),
            broker_stream: spec
                .effect
                .has_random_broker()
                .then(|| streams.stream(&spec.name, "broker")),
            applied: 0,
            dormant: Vec::new(),
            obstacle: None,
            first_end: None,
            active: VecDeque::new(),
            ended_early: 0,
            flushed_ends: Vec::new(),
            unflushed_ends: VecDeque::new(),
            subject: None,
        };
        fault.plan(Some(spec.schedule.at));
        fault
    }

    /// Sets the next occurrence to `at` if that is before `until`, and draws its delay.
    fn plan(&mut self, at: Option<SimTime>) {
        self.next_due = at.filter(|&at| self.spec.schedule.until.is_none_or(|until| at < until));
        if let Some(stream) = &mut self.delay_stream {
            self.delay = stream.duration_up_to(self.spec.schedule.spread);
        }
    }

    /// Plans the next repetition, `every` after the current occurrence was due. A one-off fault gets no repetition.
    pub(super) fn plan_repetition(&mut self) {
        let next = match (self.next_due, self.spec.schedule.every) {
            (Some(at), Some(every)) if self.spec.can_repeat() => Some(at + every),
            _ => None,
        };
        self.plan(next);
    }

    /// Schedules the next planned occurrence. If the fault has a trigger, [`Self::on_trigger`] does that instead.
    pub(super) fn schedule(&self, index: u32, scheduler: &mut Scheduler<Scheduled>) {
        let Some(at) = self
            .next_due
            .map(|at| (at + self.delay).max(scheduler.now()))
        else {
            return;
        };

        // A power loss truncates each log to its end offset at the last flush, so schedule that flush. With a trigger,
        // the time of the power loss is unknown, so track the end offsets from the start of the run.
        if let Some(unflushed) = self.spec.effect.unflushed() {
            let flush = if self.spec.schedule.after.is_some() {
                SimTime::ZERO
            } else {
                at - unflushed
            };
            scheduler.schedule(flush.max(scheduler.now()), Scheduled::Flush(index));
        }

        if self.spec.schedule.after.is_none() {
            scheduler.schedule(at, self.first_event(index));
        }
    }

    /// Whether an occurrence is planned, or may still be triggered.
    pub(super) fn can_start_after(&self, now: SimTime) -> bool {
        let schedule = &self.spec.schedule;
        let delay = self.delay
            + schedule
                .after
                .map_or(SimDuration::ZERO, |trigger| trigger.delay);
        self.next_due.is_some() && schedule.until.is_none_or(|until| now <= until + delay)
    }

    /// Explains why the fault has never had an effect. The text is a clause, for use in a longer message.
    pub(super) fn why_idle(&self) -> String {
        let is_hold = matches!(self.spec.effect, FaultEffect::Hold { .. });
        match (self.obstacle, self.spec.schedule.after) {
            (Some(obstacle), _) => obstacle.to_owned(),
            (None, Some(trigger)) if self.subject.is_none() => {
                format!("its trigger {} did not occur in time", trigger.event.name())
            }
            (None, _) if is_hold => "no such message was sent in time".to_owned(),
            (None, _) => "the load ended before it was due".to_owned(),
        }
    }

    /// Counts the occurrences that had an effect only when one of their brokers started.
    pub(super) fn occurrences_after_restart(&self, machines: &[Machine]) -> u64 {
        let has_restart = |occurrence: &&DormantOccurrence| {
            let brokers = occurrence.brokers.iter();
            let mut restarts = brokers.flat_map(|&broker| &machines[broker.index()].restarts);
            restarts.any(|&at| occurrence.start <= at && occurrence.end.is_none_or(|end| at < end))
        };
        self.dormant.iter().filter(has_restart).count() as u64
    }

    /// Returns the event that begins an occurrence of the fault.
    ///
    /// A [`FaultEffect::Hold`] starts only when the message that it will delay is sent.
    fn first_event(&self, index: u32) -> Scheduled {
        match self.spec.effect {
            FaultEffect::Hold { .. } => Scheduled::AwaitMessage(index),
            _ => Scheduled::FaultStarts(index),
        }
    }

    /// Schedules the fault if it is waiting for this trigger `event`. `subject` is the broker that the event is about.
    /// Only the first matching event counts.
    pub(super) fn on_trigger(
        &mut self,
        index: u32,
        event: FaultTrigger,
        subject: BrokerIndex,
        scheduler: &mut Scheduler<Scheduled>,
    ) {
        let now = scheduler.now();
        let Some(trigger) = self.spec.schedule.after else {
            return;
        };
        let Some(from) = self.next_due else {
            return;
        };

        let is_waiting = self.subject.is_none()
            && from <= now
            && self.spec.schedule.until.is_none_or(|until| now < until);
        if is_waiting && event == trigger.event {
            self.subject = Some(subject);
            scheduler.schedule(now + trigger.delay + self.delay, self.first_event(index));
        }
    }

    /// Notes the new end offset of a log, so that a power loss knows which records are on the disk.
    pub(super) fn on_log_end(&mut self, now: SimTime, host: Host, end: Offset) {
        // A truncation lowers the flushed end offset, because the records that replace the truncated records are not on
        // the disk yet.
        if let Some(flushed) = self.flushed_ends.get_mut(host.broker.index()) {
            flushed[host.replica] = flushed[host.replica].min(end);
        }

        if let Some(unflushed) = self.spec.effect.unflushed()
            && self.spec.schedule.after.is_some()
            && self.next_due.is_some()
        {
            self.unflushed_ends.push_back(LogEnd { at: now, host, end });
            self.flush_before(now - unflushed);
        }
    }

    /// Treats the log changes before `time` as flushed: moves their end offsets to `flushed_ends`.
    pub(super) fn flush_before(&mut self, time: SimTime) {
        while let Some(LogEnd { host, end, .. }) =
            self.unflushed_ends.pop_front_if(|log| log.at < time)
        {
            self.flushed_ends[host.broker][host.replica] = end;
        }
    }

    /// Returns the end offset that each log of a broker keeps in this power loss.
    pub(super) fn ends_on_disk(&self, broker: BrokerIndex) -> Vec<Offset> {
        let mut ends = self.flushed_ends[broker].clone();
        // A truncation since the flush also removes flushed records.
        for &LogEnd { host, end, .. } in &self.unflushed_ends {
            if host.broker == broker {
                ends[host.replica] = ends[host.replica].min(end);
            }
        }
        ends
    }

    /// Stores the current end offset of every log as flushed. The power loss will drop all later appends.
    pub(super) fn flush(&mut self, brokers: &[Broker]) {
        let ends = |broker: &Broker| {
            broker
                .replicas()
                .iter()
                .map(|replica| replica.log().log_end_offset)
                .collect()
        };
        self.flushed_ends = brokers.iter().map(ends).collect();
    }
}
