//! Asks the runner to repeat a run, for the details or the story that a report shows.

use isrlab_protocol::Profile;
use isrlab_reports::run_log::{RunDetails, RunLog};
use isrlab_reports::story::Story;
use isrlab_runner::shrink::Shrunk;
use isrlab_runner::{Control, Finding, Repeat, RunError};
use isrlab_scenarios::Scenario;
use isrlab_sim::wait::Wait;

/// Returns the details that `log` collects of a run; `None` after an interrupt.
/// It explains the waits of the run, unless the caller has those `waits` from an earlier repetition.
pub(crate) fn details(
    repeat: &Repeat,
    mut log: RunLog,
    waits: Option<Vec<Wait>>,
    control: Control<'_>,
) -> Result<Option<RunDetails>, RunError> {
    let run = repeat.run(&mut log, &mut |_| !control.is_stopped())?;
    Ok(run.map(|mut run| {
        match waits {
            Some(waits) => run.adopt_waits(waits),
            None => run.explain_longest_waits(&repeat.cell, control),
        }
        RunDetails::new(&repeat.cell, run, log)
    }))
}

/// Returns the [story](Story::of) of a scenario with its own seed.
pub(crate) fn story(
    scenario: &Scenario,
    profile: &Profile,
    finding: &Finding,
    fails_without_faults: bool,
) -> Result<Option<Story>, RunError> {
    let repeat = Repeat::of_scenario(scenario, profile)?;
    let mut log = RunLog::new(repeat.cell.layout.clone()).with_writes();
    let mut run = repeat.run_guarded(&mut log, Control::default())?;
    run.explain_waits(&repeat.cell, Vec::new(), Control::default());
    Ok(Story::of(
        &repeat.cell,
        &run,
        &log,
        finding,
        fails_without_faults,
    ))
}

/// Returns the story of the shrinker's result.
pub(crate) fn story_of_shrunk(shrunk: &Shrunk) -> Result<Story, RunError> {
    let Shrunk {
        scenario,
        profile,
        finding,
        ..
    } = shrunk;
    story(scenario, profile, finding, shrunk.fails_without_faults)?
        .ok_or_else(|| RunError::refused(format!("the run does not have the finding {finding}")))
}
