//! What logs of real brokers say.

use super::human::{count, duration, plural};
use super::replay::Show;
use super::{Block, Cell, Document, Head, Item, Mark, Place, Section, Table, Verdict};
use crate::ExitCode;
use crate::figure::observed;
use crate::logs::{Cause, Finding, Logs, Trial, clock};
use crate::table;
use serde_json::{Value, json};

/// Rows of the table in a terminal, and panels of the figure.
const ROWS_MAX: usize = 20;
const PANELS_MAX: usize = 6;
/// Characters of a log line; JSON has all.
const SHOWN_MAX: usize = 180;

/// What happened to one partition.
struct Row {
    place: usize,
    removals: u64,
    /// Removed replicas that came back.
    returns: u64,
    under_replicated: i64,
    under_min: Option<i64>,
}

/// What the logs say, and the exit code. `min_isr` is `min.insync.replicas`, if it is known.
pub fn logs(logs: &Logs, min_isr: Option<usize>, trials: &[Trial]) -> (Document, ExitCode) {
    let rows = rows(logs, min_isr);
    let code = if logs.entries.all.is_empty() { ExitCode::NothingRan } else { ExitCode::Held };
    let (start, end) = logs.span();
    let files = plural(logs.entries.files.len() as f64, "file", "files");
    let lines = plural(logs.entries.lines as f64, "line", "lines");
    let when = match logs.entries.span {
        Some(_) => format!(", {} to {}", clock(start), clock(end)),
        None => String::new(),
    };
    let sections = [
        findings(logs),
        what_if(trials),
        partitions(logs, &rows, ROWS_MAX, Place::Terminal),
        timeline(logs, &rows),
        partitions(logs, &rows, usize::MAX, Place::Page),
        unread(logs),
    ];
    let document = Document {
        kind: "logs",
        name: "logs".to_owned(),
        title: String::new(),
        extent: format!("{files}, {lines}{when}"),
        verdict: Verdict { findings: effects(trials), ..verdict(logs, &rows) },
        sections: sections.into_iter().flatten().collect(),
        data: data(logs, &rows, trials),
    };
    (document, code)
}

/// The files of the result folder, the page included.
pub fn logs_files(logs: &Logs, document: &Document) -> Vec<(String, Vec<u8>)> {
    let mut files = table::observed(logs);
    files.push((crate::folder::REPORT_FILE.to_owned(), document.page().into_bytes()));
    files
}

fn rows(logs: &Logs, min_isr: Option<usize>) -> Vec<Row> {
    let history = &logs.history;
    let end = logs.span().1;
    let under_replicated = history.times_below(|partition| partition.replicas.len(), end);
    let [of_topics, of_brokers] = [min_isr, logs.settings.min_isr()]
        .map(|least| least.map(|least| history.times_below(|_| least, end)));
    // A topic can override the brokers' setting, so the lines of its leader come first.
    let under_min = |place: usize| {
        let time = |times: &Option<Vec<i64>>| times.as_ref().map(|times| times[place]);
        time(&of_topics).or_else(|| logged_under_min(logs, place)).or(time(&of_brokers))
    };
    let mut rows: Vec<Row> = (0..history.partitions.len())
        .map(|place| Row {
            place,
            removals: history.partitions[place].unseen,
            returns: history.partitions[place].unseen,
            under_replicated: under_replicated[place],
            under_min: under_min(place),
        })
        .collect();
    for change in history.changes.iter().filter(|change| !change.joined) {
        rows[change.partition].removals += 1;
        rows[change.partition].returns += u64::from(change.back_at.is_some());
    }
    rows.sort_by_key(|row| (std::cmp::Reverse((row.returns, row.removals)), row.place));
    rows
}

/// From Kafka 3.5 on leaders say when they are under min ISR.
fn logged_under_min(logs: &Logs, place: usize) -> Option<i64> {
    let moves = &logs.history.partitions[place].under_min;
    let ends = moves.iter().skip(1).map(|(at, _)| *at).chain([logs.span().1]);
    let under = moves.iter().zip(ends).filter(|((_, is_under), _)| *is_under);
    (!moves.is_empty()).then(|| under.map(|((from, _), to)| to - from).sum())
}

fn verdict(logs: &Logs, rows: &[Row]) -> Verdict {
    let all = plural(rows.len() as f64, "partition", "partitions");
    let flapped = rows.iter().filter(|row| row.returns > 0).count();
    let out = rows.iter().filter(|row| row.removals > row.returns).count();
    let is_all_harmless =
        !logs.findings.is_empty() && logs.findings.iter().all(|finding| is_harmless(finding.cause));
    let (mark, headline) = if logs.entries.all.is_empty() {
        (Mark::Unsure, "The logs say nothing about ISRs, leaders or failed brokers".to_owned())
    } else if logs.findings.iter().any(|finding| finding.cause == Cause::LostRecords) {
        (Mark::Bad, "Committed records may be lost".to_owned())
    } else if flapped + out > 0 && is_all_harmless {
        (Mark::Good, "Replicas left ISRs only because their brokers were shut down".to_owned())
    } else if flapped > 0 {
        let what = "replicas left the ISR and came back";
        (Mark::Alert, format!("The ISR flapped in {} of {all}: {what}", count(flapped as f64)))
    } else if out > 0 {
        (Mark::Alert, format!("Replicas left the ISR of {} of {all} and stayed out", count(out as f64)))
    } else if logs
        .findings
        .iter()
        .any(|finding| matches!(finding.cause, Cause::Fenced | Cause::ControllerPaused))
    {
        (Mark::Alert, "Brokers failed, but the logs do not say which ISRs changed".to_owned())
    } else {
        (Mark::Good, "No replica left an ISR".to_owned())
    };
    Verdict { mark, headline, findings: Vec::new() }
}

