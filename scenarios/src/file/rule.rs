//! The `[[rule]]` and `[[invariant]]` tables. A rule file has the keys of one `[[rule]]` table.
//!
//! A *clause* is a key such as `joins` or `leaves`, whose expression makes one of the leader's decisions.
//! `build/rules.rs` parses the expressions. The doc comments of the keys are the text of the scenario reference.

use std::collections::BTreeMap;

use isrlab_protocol::IsrProfile;
use isrlab_protocol::membership::Clause;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NAME_PATTERN, Parameter};

/// Your own ISR rule, as [expressions](#expressions); see the [guide](../guides/own-rule.md). A
/// file for `--rule` has the same keys at its top level. `compare` and `--profile` take its name to
/// run it alone, or a name such as `kafka-4.4+NAME` to run it on top of a version. If `compare`
/// does not name it, it is added: on top of the last profile if that is a Kafka version, and
/// otherwise alone.
///
/// A table with `lag` is [your own formula](../guides/own-formula.md) instead, and runs under every profile.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[rule]]")]
pub struct Rule {
    /// Its name in results. Default: in a rule file, the name of the file; otherwise `custom`.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: Option<String>,
    /// A description of the rule. Default: nothing.
    pub about: Option<String>,
    /// A formula for the lag of mirrors or share groups, such as `end_offset - lro - 1`. Only `name`,
    /// `about` and `parameters` can go with it. Default: the table is an ISR rule.
    pub lag: Option<String>,
    /// The built-in rule that yours changes.
    ///
    /// It makes each decision that you leave out, and resets the
    /// followers' state after an election. On top of a Kafka version, it replaces that version's rule, whatever
    /// `fixed` says.
    /// Default: the rule of the profile that yours runs on, or else `"equal-leo"`.
    #[schemars(extend("x-type" = "profile"))]
    pub base: Option<IsrProfile>,
    /// At each fetch: the follower is caught up now. Default: `"base"`.
    #[serde(rename = "caught.up.now")]
    pub caught_up_now: Option<String>,
    /// At each fetch that is not caught up now: the follower was caught up at the time of its
    /// previous fetch. Default: `"base"`.
    #[serde(rename = "caught.up.at.previous.fetch")]
    pub caught_up_at_previous_fetch: Option<String>,
    /// At each fetch: the follower's `timer` starts again at 0. Default: `"false"`.
    #[serde(rename = "timer.restarts")]
    pub timer_restarts: Option<String>,
    /// At each fetch of a follower outside the ISR: it joins. This condition sees `since_caught_up`
    /// and `timer` after the fetch. The controller may still refuse. Default: `"base"`.
    pub joins: Option<String>,
    /// Whenever the leader looks for slow followers: this one leaves the ISR. Default: `"base"`.
    pub leaves: Option<String>,
    /// Whenever the leader computes the high watermark: it waits for the follower. Default: `"base"`.
    #[serde(rename = "high.watermark.waits")]
    pub high_watermark_waits: Option<String>,
    /// How often the leader looks for slow followers, such as `lag_time_max / 2`. Default: that of the base.
    #[serde(rename = "check.period")]
    pub check_period: Option<String>,
    /// Named integers and durations for the expressions. `--set` and `--vary` take
    /// `rule.PARAMETER`.
    ///
    /// With several rules they take `rule.NAME.PARAMETER`. Default: none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-accepts" = "a table of integers and durations such as \"500ms\""))]
    pub parameters: BTreeMap<String, Parameter>,
    /// Invariants for the runs with this rule.
    ///
    /// They can use its parameters. Default: none.
    #[serde(rename = "invariant", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = INVARIANTS_MAX))]
    pub invariants: Vec<Invariant>,
}

/// Maximum number of `[[invariant]]` tables at the top level, and in each rule.
pub(super) const INVARIANTS_MAX: u32 = 100;

impl Rule {
    /// Returns the rule's name in results; `custom` if the table has none.
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("custom")
    }

    /// Returns the text of a clause, if the rule has it.
    pub fn clause(&self, clause: Clause) -> Option<&str> {
        let text = match clause {
            Clause::CaughtUpNow => &self.caught_up_now,
            Clause::CaughtUpAtPreviousFetch => &self.caught_up_at_previous_fetch,
            Clause::TimerRestarts => &self.timer_restarts,
            Clause::Joins => &self.joins,
            Clause::Leaves => &self.leaves,
            Clause::HighWatermarkWaits => &self.high_watermark_waits,
            Clause::CheckPeriod => &self.check_period,
        };
        text.as_deref()
    }
}

/// Your own property of every partition, as [expressions](#expressions). If it names a quantity of a
/// follower, it must hold for every follower. A violation exits with 1; see
/// [verdicts](verdicts.md#your-own-invariants).
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[invariant]]")]
pub struct Invariant {
    /// Its name in results.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The condition that must hold, such as `isr_size >= 2`.
    pub condition: String,
    /// The invariant applies only while this holds, such as `faults == 0`.
    ///
    /// If it never holds, the invariant is not tested. Default: `"true"`.
    pub premise: Option<String>,
    /// The condition must come true within this time, such as `30s` or `2 * lag_time_max`, unless
    /// the premise ends first. Default: it must always hold.
    pub within: Option<String>,
}
