//! The properties.

use super::model::Kip966;
use super::set::NOBODY;
use super::state::{Broker, Role, State, Status};
use isrlab_checker::{PropertyInfo, PropertyResults};

pub const NOT_LOST: &str = "not-lost-globally";

/// The properties in the order of their bits. Those from [`WITHOUT_ELR`] on are about eligible leader replicas.
pub(super) const PROPERTIES: [PropertyInfo; 8] = [
    PropertyInfo::guarantee(
        NOT_LOST,
        "every acknowledged record is in the log of some broker",
        "a record is acknowledged",
    ),
    PropertyInfo::guarantee(
        "leader-complete",
        "the leader has every acknowledged record, and all that consumers have been able to read",
        "consumers can read a record, and the leader is running",
    ),
    PropertyInfo::guarantee(
        "candidates-complete",
        "each running broker in the ISR or the ELR has all that consumers have been able to read",
        "consumers can read a record, and a broker in the ISR or the ELR is running",
    ),
    PropertyInfo::guarantee(
        "read-consistent",
        "what consumers have been able to read is the beginning of the leader's log",
        "consumers can read a record, and a broker knows that it leads the latest epoch",
    ),
    PropertyInfo::guarantee(
        "log-match",
        "no two brokers hold different records at an offset below both their high watermarks",
        "two brokers have a record below their high watermarks",
    ),
    PropertyInfo::guarantee(
        "quorum-superset",
        "the leader waits for every member of the ISR and the ELR before it commits a record",
        "a broker knows that it leads the latest epoch",
    ),
    PropertyInfo::guarantee(
        "recovery-quorum",
        "when ISR and ELR are empty, the controller remembers the last min.insync.replicas members",
        "ISR and ELR are empty",
    ),
    PropertyInfo::guarantee(
        "isr-elr-valid",
        "ISR and ELR are replicas and have no common member, and the ELR is empty unless the ISR is \
                    smaller than min.insync.replicas",
        "the ELR has a member",
    ),
];

pub(super) const WITHOUT_ELR: usize = 6;

impl<const DONE: usize> Kip966<DONE> {
    #[inline]
    pub(super) fn evaluate_all(&self, state: &State<DONE>) -> PropertyResults {
        let partition = state.partition();
        let read = state.consumed.end();
        let runs = |id| state.broker(id).status == Status::Running;
        let holds = |broker: &Broker, values: u8| values & !broker.log.values() == 0;
        let everywhere = state.ids().fold(0, |values, id| values | state.broker(id).log.values());

        let leader =
            (partition.leader != NOBODY && runs(partition.leader)).then(|| state.broker(partition.leader));
        let lacks = |broker: &Broker| broker.log.end() < read;
        let mut candidates = (partition.isr | partition.elr).ids().filter(|&id| runs(id)).peekable();

        let brokers = || state.ids().map(|id| state.broker(id));
        let leads = |broker: &&Broker| {
            broker.role == Role::Leader
                && broker.status == Status::Running
                && broker.metadata.leader_epoch == partition.leader_epoch
        };
        let consistent =
            |broker: &Broker| state.consumed.records().eq(broker.log.records().take(usize::from(read) - 1));
        let waits_for_all = |broker: &Broker| {
            let known = &broker.metadata;
            let candidates = partition.isr | partition.elr;
            (broker.pending_proposal().is_some() || known.maximal_isr == known.isr)
                && (self.rules.elr && self.is_below_min(known.isr) || candidates.is_within(known.maximal_isr))
        };

        let (mut compared, mut differ) = (false, false);
        for (id, one) in state.ids().zip(brokers()) {
            for other in brokers().skip(usize::from(id)) {
                let committed =
                    one.high_watermark.min(other.high_watermark).min(one.log.end()).min(other.log.end());
                compared |= committed > 1;
                differ |= (1..committed).any(|at| one.log.at(at).value() != other.log.at(at).value());
            }
        }

        let nobody = self.rules.elr && (partition.isr | partition.elr).is_empty();
        let is_valid = (partition.isr | partition.elr).is_within(partition.replicas)
            && (partition.isr & partition.elr).is_empty()
            && (partition.elr.is_empty() || self.is_below_min(partition.isr));
        PropertyResults::of([
            (state.acknowledged != 0, state.acknowledged & !everywhere != 0),
            (
                read > 1 && leader.is_some(),
                read > 1 && leader.is_some_and(|leader| lacks(leader) || !holds(leader, state.acknowledged)),
            ),
            (
                read > 1 && candidates.peek().is_some(),
                read > 1 && candidates.any(|id| lacks(state.broker(id))),
            ),
            (
                read > 1 && brokers().any(|b| leads(&b)),
                brokers().filter(leads).any(|leader| !consistent(leader)),
            ),
            (compared, differ),
            (brokers().any(|b| leads(&b)), brokers().filter(leads).any(|leader| !waits_for_all(leader))),
            (nobody, nobody && u32::from(partition.last_known_elr.len()) != self.limits.min_isr),
            (!partition.elr.is_empty(), !is_valid),
        ])
    }
}
