//! The tables of one run. Rows are written as their events arrive, so no limit cuts them short.
//!
//! Each struct is one row of the CSV file that its `rename` names. The doc comments of these structs and their fields
//! become `docs/reference/output.md`. Related fields repeat a comment to share one entry there.
//!
//! [`write_event`] writes rows during the run, and [`write_end`] adds those that need the whole run.

use isrlab_protocol::TimeMs;
use isrlab_protocol::timestamp::{NO_TIMESTAMP, RecordFault};
use isrlab_runner::{Cell, RunError};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Change, Event, PartitionIndex, TimestampCheck};
use isrlab_sim::history::LatencyDistribution;
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use super::events::{EventRow, text};
use super::format::{Digits, MillisCell, Place, TableDefinition, as_optional_text, as_text};
use super::waits::{WaitRow, wait_rows};
use crate::run_log::{Impact, RunDetails};

/// Returns the definitions of a run's tables. Some exist only if the cluster has a feature, such as a mirror.
///
/// `any_cluster` gets the test for a feature, and returns whether any cluster of the plan passes it.
pub(crate) fn tables(
    any_cluster: impl Fn(fn(&ClusterSpec) -> bool) -> bool,
) -> Vec<TableDefinition> {
    let mut tables = vec![
        TableDefinition::of::<OverviewRow>(),
        TableDefinition::of::<IncidentRow>(),
        EventRow::table(),
        TableDefinition::of::<WaitRow<'_>>(),
        TableDefinition::of::<IsrRow<'_>>(),
        TableDefinition::of::<TimelineRow<'_>>(),
        TableDefinition::of::<LatencyRow>(),
    ];

    if any_cluster(|spec| spec.topics.iter().any(|topic| topic.timestamps.is_some())) {
        tables.push(TableDefinition::of::<TimestampRow<'_>>());
    }
    if any_cluster(|spec| !spec.lag.mirrors.is_empty() || !spec.lag.share_groups.is_empty()) {
        tables.push(TableDefinition::of::<LagRow<'_>>());
    }
    if any_cluster(ClusterSpec::has_shared_limits) {
        tables.push(TableDefinition::of::<UtilisationRow>());
    }
    tables
}

/// One row is the whole cluster in one interval, dated by its start.
/// If the run needs time to [settle](verdicts.md#runs-settle), the last row begins at `duration` and covers all of that time.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "overview")]
struct OverviewRow {
    /// Virtual time at which the interval begins.
    time_ms: MillisCell,
    /// The length of the interval.
    length_ms: MillisCell,
    /// The [metrics](#metrics), within the interval.
    records_offered: u64,
    /// The [metrics](#metrics), within the interval.
    records_acked: u64,
    /// The [metrics](#metrics), within the interval.
    records_failed: u64,
    /// Acknowledged records, at the time of the election or fault that lost them.
    records_lost: u64,
    /// The [metrics](#metrics), within the interval.
    records_read: u64,
    /// Waits of the records offered in the interval.
    produce_wait_mean_ms: Option<MillisCell>,
    /// Waits of the records offered in the interval.
    produce_wait_max_ms: Option<MillisCell>,
    /// Offered records that still wait at the end. If any do, both waits are lower bounds.
    records_pending: u64,
    /// The highest number of such partitions.
    under_replicated_partitions: u32,
    /// The highest number of such partitions.
    offline_partitions: u32,
    /// The highest number of such partitions.
    unavailable_partitions: u32,
}

/// One row is a period with waits, failures, losses or elections, which ends after 10 quiet
/// seconds.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "incidents")]
struct IncidentRow {
    /// Its start and end.
    from_ms: MillisCell,
    /// Its start and end.
    until_ms: MillisCell,
    /// The brokers that stopped, paused or were fenced.
    brokers: String,
    /// Number of partitions that it affected.
    partitions: usize,
    /// The longest outage of a partition.
    unavailable_max_ms: MillisCell,
    /// The longest wait of a record; 0 if none waited for more than a second.
    produce_wait_max_ms: MillisCell,
    /// Why records waited: the faults, the causes in `waits.csv` from the longest to the shortest, and a timer that ran for most of a wait. After `event limit reached`, later events may be missing.
    reasons: String,
    /// Failed attempts to send a batch to these partitions.
    produce_errors: u64,
    /// Kafka's names for these errors.
    produce_error_names: String,
    /// The [metrics](#metrics), within the period.
    records_lost: u64,
    /// The causes of the losses.
    loss_causes: String,
    /// The [metrics](#metrics), within the period.
    records_duplicated: u64,
}

/// One row is one replica that left an ISR or joined it. A leader elected from outside appears only
/// in `new_isr`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "isr_changes")]
pub(crate) struct IsrRow<'a> {
    /// Virtual time of the change.
    time_ms: Option<MillisCell>,
    #[schemars(flatten)]
    place: Place<'a>,
    /// `shrink` or `expand`.
    change: String,
    /// Its broker id.
    #[schemars(with = "i64")]
    replica: String,
    /// The ISR before and after.
    old_isr: String,
    /// The ISR before and after.
    new_isr: String,
    /// `lag-time`, `lag-messages`, your `rule`, a `fetch`, or the `controller`.
    cause: String,
    /// The leader's log end offset.
    #[schemars(with = "i64")]
    leo: String,
    /// The high watermark after the change. At an election, this and `leo` are those of the old leader.
    #[schemars(with = "i64")]
    hw: String,
    /// The replica's log end offset as the leader knows it.
    #[schemars(with = "i64")]
    replica_leo: String,
    /// Time since the replica was last caught up, or under `max-messages` last fetched.
    #[schemars(with = "i64")]
    since_caught_up_ms: String,
    /// `leader`, or what the controller did, such as `fence`.
    by: String,
    /// Always `confirmed` in a simulation. `isrlab logs` has [other values](limits.md#logs).
    status: &'a str,
}

/// One row is one replica of one partition, the leader included, every `sample.every`. Samples miss short removals from the ISR.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "timeline")]
struct TimelineRow<'a> {
    /// Virtual time of the sample. Events at exactly that time come after it.
    #[schemars(with = "MillisCell")]
    time_ms: &'a str,
    #[schemars(flatten)]
    place: Place<'a>,
    /// The leader's broker id; −1 if there is none.
    leader: i32,
    /// The leader's log end offset.
    leo: i64,
    /// The leader's high watermark.
    hw: i64,
    /// Number of ISR members, the leader included.
    isr_size: usize,
    /// The replica's broker id.
    replica: i32,
    /// The end offset of the replica's own log.
    replica_leo: i64,
    /// The replica's log end offset as the leader knows it.
    replica_known_leo: Option<i64>,
    /// Records that the leader has, or had when it stopped leading, and the follower does not.
    lag_messages: i64,
    /// Time since the replica was last caught up, as the leader knows it.
    lag_ms: Option<i64>,
    /// Whether the replica is in the ISR.
    in_isr: bool,
}

