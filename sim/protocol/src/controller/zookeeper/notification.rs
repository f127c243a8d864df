//! ISR change notifications: up to 2.6 the controller learns of a leader's ISR write late.
//!
//! For example, a broker starts at time 0, and changes an ISR at 1 s. The quiet time ends at 6 s. The broker
//! checks every 2.5 s, so it notifies at 7.5 s. Until then the controller's cache has the old ISR.
//!
//! Elections, ISR removals and reassignments read ZooKeeper again. Only the automatic preferred election of 2.6
//! checks the controller's cache first.

use super::ZooKeeperController;
use crate::TimeMs;
use crate::controller::kraft::BrokerList;
use crate::controller::{BrokerIndex, PartitionIndex};

/// How often a broker checks whether to notify the controller.
pub(super) const CHECK_PERIOD_MS: TimeMs = TimeMs(2_500);
/// A broker notifies when its ISRs have not changed for this time.
const QUIET_MS: TimeMs = TimeMs(5_000);
/// A broker whose ISRs keep changing notifies when its last notification is this old.
const INTERVAL_MS: TimeMs = TimeMs(60_000);

/// The ISR changes that a broker has not reported yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Notifier {
    partitions: Vec<PartitionIndex>,
    /// When the broker last changed an ISR.
    changed_ms: TimeMs,
    /// When the broker last sent a notification, or started. Its periodic checks count from here.
    sent_ms: TimeMs,
}

impl Notifier {
    pub(super) fn new(now_ms: TimeMs) -> Self {
        Notifier {
            sent_ms: now_ms,
            ..Notifier::default()
        }
    }

    /// Returns the time of the first check that sends the notification.
    fn due_ms(&self) -> TimeMs {
        let quiet_end_ms = self.changed_ms + QUIET_MS;
        let interval_end_ms = self.sent_ms + INTERVAL_MS;
        // The earlier end counts, but a notification cannot come before the change.
        let allowed_ms = interval_end_ms.clamp(self.changed_ms, quiet_end_ms);

        let since_check_ms = (allowed_ms - self.sent_ms) % CHECK_PERIOD_MS;
        allowed_ms + CHECK_PERIOD_MS - since_check_ms
    }
}

impl ZooKeeperController {
    /// Records that a leader has replaced the ISR `old` in ZooKeeper.
    pub(crate) fn record_isr_write(
        &mut self,
        now_ms: TimeMs,
        leader: BrokerIndex,
        partition: PartitionIndex,
        old: BrokerList,
    ) {
        if !self.rules.balances_by_cached_isr {
            return;
        }

        self.receive_notifications(now_ms);
        self.partitions[partition].cached_isr.get_or_insert(old);

        let notifier = &mut self.brokers[leader].notifier;
        notifier.partitions.push(partition);
        notifier.changed_ms = now_ms;
    }

    /// Refreshes the controller's cache for all notifications that were due by `now_ms`.
    pub(super) fn receive_notifications(&mut self, now_ms: TimeMs) {
        for notifier in self.brokers.iter_mut().map(|broker| &mut broker.notifier) {
            if !notifier.partitions.is_empty() && notifier.due_ms() <= now_ms {
                notifier.sent_ms = notifier.due_ms();
                for partition in notifier.partitions.drain(..) {
                    self.partitions[partition].cached_isr = None;
                }
            }
        }
    }
}
