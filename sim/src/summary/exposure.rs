//! Which records met each fault. A run says nothing about a fault that no record met.
//!
//! A record *meets* a fault if it is offered or waits while the fault acts on something that it needs. So does a
//! record that a started reader has still to read. A *reader* is a consumer, a mirror or a share group.

use std::collections::BTreeSet;

use crate::engine::SimTime;
use crate::event::PartitionIndex;

/// The records that met the faults of a run. It is empty if the run has no fault.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exposure {
    /// One entry for each fault, in the order of the specification.
    pub faults: Vec<FaultExposure>,
    /// For each partition, whether a producer or a mirror offered a record to it.
    pub has_offers: Vec<bool>,
}

/// The records that met one fault, in any of its occurrences. Producers are those of applications, by their index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultExposure {
    /// When the fault first acted; `None` if it never did.
    pub began: Option<SimTime>,
    /// Whether a partition or a client needed what the fault acted on, even if it had no record at that time.
    pub was_needed: bool,
    /// The producers that needed what the fault acted on, even if they had no record at that time.
    pub needing_producers: BTreeSet<u32>,

    /// The producers whose records met the fault before they were acknowledged and committed.
    pub producers: BTreeSet<u32>,
    /// Whether a record met the fault on its way to a reader.
    pub met_reader: bool,
    /// Whether such a record was written during the run.
    pub met_reader_of_writes: bool,
    /// The partitions of all records that met the fault.
    pub partitions: BTreeSet<PartitionIndex>,
    /// The partitions whose stored records the fault destroyed or copied, or whose copying it disturbed.
    pub stored: BTreeSet<PartitionIndex>,
}

impl FaultExposure {
    /// Whether any record met the fault, or was destroyed or copied.
    pub fn takes_part(&self) -> bool {
        !(self.partitions.is_empty() && self.stored.is_empty())
    }
}
