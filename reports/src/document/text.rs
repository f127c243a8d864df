//! Renders a document as terminal text.
//!
//! Paragraphs and tables are wrapped at a fixed [`WIDTH`], so the text is the same in every terminal.

use std::borrow::Cow;

use itertools::{Itertools, chain};
use textwrap::core::display_width;
use textwrap::{Options, WordSplitter};

use super::table::Column;
use super::{Block, Document, Entry, Item, Section, Table, TableCell};
use crate::explanation::Label;
use crate::wait::Account;

/// The maximum line width. Only commands, names and paths may exceed it.
pub const WIDTH: usize = 100;
/// A wide table is split rather than wrapped into columns narrower than this.
const WRAPPED_WIDTH_MIN: usize = 20;
/// A column of notes moves below the rows rather than let columns become narrower than this.
const NOTES_WIDTH_MIN: usize = 32;
/// The space between two columns of a table.
const GAP: &str = "  ";
/// A column becomes wider than its cells if its header would otherwise need more lines than this.
const HEADER_LINES_MAX: usize = 2;
/// A header may use about this width even above narrower cells, so that short words share a line.
const HEADER_WIDTH_MIN: usize = 8;
/// The column at which the text of a labelled line starts.
const LINE_INDENT: usize = 12;
/// The index of the header in [`WrappedColumn::rows`].
const HEADER_ROW: usize = 0;

/// Selects either the [`Block::Brief`] or the [`Block::Verbose`] blocks.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Verbosity {
    Brief,
    Verbose,
}

impl Document {
    /// Renders the document for a terminal of 100 columns.
    pub fn text(&self) -> String {
        self.terminal_text(Verbosity::Brief)
    }

    /// Like [`text`](Self::text), with the details that `--verbose` adds.
    pub fn verbose_text(&self) -> String {
        self.terminal_text(Verbosity::Verbose)
    }

    fn terminal_text(&self, verbosity: Verbosity) -> String {
        let mut out = match self.title.as_str() {
            "" => wrap(&format!("{}: {}", self.name, self.scope), 0, 2),
            title => wrap(title, 0, 2) + &wrap(&self.scope, 0, 2),
        };

        let paragraph = |lines: String| {
            if lines.is_empty() {
                lines
            } else {
                format!("\n{lines}")
            }
        };
        let sentences = |all: &[String]| all.iter().map(|sentence| wrap(sentence, 0, 0)).join("");
        out += &paragraph(sentences(&self.summary));
        for section in &self.sections {
            out += &section_text(section, verbosity);
        }
        out += &paragraph(sentences(&self.caveats));
        out += &paragraph(
            self.checks
                .iter()
                .map(|entry| entry_text(entry, verbosity))
                .collect(),
        );

        if let Some(verdict) = &self.verdict {
            let mut line = verdict.to_string();
            if let Some(path) = &self.report {
                // A path is never wrapped, and stays with its label.
                let report = format!("Report: {}", path.display());
                let fits = display_width(&line) + display_width(&report) < WIDTH;
                line = wrap(&line, 0, 0).trim_end().to_owned();
                line += &format!("{}{report}\n", if fits { ' ' } else { '\n' });
            } else {
                line = wrap(&line, 0, 0);
            }
            out += &paragraph(line);
        }
        out
    }
}

/// Renders a check and its labelled lines. A command is not wrapped, so that the reader can copy it.
fn entry_text(entry: &Entry, verbosity: Verbosity) -> String {
    let mut out = wrap(&entry.mark.before(&entry.text), 0, 2);
    for (label, text) in &entry.lines {
        if label.is_detail() && matches!(verbosity, Verbosity::Brief) {
            continue;
        }

        let indent = " ".repeat(LINE_INDENT);
        let start = format!("    {:1$}", label.name(), LINE_INDENT - 4);
        let options = Options::new(WIDTH)
            .initial_indent(&start)
            .subsequent_indent(&indent)
            .break_words(false);
        out += &match label {
            Label::Spans(index) => wait_text(&entry.waits[*index], &start),
            Label::Repeat => format!("{start}{text}\n"),
            _ => wrapped_lines(text, options).join("\n") + "\n",
        };
    }
    out
}

