//! Known defects of Kafka, as switches.
//!
//! A *defect* is a bug that the protocol code can run with or without. Each [`Profile`] has the defects of its
//! version, and a scenario can add or fix some. To see what a defect does, search for the name of its variant.
//!
//! Each row below has a variant, its name in scenarios, and its description in reports.

use super::{ControllerRules, FollowerTruncation, Profile};
use crate::controller::kraft::{ReassignmentRule, SessionRule};
use crate::membership::{HighWatermarkRule, NewLeaderReset};
use crate::value::{Value, ValueError, invalid};

described_enum! {
    /// A defect that the simulator reproduces. Its name is that of its ticket, such as `KAFKA-15021`, if it has one.
    pub enum Defect: "defect";

    Kafka1097, "KAFKA-1097",
        "A leader does not forget a replica that a reassignment has removed, and adds it to the ISR again if \
         it fetches once more (0.8.0).";
    Kafka1211, "KAFKA-1211",
        "A follower truncates to its own high watermark, which is one fetch behind its leader's. If it is \
         elected before it has fetched the records again, they are lost (KIP-101).";
    Kafka2143, "KAFKA-2143",
        "A follower whose log was longer than its new leader's deletes all of it if the leader has caught up \
         by the time that the follower asks.";
    Kafka2729, "KAFKA-2729",
        "A controller that was replaced during a pause finishes its work when it wakes. It changes ISRs in \
         ZooKeeper, and the leaders, which do not learn of it, can never change them again.";
    Kafka3410, "KAFKA-3410",
        "Without unclean elections a broker halts when its log is longer than its leader's, instead of \
         truncating it.";
    Kafka4485, "KAFKA-4485",
        "Each fetch read all records, but new ones arrived before the next fetch. In Kafka 0.9.0 to 0.10.1, a \
         follower is caught up only if its fetch finds nothing new.";
    Kafka6361, "KAFKA-6361",
        "After several quick elections a follower keeps records that its leader does not have, because the \
         leader only says where an epoch ends, not which one it knows (KIP-279).";
    Kafka7128, "KAFKA-7128",
        "A follower joined the ISR of a new leader before it had the records that the former leader committed \
         (up to 2.0.0).";
    Kafka7164, "KAFKA-7164",
        "A follower that missed an epoch does not truncate if its leader is the same as before.";
    Kafka7395, "KAFKA-7395",
        "Requests between replicas carry no leader epoch, so a follower can truncate to the log of a broker \
         that no longer leads (KIP-320).";
    Kafka7415, "KAFKA-7415",
        "A leader does not know its own epoch before it has written a record, so followers truncate to their \
         high watermark.";
    Kafka8733, "KAFKA-8733",
        "Followers leave the ISR when the leader is slow to read, although they fetch in time (KIP-501).";
    Kafka9672, "KAFKA-9672",
        "While a reassignment removes a replica, its leader fails when it looks for slow followers. \
         It then skips its other partitions too.";
    Kafka12751, "KAFKA-12751",
        "A leader ignores the response to an ISR change that changed nothing. It cannot change the ISR again \
         before the next leader epoch (2.7.0 to 2.8.0).";
    Kafka12996, "KAFKA-12996",
        "A follower whose log ends before its leader's starts, and that has other records, gives the \
         partition up instead of restarting its log (2.7.0 to 2.8.0).";
    Kafka13091, "KAFKA-13091",
        "The high watermark does not advance when the controller has removed a follower from the ISR for its \
         leader, but only with the next record or fetch.";
    Kafka13141, "KAFKA-13141",
        "A leader records the offset of a fetch although its response tells the follower to truncate, so the \
         high watermark can cover records that the follower does not have (2.7.0 to 2.8.0).";
    Kafka13173, "KAFKA-13173",
        "When the sessions of several brokers end at the same time, the controller computes the changes for \
         each as if the others still lived, and can elect one of them (KRaft in 2.8).";
    Kafka14139, "KAFKA-14139",
        "A late ISR change can add a broker that restarted with an empty disk meanwhile, because ISR changes \
         carry no broker epochs.";
    Kafka14144, "KAFKA-14144",
        "With ZooKeeper a leader that missed the response to an ISR change can no longer change the ISR, \
         because the controller refuses the repeated request (a release candidate of 3.3.0).";
    Kafka14154, "KAFKA-14154",
        "A controller that was replaced during a pause refuses an ISR change with a newer leader epoch. The \
         leader does not ask the new controller (ZooKeeper, during the development of 3.3).";
    Kafka14359, "KAFKA-14359",
        "A leader without state of an idempotent producer accepts any sequence number. If it has refused earlier \
         batches, the first of them expires, and the others are written out of order.";
    Kafka14424, "KAFKA-14424",
        "Cancelling or replacing a reassignment deletes the replicas that it added, even the leader or the \
         whole ISR. The partition can then stay without a leader, and lose records (ZooKeeper, 2.4 to 3.9).";
    Kafka14704, "KAFKA-14704",
        "A follower takes over the leader's high watermark before it truncates, so its own can cover records \
         that were never committed.";
    Kafka15021, "KAFKA-15021",
        "A follower that catches up while it is fenced or shutting down, and then stops, holds back the high \
         watermark until it counts as lagging. A controlled shutdown of a member of the ISR does not cause this.";
    Kafka15221, "KAFKA-15221",
        "A broker that lost its disk can slip into the ISR if it fetches just before the leader asks for it: \
         the request then names its new broker epoch.";
    Kafka15510, "KAFKA-15510",
        "If its first response in a leader epoch is empty, a follower stops sending the epoch of its last record. \
         It then fails to truncate if the leader loses records and stays in that epoch (3.5.1 to 3.6.2).";
    Kafka16452, "KAFKA-16452",
        "With tiered storage a broker cannot lead if its high watermark is below its first local record. \
         That happens when it has lost its checkpoint.";
    Kafka18138, "KAFKA-18138",
        "A new controller starts a broker's session only at its first heartbeat. So it never fences a broker that \
         died during the failover (during the development of 4.0).";
    Kafka19476, "KAFKA-19476",
        "A record of a share group stays acquired forever when a state write fails after its acquisition \
         lock has expired.";
    Kafka19522, "KAFKA-19522",
        "With eligible leader replicas the controller elects the last known leader while it is still fenced (4.0, \
         and the preview in 3.9).";
    Kafka19996, "KAFKA-19996",
        "Below min.insync.replicas a slow follower joins the ISR at each fetch and leaves it at each check, \
         because joining only requires reaching the high watermark, which does not move.";
    Kafka20034, "KAFKA-20034",
        "After a share group's offset is altered, its lag is unknown until the next state write (4.2.0).";
    ProduceStall, "produce-stall",
        "The high watermark waits for a caught-up follower outside the ISR. If that follower stops, only the \
         next record or fetch ends the wait, so a request with acks=all can time out. Without this bug \
         the high watermark waits only for the ISR, as before KAFKA-4485.";
    // Found with isrlab. docs/bugs describes each, with the fix that the switch applies.
    ForgottenProposal, "forgotten-proposal",
        "A leader reads metadata that it already knows, and stops waiting for a follower that it has proposed \
         for the ISR. The controller then adds that follower, and can elect it without the latest records (KRaft).";
    LateProposal, "late-proposal",
        "A request to add a follower to the ISR times out. Its retry is refused, so the leader stops waiting for that \
         follower. The first request then succeeds, and the follower can be elected without the latest records.";
    UnregisteredLeader, "unregistered-leader",
        "A restarted leader leads again before it has registered, and does not know the ISR change of its last process. \
         Its high watermark passes the proposed follower, and it later truncates those records (KRaft from 3.5 on).";
    RemovedReplicaElected, "removed-replica-elected",
        "A reassignment removes a replica, which deletes its log. The controller still believes that it can \
         safely lead. If it is added again, it can be elected without the records.";
    RemovedLastLeader, "removed-last-leader",
        "A cancelled reassignment removes the last known leader. The controller later tries to elect that broker, \
         throws an exception and resigns. So another broker cannot register, or this one cannot be unfenced.";
    StaleFetchOffset, "stale-fetch-offset",
        "A leader misses the epoch of another leader, and keeps its followers' fetch offsets. They may have \
         truncated since, so it commits records that they no longer have.";
    StaleMinIsr, "stale-min-isr",
        "After min.insync.replicas is raised, a leader commits records with the old value. The controller uses \
         the new value, keeps a replica without those records eligible, and can elect it.";
    ClearedElr, "cleared-elr",
        "Changing min.insync.replicas makes the controller forget which replicas can safely lead. A partition \
         without a leader then stays offline until an election is forced, which can lose records.";
    MinIsrOfPartition0, "min-isr-of-partition-0",
        "The controller caps min.insync.replicas by the replicas of partition 0. A partition with more replicas \
         then gets too few eligible leader replicas, and one lost disk can destroy acknowledged records.";
    RebootstrapDuplicates, "rebootstrap-duplicates",
        "A producer that could reach no broker forgets the leader epochs, and returns to a former leader. That \
         broker refuses its sequence numbers, so it sends stored batches again with new ones (clients from 4.0 on).";
    RenumberedDuplicates, "renumbered-duplicates",
        "After a sequence error, an idempotent producer gives new sequence numbers to batches that a leader may \
         have stored. The leader then takes them for new ones.";
    ExpiredFirstAttempt, "expired-first-attempt",
        "A batch expires during its first attempt, and its leader refuses it. The idempotent producer misses the gap in \
         its sequence numbers, so the leader refuses its later batches too (Java clients from 3.6 on).";
    ReassignedBelowMinIsr, "reassigned-below-min-isr",
        "A reassignment completes although fewer than min.insync.replicas members of the ISR remain, and deletes a \
         complete replica. Fewer lost disks than that setting can then destroy acknowledged records.";
    StuckReassignment, "stuck-reassignment",
        "A new reassignment can wrongly inherit the old one's list of replicas to add or remove. It then removes \
         the wrong replica, or never completes. In Kafka 3.8 to 4.2 it does complete.";
    UnassignedIsrMember, "unassigned-isr-member",
        "At the end of a reassignment the leader stops waiting for the old replicas before they leave the ISR. If \
         the controller dies in between, its successor can elect one without the latest records (ZooKeeper).";
    DeletedInFlight, "deleted-in-flight",
        "A share partition keeps using the offsets of deleted records. It can deliver them, move its start offset \
         back to them, or wait for them and deliver nothing more.";
    NewDiskNotElected, "new-disk-not-elected",
        "A broker with a new disk cannot be elected until it has reported its log directory. That report starts no \
         election, so the partition stays offline until another event does (KRaft from 3.7 on).";
    NewDiskClearsElr, "new-disk-clears-elr",
        "When a broker reports a new disk, the controller forgets which replicas can safely lead. It can then elect \
         the last leader with an empty log. Kafka 4.3 has the fix.";
    // Unsafe variants for the model checks.
    Kip320FirstTry, "kip-320-first-try",
        "Fetches show a follower where to truncate, but carry no leader epoch. Never released.";
    ShrinkImmediately, "kip-497-shrink-at-once",
        "A leader stops waiting for a follower as soon as it asks to remove it. Never released.";
    NoMinIsrGuard, "no-min-isr-guard",
        "The high watermark advances below min.insync.replicas, even with an ELR. Never released.";
    NoUncleanCheck, "no-unclean-check",
        "A broker stays in the ELR after an unclean shutdown. Never released.";
    NoHighWatermarkCheck, "no-high-watermark-check",
        "A follower joins the ISR before it has reached the high watermark. Never released.";
    NoEpochStartCheck, "no-epoch-start-check",
        "A follower joins the ISR before it has reached the leader's epoch. Never released.";
}

