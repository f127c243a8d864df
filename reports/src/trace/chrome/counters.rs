//! Counters of a partition: offsets, follower lag and ISR size.

use std::io;

use isrlab_sim::cluster::trace::{TraceEvent, virtual_ms};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::Offset;

use super::ChromeExporter;
use super::writer::Process;
use crate::trace::state::State;

impl ChromeExporter<'_> {
    /// Writes a partition's current counters at the start of the exported time range.
    pub(super) fn initial_counters(&mut self, partition: usize, state: &State) -> io::Result<()> {
        let (at, process) = (self.request.window.from, Process::Partition(partition));
        let current = &state.partitions[partition];
        let isr_size = current
            .replicas
            .iter()
            .filter(|replica| replica.in_isr_since.is_some())
            .count();
        self.writer
            .counter(process, "LEO", at, current.leader_leo())?;
        self.writer
            .counter(process, "HW", at, current.high_watermark)?;
        self.writer
            .counter(process, "ISR size", at, isr_size as i64)?;
        self.follower_counters(partition, at, current.leader_leo(), state)
    }

    /// Writes the counters that an event changes.
    pub(super) fn update_counters(
        &mut self,
        event: &TraceEvent<'_>,
        at: SimTime,
        state: &State,
    ) -> io::Result<()> {
        let mut counter = |partition, name: &str, value| {
            self.writer
                .counter(Process::Partition(partition), name, at, value)
        };
        match *event {
            TraceEvent::Appended {
                partition,
                broker,
                to,
                ..
            }
            | TraceEvent::Truncated {
                partition,
                broker,
                to,
                ..
            } => {
                let current = &state.partitions[partition];
                if broker != current.leader {
                    return counter(
                        partition,
                        &offset_lag_name(broker),
                        current.leader_leo() - to,
                    );
                }
                counter(partition, "LEO", to)?;
                self.follower_counters(partition, at, to, state)
            }
            TraceEvent::HighWatermark {
                partition,
                leads: true,
                to,
                ..
            } => counter(partition, "HW", to),
            TraceEvent::Elected {
                partition,
                leo,
                high_watermark,
                ..
            } => {
                counter(partition, "LEO", leo)?;
                counter(partition, "HW", high_watermark)
            }
            TraceEvent::FetchRead {
                ref fetch,
                partition,
                before,
                after,
                ..
            } => {
                // The lag grows between fetches. Two values at the same time show its peak and its drop.
                let mut caught_up = vec![before.last_caught_up, after.last_caught_up];
                caught_up.dedup();
                caught_up
                    .into_iter()
                    .filter_map(virtual_ms)
                    .try_for_each(|caught_up| {
                        counter(
                            partition,
                            &time_lag_name(fetch.follower),
                            at.as_millis() as i64 - caught_up,
                        )
                    })
            }
            TraceEvent::FollowerChecked {
                partition,
                follower,
                lag_ms: Some(lag),
                ..
            } => counter(partition, &time_lag_name(follower), lag),
            _ => Ok(()),
        }
    }

    /// Writes how many records each follower is behind.
    fn follower_counters(
        &mut self,
        partition: usize,
        at: SimTime,
        leader_leo: Offset,
        state: &State,
    ) -> io::Result<()> {
        let current = &state.partitions[partition];
        for follower in current
            .replicas
            .iter()
            .filter(|replica| replica.broker != current.leader)
        {
            let name = offset_lag_name(follower.broker);
            self.writer.counter(
                Process::Partition(partition),
                &name,
                at,
                leader_leo - follower.leo,
            )?;
        }
        Ok(())
    }
}

fn offset_lag_name(broker: i32) -> String {
    format!("broker {broker} behind (records)")
}

fn time_lag_name(broker: i32) -> String {
    format!("broker {broker} not caught up for (ms)")
}