/// One row counts the records with the same produce latency: the time from `send` to the acknowledgement.
/// Rows are in ascending order. Records that were never acknowledged come last, and have no latency.
/// The table adds up all producers, and leaves out mirrors.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "latency")]
struct LatencyRow {
    /// `acknowledged`, even if the records were lost later; `failed`; or still `pending` when the run ended.
    delivery: &'static str,
    /// The latency, rounded up by at most 0.1 %.
    latency_ms: Option<MillisCell>,
    /// The number of records.
    records: u64,
    /// The fraction of all records that were acknowledged within `latency_ms`.
    /// It ends below 1 if some never were. The percentiles in `summary.csv` then differ from it, because they count a long wait for an error as a latency.
    cumulative_fraction: Option<Digits>,
}

/// One row is one record of a batch whose timestamps a leader checked. Clocks and timestamps are
/// milliseconds since 1970.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "timestamps")]
struct TimestampRow<'a> {
    /// Virtual time at which the leader handled the batch.
    time_ms: MillisCell,
    #[schemars(flatten)]
    place: Place<'a>,
    /// The record's offset.
    offset: Option<i64>,
    /// The topic's timestamp rules, `message.timestamp.type` and limits.
    policy: &'a str,
    /// When the record was created, by a correct clock.
    created_ms: i64,
    /// The time on the leader's clock.
    broker_clock_ms: i64,
    /// The timestamp that the producer sent.
    sent_ms: Option<i64>,
    /// The timestamp that a consumer reads.
    stored_ms: Option<i64>,
    /// The timestamp of the stored batch itself, or -1. It is in the wrapper of compressed records, and from Kafka 0.11 on in every batch's header.
    wrapper_ms: Option<i64>,
    /// A batch is `appended` or `rejected` as a whole.
    outcome: &'a str,
    /// Kafka's name for the error in the response.
    error: Option<&'a str>,
    /// Why this record is invalid: `out-of-range`, `marked-log-append-time` or `negative`.
    fault: Option<&'a str>,
}

