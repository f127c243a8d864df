//! `worst.csv`, which has the runs of `isrlab worst`.

use isrlab_runner::folder::Folder;
use isrlab_runner::{CheckKind, Outcome, RunError, RunRecord, RunTable};
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;

use super::files::CsvFile;
use super::format::TableDefinition;
use super::plan::{Identity, RowScope, omitted_columns};
use super::results::SummaryRow;

/// One row is one run of [`isrlab worst`](../guides/worst.md). The columns of `summary.csv` follow these.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "worst")]
pub(crate) struct WorstRow {
    /// The role and the kind, such as `leader-pause`. A pair has `+` between its faults, and ends with `-after-shrink` or
    /// `-at-end` unless the second follows immediately.
    fault: String,
    /// The nodes of each fault, such as `broker 1;rack b`.
    targets: String,
    /// The cause of each violated guarantee.
    causes: String,
    /// The things that the run depends on, and that are [not simulated](verdicts.md#what-is-not-simulated).
    not_simulated: String,
}

/// Writes `worst.csv`.
pub struct WorstTable<'a> {
    identity: Identity<'a>,
    omitted: Vec<String>,
    file: CsvFile,
}

impl<'a> WorstTable<'a> {
    /// Lists the table in the manifest, and writes its header.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn create(folder: &mut Folder, identity: Identity<'a>) -> Result<Self, RunError> {
        let omitted = omitted_columns(identity.plan);
        let mut table = TableDefinition::of::<WorstRow>();
        table.columns.extend(SummaryRow::table(&omitted).columns);
        Ok(WorstTable {
            file: CsvFile::with_header(folder, identity, &table, RowScope::Run)?,
            identity,
            omitted,
        })
    }
}

impl RunTable for WorstTable<'_> {
    fn add(&mut self, record: &RunRecord) -> Result<(), RunError> {
        let case = self.identity.plan.case(record.cell);
        let checks = record.checks.iter();
        let causes = checks.clone().filter_map(|check| Some(check.cause?.name()));
        let missing = checks.filter(|check| check.kind == CheckKind::NotSimulated);
        let row = WorstRow {
            fault: case.name(),
            targets: case.targets().join(";"),
            causes: causes.unique().join(";"),
            not_simulated: missing.map(|check| &check.name).join(";"),
        };

        let identity = self.identity.fields(Some(record.cell), Some(record.seed));
        // Other runs test the checks that leave this one out.
        let counted = record.checks.iter().filter(|check| check.void().is_none());
        let summary = SummaryRow::new(record, Outcome::of(counted), &self.omitted);
        self.file.push((&identity, row, summary))
    }

    fn commit(self) -> Result<(), RunError> {
        self.file.into_file()?.commit()
    }
}
