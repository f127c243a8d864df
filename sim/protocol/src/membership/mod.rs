//! The rules for joining and leaving the ISR.
//!
//! An ISR profile consists of a check period and four rules: [`CaughtUpRule`], `OutOfSyncRule`,
//! [`JoinRule`] and [`HighWatermarkRule`]. To add an ISR profile, add a row to
//! [`IsrProfile::rules`]. An [`IsrRule`] changes the decisions of an ISR profile from outside.
//!
//! The "lag time" is `replica.lag.time.max.ms`. In names, 4485 stands for KAFKA-4485.

mod caught_up;
mod custom;
mod expression_rule;
mod high_watermark;
mod join;
mod out_of_sync;
mod reset;

pub use caught_up::{CaughtUp, CaughtUpRule};
pub use custom::{FollowerView, IsrRule, RuleState};
pub use expression_rule::{Clause, ClauseRule, ExpressionRule, RuleQuantity};
pub use high_watermark::HighWatermarkRule;
pub use join::JoinRule;
pub(crate) use join::JoinView;
pub use out_of_sync::LagLimits;
pub(crate) use out_of_sync::OutOfSyncRule;
pub(crate) use reset::ElectionKind;
pub use reset::NewLeaderReset;

use super::types::TimeMs;

named_enum! {
    /// A set of rules for joining and leaving the ISR, oldest first.
    pub enum IsrProfile: "ISR profile" {
        /// Kafka up to 0.8.2: a follower leaves after the lag time without a fetch, or when it is
        /// more than `replica.lag.max.messages` behind.
        MaxMessages = "max-messages",
        /// Kafka 0.9.0 to 0.10.1 (KIP-16): only a fetch at the leader's log end offset counts.
        Pre4485 = "pre-4485",
        /// The rule that the text of KAFKA-4485 proposes. No release has it.
        Proposed4485 = "proposed-4485",
        /// Kafka 0.10.2 to 2.0.0 (KAFKA-4485 as merged).
        Post4485 = "post-4485",
        /// Kafka 2.0.1 (KAFKA-7128): to join, a follower must also reach the start offset of the
        /// leader's epoch.
        EpochStart = "epoch-start",
        /// Kafka 2.1 and later (KAFKA-7152): a follower at the leader's log end offset stays.
        EqualLeo = "equal-leo",
    }
}

impl IsrRules<'_> {
    /// Whether `replica.lag.max.messages` can remove a member.
    pub fn counts_messages(&self) -> bool {
        self.out_of_sync == OutOfSyncRule::StuckOrSlow
    }
}

/// The rules that make up an ISR profile: how the leaders of one Kafka version manage the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrRules<'a> {
    /// How a fetch updates a follower's last caught-up time.
    pub caught_up: CaughtUpRule,
    /// When the ISR check removes a member.
    pub(crate) out_of_sync: OutOfSyncRule,
    /// When a fetch adds its follower to the ISR.
    pub join: JoinRule,
    /// Which followers the high watermark waits for.
    pub high_watermark: HighWatermarkRule,
    /// The time between two ISR checks is `replica.lag.time.max.ms` divided by this.
    pub check_period_divisor: i64,
    /// A user's own rule, which can override each decision of the rules above.
    pub custom: Option<&'a dyn IsrRule>,
}

// One constant for each ISR profile. Each later one lists only its changes to the profile that it builds on.

/// Kafka up to 0.8.2: any fetch resets the lag time, and `replica.lag.max.messages` limits the lag in records.
const MAX_MESSAGES: IsrRules = IsrRules {
    caught_up: CaughtUpRule::AnyFetch,
    out_of_sync: OutOfSyncRule::StuckOrSlow,
    join: JoinRule::AtHighWatermark,
    high_watermark: HighWatermarkRule::Isr,
    check_period_divisor: 1,
    custom: None,
};

/// The old rule, with the bug: a follower leaves the ISR if no fetch has started at the leader's log end offset
/// for `replica.lag.time.max.ms`.
const PRE_4485: IsrRules = IsrRules {
    caught_up: CaughtUpRule::AtLogEnd,
    out_of_sync: OutOfSyncRule::NotCaughtUp,
    ..MAX_MESSAGES
};

/// The fix that the ticket proposed: a follower needs the high watermark and the leader's log end offset at its
/// previous fetch, both to stay in the ISR and to join it.
const PROPOSED_4485: IsrRules = IsrRules {
    caught_up: CaughtUpRule::Proposed4485,
    join: JoinRule::CaughtUp,
    check_period_divisor: 2,
    ..PRE_4485
};

