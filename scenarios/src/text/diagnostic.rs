//! Error messages about a scenario: the position, the mistake, and the accepted values.
//!
//! The loader reports a mistake as a [`Problem`], which has only a byte range. [`Problem::resolve`] looks up the
//! file and the line, and returns the [`LoadError`] that users see.

use std::fmt;
use std::ops::{Deref, DerefMut, Range};

use crate::text::source::{Position, Snippet, SourceSpan, Sources};
use crate::text::suggest::pasted_character;

/// The first mistake found in a scenario. Dereferences to its [`Diagnostic`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct LoadError(pub(crate) Box<Diagnostic>);

/// The parts of an error message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnostic {
    /// The file as the user named it, or the option, such as `--set`.
    pub file: String,
    /// The line and column; `None` for an option, and for a mistake that concerns the whole file.
    pub position: Option<Position>,
    /// The path of the key, such as `producer.p-0.record.bytes`; may be empty.
    pub key: String,
    /// A lower-case phrase that follows the key.
    pub message: String,
    /// The values or keys that would be valid, as a phrase.
    pub accepted: Option<String>,
    /// A likely correction, such as a similar name.
    pub help: Option<String>,
    /// The line with the mistake; `None` if there is no such line, or if it may hold a secret.
    pub snippet: Option<Snippet>,
}

impl LoadError {
    /// Returns an error that concerns a whole file, or an option.
    pub fn in_file(file: &str, message: impl Into<String>, help: Option<String>) -> Self {
        LoadError(Box::new(Diagnostic {
            file: file.to_owned(),
            message: message.into(),
            help,
            ..Diagnostic::default()
        }))
    }

    /// Names another option as the source of the mistake, such as one that is short for `--set`.
    #[must_use]
    pub fn in_option(mut self, option: &str) -> Self {
        option.clone_into(&mut self.0.file);
        self
    }
}

impl DerefMut for LoadError {
    fn deref_mut(&mut self) -> &mut Diagnostic {
        &mut self.0
    }
}

impl Deref for LoadError {
    type Target = Diagnostic;

    fn deref(&self) -> &Diagnostic {
        &self.0
    }
}

/// Writes `file:line:column: key: message`, the source line with a caret, the help and the accepted
/// values. There is no line break at the end.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file)?;
        if let Some(Position { line, column }) = self.position {
            write!(f, "{line}:{column}:")?;
        }
        if !self.key.is_empty() {
            write!(f, " {}:", self.key)?;
        }
        write!(f, " {}", self.message)?;

        if let Some(snippet) = &self.snippet {
            let number = self
                .position
                .map_or(String::new(), |position| position.line.to_string());
            let margin = " ".repeat(number.len());
            let Snippet {
                text,
                before,
                width,
            } = snippet;
            write!(f, "\n  {number} | {}", text.trim_end())?;
            write!(
                f,
                "\n  {margin} | {}{}",
                " ".repeat(*before),
                "^".repeat(*width)
            )?;
        }

        if let Some(help) = &self.help {
            write!(f, "\n  help: {help}")?;
        }
        if let Some(accepted) = &self.accepted {
            write!(f, "\n  accepted: {accepted}")?;
        }
        Ok(())
    }
}

/// A mistake whose span has not been resolved to a file, line and column yet.
#[derive(Clone, Debug)]
pub(crate) struct Problem {
    span: SourceSpan,
    /// The content of the string at `span`, and the part of it that is wrong.
    part: Option<(String, Range<usize>)>,
    diagnostic: Box<Diagnostic>,
}

impl Problem {
    pub(crate) fn new(
        span: SourceSpan,
        key: impl Into<String>,
        message: impl Into<String>,
    ) -> Self {
        let diagnostic = Diagnostic {
            key: key.into(),
            message: message.into(),
            ..Diagnostic::default()
        };
        Problem {
            span,
            part: None,
            diagnostic: Box::new(diagnostic),
        }
    }

    /// Narrows the position to a byte `range` of the string value, whose content is `text`.
    pub(crate) fn in_string(mut self, text: &str, range: Range<usize>) -> Self {
        self.part = Some((text.to_owned(), range));
        self
    }

    /// Moves the position, and keeps the key.
    pub(crate) fn moved_to(mut self, span: SourceSpan) -> Self {
        self.span = span;
        self
    }

    /// Adds a phrase that describes the valid values or keys.
    pub(crate) fn accepted(mut self, accepted: impl Into<String>) -> Self {
        self.diagnostic.accepted = Some(accepted.into());
        self
    }

    /// Adds a likely correction.
    pub(crate) fn help(mut self, help: impl Into<Option<String>>) -> Self {
        self.diagnostic.help = help.into();
        self
    }

    /// Returns the error for a mistake in `text`, which is the argument of an `option` and no layer.
    pub(crate) fn in_argument(self, option: &str, text: &str) -> LoadError {
        let range = self.part.map_or(0..text.len(), |(_, range)| range);
        let sources = Sources::new(vec![crate::Layer::scenario(option, text)]);
        LoadError(Box::new(Diagnostic {
            file: option.to_owned(),
            key: String::new(),
            snippet: sources.snippet(range.into()),
            ..*self.diagnostic
        }))
    }

    /// Looks up the file, the position and the source line of the mistake.
    pub(crate) fn resolve(self, sources: &Sources) -> LoadError {
        let Problem {
            span,
            part,
            mut diagnostic,
        } = self;
        let span = part.map_or(span, |(text, range)| sources.narrow(span, &text, range));
        diagnostic.file = sources.layer(span).origin().to_owned();
        diagnostic.position = sources.position(span);
        diagnostic.snippet = sources.snippet(span);

        // Nobody can see this cause in the snippet. In a whole table or array, it may be part of a valid text.
        let marked = sources.text_of(span);
        if !marked.starts_with(['{', '[']) {
            diagnostic.help = pasted_character(marked).or(diagnostic.help);
        }
        LoadError(diagnostic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diagnostic_shows_its_line_and_a_caret() {
        let sources = Sources::new(vec![crate::Layer::scenario(
            "f.toml",
            "title = \"t\"\nduration = 5\n",
        )]);
        let problem = Problem::new((23..24).into(), "duration", "is an integer");
        let text = problem
            .accepted("a duration")
            .help("add s".to_owned())
            .resolve(&sources)
            .to_string();
        let expected = "f.toml:2:12: duration: is an integer\n  2 | duration = 5\n    |            ^\n  \
                        help: add s\n  accepted: a duration";
        assert_eq!(text, expected);
    }
}
