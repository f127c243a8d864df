//! `isrlab play`: serves the playground, or exports it as a static site.
//!
//! The page asks the server for whole runs and for clips. A *clip* is a part of a run that is simulated again in
//! more detail. An exported site does both in the browser, with a WebAssembly build of the simulator.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use isrlab_playground::{
    Backend, DEFAULT_SCENARIO, OpeningScenario, WORKER, page, percent_done, respond_for,
};
use isrlab_runner::folder::{AtomicFile, Comment, Original, OutputKind, stamped};
use isrlab_runner::{Control, ExitCode, PlanProgress, RunError};
use isrlab_scenarios::{ByDefault, Scenario};

use crate::args::Overwrite;
use crate::http::{self, HttpRequest, Loopback, StatusCode};
use crate::output::{self, Error};
use crate::paths::{as_folder, check_file};
use crate::scenario::{ScenarioArgs, apply, print_notes};

/// Limits the memory for the body of a request, which includes the text of a scenario.
const REQUEST_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The length of the random part of the address, in hexadecimal digits.
const SECRET_DIGITS: usize = 32;
/// The response to a request with another secret than this process printed.
const OLD_ADDRESS: &str = r#"{"problem": "This address is from an earlier isrlab play. Running the scenario needs the newly printed address.", "needs_address": true}"#;
/// The page of an exported site.
const INDEX: &str = "index.html";
/// The file name of the simulator's WebAssembly build.
const MODULE: &str = "isrlab_playground.wasm";
/// The file with the licence notices of the dependencies. It is in the same folder as [`MODULE`].
const NOTICES: &str = "isrlab-licenses.txt";

#[derive(Debug, clap::Args)]
#[command(
    mut_arg("scenario", |arg| arg.required(false).help("Name of a built-in scenario, a scenario file, or a folder of results [default: three healthy brokers]")),
)]
pub(crate) struct PlayArgs {
    #[command(flatten)]
    input: ScenarioArgs,
    /// Port on this machine; 0: any free one
    #[arg(long, value_name = "N", default_value_t = 4485)]
    port: u16,
    /// Write the page and its simulator to a folder that any web server can serve, instead of
    /// serving it
    #[arg(long, value_name = "DIR")]
    export: Option<PathBuf>,
    /// With --export: the simulator for browsers [default: isrlab_playground.wasm beside this program]
    #[arg(long, value_name = "FILE", requires = "export")]
    module: Option<PathBuf>,
    #[command(flatten)]
    overwrite: Overwrite,
}

/// Builds the page for the scenario, and serves or exports it.
pub(crate) fn play(args: &PlayArgs) -> Result<ExitCode, Error> {
    let mut input = args.input.with_seed_as_key();
    let folder = input.scenario.as_deref().and_then(as_folder);
    let shows_all_profiles = !input.profile.is_empty() || folder.is_some();
    let scenario = if let Some(folder) = folder {
        let (_, plan) = Original::open(folder)?;
        // The plan's seed and profiles stand for options, which those of this command replace.
        if plan.seeds.first != plan.scenario.seed() {
            input
                .set
                .insert(0, ("seed".to_owned(), plan.seeds.first.to_string()));
        }
        if input.profile.is_empty() {
            input.profile.extend(
                plan.profiles
                    .iter()
                    .map(|profile| profile.name().to_owned()),
            );
        }
        apply(plan.scenario, &input, ByDefault::Compared)?
    } else if input.scenario.is_some() {
        input.load(ByDefault::Compared)?
    } else {
        apply(
            Scenario::parse(DEFAULT_SCENARIO, "mine")?,
            &input,
            ByDefault::Compared,
        )?
    };

    print_notes(&scenario, &[]);
    if scenario.drops_expectations([]) {
        output::note(
            "note: the built-in scenario dropped expectations, because the options change it",
        );
    }

    let start = OpeningScenario::of(&scenario, shows_all_profiles)?;
    for note in &start.notes {
        output::note(&format!("note: {note}"));
    }
    Ok(match &args.export {
        Some(folder) => export(folder, args, &page(Backend::Wasm, &start)),
        None => serve(args.port, start),
    }?)
}

