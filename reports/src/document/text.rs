//! Renders a document as terminal text.

use std::borrow::Cow;

use itertools::Itertools;
use textwrap::core::display_width;
use textwrap::{Options, WordSplitter};

use super::table::Column;
use super::{Block, Document, INTRODUCTION, Section, Table};

/// The maximum line width. Only commands, names and paths may exceed it.
pub(super) const WIDTH: usize = 100;
/// A wide table is split rather than wrapped into columns narrower than this.
const WRAPPED_WIDTH_MIN: usize = 20;

impl Document {
    /// Renders the document for a terminal of 100 columns.
    pub fn text(&self) -> String {
        self.terminal_text(false)
    }

    /// Like [`text`](Self::text), with the details that `--verbose` adds.
    pub fn verbose_text(&self) -> String {
        self.terminal_text(true)
    }

    fn terminal_text(&self, is_verbose: bool) -> String {
        let verdict = &self.verdict;
        let mut out = wrap(&format!("{}: {}", self.name, self.scope), 0, 2);
        let (first, others): (Vec<_>, Vec<_>) =
            self.sections.iter().partition(|it| it.id == INTRODUCTION);
        out.extend(first.iter().map(|it| section(it, is_verbose)));
        out += "\n";
        out += &wrap(
            format!("{} {}", verdict.mark.symbol(), verdict.headline).trim_start(),
            0,
            2,
        );
        out.extend(verdict.remarks.iter().map(|remark| wrap(remark, 2, 2)));
        out.extend(others.iter().map(|it| section(it, is_verbose)));
        out
    }
}

fn section(section: &Section, is_verbose: bool) -> String {
    match blocks(&section.blocks, is_verbose) {
        text if text.is_empty() => text,
        text if section.has_title_in_text => format!("\n{}\n{text}", section.title),
        text => format!("\n{text}"),
    }
}

fn blocks(all: &[Block], is_verbose: bool) -> String {
    all.iter().map(|it| block(it, is_verbose)).join("")
}

fn block(content: &Block, is_verbose: bool) -> String {
    match content {
        Block::Text(text) => wrap(text, 2, 2),
        Block::Note(text) => wrap(text, 0, 0),
        Block::Table(content) => table(content),
        Block::Items(items) => {
            let mut out = String::new();
            for item in items {
                out += &wrap(
                    format!("{} {}", item.mark.symbol(), item.text).trim_start(),
                    2,
                    4,
                );
                out.extend(item.details.iter().map(|detail| wrap(detail, 6, 8)));
                out.extend(
                    item.command
                        .iter()
                        .map(|command| format!("        repeat it: {command}\n")),
                );
            }
            out
        }
        Block::Rendered(text, _) => text.clone(),
        Block::Verbose(details) if is_verbose => blocks(details, is_verbose),
        Block::Brief(substitute) if !is_verbose => block(substitute, is_verbose),
        Block::Collapsed(..) | Block::Verbose(_) | Block::Brief(_) => String::new(),
    }
}

/// Lays out a table within [`WIDTH`], with two spaces between columns.
///
/// Long headers and cells are wrapped. If that is not enough, the columns are split into several
/// tables that repeat the first column.
fn table(table: &Table) -> String {
    let layout = |width_max| {
        table
            .columns
            .iter()
            .map(|column| WrappedColumn::new(column, width_max))
            .collect_vec()
    };
    let unwrapped = layout(WIDTH);
    let width_max = (WRAPPED_WIDTH_MIN..=WIDTH)
        .rfind(|&width_max| fits(unwrapped.iter().map(|column| column.width.min(width_max))))
        .unwrap_or(WRAPPED_WIDTH_MIN);
    let columns = layout(width_max);
    let mut parts = vec![vec![&columns[0]]];
    for column in &columns[1..] {
        match parts.last_mut() {
            Some(part) if fits(part.iter().chain([&column]).map(|column| column.width)) => {
                part.push(column)
            }
            _ => parts.push(vec![&columns[0], column]),
        }
    }
    parts.iter().map(|part| side_by_side(part)).join("\n")
}

/// Returns whether the columns fit into [`WIDTH`], with two spaces between them.
fn fits(column_widths: impl Iterator<Item = usize>) -> bool {
    column_widths.map(|width| width + 2).sum::<usize>() <= WIDTH + 2
}

