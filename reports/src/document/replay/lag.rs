//! The part of a replay that is about mirrors and share groups: first their true backlogs, then the
//! accuracy of each reported lag.
//!
//! A *reader* is a mirror or a share group. A *variant* is one profile with all its seeds. Sentences
//! and tables describe the worst run of a reader; the accuracy of a rule covers all runs.

use std::cmp::Reverse;

use isrlab_sim::cluster::{LagCounts, Outlook, TaskState};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::mirror::LagRule;
use isrlab_sim::protocol::share::wire::{
    DescribeShareGroupOffsets, DescribedGroup, DescribedPartition, DescribedTopic,
};
use itertools::Itertools;
use serde_json::{Value, json};

use super::{finished, max, names, profile_header};
use crate::document::{Block, Cell, Section, TableBuilder, sections};
use crate::group::grouped;
use crate::human::{self, Format, count, counted, ms};
use crate::results::{CellResult, LagResult, LagRun, Report};

/// The maximum number of readers that the findings describe.
const FINDINGS_MAX: usize = 3;
/// The maximum number of unread partitions that the headline names.
const UNREAD_MAX: usize = 4;
/// The maximum number of rows in a table of readers.
const ROWS_MAX: usize = 20;
/// The metrics of records that a mirror did not copy exactly once, and a verb for each.
const MIRROR_DEFECTS: [(&str, &str); 2] = [
    ("mirror_records_skipped", "skipped"),
    ("mirror_records_duplicated", "duplicated"),
];

/// The metric, title and format of each result whose spread over the seeds is shown.
pub const SPREAD: [(&str, &str, Format); 4] = [
    ("mirror_backlog_last", "mirror backlog", count),
    ("mirror_throughput_per_s", "mirrored per s", rate),
    ("share_backlog_last", "share backlog", count),
    ("share_throughput_per_s", "processed per s", rate),
];

/// The worst run of one reader. Variants that describe this run in the same words share a row.
struct Row<'a> {
    reader: &'a LagResult,
    run: &'a LagRun,
    variants: Vec<&'a CellResult>,
}

/// Returns whether the scenario has a mirror or a share group, and a run has finished.
pub fn applies(report: &Report) -> bool {
    finished(report).any(|variant| !variant.lags.is_empty())
}

/// Returns the rows of all sampled readers, the worst first.
fn rows(report: &Report) -> Vec<Row<'_>> {
    let all = finished(report).flat_map(|variant| {
        let readers = variant.lags.iter().enumerate();
        readers.filter_map(move |(index, reader)| {
            Some((index, reader, reader.worst.as_ref()?, variant))
        })
    });
    let by_reader = all.sorted_by_key(|&(index, ..)| index).collect_vec();
    let mut rows = Vec::new();
    for results in by_reader.chunk_by(|a, b| a.0 == b.0) {
        let texts = results.iter().map(|&(_, reader, run, variant)| {
            let key = (state(reader, run), details(reader, run, variant));
            (key, (reader, run, variant))
        });
        rows.extend(grouped(texts).into_iter().map(|(_, same)| Row {
            reader: same[0].0,
            run: same[0].1,
            variants: same.iter().map(|&(.., variant)| variant).collect(),
        }));
    }
    rows.sort_by_key(|row| Reverse(row.run.severity()));
    rows
}

/// Returns a suffix such as ` under kafka-4.1`. It is empty if `variants` includes every variant
/// with a finished run.
fn under(report: &Report, variants: &[&CellResult]) -> String {
    if variants.len() == finished(report).count() {
        String::new()
    } else {
        format!(" under {}", names(variants))
    }
}

fn title(reader: &LagResult) -> String {
    let kind = if reader.is_mirror {
        "mirror"
    } else {
        "share group"
    };
    format!("{kind} {}", reader.name)
}

/// Formats a point in time. From 1 s on it rounds to 100 ms, because samples and predictions are
/// not exact to the millisecond.
fn time(at: SimTime) -> String {
    match ms(at.as_nanos()) {
        0.0 => "0 s".into(),
        ms if ms < 1_000.0 => human::duration(ms),
        ms => human::duration((ms / 100.0).round() * 100.0),
    }
}

/// Formats records per second with about three significant digits.
fn rate(per_s: f64) -> String {
    match per_s.abs() {
        100.0.. => count(per_s.round()),
        1.0.. => human::trimmed(per_s, 1),
        _ => human::trimmed(per_s, 3),
    }
}

