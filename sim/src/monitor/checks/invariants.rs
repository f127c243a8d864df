//! Checks the invariants that users write in a scenario.
//!
//! An [`InvariantSpec`] has a condition over quantities, such as the size of the ISR. It applies only while its premise
//! is true. With `within`, the condition may be false for up to that duration.
//!
//! A partition is evaluated on two kinds of [`Occasion`]: after an event that can change its quantities, and when the
//! passing of time alone may change a result.
//!
//! Between events, only `time`, `since_caught_up` and `writable` change. To avoid an evaluation in every millisecond,
//! expressions are evaluated on ranges of values, which gives a [`Forecast`] of how long the result stays the same.
//!
//! An unknown quantity has the range of all values. `a && b` is thus false if `a` is false, whether or not `b` is
//! known.
//!
//! `writable` is false during an outage, which begins when the application sends a record that later turns out to wait
//! too long. So `writable` is known only after the run. The first run assumes that it is true, and a run with outages
//! is repeated with [`InvariantChecker::set_outages`].

use std::collections::BTreeSet;
use std::fmt;

use crate::engine::{SimDuration, SimTime};
use crate::event::BrokerChangeKind;
use crate::history::{Outages, Timeline};
use crate::interval::Interval;
use crate::monitor::tracker::{PartitionRecord, Tracker};
use crate::spec::ClusterSpec;
use crate::spec::invariant::{InvariantSpec, InvariantVariable, StateQuantity};
use crate::summary::{InvariantResult, InvariantViolation};
use crate::view::View;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::expression::{Expression, Quantity, Unit};
use isrlab_protocol::node::{Config, Host, NodeEvent, REPLICAS_MAX, Replica, clock_ms};
use isrlab_protocol::{ReplicaSet, ReplicaSlot, UNKNOWN_OFFSET};

/// The value of the quantity `leader` while a partition has no leader.
const NO_LEADER: i64 = -1;

/// Bit masks for groups of quantities. After an event, only the invariants that read a changed group are evaluated.
mod group {
    pub(crate) const LEADER_LOG: u8 = 1;
    pub(crate) const FETCH: u8 = 2;
    pub(crate) const FOLLOWER_LOG: u8 = 4;
    pub(crate) const ALL: u8 = u8::MAX;

    /// Returns the groups that a quantity belongs to; 0 if only the events that change [`ALL`] groups affect it.
    pub(crate) fn of(quantity: super::StateQuantity) -> u8 {
        use super::StateQuantity::*;
        match quantity {
            Leo | HighWatermark => LEADER_LOG,
            Lag => LEADER_LOG | FOLLOWER_LOG,
            Offset | SinceCaughtUp => FETCH,
            FollowerLeo => FOLLOWER_LOG,
            _ => 0,
        }
    }
}

/// Why a partition is evaluated. An `i32` is a `broker.id`, and a `u32` is the index of a fault.
///
/// If one event gives several reasons, a violation reports the reason that comes last in this list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    #[default]
    Time,
    HighWatermark,
    IdleFetch,
    Fetched(i32),
    Replicated(i32),
    Appended,
    Outage,
    Metadata(i32),
    Truncated(i32),
    Resigned(i32),
    BecameLeader(i32),
    Isr,
    MinIsr,
    Elected(Option<i32>),
    Started(i32),
    FaultEnded(u32),
    FaultStarted(u32),
    Start,
}

impl Reason {
    /// Returns the reason to report if both apply.
    #[inline]
    fn most_important(self, other: Reason) -> Reason {
        self.max(other)
    }

    /// Returns the [`group`]s of the quantities that can have changed.
    fn groups(self) -> u8 {
        match self {
            Reason::HighWatermark | Reason::Appended => group::LEADER_LOG,
            Reason::IdleFetch | Reason::Fetched(_) => group::FETCH,
            Reason::Replicated(_) => group::FOLLOWER_LOG,
            _ => group::ALL,
        }
    }

