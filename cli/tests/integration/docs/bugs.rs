//! The pages on Kafka's bugs agree with the list of bugs, and with the stored runs that they quote.
//!
//! The list is the table in `docs/bugs/index.md`. A page's *stored runs* are the `.json` and `.txt` files
//! of `kafka/validation` that it names.

use itertools::Itertools;
use serde_json::Value;

use super::links::anchor;
use crate::common::{files, root};

const LIST: &str = "docs/bugs/index.md";

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).expect(path)
}

/// One row of the list.
struct Bug {
    name: String,
    /// The text of its page, or of its section if it shares a page.
    page: String,
    /// Starts with its kind, such as "Loss:".
    effect: String,
    needs: String,
    is_known: bool,
    fix_tested: String,
}

impl Bug {
    fn parse(row: &str) -> Bug {
        let cells: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
        let [link, effect, needs, _versions, _found_by, known, fix_tested] = cells[..] else {
            panic!("a row needs seven cells: {row}");
        };
        let (name, target) = link.split_once("](").unwrap();
        Bug {
            name: name.trim_matches(['[', '`']).to_owned(),
            page: linked_text(target.trim_end_matches(')')),
            effect: effect.to_owned(),
            needs: needs.to_owned(),
            is_known: known != "not found",
            fix_tested: fix_tested.to_owned(),
        }
    }

    fn has_command(&self) -> bool {
        self.page.contains(" --kafka 4.") || self.page.contains("/findings/run ")
    }

    /// Whether one command makes Kafka lose acknowledged records, without a failed disk.
    fn is_worst_loss(&self) -> bool {
        self.has_command() && self.effect.starts_with("Loss:") && !self.needs.contains("disk")
    }

    /// Whether `RELEASING.md` asks to report this bug.
    fn is_to_report(&self) -> bool {
        read("RELEASING.md").contains(&format!("[`{}`]", self.name))
    }

    /// Returns the kind of its effect, such as `Loss`.
    fn harm(&self) -> &str {
        self.effect.split_once(':').unwrap().0
    }

    fn stored_runs(&self) -> Vec<StoredRun> {
        self.page
            .split('`')
            .filter(|span| span.starts_with("kafka/validation/"))
            .filter(|path| path.ends_with(".json") || path.ends_with(".txt"))
            .map(StoredRun::load)
            .collect()
    }
}

/// Returns the page or the section to which a link of the list leads.
fn linked_text(target: &str) -> String {
    let (file, fragment) = target.split_once('#').unwrap_or((target, ""));
    let page = read(&format!("docs/bugs/{file}"));
    if fragment.is_empty() {
        return page;
    }
    page.split("\n## ")
        .find(|section| anchor(section.lines().next().unwrap()) == fragment)
        .expect(target)
        .to_owned()
}

fn bugs_in(text: &str) -> Vec<Bug> {
    let rows = text.lines().filter(|row| row.starts_with("| [`"));
    rows.map(Bug::parse).collect()
}

/// Returns the bugs of all tables.
fn bugs() -> Vec<Bug> {
    bugs_in(&read(LIST))
}

/// Returns the bugs that the latest Kafka version has, which are those before the first section.
fn open_bugs() -> Vec<Bug> {
    bugs_in(read(LIST).split("\n## ").next().unwrap())
}

/// A run on real brokers.
struct StoredRun {
    command: String,
    /// `fix` or `control` for a run that should not show the bug; `None` for a run that should.
    remedy: Option<&'static str>,
    has_violation: bool,
    log: Vec<String>,
    /// The words in which a page must give the result.
    result: String,
}

impl StoredRun {
    fn load(path: &str) -> StoredRun {
        let text = read(path);
        if path.ends_with(".json") {
            return StoredRun::of_recording(path, &serde_json::from_str(&text).unwrap());
        }

        let line_after = |prefix: &str| {
            let rest = text.lines().find_map(|line| line.strip_prefix(prefix));
            rest.expect(path).to_owned()
        };
        let has_fix = text.contains("Fixes.java");
        let is_control = path.ends_with("-control.txt");
        StoredRun {
            command: line_after("$ "),
            remedy: has_fix.then_some("fix").or(is_control.then_some("control")),
            has_violation: !text.ends_with("exit code 0\n"),
            log: text.lines().map(str::to_owned).collect(),
            result: line_after("Result: "),
        }
    }

