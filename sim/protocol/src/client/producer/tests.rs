//! Tests each rule of the producer against scripted brokers.
//!
//! A [`Test`] appends records, lets time pass and responds for the brokers. It then compares the producer's
//! [`Action`]s with the expected ones. Times are in milliseconds, and by default ten records fill a batch.

use super::{Producer, ProducerEffects, ProducerTimer, Shortage, State};
use crate::Acks;
use crate::ProduceError::{self, *};
use crate::client::{
    ClientRules, Leader, NONE, ProducerBatch, ProducerSettings, ProducerTimeout, RequestKind,
    SizeLimit, VersionedLeaders,
};
use crate::time::{SimDuration, SimTime};

/// An action of the producer.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    Sent {
        to: usize,
        batches: Vec<SentBatch>,
    },
    /// A request without records was sent.
    Asked {
        broker: usize,
        kind: RequestKind,
    },
    Connected(usize),
    Closed {
        broker: usize,
        in_flight: usize,
    },
    Acknowledged(u32),
    FailedOnce(ProduceError),
    Failed {
        records: u32,
        error: ProduceError,
    },
    Refused(u32),
}

/// A batch in a produce request.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SentBatch {
    partition: u32,
    records: u32,
    sequence: u32,
}

/// A timer that has not fired yet.
struct ScheduledTimer {
    at: SimTime,
    timer: ProducerTimer,
    broker: usize,
}

/// A request without a response yet.
#[derive(Clone, Copy)]
struct Pending {
    broker: usize,
    correlation: u32,
    batches: usize,
}

/// The producer's environment, which records its actions.
#[derive(Default)]
struct World {
    now: SimTime,
    leaders: VersionedLeaders,
    timers: Vec<ScheduledTimer>,
    /// Each action with its time in milliseconds.
    actions: Vec<(u64, Action)>,
    pending: Vec<Pending>,
    /// Sequence numbers of the sent batches that began a producer epoch.
    epochs: Vec<u32>,
    /// How often the producer has chosen a broker.
    choices: usize,
}

impl World {
    fn record(&mut self, action: Action) {
        self.actions.push((self.now.as_millis(), action));
    }

    /// Gives partition 0 a new leader. Returns the new metadata version.
    fn elect(&mut self, broker: u32, epoch: i32) -> u32 {
        self.leaders
            .change_at(self.leaders.newest() + 1, 0, Leader { broker, epoch });
        self.leaders.newest()
    }
}

impl ProducerEffects for World {
    fn now(&self) -> SimTime {
        self.now
    }

    fn send<'a>(
        &mut self,
        broker: usize,
        kind: RequestKind,
        correlation: u32,
        sent: impl Iterator<Item = &'a ProducerBatch>,
    ) {
        let mut batches = vec![];
        for batch in sent {
            batches.push(SentBatch {
                partition: batch.partition - FIRST,
                records: batch.records,
                sequence: batch.sequence,
            });
            if batch.is_first_of_epoch {
                self.epochs.push(batch.sequence);
            }
        }

        self.pending.push(Pending {
            broker,
            correlation,
            batches: batches.len(),
        });
        self.record(match kind {
            RequestKind::Produce => Action::Sent {
                to: broker,
                batches,
            },
            kind => Action::Asked { broker, kind },
        });
    }

    fn connect(&mut self, broker: usize) {
        self.record(Action::Connected(broker));
    }

    fn close(&mut self, broker: usize) {
        let in_flight = self
            .pending
            .extract_if(.., |request| request.broker == broker)
            .count();
        self.record(Action::Closed { broker, in_flight });
    }

    fn schedule(&mut self, timer: ProducerTimer, broker: usize, at: SimTime) {
        self.timers.push(ScheduledTimer { at, timer, broker });
    }

    fn leader(&self, metadata: u32, partition: u32) -> Option<Leader> {
        self.leaders.leader(metadata, partition - FIRST)
    }

    fn lists(&self, metadata: u32, broker: usize) -> bool {
        self.leaders.lists(metadata, broker)
    }

    /// Chooses the three brokers in turn, and gives backoffs no jitter.
    fn draw(&mut self, count: usize) -> usize {
        if count != BROKERS {
            return count / 2;
        }
        self.choices += 1;
        (self.choices - 1) % count
    }

    fn acknowledged(&mut self, batch: &ProducerBatch) {
        self.record(Action::Acknowledged(batch.records));
    }

    fn timed_out(&mut self, _: u32, _: ProducerTimeout, _: SimTime) {}

    fn leader_epoch_fell(&mut self, _: u32) {}

    fn missed_gap(&mut self, _: u32) {}

    fn renumbered(&mut self, _: &ProducerBatch) {}

    fn accepted(&mut self, _: u32, _: u32, _: bool) {}

    fn blocked(&mut self, _: u32, _: u32, _: Shortage) {}

    fn created(&mut self) {}

    fn retries(&mut self) {}

    fn attempt_failed(&mut self, _: &ProducerBatch, error: ProduceError) {
        self.record(Action::FailedOnce(error));
    }

    fn failed(&mut self, batch: &ProducerBatch, error: ProduceError) {
        self.record(Action::Failed {
            records: batch.records,
            error,
        });
    }

    fn too_large(&mut self, _: SizeLimit) {}

    fn refused(&mut self, _: u32, records: u32) {
        self.record(Action::Refused(records));
    }
}

