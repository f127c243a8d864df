//! Splits runs into shards by their estimated time. The wall clock affects which worker does a run,
//! but never a result.
//!
//! A cell is one combination of varied values under one profile. A run is a cell with one seed.

use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use isrlab_sim::cluster::{ClusterSpec, Observer};
use isrlab_sim::engine::{SimDuration, SimTime};

use super::round::AfterRun;
use crate::drive::{Control, Driver, RunQueue};
use crate::{Plan, RunError, RunStop, Simulator};

/// The most cells that are timed. In a larger grid, one cell represents a group of adjacent cells.
const SAMPLES_MAX: usize = 128;
/// The wall time for timing one run. A longer run is stopped, and its cost is extrapolated.
const SAMPLE_TIME_MAX: Duration = Duration::from_millis(20);
/// The minimum estimated time of a shard, in seconds. A shorter one is not worth its overhead.
const SHARD_S_MIN: f64 = 0.1;
/// The target time of a shard with [`Workers::short_shards`], in seconds.
const SHORT_SHARD_S: f64 = 2.0;
/// Short shards are made longer to keep their number near this limit, because each is a file.
const SHORT_SHARDS_MAX: f64 = 50_000.0;

/// The workers of a round.
#[derive(Clone, Copy, Debug)]
pub struct Workers {
    pub count: usize,
    /// Keeps shards short, for workers that return their rows only at the end of a shard.
    pub short_shards: bool,
}

/// The estimated wall time of the runs. All runs in a group of adjacent cells have one estimate.
pub struct Costs {
    runs_per_group: usize,
    /// Seconds for one run of each group.
    run_s: Vec<f64>,
}

impl Costs {
    /// Times one run for each group of cells.
    pub fn measure(plan: &Plan, simulator: &dyn Simulator) -> Result<Self, RunError> {
        let plan = Plan {
            threads: 1,
            ..plan.clone()
        };
        let (seeds, cells_per_group) = (
            plan.seeds.count as usize,
            plan.cells().div_ceil(SAMPLES_MAX),
        );
        let run_s = (0..plan.cells().div_ceil(cells_per_group)).map(|group| {
            // The offset in the group varies, so that not all samples have the same profile.
            let run =
                (group * cells_per_group + group % cells_per_group).min(plan.cells() - 1) * seeds;
            let timer = Timer {
                simulator,
                created: Instant::now(),
                seconds: OnceLock::new(),
            };
            let control = Control {
                stop: &AtomicBool::new(false),
                progress: &|_| {},
            };
            let driver = Driver {
                plan: &plan,
                simulator: &timer,
                control,
                journal: None,
                observe: None,
            };
            driver.run(RunQueue::new(AfterRun(&|| {}), run..run + 1))?;
            let (cell_s, run_s) = timer.seconds.into_inner().unwrap_or_default();
            Ok((run_s + cell_s / seeds as f64).max(1e-6))
        });
        Ok(Costs {
            runs_per_group: cells_per_group * seeds,
            run_s: run_s.collect::<Result<_, _>>()?,
        })
    }

    /// Cuts runs into shards, the most expensive first. Each takes a quarter of the remaining time
    /// per worker (guided self-scheduling). The small shards at the end even out wrong estimates.
    pub fn cut(&self, missing: &[Range<usize>], workers: Workers) -> Vec<Range<usize>> {
        let total_s: f64 = missing.iter().map(|runs| self.seconds(runs)).sum();
        let count = workers.count.max(1) as f64;
        let min_s = (total_s / count / 50.0).max(SHARD_S_MIN);
        let max_s = if workers.short_shards {
            SHORT_SHARD_S.max(total_s / SHORT_SHARDS_MAX)
        } else {
            total_s
        };
        let (mut shards, mut left_s) = (Vec::new(), total_s);
        for mut rest in missing.iter().cloned() {
            while !rest.is_empty() {
                let shard = self.first(&rest, (left_s / count / 4.0).max(min_s).min(max_s));
                left_s -= self.seconds(&shard);
                rest.start = shard.end;
                shards.push(shard);
            }
        }
        shards.sort_by(|one, other| self.seconds(other).total_cmp(&self.seconds(one)));
        shards
    }

