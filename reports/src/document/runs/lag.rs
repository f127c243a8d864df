//! The true backlogs of mirrors and share groups, and the accuracy of each reported lag. A *reader* is either of them.

use std::cmp::Reverse;

use isrlab_sim::cluster::{Backlog, LagCounts, Outlook, ReaderSummary, TaskState};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::mirror::LagRule;
use itertools::Itertools;

use crate::document::{Block, Cell};
use crate::group::grouped;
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

fn outlook(backlog: &Backlog) -> String {
    match backlog.outlook() {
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

/// The kind and the name of a reader, and the indexes of its topic and partition.
type Reader<'a> = (&'static str, &'a String, (usize, usize));

fn readers(run: &RunDetails) -> impl Iterator<Item = (Reader<'_>, &ReaderSummary)> {
    let mirrors = run
        .spec
        .lag
        .mirrors
        .iter()
        .map(|it| ("mirror", &it.name, it.source));
    let all = mirrors.chain(
        run.spec
            .lag
            .share_groups
            .iter()
            .map(|it| ("share group", &it.name, it.partition)),
    );
    all.filter_map(|reader| Some((reader, run.summary.lag.readers.get(reader.1)?)))
}

pub(crate) fn backlogs(details: &Details) -> Vec<Block> {
    let titles = [
        "reader",
        "partition",
        "backlog",
        "peak",
        "growth per s",
        "throughput per s",
        "outlook",
        "start offset",
        "reported lag",
    ];
    let mut blocks = details.table(titles, |run| {
        let rows = readers(run)
            .sorted_by_key(|(_, it)| {
                Reverse((it.backlog.outlook().is_behind(), it.backlog.records))
            })
            .map(|((kind, name, (topic, number)), reader)| {
                // Like Kafka's admin client, this treats a negative number as unknown.
                let described = |value: Option<i64>| {
                    value.map_or("".into(), |value| {
                        if value < 0 {
                            "unknown".into()
                        } else {
                            Cell::count(value)
                        }
                    })
                };
                let backlog = &reader.backlog;
                [
                    format!("{kind} {name}").into(),
                    format!("{}-{number}", run.spec.topics[topic].name).into(),
                    Cell::count(backlog.records),
                    Cell::count(backlog.records_max),
                    rate(backlog.growth_per_s()),
                    rate(backlog.throughput_per_s()),
                    outlook(backlog).into(),
                    described(reader.described.map(|it| it.start_offset)),
                    described(reader.described.map(|it| it.lag)),
                ]
            });
        rows.collect()
    });
    blocks.extend(details.notes(|run| {
        let unread = run
            .record
            .value("lag_records_unread")
            .filter(|&records| records > 0.0);
        Vec::from_iter(unread.map(|records| {
            let names = readers(run).flat_map(|((.., (topic, _)), reader)| {
                let topic = &run.spec.topics[topic].name;
                reader
                    .unread
                    .iter()
                    .map(move |number| format!("{topic}-{number}"))
            });
            format!(
                "a mirror or share group reads only one partition, so the backlogs omit {} in {}",
                human::counted(records, "record"),
                super::incidents::partitions(names.collect_vec().iter())
            )
        }))
    }));
    blocks
}

/// Tabulates how often and how far each rule was off, over all readers.
pub(crate) fn accuracy(details: &Details) -> Vec<Block> {
    let [exact, stale, wrong, unknown] = LagCounts::default().by_accuracy().map(|(title, _)| title);
    let titles = [
        "lag rule",
        "last reported",
        exact,
        stale,
        wrong,
        unknown,
        "too low by up to",
        "too high by up to",
        "wrong by up to",
    ];
    let mut blocks = details.table(titles, |run| {
        let rules = run
            .summary
            .lag
            .readers
            .values()
            .flat_map(|reader| &reader.rules);
        let rules = grouped(rules.map(|(name, counts)| (name, counts))).into_iter();
        let rows = rules
            .sorted_by_key(|(name, _)| *name != LagRule::Flushed.name())
            .map(|(name, all)| {
                let mut sum = LagCounts::default();
                all.iter().for_each(|counts| sum.add(counts));
                let last = all
                    .iter()
                    .map(|counts| counts.last)
                    .sum::<Option<i64>>()
                    .map_or("unknown".into(), Cell::count);
                let share = |(_, samples)| {
                    Cell::number(
                        Some(samples as f64 / sum.samples.max(1) as f64),
                        human::share,
                    )
                };
                let [exact, stale, wrong, unknown] = sum.by_accuracy().map(share);
                let [low, high, by] = [sum.below_max, sum.above_max, sum.wrong_by_max]
                    .map(|records| Cell::number(sum.max.map(|_| records as f64), count));
                [
                    name.into(),
                    last,
                    exact,
                    stale,
                    wrong,
                    unknown,
                    low,
                    high,
                    by,
                ]
            });
        rows.collect()
    });
    if !blocks[0].is_empty() {
        blocks.push(Block::note("A stale lag differs only because its inputs are old. Too low and too high include stale lags."));
        let has_mirrors = details
            .runs
            .iter()
            .any(|run| !run.spec.lag.mirrors.is_empty());
        blocks.extend(has_mirrors.then(|| Block::note("Released Kafka offers only the mirror lag flushed. The other four rules are proposals.")));
    }
    blocks
}
