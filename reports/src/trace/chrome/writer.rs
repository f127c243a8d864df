//! Writes single events of the Trace Event Format, and numbers their processes and threads.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::Range;

use isrlab_sim::engine::SimTime;

use crate::trace::json::{JsonObject, decimal};
use crate::trace::names::{Actor, Names};

/// A group of tracks in the viewer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Process {
    /// Holds the cluster-wide partition index.
    Partition(usize),
    Actor(Actor),
}

impl Process {
    pub fn track(self, thread: impl Into<String>) -> Track {
        Track {
            process: self,
            thread: thread.into(),
        }
    }
}

/// A row in the viewer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Track {
    process: Process,
    thread: String,
}

/// Numbers processes and threads from 1 in one sequence, because viewers merge a process and a thread with the
/// same number.
pub struct EventWriter<'a> {
    pub out: &'a mut dyn Write,
    names: &'a Names<'a>,
    window_start: SimTime,
    pids: BTreeMap<Process, usize>,
    tids: BTreeMap<Track, usize>,
    /// Written before the next event: a newline at first, then a comma and a newline.
    separator: &'static str,
}

impl<'a> EventWriter<'a> {
    pub fn new(out: &'a mut dyn Write, names: &'a Names<'a>, window_start: SimTime) -> Self {
        EventWriter {
            out,
            names,
            window_start,
            pids: BTreeMap::new(),
            tids: BTreeMap::new(),
            separator: "\n",
        }
    }

    pub fn counter(
        &mut self,
        process: Process,
        name: &str,
        at: SimTime,
        value: i64,
    ) -> io::Result<()> {
        self.event(
            "C",
            at,
            &process.track("counters"),
            name,
            &args(JsonObject::new().field("value", value)),
        )
    }

    /// Writes a span. Its times are written in microseconds.
    /// Spans of one track must be disjoint or nested.
    pub fn span(
        &mut self,
        track: &Track,
        name: &str,
        time: Range<SimTime>,
        arguments: JsonObject,
    ) -> io::Result<()> {
        let start = time.start.max(self.window_start);
        let fields = JsonObject::new().raw("dur", decimal((time.end - start).as_nanos(), 3));
        self.event("X", start, track, name, &fields.raw("args", arguments))
    }

    /// Writes an event. `phase` is the format's event type: `X` span, `C` counter, `i` instant, `b`
    /// and `e` begin and end of an asynchronous span. A time before the window moves to its start.
    pub fn event(
        &mut self,
        phase: &str,
        at: SimTime,
        track: &Track,
        name: &str,
        fields: &JsonObject,
    ) -> io::Result<()> {
        if !self.tids.contains_key(track) {
            self.declare(track)?;
        }
        self.write(phase, at.max(self.window_start), track, name, fields)
    }

    /// Numbers a new track, and writes its name as metadata.
    fn declare(&mut self, track: &Track) -> io::Result<()> {
        let next_id = self.pids.len() + self.tids.len() + 1;
        let is_new_process = *self.pids.entry(track.process).or_insert(next_id) == next_id;
        self.tids
            .insert(track.clone(), next_id + usize::from(is_new_process));
        let (name, sort_index) = match track.process {
            Process::Partition(partition) => {
                (format!("partition {}", self.names.partitions[partition]), 0)
            }
            Process::Actor(actor) => {
                let sort_index = match actor {
                    Actor::Producer(_) => 1,
                    Actor::Broker(_) => 2,
                    Actor::Mirror(_) | Actor::ShareGroup(_) => 3,
                    Actor::Faults => 4,
                };
                (self.names.long(actor), sort_index)
            }
        };
        let mut metadata =
            |name, arguments| self.write("M", SimTime::ZERO, track, name, &args(arguments));
        if is_new_process {
            metadata("process_name", JsonObject::new().field("name", name))?;
            metadata(
                "process_sort_index",
                JsonObject::new().field("sort_index", sort_index),
            )?;
        }
        metadata(
            "thread_name",
            JsonObject::new().field("name", &track.thread),
        )
    }

    fn write(
        &mut self,
        phase: &str,
        at: SimTime,
        track: &Track,
        name: &str,
        fields: &JsonObject,
    ) -> io::Result<()> {
        let event = JsonObject::new()
            .field("ph", phase)
            .raw("ts", decimal(at.as_nanos(), 3))
            .field("pid", self.pids[&track.process])
            .field("tid", self.tids[track])
            .field("name", name)
            .extend(fields);
        write!(
            self.out,
            "{}{event}",
            std::mem::replace(&mut self.separator, ",\n")
        )
    }
}

fn args(arguments: JsonObject) -> JsonObject {
    JsonObject::new().raw("args", arguments)
}
