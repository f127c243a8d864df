//! The part of [`PlanResults`](crate::PlanResults) that only `isrlab worst` has: its runs in the order of their harm.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_sim::event::Cause;
use isrlab_sim::summary::MetricId;
use itertools::Itertools;

use crate::{Check, CheckId, CheckKind, CheckTotal, Outcome, RunRecord};

/// Two amounts of harm count as the same if the larger is at most this many times the smaller.
const LIKE_FACTOR: f64 = 1.1;
/// A stall is mainly the readers' trouble if it is at least this long, and this many times the outage.
const OWN_STALL: (f64, f64) = (1_000.0, 2.0);

/// The runs of `isrlab worst`.
#[derive(Clone, Debug, Default)]
pub struct Ranking {
    /// The runs of each combination, the worst first.
    pub runs: BTreeMap<usize, Vec<RankedRun>>,
    /// The name of each saved scenario, by the cell and the seed of its run.
    pub files: BTreeMap<(usize, u64), String>,
    /// The rows of the table, the worst first. With varied keys, each is a combination, and the best comes first.
    pub rows: Vec<RankingRow>,
}

impl Ranking {
    /// Returns the run that a total quotes, if it has one.
    pub fn run_of(&self, total: &CheckTotal) -> Option<&RankedRun> {
        let mut runs = self.runs.values().flatten();
        runs.find(|run| (Some(run.cell), Some(run.seed)) == (total.cell, total.seed))
    }
}

/// Faults that do the same harm for the same reason, or all the faults that no other row has.
#[derive(Clone, Debug)]
pub struct RankingRow {
    /// The worst run of these faults.
    pub worst: Explained,
    /// The cells of these faults.
    pub cells: Vec<usize>,
    /// Whether these are the remaining faults, which can differ in their harm and reason.
    pub is_rest: bool,
    /// Their worst run under each profile that has them. It is empty with varied keys.
    pub(crate) under_profiles: Vec<Explained>,
}

impl RankingRow {
    /// Returns the runs that the row shows: one for each profile, or with varied keys only the worst.
    pub fn runs(&self) -> &[Explained] {
        match &self.under_profiles[..] {
            [] => std::slice::from_ref(&self.worst),
            runs => runs,
        }
    }
}

/// A run that the table shows.
#[derive(Clone, Debug)]
pub struct Explained {
    /// Its results.
    pub run: RankedRun,
    /// The same, with the highest damage and all marks of the runs that it stands for.
    pub highest: RankedRun,
    /// Empty if the run has a violation, or no outage.
    pub reason: Reason,
}

/// Where and why the longest outage of a run happened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reason {
    /// The name of the partition, such as `orders-0`.
    pub partition: String,
    /// Its number of replicas, and its `min.insync.replicas`. With other values, the same words mean other trouble.
    pub replication: (usize, u32),
    /// Clauses that name no broker, so that equal faults of other brokers have the same text.
    pub text: String,
}

/// What a run did to the clients. The fields rank it, from first to last.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub struct Damage {
    /// `records_lost`.
    pub lost: f64,
    /// `records_failed`.
    pub failed: f64,
    /// `unavailable_ms_max`.
    pub outage_ms: f64,
    /// `consumer_gap_ms_max`.
    pub stall_ms: f64,
}

impl Damage {
    /// Returns the larger value of each field.
    #[must_use]
    pub fn max(self, other: Damage) -> Damage {
        Damage {
            lost: self.lost.max(other.lost),
            failed: self.failed.max(other.failed),
            outage_ms: self.outage_ms.max(other.outage_ms),
            stall_ms: self.stall_ms.max(other.stall_ms),
        }
    }

    /// Whether it has clearly more lost records, more failed ones, or a longer outage, or a stall beyond any wait of `other`.
    pub fn exceeds(self, other: Damage) -> bool {
        self.lost > other.lost * LIKE_FACTOR
            || self.failed > other.failed * LIKE_FACTOR
            || self.outage_ms > other.outage_ms * LIKE_FACTOR
            || self.stall_ms > other.stall_ms.max(other.outage_ms) * LIKE_FACTOR
    }

    /// Whether readers wait much longer than writers.
    pub fn mainly_stalls_readers(self) -> bool {
        let (least_ms, factor) = OWN_STALL;
        self.stall_ms >= least_ms.max(factor * self.outage_ms)
    }

    /// Whether neither [exceeds](Self::exceeds) the other.
    pub fn is_like(self, other: Damage) -> bool {
        !self.exceeds(other) && !other.exceeds(self)
    }
}

/// The violation that explains the damage of a run.
#[derive(Clone, Debug)]
pub struct MainViolation {
    /// The bug, setting or fault behind it.
    pub cause: Cause,
    /// The setting that allows it, such as `acks=1`.
    pub allowed_by: Option<String>,
    /// The name of the first partition that has it.
    pub partition: String,
    /// Whether it is a loss that Kafka does not promise to prevent, and that fails nothing.
    pub is_unpromised: bool,
    /// Whether that is because of the faults, and not the settings.
    pub is_unavoidable: bool,
}

