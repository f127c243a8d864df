//! Proportions of runs, which a sweep reports beside its metrics. Their unit in tables is `share`.

/// The fraction of runs in which something happened, that is, in which a metric is above 0.
pub struct Proportion {
    /// Its name in `--plot` and in `cells.csv`.
    pub name: &'static str,
    /// The event that is counted, as a clause.
    pub doc: &'static str,
    /// The name of the metric in [`METRICS`](isrlab_sim::cluster::METRICS).
    pub(crate) metric: &'static str,
}

/// The proportions that a sweep reports for each cell.
pub static PROPORTIONS: [Proportion; 5] = [
    Proportion {
        name: "flapped",
        doc: "a removed replica returned to the ISR.",
        metric: "isr_flaps",
    },
    Proportion {
        name: "shrunk",
        doc: "a replica was removed from the ISR.",
        metric: "isr_shrinks",
    },
    Proportion {
        name: "under_min_isr",
        doc: "a partition had fewer in-sync replicas than `min.insync.replicas`.",
        metric: "under_min_isr_ms",
    },
    Proportion {
        name: "hw_stalled",
        doc: "a high watermark stood still below the log end for more than a second.",
        metric: "hw_stalls",
    },
    Proportion {
        name: "requests_lost",
        doc: "a producer gave up a request.",
        metric: "requests_failed",
    },
];