/// Serves the page on the loopback address until Ctrl-C.
///
/// Other web sites in the same browser and other users of the machine must not reach the server. So the URL has a
/// random path. Other such paths get a page without a scenario, which shows the one in an old link and runs nothing.
fn serve(port: u16, start: OpeningScenario) -> Result<ExitCode, RunError> {
    let cannot_listen = |error| {
        RunError::refused(format!(
            "cannot listen on port {port}: {error}; choose another one with --port"
        ))
    };
    let listener = Loopback::bind(port).map_err(cannot_listen)?;
    let address = listener.address;

    // The standard library takes the keys of its hashers from the operating system's randomness.
    let random = || RandomState::new().hash_one(0);
    let secret = format!("{:016x}{:016x}", random(), random());
    output::result(
        &format!("The playground is at http://{address}/{secret}/\n"),
        ExitCode::Held,
    );
    output::note("Press Ctrl-C to stop.");

    let own_page = page(Backend::Server, &start);
    let empty_page = page(Backend::Server, &OpeningScenario::default());
    let tabs = Tabs::default();
    let handler = move |HttpRequest { method, path, body }| {
        let html = |page: &String| {
            http::response(StatusCode::OK, "text/html; charset=utf-8", page.clone())
        };
        let json = |status, text: String| http::response(status, "application/json", text);
        let not_found = || {
            let help = "Use the URL that isrlab play printed.\n";
            http::response(StatusCode::NOT_FOUND, "text/plain", help)
        };

        // A path is /SECRET/, /SECRET/ACTION or /SECRET/ACTION/TAB.
        let parts = path.strip_prefix('/').and_then(|path| path.split_once('/'));
        let Some((given, rest)) = parts.filter(|(given, _)| given.len() == SECRET_DIGITS) else {
            return not_found();
        };
        let (action, tab) = rest.split_once('/').unwrap_or((rest, ""));
        match (method.as_str(), rest) {
            ("GET", "") if given == secret => html(&own_page),
            ("GET", "") => html(&empty_page),
            ("POST", _) if given == secret => {
                let response =
                    tabs.get(tab)
                        .handle(action, &start, &String::from_utf8_lossy(&body));
                response.map_or_else(not_found, |text| json(StatusCode::OK, text))
            }
            ("POST", _) => json(StatusCode::FORBIDDEN, OLD_ADDRESS.to_owned()),
            _ => not_found(),
        }
    };

    http::serve(listener, REQUEST_BYTES_MAX, handler).map_err(cannot_listen)?;
    Ok(ExitCode::Held)
}

/// The browser tabs that have a request in progress, by the id that each has chosen.
#[derive(Default)]
struct Tabs(Mutex<BTreeMap<String, Weak<Tab>>>);

impl Tabs {
    fn get(&self, id: &str) -> Arc<Tab> {
        let mut tabs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tabs.retain(|_, tab| tab.strong_count() > 0);
        let tab: Arc<Tab> = tabs.get(id).and_then(Weak::upgrade).unwrap_or_default();
        tabs.insert(id.to_owned(), Arc::downgrade(&tab));
        tab
    }
}

/// The simulations of one browser tab. Clips have their own slot, so that they never stop the run of a scenario.
#[derive(Default)]
struct Tab {
    runs: RunSlot,
    clips: RunSlot,
}

