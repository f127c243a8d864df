//! Wording for error messages: "did you mean" suggestions, lists and excerpts.

use isrlab_sim::summary::Metric;
use isrlab_sim::summary::metric::Prominence;
use itertools::Itertools;

/// The advice for a rule file that asks for state or rates.
pub(crate) const RULE_IN_RUST: &str = "an ISR rule with state or rates must be written in Rust; cli/examples/rule.rs keeps a moving average for each follower";

/// Longer names get no suggestion. Nobody misspells such a long name, and comparing it is slow.
const NAME_BYTES_MAX: usize = 300;

/// A name may have one typo for every this many bytes. Allowing more would also match unrelated names.
const BYTES_PER_TYPO: usize = 5;

/// Many descriptions have these words, so a match with one says nothing.
const STOP_WORDS: &[&str] = &["and", "in", "is", "no", "of", "on", "out", "the", "to"];

/// The most metrics that a message suggests, so that it stays short.
const METRICS_MAX: usize = 3;

/// A shorter text is a part of too many metrics to suggest them.
const METRIC_BYTES_MIN: usize = 4;

/// A suggested metric has a higher score than this. A lower limit finds more typos, but also unrelated names.
/// The score is the Jaro-Winkler similarity, from 0 to 1, unless one of the next two applies.
const SCORE_THRESHOLD: f64 = 0.85;
/// The score of a metric whose name contains the text.
const SCORE_IN_NAME: f64 = 1.0;
/// The score of a main metric whose label contains the text. These metrics come first.
const SCORE_IN_LABEL: f64 = 2.0;

/// Names the first character in `text` that is invisible or looks like ASCII, as in text from a web page or a document.
pub(crate) fn pasted_character(text: &str) -> Option<String> {
    text.chars().find_map(|c| {
        let (name, remedy) = match c {
            '\u{a0}' | '\u{202f}' => ("a no-break space", "write an ordinary space"),
            _ if c.is_whitespace() && !c.is_ascii() => {
                ("a special space", "write an ordinary space")
            }
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => {
                ("an invisible character", "delete it")
            }
            '‘'..='‟' => ("a curly quote", "write a straight quote"),
            '‐'..='―' | '−' => ("a dash", "write -"),
            'µ' | 'μ' => ("a micro sign", "write u"),
            _ => return None,
        };
        Some(format!(
            "this has {name} (U+{:04X}); {remedy}",
            u32::from(c)
        ))
    })
}

/// Returns the most similar known name, if `name` could be a misspelling or a part of it, or has its words in another order.
pub fn nearest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > NAME_BYTES_MAX {
        return None;
    }

    let normalize = |text: &str| text.to_lowercase().replace(['_', '-', ' '], ".");
    let wanted = normalize(name);
    let distance = |candidate: &str| {
        let candidate = normalize(candidate);
        // Another order of the words counts as one typo.
        if candidate != wanted && has_same_words(&candidate, &wanted) {
            return Some(1);
        }

        let typos_max = (wanted.len() / BYTES_PER_TYPO).max(1);
        let is_part = has_words_of(&candidate, &wanted) || has_words_of(&wanted, &candidate);
        // The distance is slow to compute, and at least the difference in length.
        if !is_part && wanted.chars().count().abs_diff(candidate.len()) > typos_max {
            return None;
        }
        let distance = strsim::damerau_levenshtein(&wanted, &candidate);
        let is_typo = distance <= typos_max && distance < wanted.len();
        (is_part || is_typo).then_some(distance)
    };

    names
        .filter_map(|candidate| Some((distance(candidate)?, candidate)))
        .min_by_key(|&(distance, _)| distance)
        .map(|(_, candidate)| candidate)
}

/// Whether two names have the same words between their dots, in any order.
pub(crate) fn has_same_words(left: &str, right: &str) -> bool {
    left.len() == right.len() && left.split('.').sorted().eq(right.split('.').sorted())
}

/// Whether `short` has at least two words, and `long` contains them all in the same order. Dots
/// separate the words.
fn has_words_of(long: &str, short: &str) -> bool {
    let mut words = long.split('.');
    short.split('.').count() > 1
        && short
            .split('.')
            .all(|word| words.any(|other| other == word))
}

/// Returns `did you mean "x"?` if there is a similar name.
pub(crate) fn did_you_mean<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<String> {
    nearest(name, names).map(|near| format!("did you mean \"{near}\"?"))
}

/// Suggests the choice that has the most words of `name`, in its own name or else in its description.
///
/// A word also matches a longer one, so `kill` finds "is killed". Of equally good choices, a `common` one wins.
pub(crate) fn nearest_by_meaning<'a>(
    name: &str,
    choices: impl Iterator<Item = (&'a str, &'a str)>,
    common: &[&str],
) -> Option<String> {
    let words_of = |text: &str| {
        let words = text.split(|c: char| !c.is_alphanumeric());
        let words = words.filter(|word| word.len() > 1).map(str::to_lowercase);
        words
            .filter(|word| !STOP_WORDS.contains(&word.as_str()))
            .collect::<Vec<_>>()
    };
    let wanted = words_of(name);
    let matches_in = |text: &str| {
        let words = words_of(text);
        let is_found = |start: &&String| words.iter().any(|word| word.starts_with(*start));
        wanted.iter().filter(is_found).count()
    };

    let scored = choices.map(|(choice, description)| {
        let score = (
            matches_in(&format!("{choice} {description}")),
            common.contains(&choice),
            matches_in(choice),
        );
        (score, choice, description)
    });
    let (_, choice, description) = scored
        .filter(|((matches, ..), ..)| *matches > 0)
        .min_by_key(|(score, ..)| std::cmp::Reverse(*score))?;

    let first_sentence = description.split(". ").next()?.trim_end_matches('.');
    Some(format!("did you mean \"{choice}\"? {first_sentence}."))
}