fn is_harmless(cause: Cause) -> bool {
    matches!(cause, Cause::ShutDown | Cause::Refused)
}

fn findings(logs: &Logs) -> Option<Section> {
    let items = logs.findings.iter().map(|finding| item(logs, finding)).collect::<Vec<_>>();
    let blocks = if items.is_empty() { Vec::new() } else { vec![Block::Items(items)] };
    Section::of("causes", "Causes", Place::Everywhere, blocks)
}

fn item(logs: &Logs, finding: &Finding) -> Item {
    let mark = match finding.cause {
        Cause::LostRecords => Mark::Bad,
        cause if is_harmless(cause) => Mark::Good,
        cause if cause.is_logged() => Mark::Alert,
        _ => Mark::Unsure,
    };
    let certainty = if finding.cause == Cause::Unknown {
        ""
    } else if finding.cause.is_logged() {
        " The logs say so."
    } else {
        " Likely, from the pattern of the changes."
    };
    let when = match finding.times.as_slice() {
        [first, .., last] => format!("{} to {}", clock(first.0), clock(last.0)),
        all => clock(all[0].0),
    };
    let mut details = vec![format!("{when}.{certainty} {}", finding.cause.next_step())];
    details.extend(finding.lines.iter().map(|&line| {
        let entry = &logs.entries.all[line];
        format!("{}: {}", logs.entries.place(entry.file, entry.line), shortened(&entry.text))
    }));
    Item { mark, text: format!("{}.", finding.text), details, commands: Vec::new() }
}

