//! Turns recorded inputs into messages for the [`Broker`] that simulations run, and describes the result.
//!
//! A *stint* is the run of records that one leader appended in one epoch.

use std::collections::BTreeMap;

use isrlab_protocol::client::RequestKind;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::log::{EndOfEpoch, NO_EPOCH};
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{
    AlteredPartition, Arena, Body, Broker, BrokerUpdate, CLOCK_AT_START_MS, Config, ConnectionId,
    Context, FetchClient, FetchOutcome, FetchPosition, FetchRequest, FetchResponse, FetchResult,
    Generation, Host, Message, MetadataUpdate, MinIsrUpdate, PartitionConfig, PartitionUpdate,
    ProduceBatch, ProduceRequest, Proposal, Replica, ReplicaIndex,
};
use isrlab_protocol::settings::ReplicationSettings;
use isrlab_protocol::time::{SimDuration, SimTime};
use isrlab_protocol::truncation::{EpochLog, divergence};
use isrlab_protocol::{
    Acks, LeaderSettings, Offset, Profile, ReplicaSet, ReplicaSlot, StintId, TimeMs,
};

use super::input::{Decision, Fetch, Input, Metadata, Phase, Replicate, UNREGISTERED, index_of};
use super::outbox::{Outbox, link_to_leader};

/// The fields of a recording: the outputs of one step, and then the state after it.
pub(super) const FIELDS: [&str; 12] = [
    "response",
    "sent",
    "produced",
    "epochs",
    "leo",
    "hw",
    "isr",
    "maximal_isr",
    "pending",
    "follower_2",
    "follower_3",
    "follower_4",
];
/// The number of [`FIELDS`] that are outputs.
pub(super) const OUTPUTS: usize = 3;

const BROKERS: u16 = 4;
const LAG_TIME_MS: u64 = 10;
const OWN_INDEX: BrokerIndex = BrokerIndex(0);
const PARTITION: PartitionIndex = PartitionIndex(0);
const REPLICA: ReplicaIndex = ReplicaIndex(0);
/// A follower fetches on this link plus its id.
const FOLLOWER_LINKS: u32 = 10;
/// A connection has one request at a time, so each record gets its own link from here on.
const FIRST_PRODUCER_LINK: u32 = 100;

/// Returns the recorder's cluster. Each broker's slot is its index.
pub(super) fn config(profile: Profile) -> Config {
    let host = |index| Host {
        broker: BrokerIndex(index),
        replica: REPLICA,
    };
    let partition = PartitionConfig {
        hosts: (0..BROKERS).map(host).collect(),
        min_insync_replicas: 1,
        min_isr_capped_by: None,
        unclean_leader_election: false,
        fetcher: 0,
        cached_bytes: u64::MAX,
        max_message_bytes: u32::MAX,
        segment_bytes: u32::MAX,
    };
    let settings = ReplicationSettings {
        replica_lag_time_max: SimDuration::from_millis(LAG_TIME_MS),
        replica_fetch_wait_max: SimDuration::ZERO,
        ..profile.defaults.without_races()
    };
    let mut leader = LeaderSettings::with_controller(&profile);
    leader.lag.time_max = settings.replica_lag_time_max.into();

    Config {
        profile,
        settings,
        leader,
        brokers: BROKERS.into(),
        partitions: vec![partition],
        read_limits: Vec::new(),
    }
}

/// A log that is given by the leader epoch of each record.
struct Epochs<'a>(&'a [i32]);

impl EpochLog for Epochs<'_> {
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        let end = self.0.partition_point(|&earlier| earlier <= epoch);
        EndOfEpoch {
            epoch: self.0[..end].last().copied().unwrap_or(NO_EPOCH),
            end: end as Offset,
        }
    }
}

/// Broker 1, and the other ends of its connections.
#[derive(Clone)]
pub(super) struct Driver<'a> {
    config: &'a Config,
    broker: Broker,
    arena: Arena,
    outbox: Outbox,
    now: SimTime,
    metadata_offset: Offset,
    records_sent: u32,
    /// The stint of each leader epoch so far.
    stints: BTreeMap<i32, StintId>,
    /// The latest fetch of each follower, by id. A fetch session repeats no position.
    fetches: BTreeMap<u16, Fetch>,
    /// The position in the broker's own fetch session on each link.
    positions: BTreeMap<ConnectionId, FetchPosition>,
    /// The proposal of the latest AlterPartition request.
    proposal: Option<Proposal>,
    response: String,
    sent: Vec<String>,
    produced: Vec<String>,
}