struct Test {
    producer: Producer,
    world: World,
}

/// The number of brokers in every test.
const BROKERS: usize = 3;
/// Records of the tests have 100 bytes.
const RECORD_BYTES: u32 = 100;
/// The cluster's number for the partition that the tests call 0.
const FIRST: u32 = 7;

impl Test {
    /// Partitions 0, 1, … are led by these brokers, of which there are three. All are connected.
    fn new(leaders: &[u32], change: impl FnOnce(&mut ProducerSettings)) -> Test {
        let mut settings = ProducerSettings {
            linger: SimDuration::ZERO,
            batch_size: 1000,
            ..ProducerSettings::default()
        };
        change(&mut settings);

        let partitions = FIRST..FIRST + leaders.len() as u32;
        let leaders =
            VersionedLeaders::new(1, leaders.iter().map(|&broker| Leader { broker, epoch: 0 }));
        let mut producer = Producer::new(settings, partitions, BROKERS, leaders.newest());
        for connection in &mut producer.connections {
            connection.state = State::Open;
        }

        let world = World {
            leaders,
            ..World::default()
        };
        Test { producer, world }
    }

    /// Runs the producer's timers until this time.
    fn until(&mut self, millis: u64) -> &mut Test {
        let end = SimTime::from_millis(millis);
        while let Some(next) = (0..self.world.timers.len())
            .filter(|&timer| self.world.timers[timer].at <= end)
            .min_by_key(|&timer| self.world.timers[timer].at)
        {
            let ScheduledTimer { at, timer, broker } = self.world.timers.remove(next);
            assert!(at >= self.world.now, "a timer in the past");
            self.world.now = at;
            self.producer.on_timer(timer, broker, &mut self.world);
        }
        self.world.now = end;
        self
    }

    fn append(&mut self, partition: u32, records: u32) -> &mut Test {
        self.producer
            .append(FIRST + partition, records, RECORD_BYTES, &mut self.world);
        self
    }

    fn disconnect(&mut self, broker: usize) -> &mut Test {
        self.producer.on_disconnected(broker, &mut self.world);
        self
    }

    /// A broker responds to its oldest request. Every batch has this error.
    fn respond(&mut self, broker: usize, error: Option<ProduceError>) -> &mut Test {
        self.respond_with(broker, error, 0)
    }

    /// Responds like [`Self::respond`], with a metadata version in the response.
    fn respond_with(
        &mut self,
        broker: usize,
        error: Option<ProduceError>,
        metadata: u32,
    ) -> &mut Test {
        let oldest = self
            .world
            .pending
            .iter()
            .position(|request| request.broker == broker)
            .expect("a request");
        let Pending {
            correlation,
            batches,
            ..
        } = self.world.pending.remove(oldest);

        self.producer.on_response(
            broker,
            correlation,
            metadata,
            vec![error; batches],
            &mut self.world,
        );
        self.until(self.world.now.as_millis())
    }

    /// Returns the actions since the last call.
    fn actions(&mut self) -> Vec<Action> {
        self.timed_actions()
            .into_iter()
            .map(|(_, action)| action)
            .collect()
    }

    fn timed_actions(&mut self) -> Vec<(u64, Action)> {
        std::mem::take(&mut self.world.actions)
    }
}

/// Returns a produce request to broker `to`. Each batch is written as `(partition, records, sequence)`.
fn sent(to: usize, batches: &[(u32, u32, u32)]) -> Action {
    let batches = batches
        .iter()
        .map(|&(partition, records, sequence)| SentBatch {
            partition,
            records,
            sequence,
        })
        .collect();
    Action::Sent { to, batches }
}

fn asked(broker: usize) -> Action {
    Action::Asked {
        broker,
        kind: RequestKind::Metadata,
    }
}

fn one_request_per_arrival(settings: &mut ProducerSettings) {
    settings.arrival_is_request = true;
    settings.enable_idempotence = false;
}