impl Defect {
    /// The bugs for which `docs/bugs` proposes a fix. [`Fix::All`] removes them.
    pub const WITH_PROPOSED_FIX: [Defect; 18] = [
        Defect::Kafka14359,
        Defect::ForgottenProposal,
        Defect::LateProposal,
        Defect::UnregisteredLeader,
        Defect::RemovedReplicaElected,
        Defect::RemovedLastLeader,
        Defect::StaleFetchOffset,
        Defect::StaleMinIsr,
        Defect::ClearedElr,
        Defect::MinIsrOfPartition0,
        Defect::RebootstrapDuplicates,
        Defect::RenumberedDuplicates,
        Defect::ExpiredFirstAttempt,
        Defect::StuckReassignment,
        Defect::ReassignedBelowMinIsr,
        Defect::UnassignedIsrMember,
        Defect::DeletedInFlight,
        Defect::NewDiskNotElected,
    ];

    /// Whether a release of Kafka has this defect. The others are unsafe variants that show why a rule is needed.
    pub fn is_released(self) -> bool {
        !matches!(
            self,
            Defect::Kip320FirstTry
                | Defect::ShrinkImmediately
                | Defect::NoMinIsrGuard
                | Defect::NoUncleanCheck
                | Defect::NoHighWatermarkCheck
                | Defect::NoEpochStartCheck
        )
    }

