//! The bottleneck of a replay, the time until all replicas were in sync, and the effect on other topics.
//!
//! A *variant* is one profile with all its seeds. Of several seeds, the one with the slowest recovery is described.

use isrlab_sim::cluster::{Bottleneck, Forecast, LimitKind};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;
use serde_json::{Value, json};

use super::{finished, max, mean, names};
use crate::document::{Block, Cell, TableBuilder};
use crate::group::grouped;
use crate::human::{self, bytes, counted, duration, ms};
use crate::results::{CapacityRun, CellResult, Report};

/// Faster replication gets a warning. This is the capacity of a 10 Gbit/s network card.
const PLAUSIBLE_BYTES_PER_S: f64 = 1.25e9;
/// A larger catch-up gets a warning too, because a real one would compete with the clients for seconds.
const HARMLESS_BYTES: f64 = 1e9;
/// A consumer that catches up faster was hardly behind.
const BACKFILL_MS_MIN: f64 = 1_000.0;
/// The maximum number of topics that a finding names.
const NAMED_MAX: usize = 3;
/// The maximum number of bottlenecks of one variant in the table. JSON has all.
const ROWS_MAX: usize = 5;

fn time(time: SimDuration) -> String {
    let seconds = time.as_nanos() as f64 / 1e9;
    duration(if seconds < 10.0 {
        (seconds * 10.0).round() * 100.0
    } else {
        seconds.round() * 1e3
    })
}

/// Returns whether the variant has limits, or ran into those of its socket buffers.
pub fn applies(variant: &CellResult) -> bool {
    variant.has_limits || !variant.capacity.bottlenecks.is_empty()
}

/// Returns whether the verdict says when all replicas of the variant were in sync.
pub fn has_recovery_time(variant: &CellResult) -> bool {
    applies(variant)
        && variant
            .capacity
            .time_to_sync
            .is_some_and(|time| !time.is_zero())
}

fn variants(report: &Report) -> impl Iterator<Item = &CellResult> {
    finished(report).filter(|variant| applies(variant))
}

/// Returns the run with the slowest recovery.
fn worst(report: &Report) -> Option<&CapacityRun> {
    let runs = variants(report).map(|variant| &variant.capacity);
    runs.max_by_key(|run| (run.catch_up.forecast, run.time_to_sync))
}

/// Returns the clause of the headline about the longest bottleneck. Throttles alone are no problem.
pub fn full_resource(report: &Report) -> Option<String> {
    let all = || variants(report).flat_map(|variant| &variant.capacity.bottlenecks);
    all().find(|bottleneck| bottleneck.kind != LimitKind::Throttle)?;
    // Of equal ones, `min_by_key` returns the first.
    let longest = all().min_by_key(|bottleneck| std::cmp::Reverse(bottleneck.time));
    longest.map(describe)
}

/// Returns the clause of the headline about replicas that were still catching up at the end.
pub fn unfinished(report: &Report) -> Option<String> {
    Some(match worst(report)?.catch_up.forecast {
        Forecast::Done => return None,
        Forecast::Needs(more) => format!("replicas need about {} more to catch up", time(more)),
        Forecast::Unknown => "replicas were still catching up at the end".to_owned(),
        Forecast::Never => "replicas will never catch up at this rate".to_owned(),
    })
}

/// Returns the clause of the headline about a recovery that has finished in every run.
pub fn recovered(report: &Report) -> Option<String> {
    let times = variants(report).map(|variant| variant.capacity.time_to_sync);
    let longest = times.collect::<Option<Vec<_>>>()?.into_iter().max()?;
    (!longest.is_zero()).then(|| format!("all replicas were in sync after {}", time(longest)))
}

/// Returns the clause of the headline about a load that the cluster cannot carry.
pub fn overload(report: &Report) -> Option<String> {
    let variant = variants(report).find(|variant| variant.capacity.is_overloaded)?;
    let appended = mean(variant, "bytes_appended_per_s");
    // This assumes that the waiting records are as large as the appended ones.
    let offered = appended * mean(variant, "records_offered") / mean(variant, "records_appended");
    let rates = (appended > 0.0).then(|| {
        format!(
            " (about {}/s offered, {}/s appended)",
            bytes(offered),
            bytes(appended)
        )
    });
    Some(format!(
        "the cluster cannot keep up{}",
        rates.unwrap_or_default()
    ))
}

