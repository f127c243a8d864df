//! Renders a document as one HTML file that works offline. Its Content Security Policy blocks all requests and all
//! scripts but its own, so that a hostile name in a scenario or log cannot do harm.

use base64::prelude::{BASE64_STANDARD, Engine};
use isrlab_runner::folder::REPORT_FILE;
use isrlab_runner::{Outcome, VERSION};
use itertools::{Itertools, chain};
use maud::{DOCTYPE, Markup, PreEscaped, Render, html};
use sha2::{Digest, Sha256};

use super::table::Column;
use super::{Block, Document, Entry, Headline, Item, Mark, Section, Table, TableCell};
use crate::explanation::Label;
use crate::figure::{self, Figure};
use crate::human::joined;
use crate::wait::Account;

/// The width in pixels of the drawing that a narrow screen gets.
const PHONE_WIDTH: f64 = 370.0;
/// The width of the drawing for a wide screen. The page enlarges it by a tenth, so that its text is easy to read.
const DESKTOP_WIDTH: f64 = 1_040.0;
/// A table with more columns is shown as cards on a phone, so that nothing is cut off.
const PHONE_COLUMNS_MAX: usize = 4;
const STYLE: &str = include_str!("../../assets/page.css");
/// The script of every page: copy buttons, collapsed parts, and the values of figures.
pub const PAGE_SCRIPT: &str = include_str!("../../assets/page.js");

impl Document {
    /// Returns the page of a command that has ended with the error `message`. `earlier` names the report that it replaces.
    pub fn error_page(message: &str, earlier: Option<&str>) -> String {
        let reason = "the latest command for this folder ended with an error";
        let text = html! {
            pre { (message) }
            @if let Some(name) = earlier {
                p {
                    "The other files here are from an earlier command. Its report is "
                    a href=(relative_url(name)) { (name) } "."
                }
            }
        };
        let document = Document {
            name: "No results".to_owned(),
            verdict: Some(Headline::new(Outcome::Incomplete, reason)),
            sections: vec![Section::new("error", "The error", [Block::page_only(text)])],
            ..Document::default()
        };
        document.page()
    }

    /// Adds a section to the page, with links to these files in the page's folder.
    pub fn link_files<'a>(&mut self, names: impl IntoIterator<Item = &'a String>) {
        let names = names.into_iter().filter(|name| *name != REPORT_FILE);
        let links = html! { ul.files {
            @for name in names.sorted() { li { a href=(relative_url(name)) { (name) } } }
        } };
        let blocks = [Block::page_only(links)];
        self.sections.push(Section::new("files", "Files", blocks));
    }

    /// Renders the document as a complete HTML page.
    pub fn page(&self) -> String {
        let sections = self.sections.iter().filter(|section| section.is_on_page());
        let sections = sections.collect_vec();

        let main = html! {
            @if self.title.is_empty() {
                h1 { (self.name) }
                p.subtitle { (self.scope) }
            } @else {
                h1 { (self.title) }
                p.subtitle { (self.name) " · " (self.scope) }
            }
            (self.verdict_markup())
            @if let Some(figure) = &self.figure { (figure) }
            @if !self.notes.is_empty() {
                section #notes aria-labelledby="notes-heading" {
                    h2 #notes-heading { "Notes on the input" }
                    ul { @for note in &self.notes { li { (inline(note)) } } }
                }
            }
            @for section in &sections {
                section id=(section.id) aria-labelledby={ (section.id) "-heading" } {
                    h2 id={ (section.id) "-heading" } { (section.title) }
                    @for block in &section.blocks { (block) }
                }
            }
        };

        let template = PageTemplate {
            kind: self.kind,
            title: format!("{} – isrlab {}", self.name, self.kind),
            header: html! {
                nav aria-label="Sections" {
                    @for section in &sections { a href={ "#" (section.id) } { (section.title) } }
                }
            },
            main,
            style: "",
            scripts: &[PAGE_SCRIPT],
            extra_policy: "",
        };
        template.page()
    }
}

