//! The main table of `isrlab check`, with a row for each property.
//!
//! A [`Sentence`] is a property in words, with its results. A *condition* is a value of `--condition`.
//!
//! The table usually has a column for each profile:
//!
//! ```text
//! Guarantees (should hold) ───  old  new
//! name: the sentence            ✗    ✓
//! ```
//!
//! If the check has conditions, or too many profiles, the table has a column for each condition instead.
//! A row then has a line for each group of profiles with the same results. See [`Layout`].

use isrlab_checker::{PropertyKind, Verdict};
use isrlab_models::check::{ModelCell, ModelCheckResults, ProfileResult, Sentence};
use isrlab_reports::document::{Mark, WIDTH, wrapped_lines};
use isrlab_reports::grouped;
use itertools::Itertools;
use maud::{Markup, Render, html};
use textwrap::Options;
use textwrap::core::display_width;

/// The narrowest column for the sentences, in characters.
const SENTENCE_WIDTH_MIN: usize = 24;
/// With less room beside the conditions, a sentence would take many lines. It then stands above its results.
const BESIDE_WIDTH_MIN: usize = 40;
/// Longer results are wrapped, if there are several columns of them.
const RESULT_WIDTH: usize = 10;
/// Longer lists of profiles are wrapped, and so is a single column of results.
const LIST_WIDTH: usize = 24;
/// A larger group of profiles without a violation is counted, not listed.
const PASSING_PROFILES_MAX: usize = 12;
const NOT_APPLICABLE: &str = "–";
/// Stands for the result of a property if `--property` names others.
pub(super) const NOT_JUDGED: &str = "not judged";
const GAP: &str = "  ";
/// The heading of each kind of property, in the order of the table.
const HEADINGS: [(&str, PropertyKind); 3] = [
    ("Guarantees (should hold)", PropertyKind::Guarantee),
    (
        "Allowed losses (fail only in a test)",
        PropertyKind::AllowedLoss,
    ),
    ("Probes (only questions)", PropertyKind::Probe),
];

/// The results of a check, arranged for both the terminal and the page.
pub(crate) struct PropertyTable {
    /// The lines of each column's title. The column of the sentences is not included.
    titles: Vec<Vec<String>>,
    layout: Layout,
    /// The properties of each kind, after their heading.
    groups: Vec<(&'static str, Vec<Row>)>,
}

/// The meaning of the columns beside the sentences.
#[derive(Clone, Copy, PartialEq)]
enum Layout {
    /// Each profile has a column.
    ByProfile,
    /// Each condition has a column. There is only one profile.
    ByCondition,
    /// The first column lists profiles with equal results, and then each condition has a column.
    ProfileGroups,
}

impl Layout {
    /// Returns the index of the first column that has results.
    fn first_result_column(self) -> usize {
        match self {
            Layout::ByProfile | Layout::ByCondition => 0,
            Layout::ProfileGroups => 1,
        }
    }
}

/// One property with its results.
struct Row {
    name: String,
    kind: PropertyKind,
    sentence: String,
    /// Each line has an entry for each title.
    lines: Vec<Vec<Entry>>,
}

/// One result, or one list of profiles.
#[derive(Clone, Default)]
struct Entry {
    mark: Option<Mark>,
    text: String,
    /// The index in [`ModelCheckResults::matrix`] of the result whose counterexample the entry links to.
    counterexample: Option<usize>,
}

/// Returns the symbol for the result of one property in one model.
pub(crate) fn mark(results: &ModelCheckResults, cell: &ModelCell) -> Mark {
    match cell.verdict {
        _ if !results.judged.contains(&cell.property) => Mark::Unmarked,
        Verdict::Holds => Mark::Ok,
        Verdict::Violated if results.is_warning(cell) => Mark::Warning,
        Verdict::Violated => Mark::Failed,
        Verdict::NotTested | Verdict::Inconclusive => Mark::Inconclusive,
    }
}

impl Entry {
    /// Looks up the result of a property under one profile and condition.
    fn new(
        results: &ModelCheckResults,
        sentence: &Sentence,
        profile: &str,
        condition: Option<&str>,
    ) -> Self {
        let is_wanted = |result: &&ProfileResult| {
            result.profile == profile && result.condition.as_deref() == condition
        };
        let Some(result) = sentence.results.iter().find(is_wanted) else {
            return Entry::plain(NOT_APPLICABLE.to_owned());
        };

        let (mark, text) = match result.cell {
            _ if !results.judged.contains(&sentence.property) => (Mark::Unmarked, NOT_JUDGED),
            Some(cell) if result.verdict != Verdict::NotTested => {
                (mark(results, &results.matrix[cell]), &*result.detail)
            }
            _ => (Mark::Inconclusive, "not tested"),
        };
        Entry {
            mark: Some(mark),
            text: text.to_owned(),
            counterexample: result
                .cell
                .filter(|&cell| results.trace(&results.matrix[cell]).is_some()),
        }
    }