#[test]
fn records_gather_while_the_connection_is_full() {
    let mut test = Test::new(&[0], |settings| settings.max_in_flight = 2);
    test.append(0, 1).append(0, 1).append(0, 3).append(0, 4);
    assert_eq!(
        test.actions(),
        [sent(0, &[(0, 1, 0)]), sent(0, &[(0, 1, 1)])]
    );
    test.respond(0, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(1), sent(0, &[(0, 7, 2)])]
    );
}

#[test]
fn a_request_carries_a_batch_of_each_partition_of_its_broker() {
    let mut test = Test::new(&[0, 1, 0, 0], |settings| {
        settings.linger = SimDuration::from_millis(5)
    });
    for partition in 0..4 {
        test.append(partition, 2);
    }
    assert_eq!(test.until(4).actions(), []);
    assert_eq!(
        test.until(5).actions(),
        [
            sent(0, &[(0, 2, 0), (2, 2, 0), (3, 2, 0)]),
            sent(1, &[(1, 2, 0)])
        ]
    );
    test.respond(0, None);
    assert_eq!(test.actions(), [2, 2, 2].map(Action::Acknowledged));
}

#[test]
fn a_full_batch_does_not_linger_and_takes_the_others_along() {
    let mut test = Test::new(&[0, 0], |settings| {
        settings.linger = SimDuration::from_millis(5)
    });
    test.append(1, 1).append(0, 9);
    assert_eq!(test.actions(), []);
    test.append(0, 1);
    assert_eq!(test.actions(), [sent(0, &[(1, 1, 0), (0, 10, 0)])]);
    test.append(0, 25);
    assert_eq!(
        test.actions(),
        [sent(0, &[(0, 10, 10)]), sent(0, &[(0, 10, 20)])]
    );
    assert_eq!(test.until(5).actions(), [sent(0, &[(0, 5, 30)])]);
}

#[test]
fn a_request_has_a_largest_size() {
    let mut test = Test::new(&[0, 0, 0], |settings| {
        settings.linger = ms(5);
        settings.max_request_size = 1000;
    });
    test.append(0, 4).append(1, 6).append(2, 1);
    assert_eq!(
        test.until(5).actions(),
        [sent(0, &[(0, 4, 0), (1, 6, 0)]), sent(0, &[(2, 1, 0)])]
    );
}

#[test]
fn each_arrival_can_be_a_request() {
    let mut test = Test::new(&[0, 0], |settings| {
        one_request_per_arrival(settings);
        settings.max_in_flight = 1;
        settings.linger = SimDuration::from_millis(5);
    });
    test.append(0, 50).append(0, 1).append(1, 2);
    assert_eq!(test.actions(), [sent(0, &[(0, 50, 0)])]);
    test.respond(0, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(50), sent(0, &[(1, 2, 0)])]
    );
    test.respond(0, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(2), sent(0, &[(0, 1, 50)])]
    );
}

#[test]
fn without_acks_a_request_is_complete_when_it_is_sent() {
    let mut test = Test::new(&[0], |settings| {
        settings.acks = Acks::None;
        settings.enable_idempotence = false;
        settings.max_in_flight = 1;
    });
    test.append(0, 1).append(0, 2);
    let both = [
        Action::Acknowledged(1),
        sent(0, &[(0, 1, 0)]),
        Action::Acknowledged(2),
        sent(0, &[(0, 2, 1)]),
    ];
    assert_eq!(test.actions(), both);
}

#[test]
fn records_wait_for_memory_and_then_are_refused() {
    let mut test = Test::new(&[0], |settings| {
        settings.buffer_memory = 2000;
        settings.max_block = SimDuration::from_secs(60);
    });
    // Each batch takes the whole `batch.size` of 1000 bytes.
    test.append(0, 1)
        .append(0, 1)
        .append(0, 1)
        .until(100)
        .append(0, 11);
    assert_eq!(
        test.actions(),
        [sent(0, &[(0, 1, 0)]), sent(0, &[(0, 1, 1)])]
    );

    // Ten of the twelve waiting records share the memory that becomes free.
    test.respond(0, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(1), sent(0, &[(0, 10, 2)])]
    );
    assert!(!test.until(60_099).actions().contains(&Action::Refused(2)));
    assert!(test.until(60_100).actions().contains(&Action::Refused(2)));
}

#[test]
fn a_retry_waits_longer_after_each_failure_and_holds_back_its_partition() {
    let mut test = Test::new(&[0, 0], |_| {});
    test.append(0, 1)
        .respond(0, Some(NotEnoughReplicas))
        .append(0, 2)
        .append(1, 1);
    assert_eq!(
        test.actions(),
        [
            sent(0, &[(0, 1, 0)]),
            Action::FailedOnce(NotEnoughReplicas),
            sent(0, &[(1, 1, 0)])
        ]
    );

    test.respond(0, None).actions();
    assert_eq!(test.until(99).actions(), []);
    assert_eq!(
        test.until(100).actions(),
        [sent(0, &[(0, 1, 0)]), sent(0, &[(0, 2, 1)])]
    );

    test.respond(0, Some(NotEnoughReplicas)).actions();
    assert_eq!(test.until(299).actions(), []);
    assert_eq!(test.until(300).actions(), [sent(0, &[(0, 1, 0)])]);
}

