//! The rules for the replication offset lag.
//!
//! LEO is the log end offset of the source. LRO is the last replicated source offset.

use crate::{Offset, TimeMs};

named_enum! {
    /// A formula for the replication offset lag, in the order of the reports.
    pub enum MirrorFormula: "lag rule" {
        /// The text of KAFKA-14112: LEO − LRO, with the LEO from the latest poll.
        Proposed14112 = "proposed-14112",
        /// LEO − LRO − 1, because the LEO is exclusive. Unknown if either offset is unknown, or if
        /// they are inconsistent.
        Corrected14112 = "corrected-14112",
        /// The LEO is the offset after the last polled record. An unknown LRO counts as 0. If the
        /// result is negative, the previous lag stays.
        LastPolled = "last-polled",
        /// KIP-971: a timer samples the end offsets, and the LRO expires after its time to live.
        EndOffsets = "end-offsets",
        /// The source's end offset minus the offset that Connect has flushed. It is the only rule
        /// that works on released Kafka. Connect stores the offset of the last record
        /// (`MirrorUtils.wrapOffset`), so the result is 1 when everything is copied and flushed.
        Flushed = "flushed",
    }
}

impl MirrorFormula {
    /// Whether the rule requests the end offset itself. The others take it from the task's polls.
    pub fn is_sampled(self) -> bool {
        matches!(self, MirrorFormula::EndOffsets | MirrorFormula::Flushed)
    }
}

/// An offset and the time at which it was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Reading {
    /// An offset of the source partition.
    pub offset: Offset,
    /// For an end offset, the time at the source. For the LRO, the time of the producer's callback.
    pub at: TimeMs,
}

/// The state of a [`LagMeter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct MeterState {
    /// The end offset that the metric is based on.
    pub leo: Option<Reading>,
    /// The last replicated offset; for `flushed`, the offset in the offset store.
    pub lro: Option<Reading>,
    /// The reported lag in records; `None` if unknown.
    pub reported: Option<i64>,
}

/// Computes the lag by one [`MirrorFormula`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LagMeter {
    rule: MirrorFormula,
    /// The time after which `end-offsets` drops an LRO; `None` for never (−1 in Kafka).
    lro_time_to_live: Option<TimeMs>,
    state: MeterState,
}

impl LagMeter {
    /// Returns a meter without readings. Only `end-offsets` uses `lro_time_to_live`.
    pub fn new(rule: MirrorFormula, lro_time_to_live: Option<TimeMs>) -> LagMeter {
        Self::restored(rule, lro_time_to_live, MeterState::default())
    }

    /// Returns a meter with the given state. The model checker uses this.
    pub fn restored(
        rule: MirrorFormula,
        lro_time_to_live: Option<TimeMs>,
        state: MeterState,
    ) -> LagMeter {
        LagMeter {
            rule,
            lro_time_to_live,
            state,
        }
    }

    /// Returns the formula that it applies.
    pub fn rule(&self) -> MirrorFormula {
        self.rule
    }

    /// Returns its latest readings, and the lag that it reports.
    pub fn state(&self) -> &MeterState {
        &self.state
    }

    /// Resets the meter when the task starts. `stored` is the offset in the offset store.
    pub fn task_started(&mut self, stored: Option<Offset>, now: TimeMs) {
        // This rule is computed outside of the task.
        if self.rule == MirrorFormula::Flushed {
            return;
        }
        let lro = stored.map(|offset| Reading { offset, at: now });
        self.state = MeterState {
            lro,
            ..MeterState::default()
        };
    }

    /// Records a poll. `log_end` is the end offset in the fetch response. `records` has the first
    /// and the last polled offset, if any. Returns whether the rule uses this end offset.
    pub fn polled(&mut self, log_end: Reading, records: Option<(Offset, Offset)>) -> bool {
        match self.rule {
            MirrorFormula::Proposed14112 => self.update_lag(log_end),
            MirrorFormula::Corrected14112 => {
                // A replicated offset was polled again, so the topic was recreated.
                if records
                    .is_some_and(|(first, _)| self.state.lro.is_some_and(|lro| first <= lro.offset))
                {
                    self.state.lro = None;
                }
                self.update_lag(log_end);
            }
            MirrorFormula::LastPolled => match records {
                Some((_, last)) => self.update_lag(Reading {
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
        if self.rule != MirrorFormula::Flushed {
            self.state.lro = Some(Reading { offset, at: now });
        }
    }

    /// Records that the task has flushed its offset to the offset store.
    pub fn flushed(&mut self, stored: Option<Offset>, now: TimeMs) {
        if self.rule == MirrorFormula::Flushed {
            self.state.lro = stored.map(|offset| Reading { offset, at: now });
        }
    }

    /// Records a periodic sample of the end offset. Returns whether the rule uses it.
    pub fn sampled(&mut self, log_end: Reading, now: TimeMs) -> bool {
        if !self.rule.is_sampled() {
            return false;
        }
        if let (Some(lro), Some(limit)) = (self.state.lro, self.lro_time_to_live)
            && self.rule == MirrorFormula::EndOffsets
            && now - lro.at > limit
        {
            self.state.lro = None;
        }
        self.update_lag(log_end);
        true
    }

    /// Stores a new end offset and recomputes the lag. A new LRO alone does not change the lag.
    fn update_lag(&mut self, leo: Reading) {
        self.state.leo = Some(leo);
        let lro = self.state.lro.map(|lro| lro.offset);
        self.state.reported = match self.rule {
            MirrorFormula::Proposed14112 | MirrorFormula::Flushed => {
                lro.map(|lro| leo.offset - lro)
            }
            MirrorFormula::Corrected14112 => {
                lro.map(|lro| leo.offset - lro - 1).filter(|&lag| lag >= 0)
            }
            MirrorFormula::LastPolled => {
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

    fn read(offset: Offset) -> Reading {
        Reading {
            offset,
            at: TimeMs(0),
        }
    }

    /// Runs `act` on one meter per rule. Returns the lags in the order of `MirrorFormula::ALL`.
    fn all(stored: Option<Offset>, act: impl Fn(&mut LagMeter)) -> Vec<Option<i64>> {
        let mut meters = MirrorFormula::ALL.map(|rule| LagMeter::new(rule, Some(TimeMs(1000))));
        for meter in &mut meters {
            meter.task_started(stored, TimeMs(0));
            act(meter);
        }
        meters.iter().map(|meter| meter.state().reported).collect()
    }

    #[test]
    fn names_round_trip() {
        for rule in MirrorFormula::ALL {
            assert_eq!(rule.name().parse(), Ok(rule));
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
        let reported = all(None, |meter| {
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
        let reported = all(None, |meter| {
            meter.polled(read(112), Some((100, 109)));
            meter.sampled(read(112), TimeMs(9));
        });
        assert_eq!(reported, [None, None, Some(110), None, None]);
    }

    #[test]
    fn a_recreated_source_gives_a_negative_or_unknown_lag() {
        let reported = all(Some(50), |meter| {
            meter.polled(read(51), None);
            meter.polled(read(2), Some((0, 1)));
            meter.sampled(read(2), TimeMs(9));
        });
        assert_eq!(reported, [Some(-48), None, None, Some(-49), None]);
        let corrected = all(Some(50), |meter| {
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
            all(Some(5), |meter| {
                meter.replicated(5, TimeMs(200));
                meter.sampled(read(8), now);
            })[3]
        };
        assert_eq!((at(TimeMs(1200)), at(TimeMs(1201))), (Some(2), None));
    }
}
