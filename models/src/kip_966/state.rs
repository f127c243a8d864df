//! A state: what the controller, each broker and the network hold, and what producers and consumers saw.

use std::hash::{Hash, Hasher};

use super::message::{Alter, Message};
use super::set::{Brokers, Id};

pub const BROKERS_MAX: usize = 4;
pub const VALUES_MAX: u8 = 7;
/// Most records in the metadata log. Partition epochs fit into five bits then.
pub const METADATA_MAX: usize = 30;
const MESSAGES_MAX: usize = 24;

/// A record of the partition: the leader epoch and the value. 0 is no record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record(pub u8);

impl Record {
    pub fn new(epoch: u8, value: u8) -> Self {
        Self(epoch << 3 | value)
    }

    pub fn epoch(self) -> u8 {
        self.0 >> 3
    }

    pub fn value(self) -> u8 {
        self.0 & 7
    }
}

/// Records from offset 1 on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log(pub [u8; 8]);

impl Log {
    /// The log end offset: one above the last record.
    #[inline]
    pub fn end(self) -> u8 {
        (u64::BITS - u64::from_le_bytes(self.0).leading_zeros()).div_ceil(8) as u8 + 1
    }

    pub fn at(self, offset: u8) -> Record {
        Record(self.0[usize::from(offset) - 1])
    }

    pub fn append(&mut self, record: Record) {
        self.0[usize::from(self.end()) - 1] = record.0;
    }

    /// Removes the records from `offset` on.
    pub fn truncate(&mut self, offset: u8) {
        self.0[usize::from(offset.max(1)) - 1..].fill(0);
    }

    pub fn records(&self) -> impl Iterator<Item = Record> {
        self.0.iter().take_while(|&&record| record != 0).map(|&record| Record(record))
    }

    /// The epoch of the last record, or 0.
    pub fn last_epoch(self) -> u8 {
        self.records().last().map_or(0, Record::epoch)
    }

    /// The values in it, one bit each.
    pub fn values(self) -> u8 {
        self.records().fold(0, |values, record| values | 1 << record.value())
    }
}

/// The partition as the controller's metadata log has it. Its partition epoch follows from its place there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    pub replicas: Brokers,
    pub isr: Brokers,
    pub elr: Brokers,
    pub last_known_elr: Brokers,
    pub adding: Brokers,
    pub removing: Brokers,
    pub leader: Id,
    pub leader_epoch: u8,
}

impl Partition {
    /// All of it in 32 bits: four for each set, three for the leader, five for the epoch.
    #[inline]
    fn packed(self) -> u32 {
        let Self { replicas, isr, elr, last_known_elr, adding, removing, leader, leader_epoch } = self;
        let sets = [replicas, isr, elr, last_known_elr, adding, removing];
        let sets = sets.iter().fold(0, |word, set| word << 4 | u32::from(set.0 >> 1));
        sets << 8 | u32::from(leader) << 5 | u32::from(leader_epoch)
    }

    #[inline]
    fn of(word: u32) -> Self {
        let set = |place: u32| Brokers((word >> (28 - 4 * place) & 15) as u8 * 2);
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

/// What a broker knows of the partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    pub replicas: Brokers,
    pub isr: Brokers,
    /// The ISR together with the one that the leader has proposed.
    pub maximal_isr: Brokers,
    pub leader: Id,
    pub leader_epoch: u8,
    pub partition_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Status {
    #[default]
    Running,
    Starting,
    /// Stopped, with its log.
    Stopped,
    /// Stopped, and its log is lost.
    Wiped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    None,
    Follower,
    Leader,
}

/// A fetcher towards one other broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fetcher {
    /// The offset to fetch next; 0 if the partition is not fetched from there.
    pub offset: u8,
    pub last_epoch: u8,
    pub delayed: bool,
    /// A request is under way.
    pub pending: bool,
}

impl Fetcher {
    /// No longer fetches the partition. A request that is under way stays so.
    pub fn stop(&mut self) {
        *self = Self { pending: self.pending, ..Self::default() };
    }