    fn plain(text: String) -> Self {
        Entry {
            text,
            ..Entry::default()
        }
    }

    /// Wraps the entry. A no-break space keeps the mark on the line of the first word.
    fn lines(&self, width: usize) -> Vec<String> {
        let options = Options::new(width).break_words(false);
        match self.mark {
            None | Some(Mark::Unmarked) => wrapped_lines(&self.text, options),
            Some(mark) => {
                let text = format!("{}\u{a0}{}", mark.symbol(), self.text);
                wrapped_lines(text.trim_end(), options)
            }
        }
    }
}

impl Row {
    fn has_failed_mark(&self) -> bool {
        let mut entries = self.lines.iter().flatten();
        entries.any(|entry| entry.mark == Some(Mark::Failed))
    }

    /// Wraps the property's name and sentence.
    fn sentence_lines(&self, width: usize) -> Vec<String> {
        let options = Options::new(width).subsequent_indent(GAP);
        wrapped_lines(&format!("{}: {}", self.name, self.sentence), options)
    }

    /// Lays out the entries in columns with these `widths`.
    fn result_lines(&self, widths: &[usize]) -> Vec<String> {
        let lines = self.lines.iter().flat_map(|entries| {
            let columns = entries
                .iter()
                .zip(widths)
                .map(|(entry, &width)| entry.lines(width));
            side_by_side(&columns.collect_vec(), widths)
        });
        lines.collect()
    }
}

/// The profiles and conditions that a table covers. It builds the titles and rows from them.
struct Dimensions<'a> {
    results: &'a ModelCheckResults,
    profiles: Vec<&'a str>,
    /// The names of the conditions, or one `None` if the check has no conditions.
    conditions: Vec<Option<&'a str>>,
}

impl Dimensions<'_> {
    /// Chooses a column for each profile if there are no conditions, and these columns fit the terminal.
    fn layout(&self) -> Layout {
        let column_widths = self
            .profiles
            .iter()
            .map(|profile| profile.len().max(RESULT_WIDTH) + GAP.len());
        let profiles_fit = SENTENCE_WIDTH_MIN + column_widths.sum::<usize>() <= WIDTH;

        let has_conditions = self.conditions != [None];
        if !has_conditions && profiles_fit {
            Layout::ByProfile
        } else if self.profiles.len() > 1 {
            Layout::ProfileGroups
        } else {
            Layout::ByCondition
        }
    }

    /// Returns the lines of each column's title.
    fn titles(&self, layout: Layout) -> Vec<Vec<String>> {
        if layout == Layout::ByProfile {
            return self
                .profiles
                .iter()
                .map(|profile| self.profile_title(profile))
                .collect();
        }

        let mut names: Vec<&str> = Vec::new();
        if layout == Layout::ProfileGroups {
            names.push(self.results.profile_noun.heading());
        }
        names.extend(
            self.conditions
                .iter()
                .map(|condition| condition.unwrap_or("result")),
        );
        // A name such as `a+b` takes several lines, which keeps its column narrow.
        names
            .into_iter()
            .map(|name| name.split_inclusive('+').map(str::to_owned).collect())
            .collect()
    }

    /// Returns the name of a profile, and below it any origin such as `since 2.1`.
    fn profile_title(&self, profile: &str) -> Vec<String> {
        let mut lines = vec![profile.to_owned()];
        if let Some(&origin) = self.results.origins.get(profile) {
            lines.push(origin.to_owned());
        }
        lines
    }

    fn row(&self, sentence: &Sentence, layout: Layout) -> Row {
        let lines = if layout == Layout::ProfileGroups {
            self.group_lines(sentence)
        } else {
            let entries = self
                .profiles
                .iter()
                .flat_map(|profile| self.entries(sentence, profile));
            vec![entries.collect()]
        };
        Row {
            name: sentence.property.to_owned(),
            kind: sentence.kind,
            sentence: sentence.sentence.clone(),
            lines,
        }
    }

    /// Returns the result of a property under one profile, for each condition.
    fn entries(&self, sentence: &Sentence, profile: &str) -> Vec<Entry> {
        self.conditions
            .iter()
            .map(|&condition| Entry::new(self.results, sentence, profile, condition))
            .collect()
    }

    /// Returns a line for each group of profiles whose results look the same.
    fn group_lines(&self, sentence: &Sentence) -> Vec<Vec<Entry>> {
        // Only the texts are compared, because equal results link to different counterexamples.
        let texts = |profile: &str| {
            let entries = self.entries(sentence, profile);
            entries.iter().map(|entry| entry.lines(WIDTH)).collect_vec()
        };
        let profiles = sentence
            .results
            .iter()
            .map(|result| result.profile.as_str())
            .unique();

        let mut lines = Vec::new();
        for (_, group) in grouped(profiles.map(|profile| (texts(profile), profile))) {
            let mut entries = self.entries(sentence, group[0]);
            let passes = entries
                .iter()
                .all(|entry| matches!(entry.mark, Some(Mark::Ok | Mark::Unmarked)));
            let names = if group == self.profiles {
                "all".to_owned()
            } else if group.len() > PASSING_PROFILES_MAX && passes {
                format!("{} profiles", group.len())
            } else {
                group.join(", ")
            };
            entries.insert(0, Entry::plain(names));
            lines.push(entries);
        }
        lines
    }
}

