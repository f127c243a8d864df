//! The true backlogs of mirrors and share groups, and the accuracy of each reported lag. A *reader* is either of them.

use std::cmp::Reverse;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::TaskState;
use isrlab_sim::protocol::mirror::MirrorFormula;
use isrlab_sim::summary::{Backlog, LagCounts, Outlook, PartitionLag, ReaderSummary};
use itertools::{Either, Itertools};

use crate::document::{Block, Cell};
use crate::human::{self, count, ms};
use crate::run_log::{Details, RunDetails};

/// From 1 s on it rounds to 100 ms, because samples and predictions are not exact to the millisecond.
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

fn describe(outlook: Outlook, backlog: &Backlog) -> String {
    match outlook {
        Outlook::Gone(_) if backlog.records_max == 0 => "no backlog".into(),
        Outlook::Gone(at) | Outlook::KeepsUp(Some(at)) => format!("gone at {}", time(at)),
        Outlook::KeepsUp(None) => "keeps up".into(),
        Outlook::Shrinks(at) => format!("gone at about {}", time(at)),
        Outlook::Steady => "has not caught up".into(),
        Outlook::Grows => "never catches up".into(),
        Outlook::Stuck(since) => format!("no progress since {}", time(since)),
        Outlook::Down(TaskState::Failed(error)) => format!("failed with {}", error.name()),
        Outlook::Down(_) => "stopped".into(),
    }
}

/// Sorts the worst rows first.
type Rank = Reverse<(bool, bool, bool, i64)>;

/// Returns the row of one partition of a reader, or of its total.
fn row(
    run: &RunDetails,
    (name, reader): (&String, &ReaderSummary),
    total: Outlook,
    partition: Option<&PartitionLag>,
) -> (Rank, [Cell; 8]) {
    let (backlog, outlook, reported) = match partition {
        Some(it) => (&it.backlog, it.backlog.outlook(), it.reported),
        None => (&reader.backlog, total, reader.recommended().last),
    };
    // Partitions that take turns get faster when others are done.
    let outlook = match (outlook, total) {
        (Outlook::Shrinks(own), Outlook::Shrinks(all)) => Outlook::Shrinks(own.min(all)),
        _ => outlook,
    };
    let only = partition.or(reader.partitions.iter().exactly_one().ok());
    let kind = if reader.is_mirror() {
        "mirror"
    } else {
        "share group"
    };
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
        match (partition, outlook) {
            (Some(it), Outlook::Down(_)) => {
                format!("task {} {}", it.task, describe(outlook, backlog)).into()
            }
            _ => describe(outlook, backlog).into(),
        },
        (only.and_then(|it| it.described)).map_or("".into(), |it| known(it.start_offset)),
        known(reported.unwrap_or(-1)),
    ];
    let is_stalled = matches!(outlook, Outlook::Stuck(_) | Outlook::Down(_));
    let rank = (
        partition.is_none(),
        is_stalled,
        outlook.is_behind(),
        backlog.records,
    );
    (Reverse(rank), cells)
}

pub(crate) fn backlogs(details: &Details) -> Vec<Block> {
    let titles = [
        "reader and partition",
        "backlog",
        "peak",
        "growth per s",
        "done per s",
        "outlook",
        "start offset",
        "reported lag",
    ];
    let mut blocks = details.table(titles, |run| {
        let rows = run.end_of_load().lag.readers.iter().flat_map(|reader| {
            let (all, total) = (&reader.1.partitions, reader.1.outlook());
            let single = all.iter().filter(|_| all.len() > 1).map(Some);
            single
                .chain([None])
                .map(move |it| row(run, reader, total, it))
        });
        rows.sorted_by_key(|it| it.0).map(|it| it.1).collect()
    });
    blocks.extend(details.notes(|run| {
        let mut readers = run.end_of_load().lag.readers.values();
        let rules = readers.clone().map(|it| it.formulas[1].0.name()).unique().join(" or ");
        let mut notes = Vec::from_iter((!rules.is_empty()).then(|| format!("the reported lag follows the rule {rules}")));
        if readers.clone().any(|it| it.is_mirror()) {
            notes.push("only corrected-14112 promises never-negative, never-overstated and reaches-zero".into());
        }
        if readers.any(|it| it.partitions.len() > 1) {
            notes.push("each row has its own trend. Its outlook depends on how long records wait, not on its peak".into());
        }
        notes
    }));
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
    blocks.extend(details.notes(|run| match run.end_of_load().lag.groups.refused {
        0 => vec![],
        records => vec![format!(
            "members acknowledged {} too late: the locks had expired (share.record.lock.duration.ms) or were lost",
            human::counted(records, "record")
        )],
    }));
    blocks
}

/// Returns each rule with its counts over all readers.
fn rules(run: &RunDetails) -> impl Iterator<Item = (&str, LagCounts)> {
    let all = run
        .end_of_load()
        .lag
        .readers
        .values()
        .flat_map(|it| &it.formulas);
    let names = all.map(|it| it.0.name()).unique();
    let names = names.sorted_by_key(|&name| name != MirrorFormula::Flushed.name());
    names.map(|name| (name, run.end_of_load().lag.formula(name)))
}

/// Says which reported lags rose while nothing was produced, and which never did.
fn rises(run: &RunDetails) -> Vec<String> {
    let reported = rules(run).filter(|(_, counts)| counts.max.is_some());
    let (rose, never): (Vec<_>, Vec<_>) =
        reported.partition_map(|(name, it)| match it.rises.count {
            0 => Either::Right(name.to_owned()),
            times => {
                let times = human::counted(times, "time");
                let max = count(it.rises.max);
                Either::Left(format!("{name} ({times}, by up to {max})"))
            }
        });
    let both = [("rose", rose), ("never rose", never)].into_iter();
    both.filter(|(_, rules)| !rules.is_empty())
        .map(|(verb, rules)| {
            let rules = rules.join(", ");
            format!("a partition's reported lag {verb} while nothing was produced to it: {rules}")
        })
        .collect()
}

/// Tabulates how often and how far each rule was off, over all readers.
pub(crate) fn accuracy(details: &Details) -> Vec<Block> {
    let titles = [
        "lag rule",
        "last reported",
        "too low by up to",
        "too high by up to",
    ];
    let mut blocks = details.table(titles, |run| {
        let rows = rules(run).map(|(name, sum)| {
            let last = sum.last.map_or("unknown".into(), Cell::count);
            let [low, high] = [sum.below_max, sum.above_max]
                .map(|records| Cell::number(sum.max.map(|_| records as f64), count));
            [name.into(), last, low, high]
        });
        rows.collect()
    });
    if !blocks[0].is_empty() {
        blocks.extend(details.notes(rises));
        let has_mirrors = details
            .runs
            .iter()
            .any(|run| !run.spec.lag.mirrors.is_empty());
        if has_mirrors {
            blocks.push(Block::note("Released Kafka offers only the mirror lag flushed. The other four rules are proposals."));
        }
    }
    blocks
}
