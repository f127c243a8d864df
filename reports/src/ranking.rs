//! The words for the rows of `isrlab worst`, which its table and its figures share.

use isrlab_runner::{Column, Plan, RankedRun, Ranking, Reading, Reason, Tally};
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use crate::human::{self, joined, listed};
use crate::wording;

/// Names the profile and the values of a cell, as far as the plan has several.
pub(crate) fn combination(plan: &Plan, cell: usize) -> String {
    let profile = (plan.profiles.len() > 1).then(|| plan.profile(cell).name().to_owned());
    profile.into_iter().chain(plan.settings(cell)).join(", ")
}

/// Names the targets of the case of a cell, such as `broker 1; rack b`.
pub(crate) fn targets(plan: &Plan, cell: usize) -> String {
    plan.case(cell).targets().join("; ")
}

/// Says what happens in one run, such as `a rack pauses (rack b, at 5 s, seed 14)`.
pub fn run_clause(plan: &Plan, run: &RankedRun) -> String {
    let start = human::length(plan.case(run.cell).start);
    let targets = targets(plan, run.cell);
    format!(
        "{} ({targets}, at {start}, seed {})",
        run.fault.clause(),
        run.seed
    )
}

/// Returns the heading of a column, such as `longest outage of topic payments`.
pub(crate) fn title(column: &Column) -> String {
    let label = match column.metric {
        MetricId::UnavailableMsMax => "longest outage",
        MetricId::ConsumerGapMsMax => "reader's pause",
        MetricId::RecordsFailed => "records failed",
        MetricId::RecordsLost => "records lost",
        other => other.metric().label,
    };
    let lowest = if column.shows_lowest { "lowest " } else { "" };
    joined(
        &format!("{lowest}{label}"),
        " of ",
        column.subject.as_deref().unwrap_or_default(),
    )
}

/// Formats a value. `≥` marks a wait that never ended, and `!` a loss that Kafka does not promise to prevent.
pub(crate) fn value(column: &Column, reading: Reading) -> String {
    let bound = if reading.is_lower_bound { "≥ " } else { "" };
    let mark = if reading.is_unpromised { "!" } else { "" };
    format!(
        "{bound}{}{mark}",
        wording::measured(column.metric.into(), reading.value)
    )
}

/// Lists the values of a tally that are not 0, such as `outage 42.55 s, 10 lost`.
pub(crate) fn harm(ranking: &Ranking, tally: &Tally) -> String {
    let values = ranking.columns.iter().zip(&tally.values);
    let mut shown = values.filter_map(|(column, reading)| {
        let reading = reading.filter(|reading| reading.value != 0.0 || column.shows_lowest)?;
        let value = value(column, reading);
        Some(match (column.metric, &column.subject) {
            (MetricId::UnavailableMsMax, None) => format!("outage {value}"),
            (MetricId::ConsumerGapMsMax, None) => format!("readers {value}"),
            (MetricId::RecordsFailed, None) => format!("{value} failed"),
            (MetricId::RecordsLost, None) => format!("{value} lost"),
            _ => format!("{} {value}", title(column)),
        })
    });
    match shown.join(", ") {
        text if text.is_empty() => "no harm".to_owned(),
        text => text,
    }
}

/// Gives the bug, the setting or the wait behind the harm that ranks a run; it may be empty.
pub(crate) fn why(plan: &Plan, ranking: &Ranking, run: &RankedRun) -> String {
    let has_topics = plan.scenario.file().topics.len() > 1;
    let with_partition = |partition: &str, text: String| match has_topics {
        true => format!("{partition}: {text}"),
        false => text,
    };

    let of_violation = run.violation.as_ref().map(|violation| {
        let cause = violation.cause.name();
        let text = match &violation.allowed_by {
            Some(setting) if setting != cause => format!("{cause} with {setting}"),
            _ if cause == "unknown" => "a violation with an unknown cause".to_owned(),
            _ => cause.to_owned(),
        };
        with_partition(&violation.partition, text)
    });
    let of_wait = ranking.reasons.get(&run.id()).map(|reason| {
        let text = with_partition(&reason.wait.partition, causes(plan, run, reason));
        // No single wait explains some metrics. The reason must not seem to be about one of those.
        match run.harms.first() {
            Some(&first) if first != reason.column => {
                format!("{}: {text}", title(&ranking.columns[reason.column]))
            }
            _ if reason.column != 0
                && ranking.columns[reason.column].metric == MetricId::ConsumerGapMsMax =>
            {
                format!("readers: {text}")
            }
            _ => text,
        }
    });
    let of_loop = run.has_restart_loop.then(|| "a restart loop".to_owned());
    chain!(of_loop, of_wait, of_violation).join("; ")
}

/// Sums up the wait of a run.
fn causes(plan: &Plan, run: &RankedRun, reason: &Reason) -> String {
    if reason.has_exited {
        return "a broker gives up and exits".to_owned();
    }
    let summary = crate::wait::summary(&reason.wait);
    let (case, Ok(cases)) = (plan.case(run.cell), plan.cases(run.cell)) else {
        return summary;
    };

    // No setting of the cluster helps a client that is isolated with its rack.
    let Some(rack) = case.isolated_rack() else {
        return summary;
    };
    let producers = cases
        .spec
        .producers
        .iter()
        .map(|own| ("producer", &own.name, &own.host));
    let consumers = cases
        .spec
        .consumers
        .iter()
        .map(|own| ("consumer", &own.name, &own.host));
    let inside = chain!(producers, consumers).filter(|(_, name, host)| {
        host.rack.as_deref() == Some(rack) && reason.wait.clients.contains(name)
    });
    match &inside
        .take(3)
        .map(|(kind, name, _)| format!("the {kind} {name}"))
        .collect_vec()[..]
    {
        [] => summary,
        [only] => format!("{only} runs in rack {rack}; {summary}"),
        several => format!("{} run in rack {rack}; {summary}", listed(several)),
    }
}
