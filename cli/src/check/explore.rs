//! `isrlab explore`: serves stateright's Explorer, a web page on which users step through the states of a model.
//!
//! stateright's server trusts every `Content-Length` and has no timeouts. So it runs behind a proxy that forwards only
//! the method and the path of a request. The proxy also puts the results of our own search on the page.

use std::io::{self, Read, Write};
use std::iter::zip;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use isrlab_checker::{ExplorerModel, Limits, Report, Verdict};
use isrlab_models::check::{ModelCell, ModelCheckResults};
use isrlab_runner::{ExitCode, RunError};
use itertools::Itertools;
use serde_json::{Value, json};
use stateright::Model;

use super::args::ExploreArgs;
use crate::http::{self, HttpRequest, HttpResponse, Loopback, StatusCode};

/// The longest wait for stateright's server to start listening.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between two attempts to connect to stateright's server.
const CONNECT_INTERVAL: Duration = Duration::from_millis(20);

/// The port number that makes the system pick a free port.
const ANY_PORT: u16 = 0;

/// The room for headers in a response of stateright's server.
const HEADERS_MAX: usize = 16;
/// The proxy forwards no request bodies, so it accepts none.
const BODY_BYTES_MAX: usize = 0;

/// The limit on each search without `--max-states` and `--timeout`. A model that is too large to search can still be
/// explored by hand.
const STATES_MAX: u64 = 1_000_000;

/// Replaces the page's function of the same name, which calls every state safe that is not on the one counterexample
/// that it knows. [`Page::add_results`] supplies its first argument.
const PROPERTY_FOR_STATE_JS: &str = "
function getPropertyForState([expectation, name, counterexample, isViolated], path) {
    if (isViolated) return {expectation, name, icon: '⚠️', summary: 'Violated: '};
    const leadsToCounterexample = `/${counterexample}`.startsWith(`${path}/`);
    return {expectation, name, icon: leadsToCounterexample ? '⬇️' : '✅', summary: 'Holds here: '};
}";

/// Searches until it has a counterexample. Then serves that model, until the process ends.
pub(crate) fn explore(args: &ExploreArgs) -> Result<ExitCode, RunError> {
    let mut request = args.request(&args.options.search, &mut Default::default())?;
    request.check.stops_at_counterexample = true;
    let limits = &mut request.check.limits;
    if limits.timeout.is_none() {
        limits.max_states.get_or_insert(STATES_MAX);
    }

    let listener = listen(args.options.port)?;
    let address = listener.address;

    crate::output::note("Searching for a counterexample...");
    let results = request.run(&mut |_| ()).map_err(RunError::refused)?;
    // The first cell is the most important one.
    let Some(cell) = results.selected_cells().next() else {
        return Ok(ExitCode::NothingRan);
    };

    let report = explored_report(&results, cell, request.check.limits);
    let model = cell.checker.explorer_model();
    let page = Page::new(cell, &report, model.clone());
    let opening = describe_opening(&page, &results, cell);

    // stateright binds its port itself, so only find a free one.
    let server = listen(ANY_PORT)?.address;
    let proxy = move |request| {
        forward(&request, server, &page).unwrap_or_else(|error| {
            http::response(StatusCode::BAD_GATEWAY, "text/plain", error.to_string())
        })
    };
    std::thread::spawn(move || model.checker().serve(server));

    let title = &cell.checker.title;
    crate::output::note(&format!(
        "Exploring {title} at http://{address}/ (stop with Ctrl-C)\n{opening}\n--property and --profile select another model."
    ));
    http::serve(listener, BODY_BYTES_MAX, proxy)
        .map_err(|error| RunError::refused(format!("failed to serve: {error}")))?;
    Ok(ExitCode::Held)
}

/// Listens on a port of the loopback address. Port 0 picks a free one.
fn listen(port: u16) -> Result<Loopback, RunError> {
    Loopback::bind(port).map_err(|error| {
        RunError::refused(format!(
            "cannot listen on 127.0.0.1:{port}: {error}; give a free port with --port, 1 to 65535"
        ))
    })
}

/// Returns the report that the page shows for `cell`. This may take another search.
fn explored_report(results: &ModelCheckResults, cell: &ModelCell, mut limits: Limits) -> Report {
    let searched = results.report(cell);
    let is_same_model = searched.model == cell.checker.title;
    let has_result = cell.verdict != Verdict::Inconclusive || cell.is_unconfirmed;
    if is_same_model || !has_result {
        return searched.clone();
    }

    // `check isr` derives a model with a single property for the Explorer, and has not searched that yet.
    if !searched.is_complete() {
        limits.until_violated = vec![cell.checker.properties[0].name.to_owned()];
    }
    let mut report = cell.checker.run(&limits, &mut |_| ());
    // stateright only takes static names, so the user's invariant has a placeholder there.
    report.properties[0].name.clone_from(&cell.property);
    report
}

/// Tells the user at which state the page opens, and why.
fn describe_opening(page: &Page, results: &ModelCheckResults, cell: &ModelCell) -> String {
    match page.counterexample {
        Some(_) => format!(
            "The page opens at the end of a counterexample to {}. Click a step to see its state.",
            cell.property
        ),
        None if cell.verdict == Verdict::Violated => format!(
            "The page opens at the start. `isrlab check` prints the counterexample to {}.",
            cell.property
        ),
        None if cell.verdict == Verdict::Holds => {
            format!("{} holds, so the page opens at the start.", cell.property)
        }
        None if !results.reports.iter().all(Report::is_complete) => {
            "The search stopped early without a counterexample, so the page opens at the start."
                .to_owned()
        }
        None => "The search found no counterexample, so the page opens at the start.".to_owned(),
    }
}

