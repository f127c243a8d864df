//! Counts the work of a plan, to refuse one that is too large, and to estimate its time.
//!
//! The count is in the [steps](isrlab_scenarios::Scenario::steps) of runs, so a refusal does not depend on the machine.
//! A step takes 0.4 to 10 µs, so an estimate times the start of a few runs instead.

use std::time::{Duration, Instant};

use isrlab_scenarios::file::Fault;
use isrlab_sim::engine::{SimDuration, SimTime};

use super::{fuzz, worst};
use crate::execution::panic::catch_panic;
use crate::{Cell, Mode, Plan, RunError, run_unobserved};

/// The most steps of a command. A thousand cores need at least a day for them.
const STEPS_MAX: f64 = 2.5e14;
/// The steps of starting and judging a run.
const RUN_STEPS: f64 = 200.0;
/// No step was seen to take more seconds.
const STEP_SECONDS_MAX: f64 = 20e-6;
/// Shorter work gets no estimate. This is a third of a minute, because an estimate can be three times too low.
const LONG_SECONDS: f64 = 20.0;
/// A command repeats a run with a fault to find why clients waited, to confirm a bug, and for its report. That adds up to
/// this many runs. Only the run itself shows how many.
const REPETITIONS_MAX: f64 = 5.0;
/// With this many repetitions, the estimate for a single run is within a factor of three of both extremes.
const USUAL_REPETITIONS: f64 = 1.5;
/// The timing takes this share of the longest time that the steps can need, up to [`TIMING_MAX`].
const TIMING_SHARE: f64 = 0.001;
const TIMING_MAX: Duration = Duration::from_millis(350);
/// A busy machine gets three times as long to take this many readings of a run's progress.
const READINGS_MIN: usize = 8;
/// About the time from the end of the last fault to the end of a shortened run.
const USUAL_RECOVERY_TIME: SimDuration = SimDuration::from_secs(20);
/// About the runs that `--find` needs for one threshold.
const THRESHOLD_RUNS: f64 = 100.0;

/// Returns the CPU time of the current thread. A browser has no such clock, so the caller provides it.
type CpuClock = fn() -> Duration;

/// The CPU seconds of a plan.
#[derive(Default)]
struct Time {
    /// The time of all its runs.
    planned: f64,
    /// The time of one repetition; 0 without a fault.
    repetition: f64,
}

impl Time {
    fn with(&self, repetitions: f64) -> f64 {
        self.planned + repetitions * self.repetition
    }
}

/// A cell that stands for many runs.
struct TypicalRun {
    cell: Cell,
    /// The virtual time after which such a run usually ends.
    length: SimDuration,
    /// The number of runs, if all cells of the plan were like this one.
    runs: f64,
}

impl TypicalRun {
    fn steps(&self) -> f64 {
        let spec = &self.cell.spec;
        let share = self.length.as_nanos() as f64 / spec.duration.as_nanos() as f64;
        self.runs * (RUN_STEPS + share * self.cell.scenario.steps(spec))
    }

    /// Simulates for about the time `limit`, and returns the CPU seconds of one run; `None` if it cannot run.
    fn time(&self, limit: Duration, clock: CpuClock) -> Option<f64> {
        let (started, cpu_before) = (Instant::now(), clock());
        let seconds = || (clock() - cpu_before).as_secs_f64();
        let mut readings = vec![(0.0, SimTime::ZERO)];
        let mut run = |seed| {
            let keep_going = &mut |now| {
                readings.push((seconds(), now));
                let patience = if readings.len() < READINGS_MIN { 3 } else { 1 };
                started.elapsed() < limit * patience
            };
            catch_panic(|| run_unobserved(&self.cell, seed, keep_going))
                .ok()?
                .ok()
        };

        let (mut finished, mut finished_at) = (0, 0.0);
        while (finished == 0 || started.elapsed() < limit) && run(finished)?.is_some() {
            (finished, finished_at) = (finished + 1, seconds());
        }
        if finished > 0 {
            return Some(finished_at / finished as f64);
        }

        let longest = self.steps() / self.runs.max(1.0) * STEP_SECONDS_MAX;
        Some(extrapolate(&readings, self.length).min(longest.max(seconds())))
    }
}

/// Returns the CPU seconds of a run of this `length`, from `readings` of the CPU seconds and the virtual time.
fn extrapolate(readings: &[(f64, SimTime)], length: SimDuration) -> f64 {
    let last = readings.len() - 1;
    let (to_s, to) = readings[last];

    // A repetition of the run starts again, or reports only the time at which the run ended.
    let is_late = to.as_nanos() > length.as_nanos() / 2;
    let is_repeating = readings
        .array_windows()
        .any(|[(_, earlier), (_, later)]| later < earlier || (is_late && later == earlier));
    if is_repeating {
        return 2.0 * to_s;
    }

    // The start of a run is not typical, so the rest has the speed of the later readings.
    let mut earlier = readings[..=last / 2].iter();
    let Some(&(from_s, from)) = earlier.rfind(|(_, at)| *at < to) else {
        return f64::INFINITY;
    };
    let left = length.as_nanos().saturating_sub(to.as_nanos()) as f64;
    to_s + (to_s - from_s) * left / (to - from).as_nanos() as f64
}

/// Returns about how long a run lasts.
fn usual_length(cell: &Cell) -> SimDuration {
    let ends = cell.scenario.file().faults.iter().filter_map(Fault::end);
    match ends.max() {
        Some(end) if cell.spec.ends_after_recovery => {
            cell.spec.duration.min(end + USUAL_RECOVERY_TIME)
        }
        _ => cell.spec.duration,
    }
}

