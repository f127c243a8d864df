//! What watches one run: its expectations, its tables, and its recording.

use super::spool::Spool;
use crate::error::ReportError;
use crate::recording::{IncidentRecorder, RunRecorder};
use crate::table::RunTable;
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{
    LocalRoleChange, BrokerChange, IsrChange, LagSample, LeaderChange, Observer, Sample, TimestampCheck, Step,
    Truncation, Unavailable,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::controller::kraft::ControllerError;
use std::cell::Cell;
use std::path::Path;

/// Bytes of rows that are passed on together.
const BYTES_MAX: usize = 32 * 1024;

/// Takes rows that are ready; `false` means that the replay is over.
pub type Offer<'a> = dyn Fn(&mut [Spool]) -> bool + 'a;

pub struct Watch<'a> {
    pub judge: ExpectationObserver,
    pub tables: Vec<Box<dyn RunTable>>,
    pub incidents: Option<IncidentRecorder>,
    pub recorder: Option<RunRecorder>,
    pub spools: Vec<Spool>,
    /// Where spools are made.
    pub folder: &'a Path,
    pub offer: &'a Offer<'a>,
    /// Asks for rows to be passed on, however few.
    pub flush: &'a Cell<bool>,
    /// Whether the rows have nowhere to go any more.
    pub is_closed: &'a Cell<bool>,
    pub error: Option<ReportError>,
}

impl Watch<'_> {
    /// Moves the rows from the tables to the spools.
    pub fn spool(&mut self) {
        for (table, spool) in self.tables.iter_mut().zip(&mut self.spools) {
            if let Err(error) = spool.push(&table.rows().take(), self.folder) {
                self.error.get_or_insert(error);
                self.is_closed.set(true);
            }
        }
    }

    fn pass_on(&mut self) {
        let is_full = self.tables.iter_mut().any(|table| table.rows().waiting() >= BYTES_MAX);
        if (is_full || self.flush.replace(false)) && !self.is_closed.get() {
            self.spool();
            if !(self.offer)(&mut self.spools) {
                self.is_closed.set(true);
            }
        }
    }
}

/// Passes an observation to all that watch the run.
macro_rules! tell {
    ($watch:ident.$method:ident($($argument:expr),*)) => {{
        $watch.judge.$method($($argument),*);
        if let Some(incidents) = &mut $watch.incidents {
            incidents.$method($($argument),*);
        }
        if let Some(recorder) = &mut $watch.recorder {
            recorder.$method($($argument),*);
        }
        $watch.tables.iter_mut().for_each(|table| table.$method($($argument),*));
        $watch.pass_on();
    }};
}

impl Observer for Watch<'_> {
    fn isr_changed(&mut self, change: &IsrChange) {
        tell!(self.isr_changed(change));
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
        tell!(self.leader_changed(change));
    }

    fn role_changed(&mut self, belief: &LocalRoleChange) {
        tell!(self.role_changed(belief));
    }

    fn isr_refused(&mut self, at: SimTime, partition: usize, leader: i32, error: ControllerError) {
        tell!(self.isr_refused(at, partition, leader, error));
    }

    fn unavailable(&mut self, time: &Unavailable) {
        tell!(self.unavailable(time));
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        tell!(self.broker_changed(change));
    }

    fn truncated(&mut self, truncation: &Truncation) {
        tell!(self.truncated(truncation));
    }

    fn sampled(&mut self, sample: &Sample<'_>) {
        tell!(self.sampled(sample));
    }

    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        tell!(self.lag_sampled(sample));
    }

    fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {
        tell!(self.timestamps_checked(batch));
    }

    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        tell!(self.fault(at, fault, started));
    }

    fn produce_error(&mut self, at: SimTime, partition: usize, kind: &'static str, age_ns: u64) {
        tell!(self.produce_error(at, partition, kind, age_ns));
    }

    fn produce_failed(&mut self, at: SimTime, partition: usize, latency_ns: u64) {
        tell!(self.produce_failed(at, partition, latency_ns));
    }

    fn wants_idle_steps(&self) -> bool {
        self.recorder.as_ref().is_some_and(RunRecorder::wants_idle_steps)
    }

    fn stepped(&mut self, step: &Step<'_>) {
        if let Some(recorder) = &mut self.recorder {
            recorder.stepped(step);
        }
    }
}
