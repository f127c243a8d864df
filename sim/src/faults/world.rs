//! Everything that a fault can read or do in a cluster.

use super::Faults;
use crate::clients::{MirrorClients, MirrorTask, ShareGroup};
use crate::engine::{SimDuration, SimTime};
use crate::environment::Environment;
use crate::event::Observer;
use crate::hardware::network::MessageId;
use crate::spec::{ClusterSpec, FailoverCause, FaultSpec, Stop};
use crate::view::View;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::Disk;
use isrlab_protocol::node::{Broker, Context, ControllerNode};

/// Read access to the cluster at one moment.
pub(crate) struct State<'a> {
    pub now: SimTime,
    /// Whether the load has ended.
    pub is_settling: bool,
    pub spec: &'a ClusterSpec,
    pub view: View<'a>,
    pub controller: &'a ControllerNode,
}

/// The cluster as its faults see it. A `bool` result says whether the call had an effect.
pub(crate) trait World {
    fn state(&self) -> State<'_>;
    /// Lends the state of the faults, and the environment with the network and the machines.
    fn parts(&mut self) -> (&mut Faults, &mut Environment);
    fn observer(&mut self) -> &mut dyn Observer;

    // Most faults only call a handler of one node.
    fn broker<T>(
        &mut self,
        index: BrokerIndex,
        handler: impl FnOnce(&mut Broker, &mut Context<'_>) -> T,
    ) -> T;
    fn controller<T>(
        &mut self,
        handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
    ) -> T;
    fn mirror<T>(
        &mut self,
        task: usize,
        handler: impl FnOnce(&mut MirrorTask, &mut MirrorClients<'_>) -> T,
    ) -> T;
    fn share_group(&mut self, index: usize) -> &mut ShareGroup;

    /// Freezes a broker's process, until each fault that has paused it calls [`Self::resume`].
    fn pause(&mut self, fault: u32, broker: BrokerIndex);
    /// Ends one pause of a broker. If no other pause is active, the broker handles the events that were deferred.
    fn resume(&mut self, fault: u32, broker: BrokerIndex);
    /// Kills a broker's process. `disk` says which records survive.
    fn crash(
        &mut self,
        broker: BrokerIndex,
        how: Stop,
        disk: Disk<'_>,
        restart_after: Option<SimDuration>,
    ) -> bool;
    /// Gives a broker without a process an empty disk.
    fn replace_disk(&mut self, broker: BrokerIndex);
    /// Pauses or kills the active controller for this time.
    fn stop_controller(&mut self, cause: FailoverCause, length: SimDuration) -> bool;
    /// Starts the controller, unless a controller fault is still active or the quorum has no active controller.
    fn start_controller(&mut self);
    /// Keeps the controller's metadata from a broker.
    fn hold_metadata(&mut self, fault: u32, broker: BrokerIndex);
    /// Undoes [`Self::hold_metadata`], and delivers the metadata that the broker has missed.
    fn release_metadata(&mut self, fault: u32, broker: BrokerIndex);
    /// Gives a broker's metadata to the producers that have not sent anything yet.
    fn refresh_producers(&mut self, broker: BrokerIndex) -> bool;

    /// Applies the fault of a rack to its dedicated voters.
    fn apply_to_voters(&mut self, fault: &FaultSpec) -> bool;
    /// Lets the controller follow a change of a process or of the network.
    fn check_quorum(&mut self);
    /// Delivers the waiting messages between the controller's host and the brokers that now reach it.
    fn retry_controller(&mut self);

    /// Returns a message that a fault has held to the event loop.
    fn arrive(&mut self, message: MessageId);
    /// Follows up on a handler, as the event loop does. That can trigger other faults.
    fn propagate(&mut self);
    /// Measures the lags that may have changed.
    fn measure_lags(&mut self);
    /// Evaluates the invariants of the partitions that have changed.
    fn check_invariants(&mut self);
}
