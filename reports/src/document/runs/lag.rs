//! The backlogs of mirrors and share groups, and how well each lag formula reports them. A *reader* is either of them.

use std::cmp::Reverse;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Drained, QuietRises, TaskState};
use isrlab_sim::properties::lag::{BACKLOG, ERROR, MONOTONE};
use isrlab_sim::protocol::formula::{Formula, MirrorFormula, ReaderKind};
use isrlab_sim::spec::{Effect, PartitionAction};
use isrlab_sim::summary::{Backlog, LagCounts, LagSummary, PartitionLag, Progress, ReaderSummary};
use itertools::{Itertools, chain};

use crate::document::{Block, Cell};
use crate::human::{self, count, ms};
use crate::run_log::{Details, RunDetails};
use crate::wording::is_main;

/// From 1 s on it rounds to 100 ms, because samples are not exact to the millisecond.
fn time(at: SimTime) -> String {
    match ms(at.as_nanos()) {
        ms if ms < 1_000.0 => human::duration(ms),
        ms => human::duration((ms / 100.0).round() * 100.0),
    }
}

/// Formats records per second with about three significant digits.
fn rate(per_s: f64) -> Cell {
    Cell::number(Some(per_s), |per_s| match per_s.abs() {
        100.0.. => count(per_s.round()),
        1.0.. => human::trimmed(per_s, 1),
        _ => human::trimmed(per_s, 3),
    })
}

fn describe(backlog: &Backlog) -> String {
    match backlog.progress() {
        Progress::KeepsUp(_) if backlog.records_max == 0 => "no backlog".into(),
        Progress::KeepsUp(Some(at)) => format!("caught up at {}", time(at)),
        Progress::KeepsUp(None) => "keeps up".into(),
        Progress::Behind if backlog.growth_per_s() > 0.0 => "falls further behind".into(),
        Progress::Behind if backlog.growth_per_s() < 0.0 => "is catching up".into(),
        Progress::Behind => "is behind".into(),
        Progress::Stuck(since) => format!("no progress since {}", time(since)),
        Progress::Down(TaskState::Failed(error)) => format!("failed with {}", error.name()),
        Progress::Down(_) => "stopped".into(),
    }
}

/// Sorts the worst rows first.
type Rank = Reverse<(bool, bool, bool, i64)>;

/// Returns the row of one partition of a reader, or of its total.
fn row(
    run: &RunDetails,
    (name, reader): (&String, &ReaderSummary),
    partition: Option<&PartitionLag>,
) -> (Rank, [Cell; 8]) {
    let (backlog, reported) = match partition {
        Some(partition) => (&partition.backlog, partition.reported),
        None => (&reader.backlog, reader.recommended().last),
    };
    let progress = backlog.progress();
    let only = partition.or(reader.partitions.iter().exactly_one().ok());
    let kind = reader.kind.name();
    let unprocessed = partition.map_or_else(|| reader.unprocessed(), |it| it.unprocessed);
    // Like Kafka's admin client, this treats a negative number as unknown.
    let known = |value: i64| match value {
        0.. => Cell::count(value),
        _ => "unknown".into(),
    };
    let cells = [
        match only.map(|it| &run.log.layout.partitions[it.index]) {
            Some(it) if partition.is_some() => format!("{name} {it}").into(),
            Some(it) => format!("{kind} {name} {it}").into(),
            None => format!("{kind} {name} total").into(),
        },
        Cell::count(backlog.records),
        Cell::count(backlog.records_max),
        rate(backlog.growth_per_s()),
        rate(backlog.throughput_per_s()),
        match (partition, progress) {
            (Some(it), Progress::Down(_)) => {
                format!("task {} {}", it.task, describe(backlog)).into()
            }
            (_, Progress::KeepsUp(_)) if unprocessed > 0 => {
                format!("{} never completed", count(unprocessed)).into()
            }
            _ => describe(backlog).into(),
        },
        (only.and_then(|it| it.described)).map_or("".into(), |it| known(it.start_offset)),
        known(reported.unwrap_or(-1)),
    ];
    let is_stalled = matches!(progress, Progress::Stuck(_) | Progress::Down(_));
    let rank = (
        partition.is_none(),
        is_stalled,
        progress.is_behind(),
        backlog.records,
    );
    (Reverse(rank), cells)
}

