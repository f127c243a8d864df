//! The playground: a page on which people break a cluster and see what follows.
//!
//! The page asks, and [`answer`] runs the simulator. `isrlab play` puts a server between the two. An
//! exported page has the same code as WebAssembly (`module.rs`).

mod events;
mod film;
#[cfg(target_family = "wasm")]
mod module;
mod page;
mod reasons;
mod refusals;

pub use page::{Backend, WORKER, page};

use film::Film;
use isrlab_reports::document::{self, Section};
use isrlab_reports::figure::{self, Figure};
use isrlab_runner::{Control, Progress};
use isrlab_reports::{ReportError};
use isrlab_runner::{ClusterSimulator, Plan};
use isrlab_scenarios::{Scenario, keys_of, library};
use isrlab_sim::protocol::Profile;
use serde::{Deserialize, Serialize};

/// The cluster that the playground begins with.
const START: &str = include_str!("../web/start.toml");

/// Samples of all partitions together.
const SAMPLES_MAX: usize = 150_000;
/// Kafka versions side by side.
const PROFILES_MAX: usize = 4;

#[derive(Deserialize)]
#[serde(tag = "ask", rename_all = "lowercase")]
enum Question {
    /// What there is to choose from.
    Choices,
    /// The text of a scenario of the library; the empty name is the cluster to begin with.
    Open { name: String },
    /// What happens in a scenario.
    Run {
        text: String,
        name: String,
        /// If empty, the oldest and the newest that the scenario compares.
        profiles: Vec<String>,
    },
}

#[derive(Serialize)]
#[serde(untagged)]
enum Answer {
    Choices {
        scenarios: Vec<(String, String)>,
        profiles: Vec<&'static str>,
        /// The keys of each table, and what they mean.
        settings: Vec<(&'static str, Vec<(&'static str, String)>)>,
    },
    Text {
        text: String,
    },
    Run(Box<Shown>),
    Problem {
        problem: String,
    },
}

/// A scenario that has run.
#[derive(Serialize)]
struct Shown {
    title: String,
    about: String,
    duration_ms: f64,
    verdict: String,
    /// Faults that had no effect, such as the crash of a broker that was not running.
    idle_faults: Vec<String>,
    /// Tables.
    results: String,
    timeline: Option<Figure>,
    films: Vec<Film>,
}

/// Answers a question of the page, both as JSON.
pub fn answer(question: &str, control: Control<'_>) -> String {
    let answer = match serde_json::from_str(question) {
        Ok(Question::Choices) => choices(),
        Ok(Question::Open { name }) => open(&name),
        Ok(Question::Run { text, name, profiles }) => match shown(&text, &name, &profiles, control) {
            Ok(shown) => Answer::Run(Box::new(shown)),
            Err(problem) => Answer::Problem { problem },
        },
        Err(error) => Answer::Problem { problem: format!("not a question of this page: {error}") },
    };
    serde_json::to_string(&answer).expect("answers are plain data")
}

/// How much of a run is done, from 0 to 100.
pub fn percent(progress: &Progress) -> u32 {
    (100.0 * progress.virtual_ns_done as f64 / progress.virtual_ns.max(1) as f64) as u32
}

fn choices() -> Answer {
    let title = |entry: &isrlab_scenarios::LibraryEntry| {
        Scenario::from_library(entry.name).map(|scenario| scenario.title().to_owned()).unwrap_or_default()
    };
    Answer::Choices {
        scenarios: library().iter().map(|entry| (entry.name.to_owned(), title(entry))).collect(),
        profiles: Profile::all().map(|profile| profile.name).collect(),
        settings: ["[settings]", "[[producer]]", "[[consumer]]", "[[topic]]"]
            .map(|table| (table, keys_of(table)))
            .into(),
    }
}

