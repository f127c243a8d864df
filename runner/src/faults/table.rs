//! The table of faults: each [`Kind`] can hit each [`Role`]. The fuzzer's [`CLASSICS`] are sequences of them.

use isrlab_scenarios::file::{Cut, FaultKind, SearchKind, SearchTarget};
use isrlab_sim::engine::SimDuration;
use strum::VariantArray;

/// The time that a slow disk adds to each request.
pub const SLOW_DISK_EXTRA: SimDuration = SimDuration::from_secs(2);

/// What happens to the nodes of a [`Role`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum Kind {
    /// The process is killed.
    Crash,
    /// A controlled shutdown.
    Shutdown,
    /// The process freezes.
    Pause,
    /// The machine stops, and loses its unflushed records.
    PowerLoss,
    /// The broker returns with empty logs.
    DiskLoss,
    /// Each request takes [`SLOW_DISK_EXTRA`] longer.
    SlowDisk,
    /// A cut from all other nodes.
    Isolation,
    /// A cut from only the other brokers.
    CutFromBrokers,
    /// A cut from only the controller.
    CutFromController,
    /// A cut from only the clients.
    CutFromClients,
    /// A shutdown of one broker after another. It is a series of faults, so only a classic sequence has it.
    RollingRestart,
}

impl Kind {
    /// Returns its value in `fuzz.kinds`, and what one node does, and what several do.
    #[rustfmt::skip]
    fn row(self) -> (SearchKind, [&'static str; 2]) {
        use {FaultKind::*, SearchKind::Fault};
        match self {
            Kind::Crash => (Fault(Crash), ["crashes", "crash"]),
            Kind::Shutdown => (Fault(Shutdown), ["shuts down", "shut down"]),
            Kind::Pause => (Fault(Pause), ["pauses", "pause"]),
            Kind::PowerLoss => (Fault(PowerLoss), ["loses power", "lose power"]),
            Kind::DiskLoss => (Fault(DiskLoss), ["loses its disk", "lose their disks"]),
            Kind::SlowDisk => (Fault(SlowDisk), ["has a slow disk", "have slow disks"]),
            Kind::Isolation => (SearchKind::Cut(Cut::All), ["is isolated", "are isolated"]),
            Kind::CutFromBrokers => (SearchKind::Cut(Cut::Brokers),
                ["is cut off from the other brokers", "are cut off from the other brokers"]),
            Kind::CutFromController => (SearchKind::Cut(Cut::Controller),
                ["is cut off from the controller", "are cut off from the controller"]),
            Kind::CutFromClients => (SearchKind::Cut(Cut::Clients),
                ["is cut off from the clients", "are cut off from the clients"]),
            Kind::RollingRestart => (Fault(RollingRestart), ["restarts", "restart in turn"]),
        }
    }

    /// Returns the kinds that are one fault each.
    pub fn singles() -> impl Iterator<Item = Kind> {
        let all = Kind::VARIANTS.iter().copied();
        all.filter(|kind| *kind != Kind::RollingRestart)
    }

    /// Returns the `kind` of its `[[fault]]` table.
    pub fn fault_kind(self) -> FaultKind {
        self.row().0.fault_kind()
    }

    /// Whether this value of `fuzz.kinds` selects it.
    pub(super) fn is_selected_by(self, kind: SearchKind) -> bool {
        kind == self.row().0 || kind == SearchKind::Fault(self.fault_kind())
    }

    /// Returns its name in `fuzz.kinds` and in the name of a fault, such as `cut-from-brokers`.
    pub fn name(self) -> String {
        self.row().0.name()
    }

    /// Says what the nodes of `role` do, such as `is isolated`.
    pub fn predicate(self, role: Role) -> &'static str {
        let (_, [of_one, of_several]) = self.row();
        if role.is_plural() { of_several } else { of_one }
    }
}

/// Whether a fault of this kind stops its brokers without a clean shutdown. The controller then distrusts their logs.
pub(crate) fn stops_uncleanly(kind: FaultKind) -> bool {
    kind.kills_brokers() || kind.loses_data()
}

/// The nodes that a fault hits. A single fault has one of the first three. The others are roles in one partition at the
/// start of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Any one broker.
    Broker,
    /// The brokers, voters and clients in one rack.
    Rack,
    /// The active controller, and the broker whose process it shares.
    Controller,
    /// The first replica.
    Leader,
    /// The last replica, unless that is the leader.
    Follower,
    /// The second replica, which is the next to lead.
    NextLeader,
    /// All replicas but the leader.
    Followers,
    /// All replicas but the [`Role::Follower`].
    OtherReplicas,
    /// All replicas.
    Replicas,
    /// A rack besides the one that an earlier fault hit.
    OtherRack,
}

