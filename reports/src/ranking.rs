//! The words for the rows of `isrlab worst`, which its table and its figures share.

use isrlab_runner::{Cell, Explained, FinishedRun, Plan, RankedRun, Ranking, RankingRow, Reason};
use itertools::{Itertools, chain};

use crate::human::{self, count, counted};

/// A row names at most this many of its single faults, and counts the others.
const NAMED_MAX: usize = 3;
/// A summary of a run leaves out a shorter stall of its readers.
const STALL_MIN_MS: f64 = 1_000.0;

/// Says what happens in the case of one cell, such as `a leader pauses`.
pub fn clause(plan: &Plan, cell: usize) -> String {
    let (subject, predicate) = plan.case(cell).clause();
    format!("{subject} {predicate}")
}

/// Names the faults of a row, such as `a leader pauses, is isolated or loses power (and 2 more)`.
pub(crate) fn label(plan: &Plan, row: &RankingRow) -> String {
    // The worst fault comes first, because the row has its reason and its scenario.
    let clauses = row
        .cells
        .iter()
        .map(|&cell| plan.case(cell).clause())
        .unique()
        .collect_vec();
    let (subject, _) = &clauses[0];
    let is_pair = plan.case(row.worst.run.cell).pair.is_some();
    let same_subject = clauses.iter().filter(|(other, _)| other == subject);
    let named = same_subject.take(if is_pair || row.is_rest { 1 } else { NAMED_MAX });
    let predicates = named.map(|(_, predicate)| predicate).collect_vec();

    let more = match clauses.len() - predicates.len() {
        0 => String::new(),
        _ if row.is_rest => format!(" (the worst of {} other faults)", count(clauses.len())),
        more => format!(" (and {} more)", count(more)),
    };
    match &predicates[..] {
        [rest @ .., last] if !rest.is_empty() => {
            format!("{subject} {} or {last}{more}", rest.iter().join(", "))
        }
        _ => format!("{subject} {}{more}", predicates[0]),
    }
}

/// Names the profile and the values of a cell, as far as the plan has several.
pub(crate) fn combination(plan: &Plan, cell: usize) -> String {
    let profile = (plan.profiles.len() > 1).then(|| plan.profile(cell).name().to_owned());
    profile.into_iter().chain(plan.settings(cell)).join(", ")
}

/// Formats a time of a run. `is_open` says that the wait never ended.
pub(crate) fn time(ms: f64, is_open: bool) -> String {
    let bound = if is_open { "≥ " } else { "" };
    format!("{bound}{}", human::measured(ms))
}

/// Sums up the harm of a run, such as `42.55 s, readers 40.10 s, 10 lost`.
pub(crate) fn harm(run: &RankedRun) -> String {
    let records = [(run.damage.failed, "failed"), (run.damage.lost, "lost")];
    let records = records.iter().filter(|(records, _)| *records > 0.0);
    let records = records.map(|(records, what)| format!("{} {what}", count(*records)));
    let outage = time(run.damage.outage_ms, run.is_open);
    let stall_ms = run.damage.stall_ms;
    let stall =
        (stall_ms >= STALL_MIN_MS).then(|| format!("readers {}", time(stall_ms, run.is_open)));
    chain!([outage], stall, records).join(", ")
}

/// Returns the partition that a run harmed most, if the cluster has several topics; otherwise it is empty.
pub(crate) fn partition<'a>(plan: &Plan, Explained { run, reason, .. }: &'a Explained) -> &'a str {
    match &run.violation {
        _ if plan.scenario.file().topics.len() < 2 => "",
        Some(violation) => &violation.partition,
        None => &reason.partition,
    }
}

/// Returns where and why the first explained wait of a run happened; `None` without any.
pub fn reason(cell: &Cell, run: &FinishedRun) -> Option<Reason> {
    let wait = run.waits.first()?;
    let mut partitions = cell.layout.partitions.iter().zip(cell.spec.partitions());
    let (_, partition) = partitions.find(|(name, _)| name.to_string() == wait.partition)?;

    // The spans say that the broker was not running, but not that the fault had restarted it.
    let text = if wait.is_open && run.summary.broker_timeouts > 0 {
        "a broker gives up and exits".to_owned()
    } else {
        crate::wait::summary(wait)
    };
    Some(Reason {
        partition: wait.partition.clone(),
        replication: (
            partition.replicas.len(),
            partition.min_isr(&cell.spec.replication),
        ),
        text,
    })
}

/// Gives the [`partition`], and the bug, the setting or the reason behind the harm of a run; it may be empty.
pub(crate) fn why(plan: &Plan, shown: &Explained) -> String {
    let text = match &shown.run.violation {
        None if shown.run.damage.mainly_stalls_readers() => {
            human::joined(&shown.reason.text, "; ", "readers wait longest")
        }
        None => shown.reason.text.clone(),
        Some(violation) => {
            let cause = violation.cause.name();
            match &violation.allowed_by {
                Some(setting) if setting != cause => format!("{cause} with {setting}"),
                _ if cause == "unknown" => "a violation with an unknown cause".to_owned(),
                _ => cause.to_owned(),
            }
        }
    };
    human::joined(partition(plan, shown), ": ", &text)
}

/// Gives [`why`] for the run that a `row` shows under one profile.
///
/// A row merges several faults, and readers blame the one that its [`label`] names first. If that fault never causes
/// the run's violation under this profile, the text also names the fault that did.
pub(crate) fn why_in_row(
    plan: &Plan,
    ranking: &Ranking,
    row: &RankingRow,
    shown: &Explained,
) -> String {
    let why = why(plan, shown);
    let Some(cause) = shown.run.cause() else {
        return why;
    };

    let first = plan.case(row.cells[0]).clause();
    let is_caused_by_first = ranking.runs[&plan.combination_of(shown.run.cell)]
        .iter()
        .any(|run| run.cause() == Some(cause) && plan.case(run.cell).clause() == first);
    if is_caused_by_first {
        why
    } else {
        format!("{why}, when {}", clause(plan, shown.run.cell))
    }
}

/// Says how many seeds ran, such as `3 seeds each`.
pub(crate) fn seeds(plan: &Plan) -> String {
    let seeds = counted(plan.seeds.count, "seed");
    let has_pairs = plan.faults_max() > Some(1);
    if has_pairs && plan.seeds.count > 1 {
        format!("{seeds} for each single fault and for the worst pairs")
    } else {
        format!("{seeds} each")
    }
}