/// Describes a reader at the end of its run, as a clause of the headline.
fn state(reader: &LagResult, run: &LagRun) -> String {
    let backlog = &run.backlog;
    let behind = format!("is {} behind", counted(backlog.records, "record"));
    let growth = rate(backlog.growth_per_s().abs());
    let state = match run.outlook {
        Outlook::Gone(_) | Outlook::KeepsUp(_) if run.has_problem() => {
            format!("never processed {}", counted(backlog.dropped(), "record"))
        }
        Outlook::Gone(_) if backlog.processed == 0 => "processed no records".into(),
        Outlook::Gone(_) => "has no backlog".into(),
        Outlook::KeepsUp(_) if backlog.has_caught_up() => {
            format!(
                "caught up after a backlog of {}",
                counted(backlog.records_max, "record")
            )
        }
        Outlook::KeepsUp(_) if backlog.records == 0 => "keeps up".into(),
        Outlook::KeepsUp(_) => {
            let records = counted(backlog.records, "record");
            format!("keeps up, with {records} in flight")
        }
        Outlook::Shrinks(_) => format!("{behind} and catches up by {growth} records/s"),
        Outlook::Steady => format!("{behind} and has not caught up"),
        Outlook::Grows => format!("{behind}, and the backlog grows by {growth} records/s"),
        Outlook::Stuck(since) if reader.is_mirror => {
            format!("{behind}, with no progress since {}", time(since))
        }
        Outlook::Stuck(since) => format!(
            "{behind}, with no progress at offset {} since {}",
            backlog.oldest,
            time(since)
        ),
        Outlook::Down(TaskState::Failed(error)) => {
            format!("failed with {} and {behind}", error.name())
        }
        Outlook::Down(_) => format!("is stopped and {behind}"),
    };
    format!("{} {state}", title(reader))
}

/// Describes the throughput of a reader, and the past and future of its backlog.
fn details(reader: &LagResult, run: &LagRun, variant: &CellResult) -> String {
    let backlog = &run.backlog;
    let verb = if reader.is_mirror {
        "copied"
    } else {
        "processed"
    };
    let mut clauses = vec![match backlog.processed {
        0 => format!("{verb} nothing"),
        records => format!(
            "{verb} {} at {} records/s",
            counted(records, "record"),
            rate(backlog.throughput_per_s())
        ),
    }];
    let peak = format!("the backlog peaked at {}", count(backlog.records_max));
    clauses.extend(match run.outlook {
        _ if backlog.records_max == 0 => None,
        Outlook::Gone(at) => Some(format!("{peak} and was gone at {}", time(at))),
        Outlook::KeepsUp(Some(at)) => Some(format!("{peak}, and it caught up at {}", time(at))),
        Outlook::KeepsUp(None) => Some(peak),
        Outlook::Shrinks(at) => Some(format!("{peak} and will be gone at about {}", time(at))),
        Outlook::Steady | Outlook::Stuck(_) => {
            Some(format!("{peak} and was not gone within the run"))
        }
        Outlook::Grows => Some("at this rate it never catches up".into()),
        Outlook::Down(_) => None,
    });
    if matches!(run.outlook, Outlook::Stuck(_) | Outlook::Down(_)) && backlog.growth_per_s() > 0.0 {
        let growth = rate(backlog.growth_per_s());
        clauses.push(format!("the backlog grows by {growth} records/s"));
    }
    if backlog.dropped() > 0 {
        clauses.push(format!(
            "{} never processed (delivery limit, deletion, truncation or offset reset)",
            human::plural(backlog.dropped(), "record was", "records were")
        ));
    }
    let runs = match (variant.runs_finished, reader.runs_with_problem) {
        (1, _) => String::new(),
        (all, 0) => format!(" (seed {}, the worst of {all} runs)", run.seed),
        (all, bad) => format!(
            " (seed {}, the worst; {bad} of {all} runs have a problem)",
            run.seed
        ),
    };
    clauses.join("; ") + &runs
}

