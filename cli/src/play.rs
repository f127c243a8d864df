//! `isrlab play`: serves the playground, or exports it as a static site.
//!
//! The page asks the server for whole runs and for clips. A *clip* is a part of a run that is simulated again in
//! more detail. An exported site does both in the browser, with a WebAssembly build of the simulator.

use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use isrlab_playground::{
    Backend, DEFAULT_SCENARIO, OpeningScenario, WORKER, page, percent_done, respond,
};
use isrlab_runner::folder::{AtomicFile, Comment, OutputKind, stamped};
use isrlab_runner::{Control, ExitCode, PlanProgress, RunError};
use isrlab_scenarios::{ByDefault, Scenario};

use crate::args::Overwrite;
use crate::http::{self, HttpRequest, Loopback, StatusCode};
use crate::output::{self, Error};
use crate::paths::check_file;
use crate::scenario::{ScenarioArgs, apply, print_notes};

/// Limits the memory for the body of a request, which includes the text of a scenario.
const REQUEST_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The page of an exported site.
const INDEX: &str = "index.html";
/// The file name of the simulator's WebAssembly build.
const MODULE: &str = "isrlab_playground.wasm";
/// The file with the licence notices of the dependencies. It is in the same folder as [`MODULE`].
const NOTICES: &str = "isrlab-licenses.txt";

#[derive(Debug, clap::Args)]
#[command(
    mut_arg("scenario", |arg| arg.required(false).help("Name of a built-in scenario, or a scenario file [default: three healthy brokers]")),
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
    let input = args.input.with_seed_as_key();
    let scenario = match input.scenario {
        Some(_) => input.load(ByDefault::Compared)?,
        None => apply(
            Scenario::parse(DEFAULT_SCENARIO, "mine")?,
            &input,
            ByDefault::Compared,
        )?,
    };

    print_notes(&scenario, &[]);
    if scenario.drops_expectations([]) {
        output::note(
            "note: the built-in scenario dropped expectations, because the options change it",
        );
    }

    let shows_all_profiles = !input.profile.is_empty();
    let start = OpeningScenario::of(&scenario, shows_all_profiles)?;
    Ok(match &args.export {
        Some(folder) => export(folder, args, &page(Backend::Wasm, &start)),
        None => serve(args.port, page(Backend::Server, &start)),
    }?)
}

/// Serves the page on the loopback address until Ctrl-C.
///
/// Other web sites in the same browser must not reach the server. So the URL has a random path.
fn serve(port: u16, page: String) -> Result<ExitCode, RunError> {
    let cannot_listen = |error| {
        RunError::refused(format!(
            "cannot listen on port {port}: {error}; choose another one with --port"
        ))
    };
    let listener = Loopback::bind(port).map_err(cannot_listen)?;
    let address = listener.address;

    // The standard library takes the keys of its hashers from the operating system's randomness.
    let random = || RandomState::new().hash_one(0);
    let root = format!("/{:016x}{:016x}/", random(), random());
    output::result(
        &format!("The playground is at http://{address}{root}\n"),
        ExitCode::Held,
    );
    output::note("Press Ctrl-C to stop.");

    // Clips have their own slot, so that they never stop the run of a scenario.
    let runs = RunSlot::default();
    let clips = RunSlot::default();
    let handler = move |HttpRequest { method, path, body }| {
        let json = match (method.as_str(), path.strip_prefix(&root)) {
            ("GET", Some("")) => {
                return http::response(StatusCode::OK, "text/html; charset=utf-8", page.clone());
            }
            ("POST", Some("request")) => {
                clips.stop_current();
                runs.respond(&String::from_utf8_lossy(&body))
            }
            ("POST", Some("clip")) => clips.respond(&String::from_utf8_lossy(&body)),
            ("POST", Some("progress")) => runs.percent_done.load(Ordering::Relaxed).to_string(),
            ("POST", Some("stop")) => {
                runs.stop_current();
                clips.stop_current();
                "{}".to_owned()
            }
            _ => {
                return http::response(
                    StatusCode::NOT_FOUND,
                    "text/plain",
                    "Use the URL that isrlab play printed.\n",
                );
            }
        };
        http::response(StatusCode::OK, "application/json", json)
    };

    http::serve(listener, REQUEST_BYTES_MAX, handler).map_err(cannot_listen)?;
    Ok(ExitCode::Held)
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
    fn respond(&self, request: &str) -> String {
        let progress = &|progress: &PlanProgress| {
            self.percent_done
                .store(percent_done(progress), Ordering::Relaxed)
        };
        respond(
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
