//! Groups of measures that the user selects by number or by name.

use strum::IntoStaticStr;

use super::measure::Measure;

#[derive(Clone, Copy, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Question {
    /// 1: has each member reached the HW recently, and how far behind can it be?
    G1,
    /// 2: can a diligent follower be removed at all?
    Removal,
    /// 3: how long before a removal did it last read up to the LEO, and can it stay outside?
    G2,
    /// 4: is a replica removed that could join immediately, and can it flap forever?
    Flap,
    /// 5: is committed data safe, and does data stay uncommitted without need?
    Invariants,
    /// 6: do lags rise by appends and time only, and fall to 0 within a bound?
    Lag,
}

impl Question {
    /// Question 7 of the documentation, about slow followers, is 2 and 3 with limited reads.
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
