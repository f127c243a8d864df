//! The search loop. In each round the threads expand chunks, then fill shards, and then one thread
//! adds up the counts.
//!
//! A round covers part of one breadth-first level. The [parent module](super) defines level, chunk,
//! shard, word and fingerprint. A `number` parameter is the index of a shard.

mod resuming;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Barrier, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::encoded::EncodedStates;
use super::estimate::states_left;
use super::saved::SavedSearches;
use super::shard::{self, Candidate, Id, NO_PARENT, SHARDS, Shard};
use super::word::Word;
use crate::limits::{StopReason, default_memory_limit};
use crate::options::{Options, Progress};
use crate::report::{Counts, Report};
use crate::{
    Compact, Engine, Error, Evaluator, MAX_ACTION_KINDS, MAX_PROPERTIES, OnProgress, counterexample,
};

/// States in a chunk.
const CHUNK_STATES: usize = 2048;

/// Chunks for each thread in a round. More chunks mean less waiting at barriers, and fewer keep the
/// successors in the cache until they are inserted.
const CHUNKS_PER_THREAD: usize = 4;

/// Size of each thread's cache of recent successors, which filters duplicates early. A power of
/// two.
const RECENT: usize = 4096;

/// Interval between progress reports.
const TICK: Duration = Duration::from_millis(50);

/// Searches a model. With `saved` it continues an earlier search, and saves this one.
pub fn check<M: Compact>(
    model: &M,
    options: &Options,
    saved: Option<&mut SavedSearches>,
    progress: OnProgress<'_>,
) -> Result<Report, Error> {
    check_with(model, options, saved, progress, ORDER_MAX)
}

fn check_with<M: Compact>(
    model: &M,
    options: &Options,
    mut saved: Option<&mut SavedSearches>,
    progress: OnProgress<'_>,
    order_max: usize,
) -> Result<Report, Error> {
    let out_of_time =
        |reason: &StopReason| matches!(reason, StopReason::Interrupt | StopReason::Timeout);
    let search = Search::new(
        model,
        options,
        if M::LOSSLESS { usize::MAX } else { order_max },
    );
    let mut outcome = search.run(saved.as_deref_mut(), progress)?;
    let violations = outcome.tally.first_violation.iter().flatten();
    let late: Vec<Id> = violations
        .copied()
        .filter(|&id| search.path_to(id).is_none())
        .collect();
    if late.is_empty()
        || !options.counterexamples
        || outcome.stopped.as_ref().is_some_and(out_of_time)
    {
        return Ok(search.report(&outcome));
    }
    let started = search.started;
    drop(search);
    let second_search = Search {
        started,
        late_violations: late,
        ..Search::new(model, options, usize::MAX)
    };
    outcome.stopped = outcome.stopped.or(second_search
        .run(saved, progress)?
        .stopped
        .filter(out_of_time));
    Ok(second_search.report(&outcome))
}

/// If words are fingerprints, each shard stores parents only for this many states, eight million
/// in all. If a violation comes later, a second search stores all parents to find its path.
const ORDER_MAX: usize = 1 << 17;

/// The number of fingerprints that are looked up together, so that their memory accesses overlap.
const LOOKUP_BATCH: usize = 32;

/// The successors of one chunk, by shard.
struct Expansion<W> {
    buckets: Vec<Vec<Candidate<W>>>,
    /// The states of the candidates, if their words are fingerprints.
    encoded: EncodedStates,
    tally: Tally,
}

/// Counts, and the first state in breadth-first order that violates each property.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Tally {
    states: u64,
    /// Transitions by action kind.
    taken: [u64; MAX_ACTION_KINDS],
    /// States in which the premise is true, by property.
    premises: [u64; MAX_PROPERTIES],
    /// Violating states, by property.
    violated: [u64; MAX_PROPERTIES],
    first_violation: [Option<Id>; MAX_PROPERTIES],
}

impl Tally {
    /// Adds the tally of states that come later in breadth-first order.
    fn add(&mut self, later: &Self) {
        let sum = |total: &mut [u64], more: &[u64]| {
            total
                .iter_mut()
                .zip(more)
                .for_each(|(total, more)| *total += more);
        };
        self.states += later.states;
        sum(&mut self.taken, &later.taken);
        sum(&mut self.premises, &later.premises);
        sum(&mut self.violated, &later.violated);
        for (first, later) in self.first_violation.iter_mut().zip(later.first_violation) {
            *first = first.or(later);
        }
    }
}