#[test]
fn a_request_timeout_means_a_new_connection() {
    let mut test = Test::new(&[0], |_| {});
    test.append(0, 1).append(0, 2).actions();
    // The sender thread sleeps 0.1 % longer than the timeout.
    assert_eq!(test.until(30_029).actions(), []);
    assert_eq!(
        test.until(30_130).timed_actions(),
        [
            (
                30_030,
                Action::Closed {
                    broker: 0,
                    in_flight: 2
                }
            ),
            (30_030, Action::FailedOnce(RequestTimedOut)),
            (30_030, Action::FailedOnce(RequestTimedOut)),
            (30_030, asked(1)),
            (30_130, Action::Connected(0)),
        ]
    );

    test.producer.on_connected(0, &mut test.world);
    assert_eq!(
        test.actions(),
        [Action::Asked {
            broker: 0,
            kind: RequestKind::Versions
        }]
    );

    // The broker serves the new connection immediately; the first batch goes first and alone.
    test.respond(0, None);
    assert_eq!(test.actions(), [sent(0, &[(0, 1, 0)])]);
    test.respond(0, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(1), sent(0, &[(0, 2, 1)])]
    );
}

/// Returns when a producer closes a connection whose first request, of time 0, gets no response.
fn closes_at(change: fn(&mut ProducerSettings), then: fn(&mut Test) -> &mut Test) -> u64 {
    let mut test = Test::new(&[0, 1], change);
    let actions = then(test.append(0, 10)).until(60_000).timed_actions();
    let close = actions
        .into_iter()
        .find(|(_, action)| matches!(action, Action::Closed { broker: 0, .. }));
    let (at, _) = close.expect("a timeout");
    at
}

#[test]
fn only_a_thread_that_wakes_notices_a_timeout() {
    fn quiet(test: &mut Test) -> &mut Test {
        test.until(10_000).append(0, 1)
    }

    let one_in_flight = |settings: &mut ProducerSettings| settings.max_in_flight = 1;
    assert_eq!(closes_at(one_in_flight, quiet), 40_030);
    let lingers = |settings: &mut ProducerSettings| settings.linger = SimDuration::from_secs(25);
    assert_eq!(closes_at(lingers, quiet), 35_000);
    let librdkafka = |settings: &mut ProducerSettings| {
        settings.rules.is_librdkafka = true;
        settings.socket_timeout = SimDuration::from_secs(30);
    };
    assert_eq!(closes_at(librdkafka, quiet), 30_000);

    let sent_when_full = closes_at(lingers, |test| test.append(0, 1).append(0, 9));
    assert_eq!(sent_when_full, 30_030);

    // A record that waits for memory does not wake it, and neither does the end of that wait.
    let small_buffer = |settings: &mut ProducerSettings| {
        settings.max_in_flight = 1;
        settings.buffer_memory = 2_000;
        settings.max_block = SimDuration::from_secs(15);
    };
    let blocked = closes_at(small_buffer, |test| {
        test.append(0, 10).until(10_000).append(0, 1)
    });
    assert_eq!(blocked, 30_030);

    // A record that only joins the first batch of its queue does not wake it.
    let joins = closes_at(one_in_flight, |test| quiet(test).until(31_000).append(0, 1));
    let fills = closes_at(one_in_flight, |test| quiet(test).until(31_000).append(0, 9));
    let joins_second = closes_at(one_in_flight, |test| {
        quiet(test).append(0, 10).until(31_000).append(0, 1)
    });
    let other_response = closes_at(one_in_flight, |test| {
        test.until(10_000)
            .append(1, 1)
            .until(32_000)
            .respond(1, None)
    });
    assert_eq!(
        [joins, fills, joins_second, other_response],
        [40_030, 31_000, 31_000, 32_000]
    );
}

#[test]
fn a_response_to_an_overdue_request_counts() {
    let mut test = Test::new(&[0], |settings| settings.max_in_flight = 1);
    test.append(0, 1).until(10_000).append(0, 2).actions();
    assert_eq!(
        test.until(35_000).respond(0, None).actions(),
        [Action::Acknowledged(1), sent(0, &[(0, 2, 1)])]
    );
}

