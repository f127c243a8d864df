//! Faults of writes to the share coordinator.

use crate::cluster::spec::WriteFault;
use crate::engine::SimDuration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    Arrives,
    Lost,
    ResponseLost,
}

/// The faults that are active at the same time.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteFaults {
    active: Vec<WriteFault>,
}

impl WriteFaults {
    /// Starts or ends a fault.
    pub fn set(&mut self, fault: WriteFault, is_active: bool) {
        if is_active {
            self.active.push(fault);
        } else if let Some(at) = self.active.iter().position(|active| *active == fault) {
            self.active.remove(at);
        }
    }

    /// Returns the outcome of a write that is sent now. A lost write takes precedence over a lost
    /// response.
    pub fn outcome(&self) -> WriteOutcome {
        let has = |fault| self.active.contains(&fault);
        match (has(WriteFault::Fails), has(WriteFault::ResponseLost)) {
            (true, _) => WriteOutcome::Lost,
            (false, true) => WriteOutcome::ResponseLost,
            (false, false) => WriteOutcome::Arrives,
        }
    }

    /// Returns the extra latency of a write that is sent now.
    pub fn extra(&self) -> SimDuration {
        let late = self.active.iter().filter_map(|fault| match fault {
            WriteFault::Late(extra) => Some(*extra),
            _ => None,
        });
        late.fold(SimDuration::ZERO, |all, extra| all + extra)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_add_up_and_end_one_by_one() {
        let mut faults = WriteFaults::default();
        let late = WriteFault::Late(SimDuration::from_millis(3));
        for fault in [WriteFault::ResponseLost, late, late, WriteFault::Fails] {
            faults.set(fault, true);
        }
        assert_eq!(
            (faults.outcome(), faults.extra()),
            (WriteOutcome::Lost, SimDuration::from_millis(6))
        );
        faults.set(WriteFault::Fails, false);
        faults.set(late, false);
        assert_eq!(
            (faults.outcome(), faults.extra()),
            (WriteOutcome::ResponseLost, SimDuration::from_millis(3))
        );
        faults.set(WriteFault::ResponseLost, false);
        assert_eq!(faults.outcome(), WriteOutcome::Arrives);
    }
}
