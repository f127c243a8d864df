//! What a replay, a sweep or a check found, as one [`Document`]: for terminals ([`Document::text`]),
//! for browsers ([`Document::page`]) and for programs ([`Document::json`]).
//!
//! To add a section, write a function that gives one and add it to the document's list.

mod check;
pub(crate) mod clients;
pub mod html;
pub mod human;
mod incidents;
mod logs;
mod replay;
mod sections;
mod sequence;
mod skipped;
mod snapshot;
mod sweep;
mod sweep_report;
pub(crate) mod text;
mod verdict;

pub(crate) use check::page as check_page;
pub use check::{CheckResults, CheckView, Detail};
pub use logs::{logs, logs_files};
pub(crate) use replay::grouped;
pub use replay::{replay, replay_brief, replay_page};
pub use sequence::Counterexample;
pub use snapshot::snapshot;
pub use sweep::{seeds_in_words, sweep, sweep_page};
pub use sweep_report::{Failure, MetricColumns, SweepReport};

use crate::figure::Figure;
use serde_json::Value;

pub struct Document {
    /// `replay`, `sweep` or `check`.
    pub kind: &'static str,
    pub name: String,
    /// What it is about; may be empty.
    pub title: String,
    /// How much ran.
    pub extent: String,
    pub verdict: Verdict,
    pub sections: Vec<Section>,
    /// The same for programs. Fields are only ever added.
    pub data: Value,
}

/// How something is to be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Good,
    /// Not as it should be in a cluster, but nobody expected otherwise.
    Alert,
    Bad,
    Unsure,
}

impl Mark {
    /// Its sign, its style, and its meaning for those who see neither.
    fn parts(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Mark::Good => ("✓", "good", "good"),
            Mark::Alert => ("!", "unsure", "attention"),
            Mark::Bad => ("✗", "bad", "failed"),
            Mark::Unsure => ("?", "unsure", "inconclusive"),
        }
    }
}

/// The answer.
pub struct Verdict {
    pub mark: Mark,
    pub headline: String,
    pub findings: Vec<String>,
}

pub struct Section {
    pub id: &'static str,
    pub title: String,
    pub place: Place,
    pub blocks: Vec<Block>,
}

/// Where a section is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Everywhere,
    Page,
    Terminal,
}

impl Section {
    /// Its title and content for a page.
    pub fn html(&self) -> String {
        let content = html::blocks(&self.blocks).into_string();
        format!("<h2>{}</h2>{content}", self.title)
    }

    /// A section; none without content.
    fn of(id: &'static str, title: &str, place: Place, blocks: Vec<Block>) -> Option<Section> {
        (!blocks.is_empty()).then(|| Section { id, title: title.to_owned(), place, blocks })
    }
}

pub enum Block {
    Text(String),
    /// Something to know about what stands above it.
    Note(String),
    Table(Table),
    Items(Vec<Item>),
    /// A statement, and where it holds or is violated.
    Property(String, Vec<(Mark, String)>),
    Command {
        label: String,
        command: String,
    },
    /// Pairs of a name and what it is.
    Facts(Vec<(String, String)>),
    /// Text as it stands.
    Source(String),
    Figure(Box<Figure>),
    /// The map of a sweep: its data.
    Map(Value),
    Counterexample(Box<Counterexample>),
    /// Folded on a page, and left out of a terminal.
    Fold(String, Vec<Block>),
}

/// An entry of a list with marks.
pub struct Item {
    pub mark: Mark,
    pub text: String,
    pub details: Vec<String>,
    /// Commands that show it again.
    pub commands: Vec<String>,
}

#[derive(Default)]
pub struct Table {
    /// What it shows, for those who do not see it.
    pub caption: String,
    pub heads: Vec<Head>,
    pub rows: Vec<Vec<Cell>>,
}

pub struct Head {
    pub title: String,
    pub help: String,
    pub is_number: bool,
}

impl Head {
    pub fn text(title: impl Into<String>) -> Self {
        Head { title: title.into(), help: String::new(), is_number: false }
    }

    pub fn number(title: impl Into<String>, help: impl Into<String>) -> Self {
        Head { title: title.into(), help: help.into(), is_number: true }
    }
}

#[derive(Clone, Default, PartialEq)]
pub struct Cell {
    pub text: String,
    /// A second line, on pages.
    pub small: String,
    /// What it sorts by, if not by its text.
    pub sort: Option<f64>,
    pub mark: Option<Mark>,
    /// Where it leads: `#id`, or `@` and a time of the timeline in milliseconds.
    pub link: String,
    /// What a button copies.
    pub copy: String,
}

impl Cell {
    pub fn text(text: impl Into<String>) -> Self {
        Cell { text: text.into(), ..Cell::default() }
    }

    pub fn number(value: Option<f64>, show: impl Fn(f64) -> String) -> Self {
        Cell { text: value.map_or_else(|| "–".to_owned(), show), sort: value, ..Cell::default() }
    }

    pub fn marked(self, mark: Mark) -> Self {
        Cell { mark: Some(mark), ..self }
    }
}

impl Table {
    /// Takes out the number columns that are 0 or empty in every row, and gives back the titles of
    /// those that are 0.
    fn take_zeros(&mut self) -> Vec<String> {
        let is_zero = |column: usize| {
            self.heads[column].is_number && self.rows.iter().all(|row| row[column].sort.unwrap_or(0.0) == 0.0)
        };
        let zeros: Vec<bool> = (0..self.heads.len()).map(is_zero).collect();
        let mut keep = zeros.iter();
        let has_value = |column: usize| self.rows.iter().any(|row| row[column].sort.is_some());
        let named = (0..self.heads.len()).filter(|&column| zeros[column] && has_value(column));
        let taken = named.map(|column| self.heads[column].title.clone()).collect();
        self.heads.retain(|_| !keep.next().expect("one for each column"));
        for row in &mut self.rows {
            let mut keep = zeros.iter();
            row.retain(|_| !keep.next().expect("one for each column"));
        }
        taken
    }
}

impl Document {
    /// For programs: `data`, with the verdict in words.
    pub fn json(&self) -> String {
        let mut data = self.data.clone();
        data["verdict"] = self.verdict.headline.as_str().into();
        data["findings"] = self.verdict.findings.clone().into();
        format!("{data:#}\n")
    }
}