/// The merged fix: a follower stays if it reaches the leader's log end offset at its previous fetch. The high
/// watermark also waits for a caught-up follower outside the ISR, so that the follower can reach it and rejoin.
const POST_4485: IsrRules = IsrRules {
    caught_up: CaughtUpRule::AtPreviousLogEnd,
    high_watermark: HighWatermarkRule::IsrAndCaughtUp,
    check_period_divisor: 2,
    ..PRE_4485
};

const EPOCH_START: IsrRules = IsrRules {
    join: JoinRule::AtHighWatermarkAndEpochStart,
    ..POST_4485
};

const EQUAL_LEO: IsrRules = IsrRules {
    out_of_sync: OutOfSyncRule::NotCaughtUpAndBehind,
    ..EPOCH_START
};

impl IsrProfile {
    /// Names the Kafka versions that have this ISR profile, for reports.
    pub fn versions(self) -> &'static str {
        match self {
            IsrProfile::MaxMessages => "0.8.2 and earlier",
            IsrProfile::Pre4485 => "0.9.0 to 0.10.1",
            IsrProfile::Proposed4485 => "none: the text of KAFKA-4485",
            IsrProfile::Post4485 => "0.10.2 to 2.0.0",
            IsrProfile::EpochStart => "2.0.1",
            IsrProfile::EqualLeo => "2.1 and later",
        }
    }

    /// Returns the built-in rules of this ISR profile, without a custom one.
    pub const fn rules(self) -> IsrRules<'static> {
        match self {
            IsrProfile::MaxMessages => MAX_MESSAGES,
            IsrProfile::Pre4485 => PRE_4485,
            IsrProfile::Proposed4485 => PROPOSED_4485,
            IsrProfile::Post4485 => POST_4485,
            IsrProfile::EpochStart => EPOCH_START,
            IsrProfile::EqualLeo => EQUAL_LEO,
        }
    }

    /// Returns the reset rule of the commit that introduced the ISR profile.
    ///
    /// For `post-4485` that differs from every release, because KAFKA-4441 changed the rule before
    /// 0.10.2.
    pub const fn original_leader_reset(self) -> NewLeaderReset {
        match self {
            IsrProfile::MaxMessages => NewLeaderReset::FetchTimeNow,
            IsrProfile::Pre4485 | IsrProfile::Proposed4485 => NewLeaderReset::KeepTimes,
            IsrProfile::Post4485 => NewLeaderReset::ForgetAll,
            IsrProfile::EpochStart => NewLeaderReset::IsrNow,
            IsrProfile::EqualLeo => NewLeaderReset::IsrNowOthersNever,
        }
    }
}

impl IsrRules<'_> {
    /// Returns the period of the ISR check (`isr-expiration`), in the unit of `lag_time_max`; at
    /// least 1.
    pub fn check_period(&self, lag_time_max: TimeMs) -> TimeMs {
        let built_in = lag_time_max / self.check_period_divisor;
        let period = match self.custom {
            Some(rule) => rule.check_period(lag_time_max, built_in),
            None => built_in,
        };
        period.max(TimeMs(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for isr_profile in IsrProfile::ALL {
            assert_eq!(isr_profile.name().parse(), Ok(isr_profile));
        }
        let error = "post".parse::<IsrProfile>().unwrap_err().to_string();
        assert!(
            error.contains("'post'") && error.contains("post-4485"),
            "{error}"
        );
    }

    #[test]
    fn isr_profiles_name_themselves_and_their_versions() {
        let actual: Vec<String> = IsrProfile::ALL
            .iter()
            .map(|isr_profile| format!("{isr_profile}: {}", isr_profile.versions()))
            .collect();
        assert_eq!(
            actual,
            [
                "max-messages: 0.8.2 and earlier",
                "pre-4485: 0.9.0 to 0.10.1",
                "proposed-4485: none: the text of KAFKA-4485",
                "post-4485: 0.10.2 to 2.0.0",
                "epoch-start: 2.0.1",
                "equal-leo: 2.1 and later",
            ]
        );
    }

    #[test]
    fn check_periods_follow_the_versions() {
        let periods: Vec<i64> = IsrProfile::ALL
            .iter()
            .map(|isr_profile| isr_profile.rules().check_period(TimeMs(10_001)).as_millis())
            .collect();
        assert_eq!(periods, [10_001, 10_001, 5_000, 5_000, 5_000, 5_000]);
        assert_eq!(
            IsrProfile::Post4485.rules().check_period(TimeMs(1)),
            TimeMs(1)
        );
    }
}