    /// Returns the defects that a fix of this one also removes, because it builds on their fixes.
    ///
    /// If either fix removes a failure, an experiment names the defect that comes first in [`Defect::ALL`].
    pub(super) fn fix_includes(self) -> &'static [Defect] {
        use Defect::*;
        match self {
            // Each of these fixes selects the next ISR profile, or the next rule for truncation.
            Kafka7128 => &[Kafka4485],
            Kafka6361 => &[Kafka1211],
            Kafka7395 => &[Kafka1211, Kafka6361, Kafka7415],
            // Alone, this fix lets some reassignments complete with fewer copies than before.
            StuckReassignment => &[ReassignedBelowMinIsr],
            _ => &[],
        }
    }

    /// Whether its fix also changes runs in which the bug never occurs, for example by adding a request.
    ///
    /// Such a fix can help by moving the timing. So only a node's report shows that the bug occurred.
    pub fn fix_has_side_effects(self) -> bool {
        use Defect::*;
        matches!(
            self,
            Kafka1211
                | Kafka4485
                | Kafka6361
                | Kafka7128
                | Kafka7395
                | Kafka15021
                | ProduceStall
                | StaleMinIsr
                | UnregisteredLeader
        )
    }

    /// Whether the simulator can reproduce this defect under a profile, because that has the affected mechanism.
    /// `profile.defects` says whether the defect is switched on.
    pub fn occurs_in(self, profile: &Profile) -> bool {
        match self {
            Defect::Kafka1211
            | Defect::Kafka2143
            | Defect::Kafka3410
            | Defect::Kafka6361
            | Defect::Kafka7164
            | Defect::Kafka7395
            | Defect::Kafka7415
            | Defect::Kafka8733
            | Defect::Kafka14359
            | Defect::Kafka16452
            | Defect::Kafka19476
            | Defect::DeletedInFlight
            | Defect::ExpiredFirstAttempt
            | Defect::RebootstrapDuplicates
            | Defect::RenumberedDuplicates => true,

            // These two belong to an ISR profile, so a scenario can only fix them.
            Defect::Kafka4485 | Defect::Kafka7128 => profile.defects.contains(self),

            Defect::StaleFetchOffset => profile.new_leader_reset != NewLeaderReset::FetchTimeNow,
            Defect::StaleMinIsr | Defect::ClearedElr => {
                matches!(profile.controller, ControllerRules::Kraft(rules) if rules.min_isr_change_clears_elr)
            }
            Defect::ReassignedBelowMinIsr => {
                matches!(profile.controller, ControllerRules::Kraft(rules) if rules.reassignment == ReassignmentRule::AddedUnlessFewer)
            }
            Defect::Kafka18138 => {
                matches!(profile.controller, ControllerRules::Kraft(rules) if rules.sessions == SessionRule::Heartbeat)
            }
            Defect::NewDiskNotElected | Defect::NewDiskClearsElr => {
                profile.controller.assignment_rule().is_some()
            }
            Defect::Kafka20034 => profile.share.is_some_and(|rules| rules.reports_lag()),
            Defect::Kafka1097 => {
                let is_before_kip_320 =
                    profile.follower_truncation < FollowerTruncation::SharedEpochEndFenced;
                profile.controller.has_zookeeper() && is_before_kip_320
            }
            Defect::ProduceStall => {
                matches!(
                    profile.isr_profile.rules().high_watermark,
                    HighWatermarkRule::IsrAndCaughtUp
                )
            }
            Defect::Kip320FirstTry => profile.controller.alter_partition_version().is_none(),
            Defect::ShrinkImmediately => profile.controller.alter_partition_version().is_some(),
            Defect::Kafka9672 | Defect::UnassignedIsrMember => profile.controller.has_zookeeper(),
            Defect::Kafka14424 => {
                matches!(profile.controller, ControllerRules::ZooKeeper(rules) if rules.replaces_reassignments)
            }
            Defect::Kafka2729 => {
                matches!(profile.controller, ControllerRules::ZooKeeper(rules) if !rules.removes_dead_at_start)
            }
            Defect::Kafka12751 | Defect::Kafka13091 | Defect::Kafka14144 | Defect::Kafka14154 => {
                let uses_alter_partition = profile.controller.alter_partition_version().is_some();
                uses_alter_partition && profile.controller.has_zookeeper()
            }
            Defect::Kafka12996 | Defect::Kafka13141 | Defect::Kafka14704 | Defect::Kafka15510 => {
                matches!(profile.follower_truncation, FollowerTruncation::InFetch)
            }

            Defect::Kafka13173
            | Defect::Kafka19522
            | Defect::ForgottenProposal
            | Defect::UnregisteredLeader
            | Defect::RemovedReplicaElected
            | Defect::RemovedLastLeader
            | Defect::MinIsrOfPartition0
            | Defect::StuckReassignment
            | Defect::NoMinIsrGuard
            | Defect::NoUncleanCheck
            | Defect::NoHighWatermarkCheck
            | Defect::NoEpochStartCheck => !profile.controller.has_zookeeper(),
            Defect::Kafka14139
            | Defect::Kafka15021
            | Defect::Kafka15221
            | Defect::Kafka19996
            | Defect::LateProposal => profile.controller.checks_members(),
        }
    }
}

