//! Turns the results of a command into a [`Document`], which renders as terminal text ([`Document::text`]), HTML
//! ([`Document::page`]) or JSON ([`Document::json`]).
//!
//! A document has a title, [`Section`]s, an entry for each check, and a [`Headline`]. The terminal shows them in that
//! order, but the page starts with the verdict and the checks. A section is a list of *blocks*, such as paragraphs and tables.
//! A block can be limited to the terminal, to `--verbose`, or to the *page*, which is the HTML file.
//!
//! To add a section, write a function that returns its blocks and add it to the document's list of sections.
//! Empty blocks and sections are dropped.

pub mod html;
mod repetition;
mod runs;
mod shrink;
mod table;
mod text;
mod verdict;

use std::path::{Path, PathBuf};

use crate::wait::Account;
use isrlab_runner::{Outcome, quoted_path};
use maud::{Markup, html};
pub use runs::{ExternalRuns, replay, replay_command, search, sweep, thresholds, worst};
use serde_json::Value;
pub use shrink::shrink;
use table::Table;
pub use table::{TableBuilder, TableCell};
pub use text::{WIDTH, wrap, wrapped_lines};
use verdict::Entry;
pub use verdict::{Headline, Mark};

/// The results of one command, independent of the output format.
#[derive(Default)]
pub struct Document {
    /// The command: `replay`, `sweep`, `worst`, `fuzz`, `shrink`, `check`, `logs` or `reproduce`.
    kind: &'static str,
    /// The name of the scenario, or else the command.
    pub name: String,
    /// The scenario's title; may be empty.
    title: String,
    /// What ran, such as `kafka-4.4, 120 s of virtual time, seed 1`.
    scope: String,
    /// The sentences that sum up the tables of `check`, `logs` and `shrink`. They precede the sections.
    pub summary: Vec<String>,
    /// The most telling figure. The page shows it below the checks.
    figure: Option<Block>,
    /// The sections, in the order in which they are shown.
    pub sections: Vec<Section>,
    /// The sentences that limit what a pass means.
    caveats: Vec<String>,
    /// The checks that held, and then the others.
    checks: Vec<Entry>,
    /// `None` for `logs`, which judges nothing.
    pub verdict: Option<Headline>,
    /// The path of the page, if it was written.
    pub report: Option<PathBuf>,
    /// The notes on the input, such as an ignored setting. The terminal already has them on standard error.
    pub notes: Vec<String>,
    /// The JSON output.
    pub data: Value,
}

/// A titled part of a document.
pub struct Section {
    /// The anchor in HTML. A section without one is not on the page.
    pub id: &'static str,
    title: String,
    /// Whether terminal text shows the title. By default, the headers of a leading table replace it.
    has_title_in_text: bool,
    /// The content, from top to bottom.
    pub blocks: Vec<Block>,
}

impl Section {
    /// Creates a section from the blocks that are not empty.
    pub fn new(id: &'static str, title: &str, blocks: impl IntoIterator<Item = Block>) -> Self {
        let blocks: Vec<_> = blocks
            .into_iter()
            .filter(|block| !block.is_empty())
            .collect();
        Section {
            id,
            title: title.into(),
            has_title_in_text: !title.is_empty()
                && !matches!(blocks.first(), Some(Block::Table(_))),
            blocks,
        }
    }

    /// Creates a section that has no title, and is not on the page.
    pub fn terminal_only(blocks: impl IntoIterator<Item = Block>) -> Self {
        Self::new("", "", blocks)
    }

    fn is_on_page(&self) -> bool {
        !self.id.is_empty()
    }

    /// Shows the section on the page, and in the terminal only with `--verbose`.
    pub fn verbose(mut self) -> Self {
        if !self.blocks.is_empty() {
            self.blocks = vec![Block::Verbose(self.blocks)];
        }
        self
    }

    /// Shows the title in terminal text, even above a table.
    pub fn with_title_in_text(mut self) -> Self {
        self.has_title_in_text = true;
        self
    }

    /// Shows the title only on the page.
    pub fn without_title_in_text(mut self) -> Self {
        self.has_title_in_text = false;
        self
    }
}