/// Suggests up to three of the `names` that are metrics with this word in their label, such as `outage`.
pub(crate) fn labelled_metrics<'a>(
    word: &str,
    names: impl Iterator<Item = &'a str>,
) -> Option<String> {
    let words = format!(" {} ", word.to_lowercase().replace('_', " "));
    let has_word = |metric: &&Metric| format!(" {} ", metric.label.to_lowercase()).contains(&words);

    let mut metrics: Vec<_> = names.filter_map(Metric::find).filter(has_word).collect();
    let most_prominent = metrics.iter().map(|metric| metric.prominence).min()?;
    metrics.retain(|metric| metric.prominence == most_prominent);
    metrics.truncate(METRICS_MAX);

    let near: Vec<_> = metrics.iter().map(|metric| metric.name).collect();
    Some(format!("did you mean {}?", quoted_list(&near)))
}

/// Suggests up to three known metrics for an unknown name. It also searches their labels in tables.
pub fn similar_metrics<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> String {
    let similarity = |metric: &str| {
        let labelled = Metric::find(metric)
            .filter(|found| found.label.to_lowercase().contains(&name.to_lowercase()));
        if labelled.is_some_and(|found| found.prominence == Prominence::Main) {
            SCORE_IN_LABEL
        } else if labelled.is_some() || metric.contains(name) {
            SCORE_IN_NAME
        } else {
            strsim::jaro_winkler(name, metric)
        }
    };

    let mut near: Vec<(f64, &str)> = names.map(|metric| (similarity(metric), metric)).collect();
    let has_useful_length = (METRIC_BYTES_MIN..NAME_BYTES_MAX).contains(&name.len());
    near.retain(|&(score, _)| has_useful_length && score > SCORE_THRESHOLD);
    near.sort_by(|(left, _), (right, _)| right.total_cmp(left));
    let near: Vec<&str> = near
        .iter()
        .take(METRICS_MAX)
        .map(|(_, metric)| *metric)
        .collect();

    match near[..] {
        [] => "no metric has this name. The metrics are the columns of summary.csv, which each replay writes".into(),
        _ => format!("did you mean {}?", near.join(" or ")),
    }
}

/// Returns `"a", "b" or "c"`.
pub(crate) fn quoted_list(words: &[&str]) -> String {
    match words {
        [first @ .., last] if !first.is_empty() => {
            format!("\"{}\" or \"{last}\"", first.join("\", \""))
        }
        _ => format!("\"{}\"", words.concat()),
    }
}

/// Shortens user input for one line of a message, and replaces control characters.
pub(crate) fn excerpt(text: &str) -> String {
    const CHARS_MAX: usize = 60;
    let mut chars = text.chars();
    let mut short =
        crate::text::printable::one_line(&chars.by_ref().take(CHARS_MAX).collect::<String>());
    if chars.next().is_some() {
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_similar_names_are_suggested() {
        let known = [
            "replica.lag.time.max.ms",
            "replica.lag.max.messages",
            "replica.fetch.max.bytes",
            "duration",
        ];
        let near = |name: &str| nearest(name, known.into_iter());
        assert_eq!(
            near("replica.lag.tme.max.ms"),
            Some("replica.lag.time.max.ms")
        );
        assert_eq!(
            near("replica_lag_max_messages"),
            Some("replica.lag.max.messages")
        );
        assert_eq!(near("replica.lag.ms"), Some("replica.lag.time.max.ms"));
        assert_eq!(near("Duration"), Some("duration"));
        for unrelated in [
            "replica.socket.timeout.ms",
            "message.max.bytes",
            "log.retention.ms",
            "colour",
            "x",
            "",
        ] {
            assert_eq!(near(unrelated), None, "{unrelated}");
        }
        assert_eq!(near(&"x".repeat(1_000_000)), None);
    }

    #[test]
    fn excerpts_are_short_and_printable() {
        assert_eq!(excerpt("a\u{1b}[31m\n"), "a\u{FFFD}[31m ");
        assert_eq!(excerpt(&"x".repeat(1_000)).chars().count(), 61);
    }

    #[test]
    fn a_few_similar_metrics_are_suggested() {
        let known = [
            "isr_shrinks",
            "isr_expands",
            "isr_flaps",
            "produce_latency_p99_ms",
        ];
        let hint = |name: &str| similar_metrics(name, known.into_iter());
        assert!(hint("isr_shrink").starts_with("did you mean isr_shrinks?"));
        assert!(hint("latency").starts_with("did you mean produce_latency_p99_ms?"));
        assert!(hint("colour").starts_with("no metric"));
    }
}
