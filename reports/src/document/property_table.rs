//! The main table of `isrlab check`, with a row for each property.
//!
//! It has a column for each profile. If the check has conditions, or too many profiles, it has a column for each condition
//! instead. A row then has a line for each group of profiles with the same results.

use isrlab_checker::{PropertyKind, Verdict};
use isrlab_models::check::{ProfileResult, Results, Sentence};
use itertools::Itertools;
use maud::{Markup, Render, html};
use textwrap::Options;
use textwrap::core::display_width;

use super::Mark;
use super::text::{WIDTH, wrapped_lines};
use crate::group::grouped;

/// The narrowest column for the sentences, in characters.
const SENTENCE_WIDTH_MIN: usize = 24;
/// Longer results are wrapped, if there are several columns of them.
const RESULT_WIDTH: usize = 10;
/// Longer lists of profiles are wrapped, and so is a single column of results.
const LIST_WIDTH: usize = 24;
/// More profiles without a violation are only counted.
const PASSING_RULES_MAX: usize = 12;
const NOT_APPLICABLE: &str = "–";
const GAP: &str = "  ";

pub(crate) struct PropertyTable {
    /// The lines of each title, without that of the sentences.
    titles: Vec<Vec<String>>,
    /// Whether the first of these columns lists profiles.
    lists_profiles: bool,
    /// The properties of each kind, after their heading.
    groups: Vec<(&'static str, Vec<Row>)>,
}

struct Row {
    name: String,
    sentence: String,
    /// Each line has an entry for each title.
    lines: Vec<Vec<Entry>>,
}

#[derive(Clone, Default)]
struct Entry {
    mark: Option<Mark>,
    text: String,
    /// The index of the result whose counterexample it links to.
    counterexample: Option<usize>,
}

pub(crate) fn mark(verdict: Verdict) -> Mark {
    match verdict {
        Verdict::Holds => Mark::Ok,
        Verdict::Violated => Mark::Failed,
        _ => Mark::Inconclusive,
    }
}

impl Entry {
    fn new(check: &Results, sentence: &Sentence, profile: &str, condition: Option<&str>) -> Self {
        let is_wanted =
            |it: &&ProfileResult| it.profile == profile && it.condition.as_deref() == condition;
        let Some(result) = sentence.results.iter().find(is_wanted) else {
            return Entry::plain(NOT_APPLICABLE.to_owned());
        };
        let (mark, text) = match result.verdict {
            Verdict::NotTested => (Mark::Inconclusive, "not tested"),
            Verdict::Violated if sentence.allowed || result.known_bug.is_some() => {
                (Mark::Warning, &*result.detail)
            }
            verdict => (mark(verdict), &*result.detail),
        };
        Entry {
            mark: Some(mark),
            text: text.to_owned(),
            counterexample: result
                .cell
                .filter(|&cell| check.trace(&check.matrix[cell]).is_some()),
        }
    }

    fn plain(text: String) -> Self {
        Entry {
            text,
            ..Entry::default()
        }
    }

    fn lines(&self, width: usize) -> Vec<String> {
        let options = Options::new(width).break_words(false);
        match self.mark {
            Some(mark) => {
                let text = format!("{}\u{a0}{}", mark.symbol(), self.text);
                wrapped_lines(text.trim_end(), options)
            }
            None => wrapped_lines(&self.text, options),
        }
    }
}

impl Row {
    fn sentence_lines(&self, width: usize) -> Vec<String> {
        let options = Options::new(width).subsequent_indent(GAP);
        wrapped_lines(&format!("{}: {}", self.name, self.sentence), options)
    }

