//! The text format: a sequence diagram with one row per line and one column per actor.

use std::fmt::Display;
use std::io::{self, Write};

use isrlab_scenarios::printable::one_line;
use isrlab_sim::engine::SimTime;

use super::export::Exporter;
use super::kinds::KINDS;
use super::line::Line;
use super::names::{Actor, Names};
use super::{TraceRequest, TraceSummary};
use crate::human::plural;

/// The most actors that get a column each. With more, each row names its sender and receiver.
const COLUMNS_MAX: usize = 12;
const HEADING_CHARS_MAX: usize = 8;

pub struct TextExporter<'a> {
    request: &'a TraceRequest,
    out: &'a mut dyn Write,
    /// Empty if there are too many actors.
    columns: Vec<Actor>,
    headings: Vec<String>,
    /// In characters, like `kind_width`.
    column_width: usize,
    kind_width: usize,
}

impl<'a> TextExporter<'a> {
    pub fn new(request: &'a TraceRequest, names: &Names<'_>, out: &'a mut dyn Write) -> Self {
        let partitions = &request.filter.partitions;
        let is_relevant = |actor: &Actor| match actor {
            Actor::Broker(id) if !partitions.is_empty() => partitions
                .iter()
                .any(|&partition| names.replicas(partition).contains(id)),
            _ => true,
        };
        let mut columns: Vec<Actor> = names.actors().filter(is_relevant).collect();
        if columns.len() > COLUMNS_MAX {
            columns.clear();
        }
        let headings: Vec<String> = columns
            .iter()
            .map(|&actor| truncate(names.short(actor)))
            .collect();
        let column_width = headings
            .iter()
            .map(|heading| heading.chars().count() + 2)
            .fold(6, usize::max);
        let kind_width = KINDS.iter().map(|kind| kind.name.len()).fold(0, usize::max);
        TextExporter {
            request,
            out,
            columns,
            headings,
            column_width,
            kind_width,
        }
    }

    /// Draws the actors' columns. An arriving message is an arrow from its sender.
    fn diagram(&self, line: &Line<'_>) -> String {
        if self.columns.is_empty() {
            let receiver = line
                .receiver
                .map(|actor| format!("→ {}", line.names.long(actor)));
            return format!(
                "{:<20} {:<22}",
                line.names.long(line.actor),
                receiver.unwrap_or_default()
            );
        }
        let position = |actor| {
            Some(self.columns.iter().position(|&column| column == actor)? * self.column_width)
        };
        let mut cells = vec![' '; self.columns.len() * self.column_width];
        cells
            .iter_mut()
            .step_by(self.column_width)
            .for_each(|cell| *cell = '·');
        match (position(line.actor), line.receiver.and_then(position)) {
            (Some(from), Some(to)) if from != to => {
                cells[from.min(to)..from.max(to)].fill('─');
                (cells[from], cells[to]) = if from < to {
                    ('├', '▶')
                } else {
                    ('┤', '◀')
                };
            }
            (Some(from), _) => cells[from] = if line.sends { '○' } else { '●' },
            (None, _) => {}
        }
        String::from_iter(cells)
    }

    fn row(
        &mut self,
        time: &str,
        event: impl Display,
        diagram: &str,
        kind: &str,
        text: &str,
    ) -> io::Result<()> {
        writeln!(
            self.out,
            "{time:>15} {event:>8}  {diagram} {kind:<width$}  {text}",
            width = self.kind_width
        )
    }
}

/// Formats a time as seconds with nine decimals.
fn seconds(at: SimTime) -> String {
    format!("{}.{:09}", at.as_secs(), at.as_nanos() % 1_000_000_000)
}

fn truncate(heading: String) -> String {
    if heading.chars().count() <= HEADING_CHARS_MAX {
        return heading;
    }
    heading
        .chars()
        .take(HEADING_CHARS_MAX - 1)
        .chain(['…'])
        .collect()
}

impl Exporter for TextExporter<'_> {
    fn begin(&mut self) -> io::Result<()> {
        let TraceRequest {
            scenario,
            spec,
            seed,
            window,
            ..
        } = self.request;
        let (legend, headings) = if self.columns.is_empty() {
            (
                "actor, or sender → receiver of a message that arrives",
                format!("{:<43}", "actors"),
            )
        } else {
            let headings = self
                .headings
                .iter()
                .map(|heading| format!("{heading:<0$}", self.column_width));
            ("● acts, ○ sends, ├─▶ a message arrives", headings.collect())
        };
        let profile = spec.profile.name;
        writeln!(
            self.out,
            "{scenario} under {profile}, seed {seed}: from {} to {}",
            window.from, window.until
        )?;
        writeln!(self.out, "{legend}\n")?;
        self.row("time in s", "event", &headings, "kind", "description")
    }

    fn line(&mut self, line: &Line<'_>) -> io::Result<()> {
        // Names in a scenario may contain line breaks.
        let description = one_line(&line.description);
        self.row(
            &seconds(line.at),
            line.event,
            &self.diagram(line),
            line.kind,
            &description,
        )
    }

    fn end(&mut self, summary: &TraceSummary) -> io::Result<()> {
        let lines = |count: u64| plural(count as f64, "line", "lines");
        write!(
            self.out,
            "\n{} of {}",
            lines(summary.lines),
            plural(summary.events as f64, "event", "events")
        )?;
        if summary.omitted_lines > 0 {
            write!(self.out, "; {} omitted", lines(summary.omitted_lines))?;
        }
        if summary.interrupted {
            write!(self.out, "; the run was interrupted at {}", summary.until)?;
        }
        writeln!(self.out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_nine_decimals_and_long_headings_are_truncated() {
        assert_eq!(seconds(SimTime::from_nanos(20_030_000_001)), "20.030000001");
        assert_eq!(truncate("producer-of-orders".into()), "produce…");
        assert_eq!(truncate("p".into()), "p");
    }
}