impl PropertyTable {
    /// Builds a table with a row for each of the `sentences`.
    pub(crate) fn new(results: &ModelCheckResults, sentences: &[&Sentence]) -> Self {
        let profile_results = || sentences.iter().flat_map(|sentence| &sentence.results);
        let dimensions = Dimensions {
            results,
            profiles: profile_results()
                .map(|result| result.profile.as_str())
                .unique()
                .collect(),
            conditions: profile_results()
                .map(|result| result.condition.as_deref())
                .unique()
                .collect(),
        };
        let layout = dimensions.layout();

        let mut groups = Vec::new();
        for (heading, kind) in HEADINGS {
            let rows = sentences
                .iter()
                .filter(|sentence| sentence.kind == kind)
                .map(|sentence| dimensions.row(sentence, layout))
                .collect_vec();
            if !rows.is_empty() {
                groups.push((heading, rows));
            }
        }

        PropertyTable {
            titles: dimensions.titles(layout),
            layout,
            groups,
        }
    }

    /// Explains the marks that the table has, and says which `✗` do not fail the check.
    pub(crate) fn legend(&self, check: &ModelCheckResults) -> String {
        let rows = self.groups.iter().flat_map(|(_, rows)| rows);
        let results = rows
            .flat_map(|row| &row.lines)
            .flat_map(|line| &line[self.layout.first_result_column()..])
            .collect_vec();

        let meanings = [
            (Some(Mark::Ok), "holds in every run"),
            (Some(Mark::Failed), "is violated in some run"),
            (Some(Mark::Warning), "is violated, but allowed"),
            (Some(Mark::Inconclusive), "is not decided"),
            (None, "does not apply"),
        ];
        let marks = meanings
            .into_iter()
            .filter(|(mark, _)| results.iter().any(|entry| entry.mark == *mark))
            .map(|(mark, meaning)| {
                format!("{} {meaning}.", mark.map_or(NOT_APPLICABLE, Mark::symbol))
            });

        let has_value = results
            .iter()
            .any(|entry| entry.text.starts_with(|c: char| c.is_ascii_digit()));
        marks
            .chain(has_value.then(|| "Values are worst cases.".to_owned()))
            .chain(self.harmless_failures(check))
            .join(" ")
    }

    /// Returns a sentence for each kind of `✗` in the table that does not fail the check.
    fn harmless_failures(&self, check: &ModelCheckResults) -> Vec<String> {
        let rows = self.groups.iter().flat_map(|(_, rows)| rows);
        let (probes, guarantees): (Vec<_>, Vec<_>) = rows
            .filter(|row| row.has_failed_mark())
            .partition(|row| row.kind == PropertyKind::Probe);
        let has_failure = check.matrix.iter().any(|cell| check.is_failure(cell));

        let mut sentences = Vec::new();
        if check.survey && !has_failure && !guarantees.is_empty() {
            sentences
                .push("In this survey, each ✗ is known and does not fail the check.".to_owned());
        }
        if !probes.is_empty() {
            sentences.push("A probe's ✗ does not fail the check.".to_owned());
        }
        sentences
    }