/// The part of a level that the next round expands.
#[derive(Clone)]
struct Round {
    /// The position in the level of each shard's first state, and then the size of the level.
    starts: [usize; SHARDS + 1],
    /// The round expands the positions `from..to` of the level.
    from: usize,
    to: usize,
    /// Whether the whole search has ended, so that the threads must return.
    finished: bool,
}

impl Round {
    fn chunks(&self) -> usize {
        (self.to - self.from).div_ceil(CHUNK_STATES)
    }
}

/// The results so far.
#[derive(Default)]
struct Outcome {
    /// States that earlier runs have visited.
    resumed: u64,
    tally: Tally,
    /// The number of states at each depth.
    levels: Vec<u64>,
    stopped: Option<StopReason>,
}

impl Outcome {
    fn depth(&self) -> u32 {
        u32::try_from(self.levels.len()).expect("a search is not 2³² deep")
    }
}

struct Search<'a, M: Compact> {
    model: &'a M,
    evaluator: Evaluator<M>,
    symmetry: bool,
    threads: usize,
    options: &'a Options,
    started: Instant,
    shards: Vec<RwLock<Shard<M::Word>>>,
    expansions: Vec<RwLock<Expansion<M::Word>>>,
    round: RwLock<Round>,
    /// The index of the next chunk of this round that no thread has taken.
    next_chunk: AtomicUsize,
    /// The index of the next shard that no thread has started to fill in this round.
    next_shard: AtomicUsize,
    /// The maximum for `memory`, in bytes.
    memory_limit: u64,
    /// The bytes that the shards use or have reserved.
    memory: AtomicU64,
    /// Whether a shard has run out of memory or of ids.
    full: AtomicBool,
    panic: Mutex<Option<Box<dyn Any + Send>>>,
    /// The violating states whose parents the first search did not store. A second search ends when
    /// it has a path to each of them. Empty in the first search.
    late_violations: Vec<Id>,
}

impl<'a, M: Compact> Search<'a, M> {
    fn new(model: &'a M, options: &'a Options, order_max: usize) -> Self {
        let threads = options.threads.max(1);
        let expansion = || Expansion {
            buckets: (0..SHARDS).map(|_| Vec::new()).collect(),
            encoded: EncodedStates::default(),
            tally: Tally::default(),
        };
        let shards: Vec<_> = (0..SHARDS)
            .map(|number| Shard::new(number, order_max))
            .collect();
        let memory = shards.iter().map(Shard::memory).sum::<usize>() as u64;
        Self {
            model,
            evaluator: Evaluator::new(model),
            symmetry: options.symmetry,
            threads,
            options,
            started: Instant::now(),
            shards: shards.into_iter().map(RwLock::new).collect(),
            expansions: (0..threads * CHUNKS_PER_THREAD)
                .map(|_| RwLock::new(expansion()))
                .collect(),
            round: RwLock::new(Round {
                starts: [0; SHARDS + 1],
                from: 0,
                to: 0,
                finished: false,
            }),
            next_chunk: AtomicUsize::new(0),
            next_shard: AtomicUsize::new(0),
            memory_limit: options
                .limits
                .max_memory
                .unwrap_or_else(default_memory_limit),
            memory: AtomicU64::new(memory),
            full: AtomicBool::new(false),
            panic: Mutex::new(None),
            late_violations: Vec::new(),
        }
    }