/// One row is the lag of one mirror or share group by one formula, in one partition or in
/// total, every `sample.every`. Large clusters sample partitions less often.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "lag")]
struct LagRow<'a> {
    /// Virtual time of the sample.
    time_ms: MillisCell,
    /// The topic. Empty for the sum of several partitions.
    #[serde(serialize_with = "as_optional_text")]
    topic: Option<&'a str>,
    /// The partition of the topic, from 0. Empty for a sum.
    partition: Option<usize>,
    /// Whether the row covers all partitions that the mirror or share group reads.
    is_total: bool,
    /// The mirror or share group that reads the partition.
    #[serde(serialize_with = "as_text")]
    actor: &'a str,
    /// The formula that computes the lag.
    #[serde(serialize_with = "as_text")]
    formula: &'a str,
    /// The reported lag. A sum omits the unknown ones.
    reported_records: Option<i64>,
    /// Records left to process, or to process again.
    backlog_records: i64,
    /// The reported lag minus the backlog.
    error_records: Option<i64>,
    /// Ages of the end offset and of the progress that the formula uses.
    end_age_ms: Option<i64>,
    /// Ages of the end offset and of the progress that the formula uses.
    progress_age_ms: Option<i64>,
    /// Records copied, accepted or rejected since time 0.
    processed_records: u64,
    /// The [inputs](scenarios.md#expressions) of the reported lag; empty for a sum. For `flushed`, `lro` is the flushed offset.
    end_offset: Option<i64>,
    /// The [inputs](scenarios.md#expressions) of the reported lag; empty for a sum. For `flushed`, `lro` is the flushed offset.
    lro: Option<i64>,
    /// The [inputs](scenarios.md#expressions) of the reported lag; empty for a sum. For `flushed`, `lro` is the flushed offset.
    start_offset: Option<i64>,
    /// The [inputs](scenarios.md#expressions) of the reported lag; empty for a sum. For `flushed`, `lro` is the flushed offset.
    delivery_complete_count: Option<i64>,
    /// The [inputs](scenarios.md#expressions) of the reported lag; empty for a sum. For `flushed`, `lro` is the flushed offset.
    log_start_offset: Option<i64>,
}

/// One row is one network card, disk or link between racks since the previous sample.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "utilisation")]
struct UtilisationRow {
    /// Virtual time of the sample.
    time_ms: MillisCell,
    /// Its name.
    #[serde(serialize_with = "as_text")]
    resource: String,
    /// Mean rate since the previous sample.
    used_bytes_per_s: u64,
    /// The current limit.
    capacity_bytes_per_s: Option<u64>,
    /// The part of the capacity that was used, from 0 to 1.
    used_share: Digits,
}

/// A destination for rows, such as the files of one run.
pub(crate) trait Rows {
    /// Adds a row to the table of its type. Fails if that table cannot be written.
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError>;
}

/// Returns the topic and the number of a partition.
#[inline]
fn place_of(cell: &Cell, index: PartitionIndex) -> Place<'_> {
    let name = &cell.layout.partitions[index];
    Place {
        topic: &name.topic,
        partition: name.number,
    }
}

