//! The source task, which copies records from the source partition to the target's producer.
//!
//! The target can acknowledge records in any order. An offset is *committable* once all records up to it are
//! acknowledged. For example, the task sends 3, 4 and 5, and the target acknowledges 3 and 5. Then 3 is committable,
//! and both 4 and 5 stay *in flight*. A *flush* saves the committable offset in the *offset store*, and a restarted
//! task continues after that offset.

use std::collections::VecDeque;

use crate::Offset;

/// A record that the task has passed to its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct InFlightRecord {
    offset: Offset,
    is_acknowledged: bool,
}

/// A source task's progress on one partition. Offsets are the source's.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct SourceTask {
    /// The next offset to be polled.
    position: Offset,
    /// The records sent to the producer, from the first unacknowledged one on.
    in_flight: VecDeque<InFlightRecord>,
    /// The last offset up to which all records are acknowledged.
    committable: Option<Offset>,
}

impl SourceTask {
    /// Returns a task that starts after the offset in the offset store, or at `first` without one.
    pub fn start(stored: Option<Offset>, first: Offset) -> SourceTask {
        let position = stored.map_or(first, |offset| offset + 1);
        SourceTask {
            position,
            in_flight: VecDeque::new(),
            committable: stored,
        }
    }

    /// The next offset to be polled.
    pub fn position(&self) -> Offset {
        self.position
    }

    /// Returns the number of records that are unacknowledged, or follow an unacknowledged one.
    pub fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Returns the in-flight records in poll order, and whether each is acknowledged.
    pub fn in_flight_records(&self) -> impl Iterator<Item = (Offset, bool)> {
        self.in_flight
            .iter()
            .map(|record| (record.offset, record.is_acknowledged))
    }

    /// Returns the offset of the record at `index` of [`Self::in_flight_records`].
    ///
    /// # Panics
    /// If `index` is not below [`Self::in_flight`].
    pub fn in_flight_offset(&self, index: usize) -> Offset {
        self.in_flight[index].offset
    }

    /// Returns the last offset up to which all records are acknowledged. A flush stores it.
    pub fn committable(&self) -> Option<Offset> {
        self.committable
    }

    /// Sends polled `records` to the producer. Their offsets ascend and may have gaps. The consumer
    /// continues at `position`.
    pub fn polled(&mut self, records: impl IntoIterator<Item = Offset>, position: Offset) {
        let sent = records.into_iter().map(|offset| InFlightRecord {
            offset,
            is_acknowledged: false,
        });
        self.in_flight.extend(sent);
        self.position = position;
    }

    /// Handles the producer's callback for a source offset. Callbacks may come in any order. One
    /// for a record of an earlier task is ignored.
    pub fn acknowledged(&mut self, offset: Offset) {
        // Mark the oldest unacknowledged record with this offset. It is usually at the front.
        let index = self
            .in_flight
            .iter()
            .position(|record| record.offset == offset && !record.is_acknowledged);
        if let Some(index) = index {
            self.acknowledged_at(index);
        }
    }

    /// Handles the callback for the record at `index` of [`Self::in_flight_records`]. After a
    /// [`Self::reset`], several of them can have the same offset.
    ///
    /// # Panics
    /// If `index` is not below [`Self::in_flight`].
    pub fn acknowledged_at(&mut self, index: usize) {
        self.in_flight[index].is_acknowledged = true;
        self.advance_committable();
    }

    /// Drops the acknowledged records at the front, and makes the last of them committable.
    fn advance_committable(&mut self) {
        while let Some(&oldest) = self.in_flight.front()
            && oldest.is_acknowledged
        {
            self.committable = Some(oldest.offset);
            self.in_flight.pop_front();
        }
    }

    /// Moves the position to `first`, because the source no longer has the previous one.
    pub fn reset(&mut self, first: Offset) {
        self.position = first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committable_offset_stops_at_a_gap() {
        let mut task = SourceTask::start(None, 0);
        task.polled([0, 1, 3], 4);
        task.acknowledged(1);
        assert_eq!((task.committable(), task.in_flight()), (None, 3));
        task.acknowledged(0);
        assert_eq!((task.committable(), task.in_flight()), (Some(1), 1));
        task.acknowledged(3);
        task.acknowledged(3);
        assert_eq!(
            (task.committable(), task.in_flight(), task.position()),
            (Some(3), 0, 4)
        );
    }

    #[test]
    fn a_callback_does_not_count_for_an_older_record_with_the_same_offset() {
        let mut task = SourceTask::start(None, 0);
        task.polled([0], 1);
        task.reset(0);
        task.polled([0], 1);
        task.acknowledged_at(1);
        assert_eq!((task.committable(), task.in_flight()), (None, 2));
        task.acknowledged_at(0);
        assert_eq!((task.committable(), task.in_flight()), (Some(0), 0));
    }

    #[test]
    fn a_task_starts_after_the_stored_offset() {
        assert_eq!(SourceTask::start(Some(6), 2).position(), 7);
        assert_eq!(SourceTask::start(Some(6), 2).committable(), Some(6));
        assert_eq!(SourceTask::start(None, 2).position(), 2);
    }

    #[test]
    fn a_task_can_commit_its_acknowledged_prefix() {
        let mut task = SourceTask::start(None, 3);
        task.polled([3, 4, 5], 6);
        task.acknowledged(5);
        task.acknowledged(3);
        assert_eq!((task.position(), task.committable()), (6, Some(3)));
        assert!(task.in_flight_records().eq([(4, false), (5, true)]));
    }
}
