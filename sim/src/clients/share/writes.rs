//! Faults of writes to the share coordinator.
//!
//! A *write* sends the state of a share group's records from a partition's leader to the coordinator.
//! Several faults can overlap. This file combines them into one outcome and one delay.

use crate::engine::SimDuration;
use crate::spec::WriteFault;

/// The faults that are active at the same time.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteFaults {
    active: Vec<WriteFault>,
}

impl WriteFaults {
    /// Adds a fault to those in effect.
    pub(crate) fn start(&mut self, fault: WriteFault) {
        self.active.push(fault);
    }

    /// Ends one occurrence of a fault.
    pub(crate) fn end(&mut self, fault: WriteFault) {
        if let Some(index) = self.active.iter().position(|active| *active == fault) {
            self.active.remove(index);
        }
    }

    /// Returns the fault that fails a write that is sent now, if any. A lost write takes precedence
    /// over a lost response.
    pub(crate) fn failure(&self) -> Option<WriteFault> {
        [WriteFault::Fails, WriteFault::ResponseLost]
            .into_iter()
            .find(|fault| self.active.contains(fault))
    }

    /// Returns the extra latency of a write that is sent now.
    pub(crate) fn extra(&self) -> SimDuration {
        let extra = |fault: &WriteFault| match *fault {
            WriteFault::Late(extra) => extra,
            WriteFault::Fails | WriteFault::ResponseLost => SimDuration::ZERO,
        };
        self.active.iter().map(extra).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_add_up_and_end_one_by_one() {
        let mut faults = WriteFaults::default();
        let fails = WriteFault::Fails;
        let lost = WriteFault::ResponseLost;
        let late = WriteFault::Late(SimDuration::from_millis(3));
        for fault in [lost, late, late, fails] {
            faults.start(fault);
        }
        assert_eq!(
            (faults.failure(), faults.extra()),
            (Some(fails), SimDuration::from_millis(6))
        );
        faults.end(fails);
        faults.end(late);
        assert_eq!(
            (faults.failure(), faults.extra()),
            (Some(lost), SimDuration::from_millis(3))
        );
        faults.end(lost);
        assert_eq!(faults.failure(), None);
    }
}