/// Writes the rows of one event in a run of `cell`. An event that no table has is ignored.
pub(crate) fn write_event(
    rows: &mut impl Rows,
    cell: &Cell,
    at: SimTime,
    event: &Event<'_>,
) -> Result<(), RunError> {
    let time_ms = MillisCell(at.as_nanos());
    let place = |index: PartitionIndex| place_of(cell, index);
    let known = |offset: i64| (offset >= 0).then_some(offset);

    match event {
        Event::Change(change) => write_simulated_change(rows, cell, time_ms, change),
        Event::Sample(sample) => {
            // The rows of all replicas share the time, so it is formatted only once.
            let time_ms = &time_ms.to_string();
            sample
                .replicas
                .iter()
                .filter(|replica| replica.is_assigned)
                .try_for_each(|replica| {
                    rows.push(TimelineRow {
                        time_ms,
                        place: place(sample.partition),
                        leader: sample.leader,
                        leo: sample.leo,
                        hw: sample.high_watermark,
                        isr_size: sample.isr_size,
                        replica: replica.broker,
                        replica_leo: replica.leo,
                        replica_known_leo: known(replica.known_leo),
                        lag_messages: replica.lag_messages,
                        lag_ms: replica.lag_ms.map(TimeMs::as_millis),
                        in_isr: replica.in_isr,
                    })
                })
        }
        Event::Lag(lag) => rows.push(LagRow {
            time_ms,
            topic: lag.partition.map(|index| place(index).topic),
            partition: lag.partition.map(|index| place(index).partition),
            is_total: lag.is_total,
            actor: lag.actor,
            formula: lag.formula.name(),
            reported_records: lag.reported,
            backlog_records: lag.backlog,
            error_records: lag.error(),
            end_age_ms: lag.end_age_ms.map(TimeMs::as_millis),
            progress_age_ms: lag.progress_age_ms.map(TimeMs::as_millis),
            processed_records: lag.processed,
            end_offset: lag.inputs.end_offset,
            lro: lag.inputs.lro,
            start_offset: lag.inputs.start_offset,
            delivery_complete_count: lag.inputs.delivery_complete_count,
            log_start_offset: lag.inputs.log_start_offset,
        }),
        Event::Utilisation(used) => rows.push(UtilisationRow {
            time_ms,
            resource: used.resource.to_string(),
            used_bytes_per_s: used.bytes_per_s.round() as u64,
            capacity_bytes_per_s: used.capacity,
            used_share: Digits(used.share),
        }),
        Event::Timestamps(check) => write_timestamps(rows, time_ms, place(check.partition), check),
        _ => Ok(()),
    }
}

/// Serialises a change and writes its rows. Names replace the indexes of its fault and its partition.
fn write_simulated_change(
    rows: &mut impl Rows,
    cell: &Cell,
    time_ms: MillisCell,
    change: &Change,
) -> Result<(), RunError> {
    // A change is serialised as an object with one entry: `{ name: fields }`.
    for (name, fields) in json!(change).as_object_mut().into_iter().flatten() {
        if let Some(fault) = fields["fault"].as_u64() {
            fields["fault"] = json!(cell.spec.faults[fault as usize].name);
        }
        let place = fields["partition"]
            .as_u64()
            .map(|index| place_of(cell, PartitionIndex(index as u32)));
        write_change(rows, Some(time_ms), place, name, fields)?;
    }
    Ok(())
}

/// Writes the rows of a serialised `Change`. Missing fields stay empty. Only real logs have a `status`.
pub(crate) fn write_change(
    rows: &mut impl Rows,
    time_ms: Option<MillisCell>,
    place: Option<Place<'_>>,
    name: &str,
    fields: &Value,
) -> Result<(), RunError> {
    // `events.csv` has only the changes that took effect.
    let status = fields["status"].as_str().unwrap_or("confirmed");
    if matches!(status, "confirmed" | "written" | "implied") {
        rows.push(EventRow::new(time_ms, place, name, fields))?;
    }

    // A change of an ISR also gets a row in `isr_changes.csv` for each replica that left or joined.
    if name != "isr" {
        return Ok(());
    }
    let Some(place) = place else {
        return Ok(());
    };
    fields["replicas"]
        .as_array()
        .into_iter()
        .flatten()
        .try_for_each(|replica| {
            rows.push(IsrRow {
                time_ms,
                place,
                change: text(&fields["kind"]),
                replica: text(&replica["broker"]),
                old_isr: text(&fields["old_isr"]),
                new_isr: text(&fields["new_isr"]),
                cause: text(&replica["cause"]),
                leo: text(&fields["leo"]),
                hw: text(&fields["hw"]),
                replica_leo: text(&replica["known_leo"]),
                since_caught_up_ms: text(&replica["since_caught_up_ms"]),
                by: text(&fields["by"]),
                status,
            })
        })
}

