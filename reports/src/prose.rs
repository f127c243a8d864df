//! Finds the lists in the `about` or `summary` of a scenario.
//!
//! A *bullet* is a line that starts with `- `. A *step* is a line that starts like `2. ` or `At 12.5 s, `.
//! Either one continues until the next, or until the end of its paragraph.

use isrlab_sim::engine::SimDuration;

/// The role of a [`ProsePart`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ProseKind {
    Paragraph,
    Bullet,
    Step,
}

/// A paragraph, or an entry of a list.
pub(crate) struct ProsePart {
    pub kind: ProseKind,
    /// The lines as they were written, with the bullet or the number.
    pub text: String,
}

impl ProsePart {
    /// Returns the number that the author gave to a step.
    pub(crate) fn number(&self) -> Option<u32> {
        numbered(&self.text).map(|(number, _)| number)
    }

    /// Returns the text of an entry without its bullet or number.
    pub(crate) fn content(&self) -> &str {
        match numbered(&self.text) {
            Some((_, content)) => content,
            None => self.text.strip_prefix("- ").unwrap_or(&self.text),
        }
    }
}

/// Splits paragraphs at their bullets and steps.
pub(crate) fn parts(paragraphs: &[&str]) -> Vec<ProsePart> {
    let mut parts: Vec<ProsePart> = Vec::new();
    for paragraph in paragraphs {
        for (index, line) in paragraph.lines().enumerate() {
            let kind = kind_of(line);
            match parts.last_mut() {
                Some(part) if index > 0 && continues(part, kind) => {
                    part.text += &format!("\n{line}");
                }
                _ => parts.push(ProsePart {
                    kind,
                    text: line.to_owned(),
                }),
            }
        }
    }
    parts
}

/// Whether the next line of a paragraph, which looks like this `kind`, belongs to the `part` above it.
fn continues(part: &ProsePart, kind: ProseKind) -> bool {
    match kind {
        ProseKind::Paragraph => true,
        ProseKind::Bullet => false,
        // A wrapped sentence can end with a number on the next line, as in "broker\n2. It leads."
        ProseKind::Step => part.number().is_none() && !part.text.trim_end().ends_with(['.', ':']),
    }
}

fn kind_of(line: &str) -> ProseKind {
    if line.starts_with("- ") {
        ProseKind::Bullet
    } else if numbered(line).is_some() || starts_with_time(line) {
        ProseKind::Step
    } else {
        ProseKind::Paragraph
    }
}

/// Splits a text like `2. It stops.` into its number and the rest.
fn numbered(text: &str) -> Option<(u32, &str)> {
    let (number, rest) = text.split_once(". ")?;
    Some((number.parse().ok()?, rest))
}

fn starts_with_time(line: &str) -> bool {
    let clause = line
        .strip_prefix("At ")
        .and_then(|rest| rest.split_once(", "));
    clause.is_some_and(|(time, _)| time.replace([' ', ','], "").parse::<SimDuration>().is_ok())
}