    fn result_lines(&self, widths: &[usize]) -> Vec<String> {
        let lines = self.lines.iter().flat_map(|entries| {
            let columns = entries
                .iter()
                .zip(widths)
                .map(|(it, &width)| it.lines(width));
            side_by_side(&columns.collect_vec(), widths)
        });
        lines.collect()
    }
}

impl PropertyTable {
    pub(crate) fn new(check: &Results, sentences: &[&Sentence]) -> Self {
        let results = || sentences.iter().flat_map(|it| &it.results);
        let profiles = results().map(|it| &it.profile).unique().collect_vec();
        let conditions = results()
            .map(|it| it.condition.as_deref())
            .unique()
            .collect_vec();
        let width: usize = profiles
            .iter()
            .map(|it| it.len().max(RESULT_WIDTH) + GAP.len())
            .sum();
        let by_profile = conditions == [None] && SENTENCE_WIDTH_MIN + width <= WIDTH;
        let lists_profiles = !by_profile && profiles.len() > 1;
        let titles = if by_profile {
            let title = |profile: &&String| {
                let origin = check.origins.get(profile.as_str()).copied();
                [profile.as_str()]
                    .into_iter()
                    .chain(origin)
                    .map(str::to_owned)
                    .collect()
            };
            profiles.iter().map(title).collect()
        } else {
            let names = conditions.iter().map(|it| it.unwrap_or("result"));
            let names = lists_profiles
                .then_some(check.profile_noun)
                .into_iter()
                .chain(names);
            names
                .map(|name| name.split_inclusive('+').map_into().collect())
                .collect()
        };
        let row = |sentence: &Sentence| {
            let entries = |profile: &str| {
                Vec::from_iter(
                    conditions
                        .iter()
                        .map(|&it| Entry::new(check, sentence, profile, it)),
                )
            };
            let lines = if lists_profiles {
                let own = sentence.results.iter().map(|it| &it.profile).unique();
                let look = |profile| {
                    entries(profile)
                        .iter()
                        .map(|it| it.lines(WIDTH))
                        .collect_vec()
                };
                let line = |(_, alike): (_, Vec<&String>)| {
                    let names = if alike == profiles {
                        "all".to_owned()
                    } else if alike.len() > PASSING_RULES_MAX
                        && entries(alike[0]).iter().all(|it| it.mark == Some(Mark::Ok))
                    {
                        format!("{} profiles", alike.len())
                    } else {
                        alike.iter().join(", ")
                    };
                    [vec![Entry::plain(names)], entries(alike[0])].concat()
                };
                grouped(own.map(|profile| (look(profile), profile)))
                    .into_iter()
                    .map(line)
                    .collect()
            } else {
                vec![
                    profiles
                        .iter()
                        .flat_map(|profile| entries(profile))
                        .collect(),
                ]
            };
            Row {
                name: sentence.property.to_owned(),
                sentence: sentence.sentence.clone(),
                lines,
            }
        };
        let groups = [
            ("Guarantees (should hold)", PropertyKind::Guarantee),
            (
                "Allowed losses (fail only with --strict)",
                PropertyKind::AllowedLoss,
            ),
            ("Probes (only questions)", PropertyKind::Probe),
        ]
        .map(|(heading, kind)| {
            (
                heading,
                sentences
                    .iter()
                    .filter(|it| it.kind == kind)
                    .copied()
                    .map(row)
                    .collect_vec(),
            )
        });
        let groups = groups
            .into_iter()
            .filter(|(_, rows)| !rows.is_empty())
            .collect();
        PropertyTable {
            titles,
            lists_profiles,
            groups,
        }
    }

    /// Explains the marks that the table has.
    pub(crate) fn legend(&self) -> String {
        let rows = self.groups.iter().flat_map(|(_, rows)| rows);
        let results = rows
            .flat_map(|row| &row.lines)
            .flat_map(|line| &line[usize::from(self.lists_profiles)..])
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
            .filter(|(mark, _)| results.iter().any(|it| it.mark == *mark))
            .map(|(mark, meaning)| {
                format!("{} {meaning}.", mark.map_or(NOT_APPLICABLE, Mark::symbol))
            });
        let has_value = results
            .iter()
            .any(|it| it.text.starts_with(|c: char| c.is_ascii_digit()));
        marks
            .chain(has_value.then(|| "Values are worst cases.".to_owned()))
            .join(" ")
    }

    /// Renders the table for a terminal.
    pub(crate) fn text(&self) -> String {
        let widths = (0..self.titles.len())
            .map(|it| self.width(it))
            .collect_vec();
        if self.lists_profiles {
            return self.stacked_text(&widths);
        }
        let results_width: usize = widths.iter().map(|width| width + GAP.len()).sum();
        let left = WIDTH.saturating_sub(results_width).max(SENTENCE_WIDTH_MIN);
        let mut lines = Vec::new();
        for (heading, rows) in &self.groups {
            let heading = format!("{:─<left$}", format!("{heading} "));
            if lines.is_empty() {
                let titles = side_by_side(&self.titles, &widths);
                let mut corner = vec![String::new(); titles.len().saturating_sub(1)];
                corner.push(heading);
                lines = side_by_side(&[corner, titles], &[left, 0]);
            } else {
                lines.push(heading);
            }
            for row in rows {
                lines.extend(side_by_side(
                    &[row.sentence_lines(left), row.result_lines(&widths)],
                    &[left, 0],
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

    fn width(&self, column: usize) -> usize {
        let lists = usize::from(self.lists_profiles);
        let limit = if column < lists || self.titles.len() == lists + 1 {
            LIST_WIDTH
        } else {
            RESULT_WIDTH
        };
        let rows = self.groups.iter().flat_map(|(_, rows)| rows);
        let lines = rows
            .flat_map(|row| &row.lines)
            .flat_map(|it| it[column].lines(limit));
        lines
            .chain(self.titles[column].clone())
            .map(|it| display_width(&it))
            .fold(0, usize::max)
    }
}

/// Joins columns of lines, which are aligned at the top.
fn side_by_side(columns: &[Vec<String>], widths: &[usize]) -> Vec<String> {
    let line = |index: usize| {
        let texts = columns
            .iter()
            .map(|it| it.get(index).map_or("", String::as_str));
        let mut padded = texts
            .zip(widths)
            .map(|(text, width)| format!("{text:width$}"));
        padded.join(GAP).trim_end().to_owned()
    };
    (0..columns.iter().map(Vec::len).fold(0, usize::max))
        .map(line)
        .collect()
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
                        @if let Some(index) = entry.counterexample { " " a href={ "#trace-" (index) } { "(example)" } }
                    } }
                } } }
            } }
        } } }
    }
}