impl Section {
    /// Renders the title and content as an HTML fragment.
    pub fn html(&self) -> String {
        html! { h2 { (self.title) } @for block in &self.blocks { (block) } }.into_string()
    }
}

impl Document {
    /// Renders the verdict, the summary, the checks and the caveats as an HTML fragment.
    /// As in the terminal, the failures are next to the verdict.
    pub fn verdict_markup(&self) -> Markup {
        let mark = self.verdict.as_ref().map_or(Mark::Unmarked, Headline::mark);
        let checks = self
            .checks
            .iter()
            .sorted_by_key(|entry| (entry.mark == Mark::Ok, entry.mark == Mark::Warning));
        let mut sentences = chain!(
            self.verdict.as_ref().map(Headline::to_string),
            self.summary.clone()
        );

        html! { div class={ "verdict " (mark.css_class()) } {
            p.headline { (inline(&sentences.next().unwrap_or_default())) }
            div.checks role="region" aria-label="Checks" tabindex="0" {
                @for sentence in sentences { p { (inline(&sentence)) } }
                @if !self.checks.is_empty() { ul { @for entry in checks { (entry) } } }
                @for caveat in &self.caveats { p.hint { (inline(caveat)) } }
            }
        } }
    }
}

impl Render for Entry {
    fn render(&self) -> Markup {
        html! { li {
            (self.mark) " " (inline(&self.text))
            @if !self.lines.is_empty() { dl { @for (label, text) in &self.lines {
                dt { (label.name()) }
                dd { @match (label, &self.command_on_page) {
                    (Label::Repeat, Some(command)) => (command_line("From this folder:", command)),
                    (Label::Repeat, None) => (command_line("", text)),
                    (Label::Spans(index), _) => (wait(&self.waits[*index])),
                    _ => (inline(text)),
                } }
            } } }
        } }
    }
}

/// Renders a wait, with a row for each span.
pub(super) fn wait(account: &Account) -> Markup {
    html! { div.wait {
        p { (account.headline) ":" }
        @for (length, clause) in &account.spans { p.span { b { (length) } " " span { (clause) } } }
        @if !account.blame.is_empty() { p { (account.blame) } }
    } }
}

/// The skeleton that reports and the playground share.
pub struct PageTemplate<'a> {
    /// The name of the command, shown after "isrlab" in the header.
    pub kind: &'a str,
    /// The title of the browser's tab, as plain text.
    pub title: String,
    /// The content of the header, after the name.
    pub header: Markup,
    /// The content between the header and the footer.
    pub main: Markup,
    /// CSS rules in addition to `page.css`.
    pub style: &'a str,
    /// JavaScript sources, in the order in which they run. The page allows no others.
    pub scripts: &'a [&'a str],
    /// Text appended to the Content Security Policy, whose last directive is `script-src`.
    /// Start a new directive with `;`. Only a page without such text says that it works offline.
    pub extra_policy: &'a str,
}

impl PageTemplate<'_> {
    /// Renders the complete HTML page.
    pub fn page(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta http-equiv="Content-Security-Policy" content={ (policy(self.scripts)) (self.extra_policy) };
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    meta name="generator" content={ "isrlab " (VERSION) };
                    title { (self.title) }
                    link rel="icon" href="data:,";
                    style { (PreEscaped(STYLE)) (PreEscaped(self.style)) }
                }

                body data-kind=(self.kind) {
                    a.skip href="#main" { "Skip to the result" }
                    header.top {
                        p.brand { "isrlab " (self.kind) }
                        (self.header)
                    }
                    main #main { (self.main) }
                    footer {
                        "Made by isrlab " (VERSION) "."
                        @if self.extra_policy.is_empty() { " This file works offline." }
                    }
                    @for script in self.scripts { script { (PreEscaped(script)) } }
                }
            }
        };
        page.into_string()
    }
}

/// Percent-encodes a relative path.
fn relative_url(path: &str) -> String {
    let encoded = path.bytes().map(|byte| {
        if byte.is_ascii_alphanumeric() || b"-._/".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    });
    encoded.collect()
}