#[test]
fn a_batch_in_flight_fails_at_its_delivery_timeout() {
    let mut test = Test::new(&[0], |settings| {
        settings.delivery_timeout = SimDuration::from_secs(31)
    });
    test.until(2_000).append(0, 1).actions();
    // The connection times out first; there is no time left for a response to the retry.
    let actions = test.until(40_000).timed_actions();
    assert!(actions.contains(&(32_030, Action::FailedOnce(RequestTimedOut))));
    assert!(actions.contains(&(
        33_000,
        Action::Failed {
            records: 1,
            error: RequestTimedOut
        }
    )));
}

#[test]
fn a_late_response_changes_nothing_for_the_application() {
    let mut test = Test::new(&[0], |settings| {
        settings.request_timeout = SimDuration::from_secs(60);
        settings.delivery_timeout = SimDuration::from_secs(60);
    });
    test.append(0, 1).append(0, 1);
    let free = test.producer.free_bytes;
    test.until(59_999).actions();
    // The timer of the delivery timeout was set first.
    assert_eq!(
        test.until(60_000).actions()[0],
        Action::Failed {
            records: 1,
            error: RequestTimedOut
        }
    );
    assert!(test.producer.free_bytes > free);
}

#[test]
fn before_2_1_only_waiting_batches_expire() {
    let mut test = Test::new(&[0], |settings| {
        settings.rules = ClientRules {
            delivery_timeout: false,
            ..ProducerSettings::default().rules
        };
        settings.max_in_flight = 1;
        settings.request_timeout = SimDuration::from_secs(10);
        settings.enable_idempotence = false;
        settings.retries = 0;
    });

    test.append(0, 1)
        .until(5_000)
        .respond(0, None)
        .append(0, 1)
        .until(6_000)
        .append(0, 2)
        .actions();

    // The full batch wakes the sender thread, which then notices the request timeout.
    test.until(15_500).append(0, 8);
    let actions = test.until(17_000).timed_actions();
    assert!(
        actions.contains(&(
            15_500,
            Action::Failed {
                records: 1,
                error: RequestTimedOut
            }
        )),
        "in flight, no retries"
    );
    assert!(
        actions.contains(&(
            16_000,
            Action::Failed {
                records: 10,
                error: RequestTimedOut
            }
        )),
        "{actions:?}"
    );
}

#[test]
fn new_metadata_leads_to_the_new_leader() {
    let mut test = Test::new(&[0, 0], |_| {});
    test.append(0, 1).actions();
    let changed = test.world.elect(2, 1);
    test.respond(0, Some(NotLeaderOrFollower));
    assert_eq!(
        test.actions(),
        [Action::FailedOnce(NotLeaderOrFollower), asked(0)]
    );

    // This broker has stale metadata. The next request waits for its backoff.
    test.respond_with(0, None, changed - 1);
    assert_eq!(test.until(100).actions(), [sent(0, &[(0, 1, 0)])]);
    test.respond(0, Some(NotLeaderOrFollower));
    assert_eq!(
        test.actions(),
        [Action::FailedOnce(NotLeaderOrFollower), asked(1)]
    );

    // The leader has changed, so the retry need not wait.
    test.respond_with(1, None, changed);
    assert_eq!(test.actions(), [sent(2, &[(0, 1, 0)])]);
}

#[test]
fn an_error_may_name_the_new_leader() {
    let mut test = Test::new(&[0], |_| {});
    test.append(0, 1).actions();
    let changed = test.world.elect(2, 1);
    test.respond_with(0, Some(NotLeaderOrFollower), changed);
    assert_eq!(
        test.actions(),
        [
            Action::FailedOnce(NotLeaderOrFollower),
            sent(2, &[(0, 1, 0)]),
            asked(0)
        ]
    );
}

#[test]
fn without_a_leader_records_wait_for_one() {
    let mut test = Test::new(&[0], |_| {});
    let gone = test.world.elect(NONE, 1);
    test.append(0, 1)
        .respond(0, Some(NotLeaderOrFollower))
        .respond_with(0, None, gone)
        .actions();
    // The producer keeps asking, each time another broker.
    assert_eq!(test.until(150).actions(), [asked(1)]);
    let back = test.world.elect(1, 2);
    test.respond_with(1, None, back);
    assert_eq!(test.actions(), [sent(1, &[(0, 1, 0)])]);
}

#[test]
fn metadata_is_refreshed_when_it_is_old() {
    let mut test = Test::new(&[0], |_| {});
    test.producer
        .start(SimTime::from_millis(300_000), &mut test.world);
    assert_eq!(test.until(299_999).actions(), []);
    assert_eq!(test.until(300_000).actions(), [asked(0)]);
    test.respond_with(0, None, 1);
    assert_eq!(test.until(599_999).actions(), []);
    assert_eq!(test.until(600_000).actions(), [asked(1)]);
}

