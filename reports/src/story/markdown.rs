//! Puts text from a scenario into the Markdown of a story.

/// Markdown needs at least this many backticks around a code block.
const FENCE_LENGTH_MIN: usize = 3;

/// Escapes a text from a file, so that it cannot add HTML, a link, an image or a code block.
pub(super) fn text(text: &str) -> String {
    let escapes = [
        ("\\", "\\\\"),
        ("<", "&lt;"),
        ("`", "\\`"),
        ("~", "\\~"),
        ("](", "]\\("),
        ("]:", "]\\:"),
    ];
    escapes
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}

/// Returns a code block that `lines` cannot close. They must end with a line break.
pub(super) fn code_block(language: &str, lines: &str) -> String {
    let backtick_runs = lines.split(|c| c != '`');
    let longest_run = backtick_runs.map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(FENCE_LENGTH_MIN.max(longest_run + 1));
    format!("{fence}{language}\n{lines}{fence}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_cannot_add_markup() {
        assert_eq!(
            text(r"<b> ![a](b) \` [1, 2]"),
            r"&lt;b> ![a]\(b) \\\` [1, 2]"
        );
        assert_eq!(code_block("toml", "```\n"), "````toml\n```\n````\n");
    }
}
