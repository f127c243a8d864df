//! Groups of measures that the user selects by number or by name.
//!
//! A *diligent* follower fetches at least once every `gap` ticks.

use strum::IntoStaticStr;

use super::measure::Measure;

#[derive(Clone, Copy, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Question {
    /// 1: the first guarantee of KAFKA-4485. Has each ISR member reached the HW within the lag
    /// time, and how far behind can it be?
    G1,
    /// 2: can a diligent follower be removed at all?
    Removal,
    /// 3: the second guarantee of KAFKA-4485. How long before its removal did a follower last
    /// read up to the LEO, and can it stay outside the ISR?
    G2,
    /// 4: is a replica removed that could rejoin immediately? Can it leave and rejoin the ISR
    /// forever?
    Flap,
    /// 5: is committed data safe? How long can records stay uncommitted while the leader is the
    /// only ISR member?
    Invariants,
    /// 6: does lag grow only when records are appended or time passes? Once appends stop, does it
    /// reach 0 in bounded time?
    Lag,
}

impl Question {
    /// The documentation's question 7 (slow followers) has no variant. It repeats questions 2
    /// and 3 with a limit on how much a fetch reads.
    pub const ALL: [Question; 6] = [
        Question::G1,
        Question::Removal,
        Question::G2,
        Question::Flap,
        Question::Invariants,
        Question::Lag,
    ];

    /// Returns the accepted names and numbers.
    pub fn names() -> Vec<&'static str> {
        Question::ALL
            .into_iter()
            .map(Into::into)
            .chain(["1", "2", "3", "4", "5", "6"])
            .collect()
    }

    pub fn has_name(self, name: &str) -> bool {
        <&str>::from(self) == name || (self as usize + 1).to_string() == name
    }

    pub fn measures(self) -> &'static [Measure] {
        match self {
            Question::G1 => &[
                Measure::KnownBelowHighWatermark,
                Measure::BehindByHeld,
                Measure::BehindByKnown,
            ],
            Question::Removal => &[Measure::DiligentRemoved],
            Question::G2 => &[Measure::ReadBeforeRemoval, Measure::Outside],
            Question::Flap => &[
                Measure::LastFetchWouldJoin,
                Measure::NextFetchWouldJoin,
                Measure::NextFetchJoinsAfter,
                Measure::Removals,
            ],
            Question::Invariants => &[Measure::InvariantViolated, Measure::AloneUncommitted],
            Question::Lag => &[
                Measure::LagRises,
                Measure::DrainByHeld,
                Measure::DrainByKnown,
            ],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_measure_answers_one_question() {
        for measure in Measure::ALL {
            let asked = Question::ALL
                .into_iter()
                .filter(|question| question.measures().contains(&measure));
            assert_eq!(asked.count(), 1, "{measure}");
        }
    }

    #[test]
    fn names_and_numbers_are_understood() {
        assert!(
            Question::names()
                .iter()
                .all(|name| Question::ALL.iter().any(|one| one.has_name(name)))
        );
        assert!(Question::Lag.has_name("6") && Question::Flap.has_name("flap"));
    }
}