/// Drops the sections that have no blocks.
pub fn non_empty(sections: impl IntoIterator<Item = Section>) -> Vec<Section> {
    sections
        .into_iter()
        .filter(|section| !section.blocks.is_empty())
        .collect()
}

/// One piece of a section. `text.rs` and `html.rs` render each variant.
pub enum Block {
    /// A paragraph, which the terminal indents.
    Text(String),
    /// A remark on the block above it.
    Note(String),
    /// A table from a [`TableBuilder`].
    Table(Table),
    /// A list.
    Items(Vec<Item>),
    /// Content with its own layout, as terminal text and as HTML. Either may be empty.
    Rendered(String, Markup),
    /// A title and its content. Collapsed in HTML, omitted from terminal text.
    Collapsed(String, Vec<Block>),
    /// Details. The page has them, and the terminal only with `--verbose`.
    Verbose(Vec<Block>),
    /// Details that the page collapses under this title. The terminal has them only with `--verbose`.
    Folded(&'static str, Box<Block>),
    /// A short substitute for details. Only the terminal has it, and not with `--verbose`.
    Brief(Box<Block>),
}

impl Block {
    /// Creates a [`Block::Text`].
    pub fn text(text: impl Into<String>) -> Self {
        Block::Text(text.into())
    }

    /// Creates a [`Block::Note`].
    pub fn note(text: impl Into<String>) -> Self {
        Block::Note(text.into())
    }

    /// Creates a [`Block::Items`].
    pub fn items(items: impl IntoIterator<Item = Item>) -> Self {
        Block::Items(items.into_iter().collect())
    }

    /// Wraps finished text, which the page omits.
    pub fn terminal_only(text: String) -> Self {
        Block::Rendered(text, Markup::default())
    }

    /// Wraps finished HTML, which the terminal omits.
    pub fn page_only(markup: Markup) -> Self {
        Block::Rendered(String::new(), markup)
    }

    /// Lists pairs of a name and a value.
    pub fn definitions(pairs: impl IntoIterator<Item = (impl Into<String>, String)>) -> Self {
        let pairs: Vec<(String, String)> = pairs
            .into_iter()
            .map(|(name, value)| (name.into(), value))
            .collect();

        let lines = pairs
            .iter()
            .map(|(name, value)| text::wrap(&format!("{name}: {value}"), 2, 4));
        let markup = html! {
            @if !pairs.is_empty() {
                dl.facts { @for (name, value) in &pairs { dt { (name) } dd { (html::inline(value)) } } }
            }
        };
        Block::Rendered(lines.collect(), markup)
    }

    /// Shows the spans of a wait, after a `title`.
    pub(crate) fn wait(title: &str, mut account: Account) -> Self {
        account.headline = format!("{title}: {}", account.headline);
        Block::Rendered(text::wait_text(&account, ""), html::wait(&account))
    }

    /// Shows a shell command or a file for the reader to copy. `label` may be empty.
    pub fn command(label: &str, command: &str) -> Self {
        let text = match label {
            "" => format!("  {command}\n"),
            _ => format!("  {label}\n    {command}\n"),
        };
        Block::Rendered(text, html::command_line(label, command))
    }

    /// Omits blocks from terminal text.
    pub fn on_page(blocks: impl IntoIterator<Item = Block>) -> Self {
        Block::page_only(html! { @for block in blocks { @if !block.is_empty() { (block) } } })
    }

    /// Creates a [`Block::Verbose`] from the blocks that are not empty.
    pub fn verbose(blocks: impl IntoIterator<Item = Block>) -> Self {
        Block::Verbose(
            blocks
                .into_iter()
                .filter(|block| !block.is_empty())
                .collect(),
        )
    }

    fn folded(title: &'static str, block: Block) -> Self {
        Block::Folded(title, Box::new(block))
    }

