//! The headline: the worst check, and then the most serious harms with the values of the profiles.

use isrlab_runner::{
    CellResult, CheckId, CheckKind, CheckTotal, Fact, HEADLINES, Outcome, Results, Statistic,
};
use isrlab_sim::properties::Property;
use isrlab_sim::summary::MetricId::{self, *};
use itertools::Itertools;

use super::{NAMED_MAX, checks, grids};
use crate::document::Verdict;
use crate::grid::Grid;
use crate::group::grouped;
use crate::human::{self, count, counted, in_brackets, listed};
use crate::wording;

/// The number of clauses about checks and harms.
const CLAUSES_MAX: usize = 2;

/// Results that are no harm: the metric, another that must be above 0, and the clause.
#[rustfmt::skip]
const FACTS: [(MetricId, MetricId, &str); 6] = [
    (RecoveryMs, UtilisationPercentMax, "all replicas were in sync after {}"),
    (RecoveryMs, ThrottledMaxMs, "all replicas were in sync after {}"),
    (MirrorBacklogMax, MirrorBacklogMax, "the mirror's backlog peaked at {}"),
    (ShareBacklogMax, ShareBacklogMax, "the share group's backlog peaked at {}"),
    (TimestampRecordsOverwritten, TimestampRecordsAccepted, "the leader overwrote timestamps: {}"),
    (ConsumerCaughtUpMs, RecordsStored, "consumers caught up after {}"),
];

/// A headline with the first harm leaves out the second harm or fact, which usually has the same reason.
const IMPLIED: [(MetricId, MetricId); 12] = [
    (MirrorBacklogLast, MirrorBacklogMax),
    (ShareBacklogLast, ShareBacklogMax),
    (MirrorRecordsSkipped, RecordsMissed),
    (MirrorBacklogLast, RecordsPending),
    (ProduceWaitMsMax, UnavailableMsMax),
    (UnavailableMsMax, LeaderlessMsMax),
    (UnavailableMsMax, UnderMinIsrClockMs),
    (ProduceWaitMsMax, ConsumerGapMsMax),
    (TimestampRecordsRejected, RecordsFailed),
    (MirrorRecordsDuplicated, RecordsDuplicated),
    (IsrFlaps, IsrLeftAtEnd),
    (IsrStayedOut, IsrLeftAtEnd),
];

/// Metrics that are part of a whole, with the metric of that whole.
const WHOLES: [(MetricId, MetricId); 2] = [
    (RecordsLost, RecordsAcked),
    (RecordsPending, RecordsOffered),
];

/// A harm, and the cells that have it.
struct Harm<'a> {
    /// `None` if no metric shows it.
    metric: Option<MetricId>,
    /// `{}` stands for the value of the metric.
    clause: &'a str,
    cells: Vec<&'a CellResult>,
}

/// Returns the verdict of a replay or a sweep.
///
/// `answers` are clauses about one seed.
pub(crate) fn verdict(grid: &Grid<'_>, answers: &[String]) -> Verdict {
    let results = grid.results;
    let mut clauses = clauses(grid, worst_check(results));
    if !has_harm(results)
        && Outcome::of(results.checks.iter().filter(|it| !is_remark(it))) == Outcome::Passed
    {
        clauses
            .push("there was no loss and no outage, and no replica fell out of an ISR".to_owned());
    }
    let others = other_harms(grid, &clauses);
    let mut remarks = Vec::new();
    if results.plan.seeds.count == 1 {
        remarks.extend(answers.iter().map(|it| human::capitalized(it) + "."));
    }
    if !grid.keys.is_empty() {
        clauses.splice(..0, grids::tally(results));
        remarks = grids::remarks(grid);
    } else if checks::is_brief(results) {
        // The expectations held, and state the result in the terms of the summary.
        let expectations = results.of_kind(CheckKind::Expectation);
        let held = expectations
            .map(|it| it.check.name.clone())
            .unique()
            .collect();
        let worst = std::mem::replace(&mut clauses, held).into_iter().next();
        remarks.extend(worst.map(|it| human::capitalized(&it) + "."));
        let problems = checks::problems(results);
        let causes = problems.iter().map(|totals| totals[0].check.explanation());
        remarks.extend(
            causes
                .filter(|it| !it.is_empty())
                .unique()
                .map(|it| format!("Why: {it}")),
        );
    } else if has_harm(results)
        && checks::problems(results).is_empty()
        && results.of_kind(CheckKind::Expectation).count() > 0
    {
        clauses.push("every expectation held".to_owned());
    }
    remarks.splice(..0, others);
    from_clauses(results.outcome(), &clauses, remarks)
}

