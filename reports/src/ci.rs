//! Reports checks to a CI system, as JSON, as JUnit XML and as GitHub annotations.
//!
//! A *check* is one result that can affect the exit code, such as a property or an expectation.
//! An *annotation* is a line of output like `::error title=…::message`, which GitHub Actions shows beside the job.

use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

use isrlab_runner::folder::AtomicFile;
use isrlab_runner::{CheckKind, CheckTotal, Fact, Observed, Outcome, RunError};
use isrlab_scenarios::printable::escape;
use itertools::Itertools;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use serde_json::{Value, json};

use crate::explanation::advice;
use crate::group::grouped;
use crate::human::{counted, joined};
use crate::wording::{clause, evidence, left_out};

/// GitHub shows no more than ten errors and ten warnings of a step.
const SHOWN_MAX: usize = 10;

/// Returns a total as the JSON output has it: its `check` is the observation, with the status in place of the result.
pub fn check_json(total: &CheckTotal) -> Value {
    let mut check = json!(*total.check);
    if let Some(fields) = check.as_object_mut() {
        fields.remove("result");
    }
    check["status"] = json!(total.check.status);
    let mut fields = json!(total);
    for name in ["explanation", "wait", "restarted_by", "size_limits"] {
        if let Some(value) = fields["check"].get_mut(name) {
            check[name] = value.take();
        }
    }
    fields["check"] = check;
    fields
}

/// Writes a JUnit report with a suite for each profile, and a test case for each check except harms without a
/// warning and the counters of a search. Each suite has the command's `verdict` as a property.
///
/// Some reporters need a time, so all times are 0. The report does not depend on the clock.
///
/// # Errors
/// If the file cannot be written.
pub fn write_junit(
    path: &Path,
    name: &str,
    verdict: &str,
    checks: &[CheckTotal],
) -> Result<(), RunError> {
    let mut report = Report::new(format!("isrlab {name}"));
    report.set_time(Duration::ZERO);

    let checks = checks
        .iter()
        .filter(|total| total.check.kind != CheckKind::Harm && !total.check.is(Fact::RunsCutShort));
    for (profile, checks) in grouped(checks.map(|total| (total.profile.as_str(), total))) {
        // A check about the whole command has no profile.
        let profile = if profile.is_empty() {
            "command"
        } else {
            profile
        };
        let mut suite = TestSuite::new(profile);
        suite.add_property(("verdict", verdict));
        suite.set_time(Duration::ZERO);

        // Jenkins splits a class name at its last dot, which must not be the one in `kafka-4.4`.
        let class = format!("{name}.{profile}.checks");
        let mut names = UniqueNames::default();
        for total in checks {
            suite.add_test_case(test_case(&class, names.add(title(total)), total));
        }
        report.add_test_suite(suite);
    }

    let text = report.to_string().expect("writing to a String cannot fail");
    AtomicFile::write(path, format!("{}\n", escape(text.trim_end())).as_bytes())
}

/// Numbers repeated names, because GitLab ignores all but the first test case of a name.
#[derive(Default)]
struct UniqueNames {
    counts: HashMap<String, usize>,
}

impl UniqueNames {
    /// Returns `name`, and later `name (2)`, `name (3)` and so on.
    fn add(&mut self, mut name: String) -> String {
        loop {
            let count = self.counts.entry(name.clone()).or_default();
            *count += 1;
            if *count == 1 {
                return name;
            }
            name += &format!(" ({count})");
        }
    }
}

/// Names a check with its cause and its varied settings, such as `NAME:CAUSE [SETTINGS]`.
fn title(
    CheckTotal {
        check, settings, ..
    }: &CheckTotal,
) -> String {
    let mut title = match check.kind {
        CheckKind::Fault => format!("fault {} happens", check.name),
        CheckKind::Part => format!("the runs use {}", check.name),
        CheckKind::Setting => format!("setting {} is used", check.name),
        CheckKind::NotSimulated => format!("the runs do not depend on {}", check.name),
        _ => check.name.clone(),
    };
    if let Some(cause) = check.cause {
        title += &format!(":{}", cause.name());
    }
    if !settings.is_empty() {
        title += &format!(" [{settings}]");
    }
    title
}

/// Returns the result of a check in one line.
fn message(total: &CheckTotal) -> String {
    let mut message = clause(&total.check);
    if let Some(first_line) = evidence(&total.check).lines().next() {
        message += &format!(": {first_line}");
    }
    if let Some(seed) = total.seed {
        let run = joined(&total.fault, ", ", &format!("seed {seed}"));
        message += &format!(" ({run})");
    }
    message = joined(&message, "; ", &left_out([total]));
    for (label, text) in advice(&total.check)
        .into_iter()
        .filter(|(label, _)| !label.is_detail())
    {
        message += &format!("; {} {text}", label.name());
    }
    message
}