/// Renders a wait after the `start` of its first line. The lengths of its spans are aligned.
pub(super) fn wait_text(account: &Account, start: &str) -> String {
    let indent = " ".repeat(start.len());
    let lines = |text: &str, first: &str, rest: &str| {
        let options = Options::new(WIDTH)
            .initial_indent(first)
            .subsequent_indent(rest)
            .break_words(false);
        wrapped_lines(text, options).join("\n") + "\n"
    };

    // Without a label, the spans need their own indent.
    let margin = if start.is_empty() { "  " } else { &indent };
    let width = account
        .spans
        .iter()
        .map(|(length, _)| length.chars().count())
        .max()
        .unwrap_or(0);
    let mut out = lines(&format!("{}:", account.headline), start, &indent);
    for (length, clause) in &account.spans {
        out += &lines(
            clause,
            &format!("{margin}{length:>width$}  "),
            &format!("{margin}{:width$}  ", ""),
        );
    }
    if !account.blame.is_empty() {
        out += &lines(&account.blame, margin, margin);
    }
    out
}

/// Renders a section after an empty line. A section without visible blocks takes no space.
fn section_text(section: &Section, verbosity: Verbosity) -> String {
    match blocks_text(&section.blocks, verbosity) {
        text if text.is_empty() => text,
        text if section.has_title_in_text => format!("\n{}\n{text}", section.title),
        text => format!("\n{text}"),
    }
}

fn blocks_text(blocks: &[Block], verbosity: Verbosity) -> String {
    blocks
        .iter()
        .map(|block| block_text(block, verbosity))
        .join("")
}

fn block_text(block: &Block, verbosity: Verbosity) -> String {
    match block {
        Block::Text(text) => wrap(text, 2, 2),
        Block::Note(text) => wrap(text, 0, 0),
        Block::Table(content) => table(content),
        Block::Items(items) => items.iter().map(item_text).collect(),
        Block::Rendered(text, _) => text.clone(),
        Block::Verbose(details) if verbosity == Verbosity::Verbose => {
            blocks_text(details, verbosity)
        }
        Block::Folded(_, details) if verbosity == Verbosity::Verbose => {
            block_text(details, verbosity)
        }
        Block::Brief(substitute) if verbosity == Verbosity::Brief => {
            block_text(substitute, verbosity)
        }
        Block::Collapsed(..) | Block::Folded(..) | Block::Verbose(_) | Block::Brief(_) => {
            String::new()
        }
    }
}

fn item_text(item: &Item) -> String {
    let mut out = wrap(&item.mark.before(&item.text), 2, 4);
    out.extend(item.details.iter().map(|detail| wrap(detail, 6, 8)));
    out
}

/// Lays out a table within [`WIDTH`], with two spaces between columns.
///
/// Long headers and cells are wrapped. If that is not enough, the columns are split into several
/// tables that repeat the names of the rows.
fn table(table: &Table) -> String {
    let is_cramped = || wrapped_columns(&table.columns).1 < NOTES_WIDTH_MIN;
    let (columns, notes) = match table.columns.split_last() {
        Some((notes, others)) if table.has_notes && is_cramped() => (others, &notes.cells[..]),
        _ => (&table.columns[..], &[][..]),
    };
    let (columns, _) = wrapped_columns(columns);

    // Each part is a table of its own, and repeats the columns that name the rows. A grid can have several.
    let names = columns.iter().take_while(|column| !column.is_number);
    let name_count = if table.numbers_heading.is_empty() {
        1
    } else {
        names.count()
    };
    let (row_names, others) = columns.split_at(name_count);
    let mut parts = vec![row_names.iter().collect_vec()];
    for column in others {
        match parts.last_mut() {
            Some(part) if fits(part.iter().chain([&column]).map(|column| column.width)) => {
                part.push(column)
            }
            _ => parts.push(row_names.iter().chain([column]).collect()),
        }
    }
    let texts = parts
        .iter()
        .zip(chain!([notes], std::iter::repeat(&[][..])))
        .map(|(part, notes)| heading(&table.numbers_heading, part) + &side_by_side(part, notes));
    texts.collect_vec().join("\n")
}

/// Wraps columns so that they fit into [`WIDTH`], if that is possible. Also returns the limit on their widths.
fn wrapped_columns(columns: &[Column]) -> (Vec<WrappedColumn>, usize) {
    let layout = |width_max| {
        columns
            .iter()
            .map(|column| WrappedColumn::new(column, width_max))
            .collect_vec()
    };

    // Find the highest limit on a column's width with which the table fits. Only the widest columns are then wrapped.
    let unwrapped = layout(WIDTH);
    let widths = |width_max: usize| {
        let columns = unwrapped.iter().zip(columns);
        columns.map(move |(wrapped, column)| wrapped.width.min(width_max.max(longest_word(column))))
    };
    let width_max = (WRAPPED_WIDTH_MIN..=WIDTH)
        .rfind(|&width_max| fits(widths(width_max)))
        .unwrap_or(WRAPPED_WIDTH_MIN);
    (layout(width_max), width_max)
}

