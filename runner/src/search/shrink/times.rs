//! Passes that shorten and round times.
//!
//! A *step* is a time at which a fault begins or ends. A time is *rounder* if it is a multiple of a larger *unit*.
//! For example, a step at 23.417 s is tried at multiples of 10 s first, then of 5 s, then of 1 s, and so on.

use isrlab_scenarios::file::{Fault, ScenarioFile};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;

use super::{SeedsRequired, ShrinkState};

/// Round times are multiples of these, the roundest first.
const UNITS_MS: [u64; 6] = [10_000, 5_000, 1_000, 100, 10, 1];

/// The units to which [`round_lengths`] rounds.
const LENGTH_UNITS_MS: [u64; 4] = [1_000, 100, 10, 1];

/// The number of units, from the largest, by which [`widen`] tries to lengthen a gap. Each costs runs.
const WIDENING_UNITS: usize = 3;

/// The most time that [`add_slack`] adds. More would allow later failures, but make each run slower.
const SLACK_MAX: SimDuration = SimDuration::from_secs(60);

/// Lengthens the run until [`cut`]. So a change may delay the failure, and a cluster that only
/// recovers slowly is not mistaken for one that stays broken.
pub(crate) fn add_slack(search: &mut ShrinkState<'_>) {
    search.attempt(|file| {
        file.duration.0 += file.duration.0.min(SLACK_MAX);
    });
}

/// Ends the run at the first round time after the last step at which it has failed.
pub(crate) fn cut(search: &mut ShrinkState<'_>) {
    let unit = largest_unit(search.file());
    let current = search.best.duration();
    let last = steps(search.file()).pop().unwrap_or_default();
    let rounded_last = round_down(last + unit / 2, unit);

    // Add one unit at a time at first, and then double, so that a late failure takes few runs.
    let counts = (1..8_u64).chain((3..40).map(|power| 1 << power));
    for count in counts {
        let duration = rounded_last + unit * count;
        // Rounding may lengthen the run, but by less than one unit.
        if duration == current || duration >= current + unit {
            return;
        }
        if search.attempt_with(SeedsRequired::Same, |file| file.duration = duration.into()) {
            return;
        }
    }
}

/// Ends each fault before as many other faults begin as possible, so that fewer faults overlap.
pub(crate) fn end_earlier(search: &mut ShrinkState<'_>) {
    for index in 0..search.file().faults.len() {
        let faults = search.file().faults.clone();
        let steps = steps(search.file());
        let start = faults[index].at.0;
        let end = faults[index].end();

        for (&previous, &step) in steps.iter().tuple_windows() {
            let is_within_fault = start <= previous && Some(step) < end;
            if !is_within_fault || !faults.iter().any(|other| other.at.0 == step) {
                continue;
            }

            // Another fault begins at `step`, so try to end in the gap before it.
            let halfway = (previous + step) / 2;
            let length = SimDuration::from_millis((halfway - start).as_millis());
            let shorten = |file: &mut ScenarioFile| file.faults[index].set_length(length);
            if length > SimDuration::ZERO && search.attempt_with(SeedsRequired::Same, shorten) {
                break;
            }
        }
    }
}

/// Moves each step to the roundest time, and among those to the earliest. The steps keep their order.
pub(crate) fn round_steps(search: &mut ShrinkState<'_>) {
    for index in 0..steps(search.file()).len() {
        while !search.is_exhausted() && round_step(search, index) {}
    }
}

/// Tries to move one step, first with all later steps and then alone. Returns whether it moved.
fn round_step(search: &mut ShrinkState<'_>, index: usize) -> bool {
    let steps = steps(search.file());
    let previous = steps[..index].last().copied().unwrap_or_default();
    let step = steps[index];
    let next = steps.get(index + 1);

    for target in better_times(search.file(), previous, step) {
        if search.attempt_with(SeedsRequired::Same, |file| shift(file, step, target)) {
            return true;
        }

        let keeps_order = next.is_none_or(|&next| target < next);
        let move_alone = |file: &mut ScenarioFile| {
            for fault in &mut file.faults {
                fault.map_times(|time| if time == step { target } else { time });
            }
        };
        if keeps_order && search.attempt_with(SeedsRequired::Same, move_alone) {
            return true;
        }
    }
    false
}

