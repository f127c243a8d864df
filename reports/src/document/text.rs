//! A document in a terminal.

use super::{Block, Document, Item, Mark, Place, Section, Table};

/// Lines are no wider, except for commands, names and paths.
const WIDTH: usize = 100;
/// A table that is too wide is split rather than wrapped into columns narrower than this.
const WRAPPED_WIDTH_MIN: usize = 20;

impl Document {
    pub fn text(&self) -> String {
        let mut out = wrap(&format!("{}: {}", self.name, self.extent), "  ");
        out += "\n";
        out += &wrap(&format!("{} {}", self.verdict.mark.parts().0, self.verdict.headline), "  ");
        for finding in &self.verdict.findings {
            out += &wrap(&format!("  {finding}"), "    ");
        }
        for section in self.sections.iter().filter(|section| section.place != Place::Page) {
            write_section(section, &mut out);
        }
        out
    }
}

fn write_section(section: &Section, out: &mut String) {
    *out += "\n";
    // A table says what it is.
    if !section.title.is_empty() && !matches!(section.blocks[0], Block::Table(_)) {
        *out += &format!("{}\n", section.title);
    }
    for block in &section.blocks {
        match block {
            Block::Text(text) => *out += &wrap(&format!("  {text}"), "  "),
            Block::Note(text) => *out += &wrap(text, ""),
            Block::Table(table) => *out += &columns(table),
            Block::Items(items) => items.iter().for_each(|item| write_item(item, out)),
            Block::Property(statement, results) => write_property(statement, results, out),
            Block::Command { label, command } => {
                *out += &if label.is_empty() {
                    format!("  {command}\n")
                } else {
                    format!("  {label}\n    {command}\n")
                };
            }
            Block::Facts(facts) => {
                facts.iter().for_each(|(name, value)| *out += &wrap(&format!("  {name}: {value}"), "    "));
            }
            Block::Source(text) => text.lines().for_each(|line| *out += &format!("  {line}\n")),
            Block::Figure(_) | Block::Map(_) | Block::Counterexample(_) | Block::Fold(..) => {}
        }
    }
}

/// Writes as many results on a line as fit.
fn write_property(statement: &str, results: &[(Mark, String)], out: &mut String) {
    *out += &wrap(&format!("  {statement}"), "  ");
    let mut lines: Vec<String> = Vec::new();
    for (mark, text) in results {
        let result = format!("    {} {text}", mark.parts().0);
        match lines.last_mut() {
            Some(line) if width(line) + width(&result) <= WIDTH => *line += &result,
            _ => lines.push(result),
        }
    }
    lines.iter().for_each(|line| *out += &wrap(line, "      "));
}

fn write_item(item: &Item, out: &mut String) {
    *out += &wrap(&format!("  {} {}", item.mark.parts().0, item.text), "    ");
    for detail in &item.details {
        *out += &wrap(&format!("      {detail}"), "        ");
    }
    for command in &item.commands {
        *out += &format!("        repeat it: {command}\n");
    }
}

/// Lays out a table within [`WIDTH`]: columns two blanks apart, texts to the left, numbers to the right.
///
/// Long heads and cells are wrapped. If that is not enough, the columns are split into several
/// tables that repeat the first column.
fn columns(table: &Table) -> String {
    let layout =
        |width_max| (0..table.heads.len()).map(|at| Column::of(table, at, width_max)).collect::<Vec<_>>();
    let fits =
        |widths: &mut dyn Iterator<Item = usize>| widths.map(|width| width + 2).sum::<usize>() <= WIDTH + 2;
    let natural = layout(WIDTH);
    let width_max = (WRAPPED_WIDTH_MIN..=WIDTH)
        .rfind(|&most| fits(&mut natural.iter().map(|column| column.width.min(most))))
        .unwrap_or(WRAPPED_WIDTH_MIN);
    let columns = layout(width_max);
    let Some((first, others)) = columns.split_first() else { return String::new() };
    let mut parts = vec![vec![first]];
    for column in others {
        match parts.last_mut() {
            Some(part) if fits(&mut part.iter().chain([&column]).map(|column| column.width)) => {
                part.push(column)
            }
            _ => parts.push(vec![first, column]),
        }
    }
    parts.iter().map(|part| side_by_side(part)).collect::<Vec<_>>().join("\n")
}

/// A column of a table, broken into lines.
struct Column {
    /// The lines of the head, of the rule below it, and of each cell.
    rows: Vec<Vec<String>>,
    width: usize,
    is_number: bool,
}

impl Column {
    /// Wraps at `width_max` characters, within a word only if the word is longer.
    fn of(table: &Table, at: usize, width_max: usize) -> Self {
        let lines = |text: &str| -> Vec<String> {
            let wrapped = wrap_at(text, "", width_max);
            let lines = wrapped.lines().map(|line| line.chars().collect::<Vec<char>>());
            lines.flat_map(|line| line.chunks(width_max).map(String::from_iter).collect::<Vec<_>>()).collect()
        };
        let widest = |rows: &[Vec<String>]| rows.iter().flatten().map(|line| width(line)).max().unwrap_or(0);
        let mut rows: Vec<Vec<String>> = table.rows.iter().map(|row| lines(&row[at].text)).collect();
        let head = lines_of_head(&table.heads[at].title, widest(&rows));
        rows.insert(0, head.iter().flat_map(|line| lines(line)).collect());
        let width = widest(&rows);
        rows.insert(1, vec!["─".repeat(width)]);
        Column { rows, width, is_number: table.heads[at].is_number }
    }
}

