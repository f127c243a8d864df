//! The situations in which a formula need not keep a guarantee of a mirror's lag.
//!
//! `mirror.rs` calls [`Excuses::of`] for each check, and defines the terms.
//! To see how a situation breaks a guarantee, run the model: `isrlab check mirror-lag`.

use super::excuse::Excuse;
use isrlab_protocol::formula::MirrorFormula;
use isrlab_protocol::properties::Property::{self, *};

/// The facts about a run that decide which guarantees its latest lag must keep.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Excuses {
    /// Some offsets of the source hold no record.
    pub has_gaps: bool,
    /// The source was recreated or truncated, so its offsets now hold other records.
    pub has_replaced: bool,
    /// A callback has overtaken that of an earlier record.
    pub has_reordered: bool,
    /// The consumer has skipped deleted records.
    pub has_skipped: bool,
}

impl Excuses {
    /// Returns why the lag by `formula` need not have a property; `None` if it must.
    ///
    /// `has_setback` says whether copied records have returned to the backlog since that formula's previous lag.
    pub(super) fn of(
        self,
        property: Property,
        formula: MirrorFormula,
        has_setback: bool,
    ) -> Option<Excuse> {
        // A flush stores an offset only once all earlier records are acknowledged, so their order does not matter.
        // A restart goes back to that offset, so it cannot raise the lag by `flushed` either.
        let uses_callbacks = formula != MirrorFormula::Flushed;
        let reordered =
            (uses_callbacks && self.has_reordered).then_some(Excuse::ReorderedCallbacks);
        let restart = (uses_callbacks && has_setback).then_some(Excuse::Restart);

        let wrong_lro = self.of_commit().or(reordered);
        let short_poll = (formula == MirrorFormula::LastPolled).then_some(Excuse::LastPolled);
        let gaps = self.has_gaps.then_some(Excuse::OffsetGaps);
        let deleted = self.has_skipped.then_some(Excuse::DeletedRecords);

        match property {
            NeverUnderstated => wrong_lro,
            Monotone => wrong_lro.or(restart).or(short_poll),
            // An offset without a record still counts. That only makes the lag too high.
            NeverOverstated | ReachesZero => wrong_lro.or(gaps).or(deleted),
            _ => None,
        }
    }

    /// Returns why a flush may store an offset whose records the target lacks; `None` if it must not.
    pub(super) fn of_commit(self) -> Option<Excuse> {
        self.has_replaced.then_some(Excuse::ReplacedRecords)
    }
}