    /// Returns a phrase for the report of a violation, such as "after broker 1 started".
    fn describe(self, faults: &[ActiveFault]) -> String {
        let name = |fault: u32| &faults[fault as usize].name;
        let event = match self {
            Reason::Time => return "as time passed".to_owned(),
            Reason::Start => return "at the start of the run".to_owned(),
            Reason::HighWatermark => "the high watermark moved".to_owned(),
            Reason::IdleFetch => "a fetch without new records".to_owned(),
            Reason::Fetched(id) => format!("the leader handled a fetch of broker {id}"),
            Reason::Replicated(id) => format!("broker {id} copied records"),
            Reason::Appended => "the leader appended records".to_owned(),
            Reason::Metadata(id) => format!("broker {id} applied a change of the partition"),
            Reason::Truncated(id) => format!("broker {id} truncated its log"),
            Reason::Resigned(id) => format!("broker {id} stopped leading"),
            Reason::BecameLeader(id) => format!("broker {id} began to lead"),
            Reason::Outage => "an outage began".to_owned(),
            Reason::Isr => "the ISR or the replicas changed".to_owned(),
            Reason::MinIsr => "min.insync.replicas changed".to_owned(),
            Reason::Elected(Some(id)) => format!("the controller elected broker {id}"),
            Reason::Elected(None) => "the controller found no leader".to_owned(),
            Reason::Started(id) => format!("broker {id} started"),
            Reason::FaultEnded(fault) => format!("the fault {} ended", name(fault)),
            Reason::FaultStarted(fault) => format!("the fault {} began", name(fault)),
        };
        format!("after {event}")
    }
}

/// A fault, with the state that decides whether it counts as active.
#[derive(Clone, Debug)]
struct ActiveFault {
    name: String,
    /// The number of times that the fault has started and not yet ended.
    occurrences: u32,
    /// The brokers that the fault has stopped, and that have not started again.
    stopped: Vec<BrokerIndex>,
}

impl ActiveFault {
    fn is_active(&self) -> bool {
        self.occurrences > 0 || !self.stopped.is_empty()
    }
}

/// The truth of an invariant for one partition or follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Truth {
    /// The premise is false, so the invariant does not apply.
    NoPremise,
    Holds,
    Fails,
    Unknown,
}

/// The truth of an invariant now, and how long that truth lasts if no event happens.
///
/// For example, a follower was caught up 4 s ago. Over the next 5 s, `since_caught_up` has the range 4 to 9 s, so
/// `since_caught_up < 10s` stays true. If a range allows both results, the time span is halved until it does not.
struct Forecast {
    truth: Truth,
    /// The truth stays the same for at least this many milliseconds.
    span_ms: i64,
    /// Whether an idle fetch (see [`IdleFetches`]) can change the truth during `span_ms`.
    watches_fetches: bool,
}

/// Whether the range of `since_caught_up` includes the effect of idle fetches.
///
/// An idle fetch is a follower's fetch that skips the partition, because the partition has no new records. It causes no
/// evaluation of the partition, but it resets `since_caught_up` to 0.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IdleFetches {
    Covered,
    Ignored,
}

/// The occasion on which a partition is evaluated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    /// An event has touched the partition, which means that it may have changed the partition's quantities. More events
    /// may follow at the same simulated time.
    Touched,
    /// The time in [`Watch::due`] has come: a result may have changed with the clock, or a `within` period ends. All
    /// events at this simulated time have happened.
    Due,
}

/// Reads the quantities of one partition and one of its followers, as ranges of values from `now` on.
#[derive(Clone, Copy)]
struct Reading<'a> {
    tracker: &'a Tracker,
    view: &'a View<'a>,
    faults: &'a [ActiveFault],
    partition: PartitionIndex,
    record: &'a PartitionRecord,
    /// The leader according to the controller; `None` if there is no leader, or that broker is not acting as leader.
    leader: Option<(Host, &'a Replica)>,
    /// The follower's position among the replicas. [`Check::evaluate`] sets it for each follower.
    slot: ReplicaSlot,
    now: SimTime,
    /// The ranges of values cover the time from `now` until this many milliseconds later.
    span_ms: i64,
    idle_fetches: IdleFetches,
    /// Whether the partition is outside an outage; `None` if no producer writes to it.
    writable: Option<bool>,
}