fn side_by_side(columns: &[&Column]) -> String {
    let mut out = String::new();
    for row in 0..columns[0].rows.len() {
        let height = columns.iter().map(|column| column.rows[row].len()).fold(1, usize::max);
        for line in 0..height {
            let padded = columns.iter().map(|Column { rows, width, is_number }| {
                // Short heads stand at the bottom.
                let above = if row == 0 { height - rows[row].len() } else { 0 };
                let text =
                    line.checked_sub(above).and_then(|line| rows[row].get(line)).map_or("", String::as_str);
                if *is_number { format!("{text:>width$}") } else { format!("{text:<width$}") }
            });
            out += &format!("{}\n", padded.collect::<Vec<_>>().join("  ").trim_end());
        }
    }
    out
}

/// A head in lines that are little wider than the column needs: broken at blanks and within names
/// like `UnderReplicated`.
fn lines_of_head(title: &str, wanted: usize) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in title.split(' ') {
        let mut part = String::new();
        for c in word.chars() {
            if c.is_uppercase() && part.ends_with(char::is_lowercase) {
                words.push(std::mem::take(&mut part));
            }
            part.push(c);
        }
        words.push(part + " ");
    }
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if width(line.trim_end()) + width(word.trim_end()) < wanted.max(8) => *line += &word,
            _ => lines.push(word),
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

fn width(text: &str) -> usize {
    text.chars().count()
}

/// Breaks a text into lines: the first keeps its indent, the others get `indent`. A number stays
/// with its unit.
pub fn wrap(text: &str, indent: &str) -> String {
    wrap_at(text, indent, WIDTH)
}

fn wrap_at(text: &str, indent: &str, width_max: usize) -> String {
    let words = text.trim_start();
    let mut out = String::new();
    let mut line = text[..text.len() - words.len()].to_owned();
    let mut has_word = false;
    let mut words = words.split(' ').peekable();
    while let Some(word) = words.next() {
        let mut word = word.to_owned();
        let is_unit = |next: &&str| {
            matches!(next.trim_end_matches([',', '.', ';', ')', ':']), "%" | "µs" | "ms" | "s" | "min" | "h")
        };
        while let Some(unit) = words.next_if(is_unit) {
            word = format!("{word} {unit}");
        }
        if has_word && width(&line) + 1 + width(&word) > width_max {
            out += &format!("{line}\n");
            line = indent.to_owned();
        } else if has_word {
            line.push(' ');
        }
        line += &word;
        has_word = true;
    }
    out + &line + "\n"
}

#[cfg(test)]
mod tests {
    use super::super::{Cell, Head};
    use super::*;

    #[test]
    fn columns_line_up() {
        let row =
            |name: &str, count: f64| vec![Cell::text(name), Cell::number(Some(count), |n| n.to_string())];
        let heads = vec![Head::text("criterion"), Head::number("UnderReplicated", "")];
        let table = Table { heads, rows: vec![row("pre-4485", 6.0), row("é", 12.0)], ..Table::default() };
        let wanted = "                Under\ncriterion  Replicated\n─────────  ──────────\npre-4485            6\n\
                      é                  12\n";
        assert_eq!(columns(&table), wanted);
    }

    #[test]
    fn wide_tables_are_wrapped_and_then_split() {
        let table = |numbers: usize| {
            let mut heads = vec![Head::text("version"), Head::text("cause")];
            heads.extend((0..numbers).map(|at| Head::number(format!("n{at}"), "")));
            let mut row = vec![Cell::text("kafka-4.4"), Cell::text("word ".repeat(40) + &"#".repeat(120))];
            row.extend((0..numbers).map(|_| Cell::text("1,000,000")));
            columns(&Table { heads, rows: vec![row], ..Table::default() })
        };
        for (numbers, parts) in [(2, 1), (20, 3)] {
            let text = table(numbers);
            assert!(text.lines().all(|line| width(line) <= WIDTH), "{text}");
            let counts = ["kafka-4.4", "word", "#", "1,000,000"].map(|part| text.matches(part).count());
            assert_eq!(counts, [parts, 40, 120, numbers], "{text}");
        }
    }

    #[test]
    fn long_lines_are_broken_but_not_between_a_number_and_its_unit() {
        let long = format!("  {} 20 ms.", "x".repeat(92));
        assert_eq!(wrap(&long, "    "), format!("  {}\n    20 ms.\n", "x".repeat(92)));
        assert_eq!(wrap("short", ""), "short\n");
    }

    #[test]
    fn columns_of_zeros_are_taken_out() {
        let row = |a: f64, b: Option<f64>| {
            vec![Cell::text("x"), Cell::number(Some(a), human), Cell::number(b, human)]
        };
        fn human(value: f64) -> String {
            value.to_string()
        }
        let heads = vec![Head::text("x"), Head::number("a", ""), Head::number("b", "")];
        let mut table = Table { heads, rows: vec![row(1.0, None), row(0.0, Some(0.0))], ..Table::default() };
        assert_eq!(table.take_zeros(), ["b"]);
        assert_eq!((table.heads.len(), table.rows[1].len()), (2, 2));
    }
}