/// Returns a clause about consumers that start behind, and whether they caught up in every run.
pub fn backfill(variant: &CellResult) -> Option<(String, bool)> {
    let caught_up = variant.metric("consumer_caught_up_ms");
    if !variant.has_backfill {
        return None;
    } else if caught_up.count() < variant.runs_finished {
        return Some(("a consumer had not caught up at the end".to_owned(), false));
    }
    let longest = caught_up.max().filter(|&ms| ms >= BACKFILL_MS_MIN)?;
    let longest = time(SimDuration::from_millis(longest as u64));
    Some((
        format!("consumers caught up within {longest} of their start"),
        true,
    ))
}

/// Returns the clause of the headline about the first [`backfill`] with this outcome.
pub fn backfilled(report: &Report, has_caught_up: bool) -> Option<String> {
    let mut all = finished(report).filter_map(backfill);
    all.find_map(|(clause, outcome)| (outcome == has_caught_up).then_some(clause))
}

fn describe(bottleneck: &Bottleneck) -> String {
    let verb = match bottleneck.kind {
        LimitKind::Throttle => "held back replication",
        LimitKind::Disk => "was saturated",
        _ => "was full",
    };
    format!("{} {verb} for {}", bottleneck.name, time(bottleneck.time))
}

/// Returns a clause for the worst bottleneck of each kind.
pub fn bottlenecks(variant: &CellResult) -> Vec<String> {
    let by_kind = grouped(variant.capacity.bottlenecks.iter().map(|it| (it.kind, it)));
    let clause = |(kind, all): (LimitKind, Vec<&Bottleneck>)| {
        let setting = all[0].setting.as_ref().map(|name| match kind {
            LimitKind::Throttle => format!("`{name}`"),
            _ => format!("raise `{name}`"),
        });
        let others = (all.len() > 1).then(|| format!("{} more like it", all.len() - 1));
        match setting.into_iter().chain(others).join("; ").as_str() {
            "" => describe(all[0]),
            notes => format!("{} ({notes})", describe(all[0])),
        }
    };
    let mut clauses = by_kind.into_iter().map(clause).collect_vec();
    let peak = variant.metric("utilisation_percent_max").max();
    if let Some(percent) = peak.filter(|&percent| clauses.is_empty() && percent > 0.0) {
        clauses.push(format!("no bottleneck (peak utilisation {percent} %)"));
    }
    clauses
}

/// Returns clauses about the time until all replicas were in sync, and about the latency of clients.
pub fn recovery(variant: &CellResult) -> Vec<String> {
    if !applies(variant) {
        return Vec::new();
    }
    let (run, mut clauses) = (&variant.capacity, Vec::new());
    let (catch_up, growth) = (&run.catch_up, run.catch_up.growth_bytes_per_s);
    let behind = format!(
        "{} {} behind at the end",
        human::plural(catch_up.replicas, "replica was", "replicas were"),
        bytes(catch_up.bytes as f64)
    );
    let rate = bytes(growth.unsigned_abs() as f64);
    let outcome = match catch_up.forecast {
        Forecast::Done => (run.time_to_sync.filter(|time| !time.is_zero()))
            .zip(run.first_out_of_sync)
            .map(|(after, since)| {
                format!(
                    "all replicas were in sync {} after the first was out of sync, at {}",
                    time(after),
                    human::time(ms(since.as_nanos()))
                )
            }),
        Forecast::Needs(more) => Some(format!(
            "{behind}; that falls by {rate}/s, and will be gone in about {}",
            time(more)
        )),
        Forecast::Unknown => Some(format!(
            "{behind}; a longer --duration shows how long they need"
        )),
        Forecast::Never if growth > 0 => Some(format!(
            "{behind}; that grows by {rate}/s, so they will never be in sync"
        )),
        Forecast::Never => Some(format!(
            "{behind}; that does not fall, so they will never be in sync"
        )),
    };
    clauses.extend(outcome.map(|clause| match variant.runs_finished {
        1 => clause,
        _ => format!("in the slowest run (seed {}) {clause}", run.seed),
    }));
    if !run.bystanders.is_empty() {
        let more = run.bystanders.len().saturating_sub(NAMED_MAX);
        let topics = run.bystanders.iter().take(NAMED_MAX).cloned();
        clauses.push(format!(
            "writes to {} waited for up to {}, although no replica there left an ISR or moved",
            human::listed(topics.chain((more > 0).then(|| counted(more, "more topic")))),
            time(run.bystander_wait)
        ));
    }
    if max(variant, "records_delayed") == 0.0 && max(variant, "requests_acked") > 0.0 {
        let [p99, longest] = ["produce_latency_p99_ms", "produce_wait_ms_max"]
            .map(|metric| duration(max(variant, metric)));
        clauses.push(format!(
            "99 % of the writes took at most {p99}, and the slowest {longest}"
        ));
    }
    clauses
}