impl<'a> Driver<'a> {
    /// Returns a registered broker that has no metadata of the partition yet.
    pub(super) fn new(config: &'a Config) -> Self {
        let replica = Replica::new(PARTITION, OWN_INDEX.index(), config, CLOCK_AT_START_MS);
        let broker_epochs = [0; BROKERS as usize];
        Driver {
            config,
            broker: Broker::running(OWN_INDEX, vec![replica], &broker_epochs, 0),
            arena: Arena::default(),
            outbox: Outbox::default(),
            now: SimTime::ZERO,
            metadata_offset: 0,
            records_sent: 0,
            stints: BTreeMap::from([(NO_EPOCH, StintId::EMPTY)]),
            fetches: BTreeMap::new(),
            positions: BTreeMap::new(),
            proposal: None,
            response: String::new(),
            sent: Vec::new(),
            produced: Vec::new(),
        }
    }

    pub(super) fn apply(&mut self, input: &Input) {
        match input {
            Input::Wait(ms) => self.now += SimDuration::from_millis(*ms),
            Input::Append(-1) => self.produce(Acks::All),
            Input::Append(_) => self.produce(Acks::Leader),
            Input::Check => self.call(|broker, cx| broker.check_isrs(0..1, cx)),
            Input::Metadata(metadata) => self.update(metadata),
            Input::Fetch(fetch) => self.fetch(*fetch),
            Input::Respond(decision) => self.respond(decision),
            Input::Retry => {
                if std::mem::take(&mut self.outbox.has_retry_timer) {
                    self.fire(BrokerTimer::AlterPartition);
                }
            }
            Input::Replicate(replicate) => self.replicate(replicate),
        }
    }

    /// Returns the values of [`FIELDS`], and forgets the outputs.
    pub(super) fn describe(&mut self) -> [String; FIELDS.len()] {
        let response = std::mem::take(&mut self.response);
        let sent = std::mem::take(&mut self.sent);
        let produced = std::mem::take(&mut self.produced);

        let replica = self.broker.replica(REPLICA);
        let state = replica.state();
        let epochs = match replica.leader_epoch() {
            NO_EPOCH => String::new(),
            epoch => format!("{epoch}/{}", replica.partition_epoch()),
        };
        [
            response,
            sent.join(", "),
            produced.join(", "),
            epochs,
            state.log_end_offset().to_string(),
            state.high_watermark().to_string(),
            describe_set(state.isr()),
            describe_set(state.maximal_isr()),
            describe_set(state.proposed_isr().unwrap_or(ReplicaSet::EMPTY)),
            self.describe_follower(1),
            self.describe_follower(2),
            self.describe_follower(3),
        ]
    }

    fn describe_follower(&self, slot: ReplicaSlot) -> String {
        let state = self.broker.replica(REPLICA).state();
        if !state.is_leading() || !state.replicas().contains(slot) {
            return String::new();
        }

        let follower = self.broker.follower(REPLICA, slot, self.config);
        format!(
            "{} {} {} {}",
            follower.log_end_offset,
            describe_time(follower.last_caught_up),
            describe_time(follower.last_fetch_time),
            follower.last_fetch_leader_leo.max(0)
        )
    }