impl Tab {
    /// Returns the JSON response to an action of `web/backend.js`; `None` if there is no such action.
    fn handle(&self, action: &str, start: &OpeningScenario, request: &str) -> Option<String> {
        Some(match action {
            "ask" => RunSlot::default().respond(start, request),
            "request" => {
                self.clips.stop_current();
                self.runs.respond(start, request)
            }
            "clip" => self.clips.respond(start, request),
            "progress" => self.runs.percent_done.load(Ordering::Relaxed).to_string(),
            "stop" => {
                self.runs.stop_current();
                self.clips.stop_current();
                "{}".to_owned()
            }
            _ => return None,
        })
    }
}

/// Keeps one simulation running at a time: a new request stops the previous one.
#[derive(Default)]
struct RunSlot {
    /// The flag that stops the current run. Each run gets a new one.
    stop_flag: Mutex<Arc<AtomicBool>>,
    percent_done: AtomicU32,
}

impl RunSlot {
    /// Asks the current run to stop, and returns a new stop flag for the next run.
    fn stop_current(&self) -> Arc<AtomicBool> {
        let mut flag = self
            .stop_flag
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        // `take` leaves a new flag that is not set.
        let previous_flag = std::mem::take(&mut *flag);
        previous_flag.store(true, Ordering::Relaxed);
        self.percent_done.store(0, Ordering::Relaxed);
        flag.clone()
    }

    /// Stops the current run, and handles a JSON request of the page.
    fn respond(&self, start: &OpeningScenario, request: &str) -> String {
        let progress = &|progress: &PlanProgress| {
            self.percent_done
                .store(percent_done(progress), Ordering::Relaxed)
        };
        respond_for(
            start,
            request,
            isrlab_runner::cores(),
            Control {
                stop: &self.stop_current(),
                progress,
            },
        )
    }
}

/// Writes a static site that runs the simulator in the browser.
fn export(folder: &Path, args: &PlayArgs, page: &str) -> Result<ExitCode, RunError> {
    let program = std::env::current_exe().unwrap_or_default();
    let path = args
        .module
        .clone()
        .unwrap_or(program.with_file_name(MODULE));
    let module = std::fs::read(&path).map_err(|error| {
        RunError::refused(format!(
            "cannot read the WebAssembly module {}: {error}\nBuild it with\n  rustup target add \
             wasm32-unknown-unknown\n  cargo rustc -p isrlab-playground --crate-type cdylib --target wasm32-unknown-unknown --profile web\nand pass \
             it with --module target/wasm32-unknown-unknown/web/{MODULE}",
            path.display()
        ))
    })?;

    let page = stamped(page, Comment::Html);
    let worker = stamped(WORKER, Comment::JavaScript);
    let texts = [(INDEX, page.as_bytes()), ("worker.js", worker.as_bytes())];

    let mut copies: Vec<(&str, &[u8])> = vec![("isrlab.wasm", &module)];
    let notices_path = path.with_file_name(NOTICES);
    let notices = std::fs::read(&notices_path);
    match &notices {
        Ok(notices) => copies.push((NOTICES, notices)),
        Err(_) => output::note(&format!(
            "note: the site lacks licence notices; before you publish it, run \
             `python3 .ci/notices.py {}` in a clone, and export it again",
            notices_path.display()
        )),
    }

    // A stamp is a comment that marks a file as isrlab's. The copies have none, so the page beside them decides.
    let force = args.overwrite.force;
    let is_own_site = OutputKind::Stamped.is_at(&folder.join(INDEX));
    for (name, _) in &texts {
        check_file(&folder.join(name), OutputKind::Stamped, force)?;
    }
    for (name, _) in &copies {
        check_file(
            &folder.join(name),
            OutputKind::Stamped,
            force || is_own_site,
        )?;
    }

    std::fs::create_dir_all(folder).map_err(RunError::io("create folder", folder))?;
    for (name, content) in texts.into_iter().chain(copies) {
        AtomicFile::write(&folder.join(name), content)?;
    }
    let text = format!(
        "{}\nServe this folder with any web server; browsers do not load WebAssembly from file: URLs.\n",
        folder.display()
    );
    Ok(output::result(&text, ExitCode::Held))
}