/// Returns the clauses of the headline that make it a warning, the most serious first.
pub fn problems(report: &Report) -> Vec<String> {
    let rows = rows(report);
    let mut problems = Vec::new();
    let mut bad = rows.iter().filter(|row| row.run.has_problem());
    if let Some(worst) = bad.next() {
        let others = bad.map(|row| &row.reader.name).unique();
        let others = match others.filter(|name| **name != worst.reader.name).count() {
            0 => String::new(),
            others => format!(
                " ({} too)",
                human::plural(others, "other has a problem", "others have problems")
            ),
        };
        let (state, under) = (
            state(worst.reader, worst.run),
            under(report, &worst.variants),
        );
        problems.push(format!("{state}{under}{others}"));
    }
    for (metric, verb) in MIRROR_DEFECTS {
        let records = |variant: &CellResult| max(variant, metric);
        let affected = finished(report).filter(|variant| records(variant) > 0.0);
        let affected = affected.collect_vec();
        if let Some(most) = affected
            .iter()
            .map(|variant| records(variant))
            .reduce(f64::max)
        {
            let is_exact = affected.len() == 1 && affected[0].runs_finished == 1;
            problems.push(format!(
                "mirroring {verb} {}{}{}",
                if is_exact { "" } else { "up to " },
                counted(most, "record"),
                under(report, &affected)
            ));
        }
    }
    let unread = unread(&rows);
    if !unread.is_empty() {
        let more = unread.len().saturating_sub(UNREAD_MAX);
        let more = (more > 0).then(|| counted(more, "more partition"));
        let named = unread.into_iter().take(UNREAD_MAX).chain(more);
        problems.push(format!(
            "no mirror or share group reads {}",
            human::listed(named)
        ));
    }
    // The rules of a mirror are compared with each other, and some are always off by one. Only a
    // share group has a lag that Kafka itself reports.
    let of_groups = accuracies(report)
        .into_iter()
        .filter(|rule| !rule.is_mirror);
    let error = of_groups.map(|rule| rule.counts.wrong_by_max).max();
    problems.extend(error.filter(|&error| error > 0).map(|error| {
        let error = counted(error, "record");
        format!("a share group's reported lag was wrong by up to {error}")
    }));
    problems
}

