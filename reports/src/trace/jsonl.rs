//! The JSON Lines format: one object per line, between a `begin` and an `end` object.

use std::io::{self, Write};

use isrlab_runner::VERSION;
use isrlab_sim::engine::SimTime;

use super::export::Exporter;
use super::json::JsonObject;
use super::line::Line;
use super::{TraceRequest, TraceSummary};

pub struct JsonLinesExporter<'a> {
    pub request: &'a TraceRequest,
    pub out: &'a mut dyn Write,
}

/// `event` is the number of the simulator event; `None` for the `begin` and `end` objects.
fn common_fields(at: SimTime, event: Option<u64>, kind: &str) -> JsonObject {
    JsonObject::new()
        .time("time_ms", at)
        .field("event", event)
        .field("kind", kind)
}

impl Exporter for JsonLinesExporter<'_> {
    fn begin(&mut self) -> io::Result<()> {
        let TraceRequest {
            scenario,
            spec,
            seed,
            window,
            ..
        } = self.request;
        let object = common_fields(window.from, None, "begin")
            .field("scenario", scenario)
            .field("profile", spec.profile.name)
            .field("seed", seed)
            .field("version", VERSION)
            .time("from_ms", window.from)
            .time("until_ms", window.until);
        writeln!(self.out, "{object}")
    }

    fn line(&mut self, line: &Line<'_>) -> io::Result<()> {
        writeln!(
            self.out,
            "{}",
            common_fields(line.at, Some(line.event), line.kind).extend(&line.fields)
        )
    }

    fn end(&mut self, summary: &TraceSummary) -> io::Result<()> {
        let object = common_fields(summary.until, None, "end")
            .field("lines", summary.lines)
            .field("left_out_lines", summary.omitted_lines)
            .field("events_in_window", summary.events)
            .field(
                "run",
                if summary.interrupted {
                    "interrupted"
                } else {
                    "complete"
                },
            );
        writeln!(self.out, "{object}")
    }
}