#[test]
fn idempotent_retries_keep_their_order_and_others_do_not() {
    let order = |idempotence| {
        let mut test = Test::new(&[0], |settings| settings.enable_idempotence = idempotence);
        test.append(0, 1).append(0, 2).append(0, 3).actions();
        for _ in 0..3 {
            test.respond(0, Some(NotEnoughReplicasAfterAppend));
        }
        test.actions();

        let mut sent = test.until(500).actions();
        assert_eq!(
            sent.len(),
            if idempotence { 1 } else { 3 },
            "retries in flight"
        );
        while !test.world.pending.is_empty() {
            test.respond(0, None);
            sent.extend(test.actions());
        }
        sent.retain(|action| matches!(action, Action::Sent { .. }));
        sent
    };

    assert_eq!(
        order(true),
        [
            sent(0, &[(0, 1, 0)]),
            sent(0, &[(0, 2, 1)]),
            sent(0, &[(0, 3, 3)])
        ]
    );
    assert_eq!(
        order(false),
        [
            sent(0, &[(0, 3, 3)]),
            sent(0, &[(0, 2, 1)]),
            sent(0, &[(0, 1, 0)])
        ]
    );
}

#[test]
fn a_batch_that_overtook_a_retry_is_sent_again_after_it() {
    let mut test = Test::new(&[0], |_| {});
    test.append(0, 1).actions();
    // Leadership moves while the first batch is in flight to the old leader.
    let changed = test.world.elect(1, 1);
    test.producer.set_metadata(changed);
    test.append(0, 2);
    assert_eq!(test.actions(), [sent(1, &[(0, 2, 1)])]);
    test.respond(1, Some(OutOfOrderSequenceNumber));
    test.respond(0, Some(NotLeaderOrFollower)).actions();
    let actions = test.until(200).actions();
    assert_eq!(actions, [sent(1, &[(0, 1, 0)])]);
    test.respond(1, None);
    assert_eq!(
        test.actions(),
        [Action::Acknowledged(1), sent(1, &[(0, 2, 1)])]
    );
}

#[test]
fn a_missing_batch_begins_a_new_epoch() {
    let mut test = Test::new(&[0], |_| {});
    test.append(0, 1).respond(0, None).append(0, 2).actions();
    // Everything before it was acknowledged, so the log has lost something.
    test.respond(0, Some(OutOfOrderSequenceNumber)).until(100);
    let batch = test.producer.batches[test.world.pending[0].correlation];
    assert!(batch.is_first_of_epoch);
    assert_eq!((batch.sequence, batch.records), (3, 2));
}

#[test]
fn a_killed_broker_is_noticed_immediately() {
    let mut test = Test::new(&[0], |_| {});
    test.append(0, 1).actions();
    test.disconnect(0);
    assert_eq!(
        test.actions(),
        [
            Action::Closed {
                broker: 0,
                in_flight: 1
            },
            Action::FailedOnce(NetworkException),
            asked(1)
        ]
    );
    let changed = test.world.elect(2, 1);
    test.respond_with(1, None, changed);
    assert_eq!(test.actions(), [sent(2, &[(0, 1, 0)])]);
}

#[test]
fn a_producer_that_reaches_no_broker_blocks_until_it_has_metadata_again() {
    let mut test = Test::new(&[0], |settings| settings.max_block = ms(500));
    // Its metadata lists only broker 0. The bootstrap servers are all three.
    test.world.leaders.fence(1, 1);
    test.world.leaders.fence(1, 2);
    assert_eq!(test.disconnect(0).actions()[1..], [asked(1)]);
    test.append(0, 1).until(400).append(0, 2);
    assert_eq!(test.until(600).timed_actions(), [(500, Action::Refused(1))]);
    let changed = test.world.elect(1, 1);
    test.respond_with(1, None, changed);
    assert_eq!(test.actions(), [sent(1, &[(0, 2, 0)])]);
}

#[test]
fn retries_run_out() {
    let mut test = Test::new(&[0], |settings| settings.retries = 1);
    test.append(0, 1)
        .respond(0, Some(NotEnoughReplicas))
        .until(100)
        .respond(0, Some(NotEnoughReplicas));
    assert!(test.actions().contains(&Action::Failed {
        records: 1,
        error: NotEnoughReplicas
    }));
}

#[test]
fn a_running_producer_reuses_its_memory() {
    let mut test = Test::new(&[0, 1], |_| {});
    for step in 0..1000u32 {
        test.append(step % 2, 1).respond(step as usize % 2, None);
    }
    assert_eq!(test.producer.backlog(), 0);
    assert_eq!(
        test.producer.free_bytes,
        test.producer.settings.buffer_memory
    );
}

