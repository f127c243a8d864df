//! A document in a terminal.

use super::{Block, Document, Item, Mark, Place, Section, Table};

/// Lines are no wider, except for commands, names and paths.
const WIDTH: usize = 100;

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

/// The columns of a table two blanks apart, texts to the left, numbers to the right. A long head
/// is broken into lines.
fn columns(table: &Table) -> String {
    let cell = |row: usize, column: usize| table.rows[row][column].text.as_str();
    let widest = |column: usize| (0..table.rows.len()).map(|row| width(cell(row, column))).max().unwrap_or(0);
    let heads: Vec<Vec<String>> = table
        .heads
        .iter()
        .enumerate()
        .map(|(column, head)| lines_of_head(&head.title, widest(column)))
        .collect();
    let height = heads.iter().map(Vec::len).max().unwrap_or(0);
    let widths: Vec<usize> = heads
        .iter()
        .enumerate()
        .map(|(column, lines)| lines.iter().map(|line| width(line)).max().unwrap_or(0).max(widest(column)))
        .collect();
    let line = |texts: &dyn Fn(usize) -> String| {
        let padded = table.heads.iter().enumerate().map(|(column, head)| {
            let text = texts(column);
            let space = " ".repeat(widths[column] - width(&text));
            if head.is_number { space + &text } else { text + &space }
        });
        format!("{}\n", padded.collect::<Vec<_>>().join("  ").trim_end())
    };
    let mut out = String::new();
    for at in 0..height {
        // Short heads stand at the bottom.
        let head = |column: usize| {
            let lines: &Vec<String> = &heads[column];
            (at + lines.len()).checked_sub(height).map_or_else(String::new, |line| lines[line].clone())
        };
        out += &line(&head);
    }
    out += &line(&|column| "─".repeat(widths[column]));
    (0..table.rows.len()).for_each(|row| out += &line(&|column| cell(row, column).to_owned()));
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
        if has_word && width(&line) + 1 + width(&word) > WIDTH {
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