impl Reading<'_> {
    #[inline]
    fn truth(&self, invariant: &InvariantSpec) -> Truth {
        let premise = invariant
            .premise
            .as_ref()
            .map_or(Interval::TRUE, |premise| self.bounds(premise));
        if premise == Interval::FALSE {
            return Truth::NoPremise;
        }
        match (premise, self.bounds(&invariant.condition)) {
            (Interval::TRUE, Interval::TRUE) => Truth::Holds,
            (Interval::TRUE, Interval::FALSE) => Truth::Fails,
            _ => Truth::Unknown,
        }
    }

    fn bounds(&self, expression: &Expression<InvariantVariable>) -> Interval {
        Interval::of(expression, &|quantity| self.value(quantity))
    }

    /// Returns the range of a quantity's values from `now` until `span_ms` later.
    #[inline]
    fn value(&self, quantity: InvariantVariable) -> Interval {
        use StateQuantity::*;
        let Reading {
            view,
            partition,
            record,
            slot,
            ..
        } = *self;
        let quantity = match quantity {
            InvariantVariable::State(quantity) => quantity,
            InvariantVariable::Fault(index) => {
                return Interval::exactly(self.faults[index].is_active());
            }
        };

        let leader = self.leader.map(|(_, replica)| replica.state());
        let offset = || {
            Some(leader?.follower(slot).log_end_offset).filter(|&offset| offset != UNKNOWN_OFFSET)
        };
        let value = match quantity {
            Time => return self.growing(self.now.as_millis() as i64),
            SinceCaughtUp => return self.since_caught_up(),
            // False is 0 and true is 1, so the range from 0 to 1 means "unknown".
            Writable => return self.writable.map_or(Interval(0, 1), Interval::exactly),
            Faults => Some(self.faults.iter().filter(|fault| fault.is_active()).count() as i64),
            HasLeader => Some(record.leader.is_some().into()),
            Leader => Some(record.leader.map_or(NO_LEADER, |slot| self.id(slot).into())),
            IsrSize => Some(record.isr.len() as i64),
            MinIsr => Some(
                self.tracker
                    .min_insync_replicas(view.config, partition)
                    .into(),
            ),
            Replicas => Some(record.replicas.len() as i64),
            Leo => leader.map(|state| state.log_end_offset()),
            HighWatermark => leader.map(|state| state.high_watermark()),
            LagTimeMax => Some(view.config.leader.lag.time_max.as_millis()),
            Follower => Some(self.id(slot).into()),
            InIsr => Some(record.isr.contains(slot).into()),
            Offset => offset(),
            FollowerLeo => Some(view.replica(partition, slot).log().log_end_offset),
            Lag => self.leader.map(|(_, replica)| {
                view.follower_lag(replica.into(), view.replica(partition, slot))
            }),
        };
        value.map_or(Interval::UNKNOWN, Interval::exactly)
    }

    /// Returns the range of a value in milliseconds that grows with the clock.
    fn growing(&self, value: i64) -> Interval {
        Interval(value.into(), (value + self.span_ms).into())
    }

    fn since_caught_up(&self) -> Interval {
        let Some((host, replica)) = self.leader else {
            return Interval::UNKNOWN;
        };
        let follower = self.view.follower(host, self.slot);
        let bounds = self.growing(follower.caught_up_age(clock_ms(self.now)).as_millis());
        let is_idle = replica.state().isr().contains(self.slot)
            && follower.log_end_offset == replica.log().log_end_offset;
        if self.idle_fetches == IdleFetches::Covered && is_idle {
            let Interval(_, highest) = bounds;
            Interval(0, highest)
        } else {
            bounds
        }
    }

    /// Returns the `broker.id` of the replica at this position in the assignment.
    fn id(&self, slot: ReplicaSlot) -> i32 {
        self.tracker
            .id_of(self.view.config, self.partition, slot)
            .broker
    }

    /// Returns the truth of the invariant now, and a time of at most `span_ms` for which that truth stays the same.
    fn forecast(&self, invariant: &InvariantSpec, mut span_ms: i64) -> Forecast {
        let truth_over = |span_ms, idle_fetches| {
            let reading = Reading {
                span_ms,
                idle_fetches,
                ..*self
            };
            reading.truth(invariant)
        };
        // Try the whole span first. If the ranges over the whole span give a definite result, that result cannot
        // change.
        let lasting = truth_over(span_ms, IdleFetches::Covered);
        if lasting != Truth::Unknown {
            return Forecast {
                truth: lasting,
                span_ms,
                watches_fetches: false,
            };
        }

        let truth = self.truth(invariant);
        if truth == Truth::Unknown {
            // The truth is unknown now, but may become known as time passes. There is no need to watch fetches, because
            // a follower whose offset is unknown has no idle fetches.
            return Forecast {
                truth,
                span_ms: self.steady_span(invariant, span_ms),
                watches_fetches: false,
            };
        }

        // If an idle fetch could change the truth right now, no span is short enough to rule that out. In that case,
        // leave idle fetches out of the ranges, and evaluate the partition again after the next fetch.
        let watches_fetches = truth_over(0, IdleFetches::Covered) != truth;
        let idle_fetches = if watches_fetches {
            IdleFetches::Ignored
        } else {
            IdleFetches::Covered
        };
        while truth_over(span_ms, idle_fetches) != truth {
            span_ms /= 2;
        }
        Forecast {
            truth,
            span_ms,
            watches_fetches,
        }
    }

    /// Returns a time up to `span_ms` in which no comparison of the invariant changes its result.
    fn steady_span(&self, invariant: &InvariantSpec, mut span_ms: i64) -> i64 {
        let conditions = invariant.expressions().flat_map(Expression::parts);
        for part in conditions.filter(|part| part.unit() == Some(Unit::Condition)) {
            while (Reading { span_ms, ..*self }).bounds(part) != self.bounds(part) {
                span_ms /= 2;
            }
        }
        span_ms
    }

    /// Lists the quantities that the invariant reads, and the state of the partition.
    fn describe(&self, invariant: &InvariantSpec) -> String {
        use StateQuantity::*;
        let mut values = Vec::new();
        for quantity in quantities(invariant).chain([Leader, HighWatermark, Leo]) {
            let value = match (
                self.value(InvariantVariable::State(quantity)),
                quantity.unit(),
            ) {
                (Interval(low, high), _) if low < high => "unknown".to_owned(),
                (Interval(id, _), _) if quantity == Leader && id == i128::from(NO_LEADER) => {
                    "none".to_owned()
                }
                (Interval(value, _), Unit::Condition) => (value != 0).to_string(),
                // Kafka writes 0 and −1 as the time for "never".
                (Interval(age, _), _)
                    if quantity == SinceCaughtUp
                        && age >= clock_ms(self.now).as_millis().into() =>
                {
                    "never".to_owned()
                }
                (Interval(ms, _), Unit::Time) => SimDuration::from_millis(ms as u64).to_string(),
                (Interval(value, _), _) => value.to_string(),
            };
            let text = format!("{quantity} = {value}");
            if !values.contains(&text) {
                values.push(text);
            }
        }

        let isr = self.record.isr.iter().map(|slot| self.id(slot));
        let faults = self.faults.iter().filter(|fault| fault.is_active());
        format!(
            "{}, ISR = [{}], active faults = [{}]",
            values.join(", "),
            joined(isr),
            joined(faults.map(|fault| &fault.name))
        )
    }
}