/// Warns if machines without limits copied or store much data.
pub fn warning(report: &Report) -> Option<String> {
    let unlimited = || finished(report).filter(|variant| !variant.has_shared_limits);
    let largest = |metric| {
        unlimited()
            .map(|variant| max(variant, metric))
            .fold(0.0, f64::max)
    };
    let stored = unlimited().map(|variant| variant.stored_bytes).max()? as f64;
    let (rate, backlog) = (
        largest("replicated_bytes_per_s_max"),
        largest("catch_up_bytes_max"),
    );
    let fact = if rate > PLAUSIBLE_BYTES_PER_S {
        format!("a broker copied {} in one second", bytes(rate))
    } else if backlog > HARMLESS_BYTES {
        format!("replicas had {} to catch up", bytes(backlog))
    } else if stored > HARMLESS_BYTES {
        format!("the topics store {}", bytes(stored))
    } else {
        return None;
    };
    Some(format!(
        "Warning: {fact}. Disks and network cards have no limits here, so real replicas can take longer and \
         slow down clients. Set `network.bandwidth` and `disk.throughput` under [machine]."
    ))
}

/// Tabulates the worst bottlenecks, if the findings cannot name them all.
pub fn table(report: &Report) -> Vec<Block> {
    let all = variants(report).map(|variant| (&variant.capacity.bottlenecks, variant));
    let groups = grouped(all.filter(|(all, _)| !all.iter().map(|it| it.kind).all_unique()));
    let blocks = groups.into_iter().flat_map(|(bottlenecks, variants)| {
        let table = TableBuilder::new("Bottlenecks", bottlenecks.iter().take(ROWS_MAX))
            .text(
                &format!("bottleneck under {}", names(&variants)),
                |bottleneck| bottleneck.name.clone(),
            )
            .number("time", |bottleneck| {
                Cell::number(Some(ms(bottleneck.time.as_nanos())), |_| {
                    time(bottleneck.time)
                })
            })
            .build();
        let more = bottlenecks.len().saturating_sub(ROWS_MAX);
        let note = (more > 0).then(|| Block::Note(format!("--format json lists {more} more.")));
        [table].into_iter().chain(note)
    });
    blocks.collect()
}

pub fn data(variant: &CellResult) -> Value {
    let CapacityRun { catch_up, .. } = &variant.capacity;
    let (run, millis) = (&variant.capacity, |time: SimDuration| ms(time.as_nanos()));
    let (forecast, needs) = match catch_up.forecast {
        Forecast::Done => ("done", None),
        Forecast::Needs(more) => ("falls", Some(millis(more))),
        Forecast::Unknown => ("unknown", None),
        Forecast::Never => ("never", None),
    };
    let bottlenecks = run
        .bottlenecks
        .iter()
        .map(|it| json!({ "name": it.name, "limit_ms": millis(it.time), "setting": it.setting }));
    json!({
        "seed": run.seed,
        "bottlenecks": bottlenecks.collect_vec(),
        "recovery_ms": run.time_to_sync.map(millis),
        "catch_up": {
            "replicas": catch_up.replicas, "bytes": catch_up.bytes, "growth_bytes_per_s": catch_up.growth_bytes_per_s,
            "forecast": forecast, "needs_ms": needs,
        },
        "other_topics_delayed": run.bystanders,
        "other_topics_wait_ms_max": millis(run.bystander_wait),
    })
}
