//! Observes one run of a replay for its tables and its recording.

use std::cell::OnceCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use isrlab_runner::layout::Layout;
use isrlab_runner::{Cell, Plan, Run, RunError, RunRecord};
use isrlab_sim::cluster::{ClusterSpec, Event, Interest, Observer, RunSummary};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::RecordEvent;

use crate::narrator::LoggedRun;
use crate::recording::{
    BrokerEvent, Incident, IncidentRecorder, Recording, RunRecorder, RunRecording,
};
use crate::run_log::RunLog;
use crate::table::{CsvFile, EventFiles, RunResults, RunTable, identity_fields};

/// The rows of a table are written when they reach this size.
const BYTES_MAX: usize = 32 * 1024;

/// One observed run.
pub struct RunDetails {
    pub record: RunRecord,
    pub summary: RunSummary,
    pub spec: ClusterSpec,
    pub log: RunLog,
    pub(crate) layout: Arc<Layout>,
    pub(crate) incidents: Vec<Incident>,
    pub(crate) broker_events: Vec<BrokerEvent>,
    recording: Option<RunRecording>,
}

impl RunDetails {
    /// Returns the input of the narrator. The run must belong to `plan`.
    pub fn logged<'a>(&'a self, plan: &'a Plan) -> LoggedRun<'a> {
        LoggedRun {
            log: &self.log,
            spec: &self.spec,
            faults: &plan.scenario.file().faults,
            summary: &self.summary,
        }
    }
}

/// The runs of one seed under each profile. A sweep and a search have none.
#[derive(Default)]
pub struct Details {
    pub runs: Vec<RunDetails>,
    pub recording: Recording,
}

impl Details {
    /// `runs` are in the order of the profiles, and were observed with `is_drawn`.
    pub fn new(plan: &Plan, mut runs: Vec<RunDetails>) -> Self {
        let mut recording = Recording {
            duration_ns: plan.scenario.duration().as_nanos(),
            profiles: runs
                .iter()
                .map(|run| run.spec.profile.name.to_owned())
                .collect(),
            runs: runs
                .iter_mut()
                .filter_map(|run| run.recording.take())
                .collect(),
            ..Recording::default()
        };
        if let Some(first) = runs.first() {
            recording.seed = first.record.seed;
            recording.partitions = first.layout.partitions.clone();
        }
        Details { runs, recording }
    }
}

/// Passes a run's events to its tables and recorders.
pub struct ReplayObserver<'a> {
    cell: &'a Cell,
    tables: Vec<Box<dyn RunTable>>,
    /// For each table, its file once it has rows.
    files: Vec<(PathBuf, Option<CsvFile>)>,
    /// The error that ended the writing of rows.
    error: Rc<OnceCell<RunError>>,
    incidents: IncidentRecorder,
    log: RunLog,
    recorder: Option<RunRecorder>,
}

impl<'a> ReplayObserver<'a> {
    /// Without `files` it writes no rows. With `is_drawn` it records the series of figures.
    pub fn new(
        plan: &Plan,
        cell: &'a Cell,
        seed: u64,
        files: Option<&EventFiles>,
        is_drawn: bool,
    ) -> Self {
        let Cell {
            number,
            spec,
            layout,
            ..
        } = cell;
        let identity = identity_fields(plan, Some(*number), Some(seed));
        let tables = files.into_iter().flat_map(|files| {
            (files.tables.iter()).map(|table| {
                (
                    (table.start)(&identity, layout),
                    (files.path(table, *number, seed), None),
                )
            })
        });
        let (tables, files) = tables.unzip();
        let recorder = is_drawn.then(|| RunRecorder::new(spec, layout, plan.profiles.len()));
        ReplayObserver {
            cell,
            tables,
            files,
            error: Rc::default(),
            log: RunLog::new(layout.clone()).with_samples(plan.profiles.len()),
            incidents: IncidentRecorder::new(spec, layout),
            recorder,
        }
    }

    /// Returns a test of whether rows could not be written. The run should stop then.
    pub fn has_failed(&self) -> impl Fn() -> bool + use<> {
        let error = Rc::downgrade(&self.error);
        move || error.upgrade().is_some_and(|error| error.get().is_some())
    }

    /// # Errors
    /// If the rows could not be written.
    pub fn written(&mut self) -> Result<(), RunError> {
        let error = Rc::into_inner(std::mem::take(&mut self.error));
        error.and_then(OnceCell::into_inner).map_or(Ok(()), Err)
    }

    /// # Errors
    /// If the rows could not be written.
    pub fn finish(
        mut self,
        Run {
            mut record,
            summary,
        }: Run,
    ) -> Result<RunDetails, RunError> {
        self.written()?;
        self.incidents.set_resources(&summary.resources);
        let incidents = self.incidents.finish(&self.cell.layout, &summary.history);
        let results = RunResults {
            summary: &summary,
            incidents: &incidents.incidents,
        };
        self.tables
            .iter_mut()
            .for_each(|table| table.at_end(&results));
        write_rows(&mut self.tables, &mut self.files, 1)?;
        for (path, file) in self.files {
            if let Some((name, file)) = path.file_name().zip(file) {
                record
                    .files
                    .push((name.to_string_lossy().into(), file.bytes));
                file.commit()?;
            }
        }
        Ok(RunDetails {
            log: self.log,
            spec: self.cell.spec.clone(),
            layout: self.cell.layout.clone(),
            incidents: incidents.incidents.clone(),
            broker_events: incidents.broker_events.clone(),
            recording: self
                .recorder
                .map(|recorder| recorder.finish(&summary, incidents)),
            record,
            summary,
        })
    }
}

/// Writes the rows of each table that has at least `bytes_min`.
fn write_rows(
    tables: &mut [Box<dyn RunTable>],
    files: &mut [(PathBuf, Option<CsvFile>)],
    bytes_min: usize,
) -> Result<(), RunError> {
    for (table, (path, file)) in tables.iter_mut().zip(files) {
        if table.rows().buffered_bytes() >= bytes_min {
            let rows = table.rows().take();
            let open = file
                .take()
                .map_or_else(|| CsvFile::create(path.clone()), Ok)?;
            file.insert(open).append(&rows[..])?;
        }
    }
    Ok(())
}

impl Observer for ReplayObserver<'_> {
    fn interest(&self) -> Interest {
        self.recorder
            .as_ref()
            .map_or(self.incidents.interest(), RunRecorder::interest)
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if self.recorder.is_some() {
            self.log.event(at, event);
        }
        if let Event::Record(record) = event
            && !matches!(
                record,
                RecordEvent::AttemptFailed { .. } | RecordEvent::Failed { .. }
            )
        {
            return;
        }
        if let Some(recorder) = &mut self.recorder {
            recorder.event(at, event);
        }
        if matches!(
            event,
            Event::Step(_) | Event::Decision(_) | Event::Evidence(_)
        ) {
            return;
        }
        self.incidents.event(at, event);
        self.tables
            .iter_mut()
            .for_each(|table| table.event(at, event));
        if let Err(error) = write_rows(&mut self.tables, &mut self.files, BYTES_MAX) {
            self.error.get_or_init(|| error);
            self.tables.clear();
        }
    }
}