fn joined(values: impl Iterator<Item = impl fmt::Display>) -> String {
    values
        .map(|value| value.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}

/// Returns the quantities that an invariant reads, without the named faults.
fn quantities(invariant: &InvariantSpec) -> impl Iterator<Item = StateQuantity> {
    invariant
        .quantities()
        .filter_map(|quantity| match quantity {
            InvariantVariable::State(quantity) => Some(quantity),
            InvariantVariable::Fault(_) => None,
        })
}

/// When and why a condition with `within` became false.
#[derive(Clone, Copy, Debug)]
struct Failure {
    since: SimTime,
    reason: Reason,
}

/// For each replica of a partition, the `within` period that is running: the condition has become false, and has not
/// been true again since.
type OpenPeriods = [Option<Failure>; REPLICAS_MAX];

/// The purpose of a [`Check`]. A `usize` is the index of the user's invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// Checks the invariant as the user wrote it.
    Own,
    /// Checks [`InvariantSpec::worst_case`], which assumes that the cluster behaves as badly as possible. If even that
    /// version holds, the scenario could not have violated the user's invariant, and so did not test it.
    WorstCase(usize),
    /// Checks the invariant with additional outages: periods in which a partition could not commit, but no record was
    /// waiting to reveal that. If only this version fails, the load was too sparse to test the invariant.
    WithMissed(usize),
}

/// One invariant and its results so far.
#[derive(Clone, Debug)]
struct Check {
    invariant: InvariantSpec,
    /// The [`group`]s of the quantities that the invariant reads.
    groups: u8,
    /// Whether the invariant reads a quantity of a follower, and so is evaluated for each follower.
    is_of_follower: bool,
    /// Whether the invariant reads a quantity that grows with the clock.
    reads_time: bool,
    /// Whether each partition has violated the invariant. Such a partition is not evaluated again.
    is_violated: Vec<bool>,
    /// Whether the latest result of each partition depended on an unknown value.
    is_unknown: Vec<bool>,
    /// The open `within` periods of each partition; empty without `within`.
    open_periods: Vec<OpenPeriods>,
    /// The outages of each partition; empty unless [`InvariantChecker::set_outages`] has set them.
    outages: Vec<Timeline>,
    role: Role,
    result: InvariantResult,
}