impl Role {
    /// Returns its part of a fault's name, and the subject of a sentence.
    fn wordings(self) -> (&'static str, &'static str) {
        match self {
            Role::Broker => ("broker", "a broker"),
            Role::OtherRack => ("other-rack", "another rack"),
            Role::Leader => ("leader", "a leader"),
            Role::Follower => ("follower", "a follower"),
            Role::NextLeader => ("next-leader", "the next leader"),
            Role::Followers => ("followers", "all followers"),
            Role::OtherReplicas => ("other-replicas", "the other replicas"),
            Role::Replicas => ("replicas", "all replicas"),
            Role::Rack => ("rack", "a rack"),
            Role::Controller => ("controller", "the active controller"),
        }
    }

    /// Returns its part of a fault's name, such as `followers`.
    pub fn name(self) -> &'static str {
        self.wordings().0
    }

    /// Returns the subject of a sentence, such as `a rack`.
    pub fn subject(self) -> &'static str {
        self.wordings().1
    }

    pub(super) fn is_plural(self) -> bool {
        matches!(self, Role::Followers | Role::OtherReplicas | Role::Replicas)
    }

    /// Returns the value of `fuzz.targets` that selects it.
    pub(crate) fn target(self) -> SearchTarget {
        match self {
            Role::Rack | Role::OtherRack => SearchTarget::Rack,
            Role::Controller => SearchTarget::Controller,
            _ => SearchTarget::Broker,
        }
    }

    /// Returns the role of the single fault with which this half of a pair is compared. It has as many nodes.
    pub(super) fn alone(self) -> Role {
        match self {
            Role::Leader | Role::Follower | Role::NextLeader => Role::Broker,
            Role::OtherReplicas => Role::Followers,
            Role::OtherRack => Role::Rack,
            other => other,
        }
    }

    /// Returns those of a partition's `replicas` that have the role; none if it is no role in a partition.
    pub(crate) fn among(self, replicas: &[i32]) -> &[i32] {
        let last = replicas.len() - 1;
        match self {
            Role::Leader => &replicas[..1],
            Role::Follower => &replicas[last.max(1)..],
            Role::NextLeader => &replicas[1..replicas.len().min(2)],
            Role::Followers => &replicas[1..],
            Role::OtherReplicas => &replicas[..last],
            Role::Replicas => replicas,
            Role::Broker | Role::Rack | Role::OtherRack | Role::Controller => &[],
        }
    }
}

/// One fault of a classic sequence. It is left out if no node has its role.
#[derive(Clone, Copy)]
pub(crate) struct ClassicStep {
    pub kind: Kind,
    pub role: Role,
    /// Whether it is as short as the second fault of a pair. It then also ends within the previous step, if there is room.
    pub is_short: bool,
    /// Whether a producer is on the side of the isolated brokers.
    pub has_producer: bool,
}

impl ClassicStep {
    const fn new(kind: Kind, role: Role) -> Self {
        ClassicStep {
            kind,
            role,
            is_short: false,
            has_producer: false,
        }
    }

    const fn short(mut self) -> Self {
        self.is_short = true;
        self
    }

    const fn with_producer(mut self) -> Self {
        self.has_producer = true;
        self
    }
}

/// The names and the steps of the sequences with which every search of a user's cluster begins.
#[rustfmt::skip]
pub(crate) const CLASSICS: [(&str, &[ClassicStep]); 9] = {
    use {ClassicStep as Step, Kind::*, Role::*};
    [
        ("no fault", &[]),
        ("kill the leader", &[Step::new(Crash, Leader)]),
        ("pause the leader", &[Step::new(Pause, Leader)]),
        ("isolate the leader", &[Step::new(Isolation, Leader)]),
        ("isolate the leader with a producer", &[Step::new(Isolation, Leader).with_producer()]),
        ("cut off the followers, then destroy the leader's disk",
            &[Step::new(Isolation, Followers), Step::new(DiskLoss, Leader).short()]),
        ("cut off one follower, then kill the other replicas",
            &[Step::new(Isolation, Follower), Step::new(Crash, OtherReplicas)]),
        ("lose a rack", &[Step::new(Crash, Rack)]),
        ("restart the replicas in turn", &[Step::new(RollingRestart, Replicas).short()]),
    ]
};
