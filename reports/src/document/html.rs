//! A document as one HTML file that works offline. Its policy forbids it to load anything, and to
//! run any script but its own, whatever names and texts it holds.

use super::{Block, Cell, Document, Item, Mark, Place, Section, Table, Verdict};
use crate::VERSION;
use crate::figure::palette;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

const STYLE: &str = include_str!("../../assets/page.css");
pub const PAGE: &str = include_str!("../../assets/page.js");
pub const FIGURE: &str = include_str!("../../assets/figure.js");
const MAP: &str = include_str!("../../assets/map.js");

impl Document {
    pub fn page(&self) -> String {
        let sections: Vec<&Section> =
            self.sections.iter().filter(|section| section.place != Place::Terminal).collect();
        let has =
            |wanted: fn(&Block) -> bool| sections.iter().flat_map(|section| &section.blocks).any(wanted);
        let has_map = has(|block| matches!(block, Block::Map(_)));
        let has_figure = has_map || has(|block| matches!(block, Block::Figure(_)));
        let scripts: Vec<&str> = [(true, PAGE), (has_figure, FIGURE), (has_map, MAP)]
            .into_iter()
            .filter(|(is_used, _)| *is_used)
            .map(|(_, script)| script)
            .collect();
        let main = html! {
            h1 { (self.name) }
            p.subtitle { @if !self.title.is_empty() { (self.title) " · " } (self.extent) }
            (self.verdict.markup())
            @for section in &sections {
                section id=(section.id) aria-labelledby={ (section.id) "-heading" } {
                    h2 id={ (section.id) "-heading" } { (section.title) }
                    (blocks(&section.blocks))
                }
            }
        };
        let frame = Frame {
            kind: self.kind,
            title: format!("{} – isrlab {}", self.name, self.kind),
            header: html! {
                nav aria-label="Sections" { @for section in &sections { a href={ "#" (section.id) } { (section.title) } } }
            },
            main,
            style: "",
            scripts: &scripts,
            allows: "",
        };
        frame.page()
    }
}

impl Verdict {
    pub fn markup(&self) -> Markup {
        html! { div class={ "verdict " (self.mark.parts().1) } {
            p.headline { (sign(self.mark)) " " span { (self.headline) } }
            @if !self.findings.is_empty() {
                ul { @for finding in &self.findings { li { (finding) } } }
            }
        } }
    }
}

/// What all pages have in common.
pub struct Frame<'a> {
    pub kind: &'a str,
    pub title: String,
    /// Between the name and the button for light and dark.
    pub header: Markup,
    pub main: Markup,
    /// Rules beside those of all pages.
    pub style: &'a str,
    pub scripts: &'a [&'a str],
    /// What the page may do beside running its scripts, as directives of a content security policy.
    pub allows: &'a str,
}

impl Frame<'_> {
    pub fn page(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta http-equiv="Content-Security-Policy" content={ (policy(self.scripts)) (self.allows) };
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    meta name="generator" content={ "isrlab " (VERSION) };
                    title { (self.title) }
                    link rel="icon" href="data:,";
                    style { (PreEscaped(style())) (PreEscaped(self.style)) }
                }
                body data-kind=(self.kind) {
                    a.skip href="#main" { "Skip to the result" }
                    header.top {
                        p.brand { "isrlab " (self.kind) }
                        (self.header)
                        button #theme type="button" aria-label="Light or dark" title="Light or dark" { "◐" }
                    }
                    main #main { (self.main) }
                    footer { "Made by isrlab " (VERSION) "." @if self.allows.is_empty() { " This file works offline." } }
                    noscript { p.noscript { "The charts need JavaScript; tables and texts do not." } }
                    @for script in self.scripts { script { (PreEscaped(script)) } }
                }
            }
        };
        page.into_string()
    }
}

/// The colours of the figures, light and dark, before the rules that use them.
fn style() -> String {
    let (light, dark) = (palette::css_variables(false), palette::css_variables(true));
    format!(
        ":root{{color-scheme:light;{light}}}\n@media screen and (prefers-color-scheme:dark){{:root:not([data-theme=light])\
         {{color-scheme:dark;{dark}}}}}\n@media screen{{:root[data-theme=dark]{{color-scheme:dark;{dark}}}}}\n{STYLE}"
    )
}

fn policy(scripts: &[&str]) -> String {
    let hashes =
        scripts.iter().map(|script| format!(" 'sha256-{}'", base64(&Sha256::digest(script.as_bytes()))));
    format!(
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; script-src{}",
        hashes.collect::<String>()
    )
}

fn base64(bytes: &[u8]) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::new();
    for chunk in bytes.chunks(3) {
        let word =
            chunk.iter().fold(0_u32, |word, byte| word << 8 | u32::from(*byte)) << (8 * (3 - chunk.len()));
        for digit in 0..4 {
            let sextet = (word >> (18 - 6 * digit) & 63) as usize;
            text.push(if digit <= chunk.len() { char::from(ALPHABET[sextet]) } else { '=' });
        }
    }
    text
}

/// Data for a script, in which an HTML parser sees no tag: only strings have these characters, and
/// there an escape means the same.
fn data(value: &impl serde::Serialize) -> Markup {
    let json = serde_json::to_string(value).expect("figures are plain data");
    let safe = json.replace('<', "\\u003c").replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029");
    html! { script type="application/json" { (PreEscaped(safe)) } }
}

fn sign(mark: Mark) -> Markup {
    let (sign, class, meaning) = mark.parts();
    html! { span class={ "mark " (class) } role="img" aria-label=(meaning) { (sign) } }
}

