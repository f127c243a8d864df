//! The healthy cluster with which simulations and searches start.
//!
//! [`controller`] registers the brokers and creates the partitions, without any messages.
//! [`replicas`] builds the matching logs. The *hosts* of a partition are all brokers that have a replica
//! at some time. The first hosts have one from the start; a reassignment can add the others.

use super::{CLOCK_AT_START_MS, Config, PartitionConfig, REPLICAS_MAX};
use crate::controller::kraft::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerSettings, DirectoryId,
    TopicSettings,
};
use crate::controller::{BrokerIndex, Controller, PartitionIndex};
use crate::{LogOffsets, Offset, PartitionLeader, ReplicaSet, TimeMs};

/// Returns a controller with all brokers unfenced and all partitions created, and the broker epochs.
/// `replica_counts` says for each partition how many of its hosts have a replica.
///
/// # Panics
/// If a count is 0 or above the number of hosts, or a partition has a broker twice.
pub fn controller(
    config: &Config,
    replica_counts: impl IntoIterator<Item = usize>,
) -> (Controller, Vec<BrokerEpoch>) {
    let balance_interval = config.settings.leader_imbalance_check_interval();
    let settings = ControllerSettings {
        session_timeout_ms: TimeMs::from(config.session_timeout()),
        leader_balance_interval_ms: balance_interval.map(TimeMs::from),
        partition_time: config.settings.controller_partition_time,
        ..ControllerSettings::default()
    };
    let mut controller = Controller::new(config.profile.controller, settings);
    let epochs = add_brokers(&mut controller, config.brokers);

    // The controller treats each partition as its own topic, so that partitions of one topic can
    // have different settings.
    for ((partition, index), count) in config.partitions.iter().zip(0..).zip(replica_counts) {
        let replicas: Vec<_> = partition.hosts[..count]
            .iter()
            .map(|host| host.broker)
            .collect();
        let settings = TopicSettings {
            min_insync_replicas: Some(partition.min_insync_replicas),
            unclean_leader_election: Some(partition.unclean_leader_election),
        };
        controller
            .create_partition(&replicas, settings)
            .expect("a valid assignment");

        if let Controller::Kraft(kraft) = &mut controller
            && let Some(capped_by) = partition.min_isr_capped_by
        {
            kraft.cap_min_isr(PartitionIndex(index), capped_by);
        }
    }
    (controller, epochs)
}

/// Registers and unfences `count` brokers. Returns their broker epochs.
fn add_brokers(controller: &mut Controller, count: usize) -> Vec<BrokerEpoch> {
    let brokers = (0..count as u16).map(BrokerIndex);
    let epochs: Vec<_> = brokers
        .clone()
        .map(|broker| {
            let registration = BrokerRegistration {
                broker,
                incarnation: 0,
                previous_epoch: None,
                directory: DirectoryId::default(),
            };
            controller
                .register_broker(TimeMs::ZERO, &registration)
                .expect("a first registration")
        })
        .collect();

    // A heartbeat from a broker that has the whole metadata log unfences it.
    for (broker, &epoch) in brokers.zip(&epochs) {
        let heartbeat = BrokerHeartbeat {
            broker,
            epoch,
            metadata_offset: controller.next_offset() - 1,
            want_fence: false,
            want_shut_down: false,
        };
        controller
            .heartbeat(TimeMs::ZERO, &heartbeat)
            .expect("a registered broker");
    }
    epochs
}

/// Returns the first `count` replicas of a partition, each with `stored` committed records. The
/// first one knows the assignment, and is ready for [`PartitionLeader::become_leader`].
pub fn replicas(
    config: &PartitionConfig,
    count: usize,
    stored: Offset,
) -> impl Iterator<Item = PartitionLeader<REPLICAS_MAX>> {
    (0..count).map(move |slot| {
        let mut state = PartitionLeader::new(config.hosts.len(), slot, CLOCK_AT_START_MS);
        state.set_log(LogOffsets {
            log_end_offset: stored,
            high_watermark: stored,
        });
        if slot == 0 {
            state.set_replicas(ReplicaSet::first(count));
        }
        state
    })
}
