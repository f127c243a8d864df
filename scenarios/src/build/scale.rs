//! The coarse load (`load.scale`): several arrivals of a producer become one, with all their records.
//!
//! Only the producers' specifications change, so the run takes the same code paths. The bytes per
//! second stay the same, and no request is larger than one that the exact producer could send.

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{Arrivals, ClusterSpec, Partitioner, ProducerSpec, TimerPhases};

use crate::file::LoadScale;

/// `auto` leaves a run with up to this many arrivals exact.
const EXACT_ARRIVALS_MAX: f64 = 50e6;
/// The number of arrivals that `auto` aims at in a longer run.
const COARSE_ARRIVALS: f64 = 2e6;
/// A producer does not collect records for longer than this, so it notices faults in time.
const GAP_MAX: SimDuration = SimDuration::from_secs(1);
/// A burst, or the whole life of a producer, has a whole number of arrivals. With fewer than this,
/// the number of records would change by more than 2 %.
const ARRIVALS_MIN: u64 = 50;

/// Makes the load of `spec` coarser, as far as `scale` and the limits of each producer allow.
pub(super) fn apply(scale: Option<LoadScale>, spec: &mut ClusterSpec) {
    let wanted = match scale {
        Some(LoadScale::Factor(factor)) => factor,
        Some(LoadScale::Auto) | None => automatic_factor(spec),
    };
    if wanted == 1 {
        return;
    }
    let count = spec.producers.len() as u64;
    for index in 0..spec.producers.len() {
        let factor = factor_of(&spec.producers[index], wanted, spec);
        if factor > 1 {
            let producer = &mut spec.producers[index];
            merge_arrivals(producer, factor);
            // Producers would otherwise send their large requests at the same time. Random phases
            // already shift clones.
            if !(producer.is_clone && spec.timer_phases == TimerPhases::Random)
                && let Arrivals::Constant {
                    first, interval, ..
                } = &mut producer.arrivals
            {
                *first += *interval / count * index as u64;
            }
        }
    }
}

fn automatic_factor(spec: &ClusterSpec) -> u32 {
    let estimate = |producer: &ProducerSpec| {
        let (gap, length) = pace(&producer.arrivals, spec)?;
        Some(length.as_nanos() as f64 / gap.as_nanos() as f64)
    };
    let arrivals: f64 = spec.producers.iter().filter_map(estimate).sum();
    if arrivals > EXACT_ARRIVALS_MAX {
        (arrivals / COARSE_ARRIVALS).ceil() as u32
    } else {
        1
    }
}

/// Returns the mean time between two arrivals at the highest rate, and for how long arrivals come.
/// Returns `None` for recorded arrivals.
fn pace(arrivals: &Arrivals, spec: &ClusterSpec) -> Option<(SimDuration, SimDuration)> {
    let (gap, start, until) = match *arrivals {
        Arrivals::Constant {
            first,
            interval,
            until,
        } => (interval, first, until),
        Arrivals::OnOff {
            interval, until, ..
        } => (interval, SimTime::ZERO, until),
        Arrivals::Poisson { start, mean, until }
        | Arrivals::Paused {
            start, mean, until, ..
        } => (mean, start, until),
        Arrivals::Ramp {
            start,
            from_per_s,
            to_per_s,
            until,
            ..
        } => {
            let nanos = (1e9 / from_per_s.max(to_per_s)).ceil() as u64;
            (SimDuration::from_nanos(nanos), start, until)
        }
        Arrivals::Recorded { .. } => return None,
    };
    let end = until.unwrap_or(SimTime::MAX).min(spec.end_of_load());
    Some((gap, end.max(start) - start))
}

/// Returns how many arrivals of a producer can become one: at most `wanted`, and at least 1.
fn factor_of(producer: &ProducerSpec, wanted: u32, spec: &ClusterSpec) -> u32 {
    let settings = &producer.settings;
    let Some((gap, length)) =
        pace(&producer.arrivals, spec).filter(|_| !settings.arrival_is_request)
    else {
        return 1;
    };
    let burst = match producer.arrivals {
        Arrivals::OnOff { on, .. } => on.min(length),
        _ => length,
    };
    let gap_max = GAP_MAX.min(burst / ARRIVALS_MIN);
    // A broker completes one request of a connection in each round of replication. A larger request
    // than the exact producer's would raise the throughput of the connection.
    let batches_per_request = match producer.partitioner {
        Partitioner::Partition(_) => 1,
        _ if settings.rules.is_librdkafka => 1,
        _ => spec.topics[producer.topic]
            .partitions
            .len()
            .div_ceil(spec.brokers.len()),
    };
    let fetch_bytes = spec.replication.replica_fetch_max_bytes;
    let [message, segment] = spec.topics[producer.topic].batch_limits(&spec.replication);
    let bytes_max = (u64::from(settings.batch_size) * batches_per_request as u64)
        .min(settings.max_request_size.min(message).min(segment).into())
        .min(spec.replication.socket_request_max_bytes)
        .min(settings.buffer_memory / 16)
        .min(fetch_bytes);
    let arrival_bytes = u64::from(producer.records_per_arrival) * u64::from(producer.record_bytes);
    let limit = u64::from(wanted)
        .min(bytes_max / arrival_bytes)
        .min(gap_max.as_nanos() / gap.as_nanos())
        .max(1);
    // A follower drops the incomplete batch at the end of a fetch, so the batches must nearly fill it.
    let per_fetch = fetch_bytes / arrival_bytes;
    if per_fetch % limit <= per_fetch / 32 {
        limit as u32
    } else {
        (per_fetch / per_fetch.div_ceil(limit)) as u32
    }
}

fn merge_arrivals(producer: &mut ProducerSpec, factor: u32) {
    producer.scale = factor;
    producer.records_per_arrival *= factor;
    let bytes = producer.records_per_arrival * producer.record_bytes;
    producer.settings.batch_size = producer.settings.batch_size.max(bytes);
    producer.arrivals.slow_down(factor);
}
