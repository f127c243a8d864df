//! The comparisons behind the decisions of a built-in rule, as phrases for a story.
//!
//! A *threshold* is an offset that a fetch must reach, such as the high watermark. The leader makes each decision, and
//! this file only names the values. If they do not lead to the leader's decision, the story gives no reason for it.

use isrlab_protocol::membership::{CaughtUp, CaughtUpRule, FollowerView, JoinRule};
use isrlab_protocol::{IsrProfile, Offset, UNKNOWN_OFFSET};
use itertools::{Itertools, chain};

use crate::text::{counted, seconds};

/// An offset that a fetch must reach.
struct Threshold {
    offset: Offset,
    /// Its name and its value, such as "the high watermark 4".
    phrase: String,
}

/// Explains the decisions of a built-in rule about one follower.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Comparisons {
    pub profile: IsrProfile,
    pub follower: FollowerView,
    /// The offset that the story calls 0.
    pub log_start: Offset,
}

impl Comparisons {
    /// Says why a fetch had this result, as in "Its fetch starts at 3, below the leader's log end 4".
    pub(super) fn caught_up(&self, result: CaughtUp) -> Option<String> {
        let is_caught_up_now = result == CaughtUp::Now;
        let comparison = match self.profile.rules().caught_up {
            CaughtUpRule::AnyFetch => {
                return is_caught_up_now.then(|| "This rule accepts any fetch".to_owned());
            }
            CaughtUpRule::AtLogEnd => self.compare([self.log_end()], is_caught_up_now),
            CaughtUpRule::Proposed4485 => {
                let thresholds = chain!([self.high_watermark()], self.previous_log_end());
                self.compare(thresholds, is_caught_up_now)
            }
            CaughtUpRule::AtPreviousLogEnd => match self.previous_log_end() {
                Some(previous) if !is_caught_up_now => {
                    self.compare([previous], result == CaughtUp::AtPreviousFetch)
                }
                _ => self.compare([self.log_end()], is_caught_up_now),
            },
        }?;

        let offset = self.shown(self.follower.offset);
        Some(format!("Its fetch starts at {offset}, {comparison}"))
    }

    /// Says why a follower outside the ISR joins or not, as in "Its fetch offset 3 is below the high watermark 4".
    pub(super) fn join(&self, joins: bool) -> Option<String> {
        let comparison = match self.profile.rules().join {
            JoinRule::CaughtUp => {
                let is_explained = self.follower.caught_up == joins;
                return is_explained.then(|| "Joining needs the same test".to_owned());
            }
            JoinRule::AtHighWatermark => self.compare([self.high_watermark()], joins),
            JoinRule::AtEpochStart => self.compare(self.epoch_start(), joins),
            JoinRule::AtHighWatermarkAndEpochStart => {
                self.compare(chain!([self.high_watermark()], self.epoch_start()), joins)
            }
        }?;

        let offset = self.shown(self.follower.offset);
        Some(format!("Its fetch offset {offset} is {comparison}"))
    }

    /// Says why a member is removed, as a clause that follows its name. `age` is a clause that says when it was
    /// last caught up, such as "last counted as caught up 12.5 s ago".
    pub(super) fn removal(&self, age: &str) -> Option<String> {
        let follower = &self.follower;
        let limits = follower.limits;
        let has_fetched = follower.offset != UNKNOWN_OFFSET;
        let offset = self.shown(follower.offset);
        let log_end = self.log_end().phrase;

        // Only the oldest rule also removes a member that was caught up within the lag time.
        if follower.since_caught_up <= limits.time_max {
            let is_slow = self.profile == IsrProfile::MaxMessages
                && has_fetched
                && follower.lag() > limits.messages_max;
            return is_slow.then(|| {
                format!(
                    "whose last fetch offset {offset} is {} below {log_end} (the limit is {})",
                    counted(follower.lag(), "record"),
                    limits.messages_max
                )
            });
        }

        let time_max = seconds(limits.time_max.as_millis());
        let is_late = format!("which {age} (the limit is {time_max})");
        match self.profile {
            IsrProfile::MaxMessages
            | IsrProfile::Pre4485
            | IsrProfile::Proposed4485
            | IsrProfile::Post4485
            | IsrProfile::EpochStart => Some(is_late),
            // A member at the log end stays, however long ago it was caught up (KAFKA-7152).
            IsrProfile::EqualLeo if has_fetched => (follower.offset < follower.leo).then(|| {
                format!("{is_late} and whose last fetch offset {offset} is below {log_end}")
            }),
            IsrProfile::EqualLeo => Some(format!("{is_late} and has not fetched from this leader")),
        }
    }

    /// Names the thresholds that the fetch has missed, or else all of them. Returns `None` if that contradicts
    /// `has_passed`, the leader's decision.
    fn compare(
        &self,
        thresholds: impl IntoIterator<Item = Threshold>,
        has_passed: bool,
    ) -> Option<String> {
        let (reached, missed): (Vec<_>, Vec<_>) = thresholds
            .into_iter()
            .partition(|threshold| self.follower.offset >= threshold.offset);
        let list = |thresholds: &[Threshold], conjunction| {
            let mut phrases = thresholds.iter().map(|threshold| &threshold.phrase);
            phrases.join(conjunction)
        };

        match (has_passed, missed.is_empty()) {
            (true, true) => Some(format!("not below {}", list(&reached, " or "))),
            (false, false) => Some(format!("below {}", list(&missed, " and "))),
            _ => None,
        }
    }

    /// Returns an offset as the story counts it.
    fn shown(&self, offset: Offset) -> Offset {
        offset - self.log_start
    }

    fn log_end(&self) -> Threshold {
        let offset = self.follower.leo;
        let phrase = format!("the leader's log end {}", self.shown(offset));
        Threshold { offset, phrase }
    }

    fn high_watermark(&self) -> Threshold {
        let offset = self.follower.high_watermark;
        let phrase = format!("the high watermark {}", self.shown(offset));
        Threshold { offset, phrase }
    }

    /// Returns `None` if the leader remembers no previous fetch.
    fn previous_log_end(&self) -> Option<Threshold> {
        let offset = self.follower.previous_leo;
        let phrase = format!(
            "the leader's log end at the previous fetch ({})",
            self.shown(offset)
        );
        (offset != UNKNOWN_OFFSET).then_some(Threshold { offset, phrase })
    }

    /// Returns `None` for an established leader, whose epoch began with its log.
    fn epoch_start(&self) -> Option<Threshold> {
        let offset = self.follower.epoch_start;
        let phrase = format!("the start of the leader's epoch ({})", self.shown(offset));
        (offset != UNKNOWN_OFFSET).then_some(Threshold { offset, phrase })
    }
}
