//! The options of the ISR model. `check/selection.rs` turns them into settings, and checks their ranges.

use isrlab_sim::engine::SimDuration;

use super::setting::{Behaviour, DEFAULT_MESSAGES, InitialStates};
use crate::definitions::Definitions;

/// A time in the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModelTime {
    /// A number of ticks.
    Ticks(u32),
    /// A duration in whole milliseconds, above 0. The check chooses a tick that divides it.
    Duration(SimDuration),
}

/// Selects ISR rules, and the [`Setting`](super::Setting)s in which they are searched. Most defaults depend on the rule.
#[derive(Clone, Debug, Default)]
pub struct IsrOptions {
    /// The names of built-in profiles, of rules in `definitions`, or of both, as in `kafka-4.4+hybrid`.
    pub profiles: Vec<String>,
    /// The user's rules and invariants, and the broker settings.
    pub definitions: Definitions,
    /// Whether to add the optional probes and profiles, and to finish large searches even if their rule has failed.
    pub all: bool,
    /// The fetch patterns of broker 2; empty for a diligent and a returning follower.
    pub behaviours: Vec<Behaviour>,
    /// The initial states; empty for all.
    pub starts: Vec<InitialStates>,
    /// The exact number of followers, 1 or 2. Without it, hidden followers stand for larger clusters.
    pub followers: Option<u32>,
    /// The number of ticks in `replica.lag.time.max.ms`, 1 to 50.
    pub lag: Option<u32>,
    /// The period of the ISR check in ticks, 1 to 50.
    pub period: Option<u32>,
    /// The longest time between two fetches of a diligent follower, 1 to 50 ticks.
    pub gap: Option<ModelTime>,
    /// The maximum number of batches appended in a tick, 0 to 60.
    pub writes: Option<u32>,
    /// Whether each tick has an append.
    pub steady: bool,
    /// `replica.lag.max.messages`; 1 to 60 for a built-in rule.
    pub messages: Option<u32>,
}

impl IsrOptions {
    /// The default of [`Self::messages`] for a built-in rule.
    pub const DEFAULT_MESSAGES: u8 = DEFAULT_MESSAGES;

    pub(crate) fn is_survey(&self) -> bool {
        let Self {
            profiles,
            definitions,
            all: _,
            behaviours,
            starts,
            followers,
            lag,
            period,
            gap,
            writes,
            steady,
            messages,
        } = self;
        let numbers = [followers, lag, period, writes, messages];
        profiles.is_empty()
            && definitions.is_empty()
            && behaviours.is_empty()
            && starts.is_empty()
            && numbers.iter().all(|number| number.is_none())
            && gap.is_none()
            && !steady
    }

    /// Returns [`Self::gap`] in milliseconds, if it is a duration.
    pub(super) fn gap_ms(&self) -> Option<i64> {
        match self.gap? {
            ModelTime::Duration(duration) => Some(duration.as_millis() as i64),
            ModelTime::Ticks(_) => None,
        }
    }
}