/// Returns a Content Security Policy that allows exactly these scripts, by their hashes.
fn policy(scripts: &[&str]) -> String {
    let hashes = scripts.iter().map(|script| {
        format!(
            " 'sha256-{}'",
            BASE64_STANDARD.encode(Sha256::digest(script))
        )
    });
    format!(
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; \
         script-src{}",
        hashes.collect::<String>()
    )
}

/// Returns a URL that contains the whole drawing, so that the page needs no other file.
fn data_url(svg: &str) -> String {
    format!("data:image/svg+xml;base64,{}", BASE64_STANDARD.encode(svg))
}

/// Embeds a figure in the page in three widths, from which the browser chooses. The terminal does not show it.
impl From<&Figure> for Block {
    fn from(figure: &Figure) -> Block {
        let text = format!("{}. {}", figure.title, figure.caption.join(" "));
        let narrow = figure.draw(PHONE_WIDTH, figure.x_range);
        let medium = figure.draw(figure::WIDTH, figure.x_range);
        let wide = figure.draw_wide(DESKTOP_WIDTH);

        // The page's script uses this data to show the values under the pointer.
        let plots = [&narrow.plots, &medium.plots, &wide.plots];
        let hover = serde_json::json!({ "plots": plots, "tips": figure.tips() });

        let markup = html! { figure data-figure=(figure.name) {
            picture {
                source media="(max-width: 560px)" srcset=(data_url(&narrow.svg));
                source media="(max-width: 980px)" srcset=(data_url(&medium.svg));
                img alt=(text) src=(data_url(&wide.svg)) data-hover=(hover);
            }
        } };
        Block::page_only(markup)
    }
}

impl Mark {
    fn css_class(self) -> &'static str {
        match self {
            Mark::Ok => "good",
            Mark::Failed => "bad",
            Mark::Warning | Mark::Inconclusive => "unsure",
            Mark::Unmarked => "",
        }
    }
}

impl Render for Mark {
    fn render(&self) -> Markup {
        if *self == Mark::Unmarked {
            return Markup::default();
        }
        let label = format!("{self:?}").to_lowercase();
        html! { span class={ "mark " (self.css_class()) } role="img" aria-label=(label) { (self.symbol()) } }
    }
}

impl Render for Block {
    fn render(&self) -> Markup {
        html! { @match self {
            Block::Text(text) => p { (inline(text)) },
            Block::Note(text) => p.hint { (inline(text)) },
            Block::Table(table) => (table),
            Block::Items(items) => ul.items { @for item in items { (item) } },
            Block::Rendered(_, markup) => (markup),
            Block::Collapsed(title, blocks) => details { summary { (title) } @for block in blocks { (block) } },
            Block::Folded(title, block) => details { summary { (title) } (block) },
            Block::Verbose(blocks) => { @for block in blocks { (block) } },
            Block::Brief(_) => {},
        } }
    }
}

/// Renders text with Markdown's marks for code and emphasis. A mark without a partner stays.
pub(super) fn inline(text: &str) -> Markup {
    let pieces = text.split('`').collect_vec();
    let pairs = pieces.iter().copied().tuples::<(_, _)>();
    if pieces.len().is_multiple_of(2) {
        return html! { (text) };
    }

    html! {
        @for (before, inside) in pairs { (emphasized(before)) code { (inside) } }
        (emphasized(pieces[pieces.len() - 1]))
    }
}

/// Renders words between stars in italics. The stars of `2 * 3` and `a*b*c` stay.
fn emphasized(text: &str) -> Markup {
    let pieces = text.split('*').collect_vec();
    let pairs = || pieces.iter().copied().tuples::<(_, _)>();
    let is_emphasis = |(before, inside): (&str, &str)| {
        let starts_word = before.is_empty() || before.ends_with(char::is_whitespace);
        starts_word
            && inside.starts_with(char::is_alphabetic)
            && !inside.ends_with(char::is_whitespace)
    };
    if pieces.len().is_multiple_of(2) || !pairs().all(is_emphasis) {
        return html! { (text) };
    }

    html! {
        @for (before, inside) in pairs() { (before) em { (inside) } }
        (pieces[pieces.len() - 1])
    }
}