/// Returns the partitions that have records but no reader, in topics that have a reader.
fn unread(rows: &[Row<'_>]) -> Vec<String> {
    let all = rows.iter().flat_map(|row| {
        let topic = &row.reader.partition.topic;
        row.run.unread.iter().map(move |number| (topic, number))
    });
    let all = all.sorted().dedup();
    all.map(|(topic, number)| format!("{topic}-{number}"))
        .collect()
}

/// Returns the last clause of the headline if no reader is behind.
pub fn all_clear(report: &Report) -> Option<String> {
    let rows = rows(report);
    let worst = rows.first().filter(|row| !row.run.has_problem())?;
    let readers = rows.iter().map(|row| row.reader);
    let readers = readers.unique_by(|reader| &reader.name).collect_vec();
    let mirrors = readers.iter().filter(|reader| reader.is_mirror).count();
    let kinds = [
        (mirrors, "mirror"),
        (readers.len() - mirrors, "share group"),
    ];
    let kinds = kinds.into_iter().filter(|&(number, _)| number > 0);
    Some(match readers.len() {
        all if worst.run.backlog.has_caught_up() => {
            let others = if all > 1 { "; no other is behind" } else { "" };
            format!(
                "{}{}{others}",
                state(worst.reader, worst.run),
                under(report, &worst.variants)
            )
        }
        1 => state(worst.reader, worst.run),
        _ => {
            let kinds = kinds.map(|(number, noun)| counted(number, noun));
            format!("{} keep up", human::listed(kinds))
        }
    })
}

/// Returns sentences about the worst readers, the unread partitions and the reported lags.
pub fn findings(report: &Report) -> Vec<String> {
    let rows = rows(report);
    let mut findings = Vec::new();
    for (index, row) in rows.iter().take(FINDINGS_MAX).enumerate() {
        // The headline has the state of the first reader.
        let is_in_headline = index == 0 && (rows.len() == 1 || row.run.has_problem());
        let subject = if is_in_headline {
            title(row.reader)
        } else {
            state(row.reader, row.run)
        };
        findings.push(human::capitalized(&format!(
            "{subject}{}: {}.",
            under(report, &row.variants),
            details(row.reader, row.run, row.variants[0])
        )));
    }
    if !unread(&rows).is_empty() {
        let records = finished(report).map(|variant| max(variant, "lag_records_unread"));
        findings.push(format!(
            "A mirror or share group reads only one partition. The backlogs omit {} in partitions without one.",
            counted(records.fold(0.0, f64::max), "record")
        ));
    }
    let by_rule = grouped(
        accuracies(report)
            .into_iter()
            .map(|rule| ((rule.name, rule.is_mirror), rule.counts)),
    );
    let sums = by_rule.into_iter().map(|(rule, all)| {
        let mut sum = LagCounts::default();
        all.iter().for_each(|counts| sum.add(counts));
        (rule, sum)
    });
    let (mut proposals, mut of_groups) = (Vec::new(), Vec::new());
    for ((name, is_mirror), sum) in sums {
        if name == LagRule::Flushed.name() {
            let outcome = match sum.below_max.max(sum.above_max) {
                0 => outcome(&sum),
                error => format!(
                    "off by up to {}, stale readings included",
                    counted(error, "record")
                ),
            };
            findings.push(format!(
                "Reported lag: {name}, the only mirror lag that released Kafka offers, was {outcome}."
            ));
        } else if is_mirror {
            proposals.push((outcome(&sum), name));
        } else {
            of_groups.push(format!("Reported lag: {name} {}.", outcome(&sum)));
        }
    }
    let outcomes = grouped(proposals)
        .into_iter()
        .map(|(outcome, names)| format!("{} {outcome}", human::listed(names)))
        .join("; ");
    findings.extend(
        (!outcomes.is_empty()).then(|| format!("The other four rules are proposals: {outcomes}.")),
    );
    findings.extend(of_groups);
    findings
}

/// Describes the accuracy of a lag rule by its worst sample. A stale lag differs from the true lag
/// only because its inputs are old; a wrong lag differs by more than that.
fn outcome(counts: &LagCounts) -> String {
    if counts.wrong > 0 {
        format!("wrong by up to {}", counted(counts.wrong_by_max, "record"))
    } else if counts.stale > 0 {
        "only stale".into()
    } else if counts.unknown < counts.samples {
        "exact".into()
    } else {
        "always unknown".into()
    }
}

/// Returns the table of backlogs, and the offsets of share groups as Kafka's tool prints them.
pub fn backlog_sections(report: &Report) -> [Section; 2] {
    [
        Section::new("backlog", "Backlog", backlogs(report)),
        Section::new("share-offsets", "Share offsets", share_offsets(report)),
    ]
}

/// Adds the column that names the variants of each row, unless every row covers all of them.
fn variant_column<R>(
    table: &mut TableBuilder<R>,
    report: &Report,
    variants: impl Fn(&R) -> Vec<&str>,
) {
    let total = finished(report).count();
    table.text(profile_header(report), |row| match variants(row) {
        names if names.len() == total => "all".to_owned(),
        names => human::listed(names),
    });
    table
        .table
        .columns
        .pop_if(|column| column.cells.iter().all(|cell| cell.text == "all"));
}

fn variant_names<'a>(variants: &[&'a CellResult]) -> Vec<&'a str> {
    variants.iter().map(|variant| &*variant.name).collect()
}

/// Returns the note for a table that was cut at `ROWS_MAX` rows; empty if all `total` rows fit.
fn omitted_rows(total: usize) -> String {
    if total > ROWS_MAX {
        format!(
            "{ROWS_MAX} of {} rows; the JSON output has all.",
            count(total)
        )
    } else {
        String::new()
    }
}