impl Check {
    fn new(invariant: &InvariantSpec, role: Role, partitions: usize) -> Self {
        use StateQuantity::{SinceCaughtUp, Time};
        Check {
            groups: quantities(invariant).fold(0, |all, quantity| all | group::of(quantity)),
            is_of_follower: quantities(invariant).any(StateQuantity::is_of_follower),
            reads_time: quantities(invariant)
                .any(|quantity| matches!(quantity, Time | SinceCaughtUp)),
            is_violated: vec![false; partitions],
            is_unknown: vec![false; partitions],
            open_periods: vec![
                OpenPeriods::default();
                invariant.within.as_ref().map_or(0, |_| partitions)
            ],
            outages: Vec::new(),
            role,
            result: InvariantResult {
                name: invariant.name.clone(),
                text: invariant.text.clone(),
                ..InvariantResult::default()
            },
            invariant: invariant.clone(),
        }
    }

    /// Evaluates the invariant for a partition, and lowers `watch.due` to the time of its next evaluation.
    #[inline]
    fn evaluate(&mut self, mut reading: Reading<'_>, watch: &mut Watch, occasion: Occasion) {
        let Reading {
            now,
            partition,
            record,
            ..
        } = reading;
        let slots = match (self.is_of_follower, record.leader) {
            // The invariant reads no quantity of a follower, so one evaluation with any replica is enough.
            (false, _) => ReplicaSet::only(0),
            (true, None) => record.replicas,
            (true, Some(leader)) => record.replicas.without(ReplicaSet::only(leader)),
        };
        let reason = self.apply_outages(&mut reading, watch);
        let within = self
            .invariant
            .time_limit(reading.view.config.leader.lag.time_max);

        // Clear the running `within` periods. The loop restores a period if its condition is still false or unknown.
        let previous = self
            .open_periods
            .get_mut(partition.index())
            .map(std::mem::take);
        self.is_unknown[partition] = false;
        for slot in slots.iter() {
            reading.slot = slot;
            let earlier = previous.as_ref().and_then(|periods| periods[slot]);
            match self.truth(&reading, watch) {
                Truth::NoPremise => {}

                Truth::Unknown => {
                    self.result.was_unknown = true;
                    self.is_unknown[partition] = true;
                    // An unknown result does not show that the condition is true again, so the `within` period keeps
                    // running.
                    if let (Some(Failure { since, .. }), Some(within)) = (earlier, within) {
                        self.open_periods[partition][slot] = earlier;
                        if now < since + within {
                            watch.due = watch.due.min(since + within);
                        } else {
                            self.result.untestable = Some(
                                "its condition was false, and then unknown until its time limit",
                            );
                        }
                    }
                }

                Truth::Holds => self.result.is_tested = true,
                Truth::Fails => {
                    self.result.is_tested = true;
                    let Some(within) = within else {
                        return self.violate(&reading, reason.describe(reading.faults));
                    };

                    let Failure { since, reason } =
                        earlier.unwrap_or(Failure { since: now, reason });
                    if occasion == Occasion::Due && now >= since + within {
                        let reason = reason.describe(reading.faults);
                        let event = format!("the condition became false at {since}, {reason}");
                        return self.violate(&reading, event);
                    }
                    self.open_periods[partition][slot] = Some(Failure { since, reason });
                    watch.due = watch.due.min(now.max(since + within));
                }
            }
        }
    }

    /// Sets `reading.writable` from the partition's outages, and lowers `watch.due` to the next change of `writable`.
    /// Returns the reason for this evaluation, which can be an outage that begins now.
    #[inline]
    fn apply_outages(&self, reading: &mut Reading<'_>, watch: &mut Watch) -> Reason {
        let now = reading.now;
        let timeline = self.outages.get(reading.partition.index());
        let Some(outage) = timeline.and_then(|timeline| timeline.next(now)) else {
            return watch.reason;
        };

        let is_writable = now < outage.from;
        reading.writable = Some(is_writable);
        let changes_at = if is_writable {
            outage.from
        } else {
            outage.until
        };
        watch.due = watch.due.min(changes_at);

        if now == outage.from {
            watch.reason.most_important(Reason::Outage)
        } else {
            watch.reason
        }
    }

    /// Returns the truth of the invariant now. Lowers `watch.due` if time alone may change the truth earlier.
    #[inline]
    fn truth(&self, reading: &Reading<'_>, watch: &mut Watch) -> Truth {
        if !self.reads_time {
            return reading.truth(&self.invariant);
        }

        // The forecast must cover each millisecond before the evaluation that is already planned.
        let now_ms = reading.now.as_millis();
        let last_ms = (watch.due - SimDuration::from_nanos(1)).as_millis();
        let wanted_ms = last_ms.saturating_sub(now_ms) as i64;
        let Forecast {
            truth,
            span_ms,
            watches_fetches,
        } = reading.forecast(&self.invariant, wanted_ms);
        watch.watches_fetches |= watches_fetches;
        if span_ms < wanted_ms {
            watch.due = SimTime::from_millis(now_ms + span_ms as u64 + 1);
        }
        truth
    }

