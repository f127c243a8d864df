//! The files of `isrlab fuzz`.

use isrlab_runner::folder::{FileEntry, Folder, is_plain_name};
use isrlab_runner::{Plan, RunError, RunOutcome, RunRecord, SweepWriter};

use super::spool::Spool;
use crate::fuzz_report::{RESULTS_FILE, Tally};
use crate::table::{
    Coverage, CsvFile, FailedRun, FailedRuns, Findings, Table, TableFile, Writer, identity_fields,
    plan_columns,
};

/// Returns the names of the files that every search writes.
pub fn file_names() -> Vec<String> {
    let tables = [Findings::NAME, FailedRuns::NAME, Coverage::NAME];
    let tables = tables.map(|name| format!("{name}.csv"));
    tables
        .into_iter()
        .chain([RESULTS_FILE.to_owned()])
        .collect()
}

/// Collects the runs of a search, and writes its files at the end.
pub struct FuzzWriter<'a> {
    plan: &'a Plan,
    folder: &'a Folder,
    tally: Tally<'a>,
    failures: Writer<FailedRuns>,
    /// The rows of `failures.csv`, by profile. With a budget, the runs of the profiles are interleaved.
    spools: Vec<Spool>,
}

impl<'a> FuzzWriter<'a> {
    pub fn new(plan: &'a Plan, folder: &'a Folder) -> Self {
        let spools = (plan.profiles.iter()).map(|_| Spool::new(Some(folder.path().to_owned())));
        FuzzWriter {
            plan,
            folder,
            tally: Tally::new(plan),
            failures: Writer::new(&[]),
            spools: spools.collect(),
        }
    }
}

impl SweepWriter for FuzzWriter<'_> {
    fn write(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let RunOutcome::Fuzzed(run) = &record.outcome else {
            unreachable!("a search has only random scenarios");
        };
        let (cell, seed) = self.plan.run(record.run);
        self.tally.add(cell, seed, run);
        for finding in &run.findings {
            let row = FailedRun {
                finding,
                severity: self.tally.severity(finding),
                faults: run.faults,
            };
            (self.failures).push_of(&identity_fields(self.plan, cell, Some(seed)), &row);
        }
        self.spools[cell].push(&self.failures.rows().take())
    }

    fn close(mut self: Box<Self>) -> Result<Vec<FileEntry>, RunError> {
        let (plan, folder) = (self.plan, self.folder);
        let (results, examples) = self.tally.finish();
        let identity = |profile: &str| [plan.scenario.name(), profile].map(str::to_owned);
        let mut findings = TableFile::<Findings>::create(Some(folder), plan, false)?;
        for found in &results.found {
            for occurrence in &found.occurrences {
                findings.push(&identity(&occurrence.criterion), &(found, occurrence))?;
            }
        }
        findings.flush()?;
        let columns = plan_columns::<FailedRuns>(plan, true);
        let mut failures = CsvFile::create(Some(folder), FailedRuns::NAME, &columns)?;
        for spool in &mut self.spools {
            spool.drain_to(&mut failures)?;
        }
        let mut coverage = TableFile::<Coverage>::create(Some(folder), plan, false)?;
        for row in &results.coverage {
            coverage.push(&identity(&row.criterion), row)?;
        }
        coverage.flush()?;
        let mut files = vec![findings.entry(), failures.entry(), coverage.entry()];
        files.push(folder.write(RESULTS_FILE, results.to_json().as_bytes())?);
        for (name, text) in &examples {
            files.push(folder.write(name, text.as_bytes())?);
        }
        // The examples need the recorded files that the scenario reads.
        for input in plan.scenario.inputs() {
            if is_plain_name(&input.name) && files.iter().all(|entry| entry.file != input.name) {
                files.push(folder.write(&input.name, input.text.as_bytes())?);
            }
        }
        Ok(files)
    }
}
