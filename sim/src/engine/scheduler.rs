//! The clock and what is to happen: schedule and pop.

use super::lane::Lane;
use super::queue::EventQueue;
use super::{SimDuration, SimTime};

const LANES: usize = 3;

/// A virtual clock with the events that are to come.
///
/// Events are small values that say what happens, not closures; the owner of the
/// scheduler pops one and acts on it. Popping an event moves the clock to it.
#[derive(Clone, Debug)]
pub struct Scheduler<E> {
    now: SimTime,
    /// Events with the most frequent delays, the shortest delay first. Of two events with the same time, the one
    /// with the longer delay was scheduled first.
    lanes: [Lane<E>; LANES],
    /// All other events, with their delays.
    queue: EventQueue<(E, SimDuration)>,
    /// No event of the queue is earlier than this.
    queue_next: SimTime,
}

impl<E: Copy> Default for Scheduler<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: Copy> Scheduler<E> {
    /// A clock at 0 and nothing to come.
    pub fn new() -> Self {
        Self::with_frequent_delays([])
    }

    /// A scheduler that is faster for the first three distinct delays. The order of events is the same.
    pub fn with_frequent_delays(frequent: impl IntoIterator<Item = SimDuration>) -> Self {
        let mut delays = [SimDuration::MAX; LANES];
        for delay in frequent {
            if delays[LANES - 1] == SimDuration::MAX && !delays.contains(&delay) {
                delays[LANES - 1] = delay;
                delays.sort_unstable();
            }
        }
        let lanes = delays.map(Lane::new);
        Self { now: SimTime::ZERO, lanes, queue: EventQueue::new(), queue_next: SimTime::MAX }
    }

    /// The time of the last event popped.
    #[inline]
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// The number of events that are still to come.
    #[inline]
    pub fn pending(&self) -> usize {
        self.queue.len() + self.lanes.iter().map(|lane| lane.len).sum::<usize>()
    }

    /// Schedules an event. At equal times events run in the order scheduled.
    ///
    /// Panics if `at` is before now, which is an error of the caller that no
    /// run should go on with.
    // Not inlined, so that the event arrives in one register. If it were stored field by field, the
    // processor would stall when it is read as a whole.
    #[inline(never)]
    pub fn schedule(&mut self, at: SimTime, event: E) {
        if at < self.now {
            past(at, self.now);
        }
        let delay = at - self.now;
        match &mut self.lanes {
            _ if at == SimTime::MAX => self.enqueue(at, event, SimDuration::ZERO),
            [lane, _, _] if lane.delay == delay => lane.push(at, event),
            [_, lane, _] if lane.delay == delay => lane.push(at, event),
            [_, _, lane] if lane.delay == delay => lane.push(at, event),
            _ => self.enqueue(at, event, delay),
        }
    }

    #[inline(never)]
    fn enqueue(&mut self, at: SimTime, event: E, delay: SimDuration) {
        self.queue_next = self.queue_next.min(at);
        self.queue.push(at, (event, delay));
    }

    /// Schedules an event `delay` from now.
    #[inline]
    pub fn schedule_in(&mut self, delay: SimDuration, event: E) {
        self.schedule(self.now + delay, event);
    }

    /// Takes the next event and moves the clock to its time.
    #[inline]
    pub fn pop(&mut self) -> Option<E> {
        self.pop_before(SimTime::MAX).copied()
    }

    /// Takes the next event unless it is later than `limit`, in which case it
    /// stays and the clock with it. An event exactly at `limit` is taken.
    // A reference, because the compiler takes an `Option<E>` apart byte by byte.
    #[inline(always)]
    pub fn pop_before(&mut self, limit: SimTime) -> Option<&E> {
        let [short, middle, long] = &self.lanes;
        if short.next < middle.next.min(long.next) {
            self.pop_lane_or_queue(0, limit)
        } else if middle.next < long.next {
            self.pop_lane_or_queue(1, limit)
        } else {
            self.pop_lane_or_queue(2, limit)
        }
    }

    #[inline(always)]
    fn pop_lane_or_queue(&mut self, lane: usize, limit: SimTime) -> Option<&E> {
        let at = self.lanes[lane].next;
        if at >= self.queue_next || at > limit {
            std::hint::cold_path();
            return self.pop_after_peek(lane, limit);
        }
        self.now = at;
        Some(self.lanes[lane].pop())
    }

    #[inline(never)]
    fn pop_after_peek(&mut self, lane: usize, limit: SimTime) -> Option<&E> {
        let lane = &mut self.lanes[lane];
        let (next, delay) =
            self.queue.peek().map_or((SimTime::MAX, SimDuration::MAX), |(at, first)| (at, first.1));
        self.queue_next = next;
        let at = next.min(lane.next);
        if at > limit {
            return None;
        }
        let is_lane_first = lane.next < next || (lane.next == next && lane.delay > delay && lane.len > 0);
        let event = if is_lane_first { lane.pop() } else { &self.queue.pop_before(at)?.1.0 };
        self.now = at;
        Some(event)
    }
}

#[cold]
#[inline(never)]
fn past(at: SimTime, now: SimTime) -> ! {
    panic!("an event was scheduled at {at}, but it is already {now}");
}
