//! The document of `isrlab logs`: ISR changes and their causes in the logs of real brokers.

use isrlab_kafka::logs::{Cause, Finding, Logs, format_time};
use isrlab_runner::ExitCode;
use itertools::Itertools;
use serde_json::{Value, json};

use super::log_finding::{describe, next_step};
use super::{
    Block, Cell, Document, Item, Section, Status, TableBuilder, Verdict, non_empty, sections,
};
use crate::figure::observed;
use crate::human::{Format, count, counted, duration, plural};
use crate::results::CellResult;

/// The maximum number of partitions in the terminal's table.
const ROWS_MAX: usize = 20;
/// The maximum number of partitions in the figure.
const PANELS_MAX: usize = 6;
/// Quoted log lines are cut after this many characters. JSON has the full text.
const LINE_CHARS_MAX: usize = 180;

/// A simulation of the failures in the logs, with at most one changed setting (`--what-if`).
pub struct Trial {
    /// The changed setting, such as `replica.lag.time.max.ms=60s`. Empty for the baseline.
    pub change: String,
    /// See [`Logs::assumptions`].
    pub assumptions: Vec<&'static str>,
    pub result: CellResult,
}

/// The totals of one partition.
struct Row {
    /// The index into the history's partitions.
    index: usize,
    /// How often a replica left the ISR, including removals that only a later expansion implies.
    removals: u64,
    /// Removed replicas that rejoined the ISR.
    returns: u64,
    under_replicated_ms: i64,
    /// `None` if neither the user nor the logs give a way to compute it.
    under_min_isr_ms: Option<i64>,
}

/// Builds the document and the exit code. `min_isr` is `min.insync.replicas`, if the user gave it. The first of
/// `trials` is the baseline, and the others each change a setting.
pub fn logs(logs: &Logs, min_isr: Option<usize>, trials: &[Trial]) -> (Document, ExitCode) {
    let rows = rows(logs, min_isr);
    let code = if logs.entries.all.is_empty() {
        ExitCode::NothingRan
    } else {
        ExitCode::Held
    };
    let (start, end) = logs.span();
    let (files, lines) = (
        counted(logs.entries.files.len(), "file"),
        counted(logs.entries.lines, "line"),
    );
    let when = logs.entries.span.map_or(String::new(), |_| {
        format!(", {} to {}", format_time(start), format_time(end))
    });
    let changed = rows.iter().filter(|row| row.removals > 0).collect_vec();
    let drawn = changed
        .iter()
        .take(PANELS_MAX)
        .map(|row| row.index)
        .collect_vec();
    let figure = (!drawn.is_empty()).then(|| Block::Figure(observed(logs, &drawn).into()));
    let sections = [
        Section::new(
            "causes",
            "Causes",
            [Block::items(
                logs.findings.iter().map(|finding| item(logs, finding)),
            )],
        ),
        Section::new("what-if", "What if", what_if(trials)),
        partitions(logs, &changed, ROWS_MAX).text_only(),
        Section::new("timeline", "Timeline", figure).html_only(),
        partitions(logs, &changed, usize::MAX).html_only(),
        Section::new("unread", "Unreadable lines", unreadable_lines(logs)),
    ];
    let document = Document {
        kind: "logs",
        name: "logs".to_owned(),
        title: String::new(),
        scope: format!("{files}, {lines}{when}"),
        verdict: Verdict {
            findings: effects(trials),
            ..verdict(logs, &rows)
        },
        sections: non_empty(sections),
        data: data(logs, &rows, trials),
    };
    (document, code)
}

/// Returns the name and content of each file of the result folder, including the HTML page.
pub fn logs_files(logs: &Logs, document: &Document) -> Vec<(String, Vec<u8>)> {
    let mut files = crate::table::observed(logs);
    files.push((
        isrlab_runner::folder::REPORT_FILE.to_owned(),
        document.page().into_bytes(),
    ));
    files
}