    /// Fetches what comes after `log`.
    pub fn start(&mut self, log: Log) {
        let (offset, last_epoch) = (log.end(), log.last_epoch());
        *self = Self { offset, last_epoch, delayed: false, pending: self.pending };
    }
}

/// What a leader knows of another replica.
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
    pub registered: bool,
    pub epoch: u8,
    pub incarnation: u8,
    pub log: Log,
    pub high_watermark: u8,
    /// Where the log ended when it became leader; 0 if it is not.
    pub epoch_start: u8,
    /// The first offset that it wrote as leader; 0 if none.
    pub first_written: u8,
    pub metadata: Metadata,
    /// Brokers that may join the ISR, as far as this leader knows. Only `as-released` has this.
    pub active: Brokers,
    /// Followers behind the high watermark count as caught up in this leader's next step.
    pub keeps_waiting: bool,
    /// Records of the metadata log that it has read.
    pub metadata_read: u8,
    /// The AlterPartition request that it waits for, as a word; 0 if none.
    pub proposal: u64,
    fetchers: [Fetcher; BROKERS_MAX],
    peers: [Peer; BROKERS_MAX],
}

impl Broker {
    pub fn fetcher(&mut self, towards: Id) -> &mut Fetcher {
        &mut self.fetchers[usize::from(towards) - 1]
    }

    pub fn fetchers(&self) -> &[Fetcher; BROKERS_MAX] {
        &self.fetchers
    }

    pub fn fetchers_mut(&mut self) -> &mut [Fetcher; BROKERS_MAX] {
        &mut self.fetchers
    }

    pub fn peer(&self, id: Id) -> Peer {
        self.peers[usize::from(id) - 1]
    }

    pub fn set_peer(&mut self, id: Id, peer: Peer) {
        self.peers[usize::from(id) - 1] = peer;
    }

    pub fn forget_peers_outside(&mut self, known: Brokers) {
        for (id, peer) in (1..).zip(&mut self.peers) {
            if !known.has(id) {
                *peer = Peer::default();
            }
        }
    }

    pub fn is_up(&self) -> bool {
        matches!(self.status, Status::Running | Status::Starting)
    }

    /// The proposal, unless a newer partition epoch has overtaken it.
    pub fn pending_proposal(&self) -> Option<Alter> {
        match (self.proposal != 0).then(|| Message::of(self.proposal))? {
            Message::Alter(request) if request.partition_epoch >= self.metadata.partition_epoch => {
                Some(request)
            }
            _ => None,
        }
    }

    fn visit_fields(&mut self, list: &mut impl List) {
        const STATUSES: [Status; 4] = [Status::Running, Status::Starting, Status::Stopped, Status::Wiped];
        const ROLES: [Role; 3] = [Role::None, Role::Follower, Role::Leader];
        let mut state = self.status as u8
            | (self.role as u8) << 2
            | u8::from(self.registered) << 4
            | u8::from(self.keeps_waiting) << 5;
        list.bytes([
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
        let under_way = |fetcher: &Fetcher| u8::from(fetcher.delayed) | u8::from(fetcher.pending) << 1;
        let mut flags = self.fetchers.iter().rev().fold(0, |flags, fetcher| flags << 2 | under_way(fetcher));
        let Metadata { replicas, isr, maximal_isr, leader, leader_epoch, .. } = &mut self.metadata;
        list.bytes([
            &mut replicas.0,
            &mut isr.0,
            &mut maximal_isr.0,
            leader,
            leader_epoch,
            &mut flags,
            &mut self.active.0,
            &mut 0,
        ]);
        for (place, fetcher) in self.fetchers.iter_mut().enumerate() {
            let flags = flags >> (2 * place);
            (fetcher.delayed, fetcher.pending) = (flags & 1 == 1, flags >> 1 & 1 == 1);
        }
        let mut log = u64::from_le_bytes(self.log.0);
        list.word(&mut log);
        self.log.0 = log.to_le_bytes();
        list.word(&mut self.proposal);
        list.pairs(&mut self.fetchers, |fetcher| (&mut fetcher.offset, &mut fetcher.last_epoch));
        list.pairs(&mut self.peers, |peer| (&mut peer.end, &mut peer.broker_epoch));
    }
}

/// A short list of words; unused places are 0.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Words<const MAX: usize> {
    words: [u64; MAX],
    len: u8,
}

impl<const MAX: usize> Default for Words<MAX> {
    fn default() -> Self {
        Self { words: [0; MAX], len: 0 }
    }
}

impl<const MAX: usize> std::ops::Deref for Words<MAX> {
    type Target = [u64];

