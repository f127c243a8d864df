//! Computes a mirror's `replication-offset-lag`: roughly the source's end offset minus the LRO.
//!
//! The *LRO* is the last replicated source offset. From time to time, a mirror's task *flushes* its progress to the
//! *offset store*, from which it continues after a restart.
//!
//! A [`LagMeter`] gets every event of the task, and keeps the readings that its [`MirrorFormula`] uses. The end offset
//! comes from polls or from periodic samples. The LRO comes from acknowledgements or from flushes.

use crate::formula::{LagInputs, MirrorFormula, OwnFormula};
use crate::{Offset, TimeMs};

/// An offset and the time at which it was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct OffsetReading {
    /// An offset of the source partition.
    pub offset: Offset,
    /// For an end offset, the time at the source. For the LRO, the time of the producer's callback.
    pub at: TimeMs,
}

/// The state of a [`LagMeter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct MeterState {
    /// The end offset that the metric is based on; for `last-polled`, the offset of the last polled record.
    pub leo: Option<OffsetReading>,
    /// The last replicated offset; for `flushed`, the offset in the offset store.
    pub lro: Option<OffsetReading>,
    /// The reported lag in records; `None` if unknown.
    pub reported: Option<i64>,
}

impl MeterState {
    /// Returns the lag by a user's formula, from the state of `corrected-14112` right after a poll.
    /// It is unknown if that lag is: without an LRO, or with the LRO of an earlier topic.
    pub fn lag_by(&self, formula: &OwnFormula) -> Option<i64> {
        if self.reported.is_some() {
            formula.evaluate(self.inputs())
        } else {
            None
        }
    }

    fn inputs(&self) -> LagInputs {
        LagInputs {
            end_offset: self.leo.map(|reading| reading.offset),
            lro: self.lro.map(|reading| reading.offset),
            ..LagInputs::default()
        }
    }
}

/// Computes the lag by one [`MirrorFormula`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LagMeter {
    formula: MirrorFormula,
    /// The time after which `end-offsets` drops an LRO; `None` for never (−1 in Kafka).
    lro_time_to_live: Option<TimeMs>,
    state: MeterState,
}

impl LagMeter {
    /// Returns a meter without readings. Only `end-offsets` uses `lro_time_to_live`.
    pub fn new(formula: MirrorFormula, lro_time_to_live: Option<TimeMs>) -> LagMeter {
        Self::restored(formula, lro_time_to_live, MeterState::default())
    }

    /// Returns a meter with the given state. The model checker uses this.
    pub fn restored(
        formula: MirrorFormula,
        lro_time_to_live: Option<TimeMs>,
        state: MeterState,
    ) -> LagMeter {
        LagMeter {
            formula,
            lro_time_to_live,
            state,
        }
    }

    /// Returns the formula that this meter applies.
    pub fn formula(&self) -> MirrorFormula {
        self.formula
    }

    /// Returns its latest readings, and the lag that it reports.
    pub fn state(&self) -> &MeterState {
        &self.state
    }

    /// Returns its latest readings as the inputs of its formula.
    pub fn inputs(&self) -> LagInputs {
        let mut inputs = self.state.inputs();
        // This formula stores the offset of the last polled record, which is one below the end.
        if self.formula == MirrorFormula::LastPolled {
            inputs.end_offset = inputs.end_offset.map(|last| last + 1);
        }
        inputs
    }

    /// Resets the meter when the task starts. `stored` is the offset in the offset store.
    pub fn task_started(&mut self, stored: Option<Offset>, now: TimeMs) {
        // This formula is computed outside of the task.
        if self.formula == MirrorFormula::Flushed {
            return;
        }

        let lro = stored.map(|offset| OffsetReading { offset, at: now });
        self.state = MeterState {
            lro,
            ..MeterState::default()
        };
    }

    /// Records a poll. `log_end` is the end offset in the fetch response. `records` has the first
    /// and the last polled offset, if any. Returns whether the formula uses this end offset.
    pub fn polled(&mut self, log_end: OffsetReading, records: Option<(Offset, Offset)>) -> bool {
        match self.formula {
            MirrorFormula::Proposed14112 => self.update_lag(log_end),
            MirrorFormula::Corrected14112 => {
                // A replicated offset was polled again, so the topic was recreated.
                if let Some((first, _)) = records
                    && let Some(lro) = self.state.lro
                    && first <= lro.offset
                {
                    self.state.lro = None;
                }
                self.update_lag(log_end);
            }
            MirrorFormula::LastPolled => match records {
                Some((_, last)) => self.update_lag(OffsetReading {
                    offset: last,
                    at: log_end.at,
                }),
                None => return false,
            },
            MirrorFormula::EndOffsets | MirrorFormula::Flushed => return false,
        }
        true
    }

