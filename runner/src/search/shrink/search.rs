//! Holds the best scenario so far, and decides whether a candidate replaces it.
//!
//! A *candidate* is the best scenario with one edit. It must fail with its own seed. Its *score* is the number of
//! other seeds with which it fails too. A [`SeedsRequired`] sets the lowest score that is accepted, so that shrinking does
//! not turn a reliable failure into one that needs lucky timing.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::ScenarioFile;
use isrlab_sim::event::Observer;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;

use super::ReplacedFault;
use super::{Pass, RUNS_MAX, SEARCH_SEEDS};
use crate::execution::folder::digest;
use crate::simulate;

/// The budget of the steps that follow the search.
const LAST_RUNS_MAX: usize = 300;

/// With how many of the other seeds a candidate must fail.
#[derive(Clone, Copy)]
pub(crate) enum SeedsRequired {
    /// Most seeds must fail, if they do for the best scenario. A smaller scenario is worth a few seeds.
    Majority,
    /// As many seeds must fail as for the best scenario. This keeps times away from the edge of a race.
    Same,
    /// More seeds must fail than for the best scenario.
    Wider,
}

/// The state that all passes of the shrinker share.
pub(crate) struct ShrinkState<'a> {
    pub best: Scenario,
    /// Whether the settings that decide what Kafka promises must stay.
    pub keeps_promises: bool,
    /// Whether all settings of the brokers, links, topics and clients must stay.
    pub keeps_settings: bool,
    /// The names of the settings in the user's scenario. Those among them that protect records must stay.
    pub users_keys: BTreeSet<String>,
    /// The faults that got another kind. A later pass can have removed them.
    pub replaced_faults: Vec<ReplacedFault>,
    /// Whether a scenario fails in the wanted way with a seed.
    fails: &'a dyn Fn(&Scenario, u64) -> bool,
    /// The number of [`SEARCH_SEEDS`] with which `best` fails.
    score: usize,
    /// Digests of all candidates. None is tried twice, so passes cannot undo each other forever.
    tried: HashSet<String>,
    /// The number of edits that were kept.
    accepted_edits: usize,
    /// The runs that are left. An invalid candidate counts as one.
    runs_left: usize,
    stop: &'a AtomicBool,
}

impl<'a> ShrinkState<'a> {
    /// Starts a search from `start`, which must fail with its own seed.
    pub(crate) fn new(
        start: Scenario,
        fails: &'a dyn Fn(&Scenario, u64) -> bool,
        stop: &'a AtomicBool,
    ) -> Self {
        let failing = SEARCH_SEEDS.filter(|&seed| fails(&start, seed));
        ShrinkState {
            score: failing.count(),
            best: start,
            keeps_promises: false,
            keeps_settings: false,
            users_keys: BTreeSet::new(),
            replaced_faults: Vec::new(),
            fails,
            tried: HashSet::new(),
            accepted_edits: 0,
            runs_left: RUNS_MAX,
            stop,
        }
    }

    pub(crate) fn file(&self) -> &ScenarioFile {
        self.best.file()
    }

    pub(crate) fn spec(&self) -> ClusterSpec {
        let spec = self.best.cluster_spec(&self.best.profiles()[0]);
        spec.expect("a scenario is valid under its own profiles")
    }

    /// Runs the best scenario again. Returns `None` if the search is exhausted, or the run cannot be simulated.
    pub(crate) fn observe(&self, observer: &mut dyn Observer) -> Option<RunSummary> {
        let mut keep_going = |_| !self.is_exhausted();
        let spec = self.spec();
        let seed = self.best.seed();
        simulate(&spec, seed, None, observer, &mut keep_going).ok()?
    }

