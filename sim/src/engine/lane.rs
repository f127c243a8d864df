//! Events that were all scheduled with the same delay. They are already in order, so a ring buffer is enough.

use super::{SimDuration, SimTime};

#[derive(Clone, Debug)]
pub(super) struct Lane<E> {
    pub(super) delay: SimDuration,
    /// The time of the first event; `MAX` if there is none.
    pub(super) next: SimTime,
    /// Its length is 0 or a power of 2.
    ring: Vec<(SimTime, E)>,
    first: usize,
    pub(super) len: usize,
}

impl<E: Copy> Lane<E> {
    pub(super) fn new(delay: SimDuration) -> Self {
        Lane { delay, next: SimTime::MAX, ring: Vec::new(), first: 0, len: 0 }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, at: SimTime, event: E) {
        let (len, places) = (self.len, self.ring.len());
        if len >= places {
            return self.grow_and_push(at, event);
        }
        self.ring[(self.first + len) & (places - 1)] = (at, event);
        self.len = len + 1;
        if len == 0 {
            self.next = at;
        }
    }

    #[cold]
    #[inline(never)]
    fn grow_and_push(&mut self, at: SimTime, event: E) {
        self.ring.rotate_left(std::mem::take(&mut self.first));
        self.ring.resize((2 * self.len).max(16), (at, event));
        self.push(at, event);
    }

    /// Takes the first event. There must be one.
    #[inline(always)]
    pub(super) fn pop(&mut self) -> &E {
        let event = &self.ring[self.first].1;
        self.first = (self.first + 1) & (self.ring.len() - 1);
        self.len -= 1;
        self.next = if self.len == 0 { SimTime::MAX } else { self.ring[self.first].0 };
        event
    }
}