/// The results of a search, in the form that the Explorer's page reads.
struct Page {
    /// Replaces stateright's status. A property in it is `[expectation, name, counterexample]`.
    status: Value,
    /// The path at which the page opens, such as `0/2/1`. Without one it opens at `0`, the first initial state.
    counterexample: Option<String>,
    model: ExplorerModel,
    /// The name and the counterexample of each property of `model`.
    properties: Vec<(String, Option<String>)>,
}

impl Page {
    fn new(cell: &ModelCell, report: &Report, model: ExplorerModel) -> Self {
        let counterexample_path = |name: &str| {
            let indices = model.path(report.property(name)?.counterexample.as_ref()?)?;
            Some(
                indices
                    .iter()
                    .map(usize::to_string)
                    .collect::<Vec<_>>()
                    .join("/"),
            )
        };

        // The page says that a property without a path holds. So it does not get the undecided ones.
        let mut properties = Vec::new();
        for property in &report.properties {
            let path = counterexample_path(&property.name);
            if path.is_some() || property.verdict == Verdict::Holds {
                properties.push(json!(["Always", property.name, path]));
            }
        }

        let status = json!({
            "model": cell.checker.title,
            "done": report.is_complete(),
            "recent_path": report.stopped.map(|reason| format!("stopped by {reason}")),
            "state_count": report.transitions,
            "unique_state_count": report.distinct_states,
            "max_depth": "unknown",
            "properties": properties,
        });

        // A model with a single property has that of the cell, perhaps under a placeholder.
        let names = match &cell.checker.properties[..] {
            [_] => vec![&*cell.property],
            all => all.iter().map(|property| property.name).collect(),
        };
        let with_path = |name: &str| (name.to_owned(), counterexample_path(name));
        Page {
            status,
            counterexample: counterexample_path(&cell.property),
            properties: names.into_iter().map(with_path).collect(),
            model,
        }
    }

    /// Adds the result of each property to the `steps` that can follow a `path` such as `/0/2/1`.
    fn add_results(&self, path: &str, steps: &mut [Value]) -> io::Result<()> {
        let indices = path.split('/').filter(|index| !index.is_empty());
        let indices: Vec<_> = indices
            .map(str::parse)
            .try_collect()
            .map_err(io::Error::other)?;
        let results = self.model.evaluate_next(&indices);

        for (step, results) in zip(steps, results.ok_or(io::ErrorKind::NotFound)?) {
            let properties = self.properties.iter().enumerate();
            step["properties"] = properties
                .map(|(index, (name, path))| {
                    json!(["Always", name, path, results.is_violated(index)])
                })
                .collect();
        }
        Ok(())
    }

    /// Adapts the body of stateright's successful response to a request for `path`.
    fn adapt(&self, path: &str, body: String) -> io::Result<String> {
        Ok(match path {
            "/.status" => self.status.to_string(),
            // The only button starts stateright's own search.
            "/app.css" => body + "\nbutton { display: none; }",
            "/app.js" => format!(
                "if (!location.hash) history.replaceState(null, '', '#/steps/{}');\n{}{PROPERTY_FOR_STATE_JS}",
                self.counterexample.as_deref().unwrap_or("0"),
                body.replace("Pre-init", "(choose an initial state)")
            ),
            _ if let Some(indices) = path.strip_prefix("/.states") => {
                let mut steps: Vec<Value> = serde_json::from_str(&body)?;
                self.add_results(indices, &mut steps)?;
                for (number, step) in (1..).zip(&mut steps) {
                    if step["action"].is_null() {
                        step["action"] = format!("the run starts in initial state {number}").into();
                    }
                }
                json!(steps).to_string()
            }
            _ => body,
        })
    }
}

/// Sends the request's method and path to stateright's server. Buffers the whole response, so that
/// a slow client does not block the server.
fn forward(request: &HttpRequest, server: SocketAddr, page: &Page) -> io::Result<HttpResponse> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut stream = loop {
        match TcpStream::connect(server) {
            Err(_) if Instant::now() < deadline => std::thread::sleep(CONNECT_INTERVAL),
            stream => break stream?,
        }
    };

    let HttpRequest { method, path, .. } = request;
    // An HTTP/1.0 response is never chunked.
    write!(
        stream,
        "{method} {path} HTTP/1.0\r\nHost: localhost\r\n\r\n"
    )?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes)?;

    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut response = httparse::Response::new(&mut headers);
    let Ok(httparse::Status::Complete(body_start)) = response.parse(&bytes) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let status =
        StatusCode::from_u16(response.code.unwrap_or_default()).map_err(io::Error::other)?;
    let mut body = String::from_utf8_lossy(&bytes[body_start..]).into_owned();
    if status.is_success() {
        body = page.adapt(path, body)?;
    }

    // stateright sends no content types. Browsers detect those of its files.
    let mut response = HttpResponse::new(body.into());
    *response.status_mut() = status;
    Ok(response)
}
