//! Conditions on one sample of a partition, a mirror or a share group.

use std::fmt;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, LagParts, LagSample, PartitionIndex, Sample};
use isrlab_sim::interval::Interval;
use isrlab_sim::protocol::expression::{Quantity, Unit};
use isrlab_sim::protocol::formula::{Formula, ReaderKind};
use itertools::Itertools;

use self::SampleQuantity::*;
use super::margin::{Margin, margins};
use super::{Condition, Status, failure};

isrlab_sim::protocol::quantities! {
    /// A name in `holds` with `at`.
    pub enum SampleQuantity {
        HighWatermark, "hw", Offset, "Partition: the leader's high watermark; unknown while no broker acts as the leader.";
        IsrSize, "isr_size", Count, "Partition: the number of replicas in the ISR.";
        InIsr, "in_isr", Condition, "Partition: `in_isr(2)` says that broker 2 is in the ISR.";
        HasOffset, "has_offset", Condition, "Partition: `has_offset(2)` says that `offset(2)` is known.";
        Offset, "offset", Offset, "Partition: `offset(2)` is `leo(2)` as the leader knows it; unknown without an acting leader, and before the first fetch.";
        Leo, "leo", Offset, "Partition: `leo(2)` is the log end offset of broker 2.";
        HasReportedLag, "has_reported_lag", Condition, "Mirror or share group: `reported_lag` is known.";
        ReportedLag, "reported_lag", Records, "Mirror or share group: the last reported lag.";
        Backlog, "backlog", Records, "Mirror or share group: the records left to process, or to process again.";
        EndAge, "end_age", Time, "Mirror or share group: the age of the end offset in the report.";
        EndOffset, "end_offset", Offset, "Mirror or share group: the end offset from which `reported_lag` was computed, as in `lag.csv`.";
        Lro, "lro", Offset, "Mirror: the last replicated offset from which it was computed.";
        StartOffset, "start_offset", Offset, "Share group: the start offset from which it was computed.";
        DeliveryCompleteCount, "delivery_complete_count", Records, "Share group: the count from which it was computed.";
        LeaderStartOffset, "leader_start_offset", Offset, "Share group: the leader's start offset (SPSO).";
        LeaderEndOffset, "leader_end_offset", Offset, "Share group: the leader's end offset (SPEO).";
        InFlight, "in_flight", Records, "Share group: the records from the start offset on whose state the leader knows.";
        PersistedStartOffset, "persisted_start_offset", Offset, "Share group: the share coordinator's start offset.";
        PersistedCount, "persisted_count", Records, "Share group: the share coordinator's delivery complete count.";
    }
}

/// A quantity, with the broker id if each replica has its own value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sampled(SampleQuantity, Option<i32>);

impl Quantity for Sampled {
    fn unit(self) -> Unit {
        self.0.unit()
    }
}

impl fmt::Display for Sampled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())?;
        self.1.map_or(Ok(()), |broker| write!(f, "({broker})"))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Subject {
    Partition {
        /// The cluster-wide index.
        index: PartitionIndex,
        /// The brokers that have a replica at some time.
        brokers: Vec<i32>,
    },
    Reader {
        kind: ReaderKind,
        name: String,
        formula: Formula,
        /// A cluster-wide index; `None` for the total.
        partition: Option<PartitionIndex>,
    },
}

impl Subject {
    pub(crate) fn quantities(&self) -> Vec<Sampled> {
        const OF_LAG: &[SampleQuantity] =
            &[HasReportedLag, ReportedLag, Backlog, EndAge, EndOffset];
        let plain = match self {
            Subject::Partition { .. } => vec![HighWatermark, IsrSize],
            Subject::Reader {
                kind: ReaderKind::Mirror,
                ..
            } => [OF_LAG, &[Lro]].concat(),
            Subject::Reader { .. } => [
                OF_LAG,
                &[StartOffset, DeliveryCompleteCount],
                &[LeaderStartOffset, LeaderEndOffset, InFlight],
                &[PersistedStartOffset, PersistedCount],
            ]
            .concat(),
        };
        let mut quantities = Vec::from_iter(plain.into_iter().map(|it| Sampled(it, None)));
        if let Subject::Partition { brokers, .. } = self {
            for &id in brokers {
                quantities.extend([InIsr, HasOffset, Offset, Leo].map(|it| Sampled(it, Some(id))));
            }
        }
        quantities
    }

