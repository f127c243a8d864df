//! Turns the results of a command into a [`Document`], which renders as terminal text ([`Document::text`]), HTML
//! ([`Document::page`]) or JSON ([`Document::json`]).
//!
//! To add a section, write a function that returns its blocks and add it to the document's list of sections.
//! Empty blocks and sections are dropped.

mod check;
pub(crate) mod clients;
mod counterexample;
mod fuzz;
pub mod html;
mod load;
mod logs;
mod property_table;
mod replay;
mod sections;
mod shrink;
mod skipped;
mod sweep;
mod table;
mod text;

pub(crate) use check::page as check_page;
pub use check::{CheckResults, CheckView};
pub use counterexample::{Counterexample, Detail};
pub use fuzz::fuzz;
use isrlab_runner::VerdictKind;
pub use logs::{logs, logs_files};
pub use replay::{replay, replay_page, replay_with_summary};
pub use sections::play_command;
use serde_json::Value;
pub use shrink::shrink;
pub use sweep::{sweep, sweep_page};
use table::{Action, Cell, Table, TableBuilder};

use crate::figure::Figure;

/// The results of one command, independent of the output format.
pub struct Document {
    /// The command: `replay`, `sweep`, `fuzz`, `shrink`, `check` or `logs`.
    kind: &'static str,
    pub name: String,
    /// The scenario's title; may be empty.
    title: String,
    /// The size of the input or the run, such as `120 s of virtual time, seed 1`.
    scope: String,
    pub verdict: Verdict,
    pub sections: Vec<Section>,
    /// The JSON output. Programs read it, so fields may be added but never renamed or removed.
    pub data: Value,
}

/// The status symbol in front of a verdict, list item or table cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Ok,
    /// The cluster had a problem, but no check failed.
    Warning,
    Failed,
    Inconclusive,
    /// A fact that is not judged.
    Unmarked,
}

impl Status {
    fn symbol(self) -> &'static str {
        match self {
            Status::Ok => "✓",
            Status::Warning => "!",
            Status::Failed => "✗",
            Status::Inconclusive => "?",
            Status::Unmarked => "",
        }
    }
}

impl From<VerdictKind> for Status {
    fn from(kind: VerdictKind) -> Self {
        match kind {
            VerdictKind::Held => Status::Ok,
            VerdictKind::Violated => Status::Failed,
            VerdictKind::PremiseNeverMet | VerdictKind::Inconclusive => Status::Inconclusive,
        }
    }
}

/// The summary at the top of a document.
pub struct Verdict {
    pub status: Status,
    pub headline: String,
    /// Further sentences, shown below the headline.
    pub findings: Vec<String>,
}

/// A titled part of a document.
pub struct Section {
    /// The anchor in HTML.
    pub id: &'static str,
    title: String,
    in_html: bool,
    in_text: bool,
    /// By default, the headers of a leading table replace the title in terminal text.
    has_title_in_text: bool,
    blocks: Vec<Block>,
}

impl Section {
    fn new(id: &'static str, title: &str, blocks: impl IntoIterator<Item = Block>) -> Self {
        let blocks: Vec<_> = blocks
            .into_iter()
            .filter(|block| !block.is_empty())
            .collect();
        Section {
            id,
            title: title.into(),
            in_html: true,
            in_text: true,
            has_title_in_text: !title.is_empty()
                && !matches!(blocks.first(), Some(Block::Table(_) | Block::Properties(_))),
            blocks,
        }
    }

    fn with_title_in_text(self) -> Self {
        Section {
            has_title_in_text: true,
            ..self
        }
    }

    fn html_only(self) -> Self {
        Section {
            in_text: false,
            ..self
        }
    }

    fn text_only(self) -> Self {
        Section {
            in_html: false,
            ..self
        }
    }
}

fn non_empty(sections: impl IntoIterator<Item = Section>) -> Vec<Section> {
    sections
        .into_iter()
        .filter(|section| !section.blocks.is_empty())
        .collect()
}

enum Block {
    Text(String),
    /// A remark on the block above it.
    Note(String),
    Table(Table),
    Items(Vec<Item>),
    Properties(property_table::PropertyTable),
    /// A shell command for the reader to copy.
    Command {
        label: &'static str,
        command: String,
    },
    /// Pairs of a name and a value.
    Definitions(Vec<(String, String)>),
    Preformatted(String),
    Figure(Box<Figure>),
    /// The data of a sweep's interactive heat map, which `map.js` draws.
    HeatMap(Value),
    Counterexample(Box<Counterexample>),
    /// A title and its content. Collapsed in HTML, omitted from terminal text.
    Collapsed(String, Vec<Block>),
}

impl Block {
    fn text(text: impl Into<String>) -> Self {
        Block::Text(text.into())
    }

    fn note(text: impl Into<String>) -> Self {
        Block::Note(text.into())
    }

    fn items(items: impl IntoIterator<Item = Item>) -> Self {
        Block::Items(items.into_iter().collect())
    }

    fn definitions(pairs: impl IntoIterator<Item = (impl Into<String>, String)>) -> Self {
        Block::Definitions(
            pairs
                .into_iter()
                .map(|(name, value)| (name.into(), value))
                .collect(),
        )
    }

    fn collapsed(title: impl Into<String>, blocks: impl IntoIterator<Item = Block>) -> Self {
        Block::Collapsed(title.into(), blocks.into_iter().collect())
    }

    fn is_empty(&self) -> bool {
        match self {
            Block::Text(text) | Block::Note(text) => text.is_empty(),
            Block::Table(table) => table.row_count() == 0,
            Block::Items(items) => items.is_empty(),
            Block::Definitions(pairs) => pairs.is_empty(),
            Block::Collapsed(_, blocks) => blocks.iter().all(Block::is_empty),
            _ => false,
        }
    }
}

/// An entry of a list.
struct Item {
    status: Status,
    text: String,
    details: Vec<String>,
    /// Commands that reproduce it.
    commands: Vec<String>,
}

impl Item {
    fn new(status: Status, text: String, details: Vec<String>) -> Self {
        Item {
            status,
            text,
            details,
            commands: Vec::new(),
        }
    }
}

impl Document {
    /// Renders `data` as JSON, with the headline and findings of the verdict added.
    pub fn json(&self) -> String {
        let mut data = self.data.clone();
        data["verdict"] = self.verdict.headline.as_str().into();
        data["findings"] = self.verdict.findings.clone().into();
        format!("{data:#}\n")
    }
}