    fn deref(&self) -> &[u64] {
        &self.words[..usize::from(self.len)]
    }
}

impl<const MAX: usize> Words<MAX> {
    /// Adds a word to a sorted list, unless it is there.
    pub fn insert(&mut self, word: u64) {
        if let Err(place) = self.binary_search(&word) {
            let len = usize::from(self.len);
            assert!(len < MAX, "more than {MAX} messages: lower the limits of the model");
            self.words.copy_within(place..len, place + 1);
            self.words[place] = word;
            self.len += 1;
        }
    }

    pub fn remove(&mut self, place: usize) -> u64 {
        let word = self.words[place];
        let len = usize::from(self.len);
        self.words.copy_within(place + 1..len, place);
        self.len -= 1;
        self.words[len - 1] = 0;
        word
    }

    /// A sorted list of other words.
    pub fn map(&self, of: impl Fn(u64) -> u64) -> Self {
        let mut mapped = *self;
        let words = &mut mapped.words[..usize::from(self.len)];
        words.iter_mut().for_each(|word| *word = of(*word));
        words.sort_unstable();
        mapped
    }

    fn visit_fields(&mut self, list: &mut impl List) {
        self.words[..usize::from(self.len)].iter_mut().for_each(|word| list.word(word));
    }
}

/// A registration of a broker at the controller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registration {
    pub broker_epoch: u8,
    pub incarnation: u8,
}

/// `DONE` is how many messages that were taken out of the network a state can remember.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct State<const DONE: usize> {
    pub brokers_len: u8,
    pub last_broker_epoch: u8,
    pub next_incarnation: u8,
    /// How often each fault has happened.
    pub kept: u8,
    pub wiped: u8,
    pub fenced: u8,
    pub shrunk: u8,
    pub reassigned: u8,
    pub unfenced: Brokers,
    /// Values, one bit each.
    pub sent: u8,
    pub acknowledged: u8,
    pub refused: u8,
    /// What consumers have been able to read. Its end is the highest high watermark ever.
    pub consumed: Log,
    pub(super) registrations: [Registration; BROKERS_MAX],
    pub(super) brokers: [Broker; BROKERS_MAX],
    /// The metadata log, each record packed; an even number of places.
    pub(super) metadata: [u32; METADATA_MAX],
    pub(super) metadata_len: u8,
    /// The partition epoch of the first metadata record.
    pub first_epoch: u8,
    pub network: Words<MESSAGES_MAX>,
    pub done: Words<DONE>,
}

impl<const DONE: usize> Default for State<DONE> {
    fn default() -> Self {
        Self {
            brokers_len: 0,
            last_broker_epoch: 0,
            next_incarnation: 0,
            kept: 0,
            wiped: 0,
            fenced: 0,
            shrunk: 0,
            reassigned: 0,
            unfenced: Brokers::NONE,
            sent: 0,
            acknowledged: 0,
            refused: 0,
            consumed: Log::default(),
            registrations: Default::default(),
            brokers: Default::default(),
            metadata: [0; METADATA_MAX],
            metadata_len: 0,
            first_epoch: 0,
            network: Words::default(),
            done: Words::default(),
        }
    }
}