    fn run(
        &self,
        mut saved: Option<&mut SavedSearches>,
        progress: OnProgress<'_>,
    ) -> Result<Outcome, Error> {
        let loaded = saved
            .as_deref_mut()
            .map_or(Ok(None), |saved| self.load(saved))?;
        let mut outcome = loaded.unwrap_or_else(|| {
            self.seed();
            Outcome::default()
        });
        let (mut reported_at, mut saved_at) = (self.started, Instant::now());
        self.plan_round(&mut outcome);
        let barrier = Barrier::new(self.threads);
        std::thread::scope(|scope| {
            for _ in 1..self.threads {
                scope.spawn(|| self.work(&barrier, || ()));
            }
            self.work(&barrier, || {
                self.finish_round(&mut outcome);
                if let Some(saved) = saved
                    .as_deref_mut()
                    .filter(|saved| saved_at.elapsed() >= saved.period)
                {
                    self.save(saved, &outcome);
                    saved_at = Instant::now();
                }
                self.plan_round(&mut outcome);
                if reported_at.elapsed() >= TICK {
                    reported_at = Instant::now();
                    progress(&self.progress(&outcome));
                }
            });
        });
        if let Some(panic) = self
            .panic
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
        {
            resume_unwind(panic);
        }
        progress(&self.progress(&outcome));
        if let Some(saved) = saved {
            self.save_at_end(saved, &outcome);
        }
        Ok(outcome)
    }

    /// Inserts the initial states that are within the boundary.
    fn seed(&self) {
        for state in self.model.init_states() {
            let mut state = self.representative(state);
            if !self.model.within_boundary(&state) {
                continue;
            }
            let word = self.model.pack(&state);
            let mut encoded = EncodedStates::default();
            self.encode(&mut encoded, &mut state);
            let candidate = Candidate {
                word,
                parent: NO_PARENT,
                encoded: 0,
            };
            self.fill(shard::shard_of(word.mix()), &[candidate], &encoded);
        }
    }

    /// Encodes a state that does not fit into its word, and returns its index.
    #[inline]
    fn encode(&self, encoded: &mut EncodedStates, state: &mut M::State) -> u32 {
        if !M::LOSSLESS {
            encoded.push(|out| self.model.write(state, out));
        }
        encoded.len().saturating_sub(1) as u32
    }

    fn representative(&self, state: M::State) -> M::State {
        if self.symmetry {
            self.model.canonical(&state)
        } else {
            state
        }
    }

    /// Runs rounds on this thread until the search ends. `between_rounds` runs while all other
    /// threads wait.
    fn work(&self, barrier: &Barrier, mut between_rounds: impl FnMut()) {
        let mut recent = vec![M::Word::EMPTY; RECENT];
        loop {
            let round = read(&self.round).clone();
            if round.finished {
                return;
            }
            self.catch_panic(|| self.expand_chunks(&round, &mut recent));
            barrier.wait();
            self.catch_panic(|| self.fill_shards(round.chunks()));
            barrier.wait();
            between_rounds();
            barrier.wait();
        }
    }