    /// Whether the budget is used up, or the user has interrupted the search.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.runs_left == 0 || self.stop.load(Ordering::Relaxed)
    }

    /// Adds runs for the steps that follow the search.
    pub(crate) fn extend_budget(&mut self) {
        self.runs_left += LAST_RUNS_MAX;
    }

    /// Runs the passes until none of them changes the scenario.
    pub(crate) fn repeat(&mut self, passes: &[Pass]) {
        loop {
            let accepted_before = self.accepted_edits;
            for pass in passes {
                pass(self);
            }
            if self.accepted_edits == accepted_before {
                return;
            }
        }
    }

    /// Applies `edit` to the best file, and keeps the result if it is valid and still fails.
    /// Returns whether the edit was kept.
    pub(crate) fn attempt_with(
        &mut self,
        seeds_required: SeedsRequired,
        edit: impl FnOnce(&mut ScenarioFile),
    ) -> bool {
        if self.is_exhausted() {
            return false;
        }

        let mut file = self.file().clone();
        edit(&mut file);
        if file == *self.file() {
            return false;
        }
        let Ok(text) = file.to_toml() else {
            return false;
        };
        let is_new = self.tried.insert(digest(text.as_bytes()));
        if !is_new {
            return false;
        }

        self.runs_left -= 1;
        let Ok(candidate) = self.best.with_file(file) else {
            return false;
        };
        let Some(score) = self.score_of(&candidate, seeds_required) else {
            return false;
        };

        self.best = candidate;
        self.score = score;
        self.accepted_edits += 1;
        true
    }

    /// Tries an edit with the usual requirement, [`SeedsRequired::Majority`].
    pub(crate) fn attempt(&mut self, edit: impl FnOnce(&mut ScenarioFile)) -> bool {
        self.attempt_with(SeedsRequired::Majority, edit)
    }

    /// Like [`ShrinkState::attempt`], for an edit that changes the random numbers. Their streams depend on
    /// ids and names.
    pub(crate) fn attempt_with_any_seed(&mut self, edit: impl Fn(&mut ScenarioFile)) -> bool {
        let mut edited = self.file().clone();
        edit(&mut edited);
        if edited == *self.file() {
            return false;
        }

        let others = SEARCH_SEEDS.map(Some);
        [edited.seed].into_iter().chain(others).any(|seed| {
            self.attempt(|file| {
                file.clone_from(&edited);
                file.seed = seed;
            })
        })
    }

    /// Removes elements of a list of `length`, in ever shorter ranges (Zeller and Hildebrandt,
    /// "Simplifying and Isolating Failure-Inducing Input", 2002). Returns the new length.
    pub(crate) fn remove_ranges(
        &mut self,
        mut length: usize,
        remove: impl Fn(&mut ScenarioFile, Range<usize>),
    ) -> usize {
        let mut size = length.next_power_of_two();
        while size > 0 {
            // Later elements go first, because earlier ones seldom depend on them.
            let mut end = length;
            while end > 0 {
                let range = end.saturating_sub(size)..end;
                end = range.start;
                if self.attempt(|file| remove(file, range.clone())) {
                    length -= range.len();
                }
            }
            size /= 2;
        }
        length
    }

    /// Returns the score of a candidate; `None` if it does not fail, or fails with too few seeds.
    fn score_of(&mut self, candidate: &Scenario, seeds_required: SeedsRequired) -> Option<usize> {
        let mut score = SEARCH_SEEDS.count();
        let majority = score / 2 + 1;
        let required = match seeds_required {
            SeedsRequired::Majority if self.score >= majority => majority,
            SeedsRequired::Majority => 0,
            SeedsRequired::Same => self.score,
            SeedsRequired::Wider => self.score + 1,
        };
        if score < required || !(self.fails)(candidate, candidate.seed()) {
            return None;
        }

        // The score counts down from its maximum, so that a hopeless candidate needs no further runs.
        for seed in SEARCH_SEEDS {
            self.runs_left = self.runs_left.saturating_sub(1);
            if !(self.fails)(candidate, seed) {
                score -= 1;
            }
            if score < required {
                return None;
            }
        }
        Some(score)
    }
}
