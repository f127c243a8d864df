//! The pages on Kafka's bugs agree with each other, and with the stored runs that they quote.

const PAGE: &str = include_str!("../../../docs/findings/stale-elr-index.md");
const RELEASED: &str = include_str!("../../../kafka/validation/findings/stale-elr-index-4.4.0.txt");
const FIXED: &str =
    include_str!("../../../kafka/validation/findings/stale-elr-index-4.4.0-fixed.txt");

/// Checks whether `line` has the parts of `quote` in order. The mark `…` stands for omitted text.
fn is_shortened(quote: &str, line: &str) -> bool {
    let mut rest = line;
    for part in quote.split('…') {
        match rest.split_once(part.trim()) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    true
}

#[test]
fn the_report_on_the_stale_elr_index_quotes_its_stored_runs() {
    let page = PAGE.replace("&&\n", "&& ");
    for (run, exit_code) in [(RELEASED, 1), (FIXED, 0)] {
        for prefix in ["$ ", "Result: "] {
            let stored = run.lines().find_map(|line| line.strip_prefix(prefix));
            assert!(page.contains(stored.unwrap()), "the page lacks {stored:?}");
        }
        assert!(run.contains("Kafka version: 4.4.0\n"));
        assert!(run.ends_with(&format!("exit code {exit_code}\n")));
    }

    // These steps are the evidence for the workaround.
    assert!(RELEASED.contains("without a snapshot, and broker 2 made it resign again"));
    assert!(RELEASED.contains("from the snapshot, and broker 2 is unfenced"));

    let (_, block) = PAGE.split_once("```text\n").unwrap();
    let (quotes, _) = block.split_once("\n```").unwrap();
    for quote in quotes.lines() {
        let is_stored = RELEASED.lines().any(|line| is_shortened(quote, line));
        assert!(is_stored, "the stored run lacks {quote}");
    }
}

#[test]
fn the_numbers_of_bugs_are_those_of_the_list() {
    let list = include_str!("../../../docs/findings/fuzzing.md");
    let rows: Vec<&str> = list.lines().filter(|row| row.starts_with("| [`")).collect();
    let simulated = rows.iter().filter(|row| row.contains("| Simulator: "));
    let listed = rows.len();
    let repeatable = listed - simulated.count();

    let sentences = format!("lists {listed} bugs. You can reproduce {repeatable} of them");
    assert!(list.contains(&sentences), "the list must say: {sentences}");
    let link = format!("[{repeatable} bugs](docs/findings/fuzzing.md)");
    let readme = include_str!("../../../README.md");
    assert!(readme.contains(&link), "the README must say: {link}");
}
