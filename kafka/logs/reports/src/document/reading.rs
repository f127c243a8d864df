//! Words the remarks on files, lines and times that `isrlab logs` could not read with certainty.

use isrlab_logs::{LogInput, TimeProblem};
use isrlab_reports::human::plural;
use itertools::{Itertools, chain};

const ACCEPTED_TIMES: &str = "Accepted dates are 2026-03-04, 2026/03/04 and 04 Mar 2026. A time such as \
                              09:00:00,100 must follow, and may have AM or PM and an offset such as +02:00.";

/// Returns a sentence for each kind of problem, with its cause.
pub(super) fn remarks(input: &LogInput) -> impl Iterator<Item = String> {
    let names = input.skipped_files.iter().map(|file| file.display());
    let skipped = (names.len() > 0).then(|| {
        format!(
            "Skipped {} without a readable log: {}. Archives other than gzip and zstd must be unpacked first.",
            plural(names.len(), "file", "files"),
            names.format(", ")
        )
    });
    let cut = input.first_cut.as_ref().map(|location| {
        format!(
            "Long lines were cut or wrapped, first at {location}, as PowerShell does at the width of its window. \
             So events can be missing or wrong. Pass the original file."
        )
    });
    let malformed = input.first_not_understood.as_ref().map(|location| {
        format!(
            "{} like an event, but could not be parsed, first at {location}. If lines were wrapped or cut, \
             more events can be missing.",
            plural(input.lines_not_understood as usize, "line looks", "lines look")
        )
    });
    let unreadable = input.first_unreadable.as_ref().map(|location| {
        format!(
            "{} could not be read, first at {location}. Such a line is not text in the file's encoding, \
             as after PowerShell's `>>` or `Add-Content`, is longer than 8 MiB, or is JSON without a whole log record.",
            plural(input.lines_unreadable as usize, "line", "lines")
        )
    });

    let times = input.time_problems.iter().map(|(problem, location)| match problem {
        TimeProblem::Unreadable => format!(
            "{} no date and time in a form that isrlab reads, first at {location}. {ACCEPTED_TIMES}",
            plural(input.lines_without_time as usize, "line with an event has", "lines with events have")
        ),
        TimeProblem::ZoneName => format!(
            "The time at {location} has the name of a zone, which is ambiguous, so it is read as UTC. \
             Accepted are UTC, GMT, Z and an offset such as +02:00."
        ),
        TimeProblem::RepeatedHour => format!(
            "The clock goes back at {location}, where summer time ends. The lines of the repeated hour \
             keep the order of their file, and their times are unknown. \
             In that hour, the order between files can be wrong. A duration across it is an hour too short."
        ),
        TimeProblem::StepBack => format!(
            "The time goes back at {location}. Events are sorted by time, which is right if logs were joined there, \
             but wrong if the clock was changed."
        ),
        TimeProblem::WholeSeconds => format!(
            "Times such as the one at {location} have whole seconds, so the logs do not show which node was first \
             within a second. `kubectl logs --timestamps` and `docker logs -t` add exact times."
        ),
    });
    chain!(skipped, cut, malformed, unreadable, times)
}
