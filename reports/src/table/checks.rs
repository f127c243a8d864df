//! `checks.csv`: everything that can pass or fail.

use isrlab_runner::{CheckTotal, Violation};

use super::{Columns, Millis, Table, name_of};
use crate::wording::evidence;

pub struct Checks;

pub const OUTCOMES: &str =
    "not-applicable, passed, tolerated, skipped, incomplete, nothing-ran, failed, bug";

fn violation(total: &CheckTotal) -> Option<&Violation> {
    total.check.violation.as_deref()
}

impl Table for Checks {
    type Row<'a> = CheckTotal;
    const NAME: &'static str = "checks";
    const ROW: &'static str = "one check over all seeds of a cell";
    const NOTE: &'static str =
        "A check of the whole command has no profile. [Verdicts](verdicts.md) explains the checks.";

    fn columns() -> Columns<Self> {
        let kinds = "self-check, guarantee, invariant, expectation, allowed-loss, start, completion, fault, setting, premise, harm, probe";
        let statuses = "not-tested, held, undecided, allowed, violated";
        Columns::<Self>::new()
            .value("kind", kinds, "The subject.", |row| name_of(row.check.kind))
            .text(
                "name",
                "text",
                "The name of the subject, or a sentence.",
                |row| &row.check.name,
            )
            .value("status", statuses, "The result of the worst run.", |row| {
                name_of(row.check.status)
            })
            .value("outcome", OUTCOMES, "Its effect on the exit code.", |row| {
                name_of(row.outcome)
            })
            .value("runs", "runs", "Runs with this status.", |row| row.runs)
            .value(
                "seed",
                "number",
                "The first of these runs. The next columns describe it.",
                |row| row.seed,
            )
            .text(
                "cause",
                "name",
                "The cause of a violated property, or `unknown`.",
                |row| &row.check.cause,
            )
            .value(
                "allowed_by",
                "setting",
                "The setting that allows the violation.",
                |row| violation(row)?.allowed_by.clone(),
            )
            .value(
                "time_ms",
                "ms",
                "Virtual time of the first violation.",
                |row| Some(Millis(violation(row)?.at_ns)),
            )
            .value(
                "records",
                "records",
                "Records that the violation affects.",
                |row| Some(violation(row)?.records),
            )
            .value(
                "evidence",
                "text",
                "The values or the reason behind the status.",
                |row| evidence(&row.check),
            )
            .text(
                "place",
                "file:line",
                "Where the expectation or setting is written.",
                |row| &row.check.place,
            )
            .text(
                "command",
                "text",
                "The command that shows the violation.",
                |row| &row.command,
            )
    }
}
