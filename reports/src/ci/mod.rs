//! Results for continuous integration: JUnit XML and GitHub annotations.

mod cases;
mod github;

pub use cases::{Case, Outcome};
pub use github::annotations;

use crate::ReportError;
use crate::folder::AtomicFile;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use std::path::Path;

/// Writes a JUnit report with a suite for each ISR rule or version, without times or dates.
pub fn write_junit(path: &Path, name: &str, cases: &[Case]) -> Result<(), ReportError> {
    let mut suites: Vec<TestSuite> = Vec::new();
    for case in cases {
        let mut test = TestCase::new(case.name.as_str(), status(&case.outcome));
        test.set_classname(format!("{name}.{}", case.suite));
        if let Outcome::PassedWith(output) = &case.outcome {
            test.set_system_out(output.as_str());
        }
        if let Some((file, line)) = case.place.rsplit_once(':') {
            test.extra.insert("file".into(), file.into());
            test.extra.insert("line".into(), line.into());
        }
        let known = suites.iter().position(|suite| suite.name.as_str() == case.suite);
        let suite = known.unwrap_or_else(|| {
            suites.push(TestSuite::new(case.suite.as_str()));
            suites.len() - 1
        });
        suites[suite].add_test_case(test);
    }
    let mut report = Report::new(format!("isrlab {name}"));
    report.add_test_suites(suites);
    let text = report.to_string().expect("a String takes everything");
    AtomicFile::write(path, format!("{}\n", text.trim_end()).as_bytes())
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
            status.set_message(message.as_str()).set_description(details.as_str());
            status
        }
    }
}
