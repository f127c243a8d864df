//! Settings of a producer, and what its version does with them.

use crate::Acks;
use crate::profile::ClientProfile;
use crate::time::SimDuration;

/// Differences between versions of Kafka's producer that are not a matter of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRules {
    /// `delivery.timeout.ms` limits the whole life of a batch, in flight or not (2.1 on). Before, a
    /// batch fails if it waits in the producer for `request.timeout.ms`.
    pub delivery_timeout: bool,
    /// Each failed attempt doubles the backoff, up to its maximum (3.7 on).
    pub exponential_backoff: bool,
    /// The producer reads the new leader from NOT_LEADER_OR_FOLLOWER answers, and retries without
    /// a backoff when the leader has changed (3.7 on, KIP-951).
    pub leader_discovery: bool,
    /// A producer that can reach no broker forgets who leads, and starts again with its bootstrap
    /// servers (4.0 on, KIP-1102).
    pub rebootstrap: bool,
}

/// A producer's settings, by Kafka's names. Those that every record needs stand first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub struct ProducerSettings {
    pub max_in_flight: u32,
    pub acks: Acks,
    pub enable_idempotence: bool,
    /// Each arrival is sent as one request of its own, whatever its size. Kafka's producer has no
    /// such setting; scenarios ask for it with `records.per.request`.
    pub arrival_is_request: bool,
    pub linger: SimDuration,
    pub rules: ClientRules,
    /// `batch.size`; ignored if each arrival is a request.
    pub batch_size: u32,
    pub max_request_size: u32,
    pub buffer_memory: u64,
    pub max_block: SimDuration,
    pub request_timeout: SimDuration,
    pub delivery_timeout: SimDuration,
    pub retries: u32,
    pub retry_backoff: SimDuration,
    pub retry_backoff_max: SimDuration,
    pub metadata_max_age: SimDuration,
    pub reconnect_backoff: SimDuration,
    pub reconnect_backoff_max: SimDuration,
    /// `socket.connection.setup.timeout.ms`.
    pub connection_setup_timeout: SimDuration,
}

impl Default for ProducerSettings {
    /// Those of the newest version.
    fn default() -> Self {
        ClientProfile::NEWEST.producer
    }
}

impl ProducerSettings {
    /// # Errors
    /// The rule of Kafka's producer that the settings break.
    pub fn check(&self) -> Result<(), String> {
        let positive = [
            ("max.in.flight.requests.per.connection", u64::from(self.max_in_flight)),
            ("request.timeout.ms", self.request_timeout.as_nanos()),
            ("retry.backoff.ms", self.retry_backoff.as_nanos()),
            ("reconnect.backoff.ms", self.reconnect_backoff.as_nanos()),
        ];
        if let Some((name, _)) = positive.iter().find(|(_, value)| *value == 0) {
            return Err(format!("{name} must be above 0"));
        }
        let in_flight = self.linger + self.request_timeout;
        if self.rules.delivery_timeout && self.delivery_timeout < in_flight {
            return Err(format!(
                "delivery.timeout.ms is {}; it must be at least linger.ms + request.timeout.ms, which is {in_flight}",
                self.delivery_timeout
            ));
        }
        if !self.enable_idempotence {
            return Ok(());
        }
        if self.acks != Acks::All {
            return Err(format!("enable.idempotence needs acks = \"all\", not {}", self.acks.name()));
        }
        if self.max_in_flight > 5 {
            return Err(format!(
                "enable.idempotence allows at most 5 max.in.flight.requests.per.connection, not {}",
                self.max_in_flight
            ));
        }
        if self.retries == 0 {
            return Err("enable.idempotence needs retries above 0".to_owned());
        }
        Ok(())
    }

    /// How long the producer waits after this many failed attempts in a row. Kafka varies the
    /// exponential backoff by up to 20 % at random; here it has its mean.
    pub(crate) fn backoff(&self, attempts: u32) -> SimDuration {
        match self.rules.exponential_backoff {
            true => exponential(self.retry_backoff, self.retry_backoff_max, attempts),
            false => self.retry_backoff,
        }
    }

    pub(crate) fn reconnect_backoff(&self, attempts: u32) -> SimDuration {
        exponential(self.reconnect_backoff, self.reconnect_backoff_max, attempts)
    }
}

fn exponential(first: SimDuration, max: SimDuration, attempts: u32) -> SimDuration {
    (first * (1 << attempts.saturating_sub(1).min(32))).min(max.max(first))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(change: impl FnOnce(&mut ProducerSettings)) -> String {
        let mut settings = ProducerSettings::default();
        change(&mut settings);
        settings.check().err().unwrap_or_default()
    }

    #[test]
    fn the_delivery_timeout_covers_linger_and_one_request() {
        let delivery =
            |millis| move |s: &mut ProducerSettings| s.delivery_timeout = SimDuration::from_millis(millis);
        assert_eq!(check(delivery(30_005)), "");
        assert_eq!(
            check(delivery(30_004)),
            "delivery.timeout.ms is 30.004s; it must be at least linger.ms + request.timeout.ms, which is 30.005s"
        );
        let old = |s: &mut ProducerSettings| {
            s.delivery_timeout = SimDuration::ZERO;
            s.rules.delivery_timeout = false;
        };
        assert_eq!(check(old), "", "the setting does not exist before 2.1");
    }

    #[test]
    fn idempotence_restricts_other_settings() {
        assert!(check(|s| s.acks = Acks::Leader).contains("acks"));
        assert!(check(|s| s.max_in_flight = 6).contains("at most 5"));
        assert!(check(|s| s.retries = 0).contains("retries"));
        let without = |s: &mut ProducerSettings| {
            (s.enable_idempotence, s.acks, s.max_in_flight, s.retries) = (false, Acks::None, 9, 0);
        };
        assert_eq!(check(without), "");
    }

    #[test]
    fn the_backoff_doubles_up_to_its_maximum() {
        let settings = ProducerSettings::default();
        let millis = [1, 2, 3, 4, 5, 1000].map(|attempts| settings.backoff(attempts).as_millis());
        assert_eq!(millis, [100, 200, 400, 800, 1000, 1000]);
        let rules = ClientRules { exponential_backoff: false, ..settings.rules };
        assert_eq!(ProducerSettings { rules, ..settings }.backoff(9).as_millis(), 100);
    }
}
