//! A KRaft controller with 100 brokers and 10,000 partitions does no more work than it has to.

use allocation_counter::measure;
use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::*;

const BROKERS: u16 = 100;
const PARTITIONS: u16 = 10_000;

fn heartbeat(controller: &mut KraftController, now_ms: i64, broker: u16) -> HeartbeatResponse {
    let broker = BrokerIndex(broker);
    let heartbeat = BrokerHeartbeat {
        broker,
        epoch: controller.broker(broker).unwrap().epoch,
        metadata_offset: controller.next_offset() - 1,
        want_fence: false,
        want_shut_down: false,
    };
    controller.heartbeat(TimeMs(now_ms), &heartbeat).unwrap()
}

#[test]
fn allocations_depend_only_on_the_changes() {
    let rules = KraftRules::of(4, 4).unwrap();
    let mut controller = KraftController::new(rules, ControllerSettings::default());
    for broker in 0..BROKERS {
        let registration = BrokerRegistration {
            directory: Default::default(),
            broker: BrokerIndex(broker),
            incarnation: 1,
            previous_epoch: None,
        };
        controller
            .register_broker(TimeMs(0), &registration)
            .unwrap();
        heartbeat(&mut controller, 0, broker);
    }
    let assignments: Vec<[BrokerIndex; 3]> = (0..PARTITIONS)
        .map(|first| [0, 1, 2].map(|next| BrokerIndex((first + next) % BROKERS)))
        .collect();
    let assignments: Vec<&[BrokerIndex]> =
        assignments.iter().map(|replicas| &replicas[..]).collect();
    controller
        .create_topic(&assignments, TopicSettings::default())
        .unwrap();
    controller.take_records();

    let allocations = measure(|| {
        for broker in 1..BROKERS {
            assert!(!heartbeat(&mut controller, 5_000, broker).is_fenced);
            controller.run_tasks(TimeMs(5_000));
        }
    });
    assert_eq!(allocations.count_total, 0, "ordinary heartbeats");

    // Broker 0 was silent. It had 300 replicas, and its fencing is one record more.
    let allocations = measure(|| _ = controller.fence_stale_broker(TimeMs(9_001)).unwrap());
    assert_eq!(controller.take_records().count(), 301);
    assert!(allocations.count_total < 10, "{allocations:?}");

    let allocations = measure(|| _ = controller.clone());
    assert!(
        allocations.count_total < 500,
        "a copy needs no memory per partition: {allocations:?}"
    );
}
