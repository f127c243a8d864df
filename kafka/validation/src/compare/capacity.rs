//! Compares the totals of a run with limited cards, throttles or stored data. TCP decides its single events.

use crate::recording::CapacityStats;

/// The tolerance of times to recover and of throughput, as a share of the recorded value.
const TOLERANCE: f64 = 0.15;
/// The same for the longest wait.
const WAIT_TOLERANCE: f64 = 0.3;
/// Times that are both below this agree. A busy machine causes such delays.
const NOISE_S: f64 = 1.0;

/// One compared total.
pub(crate) struct Total {
    pub name: &'static str,
    /// The text after a value.
    pub unit: &'static str,
    /// The simulated and the recorded value. A time is `None` if the run ended first.
    pub values: [Option<f64>; 2],
    pub agrees: bool,
}

/// Returns the totals of a simulated and a recorded run.
pub(super) fn totals(stats: [CapacityStats; 2]) -> Vec<Total> {
    let is_within = |tolerance: f64, floor: f64, values: [Option<f64>; 2]| match values {
        [Some(simulated), Some(recorded)] => {
            f64::max(simulated, recorded) <= floor
                || f64::abs(simulated - recorded) <= tolerance * recorded
        }
        [simulated, recorded] => simulated == recorded,
    };
    let time = |name, tolerance, times_ms: [Option<u64>; 2]| {
        let values = times_ms.map(|ms| ms.map(|ms| ms as f64 / 1_000.0));
        Total {
            name,
            unit: " s",
            values,
            agrees: is_within(tolerance, NOISE_S, values),
        }
    };
    let throughput = stats.map(|it| Some(it.records_per_s));
    let mut totals = vec![
        time("time to recover", TOLERANCE, stats.map(|it| it.sync_ms)),
        Total {
            name: "records acknowledged",
            unit: "/s",
            values: throughput,
            agrees: is_within(TOLERANCE, 0.0, throughput),
        },
        time(
            "longest wait of a record",
            WAIT_TOLERANCE,
            stats.map(|it| Some(it.wait_max_ms)),
        ),
        Total {
            name: "replicas that left an ISR",
            unit: "",
            values: stats.map(|it| Some(it.isr_shrinks as f64)),
            agrees: (stats[0].isr_shrinks > 0) == (stats[1].isr_shrinks > 0),
        },
    ];
    let reads = stats.map(|it| it.backfill_ms);
    if reads != [None; 2] {
        totals.push(time("time to read the stored records", TOLERANCE, reads));
    }
    totals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_total_has_its_tolerance() {
        let stats = |sync_ms, records_per_s, wait_max_ms, isr_shrinks| CapacityStats {
            sync_ms,
            records_per_s,
            wait_max_ms,
            isr_shrinks,
            backfill_ms: None,
        };
        let agree = |runs| Vec::from_iter(totals(runs).iter().map(|total| total.agrees));
        let recorded = stats(Some(10_000), 100.0, 10_000, 5);
        assert_eq!(
            agree([stats(Some(11_400), 86.0, 7_100, 1), recorded]),
            [true; 4]
        );
        assert_eq!(
            agree([stats(Some(11_600), 84.0, 6_900, 0), recorded]),
            [false; 4]
        );
        assert!(!agree([stats(None, 100.0, 10_000, 5), recorded])[0]);
        assert_eq!(
            agree([stats(None, 1.0, 5, 0), stats(None, 1.0, 900, 0)]),
            [true; 4]
        );
    }
}
