//! The parsed content of a CSV file of arrivals, which all its producers and runs share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::RecordedArrival;

use super::{UNIX_TIME_MIN, has_records};

pub(super) struct Recording {
    /// The time of the first row, as the file gives it.
    pub start: SimTime,
    /// The highest value in the column `records`; `None` without that column.
    pub records_max: Option<u32>,
    /// The line of the header, and a sentence about the other columns that have values; `None` without any.
    pub ignored: Option<(usize, String)>,
    /// The rows that have records. Unix times count from `start`.
    arrivals: Arc<Vec<RecordedArrival>>,
    /// The same rows for each delay that a run has needed, because another file starts earlier.
    delayed: Mutex<BTreeMap<SimDuration, Arc<Vec<RecordedArrival>>>>,
}

impl Recording {
    /// `rows` has at least one row, and the times that the file gives.
    pub(super) fn new(mut rows: Vec<RecordedArrival>, ignored: Option<(usize, String)>) -> Self {
        let start = rows[0].at;
        rows.retain(has_records);
        rows.shrink_to_fit();
        if start >= UNIX_TIME_MIN {
            for row in &mut rows {
                row.at = SimTime::ZERO + (row.at - start);
            }
        }

        Recording {
            start,
            records_max: rows.iter().filter_map(|row| row.records).max(),
            ignored,
            arrivals: Arc::new(rows),
            delayed: Mutex::default(),
        }
    }

    /// Returns the rows that have records, at their times in a run whose time 0 is the Unix time `unix_origin`.
    pub(super) fn arrivals(&self, unix_origin: SimTime) -> Arc<Vec<RecordedArrival>> {
        if self.start < UNIX_TIME_MIN || self.start == unix_origin {
            return self.arrivals.clone();
        }

        let delay = self.start - unix_origin;
        let delay_row = |&row: &RecordedArrival| RecordedArrival {
            at: row.at + delay,
            ..row
        };
        let mut delayed = self.delayed.lock().expect("no holder panics");
        let rows = delayed
            .entry(delay)
            .or_insert_with(|| Arc::new(self.arrivals.iter().map(delay_row).collect()));
        rows.clone()
    }
}
