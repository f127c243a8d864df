//! `isrlab play`.

use crate::args::{Changes, PlayArgs};
use crate::http::{self, Request, StatusCode};
use crate::{output, replay};
use isrlab_playground::{Backend, WORKER, answer, page, percent};
use isrlab_reports::folder::AtomicFile;
use isrlab_runner::{Control, Progress};
use isrlab_reports::{ExitCode, ReportError};
use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

const QUESTION_BYTES_MAX: usize = 8 * 1024 * 1024;
const MODULE: &str = "isrlab_playground.wasm";

pub fn play(args: &PlayArgs) -> ExitCode {
    let (name, text) = match &args.scenario {
        None => (String::new(), String::new()),
        Some(reference) => match replay::load(reference, &Changes::default()) {
            Ok(scenario) => (scenario.name().to_owned(), scenario.source_text().to_owned()),
            Err(problems) => {
                output::error(&problems.to_string());
                return ExitCode::BadInput;
            }
        },
    };
    let done = match &args.export {
        Some(folder) => export(folder, args.module.as_deref(), &page(Backend::Module, &name, &text)),
        None => serve(args.port, page(Backend::Server, &name, &text)),
    };
    done.unwrap_or_else(|error| output::failure(&error))
}

/// Serves the page on this machine until Ctrl-C. Only who knows the address gets an answer, and only
/// pages from here: other web sites that a browser shows know neither.
fn serve(port: u16, page: String) -> Result<ExitCode, ReportError> {
    let listener =
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).and_then(|found| Ok((found.local_addr()?, found)));
    let (address, listener) = listener.map_err(|error| {
        ReportError::refused(format!("cannot listen on port {port}: {error}; choose another one with --port"))
    })?;
    let random = || RandomState::new().hash_one(0);
    let root = format!("/{:016x}{:016x}/", random(), random());
    let hosts = [address.to_string(), format!("localhost:{}", address.port())];
    let url = format!("http://{address}{root}");
    // What stops the run that is under way.
    let running: Mutex<Arc<AtomicBool>> = Mutex::default();
    let done = AtomicU32::new(0);
    output::result(&format!("The playground is at {url}\n"), ExitCode::Held);
    output::note("Ctrl-C stops it.");
    let handler = move |Request { method, path, host, body }| {
        let known = path.strip_prefix(&root).filter(|_| hosts.contains(&host));
        match (method.as_str(), known) {
            ("GET", Some("")) => http::response(StatusCode::OK, "text/html; charset=utf-8", page.clone()),
            ("POST", Some("progress")) => http::response(
                StatusCode::OK,
                "application/json",
                done.load(Ordering::Relaxed).to_string(),
            ),
            ("POST", Some(question @ ("answer" | "stop"))) => {
                let stop = Arc::new(AtomicBool::new(false));
                let mut running = running.lock().unwrap_or_else(PoisonError::into_inner);
                std::mem::replace(&mut *running, stop.clone()).store(true, Ordering::Relaxed);
                drop(running);
                done.store(0, Ordering::Relaxed);
                let progress = &|progress: &Progress| done.store(percent(progress), Ordering::Relaxed);
                let found = match question {
                    "answer" => answer(&String::from_utf8_lossy(&body), Control { stop: &stop, progress }),
                    _ => "{}".to_owned(),
                };
                http::response(StatusCode::OK, "application/json", found)
            }
            _ => http::response(
                StatusCode::NOT_FOUND,
                "text/plain",
                "The address of the page is the one that isrlab play prints.\n",
            ),
        }
    };
    http::serve(listener, QUESTION_BYTES_MAX, handler)
        .map_err(|error| ReportError::refused(format!("cannot start the server: {error}")))?;
    Ok(ExitCode::Held)
}

fn export(folder: &Path, module: Option<&Path>, page: &str) -> Result<ExitCode, ReportError> {
    let beside = || std::env::current_exe().ok().and_then(|program| Some(program.parent()?.join(MODULE)));
    let path = module.map(Path::to_owned).or_else(beside).unwrap_or_else(|| PathBuf::from(MODULE));
    let module = std::fs::read(&path).map_err(|error| {
        ReportError::refused(format!(
            "cannot read the simulator for browsers, {}: {error}\nMake it from the source with\n  rustup target add \
             wasm32-unknown-unknown\n  cargo build -p isrlab-playground --target wasm32-unknown-unknown --profile web\nand name \
             it with --module target/wasm32-unknown-unknown/web/{MODULE}",
            path.display()
        ))
    })?;
    std::fs::create_dir_all(folder).map_err(|source| ReportError::io("create folder", folder, source))?;
    let files: [(&str, &[u8]); 3] =
        [("isrlab.wasm", &module), ("worker.js", WORKER.as_bytes()), ("index.html", page.as_bytes())];
    for (name, content) in files {
        AtomicFile::write(&folder.join(name), content)?;
    }
    let text = format!(
        "{}\nServe this folder with any web server; browsers do not load the simulator from a file.\n",
        folder.display()
    );
    Ok(output::result(&text, ExitCode::Held))
}
