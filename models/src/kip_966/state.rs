//! The state of the controller, the brokers, the network and the clients.
//!
//! Offsets start at 1, so an empty log has log end offset 1 and high watermark 1.

use std::hash::{Hash, Hasher};

use super::action::Action;
use super::log::{Log, Record};
use super::message::{AlterPartitionRequest, Message};
use super::set::{BROKERS_MAX, BrokerSet, Id};

/// Maximum length of the metadata log. Partition epochs then fit into five bits.
pub const METADATA_MAX: usize = 30;
/// Capacity of [`State::processed`] when it keeps only AlterPartition requests, so that a leader does not repeat a rejected one.
pub const ALTER_REQUESTS: usize = 24;
/// Capacity of [`State::processed`] when it keeps all messages. This gives more states with the same behaviour.
pub const ALL_MESSAGES: usize = 120;
const MESSAGES_MAX: usize = 24;
/// This many changes of `min.insync.replicas` fit into one word.
pub const MIN_ISR_CHANGES_MAX: usize = 4;

/// Callback for each enabled action and its next state.
pub type Visit<'a, const PROCESSED: usize> = &'a mut dyn FnMut(Action, State<PROCESSED>);

/// A record of the metadata log. Its position there determines the partition epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    pub replicas: BrokerSet,
    pub isr: BrokerSet,
    /// Eligible leader replicas: former ISR members that can still be elected.
    pub elr: BrokerSet,
    /// Replicas that left the ELR while the ISR was below `min.insync.replicas`. `as-released`
    /// stores the last known leader here.
    pub last_known_elr: BrokerSet,
    /// Replicas that the current reassignment adds.
    pub adding: BrokerSet,
    /// Replicas that the current reassignment removes.
    pub removing: BrokerSet,
    pub leader: Id,
    pub leader_epoch: u8,
}

impl Partition {
    /// Packs it into 32 bits: four for each set, three for the leader, five for the epoch.
    #[inline]
    fn pack(self) -> u32 {
        let Self {
            replicas,
            isr,
            elr,
            last_known_elr,
            adding,
            removing,
            leader,
            leader_epoch,
        } = self;
        let sets = [replicas, isr, elr, last_known_elr, adding, removing];
        let sets = sets
            .iter()
            .fold(0, |word, set| word << 4 | u32::from(set.0 >> 1));
        sets << 8 | u32::from(leader) << 5 | u32::from(leader_epoch)
    }

    #[inline]
    fn unpack(word: u32) -> Self {
        let set = |index: u32| BrokerSet((word >> (28 - 4 * index) & 15) as u8 * 2);
        Self {
            replicas: set(0),
            isr: set(1),
            elr: set(2),
            last_known_elr: set(3),
            adding: set(4),
            removing: set(5),
            leader: (word >> 5 & 7) as u8,
            leader_epoch: (word & 31) as u8,
        }
    }
}

/// A change of `min.insync.replicas`. It has no number in the metadata log, because it has no partition epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MinIsrChange {
    /// Number of the metadata record before it.
    pub after: u8,
    pub min_isr: u8,
}

/// A broker's view of the partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    pub replicas: BrokerSet,
    pub isr: BrokerSet,
    /// The ISR together with the one that the leader has proposed.
    pub maximal_isr: BrokerSet,
    pub leader: Id,
    pub leader_epoch: u8,
    pub partition_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Status {
    #[default]
    Running,
    /// Started, and waiting for the response to its registration.
    Starting,
    /// Stopped, with its log.
    Stopped,
    #[strum(serialize = "stopped, log lost")]
    Wiped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    None,
    Follower,
    Leader,
}

/// A follower's fetcher for one source broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fetcher {
    /// The offset to fetch next; 0 if the partition is not fetched from there.
    pub offset: u8,
    /// The leader epoch of the last record before `offset`; 0 if there is none.
    pub last_epoch: u8,
    /// Whether the fetcher is backing off after an error.
    pub delayed: bool,
    /// A request is in flight.
    pub pending: bool,
}

impl Fetcher {
    /// Stops fetching. A request in flight is not cancelled.
    pub fn stop(&mut self) {
        *self = Self {
            pending: self.pending,
            ..Self::default()
        };
    }

    /// Starts fetching at the end of `log`.
    pub fn start(&mut self, log: Log) {
        let (offset, last_epoch) = (log.end(), log.last_epoch());
        *self = Self {
            offset,
            last_epoch,
            delayed: false,
            pending: self.pending,
        };
    }
}