    /// Lays out a scenario's text. Its bullets and steps form lists, and each other paragraph becomes a `block`.
    fn prose(paragraphs: &[&str], block: fn(String) -> Block) -> Vec<Self> {
        use crate::prose::{ProseKind, parts};

        let parts = parts(paragraphs);
        let chunks =
            parts.chunk_by(|one, next| one.kind == next.kind && one.kind != ProseKind::Paragraph);
        let blocks = chunks.map(|chunk| {
            let entries = html! { @for entry in chunk { li { (html::inline(entry.content())) } } };
            let markup = match chunk {
                [first, ..] if first.kind == ProseKind::Bullet => html! { ul { (entries) } },
                [first, _, ..] => html! { ol start=[first.number()] { (entries) } },
                // A single step is no list.
                _ => return block(chunk[0].text.clone()),
            };
            let lines = chunk.iter().map(|entry| text::wrap(&entry.text, 0, 2));
            Block::Rendered(lines.collect(), markup)
        });
        blocks.collect()
    }

    /// Joins groups of blocks. The terminal has an empty line between two groups.
    fn paragraphs(groups: impl IntoIterator<Item = Vec<Block>>) -> Vec<Self> {
        let mut blocks = Vec::new();
        for mut group in groups {
            group.retain(|block| !block.is_empty());
            if !blocks.is_empty() && !group.is_empty() {
                blocks.push(Block::terminal_only("\n".into()));
            }
            blocks.extend(group);
        }
        blocks
    }

    /// Creates a [`Block::Brief`].
    pub fn brief(block: Block) -> Self {
        Block::Brief(Box::new(block))
    }

    /// Creates a [`Block::Collapsed`].
    pub fn collapsed(title: impl Into<String>, blocks: impl IntoIterator<Item = Block>) -> Self {
        Block::Collapsed(title.into(), blocks.into_iter().collect())
    }

    fn is_empty(&self) -> bool {
        match self {
            Block::Text(text) | Block::Note(text) => text.is_empty(),
            Block::Table(table) => table.row_count() == 0,
            Block::Items(items) => items.is_empty(),
            Block::Rendered(text, markup) => text.is_empty() && markup.0.is_empty(),
            Block::Collapsed(_, blocks) | Block::Verbose(blocks) => {
                blocks.iter().all(Block::is_empty)
            }
            Block::Brief(block) | Block::Folded(_, block) => block.is_empty(),
        }
    }
}

/// An entry of a list.
pub struct Item {
    mark: Mark,
    text: String,
    /// Further lines, which are shown below `text`.
    details: Vec<String>,
}

impl Item {
    /// Creates an entry. `details` are further lines below `text`.
    pub fn new(mark: Mark, text: String, details: Vec<String>) -> Self {
        Item {
            mark,
            text,
            details,
        }
    }
}

impl Document {
    /// Starts a document without checks. `kind` is the command, and `scope` says what it ran or read.
    pub fn new(kind: &'static str, name: String, scope: String) -> Self {
        Document {
            kind,
            name,
            scope,
            ..Document::default()
        }
    }

    /// Returns `data`, with the verdict, the summary, the notes and the terminal text.
    pub fn json(&self) -> Value {
        let mut data = self.data.clone();
        data["verdict"] = self.verdict.as_ref().map(Headline::to_string).into();
        data["summary"] = self.summary.clone().into();
        data["notes"] = self.notes.clone().into();
        data["text"] = self.text().into();
        data
    }

    /// Adds a problem that occurred after the document was built. `outcome` is the command's new outcome.
    pub fn add_problem(&mut self, clause: &str, outcome: Outcome) {
        self.checks.push(Entry::new(Mark::Inconclusive, clause));
        if self
            .verdict
            .as_ref()
            .is_some_and(|verdict| verdict.outcome != outcome)
        {
            self.verdict = Some(Headline::new(outcome, ""));
        }
    }

    /// Removes everything but the title, the checks that did not hold, and the verdict.
    pub fn keep_only_problems(&mut self) {
        self.sections.clear();
        self.caveats.clear();
        self.checks.retain(|entry| entry.mark != Mark::Ok);
    }
}

/// Returns the command that opens a scenario file in the playground.
pub fn play_command(scenario: &Path) -> String {
    format!("isrlab play {}", quoted_path(&scenario.to_string_lossy()))
}
