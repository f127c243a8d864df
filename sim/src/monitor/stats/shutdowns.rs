//! Times the controlled shutdowns of brokers.

use std::collections::BTreeMap;

use crate::engine::{SimDuration, SimTime};
use crate::event::BrokerChangeKind;
use isrlab_protocol::controller::BrokerIndex;

#[derive(Clone, Debug, Default)]
pub(super) struct Shutdowns {
    /// When each controlled shutdown began; `None` for a broker that has stopped.
    began_at: BTreeMap<BrokerIndex, Option<SimTime>>,
    /// The length of the longest one, up to the last change of a broker.
    longest: SimDuration,
}

impl Shutdowns {
    /// Notes when a broker's controlled shutdown begins and ends.
    ///
    /// The controller can announce a shutdown repeatedly, and after the broker has stopped.
    pub(super) fn on_process(&mut self, broker: BrokerIndex, kind: BrokerChangeKind, now: SimTime) {
        self.longest = self.longest(now);
        match kind {
            BrokerChangeKind::ShuttingDown => _ = self.began_at.entry(broker).or_insert(Some(now)),
            BrokerChangeKind::Stopped => _ = self.began_at.insert(broker, None),
            BrokerChangeKind::Registered | BrokerChangeKind::Started => {
                _ = self.began_at.remove(&broker)
            }
            _ => {}
        }
    }

    /// Returns the length of the longest controlled shutdown, including those that are under way.
    pub(super) fn longest(&self, now: SimTime) -> SimDuration {
        let earliest = self.began_at.values().flatten().min();
        earliest.map_or(self.longest, |&since| self.longest.max(now - since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shutdown_lasts_from_its_first_announcement_to_the_stop() {
        use BrokerChangeKind::{ShuttingDown, Stopped};
        let at = SimTime::from_secs;
        let mut shutdowns = Shutdowns::default();
        shutdowns.on_process(BrokerIndex(0), ShuttingDown, at(10));
        shutdowns.on_process(BrokerIndex(0), ShuttingDown, at(11));
        assert_eq!(shutdowns.longest(at(12)), SimDuration::from_secs(2));

        shutdowns.on_process(BrokerIndex(0), Stopped, at(13));
        shutdowns.on_process(BrokerIndex(0), ShuttingDown, at(14));
        assert_eq!(shutdowns.longest(at(60)), SimDuration::from_secs(3));
    }
}
