//! The parameters of one ISR model.

use std::fmt;

use isrlab_sim::protocol::criterion::LagLimits;
use isrlab_sim::protocol::{IsrCriterion, LeaderSettings, NewLeaderReset, Profile};
use strum::{Display, IntoStaticStr};

use crate::parameter::{ParameterError, in_range};

/// The largest time in a setting, in ticks. Ages are packed into six bits.
const MAX_TICKS: u8 = 50;

/// The largest number of records in a setting. Distances are packed into eight bits.
const MAX_RECORDS: u8 = 60;

/// The fetch pattern of a follower.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, Hash, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Behaviour {
    /// Its next fetch always arrives 1 to F ticks after its last. F is [`Setting::gap`].
    Diligent,
    /// It fetches at any time, at most once a tick, and may stop for any length of time.
    Any,
    /// It starts like [`Behaviour::Any`], and may become [`Behaviour::Diligent`] for good at any
    /// fetch.
    Returning,
}

impl Behaviour {
    pub const ALL: [Behaviour; 3] = [Behaviour::Diligent, Behaviour::Any, Behaviour::Returning];

    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The initial states.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, Hash, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Start {
    /// Every follower is in the ISR, has just fetched, and has all records.
    Established,
    /// A clean election has just happened, and no follower has fetched from the new leader. The ISR
    /// is any set with the leader, and its members have all committed records. [`NewLeaderReset`]
    /// decides which times the leader keeps from an earlier epoch in which it led.
    Election,
}

impl Start {
    pub const ALL: [Start; 2] = [Start::Established, Start::Election];

    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A limit on the size of fetch responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LimitedReads {
    /// b, `replica.fetch.max.bytes` counted in records: 1 to 60.
    pub records: u8,
    /// K: the producer pauses while a follower lacks this many records, w to 60. Without it,
    /// limited reads would make the state space infinite. Results are only valid within this bound.
    pub backlog: u8,
}

/// The parameters of one model. Times are in ticks. The letters are those of
/// `docs/findings/isr.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Setting {
    pub criterion: IsrCriterion,
    /// How a new leader resets the times that it stores for its followers.
    pub reset: NewLeaderReset,
    /// n, the number of followers: 1 or 2. Measures are about the first.
    pub followers: u8,
    /// D, `replica.lag.time.max.ms`: 1 to 50.
    pub lag: u8,
    /// P, the period of the ISR check: 1 to 50.
    pub period: u8,
    /// F, the longest gap between two fetches of a diligent follower: 1 to 50.
    pub gap: u8,
    /// w, the maximum number of records appended in a tick: 0 to 60.
    pub writes: u8,
    /// Whether exactly w records are appended in every tick.
    pub steady: bool,
    /// `None` if a fetch returns all records.
    pub reads: Option<LimitedReads>,
    /// M, `replica.lag.max.messages`; only `max-messages` reads it.
    pub messages_max: u8,
    /// The behaviour of the first follower.
    pub behaviour: Behaviour,
    /// Whether the second follower has the same behaviour. Otherwise it has [`Behaviour::Any`],
    /// which includes all others.
    pub alike: bool,
    pub start: Start,
}

impl Setting {
    /// Returns the default setting of a rule, with the rule's own check period and reset. It has an
    /// established leader, one diligent follower, D = 4, F = 2, w = 1, M = 4 and unlimited reads.
    pub fn of(criterion: IsrCriterion) -> Self {
        let setting = Setting {
            criterion,
            reset: criterion.original_leader_reset(),
            followers: 1,
            lag: 4,
            period: 2,
            gap: 2,
            writes: 1,
            steady: false,
            reads: None,
            messages_max: 4,
            behaviour: Behaviour::Diligent,
            alike: false,
            start: Start::Established,
        };
        setting.with_lag(4)
    }

    /// Sets D, and the check period that the rule has at that D.
    pub fn with_lag(self, lag: u8) -> Self {
        let period = self.criterion.rules().check_period(i64::from(lag));
        Setting {
            lag,
            period: u8::try_from(period).expect("a period is at most its lag"),
            ..self
        }
    }

    /// Checks the range of each number.
    pub(super) fn validate(&self) -> Result<(), ParameterError> {
        let (ticks, records) = (MAX_TICKS.into(), MAX_RECORDS.into());
        in_range("followers", self.followers, 1..=2)?;
        in_range("lag", self.lag, 1..=ticks)?;
        in_range("period", self.period, 1..=ticks)?;
        in_range("gap", self.gap, 1..=ticks)?;
        in_range("writes", self.writes, 0..=records)?;
        in_range("messages", self.messages_max, 1..=records)?;
        self.reads.map_or(Ok(()), |reads| {
            let backlog_min = self.writes.max(1).into();
            in_range("reads", reads.records, 1..=records)?;
            in_range("backlog", reads.backlog, backlog_min..=records)
        })
    }

    /// Returns the leader's settings, in ticks and records.
    pub fn leader(&self) -> LeaderSettings {
        LeaderSettings {
            lag: LagLimits {
                time_max: i64::from(self.lag),
                messages_max: i64::from(self.messages_max),
            },
            new_leader_reset: self.reset,
            ..LeaderSettings::of_profile(&Profile::of_criterion(self.criterion))
        }
    }

    /// Returns the behaviour of the follower at `index`, 0 or 1.
    pub(super) fn behaviour_of(&self, index: usize) -> Behaviour {
        if index == 0 || self.alike {
            self.behaviour
        } else {
            Behaviour::Any
        }
    }

    /// Returns the value at which the age of the last caught-up time saturates: D + 1.
    ///
    /// This loses nothing. The rules only test whether the age is above D, and take the later of
    /// two times.
    pub fn caught_up_cap(&self) -> u8 {
        self.lag + 1
    }

    /// Returns the value at which the age of the last fetch saturates.
    ///
    /// This loses nothing. A rule may copy the time of the last fetch into the last caught-up time,
    /// and a diligent follower compares the age with F.
    pub fn fetch_cap(&self) -> u8 {
        match self.behaviour {
            Behaviour::Any => self.lag + 1,
            Behaviour::Diligent | Behaviour::Returning => self.gap.max(self.lag + 1),
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Setting {
            criterion,
            followers,
            lag,
            period,
            gap,
            writes,
            behaviour,
            start,
            ..
        } = self;
        write!(
            f,
            "{criterion}, {start}, n={followers}, {behaviour}, D={lag} P={period}"
        )?;
        if *behaviour != Behaviour::Any {
            write!(f, " F={gap}")?;
        }
        write!(f, " w={writes}")?;
        if self.steady {
            f.write_str(" steady")?;
        }
        if *criterion == IsrCriterion::MaxMessages {
            write!(f, " M={}", self.messages_max)?;
        }
        if let Some(reads) = self.reads {
            write!(f, " b={} K={}", reads.records, reads.backlog)?;
        }
        if self.alike && *followers > 1 {
            f.write_str(" alike")?;
        }
        if *start == Start::Election {
            write!(f, " {}", reset_name(self.reset))?;
        }
        Ok(())
    }
}

pub fn reset_name(reset: NewLeaderReset) -> &'static str {
    match reset {
        NewLeaderReset::FetchTimeNow => "fetch-time-now",
        NewLeaderReset::KeepTimes => "keep-times",
        NewLeaderReset::ForgetAll => "forget-all",
        NewLeaderReset::IsrNow => "isr-now",
        NewLeaderReset::IsrNowOthersNever => "isr-now-others-never",
    }
}