/// Names the harms that are missing from `clauses`, because no table may show them.
fn other_harms(grid: &Grid<'_>, clauses: &[String]) -> Option<String> {
    let all = harms(grid.results)
        .into_iter()
        .map(|it| harm_clause(grid, &it));
    let others = all
        .filter(|harm| !clauses.iter().any(|it| it.starts_with(harm)))
        .join("; ");
    (!others.is_empty()).then(|| format!("Also, {others}."))
}

/// Returns the verdict of a brief report: a sentence for each of the `answers`, and one that explains a warning.
pub(crate) fn from_answers(grid: &Grid<'_>, mut answers: Vec<String>) -> Verdict {
    let (results, outcome) = (grid.results, grid.results.outcome());
    // The answer about a timestamp policy already counts its rejections.
    let is_explained =
        harms(results).first().and_then(|it| it.metric) == Some(TimestampRecordsRejected);
    let worst = worst_check(results);
    if outcome > Outcome::Passed && (worst.is_some() || !is_explained) {
        let reason = clauses(grid, worst).into_iter().next();
        answers.extend(reason.map(|it| format!("the mark ! is a warning that {it}")));
    }
    let mut sentences = answers.iter().map(|it| human::capitalized(it) + ".");
    Verdict {
        mark: outcome.into(),
        headline: sentences.next().unwrap_or_default(),
        remarks: sentences.collect(),
    }
}

pub(crate) fn has_harm(results: &Results) -> bool {
    !harms(results).is_empty()
}

fn has_loss(harms: &[Harm<'_>]) -> bool {
    harms.first().and_then(|it| it.metric) == Some(RecordsLost)
}

/// Returns the clause about the `worst` check, and those about the most serious harms and facts.
pub(crate) fn clauses(grid: &Grid<'_>, worst: Option<String>) -> Vec<String> {
    let (results, outcome) = (grid.results, grid.results.outcome());
    let mut clauses = Vec::from_iter(worst);
    if results.cells.is_empty() || outcome == Outcome::NothingRan {
        return clauses;
    }
    let mut harms = harms(results);
    // The last clause is one in which the profiles differ, if there is any.
    let room = CLAUSES_MAX - clauses.len();
    if let Some(index) = harms
        .iter()
        .position(|it| it.cells.len() < results.cells.len())
        .filter(|&index| index >= room && room > 1)
    {
        harms.swap(room - 1, index);
    }
    clauses.extend(harms.iter().take(room).map(|harm| match harm.metric {
        Some(RecordsLost) => harm_clause(grid, harm) + &loss_causes(results),
        _ => harm_clause(grid, harm),
    }));
    // A loss matters more than a check that does not fail the command.
    if has_loss(&harms) && outcome <= Outcome::Skipped {
        clauses.rotate_left(CLAUSES_MAX - room);
    }
    if grid.keys.is_empty() {
        let shown = harms
            .iter()
            .take(room)
            .filter_map(|it| it.metric)
            .collect_vec();
        clauses.extend(fact(results, &shown, clauses.is_empty()));
    }
    clauses
}

pub(crate) fn from_clauses(outcome: Outcome, clauses: &[String], remarks: Vec<String>) -> Verdict {
    let headline = match outcome {
        Outcome::Bug => {
            "This is a bug in isrlab: a self-check failed. Do not trust these results.".to_owned()
        }
        _ => clauses
            .iter()
            .map(|it| human::capitalized(it) + ".")
            .join(" "),
    };
    Verdict {
        mark: outcome.into(),
        headline,
        remarks,
    }
}

/// Whether a check only says that a built-in scenario dropped expectations, and does not fail the command.
fn is_remark(total: &CheckTotal) -> bool {
    total.check.is(Fact::DroppedExpectations) && total.outcome == Outcome::Skipped
}

/// Describes the check that decides the outcome. Harm says more than an allowed loss or a skipped expectation.
pub(crate) fn worst_check(results: &Results) -> Option<String> {
    let harms = harms(results);
    let mut groups = checks::problems(results);
    groups.retain(|group| !is_remark(group[0]));
    let is_minor = |total: &CheckTotal| {
        let kind = total.check.kind;
        total.outcome <= Outcome::Skipped
            && (kind == CheckKind::AllowedLoss
                || (kind == CheckKind::Expectation && total.cell.is_none()))
    };
    let mut groups = groups
        .iter()
        .skip_while(|group| !harms.is_empty() && is_minor(group[0]));
    let first = groups.next()?;
    let CheckTotal { outcome, check, .. } = first[0];
    let others = groups.filter(|group| group[0].outcome == *outcome).count();
    let others = match others {
        0 => String::new(),
        1 => ". There is 1 more problem".to_owned(),
        many => format!(". There are {many} more problems"),
    };
    // The clause about a loss has its own causes.
    let cause = check.cause_label().filter(|_| !has_loss(&harms));
    let cause = in_brackets("cause: ", cause.into_iter());
    let cells = cells_of(results, first);
    Some(format!(
        "{}{}{cause}{others}",
        wording::explained_clause(check),
        under(results, &cells)
    ))
}

fn loss_causes(results: &Results) -> String {
    let losses = results.about(Property::AcknowledgedIsKept);
    let causes = losses.filter_map(|total| total.check.cause_label());
    in_brackets("cause: ", causes.unique())
}

fn cells_of<'a>(results: &'a Results, totals: &[&CheckTotal]) -> Vec<&'a CellResult> {
    let index = |total: &&CheckTotal| {
        results
            .cells
            .binary_search_by_key(&total.cell?, |cell| cell.cell)
            .ok()
    };
    totals
        .iter()
        .filter_map(index)
        .dedup()
        .map(|index| &results.cells[index])
        .collect()
}