    fn of_recording(path: &str, recording: &Value) -> StoredRun {
        let values = &recording["observed"]["values"];
        let lost = values["records_lost"].as_u64().unwrap();
        let duplicated = values["records_duplicated"].as_u64().unwrap();
        let failed = values["records_failed"].as_u64().unwrap();
        let violated = values["violated"].as_str().unwrap();
        let acknowledged = &values["records_acked"];
        let faults = strings(&recording["controller_faults"]);

        let result = if lost > 0 {
            format!("lost {lost} of {acknowledged} acknowledged records")
        } else if duplicated > 0 {
            format!("duplicated {duplicated} of {acknowledged} acknowledged records")
        } else if !faults.is_empty() {
            format!("resigned {} times", faults.len())
        } else if violated != "none" && failed > 0 {
            format!("violated `{violated}`, and {failed} of its records failed")
        } else if violated != "none" {
            format!("violated `{violated}`")
        } else {
            "violated no guarantee".to_owned()
        };

        let scenario = scenario_argument(path, recording["name"].as_str().unwrap());
        let kafka = recording["kafka"].as_str().unwrap();
        let fixes = strings(&recording["setup"]["fixes"]);
        let mut command = format!("isrlab reproduce {scenario} --kafka {kafka}");
        if !fixes.is_empty() {
            command += &format!(" --fixed {}", fixes.join(","));
        }

        StoredRun {
            command,
            remedy: (!fixes.is_empty()).then_some("fix"),
            has_violation: violated != "none",
            log: [strings(&recording["log"]), faults].concat(),
            result,
        }
    }
}

/// Returns the items of a list of strings; none if the list is absent.
fn strings(list: &Value) -> Vec<String> {
    list.as_array()
        .into_iter()
        .flatten()
        .map(|item| item.as_str().unwrap().to_owned())
        .collect()
}

/// Returns the path of a recording's scenario, or its name if it is in the library.
///
/// `kafka/validation/recordings/README.md` gives the order of these places.
fn scenario_argument(recording_path: &str, name: &str) -> String {
    let (beside, _) = recording_path.rsplit_once('/').unwrap();
    [beside, "kafka/validation/scenarios"]
        .into_iter()
        .map(|folder| format!("{folder}/{name}.toml"))
        .find(|path| root().join(path).exists())
        .unwrap_or_else(|| name.to_owned())
}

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

/// Returns the lines of a page's `text` blocks.
fn quoted_lines(page: &str) -> Vec<&str> {
    page.split("```text\n")
        .skip(1)
        .flat_map(|block| block.split_once("\n```").unwrap().0.lines())
        .collect()
}

#[test]
fn each_page_gives_the_commands_and_results_of_its_stored_runs() {
    for bug in bugs() {
        let name = &bug.name;
        let runs = bug.stored_runs();
        let page = bug.page.replace("&&\n", "&& ");
        for run in &runs {
            assert!(
                page.contains(&run.result),
                "{name} must say: {}",
                run.result
            );
            let has_command = page.lines().any(|line| line.trim() == run.command);
            assert!(has_command, "{name} must have the line: {}", run.command);
        }

        for (start, verb) in page.match_indices("lost ") {
            let claim = &page[start..];
            let has_figure = claim[verb.len()..].starts_with(|next: char| next.is_ascii_digit());
            let is_stored = runs.iter().any(|run| claim.starts_with(&run.result));
            assert!(is_stored || !has_figure, "no run of {name} {claim:.20}");
        }
    }
}

#[test]
fn each_page_quotes_only_stored_log_lines() {
    for bug in bugs() {
        let runs = bug.stored_runs();
        let quotes = quoted_lines(&bug.page);
        assert_eq!(quotes.is_empty(), runs.is_empty(), "{}", bug.name);

        for quote in quotes {
            let is_stored = runs
                .iter()
                .flat_map(|run| &run.log)
                .any(|line| is_shortened(quote, line));
            assert!(is_stored, "no run of {} has {quote}", bug.name);
        }
    }
}

#[test]
fn each_bug_with_a_command_has_one_run_that_shows_it() {
    for bug in bugs().into_iter().filter(Bug::has_command) {
        let runs = bug.stored_runs();
        let released: Vec<&StoredRun> = runs.iter().filter(|run| run.remedy.is_none()).collect();
        assert_eq!(released.len(), 1, "{}", bug.name);
        assert!(released[0].has_violation, "{}", bug.name);
        assert!(!released[0].log.is_empty(), "{}", bug.name);
    }
}

#[test]
fn the_list_says_which_fixes_ran_on_brokers() {
    for bug in bugs() {
        let name = &bug.name;
        let runs = bug.stored_runs();
        for run in runs.iter().filter(|run| run.remedy.is_some()) {
            assert!(!run.has_violation && !run.log.is_empty(), "{name}");
        }

        let is_stored = runs.iter().any(|run| run.remedy == Some("fix"));
        let has_patch = is_stored || bug.page.contains(" --fixed ");
        assert_eq!(bug.fix_tested == "brokers", is_stored, "{name}");
        assert_eq!(bug.fix_tested.starts_with("brokers"), has_patch, "{name}");
    }
}

