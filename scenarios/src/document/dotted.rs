//! Keys with dots but without quotes, which TOML reads as nested tables.
//!
//! To TOML, `min.insync.replicas = 2` means `min = { insync = { replicas = 2 } }`. In a scenario it is one key.
//! [`join_dotted_keys`] converts such tables back, and [`parse`] accepts the dotted keys that TOML would refuse.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use super::{join, unquoted_quantity};
use crate::file::schema::SchemaNode;
use crate::text::diagnostic::Problem;
use crate::text::suggest::pasted_character;

/// Parses a scenario.
///
/// TOML refuses `target` together with an unquoted `target.latency`, because a string cannot also
/// be a table. So if parsing fails, this function parses a copy in which underscores replace the
/// dots in keys. Byte positions are the same in both texts. The copy is stored in `masked`, because
/// the result may borrow from it.
pub(super) fn parse<'a>(
    text: &'a str,
    masked: &'a mut Option<String>,
) -> Result<DeTable<'a>, Problem> {
    if let Ok(table) = DeTable::parse(text) {
        return Ok(table.into_inner());
    }

    let masked = masked.insert(hide_dots(text));
    let table = DeTable::parse(masked).map_err(|error| {
        let span = error.span().unwrap_or(text.len()..text.len());
        let cause = pasted_word(text, span.start).or_else(|| unquoted_quantity(text, span.start));
        cause.unwrap_or_else(|| {
            Problem::new(span.into(), "", error.message()).accepted("a TOML 1.0 document")
        })
    })?;
    restore_table(table.into_inner(), text, masked)
}

/// Returns the first unquoted word with a [`pasted_character`], up to the end of the line at `offset`.
/// The parser itself often reports the word after it.
fn pasted_word(text: &str, offset: usize) -> Option<Problem> {
    let tokens = Source::new(text).lex();
    let mut words = tokens
        .take_while(|token| token.kind() != TokenKind::Newline || token.span().start() < offset)
        .filter(|token| token.kind() == TokenKind::Atom)
        .map(|token| token.span().start()..token.span().end());
    let word = words.find(|word| pasted_character(&text[word.clone()]).is_some())?;
    Some(Problem::new(
        word.into(),
        "",
        "has a character that TOML does not allow here",
    ))
}

/// Replaces the dots in unquoted keys by underscores. Keeps the dots after the name of a nested
/// table, and all dots of a key that the schema does not have.
fn hide_dots(text: &str) -> String {
    let keys: Vec<_> = SchemaNode::tables().flat_map(SchemaNode::keys).collect();
    let mut masked = text.to_owned();

    // The byte range of the latest words and dots without a gap. It is a key if `=` follows.
    let mut candidate: Option<Range<usize>> = None;
    for token in Source::new(text).lex() {
        let span = token.span();
        match token.kind() {
            TokenKind::Atom | TokenKind::Dot => {
                let start = match &candidate {
                    Some(adjacent) if adjacent.end == span.start() => adjacent.start,
                    _ => span.start(),
                };
                candidate = Some(start..span.end());
            }
            TokenKind::Whitespace => {}
            TokenKind::Equals => {
                if let Some(Range { start, end }) = candidate.take() {
                    let hidden = part_to_hide(&text[start..end], &keys);
                    masked.replace_range(start..start + hidden.len(), &hidden.replace('.', "_"));
                }
            }
            _ => candidate = None,
        }
    }
    masked
}

/// Returns the beginning of `key` whose dots belong to one name. The longest matching key of the schema decides.
///
/// That is all of `target.latency`, but only `request.latency` of `request.latency.mean`, because a delay can be a
/// table. The result is empty for an unknown key.
fn part_to_hide<'k>(key: &'k str, known_keys: &[(&str, SchemaNode)]) -> &'k str {
    let longest = known_keys
        .iter()
        .filter(|(name, _)| *name == key || extends(key, name))
        .map(|(name, schema)| (name.len(), schema.takes_table()))
        .max();
    match longest {
        Some((length, takes_table)) if takes_table => &key[..length],
        Some(_) => key,
        None => "",
    }
}

/// Whether `key` is `prefix`, a dot, and more.
fn extends(key: &str, prefix: &str) -> bool {
    key.strip_prefix(prefix)
        .is_some_and(|rest| rest.starts_with('.'))
}

/// Restores the original key names from `text` in a table that was parsed from `masked`.
fn restore_table<'a>(table: DeTable<'a>, text: &str, masked: &str) -> Result<DeTable<'a>, Problem> {
    let mut restored = DeTable::new();
    for (key, value) in table {
        let span = key.span();
        // Only masked keys are taken from the text. Other keys may have quotes there.
        let name = match text.get(span.clone()) {
            Some(written) if Some(written) != masked.get(span.clone()) => written,
            _ => key.get_ref().as_ref(),
        };
        let key = Spanned::new(span, DeString::Owned(name.to_owned()));
        let earlier = restored.insert(key.clone(), restore(value, text, masked)?);
        if earlier.is_some() {
            return Err(given_twice(&key, name.to_owned()));
        }
    }
    Ok(restored)
}

/// Applies [`restore_table`] to each table within a value.
fn restore<'a>(
    value: Spanned<DeValue<'a>>,
    text: &str,
    masked: &str,
) -> Result<Spanned<DeValue<'a>>, Problem> {
    let span = value.span();
    let value = match value.into_inner() {
        DeValue::Table(table) => DeValue::Table(restore_table(table, text, masked)?),
        DeValue::Array(array) => {
            let elements = array
                .into_iter()
                .map(|element| restore(element, text, masked));
            DeValue::Array(elements.collect::<Result<_, _>>()?)
        }
        scalar => scalar,
    };
    Ok(Spanned::new(span, value))
}

fn given_twice(key: &Spanned<DeString<'_>>, path: String) -> Problem {
    let help = "an unquoted name with dots and the quoted name are the same key: keep one of them";
    Problem::new(key.span().into(), path, "is given twice").help(help.to_owned())
}

/// TOML reads an unquoted `min.insync.replicas` as nested tables. Turns those into one key.
pub(super) fn join_dotted_keys(
    table: &mut DeTable<'_>,
    schema: SchemaNode,
    path: &str,
) -> Result<(), Problem> {
    if !table.values().any(|value| value.get_ref().is_table()) {
        return Ok(());
    }

    let names = schema.key_names();
    // Entries go onto this stack in reverse, so that they keep their order.
    let mut pending: Vec<_> = std::mem::take(table).into_iter().rev().collect();
    while let Some((key, mut value)) = pending.pop() {
        let name: &str = key.get_ref();
        if let DeValue::Table(inner) = value.get_mut()
            && !schema.key(name).is_some_and(SchemaNode::takes_table)
            && names.iter().any(|other| extends(other, name))
        {
            for (rest, inner_value) in std::mem::take(inner).into_iter().rev() {
                let joined = DeString::Owned(join(name, rest.get_ref()));
                pending.push((Spanned::new(rest.span(), joined), inner_value));
            }
        } else if table.insert(key.clone(), value).is_some() {
            return Err(given_twice(&key, join(path, name)));
        }
    }
    Ok(())
}