/// A leader's view of another replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// Its log end offset; 0 if unknown.
    pub end: u8,
    pub broker_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub status: Status,
    pub role: Role,
    /// Whether this process has received the response to its registration.
    pub registered: bool,
    /// Its broker epoch; 0 after an unclean stop, until it has registered again.
    pub epoch: u8,
    pub incarnation: u8,
    pub log: Log,
    pub high_watermark: u8,
    /// Its log end offset when it became leader; 0 if it does not lead.
    pub epoch_start: u8,
    /// The first offset that it wrote as leader; 0 if none.
    pub first_written: u8,
    pub metadata: Metadata,
    /// Brokers that this leader considers eligible for the ISR. Only used by `as-released`.
    pub active: BrokerSet,
    /// Followers behind the high watermark count as caught up in this leader's next step.
    pub keeps_waiting: bool,
    /// Number of the last metadata record that it has read.
    pub metadata_read: u8,
    /// How many changes of `min.insync.replicas` it has read.
    pub min_isr_read: u8,
    /// The packed AlterPartition request in flight; 0 if none.
    pub proposal: u64,
    /// By source broker, at index `id - 1`.
    pub fetchers: [Fetcher; BROKERS_MAX],
    peers: [Peer; BROKERS_MAX],
}

impl Broker {
    pub fn fetcher(&self, source: Id) -> Fetcher {
        self.fetchers[usize::from(source) - 1]
    }

    pub fn fetcher_mut(&mut self, source: Id) -> &mut Fetcher {
        &mut self.fetchers[usize::from(source) - 1]
    }

    pub fn stop_fetchers(&mut self) {
        self.fetchers.iter_mut().for_each(Fetcher::stop);
    }

    pub fn peer(&self, id: Id) -> Peer {
        self.peers[usize::from(id) - 1]
    }

    pub fn peer_mut(&mut self, id: Id) -> &mut Peer {
        &mut self.peers[usize::from(id) - 1]
    }

    pub fn forget_peers_outside(&mut self, keep: BrokerSet) {
        for (id, peer) in (1..).zip(&mut self.peers) {
            if !keep.contains(id) {
                *peer = Peer::default();
            }
        }
    }

    pub fn is_up(&self) -> bool {
        matches!(self.status, Status::Running | Status::Starting)
    }

    pub fn is_running_leader(&self) -> bool {
        self.status == Status::Running && self.role == Role::Leader
    }

    /// Appends a producer's record.
    pub fn append_as_leader(&mut self, record: Record) {
        if self.first_written == 0 {
            self.first_written = self.log.end();
        }
        self.log.append(record);
    }

    /// Returns an AlterPartition request for `isr`, without the broker epochs of its members.
    pub fn alter_request(&self, id: Id, isr: BrokerSet) -> AlterPartitionRequest {
        let Metadata {
            leader_epoch,
            partition_epoch,
            ..
        } = self.metadata;
        AlterPartitionRequest {
            broker: id,
            isr,
            epochs: [0; BROKERS_MAX],
            leader_epoch,
            partition_epoch,
            broker_epoch: self.epoch,
        }
    }

    pub fn last_proposal(&self) -> Option<AlterPartitionRequest> {
        match (self.proposal != 0).then(|| Message::unpack(self.proposal))? {
            Message::AlterPartition(request) => Some(request),
            _ => None,
        }
    }

    /// Returns the last proposal, unless a newer partition epoch has made it obsolete.
    pub fn pending_proposal(&self) -> Option<AlterPartitionRequest> {
        self.last_proposal()
            .filter(|request| request.partition_epoch >= self.metadata.partition_epoch)
    }