    /// Records that the target has acknowledged the record at this source offset.
    pub fn replicated(&mut self, offset: Offset, now: TimeMs) {
        if self.formula != MirrorFormula::Flushed {
            self.state.lro = Some(OffsetReading { offset, at: now });
        }
    }

    /// Records that the task has flushed its offset to the offset store.
    pub fn flushed(&mut self, stored: Option<Offset>, now: TimeMs) {
        if self.formula == MirrorFormula::Flushed {
            self.state.lro = stored.map(|offset| OffsetReading { offset, at: now });
        }
    }

    /// Records a periodic sample of the end offset. Returns whether the formula uses it.
    pub fn sampled(&mut self, log_end: OffsetReading, now: TimeMs) -> bool {
        if !self.formula.is_sampled() {
            return false;
        }

        if self.formula == MirrorFormula::EndOffsets
            && let Some(lro) = self.state.lro
            && let Some(time_to_live) = self.lro_time_to_live
            && now - lro.at > time_to_live
        {
            self.state.lro = None;
        }
        self.update_lag(log_end);
        true
    }

    /// Stores a new end offset and recomputes the lag. A new LRO alone does not change the lag.
    fn update_lag(&mut self, leo: OffsetReading) {
        self.state.leo = Some(leo);

        let lro = self.state.lro.map(|lro| lro.offset);
        self.state.reported = match self.formula {
            MirrorFormula::Proposed14112 | MirrorFormula::Flushed => {
                lro.map(|lro| leo.offset - lro)
            }
            MirrorFormula::Corrected14112 => {
                lro.map(|lro| leo.offset - lro - 1).filter(|&lag| lag >= 0)
            }
            MirrorFormula::LastPolled => {
                // Here `leo` is the last polled record, so the end offset is one more.
                let lag = leo.offset - lro.unwrap_or(0) + 1;
                if lag >= 0 {
                    Some(lag)
                } else {
                    self.state.reported
                }
            }
            MirrorFormula::EndOffsets => lro.map(|lro| leo.offset - lro - 1),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(offset: Offset) -> OffsetReading {
        OffsetReading {
            offset,
            at: TimeMs(0),
        }
    }

    /// Runs `act` on one meter per formula. Returns the lags in the order of `MirrorFormula::ALL`.
    fn lags_after(stored: Option<Offset>, act: impl Fn(&mut LagMeter)) -> Vec<Option<i64>> {
        let mut meters =
            MirrorFormula::ALL.map(|formula| LagMeter::new(formula, Some(TimeMs(1000))));
        for meter in &mut meters {
            meter.task_started(stored, TimeMs(0));
            act(meter);
        }
        meters.iter().map(|meter| meter.state().reported).collect()
    }

    #[test]
    fn names_round_trip() {
        for formula in MirrorFormula::ALL {
            assert_eq!(formula.name().parse(), Ok(formula));
        }
        assert!(
            "lag"
                .parse::<MirrorFormula>()
                .unwrap_err()
                .to_string()
                .contains("end-offsets")
        );
    }

    #[test]
    fn ten_records_polled_and_four_replicated_of_a_log_of_twelve() {
        let reported = lags_after(None, |meter| {
            meter.polled(read(12), Some((0, 3)));
            meter.replicated(3, TimeMs(5));
            meter.polled(read(12), Some((4, 9)));
            meter.flushed(Some(1), TimeMs(6));
            meter.sampled(read(12), TimeMs(9));
        });
        assert_eq!(reported, [Some(9), Some(8), Some(7), Some(8), Some(11)]);
    }

    #[test]
    fn only_last_polled_reports_a_lag_before_the_first_acknowledgement() {
        let reported = lags_after(None, |meter| {
            meter.polled(read(112), Some((100, 109)));
            meter.sampled(read(112), TimeMs(9));
        });
        assert_eq!(reported, [None, None, Some(110), None, None]);
    }

    #[test]
    fn a_recreated_source_gives_a_negative_or_unknown_lag() {
        let reported = lags_after(Some(50), |meter| {
            meter.polled(read(51), None);
            meter.polled(read(2), Some((0, 1)));
            meter.sampled(read(2), TimeMs(9));
        });
        assert_eq!(reported, [Some(-48), None, None, Some(-49), None]);
        let corrected = lags_after(Some(50), |meter| {
            meter.polled(read(80), Some((0, 1)));
        });
        assert_eq!(
            corrected[1], None,
            "and it stays unknown when the new log is longer"
        );
    }

    #[test]
    fn end_offsets_expires_an_old_lro() {
        let at = |now| {
            lags_after(Some(5), |meter| {
                meter.replicated(5, TimeMs(200));
                meter.sampled(read(8), now);
            })[3]
        };
        assert_eq!((at(TimeMs(1200)), at(TimeMs(1201))), (Some(2), None));
    }
}
