//! Chooses the length of a run: it can end after the recovery, and gets more time if it ended before.
//!
//! The time that a cluster needs to recover from the faults of a search is not known in advance. [`shorten`] saves the rest of
//! a run that has recovered. An [`Extension`] repeats a run that was still recovering, with twice the duration.

use std::borrow::Cow;

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{self, Bytes, Partitioner, Producer, Rate, Settings};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::Recovery;
use isrlab_sim::summary::MetricId::{CatchUpBytesLast, MirrorBacklogLast, ShareBacklogLast};
use isrlab_sim::summary::ReadAt;
use itertools::Itertools;

use crate::{Cell, FinishedRun, RunError};

/// One in this many seeds runs for its whole duration, to reach late timers such as leader balancing.
const WHOLE_ONE_IN: u64 = 32;
/// The duration of a run is doubled at most this often.
const DOUBLINGS_MAX: u32 = 10;
/// The time in which the final writes reach every partition.
const FINAL_WRITE_TIME: SimDuration = SimDuration::from_secs(5);

/// Lets the load of a run end once the cluster has recovered, unless it must last.
///
/// `index` is the position of the run's seed in its campaign, from 0.
pub fn shorten(cell: &mut Cell, index: u64) {
    let runs_whole = (index + 1).is_multiple_of(WHOLE_ONE_IN)
        || cell
            .scenario
            .expectations()
            .iter()
            .any(|expectation| expectation.needs_whole_duration());
    cell.spec.ends_after_recovery = !runs_whole;
}

/// Repeats the `first` run of a cell with longer loads, until an [`Extension`] ends. It adds no producer.
/// Returns the last run; `None` after an interrupt.
pub(super) fn until_recovery(
    cell: &Cell,
    first: Option<FinishedRun>,
    mut run: impl FnMut(&Cell) -> Result<Option<FinishedRun>, RunError>,
) -> Result<Option<FinishedRun>, RunError> {
    let mut extension = Extension {
        has_final_writes: true,
        ..Extension::default()
    };
    let mut cell = Cow::Borrowed(cell);
    let mut latest = first;
    let mut shorter = None;

    while let Some(finished) = &latest
        && let Some(longer) = extension.next(&cell, finished, shorter.as_ref())
    {
        let longer_cell = cell.to_mut();
        longer_cell.spec.duration = longer.duration();
        longer_cell.scenario = longer;
        shorter = std::mem::replace(&mut latest, run(&cell)?);
    }
    Ok(latest)
}

/// Repeats one scenario with twice the duration, until its recovery is decided or more time does not help.
#[derive(Default)]
pub(crate) struct Extension {
    doublings: u32,
    /// Whether the scenario already has the producers of [`final_writers`].
    has_final_writes: bool,
}

impl Extension {
    /// Returns the scenario to try after `run`, which is that of `cell`; `None` if `run` is the result.
    ///
    /// `shorter` is the attempt before `run`.
    pub(crate) fn next(
        &mut self,
        cell: &Cell,
        run: &FinishedRun,
        shorter: Option<&FinishedRun>,
    ) -> Option<Scenario> {
        use Recovery::*;
        let recovery = run.summary.history.recovery;
        let is_undecided = match recovery {
            TooShort | FaultActive | CatchingUp | AtCapacity | AwaitingCommit => true,
            NoFault | Held => !run.summary.cut_short.is_empty(),
            ProducerFailing | Violated => false,
        };
        let needs_writes = recovery == AwaitingCommit && !self.has_final_writes;
        let can_help = needs_writes || shorter.is_none_or(|shorter| has_gained(shorter, run));
        if !is_undecided || !can_help || self.doublings == DOUBLINGS_MAX {
            return None;
        }

        let mut file = cell.scenario.file().clone();
        file.duration.0 = file.duration.0 * 2;
        self.doublings += 1;
        if needs_writes {
            file.producers.extend(final_writers(cell));
            self.has_final_writes = true;
        }
        // If the longer scenario is invalid, the shorter run reports its recovery as not tested.
        cell.scenario.with_file(file).ok()
    }
}

/// Whether replicas or readers are less far behind at the end of the `longer` run.
fn has_gained(shorter: &FinishedRun, longer: &FinishedRun) -> bool {
    let has_fallen = |backlog| longer.record.value(backlog) < shorter.record.value(backlog);

    // The backlog of consumers that have caught up changes only by chance.
    let unread = |run: &FinishedRun| run.summary.at(ReadAt::EndOfLoad).consumers.backlog;
    let is_consuming =
        longer.summary.consumers.caught_up_ns.is_none() && unread(longer) < unread(shorter);

    is_consuming
        || [CatchUpBytesLast, MirrorBacklogLast, ShareBacklogLast]
            .into_iter()
            .any(has_fallen)
}

/// Returns a producer for each written topic. It sends a few records to each partition after the load of `cell`.
///
/// After a failed record, only a new commit shows recovery.
/// A sticky producer may not return to that partition for hours.
fn final_writers(cell: &Cell) -> impl Iterator<Item = Producer> {
    let spec = &cell.spec;
    let topics = cell
        .scenario
        .file()
        .producers
        .iter()
        .map(|producer| &producer.topic)
        .unique();

    topics.zip(1..).map(|(topic, number)| Producer {
        name: format!("final-writes-{number}"),
        topic: topic.clone(),
        arrivals: Some(file::Arrivals {
            // This gives each partition at least one record per second.
            rate: Some(Rate::Events(spec.partitions().count() as f64)),
            first: Some(spec.duration.into()),
            until: Some((spec.duration + FINAL_WRITE_TIME).into()),
            ..file::Arrivals::default()
        }),
        partition: Some(Partitioner::RoundRobin),
        record_bytes: Some(Bytes(1)),
        // Its metadata is old, so it needs retries. Idempotent retries can trigger KAFKA-14359.
        settings: Settings::default()
            .with("retries", i32::MAX)
            .with("enable.idempotence", false),
        ..Producer::default()
    })
}