    fn visit_fields(&mut self, visitor: &mut impl WordVisitor) {
        const STATUSES: [Status; 4] = [
            Status::Running,
            Status::Starting,
            Status::Stopped,
            Status::Wiped,
        ];
        const ROLES: [Role; 3] = [Role::None, Role::Follower, Role::Leader];
        let mut state = self.status as u8
            | (self.role as u8) << 2
            | u8::from(self.registered) << 4
            | u8::from(self.keeps_waiting) << 5;
        visitor.bytes([
            &mut state,
            &mut self.epoch,
            &mut self.incarnation,
            &mut self.high_watermark,
            &mut self.metadata_read,
            &mut self.metadata.partition_epoch,
            &mut self.epoch_start,
            &mut self.first_written,
        ]);
        self.status = STATUSES[usize::from(state & 3)];
        self.role = ROLES[usize::from(state >> 2 & 3)];
        self.registered = state >> 4 & 1 == 1;
        self.keeps_waiting = state >> 5 == 1;
        let flags_of =
            |fetcher: &Fetcher| u8::from(fetcher.delayed) | u8::from(fetcher.pending) << 1;
        let mut flags = self
            .fetchers
            .iter()
            .rev()
            .fold(0, |flags, fetcher| flags << 2 | flags_of(fetcher));
        let Metadata {
            replicas,
            isr,
            maximal_isr,
            leader,
            leader_epoch,
            ..
        } = &mut self.metadata;
        visitor.bytes([
            &mut replicas.0,
            &mut isr.0,
            &mut maximal_isr.0,
            leader,
            leader_epoch,
            &mut flags,
            &mut self.active.0,
            &mut self.min_isr_read,
        ]);
        for (index, fetcher) in self.fetchers.iter_mut().enumerate() {
            let flags = flags >> (2 * index);
            (fetcher.delayed, fetcher.pending) = (flags & 1 == 1, flags >> 1 & 1 == 1);
        }
        visitor.log(&mut self.log);
        visitor.word(&mut self.proposal);
        visitor.pairs(&mut self.fetchers, |fetcher| {
            (&mut fetcher.offset, &mut fetcher.last_epoch)
        });
        visitor.pairs(&mut self.peers, |peer| {
            (&mut peer.end, &mut peer.broker_epoch)
        });
    }
}

/// A sorted set of up to `MAX` packed messages. Unused entries are 0.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct MessageSet<const MAX: usize> {
    words: [u64; MAX],
    len: u8,
}

impl<const MAX: usize> Default for MessageSet<MAX> {
    fn default() -> Self {
        Self {
            words: [0; MAX],
            len: 0,
        }
    }
}

impl<const MAX: usize> std::ops::Deref for MessageSet<MAX> {
    type Target = [u64];

    fn deref(&self) -> &[u64] {
        &self.words[..usize::from(self.len)]
    }
}

impl<const MAX: usize> MessageSet<MAX> {
    pub fn insert(&mut self, word: u64) {
        if let Err(index) = self.binary_search(&word) {
            let len = usize::from(self.len);
            assert!(
                len < MAX,
                "more than {MAX} messages: lower the limits of the model"
            );
            self.words.copy_within(index..len, index + 1);
            self.words[index] = word;
            self.len += 1;
        }
    }

    pub fn remove(&mut self, index: usize) -> u64 {
        let word = self.words[index];
        let len = usize::from(self.len);
        self.words.copy_within(index + 1..len, index);
        self.len -= 1;
        self.words[len - 1] = 0;
        word
    }

    /// Returns the set with `f` applied to each message.
    pub fn map(&self, f: impl Fn(u64) -> u64) -> Self {
        let mut mapped = *self;
        let words = &mut mapped.words[..usize::from(self.len)];
        words.iter_mut().for_each(|word| *word = f(*word));
        words.sort_unstable();
        mapped
    }

    fn visit_fields(&mut self, visitor: &mut impl WordVisitor) {
        self.words[..usize::from(self.len)]
            .iter_mut()
            .for_each(|word| visitor.word(word));
    }
}

/// A registration of a broker at the controller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registration {
    pub broker_epoch: u8,
    pub incarnation: u8,
}