impl<const DONE: usize> State<DONE> {
    pub fn ids(&self) -> std::ops::RangeInclusive<Id> {
        1..=self.brokers_len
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

    /// Whether the controller knows the process that a broker runs now.
    pub fn is_known(&self, id: Id) -> bool {
        self.registration(id).incarnation == self.broker(id).incarnation
    }

    pub fn register(&mut self, id: Id, registration: Registration) {
        self.registrations[usize::from(id) - 1] = registration;
        self.unfenced = self.unfenced | Brokers::only(id);
    }

    /// Replaces each record of the metadata log.
    pub fn map_metadata(&mut self, of: impl Fn(Partition) -> Partition) {
        let records = &mut self.metadata[..usize::from(self.metadata_len)];
        records.iter_mut().for_each(|record| *record = of(Partition::of(*record)).packed());
    }

    /// Record number `number` of the metadata log, counted from 1.
    #[inline]
    pub fn record(&self, number: u8) -> Partition {
        Partition::of(self.metadata[usize::from(number) - 1])
    }

    pub fn metadata_len(&self) -> u8 {
        self.metadata_len
    }

    /// The partition as it is now.
    #[inline]
    pub fn partition(&self) -> Partition {
        self.record(self.metadata_len)
    }

    pub fn partition_epoch(&self) -> u8 {
        self.first_epoch + self.metadata_len - 1
    }

    pub fn change(&mut self, partition: Partition) {
        let place = usize::from(self.metadata_len);
        assert!(place < METADATA_MAX, "the limits of the model are too high for its metadata log");
        self.metadata[place] = partition.packed();
        self.metadata_len += 1;
    }

    /// What a broker learns from record number `number`.
    pub fn learned(&self, number: u8) -> Metadata {
        let Partition { replicas, isr, leader, leader_epoch, .. } = self.record(number);
        let partition_epoch = self.first_epoch + number - 1;
        Metadata { replicas, isr, maximal_isr: isr, leader, leader_epoch, partition_epoch }
    }

    /// Lists the whole state, to be written or read.
    fn visit_fields(&mut self, list: &mut impl List) {
        list.bytes([
            &mut self.brokers_len,
            &mut self.last_broker_epoch,
            &mut self.next_incarnation,
            &mut self.kept,
            &mut self.wiped,
            &mut self.fenced,
            &mut self.shrunk,
            &mut self.reassigned,
        ]);
        list.bytes([
            &mut self.unfenced.0,
            &mut self.sent,
            &mut self.acknowledged,
            &mut self.refused,
            &mut self.first_epoch,
            &mut self.metadata_len,
            &mut self.network.len,
            &mut self.done.len,
        ]);
        let mut consumed = u64::from_le_bytes(self.consumed.0);
        list.word(&mut consumed);
        self.consumed.0 = consumed.to_le_bytes();
        list.pairs(&mut self.registrations, |known| (&mut known.broker_epoch, &mut known.incarnation));
        let brokers = usize::from(self.brokers_len);
        self.brokers[..brokers].iter_mut().for_each(|broker| broker.visit_fields(list));
        let records = usize::from(self.metadata_len).next_multiple_of(2);
        for pair in self.metadata[..records].chunks_exact_mut(2) {
            let mut word = u64::from(pair[0]) | u64::from(pair[1]) << 32;
            list.word(&mut word);
            (pair[0], pair[1]) = (word as u32, (word >> 32) as u32);
        }
        self.network.visit_fields(list);
        self.done.visit_fields(list);
    }

    /// A fingerprint of the whole state.
    #[inline]
    pub fn fingerprint(&mut self) -> u64 {
        let mut fingerprint = Fingerprint(0);
        self.visit_fields(&mut fingerprint);
        // The highest number stands for no state.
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

impl<const DONE: usize> Hash for State<DONE> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        { *self }.fingerprint().hash(hasher);
    }
}

impl<const DONE: usize> std::fmt::Debug for State<DONE> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "State({:#x})", { *self }.fingerprint())
    }
}

/// Goes through the words of a state, to write them or to replace them.
trait List {
    fn word(&mut self, word: &mut u64);

    #[inline]
    fn bytes(&mut self, bytes: [&mut u8; 8]) {
        let mut word = u64::from_le_bytes([
            *bytes[0], *bytes[1], *bytes[2], *bytes[3], *bytes[4], *bytes[5], *bytes[6], *bytes[7],
        ]);
        self.word(&mut word);
        bytes.into_iter().zip(word.to_le_bytes()).for_each(|(byte, new)| *byte = new);
    }

    /// Two bytes of each item.
    #[inline]
    fn pairs<T>(&mut self, items: &mut [T; BROKERS_MAX], of: impl Fn(&mut T) -> (&mut u8, &mut u8)) {
        let [(a, b), (c, d), (e, f), (g, h)] = items.each_mut().map(of);
        self.bytes([a, b, c, d, e, f, g, h]);
    }
}

/// A hash of 128 bits. Each step is a permutation, so states that differ in one word have different hashes.
/// The lower half depends on all bits.
struct Fingerprint(u128);

impl List for Fingerprint {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        /// An odd number without structure (2¹²⁸ divided by the golden ratio).
        const GOLDEN: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
        let product = (self.0 ^ u128::from(*word)).wrapping_add(1).wrapping_mul(GOLDEN);
        self.0 = product ^ product >> 64;
    }
}

struct Writer<'a>(&'a mut Vec<u64>);

impl List for Writer<'_> {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        self.0.push(*word);
    }
}

struct Reader<'a>(&'a [u64]);

impl List for Reader<'_> {
    #[inline]
    fn word(&mut self, word: &mut u64) {
        let (first, rest) = self.0.split_first().expect("a state was written whole");
        (*word, self.0) = (*first, rest);
    }
}