    /// Counts a partition that violates the invariant. Only the first violation is described.
    #[cold]
    fn violate(&mut self, reading: &Reading<'_>, event: String) {
        self.is_violated[reading.partition] = true;
        self.result.partitions += 1;
        let first = || InvariantViolation {
            at: reading.now,
            partition: reading.partition,
            follower: self.is_of_follower.then(|| reading.id(reading.slot)),
            event,
            state: reading.describe(&self.invariant),
        };
        self.result.violation.get_or_insert_with(first);
    }
}

/// When and why a partition is evaluated next.
#[derive(Clone, Copy, Debug)]
struct Watch {
    /// The [`group`]s that the current event has touched.
    touched_groups: u8,
    reason: Reason,
    /// When time alone may change a result; `SimTime::MAX` for never.
    due: SimTime,
    /// Whether an idle fetch (see [`IdleFetches`]) can change a result, so that any fetch must cause an evaluation.
    watches_fetches: bool,
}

/// All invariants, and the partitions that have to be evaluated.
#[derive(Clone, Debug, Default)]
pub(crate) struct InvariantChecker {
    checks: Vec<Check>,
    /// The [`group`]s of the quantities that any check reads.
    groups: u8,
    faults: Vec<ActiveFault>,
    /// When and why each partition is evaluated next.
    watches: Vec<Watch>,
    /// The partitions that the current event has touched.
    touched: Vec<PartitionIndex>,
    /// The [`Watch::due`] time of each partition for which an evaluation is planned, earliest first.
    due_times: BTreeSet<(SimTime, PartitionIndex)>,
    /// Whether a producer writes to each partition.
    has_producers: Vec<bool>,
    /// The partitions with [`Watch::watches_fetches`].
    watching: Vec<PartitionIndex>,
    /// The total number of fetches in the cluster, as of the previous event.
    fetches: u64,
}

impl InvariantChecker {
    /// Returns `None` if the cluster has no invariants.
    pub(crate) fn new(spec: &ClusterSpec, partitions: usize) -> Option<Box<Self>> {
        let invariants = spec.invariants.iter();
        let worst_cases = invariants
            .clone()
            .enumerate()
            .filter_map(|(index, invariant)| {
                Some(Check::new(
                    &invariant.worst_case()?,
                    Role::WorstCase(index),
                    partitions,
                ))
            });
        let own = invariants.map(|invariant| Check::new(invariant, Role::Own, partitions));
        let checks: Vec<_> = own.chain(worst_cases).collect();
        if checks.is_empty() {
            return None;
        }
        let groups = checks.iter().fold(0, |all, check| all | check.groups);

        let faults = spec.faults.iter().map(|fault| ActiveFault {
            name: fault.name.clone(),
            occurrences: 0,
            stopped: Vec::new(),
        });
        let mut has_producers = vec![false; partitions];
        for stream in spec.streams() {
            has_producers[stream.partition] = true;
        }
        let watch = Watch {
            touched_groups: 0,
            reason: Reason::Time,
            due: SimTime::MAX,
            watches_fetches: false,
        };

        let mut checker = Box::new(InvariantChecker {
            checks,
            groups,
            faults: faults.collect(),
            watches: vec![watch; partitions],
            has_producers,
            ..Self::default()
        });
        checker.touch_all(Reason::Start);
        Some(checker)
    }

    /// Marks a partition for evaluation, if `reason` can change a quantity that some check reads.
    #[inline]
    fn touch(&mut self, partition: PartitionIndex, reason: Reason) {
        let groups = reason.groups();
        let watch = &mut self.watches[partition];
        if groups == group::ALL || groups & self.groups != 0 {
            if watch.touched_groups == 0 {
                self.touched.push(partition);
            }
            watch.touched_groups |= groups;
            watch.reason = watch.reason.most_important(reason);
        }
    }

    /// Marks every partition for evaluation, in index order. If several partitions fail together, the report thus names
    /// the lowest index.
    fn touch_all(&mut self, reason: Reason) {
        (0..self.watches.len() as u32).for_each(|index| self.touch(PartitionIndex(index), reason));
    }

    /// Marks the partitions with [`Watch::watches_fetches`] for evaluation, if any fetch has happened since the last
    /// call. `fetches` is the total number of fetches so far.
    #[inline]
    fn touch_watching(&mut self, fetches: u64) {
        if self.fetches == fetches {
            return;
        }

        self.fetches = fetches;
        while let Some(partition) = self.watching.pop() {
            self.watches[partition].watches_fetches = false;
            self.touch(partition, Reason::IdleFetch);
        }
    }

