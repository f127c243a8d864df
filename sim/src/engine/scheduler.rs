//! The virtual clock and the queue of future events.
//!
//! The queue has two parts. The next few events are in a short sorted array, and all others are in a timing
//! [`Wheel`]. Only speed depends on that split: events always run by time, and then in the order of scheduling.

use super::SimTime;

/// The most events in [`Scheduler::soon`]. More would spare the wheel, but an insertion may have to move them all.
const SOON_MAX: usize = 64;
/// The [`Wheel`] reads a time as a number with [`DIGITS`] digits in this base.
/// One `u64` then has a bit for each value of a digit.
const BASE: usize = u64::BITS as usize;
const DIGIT_BITS: u32 = BASE.ilog2();
const DIGITS: usize = u64::BITS.div_ceil(DIGIT_BITS) as usize;

/// A virtual clock and a queue of pending events.
///
/// Events are small values, not closures. The owner pops one, which advances the clock, and handles
/// it. Events at equal times run in the order in which they were scheduled.
#[derive(Clone, Debug)]
pub struct Scheduler<E> {
    now: SimTime,
    /// Events before all of `later`, sorted so that the next one is last. In a small cluster most
    /// events are due before nearly all others, and are inserted near the end.
    soon: Box<[Timed<E>; SOON_MAX]>,
    /// The length of the part of `soon` that is in use.
    soon_len: usize,
    later: Wheel<E>,
}

/// An event with the time at which it is due.
#[derive(Clone, Copy, Debug, Default)]
struct Timed<E> {
    at: SimTime,
    event: E,
}

impl<E: Copy + Default> Default for Scheduler<E> {
    fn default() -> Self {
        Scheduler {
            now: SimTime::ZERO,
            soon: Box::new([Default::default(); SOON_MAX]),
            soon_len: 0,
            later: Wheel {
                clock: SimTime::ZERO,
                earliest: SimTime::MAX,
                entries: Vec::new(),
                free: Vec::new(),
                occupied_levels: 0,
                occupied_buckets: [0; DIGITS],
                buckets: Box::new([[Bucket::default(); BASE]; DIGITS]),
            },
        }
    }
}

impl<E: Copy + Default> Scheduler<E> {
    /// The time of the last event that was popped.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// The number of events in the queue.
    pub fn pending(&self) -> usize {
        self.soon_len + self.later.entries.len() - self.later.free.len()
    }

    /// Adds an event. It runs after those that already have the time `at`.
    ///
    /// # Panics
    /// If `at` is before now.
    #[inline(always)]
    pub fn schedule(&mut self, at: SimTime, event: E) {
        // The caller writes the event into its place. Copying fields that were just written is slow.
        *self.reserve(at) = event;
    }

    /// Returns the place for a new event.
    #[inline(never)]
    fn reserve(&mut self, at: SimTime) -> &mut E {
        assert!(
            at >= self.now,
            "an event was scheduled at {at}, but it is already {}",
            self.now
        );

        if self.soon_len == SOON_MAX {
            self.spill();
        }
        if at >= self.later.earliest {
            return self.later.reserve(at);
        }

        // The events that run before the new one move one place towards the end.
        let mut index = self.soon_len;
        self.soon_len += 1;
        let soon = &mut self.soon[..];
        while index > 0 && soon[index - 1].at <= at {
            soon[index] = soon[index - 1];
            index -= 1;
        }
        soon[index].at = at;
        &mut soon[index].event
    }

    /// Moves the later half of the full `soon` to `later`. Events at equal times stay together.
    #[cold]
    fn spill(&mut self) {
        let middle = self.soon[SOON_MAX / 2].at;
        let count = self.soon.partition_point(|timed| timed.at >= middle);
        // `soon` has the latest event first. Reversing it keeps the order of events at equal times.
        for &Timed { at, event } in self.soon[..count].iter().rev() {
            *self.later.reserve(at) = event;
        }
        self.soon.copy_within(count.., 0);
        self.soon_len -= count;
    }

    /// Takes the next event and moves the clock to its time. Returns `None` and keeps the clock if
    /// there is no event up to and including `limit`.
    #[inline(always)]
    pub fn pop_before(&mut self, limit: SimTime) -> Option<&E> {
        let (at, event) = match self.soon[..self.soon_len].last() {
            Some(Timed { at, event }) if *at <= limit => {
                self.soon_len -= 1;
                (*at, event)
            }
            None if self.later.earliest <= limit => (self.later.earliest, self.later.pop()?),
            _ => return None,
        };
        self.now = at;
        Some(event)
    }
}

