//! Evaluates a condition on one *sample*: the state of a partition, a mirror or a share group at one time.
//!
//! For example, `holds = "in_isr(2) && hw >= 100"` with `at = "5s"` reads two *quantities* of a partition.
//! A quantity can be unknown, such as the high watermark without a leader. A condition whose result depends
//! on an unknown quantity fails.

use std::fmt;

use isrlab_protocol::expression::{Quantity, Unit};
use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, LagParts, LagSample, PartitionIndex, Sample};
use isrlab_sim::interval::{Interval, is_always_true};
use itertools::Itertools;

use self::SampleQuantity::*;
use super::margin::{Margin, margins};
use super::measurement::{Measurement, measurement};
use super::{ExpectationStatus, ParsedCondition, failure};

isrlab_protocol::quantities! {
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
pub(crate) struct Sampled {
    quantity: SampleQuantity,
    broker: Option<i32>,
}

impl Quantity for Sampled {
    fn unit(self) -> Unit {
        self.quantity.unit()
    }
}

impl fmt::Display for Sampled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.quantity.name())?;
        if let Some(broker) = self.broker {
            write!(f, "({broker})")?;
        }
        Ok(())
    }
}

/// The part of the cluster whose sample is checked, from the key `of`.
#[derive(Clone, Debug)]
pub(crate) enum SampleScope {
    Partition {
        /// The cluster-wide index of the partition.
        index: PartitionIndex,
        /// The brokers that have a replica at some time.
        brokers: Vec<i32>,
    },
    /// A mirror or a share group, with the formula that computes its reported lag.
    Reader {
        kind: ReaderKind,
        name: String,
        formula: Formula,
        /// The cluster-wide index of one partition; `None` for the total of all that it reads.
        partition: Option<PartitionIndex>,
    },
}

impl SampleScope {
    /// Returns the quantities that a condition on this subject can name.
    pub(crate) fn quantities(&self) -> Vec<Sampled> {
        const OF_LAG: &[SampleQuantity] =
            &[HasReportedLag, ReportedLag, Backlog, EndAge, EndOffset];
        let of_subject = match self {
            SampleScope::Partition { .. } => vec![HighWatermark, IsrSize],
            SampleScope::Reader {
                kind: ReaderKind::Mirror,
                ..
            } => [OF_LAG, &[Lro]].concat(),
            SampleScope::Reader { .. } => [
                OF_LAG,
                &[StartOffset, DeliveryCompleteCount],
                &[LeaderStartOffset, LeaderEndOffset, InFlight],
                &[PersistedStartOffset, PersistedCount],
            ]
            .concat(),
        };

        let mut quantities = Vec::new();
        for quantity in of_subject {
            quantities.push(Sampled {
                quantity,
                broker: None,
            });
        }
        if let SampleScope::Partition { brokers, .. } = self {
            for &id in brokers {
                for quantity in [InIsr, HasOffset, Offset, Leo] {
                    quantities.push(Sampled {
                        quantity,
                        broker: Some(id),
                    });
                }
            }
        }
        quantities
    }

    /// Whether a sample of lag is about this subject.
    fn is_in(&self, sample: &LagSample<'_>) -> bool {
        let SampleScope::Reader {
            name,
            formula,
            partition,
            ..
        } = self
        else {
            return false;
        };

        let is_same_partition = match *partition {
            Some(index) => sample.partition == Some(index),
            None => sample.is_total,
        };
        name == sample.actor && formula == sample.formula && is_same_partition
    }
}

/// A condition that must hold for the subject's sample at one time.
#[derive(Clone, Debug)]
pub(crate) struct SampleCheck {
    pub subject: SampleScope,
    pub at: SimTime,
    pub condition: ParsedCondition<Sampled>,
}

/// The result of a [`SampleCheck`], which becomes part of a [`super::ExpectationResult`].
#[derive(Clone, Debug)]
pub(super) struct SampleResult {
    pub status: ExpectationStatus,
    pub evidence: String,
    pub margins: Vec<Margin>,
    pub measurement: Option<Measurement>,
}