    #[inline]
    fn is_due_before(&self, time: SimTime) -> bool {
        self.due_times.first().is_some_and(|&(due, _)| due < time)
    }

    /// Evaluates the checks that the changes of a partition affect.
    fn evaluate(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        partition: PartitionIndex,
        now: SimTime,
        occasion: Occasion,
    ) {
        let record = &tracker.partitions[partition];
        let host = record
            .leader
            .map(|slot| view.config.partitions[partition].hosts[slot]);
        let leader = host.map(|host| (host, view.replica_on(host)));
        let reading = Reading {
            tracker,
            view,
            faults: &self.faults,
            partition,
            record,
            leader: leader.filter(|(_, replica)| replica.state().is_leading()),
            slot: 0,
            now,
            span_ms: 0,
            idle_fetches: IdleFetches::Ignored,
            writable: self.has_producers[partition].then_some(true),
        };

        let watch = &mut self.watches[partition];
        let before = *watch;
        for check in &mut self.checks {
            let is_touched = occasion == Occasion::Due
                || watch.touched_groups == group::ALL
                || watch.touched_groups & check.groups != 0;
            if is_touched && !check.is_violated[partition] {
                check.evaluate(reading, watch, occasion);
            }
        }

        watch.touched_groups = 0;
        watch.reason = Reason::Time;
        if watch.due != before.due {
            self.due_times.remove(&(before.due, partition));
            self.due_times.insert((watch.due, partition));
        }
        if watch.watches_fetches && !before.watches_fetches {
            self.watching.push(partition);
        }
    }

    /// Returns the result of each of the user's invariants. First evaluate all partitions that are due.
    fn results(&self) -> Vec<InvariantResult> {
        let mut results = Vec::new();
        for check in &self.checks {
            let open = check.open_periods.iter().flatten().flatten();
            let ends_unknown = check.is_unknown.contains(&true);
            let unknown = ends_unknown
                .then_some("it needs a value that was unknown at the end; try premise = 'in_isr'");

            // The `Role::Own` checks come first, so `results[index]` exists. A check with another role adds no result,
            // and can only mark the user's invariant as untestable.
            match (check.role, &check.result.violation) {
                (Role::Own, _) => results.push(InvariantResult {
                    open: open.map(|failure| failure.since).min(),
                    untestable: check.result.untestable.or(unknown),
                    ..check.result.clone()
                }),
                (Role::WorstCase(index), None) if results[index].is_tested => {
                    results[index].untestable = Some("it never applied for as long as `within`");
                }
                (Role::WithMissed(index), violation)
                    if violation.is_some() || open.clone().count() > 0 =>
                {
                    results[index].untestable = Some(Outages::MISSED)
                }
                _ => {}
            }
        }
        results
    }

    /// Marks the partition that an event changes for evaluation. `broker` is the broker that emitted the event.
    #[inline(never)]
    pub(crate) fn on_event(
        &mut self,
        tracker: &Tracker,
        event: NodeEvent<'_>,
        broker: BrokerIndex,
        config: &Config,
    ) {
        let id = tracker.ids[broker];
        let partitions = &config.partitions;

        let (partition, reason) = match event {
            NodeEvent::Appended { replica, .. } => (replica.partition(), Reason::Appended),
            NodeEvent::HighWatermark { replica, from } if from != replica.log().high_watermark => {
                (replica.partition(), Reason::HighWatermark)
            }
            NodeEvent::FetchRead {
                partition, slot, ..
            } => {
                let follower = tracker.ids[partitions[partition].hosts[slot].broker];
                (partition, Reason::Fetched(follower))
            }
            NodeEvent::Replicated(replica, _) => (replica.partition(), Reason::Replicated(id)),
            NodeEvent::Truncated { replica, .. } | NodeEvent::Deleted { replica, .. } => {
                (replica.partition(), Reason::Truncated(id))
            }
            NodeEvent::BecameLeader(replica) => (replica.partition(), Reason::BecameLeader(id)),
            NodeEvent::Resigned(replica) => (replica.partition(), Reason::Resigned(id)),
            NodeEvent::RoleChanged(partition) => (partition, Reason::Metadata(id)),
            NodeEvent::IsrWritten(replica) => (replica.partition(), Reason::Isr),
            NodeEvent::MinIsrChanged(partition, _) => (partition, Reason::MinIsr),
            NodeEvent::PartitionChanged {
                partition, state, ..
            } => {
                let slot = state
                    .leader
                    .and_then(|leader| partitions[partition].slot_of(leader));
                let elected = Reason::Elected(state.leader.map(|leader| tracker.ids[leader]));
                let is_same = slot == tracker.partitions[partition].leader;
                (partition, if is_same { Reason::Isr } else { elected })
            }
            NodeEvent::Process(started, BrokerChangeKind::Started) => {
                for fault in &mut self.faults {
                    fault.stopped.retain(|&stopped| stopped != started);
                }
                return self.touch_all(Reason::Started(id));
            }
            _ => return,
        };
        self.touch(partition, reason);
    }