    /// Renders the table for a terminal.
    pub(crate) fn text(&self) -> String {
        let widths = (0..self.titles.len())
            .map(|column| self.width(column))
            .collect_vec();
        let results_width: usize = widths.iter().map(|width| width + GAP.len()).sum();
        let sentence_width = WIDTH.saturating_sub(results_width).max(SENTENCE_WIDTH_MIN);

        let is_cramped = self.layout == Layout::ByCondition && sentence_width < BESIDE_WIDTH_MIN;
        if self.layout == Layout::ProfileGroups || is_cramped {
            return self.stacked_text(&widths);
        }

        // The results come last on each line, so they need no padding.
        let halves = [sentence_width, 0];

        let mut lines = Vec::new();
        for (heading, rows) in &self.groups {
            let heading = format!("{:─<sentence_width$}", format!("{heading} "));
            if lines.is_empty() {
                // The first heading shares the last line of the titles.
                let titles = side_by_side(&self.titles, &widths);
                let mut corner = vec![String::new(); titles.len().saturating_sub(1)];
                corner.push(heading);
                lines = side_by_side(&[corner, titles], &halves);
            } else {
                lines.push(heading);
            }
            for row in rows {
                lines.extend(side_by_side(
                    &[
                        row.sentence_lines(sentence_width),
                        row.result_lines(&widths),
                    ],
                    &halves,
                ));
            }
        }
        lines.join("\n") + "\n"
    }

    /// Renders each sentence above its results, which leaves the whole width to the columns.
    fn stacked_text(&self, widths: &[usize]) -> String {
        let indented = |lines: Vec<String>| lines.into_iter().map(|line| format!("{GAP}{line}"));
        let mut lines = Vec::new();
        for (heading, rows) in &self.groups {
            lines.push(format!("{:─<WIDTH$}", format!("{heading} ")));
            lines.extend(indented(side_by_side(&self.titles, widths)));
            for row in rows {
                lines.extend(row.sentence_lines(WIDTH));
                lines.extend(indented(row.result_lines(widths)));
            }
        }
        lines.join("\n") + "\n"
    }

    /// Returns the width of a column's longest line, after its entries are wrapped.
    fn width(&self, column: usize) -> usize {
        let first_result = self.layout.first_result_column();
        let lists_profiles = column < first_result;
        let has_one_result = self.titles.len() == first_result + 1;
        let limit = if lists_profiles || has_one_result {
            LIST_WIDTH
        } else {
            RESULT_WIDTH
        };

        let rows = self.groups.iter().flat_map(|(_, rows)| rows);
        let lines = rows
            .flat_map(|row| &row.lines)
            .flat_map(|entries| entries[column].lines(limit));
        lines
            .chain(self.titles[column].clone())
            .map(|line| display_width(&line))
            .fold(0, usize::max)
    }
}

/// Joins columns of lines, which are aligned at the top.
fn side_by_side(columns: &[Vec<String>], widths: &[usize]) -> Vec<String> {
    let line = |index: usize| {
        let texts = columns
            .iter()
            .map(|lines| lines.get(index).map_or("", String::as_str));
        let mut padded = texts
            .zip(widths)
            .map(|(text, width)| format!("{text:width$}"));
        padded.join(GAP).trim_end().to_owned()
    };
    let height = columns.iter().map(Vec::len).fold(0, usize::max);
    (0..height).map(line).collect()
}

impl Render for PropertyTable {
    fn render(&self) -> Markup {
        html! { div.scroll.properties role="region" aria-label="Properties" tabindex="0" { table {
            @for (heading, rows) in &self.groups { tbody {
                tr.heading {
                    th scope="col" { (heading) }
                    @for title in &self.titles { th scope="col" { @for line in title { div { (line) } } } }
                }
                @for row in rows { @for (index, entries) in row.lines.iter().enumerate() { tr {
                    @if index == 0 {
                        th scope="row" rowspan=(row.lines.len()) { code { (row.name) } " " (row.sentence) }
                    }
                    @for (entry, title) in entries.iter().zip(&self.titles) { td data-head=(title.join(" ")) {
                        @if let Some(mark) = entry.mark { (mark) " " }
                        (entry.text)
                        @if let Some(index) = entry.counterexample {
                            " " a href={ "#trace-" (index) } { "(example)" }
                        }
                    } }
                } } }
            } }
        } } }
    }
}
