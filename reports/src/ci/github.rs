//! Annotations that GitHub shows next to the lines of a scenario file.

use super::cases::{Case, Outcome};

/// GitHub shows no more than ten errors of a step.
const SHOWN_MAX: usize = 10;

/// Formats failed and skipped cases as workflow commands, one per line. Failures come first.
///
/// `name` is the scenario's name, which starts each title.
pub fn annotations(name: &str, cases: &[Case]) -> String {
    let mut out = String::new();
    for level in ["error", "warning"] {
        let mut messages = cases
            .iter()
            .filter_map(|case| match (level, &case.outcome) {
                ("error", Outcome::Failed { message, .. })
                | ("warning", Outcome::Skipped(message)) => Some((case, message)),
                _ => None,
            });
        for (case, message) in messages.by_ref().take(SHOWN_MAX) {
            let file_and_line = match case.place.rsplit_once(':') {
                // Library scenarios are not files of the tested repository.
                Some((file, line)) if !file.starts_with("library/") => {
                    format!(
                        "file={},line={},",
                        escape_property(file),
                        escape_property(line)
                    )
                }
                _ => String::new(),
            };
            let title = escape_property(&format!("{name} under {}: {}", case.suite, case.name));
            out += &format!(
                "::{level} {file_and_line}title={title}::{}\n",
                escape_data(message)
            );
        }
        if let more @ 1.. = messages.count() {
            out += &format!(
                "::{level} title={}::and {more} more like it\n",
                escape_property(name)
            );
        }
    }
    out
}

fn escape_data(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn case(name: &str, place: &str, outcome: Outcome) -> Case {
        Case {
            suite: "pre-4485".into(),
            name: name.into(),
            place: place.into(),
            outcome,
        }
    }

    #[test]
    fn texts_cannot_break_out_of_a_command() {
        let failed = Outcome::Failed {
            message: "100 %\n::error::x".into(),
            details: String::new(),
        };
        let cases = [
            case("a, b: c", "my:dir/s.toml:12", failed.clone()),
            case("fine", "s.toml:1", Outcome::Passed),
            case(
                "never",
                "library/x.toml:3",
                Outcome::Skipped("no fault".into()),
            ),
        ];
        assert_eq!(
            annotations("s", &cases),
            "::error file=my%3Adir/s.toml,line=12,title=s under pre-4485%3A a%2C b%3A c::100 %25%0A::error::x\n\
             ::warning title=s under pre-4485%3A never::no fault\n"
        );
        let many = vec![case("n", "", failed); 25];
        let text = annotations("s", &many);
        assert_eq!(text.lines().count(), 11);
        assert!(text.ends_with("and 15 more like it\n"), "{text}");
    }
}