    /// Runs a handler of the broker, and receives its messages.
    fn call(&mut self, handler: impl FnOnce(&mut Broker, &mut Context<'_>)) {
        let mut cx = Context {
            now: self.now,
            config: self.config,
            arena: &mut self.arena,
            effects: &mut self.outbox,
        };
        handler(&mut self.broker, &mut cx);

        for (link, body) in std::mem::take(&mut self.outbox.messages) {
            self.receive(link, body);
        }
        while let Some(timer) = self.outbox.fetch_timers.pop() {
            self.fire(timer);
        }
    }

    fn fire(&mut self, timer: BrokerTimer) {
        self.call(|broker, cx| broker.on_timer(broker.incarnation(), timer, cx));
    }

    fn send(&mut self, link: ConnectionId, body: Body) {
        let generation = Generation::default();
        self.call(|broker, cx| broker.on_message(link, Message { generation, body }, cx));
    }

    fn receive(&mut self, link: ConnectionId, body: Body) {
        match body {
            Body::AlterPartition { proposals, .. } => {
                self.sent.extend(proposals.iter().map(describe_proposal));
                self.proposal = proposals.last().copied();
            }
            Body::ProduceResponse(request) => {
                let error = request.batches[0]
                    .error
                    .map_or("NONE", |error| error.name());
                self.produced
                    .push(format!("{} {error}", request.correlation));
            }
            Body::FetchResponse(response) => {
                // A response omits a partition that has not changed.
                let unchanged = self.broker.replica(REPLICA).log().high_watermark;
                self.response = match response.results.first() {
                    Some(result) => describe_outcome(result.outcome, result.high_watermark),
                    None => describe_outcome(FetchOutcome::Records(0), unchanged),
                };
            }
            Body::Fetch(request) => {
                if let Some(&position) = request.changed.last() {
                    self.positions.insert(link, position);
                }
            }
            Body::FetchMetadata(_) => {}
            other => panic!("unexpected message {other:?}"),
        }
    }

    fn produce(&mut self, acks: Acks) {
        let batch = ProduceBatch {
            producer: self.records_sent,
            partition: PARTITION,
            records: 1,
            bytes: 1,
            header_bytes: 0,
            acks,
            sequence: None,
            is_first_of_epoch: false,
            is_merged: false,
            first_record: 0,
            created: self.now,
            attempts: 0,
            error: None,
        };
        let request = ProduceRequest {
            kind: RequestKind::Produce,
            // The recording names a response by the offset that its record would get.
            correlation: self.broker.replica(REPLICA).log().log_end_offset as u32,
            timeout: self.config.settings.request_timeout,
            batches: vec![batch],
            metadata: 0,
        };

        let link = ConnectionId(FIRST_PRODUCER_LINK + self.records_sent);
        self.records_sent += 1;
        self.broker.accept(link);
        self.send(link, Body::Produce(request));
    }

    fn update(&mut self, metadata: &Metadata) {
        self.metadata_offset += 1;
        let offset = self.metadata_offset;
        let partition = PARTITION;
        let partitions = metadata.partition.iter().map(|change| PartitionUpdate {
            offset,
            partition,
            state: change.state(),
        });
        let brokers = metadata.brokers.iter().map(|(&id, broker)| BrokerUpdate {
            offset,
            broker: index_of(id),
            epoch: (broker.phase == Phase::Active).then_some(broker.epoch),
        });
        let min_isrs = metadata.min_isr.iter().map(|&value| MinIsrUpdate {
            offset,
            partition,
            value,
        });
        let update = MetadataUpdate {
            offset,
            partitions: partitions.collect(),
            brokers: brokers.collect(),
            min_isrs: min_isrs.collect(),
            ..MetadataUpdate::default()
        };
        let link = ConnectionId::to_controller(OWN_INDEX);
        self.send(link, Body::MetadataUpdate(Box::new(update)));

        let replica = self.broker.replica(REPLICA);
        if replica.state().is_leading() {
            self.stints.insert(replica.leader_epoch(), replica.stint());
        }
    }

    fn fetch(&mut self, fetch: Fetch) {
        let position_of =
            |fetch: Fetch| (fetch.leader_epoch, fetch.offset, fetch.last_fetched_epoch);
        let previous = self.fetches.insert(fetch.follower, fetch);
        let mut changed = Vec::new();
        if previous.map(position_of) != Some(position_of(fetch)) {
            changed.push(FetchPosition {
                partition: PARTITION,
                leader_epoch: fetch.leader_epoch,
                offset: fetch.offset,
                stint: self.stint_with_epoch(fetch.last_fetched_epoch),
            });
        }

        let broker_epoch = (fetch.broker_epoch != UNREGISTERED).then_some(fetch.broker_epoch);
        let request = FetchRequest {
            client: FetchClient::Follower(index_of(fetch.follower), broker_epoch),
            partitions: changed.len(),
            forgotten: Vec::new(),
            changed,
        };
        let link = ConnectionId(FOLLOWER_LINKS + u32::from(fetch.follower));
        self.send(link, Body::Fetch(Box::new(request)));
    }

    /// Returns a stint for a follower's fetch. The leader reads only its epoch.
    fn stint_with_epoch(&mut self, epoch: i32) -> StintId {
        let known = self.stints.get(&epoch).copied();
        known.unwrap_or_else(|| self.arena.records.begin(StintId::EMPTY, 0, epoch))
    }

    fn respond(&mut self, decision: &Decision) {
        let proposal = self.proposal.take().expect("a request is in flight");
        let result = decision.result().map(|partition| AlteredPartition {
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: self.config.partitions[PARTITION].slots(&partition.state().isr),
        });
        let response = Body::AlterPartitionResponse {
            connection: Generation::default(),
            results: vec![(proposal, result)],
        };
        self.send(ConnectionId::to_controller(OWN_INDEX), response);
    }

    /// Responds to the broker's fetches as another leader, until one of them gets records.
    fn replicate(&mut self, replicate: &Replicate) {
        let mut stint = StintId::EMPTY;
        for (offset, &epoch) in (0..).zip(&replicate.log) {
            let begin = || self.arena.records.begin(stint, offset, epoch);
            stint = *self.stints.entry(epoch).or_insert_with(begin);
        }

        let link = link_to_leader(index_of(replicate.leader));
        let leader_epoch = self.broker.replica(REPLICA).leader_epoch();
        let response = |results| {
            Body::FetchResponse(FetchResponse {
                results,
                bytes: 0,
                uncached_bytes: 0,
                partitions: None,
            })
        };
        // A fetch from an earlier epoch may still be in flight. The next one is sent after its response.
        self.send(link, response(Vec::new()));

        // Each divergence removes at least one record.
        for _ in 0..=self.broker.replica(REPLICA).log().log_end_offset {
            let position = self.positions[&link];
            let last_epoch = self.arena.records.history.epoch(position.stint);
            let log = Epochs(&replicate.log);
            let diverging = divergence(&log, leader_epoch, last_epoch, position.offset);
            let records = FetchOutcome::Records(replicate.records);
            let result = FetchResult {
                partition: PARTITION,
                leader_epoch: position.leader_epoch,
                outcome: diverging.map_or(records, FetchOutcome::Diverged),
                bytes: 0,
                stint,
                log_start_offset: 0,
                log_end_offset: replicate.log.len() as Offset,
                high_watermark: replicate.high_watermark,
            };
            self.send(link, response(vec![result]));
            if diverging.is_none() {
                break;
            }
        }
    }
}

fn describe_set(slots: ReplicaSet) -> String {
    let mut ids = String::new();
    for slot in slots.iter() {
        if !ids.is_empty() {
            ids.push(',');
        }
        ids.push(char::from(b'1' + slot as u8));
    }
    ids
}

/// Returns the milliseconds since the start. Kafka and isrlab store 0 or −1 for "never".
fn describe_time(time: TimeMs) -> String {
    if time <= TimeMs::ZERO {
        "never".to_owned()
    } else {
        (time - CLOCK_AT_START_MS).0.to_string()
    }
}

fn describe_proposal(proposal: &Proposal) -> String {
    let member = |slot: ReplicaSlot| match proposal.broker_epochs[slot] {
        _ if slot == OWN_INDEX.index() => "1".to_owned(),
        epoch => format!("{}@{}", slot + 1, epoch.unwrap_or(UNREGISTERED)),
    };
    let members: Vec<String> = proposal.isr.iter().map(member).collect();
    format!(
        "{}/{} {}",
        proposal.leader_epoch,
        proposal.partition_epoch,
        members.join(",")
    )
}

fn describe_outcome(outcome: FetchOutcome, high_watermark: Offset) -> String {
    match outcome {
        FetchOutcome::Records(count) => format!("{count} records, hw {high_watermark}"),
        FetchOutcome::Diverged(EndOfEpoch { epoch, end }) => format!("epoch {epoch} ends at {end}"),
        FetchOutcome::Error(error) => {
            let name = serde_json::to_value(error).unwrap();
            name.as_str().unwrap().to_owned()
        }
    }
}
