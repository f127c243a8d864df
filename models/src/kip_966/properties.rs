//! The safety properties of KIP-966.

use isrlab_checker::{PropertyInfo, PropertyResults};

use super::model::Kip966;
use super::set::{BrokerSet, NO_BROKER};
use super::state::{Broker, State, Status};

pub const NOT_LOST: &str = "not-lost-globally";

/// The properties, in the order of their result bits. See [`Kip966::property_count`].
pub(super) const PROPERTIES: [PropertyInfo; 9] = [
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
    PropertyInfo::guarantee(
        "has-leader",
        "the partition has a leader when none of its replicas is fenced",
        "no replica is fenced, and the first leader epoch has ended",
    ),
];

/// The number of properties without and with an ELR, if `min.insync.replicas` does not change.
const WITHOUT_ELR: usize = 6;
const WITH_ELR: usize = 8;

impl<const PROCESSED: usize> Kip966<PROCESSED> {
    /// Returns how many of [`PROPERTIES`] apply. Two need an ELR, and the last a change of `min.insync.replicas`.
    pub(super) fn property_count(&self) -> usize {
        match (self.rules.elr, self.limits.min_isr_changes) {
            (false, _) => WITHOUT_ELR,
            (true, 0) => WITH_ELR,
            (true, _) => PROPERTIES.len(),
        }
    }

    #[inline]
    pub(super) fn evaluate_all(&self, state: &State<PROCESSED>) -> PropertyResults {
        let partition = state.partition();
        let consumed_end = state.consumed.end();
        let has_committed = consumed_end > 1;
        let min_isr_after = |changes| state.min_isr_after(changes, self.limits.min_isr);
        let is_under = |isr: BrokerSet, changes| u32::from(isr.len()) < min_isr_after(changes);
        let is_running = |id| state.broker(id).status == Status::Running;
        let lacks_acknowledged = |broker: &Broker| state.acknowledged & !broker.log.values() != 0;
        let lacks_committed = |broker: &Broker| broker.log.end() < consumed_end;

        let leader = (partition.leader != NO_BROKER && is_running(partition.leader))
            .then(|| state.broker(partition.leader));
        let candidates = partition.isr | partition.elr;
        let running_candidates = || {
            candidates
                .ids()
                .filter(|&id| is_running(id))
                .map(|id| state.broker(id))
        };

        let brokers = || state.ids().map(|id| state.broker(id));
        let current_leaders = || {
            brokers().filter(|broker| {
                broker.is_running_leader() && broker.metadata.leader_epoch == partition.leader_epoch
            })
        };
        let has_current_leader = current_leaders().next().is_some();
        let starts_with_consumed = |broker: &Broker| {
            state
                .consumed
                .records()
                .eq(broker.log.records().take(usize::from(consumed_end) - 1))
        };
        let waits_for_all = |broker: &Broker| {
            let metadata = &broker.metadata;
            (broker.pending_proposal().is_some() || metadata.maximal_isr == metadata.isr)
                && (self.rules.elr && is_under(metadata.isr, broker.min_isr_read)
                    || candidates.is_subset(metadata.maximal_isr))
        };

        let (mut compared, mut logs_differ) = (false, false);
        for (id, one) in state.ids().zip(brokers()) {
            for other in brokers().skip(usize::from(id)) {
                let committed = one
                    .high_watermark
                    .min(other.high_watermark)
                    .min(one.log.end())
                    .min(other.log.end());
                compared |= committed > 1;
                logs_differ |=
                    (1..committed).any(|at| one.log.at(at).value() != other.log.at(at).value());
            }
        }

        let has_no_candidate = self.rules.elr && candidates.is_empty();
        let is_valid = candidates.is_subset(partition.replicas)
            && (partition.isr & partition.elr).is_empty()
            && (partition.elr.is_empty() || is_under(partition.isr, state.min_isr_changes));
        // The controller elects when it unfences a broker. After the last one, only an unclean election is left.
        let are_all_back = self.limits.min_isr_changes > 0
            && partition.leader_epoch > 1
            && partition.replicas.is_subset(state.unfenced);
        // The premise and the violation of each property.
        PropertyResults::of([
            (state.acknowledged != 0, state.lost_values() != 0),
            (
                has_committed && leader.is_some(),
                has_committed
                    && leader.is_some_and(|leader| {
                        lacks_committed(leader) || lacks_acknowledged(leader)
                    }),
            ),
            (
                has_committed && running_candidates().next().is_some(),
                has_committed && running_candidates().any(lacks_committed),
            ),
            (
                has_committed && has_current_leader,
                !current_leaders().all(starts_with_consumed),
            ),
            (compared, logs_differ),
            (has_current_leader, !current_leaders().all(waits_for_all)),
            (
                has_no_candidate,
                has_no_candidate
                    && u32::from(partition.last_known_elr.len())
                        != min_isr_after(state.min_isr_changes),
            ),
            (!partition.elr.is_empty(), !is_valid),
            (are_all_back, are_all_back && partition.leader == NO_BROKER),
        ])
    }
}
