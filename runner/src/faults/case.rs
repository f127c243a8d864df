//! One fault or pair of `isrlab worst`. A [`FaultId`] is a row of its table, and a [`Case`] adds targets and a time.

use std::collections::BTreeSet;

use isrlab_scenarios::file::FaultKind;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;
use isrlab_verdicts::Severity;
use itertools::{Itertools, chain};

use super::table::{Kind, Role, stops_uncleanly};
use super::target::Target;

/// When the second fault of a pair begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timing {
    /// A second after the first, before Kafka has noticed that one.
    AtStart,
    /// As soon as Kafka must have removed the failed replicas from the ISR.
    AfterShrink,
    /// A second before the first ends, so that their outages add up.
    AtEnd,
}

/// A single fault or a pair, whatever its targets and its start are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FaultId {
    /// The only fault, or the first of a pair.
    pub first: (Role, Kind),
    /// The second fault of a pair.
    pub second: Option<(Role, Kind, Timing)>,
}

impl FaultId {
    /// Returns a name such as `broker-pause`, or `leader-pause+follower-crash-at-end`.
    pub fn name(self) -> String {
        let Some((role, kind, timing)) = self.second else {
            return name_of(self.first);
        };
        let timing = match timing {
            Timing::AtStart => "",
            Timing::AfterShrink => "-after-shrink",
            Timing::AtEnd => "-at-end",
        };
        format!("{}+{}{timing}", name_of(self.first), name_of((role, kind)))
    }

    /// Says what happens, such as `a broker pauses`.
    pub fn clause(self) -> String {
        let (first_role, first_kind) = self.first;
        let first = format!(
            "{} {}",
            first_role.subject(),
            first_kind.predicate(first_role)
        );
        let Some((role, kind, timing)) = self.second else {
            return first;
        };

        let when = match timing {
            Timing::AtStart => "then",
            Timing::AfterShrink => "the ISR shrinks, and",
            Timing::AtEnd => "and at the end",
        };
        let subject = match role {
            _ if role == first_role && role.is_plural() => "they",
            _ if role == first_role => "it",
            Role::Leader => "the leader",
            _ => role.subject(),
        };
        format!("{first}, {when} {subject} {}", kind.predicate(role))
    }

    /// Returns the single faults that are the halves of a pair.
    pub(crate) fn halves(self) -> Option<[FaultId; 2]> {
        let (role, kind, _) = self.second?;
        Some([self.first, (role, kind)].map(|(role, kind)| FaultId {
            first: (role.alone(), kind),
            second: None,
        }))
    }
}

fn name_of((role, kind): (Role, Kind)) -> String {
    format!("{}-{}", role.name(), kind.name())
}

/// One fault of a case.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Step {
    pub role: Role,
    pub kind: Kind,
    pub target: Target,
}

impl Step {
    pub(super) fn name(&self) -> String {
        name_of((self.role, self.kind))
    }

    /// Whether `next` changes nothing while this fault lasts, because its nodes are already stopped or paused.
    pub(super) fn hides(&self, next: &Step) -> bool {
        let stops = |step: &Step| step.kind.fault_kind().stops_a_node();
        let is_within = self.target == next.target
            || matches!(&next.target, Target::Brokers(ids) if ids.iter().all(|id| self.target.ids().contains(id)));
        let is_silent = match self.kind {
            Kind::Pause | Kind::Isolation => !stops(next),
            _ => stops(self) && next.kind != Kind::DiskLoss,
        };
        is_within && (is_silent || self.kind == next.kind)
    }
}

/// A single fault or a pair, with its targets and its start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Case {
    pub(super) first: Step,
    /// The second fault of a pair, and the time from the start of the first to its own.
    pub(super) second: Option<(Step, Timing, SimDuration)>,
    /// When the first fault begins.
    pub start: SimDuration,
    /// Whether the active controller starts on the target of a single fault, if it can.
    pub(super) takes_controller: bool,
    /// Whether sticky producers stay so, instead of writing to all partitions in turn.
    pub(super) stays_sticky: bool,
}

impl Case {
    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> + Clone {
        chain!([&self.first], self.second.as_ref().map(|(step, ..)| step))
    }

    /// Returns its row of the table.
    pub fn id(&self) -> FaultId {
        FaultId {
            first: (self.first.role, self.first.kind),
            second: self
                .second
                .as_ref()
                .map(|(step, timing, _)| (step.role, step.kind, *timing)),
        }
    }

    /// Names the nodes of each fault, such as `broker 1` or `rack a`.
    pub fn targets(&self) -> Vec<String> {
        self.steps()
            .map(|step| step.target.to_string())
            .collect_vec()
    }

    /// Returns the name of a rack that it isolates. The clients in that rack are then isolated too.
    pub fn isolated_rack(&self) -> Option<&str> {
        self.steps()
            .find_map(|step| match (&step.target, step.kind) {
                (Target::Rack(name, _), Kind::Isolation) => Some(name.as_str()),
                _ => None,
            })
    }

    /// Returns the brokers that its faults of some kinds hit.
    fn brokers_hit_by(&self, is_wanted: fn(FaultKind) -> bool) -> BTreeSet<i32> {
        let steps = self
            .steps()
            .filter(|step| is_wanted(step.kind.fault_kind()));
        steps.flat_map(|step| step.target.ids()).copied().collect()
    }

    /// Returns what its faults ask of the cluster `spec`.
    pub(crate) fn severity(&self, spec: &ClusterSpec) -> Severity {
        let destroyed = self.brokers_hit_by(|kind| kind.loses_data());
        let destroys_several_copies = self.second.is_some() && destroyed.len() > 1;
        let loses_disk = self.steps().any(|step| step.kind == Kind::DiskLoss);

        // As in `isrlab fuzz`, a weaker setting must survive the faults that `min.insync.replicas=2` survives.
        let stopped = self.brokers_hit_by(stops_uncleanly);
        let mut partitions = spec.partitions().zip(spec.effective_min_isrs());
        let exceeds_promise = partitions.any(|(partition, min_isr)| {
            let replicas = partition.replicas.iter();
            replicas.filter(|id| stopped.contains(id)).count() >= min_isr.max(2)
        });
        Severity {
            loses_one_disk: loses_disk && !destroys_several_copies,
            destroys_several_copies,
            exceeds_promise,
        }
    }
}
