//! The tour in ARCHITECTURE.md names parts that exist, and stays short.

use std::fs;

use crate::common::root;

const FILES_MAX: usize = 5;
const WORDS_MAX: usize = 3_500;

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// Returns the type, constant or function `name` in `source`, with its comment and attributes.
fn item<'a>(source: &'a [&'a str], name: &str) -> Option<&'a [&'a str]> {
    let is_declaration = |line: &&str| {
        let words: Vec<_> = line.split([' ', '(', '<', ':']).collect();
        let declares = |keyword| words.windows(2).any(|pair| pair == [keyword, name]);
        !line.contains("//") && ["struct", "enum", "const", "fn"].into_iter().any(declares)
    };
    let declaration = source.iter().position(is_declaration)?;

    let is_header = |line: &&&str| line.trim_start().starts_with(['/', '#']);
    let header = source[..declaration].iter().rev().take_while(is_header);

    // rustfmt indents the closing brace as far as the declaration.
    let indent = source[declaration].find(|c| c != ' ')?;
    let closing_brace = format!("{}}}", " ".repeat(indent));
    let body = source[declaration..]
        .iter()
        .position(|line| line.starts_with(&closing_brace))?;
    Some(&source[declaration - header.count()..=declaration + body])
}

/// Counts the words that a stop asks for, as `wc -w` does. `stop` is its first line, with the link and the parts.
fn words_to_read(stop: &str) -> usize {
    let (_, link) = stop.split_once("](").unwrap();
    let (path, parts) = link.split_once(')').unwrap();
    let text = read(path);
    let source: Vec<_> = text.lines().collect();

    let mut lines: Vec<&str> = Vec::new();
    if parts.contains("the whole file") {
        lines.extend(&source);
    }
    if parts.contains("the module comment") {
        lines.extend(source.iter().take_while(|line| line.starts_with("//!")));
    }
    for name in parts.split('`').skip(1).step_by(2) {
        lines.extend(item(&source, name).unwrap_or_else(|| panic!("{path} has no `{name}`")));
    }
    assert!(!lines.is_empty(), "nothing to read in: {stop}");
    lines
        .iter()
        .flat_map(|line| line.split_whitespace())
        .count()
}

#[test]
fn the_tour_names_parts_that_exist_and_is_short() {
    let page = read("ARCHITECTURE.md");
    let mut sections = page.split("\n## ");
    let tour = sections.find(|text| text.starts_with("A tour")).unwrap();
    let stops: Vec<_> = tour
        .lines()
        .filter(|line| line.starts_with(|c: char| c.is_ascii_digit()))
        .collect();
    assert!((1..=FILES_MAX).contains(&stops.len()), "{stops:#?}");

    let words: usize = stops.into_iter().map(words_to_read).sum();
    assert!(words <= WORDS_MAX, "the tour has {words} words");
}

#[test]
fn the_small_model_has_fewer_than_150_lines() {
    let lines = read("cli/examples/model.rs").lines().count();
    assert!(lines < 150, "the model has {lines} lines");
}