fn ms(millis: u64) -> SimDuration {
    SimDuration::from_millis(millis)
}

fn timed_out(records: u32) -> Action {
    Action::Failed {
        records,
        error: RequestTimedOut,
    }
}

#[test]
fn small_records_do_not_overtake_records_that_wait_for_memory() {
    let mut test = Test::new(&[0], |settings| {
        one_request_per_arrival(settings);
        settings.buffer_memory = 1000;
        settings.max_block = ms(500);
    });
    test.append(0, 6).append(0, 5).until(100).actions();
    assert_eq!(test.append(0, 1).producer.blocked.len(), 2);
    assert_eq!(
        test.until(600).timed_actions(),
        [(500, Action::Refused(5)), (500, sent(0, &[(0, 1, 6)]))]
    );
}

#[test]
fn the_last_batch_of_a_backlog_lingers() {
    let mut test = Test::new(&[0], |settings| {
        settings.linger = ms(5);
        settings.max_in_flight = 2;
    });
    assert_eq!(test.append(0, 2).actions(), []);
    test.append(0, 3).append(0, 40);
    assert_eq!(
        test.actions(),
        [sent(0, &[(0, 10, 0)]), sent(0, &[(0, 10, 10)])]
    );
    test.respond(0, None)
        .respond(0, None)
        .respond(0, None)
        .actions();
    assert_eq!(test.until(5).timed_actions(), [(5, sent(0, &[(0, 5, 40)]))]);
}

#[test]
fn a_retry_does_not_linger() {
    let mut test = Test::new(&[0, 0], |settings| settings.linger = ms(500));
    test.append(0, 1).append(1, 10);
    // Only the small batch fails.
    let Pending {
        broker,
        correlation,
        ..
    } = test.world.pending[0];
    test.producer.on_response(
        broker,
        correlation,
        0,
        [Some(NotEnoughReplicas), None],
        &mut test.world,
    );
    assert_eq!(
        test.until(500).timed_actions().pop(),
        Some((100, sent(0, &[(0, 1, 0)])))
    );
}

#[test]
fn after_a_failure_the_partition_that_was_sent_last_goes_last() {
    let mut test = Test::new(&[0, 0, 0], |settings| settings.linger = ms(5));
    test.append(1, 10)
        .append(0, 1)
        .append(1, 1)
        .append(2, 1)
        .disconnect(2)
        .actions();
    assert_eq!(
        test.until(5).actions(),
        [sent(0, &[(2, 1, 0), (0, 1, 0), (1, 1, 10)])]
    );
}

#[test]
fn without_acks_nothing_stays_in_flight() {
    let mut test = Test::new(&[0], |settings| {
        settings.acks = Acks::None;
        settings.enable_idempotence = false;
    });
    test.append(0, 1).append(0, 1);
    assert_eq!(test.producer.queues[FIRST].in_flight, 0);
    assert_eq!(
        test.producer.free_bytes,
        test.producer.settings.buffer_memory
    );
}

#[test]
fn a_full_connection_takes_no_metadata_request_but_prevents_a_rebootstrap() {
    let mut test = Test::new(&[0], |settings| settings.max_in_flight = 1);
    assert!(
        !test
            .append(0, 1)
            .append(0, 2)
            .disconnect(1)
            .disconnect(2)
            .actions()
            .contains(&asked(0))
    );
    assert_eq!(
        test.until(100).respond(0, None).actions().split_off(1),
        [Action::Acknowledged(1), asked(0)],
        "metadata goes before records (`NetworkClient.isReady`)"
    );
}

#[test]
fn a_rebootstrap_needs_all_brokers_in_their_reconnect_backoff() {
    for (millis, forgets) in [(101, true), (100, false)] {
        let mut test = Test::new(&[0], |settings| settings.reconnect_backoff = ms(millis));
        // The first request for metadata fails, and the next is due after 100 ms.
        test.disconnect(0).disconnect(1).disconnect(2).until(100);
        assert_eq!(test.producer.metadata_version == 0, forgets, "{millis} ms");
    }
}

#[test]
fn five_minutes_without_metadata_cause_a_rebootstrap() {
    let mut test = Test::new(&[0], |_| {});
    test.disconnect(0).disconnect(1).disconnect(2);
    assert_ne!(test.until(300_000).producer.metadata_version, 0);
    assert_eq!(test.until(302_000).producer.metadata_version, 0);
}

