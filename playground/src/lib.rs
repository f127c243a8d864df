//! The playground: a web page on which users inject faults into a simulated cluster and see the effects.
//!
//! [`page()`] returns the page. The page sends JSON requests, and [`respond`] handles them: behind the HTTP server
//! of `isrlab play`, or in the browser as WebAssembly. The crate must not use files or start threads.

/// Serialises a struct as a JSON array of the listed fields. The page reads them by position.
macro_rules! serialize_as_array {
    ($name:ident: $($field:ident),+) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serde::Serialize::serialize(&($(&self.$field),+), serializer)
            }
        }
    };
}

mod about;
mod edit;
mod event;
mod frames;
mod page;
mod playback;
mod profiles;
mod source;
mod waits;
#[cfg(target_family = "wasm")]
pub mod wasm;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use edit::{Edit, Outline, SETTING_TABLES};
use frames::Clip;
use isrlab_protocol::Profile;
use isrlab_reports::document::{self, Section};
use isrlab_reports::figure::{self, Drawing, Extent};
use isrlab_reports::human::ms;
use isrlab_reports::narrator::first_difference;
use isrlab_reports::run_log::{Details, RunDetails, RunLog};
use isrlab_reports::story::SENTENCE_WINDOW;
use isrlab_runner::{
    Control, Plan, PlanProgress, PlanResults, RunError, Sampling, options, parallel,
};
use isrlab_scenarios::{Scenario, keys_of, library, library_groups};
use isrlab_sim::summary::MetricId;
pub use page::{Backend, OpeningScenario, WORKER, page};
use playback::Playback;
use profiles::Choice;
use serde::{Deserialize, Serialize};
use serde_json::json;
use source::Source;

/// The text of the scenario that the page opens by default.
pub const DEFAULT_SCENARIO: &str = include_str!("../web/start.toml");

/// Limits the samples of a run, summed over all partitions.
const SAMPLES_MAX: usize = 150_000;
/// The samples that each partition gets even if their sum then exceeds the limit, so that the drawing still moves.
const PARTITION_SAMPLES_MIN: usize = 15;
/// Two runs differ if the longest wait of one is more than this many times that of the other.
/// A lower factor would draw more runs side by side that look alike.
const DIFFERENT_WAIT_FACTOR: u64 = 2;
/// Limits the profiles that run side by side.
const PROFILES_MAX: usize = 4;
/// The width of the large figures in pixels, before the page scales them.
const FIGURE_WIDTH: f64 = 900.0;
/// The factor by which the page enlarges the drawing behind the slider.
const SLIDER_ZOOM: f64 = 1.09;
/// A range of time that covers any run.
const WHOLE_RUN: Extent = (0.0, f64::MAX);

/// A request of the page.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Request {
    /// Lists the scenarios, profiles and settings for the page's menus.
    Options,
    /// Loads a scenario of the library, or the default scenario if `name` is empty.
    Open { name: String },
    /// Applies an edit, and returns an [`edit::Edited`].
    Edit {
        #[serde(flatten)]
        source: Source,
        edit: Edit,
    },
    /// Simulates the scenario, and returns a [`RunResponse`].
    Run {
        #[serde(flatten)]
        source: Source,
        /// The profiles that the user chose. If empty, the scenario decides.
        profiles: Vec<String>,
        /// The text of the previous run, if the user has changed it since.
        previous_text: Option<String>,
        #[serde(default)]
        view: View,
    },
    /// Simulates a part of one run again, and returns its frames and messages.
    Clip {
        #[serde(flatten)]
        source: Source,
        profile: String,
        clip: Clip,
    },
}

/// How the figures of a run are drawn.
#[derive(Default, Deserialize)]
struct View {
    /// The times that the large figures show, in milliseconds; `None` for the whole run.
    range: Option<Extent>,
    /// The width of the time slider, in pixels.
    slider_width: f64,
    /// The room for the large figures, in pixels.
    figure_width: f64,
}