fn open(name: &str) -> Answer {
    match library().iter().find(|entry| entry.name == name) {
        Some(entry) => Answer::Text { text: entry.text.to_owned() },
        None if name.is_empty() => Answer::Text { text: START.to_owned() },
        None => Answer::Problem { problem: format!("no scenario has the name {name:?}") },
    }
}

fn shown(text: &str, name: &str, profiles: &[String], control: Control<'_>) -> Result<Shown, String> {
    // A name without a folder: a scenario from a link reads no file.
    let origin = format!("{}.toml", name.replace(['/', '\\', ':'], "-"));
    let scenario = Scenario::parse(text, &origin).map_err(|problems| problems.to_string())?;
    let mut plan = Plan::replay(sampled(scenario)?, &origin);
    if profiles.is_empty() {
        // Versions say more than bare ISR rules.
        let versions = plan.profiles.iter().filter(|profile| !profile.changes.is_empty()).copied();
        let versions: Vec<Profile> = versions.collect();
        if !versions.is_empty() {
            plan.profiles = versions;
        }
        let last = plan.profiles.len() - 1;
        plan.profiles.drain(1.min(last)..last);
    } else {
        plan.profiles =
            profiles.iter().take(PROFILES_MAX).map(|name| name.parse()).collect::<Result<_, String>>()?;
    }
    if cfg!(not(target_family = "wasm")) {
        plan.threads = plan.profiles.len();
    }
    let (report, recording) =
        isrlab_reports::output::record(&plan, &ClusterSimulator, control).map_err(|error| match error {
            ReportError::Interrupted => "The run was stopped.".to_owned(),
            error => error.to_string(),
        })?;
    if report.missing_total > 0 {
        return Err("The run was stopped.".to_owned());
    }
    let document = document::replay(&report);
    let is_shown = |section: &&Section| ["violations", "incidents", "lag", "results"].contains(&section.id);
    let films = plan.profiles.iter().zip(&recording.runs).map(|(profile, run)| {
        let spec = plan.scenario.cluster_spec(profile).map_err(|problems| problems.to_string())?;
        Ok(Film::of(&spec, &recording, run))
    });
    let faults = report.cells.iter().flat_map(|cell| &cell.exercised.faults);
    Ok(Shown {
        idle_faults: faults.filter(|(_, count)| *count == 0).map(|(name, _)| name.clone()).collect(),
        title: report.title.clone(),
        about: report.about.clone(),
        duration_ms: recording.duration_ns as f64 / 1e6,
        verdict: document.verdict.markup().into_string(),
        results: document.sections.iter().filter(is_shown).map(Section::html).collect(),
        films: films.collect::<Result<_, String>>()?,
        timeline: figure::figures(&report, &recording).into_iter().find(|figure| figure.name == "timeline"),
    })
}

