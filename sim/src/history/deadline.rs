//! The property `outcome-in-time`: a producer reports the outcome of a record within `delivery.timeout.ms` (KIP-91).
//!
//! That time counts from the return of `send`. A record for which `send` blocked has `max.block.ms` more.

use super::DeliveryLimits;
use super::offers::Offer;
use crate::engine::{SimDuration, SimTime};
use crate::event::Evaluation;

/// Kafka's producer expires only the first batch of a queue (`RecordAccumulator.expiredBatches`). Without idempotence,
/// it puts each retry first, even before older batches.
const BEHIND_RETRY: &str =
    "not promised without idempotence for a batch that waits behind the retry of a later one";

impl DeliveryLimits {
    /// Judges records that had no outcome before `now`. Returns `None` if they have not waited for the timeout.
    ///
    /// `overtaken_at` is the creation time of the newest batch whose retry may be queued before them.
    #[inline(always)]
    pub(super) fn judge(
        self,
        offer: Offer,
        overtaken_at: SimTime,
        now: SimTime,
    ) -> Option<Evaluation> {
        let wait = now - offer.at;
        if wait < self.delivery_timeout {
            return None;
        }

        let blocked_max = offer
            .blocked_by
            .map_or(SimDuration::ZERO, |_| self.max_block);
        Some(
            if wait - self.delivery_timeout <= blocked_max + self.scan_interval {
                Evaluation::Held
            } else if now - overtaken_at <= self.delivery_timeout {
                Evaluation::NotPromised(BEHIND_RETRY)
            } else {
                Evaluation::from(false)
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use isrlab_protocol::client::Shortage;

    #[test]
    fn only_a_blocked_send_or_a_later_retry_extends_the_timeout() {
        let deadline = DeliveryLimits {
            delivery_timeout: SimDuration::from_secs(30),
            max_block: SimDuration::from_secs(5),
            scan_interval: SimDuration::ZERO,
        };
        let judge = |blocked_by, overtaken_s, now_s| {
            let offer = Offer {
                at: SimTime::from_secs(10),
                records: 1,
                blocked_by,
            };
            deadline.judge(
                offer,
                SimTime::from_secs(overtaken_s),
                SimTime::from_secs(now_s),
            )
        };
        let (held, violated) = (Some(true.into()), Some(false.into()));

        assert_eq!(judge(None, 0, 39), None);
        assert_eq!(judge(None, 0, 40), held);
        assert_eq!(judge(None, 10, 41), violated);

        assert_eq!(judge(Some(Shortage::Memory), 0, 45), held);
        assert_eq!(judge(Some(Shortage::Memory), 0, 46), violated);

        assert_eq!(
            judge(None, 12, 42),
            Some(Evaluation::NotPromised(BEHIND_RETRY))
        );
        assert_eq!(judge(None, 12, 43), violated);
    }
}
