//! The steps of the timestamp model: clocks move, the leadership moves, and producers send batches.
//!
//! The protocol's [`append`] decides what a leader stores. Under *CreateTime* it keeps the producer's timestamps, if
//! they are close enough to its clock. Under *LogAppendTime* it uses its clock instead. One *tick* is 1 ms.

pub(super) mod properties;

use isrlab_protocol::TimeMs;
use isrlab_protocol::properties::Checked;
use isrlab_protocol::properties::timestamps::Append;
use isrlab_protocol::timestamp::{
    Compression, NO_TIMESTAMP, SentBatch, SentRecord, TimestampLimits, TimestampPolicy,
    TimestampRules, TimestampType, append,
};
use stateright::{Model, Property};
use strum::{EnumDiscriminants, VariantNames};

use super::profile::TimestampCondition;
use super::state::{StoredEntry, TimestampState, WRAPPING};
use crate::text::counted;

/// The size of the model.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct TimestampConstants {
    /// The last tick of a clock, 1 to 4. Producers send timestamps up to one tick later.
    pub max_clock: u8,
    /// Maximum records in the log, 1 to 4.
    pub max_records: u8,
    /// The highest leader epoch, 0 to 3; the first is 0.
    pub max_epoch: u8,
}

impl std::fmt::Display for TimestampConstants {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let records = counted(self.max_records, "record");
        write!(
            f,
            "{records}, clocks 0 to {}, leader epochs 0 to {}",
            self.max_clock, self.max_epoch
        )
    }
}

/// A step of the model. Brokers are numbered from 0 here, and from 1 in reports.
#[derive(Clone, Copy, Debug, PartialEq, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum TimestampAction {
    /// A broker's clock advances by one tick.
    Tick { broker: u8 },
    /// A broker's clock moves back by one tick.
    StepBack { broker: u8 },
    /// A batch of one or two records reaches the leader.
    Produce {
        /// The producer's timestamps.
        first: TimeMs,
        second: Option<TimeMs>,
        compressed: bool,
    },
    /// Leadership moves to the other broker.
    Elect,
}

/// How often a clock may move back in one run, counted over both brokers.
const STEPS_BACK_MAX: u8 = 1;

/// The model of one profile within one bound.
#[derive(Clone)]
pub(crate) struct TimestampModel {
    pub(super) rules: TimestampRules,
    pub(super) condition: TimestampCondition,
    pub(super) constants: TimestampConstants,
}

impl TimestampModel {
    pub(crate) fn new(
        rules: TimestampRules,
        condition: TimestampCondition,
        constants: TimestampConstants,
    ) -> Self {
        Self {
            rules,
            condition,
            constants,
        }
    }

    /// Returns the topic's timestamp settings. A timestamp may be one tick from the leader's clock.
    pub(super) fn policy(&self) -> TimestampPolicy {
        // From Kafka 3.6 on, each direction has its own limit. Different values test that they are not confused.
        let after_max = if self.rules < TimestampRules::V3_6 {
            TimeMs(1)
        } else {
            TimeMs::ZERO
        };
        TimestampPolicy {
            timestamp_type: self.condition.timestamp_type(),
            limits: TimestampLimits {
                before_max: TimeMs(1),
                after_max,
            },
            ..TimestampPolicy::new(self.rules)
        }
    }

    pub(super) fn is_create_time(&self) -> bool {
        self.policy().timestamp_type == TimestampType::CreateTime
    }

    /// Returns the timestamps that producers may send. LogAppendTime ignores them, so two are enough there.
    fn times(&self) -> Vec<TimeMs> {
        let last = i64::from(self.constants.max_clock) + 1;
        let mut times = if self.is_create_time() {
            (NO_TIMESTAMP.as_millis()..=last).map(TimeMs).collect()
        } else {
            vec![NO_TIMESTAMP, TimeMs(last)]
        };
        if self.condition == TimestampCondition::Overflow {
            times.push(WRAPPING);
        }
        times
    }

