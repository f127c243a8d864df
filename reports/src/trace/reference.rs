//! Generates `docs/reference/trace.md` from the tables of kinds and fields.

use super::kinds::{COMMON, FIELDS, Field, KINDS};

/// Returns the page as Markdown.
pub fn trace_reference() -> String {
    let kinds = KINDS.map(|kind| {
        format!(
            "| `{}` | {} | `{}` |\n",
            kind.name,
            kind.meaning,
            kind.fields.join("`, `")
        )
    });
    format!(
        include_str!("reference.md"),
        kinds = kinds.concat(),
        common = table(&COMMON),
        fields = table(&FIELDS)
    )
}

fn table(fields: &[Field]) -> String {
    let rows = fields.iter().map(|field| {
        format!(
            "\n| `{}` | {} | {} |",
            field.name, field.unit, field.meaning
        )
    });
    format!(
        "| field | unit or values | meaning |\n|---|---|---|{}",
        rows.collect::<String>()
    )
}
