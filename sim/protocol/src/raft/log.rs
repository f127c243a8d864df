//! The metadata log of one replica. Its entries have no content, so it stores only where each epoch ends.

use serde::Serialize;

/// The end of a log, or of a prefix. Of two logs, the one with the greater end is more up to date.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct LogEnd {
    /// The epoch of the last entry; 0 for an empty log.
    pub epoch: u32,
    /// The number of entries.
    pub offset: u32,
}

/// The end of each epoch that has entries, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RaftLog(Vec<LogEnd>);

impl RaftLog {
    /// Returns the end of the whole log.
    pub fn end(&self) -> LogEnd {
        self.0.last().copied().unwrap_or_default()
    }

    /// Returns the end of the latest epoch that is not after `epoch`.
    pub(super) fn end_of_epoch(&self, epoch: u32) -> LogEnd {
        let mut ends = self.0.iter().rev().copied();
        ends.find(|end| end.epoch <= epoch).unwrap_or_default()
    }

    /// Whether a log that ends at `prefix` is a prefix of this log (`validateOffsetAndEpoch`).
    pub fn contains(&self, prefix: LogEnd) -> bool {
        let own = self.end_of_epoch(prefix.epoch);
        own.epoch == prefix.epoch && prefix.offset <= own.offset
    }

    /// Returns the end of the epoch that has the entry at `offset`; `None` if the log has no such entry.
    pub fn epoch_at(&self, offset: u32) -> Option<LogEnd> {
        let later = self.0.iter().rev().take_while(|end| end.offset > offset);
        later.last().copied()
    }

    /// Appends entries of one epoch, up to `end`.
    pub(super) fn extend_to(&mut self, end: LogEnd) {
        match self.0.last_mut() {
            Some(last) if last.epoch == end.epoch => *last = end,
            _ => self.0.push(end),
        }
    }

    /// Removes the entries that a leader lacks, whose log has an epoch that ends at `diverging` (`truncateToEndOffset`).
    pub(super) fn truncate(&mut self, diverging: LogEnd) {
        self.0.retain(|end| end.epoch <= diverging.epoch);
        if self.end().epoch == diverging.epoch && self.end().offset > diverging.offset {
            self.0.retain(|end| end.offset < diverging.offset);
            self.extend_to(diverging);
        }
    }
}