/// A value of the key `fixed`: the defects to remove from a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fix {
    /// Those of [`Defect::WITH_PROPOSED_FIX`], unless the user has added one.
    All,
    /// No defect. This overrides a default of `All`.
    None,
    /// Only this one.
    Of(Defect),
}

impl Fix {
    /// Returns all values, the two keywords first.
    pub fn values() -> impl Iterator<Item = Fix> {
        let single = Defect::ALL.map(Fix::Of);
        [Fix::All, Fix::None].into_iter().chain(single)
    }

    /// Returns its name in scenarios and options.
    pub fn name(self) -> &'static str {
        match self {
            Fix::All => "all",
            Fix::None => "none",
            Fix::Of(defect) => defect.name(),
        }
    }

    /// Returns the defects that the `fixes` remove. `added` are those that the user has added by name.
    pub fn defects(fixes: &[Fix], added: &[Defect]) -> Vec<Defect> {
        let is_removed = |defect: &Defect| {
            let is_among_all =
                Defect::WITH_PROPOSED_FIX.contains(defect) && !added.contains(defect);
            fixes.contains(&Fix::Of(*defect)) || (is_among_all && fixes.contains(&Fix::All))
        };
        Defect::ALL.into_iter().filter(is_removed).collect()
    }
}

crate::scalar! {
    impl [] Fix;
    read {
        Value::String(name) => {
            let fix = Fix::values().find(|fix| fix.name() == name);
            fix.ok_or_else(|| invalid(&name, "is not one of the accepted values"))
        },
    }
    write |fix| fix.name().into();
    schema { "type": "string", "enum": Fix::values().map(Fix::name).collect::<Vec<_>>() }
}