fn shortened(line: &str) -> String {
    match line.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

/// What is compared: the metric, its title, and how it is written.
const TRIED: [(&str, &str, Show); 4] = [
    ("unavailable_ms_max", "longest time not writable", duration),
    ("requests_failed", "requests given up", count),
    ("isr_shrinks", "IsrShrinks", count),
    ("under_replicated_ms", "UnderReplicated", duration),
];

/// What each change would have done, in a sentence.
fn effects(trials: &[Trial]) -> Vec<String> {
    let Some((as_it_was, changes)) = trials.split_first() else { return Vec::new() };
    let effect = |trial: &Trial| {
        let differs = |(metric, title, show): &(&str, &str, Show)| {
            let [new, old] = [trial, as_it_was].map(|trial| trial.metric(metric).mean().unwrap_or(0.0));
            // Seeds alone make small differences.
            let is_same = (new - old).abs() <= 0.02 * old.max(new);
            (!is_same).then(|| format!("{title} {} instead of {}", show(new), show(old)))
        };
        let found: Vec<String> = TRIED.iter().filter_map(differs).collect();
        let found = if found.is_empty() { "no difference".to_owned() } else { found.join("; ") };
        format!("{}: {found}.", trial.change)
    };
    changes.iter().map(effect).collect()
}

/// Means of the simulated failures, and their ranges.
fn what_if(trials: &[Trial]) -> Option<Section> {
    if trials.is_empty() {
        return None;
    }
    let mut heads = vec![Head::text("what if")];
    heads.extend(
        TRIED.map(|(_, title, _)| Head::number(title, "Mean of the simulated runs, and their range.")),
    );
    let cells = |trial: &Trial| {
        let name = if trial.change.is_empty() { "as in the logs" } else { &trial.change };
        let mut cells = vec![Cell::text(name)];
        cells.extend(TRIED.iter().map(|(metric, _, show)| {
            let moments = trial.metric(metric);
            let [mean, min, max] =
                [moments.mean(), moments.min(), moments.max()].map(|value| value.unwrap_or(0.0));
            let range = if min == max { String::new() } else { format!(" ({} to {})", show(min), show(max)) };
            Cell { text: format!("{}{range}", show(mean)), sort: Some(mean), ..Cell::default() }
        }));
        cells
    };
    let table = Table {
        caption: "The failures in the logs, simulated with each change".to_owned(),
        heads,
        rows: trials.iter().map(cells).collect(),
    };
    let note = "Simulated: the failures in the logs, with 100 requests per second and acks=all for each topic. Times under \
                UnderReplicated are added up over all partitions. If the first row is not like the logs, give the version with \
                --profile and the brokers' settings with --properties (otherwise Kafka's defaults).";
    let mut blocks = vec![Block::Table(table), Block::Note(note.to_owned())];
    blocks.extend(trials[0].assumptions.iter().map(|&text| Block::Note(text.to_owned())));
    Section::of("what-if", "What if", Place::Everywhere, blocks)
}

fn partitions(logs: &Logs, rows: &[Row], rows_max: usize, place: Place) -> Option<Section> {
    let changed: Vec<&Row> = rows.iter().filter(|row| row.removals > 0).collect();
    if changed.is_empty() {
        return None;
    }
    let heads = vec![
        Head::text("partition"),
        Head::number("left the ISR", "Replicas that were removed."),
        Head::number("came back", "Removed replicas that joined again."),
        Head::number("UnderReplicated", "How long the ISR lacked a replica."),
        Head::number("UnderMinIsr", "How long the ISR was below min.insync.replicas."),
        Head::number("refused changes", "ISR changes that a leader asked for and did not get."),
    ];
    let number = |value: u64| Cell::number(Some(value as f64), count);
    let cells = |row: &&Row| {
        let partition = &logs.history.partitions[row.place];
        vec![
            Cell::text(partition.to_string()),
            number(row.removals),
            number(row.returns),
            Cell::number(Some(row.under_replicated as f64), duration),
            Cell::number(row.under_min.map(|time| time as f64), duration),
            number(partition.refusals),
        ]
    };
    let caption = "Partitions whose ISR changed".to_owned();
    let mut table = Table { caption, heads, rows: changed.iter().take(rows_max).map(cells).collect() };
    let zeros = table.take_zeros();
    let mut blocks = vec![Block::Table(table)];
    if !zeros.is_empty() {
        blocks.push(Block::Note(format!("Always 0: {}.", zeros.join(", "))));
    }
    if changed.len() > rows_max {
        let more = plural((changed.len() - rows_max) as f64, "partition is", "partitions are");
        blocks.push(Block::Note(format!("{more} not shown; --out DIR writes all changes.")));
    }
    Section::of("partitions", "Partitions", place, blocks)
}

fn timeline(logs: &Logs, rows: &[Row]) -> Option<Section> {
    let shown: Vec<usize> =
        rows.iter().filter(|row| row.removals > 0).take(PANELS_MAX).map(|row| row.place).collect();
    let blocks = match shown.as_slice() {
        [] => Vec::new(),
        shown => vec![Block::Figure(Box::new(observed(logs, shown)))],
    };
    Section::of("timeline", "Timeline", Place::Page, blocks)
}

/// What could not be read, and what that means.
fn unread(logs: &Logs) -> Option<Section> {
    let entries = &logs.entries;
    let mut blocks = Vec::new();
    if let Some((file, line)) = entries.first_unreadable {
        let lines = plural(entries.unreadable as f64, "line looks", "lines look");
        let first = entries.place(file, line);
        blocks.push(Block::Text(format!(
            "{lines} like one about the ISR but cannot be read; the first is {first}."
        )));
    }
    if entries.timeless > 0 {
        let lines = plural(entries.timeless as f64, "line has", "lines have");
        blocks.push(Block::Text(format!("{lines} no date and time; the time of the line before is used.")));
    }
    Section::of("unread", "Not read", Place::Everywhere, blocks)
}

fn data(logs: &Logs, rows: &[Row], trials: &[Trial]) -> Value {
    let (start, end) = logs.span();
    let partition = |row: &Row| {
        let partition = &logs.history.partitions[row.place];
        json!({
            "partition": partition.to_string(),
            "left_isr": row.removals,
            "came_back": row.returns,
            "under_replicated_ms": row.under_replicated,
            "under_min_isr_ms": row.under_min,
            "refused_changes": partition.refusals,
        })
    };
    let finding = |finding: &Finding| {
        let lines = finding.lines.iter().map(|&line| {
            let entry = &logs.entries.all[line];
            json!({ "place": logs.entries.place(entry.file, entry.line), "text": entry.text })
        });
        json!({
            "cause": finding.cause.name(),
            "text": finding.text,
            "broker": finding.broker,
            "certain": finding.cause.is_logged(),
            "next_step": finding.cause.next_step(),
            "first": clock(finding.times[0].0),
            "last": clock(finding.times[finding.times.len() - 1].0),
            "times": finding.times.len(),
            "lines": lines.collect::<Vec<_>>(),
        })
    };
    let trial = |trial: &Trial| {
        let metric = |name: &str| {
            let moments = trial.metric(name);
            json!({ "mean": moments.mean(), "min": moments.min(), "max": moments.max() })
        };
        let metrics = TRIED.iter().map(|(name, ..)| ((*name).to_owned(), metric(name)));
        let metrics: serde_json::Map<_, _> = metrics.collect();
        json!({ "change": trial.change, "assumptions": trial.assumptions, "metrics": metrics })
    };
    json!({
        "from": clock(start),
        "to": clock(end),
        "lines": logs.entries.lines,
        "lines_unreadable": logs.entries.unreadable,
        "causes": logs.findings.iter().map(finding).collect::<Vec<_>>(),
        "partitions": rows.iter().map(partition).collect::<Vec<_>>(),
        "what_if": trials.iter().map(trial).collect::<Vec<_>>(),
    })
}