    /// Sets the times at which `writable` is false. Call it before the first event.
    pub(crate) fn set_outages(&mut self, outages: &Outages) {
        for index in 0..self.checks.len() {
            let check = &mut self.checks[index];
            if !check.invariant.reads_outages() {
                continue;
            }

            // Add a copy of the check that also counts the outages that no record revealed. If only this copy fails,
            // the load was too sparse to test the invariant.
            let with_missed = Check {
                outages: outages.with_missed().partitions,
                role: Role::WithMissed(index),
                ..check.clone()
            };
            if !with_missed.outages.iter().all(Timeline::is_complete) {
                check.result.untestable =
                    Some("a partition had too many outages to check each one");
            }
            check.outages.clone_from(&outages.observed.partitions);
            self.checks.push(with_missed);
        }
    }

    /// Records that a fault has begun. The fault counts as active until it has ended and all the brokers in `stopped`
    /// have started again.
    pub(crate) fn on_fault_started(&mut self, index: u32, stopped: &[BrokerIndex]) {
        let fault = &mut self.faults[index as usize];
        fault.occurrences += 1;
        fault.stopped.extend(stopped);
        self.touch_all(Reason::FaultStarted(index));
    }

    pub(crate) fn on_fault_ended(&mut self, index: u32) {
        self.faults[index as usize].occurrences -= 1;
        self.touch_all(Reason::FaultEnded(index));
    }

    /// Evaluates the partitions that the last event may have changed. Call it after each event.
    /// `fetches` is the total number of fetches so far.
    #[inline(never)]
    pub(crate) fn check_touched(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        fetches: u64,
        now: SimTime,
    ) {
        self.touch_watching(fetches);
        for index in 0..self.touched.len() {
            self.evaluate(tracker, view, self.touched[index], now, Occasion::Touched);
        }
        self.touched.clear();
    }

    /// Runs the evaluations that are planned (see [`Watch::due`]) for before `time`. Call it before each event.
    #[inline(never)]
    pub(crate) fn check_due(&mut self, tracker: &Tracker, view: &View<'_>, time: SimTime) {
        while self.is_due_before(time)
            && let Some((due, partition)) = self.due_times.pop_first()
        {
            self.watches[partition].due = SimTime::MAX;
            self.evaluate(tracker, view, partition, due, Occasion::Due);
        }
    }

    /// Returns the results that the run has if it ends at `now`.
    pub(crate) fn results_at(
        &self,
        tracker: &Tracker,
        view: &View<'_>,
        now: SimTime,
    ) -> Vec<InvariantResult> {
        // The extra nanosecond includes the partitions that are due exactly now.
        let end = now + SimDuration::from_nanos(1);
        if !self.is_due_before(end) {
            return self.results();
        }

        // The run may go on, and more events may follow at this time. So only a copy takes these evaluations.
        let mut ended = self.clone();
        ended.check_due(tracker, view, end);
        ended.results()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::fixture::Fixture;

    #[test]
    fn reading_the_results_does_not_end_a_within_period() {
        let mut fixture = Fixture::new();
        fixture.spec.invariants.push(InvariantSpec {
            name: "never".into(),
            text: "false".into(),
            premise: None,
            condition: Expression::Constant(0, Unit::Condition),
            within: Some(Expression::Constant(1_000, Unit::Time)),
        });
        let tracker = &fixture.tracker();
        let view = &fixture.view();
        let mut checker = InvariantChecker::new(&fixture.spec, 1).unwrap();
        checker.check_touched(tracker, view, 0, SimTime::ZERO);
        let result_at = |ms| {
            checker
                .results_at(tracker, view, SimTime::from_millis(ms))
                .remove(0)
        };

        let violated_at = result_at(1_000).violation.map(|violation| violation.at);
        assert_eq!(violated_at, Some(SimTime::from_millis(1_000)));
        let earlier = result_at(999);
        assert_eq!(
            (earlier.violation, earlier.open),
            (None, Some(SimTime::ZERO))
        );
    }
}