fn backlogs(report: &Report) -> Vec<Block> {
    let rows = rows(report);
    if rows.is_empty() {
        return Vec::new();
    }
    let mut table = TableBuilder::new("True backlogs", rows.iter().take(ROWS_MAX));
    table.text("reader", |row| title(row.reader));
    variant_column(&mut table, report, |row| variant_names(&row.variants));
    table
        .text("partition", |row| row.reader.partition.to_string())
        .number("backlog", |row| Cell::count(row.run.backlog.records))
        .help("Records that were still to be processed when the run ended")
        .number("peak", |row| Cell::count(row.run.backlog.records_max))
        .number("growth per s", |row| {
            Cell::number(Some(row.run.backlog.growth_per_s()), |growth| {
                format!("{}{}", if growth > 0.0 { "+" } else { "" }, rate(growth))
            })
        })
        .help("Change of the backlog at the end of the run, in records per second")
        .number("throughput per s", |row| {
            Cell::number(Some(row.run.backlog.throughput_per_s()), rate)
        })
        .help("Records processed per second, from the first to the last time that there were any")
        .text("gone", |row| match row.run.outlook {
            Outlook::Gone(_) if row.run.backlog.records_max == 0 => "no backlog".into(),
            Outlook::Gone(at) | Outlook::KeepsUp(Some(at)) => format!("at {}", time(at)),
            Outlook::KeepsUp(None) if row.run.backlog.has_caught_up() => "caught up".into(),
            Outlook::KeepsUp(None) => "keeps up".into(),
            Outlook::Shrinks(at) => format!("at about {}", time(at)),
            Outlook::Grows => "never".into(),
            Outlook::Down(TaskState::Failed(_)) => "never: failed".into(),
            Outlook::Steady | Outlook::Stuck(_) | Outlook::Down(_) => {
                "not within the run".to_owned()
            }
        })
        .help("When only records in flight are left, if the rates at the end of the run continue");
    let seeds = if report.manifest.seeds.count > 1 {
        "Each row shows its worst seed."
    } else {
        ""
    };
    let note = sections::note_of(&[seeds, &omitted_rows(rows.len())]);
    vec![table.build(), note]
}

/// Combines the last responses of the group coordinator. The simulator has no topic ids.
fn describe(variant: &CellResult) -> DescribeShareGroupOffsets {
    let groups = variant.lags.iter().filter_map(|reader| {
        let partition = DescribedPartition {
            index: reader.partition.number as i32,
            offset: reader.worst.as_ref()?.described?,
            error_message: None,
        };
        Some(DescribedGroup {
            id: reader.name.clone(),
            topics: vec![DescribedTopic {
                name: reader.partition.topic.clone(),
                id: [0; 16],
                partitions: vec![partition],
            }],
            error_code: 0,
            error_message: None,
        })
    });
    DescribeShareGroupOffsets {
        throttle_time_ms: 0,
        groups: groups.collect(),
    }
}

/// Tabulates the columns of `ShareGroupCommand.printOffsets` in Kafka 4.3.1. Like the admin client
/// (`ListShareGroupOffsetsHandler`), it treats a negative number as unknown. Before KIP-1226 the
/// tool has no `LAG` column; here it shows `-`.
fn share_offsets(report: &Report) -> Vec<Block> {
    let mut lines = Vec::new();
    for variant in finished(report) {
        for group in describe(variant).groups {
            for topic in group.topics {
                for DescribedPartition { index, offset, .. } in topic.partitions {
                    let numbers = [index.into(), offset.start_offset, offset.lag];
                    lines.push(((group.id.clone(), topic.name.clone(), numbers), variant));
                }
            }
        }
    }
    lines.sort_by(|(a, _), (b, _)| a.0.cmp(&b.0));
    let rows = grouped(lines);
    if rows.is_empty() {
        return Vec::new();
    }
    let mut table = TableBuilder::new("Offsets of share groups", rows.iter().take(ROWS_MAX));
    table
        .text("GROUP", |((group, ..), _)| group.clone())
        .text("TOPIC", |((_, topic, _), _)| topic.clone());
    for (index, title) in ["PARTITION", "START-OFFSET", "LAG"].into_iter().enumerate() {
        table.number(title, |((.., numbers), _)| match numbers[index] {
            ..0 => "-".into(),
            number => Cell::number(Some(number as f64), |_| number.to_string()),
        });
    }
    variant_column(&mut table, report, |(_, variants)| variant_names(variants));
    let source = "The group coordinator's last response, as kafka-share-groups --describe --records prints it.";
    let note = sections::note_of(&[source, &omitted_rows(rows.len())]);
    vec![table.build(), note]
}

/// One lag rule over all readers, under the variants in which it has the same counts.
struct RuleRow<'a> {
    name: &'a str,
    is_mirror: bool,
    /// The counts of all readers together. `counts.last` is the sum of their last reported lags, or
    /// `None` if any of those is unknown.
    counts: LagCounts,
    variants: Vec<&'a CellResult>,
}

