//! The bound of the model: its size, and how often each fault may happen.

use super::log::VALUES_MAX;
use super::set::BROKERS_MAX;
use super::state::{METADATA_MAX, MIN_ISR_CHANGES_MAX};
use crate::parameter::{ParameterError, counted, in_range};

/// The bound of a search. Each field is the option of `isrlab check kip-966` with the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Limits {
    pub brokers: u32,
    /// Initial number of replicas.
    pub replicas: u32,
    /// Records that the producer writes, each once.
    pub records: u32,
    /// Initial value of `min.insync.replicas`.
    pub min_isr: u32,
    /// Initial size of the ISR.
    pub isr: u32,
    /// Stops of a broker that keep its log.
    pub stops: u32,
    /// Stops of a broker that lose its log.
    pub wipes: u32,
    /// Fencings of a broker that has not stopped.
    pub fencings: u32,
    /// Times a leader removes members from the ISR.
    pub shrinks: u32,
    pub reassignments: u32,
    /// Changes of `min.insync.replicas`. Only `as-released` has them.
    pub min_isr_changes: u32,
    /// The last member of the ISR never loses its log.
    pub spare_last: bool,
    /// Messages and metadata arrive, and followers catch up, before anything else happens.
    pub no_delays: bool,
}

impl Limits {
    /// Returns the faults that may happen, such as `1 stop, 1 lost log`.
    pub(super) fn faults(&self) -> String {
        counted(&[
            (self.stops, "stop"),
            (self.wipes, "lost log"),
            (self.fencings, "fencing"),
            (self.shrinks, "ISR shrink"),
            (self.reassignments, "reassignment"),
            (self.min_isr_changes, "min.insync.replicas change"),
        ])
    }

    /// `changes_per_fencing` is the most metadata records that one fenced broker can cause.
    pub(super) fn validate(self, changes_per_fencing: u32) -> Result<(), ParameterError> {
        let Self {
            brokers,
            replicas,
            isr,
            stops,
            wipes,
            fencings,
            shrinks,
            reassignments,
            min_isr_changes,
            ..
        } = self;
        in_range("replicas", replicas, 1..=BROKERS_MAX as u32)?;
        in_range("brokers", brokers, 1..=BROKERS_MAX as u32)?;
        in_range("records", self.records, 0..=VALUES_MAX.into())?;
        in_range("stops", stops, 0..=9)?;
        in_range("wipes", wipes, 0..=9)?;
        in_range("fencings", fencings, 0..=9)?;
        in_range("shrinks", shrinks, 0..=9)?;
        in_range("reassignments", reassignments, 0..=9)?;
        in_range(
            "min-isr-changes",
            min_isr_changes,
            0..=MIN_ISR_CHANGES_MAX as u32,
        )?;
        let upper_bounds = [
            ("replicas", replicas, "brokers", brokers),
            ("isr", isr, "replicas", replicas),
            ("min-isr", self.min_isr, "isr", isr),
        ];
        for (name, value, other, max) in upper_bounds {
            if !(1..=max).contains(&value) {
                return Err(ParameterError::AboveOther {
                    name,
                    value,
                    other,
                    max,
                });
            }
        }
        let changes = 1
            + (replicas - isr)
            + changes_per_fencing * (stops + wipes + fencings)
            + brokers * shrinks
            + (brokers + 2) * reassignments
            + min_isr_changes;
        if changes > METADATA_MAX as u32 {
            return Err(ParameterError::TooManyChanges {
                changes,
                max: METADATA_MAX as u32,
            });
        }
        Ok(())
    }
}

impl std::fmt::Display for Limits {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            brokers,
            replicas,
            records,
            min_isr,
            isr,
            ..
        } = self;
        write!(
            f,
            "{}, min.insync.replicas {min_isr}, {isr} in the ISR",
            counted(&[
                (*brokers, "broker"),
                (*replicas, "replica"),
                (*records, "record")
            ])
        )?;
        let faults = self.faults();
        if faults.is_empty() {
            f.write_str(", no faults")
        } else {
            write!(f, ", {faults}")
        }?;
        if self.no_delays {
            f.write_str(", no delays")?;
        }
        f.write_str(if self.spare_last {
            ", the last ISR member keeps its log"
        } else {
            ""
        })
    }
}