/// A hierarchical timing wheel (Varghese and Lauck, 1987).
///
/// An event's *level* is the highest digit in which its time differs from the clock, and the value
/// of that digit selects its bucket. When the clock enters a bucket, its events move to lower levels.
///
/// For example, in base 10 and with the clock at 120, an event at 125 is in bucket 5 of level 0. Events at 341
/// and 347 share bucket 3 of level 2. When the clock reaches 341, the event at 347 moves to bucket 7 of level 0.
#[derive(Clone, Debug)]
struct Wheel<E> {
    /// The time of the last event that it returned.
    clock: SimTime,
    /// The time of its next event, or [`SimTime::MAX`].
    earliest: SimTime,
    /// An entry stays in its place until it runs. `free` lists the unused ones.
    entries: Vec<Entry<E>>,
    free: Vec<u32>,
    /// A bit for each level that has events.
    occupied_levels: u32,
    /// A bit for each bucket that has events, in one word for each level.
    occupied_buckets: [u64; DIGITS],
    /// The buckets, indexed by level and then by digit. Only those marked in `occupied_buckets` are valid.
    buckets: Box<[[Bucket; BASE]; DIGITS]>,
}

/// An event in the linked list of a [`Bucket`].
#[derive(Clone, Debug, Default)]
struct Entry<E> {
    at: SimTime,
    /// The next entry of the same bucket, unless this is the last.
    next: u32,
    event: E,
}

/// A linked list of entries, in the order in which they were scheduled.
#[derive(Clone, Copy, Debug, Default)]
struct Bucket {
    earliest: SimTime,
    first: u32,
    last: u32,
}

impl<E: Default> Wheel<E> {
    /// Returns the place for a new event. Reuses a free entry if there is one.
    #[inline(never)]
    fn reserve(&mut self, at: SimTime) -> &mut E {
        let index = self.free.pop().unwrap_or_else(|| {
            self.entries.push(Entry::default());
            self.entries.len() as u32 - 1
        });

        self.link(index, at);
        self.earliest = self.earliest.min(at);
        let entry = &mut self.entries[index as usize];
        entry.at = at;
        &mut entry.event
    }

    /// Appends an entry to the bucket of its time.
    #[inline(always)]
    fn link(&mut self, index: u32, at: SimTime) {
        // Setting the lowest bit gives level 0 to a time that equals the clock.
        let differing_bits = (at.as_nanos() ^ self.clock.as_nanos()) | 1;
        let level = differing_bits.ilog2() / DIGIT_BITS;
        let digit = (at.as_nanos() >> (level * DIGIT_BITS)) as usize % BASE;

        let bucket = &mut self.buckets[level as usize][digit];
        let occupied_buckets = &mut self.occupied_buckets[level as usize];
        let is_empty = *occupied_buckets & (1 << digit) == 0;
        if is_empty {
            *occupied_buckets |= 1 << digit;
            self.occupied_levels |= 1 << level;
            bucket.first = index;
            bucket.earliest = at;
        } else {
            self.entries[bucket.last as usize].next = index;
            bucket.earliest = bucket.earliest.min(at);
        }
        bucket.last = index;
    }

    /// Returns the bucket of the next event, and its level.
    fn first_bucket(&mut self) -> Option<(&mut Bucket, usize)> {
        // In an empty wheel no bit is set. `level` is then out of range, and `get` returns `None`.
        let level = self.occupied_levels.trailing_zeros() as usize;
        let digit = self.occupied_buckets.get(level)?.trailing_zeros() as usize;
        Some((&mut self.buckets[level][digit], level))
    }

    /// Removes the next event, and moves the clock to its time.
    #[inline(never)]
    fn pop(&mut self) -> Option<&E> {
        let (&mut bucket, level) = self.first_bucket()?;
        self.clock = bucket.earliest;

        let mut due = bucket.first;
        if level == 0 && due != bucket.last {
            // At this level, the events of a bucket have the same time. So the others stay where they are.
            let second = self.entries[due as usize].next;
            let (remaining, _) = self.first_bucket()?;
            remaining.first = second;
        } else {
            self.vacate_first_bucket(level);
            due = self.lower_all_but_due(bucket);
            self.earliest = self
                .first_bucket()
                .map_or(SimTime::MAX, |(next, _)| next.earliest);
        }

        self.free.push(due);
        Some(&self.entries[due as usize].event)
    }

    /// Marks the first occupied bucket of a level as empty, and also the level if it has no other.
    #[inline(always)]
    fn vacate_first_bucket(&mut self, level: usize) {
        // `n & (n - 1)` clears the lowest set bit.
        self.occupied_buckets[level] &= self.occupied_buckets[level] - 1;
        if self.occupied_buckets[level] == 0 {
            self.occupied_levels ^= 1 << level;
        }
    }

    /// Returns the first due entry of the bucket that the clock has entered, and moves all others to lower levels.
    #[inline(always)]
    fn lower_all_but_due(&mut self, bucket: Bucket) -> u32 {
        let mut due = bucket.first;
        while self.entries[due as usize].at != self.clock {
            due = self.lower(due);
        }

        // Lower the entries behind the due one. The last entry's `next` is stale, and is never followed.
        let mut current = due;
        let mut next = self.entries[due as usize].next;
        while current != bucket.last {
            current = next;
            next = self.lower(current);
        }
        due
    }

    /// Moves an entry out of the bucket that the clock has entered. Returns its former successor.
    #[inline(always)]
    fn lower(&mut self, index: u32) -> u32 {
        let Entry { at, next, .. } = self.entries[index as usize];
        self.link(index, at);
        next
    }
}
