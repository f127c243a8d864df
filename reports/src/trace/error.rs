//! Errors in choosing the part of a run to trace.

use isrlab_runner::ExitCode;
use isrlab_sim::engine::SimDuration;

/// The window, a filter or `--around` does not fit the run. Times count from the start of the run.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    #[error(
        "--{option} {time}: is after the end of the run; accepted: up to {duration}, or a longer run with --duration"
    )]
    AfterEnd {
        option: &'static str,
        time: SimDuration,
        duration: SimDuration,
    },
    #[error(
        "--from {from} --to {until}: the window ends before it starts; accepted: --from no later than --to"
    )]
    ReversedWindow {
        from: SimDuration,
        until: SimDuration,
    },
    #[error("--{option} {name}: the scenario has no such {option}; accepted: {}", abbreviate(.accepted))]
    NotInScenario {
        option: &'static str,
        name: String,
        accepted: Vec<String>,
    },
    #[error("--kind {name}: unknown kind of line; accepted: {}", .accepted.join(", "))]
    UnknownKind {
        name: String,
        accepted: Vec<&'static str>,
    },
    /// `scope` is empty, or names the filtered partitions and brokers: ` of broker 3`.
    #[error(
        "--around {kind}: no such event{scope} under {profile} with seed {seed} in {duration}; try another \
         --profile, --seed or --duration"
    )]
    NoAnchor {
        kind: &'static str,
        scope: String,
        profile: &'static str,
        seed: u64,
        duration: SimDuration,
    },
    #[error("--nth {nth}: {kind}{scope} happens {count} times in the run; accepted: 1 to {count}")]
    TooFewAnchors {
        kind: &'static str,
        scope: String,
        nth: u64,
        count: usize,
    },
    #[error("interrupted before {kind} {nth} was found")]
    Interrupted { kind: &'static str, nth: u64 },
}

impl TraceError {
    pub fn exit_code(&self) -> ExitCode {
        match self {
            TraceError::NoAnchor { .. } => ExitCode::NothingRan,
            TraceError::Interrupted { .. } => ExitCode::Inconclusive,
            _ => ExitCode::BadInput,
        }
    }
}

/// Lists the first names and counts the rest.
fn abbreviate(names: &[String]) -> String {
    const NAMES_MAX: usize = 12;
    let first = names[..names.len().min(NAMES_MAX)].join(", ");
    match names.len().saturating_sub(NAMES_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_abbreviated() {
        let names: Vec<String> = (0..14).map(|number| format!("t-{number}")).collect();
        assert!(abbreviate(&names).ends_with("t-11 and 2 more"));
        assert_eq!(abbreviate(&names[..2]), "t-0, t-1");
    }
}
