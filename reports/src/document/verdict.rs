//! The end of a result: an [`Entry`] for each check, and then the [`Headline`].
//!
//! ```text
//! ✓ 23 guarantees of Kafka held (5 others were not tested)
//! ✗ no outage lasts longer than 15 s (mine.toml:8)
//!     got     19.14 s
//!
//! Failed: 1 expectation. Report: isrlab-out/mine/report.html
//! ```

use std::fmt;

use isrlab_runner::Outcome;

use crate::explanation::Label;
use crate::human::counted;
use crate::wait::Account;

/// The status symbol in front of an entry, a list item or a table cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// `✓`: the check held.
    Ok,
    /// `!`: the user may want to act, but the exit code is 0.
    Warning,
    /// `✗`: the check failed.
    Failed,
    /// `?`: the check is undecided.
    Inconclusive,
    /// A fact that is not judged.
    Unmarked,
}

impl Mark {
    /// Returns the character that stands for the mark; it is empty for [`Mark::Unmarked`].
    pub fn symbol(self) -> &'static str {
        match self {
            Mark::Ok => "✓",
            Mark::Warning => "!",
            Mark::Failed => "✗",
            Mark::Inconclusive => "?",
            Mark::Unmarked => "",
        }
    }

    /// Puts the symbol, if there is one, in front of `text`.
    pub(super) fn before(self, text: &str) -> String {
        format!("{} {text}", self.symbol()).trim().to_owned()
    }
}

impl From<Outcome> for Mark {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::NotApplicable | Outcome::Passed => Mark::Ok,
            Outcome::Tolerated | Outcome::Skipped => Mark::Warning,
            Outcome::Incomplete | Outcome::NothingRan => Mark::Inconclusive,
            Outcome::Failed | Outcome::Bug => Mark::Failed,
        }
    }
}

/// The result of one check, or of several that share a cause.
pub(super) struct Entry {
    pub mark: Mark,
    /// A clause without a full stop.
    pub text: String,
    /// The lines below `text`. Those with the same label keep their order.
    pub lines: Vec<(Label, String)>,
    /// The waits of the lines with [`Label::Spans`].
    pub waits: Vec<Account>,
    /// Replaces the line `repeat` on the page, which must not depend on the name of its folder.
    pub command_on_page: Option<String>,
}

impl Entry {
    pub(super) fn new(mark: Mark, text: impl Into<String>) -> Self {
        Entry {
            mark,
            text: text.into(),
            lines: Vec::new(),
            waits: Vec::new(),
            command_on_page: None,
        }
    }

    pub(super) fn add_wait(&mut self, account: Account) {
        self.add(
            Label::Spans(self.waits.len()),
            account.sentences().join(" "),
        );
        self.waits.push(account);
    }

    /// Adds a line at the place of its label, unless it is empty or the entry already has it.
    pub(super) fn add(&mut self, label: Label, text: impl Into<String>) {
        let line = (label, text.into());
        if !line.1.is_empty() && !self.lines.contains(&line) {
            let index = self.lines.partition_point(|(other, _)| *other <= label);
            self.lines.insert(index, line);
        }
    }
}

/// The result of a command in one line, such as `Failed: 1 expectation.` Its first word follows from the exit code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Headline {
    /// The worst outcome of the command's checks.
    pub outcome: Outcome,
    /// Whether the command expected nothing, so that it cannot pass.
    pub(super) is_exploration: bool,
    /// The number of warnings. Only a pass shows it.
    pub warnings: usize,
    /// What failed, or what a pass showed, as a clause; may be empty.
    pub reason: String,
    /// Sentences that follow the reason; may be empty.
    pub remarks: Vec<String>,
}

impl Headline {
    /// Creates a verdict without warnings. `reason` may be empty.
    pub fn new(outcome: Outcome, reason: impl Into<String>) -> Self {
        let reason = match outcome {
            Outcome::Bug => "this is a bug in isrlab, so do not trust these results".to_owned(),
            Outcome::NothingRan => "nothing ran".to_owned(),
            _ => reason.into(),
        };
        Headline {
            outcome,
            is_exploration: false,
            warnings: 0,
            reason,
            remarks: Vec::new(),
        }
    }

    /// Returns `Passed`, `Done`, `Failed` or `Incomplete`.
    pub fn word(&self) -> &'static str {
        match self.outcome.into() {
            Mark::Failed => "Failed",
            Mark::Inconclusive => "Incomplete",
            _ if self.is_exploration => "Done",
            _ => "Passed",
        }
    }

    /// Returns the mark that has the colour of [`word`](Self::word). An expected violation is no warning.
    pub fn mark(&self) -> Mark {
        match self.outcome.into() {
            Mark::Ok | Mark::Warning if self.warnings > 0 => Mark::Warning,
            Mark::Ok | Mark::Warning if self.is_exploration => Mark::Unmarked,
            Mark::Warning => Mark::Ok,
            mark => mark,
        }
    }
}

impl fmt::Display for Headline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())?;
        let has_warnings = self.mark() == Mark::Warning && !self.is_exploration;
        if has_warnings {
            write!(f, ", with {}", counted(self.warnings, "warning"))?;
        }

        // After a colon, the reason would read as the text of the warning.
        match self.reason.as_str() {
            "" => f.write_str("."),
            reason if has_warnings => write!(f, ". {}.", crate::human::capitalized(reason)),
            reason => write!(f, ": {reason}."),
        }?;
        self.remarks
            .iter()
            .try_for_each(|remark| write!(f, " {remark}"))
    }
}
