//! Passes that shorten and round times.
//!
//! A step is a time at which a fault begins or ends.

use isrlab_scenarios::file::{Fault, ScenarioFile};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;

use super::{Margin, Search};

/// Round times are multiples of these, the roundest first.
const UNITS_MS: [u64; 6] = [10_000, 5_000, 1_000, 100, 10, 1];

const SLACK_MAX: SimDuration = SimDuration::from_secs(60);

/// Lengthens the run until [`cut`]. So a change may delay the failure, and a cluster that only
/// recovers slowly is not mistaken for one that stays broken.
pub(crate) fn add_slack(search: &mut Search<'_>) {
    search.attempt(|file| {
        file.duration.0 += file.duration.0.min(SLACK_MAX);
    });
}

/// Ends the run at the first round time after the last step at which it has failed.
pub(crate) fn cut(search: &mut Search<'_>) {
    let unit = units(search.file())[0];
    let current = search.best.duration();
    let last = steps(search.file()).pop().unwrap_or_default();
    let counts = (1..8).chain((3..40).map(|power| 1 << power));
    counts
        .map(|count| round_down(last + unit / 2, unit) + unit * count)
        .take_while(|&duration| duration < current + unit)
        .any(|duration| {
            duration == current
                || search.attempt_with(Margin::Same, |file| file.duration = duration.into())
        });
}

/// Ends each fault before as many other faults begin as possible, so that fewer faults overlap.
pub(crate) fn end_earlier(search: &mut Search<'_>) {
    for index in 0..search.file().faults.len() {
        let faults = search.file().faults.clone();
        let steps = steps(search.file());
        let (at, end) = (faults[index].at.0, faults[index].end());
        let mut gaps = steps.windows(2).filter(|gap| {
            at <= gap[0] && Some(gap[1]) < end && faults.iter().any(|other| other.at.0 == gap[1])
        });
        gaps.any(|gap| {
            let length = SimDuration::from_millis(((gap[0] + gap[1]) / 2 - at).as_millis());
            length > SimDuration::ZERO
                && search.attempt_with(Margin::Same, |file| file.faults[index].set_length(length))
        });
    }
}

/// Moves each step to the roundest time, and among those to the earliest. The steps keep their order.
pub(crate) fn round_steps(search: &mut Search<'_>) {
    for index in 0..steps(search.file()).len() {
        while !search.is_exhausted() && round_step(search, index) {}
    }
}

fn round_step(search: &mut Search<'_>, index: usize) -> bool {
    let steps = steps(search.file());
    let previous = steps[..index].last().copied().unwrap_or_default();
    let (step, next) = (steps[index], steps.get(index + 1));
    // A move by a multiple of the largest unit keeps the phase of heartbeats and ISR checks.
    let period = units(search.file())[0];
    let in_phase = step - round_down(step - previous, period);
    let mut targets = vec![in_phase, in_phase + period];
    targets.retain(|&target| target < step);
    for unit in units(search.file()) {
        let below = round_down(step, unit);
        let halfway = round_down((previous + step) / 2, unit);
        let earliest = round_down(previous, unit) + unit;
        if below == step {
            // Only long strides are tried, because short ones would use up the runs.
            let earlier = [earliest, halfway, step - period].into_iter();
            targets.extend(earlier.filter(|&target| target < step));
            break;
        }
        targets.extend([earliest, halfway, below, below + unit]);
    }
    // Before the first fault, real brokers need time to start and to receive some records.
    targets.retain(|&target| target > previous && target >= period.min(step));
    targets.into_iter().any(|target| {
        let move_alone = |file: &mut ScenarioFile| {
            for fault in &mut file.faults {
                fault.map_times(|time| if time == step { target } else { time });
            }
        };
        search.attempt_with(Margin::Same, |file| shift(file, step, target))
            || next.is_none_or(|&next| target < next)
                && search.attempt_with(Margin::Same, move_alone)
    })
}

/// Selects a duration of a fault.
type Key = fn(&mut Fault) -> Option<&mut SimDuration>;

/// Rounds the other durations of faults.
pub(crate) fn round_delays(search: &mut Search<'_>) {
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
pub(crate) fn round_lengths(search: &mut Search<'_>) {
    let key: Key = |fault| Some(&mut fault.length.as_mut().or(fault.restart_after.as_mut())?.0);
    round_key(search, key, &UNITS_MS[2..]);
}

fn round_key(search: &mut Search<'_>, key: Key, units_ms: &[u64]) {
    for index in 0..search.file().faults.len() {
        let Some(&mut value) = key(&mut search.file().faults[index].clone()) else {
            continue;
        };
        let units = units_ms.iter().copied().map(SimDuration::from_millis);
        units
            .filter(|&unit| unit < value * 2)
            .take_while(|&unit| round_down(value, unit) != value)
            .flat_map(|unit| [round_down(value, unit), round_down(value, unit) + unit])
            .any(|rounded| {
                search.attempt_with(Margin::Same, |file| {
                    if let Some(value) = key(&mut file.faults[index]) {
                        *value = rounded;
                    }
                })
            });
    }
}

/// Lengthens the gaps between steps if the scenario then fails with more seeds.
pub(crate) fn widen(search: &mut Search<'_>) {
    for index in 0..steps(search.file()).len() {
        for unit in units(search.file()).into_iter().take(3) {
            if !search.is_exhausted() {
                let step = steps(search.file())[index];
                search.attempt_with(Margin::Wider, |file| shift(file, step, step + unit));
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
    let times = (file.faults.iter()).flat_map(|fault| [Some(fault.at.0), fault.end()]);
    times.flatten().sorted().dedup().collect()
}

/// Returns the units that are small compared with the run; at least one.
fn units(file: &ScenarioFile) -> Vec<SimDuration> {
    let largest_ms = (file.duration.0.as_millis() / 4).max(1);
    let fitting = UNITS_MS.into_iter().filter(|&unit| unit <= largest_ms);
    fitting.map(SimDuration::from_millis).collect()
}

fn round_down(time: SimDuration, unit: SimDuration) -> SimDuration {
    unit * (time.as_nanos() / unit.as_nanos())
}