/// A set of defects, stored as a bit mask with one bit per [`Defect`] variant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Defects(u64);

const _: () = assert!(Defect::ALL.len() <= u64::BITS as usize);

impl Defects {
    pub(crate) const NONE: Defects = Defects(0);

    /// Whether the defect is switched on.
    #[inline]
    pub const fn contains(self, defect: Defect) -> bool {
        self.0 & Self::bit(defect) != 0
    }

    #[inline]
    const fn bit(defect: Defect) -> u64 {
        1 << defect as u8
    }

    /// Returns this set plus the defects `added`.
    #[must_use]
    pub const fn with(mut self, added: &[Defect]) -> Defects {
        // A `const fn` cannot have a `for` loop.
        let mut index = 0;
        while index < added.len() {
            self.0 |= Self::bit(added[index]);
            index += 1;
        }
        self
    }

    /// Returns this set minus the defects `fixed`.
    pub(crate) const fn without(self, fixed: &[Defect]) -> Defects {
        Defects(self.0 & !Defects::NONE.with(fixed).0)
    }

    /// Iterates in the order of [`Defect::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Defect> {
        Defect::ALL
            .into_iter()
            .filter(move |&defect| self.contains(defect))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_fixes_keep_a_defect_that_the_user_has_added() {
        let added = [Defect::ClearedElr];
        let removed = Fix::defects(&[Fix::All, Fix::Of(Defect::Kafka1211)], &added);
        assert!(removed.contains(&Defect::Kafka1211) && removed.contains(&Defect::StaleMinIsr));
        assert!(!removed.contains(&Defect::ClearedElr) && !removed.contains(&Defect::Kafka8733));
    }
}