/// Converts a check to a JUnit test case.
fn test_case(class: &str, name: String, total: &CheckTotal) -> TestCase {
    let mut status = match total.outcome {
        Outcome::Passed | Outcome::Tolerated => TestCaseStatus::success(),
        Outcome::NotApplicable | Outcome::Skipped => TestCaseStatus::skipped(),
        Outcome::Failed => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Incomplete | Outcome::NothingRan | Outcome::Bug => {
            TestCaseStatus::non_success(NonSuccessKind::Error)
        }
    };

    status.set_message(message(total));
    if total.outcome.is_failure() {
        let mut description = evidence(&total.check);
        for (label, text) in advice(&total.check) {
            description += &format!("\n{} {text}", label.name());
        }
        if !total.command.is_empty() {
            description += &format!("\nrepeat: {}", total.command);
        }
        status.set_description(description);
    }

    let mut test = TestCase::new(name, status);
    test.set_classname(class).set_time(Duration::ZERO);
    let is_answer = total.check.result == Observed::Noted || total.check.is(Fact::ThresholdKnown);
    if total.check.excuse.is_some() || total.left_out.is_some() || is_answer {
        test.set_system_out(message(total));
    } else if total.check.kind == CheckKind::Premise && total.runs > 0 {
        test.set_system_out(counted(total.runs, "run"));
    }
    if let Some((file, line)) = total.check.place.rsplit_once(':') {
        test.extra
            .extend([("file".into(), file.into()), ("line".into(), line.into())]);
    }
    test
}

/// Formats annotations, one per line: an error for each check that fails the command, and a warning for each
/// skipped one. Above ten checks, a level lists the nine worst and counts the others.
pub fn annotations(name: &str, checks: &[CheckTotal]) -> String {
    let mut out = String::new();
    for level in ["error", "warning"] {
        let mut worst_first = checks
            .iter()
            .filter(|total| annotation_level(total.outcome) == Some(level))
            .sorted_by_key(|total| std::cmp::Reverse(total.outcome));

        // The count of the others is an annotation too.
        let shown = SHOWN_MAX - usize::from(worst_first.len() > SHOWN_MAX);
        for total in worst_first.by_ref().take(shown) {
            let place = place_properties(&total.check.place);
            let run = joined(name, " under ", &total.profile);
            let title = escape_property(&format!("{run}: {}", title(total)));
            out += &format!(
                "::{level} {place}title={title}::{}\n",
                escape_data(&message(total))
            );
        }

        let more = worst_first.count();
        if more > 0 {
            out += &format!(
                "::{level} title={}::and {more} more like it\n",
                escape_property(name)
            );
        }
    }
    out
}

/// Returns GitHub's name for the level of an outcome; `None` if it gets no annotation.
fn annotation_level(outcome: Outcome) -> Option<&'static str> {
    if outcome.fails_command() {
        Some("error")
    } else if outcome == Outcome::Skipped {
        Some("warning")
    } else {
        None
    }
}

/// Converts `FILE:LINE` to the properties of an annotation. Returns an empty string if GitHub cannot show the place.
fn place_properties(place: &str) -> String {
    match place.rsplit_once(':') {
        // Library scenarios are not files of the tested repository.
        Some((file, line)) if !file.starts_with("library/") => format!(
            "file={},line={},",
            escape_property(file),
            escape_property(line)
        ),
        _ => String::new(),
    }
}

/// Escapes the message of an annotation, which must stay on one line.
fn escape_data(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

/// Escapes the value of a property, which a colon or a comma would end.
fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use isrlab_runner::{CheckId, Observation, Policy};

    use super::*;

    #[test]
    fn texts_cannot_break_out_of_a_command() {
        let check = Observation::violated(CheckId::Expectation(0), "100 %");
        let total = CheckTotal::new(
            Observation {
                name: "a,\n::b".into(),
                place: "my:dir/s.toml:12".into(),
                ..check
            },
            &Policy::default(),
        );
        let text = annotations("s", &vec![total.clone(); 25]);
        let first = "::error file=my%3Adir/s.toml,line=12,title=s%3A a%2C%0A%3A%3Ab::\
                     the expectation \"a,%0A::b\" failed: 100 %25";
        assert_eq!(
            (text.lines().next(), text.lines().count()),
            (Some(first), 10)
        );
        assert!(text.ends_with("and 16 more like it\n"), "{text}");
        assert!(!annotations("s", &vec![total; 10]).contains("more like it"));
    }
}