    /// The first runs that fit into the time, and at least one.
    fn first(&self, runs: &Range<usize>, mut seconds: f64) -> Range<usize> {
        for (part, run_s) in self.parts(runs) {
            let fitting = (seconds / run_s).round() as usize;
            if fitting < part.len() {
                return runs.start..(part.start + fitting).max(runs.start + 1);
            }
            seconds -= part.len() as f64 * run_s;
        }
        runs.clone()
    }

    /// Returns the estimated wall time of the runs.
    fn seconds(&self, runs: &Range<usize>) -> f64 {
        self.parts(runs)
            .map(|(part, run_s)| part.len() as f64 * run_s)
            .sum()
    }

    /// Splits runs at group boundaries. Returns each part with the seconds for one of its runs.
    fn parts(&self, runs: &Range<usize>) -> impl Iterator<Item = (Range<usize>, f64)> {
        let size = self.runs_per_group;
        (runs.start / size..runs.end.div_ceil(size)).map(move |group| {
            (
                runs.start.max(group * size)..runs.end.min((group + 1) * size),
                self.run_s[group],
            )
        })
    }
}

/// Wraps a simulator to measure the wall time of one run.
struct Timer<'a> {
    simulator: &'a dyn Simulator,
    created: Instant,
    /// The seconds for preparing the cell, and the (extrapolated) seconds for the whole run.
    seconds: OnceLock<(f64, f64)>,
}

impl Simulator for Timer<'_> {
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        sample_every: Option<SimDuration>,
        observer: &mut dyn Observer,
        _: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop {
        let (started, mut fraction_done) = (Instant::now(), 1.0);
        let stop = self
            .simulator
            .run(spec, seed, sample_every, observer, &mut |now| {
                let is_enough = started.elapsed() > SAMPLE_TIME_MAX && now.as_nanos() > 0;
                if is_enough {
                    fraction_done = now.as_nanos() as f64 / spec.duration.as_nanos() as f64;
                }
                !is_enough
            });
        let run_s = started.elapsed().as_secs_f64() / fraction_done;
        self.seconds
            .get_or_init(|| ((started - self.created).as_secs_f64(), run_s));
        stop
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn costs(run_s: impl Fn(usize) -> f64) -> Costs {
        Costs {
            runs_per_group: 10_000,
            run_s: (0..72).map(run_s).collect(),
        }
    }

    /// The longest wait of a worker at the end, as a fraction of the whole time.
    fn wait(estimated: &Costs, real: &Costs, count: usize) -> f64 {
        let mut busy = vec![0.0f64; count];
        for shard in estimated.cut(
            std::slice::from_ref(&(0..720_000)),
            Workers {
                count,
                short_shards: false,
            },
        ) {
            *busy
                .iter_mut()
                .min_by(|one, other| one.total_cmp(other))
                .unwrap() += real.seconds(&shard);
        }
        busy.sort_by(f64::total_cmp);
        1.0 - busy[0] / busy[count - 1]
    }

    #[test]
    fn no_worker_waits_for_a_tenth_of_the_time_even_if_estimates_are_off_by_a_factor_of_two() {
        let run_s = |cell| if cell < 3 { 1.0 } else { 0.002 };
        let estimated = costs(|cell| run_s(cell) * [0.5, 1.0, 2.0][cell % 3]);
        for count in [2, 4, 100, 1_000] {
            let by_cost = wait(&estimated, &costs(run_s), count);
            let by_count = wait(&costs(|_| 0.04), &costs(run_s), count);
            assert!(
                by_cost < 0.1 && by_count > 0.5,
                "{count} workers: {by_cost}, {by_count}"
            );
        }
    }

    #[test]
    fn short_shards_have_each_missing_run_once() {
        let (costs, missing) = (
            costs(|cell| [0.001, 3.0, 0.01][cell % 3]),
            [3..4, 9_000..10_050, 19_990..31_000],
        );
        let mut shards = costs.cut(
            &missing,
            Workers {
                count: 2,
                short_shards: true,
            },
        );
        assert!(
            shards
                .iter()
                .all(|shard| costs.seconds(shard) < 2.0 * SHORT_SHARD_S)
        );
        shards.sort_by_key(|shard| shard.start);
        assert!(
            shards
                .into_iter()
                .flatten()
                .eq(missing.into_iter().flatten())
        );
    }
}
