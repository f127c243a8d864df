//! The way from the monitor to the observer: a [`Reporter`] emits events, and a [`Judge`] the results of checks.

use crate::engine::SimTime;
use crate::event::{
    self, Cause, Evaluation, Evaluations, Event, Evidence, Observer, RecordEvent, Removal,
};
use crate::suspects::{Clue, suspect};
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{Config, LogShortening};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{LogOffsets, Offset};

/// The role of a replica whose high watermark is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplicaRole {
    /// A leader whose broker accepts connections, so that clients can see its high watermark.
    ServingLeader,
    /// A follower, or a leader whose broker is not serving.
    Other,
}

/// The arguments that the monitor needs to report a change.
pub(crate) struct Reporter<'a> {
    pub config: &'a Config,
    pub now: SimTime,
    pub observer: &'a mut dyn Observer,
}

impl Reporter<'_> {
    /// Returns the judge of a partition. `reported` has the results that the history checker already knows.
    #[inline(always)]
    pub(super) fn judge<'a>(
        &'a mut self,
        reported: &'a mut Evaluations,
        partition: PartitionIndex,
    ) -> Judge<'a> {
        Judge {
            reported,
            partition,
            now: self.now,
            observer: self.observer,
        }
    }

    #[inline(always)]
    pub(crate) fn emit<'a>(&mut self, event: impl Into<Event<'a>>) {
        self.observer.emit(self.now, event);
    }

    /// Reports that a replica's high watermark has moved from `from` to the one in `log`.
    #[inline(always)]
    pub(super) fn high_watermark(
        &mut self,
        replica: event::PartitionReplica,
        from: Offset,
        log: LogOffsets,
        role: ReplicaRole,
    ) {
        self.emit(RecordEvent::HighWatermark {
            replica,
            from: Some(from),
            offset: log.high_watermark,
            is_serving_leader: role == ReplicaRole::ServingLeader,
        });
    }

    /// Returns the bug that can explain `clue` in the simulated version.
    pub(super) fn suspect(&self, clue: impl Into<Clue>) -> Option<Defect> {
        suspect(clue, self.config.profile.defects)
    }

    /// Reports the bug that can keep a partition from recovering, if `clue` points to a bug.
    pub(super) fn stalled(&mut self, partition: PartitionIndex, clue: impl Into<Clue>) {
        if let Some(defect) = self.suspect(clue) {
            let cause = Cause::Defect(defect);
            self.emit(Evidence::Stalled { partition, cause });
        }
    }

    /// Adds the suspect to a node's reason for shortening a log.
    pub(super) fn removal(&self, reason: LogShortening) -> Removal {
        match reason {
            LogShortening::Truncation(symptom) => {
                Removal::Truncation(symptom.and_then(|symptom| self.suspect(symptom)))
            }
            LogShortening::Reassignment => Removal::Reassignment,
            LogShortening::LastIsrMember => Removal::LastIsrMember,
            LogShortening::PowerLoss => Removal::PowerLoss,
            LogShortening::DiskLoss => Removal::DiskLoss,
        }
    }
}

/// Reports the results of one partition's checks to the history checker.
pub(super) struct Judge<'a> {
    /// The results that the history checker has got.
    reported: &'a mut Evaluations,
    partition: PartitionIndex,
    pub now: SimTime,
    observer: &'a mut dyn Observer,
}

impl Judge<'_> {
    /// Reports each violation, and any other result only if it is new.
    #[inline]
    pub(super) fn record(&mut self, property: Property, evaluation: Evaluation) {
        let is_new = self.reported.record(property, evaluation);
        if is_new || matches!(evaluation, Evaluation::Violated(_)) {
            let evidence = Evidence::Evaluated {
                partition: self.partition,
                property,
                evaluation,
            };
            self.observer.emit(self.now, evidence);
        }
    }

    /// Records a check whose premise is true. `excuse` says why the statement is not promised in this
    /// situation, if it is not.
    pub(super) fn check(&mut self, property: Property, holds: bool, excuse: Option<&'static str>) {
        match excuse {
            Some(reason) if !holds => self.record(property, Evaluation::NotPromised(reason)),
            _ => self.record(property, holds.into()),
        }
    }
}
