//! Stores each distinct part of a state once, such as a broker, so that many states can share it (*interning*).
//!
//! A [`Shared`] value carries its *fingerprint*, a 64-bit hash. So copying, comparing and hashing a state
//! does not read those parts.

use std::any::Any;
use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use ahash::{HashMap, RandomState};

/// A cache is emptied at this size. That costs time, and changes no result.
pub(crate) const CACHE_ENTRIES_MAX: usize = 1 << 19;

thread_local! {
    /// The interned values. Each search has its own threads, so its values are freed when it ends.
    static VALUES: RefCell<Values> = RefCell::default();
}

#[derive(Default)]
struct Values {
    /// Each value with its fingerprint, oldest first. Freeing them in this order is much faster than in hash order.
    list: Vec<(u64, Arc<dyn Any + Send + Sync>)>,
    /// The index in `list` of each fingerprint.
    indices: HashMap<u64, usize>,
}

/// Frees this thread's values that no state and no cache uses.
pub(crate) fn free_unused() {
    VALUES.with_borrow_mut(|Values { list, indices }| {
        list.retain(|(_, value)| Arc::strong_count(value) > 1);
        indices.clear();
        indices.extend(list.iter().map(|(fingerprint, _)| *fingerprint).zip(0..));
    });
}

/// Returns a hash that is the same throughout this process. No order or output may depend on it.
pub(crate) fn fingerprint(value: impl Hash) -> u64 {
    RandomState::with_seeds(1, 2, 3, 4).hash_one(value)
}

/// An interned value. Like stateright's states, two are equal if their 64-bit fingerprints are.
#[derive(Clone, Debug)]
pub(crate) struct Shared<T> {
    fingerprint: u64,
    value: Arc<T>,
}

impl<T: Hash + Any + Send + Sync> Shared<T> {
    /// Returns the stored value that equals `value`, and stores it first if there is none.
    pub(crate) fn new(value: T) -> Self {
        let fingerprint = fingerprint(&value);
        let value = VALUES.with_borrow_mut(|Values { list, indices }| {
            let index = indices.entry(fingerprint).or_insert(list.len());
            let known = list
                .get(*index)
                .and_then(|(_, stored)| stored.clone().downcast().ok());
            known.unwrap_or_else(|| {
                let value = Arc::new(value);
                *index = list.len();
                list.push((fingerprint, value.clone()));
                value
            })
        });
        Shared { fingerprint, value }
    }
}

impl<T: Clone> Shared<T> {
    /// Assigns `other`. If that is equal, no reference count is touched.
    pub(crate) fn set(&mut self, other: &Self) {
        if self != other {
            *self = other.clone();
        }
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.fingerprint);
    }
}

impl<T> PartialEq for Shared<T> {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

impl<T> Eq for Shared<T> {}
