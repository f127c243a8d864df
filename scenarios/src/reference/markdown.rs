//! Writes the Markdown of reference pages.

use itertools::Itertools;

/// Returns a Markdown table with an empty line before it; nothing if it has no rows.
///
/// Rows that differ only in their first cell become one row.
pub fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let line = |cells: [String; N]| {
        format!(
            "| {} |\n",
            cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
        )
    };

    let mut merged: Vec<[String; N]> = Vec::new();
    for row in rows {
        match merged.iter_mut().find(|earlier| earlier[1..] == row[1..]) {
            Some(same) => same[0] += &format!(", {}", row[0]),
            None => merged.push(row),
        }
    }

    let body: String = merged.into_iter().map(line).collect();
    if body.is_empty() {
        return body;
    }
    format!(
        "\n| {} |\n|{}\n{body}",
        header.join(" | "),
        " --- |".repeat(N)
    )
}

/// Formats a text as inline code.
pub fn code(text: &str) -> String {
    format!("`{text}`")
}

/// Formats each name as inline code, with commas between them.
pub(crate) fn code_list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    names.into_iter().map(code).join(", ")
}