/// Returns earlier or rounder times for `step`, in the order in which to try them. All are after the `previous` step.
fn better_times(file: &ScenarioFile, previous: SimDuration, step: SimDuration) -> Vec<SimDuration> {
    // A move by a multiple of the largest unit keeps the phase of heartbeats and ISR checks.
    let period = largest_unit(file);
    // For example, with a period of 10 s and a previous step at 5 s, a step at 43 s tries 13 s and 23 s.
    let in_phase = step - round_down(step - previous, period);
    let mut targets = vec![in_phase, in_phase + period];
    targets.retain(|&target| target < step);

    for unit in units(file) {
        let below = round_down(step, unit);
        let halfway = round_down((previous + step) / 2, unit);
        let earliest = round_down(previous, unit) + unit;
        let is_round = below == step;
        if is_round {
            // Only long strides are tried, because short ones would use up the runs.
            let earlier = [earliest, halfway, step - period].into_iter();
            targets.extend(earlier.filter(|&target| target < step));
            break;
        }
        targets.extend([earliest, halfway, below, below + unit]);
    }

    // Before the first fault, real brokers need time to start and to receive some records.
    targets.retain(|&target| target > previous && target >= period.min(step));
    targets
}

/// Selects a duration of a fault.
type Key = fn(&mut Fault) -> Option<&mut SimDuration>;

/// Rounds the other durations of faults.
pub(crate) fn round_delays(search: &mut ShrinkState<'_>) {
    let keys: [Key; 3] = [
        |fault| Some(&mut fault.extra.as_mut()?.0),
        |fault| Some(&mut fault.unflushed.as_mut()?.0),
        |fault| Some(&mut fault.delay.as_mut()?.0),
    ];
    for key in keys {
        round_key(search, key, &UNITS_MS);
    }
}

/// Rounds the lengths of faults to seconds or less. It runs last, because [`round_steps`] would undo it.
pub(crate) fn round_lengths(search: &mut ShrinkState<'_>) {
    let key: Key = |fault| Some(&mut fault.length.as_mut().or(fault.restart_after.as_mut())?.0);
    round_key(search, key, &LENGTH_UNITS_MS);
}

/// Rounds one duration of each fault down or up, to the largest of `units_ms` with which the scenario still fails.
fn round_key(search: &mut ShrinkState<'_>, key: Key, units_ms: &[u64]) {
    for index in 0..search.file().faults.len() {
        // A key needs mutable access, so read the value from a copy.
        let mut fault = search.file().faults[index].clone();
        let Some(&mut value) = key(&mut fault) else {
            continue;
        };

        let units = units_ms.iter().copied().map(SimDuration::from_millis);
        // Skip the units that are much larger than the value, and stop at one in which it is already round.
        let candidates = units
            .filter(|&unit| unit < value * 2)
            .take_while(|&unit| round_down(value, unit) != value)
            .flat_map(|unit| [round_down(value, unit), round_down(value, unit) + unit]);

        for rounded in candidates {
            let is_accepted = search.attempt_with(SeedsRequired::Same, |file| {
                if let Some(value) = key(&mut file.faults[index]) {
                    *value = rounded;
                }
            });
            if is_accepted {
                break;
            }
        }
    }
}

/// Lengthens the gaps between steps if the scenario then fails with more seeds.
pub(crate) fn widen(search: &mut ShrinkState<'_>) {
    for index in 0..steps(search.file()).len() {
        for unit in units(search.file()).into_iter().take(WIDENING_UNITS) {
            if !search.is_exhausted() {
                let step = steps(search.file())[index];
                search.attempt_with(SeedsRequired::Wider, |file| shift(file, step, step + unit));
            }
        }
    }
}

/// Moves `step` to `target`, and all later times with it.
fn shift(file: &mut ScenarioFile, step: SimDuration, target: SimDuration) {
    let moved = |time| {
        if time < step {
            time
        } else {
            target + (time - step)
        }
    };
    for fault in &mut file.faults {
        fault.map_times(moved);
    }
    file.duration.0 = moved(file.duration.0);
}

/// Returns the steps in ascending order.
fn steps(file: &ScenarioFile) -> Vec<SimDuration> {
    let times = file
        .faults
        .iter()
        .flat_map(|fault| [Some(fault.at.0), fault.end()]);
    times.flatten().sorted().dedup().collect()
}

/// Returns the units up to a quarter of the run, the largest first; at least one.
fn units(file: &ScenarioFile) -> Vec<SimDuration> {
    let largest_ms = (file.duration.0.as_millis() / 4).max(1);
    let fitting = UNITS_MS.into_iter().filter(|&unit| unit <= largest_ms);
    fitting.map(SimDuration::from_millis).collect()
}

fn largest_unit(file: &ScenarioFile) -> SimDuration {
    units(file)[0]
}

fn round_down(time: SimDuration, unit: SimDuration) -> SimDuration {
    unit * (time.as_nanos() / unit.as_nanos())
}
