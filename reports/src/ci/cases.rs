//! Results as test cases: one for each expectation, and one for the properties.

use crate::document::SweepReport;
use crate::ReportError;
use crate::folder::Skipped;
use crate::judge::{ExitCode, VerdictKind};
use crate::results::{CellViolation, Report};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    /// The criterion.
    pub suite: String,
    /// A sentence; in a sweep with the values of the cell.
    pub name: String,
    /// `file:line`; may be empty.
    pub place: String,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    /// It passed, but there is something to know: a loss that is allowed or expected.
    PassedWith(String),
    /// There was nothing to test, or the result is inconclusive: why.
    Skipped(String),
    Failed {
        /// One line.
        message: String,
        /// With the command that repeats the run.
        details: String,
    },
}

const PROPERTIES: &str = "no property is violated unexpectedly";

impl Case {
    fn properties(suite: &str, outcome: Outcome) -> Self {
        Case { suite: suite.to_owned(), name: PROPERTIES.to_owned(), place: String::new(), outcome }
    }

    fn skipped(skipped: &Skipped) -> Self {
        let Skipped { expectation: name, place, reason } = skipped.clone();
        Case { suite: "no run".to_owned(), name, place, outcome: Outcome::Skipped(reason) }
    }

    fn expectation(
        suite: &str,
        name: String,
        place: &str,
        kind: VerdictKind,
        [got, wanted, premise, command]: [&str; 4],
    ) -> Self {
        let outcome = match kind {
            VerdictKind::Held => Outcome::Passed,
            VerdictKind::PremiseNeverMet => {
                Outcome::Skipped(format!("not tested, because it never happened that {premise}"))
            }
            VerdictKind::Inconclusive => {
                Outcome::Skipped(format!("inconclusive, more seeds are needed: got {got}, wanted {wanted}"))
            }
            VerdictKind::Violated => Outcome::Failed {
                message: format!("got {got}, wanted {wanted}"),
                details: format!("got     {got}\nwanted  {wanted}\nrepeat  {command}"),
            },
        };
        Case { suite: suite.to_owned(), name, place: place.to_owned(), outcome }
    }
}

impl Report {
    pub fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for cell in &self.cells {
            let line = |found: &CellViolation| {
                format!(
                    "{} is violated with seed {}: {}",
                    found.first.property,
                    found.seed,
                    crate::results::violation_facts(&found.first)
                )
            };
            let all = cell.violations.iter().map(line).collect::<Vec<_>>().join("\n");
            let fails =
                |found: &&CellViolation| found.first.exit_code(self.manifest.strict) != ExitCode::Held;
            let outcome = match cell.violations.iter().find(fails) {
                Some(found) => Outcome::Failed {
                    message: line(found),
                    details: format!("{all}\nrepeat  {}", found.command),
                },
                None if !all.is_empty() => Outcome::PassedWith(all),
                None if cell.runs_finished == 0 => Outcome::Skipped("no run has finished".to_owned()),
                None => Outcome::Passed,
            };
            cases.push(Case::properties(&cell.name, outcome));
            cases.extend(cell.expectations.iter().map(|known| {
                let first = &known.first;
                let got = format!("{} (seed {})", first.got, first.seed);
                let words = [got.as_str(), &first.wanted, &first.premise, &first.command];
                Case::expectation(&cell.name, known.expectation.clone(), &known.place, known.kind(), words)
            }));
        }
        cases.extend(self.manifest.skipped.iter().map(Case::skipped));
        cases
    }
}

impl SweepReport {
    /// Each expectation in each cell.
    pub fn cases(&self) -> Result<Vec<Case>, ReportError> {
        let mut broken: BTreeMap<String, Outcome> = BTreeMap::new();
        self.each_failure(|failure| {
            if failure.kind != "expectation" {
                let cell = self.cell_in_words(failure.cell);
                broken.entry(failure.criterion.clone()).or_insert_with(|| Outcome::Failed {
                    message: format!("{cell}, seed {}: {} is violated", failure.seed, failure.what),
                    details: format!("{}\nrepeat  {}", failure.got, failure.command),
                });
            }
        })?;
        let criteria = self.manifest.profiles.iter().enumerate();
        let mut cases: Vec<Case> = criteria
            .map(|(index, criterion)| {
                let has_cells = self.of_criterion(index).next().is_some();
                let otherwise = || match has_cells {
                    true => Outcome::Passed,
                    false => Outcome::Skipped("no run for it has finished".to_owned()),
                };
                Case::properties(criterion, broken.remove(criterion).unwrap_or_else(otherwise))
            })
            .collect();
        self.each_expectation(|known| {
            let settings = self.settings_in_words(known.cell);
            let at = if settings.is_empty() { String::new() } else { format!(" [{settings}]") };
            cases.push(Case::expectation(
                self.criterion_of(known.cell),
                format!("{}{at}", known.expectation),
                &known.place,
                known.verdict,
                [&known.got, &known.wanted, &known.premise, &known.command],
            ));
        })?;
        cases.extend(self.manifest.skipped.iter().map(Case::skipped));
        Ok(cases)
    }
}
