//! Notices that the lines of a log were cut or wrapped at the width of a window.
//!
//! The widest lines of a whole log are one message. So the lines were cut if the widest ones break off in different
//! words, or if they lack the name of the logger with which other lines end.

use super::pattern::Matches;

/// The widths of windows. A container runtime splits much longer lines, and marks their parts.
const WIDTHS: std::ops::Range<usize> = 60..1_000;
/// The number of letters by which the ends of two lines are compared.
const ENDING_LETTERS: usize = 8;
/// The starts of the names of Kafka's loggers, in its default layout.
const LOGGERS: [&str; 3] = [" (kafka.", " (org.apache.", " (state.change."];

/// The widest lines of a file so far.
#[derive(Default)]
pub(crate) struct WidestLines {
    width: usize,
    /// The number and the ending of the first of them that has a log level, and that may have been cut.
    first: Option<(u64, String)>,
    has_second: bool,
    has_other_ending: bool,
    /// Whether any line of the file ends with the name of a logger.
    has_loggers: bool,
}

impl WidestLines {
    pub(crate) fn add(&mut self, number: u64, line: &str) {
        let is_closed = line.ends_with(')');
        if is_closed && !self.has_loggers {
            self.has_loggers = LOGGERS.iter().any(|logger| line.contains(logger));
        }
        if line.len() > self.width {
            *self = WidestLines {
                width: line.len(),
                has_loggers: self.has_loggers,
                ..WidestLines::default()
            };
        }

        let may_be_cut = line.len() == self.width && WIDTHS.contains(&self.width) && !is_closed;
        // A cut record of JSON is unreadable anyway.
        let is_plain_log_line = || !line.contains("{\"") && Matches::of(line).level.is_some();
        if !may_be_cut || self.has_other_ending || !is_plain_log_line() {
            return;
        }
        let letters = line.chars().rev().filter(|c| c.is_alphabetic());
        let ending: String = letters.take(ENDING_LETTERS).collect();
        match &self.first {
            Some((_, first)) => (self.has_second, self.has_other_ending) = (true, *first != ending),
            None => self.first = Some((number, ending)),
        }
    }

    /// Returns the number of the first line that was cut; `None` if the lines look whole.
    pub(crate) fn first_cut(&self) -> Option<u64> {
        let is_cut = self.has_other_ending || (self.has_second && self.has_loggers);
        self.first.as_ref().filter(|_| is_cut).map(|first| first.0)
    }
}