/// The scenario with fewer samples if it has many partitions: they would take most of the time.
fn sampled(scenario: Scenario) -> Result<Scenario, String> {
    let spec = scenario.cluster_spec(&scenario.variants()[0]).map_err(|problems| problems.to_string())?;
    let partitions: usize = spec.topics.iter().map(|topic| topic.partitions.len()).sum();
    let samples = (SAMPLES_MAX / partitions.max(1)).max(15) as u64;
    let every_ms = scenario.duration().as_millis() / samples;
    if every_ms <= scenario.sample_every().as_millis() {
        return Ok(scenario);
    }
    let every = ("sample.every".to_owned(), format!("{every_ms}ms"));
    scenario.with_overrides(&[every]).map_err(|problems| problems.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use std::sync::atomic::AtomicBool;

    fn ask(question: Value) -> Value {
        serde_json::from_str(&answer(
            &question.to_string(),
            Control { stop: &AtomicBool::new(false), progress: &|_| () },
        ))
        .unwrap()
    }

    fn text_of(name: &str) -> String {
        ask(json!({ "ask": "open", "name": name }))["text"].as_str().unwrap().to_owned()
    }

    fn run(name: &str, profiles: &[&str]) -> Value {
        ask(json!({ "ask": "run", "text": text_of(name), "name": name, "profiles": profiles }))
    }

    #[test]
    fn the_first_cluster_is_healthy_in_every_version() {
        let shown = run("", &["kafka-0.10.1", "kafka-4.4"]);
        assert!(shown["verdict"].as_str().unwrap().contains("Every replica stayed in the ISR"), "{shown}");
        assert_eq!(shown["films"].as_array().unwrap().len(), 2);
        assert_eq!(shown["films"][1]["events"], json!([]));
    }

    #[test]
    fn a_killed_broker_is_fenced_and_the_reason_leads_back_to_the_fault() {
        let shown = run("broker-killed", &["kafka-4.4"]);
        let events = shown["films"][0]["events"].as_array().unwrap();
        let leader = events.iter().find(|event| event["what"].as_str().unwrap().contains("leads orders-0"));
        let why = leader.unwrap()["why"].as_array().unwrap().iter().map(|line| line.as_str().unwrap());
        let why: Vec<&str> = why.collect();
        assert!(why[0].contains("fenced broker 1"), "{why:?}");
        assert!(why.last().unwrap().contains("\"killed\""), "{why:?}");
    }

    /// The reasons for the first event with these words.
    fn why(name: &str, profile: &str, words: &str) -> String {
        let events = run(name, &[profile])["films"][0]["events"].take();
        let found = events.as_array().unwrap().iter().find(|event| event["what"].to_string().contains(words));
        found.unwrap_or_else(|| panic!("no {words:?} in {events}"))["why"].to_string()
    }

    #[test]
    fn refusals_and_losses_lead_back_to_a_fault() {
        for (name, profile, what, reason) in [
            ("under-min-isr", "kafka-4.4", "NOT_ENOUGH_REPLICAS", "smaller than min.insync.replicas"),
            ("zombie-leader", "kafka-4.4", "REQUEST_TIMED_OUT", "fenced broker 1"),
            ("zombie-leader", "kafka-4.4", "still believes", "no heartbeat"),
            ("zombie-leader", "kafka-4.4", "truncates", "fenced broker 1"),
            ("zombie-leader", "kafka-2.6", "is refused", "fenced broker 1"),
            ("unclean-election", "kafka-4.4", " lost", "No member of the ISR was available"),
            ("rolling-restart", "kafka-4.4", "fenced", "controlled shutdown"),
            ("acks-one-loses", "kafka-4.4", " lost", "waited only for the leader"),
        ] {
            let why = why(name, profile, what);
            assert!(why.contains(reason) && why.contains("The scenario has a fault"), "{what}: {why}");
        }
    }

    #[test]
    fn only_a_leader_that_misses_its_replacement_is_stale() {
        let stale =
            |name| run(name, &["kafka-4.4"])["films"][0]["partitions"][0]["history"]["stale_leaders"].take();
        assert_eq!(stale("broker-killed"), json!([]));
        let [[from, until, broker]]: [[f64; 3]; 1] = serde_json::from_value(stale("zombie-leader")).unwrap();
        assert!(
            (37e3..41e3).contains(&from) && (90e3..91e3).contains(&until) && broker == 1.0,
            "{from} {until}"
        );
    }

    #[test]
    fn mistakes_have_a_line_and_no_file_is_read() {
        let problem = |text: &str| {
            ask(json!({ "ask": "run", "text": text, "name": "mine", "profiles": [] }))["problem"].to_string()
        };
        assert!(problem("titel = 3").contains("mine.toml:1"));
        let reads = text_of("").replace("rate = \"300/s\"", "arrivals = \"/etc/passwd\"");
        assert_ne!(reads, text_of(""));
        let problem = problem(&reads);
        assert!(!problem.contains("root:") && problem != "null", "{problem}");
        assert!(ask(json!({ "ask": "anything" }))["problem"].is_string());
    }
}