/// Returns each harm with its cells, the most serious first.
fn harms(results: &Results) -> Vec<Harm<'_>> {
    let all = results.of_kind(CheckKind::Harm);
    let groups = grouped(all.map(|total| (&total.check.id, total)));
    let mut harms = Vec::from_iter(groups.into_iter().map(|(id, totals)| {
        let name = totals[0].check.name.as_str();
        let row = HEADLINES
            .iter()
            .find(|row| *id == CheckId::Harm(row.metric));
        Harm {
            metric: row.map(|it| it.metric),
            clause: row
                .and_then(|it| it.harm.as_ref())
                .map_or(name, |it| it.clause),
            cells: cells_of(results, &totals),
        }
    }));
    let rank = |id| HEADLINES.iter().position(|row| row.metric == id);
    harms.sort_by_key(|it| rank(it.metric.unwrap_or(CatchUpBytesLast)));
    let metrics = harms.iter().filter_map(|it| it.metric).collect_vec();
    let is_shown = |id| {
        // The ISR of an offline partition can be too small as well. It has an outage in both cases.
        (id == UnavailableMsMax && metrics.contains(&UnderMinIsrClockMs))
            || !is_implied(id, &metrics)
    };
    harms.retain(|it| it.metric.is_none_or(is_shown));
    harms
}

fn is_implied(metric: MetricId, harms: &[MetricId]) -> bool {
    harms.iter().any(|&harm| IMPLIED.contains(&(harm, metric)))
}