    /// Stores a panic of the model, so that the other threads do not wait at a barrier forever.
    fn catch_panic(&self, part: impl FnOnce()) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(part)) {
            *self.panic.lock().unwrap_or_else(PoisonError::into_inner) = Some(panic);
        }
    }

    fn expand_chunks(&self, round: &Round, recent: &mut [M::Word]) {
        let shards: Vec<_> = self.shards.iter().map(read).collect();
        loop {
            let chunk = self.next_chunk.fetch_add(1, Relaxed);
            if chunk >= round.chunks() {
                return;
            }
            let mut expansion = write(&self.expansions[chunk]);
            expansion.tally = Tally::default();
            expansion.buckets.iter_mut().for_each(Vec::clear);
            expansion.encoded.clear();
            let from = round.from + chunk * CHUNK_STATES;
            let to = (from + CHUNK_STATES).min(round.to);
            for number in 0..SHARDS {
                let first = round.starts[number].max(from);
                let last = round.starts[number + 1].min(to);
                if first < last {
                    let offset = shards[number].level_start;
                    let start = round.starts[number];
                    let indices = first - start + offset..last - start + offset;
                    self.expand(&mut expansion, number, &shards, indices, recent);
                }
            }
        }
    }

    fn expand(
        &self,
        expansion: &mut Expansion<M::Word>,
        number: usize,
        shards: &[RwLockReadGuard<'_, Shard<M::Word>>],
        indices: std::ops::Range<usize>,
        recent: &mut [M::Word],
    ) {
        let Expansion {
            buckets,
            encoded,
            tally,
        } = expansion;
        let shard = &shards[number];
        let mut waiting: Vec<(Candidate<M::Word>, M::State)> = Vec::new();
        let mut reader = shard.read_level_from(indices.start);
        let mut numbers = Vec::new();
        for index in indices {
            let id = shard::id(number, index).expect("every state of a shard has an id");
            let state = if M::LOSSLESS {
                self.model.unpack(shard.state(index))
            } else {
                reader.next(&mut numbers);
                self.model.read(&numbers)
            };
            tally.states += 1;
            let taken = &mut tally.taken;
            let results = self
                .model
                .expand(&self.evaluator, &state, |action, mut next| {
                    taken[self.model.action_kind(&action)] += 1;
                    if self.symmetry {
                        next = self.model.canonical(&next);
                    }
                    let word = self.model.pack_in_place(&mut next);
                    let hash = word.mix();
                    let seen = &mut recent[hash as usize & (RECENT - 1)];
                    if *seen == word {
                        return;
                    }
                    *seen = word;
                    let candidate = Candidate {
                        word,
                        parent: id,
                        encoded: 0,
                    };
                    if M::LOSSLESS {
                        buckets[shard::shard_of(hash)].push(candidate);
                        return;
                    }
                    waiting.push((candidate, next));
                    if waiting.len() == LOOKUP_BATCH {
                        self.keep_unvisited(shards, &mut waiting, buckets, encoded);
                    }
                });
            for_each_set_bit(results.premises, |property| tally.premises[property] += 1);
            for_each_set_bit(results.violated, |property| {
                tally.violated[property] += 1;
                tally.first_violation[property].get_or_insert(id);
            });
        }
        self.keep_unvisited(shards, &mut waiting, buckets, encoded);
    }

    /// Moves the unvisited states of `waiting` into the buckets, and drops the others. A lookup is
    /// cheaper than encoding a state.
    fn keep_unvisited(
        &self,
        shards: &[RwLockReadGuard<'_, Shard<M::Word>>],
        waiting: &mut Vec<(Candidate<M::Word>, M::State)>,
        buckets: &mut [Vec<Candidate<M::Word>>],
        encoded: &mut EncodedStates,
    ) {
        let to = |candidate: &Candidate<M::Word>| shard::shard_of(candidate.word.mix());
        // Prefetch the table slots, as `Shard::prefetch` does.
        let occupied = waiting
            .iter()
            .filter(|(candidate, _)| shards[to(candidate)].is_occupied(candidate.word));
        std::hint::black_box(occupied.count());
        for (candidate, state) in waiting.iter_mut() {
            let to = to(candidate);
            if !shards[to].contains(candidate.word) {
                let encoded = self.encode(encoded, state);
                buckets[to].push(Candidate {
                    encoded,
                    ..*candidate
                });
            }
        }
        waiting.clear();
    }

    fn fill_shards(&self, chunks: usize) {
        loop {
            let number = self.next_shard.fetch_add(1, Relaxed);
            if number >= SHARDS {
                return;
            }
            for expansion in &self.expansions[..chunks] {
                let expansion = read(expansion);
                self.fill(number, &expansion.buckets[number], &expansion.encoded);
            }
        }
    }

    /// Inserts candidates into the shard `number`. Sets `full` if they do not fit.
    fn fill(&self, number: usize, candidates: &[Candidate<M::Word>], encoded: &EncodedStates) {
        if candidates.is_empty() || self.full.load(Relaxed) {
            return;
        }
        let mut reserved = 0;
        let filled = self.change(number, |shard| {
            shard.insert_all(candidates, encoded, |bytes| {
                let bytes = bytes as u64;
                reserved += bytes;
                self.memory.fetch_add(bytes, Relaxed) + bytes <= self.memory_limit
            })
        });
        if filled.is_err() {
            self.full.store(true, Relaxed);
        }
        self.memory.fetch_sub(reserved, Relaxed);
    }

    /// Changes a shard, and updates the memory count.
    fn change<T>(&self, number: usize, change: impl FnOnce(&mut Shard<M::Word>) -> T) -> T {
        let mut shard = write(&self.shards[number]);
        let before = shard.memory() as u64;
        let changed = change(&mut shard);
        self.memory.fetch_add(shard.memory() as u64, Relaxed);
        self.memory.fetch_sub(before, Relaxed);
        changed
    }

    /// Adds up a round. Only one thread runs, between two barriers.
    fn finish_round(&self, outcome: &mut Outcome) {
        if self.full.load(Relaxed) {
            // Some states of this round were not inserted. A resumed search repeats the round.
            let mut round = write(&self.round);
            round.to = round.from;
            return;
        }
        let chunks = read(&self.round).chunks();
        for expansion in &self.expansions[..chunks] {
            outcome.tally.add(&read(expansion).tally);
        }
        let Round {
            starts, from, to, ..
        } = read(&self.round).clone();
        for number in (0..SHARDS).filter(|number| (from + 1..=to).contains(&starts[number + 1])) {
            self.change(number, Shard::free_level);
        }
        self.next_chunk.store(0, Relaxed);
        self.next_shard.store(0, Relaxed);
    }

    fn has_panicked(&self) -> bool {
        self.panic
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .is_some()
    }

    /// Selects the states of the next round, or marks the search as finished.
    fn plan_round(&self, outcome: &mut Outcome) {
        let mut round = write(&self.round);
        let mut level_ends = round.to == round.starts[SHARDS];
        if level_ends && !self.full.load(Relaxed) {
            self.start_level(&mut round);
            level_ends = round.starts[SHARDS] == 0;
            outcome
                .levels
                .extend((!level_ends).then_some(round.starts[SHARDS] as u64));
        }
        let has_all_paths = !self.late_violations.is_empty()
            && self
                .late_violations
                .iter()
                .all(|&id| self.path_to(id).is_some());
        if self.has_panicked() || has_all_paths || (level_ends && !self.full.load(Relaxed)) {
            round.finished = true;
            return;
        }
        outcome.stopped = self.limit_reached(&outcome.tally);
        if outcome.stopped.is_some() {
            round.finished = true;
            return;
        }
        let remaining = self.options.limits.max_states.unwrap_or(u64::MAX) - outcome.tally.states;
        let round_size = (self.expansions.len() * CHUNK_STATES)
            .min(usize::try_from(remaining).unwrap_or(usize::MAX));
        round.from = round.to;
        round.to = round.starts[SHARDS].min(round.from + round_size);
    }

    fn start_level(&self, round: &mut Round) {
        let mut sum = 0;
        for number in 0..SHARDS {
            round.starts[number] = sum;
            sum += self.change(number, Shard::next_level);
        }
        round.starts[SHARDS] = sum;
        round.to = 0;
    }

    fn limit_reached(&self, tally: &Tally) -> Option<StopReason> {
        let limits = &self.options.limits;
        if self.full.load(Relaxed) {
            return Some(StopReason::Memory);
        }
        let reached = limits.reached(self.started, || None);
        reached.or_else(|| {
            limits
                .max_states
                .filter(|&max| tally.states >= max)
                .map(|_| StopReason::MaxStates)
        })
    }

    fn progress(&self, outcome: &Outcome) -> Progress {
        let discovered: usize = self.shards.iter().map(|shard| read(shard).len()).sum();
        Progress {
            states: outcome.tally.states,
            resumed: outcome.resumed,
            depth: outcome.depth(),
            pending: Some(discovered as u64 - outcome.tally.states),
            left: states_left(&outcome.levels).map(|after| {
                (outcome.levels.iter().sum::<u64>() + after).saturating_sub(outcome.tally.states)
            }),
            memory: Some(self.memory.load(Relaxed)),
            elapsed: self.started.elapsed(),
        }
    }

    fn report(&self, outcome: &Outcome) -> Report {
        let Tally {
            states,
            taken,
            premises,
            violated,
            first_violation,
        } = outcome.tally.clone();
        let (depth, stopped) = (Some(outcome.depth()), outcome.stopped);
        let counts = Counts {
            states,
            depth,
            stopped,
            taken,
            premises,
            violated,
        };
        let report = Report::new(self.model, self.options, &counts, |property| {
            let path = self.path_to(first_violation[property]?)?;
            let matches_word = |state: &M::State, word: &M::Word| {
                self.model.pack(&self.representative(*state)) == *word
            };
            Some(counterexample::trace(
                self.model,
                property,
                &counterexample::walk(self.model, &path, matches_word),
            ))
        });
        let chance = (states as f64).powi(2) / 2f64.powi(M::Word::BITS as i32 + 1);
        Report {
            engine: Engine::Fast.name(),
            collision_chance: (!M::LOSSLESS).then_some(chance),
            ..report
        }
    }

    /// Returns the path from an initial state to `id`, or `None` if its parents were not stored.
    fn path_to(&self, mut id: Id) -> Option<Vec<M::Word>> {
        let mut states = Vec::new();
        while id != NO_PARENT {
            let (number, index) = shard::split_id(id);
            let (state, parent) = read(&self.shards[number]).with_parent(index)?;
            states.push(state);
            id = parent;
        }
        states.reverse();
        Some(states)
    }
}

fn for_each_set_bit(mut bits: u32, mut count: impl FnMut(usize)) {
    while bits != 0 {
        count(bits.trailing_zeros() as usize);
        bits &= bits - 1;
    }
}

/// Locks for reading, and ignores poisoning: the search passes the panic on when it ends.
fn read<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.read().unwrap_or_else(PoisonError::into_inner)
}

