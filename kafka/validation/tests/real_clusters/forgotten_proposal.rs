//! Forces the order of messages of "a leader that forgets its proposal" (docs/findings/forgotten-proposal.md) on a real cluster.
//! Messages are only delayed. No process stops, and no log is lost.
//!
//!     ISRLAB_KAFKA=4.4.0 cargo test -p isrlab-validation --test real_clusters -- --ignored --nocapture --test-threads 1

use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use isrlab_scenarios::Scenario;
use isrlab_validation::proxy::{FETCH, Message};
use isrlab_validation::{Kafka, Plan, Result, Run, Version};

const ALTER_PARTITION: i16 = 56;
const HEARTBEAT: i16 = 63;
const LEADER: i32 = 1;
const FOLLOWER: i32 = 2;

/// The messages that the experiment delays. All but the first are between the leader and the controller.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    FollowerFetch,
    MetadataFetch,
    Metadata,
    IsrRequest,
    IsrResponse,
    Heartbeat,
}
use Kind::*;

#[derive(Default)]
struct Network {
    held: Mutex<Vec<Kind>>,
    changed: Condvar,
}

impl Network {
    /// From now on these messages wait, and all others pass.
    fn hold(&self, kinds: &[Kind]) {
        *self.held.lock().unwrap() = kinds.to_vec();
        self.changed.notify_all();
    }

    fn pass(&self, message: &Message) {
        let kind = match (
            message.controller_client(),
            message.api,
            message.is_response,
        ) {
            (Some(LEADER), FETCH, false) => MetadataFetch,
            (Some(LEADER), FETCH, true) => Metadata,
            (Some(LEADER), ALTER_PARTITION, false) => IsrRequest,
            (Some(LEADER), ALTER_PARTITION, true) => IsrResponse,
            (Some(LEADER), HEARTBEAT, false) => Heartbeat,
            (_, FETCH, false) if message.follower() == Some(FOLLOWER) => FollowerFetch,
            _ => return,
        };
        drop(
            self.changed
                .wait_while(self.held.lock().unwrap(), |held| held.contains(&kind)),
        );
    }
}

/// Returns how many acknowledged records are missing at the end.
fn lost_records(replicas: usize, old_metadata_arrives: bool) -> Result<u64> {
    let version: Version = std::env::var("ISRLAB_KAFKA")
        .as_deref()
        .unwrap_or("4.4.0")
        .parse()?;
    let name = format!("forgotten-proposal-{replicas}-{old_metadata_arrives}");
    // The leader checks its high watermark again with the next append. Here that is a retry after a timeout.
    let text = format!(
        "title = '{name}'\nduration = '1m'\nbrokers = {replicas}\n\
         settings = {{ 'min.insync.replicas' = {}, 'replica.lag.time.max.ms' = '2s' }}\n\
         topic = [{{ name = 't', 'replication.factor' = {replicas} }}]\n\
         producer = [{{ name = 'producer', acks = 'all', rate = '10/s', 'request.timeout.ms' = '3s' }}]\n",
        replicas - 1
    );
    let plan = Plan::new(&Scenario::parse(&text, &name)?, &version)?;
    let kafka = Kafka::install(&version, env!("CARGO_TARGET_TMPDIR").as_ref())?;
    let network = Arc::new(Network::default());
    let gate = network.clone();
    let mut run = Run::start(
        &kafka,
        &plan,
        Some(Arc::new(move |message| gate.pass(message))),
    )?;
    let cluster = &mut run.cluster;
    let wait = |ms| std::thread::sleep(Duration::from_millis(ms));

    // The leader removes the follower, and learns from the controller's response that this is accepted.
    network.hold(&[FollowerFetch, IsrRequest]);
    cluster.wait_for(LEADER, "Shrinking ISR")?;
    // A fetch of metadata waits at the controller for up to 500 ms. The leader times out after 2 s.
    network.hold(&[FollowerFetch, IsrRequest, MetadataFetch]);
    wait(600);
    network.hold(&[FollowerFetch, MetadataFetch]);
    cluster.wait_for(LEADER, "and version updated to 1")?;
    // The controller sends the metadata of that change. The response is still in flight when the follower joins again.
    network.hold(&[FollowerFetch, Metadata]);
    wait(200);
    network.hold(&[MetadataFetch, Metadata, IsrResponse]);
    cluster.wait_for(plan.controller, "partitionEpoch: 1 -> 2")?;
    // That response is the last message that the leader receives from the controller, and the follower falls behind.
    let cut = [
        Metadata,
        FollowerFetch,
        MetadataFetch,
        IsrResponse,
        Heartbeat,
    ];
    network.hold(&cut[usize::from(old_metadata_arrives)..]);
    if old_metadata_arrives {
        cluster.wait_for(LEADER, "Skipped the become-leader state change")?;
    }
    cluster.wait_for(plan.controller, "leader: 1 -> 2")?;
    wait(1_000);
    network.hold(&[]);
    wait(3_000);

    let folder = cluster.folder.display().to_string();
    let lost = run.finish()?.1.outcome.lost;
    println!(
        "Kafka {}: {lost} acknowledged records are lost; logs: {folder}",
        version.name
    );
    Ok(lost)
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn records_are_lost_with_two_replicas_and_min_isr_1() {
    assert!(lost_records(2, true).unwrap() > 0);
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn records_are_lost_with_three_replicas_and_min_isr_2() {
    assert!(lost_records(3, true).unwrap() > 0);
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn nothing_is_lost_if_the_old_metadata_does_not_arrive() {
    assert_eq!(lost_records(3, false).unwrap(), 0);
}