/// The results of one run that the ranking needs.
#[derive(Clone, Debug)]
pub struct RankedRun {
    /// The number of the cell in its plan.
    pub cell: usize,
    /// The seed of the simulation.
    pub seed: u64,
    /// The length of its load.
    pub duration_ns: u64,
    /// What it did to the clients.
    pub damage: Damage,
    /// Whether the longest outage never ended, so that the times are lower bounds.
    pub is_open: bool,
    /// `None` unless records were lost, or a partition did not recover.
    pub violation: Option<MainViolation>,
    /// The checks that it failed.
    pub failed: Vec<CheckId>,
    /// The causes of its violations that Kafka does not promise to prevent, and that fail nothing.
    pub excused: Vec<Cause>,
    /// Whether it has an unavoidable loss, and so tests no expectation or invariant.
    pub has_unavoidable_loss: bool,
    /// The names of the things that it depends on, and that are not simulated.
    pub not_simulated: Vec<String>,
    /// Whether a follower left an ISR.
    pub has_shrunk: bool,
    /// False for a pair that did no more than one of its faults does alone.
    pub adds_harm: bool,
}

impl RankedRun {
    pub(crate) fn of(record: &RunRecord) -> Self {
        let value = |metric| record.value(metric).unwrap_or(0.0);
        let checks = record.checks.iter();
        let failed = checks
            .clone()
            .filter(|check| check.outcome() == Outcome::Failed);
        let is_tolerated = |cause: &Cause| failed.clone().all(|check| check.cause != Some(*cause));
        let excused = checks.clone().filter(|check| is_unpromised(check));
        let excused = excused.filter_map(|check| check.cause).filter(is_tolerated);
        let excused = excused.unique_by(|cause| cause.name()).collect();
        let missing = checks.filter(|check| check.kind == CheckKind::NotSimulated);
        RankedRun {
            cell: record.cell,
            seed: record.seed,
            duration_ns: record.duration_ns,
            damage: Damage {
                lost: value(MetricId::RecordsLost),
                failed: value(MetricId::RecordsFailed),
                outage_ms: value(MetricId::UnavailableMsMax),
                stall_ms: value(MetricId::ConsumerGapMsMax),
            },
            is_open: record.lower_bounds.contains(&MetricId::UnavailableMsMax),
            violation: main_violation(&record.checks),
            failed: failed.map(|check| check.id.clone()).collect(),
            excused,
            has_unavoidable_loss: record.checks.iter().any(Check::is_unavoidable),
            not_simulated: missing.map(|check| check.name.clone()).collect(),
            has_shrunk: value(MetricId::IsrShrinks) > 0.0,
            adds_harm: true,
        }
    }

    /// Takes on the damage of `other` where that is higher, and its marks.
    pub(crate) fn include(&mut self, other: &RankedRun) {
        fn unite<T: Clone + PartialEq>(own: &mut Vec<T>, other: &[T]) {
            let new = other.iter().filter(|item| !own.contains(item));
            let new = new.cloned().collect_vec();
            own.extend(new);
        }

        self.damage = self.damage.max(other.damage);
        self.is_open |= other.is_open;
        unite(&mut self.failed, &other.failed);
        unite(&mut self.not_simulated, &other.not_simulated);
    }

    /// Orders the worse run first.
    pub fn by_rank(&self, other: &RankedRun) -> Ordering {
        let order = other.damage.partial_cmp(&self.damage);
        order.unwrap_or(Ordering::Equal)
    }

    /// Whether its longest outage is clearly longer than that of `other`.
    pub(crate) fn exceeds_outage_of(&self, other: &RankedRun) -> bool {
        self.damage.outage_ms > other.damage.outage_ms * LIKE_FACTOR
    }

    /// Whether its readers wait clearly longer than those of `other`, or `other` does not mainly stall readers.
    pub(crate) fn exceeds_own_stall_of(&self, other: &RankedRun) -> bool {
        !other.damage.mainly_stalls_readers()
            || self.damage.stall_ms > other.damage.stall_ms * LIKE_FACTOR
    }

    /// Returns the cause of its main violation.
    pub fn cause(&self) -> Option<Cause> {
        self.violation.as_ref().map(|violation| violation.cause)
    }

    /// Whether better settings or a fix of Kafka could have prevented its losses. That is true without a loss.
    pub fn is_avoidable(&self) -> bool {
        self.violation
            .iter()
            .all(|violation| !violation.is_unavoidable)
    }

    /// Whether it lost records that Kafka does not promise to keep, which fails nothing.
    pub fn is_unpromised(&self) -> bool {
        self.violation
            .iter()
            .any(|violation| violation.is_unpromised)
    }
}

/// Whether a check shows a loss that Kafka does not promise to prevent, and that fails nothing.
fn is_unpromised(check: &Check) -> bool {
    check.is_unavoidable() || (check.kind == CheckKind::AllowedLoss && check.excuse.is_some())
}

/// Returns the most serious loss, or else the reason why a partition did not recover.
fn main_violation(checks: &[Check]) -> Option<MainViolation> {
    let violation_of = |property: Property| {
        let violated = checks
            .iter()
            .filter(|check| check.is(property) && check.is_violated());
        violated.min_by_key(|check| (is_unpromised(check), check.is_unavoidable(), check.kind))
    };
    let check =
        violation_of(Property::CommittedIsKept).or_else(|| violation_of(Property::Recovers))?;
    let details = check.violation.as_ref()?;
    Some(MainViolation {
        cause: check.cause?,
        allowed_by: details.allowed_by.clone(),
        partition: details.partition.clone(),
        is_unpromised: is_unpromised(check),
        is_unavoidable: check.is_unavoidable(),
    })
}
