//! A queue that stores its first item inline.
//!
//! A stream is the sequence of records that one producer sends to one partition.

use std::collections::VecDeque;

/// A deque that needs no allocation for its first item.
///
/// Most streams have at most one record in flight. With thousands of streams, following a pointer
/// to it would be a cache miss for every event.
#[derive(Clone, Debug)]
pub(super) struct InlineDeque<T> {
    /// `None` only if the queue is empty.
    first: Option<T>,
    len: usize,
    #[expect(clippy::box_collection, reason = "it keeps the queue small")]
    rest: Option<Box<VecDeque<T>>>,
}

impl<T> Default for InlineDeque<T> {
    fn default() -> Self {
        InlineDeque {
            first: None,
            len: 0,
            rest: None,
        }
    }
}

impl<T> InlineDeque<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        if index == 0 {
            self.first.as_mut()
        } else {
            self.rest.as_mut()?.get_mut(index - 1)
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.first.iter().chain(
            self.rest
                .iter()
                .filter(|_| self.len > 1)
                .flat_map(|rest| rest.iter()),
        )
    }

    /// The number of items at the front that satisfy `is_before`. No later item may satisfy it.
    pub(crate) fn partition_point(&self, is_before: impl Fn(&T) -> bool) -> usize {
        let later = |_| {
            1 + self
                .rest
                .as_ref()
                .map_or(0, |rest| rest.partition_point(&is_before))
        };
        self.first
            .as_ref()
            .filter(|first| is_before(first))
            .map_or(0, later)
    }

    pub(crate) fn insert(&mut self, index: usize, item: T) {
        self.len += 1;
        if index > 0 {
            self.rest.get_or_insert_default().insert(index - 1, item);
        } else if let Some(second) = self.first.replace(item) {
            self.rest.get_or_insert_default().push_front(second);
        }
    }

    pub(crate) fn push_back(&mut self, item: T) {
        self.insert(self.len, item);
    }

    pub(crate) fn remove(&mut self, index: usize) -> Option<T> {
        self.len -= usize::from(index < self.len);
        if index > 0 {
            return self.rest.as_mut()?.remove(index - 1);
        }
        let second = self
            .rest
            .as_mut()
            .filter(|_| self.len > 0)
            .and_then(|rest| rest.pop_front());
        std::mem::replace(&mut self.first, second)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_behaves_like_a_deque(steps in prop::collection::vec((any::<bool>(), 0..4usize), 0..40)) {
            let (mut deque, mut expected) = (InlineDeque::default(), VecDeque::new());
            for (item, (inserts, index)) in steps.into_iter().enumerate() {
                if inserts && index <= expected.len() {
                    deque.insert(index, item);
                    expected.insert(index, item);
                } else {
                    prop_assert_eq!(deque.remove(index), expected.remove(index));
                }
                prop_assert_eq!(deque.get_mut(index), expected.get_mut(index));
                prop_assert!(deque.iter().eq(&expected) && deque.len() == expected.len());
            }
        }
    }
}