    fn is_in(&self, sample: &LagSample<'_>) -> bool {
        let Subject::Reader {
            name,
            formula,
            partition,
            ..
        } = self
        else {
            return false;
        };
        (name == sample.actor && formula == sample.formula)
            && partition.map_or(sample.is_total, |it| sample.partition == Some(it))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct SampleCheck {
    pub subject: Subject,
    pub at: SimTime,
    pub condition: Condition<Sampled>,
}

#[derive(Clone, Debug)]
pub(super) struct SampleResult {
    /// The status and the evidence.
    pub result: (Status, String),
    pub margins: Vec<Margin>,
}

impl SampleCheck {
    /// The condition holds only if it is known to be true. Returns `None`
    /// unless the event is a sample of the subject.
    pub(super) fn evaluate(&self, event: &Event<'_>) -> Option<SampleResult> {
        let read: &dyn Fn(Sampled) -> Option<i64> = match (event, &self.subject) {
            (Event::Sample(sample), Subject::Partition { index, .. })
                if sample.partition == *index =>
            {
                &move |it| of_partition(it, sample)
            }
            (Event::Lag(sample), subject) if subject.is_in(sample) => {
                &move |it| of_lag(it.0, sample)
            }
            _ => return None,
        };
        let expression = &self.condition.expression;
        let describe = |it: Sampled| match (read(it), it.unit()) {
            (None, _) => format!("{it} = unknown"),
            (Some(value), Unit::Condition) => format!("{it} = {}", value != 0),
            (Some(value), Unit::Time) => format!("{it} = {value} ms"),
            (Some(value), _) => format!("{it} = {value}"),
        };
        let values = expression.quantities().map(describe).unique().join(", ");
        let range = |it| read(it).map_or(Interval::UNKNOWN, Interval::exactly);
        let fails = |part: &_| Interval::of(part, &range) != Interval::TRUE;
        let result = if fails(expression) {
            let wanted = format!("{} at {}", self.condition.failed_clause(fails), self.at);
            failure(&values, &wanted)
        } else {
            (Status::Held, values)
        };
        Some(SampleResult {
            result,
            margins: margins(expression, &range),
        })
    }
}

fn of_partition(Sampled(quantity, broker): Sampled, sample: &Sample<'_>) -> Option<i64> {
    let replica = sample.replicas.iter().find(|it| Some(it.broker) == broker);
    let assigned = replica.filter(|it| it.is_assigned);
    let offset = assigned
        .map(|it| it.known_leo)
        .filter(|&it| it >= 0 && sample.is_led);
    match quantity {
        HighWatermark => sample.is_led.then_some(sample.high_watermark),
        IsrSize => Some(sample.replicas.iter().filter(|it| it.in_isr).count() as i64),
        InIsr => Some(replica.is_some_and(|it| it.in_isr).into()),
        HasOffset => Some(offset.is_some().into()),
        Offset => offset,
        Leo => Some(assigned?.leo),
        _ => None,
    }
}

fn of_lag(quantity: SampleQuantity, sample: &LagSample<'_>) -> Option<i64> {
    use LagParts::Share;
    let if_known = |value: i64| (value >= 0).then_some(value);
    match (quantity, sample.parts) {
        (HasReportedLag, _) => Some(sample.reported.is_some().into()),
        (ReportedLag, _) => sample.reported,
        (Backlog, _) => Some(sample.backlog),
        (EndAge, _) => sample.end_age_ms.map(|age| age.as_millis()),
        (EndOffset, _) => sample.inputs.end_offset,
        (Lro, _) => sample.inputs.lro,
        (StartOffset, _) => sample.inputs.start_offset,
        (DeliveryCompleteCount, _) => sample.inputs.delivery_complete_count,
        (LeaderStartOffset, Share { leader, .. }) => Some(leader.start_offset()),
        (LeaderEndOffset, Share { leader, .. }) => Some(leader.end_offset()),
        (InFlight, Share { leader, .. }) => {
            let start = leader.start_offset();
            let runs = leader.runs();
            Some(
                runs.map(|(run, _)| (run.last + 1 - run.first.max(start)).max(0))
                    .sum(),
            )
        }
        (PersistedStartOffset, Share { persisted, .. }) => if_known(persisted.start_offset),
        (PersistedCount, Share { persisted, .. }) => if_known(persisted.delivery_complete_count),
        _ => None,
    }
}