struct WrappedColumn {
    /// The lines of the header, of the rule below it, and of each cell.
    rows: Vec<Vec<String>>,
    width: usize,
    is_number: bool,
}

impl WrappedColumn {
    fn new(column: &Column, width_max: usize) -> Self {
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
            .map(|cell| lines(&cell.text))
            .collect_vec();
        let header_width =
            (widest(&rows)..WIDTH).find(|&width| header_lines(&column.title, width).count() <= 2);
        rows.insert(
            0,
            header_lines(&column.title, header_width.unwrap_or(WIDTH))
                .flat_map(|line| lines(&line))
                .collect(),
        );
        let width = widest(&rows);
        rows.insert(1, vec!["─".repeat(width)]);
        WrappedColumn {
            rows,
            width,
            is_number: column.is_number,
        }
    }
}

fn side_by_side(columns: &[&WrappedColumn]) -> String {
    let mut out = String::new();
    for row in 0..columns[0].rows.len() {
        let height = columns
            .iter()
            .map(|column| column.rows[row].len())
            .fold(1, usize::max);
        for line in 0..height {
            let mut padded = columns.iter().map(
                |WrappedColumn {
                     rows,
                     width,
                     is_number,
                 }| {
                    // Headers are aligned at the bottom.
                    let blank_lines_above = if row == 0 {
                        height - rows[row].len()
                    } else {
                        0
                    };
                    let text = line
                        .checked_sub(blank_lines_above)
                        .and_then(|line| rows[row].get(line))
                        .map_or("", String::as_str);
                    if *is_number {
                        format!("{text:>width$}")
                    } else {
                        format!("{text:<width$}")
                    }
                },
            );
            out += &format!("{}\n", padded.join("  ").trim_end());
        }
    }
    out
}

/// Breaks a header into lines of about the width of its cells, at spaces and within names like `UnderReplicated` or `isr_flaps`.
fn header_lines(title: &str, cell_width: usize) -> impl Iterator<Item = String> {
    let chars = title.chars().collect_vec();
    let words = chars.chunk_by(|last, next| {
        !(matches!(last, ' ' | '_') || last.is_lowercase() && next.is_uppercase())
    });
    words
        .map(String::from_iter)
        .collect_vec()
        .into_iter()
        .coalesce(move |line, word| {
            let fits =
                display_width(line.trim_end()) + display_width(word.trim_end()) < cell_width.max(8);
            if fits {
                Ok(line + &word)
            } else {
                Err((line, word))
            }
        })
}

/// Wraps a paragraph at [`WIDTH`]. The first line is indented by `indent` spaces, the others by `hanging_indent`.
pub(super) fn wrap(text: &str, indent: usize, hanging_indent: usize) -> String {
    let first = " ".repeat(indent);
    let others = " ".repeat(hanging_indent);
    let options = Options::new(WIDTH)
        .initial_indent(&first)
        .subsequent_indent(&others)
        .break_words(false);
    wrapped_lines(text, options).join("\n") + "\n"
}

/// Never breaks a line at a hyphen, or between a number and its unit.
pub(super) fn wrapped_lines(text: &str, options: Options<'_>) -> Vec<String> {
    const NO_BREAK_SPACE: &str = "\u{a0}";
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
    use super::super::{Cell, TableBuilder};
    use super::*;

    #[test]
    fn columns_line_up() {
        let mut builder = TableBuilder::new("", [("pre-4485", 6), ("é", 12)]);
        builder
            .text("criterion", |row| row.0)
            .number("UnderReplicated", |row| Cell::count(row.1));
        let wanted = "                Under\ncriterion  Replicated\n─────────  ──────────\npre-4485            6\n\
                      é                  12\n";
        assert_eq!(table(&builder.table), wanted);
    }

    #[test]
    fn wide_tables_are_wrapped_and_then_split() {
        let table = |numbers: usize| {
            let mut builder = TableBuilder::new("", [()]);
            builder
                .text("version", |_| "kafka-4.4")
                .text("cause", |_| "word ".repeat(40) + &"#".repeat(120));
            for index in 0..numbers {
                builder.number(&format!("n{index}"), |_| Cell::count(1_000_000));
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
