//! The backlogs of mirrors and share groups, and how well each lag formula reports them.
//!
//! A *reader* is a mirror or a share group. Its *backlog* is the true number of records that it still has to process.
//! A *formula* estimates that number from offsets, and its result is the *reported lag*. The formula's *error* is the
//! reported lag minus the backlog.

use std::cmp::Reverse;

use isrlab_protocol::formula::{Formula, MirrorFormula, ReaderKind};
use isrlab_protocol::properties::lag::{BACKLOG, ERROR, MONOTONE};
use isrlab_runner::PlanResults;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Drained, ExcessRises, TaskState};
use isrlab_sim::spec::{FaultEffect, PartitionAction, ShareGroupSpec};
use isrlab_sim::summary::{
    Backlog, BacklogState, LagCounts, LagSummary, PartitionLag, ReaderSummary,
};
use itertools::{Itertools, chain};

use super::{definition, has_rows};
use crate::document::{Block, TableCell};
use crate::human::{self, count, ms};
use crate::run_log::{Details, RunDetails};
use crate::wording::is_main;

/// Formats the time of a sample. From 1 s on it rounds to 100 ms, because samples are not exact to the millisecond.
fn time(at: SimTime) -> String {
    match ms(at.as_nanos()) {
        ms if ms < 1_000.0 => human::duration(ms),
        ms => human::duration((ms / 100.0).round() * 100.0),
    }
}

/// Formats records per second with about three significant digits.
fn rate(per_s: f64) -> TableCell {
    TableCell::number(Some(per_s), |per_s| match per_s.abs() {
        100.0.. => count(per_s.round()),
        1.0.. => human::trimmed(per_s, 1),
        _ => human::trimmed(per_s, 3),
    })
}

/// Returns the longest time in which a share group finished no record of a partition, unless its own work explains that.
fn stall(run: &RunDetails, name: &str, partition: &PartitionLag) -> Option<SimDuration> {
    let pause = partition.backlog.long_pause()?;
    let group = share_group(run, name)?;
    let poll_times =
        (1..=group.members).map(|member| group.poll_time(member, partition.locks.largest_fetch));
    let cycle = poll_times.max()? + group.fetch_interval;

    // At the limit on locks, one slow job keeps the other members idle.
    let was_blocked = partition.locks.time_at_limit * 2 >= pause;
    // A record can wait for one cycle before its own begins.
    (was_blocked || pause > cycle * 2).then_some(pause)
}

fn share_group<'a>(run: &'a RunDetails, name: &str) -> Option<&'a ShareGroupSpec> {
    let mut groups = run.spec.lag.share_groups.iter();
    groups.find(|group| group.name == name)
}

/// Describes the progress of the reader with this `name`, such as `is catching up`. `backlog` is the sum of `parts`.
fn describe(run: &RunDetails, name: &str, backlog: &Backlog, parts: &[PartitionLag]) -> String {
    // A sum can stay behind while its partitions take turns, and then it also rises by chance.
    let grows =
        backlog.growth_per_s() > 0.0 && parts.iter().any(|part| part.backlog.growth_per_s() > 0.0);
    let has_stalled = parts.iter().any(|part| stall(run, name, part).is_some());

    match backlog.progress() {
        BacklogState::KeepsUp(_) if backlog.records_max == 0 => "no backlog".into(),
        BacklogState::KeepsUp(Some(at)) => format!("caught up at {}", time(at)),
        BacklogState::KeepsUp(None) => match backlog.long_pause().filter(|_| has_stalled) {
            Some(pause) => format!("stalled for {}", time(SimTime::ZERO + pause)),
            None => "keeps up".into(),
        },
        BacklogState::Behind if grows => "falls further behind".into(),
        BacklogState::Behind if backlog.growth_per_s() < 0.0 => "is catching up".into(),
        BacklogState::Behind => "is behind".into(),
        BacklogState::Stuck(since) => format!("no progress since {}", time(since)),
        BacklogState::Down(TaskState::Failed(error)) => format!("failed with {}", error.name()),
        BacklogState::Down(_) => "stopped".into(),
    }
}

/// The importance of a row in the table of backlogs. The fields are compared in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_total: bool,
    is_stalled: bool,
    is_growing: bool,
    is_behind: bool,
    records: i64,
}

