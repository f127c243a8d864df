//! `isrlab explore`: serves stateright's Explorer.
//!
//! stateright's server trusts every `Content-Length` and has no timeouts. So it runs behind a proxy that forwards only
//! the method and the path of a request.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use isrlab_checker::Verdict;
use isrlab_runner::{ExitCode, RunError};
use stateright::Model;

use super::args::{CheckArgs, ExploreArgs};
use crate::http::{self, Request, Response, StatusCode};

/// The longest wait for stateright's server to start listening.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// The default of `--timeout`. A model that is too large to search can still be explored by hand.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the check. Then serves the model with its most important violation, until the process ends.
pub(crate) fn explore(args: &ExploreArgs) -> Result<ExitCode, RunError> {
    let check = CheckArgs {
        check: args.check,
        values: args.values.clone(),
        options: args.options.common.clone(),
    };
    let mut request = check.request()?;
    request.limits.timeout.get_or_insert(SEARCH_TIMEOUT);
    let listen = |port| {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        TcpListener::bind(address)
            .and_then(|listener| Ok((listener.local_addr()?, listener)))
            .map_err(|error| {
                RunError::refused(format!(
                    "cannot listen on {address}: {error}; give a free port with --port, 1 to 65535"
                ))
            })
    };
    let (address, listener) = listen(args.options.port)?;
    let (code, results) = super::run(&check, &request)?;
    let Some(cell) = results.selected_cells().next() else {
        return Ok(ExitCode::worst([code, ExitCode::NothingRan]));
    };
    let title = cell.checker.title.clone();
    let reason = match cell.verdict {
        Verdict::Violated => format!("It violates {}", cell.property),
        _ => format!("The search found no violation of {}", cell.property),
    };
    let note = format!(
        "Exploring {title} at http://{address}/ (stop with Ctrl-C)\n{reason}; --property and --profile select another model."
    );
    // stateright binds its port itself, so only find a free one.
    let (server, _) = listen(0)?;
    // stateright only takes static names, so the user's invariant has a placeholder there.
    let has_name = (cell.checker.properties.iter()).any(|it| it.name == cell.property);
    let invariant = (!has_name).then(|| cell.property.clone());
    let proxy = move |request| {
        forward(&request, server, &title, invariant.as_deref()).unwrap_or_else(|error| {
            http::response(StatusCode::BAD_GATEWAY, "text/plain", error.to_string())
        })
    };
    let model = cell.checker.explorer_model();
    std::thread::spawn(move || model.checker().serve(server));
    crate::output::note(&note);
    http::serve(listener, 0, proxy)
        .map_err(|error| RunError::refused(format!("failed to serve: {error}")))?;
    Ok(code)
}

/// Sends the request's method and path to stateright's server. Buffers the whole response, so that
/// a slow client does not block the server.
fn forward(
    request: &Request,
    server: SocketAddr,
    title: &str,
    invariant: Option<&str>,
) -> io::Result<Response> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut stream = loop {
        match TcpStream::connect(server) {
            Err(_) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(20)),
            stream => break stream?,
        }
    };
    let Request { method, path, .. } = request;
    // An HTTP/1.0 response is never chunked.
    write!(
        stream,
        "{method} {path} HTTP/1.0\r\nHost: localhost\r\n\r\n"
    )?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes)?;
    let mut headers = [httparse::EMPTY_HEADER; 16];
    let mut response = httparse::Response::new(&mut headers);
    let Ok(httparse::Status::Complete(body_start)) = response.parse(&bytes) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let status =
        StatusCode::from_u16(response.code.unwrap_or_default()).map_err(io::Error::other)?;
    let mut body = bytes[body_start..].to_vec();
    if path == "/.status" && status.is_success() {
        // stateright names a model by its Rust type, which is the same for all of ours.
        let mut view: serde_json::Value = serde_json::from_slice(&body)?;
        view["model"] = title.into();
        body = view.to_string().into();
    }
    if let Some(name) = invariant
        && let Ok(mut view) = serde_json::from_slice(&body)
    {
        rename_first_property(&mut view, name);
        body = view.to_string().into();
    }
    // stateright sends no content types. Browsers detect those of its files.
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    Ok(response)
}

/// `view` is stateright's status or a list of states. A property is `[expectation, name, path]`.
fn rename_first_property(view: &mut serde_json::Value, name: &str) {
    if let Some(states) = view.as_array_mut() {
        for state in states {
            rename_first_property(state, name);
        }
    } else if let Some(label) = view.pointer_mut("/properties/0/1") {
        *label = name.into();
    }
}
