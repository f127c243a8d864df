//! The note for a run with very many sends. It says how to write the same load with fewer.
//!
//! A *send* is one arrival of records at a producer. Each send costs simulation time. For example, 100 sends per
//! second of 1,000 records carry the same bytes as 100,000 sends of one record.

use isrlab_sim::spec::{Arrivals, ClusterSpec};

use crate::file::{Producer, Rate, ScenarioFile};

/// A run with more sends than this gets the note. A lower limit would also warn about runs that are fast enough.
const SENDS_MAX: f64 = 50e6;
/// The suggested rate is at least this many sends per second, so that a producer still meets short faults.
const RATE_MIN: f64 = 5.0;
/// The producer's buffer must hold this many of the suggested sends, so that a few waiting ones do not fill it.
const BUFFERED_SENDS_MIN: u64 = 16;

/// Returns the note as a lower-case phrase, or `None` if the run of `spec` has few enough sends.
pub(crate) fn note(file: &ScenarioFile, spec: &ClusterSpec) -> Option<String> {
    let total: f64 = spec
        .producers
        .iter()
        .map(|producer| producer.arrivals.count_until(spec.end_of_load()))
        .sum();
    if total <= SENDS_MAX {
        return None;
    }

    let options: Vec<_> = file
        .producers
        .iter()
        .filter_map(|table| larger_sends(table, spec))
        .collect();
    let advice = if options.is_empty() {
        "give each producer more `records` at a lower rate, and a batch.size that holds them"
            .to_owned()
    } else {
        format!("add {}", options.join(" "))
    };

    Some(format!(
        "this run has up to {:.0} million sends, so it is slow; \
         fewer, larger sends carry the same bytes, but have other latencies: {advice}",
        total / 1e6
    ))
}

/// Returns the `--set` options that make the sends of a producer larger by a power of ten.
///
/// Returns `None` if the producer has no steady rate, does not batch, or cannot make its sends ten times larger.
fn larger_sends(table: &Producer, spec: &ClusterSpec) -> Option<String> {
    let (rate_key, rate) = match table.rate {
        Some(rate) => ("rate", rate),
        None => ("arrivals.rate", table.arrivals.as_ref()?.rate?),
    };

    // A table with `count` makes several producers. The first stands for all.
    let first_name = match table.count {
        Some(_) => format!("{}-0", table.name),
        None => table.name.clone(),
    };
    let producer = spec
        .producers
        .iter()
        .find(|producer| producer.name == first_name)?;
    let settings = &producer.settings;
    if settings.arrival_is_request || matches!(producer.arrivals, Arrivals::OnOff { .. }) {
        return None;
    }

    // A send must fit into one batch, and the buffer must hold several.
    let limits = spec.topics[producer.topic].batch_limits(&spec.replication);
    let batch_max = limits.max_message_bytes.min(limits.segment_bytes);
    let bytes_max = u64::from(settings.max_request_size.min(batch_max))
        .min(spec.replication.socket_request_max_bytes)
        .min(spec.replication.replica_fetch_max_bytes)
        .min(settings.buffer_memory / BUFFERED_SENDS_MIN);
    let header_bytes = u64::from(spec.profile.batch_header_bytes());

    let records = u64::from(producer.records_per_arrival);
    let bytes = records * u64::from(producer.record_bytes);
    let factor_by_size = bytes_max.saturating_sub(header_bytes) / bytes;
    let factor_by_rate = (rate.per_second(bytes) / RATE_MIN) as u64;
    let factor_max = factor_by_size.min(factor_by_rate);
    if factor_max < 10 {
        return None;
    }
    let factor = 10u64.pow(factor_max.ilog10());

    let set = format!("--set producer.{}", table.name);
    let mut options = format!("{set}.records={}", records * factor);
    // A rate in bytes already accounts for the size of a send.
    if let Rate::Events(per_second) = rate {
        options += &format!(" {set}.{rate_key}={}/s", per_second / factor as f64);
    }
    let batch_bytes = header_bytes + bytes * factor;
    if batch_bytes > settings.batch_size.into() {
        options += &format!(" {set}.batch.size={batch_bytes}");
    }
    Some(options)
}