/// Returns the row of one partition of the reader with this `name`, or of its total if `partition` is `None`.
fn row(
    run: &RunDetails,
    name: &str,
    reader: &ReaderSummary,
    partition: Option<&PartitionLag>,
) -> (Rank, [TableCell; 8]) {
    let (backlog, reported) = match partition {
        Some(partition) => (&partition.backlog, partition.reported),
        None => (&reader.backlog, reader.recommended().last),
    };

    // The total of a reader with one partition is about that partition too.
    let only_partition = partition.or(reader.partitions.iter().exactly_one().ok());
    let kind = reader.kind.name();
    let subject = match only_partition.map(|lag| &run.log.layout.partitions[lag.index]) {
        Some(partition_name) if partition.is_some() => format!("{name} {partition_name}"),
        Some(partition_name) => format!("{kind} {name} {partition_name}"),
        None => format!("{kind} {name} total"),
    };
    let saved_start = match only_partition.and_then(|lag| lag.described) {
        Some(described) => count_or_unknown(Some(described.start_offset)),
        None => TableCell::default(),
    };

    let progress = backlog.progress();
    let unprocessed = partition.map_or_else(|| reader.unprocessed(), |lag| lag.unprocessed);
    let parts = partition.map_or(&reader.partitions[..], std::slice::from_ref);
    let description = describe(run, name, backlog, parts);
    let progress_text = match (partition, progress) {
        (Some(lag), BacklogState::Down(_)) => format!("task {} {description}", lag.task),
        (_, BacklogState::KeepsUp(_)) if unprocessed > 0 => {
            format!("{} never completed", count(unprocessed))
        }
        _ => description,
    };

    let rank = Rank {
        is_total: partition.is_none(),
        is_stalled: matches!(progress, BacklogState::Stuck(_) | BacklogState::Down(_)),
        is_growing: backlog.growth_per_s() > 0.0,
        is_behind: progress.is_behind(),
        records: backlog.records,
    };
    let cells = [
        subject.into(),
        TableCell::count(backlog.records),
        TableCell::count(backlog.records_max),
        rate(backlog.growth_per_s()),
        rate(backlog.throughput_per_s()),
        progress_text.into(),
        saved_start,
        count_or_unknown(reported),
    ];
    (rank, cells)
}

/// Formats an offset or a lag. Like Kafka's admin client, it treats a negative number as unknown.
fn count_or_unknown(value: Option<i64>) -> TableCell {
    match value {
        Some(value) if value >= 0 => TableCell::count(value),
        _ => "unknown".into(),
    }
}

/// Returns the total of each reader, and its partitions if it has several, by descending [`Rank`].
fn backlog_rows(run: &RunDetails) -> Vec<[TableCell; 8]> {
    let mut rows = Vec::new();
    for (name, reader) in &run.end_of_load().lag.readers {
        if reader.partitions.len() > 1 {
            for partition in &reader.partitions {
                rows.push(row(run, name, reader, Some(partition)));
            }
        }
        rows.push(row(run, name, reader, None));
    }

    rows.sort_by_key(|&(rank, _)| Reverse(rank));
    rows.into_iter().map(|(_, cells)| cells).collect()
}

/// Returns the table of backlogs at the end of the load, and its notes.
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
    let mut blocks = details.table(titles, backlog_rows);
    if has_rows(&blocks) {
        blocks.push(Block::Note(format!(
            "{BACKLOG} The table shows it when the load ends."
        )));
    }
    blocks.extend(details.notes(unread_note));

    blocks.push(Block::verbose(chain!(
        details.notes(column_notes),
        details.notes(removed_later_note),
        details.notes(late_acknowledgements_note)
    )));
    blocks
}

/// Explains the columns "reported lag" and "progress".
fn column_notes(run: &RunDetails) -> Vec<String> {
    let readers = &run.end_of_load().lag.readers;
    let formulas = readers
        .values()
        .map(|reader| Formula::recommended(reader.kind).name().to_owned())
        .unique()
        .join(" or ");

    let mut notes = Vec::new();
    if !formulas.is_empty() {
        notes.push(format!("the reported lag follows the formula {formulas}"));
    }
    if readers.values().any(|reader| reader.partitions.len() > 1) {
        notes.push(
            "the progress of a row is judged by how long its records wait, not by its peak".into(),
        );
    }
    notes
}

/// Counts the records in the partitions that a mirror does not read, if there are any.
fn unread_note(run: &RunDetails) -> Vec<String> {
    let unread = &run.end_of_load().lag.unread;
    if unread.is_empty() {
        return Vec::new();
    }

    let names = unread
        .keys()
        .map(|&partition| run.log.layout.partitions[partition].to_string())
        .collect_vec();
    vec![format!(
        "a mirror reads only its source.partition, so the backlogs omit {} in {}",
        human::counted(unread.values().sum::<i64>(), "record"),
        super::incidents::partitions(names.iter())
    )]
}