/// A state of the model. `PROCESSED` is [`ALTER_REQUESTS`] or [`ALL_MESSAGES`].
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct State<const PROCESSED: usize> {
    pub broker_count: u8,
    /// The latest broker epoch that the controller has assigned.
    pub last_broker_epoch: u8,
    /// The number that identifies the next broker process to start.
    pub next_incarnation: u8,
    /// The number of stops that kept the log. The next five fields also count events so far.
    pub stops: u8,
    /// Stops that lost the log.
    pub wipes: u8,
    pub fencings: u8,
    pub shrinks: u8,
    pub reassignments: u8,
    pub min_isr_changes: u8,
    pub unfenced: BrokerSet,
    /// Record values that the producer has sent, as a bit set.
    pub sent: u8,
    /// Record values that were acknowledged to the producer, as a bit set.
    pub acknowledged: u8,
    /// Record values for which the producer got an error, as a bit set.
    pub refused: u8,
    /// The records that consumers have been able to read. It ends at the highest high watermark so far.
    pub consumed: Log,
    pub(super) registrations: [Registration; BROKERS_MAX],
    pub(super) brokers: [Broker; BROKERS_MAX],
    /// The metadata log, each record packed. The capacity is even, because two records share a word.
    pub(super) metadata: [u32; METADATA_MAX],
    pub(super) metadata_len: u8,
    /// The first `min_isr_changes` entries are used.
    pub(super) min_isr_log: [MinIsrChange; MIN_ISR_CHANGES_MAX],
    /// The partition epoch of the first metadata record.
    pub first_epoch: u8,
    /// The messages in flight.
    pub network: MessageSet<MESSAGES_MAX>,
    /// Messages that were taken out of the network: all of them with [`ALL_MESSAGES`], otherwise
    /// only AlterPartition requests.
    pub processed: MessageSet<PROCESSED>,
}

impl<const PROCESSED: usize> State<PROCESSED> {
    pub fn ids(&self) -> std::ops::RangeInclusive<Id> {
        1..=self.broker_count
    }

    #[inline]
    pub fn broker(&self, id: Id) -> &Broker {
        &self.brokers[usize::from(id) - 1]
    }

    #[inline]
    pub fn broker_mut(&mut self, id: Id) -> &mut Broker {
        &mut self.brokers[usize::from(id) - 1]
    }

    pub fn registration(&self, id: Id) -> Registration {
        self.registrations[usize::from(id) - 1]
    }

    /// Whether the broker's current incarnation is the registered one.
    pub fn is_registered(&self, id: Id) -> bool {
        self.registration(id).incarnation == self.broker(id).incarnation
    }

    pub fn registration_mut(&mut self, id: Id) -> &mut Registration {
        &mut self.registrations[usize::from(id) - 1]
    }

    pub fn send(&mut self, message: Message) {
        self.network.insert(message.pack());
    }

    /// Replaces each record of the metadata log.
    pub fn map_metadata(&mut self, f: impl Fn(Partition) -> Partition) {
        let records = &mut self.metadata[..usize::from(self.metadata_len)];
        records
            .iter_mut()
            .for_each(|record| *record = f(Partition::unpack(*record)).pack());
    }

    /// Returns a record of the metadata log. The first has number 1.
    #[inline]
    pub fn metadata_record(&self, number: u8) -> Partition {
        Partition::unpack(self.metadata[usize::from(number) - 1])
    }

    /// Returns the latest record of the metadata log.
    #[inline]
    pub fn partition(&self) -> Partition {
        self.metadata_record(self.metadata_len)
    }

    pub fn partition_epoch(&self) -> u8 {
        self.first_epoch + self.metadata_len - 1
    }

    pub fn append_metadata(&mut self, partition: Partition) {
        let index = usize::from(self.metadata_len);
        assert!(
            index < METADATA_MAX,
            "the limits of the model are too high for its metadata log"
        );
        self.metadata[index] = partition.pack();
        self.metadata_len += 1;
    }

    /// Returns the view of a broker that has read this record of the metadata log.
    pub fn metadata_at(&self, number: u8) -> Metadata {
        let Partition {
            replicas,
            isr,
            leader,
            leader_epoch,
            ..
        } = self.metadata_record(number);
        let partition_epoch = self.first_epoch + number - 1;
        Metadata {
            replicas,
            isr,
            maximal_isr: isr,
            leader,
            leader_epoch,
            partition_epoch,
        }
    }

    /// Returns `min.insync.replicas` after this many changes.
    #[inline]
    pub(super) fn min_isr_after(&self, changes: u8, initial: u32) -> u32 {
        match usize::from(changes).checked_sub(1) {
            Some(last) => self.min_isr_log[last].min_isr.into(),
            None => initial,
        }
    }