/// Sums the counts of each lag rule over all readers of a variant. The rule `flushed` comes first,
/// because it is the only mirror lag that released Kafka offers.
fn accuracies(report: &Report) -> Vec<RuleRow<'_>> {
    let all = finished(report).flat_map(|variant| {
        let rules = variant.lags.iter().flat_map(|reader| {
            let rules = reader.rules.iter();
            rules.map(|(name, counts)| ((name.as_str(), reader.is_mirror), counts))
        });
        grouped(rules).into_iter().map(move |(rule, all)| {
            let mut sum = LagCounts {
                last: all.iter().map(|counts| counts.last).sum(),
                ..LagCounts::default()
            };
            all.iter().for_each(|counts| sum.add(counts));
            (rule, (sum, variant))
        })
    });
    let rows = grouped(all)
        .into_iter()
        .flat_map(|((name, is_mirror), results)| {
            grouped(results)
                .into_iter()
                .map(move |(counts, variants)| RuleRow {
                    name,
                    is_mirror,
                    counts,
                    variants,
                })
        });
    rows.sorted_by_key(|row| row.name != LagRule::Flushed.name())
        .collect()
}

/// Tabulates how often and how far each rule was off.
pub fn reported(report: &Report) -> Vec<Block> {
    let rows = accuracies(report);
    if rows.is_empty() {
        return Vec::new();
    }
    let mut table = TableBuilder::new("Reported lags, in records", rows);
    table.text("lag rule", |row| row.name);
    variant_column(&mut table, report, |row| variant_names(&row.variants));
    table
        .number("last reported", |row| {
            row.counts.last.map_or("unknown".into(), Cell::count)
        })
        .help("The sum over all mirrors or share groups, in records");
    for (index, (title, _)) in LagCounts::default().by_accuracy().into_iter().enumerate() {
        table
            .number(title, |RuleRow { counts, .. }| {
                let share = counts.by_accuracy()[index].1 as f64 / counts.samples as f64;
                Cell::number(Some(share), human::share)
            })
            .help("Share of the samples");
    }
    let error = |row: &RuleRow<'_>, records: i64| {
        Cell::number(row.counts.max.map(|_| records as f64), count)
    };
    table
        .number("too low by up to", |row| error(row, row.counts.below_max))
        .number("too high by up to", |row| error(row, row.counts.above_max))
        .number("wrong by up to", |row| error(row, row.counts.wrong_by_max))
        .help("The part of the difference that the age of the inputs does not explain");
    let note = "A stale lag differs only because its inputs are old. Too low and too high include stale lags.";
    vec![table.build(), Block::note(note)]
}

/// Returns the JSON data of each reader of a variant.
pub fn data(variant: &CellResult) -> Vec<Value> {
    let readers = variant.lags.iter().map(|reader| {
        let worst = reader.worst.as_ref().map(|run| {
            let backlog = &run.backlog;
            let (outlook, error) = match run.outlook {
                Outlook::Gone(_) => ("gone", None),
                Outlook::KeepsUp(_) => ("keeps-up", None),
                Outlook::Shrinks(_) => ("shrinks", None),
                Outlook::Steady => ("steady", None),
                Outlook::Grows => ("grows", None),
                Outlook::Stuck(_) => ("stuck", None),
                Outlook::Down(TaskState::Failed(error)) => ("failed", Some(error.name())),
                Outlook::Down(_) => ("stopped", None),
            };
            json!({
                "seed": run.seed, "outlook": outlook, "error": error,
                "backlog_records": backlog.records, "backlog_records_max": backlog.records_max,
                "growth_per_s": backlog.growth_per_s(), "throughput_per_s": backlog.throughput_per_s(),
                "gone_ms": run.outlook.gone_at().map(|at| ms(at.as_nanos())),
                "processed_records": backlog.processed, "dropped_records": backlog.dropped(),
                "described": run.described.map(|offset| json!({ "start_offset": offset.start_offset, "lag": offset.lag })),
            })
        });
        let rules = reader.rules.iter().map(|(name, counts)| {
            json!({
                "rule": name, "last": counts.last, "samples": Value::from_iter(counts.by_accuracy()),
                "below_max": counts.below_max, "above_max": counts.above_max, "wrong_by_max": counts.wrong_by_max,
            })
        });
        json!({
            "name": reader.name,
            "kind": if reader.is_mirror { "mirror" } else { "share-group" },
            "partition": reader.partition.to_string(),
            "runs_with_problem": reader.runs_with_problem,
            "worst_run": worst,
            "rules": rules.collect_vec(),
        })
    });
    readers.collect()
}