    /// Adds each batch of one or two records that fits into the log, both uncompressed and compressed.
    fn produce_actions(&self, state: &TimestampState, actions: &mut Vec<TimestampAction>) {
        let free_slots = self.constants.max_records.saturating_sub(state.length);
        if free_slots == 0 {
            return;
        }

        let times = self.times();
        for compressed in [false, true] {
            for &first in &times {
                let batch = |second| TimestampAction::Produce {
                    first,
                    second,
                    compressed,
                };
                actions.push(batch(None));
                if free_slots >= 2 {
                    actions.extend(times.iter().map(|&second| batch(Some(second))));
                }
            }
        }
    }

    /// Returns the state after the leader has appended or rejected a batch with these timestamps.
    fn produce(
        &self,
        state: &TimestampState,
        times: &[TimeMs],
        codec: Compression,
    ) -> TimestampState {
        let records: Vec<SentRecord> = times
            .iter()
            .enumerate()
            .map(|(index, &time)| SentRecord::at(index, time))
            .collect();
        let policy = &self.policy();
        let batch = &SentBatch::new(codec, &records);
        let base_offset = state.length.into();
        let clock = state.leader_clock();
        let mut added = Vec::new();
        let stored = append(policy, batch, base_offset, clock, &mut added).ok();

        let mut next = TimestampState {
            rejected: stored.is_none(),
            ..*state
        };
        for record in &added {
            next.append(StoredEntry {
                sent: times[record.index],
                stored: record.timestamp,
                clock,
                epoch: state.epoch,
                batch_size: times.len() as u8,
                batch_index: record.index as u8,
                header: stored
                    .and_then(|stored| stored.header)
                    .map(|header| header.max_timestamp),
                batch_max: stored.map_or(record.timestamp, |stored| stored.max_timestamp),
            });
        }

        // The state keeps only the result of these checks, because a rejected batch leaves nothing to check later.
        let append = Append {
            policy,
            batch,
            base_offset,
            clock,
            stored: stored.as_ref(),
            added: &added,
        };
        next.checked = append.check();
        next
    }
}

impl Model for TimestampModel {
    type State = TimestampState;
    type Action = TimestampAction;

    /// Both clocks are at 0, the first broker leads, and the log is empty.
    fn init_states(&self) -> Vec<TimestampState> {
        vec![TimestampState::default()]
    }

    fn actions(&self, state: &TimestampState, actions: &mut Vec<TimestampAction>) {
        for (broker, &clock) in (0..).zip(&state.clocks) {
            if clock < TimeMs(i64::from(self.constants.max_clock)) {
                actions.push(TimestampAction::Tick { broker });
            }
            if self.condition == TimestampCondition::ClockBack
                && state.steps_back < STEPS_BACK_MAX
                && clock > TimeMs::ZERO
            {
                actions.push(TimestampAction::StepBack { broker });
            }
        }

        if state.epoch < self.constants.max_epoch {
            actions.push(TimestampAction::Elect);
        }
        self.produce_actions(state, actions);
    }

    fn next_state(
        &self,
        state: &TimestampState,
        action: TimestampAction,
    ) -> Option<TimestampState> {
        let mut next = TimestampState {
            rejected: false,
            checked: Checked::default(),
            ..*state
        };

        match action {
            TimestampAction::Tick { broker } => next.clocks[usize::from(broker)] += TimeMs(1),
            TimestampAction::StepBack { broker } => {
                next.clocks[usize::from(broker)] += TimeMs(-1);
                next.steps_back += 1;
            }
            TimestampAction::Elect => {
                next.leader = 1 - next.leader;
                next.epoch += 1;
            }
            TimestampAction::Produce {
                first,
                second,
                compressed,
            } => {
                let times: &[_] = match second {
                    None => &[first],
                    Some(second) => &[first, second],
                };
                let codec = if compressed {
                    Compression::Gzip
                } else {
                    Compression::None
                };
                next = self.produce(&next, times, codec);
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        isrlab_checker::indexed_properties(self)
    }
}