/// Locks for writing, as [`read`].
fn write<T>(lock: &RwLock<T>) -> std::sync::RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use stateright::{Model, Property};

    use super::*;
    use crate::{Describe, Fields};

    /// Walks right or up on a square grid. It declares its words to be fingerprints.
    #[derive(Clone)]
    struct Grid;

    impl Model for Grid {
        type State = [u8; 2];
        type Action = usize;

        fn init_states(&self) -> Vec<[u8; 2]> {
            vec![[0, 0], [200, 200]]
        }

        fn within_boundary(&self, point: &[u8; 2]) -> bool {
            point[0] <= 100
        }

        fn actions(&self, point: &[u8; 2], axes: &mut Vec<usize>) {
            axes.extend((0..2).filter(|&axis| point[axis] < 100));
        }

        fn next_state(&self, &(mut point): &[u8; 2], axis: usize) -> Option<[u8; 2]> {
            point[axis] += 1;
            Some(point)
        }

        fn properties(&self) -> Vec<Property<Self>> {
            vec![
                Property::always("early", |_, point| *point != [1, 0]),
                Property::always("late", |_, point| *point != [30, 40]),
                Property::always("last", |_, point| *point != [100, 100]),
            ]
        }
    }

    impl Describe for Grid {
        fn title(&self) -> String {
            "grid".to_owned()
        }

        fn action_kinds(&self) -> Vec<String> {
            vec!["right".to_owned(), "up".to_owned()]
        }

        fn action_kind(&self, axis: &usize) -> usize {
            *axis
        }
    }

    impl Compact for Grid {
        type Word = u64;
        const LOSSLESS: bool = false;

        fn visit_fields(&self, point: &mut [u8; 2], fields: &mut Fields<u64>) {
            point
                .iter_mut()
                .for_each(|coordinate| fields.number(coordinate, 8));
        }

        fn write(&self, point: &mut [u8; 2], out: &mut Vec<u64>) {
            out.extend(point.map(u64::from));
        }

        fn read(&self, numbers: &[u64]) -> [u8; 2] {
            [numbers[0] as u8, numbers[1] as u8]
        }
    }

    #[test]
    fn an_initial_state_outside_the_boundary_is_skipped() {
        let report = check_with(&Grid, &Options::default(), None, &mut |_| (), usize::MAX).unwrap();
        assert_eq!(report.distinct_states, 101 * 101);
    }

    #[test]
    fn a_second_search_finds_the_path_to_a_late_violation() {
        let model = Grid;
        let check = |order_max| {
            check_with(&model, &Options::default(), None, &mut |_| (), order_max).unwrap()
        };
        let report = check(usize::MAX);
        assert!(
            report
                .properties
                .iter()
                .filter(|property| property.counterexample.is_some())
                .count()
                > 2
        );
        assert_eq!(check(1), report);

        let folder = tempfile::tempdir().unwrap();
        let mut saved = SavedSearches::open(folder.path()).unwrap();
        for max_states in [Some(report.distinct_states / 2), None, None] {
            let mut options = Options::default();
            options.limits.max_states = max_states;
            let resumed = check_with(&model, &options, Some(&mut saved), &mut |_| (), 1).unwrap();
            assert_eq!(resumed == report, max_states.is_none());
        }
    }
}
