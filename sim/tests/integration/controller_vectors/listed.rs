//! Recognises the listed bugs of Kafka and limits of isrlab by their mechanisms.
//!
//! The bugs are in `docs/bugs`, and the limits in `docs/reference/limits.md`.
//! A *stale entry* is a partition that Kafka's index of ELRs lists for a broker, but should not.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::recording::{Op, Outcome, Partition, read_or_default};

/// A step with a finding.
pub(super) struct Evidence<'a> {
    pub step: &'a Value,
    pub op: &'a Op,
    /// Kafka's partitions before the step.
    pub before: &'a BTreeMap<String, Partition>,
    pub kafka: &'a Outcome,
    pub isrlab: &'a Outcome,
    /// An earlier step has changed `min.insync.replicas` with the ELR on.
    pub has_cleared_elrs: bool,
    /// The names of all topics that were deleted so far. A later topic can have such a name again.
    pub deleted_topics: &'a BTreeSet<String>,
}

impl Evidence<'_> {
    /// Returns the bug that makes Kafka throw. This does not use isrlab's outcome.
    pub(super) fn explain_exception(&self) -> Option<&'static str> {
        if self.misses_deleted_topic() {
            return Some("stale-elr-index");
        }

        // Both other bugs make an election try a broker that is no replica.
        let message = self.step["exception"]["message"].as_str()?;
        let broker: u16 = message
            .strip_prefix("java.lang.IllegalArgumentException: Replica ")?
            .strip_suffix(" is not assigned to this partition.")?
            .parse()
            .ok()?;
        let methods: Vec<&str> = read_or_default(&self.step["exception"]["methods"]);
        let is_removed = |state: &Partition| !state.replicas.contains(&broker);

        if methods.contains(&"canElectLastKnownLeader") {
            let led_last = |state: &Partition| state.last_known_elr == [i32::from(broker)];
            let has_cause = self
                .before
                .values()
                .any(|state| is_removed(state) && led_last(state));
            return has_cause.then_some("removed-last-leader");
        }

        // A reassignment adds a broker again that an earlier one has left in the ELR.
        let Op::AlterPartitionReassignments {
            topic, partition, ..
        } = self.op
        else {
            return None;
        };
        let state = self.before.get(&format!("{topic}-{partition}"))?;
        (is_removed(state) && state.elr.contains(&broker)).then_some("removed-replica-elected")
    }

    /// Returns a bug or limit if the listed ones explain all that differs.
    pub(super) fn explain_difference(&self) -> Option<&'static str> {
        // isrlab has no stale entries, so it handles the request.
        if self.misses_deleted_topic() {
            return (self.isrlab.response["error"] == "NONE").then_some("stale-elr-index");
        }

        let is_reordered = self.fences_in_other_order();
        let has_same_response = is_reordered || self.kafka.response == self.isrlab.response;
        let other_records = |outcome| other_records(outcome, is_reordered);
        let first_offset = |outcome: &Outcome| outcome.next_offset - outcome.records.len() as i64;
        if !has_same_response
            || self.kafka.brokers != self.isrlab.brokers
            || !self
                .kafka
                .partitions
                .keys()
                .eq(self.isrlab.partitions.keys())
            || other_records(self.kafka) != other_records(self.isrlab)
            || first_offset(self.kafka) != first_offset(self.isrlab)
        {
            return None;
        }

        // Each partition that differs needs its own explanation.
        let mut listed = is_reordered.then_some("fencing-order");
        for (name, state) in &self.kafka.partitions {
            let has_same_changes = changes(self.kafka, name) == changes(self.isrlab, name);
            if has_same_changes && *state == self.isrlab.partitions[name] {
                continue;
            }
            listed = Some(if is_reordered && self.may_depend_on_order(name) {
                "fencing-order"
            } else if self.is_changed_by_stale_entry(name) {
                "stale-elr-index"
            } else if self.is_capped_by_old_replicas(name) {
                "cap-within-one-event"
            } else {
                return None;
            });
        }
        listed
    }

    /// Returns the stale entries of the broker that registers or is unregistered.
    fn stale_entries(&self) -> Vec<&str> {
        if !self.has_cleared_elrs {
            return Vec::new();
        }
        read_or_default(&self.step["stale_elr_entries"])
    }

    /// Whether Kafka throws because a stale entry names a deleted topic.
    fn misses_deleted_topic(&self) -> bool {
        let message = self.step["exception"]["message"].as_str();
        let is_deleted = |entry: &&str| self.deleted_topics.contains(topic_of(entry));
        message.is_some_and(|message| message.ends_with("but not in the topics map."))
            && self.stale_entries().iter().any(is_deleted)
    }

    /// Whether Kafka writes further changes of a partition, at most one for each stale entry.
    fn is_changed_by_stale_entry(&self, name: &str) -> bool {
        let entries = self
            .stale_entries()
            .iter()
            .filter(|entry| **entry == name)
            .count();
        let expected = changes(self.isrlab, name);
        let further = changes(self.kafka, name).saturating_sub(expected);
        if !(1..=entries).contains(&further) {
            return false;
        }

        // Without the stale entry, the request does not concern a partition outside the broker's ISRs and ELRs.
        let before = &self.before[name];
        if expected == 0 {
            let broker = self.step["args"]["broker"].as_u64().unwrap() as u16;
            return !before.isr.contains(&broker) && !before.elr.contains(&broker);
        }

        // Kafka computes each change from the same old state. So a repeated change only raises the epochs again.
        let mut repeated = self.isrlab.partitions[name].clone();
        repeated.partition_epoch += further as i32;
        repeated.leader_epoch += (repeated.leader_epoch - before.leader_epoch) * further as i32;
        repeated == self.kafka.partitions[name]
    }

    /// Whether the step removes replicas of partition 0, and only isrlab caps the minimum of `name` by their new number.
    fn is_capped_by_old_replicas(&self, name: &str) -> bool {
        let first = format!("{}-0", topic_of(name));
        let Some(old_first) = self.before.get(&first) else {
            return false;
        };
        let caps = self.kafka.partitions[&first].replicas.len()..old_first.replicas.len();

        // The ISR reaches only the new cap, so only isrlab empties the ELR. That may be its only change.
        let in_kafka = &self.kafka.partitions[name];
        let mut emptied = in_kafka.clone();
        emptied.elr.clear();
        if changes(self.kafka, name) == 0 {
            emptied.partition_epoch += 1;
        }
        name != first
            && caps.contains(&in_kafka.isr.len())
            && emptied == self.isrlab.partitions[name]
    }

    /// Whether both sides fence the same brokers, but not in the same order.
    fn fences_in_other_order(&self) -> bool {
        let mut in_kafka = fenced(self.kafka);
        let mut in_isrlab = fenced(self.isrlab);
        let has_other_order = in_kafka != in_isrlab;
        in_kafka.sort_unstable();
        in_isrlab.sort_unstable();
        has_other_order && in_kafka == in_isrlab
    }

    /// Whether the order of fencing can explain that a partition differs.
    fn may_depend_on_order(&self, name: &str) -> bool {
        let before = &self.before[name];
        let first = &self.before[&format!("{}-0", topic_of(name))];
        let fenced = fenced(self.kafka);
        let fenced_in = |state: &Partition| {
            fenced
                .iter()
                .filter(|broker| state.replicas.contains(broker))
                .count()
        };

        // A fencing can complete a reassignment. That of partition 0 changes the minimum of the others.
        let is_reassigning =
            |state: &Partition| !state.adding.is_empty() || !state.removing.is_empty();
        let has_new_minimum = is_reassigning(first) && fenced_in(first) > 0;
        let has_same_replicas =
            self.kafka.partitions[name].replicas == self.isrlab.partitions[name].replicas;
        (fenced_in(before) > 1 || (fenced_in(before) == 1 && has_new_minimum))
            && (has_same_replicas || is_reassigning(before))
    }
}

fn fenced(outcome: &Outcome) -> Vec<u16> {
    read_or_default(&outcome.response["fenced"])
}

/// Counts the records that change a partition.
fn changes(outcome: &Outcome, partition: &str) -> usize {
    let change = format!("partition_change {partition}");
    outcome
        .records
        .iter()
        .filter(|label| **label == change)
        .count()
}

/// Returns the records that change no partition.
fn other_records(outcome: &Outcome, ignores_order: bool) -> Vec<String> {
    let mut labels = outcome.records.clone();
    labels.retain(|label| !label.starts_with("partition_change"));
    if ignores_order {
        labels.sort();
    }
    labels
}

/// Returns `a` for the partition `a-0`.
fn topic_of(partition: &str) -> &str {
    partition.rsplit_once('-').unwrap().0
}