/// Everything that the page shows about the runs of a scenario.
#[derive(Serialize)]
struct RunResponse {
    title: String,
    story: Vec<about::Passage>,
    /// A step can also describe the events of this many milliseconds after its time.
    step_window_ms: f64,
    duration_ms: f64,
    /// The seed of the runs. A number of JavaScript could not hold every seed.
    seed: String,
    /// The verdict and the checks, as HTML.
    verdict: String,
    /// The tables of results, as HTML.
    results: String,
    /// Names of faults without effect, such as the crash of a broker that is not running.
    ineffective_faults: Vec<String>,
    /// When each fault that waits for an event or a message began under the first profile, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fault_starts_ms: BTreeMap<String, f64>,
    /// The times of each fault under the first profile, without its first occurrence.
    fault_repetitions_ms: Vec<Extent>,
    /// The figures of a replay.
    figures: Vec<DrawnFigure>,
    /// The small overview behind the time slider.
    slider: Drawing,
    /// The names of the scenario's own ISR rules, alone and on top of each profile that runs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    rules: BTreeSet<String>,
    /// Whether to draw the profiles side by side: their results differ enough, or the scenario has its own rules.
    results_differ: bool,
    /// The run under each profile.
    playbacks: Vec<Playback>,
    /// The first difference between the first run and each other run, in words.
    differences: Vec<String>,
    choice: Choice,
    /// The command that repeats the runs, once the text is saved.
    command: String,
    outline: Outline,
}