/// Counts the records of the backlog that were removed after the load ended, if there are any.
fn removed_later_note(run: &RunDetails) -> Vec<String> {
    let unprocessed = |lag: &LagSummary| {
        lag.readers
            .values()
            .map(|reader| reader.unprocessed())
            .sum::<i64>()
    };
    let removed = unprocessed(&run.summary.lag) - unprocessed(&run.end_of_load().lag);
    if removed <= 0 {
        return Vec::new();
    }

    vec![format!(
        "the backlog includes {} that left it unprocessed after the load ended",
        human::counted(removed, "record")
    )]
}

/// Counts the records whose acknowledgements by members of share groups were refused, if there are any.
fn late_acknowledgements_note(run: &RunDetails) -> Vec<String> {
    let refused = run.end_of_load().lag.groups.refused;
    if refused == 0 {
        return Vec::new();
    }

    vec![format!(
        "members acknowledged {} too late, when they no longer held the locks",
        human::counted(refused, "record")
    )]
}

/// Returns a clause for each share group that stalled in a partition. A partition that ends behind is left to the table.
pub(crate) fn stalls(run: &RunDetails) -> Vec<String> {
    let readers = run.end_of_load().lag.readers.iter();
    let groups = readers.filter(|(_, reader)| !reader.is_mirror());
    let clauses = groups.filter_map(|(name, group)| {
        let (pause, index) = group
            .partitions
            .iter()
            .filter(|partition| !partition.backlog.progress().is_behind())
            .filter_map(|partition| Some((stall(run, name, partition)?, partition.index)))
            .max()?;
        Some(format!(
            "the share group {name} had a backlog in {}, but finished no record there for {}",
            run.log.layout.partitions[index],
            time(SimTime::ZERO + pause)
        ))
    });
    clauses.collect()
}

/// Returns a clause for each share group that was behind in a partition because of the limit on record locks.
pub(crate) fn lock_limits(run: &RunDetails) -> Vec<String> {
    // A group also touches the limit while it waits for something else. So the limit must cover half of the time.
    let is_limited = |partition: &&PartitionLag| {
        let time_behind = partition.backlog.longest_time_behind();
        !time_behind.is_zero() && partition.locks.time_at_limit * 2 >= time_behind
    };

    let readers = &run.end_of_load().lag.readers;
    let clauses = run.spec.lag.share_groups.iter().filter_map(|group| {
        let limited = readers
            .get(&group.name)?
            .partitions
            .iter()
            .filter(is_limited);
        let worst = limited.max_by_key(|partition| partition.locks.time_at_limit)?;
        Some(describe_lock_limit(run, group, worst))
    });
    clauses.collect()
}

/// Says how long a share group waited for record locks in a partition, and which settings decide that.
fn describe_lock_limit(
    run: &RunDetails,
    group: &ShareGroupSpec,
    partition: &PartitionLag,
) -> String {
    const OF_GROUP: &str = "share.partition.max.record.locks";
    const OF_BROKERS: &str = "group.share.partition.max.record.locks";

    let rules = group.settings.rules;
    let limit = u64::from(group.settings.max_record_locks);
    let setting = if rules.has_setting(OF_GROUP) {
        OF_GROUP
    } else {
        OF_BROKERS
    };
    let waited = format!(
        "the share group {} waited for {} at the limit of {} in {} ({setting})",
        group.name,
        time(SimTime::ZERO + partition.locks.time_at_limit),
        human::counted(limit, "record lock"),
        run.log.layout.partitions[partition.index]
    );

    // If the locks suffice for a fetch of each member, an unfinished record must have held up the later ones.
    let partitions = run.spec.topics[group.topic].partitions.len() as u64;
    let members = u64::from(group.members).div_ceil(partitions);
    let largest_fetch = partition.locks.largest_fetch;
    if largest_fetch * members <= limit {
        return format!("{waited}, which counts from the oldest unfinished record");
    }

    let fetch_setting = if rules.fetch_has_record_limit() {
        "max.poll.records"
    } else {
        "max.partition.fetch.bytes"
    };
    format!(
        "{waited}, while a single fetch locked up to {} ({fetch_setting})",
        human::counted(largest_fetch, "record")
    )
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
    let Some(group) = share_group(run, name) else {
        return false;
    };

    let lock_ms = group.settings.record_lock_duration_ms.as_millis() as f64;
    run.summary.lag.groups.refused > 0
        && group
            .process_times
            .iter()
            .zip(&group.record_process_times)
            .any(|(per_poll, per_record)| {
                let processing_ms = ms(per_poll.as_nanos())
                    + ms(per_record.as_nanos()) * f64::from(group.max_records);
                processing_ms >= lock_ms
            })
}