/// Writes a row for each record of a batch whose timestamps a leader has checked.
fn write_timestamps(
    rows: &mut impl Rows,
    time_ms: MillisCell,
    place: Place<'_>,
    check: &TimestampCheck<'_>,
) -> Result<(), RunError> {
    let stored = check.outcome.ok();
    let error = check.outcome.err();
    let outcome = if stored.is_some() {
        "appended"
    } else {
        "rejected"
    };
    let policy = &check.policy.to_string();
    let if_set = |timestamp: TimeMs| (timestamp != NO_TIMESTAMP).then_some(timestamp.as_millis());

    for (index, record) in check.batch.records.iter().enumerate() {
        let invalid =
            error.and_then(|error| error.records.iter().find(|invalid| invalid.index == index));
        rows.push(TimestampRow {
            time_ms,
            place,
            offset: stored.map(|stored| stored.base_offset + index as i64),
            policy,
            created_ms: check.created[index].as_millis(),
            broker_clock_ms: check.broker_clock.as_millis(),
            sent_ms: if_set(record.timestamp),
            stored_ms: stored.and_then(|stored| if_set(stored.timestamp(record))),
            wrapper_ms: stored.and_then(|stored| Some(stored.header?.max_timestamp.as_millis())),
            outcome,
            error: error.map(|error| error.produce_error().name()),
            fault: invalid.map(|invalid| match invalid.fault {
                RecordFault::OutOfRange => "out-of-range",
                RecordFault::MarkedLogAppendTime => "marked-log-append-time",
                RecordFault::Negative => "negative",
            }),
        })?;
    }
    Ok(())
}

/// Writes the distribution of produce latencies, and then the records that have no latency.
fn write_latencies(rows: &mut impl Rows, latencies: &LatencyDistribution) -> Result<(), RunError> {
    for step in latencies.steps() {
        rows.push(LatencyRow {
            delivery: "acknowledged",
            latency_ms: Some(MillisCell(step.latency_ns)),
            records: step.records,
            cumulative_fraction: Some(Digits(step.cumulative_fraction)),
        })?;
    }

    for (delivery, records) in [("failed", latencies.failed), ("pending", latencies.pending)] {
        if records > 0 {
            rows.push(LatencyRow {
                delivery,
                latency_ms: None,
                records,
                cumulative_fraction: None,
            })?;
        }
    }
    Ok(())
}

/// Writes the rows that need the whole run.
pub(crate) fn write_end(rows: &mut impl Rows, run: &RunDetails) -> Result<(), RunError> {
    write_latencies(rows, &run.summary.history.latency_distribution)?;
    write_overview(rows, run)?;
    wait_rows(&run.waits).try_for_each(|row| rows.push(row))?;
    write_incidents(rows, run)
}

/// Writes a row for each interval of the run, and one for any time in which it settled.
fn write_overview(rows: &mut impl Rows, run: &RunDetails) -> Result<(), RunError> {
    let overview = &run.summary.history.overview;
    for (time, interval) in overview.iter().chain(overview.settling()) {
        rows.push(OverviewRow {
            time_ms: MillisCell(time.start),
            length_ms: MillisCell(time.end - time.start),
            records_offered: interval.offered,
            records_acked: interval.acknowledged,
            records_failed: interval.failed,
            records_lost: interval.lost,
            records_read: interval.read,
            produce_wait_mean_ms: interval.wait_mean().map(|wait| MillisCell(wait.as_nanos())),
            // Without a mean no wait was measured, so there is no maximum either.
            produce_wait_max_ms: interval
                .wait_mean()
                .map(|_| MillisCell(interval.wait_max.as_nanos())),
            records_pending: interval.pending,
            under_replicated_partitions: interval.partitions.under_replicated,
            offline_partitions: interval.partitions.offline,
            unavailable_partitions: interval.unavailable,
        })?;
    }
    Ok(())
}

/// Writes a row for each incident, with the sum of its episodes.
fn write_incidents(rows: &mut impl Rows, run: &RunDetails) -> Result<(), RunError> {
    run.incidents.iter().try_for_each(|incident| {
        let impact = Impact::of(&incident.episodes);
        let brokers = incident.events.iter().map(|event| event.broker);
        let partitions = incident.episodes.iter().map(|episode| &episode.partition);

        rows.push(IncidentRow {
            from_ms: MillisCell(impact.time.start),
            until_ms: MillisCell(impact.time.end),
            brokers: brokers.sorted().dedup().join(";"),
            partitions: partitions.unique().count(),
            unavailable_max_ms: MillisCell(impact.unavailable_ns),
            produce_wait_max_ms: MillisCell(impact.wait_ns),
            reasons: impact.reasons().join(";"),
            produce_errors: impact.errors.values().sum(),
            produce_error_names: impact.errors.keys().join(";"),
            records_lost: impact.lost.values().sum(),
            loss_causes: impact.lost.keys().join(";"),
            records_duplicated: impact.duplicated,
        })
    })
}