pub(crate) fn backlogs(details: &Details) -> Vec<Block> {
    let titles = [
        "who reads what",
        "backlog",
        "peak",
        "growth per s",
        "done per s",
        "progress",
        "saved start",
        "reported lag",
    ];
    let mut blocks = details.table(titles, |run| {
        let rows = run.end_of_load().lag.readers.iter().flat_map(|reader| {
            let all = &reader.1.partitions;
            let single = all.iter().filter(|_| all.len() > 1).map(Some);
            single.chain([None]).map(move |it| row(run, reader, it))
        });
        rows.sorted_by_key(|it| it.0).map(|it| it.1).collect()
    });
    if !blocks[0].is_empty() {
        blocks.push(Block::Note(format!(
            "{BACKLOG} The table shows it when the load ends."
        )));
    }
    let mut remarks = details.notes(|run| {
        let mut readers = run.end_of_load().lag.readers.values();
        let formulas = readers
            .clone()
            .map(|it| Formula::recommended(it.kind).name().to_owned());
        let formulas = formulas.unique().join(" or ");
        let mut notes = Vec::from_iter(
            (!formulas.is_empty())
                .then(|| format!("the reported lag follows the formula {formulas}")),
        );
        if readers.any(|it| it.partitions.len() > 1) {
            notes.push(
                "the progress of a row is judged by how long its records wait, not by its peak"
                    .into(),
            );
        }
        notes
    });
    blocks.extend(details.notes(|run| {
        let unread = &run.end_of_load().lag.unread;
        let names = &run.log.layout.partitions;
        let names = Vec::from_iter(unread.keys().map(|&it| names[it].to_string()));
        Vec::from_iter((!names.is_empty()).then(|| {
            format!(
                "a mirror reads only its source.partition, so the backlogs omit {} in {}",
                human::counted(unread.values().sum::<i64>(), "record"),
                super::incidents::partitions(names.iter())
            )
        }))
    }));
    remarks.extend(details.notes(|run| {
        let unprocessed = |lag: &LagSummary| lag.readers.values().map(|it| it.unprocessed()).sum::<i64>();
        let later = unprocessed(&run.summary.lag) - unprocessed(&run.end_of_load().lag);
        Vec::from_iter((later > 0).then(|| {
            format!(
                "the backlog includes {} that retention or the delivery limit removed after the load ended",
                human::counted(later, "record")
            )
        }))
    }));
    remarks.extend(details.notes(|run| match run.end_of_load().lag.groups.refused {
        0 => vec![],
        records => vec![format!(
            "members acknowledged {} too late: the locks had expired (share.record.lock.duration.ms), or retention, a failover or an offset reset had dropped them",
            human::counted(records, "record")
        )],
    }));
    blocks.push(Block::verbose(remarks));
    blocks
}

/// Returns a clause for each reason why share groups never completed some records.
pub(crate) fn unprocessed(details: &Details) -> Vec<String> {
    details.clauses(|run| {
        run.summary
            .lag
            .readers
            .iter()
            .flat_map(|(name, reader)| {
                let affected = reader
                    .partitions
                    .iter()
                    .filter(|partition| partition.unprocessed > 0);
                affected.map(|partition| why_unprocessed(run, name, partition))
            })
            .unique()
            .map(String::from)
            .collect()
    })
}

/// Whether acknowledgements came too late, and a member of the group needs longer for a full poll than its lock lasts.
fn outlasts_lock(run: &RunDetails, name: &str) -> bool {
    let Some(group) = run
        .spec
        .lag
        .share_groups
        .iter()
        .find(|group| group.name == name)
    else {
        return false;
    };
    let lock_ms = group.settings.record_lock_duration_ms.as_millis() as f64;
    let mut members = group.process_times.iter().zip(&group.record_process_times);
    run.summary.lag.groups.refused > 0
        && members.any(|(per_poll, per_record)| {
            ms(per_poll.as_nanos()) + ms(per_record.as_nanos()) * f64::from(group.max_records)
                >= lock_ms
        })
}

fn why_unprocessed(run: &RunDetails, group: &str, partition: &PartitionLag) -> &'static str {
    let (spec, topic) = (&run.spec, &run.log.layout.partitions[partition.index].topic);
    let has_retention = spec
        .topics
        .iter()
        .any(|it| it.name == *topic && it.storage.retention.is_some());
    let mut effects = spec.faults.iter().map(|it| &it.effect);
    let deletes_by_hand =
        effects.any(|it| matches!(it, Effect::Partition(_, PartitionAction::DeleteRecords)));
    if !partition.has_deleted && outlasts_lock(run, group) {
        "the members processed records for longer than their lock (share.record.lock.duration.ms), so the records were delivered again, up to the delivery limit"
    } else if !partition.has_deleted {
        "the unprocessed records had too many deliveries, unless an offset reset or a truncated log skipped them"
    } else if has_retention && !deletes_by_hand {
        "the topic's retention deleted some records before the share group had processed them"
    } else {
        "records were deleted before the share group had processed them"
    }
}

/// Returns the formulas of one kind of reader, each with its counts over all those readers.
fn formulas(run: &RunDetails, kind: ReaderKind) -> Vec<(&Formula, LagCounts)> {
    let lag = &run.end_of_load().lag;
    let reader = lag.readers.values().find(|it| it.kind == kind);
    let all = reader.into_iter().flat_map(|it| &it.formulas);
    all.map(|(it, _)| (it, lag.formula(it.name()))).collect()
}

