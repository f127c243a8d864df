//! The guarantees of `isrlab check mirror-lag`, and the conditions in which a rule does not keep them.

use super::MirrorPartition;
use super::meters::Meter;
use crate::cluster::lag::evaluation;
use crate::cluster::lag::mirror::MirrorClients;
use crate::properties::Property::{self, *};
use crate::properties::lag::{LagReport, MirrorProgress};
use crate::protocol::Offset;
use crate::protocol::mirror::LagRule;

/// The events so far after which a lag can be wrong.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Conditions {
    /// The source was recreated or truncated, so its offsets now hold other records.
    pub has_replaced: bool,
    /// A callback has overtaken that of an earlier record.
    pub has_reordered: bool,
    /// The consumer has skipped deleted records.
    pub has_skipped: bool,
}

impl Conditions {
    fn replaced(self) -> Option<&'static str> {
        self.has_replaced
            .then_some("not promised for a mirror after replaced records")
    }

    /// Returns why the LRO of a rule may not be the last of the copied records.
    fn wrong_lro(self, rule: LagRule) -> Option<&'static str> {
        let is_reordered = self.has_reordered && rule != LagRule::Flushed;
        self.replaced()
            .or(is_reordered.then_some("not promised for a mirror after reordered callbacks"))
    }
}

impl MirrorPartition {
    fn judge(
        &self,
        property: Property,
        holds: bool,
        excuse: Option<&'static str>,
        clients: &mut MirrorClients<'_>,
    ) {
        let (now, monitor) = (clients.now(), &mut clients.cx.environment.monitor);
        monitor.record(
            self.source,
            property,
            evaluation(holds, excuse),
            now,
            clients.cx.observer,
        );
    }

    /// Checks the offset that a flush would store now.
    pub(super) fn check_commit(&self, clients: &mut MirrorClients<'_>) {
        if let Some(offset) = self.task.committable() {
            let holds = self.backlog.may_commit(offset);
            self.judge(
                CommitsAcknowledged,
                holds,
                self.conditions.replaced(),
                clients,
            );
        }
    }

    /// Checks the lag that a rule has just computed from the end offset `end`. `rise` is as in
    /// [`LagReport::rise_since`].
    pub(super) fn check_lag(
        &self,
        meter: &Meter,
        end: Offset,
        rise: Option<i64>,
        clients: &mut MirrorClients<'_>,
    ) {
        let (rule, lag) = (meter.lag.rule(), meter.lag.state().reported);
        let wrong_lro = self.conditions.wrong_lro(rule);
        // Unlike in the model, a poll can end before the log does. `last-polled` ignores the rest.
        let sees_end = rule != LagRule::LastPolled;
        if let Some(rise) = rise {
            let excuse = wrong_lro
                .or(meter
                    .has_restarted
                    .then_some("not promised for a mirror across a restart"))
                .or((!sees_end).then_some("not promised by the rule last-polled"));
            self.judge(LagMonotone, rise == 0, excuse, clients);
        }
        if let Some(lag) = lag.filter(|_| sees_end) {
            let holds = !self.backlog.is_understated(LagReport { lag, end });
            self.judge(LagNeverUnderstated, holds, wrong_lro, clients);
        }
        // Each other rule breaks one of the remaining guarantees without any fault.
        if rule != LagRule::JiraCorrected {
            return;
        }
        let too_high = wrong_lro
            .or(self
                .backlog
                .has_gaps()
                .then_some("not promised with offset gaps"))
            .or(self
                .conditions
                .has_skipped
                .then_some("not promised after a deletion"));
        if let Some(lag) = lag {
            self.judge(LagNeverNegative, lag >= 0, None, clients);
            let holds = lag <= self.backlog.explained_lag(end, None);
            self.judge(LagNeverOverstated, holds, too_high, clients);
        }
        let has_copied = self.task.committable().is_some() && self.task.position() == end;
        if has_copied && self.backlog.backlog_in(0..end) == 0 {
            self.judge(LagReachesZero, lag == Some(0), too_high, clients);
        }
    }
}