#[derive(Serialize)]
struct DrawnFigure {
    name: String,
    title: String,
    drawing: Drawing,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("invalid request: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the library has no scenario {0:?}")]
    NoSuchScenario(String),
    #[error(transparent)]
    Profile(#[from] isrlab_scenarios::ProfileError),
    #[error("the text has no fault {0:?}")]
    NoSuchFault(String),
    #[error("the text has no {0} {1:?}")]
    NoSuchTable(String, String),
    #[error("{0:?} is not a time; accepted: a number with a unit, such as 30s or 1500ms")]
    NotATime(String),
    #[error("The run was stopped.")]
    Stopped,
    #[error(transparent)]
    Toml(#[from] toml_edit::TomlError),
    #[error(transparent)]
    Scenario(#[from] isrlab_scenarios::LoadError),
    #[error(transparent)]
    MissingFile(isrlab_scenarios::LoadError),
    #[error(transparent)]
    Run(#[from] RunError),
}

/// Handles one JSON request of the page, and returns the JSON response.
///
/// The response to a failed request is `{"problem": MESSAGE}`. `threads` is passed on to the runner,
/// and must be 1 in a browser. `control` stops a run and receives its progress.
pub fn respond(request: &str, threads: usize, control: Control<'_>) -> String {
    respond_for(&OpeningScenario::default(), request, threads, control)
}

/// Like [`respond`], for a page that opened with `opening`. That scenario keeps its input files when it is edited.
pub fn respond_for(
    opening: &OpeningScenario,
    request: &str,
    threads: usize,
    control: Control<'_>,
) -> String {
    try_respond(opening, request, threads, control)
        .unwrap_or_else(|error| json!({ "problem": error.to_string() }).to_string())
}

/// Returns how much of a run is done, from 0 to 100.
pub fn percent_done(progress: &PlanProgress) -> u32 {
    (100.0 * progress.virtual_ns_done as f64 / progress.virtual_ns.max(1) as f64) as u32
}

fn try_respond(
    opening: &OpeningScenario,
    request: &str,
    threads: usize,
    control: Control<'_>,
) -> Result<String, Error> {
    let response = match serde_json::from_str(request)? {
        Request::Options => menu_options(),
        Request::Open { name } if name.is_empty() => json!({ "text": DEFAULT_SCENARIO }),
        Request::Open { name } => {
            let entry = library()
                .iter()
                .find(|entry| entry.name == name)
                .ok_or(Error::NoSuchScenario(name))?;
            json!({ "text": entry.text })
        }
        Request::Edit { source, edit } => json!(edit.apply(&source.editable_text()?)?),

        // These responses can be large, so they are not built as trees first.
        Request::Clip {
            source,
            profile,
            clip,
        } => {
            let scenario = source.load(opening)?;
            let spec = scenario.cluster_spec(&scenario.profile(&profile)?)?;
            return Ok(serde_json::to_string(&clip.record(
                spec,
                scenario.seed(),
                control,
            )?)?);
        }
        Request::Run {
            source,
            profiles,
            previous_text,
            view,
        } => {
            let response = source.load(opening).and_then(|scenario| {
                let choice = Choice::new(profiles, &scenario, previous_text.as_deref());
                let mut plan = Plan::replay(limit_samples(scenario)?, &source.reference());
                plan.profiles = choice.profiles(&plan.scenario);
                plan.threads = threads;
                run_plan(plan, choice, source.command(opening), &view, control)
            });
            match response {
                Ok(response) => return Ok(serde_json::to_string(&response)?),
                // With the outline, the page's controls follow the text and can correct it.
                Err(error) => json!({
                    "problem": error.to_string(),
                    "lacks_file": matches!(error, Error::MissingFile(_)),
                    "outline": Outline::of(&source.text).ok(),
                }),
            }
        }
    };
    Ok(response.to_string())
}

/// Returns the response to [`Request::Options`].
fn menu_options() -> serde_json::Value {
    let title = |name| Scenario::from_library(name).map(|scenario| scenario.title().to_owned());
    let groups = library_groups().iter().map(|(group, entries)| {
        let titles = entries
            .iter()
            .map(|entry| (entry.name, title(entry.name).ok()));
        (group, titles.into_iter().collect::<Vec<_>>())
    });
    json!({
        "default_title": Scenario::parse(DEFAULT_SCENARIO, "").ok().as_ref().map(Scenario::title),
        "scenarios": groups.into_iter().collect::<Vec<_>>(),
        "profiles": Profile::all().map(|profile| profile.base_name()).collect::<Vec<_>>(),
        "settings": SETTING_TABLES.map(|header| (header, keys_of(header))),
    })
}

/// Handles [`Request::Run`]. `command` replays the scenario, and still lacks the profiles.
fn run_plan(
    plan: Plan,
    choice: Choice,
    command: String,
    view: &View,
    control: Control<'_>,
) -> Result<RunResponse, Error> {
    // No further seed runs here. The plan lists them, so that the verdict says so.
    let plan = plan.with_further_seeds();

    let details = record(&plan, control)?;
    let results = PlanResults::of(&plan, details.runs.iter().map(|run| Ok(run.record.clone())))?;
    let document = document::replay(&results, &details, &[], None);
    let is_shown = |section: &&Section| {
        !["question", "about", "metrics", "reproduce", "stories"].contains(&section.id)
    };
    let sections = document.sections.iter().filter(is_shown);

    let first_run = &details.runs[0];
    let playbacks = details.runs.iter().map(|run| Playback::of(run, &plan));
    let rules = rule_names(&plan);
    let differences = details.runs[1..]
        .iter()
        .map(|run| first_difference(first_run.logged(&plan), run.logged(&plan)));
    Ok(RunResponse {
        differences: differences.collect(),
        choice,
        command: command + &options("--profile", plan.profiles.iter().map(Profile::name)),
        results_differ: !rules.is_empty() || results_differ(&details),
        rules,
        fault_starts_ms: fault_starts_ms(first_run),
        fault_repetitions_ms: fault_repetitions_ms(first_run),
        outline: Outline::of(plan.scenario.source_text())?,
        ineffective_faults: ineffective_faults(&details),
        title: plan.scenario.title().to_owned(),
        step_window_ms: ms(SENTENCE_WINDOW.as_nanos()),
        story: about::steps(plan.scenario.file().about()),
        duration_ms: ms(first_run.spec.duration.as_nanos()),
        seed: plan.seeds.first.to_string(),
        verdict: document.verdict_markup().into_string(),
        results: sections.map(Section::html).collect(),
        playbacks: playbacks.collect(),
        figures: draw_figures(&results, &details, view),
        slider: figure::slider(&details).draw(view.slider_width / SLIDER_ZOOM, WHOLE_RUN),
    })
}

/// Returns the names of the scenario's own ISR rules, alone and on top of each profile that runs.
fn rule_names(plan: &Plan) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for rule in plan.scenario.rules() {
        names.insert(rule.alone().name().to_owned());
        for profile in &plan.profiles {
            names.insert(rule.on(profile).name().to_owned());
        }
    }
    names
}

/// Returns the start of each fault that cannot repeat, such as one that waits for an event.
fn fault_starts_ms(run: &RunDetails) -> BTreeMap<String, f64> {
    let mut starts = BTreeMap::new();
    for (fault, occurrences) in run.spec.faults.iter().zip(&run.faults) {
        if !fault.can_repeat()
            && let Some(first) = occurrences.first()
        {
            let (start_ns, _) = first.period;
            starts.insert(fault.name.clone(), ms(start_ns));
        }
    }
    starts
}

/// Returns the periods of all faults, without the first occurrence of each.
fn fault_repetitions_ms(run: &RunDetails) -> Vec<Extent> {
    let repetitions = run
        .faults
        .iter()
        .flat_map(|occurrences| occurrences.iter().skip(1));
    playback::windows_ms(repetitions.map(|occurrence| &occurrence.period))
}

/// Returns the name of a fault for each run in which it had no effect.
fn ineffective_faults(details: &Details) -> Vec<String> {
    details
        .runs
        .iter()
        .flat_map(|run| &run.summary.exercised.faults)
        .filter(|(_, count)| *count == 0)
        .map(|(name, _)| name.clone())
        .collect()
}

/// Draws the figures that have a time axis, because the page marks the current time in each.
fn draw_figures(results: &PlanResults, details: &Details, view: &View) -> Vec<DrawnFigure> {
    let width = view.figure_width.min(FIGURE_WIDTH);
    figure::figures(results, details)
        .into_iter()
        .filter(|figure| figure.name != "latency")
        .map(|figure| DrawnFigure {
            drawing: figure.draw(width, view.range.unwrap_or(figure.x_range)),
            name: figure.name,
            title: figure.title,
        })
        .collect()
}

/// Does the run of each profile. Progress is the sum of their virtual times.
fn record(plan: &Plan, control: Control<'_>) -> Result<Details, Error> {
    let seed = plan.seeds.first;
    let done_ns = AtomicU64::new(0);
    let virtual_ns = plan
        .scenario
        .duration()
        .as_nanos()
        .saturating_mul(plan.cells() as u64);

    let runs = parallel(plan.threads, plan.cells(), |number| {
        let cell = plan.prepare(number)?;
        let mut log = RunLog::new(cell.layout.clone())
            .with_writes()
            .with_samples(cell.spec.duration, plan.profiles.len());

        let mut last_ns = 0;
        let run = isrlab_runner::run(&cell, seed, Sampling::Always, &mut log, &mut |now| {
            let step_ns = now.as_nanos().saturating_sub(last_ns);
            last_ns = now.as_nanos();
            let virtual_ns_done = done_ns.fetch_add(step_ns, Ordering::Relaxed) + step_ns;
            (control.progress)(&PlanProgress {
                virtual_ns,
                virtual_ns_done,
                ..PlanProgress::default()
            });
            !control.is_stopped()
        })?;
        Ok(run.map(|mut run| {
            run.explain_longest_waits(&cell, control);
            RunDetails::new(&cell, run, log)
        }))
    })?;

    if runs.len() < plan.cells() {
        return Err(Error::Stopped);
    }
    Ok(Details { runs })
}

/// Returns whether only some runs have a violation, an ISR change or harmed records, or their longest
/// waits differ by more than [`DIFFERENT_WAIT_FACTOR`].
fn results_differ(details: &Details) -> bool {
    // Waits below the threshold of an outage count as equal.
    let wait_ns = |run: &RunDetails| {
        let outages = &run.summary.history.outages;
        outages.wait_max.max(outages.threshold).as_nanos()
    };
    let symptoms = |run: &RunDetails| {
        let record = &run.record;
        let summary = run.end_of_load();
        let violations = record
            .checks
            .iter()
            .flat_map(|check| &check.violation)
            .count();
        let has_isr_changes = summary.isr_shrinks + summary.isr_expands > 0;
        let unhealthy = summary.history.health.unhealthy;
        let harms = [
            MetricId::RecordsLost,
            MetricId::RecordsDuplicated,
            MetricId::RecordsFailed,
        ]
        .map(|id| record.value(id) > Some(0.0));
        (violations, has_isr_changes, unhealthy, harms)
    };

    let differ = |one, other| {
        symptoms(one) != symptoms(other) || wait_ns(one) / DIFFERENT_WAIT_FACTOR > wait_ns(other)
    };
    let runs = &details.runs;
    runs.iter()
        .any(|one| runs.iter().any(|other| differ(one, other)))
}

/// Lengthens the sampling interval of a large cluster, in which sampling would take most of the time.
fn limit_samples(scenario: Scenario) -> Result<Scenario, Error> {
    let spec = scenario.cluster_spec(&scenario.profiles()[0])?;
    let partitions = spec.partitions().count();
    let samples = (SAMPLES_MAX / partitions.max(1)).max(PARTITION_SAMPLES_MIN) as u64;
    let every_ms = scenario.duration().as_millis() / samples;
    if every_ms <= scenario.sample_every().as_millis() {
        return Ok(scenario);
    }
    Ok(scenario.with_overrides(&[("sample.every", &*format!("{every_ms}ms"))])?)
}

#[cfg(test)]
mod tests {

    use serde_json::Value;

    use super::*;

    fn send(request: Value) -> Value {
        serde_json::from_str(&respond(&request.to_string(), 2, Control::default())).unwrap()
    }

    fn text_of(name: &str) -> String {
        send(json!({ "type": "open", "name": name }))["text"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn run(name: &str, profiles: &[&str]) -> Value {
        send(json!({
            "type": "run",
            "text": text_of(name),
            "name": name,
            "built_in": (!name.is_empty()).then_some(name),
            "profiles": profiles,
        }))
    }

    #[test]
    fn only_a_built_in_scenario_drops_its_expectations() {
        let name = "kafka-1211";
        let edit = json!({ "type": "remove_fault", "name": "none" });
        for built_in in [Some(name), None] {
            let request = |kind| {
                send(json!({
                    "type": kind,
                    "text": text_of(name),
                    "name": name,
                    "built_in": built_in,
                    "edit": edit,
                    "profiles": ["kafka-3.3"],
                }))
            };
            let text = request("edit")["text"].to_string();
            assert_eq!(text.contains("[[expect]]"), built_in.is_none(), "{text}");
            assert_eq!(text.contains("allow = "), built_in.is_some(), "{text}");
            let verdict = request("run")["verdict"].to_string();
            assert_eq!(verdict.contains("and so drops"), built_in.is_some());
        }
    }

    #[test]
    fn the_default_cluster_is_healthy_in_every_version() {
        let response = run("", &["kafka-0.10.1", "kafka-4.4"]);
        assert!(
            response["verdict"]
                .as_str()
                .unwrap()
                .contains(r#"class="verdict "><p class="headline">Done"#),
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
                .contains("is elected (orders-0")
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
    fn causes(results: &Value, words: &str) -> String {
        let events = &results["playbacks"][0]["events"];
        let matching_event = events
            .as_array()
            .unwrap()
            .iter()
            .find(|event| event["summary"].to_string().contains(words));
        matching_event.unwrap_or_else(|| panic!("no {words:?} in {events}"))["causes"].to_string()
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn refusals_and_losses_lead_back_to_a_fault() {
        let mut runs = std::collections::BTreeMap::new();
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
            let results = runs
                .entry((name, profile))
                .or_insert_with(|| run(name, &[profile]));
            let causes = causes(results, summary);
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
        // The cut ends at 90 s. The broker's fourth attempt to connect begins 2 s later.
        assert!(
            (37e3..41e3).contains(&from) && (92e3..93e3).contains(&until) && broker == 1.0,
            "{from} {until}"
        );
    }

    #[test]
    fn a_clip_has_the_offsets_of_the_run_and_the_messages_of_its_trace() {
        let name = "kafka-4485";
        let profile = "pre-4485";
        let clip = json!({ "from": 7000, "until": 7060, "brokers": [1, 2], "partitions": [0] });
        let clip = send(
            json!({ "type": "clip", "text": text_of(name), "profile": profile, "clip": clip }),
        );
        let whole = run(name, &[profile])["playbacks"][0]["frames"].take();
        let logs_at_7s = |frames: &Value| {
            let times = frames["times"].as_array().unwrap();
            let index = times.iter().position(|at| at == 7000.0).unwrap();
            frames["logs"]["0"].as_array().unwrap()[3 * index..][..3].to_vec()
        };
        assert_eq!(logs_at_7s(&clip), logs_at_7s(&whole));

        #[derive(Debug, Deserialize)]
        struct Message {
            sent: f64,
            arrived: Option<f64>,
            from: Value,
            to: Value,
            kind: String,
        }
        let messages: Vec<Message> = serde_json::from_value(clip["messages"].clone()).unwrap();
        assert!(
            messages
                .iter()
                .all(|message| message.from != 3 && message.to != 3)
        );
        assert!(
            messages
                .iter()
                .any(|message| message.from == "clients" && message.kind == "records")
        );

        // A fetch and its response take about 2.5 ms each, and each follows the other.
        let is_between_brokers = |message: &&Message| message.from.is_i64() && message.to.is_i64();
        let exchange: Vec<_> = messages.iter().filter(is_between_brokers).collect();
        assert!((20..28).contains(&exchange.len()), "{exchange:?}");
        for [one, next] in exchange.array_windows() {
            assert_eq!(one.to, next.from);
            assert!(
                (0.0..0.5).contains(&(next.sent - one.arrived.unwrap())),
                "{one:?} {next:?}"
            );
        }
    }

    #[test]
    fn a_session_runs_down_only_while_its_broker_is_silent() {
        for (profile, heartbeat_ms) in [("kafka-2.6", 6_000), ("kafka-4.4", 2_000)] {
            let sessions =
                run("zombie-leader", &[profile])["playbacks"][0]["frames"]["sessions"].take();
            let longest = |broker: &str| {
                let silences = sessions[broker][1].as_array().unwrap();
                silences.iter().filter_map(Value::as_i64).max().unwrap()
            };
            assert!(longest("1") >= 60_000, "{profile}");
            assert!(
                (heartbeat_ms - 200..heartbeat_ms + 100).contains(&longest("2")),
                "{profile}"
            );
        }
    }

    fn run_default_with(tables: &str) -> Value {
        let text = text_of("") + tables;
        send(json!({ "type": "run", "text": text, "name": "mine", "profiles": [] }))
    }

    #[test]
    fn the_slider_shows_the_lag_of_a_mirror() {
        let text = "title = 't'\nduration = '2s'\nbrokers = 1\n\
                    topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [1] }]\n\
                    producer = [{ name = 'p', topic = 'a', rate = '10/s' }]\n\
                    mirror = [{ name = 'dr', source = 'a', target = 'b' }]";
        let view = json!({ "slider_width": 900, "figure_width": 900 });
        let request =
            json!({ "type": "run", "text": text, "name": "mine", "profiles": [], "view": view });
        let slider = send(request)["slider"].to_string();
        assert!(slider.contains("lag (corrected-14112)"), "{slider}");
    }

    #[test]
    fn an_expectation_that_holds_is_no_violation() {
        let expect = "[[expect]]\nthat = 'nothing is violated'\nholds = 'records_lost == 0'";
        let verdict = run_default_with(expect)["verdict"].to_string();
        assert!(verdict.contains("verdict good"), "{verdict}");
    }

    #[test]
    fn a_cut_affects_the_clients_only_if_it_has_all_producers() {
        for (client, node) in [("reader", "some clients"), ("app", "clients")] {
            let fault = format!(
                "[[fault]]\nname = 'f'\nkind = 'partition'\nat = '9s'\nfor = '1s'\nfrom = '{client}'\nto = 1"
            );
            let cut = run_default_with(&fault)["playbacks"][0]["link_states"][0].take();
            assert_eq!((&cut["from"], &cut["to"]), (&json!([node]), &json!([1])));
        }
    }

    #[test]
    fn only_different_results_are_drawn_side_by_side() {
        for (name, differ) in [
            ("removed-replica-elected", true),
            ("rebootstrap-duplicates", true),
            ("broker-killed", false),
        ] {
            assert_eq!(run(name, &[])["results_differ"], differ, "{name}");
        }
    }

    #[test]
    fn a_removal_has_only_earlier_causes() {
        let run = run("new-disk-clears-elr", &["kafka-4.1"]);
        let causes = causes(&run, "Broker 2 leaves");
        assert!(causes.ends_with(r#"at 3.000 s: \"stop-2\"."]"#), "{causes}");
    }

    #[test]
    fn causes_explain_their_own_event() {
        let run = |name, profile| run(name, &[profile]);
        let paused = run("controller-paused", "kafka-4.4");
        let fenced = causes(&paused, "is fenced");
        assert!(fenced.contains("No controller was active until 50.000 s"));
        assert!(causes(&paused, "Writes wait").contains("and no controller was active"));

        let slow = run("slow-leader", "kafka-4.4");
        assert!(causes(&slow, "Broker 2 leaves").contains("The leader, broker 1, was slow"));

        let last = run("kip-966-last-replica", "kafka-3.9");
        assert!(causes(&last, "Writes wait").contains("broker 3, was still starting"));
        assert!(causes(&last, "NETWORK_EXCEPTION").contains("Broker 3 stopped"));
        assert!(!causes(&last, "OUT_OF_ORDER").contains("broker 2"));
    }

    #[test]
    fn two_truncations_to_different_offsets_are_a_difference() {
        let run = run("kafka-1211-power-loss", &["kafka-0.10.2", "kafka-0.11.0"]);
        let difference = run["differences"][0].as_str().unwrap();
        let offsets = ["to offset 2000;", "to offset 1850."];
        assert!(
            offsets.iter().all(|part| difference.contains(part)),
            "{difference}"
        );
    }

    #[test]
    fn the_first_difference_has_the_times_of_both_runs() {
        let run = run("new-disk-clears-elr", &["kafka-4.1", "kafka-4.3"]);
        assert_eq!(
            run["differences"][0],
            "First difference – The ELR becomes empty (orders-0). kafka-4.1: at 21.103 s; kafka-4.3: at 31.017 s."
        );
    }

    #[test]
    fn errors_name_a_line_and_no_file_is_read() {
        let problem = |text: &str| {
            send(json!({ "type": "run", "text": text, "name": "mine", "profiles": [] }))["problem"]
                .to_string()
        };
        assert!(problem("titel = 3").contains("mine.toml:1"));
        let reads = text_of("").replace(
            "rate = \"300/s\"",
            "arrivals = { kind = 'recorded', file = '/etc/passwd' }",
        );
        assert_ne!(reads, text_of(""));
        let problem = problem(&reads);
        assert!(
            !problem.contains("root:") && problem.contains("isrlab play FILE"),
            "{problem}"
        );
        assert!(send(json!({ "type": "anything" }))["problem"].is_string());
    }
}