#[test]
fn the_runs_of_the_stale_elr_index_show_the_fix_and_the_workaround() {
    let released = read("kafka/validation/findings/stale-elr-index-4.4.0.txt");
    let fixed = read("kafka/validation/findings/stale-elr-index-4.4.0-fixed.txt");
    for (run, exit_code) in [(&released, 1), (&fixed, 0)] {
        assert!(run.contains("Kafka version: 4.4.0\n"));
        assert!(run.ends_with(&format!("exit code {exit_code}\n")));
    }

    assert!(released.contains("without a snapshot, and broker 2 made it resign again"));
    assert!(released.contains("from the snapshot, and broker 2 is unfenced"));
}

#[test]
fn the_numbers_of_bugs_are_those_of_the_list() {
    let bugs = open_bugs();
    let count = |applies: fn(&Bug) -> bool| bugs.iter().filter(|bug| applies(bug)).count();
    let listed = bugs.len();
    let repeatable = count(Bug::has_command);
    let without_command = listed - repeatable;
    let known = count(|bug| bug.is_known);
    let not_found = listed - known;

    let losses = count(Bug::is_worst_loss);
    let repeatable_known = count(|bug| bug.is_known && bug.has_command());

    let in_list = [
        format!("lists {listed} bugs, ordered by harm. You can reproduce {repeatable} of them"),
        format!("The other {without_command} ("),
        format!("{known} are known or partly known. For the other {not_found} we"),
    ];
    let in_readme = [
        format!("[{repeatable} bugs]({LIST})"),
        format!("{losses} of them lose records without a failed disk"),
        format!("At least {repeatable_known} were partly or fully known"),
    ];

    assert_says(LIST, &in_list);
    assert_says("README.md", &in_readme);
}

#[test]
fn the_list_is_ordered_by_harm() {
    let bugs = open_bugs();
    let harms = bugs.iter().map(Bug::harm).dedup().join(", ");
    let expected = "Loss, Resignation, Outage, Wrong replicas, Duplicates, Wrong order, Truncation";
    assert_eq!(harms, expected);
}

#[test]
fn the_worst_bugs_are_to_be_reported() {
    for bug in bugs() {
        let is_serious = bug.is_worst_loss() || bug.harm() == "Resignation";
        assert!(bug.is_to_report() || !is_serious, "{}", bug.name);
    }
}

#[test]
fn each_report_of_a_loss_or_a_resignation_starts_with_its_result() {
    for bug in bugs() {
        if !["Loss", "Resignation"].contains(&bug.harm()) {
            continue;
        }
        let start = bug.page.lines().take(8).join("\n");
        for label in ["**Expected:**", "**Actual:**", "**How likely:**"] {
            assert!(start.contains(label), "{} lacks {label}", bug.name);
        }
    }
}

#[test]
fn each_junit_test_that_a_page_runs_exists() {
    let sources: String = files(&root().join("kafka/tests"))
        .iter()
        .filter_map(|path| std::fs::read_to_string(path).ok())
        .collect();
    let sources = sources.to_lowercase();

    for bug in bugs() {
        let has_test = sources.contains(&format!("void test{}(", bug.name.replace('-', "")));
        let has_command = bug
            .page
            .contains(&format!("`kafka/tests/run {}`", bug.name));
        assert_eq!(has_command, has_test, "{}", bug.name);
    }
}

#[test]
fn the_range_of_errors_is_that_of_the_twenty_runs() {
    let table = read("kafka/validation/recordings/twenty/blind.md");
    let errors: Vec<u32> = table
        .lines()
        .filter_map(|row| row.strip_suffix(" % |"))
        .map(|row| row.rsplit(' ').next().unwrap().parse().unwrap())
        .collect();
    let lowest = errors.iter().min().unwrap();
    let highest = errors.iter().max().unwrap();

    let crash = table.lines().find(|row| row.contains("| broker-killed |"));
    let crash_error = crash.unwrap().rsplit('|').nth(1).unwrap().trim();

    let claims = [
        format!("errors of {lowest} to {highest} %"),
        format!("a plain crash is {crash_error} off"),
    ];
    assert_says("README.md", &claims);
    assert_says("docs/findings/validation.md", &claims);
}

#[track_caller]
fn assert_says(path: &str, claims: &[String]) {
    let page = read(path);
    for claim in claims {
        assert!(page.contains(claim.as_str()), "{path} must say: {claim}");
    }
}
