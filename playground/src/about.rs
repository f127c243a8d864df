//! Turns the `about` of a scenario, its description in Markdown, into steps that the page shows one by one.
//!
//! For example, `All is well. At 2 s, broker 1 stops. It stays down.` has two steps. The second has the time 2 s.

use isrlab_sim::engine::SimDuration;
use serde::Serialize;

use crate::ms;

/// One or more sentences that the page shows together.
#[derive(Debug, Serialize)]
pub(crate) struct Passage {
    /// The virtual time in milliseconds; `None` if the step has no time.
    at: Option<f64>,
    /// One line without Markdown.
    text: String,
}

/// Returns a step for each paragraph, list item, and sentence that begins like `At 12.5 s, ` or `At 700ms, `.
pub(crate) fn steps(about: &str) -> Vec<Passage> {
    let about = about.replace("\r\n", "\n").replace("\n- ", "\n\n");
    let mut steps: Vec<Passage> = Vec::new();
    for paragraph in about.split("\n\n") {
        for (index, sentence) in plain(paragraph).split_inclusive(". ").enumerate() {
            let at = time_of(sentence);
            let text = sentence.trim_end().to_owned();
            match steps.last_mut() {
                Some(step) if index > 0 && at.is_none() => step.text += &format!(" {text}"),
                _ => steps.push(Passage { at, text }),
            }
        }
    }
    steps
}

/// Joins the lines, and removes the marks of code and emphasis.
fn plain(markdown: &str) -> String {
    let mut is_emphasized = false;
    let mut words = Vec::new();
    for word in markdown.split_whitespace() {
        // A star opens emphasis only directly before a word, so `2 * 3` stays.
        let rest = word.trim_start_matches('*');
        if word.starts_with('*') && rest.starts_with(char::is_alphanumeric) {
            is_emphasized = true;
        }

        let marks: &[char] = if is_emphasized { &['`', '*'] } else { &['`'] };
        words.push(word.replace(marks, ""));

        if rest.contains('*') {
            is_emphasized = false;
        }
    }
    words.join(" ")
}

/// Returns the time of a sentence that begins like `At 12.5 s, `, in milliseconds.
///
/// Also reads the sentence that ends the story of a failure: `So a-0 violates "…", first at 90 s.`
fn time_of(sentence: &str) -> Option<f64> {
    let time = if let Some(rest) = sentence.strip_prefix("So ") {
        let (_, time) = rest
            .split_once(", first at ")
            .or(rest.split_once(", found at "))?;
        time.trim_end_matches(['.', ' '])
    } else {
        let (time, _) = sentence.strip_prefix("At ")?.split_once(", ")?;
        time
    };
    let time: SimDuration = time.replace([' ', ','], "").parse().ok()?;
    Some(ms(time.as_nanos()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paragraphs_items_and_timed_sentences_are_steps() {
        let about = "The *very old* rule of `a.b`\nwaits 2 * 3 s. At most, it fails.\n\n\n\
                     At 12.5 s, it is set to\n2. It stays. At\n140us, it ends:\n- one\n- two\n\nSo it fails, first at 9.5 s. Yes.";
        let wanted = json!([
            { "at": null, "text": "The very old rule of a.b waits 2 * 3 s. At most, it fails." },
            { "at": 12500.0, "text": "At 12.5 s, it is set to 2. It stays." },
            { "at": 0.14, "text": "At 140us, it ends:" },
            { "at": null, "text": "one" },
            { "at": null, "text": "two" },
            { "at": 9500.0, "text": "So it fails, first at 9.5 s. Yes." },
        ]);
        assert_eq!(json!(steps(about)), wanted);
        assert!(steps("").is_empty());
    }
}