/// Returns the line with a `title` above the first column of numbers; nothing if the title is empty.
fn heading(title: &str, columns: &[&WrappedColumn]) -> String {
    if title.is_empty() {
        return String::new();
    }
    let names = columns.iter().take_while(|column| !column.is_number);
    let indent: usize = names.map(|column| column.width + GAP.len()).sum();
    let indent = indent.min(WIDTH.saturating_sub(display_width(title)));
    wrap(title, indent, indent)
}

/// Returns whether the columns fit into [`WIDTH`], with two spaces between them.
fn fits(column_widths: impl Iterator<Item = usize>) -> bool {
    // The last column needs no gap after it.
    column_widths.map(|width| width + GAP.len()).sum::<usize>() <= WIDTH + GAP.len()
}

/// Returns the width below which a column would split a name, such as that of a profile. Longer words are split.
fn longest_word(column: &Column) -> usize {
    const NAME_WIDTH_MAX: usize = 40;
    let texts = column
        .cells
        .iter()
        .map(|cell| &cell.text)
        .chain([&column.title]);
    let words = texts.flat_map(|text| text.split(' '));
    let widths = words
        .map(display_width)
        .filter(|&width| width <= NAME_WIDTH_MAX);
    widths.max().unwrap_or(0)
}

/// A column whose texts are broken into lines.
struct WrappedColumn {
    /// The lines of the header, of the rule below it, and of each cell.
    rows: Vec<Vec<String>>,
    /// The width of the longest line.
    width: usize,
    is_number: bool,
}

impl WrappedColumn {
    fn new(column: &Column, width_max: usize) -> Self {
        let width_max = width_max.max(longest_word(column));
        let lines = |text: &str| wrapped_lines(text, Options::new(width_max));
        let widest = |rows: &[Vec<String>]| {
            rows.iter()
                .flatten()
                .map(|line| display_width(line))
                .max()
                .unwrap_or(0)
        };

        let mut rows = column
            .cells
            .iter()
            .map(|cell| lines(&cell.marked_text()))
            .collect_vec();

        let header_width = (widest(&rows)..WIDTH)
            .find(|&width| header_lines(&column.title, width).count() <= HEADER_LINES_MAX)
            .unwrap_or(WIDTH);
        let header = header_lines(&column.title, header_width).flat_map(|line| lines(&line));
        rows.insert(HEADER_ROW, header.collect());

        let width = widest(&rows);
        rows.insert(HEADER_ROW + 1, vec!["─".repeat(width)]);
        WrappedColumn {
            rows,
            width,
            is_number: column.is_number,
        }
    }

    /// Returns one line of a row that is `height` lines high, padded to the column's width.
    fn padded_line(&self, row: usize, line: usize, height: usize) -> String {
        let lines = &self.rows[row];
        // Headers are aligned at the bottom, and cells at the top.
        let blank_lines_above = if row == HEADER_ROW {
            height - lines.len()
        } else {
            0
        };
        let text = line
            .checked_sub(blank_lines_above)
            .and_then(|index| lines.get(index))
            .map_or("", String::as_str);

        let width = self.width;
        if self.is_number {
            format!("{text:>width$}")
        } else {
            format!("{text:<width$}")
        }
    }
}

/// Joins columns into a table. Each row is as high as its highest cell, and its note follows it.
fn side_by_side(columns: &[&WrappedColumn], notes: &[TableCell]) -> String {
    let mut out = String::new();
    for row in 0..columns[0].rows.len() {
        let height = columns
            .iter()
            .map(|column| column.rows[row].len())
            .fold(1, usize::max);
        for line in 0..height {
            let mut padded = columns
                .iter()
                .map(|column| column.padded_line(row, line, height));
            out += &format!("{}\n", padded.join(GAP).trim_end());
        }
        // The header and its rule have none.
        let note = row
            .checked_sub(HEADER_ROW + 2)
            .and_then(|row| notes.get(row));
        if let Some(note) = note.filter(|note| !note.text.is_empty()) {
            out += &wrap(&format!("why  {}", note.text), 4, 9);
        }
    }
    out
}