/// Returns the likely reason why a share group never completed some records of a partition.
fn why_unprocessed(run: &RunDetails, group: &str, partition: &PartitionLag) -> &'static str {
    let spec = &run.spec;
    let topic_name = &run.log.layout.partitions[partition.index].topic;
    let has_retention = spec
        .topics
        .iter()
        .any(|topic| topic.name == *topic_name && topic.storage.retention.is_some());
    let deletes_by_hand = spec.faults.iter().map(|fault| &fault.effect).any(|effect| {
        matches!(
            effect,
            FaultEffect::Partition(_, PartitionAction::DeleteRecords)
        )
    });

    if !partition.has_deleted && outlasts_lock(run, group) {
        "the members processed records for longer than their lock (share.record.lock.duration.ms), \
         so the records were delivered again, up to the delivery limit"
    } else if !partition.has_deleted && spec.faults.is_empty() {
        "the unprocessed records had too many deliveries"
    } else if !partition.has_deleted {
        // A fault can also make the group skip records, and the run does not count the two cases apart.
        "the share group moved past some records without completing them"
    } else if has_retention && !deletes_by_hand {
        "the topic's retention deleted some records before the share group had processed them"
    } else {
        "records were deleted before the share group had processed them"
    }
}

/// Returns the formulas of one kind of reader, each with its counts over all those readers.
fn formulas(run: &RunDetails, kind: ReaderKind) -> Vec<(&Formula, LagCounts)> {
    let lag = &run.end_of_load().lag;
    // The first reader of this kind supplies only the list of formulas.
    let reader = lag.readers.values().find(|reader| reader.kind == kind);
    let all = reader.into_iter().flat_map(|reader| &reader.formulas);
    all.map(|(formula, _)| (formula, lag.formula_for(kind, formula.name())))
        .collect()
}

/// Returns the clauses that judge the formulas of each kind of reader.
pub(crate) fn answer(details: &Details) -> Vec<String> {
    details.clauses(|run| {
        let kinds = ReaderKind::ALL.into_iter();
        kinds
            .filter_map(|kind| compare_formulas(run, kind))
            .flatten()
            .collect()
    })
}

/// Compares the recommended formula with the user's own, or else with the one that it improves.
/// Returns `None` if the run has no reader of this kind.
fn compare_formulas(run: &RunDetails, kind: ReaderKind) -> Option<Vec<String>> {
    let all = formulas(run, kind);
    let (recommended, counts) = all.iter().find(|(formula, _)| formula.is_recommended())?;
    let mut others = all
        .iter()
        .filter(|(formula, _)| formula.is_own())
        .collect_vec();
    if others.is_empty() {
        others.extend(all.iter().find(|(formula, _)| !formula.is_recommended()));
    }

    let peak = run
        .end_of_load()
        .lag
        .readers
        .values()
        .filter(|reader| reader.kind == kind)
        .map(|reader| reader.backlog.records_max)
        .max()?;
    let peak = human::counted(peak, "record");

    let has_other_kind = run
        .end_of_load()
        .lag
        .readers
        .values()
        .any(|reader| reader.kind != kind);
    // A formula of the user can fit both kinds of reader.
    let subject = if has_other_kind {
        format!("for the {kind}, ")
    } else {
        String::new()
    };

    let name = recommended.name();
    let mut clauses = vec![
        format!(
            "{subject}the recommended formula is {name}: {}",
            recommended.text()
        ),
        format!(
            "with a backlog of up to {peak}, {name} {}",
            judged(counts, shows_wrong_time(run))
        ),
    ];
    for (formula, counts) in others {
        clauses.push(format!(
            "{subject}the formula {} {}",
            formula.name(),
            judged(counts, shows_wrong_time(run))
        ));
    }
    Some(clauses)
}

/// Returns a phrase such as `is off by up to 1,601, is wrong for 22.00 s and reaches 0 late`.
fn judged(counts: &LagCounts, has_wrong_time: bool) -> String {
    if counts.max.is_none() {
        return "never has a value".into();
    }

    let error = match counts.below_max.max(counts.above_max) {
        0 => "is exact".to_owned(),
        records => format!("is off by up to {}", count(records)),
    };
    let wrong = (has_wrong_time && !counts.wrong_time.is_zero())
        .then(|| format!("is wrong for {}", wrong_time(counts).text));
    let rise = (counts.rises.alone > 0).then(|| "rises while the backlog does not".to_owned());
    let end = match counts.drained {
        Drained::NotTested => None,
        Drained::Zero => Some("reaches 0".to_owned()),
        Drained::Late => Some("reaches 0 late".to_owned()),
        stays => Some(format!("{} without a backlog", reaches_zero(stays))),
    };
    human::listed(chain!([error], wrong, rise, end))
}

