//! Results for continuous integration: JUnit XML and GitHub annotations.

mod cases;
mod github;

use std::path::Path;

use crate::group::grouped;
pub use cases::{Case, Outcome};
pub use github::annotations;
use isrlab_runner::RunError;
use isrlab_runner::folder::AtomicFile;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

/// Writes a JUnit report with a suite for each profile. It contains no times or dates.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn write_junit(path: &Path, name: &str, cases: &[Case]) -> Result<(), RunError> {
    let mut report = Report::new(format!("isrlab {name}"));
    for (suite, tests) in grouped(
        cases
            .iter()
            .map(|case| (case.suite.as_str(), test_case(name, case))),
    ) {
        let mut suite = TestSuite::new(suite);
        suite.add_test_cases(tests);
        report.add_test_suite(suite);
    }
    let text = report.to_string().expect("writing to a String cannot fail");
    AtomicFile::write(path, format!("{}\n", text.trim_end()).as_bytes())
}

fn test_case(report_name: &str, case: &Case) -> TestCase {
    let mut test = TestCase::new(case.name.as_str(), status(&case.outcome));
    test.set_classname(format!("{report_name}.{}", case.suite));
    if let Outcome::PassedWith(output) = &case.outcome {
        test.set_system_out(output.as_str());
    }
    if let Some((file, line)) = case.place.rsplit_once(':') {
        test.extra
            .extend([("file".into(), file.into()), ("line".into(), line.into())]);
    }
    test
}

fn status(outcome: &Outcome) -> TestCaseStatus {
    match outcome {
        Outcome::Passed | Outcome::PassedWith(_) => TestCaseStatus::success(),
        Outcome::Skipped(why) => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(why.as_str());
            status
        }
        Outcome::Failed { message, details } => {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            status
                .set_message(message.as_str())
                .set_description(details.as_str());
            status
        }
    }
}