/// Breaks a header into lines of about the width of its cells.
///
/// A line can end at a space, and within names like `UnderReplicated` or `isr_flaps`.
fn header_lines(title: &str, cell_width: usize) -> impl Iterator<Item = String> {
    let chars = title.chars().collect_vec();
    let words = chars.chunk_by(|last, next| {
        let ends_word = matches!(last, ' ' | '_') || (last.is_lowercase() && next.is_uppercase());
        !ends_word
    });

    let limit = cell_width.max(HEADER_WIDTH_MIN);
    let mut lines: Vec<String> = Vec::new();
    for word in words.map(String::from_iter) {
        match lines.last_mut() {
            Some(line)
                if display_width(line.trim_end()) + display_width(word.trim_end()) < limit =>
            {
                line.push_str(&word)
            }
            _ => lines.push(word),
        }
    }
    lines.into_iter()
}

/// Wraps a paragraph at [`WIDTH`]. The first line is indented by `indent` spaces, the others by `hanging_indent`.
pub fn wrap(text: &str, indent: usize, hanging_indent: usize) -> String {
    let first = " ".repeat(indent);
    let others = " ".repeat(hanging_indent);
    let options = Options::new(WIDTH)
        .initial_indent(&first)
        .subsequent_indent(&others)
        .break_words(false);
    wrapped_lines(text, options).join("\n") + "\n"
}

/// Wraps `text` into lines. It never breaks a line at a hyphen, or between a number and its unit.
pub fn wrapped_lines(text: &str, options: Options<'_>) -> Vec<String> {
    const NO_BREAK_SPACE: &str = "\u{a0}";

    // Tie each unit to the word before it. `coalesce` merges two neighbours if the closure returns `Ok`.
    let words = text.split(' ').map(Cow::from).coalesce(|word, next| {
        match next.trim_end_matches([',', '.', ';', ')', ':']) {
            "%" | "µs" | "ms" | "s" | "min" | "h" => Ok(word + NO_BREAK_SPACE + next),
            _ => Err((word, next)),
        }
    });
    let text = words.collect_vec().join(" ");

    let lines = textwrap::wrap(&text, options.word_splitter(WordSplitter::NoHyphenation));
    lines
        .iter()
        .map(|line| line.replace(NO_BREAK_SPACE, " "))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::{TableBuilder, TableCell};
    use super::*;

    #[test]
    fn columns_line_up() {
        let mut builder = TableBuilder::new("", [("pre-4485", 6), ("é", 12)]);
        builder
            .text("criterion", |&(name, _)| name)
            .number("UnderReplicated", |&(_, count)| TableCell::count(count));
        let wanted = "                Under\ncriterion  Replicated\n─────────  ──────────\npre-4485            6\n\
                      é                  12\n";
        assert_eq!(table(&builder.table), wanted);
    }

    #[test]
    fn a_name_is_never_split() {
        let name = "kafka-4.4+kafka-19996-fix";
        let mut builder = TableBuilder::new("", [()]);
        builder.text("profile", |_| name);
        for index in 0..7 {
            builder.number(&format!("n{index}"), |_| TableCell::count(1_000_000));
        }
        assert!(table(&builder.table).contains(name));
    }

    #[test]
    fn wide_tables_are_wrapped_and_then_split() {
        let table = |numbers: usize| {
            let mut builder = TableBuilder::new("", [()]);
            builder
                .text("version", |_| "kafka-4.4")
                .text("cause", |_| "word ".repeat(40) + &"#".repeat(120));
            for index in 0..numbers {
                builder.number(&format!("n{index}"), |_| TableCell::count(1_000_000));
            }
            table(&builder.table)
        };
        for (numbers, parts) in [(2, 1), (20, 3)] {
            let text = table(numbers);
            assert!(
                text.lines().all(|line| display_width(line) <= WIDTH),
                "{text}"
            );
            let counts =
                ["kafka-4.4", "word", "#", "1,000,000"].map(|part| text.matches(part).count());
            assert_eq!(counts, [parts, 40, 120, numbers], "{text}");
        }
    }

    #[test]
    fn long_lines_are_broken_but_not_between_a_number_and_its_unit() {
        let long = format!("{} 20 ms.", "x".repeat(92));
        assert_eq!(
            wrap(&long, 2, 4),
            format!("  {}\n    20 ms.\n", "x".repeat(92))
        );
        assert_eq!(wrap("short", 0, 0), "short\n");
    }
}