/// Returns clauses for each kind of reader. They compare the recommended formula with the user's own, or else with the
/// one that it improves.
pub(crate) fn answer(details: &Details) -> Vec<String> {
    let of_kind = |run: &RunDetails, kind| {
        let all = formulas(run, kind);
        let recommended = all.iter().find(|it| it.0.is_recommended())?;
        let mut others = all.iter().filter(|it| it.0.is_own()).collect_vec();
        if others.is_empty() {
            others.extend(all.iter().find(|it| !it.0.is_recommended()));
        }
        let readers = run.end_of_load().lag.readers.values();
        let peaks = readers.filter(|it| it.kind == kind);
        let peak = peaks.map(|it| it.backlog.records_max).max()?;
        let (best, counts) = recommended;
        let first = [
            format!(
                "the recommended formula is {}: {}",
                best.name(),
                best.text()
            ),
            format!(
                "with a backlog of up to {}, {} {}",
                human::counted(peak, "record"),
                best.name(),
                judged(counts)
            ),
        ];
        let others = others
            .into_iter()
            .map(|(it, counts)| format!("the formula {} {}", it.name(), judged(counts)));
        Some(chain!(first, others).collect_vec())
    };
    details.clauses(|run| {
        let kinds = ReaderKind::ALL.into_iter();
        kinds
            .filter_map(|kind| of_kind(run, kind))
            .flatten()
            .collect()
    })
}

/// Returns a phrase such as `is off by up to 1,601 and does not reach 0`.
fn judged(counts: &LagCounts) -> String {
    if counts.max.is_none() {
        return "never has a value".into();
    }
    let error = match counts.below_max.max(counts.above_max) {
        0 => "is exact".to_owned(),
        records => format!("is off by up to {}", count(records)),
    };
    let rise = (counts.rises.alone > 0).then(|| "rises while the backlog does not".to_owned());
    let end = match counts.drained {
        Drained::NotTested => None,
        Drained::Zero => Some("reaches 0".to_owned()),
        Drained::Unknown | Drained::Stays(_) => Some("does not reach 0".to_owned()),
    };
    human::listed(chain!([error], rise, end))
}

/// Formats the range of the errors, such as `-2 to +96`.
fn errors(counts: &LagCounts) -> String {
    match (counts.below_max, counts.above_max) {
        _ if counts.max.is_none() => "no value".into(),
        (0, 0) => "0".into(),
        (below, 0) => format!("down to -{}", count(below)),
        (0, above) => format!("up to +{}", count(above)),
        (below, above) => format!("-{} to +{}", count(below), count(above)),
    }
}

fn monotone(rises: QuietRises) -> &'static str {
    match rises {
        QuietRises { compared: 0, .. } => "not tested",
        QuietRises { count: 0, .. } => "never rose (monotone)",
        QuietRises { alone: 0, .. } => "rose, as did the backlog",
        _ => "rose, unlike the backlog",
    }
}

fn reaches_zero(drained: Drained) -> String {
    match drained {
        Drained::NotTested => "not tested".into(),
        Drained::Zero => "yes".into(),
        Drained::Unknown => "stays unknown".into(),
        Drained::Stays(lag) => format!("stays at {}", count(lag)),
    }
}

fn formula_row(formula: &Formula, counts: &LagCounts) -> [Cell; 5] {
    let text = match formula {
        Formula::Mirror(MirrorFormula::Flushed) => formula.text().replace("lro", "flushed lro"),
        _ => formula.text().to_owned(),
    };
    [
        Cell {
            subtext: formula.about().into(),
            ..formula.name().into()
        },
        text.into(),
        errors(counts).into(),
        monotone(counts.rises).into(),
        reaches_zero(counts.drained).into(),
    ]
}

/// Tabulates the formulas of each kind of reader, and defines the terms.
/// If the report `is_introduced` by a summary, that defines the backlog and the inputs.
pub(crate) fn comparison(details: &Details, is_introduced: bool) -> Vec<Block> {
    let definition = |text| match is_introduced {
        true => Block::verbose([Block::note(text)]),
        false => Block::note(text),
    };
    let titles = [
        "formula",
        "reported lag",
        "error",
        "without new records",
        "reaches 0",
    ];
    let mut blocks = Vec::new();
    for kind in ReaderKind::ALL {
        let table = |wants_main| {
            details.table(titles, |run| {
                let all = formulas(run, kind).into_iter();
                let wanted = all.filter(|it| is_main(it.0) == wants_main);
                wanted
                    .map(|(it, counts)| formula_row(it, &counts))
                    .collect()
            })
        };
        let main = table(true);
        if !main[0].is_empty() {
            blocks.extend(main);
            blocks.push(Block::collapsed("Other proposals", table(false)));
            blocks.push(definition(kind.about_inputs()));
        }
    }
    if !blocks.is_empty() {
        blocks.extend([
            definition(BACKLOG),
            Block::Note(format!("{ERROR} Even a correct formula has some error, because the backlog changes between two reports.")),
            Block::verbose([Block::note(MONOTONE)]),
        ]);
    }
    blocks
}