fn rows(logs: &Logs, min_isr: Option<usize>) -> Vec<Row> {
    let history = &logs.history;
    let end = logs.span().1;
    let under_replicated = history.times_below(|partition| partition.replicas.len(), end);
    let [by_option, by_broker_setting] = [min_isr, logs.settings.min_isr()]
        .map(|min_isr| min_isr.map(|min_isr| history.times_below(|_| min_isr, end)));
    let rows = history
        .partitions
        .iter()
        .enumerate()
        .map(|(index, partition)| {
            let time = |times: &Option<Vec<i64>>| times.as_ref().map(|times| times[index]);
            Row {
                index,
                removals: partition.unattributed_expansions,
                returns: partition.unattributed_expansions,
                under_replicated_ms: under_replicated[index],
                // A topic can override the brokers' setting, so its leader's log lines take precedence.
                under_min_isr_ms: time(&by_option)
                    .or_else(|| logged_under_min_isr(logs, index))
                    .or(time(&by_broker_setting)),
            }
        });
    let mut rows = rows.collect_vec();
    for change in history.changes.iter().filter(|change| !change.joined) {
        rows[change.partition].removals += 1;
        rows[change.partition].returns += u64::from(change.rejoined_at.is_some());
    }
    rows.sort_by_key(|row| std::cmp::Reverse((row.returns, row.removals)));
    rows
}

/// Returns the milliseconds below min ISR according to the leader, which logs this from Kafka 3.5 on.
fn logged_under_min_isr(logs: &Logs, partition: usize) -> Option<i64> {
    let changes = &logs.history.partitions[partition].under_min;
    let ends = changes
        .iter()
        .skip(1)
        .map(|(at, _)| *at)
        .chain([logs.span().1]);
    let under = changes
        .iter()
        .zip(ends)
        .filter(|((_, is_under), _)| *is_under);
    (!changes.is_empty()).then(|| under.map(|((from, _), to)| to - from).sum())
}

fn verdict(logs: &Logs, rows: &[Row]) -> Verdict {
    let all = counted(rows.len(), "partition");
    let flapped = rows.iter().filter(|row| row.returns > 0).count();
    let stayed_out = rows.iter().filter(|row| row.removals > row.returns).count();
    let is_all_harmless = !logs.findings.is_empty()
        && logs
            .findings
            .iter()
            .all(|finding| is_harmless(finding.cause));
    let has = |cause| logs.findings.iter().any(|finding| finding.cause == cause);
    let (status, headline) = if logs.entries.all.is_empty() {
        (
            Status::Inconclusive,
            "The logs say nothing about ISRs, leaders or failed brokers".to_owned(),
        )
    } else if has(Cause::LostRecords) {
        (Status::Failed, "Committed records may be lost".to_owned())
    } else if flapped + stayed_out > 0 && is_all_harmless {
        (
            Status::Ok,
            "Replicas left ISRs only because their brokers were shut down".to_owned(),
        )
    } else if flapped > 0 {
        (
            Status::Warning,
            format!(
                "The ISR flapped in {} of {all}: replicas left the ISR and came back",
                count(flapped)
            ),
        )
    } else if stayed_out > 0 {
        (
            Status::Warning,
            format!(
                "Replicas left the ISR of {} of {all} and stayed out",
                count(stayed_out)
            ),
        )
    } else if has(Cause::Fenced) || has(Cause::ControllerPaused) {
        (
            Status::Warning,
            "Brokers failed, but the logs do not say which ISRs changed".to_owned(),
        )
    } else {
        (Status::Ok, "No replica left an ISR".to_owned())
    };
    Verdict {
        status,
        headline,
        findings: Vec::new(),
    }
}

fn is_harmless(cause: Cause) -> bool {
    matches!(cause, Cause::ShutDown | Cause::Refused)
}