pub fn blocks(all: &[Block]) -> Markup {
    html! { @for one in all { (block(one)) } }
}

fn block(block: &Block) -> Markup {
    html! { @match block {
        Block::Text(text) => p { (text) },
        Block::Note(text) => p.hint { (text) },
        Block::Table(found) => (table(found)),
        Block::Items(items) => ul.items { @for one in items { (item(one)) } },
        Block::Property(statement, results) => {
            p { (statement) }
            ul.items { @for (mark, text) in results { li { p.item { (sign(*mark)) " " (text) } } } }
        },
        Block::Command { label, command: line } => (command(label, line)),
        Block::Facts(facts) => dl.facts { @for (name, value) in facts { dt { (name) } dd { (value) } } },
        Block::Source(text) => div.command { div.line {
            pre.text tabindex="0" { (text) }
            button.copy type="button" data-copy=(text) { "Copy" }
        } },
        Block::Figure(figure) => {
            div.figure data-figure=(figure.name) role="group" aria-label=(figure.about) {}
            (data(figure))
        },
        Block::Map(map) => { div.figure data-map role="group" aria-label="A metric over the varied keys" {} (data(map)) },
        Block::Counterexample(found) => (found.markup()),
        Block::Fold(title, content) => details { summary { (title) } (blocks(content)) },
    } }
}

pub fn command(label: &str, command: &str) -> Markup {
    html! { div.command {
        @if !label.is_empty() { p.label { (label) } }
        div.line {
            code tabindex="0" { (command) }
            button.copy type="button" data-copy=(command) aria-label={ "Copy: " (command) } { "Copy" }
        }
    } }
}

fn item(item: &Item) -> Markup {
    html! { li {
        p.item { (sign(item.mark)) " " (item.text) }
        @for detail in &item.details { p.detail { (detail) } }
        @if item.commands.len() > 3 {
            details { summary { (item.commands.len()) " commands to repeat it" } @for line in &item.commands { (command("", line)) } }
        } @else { @for line in &item.commands { (command("Repeat it:", line)) } }
    } }
}

/// A table that sorts. On a phone each row is a card, so that nothing is cut off.
fn table(table: &Table) -> Markup {
    let class = match table.heads.iter().filter(|head| head.is_number).count() {
        _ if table.heads.len() <= 4 => "sorts",
        0 | 1 => "sorts cards texts",
        _ => "sorts cards",
    };
    html! {
        div.scroll role="region" aria-label=(table.caption) tabindex="0" {
            table class=(class) {
                caption.unseen { (table.caption) }
                thead { tr { @for head in &table.heads {
                    th scope="col" class=[head.is_number.then_some("num")] aria-sort="none" {
                        button type="button" title=[(!head.help.is_empty()).then_some(&head.help)] { (head.title) }
                    }
                } } }
                tbody { @for row in &table.rows { tr { @for (cell, head) in row.iter().zip(&table.heads) {
                    @let class = format!("{} {}", if head.is_number { "num" } else { "" }, if cell.text == "0" { "zero" } else { "" });
                    td class=[(class != " ").then(|| class.trim())] data-head=(head.title) data-sort=[sort(cell, head.is_number)] { (content(cell)) }
                } } } }
            }
        }
    }
}

/// What a cell sorts by where its text does not say it.
fn sort(cell: &Cell, is_number: bool) -> Option<String> {
    match cell.sort {
        Some(value) => Some(value.to_string()),
        None => is_number.then(String::new),
    }
}

fn content(cell: &Cell) -> Markup {
    html! {
        @if let Some(mark) = cell.mark { (sign(mark)) }
        @if !cell.copy.is_empty() { button.copy type="button" data-copy=(cell.copy) aria-label={ "Copy: " (cell.copy) } { "Copy" } }
        @else if let Some(time) = cell.link.strip_prefix('@') {
            button type="button" data-time=(time) title="Show it in the timeline" { (cell.text) }
        }
        @else if !cell.link.is_empty() { a href=(cell.link) { (cell.text) } }
        @else { (cell.text) }
        @if !cell.small.is_empty() { small { (cell.small) } }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Head;
    use super::*;

    #[test]
    fn bytes_are_encoded_as_in_rfc_4648() {
        for (bytes, wanted) in
            [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foobar", "Zm9vYmFy")]
        {
            assert_eq!(base64(bytes.as_bytes()), wanted);
        }
    }

    #[test]
    fn data_has_no_tags_and_means_the_same() {
        let name = "</script><img src=x onerror=alert(1)><!-- \u{2028}";
        let found = data(&name).into_string();
        let json =
            found.trim_start_matches("<script type=\"application/json\">").trim_end_matches("</script>");
        assert!(!json.contains('<') && !json.contains('\u{2028}'));
        assert_eq!(serde_json::from_str::<String>(json).unwrap(), name);
    }

    #[test]
    fn names_are_escaped_and_numbers_sort_by_value() {
        let table = Table {
            caption: "a \"b\"".into(),
            heads: vec![Head::text("<x>"), Head::number("n", "\"><script>")],
            rows: vec![vec![
                Cell::text("</td><img onerror=alert(1)>"),
                Cell::number(Some(1200.5), |v| format!("{v} ms")),
            ]],
        };
        let text = super::table(&table).into_string();
        assert!(
            !text.contains("<img") && !text.contains("<script") && text.contains("&lt;/td&gt;"),
            "{text}"
        );
        assert!(text.contains("data-sort=\"1200.5\">1200.5 ms<"), "{text}");
    }
}
