//! The supervisor of the brokers' processes, and the time that a broker needs to recover its logs.

use super::{BrokerSpec, ClusterSpec, Stop};
use crate::engine::SimDuration;
use isrlab_protocol::node::open_segment_bytes;

/// The times after which systemd, Kubernetes or Docker acts on a broker; `None` for never. The default does nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SupervisorSpec {
    /// From a crash or an exit to the start of the next process.
    pub restart_after: Option<SimDuration>,
    /// How long a process may be paused or still starting. Needs `restart_after`.
    pub liveness_timeout: Option<SimDuration>,
    /// How long a shutdown may take.
    pub grace_period: Option<SimDuration>,
}

impl SupervisorSpec {
    /// Whether it ever acts.
    pub fn exists(&self) -> bool {
        *self != SupervisorSpec::default()
    }

    /// Returns when it starts a process that a fault has stopped in this way. Somebody has asked for a shutdown, so it
    /// leaves that broker down, as after `systemctl stop`.
    pub fn restarts_after(&self, how: Stop) -> Option<SimDuration> {
        self.restart_after.filter(|_| how != Stop::Shutdown)
    }
}

/// Returns the time in which a disk with this `throughput`, in bytes per second, reads `bytes`.
pub(crate) fn reading_time(bytes: u64, throughput: u64) -> SimDuration {
    let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(throughput.max(1));
    SimDuration::from_nanos(nanos.min(READING_NANOS_MAX) as u64)
}

/// A longer time outlasts every run, and could overflow the clock.
const READING_NANOS_MAX: u128 = 1 << 58;

impl ClusterSpec {
    /// Returns about how long a broker recovers the logs that it has at time 0, after an unclean stop.
    pub fn recovery_time(&self, broker: &BrokerSpec) -> SimDuration {
        if let Some(time) = broker.recovery_time {
            return time.likely_max();
        }
        let Some(throughput) = broker.machine.disk else {
            return SimDuration::ZERO;
        };

        let hosted = self
            .all_partitions()
            .filter(|(topic, number)| topic.partitions[*number].replicas.contains(&broker.id));
        let open_bytes = hosted.map(|(topic, number)| {
            let bytes = topic.stored_records(number) as u64 * u64::from(topic.storage.record_bytes);
            open_segment_bytes(bytes, topic.batch_limits(&self.replication).segment_bytes)
        });
        reading_time(open_bytes.sum(), throughput)
    }
}
