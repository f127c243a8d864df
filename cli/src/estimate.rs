//! Says at the start of long work how long it takes, and what would shorten it.

use isrlab_reports::human;
use isrlab_runner::{Mode, Plan, RunError};

use crate::args::OutputOptions;
use crate::execute::Remote;

/// The units of an estimate, each with its seconds.
const UNITS: [(&str, f64); 5] = [
    ("year", 31_557_600.0),
    ("day", 86_400.0),
    ("hour", 3_600.0),
    ("minute", 60.0),
    ("second", 1.0),
];
/// `--reduce` is only advised if it saves more than this share of the time.
const SAVING_MIN: f64 = 0.5;

/// Refuses a plan with too much work, and prints the estimate for a long one, except with `--quiet`.
///
/// # Errors
/// If an option is invalid, or the plan has too much work.
pub(crate) fn announce(
    plan: &Plan,
    output: &OutputOptions,
    remote: &Remote,
) -> Result<(), RunError> {
    // The work that follows reports an interrupt.
    crate::interrupt::catch();
    let clock = || cpu_time::ThreadTime::now().as_duration();
    if output.quiet {
        plan.check_work()?;
    } else if let Some(seconds) = plan.long_time(clock)? {
        output.note(&describe(
            plan,
            seconds,
            plan.reduced_time(clock),
            remote.on.is_some(),
        ));
    }
    Ok(())
}

fn describe(plan: &Plan, seconds: f64, reduced_seconds: Option<f64>, is_remote: bool) -> String {
    let mut advice = Vec::new();
    if let Some(reduced) = reduced_seconds.filter(|&reduced| reduced < seconds * SAVING_MIN) {
        advice.push(format!("--reduce (about {})", rounded(reduced)));
    }
    let (work, shorter) = match plan.mode {
        Mode::FurtherSeeds(seeds) => (
            "test",
            format!(
                "--seed {} (one seed instead of {})",
                seeds.first, seeds.count
            ),
        ),
        Mode::Replay | Mode::Reproduce if plan.seeds.count == 1 => {
            ("replay", "a shorter --duration".into())
        }
        Mode::Replay | Mode::Reproduce => ("replay", "fewer --seeds".into()),
        Mode::Sweep => ("sweep", "fewer --seeds or values".into()),
        Mode::Find(_) => ("search", "a shorter --duration".into()),
        Mode::Worst(_) | Mode::Fuzz(_) => ("search", "fewer --seeds or kinds in fuzz.kinds".into()),
    };
    advice.push(shorter);
    let is_replay = matches!(
        plan.mode,
        Mode::Replay | Mode::Reproduce | Mode::FurtherSeeds(_)
    );
    if !is_remote && !is_replay {
        advice.push("--on dask, with more machines".into());
    }
    format!(
        "note: this {work} needs about {}. To shorten it: {}",
        rounded(seconds),
        advice.join("; ")
    )
}

/// Rounds to the largest unit of which there are about two, as in `7 CPU hours`.
fn rounded(seconds: f64) -> String {
    let (unit, length) = UNITS
        .into_iter()
        .find(|(_, length)| seconds >= 1.5 * length)
        .unwrap_or(("second", 1.0));
    human::counted((seconds / length).round().max(1.0), &format!("CPU {unit}"))
}

#[cfg(test)]
mod tests {
    use isrlab_scenarios::Scenario;

    use super::*;

    #[test]
    fn an_estimate_names_what_would_help() {
        let replay = Plan::replay(Scenario::from_library("broker-killed").unwrap(), "s");
        let worst = replay.clone().into_worst(1, &[], None, None).unwrap();
        assert_eq!(
            describe(&worst, 25_000.0, Some(110.0), false),
            "note: this search needs about 7 CPU hours. To shorten it: --reduce (about 2 CPU minutes); \
             fewer --seeds or kinds in fuzz.kinds; --on dask, with more machines"
        );
        assert_eq!(
            describe(&replay, 70.0, Some(60.0), false),
            "note: this replay needs about 70 CPU seconds. To shorten it: a shorter --duration"
        );
    }
}
