//! The playground: a web page on which users inject faults into a simulated cluster and see the effects.
//!
//! [`page()`] returns the page. The page sends JSON requests, and [`respond`] handles them: behind the HTTP server
//! of `isrlab play`, or in the browser as WebAssembly. The crate must not use files or start threads.

mod edit;
mod events;
mod page;
mod playback;
mod story;
#[cfg(target_family = "wasm")]
mod wasm;

use std::collections::BTreeMap;

use edit::{Edit, Outline, SETTING_TABLES};
use isrlab_reports::document::{self, Section};
use isrlab_reports::figure::{self, Figure};
use isrlab_reports::output;
use isrlab_runner::{ClusterSimulator, Control, Plan, Progress, RunError};
use isrlab_scenarios::{Scenario, keys_of, library, library_groups};
use isrlab_sim::protocol::Profile;
pub use page::{Backend, WORKER, page};
use playback::Playback;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The text of the scenario that the page opens by default.
pub const DEFAULT_SCENARIO: &str = include_str!("../web/start.toml");

/// Limits the samples of a run, summed over all partitions.
const SAMPLES_MAX: usize = 150_000;
/// Limits the Kafka versions that run side by side.
const PROFILES_MAX: usize = 4;

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Request {
    /// Lists the scenarios, Kafka versions and settings for the page's menus.
    Options,
    /// Loads a scenario of the library, or the default scenario if `name` is empty.
    Open {
        name: String,
    },
    Edit {
        text: String,
        edit: Edit,
    },
    Run {
        text: String,
        name: String,
        /// If empty, the first and the last built-in profile of the scenario are run, and its own rules.
        profiles: Vec<String>,
    },
}