fn item(logs: &Logs, finding: &Finding) -> Item {
    let status = match finding.cause {
        Cause::LostRecords => Status::Failed,
        cause if is_harmless(cause) => Status::Ok,
        cause if cause.is_logged() => Status::Warning,
        _ => Status::Inconclusive,
    };
    let certainty = if finding.cause == Cause::Unknown {
        ""
    } else if finding.cause.is_logged() {
        " The logs say so."
    } else {
        " Likely, from the pattern of the changes."
    };
    let when = match finding.times.as_slice() {
        [first, .., last] => format!("{} to {}", format_time(first.0), format_time(last.0)),
        all => format_time(all[0].0),
    };
    let mut details = vec![format!("{when}.{certainty} {}", next_step(finding.cause))];
    details.extend(finding.lines.iter().map(|&line| {
        let entry = &logs.entries.all[line];
        format!(
            "{}: {}",
            logs.entries.location(entry.file, entry.line),
            shortened(&entry.text)
        )
    }));
    Item::new(status, format!("{}.", describe(logs, finding)), details)
}

fn shortened(line: &str) -> String {
    match line.char_indices().nth(LINE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

/// The metric, title and format of each value that `--what-if` compares.
const COMPARED: [(&str, &str, Format); 4] = [
    ("unavailable_ms_max", "longest time not writable", duration),
    ("requests_failed", "failed requests", count),
    ("isr_shrinks", "IsrShrinks", count),
    ("under_replicated_ms", "UnderReplicated", duration),
];

/// Describes the effect of each changed setting in one sentence.
fn effects(trials: &[Trial]) -> Vec<String> {
    let Some((baseline, changes)) = trials.split_first() else {
        return Vec::new();
    };
    let effect = |trial: &Trial| {
        let differs = |(metric, title, show): &(&str, &str, Format)| {
            let [new, old] =
                [trial, baseline].map(|trial| trial.result.metric(metric).mean().unwrap_or(0.0));
            // Differences this small are noise from the seeds.
            let is_same = (new - old).abs() <= 0.02 * old.max(new);
            (!is_same).then(|| format!("{title} {} instead of {}", show(new), show(old)))
        };
        let differences = COMPARED.iter().filter_map(differs).join("; ");
        let differences = if differences.is_empty() {
            "no difference"
        } else {
            &differences
        };
        format!("{}: {differences}.", trial.change)
    };
    changes.iter().map(effect).collect()
}

/// Tabulates the mean and range of each trial.
fn what_if(trials: &[Trial]) -> Vec<Block> {
    let Some(baseline) = trials.first() else {
        return Vec::new();
    };
    let mut table = TableBuilder::new(
        "The failures in the logs, simulated with each change",
        trials,
    );
    table.text("what if", |trial| {
        if trial.change.is_empty() {
            "as in the logs".into()
        } else {
            trial.change.clone()
        }
    });
    for (metric, title, format) in COMPARED {
        let cell = |trial: &&Trial| {
            let moments = trial.result.metric(metric);
            let [mean, min, max] =
                [moments.mean(), moments.min(), moments.max()].map(|value| value.unwrap_or(0.0));
            let range = if min == max {
                String::new()
            } else {
                format!(" ({} to {})", format(min), format(max))
            };
            Cell::number(Some(mean), |mean| format(mean) + &range)
        };
        table
            .number(title, cell)
            .help("Mean of the simulated runs, and their range.");
    }
    let note = "Simulated: the failures in the logs, with 100 requests per second and acks=all for each topic. Times under \
                UnderReplicated are added up over all partitions. If the first row does not match the logs, give the version with \
                --profile and the brokers' settings with --properties (otherwise Kafka's defaults).";
    let notes = [note]
        .into_iter()
        .chain(baseline.assumptions.iter().copied());
    [table.build()]
        .into_iter()
        .chain(notes.map(Block::note))
        .collect()
}

fn partitions(logs: &Logs, changed: &[&Row], rows_max: usize) -> Section {
    let partitions = &logs.history.partitions;
    let mut table = TableBuilder::new(
        "Partitions whose ISR changed",
        changed.iter().take(rows_max),
    );
    let zeros = table
        .text("partition", |row| partitions[row.index].to_string())
        .number("left the ISR", |row| Cell::count(row.removals))
        .help("Replicas that were removed.")
        .number("came back", |row| Cell::count(row.returns))
        .help("Removed replicas that joined again.")
        .number("UnderReplicated", |row| {
            Cell::number(Some(row.under_replicated_ms as f64), duration)
        })
        .help("How long the ISR lacked a replica.")
        .number("UnderMinIsr", |row| {
            Cell::number(row.under_min_isr_ms.map(|ms| ms as f64), duration)
        })
        .help("How long the ISR was below min.insync.replicas.")
        .number("refused changes", |row| {
            Cell::count(partitions[row.index].refusals)
        })
        .help("ISR changes that a leader requested and the controller rejected.")
        .remove_zero_columns();
    let mut blocks = vec![table.build(), Block::Note(sections::always_zero(&zeros))];
    if changed.len() > rows_max {
        let more = plural(changed.len() - rows_max, "partition is", "partitions are");
        blocks.push(Block::Note(format!(
            "{more} not shown; --out DIR writes all changes."
        )));
    }
    Section::new("partitions", "Partitions", blocks)
}

fn unreadable_lines(logs: &Logs) -> impl Iterator<Item = Block> {
    let entries = &logs.entries;
    let unreadable = entries.first_unreadable.map(|(file, line)| {
        let lines = plural(entries.unreadable, "line looks", "lines look");
        format!(
            "{lines} like one about the ISR but cannot be read; the first is {}.",
            entries.location(file, line)
        )
    });
    let undated = (entries.without_time > 0).then(|| {
        let lines = plural(entries.without_time, "line has", "lines have");
        format!("{lines} no date and time; the time of the line before is used.")
    });
    unreadable.into_iter().chain(undated).map(Block::Text)
}

fn data(logs: &Logs, rows: &[Row], trials: &[Trial]) -> Value {
    let (start, end) = logs.span();
    let partition = |row: &Row| {
        let partition = &logs.history.partitions[row.index];
        json!({
            "partition": partition.to_string(),
            "left_isr": row.removals,
            "came_back": row.returns,
            "under_replicated_ms": row.under_replicated_ms,
            "under_min_isr_ms": row.under_min_isr_ms,
            "refused_changes": partition.refusals,
        })
    };
    let finding = |finding: &Finding| {
        let lines = finding.lines.iter().map(|&line| {
            let entry = &logs.entries.all[line];
            json!({ "place": logs.entries.location(entry.file, entry.line), "text": entry.text })
        });
        json!({
            "cause": finding.cause.name(),
            "text": describe(logs, finding),
            "broker": finding.broker,
            "certain": finding.cause.is_logged(),
            "next_step": next_step(finding.cause),
            "first": format_time(finding.times[0].0),
            "last": format_time(finding.times[finding.times.len() - 1].0),
            "times": finding.times.len(),
            "lines": lines.collect_vec(),
        })
    };
    let trial = |trial: &Trial| {
        let metric = |name: &str| {
            let moments = trial.result.metric(name);
            json!({ "mean": moments.mean(), "min": moments.min(), "max": moments.max() })
        };
        let metrics = Value::from_iter(COMPARED.map(|(name, ..)| (name, metric(name))));
        json!({ "change": trial.change, "assumptions": trial.assumptions, "metrics": metrics })
    };
    json!({
        "from": format_time(start),
        "to": format_time(end),
        "lines": logs.entries.lines,
        "lines_unreadable": logs.entries.unreadable,
        "causes": logs.findings.iter().map(finding).collect_vec(),
        "partitions": rows.iter().map(partition).collect_vec(),
        "what_if": trials.iter().map(trial).collect_vec(),
    })
}