#[test]
fn first_attempts_in_flight_expire_once_each_and_hold_nothing_back() {
    let mut test = Test::new(&[0], |settings| settings.delivery_timeout = ms(1_000));
    test.append(0, 1).until(10).append(0, 2).actions();
    assert_eq!(
        test.until(2_000).timed_actions(),
        [(1_000, timed_out(1)), (1_010, timed_out(2))]
    );
    assert_eq!(test.append(0, 1).actions(), [sent(0, &[(0, 1, 3)])]);
}

#[test]
fn before_2_1_a_retry_can_expire_while_it_waits_for_a_connection() {
    let mut test = Test::new(&[0], |settings| {
        settings.rules.delivery_timeout = false;
        settings.request_timeout = ms(1_000);
    });
    test.append(0, 1)
        .respond(0, None)
        .until(900)
        .append(0, 2)
        .until(1_100)
        .disconnect(0);
    assert!(
        test.until(3_000)
            .timed_actions()
            .contains(&(2_100, timed_out(2)))
    );
}

#[test]
fn after_a_failed_batch_a_new_epoch_begins_only_if_the_log_has_a_gap() {
    let retriable = Some(NotEnoughReplicas);
    let gap = Some(OutOfOrderSequenceNumber);

    // The first batch expires in its backoff, runs out of retries, or is rejected.
    // Each pair has the setting `retries`, and the error of the second attempt.
    let expires = (9, retriable);
    let runs_out = (1, retriable);
    let rejected = (9, Some(InvalidTimestamp));

    // How it fails, the response to the two batches behind it, and the sequence numbers that are sent then.
    for case @ ((retries, error), response, sequences, new_epoch) in [
        (expires, None, &[10][..], false),
        (expires, retriable, &[5, 9, 10], false),
        (expires, gap, &[10, 14, 15], true),
        (runs_out, None, &[10], false),
        (runs_out, gap, &[10, 14, 15], true),
        (rejected, retriable, &[10, 14, 15], true),
    ] {
        let mut test = Test::new(&[0], |settings| {
            settings.retries = retries;
            settings.delivery_timeout = ms(1_000);
        });
        test.append(0, 5)
            .respond(0, retriable)
            .until(500)
            .append(0, 4)
            .append(0, 1);
        test.until(950).respond(0, error).until(1_000).actions();

        assert_eq!(
            test.append(0, 1).actions(),
            [],
            "a new batch waits: {case:?}"
        );

        test.respond(0, response)
            .until(1_100)
            .respond(0, response)
            .until(1_200);
        while !test.world.pending.is_empty() {
            test.respond(0, None);
        }

        let sent = test
            .actions()
            .into_iter()
            .filter_map(|action| match action {
                Action::Sent { batches, .. } => Some(batches[0].sequence),
                _ => None,
            });
        assert_eq!(sent.collect::<Vec<_>>(), sequences, "{case:?}");
        assert_eq!(
            test.world.epochs,
            new_epoch.then_some(10).as_slice(),
            "{case:?}"
        );
    }
}

#[test]
fn without_acks_a_batch_does_not_wait_for_the_previous_one() {
    let mut test = Test::new(&[0], |settings| {
        settings.acks = Acks::None;
        settings.enable_idempotence = false;
        settings.max_in_flight = 1;
        settings.linger = ms(5);
        settings.batch_size = 1050;
    });
    assert_eq!(
        test.append(0, 11).until(200_000).timed_actions().pop(),
        Some((5, sent(0, &[(0, 1, 10)])))
    );
}

#[test]
fn sequences_are_resolved_even_if_no_batch_is_waiting() {
    let mut test = Test::new(&[0], |settings| settings.retries = 1);
    test.append(0, 1)
        .respond(0, Some(NotEnoughReplicas))
        .until(100)
        .append(0, 2);
    test.respond(0, Some(NotEnoughReplicasAfterAppend))
        .respond(0, None)
        .actions();
    assert_eq!(
        test.append(0, 1).until(120_000).timed_actions()[0],
        (100, sent(0, &[(0, 1, 3)]))
    );
}

#[test]
fn sequence_numbers_wrap_and_retries_keep_their_order() {
    const LAST: u32 = i32::MAX.cast_unsigned();
    let mut test = Test::new(&[0], |_| {});
    let queue = &mut test.producer.queues[FIRST];
    queue.next_sequence = LAST;
    queue.acked_sequence = LAST;

    let batches = [sent(0, &[(0, 2, LAST)]), sent(0, &[(0, 1, 1)])];
    assert_eq!(test.append(0, 2).append(0, 1).actions(), batches);
    test.respond(0, Some(NotEnoughReplicas))
        .respond(0, Some(OutOfOrderSequenceNumber))
        .actions();
    let mut actions = test.until(1_000).respond(0, None).until(2_000).actions();
    actions.retain(|action| matches!(action, Action::Sent { .. }));
    assert_eq!(actions, batches);
}
