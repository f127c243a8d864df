//! Notices that the lines of a log were cut or wrapped at the width of a window.
//!
//! The widest lines of a whole log are one message. So the lines were cut if the widest ones break off in different
//! words, or if they lack the name of the logger with which other lines end. A few wider lines, such as a prompt or a
//! line that was added later, do not hide that. Below the largest widths, both signs are needed.

use std::collections::BTreeMap;

use super::pattern::Matches;

/// The widths of windows. A container runtime splits much longer lines, and marks their parts.
const WIDTHS: std::ops::Range<usize> = 60..1_000;
/// The number of letters by which the ends of two lines are compared.
const ENDING_LETTERS: usize = 8;
/// The starts of the names of Kafka's loggers, in its default layout.
const LOGGERS: [&str; 3] = [" (kafka.", " (org.apache.", " (state.change."];
/// The number of the largest widths for which one of the two signs is enough.
const LARGEST_WIDTHS: usize = 4;
/// A width counts only if it has this many lines that may be cut for each wider line.
const LINES_PER_WIDER: u64 = 5;

/// The lines of a file so far, by their width.
#[derive(Default)]
pub(crate) struct WidestLines {
    /// A width is a number of characters. Lines beyond [`WIDTHS`] share one entry.
    by_width: BTreeMap<usize, EqualLines>,
    /// Whether any line of the file ends with the name of a logger.
    has_loggers: bool,
}

/// The lines of one width.
#[derive(Default)]
struct EqualLines {
    count: u64,
    /// The number of those that do not end with a logger's name.
    open: u64,
    /// The number and the ending of the first open one that has a log level.
    first: Option<(u64, String)>,
    has_second: bool,
    has_other_ending: bool,
}

impl WidestLines {
    pub(crate) fn add(&mut self, number: u64, line: &str) {
        let is_closed = line.ends_with(')');
        if is_closed && !self.has_loggers {
            self.has_loggers = LOGGERS.iter().any(|logger| line.contains(logger));
        }

        let width = line.chars().count().min(WIDTHS.end);
        let lines = self.by_width.entry(width).or_default();
        lines.count += 1;
        if WIDTHS.contains(&width) && !is_closed {
            lines.add_open(number, line);
        }
    }

    /// Returns the number of the first line that was cut; `None` if the lines look whole.
    pub(crate) fn first_cut(&self) -> Option<u64> {
        let mut wider = 0;
        for (rank, lines) in self.by_width.values().rev().enumerate() {
            let is_cut = match rank < LARGEST_WIDTHS {
                true => lines.has_other_ending || (lines.has_second && self.has_loggers),
                false => lines.has_other_ending && self.has_loggers,
            };
            if is_cut && lines.open >= LINES_PER_WIDER * wider {
                return lines.first.as_ref().map(|(number, _)| *number);
            }
            wider += lines.count;
        }
        None
    }
}

impl EqualLines {
    fn add_open(&mut self, number: u64, line: &str) {
        self.open += 1;

        let letters = line.chars().rev().filter(|c| c.is_alphabetic());
        let ending = letters.take(ENDING_LETTERS);
        let is_same = |(_, first): &(u64, String)| first.chars().eq(ending.clone());
        let is_repeated = self.first.as_ref().is_some_and(is_same);
        let shows_nothing_new = self.has_other_ending || (is_repeated && self.has_second);
        if shows_nothing_new {
            return;
        }

        // A cut record of JSON is unreadable anyway.
        let is_plain_log_line = !line.contains("{\"") && Matches::of(line).level.is_some();
        if !is_plain_log_line {
            return;
        }

        match self.first {
            Some(_) => (self.has_second, self.has_other_ending) = (true, !is_repeated),
            None => self.first = Some((number, ending.collect())),
        }
    }
}