impl Plan {
    /// Returns a typical run of the first and of the last cell. It leaves out an invalid one.
    fn typical_runs(&self) -> Vec<TypicalRun> {
        let typical = |number| {
            let combinations = self.combinations() as f64;
            let with_runs = |runs| Some((self.prepare(number).ok()?, runs));
            let (cell, runs) = match self.mode {
                Mode::Worst(_) => worst::typical_run(self, number).ok(),
                Mode::Fuzz(_) => fuzz::typical_run(self, number).ok(),
                Mode::Find(_) => with_runs(self.first_cells().count() as f64 * THRESHOLD_RUNS),
                Mode::FurtherSeeds(seeds) => with_runs(combinations * seeds.count as f64),
                Mode::Replay | Mode::Sweep | Mode::Reproduce => with_runs(self.runs() as f64),
            }?;
            Some(TypicalRun {
                length: usual_length(&cell),
                cell,
                runs,
            })
        };
        let last = Some(self.cells() - 1).filter(|&last| last > 0);
        [0].into_iter().chain(last).filter_map(typical).collect()
    }

    /// Checks the options and the amount of work, but no single cell.
    ///
    /// # Errors
    /// If an option is invalid, or the plan has too much work.
    pub fn check_work(&self) -> Result<(), RunError> {
        self.checked_work().map(drop)
    }

    /// Returns the [typical runs](Self::typical_runs) and the steps of the plan, unless it has too much work.
    fn checked_work(&self) -> Result<(Vec<TypicalRun>, f64), RunError> {
        self.check_options()?;
        let typical = self.typical_runs();
        let mean = |value: fn(&TypicalRun) -> f64| {
            typical.iter().map(value).sum::<f64>() / typical.len().max(1) as f64
        };
        let (runs, steps) = (mean(|run| run.runs), mean(TypicalRun::steps));
        let fewer = "use fewer seeds or values";
        if matches!(self.mode, Mode::Worst(_)) && runs > worst::RUNS_MAX as f64 {
            return Err(RunError::refused(format!(
                "the search has about {:.0} million runs, whose results would all stay in memory\n  \
                 accepted: at most {} million; {fewer}, or fewer kinds in fuzz.kinds",
                runs / 1e6,
                worst::RUNS_MAX / 1_000_000
            )));
        }
        if steps > STEPS_MAX {
            return Err(RunError::refused(format!(
                "the command has {runs:.0} runs, with about {:.0} trillion steps in all\n  \
                 accepted: at most {:.0} trillion, for which 1,000 cores need a day or more; {fewer}, a shorter duration, or --reduce",
                steps / 1e12,
                STEPS_MAX / 1e12
            )));
        }
        Ok((typical, steps))
    }

    /// Estimates the CPU seconds of all runs on this machine; `None` for short work. It takes up to a second.
    ///
    /// # Errors
    /// If an option is invalid, or the plan has too much work.
    pub fn long_time(&self, clock: CpuClock) -> Result<Option<f64>, RunError> {
        let time = self.time(LONG_SECONDS, clock)?;
        let long = time.filter(|time| time.with(REPETITIONS_MAX) >= LONG_SECONDS);
        Ok(long.map(|time| time.with(USUAL_REPETITIONS)))
    }

    /// Like [`Self::long_time`] for the plan with `--reduce`, however short it is; `None` if that changes nothing.
    pub fn reduced_time(&self, clock: CpuClock) -> Option<f64> {
        if self.scenario.is_reduced() {
            return None;
        }
        let plan = self.clone().into_reduced().ok()?;
        plan.reduction()?;
        Some(plan.time(0.0, clock).ok()??.with(USUAL_REPETITIONS))
    }

    /// Times the typical runs, unless the steps cannot take `seconds_min`.
    fn time(&self, seconds_min: f64, clock: CpuClock) -> Result<Option<Time>, RunError> {
        let (typical, steps) = self.checked_work()?;
        let runs = typical.first().map_or(1.0, |run| run.runs.max(1.0));
        let longest = steps * STEP_SECONDS_MAX * (1.0 + REPETITIONS_MAX / runs);
        if longest < seconds_min || typical.is_empty() {
            return Ok(None);
        }

        let share = (longest.max(LONG_SECONDS) * TIMING_SHARE).min(TIMING_MAX.as_secs_f64());
        let limit = Duration::from_secs_f64(share / typical.len() as f64);
        let mut time = Time::default();
        for run in &typical {
            let Some(seconds) = run.time(limit, clock) else {
                return Ok(None);
            };
            let weighted = seconds / typical.len() as f64;
            time.planned += run.runs * weighted;
            if !run.cell.spec.faults.is_empty() {
                time.repetition += weighted;
            }
        }
        Ok(Some(time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_readings_in_which_the_time_advances_are_extrapolated() {
        let seconds = |times: [u64; 4]| {
            let readings = (0..).map(f64::from).zip(times.map(SimTime::from_secs));
            extrapolate(&Vec::from_iter(readings), SimDuration::from_secs(100))
        };
        assert_eq!(seconds([0, 5, 15, 25]), 10.5);
        assert_eq!(seconds([0, 80, 80, 80]), 6.0);
        assert_eq!(seconds([0, 80, 10, 20]), 6.0);
        assert_eq!(seconds([0, 25, 25, 25]), 12.0);
    }
}