/// Shows the time in which the lag was wrong, or a dash if none was reported.
fn wrong_time(counts: &LagCounts) -> TableCell {
    let wrong_ms = counts.max.map(|_| ms(counts.wrong_time.as_nanos()));
    TableCell::number(wrong_ms, human::measured)
}

/// Whether a run shows the time with a wrong lag, which tells a user's formula from the recommended one.
/// The built-in formulas already differ in their errors.
fn shows_wrong_time(run: &RunDetails) -> bool {
    let readers = run.end_of_load().lag.readers.values();
    let mut formulas = readers.flat_map(|reader| &reader.formulas);
    !run.spec.lag.own_formulas.is_empty()
        && formulas.any(|(_, counts)| !counts.wrong_time.is_zero())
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

/// Says whether the reported lag rose by more than the new records.
/// It rose in `count` pairs of reports, and in `alone` of those the backlog did not.
fn monotone(rises: ExcessRises) -> &'static str {
    match rises {
        ExcessRises {
            is_tested: false, ..
        } => "not tested",
        ExcessRises { count: 0, .. } => "never rose (monotone)",
        ExcessRises { alone: 0, .. } => "rose, as did the backlog",
        _ => "rose, unlike the backlog",
    }
}

/// Says whether the reported lag was 0 after the backlog was gone.
fn reaches_zero(drained: Drained) -> String {
    match drained {
        Drained::NotTested => "not tested".into(),
        Drained::Zero => "yes".into(),
        Drained::Late => "late".into(),
        Drained::Unknown => "stays unknown".into(),
        Drained::Stays(lag) => format!("stays at {}", count(lag)),
    }
}

/// Returns the row of one formula in the table of [`comparison`].
fn formula_row(formula: &Formula, counts: &LagCounts, has_wrong_time: bool) -> [TableCell; 6] {
    let text = match formula {
        Formula::Mirror(MirrorFormula::Flushed) => formula.text().replace("lro", "flushed lro"),
        _ => formula.text().to_owned(),
    };
    [
        TableCell {
            subtext: formula.about().into(),
            ..formula.name().into()
        },
        text.into(),
        errors(counts).into(),
        if has_wrong_time {
            wrong_time(counts)
        } else {
            TableCell::default()
        },
        monotone(counts.rises).into(),
        reaches_zero(counts.drained).into(),
    ]
}

/// Tabulates the formulas of each kind of reader, and defines the terms.
pub(crate) fn comparison(results: &PlanResults, details: &Details) -> Vec<Block> {
    let titles = [
        "formula",
        "reported lag",
        "error",
        "wrong for",
        "beyond new records",
        "reaches 0",
    ];
    let wrong_run = details.runs.iter().find(|run| shows_wrong_time(run));

    let mut blocks = Vec::new();
    for kind in ReaderKind::ALL {
        let table = |is_wanted: fn(&Formula) -> bool| {
            details.table(titles, |run| {
                formulas(run, kind)
                    .into_iter()
                    .filter(|(formula, _)| is_wanted(formula))
                    .map(|(formula, counts)| formula_row(formula, &counts, wrong_run.is_some()))
                    .collect()
            })
        };
        let main = table(is_main);
        if has_rows(&main) {
            blocks.extend(main);
            let others = table(|formula| !is_main(formula));
            blocks.push(Block::collapsed("Other proposals", others));
            blocks.push(definition(results, kind.about_inputs()));
        }
    }

    let has_several_partitions = details
        .runs
        .iter()
        .flat_map(|run| run.end_of_load().lag.readers.values())
        .any(|reader| reader.partitions.len() > 1);
    if !blocks.is_empty() && has_several_partitions {
        blocks.push(Block::note(
            "A lag that does not reach 0 is given for the worst partition.",
        ));
    }

    if !blocks.is_empty() {
        blocks.extend([definition(results, BACKLOG), Block::note(ERROR)]);
        blocks.extend(wrong_run.map(|run| {
            let tolerance = human::counted(run.spec.lag.tolerance, "record");
            Block::Note(format!(
                "A lag is wrong while it is off by over {tolerance} (lag.tolerance)."
            ))
        }));
        blocks.extend([
            definition(
                results,
                "Even a correct formula has some error, because the backlog changes between two reports.",
            ),
            Block::verbose([Block::note(MONOTONE)]),
        ]);
    }
    blocks
}