#[derive(Serialize)]
struct RunResponse {
    title: String,
    story: Vec<story::Step>,
    duration_ms: f64,
    /// HTML.
    verdict: String,
    /// HTML tables.
    results: String,
    /// Names of faults without effect, such as the crash of a broker that is not running.
    ineffective_faults: Vec<String>,
    /// When each fault that waits for an event or a message began under the first profile, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fault_starts_ms: BTreeMap<String, f64>,
    timeline: Option<Figure>,
    /// Only for machines with limits, because it shows their utilisation.
    #[serde(skip_serializing_if = "Option::is_none")]
    overview: Option<Figure>,
    /// The names of the scenario's own ISR rules, alone and on top of each profile that runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rules: Vec<&'static str>,
    /// One for each profile.
    playbacks: Vec<Playback>,
    #[serde(flatten)]
    outline: Outline,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("invalid request: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the library has no scenario {0:?}")]
    NoSuchScenario(String),
    #[error("unknown Kafka version {0:?}")]
    NoSuchProfile(String),
    #[error("the scenario no longer has this fault")]
    NoSuchFault,
    #[error("The run was stopped.")]
    Stopped,
    #[error(transparent)]
    Toml(#[from] toml_edit::TomlError),
    #[error(transparent)]
    Scenario(#[from] isrlab_scenarios::LoadError),
    #[error(transparent)]
    Run(RunError),
}

/// Handles one JSON request of the page, and returns the JSON response.
///
/// The response to a failed request is `{"problem": MESSAGE}`. `threads` is passed on to the runner,
/// and must be 1 in a browser. `control` stops a run and receives its progress.
pub fn respond(request: &str, threads: usize, control: Control<'_>) -> String {
    try_respond(request, threads, control)
        .unwrap_or_else(|error| json!({ "problem": error.to_string() }).to_string())
}

/// Returns how much of a run is done, from 0 to 100.
pub fn percent_done(progress: &Progress) -> u32 {
    (100.0 * progress.virtual_ns_done as f64 / progress.virtual_ns.max(1) as f64) as u32
}

fn try_respond(request: &str, threads: usize, control: Control<'_>) -> Result<String, Error> {
    let response = match serde_json::from_str(request)? {
        Request::Options => {
            let title =
                |name| Scenario::from_library(name).map(|scenario| scenario.title().to_owned());
            let groups = library_groups().iter().map(|(group, entries)| {
                let titles = entries.iter().map(|it| (it.name, title(it.name).ok()));
                (group, Vec::from_iter(titles))
            });
            json!({
                "scenarios": Vec::from_iter(groups),
                "profiles": Vec::from_iter(Profile::all().map(|profile| profile.name)),
                "settings": SETTING_TABLES.map(|header| (header, keys_of(header))),
            })
        }
        Request::Open { name } if name.is_empty() => json!({ "text": DEFAULT_SCENARIO }),
        Request::Open { name } => {
            let entry = library()
                .iter()
                .find(|entry| entry.name == name)
                .ok_or(Error::NoSuchScenario(name))?;
            json!({ "text": entry.text })
        }
        Request::Edit { text, edit } => json!({ "text": edit.apply(&text)? }),
        // This response can be large, so it is not built as a tree first.
        Request::Run {
            text,
            name,
            profiles,
        } => {
            return Ok(serde_json::to_string(&run_scenario(
                &text, &name, &profiles, threads, control,
            )?)?);
        }
    };
    Ok(response.to_string())
}

fn run_scenario(
    text: &str,
    name: &str,
    profiles: &[String],
    threads: usize,
    control: Control<'_>,
) -> Result<RunResponse, Error> {
    // The text may come from a shared link. An origin without a folder keeps it from reading files.
    let origin = format!("{}.toml", name.replace(['/', '\\', ':'], "-"));
    let scenario = Scenario::parse(text, &origin)?;
    let mut plan = Plan::replay(limit_samples(scenario)?, &origin);
    if profiles.is_empty() {
        // Prefer Kafka versions to profiles that are only an ISR rule.
        let versions = plan
            .profiles
            .iter()
            .filter(|profile| !profile.changes.is_empty() || profile.custom.is_some())
            .copied();
        let versions: Vec<Profile> = versions.collect();
        if versions.iter().any(|profile| !profile.changes.is_empty()) {
            plan.profiles = versions;
        }
        let built_in = plan.profiles.iter().filter(|it| it.custom.is_none());
        let ends = [built_in.clone().next(), built_in.clone().next_back()].map(|it| it.copied());
        plan.profiles
            .retain(|&it| it.custom.is_some() || ends.contains(&Some(it)));
        plan.profiles.truncate(PROFILES_MAX);
    } else {
        let parse = |name: &String| {
            plan.scenario
                .profile(name)
                .map_err(|_| Error::NoSuchProfile(name.clone()))
        };
        plan.profiles = profiles
            .iter()
            .take(PROFILES_MAX)
            .map(parse)
            .collect::<Result<_, _>>()?;
    }
    plan.threads = threads;
    let (report, recording) =
        output::record(&plan, &ClusterSimulator, control).map_err(|error| match error {
            RunError::Interrupted => Error::Stopped,
            error => Error::Run(error),
        })?;
    if report.missing_total > 0 {
        return Err(Error::Stopped);
    }
    let mut document = document::replay(&report);
    story::add_model_violation(&report, &mut document.verdict);
    let is_shown = |section: &&Section| {
        [
            "backlog",
            "share-offsets",
            "violations",
            "bottlenecks",
            "incidents",
            "lag",
            "results",
            "invariants",
        ]
        .contains(&section.id)
    };
    let playbacks = plan
        .profiles
        .iter()
        .zip(&recording.runs)
        .map(|(profile, run)| {
            let spec = plan.scenario.cluster_spec(profile)?;
            Ok(Playback::of(&spec, &recording, run))
        });
    let faults = report.cells.iter().flat_map(|cell| &cell.exercised.faults);
    let spec = plan.scenario.cluster_spec(&plan.profiles[0])?;
    let recorded = recording.runs.iter().take(1).flat_map(|run| &run.faults);
    let fault_starts_ms = recorded
        .zip(&spec.faults)
        .filter(|(_, fault)| !fault.can_repeat())
        .filter_map(|(fault, _)| Some((fault.name.clone(), ms(fault.windows.first()?.0))))
        .collect();
    let mut rules = Vec::new();
    for own in plan.scenario.rules() {
        rules.push(own.alone().name);
        rules.extend(plan.profiles.iter().map(|profile| own.on(profile).name));
    }
    rules.sort_unstable();
    rules.dedup();
    let mut figures = figure::figures(&report, &recording);
    let mut take = |name| figures.extract_if(.., |figure| figure.name == name).next();
    Ok(RunResponse {
        rules,
        fault_starts_ms,
        outline: Outline::of(text)?,
        ineffective_faults: faults
            .filter(|(_, count)| *count == 0)
            .map(|(name, _)| name.clone())
            .collect(),
        title: report.title.clone(),
        story: story::steps(&report.about),
        duration_ms: ms(recording.duration_ns),
        verdict: document.verdict.markup().into_string(),
        results: document
            .sections
            .iter()
            .filter(is_shown)
            .map(Section::html)
            .collect(),
        playbacks: playbacks.collect::<Result<_, Error>>()?,
        timeline: take("timeline"),
        overview: take("overview").filter(|_| spec.has_shared_limits()),
    })
}

/// Lengthens the sampling interval of a large cluster, in which sampling would take most of the time.
fn limit_samples(scenario: Scenario) -> Result<Scenario, Error> {
    let spec = scenario.cluster_spec(&scenario.variants()[0])?;
    let partitions: usize = spec.topics.iter().map(|topic| topic.partitions.len()).sum();
    let samples = (SAMPLES_MAX / partitions.max(1)).max(15) as u64;
    let every_ms = scenario.duration().as_millis() / samples;
    if every_ms <= scenario.sample_every().as_millis() {
        return Ok(scenario);
    }
    let every = ("sample.every".to_owned(), format!("{every_ms}ms"));
    Ok(scenario.with_overrides(&[every])?)
}

/// Converts nanoseconds to milliseconds, the unit of the page.
fn ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use serde_json::Value;

    use super::*;

    fn send(request: Value) -> Value {
        serde_json::from_str(&respond(
            &request.to_string(),
            2,
            Control {
                stop: &AtomicBool::new(false),
                progress: &|_| (),
            },
        ))
        .unwrap()
    }

    fn text_of(name: &str) -> String {
        send(json!({ "type": "open", "name": name }))["text"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn run(name: &str, profiles: &[&str]) -> Value {
        send(json!({ "type": "run", "text": text_of(name), "name": name, "profiles": profiles }))
    }

    #[test]
    fn the_default_cluster_is_healthy_in_every_version() {
        let response = run("", &["kafka-0.10.1", "kafka-4.4"]);
        assert!(
            response["verdict"]
                .as_str()
                .unwrap()
                .contains("Every replica stayed in the ISR"),
            "{response}"
        );
        assert_eq!(response["playbacks"].as_array().unwrap().len(), 2);
        assert_eq!(response["playbacks"][1]["events"], json!([]));
    }

    #[test]
    fn a_killed_broker_is_fenced_and_the_causes_lead_back_to_the_fault() {
        let response = run("broker-killed", &["kafka-4.4"]);
        let events = response["playbacks"][0]["events"].as_array().unwrap();
        let leader = events.iter().find(|event| {
            event["summary"]
                .as_str()
                .unwrap()
                .contains("leads orders-0")
        });
        let causes = leader.unwrap()["causes"]
            .as_array()
            .unwrap()
            .iter()
            .map(|line| line.as_str().unwrap());
        let causes: Vec<&str> = causes.collect();
        assert!(causes[0].contains("fenced broker 1"), "{causes:?}");
        assert!(causes.last().unwrap().contains("\"killed\""), "{causes:?}");
    }

    /// Returns the causes of the first event whose summary contains `words`.
    fn causes(name: &str, profile: &str, words: &str) -> String {
        let events = run(name, &[profile])["playbacks"][0]["events"].take();
        let matching_event = events
            .as_array()
            .unwrap()
            .iter()
            .find(|event| event["summary"].to_string().contains(words));
        matching_event.unwrap_or_else(|| panic!("no {words:?} in {events}"))["causes"].to_string()
    }

    #[test]
    fn refusals_and_losses_lead_back_to_a_fault() {
        for (name, profile, summary, reason) in [
            (
                "under-min-isr",
                "kafka-4.4",
                "NOT_ENOUGH_REPLICAS",
                "smaller than min.insync.replicas",
            ),
            (
                "zombie-leader",
                "kafka-4.4",
                "REQUEST_TIMED_OUT",
                "fenced broker 1",
            ),
            ("zombie-leader", "kafka-4.4", "still acts", "no heartbeat"),
            ("zombie-leader", "kafka-4.4", "truncates", "fenced broker 1"),
            (
                "zombie-leader",
                "kafka-2.6",
                "is refused",
                "fenced broker 1",
            ),
            (
                "unclean-election",
                "kafka-4.4",
                " lost",
                "No member of the ISR was available",
            ),
            (
                "rolling-restart",
                "kafka-4.4",
                "fenced",
                "controlled shutdown",
            ),
            (
                "acks-one-loses",
                "kafka-4.4",
                " lost",
                "waited only for the leader",
            ),
        ] {
            let causes = causes(name, profile, summary);
            assert!(
                causes.contains(reason) && causes.contains("The scenario has a fault"),
                "{summary}: {causes}"
            );
        }
    }

    #[test]
    fn only_a_leader_that_misses_its_replacement_is_stale() {
        let stale = |name| {
            run(name, &["kafka-4.4"])["playbacks"][0]["partitions"][0]["history"]["stale_leaders"]
                .take()
        };
        assert_eq!(stale("broker-killed"), json!([]));
        let [[from, until, broker]]: [[f64; 3]; 1] =
            serde_json::from_value(stale("zombie-leader")).unwrap();
        assert!(
            (37e3..41e3).contains(&from) && (90e3..91e3).contains(&until) && broker == 1.0,
            "{from} {until}"
        );
    }

    #[test]
    fn errors_name_a_line_and_no_file_is_read() {
        let problem = |text: &str| {
            send(json!({ "type": "run", "text": text, "name": "mine", "profiles": [] }))["problem"]
                .to_string()
        };
        assert!(problem("titel = 3").contains("mine.toml:1"));
        let reads = text_of("").replace("rate = \"300/s\"", "arrivals = \"/etc/passwd\"");
        assert_ne!(reads, text_of(""));
        let problem = problem(&reads);
        assert!(!problem.contains("root:") && problem != "null", "{problem}");
        assert!(send(json!({ "type": "anything" }))["problem"].is_string());
    }
}