    /// Visits the whole state, to hash, write or read it.
    fn visit_fields(&mut self, visitor: &mut impl WordVisitor) {
        let mut admin_steps = self.reassignments | self.min_isr_changes << 4;
        visitor.bytes([
            &mut self.broker_count,
            &mut self.last_broker_epoch,
            &mut self.next_incarnation,
            &mut self.stops,
            &mut self.wipes,
            &mut self.fencings,
            &mut self.shrinks,
            &mut admin_steps,
        ]);
        (self.reassignments, self.min_isr_changes) = (admin_steps & 15, admin_steps >> 4);
        if self.min_isr_changes > 0 {
            visitor.pairs(&mut self.min_isr_log, |change| {
                (&mut change.after, &mut change.min_isr)
            });
        }
        visitor.bytes([
            &mut self.unfenced.0,
            &mut self.sent,
            &mut self.acknowledged,
            &mut self.refused,
            &mut self.first_epoch,
            &mut self.metadata_len,
            &mut self.network.len,
            &mut self.processed.len,
        ]);
        visitor.log(&mut self.consumed);
        visitor.pairs(&mut self.registrations, |entry| {
            (&mut entry.broker_epoch, &mut entry.incarnation)
        });
        let brokers = usize::from(self.broker_count);
        self.brokers[..brokers]
            .iter_mut()
            .for_each(|broker| broker.visit_fields(visitor));
        let records = usize::from(self.metadata_len).next_multiple_of(2);
        for pair in self.metadata[..records].chunks_exact_mut(2) {
            let mut word = u64::from(pair[0]) | u64::from(pair[1]) << 32;
            visitor.word(&mut word);
            (pair[0], pair[1]) = (word as u32, (word >> 32) as u32);
        }
        self.network.visit_fields(visitor);
        self.processed.visit_fields(visitor);
    }

    /// Hashes the whole state. It only takes `&mut self` to share the field order with [`Self::read`].
    #[inline]
    pub fn fingerprint(&mut self) -> u64 {
        let mut fingerprint = Fingerprint(0);
        self.visit_fields(&mut fingerprint);
        // `u64::MAX` marks a free slot in the search's table.
        (fingerprint.0 as u64).min(u64::MAX - 1)
    }

    pub fn write(&mut self, out: &mut Vec<u64>) {
        self.visit_fields(&mut Writer(out));
    }

    pub fn read(words: &[u64]) -> Self {
        let mut state = Self::default();
        state.visit_fields(&mut Reader(words));
        state
    }
}

impl<const PROCESSED: usize> Hash for State<PROCESSED> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        { *self }.fingerprint().hash(hasher);
    }
}

impl<const PROCESSED: usize> std::fmt::Debug for State<PROCESSED> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "State({:#x})", { *self }.fingerprint())
    }
}

/// Reads or replaces the 64-bit words of a state.
trait WordVisitor {
    fn word(&mut self, word: &mut u64);

    #[inline]
    fn bytes(&mut self, bytes: [&mut u8; 8]) {
        let mut word = u64::from_le_bytes([
            *bytes[0], *bytes[1], *bytes[2], *bytes[3], *bytes[4], *bytes[5], *bytes[6], *bytes[7],
        ]);
        self.word(&mut word);
        bytes
            .into_iter()
            .zip(word.to_le_bytes())
            .for_each(|(byte, new)| *byte = new);
    }

    #[inline]
    fn log(&mut self, log: &mut Log) {
        let mut word = u64::from_le_bytes(log.0);
        self.word(&mut word);
        log.0 = word.to_le_bytes();
    }

    /// Visits two bytes of each item.
    #[inline]
    fn pairs<T>(
        &mut self,
        items: &mut [T; BROKERS_MAX],
        pair: impl Fn(&mut T) -> (&mut u8, &mut u8),
    ) {
        let [(a, b), (c, d), (e, f), (g, h)] = items.each_mut().map(pair);
        self.bytes([a, b, c, d, e, f, g, h]);
    }
}

/// A hash of 128 bits. Each step is a permutation, so states that differ in one word have different hashes.
/// The lower half depends on all bits.
struct Fingerprint(u128);

impl WordVisitor for Fingerprint {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        /// An odd number without structure (2¹²⁸ divided by the golden ratio).
        const GOLDEN: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
        let product = (self.0 ^ u128::from(*word))
            .wrapping_add(1)
            .wrapping_mul(GOLDEN);
        self.0 = product ^ product >> 64;
    }
}

struct Writer<'a>(&'a mut Vec<u64>);

impl WordVisitor for Writer<'_> {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        self.0.push(*word);
    }
}

struct Reader<'a>(&'a [u64]);

impl WordVisitor for Reader<'_> {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        let (first, rest) = self
            .0
            .split_first()
            .expect("the words hold a complete state");
        (*word, self.0) = (*first, rest);
    }
}