fn harm_clause(grid: &Grid<'_>, harm: &Harm<'_>) -> String {
    let (clause, cells) = (harm.clause, &harm.cells);
    let shown = harm.metric.filter(|_| clause.contains("{}"));
    if !grid.keys.is_empty() {
        let clause = shown.map_or(clause.to_owned(), |id| {
            let values = cells.iter().filter_map(|cell| cell.metric(id).max());
            fill(
                clause,
                &wording::value(id.into(), values.fold(0.0, f64::max)),
                true,
            )
        });
        if cells.len() == grid.results.plan.combinations() {
            return clause;
        }
        format!(
            "in {}{}, {clause}{}",
            counted(cells.len(), "combination"),
            under(grid.results, cells),
            grids::only_with(grid, cells)
        )
    } else if let Some(id) = shown {
        let is_maximum = grid.results.plan.seeds.count > 1;
        // "Records failed: 0" makes sense, but "for 0" and "up to 0" do not.
        let shows_zero = clause.ends_with(": {}") && !is_maximum;
        let shown = grid.results.cells.iter().filter(|cell| {
            shows_zero
                || cell.metric(id).max() > Some(0.0)
                || cells.iter().any(|it| it.cell == cell.cell)
        });
        comparison(grid.results, clause, shown, id.into())
    } else {
        clause.to_owned() + &under(grid.results, cells)
    }
}

/// `is_maximum` is whether the value is the largest of several runs.
fn fill(clause: &str, value: &str, is_maximum: bool) -> String {
    let prefix = if is_maximum && !clause.contains("up to") {
        "up to "
    } else {
        ""
    };
    clause.replace("{}", &format!("{prefix}{value}"))
}

/// Returns the first of [`FACTS`] that applies. If there is no other clause, a metric of an expectation in which the profiles differ will do.
fn fact(results: &Results, harms: &[MetricId], is_alone: bool) -> Option<String> {
    let cells = &results.cells;
    let is_set = |metric| {
        cells
            .iter()
            .any(|cell| cell.metric(metric).max() > Some(0.0))
    };
    let in_every_run = |metric| {
        cells
            .iter()
            .all(|cell| cell.metric(metric).count() == cell.runs)
    };
    if let Some((metric, _, clause)) = FACTS
        .into_iter()
        .filter(|fact| !is_implied(fact.0, harms))
        .find(|&(metric, other, _)| is_set(metric) && is_set(other) && in_every_run(metric))
    {
        return Some(comparison(results, clause, cells.iter(), metric.into()));
    }
    let differs = |&metric: &Statistic| {
        is_alone
            && !cells
                .iter()
                .map(|cell| cell.metric(metric).max())
                .all_equal()
    };
    let metric = results.plan.asked_metrics().into_iter().find(differs)?;
    let clause = format!("the metric {} is {{}}", metric.name());
    Some(comparison(results, &clause, cells.iter(), metric))
}

/// Fills `clause` with `7 s under kafka-2.4, 17.6 s under kafka-2.5`. Of many values it has the lowest and the highest.
fn comparison<'a>(
    results: &Results,
    clause: &str,
    cells: impl Iterator<Item = &'a CellResult>,
    metric: Statistic,
) -> String {
    let max = |cell: &CellResult| cell.metric(metric).max();
    let whole = WHOLES.into_iter().find(|&(part, _)| metric == part.into());
    let text = |cell: &CellResult| match (
        max(cell),
        whole.and_then(|(_, whole)| cell.metric(whole).max()),
    ) {
        (None, _) => "none".to_owned(),
        (Some(value), Some(whole)) if value > 0.0 && cell.runs == 1 => {
            format!("{} of {}", count(value), count(whole))
        }
        (Some(value), _) => wording::value(metric, value),
    };
    let groups = grouped(cells.map(|cell| (text(cell), cell)));
    let describe =
        |(text, cells): &(String, Vec<&CellResult>)| text.clone() + &under(results, cells);
    let extremes = groups.iter().minmax_by_key(|(_, cells)| max(cells[0]));
    let values = match extremes.into_option() {
        Some((low, high)) if groups.len() > NAMED_MAX => {
            format!("{}, down to {}", describe(high), describe(low))
        }
        _ => groups.iter().map(describe).join(", "),
    };
    fill(clause, &values, results.plan.seeds.count > 1)
}

/// Returns a suffix such as ` under kafka-4.1`. It is empty for no profile and for all.
fn under(results: &Results, cells: &[&CellResult]) -> String {
    let profiles = cells
        .iter()
        .map(|cell| cell.profile.clone())
        .unique()
        .collect_vec();
    match profiles.len() {
        number if number == 0 || number == results.plan.profiles.len() => String::new(),
        ..=NAMED_MAX => format!(" under {}", listed(profiles)),
        number => format!(" under {} and {} more", profiles[0], number - 1),
    }
}
