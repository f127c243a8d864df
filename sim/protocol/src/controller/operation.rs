//! The operations in which a controller changes leaders and ISRs. Events name them as the author of a change.

named_enum! {
    /// Why the controller changed a partition.
    pub enum ControllerOperation: "controller operation" {
        /// A broker is fenced, or has died.
        Fence = "fence",
        /// A broker has become live.
        Unfence = "unfence",
        /// A broker's process registers.
        Register = "register",
        /// A broker reports the log directory of a new disk.
        AssignDirectory = "assign-directory",
        /// A broker has asked for a controlled shutdown.
        Shutdown = "shutdown",
        /// A reassignment starts, advances or is cancelled.
        Reassign = "reassign",
        /// An operator or the periodic check moves the leadership to the first replica.
        PreferredElection = "preferred-election",
        /// An operator requests an unclean election.
        UncleanElection = "unclean-election",
        /// KRaft's periodic task elects unclean leaders.
        PeriodicUncleanElection = "periodic-unclean-election",
        /// An operator changes `min.insync.replicas`.
        MinIsrChange = "min-isr-change",
        /// Another controller has taken over.
        Failover = "failover",
    }
}
