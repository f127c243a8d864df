//! Records the lags that a search computes with the user's formula. `coverage.rs` then finds its untested parts.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use ahash::{HashSet, RandomState};
use isrlab_protocol::formula::{LagInputs, OwnFormula};

/// The number of hashes in [`RecordedFormula::recent`]. A model has only a few hundred distinct lags.
const RECENT_LAGS: usize = 1 << 14;

/// One evaluation of a formula in a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ComputedLag {
    pub inputs: LagInputs,
    /// The backlog, if the inputs are current. [`LagModel::EXACTNESS`](super::LagModel::EXACTNESS) judges only such
    /// a lag.
    pub backlog: Option<i64>,
}

/// The user's formula in one model, with the lags that the properties have judged there.
#[derive(Debug)]
pub(crate) struct RecordedFormula {
    pub formula: Arc<OwnFormula>,
    lags: Mutex<HashSet<ComputedLag>>,
    /// The hashes of recorded lags, each at its remainder by the length. They spare the threads of a search the lock.
    recent: Vec<AtomicU64>,
}

impl RecordedFormula {
    pub(super) fn new(formula: &Arc<OwnFormula>) -> Arc<Self> {
        Arc::new(Self {
            formula: Arc::clone(formula),
            lags: Mutex::default(),
            recent: (0..RECENT_LAGS).map(|_| AtomicU64::new(0)).collect(),
        })
    }

    pub(crate) fn record(&self, lag: ComputedLag) {
        let hash = RandomState::with_seeds(1, 2, 3, 4).hash_one(lag);
        let entry = &self.recent[hash as usize % RECENT_LAGS];
        if entry.load(Relaxed) != hash {
            entry.store(hash, Relaxed);
            self.lags
                .lock()
                .expect("no panic with this lock")
                .insert(lag);
        }
    }

    /// Returns the distinct lags so far, in any order.
    pub(super) fn lags(&self) -> HashSet<ComputedLag> {
        self.lags.lock().expect("no panic with this lock").clone()
    }
}
