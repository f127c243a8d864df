//! What goes wrong with writes to the share coordinator.

use crate::cluster::spec::WriteFault;
use crate::engine::SimDuration;

/// What becomes of one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    Arrives,
    Lost,
    ResponseLost,
}

/// The faults that last at the same time.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteFaults {
    lasting: Vec<WriteFault>,
}

impl WriteFaults {
    /// One begins or ends.
    pub(crate) fn set(&mut self, fault: WriteFault, lasts: bool) {
        if lasts {
            self.lasting.push(fault);
        } else if let Some(at) = self.lasting.iter().position(|lasting| *lasting == fault) {
            self.lasting.remove(at);
        }
    }

    /// What becomes of a write that is sent now: one that fails has no answer to be lost.
    pub(crate) fn fate(&self) -> WriteOutcome {
        let has = |fault| self.lasting.contains(&fault);
        match (has(WriteFault::Fails), has(WriteFault::ResponseLost)) {
            (true, _) => WriteOutcome::Lost,
            (false, true) => WriteOutcome::ResponseLost,
            (false, false) => WriteOutcome::Arrives,
        }
    }

    /// How much longer it is under way.
    pub(crate) fn extra(&self) -> SimDuration {
        let late = self.lasting.iter().filter_map(|fault| match fault {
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
        assert_eq!((faults.fate(), faults.extra()), (WriteOutcome::Lost, SimDuration::from_millis(6)));
        faults.set(WriteFault::Fails, false);
        faults.set(late, false);
        assert_eq!((faults.fate(), faults.extra()), (WriteOutcome::ResponseLost, SimDuration::from_millis(3)));
        faults.set(WriteFault::ResponseLost, false);
        assert_eq!(faults.fate(), WriteOutcome::Arrives);
    }
}
