//! `worst.csv`, which has the runs of `isrlab worst`, and `baseline.csv`, which compares them with a baseline.

use isrlab_runner::folder::Folder;
use isrlab_runner::{CheckKind, Column, Outcome, Plan, Ranking, RunError, RunRecord, RunTable};
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;

use super::files::CsvFile;
use super::format::{ColumnDefinition, MillisCell, TableDefinition};
use super::plan::{Identity, RowScope, omitted_columns};
use super::results::{SummaryRow, metric_field};

/// One row is one run of [`isrlab worst`](../guides/worst.md). The columns of `summary.csv` follow these, and one such as `records_lost of topic a` for each limit with `of`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "worst")]
pub(crate) struct WorstRow {
    /// The target and the kind, such as `rack-pause`. A pair has `+` between its faults, and ends with `-after-shrink` or
    /// `-at-end` unless the second follows immediately.
    fault: String,
    /// The nodes of each fault, such as `broker 1;rack b`.
    targets: String,
    /// When the first fault begins.
    start_ms: MillisCell,
    /// The cause of each violated guarantee.
    causes: String,
    /// The things that the run depends on, and that are [not simulated](verdicts.md#what-is-not-simulated).
    not_simulated: String,
}

/// One row compares a run with the baseline's.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "baseline")]
pub(crate) struct BaselineRow {
    /// As in `worst.csv`.
    fault: String,
    /// As in `worst.csv`.
    targets: String,
    /// As in `worst.csv`.
    start_ms: MillisCell,
    /// A harm of the cluster or of one topic.
    metric: String,
    /// Its value on each side.
    baseline: f64,
    /// Its value on each side.
    now: f64,
}

/// Writes `baseline.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_baseline(folder: &mut Folder, plan: &Plan, ranking: &Ranking) -> Result<(), RunError> {
    let (identity, table) = (
        Identity::by_cell(plan),
        TableDefinition::of::<BaselineRow>(),
    );
    let mut file = CsvFile::with_header(folder, identity, &table, RowScope::Run)?;
    for [old, new] in ranking.with_baseline(plan) {
        let identity = identity.fields(Some(new.cell), Some(new.seed));
        for (index, column) in ranking.compared.iter().enumerate() {
            let Some([baseline, now]) = new.compared_with(old, index) else {
                continue;
            };
            let row = BaselineRow {
                fault: new.fault.name(),
                targets: plan.case(new.cell).targets().join(";"),
                start_ms: MillisCell(plan.case(new.cell).start.as_nanos()),
                metric: column.name(),
                baseline,
                now,
            };
            file.push((&identity, row))?;
        }
    }
    file.into_file()?.commit()
}

/// Writes `worst.csv`.
pub struct WorstTable<'a> {
    identity: Identity<'a>,
    omitted: Vec<String>,
    /// The columns of the ranking that are about a topic or a producer.
    subjects: Vec<Column>,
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
        let mut subjects = Column::all(identity.plan);
        subjects.retain(|column| column.subject.is_some());
        table.columns.extend(
            subjects
                .iter()
                .map(|column| ColumnDefinition::new(column.name(), "")),
        );
        Ok(WorstTable {
            subjects,
            file: CsvFile::with_header(folder, identity, &table, RowScope::Run)?,
            identity,
            omitted,
        })
    }
}

impl RunTable for WorstTable<'_> {
    fn add(&mut self, record: &RunRecord) -> Result<(), RunError> {
        if self.identity.plan.is_in_baseline(record.cell) {
            return Ok(());
        }
        let case = self.identity.plan.case(record.cell);
        let checks = record.checks.iter();
        let causes = checks.clone().filter_map(|check| Some(check.cause?.name()));
        let missing = checks.filter(|check| check.kind == CheckKind::NotSimulated);
        let row = WorstRow {
            fault: case.id().name(),
            start_ms: MillisCell(case.start.as_nanos()),
            targets: case.targets().join(";"),
            causes: causes.unique().join(";"),
            not_simulated: missing.map(|check| &check.name).join(";"),
        };

        let identity = self.identity.fields(Some(record.cell), Some(record.seed));
        // Other runs test the checks that leave this one out.
        let counted = record.checks.iter().filter(|check| check.void().is_none());
        let summary = SummaryRow::new(record, Outcome::of(counted), &self.omitted);
        let subjects = self
            .subjects
            .iter()
            .map(|column| Some(metric_field(column.read(record)?.0)));
        self.file
            .push((&identity, row, summary, subjects.collect_vec()))
    }

    fn commit(self) -> Result<(), RunError> {
        self.file.into_file()?.commit()
    }
}