impl SampleCheck {
    /// Whether the condition is true for every value that its quantities can have.
    pub(super) fn is_always_true(&self) -> bool {
        use SampleQuantity::{Backlog, IsrSize, Leo};
        is_always_true(&self.condition.expression, None, |sampled| {
            match sampled.quantity {
                IsrSize | Leo | Backlog => Interval::NON_NEGATIVE,
                _ if sampled.unit() == Unit::Condition => Interval::UNDECIDED,
                // These can be negative or unknown, and an unknown value fails.
                _ => Interval::UNKNOWN,
            }
        })
    }

    /// Checks the condition, which holds only if it is known to be true.
    /// Returns `None` unless the event is a sample of the subject.
    pub(super) fn evaluate(&self, event: &Event<'_>) -> Option<SampleResult> {
        let read: &dyn Fn(Sampled) -> Option<i64> = match (event, &self.subject) {
            (Event::Sample(sample), SampleScope::Partition { index, .. })
                if sample.partition == *index =>
            {
                &move |sampled| of_partition(sampled, sample)
            }
            (Event::Lag(sample), subject) if subject.is_in(sample) => {
                &move |sampled: Sampled| of_lag(sampled.quantity, sample)
            }
            _ => return None,
        };

        let expression = &self.condition.expression;
        let describe = |sampled: Sampled| match (read(sampled), sampled.unit()) {
            (None, _) => format!("{sampled} = unknown"),
            (Some(value), Unit::Condition) => format!("{sampled} = {}", value != 0),
            (Some(value), Unit::Time) => format!("{sampled} = {value} ms"),
            (Some(value), _) => format!("{sampled} = {value}"),
        };
        let values = expression.quantities().map(describe).unique().join(", ");

        let range = |sampled| read(sampled).map_or(Interval::UNKNOWN, Interval::exactly);
        let fails = |part: &_| Interval::of(part, &range) != Interval::TRUE;
        let has_failed = fails(expression);
        let (text, clause) = if has_failed {
            self.condition.first_failing_clause(fails)
        } else {
            (self.condition.text.as_str(), expression)
        };
        let (status, evidence) = if has_failed {
            failure(&values, &format!("{text} at {}", self.at))
        } else {
            (ExpectationStatus::Held, values)
        };
        Some(SampleResult {
            status,
            evidence,
            margins: margins(expression, &range),
            measurement: measurement(text, clause, &range),
        })
    }
}

/// Reads a quantity from the sample of a partition; `None` if it is unknown.
fn of_partition(Sampled { quantity, broker }: Sampled, sample: &Sample<'_>) -> Option<i64> {
    let replica = sample
        .replicas
        .iter()
        .find(|replica| Some(replica.broker) == broker);
    let assigned = replica.filter(|replica| replica.is_assigned);
    // `known_leo` is -1 while the leader does not know it.
    let offset = assigned
        .map(|replica| replica.known_leo)
        .filter(|&offset| offset >= 0 && sample.is_led);

    match quantity {
        HighWatermark => sample.is_led.then_some(sample.high_watermark),
        IsrSize => Some(
            sample
                .replicas
                .iter()
                .filter(|replica| replica.in_isr)
                .count() as i64,
        ),
        InIsr => Some(replica.is_some_and(|replica| replica.in_isr).into()),
        HasOffset => Some(offset.is_some().into()),
        Offset => offset,
        Leo => Some(assigned?.leo),
        _ => None,
    }
}

/// Reads a quantity from the sample of a mirror or share group; `None` if it is unknown.
fn of_lag(quantity: SampleQuantity, sample: &LagSample<'_>) -> Option<i64> {
    use LagParts::Share;
    // The persisted state has a negative value for "unknown".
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
            // A run is a range of offsets. Only its part from the start offset on counts.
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