/// Renders a command with a button that copies it. `label` may be empty.
pub(super) fn command_line(label: &str, command: &str) -> Markup {
    html! { div.command {
        @if !label.is_empty() { p.label { (label) } }
        div.line { code tabindex="0" { (command) } button.copy type="button" { "Copy" } }
    } }
}

impl Render for Item {
    fn render(&self) -> Markup {
        html! { li {
            p.item { (self.mark) " " (inline(&self.text)) }
            @for detail in &self.details { p.detail { (inline(detail)) } }
        } }
    }
}

impl Table {
    /// Renders the row with the heading of the columns of numbers, if there is one.
    fn numbers_heading_row(&self) -> Markup {
        let names = self
            .columns
            .iter()
            .filter(|column| !column.is_number)
            .count();
        html! { @if !self.numbers_heading.is_empty() { tr {
            td colspan=(names) {}
            th.spanning scope="colgroup" colspan=(self.columns.len() - names) { (self.numbers_heading) }
        } } }
    }

    /// Returns the CSS classes that choose the layout on a phone, where each row of a wide table becomes a card.
    fn css_class(&self) -> &'static str {
        if self.columns.len() <= PHONE_COLUMNS_MAX {
            return "";
        }
        let number_columns = self.columns.iter().filter(|column| column.is_number);
        let is_mostly_text = number_columns.count() <= 1;
        if is_mostly_text {
            "cards texts"
        } else {
            "cards"
        }
    }
}

/// Returns the CSS classes of a cell, or `None` if it needs none.
fn cell_class(column: &Column, cell: &TableCell) -> Option<&'static str> {
    match (column.is_number, cell.text.as_str()) {
        (true, "0") => Some("num zero"),
        (true, _) => Some("num"),
        (false, "0") => Some("zero"),
        (false, _) => None,
    }
}

impl Render for Table {
    fn render(&self) -> Markup {
        html! { div.scroll role="region" aria-label=(self.caption) tabindex="0" {
            table class=(self.css_class()) {
                caption.visually-hidden { (self.caption) }
                thead { (self.numbers_heading_row()) tr { @for column in &self.columns {
                    @let tooltip = (!column.help.is_empty()).then(|| column.help.replace('`', ""));
                    th scope="col" class=[column.is_number.then_some("num")] title=[tooltip] { (column.title) }
                } } }
                tbody { @for row in 0..self.row_count() { tr { @for column in &self.columns {
                    @let cell = &column.cells[row];
                    @let heading = if column.is_number { &*self.numbers_heading } else { "" };
                    td class=[cell_class(column, cell)] data-head=(joined(heading, " ", &column.title)) { (cell) }
                } } } }
            }
        } }
    }
}

impl Render for TableCell {
    fn render(&self) -> Markup {
        html! {
            @if let Some(mark) = self.mark { (mark) " " }
            (self.text)
            @if !self.subtext.is_empty() { small { (inline(&self.subtext)) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::TableBuilder;
    use super::*;

    #[test]
    fn only_pairs_of_marks_are_rendered() {
        let marked = inline("the *last* `a*<b>*` fetch").into_string();
        assert_eq!(marked, "the <em>last</em> <code>a*&lt;b&gt;*</code> fetch");
        for text in ["2 * 3 * 4", "a*b*c", "one ` mark", "*.log"] {
            assert_eq!(inline(text).into_string(), text);
        }
    }

    #[test]
    fn names_are_escaped() {
        let text = TableBuilder::new("a \"b\"", [1200.5])
            .text("<x>", |_| "</td><img onerror=alert(1)>")
            .number("n", |&value| {
                TableCell::number(Some(value), |value| format!("{value} ms"))
            })
            .help("\"><script>")
            .build()
            .render()
            .into_string();
        assert!(
            !text.contains("<img") && !text.contains("<script") && text.contains("&lt;/td&gt;"),
            "{text}"
        );
        assert!(text.contains(">1200.5 ms<"), "{text}");
    }
}
